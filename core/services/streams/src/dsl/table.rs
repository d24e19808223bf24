//! Tables, and the operators that compute each row from one row.

use std::fmt;
use std::sync::Arc;

use super::{Base, Getter, KStream, Materialized, Serdes, StreamsBuilder, TypedStore, View};
use crate::engine::{Context, from_fn};
use crate::error::Result;
use crate::record::{Change, Data, Record, ValueAndTimestamp};
use crate::topology::Graph;

/// Computes a row from the parent table's row. `None` is no row.
pub(crate) type Compute<K, V, VR> =
    Arc<dyn Fn(&mut Context<'_>, &K, Option<V>, i64) -> Result<Option<VR>> + Send + Sync>;

const FILTER: &str = "KTABLE-FILTER-";
const MAP_VALUES: &str = "KTABLE-MAPVALUES-";

/// The latest value of each key. A record without a value deletes its row.
///
/// A table gets a store if it is an aggregate, if its [`Materialized`] has a name or a TTL, or if a later operator needs its rows.
#[derive(Clone, Debug)]
#[must_use]
pub struct KTable<K, V> {
    pub(crate) base: Base<K, V>,
    view: View<K, V>,
}

/// A table of which every instance has all partitions. Its updates are not synchronized with the time of streams.
#[derive(Clone)]
pub struct GlobalKTable<K, V> {
    pub(super) builder: StreamsBuilder,
    pub(super) getter: Getter<K, V>,
}

impl<K, V> fmt::Debug for GlobalKTable<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GlobalKTable")
    }
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Names the next operator.
    pub fn with_name(&self, name: &str) -> Self {
        Self { base: self.base.with_name(name), view: self.view.clone() }
    }

    /// The updates of the table. A deletion is a record without a value.
    pub fn to_stream(&self) -> KStream<K, V> {
        let operator = from_fn(|cx, mut record: Record<K, Change<V>>| {
            let new = record.value.take().and_then(|change| change.new);
            cx.forward(record.with_value(new))
        });
        let node = self.base.add(&mut self.base.graph(), "KTABLE-TOSTREAM-", operator);
        KStream::new(self.base.derive(node, self.base.serdes.clone()), false)
    }

    /// The updates of the table, each with the new and the previous row. This may give the table a store.
    pub fn to_stream_with_previous(&self) -> KStream<K, (Option<V>, Option<V>)> {
        let operator = from_fn(|cx, mut record: Record<K, Change<V>>| {
            let rows = record.value.take().map(|change| (change.new, change.old));
            cx.forward(record.with_value(rows))
        });
        let graph = &mut *self.base.graph();
        self.enable_old_values(graph, true);
        let node = self.base.add(graph, "KTABLE-TOSTREAM-", operator);
        KStream::new(self.base.derive(node, self.base.serdes.of_key()), false)
    }

    /// Keeps the rows that satisfy the predicate; the others are deleted.
    pub fn filter(&self, predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Self {
        self.add_filter(predicate, None)
    }

    /// [`Self::filter`] with options for its store.
    pub fn filter_with(
        &self,
        predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> Self {
        self.skip_number_if_unnamed(&materialized);
        self.add_filter(predicate, Some(materialized))
    }

    /// Deletes the rows that satisfy the predicate.
    pub fn filter_not(&self, predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static) -> Self {
        self.filter(move |key, value| !predicate(key, value))
    }

    /// Replaces each value. The function is called again whenever a table without a store is read.
    pub fn map_values<VR: Data>(&self, mapper: impl Fn(V) -> VR + Send + Sync + 'static) -> KTable<K, VR> {
        self.map_values_with_key(move |_, value| Some(mapper(value)))
    }

    /// [`Self::map_values`] with the key. `None` deletes the row.
    pub fn map_values_with_key<VR: Data>(
        &self,
        mapper: impl Fn(&K, V) -> Option<VR> + Send + Sync + 'static,
    ) -> KTable<K, VR> {
        self.add_computed(MAP_VALUES, of_rows(mapper), self.base.serdes.of_key(), None, false)
    }

    /// [`Self::map_values_with_key`] with options for its store.
    pub fn map_values_with<VR: Data>(
        &self,
        mapper: impl Fn(&K, V) -> Option<VR> + Send + Sync + 'static,
        materialized: Materialized<K, VR>,
    ) -> KTable<K, VR> {
        self.skip_number_if_unnamed(&materialized);
        self.add_computed(MAP_VALUES, of_rows(mapper), self.base.serdes.of_key(), Some(materialized), false)
    }

    pub(crate) fn new(base: Base<K, V>, view: View<K, V>) -> Self {
        Self { base, view }
    }

    /// The table of a node that writes every row to a store without windows.
    pub(crate) fn stored(graph: &mut Graph, base: Base<K, V>, store: &TypedStore<K, V>) -> Self {
        graph.connect(base.node, &[store.store]);
        graph.node_mut(base.node).is_versioned = store.is_versioned(graph);
        Self::new(base, View::stored(store.getter(graph)))
    }

    /// Reads the rows. This may give an upstream table a store.
    pub(crate) fn getter(&self, graph: &mut Graph) -> Getter<K, V> {
        (self.view.getter)(graph)
    }

    /// [`Self::getter`] for a join that this table also triggers. A cache would let the join read updates that it has not
    /// received, and may never receive, so the stores get none.
    pub(super) fn uncached_getter(&self, graph: &mut Graph) -> Getter<K, V> {
        let getter = self.getter(graph);
        getter.stores.iter().for_each(|store| graph.store_mut(*store).cached = false);
        getter
    }

    /// Has the table set `Change::old`, and returns whether it does. It always does if it `may_add_store`.
    pub(crate) fn enable_old_values(&self, graph: &mut Graph, may_add_store: bool) -> bool {
        let sends = graph.node(self.base.node).sends_old_values
            || (self.view.enable_old_values)(graph, may_add_store);
        graph.node_mut(self.base.node).sends_old_values = sends;
        sends
    }

    /// Java does so, and the following names must be the same.
    fn skip_number_if_unnamed<VR>(&self, materialized: &Materialized<K, VR>) {
        if materialized.name.is_none() {
            self.base.graph().new_name("");
        }
    }

    fn add_filter(
        &self,
        predicate: impl Fn(&K, &V) -> bool + Send + Sync + 'static,
        materialized: Option<Materialized<K, V>>,
    ) -> Self {
        let compute = of_rows(move |key, value| predicate(key, &value).then_some(value));
        let is_versioned = self.base.graph().node(self.base.node).is_versioned;
        let table = self.add_computed(FILTER, compute, self.base.serdes.clone(), materialized, !is_versioned);
        // With old values, the filter can omit the tombstones of rows that it has never forwarded.
        let graph = &mut *self.base.graph();
        graph.node_mut(table.base.node).sends_old_values = self.enable_old_values(graph, false);
        table
    }

    /// Adds a table whose rows are computed from this one's. It has a store only if `materialized` demands one.
    pub(crate) fn add_computed<VR: Data>(
        &self,
        prefix: &str,
        compute: Compute<K, V, VR>,
        inherited: Serdes<K, VR>,
        materialized: Option<Materialized<K, VR>>,
        omits_needless_tombstones: bool,
    ) -> KTable<K, VR> {
        let graph = &mut *self.base.graph();
        let rows = Computed { compute, omits_needless_tombstones };
        let has_options = materialized.is_some();
        let materialized = materialized.unwrap_or_default().or_serdes(&inherited);
        if materialized.demands_store() {
            let store = TypedStore::key_value(graph, &materialized, prefix);
            let node = self.base.add(
                graph,
                prefix,
                store.operator(move |store, cx, record| rows.store(store, cx, record)),
            );
            return KTable::stored(graph, self.base.derive(node, materialized.serdes), &store);
        }
        let view = self.computed_view(rows.compute.clone());
        let node = self.base.add(graph, prefix, from_fn(move |cx, record| rows.forward(cx, record)));
        graph.node_mut(node).is_versioned &= !has_options;
        KTable::new(self.base.derive(node, materialized.serdes), view)
    }

    fn computed_view<VR: Data>(&self, compute: Compute<K, V, VR>) -> View<K, VR> {
        let (parent, source) = (self.clone(), self.clone());
        let getter = move |graph: &mut Graph| {
            let (rows, compute) = (source.getter(graph), compute.clone());
            Getter::new(rows.stores.clone(), rows.is_versioned, move |cx, key, as_of| {
                let (value, timestamp) =
                    rows.get(cx, key, as_of)?.map_or((None, -1), |row| (Some(row.value), row.timestamp));
                Ok(compute(cx, key, value, timestamp)?.map(|value| ValueAndTimestamp { value, timestamp }))
            })
        };
        View::new(move |graph, may_add_store| parent.enable_old_values(graph, may_add_store), getter)
    }
}

fn of_rows<K, V, VR>(mapper: impl Fn(&K, V) -> Option<VR> + Send + Sync + 'static) -> Compute<K, V, VR> {
    Arc::new(move |_, key, value, _| Ok(value.and_then(|value| mapper(key, value))))
}

/// The processing of a table whose rows are computed from its parent's.
struct Computed<K, V, VR> {
    compute: Compute<K, V, VR>,
    omits_needless_tombstones: bool,
}

impl<K: Data, V: Data, VR: Data> Computed<K, V, VR> {
    fn forward(&self, cx: &mut Context<'_>, mut record: Record<K, Change<V>>) -> Result<()> {
        let (Some(key), Some(change)) = (&record.key, record.value.take()) else { return Ok(()) };
        let new = (self.compute)(cx, key, change.new, record.timestamp)?;
        let old =
            if cx.sends_old_values() { (self.compute)(cx, key, change.old, record.timestamp)? } else { None };
        if self.may_omit(cx, new.as_ref()) && old.is_none() {
            return Ok(());
        }
        cx.forward(record.with_value(Some(Change { new, old, is_latest: change.is_latest })))
    }

    fn store(
        &self,
        store: &TypedStore<K, VR>,
        cx: &mut Context<'_>,
        mut record: Record<K, Change<V>>,
    ) -> Result<()> {
        let (Some(key), Some(change)) = (&record.key, record.value.take()) else { return Ok(()) };
        let new = (self.compute)(cx, key, change.new, record.timestamp)?;
        if self.may_omit(cx, new.as_ref()) {
            let key = store.write_key(cx, key)?;
            if store.get(cx, &key)?.is_none() {
                return Ok(());
            }
        }
        store.replace(cx, record.with_value(new))
    }

    /// Whether the update can be omitted if the row did not exist.
    fn may_omit(&self, cx: &Context<'_>, new: Option<&VR>) -> bool {
        self.omits_needless_tombstones && cx.sends_old_values() && new.is_none()
    }
}
