//! Brokers and their disks.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use klamm_wire::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use klamm_wire::messages::describe_cluster_response::DescribeClusterBroker;
use klamm_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use klamm_wire::messages::{
    AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, ApiVersionsResponse, DescribeClusterRequest,
    DescribeClusterResponse, DescribeLogDirsRequest, DescribeLogDirsResponse, Request,
};
use klamm_wire::{ErrorCode, Str};

use super::ask::{Absorbed, Ask};
use super::call::{AdminReply, ApiError, ClusterBroker, ClusterDescription, LogDir, LogDirReplica};
use klamm_common::sorted::btree_map;
use klamm_common::types::TopicPartition;

pub(super) fn describe_request(version: i16) -> Request {
    DescribeClusterRequest { include_fenced_brokers: version >= 2, ..Default::default() }.into()
}

pub(super) fn described(response: &DescribeClusterResponse) -> Absorbed {
    if response.error_code != ErrorCode::NONE {
        return Absorbed::refused(response.error_code);
    }
    let broker = |broker: &DescribeClusterBroker| ClusterBroker {
        id: broker.broker_id,
        host: broker.host.clone(),
        port: broker.port,
        rack: broker.rack.clone(),
        is_fenced: broker.is_fenced,
    };
    let mut brokers: Vec<ClusterBroker> = response.brokers.iter().map(broker).collect();
    brokers.sort_by_key(|broker| broker.id);
    Absorbed::done(AdminReply::Cluster(ClusterDescription {
        cluster_id: response.cluster_id.clone(),
        controller: (response.controller_id >= 0).then_some(response.controller_id),
        brokers,
    }))
}

/// What one broker offers.
pub(super) fn apis(ask: &Ask, response: &ApiVersionsResponse) -> Absorbed {
    if response.error_code != ErrorCode::NONE {
        return Absorbed::refused(response.error_code);
    }
    let Ask::DescribeApis(Some(broker)) = ask else { unreachable!("{ask:?} was not sent to one broker") };
    let apis = response.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version)));
    Absorbed::done(AdminReply::Apis(BTreeMap::from([(*broker, apis.collect())])))
}

pub(super) fn log_dirs_request() -> Request {
    DescribeLogDirsRequest { topics: None }.into()
}

pub(super) fn log_dirs(ask: &Ask, response: &DescribeLogDirsResponse) -> Absorbed {
    if response.error_code != ErrorCode::NONE {
        return Absorbed::refused(response.error_code);
    }
    let Ask::DescribeLogDirs(Some(broker)) = ask else { unreachable!("{ask:?} was not sent to one broker") };
    let dir = |dir: &DescribeLogDirsResult| LogDir {
        path: dir.log_dir.clone(),
        error: dir.error_code,
        total_bytes: dir.total_bytes,
        usable_bytes: dir.usable_bytes,
        replicas: replicas(dir),
    };
    let dirs = response.results.iter().map(dir).collect();
    Absorbed::done(AdminReply::LogDirs(BTreeMap::from([(*broker, dirs)])))
}

pub(super) fn alter_log_dirs_request(wanted: &BTreeMap<TopicPartition, Str>) -> Request {
    let mut dirs: BTreeMap<&Str, BTreeMap<&Str, Vec<i32>>> = BTreeMap::new();
    for (name, path) in wanted {
        dirs.entry(path).or_default().entry(&name.topic).or_default().push(name.partition);
    }
    let topic =
        |(name, partitions): (&Str, Vec<i32>)| AlterReplicaLogDirTopic { name: name.clone(), partitions };
    let dir = |(path, topics): (&Str, BTreeMap<&Str, Vec<i32>>)| AlterReplicaLogDir {
        path: path.clone(),
        topics: topics.into_iter().map(topic).collect(),
    };
    AlterReplicaLogDirsRequest { dirs: dirs.into_iter().map(dir).collect() }.into()
}

pub(super) fn log_dirs_altered(response: &AlterReplicaLogDirsResponse) -> Absorbed {
    let results = response.results.iter().flat_map(|topic| {
        topic.partitions.iter().map(|result| {
            let name = TopicPartition { topic: topic.topic_name.clone(), partition: result.partition_index };
            (name, ApiError::check(result.error_code, None))
        })
    });
    Absorbed::done(AdminReply::PartitionsDone(btree_map(results)))
}

fn replicas(dir: &DescribeLogDirsResult) -> BTreeMap<TopicPartition, LogDirReplica> {
    let of_topic = dir.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|p| {
            let name = TopicPartition { topic: topic.name.clone(), partition: p.partition_index };
            let replica = LogDirReplica {
                size: p.partition_size,
                offset_lag: p.offset_lag,
                is_future: p.is_future_key,
                log_end_offset: (p.log_end_offset >= 0).then_some(p.log_end_offset),
                lost_end_offset: (p.lost_end_offset >= 0).then_some(p.lost_end_offset),
            };
            (name, replica)
        })
    });
    of_topic.collect()
}
