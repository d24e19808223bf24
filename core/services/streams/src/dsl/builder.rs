//! The start of a topology.

use std::cell::{RefCell, RefMut};
use std::fmt;
use std::rc::Rc;

use klamm_wire::Str;

use super::stream::pass_through;
use super::{Base, Consumed, KStream, Serdes};
use crate::engine::Source;
use crate::error::TopologyError;
use crate::record::Data;
use crate::serdes::Serde;
use crate::topology::{Graph, NodeId, Purpose, Role, TopicRef, Topology};

pub(super) const SOURCE: &str = "KSTREAM-SOURCE-";

/// Builds a [`Topology`]. Its clones, streams and tables all add to the same one; mixing those of two builders panics.
#[derive(Clone)]
pub struct StreamsBuilder(Rc<RefCell<Graph>>);

impl Default for StreamsBuilder {
    fn default() -> Self {
        Self::new()
    }
}

impl StreamsBuilder {
    /// An empty topology, with default serdes for `String`, `Vec<u8>`, `Bytes`, `bool`, `()`, `i16`, `i32`, `i64`, `f32` and `f64`.
    pub fn new() -> Self {
        let builder = Self(Rc::default());
        builder.default_serde(Serde::string()).default_serde(Serde::byte_vec()).default_serde(Serde::bytes());
        builder.default_serde(Serde::bool()).default_serde(Serde::unit());
        builder.default_serde(Serde::i16()).default_serde(Serde::i32()).default_serde(Serde::i64());
        builder.default_serde(Serde::f32()).default_serde(Serde::f64());
        builder
    }

    /// Sets the serde that later operators use for `T` if they neither are given one nor inherit one.
    pub fn default_serde<T: Data>(&self, serde: Serde<T>) -> &Self {
        self.graph().set_default_serde(serde);
        self
    }

    /// The records of a topic.
    pub fn stream<K: Data, V: Data>(&self, topic: &str) -> KStream<K, V> {
        self.stream_with(topic, Consumed::new())
    }

    /// [`Self::stream`] with options.
    pub fn stream_with<K: Data, V: Data>(&self, topic: &str, consumed: Consumed<K, V>) -> KStream<K, V> {
        self.stream_all(&[topic], consumed)
    }

    /// The records of several topics.
    pub fn stream_all<K: Data, V: Data>(&self, topics: &[&str], consumed: Consumed<K, V>) -> KStream<K, V> {
        let graph = &mut *self.graph();
        let name = graph.name_or(consumed.name.as_ref(), "", SOURCE);
        let mut topics: Vec<_> = topics.iter().map(|topic| graph.topic(topic)).collect();
        topics.sort();
        topics.dedup();
        if topics.is_empty() {
            graph.problem(format!("the source {name} has no topic"));
            topics.push(graph.topic("none"));
        }
        let node = add_source(graph, name, topics, &consumed, false);
        KStream::new(self.base(node, consumed.serdes), false)
    }

    /// The topology so far.
    ///
    /// # Errors
    /// Lists all mistakes, such as missing serdes and duplicate names.
    pub fn build(&self) -> Result<Topology, TopologyError> {
        Topology::new(self.graph().clone())
    }

    pub(crate) fn graph(&self) -> RefMut<'_, Graph> {
        self.0.borrow_mut()
    }

    pub(super) fn base<K, V>(&self, node: NodeId, serdes: Serdes<K, V>) -> Base<K, V> {
        Base { builder: self.clone(), node, serdes, next_name: None }
    }

    pub(super) fn assert_same(&self, other: &Self) {
        assert!(
            Rc::ptr_eq(&self.0, &other.0),
            "streams and tables of different StreamsBuilders cannot be combined"
        );
    }
}

impl fmt::Debug for StreamsBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StreamsBuilder")
    }
}

/// Adds a source of one or more topics.
pub(super) fn add_source<K: Data, V: Data>(
    graph: &mut Graph,
    name: Str,
    topics: Vec<TopicRef>,
    consumed: &Consumed<K, V>,
    is_global: bool,
) -> NodeId {
    let (key, value) = consumed.serdes.resolve(graph, Purpose::Read(topics[0]));
    let source = Box::new(Source::new(key, value, consumed.extractor.clone()));
    // A source receives no records from other nodes, so its operator is never called.
    let node = graph.add(name, &[], pass_through::<(), ()>());
    graph.node_mut(node).role = Role::Source { topics, source, reset: consumed.reset, is_global };
    node
}
