//! A topic in which a service keeps its state. Decision 0041 gives the reasons.
//!
//! [`TopicSetup`] creates and checks the topic. [`StateTopic`] then reads it from its start, follows it, and says when the state is
//! complete. There are two ways to reach the end of a topic:
//!
//! - [`StateTopic::catch_up`] asks the partitions' leaders. A deposed leader that does not know it yet reports an old end, so this
//!   is enough to answer a read, or for a write that names the state on which it depends.
//! - A *barrier* is a record without effect, which each new producer of [`StateTopic::claim`] writes to every partition. An
//!   acknowledged write cannot be stale, so the state is complete when the reader has passed it.
//!
//! All waits compare the reader's *position*. The record at an offset may never arrive, because compaction has removed it.

mod access;
mod reader;
mod setup;
mod setup_error;
#[cfg(test)]
mod setup_tests;
mod writer;

use std::collections::VecDeque;

use klamm_client::consumer::ConsumerRecord;
use klamm_client::reader::ReaderConfig;
use klamm_common::security::sasl::LoginError;
use klamm_common::types::Offset;

use crate::{ClientId, Cx, Input, Str, Timestamp, earliest};
pub use access::ClusterAccess;
use reader::Reader;
pub use reader::{ReadError, Ticket};
pub use setup::{Cleanup, PreparedTopics, TopicSetup, TopicSpec};
pub use setup_error::{SetupError, SetupStep};
use writer::Writer;
pub use writer::{StateRecord, WriteError, WriteFailure, WriterConfig};

/// Something that has happened to a [`StateTopic`]. Take all events after each input and each command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateEvent {
    /// The next records, at least one.
    Records(Vec<ConsumerRecord>),
    /// All records that the topic had when reading started have been delivered.
    Loaded,
    /// A [`Ticket`] may have been reached.
    Advanced,
    /// The topic was deleted and created again: discard the state. Records and [`StateEvent::Loaded`] follow.
    Replaced,
    /// The topic cannot be read. The reader keeps trying.
    Unreadable(ReadError),
    /// A write or a barrier is durable. The state contains it once the ticket is reached.
    Committed(Ticket),
    /// The reader has passed that write or barrier.
    ReadBack,
    /// The producer has failed, and is closed. [`StateTopic::claim`] opens the next one after a backoff.
    WriteFailed(WriteFailure),
}

/// An injected bug. Only a build for the simulator sets one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateFlaw {
    /// The next write may start before the reader has passed the last one.
    ReadBackSkipped,
    /// A wait for an offset ends only when a record arrives, which compaction may have removed.
    CompactedRecordAwaited,
}

/// The state of a write at the moment when its producer is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interrupted {
    /// Nothing was sent.
    Unsent,
    /// It may take effect.
    InFlight,
    /// It is durable, but not read back.
    Committed,
}

/// Follows one topic, and optionally writes to it, one batch at a time.
#[derive(Clone, Debug)]
pub struct StateTopic {
    reader: Reader,
    writer: Option<Writer>,
    events: VecDeque<StateEvent>,
}

impl StateTopic {
    /// Starts to read the committed records of a topic. It is never created by this.
    pub fn open<C>(cx: &mut Cx<'_, C>, access: &ClusterAccess, name: Str) -> Self {
        Self::open_with(cx, access, name, |_| {})
    }

    /// The same, with changes to the reader's configuration.
    pub fn open_with<C>(
        cx: &mut Cx<'_, C>,
        access: &ClusterAccess,
        name: Str,
        adjust: impl FnOnce(&mut ReaderConfig),
    ) -> Self {
        let mut config = ReaderConfig::new(access.config.clone(), name);
        adjust(&mut config);
        Self { reader: Reader::open(cx, access, config), writer: None, events: VecDeque::new() }
    }

    /// Allows [`StateTopic::claim`].
    pub fn enable_writes(&mut self, config: WriterConfig) {
        assert!(self.writer.is_none(), "writes are enabled twice");
        self.writer = Some(Writer::new(config));
    }

    /// Injects a bug.
    pub fn inject(&mut self, flaw: Option<StateFlaw>) {
        self.reader.flaw = flaw;
    }

    /// The name of the topic.
    pub fn name(&self) -> &Str {
        &self.reader.topic
    }

    /// The id of the reader's client, for a service that dispatches inputs by id.
    pub fn reader_id(&self) -> ClientId {
        self.reader.client_id()
    }

    /// Takes its share of an input.
    pub fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        self.reader.drive(cx, input);
        if let Some(writer) = &mut self.writer {
            writer.drive(cx, input, &mut self.reader, &mut self.events);
        }
    }

    /// The next event. The methods that describe the state count only the events that have been taken.
    pub fn event<C>(&mut self, cx: &mut Cx<'_, C>) -> Option<StateEvent> {
        if let Some(event) = self.events.pop_front() {
            return Some(event);
        }
        if let Some(event) = self.reader.event(cx) {
            if matches!(event, StateEvent::Replaced) {
                self.writer.iter_mut().for_each(Writer::on_replaced);
            }
            return Some(event);
        }
        self.writer.as_mut()?.finish_read_back(&self.reader).then_some(StateEvent::ReadBack)
    }

    /// When the service has to be woken.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let writer = self.writer.as_ref().and_then(|writer| writer.next_deadline(&self.reader));
        earliest([(!self.events.is_empty()).then(Timestamp::default), self.reader.next_deadline(), writer])
    }

    /// Whether the topic has been read to the end that it had when reading started.
    pub fn is_loaded(&self) -> bool {
        self.reader.is_loaded
    }

    /// The offset of the next record of a partition; `None` until it is known.
    pub fn position(&self, partition: i32) -> Option<Offset> {
        self.reader.position(partition)
    }

    /// Starts to read to the end that the leaders report now. Concurrent calls share their requests.
    pub fn catch_up<C>(&mut self, cx: &mut Cx<'_, C>) -> Ticket {
        self.reader.catch_up(cx)
    }

    /// Since when the running catch-up has tried to reach the end.
    pub fn catching_up_since(&self) -> Option<Timestamp> {
        self.reader.catching_up_since()
    }

    /// Whether the topic is loaded, and all records up to the ticket have been delivered.
    pub fn has_reached(&self, ticket: &Ticket) -> bool {
        self.reader.has_reached(ticket)
    }

    /// Stops or continues the delivery of records, for an owner that cannot keep up.
    pub fn set_paused<C>(&mut self, cx: &mut Cx<'_, C>, is_paused: bool) {
        self.reader.set_paused(cx, is_paused);
    }

    /// Why a broker has rejected the credentials since the last call, if one has.
    pub fn take_refusal(&mut self) -> Option<LoginError> {
        self.reader.take_refusal().or_else(|| self.writer.as_mut()?.take_refusal())
    }

    /// Opens a producer, unless one is open or the backoff after a failure is running. A transactional one fences its predecessors.
    ///
    /// # Panics
    /// Without [`StateTopic::enable_writes`].
    pub fn claim<C>(&mut self, cx: &mut Cx<'_, C>) {
        self.writer.as_mut().expect("writes are enabled").claim(cx);
    }

    /// Closes the producer. The next one, or the transaction timeout, ends a transaction that is open.
    pub fn release<C>(&mut self, cx: &mut Cx<'_, C>) -> Option<Interrupted> {
        self.writer.as_mut()?.release(cx)
    }

    /// Whether a write can start: the barrier and all writes of this producer have been read back.
    pub fn is_writable(&self) -> bool {
        self.reader.is_loaded && self.writer.as_ref().is_some_and(Writer::is_idle)
    }

    /// Writes records, in one transaction if there is a transactional id.
    ///
    /// They are sent with the next input. The clock stands still during an input, so the time that the owner has taken for its
    /// decision would otherwise count against the producer's timeouts.
    ///
    /// # Panics
    /// If the topic is not writable, or there is no record.
    pub fn write(&mut self, records: Vec<StateRecord>) {
        assert!(self.is_writable(), "a write was decided on a state that may be incomplete");
        assert!(!records.is_empty(), "a write without records would never end");
        self.writer.as_mut().expect("it is writable").write(records);
    }

    /// Closes all connections.
    pub fn close<C>(mut self, cx: &mut Cx<'_, C>) {
        self.release(cx);
        self.reader.close(cx);
    }
}
