//! Group membership without a consumer.
//!
//! [`GroupMember`] speaks the classic protocol (JoinGroup, SyncGroup, Heartbeat) for any [`Protocol`], such as `sr` or
//! `connect`. [`streams::StreamsMember`] speaks the protocol of streams groups (KIP-1071). The consumer is built on the
//! same state machines.

pub(crate) mod classic;
pub(crate) mod heartbeats;
mod member;
pub mod streams;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use klamm_wire::{ApiKey, ErrorCode, Str};

use crate::Metadata;
use crate::producer::GroupOffsets;
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

pub use member::{GroupMember, MemberCommand, MemberConfig, MemberOutcome};

/// What the members of a classic group tell each other. The coordinator only passes the bytes on.
///
/// Kafka: the abstract methods of `AbstractCoordinator`.
pub trait Protocol: Clone + fmt::Debug {
    /// One member's assignment, decoded.
    type Assignment: Clone + fmt::Debug;

    /// The protocol type, such as `consumer`, `connect` or `sr`. All members of a group use the same.
    fn protocol_type(&self) -> Str;

    /// The supported protocol names, preferred one first, each with this member's metadata. Called for every join.
    /// `generation` is the last one that this member was part of, or -1.
    fn metadata(&mut self, generation: i32) -> Vec<(Str, Bytes)>;

    /// The topics that must be described in the metadata before [`Protocol::assign`] is called.
    fn topics(&self, _group: &JoinedGroup) -> BTreeSet<Str> {
        BTreeSet::new()
    }

    /// Computes the assignments of all members. Called on the leader, once for each generation.
    fn assign(&mut self, group: &JoinedGroup, metadata: &Metadata) -> Assignments;

    /// Decodes this member's assignment. The bytes are empty if the leader has assigned nothing to it. `None` ends
    /// the membership with `INCONSISTENT_GROUP_PROTOCOL`.
    fn on_assignment(&mut self, generation: &Generation, assignment: &Bytes) -> Option<Self::Assignment>;

    /// Whether a member keeps its assignment while it rejoins (KIP-415, KIP-429). The protocol itself must then tell
    /// members what to release.
    fn is_cooperative(&self) -> bool {
        false
    }

    /// Whether this new metadata requires a rebalance.
    fn is_outdated(&self, _metadata: &Metadata) -> bool {
        false
    }

    /// The member has lost its assignment, and must not claim it in its next join.
    fn on_lost(&mut self) {}
}

/// The result of [`Protocol::assign`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Assignments {
    /// The encoded assignments, by member id.
    Ready(BTreeMap<Str, Bytes>),
    /// The owner computes them later: it receives [`MemberOutcome::Leading`] and sends [`MemberCommand::Assign`].
    /// Heartbeats continue in the meantime.
    Deferred,
    /// The members' metadata cannot be used. Ends the membership with `INCONSISTENT_GROUP_PROTOCOL`.
    Invalid,
}

/// A generation of a classic group, as one member sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Generation {
    /// The generation id.
    pub id: i32,
    /// This member.
    pub member_id: Str,
    /// The member that computes the assignments.
    pub leader_id: Str,
    /// The protocol name that the coordinator has selected.
    pub protocol_name: Str,
}

/// The group as its leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct JoinedGroup {
    /// The generation to compute assignments for.
    pub generation: Generation,
    /// All members, including the leader.
    pub members: Vec<JoinedMember>,
}

/// A member as the leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct JoinedMember {
    /// The member id.
    pub member_id: Str,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Str>,
    /// Its metadata for the selected protocol name.
    pub metadata: Bytes,
}

/// Identifies a member in offset commits, so that the coordinator can fence it (KIP-447).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupMetadata {
    /// `group.id`.
    pub group_id: Str,
    /// The member id.
    pub member_id: Str,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Str>,
    /// The generation id, or the member epoch.
    pub generation: i32,
}

impl GroupMetadata {
    /// These next offsets and leader epochs, to be committed by a transaction in the name of this member.
    pub fn with_offsets(self, offsets: BTreeMap<TopicPartition, (Offset, LeaderEpoch)>) -> GroupOffsets {
        let Self { group_id, member_id, instance_id, generation } = self;
        GroupOffsets { group_id, member_id, instance_id, generation, offsets }
    }
}

/// Identifies a two-step revocation. The confirmation of one that has ended is ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RevocationId(pub u64);

/// Why a member cannot take part in its group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum GroupError {
    /// The coordinator has rejected the member, with this code and message. The member does not try again.
    Rejected(ErrorCode, Option<Str>),
    /// The member may not describe some of its topics. It keeps trying, because ACLs can change.
    TopicsDenied,
    /// The coordinator does not support this API. The member does not try again.
    Unsupported(ApiKey),
}

impl fmt::Display for GroupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rejected(code, None) => write!(f, "the group coordinator rejected the member: {code}"),
            Self::Rejected(code, Some(message)) => {
                write!(f, "the group coordinator rejected the member: {code}: {message}")
            }
            Self::TopicsDenied => write!(f, "the member is not authorized to describe all of its topics"),
            Self::Unsupported(key) => write!(f, "the broker does not support {}", key.name()),
        }
    }
}

impl core::error::Error for GroupError {}

/// A membership request, with the attempt that it belongs to. Responses to earlier attempts are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupRequest {
    Join(u64),
    Sync(u64),
    Heartbeat(u64),
    Leave,
}

/// A timeout as the protocol carries it.
pub(crate) fn wire_ms(milliseconds: u32) -> i32 {
    i32::try_from(milliseconds).unwrap_or(i32::MAX)
}
