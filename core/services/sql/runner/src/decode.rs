//! From the bytes of a record to the JSON that an output file would have for it.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_schema::{Codec, DataError, Kind, Schema, Value};
use klamm_sql::Source;
use klamm_sql_formats::{FormatKind, Layout, MemoryRegistry};
use klamm_sql_syntax::SqlType;
use klamm_streams_core::{BytesRecord, Codec as _, SerdeContext};

use crate::encode::{is_union, unusable};
use crate::files::{FileRecord, Window};
use crate::json::Json;

/// A record of the topic of a stream or table. A key or value that cannot be read becomes a text with the reason.
pub(crate) fn record(source: &Source, registry: &MemoryRegistry, record: &BytesRecord) -> FileRecord {
    let part = |layout: &Layout, bytes: Option<&[u8]>| match bytes.map(|bytes| json(layout, registry, bytes))
    {
        Some(json) => json.unwrap_or_else(|error| Json::Text(format!("<unreadable: {error}>"))),
        None => Json::Null,
    };
    let windowed =
        record.key.as_deref().zip(source.window).and_then(|(key, it)| split_window(key, it.size_ms()));
    FileRecord {
        topic: source.topic.clone(),
        key: part(&source.key, windowed.map(|(key, _)| key).or(record.key.as_deref())),
        value: part(&source.value, record.value.as_deref()),
        timestamp: Some(record.timestamp),
        window: windowed.map(|(_, window)| window),
        headers: record.headers.clone(),
    }
}

fn split_window(key: &[u8], size: Option<i64>) -> Option<(&[u8], Window)> {
    let (key, start) = key.split_last_chunk().map(|(key, start)| (key, i64::from_be_bytes(*start)))?;
    let (key, end) = match size {
        Some(size) => (key, start.saturating_add(size)),
        None => key.split_last_chunk().map(|(key, end)| (key, i64::from_be_bytes(*end)))?,
    };
    Some((key, Window { start, end, is_session: size.is_none() }))
}

fn json(layout: &Layout, registry: &MemoryRegistry, bytes: &[u8]) -> Result<Json, DataError> {
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let written =
        |bytes| Json::parse(&text(bytes)).map(|json| typed(json, &layout.ty())).map_err(DataError::new);
    let decoded = |codec: &dyn Codec, payload| {
        Ok(of_value(&codec.schema().map_err(unusable)?, &codec.decode(payload)?))
    };
    match layout.format.kind {
        _ if layout.columns.is_empty() => Ok(Json::Text(text(bytes))),
        FormatKind::Json => written(bytes),
        FormatKind::JsonSr if layout.format.schema_id.is_none() => written(registry.reader(bytes)?.1),
        FormatKind::Delimited => Ok(Json::Line(text(bytes), layout.format.delimiter.unwrap_or(','))),
        FormatKind::Kafka if layout.ty() == SqlType::Bytes => Ok(Json::Text(text(bytes))),
        FormatKind::Kafka => {
            let row =
                layout.codec().map_err(unusable)?.deserialize(&SerdeContext::value("", registry), bytes);
            Ok(of_value(&layout.schema(), &row.map_err(unusable)?[0]))
        }
        FormatKind::ProtobufNoSr => decoded(&*own_codec(layout)?, bytes),
        _ => registry.reader(bytes).and_then(|(codec, payload)| decoded(&*codec, payload)),
    }
}

/// The codec of the format PROTOBUF_NOSR.
pub(crate) fn own_codec(layout: &Layout) -> Result<Arc<dyn Codec>, DataError> {
    let mut registered = layout.clone();
    registered.format.kind = FormatKind::Protobuf;
    let definition = registered.definition().map_err(unusable)?;
    definition.ok_or_else(|| DataError::new("there are no columns"))?.codec(&[]).map_err(unusable)
}

/// Marks the numbers that are doubles or decimals.
fn typed(json: Json, ty: &SqlType) -> Json {
    match (json, ty) {
        (Json::Number(text), SqlType::Double) => text.parse().map_or(Json::Number(text), Json::Double),
        (Json::Number(text), SqlType::Decimal { .. }) => Json::Decimal(text),
        (Json::Array(elements), SqlType::Array(ty)) => {
            Json::Array(elements.into_iter().map(|it| typed(it, ty)).collect())
        }
        (Json::Object(members), _) => {
            let members = members.into_iter().map(|(name, member)| {
                let member = match (ty, ty.field(&name)) {
                    (SqlType::Map(_, ty), _) => typed(member, ty),
                    (_, Some((_, ty))) => typed(member, ty),
                    _ => member,
                };
                (name, member)
            });
            Json::Object(members.collect())
        }
        (json, _) => json,
    }
}

fn of_value(schema: &Schema, value: &Value) -> Json {
    match (value, schema.kind()) {
        (Value::Boolean(it), _) => Json::Boolean(*it),
        (Value::Date(number) | Value::Time(number), _) => Json::Number(number.to_string()),
        (Value::Timestamp(number), _) => Json::Number(number.to_string()),
        (Value::Float32(number), _) => Json::Double(number.to_string().parse().unwrap_or(f64::NAN)),
        (Value::Float64(number), _) => Json::Double(*number),
        (Value::Decimal(number), _) => Json::Decimal(number.to_plain_string()),
        (Value::String(text), _) => Json::Text(text.to_string()),
        (Value::Bytes(bytes), _) => Json::Text(STANDARD.encode(bytes)),
        (Value::Array(values), Kind::Array(element)) => {
            Json::Array(values.iter().map(|value| of_value(element, value)).collect())
        }
        (Value::Map(entries), Kind::Map(keys, values)) => Json::Map(
            entries.iter().map(|(key, it)| (of_value(keys, key).text(), of_value(values, it))).collect(),
        ),
        (Value::Struct(values), Kind::Struct(fields)) => {
            let members = fields
                .iter()
                .zip(values)
                .map(|(it, value)| (it.name.to_string(), of_value(&it.schema, value)));
            (if is_union(schema) { Json::Union } else { Json::Object })(members.collect())
        }
        _ => value.as_i64().map_or(Json::Null, |number| Json::Number(number.to_string())),
    }
}
