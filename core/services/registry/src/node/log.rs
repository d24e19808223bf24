//! Follows the topic, and applies its committed records to the state.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use klamm_client::consumer::ConsumerRecord;
use klamm_common::types::Offset;
use klamm_service::state_topic::{StateFlaw, StateRecord, StateTopic, Ticket};
use klamm_service::{Cx, Event, Timestamp};

use super::{setup, writer};
use crate::config::RegistryConfig;
use crate::flaw::RegistryFlaw;
use crate::model::parser::Parser;
use crate::model::record::{Origin, Record};
use crate::model::state::State;

#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    pub(super) state: State,
    pub(super) parser: Parser,
    pub(super) skipped: u64,
    /// Opened when the topic has been checked.
    pub(super) topic: Option<StateTopic>,
    /// Other spellings of a key in the topic. Compaction compares bytes, so a change is written under each of them.
    spellings: BTreeMap<Vec<u8>, BTreeSet<Bytes>>,
    last_offset: Option<Offset>,
}

impl Log {
    pub(super) fn open(&mut self, cx: &mut Cx<'_, ()>, config: &RegistryConfig) {
        if self.topic.is_some() {
            return;
        }

        let access = setup::access(cx, config);
        let mut topic = StateTopic::open_with(cx, &access, config.topic.clone(), |reader| {
            reader.marks_transactions = true
        });
        topic.enable_writes(writer::config(cx, config));
        if RegistryFlaw::IdFromStaleRead.is_on(config.flaw) {
            topic.inject(Some(StateFlaw::ReadBackSkipped));
        } else if RegistryFlaw::CompactedBarrierAwaited.is_on(config.flaw) {
            topic.inject(Some(StateFlaw::CompactedRecordAwaited));
        }
        self.topic = Some(topic);
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.topic.as_ref().is_some_and(StateTopic::is_loaded)
    }

    /// Whether this instance is the writer, and its state is complete.
    pub(super) fn is_writable(&self) -> bool {
        self.topic.as_ref().is_some_and(StateTopic::is_writable)
    }

    pub(super) fn write(&mut self, records: Vec<StateRecord>) {
        self.topic.as_mut().expect("a writable topic is open").write(records);
    }

    /// Before the topic is open, loading it reads to the end.
    pub(super) fn catch_up(&mut self, cx: &mut Cx<'_, ()>) -> Ticket {
        self.topic.as_mut().map(|topic| topic.catch_up(cx)).unwrap_or_default()
    }

    pub(super) fn has_reached(&self, ticket: &Ticket) -> bool {
        self.topic.as_ref().is_some_and(|topic| topic.has_reached(ticket))
    }

    /// The offset of the last record that was read.
    pub(super) fn last_offset(&self) -> Option<Offset> {
        self.last_offset
    }

    /// Since when the reader has tried to reach the end of the topic.
    pub(super) fn waiting_since(&self) -> Option<Timestamp> {
        self.topic.as_ref()?.catching_up_since()
    }

    pub(super) fn encode(&self, records: &[Record]) -> Vec<StateRecord> {
        let mut encoded = Vec::new();
        for record in records {
            let (key, value) = (record.key(), record.value().map(Bytes::from));
            let others = self.spellings.get(&key).into_iter().flatten().cloned();
            let with_key = |key| StateRecord { partition: Some(0), key: Some(key), value: value.clone() };
            encoded.extend(others.chain([key.into()]).map(with_key));
        }
        encoded
    }

    pub(super) fn on_records(&mut self, cx: &mut Cx<'_, ()>, records: &[ConsumerRecord]) {
        let records = records.iter().filter(|record| record.partition.partition == 0);
        records.for_each(|record| self.apply(cx, record));
    }

    pub(super) fn on_replaced(&mut self, cx: &mut Cx<'_, ()>) {
        cx.observe(Event::warn("the schemas topic was deleted and created again; its schemas are lost"));
        self.state.clear();
        *self = Self { state: std::mem::take(&mut self.state), topic: self.topic.take(), ..Self::default() };
    }

    fn apply(&mut self, cx: &mut Cx<'_, ()>, read: &ConsumerRecord) {
        self.last_offset = Some(read.offset);
        let key = read.key.as_deref().unwrap_or_default();
        let origin =
            Origin { timestamp_ms: read.timestamp_ms, is_transactional: read.is_marked_transactional() };
        match Record::decode(key, read.value.as_deref(), origin) {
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
