//! A recursive-descent parser, with precedence climbing for operators.

mod cursor;
mod expr;
mod primary;
mod query;
mod source;
mod statement;
mod types;

use cursor::Parser;
pub(crate) use cursor::{too_long, unterminated};

use crate::ast::{Expr, Statement};
use crate::error::SqlError;
use crate::types::{SqlType, TypeLookup};

/// Parses one statement. The semicolon at its end is optional.
pub fn parse_statement(text: &str, types: &dyn TypeLookup) -> Result<Statement, SqlError> {
    Parser::run(text, types, |parser| {
        let statement = parser.statement()?;
        parser.eat(";");
        Ok(statement)
    })
}

/// Parses an expression that uses no custom types.
pub fn parse_expression(text: &str) -> Result<Expr, SqlError> {
    Parser::run(text, &(), Parser::expression)
}

/// Parses a type that uses no custom types.
pub fn parse_type(text: &str) -> Result<SqlType, SqlError> {
    Parser::run(text, &(), Parser::sql_type)
}
