//! A Kafka Connect worker, as a state machine.
//!
//! Each thread of a process runs a [`Worker`]. The first one also has the *coordinator*, which is a member of the workers' group,
//! follows the config and status topics, serves the REST API, and tells the runners of `klamm-connect-tasks` what to run.
//! Standalone mode is the same coordinator with both topics in memory, and without a group.
//!
//! The host must execute the calls [`Resolve`] and [`SetLogLevel`] beside those of the connectors.
//! `docs/use/connect.md` is the manual, and decision 0027 gives the reasons.

#![forbid(unsafe_code)]

mod calls;
mod config;
mod coordinator;
mod flaw;
mod group;
mod message;
mod rest;
mod secrets;
mod signature;
mod storage;
#[cfg(test)]
mod testing;
mod unit;
mod validation;
mod worker;

pub use calls::{Resolve, Resolved, SetLogLevel};
pub use config::{DeclaredConnector, TargetState, WorkerConfig};
pub use flaw::WorkerFlaw;
#[doc(hidden)]
pub use rest::routes;
pub use worker::Worker;
