//! Rows as the REST API has them: like the format JSON, but time types are text, as by `CAST`.

use klamm_schema::{DataError, Value};
use klamm_sql_expr::{cast, date_text, time_text, timestamp_text};
use klamm_sql_syntax::SqlType;

use crate::json::{TEXT_BYTES_MAX, Writer, write_scalar, write_string};

/// Appends a row as a JSON array.
pub fn write_row<'a>(types: impl IntoIterator<Item = &'a SqlType>, values: &[Value], out: &mut Vec<u8>) {
    let _ = try_write_row(types, values, out);
}

/// Like [`write_row`].
///
/// # Errors
/// A value has become null because `out` would be too long.
#[doc(hidden)]
pub fn try_write_row<'a>(
    types: impl IntoIterator<Item = &'a SqlType>,
    values: &[Value],
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    let mut result = Ok(());
    out.push(b'[');
    for (index, (ty, value)) in types.into_iter().zip(values).enumerate() {
        out.extend((index > 0).then_some(b','));
        let value = if result.is_ok() { value } else { &Value::Null };
        result = result.and(write_or_null(ty, value, out));
    }
    out.push(b']');
    result
}

/// Appends one value as JSON. A value that JSON cannot hold, such as a map with a null key, becomes null.
pub fn write_value(ty: &SqlType, value: &Value, out: &mut Vec<u8>) {
    let _ = write_or_null(ty, value, out);
}

fn write_or_null(ty: &SqlType, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
    let start = out.len();
    let Err(error) = Writer::new(ty).value(value, out, &write_leaf) else { return Ok(()) };
    let is_too_long = out.len() > TEXT_BYTES_MAX;
    out.truncate(start);
    out.extend_from_slice(b"null");
    if is_too_long { Err(error) } else { Ok(()) }
}

fn write_leaf(value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
    match *value {
        Value::Date(days) => write_string(&date_text(days), out),
        Value::Time(millis) => write_string(&time_text(millis), out),
        Value::Timestamp(millis) => write_string(&timestamp_text(millis), out),
        _ => write_scalar(value, out)?,
    }
    Ok(())
}

pub(crate) fn parse_time(ty: &SqlType, text: &str) -> Result<Value, DataError> {
    cast(&text.into(), &SqlType::String, ty)
        .map_err(|_| DataError::new(format!("the text is not a valid {ty}")))
}
