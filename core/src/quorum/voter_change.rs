//! Changes of the voters: one at a time, each a record that counts from its append.
//!
//! Two sets of voters that differ by one voter have no two majorities without a common member. Two changes at
//! once, and two leaders could each have a majority of the set they know.
//!
//! Source: KIP-853. Kafka: `AddVoterHandler`, `RemoveVoterHandler`, `UpdateVoterHandler`. Klamm does not ask a
//! new voter for its versions: that it fetches with its directory's id says that it knows dynamic voters.

use alloc::vec::Vec;

use klamm_wire::batch::ControlRecord;
use klamm_wire::messages::update_raft_voter_response::CurrentLeader;
use klamm_wire::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse, Response,
    UpdateRaftVoterRequest, UpdateRaftVoterResponse, update_raft_voter_request,
};
use klamm_wire::{ErrorCode, Str};

use super::Quorum;
use super::ballot::Call;
use super::event::{QuorumEvent, QuorumRequest, QuorumTurn};
use super::reply::{Origin, endpoints};
use super::state::Role;
use super::store::StateVersion;
use super::voters::{Endpoint, Membership, ReplicaKey, VoterNode};
use crate::controller::updated_features;
use crate::cx::Cx;
use crate::edge::ConnId;
use crate::event::Event;
use crate::flaw::Flaw;
use crate::time::Timestamp;
use crate::types::{LeaderEpoch, Offset};

/// A new voter must have had everything within this time. Kafka: `LeaderState.isReplicaCaughtUp`.
const CAUGHT_UP_MS: i64 = 3_600_000;
/// The versions of KRaft this node supports, both inclusive.
pub(super) const KRAFT_VERSIONS: (i16, i16) = (0, 1);

/// Which request it is, for the answer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Add,
    Remove,
    Update,
    /// Of kraft.version, with all features that the request names.
    Upgrade(Vec<Str>),
}

/// A change that is appended and not committed, and who waits for it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct VoterChange {
    kind: Kind,
    /// Of its record.
    offset: Offset,
    /// `None` once it is answered.
    origin: Option<Origin>,
    /// Whether it is answered when it is committed, or when it is appended.
    waits_for_commit: bool,
    /// When to say that it takes too long. It may be committed later.
    pub(super) deadline: Timestamp,
}

/// Why a change is refused, for code and operator.
pub(super) type Refusal = (ErrorCode, &'static str);

impl VoterChange {
    pub(super) fn forget(&mut self, connection: ConnId) {
        self.origin = self.origin.filter(|origin| origin.ticket.connection != connection);
    }

    /// Answers whoever waits.
    pub(super) fn answer(&mut self, turn: &mut QuorumTurn<'_, '_>, result: Result<(), Refusal>) {
        if let Some(origin) = self.origin.take() {
            answer(turn, &self.kind, origin, result);
        }
    }

    /// Answers that nothing changes.
    pub(super) fn refuse(mut self, turn: &mut QuorumTurn<'_, '_>, refusal: Refusal) {
        self.answer(turn, Err(refusal));
    }

    /// The same change, whose record is there already.
    pub(super) fn at(self, offset: Offset) -> Self {
        Self { offset, ..self }
    }
}

fn answer(turn: &mut QuorumTurn<'_, '_>, kind: &Kind, origin: Origin, result: Result<(), Refusal>) {
    let (error_code, error_message) = match result {
        Ok(()) => (ErrorCode::NONE, None),
        Err((code, message)) => (code, Some(Str::from(message))),
    };
    let response: Response = match kind {
        Kind::Add => AddRaftVoterResponse { throttle_time_ms: 0, error_code, error_message }.into(),
        Kind::Remove => RemoveRaftVoterResponse { throttle_time_ms: 0, error_code, error_message }.into(),
        Kind::Update => UpdateRaftVoterResponse { error_code, ..UpdateRaftVoterResponse::default() }.into(),
        Kind::Upgrade(features) => {
            let is_elsewhere = error_code == ErrorCode::NOT_LEADER_OR_FOLLOWER;
            let error_code = if is_elsewhere { ErrorCode::NOT_CONTROLLER } else { error_code };
            updated_features(origin.version, features, error_code, error_message).into()
        }
    };
    turn.answer(origin.ticket, response);
}

impl Quorum {
    /// Makes an observer a voter.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`; `UNSUPPORTED_VERSION`: voters are configured; `DUPLICATE_VOTER`;
    /// `REQUEST_TIMED_OUT`: another change is under way, or the new voter has not the whole log;
    /// `INVALID_REQUEST`, `INCONSISTENT_CLUSTER_ID`.
    pub(super) fn on_add_voter(
        &mut self,
        turn: &mut QuorumTurn<'_, '_>,
        origin: Origin,
        request: &AddRaftVoterRequest,
    ) {
        match self.check_added(turn, request) {
            Ok(membership) => {
                let waits_for_commit = request.ack_when_committed;
                let change = self.new_change(turn, Kind::Add, origin, request.timeout_ms.into());
                let change = VoterChange { waits_for_commit, ..change };
                self.change_voters(turn, change, &membership, &[membership.voters_record()]);
            }
            Err(refusal) => answer(turn, &Kind::Add, origin, Err(refusal)),
        }
    }

    fn check_added(
        &self,
        turn: &QuorumTurn<'_, '_>,
        request: &AddRaftVoterRequest,
    ) -> Result<Membership, Refusal> {
        self.check_leads(request.cluster_id.as_ref())?;
        let endpoints =
            endpoints(&request.listeners, |listener| (&listener.name, &listener.host, listener.port));
        let key = ReplicaKey { id: request.voter_id, directory: request.voter_directory_id };
        check_voter(turn, key, &endpoints)?;
        let mut membership = self.check_may_change(turn)?.clone();
        if membership.voters.key(key.id).is_some() {
            return Err((
                ErrorCode::DUPLICATE_VOTER,
                "the voter already exists; remove it first if its disk was replaced",
            ));
        }
        let Role::Leader(leader) = &self.role else { unreachable!("the role was checked to be Leader") };
        let progress = leader.progress.get(&key);
        let caught_up = progress.and_then(|progress| progress.last_caught_up);
        let limit = turn.cx.now.monotonic;
        let fetched = progress.and_then(|progress| progress.last_fetch);
        let fetch_timeout_ms = turn.cx.config.quorum_fetch_timeout_ms;
        if fetched.is_none_or(|last| last.monotonic.after_ms(fetch_timeout_ms) < limit) {
            // With a vote, it could be needed for a majority at once, and for its own removal.
            return Err((
                ErrorCode::REQUEST_TIMED_OUT,
                "the new voter is not fetching; check that it is running",
            ));
        }
        if caught_up.is_none_or(|last| last.monotonic.after_ms(CAUGHT_UP_MS) < limit) {
            return Err((
                ErrorCode::REQUEST_TIMED_OUT,
                "the new voter has not caught up with the leader yet",
            ));
        }
        let node = VoterNode { directory: key.directory, endpoints, kraft_versions: KRAFT_VERSIONS };
        membership.voters.0.insert(key.id, node);
        Ok(membership)
    }

    /// Makes a voter an observer; if that is the leader, it resigns once it is committed.
    ///
    /// # Errors
    /// As [`Quorum::on_add_voter`]; `VOTER_NOT_FOUND`; `INVALID_REQUEST` for the last voter.
    pub(super) fn on_remove_voter(
        &mut self,
        turn: &mut QuorumTurn<'_, '_>,
        origin: Origin,
        request: &RemoveRaftVoterRequest,
    ) {
        let timeout_ms = turn.cx.config.quorum_request_timeout_ms;
        match self.check_removed(turn, request) {
            Ok(membership) => {
                let change = self.new_change(turn, Kind::Remove, origin, timeout_ms);
                self.change_voters(turn, change, &membership, &[membership.voters_record()]);
            }
            Err(refusal) => answer(turn, &Kind::Remove, origin, Err(refusal)),
        }
    }

    fn check_removed(
        &self,
        turn: &QuorumTurn<'_, '_>,
        request: &RemoveRaftVoterRequest,
    ) -> Result<Membership, Refusal> {
        self.check_leads(request.cluster_id.as_ref())?;
        let mut membership = self.check_may_change(turn)?.clone();
        let key = ReplicaKey { id: request.voter_id, directory: request.voter_directory_id };
        if membership.voters.key(key.id) != Some(key) {
            return Err((ErrorCode::VOTER_NOT_FOUND, "no voter has this id and directory id"));
        }
        if membership.voters.len() == 1 {
            return Err((ErrorCode::INVALID_REQUEST, "the last voter cannot be removed"));
        }
        membership.voters.0.remove(&key.id);
        Ok(membership)
    }

    /// A voter is found elsewhere now.
    ///
    /// # Errors
    /// Those of [`Quorum::check_led`], with the leader to ask instead; `VOTER_NOT_FOUND`, `INVALID_REQUEST`,
    /// `REQUEST_TIMED_OUT`, `INCONSISTENT_CLUSTER_ID`.
    pub(super) fn on_update_voter(
        &mut self,
        turn: &mut QuorumTurn<'_, '_>,
        origin: Origin,
        request: &UpdateRaftVoterRequest,
    ) {
        if let Err(error_code) = self.check_led(request.current_leader_epoch) {
            let standing = self.standing(turn.cx);
            let (leader_id, leader_epoch) = (standing.leader_id(), standing.epoch);
            let address = standing.endpoint(true).map(|(_, address)| address);
            let (host, port) = address.map_or((Str::default(), 0), |at| (at.host, at.port.into()));
            let current_leader = CurrentLeader { leader_id, leader_epoch, host, port };
            let response = UpdateRaftVoterResponse { throttle_time_ms: 0, error_code, current_leader };
            return turn.answer(origin.ticket, response);
        }
        let timeout_ms = turn.cx.config.quorum_request_timeout_ms;
        match self.check_updated(turn, request) {
            Ok(Some(membership)) => {
                let change = self.new_change(turn, Kind::Update, origin, timeout_ms);
                self.change_voters(turn, change, &membership, &[membership.voters_record()]);
            }
            Ok(None) => answer(turn, &Kind::Update, origin, Ok(())),
            Err(refusal) => answer(turn, &Kind::Update, origin, Err(refusal)),
        }
    }

    /// `None` if nothing is new.
    fn check_updated(
        &mut self,
        turn: &QuorumTurn<'_, '_>,
        request: &UpdateRaftVoterRequest,
    ) -> Result<Option<Membership>, Refusal> {
        self.check_leads(request.cluster_id.as_ref())?;
        let endpoints =
            endpoints(&request.listeners, |listener| (&listener.name, &listener.host, listener.port));
        let key = ReplicaKey { id: request.voter_id, directory: request.voter_directory_id };
        check_voter(turn, key, &endpoints)?;
        let feature = &request.kraft_version_feature;
        let kraft_versions = (feature.min_supported_version, feature.max_supported_version);
        let node = VoterNode { directory: key.directory, endpoints, kraft_versions };
        if self.voters.latest().version == StateVersion::Static {
            return self.note_voter(key.id, node).map(|()| None);
        }
        if !(kraft_versions.0..=kraft_versions.1).contains(&(StateVersion::Dynamic as i16)) {
            return Err((ErrorCode::INVALID_REQUEST, "the voter does not support kraft.version 1"));
        }
        let mut membership = self.check_may_change(turn)?.clone();
        if membership.voters.key(key.id) != Some(key) {
            return Err((ErrorCode::VOTER_NOT_FOUND, "no voter has this id and directory id"));
        }
        let before = membership.voters.0.insert(key.id, node.clone());
        Ok((before != Some(node)).then_some(membership))
    }

    /// # Errors
    /// `INCONSISTENT_CLUSTER_ID`, `NOT_LEADER_OR_FOLLOWER`.
    pub(super) fn check_leads(&self, cluster_id: Option<&Str>) -> Result<(), Refusal> {
        self.check_cluster(cluster_id).map_err(|code| (code, "the cluster id does not match"))?;
        let led = self.check_led(self.election.epoch);
        led.map_err(|code| (code, "this controller is not the quorum leader"))
    }

    /// The voters, if they may change now.
    ///
    /// # Errors
    /// `REQUEST_TIMED_OUT`: another change is under way, of this leader or of an earlier one; or nothing of
    /// this epoch is committed, so that it cannot be known. `UNSUPPORTED_VERSION`: voters are configured.
    fn check_may_change(&self, turn: &QuorumTurn<'_, '_>) -> Result<&Membership, Refusal> {
        let Role::Leader(leader) = &self.role else { unreachable!("the role was checked to be Leader") };
        let membership = self.voters.latest();
        if membership.version == StateVersion::Static {
            return Err((
                ErrorCode::UNSUPPORTED_VERSION,
                "the quorum is static (kraft.version is 0); upgrade to kraft.version 1 first",
            ));
        }
        if !leader.is_active() {
            return Err((
                ErrorCode::REQUEST_TIMED_OUT,
                "the leader has not committed a record in its epoch yet; try again",
            ));
        }
        let is_under_way = self.voters.uncommitted(self.high_watermark).is_some();
        if is_under_way && !turn.cx.config.has_flaw(Flaw::TwoVoterChangesInFlight) {
            return Err((
                ErrorCode::REQUEST_TIMED_OUT,
                "another voter change is not committed yet; try again",
            ));
        }
        Ok(membership)
    }

    /// A change whose record comes at the end of the log.
    pub(super) fn new_change(
        &self,
        turn: &QuorumTurn<'_, '_>,
        kind: Kind,
        origin: Origin,
        timeout_ms: i64,
    ) -> VoterChange {
        VoterChange {
            kind,
            offset: turn.log.log_end_offset,
            origin: Some(origin),
            waits_for_commit: true,
            deadline: turn.cx.now.monotonic.after_ms(timeout_ms),
        }
    }

    /// Somebody waits until a change is committed.
    pub(super) fn wait_for_change(&mut self, change: VoterChange) {
        let Role::Leader(leader) = &mut self.role else { unreachable!("the role was checked to be Leader") };
        leader.changes.push(change);
    }

    /// Appends the records that make `membership` of the present one.
    pub(super) fn change_voters(
        &mut self,
        turn: &mut QuorumTurn<'_, '_>,
        change: VoterChange,
        membership: &Membership,
        records: &[ControlRecord],
    ) {
        let offset = change.offset;
        let batch = self.control_batch(turn, records);
        self.wait_for_change(change);
        let voters = membership.voters.ids().collect();
        turn.cx.observe(Event::QuorumVoters { offset, voters });
        turn.tell(QuorumEvent::AppendControl(batch));
    }

    /// Looks at the change under way. Returns whether this leader is a voter no longer, for good.
    pub(super) fn poll_voter_change(&mut self, turn: &mut QuorumTurn<'_, '_>) -> bool {
        let (high_watermark, now) = (self.high_watermark, turn.cx.now.monotonic);
        let Role::Leader(leader) = &mut self.role else { unreachable!("the role must be Leader") };
        for change in &mut leader.changes {
            if change.offset < high_watermark || !change.waits_for_commit {
                change.answer(turn, Ok(()));
            } else if change.deadline <= now {
                let refusal = (
                    ErrorCode::REQUEST_TIMED_OUT,
                    "the change is not committed yet, but may still take effect",
                );
                change.answer(turn, Err(refusal));
            }
        }
        leader.changes.retain(|change| change.origin.is_some());
        leader.is_active() && self.is_removed(turn.cx)
    }

    /// Whether this node is a voter no longer, by what is committed.
    pub(super) fn is_removed(&self, cx: &Cx<'_>) -> bool {
        self.voters.uncommitted(self.high_watermark).is_none() && !self.is_voter(cx)
    }

    /// A voter that is found elsewhere than the others know tells the leader.
    pub(super) fn maybe_update_voter(&mut self, turn: &mut QuorumTurn<'_, '_>) {
        let me = self.me(turn.cx);
        let own = Endpoint::of_node(turn.cx.config);
        let Membership { version, voters } = self.voters.latest();
        let is_recorded = match version {
            // Nobody records it; each leader has to hear it, or kraft.version stays what it is.
            StateVersion::Static => false,
            StateVersion::Dynamic => voters.0.get(&me.id).is_none_or(|node| node.endpoints == own),
        };
        if own.is_empty() || !voters.contains(me) || is_recorded {
            return;
        }
        let is_static = *version == StateVersion::Static;
        let Role::Follower(follower) = &mut self.role else {
            unreachable!("the role must be Follower to send UpdateRaftVoter")
        };
        if !follower.has_fetched
            || is_static && follower.has_reported_itself
            || !follower.update.take(turn.cx.now.monotonic)
        {
            return;
        }
        let epoch = self.election.epoch;
        let listener = |endpoint: Endpoint| update_raft_voter_request::Listener {
            name: endpoint.name,
            host: endpoint.address.host,
            port: endpoint.address.port,
        };
        let request = UpdateRaftVoterRequest {
            cluster_id: Some(self.identity.cluster_id.text()),
            current_leader_epoch: epoch,
            voter_id: me.id,
            voter_directory_id: me.directory,
            listeners: own.into_iter().map(listener).collect(),
            kraft_version_feature: update_raft_voter_request::KRaftVersionFeature {
                min_supported_version: KRAFT_VERSIONS.0,
                max_supported_version: KRAFT_VERSIONS.1,
            },
        };
        let (leader, address) = (follower.leader, follower.address.clone());
        turn.ask(leader, address, request, QuorumRequest::UpdateVoter { epoch });
    }

    /// Whatever the leader says: what it has recorded comes with the log. If that does not come, it is told
    /// again.
    pub(super) fn on_update_voter_answer(
        &mut self,
        turn: &mut QuorumTurn<'_, '_>,
        epoch: LeaderEpoch,
        answer: Option<Response>,
    ) {
        if let Role::Follower(follower) = &mut self.role
            && epoch == self.election.epoch
        {
            let wait_ms = turn.cx.config.quorum_fetch_timeout_ms;
            follower.update = Call::Due(turn.cx.now.monotonic.after_ms(wait_ms));
            follower.has_reported_itself = matches!(
                &answer,
                Some(Response::UpdateRaftVoter(response)) if response.error_code == ErrorCode::NONE
            );
        }
        if let Some(Response::UpdateRaftVoter(response)) = answer {
            let CurrentLeader { leader_id, leader_epoch, .. } = response.current_leader;
            self.learn(turn, leader_epoch, leader_id, None, false);
        }
    }
}

/// # Errors
/// `INVALID_REQUEST`: the voter has no name, or is not found where the others look.
fn check_voter(turn: &QuorumTurn<'_, '_>, key: ReplicaKey, endpoints: &[Endpoint]) -> Result<(), Refusal> {
    if key.id < 0 || key.directory.is_zero() {
        return Err((ErrorCode::INVALID_REQUEST, "a voter needs a valid id and directory id"));
    }
    let name = turn.cx.config.controller_listeners.first();
    if endpoints.iter().any(|endpoint| Some(&endpoint.name) == name) {
        Ok(())
    } else {
        Err((ErrorCode::INVALID_REQUEST, "the voter has no endpoint for the controller listener"))
    }
}
