//! The permissions that a broker requires for the requests of producers, consumers and admin clients.
//!
//! Kafka: `KafkaApis`.

use klamm_access::Kind;
use klamm_access::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, Read, Write,
};
use klamm_client::admin::ConfigResourceType;
use klamm_common::security::acl::{CLUSTER, ResourceType};
use klamm_wire::messages::Request;
use klamm_wire::{Str, Uuid};

const OF_CLUSTER: Kind = Kind::Kafka(ResourceType::Cluster);

/// Reports each permission. `topic` gives the name of a topic from its name or id. An API that is not listed needs `ClusterAction`.
pub(super) fn visit(
    request: &Request,
    topic: &dyn Fn(&Str, Uuid) -> Str,
    need: &mut dyn FnMut(Operation, Kind, &str),
) {
    match request {
        // The list of groups is filtered instead.
        Request::ApiVersions(_)
        | Request::SaslHandshake(_)
        | Request::SaslAuthenticate(_)
        | Request::FindCoordinator(_)
        | Request::DescribeCluster(_)
        | Request::ListGroups(_) => {}
        Request::Metadata(body) => {
            for named in body.topics.iter().flatten() {
                need(Describe, Kind::TOPIC, &topic(&named.name.clone().unwrap_or_default(), named.topic_id));
            }
        }
        Request::DescribeTopicPartitions(body) => {
            body.topics.iter().for_each(|named| need(Describe, Kind::TOPIC, &named.name))
        }
        Request::ListOffsets(body) => {
            body.topics.iter().for_each(|named| need(Describe, Kind::TOPIC, &named.name))
        }
        Request::OffsetForLeaderEpoch(body) => {
            body.topics.iter().for_each(|named| need(Describe, Kind::TOPIC, &named.topic))
        }
        Request::Fetch(body) => {
            body.topics.iter().for_each(|named| need(Read, Kind::TOPIC, &topic(&named.topic, named.topic_id)))
        }
        Request::Produce(body) => body
            .topic_data
            .iter()
            .for_each(|named| need(Write, Kind::TOPIC, &topic(&named.name, named.topic_id))),

        Request::InitProducerId(body) => {
            body.transactional_id.iter().for_each(|id| need(Write, Kind::TRANSACTIONAL_ID, id))
        }
        Request::EndTxn(body) => need(Write, Kind::TRANSACTIONAL_ID, &body.transactional_id),
        Request::AddPartitionsToTxn(body) if body.transactions.is_empty() => {
            body.v3_and_below_topics.iter().for_each(|named| need(Write, Kind::TOPIC, &named.name))
        }
        Request::AddOffsetsToTxn(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::TxnOffsetCommit(body) => need(Read, Kind::GROUP, &body.group_id),

        Request::JoinGroup(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::SyncGroup(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::Heartbeat(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::LeaveGroup(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::ConsumerGroupHeartbeat(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::OffsetCommit(body) => need(Read, Kind::GROUP, &body.group_id),
        Request::OffsetFetch(body) if body.groups.is_empty() => need(Describe, Kind::GROUP, &body.group_id),
        Request::OffsetFetch(body) => {
            body.groups.iter().for_each(|group| need(Describe, Kind::GROUP, &group.group_id))
        }
        _ => visit_administration(request, need),
    }
}

fn visit_administration(request: &Request, need: &mut dyn FnMut(Operation, Kind, &str)) {
    let mut configs =
        |operation, resource_type, name: &str| match ConfigResourceType::from_wire(resource_type) {
            Some(ConfigResourceType::Topic) => need(operation, Kind::TOPIC, name),
            Some(ConfigResourceType::Group) => need(operation, Kind::GROUP, name),
            _ => need(operation, OF_CLUSTER, CLUSTER),
        };

    match request {
        Request::DescribeConfigs(body) => {
            for resource in &body.resources {
                configs(DescribeConfigs, resource.resource_type, &resource.resource_name);
            }
        }
        Request::IncrementalAlterConfigs(body) => {
            for resource in &body.resources {
                configs(AlterConfigs, resource.resource_type, &resource.resource_name);
            }
        }
        Request::CreateTopics(body) => {
            body.topics.iter().for_each(|topic| need(Create, Kind::TOPIC, &topic.name))
        }
        Request::CreatePartitions(body) => {
            body.topics.iter().for_each(|topic| need(Alter, Kind::TOPIC, &topic.name))
        }
        Request::DescribeGroups(body) => {
            body.groups.iter().for_each(|group| need(Describe, Kind::GROUP, group))
        }
        Request::ConsumerGroupDescribe(body) => {
            body.group_ids.iter().for_each(|group| need(Describe, Kind::GROUP, group))
        }
        Request::DeleteGroups(body) => {
            body.groups_names.iter().for_each(|group| need(Delete, Kind::GROUP, group))
        }
        Request::OffsetDelete(body) => need(Delete, Kind::GROUP, &body.group_id),
        Request::DescribeAcls(_) => need(Describe, OF_CLUSTER, CLUSTER),
        Request::CreateAcls(_) | Request::DeleteAcls(_) => need(Alter, OF_CLUSTER, CLUSTER),
        _ => need(ClusterAction, OF_CLUSTER, CLUSTER),
    }
}
