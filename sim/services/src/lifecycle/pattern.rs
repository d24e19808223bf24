//! Expected JSON. An object lists only the fields that matter, and `null` also stands for a missing field.

use serde_json::{Value, json};

const HAS: &str = "has an item";
const LACKS: &str = "has no item";
const EITHER: &str = "is one of";
const UNORDERED: &str = "has in any order";
const PREFIX: &str = "is a beginning of";

pub(crate) fn any() -> Value {
    json!({})
}

#[cfg(feature = "connect")]
pub(crate) fn either(first: Value, second: Value) -> Value {
    Value::from_iter([(EITHER, vec![first, second])])
}

/// An array with such an item, or without one.
pub(crate) fn listing(item: Value, is_listed: bool) -> Value {
    Value::from_iter([(if is_listed { HAS } else { LACKS }, item)])
}

/// An array with the first of these items, at least one if there is any.
#[cfg(feature = "rest")]
pub(crate) fn beginning(items: impl Iterator<Item = Value>) -> Value {
    json!({PREFIX: Value::from_iter(items)})
}

/// An array with exactly these distinct items.
#[cfg(feature = "rest")]
pub(crate) fn unordered(items: impl Iterator<Item = Value>) -> Value {
    json!({UNORDERED: Value::from_iter(items)})
}

pub(super) fn matches(pattern: &Value, value: &Value) -> bool {
    let all = |patterns: &[Value], items: &[Value]| {
        patterns.iter().zip(items).all(|(pattern, item)| matches(pattern, item))
    };
    match (pattern, value) {
        (Value::Array(patterns), Value::Array(items)) => {
            patterns.len() == items.len() && all(patterns, items)
        }
        (Value::Object(fields), _) => fields.iter().all(|(key, field)| match (key.as_str(), field, value) {
            (HAS | LACKS, _, Value::Array(items)) => {
                items.iter().any(|item| matches(field, item)) == (key == HAS)
            }
            (PREFIX, Value::Array(patterns), Value::Array(items)) => {
                (patterns.len().min(1)..=patterns.len()).contains(&items.len()) && all(patterns, items)
            }
            (EITHER, Value::Array(patterns), _) => patterns.iter().any(|pattern| matches(pattern, value)),
            (UNORDERED, Value::Array(patterns), Value::Array(items)) => {
                patterns.len() == items.len()
                    && patterns.iter().all(|pattern| items.iter().any(|item| matches(pattern, item)))
            }
            (HAS | LACKS | PREFIX | UNORDERED, ..) => false,
            _ => matches(field, &value[key]),
        }),
        _ => pattern == value,
    }
}
