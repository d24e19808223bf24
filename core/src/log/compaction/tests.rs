//! Random histories of a compacted log against a plain list of what was appended: whoever reads the log, at any time, through
//! crashes and losses of power, ends with the same value for each key.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{BatchBuilder, Batches, Codec};

use crate::config::CleanupPolicy;
use crate::disk::{DiskOp, LogOp, Owner};
use crate::log::testing::{Harness, facts};
use crate::log::tests::forget_memory;
use crate::log::transactions::Marker;
use crate::log::{Log, LogEvent, Opening, Read, Verdict};
use crate::rng::Rng;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Timestamp;
use crate::types::Offset;

type Key = u8;
type Value = Option<Offset>;

/// What was appended at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    /// The value names its offset; `None` deletes the key.
    Record {
        key: Key,
        is_deleted: bool,
        producer: i64,
        is_transactional: bool,
    },
    Marker {
        producer: i64,
        commit: bool,
    },
}

/// A batch of an idempotent producer: first and last offset, first sequence.
type Sent = (Offset, Offset, i32);

struct World {
    h: Harness,
    log: Log,
    rng: Rng,
    entries: SortedMap<Offset, Entry>,
    sent: SortedMap<i64, Vec<Sent>>,
    /// As the node has them in its checkpoints.
    opening: Opening,
    compacted: u32,
    removed_bytes: u64,
}

/// Producers: 1 and 2 write alone, 3 and 4 in transactions.
const PRODUCERS: [i64; 4] = [1, 2, 3, 4];

impl World {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut h = Harness::new();
        let mut below = |bound| rng.below(bound).cast_signed();
        h.topic.cleanup_policy = CleanupPolicy { delete: false, compact: true };
        h.topic.segment_bytes = i32::try_from(200 + below(1500)).expect("small");
        h.topic.index_interval_bytes = i32::try_from(below(400)).expect("small");
        h.topic.delete_retention_ms = below(200);
        h.config.read_chunk_bytes = u32::try_from(100 + below(900)).expect("small");
        h.config.cleaner_io_buffer_bytes = u32::try_from(70 + below(900)).expect("small");
        h.config.cleaner_dedupe_buffer_bytes = below(400).cast_unsigned();
        let log = h.create();
        let (entries, sent) = (SortedMap::new(), SortedMap::new());
        Self { h, log, rng, entries, sent, opening: Opening::default(), compacted: 0, removed_bytes: 0 }
    }

    fn act(&mut self) {
        self.h.now.wall_ms += self.rng.below(20).cast_signed();
        self.h.now.monotonic = Timestamp(self.h.now.monotonic.0 + 1);
        match self.rng.below(100) {
            0..50 => self.append(),
            50..60 => self.end_transaction(),
            60..80 => self.step(),
            80..90 => self.compact(),
            90..92 => self.save(),
            92..94 => self.check(),
            94..95 => self.reopen(),
            95..97 => self.crash(false),
            97..98 => self.crash(true),
            _ => drop(self.settle()),
        }
    }

    fn settle(&mut self) -> Vec<LogEvent> {
        let events = self.h.settle(&mut self.log);
        self.note(&events);
        events
    }

    fn step(&mut self) {
        for _ in 0..self.rng.below(8) {
            let computes = !self.h.jobs.is_empty() && (self.h.pending.is_empty() || self.rng.below(2) == 0);
            let events = match computes {
                true => self.h.compute(&mut self.log),
                false if self.h.pending.is_empty() => return,
                false => self.h.step(&mut self.log),
            };
            self.note(&events);
        }
    }

    fn note(&mut self, events: &[LogEvent]) {
        self.compacted += u32::from(events.contains(&LogEvent::Compacted));
        for event in core::mem::take(&mut self.h.events) {
            if let crate::event::Event::LogCompacted { bytes_before, bytes_after, .. } = event {
                self.removed_bytes += bytes_before.saturating_sub(bytes_after);
            }
        }
    }

    fn append(&mut self) {
        let producer = PRODUCERS[usize::try_from(self.rng.below(4)).expect("small")];
        let is_transactional = producer > 2;
        let count = 1 + self.rng.below(4).cast_signed();
        let base = self.log.log_end_offset();
        let sent = self.sent.entry(producer).or_default();
        let sequence = sent
            .last()
            .map_or(0, |(first, last, sequence)| sequence + i32::try_from(last - first).expect("small") + 1);
        sent.push((base, base + count - 1, sequence));
        let codec = if self.rng.below(3) == 0 { Codec::Lz4 } else { Codec::None };
        let mut builder = BatchBuilder::new(codec).producer(producer, 0, sequence);
        if is_transactional {
            builder = builder.transactional();
        }
        for offset in base..base + count {
            let (key, is_deleted) = (self.rng.below(6) as Key, self.rng.below(4) == 0);
            let value = offset.to_be_bytes();
            builder.append(self.h.now.wall_ms, Some(&[key]), (!is_deleted).then_some(&value[..]), &[]);
            self.entries.insert(offset, Entry::Record { key, is_deleted, producer, is_transactional });
        }
        let batch = builder.build().expect("small");
        let facts = facts(&batch);
        self.h.with_cx(|cx| self.log.append(cx, batch, &facts, 0));
    }

    fn end_transaction(&mut self) {
        let producer = 3 + self.rng.below(2).cast_signed();
        let commit = self.rng.below(2) == 0;
        let appended = self.h.end(&mut self.log, producer, commit);
        self.entries.insert(appended.base_offset, Entry::Marker { producer, commit });
    }

    /// Everything that is held is committed: there is one replica.
    fn last_stable_offset(&mut self) -> Offset {
        let end = self.log.stable_end(&self.h.config);
        self.log.on_high_watermark(end);
        self.log.producers().first_unstable_offset(end).map_or(end, |unstable| unstable.min(end))
    }

    fn compact(&mut self) {
        let end = self.last_stable_offset();
        if self.log.is_compacting() || self.h.with_cx(|cx| self.log.dirt(cx, end)).is_none() {
            return;
        }
        self.h.with_cx(|cx| self.log.compact(cx, end, Offset::MAX));
    }

    fn save(&mut self) {
        self.opening.recovery_point = Some(self.log.recovery_point());
        self.opening.first_dirty_offset = Some(self.log.first_dirty_offset());
    }

    fn reopen(&mut self) {
        self.settle();
        let log = core::mem::replace(&mut self.log, self.h.with_cx(unopened));
        self.h.pending.clear();
        let first_dirty_offset = Some(log.first_dirty_offset());
        let recovery_point = Some(log.log_end_offset());
        self.h.close(log);
        self.h.crash();
        self.log =
            self.h.open(Opening { clean: true, recovery_point, first_dirty_offset, ..Opening::default() });
        self.check();
    }

    fn crash(&mut self, loses_power: bool) {
        // Some of what was asked for is done in part.
        if let Some(op) = self.h.pending.pop_front() {
            let steps = self.rng.below(op.steps.len() as u64 + 1);
            self.h.disk.run_steps(&op.steps[..usize::try_from(steps).expect("small")]);
        }
        let held = self.log.recovery_point();
        self.h.crash();
        if loses_power {
            let rng = &mut self.rng;
            self.h.disk.lose_power(|most| usize::try_from(rng.below(most as u64 + 1)).expect("small"));
        }
        self.log = self.h.open(self.opening);
        let end = self.log.log_end_offset();
        assert!(end >= held, "what was synced is there: {end} < {held}");
        self.entries.retain(|offset, _| *offset < end);
        self.sent.values_mut().for_each(|sent| sent.retain(|(_, last, _)| *last < end));
        self.check();
    }

    /// The value of each key, as a plain list has it.
    fn expected(&self, end: Offset) -> SortedMap<Key, Value> {
        let mut values = SortedMap::new();
        for (offset, entry) in self.entries.range(..end) {
            let Entry::Record { key, is_deleted, producer, is_transactional } = *entry else { continue };
            let outcome = self.entries.range(offset + 1..).find_map(|(_, later)| match later {
                Entry::Marker { producer: other, commit } if *other == producer => Some(*commit),
                _ => None,
            });
            if !is_transactional || outcome.expect("below the last stable offset") {
                values.insert(key, (!is_deleted).then_some(*offset));
            }
        }
        values.retain(|_, value| value.is_some());
        values
    }

    /// The same as a consumer of what is committed has it.
    fn read(&mut self, end: Offset) -> SortedMap<Key, Value> {
        let (mut values, mut next) = (SortedMap::new(), self.log.log_start_offset());
        let mut aborting: SortedSet<i64> = SortedSet::new();
        while next < end {
            let max_bytes = u32::try_from(1 + self.rng.below(1000)).expect("small");
            let read = self.h.with_cx(|cx| self.log.read(cx, next, end, max_bytes, true));
            let (records, next_offset) = match read {
                Read::Pending => {
                    assert!(!self.h.pending.is_empty() || !self.h.jobs.is_empty(), "nobody reads {next}");
                    self.step();
                    continue;
                }
                Read::Records { records, next_offset, .. } => (records.to_bytes(), next_offset),
                other => panic!("{next}: {other:?}"),
            };
            let mut aborted = self.log.aborted_in(next, next_offset);
            for batch in Batches::new(records) {
                let batch = batch.expect("well formed");
                for entry in aborted.extract_if(.., |it| it.first_offset <= batch.last_offset()) {
                    aborting.insert(entry.producer_id);
                }
                if batch.is_control() {
                    let marker = Marker::in_batch(&batch);
                    aborting.retain(|id| marker.is_none_or(|it| it.commit) || *id != batch.producer_id());
                    continue;
                }
                for record in batch.records_decompressed(1 << 20).expect("good") {
                    let record = record.expect("good");
                    let offset = batch.base_offset() + Offset::from(record.offset_delta);
                    let key = record.key.as_ref().expect("a compacted topic has keys")[0];
                    let value = record.value.map(|value: Bytes| {
                        Offset::from_be_bytes(value[..].try_into().expect("eight bytes"))
                    });
                    assert!(value.is_none_or(|value| value == offset), "a record keeps its offset");
                    if !(batch.is_transactional() && aborting.contains(&batch.producer_id())) {
                        values.insert(key, value);
                    }
                }
            }
            next = next_offset;
        }
        values.retain(|_, value| value.is_some());
        values
    }

    fn check(&mut self) {
        let end = self.last_stable_offset();
        assert_eq!(self.read(end), self.expected(end), "below {end}");
        for (producer, sent) in &self.sent {
            let verdict = |first: Offset, last: Offset, sequence: i32| {
                let mut batch = klamm_wire::batch::BatchHeader::default();
                (batch.producer_id, batch.producer_epoch, batch.base_sequence) = (*producer, 0, sequence);
                batch.last_offset_delta = i32::try_from(last - first).expect("small");
                batch.attributes = batch.attributes.with_transactional(*producer > 2);
                batch
            };
            for (first, last, sequence) in sent.iter().rev().take(5) {
                let batch = verdict(*first, *last, *sequence);
                let told = self.h.with_cx(|cx| self.log.producers().check(cx, &batch));
                let known = matches!(told, Verdict::Duplicate { last_offset, .. } if last_offset == *last);
                assert!(known, "{producer} has sent [{first}, {last}]: {told:?}");
            }
        }
    }
}

/// A log that nothing is done with.
fn unopened(cx: &mut crate::cx::Cx<'_>) -> Log {
    Log::open(cx, Harness::name(), crate::config::TopicConfig::default(), Opening::default())
}

/// Goal: compaction changes what a log holds and nothing that its readers can tell by the last value of each key; producers are
/// known as before. Method: random appends, transactions, passes and failures; a consumer of what is committed reads all.
#[test]
fn the_last_value_of_each_key_is_what_was_written_last() {
    let (mut compacted, mut removed) = (0, 0);
    for seed in 0..300 {
        let mut world = World::new(seed);
        for _ in 0..250 {
            world.act();
        }
        world.settle();
        world.check();
        compacted += world.compacted;
        removed += world.removed_bytes;
    }
    assert!(compacted > 1000 && removed > 100_000, "{compacted} passes removed {removed} bytes");
}

/// Goal: an idle log ends with the newest record of each key that has a value: tombstones are gone, and markers of which nothing
/// is left, but for the last batch.
#[test]
fn an_idle_log_comes_to_rest_without_tombstones_and_markers() {
    for seed in 0..40 {
        let mut world = World::new(seed);
        world.h.config.cleaner_dedupe_buffer_bytes = 1 << 20;
        (0..120).for_each(|_| world.append());
        for (producer, commit) in [(3, true), (4, false)] {
            let appended = world.h.end(&mut world.log, producer, commit);
            world.entries.insert(appended.base_offset, Entry::Marker { producer, commit });
        }
        let end = world.log.log_end_offset();
        world.h.with_cx(|cx| {
            world.log.roll(cx, end);
            world.log.maybe_sync(cx);
        });
        world.settle();
        // Nobody writes any more, and nobody is known by what was written.
        world.last_stable_offset();
        world.log.producers.expire(i64::MAX, 0);
        world.sent.clear();
        for _ in 0..5 {
            world.h.now.wall_ms += 1000;
            world.h.now.monotonic = Timestamp(world.h.now.monotonic.0 + 1);
            world.compact();
            world.settle();
        }
        world.check();
        let (mut keys, mut producers) = (SortedSet::new(), SortedSet::new());
        let mut next = 0;
        while next < end {
            let read = world.h.with_cx(|cx| world.log.read(cx, next, end, 1 << 20, true));
            let Read::Records { records, next_offset, .. } = read else {
                assert_eq!(read, Read::Pending);
                world.settle();
                continue;
            };
            for batch in Batches::new(records.to_bytes()).map(Result::unwrap) {
                if batch.last_offset() + 1 == end {
                    continue;
                }
                if batch.is_control() {
                    let is_needed = producers.contains(&batch.producer_id());
                    assert!(is_needed, "seed {seed}: the marker at {}", batch.base_offset());
                    continue;
                }
                producers.insert(batch.producer_id());
                for record in batch.records_decompressed(1 << 20).expect("good").map(Result::unwrap) {
                    assert!(record.value.is_some(), "seed {seed}: a tombstone of {:?}", record.key);
                    assert!(keys.insert(record.key), "seed {seed}: a key twice");
                }
            }
            next = next_offset;
        }
    }
}

/// A log with something to compact, whose memory knows little of it.
fn compactable() -> World {
    let mut world = World::new(3);
    world.h.config.cleaner_dedupe_buffer_bytes = 1 << 20;
    world.h.config.read_chunk_bytes = 200;
    (0..30).for_each(|_| world.append());
    for producer in [3, 4] {
        let appended = world.h.end(&mut world.log, producer, true);
        world.entries.insert(appended.base_offset, Entry::Marker { producer, commit: true });
    }
    // Nothing newer hides what is lost.
    let end = world.log.log_end_offset();
    world.h.with_cx(|cx| {
        world.log.roll(cx, end);
        world.log.maybe_sync(cx);
    });
    // Several old segments fit into a new one.
    world.h.topic.segment_bytes = 1 << 20;
    world.log.set_config(world.h.topic.clone());
    forget_memory(&mut world.h, &mut world.log);
    // Whoever has read all knows places in files that will be others.
    world.check();
    world.save();
    world
}

/// The same log when its next operation exchanges segments.
fn exchanging() -> World {
    let mut world = compactable();
    world.compact();
    let is_exchange = |op: &DiskOp| matches!(op.owner, Owner::Log(_, LogOp::Replace { .. }));
    while !world.h.pending.front().is_some_and(is_exchange) {
        let events = match world.h.pending.is_empty() {
            true => world.h.compute(&mut world.log),
            false => world.h.step(&mut world.log),
        };
        assert!(!events.contains(&LogEvent::Compacted), "there is something to exchange");
    }
    world
}

/// Goal: a crash leaves the old segments or the new one, never less. Method: after each step of an exchange, with the power and
/// without.
#[test]
fn an_exchange_that_is_cut_off_loses_nothing() {
    for loses_power in [false, true] {
        let steps = exchanging().h.pending[0].steps.len();
        for done in 0..=steps {
            let mut world = exchanging();
            let op = world.h.pending.pop_front().expect("it is next");
            world.h.pending.clear();
            world.h.disk.run_steps(&op.steps[..done]);
            world.crash(loses_power);
            world.compact();
            world.settle();
            world.check();
        }
    }
}

/// Goal: nobody reads files that are being exchanged, nor are those exchanged that somebody reads; and who reads on finds its place
/// in the new ones.
#[test]
fn readers_and_exchanges_wait_for_each_other() {
    let mut world = exchanging();
    let asked = world.h.pending.len();
    let read = |world: &mut World| world.h.with_cx(|cx| world.log.read(cx, 0, 9, 1, true));
    assert_eq!((read(&mut world), world.h.pending.len()), (Read::Pending, asked));
    world.settle();
    let end = world.log.log_end_offset();
    for offset in 0..end {
        let read = loop {
            match world.h.with_cx(|cx| world.log.read(cx, offset, end, 1, true)) {
                Read::Pending => drop(world.settle()),
                read => break read,
            }
        };
        assert!(matches!(read, Read::Records { .. }), "{read:?} at {offset}");
    }
    world.check();

    let mut world = compactable();
    assert_eq!(read(&mut world), Read::Pending);
    let op = world.h.pending.pop_back().expect("the disk is asked");
    world.compact();
    world.settle();
    assert!(world.log.is_compacting(), "it waits");
    world.h.pending.push_back(op);
    world.settle();
    assert!(!world.log.is_compacting());
    world.check();
}
