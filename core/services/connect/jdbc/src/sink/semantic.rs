//! Debezium's semantic types, which are names of schemas.

use klamm_connect_api::{Schema, Value};

use crate::time::{DAY_NANOS, MILLI_NANOS};

/// What Debezium sends for PostgreSQL's infinite timestamps, in each unit.
const INFINITY: i64 = 9_223_372_036_825_200_000;
const NEGATIVE_INFINITY: i64 = -9_223_372_036_832_400_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Semantic {
    None,
    Date,
    /// With the nanoseconds per unit, as the next.
    Time(i128),
    Timestamp(i128),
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
            (_, Value::Date(days)) => Moment::Day(i128::from(*days) * DAY_NANOS),
            (_, Value::Time(millis)) => Moment::Time(i128::from(*millis) * MILLI_NANOS),
            (_, Value::Timestamp(INFINITY)) | (Self::Timestamp(_), Value::Int64(INFINITY)) => {
                Moment::Infinity("infinity")
            }
            (_, Value::Timestamp(NEGATIVE_INFINITY))
            | (Self::Timestamp(_), Value::Int64(NEGATIVE_INFINITY)) => Moment::Infinity("-infinity"),
            (_, Value::Timestamp(millis)) => Moment::Instant(i128::from(*millis) * MILLI_NANOS),
            (Self::Date, _) => Moment::Day(i128::from(value.as_i64()?) * DAY_NANOS),
            (Self::Time(unit), _) => Moment::Time(i128::from(value.as_i64()?) * unit),
            (Self::Timestamp(unit), _) => Moment::Local(i128::from(value.as_i64()?) * unit),
            _ => return None,
        })
    }
}
