//! A schema as the registry stores it, and its guid.

use std::fmt;
use std::sync::Arc;

use klamm_schema::Format;
use md5::{Digest, Md5};
use serde::{Deserialize, Serialize, Serializer};

use super::contract::{Metadata, RuleSet};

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

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }
}

/// A schema with its id. The versions that have it share one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Schema {
    pub(crate) id: i32,
    pub(crate) content: Content,
    pub(crate) digest: Guid,
    /// The guid in its record. Records of Karapace, and of Confluent's registry before 8.0, have none.
    pub(crate) recorded_guid: Option<Guid>,
}

impl Schema {
    pub(crate) fn new(id: i32, content: Content) -> Self {
        let digest = content.digest();
        Self { id, content, digest, recorded_guid: Some(digest) }
    }

    pub(crate) fn guid(&self) -> Guid {
        self.recorded_guid.unwrap_or(self.digest)
    }

    /// Whether another registry has printed the text, and may have reordered it.
    pub(crate) fn is_foreign(&self) -> bool {
        self.recorded_guid.is_none()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) number: i32,
    pub(crate) is_deleted: bool,
    pub(crate) schema: Arc<Schema>,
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
            deleted: version.is_deleted.then_some(true),
            max_id: None,
        }
    }
}
