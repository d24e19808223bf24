//! The days of `GregorianCalendar`, which is Julian before 1582-10-15 and has years of any size.
//!
//! Both calendars repeat, so each date is mapped to one in the cycle that begins in 2000, where `jiff` applies.

use jiff::SignedDuration;
use jiff::civil::{Date, date};

/// 1582-10-15, in days since the epoch.
const REFORM: i64 = -141_427;
const CYCLE_START: Date = date(2000, 1, 1);

struct Cycle {
    years: i64,
    days: i64,
    /// This calendar's 2000-01-01, in days since the epoch.
    start: i64,
}

const GREGORIAN: Cycle = Cycle { years: 400, days: 146_097, start: 10_957 };
const JULIAN: Cycle = Cycle { years: 4, days: 1_461, start: 10_970 };

/// A date. The year before 1 is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Civil {
    pub(super) year: i64,
    pub(super) month: i64,
    pub(super) day: i64,
}

impl Civil {
    pub(super) fn from_days(days: i64) -> Self {
        let cycle = if days >= REFORM { GREGORIAN } else { JULIAN };
        let (cycles, rest) =
            ((days - cycle.start).div_euclid(cycle.days), (days - cycle.start).rem_euclid(cycle.days));
        let date = CYCLE_START.saturating_add(SignedDuration::from_hours(rest * 24));
        Self {
            year: i64::from(date.year()) + cycles * cycle.years,
            month: date.month().into(),
            day: date.day().into(),
        }
    }

    /// Days since the epoch. A month or day beyond its range carries over. The fields must fit in 32 bits.
    pub(super) fn days(self) -> i64 {
        let (year, month) =
            (self.year + (self.month - 1).div_euclid(12), (self.month - 1).rem_euclid(12) + 1);
        let days_in = |cycle: Cycle| {
            let (cycles, rest) =
                ((year - 2000).div_euclid(cycle.years), (year - 2000).rem_euclid(cycle.years));
            let first = date(2000 + rest as i16, month as i8, 1).duration_since(CYCLE_START).as_hours() / 24;
            cycle.start + cycles * cycle.days + first + self.day - 1
        };
        Some(days_in(GREGORIAN)).filter(|days| *days >= REFORM).unwrap_or_else(|| days_in(JULIAN))
    }
}

/// 0 is Sunday.
pub(super) fn weekday(days: i64) -> i64 {
    (days + 4).rem_euclid(7)
}

/// From 1.
pub(super) fn day_of_year(days: i64) -> i64 {
    days - Civil { month: 1, day: 1, ..Civil::from_days(days) }.days() + 1
}
