//! The store of a table, with its serdes.

use std::sync::Arc;

use super::{Getter, Materialized};
use crate::engine::{Context, Operator, Scratch};
use crate::error::Result;
use crate::record::{Change, Data, Record, ValueAndTimestamp};
use crate::serdes::Serde;
use crate::state::{Put, Stamped, StoreKind, StoreSpec};
use crate::topology::{Graph, Purpose, StoreRef};

/// How many expired keys are read at once.
const EXPIRY_PAGE: usize = 256;

/// A store with its serdes. For a windowed store, `K` is the key without its window.
#[derive(Clone, Debug)]
pub(crate) struct TypedStore<K, V> {
    pub(crate) store: StoreRef,
    pub(crate) key: Serde<K>,
    pub(crate) value: Serde<V>,
    ttl_ms: Option<i64>,
}

impl<K: Data, V: Data> TypedStore<K, V> {
    /// Declares a store. It generates a name with `prefix` if `options` has none.
    pub(crate) fn new(
        graph: &mut Graph,
        options: &Materialized<K, V>,
        prefix: &str,
        kind: StoreKind,
    ) -> Self {
        let name = options.name.clone().unwrap_or_else(|| graph.new_store_name(prefix));
        let mut spec = StoreSpec::new(&*name, kind);
        (spec.logged, spec.cached) = (options.logged, options.cached);
        spec.log_config.clone_from(&options.changelog_configs);
        spec.time_index |= options.ttl_ms.is_some();
        if options.ttl_ms.is_some() && kind != StoreKind::KeyValue {
            graph.problem(format!(
                "the store {name} is windowed or versioned, so with_ttl does not apply to it"
            ));
        }
        if options.history_ms.is_some() && kind.is_windowed() {
            graph.problem(format!("the windowed store {name} cannot be versioned"));
        }
        if options.retention_ms.is_some() && !kind.is_windowed() {
            graph.problem(format!("the store {name} has no windows, so with_retention does not apply to it"));
        }
        let store = graph.add_store(spec);
        let (key, value) = options.serdes.resolve(graph, Purpose::Store(store));
        graph.set_store_serdes(store, key.clone(), value.clone());
        Self { store, key, value, ttl_ms: options.ttl_ms }
    }

    /// Declares a key-value store or a versioned one.
    pub(crate) fn key_value(graph: &mut Graph, options: &Materialized<K, V>, prefix: &str) -> Self {
        let kind = options.history_ms.map_or(StoreKind::KeyValue, |history| StoreKind::Versioned { history });
        Self::new(graph, options, prefix, kind)
    }

    pub(crate) fn is_versioned(&self, graph: &Graph) -> bool {
        matches!(graph.store(self.store).kind, StoreKind::Versioned { .. })
    }

    pub(crate) fn has_ttl(&self) -> bool {
        self.ttl_ms.is_some()
    }

    pub(crate) fn write_key(&self, cx: &Context<'_>, key: &K) -> Result<Scratch> {
        Ok(Scratch::of(&self.key, &cx.store_context(self.store, true), key)?)
    }

    pub(crate) fn write_value(&self, cx: &Context<'_>, value: &V) -> Result<Scratch> {
        Ok(Scratch::of(&self.value, &cx.store_context(self.store, false), value)?)
    }

    pub(crate) fn read_key(&self, cx: &Context<'_>, bytes: &[u8]) -> Result<K> {
        Ok(self.key.deserialize(&cx.store_context(self.store, true), bytes)?)
    }

    pub(crate) fn read_value(&self, cx: &Context<'_>, bytes: &[u8]) -> Result<V> {
        Ok(self.value.deserialize(&cx.store_context(self.store, false), bytes)?)
    }

    /// The latest row of a serialized key.
    pub(crate) fn get(&self, cx: &mut Context<'_>, key: &[u8]) -> Result<Option<ValueAndTimestamp<V>>> {
        let (state, id, disk) = cx.state(self.store);
        let Some(Stamped { value, timestamp }) = state.key_value(id, disk).get(key)? else { return Ok(None) };
        Ok(Some(ValueAndTimestamp { value: self.read_value(cx, &value)?, timestamp }))
    }

    fn get_as_of(&self, cx: &mut Context<'_>, key: &[u8], time: i64) -> Result<Option<ValueAndTimestamp<V>>> {
        let (state, id, disk) = cx.state(self.store);
        let Some(version) = state.key_value(id, disk).get_as_of(key, time)? else { return Ok(None) };
        Ok(Some(ValueAndTimestamp {
            value: self.read_value(cx, &version.value)?,
            timestamp: version.timestamp,
        }))
    }

    /// Whether the caller of [`Self::update`] must provide the old value.
    pub(crate) fn needs_old_value(&self, cx: &mut Context<'_>) -> bool {
        cx.sends_old_values() && !self.is_cached(cx)
    }

    fn is_cached(&self, cx: &mut Context<'_>) -> bool {
        let (state, id, _) = cx.state(self.store);
        state.is_cached(id)
    }

    /// Stores the record's value under its serialized key, and forwards the change unless it waits in the cache.
    pub(crate) fn update(
        &self,
        cx: &mut Context<'_>,
        key: &[u8],
        record: Record<K, V>,
        old: Option<V>,
    ) -> Result<()> {
        self.update_at(cx, key, record.timestamp, record, old)
    }

    /// [`Self::update`] with another timestamp for the store than for the forwarded change.
    pub(super) fn update_at(
        &self,
        cx: &mut Context<'_>,
        key: &[u8],
        timestamp: i64,
        mut record: Record<K, V>,
        old: Option<V>,
    ) -> Result<()> {
        let new = record.value.take();
        let bytes = new.as_ref().map(|new| self.write_value(cx, new)).transpose()?;
        let (state, id, disk) = cx.state(self.store);
        let mut store = state.key_value(id, disk).with_headers(&record.headers);
        let put = store.put(key, bytes.as_ref().map(|bytes| &bytes[..]), timestamp)?;
        if put == Put::Rejected {
            cx.drop_record();
        }
        if put == Put::Rejected || self.is_cached(cx) {
            return Ok(());
        }
        let old = old.filter(|_| cx.sends_old_values());
        cx.forward(record.with_value(Some(Change { new, old, is_latest: put == Put::Latest })))
    }

    /// Like [`Self::update`], with the old value from the store.
    pub(crate) fn replace(&self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        let Some(key) = &record.key else { return Ok(()) };
        let key = self.write_key(cx, key)?;
        let old = self.old_value(cx, &key)?;
        self.update(cx, &key, record, old)
    }

    fn old_value(&self, cx: &mut Context<'_>, key: &[u8]) -> Result<Option<V>> {
        Ok(if self.needs_old_value(cx) { self.get(cx, key)?.map(|old| old.value) } else { None })
    }

    /// Forwards the updates that wait in the cache of a store without windows.
    pub(crate) fn flush(&self, cx: &mut Context<'_>) -> Result<()> {
        if !cx.has_store(self.store) {
            return Ok(());
        }
        let (state, id, _) = cx.state(self.store);
        for update in state.flush(id) {
            let read = |bytes: Option<&[u8]>| bytes.map(|bytes| self.read_value(cx, bytes)).transpose();
            let old = update.old.as_deref().filter(|_| cx.sends_old_values());
            let change = Change::new(read(update.new.as_deref())?, read(old)?);
            let key = Some(self.read_key(cx, &update.key)?);
            cx.forward(Record {
                key,
                value: Some(change),
                timestamp: update.timestamp,
                headers: update.headers,
            })?;
        }
        Ok(())
    }

    /// Starts the calls of [`Operator::advance`], if rows expire.
    pub(crate) fn init(&self, cx: &mut Context<'_>) {
        if self.ttl_ms.is_some() {
            cx.watch_stream_time();
        }
    }

    /// Deletes the rows that have expired, oldest first. A tombstone has the time at which its row expired.
    pub(crate) fn expire(&self, cx: &mut Context<'_>) -> Result<()> {
        let Some(ttl_ms) = self.ttl_ms else { return Ok(()) };
        let until = cx.stream_time().saturating_sub(ttl_ms);
        loop {
            let (state, id, disk) = cx.state(self.store);
            let expired = state.key_value(id, disk).oldest(until, EXPIRY_PAGE)?;
            for (timestamp, key) in &expired {
                let tombstone = Record::new(Some(self.read_key(cx, key)?), None, timestamp + ttl_ms);
                let old = self.old_value(cx, key)?;
                self.update(cx, key, tombstone, old)?;
            }
            if expired.len() < EXPIRY_PAGE {
                return Ok(());
            }
        }
    }

    /// Reads the rows of a store without windows.
    pub(crate) fn getter(&self, graph: &Graph) -> Getter<K, V> {
        let store = self.clone();
        Getter::new(vec![self.store], self.is_versioned(graph), move |cx, key, as_of| {
            let key = store.write_key(cx, key)?;
            match as_of {
                Some(time) => store.get_as_of(cx, &key, time),
                None => store.get(cx, &key),
            }
        })
    }

    /// An operator that owns this store, and so flushes it.
    pub(crate) fn operator<VI: Data>(
        &self,
        process: impl Fn(&Self, &mut Context<'_>, Record<K, VI>) -> Result<()> + Send + Sync + 'static,
    ) -> StoreOperator<K, V, VI> {
        StoreOperator { store: self.clone(), process: Arc::new(process) }
    }
}

type Process<K, V, VI> =
    dyn Fn(&TypedStore<K, V>, &mut Context<'_>, Record<K, VI>) -> Result<()> + Send + Sync;

/// The result of [`TypedStore::operator`].
#[derive(Clone)]
pub(crate) struct StoreOperator<K, V, VI> {
    store: TypedStore<K, V>,
    process: Arc<Process<K, V, VI>>,
}

impl<K: Data, V: Data, VI: Data> Operator for StoreOperator<K, V, VI> {
    type Key = K;
    type Value = VI;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.store.init(cx);
        Ok(())
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.store.expire(cx)
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, VI>) -> Result<()> {
        (self.process)(&self.store, cx, record)
    }

    fn flush(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.store.flush(cx)
    }
}
