//! A Kubernetes operator for Strimzi's resources, as a state machine.
//!
//! [`Operator`] is a [`Service`](klamm_service::Service). It reaches the API server, the balancer and Connect with the host's
//! HTTP requests, brokers with the Kafka protocol, and keys and certificates with [`Call`]s.
//!
//! - Watches only decide *when* a resource is reconciled. Every decision rests on reads from the API server, and every write
//!   names the version that was read.
//! - One reconciliation is a *pass*. Each step of it yields one request: see `pass.rs`.
//! - Nothing is kept in memory between passes. The node ids, the cluster id and the restart in progress are in a ConfigMap, and
//!   can be recovered from the annotations of the volume claims.
//! - Data is deleted only on an explicit order: a deletion timestamp, or a lower number of replicas. Absence is never one.
//!
//! `docs/decisions/0035-the-operator-reads-before-it-writes.md` gives the reasons.

#![forbid(unsafe_code)]

mod access;
mod apply;
mod balancer;
mod call;
mod certificates;
mod config;
mod connect;
mod connections;
mod connector;
mod fields;
mod json;
mod kafka;
mod kubernetes;
mod operator;
mod outcome;
mod pass;
mod queue;
mod rebalance;
mod reconcile;
mod runner;
#[cfg(test)]
mod tests;
mod topic;
mod user;
mod view;
mod workload;

pub use call::{Call, SCRAM_ITERATIONS, Signing};
pub use config::{Config, Flaw, Timing};
pub use operator::Operator;
