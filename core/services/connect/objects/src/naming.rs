//! The keys of objects.
//!
//! A key contains the offset of the object's first record, which is final only when the object is committed. Until then a file
//! has a *pattern*: its key with one NUL for each digit that the offset has at least.

use std::fmt::Write as _;

use klamm_connect_api::{Data, Error, Record, Value};
use klamm_connect_transforms::java;

use crate::journal;
use crate::time::{self, PeriodFormat};

/// The limit of S3.
const KEY_BYTES_MAX: usize = 1_024;
/// The limit of file systems, and of the servers that store objects in them.
const SEGMENT_BYTES_MAX: usize = 255;
/// What paths, globs, URLs and Hive's partition directories give a meaning.
const RESERVED: &str = "\"#%'*/;<=>?[\\]^`{|}\u{fffe}\u{ffff}";

#[derive(Clone, Debug)]
pub(crate) enum Part {
    Literal(String),
    Topic,
    /// With its minimum number of digits.
    Partition(usize),
    /// With its minimum number of digits.
    Offset(usize),
    Key,
    /// A field of the value.
    Field(String),
    /// The time of the record.
    Time(PeriodFormat),
    /// The time of the worker.
    WallTime(PeriodFormat),
}

/// What a name depends on.
#[derive(Clone, Copy)]
pub(crate) struct Subject<'a> {
    pub(crate) record: &'a Record,
    /// The partition from which the record was consumed.
    pub(crate) partition: i32,
    pub(crate) time_ms: i64,
    pub(crate) wall_ms: i64,
}

#[derive(Clone, Debug)]
pub(crate) struct Template {
    parts: Vec<Part>,
    pattern: String,
    /// The last pattern that was found valid.
    valid: Option<String>,
}

impl Template {
    /// Fails if the constant parts allow no valid key.
    pub(crate) fn new(mut parts: Vec<Part>) -> Result<Self, String> {
        let mut sample = String::new();
        for part in &mut parts {
            sample.push_str(match part {
                Part::Literal(text) => text,
                Part::Time(format) | Part::WallTime(format) => format.format(0).map_err(|it| it.message)?,
                _ => "0",
            });
        }
        check_data_key(&sample).map_err(|reason| format!("It gives the key {sample:?}, which {reason}"))?;
        Ok(Self { parts, pattern: String::new(), valid: None })
    }

    /// Whether each object has only the last record of a key, and is replaced by the next one.
    pub(crate) fn is_by_key(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Key))
    }

    /// The directory that contains all objects: empty, or with a final slash.
    pub(crate) fn directory(&self) -> String {
        let literals = self.parts.iter().map_while(|part| match part {
            Part::Literal(text) => Some(text.as_str()),
            _ => None,
        });
        let mut prefix: String = literals.collect();
        prefix.truncate(prefix.rfind('/').map_or(0, |slash| slash + 1));
        prefix
    }

    /// The pattern of the file for a record.
    pub(crate) fn render(&mut self, subject: Subject<'_>) -> Result<&str, Error> {
        self.pattern.clear();
        for part in &mut self.parts {
            render(part, subject, &mut self.pattern)?;
        }
        if self.valid.as_ref() != Some(&self.pattern) {
            check_data_key(&with_offset(&self.pattern, i64::MAX))
                .map_err(|reason| Error::data(format!("The key of the record's object {reason}")))?;
            self.valid = Some(self.pattern.clone());
        }
        Ok(&self.pattern)
    }
}

fn render(part: &mut Part, subject: Subject<'_>, out: &mut String) -> Result<(), Error> {
    let Subject { record, partition, .. } = subject;
    match part {
        Part::Literal(text) => out.push_str(text),
        Part::Topic => escape(&record.topic, out),
        Part::Partition(width) => _ = write!(out, "{partition:0width$}", width = *width),
        Part::Offset(width) => out.extend(std::iter::repeat_n('\0', (*width).max(1))),
        Part::Key => escape_data(&record.key, out)?,
        Part::Field(name) => match time::field(&record.value, name) {
            Some(Value::String(text)) => escape(text, out),
            Some(Value::Null) => out.push_str("null"),
            Some(Value::Boolean(flag)) => _ = write!(out, "{flag}"),
            Some(other) => {
                let kind = other.type_name();
                let number = other.as_i64().ok_or_else(|| {
                    Error::data(format!(
                        "The partition field {name} has the type {kind}. It must be a string, an integer or a boolean"
                    ))
                })?;
                _ = write!(out, "{number}");
            }
            None => {
                return Err(Error::data(format!(
                    "The value has no field {name}, which partition.field.name names"
                )));
            }
        },
        Part::Time(format) => out.push_str(format.format(subject.time_ms)?),
        Part::WallTime(format) => out.push_str(format.format(subject.wall_ms)?),
    }
    Ok(())
}

fn escape_data(data: &Data, out: &mut String) -> Result<(), Error> {
    match &data.value {
        Value::String(text) => escape(text, out),
        Value::Bytes(bytes) => {
            for chunk in bytes.utf8_chunks() {
                escape(chunk.valid(), out);
                percent_encode(chunk.invalid(), out);
            }
        }
        _ => escape(&java::to_string(data)?, out),
    }
    Ok(())
}

/// Appends text as a part of one segment. Percent-decoding restores it.
pub(crate) fn escape(text: &str, out: &mut String) {
    if text == "." || text == ".." {
        return percent_encode(text.as_bytes(), out);
    }
    for letter in text.chars() {
        if !letter.is_ascii_alphanumeric() && (letter.is_control() || RESERVED.contains(letter)) {
            percent_encode(letter.encode_utf8(&mut [0; 4]).as_bytes(), out);
        } else {
            out.push(letter);
        }
    }
}

fn percent_encode(bytes: &[u8], out: &mut String) {
    bytes.iter().for_each(|byte| _ = write!(out, "%{byte:02X}"));
}

/// The key for a pattern.
pub(crate) fn with_offset(mut pattern: &str, offset: i64) -> String {
    let mut key = String::with_capacity(pattern.len() + 20);
    while let Some(start) = pattern.find('\0') {
        let rest = pattern[start..].trim_start_matches('\0');
        let width = pattern.len() - start - rest.len();
        _ = write!(key, "{}{offset:0width$}", &pattern[..start]);
        pattern = rest;
    }
    key + pattern
}

/// Why a key is not valid in every store.
pub(crate) fn check_key(key: &str) -> Result<(), &'static str> {
    if key.len() > KEY_BYTES_MAX {
        return Err("is longer than 1,024 bytes");
    }
    key.split('/').try_for_each(|segment| match segment {
        "" => Err("has an empty segment"),
        "." | ".." => Err("has the segment . or .."),
        _ if segment.len() > SEGMENT_BYTES_MAX => Err("has a segment of more than 255 bytes"),
        _ if segment.contains(char::is_control) => Err("has a control character"),
        _ => Ok(()),
    })
}

fn check_data_key(key: &str) -> Result<(), &'static str> {
    if key.split('/').any(|segment| segment == journal::DIRECTORY) {
        return Err("has the segment _klamm, which is reserved for the journals");
    }
    check_key(key)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn escaped(text: &str) -> String {
        let mut out = String::new();
        escape(text, &mut out);
        out
    }

    fn unescaped(mut text: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        while let Some((byte, rest)) = text.split_first() {
            let (digits, rest) = rest.split_at(if *byte == b'%' { 2 } else { 0 });
            out.push(u8::from_str_radix(str::from_utf8(digits).unwrap(), 16).unwrap_or(*byte));
            text = rest;
        }
        out
    }

    #[test]
    fn only_characters_with_a_meaning_are_escaped() {
        assert_eq!(escaped("Zürich 12:00+x_1.5-東"), "Zürich 12:00+x_1.5-東");
        assert_eq!(escaped("../a'\";\0"), "..%2Fa%27%22%3B%00");
        assert_eq!(escaped(".."), "%2E%2E");
        assert_eq!(with_offset("\0/t+\0\0\0\0.json", 42), "42/t+0042.json");
    }

    proptest! {
        #![proptest_config(crate::testing::cases(300))]

        #[test]
        fn any_text_becomes_one_valid_segment(text in "[./%\\\\\0\n\u{85}é0-2A]{1,8}") {
            let segment = escaped(&text);
            prop_assert!(check_key(&segment).is_ok() && !segment.contains('/'));
            prop_assert_eq!(unescaped(segment.as_bytes()), text.as_bytes());
        }
    }
}
