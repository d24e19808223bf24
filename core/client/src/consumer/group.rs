//! Subscriptions, and what the consumer does with its group in either protocol.

use alloc::boxed::Box;

use klamm_wire::messages::Response;
use klamm_wire::{ErrorCode, Str};

use super::classic::ConsumerProtocol;
use super::reconciler::{API, Reconciler};
use super::{
    Consumer, ConsumerConfig, ConsumerError, ConsumerOptions, Effects, GroupProtocol, PatternError,
    TopicPattern,
};
use crate::cluster::Coordinated;
use crate::group::classic::{Membership, Settings};
use crate::group::heartbeats::Heartbeats;
use crate::group::{GroupError, GroupMetadata, GroupRequest, Protocol as _};
use crate::{ErrorClass, Lane, NodeRef};
use klamm_common::rng::Rng;
use klamm_common::sorted::SortedSet;
use klamm_common::time::{Now, Timestamp};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Group {
    None,
    Classic(Box<Membership<ConsumerProtocol>>),
    Consumer(Box<Reconciler>),
}

impl Group {
    pub(super) fn new(config: &ConsumerConfig, options: &ConsumerOptions, rng: &mut Rng) -> Self {
        let Some(group) = config.group.clone() else { return Self::None };
        if options.group_protocol == GroupProtocol::Consumer {
            let heartbeats =
                Heartbeats::new(group.group_id, rng.uuid().to_base64().into(), group.instance_id);
            return Self::Consumer(Box::new(Reconciler::new(heartbeats)));
        }
        let settings = Settings {
            group_id: group.group_id,
            instance_id: group.instance_id,
            session_timeout_ms: group.session_timeout_ms,
            heartbeat_interval_ms: group.heartbeat_interval_ms,
            rebalance_timeout_ms: group.max_poll_interval_ms,
        };
        let protocol = ConsumerProtocol {
            custom: options.custom_assignors.clone(),
            assignors: group.assignors,
            rack: Some(config.client_rack.clone()).filter(|rack| !rack.is_empty()),
            ..ConsumerProtocol::default()
        };
        Self::Classic(Box::new(Membership::new(settings, protocol)))
    }

    pub(super) fn is_inside(&self) -> bool {
        match self {
            Self::None => false,
            Self::Classic(membership) => membership.is_inside(),
            Self::Consumer(reconciler) => reconciler.heartbeats.is_inside(),
        }
    }

    /// Whether the request that leaves the group is in flight.
    pub(super) fn is_leaving(&self) -> bool {
        match self {
            Self::None => false,
            Self::Classic(membership) => membership.is_leaving(),
            Self::Consumer(reconciler) => reconciler.heartbeats.is_leaving(),
        }
    }
}

impl Consumer {
    /// Whether this member has its share of a stable group.
    pub fn is_stable(&self) -> bool {
        match &self.group {
            Group::None => false,
            Group::Classic(membership) => membership.is_stable(),
            Group::Consumer(reconciler) => reconciler.is_stable() && self.revocation.is_none(),
        }
    }

    /// The member id, and the generation or member epoch in which the member owns its partitions. `None` while it is not
    /// in the group.
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        match &self.group {
            _ if !self.is_subscribed() => self.external_member.clone(),
            Group::None => None,
            Group::Classic(membership) => membership.group_metadata(),
            Group::Consumer(reconciler) => reconciler.heartbeats.group_metadata(),
        }
    }

    /// Member id and generation for commits; empty and -1 outside of a group.
    pub(super) fn identity(&self) -> (Str, i32) {
        let identity = match &self.group {
            Group::Classic(membership) if self.is_subscribed() => membership.identity(),
            _ => self.group_metadata().map(|member| (member.member_id, member.generation)),
        };
        identity.unwrap_or_else(|| (Str::default(), -1))
    }

    /// Changes whenever a commit that was issued before must not be sent any more. A new member epoch alone does not change
    /// it, because a revocation waits for commits.
    pub(super) fn commit_term(&self) -> (Str, i64) {
        let (member_id, generation) = self.identity();
        match &self.group {
            Group::Consumer(reconciler) if self.is_subscribed() && generation >= 0 => {
                (member_id, reconciler.heartbeats.attempt().cast_signed())
            }
            _ => (member_id, generation.into()),
        }
    }

    pub(super) fn is_subscribed(&self) -> bool {
        !self.topics.is_empty() || self.pattern.is_some()
    }

    pub(super) fn group_key(&self) -> Option<Coordinated> {
        Some(Coordinated::Group(self.config.group.as_ref()?.group_id.clone()))
    }

    /// The coordinator, if a request can be sent to it now. An urgent one does not wait for a throttle.
    pub(super) fn coordinator(&mut self, now: Now, is_urgent: bool, fx: &mut Effects) -> Option<NodeRef> {
        let node = match self.cluster.coordinator(&self.group_key()?, Lane::Coordinator) {
            Ok(node) => node?,
            Err(code) if self.is_subscribed() => {
                self.on_coordinator_error(now, code, fx);
                return None;
            }
            Err(code) => {
                self.report(ConsumerError::Group(code), fx);
                return None;
            }
        };
        let is_ready =
            self.cluster.is_ready(now, &node, fx) || is_urgent && self.cluster.is_connected(now, &node, fx);
        is_ready.then_some(node)
    }

    /// When a request that is due at `at` can go to the coordinator.
    pub(super) fn coordinator_free_at(&self, at: Timestamp) -> Option<Timestamp> {
        self.cluster.coordinator_free_at(&self.group_key()?, at)
    }

    pub(super) fn forget_coordinator(&mut self, now: Now) {
        if let Some(key) = self.group_key() {
            self.cluster.forget_coordinator(now, &key);
        }
    }

    /// Subscribes to either topics or a pattern.
    pub(super) fn subscribe(&mut self, topics: SortedSet<Str>, pattern: Option<TopicPattern>) {
        assert!(self.config.group.is_some(), "a subscription needs a group");
        assert!(!topics.is_empty() || pattern.is_some(), "a subscription names topics");
        if !self.is_subscribed() {
            self.partitions.clear(); // assigned by hand before
            self.committed.clear();
        }
        self.cluster.set_all_topics(pattern.is_some());
        if pattern != self.pattern
            && let Group::Consumer(reconciler) = &mut self.group
        {
            reconciler.on_subscription_changed();
        }
        (self.pattern, self.pattern_error) = (pattern, None);
        if self.pattern.is_some() && self.coordinator_pattern().is_none() {
            self.match_pattern();
        } else {
            self.set_topics(topics);
        }
    }

    /// The pattern, if the coordinator matches it.
    pub(super) fn coordinator_pattern(&self) -> Option<&TopicPattern> {
        self.pattern.as_ref().filter(|pattern| pattern.is_re2() && !matches!(self.group, Group::Classic(_)))
    }

    /// Why the latest metadata has a topic of which it is not known whether it belongs to the subscription.
    #[doc(hidden)]
    pub fn pattern_error(&self) -> Option<&PatternError> {
        self.pattern_error.as_ref()
    }

    fn set_topics(&mut self, topics: SortedSet<Str>) {
        self.cluster.set_topics(topics.clone());
        match &mut self.group {
            _ if self.topics == topics => {}
            Group::None => {}
            Group::Classic(membership) => {
                membership.protocol.topics = topics.clone();
                membership.want_rejoin();
            }
            Group::Consumer(reconciler) => reconciler.on_subscription_changed(),
        }
        self.topics = topics;
    }

    /// Matches the pattern, unless the coordinator does. Internal topics are excluded.
    fn match_pattern(&mut self) {
        let is_local = self.coordinator_pattern().is_none() && self.cluster.has_all_topics();
        let Some(pattern) = self.pattern.as_ref().filter(|_| is_local) else { return };
        let candidates = self.cluster.metadata.topics.iter();
        let matched: Result<SortedSet<Str>, PatternError> = candidates
            .filter(|(_, topic)| !topic.is_internal && topic.error != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
            .filter_map(|(name, _)| {
                pattern.try_match(name).map(|is_match| is_match.then(|| name.clone())).transpose()
            })
            .collect();

        self.pattern_error = matched.as_ref().err().cloned();
        if let Ok(topics) = matched
            && topics != self.topics
        {
            self.set_topics(topics);
        }
    }

    /// Leaves the group and ends the subscription. The caller drops the partitions.
    pub(super) fn unsubscribe(&mut self, now: Now, fx: &mut Effects) {
        if self.is_subscribed() {
            self.leave_and_reset(now, fx);
            self.topics.clear();
            (self.pattern, self.pattern_error, self.revocation) = (None, None, None);
            self.cluster.set_all_topics(false);
            if let Group::Classic(membership) = &mut self.group {
                membership.protocol.topics.clear();
            }
        }
    }

    pub(super) fn leave(&mut self, now: Now, fx: &mut Effects) {
        match &mut self.group {
            Group::None => {}
            Group::Classic(membership) => membership.leave(now, &mut self.cluster, fx),
            Group::Consumer(reconciler) => {
                reconciler.forget_assignment();
                if let Some(beat) = reconciler.heartbeats.leave(now, &mut self.cluster, API, fx) {
                    self.send_heartbeat(now, beat, fx);
                }
            }
        }
    }

    fn leave_and_reset(&mut self, now: Now, fx: &mut Effects) {
        self.leave(now, fx);
        if let Group::Classic(membership) = &mut self.group {
            membership.reset();
        }
    }

    pub(super) fn on_group_metadata_updated(&mut self) {
        match &mut self.group {
            Group::None => {}
            Group::Classic(membership) => {
                if membership.protocol.is_outdated(&self.cluster.metadata) {
                    membership.want_rejoin();
                }
            }
            Group::Consumer(reconciler) => reconciler.on_metadata(),
        }
        self.match_pattern();
    }

    /// Moves membership on as far as it goes without a response.
    pub(super) fn maybe_advance_membership(&mut self, now: Now, fx: &mut Effects) {
        if !self.is_subscribed() {
            return;
        }
        if self.poll_deadline().is_some_and(|at| at <= now.monotonic) {
            self.leave_and_reset(now, fx);
            self.lose_all(fx);
            return self.report(ConsumerError::PollTooLate, fx);
        }
        self.advance_revocation(now, fx);
        match self.group {
            Group::None => {}
            Group::Classic(_) => self.advance_classic(now, fx),
            Group::Consumer(_) => self.advance_reconciler(now, fx),
        }
    }

    /// Takes the response to a membership request, or `None` if there will be none.
    pub(super) fn on_group_response(
        &mut self,
        now: Now,
        request: GroupRequest,
        body: Option<Response>,
        fx: &mut Effects,
    ) {
        let Group::Classic(membership) = &mut self.group else {
            return self.on_heartbeat(now, request, body, fx);
        };
        membership.on_response(now, &mut self.cluster, request, body);
        self.apply_classic_changes(now, fx);
    }

    /// The coordinator has failed a request that is not about membership.
    pub(super) fn on_coordinator_error(&mut self, now: Now, code: ErrorCode, fx: &mut Effects) {
        match (&mut self.group, ErrorClass::of(code)) {
            (Group::None, _) => {}
            (Group::Classic(membership), _) => {
                membership.on_error(now, &mut self.cluster, code);
                self.apply_classic_changes(now, fx);
            }
            (Group::Consumer(_), ErrorClass::FindCoordinator) => self.forget_coordinator(now),
            (Group::Consumer(_), class) if class.is_retriable() => {}
            (Group::Consumer(reconciler), _) => match code {
                // The next heartbeat brings the epoch, or fences the member.
                ErrorCode::STALE_MEMBER_EPOCH | ErrorCode::UNKNOWN_MEMBER_ID => reconciler.heartbeats.hurry(),
                _ => {
                    reconciler.heartbeats.reject();
                    self.on_group_failed(GroupError::Rejected(code, None), fx);
                }
            },
        }
    }

    /// A commit of the current term was rejected.
    pub(super) fn on_commit_rejected(&mut self, now: Now, code: ErrorCode, fx: &mut Effects) {
        if !self.is_subscribed() {
            return;
        }
        match &mut self.group {
            Group::None => {}
            Group::Classic(membership) => {
                membership.on_fenced(now, &mut self.cluster, code);
                self.apply_classic_changes(now, fx);
            }
            Group::Consumer(reconciler) => reconciler.heartbeats.hurry(),
        }
    }

    pub(super) fn on_group_failed(&mut self, error: GroupError, fx: &mut Effects) {
        let error = match error {
            GroupError::TopicsDenied => {
                return self.report(ConsumerError::Group(ErrorCode::TOPIC_AUTHORIZATION_FAILED), fx);
            }
            GroupError::Rejected(code, _) => ConsumerError::Group(code),
            GroupError::Unsupported(api) => ConsumerError::Unsupported(api),
        };
        self.lose_all(fx);
        self.report(error, fx);
    }

    /// When the owner must have polled again.
    fn poll_deadline(&self) -> Option<Timestamp> {
        let since = self.polled_at.filter(|_| self.group.is_inside())?;
        Some(since.after_ms(i64::from(self.config.group.as_ref()?.max_poll_interval_ms)))
    }

    pub(super) fn next_membership_deadline(&self) -> Option<Timestamp> {
        let request = match &self.group {
            _ if !self.is_subscribed() => return None,
            Group::None => None,
            Group::Classic(membership) => membership.next_deadline(&self.cluster, self.may_join()),
            Group::Consumer(reconciler) => {
                reconciler.heartbeats.next_deadline(&self.cluster, self.may_join())
            }
        };
        [request, self.poll_deadline(), self.next_revocation_deadline()].into_iter().flatten().min()
    }
}
