//! The contents of `CREATE TABLE` and `ALTER TABLE`.

use klamm_wire::Str;

use super::column;
use super::parser::{Parsed, Parser};
use crate::debezium::TableId;
use crate::mysql::definition::{ColumnDefinition, Literal};

pub(super) const FROM_QUERY: &str = "its columns come from a query";

/// The keywords that begin an item other than a column.
const CONSTRAINTS: &[&str] =
    &["CONSTRAINT", "PRIMARY", "UNIQUE", "FOREIGN", "CHECK", "INDEX", "KEY", "FULLTEXT", "SPATIAL"];

/// One clause. The name of an existing column is the one that it had before the statement.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::mysql) enum Alteration {
    /// Adds a column, or replaces the column `old`.
    Define {
        old: Option<Str>,
        column: Box<ColumnDefinition>,
        place: Option<Place>,
    },
    DropColumn(Str),
    /// MariaDB's `IF EXISTS` and `IF NOT EXISTS`: whether the column must exist, and what then happens.
    If(Str, bool, Vec<Self>),
    RenameColumn(Str, Str),
    SetDefault(Str, Option<Literal>),
    /// With the name of the index, if the statement has one.
    AddKey(KeyKind, Option<Str>, Vec<Str>),
    DropIndex(Str),
    RenameIndex(Str, Str),
    /// The character set of the columns that are defined from now on.
    DefaultCharset(Str),
    /// The character set of all columns.
    Convert(Str),
    Rename(TableId),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::mysql) enum Place {
    First,
    After(Str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::mysql) enum KeyKind {
    Primary,
    Unique,
    /// The attribute `UNIQUE` of a column.
    UniqueColumn,
    Plain,
}

/// What follows the opening parenthesis of `CREATE TABLE`.
pub(super) fn definition(parser: &mut Parser<'_>) -> Parsed<Vec<Alteration>> {
    let mut all = Vec::new();
    parser.list(|parser| element(parser, &mut all))?;
    parser.expect_symbol(')')?;
    while parser.peek().is_some() {
        if parser.is_at_any(&["SELECT", "AS", "TABLE", "WITH"]) {
            return Err(FROM_QUERY.into());
        }
        option(parser, &mut all);
    }
    Ok(all)
}

/// What follows the name of the table in `ALTER TABLE`.
pub(super) fn alterations(parser: &mut Parser<'_>) -> Parsed<Vec<Alteration>> {
    let mut all = Vec::new();
    parser.eat("NOWAIT");
    if parser.eat("WAIT") {
        parser.skip();
    }
    parser.list(|parser| {
        match conditional_clause(parser)? {
            Some(alteration) => all.push(alteration),
            None => clause(parser, &mut all)?,
        }
        while !parser.is_at_item_end() {
            // These end the statement with lists of their own.
            if parser.is_at_any(&["PARTITION", "ORDER BY"]) {
                parser.skip_all();
            }
            option(parser, &mut all);
        }
        Ok(())
    })?;
    Ok(all)
}

/// The columns of a key, unless it has an expression. `name` applies unless another precedes the columns.
pub(super) fn key(parser: &mut Parser<'_>, kind: KeyKind, name: Option<Str>) -> Parsed<Option<Alteration>> {
    parser.eat_any(&["KEY", "INDEX"]);
    parser.eat("IF NOT EXISTS");
    let name = if parser.is_at_symbol('(') || parser.is_at("USING") { name } else { Some(parser.name()?) };
    while !parser.is_at_item_end() && !parser.is_at_symbol('(') {
        parser.skip();
    }
    let parts = parser.group(|parser| {
        let name = if parser.is_at_symbol('(') { None } else { Some(parser.name()?) };
        parser.skip_item();
        Ok(name)
    })?;
    Ok(parts.into_iter().collect::<Option<_>>().map(|names| Alteration::AddKey(kind, name, names)))
}

pub(super) fn drop_index(parser: &mut Parser<'_>) -> Parsed<Option<Alteration>> {
    parser.eat("IF EXISTS");
    parser.name().map(Alteration::DropIndex).map(Some)
}

fn element(parser: &mut Parser<'_>, into: &mut Vec<Alteration>) -> Parsed<()> {
    if !parser.is_at_any(CONSTRAINTS) {
        let name = parser.name()?;
        return define(parser, None, name, into);
    }
    let name =
        (parser.eat("CONSTRAINT") && !parser.is_at_any(CONSTRAINTS)).then(|| parser.name()).transpose()?;
    if parser.eat("PRIMARY") {
        into.extend(key(parser, KeyKind::Primary, None)?);
    } else if parser.eat("UNIQUE") {
        into.extend(key(parser, KeyKind::Unique, name)?);
    } else if parser.eat_any(&["INDEX", "KEY", "FULLTEXT", "SPATIAL"]) {
        into.extend(key(parser, KeyKind::Plain, None)?);
    }
    parser.skip_item();
    Ok(())
}

fn define(parser: &mut Parser<'_>, old: Option<Str>, name: Str, into: &mut Vec<Alteration>) -> Parsed<()> {
    let (column, key) = column::parse(parser, name.clone())?;
    let place = match parser.eat("AFTER") {
        true => Some(Place::After(parser.name()?)),
        false => parser.eat("FIRST").then_some(Place::First),
    };
    into.push(Alteration::Define { old, column: Box::new(column), place });
    into.extend(key.map(|kind| Alteration::AddKey(kind, None, vec![name])));
    Ok(())
}

fn option(parser: &mut Parser<'_>, into: &mut Vec<Alteration>) {
    match parser.charset_clause() {
        Some(charset) => into.push(Alteration::DefaultCharset(charset)),
        None => parser.skip(),
    }
}

fn clause(parser: &mut Parser<'_>, into: &mut Vec<Alteration>) -> Parsed<()> {
    if parser.is_at_any(&["ADD PARTITION", "DROP PARTITION"]) {
        parser.skip_all();
    } else if parser.eat_any(&["ADD COLUMN", "ADD"]) {
        match parser.is_at_symbol('(') {
            true => _ = parser.group(|parser| element(parser, into))?,
            false => element(parser, into)?,
        }
    } else if parser.eat_any(&["MODIFY COLUMN", "MODIFY"]) {
        let name = parser.name()?;
        define(parser, Some(name.clone()), name, into)?;
    } else if parser.eat_any(&["CHANGE COLUMN", "CHANGE"]) {
        let (old, name) = (parser.name()?, parser.name()?);
        define(parser, Some(old), name, into)?;
    } else if parser.eat("DROP") {
        into.extend(drop_clause(parser)?);
    } else if parser.eat("ALTER") {
        into.extend(alter_clause(parser)?);
    } else if parser.eat("RENAME") {
        into.extend(rename_clause(parser)?);
    } else if parser.eat("CONVERT TO") {
        into.extend(parser.charset_clause().map(Alteration::Convert));
    }
    Ok(())
}

fn drop_clause(parser: &mut Parser<'_>) -> Parsed<Option<Alteration>> {
    if parser.eat("PRIMARY KEY") {
        Ok(Some(Alteration::DropIndex("PRIMARY".into())))
    } else if parser.eat_any(&["INDEX", "KEY", "CONSTRAINT"]) {
        drop_index(parser)
    } else if parser.is_at_any(CONSTRAINTS) {
        parser.skip_item();
        Ok(None)
    } else {
        parser.eat("COLUMN");
        Ok(Some(Alteration::DropColumn(parser.name()?)))
    }
}

fn alter_clause(parser: &mut Parser<'_>) -> Parsed<Option<Alteration>> {
    if parser.is_at_any(CONSTRAINTS) {
        parser.skip_item();
        return Ok(None);
    }
    parser.eat("COLUMN");
    let name = parser.name()?;
    Ok(match parser.eat("SET DEFAULT") {
        true => Some(Alteration::SetDefault(name, column::default_value(parser))),
        false => parser.eat("DROP DEFAULT").then_some(Alteration::SetDefault(name, None)),
    })
}

fn rename_clause(parser: &mut Parser<'_>) -> Parsed<Option<Alteration>> {
    if parser.eat_any(&["INDEX", "KEY"]) {
        let old = parser.name()?;
        parser.eat("TO");
        Ok(Some(Alteration::RenameIndex(old, parser.name()?)))
    } else if parser.eat("COLUMN") {
        let old = parser.name()?;
        parser.eat("TO");
        Ok(Some(Alteration::RenameColumn(old, parser.name()?)))
    } else {
        parser.eat_any(&["TO", "AS"]);
        parser.eat_symbol('=');
        Ok(Some(Alteration::Rename(parser.table_name()?)))
    }
}

fn conditional_clause(parser: &mut Parser<'_>) -> Parsed<Option<Alteration>> {
    let clauses = [
        ("ADD", "IF NOT EXISTS"),
        ("DROP", "IF EXISTS"),
        ("MODIFY", "IF EXISTS"),
        ("CHANGE", "IF EXISTS"),
        ("RENAME", "IF EXISTS"),
    ];
    let is_next = |(verb, condition): &(&str, &str)| {
        parser.eat_any(&[&format!("{verb} COLUMN {condition}"), &format!("{verb} {condition}")])
    };
    let Some((verb, _)) = clauses.into_iter().find(is_next) else { return Ok(None) };

    let (old, mut then) = (parser.name()?, Vec::new());
    parser.eat("TO");
    let new = if matches!(verb, "CHANGE" | "RENAME") { parser.name()? } else { old.clone() };
    match verb {
        "DROP" => then.push(Alteration::DropColumn(new)),
        "RENAME" => then.push(Alteration::RenameColumn(old.clone(), new)),
        _ => define(parser, Some(old.clone()).filter(|_| verb != "ADD"), new, &mut then)?,
    }
    Ok(Some(Alteration::If(old, verb != "ADD", then)))
}
