//! A model of PostgreSQL for change data capture: the table `items`, its change log, a publication and a replication slot.
//!
//! A [`Server`] executes the calls of the connector, and the [`Action`]s of other clients. The cases of [`contract`] run on it, and
//! through `examples/postgres-contract.rs` on a real server.
//!
//! Unlike a real server it never waits: a read without changes gets a keepalive, and a slot is created at once.

#![forbid(unsafe_code)]

pub mod contract;
mod log;
mod pgoutput;
mod replication;
#[doc(hidden)]
pub mod schema;
mod server;
mod sql;

pub use log::{Change, Log, Row, Transaction, Write};
pub use server::{Action, Server};
