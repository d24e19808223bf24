//! Formats and their properties.

use std::fmt;
use std::str::FromStr;

use klamm_sql_syntax::SqlError;
use serde::{Deserialize, Serialize};

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Side {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Side {
    /// The subject under which the schema of this side of a topic is registered.
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{self}")
    }

    /// The start of the names of this side's properties.
    pub(crate) fn prefix(self) -> &'static str {
        match self {
            Self::Key => "KEY",
            Self::Value => "VALUE",
        }
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Key { "key" } else { "value" })
    }
}

/// The name of a format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[non_exhaustive]
pub enum FormatKind {
    /// One value, as Kafka's own serializers write it.
    Kafka,
    /// No key.
    None,
    /// One line of CSV.
    Delimited,
    /// JSON.
    Json,
    /// JSON after a schema id.
    JsonSr,
    /// Avro after a schema id.
    Avro,
    /// Protobuf after a schema id.
    Protobuf,
    /// Protobuf without a registry.
    #[serde(rename = "PROTOBUF_NOSR")]
    ProtobufNoSr,
}

impl FormatKind {
    /// All formats.
    pub const ALL: &[Self] = &[
        Self::Kafka,
        Self::None,
        Self::Delimited,
        Self::Json,
        Self::JsonSr,
        Self::Avro,
        Self::Protobuf,
        Self::ProtobufNoSr,
    ];

    /// The name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kafka => "KAFKA",
            Self::None => "NONE",
            Self::Delimited => "DELIMITED",
            Self::Json => "JSON",
            Self::JsonSr => "JSON_SR",
            Self::Avro => "AVRO",
            Self::Protobuf => "PROTOBUF",
            Self::ProtobufNoSr => "PROTOBUF_NOSR",
        }
    }

    /// Whether records name a registered schema. Only then can columns be inferred.
    pub fn uses_registry(self) -> bool {
        matches!(self, Self::JsonSr | Self::Avro | Self::Protobuf)
    }

    /// The language of the format's schemas, if it has any.
    pub fn language(self) -> Option<klamm_schema::Format> {
        match self {
            Self::JsonSr => Some(klamm_schema::Format::Json),
            Self::Avro => Some(klamm_schema::Format::Avro),
            Self::Protobuf | Self::ProtobufNoSr => Some(klamm_schema::Format::Protobuf),
            Self::Kafka | Self::None | Self::Delimited | Self::Json => None,
        }
    }

    /// Whether a single column can be the only field of a record.
    pub fn can_wrap(self) -> bool {
        !matches!(self, Self::Kafka | Self::None | Self::Delimited)
    }

    /// Whether a single column can be written without a record around it.
    pub fn can_unwrap(self) -> bool {
        !matches!(self, Self::None | Self::Protobuf | Self::ProtobufNoSr)
    }
}

impl FromStr for FormatKind {
    type Err = SqlError;

    fn from_str(name: &str) -> Result<Self, SqlError> {
        let name = name.to_uppercase();
        Self::ALL.iter().copied().find(|kind| kind.name() == name).ok_or_else(|| {
            SqlError::new(format!("Unknown format: {name}"))
                .suggest(&name, Self::ALL.iter().map(|it| it.name()))
        })
    }
}

impl fmt::Display for FormatKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// How Protobuf distinguishes NULL from zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[non_exhaustive]
pub enum Nullable {
    /// Fields are `optional`.
    Optional,
    /// Fields have types such as `google.protobuf.StringValue`.
    Wrapper,
}

/// A format with its properties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Format {
    /// The name.
    pub kind: FormatKind,
    /// DELIMITED: the character between fields, if it is not the comma.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delimiter: Option<char>,
    /// The registered schema with which records are written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema_id: Option<i32>,
    /// The name of the record or message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
    /// Protobuf: the representation of NULL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nullable: Option<Nullable>,
}

impl Format {
    /// A format without properties.
    pub fn new(kind: FormatKind) -> Self {
        Self { kind, delimiter: None, schema_id: None, full_name: None, nullable: None }
    }

    /// The Protobuf message that the format selects in a registered schema.
    pub(crate) fn message(&self) -> Option<&str> {
        self.full_name.as_deref().filter(|_| self.kind == FormatKind::Protobuf)
    }
}
