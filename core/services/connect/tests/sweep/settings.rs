//! Every numeric setting of the worker, of its clients and of each connector class. No server answers.

use std::collections::VecDeque;
use std::sync::Arc;

use klamm_client::ClusterConfig;
use klamm_connect::{Worker, WorkerConfig};
use klamm_connect_api::offset_file::{Entries, OffsetFileCall};
use klamm_connect_api::{
    Call, Catalog, Config, ConfigDef, ConfigType, ConnectorClass, Cx, Data, Input, Payload, Record,
    SinkRecord, Task, TaskContext, TaskId, Value,
};
use klamm_connect_tasks::{
    Mode, Order, Report, Run, Runner, RunnerSettings, State, check_connector, connector_definition,
};
use klamm_memory_cap::capped;
use klamm_service::{
    CallError, Effect, Environment, Instance, MemoryStore, Now, Rng, Service as _, Timestamp,
};

use crate::{NUMBERS, config};

/// Twice the configurations of all tasks of a connector.
const CAP_BYTES: usize = 32 << 20;
/// The inputs of one case: enough for a start, a failed call and its retry.
const INPUTS: usize = 6;
const WORKER: &str = "key.converter=StringConverter value.converter=StringConverter offset.storage.file.filename=offsets \
    group.id=g config.storage.topic=c status.storage.topic=s offset.storage.topic=o klamm.auto.restart.enable=true";
/// The numeric properties of clients, which no definition lists.
const CLIENT_KEYS: &str = "producer.batch.size producer.linger.ms producer.max.request.size producer.buffer.memory \
    producer.max.block.ms producer.max.in.flight.requests.per.connection producer.retries producer.transaction.timeout.ms \
    producer.delivery.timeout.ms producer.request.timeout.ms producer.retry.backoff.ms producer.retry.backoff.max.ms \
    producer.reconnect.backoff.ms producer.reconnect.backoff.max.ms producer.socket.connection.setup.timeout.ms \
    producer.socket.connection.setup.timeout.max.ms producer.metadata.max.age.ms consumer.session.timeout.ms \
    consumer.heartbeat.interval.ms consumer.max.poll.interval.ms consumer.max.poll.records consumer.fetch.min.bytes \
    consumer.fetch.max.bytes consumer.fetch.max.wait.ms consumer.max.partition.fetch.bytes admin.default.api.timeout.ms";
/// A part of the name of a class, and the keys that it requires.
const BASES: [(&str, &str); 20] = [
    ("ClickHouse", "hostname=127.0.0.1"),
    (
        "Iceberg",
        "iceberg.tables=a.b iceberg.catalog.uri=http://127.0.0.1:1 iceberg.catalog.s3.endpoint=http://127.0.0.1:1 \
         iceberg.catalog.s3.access-key-id=a iceberg.catalog.s3.secret-access-key=b",
    ),
    (
        "MariaDb",
        "database.hostname=127.0.0.1 database.user=u database.server.id=1 topic.prefix=p \
         schema.history.internal.kafka.bootstrap.servers=127.0.0.1:1 schema.history.internal.kafka.topic=h",
    ),
    ("com.mongodb", "connection.uri=mongodb://127.0.0.1:1 database=d"),
    ("MongoDbConnector", "mongodb.connection.string=mongodb://127.0.0.1:1 topic.prefix=p"),
    ("Mqtt", "mqtt.server.uri=tcp://127.0.0.1:1 mqtt.topics=t"),
    ("FileStream", "file=/data/f topic=t"),
    ("Datagen", "kafka.topic=t quickstart=users"),
    (
        "Mirror",
        "source.cluster.alias=a source.cluster.bootstrap.servers=127.0.0.1:1 target.cluster.bootstrap.servers=127.0.0.1:2",
    ),
    (
        "debezium.connector.postgresql",
        "database.hostname=127.0.0.1 database.dbname=d database.user=u topic.prefix=p",
    ),
    (
        "debezium.connector.mysql",
        "database.hostname=127.0.0.1 database.user=u database.server.id=1 topic.prefix=p \
         schema.history.internal.kafka.bootstrap.servers=127.0.0.1:1 schema.history.internal.kafka.topic=h",
    ),
    ("JdbcSink", "connection.url=jdbc:postgresql://127.0.0.1/d connection.user=u connection.username=u"),
    (
        "JdbcSource",
        "connection.url=jdbc:postgresql://127.0.0.1/d connection.user=u mode=bulk query=q topic.prefix=p",
    ),
    (
        "confluent.connect.s3",
        "s3.bucket.name=bucket format.class=io.confluent.connect.s3.format.json.JsonFormat flush.size=2",
    ),
    ("aiven.kafka.connect.s3", "aws.s3.bucket.name=bucket format.output.type=jsonl"),
    ("confluent.connect.http", "http.api.url=http://127.0.0.1/"),
    ("aiven.kafka.connect.http", "http.url=http://127.0.0.1/ batching.enabled=true"),
    ("earchSink", "connection.url=http://127.0.0.1"),
    ("com.redis", ""),
    ("jcustenborder", ""),
];

/// Accepts every cluster, has no offsets, and loses every other call.
struct Bench {
    environment: Environment<Call>,
    now: Now,
    inputs: VecDeque<Input>,
}

impl Bench {
    fn new() -> Self {
        let environment = Environment::new(Instance::new(ClusterConfig::default()), Rng::new(1));
        Self { environment, now: Now { monotonic: Timestamp(1), wall_ms: 1 }, inputs: VecDeque::new() }
    }

    fn step<T>(&mut self, work: impl FnOnce(&mut Cx<'_>) -> T) -> T {
        let result = work(&mut self.environment.cx(self.now, &mut MemoryStore::new()));
        self.inputs.extend(self.environment.take_effects().into_iter().filter_map(|effect| match effect {
            Effect::DefineCluster(id, _) => Some(Input::Cluster(id, Ok(Box::default()))),
            Effect::Call(id, call) => Some(Input::Reply(
                id,
                match call.get() {
                    Some(OffsetFileCall::Read(_)) => Ok(Payload::new(Entries::new())),
                    _ => Err(CallError::Unknown("no answer".into())),
                },
            )),
            _ => None,
        }));
        result
    }

    /// The next answer, or else a `Wake` at the deadline or in an hour.
    fn next(&mut self, deadline: Option<Timestamp>) -> Input {
        self.inputs.pop_front().unwrap_or_else(|| {
            let latest = self.now.monotonic.after_ms(3_600_000);
            self.now.monotonic = deadline.unwrap_or(latest).clamp(self.now.monotonic, latest);
            Input::Wake
        })
    }
}

fn catalog() -> Catalog {
    let classes = [
        klamm_connect_builtin::classes(&Config::new()).unwrap(),
        klamm_connect_mirror::classes(),
        klamm_connect_cdc::classes(),
        klamm_connect_jdbc::classes(),
        klamm_connect_objects::classes(),
        klamm_connect_sinks::classes(),
        klamm_connect_clickhouse::classes(None),
        klamm_connect_iceberg::classes(None),
        klamm_connect_mongodb::classes(None),
        klamm_connect_mqtt::classes(None),
    ];
    let mut catalog = Catalog::default();
    classes.into_iter().flatten().for_each(|class| catalog.add(class));
    catalog
}

fn base(class: &dyn ConnectorClass) -> Config {
    let (_, keys) = BASES.iter().find(|(part, _)| class.name().contains(part)).expect("BASES has each class");
    config(&format!("name=c connector.class={} topics=t {keys}", class.name()))
}

fn runner_settings(worker: &Config) -> Option<RunnerSettings> {
    let mut settings = RunnerSettings::from_properties(worker, Mode::Standalone).ok()?;
    settings.access.directories.push("/data".into());
    Some(settings)
}

fn numeric_keys(definition: &ConfigDef) -> Vec<String> {
    let is_numeric =
        |kind| matches!(kind, ConfigType::Short | ConfigType::Int | ConfigType::Long | ConfigType::Double);
    definition.keys().iter().filter(|key| is_numeric(key.kind)).map(|key| key.name.clone()).collect()
}

/// Each key with each number, and then several keys at once, by seed.
fn sweep(name: &str, base: &Config, keys: &[String], run: impl Fn(&Config)) {
    let singles = keys.iter().flat_map(|key| NUMBERS.map(|number| vec![(key, number)]));
    let mixtures = (0..keys.len() as u64).map(|seed| {
        let mut rng = Rng::new(seed);
        let mut draw = |count: usize| rng.below(count as u64) as usize;
        (0..3).map(|_| (&keys[draw(keys.len())], NUMBERS[draw(NUMBERS.len())])).collect()
    });
    for changes in singles.chain(mixtures) {
        let (case, mut config) = (format!("{name} with {changes:?}"), base.clone());
        config.extend(changes.into_iter().map(|(key, number)| (key.clone(), number.to_owned())));
        let outcome = capped(CAP_BYTES, &case, || klamm_service::isolate(|| run(&config)));
        assert_eq!(outcome, Ok(()), "{case}");
    }
}

/// Gives the runner an order and the inputs that follow. Returns its reports.
fn execute(bench: &mut Bench, runner: &mut Runner, order: Order) -> Vec<Report> {
    bench.step(|cx| runner.order(cx, order));
    let mut reports = Vec::new();
    for _ in 0..INPUTS {
        reports.extend(std::iter::from_fn(|| runner.report()));
        let mut input = bench.next(runner.next_deadline());
        bench.step(|cx| runner.drive(cx, &mut input));
    }
    reports.extend(std::iter::from_fn(|| runner.report()));

    let panic = reports.iter().find(|report| matches!(report, Report::State(_, State::Panicked(_))));
    assert_eq!(panic, None);
    reports
}

/// Runs a connector and its first task without a validation, as for a stored configuration. Returns the connector's reports.
fn run_stored(settings: RunnerSettings, catalog: &Catalog, connector: &Config) -> Vec<Report> {
    let (mut bench, mut runner) = (Bench::new(), Runner::new(Arc::new(settings), catalog.clone()));
    let start = Order::StartConnector { run: Run(1), name: "c".into(), config: connector.clone() };
    let reports = execute(&mut bench, &mut runner, start);

    let generated = reports.iter().find_map(|report| match report {
        Report::TaskConfigs(_, tasks) => tasks.first(),
        _ => None,
    });
    let (id, config) = (TaskId { connector: "c".into(), task: 0 }, generated.unwrap_or(connector).clone());
    let start = Order::StartTask { run: Run(2), id, connector: connector.clone(), config, is_paused: false };
    for order in [start, Order::Stop(Run(2))] {
        execute(&mut bench, &mut runner, order);
    }
    reports
}

/// Gives a sink task records, which the runner cannot do without a broker.
fn feed_sink(class: &dyn ConnectorClass, config: &Config) -> Result<(), klamm_connect_api::Error> {
    let (mut bench, mut context) =
        (Bench::new(), TaskContext::new(TaskId { connector: "c".into(), task: 0 }, config.clone()));
    context.access.directories.push("/data".into());
    let Task::Sink(mut task) = bench.step(|cx| class.task(cx, context))? else { return Ok(()) };
    bench.step(|cx| task.handle(cx, Input::Start))?;

    for offset in 0..INPUTS as i64 {
        let value = Data::schemaless(Value::Map(vec![("id".into(), Value::Int64(offset))]));
        let mut record = Record::new("t".into(), Data::schemaless("k".into()), value);
        (record.partition, record.timestamp) = (Some(0), Some(offset));
        if task.is_ready() {
            bench.step(|cx| task.put(cx, vec![SinkRecord::new(record, "t".into(), 0, offset)]))?;
        }
        let input = bench.next(task.next_deadline());
        bench.step(|cx| task.handle(cx, input))?;
    }
    bench.step(|cx| task.flush(cx))
}

#[test]
fn no_setting_of_a_connector_class_panics_or_exceeds_the_cap() {
    let (catalog, settings) = (catalog(), runner_settings(&config(WORKER)).unwrap());
    for class in catalog.classes() {
        let base = base(&**class);
        assert_eq!(check_connector(&settings, &**class, &base), [], "{}", class.name());

        let keys = [numeric_keys(&class.definition()), vec!["tasks.max".into()]].concat();
        sweep(class.name(), &base, &keys, |config| {
            check_connector(&settings, &**class, config);
            run_stored(settings.clone(), &catalog, config);
            _ = feed_sink(&**class, config);
        });
    }
}

#[test]
fn no_common_setting_or_client_property_panics_or_exceeds_the_cap() {
    let (catalog, settings) = (catalog(), runner_settings(&config(WORKER)).unwrap());
    let more = "value.converter=JsonConverter errors.deadletterqueue.topic.name=d topic.creation.default.partitions=1 \
        topic.creation.default.replication.factor=1";
    for name in ["Datagen", "FileStreamSink"] {
        let class = catalog.find(name).unwrap();
        let base: Config = base(&**class).into_iter().chain(config(more)).collect();
        assert_eq!(check_connector(&settings, &**class, &base), [], "{name}");

        let mut keys = numeric_keys(&connector_definition(Some(class.connector_type()), &base));
        keys.extend(CLIENT_KEYS.split_whitespace().map(|key| key.replacen('.', ".override.", 1)));
        sweep(name, &base, &keys, |config| _ = run_stored(settings.clone(), &catalog, config));
    }
}

#[test]
fn no_setting_of_a_worker_panics_or_exceeds_the_cap() {
    let catalog = catalog();
    sweep("a worker", &config(WORKER), &numeric_keys(&WorkerConfig::definition()), |properties| {
        for name in ["Datagen", "FileStreamSink"] {
            let connector = base(&**catalog.find(name).unwrap());
            runner_settings(properties)
                .into_iter()
                .for_each(|settings| _ = run_stored(settings, &catalog, &connector));
        }

        let Ok(config) = WorkerConfig::distributed(properties, [7; 32]) else { return };
        let mut bench = Bench::new();
        let mut worker = bench.step(|cx| Worker::new(cx, &config, &catalog));
        for input in [Input::Start, Input::Wake, Input::Stop] {
            bench.step(|cx| worker.handle(cx, input));
            let input = bench.next(worker.next_deadline());
            bench.step(|cx| worker.handle(cx, input));
        }
    });
}

#[test]
fn a_huge_tasks_max_fails_only_a_connector_that_would_use_it() {
    let (catalog, settings) = (catalog(), runner_settings(&config(WORKER)).unwrap());
    let last_report = |name: &str, padding: usize| {
        let mut connector = base(&**catalog.find(name).unwrap());
        connector
            .extend([("tasks.max".into(), i32::MAX.to_string()), ("padding".into(), "x".repeat(padding))]);
        capped(CAP_BYTES, name, || run_stored(settings.clone(), &catalog, &connector)).pop().unwrap()
    };
    for (padding, reason) in [(0, "more than 1000 tasks"), (500_000, "would exceed 16 MiB")] {
        let report = last_report("FileStreamSink", padding);
        assert!(
            matches!(&report, Report::State(_, State::Failed(trace)) if trace.contains(reason)),
            "{report:?}"
        );
    }
    assert!(matches!(last_report("FileStreamSource", 0), Report::TaskConfigs(_, tasks) if tasks.len() == 1));
}
