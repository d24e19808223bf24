//! The same member with the classic protocol, while the clients of its group are changed one by one.
//!
//! In a group of the consumer protocol the coordinator assigns; in a classic one whoever leads gives everybody in turn one
//! more partition. A cooperative member keeps what it owns while it joins, gives up what it is not given any more, and joins
//! again; an eager one lets go of everything first.
//!
//! A static member that comes back is given what it had, and nobody moves. Whatever it had still to give up is nobody's then
//! until something else moves the group: it has forgotten that it had it. So it asks for a rebalance when it is back, which
//! real clients do not do.
//!
//! Source: KIP-345 (static members), KIP-429 (cooperative rebalancing), KIP-848 (online upgrade and downgrade).

use bytes::{BufMut, Bytes, BytesMut};
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::TopicPartition;
use klamm_wire::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use klamm_wire::messages::consumer_protocol_subscription::TopicPartition as Owned;
use klamm_wire::messages::join_group_request::JoinGroupRequestProtocol;
use klamm_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use klamm_wire::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, JoinGroupRequest, JoinGroupResponse, Request,
};
use klamm_wire::{Decoder, ErrorCode, Message, Str, Uuid};

use super::{Consumer, Purpose};
use crate::checkers::consumers;
use crate::clients::classic;
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, PartitionId};
use crate::network::Stamp;

/// Version of the embedded messages: the first one with owned partitions.
const VERSION: i16 = 1;

/// How the members of a group are changed from one protocol to the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The member begins with the classic protocol.
    pub starts_classic: bool,
    /// Members of the classic protocol keep their partitions while they join.
    pub is_cooperative: bool,
}

/// Where a member of the classic protocol is.
#[derive(Clone, Debug)]
pub(super) enum Step {
    Join,
    /// With the assignments, if it is the one who makes them; when it asked to join, and whether with nothing.
    Sync(Vec<SyncGroupRequestAssignment>, (Time, bool)),
    Work,
}

fn versioned(message: &impl Message) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(VERSION);
    bytes.put_slice(&message.to_bytes(VERSION).expect("names are short"));
    bytes.freeze()
}

fn read<M: Message>(bytes: &Bytes) -> Option<M> {
    M::decode(&mut Decoder::new(bytes.get(2..).map(|body| bytes.slice_ref(body))?), VERSION).ok()
}

fn by_topic(names: impl Iterator<Item = TopicPartition>) -> SortedMap<Str, Vec<i32>> {
    let mut topics: SortedMap<Str, Vec<i32>> = SortedMap::new();
    for name in names {
        topics.entry(name.topic).or_default().push(name.partition);
    }
    topics
}

impl Consumer {
    /// What a member of the classic protocol sends when its next heartbeat is due.
    pub(super) fn classic_request(&mut self, now: Time, ledger: &Ledger) -> (i16, Request, Purpose) {
        match &self.step {
            Step::Join => (5, self.join(ledger).into(), Purpose::Join(now, self.owned.is_empty())),
            Step::Sync(assignments, joined) => {
                (3, classic::sync(&self.me, assignments.clone()).into(), Purpose::Sync(*joined))
            }
            Step::Work => (3, classic::heartbeat(&self.me).into(), Purpose::Beat(now)),
        }
    }

    fn join(&self, ledger: &Ledger) -> JoinGroupRequest {
        let session_ms = i32::try_from(self.config.session_ms).expect("small");
        let owned = self.partitions(ledger, &self.owned).into_iter();
        let owned = by_topic(owned.map(|partition| ledger.partitions[partition].name.clone())).into_iter();
        let subscription = ConsumerProtocolSubscription {
            topics: self.config.topics.clone(),
            // A member that joins again is only heard if it says something else than before.
            user_data: self.returns.then(|| "is back".into()),
            owned_partitions: owned.map(|(topic, partitions)| Owned { topic, partitions }).collect(),
            ..ConsumerProtocolSubscription::default()
        };
        let protocol = JoinGroupRequestProtocol { name: "turns".into(), metadata: versioned(&subscription) };
        JoinGroupRequest {
            protocols: vec![protocol],
            ..classic::join(&self.me, session_ms, self.config.rebalance_ms)
        }
    }

    pub(super) fn on_joined(
        &mut self,
        now: Time,
        joined: (Time, bool),
        answer: &JoinGroupResponse,
        ledger: &mut Ledger,
    ) {
        self.heartbeat_at = now;
        match answer.error_code {
            ErrorCode::NONE => {
                self.me.generation = answer.generation_id;
                self.me.member_id = answer.member_id.clone();
                // Nobody leads where the coordinator assigns.
                let is_mixed = answer.leader.is_empty();
                ledger.coverage.hit(if is_mixed { Point::MixedGroup } else { Point::ClassicAgain });
                self.step = Step::Sync(self.assign(answer, ledger), joined);
            }
            ErrorCode::MEMBER_ID_REQUIRED => self.me.member_id = answer.member_id.clone(),
            error => self.on_refused_classic(now, error, ledger),
        }
    }

    /// What whoever leads sends with its SyncGroup; the others send nothing. What somebody else still owns than who is to
    /// have it is nobody's in this generation: its owner gives it up and joins again.
    fn assign(&self, answer: &JoinGroupResponse, ledger: &Ledger) -> Vec<SyncGroupRequestAssignment> {
        if answer.leader != answer.member_id {
            return Vec::new();
        }
        let mut ids: Vec<&Str> = answer.members.iter().map(|member| &member.member_id).collect();
        ids.sort_unstable();
        let mut owners: SortedMap<TopicPartition, SortedSet<&Str>> = SortedMap::new();
        for member in &answer.members {
            let said: Option<ConsumerProtocolSubscription> = read(&member.metadata);
            for owned in said.into_iter().flat_map(|said| said.owned_partitions) {
                for partition in owned.partitions {
                    let name = TopicPartition { topic: owned.topic.clone(), partition };
                    owners.entry(name).or_default().insert(&member.member_id);
                }
            }
        }
        let names = self.config.partitions.iter().map(|partition| ledger.partitions[*partition].name.clone());
        let targets: Vec<(TopicPartition, &Str)> = names.zip(ids.iter().copied().cycle()).collect();
        let is_free = |name: &TopicPartition, target: &Str| {
            owners.get(name).is_none_or(|owners| owners.iter().all(|owner| *owner == target))
        };
        let assignment = |id: &&Str| {
            let mine = targets.iter().filter(|(name, target)| target == id && is_free(name, target));
            let assigned = by_topic(mine.map(|(name, _)| name.clone())).into_iter();
            let message = ConsumerProtocolAssignment {
                assigned_partitions: assigned
                    .map(|(topic, partitions)| Assigned { topic, partitions })
                    .collect(),
                user_data: None,
            };
            SyncGroupRequestAssignment { member_id: (*id).clone(), assignment: versioned(&message) }
        };
        ids.iter().map(assignment).collect()
    }

    pub(super) fn on_synced(
        &mut self,
        now: Time,
        joined: (Time, bool),
        assignment: &Bytes,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        let read: Option<ConsumerProtocolAssignment> = read(assignment);
        let topics = read.into_iter().flat_map(|read| read.assigned_partitions);
        let mut given: SortedSet<(Uuid, i32)> = SortedSet::new();
        for topic in topics {
            let Some(id) = ledger.topics.get(&topic.topic).and_then(|facts| facts.id) else {
                // Who leads may give out topics that are only being created.
                self.step = Step::Join;
                self.heartbeat_at = now.after_ms(100);
                return;
            };
            given.extend(topic.partitions.into_iter().map(|partition| (id, partition)));
        }
        self.step = if self.returns { Step::Join } else { Step::Work };
        self.returns = false;
        self.heartbeat_at = now.after_ms(self.heartbeat_ms);
        self.on_assigned(now, given, ledger);
        self.settle(now, joined, stamp, ledger);
    }

    /// A heartbeat of the classic protocol was answered.
    pub(super) fn on_beat(
        &mut self,
        now: Time,
        sent: Time,
        error: ErrorCode,
        stamp: &Stamp,
        ledger: &mut Ledger,
    ) {
        match error {
            ErrorCode::NONE => self.settle(now, (sent, false), stamp, ledger),
            error => self.on_refused_classic(now, error, ledger),
        }
    }

    /// Its place in the group is not what it took it for, or the coordinator is not.
    pub(super) fn on_refused_classic(&mut self, now: Time, error: ErrorCode, ledger: &mut Ledger) {
        match error {
            // It joins again when it has given up what it has to.
            ErrorCode::REBALANCE_IN_PROGRESS if self.giving_up.is_some() => {}
            ErrorCode::REBALANCE_IN_PROGRESS => self.rejoin(now, ledger),
            ErrorCode::FENCED_INSTANCE_ID => self.begin_anew(now, ledger),
            ErrorCode::UNKNOWN_MEMBER_ID => {
                self.join_again(now, ledger);
                self.me.member_id = Str::default();
            }
            ErrorCode::ILLEGAL_GENERATION
            | ErrorCode::GROUP_ID_NOT_FOUND
            | ErrorCode::INCONSISTENT_GROUP_PROTOCOL => self.join_again(now, ledger),
            error => {
                self.heartbeat_at = now.after_ms(self.random.between(10, 100));
                self.cluster.on_error(now, error);
                self.cluster.lose_coordinator(now);
            }
        }
        self.next_at = now.after_ms(self.random.between(10, 100));
    }

    /// The group moves, and the member with it.
    pub(super) fn rejoin(&mut self, now: Time, ledger: &mut Ledger) {
        if !self.config.change.is_some_and(|change| change.is_cooperative) {
            consumers::let_go(ledger, &self.me);
            self.owned.clear();
            self.complete = false;
        }
        self.step = Step::Join;
        self.heartbeat_at = now.after_ms(self.random.below(20));
    }

    /// Lets the next process of this member speak either protocol.
    pub(super) fn maybe_change(&mut self) {
        if self.config.change.is_none() {
            return;
        }
        // In the end everybody stays what it is.
        self.speaks_classic = if self.ending { self.speaks_classic } else { self.random.chance(500_000) };
        let is_cooperative = self.config.change.is_some_and(|change| change.is_cooperative);
        self.returns = self.speaks_classic && is_cooperative && self.config.is_static;
        if self.speaks_classic {
            self.me.member_id = Str::default();
        }
    }

    /// The partitions that it has, in numbers of the workload.
    pub(super) fn kept(&self, ledger: &Ledger) -> Vec<PartitionId> {
        match &self.giving_up {
            Some((kept, _)) => self.partitions(ledger, kept),
            None => self.partitions(ledger, &self.owned),
        }
    }
}
