//! Consumer groups, their members and their consumer lag in version 3.

use std::collections::BTreeMap;

use klamm_client::admin::{AdminCall, AdminReply, ByName, GroupDescription, GroupMember};
use klamm_common::types::{Offset, TopicPartition};
use klamm_wire::Str;
use serde_json::{Value, json};

use super::v2::{EARLIEST, LATEST};
use super::{Link, constant, mismatch, not_found, partition_in_path, result_of};
use crate::error::Step;
use crate::request::Request;

const GROUP: &str = "consumer_group_id";

pub(crate) fn list(request: &Request) -> Step<Value> {
    let listed = match request.call(AdminCall::ListGroups)? {
        AdminReply::Groups(groups) => groups.values(),
        other => mismatch(other),
    };
    let ids = listed.filter(|it| matches!(&*it.protocol_type, "consumer" | "")).map(|it| it.group_id.clone());
    let described = describe_many(request, ids.collect())?.iter();
    let shown = described.filter_map(|(id, group)| Some(show_group(request, id, group.as_ref().ok()?)));
    super::list(request, "KafkaConsumerGroup", shown)
}

pub(crate) fn get(request: &Request) -> Step<Value> {
    Ok(show_group(request, request.parameter(GROUP), describe(request)?))
}

pub(crate) fn consumers(request: &Request) -> Step<Value> {
    super::list(
        request,
        "KafkaConsumer",
        describe(request)?.members.iter().map(|it| show_member(request, it)),
    )
}

pub(crate) fn consumer(request: &Request) -> Step<Value> {
    Ok(show_member(request, describe_member(request)?))
}

pub(crate) fn assignments(request: &Request) -> Step<Value> {
    let member = describe_member(request)?;
    let shown = member.assignment.iter().map(|name| show_assignment(request, member, name));
    super::list(request, "KafkaConsumerAssignment", shown)
}

pub(crate) fn assignment(request: &Request) -> Step<Value> {
    let (name, member) = (partition_in_path(request)?, describe_member(request)?);
    if !member.assignment.contains(&name) {
        return Err(not_found(format_args!("an assignment of {name} to this consumer")).into());
    }
    Ok(show_assignment(request, member, &name))
}

pub(crate) fn lags(request: &Request) -> Step<Value> {
    super::list(request, "KafkaConsumerLag", measure(request)?.iter().map(|lag| show_lag(request, lag)))
}

pub(crate) fn lag(request: &Request) -> Step<Value> {
    let name = partition_in_path(request)?;
    match measure(request)?.iter().find(|lag| lag.name == name) {
        Some(lag) => Ok(show_lag(request, lag)),
        None => Err(not_found(format_args!("an assignment or a committed offset of {name}")).into()),
    }
}

pub(crate) fn lag_summary(request: &Request) -> Step<Value> {
    let (lags, link) = (measure(request)?, group_link(request));
    let largest = lags.iter().max_by_key(|lag| lag.records());
    let largest = largest.ok_or_else(|| not_found("an assignment or a committed offset of the group"))?;
    let member = largest.member;
    let fields = json!({
        GROUP: request.parameter(GROUP),
        "max_lag_consumer_id": member.map_or("", |it| &it.member_id),
        "max_lag_instance_id": member.map(|it| &it.instance_id),
        "max_lag_client_id": member.map_or("", |it| &it.client_id),
        "max_lag_topic_name": largest.name.topic,
        "max_lag_partition_id": largest.name.partition,
        "max_lag": largest.records(),
        "total_lag": lags.iter().map(Lag::records).fold(0, i64::saturating_add),
        "max_lag_consumer": member.map(|it| link.child("consumer", &it.member_id).related()),
        "max_lag_partition": Link::cluster(request).partition(&largest.name).related(),
    });
    Ok(link.below("lag-summary").resource("KafkaConsumerGroupLagSummary", fields))
}

/// Fails unless the caller may describe the group, which the permission to read it implies.
pub(crate) fn check_access(request: &Request, group: &Str) -> Step<()> {
    result_of(describe_many(request, vec![group.clone()])?, "group", group)?;
    Ok(())
}

struct Lag<'a> {
    name: TopicPartition,
    member: Option<&'a GroupMember>,
    current: Offset,
    end: Offset,
}

impl Lag<'_> {
    fn records(&self) -> i64 {
        self.end.saturating_sub(self.current).max(0)
    }
}

/// For each partition that has a committed offset or a member. Without a committed offset, the whole log counts.
fn measure(request: &Request) -> Step<Vec<Lag<'_>>> {
    let members = describe(request)?.members.iter();
    let owners: BTreeMap<_, _> =
        members.flat_map(|it| it.assignment.iter().map(move |name| (name, it))).collect();
    let committed = match request.call(AdminCall::ListGroupOffsets(request.parameter(GROUP).clone()))? {
        AdminReply::GroupOffsets(offsets) => offsets.iter(),
        other => mismatch(other),
    };
    let mut current: BTreeMap<_, _> =
        committed.filter_map(|(name, it)| Some((name.clone(), it.as_ref().ok()?.offset))).collect();
    let uncommitted = owners.keys().copied().filter(|name| !current.contains_key(*name));
    current.append(&mut list_offsets(request, uncommitted, EARLIEST)?);
    let ends = list_offsets(request, current.keys(), LATEST)?;
    let lag = |(name, current)| {
        Some(Lag { member: owners.get(&name).copied(), end: *ends.get(&name)?, name, current })
    };
    Ok(current.into_iter().filter_map(lag).collect())
}

/// Leaves out partitions that were deleted, or that the caller may not describe.
fn list_offsets<'a>(
    request: &Request,
    names: impl Iterator<Item = &'a TopicPartition>,
    timestamp: i64,
) -> Step<BTreeMap<TopicPartition, Offset>> {
    let wanted: BTreeMap<_, _> = names.map(|name| (name.clone(), timestamp)).collect();
    if wanted.is_empty() {
        return Ok(BTreeMap::new());
    }
    match request.call(AdminCall::ListOffsets(wanted))? {
        AdminReply::Offsets(found) => {
            Ok(found.iter().filter_map(|(name, it)| Some((name.clone(), it.ok()?.offset))).collect())
        }
        other => mismatch(other),
    }
}

fn describe_many(request: &Request, ids: Vec<Str>) -> Step<&ByName<GroupDescription>> {
    match request.call(AdminCall::DescribeGroups(ids))? {
        AdminReply::GroupDescriptions(groups) => Ok(groups),
        other => mismatch(other),
    }
}

/// The group in the path.
fn describe(request: &Request) -> Step<&GroupDescription> {
    let id = request.parameter(GROUP);
    let group = result_of(describe_many(request, vec![id.clone()])?, "group", id)?;
    if &*group.state == "Dead" {
        return Err(not_found(format_args!("group {id}")).into());
    }
    Ok(group)
}

fn describe_member(request: &Request) -> Step<&GroupMember> {
    let id = request.parameter("consumer_id");
    let found = describe(request)?.members.iter().find(|member| member.member_id == *id);
    Ok(found.ok_or_else(|| not_found(format_args!("consumer {id}")))?)
}

fn group_link(request: &Request) -> Link {
    Link::cluster(request).child("consumer-group", request.parameter(GROUP))
}

fn lag_link(request: &Request, name: &TopicPartition) -> Link {
    group_link(request).child("lag", &name.topic).child("partition", name.partition)
}

fn show_group(request: &Request, id: &str, group: &GroupDescription) -> Value {
    let cluster = Link::cluster(request);
    let link = cluster.child("consumer-group", id);
    let fields = json!({
        GROUP: id,
        "is_simple": group.protocol_type.is_empty(),
        "partition_assignor": group.protocol,
        "state": constant(&group.state),
        "type": if group.group_epoch.is_some() { "CONSUMER" } else { "CLASSIC" },
        "coordinator": group.coordinator.as_ref().map(|it| cluster.child("broker", it.id).related()),
        "consumers": link.related_below("consumers"),
        "lag_summary": link.related_below("lag-summary"),
    });
    link.resource("KafkaConsumerGroup", fields)
}

fn show_member(request: &Request, member: &GroupMember) -> Value {
    let link = group_link(request).child("consumer", &member.member_id);
    let fields = json!({
        GROUP: request.parameter(GROUP),
        "consumer_id": member.member_id,
        "instance_id": member.instance_id,
        "client_id": member.client_id,
        "assignments": link.related_below("assignments"),
    });
    link.resource("KafkaConsumer", fields)
}

fn show_assignment(request: &Request, member: &GroupMember, name: &TopicPartition) -> Value {
    let link = group_link(request).child("consumer", &member.member_id).child("assignment", &name.topic);
    let fields = json!({
        GROUP: request.parameter(GROUP),
        "consumer_id": member.member_id,
        "topic_name": name.topic,
        "partition_id": name.partition,
        "partition": Link::cluster(request).partition(name).related(),
        "lag": lag_link(request, name).related(),
    });
    link.child("partition", name.partition).resource("KafkaConsumerAssignment", fields)
}

fn show_lag(request: &Request, lag: &Lag<'_>) -> Value {
    let fields = json!({
        GROUP: request.parameter(GROUP),
        "topic_name": lag.name.topic,
        "partition_id": lag.name.partition,
        "consumer_id": lag.member.map_or("", |it| &it.member_id),
        "instance_id": lag.member.map(|it| &it.instance_id),
        "client_id": lag.member.map_or("", |it| &it.client_id),
        "current_offset": lag.current,
        "log_end_offset": lag.end,
        "lag": lag.records(),
    });
    lag_link(request, &lag.name).resource("KafkaConsumerLag", fields)
}
