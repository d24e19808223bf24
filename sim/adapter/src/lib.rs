//! The adapter's second opinion: the code of [`klamm_net`] as it is, on a simulated network.
//!
//! The simulator of `klamm-sim` runs the node and replaces everything around it. Here it is the other way round: what is
//! looked at is framing, partial reads, resets, reconnects, back-pressure, and the hand-over between the threads, while the
//! node is only there to have something to say. See `docs/internals/adapter.md`.

mod clients;
pub mod disk;
mod history;
pub mod host;
pub mod line;
pub mod plan;
pub mod planted;
pub mod simulator;
pub mod witness;
mod world;

pub use plan::{Plan, Trouble};
pub use planted::Planted;
pub use world::{CLIENT_PORT, Outcome, broker_name, run, run_with};
