//! `klamm sim search`: runs that come near to something, varied until one breaks a promise.

use clap::Args;
use klamm_core::flaw::Flaw;
use klamm_sim::coverage::Point;
use klamm_sim::near::Goal;
use klamm_sim::search::{Findings, SearchOptions, Share, search};
use klamm_sim::shrink::token_of;
use std::sync::atomic::Ordering;

use super::{HowToRun, interruption, jobs};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_json, print_line, progress_bar};

/// `klamm sim search`.
#[derive(Debug, Args)]
#[command(after_help = "\
Runs that reach the target are varied in two ways: with other random choices, or with a fault injected
right after the target. An unknown name lists all events. The name of a bug (see klamm bugs) targets
the code location where that bug would take effect.

Exit codes: 0 without a violation, 3 with one.")]
pub(super) struct SearchCommand {
    /// The target: an event, or the name of a bug
    #[arg(long, visible_alias = "target", value_name = "EVENT", value_parser = goal)]
    near: Goal,
    /// Maximum number of runs
    #[arg(long, default_value_t = 1_000)]
    runs: u64,
    /// The first seed; the same seed gives the same search
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
    /// Number of threads [default: all cores]
    #[arg(long)]
    jobs: Option<usize>,
    #[command(flatten)]
    how: HowToRun,
}

fn goal(name: &str) -> Result<Goal, String> {
    Goal::find(name).ok_or_else(|| {
        let events: Vec<&str> = Point::ALL.iter().map(|point| point.slug()).collect();
        let flaws: Vec<&str> = Flaw::ALL.iter().map(|flaw| flaw.slug()).collect();
        format!("unknown event; the events are {}; the bugs are {}", events.join(", "), flaws.join(", "))
    })
}

impl SearchCommand {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        self.how.check()?;
        let options = SearchOptions {
            goal: self.near,
            first_seed: self.first_seed,
            runs: self.runs,
            jobs: jobs(self.jobs),
            run: self.how.options(None),
        };
        let interrupted = interruption();
        let bar = progress_bar(context, Some(self.runs), "{bar:30} {pos}/{len} runs  {msg}  {eta} to go");
        let findings = search(&options, &mut |findings| {
            bar.set_position(findings.runs());
            bar.set_message(format!("{} reached the target", findings.new.near + findings.varied.near));
            !interrupted.load(Ordering::Relaxed)
        });
        bar.finish_and_clear();
        self.print(&findings, context);
        match &findings.failure {
            Some(tried) => {
                let violation = tried.outcome.failure.as_ref().expect("only such a run ends a search");
                Err(Failure::new(Exit::Violation, "the search found a violation", violation))
            }
            None if findings.runs() < self.runs => {
                let why = format!("{} runs were completed", findings.runs());
                Err(Failure::new(Exit::Interrupted, "the search was interrupted", why))
            }
            None => Ok(()),
        }
    }

    fn print(&self, findings: &Findings, context: &Context) {
        let Findings { new, varied, failure } = findings;
        let again = failure.as_ref().map(|tried| token_of(&tried.options, &tried.outcome));
        let violation = failure.as_ref().and_then(|tried| tried.outcome.failure.as_ref());
        if context.is_json() {
            let share = |share: &Share| serde_json::json!({ "runs": share.runs, "near": share.near });
            return print_json(&serde_json::json!({
                "near": self.near.slug(),
                "holds": failure.is_none(),
                "new": share(new),
                "varied": share(varied),
                "failure": violation.map(ToString::to_string),
                "token": again,
                "commit": crate::COMMIT,
            }));
        }
        print_line(&format!(
            "{}: reached by {} of {} new seeds and by {} of {} varied runs",
            self.near.slug(),
            new.near,
            new.runs,
            varied.near,
            varied.runs
        ));
        if let Some(token) = again {
            print_line(&format!("  reproduce: klamm sim replay '{token}'"));
        }
    }
}
