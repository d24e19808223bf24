//! Confines a panic to one unit of work: a request, a task or a query.

use std::any::Any;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A panic that [`isolate`] has caught.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Panic {
    message: String,
}

impl Panic {
    /// Reads the payload of a panic that was caught elsewhere, for example by joining a thread.
    pub fn from_payload(payload: &(dyn Any + Send)) -> Self {
        let literal = payload.downcast_ref::<&str>().copied();
        let message = literal.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        Self { message: message.unwrap_or("no message").to_owned() }
    }

    /// The message that was given to `panic!`.
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl fmt::Display for Panic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "internal error: {}", self.message)
    }
}

impl std::error::Error for Panic {}

/// Runs `work`, and returns its panic as an error.
///
/// After an error, everything that `work` could change may be inconsistent. The caller discards that state.
pub fn isolate<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|payload| Panic::from_payload(&*payload))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_becomes_an_error_with_its_message() {
        let message = |work: fn()| isolate(work).unwrap_err().message().to_owned();
        assert_eq!(message(|| panic!("literal")), "literal");
        assert_eq!(message(|| panic!("row {}", std::hint::black_box(7))), "row 7");
        assert_eq!(message(|| std::panic::panic_any(7)), "no message");
        assert_eq!(isolate(|| 7), Ok(7));
    }
}
