//! The stream time of one operator.

use klamm_wire::Str;

use crate::engine::{Context, PunctuationType};
use crate::flaw::OperatorFlaw;

const LONGEST_IDLE_CHECK_MS: i64 = 1000;

/// The highest timestamp that has reached an operator. It is committed with the offsets, so it survives restarts.
#[derive(Clone, Debug)]
pub(super) struct Clock {
    time: i64,
}

impl Clock {
    pub(super) const START: Self = Self { time: -1 };

    pub(super) fn restore(cx: &Context<'_>) -> Self {
        let mark = cx.mark(&cx.planned().name).filter(|_| !cx.has_flaw(OperatorFlaw::StreamTimeForgotten));
        mark.map_or(Self::START, |time| Self { time })
    }

    pub(super) fn time(&self) -> i64 {
        self.time
    }

    /// Returns whether the time has changed.
    pub(super) fn advance(&mut self, cx: &mut Context<'_>, time: i64) -> bool {
        let advances = time > self.time;
        if advances {
            self.time = time;
            cx.set_mark(&cx.planned().name, time);
        }
        advances
    }
}

/// Extrapolates stream time while a task has no input.
#[derive(Clone, Debug)]
pub(super) struct Idleness {
    timeout: Option<i64>,
    /// The system time at which the latest idle period began, and the stream time then.
    began: Option<(i64, i64)>,
}

impl Idleness {
    pub(super) fn new(timeout: Option<i64>) -> Self {
        Self { timeout, began: None }
    }

    /// Schedules the operator's punctuation, if there is a timeout.
    pub(super) fn init(&self, cx: &mut Context<'_>) {
        if let Some(timeout) = self.timeout {
            cx.schedule((timeout / 4).clamp(10, LONGEST_IDLE_CHECK_MS), PunctuationType::WallClockTime);
        }
    }

    /// The stream time that the clock suggests, if the timeout has passed.
    pub(super) fn stream_time(&mut self, cx: &Context<'_>, current: i64) -> Option<i64> {
        let since = cx.idle_since_ms().filter(|_| current >= 0)?;
        let idle = cx.now_ms().saturating_sub(since);
        if idle < self.timeout? {
            return None;
        }
        let (_, base) =
            *self.began.insert(self.began.filter(|began| began.0 == since).unwrap_or((since, current)));
        Some(base.saturating_add(idle))
    }
}

/// The mark with the time to which idleness has advanced the windows of a store.
pub(super) fn idle_mark(store: &str) -> Str {
    format!("{store}-idle").into()
}
