//! Compiled expressions and their evaluation.

mod call;
mod compiled;
mod env;
mod node;

pub use compiled::{Compiled, CompiledAggregate, CompiledTableFunction};
pub(crate) use node::{Condition, Node};
