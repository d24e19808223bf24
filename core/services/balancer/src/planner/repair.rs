//! The moves that a request requires: replication factors, drained brokers, offline replicas, racks and demotions.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::goal::Goal;
use super::layout::{Layout, Measure, Step};
use super::request::{PlanError, Reason, Scope, listed, subject};
use super::rules::{Rules, shares};

/// Why a partition cannot get the replicas that it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Obstacle {
    /// The replication factor.
    TooFewBrokers(usize),
    /// `min.insync.replicas`.
    BelowMinIsr(usize),
    NoLeader,
    Reassigning,
    Limit(Goal),
    SharedRack,
}

/// Makes the required moves of replicas, for the largest partitions first.
pub(super) fn replicas(layout: &mut Layout<'_>, warnings: &mut Vec<String>) -> Result<(), PlanError> {
    let repair = Repair::new(layout);
    let mut order: Vec<_> = (0..layout.parts.len()).filter(|part| is_required(layout, *part)).collect();
    order.sort_by_key(|part| Reverse(layout.parts[*part].size));
    let mut blocked: BTreeMap<Obstacle, Vec<usize>> = BTreeMap::new();
    for part in order {
        if let Err(obstacle) = repair.complete(layout, part) {
            blocked.entry(obstacle).or_default().push(part);
        }
    }
    if layout.request.skips_leaderless
        && let Some(parts) = blocked.remove(&Obstacle::NoLeader)
    {
        let names: Vec<_> = parts.into_iter().map(|part| layout.name(part)).collect();
        warnings.push(format!("partitions without a leader cannot be copied: {}", listed(&names)));
    }
    blocked.pop_first().map_or(Ok(()), |(obstacle, parts)| Err(impossible(layout, obstacle, parts)))
}

/// Spreads each partition over the racks, where the limits allow it. Returns whether anything has moved.
pub(super) fn racks(layout: &mut Layout<'_>) -> bool {
    let (repair, mut has_changed) = (Repair::new(layout), false);
    for part in 0..layout.parts.len() {
        while let Some(from) = crowded(layout, part).filter(|_| !layout.parts[part].is_pinned) {
            let Ok(to) = repair.destination(layout, part, Some(from)) else { break };
            layout.take(Step { part, from, to, copies: true }, Reason::Rack(layout.nodes[from].id));
            has_changed = true;
        }
    }
    has_changed
}

/// Whether a partition violates a goal for racks.
pub(super) fn violates_racks(layout: &Layout<'_>, part: usize, goal: Goal) -> bool {
    let shares_rack = |slot: &super::layout::Slot| layout.rack_peers(part, slot.node, None) > 1;
    match goal {
        Goal::RackAware => layout.parts[part].slots.iter().any(shares_rack),
        _ => crowded(layout, part).is_some(),
    }
}

/// Fails if partitions for which the plan is responsible violate the goal for racks.
pub(super) fn check_racks(layout: &Layout<'_>) -> Result<(), PlanError> {
    let Some(goal) = layout.rack_goal else { return Ok(()) };
    let is_responsible = |part: usize| {
        (layout.request.scope == Scope::Cluster && !layout.parts[part].is_pinned)
            || layout.parts[part].slots.iter().any(|slot| slot.reason.is_some())
    };
    let parts =
        (0..layout.parts.len()).filter(|part| is_responsible(*part) && violates_racks(layout, *part, goal));
    let parts: Vec<_> = parts.collect();
    let Some(&first) = parts.first() else { return Ok(()) };
    let limit = crowded(layout, first)
        .and_then(|from| Repair::new(layout).destination(layout, first, Some(from)).err());
    Err(impossible(layout, limit.unwrap_or(Obstacle::SharedRack), parts))
}

/// Hands the leaderships of demoted brokers to the replicas that lead least.
pub(super) fn demote(layout: &mut Layout<'_>, warnings: &mut Vec<String>) {
    let mut kept = Vec::new();
    for part in 0..layout.parts.len() {
        let (from, id) = (layout.parts[part].leader, layout.nodes[layout.parts[part].leader].id);
        if !layout.request.demote.contains(&id) {
            continue;
        }
        let partition = &layout.model.partitions[part];
        match successor(layout, part, from)
            .filter(|to| layout.nodes[*to].may_lead && !partition.is_reassigning)
        {
            Some(to) => layout.take(Step { part, from, to, copies: false }, Reason::Demoted(id)),
            None => kept.push(layout.name(part)),
        }
    }
    if !kept.is_empty() {
        warnings.push(format!("no other replica can take over the leadership of {}", listed(&kept)));
    }
}

fn factor(layout: &Layout<'_>, part: usize) -> usize {
    let partition = &layout.model.partitions[part];
    layout.request.replication_factors.get(&partition.topic).copied().unwrap_or(partition.replicas.len())
}

fn is_required(layout: &Layout<'_>, part: usize) -> bool {
    let partition = &layout.model.partitions[part];
    let count = partition.replicas.len();
    factor(layout, part) != count || (0..count).any(|index| layout.eviction(partition, index).is_some())
}

fn eviction(layout: &Layout<'_>, part: usize, node: usize) -> Option<Reason> {
    layout.eviction(&layout.model.partitions[part], layout.parts[part].home_position(node)?)
}

/// A replica that could move to a rack with fewer replicas of its partition.
fn crowded(layout: &Layout<'_>, part: usize) -> Option<usize> {
    let slots = layout.parts[part].slots.iter();
    let peers = slots.map(|slot| (layout.rack_peers(part, slot.node, Some(slot.node)), slot.node));
    let peers = peers.filter(|(peers, _)| *peers > 0);
    let (peers, from) = peers.max_by_key(|(peers, node)| (*peers, layout.nodes[*node].held.len()))?;
    let is_better = |node| layout.can_hold(part, node) && layout.rack_peers(part, node, Some(from)) < peers;
    (0..layout.nodes.len()).any(is_better).then_some(from)
}

/// The best other replica to lead a partition.
fn successor(layout: &Layout<'_>, part: usize, leader: usize) -> Option<usize> {
    let nodes = layout.parts[part].slots.iter().map(|slot| slot.node);
    let nodes = nodes.filter(|node| *node != leader && layout.is_in_sync(part, *node));
    nodes.min_by_key(|node| (!layout.nodes[*node].may_lead, layout.nodes[*node].led.len()))
}

fn impossible(layout: &Layout<'_>, obstacle: Obstacle, mut parts: Vec<usize>) -> PlanError {
    let ids: Vec<_> =
        layout.nodes.iter().filter(|node| node.accepts).map(|node| node.id.to_string()).collect();
    let (goal, constraint) = match obstacle {
        Obstacle::TooFewBrokers(factor) => {
            let available = if ids.is_empty() { "none".into() } else { ids.join(",") };
            (None, format!("too few brokers for replication factor {factor}; available: {available}"))
        }
        Obstacle::BelowMinIsr(min) => {
            (None, format!("the replication factor would be below min.insync.replicas={min}"))
        }
        Obstacle::NoLeader => (None, "there is no leader to copy from".into()),
        Obstacle::Reassigning => (None, "another reassignment is in progress".into()),
        Obstacle::Limit(goal) => {
            (Some(goal), format!("every suitable broker would exceed its limit for {}", subject(goal)))
        }
        Obstacle::SharedRack => (layout.rack_goal, "there are fewer usable racks than replicas".into()),
    };
    parts.sort_unstable();
    PlanError::Impossible {
        goal,
        constraint,
        partitions: parts.into_iter().map(|part| layout.name(part)).collect(),
    }
}

/// Chooses destinations.
struct Repair {
    rules: Rules,
    /// For each node, the weights of one replica and of one byte. The fair share of each adds up to one.
    weights: Vec<(f64, f64)>,
}

impl Repair {
    fn new(layout: &Layout<'_>) -> Self {
        let weights = |measure: Measure| {
            let shares = shares(layout, measure);
            let total = layout.nodes.iter().map(|node| node.load[measure as usize]).sum::<i64>();
            // Disk usage that is too small to be balanced has little weight.
            let least =
                if measure == Measure::Disk { layout.request.thresholds.bytes_gap_min.max(1) } else { 1 };
            let all = shares.iter().sum::<i64>().max(1) as f64;
            shares.into_iter().map(move |share| 1.0 / (total as f64 * share as f64 / all).max(least.into()))
        };
        Self {
            rules: Rules::new(layout),
            weights: weights(Measure::Replicas).zip(weights(Measure::Disk)).collect(),
        }
    }

    fn complete(&self, layout: &mut Layout<'_>, part: usize) -> Result<(), Obstacle> {
        let (partition, factor) = (&layout.model.partitions[part], factor(layout, part));
        match partition.min_insync_replicas {
            _ if partition.leader.is_none() => return Err(Obstacle::NoLeader),
            _ if partition.is_reassigning => return Err(Obstacle::Reassigning),
            Some(min) if factor < min.min(partition.replicas.len()) => {
                return Err(Obstacle::BelowMinIsr(min));
            }
            _ => {}
        }
        while layout.parts[part].slots.len() > factor {
            shrink(layout, part, factor);
        }
        for position in 0..layout.parts[part].slots.len() {
            let from = layout.parts[part].slots[position].node;
            if let Some(reason) = eviction(layout, part, from) {
                let to = self.destination(layout, part, Some(from))?;
                layout.take(Step { part, from, to, copies: true }, reason);
            }
        }
        for position in layout.parts[part].slots.len()..factor {
            let node = self.destination(layout, part, None)?;
            layout.insert(part, position, node, Reason::Factor(factor));
        }
        Ok(())
    }

    /// The least loaded node within its limits, in one of the racks that have the fewest replicas of the partition.
    fn destination(&self, layout: &Layout<'_>, index: usize, from: Option<usize>) -> Result<usize, Obstacle> {
        let part = &layout.parts[index];
        let staying = part
            .slots
            .iter()
            .filter(|it| Some(it.node) != from && eviction(layout, index, it.node).is_none());
        let racks: Vec<_> =
            staying.filter(|_| layout.rack_goal.is_some()).map(|it| layout.nodes[it.node].rack).collect();
        let peers = |node: usize| racks.iter().filter(|rack| **rack == layout.nodes[node].rack).count();
        let nodes = (0..layout.nodes.len()).filter(|node| layout.can_hold(index, *node));
        let mut nodes: Vec<_> = nodes.map(|node| (peers(node), self.fullness(layout, node), node)).collect();
        let fewest = nodes
            .iter()
            .map(|it| it.0)
            .min()
            .ok_or_else(|| Obstacle::TooFewBrokers(factor(layout, index)))?;
        nodes.retain(|it| it.0 == fewest);
        let leads = i64::from(from == Some(part.leader));
        let load =
            |measure: Measure| part.following[measure as usize] + leads * part.leading[measure as usize];
        let mut limit = Goal::DiskCapacity;
        while let Some(best) = (0..nodes.len()).min_by(|a, b| nodes[*a].1.total_cmp(&nodes[*b].1)) {
            let (.., node) = nodes.swap_remove(best);
            match self.rules.obstacle(layout, node, load) {
                None if layout.has_room(index, node) => return Ok(node),
                goal => limit = goal.unwrap_or(Goal::DiskCapacity),
            }
        }
        Err(Obstacle::Limit(limit))
    }

    fn fullness(&self, layout: &Layout<'_>, node: usize) -> f64 {
        let (load, (replica, byte)) = (&layout.nodes[node].load, self.weights[node]);
        load[Measure::Replicas as usize] as f64 * replica + load[Measure::Disk as usize] as f64 * byte
    }
}

/// Removes the replica that is needed least.
fn shrink(layout: &mut Layout<'_>, part: usize, factor: usize) {
    let slots = &layout.parts[part].slots;
    let position = (0..slots.len()).max_by_key(|position| {
        let node = slots[*position].node;
        let is_leaving = eviction(layout, part, node).is_some();
        let peers = layout.rack_peers(part, node, None);
        (is_leaving, !layout.is_in_sync(part, node), peers, layout.nodes[node].held.len(), *position)
    });
    let position = position.expect("there are more replicas than the factor");
    let (from, other) = (slots[position].node, slots[usize::from(position == 0)].node);
    if layout.parts[part].leader == from {
        let to = successor(layout, part, from).unwrap_or(other);
        layout.take(Step { part, from, to, copies: false }, Reason::Factor(factor));
    }
    layout.remove(part, position);
    layout.parts[part].shrink_reason = Some(Reason::Factor(factor));
}
