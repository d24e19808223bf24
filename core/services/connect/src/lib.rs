//! A Kafka Connect worker, as a state machine.

#![forbid(unsafe_code)]
#![allow(dead_code, reason = "the coordinator follows")]

mod config;
mod flaw;
mod worker;

pub use config::{DeclaredConnector, TargetState, WorkerConfig};
pub use flaw::WorkerFlaw;
pub use worker::Worker;
