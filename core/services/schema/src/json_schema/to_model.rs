//! From a graph to a schema of the data model, with the conventions of Confluent's `JsonSchemaConverter`.

use std::collections::{BTreeMap, BTreeSet};

use klamm_wire::Str;
use serde_json::Value as Json;

use super::graph::{ANYTHING, Graph, Id, Shape};
use super::keywords::Keywords;
use super::types::Types;
use crate::error::SchemaError;
use crate::json_text::quoted;
use crate::limits;
use crate::model::{Field, Kind, Schema};
use crate::plain::json::{ONE_OF, read};

/// The parameter with the precision of a decimal.
pub(super) const PRECISION: &str = "connect.decimal.precision";

/// What a property that is not required becomes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absent {
    /// An optional field.
    Null,
    /// A field that is optional only if the property may be null.
    Omitted,
}

pub(super) fn to_model(graph: &Graph<'_>, root: Id, absent: Absent) -> Result<Schema, SchemaError> {
    Builder { graph, absent, enclosing: Vec::new(), size: 0 }.schema(root)
}

struct Builder<'g, 'a> {
    graph: &'g Graph<'a>,
    absent: Absent,
    enclosing: Vec<Id>,
    /// The model is a tree, so a schema counts each time that it is used.
    size: usize,
}

/// What applies to one value, through `allOf` and `$ref`.
#[derive(Default)]
struct Parts<'g, 'a> {
    /// Each with its source.
    keywords: Vec<(&'g Keywords<'a>, &'a Json)>,
    /// Of the first `oneOf` or `anyOf`.
    branches: Option<&'g [Id]>,
}

impl<'g, 'a> Builder<'g, 'a> {
    fn schema(&mut self, id: Id) -> Result<Schema, SchemaError> {
        if self.enclosing.contains(&id) {
            return Err(SchemaError::unsupported("the data model cannot express a recursive schema"));
        }
        if self.enclosing.len() > limits::RECORD_DEPTH || self.size > limits::MODEL_TYPES {
            return Err(SchemaError::unsupported("the schema is too large or too deep for the data model"));
        }
        self.enclosing.push(id);
        let schema = self.bare(id)?;
        self.enclosing.pop();
        let is_nullable = self.graph[id].types.overlaps(Types::NULL) && !self.is_untyped(id);
        Ok(self.described(schema.with_optional(is_nullable), id))
    }

    fn is_untyped(&self, id: Id) -> bool {
        self.graph[id].types == Types::ALL
    }

    fn bare(&mut self, id: Id) -> Result<Schema, SchemaError> {
        let (graph, parts) = (self.graph, self.parts(id));
        let has_properties = parts.keywords.iter().any(|(it, _)| !it.members.properties.is_empty());
        let types = graph[id].types & !Types::NULL;
        let mut choices = Vec::new();
        match parts.branches {
            _ if has_properties && types.overlaps(Types::OBJECT) && self.is_untyped(id) => {
                choices.push(Schema::new(self.object(id, &parts)?));
            }
            Some(branches) if !has_properties && branches.iter().all(|&it| graph[it].types != Types::ALL) => {
                for &branch in branches.iter().filter(|&&it| graph[it].types.overlaps(types)) {
                    choices.push(self.schema(branch)?);
                }
            }
            _ if self.is_untyped(id) => {
                return Err(SchemaError::unsupported("the data model cannot express a value without a type"));
            }
            _ => {
                for (_, single) in types.named() {
                    choices.push(Schema::new(self.kind(id, single, &parts)?));
                }
            }
        }
        choices.dedup();
        if choices.len() <= 1 {
            return Ok(choices.pop().unwrap_or_else(|| Schema::new(Kind::String)));
        }
        let field =
            |(at, it): (usize, Schema)| Field::new(format!("{ONE_OF}.field.{at}"), it.with_optional(true));
        Ok(Schema::new(Kind::Struct(choices.into_iter().enumerate().map(field).collect()))
            .with_name(Some(ONE_OF.into())))
    }

    fn parts(&mut self, id: Id) -> Parts<'g, 'a> {
        let (mut parts, mut pending, mut seen) = (Parts::default(), vec![id], BTreeSet::new());
        while let Some(id) = pending.pop() {
            self.size += 1;
            let node = &self.graph[id];
            match &node.shape {
                _ if !seen.insert(id) => {}
                Shape::Keywords(keywords) => parts.keywords.push((keywords, node.source)),
                Shape::All(list) => pending.extend(list.iter().rev()),
                Shape::AnyOf(list) | Shape::OneOf(list) => parts.branches = parts.branches.or(Some(list)),
                _ => {}
            }
        }
        parts
    }

    fn kind(&mut self, id: Id, types: Types, parts: &Parts<'g, 'a>) -> Result<Kind, SchemaError> {
        let logical = self.text(id, "title").and_then(|it| it.strip_prefix("org.apache.kafka.connect.data."));
        Ok(match (types, logical.or(self.text(id, "connect.type")).unwrap_or_default()) {
            (Types::BOOLEAN, _) => Kind::Boolean,
            (Types::NUMBER | Types::STRING, "Decimal") => {
                let parameter =
                    |key: &str| self.graph.annotation(id, "connect.parameters")?.get(key)?.as_str();
                let scale = parameter("scale").and_then(|it| it.parse().ok()).unwrap_or(0);
                Kind::Decimal { precision: parameter(PRECISION).and_then(|it| it.parse().ok()), scale }
            }
            (Types::INTEGER, "Date") => Kind::Date,
            (Types::INTEGER, "Time") => Kind::Time,
            (Types::INTEGER, "Timestamp") => Kind::Timestamp,
            (Types::INTEGER, "int8") => Kind::Int8,
            (Types::INTEGER, "int16") => Kind::Int16,
            (Types::INTEGER, "int32") => Kind::Int32,
            (Types::INTEGER, _) => Kind::Int64,
            (Types::NUMBER, "float32") => Kind::Float32,
            (Types::NUMBER, _) => Kind::Float64,
            (Types::STRING, "bytes") => Kind::Bytes,
            (Types::STRING, _) => Kind::String,
            (Types::ARRAY, hint) => {
                let items = parts
                    .keywords
                    .iter()
                    .map(|(it, _)| &it.items)
                    .find(|it| it.rest != ANYTHING && it.prefix.is_empty());
                let element = self.schema(items.map_or(ANYTHING, |it| it.rest))?;
                match element.fields() {
                    [key, value] if hint == "map" => Kind::Map(key.schema.clone(), value.schema.clone()),
                    _ => Kind::Array(element),
                }
            }
            _ => self.object(id, parts)?,
        })
    }

    fn object(&mut self, id: Id, parts: &Parts<'g, 'a>) -> Result<Kind, SchemaError> {
        let graph = self.graph;
        let (mut properties, mut positions) = (Vec::<(&str, Id)>::new(), BTreeMap::new());
        for (keywords, source) in &parts.keywords {
            self.size += keywords.members.required.len() / 8;
            for name in source["properties"].as_object().into_iter().flat_map(|it| it.keys()) {
                let schema = keywords.members.properties[name.as_str()];
                let at = *positions.entry(name).or_insert_with(|| {
                    properties.push((name, schema));
                    properties.len() - 1
                });
                if graph[properties[at].1].types == Types::ALL {
                    properties[at].1 = schema;
                }
            }
        }
        let mut additional = parts.keywords.iter().map(|(it, _)| it.members.additional);
        if let Some(values) = additional.find(|&it| it != ANYTHING && graph[it].types != Types::NONE)
            && (properties.is_empty() || self.text(id, "connect.type") == Some("map"))
        {
            return Ok(Kind::Map(Schema::new(Kind::String), self.schema(values)?));
        }
        let index = |id: Id| graph.annotation(id, "connect.index").and_then(Json::as_u64);
        properties.retain(|&(_, id)| graph[id].types != Types::NONE);
        properties.sort_by_key(|&(_, id)| index(id).unwrap_or(u64::MAX));
        let required: BTreeSet<&str> =
            parts.keywords.iter().flat_map(|(it, _)| &it.members.required).copied().collect();
        let mut fields = Vec::new();
        for (name, id) in properties {
            self.size += name.len() / 64;
            let schema = self.schema(id).map_err(|error| within(error, name))?;
            // A converter does not list required fields, but allows null in the optional ones.
            let may_be_absent =
                self.absent == Absent::Null && index(id).is_none() && !required.contains(name);
            fields.push(Field::new(name, if may_be_absent { schema.with_optional(true) } else { schema }));
        }
        Ok(Kind::Struct(fields))
    }

    /// Adds the annotations that the schema has. A default value that does not fit its type is left out.
    fn described(&mut self, mut schema: Schema, id: Id) -> Schema {
        let is_logical = schema.kind().logical_name().is_some();
        let is_named = is_logical || schema.name().is_some_and(|name| **name == *ONE_OF);
        let (name, doc) = (self.text(id, "title").filter(|_| !is_named), self.text(id, "description"));
        self.size += (name.map_or(0, str::len) + doc.map_or(0, str::len)) / 256;
        let (name, doc) =
            (name.map(Str::from).or(schema.name().cloned()), doc.map(Str::from).or(schema.doc().cloned()));
        let version = self.graph.annotation(id, "connect.version").and_then(Json::as_i64);
        let version = version
            .and_then(|it| i32::try_from(it).ok())
            .filter(|&it| !is_logical || it != 1)
            .or(schema.version());
        if let Some(Json::Object(members)) = self.graph.annotation(id, "connect.parameters") {
            let own = members
                .iter()
                .filter(|(key, _)| !(is_logical && ["scale", PRECISION].contains(&key.as_str())));
            let parameters: Vec<(Str, Str)> =
                own.filter_map(|(key, it)| Some((key.as_str().into(), it.as_str()?.into()))).collect();
            self.size +=
                members.len() + parameters.iter().map(|(key, it)| key.len() + it.len()).sum::<usize>() / 256;
            schema = schema.with_parameters(parameters);
        }
        if let Some(text) = self.graph.annotation(id, "default").map(Json::to_string) {
            self.size += text.len() / 16;
            if let Ok(value) = read::read(&schema, text.as_bytes()) {
                schema = schema.with_default(value);
            }
        }
        schema.with_name(name).with_doc(doc).with_version(version)
    }

    fn text(&self, id: Id, key: &str) -> Option<&'a str> {
        self.graph.annotation(id, key).and_then(Json::as_str)
    }
}

/// Names the innermost property that has the problem.
fn within(error: SchemaError, property: &str) -> SchemaError {
    if error.message.starts_with("property ") {
        return error;
    }
    SchemaError { message: format!("property {}: {}", quoted(property), error.message), ..error }
}
