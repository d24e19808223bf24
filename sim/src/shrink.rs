//! Shrinking: from a run that fails to the smallest one that fails in the same way.
//!
//! First by chance: much is left out of the smallest run so far at once, machines, topics, clients, faults, records, time, and what
//! is left is tried with other luck. Among them are small worlds, of the same seed or any other: each has next to nothing in it. One
//! fails far less often than a large one, and thousands of them are run in the time of a few large ones. Then in order: kinds of
//! faults, clients, single strikes, each by itself, and whatever is not needed stays out.
//!
//! What never comes to rest is waited for a minute, again and again. So a smaller run may wait for less, if it does not come to
//! rest within the minute, either.
//!
//! A run is easier to read if its faults hit a running cluster. After the first candidates, such a run is preferred even if it is up to
//! twice as long, and is then only replaced by another one of its kind. A bug that needs a fault during start-up keeps that fault.
//!
//! A run that is to show a flaw has to keep every promise without it.

mod less;
mod same;
mod target;
mod token;

use klamm_core::sorted::SortedSet;

use crate::checkers::Check;
use crate::faults::TABLE;
use crate::random::Stream;
use crate::run::{Options, Outcome, run};

use target::Target;
pub use token::{parse, token, token_of};

/// The search by chance ends when it has taken as long as so many runs like the smallest one without finding a smaller one.
const MISSES_MAX: u64 = 2_000;

/// The whole ends when so many searches by chance, one behind the other, have found nothing smaller.
const FRUITLESS_MAX: u32 = 5;

/// After this many runs, those without a fault during start-up are preferred. The first ones gain the most, and take any luck.
const RUNNING_FROM: u64 = 200;

/// So many runs are drawn at once for each thread.
const DRAWN: usize = 4;

/// Small worlds are tried for a run with more events than most of them have, so often in a million.
const SMALL_WORLD_EVENTS: u64 = 4_000;
const SMALL_WORLD_CHANCE: u32 = 300_000;

/// So long is waited for things to come to rest in a smaller run, in milliseconds: at most at first, and at least.
const PATIENCE_MS_MAX: u64 = 32_000;
const PATIENCE_MS_MIN: u64 = 1_000;

/// Setting a world up takes as long as so many events.
const SET_UP_EVENTS: u64 = 300;

/// How far a shrinking is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Runs that were tried.
    pub runs: u64,
    /// Events of the run it began with.
    pub events_before: u64,
    /// Events of the smallest run so far.
    pub events: u64,
}

/// What a shrinking has come to.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// Of the run it began with; the smallest one may be of another.
    pub seed: u64,
    /// How the smallest run is done.
    pub options: Options,
    /// What comes of it.
    pub outcome: Outcome,
    /// Events and simulated milliseconds of the run it began with.
    pub before: (u64, u64),
    /// How many of these events belong to start-up.
    pub start_up_before: u64,
    /// Strikes of faults in it.
    pub strikes_before: usize,
    /// Runs that were tried.
    pub runs: u64,
}

impl Shrunk {
    /// How many times fewer events, in tenths.
    pub fn ratio_tenths(&self) -> u64 {
        self.before.0 * 10 / self.outcome.events.max(1)
    }
}

/// A run that fails as the first one did.
struct Found {
    seed: u64,
    options: Options,
    outcome: Outcome,
}

struct Search<'a> {
    /// Each smaller than the one before, except the first that starts from a running cluster.
    found: Vec<Found>,
    target: Target,
    /// Runs that are tried at the same time.
    jobs: usize,
    runs: u64,
    before: u64,
    go_on: &'a mut dyn FnMut(Progress) -> bool,
    ended: bool,
}

/// Shrinks a run that fails, on so many threads; `None` if it does not. `go_on` is told how far it is again and again, and answers
/// whether to go on.
pub fn shrink(
    seed: u64,
    options: &Options,
    jobs: usize,
    go_on: &mut dyn FnMut(Progress) -> bool,
) -> Option<Shrunk> {
    let options = Options { trace: None, near: None, ..options.clone() };
    let outcome = run(seed, &options);
    let target = Target { failure: outcome.failure.clone()?, is_explained: options.bug().is_some() };
    let before = (outcome.events, outcome.simulated.as_ms());
    let (strikes_before, start_up_before) = (outcome.decisions.len(), outcome.start_up.1);
    let found = vec![Found { seed, options, outcome }];
    let mut search = Search { found, target, jobs, runs: 1, before: before.0, go_on, ended: false };
    search.lose_patience();
    let mut fruitless = 0;
    while !search.ended && fruitless < FRUITLESS_MAX {
        let events = search.events();
        search.try_luck();
        if fruitless == 0 || search.events() < events {
            search.try_in_order();
        }
        fruitless = if search.events() < events { 0 } else { fruitless + 1 };
    }
    let runs = search.runs;
    let Found { options, outcome, .. } = search.found.pop().expect("the first one, at least");
    Some(Shrunk { seed, options, outcome, before, start_up_before, strikes_before, runs })
}

impl Search<'_> {
    /// The smallest so far.
    fn best(&self) -> &Found {
        self.found.last().expect("the first one, at least")
    }

    /// How many it has.
    fn events(&self) -> u64 {
        self.best().outcome.events
    }

    fn prefers_running(&self) -> bool {
        self.runs > RUNNING_FROM
    }

    /// Runs some, and keeps the smallest that fails in the same way within so many events. Returns how many all had together.
    fn try_some(&mut self, some: Vec<(u64, Options)>, events_max: u64) -> u64 {
        self.runs += some.len() as u64;
        // What comes after the chaos is most of a small run. Who does not need it goes on without.
        let best = self.best();
        let in_chaos = best.outcome.simulated < best.options.plan(best.seed).chaos_ends();
        let (prefers_running, is_running) =
            (self.prefers_running(), best.outcome.starts_from_running_cluster());
        let accepts = |outcome: &Outcome| {
            !prefers_running
                || outcome.starts_from_running_cluster()
                || (!is_running && outcome.events <= events_max)
        };
        let limit = if prefers_running && !is_running { 2 * events_max } else { events_max };
        let (found, events) = self.target.smallest_alike(&some, limit, &accepts, in_chaos, self.jobs);
        if let Some((place, outcome)) = found {
            let (seed, options) = some[place].clone();
            self.found.push(Found { seed, options, outcome });
        }
        let progress = Progress { runs: self.runs, events_before: self.before, events: self.events() };
        self.ended = !(self.go_on)(progress);
        events
    }

    /// Waits for less until it is known that things do not come to rest.
    fn lose_patience(&mut self) {
        let mut patience_ms = self.best().options.cuts.patience_ms.unwrap_or(PATIENCE_MS_MAX);
        while self.target.failure.check == Check::Live && patience_ms > PATIENCE_MS_MIN {
            patience_ms /= 2;
            let mut options = self.best().options.clone();
            options.cuts.patience_ms = Some(patience_ms);
            if !self.try_out(options) {
                break;
            }
        }
    }

    /// Leaves out much at once, with other luck each time. Half of the time it begins with a run from before the smallest one: that may
    /// have lost what an even smaller one needs.
    fn try_luck(&mut self) {
        let random = &mut Stream::numbered(self.best().seed, "shrink", self.runs);
        let mut spent = 0;
        while !self.ended && spent < MISSES_MAX * (self.events() + SET_UP_EVENTS) {
            let events = self.events();
            let mut draw = || {
                let (first, best) = (&self.found[0], self.best());
                if events > SMALL_WORLD_EVENTS && random.chance(SMALL_WORLD_CHANCE) {
                    return less::draw_small(random, first);
                }
                let from = if random.chance(500_000) { best } else { random.pick(&self.found) };
                let mut options = less::draw(random, from, events);
                options.cuts.patience_ms = best.options.cuts.patience_ms;
                (from.seed, options)
            };
            let mut some: Vec<_> = (0..DRAWN * self.jobs).map(|_| draw()).collect();
            if self.prefers_running() {
                let every = if self.best().outcome.starts_from_running_cluster() { 1 } else { 2 };
                some.iter_mut().step_by(every).for_each(|(_, options)| options.cuts.start_up_faults = true);
            }
            spent += self.try_some(some, events);
            if self.events() < events {
                spent = 0;
            }
        }
    }

    /// Keeps a run if it is no larger and fails in the same way; whether it does.
    fn try_out(&mut self, options: Options) -> bool {
        if self.ended || options == self.best().options {
            return false;
        }
        // What takes longer than the smallest run so far is not smaller.
        self.try_some(vec![(self.best().seed, options.clone())], self.events());
        options == self.best().options
    }

    /// Leaves out one thing after the other, with the same luck.
    fn try_in_order(&mut self) {
        self.leave_out_faults();
        self.leave_out_clients();
        self.leave_out_strikes();
        self.shorten();
        self.lose_patience();
    }

    /// Whole kinds of faults.
    fn leave_out_faults(&mut self) {
        let struck: SortedSet<usize> =
            self.best().outcome.decisions.iter().map(|decision| decision.fault).collect();
        let mut all = self.best().options.clone();
        all.without.extend(struck.iter().map(|fault| TABLE[*fault].name.to_owned()));
        if !struck.is_empty() && self.try_out(all) {
            return;
        }
        for fault in struck {
            let mut options = self.best().options.clone();
            options.without.push(TABLE[fault].name.to_owned());
            self.try_out(options);
        }
    }

    fn leave_out_clients(&mut self) {
        let places = self.best().options.plan(self.best().seed).clients_left();
        self.leave_out_some(&places, |options, place| {
            options.cuts.clients.insert(*place);
        });
    }

    fn leave_out_strikes(&mut self) {
        let strikes = self.best().outcome.decisions.iter().map(|decision| (decision.fault, decision.turn));
        let strikes: Vec<(usize, u32)> = strikes.collect();
        self.leave_out_some(&strikes, |options, strike| {
            options.cuts.strikes.insert(*strike);
        });
    }

    /// Halves of them, then quarters, down to each alone.
    fn leave_out_some<T: Clone>(&mut self, things: &[T], leave_out: fn(&mut Options, &T)) {
        let mut left = things.to_vec();
        let mut size = left.len();
        while size > 0 && !left.is_empty() && !self.ended {
            let mut kept = Vec::new();
            for chunk in left.chunks(size) {
                let mut options = self.best().options.clone();
                chunk.iter().for_each(|thing| leave_out(&mut options, thing));
                if !self.try_out(options) {
                    kept.extend_from_slice(chunk);
                }
            }
            left = kept;
            size = if size == 1 { 0 } else { size.div_ceil(2) };
        }
    }

    /// Less time, and fewer records.
    fn shorten(&mut self) {
        let plan = self.best().options.plan(self.best().seed);
        let mut chaos_ms = plan.chaos_ms;
        while chaos_ms > 50 {
            chaos_ms = chaos_ms * 2 / 3;
            let mut options = self.best().options.clone();
            options.cuts.chaos_ms = Some(chaos_ms);
            if !self.try_out(options) {
                break;
            }
        }
        let mut records = u32::try_from(self.best().outcome.records.1).unwrap_or(u32::MAX);
        while records > 1 {
            records /= 2;
            let mut options = self.best().options.clone();
            options.cuts.records = Some(records);
            if !self.try_out(options) {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::flaw::Flaw;

    use super::*;
    use crate::swarm::Size;

    #[test]
    fn a_failing_run_becomes_smaller_and_fails_in_the_same_way() {
        let options = Options { flaw: Some(Flaw::NoDedupeOnRetry), size: Size::One, ..Options::default() };
        let seed = (1..50).find(|seed| run(*seed, &options).failure.is_some()).expect("it is found at once");
        let failure = run(seed, &options).failure.expect("it fails");
        let target = Target { failure, is_explained: true };
        let shrunk = shrink(seed, &options, 2, &mut |progress| progress.runs < 150).expect("it fails");
        assert!(
            target.is_met_by(&shrunk.outcome),
            "{:?} instead of {}",
            shrunk.outcome.failure,
            target.failure
        );
        assert!(shrunk.ratio_tenths() > 20, "{} of {}", shrunk.outcome.events, shrunk.before.0);
        let (again, options, digest) = parse(&token(&shrunk)).expect("a token can be read");
        assert_eq!((shrunk.seed, again, digest), (seed, shrunk.outcome.seed, shrunk.outcome.digest));
        assert_eq!(options, shrunk.options);
        assert_eq!(run(again, &options).digest, digest);
    }

    #[test]
    fn a_run_that_holds_is_not_shrunk() {
        let options = Options { size: Size::One, ..Options::default() };
        assert!(shrink(1, &options, 1, &mut |_| true).is_none());
    }
}
