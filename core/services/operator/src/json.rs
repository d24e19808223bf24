//! Reading and comparing JSON. A missing value, or one of another type, reads as empty.

use std::fmt::Write as _;

use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

pub(crate) trait Json {
    fn text(&self) -> &str;
    fn items(&self) -> &[Value];
    fn entries(&self) -> impl Iterator<Item = (&String, &Value)>;
    fn integer<T: TryFrom<i64>>(&self) -> Option<T>;
    /// A string, number or boolean as the value of a configuration key.
    fn scalar(&self) -> Option<String>;
    /// The value as an object. Any other type is replaced by an empty one.
    fn members(&mut self) -> &mut Map<String, Value>;
    /// Sets a member, unless the new value is null.
    fn set(&mut self, key: &str, value: impl Into<Value>);
    /// Adds the members of `other`, and replaces those with the same key.
    fn add_all(&mut self, other: &Value);
    /// Whether this value has everything that `wanted` has. Kubernetes adds defaults to objects, and omits empty values.
    fn includes(&self, wanted: &Value) -> bool;
}

impl Json for Value {
    fn text(&self) -> &str {
        self.as_str().unwrap_or_default()
    }

    fn items(&self) -> &[Value] {
        self.as_array().map_or(&[], Vec::as_slice)
    }

    fn entries(&self) -> impl Iterator<Item = (&String, &Self)> {
        self.as_object().into_iter().flatten()
    }

    fn integer<T: TryFrom<i64>>(&self) -> Option<T> {
        self.as_i64()?.try_into().ok()
    }

    fn scalar(&self) -> Option<String> {
        match self {
            Self::String(text) => Some(text.clone()),
            Self::Number(_) | Self::Bool(_) => Some(self.to_string()),
            _ => None,
        }
    }

    fn members(&mut self) -> &mut Map<String, Value> {
        if !self.is_object() {
            *self = Self::Object(Map::new());
        }
        self.as_object_mut().expect("it was made an object")
    }

    fn set(&mut self, key: &str, value: impl Into<Self>) {
        let value = value.into();
        if !value.is_null() {
            self.members().insert(key.to_owned(), value);
        }
    }

    fn add_all(&mut self, other: &Self) {
        other.entries().for_each(|(key, value)| self.set(key, value.clone()));
    }

    fn includes(&self, wanted: &Self) -> bool {
        match wanted {
            Self::Null => true,
            Self::Object(members) => members.iter().all(|(key, value)| self[key].includes(value)),
            Self::Array(items) => {
                let own = self.items();
                own.len() == items.len() && own.iter().zip(items).all(|(own, item)| own.includes(item))
            }
            _ => self == wanted,
        }
    }
}

/// A short digest of some texts, for annotations.
pub(crate) fn digest(parts: &[&str]) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    hash.finalize()[..10].iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// A time as Kubernetes writes it, with this many fractional digits.
pub(crate) fn format_time(wall_ms: i64, digits: usize) -> String {
    format!("{:.digits$}", jiff::Timestamp::from_millisecond(wall_ms).unwrap_or(jiff::Timestamp::MAX))
}

pub(crate) fn parse_time(text: &str) -> Option<i64> {
    text.parse().ok().map(jiff::Timestamp::as_millisecond)
}

/// Items separated by commas.
pub(crate) fn joined(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}
