//! `klamm sim`: the deterministic simulator.

pub(super) mod exports;
mod files;
mod merge;
pub(super) mod results;
pub(super) mod score;
mod search;
mod shrink;
pub(super) mod strikes;
pub(super) mod travel;
mod unnamed;
mod workloads;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use clap::{Args, Subcommand};
use klamm_core::config::Config;
use klamm_core::flaw::Flaw;
use klamm_sim::campaign::rows::{Merged, Row, heading, write};
use klamm_sim::campaign::{CampaignOptions, Shard, go_on};
use klamm_sim::hash::Digest;
use klamm_sim::report::Report;
use klamm_sim::run::{AUDIT_POWER_LOSS, Options, Outcome as RunOutcome, run};
use klamm_sim::swarm::{MachinePlan, SWARM, Size};
use klamm_sim::trace::Detail;
use klamm_sim::{faults, replay};
use serde_json::{Value, json};

use self::exports::Exports;
use self::files::Rows;
use self::results::print_trace;
use self::shrink::Budget;
use self::strikes::Strikes;
use self::unnamed::Unnamed;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::pages::campaign::{Extras, page};
use crate::render::{print_json, print_line, print_text, progress_bar};
use crate::text;

/// `klamm sim` and what stands behind it.
#[derive(Debug, Args)]
#[command(after_help = "Without a subcommand, runs a small campaign.")]
pub struct Sim {
    // The first field: reading the subcommand takes it away.
    #[command(flatten)]
    campaign: Unnamed<Campaign>,
    #[command(subcommand)]
    command: Option<SimCommand>,
}

#[derive(Debug, Subcommand)]
enum SimCommand {
    /// Runs one seed
    Run(Run),
    /// Runs many seeds on all cores
    #[command(after_help = names())]
    Campaign(Campaign),
    /// Merges the result files of a campaign's shards
    Merge(merge::MergeCommand),
    /// Measures how many seeds are needed to detect each injected bug
    Score(score::ScoreCommand),
    /// Searches for a violation by varying runs that reach a given event or code location
    Search(search::SearchCommand),
    /// Finds the smallest run that fails in the same way as a given one
    Shrink(shrink::ShrinkCommand),
    /// Replays a recorded or shrunk run and checks that the result is the same
    Replay(Replay),
    /// Shows the configuration and workload of a seed without running it
    Plan(Plan),
}

/// What single runs and campaigns have in common.
#[derive(Clone, Debug, Args)]
struct HowToRun {
    /// Run these services and their checks next to the brokers (see `klamm sim campaign --help`)
    #[arg(long, value_name = "NAME", value_parser = workloads::workload)]
    workload: Option<String>,
    /// Inject this bug into the broker (see `klamm bugs`), or into the workload
    #[arg(long, visible_alias = "bug", value_name = "NAME", value_parser = workloads::bug)]
    flaw: Option<&'static str>,
    /// Cluster size: one machine, many, any (chosen by the seed), small (with a light workload), or damaged (many, with
    /// disk corruption)
    #[arg(long, value_name = "one|many|any|small|damaged", default_value = "any", value_parser = size)]
    machines: Size,
    /// Disable this fault; may be repeated. `swarm` disables the random selection, so that every run has all other
    /// faults
    #[arg(long, value_name = "FAULT", value_parser = left_out)]
    without: Vec<String>,
    /// Enable only this fault; may be repeated
    #[arg(long, value_name = "FAULT", value_parser = fault, conflicts_with = "without")]
    only: Vec<String>,
    /// Skip the final audit's power loss of all nodes, and the second read after it
    #[arg(long)]
    no_audit_power_loss: bool,
    #[command(flatten)]
    strikes: Strikes,
}

#[derive(Debug, Args)]
struct Run {
    /// The random seed, which determines the whole run
    #[arg(long)]
    seed: u64,
    #[command(flatten)]
    how: HowToRun,
    /// Print a trace: state changes, or all inputs and effects
    #[arg(long, value_name = "states|all", num_args = 0..=1, require_equals = true, default_missing_value = "states",
          value_parser = detail, conflicts_with_all = ["at", "but"])]
    trace: Option<Detail>,
    /// Write a recording for `klamm sim replay` to this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["at", "but"])]
    record: Option<PathBuf>,
    /// Write an HTML report and a full trace to this directory
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["at", "but"])]
    report: Option<PathBuf>,
    #[command(flatten)]
    exports: Exports,
    #[command(flatten)]
    travel: travel::Travel,
}

#[derive(Debug, Args)]
struct Campaign {
    /// Number of seeds
    #[arg(long, default_value_t = 300)]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
    /// Number of threads [default: all cores]
    #[arg(long)]
    jobs: Option<usize>,
    /// Stop after this many failures [default: 1, or no limit with --shard]
    #[arg(long, value_name = "COUNT")]
    failures: Option<usize>,
    /// Run only one shard of the seeds, such as 2/4; combine the results with `klamm sim merge`
    #[arg(long, value_name = "NUMBER/COUNT", value_parser = shard)]
    shard: Option<Shard>,
    /// Resume the campaign in the report directory
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    how: HowToRun,
    /// Output directory for the report
    #[arg(long, default_value = "klamm-report", value_name = "DIRECTORY")]
    report: PathBuf,
    /// Do not shrink the first failing run
    #[arg(long)]
    no_shrink: bool,
    /// Time limit for shrinking, in seconds
    #[arg(long, default_value_t = 30, value_name = "SECONDS")]
    shrink_budget: u64,
}

#[derive(Debug, Args)]
struct Replay {
    /// A recording from `klamm sim run --record` or from a campaign's report directory, or the token of a shrunk run
    #[arg(value_name = "FILE|TOKEN")]
    what: String,
    /// Print a trace: state changes, or all inputs and effects
    #[arg(long, value_name = "states|all", num_args = 0..=1, require_equals = true, default_missing_value = "states",
          value_parser = detail, conflicts_with_all = ["at", "but"])]
    trace: Option<Detail>,
    /// Write an HTML report to this directory
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["at", "but"])]
    report: Option<PathBuf>,
    #[command(flatten)]
    exports: Exports,
    #[command(flatten)]
    travel: travel::Travel,
}

#[derive(Debug, Args)]
struct Plan {
    /// The seed
    #[arg(long)]
    seed: u64,
    #[command(flatten)]
    how: HowToRun,
}

pub(super) fn flaw(name: &str) -> Result<Flaw, String> {
    klamm_sim::bugs::find(name).map(|bug| bug.flaw).or_else(|| Flaw::from_slug(name)).ok_or_else(|| {
        let known: Vec<&str> = Flaw::ALL.iter().map(|flaw| flaw.slug()).collect();
        format!("unknown bug; expected one of {}", known.join(", "))
    })
}

pub(super) fn detail(word: &str) -> Result<Detail, String> {
    Detail::parse(word).ok_or_else(|| "expected states or all".to_owned())
}

pub(super) fn size(word: &str) -> Result<Size, String> {
    Size::parse(word).ok_or_else(|| "expected one, many, any, small or damaged".to_owned())
}

fn shard(text: &str) -> Result<Shard, String> {
    Shard::parse(text).ok_or_else(|| "expected a shard number and the shard count, such as 2/4".to_owned())
}

fn left_out(name: &str) -> Result<String, String> {
    if name == SWARM { Ok(name.to_owned()) } else { fault(name) }
}

fn fault(name: &str) -> Result<String, String> {
    faults::find(name).map(|_| name.to_owned()).ok_or_else(|| {
        let known: Vec<&str> = faults::TABLE.iter().map(|kind| kind.name).collect();
        format!("unknown fault; expected one of {}", known.join(", "))
    })
}

/// What can be named, at the end of the help.
fn names() -> String {
    let list = |names: Vec<&str>| names.join(", ");
    let faults = list(faults::TABLE.iter().map(|kind| kind.name).collect());
    let flaws = list(Flaw::ALL.iter().map(|flaw| flaw.slug()).collect());
    format!("Faults: {faults}\n\nBugs (--flaw): {flaws}\n\n{}", workloads::help())
}

impl HowToRun {
    /// Rejects options that do not fit together. Call it before [`Self::options`].
    fn check(&self) -> Outcome {
        let invalid = |why: String| Failure::new(Exit::Usage, "invalid simulator options", why);
        let workload = self.workload.as_deref();
        if let Some(why) = self.flaw.and_then(|bug| workloads::mismatch(workload, bug)) {
            return Err(invalid(why));
        }
        let is_for_processes =
            |name: &&String| faults::find(name).is_some_and(|it| faults::TABLE[it].is_for_processes());
        match self.only.iter().find(is_for_processes).filter(|_| workload.is_none()) {
            Some(name) => {
                Err(invalid(format!("{name} applies only to the processes of a workload"))
                    .next("add --workload"))
            }
            None => Ok(()),
        }
    }

    fn options(&self, trace: Option<Detail>) -> Options {
        let mut without = self.left_out();
        without.extend(self.no_audit_power_loss.then(|| AUDIT_POWER_LOSS.to_owned()));
        let mut options = Options {
            size: self.machines,
            trace,
            without,
            wanted: self.strikes.wanted(),
            ..Options::default()
        };
        options.select(self.workload.as_deref(), self.flaw).expect("the options were checked");
        options
    }

    /// The faults that do not strike.
    fn left_out(&self) -> Vec<String> {
        // Whatever strikes when it is wanted is not left out.
        let wanted = self.strikes.wanted();
        let is_wanted = |name: &String| wanted.iter().any(|wanted| wanted.kind().name == *name);
        if self.only.is_empty() {
            return self.without.iter().filter(|name| !is_wanted(name)).cloned().collect();
        }
        let kinds = faults::TABLE.iter().filter(|kind| self.workload.is_some() || !kind.is_for_processes());
        let others = kinds.map(|kind| kind.name.to_owned());
        others.filter(|name| !self.only.contains(name) && !is_wanted(name)).collect()
    }

    /// The line that does a run in this way.
    fn line(&self, seed: u64) -> String {
        klamm_sim::report::run_line(seed, &self.options(None))
    }
}

impl Sim {
    /// Runs the simulator.
    ///
    /// # Errors
    /// A broken promise, or a file that cannot be read or written.
    pub fn run(self, context: &Context) -> Outcome {
        klamm_sim_services::all().into_iter().for_each(klamm_sim::workload::register);
        match self.command {
            Some(SimCommand::Run(run)) => run.run(context),
            Some(SimCommand::Campaign(campaign)) => campaign.run(context),
            Some(SimCommand::Merge(merge)) => merge.run(context),
            Some(SimCommand::Score(score)) => score.run(context),
            Some(SimCommand::Search(search)) => search.run(context),
            Some(SimCommand::Shrink(shrink)) => shrink.run(context),
            Some(SimCommand::Replay(replay)) => replay.run(context),
            Some(SimCommand::Plan(plan)) => {
                plan.how.check()?;
                plan.run(context);
                Ok(())
            }
            None => self.campaign.0.run(context),
        }
    }
}

impl Plan {
    fn run(&self, context: &Context) {
        let options = self.how.options(None);
        let plan = options.plan(self.seed);
        strikes::warn(&options, &plan);
        if !context.is_json() {
            return print_text(&options.describe(self.seed));
        }
        let machine = |machine: &MachinePlan| {
            let Config { node_id, roles, .. } = &machine.config;
            json!({ "node_id": node_id, "broker": roles.broker, "controller": roles.controller })
        };
        let fault = |(index, gap_ms): &(usize, u64)| {
            let name = faults::TABLE[*index].name;
            json!({ "fault": name, "gap_ms_max": gap_ms })
        };
        print_json(&json!({
            "seed": plan.seed,
            "chaos_ms": plan.chaos_ms,
            "machines": plan.machines.iter().map(machine).collect::<Value>(),
            "faults": plan.faults.iter().map(fault).collect::<Value>(),
            "strikes": plan.wanted.iter().map(ToString::to_string).collect::<Value>(),
            "description": options.describe(self.seed),
        }));
    }
}

impl Run {
    fn run(&self, context: &Context) -> Outcome {
        self.how.check()?;
        let options = self.how.options(self.trace);
        if !options.wanted.is_empty() {
            strikes::warn(&options, &options.plan(self.seed));
        }
        if self.travel.is_wanted() {
            return self.travel.run(self.seed, &options, context);
        }
        let outcome = run(self.seed, &options);
        print_trace(&outcome, context);
        if let Some(file) = &self.record {
            save(file, &replay::write(&outcome, &options))?;
        }
        if let Some(directory) = &self.report {
            files::save_run(
                directory,
                "index",
                self.seed,
                &self.how.options(None),
                self.how.line(self.seed),
            )?;
            say_page(directory);
        }
        self.exports.write(&self.how.line(self.seed), |trace, goes_on| {
            run(self.seed, &Options { trace, goes_on, ..options.clone() })
        })?;
        print_outcome(&outcome, &options, context);
        verdict(&outcome)
    }
}

impl Replay {
    fn run(&self, context: &Context) -> Outcome {
        let what = || format!("cannot replay {}", self.what);
        let (seed, mut options, digest, version) = self.read()?;
        if self.travel.is_wanted() {
            return self.travel.run(seed, &options, context);
        }
        options.trace = self.trace;
        let outcome = run(seed, &options);
        print_trace(&outcome, context);
        let line = format!("klamm sim replay {}", self.what);
        if let Some(directory) = &self.report {
            files::save_replay(directory, seed, &options, line.clone())?;
            say_page(directory);
        }
        self.exports
            .write(&line, |trace, goes_on| run(seed, &Options { trace, goes_on, ..options.clone() }))?;
        print_outcome(&outcome, &options, context);
        if outcome.digest != digest {
            let why =
                format!("the replay has digest {}, but {digest} was recorded by {version}", outcome.digest);
            return Err(Failure::new(Exit::Failure, what(), why).next("use the version that recorded it"));
        }
        verdict(&outcome)
    }
}

impl Replay {
    /// The seed, how it is run, the digest it has to end with, and the version that says so.
    fn read(&self) -> Result<(u64, Options, Digest, String), Failure> {
        let what = || format!("cannot replay {}", self.what);
        if !Path::new(&self.what).exists() && self.what.contains(':') {
            let read = klamm_sim::shrink::parse(&self.what);
            let (seed, options, digest) = read.map_err(|error| Failure::new(Exit::Usage, what(), error))?;
            return Ok((seed, options, digest, "the version that wrote the token".to_owned()));
        }
        let text = text::read(Path::new(&self.what))
            .map_err(|failure| Failure { exit: Exit::Failure, ..failure })?;
        let recorded = replay::read(&text).map_err(|error| Failure::new(Exit::Usage, what(), error))?;
        Ok((recorded.seed, recorded.options, recorded.digest, format!("version {}", recorded.version)))
    }
}

impl Campaign {
    fn run(&self, context: &Context) -> Outcome {
        self.how.check()?;
        let shard = self.shard.unwrap_or_default();
        let options = CampaignOptions {
            first_seed: self.first_seed,
            seeds: self.seeds,
            jobs: jobs(self.jobs),
            failures_max: self.failures.unwrap_or(if self.shard.is_some() { usize::MAX } else { 1 }),
            shard,
            run: self.how.options(None),
        };
        make_report_directory(&self.report)?;
        let path = self.report.join("runs.jsonl");
        let known = Rows::known(&path, self.resume, |text| {
            let mut merged = Merged::default();
            merged.add(&heading(&options)).and_then(|()| merged.add(text)).map(|()| merged.summary)
        });
        let done = known?.unwrap_or_default();
        let rows = Rows::begin(path, &write(&options, &done))?;
        let started = Instant::now();
        let interrupted = interruption();
        let template = "{bar:30} {pos}/{len} seeds  {msg}  {eta} to go";
        let bar = progress_bar(context, Some(self.seeds / shard.of), template);
        let summary = go_on(done, &options, &|progress, outcome| {
            rows.push(&Row::of(outcome).line());
            bar.set_length(progress.seeds);
            bar.set_position(progress.done);
            let seconds = started.elapsed().as_secs_f64().max(0.001);
            bar.set_message(format!(
                "{:.0}k events/s, {:.0} s/s simulated, {} failed",
                progress.events as f64 / seconds / 1000.0,
                progress.simulated_ms as f64 / seconds / 1000.0,
                progress.failures
            ));
            !interrupted.load(Ordering::Relaxed)
        });
        bar.finish_and_clear();
        rows.close(&write(&options, &summary))?;
        let wall_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let report = Report { options: &options, summary: &summary, wall_ms };
        let mut extras = self.save_failures(&report)?;
        save_report(&self.report, &report, &extras)?;
        print_report(&report, Some(&self.report), context);
        if let Some(failure) = summary.failures.values().next().filter(|_| !self.no_shrink)
            && !interrupted.load(Ordering::Relaxed)
            && !context.is_json()
        {
            let options = self.how.options(None);
            let budget =
                Budget { seconds: self.shrink_budget, jobs: jobs(self.jobs), interrupted: &interrupted };
            let shrunk = shrink::shrink_within(failure.seed, &options, &budget, context);
            if let Some((shrunk, seconds)) = shrunk {
                shrink::print_shrunk(&shrunk, seconds, context);
                let name = format!("seed-{}-smallest", failure.seed);
                files::save_shrunk(&self.report, &name, &shrunk)?;
                let milliseconds = (seconds * 1000.0) as u64;
                extras.shrunk.insert(failure.seed, (shrunk, milliseconds, format!("{name}.html")));
                save_report(&self.report, &report, &extras)?;
            }
        }
        if report.holds() && interrupted.load(Ordering::Relaxed) {
            let why = format!("{} seeds were run", summary.runs.len());
            Err(Failure::new(Exit::Interrupted, "the campaign was interrupted", why)
                .next("repeat the command with --resume to continue"))
        } else if report.holds() {
            Ok(())
        } else {
            Err(Failure::new(Exit::Violation, "the campaign found a violation", report.verdict()))
        }
    }

    /// For each of the first failures a page, its trace and a file to replay.
    fn save_failures(&self, report: &Report<'_>) -> Result<Extras, Failure> {
        let mut extras = Extras::default();
        for failure in report.summary.failures.values().take(3) {
            let name = format!("seed-{}", failure.seed);
            let line = report.replay_line(failure);
            files::save_run(&self.report, &name, failure.seed, &self.how.options(None), line)?;
            extras.pages.insert(failure.seed, format!("{name}.html"));
        }
        Ok(extras)
    }
}

/// What came of a campaign, for people or for scripts.
fn print_report(report: &Report<'_>, directory: Option<&Path>, context: &Context) {
    if context.is_json() {
        print_line(&report.json());
        return;
    }
    let seconds = report.summary.simulated_ms / 1000;
    let wall = match report.wall_ms {
        0 => String::new(),
        wall_ms => format!(", in {:.1} s", wall_ms as f64 / 1000.0),
    };
    let summary = report.summary;
    let verdict = match summary.failures.is_empty() && summary.empty.is_empty() {
        true => format!("no violation in {} runs", summary.runs.len()),
        false => report.verdict(),
    };
    print_line(&format!("{verdict}: {} events, {seconds} simulated seconds{wall}", summary.events));
    results::print_totals(summary);
    for failure in report.summary.failures.values() {
        print_line(&format!("\nseed {}: {}", failure.seed, failure.violation));
        print_line(&format!("  reproduce: {}", report.replay_line(failure)));
    }
    if let Some(directory) = directory {
        print_line(&format!("report: {}", directory.join("index.html").display()));
    }
}

/// Text, JSON, and a page.
fn save_report(directory: &Path, report: &Report<'_>, extras: &Extras) -> Outcome {
    save(&directory.join("report.txt"), &report.text())?;
    save(&directory.join("report.json"), &report.json())?;
    save(&directory.join("index.html"), &page(report, extras))
}

/// Becomes true with the first stop signal: runs in progress are finished and reported. The second one ends the process.
pub(super) fn interruption() -> Arc<AtomicBool> {
    crate::stopping::StopRequest::without_deadline().flag()
}

/// Threads: as many as were asked for, or all cores.
pub(super) fn jobs(asked: Option<usize>) -> usize {
    asked.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from))
}

pub(super) fn make_report_directory(directory: &Path) -> Outcome {
    fs::create_dir_all(directory).map_err(|error| {
        let what = format!("cannot create {}", directory.display());
        Failure::new(Exit::Failure, what, error).next("choose another directory with --report")
    })
}

/// Says where a page is that was written into a directory.
pub(super) fn say_page(directory: &Path) {
    let page = directory.join("index.html");
    say(&format!("report: {}", page.canonicalize().unwrap_or(page).display()));
}

pub(super) fn save(file: &Path, text: &str) -> Outcome {
    fs::write(file, text)
        .map_err(|error| Failure::new(Exit::Failure, format!("cannot write {}", file.display()), error))
}

fn print_outcome(outcome: &RunOutcome, options: &Options, context: &Context) {
    if context.is_json() {
        let row = json!({
            "seed": outcome.seed,
            "holds": outcome.failure.is_none(),
            "digest": outcome.digest.to_string(),
            "events": outcome.events,
            "simulated_ms": outcome.simulated.as_ms(),
            "failure": outcome.failure.as_ref().map(ToString::to_string),
            "empty": outcome.is_empty(),
            "start_up_events": outcome.start_up.1,
            "records": outcome.counts.json(),
            "work": outcome.work().json(),
            "commit": crate::COMMIT,
        });
        return print_line(&row.to_string());
    }
    if results::needs_explanation(outcome) {
        results::print_explanation(&run(
            outcome.seed,
            &Options { trace: Some(Detail::Film), ..options.clone() },
        ));
    }
    print_line(&format!(
        "seed {}: {}; {}",
        outcome.seed,
        results::verdict(outcome),
        results::figures(outcome)
    ));
}

fn verdict(outcome: &RunOutcome) -> Outcome {
    match &outcome.failure {
        None => Ok(()),
        Some(violation) => {
            Err(Failure::new(Exit::Violation, format!("seed {} found a violation", outcome.seed), violation))
        }
    }
}
