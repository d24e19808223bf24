//! Groups of Kafka Streams (KIP-1071): the coordinator knows the topology and assigns tasks.
//!
//! The first member brings the topology: subtopologies, each with the topics that it reads and those that are made for it.
//! The coordinator decides how many partitions those need, has them created, and gives out tasks, one for each partition that
//! a subtopology reads. Epochs mean what they mean in groups of the consumer protocol (`group/consumer/`), and members are
//! moved in the same way: they give up first, and take what is free then.
//!
//! A task is active with one member. Others may keep a copy of its state as a standby, but not in the same process.
//!
//! Invariants, asserted by [`StreamsGroup::check`] and where a member is moved:
//! - a task is active with one member at most, whether it works on it or has yet to give it up;
//! - a member's epoch is never above the assignment epoch, nor that above the group epoch.
//!
//! Source: KIP-1071. Kafka: `StreamsGroup`, `GroupMetadataManager.streamsGroupHeartbeat`.

mod admin;
mod assignor;
#[cfg(test)]
mod assignor_tests;
mod commit;
mod heartbeat;
mod leave;
mod reconcile;
mod records;
mod topology;
#[cfg(test)]
mod topology_tests;
mod turn;

use crate::sorted::{SortedMap, SortedSet};

use klamm_wire::Str;
use klamm_wire::group_records::StreamsGroupTopologyValue as Topology;

pub(crate) use admin::{DescribeStreams, undescribed_streams};
pub(crate) use heartbeat::{Heard, Heartbeat, heartbeat_refusal};
pub(crate) use records::Change;

/// Before anything has happened.
const FIRST_EPOCH: i32 = 1;

/// One partition of what a subtopology reads: the subtopology, and the partition.
pub(crate) type Task = (Str, i32);

/// What a member does with a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    /// It works on it.
    Active = 0,
    /// It keeps a copy of its state.
    Standby = 1,
    /// It makes itself a copy of its state, to work on it later. No assignor asks for that yet.
    Warmup = 2,
}

impl Role {
    const ALL: [Self; 3] = [Self::Active, Self::Standby, Self::Warmup];
}

/// Tasks by [`Role`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Tasks([SortedSet<Task>; 3]);

impl Tasks {
    fn of(&self, role: Role) -> &SortedSet<Task> {
        &self.0[role as usize]
    }

    fn of_mut(&mut self, role: Role) -> &mut SortedSet<Task> {
        &mut self.0[role as usize]
    }

    fn is_empty(&self) -> bool {
        self.0.iter().all(SortedSet::is_empty)
    }

    /// Whether any task stands in both, in the same role.
    fn meets(&self, other: &Self) -> bool {
        Role::ALL.into_iter().any(|role| !self.of(role).is_disjoint(other.of(role)))
    }

    fn is_subset(&self, other: &Self) -> bool {
        Role::ALL.into_iter().all(|role| self.of(role).is_subset(other.of(role)))
    }
}

/// Tasks as messages and records have them: partitions by subtopology.
fn grouped(tasks: &SortedSet<Task>) -> SortedMap<Str, alloc::vec::Vec<i32>> {
    let mut grouped: SortedMap<Str, alloc::vec::Vec<i32>> = SortedMap::new();
    for (subtopology, partition) in tasks {
        grouped.entry(subtopology.clone()).or_default().push(*partition);
    }
    grouped
}

/// What the records of a group add up to. See the module for what holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct StreamsGroup {
    pub(crate) epoch: i32,
    /// Of the topics that the topology needs, in the group epoch.
    metadata_hash: i64,
    /// The epoch of the topology for which all topics were there; -1 for none.
    validated_topology_epoch: i32,
    /// The settings that the assignor had last.
    assignment_configs: SortedMap<Str, Str>,
    pub(crate) assignment_epoch: i32,
    /// Wall clock at which the targets were computed, in milliseconds.
    assignment_timestamp: Option<i64>,
    pub(crate) members: SortedMap<Str, Member>,
    targets: SortedMap<Str, Tasks>,
    topology: Option<Topology>,
}

impl Default for StreamsGroup {
    fn default() -> Self {
        Self {
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            validated_topology_epoch: -1,
            assignment_configs: SortedMap::new(),
            assignment_epoch: FIRST_EPOCH,
            assignment_timestamp: None,
            members: SortedMap::new(),
            targets: SortedMap::new(),
            topology: None,
        }
    }
}

/// A member: one thread of a process, what it has said, and how far it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Member {
    pub(crate) facts: Facts,
    pub(crate) current: Current,
}

/// What a member has said about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Facts {
    pub(crate) rack_id: Option<Str>,
    pub(crate) client_id: Str,
    pub(crate) client_host: Str,
    /// How long it may take to give tasks up, in milliseconds.
    pub(crate) rebalance_timeout_ms: i32,
    /// Of the topology that it runs.
    pub(crate) topology_epoch: i32,
    /// Members of one process share its disk.
    pub(crate) process_id: Str,
    /// Where others may ask for its state: host and port.
    pub(crate) user_endpoint: Option<(Str, u16)>,
    pub(crate) client_tags: SortedMap<Str, Str>,
}

/// How far a member is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Current {
    pub(crate) epoch: i32,
    /// The epoch before: a member that did not get the last answer still believes in it.
    pub(crate) previous_epoch: i32,
    pub(crate) state: State,
    pub(crate) assigned: Tasks,
    /// What it has to give up.
    pub(crate) revoking: Tasks,
    /// The epoch in which it got each task that is active with it.
    pub(crate) since: SortedMap<Task, i32>,
}

/// What a member waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum State {
    /// Nothing: it has what its target holds.
    #[default]
    Stable = 0,
    /// It has to give up tasks first.
    Unrevoked = 1,
    /// Others have to give up tasks of its target.
    Unreleased = 2,
    /// A state that only a later version knows.
    Unknown = 127,
}

/// What the coordinator knows of a group besides its records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SoftStreams {
    /// Grows whenever a member with an endpoint has other tasks.
    endpoint_epoch: i32,
    /// Who has asked for the end of the whole application.
    shutdown: Option<Str>,
}

impl Current {
    fn is_reconciled_to(&self, assignment_epoch: i32) -> bool {
        self.state == State::Stable && self.epoch == assignment_epoch
    }

    /// Everything that is active with it.
    fn active(&self) -> impl Iterator<Item = &Task> {
        self.assigned.of(Role::Active).iter().chain(self.revoking.of(Role::Active))
    }
}

impl StreamsGroup {
    /// The topics that its members read records from.
    pub(crate) fn sources(&self) -> SortedSet<Str> {
        self.topology.as_ref().map(topology::read_topics).unwrap_or_default()
    }

    /// Changes the group by one record.
    ///
    /// A compacted log that has lost its end may lack the epoch that its assignment is of: it has begun all the same.
    pub(crate) fn apply(&mut self, change: &Change) {
        match change {
            Change::Epoch(value) => {
                let value = value.as_ref().expect("the tombstone of a group is handled before");
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
                self.validated_topology_epoch = value.validated_topology_epoch;
                self.assignment_configs = value.assignment_configs.clone();
            }
            Change::TargetEpoch(value) => {
                self.assignment_epoch = value.as_ref().map_or(FIRST_EPOCH, |value| value.0);
                self.assignment_timestamp = value.as_ref().and_then(|value| value.1);
                self.epoch = self.epoch.max(self.assignment_epoch);
            }
            Change::Facts(member, Some(facts)) => {
                self.members.entry(member.clone()).or_default().facts = facts.clone();
            }
            Change::Facts(member, None) => {
                self.members.remove(member);
            }
            Change::Target(member, Some(target)) => {
                self.targets.insert(member.clone(), target.clone());
            }
            Change::Target(member, None) => {
                self.targets.remove(member);
            }
            Change::Current(member, Some(current)) => self.move_member(member, current),
            Change::Current(member, None) => {
                if let Some(member) = self.members.get_mut(member) {
                    member.current = Current::default();
                }
            }
            Change::Topology(topology) => self.topology.clone_from(topology),
        }
    }

    /// A member is this far now. A task that a log gives to two members belongs to the one it names last.
    fn move_member(&mut self, id: &Str, current: &Current) {
        for (other, member) in &mut self.members {
            if other != id {
                for task in current.active() {
                    member.current.assigned.of_mut(Role::Active).remove(task);
                    member.current.revoking.of_mut(Role::Active).remove(task);
                    member.current.since.remove(task);
                }
            }
        }
        self.members.entry(id.clone()).or_default().current = current.clone();
    }

    /// The state as clients know it.
    pub(crate) fn state_name(&self) -> &'static str {
        let is_ready =
            self.topology.as_ref().is_some_and(|topology| topology.epoch == self.validated_topology_epoch);
        if self.members.is_empty() {
            "Empty"
        } else if !is_ready {
            "NotReady"
        } else if self.epoch > self.assignment_epoch {
            "Assigning"
        } else if self.members.values().all(|it| it.current.is_reconciled_to(self.assignment_epoch)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Whether any member may be consuming the topic.
    pub(crate) fn is_subscribed(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.readers(topic).next().is_some()
    }

    /// The subtopologies that read a topic.
    fn readers<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = &'a Str> + 'a {
        let subtopologies = self.topology.iter().flat_map(|topology| &topology.subtopologies);
        let reads = move |it: &&klamm_wire::group_records::streams_group_topology_value::Subtopology| {
            it.source_topics.iter().any(|source| **source == *topic)
                || it.repartition_source_topics.iter().any(|source| *source.name == *topic)
        };
        subtopologies.filter(reads).map(|it| &it.subtopology_id)
    }

    /// Checks what must hold after every change; costs as much as its members have.
    pub(crate) fn check(&self) {
        let mut active = SortedSet::new();
        for (id, member) in &self.members {
            for task in member.current.active() {
                assert!(active.insert(task), "task {task:?} is active on a second member, {id}");
                assert!(
                    member.current.since.contains_key(task),
                    "task {task:?} of member {id} has no assignment epoch"
                );
            }
        }
    }
}
