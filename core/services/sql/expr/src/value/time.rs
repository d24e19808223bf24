//! DATE, TIME and TIMESTAMP as text, in UTC.

use jiff::SignedDuration;
use jiff::civil::Date;

pub(crate) const DAY_MS: i64 = 86_400_000;
const EPOCH: Date = Date::constant(1970, 1, 1);

/// `yyyy-MM-dd`.
pub fn date_text(days: i32) -> String {
    day_text(days.into())
}

/// `HH:mm:ss`, without the seconds if they are zero.
pub fn time_text(millis: i32) -> String {
    let (hour, minute, second, _) = clock(millis.into());
    if second == 0 { format!("{hour:02}:{minute:02}") } else { format!("{hour:02}:{minute:02}:{second:02}") }
}

/// `yyyy-MM-dd'T'HH:mm:ss.SSS`.
pub fn timestamp_text(millis: i64) -> String {
    let (hour, minute, second, fraction) = clock(millis);
    format!("{}T{hour:02}:{minute:02}:{second:02}.{fraction:03}", day_text(millis.div_euclid(DAY_MS)))
}

/// The days since 1970 for `yyyy[-MM[-dd]]`.
pub fn parse_date(text: &str) -> Option<i32> {
    let mut parts = text.splitn(3, '-');
    let year = number(parts.next()?, 4)?;
    let mut next = || parts.next().map_or(Some(1), |part| number(part, 2));
    let date = Date::new(year as i16, next()? as i8, next()? as i8).ok()?;
    Some((date.duration_since(EPOCH).as_hours() / 24) as i32)
}

/// The milliseconds since midnight for `HH[:mm[:ss[.SSS]]]`.
pub fn parse_time(text: &str) -> Option<i32> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut parts = whole.splitn(3, ':');
    let mut next = |limit| parts.next().map_or(Some(0), |part| number(part, 2)).filter(|it| *it < limit);
    let seconds = next(24)? * 3600 + next(60)? * 60 + next(60)?;
    if fraction.is_empty() {
        return Some(seconds * 1000);
    }
    let is_valid = whole.len() == "HH:mm:ss".len() && fraction.len() <= 9;
    let nanos = number(&format!("{fraction:0<9}"), 9).filter(|_| is_valid)?;
    Some(seconds * 1000 + nanos / 1_000_000)
}

/// The milliseconds since 1970 for `date[T[time][offset]]`, where the date and the time may be partial.
pub fn parse_timestamp(text: &str) -> Option<i64> {
    let (date, rest) = text.split_once('T').unwrap_or((text, ""));
    let (time, offset) = rest.split_at(rest.find(['+', '-', 'Z']).unwrap_or(rest.len()));
    let time = match time.strip_prefix("24") {
        Some(rest) => parse_time(&format!("00{rest}")).filter(|time| *time == 0).map(|_| DAY_MS as i32)?,
        None if time.is_empty() => 0,
        None => parse_time(time)?,
    };
    Some(i64::from(parse_date(date)?) * DAY_MS + i64::from(time - offset_ms(offset)?))
}

/// Nothing, `Z`, `+HH`, `+HHmm` or `+HH:mm`.
fn offset_ms(text: &str) -> Option<i32> {
    if text.is_empty() || text == "Z" {
        return Some(0);
    }
    let (hours, rest) = text.strip_prefix(['+', '-'])?.split_at_checked(2)?;
    let minutes = if rest.is_empty() { 0 } else { number(rest.strip_prefix(':').unwrap_or(rest), 2)? };
    let total = number(hours, 2)? * 60 + minutes;
    (minutes < 60 && total <= 18 * 60).then_some(total * if text.starts_with('-') { -60_000 } else { 60_000 })
}

fn number(text: &str, digits: usize) -> Option<i32> {
    (text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok())?
}

fn clock(millis: i64) -> (i64, i64, i64, i64) {
    let millis = millis.rem_euclid(DAY_MS);
    (millis / 3_600_000, millis / 60_000 % 60, millis / 1000 % 60, millis % 1000)
}

fn day_text(days: i64) -> String {
    // The calendar repeats every 400 years, which extends the library's range to every value.
    const CYCLE_DAYS: i64 = 146_097;
    let date = EPOCH.saturating_add(SignedDuration::from_hours(days.rem_euclid(CYCLE_DAYS) * 24));
    let year = i64::from(date.year()) + days.div_euclid(CYCLE_DAYS) * 400;
    let (month, day) = (date.month(), date.day());
    if (0..10_000).contains(&year) {
        format!("{year:04}-{month:02}-{day:02}")
    } else {
        format!("{year:+05}-{month:02}-{day:02}")
    }
}
