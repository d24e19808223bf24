//! From a graph to a schema of the data model, with the conventions of Confluent's `AvroConverter`.

use std::collections::BTreeMap;

use klamm_wire::Str;
use serde_json::Value as Json;

use super::binary::Input;
use super::decode::decode;
use super::encode::entry_types;
use super::from_json::{Dialect, JsonWriter};
use super::graph::{self, Graph, Id, Node, Shape, Union};
use super::logical;
use crate::error::SchemaError;
use crate::limits;
use crate::model::{Field, Kind, Schema};

const ENUM: &str = "io.confluent.connect.avro.Enum";

/// The graph is linked.
pub(super) fn to_model(graph: &Graph) -> Result<Schema, SchemaError> {
    let mut out = Vec::new();
    let defaults = JsonWriter::new(graph, limits::SCHEMA_BYTES / 16, &mut out);
    Builder { graph, defaults, enclosing: Vec::new(), size: 0 }.schema(graph.root)
}

struct Builder<'a> {
    graph: &'a Graph,
    defaults: JsonWriter<'a>,
    enclosing: Vec<Id>,
    /// The model is a tree, so a type counts each time that it is used.
    size: usize,
}

impl Builder<'_> {
    fn schema(&mut self, id: Id) -> Result<Schema, SchemaError> {
        let node = &self.graph.nodes[id];
        if self.enclosing.contains(&id) {
            let message = format!("the data model cannot express the recursive {}", node.described());
            return Err(SchemaError::unsupported(message));
        }
        if self.enclosing.len() > limits::RECORD_DEPTH || self.size > limits::MODEL_TYPES {
            return Err(SchemaError::unsupported("the schema is too large or too deep for the data model"));
        }
        self.enclosing.push(id);
        let schema = match &node.shape {
            Shape::Union(union) => self.union(union)?,
            _ => {
                let schema = Schema::new(self.kind(node)?);
                let schema = self.described(schema, node);
                self.with_default(schema, id, node.properties.get("connect.default"))
            }
        };
        self.enclosing.pop();
        self.size += 1;
        Ok(schema)
    }

    fn kind(&mut self, node: &Node) -> Result<Kind, SchemaError> {
        if let Some(logical) = node.logical {
            return Ok(logical.kind());
        }
        if let Some((key, value)) = entry_types(self.graph, node) {
            return Ok(Kind::Map(self.schema(key)?, self.schema(value)?));
        }
        Ok(match &node.shape {
            Shape::Boolean => Kind::Boolean,
            Shape::Int => Kind::Int32,
            Shape::Long => Kind::Int64,
            Shape::Float => Kind::Float32,
            Shape::Double => Kind::Float64,
            Shape::Bytes | Shape::Fixed(_) => Kind::Bytes,
            Shape::Null | Shape::String | Shape::Enum(_) => Kind::String,
            Shape::Array(items) => Kind::Array(self.schema(*items)?),
            Shape::Map(values) => Kind::Map(Schema::new(Kind::String), self.schema(*values)?),
            Shape::Record(record) => {
                Kind::Struct(record.fields.iter().map(|it| self.field(it)).collect::<Result<_, _>>()?)
            }
            Shape::Union(_) | Shape::Import => unreachable!("a union is no kind, and the graph is linked"),
        })
    }

    fn field(&mut self, field: &graph::Field) -> Result<Field, SchemaError> {
        let mut schema = self.schema(field.node)?;
        if schema.doc().is_none() {
            schema = schema.with_doc(field.doc.clone());
        }
        Ok(Field::new(field.name.clone(), self.with_default(schema, field.node, field.default.as_ref())))
    }

    fn union(&mut self, union: &Union) -> Result<Schema, SchemaError> {
        let graph = self.graph;
        let ids: Vec<Id> =
            union.branches.iter().copied().filter(|&id| !matches!(graph[id].shape, Shape::Null)).collect();
        let is_optional = union.null.is_some();
        if let [only] = ids[..] {
            return Ok(self.schema(only)?.with_optional(is_optional));
        }
        let mut uses = BTreeMap::<&str, usize>::new();
        ids.iter().for_each(|&id| *uses.entry(graph[id].short_label()).or_default() += 1);
        let mut fields = Vec::new();
        for id in ids {
            let name =
                if uses[graph[id].short_label()] == 1 { graph[id].short_label() } else { graph[id].label() };
            fields.push(Field::new(name, self.schema(id)?.with_optional(true)));
        }
        Ok(Schema::new(Kind::Struct(fields))
            .with_name(Some(logical::UNION.into()))
            .with_optional(is_optional))
    }

    /// Adds the name, version, documentation and parameters.
    fn described(&mut self, schema: Schema, node: &Node) -> Schema {
        let is_logical = schema.kind().logical_name().is_some();
        let own_name =
            node.name.as_ref().map(|name| &*name.full).filter(|name| !name.starts_with(logical::UNNAMED));
        let name = node.text_property("connect.name").or(own_name).filter(|_| !is_logical);
        let version = node.properties.get("connect.version").and_then(Json::as_i64);
        let version = version.and_then(|it| i32::try_from(it).ok()).filter(|&it| !is_logical || it != 1);
        let doc = node.text_property("connect.doc").map(Str::from).or_else(|| node.doc.clone());
        let parameters = parameters(node, is_logical);
        let texts =
            parameters.iter().flat_map(|(key, value)| [&**key, value]).chain(name).chain(doc.as_deref());
        self.size += texts.map(str::len).sum::<usize>() / 64 + parameters.len();
        let schema = schema.with_optional(matches!(node.shape, Shape::Null)).with_name(name.map(Str::from));
        schema.with_version(version).with_doc(doc).with_parameters(parameters)
    }

    /// A default value that does not fit its type is left out.
    fn with_default(&mut self, schema: Schema, id: Id, default: Option<&Json>) -> Schema {
        let Some(default) = default.filter(|it| !it.is_null()) else { return schema };
        self.defaults.out.clear();
        let written = self.defaults.write(id, default, Dialect::Default, 0);
        match written.and_then(|()| decode(self.graph, id, &schema, &mut Input::new(self.defaults.out))) {
            Ok(value) => schema.with_default(value),
            Err(_) => schema,
        }
    }
}

fn parameters(node: &Node, is_logical: bool) -> Vec<(Str, Str)> {
    if let Some(Json::Object(members)) = node.properties.get("connect.parameters") {
        let own = members
            .iter()
            .filter(|(key, _)| !(is_logical && ["scale", logical::PRECISION].contains(&key.as_str())));
        let text = |value: &Json| value.as_str().map_or_else(|| value.to_string().into(), Str::from);
        return own.map(|(key, value)| (key.as_str().into(), text(value))).collect();
    }
    match &node.shape {
        Shape::Enum(it) => {
            let symbols = it.symbols.iter().map(|symbol| (format!("{ENUM}.{symbol}").into(), symbol.clone()));
            [(ENUM.into(), node.label().into())].into_iter().chain(symbols).collect()
        }
        Shape::Fixed(size) => vec![("connect.fixed.size".into(), size.to_string().into())],
        _ => Vec::new(),
    }
}
