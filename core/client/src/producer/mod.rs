//! The producer: records in, one outcome per record out.
//!
//! Records are collected into one batch per partition (`batch.size`, `linger.ms`), sent to the leaders (at most
//! `max.in.flight.requests.per.connection` at a time), and retried until `delivery.timeout.ms`. With idempotence
//! a batch carries producer id, epoch and sequence, so that a retry is written once and in order.
//!
//! Like the Java client, except in one thing: a batch whose earlier attempt went unanswered is never sent under a
//! new producer epoch. The broker could no longer recognise it, and it might be written twice.
//!
//! With a `transactional.id` records are written in transactions: see [`ProducerCommand::BeginTransaction`].

mod accumulator;
mod batch;
mod config;
mod content;
mod extended;
mod identity;
mod queues;
mod rejections;
mod routes;
mod sender;
mod transaction;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::{InitProducerIdRequest, Request, Response};
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::cluster::{Cluster, Note};
use super::metrics::ProducerMetrics;
use super::{ClientEffect, ClientInput, ClientMachine, ErrorClass, emit};
use klamm_common::rng::Rng;
use klamm_common::sorted::SortedMap;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

use accumulator::PartitionQueue;
use batch::BatchId;
pub use config::{Acks, ProducerConfig};
pub use extended::{
    BatchReport, BatchedRecord, BorrowedRecord, ExtendedProducer, ProducerAction, ProducerEvent, WriteError,
    Written,
};
use identity::Identity;
use queues::Queues;
#[doc(hidden)]
pub use rejections::Rejections;
use routes::Routes;
pub use routes::TopicHandle;
pub use transaction::GroupOffsets;
use transaction::{Step, Transaction};

/// The caller's name for a record; given back with its outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordId(pub u64);

/// A record header: name and value, which may be null.
pub type Header = (Str, Option<Bytes>);

/// What is to be written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ProducerRecord {
    /// Where to.
    pub topic: Str,
    /// A partition by choice of the caller; otherwise by key, otherwise sticky.
    pub partition: Option<i32>,
    /// Milliseconds since the epoch; the time of sending if there is none.
    pub timestamp_ms: Option<i64>,
    /// Decides about the partition, and about compaction.
    pub key: Option<Bytes>,
    /// `None` is a tombstone on a compacted topic.
    pub value: Option<Bytes>,
    /// In this order.
    pub headers: Vec<Header>,
}

impl ProducerRecord {
    /// Bytes the record takes in a batch at most, varints and deltas included.
    pub fn size_upper_bound(&self) -> usize {
        BorrowedRecord::from(self).size_upper_bound()
    }
}

/// What the owner can ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProducerCommand {
    /// Write a record. Ends in exactly one [`ProducerOutcome::Delivered`] or [`ProducerOutcome::Failed`].
    Send(RecordId, ProducerRecord),
    /// Send what waits without lingering; [`ProducerOutcome::Flushed`] follows once every record sent before
    /// has its outcome.
    Flush,
    /// Take the `transactional.id`: whoever had it is fenced, and what it has left open is aborted. Has to come first,
    /// once; ends with [`ProducerOutcome::Initialized`].
    InitTransactions,
    /// What is sent from now on is part of a transaction, until it is ended. A record that fails, fails all of it. Before
    /// [`ProducerOutcome::Initialized`] has come, everything waits for that.
    BeginTransaction,
    /// Commit these offsets of a group with the transaction.
    SendOffsets(GroupOffsets),
    /// Commit everything, or abort it; ends with [`ProducerOutcome::TransactionEnded`].
    EndTransaction {
        /// False to abort.
        commits: bool,
    },
    /// Flush, then close all connections; ends with [`ProducerOutcome::Closed`]. A transaction that is open is aborted.
    Close,
}

/// What the owner is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProducerOutcome {
    /// The record is written as `acks` demands.
    Delivered {
        /// Which record.
        record: RecordId,
        /// Where it is.
        partition: TopicPartition,
        /// Its offset; `None` with acks=0, and if the broker only recognised a duplicate.
        offset: Option<Offset>,
        /// Its timestamp: the broker's for `LogAppendTime`, else the record's own.
        timestamp_ms: i64,
    },
    /// The record is given up.
    Failed {
        /// Which record.
        record: RecordId,
        /// Why.
        reason: SendError,
        /// Whether the record may be in the log all the same: some attempt was never answered for good.
        maybe_written: bool,
    },
    /// All records sent before the flush have their outcome.
    Flushed,
    /// The transactional id is this producer's.
    Initialized,
    /// The transaction is decided: it shows as a whole, or not at all.
    TransactionEnded {
        /// False if it is aborted.
        committed: bool,
    },
    /// Something of the transaction could not be written, or it cannot be ended. Told once for each transaction, also if
    /// its end was not asked for yet.
    TransactionFailed {
        /// Why.
        error: ErrorCode,
        /// If false, abort it and go on. If true, this producer has ended, because another one has its transactional id or
        /// nobody can say what holds: close it. A new one with the same id finds everything decided.
        is_fatal: bool,
        /// Whether it may be committed all the same.
        maybe_committed: bool,
    },
    /// The producer has ended.
    Closed,
}

/// Why a record was given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SendError {
    /// The buffer is full (`buffer.memory`); send again after some outcomes.
    BufferFull,
    /// The record is larger than `max.request.size`.
    RecordTooLarge,
    /// The topic has no such partition.
    NoSuchPartition,
    /// No metadata for the topic within `max.block.ms`; the last error the brokers gave.
    NoMetadata(ErrorCode),
    /// Not acknowledged within `delivery.timeout.ms`; the last error, `NONE` if there was no answer.
    TimedOut(ErrorCode),
    /// The broker refuses it for good.
    Refused(ErrorCode),
    /// The broker does not offer what the configuration needs.
    Unsupported(ApiKey),
    /// The producer was closed before.
    Closed,
    /// No transaction is open.
    NoTransaction,
    /// Its transaction has failed or was aborted.
    TransactionFailed,
}

impl core::fmt::Display for SendError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::BufferFull => write!(f, "the producer's buffer is full"),
            Self::RecordTooLarge => write!(f, "the record is larger than max.request.size"),
            Self::NoSuchPartition => write!(f, "the topic has no such partition"),
            Self::NoMetadata(ErrorCode::NONE) => write!(f, "timed out: no broker is reachable"),
            Self::NoMetadata(code) => write!(f, "timed out waiting for the topic's metadata ({code})"),
            Self::TimedOut(ErrorCode::NONE) => write!(f, "timed out waiting for the acknowledgement"),
            Self::TimedOut(code) => {
                write!(f, "timed out waiting for the acknowledgement (last error: {code})")
            }
            Self::Refused(code) => write!(f, "the broker rejected the record: {code}"),
            Self::Unsupported(key) => write!(f, "the broker does not support {}", key.name()),
            Self::Closed => write!(f, "the producer is closed"),
            Self::NoTransaction => write!(f, "no transaction is open"),
            Self::TransactionFailed => write!(f, "the transaction failed or was aborted"),
        }
    }
}

/// The first wait before what the transaction before holds up is asked for again: markers are written within
/// milliseconds.
const CONCURRENT_WAIT_MS: i64 = 20;

/// The average number of partitions that [`Producer::check`] visits for each input.
const PARTITIONS_CHECKED_PER_INPUT: usize = 8;

type Effects = Vec<ClientEffect<ProducerEvent>>;

/// What a request of the producer was for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Tag {
    Produce(Vec<(TopicPartition, BatchId)>),
    InitProducerId,
    Transaction(Step),
}

/// A record that waits until its topic is known.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Waiting {
    record: RecordId,
    content: ProducerRecord,
    deadline: Timestamp,
    /// The outcome is a [`BatchReport`].
    reports_batch: bool,
}

impl Waiting {
    fn fail(self, reason: SendError, fx: &mut Effects) {
        let Self { record, content, .. } = self;
        if !self.reports_batch {
            return fx.push(emit(ProducerOutcome::Failed { record, reason, maybe_written: false }));
        }
        let timestamp_ms = content.timestamp_ms.unwrap_or(-1);
        fx.push(emit(BatchReport {
            topic: content.topic,
            partition: content.partition,
            records: [BatchedRecord { id: record, timestamp_ms, size: 0 }].into(),
            result: Err(WriteError { reason, maybe_written: false }),
        }));
    }
}

/// A producer. Deterministic: the same inputs and the same seed give the same effects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Producer {
    config: ProducerConfig,
    cluster: Cluster<Tag>,
    routes: Routes,
    identity: Identity,
    waiting: SortedMap<Str, VecDeque<Waiting>>,
    /// Whether a record for a partition that the metadata lacks waits too, instead of failing.
    awaits_partitions: bool,
    rejections: Rejections,
    /// The batches of [`Rejections::HoldRecord`], some of which may have ended since.
    held: Vec<(TopicPartition, BatchId, ErrorCode)>,
    partitions: Queues,
    /// Inputs since the last [`Producer::check`].
    unchecked: usize,
    next_batch: u64,
    buffered_bytes: usize,
    /// With a `transactional.id`.
    transaction: Option<Transaction>,
    /// Why a record was given up, until its transaction has heard of it.
    lost: Option<SendError>,
    /// Until everything is out, nothing lingers.
    flushing: u32,
    closing: bool,
    closed: bool,
    metrics: ProducerMetrics,
    /// Empty between inputs; kept for its capacity.
    events: Effects,
}

impl Producer {
    /// A producer that connects when it has something to send. `rng` decides about partitions of records without
    /// key and about jitter.
    ///
    /// # Panics
    /// If the configuration contradicts itself, see [`ProducerConfig::check`].
    pub fn new(config: ProducerConfig, rng: Rng) -> Self {
        if let Err(reason) = config.check() {
            panic!("{reason}");
        }
        let identity = Identity::new(&config);
        let cluster = Cluster::new(config.cluster.clone(), rng);
        let transaction = Transaction::new(&config);
        Self {
            config,
            cluster,
            routes: Routes::default(),
            identity,
            waiting: SortedMap::new(),
            awaits_partitions: false,
            rejections: Rejections::default(),
            held: Vec::new(),
            partitions: Queues::default(),
            unchecked: 0,
            next_batch: 0,
            buffered_bytes: 0,
            transaction,
            lost: None,
            flushing: 0,
            closing: false,
            closed: false,
            metrics: ProducerMetrics::default(),
            events: Vec::new(),
        }
    }

    /// Whether a record of this size would be taken now rather than fail with [`SendError::BufferFull`].
    pub fn has_room(&self, record: &ProducerRecord) -> bool {
        self.buffered_bytes + record.size_upper_bound() <= self.config.buffer_memory
    }

    /// Records that have no outcome yet.
    pub fn outstanding(&self) -> usize {
        let queued = self.partitions.values().map(PartitionQueue::records);
        let waiting = self.waiting.values().map(VecDeque::len);
        queued.chain(waiting).sum()
    }

    /// What is known of the cluster.
    pub fn metadata(&self) -> &super::Metadata {
        &self.cluster.metadata
    }

    /// A snapshot of the metrics.
    pub fn metrics(&self) -> ProducerMetrics {
        ProducerMetrics {
            network: self.cluster.metrics(),
            buffered_bytes: self.buffered_bytes,
            ..self.metrics
        }
    }

    fn on_command(&mut self, now: Now, command: ProducerCommand, fx: &mut Effects) {
        match command {
            ProducerCommand::Send(record, content) => self.on_send(now, record, content, fx),
            ProducerCommand::Flush => self.flushing += 1,
            ProducerCommand::InitTransactions => self.init_transactions(now),
            ProducerCommand::BeginTransaction => self.begin_transaction(fx),
            ProducerCommand::SendOffsets(offsets) => {
                self.add_offsets(offsets, transaction::OffsetMetadata::new())
            }
            ProducerCommand::EndTransaction { commits } => self.end_transaction(now, commits),
            ProducerCommand::Close => {
                self.closing = true;
                self.close_transaction(now);
            }
        }
    }

    fn on_send(&mut self, now: Now, record: RecordId, content: ProducerRecord, fx: &mut Effects) {
        let topic = self.routes.handle(&content.topic);
        let borrowed = BorrowedRecord::from(&content);
        let result = match self.admit(borrowed.size_upper_bound()) {
            Ok(()) if !self.must_wait(topic, content.partition) => {
                self.place(now, topic, record, &borrowed, false)
            }
            Ok(()) => return self.wait_for_metadata(now, record, content, false),
            Err(reason) => Err(reason),
        };
        if let Err(reason) = result {
            self.lost.get_or_insert(reason);
            fx.push(emit(ProducerOutcome::Failed { record, reason, maybe_written: false }));
        }
    }

    /// Whether a record of this size can be accepted now.
    fn admit(&self, size: usize) -> Result<(), SendError> {
        if let Some(reason) = self.transaction.as_ref().and_then(Transaction::refusal) {
            Err(reason)
        } else if self.closing {
            Err(SendError::Closed)
        } else if size + batch::HEADER_SIZE > self.config.max_request_size {
            Err(SendError::RecordTooLarge)
        } else if self.buffered_bytes + size > self.config.buffer_memory {
            Err(SendError::BufferFull)
        } else {
            Ok(())
        }
    }

    /// Keeps a record until its topic is known. All of them are placed at that moment, so none is overtaken.
    fn wait_for_metadata(
        &mut self,
        now: Now,
        record: RecordId,
        content: ProducerRecord,
        reports_batch: bool,
    ) {
        self.buffered_bytes += content.size_upper_bound();
        let deadline = now.monotonic.after_ms(i64::from(self.config.max_block_ms));
        self.cluster.add_topic(&content.topic);
        let queue = self.waiting.entry(content.topic.clone()).or_default();
        queue.push_back(Waiting { record, content, deadline, reports_batch });
    }

    /// Moves the records of a topic from waiting into batches, if the topic is known.
    fn assign_partitions(&mut self, now: Now, topic: &Str, fx: &mut Effects) {
        let handle = self.routes.handle(topic);
        let mut queue = self.waiting.remove(topic).unwrap_or_default();
        while let Some(waiting) = queue.pop_front_if(|first| !self.must_wait(handle, first.content.partition))
        {
            let borrowed = BorrowedRecord::from(&waiting.content);
            self.buffered_bytes -= borrowed.size_upper_bound();
            if let Err(reason) = self.place(now, handle, waiting.record, &borrowed, waiting.reports_batch) {
                self.lost.get_or_insert(reason);
                waiting.fail(reason, fx);
            }
        }
        if !queue.is_empty() {
            self.waiting.insert(topic.clone(), queue);
        }
    }

    fn on_note(&mut self, now: Now, note: Note<Tag>, fx: &mut Effects) {
        match note {
            Note::MetadataUpdated => {
                self.partitions.invalidate();
                self.routes.invalidate();
                let topics: Vec<Str> = self.waiting.keys().cloned().collect();
                for topic in topics {
                    self.assign_partitions(now, &topic, fx);
                }
            }
            Note::Answered { tag: Tag::InitProducerId, body: Response::InitProducerId(response), .. } => {
                match ErrorClass::of(response.error_code) {
                    ErrorClass::None => {
                        self.identity.on_assigned(response.producer_id, response.producer_epoch);
                    }
                    ErrorClass::Fatal => {
                        self.identity.on_failed(Timestamp::default());
                        self.fail_all(SendError::Refused(response.error_code), fx);
                    }
                    _ => self.retry_identity(now),
                }
            }
            Note::Lost { tag: Tag::InitProducerId } => self.retry_identity(now),
            Note::Answered { tag: Tag::Transaction(step), body, .. } => {
                self.on_step_answered(now, step, &body, fx);
            }
            Note::Lost { tag: Tag::Transaction(step) } => self.on_step_lost(now, &step),
            Note::Answered { tag: Tag::Produce(batches), body: Response::Produce(response), .. } => {
                self.on_produced(now, &batches, &response, fx);
            }
            Note::Lost { tag: Tag::Produce(batches) } => self.on_produce_lost(now, &batches, fx),
            Note::Answered { tag, body, .. } => {
                unreachable!("{tag:?} was answered with {:?}", body.api_key())
            }
        }
    }

    fn retry_identity(&mut self, now: Now) {
        let retry_at = self.cluster.retry_at(now, self.identity.failures() + 1);
        self.identity.on_failed(retry_at);
    }

    /// Whether there is something to send. A transaction has an id of its own.
    fn needs_producer_id(&self) -> bool {
        self.transaction.is_none() && self.partitions.next_expiry().is_some()
    }

    fn maybe_init_producer_id(&mut self, now: Now, fx: &mut Effects) {
        if !self.needs_producer_id() || !self.identity.is_wanted(now.monotonic) {
            return;
        }
        let Some(node) = self.cluster.any_broker(now, fx) else { return };
        // Version 5 is enough: what comes later concerns transactions.
        let Some(version) = self.cluster.version(&node, ApiKey::InitProducerId, 5) else {
            self.fail_all(SendError::Unsupported(ApiKey::InitProducerId), fx);
            return;
        };
        let body = Request::InitProducerId(InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: i32::MAX,
            ..Default::default()
        });
        self.identity.on_asked();
        self.cluster.send(now, &node, Tag::InitProducerId, version, body, fx);
    }

    /// Gives up on waiting records whose time is over.
    fn expire_waiting(&mut self, now: Now, fx: &mut Effects) {
        for (topic, queue) in &mut self.waiting {
            let known = self.cluster.metadata.topics.get(topic);
            let last_error = known.map_or(ErrorCode::NONE, |topic| topic.error);
            let hopeless = ErrorClass::of(last_error) == ErrorClass::Fatal;
            while queue.front().is_some_and(|first| hopeless || first.deadline <= now.monotonic) {
                let expired = queue.pop_front().expect("there is a first one");
                self.buffered_bytes -= expired.content.size_upper_bound();
                let reason =
                    if hopeless { SendError::Refused(last_error) } else { SendError::NoMetadata(last_error) };
                self.lost.get_or_insert(reason);
                expired.fail(reason, fx);
            }
        }
        self.waiting.retain(|_, queue| !queue.is_empty());
        if !self.waiting.is_empty() {
            // Until they are created, topics are asked for again and again, at the pace of the backoff.
            self.cluster.refresh_metadata();
        }
    }

    /// Fails every record that is not written.
    fn fail_all(&mut self, reason: SendError, fx: &mut Effects) {
        for waiting in core::mem::take(&mut self.waiting).into_values().flatten() {
            waiting.fail(reason, fx);
        }
        for queue in self.partitions.values_mut().map(core::mem::take) {
            for batch in queue.batches {
                let maybe_written = batch.is_uncertain();
                batch.fail(reason, maybe_written, fx);
            }
        }
        self.buffered_bytes = 0;
    }

    /// Fails every record that is not on its way, because its transaction is given up. Whether one of them had a
    /// sequence.
    fn drop_unsent(&mut self, fx: &mut Effects) -> bool {
        let reason = SendError::TransactionFailed;
        for waiting in core::mem::take(&mut self.waiting).into_values().flatten() {
            self.buffered_bytes -= waiting.content.size_upper_bound();
            waiting.fail(reason, fx);
        }
        let mut had_sequence = false;
        for batch in self.partitions.values_mut().flat_map(PartitionQueue::take_unsent) {
            self.buffered_bytes -= batch.buffered_bytes();
            had_sequence |= batch.sequence.is_some();
            let maybe_written = batch.is_uncertain();
            batch.fail(reason, maybe_written, fx);
        }
        had_sequence
    }

    fn maybe_finish(&mut self, fx: &mut Effects) {
        if self.buffered_bytes > 0 {
            return; // every record takes some bytes
        }
        for _ in 0..core::mem::take(&mut self.flushing) {
            fx.push(emit(ProducerOutcome::Flushed));
        }
        let is_over = self.transaction.as_ref().is_none_or(Transaction::is_over);
        if self.closing && is_over && !self.closed {
            self.closed = true;
            self.cluster.close(fx);
            fx.push(emit(ProducerOutcome::Closed));
        }
    }
}

impl Producer {
    fn step(&mut self, now: Now, input: ClientInput<ProducerAction>, fx: &mut Effects) {
        if self.closed {
            if let ClientInput::Command(command) = input {
                self.on_action(now, command, fx);
                self.maybe_finish(fx);
            }
            return;
        }
        let is_command = matches!(input, ClientInput::Command(_));
        let (mut notes, command) = self.cluster.on_input(now, input, fx);
        if let Some(command) = command {
            self.on_action(now, command, fx);
        }
        notes.append(&mut self.cluster.settle(now, fx));
        for note in notes {
            self.on_note(now, note, fx);
        }
        self.expire_waiting(now, fx);
        self.reindex();
        self.expire_batches(now, fx);
        self.settle_transaction(now, fx);
        self.reindex();
        self.advance_transaction(now, fx);
        self.reindex();
        self.maybe_init_producer_id(now, fx);
        self.reindex();
        self.maybe_send(now, fx);
        self.maybe_finish(fx);
        // The check counts every buffered batch: too much for each record, and with many partitions for each response.
        self.unchecked += usize::from(!is_command);
        if !is_command && self.unchecked * PARTITIONS_CHECKED_PER_INPUT >= self.partitions.len() {
            self.unchecked = 0;
            self.check();
        }
    }
}

impl ClientMachine for Producer {
    type Command = ProducerCommand;
    type Outcome = ProducerOutcome;

    fn handle(
        &mut self,
        now: Now,
        input: ClientInput<ProducerCommand>,
        fx: &mut Vec<ClientEffect<ProducerOutcome>>,
    ) {
        let mut events = core::mem::take(&mut self.events);
        self.run(now, input.map(ProducerAction::Command), &mut events);
        fx.extend(events.drain(..).filter_map(|effect| effect.filter_map(ProducerEvent::into_outcome)));
        self.events = events;
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        if self.closed {
            return None;
        }
        let waiting = self.waiting.values().filter_map(|queue| queue.front()).map(|first| first.deadline);
        let identity = self.identity.next_deadline().filter(|_| self.needs_producer_id());
        let identity = identity.and_then(|at| self.cluster.next_attempt(at));
        let all = self.cluster.next_deadline().into_iter().chain(waiting).chain(identity);
        all.chain(self.next_transaction_deadline()).chain(self.next_send_deadline()).min()
    }
}
