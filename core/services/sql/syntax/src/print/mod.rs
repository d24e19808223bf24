//! Canonical SQL: `Display` for the syntax tree. The text parses to an equal tree.

mod expr;
mod query;
mod statement;
mod text;

pub use text::{quote_name, quote_string};
