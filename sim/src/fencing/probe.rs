//! Probes: requests with one wrong epoch, sent to a copy of a node. It must reject them and stay equal to the original.

use klamm_core::edge::ListenerKind;
use klamm_core::node::Node;
use klamm_core::sorted::SortedMap;
use klamm_core::time::Now;
use klamm_core::types::METADATA_PARTITION;
use klamm_wire::ApiKey;
use klamm_wire::messages::{AlterPartitionRequest, ApiVersionsRequest, Request, VoteRequest};

use super::facts::{Fact, View};
use super::forge::{Forge, Forged};
use super::fork::{Fork, difference};
use super::keys::{Claim, Item, Key};
use super::learn::log_of;
use super::outcomes::has_passed;
use super::{Finding, Monitor, claims};
use crate::checkers::Check;
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::world::address::listener_name;

/// An epoch that lies this far above the last known one was never issued.
const UNISSUED: i64 = 10_000;

/// A request and its wrong epoch.
struct Probe {
    forged: Forged,
    claim: Claim,
    floor: i64,
}

impl Probe {
    fn finding(&self, outcome: String) -> Finding<'_> {
        let api = self.forged.request.api_key();
        Finding { api, claim: &self.claim, floor: self.floor, outcome, is_probe: true }
    }

    /// A request without content for the same component. Like any other, it lets the controller catch up on the bookkeeping of
    /// waiting fetches, and the quorum set its timer again.
    fn empty(&self) -> Option<Forged> {
        let (version, request) = match (&self.forged.request, &self.claim.key) {
            (Request::AlterPartition(request), _) if self.claim.item != Item::Whole => {
                (self.forged.version, AlterPartitionRequest { topics: Vec::new(), ..request.clone() }.into())
            }
            (_, Key::Quorum) => (0, VoteRequest::default().into()),
            _ => return None,
        };
        Some(Forged { listener: ListenerKind::Controller, version, request })
    }

    /// The verification of a transaction is noted before the epochs of its request are checked.
    fn may_leave_state(&self) -> bool {
        match &self.forged.request {
            Request::Produce(produce) => produce.transactional_id.is_some(),
            request => request.api_key() == ApiKey::TxnOffsetCommit,
        }
    }
}

/// Whether the receiver of this API is the one that issues the epoch, and so has to reject a higher one too.
fn is_issuer(key: &Key, api: ApiKey) -> bool {
    match key {
        Key::Quorum => matches!(api, ApiKey::Fetch | ApiKey::FetchSnapshot | ApiKey::UpdateRaftVoter),
        Key::Broker(_) => api != ApiKey::Fetch,
        Key::Leader(_)
        | Key::Partition(_)
        | Key::FetchSession(..)
        | Key::ShareSession(..)
        | Key::Transaction(..)
        | Key::Member(..) => true,
        _ => false,
    }
}

/// Whether probes can use a listener of the node: it is served, and needs no authentication.
pub(super) fn is_open(node: &Node, listener: ListenerKind) -> bool {
    let config = node.config();
    let is_served = match listener {
        ListenerKind::Broker => config.roles.broker && node.is_serving(),
        ListenerKind::Controller => config.roles.controller && (node.is_serving() || !config.roles.broker),
    };
    is_served && !config.secured_listeners.contains_key(listener_name(listener))
}

impl Monitor {
    /// One key of each kind that the node has to know: the newest, or any.
    fn draw_keys(&mut self, view: &View<'_>) -> Vec<(Key, Fact)> {
        let mut keys = vec![Key::Quorum];
        let is_used = |state: &klamm_core::image::PartitionState| {
            self.facts.nodes[view.node].leads_quorum || state.replicas.contains(&view.config.node_id)
        };
        let partitions: Vec<_> =
            view.image.partitions().filter(|(_, state)| is_used(state)).map(|(id, _)| id).collect();
        if !partitions.is_empty() {
            let id = *self.random.pick(&partitions);
            keys.extend([Key::Leader(id), Key::Partition(id)]);
        }
        let brokers: Vec<_> = view.image.brokers.keys().copied().collect();
        keys.extend((!brokers.is_empty()).then(|| Key::Broker(*self.random.pick(&brokers))));
        let published = keys
            .into_iter()
            .filter_map(|key| self.facts.published(view, &key).map(|epoch| (key, Fact::of(epoch))));
        let mut drawn: Vec<(Key, Fact)> = published.collect();
        let mut kinds: SortedMap<_, Vec<(&Key, &Fact)>> = SortedMap::new();
        for (key, fact) in self.facts.all.iter().filter(|(key, fact)| self.facts.binds(view, key, fact)) {
            kinds.entry((key.kind(), fact.protocol as u8)).or_default().push((key, fact));
        }
        for known in kinds.values() {
            let newest =
                known.iter().max_by_key(|(_, fact)| fact.since).filter(|_| self.random.chance(500_000));
            let (key, fact) = *newest.unwrap_or_else(|| self.random.pick(known));
            drawn.push((key.clone(), fact.clone()));
        }
        drawn
    }

    fn draw_probes(
        &mut self,
        view: &View<'_>,
        node: &Node,
        wall_ms: i64,
        (key, fact): &(Key, Fact),
    ) -> Vec<Probe> {
        let epoch = match self.random.weighted(&[5, 2, 1, 2]) {
            _ if fact.is_removed => fact.epoch,
            0 => fact.epoch - 1,
            1 => fact.retry_epoch - 1,
            2 => self.random.below(fact.epoch.unsigned_abs().max(1)).cast_signed(),
            _ => fact.epoch + UNISSUED,
        };
        let is_unissued = epoch > fact.epoch;
        let mut forge = Forge { view, facts: &self.facts, groups: &self.groups, wall_ms, all: Vec::new() };
        forge.add(key, epoch);
        let judged = |forged: Forged| {
            let claims = claims::of(view, &self.facts, forged.listener, forged.version, &forged.request);
            let (claim, floor) = claims.into_iter().filter(|claim| claim.key == *key).find_map(|claim| {
                let floor = self.facts.floor(view, &claim)?;
                let is_above =
                    is_unissued && claim.epoch == epoch && is_issuer(key, forged.request.api_key());
                (claim.epoch < floor || is_above).then_some((claim, floor))
            })?;
            Some(Probe { forged, claim, floor })
        };
        forge.all.into_iter().filter(|forged| is_open(node, forged.listener)).filter_map(judged).collect()
    }

    /// Sends a round of probes to a copy of the node.
    pub(super) fn probe(&mut self, view: &View<'_>, node: &Node, now: Now, ledger: &mut Ledger) {
        let keys = self.draw_keys(view);
        let probes = keys.iter().flat_map(|key| self.draw_probes(view, node, now.wall_ms, key));
        let (last, first): (Vec<Probe>, Vec<Probe>) = probes.partition(Probe::may_leave_state);
        let mut fork = None;
        let (mut sent, mut waiting) = (Vec::new(), None);
        for probe in &first {
            if waiting == Some(&probe.claim.key) {
                continue;
            }
            if self.send(view, node, fork.get_or_insert_with(|| Fork::new(node, now)), probe, ledger) {
                sent.push(probe);
            } else {
                // The copy keeps the request, and would keep the others for this key too.
                (fork, waiting) = (None, Some(&probe.claim.key));
                sent.clear();
            }
        }
        // Quotas count rejected requests too.
        if node.image().quotas().is_empty() && fork.as_mut().is_some_and(|fork| fork.close() != node) {
            return self.find_change(view, node, now, &sent, ledger);
        }
        for probe in &last {
            if !self.send(view, node, fork.get_or_insert_with(|| Fork::new(node, now)), probe, ledger) {
                break;
            }
        }
    }

    /// Returns whether the probe was rejected at once.
    fn send(
        &mut self,
        view: &View<'_>,
        node: &Node,
        fork: &mut Fork,
        probe: &Probe,
        ledger: &mut Ledger,
    ) -> bool {
        let reaction = fork.send(&probe.forged);
        let log = log_of(view, &probe.claim.key).unwrap_or(METADATA_PARTITION);
        if let Some(message) = reaction.panic {
            let sentence = probe.finding(format!("panics ({message}) on")).sentence(view);
            ledger.violate(Check::Crash, view.now, format!("node {}", view.node), sentence);
        } else if reaction.appended.contains(&log) {
            probe.finding("wrote to its log for".to_owned()).raise(view, false, ledger);
        } else if let Some(response) = &reaction.response {
            if has_passed(response, &probe.claim.item) {
                return !probe.finding("accepted".to_owned()).raise(view, node.is_loading_groups(), ledger);
            }
            ledger.coverage.hit(Point::ProbeRejected);
            #[cfg(test)]
            self.rejections.extend(
                super::outcomes::outcome(response, &probe.claim.item)
                    .map(|error| (response.api_key(), probe.claim.key.kind(), error.name())),
            );
            return true;
        }
        false
    }

    /// Repeats the probes one at a time. Each is compared with a request that has no effect, on the same kind of connection.
    fn find_change(&self, view: &View<'_>, node: &Node, now: Now, sent: &[&Probe], ledger: &mut Ledger) {
        for probe in sent {
            let (mut probed, mut control) = (Fork::new(node, now), Fork::new(node, now));
            if let Some(empty) = probe.empty() {
                probed.send(&empty);
                control.send(&empty);
            }
            probed.send(&probe.forged);
            control.send(&Forged {
                listener: probe.forged.listener,
                version: 0,
                request: ApiVersionsRequest::default().into(),
            });
            let (before, after) = (control.close(), probed.close());
            if before != after {
                let outcome =
                    format!("changed its state ({}) although it rejected", difference(before, after));
                probe.finding(outcome).raise(view, false, ledger);
                return;
            }
        }
    }
}
