//! From the JSON of an input file to the bytes of a record.

use bigdecimal::{BigDecimal, ToPrimitive as _};
use klamm_java::number;
use klamm_schema::{Codec, DataError, Kind, Schema, Value};
use klamm_sql::Source;
use klamm_sql_formats::{FormatKind, Layout, MemoryRegistry};
use klamm_sql_syntax::SqlType;
use klamm_streams_core::{BytesRecord, SerdeContext};

use crate::files::{self, FileRecord};
use crate::json::Json;

/// An input record in the formats of a stream or table.
pub(crate) fn record(
    source: &Source,
    registry: &MemoryRegistry,
    record: &FileRecord,
) -> Result<BytesRecord, String> {
    let part = |layout: &Layout, json: &Json| match json {
        Json::Null => Ok(None),
        json => bytes(layout, registry, &source.topic, json).map(Some).map_err(|error| {
            format!("the {} cannot be written as {}: {error}", layout.side, layout.format.kind)
        }),
    };
    let mut key = part(&source.key, &record.key)?;
    if let (Some(key), Some(window)) = (&mut key, record.window) {
        if source.window.map_or(window.is_session, |it| it.size_ms().is_none()) {
            key.extend(window.end.to_be_bytes());
        }
        key.extend(window.start.to_be_bytes());
    }
    Ok(BytesRecord {
        key: key.map(Into::into),
        value: part(&source.value, &record.value)?.map(Into::into),
        timestamp: record.timestamp.unwrap_or(0),
        headers: record.headers.clone(),
    })
}

fn bytes(layout: &Layout, registry: &MemoryRegistry, topic: &str, json: &Json) -> Result<Vec<u8>, DataError> {
    let mut out = Vec::new();
    match layout.format.kind {
        _ if layout.columns.is_empty() => out.extend(json.text().bytes()),
        FormatKind::Json => out.extend(json.to_string().bytes()),
        FormatKind::Kafka => {
            let value = match layout.ty() {
                SqlType::Bytes => Value::Bytes(json.text().into()),
                _ => value(&layout.schema(), json)?,
            };
            let codec = layout.codec().map_err(unusable)?;
            codec.write(&SerdeContext::value(topic, registry), &[value], &mut out).map_err(unusable)?;
        }
        FormatKind::ProtobufNoSr => payload(&*crate::decode::own_codec(layout)?, json, &mut out)?,
        kind if kind.uses_registry() => {
            let subject = layout.side.subject(topic);
            let schema =
                layout.format.schema_id.map_or_else(|| registry.latest(&subject), |id| registry.by_id(id));
            let schema =
                schema.ok_or_else(|| DataError::new(format!("the subject {subject} has no schema")))?;
            let (indexes, codec) = layout.format.select(&schema.definition).map_err(unusable)?;
            schema.write_frame(&indexes, &mut out);
            payload(&*codec, json, &mut out)?;
        }
        _ => out.extend(json.text().bytes()),
    }
    Ok(out)
}

fn payload(codec: &dyn Codec, json: &Json, out: &mut Vec<u8>) -> Result<(), DataError> {
    match codec.schema() {
        Ok(schema) => codec.encode(&schema, &value(&schema, json)?, out),
        Err(_) => codec.write_json(&json.to_string(), out),
    }
}

pub(crate) fn unusable(error: impl ToString) -> DataError {
    DataError::new(error.to_string())
}

/// Whether a struct stands for a union of Avro or JSON Schema, and so has exactly one field that is not null.
pub(crate) fn is_union(schema: &Schema) -> bool {
    let names = ["io.confluent.connect.avro.Union", "io.confluent.connect.json.OneOf"];
    schema.name().is_some_and(|name| names.contains(&&**name))
}

fn value(schema: &Schema, json: &Json) -> Result<Value, DataError> {
    let mismatch = || DataError::new(format!("{json} does not fit the schema"));
    match (schema.kind(), json) {
        (_, Json::Null) => Ok(Value::Null),
        (Kind::Struct(_), _) if is_union(schema) && !names_branches(schema, json) => {
            union(schema, json).ok_or_else(mismatch)
        }
        (Kind::Struct(fields), Json::Object(members)) => {
            let fields = fields.iter().map(|field| {
                // Avro has underscores where a column has dots or dashes.
                let renamed =
                    || members.iter().find(|(name, _)| name.replace(['.', '-'], "_") == *field.name);
                match json.member(&field.name).or_else(|| renamed().map(|(_, member)| member)) {
                    Some(member) => value(&field.schema, member).map_err(|error| error.within(&field.name)),
                    None => Ok(field.schema.default_value().cloned().unwrap_or_default()),
                }
            });
            fields.collect::<Result<_, _>>().map(Value::Struct)
        }
        (Kind::Array(element), Json::Array(elements)) => {
            elements.iter().map(|it| value(element, it)).collect::<Result<_, _>>().map(Value::Array)
        }
        (Kind::Array(entry), Json::Object(members)) if entry.position("key").is_some() => {
            let entries = members.iter().map(|(key, it)| {
                Json::Object(vec![("key".into(), Json::Text(key.clone())), ("value".into(), it.clone())])
            });
            value(schema, &Json::Array(entries.collect()))
        }
        (Kind::Map(keys, values), _) => {
            let entries = json.entries().ok_or_else(mismatch)?.into_iter();
            let entries = entries.map(|(key, it)| Ok((value(keys, &Json::Text(key))?, value(values, it)?)));
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        (kind, _) => scalar(kind, &json.text()).ok_or_else(mismatch),
    }
}

fn names_branches(union: &Schema, json: &Json) -> bool {
    let is_branch = |name: &str| union.fields().iter().any(|field| field.name.eq_ignore_ascii_case(name));
    matches!(json, Json::Object(members) if !members.is_empty() && members.iter().all(|(name, _)| is_branch(name)))
}

/// Takes the branch that needs the least conversion, and of those the first.
fn union(schema: &Schema, json: &Json) -> Option<Value> {
    let distance = |branch: &Schema| match (branch.kind(), json) {
        (Kind::Struct(_), Json::Object(members)) => {
            let is_field =
                |name: &str| branch.fields().iter().any(|field| field.name.eq_ignore_ascii_case(name));
            members.iter().filter(|(name, _)| !is_field(name)).count()
        }
        (Kind::String, Json::Text(_)) | (Kind::Boolean, Json::Boolean(_)) => 0,
        (Kind::String | Kind::Boolean | Kind::Bytes, _) | (_, Json::Text(_)) => usize::MAX,
        _ => 0,
    };
    let fitting = schema.fields().iter().enumerate().filter_map(|(index, branch)| {
        Some((distance(&branch.schema), index, value(&branch.schema, json).ok()?))
    });
    let (_, index, chosen) = fitting.min_by_key(|(distance, index, _)| (*distance, *index))?;
    let mut values = vec![Value::Null; schema.fields().len()];
    values[index] = chosen;
    Some(Value::Struct(values))
}

fn scalar(kind: &Kind, text: &str) -> Option<Value> {
    Some(match kind {
        Kind::Boolean => Value::Boolean(text.eq_ignore_ascii_case("true")),
        Kind::Int8 => Value::Int8(integer(text)?),
        Kind::Int16 => Value::Int16(integer(text)?),
        Kind::Int32 => Value::Int32(integer(text)?),
        Kind::Int64 => Value::Int64(integer(text)?),
        Kind::Date => Value::Date(integer(text)?),
        Kind::Time => Value::Time(integer(text)?),
        Kind::Timestamp => Value::Timestamp(integer(text)?),
        Kind::Float32 => Value::Float32(number::parse_float(text)?),
        Kind::Float64 => Value::Float64(number::parse_float(text)?),
        Kind::Decimal { .. } => Value::Decimal(Box::new(decimal(text)?)),
        Kind::String => text.into(),
        Kind::Bytes => Value::Bytes(files::base64(text)?.into()),
        _ => return None,
    })
}

fn integer<T: TryFrom<i64>>(text: &str) -> Option<T> {
    decimal(text).filter(BigDecimal::is_integer)?.to_i64()?.try_into().ok()
}

/// A number whose exponent is small enough for arithmetic.
pub(crate) fn decimal(text: &str) -> Option<BigDecimal> {
    number::parse_decimal(text).filter(|it| it.fractional_digit_count().abs() <= 1_000)
}
