//! Counts of the changes to brokers, partition leaders and ISRs in the committed metadata.
//!
//! Every node applies the same records, so every node can log them, whichever was the active controller. The counts only grow: the
//! driver reads them and logs the differences. Their number depends on the brokers, not on the partitions.

use alloc::collections::VecDeque;

use klamm_wire::metadata_records::{MetadataRecord, PartitionChangeRecord};

use crate::image::MetadataImage;
use crate::node::Node;
use crate::sorted::SortedMap;
use crate::types::{BrokerId, TopicIdPartition, TopicPartition};

/// How many partitions are remembered for each kind of change.
const EXAMPLES_MAX: usize = 5;

/// A kind of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum StateChange {
    /// A broker was fenced: its session expired, or it restarted, without a controlled shutdown.
    Fenced(BrokerId),
    /// A broker began a controlled shutdown.
    ShutdownStarted(BrokerId),
    /// A broker was fenced at the end of its controlled shutdown.
    ShutdownCompleted(BrokerId),
    /// A broker was unfenced.
    Unfenced(BrokerId),
    /// A broker was unregistered.
    Unregistered(BrokerId),
    /// A partition got a new leader.
    LeaderElected {
        /// The previous leader; `None` if the partition was offline.
        from: Option<BrokerId>,
        /// The new leader.
        to: BrokerId,
        /// Whether the new leader was neither in the ISR nor an eligible leader replica.
        is_unclean: bool,
    },
    /// A partition lost this leader and has no other.
    LeaderLost(BrokerId),
    /// This broker was removed from the ISR of a partition.
    IsrShrunk(BrokerId),
    /// This broker was added to the ISR of a partition.
    IsrExpanded(BrokerId),
}

/// How often a kind of change has happened since the node started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StateChangeCount {
    /// The number of changes.
    pub count: u64,
    /// [`StateChanges::total`] after the latest of them.
    pub sequence: u64,
    /// The partitions of the latest few, oldest first. Empty for changes of brokers.
    pub examples: VecDeque<TopicPartition>,
}

/// The counts of all kinds of change.
#[derive(Clone, Debug, Default)]
pub struct StateChanges {
    counts: SortedMap<StateChange, StateChangeCount>,
    total: u64,
}

impl StateChanges {
    /// The number of changes of all kinds.
    pub fn total(&self) -> u64 {
        self.total
    }

    /// Every kind of change that has happened.
    pub fn iter(&self) -> impl Iterator<Item = (StateChange, &StateChangeCount)> {
        self.counts.iter().map(|(change, count)| (*change, count))
    }

    /// Counts what `record` is about to change in `image`.
    pub fn count(&mut self, image: &MetadataImage, record: &MetadataRecord) {
        match record {
            MetadataRecord::RegisterBroker(it) => self.count_fencing(image, it.broker_id, it.fenced),
            MetadataRecord::FenceBroker(it) => self.count_fencing(image, it.id, true),
            MetadataRecord::UnfenceBroker(it) => self.count_fencing(image, it.id, false),
            MetadataRecord::UnregisterBroker(it) => self.add(StateChange::Unregistered(it.broker_id), None),
            MetadataRecord::BrokerRegistrationChange(it) => {
                if it.in_controlled_shutdown == 1 && image.is_active(it.broker_id) {
                    self.add(StateChange::ShutdownStarted(it.broker_id), None);
                }
                if it.fenced != 0 {
                    self.count_fencing(image, it.broker_id, it.fenced == 1);
                }
            }
            MetadataRecord::PartitionChange(change) => self.count_partition(image, change),
            _ => {}
        }
    }

    fn count_fencing(&mut self, image: &MetadataImage, id: BrokerId, is_fenced: bool) {
        let Some(broker) = image.brokers.get(&id).filter(|broker| broker.fenced != is_fenced) else { return };
        let change = match (is_fenced, broker.in_controlled_shutdown) {
            (true, true) => StateChange::ShutdownCompleted(id),
            (true, false) => StateChange::Fenced(id),
            (false, _) => StateChange::Unfenced(id),
        };
        self.add(change, None);
    }

    fn count_partition(&mut self, image: &MetadataImage, change: &PartitionChangeRecord) {
        let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
        let (Some(before), Some(topic)) = (image.partition(id), image.topic_by_id(id.topic_id)) else {
            return;
        };
        let name = TopicPartition { topic: topic.name.clone(), partition: id.partition };
        let mut after = before.clone();
        after.merge(change);
        match (before.leader, after.leader) {
            (Some(from), None) => self.add(StateChange::LeaderLost(from), Some(&name)),
            (from, Some(to)) if from != Some(to) => {
                let is_unclean = before.is_unclean_election(&after);
                self.add(StateChange::LeaderElected { from, to, is_unclean }, Some(&name));
            }
            _ => {}
        }
        for removed in before.isr.iter().filter(|id| !after.isr.contains(id)) {
            self.add(StateChange::IsrShrunk(*removed), Some(&name));
        }
        for added in after.isr.iter().filter(|id| !before.isr.contains(id)) {
            self.add(StateChange::IsrExpanded(*added), Some(&name));
        }
    }

    fn add(&mut self, change: StateChange, partition: Option<&TopicPartition>) {
        self.total += 1;
        let counted = self.counts.entry(change).or_default();
        (counted.count, counted.sequence) = (counted.count + 1, self.total);
        if counted.examples.len() == EXAMPLES_MAX {
            counted.examples.pop_front();
        }
        counted.examples.extend(partition.cloned());
    }
}

impl Node {
    /// The changes in the metadata that this node has applied. `None` while it starts, when they are a replay of the past, and once
    /// it stops.
    pub fn state_changes(&self) -> Option<&StateChanges> {
        (self.is_serving() && self.access.is_loaded()).then_some(&self.state_changes)
    }
}
