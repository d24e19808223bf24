//! The simulator: scenarios, pinned seeds, determinism and its documents.

mod determinism;
mod documents;
mod scenarios;
mod seeds;
