//! The lexer, parser and syntax tree of ksqlDB's SQL dialect.
//!
//! [`split`] divides a script into statements. Each is parsed only when its predecessors have run, because they may define
//! [`Variables`] and types that it uses.

#![forbid(unsafe_code)]

mod ast;
mod error;
mod keywords;
mod lexer;
pub mod limits;
mod parser;
mod print;
#[doc(hidden)]
pub mod result_key;
mod script;
#[cfg(test)]
mod tests;
mod types;
mod variables;

pub use ast::*;
pub use error::{Location, Span, SqlError};
pub use keywords::{is_reserved, keywords};
pub use parser::{parse_expression, parse_statement, parse_type};
pub use print::{quote_name, quote_string};
pub use script::{StatementText, split, split_partial};
pub use types::{SqlType, StructField, TypeLookup};
pub use variables::Variables;
