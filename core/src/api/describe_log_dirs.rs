//! DescribeLogDirs: which directory holds which partition, and how much of it. What is on its way there counts as a future replica; it
//! lags by what lies behind the last segment that is copied whole.

use alloc::vec::Vec;

use klamm_wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use klamm_wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, Response};
use klamm_wire::{ErrorCode, Str};

use crate::connection::Call;
use crate::edge::Effects;
use crate::node::{Directory, Node};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use crate::types::METADATA_PARTITION;

/// Answered from memory. The size of the file system is what the driver found at the start, else unknown (-1); a driver that can
/// measure it replaces it in the response.
pub(crate) fn handle(
    node: &mut Node,
    _now: Now,
    _fx: &mut Effects,
    _call: &Call,
    request: DescribeLogDirsRequest,
) -> Option<Response> {
    let wanted: Option<SortedSet<(Str, i32)>> = request.topics.map(|topics| {
        let pairs = topics.into_iter().flat_map(|topic| {
            let name = topic.topic;
            topic.partitions.into_iter().map(move |partition| (name.clone(), partition))
        });
        pairs.collect()
    });
    let results = node.directories.iter().filter(|directory| node.takes_partitions(directory.index));
    let results = results.map(|directory| describe(node, directory, wanted.as_ref())).collect();
    Some(Response::DescribeLogDirs(DescribeLogDirsResponse { results, ..DescribeLogDirsResponse::default() }))
}

/// One that has failed says so and no more.
fn describe(
    node: &Node,
    directory: &Directory,
    wanted: Option<&SortedSet<(Str, i32)>>,
) -> DescribeLogDirsResult {
    let (index, config) = (usize::from(directory.index), &node.env.config);
    let log_dir = config.log_dir_names.get(index).cloned().unwrap_or_default();
    if !directory.is_online() {
        let error_code = ErrorCode::KAFKA_STORAGE_ERROR;
        return DescribeLogDirsResult { error_code, log_dir, ..DescribeLogDirsResult::default() };
    }
    let mut topics: SortedMap<Str, Vec<DescribeLogDirsPartition>> = SortedMap::new();
    for (id, partition) in node.partitions.iter().filter(|(_, partition)| partition.dir == directory.index) {
        let name = (partition.name.topic.clone(), id.partition);
        if *id == METADATA_PARTITION || wanted.is_some_and(|wanted| !wanted.contains(&name)) {
            continue;
        }
        let end = partition.log.log_end_offset();
        // Until it is copied again.
        let lost = partition.log.lost().filter(|lost| lost.synced_end > end);
        topics.entry(name.0).or_default().push(DescribeLogDirsPartition {
            partition_index: id.partition,
            partition_size: i64::try_from(partition.log.size_bytes()).unwrap_or(i64::MAX),
            log_end_offset: if partition.log.is_loaded() { end } else { -1 },
            lost_end_offset: lost.map_or(-1, |lost| lost.synced_end),
            ..DescribeLogDirsPartition::default()
        });
    }
    for future in node.moves.futures(directory.index) {
        let name = (future.name.topic, future.id.partition);
        if wanted.is_some_and(|wanted| !wanted.contains(&name)) {
            continue;
        }
        let end = node.partitions.get(&future.id).map_or(0, |partition| partition.log.log_end_offset());
        topics.entry(name.0).or_default().push(DescribeLogDirsPartition {
            partition_index: future.id.partition,
            partition_size: i64::try_from(future.size_bytes).unwrap_or(i64::MAX),
            offset_lag: (end - future.end).max(0),
            is_future_key: true,
            ..DescribeLogDirsPartition::default()
        });
    }
    let topics = topics.into_iter().map(|(name, partitions)| DescribeLogDirsTopic { name, partitions });
    let (total_bytes, usable_bytes) = config.log_dir_space.get(index).copied().unwrap_or((-1, -1));
    DescribeLogDirsResult {
        total_bytes,
        usable_bytes,
        is_cordoned: node.is_cordoned(directory.index),
        log_dir,
        topics: topics.collect(),
        ..DescribeLogDirsResult::default()
    }
}
