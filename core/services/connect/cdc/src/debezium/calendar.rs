//! The proleptic Gregorian calendar, for the years of PostgreSQL, which exceed those of `jiff`.

pub(crate) const DAY_MICROS: i64 = 86_400_000_000;

/// The days of 400 years.
const ERA_DAYS: i64 = 146_097;
/// From 0000-03-01 to 1970-01-01.
const EPOCH_DAYS: i64 = 719_468;

/// A date. The year before 1 is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Civil {
    pub(crate) year: i32,
    pub(crate) month: u8,
    pub(crate) day: u8,
}

impl Civil {
    /// Days since 1970-01-01. Years are counted from March, which puts the leap day last.
    pub(crate) fn days(self) -> i64 {
        let year = i64::from(self.year) - i64::from(self.month <= 2);
        let (era, year) = (year.div_euclid(400), year.rem_euclid(400));
        let day = (153 * ((i64::from(self.month) + 9) % 12) + 2) / 5 + i64::from(self.day) - 1;
        era * ERA_DAYS + year * 365 + year / 4 - year / 100 + day - EPOCH_DAYS
    }

    pub(crate) fn from_days(days: i32) -> Self {
        let days = i64::from(days) + EPOCH_DAYS;
        let (era, day) = (days.div_euclid(ERA_DAYS), days.rem_euclid(ERA_DAYS));
        let year = (day - day / 1460 + day / 36_524 - day / (ERA_DAYS - 1)) / 365;
        let day = day - (year * 365 + year / 4 - year / 100);
        let months = (5 * day + 2) / 153;
        Self {
            year: (era * 400 + year + i64::from(months >= 10)) as i32,
            month: ((months + 2) % 12 + 1) as u8,
            day: (day - (153 * months + 2) / 5 + 1) as u8,
        }
    }

    /// As in ISO 8601, where a year outside 0 to 9999 has a sign.
    pub(super) fn write(self, into: &mut String) {
        let Self { year, month, day } = self;
        match year {
            ..0 => into.push('-'),
            10_000.. => into.push('+'),
            _ => {}
        }
        let year = i64::from(year.unsigned_abs());
        if year >= 10_000 {
            into.push_str(&(year / 10_000).to_string());
        }
        write_pairs(into, "", [year / 100, year]);
        into.push('-');
        write_pairs(into, "-", [month.into(), day.into()]);
    }
}

/// The digits after the seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fraction {
    /// As few as the value needs.
    Shortest,
    /// Always this many, at most 6.
    Digits(u8),
}

/// Microseconds since the epoch as `2024-02-29T12:00:00.5Z`.
pub(crate) fn iso_instant(micros: i64, fraction: Fraction) -> String {
    let mut text = String::with_capacity(32);
    Civil::from_days(micros.div_euclid(DAY_MICROS) as i32).write(&mut text);
    text.push('T');
    write_time(micros.rem_euclid(DAY_MICROS), fraction, &mut text);
    text
}

/// Microseconds since midnight as `12:00:00.5Z`.
pub(crate) fn iso_time(micros: i64) -> String {
    let mut text = String::with_capacity(16);
    write_time(micros, Fraction::Shortest, &mut text);
    text
}

fn write_time(micros: i64, fraction: Fraction, into: &mut String) {
    let (seconds, micros) = (micros / 1_000_000, micros % 1_000_000);
    write_pairs(into, ":", [seconds / 3600, seconds / 60 % 60, seconds % 60]);
    into.push('.');
    write_pairs(into, "", [micros / 10_000, micros / 100, micros]);
    let unwanted = match fraction {
        Fraction::Shortest => into.len() - into.trim_end_matches('0').len(),
        Fraction::Digits(digits) => 6 - usize::from(digits.min(6)),
    };
    into.truncate(into.len() - unwanted - usize::from(unwanted == 6));
    into.push('Z');
}

/// Writes the last two digits of each number. This is several times faster than `write!` with padding.
fn write_pairs<const N: usize>(into: &mut String, separator: &str, numbers: [i64; N]) {
    for (index, number) in numbers.into_iter().enumerate() {
        if index > 0 {
            into.push_str(separator);
        }
        into.extend([number / 10 % 10, number % 10].map(|digit| char::from(b'0' + digit as u8)));
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    #[test]
    fn days_agree_with_jiff() {
        for days in (-4_000_000..2_900_000).step_by(997).chain(11_000..11_800) {
            let expected = date(1970, 1, 1) + jiff::SignedDuration::from_hours(i64::from(days) * 24);
            let civil = Civil::from_days(days);
            assert_eq!(date(civil.year as i16, civil.month as i8, civil.day as i8), expected);
            assert_eq!(civil.days(), i64::from(days));
        }
        for days in [i32::MIN, i32::MAX] {
            assert_eq!(Civil::from_days(days).days(), i64::from(days));
        }
    }

    #[test]
    fn fractions_are_written_as_java_does() {
        assert_eq!(iso_instant(-500_000, Fraction::Shortest), "1969-12-31T23:59:59.5Z");
        assert_eq!(iso_instant(10_000_000, Fraction::Shortest), "1970-01-01T00:00:10Z");
        assert_eq!(iso_instant(120_000, Fraction::Digits(3)), "1970-01-01T00:00:00.120Z");
        assert_eq!(iso_instant(253_402_300_800_000_000, Fraction::Digits(0)), "+10000-01-01T00:00:00Z");
        assert_eq!(iso_time(3_600_000_001), "01:00:00.000001Z");
    }
}
