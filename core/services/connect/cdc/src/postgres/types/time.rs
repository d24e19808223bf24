//! Dates, times and intervals with `DateStyle=ISO` and `IntervalStyle=postgres`. `None` means malformed or out of range.

use std::fmt::Write as _;

use crate::debezium::{Civil, DAY_MICROS};

const SECOND: i64 = 1_000_000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
/// 30.4375 days, the average that Debezium uses.
const MONTH: i64 = 2_629_800 * SECOND;

/// At most 18 digits, without a sign.
fn number(digits: &str) -> Option<i64> {
    let digit = |number: i64, byte: u8| byte.is_ascii_digit().then(|| number * 10 + i64::from(byte - b'0'));
    (1..=18).contains(&digits.len()).then(|| digits.bytes().try_fold(0, digit))?
}

fn era(text: &str) -> (&str, bool) {
    text.strip_suffix(" BC").map_or((text, false), |text| (text, true))
}

fn civil(text: &str, is_bc: bool) -> Option<i64> {
    let (year, rest) = text.split_at_checked(text.len().checked_sub(6)?)?;
    let year = i32::try_from(number(year)?).ok()?;
    let (month, day) = rest.strip_prefix('-')?.split_once('-')?;
    let (month, day) =
        (number(month).filter(|it| (1..=12).contains(it))?, number(day).filter(|it| (1..=31).contains(it))?);
    Some(Civil { year: if is_bc { 1 - year } else { year }, month: month as u8, day: day as u8 }.days())
}

/// Days since the epoch.
pub(super) fn date(text: &str) -> Option<i64> {
    let (text, is_bc) = era(text);
    civil(text, is_bc)
}

/// Reads `HH[:MM[:SS[.FFFFFF]]]` with any number of hours, as microseconds.
pub(super) fn clock(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let mut micros = 10i64.pow(6u32.checked_sub(fraction.len().try_into().ok()?)?) * number(fraction)?;
    let mut parts = whole.split(':');
    for (unit, part) in [HOUR, MINUTE, SECOND].into_iter().zip(&mut parts) {
        micros = micros.checked_add(number(part)?.checked_mul(unit)?)?;
    }
    parts.next().is_none().then_some(micros)
}

/// A time with or without an offset, as microseconds from midnight in UTC. The offset can take it into another day.
pub(super) fn zoned_clock(text: &str) -> Option<i64> {
    let Some(at) = text.bytes().rposition(|byte| matches!(byte, b'+' | b'-')) else { return clock(text) };
    let (local, offset) = (clock(&text[..at])?, clock(&text[at + 1..])?);
    if text[at..].starts_with('+') { local.checked_sub(offset) } else { local.checked_add(offset) }
}

/// Microseconds since the epoch.
pub(super) fn timestamp(text: &str) -> Option<i64> {
    let (text, is_bc) = era(text);
    let (day, time) = text.split_once(' ')?;
    civil(day, is_bc)?.checked_mul(DAY_MICROS)?.checked_add(zoned_clock(time)?)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Interval {
    years: i64,
    months: i64,
    days: i64,
    micros: i64,
}

impl Interval {
    /// Reads `1 year -2 mons +3 days -04:05:06.7`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (mut interval, mut words) = (Self::default(), text.split(' '));
        while let Some(word) = words.next() {
            let (sign, digits) =
                (if word.starts_with('-') { -1 } else { 1 }, word.trim_start_matches(['+', '-']));
            if digits.contains(':') {
                interval.micros = sign * clock(digits)?;
                continue;
            }
            let field = match words.next()?.trim_end_matches('s') {
                "year" => &mut interval.years,
                "mon" => &mut interval.months,
                "day" => &mut interval.days,
                _ => return None,
            };
            *field = sign * number(digits)?;
        }
        Some(interval)
    }

    pub(super) fn micros(self) -> Option<i64> {
        let parts =
            [(self.years, 12 * MONTH), (self.months, MONTH), (self.days, DAY_MICROS), (self.micros, 1)];
        parts
            .into_iter()
            .map(|(count, unit)| i128::from(count) * i128::from(unit))
            .sum::<i128>()
            .try_into()
            .ok()
    }

    /// As `P1Y-2M3DT-4H-5M-6.7S`.
    pub(super) fn iso(self) -> String {
        let Self { years, months, days, micros } = self;
        let (seconds, sign) = ((micros % MINUTE).abs(), if micros % MINUTE < 0 { "-" } else { "" });
        let mut text = format!("P{years}Y{months}M{days}DT{}H{}M", micros / HOUR, micros % HOUR / MINUTE);
        _ = write!(text, "{sign}{}.{:06}", seconds / SECOND, seconds % SECOND);
        format!("{}S", text.trim_end_matches('0').trim_end_matches('.'))
    }
}
