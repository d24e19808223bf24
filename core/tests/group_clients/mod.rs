//! Group membership and the extended client machines, against a node.

mod fetching;
mod members;
mod producing;
mod rebalances;
mod rig;
