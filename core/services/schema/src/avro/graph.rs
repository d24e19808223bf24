//! The types of a schema. They refer to each other by position, so a recursive schema is finite.

use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::Arc;

use klamm_wire::Str;
use serde_json::{Map, Value as Json};

use super::logical::Logical;
use super::name::Name;

/// A position in [`Graph::nodes`].
pub(super) type Id = usize;

#[derive(Clone, Debug, Default)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    pub(super) root: Id,
    /// The named types, including imports.
    pub(super) names: BTreeMap<Str, Id>,
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) shape: Shape,
    pub(super) name: Option<Name>,
    pub(super) doc: Option<Str>,
    pub(super) aliases: Vec<Name>,
    pub(super) properties: Map<String, Json>,
    pub(super) logical: Option<Logical>,
}

#[derive(Clone, Debug)]
pub(super) enum Shape {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum(Enum),
    Array(Id),
    Map(Id),
    Union(Union),
    Record(Record),
    /// A named type of a reference. A [linked](Graph::linked) graph has none.
    Import,
}

#[derive(Clone, Debug)]
pub(super) struct Enum {
    pub(super) symbols: Vec<Str>,
    pub(super) positions: BTreeMap<Str, usize>,
    pub(super) default: Option<Str>,
}

#[derive(Clone, Debug)]
pub(super) struct Union {
    pub(super) branches: Vec<Id>,
    /// By [`Node::label`].
    pub(super) positions: BTreeMap<Str, usize>,
    /// The position of the branch `null`.
    pub(super) null: Option<usize>,
}

#[derive(Clone, Debug)]
pub(super) struct Record {
    pub(super) is_error: bool,
    pub(super) fields: Vec<Field>,
    pub(super) positions: BTreeMap<Str, usize>,
}

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) name: Str,
    pub(super) node: Id,
    pub(super) doc: Option<Str>,
    pub(super) default: Option<Json>,
    /// The sort order, unless it is ascending.
    pub(super) order: Option<&'static str>,
    pub(super) aliases: Vec<Str>,
    pub(super) properties: Map<String, Json>,
}

/// The named types that references define, by full name.
pub(super) type Exports<'a> = BTreeMap<&'a str, (&'a Graph, Id)>;

impl Shape {
    pub(super) fn primitive(name: &str) -> Option<Self> {
        Some(match name {
            "null" => Self::Null,
            "boolean" => Self::Boolean,
            "int" => Self::Int,
            "long" => Self::Long,
            "float" => Self::Float,
            "double" => Self::Double,
            "bytes" => Self::Bytes,
            "string" => Self::String,
            _ => return None,
        })
    }

    pub(super) fn keyword(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Fixed(_) => "fixed",
            Self::Enum(_) => "enum",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(_) => "record",
            Self::Import => "reference",
        }
    }

    fn children_mut(&mut self) -> Vec<&mut Id> {
        match self {
            Self::Array(child) | Self::Map(child) => vec![child],
            Self::Union(union) => union.branches.iter_mut().collect(),
            Self::Record(record) => record.fields.iter_mut().map(|field| &mut field.node).collect(),
            _ => Vec::new(),
        }
    }
}

impl Union {
    /// The number of branches other than `null`.
    pub(super) fn value_count(&self) -> usize {
        self.branches.len() - usize::from(self.null.is_some())
    }
}

impl Node {
    pub(super) fn new(shape: Shape) -> Self {
        Self { shape, name: None, doc: None, aliases: Vec::new(), properties: Map::new(), logical: None }
    }

    /// What identifies the type in a union.
    pub(super) fn label(&self) -> &str {
        self.name.as_ref().map_or(self.shape.keyword(), |name| &name.full)
    }

    /// The label without a namespace.
    pub(super) fn short_label(&self) -> &str {
        self.name.as_ref().map_or(self.shape.keyword(), Name::simple)
    }

    /// The type for an error message.
    pub(super) fn described(&self) -> String {
        match &self.name {
            Some(name) => format!("{} {name}", self.shape.keyword()),
            None => self.shape.keyword().into(),
        }
    }

    pub(super) fn text_property(&self, key: &str) -> Option<&str> {
        self.properties.get(key).and_then(Json::as_str)
    }
}

impl Index<Id> for Graph {
    type Output = Node;

    fn index(&self, id: Id) -> &Node {
        &self.nodes[id]
    }
}

impl Graph {
    pub(super) fn push(&mut self, node: Node) -> Id {
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    /// The position of a named type. A new name is an import until it is defined.
    pub(super) fn slot(&mut self, name: &Name) -> Id {
        if let Some(&id) = self.names.get(&name.full) {
            return id;
        }
        let id = self.push(Node { name: Some(name.clone()), ..Node::new(Shape::Import) });
        self.names.insert(name.full.clone(), id);
        id
    }

    /// The named types that this graph defines.
    pub(super) fn definitions(&self) -> impl Iterator<Item = (&str, (&Self, Id))> {
        let defined = self.names.iter().filter(|&(_, &id)| !matches!(self[id].shape, Shape::Import));
        defined.map(move |(name, &id)| (&**name, (self, id)))
    }

    /// This graph with copies of the types that it needs from `imports`. Its own positions stay valid.
    pub(super) fn linked(&self, imports: &[Arc<Self>]) -> Self {
        let exports: Exports<'_> = imports.iter().flat_map(|graph| graph.definitions()).collect();
        let mut linked = self.clone();
        let mut id = 0;
        while id < linked.nodes.len() {
            if matches!(linked[id].shape, Shape::Import) {
                let (source, original) = exports[linked[id].label()];
                linked.nodes[id] = linked.copy(source, original);
            }
            id += 1;
        }
        linked
    }

    /// Copies a type with the anonymous types in it.
    fn copy(&mut self, source: &Self, id: Id) -> Node {
        let mut node = source[id].clone();
        for child in node.shape.children_mut() {
            *child = match &source[*child].name {
                Some(name) => self.slot(name),
                None => {
                    let copy = self.copy(source, *child);
                    self.push(copy)
                }
            };
        }
        node
    }
}
