//! The deterministic simulator: a world of nodes, disks, networks, clocks and clients in which everything
//! that can go wrong does, and in which one number repeats it.
//!
//! The nodes are the real ones (`klamm_core`); everything around them is simulated on one event queue.
//! Nothing here reads a clock, draws from the system's randomness or depends on the order of a hash map, so
//! that a seed says all there is to say about a run.

pub mod additions;
mod authorization;
pub mod bugs;
pub mod campaign;
pub mod checkers;
pub mod chronicle;
pub mod clients;
pub mod clock;
pub mod commit;
pub mod coverage;
mod describe;
pub mod disk;
pub mod exercise;
pub mod export;
pub mod failover;
pub mod faults;
mod fencing;
pub mod film;
pub mod hash;
mod json;
pub mod ledger;
pub mod near;
pub mod network;
pub mod panics;
pub mod queue;
pub mod random;
pub mod replay;
pub(crate) mod replicas;
pub mod report;
pub mod run;
pub mod scenario;
pub mod score;
pub mod search;
pub mod session;
pub mod settings;
pub mod shrink;
pub mod swarm;
pub mod trace;
pub mod travel;
pub mod waivers;
pub mod workload;
pub mod world;

#[doc(hidden)]
pub use authorization::services as permissions;
