//! Groups of every protocol, and their offsets.

use alloc::vec::Vec;

use klamm_wire::messages::*;
use klamm_wire::{ErrorCode, Str, Uuid};

use super::{Gate, Stop, message};
use crate::flaw::Flaw;
use crate::security::acl::{CLUSTER, Operation, ResourceType};
use crate::sorted::SortedSet;
use crate::types::is_internal_topic;

/// `CoordinatorType`.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
/// First version of FindCoordinator that asks for several keys.
const SEVERAL_KEYS: i16 = 4;
/// First version of OffsetFetch that asks for several groups.
const SEVERAL_GROUPS: i16 = 8;

/// A member of a group reads from it.
pub(in crate::api) fn member(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    use Request as R;
    let group = match request {
        R::JoinGroup(request) => &request.group_id,
        R::SyncGroup(request) => &request.group_id,
        R::Heartbeat(request) => &request.group_id,
        R::LeaveGroup(request) => &request.group_id,
        R::ShareFetch(ShareFetchRequest { group_id, .. })
        | R::ShareAcknowledge(ShareAcknowledgeRequest { group_id, .. }) => {
            // Without an id it makes no sense, and its handler says so.
            let Some(group) = group_id else { return Ok(()) };
            group
        }
        other => unreachable!("{:?} is from no member", other.api_key()),
    };
    Ok(gate.group(Operation::Read, group)?)
}

/// A member that names topics has to be allowed to know of them.
pub(in crate::api) fn subscriber(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    use Request as R;
    let (group, topics) = match request {
        R::ConsumerGroupHeartbeat(request) => (&request.group_id, &request.subscribed_topic_names),
        R::ShareGroupHeartbeat(request) => (&request.group_id, &request.subscribed_topic_names),
        other => unreachable!("{:?} subscribes to nothing", other.api_key()),
    };
    gate.group(Operation::Read, group)?;
    all_described(gate, topics.iter().flatten())
}

fn all_described<'a>(gate: &mut Gate<'_>, topics: impl Iterator<Item = &'a Str>) -> Result<(), Stop> {
    let mut is_allowed = true;
    for topic in topics {
        let may = gate.topic(Operation::Describe, topic);
        is_allowed = may && (is_allowed || gate.has_flaw(Flaw::SubscriptionChecksLastTopic));
    }
    if is_allowed { Ok(()) } else { Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into()) }
}

/// A member of a streams group names the topics that its program reads and writes. Those that do not exist are created for it.
///
/// Kafka lets a member without the right to create them join, and says in its status what is missing. Here it hears
/// `TOPIC_AUTHORIZATION_FAILED` until somebody has created them.
pub(in crate::api) fn streams_member(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::StreamsGroupHeartbeat(request) = request else { unreachable!("by its row") };
    gate.group(Operation::Read, &request.group_id)?;
    let Some(topology) = &request.topology else { return Ok(()) };
    let mut own = SortedSet::new();
    let mut all = SortedSet::new();
    for part in &topology.subtopologies {
        own.extend(
            part.repartition_source_topics.iter().chain(&part.state_changelog_topics).map(|it| &it.name),
        );
        all.extend(part.source_topics.iter().chain(&part.repartition_sink_topics));
    }
    all.extend(own.iter().copied());
    // The coordinator refuses these, whoever asks.
    all_described(gate, all.into_iter().filter(|name| !is_internal_topic(name)))?;
    let missing = own.into_iter().filter(|name| gate.node.env.image.topic(name).is_none());
    let missing: Vec<&Str> = missing.collect();
    if missing.is_empty() || gate.sees(Operation::Create, ResourceType::Cluster, CLUSTER) {
        return Ok(());
    }
    let mut is_allowed = true;
    for name in missing {
        is_allowed &= gate.topic(Operation::Create, name);
    }
    if is_allowed { Ok(()) } else { Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into()) }
}

/// Whoever may know of a group or a transactional id may know where its coordinator is. Those of share groups are for brokers.
pub(in crate::api) fn find_coordinator(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::FindCoordinator(request) = request else { unreachable!("by its row") };
    let key_type = request.key_type;
    let check = |gate: &mut Gate<'_>, key: &str| match key_type {
        GROUP => gate.group(Operation::Describe, key),
        TRANSACTION => gate.transactional_id(Operation::Describe, key),
        SHARE => gate.cluster(Operation::ClusterAction),
        _ => Ok(()),
    };
    if gate.call.api_version < SEVERAL_KEYS {
        return Ok(check(gate, &request.key)?);
    }
    let mut coordinators = Vec::new();
    request.coordinator_keys.retain(|key| {
        let Err(error_code) = check(gate, key) else { return true };
        coordinators.push(find_coordinator_response::Coordinator {
            key: key.clone(),
            node_id: -1,
            host: Str::default(),
            port: -1,
            error_code,
            error_message: message(error_code),
        });
        false
    });
    let refused = (!coordinators.is_empty())
        .then(|| FindCoordinatorResponse { coordinators, ..FindCoordinatorResponse::default() }.into());
    gate.go_on(refused, request.coordinator_keys.is_empty())
}

/// Of the groups that are deleted, each on its own.
pub(in crate::api) fn delete_groups(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::DeleteGroups(request) = request else { unreachable!("by its row") };
    let mut results = Vec::new();
    request.groups_names.retain(|group| {
        let Err(error_code) = gate.group(Operation::Delete, group) else { return true };
        results.push(delete_groups_response::DeletableGroupResult { group_id: group.clone(), error_code });
        false
    });
    let refused =
        (!results.is_empty()).then(|| DeleteGroupsResponse { results, ..Default::default() }.into());
    gate.go_on(refused, request.groups_names.is_empty())
}

/// Offsets are committed to a group, for topics that one may read.
pub(in crate::api) fn offset_commit(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::OffsetCommit(request) = request else { unreachable!("by its row") };
    gate.group(Operation::Read, &request.group_id)?;
    let mut refused = Vec::new();
    request.topics.retain(|topic| {
        // What does not exist is told so by the handler.
        let Some(name) = gate.name_of(&topic.name, topic.topic_id) else { return true };
        let may = gate.topic(Operation::Read, &name);
        if !may {
            refused.push(topic.clone());
        }
        may
    });
    let refused = (!refused.is_empty())
        .then(|| refused_offsets(&refused, ErrorCode::TOPIC_AUTHORIZATION_FAILED).into());
    gate.go_on(refused, request.topics.is_empty())
}

pub(super) fn refused_offsets(
    topics: &[offset_commit_request::OffsetCommitRequestTopic],
    error_code: ErrorCode,
) -> OffsetCommitResponse {
    use offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
    let topic = |topic: &offset_commit_request::OffsetCommitRequestTopic| {
        let partitions = topic.partitions.iter();
        let partition = |partition_index| OffsetCommitResponsePartition { partition_index, error_code };
        OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: partitions.map(|it| partition(it.partition_index)).collect(),
        }
    };
    OffsetCommitResponse { throttle_time_ms: 0, topics: topics.iter().map(topic).collect() }
}

/// The same within a transaction.
pub(in crate::api) fn txn_offset_commit(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::TxnOffsetCommit(request) = request else { unreachable!("by its row") };
    gate.transactional_id(Operation::Write, &request.transactional_id)?;
    gate.group(Operation::Read, &request.group_id)?;
    let mut refused = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Read, &topic.name);
        if !may {
            refused.push(topic.clone());
        }
        may
    });
    let refused = (!refused.is_empty())
        .then(|| refused_transactional_offsets(&refused, ErrorCode::TOPIC_AUTHORIZATION_FAILED).into());
    gate.go_on(refused, request.topics.is_empty())
}

pub(super) fn refused_transactional_offsets(
    topics: &[txn_offset_commit_request::TxnOffsetCommitRequestTopic],
    error_code: ErrorCode,
) -> TxnOffsetCommitResponse {
    use txn_offset_commit_response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic};
    let topic = |topic: &txn_offset_commit_request::TxnOffsetCommitRequestTopic| {
        let partitions = topic.partitions.iter();
        let partition = |partition_index| TxnOffsetCommitResponsePartition { partition_index, error_code };
        TxnOffsetCommitResponseTopic {
            name: topic.name.clone(),
            partitions: partitions.map(|it| partition(it.partition_index)).collect(),
        }
    };
    TxnOffsetCommitResponse { throttle_time_ms: 0, topics: topics.iter().map(topic).collect() }
}

/// Offsets are taken back from a group.
pub(in crate::api) fn offset_delete(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    use offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
    let Request::OffsetDelete(request) = request else { unreachable!("by its row") };
    gate.group(Operation::Delete, &request.group_id)?;
    let mut topics = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Read, &topic.name);
        if !may {
            let partition = |partition_index| OffsetDeleteResponsePartition {
                partition_index,
                error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            };
            topics.push(OffsetDeleteResponseTopic {
                name: topic.name.clone(),
                partitions: topic.partitions.iter().map(|it| partition(it.partition_index)).collect(),
            });
        }
        may
    });
    let refused = (!topics.is_empty()).then(|| OffsetDeleteResponse { topics, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// Old versions ask about one group, which their answer does not name. What is read is looked at when it is answered.
pub(in crate::api) fn offset_fetch(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::OffsetFetch(request) = request else { unreachable!("by its row") };
    if gate.call.api_version < SEVERAL_GROUPS {
        gate.group(Operation::Describe, &request.group_id)?;
        if request.topics.is_none() {
            gate.unnamed.insert(Str::default());
        }
    }
    let unnamed = request.groups.iter().filter(|group| group.topics.is_none());
    gate.unnamed.extend(unnamed.map(|group| group.group_id.clone()));
    Ok(())
}

/// What share groups have read is looked at when it is answered.
pub(in crate::api) fn describe_share_offsets(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::DescribeShareGroupOffsets(request) = request else { unreachable!("by its row") };
    let unnamed = request.groups.iter().filter(|group| group.topics.is_none());
    gate.unnamed.extend(unnamed.map(|group| group.group_id.clone()));
    Ok(())
}

/// A share group is sent somewhere else, in topics that one may read.
pub(in crate::api) fn alter_share_offsets(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    use alter_share_group_offsets_response::{
        AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
    };
    let Request::AlterShareGroupOffsets(request) = request else { unreachable!("by its row") };
    gate.group(Operation::Read, &request.group_id)?;
    let mut responses = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Read, &topic.topic_name);
        if !may {
            let partition = |partition_index| AlterShareGroupOffsetsResponsePartition {
                partition_index,
                error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                error_message: message(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            };
            responses.push(AlterShareGroupOffsetsResponseTopic {
                topic_name: topic.topic_name.clone(),
                topic_id: Uuid::ZERO,
                partitions: topic.partitions.iter().map(|it| partition(it.partition_index)).collect(),
            });
        }
        may
    });
    let refused = (!responses.is_empty())
        .then(|| AlterShareGroupOffsetsResponse { responses, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// A share group forgets topics that one may read.
pub(in crate::api) fn delete_share_offsets(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::DeleteShareGroupOffsets(request) = request else { unreachable!("by its row") };
    gate.group(Operation::Delete, &request.group_id)?;
    let mut responses = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Read, &topic.topic_name);
        if !may {
            responses.push(delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic {
                topic_name: topic.topic_name.clone(),
                topic_id: Uuid::ZERO,
                error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                error_message: message(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            });
        }
        may
    });
    let refused = (!responses.is_empty())
        .then(|| DeleteShareGroupOffsetsResponse { responses, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}
