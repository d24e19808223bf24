//! What a smaller run has to show, and which of some runs do.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::SET_UP_EVENTS;
use super::same::{is_alike, is_said_alike};
use crate::campaign::on_threads;
use crate::checkers::Violation;
use crate::run::{Options, Outcome, run};

/// How the run failed that is made smaller.
pub(super) struct Target {
    pub(super) failure: Violation,
    /// It is done with a deliberate mistake, and without that it holds. So whatever else it says, it is because of that.
    pub(super) is_explained: bool,
}

impl Target {
    /// Runs some on so many threads, only as long as the chaos lasts if they have to fail `in_chaos`. Returns the place of the smallest
    /// that is accepted and fails in the same way within so many events and what comes of it, and how many events all had together.
    pub(super) fn smallest_alike(
        &self,
        some: &[(u64, Options)],
        events_max: u64,
        accepts: &(dyn Fn(&Outcome) -> bool + Sync),
        in_chaos: bool,
        jobs: usize,
    ) -> (Option<(usize, Outcome)>, u64) {
        let next = AtomicUsize::new(0);
        let ended = Mutex::new((Vec::new(), 0));
        on_threads(jobs.min(some.len()), &|| {
            while let place = next.fetch_add(1, Ordering::Relaxed)
                && let Some((seed, options)) = some.get(place)
            {
                let until = in_chaos.then(|| options.plan(*seed).chaos_ends());
                let limited = Options { events_max: Some(events_max), until, ..options.clone() };
                let outcome = run(*seed, &limited);
                let events = outcome.events;
                let found = events <= events_max
                    && accepts(&outcome)
                    && self.is_met_by(&outcome)
                    && self.is_shown(*seed, options);
                let mut ended = ended.lock().expect("no thread panics while it holds the results");
                ended.0.extend(found.then_some((place, outcome)));
                ended.1 += events + SET_UP_EVENTS;
            }
        });
        let (found, spent) = ended.into_inner().expect("no thread panics while it holds the results");
        (found.into_iter().min_by_key(|(place, outcome)| (outcome.events, *place)), spent)
    }

    /// Whether a run fails in the same way.
    pub(super) fn is_met_by(&self, outcome: &Outcome) -> bool {
        outcome.failure.as_ref().is_some_and(|failure| {
            is_alike(failure, &self.failure) && (self.is_explained || is_said_alike(failure, &self.failure))
        })
    }

    /// Whether a failure says what it seems to. A run without the flaw that it is done with keeps every promise. And what does not
    /// come to rest in haste does not do so, either, if it has all the time there is.
    fn is_shown(&self, seed: u64, options: &Options) -> bool {
        let holds = |options: &Options| run(seed, options).failure.is_none();
        let mut patient = options.clone();
        patient.cuts.patience_ms = None;
        (options.bug().is_none() || holds(&options.without_bug()))
            && (patient == *options || self.is_met_by(&run(seed, &patient)))
    }
}
