//! The consumer in a classic group: the `consumer` protocol, and what a rebalance does to the partitions.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::{ApiKey, Str};

use super::assignor::{Assignment, Assignor, Member, withhold_moves};
use super::group::Group;
use super::protocol::{
    PROTOCOL_TYPE, decode_assignment, decode_subscriber, decode_subscription, encode_assignment,
    encode_sticky, encode_subscription,
};
use super::{Consumer, Effects, PartitionAssignor};
use crate::Metadata;
use crate::group::classic::{Change, Membership};
use crate::group::{Assignments, Generation, JoinedGroup, Protocol};
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Now;
use klamm_common::types::TopicPartition;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ConsumerProtocol {
    pub(super) custom: Vec<Arc<dyn PartitionAssignor>>,
    pub(super) assignors: Vec<Assignor>,
    pub(super) rack: Option<Str>,
    pub(super) topics: SortedSet<Str>,
    /// The last assignment, which sticky strategies try to keep.
    pub(super) owned: Vec<TopicPartition>,
    /// On the leader: the partition counts that the assignment was computed from.
    pub(super) counts: Option<SortedMap<Str, i32>>,
}

fn members(group: &JoinedGroup) -> Vec<Member> {
    let all = group.members.iter();
    all.filter_map(|it| decode_subscription(&it.member_id, it.instance_id.as_ref(), &it.metadata)).collect()
}

fn partition_count(metadata: &Metadata, topic: &Str) -> Option<(Str, i32)> {
    Some((topic.clone(), metadata.usable_topic(topic)?.partition_count()))
}

impl Protocol for ConsumerProtocol {
    type Assignment = SortedSet<TopicPartition>;

    fn protocol_type(&self) -> Str {
        PROTOCOL_TYPE.into()
    }

    fn metadata(&mut self, generation: i32) -> Vec<(Str, Bytes)> {
        self.counts = None;
        let custom = self.custom.iter().map(|assignor| (assignor.name(), assignor.user_data()));
        let built_in = self.assignors.iter().map(|assignor| {
            (assignor.name(), (*assignor == Assignor::Sticky).then(|| encode_sticky(&self.owned, generation)))
        });
        let encode =
            |data| encode_subscription(&self.topics, &self.owned, generation, data, self.rack.clone());
        custom.chain(built_in).map(|(name, data)| (name.into(), encode(data))).collect()
    }

    fn topics(&self, group: &JoinedGroup) -> BTreeSet<Str> {
        members(group).into_iter().flat_map(|member| member.topics).collect()
    }

    fn assign(&mut self, group: &JoinedGroup, metadata: &Metadata) -> Assignments {
        let members = members(group);
        let topics: SortedSet<&Str> = members.iter().flat_map(|member| &member.topics).collect();
        let counts = topics.into_iter().filter_map(|topic| partition_count(metadata, topic)).collect();
        let name = &*group.generation.protocol_name;
        let assignment = if let Some(custom) = self.custom.iter().find(|custom| custom.name() == name) {
            let subscribers: Vec<_> = group.members.iter().filter_map(decode_subscriber).collect();
            let mut given = custom.assign(&subscribers, metadata);
            let of_member =
                |member: &Member| (member.id.clone(), given.remove(&member.id).unwrap_or_default());
            let mut assignment: Assignment = members.iter().map(of_member).collect();
            if custom.is_cooperative() {
                withhold_moves(&members, &mut assignment);
            }
            assignment
        } else if let Some(assignor) = Assignor::from_name(name) {
            assignor.assign(&members, &counts)
        } else {
            return Assignments::Invalid;
        };
        self.counts = Some(counts);
        let encoded =
            assignment.into_iter().map(|(member, partitions)| (member, encode_assignment(&partitions)));
        Assignments::Ready(encoded.collect::<BTreeMap<_, _>>())
    }

    fn on_assignment(&mut self, _: &Generation, assignment: &Bytes) -> Option<Self::Assignment> {
        let assigned = decode_assignment(assignment)?;
        self.owned = assigned.iter().cloned().collect();
        Some(assigned)
    }

    fn is_cooperative(&self) -> bool {
        self.assignors.iter().all(|assignor| *assignor == Assignor::CooperativeSticky)
            && self.custom.iter().all(|assignor| assignor.is_cooperative())
    }

    fn is_outdated(&self, metadata: &Metadata) -> bool {
        let Some(counts) = &self.counts else { return false };
        // A topic that is missing for a moment keeps its owners.
        let mut known =
            counts.keys().chain(&self.topics).filter_map(|topic| partition_count(metadata, topic));
        known.any(|(topic, count)| counts.get(&topic) != Some(&count))
    }

    fn on_lost(&mut self) {
        self.owned.clear();
        self.counts = None;
    }
}

impl Consumer {
    /// Whether nothing keeps the member from joining. Partitions are released only while the owner polls, because the
    /// records that it got before are processed by then.
    pub(super) fn may_join(&self) -> bool {
        let awaits_topics = self.pattern.is_some() && !self.cluster.has_all_topics();
        self.is_polling() && self.revocation.is_none() && !awaits_topics
    }

    fn classic(&mut self) -> &mut Membership<ConsumerProtocol> {
        let Group::Classic(membership) = &mut self.group else { unreachable!("the group is classic") };
        membership
    }

    pub(super) fn advance_classic(&mut self, now: Now, fx: &mut Effects) {
        if self.classic().join_at().is_some_and(|at| at <= now.monotonic) {
            let is_eager = !self.classic().protocol.is_cooperative();
            let asks_owner = is_eager && self.revocation_timeout_ms.is_some();
            if asks_owner && self.revocation.is_none() && !self.partitions.is_empty() {
                self.begin_revocation(now, self.partitions.names().cloned().collect(), fx);
            }
            if self.may_join() {
                self.join(now, is_eager, fx);
            }
        }
        if let Group::Classic(membership) = &mut self.group {
            membership.advance(now, &mut self.cluster, fx);
        }
        self.apply_classic_changes(now, fx);
    }

    fn join(&mut self, now: Now, is_eager: bool, fx: &mut Effects) {
        let Group::Classic(membership) = &mut self.group else { return };
        let Some(target) = membership.target(now, &mut self.cluster, ApiKey::JoinGroup, fx) else { return };
        // On the same connection and in front of the join, so the coordinator sees it before the rebalance ends.
        self.commit_last(now, fx);
        if is_eager {
            self.release(self.partitions.names().cloned().collect(), true, fx);
        }
        if let Group::Classic(membership) = &mut self.group {
            membership.join(now, &mut self.cluster, target, fx);
        }
    }

    pub(super) fn apply_classic_changes(&mut self, now: Now, fx: &mut Effects) {
        while let Some(change) = self.classic().next_change() {
            match change {
                Change::Assigned(_, assigned) => self.on_assigned(now, &assigned, fx),
                Change::Lost if self.is_subscribed() => self.lose_all(fx),
                Change::Lost | Change::Deferred(_) => {}
                Change::Failed(error) => self.on_group_failed(error, fx),
            }
        }
    }

    fn on_assigned(&mut self, now: Now, assigned: &SortedSet<TopicPartition>, fx: &mut Effects) {
        let owned: SortedSet<TopicPartition> = self.partitions.names().cloned().collect();
        let revoked: Vec<TopicPartition> = owned.difference(assigned).cloned().collect();
        if !revoked.is_empty() {
            assert!(
                self.classic().protocol.is_cooperative(),
                "an eager member releases everything before it joins"
            );
            // Other members get them in the next generation.
            self.classic().want_rejoin();
            match self.revocation_timeout_ms {
                Some(_) => self.begin_revocation(now, revoked, fx),
                None => self.release(revoked, true, fx),
            }
        }
        self.gain(now, assigned.difference(&owned).cloned().collect(), fx);
    }
}
