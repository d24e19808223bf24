//! The simulator's host for services: each [`Process`] runs a [`Service`](klamm_service::Service) under the same contract as in
//! production, with Kafka connections to simulated brokers, HTTP between processes, a store, a skewed clock and a [`Model`] of
//! its external system. Processes are killed, restarted, paused and partitioned, and a [`Checker`] judges what they do.
//!
//! - To test an application in a `#[test]`, use [`Simulation`].
//! - To add a workload to `klamm sim`, implement [`Workload`] and return [`host()`] from its `start`.
//!
//! `docs/simulate/applications.md` describes both, and `examples/payments` is a complete program.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod bystander;
mod calls;
mod checker;
#[doc(hidden)]
pub mod conversation;
mod faults;
mod host;
mod http;
mod kafka;
#[doc(hidden)]
pub mod leaks;
mod lifecycle;
mod log;
mod model;
#[doc(hidden)]
pub mod outages;
mod process;
mod record;
#[doc(hidden)]
pub mod routes;
mod session;
#[doc(hidden)]
pub mod shutdown;
mod simulation;
mod source;
mod state;
mod steps;
#[doc(hidden)]
pub mod waivers;

pub use klamm_sim::clock::Time;
pub use klamm_sim::swarm::Size;
pub use klamm_sim::workload::{Bug, CheckCode, Cluster, Draw, Stage, Topic, Workload};

pub use checker::{ASSERTION, Checker, Ending, Observation, Origin};
pub use host::host;
pub use kafka::bootstrap_servers;
pub use log::{LoggedRecord, PartitionLog, committed_records, partition_log};
pub use model::{External, Model};
pub use process::{Process, url};
pub use session::Session;
pub use simulation::{Failure, Simulation};
pub use source::Source;
