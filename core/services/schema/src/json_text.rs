//! JSON texts, in which Avro schemas and JSON Schemas are written: parsing with a depth limit, positions, and printing.

use std::collections::BTreeMap;
use std::{fmt, io};

use serde::Serialize;
use serde::de::{self, DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde_json::ser::{CharEscape, CompactFormatter, Formatter};
use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};

use crate::error::{DataError, SchemaError, SchemaErrorKind};
use crate::json::{Raw, write_list};
use crate::limits;

/// Parses the text of a schema.
pub(crate) fn parse_schema(text: &str) -> Result<Json, SchemaError> {
    parse(text, limits::SCHEMA_DEPTH).map_err(|error| {
        let result = if error.is_data() {
            let message = format!("the schema is nested more than {} levels deep", limits::SCHEMA_DEPTH);
            SchemaError::new(SchemaErrorKind::TooLarge, message)
        } else {
            let message = error.to_string();
            let reason = message.rsplit_once(" at line ").map_or(message.as_str(), |(reason, _)| reason);
            SchemaError::invalid(format!("invalid JSON at column {}: {reason}", error.column()))
        };
        result.at_line(error.line())
    })
}

/// Parses the text of a record.
pub(crate) fn parse_record(text: &str) -> Result<Json, DataError> {
    parse_levels(text, limits::RECORD_DEPTH)
}

/// The same with another limit for the nesting.
pub(crate) fn parse_levels(text: &str, levels: usize) -> Result<Json, DataError> {
    parse(text, levels).map_err(|error| {
        if error.is_data() { deeper_than(levels) } else { DataError::new(format!("invalid JSON: {error}")) }
    })
}

/// The error for a record above [`limits::RECORD_DEPTH`].
pub(crate) fn too_deep() -> DataError {
    deeper_than(limits::RECORD_DEPTH)
}

fn deeper_than(levels: usize) -> DataError {
    DataError::new(format!("the record is nested more than {levels} levels deep"))
}

/// The line of `text` on which `part` starts. `root` was parsed from `text`, and `part` is borrowed from it.
pub(crate) fn line_of(text: &str, root: &Json, part: &Json) -> usize {
    let mut steps = Vec::new();
    find(root, part, &mut steps);
    let mut raw = text.trim_start();
    for step in steps.iter().rev() {
        let child = match *step {
            Step::Key(key) => serde_json::from_str::<BTreeMap<String, &RawValue>>(raw)
                .ok()
                .and_then(|it| it.get(key).copied()),
            Step::Index(at) => {
                serde_json::from_str::<Vec<&RawValue>>(raw).ok().and_then(|it| it.get(at).copied())
            }
        };
        raw = child.map_or(raw, RawValue::get);
    }
    let offset = raw.as_ptr().addr() - text.as_ptr().addr();
    1 + text[..offset].matches('\n').count()
}

/// Prints without white space, and with the numbers and escapes of Jackson, on which the guid of a schema depends.
pub(crate) fn print(json: &Json) -> String {
    let mut out = Vec::new();
    json.serialize(&mut serde_json::Serializer::with_formatter(&mut out, Jackson))
        .expect("a vector accepts every write");
    String::from_utf8(out).expect("JSON is UTF-8")
}

/// Prints a text that [`parse_schema`] accepts without white space. Integers keep all their digits.
pub(crate) fn reprint(text: &str, is_sorted: bool) -> String {
    let mut out = Vec::new();
    append_reprinted(&mut out, Raw::parse(text).expect("the text was parsed before"), is_sorted)
        .expect("the text was parsed before");
    String::from_utf8(out).expect("JSON is UTF-8")
}

fn append_reprinted(out: &mut Vec<u8>, raw: Raw<'_>, is_sorted: bool) -> serde_json::Result<()> {
    let text = raw.text();
    let may_exceed_64_bits =
        text.as_bytes().split(|byte| !byte.is_ascii_digit()).any(|digits| digits.len() > 18);
    if may_exceed_64_bits {
        if let Some(items) = raw.items() {
            return write_list(out, *b"[]", items, |out, item| append_reprinted(out, item, is_sorted));
        }
        if let Some(mut members) = raw.members() {
            if is_sorted {
                members.sort_by(|one, other| one.0.cmp(&other.0));
            }
            return write_list(out, *b"{}", members, |out, (name, value)| {
                append(out, &name);
                out.push(b':');
                append_reprinted(out, value, is_sorted)
            });
        }
        if !text.contains(['"', '.', 'e', 'E']) {
            out.extend_from_slice(text.as_bytes());
            return Ok(());
        }
    }

    let mut json = parse(text, limits::SCHEMA_DEPTH)?;
    if is_sorted {
        json.sort_all_objects();
    }
    serde_json::to_writer(out, &json)
}

/// Appends a value in JSON.
pub(crate) fn append(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    serde_json::to_writer(out, value).expect("a vector accepts every write");
}

/// Appends a number. JSON has none for NaN and the infinities, which become strings.
pub(crate) fn append_float<F: Copy + Into<f64> + Serialize>(out: &mut Vec<u8>, value: F) {
    match value.into() {
        f64::INFINITY => append(out, "Infinity"),
        f64::NEG_INFINITY => append(out, "-Infinity"),
        wide if wide.is_nan() => append(out, "NaN"),
        _ => append(out, &value),
    }
}

/// The number that [`append_float`] writes as this string.
pub(crate) fn non_finite(text: &str) -> Option<f64> {
    match text {
        "NaN" => Some(f64::NAN),
        "Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        _ => None,
    }
}

/// Appends a valid JSON text without its white space. Numbers keep all their digits.
pub(crate) fn append_compact(out: &mut Vec<u8>, text: &str) {
    let (mut is_in_string, mut is_escaped) = (false, false);
    out.extend(text.bytes().filter(|&byte| {
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_in_string || !byte.is_ascii_whitespace()
    }));
}

/// Checks that a payload is one JSON value.
pub(crate) fn raw_record(payload: &[u8]) -> Result<&RawValue, DataError> {
    serde_json::from_slice(payload).map_err(|error| DataError::new(format!("invalid JSON: {error}")))
}

/// A value for an error message. The cost does not depend on its size.
pub(crate) fn brief(json: &Json) -> String {
    match json {
        Json::Array(_) => "an array".into(),
        Json::Object(_) => "an object".into(),
        Json::String(text) => quoted(text),
        scalar => scalar.to_string(),
    }
}

/// The start of a text in quotes.
pub(crate) fn quoted(text: &str) -> String {
    match text.char_indices().nth(60) {
        Some((end, _)) => Json::from(format!("{}...", &text[..end])).to_string(),
        None => Json::from(text).to_string(),
    }
}

enum Step<'a> {
    Key(&'a str),
    Index(usize),
}

/// Collects the steps from `json` to `part`, the last one first.
fn find<'a>(json: &'a Json, part: &Json, steps: &mut Vec<Step<'a>>) -> bool {
    if std::ptr::eq(json, part) {
        return true;
    }
    let step = match json {
        Json::Array(items) => items.iter().position(|item| find(item, part, steps)).map(Step::Index),
        Json::Object(members) => {
            members.iter().find(|(_, it)| find(it, part, steps)).map(|(key, _)| Step::Key(key))
        }
        _ => None,
    };
    step.map(|step| steps.push(step)).is_some()
}

/// The only data error is that the text is nested too deeply.
fn parse(text: &str, levels: usize) -> serde_json::Result<Json> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let json = Limited { levels }.deserialize(&mut deserializer)?;
    deserializer.end().map(|()| json)
}

/// Builds a value with at most this many levels of brackets.
#[derive(Clone, Copy)]
struct Limited {
    levels: usize,
}

impl Limited {
    fn inner<E: de::Error>(self) -> Result<Self, E> {
        self.levels.checked_sub(1).map(|levels| Self { levels }).ok_or_else(|| E::custom("nested too deeply"))
    }
}

impl<'de> DeserializeSeed<'de> for Limited {
    type Value = Json;

    fn deserialize<D: de::Deserializer<'de>>(self, deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Limited {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Json, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Json, A::Error> {
        let (inner, mut items) = (self.inner()?, Vec::new());
        while let Some(item) = access.next_element_seed(inner)? {
            items.push(item);
        }
        Ok(Json::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Json, A::Error> {
        let (inner, mut members) = (self.inner()?, Map::new());
        while let Some(key) = access.next_key::<String>()? {
            members.insert(key, access.next_value_seed(inner)?);
        }
        Ok(Json::Object(members))
    }
}

struct Jackson;

impl Formatter for Jackson {
    /// As Java's `Double.toString`.
    fn write_f64<W: ?Sized + io::Write>(&mut self, writer: &mut W, value: f64) -> io::Result<()> {
        if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
            return write!(writer, "{value:?}");
        }
        let text = format!("{value:E}");
        let text = if text.contains('.') { text } else { text.replace('E', ".0E") };
        writer.write_all(text.as_bytes())
    }

    fn write_char_escape<W: ?Sized + io::Write>(
        &mut self,
        writer: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(writer, "\\u{byte:04X}"),
            other => CompactFormatter.write_char_escape(writer, other),
        }
    }
}
