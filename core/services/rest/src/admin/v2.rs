//! Brokers, topics and partitions in version 2.

use klamm_client::admin::{
    AdminCall, AdminReply, ConfigResource, ConfigResourceType, DescribedPartition, DescribedTopic,
};
use serde_json::{Map, Value, json};

use super::{all_topics, configs, describe_cluster, describe_partition, describe_topic, mismatch};
use crate::error::{Code, Error, Step};
use crate::request::Request;

pub(crate) fn brokers(request: &Request) -> Step<Value> {
    let ids: Vec<_> = describe_cluster(request)?.brokers.iter().map(|broker| broker.id).collect();
    Ok(json!({"brokers": ids}))
}

pub(crate) fn topics(request: &Request) -> Step<Value> {
    Ok(all_topics(request)?.filter(|(_, topic)| !topic.is_internal).map(|(name, _)| &**name).collect())
}

pub(crate) fn topic(request: &Request) -> Step<Value> {
    let (name, topic) = describe_topic(request)?;
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
    let entries = configs::describe(request, &resource)?;
    let configs: Map<_, _> = entries.iter().map(|it| (it.name.to_string(), json!(it.value))).collect();
    Ok(json!({"name": name, "configs": configs, "partitions": show_partitions(topic)}))
}

pub(crate) fn partitions(request: &Request) -> Step<Value> {
    Ok(show_partitions(describe_topic(request)?.1))
}

pub(crate) fn partition(request: &Request) -> Step<Value> {
    let (name, partition) = describe_partition(request)?;
    Ok(show_partition(name.partition, partition))
}

pub(crate) fn offsets(request: &Request) -> Step<Value> {
    let (name, _) = describe_partition(request)?;
    let offset = |timestamp| -> Step<i64> {
        let found = match request.call(AdminCall::ListOffsets([(name.clone(), timestamp)].into()))? {
            AdminReply::Offsets(offsets) => offsets.get(&name),
            other => mismatch(other),
        };
        let found = found.ok_or_else(|| Code::RETRIABLE.because(format_args!("{name} has no leader")))?;
        Ok(found.map_err(|code| Error::kafka(&name, code))?.offset)
    };
    Ok(json!({"beginning_offset": offset(EARLIEST)?, "end_offset": offset(LATEST)?}))
}

/// The special timestamps of ListOffsets.
pub(super) const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;

fn show_partitions(topic: &DescribedTopic) -> Value {
    topic.partitions.iter().map(|(index, partition)| show_partition(*index, partition)).collect()
}

fn show_partition(index: i32, partition: &DescribedPartition) -> Value {
    let replica = |id| json!({"broker": id, "leader": partition.leader == Some(id), "in_sync": partition.isr.contains(&id)});
    let replicas: Value = partition.replicas.iter().copied().map(replica).collect();
    json!({"partition": index, "leader": partition.leader.unwrap_or(-1), "replicas": replicas})
}
