//! Sets of JSON types.

use std::fmt;
use std::ops::{BitAnd, BitOr, Not};

use jsonschema::Draft;
use serde_json::Value as Json;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Types(u8);

impl Types {
    pub(super) const NONE: Self = Self(0);
    pub(super) const NULL: Self = Self(1);
    pub(super) const BOOLEAN: Self = Self(2);
    /// Integers that are written without a fraction or an exponent. Draft 4 has no others.
    const PLAIN_INTEGER: Self = Self(4);
    pub(super) const INTEGER: Self = Self(4 | 8);
    pub(super) const NUMBER: Self = Self(4 | 8 | 16);
    pub(super) const STRING: Self = Self(32);
    pub(super) const ARRAY: Self = Self(64);
    pub(super) const OBJECT: Self = Self(128);
    pub(super) const ALL: Self = Self(255);

    const NAMES: [(&str, Self); 7] = [
        ("null", Self::NULL),
        ("boolean", Self::BOOLEAN),
        ("number", Self::NUMBER),
        ("integer", Self::INTEGER),
        ("string", Self::STRING),
        ("array", Self::ARRAY),
        ("object", Self::OBJECT),
    ];

    /// The types that the keyword `type` allows.
    pub(super) fn allowed_by(keyword: &Json, draft: Draft) -> Self {
        match keyword {
            Json::Array(names) => {
                names.iter().fold(Self::NONE, |all, name| all | Self::allowed_by(name, draft))
            }
            Json::String(name) if name == "integer" && draft == Draft::Draft4 => Self::PLAIN_INTEGER,
            _ => Self::NAMES.iter().find(|(name, _)| keyword == name).map_or(Self::ALL, |(_, types)| *types),
        }
    }

    /// The types of all values that equal this one.
    pub(super) fn of(value: &Json) -> Self {
        match value {
            Json::Null => Self::NULL,
            Json::Bool(_) => Self::BOOLEAN,
            Json::Number(number) if number.as_f64().is_some_and(|it| it.fract() == 0.0) => Self::INTEGER,
            Json::Number(_) => Self::NUMBER & !Self::INTEGER,
            Json::String(_) => Self::STRING,
            Json::Array(_) => Self::ARRAY,
            Json::Object(_) => Self::OBJECT,
        }
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self & other != Self::NONE
    }

    pub(super) fn is_within(self, other: Self) -> bool {
        self & other == self
    }

    /// The sets of one type in this set.
    pub(super) fn each(self) -> impl Iterator<Item = Self> {
        (0..8).map(|bit| Self(1 << bit)).filter(move |it| it.overlaps(self))
    }

    /// The names of the types, with their sets. Integers are not listed beside numbers.
    pub(super) fn named(self) -> impl Iterator<Item = (&'static str, Self)> {
        let other_numbers =
            if (self & Self::NUMBER).is_within(Self::INTEGER) { Self::NUMBER } else { Self::INTEGER };
        Self::NAMES.into_iter().filter(move |(_, it)| it.overlaps(self) && *it != other_numbers)
    }
}

impl fmt::Display for Types {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.named().map(|(name, _)| name).collect();
        f.write_str(&if names.is_empty() { "no value".into() } else { names.join(", ") })
    }
}

impl BitAnd for Types {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for Types {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl Not for Types {
    type Output = Self;

    fn not(self) -> Self {
        Self(!self.0)
    }
}
