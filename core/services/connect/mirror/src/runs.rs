//! Runs: where a source task has put the records of a partition, and the records of the topic that stores this.
//!
//! | part | layout |
//! |---|---|
//! | key | the source's topic (int16 length) and partition (int32), the [`Incarnation`] (int64), the first run's `downstream` (int64) |
//! | value | version 0 (int8), whether the runs were written in transactions (int8), then four varlongs for each run |
//!
//! The varlongs are `from` minus the upstream end of the previous run, `upstream` minus `from`, `downstream` minus the downstream
//! end of the previous run, and `count`. A task writes a key again as its runs grow, so the topic is compacted.

use bytes::{BufMut as _, Bytes, BytesMut};
use klamm_common::types::{Offset, TopicPartition};
use klamm_wire::{Decoder, Uuid, varint};

use crate::flaw::Flaw;
use crate::formats::{read_partition, write_partition};

const VERSION: u8 = 0;
/// After a commit with this many runs, a task continues under a new key.
const RUNS_PER_KEY: usize = 16;
/// Keeps a record far below `max.message.bytes`.
const RUNS_PER_RECORD_MAX: usize = 1024;
/// Offsets are far below this, so that sums of a few of them cannot overflow.
const OFFSET_MAX: Offset = 1 << 60;

/// Tells a topic and its mirror from earlier topics with the same names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Incarnation(pub(crate) u64);

impl Incarnation {
    pub(crate) fn new(source: Uuid, target: Uuid) -> Self {
        let fold = |id: Uuid| {
            let bits = u128::from_be_bytes(id.0);
            (bits >> 64) as u64 ^ bits as u64
        };
        Self(fold(source) ^ fold(target).rotate_left(32))
    }
}

/// Records with consecutive offsets in both clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    /// The source has no record to mirror from this offset up to `upstream`.
    pub(crate) from: Offset,
    /// The offset of the first record in the source.
    pub(crate) upstream: Offset,
    /// Its offset in the target.
    pub(crate) downstream: Offset,
    /// The number of records, at least 1.
    pub(crate) count: i64,
    /// Whether it was committed in the transaction of its records. Then every committed copy before it has a run too.
    pub(crate) is_transactional: bool,
}

impl Run {
    pub(crate) fn upstream_end(&self) -> Offset {
        self.upstream + self.count
    }

    pub(crate) fn downstream_end(&self) -> Offset {
        self.downstream + self.count
    }
}

/// One record of the topic of runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunRecord {
    /// By its name in the source cluster.
    pub(crate) partition: TopicPartition,
    pub(crate) incarnation: Incarnation,
    /// At least one.
    pub(crate) runs: Vec<Run>,
}

impl RunRecord {
    pub(crate) fn encode(&self) -> (Bytes, Bytes) {
        let (mut key, mut value) = (BytesMut::new(), BytesMut::new());
        write_partition(&mut key, &self.partition);
        key.put_u64(self.incarnation.0);
        key.put_i64(self.runs[0].downstream);
        value.put_slice(&[VERSION, self.runs[0].is_transactional.into()]);
        let mut ends = (0, 0);
        for run in &self.runs {
            for number in [run.from - ends.0, run.upstream - run.from, run.downstream - ends.1, run.count] {
                varint::write_i64(&mut value, number);
            }
            ends = (run.upstream_end(), run.downstream_end());
        }
        (key.freeze(), value.freeze())
    }

    /// `None` if the record is invalid, or has a later version.
    pub(crate) fn decode(key: Bytes, value: &[u8]) -> Option<Self> {
        let mut key = Decoder::new(key);
        let (partition, incarnation) = (read_partition(&mut key)?, Incarnation(key.u64().ok()?));
        let (&[VERSION, flags], mut rest) = value.split_first_chunk()? else { return None };
        let (mut runs, mut ends) = (Vec::new(), (0, 0));
        while !rest.is_empty() {
            let mut next = |base: Offset| {
                let (number, length) = varint::read_i64(rest).ok()?;
                rest = &rest[length..];
                base.checked_add(number).filter(|sum| (0..OFFSET_MAX).contains(sum))
            };
            let from = next(ends.0)?;
            let upstream = next(from).filter(|upstream| *upstream >= from)?;
            let (downstream, count) = (next(ends.1)?, next(0).filter(|count| *count > 0)?);
            let run = Run { from, upstream, downstream, count, is_transactional: flags == 1 };
            ends = (run.upstream_end(), run.downstream_end());
            runs.push(run);
        }
        (!runs.is_empty()).then_some(Self { partition, incarnation, runs })
    }
}

/// Collects the runs of one partition in a source task.
#[derive(Clone, Debug)]
pub(crate) struct Recorder {
    /// The offset after the last record that was written.
    next: Offset,
    /// The runs of the current key.
    runs: Vec<Run>,
    is_changed: bool,
    is_transactional: bool,
    flaw: Option<Flaw>,
}

impl Recorder {
    /// For a task that continues at the source offset `next`.
    pub(crate) fn new(next: Offset, is_transactional: bool, flaw: Option<Flaw>) -> Self {
        Self { next, runs: Vec::new(), is_changed: false, is_transactional, flaw }
    }

    /// A record was written. Returns whether it is the first since the last [`Self::take`].
    pub(crate) fn record(&mut self, upstream: Offset, downstream: Offset) -> bool {
        let continues = |run: &&mut Run| {
            run.downstream_end() == downstream
                && (run.upstream_end() == upstream || Flaw::RunSpansGap.is_on(self.flaw))
        };
        match self.runs.last_mut().filter(continues) {
            Some(run) => run.count += 1,
            None => self.runs.push(Run {
                from: self.next.min(upstream),
                upstream,
                downstream,
                count: 1,
                is_transactional: self.is_transactional,
            }),
        }
        self.next = upstream + 1;
        !std::mem::replace(&mut self.is_changed, true)
    }

    /// A record was written to an unknown place, so offsets up to it cannot be translated.
    pub(crate) fn skip(&mut self, upstream: Offset) {
        self.next = upstream + 1;
    }

    /// The runs of each record that has to be written.
    pub(crate) fn take(&mut self) -> Vec<Vec<Run>> {
        if !std::mem::take(&mut self.is_changed) {
            return Vec::new();
        }
        let records = self.runs.chunks(RUNS_PER_RECORD_MAX).map(<[Run]>::to_vec).collect();
        if self.runs.len() >= RUNS_PER_KEY {
            self.runs = Vec::new();
        }
        records
    }
}

#[cfg(test)]
mod tests {
    use klamm_common::rng::Rng;

    use super::*;

    fn record(runs: Vec<Run>) -> RunRecord {
        RunRecord {
            partition: TopicPartition { topic: "t".into(), partition: 1 },
            incarnation: Incarnation(7),
            runs,
        }
    }

    #[test]
    fn a_partition_without_gaps_keeps_one_key() {
        let mut recorder = Recorder::new(10, false, None);
        for offset in 10..1_000 {
            assert!(recorder.record(offset, offset + 5));
            let run =
                Run { from: 10, upstream: 10, downstream: 15, count: offset - 9, is_transactional: false };
            assert_eq!(recorder.take(), [[run]]);
        }
        assert!(recorder.take().is_empty());
    }

    #[test]
    fn records_are_read_back_and_damage_causes_no_panic() {
        let mut rng = Rng::new(1);
        let mut recorder = Recorder::new(0, true, None);
        (0..3_000).for_each(|index| _ = recorder.record(index * 3, index + rng.below(2).cast_signed()));
        let records = recorder.take();
        assert_eq!(records.len(), 3);
        for runs in records {
            let (key, value) = record(runs.clone()).encode();
            assert_eq!(RunRecord::decode(key.clone(), &value), Some(record(runs)));
            for _ in 0..300 {
                let mut damaged = value[..rng.below(60) as usize + 3].to_vec();
                damaged.iter_mut().skip(2).for_each(|byte| *byte |= rng.bits() as u8);
                let runs = RunRecord::decode(key.clone(), &damaged).into_iter().flat_map(|it| it.runs);
                runs.for_each(|run| assert!(run.from <= run.upstream && run.count > 0));
            }
        }
    }
}
