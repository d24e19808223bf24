//! A node's clocks as the checker sees them, and how long things have been due.

use klamm_core::sorted::SortedMap;
use klamm_core::time::{Now, Timestamp};

use super::context::About;
use crate::clock::Time;

/// A reading of a node's clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Moment {
    pub(super) monotonic: Timestamp,
    pub(super) wall_ms: i64,
    /// How often the wall clock had jumped.
    jumps: u32,
}

impl Moment {
    /// Whole milliseconds of the monotonic clock since an earlier reading.
    pub(super) fn ms_since(self, earlier: Timestamp) -> i64 {
        i64::try_from(self.monotonic.since(earlier).as_millis()).expect("a run is short")
    }
}

/// What a machine's wall clock has shown to its processes.
#[derive(Clone, Debug, Default)]
pub(super) struct WallClock {
    /// `None` before the first reading.
    skew_ms: Option<i64>,
    jumps: u32,
    pub(super) lowest_ms: i64,
    pub(super) highest_ms: i64,
}

impl WallClock {
    pub(super) fn read(&mut self, time: Time, Now { monotonic, wall_ms }: Now) -> Moment {
        let skew_ms = wall_ms - time.wall_ms();
        match self.skew_ms.replace(skew_ms) {
            None => (self.lowest_ms, self.highest_ms) = (wall_ms, wall_ms),
            Some(before) => self.jumps += u32::from(before != skew_ms),
        }
        (self.lowest_ms, self.highest_ms) = (self.lowest_ms.min(wall_ms), self.highest_ms.max(wall_ms));
        Moment { monotonic, wall_ms, jumps: self.jumps }
    }

    /// The lowest and the highest time that the clock may have shown between two readings.
    pub(super) fn between(&self, first: Moment, last: Moment) -> (i64, i64) {
        match first.jumps == last.jumps {
            true => (first.wall_ms, last.wall_ms),
            false => (self.lowest_ms, self.highest_ms),
        }
    }
}

/// Something whose lifetime is over, and that a node still has.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Due {
    pub(super) resource: About,
    pub(super) what: String,
    /// The setting by which it has expired.
    pub(super) key: &'static str,
    /// Changes whenever the node may start to count anew.
    pub(super) version: (i64, i64),
    /// The node has to notice within this time.
    pub(super) grace_ms: i64,
}

/// Since when things have been due at every sweep.
#[derive(Clone, Debug, Default)]
pub(super) struct Overdue {
    since: SortedMap<Due, Timestamp>,
    last_sweep: Option<Moment>,
}

impl Overdue {
    /// Starts to count anew, because the node may have done so.
    pub(super) fn clear(&mut self) {
        self.since.clear();
    }

    pub(super) fn is_sweep_due(&self, now: Moment, interval_ms: i64) -> bool {
        self.last_sweep.is_none_or(|last| last.monotonic.after_ms(interval_ms) <= now.monotonic)
    }

    /// Takes what is due now. Returns something that has been due for longer than its grace period, and for how long.
    pub(super) fn update(&mut self, now: Moment, due: Vec<Due>) -> Option<(Due, i64)> {
        // A clock that has jumped back in between may have hidden it from the node.
        if self.last_sweep.replace(now).is_some_and(|last| last.jumps != now.jumps) {
            self.clear();
        }
        let before = core::mem::take(&mut self.since);
        let mut overdue = None;
        for item in due {
            let since = before.get(&item).copied().unwrap_or(now.monotonic);
            match now.ms_since(since) {
                waited_ms if waited_ms > item.grace_ms => overdue = Some((item, waited_ms)),
                _ => drop(self.since.insert(item, since)),
            }
        }
        overdue
    }
}
