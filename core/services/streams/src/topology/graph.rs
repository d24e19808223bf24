//! The nodes, stores and topics of a topology while it is built.

use std::any::{Any, type_name};
use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_wire::Str;

use crate::engine::{AnyOperator, AnySource, Operator};
use crate::record::Data;
use crate::serdes::{Requirement, Serde, SerdeError};
use crate::state::StoreSpec;

/// A node of a [`Graph`]. A child has a higher id than its parents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NodeId(pub(super) usize);

/// A store of a [`Graph`]. It exists at run time only if it is connected to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StoreRef(pub(super) usize);

/// A topic of a [`Graph`]. The name of an internal one gets the application id as a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TopicRef(pub(super) usize);

/// Where a consumer starts without a committed offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AutoOffsetReset {
    /// At the first record.
    Earliest,
    /// After the last record.
    Latest,
}

/// Creates a node's operator for one task.
pub(crate) type Factory = Arc<dyn Fn() -> Box<dyn AnyOperator> + Send + Sync>;

#[derive(Clone)]
pub(crate) enum Role {
    Source {
        topics: Vec<TopicRef>,
        source: Box<dyn AnySource>,
        reset: Option<AutoOffsetReset>,
        is_global: bool,
    },
    Processor,
    /// Without a topic if it is chosen for each record.
    Sink(Option<TopicRef>),
}

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) name: Str,
    pub(crate) role: Role,
    pub(super) factory: Factory,
    pub(super) parents: Vec<NodeId>,
    /// The parents; for the source of a repartition topic, its sink.
    pub(super) upstream: Vec<NodeId>,
    pub(super) stores: Vec<StoreRef>,
    /// Whether a downstream operator needs `Change::old`.
    pub(crate) sends_old_values: bool,
    /// Whether this is a join that forwards records without a key, so that upstream repartition topics must keep them.
    pub(crate) accepts_null_keys: bool,
    /// Whether its output has the semantics of a versioned table. Inherited if all upstream nodes have them.
    pub(crate) is_versioned: bool,
    /// How long after their end its windows close. Inherited as the maximum, if all upstream nodes have windows.
    pub(crate) grace_ms: Option<i64>,
    /// The marks that hold the time of the upstream windowed operators. Inherited as their union.
    pub(crate) window_clocks: Vec<Str>,
}

impl Node {
    pub(super) fn source_topics(&self) -> &[TopicRef] {
        if let Role::Source { topics, .. } = &self.role { topics } else { &[] }
    }

    pub(super) fn sink_topic(&self) -> Option<TopicRef> {
        if let Role::Sink(topic) = self.role { topic } else { None }
    }
}

#[derive(Clone)]
pub(super) struct StoreEntry {
    pub(super) spec: StoreSpec,
    /// A `(Serde<K>, Serde<V>)`.
    pub(super) serdes: Option<Arc<dyn Any + Send + Sync>>,
}

#[derive(Clone, Debug)]
pub(super) struct TopicEntry {
    pub(super) name: Str,
    pub(super) is_internal: bool,
    pub(super) partitions: Option<i32>,
}

/// What a serde is needed for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Purpose {
    Read(TopicRef),
    /// Without a topic if it is chosen for each record.
    Write(Option<TopicRef>),
    Store(StoreRef),
}

#[derive(Clone)]
pub(super) struct SerdeEntry {
    pub(super) purpose: Purpose,
    pub(super) is_key: bool,
    pub(super) requirement: Option<Requirement>,
    /// The name of the type, if there is no serde for it.
    pub(super) missing: Option<&'static str>,
}

/// A topology under construction. Mistakes are collected, and reported when it is built.
#[derive(Clone, Default)]
pub(crate) struct Graph {
    /// The number in the next generated name.
    index: u32,
    pub(super) nodes: Vec<Node>,
    pub(super) stores: Vec<StoreEntry>,
    pub(super) topics: Vec<TopicEntry>,
    pub(super) copartitions: Vec<Vec<NodeId>>,
    pub(super) serdes: Vec<SerdeEntry>,
    pub(super) problems: Vec<String>,
    /// Each is a `Serde<T>`. The last one for a type counts.
    default_serdes: Vec<Arc<dyn Any + Send + Sync>>,
}

impl Graph {
    /// The next generated name, such as `KSTREAM-MAP-0000000003`.
    pub(crate) fn new_name(&mut self, prefix: &str) -> Str {
        self.index += 1;
        format!("{prefix}{:010}", self.index - 1).into()
    }

    /// The next generated name of a store.
    pub(crate) fn new_store_name(&mut self, prefix: &str) -> Str {
        self.new_name(&format!("{prefix}STATE-STORE-"))
    }

    /// The given name followed by `suffix`, or else a generated one. As in Java, both use up a number.
    pub(crate) fn name_or(&mut self, given: Option<&Str>, suffix: &str, prefix: &str) -> Str {
        let generated = self.new_name(prefix);
        given.map_or(generated, |given| format!("{given}{suffix}").into())
    }

    /// Records a mistake of the user, as a sentence without a full stop.
    pub(crate) fn problem(&mut self, problem: impl Into<String>) {
        self.problems.push(problem.into());
    }

    /// Adds a processor, of which each task gets a clone.
    pub(crate) fn add(&mut self, name: Str, parents: &[NodeId], operator: impl Operator + Sync) -> NodeId {
        self.add_factory(name, parents, factory(operator))
    }

    /// Replaces the operator of a processor.
    pub(crate) fn set_operator(&mut self, id: NodeId, operator: impl Operator + Sync) {
        self.node_mut(id).factory = factory(operator);
    }

    fn add_factory(&mut self, name: Str, parents: &[NodeId], factory: Factory) -> NodeId {
        let id = NodeId(self.nodes.len());
        self.nodes.push(Node {
            name,
            role: Role::Processor,
            factory,
            parents: parents.to_vec(),
            upstream: Vec::new(),
            stores: Vec::new(),
            sends_old_values: false,
            accepts_null_keys: false,
            is_versioned: false,
            grace_ms: None,
            window_clocks: Vec::new(),
        });
        self.inherit(id, parents);
        id
    }

    /// Sets the nodes from which a node's records come, directly or through a repartition topic.
    pub(crate) fn inherit(&mut self, id: NodeId, upstream: &[NodeId]) {
        let nodes = || upstream.iter().map(|id| self.node(*id));
        let is_versioned = !upstream.is_empty() && nodes().all(|node| node.is_versioned);
        let graces: Option<Vec<i64>> = nodes().map(|node| node.grace_ms).collect();
        let clocks: BTreeSet<_> = nodes().flat_map(|node| node.window_clocks.iter().cloned()).collect();
        let node = self.node_mut(id);
        node.window_clocks = clocks.into_iter().collect();
        node.upstream = upstream.to_vec();
        node.is_versioned = is_versioned;
        node.grace_ms = graces.and_then(|graces| graces.into_iter().max());
    }

    pub(crate) fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.0]
    }

    pub(crate) fn node_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0]
    }

    /// Declares a store that holds bytes. `TypedStore::new` declares one with serdes.
    pub(crate) fn add_store(&mut self, spec: StoreSpec) -> StoreRef {
        self.stores.push(StoreEntry { spec, serdes: None });
        StoreRef(self.stores.len() - 1)
    }

    /// Sets the serdes with which processors and queries access a store.
    pub(crate) fn set_store_serdes<K: Data, V: Data>(
        &mut self,
        store: StoreRef,
        key: Serde<K>,
        value: Serde<V>,
    ) {
        self.stores[store.0].serdes = Some(Arc::new((key, value)));
    }

    pub(crate) fn store(&self, store: StoreRef) -> &StoreSpec {
        &self.stores[store.0].spec
    }

    pub(crate) fn store_mut(&mut self, store: StoreRef) -> &mut StoreSpec {
        &mut self.stores[store.0].spec
    }

    pub(crate) fn find_store(&self, name: &str) -> Option<StoreRef> {
        self.stores.iter().position(|store| &*store.spec.name == name).map(StoreRef)
    }

    /// Gives a node access to stores. All nodes of a store belong to one subtopology.
    pub(crate) fn connect(&mut self, node: NodeId, stores: &[StoreRef]) {
        let connected = &mut self.node_mut(node).stores;
        for store in stores {
            if !connected.contains(store) {
                connected.push(*store);
            }
        }
    }

    /// Whether a store is connected to a node.
    pub(crate) fn is_connected(&self, node: NodeId, store: StoreRef) -> bool {
        self.node(node).stores.contains(&store)
    }

    /// Requires the same number of partitions in all topics that feed these nodes.
    pub(crate) fn copartition(&mut self, nodes: &[NodeId]) {
        self.copartitions.push(nodes.to_vec());
    }

    /// A topic that the user manages.
    pub(crate) fn topic(&mut self, name: &str) -> TopicRef {
        let known = self.topics.iter().position(|topic| !topic.is_internal && &*topic.name == name);
        known.map(TopicRef).unwrap_or_else(|| {
            self.topics.push(TopicEntry { name: name.into(), is_internal: false, partitions: None });
            TopicRef(self.topics.len() - 1)
        })
    }

    /// A topic of the application. It is created only if a source reads it; otherwise it is just a name for serdes.
    pub(crate) fn internal_topic(&mut self, name: &str, partitions: Option<i32>) -> TopicRef {
        self.topics.push(TopicEntry { name: name.into(), is_internal: true, partitions });
        TopicRef(self.topics.len() - 1)
    }

    /// The serdes that are needed at run time.
    pub(super) fn used_serdes(&self) -> impl Iterator<Item = &SerdeEntry> {
        let stores = self.used_stores();
        self.serdes
            .iter()
            .filter(move |serde| !matches!(serde.purpose, Purpose::Store(store) if !stores.contains(&store)))
    }

    /// The stores that exist at run time.
    pub(super) fn used_stores(&self) -> BTreeSet<StoreRef> {
        self.nodes.iter().flat_map(|node| node.stores.iter().copied()).collect()
    }

    pub(crate) fn set_default_serde<T: Data>(&mut self, serde: Serde<T>) {
        self.default_serdes.push(Arc::new(serde));
    }

    /// The given serde, or the default for its type. Without either, the topology is invalid if `purpose` exists at run time.
    pub(crate) fn serde<T: Data>(
        &mut self,
        given: Option<Serde<T>>,
        purpose: Purpose,
        is_key: bool,
    ) -> Serde<T> {
        let serde = given
            .or_else(|| self.default_serdes.iter().rev().find_map(|serde| serde.downcast_ref().cloned()));
        let requirement = serde.as_ref().and_then(|serde| serde.requirement());
        self.serdes.push(SerdeEntry {
            purpose,
            is_key,
            requirement,
            missing: serde.is_none().then(type_name::<T>),
        });
        serde.unwrap_or_else(|| Serde::from_fns(|_, _| Err(no_serde()), |_| Err(no_serde())))
    }
}

fn factory(operator: impl Operator + Sync) -> Factory {
    Arc::new(move || Box::new(operator.clone()))
}

fn no_serde() -> SerdeError {
    SerdeError::invalid("there is no serde")
}
