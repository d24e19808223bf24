//! From a schema of the data model to a JSON Schema, with the conventions of Confluent's `JsonSchemaConverter`.

use serde_json::{Map, Value as Json, json};

use super::to_model::PRECISION;
use crate::definition::ModelOptions;
use crate::error::SchemaError;
use crate::model::{Field, Kind, Schema};
use crate::plain::json::write::{Missing, Writer};
use crate::plain::json::{is_member_name, is_one_of};
use crate::{json_text, limits};

/// The text of the schema. Titles and `connect.type` are always written, because the types depend on them.
pub(crate) fn from_model(schema: &Schema, options: &ModelOptions) -> Result<String, SchemaError> {
    Ok(nullable(schema, options, 0)?.to_string())
}

fn nullable(schema: &Schema, options: &ModelOptions, depth: usize) -> Result<Json, SchemaError> {
    let mut json = required(schema, options, depth)?;
    if schema.is_optional() {
        let none = json!({"type": "null"});
        match json.get_mut("oneOf") {
            Some(Json::Array(branches)) => branches.insert(0, none),
            _ => json = json!({"oneOf": [none, json]}),
        }
    }
    Ok(json)
}

fn required(schema: &Schema, options: &ModelOptions, depth: usize) -> Result<Json, SchemaError> {
    if depth > limits::SCHEMA_DEPTH {
        return Err(SchemaError::unsupported("the schema is nested too deeply"));
    }
    let typed = |keyword: &str, connect_type: &str| json!({"type": keyword, "connect.type": connect_type});
    let with = |mut json: Json, key: &str, value: Json| {
        json[key] = value;
        json
    };
    let mut json = match schema.kind() {
        Kind::Boolean => json!({"type": "boolean"}),
        Kind::Int8 => typed("integer", "int8"),
        Kind::Int16 => typed("integer", "int16"),
        Kind::Int32 | Kind::Date | Kind::Time => typed("integer", "int32"),
        Kind::Int64 | Kind::Timestamp => typed("integer", "int64"),
        Kind::Float32 => typed("number", "float32"),
        Kind::Float64 => typed("number", "float64"),
        Kind::String => json!({"type": "string"}),
        Kind::Bytes => typed("string", "bytes"),
        Kind::Decimal { .. } => typed("number", "bytes"),
        Kind::Array(element) => {
            with(json!({"type": "array"}), "items", nullable(element, options, depth + 1)?)
        }
        Kind::Map(key, value) if is_member_name(key) => {
            with(typed("object", "map"), "additionalProperties", nullable(value, options, depth + 1)?)
        }
        Kind::Map(key, value) => {
            let fields = [Field::new("key", key.clone()), Field::new("value", value.clone())];
            with(typed("array", "map"), "items", object(&fields, options, depth)?)
        }
        Kind::Struct(fields) if is_one_of(schema) => {
            let branches = fields.iter().map(|field| required(&field.schema, options, depth + 1));
            with(json!({}), "oneOf", branches.collect::<Result<_, _>>()?)
        }
        Kind::Struct(fields) => object(fields, options, depth)?,
    };
    annotate(&mut json, schema, options)?;
    Ok(json)
}

fn object(fields: &[Field], options: &ModelOptions, depth: usize) -> Result<Json, SchemaError> {
    let mut json = json!({"type": "object", "properties": {}});
    for (index, field) in fields.iter().enumerate() {
        let mut property = nullable(&field.schema, options, depth + 1)?;
        property["connect.index"] = index.into();
        json["properties"][&*field.name] = property;
    }
    Ok(json)
}

fn annotate(json: &mut Json, schema: &Schema, options: &ModelOptions) -> Result<(), SchemaError> {
    let logical_name = schema.kind().logical_name();
    if let Some(title) = logical_name.or(schema.name().map(|name| &**name)).filter(|_| !is_one_of(schema)) {
        json["title"] = title.into();
    }
    if let Some(doc) = schema.doc() {
        json["description"] = (**doc).into();
    }
    if let Some(value) = schema.default_value() {
        let mut text = Vec::new();
        let written = Writer { out: &mut text, missing: Missing::Fail }.write(schema, Some(schema), value);
        let default = written.and_then(|()| json_text::parse_record(&String::from_utf8_lossy(&text)));
        json["default"] =
            default.map_err(|error| SchemaError::unsupported(format!("invalid default value: {error}")))?;
    }
    let mut parameters = Map::new();
    if let Kind::Decimal { precision, scale } = schema.kind() {
        parameters.insert("scale".into(), scale.to_string().into());
        parameters.extend(precision.map(|it| (PRECISION.to_owned(), it.to_string().into())));
    }
    if options.connect_metadata {
        parameters.extend(schema.parameters().iter().map(|(key, value)| (key.to_string(), (**value).into())));
        if let Some(version) = schema.version().or(logical_name.map(|_| 1)) {
            json["connect.version"] = version.into();
        }
    }
    if !parameters.is_empty() {
        json["connect.parameters"] = parameters.into();
    }
    Ok(())
}
