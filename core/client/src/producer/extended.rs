//! The producer with non-exhaustive commands and outcomes, and with a way to send that needs no effect per record.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Deref;

use bytes::Bytes;
use klamm_wire::Str;

use super::{
    Effects, GroupOffsets, Header, Producer, ProducerCommand, ProducerConfig, ProducerOutcome,
    ProducerRecord, RecordId, SendError, TopicHandle,
};
use crate::metrics::ProducerMetrics;
use crate::{ClientEffect, ClientInput, ClientMachine, emit};
use klamm_common::rng::Rng;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

/// A record that borrows its content. The fields are those of [`ProducerRecord`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BorrowedRecord<'a> {
    /// The partition; without one it is chosen by the key, or by the sticky partitioner.
    pub partition: Option<i32>,
    /// Milliseconds since the epoch; the current time if there is none.
    pub timestamp_ms: Option<i64>,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value; `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers.
    pub headers: &'a [Header],
}

impl<'a> BorrowedRecord<'a> {
    /// A record with this key and value, and nothing else.
    pub fn new(key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> Self {
        Self { key, value, ..Self::default() }
    }

    /// The most bytes that the record takes in a batch, which is also what it takes of `buffer.memory`.
    #[inline]
    pub fn size_upper_bound(&self) -> usize {
        const FIXED: usize = 5 + 1 + 10 + 5 + 5 + 5 + 5;
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let header = |(name, value): &Header| 10 + name.len() + length(value.as_deref());
        FIXED + length(self.key) + length(self.value) + self.headers.iter().map(header).sum::<usize>()
    }
}

impl<'a> From<&'a ProducerRecord> for BorrowedRecord<'a> {
    fn from(record: &'a ProducerRecord) -> Self {
        let ProducerRecord { partition, timestamp_ms, key, value, headers, .. } = record;
        Self {
            partition: *partition,
            timestamp_ms: *timestamp_ms,
            key: key.as_deref(),
            value: value.as_deref(),
            headers,
        }
    }
}

/// One record of a [`BatchReport`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchedRecord {
    /// The id that it was appended with.
    pub id: RecordId,
    /// Its create time in milliseconds since the epoch; -1 if it failed before it got one.
    pub timestamp_ms: i64,
    pub(super) size: usize,
}

/// Where a batch was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Written {
    /// The offset of the first record; the others follow without gaps. `None` with `acks=0`, and if the broker has only
    /// recognised a duplicate.
    pub base_offset: Option<Offset>,
    /// The timestamp of all records, if the topic uses `LogAppendTime`.
    pub log_append_time_ms: Option<i64>,
}

/// Why a batch failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WriteError {
    /// The cause.
    pub reason: SendError,
    /// If false, the records are definitely not in the log. If true, the outcome is unknown.
    pub maybe_written: bool,
}

impl fmt::Display for WriteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outcome = if self.maybe_written { "it may have been written" } else { "it was not written" };
        write!(f, "{}; {outcome}", self.reason)
    }
}

impl core::error::Error for WriteError {}

/// The outcome of records from [`ExtendedProducer::append`] that were sent, or failed, together.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BatchReport {
    /// The topic.
    pub topic: Str,
    /// The partition; `None` if the records failed before one was chosen.
    pub partition: Option<i32>,
    /// The records, in the order of their offsets.
    pub records: Vec<BatchedRecord>,
    /// The outcome of all of them.
    pub result: Result<Written, WriteError>,
}

impl BatchReport {
    pub(super) fn new(
        name: TopicPartition,
        records: Vec<BatchedRecord>,
        result: Result<Written, WriteError>,
    ) -> Self {
        Self { topic: name.topic, partition: Some(name.partition), records, result }
    }
}

/// A command for an [`ExtendedProducer`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProducerAction {
    /// A command of [`Producer`].
    Command(ProducerCommand),
    /// As [`ProducerCommand::SendOffsets`], with metadata to store with the offsets.
    SendOffsets(GroupOffsets, BTreeMap<TopicPartition, Str>),
    /// Requests [`ProducerEvent::Metrics`], for an owner that cannot call [`Producer::metrics`].
    Metrics,
}

impl From<ProducerCommand> for ProducerAction {
    fn from(command: ProducerCommand) -> Self {
        Self::Command(command)
    }
}

/// An outcome of an [`ExtendedProducer`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProducerEvent {
    /// An outcome of [`Producer`].
    Outcome(ProducerOutcome),
    /// The outcome of appended records.
    Batch(BatchReport),
    /// The response to [`ProducerAction::Metrics`].
    Metrics(Box<ProducerMetrics>),
}

impl ProducerEvent {
    pub(super) fn into_outcome(self) -> Option<ProducerOutcome> {
        if let Self::Outcome(outcome) = self { Some(outcome) } else { None }
    }
}

impl From<ProducerOutcome> for ProducerEvent {
    fn from(outcome: ProducerOutcome) -> Self {
        Self::Outcome(outcome)
    }
}

impl From<BatchReport> for ProducerEvent {
    fn from(report: BatchReport) -> Self {
        Self::Batch(report)
    }
}

/// A [`Producer`] with all features. It dereferences to the producer for its getters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtendedProducer(Producer);

impl ExtendedProducer {
    /// As [`Producer::new`].
    ///
    /// # Panics
    /// If the configuration contradicts itself, see [`ProducerConfig::check`].
    pub fn new(config: ProducerConfig, rng: Rng) -> Self {
        Self(Producer::new(config, rng))
    }

    /// A record for a partition that the metadata lacks waits for up to `max_block_ms`, because the topic may just have grown.
    #[doc(hidden)]
    #[must_use]
    pub fn awaiting_partitions(mut self) -> Self {
        self.0.awaits_partitions = true;
        self
    }

    /// Changes what becomes of rejected records, and `max.request.size`.
    #[doc(hidden)]
    pub fn set_rejections(&mut self, rejections: super::Rejections, max_request_size: usize) {
        (self.0.rejections, self.0.config.max_request_size) = (rejections, max_request_size);
    }

    /// Whether a record exceeds `max.request.size`.
    #[doc(hidden)]
    pub fn is_too_large(&self, record: &BorrowedRecord<'_>) -> bool {
        record.size_upper_bound() + super::batch::HEADER_SIZE > self.0.config.max_request_size
    }

    /// The topic and the error of a record that is held.
    #[doc(hidden)]
    pub fn held(&self) -> Option<(&Str, SendError)> {
        let (partition, _, code) =
            self.0.held.iter().find(|(partition, id, _)| self.0.is_queued(partition, *id))?;
        Some((&partition.topic, SendError::Refused(*code)))
    }

    /// The handle of a topic, for [`ExtendedProducer::append`]. It is the same on every call, and valid only for this
    /// producer.
    pub fn topic(&mut self, name: &Str) -> TopicHandle {
        self.0.routes.handle(name)
    }

    /// Copies a record into its batch. Its outcome is part of exactly one [`ProducerEvent::Batch`].
    ///
    /// Sends nothing. Returns true if [`ClientMachine::next_deadline`] may have changed, which happens about once for each
    /// batch: the driver must then read it again. `now` must not be before that of an earlier call or input.
    ///
    /// # Errors
    /// The record was not accepted and has no other outcome; an open transaction is not affected. After
    /// [`SendError::BufferFull`], try again when an outcome has arrived.
    ///
    /// # Panics
    /// May panic if the handle is from another producer.
    pub fn append(
        &mut self,
        now: Now,
        topic: TopicHandle,
        id: RecordId,
        record: &BorrowedRecord<'_>,
    ) -> Result<bool, SendError> {
        let producer = &mut self.0;
        let size = record.size_upper_bound();
        if size > producer.config.buffer_memory {
            return Err(SendError::RecordTooLarge);
        }
        producer.admit(size)?;
        if producer.must_wait(topic, record.partition) {
            let content = ProducerRecord {
                topic: producer.routes.name(topic).clone(),
                partition: record.partition,
                timestamp_ms: record.timestamp_ms,
                key: record.key.map(Bytes::copy_from_slice),
                value: record.value.map(Bytes::copy_from_slice),
                headers: record.headers.to_vec(),
            };
            producer.wait_for_metadata(now, id, content, true);
            producer.cluster.refresh_metadata();
            return Ok(true);
        }
        producer.place(now, topic, id, record, true)?;
        if producer.partitions.is_indexed() {
            return Ok(false);
        }
        producer.reindex();
        producer.find_leaders();
        Ok(true)
    }

    /// Fails the records that wait for metadata with the next input, as if `max.block.ms` had passed: for an owner that has
    /// seen [`ClientEffect::Refused`]. [`ClientMachine::next_deadline`] changes.
    pub fn stop_waiting_for_metadata(&mut self) {
        self.0.waiting.values_mut().flatten().for_each(|waiting| waiting.deadline = Timestamp::default());
    }
}

impl Deref for ExtendedProducer {
    type Target = Producer;

    fn deref(&self) -> &Producer {
        &self.0
    }
}

impl ClientMachine for ExtendedProducer {
    type Command = ProducerAction;
    type Outcome = ProducerEvent;

    fn handle(&mut self, now: Now, input: ClientInput<ProducerAction>, fx: &mut Effects) {
        self.0.run(now, input, fx);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.0.next_deadline()
    }
}

impl Producer {
    pub(super) fn on_action(&mut self, now: Now, action: ProducerAction, fx: &mut Effects) {
        match action {
            ProducerAction::Command(command) => self.on_command(now, command, fx),
            ProducerAction::SendOffsets(offsets, metadata) => self.add_offsets(offsets, metadata),
            ProducerAction::Metrics => fx.push(emit(ProducerEvent::Metrics(Box::new(self.metrics())))),
        }
    }

    /// Handles an input, and counts its outcomes.
    pub(super) fn run(&mut self, now: Now, input: ClientInput<ProducerAction>, fx: &mut Effects) {
        let first = fx.len();
        self.step(now, input, fx);
        let metrics = &mut self.metrics;
        for effect in &fx[first..] {
            match effect {
                ClientEffect::Outcome(ProducerEvent::Batch(report)) => match report.result {
                    Ok(_) => metrics.records_delivered += report.records.len() as u64,
                    Err(_) => metrics.records_failed += report.records.len() as u64,
                },
                ClientEffect::Outcome(ProducerEvent::Outcome(outcome)) => match outcome {
                    ProducerOutcome::Delivered { .. } => metrics.records_delivered += 1,
                    ProducerOutcome::Failed { .. } => metrics.records_failed += 1,
                    ProducerOutcome::TransactionEnded { committed: true } => {
                        metrics.transactions_committed += 1
                    }
                    ProducerOutcome::TransactionEnded { committed: false } => {
                        metrics.transactions_aborted += 1
                    }
                    _ => {}
                },
                _ => {}
            }
        }
    }
}
