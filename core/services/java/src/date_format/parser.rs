//! The lenient parser of `SimpleDateFormat`.

use super::Item;
use super::calendar::Civil;
use crate::DAY_MS;
use crate::names::{MONTHS, WEEKDAYS};

type Reason = &'static str;

const MISMATCH: Reason = "it does not match";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Jdk,
    /// `FastDateParser`, with the earliest year that two digits can stand for.
    Commons {
        first_year: i64,
    },
}

/// Milliseconds since the epoch. Text after the last item is ignored.
pub(super) fn parse(items: &[Item], dialect: Dialect, text: &str) -> Result<i64, Reason> {
    let (mut rest, mut fields) = (text, Fields::default());
    for (at, item) in items.iter().enumerate() {
        match *item {
            Item::Literal(literal) => rest = rest.strip_prefix(literal).ok_or(MISMATCH)?,
            Item::Field(letter, count) if is_number(item) => {
                // Without a separator, the width of the pattern ends the number.
                let width = items.get(at + 1).filter(|next| is_number(next)).map(|_| count);
                let (number, length) = number(&mut rest, width, dialect)?;
                match (dialect, letter) {
                    (Dialect::Jdk, 'y') if count <= 2 && length == 2 && number >= 0 => {
                        return Err("two-digit years are not supported");
                    }
                    (Dialect::Commons { first_year }, 'y' | 'Y') if count <= 2 && number < 100 => {
                        fields.year = Some(first_year + (number - first_year).rem_euclid(100));
                    }
                    (Dialect::Commons { .. }, 'Y') => fields.year = Some(number),
                    _ => fields.set_number(letter, number)?,
                }
            }
            Item::Field(letter, count) => {
                if dialect == Dialect::Jdk {
                    rest = rest.trim_start_matches([' ', '\t']);
                }
                fields.read_text(letter, count, &mut rest)?;
            }
        }
    }
    if rest.len() == text.len() { Err(MISMATCH) } else { fields.millis() }
}

#[derive(Default)]
struct Fields {
    is_before_christ: bool,
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    is_day_of_year: bool,
    has_weekday: bool,
    hour_of_day: Option<i64>,
    hour: Option<i64>,
    half_of_day: Option<i64>,
    /// Whether the hour of the day came after the hour and AM or PM.
    is_hour_of_day_last: bool,
    /// Minutes, seconds and milliseconds.
    time: [i64; 3],
    offset_minutes: i64,
}

impl Fields {
    fn set_number(&mut self, letter: char, number: i64) -> Result<(), Reason> {
        match letter {
            'y' => self.year = Some(number),
            'M' | 'L' => self.month = Some(number),
            'd' | 'D' => (self.day, self.is_day_of_year) = (Some(number), letter == 'D'),
            'u' => self.has_weekday = true,
            'H' | 'k' => {
                self.hour_of_day = Some(if letter == 'k' && number == 24 { 0 } else { number });
                self.is_hour_of_day_last = true;
            }
            'K' | 'h' => {
                self.hour = Some(if letter == 'h' && number == 12 { 0 } else { number });
                self.is_hour_of_day_last = false;
            }
            'm' => self.time[0] = number,
            's' => self.time[1] = number,
            'S' => self.time[2] = number,
            _ => return Err("the week-based letters Y, w, W and F are supported only for formatting"),
        }
        Ok(())
    }

    fn read_text(&mut self, letter: char, count: usize, rest: &mut &str) -> Result<(), Reason> {
        match letter {
            'G' => self.is_before_christ = name(rest, &["BC", "AD"])? == 0,
            'M' | 'L' => self.month = Some(name(rest, &MONTHS)? + 1),
            'E' => self.has_weekday = name(rest, &WEEKDAYS).map(|_| true)?,
            'a' => (self.half_of_day, self.is_hour_of_day_last) = (Some(name(rest, &["AM", "PM"])?), false),
            'X' if skip(rest, "Z") => self.offset_minutes = 0,
            'X' => self.offset_minutes = offset(rest, 2, [None, Some(""), Some(":")][count - 1])?,
            _ => self.offset_minutes = zone(rest)?,
        }
        Ok(())
    }

    fn millis(&self) -> Result<i64, Reason> {
        if self.has_weekday && self.day.is_none() {
            return Err("a weekday without a day of the month or year is not supported");
        }
        let year = self.year.unwrap_or(1970);
        let year = if self.is_before_christ { 1 - year } else { year };
        let month = self.month.filter(|_| !self.is_day_of_year).unwrap_or(1);
        let days = Civil { year, month, day: self.day.unwrap_or(1) }.days();
        let is_overridden = !self.is_hour_of_day_last && self.hour.is_some() && self.half_of_day.is_some();
        let hour = self.hour_of_day.filter(|_| !is_overridden);
        let hour = hour.unwrap_or(self.hour.unwrap_or(0) + 12 * self.half_of_day.unwrap_or(0));
        let [minutes, seconds, millis] = self.time;
        let time = ((hour * 60 + minutes - self.offset_minutes) * 60 + seconds) * 1_000 + millis;
        Ok(days.wrapping_mul(DAY_MS).wrapping_add(time))
    }
}

fn is_number(item: &Item) -> bool {
    match *item {
        Item::Literal(_) | Item::Field('G' | 'E' | 'a' | 'z' | 'Z' | 'X', _) => false,
        Item::Field('M' | 'L', count) => count <= 2,
        Item::Field(..) => true,
    }
}

/// A number and its length. In the JDK, it may be negative, and wraps around at 32 bits.
fn number(rest: &mut &str, width: Option<usize>, dialect: Dialect) -> Result<(i64, usize), Reason> {
    let field = rest.get(..width.unwrap_or(rest.len())).ok_or(MISMATCH)?;
    let skips_spaces = dialect == Dialect::Jdk || width.is_none();
    let text = if skips_spaces { field.trim_start_matches([' ', '\t']) } else { field };
    let sign = usize::from(text.starts_with('-'));
    let length = sign + text.bytes().skip(sign).take_while(u8::is_ascii_digit).count();
    let number: i64 = text[..length].parse().map_err(|_| MISMATCH)?;
    if dialect != Dialect::Jdk && (sign > 0 || number > i32::MAX.into()) {
        return Err(MISMATCH);
    }
    *rest = &rest[field.len() - text.len() + length..];
    Ok(((number as i32).into(), length))
}

/// The position of a name, or of its first three letters, in any case.
fn name(rest: &mut &str, names: &[&str]) -> Result<i64, Reason> {
    let found = names.iter().position(|name| {
        [*name, name.get(..3).unwrap_or(name)].into_iter().any(|form| skip_ignoring_case(rest, form))
    });
    found.map(|position| position as i64).ok_or(MISMATCH)
}

fn zone(rest: &mut &str) -> Result<i64, Reason> {
    if rest.starts_with(['+', '-']) {
        offset(rest, 2, Some(""))
    } else if skip_ignoring_case(rest, "GMT") {
        if rest.starts_with(['+', '-']) { offset(rest, 1, Some(":")) } else { Ok(0) }
    } else if skip_ignoring_case(rest, "UTC") || skip_ignoring_case(rest, "Coordinated Universal Time") {
        Ok(0)
    } else {
        Err("a zone must be UTC, GMT or an offset")
    }
}

/// A signed offset in minutes. Without a separator it has only hours.
fn offset(rest: &mut &str, hour_digits_min: usize, separator: Option<&str>) -> Result<i64, Reason> {
    let sign = [("+", 1), ("-", -1)].into_iter().find(|(text, _)| skip(rest, text)).ok_or(MISMATCH)?.1;
    let hours = two_digits(rest, hour_digits_min, 23)?;
    let minutes = match separator {
        Some(separator) if skip(rest, separator) => two_digits(rest, 2, 59)?,
        Some(_) => return Err(MISMATCH),
        None => 0,
    };
    Ok(sign * (hours * 60 + minutes))
}

fn two_digits(rest: &mut &str, digits_min: usize, most: i64) -> Result<i64, Reason> {
    let (digits, after) = rest.split_at(rest.bytes().take(2).take_while(u8::is_ascii_digit).count());
    *rest = after;
    digits.parse().ok().filter(|number| digits.len() >= digits_min && *number <= most).ok_or(MISMATCH)
}

fn skip(rest: &mut &str, prefix: &str) -> bool {
    rest.strip_prefix(prefix).map(|after| *rest = after).is_some()
}

fn skip_ignoring_case(rest: &mut &str, prefix: &str) -> bool {
    let split = rest.split_at_checked(prefix.len()).filter(|(start, _)| start.eq_ignore_ascii_case(prefix));
    split.map(|(_, after)| *rest = after).is_some()
}
