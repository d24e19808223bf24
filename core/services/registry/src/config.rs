//! The registry's own settings. Those of the listener and of the Kafka connection belong to the host.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use klamm_common::config::parse_boolean;
use klamm_wire::Str;

use crate::flaw::RegistryFlaw;
use crate::model::settings::CompatibilityLevel;
use crate::permissions::Permissions;

const MILLISECONDS: RangeInclusive<u32> = 1..=3_600_000;

/// The configuration of a [`Registry`](crate::Registry).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RegistryConfig {
    /// `kafkastore.topic`.
    pub topic: Str,
    /// `kafkastore.topic.replication.factor`, for a topic that must be created. A smaller cluster uses all its brokers.
    pub replication_factor: i16,
    /// `kafkastore.topic.config.*`, for a topic that must be created.
    pub topic_configs: BTreeMap<Str, Str>,
    /// `schema.registry.group.id`.
    pub group_id: Str,
    /// `klamm.registry.transactional.id`. By default it is derived from the topic, so that all writers of a topic share it.
    pub transactional_id: Option<Str>,
    /// `leader.eligibility`.
    pub is_eligible: bool,
    /// `schema.compatibility.level`: applies until a level is set through the API.
    pub compatibility: CompatibilityLevel,
    /// `mode.mutability`.
    pub is_mode_mutable: bool,
    /// `kafkagroup.session.timeout.ms`.
    pub session_timeout_ms: u32,
    /// `kafkagroup.heartbeat.interval.ms`. At most a third of the session timeout is used.
    pub heartbeat_interval_ms: u32,
    /// `kafkagroup.rebalance.timeout.ms`.
    pub rebalance_timeout_ms: u32,
    /// `kafkastore.timeout.ms`: how long a read waits for the end of the topic before it is answered from memory.
    pub read_timeout_ms: u32,
    /// `klamm.registry.request.timeout.ms`: how long a request waits for Kafka and for a leader.
    pub request_timeout_ms: u32,
    /// The permissions of callers. Without them, every caller may do everything.
    pub permissions: Option<Permissions>,
    /// An injected bug.
    pub flaw: Option<RegistryFlaw>,
}

impl Default for RegistryConfig {
    fn default() -> Self {
        Self {
            topic: "_schemas".into(),
            replication_factor: 3,
            topic_configs: BTreeMap::new(),
            group_id: "schema-registry".into(),
            transactional_id: None,
            is_eligible: true,
            compatibility: CompatibilityLevel::Backward,
            is_mode_mutable: true,
            session_timeout_ms: 10_000,
            heartbeat_interval_ms: 3_000,
            rebalance_timeout_ms: 30_000,
            read_timeout_ms: 2_000,
            request_timeout_ms: 20_000,
            permissions: None,
            flaw: None,
        }
    }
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
        let invalid =
            |expected: &str| ConfigError(format!("invalid value {value:?} for {key}: expected {expected}"));
        let name = || if value.is_empty() { Err(invalid("a name")) } else { Ok(Str::from(value)) };
        let flag = || parse_boolean(value).ok_or_else(|| invalid("true or false"));
        let number = |range: RangeInclusive<u32>| {
            let expected = format!("a number from {} to {}", range.start(), range.end());
            value.parse().ok().filter(|number| range.contains(number)).ok_or_else(|| invalid(&expected))
        };
        match key {
            "kafkastore.topic" => self.topic = name()?,
            "kafkastore.topic.replication.factor" => self.replication_factor = number(1..=32_767)? as i16,
            "schema.registry.group.id" => self.group_id = name()?,
            "klamm.registry.transactional.id" => self.transactional_id = Some(name()?),
            "leader.eligibility" | "master.eligibility" => self.is_eligible = flag()?,
            "schema.compatibility.level" | "avro.compatibility.level" => {
                let level = CompatibilityLevel::from_name(value);
                self.compatibility = level.ok_or_else(|| invalid(&CompatibilityLevel::NAMES.join(", ")))?;
            }
            "mode.mutability" => self.is_mode_mutable = flag()?,
            "kafkagroup.session.timeout.ms" => self.session_timeout_ms = number(MILLISECONDS)?,
            "kafkagroup.heartbeat.interval.ms" => self.heartbeat_interval_ms = number(MILLISECONDS)?,
            "kafkagroup.rebalance.timeout.ms" => self.rebalance_timeout_ms = number(MILLISECONDS)?,
            "kafkastore.timeout.ms" => self.read_timeout_ms = number(MILLISECONDS)?,
            "klamm.registry.request.timeout.ms" => self.request_timeout_ms = number(MILLISECONDS)?,
            _ => match key.strip_prefix("kafkastore.topic.config.") {
                Some(name) => _ = self.topic_configs.insert(name.into(), value.into()),
                None => return Ok(false),
            },
        }
        Ok(true)
    }

    pub(crate) fn transactional_id(&self) -> Str {
        self.transactional_id.clone().unwrap_or_else(|| format!("schema-registry-{}", self.topic).into())
    }

    /// The limit for one Kafka request, so that a request to the registry has time for a second attempt.
    pub(crate) fn kafka_timeout_ms(&self) -> u32 {
        (self.request_timeout_ms / 2).clamp(2_000, 30_000)
    }
}
