//! Read-only views of state that expires, for observers such as the simulator's checkers.

use crate::node::Node;
use crate::types::{OFFSETS_TOPIC, TRANSACTION_TOPIC, TopicIdPartition, TopicPartition};

impl Node {
    /// The producer ids that the local replica has state for, in ascending order, each with whether its transaction is open.
    /// `None` unless the log is open.
    pub fn producer_ids(&self, id: TopicIdPartition) -> Option<impl Iterator<Item = (i64, bool)>> {
        let log = self.partitions.get(&id).map(|partition| &partition.log).filter(|log| log.is_open())?;
        Some(log.producers().iter().map(|(id, state)| (id, state.txn_first_offset().is_some())))
    }

    /// Whether the local replica is out of use because it moves between log directories, or the controller has not recorded its
    /// directory yet. Nothing of it expires meanwhile.
    pub fn awaits_directory(&self, id: TopicIdPartition) -> bool {
        self.partitions.get(&id).is_some_and(|partition| !partition.is_usable())
    }

    /// Whether this node has loaded the partition as its group or transaction coordinator.
    pub fn coordinates(&self, name: &TopicPartition) -> bool {
        match &*name.topic {
            OFFSETS_TOPIC => self.groups.shards.hosted(name.partition).is_some(),
            TRANSACTION_TOPIC => self.transactions.shards.hosted(name.partition).is_some(),
            _ => false,
        }
    }
}
