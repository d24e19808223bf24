use serde_json::value::RawValue;

use super::*;

/// Every sequence of `length` pieces.
fn texts(pieces: &[&str], length: u32) -> impl Iterator<Item = String> {
    let piece = move |number: usize, place: u32| pieces[number / pieces.len().pow(place) % pieces.len()];
    (0..pieces.len().pow(length)).map(move |number| (0..length).map(|place| piece(number, place)).collect())
}

#[test]
fn raw_values_are_those_of_serde_json() {
    let structure = texts(&["", "[", "]", "{", "}", r#""k":"#, "1", ","], 6);
    let tokens = texts(&["", "\"", "\\", "ud800", "u1", "n", "ull", "\n", "-0", ".5e1"], 4);
    for text in structure.chain(tokens) {
        let mut scanner = Scanner::new(&text);
        let own = scanner.raw().ok().filter(|_| scanner.end().is_ok()).map(Raw::text);
        assert_eq!(own, serde_json::from_str::<&RawValue>(&text).ok().map(RawValue::get), "{text}");
    }
}

#[test]
fn a_raw_value_may_have_any_depth() {
    let text = "[".repeat(100_000) + &"]".repeat(100_000);
    assert_eq!(Scanner::new(&text).raw().map(Raw::text), Ok(&*text));
}

#[test]
fn each_style_has_its_escapes() {
    let padding = "x".repeat(40);
    for (escapes, expected) in [
        (Escapes::Plain, "\\u001f\u{1f600}"),
        (Escapes::JacksonText, "\\u001F\u{1f600}"),
        (Escapes::JacksonBytes, "\\u001F\\uD83D\\uDE00"),
    ] {
        let mut out = Vec::new();
        write_string(&mut out, &format!("{padding}\"\\\n\u{1f}\u{1f600}\u{e9}"), escapes);
        assert_eq!(str::from_utf8(&out), Ok(&*format!("\"{padding}\\\"\\\\\\n{expected}\u{e9}\"")));
    }
}

#[test]
fn the_compact_form_has_the_same_value_whatever_the_spacing() {
    for text in texts(&["", "[", "]", r#"{"k":"#, "}", "1.50", r#"" \u0061""#, ","], 6) {
        let Ok(value) = serde_json::from_str::<serde_json::Value>(&text) else { continue };
        assert_eq!(compact(&text), value.to_string().as_bytes(), "{text}");
        assert_eq!(compact(&format!("{value:#}")), compact(&text), "{text}");
    }
}
