//! When periodic work is due.

use klamm_service::{Now, Timestamp};

const RETRY_MS_MIN: i64 = 100;
const RETRY_MS_MAX: i64 = 60_000;

/// Work that runs once at a time. It is not due while it runs.
#[derive(Clone, Debug)]
pub(crate) struct Schedule {
    /// `None` if the work is not repeated after it has succeeded.
    interval_ms: Option<i64>,
    retry_ms: i64,
    pub(crate) due_at: Option<Timestamp>,
}

impl Schedule {
    /// Due at once.
    pub(crate) fn immediate(now: Now, interval_ms: Option<i64>) -> Self {
        Self { interval_ms, retry_ms: RETRY_MS_MIN, due_at: Some(now.monotonic) }
    }

    /// Due after one interval, if there is one.
    pub(crate) fn delayed(now: Now, interval_ms: Option<i64>) -> Self {
        let mut schedule = Self::immediate(now, interval_ms);
        schedule.succeeded(now);
        schedule
    }

    /// Whether the work starts now. [`Self::succeeded`] or [`Self::failed`] must follow.
    pub(crate) fn starts(&mut self, now: Now) -> bool {
        self.due_at.take_if(|at| *at <= now.monotonic).is_some()
    }

    pub(crate) fn succeeded(&mut self, now: Now) {
        self.retry_ms = RETRY_MS_MIN;
        self.due_at = self.interval_ms.map(|interval_ms| now.monotonic.after_ms(interval_ms));
    }

    /// Repeats the work after a time that doubles with each failure, up to the interval.
    pub(crate) fn failed(&mut self, now: Now) {
        self.due_at = Some(now.monotonic.after_ms(self.retry_ms));
        self.retry_ms = (self.retry_ms * 2).min(self.interval_ms.unwrap_or(RETRY_MS_MAX)).min(RETRY_MS_MAX);
    }
}
