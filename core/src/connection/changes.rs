//! The administrative changes in a request, and their errors in its response.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt::{Display, Write as _};

use klamm_wire::messages::delete_acls_request::DeleteAclsFilter;
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ErrorCode, Str};

use crate::image::MetadataImage;
use crate::security::acl::{Acl, Filter, ResourceType};

/// A list in the detail of a change ends after this size.
const LIST_BYTES_MAX: usize = 1_024;
/// Types of configuration resources. Kafka: `ConfigResource.Type`.
const TOPIC: i8 = 2;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

#[derive(Clone, Debug)]
pub(super) struct Change {
    /// Its key in [`errors`].
    pub(super) key: String,
    pub(super) resource: Str,
    pub(super) detail: Str,
}

/// A resource as `klamm acl` names it.
pub(crate) fn resource_name(kind: ResourceType, name: &str) -> Str {
    match kind {
        ResourceType::Cluster => "cluster".into(),
        ResourceType::TransactionalId => format!("transactional-id:{name}").into(),
        kind => format!("{}:{name}", kind.name().to_ascii_lowercase()).into(),
    }
}

/// Which ACLs a filter selects.
pub(crate) fn filter_words(filter: &DeleteAclsFilter) -> String {
    let Ok(filter) = Filter::try_from(filter) else { return "an invalid filter".into() };
    let any = || Str::from("any");
    let operation = filter.operation.map_or_else(any, |operation| format!("{operation}").into());
    let kind = filter.resource_type.map_or_else(any, |kind| format!("{kind}").into());
    let (principal, name) = (filter.principal.unwrap_or_else(any), filter.name.unwrap_or_else(any));
    format!("principal {principal}, operation {operation}, resource type {kind}, name {name}")
}

/// Reports each change that a request asks for.
pub(super) fn requested(request: &Request, image: &MetadataImage, report: &mut dyn FnMut(Change)) {
    let prefix = if is_validation(request) { "validation only: " } else { "" };
    let mut add = |key: &str, resource: Str, detail: &dyn Display| {
        report(Change { key: key.into(), resource, detail: format!("{prefix}{detail}").into() });
    };

    of_topics(request, image, &mut |name, detail| {
        add(name, resource_name(ResourceType::Topic, name), detail)
    });
    of_groups(request, &mut |name, detail| add(name, resource_name(ResourceType::Group, name), detail));
    of_cluster(request, &mut |key, detail| add(key, "cluster".into(), detail));
    of_named(request, &mut |resource, detail| add(resource, resource.into(), detail));
}

/// Takes the key of a change and its detail.
type Add<'a> = &'a mut dyn FnMut(&str, &dyn Display);

fn is_validation(request: &Request) -> bool {
    match request {
        Request::CreateTopics(request) => request.validate_only,
        Request::CreatePartitions(request) => request.validate_only,
        Request::AlterConfigs(request) => request.validate_only,
        Request::IncrementalAlterConfigs(request) => request.validate_only,
        Request::AlterClientQuotas(request) => request.validate_only,
        Request::UpdateFeatures(request) => request.validate_only,
        _ => false,
    }
}

fn of_topics(request: &Request, image: &MetadataImage, add: Add<'_>) {
    match request {
        Request::CreateTopics(request) => {
            for topic in &request.topics {
                add(
                    &topic.name,
                    &list(topic.configs.iter().map(|config| setting(TOPIC, &config.name, &config.value))),
                );
            }
        }
        Request::DeleteTopics(request) => {
            request.topic_names.iter().for_each(|name| add(name, &""));
            for topic in &request.topics {
                let by_id = || Some(image.topic_by_id(topic.topic_id)?.name.clone());
                add(&topic.name.clone().or_else(by_id).unwrap_or_default(), &"");
            }
        }
        Request::CreatePartitions(request) => {
            for topic in &request.topics {
                add(&topic.name, &format_args!("{} partitions", topic.count));
            }
        }
        Request::DeleteRecords(request) => {
            for topic in &request.topics {
                let partitions = topic.partitions.iter();
                add(
                    &topic.name,
                    &list(
                        partitions
                            .map(|part| format!("partition {} before {}", part.partition_index, part.offset)),
                    ),
                );
            }
        }
        Request::AlterReplicaLogDirs(request) => {
            for directory in &request.dirs {
                directory.topics.iter().for_each(|topic| add(&topic.name, &list([&directory.path])));
            }
        }
        Request::AlterPartitionReassignments(request) => {
            for topic in &request.topics {
                let moves = topic.partitions.iter().map(|part| match &part.replicas {
                    Some(replicas) => format!("partition {} to [{}]", part.partition_index, list(replicas)),
                    None => format!("partition {} cancelled", part.partition_index),
                });
                add(&topic.name, &list(moves));
            }
        }
        Request::ElectLeaders(request) => {
            let kind = if request.election_type == 0 { "preferred" } else { "unclean" };
            match &request.topic_partitions {
                Some(topics) => topics.iter().for_each(|topic| add(&topic.topic, &kind)),
                None => add("*", &kind),
            }
        }
        _ => {}
    }
}

fn of_groups(request: &Request, add: Add<'_>) {
    match request {
        Request::DeleteGroups(request) => request.groups_names.iter().for_each(|group| add(group, &"")),
        // A reset of offsets is a commit from outside the group.
        Request::OffsetCommit(request) if request.generation_id_or_member_epoch < 0 => {
            add(&request.group_id, &"")
        }
        Request::OffsetDelete(request) => {
            add(&request.group_id, &list(request.topics.iter().map(|topic| &topic.name)))
        }
        Request::AlterShareGroupOffsets(request) => {
            add(&request.group_id, &list(request.topics.iter().map(|topic| &topic.topic_name)))
        }
        Request::DeleteShareGroupOffsets(request) => {
            add(&request.group_id, &list(request.topics.iter().map(|topic| &topic.topic_name)))
        }
        _ => {}
    }
}

fn of_cluster(request: &Request, add: Add<'_>) {
    match request {
        Request::CreateAcls(request) => {
            for (index, creation) in request.creations.iter().enumerate() {
                add(&index.to_string(), &list(Acl::try_from(creation)));
            }
        }
        Request::DeleteAcls(request) => {
            for (index, filter) in request.filters.iter().enumerate() {
                add(&index.to_string(), &filter_words(filter));
            }
        }
        Request::AlterClientQuotas(request) => {
            for entry in &request.entries {
                let entity =
                    quota_entity(entry.entity.iter().map(|part| (&part.entity_type, &part.entity_name)));
                let quotas = entry.ops.iter().map(|op| match op.remove {
                    true => format!("{} removed", op.key),
                    false => format!("{}={}", op.key, f64::from_bits(op.value.to_bits())),
                });
                add(&entity, &format_args!("{entity}: {}", list(quotas)));
            }
        }
        Request::UpdateFeatures(request) => {
            for update in &request.feature_updates {
                add(&update.feature, &format_args!("{}={}", update.feature, update.max_version_level));
            }
        }
        Request::UnregisterBroker(request) => add("", &format_args!("broker {}", request.broker_id)),
        Request::AddRaftVoter(request) => add("", &format_args!("controller {}", request.voter_id)),
        Request::RemoveRaftVoter(request) => add("", &format_args!("controller {}", request.voter_id)),
        Request::CreateDelegationToken(request) => add("", &list(&request.owner_principal_name)),
        Request::RenewDelegationToken(_) | Request::ExpireDelegationToken(_) => add("", &""),
        _ => {}
    }
}

/// The changes whose key is their resource.
fn of_named(request: &Request, add: Add<'_>) {
    match request {
        Request::AlterConfigs(request) => {
            for resource in &request.resources {
                let settings = resource
                    .configs
                    .iter()
                    .map(|config| setting(resource.resource_type, &config.name, &config.value));
                add(&configured(resource.resource_type, &resource.resource_name), &list(settings));
            }
        }
        Request::IncrementalAlterConfigs(request) => {
            for resource in &request.resources {
                let settings = resource.configs.iter().map(|config| {
                    let verb = ["set", "delete", "append", "subtract"]
                        .get(config.config_operation as usize)
                        .unwrap_or(&"?");
                    format!("{verb} {}", setting(resource.resource_type, &config.name, &config.value))
                });
                add(&configured(resource.resource_type, &resource.resource_name), &list(settings));
            }
        }
        Request::AlterUserScramCredentials(request) => {
            request
                .deletions
                .iter()
                .for_each(|user| add(&format!("user:{}", user.name), &"credential removed"));
            request.upsertions.iter().for_each(|user| add(&format!("user:{}", user.name), &"credential set"));
        }
        _ => {}
    }
}

/// The first error for each key. That of the empty key applies to all changes of the request.
pub(super) fn errors(response: &Response) -> BTreeMap<String, ErrorCode> {
    let mut errors = BTreeMap::new();
    let mut add = |key: &str, code: ErrorCode| {
        if code.is_error() {
            errors.entry(key.into()).or_insert(code);
        }
    };
    macro_rules! each {
        ($results:expr $(, $parts:ident)? => |$result:ident| $key:expr) => {
            for $result in &$results {
                each!(@one $result, $key $(, $parts)?);
            }
        };
        (@one $result:ident, $key:expr) => {
            add($key, $result.error_code)
        };
        (@one $result:ident, $key:expr, $parts:ident) => {
            $result.$parts.iter().for_each(|part| add($key, part.error_code))
        };
    }

    add("", whole_error(response));
    match response {
        Response::CreateTopics(body) => each!(body.topics => |topic| &topic.name),
        Response::DeleteTopics(body) => each!(body.responses => |topic| topic.name.as_deref().unwrap_or("")),
        Response::CreatePartitions(body) => each!(body.results => |topic| &topic.name),
        Response::DeleteRecords(body) => each!(body.topics, partitions => |topic| &topic.name),
        Response::AlterReplicaLogDirs(body) => each!(body.results, partitions => |topic| &topic.topic_name),
        Response::AlterPartitionReassignments(body) => {
            each!(body.responses, partitions => |topic| &topic.name)
        }
        Response::ElectLeaders(body) => {
            each!(body.replica_election_results, partition_result => |topic| &topic.topic)
        }
        Response::DeleteGroups(body) => each!(body.results => |group| &group.group_id),
        Response::OffsetCommit(body) => each!(body.topics, partitions => |topic| ""),
        Response::OffsetDelete(body) => each!(body.topics, partitions => |topic| ""),
        Response::AlterShareGroupOffsets(body) => each!(body.responses, partitions => |topic| ""),
        Response::DeleteShareGroupOffsets(body) => each!(body.responses => |topic| ""),
        Response::UpdateFeatures(body) => each!(body.results => |result| &result.feature),
        Response::AlterUserScramCredentials(body) => {
            each!(body.results => |result| &format!("user:{}", result.user))
        }
        Response::AlterConfigs(body) => {
            each!(body.responses => |result| &configured(result.resource_type, &result.resource_name))
        }
        Response::IncrementalAlterConfigs(body) => {
            each!(body.responses => |result| &configured(result.resource_type, &result.resource_name))
        }
        Response::AlterClientQuotas(body) => {
            for entry in &body.entries {
                add(
                    &quota_entity(entry.entity.iter().map(|part| (&part.entity_type, &part.entity_name))),
                    entry.error_code,
                );
            }
        }
        Response::CreateAcls(body) => {
            for (index, result) in body.results.iter().enumerate() {
                add(&index.to_string(), result.error_code);
            }
        }
        Response::DeleteAcls(body) => {
            for (index, result) in body.filter_results.iter().enumerate() {
                add(&index.to_string(), result.error_code);
            }
        }
        _ => {}
    }
    errors
}

fn whole_error(response: &Response) -> ErrorCode {
    match response {
        Response::AlterPartitionReassignments(body) => body.error_code,
        Response::ElectLeaders(body) => body.error_code,
        Response::OffsetDelete(body) => body.error_code,
        Response::AlterShareGroupOffsets(body) => body.error_code,
        Response::DeleteShareGroupOffsets(body) => body.error_code,
        Response::UpdateFeatures(body) => body.error_code,
        Response::UnregisterBroker(body) => body.error_code,
        Response::AddRaftVoter(body) => body.error_code,
        Response::RemoveRaftVoter(body) => body.error_code,
        Response::CreateDelegationToken(body) => body.error_code,
        Response::RenewDelegationToken(body) => body.error_code,
        Response::ExpireDelegationToken(body) => body.error_code,
        _ => ErrorCode::NONE,
    }
}

/// Only the settings of topics and groups are shown with their values, because those of a broker include secrets.
fn setting(resource_type: i8, key: &str, value: &Option<Str>) -> String {
    match (resource_type, value) {
        (TOPIC | GROUP, Some(value)) => format!("{key}={value}"),
        _ => key.into(),
    }
}

fn configured(resource_type: i8, name: &str) -> String {
    let kind = match resource_type {
        TOPIC => "topic",
        GROUP => "group",
        CLIENT_METRICS => "client-metrics",
        _ => "broker",
    };
    format!("{kind}:{name}")
}

fn quota_entity<'a>(parts: impl Iterator<Item = (&'a Str, &'a Option<Str>)>) -> String {
    let sorted: BTreeMap<_, _> = parts.collect();
    list(sorted.iter().map(|(kind, name)| format!("{kind} {}", name.as_deref().unwrap_or("(default)"))))
}

fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    let mut text = String::new();
    for item in items {
        let separator = if text.is_empty() { "" } else { ", " };
        write!(text, "{separator}{item}").expect("a string grows");
        if text.len() > LIST_BYTES_MAX {
            return format!("{}...", &text[..text.floor_char_boundary(LIST_BYTES_MAX)]);
        }
    }
    text
}
