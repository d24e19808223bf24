//! Every move of a replica's offsets, with its exact time. A report follows a single record through them.

use klamm_core::types::{LeaderEpoch, Offset};

use super::ReplicaSample;
use crate::clock::Time;
use crate::world::World;

/// Later moves are not kept.
const MOVES_MAX: usize = 1_000_000;

/// The state of a replica just after one of its offsets, or its role, changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Move {
    /// When.
    pub time: Time,
    /// The partition, as an index into [`Film::partitions`](super::Film::partitions).
    pub partition: usize,
    /// The replica.
    pub replica: ReplicaSample,
    /// Its log start offset.
    pub start: Offset,
    /// The leader epoch of its last batch; -1 if it has none.
    pub last_epoch: LeaderEpoch,
}

impl World {
    /// Records the replicas that have changed since the last call, if the run is filmed.
    pub(crate) fn film_moves(&mut self) {
        let time = self.now();
        let Some(film) = self.trace.as_mut().and_then(|trace| trace.film.as_deref_mut()) else { return };
        for (partition, truth) in self.replicas.partitions().iter().enumerate() {
            for (node, log) in truth.logs() {
                let (end, synced_end, high_watermark) = (log.end, log.synced_end, log.high_watermark);
                let replica = ReplicaSample { node, end, synced_end, high_watermark, leads: log.leads };
                if film.moves.len() < MOVES_MAX
                    && film.latest.insert((partition, node), replica) != Some(replica)
                {
                    let last_epoch = log.epoch_at(end - 1);
                    film.moves.push(Move { time, partition, replica, start: log.start, last_epoch });
                }
            }
        }
    }
}
