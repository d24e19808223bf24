//! The copies of one offset: which replica wrote, synced and dropped which record there, and when.

use std::collections::BTreeMap;

use klamm_core::event::Event;
use klamm_core::types::{LeaderEpoch, Offset, TopicPartition};
use klamm_reports::Nanos;
use klamm_sim::film::Move;

use super::Filmed;

/// Why a replica stopped holding a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Removal {
    /// It truncated its log.
    Truncated,
    /// The record was missing when the log was loaded.
    Restart,
    /// Its log start offset passed the record.
    Deleted,
}

/// A record on one replica.
#[derive(Clone, Debug)]
pub(super) struct Copy {
    pub(super) node: usize,
    /// The epoch of the leader that appended the record. With the offset, it identifies the record.
    pub(super) epoch: LeaderEpoch,
    /// Whether this replica appended it as the leader.
    pub(super) is_original: bool,
    pub(super) written: Nanos,
    pub(super) synced: Option<Nanos>,
    /// When this replica, as the leader, advanced the high watermark past it.
    pub(super) committed: Option<Nanos>,
    pub(super) removed: Option<(Nanos, Removal)>,
}

impl Copy {
    pub(super) fn is_held_at(&self, time: Nanos) -> bool {
        self.written <= time && self.removed.is_none_or(|(removed, _)| removed > time)
    }

    pub(super) fn is_synced_at(&self, time: Nanos) -> bool {
        self.synced.is_some_and(|synced| synced <= time)
    }
}

/// Everything that happened at one offset of a partition.
#[derive(Debug, Default)]
pub(super) struct History {
    /// In the order in which they were written.
    pub(super) copies: Vec<Copy>,
    /// When a node became leader, and in which epoch.
    pub(super) elections: Vec<(Nanos, usize, LeaderEpoch)>,
    /// The nodes that ever had a replica.
    pub(super) replicas: Vec<usize>,
}

impl History {
    pub(super) fn of(run: Filmed<'_>, partition: &TopicPartition, offset: Offset) -> Self {
        let mut history = Self::default();
        let mut latest: BTreeMap<usize, &Move> = BTreeMap::new();
        let is_meant = |moved: &&Move| run.film.partitions.get(moved.partition) == Some(partition);
        for moved in run.film.moves.iter().filter(is_meant) {
            let (time, replica) = (moved.time.0, moved.replica);
            let before = latest.insert(replica.node, moved).and_then(|before| before.replica.leads);
            if let Some(epoch) = replica.leads.filter(|epoch| before != Some(*epoch)) {
                history.elections.push((time, replica.node, epoch));
            }
            let holds = (moved.start..replica.end).contains(&offset);
            let is_open = |copy: &Copy| copy.node == replica.node && copy.removed.is_none();
            if holds && !history.copies.iter().any(is_open) {
                history.add(moved);
            }
            let Some(copy) = history.copies.iter_mut().find(|copy| is_open(copy)) else { continue };
            if !holds {
                copy.removed = Some((time, removal(run, partition, moved, offset)));
                continue;
            }
            if replica.synced_end > offset {
                copy.synced.get_or_insert(time);
            }
            if replica.high_watermark > offset && replica.leads.is_some() {
                copy.committed.get_or_insert(time);
            }
        }
        history.replicas = latest.into_keys().collect();
        history
    }

    fn add(&mut self, moved: &Move) {
        let is_original = moved.replica.leads == Some(moved.last_epoch);
        // One fetch can span several epochs. Unless the last of them wrote this offset, the record is that of the current leader.
        let is_of_last = self.copies.iter().any(|copy| copy.epoch == moved.last_epoch);
        let leader = self.elections.iter().max_by_key(|(.., epoch)| *epoch).map(|(_, node, _)| *node);
        let source = self.copies.iter().rfind(|copy| Some(copy.node) == leader && copy.removed.is_none());
        let copied = source
            .map(|copy| copy.epoch)
            .filter(|epoch| *epoch < moved.last_epoch && !is_of_last && !is_original);
        self.copies.push(Copy {
            node: moved.replica.node,
            epoch: copied.unwrap_or(moved.last_epoch),
            is_original,
            written: moved.time.0,
            synced: None,
            committed: None,
            removed: None,
        });
    }
}

fn removal(run: Filmed<'_>, name: &TopicPartition, moved: &Move, offset: Offset) -> Removal {
    let mut lines =
        run.trace.lines().filter(|line| line.time == moved.time && line.node == Some(moved.replica.node));
    let is_loaded = lines.any(
        |line| matches!(line.event.as_deref(), Some(Event::LogLoaded { partition, .. }) if partition == name),
    );
    match is_loaded {
        _ if moved.start > offset => Removal::Deleted,
        true => Removal::Restart,
        false => Removal::Truncated,
    }
}
