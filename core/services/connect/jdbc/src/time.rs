//! Dates and times in the text formats of the servers.

use jiff::civil::{Date, DateTime, date};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

pub(crate) const DAY_NANOS: i128 = 86_400_000_000_000;
pub(crate) const MILLI_NANOS: i128 = 1_000_000;
pub(crate) const SECOND_NANOS: i128 = 1_000_000_000;

/// The calendar repeats after this many years, which extends it beyond the years of `jiff`.
const CYCLE_YEARS: i128 = 400;
const CYCLE_NANOS: i128 = 146_097 * DAY_NANOS;
/// PostgreSQL's limit.
const YEAR_MAX: i128 = 5_874_897;

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);

/// The time zone of columns that have none. All values are nanoseconds since 1970.
#[derive(Clone, Debug)]
pub(crate) struct Zone(Option<TimeZone>);

impl Zone {
    pub(crate) const UTC: Self = Self(None);

    /// Takes Java's forms: `Europe/Berlin`, `Z`, `+02:00`, `UTC+2`.
    pub(crate) fn parse(name: &str) -> Result<Self, String> {
        let rest = name.strip_prefix("UTC").or_else(|| name.strip_prefix("GMT")).unwrap_or(name);
        if rest.is_empty() || rest == "Z" {
            return Ok(Self::UTC);
        }
        let zone = fixed_offset(rest).map(TimeZone::fixed).or_else(|| TimeZone::get(name).ok());
        zone.map(|zone| Self(Some(zone)))
            .ok_or_else(|| "Not a time zone, such as UTC or Europe/Berlin".into())
    }

    pub(crate) fn is_utc(&self) -> bool {
        self.0.is_none()
    }

    /// The wall-clock time at an instant.
    pub(crate) fn local(&self, instant: i128) -> Option<i128> {
        let Some(zone) = &self.0 else { return Some(instant) };
        let offset =
            zone.to_offset(Timestamp::from_second(instant.div_euclid(SECOND_NANOS).try_into().ok()?).ok()?);
        Some(instant + i128::from(offset.seconds()) * SECOND_NANOS)
    }

    /// The instant of a wall-clock time. An hour that is repeated counts as its first occurrence.
    pub(crate) fn instant(&self, local: i128) -> Option<i128> {
        let Some(zone) = &self.0 else { return Some(local) };
        Some(zone.to_timestamp(civil(local)?).ok()?.as_nanosecond())
    }
}

/// `2024-02-29`. Like the other formats, it covers the years of PostgreSQL.
pub(crate) fn format_date(local: i128) -> Option<String> {
    let (day, era) = day_and_era(local)?;
    Some(day + era)
}

/// `2024-02-29 13:00:00.5`, followed by `zone`.
pub(crate) fn format_timestamp(local: i128, zone: &str) -> Option<String> {
    let (day, era) = day_and_era(local)?;
    Some(format!("{day} {}{zone}{era}", format_time(local.rem_euclid(DAY_NANOS))))
}

/// `13:00:00.5`. MySQL also has negative times, and more than 24 hours.
pub(crate) fn format_time(nanos: i128) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let (seconds, fraction) = (nanos.abs() / SECOND_NANOS, nanos.abs() % SECOND_NANOS);
    let (hours, minutes, seconds) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    let mut text = format!("{sign}{hours:02}:{minutes:02}:{seconds:02}.{fraction:09}");
    let length = text.trim_end_matches('0').trim_end_matches('.').len();
    text.truncate(length);
    text
}

/// A date or a timestamp of a session in UTC, as a wall-clock time.
pub(crate) fn parse_timestamp(text: &str) -> Option<i128> {
    let (text, is_before_christ) = text.strip_suffix(" BC").map_or((text, false), |text| (text, true));
    let (day, time) = text.split_once(' ').unwrap_or((text, "00:00:00"));
    let mut parts = day.splitn(3, '-');
    let year: i16 = parts.next()?.parse().ok().filter(|year| *year >= 0)?;
    let year = if is_before_christ { 1 - year } else { year };
    let day = Date::new(year, parts.next()?.parse().ok()?, parts.next()?.parse().ok()?).ok()?;
    Some(
        day.at(0, 0, 0, 0).duration_since(EPOCH).as_nanos()
            + parse_time(time.strip_suffix("+00").unwrap_or(time))?,
    )
}

/// A time of day.
pub(crate) fn parse_time(text: &str) -> Option<i128> {
    let time: jiff::civil::Time = text.parse().ok()?;
    Some(time.duration_since(jiff::civil::Time::midnight()).as_nanos())
}

/// A timestamp of ISO 8601 with an offset, as an instant.
pub(crate) fn parse_instant(text: &str) -> Option<i128> {
    let shifted = || {
        let (year, rest) = text.split_at(text.get(1..)?.find('-')? + 1);
        let year = i128::from(year.parse::<i32>().ok().filter(|_| year.len() >= 4)?) - 2_000;
        let near: Timestamp = format!("{}{rest}", 2_000 + year.rem_euclid(CYCLE_YEARS)).parse().ok()?;
        Some(near.as_nanosecond() + year.div_euclid(CYCLE_YEARS) * CYCLE_NANOS)
    };
    text.parse().ok().map(Timestamp::as_nanosecond).or_else(shifted)
}

fn civil(local: i128) -> Option<DateTime> {
    let seconds = local.div_euclid(SECOND_NANOS).try_into().ok()?;
    EPOCH.checked_add(SignedDuration::new(seconds, local.rem_euclid(SECOND_NANOS) as i32)).ok()
}

fn day_and_era(local: i128) -> Option<(String, &'static str)> {
    let day = civil(local.rem_euclid(CYCLE_NANOS))?;
    let year = Some(i128::from(day.year()) + local.div_euclid(CYCLE_NANOS) * CYCLE_YEARS)
        .filter(|year| year.abs() <= YEAR_MAX)?;
    let (year, era) = if year > 0 { (year, "") } else { (1 - year, " BC") };
    Some((format!("{year:04}-{:02}-{:02}", day.month(), day.day()), era))
}

fn fixed_offset(text: &str) -> Option<Offset> {
    let (sign, rest) =
        text.strip_prefix('+').map(|rest| (1, rest)).or(text.strip_prefix('-').map(|rest| (-1, rest)))?;
    let (hours, minutes) = rest.split_once(':').unwrap_or((rest, "0"));
    let (hours, minutes): (u8, u8) =
        (hours.parse().ok()?, minutes.parse().ok().filter(|minutes| *minutes < 60)?);
    Offset::from_seconds(sign * (i32::from(hours) * 3600 + i32::from(minutes) * 60)).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn times_have_the_formats_of_the_servers() {
        assert_eq!(format_timestamp(-1_000, "+00").unwrap(), "1969-12-31 23:59:59.999999+00");
        assert_eq!(format_date(-719_163 * DAY_NANOS).unwrap(), "0001-12-31 BC");
        assert_eq!(format_time(-100 * 3600 * SECOND_NANOS), "-100:00:00");
        assert_eq!(format_date(i128::from(i64::MAX) * MILLI_NANOS), None);
        for text in ["infinity", "0000-00-00 00:00:00", "12000-01-01", "2023-02-29"] {
            assert_eq!(parse_timestamp(text), None, "{text}");
        }
    }

    #[test]
    fn a_zone_converts_in_both_directions() {
        let summer = parse_timestamp("2024-07-01 12:00:00").unwrap();
        for (name, hours) in [("Europe/Berlin", 2), ("UTC-3", -3), ("+02:00", 2), ("Z", 0)] {
            let (zone, local) = (Zone::parse(name).unwrap(), summer + hours * 3600 * SECOND_NANOS);
            assert_eq!((zone.local(summer), zone.instant(local)), (Some(local), Some(summer)), "{name}");
        }
        assert!(Zone::parse("Mars/Olympus").is_err());
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_formatted_timestamp_is_read_back(micros in -200_000_000_000_000_000_i64..200_000_000_000_000_000) {
            let nanos = i128::from(micros) * 1_000;
            prop_assert_eq!(parse_timestamp(&format_timestamp(nanos, "+00").unwrap()), Some(nanos));
        }
    }
}
