//! A search that is guided by what somebody names: runs that come near to it are varied, again and again.
//!
//! A run is varied in two ways. Either it gets other luck: the same machines, clients and faults, and everything else drawn anew. Or it stays
//! what it is up to a moment that was wanted, and right behind it a fault strikes that did not before. Both are drawn from the first seed
//! and done in rounds, so that the same search finds the same whatever the number of threads is.

use std::sync::Mutex;

use crate::campaign::on_threads;
use crate::clock::Time;
use crate::faults::{Mix, TABLE, Wanted, When};
use crate::near::Goal;
use crate::random::Stream;
use crate::run::{Options, Outcome, run};

/// Runs that are drawn before anything is learned from them.
const ROUND: usize = 16;
/// Runs that are varied, at most.
const POOL: usize = 64;
/// In so many of a million runs a seed is new.
const NEW_CHANCE: u32 = 300_000;
/// A run gets no more faults than this.
const STRIKES_MAX: usize = 4;
/// Behind a moment a fault strikes within so many nanoseconds.
const BEHIND: (u64, u64) = (1_000, 20_000_000);

/// A search.
#[derive(Clone, Debug)]
pub struct SearchOptions {
    /// What to come near to.
    pub goal: Goal,
    /// The first seed.
    pub first_seed: u64,
    /// It ends after so many runs.
    pub runs: u64,
    /// Threads.
    pub jobs: usize,
    /// How runs are done.
    pub run: Options,
}

/// A run that was done.
#[derive(Clone, Debug)]
pub struct Tried {
    /// Its seed.
    pub seed: u64,
    /// How it was done.
    pub options: Options,
    /// What came of it.
    pub outcome: Outcome,
}

/// How many runs there were, and how many of them came to the goal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// All.
    pub runs: u64,
    /// Those that came there.
    pub near: u64,
}

/// What a search has come to.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// Of new seeds.
    pub new: Share,
    /// Of varied runs.
    pub varied: Share,
    /// The first run that broke a promise.
    pub failure: Option<Tried>,
}

impl Findings {
    /// How many runs there were.
    pub fn runs(&self) -> u64 {
        self.new.runs + self.varied.runs
    }
}

struct Search<'a> {
    options: &'a SearchOptions,
    pool: Vec<Tried>,
    next_seed: u64,
}

/// Searches until a promise is broken or there were enough runs. `go_on` is told how far it is.
pub fn search(options: &SearchOptions, go_on: &mut dyn FnMut(&Findings) -> bool) -> Findings {
    let mut search = Search { options, pool: Vec::new(), next_seed: options.first_seed };
    let random = &mut Stream::new(options.first_seed, "search");
    let mut findings = Findings::default();
    while findings.runs() < options.runs && findings.failure.is_none() && go_on(&findings) {
        let left = usize::try_from(options.runs - findings.runs()).unwrap_or(ROUND).min(ROUND);
        let round: Vec<(bool, u64, Options)> = (0..left).map(|_| search.draw(random)).collect();
        for ((is_new, seed, options), outcome) in round.iter().zip(run_all(&round, options.jobs)) {
            let share = if *is_new { &mut findings.new } else { &mut findings.varied };
            let is_near = !outcome.near.is_empty();
            share.runs += 1;
            share.near += u64::from(is_near);
            let tried = Tried { seed: *seed, options: options.clone(), outcome };
            if tried.outcome.failure.is_some() {
                findings.failure.get_or_insert(tried);
            } else if is_near {
                search.keep(random, tried);
            }
        }
    }
    findings
}

fn run_all(round: &[(bool, u64, Options)], jobs: usize) -> Vec<Outcome> {
    let next = Mutex::new(0..round.len());
    let outcomes = Mutex::new(vec![None; round.len()]);
    on_threads(jobs, &|| {
        loop {
            let place = next.lock().expect("no thread panics with it").next();
            let Some(place) = place else { break };
            let (_, seed, options) = &round[place];
            let outcome = run(*seed, options);
            outcomes.lock().expect("no thread panics with it")[place] = Some(outcome);
        }
    });
    let outcomes = outcomes.into_inner().expect("no thread panics with it");
    outcomes.into_iter().map(|outcome| outcome.expect("all were run")).collect()
}

impl Search<'_> {
    fn draw(&mut self, random: &mut Stream) -> (bool, u64, Options) {
        let fresh = Options { near: Some(self.options.goal), ..self.options.run.clone() };
        if self.pool.is_empty() || random.chance(NEW_CHANCE) {
            self.next_seed = self.next_seed.wrapping_add(1);
            return (true, self.next_seed.wrapping_sub(1), fresh);
        }
        let from = random.pick(&self.pool);
        let mut options = from.options.clone();
        let strike = if random.chance(500_000) { strike_behind(random, from) } else { None };
        match strike.filter(|_| options.wanted.len() < fresh.wanted.len() + STRIKES_MAX) {
            Some(strike) => options.wanted.push(strike),
            None => {
                options.wanted = fresh.wanted;
                options.cuts.luck = Some(random.below(1 << 32));
            }
        }
        (false, from.seed, options)
    }

    fn keep(&mut self, random: &mut Stream, tried: Tried) {
        if self.pool.len() < POOL {
            self.pool.push(tried);
        } else {
            let place = random.index(POOL);
            self.pool[place] = tried;
        }
    }
}

/// A fault right behind one of the moments that a run has come near.
fn strike_behind(random: &mut Stream, run: &Tried) -> Option<Wanted> {
    let plan = run.options.plan(run.seed);
    let in_chaos: Vec<Time> =
        run.outcome.near.iter().copied().filter(|moment| *moment < plan.chaos_ends()).collect();
    if in_chaos.is_empty() {
        return None;
    }
    let at = random.pick(&in_chaos).after_nanos(random.scaled(BEHIND.0, BEHIND.1));
    let is_out = |fault: usize| run.options.without.iter().any(|name| *name == TABLE[fault].name);
    let wanted = |fault| Wanted { fault, is_more: true, when: When::At(vec![at]) };
    // Asking for corruption would draw another cluster.
    let is_harmless = |fault: usize| {
        TABLE[fault].mix == Mix::Promise && TABLE[fault].name != crate::faults::CORRUPT_BATCHES
    };
    let all = (0..TABLE.len()).filter(|fault| is_harmless(*fault) && !is_out(*fault)).map(wanted);
    let fitting: Vec<Wanted> =
        all.filter(|wanted| wanted.fits(plan.machines.len(), plan.mix).is_ok()).collect();
    if fitting.is_empty() { None } else { Some(random.pick(&fitting).clone()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coverage::Point;
    use crate::swarm::Size;

    /// Goal: what is near to something rare is met more often when runs that were there are varied; and a search is what its options
    /// say, on one thread or two.
    #[test]
    fn varied_runs_come_near_more_often_than_new_ones() {
        let run = Options { size: Size::Small, ..Options::default() };
        let goal = Goal::Point(Point::TornTail);
        let options = SearchOptions { goal, first_seed: 1, runs: 320, jobs: 2, run };
        let findings = search(&options, &mut |_| true);
        let Findings { new, varied, failure } = &findings;
        assert!(failure.is_none(), "{failure:?}");
        assert!(varied.near * new.runs > 2 * new.near * varied.runs, "{findings:?}");
        let again = search(&SearchOptions { jobs: 1, runs: 64, ..options.clone() }, &mut |_| true);
        let same = search(&SearchOptions { runs: 64, ..options }, &mut |_| true);
        assert_eq!((again.new, again.varied), (same.new, same.varied));
    }
}
