//! Why a record could not be processed.

use std::fmt;

use klamm_connect_api::Error;

/// A step between Kafka and a connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stage {
    /// The conversion of the key.
    KeyConverter,
    /// The conversion of the value.
    ValueConverter,
    /// The conversion of a header.
    HeaderConverter,
    /// A transform or its predicate.
    Transformation,
}

impl Stage {
    /// The value of the header `__connect.errors.stage`.
    pub fn name(self) -> &'static str {
        match self {
            Self::KeyConverter => "KEY_CONVERTER",
            Self::ValueConverter => "VALUE_CONVERTER",
            Self::HeaderConverter => "HEADER_CONVERTER",
            Self::Transformation => "TRANSFORMATION",
        }
    }
}

/// The failure of one record. Its message names fields and types, but no contents of the record.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// The step that failed.
    pub stage: Stage,
    /// The full name of the converter or transform, for the header `__connect.errors.class.name`.
    pub class: &'static str,
    /// The reason. It is retriable only if a schema registry is unavailable.
    pub error: Error,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stage = match self.stage {
            Stage::KeyConverter => "key converter",
            Stage::ValueConverter => "value converter",
            Stage::HeaderConverter => "header converter",
            Stage::Transformation => "transform",
        };
        write!(f, "the {stage} {} failed: {}", self.class, self.error)
    }
}

impl std::error::Error for Failure {}
