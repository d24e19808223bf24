//! Topics, their records and settings, and the cluster's.

use alloc::vec::Vec;

use klamm_wire::messages::*;
use klamm_wire::{ErrorCode, Str, Uuid};

use super::{Gate, Stop, message, operations};
use crate::connection::Call;
use crate::edge::Effects;
use crate::flaw::Flaw;
use crate::image::{BROKER_RESOURCE, GROUP_RESOURCE, TOPIC_RESOURCE};
use crate::loggers::BROKER_LOGGER_RESOURCE;
use crate::node::Node;
use crate::security::acl::{CLUSTER, Operation, ResourceType};
use crate::types::TopicIdPartition;

const DENIED: ErrorCode = ErrorCode::TOPIC_AUTHORIZATION_FAILED;

/// `ConfigResource.Type.CLIENT_METRICS`: they belong to the cluster, like brokers and their loggers.
const CLIENT_METRICS_RESOURCE: i8 = 16;

/// Topics are created by whoever may create any, or this one.
pub(in crate::api) fn create_topics(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::CreateTopics(request) = request else { unreachable!("by its row") };
    if gate.sees(Operation::Create, ResourceType::Cluster, CLUSTER) {
        return Ok(());
    }
    let mut topics = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Create, &topic.name);
        if !may {
            topics.push(create_topics_response::CreatableTopicResult {
                name: topic.name.clone(),
                error_code: DENIED,
                error_message: Some("Authorization failed.".into()),
                ..Default::default()
            });
        }
        may
    });
    let refused = (!topics.is_empty()).then(|| CreateTopicsResponse { topics, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// Topics are deleted by whoever may delete them. Somebody who may not even see one does not learn whether it exists.
///
/// Kafka: `ControllerApis.deleteTopics`.
pub(in crate::api) fn delete_topics(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::DeleteTopics(request) = request else { unreachable!("by its row") };
    if gate.sees(Operation::Delete, ResourceType::Cluster, CLUSTER) {
        return Ok(());
    }
    let mut responses = Vec::new();
    let mut refuse = |name: Option<&Str>, topic_id| {
        responses.push(delete_topics_response::DeletableTopicResult {
            name: name.cloned(),
            topic_id,
            error_code: DENIED,
            error_message: message(DENIED),
        });
    };
    // What one may see and does not exist is told so by the controller.
    let may_name = |gate: &mut Gate<'_>, name: &Str| {
        let exists = gate.node.env.image.topic(name).is_some();
        gate.topic(Operation::Describe, name) && (!exists || gate.topic(Operation::Delete, name))
    };
    request.topic_names.retain(|name| {
        let may = may_name(gate, name);
        if !may {
            refuse(Some(name), Uuid::ZERO);
        }
        may
    });
    request.topics.retain(|topic| {
        let (name, id) = (&topic.name, topic.topic_id);
        match (name, id.is_zero()) {
            (Some(name), true) => {
                let may = may_name(gate, name);
                if !may {
                    refuse(Some(name), id);
                }
                may
            }
            (None, false) => {
                let Some(name) = gate.name_of(&Str::default(), id) else { return true };
                let may = gate.topic(Operation::Delete, &name);
                if !may {
                    let shown = gate.sees(Operation::Describe, ResourceType::Topic, &name);
                    if shown && gate.has_flaw(Flaw::DeleteByIdNeedsDescribe) {
                        return true;
                    }
                    refuse(Some(&name).filter(|_| shown), id);
                }
                may
            }
            // Named twice, or not at all: makes no sense, and the controller says so.
            _ => true,
        }
    });
    let is_empty = request.topics.is_empty() && request.topic_names.is_empty();
    let refused =
        (!responses.is_empty()).then(|| DeleteTopicsResponse { responses, ..Default::default() }.into());
    gate.go_on(refused, is_empty)
}

/// Partitions are added by whoever may alter the topic.
pub(in crate::api) fn create_partitions(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    let Request::CreatePartitions(request) = request else { unreachable!("by its row") };
    let mut results = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Alter, &topic.name);
        if !may {
            results.push(create_partitions_response::CreatePartitionsTopicResult {
                name: topic.name.clone(),
                error_code: DENIED,
                error_message: None,
            });
        }
        may
    });
    let refused =
        (!results.is_empty()).then(|| CreatePartitionsResponse { results, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// Records are deleted by whoever may delete the topic.
pub(in crate::api) fn delete_records(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    use delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
    let Request::DeleteRecords(request) = request else { unreachable!("by its row") };
    let mut topics = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Delete, &topic.name);
        if !may {
            let partitions = topic.partitions.iter().map(|partition| DeleteRecordsPartitionResult {
                partition_index: partition.partition_index,
                low_watermark: -1,
                error_code: DENIED,
            });
            topics.push(DeleteRecordsTopicResult {
                name: topic.name.clone(),
                partitions: partitions.collect(),
            });
        }
        may
    });
    let refused = (!topics.is_empty()).then(|| DeleteRecordsResponse { topics, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// Pages of all topics are pages of those that one may see: a place to go on from must not name another one.
pub(in crate::api) fn describe_topic_partitions(
    gate: &mut Gate<'_>,
    request: &mut Request,
) -> Result<(), Stop> {
    use describe_topic_partitions_request::TopicRequest;
    let Request::DescribeTopicPartitions(request) = request else { unreachable!("by its row") };
    if request.topics.is_empty() {
        let first = request.cursor.as_ref().map_or("", |cursor| &*cursor.topic_name);
        let mut seen: Vec<Str> =
            gate.node.env.image.topics_from(first).map(|topic| topic.name.clone()).collect();
        seen.retain(|name| gate.sees(Operation::Describe, ResourceType::Topic, name));
        if seen.is_empty() {
            return Err(Stop::Answered(DescribeTopicPartitionsResponse::default().into()));
        }
        request.topics = seen.into_iter().map(|name| TopicRequest { name }).collect();
        return Ok(());
    }
    let mut topics = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Describe, &topic.name);
        if !may {
            topics.push(describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic {
                error_code: DENIED,
                name: Some(topic.name.clone()),
                ..Default::default()
            });
        }
        may
    });
    let refused =
        (!topics.is_empty()).then(|| DescribeTopicPartitionsResponse { topics, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// Where epochs end is for brokers, and for whoever may see the topic.
pub(in crate::api) fn leader_epochs(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    use offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
    let Request::OffsetForLeaderEpoch(request) = request else { unreachable!("by its row") };
    if gate.sees(Operation::ClusterAction, ResourceType::Cluster, CLUSTER) {
        return Ok(());
    }
    let mut topics = Vec::new();
    request.topics.retain(|topic| {
        let may = gate.topic(Operation::Describe, &topic.topic);
        if !may {
            let partition =
                |partition| EpochEndOffset { partition, error_code: DENIED, ..EpochEndOffset::default() };
            topics.push(OffsetForLeaderTopicResult {
                topic: topic.topic.clone(),
                partitions: topic.partitions.iter().map(|it| partition(it.partition)).collect(),
            });
        }
        may
    });
    let refused =
        (!topics.is_empty()).then(|| OffsetForLeaderEpochResponse { topics, ..Default::default() }.into());
    gate.go_on(refused, request.topics.is_empty())
}

/// # Errors
/// What a refusal about the settings of this resource is called. What has no settings is told so by the handler.
pub(super) fn settings(
    gate: &mut Gate<'_>,
    operation: Operation,
    kind: i8,
    name: &str,
) -> Result<(), ErrorCode> {
    match kind {
        TOPIC_RESOURCE if gate.topic(operation, name) => Ok(()),
        TOPIC_RESOURCE => Err(DENIED),
        GROUP_RESOURCE => gate.group(operation, name),
        BROKER_RESOURCE | BROKER_LOGGER_RESOURCE | CLIENT_METRICS_RESOURCE => gate.cluster(operation),
        _ => Ok(()),
    }
}

/// Settings are changed by whoever may change those of the resource.
pub(in crate::api) fn alter_configs(gate: &mut Gate<'_>, request: &mut Request) -> Result<(), Stop> {
    macro_rules! filter {
        ($request:ident, $response:ident, $result:ident) => {{
            let mut responses = Vec::new();
            $request.resources.retain(|resource| {
                let (kind, name) = (resource.resource_type, &resource.resource_name);
                let Err(error_code) = settings(gate, Operation::AlterConfigs, kind, name) else {
                    return true;
                };
                responses.push($result {
                    error_code,
                    error_message: message(error_code),
                    resource_type: kind,
                    resource_name: name.clone(),
                });
                false
            });
            let refused =
                (!responses.is_empty()).then(|| $response { throttle_time_ms: 0, responses }.into());
            gate.go_on(refused, $request.resources.is_empty())
        }};
    }
    match request {
        Request::AlterConfigs(request) => {
            use alter_configs_response::AlterConfigsResourceResponse as Refused;
            filter!(request, AlterConfigsResponse, Refused)
        }
        Request::IncrementalAlterConfigs(request) => {
            use incremental_alter_configs_response::AlterConfigsResourceResponse as Refused;
            filter!(request, IncrementalAlterConfigsResponse, Refused)
        }
        other => unreachable!("{:?} changes no settings", other.api_key()),
    }
}

/// Takes out of an answer to Metadata what its reader may not see, and refuses what he names and may not have created.
///
/// Kafka: `KafkaApis.handleTopicMetadataRequest`.
pub(in crate::api) fn hide_metadata(
    node: &mut Node,
    fx: &mut Effects,
    call: &Call,
    request: &MetadataRequest,
    response: &mut MetadataResponse,
) {
    if !node.has_access_control(call) || response.error_code.is_error() {
        return;
    }
    let asked = request.topics.as_deref().filter(|asked| call.api_version > 0 || !asked.is_empty());
    let creates = asked.is_some() && request.allow_auto_topic_creation && node.env.config.auto_create_topics;
    let creates_none = creates && !node.sees(call, Operation::Create, ResourceType::Cluster, CLUSTER);
    let by_id = asked.is_some_and(|asked| asked.iter().any(|topic| !topic.topic_id.is_zero()));
    response.topics.retain_mut(|topic| {
        // Of an id that is not known there is nothing to hide.
        let Some(name) = topic.name.clone() else { return true };
        if asked.is_none() {
            return node.sees(call, Operation::Describe, ResourceType::Topic, &name);
        }
        let is_missing = topic.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        let sees = node.may(fx, call, Operation::Describe, ResourceType::Topic, &name);
        let may = sees
            && (!is_missing
                || !creates_none
                || node.may(fx, call, Operation::Create, ResourceType::Topic, &name));
        if !may {
            *topic = metadata_response::MetadataResponseTopic {
                error_code: DENIED,
                name: Some(name).filter(|_| !by_id),
                topic_id: if by_id { topic.topic_id } else { Uuid::ZERO },
                ..Default::default()
            };
        }
        true
    });
    for topic in response.topics.iter_mut().filter(|topic| topic.topic_authorized_operations != i32::MIN) {
        let name = topic.name.clone().unwrap_or_default();
        topic.topic_authorized_operations = operations(node, call, ResourceType::Topic, &name);
    }
    if response.cluster_authorized_operations != i32::MIN {
        let describes = node.may(fx, call, Operation::Describe, ResourceType::Cluster, CLUSTER);
        response.cluster_authorized_operations =
            if describes { operations(node, call, ResourceType::Cluster, CLUSTER) } else { 0 };
    }
}

/// Whether somebody may read or write the topic of that name, or else of that id. What does not exist under its id is told so.
///
/// # Errors
/// `TOPIC_AUTHORIZATION_FAILED`.
pub(in crate::api) fn check_records(
    node: &mut Node,
    fx: &mut Effects,
    call: &Call,
    operation: Operation,
    (name, topic_id): (&Str, Uuid),
) -> Result<(), ErrorCode> {
    if !node.has_access_control(call) {
        return Ok(());
    }
    let name = if topic_id.is_zero() {
        name.clone()
    } else {
        let Some(topic) = node.env.image.topic_by_id(topic_id) else { return Ok(()) };
        topic.name.clone()
    };
    let may = node.may(fx, call, operation, ResourceType::Topic, &name);
    if may { Ok(()) } else { Err(DENIED) }
}

/// Takes out of a list what belongs to topics that somebody may not read, each with its error.
pub(in crate::api) fn take_forbidden<T>(
    node: &mut Node,
    fx: &mut Effects,
    call: &Call,
    all: &mut Vec<T>,
    id_of: impl Fn(&T) -> TopicIdPartition,
) -> Vec<(TopicIdPartition, ErrorCode)> {
    let mut forbidden = Vec::new();
    all.retain(|one| {
        let id = id_of(one);
        let checked = check_records(node, fx, call, Operation::Read, (&Str::default(), id.topic_id));
        forbidden.extend(checked.err().map(|error| (id, error)));
        checked.is_ok()
    });
    forbidden
}
