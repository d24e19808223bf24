//! The type and the attributes of a column.

use klamm_wire::Str;

use super::KeyKind;
use super::lexer::Token;
use super::parser::{Parsed, Parser};
use crate::mysql::definition::{ColumnDefinition, DataType, Literal};

/// What Debezium takes for `CURRENT_TIMESTAMP`.
const EPOCH: &str = "1970-01-01 00:00:00";

/// The spellings of each type. A spelling comes before those that are its beginning.
const TYPES: &[(DataType, &[&str])] = &[
    (DataType::Integer(1), &["TINYINT", "INT1"]),
    (DataType::Integer(2), &["SMALLINT", "INT2"]),
    (DataType::Integer(3), &["MEDIUMINT", "MIDDLEINT", "INT3"]),
    (DataType::Integer(4), &["INT", "INTEGER", "INT4"]),
    (DataType::Integer(8), &["BIGINT", "INT8", "SERIAL"]),
    (DataType::Boolean, &["BOOL", "BOOLEAN"]),
    (DataType::Float, &["FLOAT", "FLOAT4"]),
    (DataType::Double, &["DOUBLE PRECISION", "DOUBLE", "FLOAT8", "REAL"]),
    (DataType::Decimal, &["DECIMAL", "DEC", "NUMERIC", "FIXED"]),
    (DataType::Bit, &["BIT"]),
    (DataType::Year, &["YEAR"]),
    (DataType::Date, &["DATE"]),
    (DataType::Time, &["TIME"]),
    (DataType::DateTime, &["DATETIME"]),
    (DataType::Timestamp, &["TIMESTAMP"]),
    (DataType::VarChar, &["VARCHAR", "VARCHARACTER", "CHAR VARYING", "CHARACTER VARYING"]),
    (DataType::VarChar, &["NVARCHAR", "NCHAR VARCHAR", "NCHAR VARYING", "NATIONAL VARCHAR"]),
    (DataType::VarChar, &["NATIONAL CHAR VARYING", "NATIONAL CHARACTER VARYING"]),
    (DataType::Char, &["CHAR", "CHARACTER", "NCHAR", "NATIONAL CHAR", "NATIONAL CHARACTER"]),
    (DataType::Binary, &["BINARY"]),
    (DataType::VarBinary, &["VARBINARY"]),
    (DataType::Blob, &["BLOB", "TINYBLOB", "MEDIUMBLOB", "LONGBLOB", "LONG VARBINARY"]),
    (DataType::Text, &["TEXT", "TINYTEXT", "MEDIUMTEXT", "LONGTEXT"]),
    (DataType::Text, &["LONG VARCHAR", "LONG CHAR VARYING", "LONG"]),
    (DataType::Enum, &["ENUM"]),
    (DataType::Set, &["SET"]),
    (DataType::Json, &["JSON"]),
    (DataType::Point, &["POINT"]),
    (DataType::Geometry, &["GEOMETRY", "LINESTRING", "POLYGON", "GEOMETRYCOLLECTION", "GEOMCOLLECTION"]),
    (DataType::Geometry, &["MULTIPOINT", "MULTILINESTRING", "MULTIPOLYGON"]),
    (DataType::Vector, &["VECTOR"]),
    (DataType::VarChar, &["UUID", "INET4", "INET6"]),
];

/// Reads what follows the name of a column. Also returns the key that its attributes declare.
pub(super) fn parse(parser: &mut Parser<'_>, name: Str) -> Parsed<(ColumnDefinition, Option<KeyKind>)> {
    let mut spellings = TYPES.iter().flat_map(|(kind, names)| names.iter().map(|name| (*kind, *name)));
    let (kind, spelling) = spellings
        .find(|(_, spelling)| parser.eat(spelling))
        .ok_or_else(|| format!("the column {name} has an unknown type"))?;
    let (mut column, mut key) = (ColumnDefinition::new(name, kind, spelling), None);
    if matches!(kind, DataType::Enum | DataType::Set) {
        column.labels = parser.group(label)?;
    } else if parser.is_at_symbol('(') {
        let dimensions = parser.group(dimension)?;
        (column.length, column.scale) = (dimensions.first().copied(), dimensions.get(1).copied());
    }
    match (kind, spelling) {
        (_, "SERIAL") => {
            (column.spelling, column.is_unsigned) = ("BIGINT", true);
            serial(&mut column, &mut key);
        }
        (_, "REAL") if parser.context.sql_mode.has_real_as_float() => column.kind = DataType::Float,
        (DataType::Float, _) if column.scale.is_none() && column.length > Some(24) => {
            column.kind = DataType::Double
        }
        (DataType::Char | DataType::VarChar, _) if spelling.starts_with('N') => {
            column.charset = Some("utf8".into())
        }
        (DataType::Decimal, _) => {
            column.length = column.length.filter(|digits| *digits > 0).or(Some(10));
            column.scale = column.scale.or(Some(0));
        }
        (DataType::Bit, _) => column.length = column.length.or(Some(1)),
        _ => {}
    }
    while !parser.is_at_item_end() && !parser.is_at_any(&["FIRST", "AFTER", "PARTITION"]) {
        attribute(parser, &mut column, &mut key);
    }
    Ok((column, key))
}

/// `None` for `NULL` and for an expression.
pub(super) fn default_value(parser: &mut Parser<'_>) -> Option<Literal> {
    let text = |text: &str| Some(Literal::Text(text.into()));
    if parser.eat_any(&["CURRENT_TIMESTAMP", "NOW", "LOCALTIME", "LOCALTIMESTAMP"]) {
        return text(EPOCH);
    }
    let sign = if parser.eat_symbol('-') { "-" } else { "" };
    parser.eat_symbol('+');
    let has_introducer = matches!(parser.peek(), Some(Token::Word(word)) if word.starts_with('_'));
    if has_introducer || parser.is_at_any(&["N", "DATE", "TIME", "TIMESTAMP"]) {
        parser.skip();
    }
    if parser.is_at_symbol('(') {
        return None;
    }
    match parser.take()? {
        Token::Number(number) => text(&format!("{sign}{number}")),
        Token::Binary(bytes) => Some(Literal::Binary(bytes)),
        Token::Word(word) if word.eq_ignore_ascii_case("TRUE") => text("1"),
        Token::Word(word) if word.eq_ignore_ascii_case("FALSE") => text("0"),
        Token::Text(mut whole) => {
            while let Some(Token::Text(part)) = parser.peek() {
                whole.push_str(part);
                parser.skip();
            }
            text(&whole)
        }
        _ => None,
    }
}

fn attribute(parser: &mut Parser<'_>, column: &mut ColumnDefinition, key: &mut Option<KeyKind>) {
    if let Some(charset) = parser.charset_clause().or_else(|| charset_shorthand(parser)) {
        column.charset.get_or_insert(charset);
    } else if parser.eat("NOT NULL") {
        column.is_optional = false;
    } else if parser.eat("NULL") {
        column.is_optional = true;
    } else if parser.eat("UNSIGNED") {
        column.is_unsigned = true;
    } else if parser.eat("ZEROFILL") {
        (column.is_unsigned, column.has_zerofill) = (true, true);
    } else if parser.eat("DEFAULT") {
        column.default = default_value(parser);
    } else if parser.eat_any(&["AUTO_INCREMENT", "ON UPDATE"]) {
        column.is_generated = true;
    } else if parser.eat("SERIAL DEFAULT VALUE") {
        serial(column, key);
    } else if parser.eat_any(&["UNIQUE KEY", "UNIQUE"]) {
        key.get_or_insert(KeyKind::UniqueColumn);
    } else if parser.eat_any(&["PRIMARY KEY", "KEY"]) {
        *key = Some(KeyKind::Primary);
    } else if parser.eat("REFERENCES") {
        _ = parser.table_name();
    } else {
        // The word after these is a name or an action, and no attribute.
        parser.eat_any(&["CONSTRAINT", "SET", "COLUMN_FORMAT", "STORAGE"]);
        parser.skip();
    }
}

fn charset_shorthand(parser: &mut Parser<'_>) -> Option<Str> {
    let shorthands = [("ASCII", "latin1"), ("UNICODE", "ucs2"), ("BYTE", "binary")];
    shorthands.into_iter().find(|(keyword, _)| parser.eat(keyword)).map(|(_, charset)| charset.into())
}

fn serial(column: &mut ColumnDefinition, key: &mut Option<KeyKind>) {
    (column.is_optional, column.is_generated) = (false, true);
    key.get_or_insert(KeyKind::UniqueColumn);
}

/// The server removes trailing spaces.
fn label(parser: &mut Parser<'_>) -> Parsed<Str> {
    match parser.take() {
        Some(Token::Text(text)) => Ok(text.trim_end_matches(' ').into()),
        Some(Token::Binary(bytes)) => {
            String::from_utf8(bytes).map(Str::from).map_err(|_| "a label is not UTF-8".into())
        }
        _ => Err("expected a label".into()),
    }
}

fn dimension(parser: &mut Parser<'_>) -> Parsed<u32> {
    let digits = match parser.take() {
        Some(Token::Number(number)) => number.split('.').next().and_then(|whole| whole.parse().ok()),
        _ => None,
    };
    digits.ok_or_else(|| "expected a length".into())
}
