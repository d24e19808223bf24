//! From text to fields. Case is ignored.

use super::field::Field;
use super::pattern::{Digits, Item, OffsetStyle, Sign};
use super::zone::{NAMES, Zone};

/// The longest ID of a region.
const REGION_BYTES: usize = 40;

/// The fields that a text contains.
#[derive(Clone, Default)]
pub(super) struct Parsed {
    values: [Option<i64>; Field::ALL.len()],
    pub(super) zone: Option<Zone>,
    pub(super) offset: Option<i32>,
}

impl Parsed {
    pub(super) fn new(items: &[Item], text: &str) -> Option<Self> {
        let mut parsed = Self::default();
        parsed.read_all(items, text)?.is_empty().then_some(parsed)
    }

    pub(super) fn get(&self, field: Field) -> Option<i64> {
        self.values[field as usize]
    }

    /// Fails if the field already has another value.
    pub(super) fn set(&mut self, field: Field, value: i64) -> Option<()> {
        (*self.values[field as usize].get_or_insert(value) == value).then_some(())
    }

    pub(super) fn take(&mut self, field: Field) -> Option<i64> {
        self.values[field as usize].take()
    }

    /// Like the other readers, returns the rest of the text.
    fn read_all<'a>(&mut self, items: &[Item], mut text: &'a str) -> Option<&'a str> {
        for (index, item) in items.iter().enumerate() {
            text = self.read(item, &items[index + 1..], text)?;
        }
        Some(text)
    }

    fn read<'a>(&mut self, item: &Item, following: &[Item], text: &'a str) -> Option<&'a str> {
        let (field, (value, rest)) = match *item {
            Item::Number(field, digits) => (field, number(text, digits, following)?),
            Item::ShortYear(field) => (field, fixed(text, 2).map(|(year, rest)| (2000 + year, rest))?),
            Item::Fraction(width) => {
                let (fraction, rest) = fixed(text, width)?;
                (Field::Nano, (fraction * 10_i64.pow(9 - width as u32), rest))
            }
            Item::Name(field, style) => (
                field,
                field.names(style).filter_map(|(value, name)| Some((value, strip(text, name)?))).last()?,
            ),
            Item::Literal(literal) => return strip(text, literal.encode_utf8(&mut [0; 4])),
            Item::Offset(style) => return self.set_offset(offset(text, style)?),
            Item::GmtOffset { is_full } => return self.set_offset(gmt_offset(text, is_full)?),
            Item::ZoneId => return Some(self.set_zone(zone_id(text)?)),
            Item::ZoneName { is_full } => return Some(self.set_zone(zone_name(text, is_full)?)),
            Item::Padded(width, ref item) => {
                let (padded, rest) = text.split_at_checked(width)?;
                return self.read(item, &[], padded.trim_start_matches(' '))?.is_empty().then_some(rest);
            }
            Item::Optional(ref items) => {
                let mut attempt = self.clone();
                return attempt.read_all(items, text).inspect(|_| *self = attempt).or(Some(text));
            }
        };
        self.set(field, value).map(|()| rest)
    }

    fn set_offset<'a>(&mut self, (seconds, rest): (i32, &'a str)) -> Option<&'a str> {
        (*self.offset.get_or_insert(seconds) == seconds).then_some(rest)
    }

    fn set_zone<'a>(&mut self, (zone, rest): (Zone, &'a str)) -> &'a str {
        self.zone = Some(zone);
        rest
    }
}

fn strip<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

/// Exactly `width` digits.
fn fixed(text: &str, width: usize) -> Option<(i64, &str)> {
    let (digits, rest) = text.split_at_checked(width)?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then_some((digits.parse().ok()?, rest))
}

fn number<'a>(text: &'a str, digits: Digits, following: &[Item]) -> Option<(i64, &'a str)> {
    let sign = text.chars().next().filter(|first| matches!(first, '+' | '-'));
    let text = &text[usize::from(sign.is_some())..];
    let reserved = if digits.min == digits.max { 0 } else { reserved_digits(following) };
    let available = text.bytes().take(digits.max + reserved).take_while(u8::is_ascii_digit).count();
    let width = available.saturating_sub(reserved).max(digits.min);
    let (value, rest) = fixed(text, width)?;
    let is_valid = match (sign, digits.sign) {
        (Some('-'), style) => style != Sign::Never && value != 0,
        (_, Sign::IfLonger) => sign.is_some() == (width > digits.min),
        _ => sign.is_none(),
    };
    is_valid.then_some((if sign == Some('-') { -value } else { value }, rest))
}

/// The digits that a number leaves for the fixed-width numbers directly after it, as in `yyyyMMdd`.
fn reserved_digits(following: &[Item]) -> usize {
    let mut reserved = 0;
    for item in following {
        reserved += match *item {
            Item::Number(_, digits) if digits.min == digits.max => digits.min,
            Item::Number(..) => return 0,
            Item::ShortYear(_) => 2,
            Item::Fraction(width) => width,
            _ => break,
        };
    }
    reserved
}

fn signed(text: &str) -> Option<(i32, &str)> {
    text.strip_prefix('+').map(|rest| (1, rest)).or_else(|| text.strip_prefix('-').map(|rest| (-1, rest)))
}

fn offset(text: &str, style: OffsetStyle) -> Option<(i32, &str)> {
    if let Some(rest) = strip(text, style.zero) {
        return Some((0, rest));
    }
    let (sign, text) = signed(text)?;
    let (hours, text) = fixed(text, 2)?;
    minutes_and_seconds(hours, text, style).map(|(seconds, rest)| (sign * seconds, rest))
}

fn minutes_and_seconds(hours: i64, mut text: &str, style: OffsetStyle) -> Option<(i32, &str)> {
    let mut seconds = hours * 3_600;
    for (index, unit) in (1..style.max_parts).zip([60, 1]) {
        let digits = if style.has_colons { text.strip_prefix(':') } else { Some(text) };
        match digits.and_then(|digits| fixed(digits, 2)).filter(|part| part.0 < 60) {
            Some((part, rest)) => (seconds, text) = (seconds + part * unit, rest),
            None if index < style.min_parts => return None,
            None => break,
        }
    }
    Some((seconds as i32, text))
}

fn gmt_offset(text: &str, is_full: bool) -> Option<(i32, &str)> {
    let text = strip(text, "GMT")?;
    let Some((sign, text)) = signed(text) else { return Some((0, text)) };
    let (hours, text) = fixed(text, 2).or_else(|| fixed(text, 1).filter(|_| !is_full))?;
    let style = OffsetStyle { has_colons: true, min_parts: 1 + usize::from(is_full), max_parts: 3, zero: "" };
    minutes_and_seconds(hours, text, style).map(|(seconds, rest)| (sign * seconds, rest))
}

fn zone_id(text: &str) -> Option<(Zone, &str)> {
    let style = OffsetStyle { has_colons: true, min_parts: 2, max_parts: 3, zero: "Z" };
    if let Some((prefix, rest)) = ["UTC", "GMT", "UT"].iter().find_map(|it| Some((it, strip(text, it)?))) {
        let (seconds, rest) = signed(rest).and_then(|_| offset(rest, style)).unwrap_or((0, rest));
        return Some((Zone::fixed(prefix, seconds)?, rest));
    }
    let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"/_+-".contains(byte);
    let longest =
        if signed(text).is_some() { 0 } else { text.bytes().take(REGION_BYTES).take_while(is_part).count() };
    let region = (2..=longest).rev().find_map(|end| Some((Zone::find(&text[..end], true)?, &text[end..])));
    region.or_else(|| offset(text, style).and_then(|(seconds, rest)| Some((Zone::fixed("", seconds)?, rest))))
}

/// A name or an ID, whichever is longer.
fn zone_name(text: &str, is_full: bool) -> Option<(Zone, &str)> {
    let named = NAMES.iter().find_map(|(short, full, id)| {
        let rest = strip(text, if is_full { full } else { short })?;
        Some((Zone::find(id, false)?, rest))
    });
    named.into_iter().chain(zone_id(text)).min_by_key(|(_, rest)| rest.len())
}
