//! ConsumerGroupHeartbeat: a member joins, goes on, or leaves.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::consumer_group_heartbeat_response::{self, Assignment};
use klamm_wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use klamm_wire::{ErrorCode, Str};

use super::reconcile::Goal;
use super::records::Change;
use super::turn::ConsumerTurn;
use super::{Current, Held, JOINS, LEAVES, LEAVES_FOR_NOW, Member, Subscription, partitions, pattern};
use crate::connection::Ticket;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::group::GroupAnswer;
use crate::group::draft::Refusal;
use crate::group::records::Record;
use crate::group::shard::{GroupShard, Soft, nothing};
use crate::security::acl::Asker;
use crate::security::groups::Groups;
use crate::sorted::SortedMap;

/// First version whose members make their ids themselves (KIP-1082), and may subscribe by a regular expression.
const MAKES_OWN_ID: i16 = 1;

/// A ConsumerGroupHeartbeat with what is known about its sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Heartbeat {
    pub(crate) api_version: i16,
    pub(crate) client_id: Str,
    pub(crate) client_host: Str,
    /// Whose rights decide which topics a regular expression stands for; `None` where everybody has all.
    pub(crate) asker: Option<(Asker, Groups)>,
    pub(crate) request: ConsumerGroupHeartbeatRequest,
}

/// A heartbeat that was refused.
pub(crate) fn heartbeat_refusal(error: ErrorCode, message: Option<Str>) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse {
        error_code: error,
        error_message: message,
        ..ConsumerGroupHeartbeatResponse::default()
    }
}

impl Heartbeat {
    /// Whether the request makes sense at all.
    ///
    /// # Errors
    /// `INVALID_REQUEST`, `UNSUPPORTED_ASSIGNOR`, `INVALID_REGULAR_EXPRESSION`.
    ///
    /// Kafka: `GroupCoordinatorService.throwIfConsumerGroupHeartbeatRequestIsInvalid`.
    fn validate(&self, assignors: &[Str]) -> Result<(), Refusal> {
        let request = &self.request;
        let invalid = |message: &str| Err(Refusal::new(ErrorCode::INVALID_REQUEST, message));
        let is_blank = |text: &Option<Str>| text.as_ref().is_some_and(|text| text.trim().is_empty());
        let needs_id = self.api_version >= MAKES_OWN_ID || request.member_epoch != JOINS;
        if needs_id && request.member_id.trim().is_empty() {
            return invalid("MemberId can't be empty.");
        }
        if request.group_id.trim().is_empty() {
            return invalid("GroupId can't be empty.");
        }
        if is_blank(&request.instance_id) {
            return invalid("InstanceId can't be empty.");
        }
        if is_blank(&request.rack_id) {
            return invalid("RackId can't be empty.");
        }
        match request.member_epoch {
            JOINS if request.rebalance_timeout_ms == -1 => {
                return invalid("RebalanceTimeoutMs must be provided in first request.");
            }
            JOINS if !request.topic_partitions.as_ref().is_some_and(Vec::is_empty) => {
                return invalid("TopicPartitions must be empty when (re-)joining.");
            }
            // An empty list is fine: a member that subscribes to nothing yet.
            JOINS if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() => {
                return invalid(
                    "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
                );
            }
            LEAVES_FOR_NOW if request.instance_id.is_none() => {
                return invalid("InstanceId can't be null.");
            }
            epoch if epoch < LEAVES_FOR_NOW => return invalid("MemberEpoch is invalid."),
            _ => {}
        }
        if let Some(assignor) = &request.server_assignor
            && !assignors.contains(assignor)
        {
            let known = assignors.join(", ");
            let message =
                format!("ServerAssignor {assignor} is not supported. Supported assignors: {known}.");
            return Err(Refusal::new(ErrorCode::UNSUPPORTED_ASSIGNOR, message));
        }
        Ok(())
    }

    /// The subscription as it is after this request: what is not said stays.
    fn subscription(&self, before: &Subscription) -> Subscription {
        let ConsumerGroupHeartbeatRequest {
            instance_id,
            rack_id,
            rebalance_timeout_ms,
            subscribed_topic_names,
            subscribed_topic_regex,
            server_assignor,
            ..
        } = &self.request;
        let or = |said: &Option<Str>, before: &Option<Str>| said.clone().or_else(|| before.clone());
        Subscription {
            instance_id: or(instance_id, &before.instance_id),
            rack_id: or(rack_id, &before.rack_id),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            topics: match subscribed_topic_names {
                Some(names) => names.iter().cloned().collect(),
                None => before.topics.clone(),
            },
            regex: or(subscribed_topic_regex, &before.regex).filter(|pattern| !pattern.is_empty()),
            rebalance_timeout_ms: match *rebalance_timeout_ms {
                -1 => before.rebalance_timeout_ms,
                said => said,
            },
            assignor: or(server_assignor, &before.assignor),
            classic: None,
        }
    }

    /// Whether it says everything, as a member does that joins or did not get the last answer.
    fn is_full(&self) -> bool {
        let request = &self.request;
        request.rebalance_timeout_ms != -1
            && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
            && request.topic_partitions.is_some()
    }
}

impl GroupShard {
    /// Decides a heartbeat.
    ///
    /// Kafka: `GroupMetadataManager.consumerGroupHeartbeat`.
    pub(crate) fn consumer_heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        heartbeat: &Heartbeat,
    ) -> Decision<Record, GroupAnswer> {
        self.decide_heartbeat(soft, cx, ticket, heartbeat).unwrap_or_else(|Refusal { error, message }| {
            let response = heartbeat_refusal(error, Some(message));
            Decision { records: Vec::new(), answers: alloc::vec![(ticket, response.into())] }
        })
    }

    fn decide_heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        heartbeat: &Heartbeat,
    ) -> Result<Decision<Record, GroupAnswer>, Refusal> {
        heartbeat.validate(&cx.config.group_consumer_assignors)?;
        let id = &heartbeat.request.group_id;
        let known = self.consumers.get(id);
        let classic = self.view(&soft.groups, id);
        let mut before = Vec::new();
        if known.is_none() {
            if heartbeat.request.member_epoch != JOINS || self.is_of_other_protocol(id) {
                let message = format!("Consumer group {id} not found.");
                return Err(Refusal::new(ErrorCode::GROUP_ID_NOT_FOUND, message));
            }
            if self.groups.contains_key(id) {
                before.push(Record::Group { group: id.clone(), value: None });
            }
        }
        let leaves = matches!(heartbeat.request.member_epoch, LEAVES | LEAVES_FOR_NOW);
        let topics_changed = soft.have_topics_changed(id);
        let mut turn = ConsumerTurn::new(self.shard, id, known, cx, before);
        let is_unsettled = match &classic {
            Some(classic) => turn.upgrade(classic, self.groups.get(id))?,
            None => false,
        };
        drop(classic);
        let response = if leaves {
            turn.leave(&heartbeat.request)?
        } else {
            turn.heartbeat(heartbeat, is_unsettled, topics_changed)?
        };
        let decided = turn.finish()?;
        let mut out = nothing();
        let waiting = soft.groups.remove(id).into_iter().flat_map(|classic| classic.turned_away());
        out.answers.extend(waiting);
        if !leaves {
            soft.topics_seen.insert(id.clone(), soft.topics_version);
        }
        self.conclude(soft, cx, id, decided, &mut out);
        out.answers.push((ticket, response.into()));
        Ok(out)
    }
}

impl ConsumerTurn<'_, '_> {
    fn heartbeat(
        &mut self,
        heartbeat: &Heartbeat,
        is_unsettled: bool,
        topics_changed: bool,
    ) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
        self.asker.clone_from(&heartbeat.asker);
        let request = &heartbeat.request;
        let id = match &*request.member_id {
            "" => self.cx.rng.uuid().to_base64().into(),
            _ => request.member_id.clone(),
        };
        self.refuse_if_full(&id)?;
        let known = self.find_member(&id, request)?;
        let is_new = known.is_none();
        let before = known.unwrap_or_default();
        let subscription = heartbeat.subscription(&before.subscription);
        if let Some(pattern) = &subscription.regex
            && before.subscription.regex.as_ref() != Some(pattern)
            && pattern::compile(pattern).is_none()
        {
            let message = format!("SubscribedTopicRegex `{pattern}` is not a valid regular expression.");
            return Err(Refusal::new(ErrorCode::INVALID_REGULAR_EXPRESSION, message));
        }
        if before.subscription.classic.is_some() {
            // It is not waited for a JoinGroup any more.
            self.forget_next_step(&id);
        }
        let assignors = &self.cx.config.group_consumer_assignors;
        let assignor = self.group.assignor(assignors);
        let changed = self.subscribe(&id, is_new, &before.subscription, subscription);
        // Most members may want another assignor by now, and nothing else (KAFKA-20434).
        let is_other = self.group.assignor(assignors) != assignor;
        self.maybe_go_on(changed || is_other || is_unsettled, topics_changed);
        let current = self.reconcile(&id, request.topic_partitions.as_deref(), changed);
        self.arm_session(&id);
        let tell = request.member_epoch == JOINS
            || heartbeat.is_full()
            || !knows(request.topic_partitions.as_deref(), &current)
            || !partitions(&before.current.assigned).eq(partitions(&current.assigned));
        Ok(ConsumerGroupHeartbeatResponse {
            member_id: Some(id),
            member_epoch: current.epoch,
            heartbeat_interval_ms: self.config().heartbeat_interval_ms,
            assignment: tell.then(|| told(&current.assigned)),
            ..ConsumerGroupHeartbeatResponse::default()
        })
    }

    /// # Errors
    /// `GROUP_MAX_SIZE_REACHED`.
    pub(super) fn refuse_if_full(&self, id: &Str) -> Result<(), Refusal> {
        let max = usize::try_from(self.cx.config.group_consumer_max_size).unwrap_or(usize::MAX);
        if self.group.members.len() < max || self.group.members.contains_key(id) {
            return Ok(());
        }
        let message = format!("The consumer group has reached its maximum capacity of {max} members.");
        Err(Refusal::new(ErrorCode::GROUP_MAX_SIZE_REACHED, message))
    }

    /// The member that a heartbeat is from, as it was before; `None` for one that is new.
    ///
    /// # Errors
    /// `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`: it lets go of everything and joins with epoch 0.
    /// `UNRELEASED_INSTANCE_ID`: another process has its instance id, and has not stopped. `FENCED_INSTANCE_ID`:
    /// another process has taken it over, and this one ends.
    ///
    /// Kafka: `getOrMaybeSubscribeDynamicConsumerGroupMember`, `getOrMaybeSubscribeStaticConsumerGroupMember`.
    fn find_member(
        &mut self,
        id: &Str,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<Option<Member>, Refusal> {
        let joins = request.member_epoch == JOINS;
        let Some(instance) = &request.instance_id else {
            let known = self.group.members.get(id).cloned();
            return match known {
                Some(member) => self.fence(&member.current, request).map(|()| Some(member)),
                None if joins => Ok(None),
                None => Err(self.unknown_member(id)),
            };
        };
        let owner = self.group.instances.get(instance).cloned();
        match owner {
            Some(owner) if owner == *id => {
                let member = self.group.members[id].clone();
                self.fence(&member.current, request).map(|()| Some(member))
            }
            Some(owner) if joins => {
                let Member { subscription, current } = &self.group.members[&owner];
                // A process of the classic protocol does not say that it stops.
                let left = current.epoch == LEAVES_FOR_NOW || subscription.classic.is_some();
                if !left {
                    let message = format!(
                        "Static member {id} with instance id {instance} cannot join the group because the instance \
                         id is owned by {owner} member."
                    );
                    return Err(Refusal::new(ErrorCode::UNRELEASED_INSTANCE_ID, message));
                }
                Ok(Some(self.replace_static(&owner, id)))
            }
            Some(owner) => {
                let message =
                    format!("Static member {id} with instance id {instance} was fenced by member {owner}.");
                Err(Refusal::new(ErrorCode::FENCED_INSTANCE_ID, message))
            }
            None if joins => Ok(self.group.members.get(id).cloned()),
            None => {
                let message = format!("Instance id {instance} is unknown.");
                Err(Refusal::new(ErrorCode::UNKNOWN_MEMBER_ID, message))
            }
        }
    }

    pub(super) fn unknown_member(&self, id: &str) -> Refusal {
        let message = format!("Member {id} is not a member of group {}.", self.id);
        Refusal::new(ErrorCode::UNKNOWN_MEMBER_ID, message)
    }

    /// Whether the member's epoch is the one it is in, or the one before if only its last answer was lost.
    ///
    /// # Errors
    /// `FENCED_MEMBER_EPOCH`.
    fn fence(&self, current: &Current, request: &ConsumerGroupHeartbeatRequest) -> Result<(), Refusal> {
        let said = request.member_epoch;
        let is_lost = || {
            said == current.previous_epoch
                && said < current.epoch
                && is_subset(request.topic_partitions.as_deref(), &current.assigned)
        };
        if said == current.epoch
            || is_lost()
            || said == JOINS && !self.cx.config.has_flaw(Flaw::FencedMemberStaysOut)
        {
            return Ok(());
        }
        let than = if said > current.epoch { "greater" } else { "smaller" };
        let message = format!(
            "The consumer group member has a {than} member epoch ({said}) than the one known by the group \
             coordinator ({}). The member must abandon all its partitions and rejoin.",
            current.epoch
        );
        Err(Refusal::new(ErrorCode::FENCED_MEMBER_EPOCH, message))
    }

    /// A static member is back under another member id: it goes on with what it had.
    pub(super) fn replace_static(&mut self, owner: &Str, id: &Str) -> Member {
        let member = self.group.members[owner].clone();
        let target = self.group.targets.get(owner).cloned();
        self.forget_deadlines(owner);
        self.change(Change::Current(owner.clone(), None));
        self.change(Change::Target(owner.clone(), None));
        self.change(Change::Subscription(owner.clone(), None));
        self.change(Change::Subscription(id.clone(), Some(member.subscription.clone())));
        if let Some(target) = target {
            self.change(Change::Target(id.clone(), Some(target)));
        }
        // Epoch 0 until it has been moved, by this same heartbeat.
        let current = Current { epoch: JOINS, previous_epoch: JOINS, ..member.current };
        self.change(Change::Current(id.clone(), Some(current.clone())));
        Member { subscription: member.subscription, current }
    }

    /// Takes over what a member wants; whether the group has to go on to another epoch for that.
    pub(super) fn subscribe(
        &mut self,
        id: &Str,
        is_new: bool,
        before: &Subscription,
        after: Subscription,
    ) -> bool {
        let names_changed = before.topics != after.topics;
        let regex_changed = before.regex != after.regex;
        if is_new || *before != after {
            self.change(Change::Subscription(id.clone(), Some(after.clone())));
        }
        if regex_changed {
            self.maybe_forget_regex(before.regex.as_ref());
            if let Some(pattern) = &after.regex {
                self.resolve(pattern);
            }
        }
        names_changed || regex_changed
    }

    /// Moves the member as far as it can get, and says where it is.
    pub(super) fn reconcile(
        &mut self,
        id: &Str,
        owned: Option<&[TopicPartitions]>,
        subscription_changed: bool,
    ) -> Current {
        let group = &*self.group;
        let Member { subscription, current } = &group.members[id];
        if current.is_reconciled_to(group.assignment_epoch) && !subscription_changed {
            return current.clone();
        }
        let subscribed = group.topics_of(self.cx.image, subscription);
        let config = self.cx.config;
        let is_free = |topic, partition| {
            group.holder(topic, partition).is_none_or(|holder| holder == id)
                || config.has_flaw(Flaw::AssignedBeforeRevoked)
        };
        let goal = Goal {
            epoch: group.assignment_epoch,
            target: group.targets.get(id),
            subscribed: &subscribed,
            is_free: &is_free,
            owned,
            subscription_changed,
        };
        let next = goal.reconcile(current);
        if next != *current {
            self.move_to(id, next.clone());
        }
        next
    }
}

/// Whether what a member says it owns fits where it is. It may not: what it has missed, because a heartbeat that it
/// believes lost was executed after all, is told again. Kafka leaves it at that.
fn knows(owned: Option<&[TopicPartitions]>, current: &Current) -> bool {
    let Some(owned) = owned else { return true };
    let says = |topic: klamm_wire::Uuid, partition: i32| {
        owned.iter().any(|said| said.topic_id == topic && said.partitions.contains(&partition))
    };
    let has_all = partitions(&current.assigned).all(|(topic, partition)| says(topic, partition));
    let holds = |topic, partition: &i32| current.holds_since(topic, *partition).is_some();
    has_all && owned.iter().all(|said| said.partitions.iter().all(|it| holds(said.topic_id, it)))
}

/// Whether a member owns nothing but what it was assigned; `false` if it does not say.
fn is_subset(owned: Option<&[TopicPartitions]>, assigned: &Held) -> bool {
    let Some(owned) = owned else { return false };
    owned.iter().all(|topic| {
        let held = assigned.get(&topic.topic_id);
        topic.partitions.iter().all(|partition| held.is_some_and(|held| held.contains_key(partition)))
    })
}

/// An assignment as members are told it.
fn told(held: &Held) -> Assignment {
    let topic = |(topic_id, partitions): (&klamm_wire::Uuid, &SortedMap<i32, i32>)| {
        consumer_group_heartbeat_response::TopicPartitions {
            topic_id: *topic_id,
            partitions: partitions.keys().copied().collect(),
        }
    };
    Assignment { topic_partitions: held.iter().map(topic).collect() }
}
