//! Why the client has no result.

use std::fmt;

use klamm_schema::{DataError, SchemaError};

/// Why the client has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// A request is in flight. Repeat the call after [`Registry::drive`](crate::Registry::drive) has returned `true`.
    Pending,
    /// No registry has responded, or all have failed. A later call tries again.
    Unavailable(String),
    /// The registry has refused the request.
    Rejected {
        /// The HTTP status.
        status: u16,
        /// The registry's `error_code`, such as 40403.
        code: i32,
        /// The registry's message.
        message: String,
    },
    /// The schema cannot be used.
    Schema(SchemaError),
    /// The record has no valid frame, or does not match its schema.
    Data(DataError),
}

impl Error {
    /// The error in a response that has no 2xx status.
    pub fn of_response(status: u16, body: &[u8]) -> Self {
        let body: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let message = body["message"].as_str().map_or_else(|| format!("HTTP status {status}"), str::to_owned);
        if status >= 500 || status == 408 || status == 429 {
            return Self::Unavailable(message);
        }
        let code = body["error_code"].as_i64().and_then(|code| code.try_into().ok()).unwrap_or(status.into());
        Self::Rejected { status, code, message }
    }

    /// Whether the registry has no such subject, version or schema.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Rejected { status: 404, code: 40400.., .. })
    }
}

impl From<SchemaError> for Error {
    fn from(error: SchemaError) -> Self {
        Self::Schema(error)
    }
}

impl From<DataError> for Error {
    fn from(error: DataError) -> Self {
        Self::Data(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pending => f.write_str("the schema registry has not responded yet"),
            Self::Unavailable(reason) => write!(f, "the schema registry is unavailable: {reason}"),
            Self::Rejected { code, message, .. } => write!(f, "{message} (schema registry error {code})"),
            Self::Schema(error) => write!(f, "invalid schema: {error}"),
            Self::Data(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for Error {}
