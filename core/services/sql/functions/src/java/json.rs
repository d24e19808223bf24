//! JSON documents as Jackson reads and prints them: members keep their order, and numbers their digits.

use std::collections::BTreeMap;
use std::fmt;

use klamm_java::number;
use serde::Deserializer;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

/// The deepest nesting of a value that is printed.
const DEPTH_MAX: usize = 100;

/// A valid JSON value, which is parsed further on demand.
#[derive(Clone, Copy)]
pub(crate) struct Json<'a>(&'a str);

impl<'a> Json<'a> {
    /// The first value of a text. As in Jackson, whatever follows it is ignored.
    pub(crate) fn parse(text: &'a str) -> Result<Self, String> {
        match serde_json::Deserializer::from_str(text).into_iter::<&RawValue>().next() {
            Some(Ok(value)) => Ok(Self(value.get())),
            Some(Err(error)) => Err(format!("the text is not valid JSON: {error}")),
            None => Err("the text is not valid JSON: it is empty".into()),
        }
    }

    /// The value as it was written.
    pub(crate) fn source(self) -> &'a str {
        self.0
    }

    pub(crate) fn string(self) -> Option<String> {
        self.0.starts_with('"').then(|| serde_json::from_str(self.0).ok())?
    }

    pub(crate) fn items(self) -> Option<Vec<Self>> {
        let items: Vec<&RawValue> = self.0.starts_with('[').then(|| serde_json::from_str(self.0).ok())??;
        Some(items.into_iter().map(|item| Self(item.get())).collect())
    }

    pub(crate) fn members(self) -> Option<Vec<(String, Self)>> {
        self.members_as_written().map(without_duplicates)
    }

    /// A member of an object, or an item of an array by its index from 0.
    pub(crate) fn child(self, step: &str) -> Option<Self> {
        match self.items() {
            Some(items) => items.get(step.parse::<usize>().ok()?).copied(),
            None => self.members_as_written()?.into_iter().rfind(|it| it.0 == step).map(|it| it.1),
        }
    }

    /// `JsonNode.toString`: compact, with canonical strings and numbers.
    pub(crate) fn text(self) -> Result<String, String> {
        let mut out = String::with_capacity(self.0.len());
        self.write(&mut out, 0).map(|()| out)
    }

    fn members_as_written(self) -> Option<Vec<(String, Self)>> {
        self.0
            .starts_with('{')
            .then(|| serde_json::Deserializer::from_str(self.0).deserialize_map(Members).ok())?
    }

    fn write(self, out: &mut String, depth: usize) -> Result<(), String> {
        if depth > DEPTH_MAX {
            return Err(format!("the JSON value is nested more than {DEPTH_MAX} levels deep"));
        }
        if let Some(items) = self.items() {
            return write_array(out, items, |out, item| item.write(out, depth + 1));
        }
        if let Some(members) = self.members() {
            return write_object(out, members, |out, value| value.write(out, depth + 1));
        }
        match (self.string(), number::parse_decimal(self.0)) {
            (Some(text), _) => write_string(out, &text),
            (_, Some(decimal)) => out.push_str(&number::decimal_text(&decimal)),
            _ if self.0.ends_with(|last: char| last.is_ascii_digit()) => {
                return Err("a JSON number is too large".into());
            }
            _ => out.push_str(self.0),
        }
        Ok(())
    }
}

/// A repeated name keeps its first position and its last value.
pub(crate) fn without_duplicates<T>(members: Vec<(String, T)>) -> Vec<(String, T)> {
    let (mut positions, mut unique) = (BTreeMap::new(), Vec::<(String, T)>::new());
    for (name, value) in members {
        let position = *positions.entry(name.clone()).or_insert(unique.len());
        match unique.get_mut(position) {
            Some(member) => member.1 = value,
            None => unique.push((name, value)),
        }
    }
    unique
}

pub(crate) fn write_array<T>(
    out: &mut String,
    items: impl IntoIterator<Item = T>,
    write: impl FnMut(&mut String, T) -> Result<(), String>,
) -> Result<(), String> {
    write_list(out, ['[', ']'], items, write)
}

pub(crate) fn write_object<K: AsRef<str>, T>(
    out: &mut String,
    members: impl IntoIterator<Item = (K, T)>,
    mut write: impl FnMut(&mut String, T) -> Result<(), String>,
) -> Result<(), String> {
    write_list(out, ['{', '}'], members, |out, (name, value)| {
        write_string(out, name.as_ref());
        out.push(':');
        write(out, value)
    })
}

fn write_list<T>(
    out: &mut String,
    [open, close]: [char; 2],
    items: impl IntoIterator<Item = T>,
    mut write: impl FnMut(&mut String, T) -> Result<(), String>,
) -> Result<(), String> {
    out.push(open);
    for (index, item) in items.into_iter().enumerate() {
        out.extend((index > 0).then_some(','));
        write(out, item)?;
    }
    out.push(close);
    Ok(())
}

/// Unlike serde_json, Jackson writes hexadecimal escapes in upper case.
pub(crate) fn write_string(out: &mut String, text: &str) {
    out.push('"');
    for next in text.chars() {
        match next {
            '"' | '\\' => out.extend(['\\', next]),
            '\x08' => out.push_str("\\b"),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\x0c' => out.push_str("\\f"),
            '\r' => out.push_str("\\r"),
            '\0'..='\x1f' => out.push_str(&format!("\\u{:04X}", u32::from(next))),
            other => out.push(other),
        }
    }
    out.push('"');
}

/// The steps of a path such as `$.a[0]["b.c"]`.
pub(crate) fn path(text: &str) -> Result<Vec<String>, String> {
    let invalid = || format!("invalid JSON path '{text}'; write it like $.items[0].name");
    let (mut steps, mut rest) = (Vec::new(), text.strip_prefix('$').ok_or_else(invalid)?);
    while !rest.is_empty() {
        let (step, after) = path_step(rest).ok_or_else(invalid)?;
        steps.push(step);
        rest = after;
    }
    Ok(steps)
}

fn path_step(text: &str) -> Option<(String, &str)> {
    if text.starts_with("[\"") {
        let name = Json::parse(&text[1..]).ok()?;
        return Some((name.string()?, text[1 + name.0.len()..].strip_prefix(']')?));
    }
    let (step, rest) = match text.strip_prefix('.') {
        Some(name) => name.split_at(name.find(['.', '[']).unwrap_or(name.len())),
        None => text.strip_prefix('[')?.split_once(']')?,
    };
    (!step.is_empty()).then(|| (step.into(), rest))
}

struct Members;

impl<'a> Visitor<'a> for Members {
    type Value = Vec<(String, Json<'a>)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::new();
        while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
            members.push((name, Json(value.get())));
        }
        Ok(members)
    }
}
