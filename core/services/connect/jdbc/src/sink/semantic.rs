//! Debezium's semantic types, which are names of schemas.

use klamm_connect_api::{Schema, Value};

use crate::time::{self, DAY_NANOS, MILLI_NANOS};

/// What Debezium sends for PostgreSQL's infinite timestamps, in each unit.
const INFINITY: i64 = 9_223_372_036_825_200_000;
const NEGATIVE_INFINITY: i64 = -9_223_372_036_832_400_000;
const INFINITE_DATE: i32 = 2_146_033_979;
const NEGATIVE_INFINITE_DATE: i32 = -2_147_472_691;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Semantic {
    None,
    Date,
    /// With the nanoseconds per unit, as the next.
    Time(i128),
    Timestamp(i128),
    /// Text with a `Z` that stands for no zone, as the next.
    IsoDate,
    IsoTimestamp,
    MicroDuration,
    VariableScaleDecimal,
    Bits,
    Json,
}

/// A temporal value, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    Day(i128),
    /// Since midnight.
    Time(i128),
    /// A wall-clock time.
    Local(i128),
    Instant(i128),
    Infinity(&'static str),
}

/// The name of a schema after `io.debezium.`.
pub(super) fn debezium_name(schema: &Schema) -> Option<&str> {
    schema.name()?.strip_prefix("io.debezium.")
}

impl Semantic {
    pub(super) fn of(schema: Option<&Schema>) -> Self {
        match schema.and_then(debezium_name).unwrap_or_default() {
            "time.Date" => Self::Date,
            "time.Time" => Self::Time(MILLI_NANOS),
            "time.MicroTime" => Self::Time(1_000),
            "time.NanoTime" => Self::Time(1),
            "time.Timestamp" => Self::Timestamp(MILLI_NANOS),
            "time.MicroTimestamp" => Self::Timestamp(1_000),
            "time.NanoTimestamp" => Self::Timestamp(1),
            "time.IsoDate" => Self::IsoDate,
            "time.IsoTimestamp" => Self::IsoTimestamp,
            "time.MicroDuration" => Self::MicroDuration,
            "data.VariableScaleDecimal" => Self::VariableScaleDecimal,
            "data.Bits" => Self::Bits,
            "data.Json" => Self::Json,
            _ => Self::None,
        }
    }

    /// The value as a time, if its kind or this semantic type makes it one.
    pub(super) fn moment(self, value: &Value) -> Option<Moment> {
        Some(match (self, value) {
            (_, Value::Date(days)) => day((*days).into()),
            (Self::IsoDate, Value::String(text)) => {
                day(time::parse_instant(&text.replace('Z', "T00:00Z"))? / DAY_NANOS)
            }
            (Self::IsoTimestamp, Value::String(text)) => Moment::Local(time::parse_instant(text)?),
            (_, Value::Time(millis)) => Moment::Time(i128::from(*millis) * MILLI_NANOS),
            (_, Value::Timestamp(INFINITY)) | (Self::Timestamp(_), Value::Int64(INFINITY | i64::MAX)) => {
                Moment::Infinity("infinity")
            }
            (_, Value::Timestamp(NEGATIVE_INFINITY))
            | (Self::Timestamp(_), Value::Int64(NEGATIVE_INFINITY | i64::MIN)) => {
                Moment::Infinity("-infinity")
            }
            (_, Value::Timestamp(millis)) => Moment::Instant(i128::from(*millis) * MILLI_NANOS),
            (Self::Date, _) => day(value.as_i64()?.into()),
            (Self::Time(unit), _) => Moment::Time(i128::from(value.as_i64()?) * unit),
            (Self::Timestamp(unit), _) => Moment::Local(i128::from(value.as_i64()?) * unit),
            _ => return None,
        })
    }
}

fn day(days: i128) -> Moment {
    match days.try_into() {
        Ok(INFINITE_DATE) => Moment::Infinity("infinity"),
        Ok(NEGATIVE_INFINITE_DATE) => Moment::Infinity("-infinity"),
        _ => Moment::Day(days * DAY_NANOS),
    }
}
