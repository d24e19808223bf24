//! The calls of a SQL session.

use std::fmt;

use bytes::Bytes;
use klamm_connect_api::{Call, Payload, Reply};
use klamm_service::CallError;
use klamm_wire::Str;

use crate::error::{SqlError, SqlErrorKind};
use crate::target::Target;

/// A connection, which closes when its last clone is dropped. It runs one call at a time.
///
/// Its time zone is UTC, its character set is UTF-8, and a statement outside a transaction commits by itself. PostgreSQL also has
/// `DateStyle=ISO`, `bytea_output=hex`, `extra_float_digits=3` and `standard_conforming_strings=on`.
///
/// A cancelled call closes the connection, and so does an error of the kind [`SqlErrorKind::Connection`].
#[derive(Clone, Debug)]
pub struct Session {
    /// The connection of the driver or of a model.
    pub handle: Payload,
    /// The version that the server reports, such as `15.8` or `10.11.6-MariaDB`.
    pub version: Str,
}

impl Session {
    /// Whether the server is MariaDB.
    pub fn is_mariadb(&self) -> bool {
        self.version.contains("MariaDB")
    }
}

/// A call on a database. A failure on the server is a reply with a [`SqlError`]: see [`outcome`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum SqlCall {
    /// Replies with a [`Session`].
    Connect(Box<Target>),
    /// Runs the statements in order, up to the first error. Replies with a `Vec<Rows>`, one for each.
    ///
    /// The results are held in memory. On PostgreSQL, a statement with parameters may return only columns of text, integer and
    /// boolean types: cast others to `text`.
    Execute(Session, Vec<Statement>),
    /// As `Execute`, in a transaction that is rolled back after an error.
    ///
    /// `COMMIT` is sent only after the server has confirmed all statements. So a transaction that commits after its call has failed
    /// or was cancelled has held its locks since before that time.
    Transaction(Session, Vec<Statement>),
    /// Starts a query, and replies with its first [`Rows`]. While they have `has_more`, the session accepts only `Fetch`.
    ///
    /// On PostgreSQL, a statement with parameters runs in a transaction of its own, so the session must not be in one.
    Query {
        /// The session.
        session: Session,
        /// The query.
        statement: Statement,
        /// A chunk ends with the row that makes its [`Rows::size_bytes`](crate::Rows::size_bytes) reach this.
        chunk_bytes: usize,
    },
    /// Replies with the next [`Rows`] of the session's query. The last chunk may be empty.
    Fetch(Session),
}

impl SqlCall {
    /// The call that opens a session.
    pub fn connect(target: &Target) -> Self {
        Self::Connect(Box::new(target.clone()))
    }
}

impl From<SqlCall> for Call {
    fn from(call: SqlCall) -> Self {
        Self::new(call)
    }
}

/// One SQL statement with its bound values.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Statement {
    /// The text, with placeholders from [`Dialect::placeholder`](crate::Dialect::placeholder).
    pub sql: Str,
    /// One value for each placeholder.
    pub params: Vec<Param>,
    /// If the statement matches another number of rows, it fails with [`SqlErrorKind::RowCount`].
    pub expected_rows: Option<u64>,
}

impl Statement {
    /// A statement without parameters.
    pub fn new(sql: impl Into<Str>) -> Self {
        Self::with(sql, Vec::new())
    }

    /// A statement with parameters.
    pub fn with(sql: impl Into<Str>, params: Vec<Param>) -> Self {
        Self { sql: sql.into(), params, expected_rows: None }
    }

    /// Checks the number of rows that the statement has matched.
    ///
    /// # Errors
    /// It differs from `expected_rows`.
    pub fn check_rows(&self, rows: u64) -> Result<(), SqlError> {
        match self.expected_rows {
            Some(expected) if expected != rows => {
                let message = format!("The statement matched {rows} rows instead of {expected}");
                Err(SqlError::new(SqlErrorKind::RowCount, message))
            }
            _ => Ok(()),
        }
    }
}

/// A bound value. The server converts it to the type that its place in the statement needs.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Param {
    /// `NULL`.
    #[default]
    Null,
    /// An integer. 0 and 1 are also booleans.
    Integer(i64),
    /// A value of any type in the server's text format.
    Text(Str),
    /// The content of a binary column.
    Bytes(Bytes),
}

impl Param {
    /// About as many bytes as the value takes in a request.
    pub fn size_bytes(&self) -> usize {
        8 + match self {
            Self::Null | Self::Integer(_) => 0,
            Self::Text(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
        }
    }
}

impl From<&str> for Param {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl fmt::Debug for Param {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("NULL"),
            Self::Integer(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
            Self::Bytes(bytes) => bytes.fmt(f),
        }
    }
}

/// The content of a reply: a [`Session`], [`Rows`](crate::Rows) or a `Vec` of them. Cloning these is cheap.
///
/// # Errors
/// The server's error, or the failure of the call: `Refused` is a problem of the configuration, and the others are problems of the
/// connection.
pub fn outcome<T: Clone + 'static>(reply: Result<Reply, CallError>) -> Result<T, SqlError> {
    match reply {
        Ok(reply) => reply.get().cloned().ok_or_else(|| match reply.get::<SqlError>() {
            Some(error) => error.clone(),
            None => SqlError::new(SqlErrorKind::Other, "A call has a reply of the wrong type"),
        }),
        Err(CallError::Refused(reason)) => Err(SqlError::new(SqlErrorKind::Other, reason)),
        Err(CallError::NotSent(reason) | CallError::Unknown(reason)) => {
            Err(SqlError::new(SqlErrorKind::Connection, reason))
        }
        Err(other) => Err(SqlError::new(SqlErrorKind::Connection, other)),
    }
}
