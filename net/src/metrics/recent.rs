//! What has happened lately: some of the names that people's tools ask for are rates and quantiles of the last minute.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use klamm_core::figures::{Histogram, RequestKind, RequestTimes, Traffic};
use klamm_core::types::METADATA_PARTITION;
use klamm_wire::Str;

use super::collect::Reading;

/// A sample is compared with until it is twice as old as this.
const MINUTE: f64 = 60.0;

/// What a scrape has found of everything that is told as a rate.
#[derive(Debug, Default)]
pub(super) struct Sample {
    /// Monotonic, in seconds.
    pub(super) at: f64,
    pub(super) topics: Topics,
    pub(super) total: Traffic,
    pub(super) requests: BTreeMap<RequestKind, RequestTimes>,
    pub(super) syncs: Histogram,
    pub(super) commits: Histogram,
    /// Of the metadata log.
    pub(super) log_end_offset: i64,
    /// Seconds that the logic has been busy, and CPU seconds of the network threads.
    pub(super) busy: (f64, f64),
}

/// The traffic of topics, in the order in which they were met. Ten thousand names take longer to sort than to write.
#[derive(Debug, Default)]
pub(super) struct Topics {
    all: Vec<(Str, Traffic)>,
    places: HashMap<Str, usize>,
}

impl Topics {
    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Str, &Traffic)> {
        self.all.iter().map(|(topic, traffic)| (topic, traffic))
    }

    /// Of a topic that is expected at that place: from one sample to the next, most stay where they are.
    pub(super) fn get(&self, topic: &Str, expected: usize) -> Option<&Traffic> {
        match self.all.get(expected) {
            Some((name, traffic)) if name == topic => Some(traffic),
            _ => self.places.get(topic).map(|place| &self.all[*place].1),
        }
    }

    fn add(&mut self, topic: &Str, traffic: &Traffic) {
        let place = *self.places.entry(topic.clone()).or_insert(self.all.len());
        match self.all.get_mut(place) {
            Some((_, sum)) => sum.add(traffic),
            None => self.all.push((topic.clone(), *traffic)),
        }
    }
}

/// Samples of the past, and what was told last.
#[derive(Debug, Default)]
pub(super) struct Memory {
    /// Compared with: one to two minutes old, or the start of the process.
    older: Arc<Sample>,
    /// The next one to be compared with.
    newer: Option<Arc<Sample>>,
    /// A counter never decreases, although a partition may have moved while it was being read.
    told: Arc<Sample>,
}

/// Now, and what it is compared with.
pub(super) struct Recent {
    pub(super) now: Arc<Sample>,
    pub(super) before: Arc<Sample>,
}

impl Recent {
    /// How much more per second.
    pub(super) fn rate(&self, now: u64, before: u64) -> f64 {
        now.saturating_sub(before) as f64 / self.seconds()
    }

    /// The share of the time that so many threads have had nothing to do; 1 for no threads.
    pub(super) fn idle(&self, busy: impl Fn(&Sample) -> f64, threads: usize) -> f64 {
        let busy = (busy(&self.now) - busy(&self.before)) / self.seconds() / threads.max(1) as f64;
        (1.0 - busy).clamp(0.0, 1.0)
    }

    pub(super) fn seconds(&self) -> f64 {
        (self.now.at - self.before.at).max(0.001)
    }
}

impl Memory {
    /// Takes in what was read.
    pub(super) fn compare(&mut self, reading: &Reading) -> Recent {
        let now = Arc::new(self.sample(reading));
        self.told = now.clone();
        let before = self.older.clone();
        match &self.newer {
            Some(newer) if now.at - newer.at < MINUTE => {}
            _ => {
                if let Some(newer) = self.newer.replace(now.clone()) {
                    self.older = newer;
                }
            }
        }
        Recent { now, before }
    }

    fn sample(&self, reading: &Reading) -> Sample {
        let expected = self.told.topics.len();
        let mut topics =
            Topics { all: Vec::with_capacity(expected), places: HashMap::with_capacity(expected) };
        let here = reading.partitions.iter().filter(|partition| partition.id != METADATA_PARTITION);
        let here = here.map(|partition| (&partition.topic, &partition.traffic));
        // As with Kafka, a topic has figures of its own once somebody has used it.
        let is_used = |(_, traffic): &(&Str, &Traffic)| **traffic != Traffic::default();
        for (topic, traffic) in
            here.chain(reading.departed.iter().map(|(topic, traffic)| (topic, traffic))).filter(is_used)
        {
            topics.add(topic, traffic);
        }
        // Those topics included that are gone.
        let mut total = self.told.total;
        for (place, (topic, traffic)) in topics.all.iter_mut().enumerate() {
            let told = self.told.topics.get(topic, place).copied().unwrap_or_default();
            traffic.at_least(&told);
            total.add(&traffic.since(&told));
        }
        let process = reading.process.as_ref();
        Sample {
            at: reading.at,
            topics,
            total,
            requests: reading.node.requests.iter().cloned().collect(),
            syncs: reading.syncs.clone(),
            commits: reading.node.commits.clone(),
            log_end_offset: reading.node.quorum.log_end_offset,
            busy: (reading.logic_seconds, process.map_or(0.0, |process| process.network.0)),
        }
    }
}
