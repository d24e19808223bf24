//! Conversions between Connect's data and BSON.

use std::collections::BTreeMap;

use bson::spec::BinarySubtype;
use bson::{Binary, Bson, DateTime, Document, RawBsonRef};
use bytes::Bytes;
use klamm_connect_api::{Data, Error, Field, Kind, Schema, Value};
use klamm_connect_sinks::values::text;
use klamm_schema::BigDecimal;

use crate::json::{self, Writer};

const DAY_MS: i64 = 86_400_000;
/// Parsing recurses.
const DEPTH_MAX: usize = 180;

/// A string is JSON, and bytes are BSON.
pub(crate) fn document(data: &Data, replaces_null: bool) -> Result<Document, Error> {
    match &data.value {
        Value::String(text) => json::document(text),
        Value::Bytes(bytes) => match bson::RawDocument::from_bytes(bytes).map_err(Error::data)? {
            raw if is_shallow(raw.into(), DEPTH_MAX) => raw.try_into().map_err(Error::data),
            _ => Err(Error::data("The document is nested too deeply")),
        },
        value => match to_bson(data.schema.as_ref(), value, replaces_null)? {
            Bson::Document(document) => Ok(document),
            _ => Err(Error::data(format!("Data of type {} cannot be a document", value.type_name()))),
        },
    }
}

fn is_shallow(value: RawBsonRef<'_>, levels: usize) -> bool {
    levels > 0
        && match value {
            RawBsonRef::Document(fields) => {
                fields.into_iter().map_while(Result::ok).all(|(_, inner)| is_shallow(inner, levels - 1))
            }
            RawBsonRef::Array(elements) => {
                elements.into_iter().map_while(Result::ok).all(|inner| is_shallow(inner, levels - 1))
            }
            RawBsonRef::JavaScriptCodeWithScope(script) => is_shallow(script.scope.into(), levels - 1),
            _ => true,
        }
}

fn to_bson(schema: Option<&Schema>, value: &Value, replaces_null: bool) -> Result<Bson, Error> {
    let inner = match schema.map(Schema::kind) {
        Some(Kind::Array(inner) | Kind::Map(_, inner)) => Some(inner),
        _ => None,
    };
    Ok(
        match schema
            .and_then(Schema::default_value)
            .filter(|_| replaces_null && value.is_null())
            .unwrap_or(value)
        {
            Value::Null => Bson::Null,
            Value::Boolean(flag) => (*flag).into(),
            Value::Int64(number) => (*number).into(),
            Value::Float32(number) => (*number).into(),
            Value::Float64(number) => (*number).into(),
            Value::String(text) => (&**text).into(),
            Value::Bytes(bytes) => Binary { subtype: BinarySubtype::Generic, bytes: bytes.to_vec() }.into(),
            Value::Decimal(number) => {
                let (digits, scale) = number.as_bigint_and_scale();
                Bson::Decimal128(
                    format!("{digits}E{}", scale.saturating_neg())
                        .parse()
                        .map_err(|_| Error::data("A decimal does not fit in Decimal128"))?,
                )
            }
            Value::Date(days) => DateTime::from_millis(i64::from(*days) * DAY_MS).into(),
            Value::Time(ms) => DateTime::from_millis((*ms).into()).into(),
            Value::Timestamp(ms) => DateTime::from_millis(*ms).into(),
            Value::Array(elements) => Bson::Array(
                elements
                    .iter()
                    .map(|element| to_bson(inner, element, replaces_null))
                    .collect::<Result<_, _>>()?,
            ),
            Value::Map(entries) => {
                let entry = |(key, value): &(Value, Value)| {
                    Ok((
                        String::from_utf8_lossy(&text(&Data::schemaless(key.clone()))?).into_owned(),
                        to_bson(inner, value, replaces_null)?,
                    ))
                };
                Bson::Document(entries.iter().map(entry).collect::<Result<_, Error>>()?)
            }
            Value::Struct(values) => {
                let field = |(field, value): (&Field, &Value)| {
                    Ok((field.name.to_string(), to_bson(Some(&field.schema), value, replaces_null)?))
                };
                Bson::Document(
                    schema
                        .iter()
                        .flat_map(|schema| schema.fields())
                        .zip(values)
                        .map(field)
                        .collect::<Result<_, Error>>()?,
                )
            }
            small => Bson::Int32(
                small
                    .as_i64()
                    .ok_or_else(|| Error::data(format!("The type {} is not supported", small.type_name())))?
                    as i32,
            ),
        },
    )
}

/// One schema for the values at a path. Values of different types become strings.
pub(crate) fn infer(path: &str, values: &[RawBsonRef<'_>]) -> Schema {
    let present = || values.iter().filter(|value| **value != RawBsonRef::Null);
    let first =
        present().next().filter(|first| present().all(|other| other.element_type() == first.element_type()));
    let named = |kind| Schema::optional(kind).with_name(Some(path.into()));
    Schema::optional(match first {
        Some(RawBsonRef::Boolean(_)) => Kind::Boolean,
        Some(RawBsonRef::Int32(_)) => Kind::Int32,
        Some(RawBsonRef::Int64(_)) => Kind::Int64,
        Some(RawBsonRef::Double(_)) => Kind::Float64,
        Some(RawBsonRef::Binary(_)) => Kind::Bytes,
        Some(RawBsonRef::DateTime(_) | RawBsonRef::Timestamp(_)) => Kind::Timestamp,
        Some(RawBsonRef::Decimal128(_)) => {
            let scale = present()
                .try_fold(i64::MIN, |most, value| Some(most.max(decimal(*value)?.fractional_digit_count())));
            scale.map_or(Kind::String, |scale| Kind::Decimal { precision: None, scale: scale as i32 })
        }
        Some(RawBsonRef::Array(_)) => {
            return named(Kind::Array(infer(
                path,
                &present().filter_map(|value| value.as_array()).flatten().flatten().collect::<Vec<_>>(),
            )));
        }
        Some(RawBsonRef::Document(_)) => {
            let mut columns: BTreeMap<(bool, &str), Vec<RawBsonRef<'_>>> = BTreeMap::new();
            for (name, value) in present().filter_map(|value| value.as_document()).flatten().flatten() {
                columns.entry((name.as_str() != "_id", name.as_str())).or_default().push(value);
            }
            let inner = |name: &str| {
                if path == "default" || name == "_id" { name.into() } else { format!("{path}_{name}") }
            };
            return named(Kind::Struct(
                columns
                    .iter()
                    .map(|((_, name), values)| Field::new(*name, infer(&inner(name), values)))
                    .collect(),
            ));
        }
        _ => Kind::String,
    })
}

fn decimal(value: RawBsonRef<'_>) -> Option<BigDecimal> {
    if let RawBsonRef::Decimal128(number) = value {
        number.to_string().parse().ok()
    } else {
        integer(value).map(BigDecimal::from)
    }
}

fn integer(value: RawBsonRef<'_>) -> Option<i64> {
    match value {
        RawBsonRef::Int32(number) => Some(number.into()),
        RawBsonRef::Double(number) => Some(number as i64).filter(|whole| *whole as f64 == number),
        RawBsonRef::DateTime(time) => Some(time.timestamp_millis()),
        RawBsonRef::Timestamp(time) => Some(i64::from(time.time) * 1000),
        other => other.as_i64(),
    }
}

pub(crate) fn from_bson(schema: &Schema, value: RawBsonRef<'_>, writer: Writer) -> Result<Value, Error> {
    let float = || value.as_f64().or_else(|| decimal(value)?.to_string().parse().ok());
    let converted = match (schema.kind(), value) {
        (_, RawBsonRef::Null) => {
            schema.default_value().cloned().or(schema.is_optional().then_some(Value::Null))
        }
        (Kind::String, RawBsonRef::String(text)) => Some(text.into()),
        (Kind::String, _) => Some(writer.text(value)?.trim_matches('"').into()),
        (Kind::Boolean, _) => value.as_bool().map(Value::Boolean),
        (Kind::Int32, _) => integer(value).and_then(|number| number.try_into().ok()).map(Value::Int32),
        (Kind::Int64, _) => integer(value).map(Value::Int64),
        (Kind::Timestamp, _) => integer(value).map(Value::Timestamp),
        (Kind::Float32, _) => float().map(|number| Value::Float32(number as f32)),
        (Kind::Float64, _) => float().map(Value::Float64),
        (Kind::Decimal { scale, .. }, _) => decimal(value)
            .and_then(|number| Some(number.with_scale((*scale).into())).filter(|scaled| *scaled == number))
            .map(|number| Value::Decimal(number.into())),
        (Kind::Bytes, RawBsonRef::Binary(binary)) => Some(Value::Bytes(Bytes::copy_from_slice(binary.bytes))),
        (Kind::Bytes, RawBsonRef::Document(document)) => {
            Some(Value::Bytes(Bytes::copy_from_slice(document.as_bytes())))
        }
        (Kind::Array(inner), RawBsonRef::Array(elements)) => Some(Value::Array(
            elements
                .into_iter()
                .map(|element| from_bson(inner, element.map_err(Error::data)?, writer))
                .collect::<Result<_, _>>()?,
        )),
        (Kind::Map(_, inner), RawBsonRef::Document(document)) => {
            let entry = |(name, value): (&str, _)| Ok((name.into(), from_bson(inner, value, writer)?));
            Some(Value::Map(members(document)?.into_iter().map(entry).collect::<Result<_, Error>>()?))
        }
        (Kind::Struct(fields), RawBsonRef::Document(document)) => {
            let members = members(document)?;
            let nested = |path: &str| {
                path.split('.').try_fold(value, |outer, name| outer.as_document()?.get(name).ok()?)
            };
            let field = |field: &Field| {
                let found = members
                    .get(&*field.name)
                    .copied()
                    .or_else(|| field.name.contains('.').then(|| nested(&field.name))?);
                from_bson(&field.schema, found.unwrap_or(RawBsonRef::Null), writer)
                    .map_err(|error| Error::data(format!("{}: {error}", field.name)))
            };
            Some(Value::Struct(fields.iter().map(field).collect::<Result<_, _>>()?))
        }
        _ => None,
    };
    converted.ok_or_else(|| {
        Error::data(format!("a value of type {:?} does not match the schema", value.element_type()))
    })
}

fn members(document: &bson::RawDocument) -> Result<BTreeMap<&str, RawBsonRef<'_>>, Error> {
    document
        .into_iter()
        .map(|member| member.map(|(name, value)| (name.as_str(), value)).map_err(Error::data))
        .collect()
}
