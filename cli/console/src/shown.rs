//! What others have written, for people to read: nothing in it acts, and nothing in it is invisible.

use klamm_reports::html::{Cell, escaped};
use serde_json::Value;

use klamm_cli_base::render::human_bytes;
use klamm_cli_base::when::show_time;

/// So much of a key or a value is shown. The rest can be exported.
const BYTES_SHOWN_MAX: usize = 4096;
/// Shorter ones are read in one line.
const JSON_BYTES_MIN: usize = 100;
/// Larger texts are not laid out as JSON.
const JSON_BYTES_MAX: usize = 64 << 10;

/// Letters that change how others are read, or cannot be seen, by their numbers.
pub(super) fn visible(text: &str) -> String {
    let mut visible = String::with_capacity(text.len());
    for letter in text.chars() {
        let is_hidden = letter.is_control() && !matches!(letter, '\n' | '\t')
            || matches!(letter, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}');
        if is_hidden {
            visible.push_str(&format!("\\u{{{:x}}}", u32::from(letter)));
        } else {
            visible.push(letter);
        }
    }
    visible
}

/// A name of somebody else's choice, ready to stand in a page.
pub(super) fn name(text: &str) -> String {
    format!("<bdi>{}</bdi>", escaped(&visible(text)))
}

/// A moment of the wall clock in UTC; empty if there is none.
pub(super) fn time(ms: i64) -> Cell {
    if ms < 0 {
        return Cell::Text(String::new());
    }
    let exact = show_time(ms);
    let short = exact.trim_end_matches('Z').replace('T', " ");
    Cell::Html(format!("<time class=\"tight\" datetime=\"{exact}\">{short}</time>"))
}

/// A count or an offset; empty if nobody knows it.
pub(super) fn number(number: Option<i64>) -> Cell {
    match number.and_then(|number| u64::try_from(number).ok()) {
        Some(number) => Cell::Number(number),
        None => Cell::Text(String::new()),
    }
}

/// A link to a page about something that others have named.
pub(super) fn link(address: &str, text: &str) -> String {
    format!("<a href=\"{}\">{}</a>", escaped(address), name(text))
}

/// A key or a value, ready to stand in a page: JSON laid out, other text as it is, and anything else as bytes.
pub(super) fn content(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "<span class=\"quiet\">null</span>".to_owned() };
    if bytes.is_empty() {
        return "<span class=\"quiet\">empty</span>".to_owned();
    }
    // Integers and Avro records are often valid UTF-8, but their zero bytes give them away.
    let (class, text) = match std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0')) {
        Some(text) => match laid_out(text) {
            Some(json) => ("json", json),
            None => ("text", text[..text.ceil_char_boundary(BYTES_SHOWN_MAX + 1)].to_owned()),
        },
        None => ("bytes", hexadecimal(&bytes[..bytes.len().min(BYTES_SHOWN_MAX / 4)])),
    };
    let mut end = text.len().min(BYTES_SHOWN_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let is_cut = end < text.len() || class == "bytes" && bytes.len() > BYTES_SHOWN_MAX / 4;
    let more = match is_cut {
        true => format!("<p class=\"quiet\">… {} in total</p>", human_bytes(bytes.len() as u64)),
        false => String::new(),
    };
    format!("<pre class=\"{class}\" dir=\"ltr\">{}</pre>{more}", escaped(&visible(&text[..end])))
}

/// Objects and lists with one entry a line.
fn laid_out(text: &str) -> Option<String> {
    let is_tried =
        (JSON_BYTES_MIN..=JSON_BYTES_MAX).contains(&text.len()) && text.trim_start().starts_with(['{', '[']);
    let value: Value = is_tried.then(|| serde_json::from_str(text).ok())??;
    serde_json::to_string_pretty(&value).ok()
}

/// Sixteen bytes a line: their place, their numbers, and those that are letters.
fn hexadecimal(bytes: &[u8]) -> String {
    let line = |(row, bytes): (usize, &[u8])| {
        let numbers: String = bytes.iter().map(|byte| format!("{byte:02x} ")).collect();
        let letter = |byte: &u8| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' };
        format!("{:04x}  {numbers:<48} {}", row * 16, bytes.iter().map(letter).collect::<String>())
    };
    bytes.chunks(16).enumerate().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: text stays text. Source: markup, a right-to-left override, a null, a zero-width space.
    #[test]
    fn nothing_that_others_write_acts_or_hides() {
        assert_eq!(
            name("<b>\u{202e}gnp.exe\0\u{200b}"),
            "<bdi>&lt;b&gt;\\u{202e}gnp.exe\\u{0}\\u{200b}</bdi>"
        );
        let value = content(Some(b"</pre><script>alert(1)</script>"));
        assert!(!value.contains("<script>"), "{value}");
    }

    #[test]
    fn values_are_shown_as_what_they_are() {
        assert_eq!(content(None), "<span class=\"quiet\">null</span>");
        let long = format!("{{\"a\":[1],\"b\":\"{}\"}}", "x".repeat(JSON_BYTES_MIN));
        assert!(content(Some(long.as_bytes())).contains("{\n  &quot;a&quot;: [\n    1\n  ],"));
        assert!(content(Some(br#"{"a":1}"#)).contains("{&quot;a&quot;:1}"));
        assert!(content(Some(b"{not json")).contains("class=\"text\" dir=\"ltr\">{not json<"));
        assert!(content(Some(&[0xff, b'A'])).contains("0000  ff 41"));
        assert!(content(Some(&[0, 1])).contains("0000  00 01"));
    }

    /// Goal: a value of 50 MB costs a page no more than a small one.
    #[test]
    fn large_values_are_cut() {
        for bytes in [vec![b'a'; 50 << 20], vec![0xff; 50 << 20], "ü".repeat(3000).into_bytes()] {
            let shown = content(Some(&bytes));
            assert!(shown.len() < 8 * BYTES_SHOWN_MAX && shown.contains("in total"), "{}", shown.len());
        }
    }
}
