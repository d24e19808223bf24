//! JSON as it is written in a test file: numbers keep their digits, and comments are allowed.

use std::fmt;

use klamm_schema::limits;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// A JSON value. The last variants arise only from decoded records, whose types decide how they are compared.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Json {
    #[default]
    Null,
    Boolean(bool),
    Number(String),
    Text(String),
    Array(Vec<Self>),
    Object(Vec<(String, Self)>),
    Double(f64),
    Decimal(String),
    /// A line of the format DELIMITED, with its delimiter.
    Line(String, char),
    /// A map of Avro or Protobuf, which is also an array of entries.
    Map(Vec<(String, Self)>),
    /// A union, with a member for each branch.
    Union(Vec<(String, Self)>),
}

impl Json {
    /// Parses a file.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let text = without_comments(text.strip_prefix('\u{feff}').unwrap_or(text));
        Self::of(serde_json::from_str(&text).map_err(|error| error.to_string())?, 0)
    }

    /// Parses the value at the start of a text, and returns the rest.
    pub(crate) fn parse_first(text: &str) -> Result<(Self, &str), String> {
        let mut values = serde_json::Deserializer::from_str(text).into_iter();
        let first = values.next().ok_or("expected a JSON value")?.map_err(|error| error.to_string())?;
        Ok((Self::of(first, 0)?, text[values.byte_offset()..].trim_start()))
    }

    fn of(raw: &RawValue, depth: usize) -> Result<Self, String> {
        if depth > limits::RECORD_DEPTH {
            return Err(format!("the JSON is nested more than {} levels deep", limits::RECORD_DEPTH));
        }
        let (text, invalid) = (raw.get(), |error: serde_json::Error| error.to_string());
        Ok(match text.as_bytes()[0] {
            b'n' => Self::Null,
            b't' | b'f' => Self::Boolean(text == "true"),
            b'"' => Self::Text(serde_json::from_str(text).map_err(invalid)?),
            b'[' => {
                let elements: Vec<&RawValue> = serde_json::from_str(text).map_err(invalid)?;
                Self::Array(elements.into_iter().map(|it| Self::of(it, depth + 1)).collect::<Result<_, _>>()?)
            }
            b'{' => {
                let Members(members) = serde_json::from_str(text).map_err(invalid)?;
                let members = members.into_iter().map(|(name, it)| Ok((name, Self::of(it, depth + 1)?)));
                Self::Object(members.collect::<Result<_, String>>()?)
            }
            _ => Self::Number(text.to_owned()),
        })
    }

    /// The last member with this name, or else with this name in another letter case.
    pub(crate) fn member(&self, name: &str) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        let exact = members.iter().rfind(|(it, _)| it == name);
        let similar = || members.iter().rfind(|(it, _)| it.to_uppercase() == name.to_uppercase());
        exact.or_else(similar).map(|(_, value)| value)
    }

    /// Like [`Self::member`], but null counts as absent.
    pub(crate) fn given(&self, name: &str) -> Option<&Self> {
        self.member(name).filter(|value| **value != Self::Null)
    }

    /// The members of an object, or the entries of an array of objects with `key` and `value`.
    pub(crate) fn entries(&self) -> Option<Vec<(String, &Self)>> {
        match self {
            Self::Object(members) => {
                Some(members.iter().map(|(name, value)| (name.clone(), value)).collect())
            }
            Self::Array(entries) => entries
                .iter()
                .map(|entry| Some((entry.member("key")?.text(), entry.member("value")?)))
                .collect(),
            _ => None,
        }
    }

    /// A string without its quotation marks, or the JSON of anything else.
    pub(crate) fn text(&self) -> String {
        if let Self::Text(text) = self { text.clone() } else { self.to_string() }
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| serde_json::Value::from(text);
        let separator = |index: usize| if index == 0 { "" } else { "," };
        match self {
            Self::Null => f.write_str("null"),
            Self::Boolean(it) => it.fmt(f),
            Self::Number(text) | Self::Decimal(text) => f.write_str(text),
            Self::Text(text) | Self::Line(text, _) => quoted(text).fmt(f),
            Self::Double(number) => write!(f, "{number:?}"),
            Self::Array(elements) => {
                f.write_str("[")?;
                elements
                    .iter()
                    .enumerate()
                    .try_for_each(|(index, it)| write!(f, "{}{it}", separator(index)))?;
                f.write_str("]")
            }
            Self::Object(members) | Self::Map(members) | Self::Union(members) => {
                f.write_str("{")?;
                for (index, (name, value)) in members.iter().enumerate() {
                    write!(f, "{}{}:{value}", separator(index), quoted(name))?;
                }
                f.write_str("}")
            }
        }
    }
}

/// Replaces `//` and `/* */` comments by spaces, so that errors keep their line and column.
fn without_comments(text: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(start) = rest.find(['"', '/']) {
        out.push_str(&rest[..start]);
        rest = &rest[start..];
        let comment_len = match rest.get(..2) {
            Some("//") => Some(rest.find('\n').unwrap_or(rest.len())),
            Some("/*") => Some(rest[2..].find("*/").map_or(rest.len(), |end| end + 4)),
            _ => None,
        };
        let (token, after) = rest.split_at(comment_len.unwrap_or_else(|| token_len(rest)));
        match comment_len {
            Some(_) => out.extend(token.chars().map(|it| if it == '\n' { it } else { ' ' })),
            None => out.push_str(token),
        }
        rest = after;
    }
    out + rest
}

/// The length of the string, or of the stray slash, at the start of a text.
fn token_len(text: &str) -> usize {
    if text.starts_with('/') {
        return 1;
    }
    let mut is_escaped = true;
    let end = text.bytes().position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(text.len(), |end| end + 1)
}

/// The members of an object, in order and with duplicates.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut access: A) -> Result<Self, A::Error> {
        while let Some(member) = access.next_entry()? {
            self.0.push(member);
        }
        Ok(self)
    }
}
