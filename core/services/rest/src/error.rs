//! The proxy's errors: an HTTP status, a more specific code, and a message.

use std::fmt::Display;

use klamm_client::ErrorClass;
use klamm_client::admin::{AdminCall, AdminError, ApiError};
use klamm_client::producer::SendError;
use klamm_service::http::StatusCode;
use klamm_service::isolate;
use klamm_wire::{ErrorCode, Str};

/// The `error_code` of a response. A code with five digits begins with its HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Code(pub(crate) u16);

impl Code {
    pub(crate) const BAD_REQUEST: Self = Self(400);
    pub(crate) const KAFKA_BAD_REQUEST: Self = Self(40002);
    pub(crate) const AUTHENTICATION: Self = Self(40101);
    pub(crate) const AUTHORIZATION: Self = Self(40301);
    pub(crate) const NOT_FOUND: Self = Self(404);
    pub(crate) const NO_TOPIC: Self = Self(40403);
    pub(crate) const NO_PARTITION: Self = Self(40402);
    pub(crate) const NO_INSTANCE: Self = Self(40403);
    pub(crate) const METHOD: Self = Self(405);
    pub(crate) const WRONG_FORMAT: Self = Self(40601);
    pub(crate) const ALREADY_SUBSCRIBED: Self = Self(40901);
    pub(crate) const INSTANCE_EXISTS: Self = Self(40902);
    pub(crate) const ILLEGAL_STATE: Self = Self(40903);
    pub(crate) const TOO_LARGE: Self = Self(413);
    pub(crate) const MEDIA_TYPE: Self = Self(415);
    pub(crate) const INVALID: Self = Self(422);
    pub(crate) const NO_KEY_SCHEMA: Self = Self(42201);
    pub(crate) const NO_VALUE_SCHEMA: Self = Self(42202);
    pub(crate) const CONVERSION: Self = Self(42203);
    pub(crate) const CONSUMER_CONFIG: Self = Self(42204);
    pub(crate) const INVALID_SCHEMA: Self = Self(42205);
    pub(crate) const OVERLOADED: Self = Self(429);
    const INTERNAL: Self = Self(500);
    pub(crate) const KAFKA: Self = Self(50002);
    pub(crate) const RETRIABLE: Self = Self(50003);

    pub(crate) fn status(self) -> StatusCode {
        let status = match self {
            // Load balancers and HTTP clients retry after 503, but not after 500.
            Self::RETRIABLE => 503,
            Self(code @ 10_000..) => code / 100,
            Self(code) => code,
        };
        StatusCode::from_u16(status).expect("every code begins with a status")
    }

    /// The error with this code. A long message is truncated, because it may quote the request.
    pub(crate) fn because(self, message: impl Display) -> Error {
        let message = message.to_string();
        Error { code: self, message: message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].into() }
    }

    fn of_kafka(code: ErrorCode) -> Self {
        match code {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => Self::AUTHORIZATION,
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::UNKNOWN_TOPIC_ID => Self::NO_TOPIC,
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => Self::TOO_LARGE,
            ErrorCode::ILLEGAL_GENERATION
            | ErrorCode::UNKNOWN_MEMBER_ID
            | ErrorCode::REBALANCE_IN_PROGRESS
            | ErrorCode::STALE_MEMBER_EPOCH
            | ErrorCode::FENCED_MEMBER_EPOCH
            | ErrorCode::GROUP_ID_NOT_FOUND
            | ErrorCode::GROUP_MAX_SIZE_REACHED
            | ErrorCode::INCONSISTENT_GROUP_PROTOCOL => Self::ILLEGAL_STATE,
            ErrorCode::TOPIC_ALREADY_EXISTS
            | ErrorCode::TOPIC_DELETION_DISABLED
            | ErrorCode::OFFSET_METADATA_TOO_LARGE
            | ErrorCode::POLICY_VIOLATION
            | ErrorCode::SECURITY_DISABLED
            | ErrorCode::UNSUPPORTED_VERSION => Self::KAFKA_BAD_REQUEST,
            _ if ErrorClass::of(code).is_retriable() => Self::RETRIABLE,
            _ if code.name().starts_with("INVALID_") => Self::KAFKA_BAD_REQUEST,
            _ => Self::KAFKA,
        }
    }
}

const MESSAGE_BYTES_MAX: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Error {
    pub(crate) code: Code,
    pub(crate) message: Str,
}

impl Error {
    /// An error of a broker. `what` names the resource or the operation.
    pub(crate) fn kafka(what: impl Display, error: impl Into<ApiError>) -> Self {
        let error = error.into();
        Code::of_kafka(error.code).because(format_args!("{what}: {error}"))
    }

    pub(crate) fn of_admin(error: AdminError) -> Self {
        let code = match error {
            AdminError::Refused(code) => Code::of_kafka(code),
            AdminError::Unsupported(_) => Code::KAFKA,
            AdminError::TimedOut(_) | AdminError::Closed => Code::RETRIABLE,
        };
        code.because(error)
    }

    pub(crate) fn of_send(reason: SendError, maybe_written: bool) -> Self {
        let code = match reason {
            _ if maybe_written => {
                return Code::RETRIABLE.because(format_args!("{reason}; the record may have been written"));
            }
            SendError::NoMetadata(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                return Code::NO_TOPIC.because("the topic does not exist");
            }
            SendError::RecordTooLarge => Code::TOO_LARGE,
            SendError::NoSuchPartition => Code::NO_PARTITION,
            SendError::Refused(code) => Code::of_kafka(code),
            SendError::Unsupported(_) => Code::KAFKA,
            _ => Code::RETRIABLE,
        };
        code.because(reason)
    }

    /// A body that is not JSON gets 400, and JSON of the wrong shape gets 422.
    pub(crate) fn of_json(error: &serde_json::Error) -> Self {
        match error.is_data() {
            true => Code::INVALID.because(format_args!("invalid request: {error}")),
            false => Code::BAD_REQUEST.because(format_args!("the request is not valid JSON: {error}")),
        }
    }

    pub(crate) fn to_json(&self) -> serde_json::Value {
        serde_json::json!({"error_code": self.code.0, "message": self.message})
    }
}

/// Why a handler has no response yet. It runs again from its start, unless it has failed.
#[derive(Debug)]
pub(crate) enum Stop {
    /// It waits for something that will wake it, or that will respond in its place.
    Pending,
    /// It needs the reply to this call.
    Call(Box<AdminCall>),
    Failed(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

pub(crate) type Step<T> = Result<T, Stop>;

/// Runs a part of a request that changes nothing in the proxy, so that its panic fails only that request.
pub(crate) fn isolated<T>(work: impl FnOnce() -> T) -> Result<T, Error> {
    isolate(work).map_err(|panic| Code::INTERNAL.because(panic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_becomes_the_error_of_its_request() {
        let error = isolated::<()>(|| panic!("broken")).unwrap_err();
        assert_eq!((error.code.status().as_u16(), &*error.message), (500, "internal error: broken"));
    }
}
