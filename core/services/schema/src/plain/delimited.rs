//! One line of CSV for each record.

use std::borrow::Cow;

use csv_core::{ReadFieldResult, ReaderBuilder, WriterBuilder};

use super::{Json, converted};
use crate::{Codec, DataError, Kind, Schema, SchemaError, Value};

/// Payloads that are one line of CSV (RFC 4180), with one column for each field of a struct.
///
/// An empty column is null, so an empty string is read back as null. Columns are quoted only where necessary. Types other than
/// strings have the text that [`Json`] gives them, without quotation marks.
#[derive(Clone, Debug)]
pub struct Delimited {
    schema: Schema,
    json: Json,
    columns: Vec<Json>,
    delimiter: u8,
}

impl Delimited {
    /// The codec for values of `schema`.
    ///
    /// # Errors
    /// The schema is not a struct of scalars, or the delimiter is not ASCII, or is a quotation mark or a line end.
    pub fn new(schema: Schema, delimiter: char) -> Result<Self, SchemaError> {
        let is_usable = |byte: &u8| byte.is_ascii() && !b"\"\r\n".contains(byte);
        let delimiter = u8::try_from(delimiter).ok().filter(is_usable);
        let delimiter = delimiter.ok_or_else(|| {
            SchemaError::invalid("the delimiter must be ASCII, and no quotation mark or line end")
        })?;
        let is_nested = |kind: &Kind| matches!(kind, Kind::Array(_) | Kind::Map(..) | Kind::Struct(_));
        if schema.fields().is_empty() || schema.fields().iter().any(|field| is_nested(field.schema.kind())) {
            return Err(SchemaError::unsupported(
                "delimited text needs a struct with fields, and without arrays, maps and structs",
            ));
        }
        let columns = schema.fields().iter().map(|field| Json::new(field.schema.clone())).collect();
        Ok(Self { json: Json::new(schema.clone()), schema, columns, delimiter })
    }

    fn read_column(&self, index: usize, text: &[u8]) -> Result<Value, DataError> {
        let field = &self.schema.fields()[index];
        let text = std::str::from_utf8(text)
            .map_err(|_| DataError::new("the text is not UTF-8").within(&field.name))?;
        let json: Cow<'_, str> = match (field.schema.kind(), text.trim()) {
            (Kind::String, _) if !text.is_empty() => return Ok(text.into()),
            (_, "") => "null".into(),
            (Kind::Boolean, text) => text.to_ascii_lowercase().into(),
            (Kind::Bytes, text) | (_, text @ ("NaN" | "Infinity" | "-Infinity" | "null")) => {
                serde_json::Value::from(text).to_string().into()
            }
            (_, text) => text.into(),
        };
        self.columns[index].decode(json.as_bytes()).map_err(|error| error.within(&field.name))
    }
}

impl Codec for Delimited {
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
        self.json.encode(&self.schema, &self.decode(payload)?, out)
    }

    fn write_json(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.encode(&self.schema, &self.json.decode(json.as_bytes())?, out)
    }

    fn schema(&self) -> Result<Schema, SchemaError> {
        Ok(self.schema.clone())
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, DataError> {
        // The automaton without tables, which take longer to build than a line takes to read.
        let mut reader = ReaderBuilder::new().delimiter(self.delimiter).nfa(true).build();
        let (mut rest, mut column, mut length) = (payload, vec![0; payload.len() + 1], 0);
        let (mut values, mut has_ended) = (Vec::with_capacity(self.columns.len()), false);
        let mismatch = || DataError::new(format!("expected one line with {} columns", self.columns.len()));
        loop {
            let (result, read, written) = reader.read_field(rest, &mut column[length..]);
            (rest, length) = (&rest[read..], length + written);
            match result {
                ReadFieldResult::Field { .. } if has_ended || values.len() == self.columns.len() => {
                    return Err(mismatch());
                }
                ReadFieldResult::Field { record_end } => {
                    values.push(self.read_column(values.len(), &column[..length])?);
                    (length, has_ended) = (0, record_end);
                }
                ReadFieldResult::End => break,
                ReadFieldResult::InputEmpty | ReadFieldResult::OutputFull => {}
            }
        }
        if values.is_empty() && self.columns.len() == 1 {
            values.push(self.read_column(0, b"")?);
        }
        if values.len() == self.columns.len() { Ok(Value::Struct(values)) } else { Err(mismatch()) }
    }

    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        let value = converted(&self.json, schema, value)?;
        let values = match &*value {
            Value::Struct(values) if values.len() == self.columns.len() => values,
            other => {
                return Err(DataError::new(format!("a {} does not match the schema", other.type_name())));
            }
        };
        let (writer, mut json) = (WriterBuilder::new().delimiter(self.delimiter).build(), Vec::new());
        for (index, (field, value)) in self.schema.fields().iter().zip(values).enumerate() {
            out.extend((index > 0).then_some(self.delimiter));
            let text = match (field.schema.kind(), value) {
                (_, Value::Null) if field.schema.is_optional() => continue,
                (Kind::String, Value::String(text)) => text.as_bytes(),
                _ => {
                    json.clear();
                    self.columns[index]
                        .encode(&field.schema, value, &mut json)
                        .map_err(|error| error.within(&field.name))?;
                    json.strip_prefix(b"\"").and_then(|text| text.strip_suffix(b"\"")).unwrap_or(&json)
                }
            };
            // A reader drops a byte order mark at the start of the payload.
            if writer.should_quote(text) || text.starts_with("\u{feff}".as_bytes()) {
                out.push(b'"');
                text.iter()
                    .for_each(|byte| out.extend(std::iter::repeat_n(*byte, 1 + usize::from(*byte == b'"'))));
                out.push(b'"');
            } else {
                out.extend_from_slice(text);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::TestRunner;

    use super::*;
    use crate::Field;

    fn codec(kinds: Vec<Kind>, delimiter: char) -> Delimited {
        let fields = kinds
            .into_iter()
            .zip('a'..)
            .map(|(kind, name)| Field::new(name.to_string(), Schema::optional(kind)));
        Delimited::new(Schema::new(Kind::Struct(fields.collect())), delimiter).unwrap()
    }

    #[test]
    fn lines_are_read_as_people_save_them() {
        let codec = codec(
            vec![Kind::String, Kind::Decimal { precision: None, scale: 2 }, Kind::Boolean, Kind::Int32],
            ';',
        );
        for line in ["\"x;\"\"y\";1.50;true;", "\u{feff}\"x;\"\"y\"; 1.5 ;TRUE;\r\n"] {
            let mut json = Vec::new();
            codec.to_json(line.as_bytes(), &mut json).unwrap();
            assert_eq!(String::from_utf8(json).unwrap(), r#"{"a":"x;\"y","b":1.50,"c":true,"d":null}"#);
        }
        assert_eq!(codec.decode(b"x;1;true;many").unwrap_err().path, "d");
        for line in ["", "x;1;true", "x;1;true;1;2", "x;1\ntrue;1"] {
            assert_eq!(
                codec.decode(line.as_bytes()).unwrap_err().message,
                "expected one line with 4 columns"
            );
        }
    }

    #[test]
    fn values_are_read_as_written() {
        let text = prop::option::of("[\u{feff}a ,.\"\r\n\t-]{1,6}");
        let rows = (
            text,
            prop::option::of(any::<i64>()),
            any::<f64>(),
            any::<[u8; 4]>(),
            prop::sample::select(vec![',', '\t', ' ', '.', '-']),
        );
        let check =
            |(text, integer, float, bytes, delimiter): (Option<String>, Option<i64>, f64, [u8; 4], char)| {
                let codec = codec(vec![Kind::String, Kind::Int64, Kind::Float64, Kind::Bytes], delimiter);
                let row = Value::Struct(vec![
                    text.as_deref().map_or(Value::Null, Value::from),
                    integer.map_or(Value::Null, Value::Int64),
                    Value::Float64(float),
                    Value::Bytes(bytes.to_vec().into()),
                ]);
                let mut line = Vec::new();
                codec.encode(&codec.schema, &row, &mut line).unwrap();
                prop_assert_eq!(codec.decode(&line), Ok(row));
                Ok(())
            };
        TestRunner::deterministic().run(&rows, check).unwrap();
    }
}
