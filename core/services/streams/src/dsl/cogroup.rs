//! One aggregate from several grouped streams.

use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

use klamm_wire::Str;

use super::aggregation::{Aggregate, Initializer, Unwindowed};
use super::stream::pass_through;
use super::{
    Aggregation, Base, Getter, KGroupedStream, KTable, Materialized, Serdes, TypedStore, View, aggregating,
};
use crate::record::{Change, Data};
use crate::topology::{Graph, NodeId, StoreRef};

type Aggregator<K, V, VA> = Arc<dyn Fn(&K, &V, VA) -> Option<VA> + Send + Sync>;

/// A grouped stream with its aggregator, without the type of its values.
trait Member<K, VA> {
    fn input(&self, graph: &mut Graph, store: StoreRef) -> NodeId;

    fn add(
        &self,
        graph: &mut Graph,
        name: Str,
        parent: NodeId,
        initializer: Initializer<VA>,
        aggregation: Box<dyn Aggregation<K, VA>>,
    ) -> NodeId;
}

impl<K: Data, V: Data, VA: Data> Member<K, VA> for (KGroupedStream<K, V>, Aggregator<K, V, VA>) {
    fn input(&self, graph: &mut Graph, store: StoreRef) -> NodeId {
        self.0.input(graph, store)
    }

    fn add(
        &self,
        graph: &mut Graph,
        name: Str,
        parent: NodeId,
        initializer: Initializer<VA>,
        aggregation: Box<dyn Aggregation<K, VA>>,
    ) -> NodeId {
        let aggregator = self.1.clone();
        let fold = aggregating(
            move || initializer(),
            move |key, value, aggregate| aggregator(key, value, aggregate),
        );
        graph.add(name, &[parent], Aggregate { aggregation, fold })
    }
}

/// Several grouped streams, each with its own aggregator, that update one table.
#[derive(Clone)]
#[must_use]
pub struct CogroupedKStream<K, VA> {
    pub(crate) base: Base<K, VA>,
    members: Vec<Rc<dyn Member<K, VA>>>,
}

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Starts a cogroup with this stream. The aggregator is as in [`Self::aggregate`].
    pub fn cogroup<VA: Data, R: Into<Option<VA>>>(
        &self,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
    ) -> CogroupedKStream<K, VA> {
        let base = self.base().derive(self.base().node, self.base().serdes.of_key());
        CogroupedKStream { base, members: Vec::new() }.cogroup(self, aggregator)
    }
}

impl<K: Data, VA: Data> CogroupedKStream<K, VA> {
    /// Adds a stream. The input topics of all streams must have the same number of partitions.
    pub fn cogroup<V: Data, R: Into<Option<VA>>>(
        mut self,
        stream: &KGroupedStream<K, V>,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
    ) -> Self {
        self.base.assert_same_builder(stream.base());
        let aggregator: Aggregator<K, V, VA> =
            Arc::new(move |key, value, old| aggregator(key, value, old).into());
        self.members.push(Rc::new((stream.clone(), aggregator)));
        self
    }

    /// Names the next operator.
    pub fn with_name(&self, name: &str) -> Self {
        Self { base: self.base.with_name(name), members: self.members.clone() }
    }

    /// Aggregates the values of each key.
    pub fn aggregate(&self, initializer: impl Fn() -> VA + Send + Sync + 'static) -> KTable<K, VA> {
        self.aggregate_with(initializer, Materialized::new())
    }

    /// [`Self::aggregate`] with options for its store.
    pub fn aggregate_with(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<K, VA> {
        let materialized = materialized.or_serdes(&self.base.serdes);
        let graph = &mut *self.base.graph();
        let store = TypedStore::key_value(graph, &materialized, Self::PREFIX);
        let getter = store.getter(graph);
        let initializer: Initializer<VA> = Arc::new(initializer);
        let aggregation = Unwindowed { store, initializer: Some(initializer.clone()) };
        self.add_aggregation(graph, initializer, Box::new(aggregation), getter, materialized.serdes)
    }

    /// The prefix of the generated names.
    pub(crate) const PREFIX: &str = "COGROUPKSTREAM-AGGREGATE-";

    /// Adds a clone of `aggregation` for each stream, and merges their output. `getter` reads their one store.
    pub(crate) fn add_aggregation<KR: Data>(
        &self,
        graph: &mut Graph,
        initializer: Initializer<VA>,
        aggregation: Box<dyn Aggregation<K, VA>>,
        getter: Getter<KR, VA>,
        serdes: Serdes<KR, VA>,
    ) -> KTable<KR, VA> {
        let (store, given) = (getter.stores[0], self.base.next_name.as_ref());
        let inputs: Vec<_> = self.members.iter().map(|member| member.input(graph, store)).collect();
        graph.copartition(&inputs);
        let mut nodes = Vec::new();
        for (index, (member, input)) in self.members.iter().zip(inputs).enumerate() {
            let name = graph.name_or(given, &format!("-cogroup-agg-{index}"), Self::PREFIX);
            let node = member.add(graph, name, input, initializer.clone(), aggregation.clone());
            graph.connect(node, &[store]);
            graph.node_mut(node).is_versioned = getter.is_versioned;
            nodes.push(node);
        }
        let name = graph.name_or(given, "-cogroup-merge", "COGROUPKSTREAM-MERGE-");
        let merge = graph.add(name, &nodes, pass_through::<KR, Change<VA>>());
        let enable_old_values = move |graph: &mut Graph, _| {
            nodes.iter().for_each(|node| graph.node_mut(*node).sends_old_values = true);
            true
        };
        KTable::new(self.base.derive(merge, serdes), View::new(enable_old_values, move |_| getter.clone()))
    }
}

impl<K, VA> fmt::Debug for CogroupedKStream<K, VA> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CogroupedKStream").field("streams", &self.members.len()).finish_non_exhaustive()
    }
}
