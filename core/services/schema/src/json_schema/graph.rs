//! Schemas with their references resolved, in one form for all drafts.

use std::ops::Index;

use jsonschema::Draft;
use serde_json::Value as Json;

use super::keywords::Keywords;
use super::types::Types;

/// A position in [`Graph::nodes`].
pub(super) type Id = usize;

/// The schema `true`.
pub(super) const ANYTHING: Id = 0;
/// The schema `false`.
pub(super) const NOTHING: Id = 1;

/// One or more schemas. Every cycle passes through a property or an item.
pub(super) struct Graph<'a> {
    pub(super) nodes: Vec<Node<'a>>,
    /// The targets of such references depend on the path of the validation. The graph has only the nearest one.
    pub(super) has_dynamic_references: bool,
    /// The most subschemas and references that apply to one value in a row.
    pub(super) chain_length: usize,
    /// Whether formats and content keywords are left out, and `integer` means the same in all drafts.
    pub(super) is_coarse: bool,
}

pub(super) struct Node<'a> {
    pub(super) shape: Shape<'a>,
    /// The schema that this node is, or is a part of.
    pub(super) source: &'a Json,
    pub(super) draft: Draft,
    /// The subschemas of the source and the target of its `$ref`. Empty for a part.
    pub(super) children: Vec<Id>,
    /// No valid value has another type.
    pub(super) types: Types,
}

pub(super) enum Shape<'a> {
    Keywords(Box<Keywords<'a>>),
    /// `allOf`, `$ref`, and the parts of a schema that has several of these shapes.
    All(Vec<Id>),
    AnyOf(Vec<Id>),
    OneOf(Vec<Id>),
    Not(Id),
    /// `if`, `then` and `else`.
    Conditional([Id; 3]),
    /// `unevaluatedProperties` or `unevaluatedItems` of this schema, where they depend on its subschemas.
    Unevaluated(Id),
}

impl<'a> Index<Id> for Graph<'a> {
    type Output = Node<'a>;

    fn index(&self, id: Id) -> &Node<'a> {
        &self.nodes[id]
    }
}

impl<'a> Graph<'a> {
    pub(super) fn new() -> Self {
        let mut graph =
            Self { nodes: Vec::new(), has_dynamic_references: false, chain_length: 0, is_coarse: false };
        graph.push(Shape::Keywords(Box::default()), &Json::Bool(true), Draft::Draft7);
        graph.push(Shape::Keywords(Box::new(Keywords::nothing())), &Json::Bool(false), Draft::Draft7);
        graph.nodes[NOTHING].types = Types::NONE;
        graph
    }

    pub(super) fn push(&mut self, shape: Shape<'a>, source: &'a Json, draft: Draft) -> Id {
        self.nodes.push(Node { shape, source, draft, children: Vec::new(), types: Types::ALL });
        self.nodes.len() - 1
    }

    /// `id`, and the schemas that it merely refers to.
    pub(super) fn aliases(&self, id: Id) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), |&id| match &self[id].shape {
            Shape::All(parts) if parts.len() == 1 => Some(parts[0]),
            _ => None,
        })
    }

    pub(super) fn resolved(&self, id: Id) -> Id {
        self.aliases(id).last().unwrap_or(id)
    }

    /// An annotation of a schema, or of the schema that it refers to.
    pub(super) fn annotation(&self, id: Id, key: &str) -> Option<&'a Json> {
        self.aliases(id).find_map(|id| self[id].source.get(key))
    }
}
