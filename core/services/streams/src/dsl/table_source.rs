//! Tables from topics and from streams.

use klamm_wire::Str;

use super::builder::{SOURCE, add_source};
use super::{Base, Consumed, GlobalKTable, KStream, KTable, Materialized, StreamsBuilder, TypedStore, View};
use crate::engine::Context;
use crate::error::Result;
use crate::flaw::OperatorFlaw;
use crate::record::{Change, Data, Record};
use crate::topology::{Graph, NodeId};

impl StreamsBuilder {
    /// The latest value of each key of a topic. Records without a key are dropped.
    pub fn table<K: Data, V: Data>(&self, topic: &str) -> KTable<K, V> {
        self.table_with(topic, Consumed::new(), Materialized::new())
    }

    /// [`Self::table`] with options. Serdes need to be in only one of them.
    pub fn table_with<K: Data, V: Data>(
        &self,
        topic: &str,
        mut consumed: Consumed<K, V>,
        materialized: Materialized<K, V>,
    ) -> KTable<K, V> {
        let graph = &mut *self.graph();
        let materialized = materialized.or_serdes(&consumed.serdes);
        consumed.serdes = consumed.serdes.or(&materialized.serdes);
        let store = TypedStore::key_value(graph, &materialized, &format!("{topic}-"));
        let (source, name) = add_table_source(graph, topic, &consumed, false);
        add_table(graph, name, self.base(source, consumed.serdes), store, materialized.demands_store())
    }

    /// All partitions of a topic, as a table in every instance.
    pub fn global_table<K: Data, V: Data>(&self, topic: &str) -> GlobalKTable<K, V> {
        self.global_table_with(topic, Consumed::new(), Materialized::new())
    }

    /// [`Self::global_table`] with options. Its topic is its changelog.
    pub fn global_table_with<K: Data, V: Data>(
        &self,
        topic: &str,
        mut consumed: Consumed<K, V>,
        materialized: Materialized<K, V>,
    ) -> GlobalKTable<K, V> {
        let graph = &mut *self.graph();
        if materialized.history_ms.is_some() {
            graph.problem(format!("the global table of topic {topic} cannot be versioned"));
        }
        let materialized =
            materialized.or_serdes(&consumed.serdes).with_logging_disabled().with_caching_disabled();
        consumed.serdes = consumed.serdes.or(&materialized.serdes);
        let store = TypedStore::key_value(graph, &materialized, &format!("{topic}-"));
        let (source, name) = add_table_source(graph, topic, &consumed, true);
        let table = add_table(graph, name, self.base(source, consumed.serdes), store, true);
        GlobalKTable { builder: self.clone(), getter: table.getter(graph) }
    }
}

impl<K: Data, V: Data> KStream<K, V> {
    /// The latest value of each key. Records without a key are dropped.
    pub fn to_table(&self) -> KTable<K, V> {
        self.to_table_with(Materialized::new())
    }

    /// [`Self::to_table`] with options for its store.
    pub fn to_table_with(&self, materialized: Materialized<K, V>) -> KTable<K, V> {
        const PREFIX: &str = "KSTREAM-TOTABLE-";
        let graph = &mut *self.base.graph();
        let name = self.base.name(graph, PREFIX);
        let materialized = materialized.or_serdes(&self.base.serdes);
        let store = TypedStore::key_value(graph, &materialized, PREFIX);
        // As in Java, a later join of this stream does not share the table's repartition topic.
        let unshared = Self::new(self.base.clone(), self.needs_repartition);
        let parent = unshared.partitioned(graph, &name, false, materialized.serdes.clone());
        add_table(graph, name, parent.base, store, materialized.demands_store())
    }
}

/// Adds the source of a table's topic. Returns it, and the name of the table's node.
pub(crate) fn add_table_source<K: Data, V: Data>(
    graph: &mut Graph,
    topic: &str,
    consumed: &Consumed<K, V>,
    is_global: bool,
) -> (NodeId, Str) {
    let source = graph.name_or(consumed.name.as_ref(), "-source", SOURCE);
    let table = graph.name_or(consumed.name.as_ref(), "", "KTABLE-SOURCE-");
    let topics = vec![graph.topic(topic)];
    (add_source(graph, source, topics, consumed, is_global), table)
}

/// Adds a node that turns records into updates. Unless it `demands_store`, it gets its store when a later operator needs it.
pub(super) fn add_table<K: Data, V: Data>(
    graph: &mut Graph,
    name: Str,
    parent: Base<K, V>,
    store: TypedStore<K, V>,
    demands_store: bool,
) -> KTable<K, V> {
    let node = graph.add(name, &[parent.node], store.operator(process));
    graph.node_mut(node).is_versioned = store.is_versioned(graph);
    let stores = [store.store];
    if demands_store {
        graph.connect(node, &stores);
    }
    let enable_old_values = move |graph: &mut Graph, may_add_store| {
        if may_add_store {
            graph.connect(node, &stores);
        }
        graph.is_connected(node, stores[0])
    };
    let getter = move |graph: &mut Graph| {
        graph.connect(node, &stores);
        store.getter(graph)
    };
    KTable::new(Base { node, ..parent }, View::new(enable_old_values, getter))
}

fn process<K: Data, V: Data>(
    store: &TypedStore<K, V>,
    cx: &mut Context<'_>,
    mut record: Record<K, V>,
) -> Result<()> {
    if record.key.is_none() {
        cx.drop_record();
        return Ok(());
    }
    if !cx.has_store(store.store) {
        let change = Change::new(record.value.take(), None);
        return cx.forward(record.with_value(Some(change)));
    }
    if cx.has_flaw(OperatorFlaw::UnchangedUpdateDropped) && is_unchanged(store, cx, &record)? {
        return Ok(());
    }
    store.replace(cx, record)
}

fn is_unchanged<K: Data, V: Data>(
    store: &TypedStore<K, V>,
    cx: &mut Context<'_>,
    record: &Record<K, V>,
) -> Result<bool> {
    let (Some(key), Some(value)) = (&record.key, &record.value) else { return Ok(false) };
    let key = store.write_key(cx, key)?;
    let Some(stored) = store.get(cx, &key)? else { return Ok(false) };
    Ok(store.write_value(cx, &stored.value)? == store.write_value(cx, value)?)
}
