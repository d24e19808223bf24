//! Plain JSON for a schema of the data model.

pub(crate) mod read;
#[cfg(test)]
mod tests;
pub(crate) mod write;

use crate::codec::Codec;
use crate::error::{DataError, SchemaError};
use crate::model::{Kind, Schema, Value};
use write::{Missing, Writer};

/// The name of a struct that stands for a `oneOf`. It has one optional field for each branch, and JSON has only that value.
pub(crate) const ONE_OF: &str = "io.confluent.connect.json.OneOf";

/// Payloads that are JSON without a schema id or an envelope.
///
/// Decimals, dates, times and timestamps are numbers, and bytes are Base64. A map is an object if its keys are required
/// strings, and otherwise an array of objects with `key` and `value`. Members that the schema lacks are ignored, and a missing
/// member is its default value, or null.
#[derive(Clone, Debug)]
pub struct Json {
    schema: Schema,
}

impl Json {
    /// The codec for values of `schema`.
    pub fn new(schema: Schema) -> Self {
        Self { schema }
    }
}

impl Codec for Json {
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
        self.encode(&self.schema, &self.decode(payload)?, out)
    }

    fn write_json(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.to_json(json.as_bytes(), out)
    }

    fn schema(&self) -> Result<Schema, SchemaError> {
        Ok(self.schema.clone())
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, DataError> {
        read::read(&self.schema, payload)
    }

    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
        Writer { out, missing: Missing::Fail }.write(&self.schema, Some(schema), value)
    }
}

pub(crate) fn is_one_of(schema: &Schema) -> bool {
    schema.name().is_some_and(|name| **name == *ONE_OF) && matches!(schema.kind(), Kind::Struct(_))
}

/// Whether a map with these keys is an object.
pub(crate) fn is_member_name(key: &Schema) -> bool {
    *key.kind() == Kind::String && !key.is_optional()
}

/// The type for an error message.
fn kind_name(kind: &Kind) -> &'static str {
    match kind {
        Kind::Boolean => "boolean",
        Kind::Int8 => "int8",
        Kind::Int16 => "int16",
        Kind::Int32 => "int32",
        Kind::Int64 => "int64",
        Kind::Float32 => "float32",
        Kind::Float64 => "float64",
        Kind::String => "string",
        Kind::Bytes => "bytes",
        Kind::Decimal { .. } => "decimal",
        Kind::Date => "date",
        Kind::Time => "time",
        Kind::Timestamp => "timestamp",
        Kind::Array(_) => "array",
        Kind::Map(..) => "map",
        Kind::Struct(_) => "struct",
    }
}
