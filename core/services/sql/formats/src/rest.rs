//! Rows as the REST API has them: like the format JSON, but time types are text, as by `CAST`.

use klamm_schema::{DataError, Value};
use klamm_sql_expr::{cast, date_text, time_text, timestamp_text};
use klamm_sql_syntax::SqlType;

use crate::json::{Writer, write_scalar, write_string};

/// Appends a row as a JSON array.
pub fn write_row<'a>(types: impl IntoIterator<Item = &'a SqlType>, values: &[Value], out: &mut Vec<u8>) {
    out.push(b'[');
    for (index, (ty, value)) in types.into_iter().zip(values).enumerate() {
        out.extend((index > 0).then_some(b','));
        write_value(ty, value, out);
    }
    out.push(b']');
}

/// Appends one value as JSON. A value that JSON cannot hold, such as a map with a null key, becomes null.
pub fn write_value(ty: &SqlType, value: &Value, out: &mut Vec<u8>) {
    let start = out.len();
    if Writer::new(ty).value(value, out, &write_leaf).is_err() {
        out.truncate(start);
        out.extend_from_slice(b"null");
    }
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
