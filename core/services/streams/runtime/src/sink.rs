//! The producer of a thread, and its transactions.

use std::collections::BTreeMap;

use klamm_client::consumer::CommittedOffset;
use klamm_client::group::GroupMetadata;
use klamm_client::producer::{
    Acks, BatchReport, BorrowedRecord, ExtendedProducer, ProducerAction, ProducerCommand, ProducerConfig,
    ProducerEvent, ProducerOutcome, Rejections, SendError, TopicHandle,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Now, Str};
use klamm_streams_core::{Output, OutputRecord, Partitioning};

use crate::interrupt::{Interrupt, Result};
use crate::rejected::{self, Rejected, Waiting};
use crate::shared::Shared;
use crate::topics::Topics;

/// How many topics are found without a search in the producer.
const ROUTES_MAX: usize = 32;

/// A step of a commit that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Flushed,
    Committed,
}

#[derive(Clone, Debug)]
pub(crate) struct Sink {
    pub(crate) producer: Client<ExtendedProducer>,
    intake: Intake,
    /// The policy and the `max.request.size` that the producer has.
    settings: (Rejections, usize),
    /// Whether a flush must begin when no record waits in the intake.
    wants_flush: bool,
    /// The offset after the last acknowledged record.
    ends: BTreeMap<TopicPartition, Offset>,
    buffer_bytes: usize,
    is_ready: bool,
}

/// The way into the producer's batches.
#[derive(Clone, Debug, Default)]
struct Intake {
    routes: Vec<(Str, TopicHandle)>,
    waiting: Vec<Waiting>,
}

impl Sink {
    /// Under exactly-once, this fences the thread's previous producer and aborts its transaction.
    pub(crate) fn open<C>(cx: &mut Cx<'_, C>, shared: &Shared) -> Result<Self> {
        let (template, is_transactional) = (&shared.config.producer, shared.config.is_transactional());
        let mut producer = Client::open(cx, shared.config.client.clone(), |cluster, rng| {
            let least_timeout_ms = template.linger_ms.saturating_add(cluster.request_timeout_ms);
            let config = ProducerConfig {
                cluster: shared.cluster(cluster, "producer"),
                transactional_id: is_transactional.then(|| shared.thread_id().into()),
                acks: Acks::All,
                enable_idempotence: true,
                retries: u32::MAX,
                max_in_flight: template.max_in_flight.clamp(1, 5),
                delivery_timeout_ms: template.delivery_timeout_ms.max(least_timeout_ms),
                // The output of a record cannot wait, so the limit applies between records.
                buffer_memory: usize::MAX / 2,
                ..template.clone()
            };
            ExtendedProducer::new(config, rng).awaiting_partitions()
        })?;
        if is_transactional {
            producer.command(cx, ProducerCommand::InitTransactions.into());
        }
        let (intake, ends) = Default::default();
        let settings = (Rejections::default(), template.max_request_size);
        Ok(Self {
            producer,
            intake,
            settings,
            wants_flush: false,
            ends,
            buffer_bytes: template.buffer_memory,
            is_ready: !is_transactional,
        })
    }

    /// Whether more records may be processed.
    pub(crate) fn has_room(&self) -> bool {
        self.is_ready
            && self.producer.machine().metrics().buffered_bytes < self.buffer_bytes
            && self.held().is_none()
    }

    pub(crate) fn held_record(&self) -> Option<String> {
        self.held().map(|(topic, error)| cannot_write(topic, error).to_string())
    }

    fn held(&self) -> Option<(&Str, SendError)> {
        let too_large = self.intake.waiting.first().map(|record| (&record.topic, SendError::RecordTooLarge));
        too_large.or_else(|| self.producer.machine().held())
    }

    /// Takes over a change of the thread's policy or size limit, and tries the waiting records again.
    pub(crate) fn follow_settings<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        let settings @ (policy, size) = (shared.rejected.policy, shared.config.producer.max_request_size);
        if std::mem::replace(&mut self.settings, settings) == settings {
            return Ok(());
        }

        let (waiting, intake) = (std::mem::take(&mut self.intake.waiting), &mut self.intake);
        self.producer.with(cx, |producer, now, _| {
            producer.set_rejections(policy, size);
            waiting.iter().try_for_each(|record| {
                intake.append(producer, now, &record.topic, &record.borrowed(), &mut shared.rejected)
            })
        })?;
        if self.wants_flush {
            self.flush(cx);
        }
        Ok(())
    }

    pub(crate) fn end(&self, partition: &TopicPartition) -> Option<Offset> {
        self.ends.get(partition).copied()
    }

    /// Moves the records into the producer's batches.
    pub(crate) fn send<C>(&mut self, cx: &mut Cx<'_, C>, output: &mut Output, shared: &mut Shared) -> Result {
        let intake = &mut self.intake;
        let result =
            self.producer.with(cx, |producer, now, _| intake.append_all(producer, now, output, shared));
        output.clear();
        result
    }

    /// Ends with [`Progress::Flushed`].
    pub(crate) fn flush<C>(&mut self, cx: &mut Cx<'_, C>) {
        self.wants_flush = !self.intake.waiting.is_empty();
        if !self.wants_flush {
            self.producer.command(cx, ProducerCommand::Flush.into());
        }
    }

    /// Commits the transaction. Ends with [`Progress::Committed`], when the next one has begun.
    pub(crate) fn commit<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        member: GroupMetadata,
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
    ) {
        let positions =
            offsets.iter().map(|(name, it)| (name.clone(), (it.offset, it.leader_epoch))).collect();
        let metadata = offsets.iter().map(|(name, it)| (name.clone(), it.metadata.clone())).collect();
        self.producer.command(cx, ProducerAction::SendOffsets(member.with_offsets(positions), metadata));
        self.producer.command(cx, ProducerCommand::EndTransaction { commits: true }.into());
    }

    /// Takes the producer's outcomes, up to the end of a step.
    pub(crate) fn progress<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
    ) -> Result<Option<Progress>> {
        while let Some(event) = self.producer.outcome() {
            let outcome = match event {
                ProducerEvent::Outcome(outcome) => outcome,
                ProducerEvent::Batch(report) => {
                    self.on_batch(report, shared)?;
                    continue;
                }
                _ => continue,
            };
            match outcome {
                ProducerOutcome::Flushed => return Ok(Some(Progress::Flushed)),
                ProducerOutcome::Initialized => self.begin(cx),
                ProducerOutcome::TransactionEnded { committed: true } => {
                    self.begin(cx);
                    return Ok(Some(Progress::Committed));
                }
                ProducerOutcome::TransactionEnded { committed: false } => {
                    return Err(Interrupt::Rejoin("the transaction was aborted".into()));
                }
                ProducerOutcome::TransactionFailed { error, .. } => {
                    return Err(Interrupt::of_code(error, format!("the transaction failed: {error}")));
                }
                _ => {}
            }
        }
        Ok(None)
    }

    /// No request is sent before the first record or offset.
    fn begin<C>(&mut self, cx: &mut Cx<'_, C>) {
        self.producer.command(cx, ProducerCommand::BeginTransaction.into());
        self.is_ready = true;
    }

    fn on_batch(&mut self, report: BatchReport, shared: &mut Shared) -> Result {
        let written = match report.result {
            Ok(written) => written,
            // The outcome of the transaction has the cause.
            Err(error) if error.reason == SendError::TransactionFailed => return Ok(()),
            Err(error) => return on_failure(&report, error.reason, error.maybe_written, shared),
        };
        *shared.counters.totals.written.entry(report.topic.clone()).or_default() +=
            report.records.len() as u64;
        if let (Some(partition), Some(base_offset)) = (report.partition, written.base_offset) {
            let end = self.ends.entry(TopicPartition { topic: report.topic, partition }).or_default();
            *end = (base_offset + report.records.len() as i64).max(*end);
        }
        Ok(())
    }
}

fn on_failure(report: &BatchReport, error: SendError, maybe_written: bool, shared: &mut Shared) -> Result {
    let failure = cannot_write(&report.topic, error);
    let is_rejection = matches!(error, SendError::Refused(code) if Rejections::include(code));
    if !is_rejection || shared.rejected.policy != Rejections::FailRecord {
        return Err(failure);
    }

    // After an attempt without a response, the neighbours of the record fail with its error too.
    if let ([record], false) = (&report.records[..], maybe_written) {
        if !shared.config.is_transactional() {
            shared.rejected.skip(&report.topic, record.timestamp_ms, error);
            return Ok(());
        }
        shared.rejected.remember(&report.topic, record.timestamp_ms, record.id, error);
    }
    Err(Interrupt::Rejoin(failure.to_string()))
}

impl Intake {
    fn append_all(
        &mut self,
        producer: &mut ExtendedProducer,
        now: Now,
        output: &Output,
        shared: &mut Shared,
    ) -> Result {
        for record in output.iter() {
            let mut borrowed = BorrowedRecord::new(record.key, record.value);
            (borrowed.timestamp_ms, borrowed.headers) = (Some(record.timestamp), record.headers);
            borrowed.partition = partition(&record, &mut shared.topics)?;
            self.append(producer, now, record.topic, &borrowed, &mut shared.rejected)?;
        }
        Ok(())
    }

    fn append(
        &mut self,
        producer: &mut ExtendedProducer,
        now: Now,
        topic: &Str,
        record: &BorrowedRecord<'_>,
        rejected: &mut Rejected,
    ) -> Result {
        // The producer must not see a record that is too large, because that would fail its transaction.
        let is_too_large = rejected.policy != Rejections::FailBatch && producer.is_too_large(record);
        let error =
            is_too_large.then_some(SendError::RecordTooLarge).or_else(|| rejected.known_error(topic, record));
        match error {
            Some(error) if rejected.policy == Rejections::FailRecord => {
                rejected.skip(topic, record.timestamp_ms.unwrap_or(-1), error)
            }
            None if self.waiting.is_empty() => {
                let handle = route(producer, &mut self.routes, topic);
                producer
                    .append(now, handle, rejected::sizes(record), record)
                    .map_err(|error| cannot_write(topic, error))?;
            }
            _ => self.waiting.push(Waiting::new(topic, record)),
        }
        Ok(())
    }
}

fn route(producer: &mut ExtendedProducer, routes: &mut Vec<(Str, TopicHandle)>, topic: &Str) -> TopicHandle {
    if let Some((_, handle)) = routes.iter().find(|(known, _)| Str::ptr_eq(known, topic)) {
        return *handle;
    }
    if routes.len() == ROUTES_MAX {
        routes.clear();
    }
    let handle = producer.topic(topic);
    routes.push((topic.clone(), handle));
    handle
}

/// `None` leaves the choice to the producer.
fn partition(record: &OutputRecord<'_>, topics: &mut Topics) -> Result<Option<i32>> {
    match record.partitioning {
        Partitioning::Default => Ok(None),
        Partitioning::Fixed(partition) => Ok(Some(partition)),
        _ => match topics.count(record.topic) {
            0 => {
                topics.add(record.topic);
                Err(Interrupt::Rejoin(format!(
                    "the partitions of the topic {} are not known yet",
                    record.topic
                )))
            }
            count => Ok(record.partition(count)),
        },
    }
}

fn cannot_write(topic: &str, error: SendError) -> Interrupt {
    let reason = format!("cannot write to the topic {topic}: {error}");
    match error {
        SendError::RecordTooLarge => Interrupt::Recurring(reason),
        SendError::NoSuchPartition | SendError::Unsupported(_) => Interrupt::Fatal(reason),
        SendError::Refused(code) | SendError::NoMetadata(code) => Interrupt::of_code(code, reason),
        _ => Interrupt::Rejoin(reason),
    }
}
