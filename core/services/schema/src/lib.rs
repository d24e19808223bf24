//! One data model, and the record formats Avro, Protobuf, JSON Schema, JSON and delimited text.
//!
//! - [`Schema`] and [`Value`] are the data model. It is a superset of Kafka Connect's.
//! - A [`Definition`] is a parsed Avro, Protobuf or JSON Schema text, as a registry stores it.
//! - A [`Codec`] reads and writes the payloads of one record type. Create it once, and use it for many records.
//! - [`framing`] is the schema id in front of a payload, or in a header.
//!
//! Nothing in this crate reads a file or opens a connection, whatever a schema refers to.

#![forbid(unsafe_code)]

mod avro;
mod codec;
mod definition;
mod error;
pub mod framing;
#[doc(hidden)]
pub mod json;
mod json_schema;
mod json_text;
pub mod limits;
mod model;
pub mod plain;
mod protobuf;
mod solver;
#[cfg(test)]
mod test_rng;

pub use bigdecimal::BigDecimal;
#[doc(hidden)]
pub use codec::BranchNames;
pub use codec::Codec;
pub use definition::{Definition, Format, Incompatibility, ModelOptions, Policy, Reference};
#[doc(hidden)]
pub use definition::{Meaning, Validation};
pub use error::{DataError, SchemaError, SchemaErrorKind};
pub use model::{Field, Kind, Schema, Value};
