//! What a worker claims in its joins, and how assignments change that.

use std::collections::BTreeSet;

use bytes::Bytes;
use klamm_client::Metadata;
use klamm_client::group::{Assignments, Generation, JoinedGroup, Protocol};
use klamm_connect_tasks::Unit;
use klamm_wire::Str;

use super::protocol::{Assignment, Subscription};
use crate::flaw::WorkerFlaw;

pub(super) const SESSIONED: &str = "sessioned";
const COMPATIBLE: &str = "compatible";

/// A worker claims a unit until it has stopped it, so that the leader never gives a running unit to another worker.
#[derive(Clone, Debug, Default)]
pub(super) struct Membership {
    pub(super) url: Str,
    pub(super) config_offset: i64,
    is_sessioned: bool,
    assigned: BTreeSet<Unit>,
    /// No longer assigned, and perhaps still running.
    releasing: BTreeSet<Unit>,
    /// What the last join has claimed. The leader's assignment is relative to it.
    claimed: BTreeSet<Unit>,
    flaw: Option<WorkerFlaw>,
    /// Empty without an injected bug.
    kept: BTreeSet<Unit>,
}

impl Membership {
    pub(super) fn new(url: Str, is_sessioned: bool, flaw: Option<WorkerFlaw>) -> Self {
        Self { url, is_sessioned, flaw, config_offset: -1, ..Self::default() }
    }

    pub(super) fn version(protocol_name: &str) -> i16 {
        if protocol_name == SESSIONED { 2 } else { 1 }
    }

    pub(super) fn owns(&self, unit: &Unit) -> bool {
        self.assigned.contains(unit) || self.kept.contains(unit)
    }

    /// Releases units without waiting for the leader to revoke them, which saves a rebalance.
    pub(super) fn give_up(&mut self, is_deleted: impl Fn(&Unit) -> bool) {
        self.releasing.extend(self.assigned.extract_if(.., |unit| is_deleted(unit)));
    }

    /// Stops claiming the revoked units that have stopped, and says whether all have.
    pub(super) fn release(&mut self, is_active: impl Fn(&Unit) -> bool) -> bool {
        self.releasing.retain(is_active);
        self.releasing.is_empty()
    }
}

impl Protocol for Membership {
    type Assignment = Assignment;

    fn protocol_type(&self) -> Str {
        "connect".into()
    }

    fn metadata(&mut self, _generation: i32) -> Vec<(Str, Bytes)> {
        self.claimed = &self.assigned | &self.releasing;
        let subscription = Subscription {
            url: self.url.clone(),
            config_offset: self.config_offset,
            owned: self.claimed.clone(),
        };
        let names = self.is_sessioned.then_some(SESSIONED).into_iter().chain([COMPATIBLE]);
        names.map(|name| (name.into(), subscription.encode(Self::version(name)))).collect()
    }

    fn assign(&mut self, _group: &JoinedGroup, _metadata: &Metadata) -> Assignments {
        Assignments::Deferred
    }

    fn on_assignment(&mut self, _generation: &Generation, bytes: &Bytes) -> Option<Assignment> {
        let assignment = match bytes.is_empty() {
            true => Assignment { has_failed: true, ..Assignment::default() },
            false => Assignment::decode(bytes)?,
        };
        if !assignment.has_failed {
            self.assigned = &(&self.claimed - &assignment.revoked) | &assignment.assigned;
            self.releasing = &self.claimed - &self.assigned;
        }
        Some(assignment)
    }

    fn is_cooperative(&self) -> bool {
        true
    }

    fn on_lost(&mut self) {
        if WorkerFlaw::LostWorkerKeepsTasks.is_on(self.flaw) {
            self.kept.append(&mut self.assigned);
        }
        (self.assigned, self.releasing, self.claimed) = Default::default();
    }
}
