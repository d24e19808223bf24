//! Writes one transaction at a time, and allows a decision only on a state that is known to be complete.
//!
//! All instances use one transactional id. Taking it fences every earlier producer and ends its transaction. The state topic then
//! commits a barrier record, and waits until it has read past it, as it does after each write. From then on, either the state
//! has all that others have written, or this producer can no longer commit.

use klamm_client::producer::ProducerConfig;
use klamm_service::state_topic::{Interrupted, StateRecord, StateTopic, Ticket, WriteFailure, WriterConfig};
use klamm_service::{Cx, Event};

use super::setup;
use crate::config::RegistryConfig;
use crate::flaw::RegistryFlaw;

/// The topic's `max.message.bytes` is the limit that counts.
const BUFFER_BYTES: usize = 256 << 20;
/// The key that other registries use for the same purpose.
const BARRIER: &str = r#"{"keytype":"NOOP","magic":0}"#;

/// The end of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Written {
    /// The state contains it once the ticket is reached.
    Committed(Ticket),
    Aborted,
    TooLarge,
    Unknown,
}

/// The role of this instance.
#[derive(Clone, Debug, Default)]
pub(super) struct Writer {
    /// Why the last producer has failed, until a write succeeds.
    pub(super) problem: Option<String>,
    is_on: bool,
    /// Only an injected bug gives up.
    has_given_up: bool,
}

impl Writer {
    pub(super) fn is_on(&self) -> bool {
        self.is_on
    }

    /// Makes sure that there is a producer, also after a failure.
    pub(super) fn run(&mut self, cx: &mut Cx<'_, ()>, topic: &mut StateTopic) {
        self.is_on = true;
        if !self.has_given_up {
            topic.claim(cx);
        }
    }

    pub(super) fn stop(&mut self, cx: &mut Cx<'_, ()>, topic: &mut StateTopic) -> Option<Written> {
        (self.is_on, self.has_given_up) = (false, false);
        match topic.release(cx)? {
            Interrupted::Unsent => Some(Written::Aborted),
            Interrupted::InFlight => Some(Written::Unknown),
            Interrupted::Committed => None,
        }
    }

    pub(super) fn on_committed(&mut self, ticket: Ticket) -> Written {
        self.problem = None;
        Written::Committed(ticket)
    }

    pub(super) fn on_failed(
        &mut self,
        cx: &mut Cx<'_, ()>,
        config: &RegistryConfig,
        failure: WriteFailure,
    ) -> Option<Written> {
        let event =
            Event::warn("cannot write the schemas topic").with("transactional_id", config.transactional_id());
        cx.observe(event.with("reason", failure.error.to_string()));
        self.problem = Some(failure.error.to_string());
        self.has_given_up = RegistryFlaw::ProducerNotReplaced.is_on(config.flaw);

        failure.was_writing.then_some(match failure.error {
            _ if failure.maybe_written => Written::Unknown,
            error if error.is_too_large() => Written::TooLarge,
            _ => Written::Aborted,
        })
    }
}

pub(super) fn config(cx: &Cx<'_, ()>, config: &RegistryConfig) -> WriterConfig {
    let transactional_id = match RegistryFlaw::DeposedLeaderWrites.is_on(config.flaw) {
        true => cx.instance.url.clone(),
        false => Some(config.transactional_id()),
    };
    let timeout_ms = config.kafka_timeout_ms();

    let mut writer = WriterConfig::new(setup::access(cx, config));
    writer.barrier = Some(StateRecord { key: Some(BARRIER.into()), ..StateRecord::default() });
    writer.producer = ProducerConfig {
        transactional_id,
        transaction_timeout_ms: timeout_ms,
        delivery_timeout_ms: timeout_ms,
        max_block_ms: timeout_ms,
        max_request_size: BUFFER_BYTES,
        buffer_memory: BUFFER_BYTES,
        ..writer.producer
    };
    writer
}
