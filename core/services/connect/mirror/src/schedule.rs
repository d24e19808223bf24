//! When periodic work is due.

use klamm_connect_api::Cx;
use klamm_service::{Backoff, Now, Timestamp};

const RETRY_MS_MIN: u32 = 100;
const RETRY_MS_MAX: u32 = 60_000;

/// Work that runs once at a time. It is not due while it runs.
#[derive(Clone, Debug)]
pub(crate) struct Schedule {
    /// `None` if the work is not repeated after it has succeeded.
    interval_ms: Option<i64>,
    backoff: Backoff,
    pub(crate) due_at: Option<Timestamp>,
}

impl Schedule {
    /// Due at once.
    pub(crate) fn immediate(now: Now, interval_ms: Option<i64>) -> Self {
        let max_ms =
            interval_ms.and_then(|interval_ms| u32::try_from(interval_ms).ok()).unwrap_or(RETRY_MS_MAX);
        Self {
            interval_ms,
            backoff: Backoff::new(RETRY_MS_MIN, max_ms.min(RETRY_MS_MAX)),
            due_at: Some(now.monotonic),
        }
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
        self.backoff.reset();
        self.due_at = self.interval_ms.map(|interval_ms| now.monotonic.after_ms(interval_ms));
    }

    /// Repeats the work after a time that doubles with each failure, up to the interval.
    pub(crate) fn failed(&mut self, cx: &mut Cx<'_>) {
        self.due_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng));
    }
}
