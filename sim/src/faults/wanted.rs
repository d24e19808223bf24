//! Faults that strike when somebody wants it, instead of when the seed says.
//!
//! `crash at 1.5s 3s` names the moments, `crash every 500ms [from 2s] [to 5s]` how often on average. A fault that is named so strikes only
//! then; with `also`, as in `crash also at 1.5s`, it strikes as the seed says, too. Whom it strikes is drawn.

use core::fmt;

use super::{FaultKind, Mix, TABLE, find};
use crate::clock::Time;
use crate::random::Stream;

const SECOND: u64 = 1_000_000_000;

/// When a fault strikes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum When {
    /// At these moments, in order.
    At(Vec<Time>),
    /// Again and again: so many nanoseconds lie between two strikes on average, and none is before `from` or behind `to`.
    Every {
        /// Nanoseconds.
        gap: u64,
        /// The first moment.
        from: Time,
        /// The last one; `None` for as long as there are faults.
        to: Option<Time>,
    },
}

/// A fault, and when it is wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// Index into the table.
    pub fault: usize,
    /// It also strikes when the seed says.
    pub is_more: bool,
    /// The moments, counted from the beginning of the run, or of a scenario's script.
    pub when: When,
}

/// Nanoseconds of a text such as `1.5s`, `20ms`, `7us` or `3ns`.
pub fn nanos(text: &str) -> Option<u64> {
    let unit = text.find(|letter: char| letter.is_ascii_alphabetic())?;
    let (number, unit) = text.split_at(unit);
    let digits = match unit {
        "s" => 9,
        "ms" => 6,
        "us" => 3,
        "ns" => 0,
        _ => return None,
    };
    let (whole, part) = number.split_once('.').unwrap_or((number, ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || !is_number(whole) || !is_number(part) || part.len() > digits {
        return None;
    }
    format!("{whole}{part:0<digits$}").parse().ok()
}

/// The shortest text of a number of nanoseconds that [`nanos`] reads.
pub fn duration(nanos: u64) -> String {
    let units = [("s", SECOND), ("ms", 1_000_000), ("us", 1_000), ("ns", 1)];
    let whole =
        units.into_iter().find(|(_, size)| nanos.is_multiple_of(*size)).expect("the last one always is");
    format!("{}{}", nanos / whole.1, whole.0)
}

impl fmt::Display for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(TABLE[self.fault].name)?;
        if self.is_more {
            f.write_str(" also")?;
        }
        match &self.when {
            When::At(times) => {
                f.write_str(" at")?;
                times.iter().try_for_each(|time| write!(f, " {}", duration(time.0)))
            }
            When::Every { gap, from, to } => {
                write!(f, " every {}", duration(*gap))?;
                if *from > Time::default() {
                    write!(f, " from {}", duration(from.0))?;
                }
                to.iter().try_for_each(|to| write!(f, " to {}", duration(to.0)))
            }
        }
    }
}

impl Wanted {
    /// Reads what stands at the top of this page.
    ///
    /// # Errors
    /// In words, what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut words = text.split_whitespace().peekable();
        let name = words.next().ok_or("expected a fault, as in crash at 1.5s")?;
        let fault = find(name).ok_or_else(|| {
            let known: Vec<&str> = TABLE.iter().map(|kind| kind.name).collect();
            format!("there is no fault {name}; there are {}", known.join(", "))
        })?;
        let is_more = words.next_if_eq(&"also").is_some();
        let time = |word: Option<&str>| {
            let word = word.ok_or("a time is missing, as in 1.5s")?;
            nanos(word).ok_or_else(|| format!("{word} is no time; write it like 1.5s, 200ms or 50us"))
        };
        let when = match words.next() {
            Some("at") => {
                let mut times = Vec::new();
                while times.is_empty() || words.peek().is_some() {
                    times.push(Time(time(words.next())?));
                }
                times.sort_unstable();
                When::At(times)
            }
            Some("every") => {
                let gap = time(words.next())?;
                let from = if words.next_if_eq(&"from").is_some() { time(words.next())? } else { 0 };
                let to =
                    if words.next_if_eq(&"to").is_some() { Some(Time(time(words.next())?)) } else { None };
                if gap < 1_000 {
                    return Err("a microsecond is the shortest time between two strikes".to_owned());
                }
                if to.is_some_and(|to| to.0 < from) {
                    return Err("it ends before it begins".to_owned());
                }
                When::Every { gap, from: Time(from), to }
            }
            other => {
                let found = other.map_or(String::new(), |word| format!(", not {word}"));
                return Err(format!(
                    "behind {name} comes \"at\" or \"every\"{found}, as in {name} every 500ms"
                ));
            }
        };
        match words.next() {
            None => Ok(Self { fault, is_more, when }),
            Some(word) => Err(format!("nothing is expected before {word:?}")),
        }
    }

    /// Reads a file: one on each line. Behind `#` stands whatever you like.
    ///
    /// # Errors
    /// In words, with the number of the line.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let lines =
            text.lines().enumerate().map(|(index, line)| (index, line.split('#').next().unwrap_or_default()));
        let lines = lines.filter(|(_, line)| !line.trim().is_empty());
        let wanted: Vec<Self> = lines
            .map(|(index, line)| Self::parse(line).map_err(|error| format!("line {}: {error}", index + 1)))
            .collect::<Result<_, _>>()?;
        if wanted.is_empty() {
            Err("there is no fault in it, as in crash every 500ms".to_owned())
        } else {
            Ok(wanted)
        }
    }

    /// What it is.
    pub fn kind(&self) -> &'static FaultKind {
        &TABLE[self.fault]
    }

    /// Whether it can strike in a world of so many machines, and of this mix; else why not.
    ///
    /// # Errors
    /// In words, which world it takes.
    pub fn fits(&self, machines: usize, mix: Mix) -> Result<(), String> {
        let FaultKind { name, machines: least, mix: own, .. } = self.kind();
        if self.kind().is_for_processes() {
            return Err(format!("{name} applies only to the processes of a --workload"));
        }
        if machines < *least {
            return Err(format!("{name} takes {least} machines, and there are {machines}"));
        }
        match own {
            Mix::OneCopy if mix != Mix::OneCopy => {
                Err(format!("{name} damages one of several copies: that is for --machines damaged"))
            }
            Mix::Damage if mix != Mix::Damage => Err(format!(
                "{name} damages the only copy, after which nothing is promised: this seed keeps promises"
            )),
            _ => Ok(()),
        }
    }

    /// The last moment that is named.
    pub(crate) fn last(&self) -> Time {
        match &self.when {
            When::At(times) => times.last().copied().unwrap_or_default(),
            When::Every { gap, from, to } => to.unwrap_or(from.after_nanos(2 * gap)),
        }
    }
}

impl When {
    /// The next strike behind `last`, or the first one; times count from `origin`.
    pub(super) fn next(&self, origin: Time, last: Option<Time>, random: &mut Stream) -> Option<Time> {
        let moved = |time: Time| Time(time.0.saturating_add(origin.0));
        match self {
            Self::At(times) => {
                times.iter().map(|time| moved(*time)).find(|time| last.is_none_or(|last| *time > last))
            }
            Self::Every { gap, from, to } => {
                let since = last.unwrap_or(moved(*from));
                let next = since.after_nanos(random.between(1, gap.saturating_mul(2)));
                Some(next).filter(|next| to.is_none_or(|to| *next <= moved(to)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_wanted_is_read_back_as_it_is_written() {
        for text in [
            "crash at 1500ms 3s",
            "partition every 500ms",
            "power-loss every 2s from 1s to 5s",
            "crash also at 1234567891ns",
        ] {
            assert_eq!(Wanted::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(Wanted::parse("crash at 1.5s").unwrap().to_string(), "crash at 1500ms");
    }

    #[test]
    fn what_is_wrong_is_told() {
        for (text, expected) in [
            ("", "expected a fault"),
            ("crush at 1s", "there is no fault crush"),
            ("crash", "behind crash comes \"at\" or \"every\""),
            ("crash at", "a time is missing"),
            ("crash at 5", "5 is no time"),
            ("crash at 1.5ns", "1.5ns is no time"),
            ("crash every 0s", "a microsecond"),
            ("crash every 1s from 5s to 2s", "it ends before"),
            ("crash every 1s today", "nothing is expected before \"today\""),
        ] {
            let told = Wanted::parse(text).unwrap_err();
            assert!(told.starts_with(expected), "{text}: {told}");
        }
        assert!(Wanted::parse_all("# nothing\n\n").is_err());
        assert!(Wanted::parse_all("crash at 1s\nfoo\n").unwrap_err().starts_with("line 2: "));
        assert_eq!(Wanted::parse_all("crash at 1s # at first\npause every 1s").unwrap().len(), 2);
    }

    /// Goal: a rate is what it says. Method: the mean of many gaps, and none outside.
    #[test]
    fn strikes_come_as_often_as_they_are_wanted() {
        let Wanted { when, .. } = Wanted::parse("crash every 10ms from 1s to 21s").unwrap();
        let random = &mut Stream::new(1, "test");
        let (mut last, mut count) = (None, 0);
        while let Some(next) = when.next(Time(5 * SECOND), last, random) {
            assert!(next > Time(6 * SECOND) && next <= Time(26 * SECOND));
            (last, count) = (Some(next), count + 1);
        }
        assert!((1_900..2_100).contains(&count), "{count}");
    }
}
