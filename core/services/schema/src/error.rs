//! Errors of schemas and of records.

use std::fmt;

/// Why a schema is rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SchemaError {
    /// The class of the error.
    pub kind: SchemaErrorKind,
    /// The line in the schema text, from 1, if the error has a position.
    pub line: Option<usize>,
    /// The reason.
    pub message: String,
}

/// The class of a [`SchemaError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SchemaErrorKind {
    /// The schema is not valid in its format.
    Invalid,
    /// The schema exceeds one of the [limits](crate::limits).
    TooLarge,
    /// The schema is valid, but has no equivalent in the data model or in the requested format.
    Unsupported,
}

impl SchemaError {
    /// An error without a position.
    pub fn new(kind: SchemaErrorKind, message: impl Into<String>) -> Self {
        Self { kind, line: None, message: message.into() }
    }

    /// An invalid schema.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(SchemaErrorKind::Invalid, message)
    }

    /// A schema that cannot be converted.
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new(SchemaErrorKind::Unsupported, message)
    }

    /// The same error at a line.
    #[must_use]
    pub fn at_line(self, line: usize) -> Self {
        Self { line: Some(line), ..self }
    }
}

impl fmt::Display for SchemaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl std::error::Error for SchemaError {}

/// Why a record cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DataError {
    /// The position in the record, such as `items.3.price`. Empty for the record as a whole.
    pub path: String,
    /// The reason.
    pub message: String,
}

impl DataError {
    /// An error of the current value.
    pub fn new(message: impl Into<String>) -> Self {
        Self { path: String::new(), message: message.into() }
    }

    /// The same error, seen from the value that contains the current one as this field, key or index.
    #[must_use]
    pub fn within(self, step: impl fmt::Display) -> Self {
        let path = if self.path.is_empty() { step.to_string() } else { format!("{step}.{}", self.path) };
        Self { path, ..self }
    }
}

impl fmt::Display for DataError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.as_str() {
            "" => f.write_str(&self.message),
            path => write!(f, "field {path}: {}", self.message),
        }
    }
}

impl std::error::Error for DataError {}
