//! From a schema of the data model to an Avro schema, with the conventions of Confluent's `AvroConverter`.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};

use super::encode::decimal_bytes;
use super::{logical, name};
use crate::definition::ModelOptions;
use crate::error::SchemaError;
use crate::json_text::{self, quoted};
use crate::limits;
use crate::model::{Field, Kind, Schema, Value};

/// The precision of a decimal that has none in the data model.
const DEFAULT_PRECISION: u32 = 64;

/// The text of the schema.
pub(crate) fn from_model(schema: &Schema, options: &ModelOptions) -> Result<String, SchemaError> {
    let mut builder = Builder { options, records: BTreeMap::new(), numbers: BTreeMap::new() };
    Ok(json_text::print(&builder.schema(schema, 0)?))
}

struct Builder<'a> {
    options: &'a ModelOptions,
    /// What each record name stands for.
    records: BTreeMap<String, Kind>,
    /// The last suffix that was appended to a name.
    numbers: BTreeMap<String, usize>,
}

impl Builder<'_> {
    /// A default value belongs to the first branch of a union.
    fn schema(&mut self, schema: &Schema, depth: usize) -> Result<Json, SchemaError> {
        if depth > limits::SCHEMA_DEPTH {
            return Err(SchemaError::unsupported("the schema is nested too deeply"));
        }
        let mut branches = if is_union(schema) {
            schema
                .fields()
                .iter()
                .map(|field| self.required(&field.schema, depth))
                .collect::<Result<_, _>>()?
        } else if schema.is_optional() {
            vec![self.required(schema, depth)?]
        } else {
            return self.required(schema, depth);
        };
        if schema.is_optional() {
            branches.insert(if schema.default_value().is_some() { branches.len() } else { 0 }, "null".into());
        }
        Ok(branches.into())
    }

    fn required(&mut self, schema: &Schema, depth: usize) -> Result<Json, SchemaError> {
        let mut json = match schema.kind() {
            Kind::Boolean => json!({"type": "boolean"}),
            Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Date | Kind::Time => json!({"type": "int"}),
            Kind::Int64 | Kind::Timestamp => json!({"type": "long"}),
            Kind::Float32 => json!({"type": "float"}),
            Kind::Float64 => json!({"type": "double"}),
            Kind::String => json!({"type": "string"}),
            Kind::Bytes => json!({"type": "bytes"}),
            Kind::Decimal { precision, scale } => {
                let precision = precision.unwrap_or(DEFAULT_PRECISION.max(scale.unsigned_abs()));
                json!({"type": "bytes", "scale": scale, "precision": precision})
            }
            Kind::Array(element) => nested("array", "items", self.schema(element, depth + 1)?),
            Kind::Map(key, value) if is_plain_key(key) => {
                nested("map", "values", self.schema(value, depth + 1)?)
            }
            Kind::Map(key, value) => {
                let fields = [Field::new("key", key.clone()), Field::new("value", value.clone())];
                let mut entry = self.record(logical::MAP_ENTRY, schema.kind(), &fields, depth)?;
                if entry.is_object() && entry["name"] != logical::MAP_ENTRY {
                    entry["connect.internal.type"] = "MapEntry".into();
                }
                nested("array", "items", entry)
            }
            Kind::Struct(fields) => {
                let name = schema.name().map_or(Ok(logical::UNNAMED.into()), |name| self.full_name(name))?;
                self.record(&name, schema.kind(), fields, depth)?
            }
        };
        if let Json::Object(object) = &mut json {
            self.annotate(object, schema)?;
        }
        Ok(json)
    }

    /// The definition of a record, or its name if it is already defined. Different records get different names.
    fn record(
        &mut self,
        wanted: &str,
        kind: &Kind,
        fields: &[Field],
        depth: usize,
    ) -> Result<Json, SchemaError> {
        if wanted != logical::UNNAMED && self.records.get(wanted) == Some(kind) {
            // The leading dot keeps a name without a namespace out of the enclosing namespace.
            return Ok(if wanted.contains('.') { wanted.into() } else { format!(".{wanted}").into() });
        }
        let mut name = wanted.to_owned();
        while self.records.contains_key(&name) {
            let number = self.numbers.entry(wanted.into()).or_insert(1);
            *number += 1;
            name = format!("{wanted}{number}");
        }
        self.records.insert(name.clone(), kind.clone());
        let mut record = json!({"type": "record", "name": name, "namespace": ""});
        record["fields"] =
            fields.iter().map(|field| self.field(field, depth + 1)).collect::<Result<_, _>>()?;
        Ok(record)
    }

    fn field(&mut self, field: &Field, depth: usize) -> Result<Json, SchemaError> {
        let schema = &field.schema;
        let mut json = json!({"name": self.name(&field.name)?});
        json["type"] = self.schema(schema, depth)?;
        if let Some(doc) = schema.doc() {
            json["doc"] = (**doc).into();
        }
        match schema.default_value() {
            Some(value) => json["default"] = default(schema, value)?,
            None if schema.is_optional() => json["default"] = Json::Null,
            None => {}
        }
        Ok(json)
    }

    fn annotate(&self, object: &mut Map<String, Json>, schema: &Schema) -> Result<(), SchemaError> {
        let logical_name = schema.kind().logical_name();
        let mut put =
            |key: &str, value: Option<Json>| object.extend(value.map(|value| (key.to_owned(), value)));
        if self.options.connect_metadata {
            put("connect.doc", schema.doc().map(|doc| (**doc).into()));
            put("connect.version", schema.version().or(logical_name.map(|_| 1)).map(Json::from));
            put("connect.parameters", Some(parameters(schema)).filter(|it| !it.is_empty()).map(Json::from));
            put("connect.default", schema.default_value().map(|value| default(schema, value)).transpose()?);
            put("connect.name", logical_name.or(schema.name().map(|name| &**name)).map(Json::from));
        }
        let (key, value) = match schema.kind() {
            Kind::Int8 => ("connect.type", "int8"),
            Kind::Int16 => ("connect.type", "int16"),
            Kind::Decimal { .. } => ("logicalType", "decimal"),
            Kind::Date => ("logicalType", "date"),
            Kind::Time => ("logicalType", "time-millis"),
            Kind::Timestamp => ("logicalType", "timestamp-millis"),
            _ => return Ok(()),
        };
        put(key, Some(value.into()));
        Ok(())
    }

    fn full_name(&self, name: &str) -> Result<String, SchemaError> {
        Ok(name.split('.').map(|part| self.name(part)).collect::<Result<Vec<_>, _>>()?.join("."))
    }

    fn name(&self, part: &str) -> Result<String, SchemaError> {
        if self.options.scrub_names {
            Ok(name::scrubbed(part))
        } else if name::is_valid(part) {
            Ok(part.into())
        } else {
            Err(SchemaError::unsupported(format!("{} is not a valid name in Avro", quoted(part))))
        }
    }
}

fn nested(keyword: &str, key: &str, child: Json) -> Json {
    let mut json = json!({"type": keyword});
    json[key] = child;
    json
}

fn is_union(schema: &Schema) -> bool {
    matches!(schema.kind(), Kind::Struct(_)) && schema.name().is_some_and(|name| **name == *logical::UNION)
}

fn is_plain_key(key: &Schema) -> bool {
    *key.kind() == Kind::String && !key.is_optional()
}

fn parameters(schema: &Schema) -> Map<String, Json> {
    let mut all = Map::new();
    if let Kind::Decimal { precision, scale } = schema.kind() {
        all.insert("scale".into(), scale.to_string().into());
        all.extend(precision.map(|it| (logical::PRECISION.to_owned(), it.to_string().into())));
    }
    all.extend(schema.parameters().iter().map(|(key, value)| (key.to_string(), (**value).into())));
    all
}

/// A value as a default in a schema.
fn default(schema: &Schema, value: &Value) -> Result<Json, SchemaError> {
    let wrong = || {
        SchemaError::unsupported(format!(
            "a default value of the type {} does not fit its schema",
            value.type_name()
        ))
    };
    let latin1 = |bytes: &[u8]| Json::from(bytes.iter().copied().map(char::from).collect::<String>());
    Ok(match (schema.kind(), value) {
        (_, Value::Null) => Json::Null,
        (_, Value::Boolean(it)) => (*it).into(),
        (_, Value::Float32(it)) => float(it.to_string().parse().unwrap_or(f64::NAN)),
        (_, Value::Float64(it)) => float(*it),
        (_, Value::String(text)) => (**text).into(),
        (_, Value::Bytes(bytes)) => latin1(bytes),
        (_, Value::Date(it) | Value::Time(it)) => (*it).into(),
        (_, Value::Timestamp(it)) => (*it).into(),
        (Kind::Decimal { scale, .. }, Value::Decimal(it)) => {
            latin1(&decimal_bytes(it, *scale).map_err(|_| wrong())?)
        }
        (Kind::Array(element), Value::Array(list)) => {
            list.iter().map(|it| default(element, it)).collect::<Result<_, _>>()?
        }
        (Kind::Map(keys, values), Value::Map(entries)) if is_plain_key(keys) => {
            let member = |(key, value): &(Value, Value)| {
                Ok((key.as_str().ok_or_else(wrong)?.to_owned(), default(values, value)?))
            };
            Json::Object(entries.iter().map(member).collect::<Result<_, SchemaError>>()?)
        }
        (Kind::Map(keys, values), Value::Map(entries)) => {
            let entry = |(key, value): &(Value, Value)| {
                Ok(json!({"key": default(keys, key)?, "value": default(values, value)?}))
            };
            Json::Array(entries.iter().map(entry).collect::<Result<_, SchemaError>>()?)
        }
        (Kind::Struct(fields), Value::Struct(values)) if is_union(schema) => {
            let (field, value) =
                fields.iter().zip(values).find(|(_, value)| !value.is_null()).ok_or_else(wrong)?;
            default(&field.schema, value)?
        }
        (Kind::Struct(fields), Value::Struct(values)) => {
            let member = |(field, value): (&Field, &Value)| {
                let key = if name::is_valid(&field.name) {
                    field.name.to_string()
                } else {
                    name::scrubbed(&field.name)
                };
                Ok((key, default(&field.schema, value)?))
            };
            Json::Object(fields.iter().zip(values).map(member).collect::<Result<_, SchemaError>>()?)
        }
        _ => value.as_i64().ok_or_else(wrong)?.into(),
    })
}

fn float(number: f64) -> Json {
    match number {
        f64::INFINITY => "Infinity".into(),
        f64::NEG_INFINITY => "-Infinity".into(),
        _ if number.is_nan() => "NaN".into(),
        _ => number.into(),
    }
}
