//! From a message to a value of its schema in the data model.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind as Type, ReflectMessage as _, Value as Wire};

use super::{to_model, wire};
use crate::{DataError, Field, Kind, Schema, Value};

/// The scale of a decimal in a record. A few bytes must not stand for a number with billions of digits.
pub(super) const MAX_SCALE: u32 = 10_000;
pub(super) const SECONDS_PER_DAY: i64 = 86_400;
pub(super) const NANOS_PER_MILLI: i64 = 1_000_000;

pub(super) fn message(schema: &Schema, message: &DynamicMessage) -> Result<Value, DataError> {
    let number = |name| message.get_field_by_name(name).and_then(|it| integer(&it)).unwrap_or_default();
    let out_of_range = |what: &str| DataError::new(format!("the {what} is not valid"));
    match schema.kind() {
        Kind::Struct(fields) => {
            fields.iter().map(|it| member(it, message)).collect::<Result<_, _>>().map(Value::Struct)
        }
        Kind::Date => {
            days(number("year"), number("month"), number("day")).ok_or_else(|| out_of_range("date"))
        }
        Kind::Time => {
            let parts = [(number("hours"), 24), (number("minutes"), 59), (number("seconds"), 60)];
            let seconds =
                parts.iter().try_fold(0, |sum, &(it, max)| (0..=max).contains(&it).then(|| sum * 60 + it));
            let millis = seconds.and_then(|seconds| i32::try_from(millis(seconds, number("nanos"))?).ok());
            millis.map(Value::Time).ok_or_else(|| out_of_range("time"))
        }
        Kind::Timestamp => millis(number("seconds"), number("nanos"))
            .map(Value::Timestamp)
            .ok_or_else(|| out_of_range("timestamp")),
        Kind::Decimal { scale, .. } => {
            let bytes =
                message.get_field_by_name("value").and_then(|it| it.as_bytes().cloned()).unwrap_or_default();
            decimal(&bytes, number("scale"), (*scale).into())
        }
        _ => match to_model::wrapped(&message.descriptor()) {
            Some(field) => element(schema, &field.kind(), &message.get_field(&field)),
            None => Err(mismatch()),
        },
    }
}

fn member(member: &Field, parent: &DynamicMessage) -> Result<Value, DataError> {
    if let Some(descriptor) = super::names::field(&parent.descriptor(), &member.name) {
        return field(&member.schema, &descriptor, parent).map_err(|error| error.within(&member.name));
    }
    // The members of a oneof are fields of the same message.
    Ok(match message(&member.schema, parent)? {
        Value::Struct(members) if members.iter().all(Value::is_null) => Value::Null,
        oneof => oneof,
    })
}

fn field(schema: &Schema, field: &FieldDescriptor, parent: &DynamicMessage) -> Result<Value, DataError> {
    if field.supports_presence() && !parent.has_field(field) {
        if field.is_required() {
            return Err(DataError::new("the field is required"));
        }
        if field.containing_oneof().is_some() || field.field_descriptor_proto().default_value.is_none() {
            return Ok(Value::Null);
        }
    }
    let (kind, value) = (field.kind(), parent.get_field(field));
    match (schema.kind(), &*value) {
        (Kind::Array(schema), Wire::List(list)) => {
            let elements = list
                .iter()
                .enumerate()
                .map(|(at, it)| element(schema, &kind, it).map_err(|it| it.within(at)));
            elements.collect::<Result<_, _>>().map(Value::Array)
        }
        (Kind::Map(keys, values), Wire::Map(_)) => {
            let (key_kind, value_kind) = wire::entry_kinds(&kind);
            let entries = wire::entries(&value).into_iter();
            let entries = entries
                .map(|(key, it)| Ok((element(keys, &key_kind, &key)?, element(values, &value_kind, it)?)));
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        (Kind::Map(keys, values), Wire::List(list)) => {
            let (key, value) = to_model::entry_fields(field).ok_or_else(mismatch)?;
            let entries = list.iter().filter_map(Wire::as_message);
            let entries =
                entries.map(|it| Ok((self::field(keys, &key, it)?, self::field(values, &value, it)?)));
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        (_, value) => element(schema, &kind, value),
    }
}

fn element(schema: &Schema, kind: &Type, value: &Wire) -> Result<Value, DataError> {
    let too_large = |name: &str| DataError::new(format!("{value} is out of range for {name}"));
    Ok(match (value, schema.kind()) {
        (Wire::Message(it), _) => message(schema, it)?,
        (&Wire::Bool(it), _) => Value::Boolean(it),
        (&Wire::I32(it), Kind::Int8) => Value::Int8(it.try_into().map_err(|_| too_large("int8"))?),
        (&Wire::I32(it), Kind::Int16) => Value::Int16(it.try_into().map_err(|_| too_large("int16"))?),
        (&Wire::I32(it), _) => Value::Int32(it),
        (&Wire::F32(it), _) => Value::Float32(it),
        (&Wire::F64(it), _) => Value::Float64(it),
        (Wire::String(it), _) => it.as_str().into(),
        (Wire::Bytes(it), _) => Value::Bytes(it.clone()),
        (&Wire::EnumNumber(number), _) => match kind.as_enum().and_then(|it| it.get_value(number)) {
            Some(it) => super::names::declared(it.name()).into(),
            None => Value::String(number.to_string().into()),
        },
        _ => Value::Int64(integer(value).ok_or_else(mismatch)?),
    })
}

/// As in Java, a `uint64` keeps its bits.
fn integer(value: &Wire) -> Option<i64> {
    match *value {
        Wire::I32(it) => Some(it.into()),
        Wire::U32(it) => Some(it.into()),
        Wire::I64(it) => Some(it),
        Wire::U64(it) => Some(it.cast_signed()),
        _ => None,
    }
}

fn millis(seconds: i64, nanos: i64) -> Option<i64> {
    seconds.checked_mul(1000)?.checked_add(nanos.div_euclid(NANOS_PER_MILLI))
}

fn days(year: i64, month: i64, day: i64) -> Option<Value> {
    let year = Some(year).filter(|year| (1..=9999).contains(year))?;
    let midnight = prost_types::Timestamp::date(year, month.try_into().ok()?, day.try_into().ok()?).ok()?;
    Some(Value::Date((midnight.seconds / SECONDS_PER_DAY).try_into().ok()?))
}

/// A decimal gets the scale of its schema, unless that would lose digits.
fn decimal(unscaled: &[u8], scale: i64, schema_scale: i64) -> Result<Value, DataError> {
    if scale.unsigned_abs().max(schema_scale.unsigned_abs()) > MAX_SCALE.into() {
        return Err(DataError::new(format!("the scale of the decimal is beyond {MAX_SCALE}")));
    }
    let number = BigDecimal::new(BigInt::from_signed_bytes_be(unscaled), scale);
    Ok(Value::Decimal(Box::new(if scale < schema_scale { number.with_scale(schema_scale) } else { number })))
}

fn mismatch() -> DataError {
    DataError::new("the value does not have the type of its field")
}
