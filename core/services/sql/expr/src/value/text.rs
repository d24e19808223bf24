//! Values as text, in Java's forms.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_java::number::{decimal_text, write_float};
use klamm_schema::Value;
use klamm_sql_syntax::SqlType;

use super::hash::hash_map_order;
use super::time::{date_text, time_text, timestamp_text};

/// The text that `CAST(value AS STRING)` gives. NULL is `null`, and bytes are Base64.
pub fn to_text(value: &Value, ty: &SqlType) -> String {
    if let Value::Decimal(number) = value {
        return number.to_plain_string();
    }
    let mut out = String::new();
    write(&mut out, value, ty);
    out
}

/// `Double.toString`.
pub fn double_text(number: f64) -> String {
    let mut out = Vec::new();
    write_float(&mut out, number);
    out.into_iter().map(char::from).collect()
}

/// The bytes of the field names in the text of a value.
pub(super) fn name_bytes(value: &Value, ty: &SqlType) -> usize {
    match (value, ty) {
        (Value::Array(elements), SqlType::Array(ty)) => {
            elements.iter().map(|element| name_bytes(element, ty)).sum()
        }
        (Value::Map(entries), SqlType::Map(key_type, value_type)) => {
            entries.iter().map(|(key, value)| name_bytes(key, key_type) + name_bytes(value, value_type)).sum()
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let present = values.iter().zip(fields.iter()).filter(|(value, _)| !value.is_null());
            present.map(|(value, field)| field.name.len() + name_bytes(value, &field.ty)).sum()
        }
        _ => 0,
    }
}

fn write(out: &mut String, value: &Value, ty: &SqlType) {
    match (value, ty) {
        (Value::Array(elements), SqlType::Array(ty)) => {
            write_list(out, ["[", ", ", "]"], elements, |out, element| write(out, element, ty));
        }
        (Value::Map(entries), SqlType::Map(key_type, value_type)) => {
            write_list(out, ["{", ", ", "}"], hash_map_order(entries), |out, (key, value)| {
                write(out, key, key_type);
                out.push('=');
                write(out, value, value_type);
            });
        }
        (Value::Struct(values), SqlType::Struct(fields)) => {
            let present = values.iter().zip(fields.iter()).filter(|(value, _)| !value.is_null());
            write_list(out, ["Struct{", ",", "}"], present, |out, (value, field)| {
                out.push_str(&field.name);
                out.push('=');
                write(out, value, &field.ty);
            });
        }
        (Value::String(text), _) => out.push_str(text),
        _ => out.push_str(&scalar_text(value)),
    }
}

fn scalar_text(value: &Value) -> String {
    match value {
        Value::Boolean(value) => value.to_string(),
        Value::Int32(number) => number.to_string(),
        Value::Int64(number) => number.to_string(),
        Value::Float64(number) => double_text(*number),
        Value::Decimal(number) => decimal_text(number),
        Value::Bytes(bytes) => STANDARD.encode(bytes),
        Value::Date(days) => date_text(*days),
        Value::Time(millis) => time_text(*millis),
        Value::Timestamp(millis) => timestamp_text(*millis),
        _ => value.type_name().to_owned(),
    }
}

fn write_list<T>(
    out: &mut String,
    [open, separator, close]: [&str; 3],
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut String, T),
) {
    out.push_str(open);
    for (index, item) in items.into_iter().enumerate() {
        out.push_str(if index == 0 { "" } else { separator });
        write(out, item);
    }
    out.push_str(close);
}
