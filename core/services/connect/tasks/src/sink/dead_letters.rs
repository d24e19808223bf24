//! The dead-letter queue of a sink task.

use std::collections::{BTreeMap, VecDeque};

use klamm_client::admin::NewTopic;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::producer::{
    ExtendedProducer, Header, ProducerCommand, ProducerEvent, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_common::types::TopicPartition;
use klamm_connect_api::{Cx, Error, Input, TaskId};
use klamm_service::{Client, Metrics, Timestamp, earliest};
use klamm_wire::Str;

use super::positions::Positions;
use crate::clients::{self, Endpoints, Role, check_authentication, patient_producer};
use crate::definition::DEAD_LETTER_TOPIC;
use crate::errors::Problem;
use crate::flaw::Flaw;
use crate::job::Launch;
use crate::topics::TopicCreator;

/// No more records are processed while this many dead letters are not acknowledged.
const UNACKNOWLEDGED_MAX: usize = 1_000;

#[derive(Clone, Debug)]
pub(super) struct DeadLetters {
    id: TaskId,
    topic: Str,
    has_context: bool,
    creator: Option<TopicCreator>,
    producer: Client<ExtendedProducer>,
    /// Those that the producer has no room for.
    unsent: VecDeque<(RecordId, ProducerRecord)>,
    /// The origins of all that are not acknowledged.
    origins: BTreeMap<RecordId, (TopicPartition, i64)>,
    count: u64,
    failures: u64,
    flaw: Option<Flaw>,
}

impl DeadLetters {
    /// `None` if the connector has no dead-letter topic.
    pub(super) fn open(
        cx: &mut Cx<'_>,
        launch: &Launch,
        endpoints: &Endpoints,
    ) -> Result<Option<Self>, Error> {
        let Launch { id, values, .. } = launch;
        let Some(name) = values.text(DEAD_LETTER_TOPIC).filter(|name| !name.is_empty()) else {
            return Ok(None);
        };
        let topic = NewTopic {
            name: name.into(),
            partitions: 1,
            replication_factor: values
                .integer("errors.deadletterqueue.topic.replication.factor")
                .unwrap_or(-1) as i16,
            assignments: [].into(),
            configs: [].into(),
        };
        let (admin, producer) = (endpoints.of(Role::Admin), endpoints.of(Role::Producer));
        Ok(Some(Self {
            id: id.clone(),
            topic: name.into(),
            has_context: values.boolean("errors.deadletterqueue.context.headers.enable"),
            creator: Some(TopicCreator::new(cx, admin, &format!("connector-dlq-adminclient-{id}"), topic)?),
            producer: producer.producer(cx, &format!("connector-dlq-producer-{id}"), patient_producer())?,
            unsent: VecDeque::new(),
            origins: BTreeMap::new(),
            count: 0,
            failures: 0,
            flaw: launch.settings.flaw,
        }))
    }

    pub(super) fn has_room(&self) -> bool {
        self.creator.is_none() && self.unsent.is_empty() && self.origins.len() < UNACKNOWLEDGED_MAX
    }

    pub(super) fn is_empty(&self) -> bool {
        self.origins.is_empty()
    }

    /// Writes the original bytes of a record. No commit passes it until that is acknowledged.
    pub(super) fn send(
        &mut self,
        cx: &mut Cx<'_>,
        positions: &mut Positions,
        record: ConsumerRecord,
        problem: &Problem,
    ) {
        let context = self.has_context.then(|| self.context(&record, problem));
        let ConsumerRecord { partition, offset, timestamp_ms, key, value, mut headers, .. } = record;
        headers.extend(context.into_iter().flatten());
        let timestamp_ms = Some(timestamp_ms).filter(|timestamp| *timestamp >= 0);
        let letter =
            ProducerRecord { topic: self.topic.clone(), partition: None, timestamp_ms, key, value, headers };
        if !Flaw::DeadLetterNotAwaited.is_on(self.flaw) {
            positions.hold(&partition, offset);
        }
        self.count += 1;
        self.origins.insert(RecordId(self.count), (partition, offset));
        self.unsent.push_back((RecordId(self.count), letter));
        self.send_queued(cx);
    }

    /// Takes its share of an input. A dead letter that cannot be written is an error, because its record would be lost.
    pub(super) fn drive(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut Input,
        positions: &mut Positions,
    ) -> Result<(), Error> {
        TopicCreator::drive(&mut self.creator, cx, input)?;
        self.producer.drive(cx, input);
        while let Some(event) = self.producer.outcome() {
            let (id, failure) = match event {
                ProducerEvent::Outcome(ProducerOutcome::Delivered { record, .. }) => (record, None),
                ProducerEvent::Outcome(ProducerOutcome::Failed { record, reason, .. }) => {
                    (record, Some(reason))
                }
                _ => continue,
            };
            let (name, offset) = self.origins.remove(&id).expect("a record has one outcome");
            let Some(reason) = failure else {
                positions.on_dead_letter_stored(&name, offset);
                continue;
            };
            self.failures += 1;
            let (position, topic) = (super::describe(&name, offset), &self.topic);
            return Err(Error::new(format!(
                "Cannot write the record {position} to the dead-letter topic {topic}: {reason}"
            )));
        }
        self.send_queued(cx);
        check_authentication(&mut self.producer)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.producer.next_deadline(), TopicCreator::next_deadline(&self.creator)])
    }

    pub(super) fn metrics(&self, labels: &[(&str, &str)], into: &mut Metrics) {
        into.counter(
            "kafka_connect_task_error_deadletterqueue_produce_requests",
            "Dead letters sent",
            labels,
            self.count,
        );
        into.counter(
            "kafka_connect_task_error_deadletterqueue_produce_failures",
            "Dead letters that Kafka refused",
            labels,
            self.failures,
        );
        clients::producer_metrics(&self.producer, labels, into);
    }

    fn send_queued(&mut self, cx: &mut Cx<'_>) {
        while let Some((_, letter)) = self.unsent.front() {
            // A record that does not fit into an empty buffer has to fail.
            if !self.producer.machine().has_room(letter) && self.origins.len() > self.unsent.len() {
                return;
            }
            let (id, letter) = self.unsent.pop_front().expect("there is a first one");
            self.producer.command(cx, ProducerCommand::Send(id, letter).into());
        }
    }

    fn context(&self, record: &ConsumerRecord, problem: &Problem) -> [Header; 10] {
        let Problem { stage, class, error } = problem;
        let values = [
            ("topic", record.partition.topic.to_string()),
            ("partition", record.partition.partition.to_string()),
            ("offset", record.offset.to_string()),
            ("connector.name", self.id.connector.to_string()),
            ("task.id", self.id.task.to_string()),
            ("stage", (*stage).to_owned()),
            ("class.name", class.clone()),
            ("exception.class.name", error.class.to_owned()),
            ("exception.message", error.message.clone()),
            ("exception.stacktrace", format!("{}: {}\n", error.class, error.message)),
        ];
        values.map(|(name, value)| (format!("__connect.errors.{name}").into(), Some(value.into())))
    }
}
