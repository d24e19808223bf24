//! ShareGroupHeartbeat: a member joins, goes on, or leaves.

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::share_group_heartbeat_response::{Assignment as Told, TopicPartitions};
use klamm_wire::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use klamm_wire::{ErrorCode, Str};

use super::records::Change;
use super::{Current, ShareGroup, Subscription, assignor};
use crate::config::GroupConfig;
use crate::connection::Ticket;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::event::Event;
use crate::group::GroupAnswer;
use crate::group::consumer::{Assignment, Candidate, GroupEpoch, TargetEpoch};
use crate::group::draft::{Draft, Refusal};
use crate::group::fingerprint::Fingerprint;
use crate::group::records::Record;
use crate::group::shard::{GroupShard, Soft};
use crate::image::MetadataImage;
use crate::sorted::SortedMap;
use crate::timer::Timer;

/// In a heartbeat: the member joins, or joins again with nothing.
const JOINS: i32 = 0;
/// In a heartbeat: the member leaves.
const LEAVES: i32 = -1;

/// How soon a member is asked to be back when the group is being given partitions: the first member of a new group
/// would otherwise wait a whole interval for its first one.
const SOON_MS: i32 = 200;

/// A ShareGroupHeartbeat with what is known about its sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ShareHeartbeat {
    pub(crate) client_id: Str,
    pub(crate) client_host: Str,
    pub(crate) request: ShareGroupHeartbeatRequest,
}

/// A heartbeat that was refused.
pub(crate) fn share_heartbeat_refusal(error: ErrorCode, message: Option<Str>) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse {
        error_code: error,
        error_message: message,
        ..ShareGroupHeartbeatResponse::default()
    }
}

impl ShareHeartbeat {
    /// Whether the request makes sense at all.
    ///
    /// # Errors
    /// `INVALID_REQUEST`.
    ///
    /// Kafka: `GroupCoordinatorService.throwIfShareGroupHeartbeatRequestIsInvalid`.
    fn validate(&self) -> Result<(), Refusal> {
        let request = &self.request;
        let invalid = |message: &str| Err(Refusal::new(ErrorCode::INVALID_REQUEST, message));
        if request.member_id.trim().is_empty() {
            return invalid("MemberId can't be empty.");
        }
        if request.group_id.trim().is_empty() {
            return invalid("GroupId can't be empty.");
        }
        if request.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
            return invalid("RackId can't be empty.");
        }
        let names_none = request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty);
        match request.member_epoch {
            JOINS if names_none => invalid("SubscribedTopicNames must be set in first request."),
            epoch if epoch < LEAVES => invalid("MemberEpoch is invalid."),
            _ => Ok(()),
        }
    }

    /// The subscription as it is after this request: what is not said stays.
    fn subscription(&self, before: &Subscription) -> Subscription {
        let ShareGroupHeartbeatRequest { rack_id, subscribed_topic_names, .. } = &self.request;
        Subscription {
            rack_id: rack_id.clone().or_else(|| before.rack_id.clone()),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            topics: match subscribed_topic_names {
                Some(names) => names.iter().cloned().collect(),
                None => before.topics.clone(),
            },
        }
    }
}

impl GroupShard {
    /// Decides a heartbeat.
    ///
    /// Kafka: `GroupMetadataManager.shareGroupHeartbeat`.
    pub(crate) fn share_heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        heartbeat: &ShareHeartbeat,
    ) -> Decision<Record, GroupAnswer> {
        let (records, response) = match self.decide_share_heartbeat(soft, cx, heartbeat) {
            Ok(decided) => decided,
            Err(Refusal { error, message }) => (Vec::new(), share_heartbeat_refusal(error, Some(message))),
        };
        Decision { records, answers: alloc::vec![(ticket, response.into())] }
    }

    /// Whether a group that is no share group has this id.
    ///
    /// Offsets that are about to be committed make a group of their own, and share groups have none.
    pub(super) fn is_other_than_share(&self, soft: &Soft, id: &Str) -> bool {
        let is_known = soft.groups.contains_key(id) || self.is_known(id) || self.has_pending_offsets(id);
        is_known && !self.shares.contains_key(id)
    }

    fn decide_share_heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        heartbeat: &ShareHeartbeat,
    ) -> Result<(Vec<Record>, ShareGroupHeartbeatResponse), Refusal> {
        heartbeat.validate()?;
        let (id, epoch) = (&heartbeat.request.group_id, heartbeat.request.member_epoch);
        let known = self.shares.get(id);
        let is_other = self.is_other_than_share(soft, id);
        if known.is_none() && (is_other || epoch != JOINS) {
            let what = if is_other { "is not a share group" } else { "not found" };
            return Err(Refusal::new(ErrorCode::GROUP_ID_NOT_FOUND, format!("Group {id} {what}.")));
        }
        let topics_changed = soft.topics_seen.get(id) != Some(&soft.topics_version);
        let mut turn = ShareTurn::new(self.shard, id, known, cx);
        let response = if epoch == LEAVES {
            turn.leave(&heartbeat.request.member_id)?
        } else {
            turn.heartbeat(heartbeat, topics_changed)?
        };
        let records = turn.finish()?;
        if epoch != LEAVES {
            soft.topics_seen.insert(id.clone(), soft.topics_version);
        }
        Ok((records, response))
    }

    /// A member was silent for its session.
    pub(crate) fn expire_sharer(
        &self,
        cx: &mut Cx<'_>,
        id: &Str,
        member: &Str,
    ) -> Decision<Record, GroupAnswer> {
        let mut turn = ShareTurn::new(self.shard, id, self.shares.get(id), cx);
        let mut records = Vec::new();
        if turn.group.members.contains_key(member) {
            turn.draft.observe(Event::MemberExpired { group: id.clone(), member: member.clone() });
            turn.remove(member);
            records = turn.finish().unwrap_or_else(|refusal| {
                panic!("the tombstones of a member do not fit into one batch: {refusal:?}")
            });
        }
        Decision { records, answers: Vec::new() }
    }

    /// Begins to lead: every member has a session's time to be heard.
    pub(crate) fn arm_sharers(&self, cx: &mut Cx<'_>) {
        for (id, group) in &self.shares {
            let session_ms = i64::from(cx.image.group_config(cx.config, id).share_session_timeout_ms);
            for member in group.members.keys() {
                let timer = Timer::GroupMember(self.shard, id.clone(), member.clone());
                cx.timers.arm(timer, cx.now.monotonic.after_ms(session_ms));
            }
        }
    }

    /// Stops leading: no deadline of a share group stays.
    pub(crate) fn cancel_sharers(&self, cx: &mut Cx<'_>) {
        for (id, group) in &self.shares {
            for member in group.members.keys() {
                cx.timers.cancel(&Timer::GroupMember(self.shard, id.clone(), member.clone()));
            }
        }
    }
}

/// A command at work on one share group. The group is copied when the first change is made.
pub(super) struct ShareTurn<'a, 'c> {
    shard: i32,
    id: &'a Str,
    pub(super) group: Cow<'a, ShareGroup>,
    cx: &'a mut Cx<'c>,
    draft: Draft,
}

impl<'a, 'c> ShareTurn<'a, 'c> {
    /// A turn on a group; without one, on a group that comes into being.
    pub(super) fn new(shard: i32, id: &'a Str, group: Option<&'a ShareGroup>, cx: &'a mut Cx<'c>) -> Self {
        let group = group.map_or_else(|| Cow::Owned(ShareGroup::default()), Cow::Borrowed);
        Self { shard, id, group, cx, draft: Draft::default() }
    }

    /// Decides a change: what follows builds on it.
    pub(super) fn change(&mut self, change: Change) {
        self.group.to_mut().apply(&change);
        self.draft.push(Record::Shares { group: self.id.clone(), change });
    }

    /// The records to be written, with the deadlines set.
    ///
    /// # Errors
    /// `UNKNOWN_SERVER_ERROR`: they do not fit into one batch of the offsets topic, and nothing is changed.
    pub(super) fn finish(self) -> Result<Vec<Record>, Refusal> {
        let records = self.draft.finish(self.cx)?;
        if let Cow::Owned(group) = &self.group {
            group.check();
        }
        Ok(records)
    }

    /// The member may be silent for so many milliseconds; `None` for one that is gone.
    fn set_session(&mut self, member: &Str, session_ms: Option<i64>) {
        self.draft.set_timer(Timer::GroupMember(self.shard, self.id.clone(), member.clone()), session_ms);
    }

    pub(super) fn image(&self) -> &'c MetadataImage {
        self.cx.image
    }

    fn config(&self) -> GroupConfig {
        self.cx.image.group_config(self.cx.config, self.id)
    }

    fn heartbeat(
        &mut self,
        heartbeat: &ShareHeartbeat,
        topics_changed: bool,
    ) -> Result<ShareGroupHeartbeatResponse, Refusal> {
        let request = &heartbeat.request;
        let id = &request.member_id;
        let known = self.find_member(id, request.member_epoch)?;
        let is_new = known.is_none();
        let before = known.unwrap_or_default();
        let subscription = heartbeat.subscription(&before.subscription);
        let topics_differ = subscription.topics != before.subscription.topics;
        if is_new || subscription != before.subscription {
            self.change(Change::Subscription(id.clone(), Some(subscription)));
        }
        if is_new || topics_differ || topics_changed {
            self.want_states();
        }
        self.maybe_begin_epoch(is_new || topics_differ);
        self.maybe_assign();
        let current = self.reconcile(id);
        let config = self.config();
        self.set_session(id, Some(config.share_session_timeout_ms.into()));
        let tell = request.member_epoch == JOINS
            || request.subscribed_topic_names.is_some()
            || before.current.assigned != current.assigned
            || request.member_epoch != current.epoch;
        let waits =
            !self.group.states.initializing.is_empty() || self.group.epoch > self.group.assignment_epoch;
        let interval_ms = config.share_heartbeat_interval_ms;
        Ok(ShareGroupHeartbeatResponse {
            member_id: Some(id.clone()),
            member_epoch: current.epoch,
            heartbeat_interval_ms: if waits { interval_ms.min(SOON_MS) } else { interval_ms },
            assignment: tell.then(|| told(&current.assigned)),
            ..ShareGroupHeartbeatResponse::default()
        })
    }

    /// The member that a heartbeat is from, as it was before; `None` for one that is new.
    ///
    /// # Errors
    /// `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`: it joins with epoch 0. `GROUP_MAX_SIZE_REACHED`.
    fn find_member(&self, id: &Str, said: i32) -> Result<Option<super::Member>, Refusal> {
        let Some(member) = self.group.members.get(id) else {
            if said != JOINS {
                let message = format!("Member {id} is not a member of group {}.", self.id);
                return Err(Refusal::new(ErrorCode::UNKNOWN_MEMBER_ID, message));
            }
            let max = usize::try_from(self.cx.config.group_share_max_size).unwrap_or(usize::MAX);
            if self.group.members.len() >= max {
                let message = format!("The share group has reached its maximum capacity of {max} members.");
                return Err(Refusal::new(ErrorCode::GROUP_MAX_SIZE_REACHED, message));
            }
            return Ok(None);
        };
        let Current { epoch, previous_epoch, .. } = member.current;
        if said == JOINS || said == epoch || (said == previous_epoch && said < epoch) {
            return Ok(Some(member.clone()));
        }
        let than = if said > epoch { "greater" } else { "smaller" };
        let message = format!(
            "The share group member has a {than} member epoch ({said}) than the one known by the group coordinator \
             ({epoch}). The member must abandon all its partitions and rejoin."
        );
        Err(Refusal::new(ErrorCode::FENCED_MEMBER_EPOCH, message))
    }

    /// # Errors
    /// `UNKNOWN_MEMBER_ID`.
    fn leave(&mut self, id: &Str) -> Result<ShareGroupHeartbeatResponse, Refusal> {
        if !self.group.members.contains_key(id) {
            let message = format!("Member {id} is not a member of group {}.", self.id);
            return Err(Refusal::new(ErrorCode::UNKNOWN_MEMBER_ID, message));
        }
        self.remove(id);
        Ok(ShareGroupHeartbeatResponse {
            member_id: Some(id.clone()),
            member_epoch: LEAVES,
            ..ShareGroupHeartbeatResponse::default()
        })
    }

    fn remove(&mut self, id: &Str) {
        self.set_session(id, None);
        self.change(Change::Current(id.clone(), None));
        self.change(Change::Target(id.clone(), None));
        self.change(Change::Subscription(id.clone(), None));
        self.maybe_begin_epoch(true);
    }

    /// What can be given to members: partitions that are subscribed to and whose state is there. Partitions are counted
    /// from 0; one whose state is missing hides those behind it until it is there.
    fn assignable(&self) -> SortedMap<klamm_wire::Uuid, i32> {
        let subscribed = self.group.subscribed(self.cx.image);
        let initialized = &self.group.states.initialized;
        let deleting = &self.group.states.deleting;
        let ready = subscribed.into_iter().filter_map(|(topic, (_, partitions))| {
            let (_, done) = initialized.get(&topic).filter(|_| !deleting.contains_key(&topic))?;
            let count = partitions.iter().take_while(|partition| done.contains(partition)).count();
            Some((topic, i32::try_from(count).ok()?))
        });
        ready.filter(|(_, count)| *count > 0).collect()
    }

    /// The next group epoch begins if it has to, or if what can be given is not what it was.
    pub(super) fn maybe_begin_epoch(&mut self, has_to: bool) {
        let mut fingerprint = Fingerprint::default();
        for (topic, count) in self.assignable() {
            fingerprint.add_partitions(&topic, usize::try_from(count).unwrap_or(0));
        }
        let metadata_hash = fingerprint.finish();
        if has_to || metadata_hash != self.group.metadata_hash {
            let epoch = self.group.epoch + 1;
            self.change(Change::Epoch(Some(GroupEpoch { epoch, metadata_hash })));
        }
    }

    /// Computes new targets if the group has gone on since the last ones.
    pub(super) fn maybe_assign(&mut self) {
        let now_ms = self.cx.now.wall_ms;
        let interval_ms = self.config().share_assignment_interval_ms;
        let since = self.group.assignment_timestamp.map(|at| now_ms.saturating_sub(at));
        // A clock that was set back makes nobody wait.
        let is_early = since.is_some_and(|since| (0..interval_ms).contains(&since));
        // Where nobody has anything yet there is nothing to be moved together.
        let is_early = is_early && !self.group.targets.is_empty();
        if self.group.epoch <= self.group.assignment_epoch
            || crate::probe::reached("group.share.assignment.interval.ms", is_early)
        {
            return;
        }
        let topics = self.assignable();
        let image = self.cx.image;
        let candidates: Vec<Candidate<'_>> = self
            .group
            .members
            .iter()
            .map(|(id, member)| {
                let names = member.subscription.topics.iter();
                let topics = names.filter_map(|name| Some(image.topic(name)?.id)).collect();
                Candidate { id, instance_id: None, topics, before: self.group.targets.get(id) }
            })
            .collect();
        let given = assignor::assign(&topics, &candidates);
        let ids: Vec<Str> = candidates.iter().map(|candidate| candidate.id.clone()).collect();
        for (member, target) in ids.into_iter().zip(given) {
            let before = self.group.targets.get(&member);
            if before.map_or(!target.is_empty(), |before| *before != target) {
                self.change(Change::Target(member, Some(target)));
            }
        }
        let epoch = self.group.epoch;
        self.change(Change::TargetEpoch(Some(TargetEpoch { epoch, timestamp: Some(now_ms) })));
        self.draft.observe(Event::GroupRebalanced {
            group: self.id.clone(),
            generation: epoch,
            members: u32::try_from(self.group.members.len()).unwrap_or(u32::MAX),
            reason: "members, subscriptions or topics changed".into(),
        });
    }

    /// The member takes its target: nobody has to let go of anything first.
    ///
    /// Kafka: `ShareGroupAssignmentBuilder`.
    fn reconcile(&mut self, id: &Str) -> Current {
        let current = &self.group.members[id].current;
        if current.epoch == self.group.assignment_epoch {
            return current.clone();
        }
        let next = Current {
            epoch: self.group.assignment_epoch,
            previous_epoch: current.epoch,
            assigned: self.group.targets.get(id).cloned().unwrap_or_default(),
        };
        self.change(Change::Current(id.clone(), Some(next.clone())));
        next
    }
}

fn told(assigned: &Assignment) -> Told {
    let topics = assigned.iter().map(|(topic_id, partitions)| TopicPartitions {
        topic_id: *topic_id,
        partitions: partitions.iter().copied().collect(),
    });
    Told { topic_partitions: topics.collect() }
}
