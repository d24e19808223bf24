//! The records of a share group, in Kafka's formats.

use alloc::vec::Vec;

use klamm_wire::group_records::share_group_current_member_assignment_value::TopicPartitions;
use klamm_wire::group_records::share_group_state_partition_metadata_value::{TopicInfo, TopicPartitionsInfo};
use klamm_wire::group_records::share_group_target_assignment_member_value::TopicPartition;
use klamm_wire::group_records::{
    GroupRecord, ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue,
    ShareGroupMemberMetadataKey, ShareGroupMemberMetadataValue, ShareGroupMetadataKey,
    ShareGroupMetadataValue, ShareGroupStatePartitionMetadataKey, ShareGroupStatePartitionMetadataValue,
    ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue,
    ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue,
};
use klamm_wire::{Str, Uuid};

use super::{Current, States, Subscription, Topics};
use crate::group::consumer::{Assignment, EPOCH_MAX, GroupEpoch, TargetEpoch};
use crate::sorted::SortedSet;

/// One change of a share group. `None` stands for a tombstone.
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
    /// What of the group's state lies with the share coordinator.
    States(Option<States>),
}

/// The only state a member of a share group can be in: it waits for nobody.
const STABLE: i8 = 0;

impl Change {
    /// The record of this change in a group.
    pub(crate) fn to_record(&self, group: &Str) -> GroupRecord {
        let group_id = group.clone();
        match self {
            Self::Epoch(value) => GroupRecord::ShareGroupMetadata(
                ShareGroupMetadataKey { group_id },
                value.map(|it| ShareGroupMetadataValue { epoch: it.epoch, metadata_hash: it.metadata_hash }),
            ),
            Self::TargetEpoch(value) => GroupRecord::ShareGroupTargetAssignmentMetadata(
                ShareGroupTargetAssignmentMetadataKey { group_id },
                value.map(|value| ShareGroupTargetAssignmentMetadataValue {
                    assignment_epoch: value.epoch,
                    assignment_timestamp: value.timestamp.unwrap_or(0),
                }),
            ),
            Self::Subscription(member, value) => GroupRecord::ShareGroupMemberMetadata(
                ShareGroupMemberMetadataKey { group_id, member_id: member.clone() },
                value.as_ref().map(|member| ShareGroupMemberMetadataValue {
                    rack_id: member.rack_id.clone(),
                    client_id: member.client_id.clone(),
                    client_host: member.client_host.clone(),
                    subscribed_topic_names: member.topics.iter().cloned().collect(),
                }),
            ),
            Self::Target(member, value) => GroupRecord::ShareGroupTargetAssignmentMember(
                ShareGroupTargetAssignmentMemberKey { group_id, member_id: member.clone() },
                value.as_ref().map(|target| ShareGroupTargetAssignmentMemberValue {
                    topic_partitions: listed(target, |topic_id, partitions| TopicPartition {
                        topic_id,
                        partitions,
                    }),
                }),
            ),
            Self::Current(member, value) => GroupRecord::ShareGroupCurrentMemberAssignment(
                ShareGroupCurrentMemberAssignmentKey { group_id, member_id: member.clone() },
                value.as_ref().map(|current| ShareGroupCurrentMemberAssignmentValue {
                    member_epoch: current.epoch,
                    previous_member_epoch: current.previous_epoch,
                    state: STABLE,
                    assigned_partitions: listed(&current.assigned, |topic_id, partitions| TopicPartitions {
                        topic_id,
                        partitions,
                    }),
                }),
            ),
            Self::States(value) => GroupRecord::ShareGroupStatePartitionMetadata(
                ShareGroupStatePartitionMetadataKey { group_id },
                value.as_ref().map(ShareGroupStatePartitionMetadataValue::from),
            ),
        }
    }

    /// The group and its change in a record; `None` for other kinds of records.
    pub(crate) fn from_record(record: GroupRecord) -> Option<(Str, Self)> {
        Some(match record {
            GroupRecord::ShareGroupMetadata(key, value) => {
                let value = value.map(|value| GroupEpoch {
                    epoch: value.epoch.clamp(0, EPOCH_MAX),
                    metadata_hash: value.metadata_hash,
                });
                (key.group_id, Self::Epoch(value))
            }
            GroupRecord::ShareGroupTargetAssignmentMetadata(key, value) => {
                let value = value.map(|value| TargetEpoch {
                    epoch: value.assignment_epoch.clamp(0, EPOCH_MAX),
                    timestamp: Some(value.assignment_timestamp).filter(|at| *at > 0),
                });
                (key.group_id, Self::TargetEpoch(value))
            }
            GroupRecord::ShareGroupMemberMetadata(key, value) => {
                let value = value.map(|value| Subscription {
                    rack_id: value.rack_id,
                    client_id: value.client_id,
                    client_host: value.client_host,
                    topics: value.subscribed_topic_names.into_iter().collect(),
                });
                (key.group_id, Self::Subscription(key.member_id, value))
            }
            GroupRecord::ShareGroupTargetAssignmentMember(key, value) => {
                let target = value.map(|value| {
                    let topics = value.topic_partitions.into_iter();
                    topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect()
                });
                (key.group_id, Self::Target(key.member_id, target))
            }
            GroupRecord::ShareGroupCurrentMemberAssignment(key, value) => {
                let current = value.map(|value| Current {
                    epoch: value.member_epoch.clamp(0, EPOCH_MAX),
                    previous_epoch: value.previous_member_epoch,
                    assigned: {
                        let topics = value.assigned_partitions.into_iter();
                        topics.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect()
                    },
                });
                (key.group_id, Self::Current(key.member_id, current))
            }
            GroupRecord::ShareGroupStatePartitionMetadata(key, value) => {
                (key.group_id, Self::States(value.map(States::from)))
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
            Self::States(value) => value.is_none(),
        }
    }
}

fn listed<T>(assignment: &Assignment, topic: impl Fn(Uuid, Vec<i32>) -> T) -> Vec<T> {
    assignment.iter().map(|(id, partitions)| topic(*id, partitions.iter().copied().collect())).collect()
}

impl From<&States> for ShareGroupStatePartitionMetadataValue {
    fn from(states: &States) -> Self {
        let topics = |topics: &Topics| {
            let topic = |(id, (name, partitions)): (&Uuid, &(Str, SortedSet<i32>))| TopicPartitionsInfo {
                topic_id: *id,
                topic_name: name.clone(),
                partitions: partitions.iter().copied().collect(),
            };
            topics.iter().map(topic).collect()
        };
        let deleting = states.deleting.iter();
        Self {
            initializing_topics: topics(&states.initializing),
            initialized_topics: topics(&states.initialized),
            deleting_topics: deleting
                .map(|(topic_id, name)| TopicInfo { topic_id: *topic_id, topic_name: name.clone() })
                .collect(),
        }
    }
}

impl From<ShareGroupStatePartitionMetadataValue> for States {
    /// Whoever has written it: a partition stands in one place at most.
    fn from(value: ShareGroupStatePartitionMetadataValue) -> Self {
        let topics = |topics: Vec<TopicPartitionsInfo>| -> Topics {
            let topics = topics.into_iter();
            topics.map(|it| (it.topic_id, (it.topic_name, it.partitions.into_iter().collect()))).collect()
        };
        let mut states = Self {
            initializing: topics(value.initializing_topics),
            initialized: topics(value.initialized_topics),
            deleting: value.deleting_topics.into_iter().map(|it| (it.topic_id, it.topic_name)).collect(),
        };
        let Self { initializing, initialized, deleting } = &mut states;
        initializing.retain(|topic, (_, partitions)| {
            if let Some((_, done)) = initialized.get(topic) {
                partitions.retain(|partition| !done.contains(partition));
            }
            !partitions.is_empty() && !deleting.contains_key(topic)
        });
        states
    }
}
