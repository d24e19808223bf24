//! The small files of a data directory that offline recovery reads or rewrites.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::{ClusterId, Uuid};

use crate::disk::Checkpoint;
use crate::log::checkpoint;
use crate::node::directory::{self, MetaProperties};
use crate::node::synced_offsets::SYNCED_OFFSETS;
use crate::sorted::SortedMap;
use crate::types::{BrokerId, METADATA_TOPIC, Offset, TopicPartition};

/// The directory of the metadata log.
pub const METADATA_LOG: &str = "__cluster_metadata-0";
/// A node refuses to start from a directory that holds this file.
pub const RESTORE_MARKER: &str = directory::RESTORE_MARKER;
/// The checkpoint of the offsets up to which logs are synced.
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";

/// The partition that a directory of this name holds. Deleted, stray and future logs are none.
pub fn partition_of(name: &str) -> Option<TopicPartition> {
    directory::parse_log_name(name)
}

/// The name of the metadata log as a partition.
pub fn metadata_partition() -> TopicPartition {
    TopicPartition { topic: METADATA_TOPIC.into(), partition: 0 }
}

/// The content of `meta.properties`.
pub fn meta_properties(cluster_id: ClusterId, node_id: BrokerId, directory_id: Uuid) -> Bytes {
    MetaProperties { cluster_id, node_id, directory_id }.encode()
}

/// The broker epoch that a directory records; -1 for none. `read` returns a file of the directory, or nothing if it is missing.
pub fn broker_epoch(read: impl Fn(&str) -> Vec<u8>) -> Offset {
    match directory::parse_marker(&read(directory::CLEAN_SHUTDOWN)) {
        epoch if epoch >= 0 => epoch,
        _ => directory::parse_epoch(&read(directory::BROKER_EPOCH)),
    }
}

/// The name and content of the file that records a broker epoch in a directory.
pub fn broker_epoch_file(epoch: Offset) -> (&'static str, Bytes) {
    (directory::BROKER_EPOCH, directory::encode_epoch(epoch))
}

/// The offset up to which each log of a directory is known to have been synced.
pub fn synced_offsets(read: impl Fn(&str) -> Vec<u8>) -> impl Fn(&TopicPartition) -> Offset {
    let mut synced: SortedMap<TopicPartition, Offset> = SortedMap::new();
    for name in [directory::checkpoint_name(Checkpoint::RecoveryPoint), SYNCED_OFFSETS] {
        for (log, offset) in checkpoint::parse_offsets(&read(name)).unwrap_or_default() {
            let known = synced.entry(log).or_default();
            *known = offset.max(*known);
        }
    }
    move |log| synced.get(log).copied().unwrap_or(0)
}

/// [`RECOVERY_POINTS`] of a restored controller whose metadata log ends at `end`.
///
/// The controller has acknowledged records since the backup. This checkpoint tells it so, and it does not vote until it has caught
/// up with a leader. Otherwise it could elect a candidate that lacks committed records.
pub fn recovery_points_after_restore(content: &[u8], end: Offset) -> Bytes {
    let mut points: SortedMap<TopicPartition, Offset> =
        checkpoint::parse_offsets(content).unwrap_or_default().into_iter().collect();
    points.insert(metadata_partition(), end.saturating_add(1));
    checkpoint::encode_offsets(
        points.iter().map(|(log, offset)| (log, *offset)).collect::<Vec<_>>().into_iter(),
    )
}
