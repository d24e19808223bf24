//! The S3 sink connectors, for object stores and local directories.
//!
//! Confluent's and Aiven's classes differ only in their configuration. Their task buffers the records of each partition in files,
//! commits those to the partition's journal with a conditional write, and then writes them under their names.
//! `docs/decisions/0029-objects-are-committed-to-a-journal.md` explains why this delivers exactly once.
//!
//! `klamm-connectors` executes the [`calls`], and [`model`] executes them in memory.

#![forbid(unsafe_code)]

pub mod calls;
mod class;
mod config;
mod file;
mod flaw;
mod format;
mod iso;
mod journal;
pub mod model;
mod naming;
mod probe;
mod projection;
pub mod store;
mod task;
#[cfg(test)]
mod testing;
mod time;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

pub use class::store_config;
pub use flaw::Flaw;

use class::Sink;
use config::Dialect;

/// The connector classes of this crate.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    classes_with(None)
}

/// The same classes with an injected bug, for the simulator.
pub fn classes_with(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    [Dialect::Confluent, Dialect::Aiven].map(|dialect| Arc::new(Sink { dialect, flaw }) as _).into()
}
