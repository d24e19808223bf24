//! Kafka Connect with one connector that panics, or ends its worker, at each start. Two healthy connectors run beside it.

mod checker;
mod class;
mod operator;

use std::sync::Arc;

use klamm_connect::{WorkerConfig, WorkerFlaw};
use klamm_connect_api::{Call, Catalog, Reply};
use klamm_connect_tasks::Flaw;
use klamm_service::{CallError, DEFAULT_CLUSTER};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Cluster, Draw, External, Model, Origin, Process, Stage, Workload, host,
};

use crate::connect::workers::{self, WORKERS, Watched, config, worker_name};
use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{CRASH_LOOP, INNOCENT, QuarantineChecker};
use class::{Faulty, Misbehaviour, Moment};

/// The name of the connector that misbehaves. It sorts between those of the healthy ones, which is the order of their starts.
const FAULTY: &str = "faulty";
const HEALTHY: [&str; 2] = ["early", "late"];
/// `klamm.quarantine.starts`, at its default.
const STARTS_MAX: u32 = 5;
const PROBATION_MS: u32 = 1_000;

const BUGS: [Bug; 3] = [
    Bug::new(
        WorkerFlaw::StartsForgotten.slug(),
        "a worker does not read how often a task has ended a worker",
    ),
    Bug::new(
        WorkerFlaw::SuspectsStartTogether.slug(),
        "the connectors that ran when a worker ended start together again",
    ),
    Bug::new("panic-escapes", "the panic of a task ends its worker"),
];

pub(crate) struct Quarantine;

impl Workload for Quarantine {
    fn name(&self) -> &str {
        "quarantine"
    }

    fn description(&self) -> &str {
        "Kafka Connect workers with a connector that panics or ends its worker at each start, beside healthy ones"
    }

    fn checks(&self) -> &[CheckCode] {
        &[CRASH_LOOP, INNOCENT, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        vec![workers::internal_topics(draw).into_iter().fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let flaws = [WorkerFlaw::StartsForgotten, WorkerFlaw::SuspectsStartTogether];
        let flaw = flaws.into_iter().find(|flaw| stage.has_bug(flaw.slug()));
        let runner_flaw = stage.has_bug(BUGS[2].name).then_some(Flaw::PanicEscapes);
        let faults_end_ms = stage.faults_end().as_ms() as u32;
        let draw = stage.draw();

        // Each bug shows with only one kind of misbehaviour.
        let aborts = (draw.random.chance(700_000) || flaw.is_some()) && runner_flaw.is_none();
        let delay_ms = draw.between(1, PROBATION_MS / 2);
        let moment = *draw.random.pick(&[Moment::Connector, Moment::Task, Moment::After(delay_ms)]);
        let mut catalog = Catalog::default();
        catalog.add(Arc::new(Faulty(Misbehaviour { aborts, moment })));

        let mut properties = workers::properties(draw, false);
        properties.extend(config([("klamm.auto.restart.enable", "true")]));
        properties.extend(config([
            ("klamm.quarantine.starts", STARTS_MAX),
            ("klamm.quarantine.probation.ms", PROBATION_MS),
            ("klamm.auto.restart.backoff.ms", 50),
            ("klamm.auto.restart.backoff.max.ms", 1_000),
        ]));
        let mut worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");
        (worker.flaw, worker.runner.flaw) = (flaw, runner_flaw);

        // Only the connector ends workers, so that a healthy one is never quarantined for a reason. A worker has one thread,
        // because an abort ends all at once.
        let (count, model) = (draw.between(1, WORKERS), External::new(NoCalls));
        let process = |index| {
            let (worker, catalog) = (worker.clone(), catalog.clone());
            let create = move |cx: &mut klamm_connect_api::Cx<'_>| Watched::new(cx, &worker, &catalog);
            Process::with_model(worker_name(index), &model, create).listening().without_faults()
        };
        let mut processes: Vec<Process> = (0..count).map(process).collect();
        processes.push(operator::operator(count, draw.between(0, faults_end_ms), faults_end_ms));
        host(stage, processes, QuarantineChecker::default())
    }
}

#[derive(Debug)]
struct NoCalls;

impl Model for NoCalls {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        unreachable!("no connector of this workload makes a call such as {call:?}")
    }
}
