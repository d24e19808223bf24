//! Answers that tell what nobody has named, or only read: looked at when they leave, with the rules of that moment.

use alloc::vec::Vec;

use klamm_wire::messages::*;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::topics::settings;
use super::{Gate, message};
use crate::flaw::Flaw;
use crate::security::acl::{CLUSTER, Operation, ResourceType};

const DENIED: ErrorCode = ErrorCode::TOPIC_AUTHORIZATION_FAILED;
/// In an answer: nobody has asked what he may do.
const NOT_ASKED: i32 = i32::MIN;

/// Whether answers of this API are looked at, whatever was refused before.
pub(super) fn are_looked_at(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::ListOffsets
            | ApiKey::OffsetFetch
            | ApiKey::DescribeGroups
            | ApiKey::ListGroups
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ShareGroupDescribe
            | ApiKey::StreamsGroupDescribe
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::DescribeTransactions
            | ApiKey::ListTransactions
            | ApiKey::DescribeProducers
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeTopicPartitions
            | ApiKey::DescribeCluster
            | ApiKey::CreateTopics
    )
}

/// Takes out of an answer what the one who gets it may not see.
pub(super) fn look(gate: &mut Gate<'_>, response: &mut Response) {
    match response {
        Response::ListOffsets(response) => list_offsets(gate, response),
        Response::OffsetFetch(response) => offset_fetch(gate, response),
        Response::ListGroups(response) => list_groups(gate, response),
        Response::DescribeGroups(response) => describe_groups(gate, response),
        Response::ConsumerGroupDescribe(response) => consumer_groups(gate, response),
        Response::ShareGroupDescribe(response) => share_groups(gate, response),
        Response::StreamsGroupDescribe(response) => streams_groups(gate, response),
        Response::DescribeShareGroupOffsets(response) => share_offsets(gate, response),
        Response::DescribeTransactions(response) => describe_transactions(gate, response),
        Response::ListTransactions(response) => {
            let sees = |id: &Str| {
                gate.sees(Operation::Describe, ResourceType::TransactionalId, id)
                    || gate.has_flaw(Flaw::ListTransactionsUnfiltered)
            };
            retain(&mut response.transaction_states, |state| &state.transactional_id, sees);
        }
        Response::DescribeProducers(response) => describe_producers(gate, response),
        Response::DescribeConfigs(response) => describe_configs(gate, response),
        Response::DescribeTopicPartitions(response) => {
            for topic in response.topics.iter_mut().filter(|topic| topic.error_code.is_none()) {
                let name = topic.name.clone().unwrap_or_default();
                topic.topic_authorized_operations = gate.operations(ResourceType::Topic, &name);
            }
        }
        Response::DescribeCluster(response) if response.cluster_authorized_operations != NOT_ASKED => {
            response.cluster_authorized_operations = cluster_operations(gate);
        }
        Response::CreateTopics(response) => create_topics(gate, response),
        _ => {}
    }
}

fn retain<T>(all: &mut Vec<T>, name: impl Fn(&T) -> &Str, mut sees: impl FnMut(&Str) -> bool) {
    all.retain(|one| sees(name(one)));
}

/// Who may not describe the cluster may do nothing with it, as far as he is told.
fn cluster_operations(gate: &mut Gate<'_>) -> i32 {
    match gate.cluster(Operation::Describe) {
        Ok(()) => gate.operations(ResourceType::Cluster, CLUSTER),
        Err(_) => 0,
    }
}

fn list_offsets(gate: &mut Gate<'_>, response: &mut ListOffsetsResponse) {
    for topic in &mut response.topics {
        if !gate.topic(Operation::Describe, &topic.name) {
            let env = &gate.node.env;
            if env.image.topic(&topic.name).is_none() && env.config.has_flaw(Flaw::DenialRevealsTopic) {
                continue;
            }
            for partition in &mut topic.partitions {
                *partition = list_offsets_response::ListOffsetsPartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: DENIED,
                    ..Default::default()
                };
            }
        }
    }
}

fn offset_fetch(gate: &mut Gate<'_>, response: &mut OffsetFetchResponse) {
    use offset_fetch_response::{OffsetFetchResponseGroup, OffsetFetchResponsePartition};
    for group in &mut response.groups {
        if let Err(error_code) = gate.group(Operation::Describe, &group.group_id) {
            let group_id = group.group_id.clone();
            *group = OffsetFetchResponseGroup { group_id, error_code, ..OffsetFetchResponseGroup::default() };
            continue;
        }
        let names_none = gate.unnamed.contains(&group.group_id);
        group.topics.retain_mut(|topic| {
            // An id of which nothing is known hides nothing.
            let Some(name) = gate.name_of(&topic.name, topic.topic_id) else { return true };
            if names_none {
                return gate.sees(Operation::Describe, ResourceType::Topic, &name);
            }
            if !gate.topic(Operation::Describe, &name) {
                for partition in &mut topic.partitions {
                    *partition = offset_fetch_response::OffsetFetchResponsePartitions {
                        partition_index: partition.partition_index,
                        committed_offset: -1,
                        error_code: DENIED,
                        ..Default::default()
                    };
                }
            }
            true
        });
    }
    let names_none = gate.unnamed.contains("");
    response.topics.retain_mut(|topic| {
        if names_none {
            return gate.sees(Operation::Describe, ResourceType::Topic, &topic.name);
        }
        if !gate.topic(Operation::Describe, &topic.name) {
            for partition in &mut topic.partitions {
                *partition = OffsetFetchResponsePartition {
                    partition_index: partition.partition_index,
                    committed_offset: -1,
                    error_code: DENIED,
                    ..Default::default()
                };
            }
        }
        true
    });
}

/// Whoever may describe the cluster sees all groups, as before there were rules for single ones.
fn list_groups(gate: &mut Gate<'_>, response: &mut ListGroupsResponse) {
    if !gate.sees(Operation::Describe, ResourceType::Cluster, CLUSTER) {
        let sees = |id: &Str| gate.sees(Operation::Describe, ResourceType::Group, id);
        retain(&mut response.groups, |group| &group.group_id, sees);
    }
}

fn describe_groups(gate: &mut Gate<'_>, response: &mut DescribeGroupsResponse) {
    for group in &mut response.groups {
        if let Err(error_code) = gate.group(Operation::Describe, &group.group_id) {
            let group_id = group.group_id.clone();
            *group = describe_groups_response::DescribedGroup {
                group_id,
                error_code,
                error_message: None,
                ..Default::default()
            };
        } else if group.authorized_operations != NOT_ASKED {
            group.authorized_operations = gate.operations(ResourceType::Group, &group.group_id);
        }
    }
}

/// The groups of an answer: refused ones, and those with topics that one may not see.
macro_rules! described_groups {
    ($gate:ident, $response:ident, $module:ident, $topics:expr, $message:literal) => {
        for group in &mut $response.groups {
            let group_id = group.group_id.clone();
            let refused = |error_code, error_message| $module::DescribedGroup {
                group_id: group_id.clone(),
                error_code,
                error_message,
                ..Default::default()
            };
            if let Err(error_code) = $gate.group(Operation::Describe, &group_id) {
                *group = refused(error_code, None);
                continue;
            }
            if group.authorized_operations != NOT_ASKED && group.error_code.is_none() {
                group.authorized_operations = $gate.operations(ResourceType::Group, &group_id);
            }
            let topics: Vec<Str> = $topics(group);
            if !topics.iter().all(|name| $gate.topic(Operation::Describe, name)) {
                *group = refused(DENIED, Some($message.into()));
            }
        }
    };
}

fn consumer_groups(gate: &mut Gate<'_>, response: &mut ConsumerGroupDescribeResponse) {
    use consumer_group_describe_response::DescribedGroup;
    let topics = |group: &DescribedGroup| {
        let assignments =
            group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
        let topics = assignments.flat_map(|assignment| &assignment.topic_partitions);
        topics.map(|topic| topic.topic_name.clone()).collect()
    };
    described_groups!(
        gate,
        response,
        consumer_group_describe_response,
        topics,
        "The group has described topic(s) that the client is not authorized to describe."
    );
}

fn share_groups(gate: &mut Gate<'_>, response: &mut ShareGroupDescribeResponse) {
    use share_group_describe_response::DescribedGroup;
    let topics = |group: &DescribedGroup| {
        let topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
        topics.map(|topic| topic.topic_name.clone()).collect()
    };
    described_groups!(
        gate,
        response,
        share_group_describe_response,
        topics,
        "The group has described topic(s) that the client is not authorized to describe."
    );
}

fn streams_groups(gate: &mut Gate<'_>, response: &mut StreamsGroupDescribeResponse) {
    use streams_group_describe_response::{DescribedGroup, Subtopology};
    let of_part = |part: &Subtopology| {
        let named = part.source_topics.iter().chain(&part.repartition_sink_topics);
        let own = part.repartition_source_topics.iter().chain(&part.state_changelog_topics);
        named.chain(own.map(|topic| &topic.name)).cloned().collect::<Vec<Str>>()
    };
    let topics = |group: &DescribedGroup| {
        let parts = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
        parts.flat_map(of_part).collect()
    };
    described_groups!(
        gate,
        response,
        streams_group_describe_response,
        topics,
        "The described group uses topics that the client is not authorized to describe."
    );
}

fn share_offsets(gate: &mut Gate<'_>, response: &mut DescribeShareGroupOffsetsResponse) {
    use describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;
    for group in &mut response.groups {
        if let Err(error_code) = gate.group(Operation::Describe, &group.group_id) {
            let group_id = group.group_id.clone();
            *group = DescribeShareGroupOffsetsResponseGroup {
                group_id,
                error_code,
                error_message: None,
                ..Default::default()
            };
            continue;
        }
        let names_none = gate.unnamed.contains(&group.group_id);
        group.topics.retain_mut(|topic| {
            if names_none {
                return gate.sees(Operation::Describe, ResourceType::Topic, &topic.topic_name);
            }
            if !gate.topic(Operation::Describe, &topic.topic_name) {
                topic.topic_id = klamm_wire::Uuid::ZERO;
                for partition in &mut topic.partitions {
                    (partition.start_offset, partition.lag, partition.leader_epoch) = (-1, -1, 0);
                    (partition.error_code, partition.error_message) = (DENIED, message(DENIED));
                }
            }
            true
        });
    }
}

fn describe_transactions(gate: &mut Gate<'_>, response: &mut DescribeTransactionsResponse) {
    for state in &mut response.transaction_states {
        if let Err(error_code) = gate.transactional_id(Operation::Describe, &state.transactional_id) {
            let transactional_id = state.transactional_id.clone();
            *state = describe_transactions_response::TransactionState {
                transactional_id,
                error_code,
                ..Default::default()
            };
        }
        let sees = |name: &Str| gate.sees(Operation::Describe, ResourceType::Topic, name);
        retain(&mut state.topics, |topic| &topic.topic, sees);
    }
}

fn describe_producers(gate: &mut Gate<'_>, response: &mut DescribeProducersResponse) {
    for topic in &mut response.topics {
        // Whether a name makes sense is no secret.
        let is_invalid =
            topic.partitions.iter().any(|it| it.error_code == ErrorCode::INVALID_TOPIC_EXCEPTION);
        if !is_invalid && !gate.topic(Operation::Read, &topic.name) {
            for partition in &mut topic.partitions {
                *partition = describe_producers_response::PartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: DENIED,
                    error_message: message(DENIED),
                    ..Default::default()
                };
            }
        }
    }
}

fn describe_configs(gate: &mut Gate<'_>, response: &mut DescribeConfigsResponse) {
    for result in &mut response.results {
        let (kind, name) = (result.resource_type, result.resource_name.clone());
        if let Err(error_code) = settings(gate, Operation::DescribeConfigs, kind, &name) {
            (result.error_code, result.error_message) = (error_code, message(error_code));
            result.configs.clear();
        }
    }
}

/// Whoever may create a topic and not see its settings hears that it was created.
fn create_topics(gate: &mut Gate<'_>, response: &mut CreateTopicsResponse) {
    for topic in response.topics.iter_mut().filter(|topic| topic.error_code.is_none()) {
        if !gate.sees(Operation::DescribeConfigs, ResourceType::Topic, &topic.name) {
            topic.topic_config_error_code = DENIED;
            (topic.num_partitions, topic.replication_factor) = (-1, -1);
            topic.configs = Some(Vec::new());
        }
    }
}
