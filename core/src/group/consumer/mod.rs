//! Groups of the consumer protocol (KIP-848): the coordinator assigns, members are moved one by one.
//!
//! | epoch | counts | written |
//! |---|---|---|
//! | group epoch | changes of members, subscriptions or the topics subscribed to | when one of them changes |
//! | assignment epoch | target assignments: the group epoch for which the target was computed | with the target |
//! | member epoch | how far a member is: the assignment epoch of the target it has been moved to | when it gets there |
//!
//! A member is moved by its heartbeats. It first gives up what its target does not hold, and says so by the
//! partitions it still owns; then it takes the target's epoch and what of its target is free; the rest follows as
//! others let go of it. So no two members ever hold a partition, and nobody waits for the slowest one.
//!
//! Everything a group knows is in its records, so that a coordinator that takes over goes on exactly where the one
//! before has stopped. Only deadlines are soft: a member's session, and the time it has to give partitions up.
//!
//! Invariants, asserted by [`ConsumerGroup::check`] and where a member is moved:
//! - a partition is held by one member at most, whether it consumes it or has yet to give it up;
//! - a member's epoch is never above the assignment epoch, nor that above the group epoch;
//! - each instance id stands for one member.
//!
//! Members of the classic protocol may share such a group while its clients are changed one by one: see `classic.rs` for
//! how they are served, and `convert.rs` for how a group with members changes its protocol.
//!
//! Source: KIP-848. Kafka: `ConsumerGroup`, `GroupMetadataManager.consumerGroupHeartbeat`.

mod admin;
mod assignor;
#[cfg(test)]
mod assignor_tests;
mod classic;
mod commit;
mod convert;
mod heartbeat;
mod leave;
mod pattern;
mod reconcile;
mod records;
mod target;
mod turn;

use alloc::vec::Vec;

use klamm_wire::{Str, Uuid};

use crate::config::GroupConfig;
use crate::group::classic::Protocol;
use crate::sorted::{SortedMap, SortedSet};
use crate::types::Offset;

pub(crate) use admin::{DescribeConsumers, undescribed_consumers};
pub(crate) use assignor::{Candidate, uniform};
pub(crate) use heartbeat::{Heartbeat, heartbeat_refusal};
pub(crate) use pattern::compile_for_ids;
pub use pattern::topic_pattern_fault;
pub(crate) use records::{Change, EPOCH_MAX, GroupEpoch, TargetEpoch};

/// In a heartbeat: the member joins, or joins again with nothing.
const JOINS: i32 = 0;
/// In a heartbeat: the member leaves.
const LEAVES: i32 = -1;
/// In a heartbeat: a static member stops and means to be back within its session. Also the epoch of one that did.
const LEAVES_FOR_NOW: i32 = -2;

/// Partitions by topic.
pub(crate) type Assignment = SortedMap<Uuid, SortedSet<i32>>;
/// Partitions that a member holds by topic, each with the epoch in which it got it.
pub(crate) type Held = SortedMap<Uuid, SortedMap<i32, i32>>;

/// What the records of a group add up to. See the module for what holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ConsumerGroup {
    /// The group epoch; 0 for a group that has just come into being.
    pub(crate) epoch: i32,
    /// Of the topics subscribed to, in the group epoch.
    pub(crate) metadata_hash: i64,
    /// The group epoch that the targets are for.
    pub(crate) assignment_epoch: i32,
    /// Wall clock at which the targets were computed, in milliseconds.
    pub(crate) assignment_timestamp: Option<i64>,
    pub(crate) members: SortedMap<Str, Member>,
    /// What each member should get to; who is not here should get nothing.
    targets: SortedMap<Str, Assignment>,
    /// Regular expressions of members, and the topics they stand for.
    regexes: SortedMap<Str, Resolved>,
    /// Member ids by instance id.
    instances: SortedMap<Str, Str>,
    /// Who holds a partition. Follows from what the members hold.
    holders: SortedMap<(Uuid, i32), Str>,
}

/// A member: what it wants, and how far it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Member {
    pub(crate) subscription: Subscription,
    pub(crate) current: Current,
}

/// What a member has said about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Subscription {
    /// Set for static members.
    pub(crate) instance_id: Option<Str>,
    pub(crate) rack_id: Option<Str>,
    pub(crate) client_id: Str,
    pub(crate) client_host: Str,
    pub(crate) topics: SortedSet<Str>,
    /// Further topics, those that match; never empty.
    pub(crate) regex: Option<Str>,
    /// How long it may take to give partitions up, in milliseconds.
    pub(crate) rebalance_timeout_ms: i32,
    /// The assignor it would like best.
    pub(crate) assignor: Option<Str>,
    /// Set for a member that speaks the classic protocol.
    pub(crate) classic: Option<Classic>,
}

/// What a member of the classic protocol has said besides.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Classic {
    pub(crate) session_timeout_ms: i32,
    /// By preference, best first; never empty.
    pub(crate) protocols: Vec<Protocol>,
}

/// How far a member is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Current {
    /// The member epoch; -2 for a static member that has stopped and may be back.
    pub(crate) epoch: i32,
    /// The epoch before: a member that did not get the last answer still believes in it.
    pub(crate) previous_epoch: i32,
    pub(crate) state: State,
    /// What it may consume.
    pub(crate) assigned: Held,
    /// What it has to give up.
    pub(crate) revoking: Held,
}

/// What a member waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum State {
    /// Nothing: it has what its target holds.
    #[default]
    Stable = 0,
    /// It has to give up partitions first.
    Unrevoked = 1,
    /// Others have to give up partitions of its target.
    Unreleased = 2,
    /// A state that only a later version knows.
    Unknown = 127,
}

impl Member {
    /// How long it may be silent: members of the classic protocol say so themselves.
    fn session_ms(&self, config: &GroupConfig) -> i64 {
        let own = self.subscription.classic.as_ref().map(|classic| classic.session_timeout_ms);
        i64::from(own.unwrap_or(config.session_timeout_ms))
    }
}

/// What a regular expression stands for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Resolved {
    pub(crate) topics: SortedSet<Str>,
    /// Offset of the metadata log at which the topics were looked at.
    pub(crate) version: Offset,
    /// Wall clock of that, in milliseconds.
    pub(crate) timestamp: i64,
}

/// The partitions in what is held, in order.
fn partitions(held: &Held) -> impl Iterator<Item = (Uuid, i32)> + '_ {
    held.iter().flat_map(|(topic, partitions)| partitions.keys().map(|partition| (*topic, *partition)))
}

impl Current {
    /// Everything it holds.
    pub(crate) fn held(&self) -> impl Iterator<Item = (Uuid, i32)> + '_ {
        partitions(&self.assigned).chain(partitions(&self.revoking))
    }

    /// The epoch in which it got a partition, if it holds it.
    fn holds_since(&self, topic: Uuid, partition: i32) -> Option<i32> {
        let mut held = [&self.assigned, &self.revoking].into_iter();
        held.find_map(|held| held.get(&topic)?.get(&partition).copied())
    }

    /// Whether it has reached the target of this epoch.
    fn is_reconciled_to(&self, assignment_epoch: i32) -> bool {
        self.state == State::Stable && self.epoch == assignment_epoch
    }
}

impl ConsumerGroup {
    /// Changes the group by one record.
    ///
    /// A compacted log that has lost its end may lack the epoch that its assignment is of: it has begun all the same.
    pub(crate) fn apply(&mut self, change: &Change) {
        match change {
            Change::Epoch(value) => {
                let value = value.as_ref().expect("the tombstone of a group is handled before");
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
            }
            Change::TargetEpoch(value) => {
                self.assignment_epoch = value.as_ref().map_or(0, |value| value.epoch);
                self.assignment_timestamp = value.as_ref().and_then(|value| value.timestamp);
                self.epoch = self.epoch.max(self.assignment_epoch);
            }
            Change::Subscription(member, Some(subscription)) => self.subscribe(member, subscription),
            Change::Subscription(member, None) => self.forget_member(member),
            Change::Target(member, Some(target)) => {
                self.targets.insert(member.clone(), target.clone());
            }
            Change::Target(member, None) => {
                self.targets.remove(member);
            }
            Change::Current(member, Some(current)) => self.move_member(member, current),
            Change::Current(member, None) => {
                if self.members.contains_key(member) {
                    // Kafka keeps such a member as one that has left, until the next record takes it away.
                    let left = Current { epoch: LEAVES, previous_epoch: LEAVES, ..Current::default() };
                    self.move_member(member, &left);
                }
            }
            Change::Regex(pattern, Some(resolved)) => {
                self.regexes.insert(pattern.clone(), resolved.clone());
            }
            Change::Regex(pattern, None) => {
                self.regexes.remove(pattern);
            }
        }
    }

    fn subscribe(&mut self, id: &Str, subscription: &Subscription) {
        let member = self.members.entry(id.clone()).or_default();
        let before = core::mem::replace(&mut member.subscription, subscription.clone());
        self.forget_instance(id, before.instance_id.as_ref());
        if let Some(instance) = &subscription.instance_id {
            self.instances.insert(instance.clone(), id.clone());
        }
    }

    fn forget_instance(&mut self, id: &Str, instance: Option<&Str>) {
        if let Some(instance) = instance
            && self.instances.get(instance) == Some(id)
        {
            self.instances.remove(instance);
        }
    }

    fn forget_member(&mut self, id: &Str) {
        let Some(member) = self.members.remove(id) else { return };
        self.forget_instance(id, member.subscription.instance_id.as_ref());
        for partition in member.current.held() {
            self.holders.remove(&partition);
        }
    }

    /// A member is this far now. What a log gives to two members belongs to the one it names last.
    fn move_member(&mut self, id: &Str, current: &Current) {
        let member = self.members.entry(id.clone()).or_default();
        for partition in member.current.held() {
            self.holders.remove(&partition);
        }
        member.current = current.clone();
        for (topic, partition) in current.held() {
            let Some(other) = self.holders.insert((topic, partition), id.clone()) else { continue };
            if let Some(other) = self.members.get_mut(&other).filter(|_| other != *id) {
                take(&mut other.current.assigned, topic, partition);
                take(&mut other.current.revoking, topic, partition);
            }
        }
    }

    /// Who holds a partition.
    fn holder(&self, topic: Uuid, partition: i32) -> Option<&Str> {
        self.holders.get(&(topic, partition))
    }

    /// The state as clients know it.
    pub(crate) fn state_name(&self) -> &'static str {
        let reconciled = |member: &Member| member.current.is_reconciled_to(self.assignment_epoch);
        if self.members.is_empty() {
            "Empty"
        } else if self.epoch > self.assignment_epoch {
            "Assigning"
        } else if self.members.values().all(reconciled) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Whether every member speaks the classic protocol.
    fn is_all_classic(&self) -> bool {
        self.members.values().all(|member| member.subscription.classic.is_some())
    }

    /// Whether any member may be consuming the topic.
    pub(crate) fn is_subscribed(&self, topic: &str) -> bool {
        self.members.values().any(|member| {
            let regex = member.subscription.regex.as_ref().and_then(|regex| self.regexes.get(regex));
            member.subscription.topics.contains(topic)
                || regex.is_some_and(|resolved| resolved.topics.contains(topic))
        })
    }

    /// Checks what must hold after every change; costs as much as its members hold.
    pub(crate) fn check(&self) {
        let held = self.members.values().map(|member| member.current.held().count());
        assert_eq!(
            held.sum::<usize>(),
            self.holders.len(),
            "the table of partition owners does not match what members hold"
        );
        for (id, member) in &self.members {
            for (topic, partition) in member.current.held() {
                assert_eq!(
                    self.holder(topic, partition),
                    Some(id),
                    "{topic}-{partition} is held by a member that is not its recorded owner"
                );
            }
        }
        for (instance, id) in &self.instances {
            let member = self.members.get(id).expect("every group.instance.id belongs to a member");
            assert_eq!(member.subscription.instance_id.as_ref(), Some(instance));
        }
    }
}

/// Takes a partition out of what is held.
fn take(held: &mut Held, topic: Uuid, partition: i32) {
    if let Some(partitions) = held.get_mut(&topic) {
        partitions.remove(&partition);
        if partitions.is_empty() {
            held.remove(&topic);
        }
    }
}
