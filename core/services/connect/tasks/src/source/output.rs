//! From a polled record to the producer: transforms, converters and topic creation.

use std::collections::{BTreeMap, VecDeque};
use std::task::Poll;

use klamm_client::producer::{
    BatchReport, BorrowedRecord, ExtendedProducer, ProducerCommand, ProducerRecord, RecordId, SendError,
    TopicHandle,
};
use klamm_connect_api::{Cx, Error, Input, Position, Record, SourceRecord, Written};
use klamm_connect_transforms::{Chain, Converters};
use klamm_service::{Client, Metrics, Timestamp, earliest};
use klamm_wire::{ErrorCode, Str};

use super::ledger::{Fate, Ledger};
use crate::clients::{Endpoint, check_authentication};
use crate::errors::{ErrorPolicy, Problem};
use crate::flaw::Flaw;
use crate::job::{AT_ONCE, Launch, Outbox, RECORDS_PER_TURN, TopicUse};
use crate::offsets::encode_position;
use crate::topics::{CreationRules, TopicCreator};

/// The id of offsets, and of the other records of a commit.
const OF_COMMIT: RecordId = RecordId(u64::MAX);

/// The result of an attempt to send a record.
enum Attempt {
    Sent,
    /// An input has to come first.
    Waiting,
    Failed(Problem),
}

#[derive(Clone, Debug)]
pub(super) struct Output {
    pub(super) producer: Client<ExtendedProducer>,
    pub(super) ledger: Ledger,
    chain: Chain,
    converters: Converters,
    errors: ErrorPolicy,
    polled: VecDeque<SourceRecord>,
    /// A record that is transformed, and waits for a converter, a retry, its topic or room in the producer.
    waiting: Option<SourceRecord>,
    /// The records of a commit that the producer had no room for.
    unsent: VecDeque<ProducerRecord>,
    /// The records of a commit that are not acknowledged, including those.
    committing: usize,
    rules: CreationRules,
    admin: (Endpoint, String),
    creator: Option<TopicCreator>,
    topics: BTreeMap<Str, TopicHandle>,
    /// The topic of the last record of this turn.
    last_topic: Option<(Str, TopicHandle)>,
    used: TopicUse,
    /// The worker's offsets topic, which the producer may write to, but not the connector.
    reserved: Option<Str>,
    is_transactional: bool,
    flaw: Option<Flaw>,
    polled_count: u64,
    written_count: u64,
}

impl Output {
    pub(super) fn new(
        launch: &Launch,
        producer: Client<ExtendedProducer>,
        admin: Endpoint,
    ) -> Result<Self, Error> {
        let Launch { settings, connector, id, values, .. } = launch;
        Ok(Self {
            producer,
            ledger: Ledger::default(),
            chain: Chain::new(connector)?,
            converters: Converters::new(&settings.properties, connector)?,
            errors: ErrorPolicy::new(id.clone(), values),
            polled: VecDeque::new(),
            waiting: None,
            unsent: VecDeque::new(),
            committing: 0,
            rules: if settings.creates_topics {
                CreationRules::new(connector)?
            } else {
                CreationRules::default()
            },
            admin: (admin, format!("connector-adminclient-{id}")),
            creator: None,
            topics: BTreeMap::new(),
            last_topic: None,
            used: TopicUse::default(),
            reserved: crate::ownership::offsets_topic(settings).filter(|_| settings.reserves_state),
            is_transactional: settings.is_exactly_once(),
            flaw: settings.flaw,
            polled_count: 0,
            written_count: 0,
        })
    }

    /// Takes its share of an input. The caller takes the producer's outcomes.
    pub(super) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Result<(), Error> {
        self.errors.on_time(cx.now.monotonic);
        self.producer.drive(cx, input);
        if self.converters.handle(cx, input) {
            *input = Input::Wake;
        }
        TopicCreator::drive(&mut self.creator, cx, input)?;
        check_authentication(&mut self.producer)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([
            self.producer.next_deadline(),
            self.converters.next_deadline(),
            self.errors.next_deadline(),
            TopicCreator::next_deadline(&self.creator),
        ])
    }

    /// When [`Output::send`] can continue without another input.
    pub(super) fn next_turn(&self) -> Option<Timestamp> {
        (self.waiting.is_none() && !self.polled.is_empty()).then_some(AT_ONCE)
    }

    /// Whether every polled record is in the ledger.
    pub(super) fn is_drained(&self) -> bool {
        self.polled.is_empty() && self.waiting.is_none()
    }

    /// Lets `poll` append records. Returns whether it did.
    pub(super) fn refill(
        &mut self,
        poll: impl FnOnce(&mut Vec<SourceRecord>) -> Result<(), Error>,
    ) -> Result<bool, Error> {
        assert!(self.is_drained(), "a task is polled before its last records are sent");
        let mut records = Vec::from(std::mem::take(&mut self.polled));
        poll(&mut records)?;
        self.polled_count += records.iter().filter(|it| !it.is_offset_only).count() as u64;
        self.polled = records.into();
        Ok(!self.polled.is_empty())
    }

    /// Drops the records that are not in the ledger. No later record may follow them.
    pub(super) fn discard(&mut self) {
        self.polled.clear();
        self.waiting = None;
        self.errors.reset();
    }

    /// Sends polled records, in order, until one has to wait.
    pub(super) fn send(&mut self, cx: &mut Cx<'_>, outbox: &mut Outbox<'_>) -> Result<(), Error> {
        self.last_topic = None;
        if self.creator.is_some() || self.errors.next_deadline().is_some() {
            return Ok(());
        }
        for _ in 0..RECORDS_PER_TURN {
            let source = match self.waiting.take() {
                Some(source) => source,
                None => {
                    let Some(source) = self.polled.pop_front() else { break };
                    let Some(source) = self.transform(cx, source)? else { continue };
                    source
                }
            };
            let fate = match self.attempt(cx, outbox, &source.record)? {
                Attempt::Sent if Flaw::CommitsUnacknowledged.is_on(self.flaw) => Fate::Skipped,
                Attempt::Sent => Fate::InFlight,
                Attempt::Failed(problem)
                    if !self.errors.retries(cx.now.monotonic, cx.rng, &problem.error) =>
                {
                    self.errors.give_up(cx, &problem, || describe(&source.partition, &source.offset))?;
                    Fate::Skipped
                }
                Attempt::Waiting | Attempt::Failed(_) => {
                    self.waiting = Some(source);
                    break;
                }
            };
            self.errors.reset();
            self.ledger.push(source.partition, source.offset, fate);
        }
        Ok(())
    }

    /// Queues the records of a commit.
    pub(super) fn commit_with(&mut self, records: impl IntoIterator<Item = ProducerRecord>) {
        let before = self.unsent.len();
        self.unsent.extend(records);
        self.committing += self.unsent.len() - before;
    }

    /// Hands the records of a commit to the producer. Returns whether it has taken all.
    pub(super) fn send_commit(&mut self, cx: &mut Cx<'_>) -> Result<bool, Error> {
        while let Some(record) = self.unsent.front() {
            let appended = self.producer.with(cx, |producer, now, _| {
                let topic = producer.topic(&record.topic);
                producer.append(now, topic, OF_COMMIT, &record.into())
            });
            match appended {
                Ok(_) => _ = self.unsent.pop_front(),
                Err(SendError::BufferFull) => return Ok(false),
                Err(reason) => return Err(send_failure(&record.topic, reason)),
            }
        }
        Ok(true)
    }

    /// Whether the records of the commit are acknowledged.
    pub(super) fn is_commit_stored(&self) -> bool {
        self.committing == 0
    }

    pub(super) fn command(&mut self, cx: &mut Cx<'_>, command: ProducerCommand) {
        self.producer.command(cx, command.into());
    }

    pub(super) fn on_batch(&mut self, cx: &mut Cx<'_>, batch: &BatchReport) -> Result<(), Error> {
        for (index, record) in batch.records.iter().enumerate() {
            let fate = match batch.result {
                Ok(_) if record.id == OF_COMMIT => {
                    self.committing -= 1;
                    continue;
                }
                Ok(written) => {
                    self.written_count += 1;
                    let offset = written.base_offset.map_or(-1, |base| base + index as i64);
                    Fate::Written(Written {
                        topic: batch.topic.clone(),
                        partition: batch.partition.unwrap_or(-1),
                        offset,
                    })
                }
                Err(error) => {
                    let position = self.ledger.position(record.id);
                    let (partition, offset) =
                        position.ok_or_else(|| send_failure(&batch.topic, error.reason))?;
                    let problem = self.refusal(&batch.topic, error.reason)?;
                    self.errors.give_up(cx, &problem, || describe(partition, offset))?;
                    Fate::Skipped
                }
            };
            self.ledger.settle(record.id, fate);
        }
        Ok(())
    }

    pub(super) fn metrics(&self, labels: &[(&str, &str)], into: &mut Metrics) {
        let active = self.polled.len() + usize::from(self.waiting.is_some()) + self.ledger.unstored();
        into.counter(
            "kafka_connect_source_task_source_record_poll_total",
            "Records polled",
            labels,
            self.polled_count,
        );
        into.counter(
            "kafka_connect_source_task_source_record_write_total",
            "Records written to Kafka",
            labels,
            self.written_count,
        );
        into.gauge(
            "kafka_connect_source_task_source_record_active_count",
            "Records polled and not yet written",
            labels,
            active as f64,
        );
        self.errors.metrics(labels, into);
        crate::clients::producer_metrics(&self.producer, labels, into);
    }

    /// `None` if the record has been filtered out or skipped.
    fn transform(&mut self, cx: &mut Cx<'_>, source: SourceRecord) -> Result<Option<SourceRecord>, Error> {
        if source.is_offset_only {
            self.ledger.push(source.partition, source.offset, Fate::Skipped);
            return Ok(None);
        }
        if self.chain.is_empty() {
            return Ok(Some(source));
        }
        let SourceRecord { record, partition, offset, .. } = source;
        match self.chain.apply(record, None) {
            Ok(Some(record)) => return Ok(Some(SourceRecord::new(record, partition, offset))),
            Ok(None) => {}
            Err(failure) => self.errors.give_up(cx, &failure.into(), || describe(&partition, &offset))?,
        }
        self.ledger.push(partition, offset, Fate::Skipped);
        Ok(None)
    }

    fn attempt(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        record: &Record,
    ) -> Result<Attempt, Error> {
        let encoded = match self.converters.encode(cx, record) {
            Ok(Poll::Ready(encoded)) => encoded,
            Ok(Poll::Pending) => return Ok(Attempt::Waiting),
            Err(failure) => return Ok(Attempt::Failed(failure.into())),
        };
        let Some(topic) = self.topic(cx, outbox, &record.topic)? else { return Ok(Attempt::Waiting) };
        let mut borrowed = BorrowedRecord::new(encoded.key.as_deref(), encoded.value.as_deref());
        borrowed.partition = record.partition;
        borrowed.timestamp_ms = record.timestamp.filter(|timestamp| *timestamp != -1);
        borrowed.headers = &encoded.headers;
        let id = self.ledger.next_id();
        let appended = match borrowed.timestamp_ms {
            Some(..0) => Err(SendError::Refused(ErrorCode::INVALID_TIMESTAMP)),
            _ => self.producer.with(cx, |producer, now, _| producer.append(now, topic, id, &borrowed)),
        };
        match appended {
            Ok(_) => Ok(Attempt::Sent),
            Err(SendError::BufferFull) => Ok(Attempt::Waiting),
            Err(reason) => self.refusal(&record.topic, reason).map(Attempt::Failed),
        }
    }

    /// `None` while the topic is being created.
    fn topic(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        name: &Str,
    ) -> Result<Option<TopicHandle>, Error> {
        if let Some((_, handle)) = self.last_topic.as_ref().filter(|(last, _)| last == name) {
            return Ok(Some(*handle));
        }
        self.used.note(cx.now.monotonic, outbox, name);
        if self.reserved.as_ref() == Some(name) {
            return Err(Error::new(format!("topic:{name} is reserved for the service itself")));
        }
        let known = self.topics.get(name).copied();
        let handle = known.unwrap_or_else(|| self.producer.with(cx, |producer, _, _| producer.topic(name)));
        if known.is_none() {
            self.topics.insert(name.clone(), handle);
            if let Some(topic) = self.rules.topic(name)? {
                self.creator = Some(TopicCreator::new(cx, &self.admin.0, &self.admin.1, topic)?);
                return Ok(None);
            }
        }
        self.last_topic = Some((name.clone(), handle));
        Ok(Some(handle))
    }

    /// The problem of a record that Kafka cannot take. Any other failure, and any within a transaction, fails the task whatever the
    /// tolerance: it would skip good records.
    fn refusal(&self, topic: &str, reason: SendError) -> Result<Problem, Error> {
        let is_own_fault = matches!(
            reason,
            SendError::RecordTooLarge
                | SendError::NoSuchPartition
                | SendError::Refused(
                    ErrorCode::MESSAGE_TOO_LARGE
                        | ErrorCode::INVALID_RECORD
                        | ErrorCode::INVALID_TIMESTAMP
                        | ErrorCode::INVALID_TOPIC_EXCEPTION
                )
        );
        let error = send_failure(topic, reason);
        if !is_own_fault || self.is_transactional {
            return Err(error);
        }
        Ok(Problem {
            stage: "KAFKA_PRODUCE",
            class: "org.apache.kafka.clients.producer.KafkaProducer".into(),
            error,
        })
    }
}

fn send_failure(topic: &str, reason: SendError) -> Error {
    Error::new(format!("Cannot write to the topic {topic}: {reason}"))
}

fn describe(partition: &Position, offset: &Position) -> String {
    let [partition, offset] =
        [partition, offset].map(|it| String::from_utf8_lossy(&encode_position(it)).into_owned());
    format!("of source partition {partition} with offset {offset}")
}
