//! `ZoneId`.

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use super::field::{CYCLE_DAYS, DAY_MS};

const OFFSET_SECONDS_MAX: i32 = 18 * 3_600;
/// In the IANA database, but not in Java's.
const UNKNOWN_TO_JAVA: [&str; 5] = ["EST", "MST", "HST", "ROC", "Factory"];

/// The abbreviation, the full name, and the zone that either stands for in a parsed text.
pub(super) const NAMES: [(&str, &str, &str); 34] = [
    ("UTC", "Coordinated Universal Time", "UTC"),
    ("GMT", "Greenwich Mean Time", "GMT"),
    ("PST", "Pacific Standard Time", "America/Los_Angeles"),
    ("PDT", "Pacific Daylight Time", "America/Los_Angeles"),
    ("MST", "Mountain Standard Time", "America/Denver"),
    ("MDT", "Mountain Daylight Time", "America/Denver"),
    ("CST", "Central Standard Time", "America/Chicago"),
    ("CDT", "Central Daylight Time", "America/Chicago"),
    ("EST", "Eastern Standard Time", "America/New_York"),
    ("EDT", "Eastern Daylight Time", "America/New_York"),
    ("AST", "Atlantic Standard Time", "America/Halifax"),
    ("ADT", "Atlantic Daylight Time", "America/Halifax"),
    ("AKST", "Alaska Standard Time", "America/Juneau"),
    ("AKDT", "Alaska Daylight Time", "America/Juneau"),
    ("HST", "Hawaii-Aleutian Standard Time", "Pacific/Honolulu"),
    ("BST", "British Summer Time", "Europe/London"),
    ("WET", "Western European Standard Time", "Atlantic/Canary"),
    ("WEST", "Western European Summer Time", "Atlantic/Canary"),
    ("CET", "Central European Standard Time", "Europe/Paris"),
    ("CEST", "Central European Summer Time", "Europe/Paris"),
    ("EET", "Eastern European Standard Time", "Europe/Bucharest"),
    ("EEST", "Eastern European Summer Time", "Europe/Bucharest"),
    ("MSK", "Moscow Standard Time", "Europe/Moscow"),
    ("SAST", "South Africa Standard Time", "Africa/Johannesburg"),
    ("IST", "India Standard Time", "Asia/Kolkata"),
    ("CST", "China Standard Time", "Asia/Shanghai"),
    ("HKT", "Hong Kong Standard Time", "Asia/Hong_Kong"),
    ("JST", "Japan Standard Time", "Asia/Tokyo"),
    ("KST", "Korean Standard Time", "Asia/Seoul"),
    ("AWST", "Australian Western Standard Time", "Australia/Perth"),
    ("AEST", "Australian Eastern Standard Time", "Australia/Sydney"),
    ("AEDT", "Australian Eastern Daylight Time", "Australia/Sydney"),
    ("NZST", "New Zealand Standard Time", "Pacific/Auckland"),
    ("NZDT", "New Zealand Daylight Time", "Pacific/Auckland"),
];

/// A time zone: a region of the IANA database, or a fixed offset.
#[derive(Clone, Debug)]
pub struct Zone {
    id: String,
    rules: TimeZone,
}

impl Zone {
    /// Coordinated Universal Time.
    pub fn utc() -> Self {
        Self { id: "UTC".into(), rules: TimeZone::UTC }
    }

    /// The zone with this ID, as `ZoneId.of` reads it: `Europe/Berlin`, `+02:00`, `GMT-8` or `Z`.
    ///
    /// # Errors
    /// There is no such zone.
    pub fn new(id: &str) -> Result<Self, String> {
        Self::find(id, false).ok_or_else(|| {
            format!("unknown time zone '{id}'; use a region such as Europe/Berlin, UTC, or an offset such as +02:00")
        })
    }

    pub(super) fn find(id: &str, ignore_case: bool) -> Option<Self> {
        let (prefix, offset) = id.split_at(id.find(['+', '-']).unwrap_or(id.len()));
        match (prefix, offset) {
            ("Z", "") => Self::fixed("", 0),
            ("UTC" | "GMT" | "UT", "") => Self::fixed(prefix, 0),
            ("UTC" | "GMT" | "UT" | "", _) => Self::fixed(prefix, offset_seconds(offset)?),
            _ => {
                let rules = TimeZone::get(id).ok()?;
                let name = rules.iana_name()?.to_owned();
                let is_known = (ignore_case || name == id) && !UNKNOWN_TO_JAVA.contains(&name.as_str());
                is_known.then_some(Self { id: name, rules })
            }
        }
    }

    pub(super) fn fixed(prefix: &str, seconds: i32) -> Option<Self> {
        let mut id = prefix.to_owned();
        if seconds != 0 {
            let size = seconds.abs();
            id +=
                &format!("{}{:02}:{:02}", if seconds < 0 { '-' } else { '+' }, size / 3_600, size / 60 % 60);
            if size % 60 != 0 {
                id += &format!(":{:02}", size % 60);
            }
        } else if id.is_empty() {
            id.push('Z');
        }
        let offset = Offset::from_seconds(seconds).ok().filter(|_| seconds.abs() <= OFFSET_SECONDS_MAX)?;
        Some(Self { id, rules: TimeZone::fixed(offset) })
    }

    pub(super) fn id(&self) -> &str {
        &self.id
    }

    /// Seconds ahead of UTC at an instant.
    pub(super) fn offset(&self, millis: i64) -> i32 {
        self.rules.to_offset(representable(millis)).seconds()
    }

    /// The local time at an instant, in milliseconds since the local 1970-01-01.
    #[doc(hidden)]
    pub fn to_local(&self, millis: i64) -> Option<i64> {
        millis.checked_add(i64::from(self.offset(millis)) * 1_000)
    }

    /// The inverse of [`Self::to_local`]. In a gap or an overlap, the offset before the transition applies.
    #[doc(hidden)]
    pub fn to_instant(&self, local: i64) -> Option<i64> {
        let time = Offset::UTC.to_datetime(representable(local));
        let (AmbiguousOffset::Unambiguous { offset }
        | AmbiguousOffset::Gap { before: offset, .. }
        | AmbiguousOffset::Fold { before: offset, .. }) = self.rules.to_ambiguous_timestamp(time).offset();
        local.checked_sub(i64::from(offset.seconds()) * 1_000)
    }

    /// The abbreviated or full name at an instant; the ID for a zone without a known name.
    pub(super) fn name(&self, millis: i64, is_full: bool) -> String {
        let info = self.rules.to_offset_info(representable(millis));
        let is_region = self.id.contains('/') || !self.id.contains(['+', '-']) && self.id.len() > 3;
        let short = if is_region { info.abbreviation() } else { &self.id };
        if !is_full {
            return if short.starts_with(['+', '-']) { &self.id } else { short }.to_owned();
        }
        // Several regions share abbreviations such as CST.
        let is_near = |id: &str| {
            Self::find(id, false).is_some_and(|it| (it.offset(millis) - self.offset(millis)).abs() <= 3_600)
        };
        NAMES
            .iter()
            .find(|name| name.0 == short && is_near(name.2))
            .map_or(self.id.as_str(), |name| name.1)
            .to_owned()
    }
}

/// An instant in jiff's range at which every zone has the same offset as at `millis`.
fn representable(millis: i64) -> Timestamp {
    const CYCLE_MS: i64 = CYCLE_DAYS * DAY_MS;
    let folded = if millis > 2 * CYCLE_MS { CYCLE_MS + millis % CYCLE_MS } else { millis.max(-CYCLE_MS) };
    Timestamp::from_second(folded.div_euclid(1_000)).expect("the instant is between the years 1570 and 2770")
}

/// `+h`, `+hh`, `+hhmm`, `+hh:mm`, `+hhmmss` or `+hh:mm:ss`.
fn offset_seconds(text: &str) -> Option<i32> {
    let (sign, rest) = text.as_bytes().split_first()?;
    let digits = match *rest {
        [h] => [b'0', h, b'0', b'0', b'0', b'0'],
        [h, i] => [h, i, b'0', b'0', b'0', b'0'],
        [h, i, m, n] | [h, i, b':', m, n] => [h, i, m, n, b'0', b'0'],
        [h, i, m, n, s, t] | [h, i, b':', m, n, b':', s, t] => [h, i, m, n, s, t],
        _ => return None,
    };
    let mut seconds = 0;
    for pair in digits.chunks(2) {
        let part = char::from(pair[0]).to_digit(6)? * 10 + char::from(pair[1]).to_digit(10)?;
        seconds = seconds * 60 + part as i32;
    }
    Some(if *sign == b'-' { -seconds } else { seconds })
}
