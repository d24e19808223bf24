//! The planner: a pure function from a [`Model`] and a [`Request`] to a [`Plan`].
//!
//! `repair` makes the moves that the request requires. `spread` and `topics` then pursue the goals by priority, and moves that turn out
//! to be unnecessary are taken back. That repeats until nothing changes, so a second plan for the result is empty. `disks` comes last.

mod chains;
mod disks;
mod goal;
mod layout;
mod repair;
mod request;
mod rules;
mod spread;
#[cfg(test)]
mod tests;
mod topics;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use klamm_common::types::BrokerId;
use klamm_wire::Str;

use crate::model::{Change, Model, Move};
use disks::Disks;
pub use goal::{Goal, Thresholds};
use layout::{Layout, Step};
pub use request::{GoalResult, Plan, PlanError, Request, Scope};
use request::{Reason, subject};
use rules::{Rules, may_copy};
use spread::Spread;

/// The goals are pursued at most this often. Two or three rounds are usual.
const ROUNDS_MAX: usize = 32;

/// Plans the moves that fulfil a request.
///
/// # Errors
/// The request is invalid, or a constraint cannot be met.
pub fn plan(model: &Model, request: &Request) -> Result<Plan, PlanError> {
    validate(model, request)?;
    let mut layout = Layout::new(model, request)?;
    let mut warnings = notes(model, request);
    let (held_before, excesses_before) = (held_goals(&layout, &all_disks(&layout)), hard_excesses(&layout));
    if may_copy(&layout) {
        repair::replicas(&mut layout, &mut warnings)?;
    }
    if request.scope != Scope::Disks {
        repair::demote(&mut layout, &mut warnings);
        optimise(&mut layout);
    }
    if may_copy(&layout) {
        repair::check_racks(&layout)?;
        check_limits(&layout, &excesses_before)?;
    }
    let mut disks = all_disks(&layout);
    if request.scope != Scope::Leaders {
        disks.iter_mut().try_for_each(|(_, disks)| disks.arrange())?;
    }
    let results = request.goals.iter().zip(held_before).zip(held_goals(&layout, &disks));
    let goals =
        results.map(|((&goal, holds_before), holds_after)| GoalResult { goal, holds_before, holds_after });
    Ok(Plan { goals: goals.collect(), moves: moves(&layout, disks), warnings })
}

/// The goals of a request that do not hold now.
pub(crate) fn violated_goals(model: &Model, request: &Request) -> Result<Vec<Goal>, PlanError> {
    let layout = Layout::new(model, request)?;
    let goals = request.goals.iter().zip(held_goals(&layout, &all_disks(&layout)));
    Ok(goals.filter(|(_, holds)| !holds).map(|(goal, _)| *goal).collect())
}

fn validate(model: &Model, request: &Request) -> Result<(), PlanError> {
    let named = [&request.fill, &request.drain, &request.demote, &request.excluded_brokers];
    if let Some(id) = named.into_iter().flatten().find(|id| model.broker(**id).is_none()) {
        return Err(PlanError::UnknownBroker(*id));
    }
    for (id, path) in &request.drain_disks {
        let broker = model.broker(*id).ok_or(PlanError::UnknownBroker(*id))?;
        if broker.disks.iter().all(|disk| disk.path != *path) {
            return Err(PlanError::UnknownDisk(*id, path.clone()));
        }
    }
    if let Some(id) = request.fill.iter().find(|id| model.broker(**id).is_some_and(|it| !request.accepts(it)))
    {
        let why =
            format!("broker {id} cannot be filled: it is down, drained or excluded, or has no usable disk");
        return Err(PlanError::Invalid(why));
    }
    for (topic, factor) in &request.replication_factors {
        if model.partitions.binary_search_by(|partition| partition.topic.cmp(topic)).is_err() {
            return Err(PlanError::UnknownTopic(topic.clone()));
        }
        if *factor == 0 {
            return Err(PlanError::Invalid("a replication factor must be at least 1".into()));
        }
    }
    Ok(())
}

/// Warnings about brokers that the plan leaves out although the request does not say so.
fn notes(model: &Model, request: &Request) -> Vec<String> {
    let is_named = |id| request.drain.contains(id) || request.excluded_brokers.contains(id);
    let unused = model.brokers.iter().filter(|broker| !request.accepts(broker) && !is_named(&broker.id));
    let notes = unused.filter(|broker| broker.is_online || !request.replaces_dead_brokers).map(|broker| {
        let state = match broker {
            _ if !broker.is_online => "is down",
            _ if broker.disks.is_empty() => "did not describe its log directories",
            _ if broker.is_cordoned() => "is cordoned",
            _ => "has no usable disk",
        };
        format!("broker {} {state}: it keeps its replicas and receives none", broker.id)
    });
    let unlisted =
        model.brokers.iter().filter(|it| it.unlisted_replicas > 0 && request.drain.contains(&it.id));
    let unlisted = unlisted.map(|it| {
        let count = it.unlisted_replicas;
        format!(
            "broker {} keeps {count} replicas of topics that are being deleted or that you may not describe",
            it.id
        )
    });
    notes.chain(unlisted).collect()
}

fn optimise(layout: &mut Layout<'_>) {
    for _ in 0..ROUNDS_MAX {
        let mut has_changed = may_copy(layout) && layout.rack_goal.is_some() && repair::racks(layout);
        let mut rules = Rules::new(layout);
        for rank in 0..rules.0.len() {
            let has_moved = match rules.0[rank].measure {
                Some(measure) => Spread { layout, rules: &rules, rank, measure, has_changed: false }.run(),
                None => may_copy(layout) && topics::spread(layout, &rules, rank),
            };
            if has_moved && rules.0[rank].goal.is_hard() {
                // Load from a broker that receives nothing raises the means of the others.
                rules = Rules::new(layout);
            }
            has_changed |= has_moved;
        }
        if !(take_back(layout, &rules) || has_changed) {
            return;
        }
    }
}

/// Returns replicas and leaderships to where they were, if no goal needs their move. The largest come first.
fn take_back(layout: &mut Layout<'_>, rules: &Rules) -> bool {
    let is_moved =
        |it: &layout::Part| it.leader != it.home_leader || it.slots.iter().any(|slot| slot.reason.is_some());
    let mut moved: Vec<_> = (0..layout.parts.len()).filter(|part| is_moved(&layout.parts[*part])).collect();
    moved.sort_by_key(|part| Reverse(layout.parts[*part].size));
    let mut has_changed = false;
    for part in moved {
        let it = &layout.parts[part];
        let copied = it.slots.iter().filter(|slot| slot.reason.is_some());
        let copies = copied
            .flat_map(|slot| it.home.iter().map(|&to| Step { part, from: slot.node, to, copies: true }));
        let leadership = Step { part, from: it.leader, to: it.home_leader, copies: false };
        let mut steps = copies.chain((it.leader != it.home_leader).then_some(leadership));
        if let Some(step) = steps.find(|step| rules.are_kept(layout, *step)) {
            layout.take(step, it.leader_reason.unwrap_or(Reason::Preferred));
            has_changed = true;
        }
    }
    has_changed
}

fn all_disks<'a>(layout: &'a Layout<'a>) -> Vec<(usize, Disks<'a>)> {
    (0..layout.nodes.len()).filter_map(|node| Some((node, Disks::new(layout, node)?))).collect()
}

/// Whether each goal of the request holds.
fn held_goals(layout: &Layout<'_>, disks: &[(usize, Disks<'_>)]) -> Vec<bool> {
    let rules = Rules::new(layout);
    let holds = |&goal: &Goal| match goal {
        _ if goal.is_about_racks() => {
            !(0..layout.parts.len()).any(|part| repair::violates_racks(layout, part, goal))
        }
        _ if Goal::WITHIN_BROKERS.contains(&goal) => disks.iter().all(|(_, disks)| disks.holds(goal)),
        _ => rules.0.iter().filter(|rule| rule.goal == goal).all(|rule| rule.holds(layout)),
    };
    layout.request.goals.iter().map(holds).collect()
}

/// By how much each broker exceeds each limit.
fn hard_excesses(layout: &Layout<'_>) -> BTreeMap<(Goal, usize), i64> {
    let rules = Rules::new(layout);
    let hard = rules.0.iter().filter(|rule| rule.goal.is_hard());
    let all = hard
        .flat_map(|rule| (0..layout.nodes.len()).map(|node| ((rule.goal, node), rule.excess(layout, node))));
    all.filter(|(_, excess)| *excess > 0).collect()
}

fn check_limits(layout: &Layout<'_>, before: &BTreeMap<(Goal, usize), i64>) -> Result<(), PlanError> {
    let is_tolerated =
        |key, excess| layout.request.scope == Scope::Required && before.get(key) >= Some(excess);
    let after = hard_excesses(layout);
    let Some((&(goal, node), excess)) = after.iter().find(|(key, excess)| !is_tolerated(*key, *excess))
    else {
        return Ok(());
    };
    let unit = match goal {
        Goal::ReplicaCapacity => "",
        Goal::DiskCapacity => " bytes",
        _ => " bytes per second",
    };
    let (id, subject) = (layout.nodes[node].id, subject(goal));
    let constraint = format!(
        "broker {id} exceeds its limit for {subject} by {excess}{unit}, and no other broker can take its partitions"
    );
    let mut parts: Vec<_> = layout.nodes[node].held.iter().copied().collect();
    parts.sort_by_key(|part| Reverse(layout.parts[*part].size));
    let partitions = parts.into_iter().map(|part| layout.name(part)).collect();
    Err(PlanError::Impossible { goal: Some(goal), constraint, partitions })
}

fn moves(layout: &Layout<'_>, disks: Vec<(usize, Disks<'_>)>) -> Vec<Move> {
    let mut directories: BTreeMap<usize, Vec<(BrokerId, Str)>> = BTreeMap::new();
    let mut disk_moves = Vec::new();
    for (node, disks) in disks.into_iter().filter(|_| layout.request.scope != Scope::Leaders) {
        let broker = &layout.model.brokers[node];
        for placement in disks.changes() {
            let to = broker.disks[placement.to].path.clone();
            let Some(from) = placement.from.map(|disk| broker.disks[disk].path.clone()) else {
                directories.entry(placement.part).or_default().push((broker.id, to));
                continue;
            };
            disk_moves.push(new_move(
                layout,
                placement.part,
                placement.reason,
                Change::Disk { broker: broker.id, from, to },
            ));
        }
    }
    let parts = (0..layout.parts.len()).filter(|_| layout.request.scope != Scope::Disks);
    let moves =
        parts.filter_map(|part| replica_move(layout, part, directories.remove(&part).unwrap_or_default()));
    moves.chain(disk_moves).collect()
}

fn replica_move(layout: &Layout<'_>, index: usize, directories: Vec<(BrokerId, Str)>) -> Option<Move> {
    let (part, partition) = (&layout.parts[index], &layout.model.partitions[index]);
    let leader = layout.nodes[part.leader].id;
    let mut to: Vec<_> = part.slots.iter().map(|slot| layout.nodes[slot.node].id).collect();
    let is_reordered = part.leader_reason.is_some() || !part.is_pinned;
    if is_reordered {
        to.sort_by_key(|id| (*id != leader, layout.request.demote.contains(id)));
    }
    let can_lead =
        is_reordered && layout.nodes[part.leader].may_lead && layout.is_in_sync(index, part.leader);
    let (from, elects) = (partition.brokers(), can_lead && partition.leader != Some(leader));
    if from == to && !elects {
        return None;
    }
    let copies = part.slots.iter().filter_map(|slot| slot.reason);
    let reasons: BTreeSet<_> =
        copies.chain(part.shrink_reason).chain(part.leader_reason).map(|it| it.to_string()).collect();
    let demoted = to.iter().find(|id| layout.request.demote.contains(id)).map(|id| Reason::Demoted(*id));
    let reason = match reasons.is_empty() {
        true => demoted.unwrap_or(Reason::Preferred).to_string(),
        false => Vec::from_iter(reasons).join("; "),
    };
    let change = Change::Replicas { from, to, old_leader: partition.leader, elects, directories };
    Some(new_move(layout, index, reason.into(), change))
}

fn new_move(layout: &Layout<'_>, part: usize, reason: Str, change: Change) -> Move {
    let it = &layout.model.partitions[part];
    Move {
        topic: it.topic.clone(),
        topic_id: it.topic_id.clone(),
        partition: it.index,
        size: it.size,
        reason,
        change,
    }
}
