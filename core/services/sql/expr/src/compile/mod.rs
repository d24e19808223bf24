//! Checks the types of an expression, and translates it for evaluation.

mod call;
mod checker;
mod compiler;
mod condition;
mod container;
mod scope;
mod unify;

pub use compiler::Compiler;
pub use scope::{Columns, Scope, Slot};
