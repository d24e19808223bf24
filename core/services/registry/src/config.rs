//! The registry's own settings. Those of the listener and of the Kafka connection belong to the host.

use std::collections::BTreeMap;
use std::fmt;

use klamm_service::config::{Format, Typed};
use klamm_wire::Str;

use crate::flaw::RegistryFlaw;
use crate::model::settings::CompatibilityLevel;
use crate::permissions::Permissions;

klamm_service::settings! {
    /// The configuration of a [`Registry`](crate::Registry).
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    pub struct RegistryConfig {
        /// The topic with the schemas.
        "kafkastore.topic" => pub topic: Str = "_schemas", Format::name();
        /// For a topic that must be created. A smaller cluster uses all its brokers.
        "kafkastore.topic.replication.factor" => pub replication_factor: i16 = 3, Format::range(1..=32_767);
        /// The group in which the instances elect their leader.
        "schema.registry.group.id" => pub group_id: Str = "schema-registry", Format::name();
        /// By default it is derived from the topic, so that all writers of a topic share it.
        "klamm.registry.transactional.id" => pub transactional_id: Option<Str>, Format::name().optional();
        /// Whether this instance may become the leader.
        "leader.eligibility" | "master.eligibility" => pub is_eligible: bool = true, Format::boolean();
        /// Applies until a level is set through the API.
        "schema.compatibility.level" | "avro.compatibility.level"
            => pub compatibility: CompatibilityLevel = { CompatibilityLevel::Backward }, level();
        /// Whether the API may change the mode.
        "mode.mutability" => pub is_mode_mutable: bool = true, Format::boolean();
        /// Whether the names in a new Avro schema are validated, until `validateNewSchemas` is set through the API.
        "schema.validate.new.schemas" => pub validates_new_schemas: bool = true, Format::boolean();
        /// Whether its default values are validated too.
        "schema.providers.avro.validate.defaults" => pub validates_defaults: bool = false, Format::boolean();
        /// Whether new schemas must follow their specifications, and compatible JSON Schemas must accept every record.
        "klamm.registry.strict" => pub is_strict: bool = false, Format::boolean();
        /// When a silent instance leaves the group.
        "kafkagroup.session.timeout.ms" => pub session_timeout_ms: u32 = 10_000, milliseconds();
        /// At most a third of the session timeout is used.
        "kafkagroup.heartbeat.interval.ms" => pub heartbeat_interval_ms: u32 = 3_000, milliseconds();
        /// How long an election waits for an instance.
        "kafkagroup.rebalance.timeout.ms" => pub rebalance_timeout_ms: u32 = 30_000, milliseconds();
        /// How long a read waits for the end of the topic before it is answered from memory.
        "kafkastore.timeout.ms" => pub read_timeout_ms: u32 = 2_000, milliseconds();
        /// How long a request waits for Kafka and for a leader.
        "klamm.registry.request.timeout.ms" => pub request_timeout_ms: u32 = 20_000, milliseconds();
    }
    other {
        /// `kafkastore.topic.config.*`, for a topic that must be created.
        pub topic_configs: BTreeMap<Str, Str> = BTreeMap::new();
        /// The permissions of callers. Without them, every caller may do everything.
        pub permissions: Option<Permissions> = None;
        /// An injected bug.
        pub flaw: Option<RegistryFlaw> = None;
    }
}

impl Default for RegistryConfig {
    fn default() -> Self {
        Self::defaults()
    }
}

/// Up to an hour.
fn milliseconds() -> Format<u32> {
    Format::range(1..=3_600_000)
}

fn level() -> Format<CompatibilityLevel> {
    let expected = || format!("expected {}", CompatibilityLevel::NAMES.join(", "));
    Format::with(move |name| CompatibilityLevel::from_name(name).ok_or_else(expected))
}

/// A setting has an invalid value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError(pub(crate) String);

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ConfigError {}

impl RegistryConfig {
    /// Applies one property. Returns whether the key is one of the registry's.
    ///
    /// # Errors
    /// The value is invalid.
    pub fn set(&mut self, key: &str, value: &str) -> Result<bool, ConfigError> {
        let value = value.trim();
        if let Some(name) = key.strip_prefix("kafkastore.topic.config.") {
            self.topic_configs.insert(name.into(), value.into());
            return Ok(true);
        }
        self.apply(key, value)
            .map_err(|reason| ConfigError(format!("invalid value {value:?} for {key}: {reason}")))
    }

    pub(crate) fn transactional_id(&self) -> Str {
        self.transactional_id.clone().unwrap_or_else(|| format!("schema-registry-{}", self.topic).into())
    }

    /// The limit for one Kafka request, so that a request to the registry has time for a second attempt.
    pub(crate) fn kafka_timeout_ms(&self) -> u32 {
        (self.request_timeout_ms / 2).clamp(2_000, 30_000)
    }
}
