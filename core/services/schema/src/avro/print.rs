//! From a graph to the text of a schema. Types of references appear by name.

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json};

use super::graph::{Field, Graph, Id, Node, Shape};
use super::name::Name;
use crate::{json_text, limits};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// As Java's `Schema.toString()`.
    Stored,
    /// Sorted aliases and properties. A type is referred to by its full name.
    Normalized,
    /// One normalized definition. The named types in it appear by name.
    Flat,
    /// One definition without documentation and aliases. The types in it appear by name.
    Outline,
}

pub(super) fn text(graph: &Graph, style: Style) -> String {
    json_text::print(&Printer::new(graph, style).node(graph.root, "", 1))
}

/// The root and each named type, one after the other, so that the place of a definition makes no difference.
pub(super) fn flat(graph: &Graph) -> String {
    let types = [&graph.root].into_iter().chain(graph.names.values().filter(|id| **id != graph.root));
    types.map(|&id| json_text::print(&Printer::new(graph, Style::Flat).node(id, "", 1))).collect()
}

/// What two definitions of one name must agree in.
pub(super) fn outline(graph: &Graph, id: Id) -> Json {
    Printer::new(graph, Style::Outline).node(id, "", 1)
}

/// Whether the text would be nested too deeply. That is possible if a type is used before its definition, which moves.
pub(super) fn is_too_deep(graph: &Graph) -> bool {
    json_text::parse_schema(&text(graph, Style::Stored)).is_err()
}

struct Printer<'a> {
    graph: &'a Graph,
    style: Style,
    printed: BTreeSet<Id>,
}

impl<'a> Printer<'a> {
    fn new(graph: &'a Graph, style: Style) -> Self {
        Self { graph, style, printed: BTreeSet::new() }
    }

    /// `depth` is the level of the bracket with which the type would start.
    fn node(&mut self, id: Id, namespace: &str, depth: usize) -> Json {
        let node = &self.graph[id];
        if depth > limits::SCHEMA_DEPTH + 1 {
            return Json::Null;
        }
        let mut object = Map::new();
        match (&node.name, &node.shape) {
            (Some(name), shape) => {
                let is_elsewhere = matches!(shape, Shape::Import)
                    || (matches!(self.style, Style::Outline | Style::Flat) && depth > 1);
                if is_elsewhere || !self.printed.insert(id) {
                    return self.spelled(name, namespace).into();
                }
                return self.definition(node, name, namespace, depth);
            }
            (_, Shape::Union(union)) => {
                return union
                    .branches
                    .iter()
                    .map(|&branch| self.node(branch, namespace, depth + 1))
                    .collect();
            }
            (_, Shape::Array(child) | Shape::Map(child)) => {
                let key = if matches!(node.shape, Shape::Array(_)) { "items" } else { "values" };
                put(&mut object, "type", node.shape.keyword());
                put(&mut object, key, self.node(*child, namespace, depth + 1));
            }
            (_, shape) if node.properties.is_empty() => return shape.keyword().into(),
            (_, shape) => put(&mut object, "type", shape.keyword()),
        }
        self.properties(&mut object, &node.properties);
        object.into()
    }

    fn definition(&mut self, node: &Node, name: &Name, namespace: &str, depth: usize) -> Json {
        let mut object = Map::new();
        let is_error = matches!(&node.shape, Shape::Record(record) if record.is_error);
        put(&mut object, "type", if is_error { "error" } else { node.shape.keyword() });
        put(&mut object, "name", name.simple());
        if name.namespace() != namespace {
            put(&mut object, "namespace", name.namespace());
        }
        self.doc(&mut object, node.doc.as_deref());
        match &node.shape {
            Shape::Record(record) => {
                let fields = record.fields.iter().map(|field| self.field(field, name.namespace(), depth + 2));
                put(&mut object, "fields", fields.collect::<Json>());
            }
            Shape::Enum(it) => {
                put(&mut object, "symbols", it.symbols.iter().map(|symbol| &**symbol).collect::<Json>());
                if let Some(default) = &it.default {
                    put(&mut object, "default", &**default);
                }
            }
            Shape::Fixed(size) => put(&mut object, "size", *size),
            _ => {}
        }
        self.properties(&mut object, &node.properties);
        self.aliases(&mut object, node.aliases.iter().map(|alias| self.spelled(alias, name.namespace())));
        object.into()
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) -> Json {
        let mut object = Map::new();
        put(&mut object, "name", &*field.name);
        put(&mut object, "type", self.node(field.node, namespace, depth + 1));
        self.doc(&mut object, field.doc.as_deref());
        if let Some(default) = &field.default {
            let mut default = default.clone();
            if self.style != Style::Stored {
                default.sort_all_objects();
            }
            put(&mut object, "default", default);
        }
        if let Some(order) = field.order {
            put(&mut object, "order", order);
        }
        self.aliases(&mut object, field.aliases.iter().map(|alias| &**alias));
        self.properties(&mut object, &field.properties);
        object.into()
    }

    fn spelled<'n>(&self, name: &'n Name, namespace: &str) -> &'n str {
        if self.style == Style::Stored { name.within(namespace) } else { &name.full }
    }

    fn doc(&self, object: &mut Map<String, Json>, doc: Option<&str>) {
        if let Some(doc) = doc.filter(|_| self.style != Style::Outline) {
            put(object, "doc", doc);
        }
    }

    fn aliases<'n>(&self, object: &mut Map<String, Json>, aliases: impl Iterator<Item = &'n str>) {
        if self.style == Style::Outline {
            return;
        }
        let mut aliases: Vec<&str> = aliases.collect();
        if self.style != Style::Stored {
            aliases.sort_unstable();
        }
        if !aliases.is_empty() {
            put(object, "aliases", aliases);
        }
    }

    fn properties(&self, object: &mut Map<String, Json>, properties: &Map<String, Json>) {
        let mut properties = properties.clone();
        if self.style != Style::Stored {
            properties.sort_keys();
            properties.values_mut().for_each(Json::sort_all_objects);
        }
        object.extend(properties);
    }
}

fn put(object: &mut Map<String, Json>, key: &str, value: impl Into<Json>) {
    object.insert(key.into(), value.into());
}
