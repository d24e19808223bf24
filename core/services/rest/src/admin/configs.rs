//! The configs of a topic, of a broker, and of all brokers. The path says which.

use std::collections::BTreeMap;

use klamm_client::admin::{
    AdminCall, AdminReply, ApiError, ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType,
    ConfigSource,
};
use klamm_schema::json::coerced;
use klamm_wire::Str;
use serde::Deserialize;
use serde_json::{Value, json};

use super::clusters::describe_broker;
use super::{Link, all_topics, change, describe_cluster, mismatch, not_found};
use crate::config::Flaw;
use crate::error::{Code, Error, Step};
use crate::request::Request;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewValue {
    #[serde(deserialize_with = "coerced")]
    value: Str,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Changes {
    data: Vec<Change>,
    #[serde(default, deserialize_with = "coerced")]
    validate_only: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Change {
    #[serde(deserialize_with = "coerced")]
    name: Str,
    #[serde(default, deserialize_with = "coerced")]
    value: Option<Str>,
    operation: Option<Operation>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum Operation {
    Set,
    Delete,
    Append,
    Subtract,
}

pub(crate) fn list(request: &Request) -> Step<Value> {
    let resource = resource_in_path(request)?;
    let entries = describe(request, &resource)?;
    super::list(request, kind(&resource), entries.iter().map(|entry| show(request, &resource, entry)))
}

pub(crate) fn of_all_brokers(request: &Request) -> Step<Value> {
    let brokers = describe_cluster(request)?.brokers;
    list_many(
        request,
        "KafkaBrokerConfig",
        brokers.iter().map(|it| broker(it.id.to_string().into())).collect(),
    )
}

pub(crate) fn of_all_topics(request: &Request) -> Step<Value> {
    let topics = all_topics(request)?.filter(|(_, topic)| !topic.is_internal);
    list_many(request, "KafkaTopicConfig", topics.map(|(name, _)| topic(name.clone())).collect())
}

pub(crate) fn get(request: &Request) -> Step<Value> {
    let (resource, name) = (resource_in_path(request)?, request.parameter("name"));
    match describe(request, &resource)?.iter().find(|entry| entry.name == *name) {
        Some(entry) => Ok(show(request, &resource, entry)),
        None => Err(not_found(format_args!("the config {name}")).into()),
    }
}

pub(crate) fn set(request: &Request) -> Step<Value> {
    let NewValue { value } = request.json()?;
    apply(request, vec![ConfigChange::Set(request.parameter("name").clone(), value)], false)
}

pub(crate) fn reset(request: &Request) -> Step<Value> {
    let changes = vec![ConfigChange::Unset(request.parameter("name").clone())];
    if request.optional("topic_name").is_some() && request.config.has_flaw(Flaw::SettingForAllTopics) {
        for (name, _) in all_topics(request)? {
            request.call(AdminCall::AlterConfigs(topic(name.clone()), changes.clone(), false))?;
        }
    }
    apply(request, changes, false)
}

pub(crate) fn alter(request: &Request) -> Step<Value> {
    let Changes { data, validate_only } = request.json()?;
    let convert =
        |Change { name, value, operation }| match (operation.unwrap_or(Operation::Set), value) {
            (Operation::Delete, _) => Ok(ConfigChange::Unset(name)),
            (_, None) => Err(Code::INVALID
                .because(format_args!("the config {name} needs a value, or the operation DELETE"))),
            (Operation::Set, Some(value)) => Ok(ConfigChange::Set(name, value)),
            (Operation::Append, Some(value)) => Ok(ConfigChange::Append(name, value)),
            (Operation::Subtract, Some(value)) => Ok(ConfigChange::Subtract(name, value)),
        };
    apply(request, data.into_iter().map(convert).collect::<Result<_, _>>()?, validate_only == Some(true))
}

pub(super) fn describe<'a>(request: &'a Request, resource: &ConfigResource) -> Step<&'a [ConfigEntry]> {
    let what = || format!("the configs of {} {}", noun(resource), resource.name);
    match describe_many(request, vec![resource.clone()])?.get(resource) {
        Some(Ok(entries)) => Ok(entries),
        Some(Err(error)) => Err(Error::kafka(what(), error.clone()).into()),
        None => Err(Code::KAFKA.because(format_args!("the broker's response omits {}", what())).into()),
    }
}

type Described = BTreeMap<ConfigResource, Result<Vec<ConfigEntry>, ApiError>>;

fn describe_many(request: &Request, resources: Vec<ConfigResource>) -> Step<&Described> {
    match request.call(AdminCall::DescribeConfigs(resources))? {
        AdminReply::Configs(configs) => Ok(configs),
        other => mismatch(other),
    }
}

/// Leaves out the resources whose configs the caller may not describe.
fn list_many(request: &Request, kind: &str, resources: Vec<ConfigResource>) -> Step<Value> {
    let all = describe_many(request, resources)?.iter();
    let shown =
        all.flat_map(|(resource, entries)| entries.iter().flatten().map(|it| show(request, resource, it)));
    super::list(request, kind, shown)
}

fn apply(request: &Request, changes: Vec<ConfigChange>, validate_only: bool) -> Step<Value> {
    let resource = resource_in_path(request)?;
    let validate_only = validate_only && !request.config.has_flaw(Flaw::ValidationApplied);
    let call = AdminCall::AlterConfigs(resource.clone(), changes, validate_only);
    change(request, noun(&resource), &resource.name, call)
}

fn resource_in_path(request: &Request) -> Step<ConfigResource> {
    Ok(match (request.optional("topic_name"), request.optional("broker_id")) {
        (Some(_), _) => topic(request.topic()?.clone()),
        (_, Some(_)) => broker(describe_broker(request)?.id.to_string().into()),
        _ => broker(Str::default()),
    })
}

fn topic(name: Str) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Topic, name }
}

fn broker(name: Str) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Broker, name }
}

fn noun(resource: &ConfigResource) -> &'static str {
    if resource.kind == ConfigResourceType::Topic { "topic" } else { "broker" }
}

fn kind(resource: &ConfigResource) -> &'static str {
    match resource.kind {
        ConfigResourceType::Topic => "KafkaTopicConfig",
        _ if resource.name.is_empty() => "KafkaClusterConfig",
        _ => "KafkaBrokerConfig",
    }
}

fn show(request: &Request, resource: &ConfigResource, entry: &ConfigEntry) -> Value {
    let cluster = Link::cluster(request);
    let own = || cluster.child(noun(resource), &resource.name).child("config", &entry.name);
    let (link, key, owner) = match resource.kind {
        ConfigResourceType::Topic => (own(), "topic_name", json!(resource.name)),
        _ if resource.name.is_empty() => {
            (cluster.child("broker-config", &entry.name), "config_type", json!("BROKER"))
        }
        _ => (own(), "broker_id", json!(resource.name.parse::<i32>().ok())),
    };
    let synonyms = entry
        .synonyms
        .iter()
        .map(|(name, value, source)| json!({"name": name, "value": value, "source": source.name()}));
    let fields = json!({
        key: owner,
        "name": entry.name,
        "value": entry.value,
        "is_default": entry.source == ConfigSource::Default,
        "is_read_only": entry.is_read_only,
        "is_sensitive": entry.is_sensitive,
        "source": entry.source.name(),
        "synonyms": synonyms.collect::<Value>(),
    });
    link.resource(kind(resource), fields)
}
