//! The lexer, parser and syntax tree of ksqlDB's SQL dialect.

#![forbid(unsafe_code)]

mod ast;
mod error;
mod types;

pub use ast::*;
pub use error::{Location, Span, SqlError};
pub use types::{SqlType, StructField};
