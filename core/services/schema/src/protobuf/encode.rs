//! From a value of the data model to a message. Fields are matched by name.

use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind as Type, MessageDescriptor, ReflectMessage as _, Value as Wire,
};

use super::decode::{MAX_SCALE, NANOS_PER_MILLI, SECONDS_PER_DAY};
use super::from_model::scrubbed;
use super::to_model::{self, DATE, DECIMAL, TIME, TIMESTAMP, UNION};
use crate::{DataError, Kind, Schema, Value};

/// The days from 0001-01-01 to 9999-12-31, which `google.type.Date` allows.
const DATES: std::ops::RangeInclusive<i32> = -719_162..=2_932_896;

pub(super) fn message(
    descriptor: &MessageDescriptor,
    schema: Option<&Schema>,
    value: &Value,
) -> Result<DynamicMessage, DataError> {
    let mut message = DynamicMessage::new(descriptor.clone());
    if let Some(field) = to_model::wrapped(descriptor).filter(|_| !matches!(value, Value::Struct(_))) {
        put(&mut message, &field, schema, value)?;
    } else if let Some(parts) = logical(descriptor.full_name(), value)? {
        parts.iter().try_for_each(|(name, value)| member(&mut message, name, None, value))?;
    } else {
        members(&mut message, schema, value)?;
    }
    Ok(message)
}

/// The fields of the message that stands for a logical type.
fn logical(name: &str, value: &Value) -> Result<Option<Vec<(&'static str, Value)>>, DataError> {
    let numbers = |names: &[&'static str], numbers: &[i64]| -> Vec<_> {
        names.iter().zip(numbers).map(|(&name, &number)| (name, Value::Int64(number))).collect()
    };
    Ok(Some(match (name, value) {
        (TIMESTAMP, &Value::Timestamp(it)) => {
            numbers(&["seconds", "nanos"], &[it.div_euclid(1000), it.rem_euclid(1000) * NANOS_PER_MILLI])
        }
        (TIME, &Value::Time(it @ 0..=86_400_000)) => {
            let (seconds, nanos) = (i64::from(it) / 1000, i64::from(it) % 1000 * NANOS_PER_MILLI);
            numbers(
                &["hours", "minutes", "seconds", "nanos"],
                &[seconds / 3600, seconds / 60 % 60, seconds % 60, nanos],
            )
        }
        (DATE, &Value::Date(days)) if DATES.contains(&days) => {
            let text =
                prost_types::Timestamp { seconds: i64::from(days) * SECONDS_PER_DAY, nanos: 0 }.to_string();
            let parts: Vec<i64> = text.split(['-', 'T']).map_while(|part| part.parse().ok()).collect();
            numbers(&["year", "month", "day"], &parts)
        }
        (DECIMAL, Value::Decimal(it)) if it.fractional_digit_count().unsigned_abs() <= MAX_SCALE.into() => {
            let (unscaled, scale) = it.as_bigint_and_exponent();
            let mut parts = numbers(&["precision", "scale"], &[it.digits().cast_signed(), scale]);
            parts.push(("value", Value::Bytes(unscaled.to_signed_bytes_be().into())));
            parts
        }
        (TIME, Value::Time(_)) | (DATE, Value::Date(_)) | (DECIMAL, Value::Decimal(_)) => {
            return Err(DataError::new(format!("the value is out of range for {name}")));
        }
        _ => return Ok(None),
    }))
}

fn members(message: &mut DynamicMessage, schema: Option<&Schema>, value: &Value) -> Result<(), DataError> {
    match (value, schema) {
        (Value::Struct(values), Some(schema)) => schema
            .fields()
            .iter()
            .zip(values)
            .try_for_each(|(it, value)| member(message, &it.name, Some(&it.schema), value)),
        (Value::Map(entries), _) => entries.iter().try_for_each(|(key, value)| {
            let name = key.as_str().ok_or_else(|| mismatch("a field name", key))?;
            member(message, name, map_schemas(schema).1, value)
        }),
        _ => Err(mismatch(message.descriptor().full_name(), value)),
    }
}

fn member(
    message: &mut DynamicMessage,
    name: &str,
    schema: Option<&Schema>,
    value: &Value,
) -> Result<(), DataError> {
    if value.is_null() {
        return Ok(());
    }
    let descriptor = message.descriptor();
    let is_oneof = schema.and_then(Schema::name).is_some_and(|name| name.starts_with(UNION));
    match super::names::field(&descriptor, name).or_else(|| super::names::field(&descriptor, &scrubbed(name)))
    {
        _ if is_oneof => members(message, schema, value),
        Some(field) => put(message, &field, schema, value),
        None => Err(DataError::new(format!("the message {} has no such field", descriptor.full_name()))),
    }
    .map_err(|error| error.within(name))
}

fn put(
    message: &mut DynamicMessage,
    field: &FieldDescriptor,
    schema: Option<&Schema>,
    value: &Value,
) -> Result<(), DataError> {
    if field.containing_oneof().is_some_and(|oneof| oneof.fields().any(|member| message.has_field(&member))) {
        return Err(DataError::new("another member of its oneof is set too"));
    }
    let wire = match (value, to_model::entry_fields(field)) {
        (Value::Null, _) => return Ok(()),
        (Value::Map(entries), Some(fields)) => map(field.is_map(), &fields, schema, entries)?,
        (Value::Array(elements), _) if field.is_list() => {
            let schema =
                schema.and_then(|it| if let Kind::Array(element) = it.kind() { Some(element) } else { None });
            let kind = field.kind();
            let list = elements
                .iter()
                .enumerate()
                .map(|(at, it)| element(&kind, schema, it).map_err(|it| it.within(at)));
            Wire::List(list.collect::<Result<_, _>>()?)
        }
        _ if field.is_map() => return Err(mismatch("a map", value)),
        _ if field.is_list() => return Err(mismatch("an array", value)),
        _ => element(&field.kind(), schema, value)?,
    };
    *message.get_field_mut(field) = wire;
    Ok(())
}

fn map(
    is_native: bool,
    (key_field, value_field): &(FieldDescriptor, FieldDescriptor),
    schema: Option<&Schema>,
    entries: &[(Value, Value)],
) -> Result<Wire, DataError> {
    let (keys, values) = map_schemas(schema);
    if is_native {
        let entries = entries.iter().map(|(key, value)| {
            let wire = element(&key_field.kind(), keys, key)?
                .into_map_key()
                .ok_or_else(|| mismatch("a key", key))?;
            Ok((wire, element(&value_field.kind(), values, value)?))
        });
        return entries.collect::<Result<_, _>>().map(Wire::Map);
    }
    let entries = entries.iter().map(|(key, value)| {
        let mut entry = DynamicMessage::new(key_field.parent_message().clone());
        put(&mut entry, key_field, keys, key)?;
        put(&mut entry, value_field, values, value)?;
        Ok(Wire::Message(entry))
    });
    entries.collect::<Result<_, _>>().map(Wire::List)
}

fn map_schemas(schema: Option<&Schema>) -> (Option<&Schema>, Option<&Schema>) {
    match schema.map(Schema::kind) {
        Some(Kind::Map(keys, values)) => (Some(keys), Some(values)),
        _ => (None, None),
    }
}

fn element(kind: &Type, schema: Option<&Schema>, value: &Value) -> Result<Wire, DataError> {
    let expected = || mismatch(&format!("{kind:?}"), value);
    Ok(match (kind, value) {
        (_, Value::Null) => return Err(DataError::new("Protobuf cannot store null in a list or map")),
        (Type::Message(it), _) => Wire::Message(message(it, schema, value)?),
        (Type::Bool, &Value::Boolean(it)) => Wire::Bool(it),
        (Type::Float, &Value::Float32(it)) => Wire::F32(it),
        (Type::Double, &Value::Float32(it)) => Wire::F64(it.into()),
        (Type::Double, &Value::Float64(it)) => Wire::F64(it),
        (Type::String, Value::String(it)) => Wire::String(it.to_string()),
        (Type::Bytes, Value::Bytes(it)) => Wire::Bytes(it.clone()),
        (Type::Enum(it), Value::String(name)) => {
            let number = super::names::value(it, name).map(|it| it.number()).or_else(|| name.parse().ok());
            let unknown =
                || DataError::new(format!("'{name}' is not a value of the enum {}", it.full_name()));
            Wire::EnumNumber(number.ok_or_else(unknown)?)
        }
        (Type::Bool | Type::Float | Type::Double | Type::String | Type::Bytes, _) => return Err(expected()),
        (_, &(Value::Date(it) | Value::Time(it))) => integer(kind, it.into())?,
        (_, &Value::Timestamp(it)) => integer(kind, it)?,
        _ => integer(kind, value.as_i64().ok_or_else(expected)?)?,
    })
}

fn integer(kind: &Type, number: i64) -> Result<Wire, DataError> {
    let wire = match kind {
        Type::Int64 | Type::Sint64 | Type::Sfixed64 => Ok(Wire::I64(number)),
        Type::Uint64 | Type::Fixed64 => Ok(Wire::U64(number.cast_unsigned())),
        Type::Uint32 | Type::Fixed32 => number.try_into().map(Wire::U32),
        Type::Enum(_) => number.try_into().map(Wire::EnumNumber),
        _ => number.try_into().map(Wire::I32),
    };
    wire.map_err(|_| DataError::new(format!("{number} is out of range for {kind:?}")))
}

fn mismatch(expected: &str, found: &Value) -> DataError {
    DataError::new(format!("expected {expected}, found {}", found.type_name()))
}
