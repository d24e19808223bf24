//! Errors in the form of ksqlDB's API, and the result of a step that may have to wait.

use std::fmt::Display;

use klamm_client::admin::{AdminError, ApiError};
use klamm_service::http::StatusCode;
use klamm_sql_syntax::SqlError;
use klamm_wire::ErrorCode;
use serde_json::{Value, json};

/// An `error_code`. Its first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Code(pub(crate) u32);

impl Code {
    pub(crate) const REQUEST: Self = Self(40000);
    pub(crate) const STATEMENT: Self = Self(40001);
    pub(crate) const QUERY_ENDPOINT: Self = Self(40002);
    pub(crate) const UNAUTHORIZED: Self = Self(40100);
    pub(crate) const FORBIDDEN: Self = Self(40300);
    pub(crate) const NOT_FOUND: Self = Self(40400);
    pub(crate) const METHOD: Self = Self(40500);
    pub(crate) const ASSERTION: Self = Self(41700);
    pub(crate) const TOO_MANY: Self = Self(42900);
    pub(crate) const SERVER: Self = Self(50000);
    pub(crate) const NOT_READY: Self = Self(50302);
    pub(crate) const TERMINATED: Self = Self(50304);

    pub(crate) fn because(self, message: impl Display) -> Error {
        Error { code: self, message: message.to_string(), statement: None }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Error {
    pub(crate) code: Code,
    pub(crate) message: String,
    /// The text of the statement that has failed.
    pub(crate) statement: Option<String>,
}

impl Error {
    /// For a broker's error about one resource. `action` continues "cannot".
    pub(crate) fn of_broker(action: impl Display, error: &ApiError) -> Self {
        let code = match error.code {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => Code::FORBIDDEN,
            _ => Code::STATEMENT,
        };
        code.because(format_args!("cannot {action}: {error}"))
    }

    pub(crate) fn timed_out() -> Self {
        Code::NOT_READY
            .because("the request has timed out, because Kafka or another service has not responded")
    }

    pub(crate) fn terminated() -> Self {
        Code::TERMINATED.because("the cluster has been terminated")
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16((self.code.0 / 100) as u16).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    pub(crate) fn to_json(&self) -> Value {
        let mut json = json!({"@type": "generic_error", "error_code": self.code.0, "message": self.message});
        if let Some(statement) = &self.statement {
            (json["@type"], json["statementText"]) = ("statement_error".into(), statement.as_str().into());
            json["entities"] = json!([]);
        }
        json
    }
}

impl From<SqlError> for Error {
    fn from(error: SqlError) -> Self {
        Code::STATEMENT.because(error)
    }
}

impl From<AdminError> for Error {
    fn from(error: AdminError) -> Self {
        match error {
            AdminError::Refused(code) => Self::of_broker("send a request to Kafka", &code.into()),
            _ => Code::NOT_READY.because(format_args!("a request to Kafka failed: {error}")),
        }
    }
}

/// Why a job has not come to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// It runs again when something that it waits for has happened.
    Pending,
    /// A statement is rejected. Its owner adds the position in the text.
    Rejected(SqlError),
    Failed(Error),
}

pub(crate) type Step<T = ()> = Result<T, Stop>;

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl From<SqlError> for Stop {
    fn from(error: SqlError) -> Self {
        Self::Rejected(error)
    }
}

impl From<klamm_schema_client::Error> for Stop {
    fn from(error: klamm_schema_client::Error) -> Self {
        match error {
            klamm_schema_client::Error::Pending => Self::Pending,
            klamm_schema_client::Error::Unavailable(_) => Code::NOT_READY.because(error).into(),
            _ => Code::STATEMENT.because(error).into(),
        }
    }
}

/// A failed step.
pub(crate) fn fail<T>(code: Code, message: impl Display) -> Step<T> {
    Err(code.because(message).into())
}

/// Turns a failure into a value, for a step whose caller continues after one.
pub(crate) fn settled<T>(step: Step<T>) -> Step<Result<T, Error>> {
    match step {
        Ok(value) => Ok(Ok(value)),
        Err(Stop::Pending) => Err(Stop::Pending),
        Err(Stop::Rejected(error)) => Ok(Err(error.into())),
        Err(Stop::Failed(error)) => Ok(Err(error)),
    }
}
