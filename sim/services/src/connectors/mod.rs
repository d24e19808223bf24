//! Generated requests to all routes of Connect's REST API take connectors and their offsets through their lives.

mod model;
mod restarts;

use klamm_connect::{WorkerConfig, WorkerFlaw};
use klamm_connect_api::{Call, Reply};
use klamm_service::{CallError, DEFAULT_CLUSTER};
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::routes::Routes;
use klamm_sim_host::{
    Bug, CheckCode, Checker, Cluster, Draw, External, Model, Observation, Origin, Stage, Topic, Workload,
    host,
};

use crate::connect::classes::catalog;
use crate::connect::failures::Failures;
use crate::connect::source::TOPIC;
use crate::connect::workers::{self, WORKERS, config, worker_name};
use crate::groups::short_sessions;
use crate::lifecycle::{Judge, RESPONSE};
use crate::support::ERROR;
use model::Connector;
use restarts::{RESTART, Restarts};

const PATCH_KEEPS_KEYS: Bug =
    Bug::new(WorkerFlaw::PatchKeepsKeys.slug(), "a PATCH does not remove the keys that it sets to null");

pub(crate) struct Connectors;

impl Workload for Connectors {
    fn name(&self) -> &str {
        "connectors"
    }

    fn description(&self) -> &str {
        "generated requests to the REST API of Connect workers, whose responses are compared with a model"
    }

    fn checks(&self) -> &[CheckCode] {
        &[RESPONSE, RESTART, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &[PATCH_KEEPS_KEYS]
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topics = [Topic::new(TOPIC, 1)].into_iter().chain(workers::internal_topics(draw));
        vec![topics.fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        // Only exactly-once fences a deposed leader and the tasks of a stopped connector.
        let mut properties = workers::properties(stage.draw(), true);
        properties.extend(config([
            // Offsets cannot be read while the abandoned task of a deleted connector has an open transaction.
            ("producer.transaction.timeout.ms", "15000"),
            ("klamm.auto.restart.enable", "true"),
            ("klamm.auto.restart.backoff.max.ms", "1000"),
        ]));
        let mut worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");
        worker.flaw = stage.has_bug(PATCH_KEEPS_KEYS.name).then_some(WorkerFlaw::PatchKeepsKeys);

        let mut judge = Judge::new(
            Routes::declare(stage, klamm_connect::routes()),
            (0..WORKERS).map(worker_name).collect(),
        );
        let mut processes = workers::workers(stage, &worker, &catalog(), &External::new(Logger));
        processes.extend(["first", "second"].map(|name| judge.client(name, Connector::default())));
        host(
            stage,
            processes,
            ConnectorsChecker { judge, failures: Failures::default(), restarts: Restarts::default() },
        )
    }
}

/// Takes the workers' only call, which sets the log level.
struct Logger;

impl Model for Logger {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, _: Call) -> Result<Reply, CallError> {
        Ok(Reply::new(()))
    }
}

struct ConnectorsChecker {
    judge: Judge,
    failures: Failures,
    restarts: Restarts,
}

impl Checker for ConnectorsChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.failures.observe(stage, origin, observation);
        self.restarts.observe(stage, origin, observation);
        self.judge.observe(stage, origin, observation);
    }

    fn unfinished(&mut self, _: &mut Stage) -> Option<String> {
        self.judge.unfinished()
    }
}
