//! What replicas held, looked at again and again.

use klamm_core::types::{LeaderEpoch, Offset};

use super::Film;
use crate::clock::Time;
use crate::network::NodeId;
use crate::world::World;

/// Nanoseconds between two samples at first.
const FIRST_INTERVAL: u64 = 2_000_000;
/// With more samples than this, every second one goes and the next ones lie twice as far apart.
const SAMPLES_MAX: usize = 1_600;

/// One replica at a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaSample {
    /// Whose.
    pub node: NodeId,
    /// Log end offset.
    pub end: Offset,
    /// Below it, everything is synced, as far as the node was told.
    pub synced_end: Offset,
    /// High watermark.
    pub high_watermark: Offset,
    /// The epoch in which it takes itself for the leader.
    pub leads: Option<LeaderEpoch>,
}

/// One partition at a moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionSample {
    /// Machines that are in sync, as the controller says.
    pub isr: Vec<NodeId>,
    /// Below it, everything is committed.
    pub committed_end: Offset,
    /// The replicas that there are.
    pub replicas: Vec<ReplicaSample>,
}

/// All partitions at a moment, in the order in which they were seen first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    /// When.
    pub time: Time,
    /// By place.
    pub partitions: Vec<PartitionSample>,
}

/// When the next sample is due.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shutter {
    next: Time,
    interval: u64,
}

impl Default for Shutter {
    fn default() -> Self {
        Self { next: Time::default(), interval: FIRST_INTERVAL }
    }
}

impl Film {
    fn keep(&mut self, sample: Sample) {
        self.clock.next = sample.time.after_nanos(self.clock.interval);
        self.samples.push(sample);
        if self.samples.len() > SAMPLES_MAX {
            let mut place = 0;
            self.samples.retain(|_| {
                place += 1;
                place % 2 == 1
            });
            self.clock.interval *= 2;
        }
    }
}

impl World {
    /// Takes a sample, if one is due.
    pub(super) fn film_sample(&mut self) {
        let now = self.now();
        if self.film().is_some_and(|film| film.clock.next <= now) {
            self.take_sample();
        }
    }

    pub(super) fn take_sample(&mut self) {
        let partitions = (0..self.replicas.partitions().len()).map(|place| self.sample_of(place)).collect();
        let sample = Sample { time: self.now(), partitions };
        if let Some(film) = self.film() {
            film.keep(sample);
        }
    }

    fn sample_of(&self, place: usize) -> PartitionSample {
        let truth = &self.replicas.partitions()[place];
        let replica = |(node, log): (NodeId, &crate::replicas::ReplicaLog)| ReplicaSample {
            node,
            end: log.end,
            synced_end: log.synced_end,
            high_watermark: log.high_watermark,
            leads: log.leads,
        };
        PartitionSample {
            isr: self.in_sync(place),
            committed_end: truth.committed_end,
            replicas: truth.logs().map(replica).collect(),
        }
    }

    /// Who is in sync, as whoever leads the metadata quorum knows it.
    pub(crate) fn in_sync(&self, place: usize) -> Vec<NodeId> {
        let Some(newest) = self.newest_image() else { return Vec::new() };
        let Some(id) = self.replicas.id_of(place) else { return Vec::new() };
        let isr = newest.partition(id).map(|state| state.isr.as_slice()).unwrap_or_default();
        let node = |id: &i32| self.machines.iter().position(|machine| machine.config.node_id == *id);
        isr.iter().filter_map(node).collect()
    }
}
