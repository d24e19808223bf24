use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_common::rng::Rng;
use klamm_streams_core::TaskConfig;

use super::{ITEMS, ORDERS, Session, driver, pipe, text};
use crate::{KeyWindow, Plan, ProcessingLog, PullInput, PullQuery, StoreRead, TableRead};

const INPUTS: [(&str, &str, &str, i64); 9] = [
    ("items", "ink", r#"{"price":5,"maker":"x"}"#, 1),
    ("items", "pad", r#"{"price":null,"maker":"y"}"#, 2),
    ("items", "pen", r#"{"price":3,"maker":"x"}"#, 3),
    ("items", "old", r#"{"price":1}"#, 4),
    ("items", "old", "", 5),
    ("orders", "a", r#"{"item":"pen","n":1}"#, 0),
    ("orders", "b", r#"{"item":"pen","n":-2}"#, 1000),
    ("orders", "c", r#"{"item":"ink","n":3}"#, 1500),
    ("orders", "a", r#"{"item":"pen","n":3}"#, 2500),
];

type Key = (Vec<u8>, Option<(i64, i64)>);

/// The table `O`, with its store after [`INPUTS`] as the changelog has it.
struct Table {
    session: Session,
    entries: BTreeMap<Key, (Bytes, i64)>,
}

impl Table {
    fn new(create: &str) -> Self {
        let session = Session::after(&[ORDERS, ITEMS, create]);
        let (mut driver, query) = (session.start("O"), session.catalog.creator("O").unwrap());
        for (topic, key, value, time) in INPUTS {
            if query.sources.iter().any(|source| source.topic == topic) {
                pipe(&mut driver, topic, key, value, time);
            }
        }
        let mut table = Self { session, entries: BTreeMap::new() };
        let (query, read) = table.plan("SELECT * FROM o");
        for record in driver.read_bytes(&format!("test-{}-changelog", read.store)) {
            let key = split(&record.key.unwrap(), query.source.window);
            match record.value {
                Some(value) => table.entries.insert(key, (value, record.timestamp)),
                None => table.entries.remove(&key),
            };
        }
        table
    }

    fn plan(&self, sql: &str) -> (PullQuery, TableRead) {
        let Plan::Pull(query) = self.session.plan(sql).unwrap_or_else(|error| panic!("{error}")) else {
            panic!()
        };
        let PullInput::Table(read) = query.input.clone() else { panic!("{sql}") };
        (*query, read)
    }

    /// The rows, and the number of entries that were read.
    fn run(&self, query: &PullQuery, read: &TableRead) -> (String, usize) {
        let in_windows = |window: Option<(i64, i64)>| {
            let time = window.map(
                |(start, end)| if query.source.window == Some(KeyWindow::Session) { end } else { start },
            );
            time.is_none_or(|time| {
                (read.from_ms.unwrap_or(0)..=read.to_ms.unwrap_or(i64::MAX)).contains(&time)
            })
        };
        let (mut gatherer, mut rows, mut count) = (query.gatherer(0, 0), Vec::new(), 0);
        for StoreRead { key: only, from, to, .. } in &read.reads {
            for ((key, window), (value, timestamp)) in &self.entries {
                let [first, last] = [from, to].map(|bound| only.as_ref().or(bound.as_ref()).unwrap_or(key));
                if first <= key && key <= last && in_windows(*window) && !gatherer.is_complete() {
                    gatherer.add_entry(key, *window, value, *timestamp).unwrap();
                    rows.extend(gatherer.take_rows());
                    count += 1;
                }
            }
        }
        rows.extend(gatherer.finish());
        (text(query.columns(), &rows), count)
    }

    #[track_caller]
    fn check(&self, sql: &str, rows: &str, entries_read: usize) {
        let (query, read) = self.plan(sql);
        assert_eq!(self.run(&query, &read), (rows.to_owned(), entries_read), "{sql}");
    }
}

/// The key and the window in a key of a changelog.
fn split(key: &[u8], window: Option<KeyWindow>) -> Key {
    let time = |at: usize| i64::from_be_bytes(key[key.len() - at..][..8].try_into().unwrap());
    let (suffix, window) = match window.map(KeyWindow::size_ms) {
        None => (0, None),
        Some(None) => (16, Some((time(8), time(16)))),
        Some(Some(size)) => (12, Some((time(12), time(12) + size))),
    };
    (key[..key.len() - suffix].to_vec(), window)
}

#[test]
fn keys_ranges_and_scans_read_only_what_they_need() {
    let table = Table::new(
        "CREATE SOURCE TABLE o (name STRING PRIMARY KEY, price INT) WITH (kafka_topic='items', value_format='JSON')",
    );
    table.check("SELECT * FROM o", "ink,5; pad,null; pen,3", 3);
    table.check("SELECT price * 2, ROWTIME FROM o WHERE 'pen' = name", "6,3", 1);
    table.check(
        "SELECT name FROM o WHERE name IN ('pen', 'old', 'pen') OR name = LCASE('INK')",
        "ink; pen",
        2,
    );
    table.check("SELECT name FROM o WHERE name = 'pen' AND price > 3", "", 1);
    table.check("SELECT name FROM o WHERE name > 'p' AND name < 'pen'", "pad", 2);
    table.check("SELECT name FROM o WHERE name = 'pad' OR price = 3", "pad; pen", 3);
    table.check("SELECT name FROM o LIMIT 1", "ink", 1);
    table.check("SELECT name FROM o LIMIT 0", "", 0);
    let (_, read) = table.plan("SELECT * FROM o WHERE name = 'pen'");
    assert_eq!(read.reads[0].partition_key.as_deref(), Some(&b"pen"[..]));
}

#[test]
fn rows_are_sorted_and_aggregated() {
    let table = Table::new("CREATE TABLE o AS SELECT * FROM items");
    table.check("SELECT name FROM o ORDER BY price", "pen; ink; pad", 3);
    table.check("SELECT name, price AS p FROM o ORDER BY p DESC NULLS FIRST LIMIT 2", "pad,null; ink,5", 3);
    table.check("SELECT maker, name FROM o ORDER BY 1 DESC, name DESC", "y,pad; x,pen; x,ink", 3);
    table.check("SELECT COUNT(*), MAX(price) FROM o", "3,5", 3);
    table.check("SELECT COUNT(*) FROM o WHERE name = 'none'", "0", 0);
    table.check("SELECT maker, SUM(price) FROM o GROUP BY maker ORDER BY COUNT(*)", "y,0; x,8", 3);
    table.check("SELECT maker FROM o GROUP BY maker HAVING COUNT(*) > 1", "x", 3);
}

#[test]
fn sorting_and_grouping_hold_a_limited_number_of_rows() {
    let mut table = Table::new("CREATE TABLE o AS SELECT * FROM items");
    table.session.settings.set("ksql.query.pull.max.buffered.rows", "2").unwrap();
    table.check("SELECT name FROM o ORDER BY price LIMIT 2", "pen; ink", 3);
    for sql in ["SELECT name FROM o ORDER BY price", "SELECT name, COUNT(*) FROM o GROUP BY name"] {
        let mut gatherer = table.plan(sql).0.gatherer(0, 0);
        let result = table
            .entries
            .iter()
            .try_for_each(|((key, _), (value, _))| gatherer.add_entry(key, None, value, 0));
        assert!(result.unwrap_err().message().contains("more than 2 rows"));
    }
}

#[test]
fn aggregates_are_read_through_having_and_the_projection() {
    let table = Table::new(
        "CREATE TABLE o AS SELECT item, SUM(n) * 10 AS total FROM orders GROUP BY item HAVING COUNT(*) > 1",
    );
    table.check("SELECT * FROM o", "pen,20", 2);
    let (_, read) = table.plan("SELECT * FROM o WHERE item = 'pen'");
    assert_eq!(read.reads[0].partition_key, read.reads[0].key);
}

#[test]
fn joined_tables_can_be_read() {
    let table = Table::new(
        "CREATE TABLE o AS SELECT a.name, b.price FROM items a JOIN items b ON a.name = b.name WHERE a.price > 3",
    );
    table.check("SELECT * FROM o", "ink,5", 1);
}

#[test]
fn a_replaced_table_keeps_its_rows() {
    let mut table = Table::new("CREATE TABLE o AS SELECT name, price FROM items");
    table.session.execute("CREATE OR REPLACE TABLE o AS SELECT name, price, maker FROM items");
    table.check("SELECT * FROM o WHERE name = 'pen'", "pen,3,null", 1);
}

#[test]
fn window_bounds_narrow_the_read() {
    let table = Table::new(
        "CREATE TABLE o AS SELECT item, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY item",
    );
    table.check("SELECT * FROM o WHERE item = 'pen' AND WINDOWSTART = 1000", "pen,1000,2000,1", 1);
    table.check("SELECT item FROM o WHERE WINDOWEND <= '1970-01-01T00:00:02'", "ink; pen; pen", 3);
}

/// Whatever the condition, reading less gives the rows of a full scan.
#[test]
fn bounds_never_lose_a_row() {
    let mut rng = Rng::new(1);
    for window in ["HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND)", "SESSION (1 SECOND)"] {
        for key in ["n", "n, id"] {
            let table = Table::new(&format!(
                "CREATE TABLE o WITH (key_format='JSON') AS SELECT {key}, COUNT(*) FROM orders WINDOW {window} GROUP BY {key}"
            ));
            let (_, all) = table.plan("SELECT * FROM o");
            for _ in 0..60 {
                let sql = format!("SELECT * FROM o WHERE {}", condition(&mut rng, key.contains("id"), 2));
                let (query, read) = table.plan(&sql);
                assert_eq!(table.run(&query, &read).0, table.run(&query, &all).0, "{sql}");
            }
        }
    }
}

fn condition(rng: &mut Rng, has_id: bool, depth: u32) -> String {
    let mut pick = |choices: &[&'static str]| choices[rng.below(choices.len() as u64) as usize];
    let (op, number) =
        (pick(&["=", "=", "<", "<=", ">", ">=", "<>"]), pick(&["-2", "1", "3", "2.5", "3.0", "3000000000"]));
    let (bound, time) = (pick(&["WINDOWSTART", "WINDOWEND"]), pick(&["-1", "0", "1000", "2000", "2500"]));
    let logical = pick(&["AND", "AND", "OR", "AND NOT"]);
    match rng.below(if depth == 0 { 5 } else { 12 }) {
        0 => format!("n {op} {number}"),
        1 => format!("{time} {op} {bound}"),
        2 => format!("n IN (1, {number})"),
        3 if has_id => format!("id {op} 'a'"),
        3 | 4 => format!("n BETWEEN -2 AND {number}"),
        _ => format!(
            "({}) {logical} ({})",
            condition(rng, has_id, depth - 1),
            condition(rng, has_id, depth - 1)
        ),
    }
}

#[test]
fn a_stream_is_read_through_a_topology() {
    let pull = |sql| {
        let Plan::Pull(query) = Session::after(&[ORDERS]).plan(sql).unwrap() else { panic!() };
        let mut driver =
            driver(&query.topology("q", &ProcessingLog::off(), "rows").unwrap(), TaskConfig::default());
        INPUTS[5..].iter().for_each(|(topic, key, value, time)| pipe(&mut driver, topic, key, value, *time));
        let mut gatherer = query.gatherer(0, 0);
        driver
            .read_bytes("rows")
            .iter()
            .for_each(|record| gatherer.add_record(record.value.as_deref()).unwrap());
        text(query.columns(), &gatherer.finish())
    };
    assert_eq!(pull("SELECT id, ROWOFFSET FROM orders WHERE n > 0 LIMIT 2"), "a,0; c,2");
    assert_eq!(pull("SELECT id, MAX(n) FROM orders GROUP BY id ORDER BY 2, id"), "b,-2; a,3; c,3");
}

#[test]
fn unsupported_pull_queries_are_rejected() {
    let mut session = Session::after(&[ORDERS, ITEMS, "CREATE TABLE o AS SELECT * FROM items"]);
    session.settings.set("ksql.query.pull.table.scan.enabled", "false").unwrap();
    for (sql, reason) in [
        ("SELECT * FROM items", "not queryable"),
        ("SELECT * FROM o JOIN items ON o.name = items.name", "do not support JOIN"),
        ("SELECT * FROM orders PARTITION BY n", "do not support PARTITION BY"),
        ("SELECT COUNT(*) FROM orders WINDOW SESSION (1 DAY) GROUP BY n", "do not support WINDOW"),
        ("SELECT EXPLODE(ARRAY[n]) FROM orders", "in a pull query"),
        ("SELECT ROWOFFSET FROM o WHERE name = 'a'", "do not support ROWOFFSET"),
        ("SELECT name, COUNT(*) FROM o", "not part of GROUP BY"),
        ("SELECT name FROM o ORDER BY 2", "no column 2"),
        ("SELECT * FROM o", "scans a table is disabled"),
    ] {
        assert!(session.rejection(sql).contains(reason), "{sql}: {}", session.rejection(sql));
    }
}
