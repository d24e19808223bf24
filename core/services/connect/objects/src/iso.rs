//! The forms of ISO 8601 that Joda-Time's `dateTimeParser` reads. A time without an offset is in UTC.

use jiff::civil::{Date, ISOWeekDate, Weekday, date};

const EPOCH: Date = date(1970, 1, 1);

/// Milliseconds since the epoch.
pub(crate) fn parse(text: &str) -> Option<i64> {
    if let Ok(instant) = text.parse::<jiff::Timestamp>() {
        return Some(instant.as_millisecond());
    }

    let (day, rest) = text.split_once(['T', 't']).unwrap_or((text, ""));
    let (time, offset) = rest.split_at(rest.find(['Z', 'z', '+', '-']).unwrap_or(rest.len()));
    let day = if day.is_empty() && !time.is_empty() { EPOCH } else { parse_date(day)? };
    let time = if time.is_empty() { 0 } else { parse_time(time)? };
    Some(day.duration_since(EPOCH).as_secs() * 1_000 + time - parse_offset(offset)?)
}

fn parse_date(text: &str) -> Option<Date> {
    let mut parts = text.splitn(3, '-');
    let (year, second, third) = (parts.next()?.parse().ok()?, parts.next().unwrap_or("1"), parts.next());
    let day = third.unwrap_or("1").parse().ok()?;
    match second.strip_prefix(['W', 'w']) {
        Some(week) => Some(
            ISOWeekDate::new(year, week.parse().ok()?, Weekday::from_monday_one_offset(day).ok()?)
                .ok()?
                .date(),
        ),
        None if second.len() == 3 && third.is_none() => {
            EPOCH.with().year(year).day_of_year(second.parse().ok()?).build().ok()
        }
        None => Date::new(year, second.parse().ok()?, day).ok(),
    }
}

/// The last part may have a fraction, whichever it is.
fn parse_time(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    let (mut millis, mut last_unit) = (0, 0);
    for (part, (unit, limit)) in whole.splitn(3, ':').zip([(3_600_000, 24), (60_000, 60), (1_000, 60)]) {
        millis += unit * i64::from(part.parse::<u8>().ok().filter(|count| *count < limit)?);
        last_unit = unit;
    }
    Some(
        millis
            + last_unit * i64::from(fraction.parse::<u32>().ok()?)
                / 10_i64.checked_pow(fraction.len().try_into().ok()?)?,
    )
}

fn parse_offset(text: &str) -> Option<i64> {
    if matches!(text, "" | "Z" | "z") {
        return Some(0);
    }
    let zone = jiff::fmt::temporal::DateTimeParser::new().parse_time_zone(text).ok()?;
    Some(i64::from(zone.to_fixed_offset().ok()?.seconds()) * 1_000)
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_form_of_a_date_and_a_time_is_read() {
        for (text, expected) in [
            ("2024-01-02T12:00:00", "2024-01-02T12:00:00Z"),
            ("2024-1-2T3:04:05,123456", "2024-01-02T03:04:05.123Z"),
            ("2024", "2024-01-01T00:00:00Z"),
            ("2024-02", "2024-02-01T00:00:00Z"),
            ("2024-060T12.5", "2024-02-29T12:30:00Z"),
            ("2025-W01-2T01:30.5+0100", "2024-12-31T00:30:30Z"),
            ("2024-01-02T-02", "2024-01-02T02:00:00Z"),
            ("T01Z", "1970-01-01T01:00:00Z"),
        ] {
            assert_eq!(
                super::parse(text),
                Some(expected.parse::<jiff::Timestamp>().unwrap().as_millisecond()),
                "{text}"
            );
        }
        for text in ["", "T", "2024-02-30", "2024-01-02T24", "2024-01-02T1:2:3:4", "1704196800000", "today"] {
            assert_eq!(super::parse(text), None, "{text}");
        }
    }
}
