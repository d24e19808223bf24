//! JSON as Jackson writes it after parsing it. The bytes of a key decide its partition, so its spelling must not count.

use std::borrow::Cow;

use klamm_java::number::{parse_decimal, write_float};

use super::scan::plain_len;
use super::{Escapes, Scanner, write_string};

/// The digits that every `double` keeps.
const EXACT_DIGITS: usize = 15;

/// A valid JSON text without white space, and with Jackson's escapes and numbers. Unlike Jackson, it keeps a number that a
/// `double` cannot hold, and members with the same name. A text that has this form already is not copied.
pub fn compact(text: &str) -> Cow<'_, [u8]> {
    let (bytes, is_ascii) = (text.as_bytes(), text.is_ascii());
    let (mut out, mut token) = (Vec::new(), Vec::new());
    let (mut at, mut copied) = (0, 0);
    while let Some(&first) = bytes.get(at) {
        token.clear();
        let (length, is_rewritten) = match first {
            b'"' => string(&text[at..], is_ascii, &mut token),
            b'-' | b'0'..=b'9' => number(&text[at..], &mut token),
            _ => (1, first.is_ascii_whitespace()),
        };
        if is_rewritten && token != bytes[at..at + length] {
            out.reserve(bytes.len() - copied);
            out.extend_from_slice(&bytes[copied..at]);
            out.extend_from_slice(&token);
            copied = at + length;
        }
        at += length;
    }

    if copied == 0 {
        return Cow::Borrowed(bytes);
    }
    out.extend_from_slice(&bytes[copied..]);
    Cow::Owned(out)
}

/// The length of the string at the start of `text`, and whether `token` replaces it.
fn string(text: &str, is_ascii: bool, token: &mut Vec<u8>) -> (usize, bool) {
    let end = 1 + plain_len(&text.as_bytes()[1..]);
    if is_ascii && text.as_bytes().get(end) == Some(&b'"') {
        return (end + 1, false);
    }

    let Ok(raw) = Scanner::new(text).raw() else { return (text.len(), false) };
    (
        raw.text().len(),
        raw.string().map(|content| write_string(token, &content, Escapes::JacksonBytes)).is_some(),
    )
}

/// The same for a number.
fn number(text: &str, token: &mut Vec<u8>) -> (usize, bool) {
    let Ok(number) = Scanner::new(text).number() else { return (text.len(), false) };
    let text = number.text;
    if text == "-0" {
        token.push(b'0');
        return (text.len(), true);
    }
    if number.small.is_some() || !text.contains(['.', 'e', 'E']) {
        return (text.len(), false);
    }

    let value: f64 = text.parse().unwrap_or(f64::NAN);
    write_float(token, value);
    let is_exact = (text.len() <= EXACT_DIGITS && value.is_normal())
        || token == text.as_bytes()
        || str::from_utf8(token)
            .ok()
            .and_then(parse_decimal)
            .is_some_and(|it| Some(it) == parse_decimal(text));
    (text.len(), is_exact)
}
