//! From the rows of a result to structs.

use std::collections::BTreeSet;
use std::str::FromStr as _;

use bytes::Bytes;
use klamm_connect_api::{Data, Field, Kind, Schema, Value};
use klamm_connect_database::{Column, Dialect, Row, ZeroDates};
use klamm_schema::BigDecimal;
use klamm_wire::Str;

use super::config::{NumericMapping, Options};
use crate::catalog::Table;
use crate::connection::Connection;
use crate::time::{self, DAY_NANOS, MILLI_NANOS};

/// The scale of PostgreSQL's `numeric` without one.
const UNLIMITED_SCALE: i32 = 38;

/// The schema of a result. `table` says which columns are required, and is empty for a query.
pub(super) fn schema(
    options: &Options,
    name: Option<Str>,
    table: &Table,
    columns: &[Column],
) -> Result<Schema, String> {
    let mut names = BTreeSet::new();
    if let Some(column) = columns.iter().find(|column| !names.insert(&column.name)) {
        return Err(format!("it has two columns named {}. Rename one with AS", column.name));
    }
    let required: BTreeSet<_> =
        table.columns.iter().filter(|it| !it.is_nullable).map(|it| &it.name).collect();
    let field = |column: &Column| {
        let kind = kind(options, column);
        let may_be_zero = options.connection.target.zero_dates == ZeroDates::Null
            && matches!(kind, Kind::Date | Kind::Timestamp);
        Field::new(
            column.name.clone(),
            Schema::new(kind).with_optional(may_be_zero || !required.contains(&column.name)),
        )
    };
    Ok(Schema::new(Kind::Struct(columns.iter().map(field).collect())).with_name(name))
}

pub(super) fn read(
    connection: &Connection,
    schema: &Schema,
    columns: &[Column],
    row: Row<'_>,
) -> Result<Data, String> {
    let mut values = Vec::with_capacity(columns.len());
    for (index, (column, field)) in columns.iter().zip(schema.fields()).enumerate() {
        let value = row
            .get(index)
            .map_or(Some(Value::Null), |bytes| value(connection, column, field.schema.kind(), bytes));
        values.push(value.ok_or_else(|| {
            let (name, kind) = (&column.name, &column.type_name);
            format!("the column {name} ({kind}) has a value outside the range of its field. Cast it to text in a view or query")
        })?);
    }
    Ok(Data::new(schema.clone(), Value::Struct(values)))
}

/// Whether the server converts the column's values to the session's time zone, which is UTC.
pub(super) fn is_instant(dialect: Dialect, column: &Column) -> bool {
    *column.type_name == *if dialect == Dialect::Postgres { "timestamptz" } else { "timestamp" }
}

pub(super) fn instant(connection: &Connection, column: &Column, text: &str) -> Option<i128> {
    let local = time::parse_timestamp(text)?;
    if is_instant(connection.dialect(), column) { Some(local) } else { connection.zone.instant(local) }
}

/// A type without an equivalent is a string in the server's format.
fn kind(options: &Options, column: &Column) -> Kind {
    let is_mysql = options.connection.dialect() == Dialect::MySql;
    match (&*column.type_name, column.is_unsigned) {
        ("bool", _) => Kind::Boolean,
        ("tinyint", false) => Kind::Int8,
        ("bit", _) if is_mysql && column.precision == Some(1) => Kind::Int8,
        ("tinyint" | "int2", _) | ("smallint", false) => Kind::Int16,
        ("smallint" | "mediumint" | "int4", _) | ("int", false) => Kind::Int32,
        ("int" | "bigint" | "int8" | "oid", _) => Kind::Int64,
        ("float" | "float4", _) => Kind::Float32,
        ("double" | "float8" | "money", _) => Kind::Float64,
        ("numeric", _) => numeric(options.numeric_mapping, column),
        ("decimal", _) => Kind::Decimal { precision: column.precision, scale: column.scale },
        ("date" | "year", _) => Kind::Date,
        ("time" | "timetz", _) => Kind::Time,
        ("timestamp" | "timestamptz" | "datetime", _) => Kind::Timestamp,
        ("bytea" | "blob", _) => Kind::Bytes,
        ("bit" | "geometry", _) if is_mysql => Kind::Bytes,
        _ => Kind::String,
    }
}

fn numeric(mapping: NumericMapping, column: &Column) -> Kind {
    let scale = if column.precision.is_some() { column.scale } else { UNLIMITED_SCALE };
    match (mapping, column.precision, scale) {
        (NumericMapping::None, ..) => {}
        (_, Some(..=2), 0) => return Kind::Int8,
        (_, Some(..=4), 0) => return Kind::Int16,
        (_, Some(..=9), 0) => return Kind::Int32,
        (_, Some(..=18), 0) => return Kind::Int64,
        (NumericMapping::BestFit, Some(..=18), 1..) | (NumericMapping::BestFitEagerDouble, _, 1..) => {
            return Kind::Float64;
        }
        _ => {}
    }
    Kind::Decimal { precision: column.precision, scale }
}

fn value(connection: &Connection, column: &Column, kind: &Kind, bytes: &[u8]) -> Option<Value> {
    match (kind, &*column.type_name) {
        (Kind::Bytes, "bytea") => return unhex(bytes.strip_prefix(b"\\x")?).map(Value::Bytes),
        (Kind::Bytes, _) => return Some(Value::Bytes(Bytes::copy_from_slice(bytes))),
        (Kind::Int8, "bit") => return Some(Value::Int8(matches!(bytes, [1] | b"1").into())),
        _ => {}
    }
    let text = std::str::from_utf8(bytes).ok()?;
    let is_zero = matches!(kind, Kind::Date | Kind::Timestamp) && text.starts_with("0000-00-00");
    let text = match connection.target.zero_dates {
        ZeroDates::Null if is_zero => return Some(Value::Null),
        ZeroDates::Round if is_zero => "0001-01-01",
        _ => text,
    };
    let days = |text: &str| i32::try_from(time::parse_timestamp(text)? / DAY_NANOS).ok();
    Some(match kind {
        Kind::Boolean => Value::Boolean(text == "t"),
        Kind::Int8 => Value::Int8(text.parse().ok()?),
        Kind::Int16 => Value::Int16(text.parse().ok()?),
        Kind::Int32 => Value::Int32(text.parse().ok()?),
        Kind::Int64 => Value::Int64(text.parse().ok()?),
        Kind::Float32 => Value::Float32(text.parse().ok()?),
        Kind::Float64 if *column.type_name == *"money" => Value::Float64(money(text)?),
        Kind::Float64 => Value::Float64(text.parse().ok()?),
        Kind::Decimal { scale, .. } => {
            let number = BigDecimal::from_str(text).ok()?;
            Value::Decimal(
                Some(number.with_scale((*scale).into())).filter(|scaled| *scaled == number)?.into(),
            )
        }
        Kind::Date if *column.type_name == *"year" => Value::Date(days(&format!("{text}-01-01"))?),
        Kind::Date => Value::Date(days(text)?),
        Kind::Time if *column.type_name == *"timetz" => Value::Time(
            (time::parse_instant(&format!("1970-01-01T{text}"))?.rem_euclid(DAY_NANOS) / MILLI_NANOS)
                .try_into()
                .ok()?,
        ),
        Kind::Time => Value::Time((time::parse_time(text)? / MILLI_NANOS).try_into().ok()?),
        Kind::Timestamp => {
            Value::Timestamp(instant(connection, column, text)?.div_euclid(MILLI_NANOS).try_into().ok()?)
        }
        _ => text.into(),
    })
}

/// An amount in the server's locale, such as `-$1,234.50` or `1.234,50 €`. A comma before three digits separates thousands.
fn money(text: &str) -> Option<f64> {
    let amount = text.trim_matches(|letter: char| !letter.is_ascii_digit());
    let point = amount.rfind(['.', ',']).filter(|at| amount.len() - at != 4 || amount.find('.') == Some(*at));
    let digits: String = amount.chars().filter(char::is_ascii_digit).collect();
    let sign = if text.contains(['-', '(']) { "-" } else { "" };
    format!("{sign}{digits}e-{}", point.map_or(0, |at| amount.len() - at - 1)).parse().ok()
}

fn unhex(digits: &[u8]) -> Option<Bytes> {
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    digits.chunks(2).map(|pair| Some(digit(pair[0])? << 4 | digit(*pair.get(1)?)?)).collect()
}
