//! A model of SQL tables for the simulator, which executes the calls of the JDBC sink.
//!
//! A [`Database`] parses the SQL that the sink sends to PostgreSQL or MariaDB. It has primary keys, `NOT NULL`, defaults, the ranges of
//! integers, transactions, sessions and restarts. Values of other types are stored as they are sent. The example `contract` runs the
//! same cases on the model and on real servers.
//!
//! # Late transactions
//! The simulator executes a call at one instant, which may be after its caller has been told that the connection is lost. A real
//! transaction can commit late only if it has held its locks since before that time, so that a newer one with one of those locks would
//! have waited for it. The model therefore ends a session that needs a lock which a newer session has taken.

#![forbid(unsafe_code)]

mod database;
mod driver;
mod parser;
mod table;
#[cfg(test)]
mod tests;

pub use database::Database;
pub use driver::SinkDriver;
