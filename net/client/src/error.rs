//! The error of the async clients.

use std::fmt;
use std::sync::Arc;

use klamm_client::ErrorClass;
use klamm_client::admin::{AdminError, ApiError};
use klamm_client::consumer::ConsumerError;
use klamm_client::producer::SendError;
use klamm_client::share::ShareError;
use klamm_wire::ErrorCode;

use crate::config::{SettingsError, SettingsErrorKind};

/// The result of a client operation.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why an operation failed, whether it took effect, and whether to repeat it. Cheap to clone.
///
/// The clients retry on their own until the configured timeout, so an error means that this did not help.
#[derive(Clone)]
pub struct Error(Arc<Details>);

#[derive(Clone)]
struct Details {
    kind: ErrorKind,
    message: String,
    code: Option<ErrorCode>,
    is_unknown: bool,
    cause: Option<Cause>,
}

/// The kinds of [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// A property is unknown or invalid. The message names it.
    Config,
    /// No broker responds. The message has the reason for each address.
    Unreachable,
    /// The brokers reject the SASL credentials or the mechanism.
    Authentication,
    /// An ACL denies the operation.
    Authorization,
    /// Brokers respond, but the operation did not complete in time.
    TimedOut,
    /// `buffer.memory` is used up.
    BufferFull,
    /// The record exceeds `max.request.size`, `buffer.memory` or the topic's `max.message.bytes`.
    RecordTooLarge,
    /// A broker rejects the operation: see [`Error::code`].
    Rejected,
    /// The brokers lack a required API or version.
    Unsupported,
    /// The transaction has failed. Abort it; the producer can then begin another one.
    TransactionAbortable,
    /// The transactional producer is fenced, or cannot determine its state. Close it and create a new one.
    TransactionFatal,
    /// A partition has no valid position, and `auto.offset.reset` is `none`. Seek to continue.
    InvalidOffset,
    /// A record batch cannot be decoded.
    CorruptRecord,
    /// The consumer left its group because `max.poll.interval.ms` passed between polls. It rejoins with the next poll.
    PollIntervalExceeded,
    /// The call is not valid now or with these arguments, such as a commit without `group.id`.
    InvalidUse,
    /// The client is closed, or its runtime has shut down.
    Closed,
}

/// The error as the state machine reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// Of a record.
    Send(SendError),
    /// Of a consumer.
    Consumer(ConsumerError),
    /// Of a share consumer.
    Share(ShareError),
    /// Of an admin call.
    Admin(AdminError),
}

impl Error {
    /// What went wrong.
    pub fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    /// The broker's error code; after a timeout, the last one.
    pub fn code(&self) -> Option<ErrorCode> {
        self.0.code
    }

    /// Whether the operation may have taken effect despite the error: a request was sent, and no response rules it out.
    pub fn is_outcome_unknown(&self) -> bool {
        self.0.is_unknown
    }

    /// Whether repeating the same call is safe and may succeed: it had no effect, and the cause may be temporary.
    pub fn is_retriable(&self) -> bool {
        let is_temporary = match self.0.kind {
            ErrorKind::Unreachable
            | ErrorKind::TimedOut
            | ErrorKind::BufferFull
            | ErrorKind::PollIntervalExceeded => true,
            ErrorKind::Rejected => self.0.code.is_some_and(|code| ErrorClass::of(code).is_retriable()),
            _ => false,
        };
        is_temporary && !self.0.is_unknown
    }

    /// The details from the state machine, such as the partition of a consumer error.
    pub fn cause(&self) -> Option<&Cause> {
        self.0.cause.as_ref()
    }

    pub(crate) fn new(kind: ErrorKind, message: impl fmt::Display) -> Self {
        Self(Arc::new(Details {
            kind,
            message: message.to_string(),
            code: None,
            is_unknown: false,
            cause: None,
        }))
    }

    pub(crate) fn closed() -> Self {
        Self::new(ErrorKind::Closed, "the client is closed")
    }

    pub(crate) fn invalid_use(message: &str) -> Self {
        Self::new(ErrorKind::InvalidUse, message)
    }

    pub(crate) fn rejected(code: ErrorCode, message: impl fmt::Display) -> Self {
        let kind = match code {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
            | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED => ErrorKind::Authorization,
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => ErrorKind::RecordTooLarge,
            ErrorCode::REQUEST_TIMED_OUT => ErrorKind::TimedOut,
            _ => ErrorKind::Rejected,
        };
        Self::new(kind, message).with_code(code)
    }

    pub(crate) fn with_code(mut self, code: ErrorCode) -> Self {
        Arc::make_mut(&mut self.0).code = Some(code).filter(|code| *code != ErrorCode::NONE);
        self
    }

    pub(crate) fn unknown_if(mut self, is_unknown: bool) -> Self {
        Arc::make_mut(&mut self.0).is_unknown = is_unknown;
        self
    }

    /// `outage` explains a timeout if no broker responds.
    pub(crate) fn of(cause: Cause, outage: impl FnOnce() -> Option<Self>) -> Self {
        let (kind, code) = classify(&cause);
        let message = match &cause {
            Cause::Send(error) => error.to_string(),
            Cause::Consumer(error) => error.to_string(),
            Cause::Share(error) => error.to_string(),
            Cause::Admin(error) => error.to_string(),
        };
        let outage = if kind == ErrorKind::TimedOut { outage() } else { None };
        let mut error = outage.unwrap_or_else(|| match kind {
            ErrorKind::Rejected => Self::rejected(code, message),
            kind => Self::new(kind, message).with_code(code),
        });
        Arc::make_mut(&mut error.0).cause = Some(cause);
        error
    }
}

fn classify(cause: &Cause) -> (ErrorKind, ErrorCode) {
    let kind = match cause {
        Cause::Send(SendError::NoMetadata(code) | SendError::TimedOut(code))
        | Cause::Admin(AdminError::TimedOut(code)) => return (ErrorKind::TimedOut, *code),
        Cause::Send(SendError::Refused(code))
        | Cause::Admin(AdminError::Refused(code))
        | Cause::Consumer(ConsumerError::Group(code) | ConsumerError::Partition(_, code))
        | Cause::Share(ShareError::Group(code) | ShareError::Partition(_, code)) => {
            return (ErrorKind::Rejected, *code);
        }
        Cause::Send(SendError::Unsupported(_))
        | Cause::Admin(AdminError::Unsupported(_))
        | Cause::Consumer(ConsumerError::Unsupported(_))
        | Cause::Share(ShareError::Unsupported(_)) => ErrorKind::Unsupported,
        Cause::Send(SendError::BufferFull) => ErrorKind::BufferFull,
        Cause::Send(SendError::RecordTooLarge) => ErrorKind::RecordTooLarge,
        Cause::Send(SendError::NoSuchPartition | SendError::NoTransaction) => ErrorKind::InvalidUse,
        Cause::Send(SendError::TransactionFailed) => ErrorKind::TransactionAbortable,
        Cause::Send(SendError::Closed) | Cause::Admin(AdminError::Closed) => ErrorKind::Closed,
        Cause::Consumer(ConsumerError::NoOffset(_) | ConsumerError::OffsetOutOfRange(..)) => {
            ErrorKind::InvalidOffset
        }
        Cause::Consumer(ConsumerError::Damaged(..)) | Cause::Share(ShareError::Damaged(..)) => {
            ErrorKind::CorruptRecord
        }
        Cause::Consumer(ConsumerError::PollTooLate) => ErrorKind::PollIntervalExceeded,
    };
    (kind, ErrorCode::NONE)
}

impl From<SettingsError> for Error {
    fn from(error: SettingsError) -> Self {
        let is_invalid = error.kind == SettingsErrorKind::Invalid;
        Self::new(if is_invalid { ErrorKind::Config } else { ErrorKind::Authentication }, error)
    }
}

/// For the results of single topics, groups and resources in an admin reply.
impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        Self::rejected(error.code, &error).unknown_if(error.code == ErrorCode::REQUEST_TIMED_OUT)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)?;
        if self.0.is_unknown {
            f.write_str("; the operation may have taken effect")?;
        }
        Ok(())
    }
}

/// Readable, because `main` and `expect` print it.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {self}", self.0.kind)
    }
}

impl std::error::Error for Error {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_is_safe_only_if_the_outcome_is_known() {
        let timeout = || Error::of(Cause::Send(SendError::TimedOut(ErrorCode::NOT_ENOUGH_REPLICAS)), || None);
        assert!(timeout().is_retriable());
        assert_eq!(timeout().code(), Some(ErrorCode::NOT_ENOUGH_REPLICAS));
        assert!(!timeout().unknown_if(true).is_retriable());
        let denied =
            Error::of(Cause::Send(SendError::Refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED)), || None);
        assert_eq!((denied.kind(), denied.is_retriable()), (ErrorKind::Authorization, false));
    }
}
