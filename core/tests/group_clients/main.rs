//! Group membership and the extended client machines, against a node.

#[path = "../support/link.rs"]
mod link;
#[path = "../support/mod.rs"]
mod support;

mod fetching;
mod members;
mod producing;
mod rebalances;
mod rig;
