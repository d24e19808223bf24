//! Real processes of a cluster, and what can be done to them.
//!
//! [`Cluster`] runs each node as a process of its own, with a network namespace and a disk of its own where the system
//! allows that: [`enter`] says so. [`Nemesis`] breaks them again and again, as its seed says, and heals them. Nothing here
//! knows what the processes do, beside the configuration that tells them where they are.
//!
//! Nothing outlives the process that has called [`enter`]: nodes die with it, namespaces with the last process in them,
//! and so do the links and mounts inside.

#![cfg(target_os = "linux")]

mod clock;
mod cluster;
pub mod command;
mod damage;
mod fault;
mod home;
mod namespaces;
mod nemesis;
mod network;
mod node;
mod schedule;

pub use cluster::{Cluster, ClusterConfig, Ended, Lacking};
pub use fault::Fault;
pub use namespaces::enter;
pub use nemesis::{Happening, Nemesis, Summary};
