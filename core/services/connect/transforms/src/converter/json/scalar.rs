//! Reads a JSON value as a scalar type. Like Jackson's accessors, this gives zero, false or null for a value of another type.

use std::borrow::Cow;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bigdecimal::num_bigint::BigInt;
use klamm_connect_api::{Kind, Schema, Value};
use klamm_schema::BigDecimal;
use klamm_schema::json::Scanner;

use crate::java::{DAY_MS, number};

/// The size of a decimal's unscaled value. Printing one takes quadratic time.
const DECIMAL_BYTES: usize = 65_536;

type Reason = &'static str;

/// `text` is valid JSON, and not null.
pub(super) fn read(schema: &Schema, text: &str) -> Result<Value, Reason> {
    Ok(match schema.kind() {
        Kind::String | Kind::Bytes if !text.starts_with('"') => {
            return if schema.is_optional() { Ok(Value::Null) } else { Err("the value is not a string") };
        }
        Kind::String => Value::String(string(text)?.into()),
        Kind::Bytes => Value::Bytes(bytes(text)?.into()),
        Kind::Boolean => Value::Boolean(text == "true"),
        Kind::Int8 => Value::Int8(integer(text)? as i8),
        Kind::Int16 => Value::Int16(integer(text)? as i16),
        Kind::Int32 => Value::Int32(integer(text)? as i32),
        Kind::Int64 => Value::Int64(integer(text)?),
        Kind::Float32 => Value::Float32(float::<f32>(text) + 0.0),
        Kind::Float64 => Value::Float64(float::<f64>(text) + 0.0),
        Kind::Decimal { scale, .. } => Value::Decimal(Box::new(decimal(text, *scale)?)),
        Kind::Date => Value::Date(text.parse().map_err(|_| "a date must be a 32-bit integer")?),
        Kind::Time => {
            let millis = text.parse().ok().filter(|millis| (0..=DAY_MS).contains(&i64::from(*millis)));
            Value::Time(millis.ok_or("a time must be an integer from 0 to 86400000")?)
        }
        Kind::Timestamp if is_number(text) && !text.contains(['.', 'e', 'E']) => {
            Value::Timestamp(integer(text)?)
        }
        Kind::Timestamp => return Err("a timestamp must be an integer"),
        _ => return Err("the type is not supported"),
    })
}

fn is_number(text: &str) -> bool {
    text.starts_with(|first: char| first == '-' || first.is_ascii_digit())
}

fn integer(text: &str) -> Result<i64, Reason> {
    match text.parse() {
        Ok(integer) => Ok(integer),
        Err(_) if is_number(text) => Ok(number::decimal_to_long(&decimal(text, 0)?)),
        Err(_) => Ok(0),
    }
}

/// Unlike Jackson, this also reads the strings that the writer makes of values that are not finite.
fn float<T: FromStr + Default>(text: &str) -> T {
    let is_special = matches!(text, "\"NaN\"" | "\"Infinity\"" | "\"-Infinity\"");
    (if is_special { text.trim_matches('"') } else { text }).parse().unwrap_or_default()
}

fn string(text: &str) -> Result<Cow<'_, str>, Reason> {
    Scanner::new(text).string().map_err(|_| "a string has an unpaired surrogate")
}

fn bytes(text: &str) -> Result<Vec<u8>, Reason> {
    let text = string(text)?;
    let without_spaces = || text.split_ascii_whitespace().collect::<String>();
    STANDARD
        .decode(&*text)
        .or_else(|_| STANDARD.decode(without_spaces()))
        .map_err(|_| "the value is not Base64")
}

fn decimal(text: &str, scale: i32) -> Result<BigDecimal, Reason> {
    if is_number(text) {
        return number::parse_decimal(text).ok_or("a number is too long or too large");
    }
    let bytes = if text.starts_with('"') { bytes(text)? } else { Vec::new() };
    match bytes.len() {
        0 => Err("a decimal must be a number, or bytes in Base64"),
        1..=DECIMAL_BYTES => Ok(BigDecimal::new(BigInt::from_signed_bytes_be(&bytes), scale.into())),
        _ => Err("a decimal has more than 65536 bytes"),
    }
}
