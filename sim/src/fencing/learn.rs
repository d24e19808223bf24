//! Learning epochs from a node's responses, and checking that they were bumped where the protocol requires it.

use klamm_core::sorted::SortedMap;
use klamm_core::types::{OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTION_TOPIC, TopicIdPartition};
use klamm_wire::messages::{JoinGroupRequest, Request, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::claims::END_TXN_BUMPS;
use super::facts::{Basis, Fact, Facts, Origin, Protocol, Tick, View};
use super::keys::{Claim, Item, Key, resolve, shard};
use super::outcomes::has_succeeded;
use super::resets::share_session;

/// What members have said of their groups.
#[derive(Clone, Debug, Default)]
pub(super) struct Groups {
    /// The last JoinGroup that each group accepted.
    pub(super) joins: SortedMap<Str, JoinGroupRequest>,
    /// The source topics of each streams group, by subtopology.
    sources: SortedMap<(Str, Str), Vec<Str>>,
}

/// One response that is learned from.
pub(super) struct Lesson<'a> {
    pub(super) view: &'a View<'a>,
    pub(super) facts: &'a mut Facts,
    pub(super) groups: &'a mut Groups,
    /// When the request arrived.
    pub(super) arrived: Tick,
    /// The same, or the present if the request itself was the only reset meanwhile.
    pub(super) since: Tick,
    /// Epochs that should have been bumped, each with a sentence.
    pub(super) unbumped: Vec<(Key, String)>,
}

/// The log that stores the state of a key.
pub(super) fn log_of(view: &View<'_>, key: &Key) -> Option<TopicIdPartition> {
    match key {
        Key::Producer(log, _) | Key::Coordinator(log, _) | Key::Marker(log, _) => Some(*log),
        Key::Transaction(id, _) => shard(view.image, TRANSACTION_TOPIC, id),
        Key::Member(group, _) | Key::Assignment(group, ..) | Key::Instance(group, _) => {
            shard(view.image, OFFSETS_TOPIC, group)
        }
        Key::ShareLeader(group, id) | Key::ShareState(group, id) => {
            shard(view.image, SHARE_TOPIC, &format!("{group}:{}:{}", id.topic_id.to_base64(), id.partition))
        }
        _ => None,
    }
}

impl Lesson<'_> {
    /// Learns a fact of a coordinator. A durable one is in its log before the response is sent.
    fn learn(&mut self, key: Key, fact: Fact, is_durable: bool) {
        let Some(log) = log_of(self.view, &key) else { return };
        let term = self.facts.term(self.view.node, log).filter(|term| term.since < self.arrived);
        let Some(term) = term else { return };
        let basis = match self.view.log(log).filter(|_| is_durable) {
            Some(log) => Basis::Prefix(log.end - 1, log.epoch_at(log.end - 1)),
            None => Basis::Memory,
        };
        let origin = Some(Origin { log, term, basis });
        self.facts.raise(self.view, key, Fact { since: self.since, time: self.view.now, origin, ..fact });
    }

    fn learn_session(&mut self, key: Key, accepted_epoch: i32) {
        let fact = Fact { since: self.since, ..Fact::of(i64::from(accepted_epoch) + 1) };
        self.facts.raise(self.view, key, fact);
    }

    fn require_bump(&mut self, key: Key, cause: &str, before: i64, after: i64) {
        if after <= before {
            let sentence = format!("returned {} {after} for {cause}; it must be above {before}", key.kind());
            self.unbumped.push((key, sentence));
        }
    }

    /// Learns from a request, its claims and its response.
    pub(super) fn take(&mut self, version: i16, request: &Request, claims: &[Claim], response: &Response) {
        self.of_sessions(request, response);
        self.of_controller(request, response);
        self.of_transactions(version, request, response);
        self.of_classic_groups(request, response);
        self.of_heartbeats(request, response);
        for claim in claims.iter().filter(|claim| has_succeeded(response, &claim.item)) {
            let fact = Fact { retry_epoch: claim.epoch - 1, ..Fact::of(claim.epoch) };
            match (&claim.key, request) {
                (Key::Transaction(..), Request::AddPartitionsToTxn(_) | Request::AddOffsetsToTxn(_))
                | (Key::ShareLeader(..) | Key::ShareState(..), _) => {
                    self.learn(claim.key.clone(), fact, true)
                }
                _ => {}
            }
        }
    }

    fn of_sessions(&mut self, request: &Request, response: &Response) {
        let node = self.view.node;
        if let (Request::Fetch(fetch), Response::Fetch(fetched)) = (request, response) {
            if fetch.session_epoch <= 0 || fetched.error_code == ErrorCode::FETCH_SESSION_ID_NOT_FOUND {
                self.facts.all.remove(&Key::FetchSession(node, fetch.session_id));
            }
            if fetched.error_code.is_none() && fetched.session_id != 0 {
                self.learn_session(Key::FetchSession(node, fetched.session_id), fetch.session_epoch);
            }
        } else if let Some((group, member, epoch @ 0..)) = share_session(request)
            && has_succeeded(response, &Item::Whole)
        {
            self.learn_session(Key::ShareSession(node, group.clone(), member.clone()), epoch);
        }
    }

    fn of_controller(&mut self, request: &Request, response: &Response) {
        let (Request::AlterPartition(request), Response::AlterPartition(response)) = (request, response)
        else {
            return;
        };
        for (topic, result) in request.topics.iter().zip(&response.topics) {
            for (proposal, state) in topic.partitions.iter().zip(&result.partitions) {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: proposal.partition_index };
                let published = self.view.image.partition(id).filter(|_| state.error_code.is_none());
                // One partition epoch has one ISR.
                if published
                    .is_some_and(|it| it.partition_epoch == state.partition_epoch && it.isr != state.isr)
                {
                    let epoch = state.partition_epoch.into();
                    self.require_bump(Key::Partition(id), "a changed ISR", epoch, epoch);
                }
            }
        }
    }

    fn of_transactions(&mut self, version: i16, request: &Request, response: &Response) {
        let (id, before, after) = match (request, response) {
            (Request::InitProducerId(it), Response::InitProducerId(new)) if new.error_code.is_none() => {
                let Some(id) = &it.transactional_id else { return };
                (id, (it.producer_id, it.producer_epoch), (new.producer_id, new.producer_epoch))
            }
            (Request::EndTxn(it), Response::EndTxn(new))
                if new.error_code.is_none() && version >= END_TXN_BUMPS =>
            {
                (
                    &it.transactional_id,
                    (it.producer_id, it.producer_epoch),
                    (new.producer_id, new.producer_epoch),
                )
            }
            _ => return,
        };
        let (key, epoch) = (Key::Transaction(id.clone(), after.0), i64::from(after.1));
        let is_new_producer = before.0 < 0;
        let known = self
            .facts
            .get(self.view, &key)
            .filter(|known| known.since < self.arrived)
            .map(|known| known.epoch);
        if let Some(known) = known.filter(|_| is_new_producer) {
            self.require_bump(key.clone(), "a new producer", known, epoch);
        } else if before.0 == after.0 {
            self.require_bump(key.clone(), request.api_key().name(), before.1.into(), epoch);
        }
        // A new producer fences its predecessor's retries too.
        self.learn(key, Fact { retry_epoch: epoch - i64::from(!is_new_producer), ..Fact::of(epoch) }, true);
    }

    fn learn_member(&mut self, group: &Str, member: &Str, fact: Fact, is_durable: bool) {
        if let Some(instance) = &fact.partner {
            let holder = Fact { partner: Some(member.clone()), ..Fact::of(0) };
            self.learn(Key::Instance(group.clone(), instance.clone()), holder, is_durable);
        }
        self.learn(Key::Member(group.clone(), member.clone()), fact, is_durable);
    }

    /// A member has left or has expired.
    pub(super) fn remove_member(&mut self, group: &Str, member: &Str, is_durable: bool) {
        let key = Key::Member(group.clone(), member.clone());
        if let Some(known) = self.facts.all.get(&key) {
            self.learn(key, Fact { is_removed: true, ..known.clone() }, is_durable);
        }
    }

    /// A classic group writes its state when the leader has sent the assignment.
    fn of_classic_groups(&mut self, request: &Request, response: &Response) {
        match (request, response) {
            (Request::JoinGroup(it), Response::JoinGroup(joined)) if joined.error_code.is_none() => {
                let fact = Fact { partner: it.group_instance_id.clone(), ..Fact::of(joined.generation_id) };
                self.learn_member(&it.group_id, &joined.member_id, fact, false);
                self.groups.joins.insert(it.group_id.clone(), it.clone());
            }
            (Request::SyncGroup(it), Response::SyncGroup(synced)) if synced.error_code.is_none() => {
                let fact = Fact { partner: it.group_instance_id.clone(), ..Fact::of(it.generation_id) };
                self.learn_member(&it.group_id, &it.member_id, fact, true);
            }
            (Request::LeaveGroup(it), Response::LeaveGroup(left)) if left.error_code.is_none() => {
                for member in left.members.iter().filter(|member| member.error_code.is_none()) {
                    self.remove_member(&it.group_id, &member.member_id, false);
                }
            }
            _ => {}
        }
    }

    fn of_heartbeat(&mut self, (group, member): (&Str, &Str), sent_epoch: i32, fact: Fact) {
        match sent_epoch {
            -1 => self.remove_member(group, member, true),
            ..=-2 => {}
            _ => {
                let (key, sent) = (Key::Member(group.clone(), member.clone()), i64::from(sent_epoch));
                self.require_bump(key, "a heartbeat", sent - 1, fact.epoch);
                let retry_epoch = if sent < fact.epoch { sent } else { 0 };
                self.learn_member(group, member, Fact { retry_epoch, ..fact }, true);
            }
        }
    }

    fn of_heartbeats(&mut self, request: &Request, response: &Response) {
        match (request, response) {
            (Request::ConsumerGroupHeartbeat(it), Response::ConsumerGroupHeartbeat(new))
                if new.error_code.is_none() =>
            {
                let member = new.member_id.as_ref().unwrap_or(&it.member_id);
                let (protocol, partner) = (Protocol::Consumer, it.instance_id.clone());
                self.of_heartbeat(
                    (&it.group_id, member),
                    it.member_epoch,
                    Fact { protocol, partner, ..Fact::of(new.member_epoch) },
                );
                let topics = new.assignment.iter().flat_map(|assignment| &assignment.topic_partitions);
                let assigned = topics.flat_map(|topic| {
                    topic
                        .partitions
                        .iter()
                        .map(|index| TopicIdPartition { topic_id: topic.topic_id, partition: *index })
                });
                self.of_assignment(&it.group_id, member, &assigned.collect::<Vec<_>>());
            }
            (Request::StreamsGroupHeartbeat(it), Response::StreamsGroupHeartbeat(new))
                if new.error_code.is_none() =>
            {
                let fact = Fact { protocol: Protocol::Streams, ..Fact::of(new.member_epoch) };
                self.of_heartbeat((&it.group_id, &it.member_id), it.member_epoch, fact);
                for part in it.topology.iter().flat_map(|topology| &topology.subtopologies) {
                    let name = (it.group_id.clone(), part.subtopology_id.clone());
                    self.groups.sources.insert(name, part.source_topics.clone());
                }
                let mut assigned = Vec::new();
                for tasks in new.active_tasks.iter().flatten() {
                    let sources =
                        self.groups.sources.get(&(it.group_id.clone(), tasks.subtopology_id.clone()));
                    for topic in sources.into_iter().flatten() {
                        let partitions = tasks.partitions.iter();
                        assigned.extend(
                            partitions
                                .filter_map(|index| resolve(self.view.image, topic, Uuid::ZERO, *index)),
                        );
                    }
                }
                self.of_assignment(&it.group_id, &it.member_id, &assigned);
            }
            (Request::ShareGroupHeartbeat(it), Response::ShareGroupHeartbeat(new))
                if new.error_code.is_none() =>
            {
                let fact = Fact { protocol: Protocol::Share, ..Fact::of(new.member_epoch) };
                self.of_heartbeat((&it.group_id, &it.member_id), it.member_epoch, fact);
            }
            _ => {}
        }
    }

    /// A member has these partitions, so every other member can receive them only in its present epoch or a later one.
    fn of_assignment(&mut self, group: &Str, member: &Str, assigned: &[TopicIdPartition]) {
        if assigned.is_empty() {
            return;
        }
        let others = members(self.facts, self.view, group)
            .filter(|(other, fact)| *other != member && fact.protocol != Protocol::Classic);
        let others: Vec<(Str, i64)> = others.map(|(other, fact)| (other.clone(), fact.epoch)).collect();
        for (other, epoch) in others {
            for id in assigned {
                self.learn(Key::Assignment(group.clone(), other.clone(), *id), Fact::of(epoch), true);
            }
        }
    }
}

/// The members of a group that the node has to know, and that have not been seen to leave.
pub(super) fn members<'a>(
    facts: &'a Facts,
    view: &'a View<'a>,
    group: &'a Str,
) -> impl Iterator<Item = (&'a Str, &'a Fact)> {
    let of_group = facts.all.range(Key::Member(group.clone(), Str::default())..).map_while(
        move |(key, fact)| match key {
            Key::Member(own, member) if own == group => Some((key, member, fact)),
            _ => None,
        },
    );
    of_group
        .filter(|(key, _, fact)| !fact.is_removed && facts.binds(view, key, fact))
        .map(|(_, member, fact)| (member, fact))
}
