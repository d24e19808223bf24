//! `klamm bugs`: the historic bugs that can be put back.

mod table;

use clap::{Args, Subcommand};
use klamm_core::flaw::Flaw;
use klamm_sim::bugs::{self, Bug, Measured};
use klamm_sim::checkers::Check;
use klamm_sim::scenario::{Scenario, all};
use serde_json::{Value, json};

use super::sim::flaw;
use crate::context::Context;
use crate::exit::Outcome;
use crate::render::{print_json, print_line, print_table};

/// Lists the bugs that can be injected into the simulator, and shows how each is detected
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Bugs {
    /// A bug to describe, by name or id
    #[arg(value_name = "NAME|ID", value_parser = flaw)]
    name: Option<Flaw>,
    /// The version of Klamm Bugs to list; each contains the earlier ones
    #[arg(long, value_name = "VERSION", default_value_t = bugs::VERSION, value_parser = set_version(), conflicts_with = "name")]
    set: u32,
    #[command(subcommand)]
    command: Option<BugsCommand>,
}

#[derive(Debug, Subcommand)]
enum BugsCommand {
    /// Measures how many seeds it takes to find each bug, and writes a table and a manifest to reproduce it
    Table(table::TableCommand),
}

fn set_version() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(1..=i64::from(bugs::VERSION))
}

/// A scenario in which a bug shows, and the checks that notice it there.
struct Shown {
    scenario: String,
    checks: Vec<Check>,
}

impl Bugs {
    pub(super) fn run(self, context: &Context) -> Outcome {
        if let Some(BugsCommand::Table(table)) = self.command {
            return table.run(context);
        }
        let scenarios = all();
        if context.is_json() {
            let wanted =
                self.name.map_or(bugs::of_version(self.set), |flaw| std::slice::from_ref(bugs::of(flaw)));
            print_json(&wanted.iter().map(|bug| as_json(bug, &scenarios)).collect());
            return Ok(());
        }
        match self.name {
            Some(flaw) => show(bugs::of(flaw), &scenarios),
            None => {
                let row = |bug: &Bug| {
                    let level = bug.measured().map_or("", |measured| measured.level().word());
                    [bug.flaw.slug(), &bug.id(), level, bug.flaw.mechanism()].map(str::to_owned).to_vec()
                };
                let headers = ["BUG", "ID", "HOW HARD", "WHAT GOES WRONG"];
                print_table(context, &headers, bugs::of_version(self.set).iter().map(row).collect());
            }
        }
        Ok(())
    }
}

/// Where a bug shows.
fn shown(bug: &Bug, scenarios: &[Scenario]) -> Vec<Shown> {
    let of = |scenario: &Scenario| {
        let (_, report) = scenario.expects.flawed.iter().find(|(known, _)| *known == bug.flaw)?;
        Some(Shown { scenario: scenario.name.clone(), checks: report.checks.clone() })
    };
    scenarios.iter().filter_map(of).collect()
}

fn as_json(bug: &Bug, scenarios: &[Scenario]) -> Value {
    let scenario = |shown: &Shown| {
        let checks: Vec<&str> = shown.checks.iter().map(|check| check.code()).collect();
        json!({ "name": shown.scenario, "checks": checks })
    };
    let measured = bug.measured();
    let random_runs = |measured: &Measured| {
        let [least, median, most] = measured.seeds;
        json!({
            "searches": measured.searches,
            "seeds_max": measured.seeds_max,
            "found": measured.found,
            "seeds": { "least": least, "median": median, "most": most },
            "checks": measured.checks,
        })
    };
    json!({
        "name": bug.flaw.slug(),
        "mechanism": bug.flaw.mechanism(),
        "scenarios": shown(bug, scenarios).iter().map(scenario).collect::<Value>(),
        "id": bug.id(),
        "set": bug.version(),
        "sources": bug.sources.iter().map(|source| source_of(source)).collect::<Value>(),
        "level": measured.as_ref().map(|measured| measured.level().word()),
        "random_runs": measured.as_ref().map(random_runs),
    })
}

fn source_of(source: &str) -> String {
    bugs::address(source).unwrap_or_else(|| source.to_owned())
}

/// What random runs took, in words.
fn told(measured: &Measured) -> String {
    let Measured { searches, seeds_max, found, seeds, checks } = measured;
    let level = measured.level().word();
    let word = |seeds: Option<u64>| seeds.map_or(format!("more than {seeds_max}"), |seeds| seeds.to_string());
    let all =
        |searches: u64| if searches == 1 { "1 search".to_owned() } else { format!("{searches} searches") };
    match seeds {
        [None, ..] => format!("{level}: {} did not find it in {seeds_max} seeds each", all(*searches)),
        [Some(least), median, most] => format!(
            "{level}: found by {found} of {}, after a median of {} seeds ({least} to {}), detected by {}",
            all(*searches),
            word(*median),
            word(*most),
            checks.join(" or ")
        ),
    }
}

fn show(bug: &Bug, scenarios: &[Scenario]) {
    let slug = bug.flaw.slug();
    print_line(&format!("{slug} ({})", bug.id()));
    print_line(&format!("  {}", bug.flaw.mechanism()));
    if !bug.sources.is_empty() {
        print_line("");
        print_line("Sources:");
        bug.sources.iter().for_each(|source| print_line(&format!("  {}", source_of(source))));
    }
    for Shown { scenario, checks } in shown(bug, scenarios) {
        print_line("");
        print_line("Scenario that reproduces it:");
        print_line(&format!("  klamm scenario run {scenario} --flaw {slug}"));
        print_line("Detected by:");
        checks.iter().for_each(|check| print_line(&format!("  {:6}  {}", check.code(), check.meaning())));
    }
    print_line("");
    print_line("To find it with random seeds and shrink the failing run:");
    print_line(&format!("  klamm sim campaign --flaw {slug}"));
    if let Some(measured) = bug.measured() {
        print_line(&format!("  {}", told(&measured)));
    }
}
