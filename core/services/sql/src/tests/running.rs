use std::time::Duration;

use bigdecimal::BigDecimal;
use klamm_schema::Value;
use klamm_streams_core::TaskConfig;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use serde_json::Value as Json;

use super::{ITEMS, ORDERS, Session, driver, pipe, text, values};
use crate::run::{Key, encoding};
use crate::{Inserter, Plan, ProcessingLog};

/// The rows of a push query, with a `-` before tombstones.
fn push(sql: &str, inputs: &[(&str, &str, &str, i64)]) -> String {
    let Plan::Push(query) = Session::after(&[ORDERS, ITEMS]).plan(sql).unwrap() else { panic!("{sql}") };
    let log = ProcessingLog::off();
    let mut driver = driver(
        &query.topology("q", &log, "rows").unwrap(),
        query.task_config("q", &log, TaskConfig::default()),
    );
    inputs.iter().for_each(|(topic, key, value, time)| pipe(&mut driver, topic, key, value, *time));
    let rows = driver.read_bytes("rows").into_iter().map(|record| {
        let row = query.decode(record.key.as_deref(), record.value.as_deref()).unwrap();
        format!("{}{}", if row.is_tombstone { "-" } else { "" }, text(query.columns(), &[row.values]))
    });
    rows.collect::<Vec<_>>().join("; ")
}

#[test]
fn a_push_query_needs_no_key_and_no_aliases() {
    let inputs = [("orders", "a", r#"{"n":1}"#, 5), ("orders", "a", "", 6)];
    assert_eq!(push("SELECT ROWTIME, n FROM orders EMIT CHANGES", &inputs), "5,1");
    assert_eq!(push("SELECT id, id AS again FROM orders EMIT CHANGES", &inputs), "a,a");
    assert_eq!(push("SELECT COUNT(*) FROM orders GROUP BY n EMIT CHANGES", &inputs), "1");
}

#[test]
fn the_tombstones_of_a_push_query_have_the_key_and_the_window() {
    let inputs =
        [("items", "a", r#"{"price":1}"#, 0), ("items", "b", "", 0), ("items", "a", r#"{"price":9}"#, 0)];
    assert_eq!(push("SELECT price, name FROM items EMIT CHANGES", &inputs), "1,a; -null,b; 9,a");
    assert_eq!(push("SELECT price, name FROM items WHERE price < 5 EMIT CHANGES", &inputs), "1,a; -null,a");
    let sql = "SELECT id, WINDOWSTART, WINDOWEND, COUNT(*) FROM orders WINDOW SESSION (1 DAY) GROUP BY id EMIT CHANGES";
    assert_eq!(
        push(sql, &[("orders", "a", "{}", 1), ("orders", "a", "{}", 2)]),
        "a,1,1,1; -a,1,1,null; a,1,2,2"
    );
}

#[test]
fn errors_reach_the_processing_log() {
    let session = Session::after(&[ORDERS, "CREATE STREAM o AS SELECT id, 6 / n AS q FROM orders"]);
    let mut driver = session.start("O");
    pipe(&mut driver, "orders", "a", "{", 0);
    pipe(&mut driver, "orders", "a", r#"{"n":0}"#, 0);
    assert_eq!(values(&mut driver, "O"), [r#"{"Q":null}"#]);

    let entries = values(&mut driver, "log");
    let [unreadable, failed] = [0, 1].map(|index| serde_json::from_str::<Json>(&entries[index]).unwrap());
    assert_eq!(unreadable["logger"], "processing.CSAS_O_0");
    assert_eq!(unreadable["message"]["deserializationError"]["recordB64"], "ew==");
    assert_eq!(failed["message"]["type"], 1);

    let mut session = Session::default();
    session.facts.topics.insert("log".into(), crate::TopicFacts::new(1, 1));
    session.execute(&ProcessingLog::statement("KSQL_PROCESSING_LOG", "log"));
    session.execute("CREATE STREAM o AS SELECT message->type, message->deserializationError->`topic` FROM KSQL_PROCESSING_LOG");
    let mut driver = session.start("O");
    pipe(&mut driver, "log", "", &entries[0], 0);
    assert_eq!(values(&mut driver, "O"), [r#"{"TYPE":0,"topic":"orders"}"#]);
}

#[test]
fn idle_windows_close_by_the_clock() {
    let mut session = Session::after(&[ORDERS]);
    session.settings.set("ksql.windows.idle.timeout.ms", "5000").unwrap();
    session.execute("CREATE TABLE o AS SELECT id, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY id EMIT FINAL");
    let mut driver = session.start("O");
    pipe(&mut driver, "orders", "a", "{}", 0);
    driver.advance_wall_clock_time(Duration::from_secs(4)).unwrap();
    assert!(values(&mut driver, "O").is_empty());
    driver.advance_wall_clock_time(Duration::from_secs(4)).unwrap();
    assert_eq!(values(&mut driver, "O"), [r#"{"N":1}"#]);
}

/// The test driver has one partition, so only the bytes show that both sides of a join meet.
#[test]
fn a_repartitioned_side_has_the_key_bytes_of_the_other() {
    let session =
        Session::after(&[ORDERS, ITEMS, "CREATE STREAM o AS SELECT * FROM orders JOIN items ON item = name"]);
    let mut driver = session.start("O");
    pipe(&mut driver, "orders", "a", r#"{"item":"pen"}"#, 0);
    assert_eq!(driver.read_bytes("test-join-1-left-repartition")[0].key.as_deref(), Some(&b"pen"[..]));
}

#[test]
fn random_values_differ_between_the_results_of_one_record() {
    let rows =
        push("SELECT UUID(), EXPLODE(ARRAY[1, 1]) FROM orders EMIT CHANGES", &[("orders", "a", "{}", 0)]);
    let (first, second) = rows.split_once("; ").unwrap();
    assert_ne!(first, second);
}

#[test]
fn a_json_object_becomes_a_row() {
    let session = Session::after(&[ITEMS]);
    let inserter = Inserter::new(session.catalog.source("ITEMS").unwrap(), &session.settings).unwrap();
    let row = inserter.row_from_json(br#"{"name":"pen","PRICE":3,"rowtime":7}"#).unwrap();
    assert_eq!((row.key, row.value), (vec![Value::String("pen".into())], vec![Value::Int32(3), Value::Null]));
    assert_eq!(row.timestamp, Some(7));
    assert!(inserter.row_from_json(br#"{"price":3}"#).is_err());
    assert!(inserter.row_from_json(br#"{"name":"pen","price":[]}"#).is_err());
}

fn value() -> impl Strategy<Value = Value> {
    let scalar = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::Boolean),
        any::<i32>().prop_map(Value::Int32),
        any::<i64>().prop_map(Value::Int64),
        (-1e9..1e9).prop_map(Value::Float64),
        ".{0,4}".prop_map(|text| Value::String(text.into())),
        any::<[u8; 2]>().prop_map(|bytes| Value::Bytes(bytes.to_vec().into())),
        (any::<i128>(), 0..9_i64)
            .prop_map(|(digits, scale)| Value::Decimal(BigDecimal::new(digits.into(), scale).into())),
        any::<i32>().prop_map(Value::Date),
        any::<i32>().prop_map(Value::Time),
        any::<i64>().prop_map(Value::Timestamp),
    ];
    scalar.prop_recursive(2, 8, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::Array),
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::Struct),
            prop::collection::vec((inner.clone(), inner), 0..3).prop_map(Value::Map),
        ]
    })
}

proptest! {
    #![proptest_config(Config { cases: 128, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn rows_and_keys_survive_the_internal_format(row in prop::collection::vec(value(), 0..4)) {
        let mut bytes = Vec::new();
        encoding::write_row(&row, &mut bytes);
        prop_assert_eq!(&encoding::read_row(&bytes).unwrap(), &row);
        prop_assert_eq!(&encoding::read_key(&Key::bytes(&row)).unwrap(), &row);
        prop_assert!((0..bytes.len()).all(|end| encoding::read_row(&bytes[..end]).is_err()));
    }

    #[test]
    fn integer_keys_sort_like_their_bytes(a: i64, b: i64) {
        prop_assert_eq!(Key::bytes(&[Value::Int64(a)]).cmp(&Key::bytes(&[Value::Int64(b)])), a.cmp(&b));
    }
}
