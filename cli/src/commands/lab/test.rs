//! `klamm lab test`: one program, many seeds, the first failure made small.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use klamm_labs::campaign::{Campaign, Verdict};
use klamm_labs::grade::trace;
use klamm_labs::message::shown;
use klamm_labs::network::Kind;
use klamm_labs::picture;
use klamm_labs::plan::Choice;
use klamm_labs::program::{Limits, Recipe, sweep};
use klamm_labs::run::{Broken, Run};
use klamm_labs::shrink::{Shrunk, shrink};
use klamm_labs::workloads::{self, Workload};
use serde_json::json;

use super::exercise::exercise;
use super::{end_with_us, fault, mark, processors, quoted};
use crate::commands::sim::{make_report_directory, save, say_page};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages::lab::page;
use crate::render::{counted, print_json, print_line, print_text, progress_bar};

#[derive(Debug, Args)]
#[command(after_help = about())]
pub(super) struct Test {
    /// The workload, or an exercise that names one
    #[arg(value_parser = workload, value_name = "WORKLOAD")]
    name: &'static dyn Workload,
    /// The program and its arguments; it reads and writes one JSON message per line
    #[arg(required = true, last = true, value_name = "PROGRAM")]
    program: Vec<OsString>,
    /// Number of seeds to run
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
    /// Runs only this seed, and shows the run without shrinking it
    #[arg(long, conflicts_with_all = ["seeds", "first_seed"])]
    seed: Option<u64>,
    /// Number of nodes [default: 1 to 3, chosen by the seed]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,
    /// Disables a fault: partition, loss, delay or duplicate. Can be repeated
    #[arg(long, value_name = "FAULT", value_parser = fault)]
    without: Vec<Kind>,
    /// Number of parallel runs [default: the number of CPUs]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: Option<u8>,
    /// Stops after this many failed seeds
    #[arg(long, value_name = "COUNT", default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..))]
    failures: u16,
    /// CPU time limit for one message
    #[arg(long, value_name = "SECONDS", default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3600))]
    time_limit: u64,
    /// Memory limit for one node
    #[arg(long, value_name = "MIB", default_value_t = 1024, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    memory_limit: u64,
    /// Writes an HTML report of the shortest failing run to this directory
    #[arg(long, value_name = "DIRECTORY")]
    report: Option<PathBuf>,
}

fn workload(name: &str) -> Result<&'static dyn Workload, String> {
    if let Ok(exercise) = exercise(name)
        && let Some(program) = &exercise.program
    {
        return workload(program);
    }
    workloads::find(name).ok_or_else(|| {
        let known: Vec<&str> = workloads::ALL.iter().map(|workload| workload.name()).collect();
        format!("unknown workload; expected one of: {}", known.join(", "))
    })
}

fn about() -> String {
    let mut text = String::from("Workloads:\n");
    for workload in workloads::ALL {
        text.push_str(&format!("  {:<16} {}\n", workload.name(), workload.about()));
    }
    text.push_str(
        "\nMessages and timeouts follow Maelstrom. A node can use the services lin-kv, seq-kv, lww-kv and\n\
         lin-tso, and the service clock for timers in simulated time. See docs/teach/labs.md.\n\
         To get a program to start from, run klamm lab starter.",
    );
    text
}

/// What was found of the first seed that fails.
struct Found {
    seed: u64,
    shrunk: Shrunk,
}

impl Test {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let mark = mark();
        end_with_us(mark.clone());
        let recipe = Recipe {
            command: self.program.clone(),
            directory: None,
            limits: Limits {
                time: Duration::from_secs(self.time_limit),
                memory: self.memory_limit << 20,
                ..Limits::default()
            },
            mark,
        };
        let first = self.seed.unwrap_or(self.first_seed);
        let count = if self.seed.is_some() { 1 } else { self.seeds };
        let campaign = Campaign {
            workload: self.name,
            recipe: &recipe,
            seeds: (first..first.saturating_add(count)).collect(),
            choice: Choice { without: self.without.clone(), nodes: self.nodes.map(usize::from) },
            jobs: processors(self.jobs.map(usize::from)),
            failures_max: self.failures.into(),
        };
        let outcome = self.test(&campaign, context);
        sweep(&recipe.mark);
        outcome
    }

    fn test(&self, campaign: &Campaign<'_>, context: &Context) -> Outcome {
        let bar =
            progress_bar(context, Some(campaign.seeds.len() as u64), "{bar:40} {pos} of {len} seeds {msg}");
        let told = |verdict: &Verdict| {
            if verdict.broken.is_some() {
                bar.set_message("(failures)");
            }
            bar.inc(1);
        };
        let verdicts = campaign.run(told).map_err(|error| self.cannot_start(&error))?;
        bar.finish_and_clear();
        let failed = verdicts.iter().find_map(|verdict| Some((verdict.seed, verdict.broken.clone()?)));
        let found = match (&failed, self.seed) {
            (Some((seed, broken)), None) => Some(self.shrink(campaign, *seed, broken)?),
            (_, Some(seed)) => Some(self.whole(campaign, seed, failed.as_ref().map(|(_, broken)| broken))?),
            (None, None) => None,
        };
        // What hangs would do so for as long again.
        let is_costly = failed.as_ref().is_some_and(|(_, broken)| broken.is_costly());
        let difference = if is_costly { None } else { self.difference(campaign)? };
        match context.is_json() {
            true => self.print_json(&verdicts, found.as_ref(), difference.as_deref()),
            false => self.print(&verdicts, found.as_ref(), difference.as_deref(), context),
        }
        if let (Some(directory), Some(found)) = (&self.report, &found) {
            make_report_directory(directory)?;
            let line = self.line(found.seed);
            save(
                &directory.join("index.html"),
                &page(self.name.name(), found.seed, line, &found.shrunk.run),
            )?;
            say_page(directory);
        }
        match found.and_then(|found| Some((found.seed, found.shrunk.run.broken?))) {
            None => Ok(()),
            Some((seed, broken)) => {
                let what = format!("seed {seed} violates a guarantee ({})", broken.promise);
                Err(Failure::new(Exit::Violation, what, broken.sentence))
            }
        }
    }

    fn cannot_start(&self, error: &io::Error) -> Failure {
        let program = shown(&self.program[0].to_string_lossy());
        let next = match error.kind() {
            io::ErrorKind::PermissionDenied => {
                "make the file executable (chmod +x), or name its interpreter first"
            }
            _ => "give the program after --, as in: -- python3 node.py",
        };
        Failure::new(Exit::Usage, format!("cannot start {program}"), error).next(next)
    }

    /// Plays the first failing seed again, by itself, and makes it small.
    fn shrink(&self, campaign: &Campaign<'_>, seed: u64, broken: &Broken) -> Result<Found, Failure> {
        let Found { shrunk: Shrunk { plan, run, .. }, .. } = self.whole(campaign, seed, Some(broken))?;
        let shrunk = shrink(campaign.workload, plan, run, campaign.recipe, campaign.jobs);
        Ok(Found { seed, shrunk: shrunk.map_err(|error| self.cannot_start(&error))? })
    }

    /// All of a seed.
    fn whole(&self, campaign: &Campaign<'_>, seed: u64, broken: Option<&Broken>) -> Result<Found, Failure> {
        let mut run = campaign.again(seed).map_err(|error| self.cannot_start(&error))?;
        // A program that answers differently each time may do well now.
        run.broken = run.broken.or(broken.cloned());
        Ok(Found { seed, shrunk: Shrunk { plan: campaign.plan(seed), run, runs: 0 } })
    }

    /// Whether the program answers differently when it is asked the same again.
    fn difference(&self, campaign: &Campaign<'_>) -> Result<Option<String>, Failure> {
        let seed = campaign.seeds[0];
        let again = || campaign.again(seed).map_err(|error| self.cannot_start(&error));
        let (first, second) = (again()?, again()?);
        let Some(difference) = first.difference(&second) else { return Ok(None) };
        let why = match first.has_timers || second.has_timers {
            true => "The program uses real timers. Use the clock service for timers in simulated time.",
            false => "Check for random numbers, clock reads, threads and map iteration order.",
        };
        Ok(Some(format!("two runs of seed {seed} differ: {difference}. {why}")))
    }

    /// The line that runs a seed again.
    fn line(&self, seed: u64) -> String {
        let mut line = format!("klamm lab test {} --seed {seed}", self.name.name());
        for fault in &self.without {
            line.push_str(&format!(" --without {}", fault.name()));
        }
        if let Some(nodes) = self.nodes {
            line.push_str(&format!(" --nodes {nodes}"));
        }
        line.push_str(" --");
        for word in &self.program {
            line.push_str(&format!(" {}", quoted(&word.to_string_lossy())));
        }
        line
    }

    fn print(
        &self,
        verdicts: &[Verdict],
        found: Option<&Found>,
        difference: Option<&str>,
        context: &Context,
    ) {
        let failures = verdicts.iter().filter(|verdict| verdict.broken.is_some()).count();
        let held = verdicts.len() - failures;
        print_line(&format!(
            "{}: {}, {held} passed, {failures} failed",
            self.name.name(),
            counted(verdicts.len() as u64, "seed")
        ));
        print_text(&bar(verdicts, context.color_stdout));
        if let Some(Found { seed, shrunk }) = found {
            self.print_run(*seed, shrunk, context);
        }
        if let Some(difference) = difference {
            print_line(&format!("\nNot deterministic: {difference}"));
        }
    }

    fn print_run(&self, seed: u64, shrunk: &Shrunk, context: &Context) {
        let Shrunk { plan, run, runs } = shrunk;
        let size = format!(
            "{}, {}",
            counted(plan.nodes as u64, "node"),
            counted(plan.questions.len() as u64, "request")
        );
        match runs {
            0 => print_line(&format!("\nSeed {seed}: {size}.")),
            _ => print_line(&format!("\nShortest failing run, from seed {seed}: {size}.")),
        }
        print_text(&drawn(run, context.color_stdout));
        for (name, log) in run.logs.iter().filter(|(_, log)| !log.trim().is_empty()) {
            const LINES: usize = 12;
            let lines: Vec<&str> = log.lines().collect();
            print_line(&format!(
                "\nstderr of {name}{}:",
                if lines.len() > LINES { " (last lines)" } else { "" }
            ));
            lines[lines.len().saturating_sub(LINES)..]
                .iter()
                .for_each(|line| print_line(&format!("  {}", shown(line))));
        }
        print_line(&format!("\nTo repeat the run: {}", self.line(seed)));
    }

    fn print_json(&self, verdicts: &[Verdict], found: Option<&Found>, difference: Option<&str>) {
        let failed = verdicts.iter().filter_map(|verdict| {
            let Broken { promise, sentence } = verdict.broken.as_ref()?;
            Some(json!({ "seed": verdict.seed, "promise": promise, "sentence": sentence }))
        });
        let failed: Vec<_> = failed.collect();
        let shortest = found.map(|Found { seed, shrunk: Shrunk { plan, run, runs } }| {
            let broken = run.broken.as_ref();
            json!({
                "seed": seed,
                "promise": broken.map(|broken| &broken.promise),
                "sentence": broken.map(|broken| &broken.sentence),
                "plan": plan.json(),
                "runs": runs,
                "trace": trace(run),
                "stderr": run.logs.iter().cloned().collect::<std::collections::BTreeMap<_, _>>(),
                "again": self.line(*seed),
            })
        });
        print_json(&json!({
            "workload": self.name.name(),
            "seeds": verdicts.len(),
            "held": verdicts.len() - failed.len(),
            "failed": failed,
            "shortest": shortest,
            "not_repeatable": difference,
        }));
    }
}

/// A sign for each seed, fifty in a row.
fn bar(verdicts: &[Verdict], color: bool) -> String {
    let mut text = String::new();
    for row in verdicts.chunks(50) {
        text.push_str(&format!("{:>7}  ", row[0].seed));
        for verdict in row {
            text.push_str(match (verdict.broken.is_none(), color) {
                (true, true) => "\u{1b}[32m■\u{1b}[0m",
                (true, false) => "■",
                (false, true) => "\u{1b}[1;31m✗\u{1b}[0m",
                (false, false) => "✗",
            });
        }
        text.push('\n');
    }
    text
}

/// Faults and messages of a run, from top to bottom.
fn drawn(run: &Run, color: bool) -> String {
    let faults: String = run.plan.faults.iter().map(|fault| format!("{}\n", fault.text())).collect();
    let red = |line| if color { format!("\u{1b}[31m{line}\u{1b}[0m") } else { line };
    format!("{faults}\n{}", picture::draw(run).lines(red))
}
