//! What the replicas of a partition held, and who led it, from the samples of a film.

use klamm_reports::Nanos;
use klamm_reports::lanes::{Lane, Span, State};
use klamm_reports::run::{Marks, Partition};
use klamm_sim::film::{Film, Life, PartitionSample, ReplicaSample};
use klamm_sim::network::NodeId;

/// So many partitions are drawn.
const SHOWN_MAX: usize = 3;

/// The partition that a failure is about, and those to which most has happened.
pub(super) fn of(film: &Film) -> Vec<Partition> {
    let focus = film.focus.as_ref().map(|(partition, _)| partition);
    let mut places: Vec<(u64, usize)> = film
        .partitions
        .iter()
        .enumerate()
        .filter(|(_, name)| !name.topic.starts_with("__") || Some(*name) == focus)
        .map(|(place, name)| (if Some(name) == focus { u64::MAX } else { changes(film, place) }, place))
        .filter(|(changes, _)| *changes > 0)
        .collect();
    places.sort_unstable_by_key(|(changes, place)| (core::cmp::Reverse(*changes), *place));
    places.truncate(if focus.is_some() { 1 } else { SHOWN_MAX });
    places.into_iter().map(|(changes, place)| partition(film, place, changes == u64::MAX)).collect()
}

/// The highest synced offset among the replicas of the partition in focus.
pub(super) fn synced(film: &Film) -> Vec<(Nanos, i64)> {
    let focus = film.focus.as_ref().map(|(partition, _)| partition);
    let Some(place) = film.partitions.iter().position(|name| Some(name) == focus) else { return Vec::new() };
    let highest = |sample: &PartitionSample| sample.replicas.iter().map(|replica| replica.synced_end).max();
    steps(samples(film, place).filter_map(|(time, sample)| Some((time, highest(sample)?))))
}

/// The samples of a partition, with their times.
fn samples(film: &Film, place: usize) -> impl Iterator<Item = (Nanos, &PartitionSample)> {
    film.samples.iter().filter_map(move |sample| Some((sample.time.0, sample.partitions.get(place)?)))
}

/// How often another one leads, or another set is in sync; a partition that has records counts at least once.
fn changes(film: &Film, place: usize) -> u64 {
    let (mut before, mut changes) = (None, 0);
    let mut has_records = false;
    for (_, sample) in samples(film, place) {
        let now = (leader(sample).map(|replica| replica.node), &sample.isr);
        has_records |= sample.replicas.iter().any(|replica| replica.end > 0);
        changes += u64::from(before.is_some_and(|before| before != now));
        before = Some(now);
    }
    changes + u64::from(has_records)
}

/// Whoever takes itself for the leader in the newest epoch.
fn leader(sample: &PartitionSample) -> Option<&ReplicaSample> {
    sample.replicas.iter().filter(|replica| replica.leads.is_some()).max_by_key(|replica| replica.leads)
}

fn partition(film: &Film, place: usize, is_focus: bool) -> Partition {
    let mut nodes: Vec<NodeId> =
        samples(film, place).flat_map(|(_, sample)| &sample.replicas).map(|replica| replica.node).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let committed = samples(film, place).map(|(time, sample)| (time, sample.committed_end));
    let note = match (is_focus, changes(film, place)) {
        (true, _) => String::new(),
        (false, 1) => "They did not change.".to_owned(),
        (false, changes) => format!("Number of changes: {}.", changes - 1),
    };
    Partition {
        name: film.partitions[place].to_string(),
        note,
        committed: steps(committed),
        marks: nodes.iter().map(|node| marks(film, place, *node)).collect(),
        lanes: nodes.iter().map(|node| lane(film, place, *node)).collect(),
    }
}

/// Only where something changes, and the end.
fn steps(points: impl Iterator<Item = (Nanos, i64)>) -> Vec<(Nanos, i64)> {
    let mut steps: Vec<(Nanos, i64)> = Vec::new();
    let mut last = None;
    for (time, offset) in points {
        if steps.last().is_none_or(|step| step.1 != offset) {
            steps.push((time, offset));
        }
        last = Some((time, offset));
    }
    steps.extend(last);
    steps
}

fn marks(film: &Film, place: usize, node: NodeId) -> Marks {
    let ends = samples(film, place).filter_map(|(time, sample)| {
        let replica = sample.replicas.iter().find(|replica| replica.node == node)?;
        Some((time, replica.end))
    });
    Marks { name: format!("n{node}"), ends: steps(ends) }
}

fn lane(film: &Film, place: usize, node: NodeId) -> Lane {
    let lives: Vec<(Nanos, Life)> =
        film.lives.iter().filter(|(_, of, _)| *of == node).map(|(time, _, life)| (time.0, *life)).collect();
    let serves = |time: Nanos| {
        let next = lives.partition_point(|(since, _)| *since <= time);
        next.checked_sub(1).is_some_and(|index| lives[index].1 == Life::Serving)
    };
    let mut spans: Vec<Span> = Vec::new();
    for (time, sample) in samples(film, place) {
        let replica = sample.replicas.iter().find(|replica| replica.node == node);
        let (state, text) = match replica {
            _ if !serves(time) => (State::Down, String::new()),
            Some(ReplicaSample { leads: Some(epoch), .. }) => {
                (State::Leads, format!("leader, epoch {epoch}"))
            }
            _ if sample.isr.contains(&node) => (State::InSync, String::new()),
            _ => (State::Behind, String::new()),
        };
        if let Some(last) = spans.last_mut() {
            last.to = time;
            if last.state == state && last.text == text {
                continue;
            }
        }
        spans.push(Span { from: time, to: time, state, text, is_marked: false });
    }
    Lane { name: format!("n{node}"), spans }
}
