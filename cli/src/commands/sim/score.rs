//! `klamm sim score`: how many seeds each flaw needs to be found.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use klamm_core::flaw::Flaw;
use klamm_sim::campaign::on_threads;
use klamm_sim::run::Options;
use klamm_sim::score::rows::{read, search_line, smaller_line, write};
use klamm_sim::score::{ScoreOptions, Search, Searches, Smaller, Verdict, score, table};
use klamm_sim::shrink::{shrink, token};
use klamm_sim::swarm::Size;

use super::files::Rows;
use super::{flaw, interruption, jobs, make_report_directory, save, size};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages;
use crate::render::{print_line, print_text};

/// `klamm sim score`.
#[derive(Debug, Args)]
#[command(after_help = "\
A seed finds a bug if it fails with the bug and passes without it. Each search is saved when it ends, so
--resume can continue an interrupted score. The exit code is 3 if a seed fails without an injected bug.")]
pub(super) struct ScoreCommand {
    /// A bug to search for, by name or id; repeatable. Default: all bugs
    #[arg(long = "flaw", visible_alias = "bug", value_name = "SLUG", value_parser = flaw)]
    flaws: Vec<Flaw>,
    /// Searches per bug, each with its own range of seeds
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    campaigns: u64,
    /// Maximum number of seeds per search
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// The first seed of the first campaign
    #[arg(long, default_value_t = 1)]
    first_seed: u64,
    /// Shrinks the first failing run of each bug for up to this many seconds
    #[arg(long, default_value_t = 0, value_name = "SECONDS")]
    shrink_budget: u64,
    /// Number of threads. Default: all cores
    #[arg(long)]
    jobs: Option<usize>,
    /// Kind of run: one machine, a cluster, either (chosen by the seed), or small runs
    #[arg(long, value_name = "one|many|any|small", default_value = "any", value_parser = size)]
    machines: Size,
    /// Continues the score that is saved in the report directory
    #[arg(long)]
    resume: bool,
    /// Output directory for the page, the table and the searches
    #[arg(long, default_value = "klamm-report", value_name = "DIRECTORY")]
    report: PathBuf,
}

impl ScoreCommand {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let options = ScoreOptions {
            flaws: if self.flaws.is_empty() { Flaw::ALL.to_vec() } else { self.flaws.clone() },
            campaigns: self.campaigns,
            seeds: self.seeds,
            first_seed: self.first_seed,
            jobs: jobs(self.jobs),
            run: Options { size: self.machines, ..Options::default() },
        };
        make_report_directory(&self.report)?;
        let path = self.report.join("searches.jsonl");
        let done = Rows::known(&path, self.resume, |text| read(&options, text))?.unwrap_or_default();
        let rows = Rows::begin(path, &write(&options, &done))?;
        let interrupted = interruption();
        let goes_on = || !interrupted.load(Ordering::Relaxed);
        let searches = score(&options, done, &goes_on, &|flaw, campaign, search| {
            rows.push(&search_line(flaw, campaign, search));
            print_search(flaw, search, context);
        });
        let searches = self.make_smaller(&options, searches, &rows, &interrupted);
        let (scores, alarms) = (searches.scores(), searches.alarms());
        rows.close(&write(&options, &searches))?;
        save(&self.report.join("score.html"), &pages::score::page(&options, &scores, &alarms))?;
        save(&self.report.join("score.md"), &table(&scores))?;
        if context.is_json() {
            print_text(&write(&options, &searches));
        } else {
            let found = scores.iter().filter(|score| score.verdict() == Verdict::Found).count();
            print_text(&format!("\n{}", table(&scores)));
            print_line(&format!("{found} of {} bugs found in every campaign", options.flaws.len()));
            print_line(&format!("report: {}", self.report.join("score.html").display()));
        }
        if !alarms.is_empty() {
            let why = format!("seeds: {}", listed_seeds(&alarms));
            Err(Failure::new(Exit::Violation, "some seeds fail without an injected bug", why))
        } else if !goes_on() {
            let why = "the finished searches are in the report";
            Err(Failure::new(Exit::Interrupted, "the score was interrupted", why)
                .next("repeat the command with --resume to continue"))
        } else {
            Ok(())
        }
    }

    /// Looks for the smallest run that fails like the first find of each flaw.
    fn make_smaller(
        &self,
        options: &ScoreOptions,
        searches: Searches,
        rows: &Rows,
        interrupted: &AtomicBool,
    ) -> Searches {
        let budget = Duration::from_secs(self.shrink_budget);
        let scores = searches.scores();
        let left = scores.iter().filter(|score| score.smaller.is_none() && !budget.is_zero());
        let left = Mutex::new(left.filter_map(|score| Some((score.flaw, score.first_find()?.seed))));
        let searches = Mutex::new(searches);
        on_threads(options.jobs, &|| {
            loop {
                let next = left.lock().expect("no thread panics while it holds the finds").next();
                let Some((flaw, seed)) = next.filter(|_| !interrupted.load(Ordering::Relaxed)) else { break };
                let started = Instant::now();
                let goes_on = || started.elapsed() < budget && !interrupted.load(Ordering::Relaxed);
                let run = Options { flaw: Some(flaw), ..options.run.clone() };
                let shrunk = shrink(seed, &run, 1, &mut |_| goes_on()).expect("it has failed before");
                if interrupted.load(Ordering::Relaxed) {
                    break;
                }
                let smaller = Smaller {
                    before: shrunk.before.0 - shrunk.start_up_before,
                    events: shrunk.outcome.events_after_start_up(),
                    milliseconds: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
                    token: token(&shrunk),
                };
                rows.push(&smaller_line(flaw, &smaller));
                let mut searches = searches.lock().expect("no thread panics while it holds the results");
                searches.smaller.insert(flaw, smaller);
            }
        });
        searches.into_inner().expect("no thread panics while it holds the results")
    }
}

/// Seeds as a comma-separated list.
pub(crate) fn listed_seeds(seeds: &BTreeSet<u64>) -> String {
    seeds.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

fn print_search(flaw: Flaw, search: &Search, context: &Context) {
    if context.is_json() {
        return;
    }
    let what = search.find.as_ref().map_or_else(
        || format!("not found in {} seeds; it changed {} of the runs", search.tried, search.reached),
        |find| format!("{} seeds: {} {}", find.seeds, find.check, find.sentence),
    );
    print_line(&format!("{:<30} {what}", flaw.slug()));
}
