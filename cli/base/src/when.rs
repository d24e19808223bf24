//! Points in time as people write them.

use std::time::{SystemTime, UNIX_EPOCH};

const DAY_MS: i64 = 86_400_000;

/// Milliseconds since the epoch.
pub fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(now.as_millis()).unwrap_or(i64::MAX)
}

/// Reads a point in time: milliseconds since the epoch, `2026-01-31T12:00:00.000Z` (with or without time, fraction
/// and zone; without zone it is UTC), or how long ago: `90s`, `10m`, `2h`, `1d`.
///
/// # Errors
/// A sentence that shows the forms.
pub fn parse_time(text: &str) -> Result<i64, String> {
    let wrong = || {
        format!(
            "invalid time `{text}`; expected 1700000000000, 2026-01-31T12:00:00Z (or an offset like \
                 +01:00), or an age like 90s, 10m, 2h, 1d"
        )
    };
    if let Ok(ms) = text.parse::<i64>() {
        return Ok(ms);
    }
    if let Some(age) = parse_age(text) {
        return Ok(now_ms() - age);
    }
    parse_iso(text).ok_or_else(wrong)
}

fn parse_age(text: &str) -> Option<i64> {
    let unit = text.chars().last()?;
    let scale = match unit {
        's' => 1_000,
        'm' => 60_000,
        'h' => 3_600_000,
        'd' => DAY_MS,
        _ => return None,
    };
    text[..text.len() - unit.len_utf8()].parse::<u32>().ok().and_then(|n| i64::from(n).checked_mul(scale))
}

fn parse_iso(text: &str) -> Option<i64> {
    let (date, time) = text.split_once(['T', 't', ' ']).unwrap_or((text, ""));
    let parts: Vec<&str> = date.split('-').collect();
    let [year, month, day] = parts[..] else { return None };
    // Two digits could be any century.
    let (year, month, day) = (number(year).filter(|_| year.len() == 4)?, number(month)?, number(day)?);
    if !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    // A day that does not exist, such as 30 February, would be another one.
    let days = days_from_civil(year, month, day);
    if civil_from_days(days) != (year, month, day) {
        return None;
    }
    let (time, offset_ms) = split_zone(time.trim())?;
    Some(days * DAY_MS + parse_clock(time)? - offset_ms)
}

/// Digits and nothing else, not even a sign.
fn number(text: &str) -> Option<i64> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_number)
}

/// The clock without its zone, and how far the zone is ahead of UTC. Letters are only understood where they mean UTC: others
/// mean several zones, or another one in summer.
fn split_zone(time: &str) -> Option<(&str, i64)> {
    let is_letter = |letter: char| letter.is_ascii_alphabetic();
    let clock = time.trim_end_matches(is_letter);
    if clock.len() < time.len() {
        let is_utc = ["z", "utc", "gmt"].contains(&&*time[clock.len()..].to_lowercase());
        return is_utc.then(|| (clock.trim_end(), 0));
    }
    let Some(at) = time.rfind(['+', '-']) else { return Some((time, 0)) };
    let digits = time[at + 1..].replace(':', "");
    let (hours, minutes) = match digits.len() {
        2 => (number(&digits)?, 0),
        4 => (number(&digits[..2])?, number(&digits[2..])?),
        _ => return None,
    };
    if hours > 18 || minutes > 59 {
        return None;
    }
    let ahead = (hours * 60 + minutes) * 60_000;
    Some((time[..at].trim_end(), if time[at..].starts_with('-') { -ahead } else { ahead }))
}

fn parse_clock(time: &str) -> Option<i64> {
    if time.is_empty() {
        return Some(0);
    }
    let (clock, fraction) = time.split_once(['.', ',']).unwrap_or((time, "0"));
    let parts: Vec<i64> = clock.split(':').map(number).collect::<Option<_>>()?;
    let (hours, minutes, seconds) = match parts[..] {
        [hours, minutes] => (hours, minutes, 0),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        _ => return None,
    };
    number(fraction)?;
    let digits: String = fraction.chars().chain("000".chars()).take(3).collect();
    let in_range = hours < 24 && minutes < 60 && seconds < 61;
    in_range.then_some(((hours * 60 + minutes) * 60 + seconds) * 1_000 + number(&digits)?)
}

/// Days since 1 January 1970 in the Gregorian calendar.
///
/// Source: Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms".
fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let era = year.div_euclid(400);
    let year_of_era = year.rem_euclid(400);
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year - 719_468
}

/// Year, month and day; the inverse of `days_from_civil`.
fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let days = days + 719_468;
    let era = days.div_euclid(146_097);
    let day_of_era = days.rem_euclid(146_097);
    let year_of_era = (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * shifted + 2) / 5 + 1;
    let month = if shifted < 10 { shifted + 3 } else { shifted - 9 };
    (year_of_era + era * 400 + i64::from(month <= 2), month, day)
}

/// The time in UTC, as `2026-01-31T12:00:00.000Z`; `-` for a negative one, which means that there is none.
pub fn show_time(ms: i64) -> String {
    if ms < 0 {
        return "-".into();
    }
    let (year, month, day) = civil_from_days(ms.div_euclid(DAY_MS));
    let rest = ms.rem_euclid(DAY_MS);
    let (hours, minutes) = (rest / 3_600_000, rest / 60_000 % 60);
    let (seconds, millis) = (rest / 1_000 % 60, rest % 1_000);
    format!("{year:04}-{month:02}-{day:02}T{hours:02}:{minutes:02}:{seconds:02}.{millis:03}Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what is shown can be read again, over leap years and centuries.
    #[test]
    fn times_survive_the_round_trip() {
        for ms in [0, 951_782_400_000, 1_709_164_800_123, 4_102_444_799_999, 1_700_000_000_000] {
            assert_eq!(parse_time(&show_time(ms)), Ok(ms), "{}", show_time(ms));
        }
        assert_eq!(show_time(1_709_164_800_000), "2024-02-29T00:00:00.000Z");
    }

    /// Goal: the usual spellings mean the same moment; nonsense is refused.
    #[test]
    fn times_are_read_as_people_write_them() {
        for text in ["2024-02-29", "2024-02-29T00:00", "2024-02-29 00:00:00", "2024-02-29T01:00:00+01:00"] {
            assert_eq!(parse_time(text), Ok(1_709_164_800_000), "{text}");
        }
        let hour_ago = parse_time("1h").unwrap();
        assert!((now_ms() - 3_600_000 - hour_ago).abs() < 5_000);
        for text in ["2024-02-29 00:00 UTC", "2024-02-29T00:00:00,0Z", "2024-02-28T19:00-05:00"] {
            assert_eq!(parse_time(text), Ok(1_709_164_800_000), "{text}");
        }
        let of_no_time =
            ["", "yesterday", "12:00", "5x", "2024-02-29T12:00:00.000CET", "2024-02-29T12:00 EST"];
        let that_do_not_exist = ["2024-13-01", "2024-02-30", "2023-02-29", "2024-04-31", "2024-02-29T25:00"];
        for text in of_no_time.into_iter().chain(that_do_not_exist).chain(["24-02-29", "2024-02-+9"]) {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }
}
