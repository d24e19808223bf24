//! The mapping for a schema, and maps as lists of entries.

use klamm_connect_api::{Data, Field, Kind, Schema, Value};
use serde_json::json;

pub(super) fn mapping(schema: &Schema, is_compact: bool) -> serde_json::Value {
    let name = match schema.kind() {
        Kind::Array(element) => return mapping(element, is_compact),
        Kind::Map(keys, _) if is_object(keys, is_compact) => "object",
        Kind::Map(keys, values) => {
            return json!({"properties": {"key": mapping(keys, is_compact), "value": mapping(values, is_compact)}});
        }
        Kind::Struct(fields) => {
            let property = |field: &Field| (field.name.to_string(), mapping(&field.schema, is_compact));
            return json!({"properties": serde_json::Map::from_iter(fields.iter().map(property))});
        }
        Kind::Boolean => "boolean",
        Kind::Int8 => "byte",
        Kind::Int16 => "short",
        Kind::Int32 => "integer",
        Kind::Int64 => "long",
        Kind::Float32 => "float",
        Kind::Float64 | Kind::Decimal { .. } => "double",
        Kind::Bytes => "binary",
        Kind::Date | Kind::Time | Kind::Timestamp => "date",
        _ => return json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}}),
    };
    json!({"type": name})
}

fn is_object(keys: &Schema, is_compact: bool) -> bool {
    is_compact && matches!(keys.kind(), Kind::String)
}

/// The data with each map that is no object as a list of `key` and `value`. `None` if it has no such map.
pub(super) fn with_entries(data: &Data, is_compact: bool) -> Option<Data> {
    let schema = data.schema.as_ref().filter(|schema| has_entries(schema, is_compact))?;
    Some(Data::new(rewrite_schema(schema, is_compact), rewrite(schema, &data.value, is_compact)))
}

fn has_entries(schema: &Schema, is_compact: bool) -> bool {
    match schema.kind() {
        Kind::Array(element) => has_entries(element, is_compact),
        Kind::Map(keys, values) => !is_object(keys, is_compact) || has_entries(values, is_compact),
        _ => schema.fields().iter().any(|field| has_entries(&field.schema, is_compact)),
    }
}

fn rewrite_schema(schema: &Schema, is_compact: bool) -> Schema {
    let inner = |schema| rewrite_schema(schema, is_compact);
    let kind = match schema.kind() {
        Kind::Array(element) => Kind::Array(inner(element)),
        Kind::Map(keys, values) if is_object(keys, is_compact) => Kind::Map(keys.clone(), inner(values)),
        Kind::Map(keys, values) => Kind::Array(Schema::new(Kind::Struct(vec![
            Field::new("key", inner(keys)),
            Field::new("value", inner(values)),
        ]))),
        Kind::Struct(fields) => {
            Kind::Struct(fields.iter().map(|it| Field::new(it.name.clone(), inner(&it.schema))).collect())
        }
        _ => return schema.clone(),
    };
    Schema::new(kind).with_optional(schema.is_optional())
}

fn rewrite(schema: &Schema, value: &Value, is_compact: bool) -> Value {
    let inner = |schema, value| rewrite(schema, value, is_compact);
    match (schema.kind(), schema.default_value().filter(|_| value.is_null()).unwrap_or(value)) {
        (Kind::Array(element), Value::Array(elements)) => {
            Value::Array(elements.iter().map(|it| inner(element, it)).collect())
        }
        (Kind::Map(keys, values), Value::Map(entries)) => {
            let entries = entries.iter().map(|(key, value)| (inner(keys, key), inner(values, value)));
            if is_object(keys, is_compact) {
                Value::Map(entries.collect())
            } else {
                Value::Array(entries.map(|(key, value)| Value::Struct(vec![key, value])).collect())
            }
        }
        (Kind::Struct(fields), Value::Struct(values)) => Value::Struct(
            fields.iter().zip(values).map(|(field, value)| inner(&field.schema, value)).collect(),
        ),
        (_, value) => value.clone(),
    }
}
