//! Members of the classic protocol in a group of the consumer protocol, while its clients are changed one by one.
//!
//! | the member sends | which is here |
//! |---|---|
//! | JoinGroup | a heartbeat that says what it wants and what it owns; its generation is its member epoch |
//! | SyncGroup | the question what it may consume |
//! | Heartbeat | a sign of life; `REBALANCE_IN_PROGRESS` whenever joining again would move it on |
//!
//! Nobody leads among them: the coordinator assigns. A member that revokes everything before it joins (an eager one) is
//! moved by one JoinGroup; one that keeps what it may (a cooperative one) joins again when it has revoked the rest.
//!
//! Source: KIP-848. Kafka: `GroupMetadataManager.classicGroupJoinToConsumerGroup` and its neighbours.

use alloc::vec::Vec;

use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::consumer_protocol_assignment::TopicPartition;
use klamm_wire::messages::{
    ConsumerProtocolSubscription, HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse,
    SyncGroupRequest, SyncGroupResponse,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::turn::{ConsumerTurn, Decided};
use super::{Classic, ConsumerGroup, Member, State, Subscription};
use crate::config::MigrationPolicy;
use crate::connection::Ticket;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::group::classic::{CONSUMER, Parked};
use crate::group::draft::Refusal;
use crate::group::join::{Join, REQUIRES_MEMBER_ID, member_id};
use crate::group::rebalance::{self, join_refusal, sync_refusal};
use crate::group::records::Record;
use crate::group::shard::{GroupShard, Soft, nothing};
use crate::group::sync::NAMES_PROTOCOL;
use crate::group::{GroupAnswer, subscription};

impl ConsumerGroup {
    /// Whether every member of the classic protocol can work with one of these assignors.
    fn supports(&self, protocol_type: &str, names: &[&Str]) -> bool {
        let mut others = self.members.values().filter_map(|member| member.subscription.classic.as_ref());
        let known = |classic: &Classic, name: &Str| classic.protocols.iter().any(|own| own.name == *name);
        // Nobody else's assignors count: any will do.
        let mut common = names.to_vec();
        others.all(|classic| {
            common.retain(|name| known(classic, name));
            !common.is_empty()
        }) && protocol_type == CONSUMER
            && !common.is_empty()
    }

    /// A member of the classic protocol, from what its request says.
    ///
    /// # Errors
    /// `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, `ILLEGAL_GENERATION`: see the classic protocol.
    fn classic_member(
        &self,
        id: &Str,
        instance: Option<&Str>,
        generation: i32,
    ) -> Result<(&Member, &Classic), ErrorCode> {
        if let Some(instance) = instance
            && self.instances.get(instance).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)? != id
        {
            return Err(ErrorCode::FENCED_INSTANCE_ID);
        }
        let member = self.members.get(id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        let classic = member.subscription.classic.as_ref().ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        if generation == member.current.epoch {
            Ok((member, classic))
        } else {
            Err(ErrorCode::ILLEGAL_GENERATION)
        }
    }

    /// Whether the member gets on by joining again: there is a newer target, it has something to revoke, or everything it
    /// waits for is free.
    fn has_to_rejoin(&self, id: &Str, member: &Member) -> bool {
        let current = &member.current;
        let waits = |(topic, partition): (Uuid, i32)| {
            current.holds_since(topic, partition).is_none() && self.holder(topic, partition).is_some()
        };
        let target = self.targets.get(id).into_iter().flatten();
        let mut target = target.flat_map(|(topic, it)| it.iter().map(|partition| (*topic, *partition)));
        match current.state {
            State::Unrevoked => true,
            _ if current.epoch < self.assignment_epoch => true,
            State::Unreleased => !target.any(waits),
            State::Stable | State::Unknown => false,
        }
    }
}

impl ConsumerTurn<'_, '_> {
    /// A member of the classic protocol joins, or joins again.
    ///
    /// # Errors
    /// `INCONSISTENT_GROUP_PROTOCOL`: it is no consumer, has no assignor in common with the others, or
    /// `group.consumer.migration.policy` keeps it out. `GROUP_MAX_SIZE_REACHED`, `UNKNOWN_MEMBER_ID`,
    /// `FENCED_INSTANCE_ID`.
    pub(super) fn join_classic(
        &mut self,
        join: &Join,
        topics_changed: bool,
    ) -> Result<JoinGroupResponse, Refusal> {
        let inconsistent = |message: &str| Refusal::new(ErrorCode::INCONSISTENT_GROUP_PROTOCOL, message);
        let request = &join.request;
        if self.cx.config.group_consumer_migration_policy == MigrationPolicy::Disabled {
            return Err(inconsistent("Group protocol migration is disabled."));
        }
        let instance = request.group_instance_id.as_ref();
        let is_new = request.member_id.is_empty();
        let id = match is_new {
            true => member_id(self.cx.rng, instance.unwrap_or(&join.client_id)),
            false => request.member_id.clone(),
        };
        self.refuse_if_full(&id)?;
        let names: Vec<&Str> = request.protocols.iter().map(|protocol| &protocol.name).collect();
        if !self.group.supports(&request.protocol_type, &names) {
            return Err(inconsistent("The members have no assignor in common."));
        }
        if is_new && instance.is_none() && join.parked.api_version >= REQUIRES_MEMBER_ID {
            return Ok(join_refusal(join.parked.api_version, &id, ErrorCode::MEMBER_ID_REQUIRED));
        }
        // Every assignor is told the same topics.
        let said = request.protocols.first().and_then(|first| subscription::subscription(&first.metadata));
        let said = said.ok_or_else(|| inconsistent("The subscription cannot be parsed."))?;
        let known = self.find_classic(&id, instance, is_new)?;
        let is_unknown = known.is_none();
        let before = known.unwrap_or_default().subscription;
        let after = classic_subscription(join, &said, &before);
        let changed = self.subscribe(&id, is_unknown, &before, after);
        self.maybe_go_on(changed, topics_changed);
        let owned = self.owned_by(&said);
        let current = self.reconcile(&id, Some(&owned), changed);
        self.arm_session(&id);
        // From now on it is waited for its SyncGroup.
        self.arm_next_step(&id);
        Ok(JoinGroupResponse {
            generation_id: current.epoch,
            protocol_type: Some(CONSUMER.into()),
            protocol_name: request.protocols.first().map(|first| first.name.clone()),
            member_id: id,
            ..JoinGroupResponse::default()
        })
    }

    /// The member that a JoinGroup is from, as it was before; `None` for one that is new.
    fn find_classic(
        &mut self,
        id: &Str,
        instance: Option<&Str>,
        is_new: bool,
    ) -> Result<Option<Member>, Refusal> {
        let Some(instance) = instance else { return Ok(self.group.members.get(id).cloned()) };
        match self.group.instances.get(instance).cloned() {
            Some(owner) if is_new => Ok(Some(self.replace_static(&owner, id))),
            Some(owner) if owner == *id => Ok(Some(self.group.members[id].clone())),
            Some(_) => Err(Refusal::new(
                ErrorCode::FENCED_INSTANCE_ID,
                "The instance id is in use by another member.",
            )),
            None if is_new => Ok(None),
            None => Err(self.unknown_member(id)),
        }
    }

    /// What the member says it owns, of the topics there are.
    fn owned_by(&self, said: &ConsumerProtocolSubscription) -> Vec<TopicPartitions> {
        let owned = said.owned_partitions.iter().filter_map(|owned| {
            let topic_id = self.cx.image.topic(&owned.topic)?.id;
            Some(TopicPartitions { topic_id, partitions: owned.partitions.clone() })
        });
        owned.collect()
    }

    /// Answers a SyncGroup with what the member may consume now.
    ///
    /// Kafka: `GroupMetadataManager.classicGroupSyncToConsumerGroup`.
    pub(super) fn sync_classic(&mut self, api_version: i16, request: &SyncGroupRequest) -> SyncGroupResponse {
        let id = &request.member_id;
        let instance = request.group_instance_id.as_ref();
        let (member, classic) = match self.group.classic_member(id, instance, request.generation_id) {
            Ok(found) => found,
            Err(error) => return sync_refusal(error),
        };
        let first = &classic.protocols[0];
        let (kind, name) = (&request.protocol_type, &request.protocol_name);
        let is_named = kind.is_some() && name.is_some();
        let is_other = kind.as_deref().is_some_and(|kind| kind != CONSUMER)
            || name.as_ref().is_some_and(|name| *name != first.name);
        if is_other || (api_version >= NAMES_PROTOCOL && !is_named) {
            return sync_refusal(ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
        }
        // Who has something to revoke has to be told so first.
        let is_late = self.group.assignment_epoch > member.current.epoch;
        if is_late && member.current.state != State::Unrevoked {
            return sync_refusal(ErrorCode::REBALANCE_IN_PROGRESS);
        }
        let assigned =
            member.current.assigned.iter().map(|(topic, it)| (*topic, it.keys().copied().collect()));
        let assignment = subscription::write_assignment(&first.metadata, self.named(assigned));
        let response = SyncGroupResponse {
            protocol_type: kind.clone(),
            protocol_name: name.clone(),
            assignment,
            ..SyncGroupResponse::default()
        };
        self.forget_next_step(id);
        self.arm_session(id);
        response
    }

    /// Partitions under the names of their topics, as members of the classic protocol know them.
    pub(super) fn named(&self, topics: impl Iterator<Item = (Uuid, Vec<i32>)>) -> Vec<TopicPartition> {
        let named = topics.filter_map(|(topic, partitions)| {
            let topic = self.cx.image.topic_by_id(topic)?.name.clone();
            Some(TopicPartition { topic, partitions })
        });
        named.collect()
    }

    /// A member of the classic protocol says that it lives, and learns whether it has to join again.
    ///
    /// What the group subscribes to is looked at here, too: there may be no other member who would notice new topics, or a
    /// target that had to wait. Kafka leaves that to members of the consumer protocol.
    ///
    /// # Errors
    /// `REBALANCE_IN_PROGRESS`: join again, within the rebalance timeout. Otherwise as in the classic protocol.
    ///
    /// Kafka: `GroupMetadataManager.classicGroupHeartbeatToConsumerGroup`.
    pub(super) fn heartbeat_classic(
        &mut self,
        request: &HeartbeatRequest,
        topics_changed: bool,
    ) -> ErrorCode {
        let id = &request.member_id;
        let instance = request.group_instance_id.as_ref();
        if let Err(error) = self.group.classic_member(id, instance, request.generation_id) {
            return error;
        }
        self.arm_session(id);
        self.maybe_go_on(false, topics_changed);
        if !self.group.has_to_rejoin(id, &self.group.members[id]) {
            return ErrorCode::NONE;
        }
        if !self.is_waited_for(id) {
            self.arm_next_step(id);
        }
        ErrorCode::REBALANCE_IN_PROGRESS
    }
}

impl GroupShard {
    /// Decides a JoinGroup that goes to a group of the consumer protocol with members.
    pub(crate) fn join_consumer_group(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        join: &Join,
    ) -> Decision<Record, GroupAnswer> {
        let id = &join.request.group_id;
        let mut out = nothing();
        if let Some(decided) = self.replace_last(cx, join) {
            self.conclude(soft, cx, id, decided, &mut out);
            self.with_group(&mut soft.groups, cx, id, &mut out, |turn| turn.join(join));
            return out;
        }
        let topics_changed = soft.have_topics_changed(id);
        let mut turn = ConsumerTurn::new(self.shard, id, self.consumers.get(id), cx, Vec::new());
        let joined = turn.join_classic(join, topics_changed);
        let response = match joined.and_then(|response| Ok((response, turn.finish()?))) {
            Ok((response, decided)) => {
                if response.error_code.is_none() {
                    soft.topics_seen.insert(id.clone(), soft.topics_version);
                }
                self.conclude(soft, cx, id, decided, &mut out);
                response
            }
            Err(refusal) => join.refusal(refusal.error),
        };
        out.answers.push((join.parked.ticket, response.into()));
        out
    }

    /// The last member of the consumer protocol is static, and has been started again with the classic one: the group
    /// changes with it.
    ///
    /// Kafka: `GroupMetadataManager.validateOnlineDowngradeWithReplacedMember`.
    fn replace_last(&self, cx: &mut Cx<'_>, join: &Join) -> Option<Decided> {
        let JoinGroupRequest { group_id, member_id, group_instance_id, .. } = &join.request;
        let group = self.consumers.get(group_id)?;
        let replaced = group.instances.get(group_instance_id.as_ref()?).filter(|_| member_id.is_empty())?;
        let mut others = group.members.iter().filter(|(id, _)| *id != replaced);
        let is_last = group.members[replaced].subscription.classic.is_none()
            && others.all(|(_, member)| member.subscription.classic.is_some());
        if !is_last {
            return None;
        }
        let mut turn = ConsumerTurn::new(self.shard, group_id, Some(group), cx, Vec::new());
        turn.forget_member(replaced);
        if turn.maybe_downgrade() { turn.finish().ok() } else { None }
    }

    /// A group of the consumer protocol that nobody is in becomes a classic one, if there is one of that name.
    pub(crate) fn end_consumer_group(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        id: &Str,
        out: &mut Decision<Record, GroupAnswer>,
    ) {
        let Some(group) = self.consumers.get(id) else { return };
        assert!(
            group.members.is_empty(),
            "a group can only change to the classic protocol when no member uses the consumer protocol"
        );
        let mut turn = ConsumerTurn::new(self.shard, id, Some(group), cx, Vec::new());
        let ended = turn.downgrade();
        assert!(ended, "the tombstones of an empty group must fit into one batch");
        let decided = turn.finish().expect("the records were checked to fit into one batch");
        self.conclude(soft, cx, id, decided, out);
    }

    /// Decides a SyncGroup that goes to a group of the consumer protocol.
    pub(crate) fn sync_consumer_group(
        &self,
        cx: &mut Cx<'_>,
        parked: Parked,
        request: &SyncGroupRequest,
    ) -> Decision<Record, GroupAnswer> {
        let id = &request.group_id;
        let mut turn = ConsumerTurn::new(self.shard, id, self.consumers.get(id), cx, Vec::new());
        let response = turn.sync_classic(parked.api_version, request);
        let decided = turn.finish().expect("a SyncGroup writes no records that could be too large");
        assert!(decided.records.is_empty(), "a SyncGroup of a consumer group must not write records");
        Decision { records: Vec::new(), answers: alloc::vec![(parked.ticket, response.into())] }
    }

    /// Decides a Heartbeat that goes to a group of the consumer protocol.
    pub(crate) fn heartbeat_consumer_group(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        request: &HeartbeatRequest,
    ) -> Decision<Record, GroupAnswer> {
        let id = &request.group_id;
        let topics_changed = soft.have_topics_changed(id);
        let mut turn = ConsumerTurn::new(self.shard, id, self.consumers.get(id), cx, Vec::new());
        let error_code = turn.heartbeat_classic(request, topics_changed);
        let (records, error_code) = match turn.finish() {
            Ok(decided) => {
                if matches!(error_code, ErrorCode::NONE | ErrorCode::REBALANCE_IN_PROGRESS) {
                    soft.topics_seen.insert(id.clone(), soft.topics_version);
                }
                (decided.records, error_code)
            }
            Err(refusal) => (Vec::new(), refusal.error),
        };
        let response = HeartbeatResponse { error_code, ..HeartbeatResponse::default() };
        Decision { records, answers: alloc::vec![(ticket, response.into())] }
    }

    /// Writes what a turn has decided. Where the group is a classic one from now on, everybody is asked to join again.
    pub(super) fn conclude(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        id: &Str,
        decided: Decided,
        out: &mut Decision<Record, GroupAnswer>,
    ) {
        out.records.extend(decided.records);
        let Some(mut group) = decided.classic else { return };
        soft.topics_seen.remove(id);
        let members: Vec<Str> = group.members.keys().cloned().collect();
        let mut turn = rebalance::ClassicTurn { shard: self.shard, id, group: &mut group, cx, out };
        for member in &members {
            turn.arm_session(member);
        }
        if !members.is_empty() {
            turn.rebalance("the last member that used the consumer protocol left".into());
        }
        group.check();
        soft.groups.insert(id.clone(), group);
    }
}

/// What a member of the classic protocol wants. It has no regular expressions; an assignor that it chose before, under the
/// other protocol, stays.
fn classic_subscription(
    join: &Join,
    said: &ConsumerProtocolSubscription,
    before: &Subscription,
) -> Subscription {
    let request = &join.request;
    Subscription {
        instance_id: request.group_instance_id.clone().or_else(|| before.instance_id.clone()),
        rack_id: said.rack_id.clone().filter(|rack| !rack.is_empty()).or_else(|| before.rack_id.clone()),
        client_id: join.client_id.clone(),
        client_host: join.client_host.clone(),
        topics: said.topics.iter().cloned().collect(),
        regex: None,
        rebalance_timeout_ms: request.rebalance_timeout_ms,
        assignor: before.assignor.clone(),
        classic: Some(Classic {
            session_timeout_ms: request.session_timeout_ms,
            protocols: join.protocols(),
        }),
    }
}
