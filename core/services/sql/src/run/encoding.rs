//! The binary format of state stores and internal topics. Version 1 of the commands fixes it.
//!
//! A value is a tag and a payload. Numbers and lengths are zigzag varints. A row is its length and its values. A key is its
//! values and then its window; its integers and a final string sort like their bytes, which range queries use.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;
use bytes::Bytes;
use klamm_schema::Value;
use klamm_streams_core::SerdeError;

const NULL: u8 = 0;
const FALSE: u8 = 1;
const TRUE: u8 = 2;
const INTEGER: u8 = 3;
const BIGINT: u8 = 4;
const DOUBLE: u8 = 5;
const STRING: u8 = 6;
const BYTES: u8 = 7;
const DECIMAL: u8 = 8;
const DATE: u8 = 9;
const TIME: u8 = 10;
const TIMESTAMP: u8 = 11;
const ARRAY: u8 = 12;
const MAP: u8 = 13;
const STRUCT: u8 = 14;
const SORTED_INTEGER: u8 = 15;
const SORTED_BIGINT: u8 = 16;
/// A string that extends to the end of the key.
const FINAL_STRING: u8 = 17;

/// Deeper than any type that a statement can declare or construct.
const DEPTH_MAX: usize = 400;

pub(crate) fn write_row(row: &[Value], out: &mut Vec<u8>) {
    write_number(row.len() as i64, out);
    row.iter().for_each(|value| write_value(value, out));
}

pub(crate) fn read_row(bytes: &[u8]) -> Result<Vec<Value>, SerdeError> {
    let mut reader = Reader(bytes);
    reader.values(0).filter(|_| reader.0.is_empty()).ok_or_else(damaged)
}

pub(crate) fn write_key(key: &[Value], out: &mut Vec<u8>) {
    for (index, value) in key.iter().enumerate() {
        match value {
            Value::Int32(number) => write_raw(SORTED_INTEGER, &(number ^ i32::MIN).to_be_bytes(), out),
            Value::Int64(number) => write_raw(SORTED_BIGINT, &(number ^ i64::MIN).to_be_bytes(), out),
            Value::String(text) if index + 1 == key.len() => write_raw(FINAL_STRING, text.as_bytes(), out),
            _ => write_value(value, out),
        }
    }
}

pub(crate) fn read_key(bytes: &[u8]) -> Result<Vec<Value>, SerdeError> {
    let (mut reader, mut key) = (Reader(bytes), Vec::with_capacity(1));
    while !reader.0.is_empty() {
        key.push(reader.value(0).ok_or_else(damaged)?);
    }
    Ok(key)
}

pub(super) fn damaged() -> SerdeError {
    SerdeError::invalid("it is not in the internal format of SQL")
}

fn write_value(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Boolean(flag) => out.push(if *flag { TRUE } else { FALSE }),
        Value::Int32(number) => write_tagged(INTEGER, (*number).into(), out),
        Value::Int64(number) => write_tagged(BIGINT, *number, out),
        Value::Float64(number) => write_raw(DOUBLE, &number.to_be_bytes(), out),
        Value::String(text) => write_bytes(STRING, text.as_bytes(), out),
        Value::Bytes(bytes) => write_bytes(BYTES, bytes, out),
        Value::Decimal(number) => {
            let (digits, scale) = number.as_bigint_and_scale();
            write_bytes(DECIMAL, &digits.to_signed_bytes_be(), out);
            write_number(scale, out);
        }
        Value::Date(days) => write_tagged(DATE, (*days).into(), out),
        Value::Time(millis) => write_tagged(TIME, (*millis).into(), out),
        Value::Timestamp(millis) => write_tagged(TIMESTAMP, *millis, out),
        Value::Array(values) | Value::Struct(values) => {
            out.push(if matches!(value, Value::Array(_)) { ARRAY } else { STRUCT });
            write_row(values, out);
        }
        Value::Map(entries) => {
            write_tagged(MAP, entries.len() as i64, out);
            entries.iter().flat_map(|(key, value)| [key, value]).for_each(|part| write_value(part, out));
        }
        // No SQL type has any other kind of value.
        _ => out.push(NULL),
    }
}

fn write_raw(tag: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(tag);
    out.extend_from_slice(bytes);
}

fn write_bytes(tag: u8, bytes: &[u8], out: &mut Vec<u8>) {
    write_tagged(tag, bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

fn write_tagged(tag: u8, number: i64, out: &mut Vec<u8>) {
    out.push(tag);
    write_number(number, out);
}

fn write_number(number: i64, out: &mut Vec<u8>) {
    let mut rest = ((number << 1) ^ (number >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// The bytes that have not been read.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn value(&mut self, depth: usize) -> Option<Value> {
        let [tag] = self.array()?;
        Some(match tag {
            NULL => Value::Null,
            FALSE | TRUE => Value::Boolean(tag == TRUE),
            INTEGER => Value::Int32(self.number()?.try_into().ok()?),
            BIGINT => Value::Int64(self.number()?),
            DOUBLE => Value::Float64(f64::from_be_bytes(self.array()?)),
            STRING => text(self.bytes()?)?,
            BYTES => Value::Bytes(Bytes::copy_from_slice(self.bytes()?)),
            DECIMAL => {
                let digits = BigInt::from_signed_bytes_be(self.bytes()?);
                Value::Decimal(Box::new(BigDecimal::new(digits, self.number()?)))
            }
            DATE => Value::Date(self.number()?.try_into().ok()?),
            TIME => Value::Time(self.number()?.try_into().ok()?),
            TIMESTAMP => Value::Timestamp(self.number()?),
            ARRAY if depth < DEPTH_MAX => Value::Array(self.values(depth + 1)?),
            STRUCT if depth < DEPTH_MAX => Value::Struct(self.values(depth + 1)?),
            MAP if depth < DEPTH_MAX => {
                let entries =
                    (0..self.length()?).map(|_| Some((self.value(depth + 1)?, self.value(depth + 1)?)));
                Value::Map(entries.collect::<Option<_>>()?)
            }
            SORTED_INTEGER => Value::Int32(i32::from_be_bytes(self.array()?) ^ i32::MIN),
            SORTED_BIGINT => Value::Int64(i64::from_be_bytes(self.array()?) ^ i64::MIN),
            FINAL_STRING => text(std::mem::take(&mut self.0))?,
            _ => return None,
        })
    }

    fn values(&mut self, depth: usize) -> Option<Vec<Value>> {
        let length = self.length()?;
        let mut values = Vec::with_capacity(length.min(1024));
        for _ in 0..length {
            values.push(self.value(depth)?);
        }
        Some(values)
    }

    fn number(&mut self) -> Option<i64> {
        let (number, length) = klamm_wire::varint::read_i64(self.0).ok()?;
        self.0 = &self.0[length..];
        Some(number)
    }

    fn length(&mut self) -> Option<usize> {
        usize::try_from(self.number()?).ok().filter(|length| *length <= self.0.len())
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.length()?;
        self.0.split_off(..length)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }
}

fn text(bytes: &[u8]) -> Option<Value> {
    std::str::from_utf8(bytes).ok().map(|text| Value::String(text.into()))
}
