//! The topic of the schema history.

use std::fmt::{Debug, Display};

use bytes::Bytes;
use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId, NewTopic,
};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_client::reader::{ReaderConfig, ReaderOutcome, TopicReader};
use klamm_client::{ClientMachine, ClusterConfig, ErrorClass};
use klamm_connect_api::{Cx, Error, Input, TaskId};
use klamm_service::{Client, DefinedCluster, Definition, Event, Rng, Timestamp};
use klamm_wire::{ErrorCode, Str};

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
    appended: u64,
    stored: u64,
}

/// In this order.
#[derive(Clone, Debug)]
enum Stage {
    Defining(Definition),
    Creating(Box<(DefinedCluster, Client<Admin>)>),
    Reading(Box<(DefinedCluster, Client<TopicReader>)>, Vec<Bytes>),
    Writing(Box<Client<Producer>>),
}

impl HistoryTopic for KafkaTopic {
    fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, Error> {
        let result = self.advance(cx, input);
        result.map_err(|reason| {
            Error::new(format!("Cannot use the schema history topic {}: {reason}", self.name))
        })
    }

    fn append(&mut self, cx: &mut Cx<'_>, record: Bytes) {
        let Stage::Writing(producer) = &mut self.stage else { panic!("the schema history is not loaded") };
        self.appended += 1;
        let record = ProducerRecord {
            topic: self.name.clone(),
            partition: Some(0),
            value: Some(record),
            ..Default::default()
        };
        producer.command(cx, ProducerCommand::Send(RecordId(self.appended), record));
    }

    fn is_settled(&self) -> bool {
        self.stored == self.appended
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        match &self.stage {
            Stage::Defining(_) => None,
            Stage::Creating(it) => it.1.next_deadline(),
            Stage::Reading(it, _) => it.1.next_deadline(),
            Stage::Writing(producer) => producer.next_deadline(),
        }
    }
}

impl KafkaTopic {
    pub(super) fn new(cx: &mut Cx<'_>, setup: &HistorySetup, task: &TaskId) -> Self {
        let stage = Stage::Defining(Definition::new(cx, setup.cluster.clone()));
        Self {
            name: setup.topic.clone(),
            client_id: format!("{task}-schema-history").into(),
            stage,
            appended: 0,
            stored: 0,
        }
    }

    fn advance(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<Option<Vec<Bytes>>, String> {
        match &mut self.stage {
            Stage::Defining(definition) => {
                if let Some(cluster) =
                    definition.result(input).transpose().map_err(|error| error.to_string())?
                {
                    self.start_creating(cx, cluster);
                }
            }
            Stage::Creating(creating) => {
                drive(&mut creating.1, cx, input)?;
                if let Some(AdminOutcome::Done(_, result)) = creating.1.outcome() {
                    let cluster = creating.0.clone();
                    check_creation(result)?;
                    let name = self.name.clone();
                    let reader =
                        self.open(cx, &cluster, |it, rng| TopicReader::new(ReaderConfig::new(it, name), rng));
                    self.enter(cx, Stage::Reading(Box::new((cluster, reader)), Vec::new()));
                }
            }
            Stage::Reading(reading, records) => {
                drive(&mut reading.1, cx, input)?;
                if read(cx, &mut reading.1, records)? {
                    let (cluster, records) = (reading.0.clone(), std::mem::take(records));
                    let producer = self.open(cx, &cluster, producer);
                    self.enter(cx, Stage::Writing(Box::new(producer)));
                    return Ok(Some(records));
                }
            }
            Stage::Writing(producer) => {
                drive(producer, cx, input)?;
                while let Some(outcome) = producer.outcome() {
                    match outcome {
                        ProducerOutcome::Delivered { .. } => self.stored += 1,
                        ProducerOutcome::Failed { reason, .. } => return Err(reason.to_string()),
                        _ => {}
                    }
                }
            }
        }
        Ok(None)
    }

    fn start_creating(&mut self, cx: &mut Cx<'_>, cluster: DefinedCluster) {
        let mut admin = self.open(cx, &cluster, |config, rng| Admin::new(config, ADMIN_TIMEOUT_MS, rng));
        let topic = NewTopic {
            name: self.name.clone(),
            partitions: 1,
            replication_factor: -1,
            assignments: [].into(),
            configs: TOPIC_CONFIGS.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
        };
        admin.command(cx, AdminCommand::Call(CallId(0), AdminCall::CreateTopics(vec![topic], false)));
        self.stage = Stage::Creating(Box::new((cluster, admin)));
    }

    fn open<M: ClientMachine>(
        &self,
        cx: &mut Cx<'_>,
        cluster: &DefinedCluster,
        create: impl FnOnce(ClusterConfig, Rng) -> M,
    ) -> Client<M> {
        let mut client = Client::open_in(cx, cluster, |config, rng| {
            create(
                ClusterConfig {
                    client_id: self.client_id.clone(),
                    allow_auto_create_topics: false,
                    ..config
                },
                rng,
            )
        });
        client.drive(cx, &mut Input::Start);
        client
    }

    fn enter(&mut self, cx: &mut Cx<'_>, stage: Stage) {
        match std::mem::replace(&mut self.stage, stage) {
            Stage::Creating(creating) => creating.1.close(cx),
            Stage::Reading(reading, _) => reading.1.close(cx),
            Stage::Defining(_) | Stage::Writing(_) => {}
        }
    }
}

fn drive<M: ClientMachine>(client: &mut Client<M>, cx: &mut Cx<'_>, input: &mut Input) -> Result<(), String> {
    client.drive(cx, input);
    client.take_refusal().map_or(Ok(()), |error| Err(format!("authentication failed: {error}")))
}

/// A client that may not create topics can use one that exists.
fn check_creation(result: Result<AdminReply, AdminError>) -> Result<(), String> {
    let harmless = [ErrorCode::TOPIC_ALREADY_EXISTS, ErrorCode::TOPIC_AUTHORIZATION_FAILED];
    match result {
        Ok(AdminReply::TopicsCreated(mut topics)) => match topics.pop_first() {
            Some((_, Err(error))) if !harmless.contains(&error.code) => Err(error.to_string()),
            _ => Ok(()),
        },
        Ok(_) => Ok(()),
        Err(error) => Err(format!("{error}. Check schema.history.internal.kafka.bootstrap.servers")),
    }
}

/// Returns whether the topic has been read to its end.
fn read(cx: &mut Cx<'_>, reader: &mut Client<TopicReader>, records: &mut Vec<Bytes>) -> Result<bool, String> {
    let mut warn = |reason: &dyn Display| {
        cx.observe(Event::warn("cannot read the schema history yet").with("reason", reason.to_string()));
    };
    while let Some(outcome) = reader.outcome() {
        match outcome {
            ReaderOutcome::Records(read) => {
                records.extend(read.into_iter().filter_map(|record| record.value))
            }
            ReaderOutcome::Loaded => return Ok(true),
            ReaderOutcome::Reset => records.clear(),
            ReaderOutcome::Unavailable(code) if ErrorClass::of(code).is_retriable() => warn(&code),
            ReaderOutcome::Unavailable(code) => return Err(code.to_string()),
            ReaderOutcome::Error(error) => warn(&error),
            _ => {}
        }
    }
    Ok(false)
}

/// It waits for as long as the cluster is unavailable, like the producer of the task.
fn producer(cluster: ClusterConfig, rng: Rng) -> Producer {
    let config = ProducerConfig {
        cluster,
        max_block_ms: u32::MAX,
        delivery_timeout_ms: u32::MAX,
        ..Default::default()
    };
    Producer::new(config, rng)
}
