//! The endpoints that need only admin calls, and what they share.

pub(crate) mod acls;
pub(crate) mod clusters;
pub(crate) mod configs;
pub(crate) mod groups;
pub(crate) mod topics;
pub(crate) mod v2;

use std::collections::BTreeSet;
use std::fmt::Display;

use klamm_client::admin::{
    AdminCall, AdminReply, ByName, ClusterDescription, DescribedPartition, DescribedTopic,
};
use klamm_common::types::TopicPartition;
use klamm_wire::Str;
use serde_json::{Value, json};

use crate::error::{Code, Error, Step};
use crate::request::{Request, encode};

/// The address of a v3 resource.
#[derive(Clone)]
struct Link {
    cluster_id: Str,
    url: String,
    name: String,
}

impl Link {
    fn cluster(request: &Request) -> Self {
        let id = encode(&request.cluster_id);
        let url = format!("{}/v3/clusters/{id}", request.base_url());
        Self { cluster_id: request.cluster_id.clone(), url, name: format!("crn:///kafka={id}") }
    }

    /// An item of a collection, whose name is the plural of `kind`.
    fn child(&self, kind: &str, id: impl Display) -> Self {
        let id = encode(&id.to_string()).to_string();
        let (url, name) = (format!("{}/{kind}s/{id}", self.url), format!("{}/{kind}={id}", self.name));
        Self { cluster_id: self.cluster_id.clone(), url, name }
    }

    fn below(&self, path: &str) -> Self {
        Self { url: format!("{}/{path}", self.url), name: format!("{}/{path}", self.name), ..self.clone() }
    }

    fn partition(&self, name: &TopicPartition) -> Self {
        self.child("topic", &name.topic).child("partition", name.partition)
    }

    fn related(&self) -> Value {
        json!({"related": self.url})
    }

    fn related_below(&self, path: &str) -> Value {
        self.below(path).related()
    }

    fn resource(&self, kind: &str, fields: Value) -> Value {
        let metadata = json!({"self": self.url, "resource_name": self.name});
        let mut resource = json!({"kind": kind, "metadata": metadata, "cluster_id": self.cluster_id});
        if let (Value::Object(all), Value::Object(fields)) = (&mut resource, fields) {
            all.extend(fields);
        }
        resource
    }
}

/// The v3 collection at the URL of the request.
fn list(request: &Request, kind: &str, items: impl IntoIterator<Item = Value>) -> Step<Value> {
    let url = format!("{}{}", request.base_url(), request.head.uri);
    let mut list = json!({"kind": format!("{kind}List"), "metadata": {"self": url, "next": null}});
    list["data"] = items.into_iter().collect();
    Ok(list)
}

fn not_found(what: impl Display) -> Error {
    Code::NOT_FOUND.because(format_args!("{what} does not exist"))
}

/// Each call has one kind of reply.
fn mismatch(reply: &AdminReply) -> ! {
    unreachable!("{reply:?} is the reply to another call")
}

/// The result for one topic, group or resource.
fn result_of<'a, T>(results: &'a ByName<T>, kind: &str, name: &Str) -> Result<&'a T, Error> {
    match results.get(name) {
        Some(result) => {
            result.as_ref().map_err(|error| Error::kafka(format_args!("{kind} {name}"), error.clone()))
        }
        None => Err(Code::KAFKA.because(format_args!("the broker's response omits {kind} {name}"))),
    }
}

/// Makes a call that changes one resource.
fn change(request: &Request, kind: &str, name: &Str, call: AdminCall) -> Step<Value> {
    match request.call(call)? {
        AdminReply::Done(results) => result_of(results, kind, name)?,
        other => mismatch(other),
    };
    Ok(Value::Null)
}

/// Without fenced brokers, which serve no clients.
fn describe_cluster(request: &Request) -> Step<ClusterDescription> {
    let mut cluster = match request.call(AdminCall::DescribeCluster)? {
        AdminReply::Cluster(cluster) => cluster.clone(),
        other => mismatch(other),
    };
    cluster.brokers.retain(|broker| !broker.is_fenced);
    Ok(cluster)
}

fn describe_topics(request: &Request, names: Option<Vec<Str>>) -> Step<&ByName<DescribedTopic>> {
    match request.call(AdminCall::DescribeTopics(names))? {
        AdminReply::Topics(topics) => Ok(topics),
        other => mismatch(other),
    }
}

/// The topics that the caller may describe.
fn all_topics(request: &Request) -> Step<impl Iterator<Item = (&Str, &DescribedTopic)>> {
    Ok(describe_topics(request, None)?.iter().filter_map(|(name, topic)| Some((name, topic.as_ref().ok()?))))
}

/// The topic in the path.
fn describe_topic(request: &Request) -> Step<(&Str, &DescribedTopic)> {
    let name = request.topic()?;
    Ok((name, result_of(describe_topics(request, Some(vec![name.clone()]))?, "topic", name)?))
}

fn partition_in_path(request: &Request) -> Result<TopicPartition, Error> {
    let topic = request.topic()?.clone();
    Ok(TopicPartition { topic, partition: request.number("partition_id", Code::NO_PARTITION)? })
}

/// The partition in the path.
fn describe_partition(request: &Request) -> Step<(TopicPartition, &DescribedPartition)> {
    let name = partition_in_path(request)?;
    match describe_topic(request)?.1.partitions.get(&name.partition) {
        Some(partition) => Ok((name, partition)),
        None => Err(no_partition(&name).into()),
    }
}

/// Fails unless all these partitions exist.
pub(crate) fn check_partitions(request: &Request, names: &[&TopicPartition]) -> Step<()> {
    let topics: BTreeSet<_> = names.iter().map(|name| name.topic.clone()).collect();
    let described = describe_topics(request, Some(topics.into_iter().collect()))?;
    for name in names {
        if !result_of(described, "topic", &name.topic)?.partitions.contains_key(&name.partition) {
            return Err(no_partition(name).into());
        }
    }
    Ok(())
}

fn no_partition(name: &TopicPartition) -> Error {
    Code::NO_PARTITION.because(format_args!("partition {name} does not exist"))
}

/// `PreparingRebalance` as `PREPARING_REBALANCE`.
fn constant(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(letter.to_ascii_uppercase());
    }
    text
}
