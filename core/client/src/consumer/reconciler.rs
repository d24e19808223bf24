//! The consumer in a group of the consumer protocol (KIP-848).
//!
//! The coordinator sends a target assignment by topic ids. The member stops fetching what is not in it, commits, releases
//! those partitions, resolves the ids of the new ones, and acknowledges by listing what it owns.
//!
//! Kafka: `ConsumerMembershipManager`, `ConsumerHeartbeatRequestManager`.

use alloc::vec::Vec;

use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::{ConsumerGroupHeartbeatRequest, Response};
use klamm_wire::{ApiKey, Str, Uuid};

use super::group::Group;
use super::{Consumer, Effects};
use crate::flaw::ClientFlaw;
use crate::group::heartbeats::{Beat, Heartbeats, Reply, Verdict};
use crate::group::{GroupError, GroupMetadata, GroupRequest, wire_ms};
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Now;
use klamm_common::types::TopicPartition;

pub(super) const API: ApiKey = ApiKey::ConsumerGroupHeartbeat;
/// The first version with a subscription by pattern.
const PATTERN_SINCE: i16 = 1;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Reconciler {
    pub(super) heartbeats: Heartbeats,
    target: Option<SortedSet<(Uuid, i32)>>,
    /// Includes the partitions that are being revoked.
    owned: SortedMap<(Uuid, i32), TopicPartition>,
    /// The target has not been reconciled yet.
    is_target_new: bool,
    /// The metadata lacks some topic ids of the target.
    is_unresolved: bool,
    /// The target or the metadata has changed since the last attempt.
    is_due: bool,
    must_acknowledge: bool,
    must_subscribe: bool,
}

impl Reconciler {
    pub(super) fn new(heartbeats: Heartbeats) -> Self {
        Self { heartbeats, ..Self::default() }
    }

    pub(super) fn is_stable(&self) -> bool {
        self.target.is_some() && !self.is_target_new && !self.is_unresolved
    }

    pub(super) fn on_subscription_changed(&mut self) {
        self.must_subscribe = true;
        self.heartbeats.hurry();
    }

    pub(super) fn on_metadata(&mut self) {
        self.is_due |= self.is_unresolved;
    }

    /// Tells the coordinator that these partitions are free.
    pub(super) fn acknowledge_release(&mut self, released: &[TopicPartition]) {
        let released: SortedSet<&TopicPartition> = released.iter().collect();
        self.owned.retain(|_, name| !released.contains(&&*name));
        self.must_acknowledge = true;
        self.heartbeats.hurry();
    }

    pub(super) fn forget_assignment(&mut self) {
        *self = Self::new(core::mem::take(&mut self.heartbeats));
    }
}

impl Consumer {
    fn reconciler(&mut self) -> &mut Reconciler {
        let Group::Consumer(reconciler) = &mut self.group else { unreachable!("the group is not classic") };
        reconciler
    }

    pub(super) fn advance_reconciler(&mut self, now: Now, fx: &mut Effects) {
        self.maybe_revoke(now, fx);
        self.maybe_gain(now, fx);
        let (may_join, sends_pattern) = (self.may_join(), self.coordinator_pattern().is_some());
        let Group::Consumer(reconciler) = &mut self.group else { return };
        match reconciler.heartbeats.next_beat(now, &mut self.cluster, (API, may_join), fx) {
            Ok(Some(beat)) if beat.version < PATTERN_SINCE && sends_pattern => {
                reconciler.heartbeats.reject();
                self.on_group_failed(GroupError::Unsupported(API), fx);
            }
            Ok(Some(beat)) => self.send_heartbeat(now, beat, fx),
            Ok(None) => {}
            Err(error) => self.on_group_failed(error, fx),
        }
    }

    fn may_reconcile(&mut self) -> bool {
        self.revocation.is_none() && self.reconciler().is_due && self.reconciler().heartbeats.is_settled()
    }

    fn maybe_revoke(&mut self, now: Now, fx: &mut Effects) {
        if !self.may_reconcile() {
            return;
        }
        let Reconciler { target: Some(target), owned, .. } = self.reconciler() else { return };
        let revoked: Vec<_> =
            owned.iter().filter(|(id, _)| !target.contains(id)).map(|(_, name)| name.clone()).collect();
        if !revoked.is_empty() {
            self.begin_revocation(now, revoked, fx);
        }
    }

    fn maybe_gain(&mut self, now: Now, fx: &mut Effects) {
        if !self.may_reconcile() {
            return;
        }
        let Group::Consumer(reconciler) = &mut self.group else { return };
        let topics = self.cluster.metadata.topics.iter();
        let names: SortedMap<Uuid, &Str> = topics.map(|(name, topic)| (topic.topic_id, name)).collect();
        let mut gained = Vec::new();
        (reconciler.is_due, reconciler.is_unresolved) = (false, false);
        for id in reconciler.target.iter().flatten() {
            if reconciler.owned.contains_key(id) {
                continue;
            }
            let Some(topic) = names.get(&id.0) else {
                reconciler.is_unresolved = true;
                continue;
            };
            let name = TopicPartition { topic: Str::clone(topic), partition: id.1 };
            reconciler.owned.insert(*id, name.clone());
            gained.push(name);
        }
        if reconciler.is_unresolved {
            self.cluster.refresh_metadata();
        }
        if core::mem::take(&mut reconciler.is_target_new) || !gained.is_empty() {
            reconciler.must_acknowledge = true;
            reconciler.heartbeats.hurry();
            gained.sort();
            self.gain(now, gained, fx);
        }
    }

    pub(super) fn send_heartbeat(&mut self, now: Now, beat: Beat, fx: &mut Effects) {
        let (Group::Consumer(reconciler), Some(group)) = (&mut self.group, &self.config.group) else {
            return;
        };
        let GroupMetadata { group_id, member_id, instance_id, .. } = reconciler.heartbeats.member.clone();
        let mut request = ConsumerGroupHeartbeatRequest {
            group_id,
            member_id,
            member_epoch: beat.epoch,
            instance_id,
            ..Default::default()
        };
        if beat.epoch < 0 {
            return beat.send(now, &mut self.cluster, request.into(), fx);
        }
        if beat.is_full {
            request.rebalance_timeout_ms = wire_ms(group.max_poll_interval_ms);
            request.rack_id = Some(self.config.client_rack.clone()).filter(|rack| !rack.is_empty());
            request.server_assignor.clone_from(&self.options.remote_assignor);
        }
        if core::mem::take(&mut reconciler.must_subscribe) || beat.is_full {
            request.subscribed_topic_names = Some(self.topics.iter().cloned().collect());
            // The empty pattern removes an earlier one.
            let pattern = self
                .pattern
                .as_ref()
                .filter(|pattern| pattern.is_re2())
                .map_or("", |pattern| pattern.as_str());
            request.subscribed_topic_regex = (beat.version >= PATTERN_SINCE).then(|| pattern.into());
        }
        if core::mem::take(&mut reconciler.must_acknowledge) || beat.is_full {
            let mut topics: SortedMap<Uuid, Vec<i32>> = SortedMap::new();
            for (topic_id, partition) in reconciler.owned.keys() {
                topics.entry(*topic_id).or_default().push(*partition);
            }
            let topics =
                topics.into_iter().map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions });
            request.topic_partitions = Some(topics.collect());
        }
        beat.send(now, &mut self.cluster, request.into(), fx);
    }

    pub(super) fn on_heartbeat(
        &mut self,
        now: Now,
        request: GroupRequest,
        body: Option<Response>,
        fx: &mut Effects,
    ) {
        let Group::Consumer(reconciler) = &mut self.group else { return };
        let mut assignment = None;
        let reply = body.map(|body| {
            let Response::ConsumerGroupHeartbeat(response) = body else {
                unreachable!("a heartbeat was answered with {:?}", body.api_key())
            };
            assignment = response.assignment;
            Reply {
                code: response.error_code,
                message: response.error_message,
                member_id: response.member_id,
                epoch: response.member_epoch,
                interval_ms: response.heartbeat_interval_ms,
            }
        });
        match reconciler.heartbeats.on_response(now, &mut self.cluster, request, reply) {
            Verdict::Nothing => {}
            Verdict::Accepted => {
                let Some(assignment) = assignment else { return };
                let topics = assignment.topic_partitions.iter();
                let target =
                    topics.flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)));
                let target = Some(target.collect());
                if reconciler.target != target {
                    (reconciler.target, reconciler.is_target_new, reconciler.is_due) = (target, true, true);
                }
            }
            Verdict::Fenced if ClientFlaw::FencedMemberKeepsPartitions.is_on(self.options.flaw) => {
                reconciler.forget_assignment();
            }
            Verdict::Fenced => self.lose_all(fx),
            Verdict::Failed(error) => self.on_group_failed(error, fx),
        }
    }
}
