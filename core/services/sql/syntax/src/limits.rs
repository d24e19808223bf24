//! The limits of a statement. They bound the time, memory and stack that any later step needs.

/// The length of one statement in bytes, after variables were substituted.
pub const STATEMENT_BYTES_MAX: usize = 1 << 20;

/// The height of an expression's tree. Each operator in `a + b + c` adds a level; a chain of AND or of OR adds only one.
pub const EXPRESSION_DEPTH_MAX: usize = 128;

/// The nesting of ARRAY, MAP and STRUCT in a type.
pub const TYPE_DEPTH_MAX: usize = 64;

/// The number of types in a statement, with all nested types, after custom types were expanded.
pub const TYPE_NODES_MAX: usize = 100_000;

/// The number of joins in a query.
pub const JOINS_MAX: usize = 64;

/// The precision of a DECIMAL.
pub const DECIMAL_DIGITS_MAX: u32 = 1_000;
