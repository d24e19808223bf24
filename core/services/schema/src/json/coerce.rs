//! Jackson's conversions between scalars, for the fields of request bodies.

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

/// A longer value is not converted, because its tree would take many times its size.
const BYTES_MAX: usize = 64 << 10;

/// For `deserialize_with`. Accepts a number or a boolean in quotation marks, either of them for a string, and a floating-point
/// number for an integer; also as the items of a list or a map.
pub fn coerced<'de, D: Deserializer<'de>, T: DeserializeOwned>(deserializer: D) -> Result<T, D::Error> {
    let raw = Box::<RawValue>::deserialize(deserializer)?;
    serde_json::from_str(raw.get()).or_else(|error| {
        let attempt = |convert: fn(&Value) -> Option<Value>| {
            let mut value = serde_json::from_str(Some(raw.get()).filter(|it| it.len() <= BYTES_MAX)?).ok()?;
            convert_scalars(&mut value, convert);
            T::deserialize(value).ok()
        };
        attempt(unquoted).or_else(|| attempt(quoted)).ok_or_else(|| {
            // Its position is within the field. The caller's deserializer adds the right one.
            let message = error.to_string();
            D::Error::custom(message.rsplit_once(" at line ").map_or(&*message, |(reason, _)| reason))
        })
    })
}

fn convert_scalars(value: &mut Value, convert: fn(&Value) -> Option<Value>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| convert_scalars(item, convert)),
        Value::Object(members) => members.values_mut().for_each(|member| convert_scalars(member, convert)),
        scalar => *scalar = convert(scalar).unwrap_or_else(|| scalar.take()),
    }
}

fn unquoted(value: &Value) -> Option<Value> {
    match value.as_str().map(str::trim) {
        Some("" | "null") => Some(Value::Null),
        Some("true" | "True" | "TRUE") => Some(true.into()),
        Some("false" | "False" | "FALSE") => Some(false.into()),
        Some(text) => text.parse::<i64>().ok().map(Value::from),
        None => value
            .as_f64()
            .filter(|it| value.is_f64() && it.abs() < 2_f64.powi(53))
            .map(|it| (it as i64).into()),
    }
}

fn quoted(value: &Value) -> Option<Value> {
    (value.is_number() || value.is_boolean()).then(|| value.to_string().into())
}
