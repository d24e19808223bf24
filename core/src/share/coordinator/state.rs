//! How far a group is in a partition, as the share coordinator keeps it.

use alloc::vec::Vec;

use crate::cx::Cx;
use crate::share::partition::{Outcome, StateBatch};
use crate::sorted::SortedSet;
use crate::types::{LeaderEpoch, Offset};

/// The start offset of a group that has not begun.
pub(crate) const NOT_BEGUN: Offset = -1;

/// See the module above for what holds.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ShareState {
    /// Counts the snapshots.
    pub(super) snapshot_epoch: i32,
    /// Grows when an administrator or a new life of the group begins anew.
    pub(super) state_epoch: i32,
    /// Of the newest leader that has read it.
    pub(super) leader_epoch: LeaderEpoch,
    /// Everything below is done; [`NOT_BEGUN`] until a leader has chosen.
    pub(super) start_offset: Offset,
    /// How many records from the start on are done; -1 if nobody has said.
    pub(super) done: i32,
    /// In order, without overlaps, at or above the start. What is in none was never given to anybody, or is being held.
    pub(super) batches: Vec<StateBatch>,
    /// Updates since the newest snapshot.
    pub(super) updates: u32,
    /// Wall clock of the snapshot, in milliseconds.
    pub(super) created_ms: i64,
}

/// What administrators are told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Summary {
    pub(crate) state_epoch: i32,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) start_offset: Offset,
    pub(crate) done: i32,
}

impl ShareState {
    pub(super) fn summary(&self) -> Summary {
        let Self { state_epoch, leader_epoch, start_offset, done, .. } = *self;
        Summary { state_epoch, leader_epoch, start_offset, done }
    }

    /// The same, for a new snapshot.
    pub(super) fn anew(&self, cx: &Cx<'_>) -> Self {
        let snapshot_epoch = self.snapshot_epoch.saturating_add(1);
        Self { snapshot_epoch, updates: 0, created_ms: cx.now.wall_ms, ..self.clone() }
    }

    /// Takes in what a leader says. -1 changes nothing about an epoch or the start.
    pub(super) fn merge(
        &mut self,
        leader_epoch: LeaderEpoch,
        start: Offset,
        done: i32,
        batches: &[StateBatch],
    ) {
        self.leader_epoch = self.leader_epoch.max(leader_epoch);
        if start >= self.start_offset {
            (self.start_offset, self.done) = (start, done);
        }
        self.batches = combine(&self.batches, batches, self.start_offset);
    }
}

/// The further of two: done stays done, and deliveries are not forgotten.
fn further(a: (Outcome, i16), b: (Outcome, i16)) -> (Outcome, i16) {
    let rank = |(outcome, deliveries): (Outcome, i16)| (outcome != Outcome::Available, deliveries);
    if rank(b) > rank(a) { b } else { a }
}

/// What two lists of batches say together about everything from `start` on.
pub(super) fn combine(known: &[StateBatch], said: &[StateBatch], start: Offset) -> Vec<StateBatch> {
    let lists = [known, said];
    let borders =
        lists.iter().flat_map(|list| list.iter()).flat_map(|it| [it.first, it.last.saturating_add(1)]);
    let borders: SortedSet<Offset> = borders.map(|border| border.max(start)).collect();
    let borders: Vec<Offset> = borders.into_iter().collect();
    let mut next = [0, 0];
    let mut combined: Vec<StateBatch> = Vec::with_capacity(borders.len());
    for pair in borders.windows(2) {
        let (first, last) = (pair[0], pair[1] - 1);
        let mut best: Option<(Outcome, i16)> = None;
        for (list, next) in lists.iter().zip(&mut next) {
            while list.get(*next).is_some_and(|batch| batch.last < first) {
                *next += 1;
            }
            if let Some(batch) = list.get(*next).filter(|batch| batch.first <= first) {
                let it = (batch.outcome, batch.deliveries);
                best = Some(best.map_or(it, |best| further(best, it)));
            }
        }
        let Some((outcome, deliveries)) = best else { continue };
        match combined.last_mut() {
            Some(before)
                if before.last + 1 == first
                    && (before.outcome, before.deliveries) == (outcome, deliveries) =>
            {
                before.last = last;
            }
            _ => combined.push(StateBatch { first, last, outcome, deliveries }),
        }
    }
    combined
}

/// Batches from outside as [`combine`] wants them: in order, without overlaps.
pub(super) fn in_order(mut batches: Vec<StateBatch>) -> Vec<StateBatch> {
    batches.retain(|batch| batch.first <= batch.last && batch.first >= 0);
    batches.sort_by_key(|batch| (batch.first, batch.last));
    let mut next = 0;
    batches.retain_mut(|batch| {
        batch.first = batch.first.max(next);
        next = next.max(batch.last.saturating_add(1));
        batch.first <= batch.last
    });
    batches
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sorted::SortedMap;

    /// Goal: writes may come in any order and more than once, and lead to the same. Method: all of a few random ones,
    /// record by record.
    #[test]
    fn what_leaders_say_adds_up_in_any_order() {
        let mut rng = crate::rng::Rng::new(7);
        for _ in 0..300 {
            let mut said = Vec::new();
            for _ in 0..3 {
                let mut batches = Vec::new();
                for _ in 0..rng.below(4) {
                    let first = i64::try_from(rng.below(12)).unwrap();
                    let last = first + i64::try_from(rng.below(4)).unwrap();
                    let outcome = Outcome::of([0, 2, 4][usize::try_from(rng.below(3)).unwrap()]);
                    let deliveries = i16::try_from(rng.below(3)).unwrap();
                    batches.push(StateBatch { first, last, outcome, deliveries });
                }
                said.push(in_order(batches));
            }
            let expand = |batches: &[StateBatch]| -> SortedMap<Offset, (Outcome, i16)> {
                let each = |it: &StateBatch| {
                    let fate = (it.outcome, it.deliveries);
                    (it.first..=it.last).map(move |offset| (offset, fate))
                };
                batches.iter().flat_map(each).collect()
            };
            let mut expected: SortedMap<Offset, (Outcome, i16)> = SortedMap::new();
            for (offset, it) in
                said.iter().flat_map(|batches| expand(batches)).filter(|(offset, _)| *offset >= 3)
            {
                let known = expected.entry(offset).or_insert(it);
                *known = further(*known, it);
            }
            let all =
                |order: [usize; 4]| order.iter().fold(Vec::new(), |known, it| combine(&known, &said[*it], 3));
            let forth = all([0, 1, 2, 0]);
            // Done in two ways with as many deliveries is done: which way depends on who was first.
            let is_done =
                |(outcome, deliveries): &(Outcome, i16)| (*outcome != Outcome::Available, *deliveries);
            let rank = |batches: &[StateBatch]| -> Vec<_> {
                expand(batches).iter().map(|(offset, it)| (*offset, is_done(it))).collect()
            };
            assert_eq!(rank(&forth), expected.iter().map(|(at, it)| (*at, is_done(it))).collect::<Vec<_>>());
            assert_eq!(rank(&forth), rank(&all([2, 1, 0, 1])));
        }
    }
}
