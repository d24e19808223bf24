//! The DSL of windowed aggregations.

use std::marker::PhantomData;
use std::sync::Arc;

use super::aggregation::{Functions, WindowAggregation};
use super::definitions::Shape;
use super::{FixedSizeWindows, SessionWindows, Windowed, Windows};
use crate::dsl::{
    CogroupedKStream, Fold, KGroupedStream, KTable, Materialized, Serdes, TypedStore, View, aggregating,
    counting, reducing,
};
use crate::record::Data;
use crate::serdes::Serde;
use crate::topology::{Graph, NodeId};

const AGGREGATE: &str = "KSTREAM-AGGREGATE-";

/// When a windowed aggregation forwards its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EmitStrategy {
    /// After each update, as far as the record cache does not merge them. This is the default.
    OnWindowUpdate,
    /// Once, when the window closes.
    OnWindowClose,
}

/// A grouped stream with windows of the kind `W`. Aggregations drop late records and records without a key.
#[derive(Clone, Debug)]
#[must_use]
pub struct WindowedKStream<K, V, W> {
    stream: KGroupedStream<K, V>,
    windows: Windows,
    emit: EmitStrategy,
    kind: PhantomData<W>,
}

/// A cogroup with windows of the kind `W`.
#[derive(Clone, Debug)]
#[must_use]
pub struct WindowedCogroupedKStream<K, VA, W> {
    streams: CogroupedKStream<K, VA>,
    windows: Windows,
    kind: PhantomData<W>,
}

impl<K: Data, V: Data> KGroupedStream<K, V> {
    /// Aggregates each window separately.
    pub fn windowed_by<W: Into<Windows>>(&self, windows: W) -> WindowedKStream<K, V, W> {
        WindowedKStream {
            stream: self.clone(),
            windows: windows.into(),
            emit: EmitStrategy::OnWindowUpdate,
            kind: PhantomData,
        }
    }
}

impl<K: Data, VA: Data> CogroupedKStream<K, VA> {
    /// Aggregates each window separately.
    pub fn windowed_by<W: Into<Windows>>(&self, windows: W) -> WindowedCogroupedKStream<K, VA, W> {
        WindowedCogroupedKStream { streams: self.clone(), windows: windows.into(), kind: PhantomData }
    }
}

impl<K: Data, V: Data, W> WindowedKStream<K, V, W> {
    /// Names the next operator.
    pub fn with_name(&self, name: &str) -> Self {
        Self { stream: self.stream.with_name(name), ..*self }
    }

    /// Sets when results are forwarded.
    pub fn emit_strategy(&self, emit: EmitStrategy) -> Self {
        Self { stream: self.stream.clone(), emit, ..*self }
    }

    /// Counts the records of each key and window.
    pub fn count(&self) -> KTable<Windowed<K>, i64> {
        self.count_into(Materialized::new())
    }

    /// [`Self::count`] with options for its store.
    pub fn count_with(&self, materialized: Materialized<K, i64>) -> KTable<Windowed<K>, i64> {
        if materialized.name.is_none() && !matches!(self.windows.shape, Shape::Sliding { .. }) {
            // Java skips a number here.
            self.stream.base().graph().new_name(AGGREGATE);
        }
        self.count_into(materialized)
    }

    /// Like [`KGroupedStream::reduce`]. The reducer also merges sessions.
    pub fn reduce<R: Into<Option<V>>>(
        &self,
        reducer: impl Fn(V, &V) -> R + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, V> {
        self.reduce_with(reducer, Materialized::new())
    }

    /// [`Self::reduce`] with options for its store.
    pub fn reduce_with<R: Into<Option<V>>>(
        &self,
        reducer: impl Fn(V, &V) -> R + Send + Sync + 'static,
        materialized: Materialized<K, V>,
    ) -> KTable<Windowed<K>, V> {
        let fold = reducing(reducer);
        let reduce = fold.clone();
        let merge = Arc::new(move |key: &K, merged, next| reduce(key, Some(&next), merged));
        let functions = Functions { initializer: None, merge: Some(merge) };
        self.fold("KSTREAM-REDUCE-", fold, functions, materialized.or_serdes(&self.stream.base().serdes))
    }

    fn count_into(&self, materialized: Materialized<K, i64>) -> KTable<Windowed<K>, i64> {
        let inherited = Serdes { key: None, value: Some(Serde::i64()) };
        let functions = Functions::with_merger(Arc::new(|| 0), |_: &K, merged: i64, next| merged + next);
        self.fold(AGGREGATE, counting(), functions, materialized.or_serdes(&inherited))
    }

    fn fold<VA: Data>(
        &self,
        prefix: &str,
        fold: Fold<K, V, VA>,
        functions: Functions<K, VA>,
        materialized: Materialized<K, VA>,
    ) -> KTable<Windowed<K>, VA> {
        let base = self.stream.base();
        let graph = &mut *base.graph();
        let materialized = materialized.or_serdes(&base.serdes.of_key());
        let (aggregation, serdes) = declare(graph, prefix, self.windows, self.emit, functions, materialized);
        let node = self.stream.add_aggregation(
            graph,
            prefix,
            aggregation.store.store,
            fold,
            Box::new(aggregation.clone()),
        );
        describe_windows(graph, node, self.windows, &aggregation);
        KTable::new(base.derive(node, serdes), View::stored(aggregation.getter()))
    }
}

impl<K: Data, V: Data, W: FixedSizeWindows> WindowedKStream<K, V, W> {
    /// Like [`KGroupedStream::aggregate`].
    pub fn aggregate<VA: Data, R: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, VA> {
        self.aggregate_with(initializer, aggregator, Materialized::new())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with<VA: Data, R: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<Windowed<K>, VA> {
        let initializer = Arc::new(initializer);
        let functions = Functions { initializer: Some(initializer.clone()), merge: None };
        self.fold(AGGREGATE, aggregating(move || initializer(), aggregator), functions, materialized)
    }
}

impl<K: Data, V: Data> WindowedKStream<K, V, SessionWindows> {
    /// Like [`KGroupedStream::aggregate`]. The merger combines the aggregates of two sessions, the earlier one first.
    pub fn aggregate<VA: Data, R: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
        merger: impl Fn(&K, VA, VA) -> VA + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, VA> {
        self.aggregate_with(initializer, aggregator, merger, Materialized::new())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with<VA: Data, R: Into<Option<VA>>>(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        aggregator: impl Fn(&K, &V, VA) -> R + Send + Sync + 'static,
        merger: impl Fn(&K, VA, VA) -> VA + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<Windowed<K>, VA> {
        let initializer = Arc::new(initializer);
        let functions = Functions::with_merger(initializer.clone(), merger);
        self.fold(AGGREGATE, aggregating(move || initializer(), aggregator), functions, materialized)
    }
}

impl<K: Data, VA: Data, W> WindowedCogroupedKStream<K, VA, W> {
    /// Names the next operator.
    pub fn with_name(&self, name: &str) -> Self {
        Self { streams: self.streams.with_name(name), ..*self }
    }

    fn fold(
        &self,
        functions: Functions<K, VA>,
        materialized: Materialized<K, VA>,
    ) -> KTable<Windowed<K>, VA> {
        let graph = &mut *self.streams.base.graph();
        let initializer = functions.initializer.clone().expect("a cogroup has an initializer");
        let (prefix, materialized) =
            (CogroupedKStream::<K, VA>::PREFIX, materialized.or_serdes(&self.streams.base.serdes));
        let (aggregation, serdes) =
            declare(graph, prefix, self.windows, EmitStrategy::OnWindowUpdate, functions, materialized);
        let table = self.streams.add_aggregation(
            graph,
            initializer,
            Box::new(aggregation.clone()),
            aggregation.getter(),
            serdes,
        );
        describe_windows(graph, table.base.node, self.windows, &aggregation);
        table
    }
}

impl<K: Data, VA: Data, W: FixedSizeWindows> WindowedCogroupedKStream<K, VA, W> {
    /// Aggregates the values of each key and window.
    pub fn aggregate(&self, initializer: impl Fn() -> VA + Send + Sync + 'static) -> KTable<Windowed<K>, VA> {
        self.aggregate_with(initializer, Materialized::new())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<Windowed<K>, VA> {
        self.fold(Functions { initializer: Some(Arc::new(initializer)), merge: None }, materialized)
    }
}

impl<K: Data, VA: Data> WindowedCogroupedKStream<K, VA, SessionWindows> {
    /// Aggregates the values of each key and session. The merger combines the aggregates of two sessions.
    pub fn aggregate(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        merger: impl Fn(&K, VA, VA) -> VA + Send + Sync + 'static,
    ) -> KTable<Windowed<K>, VA> {
        self.aggregate_with(initializer, merger, Materialized::new())
    }

    /// `aggregate` with options for its store.
    pub fn aggregate_with(
        &self,
        initializer: impl Fn() -> VA + Send + Sync + 'static,
        merger: impl Fn(&K, VA, VA) -> VA + Send + Sync + 'static,
        materialized: Materialized<K, VA>,
    ) -> KTable<Windowed<K>, VA> {
        self.fold(Functions::with_merger(Arc::new(initializer), merger), materialized)
    }
}

impl<K: Data, VA: Data> Functions<K, VA> {
    fn with_merger(
        initializer: Arc<dyn Fn() -> VA + Send + Sync>,
        merger: impl Fn(&K, VA, VA) -> VA + Send + Sync + 'static,
    ) -> Self {
        let initial = initializer.clone();
        let merge = move |key: &K, merged: Option<VA>, next| {
            Some(merger(key, merged.unwrap_or_else(&*initial), next))
        };
        Self { initializer: Some(initializer), merge: Some(Arc::new(merge)) }
    }
}

/// Declares the store of an aggregation. Also returns the serdes of the resulting table.
fn declare<K: Data, VA: Data>(
    graph: &mut Graph,
    prefix: &str,
    windows: Windows,
    emit: EmitStrategy,
    functions: Functions<K, VA>,
    materialized: Materialized<K, VA>,
) -> (WindowAggregation<K, VA>, Serdes<Windowed<K>, VA>) {
    let (least, is_final) = (windows.least_retention(), emit == EmitStrategy::OnWindowClose);
    let retention = materialized.retention_ms.unwrap_or(least);
    // The store with which Kafka Streams emits final results of sliding windows keeps them for 1 ms longer.
    let extra = i64::from(is_final && matches!(windows.shape, Shape::Sliding { .. }));
    let store =
        TypedStore::new(graph, &materialized, prefix, windows.store_kind(retention.saturating_add(extra)));
    let spec = graph.store_mut(store.store);
    (spec.time_index, spec.cached) = (is_final, spec.cached && !is_final);
    let name = spec.name.clone();
    if let Some(problem) = windows.problem() {
        graph.problem(format!("the windows of the store {name} are invalid: {problem}"));
    }
    if retention < least {
        graph.problem(format!(
            "the store {name} has a retention of {retention} ms, but its windows need at least {least} ms"
        ));
    }
    let serdes = Serdes {
        key: Some(Serde::windowed(store.key.clone(), windows.size())),
        value: materialized.serdes.value,
    };
    (WindowAggregation::new(store, name, windows, emit, functions), serdes)
}

/// Notes what a downstream `suppress` needs to know.
fn describe_windows<K: Data, VA: Data>(
    graph: &mut Graph,
    node: NodeId,
    windows: Windows,
    aggregation: &WindowAggregation<K, VA>,
) {
    let node = graph.node_mut(node);
    node.grace_ms = Some(windows.delay());
    node.window_clocks = vec![aggregation.idle_mark()];
    node.is_versioned = false;
}
