//! From JSON to the data model. Values stay text until their type is known, so a decimal keeps all its digits.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, ToPrimitive};

use super::{is_member_name, is_one_of, kind_name};
use crate::error::DataError;
use crate::json::Raw;
use crate::json_text::non_finite;
use crate::model::{Kind, Schema, Value};

/// The digits and the exponent of a decimal. Conversions take quadratic time in them.
pub(super) const DECIMAL_DIGITS: u64 = 1_000;

pub(crate) fn read(schema: &Schema, payload: &[u8]) -> Result<Value, DataError> {
    let text = str::from_utf8(payload).map_err(|_| DataError::new("invalid JSON: it is not UTF-8"))?;
    read_raw(schema, Raw::parse(text)?)
}

fn read_raw(schema: &Schema, raw: Raw<'_>) -> Result<Value, DataError> {
    let text = raw.text();
    let wrong = || mismatch(schema, text);
    match schema.kind() {
        _ if text == "null" && schema.is_optional() => Ok(Value::Null),
        _ if text == "null" => schema.default_value().cloned().ok_or_else(wrong),
        Kind::Struct(_) if is_one_of(schema) => one_of(schema, raw),
        Kind::Struct(_) => structure(schema, &raw.members().ok_or_else(wrong)?),
        Kind::Array(element) => {
            let items = raw.items().ok_or_else(wrong)?.enumerate();
            let values =
                items.map(|(index, item)| read_raw(element, item).map_err(|error| error.within(index)));
            values.collect::<Result<_, _>>().map(Value::Array)
        }
        Kind::Map(keys, values) if is_member_name(keys) => {
            let entries = raw.members().ok_or_else(wrong)?.into_iter().map(|(key, value)| {
                Ok(((*key).into(), read_raw(values, value).map_err(|error| error.within(key))?))
            });
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        Kind::Map(keys, values) => {
            let items = raw.items().ok_or_else(wrong)?.enumerate();
            let entries =
                items.map(|(index, it)| entry(keys, values, it).map_err(|error| error.within(index)));
            entries.collect::<Result<_, _>>().map(Value::Map)
        }
        kind => scalar(kind, raw).ok_or_else(wrong),
    }
}

fn structure(schema: &Schema, members: &[(Cow<'_, str>, Raw<'_>)]) -> Result<Value, DataError> {
    let fields = schema.fields();
    let mut texts = vec![None; fields.len()];
    for (index, (key, text)) in members.iter().enumerate() {
        let same_place = fields.get(index).filter(|field| *field.name == **key).map(|_| index);
        if let Some(position) = same_place.or_else(|| schema.position(key)) {
            texts[position] = Some(*text);
        }
    }
    let values = fields
        .iter()
        .zip(texts)
        .map(|(field, text)| member(&field.schema, text).map_err(|it| it.within(&field.name)));
    values.collect::<Result<_, _>>().map(Value::Struct)
}

fn member(schema: &Schema, text: Option<Raw<'_>>) -> Result<Value, DataError> {
    match (text, schema.default_value()) {
        (Some(text), _) => read_raw(schema, text),
        (None, Some(default)) => Ok(default.clone()),
        (None, None) if schema.is_optional() => Ok(Value::Null),
        (None, None) => Err(DataError::new("the field is missing and has no default")),
    }
}

fn entry(keys: &Schema, values: &Schema, raw: Raw<'_>) -> Result<(Value, Value), DataError> {
    let members = raw.members().ok_or_else(|| DataError::new("expected an object with a key and a value"))?;
    let part = |name: &str, schema| {
        let text = members.iter().find(|(key, _)| key == name).map(|(_, text)| *text);
        member(schema, text).map_err(|error| error.within(name))
    };
    Ok((part("key", keys)?, part("value", values)?))
}

/// Takes the first branch that fits, among those that ignore the fewest members.
fn one_of(schema: &Schema, raw: Raw<'_>) -> Result<Value, DataError> {
    let branches = schema.fields();
    let members = raw.members().unwrap_or_default();
    let mut order: Vec<usize> = (0..branches.len()).collect();
    order.sort_by_cached_key(|&at| match branches[at].schema.kind() {
        Kind::Struct(_) => {
            members.iter().filter(|(key, _)| branches[at].schema.position(key).is_none()).count()
        }
        _ => 0,
    });
    let found = order.into_iter().find_map(|at| Some((at, read_raw(&branches[at].schema, raw).ok()?)));
    let (at, value) = found.ok_or_else(|| DataError::new("the value fits no branch of the oneOf"))?;
    let mut values = vec![Value::Null; branches.len()];
    values[at] = value;
    Ok(Value::Struct(values))
}

fn scalar(kind: &Kind, raw: Raw<'_>) -> Option<Value> {
    let (text, string) = (raw.text(), || raw.string());
    let bytes = || STANDARD.decode(&*string()?).ok();
    Some(match *kind {
        Kind::Boolean => Value::Boolean(text.parse().ok()?),
        Kind::Int8 => Value::Int8(integer(text)?),
        Kind::Int16 => Value::Int16(integer(text)?),
        Kind::Int32 => Value::Int32(integer(text)?),
        Kind::Int64 => Value::Int64(integer(text)?),
        Kind::Date => Value::Date(integer(text)?),
        Kind::Time => Value::Time(integer(text)?),
        Kind::Timestamp => Value::Timestamp(integer(text)?),
        Kind::Float32 => Value::Float32(text.parse().ok().or_else(|| Some(non_finite(&string()?)? as f32))?),
        Kind::Float64 => Value::Float64(text.parse().ok().or_else(|| non_finite(&string()?))?),
        Kind::String => Value::from(&*string()?),
        Kind::Bytes => Value::Bytes(bytes()?.into()),
        // Connect's converters write the unscaled value in Base64 by default.
        Kind::Decimal { scale, .. } if text.starts_with('"') => {
            Value::Decimal(Box::new(BigDecimal::new(BigInt::from_signed_bytes_be(&bytes()?), scale.into())))
        }
        Kind::Decimal { scale, .. } => {
            let exact = decimal(text)?;
            let is_usual = u64::from(scale.unsigned_abs()) <= DECIMAL_DIGITS;
            let scaled = is_usual.then(|| exact.with_scale(scale.into())).filter(|scaled| *scaled == exact);
            Value::Decimal(Box::new(scaled.unwrap_or(exact)))
        }
        Kind::Array(_) | Kind::Map(..) | Kind::Struct(_) => return None,
    })
}

/// Also accepts `1.0` and `1e3`.
fn integer<T: TryFrom<i64>>(text: &str) -> Option<T> {
    let number = text.parse().ok().or_else(|| decimal(text).filter(BigDecimal::is_integer)?.to_i64())?;
    T::try_from(number).ok()
}

fn decimal(text: &str) -> Option<BigDecimal> {
    let number =
        Some(text).filter(|it| it.len() as u64 <= DECIMAL_DIGITS && !it.starts_with(['"', '[', '{']))?;
    number
        .parse::<BigDecimal>()
        .ok()
        .filter(|it| it.fractional_digit_count().unsigned_abs() <= DECIMAL_DIGITS)
}

fn mismatch(schema: &Schema, text: &str) -> DataError {
    let found = match text.as_bytes().first() {
        Some(b'{') => "an object",
        Some(b'[') => "an array",
        _ if text.len() > 60 => "a long value",
        _ => text,
    };
    DataError::new(format!("expected {}, found {found}", kind_name(schema.kind())))
}
