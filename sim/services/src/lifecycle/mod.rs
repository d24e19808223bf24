//! Generated requests take objects of an HTTP API through their lives, and each response is compared with a model.
//!
//! A client has one object to itself, and one request in progress. If a write has an unknown outcome, it continues with a new
//! object. A response from an earlier state is counted, and its request is repeated until the model's response arrives.

mod client;
mod judge;
pub(crate) mod pattern;

use std::fmt::Debug;

use klamm_service::Rng;
use klamm_service::http::Method;
use serde_json::Value;

pub(crate) use judge::{Judge, RESPONSE};

/// The model of an object. Its first state is that before its creation.
pub(crate) trait Object: Clone + Debug + PartialEq + Send + 'static {
    type Operation: Copy + Debug + Send;

    /// An operation whose result the model knows.
    fn choose(&self, rng: &mut Rng) -> Self::Operation;

    /// Executes an operation. The request may depend only on the arguments.
    fn apply(&mut self, name: &str, operation: Self::Operation, rng: &mut Rng) -> Step;

    /// Takes from a correct response what the server may choose.
    fn learn(&mut self, _operation: Self::Operation, _body: &Value) {}

    /// The path that deletes an abandoned object, if it would keep the servers busy.
    fn cleanup(_name: &str) -> Option<String> {
        None
    }
}

/// What a response may be before it is the expected one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meanwhile {
    /// That of any earlier state.
    Earlier,
    /// That for an object which does not exist yet, or an empty list.
    #[cfg(feature = "rest")]
    Absent,
    /// Anything, because it shows work that follows a change.
    Anything,
}

/// A request, and the response that the model expects.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    method: Method,
    path: String,
    body: Value,
    status: u16,
    /// See [`pattern`].
    expected: Value,
    meanwhile: Meanwhile,
    is_write: bool,
}

impl Step {
    pub(crate) fn read(path: impl Into<String>, expected: Value) -> Self {
        Self { is_write: false, ..Self::write(Method::GET, path, Value::Null, 200).returning(expected) }
    }

    pub(crate) fn write(method: Method, path: impl Into<String>, body: Value, status: u16) -> Self {
        Self {
            method,
            path: path.into(),
            body,
            status,
            expected: pattern::any(),
            meanwhile: Meanwhile::Earlier,
            is_write: true,
        }
    }

    pub(crate) fn returning(self, expected: Value) -> Self {
        Self { expected, ..self }
    }

    pub(crate) fn meanwhile(self, meanwhile: Meanwhile) -> Self {
        Self { meanwhile, ..self }
    }

    /// It fails with this `error_code` unless the condition holds. The last requirement has precedence.
    pub(crate) fn requiring(self, condition: bool, code: u16) -> Self {
        let status = if code < 1_000 { code } else { code / 100 };
        if condition {
            self
        } else {
            Self { status, expected: serde_json::json!({"error_code": code}), ..self }
        }
    }

    pub(crate) fn succeeds(&self) -> bool {
        self.status < 300
    }

    fn accepts(&self, status: u16, body: &Value) -> bool {
        self.status == status && pattern::matches(&self.expected, body)
    }
}

pub(crate) fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.below(choices.len() as u64) as usize]
}
