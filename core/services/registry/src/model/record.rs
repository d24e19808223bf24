//! The records of the topic, in the format of Confluent's registry and Karapace.

use std::borrow::Cow;
use std::sync::Arc;

use klamm_schema::Format;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::contract::{Metadata, RuleSet, or_default};
use super::schema::{Content, Guid, MessageIndexes, Reference, Schema, Version, VersionJson};
use super::settings::{Config, Mode};
use super::subject::{self, Name};

/// The subject in the key of [`Record::LastId`]. Its type is `NOOP`, which other registries skip.
const LAST_ID: &str = "__klamm_last_id";
const TENANT: &str = "default";

/// A change of the state. `None` is a tombstone, and the empty name is the scope of the default context.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Record {
    Schema(Name, i32, Option<Version>),
    Config(Name, Option<Box<Config>>),
    Mode(Name, Option<Mode>),
    /// Soft-deletes the versions up to this one.
    DeleteSubject(Name, i32),
    /// Forgets the soft-deleted versions in a scope. Only other registries write it.
    ClearSubject(Name),
    /// A context, and whether it exists.
    Context(Name, bool),
    /// The highest id that a context has issued. It outlives the compaction of the schema that had it.
    LastId(Name, i32),
}

/// The facts about a record besides its key and value.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Origin {
    pub(crate) timestamp_ms: i64,
    /// Only Klamm's registry writes in transactions.
    pub(crate) is_transactional: bool,
}

/// Why a record is skipped.
#[derive(Debug)]
pub(crate) struct Unreadable {
    pub(crate) reason: String,
    /// The context and the id of a schema that cannot be read. The id is taken nevertheless.
    pub(crate) id: Option<(Name, i32)>,
}

impl From<serde_json::Error> for Unreadable {
    fn from(error: serde_json::Error) -> Self {
        Self { reason: error.to_string(), id: None }
    }
}

/// The order of the fields matters, because compaction compares keys as bytes.
#[derive(Default, Serialize, Deserialize)]
struct Key<'a> {
    #[serde(borrow)]
    keytype: Cow<'a, str>,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    subject: Option<Option<Cow<'a, str>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<Cow<'a, str>>,
    #[serde(default)]
    magic: i32,
}

fn present<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaValue {
    id: i32,
    guid: Option<String>,
    schema_type: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    references: Vec<Reference>,
    metadata: Option<Box<Metadata>>,
    rule_set: Option<Box<RuleSet>>,
    schema: Box<str>,
    deleted: Option<bool>,
    message_indexes: Option<MessageIndexes>,
}

#[derive(Deserialize)]
struct IdValue {
    id: i32,
}

#[derive(Deserialize)]
struct VersionValue {
    version: i32,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ModeValue {
    pub(crate) mode: Mode,
}

#[derive(Serialize)]
struct Scoped<'a, T> {
    #[serde(skip_serializing_if = "str::is_empty")]
    subject: &'a str,
    #[serde(flatten)]
    value: T,
}

pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("all keys are strings")
}

impl Record {
    /// `None` for a record that does not concern this registry.
    pub(crate) fn decode(
        key: &[u8],
        value: Option<&[u8]>,
        origin: Origin,
    ) -> Result<Option<Self>, Unreadable> {
        let key: Key<'_> = serde_json::from_slice(key)?;
        let value = value.filter(|value| !value.is_empty() && *value != b"null");
        let name: Name = key.subject.flatten().as_deref().unwrap_or_default().into();
        Ok(Some(match (&*key.keytype, value) {
            ("SCHEMA", _) => {
                let Some(number) = key.version.filter(|_| !name.is_empty()) else {
                    return Err(Unreadable {
                        reason: "its key has no subject or no version".into(),
                        id: None,
                    });
                };
                let version = value.map(|value| decode_version(&name, number, value, origin)).transpose()?;
                Self::Schema(name, number, version)
            }
            ("CONFIG", _) => Self::Config(name, value.map(serde_json::from_slice).transpose()?),
            ("MODE", _) => {
                let value: Option<ModeValue> = value.map(serde_json::from_slice).transpose()?;
                Self::Mode(name, value.map(|value| value.mode))
            }
            ("DELETE_SUBJECT", Some(value)) => {
                Self::DeleteSubject(name, serde_json::from_slice::<VersionValue>(value)?.version)
            }
            ("CLEAR_SUBJECT", Some(_)) => Self::ClearSubject(name),
            ("CONTEXT", _) => match key.context {
                Some(context) => Self::Context(context.into(), value.is_some()),
                None => return Ok(None),
            },
            ("NOOP", Some(value)) if subject::split(&name).1 == LAST_ID => {
                Self::LastId(subject::context_of(&name).into(), serde_json::from_slice::<IdValue>(value)?.id)
            }
            _ => return Ok(None),
        }))
    }

    pub(crate) fn key(&self) -> Vec<u8> {
        let key = |keytype: &'static str, name: &str| Key {
            keytype: keytype.into(),
            subject: Some((!name.is_empty()).then(|| name.to_owned().into())),
            ..Key::default()
        };
        to_json(&match self {
            Self::Schema(name, number, _) => Key { version: Some(*number), magic: 1, ..key("SCHEMA", name) },
            Self::Config(name, _) => key("CONFIG", name),
            Self::Mode(name, _) => key("MODE", name),
            Self::DeleteSubject(name, _) => key("DELETE_SUBJECT", name),
            Self::ClearSubject(name) => key("CLEAR_SUBJECT", name),
            Self::Context(context, _) => Key {
                keytype: "CONTEXT".into(),
                tenant: Some(TENANT.into()),
                context: Some(Cow::Borrowed(context)),
                ..Key::default()
            },
            Self::LastId(context, _) => key("NOOP", &subject::join(context, LAST_ID)),
        })
    }

    pub(crate) fn value(&self) -> Option<Vec<u8>> {
        Some(match self {
            Self::Schema(name, _, version) => {
                let version = version.as_ref()?;
                let mut json = VersionJson::new(name, version);
                (json.guid, json.ts) = (version.schema.recorded_guid, None);
                json.message_indexes =
                    version.schema.content.may_have_maps().then_some(version.schema.message_indexes);
                to_json(&json)
            }
            Self::Config(subject, config) => to_json(&Scoped { subject, value: config.as_ref()? }),
            Self::Mode(subject, mode) => to_json(&Scoped { subject, value: ModeValue { mode: (*mode)? } }),
            Self::DeleteSubject(name, number) => to_json(&json!({"subject": name, "version": number})),
            Self::ClearSubject(name) => to_json(&json!({"subject": name})),
            Self::Context(_, false) => return None,
            Self::Context(context, true) => to_json(&json!({"tenant": TENANT, "context": context})),
            Self::LastId(_, id) => to_json(&json!({"id": id})),
        })
    }
}

fn decode_version(name: &str, number: i32, bytes: &[u8], origin: Origin) -> Result<Version, Unreadable> {
    let unreadable = |reason| {
        let id = serde_json::from_slice::<IdValue>(bytes).ok();
        Unreadable { reason, id: id.map(|value| (subject::context_of(name).into(), value.id)) }
    };
    let value: SchemaValue = serde_json::from_slice(bytes).map_err(|error| unreadable(error.to_string()))?;
    let format = match value.schema_type {
        Some(name) => {
            Format::from_name(&name).ok_or_else(|| unreadable(format!("unknown schema type {name}")))?
        }
        None => Format::Avro,
    };
    let SchemaValue { id, references, metadata, rule_set, schema: text, .. } = value;
    let mut schema = Schema::new(id, Content { format, text, references, metadata, rule_set });
    schema.recorded_guid = value.guid.as_deref().and_then(Guid::parse);
    if schema.content.may_have_maps() {
        let is_own = origin.is_transactional && schema.recorded_guid.is_some();
        let implied = if is_own { MessageIndexes::Compiled } else { MessageIndexes::Imported };
        schema.message_indexes = value.message_indexes.unwrap_or(implied);
    }
    Ok(Version {
        number,
        timestamp_ms: Some(origin.timestamp_ms),
        is_deleted: value.deleted.unwrap_or(false),
        schema: Arc::new(schema),
    })
}
