use klamm_connect_api::{Kind, Schema, SourceRecord, Value};

use super::*;
use crate::testing::{Bench, config};

const FLAVOR: Flavor = Flavor { name: "test", namespace: "schema", port: "1" };

fn parse(pairs: &[(&str, &str)]) -> Result<Options, String> {
    let base = [("database.hostname", "h"), ("database.user", "u"), ("database.server.name", "p")];
    let config = config(&[&base, pairs].concat());
    Options::parse(FLAVOR, &keys::definition(FLAVOR), &config).map_err(|error| error.message)
}

fn table(options: &Options) -> Result<Table, String> {
    let column = |name: &str, kind| Column {
        name: name.into(),
        schema: Ok(Schema::new(kind)),
        is_optional: false,
        source_type: SourceType::default(),
    };
    let columns = [column("id", Kind::Int32), column("name", Kind::String)];
    let id = TableId { namespace: "s".into(), name: "t".into() };
    Table::new(options, id, &columns, &["id".into()], &source_schema(FLAVOR, []))
        .map_err(|error| error.message)
}

fn row(id: i32, name: &str) -> Vec<Value> {
    vec![Value::Int32(id), name.into()]
}

fn emit(pairs: &[(&str, &str)], changes: Vec<Change>) -> Vec<SourceRecord> {
    let options = parse(pairs).unwrap();
    let (table, mut records) = (table(&options).unwrap(), Vec::new());
    let mut emitter = Emitter::new(&mut Bench::new().cx(), &options);
    emitter.begin(|| "7".into(), 0, &mut records);
    for change in changes {
        let source = emitter.source(0, &"db".into(), Value::Null, []);
        emitter.change(&table, change, source, 0, &mut records);
    }
    emitter.end(0, &mut records);
    records
}

fn at<'a>(record: &'a SourceRecord, path: &[usize]) -> &'a Value {
    path.iter().fold(&record.record.value.value, |value, index| match value {
        Value::Struct(fields) => &fields[*index],
        other => other,
    })
}

#[test]
fn a_changed_key_is_a_delete_a_tombstone_and_a_create() {
    let records = emit(&[], vec![Change::Update(Some(row(1, "a")), row(2, "a")), Change::Truncate]);
    let events: Vec<_> =
        records.iter().map(|it| (at(it, &[4]).as_str(), &*it.record.headers[0].name)).collect();
    let (new, old) = ("__debezium.newkey", "__debezium.oldkey");
    assert_eq!(events, [(Some("d"), new), (None, new), (Some("c"), old)]);
    assert_eq!(records[1].record.key.value, Value::Struct(vec![Value::Int32(1)]));
    assert_eq!(&*records[2].record.topic, "p.s.t");
}

#[test]
fn a_transaction_counts_the_events_that_are_not_skipped() {
    let pairs = [("provide.transaction.metadata", "true"), ("skipped.operations", "d")];
    let records =
        emit(&pairs, vec![Change::Delete(row(1, "")), Change::Create(row(1, "")), Change::Truncate]);
    assert_eq!(
        records.iter().map(|it| &*it.record.topic).collect::<Vec<_>>()[..2],
        ["p.transaction", "p.s.t"]
    );
    assert_eq!(
        (records.len(), at(&records[2], &[3, 1]), at(&records[3], &[2])),
        (4, &Value::Int64(2), &Value::Int64(2))
    );
}

#[test]
fn filters_and_masks_change_values_but_not_keys() {
    let pairs = [("column.blacklist", "s.t.id"), ("column.mask.with.2.chars", r".*\.NAME")];
    let records = emit(&pairs, vec![Change::Create(row(1, "secret"))]);
    assert_eq!(at(&records[0], &[1]), &Value::Struct(vec!["**".into()]));
    assert_eq!(records[0].record.key.value, Value::Struct(vec![Value::Int32(1)]));
    let refused = table(&parse(&[("column.mask.with.2.chars", "s.t.id")]).unwrap()).unwrap_err();
    assert!(refused.starts_with("The column id of table s.t cannot be masked"), "{refused}");
}

#[test]
fn keys_that_would_change_the_data_are_refused() {
    for key in ["converters", "column.mask.hash.SHA-256.with.salt.pepper"] {
        let message = parse(&[(key, "x")]).unwrap_err();
        assert!(message.contains("is not supported") && !message.contains("pepper"), "{message}");
    }
    assert!(
        parse(&[("table.whitelist", "a"), ("table.exclude.list", "b")]).unwrap_err().contains("not both")
    );
}

#[test]
fn old_names_work_with_a_warning() {
    let pairs = [("snapshot.mode", "schema_only"), ("table.whitelist", "a")];
    assert_eq!(parse(&pairs).unwrap().snapshot_mode, SnapshotMode::NoData);
    assert_eq!(keys::warnings(&config(&pairs)).len(), 2);
}

#[test]
fn snapshot_marks_do_not_depend_on_the_chunks() {
    let marks = |tables: &[&[usize]]| {
        let (mut snapshot, mut records) = (SnapshotRecords::new(), Vec::new());
        for chunks in tables {
            for count in *chunks {
                let from = records.len();
                records.extend(emit(&[], vec![Change::Read(row(1, "")); *count]));
                snapshot.pass(&mut records, from);
            }
            snapshot.end_table();
        }
        snapshot.finish(&mut records);
        records.iter().map(|it| at(it, &[2, 4]).as_str().unwrap().to_owned()).collect::<Vec<_>>().join(" ")
    };
    let expected = "first true last_in_data_collection first_in_data_collection last";
    assert_eq!(marks(&[&[3], &[2]]), expected);
    assert_eq!(marks(&[&[0], &[1, 1, 0, 1], &[], &[1, 1], &[0]]), expected);
}

#[test]
fn decimals_keep_their_digits() {
    let precise = |text, scale| DecimalMode::Precise.value(text, scale);
    for text in ["-0.50", "123456789012345678901234567890.12"] {
        assert_eq!(precise(text, 2), Ok(Value::Decimal(Box::new(text.parse().unwrap()))));
    }
    assert_eq!(DecimalMode::String.value("1.5", 3), Ok("1.500".into()));
    assert!(precise("1.25", 1).is_err() && precise("1e9", 0).is_err() && precise("-", 0).is_err());
}
