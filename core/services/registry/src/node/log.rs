//! Follows the topic, and applies its committed records to the state.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use klamm_client::consumer::{ConsumerRecord, RequestId};
use klamm_client::reader::{ReaderCommand, ReaderConfig, ReaderOutcome, TopicReader};
use klamm_common::types::Offset;
use klamm_service::{Client, Cx, Event, Input, Timestamp};

use super::setup::bounded;
use crate::config::RegistryConfig;
use crate::model::parser::Parser;
use crate::model::record::Record;
use crate::model::state::State;

/// A point in the topic that the state has to reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ticket {
    /// The end that the partition's leader reports in the catch-up with this number. A deposed broker that does not know it
    /// yet reports an old end, so no write may be decided on this alone.
    End(u64),
    /// The record at this offset.
    Record(Offset),
}

/// The key and the value of a record.
pub(super) type Encoded = (Bytes, Option<Bytes>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    None,
    /// A ticket may have been reached.
    CaughtUp,
    /// The topic was deleted and created again.
    Replaced,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    pub(super) state: State,
    pub(super) parser: Parser,
    pub(super) skipped: u64,
    reader: Option<Client<TopicReader>>,
    is_loaded: bool,
    /// Other spellings of a key in the topic. Compaction compares bytes, so a change is written under each of them.
    spellings: BTreeMap<Vec<u8>, BTreeSet<Bytes>>,
    last_offset: Option<Offset>,
    /// The numbers of the last catch-up that has ended, and of the last one that is needed.
    reached: u64,
    wanted: u64,
    /// The one catch-up that runs, and when it began.
    running: Option<(u64, Timestamp)>,
}

impl Log {
    pub(super) fn open(&mut self, cx: &mut Cx<'_, ()>, config: &RegistryConfig) {
        self.reader = Some(Client::new(cx, |cluster, rng| {
            TopicReader::new(ReaderConfig::new(bounded(cluster, config), config.topic.clone()), rng)
        }));
        self.maybe_catch_up(cx);
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    pub(super) fn catch_up(&mut self, cx: &mut Cx<'_, ()>) -> Ticket {
        // A catch-up that runs already may have asked for the end of the topic too early.
        self.wanted = self.running.map_or(self.reached, |(number, _)| number) + 1;
        self.maybe_catch_up(cx);
        Ticket::End(self.wanted)
    }

    pub(super) fn has_reached(&self, ticket: Ticket) -> bool {
        self.is_loaded
            && match ticket {
                Ticket::End(number) => self.reached >= number,
                Ticket::Record(offset) => self.last_offset >= Some(offset),
            }
    }

    /// The offset of the last record that was read.
    pub(super) fn last_offset(&self) -> Option<Offset> {
        self.last_offset
    }

    /// Since when the reader has tried to reach the end of the topic.
    pub(super) fn waiting_since(&self) -> Option<Timestamp> {
        self.running.map(|(_, since)| since)
    }

    pub(super) fn encode(&self, records: &[Record]) -> Vec<Encoded> {
        let mut encoded = Vec::new();
        for record in records {
            let (key, value) = (record.key(), record.value().map(Bytes::from));
            let others = self.spellings.get(&key).into_iter().flatten().cloned();
            encoded.extend(others.chain([key.into()]).map(|key| (key, value.clone())));
        }
        encoded
    }

    pub(super) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) -> Progress {
        self.reader.iter_mut().for_each(|reader| reader.drive(cx, input));
        let mut progress = Progress::None;
        while let Some(outcome) = self.reader.as_mut().and_then(Client::outcome) {
            progress = progress.max(self.on_outcome(cx, outcome));
        }
        progress
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.reader.as_ref()?.next_deadline()
    }

    fn on_outcome(&mut self, cx: &mut Cx<'_, ()>, outcome: ReaderOutcome) -> Progress {
        let unreadable = |reason: String| Event::warn("cannot read the schemas topic").with("reason", reason);
        match outcome {
            ReaderOutcome::Records(records) => {
                let records = records.iter().filter(|record| record.partition.partition == 0);
                records.for_each(|record| self.apply(cx, record));
                return Progress::CaughtUp;
            }
            ReaderOutcome::Loaded => {
                self.is_loaded = true;
                cx.observe(Event::info("schemas loaded").with("schemas", self.state.schema_count()));
                return Progress::CaughtUp;
            }
            ReaderOutcome::CaughtUp(RequestId(number)) => {
                (self.reached, self.running) = (number, None);
                self.maybe_catch_up(cx);
                return Progress::CaughtUp;
            }
            ReaderOutcome::Reset => {
                cx.observe(Event::warn(
                    "the schemas topic was deleted and created again; its schemas are lost",
                ));
                self.reader.take().into_iter().for_each(|reader| reader.close(cx));
                self.state.clear();
                let state = std::mem::take(&mut self.state);
                *self = Self { state, reached: self.reached, wanted: self.wanted, ..Self::default() };
                return Progress::Replaced;
            }
            ReaderOutcome::Unavailable(code) => cx.observe(unreadable(code.to_string())),
            ReaderOutcome::Error(error) => cx.observe(unreadable(error.to_string())),
            _ => {}
        }
        Progress::None
    }

    fn maybe_catch_up(&mut self, cx: &mut Cx<'_, ()>) {
        if let Some(reader) = &mut self.reader
            && self.running.is_none()
            && self.wanted > self.reached
        {
            self.running = Some((self.wanted, cx.now.monotonic));
            reader.command(cx, ReaderCommand::CatchUp(RequestId(self.wanted)));
        }
    }

    fn apply(&mut self, cx: &mut Cx<'_, ()>, read: &ConsumerRecord) {
        self.last_offset = Some(read.offset);
        let key = read.key.as_deref().unwrap_or_default();
        match Record::decode(key, read.value.as_deref()) {
            Ok(Some(record)) => {
                let own = record.key();
                if own != key {
                    // A slice would keep the whole fetch response in memory.
                    self.spellings.entry(own).or_default().insert(Bytes::copy_from_slice(key));
                }
                self.parser.observe(&record);
                self.state.apply(record);
            }
            Ok(None) => {}
            Err(unreadable) => {
                self.skipped += 1;
                unreadable.id.into_iter().for_each(|(context, id)| self.state.reserve_id(&context, id));
                let event = Event::warn("skipped an unreadable record").with("offset", read.offset);
                cx.observe(event.with("reason", unreadable.reason));
            }
        }
    }
}
