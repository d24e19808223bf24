//! A campaign: many seeds over many threads, and what they have in common.
//!
//! The result of a seed does not depend on which thread ran it or when, and results merge as sets; so a
//! campaign can be cut into shards that know nothing of each other.

pub mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::checkers::Violation;
use crate::coverage::Coverage;
use crate::failover::Failovers;
use crate::faults::TABLE;
use crate::hash::Digest;
use crate::ledger::RecordCounts;
use crate::run::{Options, Outcome, run};
use crate::waivers::WaiverCounts;
use crate::workload::WorkCounts;

use rows::Row;

/// What a campaign does.
#[derive(Clone, Debug)]
pub struct CampaignOptions {
    /// The first seed.
    pub first_seed: u64,
    /// How many, one after the other.
    pub seeds: u64,
    /// Threads.
    pub jobs: usize,
    /// No new seed is begun after so many failures.
    pub failures_max: usize,
    /// Which part of it is done here.
    pub shard: Shard,
    /// How each run is done.
    pub run: Options,
}

/// A part of a campaign: every so-manieth seed. Shards know nothing of each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// Counted from 1.
    pub number: u64,
    /// How many there are.
    pub of: u64,
}

impl Default for Shard {
    /// All of it.
    fn default() -> Self {
        Self { number: 1, of: 1 }
    }
}

impl Shard {
    /// The shard of a text like `2/4`.
    pub fn parse(text: &str) -> Option<Self> {
        let (number, of) = text.split_once('/')?;
        let shard = Self { number: number.parse().ok()?, of: of.parse().ok()? };
        (1..=shard.of).contains(&shard.number).then_some(shard)
    }

    /// Its seeds, counted from the first of the campaign.
    fn seeds(self, all: u64) -> impl Iterator<Item = u64> {
        (self.number - 1..all).step_by(usize::try_from(self.of).unwrap_or(usize::MAX))
    }
}

/// A seed that broke a promise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// Which promise, and how.
    pub violation: Violation,
    /// Of the run; a replay ends with the same.
    pub digest: Digest,
}

/// What came of a campaign, or of a part of one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Runs that were done, by seed, with their digests.
    pub runs: BTreeMap<u64, Digest>,
    /// What there is to keep of each.
    pub rows: BTreeMap<u64, Row>,
    /// Events of all runs.
    pub events: u64,
    /// Simulated time of all runs, in milliseconds.
    pub simulated_ms: u64,
    /// Records acknowledged, and records sent.
    pub records: (u64, u64),
    /// Sent, acknowledged and lost records of all runs.
    pub counts: RecordCounts,
    /// Violations that waivers have dismissed in all runs.
    pub waivers: WaiverCounts,
    /// The commits that wrote the files from which runs were read. Empty if all runs were done by this program.
    pub commits: BTreeSet<String>,
    /// Seeds that broke a promise.
    pub failures: BTreeMap<u64, Failure>,
    /// Seeds in which nothing was committed, read or compared: they have kept no promise, and broken none.
    pub empty: BTreeSet<u64>,
    /// What was reached.
    pub coverage: Coverage,
    /// How long it took until somebody else served when a leader had ended.
    pub failovers: Failovers,
    /// How often each fault has struck, in the order of the table.
    pub strikes: Vec<u64>,
    /// Runs in which both of two faults have struck, by their places in the table.
    pub pairs: BTreeMap<(usize, usize), u64>,
}

impl Summary {
    /// Adds a run; one that is known already changes nothing.
    pub fn add(&mut self, outcome: &Outcome) {
        if self.runs.insert(outcome.seed, outcome.digest).is_some() {
            return;
        }
        self.rows.insert(outcome.seed, Row::of(outcome));
        self.events += outcome.events;
        self.simulated_ms += outcome.simulated.as_ms();
        self.records.0 += outcome.records.0;
        self.records.1 += outcome.records.1;
        self.counts.merge(outcome.counts);
        self.waivers.merge(&outcome.waivers);
        self.coverage.merge(&outcome.coverage);
        self.failovers.merge(&outcome.failovers);
        self.strikes.resize(TABLE.len(), 0);
        let mut struck: Vec<usize> = Vec::new();
        for decision in &outcome.decisions {
            self.strikes[decision.fault] += 1;
            struck.push(decision.fault);
        }
        struck.sort_unstable();
        struck.dedup();
        for (position, first) in struck.iter().enumerate() {
            for second in &struck[position + 1..] {
                *self.pairs.entry((*first, *second)).or_default() += 1;
            }
        }
        if let Some(violation) = &outcome.failure {
            let failure =
                Failure { seed: outcome.seed, violation: violation.clone(), digest: outcome.digest };
            self.failures.insert(outcome.seed, failure);
        } else if outcome.is_empty() {
            self.empty.insert(outcome.seed);
        }
    }

    /// What the workload has done and checked in all runs.
    pub fn work(&self) -> &WorkCounts {
        &self.waivers.work
    }

    /// The commit that did the runs; several are separated by commas.
    pub fn commit(&self) -> Option<String> {
        match self.commits.is_empty() {
            true => crate::commit::get().map(str::to_owned),
            false => Some(self.commits.iter().map(String::as_str).collect::<Vec<_>>().join(",")),
        }
    }

    /// One hash over all runs: two campaigns over the same seeds agree in it or are not the same.
    pub fn digest(&self) -> Digest {
        crate::hash::digest_of(&self.runs)
    }
}

/// How far a campaign is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Runs done.
    pub done: u64,
    /// Of so many.
    pub seeds: u64,
    /// Failures so far.
    pub failures: usize,
    /// Events so far.
    pub events: u64,
    /// Simulated milliseconds so far.
    pub simulated_ms: u64,
}

/// Runs a campaign. `progress` is told after every run, from any thread, and answers whether to go on.
pub fn campaign(options: &CampaignOptions, progress: &(dyn Fn(Progress) -> bool + Sync)) -> Summary {
    go_on(Summary::default(), options, &|told, _| progress(told))
}

/// Does what is left of a campaign. `progress` is also told what came of the run; nobody else is told meanwhile.
pub fn go_on(
    summary: Summary,
    options: &CampaignOptions,
    progress: &(dyn Fn(Progress, &Outcome) -> bool + Sync),
) -> Summary {
    let done: BTreeSet<u64> = summary.runs.keys().copied().collect();
    let seeds = || options.shard.seeds(options.seeds).map(|index| options.first_seed.wrapping_add(index));
    let all = seeds().count() as u64;
    let left = Mutex::new(seeds().filter(|seed| !done.contains(seed)));
    let enough = AtomicBool::new(summary.failures.len() >= options.failures_max.max(1));
    let summary = Mutex::new(summary);
    let work = || {
        while !enough.load(Ordering::Relaxed) {
            let next = left.lock().expect("no thread panics while it holds the seeds").next();
            let Some(seed) = next else { break };
            let outcome = run(seed, &options.run);
            let mut summary = summary.lock().expect("no thread panics while it holds the summary");
            summary.add(&outcome);
            let told = Progress {
                done: summary.runs.len() as u64,
                seeds: all,
                failures: summary.failures.len(),
                events: summary.events,
                simulated_ms: summary.simulated_ms,
            };
            if summary.failures.len() >= options.failures_max.max(1) || !progress(told, &outcome) {
                enough.store(true, Ordering::Relaxed);
            }
        }
    };
    on_threads(options.jobs, &work);
    summary.into_inner().expect("no thread panics while it holds the summary")
}

/// Does the same work on so many threads, this one among them, until all have ended.
pub fn on_threads(jobs: usize, work: &(dyn Fn() + Sync)) {
    std::thread::scope(|scope| {
        for _ in 1..jobs.max(1) {
            scope.spawn(work);
        }
        work();
    });
}
