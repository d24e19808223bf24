//! AlterReplicaLogDirs: in which of a broker's directories a replica is to lie.
//!
//! A replica that lies elsewhere sets out, and is used all the while; whoever wants to know how far it has come asks DescribeLogDirs.
//! One that is not here yet will lie there when it comes: `kafka-reassign-partitions` asks for it before it moves a partition to this
//! broker, and again until the answer is no error.
//!
//! Source: KIP-113. Kafka: `ReplicaManager.alterReplicaLogDirs`.

use alloc::vec::Vec;

use klamm_wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use klamm_wire::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::connection::Call;
use crate::edge::Effects;
use crate::node::Node;
use crate::time::Now;

/// Answered at once: what it takes goes on behind it.
pub(crate) fn handle(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    _call: &Call,
    request: AlterReplicaLogDirsRequest,
) -> Option<Response> {
    Some(answered(&request, |path, topic, partition| answer(node, now, fx, path, topic, partition)).into())
}

/// Who may not alter the cluster hears it of each replica.
pub(super) fn refused(
    request: &AlterReplicaLogDirsRequest,
    error_code: ErrorCode,
) -> AlterReplicaLogDirsResponse {
    answered(request, |_, _, _| error_code)
}

fn answered(
    request: &AlterReplicaLogDirsRequest,
    mut code: impl FnMut(&str, &Str, i32) -> ErrorCode,
) -> AlterReplicaLogDirsResponse {
    let mut results = Vec::new();
    for dir in &request.dirs {
        for topic in &dir.topics {
            let result = |partition_index: &i32| AlterReplicaLogDirPartitionResult {
                partition_index: *partition_index,
                error_code: code(&dir.path, &topic.name, *partition_index),
            };
            let partitions = topic.partitions.iter().map(result).collect();
            results.push(AlterReplicaLogDirTopicResult { topic_name: topic.name.clone(), partitions });
        }
    }
    AlterReplicaLogDirsResponse { results, ..AlterReplicaLogDirsResponse::default() }
}

fn answer(node: &mut Node, now: Now, fx: &mut Effects, path: &str, topic: &Str, partition: i32) -> ErrorCode {
    let bare = |path: &str| path.trim_end_matches('/').len();
    let is_it = |name: &&Str| name[..bare(name)] == path[..bare(path)];
    let names = &node.env.config.log_dir_names;
    let known = names.iter().zip(&node.directories).find(|(name, _)| is_it(name));
    let Some((_, directory)) = known.filter(|(_, directory)| node.takes_partitions(directory.index)) else {
        return ErrorCode::LOG_DIR_NOT_FOUND;
    };
    if !directory.is_online() {
        return ErrorCode::KAFKA_STORAGE_ERROR;
    }
    let dir = directory.index;
    if node.is_cordoned(dir) {
        return ErrorCode::INVALID_REPLICA_ASSIGNMENT;
    }
    let Ok((_, id)) = node.resolve(topic, Uuid::ZERO, partition) else {
        return ErrorCode::REPLICA_NOT_AVAILABLE;
    };
    node.want_replica_in(now, fx, id, dir).err().unwrap_or(ErrorCode::NONE)
}
