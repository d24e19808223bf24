//! The error of settings that cannot be used.

use std::fmt;

/// Why settings cannot be used. The text names the key or the file, and never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SettingsError {
    /// Whether the settings or something that they name is at fault.
    pub kind: SettingsErrorKind,
    /// What failed.
    pub what: String,
    /// The reason.
    pub why: String,
    /// What to do next; may be empty.
    pub next: String,
}

/// The kinds of [`SettingsError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingsErrorKind {
    /// A key, a value or a file is invalid.
    Invalid,
    /// A server that the settings name, such as an OAuth token endpoint, has failed.
    Unavailable,
}

impl SettingsError {
    /// An error of kind [`SettingsErrorKind::Invalid`].
    pub fn invalid(what: impl Into<String>, why: impl fmt::Display) -> Self {
        Self {
            kind: SettingsErrorKind::Invalid,
            what: what.into(),
            why: why.to_string(),
            next: String::new(),
        }
    }

    pub(crate) fn unavailable(what: impl Into<String>, why: impl fmt::Display) -> Self {
        Self { kind: SettingsErrorKind::Unavailable, ..Self::invalid(what, why) }
    }

    /// Adds what to do next.
    #[must_use]
    pub fn next(mut self, next: impl Into<String>) -> Self {
        self.next = next.into();
        self
    }
}

impl fmt::Display for SettingsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)?;
        if !self.next.is_empty() {
            write!(f, "; {}", self.next)?;
        }
        Ok(())
    }
}

impl std::error::Error for SettingsError {}
