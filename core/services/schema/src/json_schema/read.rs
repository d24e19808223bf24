//! From the documents of a schema to its graph.

use std::collections::BTreeMap;
use std::sync::Arc;

use jsonschema::{Draft, Registry, Uri};
use serde_json::Value as Json;

use super::bundle::Bundle;
use super::graph::{ANYTHING, Graph, Id, NOTHING, Shape};
use super::keywords::Keywords;
use super::types::Types;
use crate::error::SchemaError;
use crate::json_text::quoted;

/// The limit of [`Graph::chain_length`].
const CHAIN_LENGTH: usize = 32;

/// Keywords whose subschemas evaluate the same value.
const IN_PLACE: &[&str] = &[
    "$ref",
    "$dynamicRef",
    "$recursiveRef",
    "allOf",
    "anyOf",
    "oneOf",
    "if",
    "dependentSchemas",
    "dependencies",
    "contains",
];

/// Adds all that the root of `bundle` uses, and returns the root.
pub(super) fn add<'a>(
    graph: &mut Graph<'a>,
    bundle: &'a Bundle,
    registry: &'a Registry<'_>,
) -> Result<Id, SchemaError> {
    let first = graph.nodes.len();
    let mut reader = Reader { graph, bundle, registry, ids: BTreeMap::new(), pending: Vec::new() };
    let root = reader.id(&bundle.root.json, &Arc::new(bundle.base.clone()), bundle.root.draft);
    while let Some((id, base)) = reader.pending.pop() {
        reader.fill(id, &base)?;
    }
    let mut heights = vec![None; graph.nodes.len()];
    for id in first..graph.nodes.len() {
        if height(graph, id, 0, &mut heights).is_none() {
            let message = format!(
                "$ref and combinations such as allOf form a cycle, or a chain of more than {CHAIN_LENGTH} schemas, without a \
                 property or an item between them"
            );
            return Err(bundle.root.error(graph[id].source, message));
        }
    }
    Ok(root)
}

type Base = Arc<Uri<String>>;

struct Reader<'g, 'a, 'r> {
    graph: &'g mut Graph<'a>,
    bundle: &'a Bundle,
    registry: &'a Registry<'r>,
    /// By the address of the schema.
    ids: BTreeMap<*const Json, Id>,
    /// Nodes without a shape, each with the base of its references.
    pending: Vec<(Id, Base)>,
}

impl<'a> Reader<'_, 'a, '_> {
    fn id(&mut self, json: &'a Json, base: &Base, draft: Draft) -> Id {
        match json {
            Json::Bool(false) => NOTHING,
            Json::Object(_) => *self.ids.entry(json).or_insert_with(|| {
                let id = self.graph.push(Shape::All(Vec::new()), json, draft);
                self.pending.push((id, base.clone()));
                id
            }),
            _ => ANYTHING,
        }
    }

    fn subschema(&mut self, json: &'a Json, base: &Base, draft: Draft) -> Id {
        let draft = Some(draft.detect(json)).filter(|it| *it != Draft::Unknown).unwrap_or(draft);
        let resource = draft.create_resource_ref(json);
        let own = resource
            .id()
            .and_then(|_| self.registry.resolver((**base).clone()).in_subresource(resource).ok());
        self.id(json, &own.map_or_else(|| base.clone(), |resolver| resolver.base_uri()), draft)
    }

    fn target(&mut self, reference: &'a Json, base: &Base) -> Result<Id, SchemaError> {
        let text = reference.as_str().unwrap_or_default();
        let found = self.registry.resolver((**base).clone()).lookup(text).ok();
        let Some((json, resolver, draft)) =
            found.map(|it| it.into_inner()).filter(|it| it.0.is_object() || it.0.is_boolean())
        else {
            return Err(self
                .bundle
                .root
                .error(reference, format!("the reference {} names no schema", quoted(text))));
        };
        Ok(self.id(json, &resolver.base_uri(), draft))
    }

    fn fill(&mut self, id: Id, base: &Base) -> Result<(), SchemaError> {
        let (json, draft) = (self.graph[id].source, self.graph[id].draft);
        let (is_modern, is_coarse) = (draft >= Draft::Draft201909, self.graph.is_coarse);
        let mut parts = Vec::new();
        for key in
            ["$ref", "$dynamicRef", "$recursiveRef"].into_iter().filter(|key| is_modern || *key == "$ref")
        {
            if let Some(reference) = json.get(key) {
                self.graph.has_dynamic_references |= key != "$ref";
                parts.push(self.target(reference, base)?);
            }
        }
        let mut children = parts.clone();
        let mut shapes = Vec::new();
        // Up to draft 7, `$ref` replaces the other keywords.
        if is_modern || parts.is_empty() {
            let mut child = |json: &'a Json| {
                let id = self.subschema(json, base, draft);
                children.push(id);
                id
            };
            parts.extend(json["allOf"].as_array().into_iter().flatten().map(&mut child));
            shapes = own_shapes(id, json, draft, is_coarse, &mut child);
        }
        let shape = match shapes.pop() {
            None if parts.is_empty() => Shape::Keywords(Box::default()),
            Some(only) if parts.is_empty() && shapes.is_empty() => only,
            last => {
                parts.extend(shapes.into_iter().chain(last).map(|shape| self.graph.push(shape, json, draft)));
                Shape::All(parts)
            }
        };
        let node = &mut self.graph.nodes[id];
        (node.shape, node.children) = (shape, children);
        Ok(())
    }
}

/// The parts of a schema other than references and `allOf`.
fn own_shapes<'a>(
    id: Id,
    json: &'a Json,
    draft: Draft,
    is_coarse: bool,
    child: &mut impl FnMut(&'a Json) -> Id,
) -> Vec<Shape<'a>> {
    let is_alone = IN_PLACE.iter().all(|key| json.get(key).is_none());
    let mut keywords = Keywords::read(json, draft, is_alone, child);
    if is_coarse {
        keywords.text_rules.retain(|keyword, _| *keyword == "pattern");
        if keywords.types.overlaps(Types::INTEGER) {
            keywords.types = keywords.types | Types::INTEGER;
        }
    }
    let mut shapes = Vec::new();
    if keywords != Keywords::default() {
        shapes.push(Shape::Keywords(Box::new(keywords)));
    }
    let mut branches = |key: &str| json[key].as_array().map(|list| list.iter().map(&mut *child).collect());
    shapes.extend(branches("anyOf").map(Shape::AnyOf));
    shapes.extend(branches("oneOf").map(Shape::OneOf));
    shapes.extend(json.get("not").map(|it| Shape::Not(child(it))));
    if draft >= Draft::Draft7 && json.get("if").is_some() {
        shapes.push(Shape::Conditional(
            ["if", "then", "else"].map(|key| json.get(key).map_or(ANYTHING, &mut *child)),
        ));
    }
    if draft >= Draft::Draft201909 && !is_alone {
        let present = ["unevaluatedProperties", "unevaluatedItems"]
            .map(|key| json.get(key).map_or(ANYTHING, &mut *child));
        if present != [ANYTHING; 2] {
            shapes.push(Shape::Unevaluated(id));
        }
    }
    shapes
}

/// The longest chain of schemas from this one that apply to the same value. Also sets [`super::graph::Node::types`]. `None`
/// if the chain is too long, or a cycle.
fn height(graph: &mut Graph<'_>, id: Id, depth: usize, known: &mut [Option<usize>]) -> Option<usize> {
    if known[id].is_some() || depth > CHAIN_LENGTH {
        return known[id];
    }
    let below: Vec<Id> = match &graph[id].shape {
        Shape::Keywords(keywords) => keywords.members.dependent_schemas.values().copied().collect(),
        Shape::All(list) | Shape::AnyOf(list) | Shape::OneOf(list) => list.clone(),
        Shape::Not(inner) => vec![*inner],
        Shape::Conditional(list) => list.into(),
        Shape::Unevaluated(_) => Vec::new(),
    };
    let mut own = 0;
    for &child in &below {
        own = own.max(1 + height(graph, child, depth + 1, known)?);
    }
    let types = below.iter().map(|&child| graph[child].types);
    graph.nodes[id].types = match &graph[id].shape {
        Shape::Keywords(keywords) => keywords.types,
        Shape::All(_) => types.fold(Types::ALL, |a, b| a & b),
        Shape::AnyOf(_) | Shape::OneOf(_) => types.fold(Types::NONE, |a, b| a | b),
        _ => Types::ALL,
    };
    graph.chain_length = graph.chain_length.max(own);
    known[id] = Some(own).filter(|&own| own <= CHAIN_LENGTH);
    known[id]
}
