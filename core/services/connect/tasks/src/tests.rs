//! The runner without a broker. The simulator's workload `connect` tests it with records.

use std::sync::Arc;

use klamm_client::ClusterConfig;
use klamm_connect_api::{
    Call, Catalog, Config, ConfigDef, Connector, ConnectorClass, ConnectorType, Cx, Error, Input, Machine,
    Payload, Settings, Task, TaskContext, TaskId,
};
use klamm_service::{CallError, Effect, Environment, Instance, MemoryStore, Now, Rng, Timestamp};

use crate::errors::ErrorPolicy;
use crate::topics::CreationRules;
use crate::{Mode, Order, Report, Run, Runner, RunnerSettings, State, check_connector, connector_definition};

/// Its connector starts a call, gives two tasks for the reply, and never finishes stopping.
#[derive(Clone, Debug)]
struct Stubborn(ConnectorType);

#[derive(Clone, Debug, Default)]
struct StubbornConnector(Option<Vec<Config>>);

impl ConnectorClass for Stubborn {
    fn name(&self) -> &str {
        "test.StubbornConnector"
    }

    fn task_class(&self) -> &str {
        "test.StubbornTask"
    }

    fn connector_type(&self) -> ConnectorType {
        self.0
    }

    fn definition(&self) -> ConfigDef {
        ConfigDef::default()
    }

    fn connector(&self, _: &mut Cx<'_>, _: &Config, _: u32) -> Result<Box<dyn Connector>, Error> {
        Ok(Box::<StubbornConnector>::default())
    }

    fn task(&self, _: &mut Cx<'_>, _: TaskContext) -> Result<Task, Error> {
        Err(Error::new("no tasks"))
    }
}

impl Machine for StubbornConnector {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Start | Input::Stop => _ = cx.call(Payload::new(())),
            Input::Reply(_, Err(_)) => {
                cx.call(Payload::new(()));
                panic!("a bug")
            }
            Input::Reply(..) => self.0 = Some(vec![Config::new(); 2]),
            _ => {}
        }
        Ok(())
    }

    fn has_stopped(&self) -> bool {
        false
    }
}

impl Connector for StubbornConnector {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        self.0.take()
    }
}

fn config(lines: &str) -> Config {
    let pairs = lines.split_whitespace().filter_map(|pair| pair.split_once('='));
    pairs.map(|(key, value)| (key.into(), value.into())).collect()
}

fn settings(more: &str) -> Result<RunnerSettings, String> {
    let base =
        "key.converter=StringConverter value.converter=StringConverter group.id=g offset.storage.topic=o";
    RunnerSettings::from_properties(&config(&format!("{base} {more}")), Mode::Distributed)
        .map_err(|error| error.key)
}

fn connector(more: &str) -> Config {
    config(&format!("name=c connector.class=Stubborn {more}"))
}

fn at(ms: i64) -> Timestamp {
    Timestamp(0).after_ms(ms)
}

struct Host {
    runner: Runner,
    environment: Environment<Call>,
    now: Timestamp,
}

impl Host {
    fn new() -> Self {
        let mut catalog = Catalog::default();
        catalog.add(Arc::new(Stubborn(ConnectorType::Sink)));
        let environment = Environment::new(Instance::new(ClusterConfig::default()), Rng::new(1));
        Self { runner: Runner::new(Arc::new(settings("").unwrap()), catalog), environment, now: at(0) }
    }

    fn step(&mut self, act: impl FnOnce(&mut Runner, &mut Cx<'_>)) -> (Vec<Effect<Call>>, Vec<Report>) {
        let now = Now { monotonic: self.now, wall_ms: 0 };
        act(&mut self.runner, &mut self.environment.cx(now, &mut MemoryStore::default()));
        (self.environment.take_effects(), std::iter::from_fn(|| self.runner.report()).collect())
    }

    fn order(&mut self, order: Order) -> (Vec<Effect<Call>>, Vec<Report>) {
        self.step(|runner, cx| runner.order(cx, order))
    }

    /// Starts a connector, and answers its call.
    fn start(&mut self, run: Run, more: &str) -> Vec<Report> {
        let (effects, reports) =
            self.order(Order::StartConnector { run, name: "c".into(), config: connector(more) });
        assert_eq!(reports, [Report::State(run, State::Running)]);
        let [Effect::Call(id, _)] = effects[..] else { panic!("{effects:?}") };
        self.step(|runner, cx| runner.drive(cx, &mut Input::Reply(id, Ok(Payload::new(()))))).1
    }

    fn wait(&mut self) -> (Vec<Effect<Call>>, Vec<Report>) {
        self.now = self.runner.next_deadline().unwrap();
        self.step(|runner, cx| runner.drive(cx, &mut Input::Wake))
    }
}

#[test]
fn a_connector_that_does_not_stop_is_abandoned_and_its_calls_are_cancelled() {
    let mut host = Host::new();
    let tasks = vec![config("task.class=test.StubbornTask topics=t"); 2];
    assert_eq!(host.start(Run(1), "topics=t tasks.max=2"), [Report::TaskConfigs(Run(1), tasks)]);
    let (effects, reports) = host.order(Order::Stop(Run(1)));
    let ([Effect::Call(call, _)], []) = (&effects[..], &reports[..]) else {
        panic!("{effects:?} {reports:?}")
    };
    let (effects, reports) = host.wait();
    assert!(matches!(effects.last(), Some(Effect::Cancel(id)) if id == call));
    assert_eq!((reports, host.now), (vec![Report::State(Run(1), State::Stopped)], at(5_000)));
    assert!(host.runner.is_idle() && host.runner.next_deadline().is_none());
}

#[test]
fn a_connector_with_too_many_tasks_fails() {
    let mut host = Host::new();
    assert_eq!(host.start(Run(1), "topics=t"), []);
    assert!(
        matches!(&host.wait().1[..], [Report::State(_, State::Failed(trace))] if trace.contains("tasks.max is 1"))
    );
}

#[test]
fn a_panic_ends_one_run_and_cancels_its_calls() {
    let mut host = Host::new();
    host.start(Run(1), "topics=t tasks.max=2");
    let (effects, _) =
        host.order(Order::StartConnector { run: Run(2), name: "d".into(), config: connector("topics=t") });
    let [Effect::Call(id, _)] = effects[..] else { panic!("{effects:?}") };

    let mut refusal = Input::Reply(id, Err(CallError::Refused("no".into())));
    let (effects, reports) = host.step(|runner, cx| runner.drive(cx, &mut refusal));
    assert!(
        matches!(&effects[..], [Effect::Call(made, _), Effect::Cancel(id), Effect::Observe(_)] if made == id)
    );
    assert_eq!(reports, [Report::State(Run(2), State::Panicked("java.lang.InternalError: a bug".into()))]);

    host.order(Order::Stop(Run(1)));
    assert_eq!(host.wait().1, [Report::State(Run(1), State::Stopped)]);
}

#[test]
fn a_task_that_cannot_be_created_leaves_no_client_open() {
    let (id, connector) = (
        TaskId { connector: "c".into(), task: 0 },
        connector("topics=t errors.deadletterqueue.topic.name=d"),
    );
    let order = Order::StartTask { run: Run(1), id, connector, config: Config::new(), is_paused: false };
    let (effects, reports) = Host::new().order(order);
    let opened = effects.iter().filter(|effect| matches!(effect, Effect::OpenClient(..))).count();
    let closed = effects.iter().filter(|effect| matches!(effect, Effect::CloseClient(..))).count();
    assert_eq!((opened, closed), (3, 3));
    assert!(matches!(&reports[..], [Report::State(_, State::Failed(trace))] if trace.ends_with("no tasks")));
}

#[test]
fn malformed_sink_offsets_are_a_bad_request() {
    let partition = vec![("kafka_topic".into(), "t".into()), ("kafka_partition".into(), (-1).into())];
    let offsets = Some(vec![(partition, None)]);
    let order = Order::AlterOffsets { run: Run(1), name: "c".into(), config: connector("topics=t"), offsets };
    assert!(
        matches!(&Host::new().order(order).1[..], [Report::Done(_, Err((400, text)))] if text.contains("kafka_partition"))
    );
}

#[test]
fn each_problem_of_a_connector_names_its_key() {
    use ConnectorType::{Sink, Source};
    let (policy, transactions) =
        ("connector.client.config.override.policy=Principal", "exactly.once.source.support=enabled");
    let cases = [
        (Sink, "", "topics=t", ""),
        (Sink, "", "", "topics topics.regex"),
        (Sink, "", "topics.regex=d.* errors.deadletterqueue.topic.name=dead", "topics.regex"),
        (Sink, "", "topics=t transforms=a transforms.a.type=Nothing", "transforms.a.type"),
        (Sink, "", "topics=t consumer.override.isolation.level=x", "consumer.override.isolation.level"),
        (Source, "", "producer.override.partitioner.class=x.Mine", "producer.override.partitioner.class"),
        (
            Source,
            policy,
            "producer.override.sasl.mechanism=PLAIN admin.override.client.id=x",
            "admin.override.client.id",
        ),
        (Source, "", "topic.creation.default.partitions=1", "topic.creation.default.replication.factor"),
        (Source, transactions, "exactly.once.support=required", "exactly.once.support"),
        (Source, transactions, "transaction.boundary=connector", "transaction.boundary"),
        (Source, transactions, "producer.override.acks=1", "producer.override.acks"),
    ];
    for (kind, worker, own, expected) in cases {
        let errors = check_connector(&settings(worker).unwrap(), &Stubborn(kind), &connector(own));
        assert_eq!(
            errors.iter().map(|error| error.key.as_str()).collect::<Vec<_>>().join(" "),
            expected,
            "{own}"
        );
    }
    assert_eq!(settings("producer.linger.ms=soon").unwrap_err(), "producer.linger.ms");
}

#[test]
fn a_new_topic_gets_the_settings_of_the_first_group_that_includes_it() {
    let keys = "groups=big default.partitions=2 default.replication.factor=3 big.include=log.*,audit \
                big.exclude=logo big.partitions=9 big.retention.ms=5";
    let keys = config(keys).into_iter().map(|(key, value)| (format!("topic.creation.{key}"), value));
    let rules = CreationRules::new(&keys.collect()).unwrap();
    let shape = |name: &str| {
        rules.topic(&name.into()).unwrap().map(|it| (it.partitions, it.replication_factor, it.configs.len()))
    };
    assert_eq!(["logs", "logo", "audits"].map(shape), [Some((9, 3, 1)), Some((2, 3, 0)), Some((2, 3, 0))]);
    assert_eq!(CreationRules::new(&Config::new()).unwrap().topic(&"t".into()).unwrap(), None);
}

#[test]
fn a_pattern_of_topics_has_javas_syntax() {
    let pattern = crate::definition::topic_pattern(r"(?!internal)\Qa.b\E-.*").unwrap();
    assert_eq!(["a.b-1", "axb-1", "xa.b-1"].map(|topic| pattern.matches(topic)), [true, false, false]);
    assert!(crate::definition::topic_pattern("(?P<name>a)b").unwrap().matches("ab"));
    assert!(crate::definition::topic_pattern("(a").is_err());
}

#[test]
fn retries_back_off_until_their_timeout() {
    let keys = connector("errors.retry.timeout=2000 errors.retry.delay.max.ms=700");
    let values: Settings = connector_definition(None, &keys).parse(&keys).unwrap();
    let mut policy = ErrorPolicy::new(TaskId { connector: "c".into(), task: 0 }, &values);
    let rng = &mut Rng::new(1);
    assert!(!policy.retries(at(0), rng, &Error::data("permanent")));
    let attempts = std::iter::successors(Some(at(0)), |now| {
        policy.retries(*now, rng, &Error::retriable("later")).then(|| policy.next_deadline().unwrap())
    });
    let attempts: Vec<_> = attempts.take(9).collect();
    assert_eq!((attempts.len(), attempts[4]), (5, at(2_000)));
    for (pair, (least_ms, most_ms)) in attempts.windows(2).zip([(240, 360), (480, 700), (560, 700)]) {
        assert!((pair[0].after_ms(least_ms)..=pair[0].after_ms(most_ms)).contains(&pair[1]), "{pair:?}");
    }
}
