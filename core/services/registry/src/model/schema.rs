//! A schema as the registry stores it, and its guid.

use std::fmt;
use std::sync::Arc;

use klamm_schema::Format;
use md5::{Digest, Md5};
use serde::{Deserialize, Serialize, Serializer};

use super::contract::{Metadata, RuleSet, VERSION_PROPERTY};
use super::subject::Name;

/// An MD5 digest, printed as a UUID without version bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Guid([u8; 16]);

impl Guid {
    pub(crate) fn of(text: &str) -> Self {
        Self(Md5::digest(text).into())
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is_valid = |(index, byte): (usize, u8)| match index {
            8 | 13 | 18 | 23 => byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        };
        if text.len() != 36 || !text.bytes().enumerate().all(is_valid) {
            return None;
        }
        u128::from_str_radix(&text.replace('-', ""), 16).ok().map(|number| Self(number.to_be_bytes()))
    }
}

impl fmt::Display for Guid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", u128::from_be_bytes(self.0));
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}

impl Serialize for Guid {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Reference {
    pub(crate) name: String,
    /// As the client wrote it: without a context, it is in that of the referring schema.
    pub(crate) subject: String,
    #[serde(deserialize_with = "klamm_schema::json::coerced")]
    pub(crate) version: i32,
}

/// Everything that makes two schemas the same one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Content {
    pub(crate) format: Format,
    pub(crate) text: Box<str>,
    pub(crate) references: Vec<Reference>,
    pub(crate) metadata: Option<Box<Metadata>>,
    pub(crate) rule_set: Option<Box<RuleSet>>,
}

impl Content {
    pub(crate) fn digest(&self) -> Guid {
        let mut md5 = Md5::new();
        md5.update(&*self.text);
        for reference in &self.references {
            md5.update(&reference.name);
            md5.update(&reference.subject);
            md5.update(reference.version.to_be_bytes());
        }
        if let Some(metadata) = &self.metadata {
            md5.update([1]);
            metadata.hash(&mut md5);
        }
        if let Some(rule_set) = &self.rule_set {
            md5.update([1]);
            rule_set.hash(&mut md5);
        }
        Guid(md5.finalize().into())
    }

    /// Whether message indexes can depend on how they are counted.
    pub(crate) fn may_have_maps(&self) -> bool {
        self.format == Format::Protobuf && (self.text.contains("map<") || self.text.contains("map_entry"))
    }

    pub(crate) fn metadata_without_version(&self) -> Metadata {
        let mut metadata = self.metadata.as_deref().cloned().unwrap_or_default();
        metadata.properties.remove(VERSION_PROPERTY);
        metadata
    }

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }
}

/// How the records of a Protobuf schema with maps name their message (decision 0044).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum MessageIndexes {
    /// They count the messages that the text declares.
    Declared,
    /// The same in a text of another registry, whose normalization may have removed declared entry types.
    Imported,
    /// They also count the entry type of each `map` field.
    Compiled,
}

/// A schema with its id. The versions that have it share one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Schema {
    pub(crate) id: i32,
    pub(crate) content: Content,
    pub(crate) digest: Guid,
    /// The guid in its record. Records of Karapace, and of Confluent's registry before 8.0, have none.
    pub(crate) recorded_guid: Option<Guid>,
    pub(crate) message_indexes: MessageIndexes,
}

impl Schema {
    pub(crate) fn new(id: i32, content: Content) -> Self {
        let digest = content.digest();
        Self { id, content, digest, recorded_guid: Some(digest), message_indexes: MessageIndexes::Declared }
    }

    pub(crate) fn guid(&self) -> Guid {
        self.recorded_guid.unwrap_or(self.digest)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) number: i32,
    pub(crate) is_deleted: bool,
    pub(crate) schema: Arc<Schema>,
    /// That of its record, once that has been read.
    pub(crate) timestamp_ms: Option<i64>,
}

/// A version in JSON, for responses and for the topic.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VersionJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) guid: Option<Guid>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<&'static str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [Reference],
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<&'a RuleSet>,
    pub(crate) schema: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) deleted: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) max_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ts: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) message_indexes: Option<MessageIndexes>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub(crate) aliases: &'a [Name],
}

impl<'a> VersionJson<'a> {
    pub(crate) fn new(subject: &'a str, version: &'a Version) -> Self {
        let content = &version.schema.content;
        Self {
            subject: Some(subject),
            version: Some(version.number),
            id: Some(version.schema.id),
            guid: Some(version.schema.guid()),
            schema_type: (content.format != Format::Avro).then(|| content.format.name()),
            references: &content.references,
            metadata: content.metadata.as_deref(),
            rule_set: content.rule_set.as_deref(),
            schema: &content.text,
            deleted: Some(version.is_deleted),
            max_id: None,
            ts: version.timestamp_ms,
            message_indexes: Some(version.schema.message_indexes)
                .filter(|it| *it == MessageIndexes::Compiled),
            aliases: &[],
        }
    }
}
