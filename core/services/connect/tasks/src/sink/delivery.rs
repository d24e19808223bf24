//! From a consumed record to the task: converters, transforms, and what becomes of bad records.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::task::Poll;

use klamm_client::consumer::{Consumer, ConsumerRecord};
use klamm_common::types::TopicPartition;
use klamm_connect_api::{Cx, Error, Input, Record, SinkProgress, SinkRecord, SinkTask, Task};
use klamm_connect_transforms::{Chain, Converters, Failure, record_bytes};
use klamm_service::{Metrics, Timestamp, earliest};
use klamm_wire::{Str, Uuid};

use super::dead_letters::DeadLetters;
use super::describe;
use super::positions::Positions;
use crate::budget::Budget;
use crate::clients::Endpoints;
use crate::errors::{ErrorPolicy, Problem};

use crate::job::{AT_ONCE, Guest, Launch, Outbox, RECORDS_PER_TURN, TopicUse};

#[derive(Clone, Debug)]
pub(super) struct Delivery {
    pub(super) task: Guest<Box<dyn SinkTask>>,
    pub(super) positions: Positions,
    task_class: String,
    converters: Converters,
    chain: Chain,
    errors: ErrorPolicy,
    dead_letters: Option<DeadLetters>,
    /// Consumed records that are not processed.
    inbox: VecDeque<ConsumerRecord>,
    /// The first of them waits for a converter or a retry.
    is_waiting: bool,
    topic_ids: BTreeMap<Str, Uuid>,
    used: TopicUse,
    budget: Budget,

    read_count: u64,
    sent_count: u64,
}

impl Delivery {
    pub(super) fn new(cx: &mut Cx<'_>, launch: &Launch, endpoints: &Endpoints) -> Result<Self, Error> {
        let Launch { settings, connector, id, values, class, .. } = launch;
        let (converters, chain) = (Converters::new(&settings.properties, connector)?, Chain::new(connector)?);
        let dead_letters = DeadLetters::open(cx, launch, endpoints)?;
        let Task::Sink(task) = class.task(cx, launch.context())? else {
            return Err(Error::new("The sink connector has created a source task"));
        };
        Ok(Self {
            task: Guest::new(task),
            positions: Positions::new(dead_letters.is_some(), settings.flaw),
            task_class: class.task_class().into(),
            converters,
            chain,
            errors: ErrorPolicy::new(id.clone(), values),
            dead_letters,
            inbox: VecDeque::new(),
            is_waiting: false,
            topic_ids: BTreeMap::new(),
            used: TopicUse::default(),
            budget: settings.budget,

            read_count: 0,
            sent_count: 0,
        })
    }

    /// Handles an input that is not for the consumer.
    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.errors.on_time(cx.now.monotonic);
        if let Some(dead_letters) = &mut self.dead_letters {
            dead_letters.drive(cx, &mut input, &mut self.positions)?;
        }
        if !self.converters.handle(cx, &input) {
            self.task.deliver(cx, input)?;
        }
        self.take_progress(cx)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let dead_letters = self.dead_letters.as_ref().and_then(DeadLetters::next_deadline);
        earliest([
            self.task.next_deadline(),
            self.converters.next_deadline(),
            self.errors.next_deadline(),
            dead_letters,
        ])
    }

    /// When [`Delivery::put`] can continue without another input.
    pub(super) fn next_turn(&self) -> Option<Timestamp> {
        (!self.is_waiting && self.can_put()).then_some(AT_ONCE)
    }

    pub(super) fn is_drained(&self) -> bool {
        self.inbox.is_empty()
    }

    /// Whether the originals that are kept for dead letters have used up the budget. Only a flush releases them.
    pub(super) fn needs_flush(&self) -> bool {
        self.positions.original_bytes() >= self.budget.task_bytes
    }

    pub(super) fn has_dead_letters_in_flight(&self) -> bool {
        self.dead_letters.as_ref().is_some_and(|it| !it.is_empty())
    }

    pub(super) fn receive(&mut self, now: Timestamp, outbox: &mut Outbox<'_>, records: Vec<ConsumerRecord>) {
        for same_topic in records.chunk_by(|a, b| a.partition.topic == b.partition.topic) {
            self.used.note(now, outbox, &same_topic[0].partition.topic);
        }
        self.read_count += records.len() as u64;
        self.inbox.extend(records);
    }

    pub(super) fn note_topic_ids(&mut self, consumer: &Consumer, records: &[ConsumerRecord]) {
        if self.inbox.is_empty() {
            self.topic_ids.clear();
        }
        for same_topic in records.chunk_by(|one, next| one.partition.topic == next.partition.topic) {
            let name = &same_topic[0].partition.topic;
            let id = consumer
                .metadata()
                .topics
                .get(name)
                .map(|topic| topic.topic_id)
                .filter(|id| *id != Uuid::default());
            self.topic_ids.extend(id.map(|id| (name.clone(), id)));
        }
    }

    /// Drops the records of these partitions that are not processed.
    pub(super) fn discard(&mut self, partitions: &[TopicPartition]) {
        let partitions: BTreeSet<_> = partitions.iter().collect();
        if self.inbox.front().is_some_and(|first| partitions.contains(&first.partition)) {
            self.errors.reset();
            self.is_waiting = false;
        }
        self.inbox.retain(|record| !partitions.contains(&record.partition));
    }

    /// These partitions belong to another task now.
    pub(super) fn release(&mut self, cx: &mut Cx<'_>, partitions: &[TopicPartition]) -> Result<(), Error> {
        self.discard(partitions);
        self.positions.release(partitions);
        let names: Vec<(Str, i32)> = partitions.iter().map(|it| (it.topic.clone(), it.partition)).collect();
        self.task.call(cx, |task, cx| task.revoked(cx, &names))?;
        self.take_progress(cx)
    }

    pub(super) fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        self.positions.begin_flush();
        self.task.call(cx, |task, cx| task.flush(cx))?;
        self.take_progress(cx)
    }

    /// Gives the task the records that can be converted now. Those before a fatal one are delivered too.
    pub(super) fn put(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        if !self.can_put() {
            return Ok(());
        }
        let mut records = Vec::with_capacity(self.inbox.len().min(RECORDS_PER_TURN));
        let converted = self.convert(cx, &mut records);
        if !records.is_empty() {
            self.sent_count += records.len() as u64;
            self.task.call(cx, |task, cx| task.put(cx, records))?;
            self.take_progress(cx)?;
        }
        converted
    }

    pub(super) fn metrics(&self, labels: &[(&str, &str)], into: &mut Metrics) {
        let partitions = self.positions.assigned().len() as f64;
        into.counter(
            "kafka_connect_sink_task_sink_record_read_total",
            "Records read from Kafka",
            labels,
            self.read_count,
        );
        into.counter(
            "kafka_connect_sink_task_sink_record_send_total",
            "Records given to the task",
            labels,
            self.sent_count,
        );
        into.gauge(
            "kafka_connect_sink_task_partition_count",
            "Partitions assigned to the task",
            labels,
            partitions,
        );
        self.errors.metrics(labels, into);
        self.dead_letters.iter().for_each(|dead_letters| dead_letters.metrics(labels, into));
        self.task.machine().metrics(into);
    }

    fn can_put(&self) -> bool {
        !self.inbox.is_empty()
            && self.errors.next_deadline().is_none()
            && self.has_room()
            && !self.needs_flush()
            && self.task.is_running()
            && self.task.machine().is_ready()
    }

    fn has_room(&self) -> bool {
        self.dead_letters.as_ref().is_none_or(DeadLetters::has_room)
    }

    fn convert(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SinkRecord>) -> Result<(), Error> {
        self.is_waiting = false;
        let mut bytes = 0;
        for _ in 0..RECORDS_PER_TURN {
            let Some(consumed) = self.inbox.pop_front() else { break };
            let is_delivered = match self.decode(cx, &consumed) {
                Ok(Poll::Ready(record)) => {
                    let (TopicPartition { topic, partition }, offset) =
                        (&consumed.partition, consumed.offset);
                    bytes += record.as_ref().map_or(0, record_bytes);
                    let deliver = |record| {
                        let mut record = SinkRecord::new(record, topic.clone(), *partition, offset);
                        record.topic_id = self.topic_ids.get(topic).copied();
                        into.push(record);
                    };
                    record.map(deliver).is_some()
                }
                Err(failure) if !self.errors.retries(cx.now.monotonic, cx.rng, &failure.error) => {
                    self.give_up(
                        cx,
                        &consumed.partition,
                        consumed.offset,
                        Some(consumed.clone()),
                        &failure.into(),
                    )?;
                    false
                }
                Ok(Poll::Pending) | Err(_) => {
                    self.inbox.push_front(consumed);
                    self.is_waiting = true;
                    break;
                }
            };
            self.errors.reset();
            self.positions.on_processed(consumed, is_delivered);
            if (!is_delivered && !self.has_room()) || bytes >= self.budget.batch_bytes() {
                break;
            }
        }
        Ok(())
    }

    /// `None` for a record that is filtered out.
    fn decode(
        &mut self,
        cx: &mut Cx<'_>,
        consumed: &ConsumerRecord,
    ) -> Result<Poll<Option<Record>>, Failure> {
        let ConsumerRecord { partition, key, value, headers, .. } = consumed;
        let decoded = self.converters.decode(cx, &partition.topic, key.as_ref(), value.as_ref(), headers)?;
        let Poll::Ready(mut record) = decoded else { return Ok(Poll::Pending) };
        record.partition = Some(partition.partition);
        record.timestamp = Some(consumed.timestamp_ms).filter(|timestamp| *timestamp >= 0);
        self.chain.apply(record, Some(consumed.offset)).map(Poll::Ready)
    }

    /// As in Kafka, the dead letter is also written if the record fails the task.
    fn give_up(
        &mut self,
        cx: &mut Cx<'_>,
        name: &TopicPartition,
        offset: i64,
        original: Option<ConsumerRecord>,
        problem: &Problem,
    ) -> Result<(), Error> {
        if let Some(dead_letters) = &mut self.dead_letters {
            let unknown = || {
                Error::new(format!(
                    "The task has rejected a record that it does not have, {}",
                    describe(name, offset)
                ))
            };
            dead_letters.send(cx, &mut self.positions, original.ok_or_else(unknown)?, problem);
        }
        self.errors.give_up(cx, problem, || describe(name, offset))
    }

    fn take_progress(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        let mut progress = SinkProgress::default();
        self.task.running().into_iter().for_each(|task| task.progress(&mut progress));
        for (topic, partition, offset, error) in progress.rejected {
            let name = TopicPartition { topic, partition };
            if self.positions.is_assigned(&name) {
                let original = self.positions.original(&name, offset).cloned();
                let problem = Problem { stage: "TASK_PUT", class: self.task_class.clone(), error };
                // The task counts the record as done, so none of its later progress may be committed.
                self.give_up(cx, &name, offset, original, &problem).inspect_err(|_| self.task.stop(cx))?;
            }
        }
        for ((topic, partition), offset) in progress.durable {
            self.positions.on_durable(&TopicPartition { topic, partition }, offset);
        }
        Ok(())
    }
}
