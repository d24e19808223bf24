//! What the protocols of consumer groups (KIP-848) and streams groups (KIP-1071) share: a member epoch, and one
//! heartbeat at a time that joins, acknowledges and leaves.
//!
//! Kafka: `AbstractHeartbeatRequestManager`.

use alloc::vec::Vec;

use klamm_wire::messages::Request;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::{GroupError, GroupMetadata, GroupRequest};
use crate::cluster::{Cluster, Coordinated};
use crate::{ClientEffect, ErrorClass, Lane, NodeRef};
use klamm_common::time::{Now, Timestamp};

/// Member epochs with a special meaning.
pub(crate) const JOIN: i32 = 0;
const LEAVE: i32 = -1;
const STATIC_LEAVE: i32 = -2;

/// A heartbeat that must be sent now.
#[derive(Debug)]
pub(crate) struct Beat {
    node: NodeRef,
    tag: GroupRequest,
    pub(crate) version: i16,
    /// Negative to leave: the request then carries only the member's ids.
    pub(crate) epoch: i32,
    /// All fields must be sent, because the coordinator may have missed some.
    pub(crate) is_full: bool,
}

impl Beat {
    pub(crate) fn send<T: Clone + From<GroupRequest>, O>(
        self,
        now: Now,
        cluster: &mut Cluster<T>,
        request: Request,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        cluster.send(now, &self.node, self.tag.into(), self.version, request, fx);
    }
}

/// The fields that all heartbeat responses have.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<Str>,
    pub(crate) member_id: Option<Str>,
    pub(crate) epoch: i32,
    pub(crate) interval_ms: i32,
}

/// What a response means for the embedding machine.
#[derive(Debug)]
pub(crate) enum Verdict {
    Nothing,
    /// The rest of the response applies.
    Accepted,
    /// The assignment is lost. The member joins again.
    Fenced,
    /// To be reported. The membership has ended unless it is [`GroupError::TopicsDenied`].
    Failed(GroupError),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Heartbeats {
    /// Its generation is the member epoch.
    pub(crate) member: GroupMetadata,
    /// Changes whenever the member loses its place in the group.
    attempt: u64,
    /// The coordinator may know this member.
    is_inside: bool,
    is_rejected: bool,
    is_leaving: bool,
    in_flight: bool,
    failures: u32,
    due_at: Timestamp,
    /// There is news that the heartbeat in flight does not carry.
    is_urgent: bool,
    /// A request was lost or fenced, so this member itself may hold the instance id that its join asks for.
    may_hold_instance: bool,
    /// The next heartbeat releases that instance id.
    must_release: bool,
}

impl Heartbeats {
    pub(crate) fn new(group_id: Str, member_id: Str, instance_id: Option<Str>) -> Self {
        Self {
            member: GroupMetadata { group_id, member_id, instance_id, generation: JOIN },
            ..Self::default()
        }
    }

    pub(crate) fn group_metadata(&self) -> Option<GroupMetadata> {
        (self.member.generation > JOIN).then(|| self.member.clone())
    }

    pub(crate) fn attempt(&self) -> u64 {
        self.attempt
    }

    pub(crate) fn is_inside(&self) -> bool {
        self.is_inside
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    /// Whether the coordinator has answered everything that the member has said.
    ///
    /// Only then may the member start on more of its assignment. A heartbeat that is still on its way may say that the
    /// member does not own it, and the coordinator may hand it to another member on those grounds.
    pub(crate) fn is_settled(&self) -> bool {
        !self.in_flight && self.failures == 0 && self.member.generation > JOIN
    }

    /// Sends the next heartbeat without waiting for the interval. A backoff still applies.
    pub(crate) fn hurry(&mut self) {
        if self.in_flight {
            self.is_urgent = true;
        } else if self.failures == 0 {
            self.due_at = Timestamp::default();
        }
    }

    fn key(&self) -> Coordinated {
        Coordinated::Group(self.member.group_id.clone())
    }

    fn due_at(&self, may_join: bool) -> Option<Timestamp> {
        let is_allowed = !self.in_flight && !self.is_rejected && (may_join || self.member.generation > JOIN);
        is_allowed.then_some(self.due_at)
    }

    pub(crate) fn next_deadline<T: Clone>(&self, cluster: &Cluster<T>, may_join: bool) -> Option<Timestamp> {
        let at = self.due_at(may_join)?;
        cluster.coordinator_free_at(&self.key(), at)
    }

    /// The heartbeat to send now, if one is due and the coordinator can be reached.
    pub(crate) fn next_beat<T: Clone, O>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        (api, may_join): (ApiKey, bool),
        fx: &mut Vec<ClientEffect<O>>,
    ) -> Result<Option<Beat>, GroupError> {
        if self.due_at(may_join).is_none_or(|at| at > now.monotonic) {
            return Ok(None);
        }
        let target = cluster.group_target(now, &self.key(), api, fx).inspect_err(|_| self.reject())?;
        let Some((node, version)) = target else { return Ok(None) };
        (self.in_flight, self.is_inside, self.is_urgent) = (true, true, false);
        let epoch = if self.must_release { STATIC_LEAVE } else { self.member.generation };
        let is_full = epoch == JOIN || self.failures > 0;
        Ok(Some(Beat { node, tag: GroupRequest::Heartbeat(self.attempt), version, epoch, is_full }))
    }

    /// Ends the membership. Returns the heartbeat that tells the coordinator, if it is connected.
    pub(crate) fn leave<T: Clone, O>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        api: ApiKey,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> Option<Beat> {
        if !core::mem::take(&mut self.is_inside) {
            return None;
        }
        self.restart();
        let (node, version) = cluster.leave_target(now, &self.key(), Lane::Coordinator, api, fx)?;
        self.is_leaving = true;
        let epoch = if self.member.instance_id.is_some() { STATIC_LEAVE } else { LEAVE };
        Some(Beat { node, tag: GroupRequest::Leave, version, epoch, is_full: false })
    }

    fn restart(&mut self) {
        self.attempt += 1;
        self.member.generation = JOIN;
        (self.in_flight, self.must_release, self.may_hold_instance) = (false, false, true);
        self.due_at = Timestamp::default();
    }

    pub(crate) fn reject(&mut self) {
        self.restart();
        (self.is_rejected, self.is_inside) = (true, false);
    }

    fn back_off<T: Clone>(&mut self, now: Now, cluster: &mut Cluster<T>) {
        self.failures = self.failures.saturating_add(1);
        self.due_at = cluster.retry_at(now, self.failures);
    }

    /// Takes the response to a request, or `None` if there will be none.
    pub(crate) fn on_response<T: Clone>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        request: GroupRequest,
        reply: Option<Reply>,
    ) -> Verdict {
        self.is_leaving &= request != GroupRequest::Leave;
        if request != GroupRequest::Heartbeat(self.attempt) {
            return Verdict::Nothing;
        }
        self.in_flight = false;
        let reply = match reply {
            Some(reply) if !ErrorClass::of(reply.code).is_retriable() => reply,
            failed => {
                if failed.is_none_or(|reply| ErrorClass::of(reply.code) == ErrorClass::FindCoordinator) {
                    cluster.forget_coordinator(now, &self.key());
                }
                self.may_hold_instance = true;
                self.back_off(now, cluster);
                return Verdict::Nothing;
            }
        };
        if core::mem::take(&mut self.must_release) {
            self.may_hold_instance = false;
            return Verdict::Nothing;
        }
        let is_joining = self.member.generation == JOIN;
        match reply.code {
            ErrorCode::NONE if reply.epoch > JOIN => {
                if let Some(member_id) = reply.member_id.filter(|id| !id.is_empty()) {
                    self.member.member_id = member_id;
                }
                (self.member.generation, self.failures) = (reply.epoch, 0);
                let wait_ms = if self.is_urgent { 0 } else { reply.interval_ms.max(1) };
                self.due_at = now.monotonic.after_ms(wait_ms.into());
                Verdict::Accepted
            }
            ErrorCode::NONE => {
                self.back_off(now, cluster);
                Verdict::Nothing
            }
            // An empty group may have been deleted. For a join the code means a group of another type.
            code @ (ErrorCode::UNKNOWN_MEMBER_ID
            | ErrorCode::FENCED_MEMBER_EPOCH
            | ErrorCode::GROUP_ID_NOT_FOUND)
                if !(is_joining && code == ErrorCode::GROUP_ID_NOT_FOUND) =>
            {
                self.restart();
                if is_joining {
                    self.back_off(now, cluster);
                }
                Verdict::Fenced
            }
            // The coordinator accepts the release only from the member that holds the instance id.
            ErrorCode::UNRELEASED_INSTANCE_ID if self.may_hold_instance => {
                self.must_release = true;
                Verdict::Nothing
            }
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => {
                self.back_off(now, cluster);
                Verdict::Failed(GroupError::TopicsDenied)
            }
            code => {
                self.reject();
                Verdict::Failed(GroupError::Rejected(code, reply.message))
            }
        }
    }
}
