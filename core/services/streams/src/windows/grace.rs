//! Stream-table joins that wait for the table's late updates.

use std::sync::Arc;
use std::time::Duration;

use klamm_service::{Direction, KeyRange};
use klamm_wire::Str;

use super::PAGE;
use super::buffered::Buffered;
use super::clock::Clock;
use crate::dsl::{Joined, KStream, KTable, Materialized, TableJoin, TypedStore, millis};
use crate::engine::{Context, Operator};
use crate::error::{Error, Result};
use crate::record::{Data, Record};
use crate::state::{Blob, StoreKind};
use crate::topology::{Graph, NodeId};

/// A key of the buffer is a zero, the timestamp, the record's key and a sequence number.
const KEY_START: usize = 9;
const SEQUENCE_BYTES: usize = 4;

impl<K: Data, V: Data> KStream<K, V> {
    /// Like [`Self::join_table_with`], but each record waits until stream time is `grace` past it, so that it sees updates of
    /// the table that arrive late. Results are in the order of their timestamps. The table must be versioned, with a longer
    /// history than `grace`.
    pub fn join_table_with_grace<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joiner: impl Fn(&V, &VT) -> VR + Send + Sync + 'static,
        grace: Duration,
        joined: Joined<K, V>,
    ) -> KStream<K, VR> {
        let joiner = Arc::new(move |value: &V, row: Option<&VT>| Some(joiner(value, row?)));
        self.table_join(table, joined, false, joiner, &|graph, join| add(graph, join, millis(grace)))
    }

    /// Like [`Self::join_table_with_grace`], but it also joins records without a row, and at once those without a key.
    pub fn left_join_table_with_grace<VT: Data, VR: Data>(
        &self,
        table: &KTable<K, VT>,
        joiner: impl Fn(&V, Option<&VT>) -> VR + Send + Sync + 'static,
        grace: Duration,
        joined: Joined<K, V>,
    ) -> KStream<K, VR> {
        let joiner = Arc::new(move |value: &V, row: Option<&VT>| Some(joiner(value, row)));
        self.table_join(table, joined, true, joiner, &|graph, join| add(graph, join, millis(grace)))
    }
}

fn add<K: Data, V: Data>(graph: &mut Graph, join: TableJoin<K, V>, grace: i64) -> NodeId {
    let (name, parent) = (join.name.clone(), join.parent);
    let is_too_short =
        |store| matches!(graph.store(store).kind, StoreKind::Versioned { history } if history < grace);
    if !join.is_versioned {
        graph.problem(format!("{name} has a grace period, so its table must be versioned"));
    } else if join.stores.iter().copied().any(is_too_short) {
        graph.problem(format!("the grace period of {name} is longer than the history of its table"));
    }
    let sequence_mark = Str::from(format!("{name}-Buffer"));
    let options = Materialized::named(&sequence_mark).with_caching_disabled().or_serdes(&join.serdes);
    let store = TypedStore::key_value(graph, &options, "");
    let stores = [store.store];
    let node = graph.add(
        name,
        &[parent],
        DelayedJoin { join, store, grace, clock: Clock::START, sequence_mark, earliest: 0 },
    );
    graph.connect(node, &stores);
    node
}

#[derive(Clone)]
struct DelayedJoin<K, V> {
    join: TableJoin<K, V>,
    store: TypedStore<K, V>,
    grace: i64,
    clock: Clock,
    /// Counts the buffered records.
    sequence_mark: Str,
    /// No buffered record is earlier.
    earliest: i64,
}

impl<K: Data, V: Data> Operator for DelayedJoin<K, V> {
    type Key = K;
    type Value = V;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.clock = Clock::restore(cx);
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        if !self.join.accepts(cx, &record) {
            return Ok(());
        }
        let timestamp = record.timestamp;
        let is_late = timestamp < self.clock.time().saturating_sub(self.grace);
        let (Some(key), Some(value), false) = (&record.key, &record.value, is_late) else {
            return self.join.join(cx, record);
        };
        let (key, value) = (self.store.write_key(cx, key)?, self.store.write_value(cx, value)?);
        let sequence = cx.mark(&self.sequence_mark).unwrap_or(0) + 1;
        cx.set_mark(&self.sequence_mark, sequence);
        let key = Blob::concat(&[&first_key(timestamp), &key, &(sequence as i32 & i32::MAX).to_be_bytes()]);
        let position = cx.position();
        let buffered = Buffered { new: Some(&value), ..Buffered::new(&position, timestamp, record.headers) };
        self.store.rows(cx).put(&key, Some(&buffered.encode()), timestamp)?;
        self.earliest = self.earliest.min(timestamp);
        self.clock.advance(cx, timestamp);
        self.join_due(cx, timestamp)
    }
}

impl<K: Data, V: Data> DelayedJoin<K, V> {
    fn join_due(&mut self, cx: &mut Context<'_>, now: i64) -> Result<()> {
        let end = self.clock.time().saturating_sub(self.grace).saturating_add(1);
        if end <= self.earliest {
            return Ok(());
        }
        let mut remaining =
            Some(KeyRange::all().starting_at(&first_key(self.earliest)).before(&first_key(end)));
        while let Some(keys) = remaining {
            let page = self.store.rows(cx).range(&keys, Direction::Forward, PAGE)?;
            for (key, row) in &page {
                let record = self.read(cx, key, &row.value)?;
                self.store.rows(cx).put(key, None, now)?;
                self.join.join(cx, record)?;
            }
            remaining = page.get(PAGE - 1).map(|(last, _)| keys.after(last));
        }
        self.earliest = end;
        Ok(())
    }

    fn read(&self, cx: &Context<'_>, key: &[u8], value: &[u8]) -> Result<Record<K, V>> {
        let key = key.get(KEY_START..key.len().saturating_sub(SEQUENCE_BYTES));
        let key =
            self.store.read_key(cx, key.ok_or_else(|| Error::new("a key in the buffer is malformed"))?)?;
        let Buffered { new, timestamp, headers, .. } = Buffered::decode(value)?;
        let value = new.map(|new| self.store.read_value(cx, new)).transpose()?;
        Ok(Record { key: Some(key), value, timestamp, headers })
    }
}

fn first_key(timestamp: i64) -> [u8; KEY_START] {
    let mut key = [0; KEY_START];
    key[1..].copy_from_slice(&timestamp.to_be_bytes());
    key
}
