//! What a broker and its schema validator exchange. The broker knows no schema format, and the validator no log (decision 0045).

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::Str;

/// A topic's settings for schema validation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct SchemaRules {
    pub key: PartRule,
    pub value: PartRule,
    /// Whether a payload must also be valid by its schema.
    pub validates_payload: bool,
}

impl SchemaRules {
    pub fn are_enabled(self) -> bool {
        self.key.is_validated || self.value.is_validated
    }
}

/// The settings for keys, or those for values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PartRule {
    pub is_validated: bool,
    /// A position in [`STRATEGIES`].
    pub strategy: u8,
}

/// The class names of the subject name strategies. The first is the default.
pub const STRATEGIES: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

/// A batch that the leader appends only after a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SchemaCheck {
    pub topic: Str,
    pub rules: SchemaRules,
    pub batch: Bytes,
}

/// The result of a [`SchemaCheck`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SchemaVerdict {
    Valid,
    /// The position and the fault of each invalid record.
    Invalid(Vec<(i32, String)>),
    /// Why there is no result now. The producer retries.
    Unavailable(String),
    /// Why there is none until the broker's configuration changes.
    Misconfigured(String),
}

/// Receives a verdict, on any thread.
pub type Respond = Box<dyn FnOnce(SchemaVerdict) + Send>;
/// Starts a check without blocking.
pub type Validate = Box<dyn Fn(SchemaCheck, Respond) + Send + Sync>;

/// The key of the registry client for a key in a broker's configuration, without the prefix `schema.registry.`.
pub fn client_key(broker_key: &str) -> Option<&str> {
    let key = broker_key.strip_prefix("confluent.")?;
    let is_known =
        |key: &str| ["basic.auth.", "bearer.auth.", "ssl."].iter().any(|start| key.starts_with(start));
    match key.strip_prefix("schema.registry.") {
        Some(rest) => Some(rest).filter(|rest| *rest == "url" || is_known(rest)),
        None => Some(key).filter(|key| is_known(key)),
    }
}
