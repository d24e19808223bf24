//! From values of SQL types to JSON.

use klamm_schema::json::{self, Escapes};
use klamm_schema::{DataError, Value};
use klamm_sql_syntax::SqlType;

use super::Result;
use crate::scalar;

/// The longest text of a row. The names of a struct are repeated for each element of an array.
pub(crate) const TEXT_BYTES_MAX: usize = 256 << 20;

/// Writes the values of one type.
#[derive(Clone, Debug)]
pub(crate) enum Writer {
    Scalar,
    Array(Box<Self>),
    Map(Box<Self>),
    /// Each field with the text before its value.
    Struct(Vec<(Vec<u8>, Self)>),
}

impl Writer {
    pub(crate) fn new(ty: &SqlType) -> Self {
        match ty {
            SqlType::Array(element) => Self::Array(Box::new(Self::new(element))),
            SqlType::Map(_, value) => Self::Map(Box::new(Self::new(value))),
            SqlType::Struct(fields) => {
                let fields = fields.iter().enumerate().map(|(index, field)| {
                    let mut prefix = if index == 0 { Vec::new() } else { vec![b','] };
                    write_string(&field.name, &mut prefix);
                    prefix.push(b':');
                    (prefix, Self::new(&field.ty))
                });
                Self::Struct(fields.collect())
            }
            _ => Self::Scalar,
        }
    }

    /// Appends a value. `leaf` appends the scalars in it, and nulls.
    #[inline]
    pub(crate) fn value(
        &self,
        value: &Value,
        out: &mut Vec<u8>,
        leaf: &impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
    ) -> Result<()> {
        match (self, value) {
            (Self::Array(element), Value::Array(values)) => {
                out.push(b'[');
                for (index, value) in values.iter().enumerate() {
                    out.extend((index > 0).then_some(b','));
                    element.value(value, out, leaf)?;
                }
                out.push(b']');
            }
            (Self::Map(element), Value::Map(entries)) => {
                out.push(b'{');
                for (index, (key, value)) in entries.iter().enumerate() {
                    out.extend((index > 0).then_some(b','));
                    write_key(key, out, leaf)?;
                    out.push(b':');
                    element.value(value, out, leaf)?;
                }
                out.push(b'}');
            }
            (Self::Struct(_), Value::Struct(values)) => self.fields(values, out, leaf)?,
            _ => leaf(value, out)?,
        }
        Ok(())
    }

    /// Appends the fields of a struct as an object.
    pub(crate) fn fields(
        &self,
        values: &[Value],
        out: &mut Vec<u8>,
        leaf: &impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
    ) -> Result<()> {
        let Self::Struct(fields) = self else { unreachable!("wrapped columns form a struct") };
        if out.len() > TEXT_BYTES_MAX {
            return Err(DataError::new(format!(
                "the JSON is longer than the limit of {TEXT_BYTES_MAX} bytes"
            )));
        }
        out.push(b'{');
        for ((prefix, writer), value) in fields.iter().zip(values) {
            out.extend_from_slice(prefix);
            writer.value(value, out, leaf)?;
        }
        out.push(b'}');
        Ok(())
    }
}

/// Appends a scalar or null as the format JSON has it.
#[inline]
pub(crate) fn write_scalar(value: &Value, out: &mut Vec<u8>) -> Result<()> {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::String(text) => write_string(text, out),
        Value::Float64(number) if number.is_finite() => scalar::write(value, out)?,
        Value::Float64(_) | Value::Bytes(_) => {
            out.push(b'"');
            scalar::write(value, out)?;
            out.push(b'"');
        }
        _ => scalar::write(value, out)?,
    }
    Ok(())
}

#[inline]
pub(crate) fn write_string(text: &str, out: &mut Vec<u8>) {
    json::write_string(out, text, Escapes::Plain);
}

/// Only the results of push and pull queries have keys that are not strings.
fn write_key(
    key: &Value,
    out: &mut Vec<u8>,
    leaf: &impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    if key.is_null() {
        out.extend_from_slice(br#""null""#);
        return Ok(());
    }
    let start = out.len();
    leaf(key, out)?;
    if out[start] != b'"' {
        out.insert(start, b'"');
        out.push(b'"');
    }
    Ok(())
}
