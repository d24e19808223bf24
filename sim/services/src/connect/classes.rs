//! The connector classes of the workload. Their tasks report that they are alive, and with which revision of their configuration.

use std::sync::Arc;

use klamm_connect_api::{
    Catalog, Config, ConfigDef, ConfigKey, ConfigType, Connector, ConnectorClass, ConnectorType, Cx, Error,
    Input, Machine, Task, TaskContext, TaskId,
};
use klamm_service::{Event, Metrics, Timestamp};

use super::sink::TableSink;
use super::source::NumberSource;

pub(super) const STARTED: &str = "a task has started";
pub(super) const ALIVE: &str = "a task is alive";
pub(super) const STOPS: &str = "a task is stopping";
pub(super) const WORKS: &str = "a task handles records";
/// The metric in which a task counts its own records.
pub(super) const HANDLED: &str = "handled_records_total";
pub(super) const PULSE_MS: i64 = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Source,
    Sink,
    /// A source connector that never gives the configurations of its tasks.
    Hung,
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = Catalog::default();
    [Class::Source, Class::Sink, Class::Hung].into_iter().for_each(|class| catalog.add(Arc::new(class)));
    catalog
}

/// A number in a configuration of the workload.
pub(super) fn setting(config: &Config, key: &str) -> i64 {
    config[key].parse().expect("the workload sets numbers")
}

impl ConnectorClass for Class {
    fn name(&self) -> &str {
        match self {
            Self::Source => "NumberSource",
            Self::Sink => "TableSink",
            Self::Hung => "HungSource",
        }
    }

    fn task_class(&self) -> &str {
        self.name()
    }

    fn connector_type(&self) -> ConnectorType {
        if *self == Self::Sink { ConnectorType::Sink } else { ConnectorType::Source }
    }

    fn definition(&self) -> ConfigDef {
        let keys = ["revision", "streams", "records", "gap.ms", "linger.ms"];
        keys.map(|key| ConfigKey::new(key, ConfigType::Long, ""))
            .into_iter()
            .fold(ConfigDef::default(), ConfigDef::key)
    }

    fn supports_exactly_once(&self, _: &Config) -> bool {
        true
    }

    fn defines_transactions(&self, _: &Config) -> bool {
        true
    }

    fn connector(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        let configs = vec![config.clone(); tasks_max as usize];
        Ok(Box::new(Divider((*self != Self::Hung).then_some(configs))))
    }

    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let pulse = Pulse::new(cx, &context);
        Ok(match self {
            Self::Sink => Task::Sink(Box::new(TableSink::new(pulse, &context))),
            _ => Task::Source(Box::new(NumberSource::new(cx, pulse, &context))),
        })
    }
}

#[derive(Clone, Debug)]
struct Divider(Option<Vec<Config>>);

impl Machine for Divider {}

impl Connector for Divider {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        self.0.take()
    }
}

/// The signs of life of one start of a task.
#[derive(Clone, Debug)]
pub(super) struct Pulse {
    id: TaskId,
    revision: i64,
    /// Tells the starts apart.
    pub(super) instance: i64,
    pub(super) next: Timestamp,
    pub(super) records: u64,
}

impl Pulse {
    fn new(cx: &mut Cx<'_>, context: &TaskContext) -> Self {
        let (revision, instance) =
            (setting(&context.config, "revision"), cx.rng.below(1 << 40).cast_signed());
        let pulse = Self { id: context.id.clone(), revision, instance, next: cx.now.monotonic, records: 0 };
        cx.observe(pulse.describe(Event::info(STARTED)));
        pulse
    }

    pub(super) fn on_input(&mut self, cx: &mut Cx<'_>, input: &Input) {
        if matches!(input, Input::Stop) {
            cx.observe(self.describe(Event::debug(STOPS)));
        }
        if self.next <= cx.now.monotonic {
            self.next = cx.now.monotonic.after_ms(PULSE_MS);
            cx.observe(self.describe(Event::debug(ALIVE)));
        }
    }

    pub(super) fn on_records(&self, cx: &mut Cx<'_>) {
        cx.observe(self.describe(Event::debug(WORKS)));
    }

    pub(super) fn metrics(&self, into: &mut Metrics) {
        let labels = [("connector", &*self.id.connector), ("task", &self.id.task.to_string())];
        into.counter(HANDLED, "Records that the task has handled.", &labels, self.records);
    }

    fn describe(&self, event: Event) -> Event {
        event
            .with("task", self.id.to_string())
            .with("revision", self.revision)
            .with("instance", self.instance)
    }
}
