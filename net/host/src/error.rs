//! Why a host does not start, or has stopped.

use std::fmt;
use std::time::Duration;

use klamm_net_client::config::SettingsError;

/// A failure of a host. The text says what failed and why.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// A setting, or a file that it names, cannot be used.
    Settings(SettingsError),
    /// A listener cannot be bound: its URL, and the reason.
    Listen(String, String),
    /// The service has halted with this reason, or a task could not be started.
    Failed(String),
    /// The service has panicked with this message.
    Panicked(String),
    /// The service did not halt within the shutdown timeout.
    ShutdownTimedOut(Duration),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Settings(error) => error.fmt(f),
            Self::Listen(url, reason) => write!(f, "cannot listen on {url}: {reason}"),
            Self::Failed(reason) => f.write_str(reason),
            Self::Panicked(message) => write!(f, "an internal check failed: {message}"),
            Self::ShutdownTimedOut(timeout) => {
                write!(f, "the service did not stop within {} ms (shutdown.graceful.ms)", timeout.as_millis())
            }
        }
    }
}

impl std::error::Error for Error {}

impl From<SettingsError> for Error {
    fn from(error: SettingsError) -> Self {
        Self::Settings(error)
    }
}

/// The error for a key whose value cannot be used.
pub(crate) fn refuse(key: &str, why: impl fmt::Display) -> SettingsError {
    SettingsError::invalid(format!("cannot apply {key}"), why)
}

pub(crate) fn cannot_start(error: &std::io::Error) -> Error {
    Error::Failed(format!("cannot start a thread: {error}"))
}
