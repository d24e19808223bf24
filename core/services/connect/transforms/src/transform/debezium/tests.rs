//! What `net/interop/transforms` cannot compare with Debezium 3.7, and an example of each transform.

use klamm_connect_api::{Config, Data, Field, Kind, Record, Schema, Value};

use super::NameAdjustment;
use crate::Chain;
use crate::java::to_string;

fn config(class: &str, keys: &[(&str, &str)]) -> Config {
    let own = keys.iter().copied().chain([("type", class)]);
    let own = own.map(|(key, value)| (format!("transforms.t.{key}"), value.to_owned()));
    own.chain([("transforms".into(), "t".into())]).collect()
}

fn structure(name: &str, fields: &[(&str, &Schema)]) -> Schema {
    let fields = fields.iter().map(|(name, schema)| Field::new(*name, (*schema).clone())).collect();
    Schema::optional(Kind::Struct(fields)).with_name(Some(name.into()))
}

/// An event of an outbox table, or with the operation `-` a tombstone.
fn event(operation: &str, payload: &str) -> Record {
    let text = Schema::optional(Kind::String);
    let columns = ["id", "aggregatetype", "aggregateid", "payload"].map(|name| (name, &text));
    let (row, source) = (structure("s.d.outbox.Value", &columns), structure("Source", &[("table", &text)]));
    let time = Schema::new(Kind::Int64);
    let fields = [("before", &row), ("after", &row), ("source", &source), ("op", &text), ("ts_ms", &time)];
    let row = Value::Struct(["1", "order", "7", payload].map(Value::from).into());
    let (before, after) = if operation == "d" { (row, Value::Null) } else { (Value::Null, row) };
    let values = vec![before, after, Value::Struct(vec!["outbox".into()]), operation.into(), Value::Int64(5)];
    let value = Data::new(structure("s.d.outbox.Envelope", &fields), Value::Struct(values));
    let key = Data::new(structure("s.d.outbox.Key", &columns[..1]), Value::Struct(vec!["1".into()]));
    Record::new("s.d.outbox".into(), key, if operation == "-" { Data::default() } else { value })
}

fn apply(config: &Config, record: Record) -> Option<Record> {
    Chain::new(config).unwrap().apply(record, None).unwrap()
}

#[test]
fn removed_keys_keep_their_meaning_and_give_a_warning() {
    let rewritten = "Struct{id=1,aggregatetype=order,aggregateid=7,payload=x,__deleted=true,__table=outbox}";
    let rewrite =
        [("delete.handling.mode", "rewrite"), ("drop.tombstones", "false"), ("add.source.fields", "table")];
    let both = [("delete.handling.mode", "rewrite"), ("delete.tombstone.handling.mode", "drop")];
    for (class, keys, expected, warnings) in [
        ("ExtractNewRecordState", &[][..], [Some("null"), None], 0),
        ("ExtractNewRecordState", &[("drop.tombstones", "false")], [None, Some("null")], 1),
        ("ExtractNewRecordState", &[("delete.handling.mode", "none")], [Some("null"), None], 1),
        ("ExtractNewRecordState", &rewrite, [Some(rewritten), Some("null")], 3),
        ("ExtractNewRecordState", &both, [None, None], 1),
        ("io.debezium.transforms.UnwrapFromEnvelope", &[], [None, None], 1),
    ] {
        let config = config(class, keys);
        let results =
            ["d", "-"].map(|op| apply(&config, event(op, "x")).map(|it| to_string(&it.value).unwrap()));
        assert_eq!(results.each_ref().map(Option::as_deref), expected, "{keys:?}");
        assert_eq!(crate::warnings(&config).len(), warnings, "{keys:?}");
    }
}

#[test]
fn an_outbox_row_becomes_its_event() {
    let config = config("EventRouter", &[("table.expand.json.payload", "true")]);
    for (payload, expected) in [
        (
            r#"{"a":[{"b":{"c":1}},{"b":{"d":true}}],"e":null}"#,
            "Struct{a=[Struct{b=Struct{c=1}}, Struct{b=Struct{d=true}}]}",
        ),
        (r#"{"a":[1,"b"]}"#, r#"{"a":[1,"b"]}"#),
        (r#"{"a":123456789012345678901}"#, r#"{"a":123456789012345678901}"#),
    ] {
        let record = apply(&config, event("c", payload)).unwrap();
        assert_eq!(to_string(&record.value).unwrap(), expected);
        assert_eq!(
            (&*record.topic, record.key.value, record.timestamp),
            ("outbox.event.order", "7".into(), Some(5))
        );
    }
    assert!(["u", "d", "-"].into_iter().all(|operation| apply(&config, event(operation, "x")).is_none()));
}

#[test]
fn a_routed_key_names_its_table() {
    let config =
        config("ByLogicalTableRouter", &[("topic.regex", r"(s)\..*"), ("topic.replacement", "$1.all")]);
    let record = apply(&config, event("c", "x")).unwrap();
    assert_eq!(to_string(&record.key).unwrap(), "Struct{id=1,__dbz__physicalTableIdentifier=s.d.outbox}");
    assert_eq!(record.value.schema.unwrap().name().map(|name| &**name), Some("s.all.Envelope"));
}

#[test]
fn names_are_adjusted_for_avro() {
    assert_eq!(NameAdjustment::Avro.schema_name("1a-b.c_d"), "_1a_b.c_d");
    assert_eq!(NameAdjustment::Avro.field_name("a.😀"), "a___");
    assert_eq!(NameAdjustment::AvroUnicode.field_name("1a_名"), "_u0031a_u005f_u540d");
}
