//! Grouped streams, and their aggregations without windows.

use std::sync::Arc;

use klamm_wire::Str;

use super::aggregation::{Aggregate, Initializer, Unwindowed};
use super::{
    Aggregation, Base, Fold, Grouped, KStream, KTable, Materialized, Serdes, TypedStore, aggregating,
    counting, reducing,
};
use crate::record::Data;
use crate::serdes::Serde;
use crate::topology::{Graph, NodeId, StoreRef};

const AGGREGATE: &str = "KSTREAM-AGGREGATE-";

/// A stream that is grouped by its key. Aggregations drop records without a key, and without windows also those without a value.
#[derive(Clone, Debug)]
#[must_use]
pub struct KGroupedStream<K, V> {
    stream: KStream<K, V>,
    /// The name of the repartition topic, which all aggregations then share.
    name: Option<Str>,
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Groups by the key. The records are repartitioned only if an earlier operator may have changed it.
    pub fn group_by_key(&self) -> KGroupedStream<K, V> {
        self.group_by_key_with(Grouped::new())
    }

    /// [`Self::group_by_key`] with options.
    pub fn group_by_key_with(&self, grouped: Grouped<K, V>) -> KGroupedStream<K, V> {
        let base = self.base.derive(self.base.node, grouped.serdes.or(&self.base.serdes));
        KGroupedStream { stream: Self::new(base, self.needs_repartition), name: grouped.name }
    }

    /// Groups by a new key, through a repartition topic.
    pub fn group_by<KR: Data>(
        &self,
        selector: impl Fn(Option<&K>, Option<&V>) -> Option<KR> + Send + Sync + 'static,
    ) -> KGroupedStream<KR, V> {
        self.group_by_with(selector, Grouped::new())
    }

    /// [`Self::group_by`] with options.
    pub fn group_by_with<KR: Data>(
        &self,
        selector: impl Fn(Option<&K>, Option<&V>) -> Option<KR> + Send + Sync + 'static,
        grouped: Grouped<KR, V>,
    ) -> KGroupedStream<KR, V> {
        let named = grouped.name.as_ref().map_or_else(|| self.clone(), |name| self.with_name(name));
        named.select_key(selector).group_by_key_with(grouped)
    }
}

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Names the next operator.
    pub fn with_name(&self, name: &str) -> Self {
        Self { stream: self.stream.with_name(name), name: self.name.clone() }
    }

    /// Counts the records of each key.
    pub fn count(&self) -> KTable<K, i64> {
        self.count_into(Materialized::new())
    }

    /// [`Self::count`] with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<K, i64> {
        if materialized.name.is_none() {
            // Java skips a number here.
            self.base().graph().new_name(AGGREGATE);
        }
        self.count_into(materialized)
    }

    /// Combines the values of each key. The first one is the initial aggregate. The reducer returns `V`, or an `Option<V>`
    /// whose `None` deletes the row.
    pub fn reduce<R: Into<Option<V>>>(
        &self,
        reducer: impl Fn(V, &V) -> R + Send + Sync + 'static,
    ) -> KTable<K, V> {
        self.reduce_with(reducer, Materialized::new())
    }

    /// [`Self::reduce`] with options for its store.
    pub fn reduce_with<R: Into<Option<V>>>(
        &self,
        reducer: impl Fn(V, &V) -> R + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        self.fold("KSTREAM-REDUCE-", reducing(reducer), None, materialized.or_serdes(&self.base().serdes))
    }

    /// Aggregates the values of each key. The aggregator returns `VA`, or an `Option<VA>` whose `None` deletes the row.
    pub fn aggregate<VA: Data, R: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
    ) -> KTable<K, VA> {
        self.aggregate_with(initializer, aggregator, Materialized::new())
    }

    /// [`Self::aggregate`] with options for its store.
    pub fn aggregate_with<VA: Data, R: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<K, VA> {
        let initializer = Arc::new(initializer);
        let (initial, materialized) =
            (initializer.clone(), materialized.or_serdes(&self.base().serdes.of_key()));
        self.fold(AGGREGATE, aggregating(move || initial(), aggregator), Some(initializer), materialized)
    }

    pub(crate) fn base(&self) -> &Base<K, V> {
        &self.stream.base
    }

    /// Names and adds the node of an aggregation, after a repartition topic if one is needed, and connects it to `store`.
    pub(crate) fn add_aggregation<VA: Data>(
        &self,
        graph: &mut Graph,
        prefix: &str,
        store: StoreRef,
        fold: Fold<K, V, VA>,
        aggregation: Box<dyn Aggregation<K, VA>>,
    ) -> NodeId {
        let name = self.base().name(graph, prefix);
        let parent = self.input(graph, store);
        let node = graph.add(name, &[parent], Aggregate { aggregation, fold });
        graph.connect(node, &[store]);
        node
    }

    /// The node that has the records of each key in one partition.
    pub(super) fn input(&self, graph: &mut Graph, store: StoreRef) -> NodeId {
        let topic = self.name.clone().unwrap_or_else(|| graph.store(store).name.clone());
        self.stream.partitioned(graph, &topic, self.name.is_some(), Serdes::NONE).base.node
    }

    fn count_into(&self, materialized: Materialized<K, i64>) -> KTable<K, i64> {
        let inherited = Serdes { key: self.base().serdes.key.clone(), value: Some(Serde::i64()) };
        self.fold(AGGREGATE, counting(), Some(Arc::new(|| 0)), materialized.or_serdes(&inherited))
    }

    fn fold<VA: Data>(
        &self,
        prefix: &str,
        fold: Fold<K, V, VA>,
        initializer: Option<Initializer<VA>>,
        materialized: Materialized<K, VA>,
    ) -> KTable<K, VA> {
        let graph = &mut *self.base().graph();
        let store = TypedStore::key_value(graph, &materialized, prefix);
        let aggregation = Unwindowed { store: store.clone(), initializer };
        let node = self.add_aggregation(graph, prefix, store.store, fold, Box::new(aggregation));
        KTable::stored(graph, self.base().derive(node, materialized.serdes), &store)
    }
}
