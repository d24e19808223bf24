//! Klamm Bugs: a numbered set of historic bugs, by which tools that look for bugs can be compared.
//!
//! A version of the set never changes: its numbers, its bugs and how hard they are. Each bug is a [`Flaw`] that is put back into a
//! broker or client; [`table`] measures what it takes to find them, and [`manifest`] lets others measure the same.

pub mod manifest;
pub mod table;
mod version_1;
mod version_2;

use std::sync::LazyLock;

use klamm_core::flaw::Flaw;

use crate::hash::{Digest, Hash128};
use crate::scenario::Scenario;

/// The newest version of the set.
pub const VERSION: u32 = 2;

/// The bugs that each version added, and what random runs took to find them at that time: the first columns of
/// [`table::Table::csv`].
const ADDED: [(&[Bug], &str); VERSION as usize] = [
    (version_1::BUGS, include_str!("bugs/version-1.csv")),
    (version_2::BUGS, include_str!("bugs/version-2.csv")),
];

const fn bug(number: u16, flaw: Flaw, sources: &'static [&'static str]) -> Bug {
    Bug { number, flaw, sources }
}

/// A bug of the set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
    /// Its number, counted from 1.
    pub number: u16,
    /// What puts it back.
    pub flaw: Flaw,
    /// Where it is known from: issues of Kafka (`KAFKA-1`), its proposals (`KIP-1`), or addresses. None if it was Klamm's own.
    pub sources: &'static [&'static str],
}

/// How hard a bug is to find by random runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Most searches need no more than 10 seeds.
    Easy,
    /// Most searches need no more than 100.
    Medium,
    /// Some search finds it.
    Hard,
    /// No search does: it is shown by its scenario.
    Rare,
}

impl Level {
    /// The rule: by the median over all searches, and whether any has found it.
    pub fn of(median: Option<u64>, is_found: bool) -> Self {
        match median {
            Some(..=10) => Self::Easy,
            Some(..=100) => Self::Medium,
            _ if is_found => Self::Hard,
            _ => Self::Rare,
        }
    }

    /// The word people use.
    pub fn word(self) -> &'static str {
        match self {
            Self::Easy => "easy",
            Self::Medium => "medium",
            Self::Hard => "hard",
            Self::Rare => "rare",
        }
    }
}

/// What random runs took to find a bug.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measured {
    /// How often it was looked for, each time among other seeds.
    pub searches: u64,
    /// A search was given up after so many.
    pub seeds_max: u64,
    /// How many searches have found it.
    pub found: u64,
    /// Seeds up to the first that fails: the least, the median and the most. None where that search has not found it.
    pub seeds: [Option<u64>; 3],
    /// The checks that noticed it.
    pub checks: Vec<String>,
}

impl Measured {
    /// How hard the bug is.
    pub fn level(&self) -> Level {
        Level::of(self.seeds[1], self.found > 0)
    }
}

impl Bug {
    /// `KB-001`.
    pub fn id(&self) -> String {
        format!("KB-{:03}", self.number)
    }

    /// The version of the set that added it.
    pub fn version(&self) -> u32 {
        let is_earlier = |bugs: &[Self]| bugs.last().is_some_and(|last| last.number < self.number);
        (1..).zip(ADDED).find(|(_, (bugs, _))| !is_earlier(bugs)).map_or(VERSION, |(version, _)| version)
    }

    /// What random runs took when the version was made; `None` if nobody has measured it.
    ///
    /// # Panics
    /// If the file that comes with the simulator is not what it should be; a test reads it.
    pub fn measured(&self) -> Option<Measured> {
        let id = self.id();
        let lines = ADDED.iter().flat_map(|(_, measured)| measured.lines());
        let row: Vec<&str> =
            lines.map(|line| line.split(',').collect()).find(|row: &Vec<&str>| row[0] == id)?;
        let number = |at: usize| row[at].parse().ok();
        let [searches, seeds_max, found] = [2, 3, 4].map(|at| number(at).expect("these columns are numbers"));
        let seeds = [5, 6, 7].map(number);
        let checks = row[8].split('+').filter(|check| !check.is_empty()).map(str::to_owned).collect();
        Some(Measured { searches, seeds_max, found, seeds, checks })
    }

    /// The scenarios that show it.
    pub fn scenarios<'a>(&self, all: &'a [Scenario]) -> impl Iterator<Item = &'a Scenario> {
        let flaw = self.flaw;
        all.iter().filter(move |scenario| scenario.expects.flawed.iter().any(|(known, _)| *known == flaw))
    }
}

/// The address of a source.
pub fn address(source: &str) -> Option<String> {
    if source.starts_with("KAFKA-") {
        return Some(format!("https://issues.apache.org/jira/browse/{source}"));
    }
    source.starts_with("https://").then(|| source.to_owned())
}

/// The newest version of the set, by number.
pub fn all() -> &'static [Bug] {
    static ALL: LazyLock<Vec<Bug>> =
        LazyLock::new(|| ADDED.iter().flat_map(|(bugs, _)| *bugs).copied().collect());
    &ALL
}

/// A version of the set, by number. It contains all earlier versions.
pub fn of_version(version: u32) -> &'static [Bug] {
    &all()[..all().partition_point(|bug| bug.version() <= version)]
}

/// The bug of that id, in letters of any size, or of that name.
pub fn find(name: &str) -> Option<&'static Bug> {
    all().iter().find(|bug| bug.flaw.slug() == name || bug.id().eq_ignore_ascii_case(name))
}

/// The bug that a flaw puts back.
///
/// # Panics
/// If it has no number; a test looks.
pub fn of(flaw: Flaw) -> &'static Bug {
    all().iter().find(|bug| bug.flaw == flaw).expect("every flaw has a number")
}

/// The digest of the newest version of the set.
pub fn digest() -> Digest {
    digest_of(VERSION)
}

/// The digest of the numbers and names in a version of the set.
pub fn digest_of(version: u32) -> Digest {
    let mut hash = Hash128::default();
    hash.feed(&version);
    of_version(version).iter().for_each(|bug| hash.feed(&(bug.number, bug.flaw.slug())));
    hash.digest()
}

/// The oldest version of the set that contains all these bugs.
pub fn version_with<'a>(bugs: impl IntoIterator<Item = &'a Bug>) -> u32 {
    bugs.into_iter().map(Bug::version).max().unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a number stands for one bug, and every flaw has one.
    #[test]
    fn every_flaw_has_a_number_of_its_own() {
        assert!((1..).zip(all()).all(|(number, bug)| bug.number == number));
        assert_eq!(all().len(), Flaw::ALL.len());
        assert_eq!(["KB-080", "KB-081"].map(|id| find(id).map(Bug::version)), [Some(1), Some(2)]);
        assert!(Flaw::ALL.iter().all(|flaw| of(*flaw).flaw == *flaw));
        assert_eq!(find("kb-001"), find("ack-before-fsync"));
        assert_eq!(find("KB-000"), None);
    }

    /// Goal: what others have cited stays. A row that is new while the version is not released changes this line, and nothing else does.
    #[test]
    fn the_version_is_what_it_was() {
        assert_eq!(of_version(1).len(), 80);
        assert_eq!(digest_of(1).to_string(), "bcc8ad6bc4a7134f57500ad897c7cf45");
    }

    /// Goal: the file of measurements can be read, and names its bugs as the set does.
    #[test]
    fn what_was_measured_is_of_the_set() {
        let mut rows = 0;
        for line in ADDED.iter().flat_map(|(_, measured)| measured.lines().skip(1)) {
            let row: Vec<&str> = line.split(',').collect();
            assert_eq!(find(row[0]).map(|bug| bug.flaw.slug()), Some(row[1]), "{line}");
            let measured = find(row[0]).and_then(Bug::measured).expect("it was just read");
            assert_eq!(measured.found > 0, measured.seeds[0].is_some(), "{line}");
            rows += 1;
        }
        assert!(rows > 60, "{rows}");
    }

    #[test]
    fn how_hard_a_bug_is_follows_a_rule() {
        let levels = [Some(10), Some(11), Some(101), None].map(|median| Level::of(median, true));
        assert_eq!(levels, [Level::Easy, Level::Medium, Level::Hard, Level::Hard]);
        assert_eq!(Level::of(None, false), Level::Rare);
    }
}
