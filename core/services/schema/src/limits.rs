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
