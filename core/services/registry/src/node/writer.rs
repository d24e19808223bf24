//! Writes one transaction at a time, and allows a decision only on a state that is known to be complete.
//!
//! All instances use one transactional id. Taking it fences every earlier producer and ends its transaction. The writer then
//! commits a barrier record, and waits until it has read it back, as it does after each write. From then on, either the state
//! has all that others have written, or this producer can no longer commit.

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_common::types::Offset;
use klamm_service::{Client, Cx, Event, Input, Timestamp, earliest};
use klamm_wire::ErrorCode;

use super::log::{Encoded, Log, Ticket};
use super::setup::bounded;
use crate::config::RegistryConfig;
use crate::flaw::RegistryFlaw;

/// The topic's `max.message.bytes` is the limit that counts.
const BUFFER_BYTES: usize = 256 << 20;
/// The key that other registries use for the same purpose.
const BARRIER: &str = r#"{"keytype":"NOOP","magic":0}"#;
const BACKOFF_MS: u64 = 100;
const BACKOFF_DOUBLINGS_MAX: u32 = 4;

/// | from | to | when |
/// |---|---|---|
/// | off | due | the instance is elected |
/// | due | fencing | the backoff is over: a new producer takes the transactional id |
/// | fencing | writing | it has the id, and writes the barrier |
/// | writing | catching up | the transaction is committed |
/// | catching up | idle | the last record of the transaction has been read |
/// | idle | writing | a request was decided |
/// | any but off | due | the producer has failed, whatever became of its transaction |
/// | any | off | the instance is deposed |
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Off,
    Due(Timestamp),
    Fencing,
    CatchingUp(Ticket),
    Idle,
    Writing,
}

/// The end of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Written {
    /// The state contains it once the ticket is reached.
    Committed(Ticket),
    Aborted,
    TooLarge,
    Unknown,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Writer {
    /// Why the last producer has failed, until a write succeeds.
    pub(super) problem: Option<String>,
    producer: Option<Client<Producer>>,
    phase: Phase,
    /// The records of the write, until they are given to the producer.
    unsent: Vec<Encoded>,
    failures: u32,
    last_record: u64,
    /// The offset of `last_record`, once the broker has reported it.
    last_offset: Option<Offset>,
}

impl Writer {
    pub(super) fn start(&mut self, now: Timestamp) {
        if self.phase == Phase::Off {
            (self.phase, self.failures) = (Phase::Due(now), 0);
        }
    }

    /// The next producer, or the transaction timeout, ends a transaction that is open.
    pub(super) fn stop(&mut self, cx: &mut Cx<'_, ()>) -> Option<Written> {
        self.producer.take().into_iter().for_each(|producer| producer.close(cx));
        let written =
            if std::mem::take(&mut self.unsent).is_empty() { Written::Unknown } else { Written::Aborted };
        (std::mem::take(&mut self.phase) == Phase::Writing).then_some(written)
    }

    pub(super) fn is_on(&self) -> bool {
        self.phase != Phase::Off
    }

    pub(super) fn is_idle(&self) -> bool {
        self.phase == Phase::Idle
    }

    /// The transaction begins with the next input. The clock stands still during an input, so the time for parsing a large schema
    /// would otherwise count against the producer's timeouts.
    pub(super) fn write(&mut self, records: Vec<Encoded>) {
        assert!(self.is_idle(), "a write was decided on a state that may be incomplete");
        assert!(!records.is_empty(), "a write without records would never end");
        (self.phase, self.unsent) = (Phase::Writing, records);
    }

    fn send(&mut self, cx: &mut Cx<'_, ()>, config: &RegistryConfig) {
        let producer = self.producer.as_mut().expect("a write has a producer");
        self.last_offset = None;
        producer.command(cx, ProducerCommand::BeginTransaction);
        for (key, value) in std::mem::take(&mut self.unsent) {
            self.last_record += 1;
            let topic = config.topic.clone();
            let record = ProducerRecord {
                topic,
                partition: Some(0),
                key: Some(key),
                value,
                ..ProducerRecord::default()
            };
            producer.command(cx, ProducerCommand::Send(RecordId(self.last_record), record));
        }
        producer.command(cx, ProducerCommand::EndTransaction { commits: true });
    }

    pub(super) fn drive(
        &mut self,
        cx: &mut Cx<'_, ()>,
        input: &mut Input<()>,
        log: &Log,
        config: &RegistryConfig,
    ) -> Option<Written> {
        if matches!(self.phase, Phase::Due(at) if at <= cx.now.monotonic) {
            (self.producer, self.phase) = (Some(fence(cx, config)), Phase::Fencing);
        }
        self.producer.iter_mut().for_each(|producer| producer.drive(cx, input));
        let mut written = None;
        while let Some(outcome) = self.producer.as_mut().and_then(Client::outcome) {
            match outcome {
                ProducerOutcome::Initialized => {
                    (self.phase, self.unsent) = (Phase::Writing, vec![(BARRIER.into(), None)])
                }
                ProducerOutcome::Delivered { record, offset, .. } if record.0 == self.last_record => {
                    self.last_offset = offset
                }
                ProducerOutcome::TransactionEnded { committed } => {
                    // A broker may acknowledge a duplicate without its offset. The next producer's barrier then covers it.
                    let Some(ticket) = self.last_offset.filter(|_| committed).map(Ticket::Record) else {
                        written = written.or(self.fail(cx, config, ErrorCode::INVALID_TXN_STATE, true));
                        continue;
                    };
                    (self.phase, self.failures, self.problem) = (Phase::CatchingUp(ticket), 0, None);
                    written = Some(Written::Committed(ticket));
                }
                ProducerOutcome::TransactionFailed { error, maybe_committed, .. } => {
                    written = written.or(self.fail(cx, config, error, maybe_committed));
                }
                _ => {}
            }
        }
        if !self.unsent.is_empty() {
            self.send(cx, config);
        }
        if let Phase::CatchingUp(ticket) = self.phase
            && (log.has_reached(ticket) || RegistryFlaw::IdFromStaleRead.is_on(config.flaw))
        {
            self.phase = Phase::Idle;
        }
        written
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let due = if let Phase::Due(at) = self.phase { Some(at) } else { None };
        let send = (!self.unsent.is_empty()).then(Timestamp::default);
        earliest([self.producer.as_ref().and_then(Client::next_deadline), due, send])
    }

    fn fail(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &RegistryConfig,
        error: ErrorCode,
        maybe_committed: bool,
    ) -> Option<Written> {
        let event =
            Event::warn("cannot write the schemas topic").with("transactional_id", config.transactional_id());
        cx.observe(event.with("reason", error.to_string()));
        let was_writing = self.stop(cx).is_some();
        // The jitter ends a duel of two instances that both take themselves for the leader.
        let backoff_ms = BACKOFF_MS << self.failures.min(BACKOFF_DOUBLINGS_MAX);
        let wait_ms = (backoff_ms + cx.rng.below(backoff_ms)).cast_signed();
        self.phase = match RegistryFlaw::ProducerNotReplaced.is_on(config.flaw) {
            true => Phase::Fencing,
            false => Phase::Due(cx.now.monotonic.after_ms(wait_ms)),
        };
        (self.failures, self.problem) = (self.failures.saturating_add(1), Some(error.to_string()));
        was_writing.then_some(match error {
            _ if maybe_committed => Written::Unknown,
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => Written::TooLarge,
            _ => Written::Aborted,
        })
    }
}

fn fence(cx: &mut Cx<'_, ()>, config: &RegistryConfig) -> Client<Producer> {
    let transactional_id = match RegistryFlaw::DeposedLeaderWrites.is_on(config.flaw) {
        true => cx.instance.url.clone(),
        false => Some(config.transactional_id()),
    };
    let timeout_ms = config.kafka_timeout_ms();
    let mut producer = Client::new(cx, |cluster, rng| {
        let settings = ProducerConfig {
            cluster: bounded(cluster, config),
            transactional_id,
            transaction_timeout_ms: timeout_ms,
            delivery_timeout_ms: timeout_ms,
            max_block_ms: timeout_ms,
            linger_ms: 0,
            max_request_size: BUFFER_BYTES,
            buffer_memory: BUFFER_BYTES,
            ..ProducerConfig::default()
        };
        Producer::new(settings, rng)
    });
    producer.command(cx, ProducerCommand::InitTransactions);
    producer
}
