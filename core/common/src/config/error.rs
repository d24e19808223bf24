//! The error of an invalid configuration.

use alloc::string::String;
use core::fmt;

use klamm_wire::Str;

/// Why a configuration is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The key that is wrong.
    pub key: Str,
    /// In which way.
    pub kind: ConfigErrorKind,
    /// In words, without the key.
    pub reason: String,
}

/// The ways in which a configuration can be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConfigErrorKind {
    /// There is no such key.
    Unknown,
    /// The value is not one of this key.
    Value,
    /// The key cannot be changed while the broker runs.
    ReadOnly,
}

impl ConfigError {
    /// There is no such key. `what` names the resource, such as `topic`.
    pub fn unknown(key: &str, what: &str) -> Self {
        Self {
            key: key.into(),
            kind: ConfigErrorKind::Unknown,
            reason: alloc::format!("unknown {what} configuration"),
        }
    }

    /// The value of a key is invalid.
    pub fn value(key: &str, reason: impl Into<String>) -> Self {
        Self { key: key.into(), kind: ConfigErrorKind::Value, reason: reason.into() }
    }

    /// What a client is told.
    pub fn code(&self) -> klamm_wire::ErrorCode {
        match self.kind {
            ConfigErrorKind::Unknown | ConfigErrorKind::Value => klamm_wire::ErrorCode::INVALID_CONFIG,
            // Kafka answers so when a key is known and cannot be changed (DynamicBrokerConfig.validate).
            ConfigErrorKind::ReadOnly => klamm_wire::ErrorCode::INVALID_REQUEST,
        }
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.reason)
    }
}

impl core::error::Error for ConfigError {}
