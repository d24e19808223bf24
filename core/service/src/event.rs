//! Structured events.

use std::fmt;

use bytes::Bytes;
use klamm_wire::Str;

/// The importance of an event, as in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Level {
    /// For developers and for the simulator's checkers.
    Debug,
    /// A normal change of state.
    Info,
    /// A failure from which the service recovers.
    Warn,
    /// A failure that needs an operator.
    Error,
}

/// The value of a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Value {
    /// Any integer.
    Integer(i128),
    /// A flag.
    Flag(bool),
    /// Text, which may come from a user.
    Text(Str),
    /// Bytes, such as the key of a record.
    Bytes(Bytes),
}

macro_rules! value_from {
    ($($source:ty => |$value:ident| $result:expr,)*) => {$(
        impl From<$source> for Value {
            fn from($value: $source) -> Self {
                $result
            }
        }
    )*};
}

value_from! {
    i32 => |value| Self::Integer(value.into()),
    i64 => |value| Self::Integer(value.into()),
    u32 => |value| Self::Integer(value.into()),
    u64 => |value| Self::Integer(value.into()),
    usize => |value| Self::Integer(value as i128),
    bool => |value| Self::Flag(value),
    &str => |value| Self::Text(value.into()),
    String => |value| Self::Text(value.into()),
    Str => |value| Self::Text(value),
    Bytes => |value| Self::Bytes(value),
}

/// Text and bytes are quoted and escaped, so that a value cannot forge a field or a line.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer(value) => write!(f, "{value}"),
            Self::Flag(value) => write!(f, "{value}"),
            Self::Text(value) => write!(f, "{:?}", &**value),
            Self::Bytes(value) => write!(f, "\"{}\"", value.escape_ascii()),
        }
    }
}

/// Something that has happened in a service: `Event::info("schema registered").with("id", 7)`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Event {
    /// The importance.
    pub level: Level,
    /// A constant text by which checkers and log searches find the event.
    pub name: &'static str,
    /// The details, in order.
    pub fields: Vec<(&'static str, Value)>,
}

impl Event {
    /// An event at [`Level::Debug`].
    pub fn debug(name: &'static str) -> Self {
        Self { level: Level::Debug, name, fields: Vec::new() }
    }

    /// An event at [`Level::Info`].
    pub fn info(name: &'static str) -> Self {
        Self { level: Level::Info, ..Self::debug(name) }
    }

    /// An event at [`Level::Warn`].
    pub fn warn(name: &'static str) -> Self {
        Self { level: Level::Warn, ..Self::debug(name) }
    }

    /// An event at [`Level::Error`].
    pub fn error(name: &'static str) -> Self {
        Self { level: Level::Error, ..Self::debug(name) }
    }

    /// Adds a field.
    #[must_use]
    pub fn with(mut self, key: &'static str, value: impl Into<Value>) -> Self {
        self.fields.push((key, value.into()));
        self
    }

    /// The value of a field.
    pub fn field(&self, key: &str) -> Option<&Value> {
        self.fields.iter().find(|(name, _)| *name == key).map(|(_, value)| value)
    }

    /// The value of a field that is an integer in the range of `i64`.
    pub fn integer(&self, key: &str) -> Option<i64> {
        match self.field(key)? {
            Value::Integer(value) => i64::try_from(*value).ok(),
            _ => None,
        }
    }

    /// The value of a field that is text.
    pub fn text(&self, key: &str) -> Option<&str> {
        match self.field(key)? {
            Value::Text(value) => Some(value),
            _ => None,
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)?;
        self.fields.iter().try_for_each(|(key, value)| write!(f, " {key}={value}"))
    }
}
