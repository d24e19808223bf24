//! Reading and writing payloads.

use std::fmt::Debug;

use crate::error::{DataError, SchemaError};
use crate::model::{Schema, Value};

/// Where the JSON of an Avro record names the branch of a union.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BranchNames {
    /// As in Avro's JSON encoding.
    Everywhere,
    /// Not for a union that is the whole schema.
    BelowRoot,
    /// The plain values, for people.
    Nowhere,
}

/// Reads and writes the payloads of one record type, without their [framing](crate::framing).
///
/// Methods with a parameter `out` append to it. After an error, the appended bytes are unspecified.
pub trait Codec: Debug + Send + Sync {
    /// Converts a payload to one line of JSON, in the JSON encoding that the format defines. Works for every schema.
    fn to_json(&self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), DataError>;

    /// Validates a JSON text and converts it to a payload. Works for every schema.
    fn write_json(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError>;

    /// Like [`Codec::to_json`], with a choice for Avro's unions.
    #[doc(hidden)]
    fn to_json_with(&self, payload: &[u8], _names: BranchNames, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.to_json(payload, out)
    }

    /// Like [`Codec::write_json`], with the conversions of Confluent's REST Proxy. Avro ignores an additional field and takes `1.0`
    /// as an integer. JSON Schema adds the defaults of missing properties.
    #[doc(hidden)]
    fn write_json_coerced(&self, json: &str, out: &mut Vec<u8>) -> Result<(), DataError> {
        self.write_json(json, out)
    }

    /// Checks that a payload is valid by the schema.
    #[doc(hidden)]
    fn check(&self, payload: &[u8]) -> Result<(), DataError> {
        self.to_json(payload, &mut Vec::with_capacity(4 * payload.len()))
    }

    /// The record type in the data model.
    ///
    /// # Errors
    /// The model cannot express the type, for example because it is recursive. `decode` and `encode` then fail too.
    fn schema(&self) -> Result<Schema, SchemaError>;

    /// Converts a payload to a value of [`Codec::schema`].
    fn decode(&self, payload: &[u8]) -> Result<Value, DataError>;

    /// Converts a value of `schema` to a payload. Fields are matched by name, so `schema` may differ from [`Codec::schema`].
    fn encode(&self, schema: &Schema, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError>;
}
