//! The errors of the HTTP API.

use klamm_schema::{SchemaError, SchemaErrorKind};
use klamm_service::http::StatusCode;

/// The `error_code` of a response. Its first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    /// The handler has used its share of the thread, and must run again. It is never sent.
    Unfinished = 102,
    BadRequest = 400,
    NotFound = 404,
    MethodNotAllowed = 405,
    UnsupportedMediaType = 415,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoLevel = 40408,
    NoMode = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
    InvalidRuleSet = 42210,
    ContextNotEmpty = 42211,
    Internal = 500,
    Store = 50001,
    Timeout = 50002,
    Forwarding = 50003,
    /// The write was not executed, so a follower may repeat it.
    NoLeader = 50004,
}

impl Code {
    pub(crate) fn status(self) -> StatusCode {
        let code = self as u16;
        StatusCode::from_u16(if code < 1_000 { code } else { code / 100 }).expect("it begins with a status")
    }

    pub(crate) fn because(self, message: impl Into<String>) -> ApiError {
        ApiError { code: self, message: message.into() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiError {
    pub(crate) code: Code,
    pub(crate) message: String,
}

pub(crate) type Result<T> = std::result::Result<T, ApiError>;

impl ApiError {
    pub(crate) fn subject_not_found(subject: &str) -> Self {
        Code::SubjectNotFound.because(format!("Subject '{subject}' not found."))
    }

    pub(crate) fn version_not_found(version: i32) -> Self {
        Code::VersionNotFound.because(format!("Version {version} not found."))
    }
}

impl From<SchemaError> for ApiError {
    fn from(error: SchemaError) -> Self {
        match error.kind {
            SchemaErrorKind::TooLarge => Code::TooLarge.because(format!("Schema is too large: {error}")),
            _ => Code::InvalidSchema.because(format!("Invalid schema: {error}")),
        }
    }
}
