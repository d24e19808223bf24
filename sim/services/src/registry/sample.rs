//! Numbered Avro schemas, whose compatibility the checker can judge without the registry's rules.

use serde_json::{Value, json};

const FIELDS: u32 = 3;

/// Each digit of the number in base 3 makes one field absent, an `int` or a `boolean`. All fields have defaults.
fn kinds(number: u64) -> impl Iterator<Item = u64> {
    (0..FIELDS).map(move |field| number / 3_u64.pow(field) % 3)
}

pub(super) fn text(number: u64) -> String {
    let field = |(index, kind)| match kind {
        1 => Some(json!({"name": format!("f{index}"), "type": "int", "default": 0})),
        2 => Some(json!({"name": format!("f{index}"), "type": "boolean", "default": false})),
        _ => None,
    };
    let fields: Vec<Value> = kinds(number).enumerate().filter_map(field).collect();
    json!({"type": "record", "name": "Sample", "doc": number.to_string(), "fields": fields}).to_string()
}

/// The number of the schema in a response or in a record.
pub(super) fn number(container: &Value) -> Option<u64> {
    serde_json::from_str::<Value>(container["schema"].as_str()?).ok()?["doc"].as_str()?.parse().ok()
}

/// In both directions: no field has a different type in the other schema.
pub(super) fn are_compatible(first: u64, second: u64) -> bool {
    kinds(first).zip(kinds(second)).all(|(first, second)| first == 0 || second == 0 || first == second)
}
