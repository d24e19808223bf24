//! Timestamps from a column.

use klamm_schema::Value;
use klamm_sql_functions::{DateTimePattern, Zone};
use klamm_sql_syntax::{SqlError, SqlType};
use klamm_streams_core::{ErrorKind, Record, TimestampExtractor};

use super::{Key, Row};
use crate::catalog::{Role, Source};

/// Reads the `TIMESTAMP` column of a stream or table.
#[derive(Clone, Debug)]
pub(crate) struct TimestampRule {
    name: String,
    is_key: bool,
    index: usize,
    pattern: Option<(DateTimePattern, Zone)>,
}

impl TimestampRule {
    /// `None` if the source has no such column.
    pub(crate) fn of(source: &Source) -> Result<Option<Self>, SqlError> {
        let Some(timestamp) = &source.timestamp else { return Ok(None) };
        let name = timestamp.column.clone();
        let column = source.column(&name).ok_or_else(|| {
            SqlError::new(format!("The TIMESTAMP column {name} does not exist"))
                .suggest(&name, source.columns.iter().map(|column| &column.name))
        })?;
        let invalid = |reason: &str| Err(SqlError::new(format!("The TIMESTAMP column {name} {reason}")));
        let pattern = match (&column.ty, &timestamp.format) {
            (SqlType::BigInt | SqlType::Timestamp, None) => None,
            (SqlType::String, Some(format)) => Some((Self::pattern(format)?, Zone::utc())),
            (SqlType::String, None) => return invalid("is a STRING, so it needs a TIMESTAMP_FORMAT"),
            (SqlType::BigInt | SqlType::Timestamp, Some(_)) => {
                return invalid("is not a STRING, so it cannot have a TIMESTAMP_FORMAT");
            }
            _ => return invalid("must be a BIGINT, a TIMESTAMP or a STRING"),
        };
        let peers = source.columns.iter().filter(|other| other.role == column.role);
        let index = peers.take_while(|other| other.name != name).count();
        Ok(Some(Self { name, is_key: column.role == Role::Key, index, pattern }))
    }

    pub(crate) fn pattern(format: &str) -> Result<DateTimePattern, SqlError> {
        DateTimePattern::new(format)
            .map_err(|reason| SqlError::new(format!("Invalid TIMESTAMP_FORMAT: {reason}")))
    }

    /// The timestamp, which is not negative.
    pub(super) fn extract(&self, record: &Record<Key, Row>) -> Result<i64, String> {
        let values =
            if self.is_key { record.key.as_ref().map(|key| &key.values) } else { record.value.as_ref() };
        let timestamp = match (values.and_then(|values| values.get(self.index)), &self.pattern) {
            (Some(Value::Int64(millis) | Value::Timestamp(millis)), _) => Ok(*millis),
            (Some(Value::String(text)), Some((pattern, zone))) => pattern.parse_timestamp(text, zone),
            _ => Err("it is NULL".to_owned()),
        };
        let timestamp = timestamp
            .and_then(|millis| if millis < 0 { Err("it is negative".to_owned()) } else { Ok(millis) });
        timestamp
            .map_err(|reason| format!("cannot take the timestamp from the column {}: {reason}", self.name))
    }
}

/// The extractor of a source. A record with an invalid timestamp is reported and skipped, or else stops the query.
pub(super) fn extractor(rule: Option<TimestampRule>, stops: bool) -> TimestampExtractor<Key, Row> {
    TimestampExtractor::fallible(move |record, _| {
        let timestamp = match &rule {
            Some(rule) => rule.extract(record),
            None if record.timestamp < 0 => {
                Err(format!("the record has the invalid timestamp {}", record.timestamp))
            }
            None => Ok(record.timestamp),
        };
        timestamp.map_err(if stops { ErrorKind::Fatal } else { ErrorKind::Processing })
    })
}
