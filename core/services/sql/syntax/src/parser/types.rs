//! Types.

use super::cursor::{Parsed, Parser, distinct};
use crate::error::{Span, SqlError};
use crate::limits::{TYPE_DEPTH_MAX, TYPE_NODES_MAX};
use crate::types::SqlType;

const TYPE_NAMES: &[&str] = &[
    "BOOLEAN",
    "INT",
    "INTEGER",
    "BIGINT",
    "DOUBLE",
    "DECIMAL",
    "STRING",
    "VARCHAR",
    "BYTES",
    "DATE",
    "TIME",
    "TIMESTAMP",
];

impl Parser<'_> {
    pub(super) fn sql_type(&mut self) -> Parsed<SqlType> {
        let start = self.peek().span();
        let ty = self.type_at(0)?;
        self.measure(&ty, 0, start)?;
        Ok(ty)
    }

    /// Checks the limits after custom types were expanded, since each definition can double their size.
    fn measure(&mut self, ty: &SqlType, depth: usize, span: Span) -> Parsed<()> {
        self.type_nodes += 1;
        if self.type_nodes > TYPE_NODES_MAX {
            let message =
                format!("The types of the statement have more than the limit of {TYPE_NODES_MAX} parts");
            return Err(SqlError::at(span, message));
        }
        check_depth(depth, span)?;
        ty.children().try_for_each(|child| self.measure(child, depth + 1, span))
    }

    fn type_at(&mut self, depth: usize) -> Parsed<SqlType> {
        let start = self.peek().span();
        check_depth(depth, start)?;
        let ty = if self.at("ARRAY") {
            self.expect("ARRAY <")?;
            let element = self.type_at(depth + 1)?;
            self.expect(">")?;
            SqlType::array(element)
        } else if self.at("MAP") {
            self.expect("MAP <")?;
            let key = self.type_at(depth + 1)?;
            self.expect(",")?;
            let value = self.type_at(depth + 1)?;
            self.expect(">")?;
            SqlType::map(key, value)
        } else if self.at("STRUCT") {
            self.struct_type(depth)?
        } else if self.at("DECIMAL") {
            self.decimal_type()?
        } else {
            self.named_type()?
        };
        if !self.at("ARRAY") {
            return Ok(ty);
        }
        self.advance();
        Ok(SqlType::array(ty))
    }

    fn struct_type(&mut self, depth: usize) -> Parsed<SqlType> {
        self.expect("STRUCT <")?;
        let fields = self.list_until(">", |parser| Ok((parser.name()?, parser.type_at(depth + 1)?)))?;
        distinct("field name", fields.iter().map(|(name, _)| name))?;
        Ok(SqlType::structure(fields.into_iter().map(|(name, ty)| (name.text, ty))))
    }

    fn decimal_type(&mut self) -> Parsed<SqlType> {
        let start = self.advance().span();
        let hint =
            |error: SqlError| error.with_hint("Give the precision and the scale, as in DECIMAL(10, 2).");
        self.expect("(").map_err(hint)?;
        let precision = self.count()?;
        self.expect(",").map_err(hint)?;
        let scale = self.count()?;
        self.expect(")")?;
        SqlType::decimal(precision, scale).map_err(|error| error.or_at(self.since(start)))
    }

    fn named_type(&mut self) -> Parsed<SqlType> {
        if !self.is_name_at(0) {
            return Err(self.missing("a type"));
        }
        let name = self.name()?;
        // As in ksqlDB, the parameter of VARCHAR(255) or VARCHAR(STRING) has no effect.
        if self.at("(") {
            self.parenthesized(|parser| if parser.eat("STRING") { Ok(0) } else { parser.count() })?;
        }
        let ty = SqlType::primitive(&name.text.to_ascii_uppercase())
            .or_else(|| self.types.custom_type(name.as_str()));
        ty.ok_or_else(|| {
            SqlError::at(name.span, format!("Cannot resolve unknown type: {name}"))
                .with_hint(format!(
                    "Use {}, ARRAY, MAP, STRUCT, or a type from CREATE TYPE.",
                    TYPE_NAMES.join(", ")
                ))
                .suggest(name.as_str(), TYPE_NAMES)
        })
    }
}

fn check_depth(depth: usize, span: Span) -> Parsed<()> {
    if depth > TYPE_DEPTH_MAX {
        return Err(SqlError::at(
            span,
            format!("The type is nested more deeply than the limit of {TYPE_DEPTH_MAX} levels"),
        ));
    }
    Ok(())
}
