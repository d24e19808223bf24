//! Share groups (KIP-932): members that work on the same partitions side by side.
//!
//! Members come, go on and leave as in the consumer protocol, with the same three epochs. What differs:
//! - a partition may be given to many members, so nobody has to let go of anything first: a member is where its target
//!   is with its next heartbeat;
//! - how far the group is in a partition is no committed offset. The partition's leader knows, and keeps it with the
//!   share coordinator (`core/src/share`). A partition is given to members only when its state is there.
//!
//! | where a partition is | in the record | leaves it when |
//! |---|---|---|
//! | unknown | nowhere | a member subscribes to its topic |
//! | initializing | `initializing` | the share coordinator has answered that its state is there |
//! | initialized | `initialized` | its topic or the group is deleted, or an administrator deletes its offsets |
//! | deleting | `deleting`, by topic | the share coordinator has answered that its state is gone |
//!
//! Invariants, asserted by [`ShareGroup::check`]:
//! - a member's epoch is never above the assignment epoch, nor that above the group epoch;
//! - a partition is in one of the three sets at most.
//!
//! Source: KIP-932. Kafka: `ShareGroup`, `GroupMetadataManager.shareGroupHeartbeat`.

mod admin;
mod assignor;
mod heartbeat;
mod records;
mod states;

use klamm_wire::{Str, Uuid};

use crate::group::consumer::Assignment;
use crate::image::MetadataImage;
use crate::sorted::{SortedMap, SortedSet};

pub(crate) use admin::{DescribeShares, undescribed_shares};
pub(crate) use heartbeat::{ShareHeartbeat, share_heartbeat_refusal};
pub(crate) use records::Change;
pub(crate) use states::{StateChange, Wanted, delete_share_offsets_refusal};

/// What the records of a group add up to. See the module for what holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ShareGroup {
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
    /// What of the group's state lies with the share coordinator.
    pub(crate) states: States,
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
    pub(crate) rack_id: Option<Str>,
    pub(crate) client_id: Str,
    pub(crate) client_host: Str,
    pub(crate) topics: SortedSet<Str>,
}

/// How far a member is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Current {
    pub(crate) epoch: i32,
    /// The epoch before: a member that did not get the last answer still believes in it.
    pub(crate) previous_epoch: i32,
    /// What it may fetch.
    pub(crate) assigned: Assignment,
}

/// Partitions by where their state is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct States {
    /// The share coordinator is asked to begin them.
    pub(crate) initializing: Topics,
    /// They can be given to members.
    pub(crate) initialized: Topics,
    /// Topics whose state the share coordinator is asked to forget, with their names.
    pub(crate) deleting: SortedMap<Uuid, Str>,
}

/// Partitions by topic, with the topic's name.
pub(crate) type Topics = SortedMap<Uuid, (Str, SortedSet<i32>)>;

impl ShareGroup {
    /// Changes the group by one record.
    ///
    /// A compacted log that has lost its end may lack the epoch that others of its records are of: it has begun all the same.
    pub(crate) fn apply(&mut self, change: &Change) {
        match change {
            Change::Epoch(value) => {
                let value = value.unwrap_or_default();
                (self.epoch, self.metadata_hash) = (value.epoch, value.metadata_hash);
            }
            Change::TargetEpoch(value) => {
                let value = value.unwrap_or_default();
                (self.assignment_epoch, self.assignment_timestamp) = (value.epoch, value.timestamp);
                self.epoch = self.epoch.max(value.epoch);
            }
            Change::Subscription(id, Some(subscription)) => {
                self.members.entry(id.clone()).or_default().subscription = subscription.clone();
            }
            Change::Subscription(id, None) => drop(self.members.remove(id)),
            Change::Target(id, Some(target)) => drop(self.targets.insert(id.clone(), target.clone())),
            Change::Target(id, None) => drop(self.targets.remove(id)),
            Change::Current(id, current) => {
                if let Some(member) = self.members.get_mut(id) {
                    member.current = current.clone().unwrap_or_default();
                    self.assignment_epoch = self.assignment_epoch.max(member.current.epoch);
                    self.epoch = self.epoch.max(member.current.epoch);
                }
            }
            Change::States(states) => self.states = states.clone().unwrap_or_default(),
        }
    }

    /// The state as clients know it.
    pub(crate) fn state_name(&self) -> &'static str {
        if self.members.is_empty() { "Empty" } else { "Stable" }
    }

    /// Every topic there is that any member subscribes to, with how many partitions it has.
    fn subscribed(&self, image: &MetadataImage) -> Topics {
        let names: SortedSet<&Str> =
            self.members.values().flat_map(|member| &member.subscription.topics).collect();
        let topics = names.into_iter().filter_map(|name| image.topic(name));
        topics
            .map(|topic| (topic.id, (topic.name.clone(), topic.partitions.keys().copied().collect())))
            .collect()
    }

    /// Checks what must hold after every change; costs as much as the group is large.
    pub(crate) fn check(&self) {
        assert!(
            self.assignment_epoch <= self.epoch,
            "the target assignment is for a later epoch than the group is in"
        );
        for (id, member) in &self.members {
            assert!(
                member.current.epoch <= self.assignment_epoch,
                "member {id} has a later epoch than the target assignment"
            );
        }
        let States { initializing, initialized, deleting } = &self.states;
        for (topic, (_, partitions)) in initializing {
            let other = initialized.get(topic).map(|(_, partitions)| partitions);
            assert!(
                other.is_none_or(|other| other.is_disjoint(partitions)),
                "partitions of topic {topic} are initializing and initialized at once"
            );
            assert!(!deleting.contains_key(topic), "topic {topic} is initialized and being deleted at once");
        }
    }
}
