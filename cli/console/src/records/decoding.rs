//! Keys and values as text: JSON, plain text, integers, hex, and the formats of the schema registry.

use std::fmt::Write as _;

use bytes::Bytes;
use klamm_cli_base::schemas::{Part, of_console};
use klamm_cli_base::when::show_time;
use klamm_client::consumer::ConsumerRecord;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::packed;
use crate::fields::Fields;

const YEARS_2001_TO_2100: std::ops::Range<i64> = 978_307_200_000..4_102_444_800_000;

/// Larger texts are not parsed as JSON.
pub(super) const JSON_BYTES_MAX: usize = 4 << 20;

/// The values of the fields `key-as` and `value-as`, with their labels.
pub(super) const DECODERS: [(&str, &str); 8] = [
    ("", "automatic"),
    ("text", "text"),
    ("json", "JSON"),
    ("integer", "integer"),
    ("hex", "hex"),
    ("msgpack", "MessagePack"),
    ("cbor", "CBOR"),
    ("schema", "Avro, Protobuf or JSON Schema"),
];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Decoder {
    #[default]
    Automatic,
    Text,
    Json,
    Integer,
    Hex,
    MessagePack,
    Cbor,
    Schema,
}

/// The decoders that a visitor has chosen.
#[derive(Clone, Default)]
pub(super) struct Decoders {
    pub(super) registry: Option<crate::remote::SharedRegistry>,
    key: Decoder,
    value: Decoder,
}

/// A decoded key or value.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Content {
    Null,
    /// UTF-8, apart from what the visitor has asked to see as text anyway.
    Text(Bytes),
    /// Valid JSON.
    Json(Bytes),
    Binary(Bytes),
}

pub(super) struct Decoded {
    pub(super) content: Content,
    /// The format, or why the chosen one does not apply.
    pub(super) format: String,
}

impl Decoders {
    /// Without the visitor's choices.
    pub(super) fn automatic(&self) -> Self {
        Self { registry: self.registry.clone(), ..Self::default() }
    }

    /// Streams and SQL append the start of a window to its key, and before it the end of a session.
    fn windowed(&self, record: &ConsumerRecord, bytes: &Bytes) -> Option<Decoded> {
        let mut key = bytes.clone();
        let mut take_time = || {
            let ms = Some(i64::from_be_bytes(*key.last_chunk()?))
                .filter(|ms| key.len() > 8 && YEARS_2001_TO_2100.contains(ms))?;
            key.truncate(key.len() - 8);
            Some(show_time(ms))
        };
        let (start, end) = (take_time()?, take_time());
        let inner = self.whole(&ConsumerRecord { key: Some(key), ..record.clone() }, Part::Key);
        let key: Value = match &inner.content {
            Content::Json(text) => serde_json::from_slice(text).ok()?,
            Content::Text(text) => String::from_utf8_lossy(text).into(),
            _ => return None,
        };
        let mut json = json!({"key": key, "window_start": start});
        end.into_iter().for_each(|end| json["window_end"] = end.into());
        converted(Some(json), &format!("{} with a window", inner.format))
    }

    pub(super) fn of(fields: &Fields) -> Self {
        let decoder = |name: &str| match fields.text(name) {
            "text" => Decoder::Text,
            "json" => Decoder::Json,
            "integer" => Decoder::Integer,
            "hex" => Decoder::Hex,
            "msgpack" => Decoder::MessagePack,
            "cbor" => Decoder::Cbor,
            "schema" => Decoder::Schema,
            _ => Decoder::Automatic,
        };
        Self { registry: None, key: decoder("key-as"), value: decoder("value-as") }
    }

    pub(super) fn decode(&self, record: &ConsumerRecord, part: Part) -> Decoded {
        let key = record.key.as_ref().filter(|_| part == Part::Key && matches!(self.key, Decoder::Automatic));
        key.and_then(|key| self.windowed(record, key)).unwrap_or_else(|| self.whole(record, part))
    }

    fn whole(&self, record: &ConsumerRecord, part: Part) -> Decoded {
        let Some(bytes) = part.of(record) else {
            return Decoded { content: Content::Null, format: String::new() };
        };
        let decoder = if part == Part::Key { self.key } else { self.value };
        let registry =
            self.registry.as_ref().filter(|_| matches!(decoder, Decoder::Automatic | Decoder::Schema));
        let Some(framed) = registry.and_then(|registry| registry.decode_plain(record, part)) else {
            return plain(decoder, bytes);
        };
        let format = format!("schema {}", framed.id_text());
        match framed.json {
            Ok(json) => Decoded { content: Content::Json(json), format },
            Err(why) => Decoded { format: format!("{format}: {why}"), ..automatic(bytes) },
        }
    }
}

fn plain(decoder: Decoder, bytes: &Bytes) -> Decoded {
    let decoded = |content, format: &str| Decoded { content, format: format.to_owned() };
    let not = |what: &str| Decoded { format: format!("not {what}"), ..automatic(bytes) };
    match decoder {
        Decoder::Automatic => automatic(bytes),
        Decoder::Text => decoded(Content::Text(bytes.clone()), "text"),
        Decoder::Hex => decoded(Content::Binary(bytes.clone()), "hex"),
        Decoder::Json if is_json(bytes) => decoded(Content::Json(bytes.clone()), "JSON"),
        Decoder::MessagePack => converted(packed::message_pack(bytes), "MessagePack")
            .unwrap_or_else(|| not("MessagePack of at most 1 MiB")),
        Decoder::Cbor => {
            converted(packed::cbor(bytes), "CBOR").unwrap_or_else(|| not("CBOR of at most 1 MiB"))
        }
        Decoder::Json => not("JSON of at most 4 MiB"),
        Decoder::Integer => integer(bytes).unwrap_or_else(|| not("an integer of 1, 2, 4 or 8 bytes")),
        Decoder::Schema if of_console().is_none() => not("decoded: the console has no schema registry"),
        Decoder::Schema => not("written with a schema id"),
    }
}

fn automatic(bytes: &Bytes) -> Decoded {
    // Integers and Avro records are often valid UTF-8, but their zero bytes give them away.
    let text = std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let (content, format) = match text {
        Some(text) if text.trim_start().starts_with(['{', '[']) && is_json(bytes) => {
            (Content::Json(bytes.clone()), "JSON")
        }
        Some(_) => (Content::Text(bytes.clone()), "text"),
        None if let Some(map) = converted(packed::message_pack(bytes).filter(has_fields), "MessagePack") => {
            return map;
        }
        None if let Some(map) = converted(packed::cbor(bytes).filter(has_fields), "CBOR") => return map,
        None => match integer(bytes).filter(|_| bytes.len() >= 4 && matches!(bytes[0], 0 | 0xff)) {
            Some(integer) => return integer,
            None => (Content::Binary(bytes.clone()), "hex"),
        },
    };
    Decoded { content, format: format.to_owned() }
}

fn is_json(bytes: &[u8]) -> bool {
    bytes.len() <= JSON_BYTES_MAX && serde_json::from_slice::<IgnoredAny>(bytes).is_ok()
}

/// Signed and big-endian, as Kafka's serializers write them.
fn integer(bytes: &[u8]) -> Option<Decoded> {
    let (first, rest) = bytes.split_first().filter(|_| matches!(bytes.len(), 1 | 2 | 4 | 8))?;
    let number =
        rest.iter().fold(i64::from(first.cast_signed()), |number, byte| number << 8 | i64::from(*byte));
    Some(Decoded {
        content: Content::Json(number.to_string().into()),
        format: format!("{}-bit integer", 8 * bytes.len()),
    })
}

fn converted(json: Option<Value>, format: &str) -> Option<Decoded> {
    Some(Decoded { content: Content::Json(json?.to_string().into()), format: format.to_owned() })
}

/// Almost any short sequence of bytes is some value in a packed format.
fn has_fields(json: &Value) -> bool {
    json.as_object().is_some_and(|fields| fields.keys().any(|name| name.starts_with(char::is_alphabetic)))
}

impl Content {
    pub(super) fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Null => None,
            Self::Text(bytes) | Self::Json(bytes) | Self::Binary(bytes) => Some(bytes),
        }
    }

    /// The beginning, for one line.
    pub(super) fn preview(&self, bytes_max: usize) -> String {
        match self {
            Self::Binary(bytes) => {
                bytes.iter().take(bytes_max / 3).map(|byte| format!("{byte:02x} ")).collect()
            }
            _ => start(self.bytes().unwrap_or_default(), bytes_max),
        }
    }

    /// About `bytes_max` of the text with line breaks, and whether that is all of it.
    pub(super) fn expanded(&self, bytes_max: usize) -> (String, bool) {
        match self {
            Self::Null => (String::new(), true),
            Self::Text(bytes) => (start(bytes, bytes_max), bytes.len() <= bytes_max),
            Self::Json(bytes) => {
                let (text, is_whole) = indented(&start(bytes, bytes_max), 2 * bytes_max);
                (text, is_whole && bytes.len() <= bytes_max)
            }
            Self::Binary(bytes) => {
                (dump(&bytes[..bytes.len().min(bytes_max / 4)]), bytes.len() <= bytes_max / 4)
            }
        }
    }
}

/// The text in the first bytes, without a partial character at its end.
pub(super) fn start(bytes: &[u8], bytes_max: usize) -> String {
    let is_boundary = |end: &usize| bytes.get(*end).is_none_or(|byte| byte & 0xc0 != 0x80);
    let end = (bytes_max.saturating_sub(3)..=bytes_max).rev().find(is_boundary).unwrap_or(bytes_max);
    String::from_utf8_lossy(&bytes[..end.min(bytes.len())]).into_owned()
}

/// JSON with one entry per line, and whether it has fit. Only white space changes, so numbers keep all their digits.
fn indented(json: &str, bytes_max: usize) -> (String, bool) {
    let (mut text, mut depth, mut is_quoted, mut is_escaped) = (String::new(), 0_usize, false, false);
    let break_line = |text: &mut String, depth: usize| {
        text.extend(std::iter::once("\n").chain(std::iter::repeat_n("  ", depth)))
    };
    for character in json.chars() {
        if text.len() > bytes_max {
            return (text, false);
        }
        if is_quoted {
            (is_quoted, is_escaped) = (is_escaped || character != '"', !is_escaped && character == '\\');
            text.push(character);
            continue;
        }
        if matches!(character, '}' | ']') {
            depth = depth.saturating_sub(1);
            text.truncate(text.trim_end().len());
            if !text.ends_with(['{', '[']) {
                break_line(&mut text, depth);
            }
        }
        text.extend(Some(character).filter(|character| !character.is_ascii_whitespace()));
        depth += usize::from(matches!(character, '{' | '['));
        match character {
            '{' | '[' | ',' => break_line(&mut text, depth),
            ':' => text.push(' '),
            '"' => is_quoted = true,
            _ => {}
        }
    }
    (text, true)
}

/// Sixteen bytes per line: their position, their values, and those that are printable.
fn dump(bytes: &[u8]) -> String {
    let mut text = String::new();
    for (row, bytes) in bytes.chunks(16).enumerate() {
        let numbers: String = bytes.iter().map(|byte| format!("{byte:02x} ")).collect();
        let printable = |byte: &u8| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' };
        let _ = writeln!(
            text,
            "{:04x}  {numbers:<48} {}",
            row * 16,
            bytes.iter().map(printable).collect::<String>()
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(decoder: Decoder, bytes: &[u8]) -> String {
        let Decoded { content, format } = plain(decoder, &Bytes::copy_from_slice(bytes));
        format!("{format}|{}", content.expanded(4_096).0)
    }

    #[test]
    fn formats_are_recognised_or_chosen() {
        use Decoder::{Automatic, Hex, Integer, Json, Text};
        assert_eq!(shown(Automatic, b"{not json"), "text|{not json");
        assert_eq!(shown(Automatic, &7_i64.to_be_bytes()), "64-bit integer|7");
        assert_eq!(shown(Automatic, &(-2_i32).to_be_bytes()), "32-bit integer|-2");
        assert!(shown(Automatic, &[0, 1]).starts_with("hex|0000  00 01"));
        assert_eq!(shown(Integer, b"AB"), "16-bit integer|16706");
        assert!(
            shown(Integer, b"ABC").starts_with("not an integer") && shown(Json, b"x").starts_with("not JSON")
        );
        assert!(shown(Hex, b"A").starts_with("hex|0000  41"));
        assert_eq!(shown(Text, b"\xffA"), "text|\u{fffd}A");
    }

    #[test]
    fn indenting_changes_only_white_space() {
        let json = br#"{"a" : [1.10,12345678901234567890123], "b":{ }, "c":"\\\" ,{"}"#;
        let expected = "JSON|{\n  \"a\": [\n    1.10,\n    12345678901234567890123\n  ],\n  \"b\": {},\n  \"c\": \"\\\\\\\" ,{\"\n}";
        assert_eq!(shown(Decoder::Automatic, json), expected);
    }

    /// Goal: a value of 50 MB, or a deeply nested one, costs a page no more than a small one.
    #[test]
    fn large_values_are_truncated() {
        let nested = "[".repeat(1_000) + &"]".repeat(1_000);
        let all = [
            Content::Text(vec![b'a'; 50 << 20].into()),
            Content::Binary(vec![0xff; 50 << 20].into()),
            Content::Text("ü".repeat(3_000).into()),
            Content::Json(nested.into()),
        ];
        for content in all {
            let (text, is_whole) = content.expanded(4_095);
            assert!(text.len() < 10_000 && !is_whole && !text.contains('\u{fffd}'), "{}", text.len());
            assert!(content.preview(200).len() <= 200);
        }
    }
}
