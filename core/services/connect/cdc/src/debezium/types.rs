//! Debezium's semantic types, and the handling modes that choose between them.
//!
//! Schemas are required; [`Table`](super::Table) makes them optional. An error says what is wrong with a value without showing it.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use bigdecimal::BigDecimal;
use bytes::Bytes;
use klamm_connect_api::{Field, Kind, Schema, Settings, Value};

use super::calendar::{Civil, DAY_MICROS, Fraction, iso_instant, iso_time};

/// A type with a name, such as `io.debezium.data.Json`, in version 1.
pub(crate) fn named(kind: Kind, name: &str) -> Schema {
    Schema::new(kind).with_name(Some(name.into())).with_version(Some(1))
}

pub(crate) fn json() -> Schema {
    named(Kind::String, "io.debezium.data.Json")
}

pub(crate) fn zoned_timestamp() -> Schema {
    named(Kind::String, "io.debezium.time.ZonedTimestamp")
}

/// `allowed` has the labels, separated by commas.
pub(crate) fn enumeration(allowed: &str) -> Schema {
    named(Kind::String, "io.debezium.data.Enum").with_parameters(vec![("allowed".into(), allowed.into())])
}

/// Its values are in little-endian order.
pub(crate) fn bits(length: i64) -> Schema {
    named(Kind::Bytes, "io.debezium.data.Bits")
        .with_parameters(vec![("length".into(), length.to_string().into())])
}

/// Its values are WKB, an optional SRID, and extensions that are null for these types.
pub(crate) fn geometry() -> Schema {
    let text = Schema::new(Kind::String);
    let mut fields = geography().fields().to_vec();
    fields.push(Field::new("extensions", Schema::optional(Kind::Map(text.clone(), text))));
    let schema = named(Kind::Struct(fields), "io.debezium.data.geometry.Geometry");
    schema.with_version(Some(2)).with_doc(Some("Geometry".into()))
}

/// Its values are WKB and an optional SRID.
pub(crate) fn geography() -> Schema {
    let fields =
        vec![Field::new("wkb", Schema::new(Kind::Bytes)), Field::new("srid", Schema::optional(Kind::Int32))];
    named(Kind::Struct(fields), "io.debezium.data.geometry.Geography").with_doc(Some("Geography".into()))
}

/// Its values come from [`point_value`].
pub(crate) fn point() -> Schema {
    let fields = vec![
        Field::new("x", Schema::new(Kind::Float64)),
        Field::new("y", Schema::new(Kind::Float64)),
        Field::new("wkb", Schema::optional(Kind::Bytes)),
        Field::new("srid", Schema::optional(Kind::Int32)),
    ];
    named(Kind::Struct(fields), "io.debezium.data.geometry.Point").with_doc(Some("Geometry (POINT)".into()))
}

pub(crate) fn point_value(x: f64, y: f64, srid: Option<i32>) -> Value {
    let wkb = [&[1, 1, 0, 0, 0][..], &x.to_le_bytes(), &y.to_le_bytes()].concat();
    let srid = srid.map_or(Value::Null, Value::Int32);
    Value::Struct(vec![Value::Float64(x), Value::Float64(y), Value::Bytes(wkb.into()), srid])
}

/// `decimal.handling.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DecimalMode {
    Precise,
    Double,
    String,
}

impl DecimalMode {
    pub(super) fn of(settings: &Settings) -> Self {
        match () {
            () if settings.is("decimal.handling.mode", "double") => Self::Double,
            () if settings.is("decimal.handling.mode", "string") => Self::String,
            () => Self::Precise,
        }
    }

    pub(crate) fn schema(self, precision: Option<u32>, scale: i32) -> Schema {
        match self {
            Self::Precise => Schema::new(Kind::Decimal { precision, scale }),
            Self::Double => Schema::new(Kind::Float64),
            Self::String => Schema::new(Kind::String),
        }
    }

    /// Converts a number such as `-12.30`, without an exponent, for a column with this scale.
    pub(crate) fn value(self, text: &str, scale: i32) -> Result<Value, String> {
        let digits = text.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        match self {
            Self::Double => text.parse().map(Value::Float64).map_err(|_| NOT_A_NUMBER.into()),
            Self::String if usize::try_from(scale) == Ok(digits) => Ok(text.into()),
            Self::String => Ok(with_scale(parse_decimal(text)?, scale)?.to_plain_string().as_str().into()),
            Self::Precise => Ok(Value::Decimal(Box::new(with_scale(parse_decimal(text)?, scale)?))),
        }
    }
}

const NOT_A_NUMBER: &str = "is not a decimal number";

/// Reads a number without an exponent. Its scale is the number of digits after the point.
pub(crate) fn parse_decimal(text: &str) -> Result<BigDecimal, String> {
    let (is_negative, unsigned) = text.strip_prefix('-').map_or((false, text), |rest| (true, rest));
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let digits = || whole.bytes().chain(fraction.bytes());
    if digits().next().is_none() || !digits().all(|digit| digit.is_ascii_digit()) {
        return Err(NOT_A_NUMBER.into());
    }
    if unsigned.len() > 18 {
        return text.parse().map_err(|_| NOT_A_NUMBER.into());
    }
    let unscaled = digits().fold(0i64, |number, digit| number * 10 + i64::from(digit - b'0'));
    Ok(BigDecimal::new(if is_negative { -unscaled } else { unscaled }.into(), fraction.len() as i64))
}

fn with_scale(number: BigDecimal, scale: i32) -> Result<BigDecimal, String> {
    if number.fractional_digit_count() == i64::from(scale) {
        return Ok(number);
    }
    let scaled = number.with_scale(scale.into());
    if scaled == number { Ok(scaled) } else { Err(format!("has more than {scale} digits after the point")) }
}

/// `binary.handling.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BinaryMode {
    Bytes,
    Base64,
    Base64UrlSafe,
    Hex,
}

impl BinaryMode {
    pub(super) fn of(settings: &Settings) -> Self {
        let modes = [("base64", Self::Base64), ("base64-url-safe", Self::Base64UrlSafe), ("hex", Self::Hex)];
        let found = modes.into_iter().find(|(name, _)| settings.is("binary.handling.mode", name));
        found.map_or(Self::Bytes, |(_, mode)| mode)
    }

    pub(crate) fn schema(self) -> Schema {
        Schema::new(if self == Self::Bytes { Kind::Bytes } else { Kind::String })
    }

    pub(crate) fn value(self, bytes: Bytes) -> Value {
        let text = match self {
            Self::Bytes => return Value::Bytes(bytes),
            Self::Base64 => STANDARD.encode(bytes),
            Self::Base64UrlSafe => URL_SAFE.encode(bytes),
            Self::Hex => bytes.iter().fold(String::with_capacity(2 * bytes.len()), |mut text, byte| {
                _ = write!(text, "{byte:02x}");
                text
            }),
        };
        Value::String(text.into())
    }
}

/// `time.precision.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeMode {
    Adaptive,
    AdaptiveTimeMicroseconds,
    Connect,
    IsoString,
    Microseconds,
    Nanoseconds,
}

impl TimeMode {
    pub(super) fn of(settings: &Settings) -> Self {
        let modes = [
            ("adaptive_time_microseconds", Self::AdaptiveTimeMicroseconds),
            ("connect", Self::Connect),
            ("isostring", Self::IsoString),
            ("microseconds", Self::Microseconds),
            ("nanoseconds", Self::Nanoseconds),
        ];
        let found = modes.into_iter().find(|(name, _)| settings.is("time.precision.mode", name));
        found.map_or(Self::Adaptive, |(_, mode)| mode)
    }

    pub(crate) fn date(self) -> Temporal {
        match self {
            Self::Connect => Temporal::ConnectDate,
            Self::IsoString => Temporal::IsoDate,
            _ => Temporal::Date,
        }
    }

    /// `precision` is the number of digits after the seconds.
    pub(crate) fn time(self, precision: u8) -> Temporal {
        match self {
            Self::Adaptive if precision <= 3 => Temporal::Time,
            Self::Connect => Temporal::ConnectTime,
            Self::IsoString => Temporal::IsoTime,
            Self::Nanoseconds => Temporal::NanoTime,
            _ => Temporal::MicroTime,
        }
    }

    /// For timestamps without a time zone.
    pub(crate) fn timestamp(self, precision: u8) -> Temporal {
        match self {
            Self::Adaptive | Self::AdaptiveTimeMicroseconds if precision <= 3 => Temporal::Timestamp,
            Self::Connect => Temporal::ConnectTimestamp,
            Self::IsoString => Temporal::IsoTimestamp,
            Self::Nanoseconds => Temporal::NanoTimestamp,
            _ => Temporal::MicroTimestamp,
        }
    }
}

/// A type of dates or times: one of Kafka Connect, or that with the same name in `io.debezium.time`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Temporal {
    Date,
    ConnectDate,
    IsoDate,
    Time,
    MicroTime,
    NanoTime,
    ConnectTime,
    IsoTime,
    Timestamp,
    MicroTimestamp,
    NanoTimestamp,
    ConnectTimestamp,
    IsoTimestamp,
}

impl Temporal {
    pub(crate) fn schema(self) -> Schema {
        let kind = match self {
            Self::ConnectDate => return Schema::new(Kind::Date),
            Self::ConnectTime => return Schema::new(Kind::Time),
            Self::ConnectTimestamp => return Schema::new(Kind::Timestamp),
            Self::Date | Self::Time => Kind::Int32,
            Self::IsoDate | Self::IsoTime | Self::IsoTimestamp => Kind::String,
            _ => Kind::Int64,
        };
        named(kind, &format!("io.debezium.time.{self:?}"))
    }

    /// Converts days since the epoch for a date, and else microseconds since midnight or the epoch.
    pub(crate) fn value(self, amount: i64) -> Result<Value, String> {
        let narrow = |number: i64| i32::try_from(number).ok();
        let millis = amount.div_euclid(1000);
        let value = match self {
            Self::Date => narrow(amount).map(Value::Int32),
            Self::ConnectDate => narrow(amount).map(Value::Date),
            Self::IsoDate => narrow(amount).map(|days| {
                let mut text = String::new();
                Civil::from_days(days).write(&mut text);
                Value::String((text + "Z").into())
            }),
            Self::Time => narrow(millis).map(Value::Int32),
            Self::ConnectTime => (0..=DAY_MICROS).contains(&amount).then_some(Value::Time(millis as i32)),
            Self::IsoTime => {
                (0..=DAY_MICROS).contains(&amount).then(|| Value::String(iso_time(amount).into()))
            }
            Self::Timestamp => Some(Value::Int64(millis)),
            Self::MicroTime | Self::MicroTimestamp => Some(Value::Int64(amount)),
            Self::NanoTime | Self::NanoTimestamp => amount.checked_mul(1000).map(Value::Int64),
            Self::ConnectTimestamp => Some(Value::Timestamp(millis)),
            Self::IsoTimestamp => Some(Value::String(iso_instant(amount, Fraction::Shortest).into())),
        };
        value.ok_or_else(|| "is out of the range of the type that time.precision.mode chooses".into())
    }
}
