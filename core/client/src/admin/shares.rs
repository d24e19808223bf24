//! Share groups: members, and where the group is in its partitions.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;

use klamm_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use klamm_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use klamm_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use klamm_wire::messages::share_group_describe_response::Member;
use klamm_wire::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
    Request, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
};
use klamm_wire::{ErrorCode, Str};

use super::ask::{Absorbed, Ask};
use super::call::{AdminReply, ApiError, GroupDescription, GroupMember, ShareOffset};
use super::offsets::{by_topic, changed, group_error, named};
use crate::ErrorClass;
use klamm_common::sorted::btree_map;
use klamm_common::types::{Offset, TopicPartition};

pub(super) fn describe_request(group: &Str) -> Request {
    ShareGroupDescribeRequest { group_ids: vec![group.clone()], ..Default::default() }.into()
}

pub(super) fn described(ask: &Ask, response: &ShareGroupDescribeResponse) -> Absorbed {
    let retriable = response.groups.iter().find(|group| ErrorClass::of(group.error_code).is_retriable());
    if let Some(group) = retriable {
        return Absorbed::again(ask.clone(), group.error_code);
    }
    let member = |member: &Member| {
        let topics = member.assignment.topic_partitions.iter();
        let assignment = topics.flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(|it| TopicPartition { topic: topic.topic_name.clone(), partition: *it })
        });
        GroupMember {
            member_id: member.member_id.clone(),
            client_id: member.client_id.clone(),
            host: member.client_host.clone(),
            assignment: assignment.collect(),
            epoch: Some(member.member_epoch),
            ..GroupMember::default()
        }
    };
    let groups = response.groups.iter().map(|group| {
        let description = GroupDescription {
            state: group.group_state.clone(),
            protocol_type: "share".into(),
            protocol: group.assignor_name.clone(),
            group_epoch: Some(group.group_epoch),
            assignment_epoch: Some(group.assignment_epoch),
            members: group.members.iter().map(member).collect(),
            ..GroupDescription::default()
        };
        let outcome = ApiError::check(group.error_code, group.error_message.as_ref()).map(|()| description);
        (group.group_id.clone(), outcome)
    });
    Absorbed::done(AdminReply::GroupDescriptions(btree_map(groups)))
}

pub(super) fn offsets_request(group: &Str) -> Request {
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: group.clone(), topics: None };
    DescribeShareGroupOffsetsRequest { groups: vec![group] }.into()
}

pub(super) fn offsets(ask: &Ask, response: &DescribeShareGroupOffsetsResponse) -> Absorbed {
    let codes = response.groups.iter().map(|group| group.error_code);
    if let Some(code) = codes.into_iter().find(|code| code.is_error()) {
        return match ErrorClass::of(code).is_retriable() {
            true => Absorbed::again(ask.clone(), code),
            false => Absorbed::refused(code),
        };
    }
    let topics = response.groups.iter().flat_map(|group| &group.topics);
    let known = topics.flat_map(|topic| {
        topic.partitions.iter().map(|it| {
            let name = TopicPartition { topic: topic.topic_name.clone(), partition: it.partition_index };
            let offset = ShareOffset { start: it.start_offset, lag: Some(it.lag).filter(|lag| *lag >= 0) };
            (name, if it.error_code == ErrorCode::NONE { Ok(offset) } else { Err(it.error_code) })
        })
    });
    Absorbed::done(AdminReply::ShareOffsets(known.collect()))
}

pub(super) fn alter_request(group: &Str, offsets: &BTreeMap<TopicPartition, Offset>) -> Request {
    let partition = |(partition_index, start_offset)| AlterShareGroupOffsetsRequestPartition {
        partition_index,
        start_offset,
    };
    let topics = by_topic(offsets.iter().map(|(name, offset)| (name.clone(), *offset)));
    let topics = topics.into_iter().map(|(topic_name, partitions)| AlterShareGroupOffsetsRequestTopic {
        topic_name,
        partitions: partitions.into_iter().map(partition).collect(),
    });
    AlterShareGroupOffsetsRequest { group_id: group.clone(), topics: topics.collect() }.into()
}

pub(super) fn altered(ask: &Ask, response: &AlterShareGroupOffsetsResponse) -> Absorbed {
    let answers = response.responses.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| (named(&topic.topic_name, it.partition_index), it.error_code))
    });
    changed(ask, response.error_code, answers)
}

pub(super) fn delete_request(group: &Str, topics: &BTreeSet<Str>) -> Request {
    let topics = topics.iter().map(|name| DeleteShareGroupOffsetsRequestTopic { topic_name: name.clone() });
    DeleteShareGroupOffsetsRequest { group_id: group.clone(), topics: topics.collect() }.into()
}

pub(super) fn deleted(ask: &Ask, response: &DeleteShareGroupOffsetsResponse) -> Absorbed {
    if let Some(absorbed) = group_error(ask, response.error_code) {
        return absorbed;
    }
    let answers = response.responses.iter().map(|topic| {
        (topic.topic_name.clone(), ApiError::check(topic.error_code, topic.error_message.as_ref()))
    });
    Absorbed::done(AdminReply::Done(btree_map(answers)))
}
