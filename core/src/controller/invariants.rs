//! Assertions on the controller's decisions, made before their records are written.

use klamm_wire::metadata_records::MetadataRecord;

use crate::image::{LeaderRecovery, MetadataImage, PartitionState};
use crate::types::TopicIdPartition;

/// Asserts what holds for every change of a partition, whatever its cause.
pub(super) fn check_transition(before: &PartitionState, after: &PartitionState, is_unclean: bool) {
    assert_eq!(
        after.partition_epoch,
        before.partition_epoch.saturating_add(1),
        "a change must raise the partition epoch"
    );
    assert!(after.leader_epoch >= before.leader_epoch, "the leader epoch must not decrease");
    let loses_replica = before.replicas.iter().any(|id| !after.replicas.contains(id));
    if after.leader != before.leader || loses_replica {
        assert!(
            after.leader_epoch == before.leader_epoch.saturating_add(1),
            "a new leader or a removed replica needs a new leader epoch"
        );
    }
    assert!(
        after.elr.iter().all(|id| before.is_in_sync_or_eligible(*id)),
        "only a replica that was in sync or eligible can become eligible"
    );
    if is_unclean {
        assert!(after.isr.iter().copied().eq(after.leader), "an unclean leader must be alone in the ISR");
        assert_eq!(after.recovery, LeaderRecovery::Recovering, "an unclean leader must start in recovery");
    }
}

/// Asserts that the records of a decision fit the image that it was made on. [`MetadataImage::apply`] skips records that do not,
/// because it also reads logs from elsewhere; from this controller they would be changes that are acknowledged and lost.
pub(super) fn check_records(image: &MetadataImage, records: &[MetadataRecord]) {
    for record in records {
        match record {
            MetadataRecord::Topic(topic) => {
                assert!(image.topic(&topic.name).is_none(), "a new topic must have an unused name");
                assert!(image.topic_by_id(topic.topic_id).is_none(), "a new topic must have an unused id");
            }
            MetadataRecord::RemoveTopic(topic) => {
                assert!(image.topic_by_id(topic.topic_id).is_some(), "a deleted topic must exist");
            }
            MetadataRecord::Partition(new) => {
                let id = TopicIdPartition { topic_id: new.topic_id, partition: new.partition_id };
                assert!(image.partition(id).is_none(), "a new partition must not replace an existing one");
            }
            MetadataRecord::PartitionChange(change) => {
                let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
                assert!(image.partition(id).is_some(), "a changed partition must exist");
            }
            MetadataRecord::UnregisterBroker(broker) => {
                let epoch = image.brokers.get(&broker.broker_id).map(|known| known.epoch);
                assert_eq!(epoch, Some(broker.broker_epoch), "a broker is unregistered in its current epoch");
            }
            MetadataRecord::ProducerIds(block) => {
                assert!(
                    block.next_producer_id > image.next_producer_id,
                    "a block must advance the producer ids"
                );
            }
            _ => {}
        }
    }
}
