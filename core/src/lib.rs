//! Klamm: the node and the client as state machines.
//!
//! Everything from outside is an [`edge::Input`], everything done outside is an [`edge::Effect`]; in between
//! there is one thread, no clock, no lock and no randomness of its own. A driver (sockets and files, or a
//! simulator) owns the loop.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod api;
pub mod config;
pub mod connection;
mod controller;
mod coordinator;
mod cx;
pub mod disk;
pub mod edge;
pub mod event;
pub mod figures;
pub mod format;
mod group;
pub mod image;
pub mod job;
pub mod journal;
mod json;
pub mod log;
pub mod loggers;
pub mod node;
mod peer;
mod quorum;
pub mod quota;
pub mod recovery;
mod replica;
pub mod security;
mod share;
#[cfg(test)]
mod testing;
mod timer;
mod transaction;
pub mod types;

pub use group::topic_pattern_fault;
#[cfg(feature = "client")]
pub use klamm_client as client;
pub(crate) use klamm_common::rng;
pub use klamm_common::rng::Rng;
pub use klamm_common::{flaw, probe, properties, sorted, time};
pub use quorum::bootstrap_file;

#[doc(hidden)]
pub mod schema_validation {
    pub use klamm_common::schema_validation::*;

    /// A Produce request, and the position of a batch in it.
    pub type BatchId = (crate::types::Ticket, u32);
}
