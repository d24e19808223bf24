//! Two topics of generated records. Each is declared as a stream and as a table.

use std::collections::BTreeMap;

use klamm_sim::clock::WALL_START_MS;
use klamm_sim::random::Stream;
use klamm_streams_core::BytesRecord;
use serde_json::json;

use super::expression::{Row, WORDS};

pub(super) const TOPICS: [&str; 2] = ["lefts", "rights"];
/// The records of each topic whose value is not JSON.
pub(super) const MALFORMED: usize = 2;
const KEYS: u64 = 7;

/// Declares the streams `lefts` and `rights`, and the tables `latest_lefts` and `latest_rights`.
pub(super) fn declarations() -> String {
    let declare = |topic: &str| {
        let rest = format!(
            "KEY, id INT, amount INT, word STRING) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON');"
        );
        format!(
            "CREATE STREAM IF NOT EXISTS {topic} (k INT {rest} CREATE TABLE IF NOT EXISTS latest_{topic} (k INT PRIMARY {rest}"
        )
    };
    TOPICS.map(declare).concat()
}

/// A row with the key and the timestamp of its record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Event {
    pub(super) key: i64,
    pub(super) time: i64,
    pub(super) row: Row,
    is_tombstone: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Input(Vec<Event>);

impl Input {
    /// Timestamps are out of order, and multiples of 100 ms, so that many lie on the boundary of a window.
    pub(super) fn draw(random: &mut Stream, records: u32) -> Self {
        let event = |id: i64| Event {
            key: random.below(KEYS).cast_signed(),
            time: WALL_START_MS + 100 * (id + random.below(8).cast_signed()),
            row: Row {
                id,
                amount: random.chance(800_000).then(|| random.below(11).cast_signed() - 5),
                word: WORDS[random.index(WORDS.len())],
            },
            is_tombstone: random.chance(150_000),
        };
        Self((0..records.into()).map(event).collect())
    }

    pub(super) fn records(&self) -> impl Iterator<Item = BytesRecord> {
        let records = self.0.iter().map(|&Event { key, time, row, is_tombstone }| {
            let value = json!({"id": row.id, "amount": row.amount, "word": row.word}).to_string();
            BytesRecord::new(
                Some((key as i32).to_be_bytes().to_vec().into()),
                (!is_tombstone).then(|| value.into()),
                time,
            )
        });

        // Queries skip these, and report them in the processing log.
        let mut records: Vec<BytesRecord> = records.collect();
        for part in (1..=MALFORMED).rev() {
            let at = self.0.len() * part / (MALFORMED + 1);
            let malformed =
                records.get(at).map(|record| BytesRecord { value: Some("{".into()), ..record.clone() });
            records.splice(at..at, malformed);
        }
        records.into_iter()
    }

    pub(super) fn stream(&self) -> Vec<Event> {
        self.0.iter().copied().filter(|event| !event.is_tombstone).collect()
    }

    pub(super) fn table(&self) -> Vec<Event> {
        let latest: BTreeMap<i64, Event> = self.0.iter().map(|event| (event.key, *event)).collect();
        latest.into_values().filter(|event| !event.is_tombstone).collect()
    }
}
