//! The encodings of JWTs and JWKS documents: JSON objects and base64url.
//!
//! `serde_json` validates a document without recursion, and members are decoded only when they are needed. A claim that Klamm does
//! not look at can therefore hold any legal JSON, including numbers and strings that Rust's types cannot represent.

use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use serde_json::value::RawValue;

/// The deepest nesting that is accepted. Source: Jackson's `StreamReadConstraints`.
const DEPTH_MAX: usize = 1000;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Decodes base64url like `java.util.Base64.getUrlDecoder`.
pub(super) fn decode_strict(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text).ok()
}

/// Decodes like jose4j: either alphabet, up to the first padding, and other characters are skipped.
pub(super) fn decode(text: &str) -> Vec<u8> {
    let symbol = |byte: u8| match byte {
        b'+' | b'-' => Some(b'-'),
        b'/' | b'_' => Some(b'_'),
        _ => byte.is_ascii_alphanumeric().then_some(byte),
    };
    let mut symbols: Vec<u8> = text.bytes().take_while(|byte| *byte != b'=').filter_map(symbol).collect();
    if symbols.len() % 4 == 1 {
        symbols.pop();
    }
    BASE64.decode(symbols).unwrap_or_default()
}

/// Java's `String.trim`, which leaves Unicode spaces in place: they are part of a principal's name.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

/// Why a document is not a usable JSON object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Malformed {
    /// Not UTF-8, not JSON, or not an object.
    Syntax,
    /// An object has two members of one name.
    Duplicate,
    /// Nested deeper than [`DEPTH_MAX`].
    Depth,
}

/// A member has another JSON type than the expected one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WrongType;

/// A JSON value that has been validated, but not decoded.
#[derive(Clone, Copy, Debug)]
pub(super) struct Value<'a>(&'a RawValue);

impl<'a> Value<'a> {
    fn starts_with(self, wanted: impl Fn(char) -> bool) -> bool {
        self.0.get().starts_with(wanted)
    }

    /// The value as it was written.
    pub(super) fn json(self) -> &'a str {
        self.0.get()
    }

    pub(super) fn is_null(self) -> bool {
        self.json() == "null"
    }

    pub(super) fn is_string(self) -> bool {
        self.starts_with(|first| first == '"')
    }

    pub(super) fn string(self) -> Option<String> {
        serde_json::from_str(self.json()).ok()
    }

    pub(super) fn array(self) -> Option<Vec<Self>> {
        let elements: Vec<&RawValue> = serde_json::from_str(self.json()).ok()?;
        Some(elements.into_iter().map(Self).collect())
    }

    pub(super) fn object(self) -> Option<Object<'a>> {
        serde_json::from_str(self.json()).ok().map(Object)
    }

    /// The nearest floating-point number, which may be infinite.
    pub(super) fn number(self) -> Option<f64> {
        self.starts_with(|first| first == '-' || first.is_ascii_digit()).then(|| self.json().parse().ok())?
    }

    /// A number without its fraction. `None` for an integer that needs more than 64 bits.
    pub(super) fn integer(self) -> Option<i64> {
        let number = self.number()?;
        if self.json().contains(['.', 'e', 'E']) { Some(number as i64) } else { self.json().parse().ok() }
    }
}

/// A JSON object.
#[derive(Clone, Debug)]
pub(super) struct Object<'a>(BTreeMap<String, &'a RawValue>);

impl<'a> Object<'a> {
    /// Parses a document in time that grows with its length.
    pub(super) fn parse(document: &'a [u8]) -> Result<Self, Malformed> {
        let text = core::str::from_utf8(document).map_err(|_| Malformed::Syntax)?;
        let members = serde_json::from_str(text).map_err(|_| Malformed::Syntax)?;
        check_structure(text)?;
        Ok(Self(members))
    }

    /// A member, even if it is `null`.
    pub(super) fn member(&self, name: &str) -> Option<Value<'a>> {
        self.0.get(name).copied().map(Value)
    }

    /// A member; `null` counts as absent.
    pub(super) fn get(&self, name: &str) -> Option<Value<'a>> {
        self.member(name).filter(|value| !value.is_null())
    }

    /// A member that has to be a string, if it is present.
    pub(super) fn string(&self, name: &str) -> Result<Option<String>, WrongType> {
        self.get(name).map(|value| value.string().ok_or(WrongType)).transpose()
    }

    pub(super) fn members(&self) -> impl Iterator<Item = (&str, Value<'a>)> {
        self.0.iter().map(|(name, value)| (name.as_str(), Value(value)))
    }
}

/// Looks for duplicate member names and excessive nesting in valid JSON. `serde_json` reports neither for values that it skips.
fn check_structure(json: &str) -> Result<(), Malformed> {
    let bytes = json.as_bytes();
    let mut open: Vec<BTreeSet<Cow<'_, str>>> = Vec::new();
    let (mut at, mut last_string) = (0, "");
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'{' | b'[' if open.len() == DEPTH_MAX => return Err(Malformed::Depth),
            b'{' | b'[' => open.push(BTreeSet::new()),
            b'}' | b']' => drop(open.pop()),
            b'"' => {
                let start = at;
                at += 1;
                while bytes[at] != b'"' {
                    at += if bytes[at] == b'\\' { 2 } else { 1 };
                }
                last_string = &json[start..=at];
            }
            b':' => {
                let written = Cow::Borrowed(&last_string[1..last_string.len() - 1]);
                let name = match written.contains('\\') {
                    true => serde_json::from_str::<String>(last_string).map_or(written, Cow::Owned),
                    false => written,
                };
                if !open.last_mut().expect("a member is inside an object").insert(name) {
                    return Err(Malformed::Duplicate);
                }
            }
            _ => {}
        }
        at += 1;
    }
    Ok(())
}

/// A string as JSON.
pub(super) fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("every string has a JSON form")
}

/// An object as base64url, from member names and their values as JSON.
pub(super) fn encode_object(members: &BTreeMap<&str, String>) -> String {
    let members: Vec<String> =
        members.iter().map(|(name, value)| alloc::format!("{}:{value}", quoted(name))).collect();
    base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(alloc::format!("{{{}}}", members.join(",")))
}
