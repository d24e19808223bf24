//! The reasons for which a thread discards its uncommitted work.

use klamm_service::{StoreError, UnknownCluster};
use klamm_streams_core::{Error, ErrorKind};
use klamm_wire::ErrorCode;

pub(crate) type Result<T = ()> = std::result::Result<T, Interrupt>;

/// Each has a sentence for the log or the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Interrupt {
    /// Join the group again, and continue from the last commit.
    Rejoin(String),
    /// Empty the local store, and restore it from the changelogs.
    Corrupt(String),
    /// Leave the group, and stop.
    Fatal(String),
    /// The same, for a failure that the records or the topology cause. No change of the cluster ends it.
    Recurring(String),
}

impl Interrupt {
    /// For an error of a broker. Unless it is known to be permanent, a new attempt may succeed.
    pub(crate) fn of_code(code: ErrorCode, reason: String) -> Self {
        match code {
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED
            | ErrorCode::GROUP_AUTHORIZATION_FAILED
            | ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::INVALID_RECORD
            | ErrorCode::INVALID_TIMESTAMP
            | ErrorCode::INVALID_TOPIC_EXCEPTION
            | ErrorCode::INVALID_TRANSACTION_TIMEOUT
            | ErrorCode::MESSAGE_TOO_LARGE
            | ErrorCode::RECORD_LIST_TOO_LARGE
            | ErrorCode::OFFSET_METADATA_TOO_LARGE
            | ErrorCode::UNSUPPORTED_COMPRESSION_TYPE
            | ErrorCode::UNSUPPORTED_VERSION => Self::Fatal(reason),
            _ => Self::Rejoin(reason),
        }
    }
}

impl From<StoreError> for Interrupt {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Corrupt(_) => Self::Corrupt(error.to_string()),
            _ => Self::Fatal(error.to_string()),
        }
    }
}

impl From<Error> for Interrupt {
    fn from(error: Error) -> Self {
        match error.kind() {
            ErrorKind::Store(error) => error.clone().into(),
            ErrorKind::Pending(_) => Self::Rejoin(error.to_string()),
            _ => Self::Recurring(error.to_string()),
        }
    }
}

impl From<UnknownCluster> for Interrupt {
    fn from(error: UnknownCluster) -> Self {
        Self::Fatal(error.to_string())
    }
}

impl std::fmt::Display for Interrupt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Self::Rejoin(reason) | Self::Corrupt(reason) | Self::Fatal(reason) | Self::Recurring(reason)) =
            self;
        f.write_str(reason)
    }
}
