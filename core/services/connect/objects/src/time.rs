//! The time of a record, and its text in the name of an object.

use jiff::tz::TimeZone;
use klamm_connect_api::{Data, Error, Record, Schema, Value};
use klamm_connect_transforms::java::DateFormat;

const DAY_MS: i64 = 86_400_000;
/// The letters that have the same meaning for Joda-Time, which Confluent's connector uses, and for `DateFormat`.
const LETTERS: &str = "yMdDHhkKmsSaE";

/// Where the time of a record comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Wall,
    Record,
    /// A field of the value. Dots separate the names of nested fields.
    Field(String),
}

impl Clock {
    /// Milliseconds since the epoch.
    pub(crate) fn read(&self, record: &Record, wall_ms: i64) -> Result<i64, Error> {
        let path = match self {
            Self::Wall => return Ok(wall_ms),
            Self::Record => {
                return record.timestamp.ok_or_else(|| Error::data("The record has no timestamp"));
            }
            Self::Field(path) => path,
        };
        let millis = match field(&record.value, path) {
            None => {
                return Err(Error::data(format!(
                    "The value has no field {path}, which timestamp.field names"
                )));
            }
            Some(Value::Timestamp(millis)) => Some(*millis),
            Some(Value::Date(days)) => Some(i64::from(*days) * DAY_MS),
            Some(Value::String(text)) => crate::iso::parse(text),
            Some(Value::Float64(millis)) if millis.is_finite() => Some(*millis as i64),
            Some(other) => other.as_i64(),
        };
        millis.ok_or_else(|| {
            Error::data(format!(
                "The field {path} is not a timestamp, a number of milliseconds, or an ISO 8601 time"
            ))
        })
    }
}

/// A field of a struct or a map. If no field has the whole name, its dots lead into nested fields.
pub(crate) fn field<'a>(data: &'a Data, path: &str) -> Option<&'a Value> {
    let root = (data.schema.as_ref(), &data.value);
    member(root, path).or_else(|| path.split('.').try_fold(root, member)).map(|(_, value)| value)
}

type Typed<'a> = (Option<&'a Schema>, &'a Value);

fn member<'a>((schema, value): Typed<'a>, name: &str) -> Option<Typed<'a>> {
    match value {
        Value::Struct(values) => {
            let position = schema?.position(name)?;
            Some((Some(&schema?.fields()[position].schema), values.get(position)?))
        }
        Value::Map(entries) => {
            entries.iter().find(|(key, _)| key.as_str() == Some(name)).map(|(_, value)| (None, value))
        }
        _ => None,
    }
}

/// A time zone of the IANA database, or an offset such as `+02:00`.
pub(crate) fn zone(name: &str) -> Result<TimeZone, String> {
    let offset = || jiff::fmt::temporal::DateTimeParser::new().parse_time_zone(name);
    let zone = if name == "Z" { Ok(TimeZone::UTC) } else { TimeZone::get(name).or_else(|_| offset()) };
    zone.map_err(|_| "Expected a time zone such as UTC, Europe/Berlin or +02:00".into())
}

/// The local time, in milliseconds since the local 1970-01-01. `None` beyond the year 9999.
fn local_ms(zone: &TimeZone, millis: i64) -> Option<i64> {
    let offset = zone.to_offset(jiff::Timestamp::from_millisecond(millis).ok()?);
    Some(millis + i64::from(offset.seconds()) * 1_000)
}

/// Times that repeat at an interval, from each midnight.
#[derive(Clone, Debug)]
pub(crate) struct Schedule {
    pub(crate) interval_ms: i64,
    pub(crate) zone: TimeZone,
}

impl Schedule {
    /// The positive time until the next of them.
    pub(crate) fn wait_ms(&self, wall_ms: i64) -> i64 {
        let since_midnight = local_ms(&self.zone, wall_ms).unwrap_or(wall_ms).rem_euclid(DAY_MS);
        (self.interval_ms - since_midnight % self.interval_ms).min(DAY_MS - since_midnight)
    }
}

/// Formats the start of the period that contains a time.
#[derive(Clone, Debug)]
pub(crate) struct PeriodFormat {
    format: DateFormat,
    period_ms: i64,
    zone: TimeZone,
    /// The last period, with its text.
    latest: Option<(i64, String)>,
}

impl PeriodFormat {
    /// `pattern` has the syntax of Joda-Time.
    pub(crate) fn new(pattern: &str, period_ms: i64, zone: TimeZone) -> Result<Self, String> {
        let (mut translated, mut is_quoted) = (String::new(), false);
        for letter in pattern.chars() {
            is_quoted ^= letter == '\'';
            // For `DateFormat`, Y is the year of the week.
            let letter = if letter == 'Y' && !is_quoted { 'y' } else { letter };
            if !is_quoted && letter.is_ascii_alphabetic() && !LETTERS.contains(letter) {
                return Err(format!(
                    "The letter {letter} is not supported. Put literal text in single quotes"
                ));
            }
            translated.push(letter);
        }
        let format = DateFormat::new(&translated).map_err(|error| error.to_string())?;
        Ok(Self { format, period_ms, zone, latest: None })
    }

    /// Whether the text has names of months, days or halves of the day, which are always English.
    pub(crate) fn has_names(pattern: &str) -> bool {
        pattern.split('\'').step_by(2).any(|letters| letters.contains(['E', 'a']) || letters.contains("MMM"))
    }

    pub(crate) fn format(&mut self, millis: i64) -> Result<&str, Error> {
        let local = local_ms(&self.zone, millis).ok_or_else(|| {
            Error::data(format!("The time {millis} is out of range. It must be in milliseconds since 1970"))
        })?;
        let start = local - local.rem_euclid(self.period_ms);
        self.latest.take_if(|(latest, _)| *latest != start);
        Ok(&self.latest.get_or_insert_with(|| (start, self.format.format(start))).1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2024-12-30T23:45:00Z, which is in the first week of 2025.
    const TIME: i64 = 1_735_602_300_000;

    #[test]
    fn a_period_starts_in_local_time() {
        let format = |pattern, period_ms, name| {
            PeriodFormat::new(pattern, period_ms, zone(name).unwrap())
                .unwrap()
                .format(TIME)
                .unwrap()
                .to_owned()
        };
        assert_eq!(format("'Year'=YYYY/MM/dd/HH-mm", 1_800_000, "UTC"), "Year=2024/12/30/23-30");
        assert_eq!(format("YYYY-MM-dd HH", DAY_MS, "Europe/Berlin"), "2024-12-31 00");
        assert_eq!(format("dd HH:mm", 3_600_000, "+05:30"), "31 05:00");
        assert!(PeriodFormat::new("xxxx-ww", 1, TimeZone::UTC).is_err());
        assert!(PeriodFormat::new("yyyy", 1, TimeZone::UTC).unwrap().format(i64::MAX).is_err());
        assert!(zone("Mars/Olympus").is_err());
    }

    #[test]
    fn a_schedule_restarts_at_midnight() {
        let wait = |interval_ms, name| Schedule { interval_ms, zone: zone(name).unwrap() }.wait_ms(TIME);
        assert_eq!(wait(600_000, "UTC"), 300_000);
        assert_eq!(wait(900_000, "UTC"), 900_000);
        assert_eq!(wait(7 * 3_600_000, "UTC"), 900_000);
        assert_eq!(wait(7 * 3_600_000, "Europe/Berlin"), 6 * 3_600_000 + 900_000);
    }
}
