//! What a log knows of its producers against a plain list of all that they have written.

use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::batch::BatchHeader;
use proptest::prelude::*;
use proptest::sample::Index;

use crate::log::testing::Harness;
use crate::log::transactions::AbortedTransaction;
use crate::log::{Marker, ProducerStates, Verdict, snapshot};
use crate::sorted::SortedMap;
use crate::testing::for_all;
use crate::types::Offset;

/// Sequence numbers go on at 0 behind the greatest one.
const SEQUENCES: i64 = 1 << 31;

/// The first sequence number of each producer: the log may have forgotten what was before, and the last one wraps soon.
const FIRST: [i64; 3] = [0, 7, SEQUENCES - 5];

/// What reaches the log. A producer is told by its place in [`FIRST`], an epoch by its distance from the newest.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// A batch whose sequence is so far from the one that is next.
    Send { producer: usize, epoch: i16, gap: i64, count: i32, is_transactional: bool },
    /// One of the batches of the newest epoch comes again.
    Repeat { producer: usize, which: Index },
    /// A marker.
    End { producer: usize, epoch: i16, commit: bool },
    /// What lies below is committed.
    Commit(Index),
    /// The log is loaded again, with the snapshot it has written.
    Reload,
}

fn step() -> impl Strategy<Value = Step> {
    let producer = 0..FIRST.len();
    let epoch = prop_oneof![8 => Just(0_i16), 1 => Just(1), 1 => Just(-1)];
    let gap = prop_oneof![8 => Just(0_i64), 1 => -9..9_i64];
    let send = (producer.clone(), epoch.clone(), gap, 1..5, any::<bool>());
    prop_oneof![
        8 => send.prop_map(|(producer, epoch, gap, count, is_transactional)| {
            Step::Send { producer, epoch, gap, count, is_transactional }
        }),
        3 => (producer.clone(), any::<Index>()).prop_map(|(producer, which)| Step::Repeat { producer, which }),
        2 => (producer, epoch, any::<bool>())
            .prop_map(|(producer, epoch, commit)| Step::End { producer, epoch, commit }),
        1 => any::<Index>().prop_map(Step::Commit),
        1 => Just(Step::Reload),
    ]
}

/// What a producer has written: batches of records, in its newest epoch only.
#[derive(Clone, Debug, Default)]
struct Writer {
    epoch: i16,
    batches: Vec<BatchHeader>,
    open_since: Option<Offset>,
}

#[derive(Debug, Default)]
struct Model {
    writers: SortedMap<usize, Writer>,
    /// Where ended transactions begin, and where their markers are.
    ended: Vec<(Offset, Offset)>,
    end: Offset,
    high_watermark: Offset,
}

struct World {
    h: Harness,
    states: ProducerStates,
    model: Model,
}

impl Model {
    fn next_sequence(&self, producer: usize) -> i64 {
        match self.writers.get(&producer).map(|writer| writer.batches.last()) {
            None => FIRST[producer],
            Some(None) => 0,
            Some(Some(last)) => i64::from(last.base_sequence) + i64::from(last.last_offset_delta) + 1,
        }
    }

    fn verdict(&self, producer: usize, batch: &BatchHeader) -> Verdict {
        let Some(writer) = self.writers.get(&producer) else { return Verdict::Append };
        let is_newest = batch.producer_epoch == writer.epoch;
        let is_same = |known: &&BatchHeader| {
            (known.base_sequence, known.last_offset_delta) == (batch.base_sequence, batch.last_offset_delta)
        };
        if let Some(known) = writer.batches.iter().rev().take(5).find(is_same)
            && is_newest
        {
            let (base_offset, last_offset) = (known.base_offset, known.last_offset());
            return Verdict::Duplicate { base_offset, last_offset, timestamp: known.max_timestamp };
        }
        let next = if is_newest { self.next_sequence(producer) % SEQUENCES } else { 0 };
        if batch.producer_epoch < writer.epoch {
            Verdict::Refuse(ErrorCode::INVALID_PRODUCER_EPOCH)
        } else if writer.open_since.is_some() && !batch.attributes.is_transactional() {
            Verdict::Refuse(ErrorCode::INVALID_TXN_STATE)
        } else if i64::from(batch.base_sequence) != next {
            Verdict::Refuse(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER)
        } else {
            Verdict::Append
        }
    }

    fn open(&self) -> impl Iterator<Item = Offset> {
        self.writers.values().filter_map(|writer| writer.open_since)
    }

    fn first_unstable_offset(&self) -> Option<Offset> {
        let uncommitted = self.ended.iter().filter(|(_, marker)| *marker >= self.high_watermark);
        self.open().chain(uncommitted.map(|(first, _)| *first)).min()
    }

    fn writer(&mut self, producer: usize, epoch: i16) -> &mut Writer {
        let writer = self.writers.entry(producer).or_default();
        if writer.epoch != epoch {
            (writer.epoch, writer.batches) = (epoch, Vec::new());
        }
        writer
    }
}

impl World {
    fn header(&self, producer: usize, epoch: i16) -> BatchHeader {
        let newest = self.model.writers.get(&producer).map_or(3, |writer| writer.epoch);
        BatchHeader {
            base_offset: self.model.end,
            max_timestamp: 1000 + self.model.end,
            producer_id: i64::try_from(producer).expect("small"),
            producer_epoch: newest + epoch,
            ..BatchHeader::default()
        }
    }

    fn apply(&mut self, step: Step) {
        match step {
            Step::Send { producer, epoch, gap, count, is_transactional } => {
                let mut batch = self.header(producer, epoch);
                // Whoever begins an epoch begins at 0.
                let next = if epoch > 0 { 0 } else { self.model.next_sequence(producer) };
                let sequence = (next + gap).rem_euclid(SEQUENCES);
                batch.base_sequence = i32::try_from(sequence).expect("below the bound");
                batch.last_offset_delta = count - 1;
                batch.attributes = batch.attributes.with_transactional(is_transactional);
                self.offer(producer, batch);
            }
            Step::Repeat { producer, which } => {
                let batches = self.model.writers.get(&producer).map_or(&[][..], |writer| &writer.batches[..]);
                if !batches.is_empty() {
                    let batch = BatchHeader { base_offset: self.model.end, ..*which.get(batches) };
                    self.offer(producer, batch);
                }
            }
            Step::End { producer, epoch, commit } => self.end(producer, epoch, commit),
            Step::Commit(index) => {
                let more = usize::try_from(self.model.end - self.model.high_watermark).expect("not below");
                self.model.high_watermark += Offset::try_from(index.index(more + 1)).expect("small");
                self.states.on_high_watermark(self.model.high_watermark);
            }
            Step::Reload => {
                let saved = snapshot::encode(&self.states);
                self.states = snapshot::decode(&saved, 0).expect("what was written can be read");
                // Snapshots do not have what has ended: the outcome stands, wherever its marker lies.
                self.model.ended.clear();
            }
        }
    }

    /// A batch that arrives is judged, and written if it is the next one.
    fn offer(&mut self, producer: usize, batch: BatchHeader) {
        let verdict = self.h.with_cx(|cx| self.states.check(cx, &batch));
        assert_eq!(verdict, self.model.verdict(producer, &batch), "{batch:?}");
        if verdict != Verdict::Append {
            return;
        }
        assert_eq!(self.states.on_batch(&batch, None, 0), None);
        let writer = self.model.writer(producer, batch.producer_epoch);
        writer.batches.push(batch);
        if batch.attributes.is_transactional() {
            writer.open_since.get_or_insert(batch.base_offset);
        }
        self.model.end = batch.last_offset() + 1;
    }

    fn end(&mut self, producer: usize, epoch: i16, commit: bool) {
        let mut marker = self.header(producer, epoch);
        marker.attributes = marker.attributes.with_transactional(true).with_control(true);
        let judged = self.states.check_marker(marker.producer_id, marker.producer_epoch, 0, false);
        let is_late = self.model.writers.get(&producer).is_some_and(|it| marker.producer_epoch < it.epoch);
        assert_eq!(judged, if is_late { Err(ErrorCode::INVALID_PRODUCER_EPOCH) } else { Ok(()) });
        if is_late {
            return;
        }
        let aborted = self.states.on_batch(&marker, Some(Marker { commit, coordinator_epoch: 0 }), 0);
        let last_offset = marker.base_offset;
        let began = self.model.writer(producer, marker.producer_epoch).open_since.take();
        let expected = began.map(|first_offset| AbortedTransaction {
            producer_id: marker.producer_id,
            first_offset,
            last_offset,
            last_stable_offset: self.model.open().min().unwrap_or(last_offset + 1),
        });
        assert_eq!(aborted, expected.filter(|_| !commit));
        self.model.ended.extend(began.map(|first_offset| (first_offset, last_offset)));
        self.model.end += 1;
    }
}

/// Goal: a batch that comes again is recognised, one that leaves out another is refused, an old instance is fenced, and readers
/// of what is committed stop where they have to; whatever comes in whatever order, and after a restart as before.
/// Source: KIP-98, KIP-360.
#[test]
fn producers_are_known_by_what_they_wrote() {
    for_all(prop::collection::vec(step(), 1..60), |steps| {
        let (states, model) = (ProducerStates::default(), Model::default());
        let mut world = World { h: Harness::new(), states, model };
        for step in steps {
            world.apply(step);
            let unstable = world.states.first_unstable_offset(world.model.high_watermark);
            assert_eq!(unstable, world.model.first_unstable_offset(), "after {step:?}");
        }
    });
}
