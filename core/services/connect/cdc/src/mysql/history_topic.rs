//! The topic of the schema history.

use std::fmt::{Debug, Display};

use bytes::Bytes;
use klamm_client::admin::NewTopic;
use klamm_connect_api::{Cx, Error, Input, TaskId};
use klamm_service::state_topic::{
    ClusterAccess, ReadError, SetupError, SetupStep, StateEvent, StateRecord, StateTopic, TopicSetup,
    TopicSpec, WriterConfig,
};
use klamm_service::{DefinedCluster, Definition, Event, Timestamp};
use klamm_wire::Str;

use super::config::HistorySetup;

const ADMIN_TIMEOUT_MS: u32 = 30_000;
const TOPIC_CONFIGS: [(&str, &str); 3] =
    [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];

/// A log that is read once, and then only appended to.
pub(super) trait HistoryTopic: Clone + Debug + Send + 'static {
    /// Takes its share of an input. Returns all records, once.
    fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, Error>;

    /// Only after the records have been returned.
    fn append(&mut self, cx: &mut Cx<'_>, record: Bytes);

    /// Whether every appended record is durable.
    fn is_settled(&self) -> bool;

    fn next_deadline(&self) -> Option<Timestamp>;
}

#[derive(Clone, Debug)]
pub(super) struct KafkaTopic {
    name: Str,
    client_id: Str,
    stage: Stage,
}

/// In this order.
#[derive(Clone, Debug)]
enum Stage {
    Defining(Definition),
    Creating(Box<(ClusterAccess, TopicSetup)>),
    Open(Box<Log>),
}

#[derive(Clone, Debug)]
struct Log {
    topic: StateTopic,
    /// The records that have been read, until they are returned.
    read: Option<Vec<Bytes>>,
    /// Appended records that wait for the running write.
    waiting: Vec<StateRecord>,
}

impl HistoryTopic for KafkaTopic {
    fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, Error> {
        let result = self.advance(cx, input);
        result.map_err(|reason| {
            Error::new(format!("Cannot use the schema history topic {}: {reason}", self.name))
        })
    }

    fn append(&mut self, _: &mut Cx<'_>, record: Bytes) {
        let Stage::Open(log) = &mut self.stage else { panic!("the schema history is not loaded") };
        log.waiting.push(StateRecord { partition: Some(0), key: None, value: Some(record) });
        log.maybe_write();
    }

    fn is_settled(&self) -> bool {
        match &self.stage {
            Stage::Open(log) if log.read.is_none() => log.waiting.is_empty() && log.topic.is_writable(),
            _ => true,
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        match &self.stage {
            Stage::Defining(_) => None,
            Stage::Creating(creating) => creating.1.next_deadline(),
            Stage::Open(log) => log.topic.next_deadline(),
        }
    }
}

impl KafkaTopic {
    pub(super) fn new(cx: &mut Cx<'_>, setup: &HistorySetup, task: &TaskId) -> Self {
        let stage = Stage::Defining(Definition::new(cx, setup.cluster.clone()));
        Self { name: setup.topic.clone(), client_id: format!("{task}-schema-history").into(), stage }
    }

    fn advance(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, String> {
        match &mut self.stage {
            Stage::Defining(definition) => {
                if let Some(cluster) =
                    definition.result(input).transpose().map_err(|error| error.to_string())?
                {
                    self.start_creating(cx, &cluster);
                }
            }
            Stage::Creating(creating) => match creating.1.drive(cx, input) {
                None => {}
                Some(Ok(_)) => {
                    let log = Stage::Open(Box::new(Log::open(cx, &creating.0, &self.name)));
                    if let Stage::Creating(creating) = std::mem::replace(&mut self.stage, log) {
                        creating.1.close(cx);
                    }
                }
                Some(Err(SetupError::Cluster(error))) => {
                    return Err(format!("{error}. Check schema.history.internal.kafka.bootstrap.servers"));
                }
                // An administrator can create it for a client that may not.
                Some(Err(error @ SetupError::Denied(_, SetupStep::Create, _))) => warn(cx, &error),
                Some(Err(error)) if error.is_retriable() => warn(cx, &error),
                Some(Err(error)) => return Err(error.to_string()),
            },
            Stage::Open(log) => return log.drive(cx, input),
        }
        Ok(None)
    }

    fn start_creating(&mut self, cx: &mut Cx<'_>, cluster: &DefinedCluster) {
        let mut access = ClusterAccess::defined(cluster);
        access.config.client_id = self.client_id.clone();
        let topic = NewTopic {
            name: self.name.clone(),
            partitions: 1,
            replication_factor: -1,
            assignments: [].into(),
            configs: TOPIC_CONFIGS.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
        };

        let setup = TopicSetup::new(cx, &access, ADMIN_TIMEOUT_MS, vec![TopicSpec::new(topic)]);
        self.stage = Stage::Creating(Box::new((access, setup)));
    }
}

impl Log {
    fn open(cx: &mut Cx<'_>, access: &ClusterAccess, name: &Str) -> Self {
        // It waits for as long as the cluster is unavailable, like the producer of the task.
        let mut writer = WriterConfig::new(access.clone());
        (writer.producer.max_block_ms, writer.producer.delivery_timeout_ms) = (u32::MAX, u32::MAX);
        // A stale end would hide the last change of a table. Debezium also skips a record without a value.
        writer.barrier = Some(StateRecord::default());

        let mut topic = StateTopic::open(cx, access, name.clone());
        topic.enable_writes(writer);
        Self { topic, read: Some(Vec::new()), waiting: Vec::new() }
    }

    fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, String> {
        self.topic.drive(cx, input);
        if let Some(refusal) = self.topic.take_refusal() {
            return Err(format!("authentication failed: {refusal}"));
        }

        let mut loaded = None;
        while let Some(event) = self.topic.event(cx) {
            match (event, &mut self.read) {
                (StateEvent::Records(records), Some(read)) => {
                    read.extend(records.into_iter().filter_map(|record| record.value));
                }
                (StateEvent::Replaced, Some(read)) => read.clear(),
                (StateEvent::Loaded, Some(_)) => self.topic.claim(cx),
                (StateEvent::ReadBack, Some(_)) => loaded = self.read.take(),
                (StateEvent::Unreadable(error @ ReadError::Topic(_)), _) if !error.is_retriable() => {
                    return Err(error.to_string());
                }
                (StateEvent::Unreadable(error), _) => warn(cx, &error),
                (StateEvent::WriteFailed(failure), _) => return Err(failure.error.to_string()),
                _ => {}
            }
        }
        self.maybe_write();
        Ok(loaded)
    }

    fn maybe_write(&mut self) {
        if self.topic.is_writable() && !self.waiting.is_empty() {
            self.topic.write(std::mem::take(&mut self.waiting));
        }
    }
}

fn warn(cx: &mut Cx<'_>, reason: &dyn Display) {
    cx.observe(Event::warn("cannot read the schema history yet").with("reason", reason.to_string()));
}
