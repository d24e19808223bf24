//! The order in which replicas have left their ISRs, from which an automatic unclean election guesses the most complete log.
//!
//! A controller does not know where logs end. But a replica had every committed record when it left the ISR, so the last one to leave
//! has the most of them, unless its disk has lost data since. The metadata does not store this: a new controller starts without it.

use klamm_wire::metadata_records::MetadataRecord;

use crate::image::{MetadataImage, PartitionState};
use crate::sorted::SortedMap;
use crate::types::{BrokerId, Offset, TopicIdPartition};

/// What is known about a replica outside the ISR. A greater one probably has more records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Standing {
    /// It has started empty, or has lost records, and has not been in sync since.
    Incomplete,
    Unknown,
    /// It left the ISR with the metadata record at this offset.
    Left(Offset),
}

/// One entry for each replica that is outside its ISR, at most.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Departures(SortedMap<(TopicIdPartition, BrokerId), Standing>);

impl Departures {
    /// Takes note of a record that is about to be applied to `image`.
    pub(super) fn observe(&mut self, image: &MetadataImage, offset: Offset, record: &MetadataRecord) {
        let change = match record {
            MetadataRecord::PartitionChange(change) => change,
            MetadataRecord::RemoveTopic(removed) => {
                return self.0.retain(|(id, _), _| id.topic_id != removed.topic_id);
            }
            _ => return,
        };
        let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
        let Some(before) = image.partition(id) else { return };
        let mut after = before.clone();
        after.merge(change);

        for &replica in &before.replicas {
            let was_offline =
                |broker: &crate::image::Registration| !broker.has_online_dir(before.directory(replica));
            if after.isr.contains(&replica) || !after.replicas.contains(&replica) {
                self.0.remove(&(id, replica));
            } else if before.isr.contains(&replica) {
                self.0.insert((id, replica), Standing::Left(offset));
            } else if after.directory(replica) != before.directory(replica)
                && image.brokers.get(&replica).is_some_and(was_offline)
            {
                self.0.insert((id, replica), Standing::Incomplete);
            }
        }
    }

    pub(super) fn standing(
        &self,
        id: TopicIdPartition,
        state: &PartitionState,
        replica: BrokerId,
    ) -> Standing {
        let otherwise =
            if state.adding.contains(&replica) { Standing::Incomplete } else { Standing::Unknown };
        self.0.get(&(id, replica)).copied().unwrap_or(otherwise)
    }
}
