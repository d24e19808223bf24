//! The calls of connectors on PostgreSQL, MySQL and MariaDB.
//!
//! A connector opens a [`Session`] to a [`Target`] with [`SqlCall::Connect`], runs [`Statement`]s on it, and reads each reply with
//! [`outcome`]. Results are [`Rows`] in the server's text format. `klamm-connectors` executes the calls.

#![forbid(unsafe_code)]

mod calls;
mod dialect;
mod error;
mod placeholder;
mod properties;
mod rows;
mod target;
mod url;

pub use calls::{Param, Session, SqlCall, Statement, outcome};
pub use dialect::{Dialect, TableName};
pub use error::{SqlError, SqlErrorKind};
pub use rows::{Column, Row, Rows, RowsBuilder};
pub use target::Target;
#[doc(hidden)]
pub use {
    placeholder::Placeholder,
    properties::{Role, ZeroDates},
};
