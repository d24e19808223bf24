//! The records of a streams group, in Kafka's formats.

use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::group_records::streams_group_current_member_assignment_value::TaskIds as HeldIds;
use klamm_wire::group_records::streams_group_member_metadata_value::{Endpoint, KeyValue};
use klamm_wire::group_records::streams_group_metadata_value::LastAssignmentConfig;
use klamm_wire::group_records::streams_group_target_assignment_member_value::TaskIds as TargetIds;
use klamm_wire::group_records::{
    GroupRecord, StreamsGroupCurrentMemberAssignmentKey, StreamsGroupCurrentMemberAssignmentValue,
    StreamsGroupMemberMetadataKey, StreamsGroupMemberMetadataValue, StreamsGroupMetadataKey,
    StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMemberKey,
    StreamsGroupTargetAssignmentMemberValue, StreamsGroupTargetAssignmentMetadataKey,
    StreamsGroupTargetAssignmentMetadataValue, StreamsGroupTopologyKey, StreamsGroupTopologyValue,
};

use super::{Current, Facts, Role, State, Task, Tasks, grouped};
use crate::sorted::{SortedMap, SortedSet};

/// No group gets this far; a log that says so must not make the next epoch overflow.
const EPOCH_MAX: i32 = 2_000_000_000;

/// One change of a streams group. `None` stands for a tombstone.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Change {
    /// The group epoch; a tombstone ends the group.
    Epoch(Option<GroupEpoch>),
    /// The epoch of the targets, and the wall clock at which they were computed. Behind the targets themselves.
    TargetEpoch(Option<(i32, Option<i64>)>),
    /// A member, by id, and what it says; a tombstone ends the membership.
    Facts(Str, Option<Facts>),
    /// What a member should get to.
    Target(Str, Option<Tasks>),
    /// How far a member is.
    Current(Str, Option<Current>),
    Topology(Option<StreamsGroupTopologyValue>),
}

/// A group epoch, and what was known in it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct GroupEpoch {
    pub(crate) epoch: i32,
    pub(crate) metadata_hash: i64,
    pub(crate) validated_topology_epoch: i32,
    pub(crate) assignment_configs: SortedMap<Str, Str>,
}

impl Change {
    /// The record of this change in a group.
    pub(crate) fn to_record(&self, group: &Str) -> GroupRecord {
        let group_id = group.clone();
        match self {
            Self::Epoch(value) => GroupRecord::StreamsGroupMetadata(
                StreamsGroupMetadataKey { group_id },
                value.as_ref().map(|value| StreamsGroupMetadataValue {
                    epoch: value.epoch,
                    metadata_hash: value.metadata_hash,
                    validated_topology_epoch: value.validated_topology_epoch,
                    last_assignment_configs: Some(
                        pairs(&value.assignment_configs)
                            .map(|(key, value)| LastAssignmentConfig { key, value })
                            .collect(),
                    ),
                }),
            ),
            Self::TargetEpoch(value) => GroupRecord::StreamsGroupTargetAssignmentMetadata(
                StreamsGroupTargetAssignmentMetadataKey { group_id },
                value.map(|(assignment_epoch, timestamp)| StreamsGroupTargetAssignmentMetadataValue {
                    assignment_epoch,
                    assignment_timestamp: timestamp.unwrap_or(0),
                }),
            ),
            Self::Facts(member, value) => GroupRecord::StreamsGroupMemberMetadata(
                StreamsGroupMemberMetadataKey { group_id, member_id: member.clone() },
                value.as_ref().map(StreamsGroupMemberMetadataValue::from),
            ),
            Self::Target(member, value) => GroupRecord::StreamsGroupTargetAssignmentMember(
                StreamsGroupTargetAssignmentMemberKey { group_id, member_id: member.clone() },
                value.as_ref().map(|target| StreamsGroupTargetAssignmentMemberValue {
                    active_tasks: target_ids(target, Role::Active),
                    standby_tasks: target_ids(target, Role::Standby),
                    warmup_tasks: target_ids(target, Role::Warmup),
                }),
            ),
            Self::Current(member, value) => GroupRecord::StreamsGroupCurrentMemberAssignment(
                StreamsGroupCurrentMemberAssignmentKey { group_id, member_id: member.clone() },
                value.as_ref().map(StreamsGroupCurrentMemberAssignmentValue::from),
            ),
            Self::Topology(value) => {
                GroupRecord::StreamsGroupTopology(StreamsGroupTopologyKey { group_id }, value.clone())
            }
        }
    }

    /// The group and its change in a record.
    ///
    /// # Errors
    /// The record, where it is of another kind.
    pub(crate) fn from_record(record: GroupRecord) -> Result<(Str, Self), GroupRecord> {
        Ok(match record {
            GroupRecord::StreamsGroupMetadata(key, value) => {
                let value = value.map(|value| GroupEpoch {
                    epoch: value.epoch.clamp(0, EPOCH_MAX),
                    metadata_hash: value.metadata_hash,
                    validated_topology_epoch: value.validated_topology_epoch,
                    assignment_configs: value
                        .last_assignment_configs
                        .unwrap_or_default()
                        .into_iter()
                        .map(|config| (config.key, config.value))
                        .collect(),
                });
                (key.group_id, Self::Epoch(value))
            }
            GroupRecord::StreamsGroupTargetAssignmentMetadata(key, value) => {
                let value = value.map(|value| {
                    let timestamp = Some(value.assignment_timestamp).filter(|at| *at > 0);
                    (value.assignment_epoch.clamp(0, EPOCH_MAX), timestamp)
                });
                (key.group_id, Self::TargetEpoch(value))
            }
            GroupRecord::StreamsGroupMemberMetadata(key, value) => {
                (key.group_id, Self::Facts(key.member_id, value.map(Facts::from)))
            }
            GroupRecord::StreamsGroupTargetAssignmentMember(key, value) => {
                let tasks = |ids: Vec<TargetIds>| -> SortedSet<Task> {
                    ids.into_iter().flat_map(|ids| tasks(&ids.subtopology_id, ids.partitions)).collect()
                };
                let value = value.map(|value| {
                    Tasks([tasks(value.active_tasks), tasks(value.standby_tasks), tasks(value.warmup_tasks)])
                });
                (key.group_id, Self::Target(key.member_id, value))
            }
            GroupRecord::StreamsGroupCurrentMemberAssignment(key, value) => {
                (key.group_id, Self::Current(key.member_id, value.map(Current::from)))
            }
            GroupRecord::StreamsGroupTopology(key, value) => (key.group_id, Self::Topology(value)),
            other => return Err(other),
        })
    }

    /// Whether it ends something.
    pub(crate) fn is_tombstone(&self) -> bool {
        match self {
            Self::Epoch(value) => value.is_none(),
            Self::TargetEpoch(value) => value.is_none(),
            Self::Facts(_, value) => value.is_none(),
            Self::Target(_, value) => value.is_none(),
            Self::Current(_, value) => value.is_none(),
            Self::Topology(value) => value.is_none(),
        }
    }
}

fn pairs(map: &SortedMap<Str, Str>) -> impl Iterator<Item = (Str, Str)> + '_ {
    map.iter().map(|(key, value)| (key.clone(), value.clone()))
}

fn tasks(subtopology: &Str, partitions: Vec<i32>) -> Vec<Task> {
    partitions.into_iter().map(|partition| (subtopology.clone(), partition)).collect()
}

fn target_ids(target: &Tasks, role: Role) -> Vec<TargetIds> {
    let grouped = grouped(target.of(role)).into_iter();
    grouped.map(|(subtopology_id, partitions)| TargetIds { subtopology_id, partitions }).collect()
}

impl From<&Facts> for StreamsGroupMemberMetadataValue {
    fn from(facts: &Facts) -> Self {
        let endpoint = facts.user_endpoint.clone();
        Self {
            instance_id: None,
            rack_id: facts.rack_id.clone(),
            client_id: facts.client_id.clone(),
            client_host: facts.client_host.clone(),
            rebalance_timeout_ms: facts.rebalance_timeout_ms,
            topology_epoch: facts.topology_epoch,
            process_id: facts.process_id.clone(),
            user_endpoint: endpoint.map(|(host, port)| Endpoint { host, port }),
            client_tags: pairs(&facts.client_tags).map(|(key, value)| KeyValue { key, value }).collect(),
        }
    }
}

impl From<StreamsGroupMemberMetadataValue> for Facts {
    fn from(value: StreamsGroupMemberMetadataValue) -> Self {
        Self {
            rack_id: value.rack_id,
            client_id: value.client_id,
            client_host: value.client_host,
            rebalance_timeout_ms: value.rebalance_timeout_ms,
            topology_epoch: value.topology_epoch,
            process_id: value.process_id,
            user_endpoint: value.user_endpoint.map(|endpoint| (endpoint.host, endpoint.port)),
            client_tags: value.client_tags.into_iter().map(|tag| (tag.key, tag.value)).collect(),
        }
    }
}

impl Current {
    fn held_ids(&self, held: &Tasks, role: Role) -> Vec<HeldIds> {
        let ids = |(subtopology_id, partitions): (Str, Vec<i32>)| {
            let since = |partition: &i32| self.since.get(&(subtopology_id.clone(), *partition)).copied();
            // Only active tasks have epochs.
            let epochs = (role == Role::Active)
                .then(|| partitions.iter().map(|it| since(it).unwrap_or(self.epoch)).collect());
            HeldIds { subtopology_id: subtopology_id.clone(), partitions, assignment_epochs: epochs }
        };
        grouped(held.of(role)).into_iter().map(ids).collect()
    }

    /// Takes tasks out of a record, with the epochs of those that are active.
    fn take_in(&mut self, ids: Vec<HeldIds>, role: Role) -> SortedSet<Task> {
        let mut taken = SortedSet::new();
        for HeldIds { subtopology_id, partitions, assignment_epochs } in ids {
            let epochs = assignment_epochs.unwrap_or_default();
            for (index, partition) in partitions.into_iter().enumerate() {
                let task = (subtopology_id.clone(), partition);
                if role == Role::Active {
                    let since = epochs.get(index).copied().unwrap_or(self.epoch);
                    self.since.insert(task.clone(), since);
                }
                taken.insert(task);
            }
        }
        taken
    }
}

impl From<&Current> for StreamsGroupCurrentMemberAssignmentValue {
    fn from(current: &Current) -> Self {
        Self {
            member_epoch: current.epoch,
            previous_member_epoch: current.previous_epoch,
            state: current.state as i8,
            active_tasks: current.held_ids(&current.assigned, Role::Active),
            standby_tasks: current.held_ids(&current.assigned, Role::Standby),
            warmup_tasks: current.held_ids(&current.assigned, Role::Warmup),
            active_tasks_pending_revocation: current.held_ids(&current.revoking, Role::Active),
            standby_tasks_pending_revocation: current.held_ids(&current.revoking, Role::Standby),
            warmup_tasks_pending_revocation: current.held_ids(&current.revoking, Role::Warmup),
        }
    }
}

impl From<StreamsGroupCurrentMemberAssignmentValue> for Current {
    fn from(value: StreamsGroupCurrentMemberAssignmentValue) -> Self {
        let states = [State::Stable, State::Unrevoked, State::Unreleased];
        let mut current = Self {
            epoch: value.member_epoch.min(EPOCH_MAX),
            previous_epoch: value.previous_member_epoch,
            state: states.into_iter().find(|state| *state as i8 == value.state).unwrap_or(State::Unknown),
            ..Self::default()
        };
        current.assigned = Tasks([
            current.take_in(value.active_tasks, Role::Active),
            current.take_in(value.standby_tasks, Role::Standby),
            current.take_in(value.warmup_tasks, Role::Warmup),
        ]);
        let mut revoking = Tasks([
            current.take_in(value.active_tasks_pending_revocation, Role::Active),
            current.take_in(value.standby_tasks_pending_revocation, Role::Standby),
            current.take_in(value.warmup_tasks_pending_revocation, Role::Warmup),
        ]);
        for role in Role::ALL {
            revoking.of_mut(role).retain(|task| !current.assigned.of(role).contains(task));
        }
        current.revoking = revoking;
        current
    }
}
