//! Adds processors and their stores to a topology.

use std::marker::PhantomData;
use std::sync::Arc;

use super::{Processor, ProcessorContext, StoreBuilder, Stores};
use crate::dsl::{Consumed, KStream, KTable, Materialized, Serdes, StreamsBuilder, add_table_source};
use crate::engine::{Context, Operator, Schedule};
use crate::error::Result;
use crate::record::{Data, Record};
use crate::topology::{Graph, NodeId};

impl StreamsBuilder {
    /// Declares a store. Processors that are added later can name it.
    pub fn add_state_store<K: Data, V: Data>(&self, store: StoreBuilder<K, V>) -> &Self {
        store.declare(&mut self.graph());
        self
    }

    /// Declares a store that every instance fills from all partitions of a topic, and that every processor can read.
    /// The topic is its changelog: `processor` also gets the records that restore it.
    pub fn add_global_store<KS: Data, VS: Data, K: Data, V: Data>(
        &self,
        store: StoreBuilder<KS, VS>,
        topic: &str,
        consumed: Consumed<K, V>,
        processor: impl Processor<K, V>,
    ) -> &Self {
        let graph = &mut *self.graph();
        let options = store.options.with_logging_disabled().with_caching_disabled();
        let store = StoreBuilder { options, ..store }.declare(graph);
        let (source, name) = add_table_source(graph, topic, &consumed, true);
        let node = graph.add(name, &[source], Adapter(processor, PhantomData));
        graph.connect(node, &[store]);
        self
    }
}

impl<K: Data, V: Data> KStream<K, V> {
    /// Passes the records to a processor that can use the named stores. Its input is not repartitioned; its output is, before
    /// an aggregation or a join.
    pub fn process<P: Processor<K, V>>(&self, processor: P, stores: &[&str]) -> KStream<P::Key, P::Value> {
        let node = self.add_processor("KSTREAM-PROCESSOR-", processor, stores);
        KStream::new(self.base.derive(node, Serdes::NONE), true)
    }

    /// [`Self::process`] for a processor that keeps the keys, which is not checked. It causes no repartitioning.
    pub fn process_values<P: Processor<K, V, Key = K>>(
        &self,
        processor: P,
        stores: &[&str],
    ) -> KStream<K, P::Value> {
        let node = self.add_processor("KSTREAM-PROCESSVALUES-", processor, stores);
        KStream::new(self.base.derive(node, self.base.serdes.of_key()), self.needs_repartition)
    }

    fn add_processor(&self, prefix: &str, processor: impl Processor<K, V>, stores: &[&str]) -> NodeId {
        let graph = &mut *self.base.graph();
        let name = self.base.next_name.clone().unwrap_or_else(|| graph.new_name(prefix));
        let node = graph.add(name, &[self.base.node], Adapter(processor, PhantomData));
        connect(graph, node, stores);
        node
    }
}

impl<K: Data, V: Data> KTable<K, V> {
    /// Replaces each row with the help of the named stores. The function also gets deletions, and `None` deletes the row.
    /// Without a name in `materialized`, it is called again for old values and whenever the table is read.
    pub fn transform_values<VR: Data>(
        &self,
        transformer: impl Fn(Stores<'_>, &K, Option<V>) -> Result<Option<VR>> + Send + Sync + 'static,
        materialized: Option<Materialized<K, VR>>,
        stores: &[&str],
    ) -> KTable<K, VR> {
        let found: Vec<_> = stores.iter().filter_map(|name| self.base.graph().find_store(name)).collect();
        let compute = Arc::new(move |cx: &mut Context<'_>, key: &K, value, timestamp: i64| {
            transformer(cx.stores(&found, timestamp.max(0)), key, value)
        });
        let table = self.add_computed(
            "KTABLE-TRANSFORMVALUES-",
            compute,
            self.base.serdes.of_key(),
            materialized,
            false,
        );
        connect(&mut self.base.graph(), table.base.node, stores);
        table
    }
}

fn connect(graph: &mut Graph, node: NodeId, stores: &[&str]) {
    for name in stores {
        match graph.find_store(name) {
            Some(store) => graph.connect(node, &[store]),
            None => {
                let processor = &graph.node(node).name;
                graph.problem(format!(
                    "processor {processor} names the unknown store {name}; call add_state_store first"
                ));
            }
        }
    }
}

/// A [`Processor`] without punctuation, from a function.
pub fn processor_fn<K: Data, V: Data, KR: Data, VR: Data>(
    process: impl Fn(&mut ProcessorContext<'_, KR, VR>, Record<K, V>) -> Result<()> + Send + Sync + 'static,
) -> impl Processor<K, V, Key = KR, Value = VR> {
    FromFn(Arc::new(process))
}

type Process<K, V, KR, VR> =
    dyn Fn(&mut ProcessorContext<'_, KR, VR>, Record<K, V>) -> Result<()> + Send + Sync;

#[derive(Clone)]
struct FromFn<K, V, KR, VR>(Arc<Process<K, V, KR, VR>>);

impl<K: Data, V: Data, KR: Data, VR: Data> Processor<K, V> for FromFn<K, V, KR, VR> {
    type Key = KR;
    type Value = VR;

    fn process(&mut self, cx: &mut ProcessorContext<'_, KR, VR>, record: Record<K, V>) -> Result<()> {
        self.0(cx, record)
    }
}

#[derive(Clone)]
struct Adapter<P, K, V>(P, PhantomData<(K, V)>);

impl<K: Data, V: Data, P: Processor<K, V>> Operator for Adapter<P, K, V> {
    type Key = K;
    type Value = V;

    fn init(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.0.init(&mut ProcessorContext::new(cx, None))
    }

    fn process(&mut self, cx: &mut Context<'_>, record: Record<K, V>) -> Result<()> {
        self.0.process(&mut ProcessorContext::new(cx, Some(record.timestamp)), record)
    }

    fn punctuate(&mut self, cx: &mut Context<'_>, schedule: Schedule, timestamp: i64) -> Result<()> {
        self.0.punctuate(&mut ProcessorContext::new(cx, Some(timestamp)), schedule, timestamp)
    }
}
