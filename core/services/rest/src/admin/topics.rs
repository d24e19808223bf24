//! Topics, partitions, replicas and reassignments in version 3.

use std::collections::BTreeMap;

use klamm_client::admin::{
    AdminCall, AdminReply, DescribedPartition, DescribedTopic, NewTopic, Reassignment,
};
use klamm_common::types::{BrokerId, TopicPartition};
use klamm_schema::json::coerced;
use klamm_wire::Str;
use serde::Deserialize;
use serde_json::{Value, json};

use super::clusters::describe_broker;
use super::{Link, all_topics, change, describe_partition, describe_topic, mismatch, not_found, result_of};
use crate::error::{Code, Step};
use crate::request::{Request, check_topic};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Creation {
    #[serde(deserialize_with = "coerced")]
    topic_name: Str,
    #[serde(default, deserialize_with = "coerced")]
    partitions_count: Option<i32>,
    #[serde(default, deserialize_with = "coerced")]
    replication_factor: Option<i16>,
    replicas_assignments: Option<Vec<Assignment>>,
    configs: Option<Vec<Setting>>,
    #[serde(default, deserialize_with = "coerced")]
    validate_only: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Assignment {
    #[serde(deserialize_with = "coerced")]
    partition_id: i32,
    #[serde(deserialize_with = "coerced")]
    broker_ids: Vec<BrokerId>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Setting {
    #[serde(deserialize_with = "coerced")]
    name: Str,
    #[serde(default, deserialize_with = "coerced")]
    value: Option<Str>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Growth {
    #[serde(deserialize_with = "coerced")]
    partitions_count: i32,
}

pub(crate) fn list(request: &Request) -> Step<Value> {
    let topics = all_topics(request)?.filter(|(_, topic)| !topic.is_internal);
    super::list(request, "KafkaTopic", topics.map(|(name, topic)| show_described(request, name, topic)))
}

pub(crate) fn get(request: &Request) -> Step<Value> {
    let (name, topic) = describe_topic(request)?;
    Ok(show_described(request, name, topic))
}

pub(crate) fn create(request: &Request) -> Step<Value> {
    let creation: Creation = request.json()?;
    let name = creation.topic_name;
    check_topic(&name, Code::KAFKA_BAD_REQUEST)?;
    request.check_not_reserved(&name)?;
    let assignments = creation.replicas_assignments.into_iter().flatten();
    let topic = NewTopic {
        name: name.clone(),
        partitions: creation.partitions_count.unwrap_or(-1),
        replication_factor: creation.replication_factor.unwrap_or(-1),
        assignments: assignments.map(|it| (it.partition_id, it.broker_ids)).collect(),
        configs: creation.configs.into_iter().flatten().filter_map(|it| Some((it.name, it.value?))).collect(),
    };
    let created =
        match request.call(AdminCall::CreateTopics(vec![topic], creation.validate_only == Some(true)))? {
            AdminReply::TopicsCreated(results) => result_of(results, "topic", &name)?,
            other => mismatch(other),
        };
    Ok(show_topic(request, &name, false, created.replication_factor.into(), created.partitions.into()))
}

pub(crate) fn add_partitions(request: &Request) -> Step<Value> {
    let Growth { partitions_count } = request.json()?;
    let (name, topic) = describe_topic(request)?;
    change(
        request,
        "topic",
        name,
        AdminCall::CreatePartitions([(name.clone(), partitions_count)].into(), false),
    )?;
    let mut shown = show_described(request, name, topic);
    shown["partitions_count"] = partitions_count.into();
    Ok(shown)
}

pub(crate) fn delete(request: &Request) -> Step<Value> {
    let name = request.topic()?;
    change(request, "topic", name, AdminCall::DeleteTopics(vec![name.clone()]))
}

pub(crate) fn partitions(request: &Request) -> Step<Value> {
    let (topic, described) = describe_topic(request)?;
    let shown = named(topic, described).map(|(name, partition)| show_partition(request, &name, partition));
    super::list(request, "KafkaPartition", shown)
}

pub(crate) fn partition(request: &Request) -> Step<Value> {
    let (name, partition) = describe_partition(request)?;
    Ok(show_partition(request, &name, partition))
}

pub(crate) fn replicas(request: &Request) -> Step<Value> {
    let (name, partition) = describe_partition(request)?;
    super::list(
        request,
        "KafkaReplica",
        partition.replicas.iter().map(|id| show_replica(request, &name, partition, *id)),
    )
}

pub(crate) fn replica(request: &Request) -> Step<Value> {
    let id = request.number("broker_id", Code::NOT_FOUND)?;
    let (name, partition) = describe_partition(request)?;
    if !partition.replicas.contains(&id) {
        return Err(not_found(format_args!("a replica of {name} on broker {id}")).into());
    }
    Ok(show_replica(request, &name, partition, id))
}

pub(crate) fn replicas_of_broker(request: &Request) -> Step<Value> {
    let id = describe_broker(request)?.id;
    let partitions = all_topics(request)?.flat_map(|(topic, described)| named(topic, described));
    let hosted = partitions.filter(|(_, partition)| partition.replicas.contains(&id));
    super::list(
        request,
        "KafkaReplica",
        hosted.map(|(name, partition)| show_replica(request, &name, partition, id)),
    )
}

pub(crate) fn reassignments(request: &Request) -> Step<Value> {
    let topic = request.optional("topic_name").map(|_| describe_topic(request)).transpose()?;
    let all = list_reassignments(request)?.iter();
    let wanted = all.filter(|(name, _)| topic.is_none_or(|(topic, _)| *topic == name.topic));
    super::list(request, "KafkaReassignment", wanted.map(|(name, it)| show_reassignment(request, name, it)))
}

pub(crate) fn reassignment(request: &Request) -> Step<Value> {
    let (name, _) = describe_partition(request)?;
    match list_reassignments(request)?.get(&name) {
        Some(reassignment) => Ok(show_reassignment(request, &name, reassignment)),
        None => Err(not_found(format_args!("a reassignment of {name}")).into()),
    }
}

fn list_reassignments(request: &Request) -> Step<&BTreeMap<TopicPartition, Reassignment>> {
    match request.call(AdminCall::ListReassignments(None))? {
        AdminReply::Reassignments(all) => Ok(all),
        other => mismatch(other),
    }
}

fn named<'a>(
    topic: &'a Str,
    described: &'a DescribedTopic,
) -> impl Iterator<Item = (TopicPartition, &'a DescribedPartition)> {
    described
        .partitions
        .iter()
        .map(|(index, it)| (TopicPartition { topic: topic.clone(), partition: *index }, it))
}

fn show_described(request: &Request, name: &str, topic: &DescribedTopic) -> Value {
    let replicas = topic.partitions.values().next().map_or(0, |partition| partition.replicas.len());
    show_topic(request, name, topic.is_internal, replicas as i64, topic.partitions.len() as i64)
}

fn show_topic(request: &Request, name: &str, is_internal: bool, replicas: i64, partitions: i64) -> Value {
    let link = Link::cluster(request).child("topic", name);
    let fields = json!({
        "topic_name": name,
        "is_internal": is_internal,
        "replication_factor": replicas,
        "partitions_count": partitions,
        "partitions": link.related_below("partitions"),
        "configs": link.related_below("configs"),
        "partition_reassignments": link.related_below("partitions/-/reassignment"),
    });
    link.resource("KafkaTopic", fields)
}

fn show_partition(request: &Request, name: &TopicPartition, partition: &DescribedPartition) -> Value {
    let link = Link::cluster(request).partition(name);
    let fields = json!({
        "topic_name": name.topic,
        "partition_id": name.partition,
        "leader": partition.leader.map(|id| link.child("replica", id).related()),
        "replicas": link.related_below("replicas"),
        "reassignment": link.related_below("reassignment"),
    });
    link.resource("KafkaPartition", fields)
}

fn show_replica(
    request: &Request,
    name: &TopicPartition,
    partition: &DescribedPartition,
    id: BrokerId,
) -> Value {
    let cluster = Link::cluster(request);
    let fields = json!({
        "topic_name": name.topic,
        "partition_id": name.partition,
        "broker_id": id,
        "is_leader": partition.leader == Some(id),
        "is_in_sync": partition.isr.contains(&id),
        "broker": cluster.child("broker", id).related(),
    });
    cluster.partition(name).child("replica", id).resource("KafkaReplica", fields)
}

fn show_reassignment(request: &Request, name: &TopicPartition, reassignment: &Reassignment) -> Value {
    let link = Link::cluster(request).partition(name);
    let fields = json!({
        "topic_name": name.topic,
        "partition_id": name.partition,
        "adding_replicas": reassignment.adding,
        "removing_replicas": reassignment.removing,
        "replicas": link.related_below("replicas"),
    });
    link.below("reassignment").resource("KafkaReassignment", fields)
}
