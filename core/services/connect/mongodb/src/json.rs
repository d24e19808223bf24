//! Extended JSON, byte for byte as the Java driver writes it: keys must stay in their partitions after a takeover.

use std::fmt::Write as _;
use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::{Bson, Document, RawBsonRef, RawDocumentBuf, rawbson};
use klamm_connect_api::{Data, Error, Value};
use klamm_connect_transforms::{extended_json, java};

/// MongoDB stores at most 200 levels.
const DEPTH_MAX: usize = 256;
const YEAR_10000_MS: i64 = 253_402_300_800_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Strict,
    Relaxed,
    Extended,
    Simplified,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Writer {
    pub(crate) mode: Mode,
    pub(crate) separator: &'static str,
}

pub(crate) const RELAXED: Writer = Writer { mode: Mode::Relaxed, separator: ", " };

pub(crate) fn parse(text: &str) -> Result<Bson, Error> {
    extended_json(text)?.try_into().map_err(Error::data)
}

pub(crate) fn document(text: &str) -> Result<Document, Error> {
    if let Bson::Document(document) = parse(text)? {
        Ok(document)
    } else {
        Err(Error::data("The JSON must be an object"))
    }
}

pub(crate) fn raw(document: &Document) -> Result<RawDocumentBuf, Error> {
    document.try_into().map_err(Error::data)
}

impl Writer {
    pub(crate) fn text<'a>(self, value: impl Into<RawBsonRef<'a>>) -> Result<String, Error> {
        let mut out = String::with_capacity(256);
        self.write(&mut out, value.into(), 0).map(|()| out)
    }

    pub(crate) fn value<'a>(self, value: impl Into<RawBsonRef<'a>>) -> Result<Value, Error> {
        Ok(self.text(value)?.as_str().into())
    }

    fn write(self, out: &mut String, value: RawBsonRef<'_>, depth: usize) -> Result<(), Error> {
        match (value, self.mode) {
            _ if depth > DEPTH_MAX => return Err(Error::data("A document is nested too deeply")),
            (RawBsonRef::Document(fields), _) => {
                out.push('{');
                for (index, field) in fields.into_iter().enumerate() {
                    let (name, value) = field.map_err(Error::data)?;
                    *out += if index > 0 { self.separator } else { "" };
                    string(out, name.as_str());
                    *out += ": ";
                    self.write(out, value, depth + 1)?;
                }
                out.push('}');
            }
            (RawBsonRef::Array(elements), _) => {
                out.push('[');
                for (index, element) in elements.into_iter().enumerate() {
                    *out += if index > 0 { self.separator } else { "" };
                    self.write(out, element.map_err(Error::data)?, depth + 1)?;
                }
                out.push(']');
            }
            (RawBsonRef::JavaScriptCodeWithScope(script), _) => self.write(
                out,
                rawbson!({"$code": script.code, "$scope": script.scope.to_owned()}).as_raw_bson_ref(),
                depth + 1,
            )?,
            (RawBsonRef::RegularExpression(regex), Mode::Strict) => self.write(
                out,
                rawbson!({"$regex": regex.pattern.as_str(), "$options": regex.options.as_str()})
                    .as_raw_bson_ref(),
                0,
            )?,
            _ => self.scalar(out, value)?,
        }
        Ok(())
    }

    fn scalar(self, out: &mut String, value: RawBsonRef<'_>) -> Result<(), Error> {
        use Mode::{Extended, Relaxed, Simplified, Strict};
        let comma = self.separator;
        _ = match (value, self.mode) {
            (RawBsonRef::String(text), _) | (RawBsonRef::Symbol(text), Simplified) => {
                string(out, text);
                Ok(())
            }
            (RawBsonRef::Null, _) => write!(out, "null"),
            (RawBsonRef::Boolean(flag), _) => write!(out, "{flag}"),
            (RawBsonRef::Int32(number), Extended) => write!(out, r#"{{"$numberInt": "{number}"}}"#),
            (RawBsonRef::Int32(number), _) => write!(out, "{number}"),
            (RawBsonRef::Int64(number), Strict | Extended) => write!(out, r#"{{"$numberLong": "{number}"}}"#),
            (RawBsonRef::Int64(number), _) => write!(out, "{number}"),
            (RawBsonRef::Double(number), mode) => {
                let text = java::to_string(&Data::schemaless(Value::Float64(number)))?;
                if mode == Strict || (mode != Extended && number.is_finite()) {
                    out.write_str(&text)
                } else {
                    write!(out, r#"{{"$numberDouble": "{text}"}}"#)
                }
            }
            (RawBsonRef::Decimal128(number), Simplified) => write!(out, "\"{number}\""),
            (RawBsonRef::Decimal128(number), _) => write!(out, r#"{{"$numberDecimal": "{number}"}}"#),
            (RawBsonRef::ObjectId(id), Simplified) => write!(out, "\"{id}\""),
            (RawBsonRef::ObjectId(id), _) => write!(out, r#"{{"$oid": "{id}"}}"#),
            (RawBsonRef::Binary(binary), mode) => {
                match (STANDARD.encode(binary.bytes), u8::from(binary.subtype), mode) {
                    (data, _, Simplified) => write!(out, "\"{data}\""),
                    (data, kind, Strict) => {
                        write!(out, r#"{{"$binary": "{data}"{comma}"$type": "{kind:02X}"}}"#)
                    }
                    (data, kind, _) => {
                        write!(out, r#"{{"$binary": {{"base64": "{data}"{comma}"subType": "{kind:02X}"}}}}"#)
                    }
                }
            }
            (RawBsonRef::DateTime(time), mode) => match (time.timestamp_millis(), mode) {
                (ms, Strict) => write!(out, r#"{{"$date": {ms}}}"#),
                (_, Simplified) if let Ok(text) = time.try_to_rfc3339_string() => write!(out, "\"{text}\""),
                (0..YEAR_10000_MS, Relaxed) if let Ok(text) = time.try_to_rfc3339_string() => {
                    write!(out, r#"{{"$date": "{text}"}}"#)
                }
                (ms, _) => write!(out, r#"{{"$date": {{"$numberLong": "{ms}"}}}}"#),
            },
            // The remaining types are the same in all modes.
            (other, _) => {
                let json = Bson::try_from(other).map_err(Error::data)?.into_relaxed_extjson();
                return Self { mode: Relaxed, ..self }.write(out, (&raw(&plain(json))?).into(), 0);
            }
        };
        Ok(())
    }
}

/// A wrapper of Extended JSON as an ordinary document.
fn plain(json: serde_json::Value) -> Document {
    let field = |(name, value): (&String, &serde_json::Value)| {
        (
            name.clone(),
            if value.is_object() {
                plain(value.clone()).into()
            } else {
                Bson::try_from(value.clone()).unwrap_or_default()
            },
        )
    };
    json.as_object().into_iter().flatten().map(field).collect()
}

fn string(out: &mut String, text: &str) {
    out.push('"');
    if text.bytes().all(|byte| (b' '..=b'~').contains(&byte) && byte != b'"' && byte != b'\\') {
        *out += text;
    } else {
        for character in text.chars() {
            match "\"\\\x08\x0c\n\r\t".find(character) {
                Some(index) => out.extend(['\\', b"\"\\bfnrt"[index].into()]),
                None if is_printed(character) => out.push(character),
                None => character
                    .encode_utf16(&mut [0; 2])
                    .iter()
                    .for_each(|unit| _ = write!(out, "\\u{unit:04x}")),
            }
        }
    }
    out.push('"');
}

/// Java escapes by the general category of each UTF-16 unit.
fn is_printed(character: char) -> bool {
    static BLOCKS: [OnceLock<Vec<bool>>; 256] = [const { OnceLock::new() }; 256];
    let code = u32::from(character);
    let classify = || {
        let printed = java::Regex::new(r"[\p{Lu}\p{Ll}\p{Lt}\p{Lo}\p{N}\p{P}\p{S}\p{Zs}]")
            .expect("the pattern is valid");
        (code & !0xff..=code | 0xff)
            .map(|code| {
                char::from_u32(code).is_some_and(|other| printed.matches(&other.to_string()).unwrap_or(false))
            })
            .collect()
    };
    BLOCKS.get(code as usize >> 8).is_some_and(|block| block.get_or_init(classify)[code as usize & 0xff])
}

#[cfg(test)]
mod tests {
    use bson::{DateTime, Timestamp, doc};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]
        #[test]
        fn the_lossless_modes_are_read_back(text in "(?s).*", long: i64, time: u32, float in prop::num::f64::NORMAL | prop::num::f64::INFINITE) {
            let original = doc! {"a": [text, "\"NaN", long, float, {"b": DateTime::from_millis(long)}], "c": Timestamp { time, increment: 1 }, "d": Bson::MinKey};
            for mode in [Mode::Strict, Mode::Extended] {
                let text = Writer { mode, separator: "," }.text(&raw(&original).unwrap()).unwrap();
                prop_assert_eq!(&document(&text).unwrap(), &original);
            }
        }
    }
}
