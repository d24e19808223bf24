//! The workers of a Connect cluster, for any workload that runs connectors.

use klamm_connect::{Worker, WorkerConfig};
use klamm_connect_api::{Call, Catalog, Config, Cx, Input, Reply};
use klamm_connect_tasks::PANICKED;
use klamm_service::{Effect, Halt, Metrics, RequestHead, Route, Service, Timestamp};
use klamm_sim_host::{Draw, External, Model, Process, Stage, Topic};

use crate::support::start_time;

pub(crate) const WORKERS: u32 = 3;
/// The message of a panic that a workload causes on purpose.
pub(crate) const INJECTED_PANIC: &str = "an injected panic";
/// The event with which a connector ends its process, as a failed allocation would.
pub(crate) const ABORTS: &str = "a connector aborts its worker";
const BYTE_ARRAY: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";

/// A configuration from pairs.
pub(crate) fn config<V: ToString>(pairs: impl IntoIterator<Item = (&'static str, V)>) -> Config {
    pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_string())).collect()
}

pub(crate) fn worker_name(index: u32) -> String {
    format!("worker-{index}")
}

/// The topics that [`properties`] names, for the cluster of the workers.
pub(crate) fn internal_topics(draw: &mut Draw) -> [Topic; 3] {
    [("connect-configs", 1), ("connect-status", 1), ("connect-offsets", draw.partitions(1, 2))]
        .map(|(name, partitions)| Topic::new(name, partitions).config("cleanup.policy", "compact"))
}

/// The properties of a worker, with sessions that pauses and partitions often outlast.
pub(crate) fn properties(draw: &mut Draw, is_exactly_once: bool) -> Config {
    let mut properties = config([
        ("group.id", "connect"),
        ("config.storage.topic", "connect-configs"),
        ("status.storage.topic", "connect-status"),
        ("offset.storage.topic", "connect-offsets"),
        // A worker may create the topic first. With fewer partitions than declared, checkers would take it for incomplete.
        ("offset.storage.partitions", "2"),
        ("status.storage.partitions", "1"),
        ("offset.storage.replication.factor", "-1"),
        // Starts are counted, but the faults of a run end workers too often for the default limit.
        ("klamm.quarantine.starts", "1000"),
        ("key.converter", BYTE_ARRAY),
        ("value.converter", BYTE_ARRAY),
        ("exactly.once.source.support", if is_exactly_once { "enabled" } else { "disabled" }),
    ]);
    let session_ms = draw.between(800, 2_500);
    properties.extend(config([
        ("session.timeout.ms", session_ms),
        ("heartbeat.interval.ms", session_ms / 4),
        ("rebalance.timeout.ms", 5_000),
        ("scheduled.rebalance.max.delay.ms", *draw.random.pick(&[0, 0, 300, 2_000])),
        ("consumer.session.timeout.ms", session_ms),
        ("consumer.heartbeat.interval.ms", session_ms / 4),
        ("consumer.max.poll.interval.ms", 6_000),
        ("offset.flush.interval.ms", *draw.random.pick(&[20, 200, 1_000])),
        ("offset.flush.timeout.ms", *draw.random.pick(&[100, 1_000])),
        ("task.shutdown.graceful.timeout.ms", *draw.random.pick(&[200, 1_500])),
    ]));
    properties
}

/// Three workers with one or two threads each. `model` executes the calls of their connectors.
pub(crate) fn workers<M: Model<Call = Call, Reply = Reply>>(
    stage: &mut Stage,
    config: &WorkerConfig,
    catalog: &Catalog,
    model: &External<M>,
) -> Vec<Process> {
    let worker = |index| {
        let (config, catalog) = (config.clone(), catalog.clone());
        let process =
            Process::with_model(worker_name(index), model, move |cx| Watched::new(cx, &config, &catalog));
        let process = process
            .counting("kafka_connect_worker_rebalance_completed_rebalances_total", "rebalance completed");
        let start = start_time(stage, index / 2);
        process.listening().tasks(stage.draw().between(1, 2) as usize).starting_at(start)
    };
    (0..WORKERS).map(worker).collect()
}

/// A worker whose isolation hides no failed assertion from the simulator, and that a connector can abort.
#[derive(Clone, Debug)]
pub(crate) struct Watched(Worker);

impl Watched {
    pub(crate) fn new(cx: &mut Cx<'_>, config: &WorkerConfig, catalog: &Catalog) -> Self {
        Self(Worker::new(cx, config, catalog))
    }
}

impl Service for Watched {
    type Call = Call;
    type Reply = Reply;

    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) {
        let first = cx.effects.len();
        self.0.handle(cx, input);

        let mut aborts = false;
        for effect in &cx.effects[first..] {
            let Effect::Observe(event) = effect else { continue };
            let reason = event.text("reason").unwrap_or_default();
            assert!(event.name != PANICKED || reason == INJECTED_PANIC, "{PANICKED}: {reason}");
            aborts |= event.name == ABORTS;
        }
        if aborts {
            cx.effects.truncate(first);
            cx.halt(Halt::Failed(ABORTS.into()));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.0.next_deadline()
    }

    fn is_ready(&self) -> bool {
        self.0.is_ready()
    }

    fn metrics(&self, into: &mut Metrics) {
        self.0.metrics(into);
    }

    fn access(&self, request: &RequestHead) -> Option<klamm_service::access::RouteAccess> {
        self.0.access(request)
    }

    fn route(request: &RequestHead, tasks: usize) -> Route {
        Worker::route(request, tasks)
    }
}
