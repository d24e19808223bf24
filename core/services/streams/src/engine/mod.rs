//! Runs one partition of a subtopology. Decision 0030 explains the design.

mod config;
mod context;
mod failure;
pub mod metadata;
mod meter;
mod operator;
mod punctuation;
mod scratch;
mod source;
mod task;
#[cfg(test)]
mod tests;

pub use config::{ErrorHandler, Failure, Response, TaskConfig};
pub(crate) use context::Context;
pub(crate) use operator::{AnyOperator, Operator, from_fn};
pub use punctuation::{PunctuationType, Schedule};
pub(crate) use scratch::Scratch;
pub(crate) use source::{AnySource, Source};
pub use source::{RawRecord, TimestampExtractor};
pub use task::{Io, Offer, Task, TaskStats};
