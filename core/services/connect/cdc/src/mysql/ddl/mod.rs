//! A parser for the statements in the binlog that concern tables.
//!
//! The server has accepted each statement, so the parser does not validate. It finds what determines the columns of row events and
//! of change events, and skips the rest.

mod column;
mod lexer;
mod parser;
mod table;
#[cfg(test)]
mod tests;

use klamm_wire::Str;

use crate::debezium::TableId;
use lexer::Token;
use parser::{Parsed, Parser};
pub(super) use table::{Alteration, KeyKind, Place};

/// The bits of `sql_mode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct SqlMode(pub(super) u64);

impl SqlMode {
    fn has_real_as_float(self) -> bool {
        self.0 & 1 != 0
    }

    fn has_ansi_quotes(self) -> bool {
        self.0 & (1 << 2) != 0
    }

    fn has_backslash_escapes(self) -> bool {
        self.0 & (1 << 20) == 0
    }
}

/// The state of the session that has run a statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Context {
    pub(super) database: Str,
    pub(super) sql_mode: SqlMode,
    pub(super) server_charset: Option<Str>,
}

/// The error of a table's alterations says why they cannot be parsed.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Statement {
    CreateDatabase {
        name: Str,
        charset: Option<Str>,
        keeps_existing: bool,
    },
    AlterDatabase {
        name: Str,
        charset: Option<Str>,
    },
    DropDatabase(Str),
    /// The alterations apply to a table without columns, or to a copy of `like`.
    CreateTable {
        id: TableId,
        like: Option<TableId>,
        alterations: Parsed<Vec<Alteration>>,
        keeps_existing: bool,
    },
    AlterTable(TableId, Parsed<Vec<Alteration>>),
    DropTables(Vec<TableId>),
    RenameTables(Vec<(TableId, TableId)>),
    Truncate(TableId),
    /// Debezium begins its schema history with `SET character_set_server`.
    SetServerCharset(Str),
    /// A change of rows that is logged as a statement, with the names that may be its targets.
    Write(Vec<TableId>),
    Other,
}

/// `folds_case` is the server's `lower_case_table_names`. The error is that of a statement whose table is unknown.
pub(super) fn parse(sql: &str, context: &Context, folds_case: bool) -> Parsed<Statement> {
    let parser = &mut Parser::new(sql, context, folds_case);
    let Some(Token::Word(verb)) = parser.take() else { return Ok(Statement::Other) };
    match verb.to_ascii_uppercase().as_str() {
        "CREATE" => create(parser),
        "ALTER" => alter(parser),
        "DROP" => drop(parser),
        "RENAME" if parser.eat_any(&["TABLE", "TABLES"]) => parser.list(rename).map(Statement::RenameTables),
        "TRUNCATE" => {
            parser.eat("TABLE");
            parser.table_name().map(Statement::Truncate)
        }
        "SET" if parser.eat("character_set_server") && parser.eat_symbol('=') => {
            Ok(parser.charset_name().map_or(Statement::Other, Statement::SetServerCharset))
        }
        "INSERT" | "REPLACE" | "UPDATE" | "DELETE" | "WITH" => Ok(Statement::Write(targets(parser))),
        _ => Ok(Statement::Other),
    }
}

fn create(parser: &mut Parser<'_>) -> Parsed<Statement> {
    parser.eat("OR REPLACE");
    if parser.eat_any(&["DATABASE", "SCHEMA"]) {
        let keeps_existing = parser.eat("IF NOT EXISTS");
        let name = parser.stored_name()?;
        return Ok(Statement::CreateDatabase { name, charset: database_charset(parser), keeps_existing });
    }
    if parser.eat("TABLE") {
        let keeps_existing = parser.eat("IF NOT EXISTS");
        let id = parser.table_name()?;
        let has_list = parser.eat_symbol('(');
        let (like, alterations) = match parser.eat("LIKE") {
            true => (Some(parser.table_name()?), Ok(Vec::new())),
            false if has_list => (None, table::definition(parser)),
            false => (None, Err(table::FROM_QUERY.into())),
        };
        return Ok(Statement::CreateTable { id, like, alterations, keeps_existing });
    }
    let is_unique = parser.eat("UNIQUE");
    if !parser.eat_any(&["INDEX", "FULLTEXT INDEX", "SPATIAL INDEX"]) {
        return Ok(Statement::Other);
    }
    parser.eat("IF NOT EXISTS");
    let name = parser.name()?;
    while parser.peek().is_some() && !parser.eat("ON") {
        parser.skip();
    }
    let id = parser.table_name()?;
    let key = table::key(parser, if is_unique { KeyKind::Unique } else { KeyKind::Plain }, Some(name));
    Ok(Statement::AlterTable(id, key.map(Vec::from_iter)))
}

fn alter(parser: &mut Parser<'_>) -> Parsed<Statement> {
    parser.eat("ONLINE");
    parser.eat("IGNORE");
    if parser.eat_any(&["DATABASE", "SCHEMA"]) {
        let options = ["DEFAULT", "CHARACTER", "CHAR", "CHARSET", "COLLATE", "READ"];
        let name =
            if parser.is_at_any(&options) { parser.default_database() } else { parser.stored_name()? };
        Ok(Statement::AlterDatabase { name, charset: database_charset(parser) })
    } else if parser.eat("TABLE") {
        parser.eat("IF EXISTS");
        Ok(Statement::AlterTable(parser.table_name()?, table::alterations(parser)))
    } else {
        Ok(Statement::Other)
    }
}

fn drop(parser: &mut Parser<'_>) -> Parsed<Statement> {
    if parser.eat_any(&["DATABASE", "SCHEMA"]) {
        parser.eat("IF EXISTS");
        parser.stored_name().map(Statement::DropDatabase)
    } else if parser.eat_any(&["TABLE", "TABLES"]) {
        parser.eat("IF EXISTS");
        parser.list(Parser::table_name).map(Statement::DropTables)
    } else if parser.eat("INDEX") {
        let alteration = table::drop_index(parser)?;
        parser.eat("ON");
        Ok(Statement::AlterTable(parser.table_name()?, Ok(Vec::from_iter(alteration))))
    } else {
        Ok(Statement::Other)
    }
}

fn rename(parser: &mut Parser<'_>) -> Parsed<(TableId, TableId)> {
    parser.eat("IF EXISTS");
    let from = parser.table_name()?;
    parser.eat("TO");
    Ok((from, parser.table_name()?))
}

fn database_charset(parser: &mut Parser<'_>) -> Option<Str> {
    while parser.peek().is_some() {
        if let Some(charset) = parser.charset_clause() {
            return Some(charset);
        }
        parser.skip();
    }
    None
}

/// Every name before the values or the condition, read as that of a table.
fn targets(parser: &mut Parser<'_>) -> Vec<TableId> {
    let mut names = Vec::new();
    while parser.peek().is_some()
        && !parser.is_at_any(&["SET", "VALUES", "VALUE", "SELECT", "TABLE", "WHERE"])
    {
        match parser.peek() {
            Some(Token::Word(_) | Token::Name(_)) => names.extend(parser.table_name()),
            _ => parser.skip(),
        }
    }
    names
}
