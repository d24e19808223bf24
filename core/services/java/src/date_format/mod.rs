//! `java.text.SimpleDateFormat`, in UTC and with the names and weeks of the locale `en_US`.

mod calendar;
mod parser;

use std::fmt::{self, Write};

use crate::DAY_MS;
use crate::names::{MONTHS, WEEKDAYS};
use calendar::Civil;
use parser::Dialect;

const LETTERS: &str = "GyYMLwWDdFEuaHkKhmsSzZX";
/// The longest pattern, in bytes.
const PATTERN_BYTES: usize = 1_000;

/// Why a pattern is rejected, or a text does not match it. It never contains that text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DateFormatError(String);

impl fmt::Display for DateFormatError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for DateFormatError {}

/// A date pattern in Java's syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DateFormat {
    pattern: String,
    items: Vec<Item>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Item {
    Literal(char),
    /// A letter, and how often it is repeated.
    Field(char, usize),
}

impl DateFormat {
    /// Parses a pattern.
    ///
    /// # Errors
    /// The pattern has an unknown letter or an open quote, or is too long.
    pub fn new(pattern: &str) -> Result<Self, DateFormatError> {
        let invalid = |reason: &str| Err(DateFormatError(format!("the date pattern is invalid: {reason}")));
        if pattern.len() > PATTERN_BYTES {
            return invalid(&format!("it is longer than {PATTERN_BYTES} bytes"));
        }
        let (mut items, mut is_quoted, mut chars) = (Vec::new(), false, pattern.chars().peekable());
        while let Some(next) = chars.next() {
            match next {
                '\'' if chars.next_if_eq(&'\'').is_some() => items.push(Item::Literal('\'')),
                '\'' => is_quoted = !is_quoted,
                _ if is_quoted || !next.is_ascii_alphabetic() => items.push(Item::Literal(next)),
                _ if !LETTERS.contains(next) => {
                    return invalid(&format!("the letter {next} must be in single quotes"));
                }
                _ => {
                    items.push(Item::Field(next, 1 + std::iter::from_fn(|| chars.next_if_eq(&next)).count()))
                }
            }
        }
        if is_quoted {
            return invalid("a quote is not closed");
        }
        if items.iter().any(|item| matches!(item, Item::Field('X', 4..))) {
            return invalid("X may be repeated at most three times");
        }
        Ok(Self { pattern: pattern.into(), items })
    }

    /// Formats milliseconds since the epoch.
    pub fn format(&self, millis: i64) -> String {
        let (days, time) = (millis.div_euclid(DAY_MS), millis.rem_euclid(DAY_MS));
        let instant = Instant { days, date: Civil::from_days(days), time };
        let mut out = String::with_capacity(self.pattern.len() + 8);
        for item in &self.items {
            match *item {
                Item::Literal(literal) => out.push(literal),
                Item::Field(letter, count) => match instant.text(letter, count) {
                    Some(text) => out.push_str(text),
                    None => {
                        let number = instant.number(letter, count);
                        let _ = write!(out, "{}{:0count$}", if number < 0 { "-" } else { "" }, number.abs());
                    }
                },
            }
        }
        out
    }

    /// Parses the beginning of a text to milliseconds since the epoch. As in Java, a field beyond its range carries over.
    ///
    /// # Errors
    /// The text does not match, or needs what is not supported: weeks, two-digit years, or the names of zones other than UTC.
    pub fn parse(&self, text: &str) -> Result<i64, DateFormatError> {
        self.parse_as(Dialect::Jdk, text)
    }

    /// Parses as `FastDateFormat` of Commons Lang does. A two-digit year is at most 80 years before `now_ms`.
    #[doc(hidden)]
    pub fn parse_as_commons(&self, text: &str, now_ms: i64) -> Result<i64, DateFormatError> {
        let first_year = Civil::from_days(now_ms.div_euclid(DAY_MS)).year - 80;
        self.parse_as(Dialect::Commons { first_year }, text)
    }

    fn parse_as(&self, dialect: Dialect, text: &str) -> Result<i64, DateFormatError> {
        parser::parse(&self.items, dialect, text).map_err(|reason| {
            DateFormatError(format!("the text cannot be parsed with the pattern {}: {reason}", self.pattern))
        })
    }
}

struct Instant {
    days: i64,
    date: Civil,
    /// Milliseconds since midnight.
    time: i64,
}

impl Instant {
    fn text(&self, letter: char, count: usize) -> Option<&'static str> {
        let name = |name: &'static str| if count >= 4 { name } else { &name[..3] };
        Some(match letter {
            'G' if self.date.year > 0 => "AD",
            'G' => "BC",
            'M' | 'L' if count >= 3 => name(MONTHS[self.date.month as usize - 1]),
            'E' => name(WEEKDAYS[calendar::weekday(self.days) as usize]),
            'a' if self.time < DAY_MS / 2 => "AM",
            'a' => "PM",
            'z' if count >= 4 => "Coordinated Universal Time",
            'z' => "UTC",
            'Z' => "+0000",
            'X' => "Z",
            _ => return None,
        })
    }

    fn number(&self, letter: char, count: usize) -> i64 {
        let Self { days, date, time } = *self;
        let (hour, weekday) = (time / 3_600_000, calendar::weekday(days));
        // A week belongs to the year of its last day.
        let saturday = days + 6 - weekday;
        let year = |year: i64| if count == 2 { year % 100 } else { year };
        match letter {
            'y' => year(if date.year > 0 { date.year } else { 1 - date.year }),
            // It has no era, so it can be negative.
            'Y' => year(Civil::from_days(saturday).year),
            'M' | 'L' => date.month,
            'w' => (calendar::day_of_year(saturday) + 6) / 7,
            'W' => (date.day + 12 - weekday) / 7,
            'D' => calendar::day_of_year(days),
            'd' => date.day,
            'F' => (date.day + 6) / 7,
            'u' => (weekday + 6) % 7 + 1,
            'H' => hour,
            'k' => (hour + 23) % 24 + 1,
            'K' => hour % 12,
            'h' => (hour + 11) % 12 + 1,
            'm' => time / 60_000 % 60,
            's' => time / 1_000 % 60,
            _ => time % 1_000,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pattern(pattern: &str) -> DateFormat {
        DateFormat::new(pattern).unwrap()
    }

    #[test]
    fn dates_are_formatted_as_in_java() {
        let new_years_eve = 1_735_605_000_007;
        assert_eq!(
            pattern("EEE, d MMMM yy hh:mm a z").format(new_years_eve),
            "Tue, 31 December 24 12:30 AM UTC"
        );
        assert_eq!(pattern("YYYY-'W'ww D k SSSSSS''X").format(new_years_eve), "2025-W01 366 24 000007'Z");
        assert_eq!(pattern("yyyy-MM-dd").format(-62_135_596_800_000), "0001-01-03");
        assert_eq!(pattern("G yyyy YYYY").format(i64::MIN), "BC 292269055 -292269054");
        assert_eq!(pattern("yyyy-MM-dd").format(i64::MAX), "292278994-08-17");
    }

    #[test]
    fn parsing_is_lenient() {
        assert_eq!(pattern("yyyyMMdd").parse("19691401 and more"), Ok(31 * DAY_MS));
        assert_eq!(pattern("h:mm a XXX").parse("12:30 pm -01:30"), Ok(14 * 3_600_000));
        assert_eq!(pattern("ss.SSS").parse("01.123456"), Ok(124_456));
    }

    #[test]
    fn commons_lang_places_a_short_year_near_the_present() {
        let now_ms = pattern("yyyy-MM-dd").parse("2026-06-01").unwrap();
        let parse = |format, text| pattern(format).parse_as_commons(text, now_ms).ok();
        for (format, text, expected) in [
            ("dd.MM.yy", "24.06.88", "1988-06-24"),
            ("yy", "46", "1946-01-01"),
            ("yy", "45", "2045-01-01"),
            ("y", "7", "2007-01-01"),
            ("yy", "1850", "1850-01-01"),
            ("yyyy", "88", "0088-01-01"),
            ("YYYY-MM-dd", "2019-12-31", "2019-12-31"),
        ] {
            assert_eq!(pattern("yyyy-MM-dd").format(parse(format, text).unwrap()), expected, "{text}");
        }
        for (format, text) in
            [("yyyy", "-5"), ("yyyy", "4294967296"), ("MMM", " Jan"), ("yyyyMMdd", "204 60128")]
        {
            assert_eq!(parse(format, text), None, "{text}");
        }
    }

    #[test]
    fn unsupported_patterns_and_texts_are_errors() {
        for invalid in ["yyyy-MM-ddTHH", "'open", "XXXX"] {
            assert!(DateFormat::new(invalid).is_err(), "{invalid}");
        }
        for (format, text) in
            [("yy", "24"), ("YYYY", "2024"), ("z", "PST"), ("EEE", "Mon"), ("yyyy-MM", "2024/01")]
        {
            assert!(pattern(format).parse(text).is_err(), "{format}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 500, rng_seed: proptest::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn parsing_inverts_formatting(millis in prop_oneof![any::<i64>(), -70_000_000_000_000..5_000_000_000_000_i64]) {
            let format = pattern("G yyyy MMM dd EEEE HH:mm:ss.SSSZ");
            prop_assert_eq!(format.parse(&format.format(millis)), Ok(millis));
        }

        #[test]
        fn no_text_panics(format in "[yMdDHhmSEaGzX -]{0,6}", text in "[0-9é :+-]{0,24}") {
            drop(DateFormat::new(&format).map(|format| format.parse(&text)));
        }
    }
}
