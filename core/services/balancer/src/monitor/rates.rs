//! Traffic of each partition, from the growth of its log and the progress of its consumer groups.

use std::collections::BTreeMap;

use klamm_common::types::{Offset, TopicPartition};
use klamm_service::Timestamp;
use klamm_wire::Str;

use crate::model::{Model, Partition};

/// A rate is the mean of its first samples, and then a moving average over about this many.
const WINDOW: u32 = 8;
/// The highest rate, in bytes per second.
const RATE_MAX: f64 = (1u64 << 36) as f64;

/// The offsets of a cluster at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Offsets {
    pub(super) at: Timestamp,
    pub(super) starts: BTreeMap<TopicPartition, Offset>,
    pub(super) ends: BTreeMap<TopicPartition, Offset>,
    /// For each partition, the groups with their committed offsets.
    pub(super) committed: BTreeMap<TopicPartition, BTreeMap<Str, Offset>>,
}

#[derive(Clone, Debug, Default)]
struct History {
    topic_id: Str,
    size: u64,
    end: Offset,
    committed: BTreeMap<Str, Offset>,
    at: Timestamp,
    intervals: u32,
    bytes_in: f64,
    bytes_out: f64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Rates {
    partitions: BTreeMap<TopicPartition, History>,
    /// The number of samples so far.
    pub(crate) samples: u64,
}

impl Rates {
    pub(crate) fn add(&mut self, model: &Model, mut offsets: Offsets) {
        self.samples += 1;
        let mut previous = std::mem::take(&mut self.partitions);
        for partition in &model.partitions {
            let name = name(partition);
            let old = previous.remove(&name).filter(|old| old.topic_id == partition.topic_id);
            let bounds = offsets.starts.get(&name).zip(offsets.ends.get(&name));
            let new = bounds.map(|(&start, &end)| {
                let committed = offsets.committed.remove(&name).unwrap_or_default();
                let (topic_id, size, at) = (partition.topic_id.clone(), partition.size, offsets.at);
                let new = History { topic_id, size, end, committed, at, ..History::default() };
                match &old {
                    Some(old) => new.following(old, size as f64 / end.saturating_sub(start).max(1) as f64),
                    None => new,
                }
            });
            self.partitions.extend(new.or(old).map(|history| (name, history)));
        }
    }

    pub(crate) fn apply(&self, model: &mut Model) {
        for partition in &mut model.partitions {
            if let Some(history) =
                self.partitions.get(&name(partition)).filter(|it| it.topic_id == partition.topic_id)
            {
                (partition.bytes_in, partition.bytes_out) =
                    (history.bytes_in as u64, history.bytes_out as u64);
            }
        }
    }

    /// The partitions that have rates, and all that were sampled.
    pub(crate) fn coverage(&self) -> (usize, usize) {
        (self.partitions.values().filter(|history| history.intervals > 0).count(), self.partitions.len())
    }
}

impl History {
    /// Retention hides growth in the size, and compaction hides it in the mean record size. So the larger estimate counts.
    fn following(self, old: &Self, record_bytes: f64) -> Self {
        let seconds = self.at.since(old.at).as_secs_f64().max(0.001);
        let records = |new: Offset, old: Offset| new.saturating_sub(old).max(0) as f64;
        let written =
            (records(self.end, old.end) * record_bytes).max(self.size.saturating_sub(old.size) as f64);
        let groups =
            self.committed.iter().filter_map(|(group, new)| Some(records(*new, *old.committed.get(group)?)));
        let read = groups.sum::<f64>() * record_bytes;
        let intervals = (old.intervals + 1).min(WINDOW);
        let average =
            |old: f64, bytes: f64| old + ((bytes / seconds).min(RATE_MAX) - old) / f64::from(intervals);
        Self {
            intervals,
            bytes_in: average(old.bytes_in, written),
            bytes_out: average(old.bytes_out, read),
            ..self
        }
    }
}

fn name(partition: &Partition) -> TopicPartition {
    TopicPartition { topic: partition.topic.clone(), partition: partition.index }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_survive_retention_and_start_anew_with_a_new_topic() {
        let mut rates = Rates::default();
        let mut sample = |seconds: i64, topic_id: &str, (start, end): (i64, i64)| {
            let partition = Partition {
                topic_id: topic_id.into(),
                size: 100 * (end - start) as u64,
                ..Partition::default()
            };
            let (name, at) = (name(&partition), Timestamp(0).after_ms(seconds * 1_000));
            let mut model = Model { brokers: Vec::new(), partitions: vec![partition] };
            let committed = [(name.clone(), [("a".into(), end), ("b".into(), end)].into())].into();
            rates.add(
                &model,
                Offsets { at, starts: [(name.clone(), start)].into(), ends: [(name, end)].into(), committed },
            );
            rates.apply(&mut model);
            (model.partitions[0].bytes_in, model.partitions[0].bytes_out)
        };
        assert_eq!(sample(0, "x", (0, 500)), (0, 0));
        assert_eq!(sample(10, "x", (0, 600)), (1_000, 2_000));
        assert_eq!(sample(20, "x", (650, 700)), (1_000, 2_000));
        assert_eq!(sample(30, "y", (0, 5_000)), (0, 0));
    }
}
