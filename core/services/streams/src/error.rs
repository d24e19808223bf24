//! Errors of building and of running a topology.

use std::fmt;

use klamm_service::StoreError;
use klamm_wire::Str;

use crate::serdes::{Requirement, SerdeError};

/// The result of processing.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The position of an input record.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Position {
    /// The topic.
    pub topic: Str,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

/// What has failed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An input record cannot be decoded.
    Deserialization(String),
    /// An output record cannot be encoded.
    Serialization(String),
    /// A processor has returned an error.
    Processing(String),
    /// User code has panicked, with this message.
    Panic(String),
    /// An input record has no valid timestamp, or a serde cannot work. No handler is asked.
    Fatal(String),
    /// A serde needs this in the middle of a record. Add it to the resources, and process the uncommitted records again.
    Pending(Requirement),
    /// The local store has failed. No handler is asked.
    Store(StoreError),
}

/// A failure of a task. After one, the task must be discarded, with its uncommitted output and state.
#[derive(Clone)]
pub struct Error(Box<Details>);

#[derive(Clone)]
struct Details {
    kind: ErrorKind,
    processor: Option<Str>,
    position: Option<Position>,
}

impl Error {
    /// An error that a processor returns.
    pub fn new(reason: impl fmt::Display) -> Self {
        ErrorKind::Processing(reason.to_string()).into()
    }

    /// What has failed.
    pub fn kind(&self) -> &ErrorKind {
        &self.0.kind
    }

    /// The name of the processor that has failed.
    pub fn processor(&self) -> Option<&str> {
        self.0.processor.as_deref()
    }

    /// The input record that was being processed. There is none in a punctuation, or when a cache is flushed.
    pub fn position(&self) -> Option<&Position> {
        self.0.position.as_ref()
    }

    pub(crate) fn at(mut self, processor: &Str, position: Option<Position>) -> Self {
        self.0.processor = Some(processor.clone());
        self.0.position = position;
        self
    }
}

impl ErrorKind {
    /// Only invalid data is left to a handler.
    pub(crate) fn of_serde(error: &SerdeError, invalid: impl FnOnce(&str) -> Self) -> Self {
        match error {
            SerdeError::Invalid(reason) => invalid(reason),
            SerdeError::Fatal(reason) => Self::Fatal(reason.clone()),
            SerdeError::Pending(requirement) => Self::Pending(requirement.clone()),
        }
    }
}

impl From<ErrorKind> for Error {
    fn from(kind: ErrorKind) -> Self {
        Self(Box::new(Details { kind, processor: None, position: None }))
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Self {
        ErrorKind::Store(error).into()
    }
}

impl From<SerdeError> for Error {
    fn from(error: SerdeError) -> Self {
        ErrorKind::of_serde(&error, |reason| ErrorKind::Processing(format!("a serde has failed: {reason}")))
            .into()
    }
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Deserialization(reason) => write!(f, "cannot deserialize {reason}"),
            Self::Serialization(reason) => write!(f, "cannot serialize {reason}"),
            Self::Fatal(reason) | Self::Processing(reason) => f.write_str(reason),
            Self::Panic(message) => write!(f, "panic: {message}"),
            Self::Pending(requirement) => SerdeError::Pending(requirement.clone()).fmt(f),
            Self::Store(error) => error.fmt(f),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(processor) = self.processor() {
            write!(f, "processor {processor} failed")?;
            if let Some(Position { topic, partition, offset }) = self.position() {
                write!(f, " at topic {topic}, partition {partition}, offset {offset}")?;
            }
            f.write_str(": ")?;
        }
        self.kind().fmt(f)
    }
}

/// The same as `Display`, because this is what `main` and `unwrap` print.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Error {}

/// The reasons why a topology is invalid.
#[derive(Clone, PartialEq, Eq)]
pub struct TopologyError(pub(crate) Vec<String>);

impl TopologyError {
    /// Each problem, as a sentence.
    pub fn problems(&self) -> &[String] {
        &self.0
    }
}

impl fmt::Display for TopologyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid topology: {}", self.0.join("; "))
    }
}

impl fmt::Debug for TopologyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for TopologyError {}
