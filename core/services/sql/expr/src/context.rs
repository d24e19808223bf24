//! What an evaluation needs from outside: the clock, random numbers and the processing log.

use std::fmt;

use klamm_common::rng::Rng;

/// The longest message. One may quote an argument, and must fit into the processing log.
const MESSAGE_BYTES_MAX: usize = 2_000;

/// The surroundings of an evaluation.
pub trait Context {
    /// The wall clock, in milliseconds since 1970.
    fn now_ms(&self) -> i64;

    /// 64 random bits.
    fn random_bits(&mut self) -> u64;

    /// Takes an error for the processing log. The evaluation continues with NULL.
    fn report(&mut self, error: EvalError);
}

/// A context with a fixed time and seeded random numbers, which collects the errors.
#[derive(Clone, Debug)]
pub struct FixedContext {
    /// The time.
    pub now_ms: i64,
    /// The errors so far.
    pub errors: Vec<EvalError>,
    rng: Rng,
}

impl FixedContext {
    /// A context without errors.
    pub fn new(now_ms: i64, seed: u64) -> Self {
        Self { now_ms, errors: Vec::new(), rng: Rng::new(seed) }
    }
}

impl Context for FixedContext {
    fn now_ms(&self) -> i64 {
        self.now_ms
    }

    fn random_bits(&mut self) -> u64 {
        self.rng.bits()
    }

    fn report(&mut self, error: EvalError) {
        self.errors.push(error);
    }
}

/// Why an expression has no value for a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvalError(Box<str>);

impl EvalError {
    /// An error with a message for the processing log.
    pub fn new(message: impl Into<String>) -> Self {
        let message = message.into();
        if message.len() <= MESSAGE_BYTES_MAX {
            return Self(message.into());
        }
        // The reason often follows the argument.
        let start = &message[..message.floor_char_boundary(MESSAGE_BYTES_MAX / 2)];
        let end = &message[message.ceil_char_boundary(message.len() - MESSAGE_BYTES_MAX / 4)..];
        Self(format!("{start}...{end}").into())
    }

    /// The message.
    pub fn message(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for EvalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for EvalError {}
