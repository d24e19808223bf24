//! `klamm bugs table`: what it takes to find each bug, and the same again from a manifest.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::Args;
use klamm_core::flaw::Flaw;
use klamm_sim::bugs::manifest::{self, Comparison, Manifest};
use klamm_sim::bugs::table::{Draw, Table, TableOptions, measure};
use klamm_sim::bugs::{self, Bug};
use klamm_sim::swarm::Size;
use rustix::time::{ClockId, clock_gettime};
use serde_json::{Value, json};

use super::super::sim::score::listed_seeds;
use super::super::sim::{flaw, interruption, jobs, make_report_directory, save, size};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages;
use crate::render::{counted, print_json, print_line, print_table, progress_bar};
use crate::text;

/// `klamm bugs table`.
#[derive(Debug, Args)]
#[command(after_help = "\
Writes table.json, table.csv, table.html and manifest.json. Seed counts depend only on the version of
Klamm; CPU times also depend on the machine. The exit code is 3 if a seed fails without an injected bug, and
1 if the results differ from those in --manifest.")]
pub(super) struct TableCommand {
    /// A bug to search for, by name or id; repeatable. Default: all bugs of --set
    #[arg(long = "bug", value_name = "NAME|ID", value_parser = flaw)]
    bugs: Vec<Flaw>,
    /// The version of Klamm Bugs to measure
    #[arg(long, value_name = "VERSION", default_value_t = bugs::VERSION, value_parser = super::set_version(), conflicts_with = "bugs")]
    set: u32,
    /// Searches per bug, each with its own range of seeds
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=1000))]
    starts: u64,
    /// Maximum number of seeds per search
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first seed of the first search
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
    /// Kind of run: one machine, a cluster, either (chosen by the seed), or small runs
    #[arg(long, value_name = "one|many|any|small", default_value = "any", value_parser = size)]
    machines: Size,
    /// Skips the baseline, which runs the same seeds with every kind of fault enabled
    #[arg(long)]
    no_baseline: bool,
    /// Repeats the measurement in an earlier manifest.json, and compares the results
    #[arg(long, value_name = "FILE",
          conflicts_with_all = ["bugs", "set", "starts", "seeds", "first_seed", "machines", "no_baseline"])]
    manifest: Option<PathBuf>,
    /// Number of threads. Default: all cores
    #[arg(long)]
    jobs: Option<usize>,
    /// Output directory
    #[arg(long, default_value = "klamm-report", value_name = "DIRECTORY")]
    report: PathBuf,
}

impl TableCommand {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let before = self.manifest.as_deref().map(read).transpose()?;
        let options = before.as_ref().map_or_else(|| self.options(), |before| before.options.clone());
        make_report_directory(&self.report)?;
        let interrupted = interruption();
        let draws = if options.baseline { 2 } else { 1 };
        let searches = options.bugs.len() as u64 * options.starts * draws;
        let bar = progress_bar(context, Some(searches), "{bar:30} {pos}/{len} searches  {msg}");
        let jobs = jobs(self.jobs);
        let started = Instant::now();
        let trials = measure(
            &options,
            jobs,
            &|| !interrupted.load(Ordering::Relaxed),
            &computed,
            &|(number, draw, _), trial| {
                let how = if draw == Draw::Even { " (baseline)" } else { "" };
                bar.set_message(format!("KB-{number:03}{how}: {}", counted(trial.search.tried, "seed")));
                bar.inc(1);
            },
        );
        bar.finish_and_clear();
        let wall_s = started.elapsed().as_secs();
        let table = Table::new(&options, &trials);
        let mut machine = machine();
        machine["threads"] = json!(jobs);
        let facts = json!({ "commit": klamm_sim::commit::get(), "machine": machine, "wall_seconds": wall_s });
        let file = manifest::write(&options, &trials, facts);
        let is_whole = trials.len() as u64 == searches;
        let put = |name: &str, text: String| save(&self.report.join(name), &text);
        put("manifest.json", pretty(&file))?;
        put("table.json", pretty(&table.json()))?;
        put("table.csv", table.csv())?;
        put("table.html", pages::bugs::page(&options, &table, &file))?;
        let compared = before.as_ref().map(|before| before.compare(&trials));
        if context.is_json() {
            let mut said = table.json();
            said["manifest"] = file;
            said["comparison"] = compared.as_ref().map_or(Value::Null, comparison);
            print_json(&said);
        } else {
            print(&table, &options, context);
            print_line(&format!("report: {}", self.report.join("table.html").display()));
        }
        if !is_whole {
            let why = format!("{} of {searches} searches finished", trials.len());
            return Err(Failure::new(Exit::Interrupted, "the table was interrupted", why));
        }
        let alarms = table.alarms();
        if !alarms.is_empty() {
            let why = format!("seeds: {}", listed_seeds(&alarms));
            return Err(Failure::new(Exit::Violation, "some seeds fail without an injected bug", why));
        }
        match (compared, before) {
            (Some(compared), Some(before)) => judge(&compared, &before, context),
            _ => Ok(()),
        }
    }

    fn options(&self) -> TableOptions {
        let is_wanted = |bug: &&Bug| self.bugs.is_empty() || self.bugs.contains(&bug.flaw);
        TableOptions {
            bugs: bugs::of_version(self.set).iter().filter(is_wanted).copied().collect(),
            starts: self.starts,
            seeds: self.seeds,
            first_seed: self.first_seed,
            size: self.machines,
            baseline: !self.no_baseline,
        }
    }
}

fn read(path: &Path) -> Result<Manifest, Failure> {
    let text = text::read(path)?;
    manifest::read(&text).map_err(|error| {
        Failure::new(Exit::Usage, format!("cannot read the manifest {}", path.display()), error)
            .next("use a manifest.json written by klamm bugs table")
    })
}

/// How long this thread has computed.
fn computed() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
}

fn machine() -> Value {
    let about = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model =
        about.lines().find(|line| line.starts_with("model name")).and_then(|line| line.split(": ").nth(1));
    json!({
        "processor": model,
        "cores": std::thread::available_parallelism().map_or(1, usize::from),
        "system": std::env::consts::OS,
        "architecture": std::env::consts::ARCH,
        "build": if cfg!(debug_assertions) { "debug" } else { "release" },
    })
}

fn pretty(value: &Value) -> String {
    serde_json::to_string_pretty(value).expect("a value is always printable") + "\n"
}

fn comparison(compared: &Comparison) -> Value {
    json!({
        "same": compared.is_same(),
        "searches": compared.searches,
        "differ": compared.differ,
        "other_runs": compared.other_runs,
        "missing": compared.missing,
    })
}

/// Says whether the table is the one that was to be made again.
fn judge(compared: &Comparison, before: &Manifest, context: &Context) -> Outcome {
    if compared.is_same() {
        if !context.is_json() {
            let runs = match compared.other_runs {
                0 => "every run has the same digest".to_owned(),
                others => format!("{others} of them have a different digest"),
            };
            print_line(&format!(
                "reproduced: all {} searches took the same number of seeds; {runs}",
                compared.searches
            ));
        }
        return Ok(());
    }
    let mut why = compared.differ.iter().take(3).cloned().collect::<Vec<_>>();
    why.push(format!("{} of {} searches differ", compared.differ.len(), compared.searches));
    let failure = Failure::new(Exit::Failure, "the results differ from the manifest", why.join("; "));
    let here = env!("CARGO_PKG_VERSION");
    Err(match before.version == here {
        true => failure.next("compare the commits in the two manifests"),
        false => {
            failure.next(format!("use Klamm {}, which wrote the manifest; this is {here}", before.version))
        }
    })
}

fn print(table: &Table, options: &TableOptions, context: &Context) {
    let seeds = |seeds: [Option<u64>; 3]| {
        let word =
            |seeds: Option<u64>| seeds.map_or(format!(">{}", options.seeds), |seeds| seeds.to_string());
        match seeds {
            [None, ..] => format!(">{}", options.seeds),
            [least, median, most] => format!("{} ({} to {})", word(median), word(least), word(most)),
        }
    };
    let cpu = |spent: [Option<Duration>; 3]| {
        spent[1].map_or(String::new(), |spent| format!("{:.1}", spent.as_secs_f64()))
    };
    let rows = table.rows.iter().map(|row| {
        let checks = match &row.shown {
            Some((scenario, check)) => {
                format!("{} in scenario {scenario}", check.as_deref().unwrap_or("nothing"))
            }
            None => row.swarm.measured.checks.join(" "),
        };
        let even = row.even.as_ref();
        vec![
            row.bug.flaw.slug().to_owned(),
            row.bug.id(),
            row.swarm.measured.level().word().to_owned(),
            seeds(row.swarm.measured.seeds),
            cpu(row.swarm.spent),
            checks,
            even.map_or(String::new(), |even| seeds(even.measured.seeds)),
            even.map_or(String::new(), |even| cpu(even.spent)),
        ]
    });
    let headers = ["BUG", "ID", "HOW HARD", "SEEDS", "CPU S", "NOTICED AS", "BASELINE", "CPU S"];
    print_table(context, &headers, rows.collect());
    print_line("");
}
