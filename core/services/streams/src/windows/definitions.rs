//! The kinds of windows. An invalid definition is reported when the topology is built.

use std::time::Duration;

use crate::dsl::millis;
use crate::state::{StoreKind, Window};

/// [`TimeWindows`], [`SlidingWindows`] or [`SessionWindows`], converted with `into()`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Windows {
    pub(super) shape: Shape,
    grace: i64,
    pub(super) idle_timeout: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Hopping { size: i64, advance: i64 },
    Sliding { difference: i64 },
    Session { gap: i64 },
}

/// Windows that are never merged: all but sessions.
pub trait FixedSizeWindows: Into<Windows> {}

macro_rules! windows {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[must_use]
        pub struct $name(Windows);

        impl $name {
            /// Lets stream time follow the clock once the task has had no input for `timeout`, so that the last windows
            /// close. Records that arrive afterwards may then be late.
            pub fn close_when_idle(self, timeout: Duration) -> Self {
                Self(Windows { idle_timeout: Some(millis(timeout)), ..self.0 })
            }

            fn new(shape: Shape, grace: Duration) -> Self {
                Self(Windows { shape, grace: millis(grace), idle_timeout: None })
            }
        }

        impl From<$name> for Windows {
            fn from(windows: $name) -> Self {
                windows.0
            }
        }
    };
}

windows! {
    /// Tumbling or hopping windows. They are aligned to the epoch, and exclude their end.
    TimeWindows
}

windows! {
    /// One window for each distinct set of records that are at most a time difference apart. They include both ends.
    SlidingWindows
}

windows! {
    /// Periods of activity of each key, separated by more than a gap.
    SessionWindows
}

impl FixedSizeWindows for TimeWindows {}
impl FixedSizeWindows for SlidingWindows {}

impl TimeWindows {
    /// Tumbling windows that close at their end.
    pub fn of_size_with_no_grace(size: Duration) -> Self {
        Self::of_size_and_grace(size, Duration::ZERO)
    }

    /// Tumbling windows that accept records until `grace` after their end.
    pub fn of_size_and_grace(size: Duration, grace: Duration) -> Self {
        Self::new(Shape::Hopping { size: millis(size), advance: millis(size) }, grace)
    }

    /// Starts a window at this interval, so that windows overlap.
    pub fn advance_by(mut self, interval: Duration) -> Self {
        if let Shape::Hopping { advance, .. } = &mut self.0.shape {
            *advance = millis(interval);
        }
        self
    }
}

impl SlidingWindows {
    /// Windows that close after their end.
    pub fn of_time_difference_with_no_grace(difference: Duration) -> Self {
        Self::of_time_difference_and_grace(difference, Duration::ZERO)
    }

    /// Windows that accept records until `grace` after their end.
    pub fn of_time_difference_and_grace(difference: Duration, grace: Duration) -> Self {
        Self::new(Shape::Sliding { difference: millis(difference) }, grace)
    }
}

impl SessionWindows {
    /// Sessions that close one gap after their last record.
    pub fn of_inactivity_gap_with_no_grace(gap: Duration) -> Self {
        Self::of_inactivity_gap_and_grace(gap, Duration::ZERO)
    }

    /// Sessions that close one gap and `grace` after their last record.
    pub fn of_inactivity_gap_and_grace(gap: Duration, grace: Duration) -> Self {
        Self::new(Shape::Session { gap: millis(gap) }, grace)
    }
}

impl Windows {
    pub(super) fn problem(&self) -> Option<String> {
        match self.shape {
            Shape::Hopping { size: 0, .. } => Some("the size of a window must be at least 1 ms".into()),
            Shape::Hopping { size, advance } if !(1..=size).contains(&advance) => {
                Some(format!("windows of {size} ms must advance by 1 to {size} ms, not by {advance} ms"))
            }
            _ => None,
        }
    }

    /// `None` for sessions.
    pub(super) fn size(&self) -> Option<i64> {
        match self.shape {
            Shape::Hopping { size, .. } | Shape::Sliding { difference: size } => Some(size),
            Shape::Session { .. } => None,
        }
    }

    /// How long after its end a window stays open.
    pub(super) fn delay(&self) -> i64 {
        match self.shape {
            Shape::Session { gap } => self.grace.saturating_add(gap),
            _ => self.grace,
        }
    }

    /// The retention that a store needs.
    pub(super) fn least_retention(&self) -> i64 {
        let span = match self.shape {
            Shape::Sliding { difference } => difference.saturating_mul(2),
            _ => self.size().unwrap_or(0),
        };
        span.saturating_add(self.delay())
    }

    pub(super) fn store_kind(&self, retention: i64) -> StoreKind {
        self.size().map_or(StoreKind::Session { retention }, |size| StoreKind::Window {
            size,
            retention,
            duplicates: false,
        })
    }

    /// The latest window start or session end that is closed once stream time less the delay is `close_time`.
    pub(super) fn last_closed(&self, close_time: i64) -> i64 {
        let includes_end = !matches!(self.shape, Shape::Hopping { .. });
        close_time.saturating_sub(self.size().unwrap_or(0)).saturating_sub(includes_end.into())
    }
}

/// The hopping windows that contain a timestamp, earliest first.
pub(super) fn hopping_windows(size: i64, advance: i64, timestamp: i64) -> impl Iterator<Item = Window> {
    let first = (timestamp - (size - advance)).max(0) / advance * advance;
    let starts = std::iter::successors(Some(first), move |start| start.checked_add(advance));
    starts.take_while(move |start| *start <= timestamp).map(move |start| Window::of_size(start, size))
}

/// How far apart the records of a stream-stream join may be. Both bounds are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct JoinWindows {
    pub(super) before: i64,
    pub(super) after: i64,
    pub(super) grace: i64,
    pub(super) idle_timeout: Option<i64>,
    pub(super) is_eager: bool,
}

impl JoinWindows {
    /// Joins records whose timestamps differ by at most `difference`.
    pub fn of_time_difference_with_no_grace(difference: Duration) -> Self {
        Self::of_time_difference_and_grace(difference, Duration::ZERO)
    }

    /// Also waits for `grace` for records that are out of order.
    pub fn of_time_difference_and_grace(difference: Duration, grace: Duration) -> Self {
        let difference = millis(difference);
        Self {
            before: difference,
            after: difference,
            grace: millis(grace),
            idle_timeout: None,
            is_eager: false,
        }
    }

    /// Sets how much earlier than the left record the right one may be.
    pub fn before(self, difference: Duration) -> Self {
        Self { before: millis(difference), ..self }
    }

    /// Sets how much later than the left record the right one may be.
    pub fn after(self, difference: Duration) -> Self {
        Self { after: millis(difference), ..self }
    }

    /// Like [`TimeWindows::close_when_idle`], for the unmatched records of a left or outer join.
    pub fn close_when_idle(self, timeout: Duration) -> Self {
        Self { idle_timeout: Some(millis(timeout)), ..self }
    }

    /// Emits a record of a left or outer join that has no match yet at once, and its later matches in addition.
    /// Java's deprecated `JoinWindows.of` does this.
    pub fn emit_unmatched_at_once(self) -> Self {
        Self { is_eager: true, ..self }
    }
}
