//! DescribeShareGroupOffsets, AlterShareGroupOffsets, DeleteShareGroupOffsets: where share groups go on.

use alloc::vec::Vec;

use klamm_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestTopic;
use klamm_wire::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequest, Response,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::connection::Call;
use crate::edge::Effects;
use crate::group::{Command, delete_share_offsets_refusal};
use crate::node::shares::offsets::{DelayedShareOffsets, Place};
use crate::node::{Delayed, Node};
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::types::{SharePartitionKey, TopicIdPartition};

/// Answered when the share coordinators and the leaders of the partitions have said what they know.
pub(crate) fn describe(
    node: &mut Node,
    now: Now,
    _: &mut Effects,
    call: &Call,
    request: DescribeShareGroupOffsetsRequest,
) -> Option<Response> {
    let mut delayed = waiting();
    for asked in request.groups {
        let found = described(node, &asked.group_id, asked.topics.as_deref());
        let error = found.as_ref().err().copied().unwrap_or(ErrorCode::NONE);
        delayed.groups.push((asked.group_id, error));
        add(&mut delayed, found.unwrap_or_default());
    }
    node.ask_share_offsets(now, call.ticket, delayed)
}

fn waiting() -> DelayedShareOffsets {
    let (groups, partitions, unknown) = Default::default();
    DelayedShareOffsets { groups, partitions, unknown, left: 0, altering: None }
}

fn add(delayed: &mut DelayedShareOffsets, places: Vec<(SharePartitionKey, Place)>) {
    for (key, place) in places {
        if key.partition.topic_id.is_zero() {
            delayed.unknown.push((key, place));
        } else {
            delayed.partitions.insert(key, place);
        }
    }
}

/// The partitions of a group that are asked for; without topics, all in which it has begun.
///
/// # Errors
/// `GROUP_ID_NOT_FOUND`, `NOT_COORDINATOR`, `COORDINATOR_LOAD_IN_PROGRESS`.
fn described(
    node: &Node,
    group: &Str,
    topics: Option<&[DescribeShareGroupOffsetsRequestTopic]>,
) -> Result<Vec<(SharePartitionKey, Place)>, ErrorCode> {
    let shard = node.group_shard(group)?;
    let shares = node.groups.committed(shard).and_then(|shard| shard.shares.get(group));
    let shares = shares.ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
    let key = |topic_id, partition| SharePartitionKey {
        group: group.clone(),
        partition: TopicIdPartition { topic_id, partition },
    };
    let mut places = Vec::new();
    let Some(topics) = topics else {
        for (topic, (name, partitions)) in &shares.states.initialized {
            if shares.states.deleting.contains_key(topic) {
                continue;
            }
            let here = partitions.iter();
            places.extend(here.map(|it| (key(*topic, *it), Place::new(name.clone(), ErrorCode::NONE))));
        }
        return Ok(places);
    };
    for topic in topics {
        for partition in &topic.partitions {
            let found = node.resolve(&topic.topic_name, Uuid::ZERO, *partition);
            let id = found.as_ref().map_or(Uuid::ZERO, |(_, id)| id.topic_id);
            let error = found.err().unwrap_or(ErrorCode::NONE);
            places.push((key(id, *partition), Place::new(topic.topic_name.clone(), error)));
        }
    }
    Ok(places)
}

/// Answered when the share coordinators have begun anew. Only a group that nobody is in can be moved; one that there is not yet
/// is made.
///
/// Kafka: `GroupMetadataManager.alterShareGroupOffsets`.
pub(crate) fn alter(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: AlterShareGroupOffsetsRequest,
) -> Option<Response> {
    let group = request.group_id;
    let is_named = if group.is_empty() { Err(ErrorCode::INVALID_GROUP_ID) } else { Ok(()) };
    let shard = match is_named.and_then(|()| node.group_shard(&group)) {
        Ok(shard) => shard,
        Err(error_code) => {
            let refusal = AlterShareGroupOffsetsResponse { error_code, ..Default::default() };
            return Some(refusal.into());
        }
    };
    let mut places = Vec::new();
    let mut altering = SortedMap::new();
    for topic in request.topics {
        for asked in topic.partitions {
            let found = node.resolve(&topic.topic_name, Uuid::ZERO, asked.partition_index);
            let (topic_id, mut error) = match found {
                Ok((_, id)) => (id.topic_id, ErrorCode::NONE),
                Err(error) => (Uuid::ZERO, error),
            };
            if asked.start_offset < 0 && !error.is_error() {
                error = ErrorCode::INVALID_REQUEST;
            }
            let partition = TopicIdPartition { topic_id, partition: asked.partition_index };
            let key = SharePartitionKey { group: group.clone(), partition };
            if !error.is_error() {
                altering.insert(key.clone(), asked.start_offset);
            }
            places.push((key, Place::new(topic.topic_name.clone(), error)));
        }
    }
    let mut delayed = waiting();
    add(&mut delayed, places);
    let partitions =
        altering.keys().map(|key| (key.partition, delayed.partitions[key].topic.clone())).collect();
    delayed.altering = Some(altering);
    node.delayed.park(call.ticket, Delayed::ShareOffsets(delayed));
    node.ask_shard(now, fx, shard, call.ticket, Command::AlterShareOffsets(group, partitions));
    None
}

/// Answered when it is decided. What the group has done is forgotten before anybody of it is given the topic again.
pub(crate) fn delete(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: DeleteShareGroupOffsetsRequest,
) -> Option<Response> {
    let shard = match node.group_shard(&request.group_id) {
        Ok(shard) => shard,
        Err(error) => return Some(delete_share_offsets_refusal(error).into()),
    };
    node.ask_shard(now, fx, shard, call.ticket, Command::DeleteShareOffsets(request));
    None
}
