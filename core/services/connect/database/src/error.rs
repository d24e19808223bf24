//! Errors of a database, and their classification.

use std::fmt;

use klamm_connect_api::Error;

/// What a connector can do about an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SqlErrorKind {
    /// The connection could not be opened or is lost, or the server is unavailable. A commit may have taken effect, or may still
    /// do so. Retry with a new session.
    Connection,
    /// A deadlock, a timeout or a lack of resources. The statement had no effect. Retry.
    Transient,
    /// The server has not accepted the user or the password.
    Authentication,
    /// The user lacks a privilege.
    Permission,
    /// The server has refused a value, or a row that violates a constraint.
    Data,
    /// A table or column is missing, already exists, or has changed.
    Definition,
    /// See [`Statement::expected_rows`](crate::Statement::expected_rows).
    RowCount,
    /// Any other permanent failure.
    Other,
}

/// The failure of a call on a database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SqlError {
    /// The classification.
    pub kind: SqlErrorKind,
    /// The SQLSTATE, or empty if the error is not the server's.
    pub state: String,
    /// MySQL's error number, or 0.
    pub code: u16,
    /// The message.
    pub message: String,
    /// The position of the failed statement in its call. `None` if no statement has failed, as for an error of `COMMIT`.
    pub statement: Option<usize>,
    /// The position of the refused parameter in its statement, from 0, if the server names it.
    pub param: Option<usize>,
}

impl SqlError {
    /// An error that is not the server's.
    pub fn new(kind: SqlErrorKind, message: impl fmt::Display) -> Self {
        Self {
            kind,
            state: String::new(),
            code: 0,
            message: message.to_string(),
            statement: None,
            param: None,
        }
    }

    /// An error of PostgreSQL.
    pub fn postgres(state: &str, message: impl fmt::Display) -> Self {
        let kind = match (state.get(..2).unwrap_or_default(), state) {
            // A server that is read-only may be about to be replaced after a failover.
            ("08", _) | (_, "57P01" | "57P02" | "57P03" | "57P05" | "25P03" | "25006" | "53300") => {
                SqlErrorKind::Connection
            }
            ("40" | "53" | "58", _) | (_, "55P03" | "55006" | "57014") => SqlErrorKind::Transient,
            ("28", _) => SqlErrorKind::Authentication,
            (_, "42501") => SqlErrorKind::Permission,
            ("22" | "23" | "44", _) | (_, "P0001" | "54000") => SqlErrorKind::Data,
            (_, "42P01" | "42P07" | "42701" | "42703" | "42710" | "42804") => SqlErrorKind::Definition,
            _ => SqlErrorKind::Other,
        };
        Self { state: state.to_owned(), ..Self::new(kind, message) }
    }

    /// An error of MySQL or MariaDB.
    pub fn mysql(code: u16, state: &str, message: impl fmt::Display) -> Self {
        let kind = match (state.get(..2).unwrap_or_default(), code) {
            // A packet above `max_allowed_packet` would be refused again.
            (_, 1153) => SqlErrorKind::Data,
            // Too many connections, read-only, killed, or idle for too long.
            ("08", _) | (_, 1040 | 1203 | 1290 | 1836 | 1927 | 4031) => SqlErrorKind::Connection,
            // Disk or table full, out of memory, lock timeout, interrupted, changed table, or statement timeout.
            ("40", _) | (_, 1020 | 1021 | 1041 | 1114 | 1205 | 1317 | 1412 | 1615 | 1969 | 3024) => {
                SqlErrorKind::Transient
            }
            ("28", _) => SqlErrorKind::Authentication,
            (_, 1044 | 1142 | 1143 | 1227) => SqlErrorKind::Permission,
            // Truncated, no default, incorrect value, signal of a trigger, or check constraint.
            ("22" | "23", _) | (_, 1265 | 1300 | 1364 | 1366 | 1644 | 3819 | 3854 | 3988) => {
                SqlErrorKind::Data
            }
            (_, 1050 | 1054 | 1060 | 1146) => SqlErrorKind::Definition,
            _ => SqlErrorKind::Other,
        };
        Self { state: state.to_owned(), code, ..Self::new(kind, message) }
    }

    /// Whether a retry with a new session may succeed.
    pub fn is_retriable(&self) -> bool {
        matches!(self.kind, SqlErrorKind::Connection | SqlErrorKind::Transient)
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.state.as_str(), self.code) {
            ("", _) => f.write_str(&self.message),
            (state, 0) => write!(f, "{} (SQLSTATE {state})", self.message),
            (state, code) => write!(f, "{} (error {code}, SQLSTATE {state})", self.message),
        }
    }
}

impl std::error::Error for SqlError {}

impl From<SqlError> for Error {
    fn from(error: SqlError) -> Self {
        if error.is_retriable() { Self::retriable(error) } else { Self::new(error) }
    }
}
