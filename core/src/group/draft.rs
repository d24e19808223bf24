//! What a command has decided on a group, before any of it happens.

use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str};

use crate::cx::Cx;
use crate::event::Event;
use crate::group::rebalance::fits;
use crate::group::records::Record;
use crate::sorted::SortedMap;
use crate::timer::Timer;

/// Why a request is refused: the error, and a sentence for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) error: ErrorCode,
    pub(crate) message: Str,
}

impl Refusal {
    pub(crate) fn new(error: ErrorCode, message: impl Into<Str>) -> Self {
        Self { error, message: message.into() }
    }
}

/// Records, deadlines and news of a command at work. They come true together, or not at all.
#[derive(Debug, Default)]
pub(super) struct Draft {
    records: Vec<Record>,
    /// Deadlines that change: milliseconds from now, `None` for one that is off.
    timers: SortedMap<Timer, Option<i64>>,
    events: Vec<Event>,
}

impl Draft {
    /// A draft that begins with these records.
    pub(super) fn behind(records: Vec<Record>) -> Self {
        Self { records, ..Self::default() }
    }

    /// Whether these records can be written together with all that is there.
    pub(super) fn fits_with(&self, cx: &Cx<'_>, more: &[Record]) -> bool {
        fits(cx, &[&self.records, more].concat())
    }

    pub(super) fn push(&mut self, record: Record) {
        self.records.push(record);
    }

    pub(super) fn extend(&mut self, records: Vec<Record>) {
        self.records.extend(records);
    }

    /// Lets a timer fall due in so many milliseconds, or not at all.
    pub(super) fn set_timer(&mut self, timer: Timer, wait_ms: Option<i64>) {
        self.timers.insert(timer, wait_ms);
    }

    /// Whether a timer runs when this has come true.
    pub(super) fn is_armed(&self, cx: &Cx<'_>, timer: &Timer) -> bool {
        self.timers.get(timer).map_or_else(|| cx.timers.is_armed(timer), Option::is_some)
    }

    pub(super) fn observe(&mut self, event: Event) {
        self.events.push(event);
    }

    /// The records to be written, with the deadlines set and what has happened told.
    ///
    /// # Errors
    /// `UNKNOWN_SERVER_ERROR`: they do not fit into one batch of the offsets topic, and nothing is changed.
    pub(super) fn finish(self, cx: &mut Cx<'_>) -> Result<Vec<Record>, Refusal> {
        if !fits(cx, &self.records) {
            let message = "The change exceeds the maximum batch size of the offsets topic.";
            return Err(Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, message));
        }
        for (timer, wait_ms) in self.timers {
            match wait_ms {
                Some(wait_ms) => cx.timers.arm(timer, cx.now.monotonic.after_ms(wait_ms)),
                None => cx.timers.cancel(&timer),
            }
        }
        for event in self.events {
            cx.observe(event);
        }
        Ok(self.records)
    }
}
