//! The syntax of patterns.

use std::iter::Peekable;
use std::str::Chars;

use super::field::{Field, Style};

/// The longest pattern, in bytes.
const PATTERN_BYTES: usize = 1_000;
/// The deepest nesting of optional sections.
const DEPTH_MAX: usize = 32;
const DIGITS_MAX: usize = 19;

/// A pattern of Java's `DateTimeFormatter`, such as `yyyy-MM-dd'T'HH:mm[:ss]XXX`.
#[derive(Clone, Debug)]
pub struct DateTimePattern {
    pub(super) text: String,
    pub(super) items: Vec<Item>,
}

#[derive(Clone, Debug)]
pub(super) enum Item {
    Literal(char),
    Number(Field, Digits),
    /// The last two digits of a year from 2000 to 2099.
    ShortYear(Field),
    /// This many digits of the fraction of a second.
    Fraction(usize),
    Name(Field, Style),
    Offset(OffsetStyle),
    /// `GMT+8`, or in full `GMT+08:00`.
    GmtOffset {
        is_full: bool,
    },
    ZoneId,
    ZoneName {
        is_full: bool,
    },
    /// Padded with spaces on the left to a width.
    Padded(usize, Box<Self>),
    Optional(Vec<Self>),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Digits {
    pub(super) min: usize,
    pub(super) max: usize,
    pub(super) sign: Sign,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sign {
    Never,
    IfNegative,
    /// Also a plus sign, if the number has more than the minimum of digits.
    IfLonger,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct OffsetStyle {
    pub(super) has_colons: bool,
    /// How many of hours, minutes and seconds are always written.
    pub(super) min_parts: usize,
    pub(super) max_parts: usize,
    /// The text for UTC.
    pub(super) zero: &'static str,
}

impl DateTimePattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// The pattern is invalid or too long.
    pub fn new(text: &str) -> Result<Self, String> {
        if text.len() > PATTERN_BYTES {
            return Err(format!("the date and time pattern is longer than {PATTERN_BYTES} bytes"));
        }
        let items = section(&mut text.chars().peekable(), 0)
            .map_err(|reason| format!("invalid date and time pattern '{text}': {reason}"))?;
        Ok(Self { text: text.into(), items })
    }
}

fn section(chars: &mut Peekable<Chars<'_>>, depth: usize) -> Result<Vec<Item>, String> {
    let mut items = Vec::new();
    while let Some(next) = chars.next() {
        match next {
            'p' => {
                let width = run_length('p', chars);
                let letter =
                    chars.next_if(char::is_ascii_alphabetic).ok_or("p must be followed by a letter")?;
                items.push(Item::Padded(width, Box::new(letters(letter, chars)?)));
            }
            'a'..='z' | 'A'..='Z' => items.push(letters(next, chars)?),
            '\'' => items.extend(quoted(chars)?.chars().map(Item::Literal)),
            '[' if depth == DEPTH_MAX => {
                return Err(format!("more than {DEPTH_MAX} nested optional sections"));
            }
            '[' => items.push(Item::Optional(section(chars, depth + 1)?)),
            ']' if depth == 0 => return Err("] has no matching [".into()),
            ']' => break,
            '{' | '}' | '#' => return Err(format!("{next} is reserved; put it in single quotes")),
            other => items.push(Item::Literal(other)),
        }
    }
    Ok(items)
}

fn run_length(letter: char, chars: &mut Peekable<Chars<'_>>) -> usize {
    1 + std::iter::from_fn(|| chars.next_if_eq(&letter)).count()
}

/// The text after an opening quote. Two quotes stand for one.
fn quoted(chars: &mut Peekable<Chars<'_>>) -> Result<String, String> {
    let mut text = String::new();
    loop {
        match chars.next().ok_or("a quote is not closed")? {
            '\'' if chars.next_if_eq(&'\'').is_none() => break,
            other => text.push(other),
        }
    }
    Ok(if text.is_empty() { "'".into() } else { text })
}

fn letters(letter: char, chars: &mut Peekable<Chars<'_>>) -> Result<Item, String> {
    let count = run_length(letter, chars);
    let item =
        field_of(letter).map_or_else(|| zone_item(letter, count), |field| field_item(letter, field, count));
    item.ok_or_else(|| {
        format!("{} is not supported; put literal text in single quotes", letter.to_string().repeat(count))
    })
}

fn field_of(letter: char) -> Option<Field> {
    Some(match letter {
        'G' => Field::Era,
        'u' => Field::Year,
        'y' => Field::YearOfEra,
        'Y' => Field::WeekYear,
        'Q' | 'q' => Field::Quarter,
        'M' | 'L' => Field::Month,
        'w' => Field::Week,
        'W' => Field::WeekOfMonth,
        'F' => Field::AlignedWeekOfMonth,
        'D' => Field::DayOfYear,
        'd' => Field::DayOfMonth,
        'E' | 'e' | 'c' => Field::DayOfWeek,
        'g' => Field::JulianDay,
        'a' => Field::AmPm,
        'H' => Field::Hour,
        'k' => Field::ClockHour,
        'K' => Field::HourOfAmPm,
        'h' => Field::ClockHourOfAmPm,
        'm' => Field::Minute,
        's' => Field::Second,
        'S' | 'n' => Field::Nano,
        'A' => Field::MilliOfDay,
        'N' => Field::NanoOfDay,
        _ => return None,
    })
}

fn field_item(letter: char, field: Field, count: usize) -> Option<Item> {
    let number = |max, sign| Item::Number(field, Digits { min: count, max, sign });
    Some(match (letter, count) {
        ('u' | 'y' | 'Y', 2) => Item::ShortYear(field),
        ('u' | 'y' | 'Y', 4..=DIGITS_MAX) => number(DIGITS_MAX, Sign::IfLonger),
        ('u' | 'y' | 'Y' | 'g', ..=DIGITS_MAX) => number(DIGITS_MAX, Sign::IfNegative),
        ('A' | 'n' | 'N', ..=DIGITS_MAX) => number(DIGITS_MAX, Sign::Never),
        ('S', ..=9) => Item::Fraction(count),
        ('G' | 'E', ..=3) | ('a', 1) | ('Q' | 'q' | 'M' | 'L' | 'e' | 'c', 3) => {
            Item::Name(field, Style::Short)
        }
        ('G' | 'E' | 'Q' | 'q' | 'M' | 'L' | 'e' | 'c', 4) => Item::Name(field, Style::Full),
        ('G' | 'E' | 'Q' | 'q' | 'M' | 'L' | 'e' | 'c', 5) => Item::Name(field, Style::Narrow),
        ('e' | 'c' | 'W', 1) => number(1, Sign::Never),
        ('w', 1) => number(2, Sign::Never),
        ('D', 2 | 3) => number(3, Sign::Never),
        (_, 1) => number(DIGITS_MAX, Sign::IfNegative),
        ('a' | 'c' | 'W' | 'F', _) => return None,
        (_, 2) => number(2, Sign::Never),
        _ => return None,
    })
}

fn zone_item(letter: char, count: usize) -> Option<Item> {
    let offset = |count: usize, zero| {
        let (min_parts, max_parts) = (count.min(2), if count > 3 { 3 } else { 2 });
        Item::Offset(OffsetStyle { has_colons: matches!(count, 3 | 5), min_parts, max_parts, zero })
    };
    Some(match (letter, count) {
        ('V', 2) => Item::ZoneId,
        ('z', ..=4) => Item::ZoneName { is_full: count == 4 },
        ('O', 1 | 4) | ('Z', 4) => Item::GmtOffset { is_full: count == 4 },
        ('Z', ..=3) => offset(2, "+0000"),
        ('X', ..=5) | ('Z', 5) => offset(count, "Z"),
        ('x', 1) => offset(count, "+00"),
        ('x', 2 | 4) => offset(count, "+0000"),
        ('x', 3 | 5) => offset(count, "+00:00"),
        _ => return None,
    })
}
