//! `klamm check`: every order of events in tiny worlds of real nodes.

mod json_names;

use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use klamm_check::{
    Line, Outcome as Found, Settings, Subject, Violation, all, can_be_told, check, find, serve, tell,
};
use klamm_core::flaw::Flaw;
use serde_json::json;

use self::json_names::json_name;
use super::sim::flaw;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{counted, print_line};

/// `klamm check` and its options.
#[derive(Debug, Args)]
#[command(after_help = "\
A model is a very small cluster of real nodes. The checker explores every order of its events:
message deliveries, timeouts, broken connections and power losses.
docs/simulate/verification.md describes the models and their limits.

  klamm check                                    list the models
  klamm check quorum
  klamm check quorum --flaw vote-not-durable     inject a bug and print the shortest counterexample
  klamm check quorum --serve                     explore the states in a browser
  klamm check producer --flaw no-dedupe-on-retry --scenario found.scenario
  klamm scenario run found.scenario --flaw no-dedupe-on-retry

Exit codes:
  0  no violation was found
  1  a required state was not reached, so the result is inconclusive
  3  a violation was found")]
pub struct Check {
    /// The model to check; omit it to list the models
    name: Option<String>,
    /// Maximum number of steps in a path [default: no limit, or the model's own limit if it has infinite paths]
    #[arg(long, value_name = "STEPS")]
    depth: Option<usize>,
    /// Inject this bug into the nodes (see `klamm bugs`)
    #[arg(long, visible_alias = "bug", value_name = "NAME", value_parser = flaw)]
    flaw: Option<Flaw>,
    /// Write the counterexample as a simulator scenario; only for models with a client
    #[arg(long, value_name = "FILE", requires = "flaw", conflicts_with = "serve")]
    scenario: Option<PathBuf>,
    /// Number of threads; with more than one, the counterexample may not be the shortest
    #[arg(long, default_value_t = 1, value_name = "COUNT")]
    threads: usize,
    /// Serve the stateright state explorer at this address instead of checking
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:3000")]
    serve: Option<SocketAddr>,
}

impl Check {
    /// Searches a model.
    ///
    /// # Errors
    /// A violation, or a model that proves nothing.
    pub fn run(self, context: &Context) -> Outcome {
        let Some(name) = &self.name else {
            list(context);
            return Ok(());
        };
        let subject = find(name).ok_or_else(|| {
            let known: Vec<&str> = all().iter().map(|subject| subject.name).collect();
            let why = format!("unknown model; expected one of {}", known.join(", "));
            Failure::new(Exit::Usage, format!("cannot check {name}"), why)
        })?;
        if self.scenario.is_some() {
            can_be_told(subject).map_err(|why| Failure::new(Exit::Usage, NO_SCENARIO, why))?;
        }
        match self.serve {
            Some(address) => self.explore(subject, address),
            None => self.search(subject, context),
        }
    }

    fn explore(&self, subject: &Subject, address: SocketAddr) -> Outcome {
        // Tried first: the explorer has no words for an address that is taken.
        TcpListener::bind(address).map_err(|error| {
            Failure::new(Exit::Failure, format!("cannot listen on {address}"), error)
                .next("choose another address with --serve")
        })?;
        print_line(&format!("{}: http://{address} (press Ctrl-C to stop)", subject.name));
        serve(subject, self.flaw, address);
        Ok(())
    }

    fn search(&self, subject: &Subject, context: &Context) -> Outcome {
        let started = Instant::now();
        let bar = if context.is_json() { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
        bar.set_style(ProgressStyle::with_template("{spinner} {msg}").expect("a template"));
        let depth = self.depth.or(subject.bound);
        let settings = Settings { flaw: self.flaw, depth, threads: self.threads.max(1) };
        let found = check(subject, settings, |progress| {
            let rate = progress.states as f64 / started.elapsed().as_secs_f64().max(0.001);
            bar.set_message(format!("{} states, {rate:.0}/s, depth {}", progress.states, progress.depth));
            bar.tick();
        });
        bar.finish_and_clear();
        let seconds = started.elapsed().as_secs_f64();
        if context.is_json() {
            print_line(&in_json(subject, &found, seconds).to_string());
        } else {
            print(subject, &found, seconds);
        }
        let Some(violation) = found.violation else {
            if self.scenario.is_some() {
                return Err(Failure::new(Exit::Failure, NO_SCENARIO, "the model does not detect this bug"));
            }
            if found.unreached.is_empty() {
                return Ok(());
            }
            let why = format!("never reached: {}", found.unreached.join(", "));
            let failure =
                Failure::new(Exit::Failure, format!("the check of {} is inconclusive", subject.name), why);
            return Err(if self.depth.is_some() {
                failure.next("allow more steps with --depth")
            } else {
                failure
            });
        };
        if let (Some(path), Some(flaw)) = (&self.scenario, self.flaw) {
            write_scenario(path, subject, flaw, &violation, context)?;
        }
        Err(Failure::new(Exit::Violation, format!("{} found a violation", subject.name), violation.sentence))
    }
}

const NO_SCENARIO: &str = "cannot write a scenario";

/// Writes a scenario that was tried: it holds on the broker as it is, and notices the mistake.
fn write_scenario(
    path: &Path,
    subject: &Subject,
    flaw: Flaw,
    found: &Violation,
    context: &Context,
) -> Outcome {
    let text = tell(subject, flaw, found).map_err(|why| Failure::new(Exit::Failure, NO_SCENARIO, why))?;
    fs::write(path, text)
        .map_err(|error| Failure::new(Exit::Failure, format!("cannot write {}", path.display()), error))?;
    if !context.is_json() {
        print_line(&format!(
            "to replay the scenario: klamm scenario run {} --flaw {}",
            path.display(),
            flaw.slug()
        ));
    }
    Ok(())
}

fn list(context: &Context) {
    if context.is_json() {
        let flaws = |subject: &Subject| subject.finds.iter().map(|flaw| flaw.slug()).collect::<Vec<_>>();
        let row = |subject: &Subject| {
            let Subject { name, about, beyond, .. } = subject;
            json!({ "name": name, "about": about, "finds": flaws(subject), "cannot_see": beyond })
        };
        return print_line(&serde_json::Value::Array(all().iter().map(row).collect()).to_string());
    }
    let width = all().iter().map(|subject| subject.name.len()).max().unwrap_or_default();
    for subject in all() {
        print_line(&format!("{:width$}  {}", subject.name, subject.about));
    }
}

fn print(subject: &Subject, found: &Found, seconds: f64) {
    if let Some(Violation { property, path, .. }) = &found.violation {
        print_line(&format!(
            "Invariant violated: {property}. Counterexample in {}:\n",
            counted(path.len(), "step")
        ));
        print_path(path);
        print_line("");
    }
    let progress = found.progress;
    let extent = if found.is_complete { "exhaustive" } else { "not exhaustive" };
    print_line(&format!(
        "{}: {} states ({extent}), {} transitions, maximum depth {}, in {seconds:.1} s ({:.0} states/s)",
        subject.name,
        progress.states,
        progress.steps,
        progress.depth,
        progress.states as f64 / seconds.max(0.001),
    ));
}

/// One line per step: where, what, and what becomes of it.
fn print_path(path: &[Line]) {
    let width =
        |part: fn(&Line) -> &String| path.iter().map(|line| part(line).chars().count()).max().unwrap_or(0);
    let (place, what) = (width(|line| &line.place), width(|line| &line.what));
    let digits = path.len().to_string().len();
    for (number, line) in (1..).zip(path) {
        let text = format!("{number:digits$}  {:place$}  {:what$}  {}", line.place, line.what, line.outcome);
        print_line(text.trim_end());
    }
}

fn in_json(subject: &Subject, found: &Found, seconds: f64) -> serde_json::Value {
    let line = |line: &Line| json!({ "place": line.place, "what": line.what, "outcome": line.outcome });
    let violation = found.violation.as_ref().map(|violation| {
        let path: Vec<_> = violation.path.iter().map(line).collect();
        json!({ "property": json_name(violation.property), "sentence": violation.sentence, "path": path })
    });
    json!({
        "model": subject.name,
        "states": found.progress.states,
        "steps": found.progress.steps,
        "depth": found.progress.depth,
        "complete": found.is_complete,
        "seconds": seconds,
        "unreached": found.unreached.iter().copied().map(json_name).collect::<Vec<_>>(),
        "violation": violation,
    })
}
