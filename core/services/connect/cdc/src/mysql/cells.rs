//! The values in row events and in the results of queries, before they get Debezium's types.
//!
//! `mysql_common` can decode rows too, but it allocates for each value, and panics on a negative `TIME(2)`.

use std::borrow::Cow;
use std::fmt::Write as _;

use mysql_common::constants::ColumnType;

use super::charset::{Charset, Encoding};
use super::definition::{ColumnDefinition, DataType};
use super::json;
use crate::debezium::Civil;

/// The bytes that hold this many decimal digits.
const DIGIT_BYTES: [usize; 10] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

/// A value that is not null.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cell<'a> {
    /// Also a year, the microseconds of a `TIME`, the number of a label, and the bits of a `SET` or `BIT`.
    Integer(i128),
    Float(f64),
    /// Also a decimal number.
    Text(Cow<'a, str>),
    Bytes(&'a [u8]),
    /// A date, in which month and day may be 0, with the microseconds since midnight.
    Civil(Civil, i64),
    /// Microseconds since the epoch.
    Instant(i64),
}

/// How the end of a value in a row event is found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    Fixed(usize),
    /// After a length of this many bytes.
    Prefixed(usize),
}

impl Layout {
    /// The layout of a column that a table map event describes, unless that differs from the definition.
    pub(super) fn of(column: &ColumnDefinition, code: ColumnType, metadata: &[u8]) -> Option<Self> {
        use ColumnType::*;
        let has_precision = metadata == [column.precision()];
        let fraction = usize::from(column.precision()).div_ceil(2);
        if let Some(size) = super::mariadb::binary_size(column.spelling) {
            return (code == MYSQL_TYPE_STRING && metadata == [254, size]).then_some(Self::Prefixed(1));
        }
        let size = match (column.kind, code, metadata) {
            (DataType::Integer(1) | DataType::Boolean, MYSQL_TYPE_TINY, _)
            | (DataType::Year, MYSQL_TYPE_YEAR, _) => 1,
            (DataType::Integer(2), MYSQL_TYPE_SHORT, _) => 2,
            (DataType::Integer(3), MYSQL_TYPE_INT24, _)
            | (DataType::Date, MYSQL_TYPE_DATE | MYSQL_TYPE_NEWDATE, _) => 3,
            (DataType::Integer(4), MYSQL_TYPE_LONG, _) | (DataType::Float, MYSQL_TYPE_FLOAT, _) => 4,
            (DataType::Integer(8), MYSQL_TYPE_LONGLONG, _) | (DataType::Double, MYSQL_TYPE_DOUBLE, _) => 8,
            (DataType::Time, MYSQL_TYPE_TIME2, _) if has_precision => 3 + fraction,
            (DataType::Timestamp, MYSQL_TYPE_TIMESTAMP2, _) if has_precision => 4 + fraction,
            (DataType::DateTime, MYSQL_TYPE_DATETIME2, _) if has_precision => 5 + fraction,
            (DataType::Decimal, MYSQL_TYPE_NEWDECIMAL, &[precision, scale])
                if (column.length, column.scale) == (Some(precision.into()), Some(scale.into())) =>
            {
                digit_groups(precision.into(), scale.into())?.map(|(digits, _)| DIGIT_BYTES[digits]).sum()
            }
            (DataType::Bit, MYSQL_TYPE_BIT, &[bits, bytes @ ..=8])
                if column.length == Some(u32::from(bytes) * 8 + u32::from(bits)) =>
            {
                usize::from(bytes) + usize::from(bits > 0)
            }
            (DataType::Enum, MYSQL_TYPE_STRING, &[247, size @ 1..=2])
            | (DataType::Set, MYSQL_TYPE_STRING, &[248, size @ 1..=8]) => size.into(),
            // The first byte has the real type, and the inverted high bits of the length.
            (DataType::Char | DataType::Binary, MYSQL_TYPE_STRING, &[high, low]) if high | 0x30 == 254 => {
                return Self::of_string(column, u32::from(!high & 0x30) << 4 | u32::from(low));
            }
            (DataType::VarChar | DataType::VarBinary, MYSQL_TYPE_VARCHAR, &[low, high]) => {
                return Self::of_string(column, u16::from_le_bytes([low, high]).into());
            }
            (DataType::Text | DataType::Blob, MYSQL_TYPE_BLOB, &[size @ 1..=4])
            | (DataType::Json, MYSQL_TYPE_JSON, &[size @ 1..=4])
            | (DataType::Point | DataType::Geometry, MYSQL_TYPE_GEOMETRY, &[size @ 1..=4])
            | (DataType::Vector, MYSQL_TYPE_VECTOR, &[size @ 1..=4]) => {
                return Some(Self::Prefixed(size.into()));
            }
            _ => return None,
        };
        Some(Self::Fixed(size))
    }

    fn of_string(column: &ColumnDefinition, bytes_max: u32) -> Option<Self> {
        let width = column.charset.as_deref().map_or(Some(1), |name| Charset::named(name).map(|it| it.width));
        let is_expected =
            width.is_none_or(|width| column.length.unwrap_or(1).saturating_mul(width) == bytes_max);
        is_expected.then_some(Self::Prefixed(if bytes_max > 255 { 2 } else { 1 }))
    }

    /// Removes one value from the front of `rest`.
    pub(super) fn take<'a>(self, rest: &mut &'a [u8]) -> Option<&'a [u8]> {
        let size = match self {
            Self::Fixed(size) => size,
            Self::Prefixed(size) => little_endian(rest.split_off(..size)?) as usize,
        };
        rest.split_off(..size)
    }
}

impl<'a> Cell<'a> {
    /// Reads what [`Layout::take`] has returned for this column.
    pub(super) fn of_binlog(column: &ColumnDefinition, encoding: Encoding, bytes: &'a [u8]) -> Option<Self> {
        Some(match column.kind {
            DataType::Integer(_) | DataType::Boolean if !column.is_unsigned => {
                let unused = 64 - 8 * bytes.len();
                Self::Integer(((little_endian(bytes) << unused).cast_signed() >> unused).into())
            }
            DataType::Integer(_) | DataType::Boolean | DataType::Enum | DataType::Set => {
                Self::Integer(little_endian(bytes).into())
            }
            DataType::Bit => Self::Integer(big_endian(bytes).into()),
            DataType::Year => {
                Self::Integer(bytes.first().filter(|year| **year > 0).map_or(0, |it| 1900 + i128::from(*it)))
            }
            DataType::Float => Self::Float(f32::from_le_bytes(bytes.try_into().ok()?).into()),
            DataType::Double => Self::Float(f64::from_le_bytes(bytes.try_into().ok()?)),
            DataType::Decimal => {
                Self::Text(decimal(bytes, column.length? as usize, column.scale? as usize)?.into())
            }
            DataType::Date => {
                let packed = little_endian(bytes);
                Self::Civil(
                    Civil {
                        year: (packed >> 9) as i32,
                        month: (packed >> 5 & 15) as u8,
                        day: (packed & 31) as u8,
                    },
                    0,
                )
            }
            DataType::DateTime => {
                let (whole, fraction) = bytes.split_at_checked(5)?;
                let (date, time) = unpack(big_endian(whole) & !(1 << 39));
                Self::Civil(date, time + micros(big_endian(fraction), fraction.len()))
            }
            DataType::Timestamp => {
                let (whole, fraction) = bytes.split_at_checked(4)?;
                Self::Instant(
                    big_endian(whole).cast_signed() * 1_000_000
                        + micros(big_endian(fraction), fraction.len()),
                )
            }
            DataType::Time => Self::Integer(time(bytes)?.into()),
            DataType::Char | DataType::VarChar | DataType::Text => Self::Text(encoding.decode(bytes)?),
            DataType::Json => Self::Text(json::text(bytes)?.into()),
            _ => Self::Bytes(bytes),
        })
    }

    /// Reads a value of a query's result, or a default value.
    pub(super) fn of_text(column: &ColumnDefinition, bytes: &'a [u8]) -> Option<Self> {
        let text = match column.kind {
            DataType::Bit => return (bytes.len() <= 8).then(|| Self::Integer(big_endian(bytes).into())),
            DataType::Binary
            | DataType::VarBinary
            | DataType::Blob
            | DataType::Point
            | DataType::Geometry => {
                return Some(Self::Bytes(bytes));
            }
            _ => str::from_utf8(bytes).ok()?,
        };
        Some(match column.kind {
            DataType::Integer(_) | DataType::Boolean | DataType::Year => Self::Integer(text.parse().ok()?),
            DataType::Float | DataType::Double => Self::Float(text.parse().ok()?),
            DataType::Time => Self::Integer(parse_time(text)?.into()),
            DataType::Date | DataType::DateTime | DataType::Timestamp => {
                let (date, time) = text.split_once(' ').unwrap_or((text, "0:0:0"));
                let [year, month, day] = numbers(date, '-')?;
                let (month, day) = (month.try_into().ok()?, day.try_into().ok()?);
                Self::Civil(Civil { year: year.into(), month, day }, parse_time(time)?)
            }
            _ => Self::Text(text.into()),
        })
    }
}

pub(super) fn little_endian(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

pub(super) fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// A fraction of `size` bytes has two digits for each.
fn micros(fraction: u64, size: usize) -> i64 {
    fraction.cast_signed() * 100_i64.pow(3 - size as u32)
}

/// The microseconds of hours, minutes and seconds in MySQL's packed form.
pub(super) fn unpack_time(packed: u64) -> i64 {
    ((packed >> 12) * 3600 + (packed >> 6 & 63) * 60 + (packed & 63)).cast_signed() * 1_000_000
}

/// The date and the time of day in MySQL's packed form.
pub(super) fn unpack(packed: u64) -> (Civil, i64) {
    let (months, day) = (packed >> 22, (packed >> 17 & 31) as u8);
    (Civil { year: (months / 13) as i32, month: (months % 13) as u8, day }, unpack_time(packed & 0x1_ffff))
}

/// Together with its fraction, a `TIME` is one number with an offset.
fn time(bytes: &[u8]) -> Option<i64> {
    let size = bytes.len().checked_sub(3)?;
    let signed = big_endian(bytes).cast_signed() - (0x80_0000 << (8 * size));
    let (whole, fraction) =
        (signed.unsigned_abs() >> (8 * size), signed.unsigned_abs() & ((1 << (8 * size)) - 1));
    Some(signed.signum() * (unpack_time(whole) + micros(fraction, size)))
}

/// The number of digits in each group of a decimal number, and whether it is after the point.
fn digit_groups(precision: usize, scale: usize) -> Option<impl Iterator<Item = (usize, bool)>> {
    let whole = precision.checked_sub(scale)?;
    let before =
        [whole % 9].into_iter().chain(std::iter::repeat_n(9, whole / 9)).map(|digits| (digits, false));
    let after = std::iter::repeat_n(9, scale / 9).chain([scale % 9]).map(|digits| (digits, true));
    Some(before.chain(after).filter(|(digits, _)| *digits > 0))
}

/// The first bit is inverted, and so are all bits of a negative number.
pub(super) fn decimal(mut bytes: &[u8], precision: usize, scale: usize) -> Option<String> {
    let is_negative = bytes.first()? & 0x80 == 0;
    let mut text = String::with_capacity(precision + 3);
    text.push('0');
    let mut has_point = false;
    for (index, (digits, is_fraction)) in digit_groups(precision, scale)?.enumerate() {
        let bits = 8 * DIGIT_BYTES[digits];
        let mask = (if is_negative { (1 << bits) - 1 } else { 0 }) ^ (u64::from(index == 0) << (bits - 1));
        if is_fraction && !std::mem::replace(&mut has_point, true) {
            text.push('.');
        }
        let group = Some(big_endian(bytes.split_off(..bits / 8)?) ^ mask)
            .filter(|it| *it < 10_u64.pow(digits as u32))?;
        write!(text, "{group:0digits$}").ok()?;
    }
    let significant = text.find(|digit| digit != '0').unwrap_or(text.len());
    let zeros = significant - usize::from(!text[significant..].starts_with(|it: char| it.is_ascii_digit()));
    text.replace_range(..zeros, if is_negative { "-" } else { "" });
    Some(text)
}

fn numbers(text: &str, separator: char) -> Option<[u16; 3]> {
    let mut parts = text.splitn(3, separator).map(|part| part.parse().ok());
    Some([parts.next()??, parts.next()??, parts.next()??])
}

/// The microseconds of text such as `-838:59:59.5`.
fn parse_time(text: &str) -> Option<i64> {
    let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let [hours, minutes, seconds] = numbers(whole, ':')?.map(i64::from);
    let unit = 10_i64.pow(6_usize.checked_sub(fraction.len())? as u32);
    Some(
        sign * ((hours * 3600 + minutes * 60 + seconds) * 1_000_000
            + i64::from(fraction.parse::<u32>().ok()?) * unit),
    )
}
