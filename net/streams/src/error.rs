//! The failure of an application.

use std::fmt;

use klamm_net_client::config::SettingsError;

/// Why an application does not start, or has stopped. The text says what failed, and what to do next.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum StreamsError {
    /// A setting, or a file or directory that it names, cannot be used.
    Config(String),
    /// A stream thread has failed. Its transaction is aborted.
    Failed(String),
}

impl fmt::Display for StreamsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Config(reason) | Self::Failed(reason)) = self;
        f.write_str(reason)
    }
}

/// The same as `Display`, because this is what `main` prints when it returns the error.
impl fmt::Debug for StreamsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for StreamsError {}

impl From<SettingsError> for StreamsError {
    fn from(error: SettingsError) -> Self {
        Self::Config(error.to_string())
    }
}

impl From<klamm_host::Error> for StreamsError {
    fn from(error: klamm_host::Error) -> Self {
        match error {
            klamm_host::Error::Settings(_) | klamm_host::Error::Listen(..) => Self::Config(error.to_string()),
            _ => Self::Failed(error.to_string()),
        }
    }
}
