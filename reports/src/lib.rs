//! Reports: pages that need nothing but a browser, and the figures on them.
//!
//! What a page shows is plain data, made by whoever has something to show: a simulated run ([`run`]), a campaign of many
//! ([`campaign`]), what it takes to find a mistake ([`score`]) or each bug of a set ([`bugs`]), a history of clients
//! ([`history`]), several systems under the same faults ([`comparison`]). This crate knows no broker and no simulator; it knows how to draw.
//!
//! A page holds its style and its figures, loads nothing, and runs no script. It follows the reader's choice of light or
//! dark, fits a phone, and prints. No figure says anything by colour alone: lines have dashes, states have patterns and
//! words, and every figure has a text that says what it shows.

pub mod bugs;
pub mod campaign;
mod chart;
pub mod comparison;
mod download;
pub mod history;
pub mod html;
pub mod lanes;
pub mod run;
pub mod scene;
pub mod score;

/// Nanoseconds since whatever is shown began.
pub type Nanos = u64;

/// Something to run again, and what that does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Again {
    /// What one gets from it.
    pub purpose: String,
    /// The line to paste.
    pub line: String,
}

/// Something that is not as it was promised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The name of the check or the anomaly.
    pub code: String,
    /// What is broken when it fires, for those who read it for the first time.
    pub meaning: String,
    /// What was found, with names and numbers.
    pub sentence: String,
    /// What led to it, in order.
    pub steps: Vec<String>,
}

/// Something that was done to the system, from outside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strike {
    /// When.
    pub time: Nanos,
    /// How long it lasted; 0 if it was over at once.
    pub lasts: Nanos,
    /// The letter of its family, which marks it in figures.
    pub letter: char,
    /// Its kind.
    pub name: String,
    /// What it did.
    pub text: String,
}

/// So many strikes are marked in a figure.
const MARKED_MAX: usize = 36;
/// Letters of families, from those that change most: power, crashes, disks replaced, administration, pauses.
const GRAVEST: &str = "PCWAZKDN";

/// The strikes that figures mark: all, or the gravest if there are too many to tell them apart.
fn notable(strikes: &[Strike]) -> Vec<&Strike> {
    let mut notable: Vec<&Strike> = strikes.iter().collect();
    if notable.len() > MARKED_MAX {
        notable.sort_by_key(|strike| (GRAVEST.find(strike.letter), strike.time));
        notable.truncate(MARKED_MAX);
        notable.sort_by_key(|strike| strike.time);
    }
    notable
}

/// The times in which something lasted, without those that lie in others.
fn bands(strikes: &[Strike]) -> Vec<(Nanos, Nanos)> {
    let mut bands: Vec<(Nanos, Nanos)> = Vec::new();
    let lasting = strikes.iter().filter(|strike| strike.lasts > 0);
    let mut all: Vec<(Nanos, Nanos)> =
        lasting.map(|strike| (strike.time, strike.time + strike.lasts)).collect();
    all.sort_unstable();
    for (from, to) in all {
        match bands.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(to),
            _ => bands.push((from, to)),
        }
    }
    bands
}

/// What a client has waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// When it came.
    pub time: Nanos,
    /// How long the client had waited.
    pub waited: Nanos,
    /// How many records were acknowledged; 0 if they were refused.
    pub records: u64,
}

/// A time as people read it: seconds, down to microseconds where that says something.
pub(crate) fn moment(time: Nanos) -> String {
    let text = format!("{}.{:06}", time / 1_000_000_000, time / 1_000 % 1_000_000);
    format!("{} s", text.strip_suffix("000").unwrap_or(&text))
}

/// A length of time, in the unit that fits.
pub(crate) fn span(time: Nanos) -> String {
    match time {
        0..1_000_000 => format!("{} µs", time / 1_000),
        1_000_000..1_000_000_000 => format!("{}.{} ms", time / 1_000_000, time / 100_000 % 10),
        _ => format!("{}.{:02} s", time / 1_000_000_000, time / 10_000_000 % 100),
    }
}

/// A count with its thousands apart.
pub(crate) fn grouped(count: u64) -> String {
    let digits = count.to_string();
    let mut text = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push('\u{202f}');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_strikes_are_told_apart() {
        let strike =
            |time, lasts, letter| Strike { time, lasts, letter, name: String::new(), text: String::new() };
        let few = [strike(1, 4, 'N'), strike(3, 1, 'N'), strike(9, 2, 'C')];
        assert_eq!(bands(&few), [(1, 5), (9, 11)]);
        assert_eq!(notable(&few).len(), 3);
        let many: Vec<Strike> =
            (0..100).map(|time| strike(time, 0, if time % 25 == 24 { 'P' } else { 'N' })).collect();
        let notable = notable(&many);
        assert_eq!(notable.len(), MARKED_MAX);
        assert_eq!(notable.iter().filter(|strike| strike.letter == 'P').count(), 4);
        assert!(notable.is_sorted_by_key(|strike| strike.time));
    }

    #[test]
    fn times_and_counts_are_told_in_the_unit_that_fits() {
        assert_eq!(moment(1_002_003_000), "1.002003 s");
        assert_eq!(moment(1_002_000_000), "1.002 s");
        assert_eq!(
            (span(999_000), span(1_500_000), span(61_250_000_000)),
            ("999 µs".to_owned(), "1.5 ms".to_owned(), "61.25 s".to_owned())
        );
        assert_eq!(grouped(1_234_567), "1\u{202f}234\u{202f}567");
        assert_eq!((grouped(999), grouped(1000)), ("999".to_owned(), "1\u{202f}000".to_owned()));
    }
}
