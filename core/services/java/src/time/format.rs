//! From dates and times to text.

use std::fmt::Write;

use super::field::{DAY_MS, Day, Field, MILLISECOND_NS};
use super::pattern::{DateTimePattern, Item, OffsetStyle, Sign};
use super::zone::Zone;

/// A date, a time of day, or both at an instant in a zone.
struct Moment<'a> {
    day: Option<Day>,
    nanos: Option<i64>,
    instant: Option<(i64, &'a Zone)>,
}

enum Failure {
    MissingField,
    TooWide,
}

impl DateTimePattern {
    /// Formats days since 1970-01-01.
    #[doc(hidden)]
    pub fn format_date(&self, days: i64) -> Result<String, String> {
        self.format(&Moment { day: Some(Day::new(days)), nanos: None, instant: None }, "date")
    }

    /// Formats milliseconds since midnight.
    #[doc(hidden)]
    pub fn format_time(&self, millis: i64) -> Result<String, String> {
        if !(0..DAY_MS).contains(&millis) {
            return Err("the time is not within a day".into());
        }
        self.format(&Moment { day: None, nanos: Some(millis * MILLISECOND_NS), instant: None }, "time")
    }

    /// Formats milliseconds since the Unix epoch as the local time of a zone.
    ///
    /// # Errors
    /// The timestamp is out of range, or a field is wider than its padding.
    pub fn format_timestamp(&self, millis: i64, zone: &Zone) -> Result<String, String> {
        let local = zone.to_local(millis).ok_or("the timestamp is out of range")?;
        let (day, nanos) = (Day::new(local.div_euclid(DAY_MS)), local.rem_euclid(DAY_MS) * MILLISECOND_NS);
        self.format(
            &Moment { day: Some(day), nanos: Some(nanos), instant: Some((millis, zone)) },
            "timestamp",
        )
    }

    fn format(&self, moment: &Moment<'_>, kind: &str) -> Result<String, String> {
        let mut out = String::with_capacity(self.text.len() + 8);
        match self.items.iter().try_for_each(|item| moment.write(item, &mut out)) {
            Ok(()) => Ok(out),
            Err(Failure::MissingField) => {
                Err(format!("the pattern '{}' has a field that a {kind} does not have", self.text))
            }
            Err(Failure::TooWide) => {
                Err(format!("a field is wider than its padding in the pattern '{}'", self.text))
            }
        }
    }
}

impl Moment<'_> {
    fn write(&self, item: &Item, out: &mut String) -> Result<(), Failure> {
        let value = |field: Field| field.of(self.day, self.nanos).ok_or(Failure::MissingField);
        let instant = || self.instant.ok_or(Failure::MissingField);
        let offset = || instant().map(|(millis, zone)| zone.offset(millis));
        let start = out.len();
        match *item {
            Item::Literal(literal) => out.push(literal),
            Item::Number(field, digits) => {
                let number = value(field)?;
                if number < 0 {
                    out.push('-');
                } else if digits.sign == Sign::IfLonger && number.max(1).ilog10() as usize >= digits.min {
                    out.push('+');
                }
                write_digits(out, number.abs(), digits.min);
            }
            Item::ShortYear(field) => write_digits(out, value(field)?.abs() % 100, 2),
            Item::Fraction(width) => {
                write_digits(out, value(Field::Nano)? / 10_i64.pow(9 - width as u32), width)
            }
            Item::Name(field, style) => {
                let number = value(field)?;
                out.extend(field.names(style).find(|name| name.0 == number).map(|name| name.1));
            }
            Item::Offset(style) => write_offset(out, offset()?, style, 2),
            Item::GmtOffset { is_full } => {
                let parts = 1 + usize::from(is_full);
                let style = OffsetStyle { has_colons: true, min_parts: parts, max_parts: 3, zero: "" };
                out.push_str("GMT");
                write_offset(out, offset()?, style, parts);
            }
            Item::ZoneId => out.push_str(instant()?.1.id()),
            Item::ZoneName { is_full } => out.push_str(&instant()?.1.name(instant()?.0, is_full)),
            Item::Padded(width, ref item) => {
                self.write(item, out)?;
                let missing = width.checked_sub(out.len() - start).ok_or(Failure::TooWide)?;
                out.insert_str(start, &" ".repeat(missing));
            }
            Item::Optional(ref items) => match items.iter().try_for_each(|item| self.write(item, out)) {
                Err(Failure::MissingField) => out.truncate(start),
                other => other?,
            },
        }
        Ok(())
    }
}

fn write_digits(out: &mut String, number: i64, width: usize) {
    write!(out, "{number:0width$}").expect("a string takes any text");
}

fn write_offset(out: &mut String, seconds: i32, style: OffsetStyle, hour_width: usize) {
    let size = i64::from(seconds.abs());
    let parts = &[size / 3_600, size / 60 % 60, size % 60][..style.max_parts];
    let Some(last) = parts.iter().rposition(|part| *part != 0) else {
        return out.push_str(style.zero);
    };
    out.push(if seconds < 0 { '-' } else { '+' });
    write_digits(out, parts[0], hour_width);
    for part in &parts[1..style.min_parts.max(last + 1)] {
        out.extend(style.has_colons.then_some(':'));
        write_digits(out, *part, 2);
    }
}
