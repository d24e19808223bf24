//! The settings of a task, and its error handlers.

use std::fmt;
use std::sync::Arc;

use klamm_wire::Str;

use super::RawRecord;
use crate::error::Error;
use crate::flaw::OperatorFlaw;
use crate::state::Budget;

/// The settings of a task.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TaskConfig {
    /// The memory of its stores.
    pub budget: Budget,
    /// Decides about an input record that cannot be decoded.
    pub deserialization_handler: ErrorHandler,
    /// Decides about an error or a panic in a processor.
    pub processing_handler: ErrorHandler,
    /// Decides about an output record that cannot be encoded.
    pub serialization_handler: ErrorHandler,
    /// Receives the input records for which a handler returns [`Response::Continue`].
    pub dead_letter_topic: Option<Str>,
    /// The most bytes that one record or one flush may write, and the most steps that it may take.
    #[doc(hidden)]
    pub step_limit: Option<usize>,
    /// An injected bug.
    pub flaw: Option<OperatorFlaw>,
}

impl Default for TaskConfig {
    fn default() -> Self {
        Self {
            budget: Budget::default(),
            deserialization_handler: ErrorHandler::fail(),
            processing_handler: ErrorHandler::fail(),
            serialization_handler: ErrorHandler::fail(),
            dead_letter_topic: None,
            step_limit: None,
            flaw: None,
        }
    }
}

/// The argument of an [`ErrorHandler`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Failure<'a> {
    /// The error, with the processor, topic, partition and offset.
    pub error: &'a Error,
    /// The input record. There is none in a punctuation, or when a cache is flushed.
    pub record: Option<RawRecord<'a>>,
    /// The system time.
    pub system_time_ms: i64,
}

/// The decision of an [`ErrorHandler`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Response {
    /// Stop processing. The current transaction is aborted.
    Fail,
    /// Skip the record in the failed processor, and write it to the dead-letter topic if one is configured.
    Continue,
    /// Skip the record in the failed processor, and write it to this topic.
    DeadLetter(Str),
    /// Skip the record in the failed processor, and write this value without a key to this topic.
    Report(Str, Vec<u8>),
}

type Decide = dyn Fn(&Failure<'_>) -> Response + Send + Sync;

/// Decides whether processing continues after an error.
#[derive(Clone)]
pub struct ErrorHandler(pub(super) Option<Arc<Decide>>);

impl ErrorHandler {
    /// Always stops. This is the default.
    pub fn fail() -> Self {
        Self(None)
    }

    /// Always skips the record; the runtime logs the error.
    pub fn log_and_continue() -> Self {
        Self::new(|_| Response::Continue)
    }

    /// Decides with a function.
    pub fn new(decide: impl Fn(&Failure<'_>) -> Response + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(decide)))
    }
}

impl fmt::Debug for ErrorHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "custom" } else { "fail" })
    }
}
