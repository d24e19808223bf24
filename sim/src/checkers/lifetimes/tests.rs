//! Claims about the rules of this checker, each with a case at both sides of its boundary.

use bytes::Bytes;
use klamm_core::config::TopicConfig;
use klamm_core::time::{Now, Timestamp};
use klamm_core::types::{METADATA_PARTITION, TopicPartition};
use klamm_wire::batch::{BatchBuilder, Codec};
use klamm_wire::{ErrorCode, Records};

use super::clock::{Due, Overdue, WallClock};
use super::compaction::Judge;
use super::context::About;
use super::log::{Batch, Log, Segment};
use super::settings::TopicLimits;
use super::{limits, retention};
use crate::clock::Time;

type Record = (i64, &'static str, Option<&'static str>);

/// A batch of records with timestamp, key and value.
fn encode(mut builder: BatchBuilder, records: &[Record]) -> Bytes {
    for (timestamp, key, value) in records {
        builder.append(*timestamp, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
    }
    builder.build().expect("a small batch")
}

fn batch(base: i64, horizon: Option<i64>, record: Record) -> Batch {
    let builder = BatchBuilder::new(Codec::None).base_offset(base);
    let builder = horizon.into_iter().fold(builder, BatchBuilder::delete_horizon);
    Batch::written(&[encode(builder, &[record])], true).expect("it was just built")
}

/// A log with a segment for each batch.
fn log(batches: &[Batch]) -> Log {
    Log {
        id: METADATA_PARTITION,
        name: TopicPartition { topic: "t".into(), partition: 0 },
        has_records: true,
        start: 0,
        segments: batches.iter().map(|it| Segment { base: it.base, batches: vec![it.clone()] }).collect(),
        pass: None,
        producers: Default::default(),
        groups: None,
        transactions: None,
    }
}

fn defaults() -> TopicLimits {
    TopicLimits::of(&TopicConfig::default())
}

#[test]
fn retention_may_delete_only_what_is_too_old_or_too_much() {
    let log = log(&[
        batch(0, None, (500, "a", None)),
        batch(1, None, (100, "a", None)),
        batch(2, None, (900, "a", None)),
    ]);
    let by_time = TopicLimits { retention_ms: 1_000, ..defaults() };
    assert_eq!(retention::justify(&by_time, &log, 2, 1_501), Ok("retention.ms"));
    assert!(retention::justify(&by_time, &log, 2, 1_500).is_err());
    assert!(retention::justify(&TopicLimits { deletes: false, ..by_time }, &log, 2, 1_501).is_err());
    let left = log.segments[2].size().cast_signed();
    let by_size =
        |retention_bytes| retention::justify(&TopicLimits { retention_bytes, ..defaults() }, &log, 2, 0);
    assert_eq!(by_size(left), Ok("retention.bytes"));
    assert!(by_size(left + 1).is_err());
}

#[test]
fn compaction_keeps_tombstones_and_young_records() {
    let limits =
        TopicLimits { compacts: true, delete_retention_ms: 50, min_compaction_lag_ms: 20, ..defaults() };
    let (replaced, latest) = (batch(0, None, (100, "a", Some("1"))), batch(1, None, (100, "a", Some("2"))));
    let tombstone = |horizon| batch(2, horizon, (100, "b", None));
    let log = log(&[replaced.clone(), latest.clone(), tombstone(None)]);
    let allows = |now_ms, old: &Batch, new: Option<&Batch>| {
        Judge { limits, log: &log, during_ms: (now_ms, now_ms), latest_ms: now_ms }.batch(old, new).is_ok()
    };
    assert!(allows(120, &replaced, None) && !allows(119, &replaced, None) && !allows(999, &latest, None));
    assert!(!allows(999, &tombstone(None), None));
    let sets = |horizon| allows(120, &tombstone(None), Some(&tombstone(Some(horizon))));
    assert_eq!([169, 170, 171].map(sets), [false, true, false]);
    assert!(allows(170, &tombstone(Some(170)), None) && !allows(169, &tombstone(Some(170)), None));
}

#[test]
fn every_timestamp_of_a_batch_has_to_lie_within_the_limits() {
    let limits = TopicLimits { timestamp_before_ms: 10, timestamp_after_ms: 5, ..defaults() };
    for (timestamp, is_valid) in [(89, false), (90, true), (105, true), (106, false), (-1, true)] {
        let records = [(100, "a", None), (timestamp, "a", None)];
        let records = Records::from(encode(BatchBuilder::new(Codec::None), &records));
        let allows = |error| limits::timestamps(&limits, &records, (100, 100), error).is_ok();
        assert_eq!((allows(ErrorCode::NONE), allows(ErrorCode::INVALID_TIMESTAMP)), (is_valid, !is_valid));
    }
}

#[test]
fn something_is_overdue_only_after_its_grace_period_without_a_clock_jump() {
    let (mut clock, mut overdue) = (WallClock::default(), Overdue::default());
    let mut sweep = |ms: u64, skew_ms: i64, version: i64| {
        let time = Time::default().after_ms(ms);
        let now = clock.read(time, Now { monotonic: Timestamp(time.0), wall_ms: time.wall_ms() + skew_ms });
        let item =
            Due { resource: About::Node, what: String::new(), key: "", version: (version, 0), grace_ms: 100 };
        overdue.update(now, vec![item]).is_some()
    };
    assert_eq!([sweep(0, 0, 1), sweep(100, 0, 1), sweep(101, 0, 1)], [false, false, true]);
    assert_eq!(
        [sweep(200, 0, 2), sweep(400, 0, 3), sweep(600, 7, 3), sweep(800, 7, 3)],
        [false, false, false, true]
    );
}
