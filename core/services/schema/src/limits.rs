//! Limits on schemas and records. Input above a limit is rejected before it is processed.

/// The size of one schema text.
pub const SCHEMA_BYTES: usize = 1_000_000;
/// The nesting of brackets in a schema text.
pub const SCHEMA_DEPTH: usize = 100;
/// The schemas that one schema refers to, directly or indirectly.
pub const REFERENCES: usize = 1_000;
/// The nesting of the values in a record.
pub const RECORD_DEPTH: usize = 100;
/// The incompatibilities that one comparison reports.
pub const INCOMPATIBILITIES: usize = 100;
/// The work for one comparison of Avro schemas or JSON Schemas, in pairs of types, fields and keywords.
pub const COMPARISON_STEPS: usize = 2_000_000;
/// The types in the data model of an Avro schema or a JSON Schema. A named type counts each time that it is used.
pub const MODEL_TYPES: usize = 100_000;
/// The size of a full name, a field name or a symbol in Avro.
pub const AVRO_NAME_BYTES: usize = 1_000;
/// The values that an Avro record of any size may have. Some values take no bytes.
pub const AVRO_VALUES: usize = 100_000;
/// The further values that an Avro record may have for each of its bytes.
pub const AVRO_VALUES_PER_BYTE: usize = 16;
/// The nesting of Protobuf messages, and of the value of an option.
pub const PROTOBUF_DEPTH: usize = 31;
/// The size of a full name in a Protobuf schema.
pub const PROTOBUF_NAME_BYTES: usize = 512;
/// The reserved and extension ranges of one Protobuf message or enum.
pub const PROTOBUF_RANGES: usize = 1_000;
