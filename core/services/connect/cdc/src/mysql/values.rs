//! Debezium's schemas and values for MySQL's types.

use bigdecimal::BigDecimal;
use bytes::Bytes;
use klamm_connect_api::{Kind, Schema, Value};

use super::cells::{Cell, little_endian};
use super::charset::{Charset, Encoding};
use super::definition::{ColumnDefinition, DataType, Literal};
use crate::debezium::{
    self, BinaryMode, Civil, DAY_MICROS, DecimalMode, Fraction, Options, SourceType, TimeMode, types,
};

const INVALID: &str = "is not valid for the type of its column";

/// The keys that choose types.
#[derive(Clone, Copy, Debug)]
pub(super) struct Modes {
    decimal: DecimalMode,
    time: TimeMode,
    binary: BinaryMode,
    has_precise_unsigned: bool,
    adjusts_years: bool,
}

impl Modes {
    pub(super) fn of(options: &Options) -> Self {
        Self {
            decimal: options.decimal,
            time: options.time,
            binary: options.binary,
            has_precise_unsigned: options.settings.is("bigint.unsigned.handling.mode", "precise"),
            adjusts_years: options.settings.boolean("enable.time.adjuster"),
        }
    }
}

/// Converts the values of one column. An error completes a sentence about the value.
#[derive(Clone, Debug)]
pub(super) struct Codec {
    pub(super) column: ColumnDefinition,
    modes: Modes,
    /// `None` for a character set that is not supported.
    encoding: Option<Encoding>,
}

impl Codec {
    pub(super) fn new(column: &ColumnDefinition, modes: Modes) -> Self {
        let encoding = column.charset.as_deref().and_then(Charset::named).map(|charset| charset.encoding);
        Self { column: column.clone(), modes, encoding }
    }

    pub(super) fn describe(&self) -> debezium::Column {
        let column = &self.column;
        debezium::Column {
            name: column.name.clone(),
            schema: self.schema().map(|schema| schema.with_default(self.default().unwrap_or_default())),
            is_optional: column.is_optional,
            source_type: SourceType {
                name: column.type_name(),
                length: column.reported_length(),
                scale: column.scale.map(i64::from),
            },
        }
    }

    /// `None` for invalid bytes.
    pub(super) fn cell_of_binlog<'a>(&self, bytes: &'a [u8]) -> Option<Cell<'a>> {
        if super::mariadb::binary_size(self.column.spelling).is_some() {
            return super::mariadb::text(self.column.spelling, bytes).map(|text| Cell::Text(text.into()));
        }
        Cell::of_binlog(&self.column, self.encoding.unwrap_or(Encoding::Utf8), bytes)
    }

    pub(super) fn convert(&self, cell: Option<Cell<'_>>) -> Result<Value, String> {
        self.value(cell.ok_or(INVALID)?)
    }

    /// Debezium's value for a cell that cannot be converted. In a key, only one that no other cell has.
    pub(super) fn replacement(&self, cell: Option<Cell<'_>>, is_key: bool) -> Option<Value> {
        match (self.column.kind, cell) {
            (DataType::Integer(8), Some(Cell::Integer(number))) => Some(Value::Int64(number as i64)),
            _ if is_key => None,
            (DataType::Boolean, Some(_)) => Some(Value::Boolean(true)),
            (_, Some(Cell::Civil(..))) => self.zero_date().ok(),
            _ => self.column.is_optional.then_some(Value::Null),
        }
    }

    fn schema(&self) -> Result<Schema, String> {
        let Self { column, modes, .. } = self;
        let labels =
            || column.labels.iter().map(|label| label.replace(',', "\\,")).collect::<Vec<_>>().join(",");
        Ok(match column.kind {
            DataType::Integer(size) => match self.integer_kind(size) {
                Kind::Decimal { precision, scale } => DecimalMode::Precise.schema(precision, scale),
                kind => Schema::new(kind),
            },
            DataType::Boolean => Schema::new(Kind::Boolean),
            DataType::Float if column.scale.is_none() => Schema::new(Kind::Float32),
            DataType::Float | DataType::Double => Schema::new(Kind::Float64),
            DataType::Decimal => modes.decimal.schema(column.length, self.scale()),
            DataType::Bit if column.length == Some(1) => Schema::new(Kind::Boolean),
            DataType::Bit => types::bits(column.length.unwrap_or(1).into()),
            DataType::Year => types::named(Kind::Int32, "io.debezium.time.Year"),
            DataType::Date => modes.time.date().schema(),
            DataType::Time => modes.time.time(column.precision()).schema(),
            DataType::DateTime => modes.time.timestamp(column.precision()).schema(),
            DataType::Timestamp => types::zoned_timestamp(),
            DataType::Char | DataType::VarChar | DataType::Text if self.encoding.is_some() => {
                Schema::new(Kind::String)
            }
            DataType::Char | DataType::VarChar | DataType::Text => {
                return Err(unsupported("character set", column.charset.as_deref().unwrap_or_default()));
            }
            DataType::Binary | DataType::VarBinary | DataType::Blob => modes.binary.schema(),
            DataType::Enum => types::enumeration(&labels()),
            DataType::Set => types::enumeration(&labels()).with_name(Some("io.debezium.data.EnumSet".into())),
            DataType::Json => types::json(),
            DataType::Point => types::point(),
            DataType::Geometry => types::geometry(),
            DataType::Vector => return Err(unsupported("type", column.spelling)),
        })
    }

    /// A default that is not in the form of a query's result is left out.
    fn default(&self) -> Option<Value> {
        let is_number = matches!(self.column.kind, DataType::Bit | DataType::Integer(_) | DataType::Boolean);
        let cell = match self.column.default.as_ref()? {
            Literal::Text(text) if is_number => Cell::Integer(text.trim().parse().ok()?),
            Literal::Text(text) => Cell::of_text(&self.column, text.as_bytes())?,
            Literal::Binary(bytes) if is_number => {
                Cell::Integer(bytes.iter().fold(0, |number, byte| number << 8 | i128::from(*byte)))
            }
            Literal::Binary(bytes) => Cell::of_text(&self.column, bytes)?,
        };
        // For a TIMESTAMP, the epoch is the zero value.
        let is_zero = matches!(cell, Cell::Civil(date, 0) if self.column.kind == DataType::Timestamp && date.days() == 0);
        self.value(if is_zero { Cell::Instant(0) } else { cell }).ok()
    }

    fn value(&self, cell: Cell<'_>) -> Result<Value, String> {
        let Self { column, modes, .. } = self;
        Ok(match (column.kind, cell) {
            (_, Cell::Integer(number)) => self.integer(number)?,
            (DataType::Float, Cell::Float(number)) if column.scale.is_none() => Value::Float32(number as f32),
            (_, Cell::Float(number)) => Value::Float64(number),
            (DataType::Decimal, Cell::Text(text)) => {
                modes.decimal.value(without_zerofill(&text), self.scale())?
            }
            (_, Cell::Text(text)) => Value::String(text.into()),
            (DataType::Point | DataType::Geometry, Cell::Bytes(bytes)) => {
                self.geometry(bytes).ok_or(INVALID)?
            }
            // The binlog lacks the trailing zeros.
            (DataType::Binary, Cell::Bytes(bytes)) => {
                let mut padded = bytes.to_vec();
                padded.resize(bytes.len().max(column.length.unwrap_or(1).min(255) as usize), 0);
                modes.binary.value(padded.into())
            }
            (_, Cell::Bytes(bytes)) => modes.binary.value(Bytes::copy_from_slice(bytes)),
            (_, Cell::Civil(date, _)) if date.month == 0 || date.day == 0 => self.zero_date()?,
            (_, Cell::Civil(date, time)) => {
                self.instant(self.days(date)? * DAY_MICROS + time, Fraction::Shortest)?
            }
            (_, Cell::Instant(0)) => self.zero_date()?,
            (_, Cell::Instant(micros)) => self.instant(micros, Fraction::Digits(column.precision()))?,
        })
    }

    fn scale(&self) -> i32 {
        self.column.scale.unwrap_or(0).cast_signed()
    }

    fn integer_kind(&self, size: u8) -> Kind {
        match (size, self.column.is_unsigned) {
            (1, false) => Kind::Int8,
            (1, true) | (2, false) => Kind::Int16,
            (2 | 3, _) | (4, false) => Kind::Int32,
            (8, true) if self.modes.has_precise_unsigned => Kind::Decimal { precision: Some(20), scale: 0 },
            _ => Kind::Int64,
        }
    }

    fn integer(&self, number: i128) -> Result<Value, String> {
        let column = &self.column;
        Ok(match (column.kind, number) {
            (DataType::Integer(size), _) => match self.integer_kind(size) {
                Kind::Int8 => Value::Int8(number.try_into().map_err(|_| INVALID)?),
                Kind::Int16 => Value::Int16(number.try_into().map_err(|_| INVALID)?),
                Kind::Int32 => Value::Int32(number.try_into().map_err(|_| INVALID)?),
                Kind::Int64 => Value::Int64(
                    number
                        .try_into()
                        .map_err(|_| "exceeds int64: set bigint.unsigned.handling.mode=precise")?,
                ),
                _ => Value::Decimal(Box::new(BigDecimal::from(number))),
            },
            (DataType::Boolean, 0 | 1) => Value::Boolean(number == 1),
            (DataType::Boolean, _) => {
                return Err("is neither 0 nor 1, but the column is declared as BOOLEAN".into());
            }
            (DataType::Bit, _) if column.length == Some(1) => Value::Boolean(number != 0),
            (DataType::Bit, _) => {
                let size = column.length.unwrap_or(1).div_ceil(8) as usize;
                Value::Bytes(number.to_le_bytes().into_iter().take(size).collect())
            }
            (DataType::Year, 0..=9999) => Value::Int32(number as i32),
            (DataType::Time, _) => self.modes.time.time(column.precision()).value(number as i64)?,
            (DataType::Enum, 0) => "".into(),
            (DataType::Enum, _) => {
                Value::String(column.labels.get(number as usize - 1).ok_or(INVALID)?.clone())
            }
            (DataType::Set, _) if number >> column.labels.len().min(64) == 0 => {
                let chosen = column.labels.iter().zip(0..64).filter(|(_, bit)| number >> bit & 1 == 1);
                Value::String(chosen.map(|(label, _)| &**label).collect::<Vec<_>>().join(",").into())
            }
            _ => return Err(INVALID.into()),
        })
    }

    fn days(&self, mut date: Civil) -> Result<i64, String> {
        date.year += match date.year {
            0..=69 if self.modes.adjusts_years => 2000,
            70..=99 if self.modes.adjusts_years => 1900,
            _ => 0,
        };
        let days = date.days();
        if Civil::from_days(days as i32) == date {
            Ok(days)
        } else {
            Err("is a date that does not exist".into())
        }
    }

    /// As in Debezium: null if the column allows it, and else the epoch.
    fn zero_date(&self) -> Result<Value, String> {
        if self.column.is_optional { Ok(Value::Null) } else { self.instant(0, Fraction::Shortest) }
    }

    /// As in Debezium, a `TIMESTAMP` has trailing zeros only if it comes from the binlog.
    fn instant(&self, micros: i64, fraction: Fraction) -> Result<Value, String> {
        match self.column.kind {
            DataType::Date => self.modes.time.date().value(micros.div_euclid(DAY_MICROS)),
            DataType::DateTime => self.modes.time.timestamp(self.column.precision()).value(micros),
            _ => Ok(Value::String(debezium::iso_instant(micros, fraction).into())),
        }
    }

    /// The server stores an SRID and little-endian WKB.
    fn geometry(&self, bytes: &[u8]) -> Option<Value> {
        let (srid, wkb) = bytes.split_at_checked(4)?;
        let srid = Some(little_endian(srid) as i32).filter(|srid| *srid != 0);
        if self.column.kind == DataType::Point {
            let coordinate =
                |at: usize| wkb.get(at..at + 8).map(|bytes| f64::from_bits(little_endian(bytes)));
            return Some(types::point_value(coordinate(5)?, coordinate(13)?, srid));
        }
        Some(Value::Struct(vec![
            Value::Bytes(Bytes::copy_from_slice(wkb)),
            srid.map_or(Value::Null, Value::Int32),
            Value::Null,
        ]))
    }
}

fn unsupported(what: &str, name: &str) -> String {
    format!("has the {what} {name}, which is not supported: list the column in column.exclude.list")
}

fn without_zerofill(mut number: &str) -> &str {
    while let [b'0', b'0'..=b'9', ..] = number.as_bytes() {
        number = &number[1..];
    }
    number
}
