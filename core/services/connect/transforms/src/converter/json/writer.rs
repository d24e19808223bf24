//! Writes JSON with the same bytes as Jackson, so that a key keeps its partition when Klamm takes over a connector.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use klamm_connect_api::{Kind, Schema, Value};
use klamm_schema::json::{Escapes, write_list, write_string};
use klamm_schema::{BigDecimal, DataError};

use crate::java::{DAY_MS, number};

#[derive(Clone, Copy, Debug)]
pub(super) struct Writer {
    pub(super) replaces_null: bool,
    pub(super) has_numeric_decimals: bool,
}

impl Writer {
    pub(super) fn value(
        self,
        out: &mut Vec<u8>,
        schema: Option<&Schema>,
        value: &Value,
    ) -> Result<(), DataError> {
        match (schema.map(Schema::kind), value) {
            (_, Value::Null) => return self.null(out, schema),
            (None | Some(Kind::String), Value::String(text)) => string(out, text),
            (None | Some(Kind::Boolean), Value::Boolean(flag)) => {
                out.extend_from_slice(if *flag { b"true" } else { b"false" });
            }
            (None | Some(Kind::Int8), Value::Int8(integer)) => number::write_integer(out, (*integer).into()),
            (None | Some(Kind::Int16), Value::Int16(integer)) => {
                number::write_integer(out, (*integer).into())
            }
            (Some(Kind::Time), Value::Time(millis)) if !(0..=DAY_MS).contains(&i64::from(*millis)) => {
                return Err(DataError::new("a time must be within one day"));
            }
            (None | Some(Kind::Int32), Value::Int32(integer))
            | (Some(Kind::Date), Value::Date(integer))
            | (Some(Kind::Time), Value::Time(integer)) => number::write_integer(out, (*integer).into()),
            (None | Some(Kind::Int64), Value::Int64(integer))
            | (Some(Kind::Timestamp), Value::Timestamp(integer)) => {
                number::write_integer(out, *integer);
            }
            (None | Some(Kind::Float32), Value::Float32(float)) => {
                quoted_unless(float.is_finite(), out, |out| number::write_float(out, *float));
            }
            (None | Some(Kind::Float64), Value::Float64(float)) => {
                quoted_unless(float.is_finite(), out, |out| number::write_float(out, *float));
            }
            (None | Some(Kind::Bytes), Value::Bytes(bytes)) => base64(out, bytes),
            (Some(Kind::Decimal { scale, .. }), Value::Decimal(decimal)) => {
                self.decimal(out, *scale, decimal)?
            }
            (None, Value::Array(elements)) => self.array(out, None, elements)?,
            (Some(Kind::Array(element)), Value::Array(elements)) => {
                self.array(out, Some(element), elements)?
            }
            (None, Value::Map(entries)) => self.map(out, None, entries)?,
            (Some(Kind::Map(keys, values)), Value::Map(entries)) => {
                self.map(out, Some((keys, values)), entries)?
            }
            (Some(Kind::Struct(fields)), Value::Struct(values)) if fields.len() == values.len() => {
                write_list(out, *b"{}", fields.iter().zip(values), |out, (field, value)| {
                    string(out, &field.name);
                    out.push(b':');
                    self.value(out, Some(&field.schema), value).map_err(|error| error.within(&field.name))
                })?;
            }
            (None, _) => {
                return Err(DataError::new(format!("a value of type {} needs a schema", value.type_name())));
            }
            _ => {
                return Err(DataError::new(format!(
                    "a value of type {} does not match its schema",
                    value.type_name()
                )));
            }
        }
        Ok(())
    }

    fn null(self, out: &mut Vec<u8>, schema: Option<&Schema>) -> Result<(), DataError> {
        if let Some(default) = schema.and_then(Schema::default_value).filter(|_| self.replaces_null) {
            return self.value(out, schema, default);
        }
        if schema.is_some_and(|schema| !schema.is_optional()) {
            return Err(DataError::new("a required value is null"));
        }
        out.extend_from_slice(b"null");
        Ok(())
    }

    fn decimal(self, out: &mut Vec<u8>, expected: i32, decimal: &BigDecimal) -> Result<(), DataError> {
        let (unscaled, scale) = decimal.as_bigint_and_scale();
        if self.has_numeric_decimals {
            out.extend_from_slice(number::decimal_text(decimal).as_bytes());
        } else if scale == i64::from(expected) {
            base64(out, &unscaled.to_signed_bytes_be());
        } else {
            return Err(DataError::new(format!(
                "a decimal has the scale {scale}, and its schema {expected}"
            )));
        }
        Ok(())
    }

    fn array(self, out: &mut Vec<u8>, schema: Option<&Schema>, elements: &[Value]) -> Result<(), DataError> {
        write_list(out, *b"[]", elements.iter().enumerate(), |out, (at, element)| {
            self.value(out, schema, element).map_err(|error| error.within(at))
        })
    }

    /// An object if the keys are strings, and otherwise an array of pairs.
    fn map(
        self,
        out: &mut Vec<u8>,
        schemas: Option<(&Schema, &Schema)>,
        entries: &[(Value, Value)],
    ) -> Result<(), DataError> {
        let (keys, values) = schemas.unzip();
        let is_object = match keys {
            Some(keys) => matches!(keys.kind(), Kind::String),
            None => entries.iter().all(|(key, _)| matches!(key, Value::String(_))),
        };
        if !is_object {
            return write_list(out, *b"[]", entries.iter(), |out, (key, value)| {
                write_list(out, *b"[]", [(keys, key), (values, value)], |out, (schema, it)| {
                    self.value(out, schema, it)
                })
            });
        }
        write_list(out, *b"{}", entries.iter(), |out, (key, value)| {
            let start = out.len();
            self.value(out, keys, key)?;
            if out[start] != b'"' {
                out.truncate(start);
                string(out, "null");
            }
            out.push(b':');
            self.value(out, values, value)
        })
    }
}

pub(super) fn string(out: &mut Vec<u8>, text: &str) {
    write_string(out, text, Escapes::JacksonBytes);
}

fn base64(out: &mut Vec<u8>, bytes: &[u8]) {
    quoted_unless(false, out, |out| {
        let start = out.len();
        out.resize(start + bytes.len().div_ceil(3) * 4, 0);
        STANDARD.encode_slice(bytes, &mut out[start..]).expect("the buffer has the size of the encoding");
    });
}

fn quoted_unless(is_bare: bool, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    out.extend((!is_bare).then_some(b'"'));
    write(out);
    out.extend((!is_bare).then_some(b'"'));
}
