//! JSON as it is written in a test file: numbers keep their digits, and comments are allowed.

use std::fmt;

use klamm_schema::DataError;
use klamm_schema::json::{Scanner, deeper};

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
        let mut scanner = Scanner::new(&text);
        let json = Self::read(&mut scanner, 0).and_then(|json| scanner.end().map(|()| json));
        json.map_err(|error| locate(&error, &text, &scanner))
    }

    /// Parses the value at the start of a text, and returns the rest.
    pub(crate) fn parse_first(text: &str) -> Result<(Self, &str), String> {
        let mut scanner = Scanner::new(text);
        let first = Self::read(&mut scanner, 0).map_err(|error| locate(&error, text, &scanner))?;
        Ok((first, text[scanner.position()..].trim_start()))
    }

    fn read(scanner: &mut Scanner<'_>, depth: usize) -> Result<Self, DataError> {
        Ok(match scanner.peek()? {
            b'n' => scanner.word("null").map(|_| Self::Null)?,
            b't' => scanner.word("true").map(|_| Self::Boolean(true))?,
            b'f' => scanner.word("false").map(|_| Self::Boolean(false))?,
            b'"' => Self::Text(scanner.string()?.into_owned()),
            b'[' => {
                let mut elements = Vec::new();
                scanner.elements(|scanner| {
                    Self::read(scanner, deeper(depth)?).map(|json| elements.push(json))
                })?;
                Self::Array(elements)
            }
            b'{' => {
                let mut members = Vec::new();
                scanner.members(|scanner, name| {
                    Self::read(scanner, deeper(depth)?).map(|json| members.push((name.to_owned(), json)))
                })?;
                Self::Object(members)
            }
            _ => Self::Number(scanner.number()?.text.to_owned()),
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

/// An error with the place at which the scanner has stopped.
fn locate(error: &DataError, text: &str, scanner: &Scanner<'_>) -> String {
    let lines = text.as_bytes()[..scanner.position()].split(|byte| *byte == b'\n');
    let (line, column) = lines.fold((0, 0), |(count, _), line| (count + 1, line.len() + 1));
    format!("{error}, at line {line} column {column}")
}
