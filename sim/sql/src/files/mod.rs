//! Runs the files of `klamm sql test` on simulated servers.
//!
//! The test runner plans the statements, and their commands are written to the command topic, so a statement needs no retry that
//! could repeat it. Every topic has one partition. The records of one topic are written while the queries run, and those of
//! the next topic in the file only when the queries have committed everything, which fixes the order for joins.

mod feeder;
mod registry;

use std::collections::BTreeMap;

use klamm_client::producer::ProducerRecord;
use klamm_common::types::TopicPartition;
use klamm_service::{DEFAULT_CLUSTER, Event, Str};
use klamm_sim_host::{
    CheckCode, Checker, Failure, Observation, Origin, Process, Simulation, Stage, Time, Topic, partition_log,
    url,
};
use klamm_sql::ProcessingLog;
use klamm_sql_runner::{Prepared, Test};
use klamm_sql_server::{Config, command_record};
use klamm_streams_runtime::RegistrySettings;
use klamm_streams_sim::{committed_offsets, configure_broker};

use crate::servers::{self, Health};
use crate::shared::Shared;
use feeder::{Feeder, Progress};
use registry::RegistryModel;

const OUTPUT: CheckCode = CheckCode::new("OUTPUT", "the output differs from the output file");
const SERVERS: u32 = 2;
const REGISTRY: &str = "registry";
/// How often the committed offsets are read.
const LOOK_MS: u64 = 20;

/// Runs a test under exactly-once and without a cache, with the seeds from 1 to `seeds`. `KLAMM_SEED` selects one seed, and prints
/// its trace.
///
/// # Errors
/// The lowest seed that fails.
///
/// # Panics
/// If [`Test::prepare`] fails, or there is no seed.
pub fn simulate(test: &Test, seeds: u64) -> Result<(), Failure> {
    let test = test
        .clone()
        .with_setting("processing.guarantee", "exactly_once_v2")
        .with_setting("cache.max.bytes.buffering", "0")
        .with_setting("statestore.cache.max.bytes", "0")
        .with_setting("commit.interval.ms", "30");
    let prepare = move || test.prepare().expect("the test has passed without faults");
    let commands = Topic::new(Config::default().command_topic(), 1).config("retention.ms", -1);
    let topics: Vec<_> = prepare().topics().map(|topic| Topic::new(topic, 1)).chain([commands]).collect();
    let simulation = Simulation::new(move |stage| start(stage, prepare()));
    topics.into_iter().fold(simulation, Simulation::topic).brokers(configure_broker).seeds(seeds).try_run()
}

fn start(stage: &mut Stage, test: Prepared) -> (Vec<Process>, FileChecker) {
    let mut config = servers::draw_config(stage);
    config.thread.registry = Some(RegistrySettings::new(&url(REGISTRY)).expect("a URL"));
    let commands = test.commands().iter().map(|command| {
        let value = Some(command_record(command.clone()).into());
        ProducerRecord { topic: config.command_topic(), value, ..ProducerRecord::default() }
    });
    let inputs = test.records().iter().map(|(topic, record)| servers::to_produce(topic, record.clone()));
    let records: Vec<ProducerRecord> = commands.chain(inputs).collect();
    let (progress, model) = (Shared::default(), RegistryModel::new(test.registry().clone()));
    let mut processes = servers::processes(stage, SERVERS, &config);
    processes.push(Process::new(REGISTRY, move |_| model.clone()).listening());
    processes.push(Feeder::process(records.clone(), progress.clone()));
    let checker = FileChecker {
        topics: records.into_iter().map(|record| record.topic).collect(),
        inputs: inputs_of_queries(&test, &config),
        test,
        progress,
        applied: BTreeMap::new(),
        health: Health::default(),
        look_at: Time::default(),
        is_finished: false,
    };
    (processes, checker)
}

/// The group of each query, and the topics that it reads, including its internal ones.
fn inputs_of_queries(test: &Prepared, config: &Config) -> Vec<(Str, Vec<Str>)> {
    let queries = test.queries().into_iter().map(|query| {
        let group = config.group_id(&query);
        let plan = query.topology(&ProcessingLog::off()).expect("the query has run").plan(&group);
        (
            group,
            plan.subtopologies.iter().flat_map(|it| &it.inputs).map(|input| input.topic.clone()).collect(),
        )
    });
    queries.collect()
}

struct FileChecker {
    test: Prepared,
    /// The topic of each record that the feeder writes.
    topics: Vec<Str>,
    inputs: Vec<(Str, Vec<Str>)>,
    progress: Shared<Progress>,
    /// The number of commands that each server has applied.
    applied: BTreeMap<Str, usize>,
    health: Health,
    look_at: Time,
    is_finished: bool,
}

impl Checker for FileChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.health.observe(stage, origin, observation);
        if let Observation::Event(event @ Event { name: "command applied", .. }) = observation {
            self.applied
                .insert(origin.process.clone(), event.integer("version").unwrap_or_default() as usize);
        }
        self.advance(stage);
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        self.advance(stage);
        let (written, all) = (self.progress.lock().acknowledged, self.topics.len());
        let sentence = || {
            format!(
                "the queries have not committed their input after {written} of {all} commands and records"
            )
        };
        (!self.is_finished).then(|| self.health.explain(&sentence()))
    }

    fn check(&mut self, stage: &mut Stage) {
        let read = |topic: &str| {
            let log = partition_log(stage, DEFAULT_CLUSTER, topic, 0);
            log.into_iter().flat_map(|log| log.records).map(servers::from_log).collect()
        };
        if let Err(failure) = self.test.compare(read) {
            stage.violate(OUTPUT, "test", failure.to_string());
        }
    }
}

impl FileChecker {
    /// Releases further records to the feeder.
    fn advance(&mut self, stage: &Stage) {
        if self.is_finished || stage.now() < self.look_at {
            return;
        }
        self.look_at = stage.now().after_ms(LOOK_MS);
        let (mut progress, commands) = (self.progress.lock(), self.test.commands().len());
        progress.released = progress.released.max(commands);
        // A server that lags could run a query that a later statement terminates.
        let current = self.applied.values().filter(|count| **count == commands).count();
        if commands > 0 && current < SERVERS as usize && progress.released == commands {
            return;
        }
        // Inputs are spread over the time of the faults.
        let due =
            (self.topics.len() - commands) as u64 * stage.now().as_ms() / stage.faults_end().as_ms().max(1);
        while progress.released <= commands + due as usize {
            let next = self.topics.get(progress.released);
            let continues = next.is_some()
                && (progress.released == commands || next == self.topics.get(progress.released - 1));
            if !continues && (progress.acknowledged < progress.released || !self.is_idle(stage)) {
                return;
            }
            self.is_finished = next.is_none();
            if self.is_finished {
                return;
            }
            progress.released += 1;
        }
    }

    /// Whether every query has committed all its input, and no transaction is open.
    fn is_idle(&self, stage: &Stage) -> bool {
        let log = |topic: &str| {
            partition_log(stage, DEFAULT_CLUSTER, topic, 0).filter(|log| !log.has_open_transaction)
        };
        let has_committed = |(group, topics): &(Str, Vec<Str>)| {
            let offsets = committed_offsets(stage, group);
            topics.iter().all(|topic| {
                let committed =
                    offsets.get(&TopicPartition { topic: topic.clone(), partition: 0 }).copied().unwrap_or(0);
                log(topic).is_some_and(|log| log.records.last().is_none_or(|last| last.offset < committed))
            })
        };
        self.inputs.iter().all(has_committed) && self.test.topics().all(|topic| log(topic).is_some())
    }
}
