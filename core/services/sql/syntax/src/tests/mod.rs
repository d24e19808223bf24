//! Tests of the crate through its public interface.

mod fuzz;
mod grammar;
mod limits;
mod scripts;
