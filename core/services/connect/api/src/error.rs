//! Failures of connectors, converters and transforms.

use std::fmt;

/// A failure. Its text appears as `trace` in the status of a task, so it must not contain secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Error {
    /// The exception that Java would report, for the headers of dead letters.
    pub class: &'static str,
    /// Whether the same operation may succeed later.
    pub is_retriable: bool,
    /// What failed, and why.
    pub message: String,
}

impl Error {
    /// A permanent failure.
    pub fn new(message: impl fmt::Display) -> Self {
        Self::of("org.apache.kafka.connect.errors.ConnectException", message)
    }

    /// A record that cannot be processed.
    pub fn data(message: impl fmt::Display) -> Self {
        Self::of("org.apache.kafka.connect.errors.DataException", message)
    }

    /// An invalid configuration.
    pub fn config(message: impl fmt::Display) -> Self {
        Self::of("org.apache.kafka.common.config.ConfigException", message)
    }

    /// A temporary failure.
    pub fn retriable(message: impl fmt::Display) -> Self {
        Self { is_retriable: true, ..Self::of("org.apache.kafka.connect.errors.RetriableException", message) }
    }

    fn of(class: &'static str, message: impl fmt::Display) -> Self {
        Self { class, is_retriable: false, message: message.to_string() }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}
