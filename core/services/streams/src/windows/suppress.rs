//! Holding back the updates of a table.

use klamm_service::{Direction, KeyRange};
use klamm_wire::Str;

use super::buffered::Buffered;
use super::clock::{Clock, Idleness};
use super::suppressed::Until;
use super::{BufferConfig, PAGE, Suppressed};
use crate::dsl::{Getter, KTable, Materialized, TypedStore, View};
use crate::engine::{Context, Operator, Schedule};
use crate::error::{Error, Result};
use crate::record::{Change, Data, Record, ValueAndTimestamp};
use crate::state::StoreKind;
use crate::topology::Graph;

const SUPPRESS: &str = "KTABLE-SUPPRESS-";

impl<K: Data, V: Data> KTable<K, V> {
    /// Holds back updates, and forwards only the latest one of each key.
    pub fn suppress(&self, suppressed: Suppressed<K>) -> Self {
        let graph = &mut *self.base.graph();
        let given = suppressed.name.clone().or_else(|| self.base.next_name.clone());
        let name = given.clone().unwrap_or_else(|| graph.new_name(SUPPRESS));
        let mut options = Materialized::new().or_serdes(&self.base.serdes);
        (options.name, options.logged) =
            (given.map(|name| format!("{name}-store").into()), suppressed.buffer.logged);
        let store = TypedStore::new(graph, &options, SUPPRESS, StoreKind::Buffer);
        if let Some(problem) = self.suppression_problem(graph, &suppressed) {
            graph.problem(format!("{name} {problem}"));
        }
        self.enable_old_values(graph, true);

        let parent = graph.node(self.base.node);
        let (delay, window_end, window_clocks) = match suppressed.until {
            Until::TimeLimit(limit) => (limit, None, Vec::new()),
            Until::WindowCloses(end) => {
                (parent.grace_ms.unwrap_or(0), Some(end), parent.window_clocks.clone())
            }
        };
        let operator = Suppress {
            store: store.clone(),
            delay,
            window_end,
            window_clocks,
            limits: suppressed.buffer,
            clock: Clock::START,
            idleness: Idleness::new(suppressed.idle_timeout),
            records: 0,
            bytes: 0,
        };
        let node = graph.add(name, &[self.base.node], operator);
        graph.connect(node, &[store.store]);
        let parent = self.clone();
        let view = View::new(|_, _| true, move |graph| getter(store.clone(), parent.getter(graph)));
        Self::new(self.base.derive(node, self.base.serdes.clone()), view)
    }

    fn suppression_problem(&self, graph: &Graph, suppressed: &Suppressed<K>) -> Option<&'static str> {
        let parent = graph.node(self.base.node);
        match suppressed.until {
            _ if parent.is_versioned => Some("cannot suppress the updates of a versioned table"),
            Until::TimeLimit(_) => None,
            _ if parent.grace_ms.is_none() => {
                Some("waits for windows to close, but does not follow a windowed aggregation")
            }
            _ if suppressed.buffer.emits_early => {
                Some("emits final results, so its buffer needs shut_down_when_full")
            }
            _ if suppressed.idle_timeout.is_some() => {
                Some("emits final results, so close_when_idle must be set on the windows")
            }
            Until::WindowCloses(_) => None,
        }
    }
}

/// Reads the rows as they were last emitted.
fn getter<K: Data, V: Data>(store: TypedStore<K, V>, parent: Getter<K, V>) -> Getter<K, V> {
    Getter::new([&[store.store], &parent.stores[..]].concat(), false, move |cx, key, _| {
        let bytes = store.write_key(cx, key)?;
        let Some(row) = store.rows(cx).get(&bytes)? else { return parent.get(cx, key, None) };
        let prior =
            Buffered::decode(&row.value)?.prior.map(|prior| store.read_value(cx, prior)).transpose()?;
        Ok(prior.map(|value| ValueAndTimestamp { value, timestamp: -1 }))
    })
}

#[derive(Clone)]
struct Suppress<K, V> {
    store: TypedStore<K, V>,
    /// A key is emitted this long after its time in the buffer.
    delay: i64,
    /// Gives that time for final results. Otherwise it is the timestamp of the key's first update.
    window_end: Option<fn(&K) -> i64>,
    /// The marks to which idleness has advanced the upstream aggregations.
    window_clocks: Vec<Str>,
    limits: BufferConfig,
    clock: Clock,
    idleness: Idleness,
    /// Counted only if the buffer is bounded.
    records: u64,
    bytes: u64,
}

impl<K: Data, V: Data> Operator for Suppress<K, V> {
    type Key = K;
    type Value = Change<V>;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.clock = Clock::restore(cx);
        self.idleness.init(cx);
        let mut remaining = self.limits.is_bounded().then(KeyRange::all);
        while let Some(keys) = remaining {
            let page = self.store.rows(cx).range(&keys, Direction::Forward, PAGE)?;
            for (key, row) in &page {
                self.count(key, None, Some(&Buffered::decode(&row.value)?));
            }
            remaining = page.get(PAGE - 1).map(|(last, _)| keys.after(last));
        }
        Ok(())
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, Change<V>>) -> Result<()> {
        self.clock.advance(cx, record.timestamp);
        let timestamp = record.timestamp;
        self.buffer(cx, record)?;
        self.emit_due(cx, timestamp)?;
        while self.records > self.limits.records_max || self.bytes > self.limits.bytes_max {
            let Some((_, key)) =
                self.store.rows(cx).oldest(i64::MAX, 1)?.pop().filter(|_| self.limits.emits_early)
            else {
                let Self { records, bytes, .. } = self;
                return Err(Error::new(format_args!(
                    "the buffer has exceeded its limit with {records} records and {bytes} bytes: raise it in the BufferConfig"
                )));
            };
            self.emit(cx, &key, timestamp)?;
        }
        Ok(())
    }

    fn punctuate(&mut self, cx: &mut Context<'_>, _: Schedule, _: i64) -> Result<()> {
        let time = self.idleness.stream_time(cx, self.clock.time());
        self.advance_without_record(cx, time)
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let time = self.window_clocks.iter().map(|name| cx.mark(name)).min().flatten();
        self.advance_without_record(cx, time)?;
        // The cache of this store only merges its changelog records.
        let (state, id, _) = cx.state(self.store.store);
        state.flush(id);
        Ok(())
    }
}

impl<K: Data, V: Data> Suppress<K, V> {
    fn buffer(&mut self, cx: &mut Context<'_>, record: Record<K, Change<V>>) -> Result<()> {
        let (Some(key), Some(change)) = (&record.key, &record.value) else { return Ok(()) };
        let time = self.window_end.map_or(record.timestamp, |end| end(key));
        let key = self.store.write_key(cx, key)?;
        let write =
            |value: &Option<V>| value.as_ref().map(|value| self.store.write_value(cx, value)).transpose();
        let (old, new) = (write(&change.old)?, write(&change.new)?);
        let (old, new) = (old.as_ref().map(|old| &old[..]), new.as_ref().map(|new| &new[..]));

        let row = self.store.rows(cx).get(&key)?;
        let replaced = row.as_ref().map(|row| Buffered::decode(&row.value)).transpose()?;
        let (prior, time) = replaced.as_ref().map_or((old, time), |replaced| (replaced.prior, replaced.time));
        let position = cx.position();
        let buffered =
            Buffered { prior, old, new, time, ..Buffered::new(&position, record.timestamp, record.headers) };
        self.store.rows(cx).put(&key, Some(&buffered.encode()), record.timestamp)?;
        self.count(&key, replaced.as_ref(), Some(&buffered));
        Ok(())
    }

    fn advance_without_record(&mut self, cx: &mut Context<'_>, time: Option<i64>) -> Result<()> {
        match time {
            Some(time) if self.clock.advance(cx, time) => self.emit_due(cx, time),
            _ => Ok(()),
        }
    }

    fn emit_due(&mut self, cx: &mut Context<'_>, now: i64) -> Result<()> {
        loop {
            let due = self.store.rows(cx).oldest(self.clock.time().saturating_sub(self.delay), PAGE)?;
            due.iter().try_for_each(|(_, key)| self.emit(cx, key, now))?;
            if due.len() < PAGE {
                return Ok(());
            }
        }
    }

    /// Forwards the update of a key, and removes it with a tombstone that has the timestamp `now`.
    fn emit(&mut self, cx: &mut Context<'_>, key: &[u8], now: i64) -> Result<()> {
        let row =
            self.store.rows(cx).get(key)?.ok_or_else(|| Error::new("the buffer lacks a key of its index"))?;
        let buffered = Buffered::decode(&row.value)?;
        // A window that is deleted before it closes has never been emitted.
        if buffered.new.is_some() || self.window_end.is_none() {
            let read = |bytes: Option<&[u8]>| bytes.map(|bytes| self.store.read_value(cx, bytes)).transpose();
            let value = Some(Change::new(read(buffered.new)?, read(buffered.old)?));
            let (key, headers) = (Some(self.store.read_key(cx, key)?), buffered.headers.clone());
            cx.forward(Record { key, value, timestamp: buffered.timestamp, headers })?;
        }
        self.store.rows(cx).put(key, None, now)?;
        self.count(key, Some(&buffered), None);
        Ok(())
    }

    fn count(&mut self, key: &[u8], removed: Option<&Buffered<'_>>, added: Option<&Buffered<'_>>) {
        if self.limits.is_bounded() {
            let size = |buffered: Option<&Buffered<'_>>| buffered.map_or(0, |buffered| buffered.size(key));
            self.records = self.records + u64::from(added.is_some()) - u64::from(removed.is_some());
            self.bytes = self.bytes + size(added) - size(removed);
        }
    }
}
