//! Decisions for operating a running cluster, as pure functions of what the Kafka protocol reports.
//!
//! - [`placement`] plans reassignments: draining a broker, and balancing all partitions.
//! - [`quorum`] interprets DescribeQuorum: which nodes are alive, which voters are up to date, and which have a new disk.
//! - [`safety`] decides whether a node can be stopped.
//!
//! The command line and a node's HTTP listener share them. They need neither a broker nor a connection.

pub mod placement;
#[cfg(test)]
mod tests;

pub use klamm_common::operations::{quorum, safety};
