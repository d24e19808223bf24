//! The traits of a connector and its tasks.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::sync::Arc;

use dyn_clone::DynClone;
use klamm_client::producer::ProducerRecord;
use klamm_service::{Metrics, Timestamp};
use klamm_wire::Str;
use serde::{Deserialize, Serialize};

use crate::call::{Cx, Input};
use crate::config::{Config, ConfigDef, ConfigError};
use crate::error::Error;
use crate::record::{Position, SinkRecord, SourceOffsets, SourceRecord};
use crate::remote::Probe;

/// The direction of a connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConnectorType {
    /// Writes to Kafka.
    Source,
    /// Reads from Kafka.
    Sink,
}

/// One task of a connector.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TaskId {
    /// The connector's name.
    pub connector: Str,
    /// The task's number, from 0.
    pub task: u32,
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.connector, self.task)
    }
}

/// What the worker's configuration allows connectors to use. The REST API cannot change it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Access {
    /// The absolute paths of the directories in which connectors may read and write files.
    pub directories: Vec<String>,
}

/// A value of `connector.class`.
pub trait ConnectorClass: Debug + Send + Sync {
    /// The full name of the class. A configuration may leave out the package, and the suffix `Connector`.
    fn name(&self) -> &str;

    /// The value of `task.class` in stored task configurations, which a Java worker loads after a hand-back.
    fn task_class(&self) -> &str;

    /// The direction.
    fn connector_type(&self) -> ConnectorType;

    /// The keys of this class, without those that all connectors have.
    fn definition(&self) -> ConfigDef;

    /// Whether an undefined key has an effect, such as one that is passed on to a client.
    fn accepts(&self, _key: &str) -> bool {
        false
    }

    /// Problems that the definition cannot express.
    fn check(&self, _config: &Config, _access: &Access) -> Vec<ConfigError> {
        Vec::new()
    }

    /// Problems that only the external system can reveal. The worker asks for a configuration that has no other problem.
    fn probe(&self, _config: &Config, _access: &Access) -> Option<Box<dyn Probe>> {
        None
    }

    /// Warnings about keys that are accepted but deserve attention, such as renamed ones.
    fn warnings(&self, _config: &Config) -> Vec<ConfigError> {
        Vec::new()
    }

    /// Whether a source with this configuration can deliver exactly once.
    fn supports_exactly_once(&self, _config: &Config) -> bool {
        false
    }

    /// Whether the tasks of a source can end transactions, for `transaction.boundary=connector`.
    fn defines_transactions(&self, _config: &Config) -> bool {
        false
    }

    /// Checks a source offset that an operator sets through the REST API. `None` removes the offset.
    fn check_offset(&self, _partition: &Position, _offset: Option<&Position>) -> Result<(), Error> {
        Ok(())
    }

    /// Creates the connector, which runs on one worker and divides the work between at most `tasks_max` tasks.
    fn connector(
        &self,
        cx: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error>;

    /// The same for a connector that needs files itself, such as for TLS. The worker calls this one.
    fn connector_with_access(
        &self,
        cx: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
        _access: &Access,
    ) -> Result<Box<dyn Connector>, Error> {
        self.connector(cx, config, tasks_max)
    }

    /// Creates a task.
    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error>;
}

/// The connector classes of a worker.
#[derive(Clone, Debug, Default)]
pub struct Catalog(Vec<Arc<dyn ConnectorClass>>);

impl Catalog {
    /// Adds a class.
    pub fn add(&mut self, class: Arc<dyn ConnectorClass>) {
        self.0.push(class);
    }

    /// All classes.
    pub fn classes(&self) -> &[Arc<dyn ConnectorClass>] {
        &self.0
    }

    /// The class with this full name, or else the first with this short name.
    pub fn find(&self, name: &str) -> Option<&Arc<dyn ConnectorClass>> {
        let is_alias = |class: &&Arc<dyn ConnectorClass>| {
            let short = class.name().rsplit('.').next().unwrap_or_default();
            short == name || short.strip_suffix("Connector") == Some(name)
        };
        self.0.iter().find(|class| class.name() == name).or_else(|| self.0.iter().find(is_alias))
    }
}

/// What connectors and tasks have in common.
///
/// The first input is `Start`. After it a machine gets `Wake`, and the inputs of the Kafka clients, calls and HTTP requests that
/// it has opened. `Stop` asks it to release its resources. When it has stopped or failed, the worker closes what is still open.
/// A machine never calls `halt` or `message`.
pub trait Machine: DynClone + Debug + Send {
    /// Handles an input. An error fails the connector or task.
    fn handle(&mut self, _cx: &mut Cx<'_>, _input: Input) -> Result<(), Error> {
        Ok(())
    }

    /// When to deliver `Wake`.
    fn next_deadline(&self) -> Option<Timestamp> {
        None
    }

    /// After `Stop`: whether the machine is done. The worker waits at most `task.shutdown.graceful.timeout.ms`.
    fn has_stopped(&self) -> bool {
        true
    }

    /// Reports the connector's own metrics.
    fn metrics(&self, _into: &mut Metrics) {}
}

/// A running connector.
pub trait Connector: Machine {
    /// The configurations of the tasks, if they are new since the last call. The worker calls it after each input.
    fn take_task_configs(&mut self) -> Option<Vec<Config>>;
}

/// What a task starts with.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TaskContext {
    /// The task.
    pub id: TaskId,
    /// Its configuration, with config providers resolved.
    pub config: Config,
    /// For a source: the committed offsets of the whole connector.
    pub offsets: SourceOffsets,
    /// For a source: whether records and offsets are written in one transaction.
    pub is_exactly_once: bool,
    /// What the task may use.
    pub access: Access,
}

impl TaskContext {
    /// The context of a task without offsets, transactions and access to files.
    pub fn new(id: TaskId, config: Config) -> Self {
        Self {
            id,
            config,
            offsets: SourceOffsets::default(),
            is_exactly_once: false,
            access: Access::default(),
        }
    }
}

/// A running task.
#[derive(Clone, Debug)]
pub enum Task {
    /// Of a source connector.
    Source(Box<dyn SourceTask>),
    /// Of a sink connector.
    Sink(Box<dyn SinkTask>),
}

/// Where a source record was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// The topic.
    pub topic: Str,
    /// The partition.
    pub partition: i32,
    /// The offset, or -1 if the broker has not given one.
    pub offset: i64,
}

/// A task that produces records.
///
/// Without transactions, the records that a task has given before it failed are still committed. `stored`, `acknowledged` and
/// `before_commit` may therefore follow its `Stop`.
pub trait SourceTask: Machine {
    /// Appends the records that are ready. The worker calls it after each input while it has room, and again as soon as it has room
    /// if the last call gave records. A task reads ahead only a bounded amount, which makes this its backpressure.
    /// After a retriable error the worker polls again a second later.
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error>;

    /// With `transaction.boundary=connector`: whether the transaction ends after the records of the last poll.
    fn ends_transaction(&mut self) -> bool {
        false
    }

    /// Called once for each record, in the order of polling, when the broker has stored it: under exactly-once, before its transaction
    /// commits. `written` is `None` for a record that was filtered or skipped. A task ends when one of its transactions is aborted.
    fn stored(&mut self, _written: Option<&Written>) {}

    /// Called at each commit, after [`SourceTask::stored`] for exactly the records that it covers. The appended records are written
    /// as they are, without transforms, converters or topic creation: in the same transaction, or else before the offsets.
    fn before_commit(&mut self, _cx: &mut Cx<'_>, _into: &mut Vec<ProducerRecord>) {}

    /// Called once for each record, in the order of polling, when Kafka has acknowledged it or its transaction has committed.
    /// `written` is `None` for a record that was filtered or skipped.
    fn acknowledged(&mut self, _partition: &Arc<Position>, _offset: &Position, _written: Option<Written>) {}

    /// The offsets of all acknowledged records are committed.
    fn committed(&mut self, _cx: &mut Cx<'_>) -> Result<(), Error> {
        Ok(())
    }
}

/// What a sink task has done since the worker last asked.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct SinkProgress {
    /// By topic and partition: every record below this offset is durable in the external system, or rejected.
    pub durable: BTreeMap<(Str, i32), i64>,
    /// Topic, partition and offset of records that the external system has refused. `errors.tolerance` applies to them.
    pub rejected: Vec<(Str, i32, i64, Error)>,
}

/// A task that consumes records.
pub trait SinkTask: Machine {
    /// Whether the task can take more records. Until it can, the worker keeps them, and stops fetching.
    fn is_ready(&self) -> bool;

    /// Takes records, in order per partition.
    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error>;

    /// Asks the task to make all records durable soon: before a commit, a revocation or a stop.
    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error>;

    /// Whether the commits at `offset.flush.interval.ms` begin with a flush. Otherwise they cover what is durable by then.
    fn flushes_at_interval(&self) -> bool {
        true
    }

    /// Reports progress. The worker calls it after each other method, and commits only durable offsets.
    fn progress(&mut self, into: &mut SinkProgress);

    /// These partitions now belong to another task. Records of them that are not durable will be delivered there. The task
    /// reports no more progress for the records that it has taken from them so far.
    fn revoked(&mut self, _cx: &mut Cx<'_>, _partitions: &[(Str, i32)]) -> Result<(), Error> {
        Ok(())
    }
}

dyn_clone::clone_trait_object!(Connector);
dyn_clone::clone_trait_object!(SourceTask);
dyn_clone::clone_trait_object!(SinkTask);
