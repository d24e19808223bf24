//! From the server's text format to values.

use std::borrow::Cow;

use bigdecimal::BigDecimal;
use bytes::Bytes;
use klamm_connect_api::Value;
use klamm_connect_database::Placeholder;

use super::literals::{self, Element, hex};
use super::time::{self, Interval};
use crate::debezium::types::{parse_decimal, point_value};
use crate::debezium::{BinaryMode, DAY_MICROS, DecimalMode, Fraction, Temporal, iso_instant, iso_time};

/// The milliseconds and days that Debezium gives for `infinity` and `-infinity`.
const INFINITE_TIMESTAMPS: [i64; 2] = [9_223_372_036_825_200_000, -9_223_372_036_832_400_000];
const INFINITE_DATES: [i64; 2] = [2_146_033_979, -2_147_472_691];

/// Converts the values of one column. An error completes a sentence about a value, without showing it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Codec {
    Boolean,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Text,
    Uuid,
    /// With the scale, unless the column has none.
    Numeric(DecimalMode, Option<i32>),
    /// With the scale of the server's locale, and that of the schema.
    Money(DecimalMode, i32, i32),
    Bytea(BinaryMode),
    /// The text of a type without a representation.
    Unknown(BinaryMode),
    Bits,
    Date(Temporal),
    Time(Temporal),
    Timestamp(Temporal),
    TimeTz,
    TimestampTz(Fraction),
    IntervalMicros,
    IntervalText,
    Point,
    Geometry,
    Geography,
    HstoreJson,
    HstoreMap,
    /// Numbers in square brackets.
    Vector(Box<Self>),
    Array(Box<Self>),
}

impl Codec {
    pub(crate) fn decode_bytes(&self, bytes: &[u8]) -> Result<Value, String> {
        self.decode(std::str::from_utf8(bytes).map_err(|_| "is not UTF-8")?)
    }

    pub(super) fn decode(&self, text: &str) -> Result<Value, String> {
        Ok(match self {
            Self::Boolean => Value::Boolean(matches!(text, "t" | "1" | "true")),
            Self::Int16 => Value::Int16(valid(text.parse().ok())?),
            Self::Int32 => Value::Int32(valid(text.parse().ok())?),
            Self::Int64 => Value::Int64(valid(text.parse().ok())?),
            Self::Float32 => Value::Float32(valid(text.parse().ok())?),
            Self::Float64 => Value::Float64(valid(text.parse().ok())?),
            Self::Text | Self::Uuid => text.into(),
            Self::Numeric(mode, scale) => numeric(*mode, *scale, text)?,
            Self::Money(mode, of_server, scale) => mode.value(&valid(money(text, *of_server))?, *scale)?,
            Self::Bytea(mode) => mode.value(valid(text.strip_prefix("\\x").and_then(hex))?),
            Self::Unknown(mode) => mode.value(Bytes::copy_from_slice(text.as_bytes())),
            Self::Bits => Value::Bytes(valid(literals::bits(text))?),
            Self::Date(kind) => {
                kind.value(valid(infinity(text).map(|at| INFINITE_DATES[at]).or_else(|| time::date(text)))?)?
            }
            Self::Time(kind) => kind.value(valid(time::clock(text))?)?,
            Self::Timestamp(kind) => timestamp(*kind, text)?,
            Self::TimeTz => {
                let micros = valid(time::zoned_clock(text))?;
                let is_end_of_day = micros == DAY_MICROS && text.starts_with("24");
                string(iso_time(if is_end_of_day { micros } else { micros.rem_euclid(DAY_MICROS) }))
            }
            Self::TimestampTz(_) if infinity(text).is_some() => text.into(),
            Self::TimestampTz(fraction) => string(iso_instant(valid(time::timestamp(text))?, *fraction)),
            Self::IntervalMicros => Value::Int64(valid(Interval::parse(text).and_then(Interval::micros))?),
            Self::IntervalText => string(valid(Interval::parse(text))?.iso()),
            Self::Point => valid(point(text))?,
            Self::Geometry | Self::Geography => {
                let ewkb = valid(hex(text))?;
                self.spatial(literals::srid(&ewkb), ewkb)
            }
            Self::HstoreJson | Self::HstoreMap => self.hstore(valid(literals::hstore(text))?),
            Self::Vector(element) => {
                let numbers =
                    valid(text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')))?.split(',');
                Value::Array(numbers.map(|number| element.decode(number)).collect::<Result<_, _>>()?)
            }
            Self::Array(element) => {
                let elements = literals::array(text).ok_or("is not an array of one dimension")?;
                let decode =
                    |text: &Element<'_>| text.as_ref().map_or(Ok(Value::Null), |it| element.decode(it));
                Value::Array(elements.iter().map(decode).collect::<Result<_, _>>()?)
            }
        })
    }

    /// The value that stands in a required column without a default, if its value is not known.
    pub(crate) fn filler(&self) -> Value {
        if matches!(self, Self::TimestampTz(_)) {
            Self::TimestampTz(Fraction::Shortest).zero()
        } else {
            self.zero()
        }
    }

    pub(super) fn zero(&self) -> Value {
        let text = match self {
            Self::Text
            | Self::Uuid
            | Self::Unknown(_)
            | Self::HstoreJson
            | Self::HstoreMap
            | Self::Geometry
            | Self::Geography => "",
            Self::Bytea(_) => "\\x",
            Self::Date(_) => "1970-01-01",
            Self::Time(_) | Self::TimeTz | Self::IntervalMicros | Self::IntervalText => "00:00:00",
            Self::Timestamp(_) | Self::TimestampTz(_) => "1970-01-01 00:00:00",
            Self::Point => "(0,0)",
            Self::Vector(_) | Self::Array(_) => return Value::Array(Vec::new()),
            _ => "0",
        };
        self.decode(text).expect("every type has a zero")
    }

    /// The value that stands for one in TOAST storage that an update has not changed.
    pub(crate) fn unavailable(&self, placeholder: &Placeholder) -> Result<Value, String> {
        let text = || Cow::from(placeholder.text());
        Ok(match (self, self.zero()) {
            (Self::Uuid, _) => placeholder.uuid().into(),
            (Self::Geometry | Self::Geography, _) => self.spatial(None, placeholder.bytes()),
            (Self::HstoreJson | Self::HstoreMap, _) => self.hstore(vec![(text(), Some(text()))]),
            (Self::Numeric(DecimalMode::Precise, None), _) => {
                Value::Struct(vec![Value::Int32(0), Value::Bytes(placeholder.bytes())])
            }
            (Self::Array(element), _) if **element == Self::Boolean => {
                Value::Array(placeholder.bits().collect())
            }
            (Self::Vector(element) | Self::Array(element), _) => {
                match placeholder.numbers().map(|it| element.of_number(it)).collect() {
                    Some(numbers) => Value::Array(numbers),
                    None => Value::Array(vec![element.unavailable(placeholder)?]),
                }
            }
            (_, Value::Bytes(_)) => Value::Bytes(placeholder.bytes()),
            (_, Value::String(_)) => placeholder.text().into(),
            _ => {
                return Err("is in TOAST storage and missing from an update, and its type has no placeholder. Exclude the \
                            column, or set the table's REPLICA IDENTITY to FULL and take a new snapshot"
                    .into());
            }
        })
    }

    /// `None` unless the values of this type are or contain numbers.
    fn of_number(&self, number: i8) -> Option<Value> {
        match (self, self.zero()) {
            (Self::Int16 | Self::Float32 | Self::Float64 | Self::Numeric(..), _) => {
                self.decode(&number.to_string()).ok()
            }
            (Self::Money(mode, _, scale), _) => mode.value(&number.to_string(), *scale).ok(),
            (Self::Point, _) => Some(point_value(number.into(), 0.0, None)),
            (_, Value::Int32(_)) => Some(Value::Int32(number.into())),
            (_, Value::Int64(_)) => Some(Value::Int64(number.into())),
            (_, Value::Date(_)) => Some(Value::Date(number.into())),
            (_, Value::Time(_)) => Some(Value::Time(number.into())),
            (_, Value::Timestamp(_)) => Some(Value::Timestamp(number.into())),
            _ => None,
        }
    }

    fn spatial(&self, srid: Option<i32>, ewkb: Bytes) -> Value {
        let mut fields = vec![Value::Bytes(ewkb), srid.map_or(Value::Null, Value::Int32)];
        fields.extend((*self == Self::Geometry).then_some(Value::Null));
        Value::Struct(fields)
    }

    fn hstore(&self, entries: Vec<(Cow<'_, str>, Element<'_>)>) -> Value {
        if *self == Self::HstoreMap {
            let entry = |(key, value): &(Cow<'_, str>, Element<'_>)| {
                ((**key).into(), value.as_deref().map_or(Value::Null, Value::from))
            };
            return Value::Map(entries.iter().map(entry).collect());
        }
        let entries = entries.into_iter().map(|(key, value)| (key.into_owned(), value.as_deref().into()));
        string(serde_json::Value::Object(entries.collect()).to_string())
    }
}

fn valid<T>(parsed: Option<T>) -> Result<T, String> {
    parsed.ok_or_else(|| "is out of range, or has an unexpected format".into())
}

fn string(text: String) -> Value {
    Value::String(text.into())
}

/// 0 for `infinity`, and 1 for `-infinity`.
fn infinity(text: &str) -> Option<usize> {
    ["infinity", "-infinity"].iter().position(|name| *name == text)
}

fn timestamp(kind: Temporal, text: &str) -> Result<Value, String> {
    match (infinity(text), kind) {
        (None, _) => kind.value(valid(time::timestamp(text))?),
        (Some(_), Temporal::IsoTimestamp) => Ok(text.into()),
        (Some(at), Temporal::ConnectTimestamp) => Ok(Value::Timestamp(INFINITE_TIMESTAMPS[at])),
        (Some(at), Temporal::Timestamp) => Ok(Value::Int64(INFINITE_TIMESTAMPS[at])),
        (Some(at), _) => Ok(Value::Int64([i64::MAX, i64::MIN][at])),
    }
}

fn numeric(mode: DecimalMode, scale: Option<i32>, text: &str) -> Result<Value, String> {
    let special = match text {
        "NaN" => Some("NAN"),
        "Infinity" => Some("POSITIVE_INFINITY"),
        "-Infinity" => Some("NEGATIVE_INFINITY"),
        _ => None,
    };
    match (mode, special, scale) {
        (DecimalMode::Double, ..) => mode.value(text, 0),
        (DecimalMode::String, Some(name), _) => Ok(name.into()),
        (_, Some(_), _) => {
            Err("is NaN or infinite, which needs decimal.handling.mode=string or double".into())
        }
        (_, None, Some(scale)) => mode.value(text, scale),
        (DecimalMode::String, None, None) => parse_decimal(text).map(|_| text.into()),
        (DecimalMode::Precise, None, None) => {
            let shortest =
                if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text };
            let (unscaled, scale) = parse_decimal(shortest)?.into_bigint_and_scale();
            Ok(Value::Struct(vec![
                Value::Int32(scale as i32),
                Value::Bytes(unscaled.to_signed_bytes_be().into()),
            ]))
        }
    }
}

/// The amount as a plain number. Whatever the locale, its digits are the number of the smallest units.
fn money(text: &str, scale: i32) -> Option<String> {
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let units: i128 = digits.parse().ok()?;
    let units = if text.contains(['-', '(']) { -units } else { units };
    Some(BigDecimal::new(units.into(), scale.into()).to_plain_string())
}

fn point(text: &str) -> Option<Value> {
    let (x, y) = text.strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    Some(point_value(x.parse().ok()?, y.parse().ok()?, None))
}
