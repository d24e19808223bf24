//! Reads a state topic, and knows how far its owner has seen it.

use std::fmt;

use klamm_client::ErrorClass;
use klamm_client::consumer::{ConsumerError, RequestId};
use klamm_client::reader::{ReaderCommand, ReaderConfig, ReaderOutcome, TopicReader};
use klamm_common::security::sasl::LoginError;
use klamm_common::types::Offset;
use klamm_wire::ErrorCode;

use super::{ClusterAccess, StateEvent, StateFlaw};
use crate::{Client, ClientId, Cx, Input, Str, Timestamp};

/// A point in the topic that the state has to reach. The default is reached when the topic is loaded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ticket {
    /// The number of a catch-up.
    catch_up: u64,
    /// The partitions and offsets of records.
    records: Vec<(i32, Offset)>,
}

impl Ticket {
    /// The record at this offset of the first partition, whether or not it still exists.
    pub fn record(offset: Offset) -> Self {
        Self::default().and_records([(0, offset)])
    }

    pub(super) fn and_records(mut self, records: impl IntoIterator<Item = (i32, Offset)>) -> Self {
        self.records.extend(records);
        self
    }
}

/// Why a state topic cannot be read at present.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// The topic cannot be described, usually because it does not exist.
    Topic(ErrorCode),
    /// A partition cannot be read.
    Partition(ConsumerError),
}

impl ReadError {
    /// The broker's error code, if there is one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Topic(code) | Self::Partition(ConsumerError::Partition(_, code)) => Some(*code),
            Self::Partition(_) => None,
        }
    }

    /// Whether the topic does not exist.
    pub fn is_missing(&self) -> bool {
        *self == Self::Topic(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
    }

    /// Whether it can pass without an administrator's help.
    pub fn is_retriable(&self) -> bool {
        self.code().is_some_and(|code| ErrorClass::of(code).is_retriable())
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(code) => code.fmt(f)?,
            Self::Partition(error) => error.fmt(f)?,
        }
        if self.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) {
            f.write_str("; the Kafka principal needs the Read permission on the topic")?;
        }
        Ok(())
    }
}

impl std::error::Error for ReadError {}

#[derive(Clone, Debug)]
pub(super) struct Reader {
    pub(super) topic: Str,
    pub(super) is_loaded: bool,
    pub(super) flaw: Option<StateFlaw>,
    client: Client<TopicReader>,
    /// The numbers of the last catch-up that has ended, and of the last one that is needed.
    reached: u64,
    wanted: u64,
    /// The one catch-up that runs, and when it began.
    running: Option<(u64, Timestamp)>,
    /// The position in the first partition at the last [`StateEvent::Advanced`].
    reported: Option<Offset>,
    /// The offset of the last record. Only an injected bug waits for it.
    last_offset: Option<Offset>,
}

impl Reader {
    pub(super) fn open<C>(cx: &mut Cx<'_, C>, access: &ClusterAccess, config: ReaderConfig) -> Self {
        let topic = config.topic.clone();
        let mut client = access.open(cx, |_, rng| TopicReader::new(config, rng));
        client.drive(cx, &mut Input::<()>::Start);

        Self {
            topic,
            is_loaded: false,
            flaw: None,
            client,
            reached: 0,
            wanted: 0,
            running: None,
            reported: None,
            last_offset: None,
        }
    }

    pub(super) fn client_id(&self) -> ClientId {
        self.client.id()
    }

    pub(super) fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        self.client.drive(cx, input);
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.client.next_deadline()
    }

    pub(super) fn position(&self, partition: i32) -> Option<Offset> {
        self.client.machine().position(partition)
    }

    pub(super) fn catch_up<C>(&mut self, cx: &mut Cx<'_, C>) -> Ticket {
        // A catch-up that runs already may have asked for the end too early.
        self.wanted = self.running.map_or(self.reached, |(number, _)| number) + 1;
        self.maybe_catch_up(cx);
        Ticket { catch_up: self.wanted, records: Vec::new() }
    }

    pub(super) fn catching_up_since(&self) -> Option<Timestamp> {
        self.running.map(|(_, since)| since)
    }

    pub(super) fn has_reached(&self, ticket: &Ticket) -> bool {
        // The position includes the records that the owner has not taken yet.
        let has_passed = |&(partition, offset): &(i32, Offset)| match self.flaw {
            Some(StateFlaw::CompactedRecordAwaited) => self.last_offset >= Some(offset),
            _ => !self.client.has_outcome() && self.position(partition) > Some(offset),
        };
        self.is_loaded && self.reached >= ticket.catch_up && ticket.records.iter().all(has_passed)
    }

    pub(super) fn set_paused<C>(&mut self, cx: &mut Cx<'_, C>, is_paused: bool) {
        self.client.command(cx, if is_paused { ReaderCommand::Pause } else { ReaderCommand::Resume });
    }

    pub(super) fn take_refusal(&mut self) -> Option<LoginError> {
        self.client.take_refusal()
    }

    pub(super) fn close<C>(self, cx: &mut Cx<'_, C>) {
        self.client.close(cx);
    }

    pub(super) fn event<C>(&mut self, cx: &mut Cx<'_, C>) -> Option<StateEvent> {
        while let Some(outcome) = self.client.outcome() {
            if let Some(event) = self.on_outcome(cx, outcome) {
                return Some(event);
            }
        }

        // The position also passes transaction markers and the gaps of compaction, for which there is no outcome.
        let position = self.position(0);
        (std::mem::replace(&mut self.reported, position) != position).then_some(StateEvent::Advanced)
    }

    fn on_outcome<C>(&mut self, cx: &mut Cx<'_, C>, outcome: ReaderOutcome) -> Option<StateEvent> {
        Some(match outcome {
            ReaderOutcome::Records(records) => {
                self.last_offset = records.last().map(|record| record.offset);
                StateEvent::Records(records)
            }
            ReaderOutcome::Loaded => {
                self.is_loaded = true;
                StateEvent::Loaded
            }
            ReaderOutcome::CaughtUp(RequestId(number)) => {
                assert_eq!(
                    self.running.map(|(running, _)| running),
                    Some(number),
                    "one catch-up runs at a time"
                );
                (self.reached, self.running) = (number, None);
                self.maybe_catch_up(cx);
                StateEvent::Advanced
            }
            ReaderOutcome::Reset => {
                (self.is_loaded, self.last_offset) = (false, None);
                StateEvent::Replaced
            }
            ReaderOutcome::Unavailable(code) => StateEvent::Unreadable(ReadError::Topic(code)),
            ReaderOutcome::Error(error) => StateEvent::Unreadable(ReadError::Partition(error)),
            _ => return None,
        })
    }

    fn maybe_catch_up<C>(&mut self, cx: &mut Cx<'_, C>) {
        if self.running.is_none() && self.wanted > self.reached {
            self.running = Some((self.wanted, cx.now.monotonic));
            self.client.command(cx, ReaderCommand::CatchUp(RequestId(self.wanted)));
        }
    }
}
