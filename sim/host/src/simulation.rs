//! Runs an application for many seeds, inside an ordinary test.

use std::sync::Arc;
use std::{env, fmt, thread};

use klamm_core::config::Config;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::campaign::{CampaignOptions, Shard, campaign};
use klamm_sim::checkers::Violation;
use klamm_sim::faults;
use klamm_sim::random::Stream;
use klamm_sim::run::{Options, Outcome, run};
use klamm_sim::swarm::Size;
use klamm_sim::trace::Detail;
use klamm_sim::workload::{Activity, Cluster, Draw, Selection, Stage, Topic, Workload};

use crate::checker::Checker;
use crate::host::host;
use crate::process::Process;

/// Runs only this seed, and prints its trace.
const SEED: &str = "KLAMM_SEED";
/// Replaces the number of seeds.
const SEEDS: &str = "KLAMM_SEEDS";
/// With `all`, the trace has every input and effect.
const TRACE: &str = "KLAMM_TRACE";

type Start = dyn Fn(&mut Stage) -> Box<dyn Activity> + Send + Sync;

/// An application under test, and how to test it.
///
/// | environment variable | effect |
/// |---|---|
/// | `KLAMM_SEED=7` | runs only this seed, and prints its trace |
/// | `KLAMM_TRACE=all` | that trace has every input and effect |
/// | `KLAMM_SEEDS=5000` | runs this many seeds |
#[derive(Clone)]
pub struct Simulation {
    start: Arc<Start>,
    configure: fn(&mut Stream, &mut Config),
    clusters: Vec<Cluster>,
    seeds: u64,
    size: Size,
    without: Vec<String>,
}

impl Simulation {
    /// A simulation of 100 seeds on small clusters. `setup` creates the processes and the checker of each run.
    pub fn new<C: Checker>(setup: impl Fn(&mut Stage) -> (Vec<Process>, C) + Send + Sync + 'static) -> Self {
        let start = move |stage: &mut Stage| {
            let (processes, checker) = setup(stage);
            host(stage, processes, checker)
        };
        let clusters = vec![Cluster::new(DEFAULT_CLUSTER)];
        Self {
            start: Arc::new(start),
            configure: |_, _| {},
            clusters,
            seeds: 100,
            size: Size::Small,
            without: Vec::new(),
        }
    }

    /// Adds a topic to the default cluster.
    #[must_use]
    pub fn topic(mut self, topic: Topic) -> Self {
        self.clusters[0].topics.push(topic);
        self
    }

    /// Adds a further cluster.
    #[must_use]
    pub fn cluster(mut self, cluster: Cluster) -> Self {
        self.clusters.push(cluster);
        self
    }

    /// Adjusts the configuration that was drawn for each broker, as [`Workload::configure`] does.
    #[must_use]
    pub fn brokers(self, configure: fn(&mut Stream, &mut Config)) -> Self {
        Self { configure, ..self }
    }

    /// Runs the seeds from 1 to `count`.
    #[must_use]
    pub fn seeds(self, count: u64) -> Self {
        Self { seeds: count, ..self }
    }

    /// Chooses the size of the clusters. [`Size::Any`] has longer runs and busier brokers, and [`Size::One`] has one broker.
    #[must_use]
    pub fn size(self, size: Size) -> Self {
        Self { size, ..self }
    }

    /// Disables a fault, such as `process-disk-loss`.
    ///
    /// # Panics
    /// If there is no such fault.
    #[must_use]
    pub fn without(mut self, fault: &str) -> Self {
        let known = || faults::TABLE.iter().map(|kind| kind.name).collect::<Vec<_>>().join(", ");
        assert!(faults::can_be_left_out(fault), "unknown fault {fault:?}; expected one of {}", known());
        self.without.push(fault.to_owned());
        self
    }

    fn options(&self) -> Options {
        let workload = Some(Selection::new(Arc::new(self.clone())));
        Options { workload, size: self.size, without: self.without.clone(), ..Options::default() }
    }

    /// Runs one seed, whatever the environment says, and keeps a trace of this detail.
    pub fn run_seed(&self, seed: u64, trace: Option<Detail>) -> Outcome {
        run(seed, &Options { trace, ..self.options() })
    }

    /// Runs all seeds on all cores.
    ///
    /// # Errors
    /// The lowest seed that fails.
    ///
    /// # Panics
    /// If one of the environment variables is invalid, or there is no seed to run.
    pub fn try_run(&self) -> Result<(), Failure> {
        if let Some(seed) = number(SEED) {
            let word = env::var(TRACE).unwrap_or_else(|_| "states".to_owned());
            let detail =
                Detail::parse(&word).unwrap_or_else(|| panic!("{TRACE} must be states or all, not {word:?}"));
            let outcome = self.run_seed(seed, Some(detail));
            outcome.trace.iter().for_each(|trace| eprint!("{}{}", trace.heading(), trace.render()));
            return outcome.failure.map_or(Ok(()), |violation| Err(Failure { seed, violation }));
        }
        let options = CampaignOptions {
            first_seed: 1,
            seeds: number(SEEDS).unwrap_or(self.seeds),
            jobs: thread::available_parallelism().map_or(1, usize::from),
            failures_max: 1,
            shard: Shard::default(),
            run: self.options(),
        };
        assert!(options.seeds > 0, "a simulation needs at least one seed");
        let first = campaign(&options, &|_| true).failures.into_values().next();
        first.map_or(Ok(()), |failure| Err(Failure { seed: failure.seed, violation: failure.violation }))
    }

    /// The same as a test.
    ///
    /// # Panics
    /// If a seed fails. The message says how to replay it.
    #[track_caller]
    pub fn run(&self) {
        if let Err(failure) = self.try_run() {
            panic!("{failure}");
        }
    }
}

impl fmt::Debug for Simulation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Simulation").field("clusters", &self.clusters).finish_non_exhaustive()
    }
}

impl Workload for Simulation {
    fn name(&self) -> &str {
        "application"
    }

    fn description(&self) -> &str {
        "an application under test"
    }

    fn clusters(&self, _: &mut Draw) -> Vec<Cluster> {
        self.clusters.clone()
    }

    fn configure(&self, random: &mut Stream, config: &mut Config) {
        (self.configure)(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        (self.start)(stage)
    }
}

fn number(variable: &str) -> Option<u64> {
    let text = env::var_os(variable)?.to_string_lossy().into_owned();
    Some(text.trim().parse().unwrap_or_else(|_| panic!("{variable} must be a whole number, not {text:?}")))
}

/// A seed that has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// What went wrong.
    pub violation: Violation,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The test harness names each thread after its test.
        let thread = thread::current();
        let test = thread.name().filter(|name| *name != "main").unwrap_or("NAME");
        writeln!(f, "seed {} failed: {}", self.seed, self.violation)?;
        write!(f, "replay it with a trace: {SEED}={} cargo test {test}", self.seed)
    }
}

impl std::error::Error for Failure {}
