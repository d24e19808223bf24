//! `klamm scenario`: stories that are told to the simulator.

mod many;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use klamm_core::flaw::Flaw;
use klamm_reports::Again;
use klamm_sim::checkers::Check;
use klamm_sim::faults::{Mix, duration, nanos};
use klamm_sim::run::Outcome as RunOutcome;
use klamm_sim::scenario::{Scenario, Staging, all, compare, find, parse, play_as};
use klamm_sim::trace::{Detail, Trace};
use klamm_sim::travel::travel_as;

use super::sim::exports::Exports;
use super::sim::results::{self, print_trace, trace_text};
use super::sim::strikes::Strikes;
use super::sim::travel::{Look, strike, struck, tell_parting};
use super::sim::{detail, flaw, make_report_directory, save, say_page};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages::run::{Subject, page};
use crate::render::{print_line, print_text};
use crate::text;

/// Changes that are told where a story ends before its time.
const STATES_MAX: usize = 12;

/// `klamm scenario` and what stands behind it.
#[derive(Debug, Args)]
#[command(after_help = "\
A scenario is a text file that describes a cluster, its clients, a sequence of steps and the expected
result. The built-in scenarios are lessons (how a distributed log behaves) and bug reproductions
(a historic bug, injected with --flaw, must be detected). See docs/simulate/scenarios.md.

  klamm scenario list
  klamm scenario show acks-one
  klamm scenario run acks-one --trace
  klamm scenario run acks-one --at 0.62s         the cluster state at that time
  klamm scenario run fsync-and-power --flaw ack-before-fsync
  klamm scenario run my.scenario --seed 7
  klamm scenario run my.scenario --seeds 100 --vary 200ms    100 runs with varied timing

Exit codes of run:
  0  no violation; records may have been lost where the settings allow it
  1  no violation, but the file expects another result
  2  the file cannot be read
  3  a violation was found")]
pub struct ScenarioCommand {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Lists the built-in scenarios
    List,
    /// Prints a scenario
    Show(Show),
    /// Runs a scenario and compares the result with its expectations
    Run(Box<Run>),
}

#[derive(Debug, Args)]
struct Show {
    /// The name of a scenario, or a file
    name: String,
}

#[derive(Debug, Args)]
struct Run {
    /// The name of a scenario, or a file
    name: String,
    /// Random seed for latencies and other unspecified values; the same seed gives the same run
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Inject this bug into the broker (see `klamm bugs`)
    #[arg(long, visible_alias = "bug", value_name = "NAME", value_parser = flaw)]
    flaw: Option<Flaw>,
    /// Print a trace: state changes, or all inputs and effects
    #[arg(long, value_name = "states|all", num_args = 0..=1, require_equals = true, default_missing_value = "states",
          value_parser = detail)]
    trace: Option<Detail>,
    /// Write an HTML report, the scenario, its result and a full trace to this directory
    #[arg(long, value_name = "DIRECTORY")]
    report: Option<PathBuf>,
    /// Run this many seeds, starting at --seed, and summarize the record counts
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..),
          conflicts_with_all = ["trace", "report", "at", "but", "export"])]
    seeds: Option<u64>,
    /// Wait a random time, up to this long, before each step
    #[arg(long, value_name = "TIME", value_parser = time)]
    vary: Option<u64>,
    /// Skip the final audit's power loss of all nodes, and the second read after it
    #[arg(long)]
    no_audit_power_loss: bool,
    #[command(flatten)]
    strikes: Strikes,
    #[command(flatten)]
    exports: Exports,
    #[command(flatten)]
    look: Look,
    /// Omit the step on this line of the file, or one fault injection such as crash.2, and compare both runs
    #[arg(long, visible_alias = "omit", value_name = "LINE|FAULT.INDEX", value_parser = but, help_heading = "Debugging",
          conflicts_with_all = ["at", "trace", "report"])]
    but: Option<But>,
}

/// What is left out.
#[derive(Clone, Copy, Debug)]
enum But {
    Line(usize),
    Strike((usize, u32)),
}

fn but(text: &str) -> Result<But, String> {
    match text.parse() {
        Ok(line) => Ok(But::Line(line)),
        Err(_) if text.contains('.') => strike(text).map(But::Strike),
        Err(_) => Err("expected a line number, or a fault and its index such as crash.2".to_owned()),
    }
}

fn time(text: &str) -> Result<u64, String> {
    nanos(text).ok_or_else(|| "expected a duration, such as 200ms or 1.5s".to_owned())
}

impl ScenarioCommand {
    /// Lists, shows or plays.
    ///
    /// # Errors
    /// A broken promise, an outcome that is not expected, or a file that cannot be read.
    pub fn run(self, context: &Context) -> Outcome {
        match self.command {
            Command::List => {
                list(context);
                Ok(())
            }
            Command::Show(show) => {
                print_text(&load(&show.name)?.text);
                Ok(())
            }
            Command::Run(run) => run.run(context),
        }
    }
}

fn list(context: &Context) {
    let mut scenarios = all();
    if context.is_json() {
        let rows = scenarios.iter().map(|scenario| {
            serde_json::json!({
                "name": scenario.name,
                "area": scenario.area,
                "title": scenario.title,
                "teaches": scenario.teaches,
                "flaws": flaws(scenario),
            })
        });
        return print_line(&serde_json::Value::Array(rows.collect()).to_string());
    }
    // Who looks for the first time wants to learn something.
    scenarios.sort_by_key(|scenario| scenario.area != "lessons");
    let width = scenarios.iter().map(|scenario| scenario.name.len()).max().unwrap_or_default();
    let mut area = String::new();
    for scenario in &scenarios {
        if scenario.area != area {
            print_line(&format!("{}{}", if area.is_empty() { "" } else { "\n" }, scenario.area));
            area.clone_from(&scenario.area);
        }
        print_line(&format!("  {:width$}  {}", scenario.name, scenario.title));
    }
}

/// What a scenario notices.
fn flaws(scenario: &Scenario) -> Vec<&'static str> {
    scenario.expects.flawed.iter().map(|(flaw, _)| flaw.slug()).collect()
}

/// A file if there is one of that path, else the scenario of that name.
fn load(name: &str) -> Result<Scenario, Failure> {
    let path = Path::new(name);
    if !path.is_file() {
        return find(name).map_err(|sentence| {
            Failure::new(Exit::Usage, format!("cannot find {name}"), sentence)
                .next("see `klamm scenario list`, or specify the path of a file")
        });
    }
    let what = || format!("cannot read {name}");
    let text = text::read(path).map_err(|failure| Failure { exit: Exit::Failure, ..failure })?;
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let area = path.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    parse(&stem, &area, &text).map_err(|error| {
        Failure::new(Exit::Usage, what(), format!("{name}:{error}")).next("see docs/simulate/scenarios.md")
    })
}

impl Run {
    fn run(&self, context: &Context) -> Outcome {
        let scenario = load(&self.name)?;
        let staging = self.staging(&scenario)?;
        if let Some(at) = self.look.at() {
            return self.look.show(travel_as(&scenario, self.seed, &staging, at), context);
        }
        if let Some(but) = self.but {
            return self.branch(&scenario, &staging, but, context);
        }
        if let Some(seeds) = self.seeds {
            return many::play_many(&scenario, self.seed, seeds, &staging, context);
        }
        // For people the story is told; it ends with the same digest whether somebody listens or not.
        let listens = (!context.is_json()).then_some(Detail::States);
        let listening = Staging { trace: self.trace.or(listens), ..staging.clone() };
        let mut outcome = play_as(&scenario, self.seed, &listening);
        let compared = compare(&scenario, self.flaw, &outcome);
        if self.trace.is_some() {
            print_trace(&outcome, context);
        } else if let Some(trace) = outcome.trace.take() {
            print_text(&told(&scenario, &trace));
        }
        if !context.is_json() && results::needs_explanation(&outcome) {
            let filming = Staging { trace: Some(Detail::Film), ..staging.clone() };
            results::print_explanation(&play_as(&scenario, self.seed, &filming));
        }
        if let Some(directory) = &self.report {
            self.save(directory, &scenario, &staging, &outcome, &compared)?;
            say_page(directory);
        }
        if !self.exports.is_empty() {
            self.exports.write(&self.line(), |trace, goes_on| {
                play_as(&scenario, self.seed, &Staging { trace, goes_on, ..staging.clone() })
            })?;
        }
        print_outcome(&scenario, &outcome, &compared, context);
        let name = &scenario.name;
        match (&outcome.failure, compared) {
            // Nobody has promised that a story comes true.
            (Some(violation), Err(_)) if violation.check == Check::Script => {
                let why = format!("{}: {}", violation.object, violation.sentence);
                Err(Failure::new(Exit::Failure, format!("{name} deviated from its script"), why)
                    .next("--trace shows what happened instead"))
            }
            (Some(violation), _) => {
                // The output above has the whole sentence.
                let why = format!("{} at {}: {}", violation.code(), violation.time, violation.object);
                Err(Failure::new(Exit::Violation, format!("{name} found a violation"), why))
            }
            (None, Err(sentence)) => {
                Err(Failure::new(Exit::Failure, format!("{name} did not have the expected result"), sentence))
            }
            (None, Ok(())) => Ok(()),
        }
    }

    /// How it is played.
    fn staging(&self, scenario: &Scenario) -> Result<Staging, Failure> {
        let wanted = self.strikes.wanted();
        let unfit =
            wanted.iter().find_map(|wanted| wanted.fits(scenario.machine_count(), Mix::Promise).err());
        if let Some(why) = unfit {
            return Err(Failure::new(Exit::Usage, "a fault cannot be injected in this scenario", why));
        }
        let vary = self.vary.unwrap_or(0);
        let skips_audit_power_loss = self.no_audit_power_loss;
        Ok(Staging { flaw: self.flaw, vary, wanted, skips_audit_power_loss, ..Staging::default() })
    }

    /// Plays it with and without something.
    fn branch(&self, scenario: &Scenario, staging: &Staging, but: But, context: &Context) -> Outcome {
        let mut staging = Staging { trace: Some(Detail::All), ..staging.clone() };
        let before = play_as(scenario, self.seed, &staging);
        let (time, text) = match but {
            But::Strike(strike) => {
                let struck = struck(&before, strike)?;
                staging.strikes_out.insert(strike);
                (struck.time, struck.text.clone())
            }
            But::Line(line) => {
                let step = scenario.step(line).ok_or_else(|| {
                    let what = format!("there is no step on line {line} of {}", scenario.name);
                    Failure::new(Exit::Usage, what, "only script steps can be omitted")
                        .next(format!("klamm scenario show {} | cat -n", self.name))
                })?;
                staging.steps_out.insert(line);
                let told = format!("-- {step}");
                let mut lines = before.trace.iter().flat_map(Trace::lines);
                let time = lines.find(|line| line.text == told).map_or(before.simulated, |line| line.time);
                (time, step.to_owned())
            }
        };
        tell_parting((time, &text), &before, &play_as(scenario, self.seed, &staging), context);
        Ok(())
    }

    /// The line that plays it again.
    fn line(&self) -> String {
        let flaw = self.flaw.map(|flaw| format!(" --flaw {}", flaw.slug())).unwrap_or_default();
        let vary = self.vary.map(|vary| format!(" --vary {}", duration(vary))).unwrap_or_default();
        let strikes: String =
            self.strikes.wanted().iter().map(|wanted| format!(" --strike '{wanted}'")).collect();
        let audit = if self.no_audit_power_loss { " --no-audit-power-loss" } else { "" };
        format!("klamm scenario run {} --seed {}{flaw}{vary}{strikes}{audit}", self.name, self.seed)
    }

    fn save(
        &self,
        directory: &Path,
        scenario: &Scenario,
        staging: &Staging,
        outcome: &RunOutcome,
        compared: &Result<(), String>,
    ) -> Outcome {
        make_report_directory(directory)?;
        save(&directory.join(format!("{}.scenario", scenario.name)), &scenario.text)?;
        save(&directory.join("outcome.txt"), &format!("{}\n", sentence(scenario, outcome, compared)))?;
        let in_detail =
            |detail| play_as(scenario, self.seed, &Staging { trace: Some(detail), ..staging.clone() });
        let (detailed, filmed) = (in_detail(Detail::All), in_detail(Detail::Film));
        save(&directory.join("index.html"), &page(self.subject(scenario), &filmed))?;
        for (name, outcome) in [("states.trace", filmed), ("all.trace", detailed)] {
            save(&directory.join(name), &trace_text(&outcome))?;
        }
        Ok(())
    }

    /// What the page says beside the run.
    fn subject(&self, scenario: &Scenario) -> Subject {
        let line = self.line();
        Subject {
            name: format!("Scenario {}, seed {}", scenario.name, self.seed),
            lead: Some(format!("{}\n\n{}", scenario.title, indented(&scenario.teaches))),
            again: vec![Again { purpose: "Repeat the run".to_owned(), line }],
            notes: vec![("Scenario file".to_owned(), scenario.text.clone())],
        }
    }
}

/// What stands above the records of a story.
const RECORDS: &str = "Records:";

/// The lesson, each step with its time, and what became of the records; where a step did not come true, what happened before.
fn told(scenario: &Scenario, trace: &Trace) -> String {
    let mut text = format!("{}\n\n{}\n\n", scenario.title, indented(&scenario.teaches));
    let mut since: Vec<String> = Vec::new();
    for line in trace.lines() {
        let seconds = line.time.0 as f64 / 1e9;
        match (line.node, line.text.split_once(' ')) {
            (None, Some(("--", step))) => {
                since.clear();
                let _ = writeln!(text, "{seconds:>9.3} s  {step}");
            }
            (None, Some(("==", record))) => {
                if !text.contains(RECORDS) {
                    let _ = writeln!(text, "\n  {RECORDS}");
                }
                let _ = writeln!(text, "    {record}");
            }
            (None, Some(("!!", verdict))) => {
                let last = since.len().saturating_sub(STATES_MAX);
                since[last..].iter().for_each(|state| text.push_str(state));
                let _ = writeln!(text, "{seconds:>9.3} s  {verdict}");
            }
            (node, _) => {
                let node = node.map_or(String::new(), |node| format!("n{node} "));
                let partition =
                    line.state.as_ref().map_or(String::new(), |state| format!("{} ", state.partition));
                since.push(format!("{seconds:>9.3} s      {node}{partition}{}\n", line.text));
            }
        }
    }
    text.push('\n');
    text
}

/// Lines of at most 96 characters, two spaces in.
fn indented(text: &str) -> String {
    let mut lines = vec![String::from(" ")];
    for word in text.split_whitespace() {
        if lines.last().is_some_and(|line| line.len() + word.len() > 96) {
            lines.push(String::from(" "));
        }
        let line = lines.last_mut().expect("there is a first one");
        line.push(' ');
        line.push_str(word);
    }
    lines.join("\n")
}

fn sentence(scenario: &Scenario, outcome: &RunOutcome, compared: &Result<(), String>) -> String {
    let verdict = match &outcome.failure {
        Some(violation) if violation.check != Check::Script => format!("violation {}", violation.code()),
        _ => results::verdict(outcome).to_owned(),
    };
    let expected = match compared {
        Ok(()) => "as expected".to_owned(),
        Err(sentence) => format!("not as expected: {sentence}"),
    };
    format!("{}, seed {}: {verdict} ({expected}); {}", scenario.name, outcome.seed, results::figures(outcome))
}

fn print_outcome(
    scenario: &Scenario,
    outcome: &RunOutcome,
    compared: &Result<(), String>,
    context: &Context,
) {
    if !context.is_json() {
        return print_line(&sentence(scenario, outcome, compared));
    }
    let row = many::row(scenario, outcome, compared.is_ok());
    print_line(&row.to_string());
}
