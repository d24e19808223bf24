//! Decisions that a node's HTTP listener and the command line both make. `klamm_client` re-exports them.

pub mod description;
pub mod quorum;
pub mod safety;
