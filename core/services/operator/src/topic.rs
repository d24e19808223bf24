//! The KafkaTopic resource.
//!
//! A topic is deleted only through the finalizer of a resource that has recorded the topic's id.

use std::collections::BTreeMap;

use klamm_client::admin::{
    AdminCall, ConfigChange, ConfigResource, ConfigResourceType, ConfigSource, DescribedTopic, NewTopic,
};
use klamm_wire::{ErrorCode, Str};
use serde_json::{Value, json};

use crate::access::{Access, checked, manages, reply};
use crate::apply::{add_finalizer, check_paused, finalize, is_paused, parent, required_parent};
use crate::balancer::{Balancer, Plan};
use crate::fields::{self, Properties};
use crate::json::Json as _;
use crate::kafka::state::State;
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, fail, invalid, wait};

const FINALIZER: &str = "strimzi.io/topic-operator";
const OPERATOR: &str = "topicOperator";
const SUPPORTED: [(&str, &str); 1] = [("spec", "topicName partitions replicas config")];
/// The balancer sets these while it moves replicas.
const THROTTLES: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

pub(crate) fn name(resource: &Object) -> &str {
    resource["spec"]["topicName"].as_str().unwrap_or(resource.name())
}

pub(crate) fn is_managed(resource: &Object) -> bool {
    !resource.annotation("strimzi.io/managed").eq_ignore_ascii_case("false")
}

pub(crate) fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.is_terminating() {
        return finalize(pass, resource, FINALIZER, |pass| delete(pass, resource));
    }
    check_paused(resource)?;
    if !is_managed(resource) {
        pass.status = json!({"topicName": null, "topicId": null});
        return Ok(Outcome::Settled("Unmanaged"));
    }
    let (name, spec) = (name(resource), &resource["spec"]);
    fields::report(pass, fields::unsupported(spec, &SUPPORTED))?;
    let config = fields::properties(&spec["config"], "spec.config")?;
    if let Some(previous) = resource["status"]["topicName"].as_str().filter(|previous| *previous != name) {
        return fail(
            "NotSupported",
            format!("A topic cannot be renamed: set spec.topicName to {previous} again."),
        );
    }
    if let Some(rival) = &pass.rival {
        return fail("ResourceConflict", format!("The topic {name} is managed by the KafkaTopic {rival}."));
    }
    let kafka = required_parent(pass, resource, Kind::Kafka)?;
    let access = Access::for_entities(pass, &kafka, OPERATOR)?;
    add_finalizer(pass, resource, FINALIZER)?;
    let Some(topic) = describe(pass, &access, name)? else {
        return create(pass, &access, name, spec, &config);
    };
    pass.status.add_all(&json!({"topicName": name, "topicId": topic.topic_id.to_base64()}));
    let (current, wanted) = (topic.partitions.len(), spec["partitions"].integer::<usize>());
    if wanted.is_some_and(|wanted| wanted < current) {
        return fail(
            "NotSupported",
            format!("The topic has {current} partitions, and their number cannot be lowered."),
        );
    }
    configure(pass, &access, name, config)?;
    if wanted.is_some_and(|wanted| wanted > current) {
        let counts = BTreeMap::from([(name.into(), count(spec, "partitions")?)]);
        access.change(pass, AdminCall::CreatePartitions(counts, false), "add partitions", &[])?;
    }
    replicate(pass, &kafka, &access, resource, &topic)?;
    Ok(Outcome::READY)
}

fn describe(pass: &Pass, access: &Access, name: &str) -> Flow<Option<DescribedTopic>> {
    match reply!(Topics, access.call(pass, AdminCall::DescribeTopics(Some(vec![name.into()])))?).remove(name)
    {
        Some(Err(error)) if error.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => Ok(None),
        result => checked(result.transpose(), "describe the topic"),
    }
}

/// A number of partitions or replicas; -1 leaves it to the brokers.
fn count<T: TryFrom<i64> + From<i8>>(spec: &Value, field: &str) -> Flow<T> {
    match &spec[field] {
        Value::Null => Ok((-1).into()),
        value => value.integer().map_or_else(|| invalid(format!("spec.{field} is too large.")), Ok),
    }
}

fn create(pass: &mut Pass, access: &Access, name: &str, spec: &Value, config: &Properties) -> Flow<Outcome> {
    let topic = NewTopic {
        name: name.into(),
        partitions: count(spec, "partitions")?,
        replication_factor: count(spec, "replicas")?,
        assignments: BTreeMap::new(),
        configs: config.iter().map(|(key, value)| (key.as_str().into(), value.as_str().into())).collect(),
    };
    match reply!(TopicsCreated, access.call(pass, AdminCall::CreateTopics(vec![topic], false))?).remove(name)
    {
        Some(Ok(created)) if !created.topic_id.is_zero() => {
            pass.status.add_all(&json!({"topicName": name, "topicId": created.topic_id.to_base64()}));
            Ok(Outcome::READY)
        }
        Some(Err(error)) if error.code != ErrorCode::TOPIC_ALREADY_EXISTS => {
            checked(Err(error), "create the topic")
        }
        _ => wait("Creating", "Waiting for the brokers to describe the topic."),
    }
}

/// Makes the topic's own settings equal to those of the resource.
fn configure(pass: &Pass, access: &Access, name: &str, mut wanted: Properties) -> Flow {
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: name.into() };
    let mut described =
        reply!(Configs, access.call(pass, AdminCall::DescribeConfigs(vec![resource.clone()]))?);
    let entries = checked(described.remove(&resource).transpose(), "describe the topic's configuration")?;
    let mut changes = Vec::new();
    for entry in entries.into_iter().flatten().filter(|entry| entry.source == ConfigSource::DynamicTopic) {
        match wanted.get(&*entry.name) {
            Some(value) if entry.value.as_deref() == Some(value) => _ = wanted.remove(&*entry.name),
            None if !THROTTLES.contains(&&*entry.name) => changes.push(ConfigChange::Unset(entry.name)),
            _ => {}
        }
    }
    changes.extend(wanted.into_iter().map(|(key, value)| ConfigChange::Set(key.into(), value.into())));
    match changes.is_empty() {
        true => Ok(()),
        false => {
            access.change(pass, AdminCall::AlterConfigs(resource, changes, false), "configure the topic", &[])
        }
    }
}

/// Changes the replication factor through the balancer.
fn replicate(
    pass: &mut Pass,
    kafka: &Object,
    access: &Access,
    resource: &Object,
    topic: &DescribedTopic,
) -> Flow {
    let (name, wanted) = (name(resource), resource["spec"]["replicas"].integer::<usize>());
    pass.status["replicasChange"] = Value::Null;
    let Some(wanted) =
        wanted.filter(|wanted| topic.partitions.values().any(|it| it.replicas.len() != *wanted))
    else {
        return Ok(());
    };
    // A partition that is being moved has additional replicas.
    let moving = reply!(Reassignments, access.call(pass, AdminCall::ListReassignments(None))?);
    let moving: BTreeMap<i32, _> =
        moving.into_iter().filter(|(it, _)| &*it.topic == name).map(|(it, to)| (it.partition, to)).collect();
    let is_only_moved = topic.partitions.iter().all(|(index, partition)| match moving.get(index) {
        Some(to) => to.replicas.len() == wanted + to.removing.len() && to.adding.len() == to.removing.len(),
        None => partition.replicas.len() == wanted,
    });
    if is_only_moved {
        return Ok(());
    }
    let balancer = Balancer::of(pass, kafka)?;
    pass.status.set("replicasChange", json!({"targetReplicas": wanted, "state": "pending"}));
    if moving.is_empty() {
        State::check_no_restart(pass, kafka)?;
        balancer.wait_until_idle(pass)?;
        let pattern = name.replace('.', "\\.");
        let plan = Plan::new("topic_configuration", &Value::Null)
            .with("topic", pattern)
            .with("replication_factor", wanted);
        balancer.plan(pass, &plan, true)?;
    }
    pass.status["replicasChange"].set("state", "ongoing");
    wait("ChangingReplicas", format!("Changing the replication factor to {wanted}."))
}

/// Deletes the topic if this resource has managed it, and no other one names it.
fn delete(pass: &Pass, resource: &Object) -> Flow {
    let status = &resource["status"];
    let (Some(name), Some(id)) = (status["topicName"].as_str(), status["topicId"].as_str()) else {
        return Ok(());
    };
    let kafka = parent(pass, resource, Kind::Kafka)?.filter(|kafka| manages(kafka, OPERATOR));
    let Some(kafka) = kafka.filter(|_| is_managed(resource) && !is_paused(resource)) else { return Ok(()) };
    if pass.is_topic_shared {
        return Ok(());
    }
    let access = Access::for_entities(pass, &kafka, OPERATOR)?;
    // A broker that lags may not know the topic, so only another id keeps it.
    if describe(pass, &access, name)?.is_some_and(|topic| topic.topic_id.to_base64() != id) {
        return Ok(());
    }
    delete_topic(pass, &access, name.into())
}

fn delete_topic(pass: &Pass, access: &Access, name: Str) -> Flow {
    let harmless = [ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::TOPIC_DELETION_DISABLED];
    access.change(pass, AdminCall::DeleteTopics(vec![name]), "delete the topic", &harmless)
}

/// The injected bug [`Flaw::MissingMeansDeleted`](crate::Flaw::MissingMeansDeleted).
pub(crate) fn maybe_delete_missing(pass: &Pass) -> Flow {
    let Some(cluster) = &pass.missing_from else { return Ok(()) };
    let Some(kafka) = pass.get(&Kind::Kafka.named(&pass.key.namespace, cluster))? else { return Ok(()) };
    delete_topic(pass, &Access::new(pass, &kafka)?, pass.key.name.as_str().into())
}
