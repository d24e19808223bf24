//! What streams and tables have in common while a topology is built.

use std::cell::RefMut;

use klamm_wire::Str;

use super::StreamsBuilder;
use crate::engine::Operator;
use crate::record::Data;
use crate::serdes::Serde;
use crate::topology::{Graph, NodeId, Purpose};

/// The serdes that are known for a key and a value.
#[derive(Clone, Debug)]
pub(crate) struct Serdes<K, V> {
    pub(crate) key: Option<Serde<K>>,
    pub(crate) value: Option<Serde<V>>,
}

impl<K: Data, V: Data> Serdes<K, V> {
    pub(crate) const NONE: Self = Self { key: None, value: None };

    /// These, and where one is unknown, that of `other`.
    pub(crate) fn or(self, other: &Self) -> Self {
        Self {
            key: self.key.or_else(|| other.key.clone()),
            value: self.value.or_else(|| other.value.clone()),
        }
    }

    /// Only the serde of the key.
    pub(crate) fn of_key<VR>(&self) -> Serdes<K, VR> {
        Serdes { key: self.key.clone(), value: None }
    }

    /// Only the serde of the value.
    pub(crate) fn of_value<KR>(&self) -> Serdes<KR, V> {
        Serdes { key: None, value: self.value.clone() }
    }

    /// Both serdes, with defaults for the unknown ones.
    pub(crate) fn resolve(&self, graph: &mut Graph, purpose: Purpose) -> (Serde<K>, Serde<V>) {
        (graph.serde(self.key.clone(), purpose, true), graph.serde(self.value.clone(), purpose, false))
    }
}

/// The output of a node.
#[derive(Clone, Debug)]
pub(crate) struct Base<K, V> {
    pub(crate) builder: StreamsBuilder,
    pub(crate) node: NodeId,
    pub(crate) serdes: Serdes<K, V>,
    /// The user's name for the next operator: Java's `Named`.
    pub(crate) next_name: Option<Str>,
}

impl<K: Data, V: Data> Base<K, V> {
    /// The graph. Drop it before calling a method that does not take it as an argument.
    pub(crate) fn graph(&self) -> RefMut<'_, Graph> {
        self.builder.graph()
    }

    /// The name of the next operator.
    pub(crate) fn name(&self, graph: &mut Graph, prefix: &str) -> Str {
        graph.name_or(self.next_name.as_ref(), "", prefix)
    }

    /// Names an operator and adds it as a child.
    pub(crate) fn add(&self, graph: &mut Graph, prefix: &str, operator: impl Operator + Sync) -> NodeId {
        let name = self.name(graph, prefix);
        graph.add(name, &[self.node], operator)
    }

    /// The output of another node of the same builder.
    pub(crate) fn derive<KR, VR>(&self, node: NodeId, serdes: Serdes<KR, VR>) -> Base<KR, VR> {
        Base { builder: self.builder.clone(), node, serdes, next_name: None }
    }

    pub(crate) fn with_name(&self, name: &str) -> Self {
        Self { next_name: Some(name.into()), ..self.clone() }
    }

    /// # Panics
    /// If `other` comes from another builder.
    pub(crate) fn assert_same_builder<KO, VO>(&self, other: &Base<KO, VO>) {
        self.builder.assert_same(&other.builder);
    }
}
