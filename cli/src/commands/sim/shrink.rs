//! `klamm sim shrink`: the smallest run that fails like a given one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use klamm_sim::run::Options;
use klamm_sim::shrink::{Progress, Shrunk, shrink, token};

use super::{HowToRun, interruption, jobs};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_line, progress_bar};

/// `klamm sim shrink`.
#[derive(Debug, Args)]
#[command(after_help = "\
Shrinking removes machines, topics, clients, kinds of faults, records and time: first many at once,
with different random choices, then one at a time. A removal is kept if the same check still fails
in the same way. Replay the printed token with klamm sim replay TOKEN. The exit code is 3 if the
run fails, as for klamm sim run, and 0 if there is nothing to shrink.")]
pub(super) struct ShrinkCommand {
    /// The seed of a failing run
    #[arg(long)]
    seed: u64,
    #[command(flatten)]
    how: HowToRun,
    /// Time limit in seconds; at the limit, or after Ctrl-C, the smallest run so far is printed
    #[arg(long, default_value_t = 60, value_name = "SECONDS")]
    budget: u64,
    /// Number of threads [default: all cores]
    #[arg(long)]
    jobs: Option<usize>,
}

impl ShrinkCommand {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        self.how.check()?;
        let budget = Budget { seconds: self.budget, jobs: jobs(self.jobs), interrupted: &interruption() };
        let shrunk = shrink_within(self.seed, &self.how.options(None), &budget, context);
        let Some((shrunk, seconds)) = shrunk else {
            print_line(&format!("seed {}: no violation; there is nothing to shrink", self.seed));
            return Ok(());
        };
        print_shrunk(&shrunk, seconds, context);
        let violation = shrunk.outcome.failure.as_ref().expect("only what fails is shrunk");
        Err(Failure::new(Exit::Violation, format!("seed {} found a violation", self.seed), violation))
    }
}

/// When a shrinking ends with the smallest run so far, and how many cores it may have.
pub(super) struct Budget<'a> {
    pub(super) seconds: u64,
    /// Threads.
    pub(super) jobs: usize,
    pub(super) interrupted: &'a AtomicBool,
}

/// Shrinks a run, with progress; `None` if it does not fail. Also says how many seconds it took.
pub(super) fn shrink_within(
    seed: u64,
    options: &Options,
    budget: &Budget<'_>,
    context: &Context,
) -> Option<(Shrunk, f64)> {
    let started = Instant::now();
    let bar = progress_bar(context, None, "{spinner} shrinking: {msg}");
    let mut go_on = |progress: Progress| {
        let Progress { runs, events, events_before } = progress;
        bar.set_message(format!("{events} of {events_before} events after {runs} runs"));
        bar.tick();
        started.elapsed() < Duration::from_secs(budget.seconds) && !budget.interrupted.load(Ordering::Relaxed)
    };
    let shrunk = shrink(seed, options, budget.jobs, &mut go_on);
    bar.finish_and_clear();
    shrunk.map(|shrunk| (shrunk, started.elapsed().as_secs_f64()))
}

/// What a shrinking has come to, and the line that runs the result again.
pub(super) fn print_shrunk(shrunk: &Shrunk, seconds: f64, context: &Context) {
    let Shrunk { seed, outcome, before, runs, strikes_before, .. } = shrunk;
    let (events_before, events) = (before.0 - shrunk.start_up_before, outcome.events_after_start_up());
    let token = token(shrunk);
    let failure = outcome.failure.as_ref().map(ToString::to_string).unwrap_or_default();
    if context.is_json() {
        let row = serde_json::json!({
            "seed": seed,
            "events_before": before.0,
            "events": outcome.events,
            "simulated_ms_before": before.1,
            "simulated_ms": outcome.simulated.as_ms(),
            "strikes_before": strikes_before,
            "strikes": outcome.decisions.len(),
            "runs": runs,
            "seconds": seconds,
            "failure": failure,
            "token": token,
            "start_up_events_before": shrunk.start_up_before,
            "start_up_events": outcome.start_up.1,
            "records": outcome.counts.json(),
            "commit": crate::COMMIT,
        });
        return print_line(&row.to_string());
    }
    print_line(&format!(
        "seed {seed} shrunk to {events} of {events_before} events after start-up, {} of {} ms simulated, {} of {strikes_before} faults, in {runs} runs and {seconds:.1} s",
        outcome.simulated.as_ms(),
        before.1,
        outcome.decisions.len(),
    ));
    print_line(&format!("  {failure}\n  {}", super::results::counts(outcome)));
    print_line(&format!("  reproduce: klamm sim replay {token}"));
}
