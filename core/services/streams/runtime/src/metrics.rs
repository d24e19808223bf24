//! The counters of a thread.

use std::collections::BTreeMap;
use std::time::Duration;

use klamm_service::{Histogram, Metrics, Str};
use klamm_streams_core::TaskStats;

/// The records of a thread since its start, including those that were processed again after a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Totals {
    /// Those read from topics other than repartition topics.
    pub consumed: u64,
    /// Those that the brokers have acknowledged, by topic.
    pub written: BTreeMap<Str, u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct Counters {
    pub(crate) totals: Totals,
    pub(crate) processed: u64,
    pub(crate) restored: u64,
    pub(crate) commits: u64,
    pub(crate) checkpoints: u64,
    pub(crate) rejoins: u64,
    produced: u64,
    dropped: u64,
    skipped: u64,
    commit_seconds: Histogram,
}

impl Counters {
    pub(crate) fn new() -> Self {
        Self {
            totals: Totals::default(),
            processed: 0,
            restored: 0,
            commits: 0,
            checkpoints: 0,
            rejoins: 0,
            produced: 0,
            dropped: 0,
            skipped: 0,
            commit_seconds: Histogram::new(Histogram::SECONDS),
        }
    }

    pub(crate) fn on_run(&mut self, before: TaskStats, after: TaskStats, produced: usize) {
        self.dropped += after.dropped - before.dropped;
        self.skipped += after.skipped - before.skipped;
        self.produced += produced as u64;
    }

    pub(crate) fn on_commit(&mut self, took: Duration) {
        self.commits += 1;
        self.commit_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn report(&self, into: &mut Metrics, labels: &[(&str, &str)]) {
        let counters = [
            (
                "klamm_streams_processed_records_total",
                "Input records, including repeated ones.",
                self.processed,
            ),
            (
                "klamm_streams_produced_records_total",
                "Records for output and internal topics.",
                self.produced,
            ),
            ("klamm_streams_dropped_records_total", "Records that were late or had no key.", self.dropped),
            ("klamm_streams_skipped_records_total", "Errors after which a handler continued.", self.skipped),
            (
                "klamm_streams_restored_records_total",
                "Records from changelogs and global topics.",
                self.restored,
            ),
            ("klamm_streams_commits_total", "Commits to Kafka.", self.commits),
            ("klamm_streams_checkpoints_total", "Writes of state to the local store.", self.checkpoints),
            (
                "klamm_streams_rejoins_total",
                "Failures after which uncommitted work was discarded.",
                self.rejoins,
            ),
        ];
        counters.into_iter().for_each(|(name, help, value)| into.counter(name, help, labels, value));
        let help = "The time for which a commit pauses processing.";
        into.histogram("klamm_streams_commit_duration_seconds", help, labels, &self.commit_seconds);
    }
}
