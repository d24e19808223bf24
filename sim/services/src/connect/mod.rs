//! Kafka Connect: three workers run a source, and a sink that consumes its topic. An operator changes, pauses, stops and restarts
//! both through the REST API.

mod checker;
pub(crate) mod classes;
pub(crate) mod commits;
pub(crate) mod failures;
pub(crate) mod operator;
mod pauses;
mod sink;
pub(crate) mod source;
pub(crate) mod workers;

use klamm_connect::{WorkerConfig, WorkerFlaw};
use klamm_connect_api::{Config, ConnectorClass as _};
use klamm_connect_tasks::Flaw;
use klamm_service::DEFAULT_CLUSTER;
use klamm_sim::random::Stream;
use klamm_sim::workload::Activity;
use klamm_sim_host::{Bug, CheckCode, Cluster, Draw, External, Process, Stage, Time, Topic, Workload, host};
use klamm_wire::messages::Request;

use crate::groups::short_sessions;
use crate::support::ERROR;
use checker::{ConnectChecker, DEAD, DEAD_LETTERS, Expected, LOST, SINK, TWICE, ZOMBIE};
use classes::{Class, setting};
use operator::Wish;
use source::TOPIC;
use workers::config;

/// The first ones are those of [`RUNNER_FLAWS`], and the others those of [`WORKER_FLAWS`].
const BUGS: [Bug; 9] = [
    Bug::new(
        "commits-unacknowledged",
        "a source commits the offset of a record that Kafka has not acknowledged",
    ),
    Bug::new(
        "reads-aborted-offsets",
        "an exactly-once task starts from the offsets of an aborted transaction",
    ),
    Bug::new(
        "offsets-in-next-transaction",
        "a task writes offsets in the transaction after that of their records",
    ),
    Bug::new("commits-consumed", "a sink commits the offsets of records that are not durable"),
    Bug::new(
        "dead-letter-not-awaited",
        "a sink commits the offset of a dead letter that is not acknowledged",
    ),
    Bug::new("pause-only-reported", "a task reports that it is paused, and continues"),
    Bug::new(WORKER_FLAWS[0].slug(), "exactly-once tasks start before the previous generation is fenced"),
    Bug::new(WORKER_FLAWS[1].slug(), "a worker that has lost its membership keeps running its tasks"),
    Bug::new(WORKER_FLAWS[2].slug(), "a connector that hangs while it starts blocks its worker (KAFKA-9374)"),
];
const RUNNER_FLAWS: [Flaw; 6] = [
    Flaw::CommitsUnacknowledged,
    Flaw::ReadsAbortedOffsets,
    Flaw::OffsetsInNextTransaction,
    Flaw::CommitsConsumed,
    Flaw::DeadLetterNotAwaited,
    Flaw::PauseOnlyReported,
];
const WORKER_FLAWS: [WorkerFlaw; 3] =
    [WorkerFlaw::TasksStartUnfenced, WorkerFlaw::LostWorkerKeepsTasks, WorkerFlaw::HungConnectorBlocksWorker];

/// How long a worker pauses during a scale-down.
const ZOMBIE_MS: u32 = 5_000;
/// Its tasks are removed before another worker restarts them, and have the time for a last commit when it resumes.
const SCALE_DOWN_PROPERTIES: [(&str, u32); 5] = [
    ("session.timeout.ms", 800),
    ("heartbeat.interval.ms", 200),
    ("scheduled.rebalance.max.delay.ms", 3_000),
    ("offset.flush.interval.ms", 1_000),
    ("task.shutdown.graceful.timeout.ms", 1_500),
];

pub(crate) struct Connect;

impl Workload for Connect {
    fn name(&self) -> &str {
        "connect"
    }

    fn description(&self) -> &str {
        "three Kafka Connect workers with a source and a sink, with and without exactly-once"
    }

    fn checks(&self) -> &[CheckCode] {
        &[LOST, TWICE, ZOMBIE, SINK, DEAD, pauses::PAUSE, ERROR]
    }

    fn bugs(&self) -> &[Bug] {
        &BUGS
    }

    fn clusters(&self, draw: &mut Draw) -> Vec<Cluster> {
        let topics = [Topic::new(TOPIC, draw.partitions(1, 3)), Topic::new(DEAD_LETTERS, 1)];
        let topics = topics.into_iter().chain(workers::internal_topics(draw));
        vec![topics.fold(Cluster::new(DEFAULT_CLUSTER), Cluster::topic)]
    }

    fn configure(&self, random: &mut Stream, config: &mut klamm_core::config::Config) {
        short_sessions(random, config);
    }

    fn start(&self, stage: &mut Stage) -> Box<dyn Activity> {
        let duration_ms = stage.faults_end().as_ms() as u32;
        let runner_flaw =
            RUNNER_FLAWS.into_iter().zip(BUGS).find(|(_, bug)| stage.has_bug(bug.name)).map(|it| it.0);
        let worker_flaw = WORKER_FLAWS.into_iter().find(|flaw| stage.has_bug(flaw.slug()));
        let partitions = stage.clusters()[0].topics[0].partitions as i32;
        let draw = stage.draw();
        // Some bugs exist in only one of the modes.
        let is_exactly_once = match (runner_flaw, worker_flaw, draw.random.chance(600_000)) {
            (Some(Flaw::CommitsUnacknowledged), ..) => false,
            (Some(Flaw::ReadsAbortedOffsets | Flaw::OffsetsInNextTransaction), ..) => true,
            (_, Some(WorkerFlaw::TasksStartUnfenced), _) => true,
            (.., drawn) => drawn,
        };
        let (streams, records) = (draw.partitions(2, 4), draw.records(30, 80));
        let scale_down_ms = (is_exactly_once && draw.random.chance(200_000)).then_some(duration_ms + 4_000);
        // The streams should outlast a scale-down, but must end in time even if they start after the faults.
        let source_ms = scale_down_ms.map_or(0, |at_ms| (2 * at_ms).min(25_000)).max(duration_ms);
        let source = source_config(streams, records, source_ms, partitions);
        let source = match scale_down_ms {
            Some(at_ms) => scale_down(source, at_ms),
            None => history(draw, source, duration_ms, vary_source),
        };
        let sink = sink_config(draw);
        let sink = history(draw, sink, duration_ms, vary_sink);
        let hung = config([("name", "hung"), ("connector.class", Class::Hung.name())]);
        let hung = draw.random.chance(300_000).then(|| Wish::new(hung));
        let tasks = [&source, &sink].into_iter().filter_map(|wishes| wishes.last()).flat_map(
            |Wish { config, .. }| {
                (0..setting(config, "tasks.max"))
                    .map(|task| (format!("{}-{task}", config["name"]), setting(config, "revision")))
            },
        );
        let expected = Expected {
            is_exactly_once,
            streams: streams.into(),
            records: records.into(),
            tasks: tasks.collect(),
        };

        let mut properties = workers::properties(draw, is_exactly_once);
        properties.extend(scale_down_ms.iter().flat_map(|_| config(SCALE_DOWN_PROPERTIES)));
        let mut worker = WorkerConfig::distributed(&properties, [7; 32]).expect("the properties are valid");
        (worker.runner.flaw, worker.flaw) = (runner_flaw, worker_flaw);
        let table = External::default();
        let mut processes = workers::workers(stage, &worker, &classes::catalog(), &table);
        if let Some(at_ms) = scale_down_ms {
            let is_heartbeat = |request: &Request| matches!(request, Request::Heartbeat(_));
            let zombie = processes.remove(1).paused_late(
                Time::default().after_ms(at_ms.into()),
                ZOMBIE_MS.into(),
                is_heartbeat,
            );
            processes.insert(1, zombie);
        } else {
            processes = with_zombies(stage.draw(), processes, &source);
        }
        processes.push(operator::operator(source.into_iter().chain(sink).chain(hung).collect()));
        host(stage, processes, ConnectChecker::new(expected, table))
    }
}

/// One task replaces three whose producers hold unsent records. Only the leader's fencing stops the two without a successor.
fn scale_down(mut source: Config, at_ms: u32) -> Vec<Wish> {
    let wish = |(revision, at_ms, tasks, boundary)| {
        source.extend(config([
            ("revision", revision),
            ("tasks.max", tasks),
            ("producer.override.linger.ms", 700),
        ]));
        source.extend(config([("transaction.boundary", boundary)]));
        Wish { at_ms, ..Wish::new(source.clone()) }
    };
    // The last wish only makes the run wait for the zombie.
    [(0, 0, 3, "interval"), (1, at_ms, 1, "poll"), (1, at_ms + ZOMBIE_MS + 1_000, 1, "poll")].map(wish).into()
}

/// Pauses workers across a change that removes a task of the source, between two transactions or after the offsets of one.
fn with_zombies(draw: &mut Draw, workers: Vec<Process>, source: &[Wish]) -> Vec<Process> {
    let tasks = |wish: &Wish| setting(&wish.config, "tasks.max");
    let Some([_, change]) = source.array_windows().find(|[before, after]| tasks(after) < tasks(before))
    else {
        return workers;
    };
    let moments: [fn(&Request) -> bool; 2] = [ends_later_task, writes_offsets];
    let moment = *draw.random.pick(&moments);
    let pause = |worker: Process| {
        let from = Time::default().after_ms(change.at_ms.saturating_sub(draw.between(0, 1_000)).into());
        worker.paused(from, draw.between(2_000, 8_000).into(), moment)
    };
    workers.into_iter().map(pause).collect()
}

fn ends_later_task(request: &Request) -> bool {
    matches!(request, Request::EndTxn(it) if it.transactional_id.ends_with(['1', '2']))
}

fn writes_offsets(request: &Request) -> bool {
    let (Request::Produce(request), key) = (request, br#"["source","#) else { return false };
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let mut chunks = partitions.flat_map(|it| &it.records).flat_map(|records| records.chunks());
    chunks.any(|chunk| chunk.windows(key.len()).any(|window| window == key))
}

fn source_config(streams: u32, records: u32, duration_ms: u32, partitions: i32) -> Config {
    let mut source = config([("name", "source"), ("connector.class", Class::Source.name())]);
    source.extend(config([("streams", streams), ("records", records), ("gap.ms", duration_ms / records)]));
    // Each task looks for the topic, and may create it before the simulator does.
    source.extend(config([
        ("topic.creation.default.partitions", partitions),
        ("topic.creation.default.replication.factor", -1),
    ]));
    source
}

fn sink_config(draw: &mut Draw) -> Config {
    config([
        ("name", "sink"),
        ("connector.class", Class::Sink.name()),
        ("topics", TOPIC),
        ("value.converter", "org.apache.kafka.connect.json.JsonConverter"),
        ("value.converter.schemas.enable", "false"),
        ("errors.tolerance", "all"),
        ("errors.deadletterqueue.topic.name", DEAD_LETTERS),
        ("errors.deadletterqueue.context.headers.enable", "true"),
        ("consumer.override.isolation.level", "read_committed"),
        (
            "consumer.override.partition.assignment.strategy",
            *draw.random.pick(&["range", "cooperative-sticky"]),
        ),
        ("consumer.override.group.protocol", *draw.random.pick(&["classic", "classic", "consumer"])),
    ])
}

fn vary_source(draw: &mut Draw, source: &mut Config) {
    source.extend(config([("transaction.boundary", draw.random.pick(&["poll", "interval", "connector"]))]));
    source.extend(config([("producer.override.linger.ms", draw.random.pick(&[0, 5, 100, 700]))]));
    // A connector can move to an offsets topic of its own. It cannot move back, because the worker's has only copies.
    if draw.random.chance(150_000) {
        source.extend(config([("offsets.storage.topic", "source-offsets")]));
    }
}

fn vary_sink(draw: &mut Draw, sink: &mut Config) {
    let lingers = [("linger.ms", [0, 30, 400]), ("producer.override.linger.ms", [0, 300, 1_500])];
    sink.extend(config(lingers.map(|(key, choices)| (key, *draw.random.pick(&choices)))));
    sink.extend(config([("consumer.override.max.poll.records", draw.random.pick(&[1, 4, 500]))]));
}

/// The wishes for one connector. The last one lets it run.
pub(crate) fn history(
    draw: &mut Draw,
    mut current: Config,
    duration_ms: u32,
    vary: fn(&mut Draw, &mut Config),
) -> Vec<Wish> {
    let mut times: Vec<u32> =
        (0..draw.between(0, 6)).map(|_| draw.between(1, duration_ms)).chain([0]).collect();
    times.sort_unstable();
    let mut wishes: Vec<Wish> = Vec::new();
    for (revision, at_ms) in (0..).zip(&times) {
        let (is_first, is_last) = (wishes.is_empty(), wishes.len() + 1 == times.len());
        let changes = is_first || draw.random.chance(650_000);
        if changes {
            current.extend(config([("revision", revision), ("tasks.max", draw.between(1, 3))]));
            vary(draw, &mut current);
        }
        let state =
            if is_last || changes { "RUNNING" } else { *draw.random.pick(&["RUNNING", "PAUSED", "STOPPED"]) };
        wishes.push(Wish {
            at_ms: *at_ms,
            config: current.clone(),
            state,
            restarts: !changes && state == "RUNNING",
        });
    }
    wishes
}
