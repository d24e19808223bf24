//! Compatibility levels, modes, and the other settings of subjects and contexts.

use klamm_schema::{Policy, Validation};
use serde::de::IntoDeserializer;
use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Serialize};

use super::contract::{Metadata, RuleSet};
use crate::config::RegistryConfig;

/// The variant with this name, in any case.
pub(crate) fn variant<T: for<'de> Deserialize<'de>>(name: &str) -> Option<T> {
    let name = name.to_ascii_uppercase();
    let deserializer: StrDeserializer<'_, Error> = name.as_str().into_deserializer();
    T::deserialize(deserializer).ok()
}

/// Which versions of a subject a new schema is compared with, and in which direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[non_exhaustive]
pub enum CompatibilityLevel {
    /// No comparison.
    None,
    /// The new schema can read data of the latest version.
    Backward,
    /// The new schema can read data of all versions.
    BackwardTransitive,
    /// The latest version can read data of the new schema.
    Forward,
    /// All versions can read data of the new schema.
    ForwardTransitive,
    /// Both directions, with the latest version.
    Full,
    /// Both directions, with all versions.
    FullTransitive,
}

impl CompatibilityLevel {
    /// The names of all levels, in the order of the variants.
    pub const NAMES: &[&str] = &[
        "NONE",
        "BACKWARD",
        "BACKWARD_TRANSITIVE",
        "FORWARD",
        "FORWARD_TRANSITIVE",
        "FULL",
        "FULL_TRANSITIVE",
    ];

    /// The level with this name, in any case.
    pub fn from_name(name: &str) -> Option<Self> {
        variant(name)
    }

    /// The name in the API.
    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub(crate) fn is_backward(self) -> bool {
        matches!(self, Self::Backward | Self::BackwardTransitive | Self::Full | Self::FullTransitive)
    }

    pub(crate) fn is_forward(self) -> bool {
        matches!(self, Self::Forward | Self::ForwardTransitive | Self::Full | Self::FullTransitive)
    }

    pub(crate) fn is_transitive(self) -> bool {
        matches!(self, Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Mode {
    Readwrite,
    Readonly,
    /// Read-only, whatever the modes of narrower scopes are.
    ReadonlyOverride,
    Import,
    /// Another registry assigns the ids, so a registration is an import.
    Forward,
}

impl Mode {
    pub(crate) fn is_import(self) -> bool {
        matches!(self, Self::Import | Self::Forward)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum CompatibilityPolicy {
    Strict,
    Lenient,
}

macro_rules! config {
    ($($field:ident: $type:ty,)*) => {
        /// The settings of one scope. A field without a value is inherited from the wider scope.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase")]
        pub(crate) struct Config {
            $(#[serde(skip_serializing_if = "Option::is_none")] pub(crate) $field: Option<$type>,)*
        }

        impl Config {
            /// Fills the fields without a value from `other`.
            pub(crate) fn or(self, other: &Self) -> Self {
                Self { $($field: self.$field.or_else(|| other.$field.clone()),)* }
            }
        }
    };
}

config! {
    alias: String,
    normalize: bool,
    validate_fields: bool,
    validate_new_schemas: bool,
    validate_rules: bool,
    compatibility_level: CompatibilityLevel,
    compatibility_policy: CompatibilityPolicy,
    compatibility_group: String,
    default_metadata: Metadata,
    override_metadata: Metadata,
    default_rule_set: RuleSet,
    override_rule_set: RuleSet,
}

impl Config {
    pub(crate) fn validation(&self, server: &RegistryConfig) -> Validation {
        match self.validate_new_schemas.unwrap_or(server.validates_new_schemas) {
            false => Validation::Usable,
            true if server.is_strict => Validation::Strict,
            true if server.validates_defaults => Validation::Defaults,
            true => Validation::Names,
        }
    }

    pub(crate) fn policy(&self, server: &RegistryConfig) -> Policy {
        match self.compatibility_policy {
            Some(CompatibilityPolicy::Lenient) => Policy::Lenient,
            _ if server.is_strict => Policy::Strict,
            _ => Policy::Standard,
        }
    }
}
