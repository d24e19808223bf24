//! Released items that have a successor.

#![allow(deprecated, reason = "the adapters implement themselves")]

use klamm_service::Timestamp;

use crate::call::Cx;

/// Exponential backoff with jitter.
#[deprecated(note = "use klamm_service::Backoff")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff(klamm_service::Backoff);

impl Backoff {
    /// The delay starts at `first_ms`, and doubles up to `max_ms`.
    pub fn new(first_ms: u32, max_ms: u32) -> Self {
        Self(klamm_service::Backoff::new(first_ms, max_ms))
    }

    /// Counts a failure, and returns the time of the next attempt.
    pub fn fail(&mut self, cx: &mut Cx<'_>) -> Timestamp {
        self.0.fail(cx.now.monotonic, cx.rng)
    }

    /// The number of failures since the last success.
    pub fn failures(&self) -> u32 {
        self.0.failures()
    }

    /// Counts a success.
    pub fn reset(&mut self) {
        self.0.reset();
    }
}
