//! Membership in a classic group: join, sync, heartbeat, leave. The machine that embeds it decides when to join.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::join_group_request::JoinGroupRequestProtocol;
use klamm_wire::messages::leave_group_request::MemberIdentity;
use klamm_wire::messages::sync_group_request::SyncGroupRequestAssignment;
use klamm_wire::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, Response, SyncGroupRequest,
};
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::{
    Assignments, Generation, GroupError, GroupMetadata, GroupRequest, JoinedGroup, JoinedMember, Protocol,
    wire_ms,
};
use crate::cluster::{Cluster, Coordinated};
use crate::{ClientEffect, ErrorClass, Lane, NodeRef};
use klamm_common::time::{Now, Timestamp};

/// What a broker may add to the rebalance timeout before it answers a join.
const JOIN_SLACK_MS: u32 = 5_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) group_id: Str,
    pub(crate) instance_id: Option<Str>,
    pub(crate) session_timeout_ms: u32,
    pub(crate) heartbeat_interval_ms: u32,
    pub(crate) rebalance_timeout_ms: u32,
}

/// | from | to | when |
/// |---|---|---|
/// | outside | joining | the backoff is over, and the embedding machine allows it |
/// | joining | leading | the group is complete and this member computes the assignment |
/// | leading | deferred | the owner computes it |
/// | joining, leading, deferred | sync due | there is nothing, or nothing more, to compute |
/// | sync due | syncing | the coordinator can be reached |
/// | syncing | stable | the assignment has arrived |
/// | stable, leading, deferred | joining | the group or this member's metadata changed |
/// | any | outside | the coordinator does not know the member, or a join or sync failed |
/// | any | rejected | the coordinator will never accept the member |
#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    Outside { retry_at: Timestamp },
    Joining,
    Leading(JoinedGroup),
    Deferred,
    SyncDue(BTreeMap<Str, Bytes>),
    Syncing,
    Stable,
    Rejected,
}

/// What the embedding machine has to act on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change<A> {
    Deferred(JoinedGroup),
    Assigned(Generation, A),
    Lost,
    Failed(GroupError),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Membership<P: Protocol> {
    pub(crate) protocol: P,
    settings: Settings,
    key: Coordinated,
    state: State,
    generation: Generation,
    rejoin: bool,
    attempt: u64,
    failures: u32,
    heartbeat_at: Timestamp,
    /// When the heartbeat in flight was sent.
    heartbeat_sent: Option<Timestamp>,
    /// The last time at which the coordinator is known to have renewed the session.
    renewed_at: Timestamp,
    is_leaving: bool,
    changes: VecDeque<Change<P::Assignment>>,
}

impl<P: Protocol> Membership<P> {
    pub(crate) fn new(settings: Settings, protocol: P) -> Self {
        Self {
            protocol,
            key: Coordinated::Group(settings.group_id.clone()),
            settings,
            state: State::Outside { retry_at: Timestamp::default() },
            generation: Generation { id: -1, ..Generation::default() },
            rejoin: false,
            attempt: 0,
            failures: 0,
            heartbeat_at: Timestamp::default(),
            heartbeat_sent: None,
            renewed_at: Timestamp::default(),
            is_leaving: false,
            changes: VecDeque::new(),
        }
    }

    pub(crate) fn next_change(&mut self) -> Option<Change<P::Assignment>> {
        self.changes.pop_front()
    }

    /// Member id and generation for requests; `None` outside of a group.
    pub(crate) fn identity(&self) -> Option<(Str, i32)> {
        let is_outside =
            matches!(self.state, State::Outside { .. } | State::Rejected) || self.generation.id < 0;
        (!is_outside).then(|| (self.generation.member_id.clone(), self.generation.id))
    }

    /// The last generation that the member has joined, whatever has happened to the coordinator since.
    pub(crate) fn group_metadata(&self) -> Option<GroupMetadata> {
        let Generation { id, member_id, .. } = &self.generation;
        (!member_id.is_empty() && *id >= 0).then(|| GroupMetadata {
            group_id: self.settings.group_id.clone(),
            member_id: member_id.clone(),
            instance_id: self.settings.instance_id.clone(),
            generation: *id,
        })
    }

    /// Whether the coordinator counts this member, perhaps as one that is still joining.
    pub(crate) fn is_inside(&self) -> bool {
        !self.generation.member_id.is_empty() && self.state != State::Rejected
    }

    pub(crate) fn is_stable(&self) -> bool {
        self.state == State::Stable && !self.rejoin
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    pub(crate) fn want_rejoin(&mut self) {
        self.rejoin = true;
    }

    /// From when on the member wants to join; `None` if it does not.
    pub(crate) fn join_at(&self) -> Option<Timestamp> {
        match self.state {
            State::Outside { retry_at } => Some(retry_at),
            State::Stable | State::Leading(_) | State::Deferred if self.rejoin => Some(Timestamp::default()),
            _ => None,
        }
    }

    /// When the coordinator may have removed the member. It does not while it holds a join or a sync.
    pub(crate) fn session_end(&self) -> Option<Timestamp> {
        let is_held = matches!(self.state, State::Joining | State::Syncing);
        (!is_held).then(|| self.renewed_at.after_ms(self.settings.session_timeout_ms.into()))
    }

    /// Forgets the membership. Responses to earlier requests are ignored.
    pub(crate) fn reset(&mut self) {
        self.generation = Generation { id: -1, ..Generation::default() };
        self.failures = 0;
        self.protocol.on_lost();
        self.step_out(Timestamp::default());
    }

    pub(crate) fn reject(&mut self, error: GroupError) {
        self.reset();
        self.state = State::Rejected;
        self.changes.push_back(Change::Failed(error));
    }

    fn step_out(&mut self, retry_at: Timestamp) {
        self.state = State::Outside { retry_at };
        self.attempt += 1;
        self.heartbeat_sent = None;
        self.rejoin = false;
    }

    /// The assignments that [`Assignments::Deferred`] has postponed. Ignored if the group has moved on.
    pub(crate) fn assign(&mut self, generation: i32, assignments: BTreeMap<Str, Bytes>) {
        if self.state == State::Deferred && self.generation.id == generation {
            self.state = State::SyncDue(assignments);
        }
    }

    /// The coordinator and the version to use, if a request can be sent now.
    pub(crate) fn target<T: Clone, O>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        api: ApiKey,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> Option<(NodeRef, i16)> {
        cluster.group_target(now, &self.key, api, fx).map_err(|error| self.reject(error)).ok()?
    }

    pub(crate) fn join<T: Clone + From<GroupRequest>, O>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        (node, version): (NodeRef, i16),
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        let protocols = self.protocol.metadata(self.generation.id).into_iter();
        let request = JoinGroupRequest {
            group_id: self.settings.group_id.clone(),
            session_timeout_ms: wire_ms(self.settings.session_timeout_ms),
            rebalance_timeout_ms: wire_ms(self.settings.rebalance_timeout_ms),
            member_id: self.generation.member_id.clone(),
            group_instance_id: self.settings.instance_id.clone().filter(|_| version >= 5),
            protocol_type: self.protocol.protocol_type(),
            protocols: protocols
                .map(|(name, metadata)| JoinGroupRequestProtocol { name, metadata })
                .collect(),
            reason: None,
        };
        self.attempt += 1;
        (self.state, self.rejoin, self.heartbeat_sent) = (State::Joining, false, None);
        let tag = GroupRequest::Join(self.attempt).into();
        cluster.send_within(now, &node, tag, version, request.into(), self.parked_ms(), fx);
    }

    fn parked_ms(&self) -> u32 {
        self.settings.rebalance_timeout_ms.saturating_add(JOIN_SLACK_MS)
    }

    /// Does all that needs no response, except for joining.
    pub(crate) fn advance<T: Clone + From<GroupRequest>, O>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        self.maybe_assign(cluster);
        if matches!(self.state, State::SyncDue(_))
            && let Some((node, version)) = self.target(now, cluster, ApiKey::SyncGroup, fx)
            && let State::SyncDue(assignments) = core::mem::replace(&mut self.state, State::Syncing)
        {
            let entry = |(member_id, assignment)| SyncGroupRequestAssignment { member_id, assignment };
            let request = SyncGroupRequest {
                group_id: self.settings.group_id.clone(),
                generation_id: self.generation.id,
                member_id: self.generation.member_id.clone(),
                group_instance_id: self.settings.instance_id.clone().filter(|_| version >= 3),
                protocol_type: Some(self.protocol.protocol_type()),
                protocol_name: Some(self.generation.protocol_name.clone()),
                assignments: assignments.into_iter().map(entry).collect(),
            };
            let tag = GroupRequest::Sync(self.attempt).into();
            cluster.send_within(now, &node, tag, version, request.into(), self.parked_ms(), fx);
        }
        if self.next_heartbeat().is_some_and(|at| at <= now.monotonic)
            && let Some((node, version)) = self.target(now, cluster, ApiKey::Heartbeat, fx)
        {
            let request = HeartbeatRequest {
                group_id: self.settings.group_id.clone(),
                generation_id: self.generation.id,
                member_id: self.generation.member_id.clone(),
                group_instance_id: self.settings.instance_id.clone().filter(|_| version >= 3),
            };
            self.heartbeat_sent = Some(now.monotonic);
            let tag = GroupRequest::Heartbeat(self.attempt).into();
            // A coordinator that is silent for a whole session is not worth waiting for.
            cluster.send_within(
                now,
                &node,
                tag,
                version,
                request.into(),
                self.settings.session_timeout_ms,
                fx,
            );
        }
    }

    /// Computes the assignment once the metadata describes every topic that the protocol needs.
    fn maybe_assign<T: Clone>(&mut self, cluster: &mut Cluster<T>) {
        let State::Leading(group) = &self.state else { return };
        let topics = self.protocol.topics(group);
        topics.iter().for_each(|topic| cluster.add_topic(topic));
        if topics.iter().any(|topic| !cluster.metadata.topics.contains_key(topic)) {
            return cluster.refresh_metadata();
        }
        match self.protocol.assign(group, &cluster.metadata) {
            Assignments::Ready(assignments) => self.state = State::SyncDue(assignments),
            Assignments::Deferred => {
                self.changes.push_back(Change::Deferred(group.clone()));
                self.state = State::Deferred;
            }
            Assignments::Invalid => {
                self.reject(GroupError::Rejected(ErrorCode::INCONSISTENT_GROUP_PROTOCOL, None));
            }
        }
    }

    fn next_heartbeat(&self) -> Option<Timestamp> {
        let is_awaited = matches!(self.state, State::Stable | State::Leading(_) | State::Deferred);
        (is_awaited && self.heartbeat_sent.is_none()).then_some(self.heartbeat_at)
    }

    /// Sends LeaveGroup if the coordinator is connected. A static member stays in the group.
    pub(crate) fn leave<T: Clone + From<GroupRequest>, O>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        fx: &mut Vec<ClientEffect<O>>,
    ) {
        if self.settings.instance_id.is_some() || !self.is_inside() {
            return;
        }
        // Behind a parked join nothing would be read.
        let lane = if self.state == State::Joining { Lane::Data } else { Lane::Coordinator };
        let Some((node, version)) = cluster.leave_target(now, &self.key, lane, ApiKey::LeaveGroup, fx) else {
            return;
        };
        let member_id = self.generation.member_id.clone();
        let mut request =
            LeaveGroupRequest { group_id: self.settings.group_id.clone(), ..Default::default() };
        if version >= 3 {
            request.members = vec![MemberIdentity { member_id, ..Default::default() }];
        } else {
            request.member_id = member_id;
        }
        self.is_leaving = true;
        cluster.send(now, &node, GroupRequest::Leave.into(), version, request.into(), fx);
    }

    /// Takes the response to a request, or `None` if there will be none.
    pub(crate) fn on_response<T: Clone>(
        &mut self,
        now: Now,
        cluster: &mut Cluster<T>,
        request: GroupRequest,
        body: Option<Response>,
    ) {
        let (GroupRequest::Join(attempt) | GroupRequest::Sync(attempt) | GroupRequest::Heartbeat(attempt)) =
            request
        else {
            self.is_leaving = false;
            return;
        };
        if body.is_none() {
            cluster.forget_coordinator(now, &self.key);
        }
        if attempt != self.attempt {
            return;
        }
        let next_heartbeat = now.monotonic.after_ms(self.settings.heartbeat_interval_ms.into());
        match body {
            None => {
                self.heartbeat_sent = None;
                self.retry_unless_stable(now, cluster);
            }
            Some(Response::JoinGroup(response)) => match response.error_code {
                ErrorCode::NONE => {
                    (self.heartbeat_at, self.renewed_at) = (next_heartbeat, now.monotonic);
                    self.on_joined(response);
                }
                ErrorCode::MEMBER_ID_REQUIRED => {
                    // The group waits only for a member that joins with its id (KIP-394).
                    self.generation.member_id = response.member_id;
                    self.step_out(now.monotonic);
                }
                code => self.on_error(now, cluster, code),
            },
            Some(Response::SyncGroup(response)) if response.error_code == ErrorCode::NONE => {
                let Some(assignment) = self.protocol.on_assignment(&self.generation, &response.assignment)
                else {
                    return self.on_error(now, cluster, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
                };
                (self.state, self.heartbeat_at, self.renewed_at) =
                    (State::Stable, next_heartbeat, now.monotonic);
                self.changes.push_back(Change::Assigned(self.generation.clone(), assignment));
            }
            Some(Response::SyncGroup(response)) => self.on_error(now, cluster, response.error_code),
            Some(Response::Heartbeat(response)) => {
                let sent = self.heartbeat_sent.take().unwrap_or_default();
                self.heartbeat_at = next_heartbeat;
                match response.error_code {
                    ErrorCode::NONE | ErrorCode::REBALANCE_IN_PROGRESS => {
                        self.renewed_at = self.renewed_at.max(sent);
                        self.rejoin |= response.error_code != ErrorCode::NONE;
                    }
                    code => self.on_error(now, cluster, code),
                }
            }
            Some(body) => unreachable!("{request:?} was answered with {:?}", body.api_key()),
        }
    }

    fn on_joined(&mut self, response: JoinGroupResponse) {
        self.failures = 0;
        let leads = response.leader == response.member_id && !response.skip_assignment;
        self.generation = Generation {
            id: response.generation_id,
            member_id: response.member_id,
            leader_id: response.leader,
            protocol_name: response.protocol_name.unwrap_or_default(),
        };
        let members = response.members.into_iter().map(|member| JoinedMember {
            member_id: member.member_id,
            instance_id: member.group_instance_id,
            metadata: member.metadata,
        });
        self.state = match leads {
            true => State::Leading(JoinedGroup {
                generation: self.generation.clone(),
                members: members.collect(),
            }),
            false => State::SyncDue(BTreeMap::new()),
        };
    }

    fn retry_unless_stable<T: Clone>(&mut self, now: Now, cluster: &mut Cluster<T>) {
        if self.state != State::Stable {
            self.retry(now, cluster);
        }
    }

    fn retry<T: Clone>(&mut self, now: Now, cluster: &mut Cluster<T>) {
        self.failures += 1;
        self.step_out(cluster.retry_at(now, self.failures));
    }

    /// Reacts to an error of the coordinator.
    pub(crate) fn on_error<T: Clone>(&mut self, now: Now, cluster: &mut Cluster<T>, code: ErrorCode) {
        match (code, ErrorClass::of(code)) {
            (ErrorCode::REBALANCE_IN_PROGRESS, _) if self.state == State::Stable => self.want_rejoin(),
            (ErrorCode::REBALANCE_IN_PROGRESS, _) => self.retry(now, cluster),
            (ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::ILLEGAL_GENERATION, _) => {
                self.on_fenced(now, cluster, code)
            }
            (_, ErrorClass::FindCoordinator) => {
                cluster.forget_coordinator(now, &self.key);
                self.retry_unless_stable(now, cluster);
            }
            (_, class) if class.is_retriable() => self.retry_unless_stable(now, cluster),
            _ => self.reject(GroupError::Rejected(code, None)),
        }
    }

    /// Reacts to an error that says that the coordinator does not know this member or generation; ignores all others.
    pub(crate) fn on_fenced<T: Clone>(&mut self, now: Now, cluster: &mut Cluster<T>, code: ErrorCode) {
        match code {
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_INSTANCE_ID => {
                self.generation.member_id = Str::default();
            }
            ErrorCode::ILLEGAL_GENERATION => {}
            ErrorCode::REBALANCE_IN_PROGRESS => return self.want_rejoin(),
            _ => return,
        }
        self.generation.id = -1;
        self.protocol.on_lost();
        self.changes.push_back(Change::Lost);
        self.retry(now, cluster);
    }

    /// When the next request can be sent, as far as time decides.
    pub(crate) fn next_deadline<T: Clone>(&self, cluster: &Cluster<T>, may_join: bool) -> Option<Timestamp> {
        let sync = matches!(self.state, State::SyncDue(_)).then(Timestamp::default);
        let due =
            [self.join_at().filter(|_| may_join), sync, self.next_heartbeat()].into_iter().flatten().min()?;
        cluster.coordinator_free_at(&self.key, due)
    }
}
