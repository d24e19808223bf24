//! Members of a group of the classic protocol, which share a topic of one partition.
//!
//! They do what the protocol asks of them: who has to join gives up what it has, the first one of a generation says who
//! gets what, and the others hear it. With every generation the partition changes hands.

use bytes::Bytes;
use klamm_core::edge::PeerRequest;
use klamm_wire::messages::join_group_request::JoinGroupRequestProtocol;
use klamm_wire::messages::leave_group_request::MemberIdentity;
use klamm_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use klamm_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use klamm_wire::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest, Response,
    SyncGroupRequest,
};
use klamm_wire::{ErrorCode, Str};

use crate::link::MEMBER;
use crate::member::GROUP;
use crate::step::Step;
use crate::truth::Rule;
use crate::world::{Mishap, World};
use crate::writer::{TOPIC, ask};

/// No session ends by itself.
const SESSION_MS: i32 = 1_800_000;
/// Who gets the partition.
const OWNER: &[u8] = b"owner";

/// How far members work.
const END: i64 = 2;

/// The group, and where it is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ClassicGroup {
    pub(crate) members: Vec<ClassicMember>,
    /// Whoever gets the partition begins here.
    pub(crate) offset: i64,
    owner: Option<usize>,
    /// Whether another member got the partition than had it before.
    pub(crate) has_changed_hands: bool,
}

impl ClassicGroup {
    pub(crate) fn new(members: usize) -> Self {
        let members = vec![ClassicMember::new(); members];
        Self { members, offset: 0, owner: None, has_changed_hands: false }
    }

    /// What members can do, and what can happen to them.
    pub(crate) fn steps(&self, world: &World, steps: &mut Vec<Step>) {
        for (index, member) in (0..).zip(&self.members) {
            if !member.is_waiting {
                steps.push(Step::GoOn(index));
                if member.position.is_some_and(|position| position < END) {
                    steps.push(Step::Commit(index));
                }
            }
            if member.has_joined() && world.may(Mishap::Expulsion) {
                steps.push(Step::Expel(index));
            }
        }
    }

    /// Takes over where the group is, as its coordinator says.
    ///
    /// # Errors
    /// What is broken, and how.
    pub(crate) fn judge(&mut self, offset: i64, step: Step) -> Result<(), (Rule, String)> {
        let before = core::mem::replace(&mut self.offset, offset.max(0));
        if self.offset < before {
            return Err((
                Rule::GroupOffset,
                format!("the committed offset moved back from {before} to {}", self.offset),
            ));
        }
        if let Step::Ask(id) | Step::AskInVain(id) = step
            && self.offset > before
        {
            let by = self.members[usize::from(id.from - MEMBER)].generation;
            let is_newer = |member: &&ClassicMember| member.is_owner && member.generation > by;
            if let Some(owner) = self.members.iter().find(is_newer) {
                let sentence = format!(
                    "a member of generation {by} committed an offset, but the partition has an \
                         owner in generation {}",
                    owner.generation
                );
                return Err((Rule::GroupOffset, sentence));
            }
        }
        for (index, member) in self.members.iter_mut().enumerate() {
            if member.is_owner && member.position.is_none() {
                member.position = Some(self.offset);
                self.has_changed_hands |= self.owner.replace(index).is_some_and(|owner| owner != index);
            }
        }
        let owners: Vec<i32> = self.members.iter().filter(|it| it.is_owner).map(|it| it.generation).collect();
        match owners[..] {
            [one, other] if one == other => {
                Err((Rule::OneOwner, format!("both members own the partition in generation {one}")))
            }
            _ => Ok(()),
        }
    }
}

/// What a member does next.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    /// Joins.
    Joining,
    /// Asks what is its own. Who has to say it knows the members.
    Syncing(Vec<Str>),
    /// Says that it lives, and works.
    Working,
}

/// A member that believes what it was told last.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ClassicMember {
    /// Empty until the coordinator has given it one.
    id: Str,
    pub(crate) generation: i32,
    phase: Phase,
    /// The partition is its own.
    pub(crate) is_owner: bool,
    /// It has worked through everything below; `None` until it has asked where the group is.
    pub(crate) position: Option<i64>,
    /// Whether it waits for an answer.
    pub(crate) is_waiting: bool,
}

impl ClassicMember {
    pub(crate) fn new() -> Self {
        let (id, phase) = (Str::default(), Phase::Joining);
        Self { id, generation: -1, phase, is_owner: false, position: None, is_waiting: false }
    }

    /// Whether the coordinator knows it, as far as it has heard.
    pub(crate) fn has_joined(&self) -> bool {
        !self.id.is_empty()
    }

    /// Joins, asks for its part, or says that it lives.
    pub(crate) fn go_on(&mut self) -> PeerRequest {
        self.is_waiting = true;
        match &self.phase {
            Phase::Joining => {
                self.is_owner = false;
                self.position = None;
                let protocol = JoinGroupRequestProtocol { name: "p".into(), metadata: Bytes::new() };
                let request = JoinGroupRequest {
                    group_id: GROUP.into(),
                    session_timeout_ms: SESSION_MS,
                    rebalance_timeout_ms: SESSION_MS,
                    member_id: self.id.clone(),
                    protocol_type: "consumer".into(),
                    protocols: vec![protocol],
                    ..JoinGroupRequest::default()
                };
                // A version in which who joins is a member at once, which is one step less.
                ask(0, 3, request.into())
            }
            Phase::Syncing(members) => {
                let turn = usize::try_from(self.generation).expect("generations are counted from one");
                let owner = members.get(turn % members.len().max(1));
                let assignment = |id: &Str| SyncGroupRequestAssignment {
                    member_id: id.clone(),
                    assignment: Bytes::from_static(OWNER),
                };
                let request = SyncGroupRequest {
                    group_id: GROUP.into(),
                    generation_id: self.generation,
                    member_id: self.id.clone(),
                    assignments: owner.map(assignment).into_iter().collect(),
                    ..SyncGroupRequest::default()
                };
                ask(0, 3, request.into())
            }
            Phase::Working => {
                let request = HeartbeatRequest {
                    group_id: GROUP.into(),
                    generation_id: self.generation,
                    member_id: self.id.clone(),
                    ..HeartbeatRequest::default()
                };
                ask(0, 3, request.into())
            }
        }
    }

    /// Works on, and says how far it is.
    pub(crate) fn commit(&mut self) -> PeerRequest {
        self.is_waiting = true;
        let position = self.position.as_mut().expect("it works");
        *position += 1;
        let partition = OffsetCommitRequestPartition {
            partition_index: 0,
            committed_offset: *position,
            ..OffsetCommitRequestPartition::default()
        };
        let topic = OffsetCommitRequestTopic {
            name: TOPIC.into(),
            partitions: vec![partition],
            ..OffsetCommitRequestTopic::default()
        };
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            generation_id_or_member_epoch: self.generation,
            member_id: self.id.clone(),
            topics: vec![topic],
            ..OffsetCommitRequest::default()
        };
        ask(0, 7, request.into())
    }

    /// Somebody takes it out of the group; it does not hear of that.
    pub(crate) fn expel(&self) -> PeerRequest {
        let member = MemberIdentity { member_id: self.id.clone(), ..MemberIdentity::default() };
        let request = LeaveGroupRequest {
            group_id: GROUP.into(),
            members: vec![member],
            ..LeaveGroupRequest::default()
        };
        ask(0, 4, request.into())
    }

    /// `None` if the answer is lost.
    pub(crate) fn on_answer(&mut self, response: Option<&Response>) {
        self.is_waiting = false;
        let error = match response {
            Some(Response::JoinGroup(joined)) => {
                self.on_joined(joined);
                joined.error_code
            }
            Some(Response::SyncGroup(synced)) => {
                if synced.error_code == ErrorCode::NONE {
                    self.phase = Phase::Working;
                    self.is_owner = synced.assignment == OWNER;
                }
                synced.error_code
            }
            Some(Response::Heartbeat(heard)) => heard.error_code,
            Some(Response::OffsetCommit(committed)) => committed.topics[0].partitions[0].error_code,
            _ => return,
        };
        match error {
            ErrorCode::REBALANCE_IN_PROGRESS => self.phase = Phase::Joining,
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::ILLEGAL_GENERATION => *self = Self::new(),
            _ => {}
        }
    }

    fn on_joined(&mut self, joined: &JoinGroupResponse) {
        if joined.error_code == ErrorCode::NONE {
            self.id = joined.member_id.clone();
            self.generation = joined.generation_id;
            self.phase =
                Phase::Syncing(joined.members.iter().map(|member| member.member_id.clone()).collect());
        }
    }
}
