//! Seeded property tests and examples.

mod placement;
mod safety;
