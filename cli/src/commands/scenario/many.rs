//! `klamm scenario run --seeds`: one story with many seeds, and what becomes of its records.

use std::sync::Mutex;

use klamm_sim::campaign::on_threads;
use klamm_sim::ledger::Excuse;
use klamm_sim::run::Outcome as RunOutcome;
use klamm_sim::scenario::{Scenario, Staging, compare, play_as};
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{counted, print_line, print_table};

/// Seeds that went another way are named, so many of them.
const NAMED_MAX: usize = 5;

/// A run as one line of JSON. `lost` does not count what the last test of every run costs, when the power goes everywhere at once.
pub(super) fn row(scenario: &Scenario, outcome: &RunOutcome, as_expected: bool) -> Value {
    let lost = Excuse::ALL
        .iter()
        .map(|excuse| (excuse.slug().to_owned(), outcome.excused_before.count(*excuse).into()));
    json!({
        "scenario": scenario.name,
        "seed": outcome.seed,
        "holds": outcome.failure.is_none(),
        "as_expected": as_expected,
        "failure": outcome.failure.as_ref().map(ToString::to_string),
        "events": outcome.events,
        "simulated_ms": outcome.simulated.as_ms(),
        "excused": outcome.excused.total(),
        "digest": outcome.digest.to_string(),
        "sent": outcome.records.1,
        // Whatever was lost by the contract was acknowledged before.
        "acknowledged": outcome.records.0 + outcome.excused.total(),
        "lost": Value::Object(lost.collect()),
        "strikes": outcome.decisions.len(),
        "start_up_events": outcome.start_up.1,
        "records": outcome.counts.json(),
        "commit": crate::COMMIT,
    })
}

/// Plays a scenario with so many seeds, and says what came of it.
pub(super) fn play_many(
    scenario: &Scenario,
    first_seed: u64,
    seeds: u64,
    staging: &Staging,
    context: &Context,
) -> Outcome {
    let next = Mutex::new(0..seeds);
    let played = Mutex::new(Vec::new());
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    on_threads(jobs, &|| {
        loop {
            let Some(number) = next.lock().expect("no thread panics with it").next() else { break };
            let outcome = play_as(scenario, first_seed.wrapping_add(number), staging);
            let compared = compare(scenario, staging.flaw, &outcome);
            played.lock().expect("no thread panics with it").push((number, outcome, compared));
        }
    });
    let mut played = played.into_inner().expect("no thread panics with it");
    played.sort_by_key(|(number, ..)| *number);
    if context.is_json() {
        for (_, outcome, compared) in &played {
            print_line(&row(scenario, outcome, compared.is_ok()).to_string());
        }
    } else {
        print_summary(scenario, &played, context);
    }
    let others: Vec<_> = played.iter().filter(|(_, _, compared)| compared.is_err()).collect();
    let Some((_, first, Err(sentence))) = others.first() else { return Ok(()) };
    let what = format!(
        "{} did not have the expected result with {}",
        scenario.name,
        counted(others.len() as u64, "seed")
    );
    let broken = others.iter().any(|(_, outcome, _)| outcome.failure.is_some());
    let exit = if broken { Exit::Violation } else { Exit::Failure };
    Err(Failure::new(exit, what, format!("seed {}: {sentence}", first.seed))
        .next("rerun one of them with --seed"))
}

type Played = (u64, RunOutcome, Result<(), String>);

fn print_summary(scenario: &Scenario, played: &[Played], context: &Context) {
    let expected = played.iter().filter(|(_, _, compared)| compared.is_ok()).count();
    let seeds = played.len();
    print_line(&format!("{}: {expected} of {seeds} seeds had the expected result", scenario.name));
    let others =
        played.iter().filter_map(|(_, outcome, compared)| Some((outcome.seed, compared.as_ref().err()?)));
    for (seed, sentence) in others.take(NAMED_MAX) {
        print_line(&format!("  seed {seed}: {sentence}"));
    }
    let line = |name: &str, count: &dyn Fn(&RunOutcome) -> u64| {
        let mut values: Vec<u64> = played.iter().map(|(_, outcome, _)| count(outcome)).collect();
        values.sort_unstable();
        let with = values.iter().filter(|value| **value > 0).count();
        let at = |part: usize| values.get(part * seeds.saturating_sub(1) / 100).copied().unwrap_or(0);
        [name.to_owned(), with.to_string()]
            .into_iter()
            .chain([0, 50, 90, 100].map(|part| at(part).to_string()))
            .collect()
    };
    let mut rows: Vec<Vec<String>> = vec![
        line("acknowledged", &|outcome| outcome.counts.acknowledged),
        line("lost", &|outcome| outcome.counts.lost),
    ];
    for excuse in Excuse::ALL {
        if played.iter().any(|(_, outcome, _)| outcome.excused_before.count(excuse) > 0) {
            rows.push(line(excuse.slug(), &|outcome| outcome.excused_before.count(excuse)));
        }
    }
    rows.push(line("lost in the final audit", &|outcome| outcome.counts.lost_in_audit));
    print_table(context, &["RECORDS", "SEEDS WITH ANY", "LEAST", "MEDIAN", "P90", "MOST"], rows);
}
