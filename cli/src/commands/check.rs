//! `klamm check`: every order of events in tiny worlds of real nodes.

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

use super::sim::flaw;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{counted, print_line};

/// `klamm check` and its options.
#[derive(Debug, Args)]
#[command(after_help = "\
A model is a tiny cluster of real nodes, and all that can happen to it: every order in which
messages arrive, nodes wait in vain, connections break and machines lose their power is tried.
docs/simulate/verification.md says what the models see, and what they cannot see.

  klamm check                                    the models, with a sentence each
  klamm check quorum
  klamm check quorum --flaw vote-not-durable     a historic mistake, and the shortest way to see it
  klamm check quorum --serve                     walk through the states in a browser
  klamm check producer --flaw no-dedupe-on-retry --scenario found.scenario
  klamm scenario run found.scenario --flaw no-dedupe-on-retry

Exit codes:
  0  nothing that must not be was found
  1  something that has to be possible was not reached: the model proves nothing
  3  a violation was found")]
pub struct Check {
    /// The model; without one, they are listed
    name: Option<String>,
    /// Paths have so many steps at most; all that there are if not given, or a dozen where they do not end
    #[arg(long, value_name = "STEPS")]
    depth: Option<usize>,
    /// A deliberate mistake in the nodes, by its name
    #[arg(long, value_name = "SLUG", value_parser = flaw)]
    flaw: Option<Flaw>,
    /// Writes the path to the violation as a scenario of the simulator, for models with a client
    #[arg(long, value_name = "FILE", requires = "flaw", conflicts_with = "serve")]
    scenario: Option<PathBuf>,
    /// With more than one, the path to a violation may not be the shortest
    #[arg(long, default_value_t = 1, value_name = "COUNT")]
    threads: usize,
    /// Opens the explorer of stateright at this address instead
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
            let why = format!("there is no such model; there are {}", known.join(", "));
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
        print_line(&format!("{}: http://{address} (Ctrl-C ends it)", subject.name));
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
            bar.set_message(format!(
                "{} states, {rate:.0}/s, paths of {} steps",
                progress.states, progress.depth
            ));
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
                return Err(Failure::new(Exit::Failure, NO_SCENARIO, "the model does not find the mistake"));
            }
            if found.unreached.is_empty() {
                return Ok(());
            }
            let why = format!("never reached: {}", found.unreached.join(", "));
            let failure = Failure::new(Exit::Failure, format!("{} proves nothing", subject.name), why);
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
            "the same as a scenario: klamm scenario run {} --flaw {}",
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
        print_line(&format!("not true: {property}. It comes to that in {}:\n", counted(path.len(), "step")));
        print_path(path);
        print_line("");
    }
    let progress = found.progress;
    let extent = if found.is_complete { "all there are" } else { "not all there are" };
    print_line(&format!(
        "{}: {} states ({extent}), {} steps tried, paths of up to {}, in {seconds:.1} s ({:.0} states/s)",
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
        json!({ "property": violation.property, "sentence": violation.sentence, "path": path })
    });
    json!({
        "model": subject.name,
        "states": found.progress.states,
        "steps": found.progress.steps,
        "depth": found.progress.depth,
        "complete": found.is_complete,
        "seconds": seconds,
        "unreached": found.unreached,
        "violation": violation,
    })
}
