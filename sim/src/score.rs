//! The power of the simulator, measured: each flaw is put back, and random seeds are run until a check fires.
//!
//! A flaw is found by a seed only if that seed fails with it and keeps every promise without it. What is not found was
//! either never reached, if every run ends with the digest it has without the flaw, or was reached and not noticed. A run in
//! which nobody asked about a flaw is the same with it, and not done again.

pub mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use klamm_core::flaw::{Asked, Flaw};

use crate::campaign::on_threads;
use crate::hash::{Digest, Hash128};
use crate::run::{Options, Outcome, run};

/// What is measured.
#[derive(Clone, Debug)]
pub struct ScoreOptions {
    /// The flaws, each by itself.
    pub flaws: Vec<Flaw>,
    /// How often each is looked for, every time among other seeds.
    pub campaigns: u64,
    /// A search is given up after so many seeds.
    pub seeds: u64,
    /// The first seed of the first campaign; each campaign begins where the one before may end.
    pub first_seed: u64,
    /// Threads; each one searches by itself.
    pub jobs: usize,
    /// How each run is done; the flaw in it is ignored.
    pub run: Options,
}

/// How a flaw was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Find {
    /// The seed that fails.
    pub seed: u64,
    /// How many seeds were run up to it, with it.
    pub seeds: u64,
    /// The check that fired.
    pub check: String,
    /// What it said.
    pub sentence: String,
    /// Events of the failing run.
    pub events: u64,
    /// Simulated milliseconds of the failing run.
    pub simulated_ms: u64,
}

/// One flaw in one campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Search {
    /// How it was found, if it was.
    pub find: Option<Find>,
    /// Seeds that were run, up to the one that found it.
    pub tried: u64,
    /// Of these, how many ran in another way than without the flaw.
    pub reached: u64,
    /// Seeds that fail without the flaw, too: false alarms, or faults of the broker.
    pub alarms: Vec<u64>,
}

/// A failing run that was made smaller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Smaller {
    /// Events of the run that found the flaw, without start-up.
    pub before: u64,
    /// Events of the smallest one that fails like it.
    pub events: u64,
    /// How long it took to find that one.
    pub milliseconds: u64,
    /// Runs it again, see [`crate::shrink::token`].
    pub token: String,
}

impl Smaller {
    /// How many times fewer events, in tenths.
    pub fn ratio_tenths(&self) -> u64 {
        self.before * 10 / self.events.max(1)
    }
}

/// What was measured so far, in any order: who searched, and when, leaves no trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Searches {
    /// By flaw and campaign, which are counted from 0.
    pub done: BTreeMap<(Flaw, u64), Search>,
    /// Of each flaw, what its first find was made into.
    pub smaller: BTreeMap<Flaw, Smaller>,
}

impl Searches {
    /// What it comes to, flaw by flaw. None that was not looked for.
    pub fn scores(&self) -> Vec<Score> {
        let mut scores: Vec<Score> = Vec::new();
        for ((flaw, _), search) in &self.done {
            match scores.last_mut().filter(|score| score.flaw == *flaw) {
                Some(score) => score.searches.push(search.clone()),
                None => scores.push(Score {
                    flaw: *flaw,
                    searches: vec![search.clone()],
                    smaller: self.smaller.get(flaw).cloned(),
                }),
            }
        }
        scores
    }

    /// Seeds that fail without a flaw.
    pub fn alarms(&self) -> BTreeSet<u64> {
        self.done.values().flat_map(|search| &search.alarms).copied().collect()
    }
}

/// All searches for one flaw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Score {
    /// The flaw.
    pub flaw: Flaw,
    /// By campaign.
    pub searches: Vec<Search>,
    /// The first find, made smaller.
    pub smaller: Option<Smaller>,
}

/// What a score comes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// In every campaign.
    Found,
    /// In some campaigns.
    Sometimes,
    /// In none, though runs went another way.
    NotNoticed,
    /// In none, and no run went another way.
    NeverReached,
}

impl Verdict {
    /// As reports say it.
    pub fn words(self) -> &'static str {
        match self {
            Self::Found => "found",
            Self::Sometimes => "found sometimes",
            Self::NotNoticed => "reached and not noticed",
            Self::NeverReached => "never reached",
        }
    }
}

impl Score {
    /// What it comes to.
    pub fn verdict(&self) -> Verdict {
        let found = self.searches.iter().filter(|search| search.find.is_some()).count();
        match found {
            0 if self.searches.iter().all(|search| search.reached == 0) => Verdict::NeverReached,
            0 => Verdict::NotNoticed,
            found if found == self.searches.len() => Verdict::Found,
            _ => Verdict::Sometimes,
        }
    }

    /// Seeds to the first failure over the campaigns that have one: the least, the median and the most.
    pub fn seeds(&self) -> Option<(u64, u64, u64)> {
        let mut seeds: Vec<u64> =
            self.searches.iter().filter_map(|search| search.find.as_ref()).map(|find| find.seeds).collect();
        seeds.sort_unstable();
        Some((*seeds.first()?, seeds[(seeds.len() - 1) / 2], *seeds.last()?))
    }

    /// Of a thousand seeds that were tried, how many went another way.
    pub fn reached_per_thousand(&self) -> u64 {
        let (tried, reached) =
            self.searches.iter().fold((0, 0), |sum, search| (sum.0 + search.tried, sum.1 + search.reached));
        reached * 1000 / tried.max(1)
    }

    /// The first find, if there is one.
    pub fn first_find(&self) -> Option<&Find> {
        self.searches.iter().find_map(|search| search.find.as_ref())
    }

    /// The checks that fired, with how often.
    pub fn checks(&self) -> BTreeMap<&str, usize> {
        let mut checks = BTreeMap::new();
        for find in self.searches.iter().filter_map(|search| search.find.as_ref()) {
            *checks.entry(find.check.as_str()).or_default() += 1;
        }
        checks
    }
}

/// Runs without a flaw that were done already, by seed.
pub(crate) type Clean = Mutex<BTreeMap<u64, Without>>;

/// What a seed comes to without a flaw.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Without {
    digest: Digest,
    holds: bool,
    asked: Asked,
    spent: Duration,
}

/// The runs of a search, for those who have only the broker with the flaw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Trail {
    /// Of what all of them end with.
    pub(crate) digest: Digest,
    /// What they took, by the clock that was given.
    pub(crate) spent: Duration,
}

/// How a search is watched.
#[derive(Clone, Copy)]
pub(crate) struct Watch<'a> {
    /// Whether it is to go on.
    pub(crate) goes_on: &'a (dyn Fn() -> bool + Sync),
    /// Time that this thread has computed.
    pub(crate) clock: &'a (dyn Fn() -> Duration + Sync),
}

/// Does the searches that are not done yet, a campaign after the other, so that there is something of every flaw soon.
///
/// `tell` is told of every search that has ended, while nobody else is told. A search that is under way when `goes_on` says no
/// is forgotten.
pub fn score(
    options: &ScoreOptions,
    done: Searches,
    goes_on: &(dyn Fn() -> bool + Sync),
    tell: &(dyn Fn(Flaw, u64, &Search) + Sync),
) -> Searches {
    let clean = Clean::default();
    let watch = Watch { goes_on, clock: &|| Duration::ZERO };
    let all =
        (0..options.campaigns).flat_map(|campaign| options.flaws.iter().map(move |flaw| (*flaw, campaign)));
    let left: Vec<(Flaw, u64)> = all.filter(|which| !done.done.contains_key(which)).collect();
    let left = Mutex::new(left.into_iter());
    let searches = Mutex::new(done);
    let work = || {
        loop {
            let next = left.lock().expect("no thread panics while it holds the searches").next();
            let Some((flaw, campaign)) = next else { break };
            let first_seed = options.first_seed.wrapping_add(campaign.wrapping_mul(options.seeds));
            let found = search(flaw, first_seed, (options.seeds, &options.run), &clean, watch);
            let Some((search, _)) = found else { break };
            let mut searches = searches.lock().expect("no thread panics while it holds the results");
            tell(flaw, campaign, &search);
            searches.done.insert((flaw, campaign), search);
        }
    };
    on_threads(options.jobs, &work);
    searches.into_inner().expect("no thread panics while it holds the results")
}

/// Runs seeds until one finds the flaw; `None` if it was told to end before.
pub(crate) fn search(
    flaw: Flaw,
    first_seed: u64,
    (seeds, how): (u64, &Options),
    clean: &Clean,
    watch: Watch<'_>,
) -> Option<(Search, Trail)> {
    let (mut search, mut digests, mut spent) = (Search::default(), Hash128::default(), Duration::ZERO);
    while search.tried < seeds && search.find.is_none() {
        if !(watch.goes_on)() {
            return None;
        }
        let seed = first_seed.wrapping_add(search.tried);
        let without = without_flaw(seed, how, clean, watch);
        search.tried += 1;
        let mut last = (without.digest, without.spent);
        if !without.holds {
            search.alarms.push(seed);
        } else if without.asked.contains(flaw) {
            let began = (watch.clock)();
            let flawed = run(seed, &Options { flaw: Some(flaw), trace: None, ..how.clone() });
            last = (flawed.digest, (watch.clock)().saturating_sub(began));
            search.reached += u64::from(flawed.digest != without.digest);
            search.find = find(&flawed, search.tried);
        }
        digests.feed(&last.0);
        spent += last.1;
    }
    Some((search, Trail { digest: digests.digest(), spent }))
}

/// Most seeds are asked for by many searches.
fn without_flaw(seed: u64, options: &Options, clean: &Clean, watch: Watch<'_>) -> Without {
    let known = clean.lock().expect("no thread panics while it holds the runs").get(&seed).copied();
    known.unwrap_or_else(|| {
        let began = (watch.clock)();
        let outcome = run(seed, &Options { flaw: None, trace: None, ..options.clone() });
        let spent = (watch.clock)().saturating_sub(began);
        let holds = outcome.failure.is_none();
        let done = Without { digest: outcome.digest, holds, asked: outcome.asked, spent };
        clean.lock().expect("no thread panics while it holds the runs").insert(seed, done);
        done
    })
}

fn find(flawed: &Outcome, seeds: u64) -> Option<Find> {
    flawed.failure.as_ref().map(|violation| Find {
        seed: flawed.seed,
        seeds,
        check: violation.check.to_string(),
        sentence: format!("{}: {}", violation.object, violation.sentence),
        events: flawed.events,
        simulated_ms: flawed.simulated.as_ms(),
    })
}

/// The scores as a table of Markdown.
pub fn table(scores: &[Score]) -> String {
    let mut lines = vec![
        "| flaw | verdict | seeds to the first failure: median (least to most) | reached by | checks | again | smaller |"
            .to_owned(),
        "|---|---|---|---|---|---|---|".to_owned(),
    ];
    for score in scores {
        let seeds = score
            .seeds()
            .map_or("-".to_owned(), |(least, median, most)| format!("{median} ({least} to {most})"));
        let checks: Vec<String> =
            score.checks().iter().map(|(check, times)| format!("{check} ({times})")).collect();
        let again = score.first_find().map_or("-".to_owned(), |find| format!("`--seed {}`", find.seed));
        let smaller = score.smaller.as_ref().map_or("-".to_owned(), |smaller| {
            let ratio = smaller.ratio_tenths();
            format!("{}.{} times, {} events", ratio / 10, ratio % 10, smaller.events)
        });
        let thousand = score.reached_per_thousand();
        lines.push(format!(
            "| `{}` | {} | {seeds} | {}.{} % | {} | {again} | {smaller} |",
            score.flaw.slug(),
            score.verdict().words(),
            thousand / 10,
            thousand % 10,
            if checks.is_empty() { "-".to_owned() } else { checks.join(", ") },
        ));
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swarm::Size;

    fn options(flaw: Flaw, jobs: usize) -> ScoreOptions {
        let run = Options { size: Size::One, ..Options::default() };
        ScoreOptions { flaws: vec![flaw], campaigns: 2, seeds: 8, first_seed: 1, jobs, run }
    }

    fn measured(flaw: Flaw, jobs: usize) -> Searches {
        score(&options(flaw, jobs), Searches::default(), &|| true, &|_, _, _| {})
    }

    #[test]
    fn a_score_does_not_depend_on_threads() {
        let one = measured(Flaw::AckBeforeFsync, 1);
        assert_eq!(one, measured(Flaw::AckBeforeFsync, 4));
        let scores = one.scores();
        assert_eq!(scores[0].verdict(), Verdict::Found, "{one:?}");
        assert!(table(&scores).contains("| `ack-before-fsync` | found |"), "{}", table(&scores));
    }

    #[test]
    fn what_needs_a_second_machine_is_never_reached_on_one() {
        let scores = measured(Flaw::IsrJoinBelowEpochStart, 2).scores();
        assert_eq!(scores[0].verdict(), Verdict::NeverReached, "{scores:?}");
        assert_eq!((scores[0].seeds(), scores[0].searches[0].tried), (None, 8));
    }

    #[test]
    fn a_run_in_which_nobody_asks_about_a_flaw_is_the_same_with_it() {
        let options = Options { size: Size::Small, ..Options::default() };
        let clean = run(3, &options);
        let (mut asked, mut others) = (0, 0);
        for &flaw in Flaw::ALL {
            if clean.asked.contains(flaw) {
                asked += 1;
            } else {
                others += 1;
                let flawed = run(3, &Options { flaw: Some(flaw), ..options.clone() });
                assert_eq!(flawed.digest, clean.digest, "{}", flaw.slug());
            }
        }
        assert!(asked > 5 && others > 5, "{asked} of {}", asked + others);
    }

    #[test]
    fn what_is_done_is_not_done_again() {
        let whole = measured(Flaw::AckBeforeFsync, 1);
        let known =
            Searches { done: whole.done.clone().into_iter().take(1).collect(), ..Searches::default() };
        let told = Mutex::new(Vec::new());
        let options = options(Flaw::AckBeforeFsync, 1);
        let all =
            score(&options, known, &|| true, &|_, campaign, _| told.lock().expect("held").push(campaign));
        assert_eq!((all, told.into_inner().expect("held")), (whole, vec![1]));
    }
}
