//! The cluster and its brokers in version 3.

use klamm_client::admin::ClusterBroker;
use serde_json::{Value, json};

use super::{Link, describe_cluster, not_found};
use crate::error::{Code, Step};
use crate::request::Request;

pub(crate) fn list(request: &Request) -> Step<Value> {
    super::list(request, "KafkaCluster", [get(request)?])
}

pub(crate) fn get(request: &Request) -> Step<Value> {
    let (cluster, link) = (describe_cluster(request)?, Link::cluster(request));
    let fields = json!({
        "controller": cluster.controller.map(|id| link.child("broker", id).related()),
        "acls": link.related_below("acls"),
        "brokers": link.related_below("brokers"),
        "broker_configs": link.related_below("broker-configs"),
        "consumer_groups": link.related_below("consumer-groups"),
        "topics": link.related_below("topics"),
        "partition_reassignments": link.related_below("topics/-/partitions/-/reassignment"),
    });
    Ok(link.resource("KafkaCluster", fields))
}

pub(crate) fn brokers(request: &Request) -> Step<Value> {
    let brokers = describe_cluster(request)?.brokers;
    super::list(request, "KafkaBroker", brokers.iter().map(|broker| show_broker(request, broker)))
}

pub(crate) fn broker(request: &Request) -> Step<Value> {
    Ok(show_broker(request, &describe_broker(request)?))
}

/// The broker in the path.
pub(super) fn describe_broker(request: &Request) -> Step<ClusterBroker> {
    let id = request.number("broker_id", Code::NOT_FOUND)?;
    let found = describe_cluster(request)?.brokers.into_iter().find(|broker| broker.id == id);
    Ok(found.ok_or_else(|| not_found(format_args!("an online broker with id {id}")))?)
}

fn show_broker(request: &Request, broker: &ClusterBroker) -> Value {
    let link = Link::cluster(request).child("broker", broker.id);
    let fields = json!({
        "broker_id": broker.id,
        "host": broker.host,
        "port": broker.port,
        "rack": broker.rack,
        "configs": link.related_below("configs"),
        "partition_replicas": link.related_below("partition-replicas"),
    });
    link.resource("KafkaBroker", fields)
}
