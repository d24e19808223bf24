//! MirrorMaker in dedicated mode: three workers mirror the cluster `A` to `B`, and one mirrors `B` to `A`. In `A`, an application
//! writes transactions, groups commit offsets, and a consumer fails over to `B`.

mod application;
mod checker;
mod failover;
mod groups;
mod settings;

use klamm_connect::{DeclaredConnector, WorkerConfig};
use klamm_connect_api::{Call, Catalog, Config, Reply};
use klamm_connect_mirror::Flaw;
use klamm_connect_mirror::dedicated::{self, DedicatedFlow};
use klamm_service::CallError;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{
    Bug, CheckCode, Cluster, Draw, External, Model, Origin, Process, Source, Stage, Topic, Workload,
    bootstrap_servers, host,
};

use crate::connect::workers::{self, config};
use crate::support::{ERROR, open_authorizer, start_time};
use checker::{COPY, LOOP, MirrorChecker, OFFSET};

const A: &str = "A";
const B: &str = "B";
/// In `A`, with transactions. It gets one more partition during the run.
const ORDERS: &str = "orders";
/// In `A`, without transactions.
const EVENTS: &str = "events";
/// In `B`.
const REPLIES: &str = "replies";

const BUGS: [Bug; 4] = [
    Bug::new("no-checkpoint-at-zero", "a group at offset 0 gets no checkpoint (KAFKA-10048)"),
    Bug::new(
        "translates-beyond-mirrored",
        "an offset is translated before its records are mirrored (KAFKA-12468)",
    ),
    Bug::new("run-spans-gap", "translation ignores the gaps in the source's offsets"),
    Bug::new("mirrors-cycle", "a mirrored topic is mirrored back to its origin"),
];
const FLAWS: [Flaw; 4] =
    [Flaw::NoCheckpointAtZero, Flaw::TranslatesBeyondMirrored, Flaw::RunSpansGap, Flaw::MirrorsCycle];

pub(crate) struct Mirror;

impl Workload for Mirror {
    fn name(&self) -> &str {
        "mirror"
    }

    fn description(&self) -> &str {
        "MirrorMaker between two clusters in both directions, with offset translation, with and without exactly-once"
    }

    fn checks(&self) -> &[CheckCode] {
        &[COPY, OFFSET, LOOP, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let a = Cluster::new(A).topic(Topic::new(ORDERS, draw.partitions(1, 2))).topic(Topic::new(EVENTS, 1));
        let b = Cluster::new(B).topic(Topic::new(REPLIES, 1));
        [a, b].map(|cluster| workers::internal_topics(draw).into_iter().fold(cluster, Cluster::topic)).into()
    }

    fn configure(&self, _: &mut Stream, config: &mut klamm_core::config::Config) {
        config.authorizer = Some(open_authorizer());
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let is_exactly_once = stage.draw().random.chance(500_000);
        let flows =
            dedicated::flows(&properties(stage, is_exactly_once), &[]).expect("the properties are valid");
        let mut processes = worker_processes(stage, &flows[0], 3);
        processes.extend(worker_processes(stage, &flows[1], 1));

        let partitions = stage.clusters()[0].topics[0].partitions as i32 + 1;
        let (transactions, records) = (stage.draw().records(10, 30), stage.draw().records(10, 40));
        let gap_ms = (stage.faults_end().as_ms() / u64::from(transactions)) as u32;
        processes.push(application::process(transactions, gap_ms, partitions));
        processes.push(Source::new(EVENTS, records).cluster(A).keys(3).process(stage));
        processes.push(Source::new(REPLIES, records / 2 + 1).cluster(B).process(stage));
        processes.push(groups::process(stage.faults_end().as_ms() as u32, partitions));
        let duration_ms = stage.faults_end().as_ms() as u32;
        processes.push(failover::process(
            stage.draw().between(duration_ms / 3, duration_ms),
            stage.draw().between(1, 4_000),
        ));
        host(stage, processes, MirrorChecker::new(is_exactly_once, partitions))
    }
}

/// The content of an `mm2.properties`.
fn properties(stage: &mut Stage, is_exactly_once: bool) -> Config {
    let mut file = config([
        ("clusters", "A, B"),
        ("sync.group.offsets.enabled", "true"),
        ("topics", r"(\w\.)*(orders|events|replies)"),
        ("admin.timeout.ms", "3000"),
        ("B->A.emit.checkpoints.enabled", "false"),
        ("B->A.emit.heartbeats.enabled", "false"),
    ]);
    let draw = stage.draw();
    file.extend(config([
        ("tasks.max", draw.between(1, 3)),
        ("refresh.topics.interval.seconds", draw.between(1, 2)),
        ("refresh.groups.interval.seconds", 1),
        ("sync.topic.configs.interval.seconds", 2),
        ("sync.topic.acls.interval.seconds", 2),
        ("offset-runs.cleanup.interval.seconds", 3),
        ("emit.checkpoints.interval.seconds", draw.between(0, 1)),
        ("sync.group.offsets.interval.seconds", 1),
    ]));
    file.extend(config([("offset-syncs.topic.location", draw.random.pick(&["source", "target"]))]));
    let replicas = (0..2).map(|cluster| stage.brokers(cluster).count().min(3)).min().unwrap_or(1);
    for topic in ["", "offset-syncs.topic.", "checkpoints.topic.", "heartbeats.topic."] {
        file.insert(format!("{topic}replication.factor"), replicas.to_string());
    }
    for (source, target) in [(A, B), (B, A)] {
        let draw = stage.draw();
        let mut cluster = workers::properties(draw, is_exactly_once);
        cluster.extend(config([
            ("klamm.auto.restart.backoff.ms", 200),
            ("klamm.auto.restart.backoff.max.ms", 1_000),
        ]));
        cluster.extend(config([("consumer.max.poll.records", draw.random.pick(&[1, 3, 500]))]));
        cluster.extend(config([("consumer.isolation.level", "read_committed")]));
        cluster.extend(config([("bootstrap.servers", bootstrap_servers(target))]));
        file.extend(cluster.into_iter().map(|(key, value)| (format!("{target}.{key}"), value)));
        file.insert(format!("{source}->{target}.enabled"), "true".to_owned());
        let boundary = *draw.random.pick(&["poll", "interval"]);
        file.insert(format!("{source}->{target}.transaction.boundary"), boundary.to_owned());
    }
    file
}

fn worker_processes(stage: &mut Stage, flow: &DedicatedFlow, count: u32) -> Vec<Process> {
    let flaw = FLAWS.into_iter().zip(BUGS).find(|(_, bug)| stage.has_bug(bug.name)).map(|(flaw, _)| flaw);
    let mut catalog = Catalog::default();
    klamm_connect_mirror::classes_with(flaw).into_iter().for_each(|class| catalog.add(class));
    let mut config = WorkerConfig::distributed(&flow.worker, [7; 32]).expect("the properties are valid");
    (config.cluster, config.runner.cluster) = (flow.target.as_str().into(), flow.target.as_str().into());
    config.connectors = flow.connectors.iter().cloned().map(DeclaredConnector::new).collect();
    let (model, listens) = (External::new(NoCalls), stage.draw().random.chance(300_000));
    let worker = |index| {
        let (config, catalog) = (config.clone(), catalog.clone());
        let name = format!("to-{}-{index}", flow.target.to_lowercase());
        let process =
            Process::with_model(name, &model, move |cx| workers::Watched::new(cx, &config, &catalog));
        let process =
            process.tasks(stage.draw().between(1, 2) as usize).starting_at(start_time(stage, index / 2));
        if listens { process.listening() } else { process }
    };
    (0..count).map(worker).collect()
}

/// MirrorMaker uses only Kafka.
struct NoCalls;

impl Model for NoCalls {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        panic!("a worker has made the call {call:?}")
    }
}
