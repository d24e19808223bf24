//! Runs the connectors and tasks of a Kafka Connect worker.

#![forbid(unsafe_code)]

mod protocol;

pub use protocol::{Order, Report, Run, State, Unit};
