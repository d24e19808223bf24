//! The default values of columns, from the text of their expressions.
//!
//! As in Debezium, a constant is the default of the field, and a function call such as `nextval(...)` or `now()` gives the zero of
//! its type. Other expressions and types give none.

use klamm_connect_api::Value;

use super::Codec;

const TYPES: &[&str] = &[
    "bit",
    "varbit",
    "bool",
    "bpchar",
    "varchar",
    "text",
    "numeric",
    "float4",
    "float8",
    "int2",
    "int4",
    "int8",
    "json",
    "jsonb",
    "xml",
    "uuid",
    "date",
    "time",
    "timestamp",
    "timestamptz",
    "interval",
];

const CLOCKS: [&str; 5] =
    ["current_timestamp", "current_time", "current_date", "localtime", "localtimestamp"];

/// The default of a column of a built-in type.
pub(super) fn of_builtin(type_name: &str, codec: &Codec, expression: &str) -> Option<Value> {
    if !TYPES.contains(&type_name) {
        return None;
    }
    let value = if is_call(expression) || CLOCKS.iter().any(|clock| clock.eq_ignore_ascii_case(expression)) {
        match type_name {
            "json" | "jsonb" => "{}".into(),
            "uuid" => "00000000-0000-0000-0000-000000000000".into(),
            _ => codec.zero(),
        }
    } else {
        codec.decode(&constant(expression)?).ok()?
    };
    Some(value).filter(|value| !matches!(value, Value::Struct(_)))
}

/// The text of a constant, such as `7` or `'it''s'::text`.
pub(super) fn constant(expression: &str) -> Option<String> {
    let Some((_, mut rest)) = expression.split_once('\'') else {
        return (!expression.starts_with("NULL::")).then(|| expression.into());
    };
    let mut text = String::new();
    loop {
        let (part, after) = rest.split_once('\'')?;
        text.push_str(part);
        let Some(after) = after.strip_prefix('\'') else { return Some(text) };
        text.push('\'');
        rest = after;
    }
}

fn is_call(expression: &str) -> bool {
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_.".contains(&it))
    };
    expression.strip_prefix('(').unwrap_or(expression).split_once('(').is_some_and(|(name, _)| is_name(name))
}
