//! The fields of dates and times.

use jiff::SignedDuration;
use jiff::civil::{self, Date};

pub(super) use crate::DAY_MS;
use crate::names::{MONTHS, WEEKDAYS};

pub(super) const SECOND_NS: i64 = 1_000_000_000;
pub(super) const MILLISECOND_NS: i64 = 1_000_000;
/// The calendar repeats after 400 years. This extends jiff's range of years to Java's.
pub(super) const CYCLE_DAYS: i64 = 146_097;
const EPOCH: Date = civil::date(1970, 1, 1);
/// The modified Julian day of 1970-01-01.
pub(super) const JULIAN_EPOCH: i64 = 40_587;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Field {
    Era,
    Year,
    YearOfEra,
    Quarter,
    Month,
    DayOfMonth,
    DayOfYear,
    /// From 1 for Sunday.
    DayOfWeek,
    AlignedWeekOfMonth,
    WeekOfMonth,
    Week,
    WeekYear,
    JulianDay,
    AmPm,
    Hour,
    ClockHour,
    HourOfAmPm,
    ClockHourOfAmPm,
    Minute,
    Second,
    Nano,
    MilliOfDay,
    NanoOfDay,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    Short,
    Full,
    Narrow,
}

impl Field {
    pub(super) const ALL: [Self; 23] = [
        Self::Era,
        Self::Year,
        Self::YearOfEra,
        Self::Quarter,
        Self::Month,
        Self::DayOfMonth,
        Self::DayOfYear,
        Self::DayOfWeek,
        Self::AlignedWeekOfMonth,
        Self::WeekOfMonth,
        Self::Week,
        Self::WeekYear,
        Self::JulianDay,
        Self::AmPm,
        Self::Hour,
        Self::ClockHour,
        Self::HourOfAmPm,
        Self::ClockHourOfAmPm,
        Self::Minute,
        Self::Second,
        Self::Nano,
        Self::MilliOfDay,
        Self::NanoOfDay,
    ];

    pub(super) fn is_time(self) -> bool {
        self >= Self::AmPm
    }

    /// The value of this field, if the date or the time of day that it belongs to is given.
    pub(super) fn of(self, day: Option<Day>, nanos: Option<i64>) -> Option<i64> {
        let hour = || nanos.map(|nanos| nanos / (3_600 * SECOND_NS));
        Some(match self {
            Self::Era => (day?.year >= 1).into(),
            Self::Year => day?.year,
            Self::YearOfEra => day?.year.max(1 - day?.year),
            Self::Quarter => (day?.month() + 2) / 3,
            Self::Month => day?.month(),
            Self::DayOfMonth => day?.of_month(),
            Self::DayOfYear => day?.in_cycle.day_of_year().into(),
            Self::DayOfWeek => day?.of_week(),
            Self::AlignedWeekOfMonth => (day?.of_month() + 6) / 7,
            Self::WeekOfMonth => (day?.of_month() - day?.of_week() + 13) / 7,
            Self::Week => (i64::from(day?.saturday().in_cycle.day_of_year()) + 6) / 7,
            Self::WeekYear => day?.saturday().year,
            Self::JulianDay => day?.number + JULIAN_EPOCH,
            Self::AmPm => hour()? / 12,
            Self::Hour => hour()?,
            Self::ClockHour => (hour()? + 23) % 24 + 1,
            Self::HourOfAmPm => hour()? % 12,
            Self::ClockHourOfAmPm => (hour()? + 11) % 12 + 1,
            Self::Minute => nanos? / (60 * SECOND_NS) % 60,
            Self::Second => nanos? / SECOND_NS % 60,
            Self::Nano => nanos? % SECOND_NS,
            Self::MilliOfDay => nanos? / MILLISECOND_NS,
            Self::NanoOfDay => nanos?,
        })
    }

    /// The values of this field that have names, with these names.
    pub(super) fn names(self, style: Style) -> impl Iterator<Item = (i64, &'static str)> {
        let (first, names): (i64, &[&str]) = match (self, style) {
            (Self::Era, Style::Full) => (0, &["Before Christ", "Anno Domini"]),
            (Self::Era, _) => (0, &["BC", "AD"]),
            (Self::Quarter, Style::Full) => {
                (1, &["1st quarter", "2nd quarter", "3rd quarter", "4th quarter"])
            }
            (Self::Quarter, Style::Short) => (1, &["Q1", "Q2", "Q3", "Q4"]),
            (Self::Quarter, Style::Narrow) => (1, &["1", "2", "3", "4"]),
            (Self::Month, _) => (1, &MONTHS),
            (Self::DayOfWeek, _) => (1, &WEEKDAYS),
            _ => (0, &["AM", "PM"]),
        };
        (first..).zip(names.iter().map(move |name| match style {
            Style::Full => *name,
            Style::Short => &name[..name.len().min(3)],
            Style::Narrow => &name[..1],
        }))
    }
}

/// A date of the proleptic Gregorian calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Day {
    /// Days since 1970-01-01.
    pub(super) number: i64,
    pub(super) year: i64,
    /// The same day in the 400 years from 1970.
    in_cycle: Date,
}

impl Day {
    pub(super) fn new(number: i64) -> Self {
        let in_cycle = EPOCH.saturating_add(SignedDuration::from_hours(number.rem_euclid(CYCLE_DAYS) * 24));
        Self { number, year: i64::from(in_cycle.year()) + number.div_euclid(CYCLE_DAYS) * 400, in_cycle }
    }

    /// A day up to 31 that the month does not have is its last day, as with `ResolverStyle.SMART`.
    pub(super) fn from_parts(year: i64, month: i64, day: i64) -> Option<Self> {
        if year.unsigned_abs() > 999_999_999 || !(1..=31).contains(&day) {
            return None;
        }
        let first =
            Date::new(((year - 1970).rem_euclid(400) + 1970) as i16, month.try_into().ok()?, 1).ok()?;
        let start = (year - 1970).div_euclid(400) * CYCLE_DAYS + first.duration_since(EPOCH).as_hours() / 24;
        Some(Self::new(start + day.min(first.days_in_month().into()) - 1))
    }

    pub(super) fn plus(self, days: i64) -> Self {
        Self::new(self.number + days)
    }

    pub(super) fn month(self) -> i64 {
        self.in_cycle.month().into()
    }

    pub(super) fn of_month(self) -> i64 {
        self.in_cycle.day().into()
    }

    /// From 1 for Sunday.
    pub(super) fn of_week(self) -> i64 {
        self.in_cycle.weekday().to_sunday_one_offset().into()
    }

    /// The last day of this week, which decides the year that the week belongs to.
    fn saturday(self) -> Self {
        self.plus(7 - self.of_week())
    }
}
