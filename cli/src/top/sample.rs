//! A [`Look`] with the details of each partition.

use std::collections::BTreeMap;

use klamm_core::types::{BrokerId, Offset, TopicPartition};
use klamm_wire::Str;

use super::{Look, rate};
use crate::groups::PartitionLag;

/// One partition at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Partition {
    /// Its replicas.
    pub(crate) replicas: Vec<BrokerId>,
    /// Those that are in sync.
    pub(crate) isr: Vec<BrokerId>,
    /// Unknown for internal topics, and if the leader does not respond.
    pub(crate) end: Option<Offset>,
    /// The bytes of each replica. Empty without `Describe` on the cluster.
    pub(crate) sizes: BTreeMap<BrokerId, i64>,
}

impl Partition {
    /// The size of its largest replica.
    pub(crate) fn bytes(&self) -> Option<i64> {
        self.sizes.values().copied().max()
    }
}

/// A cluster at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    pub(crate) look: Look,
    pub(crate) partitions: BTreeMap<TopicPartition, Partition>,
    /// The partitions of each group.
    pub(crate) lags: BTreeMap<Str, Vec<PartitionLag>>,
}

/// Two samples, for the rates between them. Byte rates are the growth of the logs; an interval in which a log shrinks counts as zero.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Interval<'a> {
    pub(crate) before: &'a Sample,
    pub(crate) now: &'a Sample,
}

impl<'a> Interval<'a> {
    /// The growth of a value per second.
    pub(crate) fn rate(&self, value: impl Fn(&Sample) -> Option<i64>) -> f64 {
        let seconds = self.now.look.at.duration_since(self.before.look.at).as_secs_f64();
        value(self.now).map_or(0.0, |now| rate(value(self.before), now, seconds))
    }

    pub(crate) fn partitions(
        &self,
        topic: &Str,
    ) -> impl Iterator<Item = (&'a TopicPartition, &'a Partition)> + use<'a> {
        let [first, last] = [0, i32::MAX].map(|partition| TopicPartition { topic: topic.clone(), partition });
        self.now.partitions.range(first..=last)
    }

    pub(crate) fn partition_records(&self, name: &TopicPartition) -> f64 {
        self.rate(|sample| sample.partitions.get(name)?.end)
    }

    pub(crate) fn partition_bytes(&self, name: &TopicPartition) -> f64 {
        self.rate(|sample| sample.partitions.get(name)?.bytes())
    }

    pub(crate) fn replica_bytes(&self, name: &TopicPartition, broker: BrokerId) -> f64 {
        self.rate(|sample| sample.partitions.get(name)?.sizes.get(&broker).copied())
    }

    /// The size of one copy of a topic.
    pub(crate) fn topic_size(&self, topic: &Str) -> Option<i64> {
        self.partitions(topic).filter_map(|(_, partition)| partition.bytes()).reduce(i64::saturating_add)
    }

    pub(crate) fn topic_bytes(&self, topic: &Str) -> f64 {
        self.partitions(topic).map(|(name, _)| self.partition_bytes(name)).sum()
    }
}
