//! A member of a classic group as a machine of its own.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::classic::{Change, Membership, Settings};
use super::{Generation, GroupError, GroupMetadata, GroupRequest, JoinedGroup, Protocol, RevocationId};
use crate::cluster::{Cluster, Note};
use crate::flaw::ClientFlaw;
use crate::metrics::MemberMetrics;
use crate::{ClientEffect, ClientInput, ClientMachine, ClusterConfig, Metadata};
use klamm_common::rng::Rng;
use klamm_common::time::{Now, Timestamp};

/// The configuration of a [`GroupMember`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberConfig {
    /// How the cluster is reached.
    pub cluster: ClusterConfig,
    /// `group.id`.
    pub group_id: Str,
    /// `group.instance.id`. A static member does not leave the group when it closes (KIP-345).
    pub instance_id: Option<Str>,
    /// `session.timeout.ms`. A member without a successful heartbeat for this long reports its assignment as lost.
    pub session_timeout_ms: u32,
    /// `heartbeat.interval.ms`.
    pub heartbeat_interval_ms: u32,
    /// `rebalance.timeout.ms`: how long the group waits for this member to rejoin.
    pub rebalance_timeout_ms: u32,
    /// Enables two-step revocation for an eager protocol: how long the owner has to confirm. Keep it below the
    /// rebalance timeout.
    pub revocation_timeout_ms: Option<u32>,
    /// An injected bug.
    pub flaw: Option<ClientFlaw>,
}

impl MemberConfig {
    /// A dynamic member of `group_id`, with the defaults of Kafka Connect's workers.
    pub fn new(cluster: ClusterConfig, group_id: Str) -> Self {
        Self {
            cluster,
            group_id,
            instance_id: None,
            session_timeout_ms: 10_000,
            heartbeat_interval_ms: 3_000,
            rebalance_timeout_ms: 60_000,
            revocation_timeout_ms: None,
            flaw: None,
        }
    }
}

/// A command for a [`GroupMember`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberCommand {
    /// Joins again with the protocol's current metadata. The coordinator starts a rebalance if that metadata has
    /// changed, or if this member is the leader.
    Rejoin,
    /// Answers [`MemberOutcome::Leading`]: the generation id, and the encoded assignments by member id. Ignored if that
    /// generation has ended.
    Assign(i32, BTreeMap<Str, Bytes>),
    /// Answers [`MemberOutcome::Revoking`].
    ConfirmRevocation(RevocationId),
    /// Leaves the group and closes all connections; ends with [`MemberOutcome::Closed`].
    Close,
}

/// An outcome of a [`GroupMember`]. `A` is the protocol's assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberOutcome<A> {
    /// The protocol has deferred the assignment: send [`MemberCommand::Assign`].
    Leading(JoinedGroup),
    /// A rebalance has ended with this assignment.
    Assigned(Generation, A),
    /// A rebalance waits for the owner: finish the work, then send [`MemberCommand::ConfirmRevocation`].
    Revoking(RevocationId),
    /// The assignment was released in order. Only with an eager protocol.
    Revoked,
    /// The assignment is gone, and another member may have it already. The member joins again.
    Lost,
    /// The membership has ended. Close the member.
    Error(GroupError),
    /// The member is closed.
    Closed,
}

type Effects<P> = Vec<ClientEffect<MemberOutcome<<P as Protocol>::Assignment>>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    New,
    Running,
    Closing,
    Closed,
}

/// A member of a classic group. It joins as soon as it is driven, and again whenever the group rebalances.
#[derive(Clone, Debug)]
pub struct GroupMember<P: Protocol> {
    cluster: Cluster<GroupRequest>,
    membership: Membership<P>,
    revocation_timeout_ms: Option<u32>,
    flaw: Option<ClientFlaw>,
    phase: Phase,
    has_assignment: bool,
    last_revocation: RevocationId,
    /// The deadline of the last revocation, while it is not confirmed.
    revoking_until: Option<Timestamp>,
    metrics: MemberMetrics,
}

impl<P: Protocol> GroupMember<P> {
    /// A member that has not joined yet. `rng` decides about jitter.
    pub fn new(config: MemberConfig, protocol: P, rng: Rng) -> Self {
        let settings = Settings {
            group_id: config.group_id,
            instance_id: config.instance_id,
            session_timeout_ms: config.session_timeout_ms,
            heartbeat_interval_ms: config.heartbeat_interval_ms,
            rebalance_timeout_ms: config.rebalance_timeout_ms,
        };
        Self {
            cluster: Cluster::new(config.cluster, rng),
            membership: Membership::new(settings, protocol),
            revocation_timeout_ms: config.revocation_timeout_ms,
            flaw: config.flaw,
            phase: Phase::New,
            has_assignment: false,
            last_revocation: RevocationId::default(),
            revoking_until: None,
            metrics: MemberMetrics::default(),
        }
    }

    /// The protocol.
    pub fn protocol(&self) -> &P {
        &self.membership.protocol
    }

    /// The protocol, to change what the next join says. See [`MemberCommand::Rejoin`].
    pub fn protocol_mut(&mut self) -> &mut P {
        &mut self.membership.protocol
    }

    /// Whether the member has its assignment, and knows of no rebalance.
    pub fn is_stable(&self) -> bool {
        self.phase == Phase::Running && self.membership.is_stable()
    }

    /// Member id and generation; `None` while the member is in none.
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        self.membership.group_metadata()
    }

    /// What is known of the cluster.
    pub fn metadata(&self) -> &Metadata {
        &self.cluster.metadata
    }

    /// A snapshot of the metrics.
    pub fn metrics(&self) -> MemberMetrics {
        MemberMetrics { network: self.cluster.metrics(), ..self.metrics }
    }

    fn on_command(&mut self, now: Now, command: MemberCommand, fx: &mut Effects<P>) {
        match command {
            MemberCommand::Rejoin => self.membership.want_rejoin(),
            MemberCommand::Assign(generation, assignments) => self.membership.assign(generation, assignments),
            MemberCommand::ConfirmRevocation(id) => {
                if id == self.last_revocation && self.revoking_until.is_some() {
                    self.release(MemberOutcome::Revoked, fx);
                }
            }
            MemberCommand::Close if self.phase == Phase::Running => {
                self.membership.leave(now, &mut self.cluster, fx);
                self.phase = Phase::Closing;
            }
            MemberCommand::Close => {}
        }
    }

    fn release(&mut self, outcome: MemberOutcome<P::Assignment>, fx: &mut Effects<P>) {
        self.revoking_until = None;
        if core::mem::take(&mut self.has_assignment) {
            self.metrics.assignments_lost += u64::from(matches!(outcome, MemberOutcome::Lost));
            fx.push(ClientEffect::Outcome(outcome));
        }
    }

    fn report_changes(&mut self, fx: &mut Effects<P>) {
        while let Some(change) = self.membership.next_change() {
            match change {
                Change::Deferred(group) => fx.push(ClientEffect::Outcome(MemberOutcome::Leading(group))),
                Change::Assigned(generation, assignment) => {
                    self.has_assignment = true;
                    self.metrics.rebalances += 1;
                    fx.push(ClientEffect::Outcome(MemberOutcome::Assigned(generation, assignment)));
                }
                Change::Lost => self.release(MemberOutcome::Lost, fx),
                Change::Failed(error) => {
                    self.release(MemberOutcome::Lost, fx);
                    fx.push(ClientEffect::Outcome(MemberOutcome::Error(error)));
                }
            }
        }
    }

    fn session_end(&self) -> Option<Timestamp> {
        self.membership.session_end().filter(|_| self.has_assignment)
    }

    fn advance(&mut self, now: Now, fx: &mut Effects<P>) {
        let is_due = |at: Option<Timestamp>| at.is_some_and(|at| at <= now.monotonic);
        self.report_changes(fx);
        if is_due(self.session_end()) {
            self.membership.on_fenced(now, &mut self.cluster, ErrorCode::ILLEGAL_GENERATION);
            self.report_changes(fx);
        }
        if is_due(self.revoking_until) {
            self.membership.protocol.on_lost();
            self.release(MemberOutcome::Lost, fx);
        }
        if is_due(self.membership.join_at()) && self.revoking_until.is_none() {
            if self.has_assignment && !self.protocol().is_cooperative() {
                self.revoke(now, fx);
            }
            if self.revoking_until.is_none()
                && let Some(target) = self.membership.target(now, &mut self.cluster, ApiKey::JoinGroup, fx)
            {
                self.membership.join(now, &mut self.cluster, target, fx);
            }
        }
        self.membership.advance(now, &mut self.cluster, fx);
        self.report_changes(fx);
    }

    fn revoke(&mut self, now: Now, fx: &mut Effects<P>) {
        if let Some(timeout_ms) = self.revocation_timeout_ms {
            self.last_revocation.0 += 1;
            self.revoking_until = Some(now.monotonic.after_ms(timeout_ms.into()));
            fx.push(ClientEffect::Outcome(MemberOutcome::Revoking(self.last_revocation)));
        }
        if self.revoking_until.is_none() || ClientFlaw::RevocationNotAwaited.is_on(self.flaw) {
            self.release(MemberOutcome::Revoked, fx);
        }
    }
}

impl<P: Protocol> ClientMachine for GroupMember<P> {
    type Command = MemberCommand;
    type Outcome = MemberOutcome<P::Assignment>;

    fn handle(&mut self, now: Now, input: ClientInput<MemberCommand>, fx: &mut Effects<P>) {
        match self.phase {
            Phase::Closed => return,
            Phase::New => self.phase = Phase::Running,
            Phase::Running | Phase::Closing => {}
        }
        let (mut notes, command) = self.cluster.on_input(now, input, fx);
        if let Some(command) = command {
            self.on_command(now, command, fx);
        }
        notes.append(&mut self.cluster.settle(now, fx));
        for note in notes {
            match note {
                Note::MetadataUpdated if self.protocol().is_outdated(&self.cluster.metadata) => {
                    self.membership.want_rejoin();
                }
                Note::MetadataUpdated => {}
                Note::Lost { tag } => self.membership.on_response(now, &mut self.cluster, tag, None),
                Note::Answered { tag, body, .. } => {
                    self.membership.on_response(now, &mut self.cluster, tag, Some(body));
                }
            }
        }
        if self.phase == Phase::Running {
            self.advance(now, fx);
        } else if !self.membership.is_leaving() {
            self.phase = Phase::Closed;
            self.cluster.close(fx);
            fx.push(ClientEffect::Outcome(MemberOutcome::Closed));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        match self.phase {
            Phase::New => Some(Timestamp::default()),
            Phase::Running => {
                let request = self.membership.next_deadline(&self.cluster, self.revoking_until.is_none());
                let all = [self.cluster.next_deadline(), request, self.revoking_until, self.session_end()];
                all.into_iter().flatten().min()
            }
            Phase::Closing => self.cluster.next_deadline(),
            Phase::Closed => None,
        }
    }
}
