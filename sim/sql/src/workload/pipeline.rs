//! The queries of a run, their input, and their results without faults.
//!
//! No result depends on the order in which partitions are processed, except for the column `ATTEMPT`. That is the system time
//! of the last update, so it tells a committed update from an equal one that was aborted.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Bytes;
use klamm_sim::clock::WALL_START_MS;
use klamm_sim_host::Draw;
use klamm_sql_runner::Test;
use klamm_streams_core::BytesRecord;
use serde_json::{Value, json};

pub(super) const INPUT: &str = "events";
/// The table for pull queries.
pub(super) const TOTALS: &str = "TOTALS";
/// The stream that starts at the end of the input.
pub(super) const LATE: &str = "LATE";
pub(super) const KEYS: u64 = 4;

const SOURCE: &str = "CREATE STREAM IF NOT EXISTS events (k STRING KEY, id INT, shard INT) \
    WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON');";
const AGGREGATION: &str = "CREATE TABLE IF NOT EXISTS totals AS SELECT k, COUNT(*) AS n, MAX(id) AS top, \
    LATEST_BY_OFFSET(UNIX_TIMESTAMP()) AS attempt FROM events GROUP BY k;";

/// The further queries of which a run has one: their sink, and their statements.
const EXTRAS: [(&str, &[&str]); 5] = [
    (
        "COPIES",
        &[
            "CREATE STREAM IF NOT EXISTS copies AS SELECT k, id FROM events WHERE id % 3 <> 0;",
            "CREATE OR REPLACE STREAM copies AS SELECT k, id FROM events WHERE id % 3 > 0;",
        ],
    ),
    (
        LATE,
        &["SET 'auto.offset.reset'='latest'; CREATE STREAM IF NOT EXISTS late AS SELECT k, id FROM events;"],
    ),
    (
        "SHARDS",
        &[
            "CREATE TABLE IF NOT EXISTS shards AS SELECT shard, COUNT(*) AS n, MAX(id) AS top FROM events GROUP BY shard;",
        ],
    ),
    (
        "WINDOWS",
        &["CREATE TABLE IF NOT EXISTS windows AS SELECT k, COUNT(*) AS n, MAX(id) AS top FROM events \
            WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k;"],
    ),
    (
        "JOINED",
        &[
            "CREATE TABLE IF NOT EXISTS newest (k STRING PRIMARY KEY, shard INT) WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON');",
            "CREATE TABLE IF NOT EXISTS joined AS SELECT totals.k, n, top, shard FROM totals JOIN newest ON totals.k = newest.k;",
        ],
    ),
];

/// For each key of a sink: the values of a stream in order, or the last value of a table.
pub(super) type Results = BTreeMap<Option<Bytes>, Vec<Value>>;

#[derive(Clone, Debug)]
pub(super) struct Pipeline {
    pub(super) is_exactly_once: bool,
    pub(super) settings: Vec<(&'static str, String)>,
    /// Each may be repeated without an effect.
    pub(super) statements: Vec<&'static str>,
    pub(super) sinks: [&'static str; 2],
    pub(super) inputs: Vec<BytesRecord>,
}

impl Pipeline {
    pub(super) fn draw(draw: &mut Draw) -> Self {
        let (sink, extra) = *draw.random.pick(&EXTRAS);
        // A join of tables has no defined result if zombies can write to them.
        let is_exactly_once = draw.random.chance(750_000) || sink == "JOINED";
        let settings = vec![
            ("auto.offset.reset", "earliest".to_owned()),
            (
                "processing.guarantee",
                if is_exactly_once { "exactly_once_v2" } else { "at_least_once" }.to_owned(),
            ),
            ("commit.interval.ms", draw.random.pick(&[100, 300, 1_000]).to_string()),
            ("cache.max.bytes.buffering", draw.random.pick(&[0, 10_000_000]).to_string()),
        ];
        let inputs = (0..draw.records(40, 100)).map(|id| {
            let key = format!("k{}", draw.random.below(KEYS));
            let value = json!({"id": id, "shard": draw.random.below(3)}).to_string();
            BytesRecord::new(Some(key.into()), Some(value.into()), WALL_START_MS + i64::from(id) * 50)
        });
        let statements = [&[SOURCE, AGGREGATION], extra].concat();
        Self { is_exactly_once, settings, statements, sinks: [TOTALS, sink], inputs: inputs.collect() }
    }

    /// The records of each sink when the test runner processes the input.
    pub(super) fn run_without_faults(&self) -> [Vec<BytesRecord>; 2] {
        let mut test = Test::new(self.statements.concat()).prepare().expect("the statements are valid");
        self.inputs.iter().for_each(|record| test.push(INPUT, record.clone()));
        test.run_queries().expect("the queries cannot fail");
        self.sinks
            .map(|sink| test.records().iter().filter(|it| it.0 == sink).map(|it| it.1.clone()).collect())
    }

    /// What the guarantee fixes of the records of a sink. At-least-once fixes neither counts nor repetitions. It also lets
    /// a zombie write an old row after the final one, so the row with the highest `TOP` stands for the last.
    pub(super) fn results(&self, sink: &str, records: &[BytesRecord]) -> Results {
        let is_stream = ["COPIES", LATE].contains(&sink);
        let (mut results, mut seen) = (Results::new(), BTreeSet::new());
        for record in records {
            let (value, values) =
                (self.fixed_part(value(record)), results.entry(record.key.clone()).or_default());
            if !is_stream {
                let is_old = values.first().is_some_and(|last| last["TOP"].as_i64() > value["TOP"].as_i64());
                if self.is_exactly_once || !is_old {
                    *values = vec![value];
                }
            } else if self.is_exactly_once || seen.insert(value.to_string()) {
                values.push(value);
            }
        }
        if !self.is_exactly_once {
            results.values_mut().for_each(|values| values.sort_by_key(|value| value["ID"].as_i64()));
        }
        results
    }

    pub(super) fn fixed_part(&self, mut value: Value) -> Value {
        if let Some(columns) = value.as_object_mut() {
            columns.retain(|name, _| name != "ATTEMPT" && (name != "N" || self.is_exactly_once));
        }
        value
    }
}

pub(super) fn value(record: &BytesRecord) -> Value {
    record.value.as_ref().and_then(|value| serde_json::from_slice(value).ok()).unwrap_or_default()
}
