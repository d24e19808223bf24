//! From fields to dates and times, as with `ResolverStyle.SMART`.

use super::field::{DAY_MS, Day, Field, JULIAN_EPOCH, MILLISECOND_NS, SECOND_NS};
use super::parse::Parsed;
use super::pattern::DateTimePattern;
use super::zone::Zone;

const HOUR_NS: i64 = 3_600 * SECOND_NS;
const DAY_NS: i64 = 24 * HOUR_NS;

impl DateTimePattern {
    /// Parses a timestamp into milliseconds since the Unix epoch. Missing fields are those of 1970-01-01T00:00,
    /// and `zone` applies unless the text has a zone or an offset.
    ///
    /// # Errors
    /// The text does not match the pattern, or a field is out of range.
    pub fn parse_timestamp(&self, text: &str, zone: &Zone) -> Result<i64, String> {
        self.parse(text, "timestamp", |mut parsed| {
            let (day, nanos) = (day(&mut parsed)?, time_of_day(&mut parsed)?);
            let local = day.number.checked_mul(DAY_MS)?.checked_add(nanos / MILLISECOND_NS)?;
            match parsed.offset {
                Some(seconds) => Zone::fixed("", seconds)?.to_instant(local),
                None => parsed.zone.as_ref().unwrap_or(zone).to_instant(local),
            }
        })
    }

    /// Parses a date into days since 1970-01-01. The text must have a year.
    #[doc(hidden)]
    pub fn parse_date(&self, text: &str) -> Result<i32, String> {
        self.parse(text, "date", |mut parsed| {
            let has_year =
                [Field::Year, Field::YearOfEra, Field::JulianDay].iter().any(|it| parsed.get(*it).is_some());
            let is_date = has_year || week_date(&parsed).is_some();
            let days = day(&mut parsed)?.number + time_of_day(&mut parsed)? / DAY_NS;
            days.try_into().ok().filter(|_| is_date)
        })
    }

    /// Parses a time into milliseconds since midnight. The text must have an hour and no date.
    #[doc(hidden)]
    pub fn parse_time(&self, text: &str) -> Result<i32, String> {
        self.parse(text, "time", |mut parsed| {
            let nanos = time_of_day(&mut parsed)?;
            let is_time = parsed.get(Field::Hour).is_some() && !has_fields(&parsed, false);
            is_time.then_some((nanos % DAY_NS / MILLISECOND_NS) as i32)
        })
    }

    /// The error does not contain the text, which may be confidential.
    fn parse<T>(
        &self,
        text: &str,
        kind: &str,
        resolve: impl FnOnce(Parsed) -> Option<T>,
    ) -> Result<T, String> {
        let value = Parsed::new(&self.items, text).and_then(resolve);
        value.ok_or_else(|| format!("the text is not a valid {kind} with the pattern '{}'", self.text))
    }
}

fn has_fields(parsed: &Parsed, of_time: bool) -> bool {
    Field::ALL.iter().any(|field| field.is_time() == of_time && parsed.get(*field).is_some())
}

fn day(parsed: &mut Parsed) -> Option<Day> {
    if let Some(year) = parsed.take(Field::YearOfEra) {
        let is_before_christ = parsed.get(Field::Era).or(parsed.get(Field::Year)).is_some_and(|it| it <= 0);
        parsed.set(
            Field::Year,
            if year < 1 {
                None?
            } else if is_before_christ {
                1 - year
            } else {
                year
            },
        )?;
    }
    let year = parsed.get(Field::Year);
    let complete =
        match (year, parsed.get(Field::Month), parsed.get(Field::DayOfMonth), parsed.get(Field::DayOfYear)) {
            (Some(year), Some(month), Some(_), _) => {
                Day::from_parts(year, month, parsed.take(Field::DayOfMonth)?)?
            }
            (Some(year), _, _, Some(day)) => day_of_year(year, day)?,
            _ => match parsed.get(Field::JulianDay) {
                Some(day) => Day::new(i64::from(i32::try_from(day).ok()?) - JULIAN_EPOCH),
                None => match week_date(parsed) {
                    Some(day) => day,
                    None => return partial_day(parsed),
                },
            },
        };
    agrees(parsed, Some(complete), None).then_some(complete)
}

fn day_of_year(year: i64, day: i64) -> Option<Day> {
    let first = Day::from_parts(year, 1, 1).filter(|_| (1..=366).contains(&day))?;
    Some(first.plus(day - 1)).filter(|it| it.year == year)
}

fn week_date(parsed: &Parsed) -> Option<Day> {
    let (first, week) = match parsed.get(Field::WeekYear) {
        Some(year) => (Day::from_parts(year, 1, 1)?, parsed.get(Field::Week)?),
        None => (
            Day::from_parts(parsed.get(Field::Year)?, parsed.get(Field::Month)?, 1)?,
            parsed.get(Field::WeekOfMonth)?,
        ),
    };
    Some(first.plus((week - 1) * 7 + parsed.get(Field::DayOfWeek)? - first.of_week()))
}

/// 1970-01-01 with the fields that the text has.
fn partial_day(parsed: &Parsed) -> Option<Day> {
    let start =
        match (parsed.get(Field::DayOfYear), parsed.get(Field::DayOfMonth), parsed.get(Field::DayOfWeek)) {
            (Some(day), ..) => day_of_year(1970, day)?,
            (_, Some(day), _) => Day::from_parts(1970, 1, day)?,
            // In the week from Monday, 1969-12-29.
            (_, _, Some(weekday)) => Day::new((weekday + 5) % 7 - 3),
            _ => Day::new(0),
        };
    let start =
        Day::from_parts(start.year, parsed.get(Field::Month).unwrap_or(start.month()), start.of_month())?;
    Day::from_parts(parsed.get(Field::Year).unwrap_or(start.year), start.month(), start.of_month())
}

/// Nanoseconds since midnight; a whole day for 24:00. Sets the hour if other fields determine it.
fn time_of_day(parsed: &mut Parsed) -> Option<i64> {
    for (clock, field, hours) in
        [(Field::ClockHour, Field::Hour, 24), (Field::ClockHourOfAmPm, Field::HourOfAmPm, 12)]
    {
        if let Some(hour) = parsed.take(clock) {
            parsed.set(field, (0..=hours).contains(&hour).then_some(hour % hours)?)?;
        }
    }
    let milli_of_day = parsed.get(Field::MilliOfDay).map(|millis| millis.saturating_mul(MILLISECOND_NS));
    if let Some(nanos) = parsed.get(Field::NanoOfDay).or(milli_of_day) {
        parsed.set(Field::Hour, nanos / HOUR_NS)?;
        return (nanos < DAY_NS && agrees(parsed, None, Some(nanos))).then_some(nanos);
    }
    let part = |parsed: &Parsed, field, limit: i64| {
        Some(parsed.get(field).unwrap_or(0)).filter(|it| (0..limit).contains(it))
    };
    let hour = part(parsed, Field::AmPm, 2)? * 12 + part(parsed, Field::HourOfAmPm, 12)?;
    if parsed.get(Field::AmPm).and(parsed.get(Field::HourOfAmPm)).is_some() {
        parsed.set(Field::Hour, hour)?;
    }
    let seconds = part(parsed, Field::Minute, 60)? * 60 + part(parsed, Field::Second, 60)?;
    let within_hour = seconds * SECOND_NS + part(parsed, Field::Nano, SECOND_NS)?;
    if parsed.get(Field::Hour).is_none() {
        return Some(hour * HOUR_NS + within_hour);
    }
    let nanos = part(parsed, Field::Hour, 25)? * HOUR_NS + within_hour;
    (nanos == DAY_NS || nanos < DAY_NS && agrees(parsed, None, Some(nanos))).then_some(nanos)
}

/// Whether redundant fields, such as the day of the week, have the values of this date or time.
fn agrees(parsed: &Parsed, day: Option<Day>, nanos: Option<i64>) -> bool {
    Field::ALL
        .iter()
        .all(|field| parsed.get(*field).is_none_or(|given| field.of(day, nanos).is_none_or(|it| it == given)))
}
