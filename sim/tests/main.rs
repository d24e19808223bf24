//! The simulator: scenarios, pinned seeds, determinism and its documents.

mod determinism;
mod documents;
mod repairs;
mod scenarios;
mod seeds;
