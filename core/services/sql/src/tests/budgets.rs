//! Products of inputs that are each within their own limit.

use bytes::Bytes;
use klamm_memory_cap::capped;
use klamm_schema::Value;
use klamm_streams_core::{Record, TaskConfig};

use super::{ORDERS, Session, driver, pipe, values};
use crate::run::encoding;
use crate::{Plan, ProcessingLog};

const CAP_BYTES: usize = 700 << 20;

/// The number of results and the processing log, after one order with an item of this length.
fn run(select: &str, length: usize) -> (usize, Vec<String>) {
    let session = Session::after(&[ORDERS, &format!("CREATE STREAM o AS SELECT id, {select} FROM orders")]);
    let (mut driver, order) = (session.start("O"), format!(r#"{{"item":"{}"}}"#, "a".repeat(length)));
    capped(CAP_BYTES, select, || pipe(&mut driver, "orders", "k", &order, 0));
    (driver.read_bytes("O").len(), values(&mut driver, "log"))
}

#[test]
fn an_expression_above_a_limit_is_logged_and_its_row_is_kept() {
    let copies = vec!["item"; 2_000].join(", ");
    let fields = (0..3_000).map(|index| format!("f{index} INT")).collect::<Vec<_>>().join(", ");
    let structs = "TRANSFORM(GENERATE_SERIES(1, 20000), x => STRUCT(f0 := x))";
    for (select, length, reason) in [
        ("REGEXP_EXTRACT_ALL('(?=a*b)|a', item)".to_owned(), 5_000, "backtracking limit"),
        ("INSTR(item, SUBSTRING(item, 50000), 1, 50000)".to_owned(), 100_000, "steps"),
        (format!("ARRAY_LENGTH(ARRAY[{copies}])"), 1_000_000, "limit"),
        (format!("ARRAY_LENGTH(CAST({structs} AS ARRAY<STRUCT<{fields}>>))"), 1, "bytes"),
        ("ARRAY_LENGTH(SPLIT(RPAD(item, 16000000, 'a'), ''))".to_owned(), 1, "elements"),
    ] {
        let (rows, log) = run(&format!("{select} AS x"), length);
        assert_eq!(rows, 1, "{reason}");
        assert!(log.iter().any(|entry| entry.contains(reason)), "{reason}: {:?}", log.first());
    }
}

#[test]
fn the_log_of_one_record_has_a_limit() {
    let (_, log) = run("TRANSFORM(GENERATE_SERIES(1, 5000), x => CAST(item AS INT)) AS x", 1);
    assert_eq!(log.len(), 1_001);
    assert!(log[1_000].contains("not logged"));

    let (_, log) = run("CONVERT_TZ(FROM_UNIXTIME(0), item, item) AS x", 100_000);
    assert!(log[0].len() < 3_000 && log[0].contains("unknown time zone"));
}

#[test]
fn rows_that_a_table_function_cannot_generate_are_counted_in_the_log() {
    let (rows, log) = run("LEN(item) + EXPLODE(GENERATE_SERIES(1, 10000)) AS x", 100_000);
    assert!((1..10_000).contains(&rows));
    assert!(
        log.last().unwrap().contains(&format!("{} of its 10000 rows are missing", 10_000 - rows)),
        "{log:?}"
    );
}

#[test]
fn a_query_fails_if_one_record_fills_too_many_windows() {
    let create = "CREATE TABLE o AS SELECT id, LATEST_BY_OFFSET(item) AS item FROM orders \
                  WINDOW HOPPING (SIZE 100000 SECONDS, ADVANCE BY 1 SECOND) GROUP BY id";
    let query = Session::after(&[ORDERS, create]).catalog.creator("O").unwrap().clone();
    let log = ProcessingLog::to_topic("log", false);
    let mut driver = driver(&query.topology(&log).unwrap(), query.task_config(&log, TaskConfig::default()));

    let order = Bytes::from(format!(r#"{{"item":"{}"}}"#, "a".repeat(500_000)));
    let record = Record::new(Some(Bytes::from("k")), Some(order), 1_000_000_000);
    let error = capped(CAP_BYTES, create, || driver.pipe_bytes("orders", record)).unwrap_err();
    assert!(error.to_string().contains("limit of 268435456 bytes"), "{error}");
}

#[test]
fn a_record_with_too_many_absent_fields_is_logged() {
    let fields = (0..1_000).map(|index| format!("f{index} INT")).collect::<Vec<_>>().join(", ");
    let create = format!(
        "CREATE STREAM s (a ARRAY<STRUCT<{fields}>>) WITH (kafka_topic='s', value_format='JSON', partitions=1)"
    );
    let mut driver = Session::after(&[&create, "CREATE STREAM o AS SELECT * FROM s"]).start("O");
    let value = format!(r#"{{"a":[{}]}}"#, vec!["{}"; 100_000].join(","));
    capped(CAP_BYTES, "absent fields", || pipe(&mut driver, "s", "", &value, 0));
    assert!(values(&mut driver, "log")[0].contains("limit of 3000000 fields"));
}

#[test]
fn a_pull_query_works_in_turns_and_holds_a_limited_amount() {
    let Ok(Plan::Pull(query)) = Session::after(&[ORDERS]).plan("SELECT item FROM orders ORDER BY item")
    else {
        panic!()
    };
    let (mut gatherer, mut row, mut turns) = (query.gatherer(0, 1), Vec::new(), 0);
    encoding::write_row(&[Value::from(&*"a".repeat(1 << 20)), Value::Null], &mut row);
    let added = capped(CAP_BYTES, "ORDER BY", || {
        (0..1_000).try_for_each(|_| {
            gatherer.add_record(Some(&row)).map(|()| turns += usize::from(gatherer.end_turn()))
        })
    });
    assert!(added.unwrap_err().message().contains("limit of 268435456 bytes"));
    assert!((10..20).contains(&turns), "{turns}");
}
