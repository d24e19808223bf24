//! Positions in strings, which Java counts in UTF-16 code units.

use std::borrow::Cow;
use std::ops::Range;

/// `String.length`.
pub fn length(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.chars().map(char::len_utf16).sum() }
}

/// `String.substring`, for a range within the text.
pub fn substring(text: &str, range: Range<usize>) -> Cow<'_, str> {
    if text.is_ascii() {
        return text[range].into();
    }
    from_units(text.encode_utf16().take(range.end).skip(range.start)).into()
}

/// Half of a surrogate pair becomes `?`, as it does when Java encodes a string.
pub fn from_units(units: impl IntoIterator<Item = u16>) -> String {
    char::decode_utf16(units).map(|it| it.unwrap_or('?')).collect()
}
