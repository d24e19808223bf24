//! Writes one batch at a time, and allows the next one only when the reader has passed it.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId, SendError,
};
use klamm_common::security::sasl::LoginError;
use klamm_common::types::Offset;
use klamm_wire::ErrorCode;

use super::reader::{Reader, Ticket};
use super::{ClusterAccess, Interrupted, StateEvent, StateFlaw};
use crate::{Backoff, Bytes, Client, Cx, Input, MissingCoordinator, Str, Timestamp, earliest};

/// Its jitter ends a duel of two instances that fence each other. The maximum is well below the timeouts of requests.
const BACKOFF: Backoff = Backoff::new(150, 2_000);

/// A record of a write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateRecord {
    /// `None` chooses it by the key.
    pub partition: Option<i32>,
    /// The key.
    pub key: Option<Bytes>,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
}

/// How a state topic is written.
#[derive(Clone, Debug)]
pub struct WriterConfig {
    access: ClusterAccess,
    /// Its `cluster` is replaced by that of the [`ClusterAccess`].
    pub producer: ProducerConfig,
    /// A record that all readers ignore. Its partition is ignored. Without one, a new producer can write at once.
    pub barrier: Option<StateRecord>,
}

impl WriterConfig {
    /// A producer without transactions and without a barrier.
    pub fn new(access: ClusterAccess) -> Self {
        let default = ProducerConfig::default();
        let delivery_timeout_ms = default.delivery_timeout_ms.max(access.config.request_timeout_ms);
        let producer = ProducerConfig { linger_ms: 0, delivery_timeout_ms, ..default };
        Self { access, producer, barrier: None }
    }
}

/// Why a producer has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteError {
    /// A record was given up.
    Record(SendError),
    /// The transactional id could not be taken, or a transaction has failed.
    Transaction(ErrorCode),
    /// The cluster has no coordinator for the transactional id.
    NoCoordinator(MissingCoordinator),
}

impl WriteError {
    /// Whether the records exceed a size limit, so that a retry cannot succeed.
    pub fn is_too_large(self) -> bool {
        match self {
            Self::Record(SendError::Refused(code)) | Self::Transaction(code) => {
                [ErrorCode::MESSAGE_TOO_LARGE, ErrorCode::RECORD_LIST_TOO_LARGE].contains(&code)
            }
            error => error == Self::Record(SendError::RecordTooLarge),
        }
    }
}

impl fmt::Display for WriteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Record(error) => error.fmt(f),
            Self::Transaction(code) => code.fmt(f),
            Self::NoCoordinator(missing) => missing.fmt(f),
        }
    }
}

impl std::error::Error for WriteError {}

/// The failure of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteFailure {
    /// The cause.
    pub error: WriteError,
    /// Whether a write or a barrier was running, and has ended with this.
    pub was_writing: bool,
    /// Whether that write may take effect all the same.
    pub maybe_written: bool,
}

/// | from | to | when |
/// |---|---|---|
/// | closed | fencing | it is claimed with a transactional id, and no backoff is running |
/// | closed, fencing | unsent | the producer can write, and there is a barrier |
/// | closed, fencing | idle | the same without a barrier |
/// | idle | unsent | the owner writes |
/// | unsent | sending | the next input arrives |
/// | sending | committing | all records of a transaction are acknowledged |
/// | sending, committing | unsent | a broker has not reported an offset, so the barrier follows |
/// | sending, committing | reading back | the write is durable |
/// | reading back | idle | the reader has passed it |
/// | any | closed | the producer fails, or is released |
#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    Closed { retry_at: Option<Timestamp> },
    Fencing,
    Idle,
    Unsent(Vec<StateRecord>),
    Sending { unacknowledged: usize },
    Committing,
    ReadingBack(Ticket),
}

#[derive(Clone, Debug)]
pub(super) struct Writer {
    config: WriterConfig,
    producer: Option<Client<Producer>>,
    phase: Phase,
    backoff: Backoff,
    /// By partition: the offset of the write's last record. A broker that recognises a duplicate may report none.
    offsets: BTreeMap<i32, Option<Offset>>,
    /// While a barrier is written: the number of partitions to which it has been sent.
    barrier_partitions: Option<i32>,
    /// Whether the barrier follows a write that is durable, and that the owner has not been told of.
    is_covering: bool,
    last_record: u64,
}

impl Writer {
    pub(super) fn new(config: WriterConfig) -> Self {
        Self {
            config,
            producer: None,
            phase: Phase::Closed { retry_at: None },
            backoff: BACKOFF,
            offsets: BTreeMap::new(),
            barrier_partitions: None,
            is_covering: false,
            last_record: 0,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.phase == Phase::Idle
    }

    pub(super) fn claim<C>(&mut self, cx: &mut Cx<'_, C>) {
        if self.phase != (Phase::Closed { retry_at: None }) {
            return;
        }

        let settings = self.config.producer.clone();
        let mut producer = self
            .config
            .access
            .open(cx, |cluster, rng| Producer::new(ProducerConfig { cluster, ..settings }, rng));
        if self.is_transactional() {
            producer.command(cx, ProducerCommand::InitTransactions);
            self.phase = Phase::Fencing;
        } else {
            self.begin_barrier();
        }
        self.producer = Some(producer);
    }

    pub(super) fn release<C>(&mut self, cx: &mut Cx<'_, C>) -> Option<Interrupted> {
        self.producer.take()?.close(cx);
        self.barrier_partitions = None;

        let is_covering = std::mem::take(&mut self.is_covering);
        match std::mem::replace(&mut self.phase, Phase::Closed { retry_at: None }) {
            Phase::Unsent(_) if !is_covering => Some(Interrupted::Unsent),
            Phase::Unsent(_) | Phase::Sending { .. } | Phase::Committing => Some(Interrupted::InFlight),
            Phase::ReadingBack(_) => Some(Interrupted::Committed),
            Phase::Closed { .. } | Phase::Fencing | Phase::Idle => None,
        }
    }

    pub(super) fn write(&mut self, records: Vec<StateRecord>) {
        self.phase = Phase::Unsent(records);
    }

    pub(super) fn drive<C, R>(
        &mut self,
        cx: &mut Cx<'_, C>,
        input: &mut Input<R>,
        reader: &mut Reader,
        events: &mut VecDeque<StateEvent>,
    ) {
        if let Phase::Closed { retry_at } = &mut self.phase {
            retry_at.take_if(|at| *at <= cx.now.monotonic);
        }
        self.producer.iter_mut().for_each(|producer| producer.drive(cx, input));

        while let Some(outcome) = self.producer.as_mut().and_then(Client::outcome) {
            events.extend(self.on_outcome(cx, outcome, reader));
        }
        if let Phase::Unsent(records) = &mut self.phase {
            let records = std::mem::take(records);
            self.send(cx, &reader.topic, records);
        }
    }

    pub(super) fn next_deadline(&self, reader: &Reader) -> Option<Timestamp> {
        let own = match &self.phase {
            Phase::Closed { retry_at } => *retry_at,
            Phase::Unsent(_) => Some(Timestamp::default()),
            _ => self.is_read_back(reader).then(Timestamp::default),
        };
        earliest([own, self.producer.as_ref().and_then(Client::next_deadline)])
    }

    /// Returns whether the reader has just passed the last write.
    pub(super) fn finish_read_back(&mut self, reader: &Reader) -> bool {
        let is_read_back = self.is_read_back(reader);
        if is_read_back {
            self.phase = Phase::Idle;
        }
        is_read_back
    }

    /// Offsets of the old topic mean nothing in the new one.
    pub(super) fn on_replaced(&mut self) {
        self.offsets.clear();
        if let Phase::ReadingBack(ticket) = &mut self.phase {
            *ticket = Ticket::default();
        }
    }

    pub(super) fn take_refusal(&mut self) -> Option<LoginError> {
        self.producer.as_mut()?.take_refusal()
    }

    fn is_transactional(&self) -> bool {
        self.config.producer.transactional_id.is_some()
    }

    fn is_read_back(&self, reader: &Reader) -> bool {
        let Phase::ReadingBack(ticket) = &self.phase else { return false };
        reader.has_reached(ticket) || reader.flaw == Some(StateFlaw::ReadBackSkipped)
    }

    /// The barrier goes to the first partition first. After its acknowledgement, the producer knows how many there are.
    fn begin_barrier(&mut self) {
        let barrier = self.barrier_for(0);
        self.barrier_partitions = barrier.is_some().then_some(1);
        self.phase = barrier.map_or(Phase::Idle, |barrier| Phase::Unsent(vec![barrier]));
    }

    fn barrier_for(&self, partition: i32) -> Option<StateRecord> {
        self.config.barrier.clone().map(|barrier| StateRecord { partition: Some(partition), ..barrier })
    }

    fn send<C>(&mut self, cx: &mut Cx<'_, C>, topic: &Str, records: Vec<StateRecord>) {
        self.offsets.clear();
        self.phase = Phase::Sending { unacknowledged: records.len() };

        if self.is_transactional() {
            self.command(cx, ProducerCommand::BeginTransaction);
        }
        records.into_iter().for_each(|record| self.send_record(cx, topic, record));
    }

    fn send_record<C>(&mut self, cx: &mut Cx<'_, C>, topic: &Str, record: StateRecord) {
        let StateRecord { partition, key, value } = record;
        let record =
            ProducerRecord { topic: topic.clone(), partition, key, value, ..ProducerRecord::default() };
        self.last_record += 1;
        self.command(cx, ProducerCommand::Send(RecordId(self.last_record), record));
    }

    fn command<C>(&mut self, cx: &mut Cx<'_, C>, command: ProducerCommand) {
        self.producer.as_mut().expect("a write has a producer").command(cx, command);
    }

    fn on_outcome<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        outcome: ProducerOutcome,
        reader: &mut Reader,
    ) -> Option<StateEvent> {
        match outcome {
            ProducerOutcome::Initialized => self.begin_barrier(),
            ProducerOutcome::Delivered { partition, offset, .. } => {
                self.offsets.insert(partition.partition, offset);
                return self.on_delivered(cx, reader);
            }
            ProducerOutcome::TransactionEnded { committed: true } => return self.on_durable(cx, reader),
            ProducerOutcome::TransactionEnded { committed: false } => {
                return Some(self.fail(cx, WriteError::Transaction(ErrorCode::INVALID_TXN_STATE), false));
            }
            // The failure of the transaction follows, with the cause.
            ProducerOutcome::Failed { reason: SendError::TransactionFailed, .. } => {}
            // A transaction is committed only after all its records. Without one, other records may be written.
            ProducerOutcome::Failed { reason, .. } => {
                return Some(self.fail(cx, WriteError::Record(reason), !self.is_transactional()));
            }
            ProducerOutcome::TransactionFailed { error, maybe_committed, .. } => {
                let missing = self.producer.as_ref().and_then(Client::missing_coordinator);
                let error = missing.map_or(WriteError::Transaction(error), WriteError::NoCoordinator);
                return Some(self.fail(cx, error, maybe_committed));
            }
            ProducerOutcome::Flushed | ProducerOutcome::Closed => {}
        }
        None
    }

    fn on_delivered<C>(&mut self, cx: &mut Cx<'_, C>, reader: &mut Reader) -> Option<StateEvent> {
        let added = self.extend_barrier(cx, &reader.topic);
        let Phase::Sending { unacknowledged } = &mut self.phase else {
            unreachable!("a record is acknowledged outside a write");
        };
        *unacknowledged = *unacknowledged + added - 1;
        if *unacknowledged > 0 {
            return None;
        }

        if !self.is_transactional() {
            return self.on_durable(cx, reader);
        }
        self.phase = Phase::Committing;
        self.command(cx, ProducerCommand::EndTransaction { commits: true });
        None
    }

    /// Sends a barrier to the partitions that lack it, and returns their number.
    fn extend_barrier<C>(&mut self, cx: &mut Cx<'_, C>, topic: &Str) -> usize {
        let (Some(sent), Some(producer)) = (self.barrier_partitions, &self.producer) else { return 0 };
        let known =
            producer.machine().metadata().topics.get(topic).map_or(0, |topic| topic.partition_count());
        self.barrier_partitions = Some(sent.max(known));

        let records: Vec<_> = (sent..known).filter_map(|partition| self.barrier_for(partition)).collect();
        let count = records.len();
        records.into_iter().for_each(|record| self.send_record(cx, topic, record));
        count
    }

    fn on_durable<C>(&mut self, cx: &mut Cx<'_, C>, reader: &mut Reader) -> Option<StateEvent> {
        self.backoff.reset();
        let lacks_offset = self.offsets.values().any(Option::is_none);
        if lacks_offset && self.config.barrier.is_some() {
            self.is_covering = true;
            self.begin_barrier();
            return None;
        }

        let known = self.offsets.iter().filter_map(|(partition, offset)| Some((*partition, (*offset)?)));
        let ticket = if lacks_offset { reader.catch_up(cx) } else { Ticket::default() }.and_records(known);
        (self.barrier_partitions, self.is_covering) = (None, false);
        self.phase = Phase::ReadingBack(ticket.clone());
        Some(StateEvent::Committed(ticket))
    }

    fn fail<C>(&mut self, cx: &mut Cx<'_, C>, error: WriteError, maybe_written: bool) -> StateEvent {
        let maybe_written = maybe_written || self.is_covering;
        let interrupted = self.release(cx);
        self.phase = Phase::Closed { retry_at: Some(self.backoff.fail(cx.now.monotonic, cx.rng)) };

        let was_writing = matches!(interrupted, Some(Interrupted::Unsent | Interrupted::InFlight));
        StateEvent::WriteFailed(WriteFailure { error, was_writing, maybe_written })
    }
}
