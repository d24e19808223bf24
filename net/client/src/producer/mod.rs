//! The async producer.

mod delivery;
mod record;
mod transaction;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use klamm_client::metrics::ProducerMetrics;
use klamm_client::producer::{
    Acks, BatchReport, ExtendedProducer, ProducerCommand, ProducerConfig, ProducerEvent, ProducerOutcome,
    RecordId, SendError, TopicHandle,
};
use klamm_wire::{ErrorCode, Str};

use crate::builder::NAME_BYTES_MAX;
use crate::client::Peers;
use crate::connector::{Connector, entropy};
use crate::error::{Cause, Error, ErrorKind, Result};
use crate::health::Health;
use crate::shared::{Core, Session, Shared};
use delivery::Deliveries;
pub use delivery::{Delivery, RecordMetadata};
pub use record::Record;
use transaction::Phase;

/// Writes records. Clones share the batches, the buffer and the connections, so one producer can serve many tasks.
///
/// ```no_run
/// # use klamm_net_client::{ClientConfig, Record, Result};
/// # async fn example() -> Result<()> {
/// let producer = ClientConfig::new("127.0.0.1:9092").producer().await?;
/// let written = producer.send(Record::to("orders").key("17").value("paid")).await?;
/// println!("partition {}", written.partition);
///
/// // For throughput, do not wait for each acknowledgement.
/// for number in 0..1_000_000 {
///     producer.enqueue(Record::to("orders").value(&number.to_string())).await?;
/// }
/// producer.close().await
/// # }
/// ```
///
/// Records of a partition are written in the order in which they were enqueued, and with idempotence (the default) once. If the last
/// clone is dropped without [`close`](Self::close), buffered records are still sent for as long as the runtime runs.
#[derive(Clone)]
pub struct Producer(Arc<Shared<Sending>>);

struct Sending {
    deliveries: Deliveries,
    topics: BTreeMap<Str, TopicHandle>,
    last_topic: Option<(Str, TopicHandle)>,
    phase: Phase,
    max_block: Duration,
    /// With `acks=0` a record leaves the buffer before a socket has taken it. These are the bytes that may be appended until the
    /// driver task reports that its connections keep up, and what that is reset to.
    credit: Option<(usize, usize)>,
    is_closed: bool,
}

impl Producer {
    /// Starts a producer. With a `transactional.id`, call [`init_transactions`](Self::init_transactions) next.
    ///
    /// # Errors
    /// The settings contradict each other.
    pub fn new(connector: &Connector, config: ProducerConfig) -> Result<Self> {
        config.check().map_err(|why| Error::new(ErrorKind::Config, why))?;
        let session = Sending {
            deliveries: Deliveries::default(),
            topics: BTreeMap::new(),
            last_topic: None,
            phase: if config.transactional_id.is_some() { Phase::New } else { Phase::NotTransactional },
            max_block: Duration::from_millis(config.max_block_ms.into()),
            credit: (config.acks == Acks::None)
                .then(|| (config.buffer_memory.max(1), config.buffer_memory.max(1))),
            is_closed: false,
        };
        Ok(Self(Arc::new(Shared::spawn(connector, ExtendedProducer::new(config, entropy()), session))))
    }

    /// Sends a record, and waits for its acknowledgement: [`enqueue`](Self::enqueue), then its [`Delivery`].
    ///
    /// **Cancellation:** the record is either not sent, or sent as if its [`Delivery`] had been dropped. Call `enqueue` to know which.
    ///
    /// # Errors
    /// Those of `enqueue`; no metadata within `max.block.ms`; no acknowledgement within `delivery.timeout.ms`; a rejection.
    pub async fn send(&self, record: Record<'_>) -> Result<RecordMetadata> {
        self.enqueue(record).await?.await
    }

    /// Copies a record into the buffer. Waits only while `buffer.memory` is used up, for at most `max.block.ms`.
    ///
    /// **Cancellation:** if the future is dropped before it completes, the record is not sent.
    ///
    /// # Errors
    /// The record was not accepted, for example because it is too large. An open transaction continues without it.
    pub async fn enqueue(&self, record: Record<'_>) -> Result<Delivery> {
        // A loop of calls that never wait would keep the driver task from running.
        tokio::task::coop::consume_budget().await;
        match self.append(&record) {
            Some(result) => result,
            None => Box::pin(self.append_later(&record)).await,
        }
    }

    /// As [`enqueue`](Self::enqueue) without waiting. Any thread can call it.
    ///
    /// # Errors
    /// Also [`ErrorKind::BufferFull`].
    pub fn try_enqueue(&self, record: &Record<'_>) -> Result<Delivery> {
        self.append(record).unwrap_or_else(|| Err(buffer_full()))
    }

    fn append(&self, record: &Record<'_>) -> Option<Result<Delivery>> {
        append(&mut self.0.lock(), record)
    }

    async fn append_later(&self, record: &Record<'_>) -> Result<Delivery> {
        let max_block = self.0.lock().session.max_block;
        let appended = tokio::time::timeout(max_block, self.0.until(|core| append(core, record))).await;
        appended.unwrap_or_else(|_| Err(buffer_full()))
    }

    /// Sends the buffered records without `linger.ms`, and waits until all records enqueued so far have a result.
    ///
    /// **Cancellation:** the records are still sent, and the next call reports their errors.
    ///
    /// # Errors
    /// The first failure, since the last flush, of a record whose [`Delivery`] was dropped without returning it.
    pub async fn flush(&self) -> Result<()> {
        let end = {
            let mut core = self.0.lock();
            if core.check_open().is_ok() {
                core.command(ProducerCommand::Flush.into());
            }
            core.session.deliveries.end()
        };
        let is_flushed =
            |deliveries: &Deliveries| (deliveries.start() >= end).then(|| deliveries.take_unobserved());
        self.0.until(|core| is_flushed(&core.session.deliveries)).await
    }

    /// Flushes, aborts an open transaction, and closes the connections of all clones.
    ///
    /// **Cancellation:** closing continues in the background.
    ///
    /// # Errors
    /// As for [`flush`](Self::flush).
    pub async fn close(&self) -> Result<()> {
        self.0.close(Sending::on_abandoned).await;
        self.0.lock().session.deliveries.take_unobserved()
    }

    /// Counters of records, batches, requests and connections.
    pub fn metrics(&self) -> ProducerMetrics {
        self.0.lock().machine.metrics()
    }

    /// The state of the connections, for diagnostics.
    pub fn peers(&self) -> Peers {
        self.0.peers()
    }
}

/// `None` if there is no room.
fn append(core: &mut Core<Sending>, record: &Record<'_>) -> Option<Result<Delivery>> {
    if let Err(error) = core.check_open() {
        return Some(Err(error));
    }
    if let Some((0, _)) = core.session.credit {
        core.wake_driver();
        return None;
    }
    let topic = match &core.session.last_topic {
        Some((name, handle)) if **name == *record.topic => *handle,
        _ => match select_topic(core, record.topic) {
            Ok(handle) => handle,
            Err(error) => return Some(Err(error)),
        },
    };
    let (now, id, record) = (core.now(), RecordId(core.session.deliveries.end()), record.borrowed());
    match core.machine.append(now, topic, id, &record) {
        Ok(has_new_deadline) => {
            if let Some((credit, _)) = &mut core.session.credit {
                *credit = credit.saturating_sub(record.size_upper_bound());
            }
            if has_new_deadline {
                core.maybe_wake_driver();
            }
            Some(Ok(core.session.deliveries.add().1))
        }
        Err(SendError::BufferFull) => None,
        Err(SendError::TransactionFailed) => Some(Err(core.session.phase.error())),
        Err(reason) => Some(Err(Error::of(Cause::Send(reason), || None))),
    }
}

fn select_topic(core: &mut Core<Sending>, name: &str) -> Result<TopicHandle> {
    if name.len() > NAME_BYTES_MAX {
        return Err(Error::rejected(ErrorCode::INVALID_TOPIC_EXCEPTION, "the topic name is too long"));
    }
    let known = core.session.topics.get_key_value(name).map(|(name, handle)| (name.clone(), *handle));
    let (name, handle) = known.unwrap_or_else(|| {
        let name = Str::from(name);
        let handle = core.machine.topic(&name);
        core.session.topics.insert(name.clone(), handle);
        (name, handle)
    });
    core.session.last_topic = Some((name, handle));
    Ok(handle)
}

fn buffer_full() -> Error {
    Error::of(Cause::Send(SendError::BufferFull), || None)
}

impl Sending {
    fn on_batch(&mut self, report: &BatchReport, health: &Health) {
        match report.result {
            Ok(written) => {
                let partition = report.partition.expect("a written batch has a partition");
                for (index, record) in (0..).zip(&report.records) {
                    let offset = written.base_offset.map(|base: i64| base.saturating_add(index));
                    let timestamp_ms = written.log_append_time_ms.unwrap_or(record.timestamp_ms);
                    self.deliveries
                        .complete(record.id, Ok(RecordMetadata { partition, offset, timestamp_ms }));
                }
            }
            Err(failure) => {
                let error = Error::of(Cause::Send(failure.reason), || health.outage())
                    .unknown_if(failure.maybe_written);
                report
                    .records
                    .iter()
                    .for_each(|record| self.deliveries.complete(record.id, Err(error.clone())));
            }
        }
    }
}

impl Session for Sending {
    type Machine = ExtendedProducer;

    fn on_outcome(&mut self, event: ProducerEvent, health: &Health) {
        match event {
            ProducerEvent::Batch(report) => self.on_batch(&report, health),
            ProducerEvent::Outcome(ProducerOutcome::Initialized) => self.phase = Phase::Ready(None),
            ProducerEvent::Outcome(ProducerOutcome::TransactionEnded { committed }) => {
                self.phase = Phase::Ready(Some(committed));
            }
            ProducerEvent::Outcome(ProducerOutcome::TransactionFailed {
                error,
                is_fatal,
                maybe_committed,
            }) => {
                self.phase = Phase::failed(error, is_fatal, maybe_committed, health);
            }
            ProducerEvent::Outcome(ProducerOutcome::Closed) => self.is_closed = true,
            _ => {}
        }
    }

    fn on_refused(core: &mut Core<Self>, error: Error) {
        if let Phase::Initializing(refusal) = &mut core.session.phase {
            *refusal = Some(error);
        }
        core.call(|machine, _, _| machine.stop_waiting_for_metadata());
    }

    fn on_drained(&mut self) {
        if let Some((credit, full)) = &mut self.credit {
            *credit = *full;
        }
    }

    fn on_abandoned(core: &mut Core<Self>) {
        core.command(ProducerCommand::Close.into());
    }

    fn on_stopped(&mut self) {
        self.deliveries.fail_all(&Error::closed().unknown_if(true));
    }

    fn is_closed(&self) -> bool {
        self.is_closed
    }
}

impl fmt::Debug for Producer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Producer").finish_non_exhaustive()
    }
}
