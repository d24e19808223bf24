//! Runs the connectors and tasks of a Kafka Connect worker.
//!
//! A worker has one [`Runner`] on each thread. Its coordinator decides what runs where, gives [`Order`]s and gets [`Report`]s. The
//! runner opens the Kafka clients, converts and transforms records, handles errors, and keeps offsets and transactions.
//! `docs/use/connect-delivery.md` has the guarantees.

#![forbid(unsafe_code)]

mod budget;
mod clients;
mod connector;
mod definition;
mod errors;
mod flaw;
mod job;
mod offsets;
mod operation;
#[doc(hidden)]
pub mod ownership;
mod protocol;
mod routes;
mod runner;
mod settings;
mod sink;
mod source;
#[cfg(test)]
mod tests;
mod topics;

#[doc(hidden)]
pub use budget::Budget;
pub use definition::{check_connector, connector_definition, is_common_key};
pub use flaw::Flaw;
pub use protocol::{Order, Report, Run, State, Unit};
#[doc(hidden)]
pub use runner::PANICKED;
pub use runner::Runner;
pub use settings::{ExactlyOnce, Mode, RunnerSettings};
