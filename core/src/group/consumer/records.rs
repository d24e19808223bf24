//! The records of a consumer group, in Kafka's formats.

use alloc::vec::Vec;

use klamm_wire::group_records::consumer_group_current_member_assignment_value::TopicPartitions;
use klamm_wire::group_records::consumer_group_member_metadata_value::{
    ClassicMemberMetadata, ClassicProtocol,
};
use klamm_wire::group_records::consumer_group_target_assignment_member_value::TopicPartition;
use klamm_wire::group_records::{
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue,
    ConsumerGroupMemberMetadataKey, ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataKey,
    ConsumerGroupMetadataValue, ConsumerGroupRegularExpressionKey, ConsumerGroupRegularExpressionValue,
    ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue, GroupRecord,
};
use klamm_wire::{Str, Uuid};

use super::{Assignment, Classic, Current, Held, Resolved, State, Subscription};
use crate::group::classic::Protocol;
use crate::sorted::{SortedMap, SortedSet};

/// One change of a consumer group. `None` stands for a tombstone.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Change {
    /// The group epoch; a tombstone ends the group.
    Epoch(Option<GroupEpoch>),
    /// The epoch of the targets. Behind the targets themselves.
    TargetEpoch(Option<TargetEpoch>),
    /// A member, by id, and what it wants; a tombstone ends the membership.
    Subscription(Str, Option<Subscription>),
    /// What a member should get to.
    Target(Str, Option<Assignment>),
    /// How far a member is.
    Current(Str, Option<Current>),
    /// What a regular expression stands for.
    Regex(Str, Option<Resolved>),
}

/// A group epoch, and the topics that were known in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct GroupEpoch {
    pub(crate) epoch: i32,
    pub(crate) metadata_hash: i64,
}

/// An assignment epoch, and when its targets were computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct TargetEpoch {
    pub(crate) epoch: i32,
    /// Wall clock in milliseconds; `None` in records of brokers before 4.3.
    pub(crate) timestamp: Option<i64>,
}

/// No group gets this far; a log that says so must not make the next epoch overflow.
pub(crate) const EPOCH_MAX: i32 = 2_000_000_000;

impl Change {
    /// The record of this change in a group.
    pub(crate) fn to_record(&self, group: &Str) -> GroupRecord {
        let group_id = group.clone();
        match self {
            Self::Epoch(value) => GroupRecord::ConsumerGroupMetadata(
                ConsumerGroupMetadataKey { group_id },
                value.map(|value| ConsumerGroupMetadataValue {
                    epoch: value.epoch,
                    metadata_hash: value.metadata_hash,
                }),
            ),
            Self::TargetEpoch(value) => GroupRecord::ConsumerGroupTargetAssignmentMetadata(
                ConsumerGroupTargetAssignmentMetadataKey { group_id },
                value.map(|value| ConsumerGroupTargetAssignmentMetadataValue {
                    assignment_epoch: value.epoch,
                    assignment_timestamp: value.timestamp.unwrap_or(0),
                }),
            ),
            Self::Subscription(member, value) => GroupRecord::ConsumerGroupMemberMetadata(
                ConsumerGroupMemberMetadataKey { group_id, member_id: member.clone() },
                value.as_ref().map(ConsumerGroupMemberMetadataValue::from),
            ),
            Self::Target(member, value) => GroupRecord::ConsumerGroupTargetAssignmentMember(
                ConsumerGroupTargetAssignmentMemberKey { group_id, member_id: member.clone() },
                value.as_ref().map(|target| ConsumerGroupTargetAssignmentMemberValue {
                    topic_partitions: target.iter().map(target_topic).collect(),
                }),
            ),
            Self::Current(member, value) => GroupRecord::ConsumerGroupCurrentMemberAssignment(
                ConsumerGroupCurrentMemberAssignmentKey { group_id, member_id: member.clone() },
                value.as_ref().map(ConsumerGroupCurrentMemberAssignmentValue::from),
            ),
            Self::Regex(pattern, value) => GroupRecord::ConsumerGroupRegularExpression(
                ConsumerGroupRegularExpressionKey { group_id, regular_expression: pattern.clone() },
                value.as_ref().map(|resolved| ConsumerGroupRegularExpressionValue {
                    topics: resolved.topics.iter().cloned().collect(),
                    version: resolved.version,
                    timestamp: resolved.timestamp,
                }),
            ),
        }
    }

    /// The group and its change in a record; `None` for other kinds of records.
    pub(crate) fn from_record(record: GroupRecord) -> Option<(Str, Self)> {
        Some(match record {
            GroupRecord::ConsumerGroupMetadata(key, value) => {
                let value = value.map(|value| GroupEpoch {
                    epoch: value.epoch.clamp(0, EPOCH_MAX),
                    metadata_hash: value.metadata_hash,
                });
                (key.group_id, Self::Epoch(value))
            }
            GroupRecord::ConsumerGroupTargetAssignmentMetadata(key, value) => {
                let value = value.map(|value| TargetEpoch {
                    epoch: value.assignment_epoch.clamp(0, EPOCH_MAX),
                    timestamp: Some(value.assignment_timestamp).filter(|at| *at > 0),
                });
                (key.group_id, Self::TargetEpoch(value))
            }
            GroupRecord::ConsumerGroupMemberMetadata(key, value) => {
                (key.group_id, Self::Subscription(key.member_id, value.map(Subscription::from)))
            }
            GroupRecord::ConsumerGroupTargetAssignmentMember(key, value) => {
                let target = |value: ConsumerGroupTargetAssignmentMemberValue| {
                    let topics = value.topic_partitions.into_iter();
                    topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect()
                };
                (key.group_id, Self::Target(key.member_id, value.map(target)))
            }
            GroupRecord::ConsumerGroupCurrentMemberAssignment(key, value) => {
                (key.group_id, Self::Current(key.member_id, value.map(Current::from)))
            }
            GroupRecord::ConsumerGroupRegularExpression(key, value) => {
                let value = value.map(|value| Resolved {
                    topics: value.topics.into_iter().collect(),
                    version: value.version,
                    timestamp: value.timestamp,
                });
                (key.group_id, Self::Regex(key.regular_expression, value))
            }
            _ => return None,
        })
    }

    /// Whether it ends something.
    pub(crate) fn is_tombstone(&self) -> bool {
        match self {
            Self::Epoch(value) => value.is_none(),
            Self::TargetEpoch(value) => value.is_none(),
            Self::Subscription(_, value) => value.is_none(),
            Self::Target(_, value) => value.is_none(),
            Self::Current(_, value) => value.is_none(),
            Self::Regex(_, value) => value.is_none(),
        }
    }
}

fn target_topic((topic_id, partitions): (&Uuid, &SortedSet<i32>)) -> TopicPartition {
    TopicPartition { topic_id: *topic_id, partitions: partitions.iter().copied().collect() }
}

impl From<&Subscription> for ConsumerGroupMemberMetadataValue {
    fn from(member: &Subscription) -> Self {
        Self {
            instance_id: member.instance_id.clone(),
            rack_id: member.rack_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscribed_topic_names: member.topics.iter().cloned().collect(),
            subscribed_topic_regex: member.regex.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            server_assignor: member.assignor.clone(),
            classic_member_metadata: member.classic.as_ref().map(|classic| ClassicMemberMetadata {
                session_timeout_ms: classic.session_timeout_ms,
                supported_protocols: classic.protocols.iter().map(classic_protocol).collect(),
            }),
        }
    }
}

fn classic_protocol(protocol: &Protocol) -> ClassicProtocol {
    ClassicProtocol { name: protocol.name.clone(), metadata: protocol.metadata.clone() }
}

impl From<ClassicMemberMetadata> for Classic {
    fn from(value: ClassicMemberMetadata) -> Self {
        let protocols = value.supported_protocols.into_iter();
        Self {
            session_timeout_ms: value.session_timeout_ms,
            protocols: protocols.map(|it| Protocol { name: it.name, metadata: it.metadata }).collect(),
        }
    }
}

impl From<ConsumerGroupMemberMetadataValue> for Subscription {
    fn from(value: ConsumerGroupMemberMetadataValue) -> Self {
        Self {
            instance_id: value.instance_id,
            rack_id: value.rack_id,
            client_id: value.client_id,
            client_host: value.client_host,
            topics: value.subscribed_topic_names.into_iter().collect(),
            regex: value.subscribed_topic_regex.filter(|pattern| !pattern.is_empty()),
            rebalance_timeout_ms: value.rebalance_timeout_ms,
            assignor: value.server_assignor,
            classic: value.classic_member_metadata.map(Classic::from).filter(|it| !it.protocols.is_empty()),
        }
    }
}

fn held_topics(held: &Held) -> Vec<TopicPartitions> {
    let topic = |(topic_id, partitions): (&Uuid, &SortedMap<i32, i32>)| TopicPartitions {
        topic_id: *topic_id,
        partitions: partitions.keys().copied().collect(),
        assignment_epochs: Some(partitions.values().copied().collect()),
    };
    held.iter().map(topic).collect()
}

impl From<&Current> for ConsumerGroupCurrentMemberAssignmentValue {
    fn from(current: &Current) -> Self {
        Self {
            member_epoch: current.epoch,
            previous_member_epoch: current.previous_epoch,
            state: current.state as i8,
            assigned_partitions: held_topics(&current.assigned),
            partitions_pending_revocation: held_topics(&current.revoking),
        }
    }
}

/// What a record says is held. Records of brokers before 4.3 do not say since when: then since the member's epoch.
fn held(topics: Vec<TopicPartitions>, member_epoch: i32) -> Held {
    let mut held = Held::new();
    for topic in topics {
        let epochs = topic.assignment_epochs.unwrap_or_default();
        let partitions = held.entry(topic.topic_id).or_default();
        for (index, partition) in topic.partitions.into_iter().enumerate() {
            partitions.insert(partition, epochs.get(index).copied().unwrap_or(member_epoch));
        }
    }
    held.retain(|_, partitions| !partitions.is_empty());
    held
}

impl From<ConsumerGroupCurrentMemberAssignmentValue> for Current {
    fn from(value: ConsumerGroupCurrentMemberAssignmentValue) -> Self {
        let assigned = held(value.assigned_partitions, value.member_epoch);
        let mut revoking = held(value.partitions_pending_revocation, value.member_epoch);
        for (topic, partitions) in &assigned {
            for partition in partitions.keys() {
                super::take(&mut revoking, *topic, *partition);
            }
        }
        let states = [State::Stable, State::Unrevoked, State::Unreleased];
        Self {
            epoch: value.member_epoch.min(EPOCH_MAX),
            previous_epoch: value.previous_member_epoch,
            state: states.into_iter().find(|state| *state as i8 == value.state).unwrap_or(State::Unknown),
            assigned,
            revoking,
        }
    }
}
