//! The page of a score.

use std::collections::BTreeSet;

use klamm_reports::Again;
use klamm_reports::score::{Row, Score as Page};
use klamm_sim::score::{Score, ScoreOptions, Smaller, Verdict};
use klamm_sim::swarm::Size;

/// The page of what it took to find each flaw. `alarms` are seeds that fail without one.
pub(crate) fn page(options: &ScoreOptions, scores: &[Score], alarms: &BTreeSet<u64>) -> String {
    let found = scores.iter().filter(|score| score.verdict() == Verdict::Found).count();
    let machines = match options.run.size {
        Size::Any => String::new(),
        size => format!(" --machines {}", size.word()),
    };
    let tried: u64 = scores.iter().flat_map(|score| &score.searches).map(|search| search.tried).sum();
    let fact = |name: &str, value: String| (name.to_owned(), value);
    let line = format!(
        "klamm sim score{machines} --seeds {} --campaigns {} --first-seed {}",
        options.seeds, options.campaigns, options.first_seed
    );
    let mut facts = vec![
        fact("searches per bug", options.campaigns.to_string()),
        fact("maximum runs per search", options.seeds.to_string()),
        fact("runs with an injected bug", tried.to_string()),
        fact("machines", options.run.size.word().to_owned()),
    ];
    if let Some((ratio, milliseconds)) = median_smaller(scores) {
        facts.push(fact("median events of a shrunk run", format!("{} times fewer", tenths(ratio))));
        facts.push(fact("median time to shrink", format!("{} s", tenths(milliseconds / 100))));
    }
    let page = Page {
        title: format!("{found} of {} injected bugs are detected in every search", scores.len()),
        holds: alarms.is_empty(),
        lead: if alarms.is_empty() {
            "No seed failed without a bug.".to_owned()
        } else {
            format!("These seeds also fail without a bug: {}", super::seeds(alarms))
        },
        facts,
        again: vec![Again { purpose: "Repeat the measurement".to_owned(), line }],
        rows: scores.iter().map(|score| row(score, &machines)).collect(),
    };
    page.page()
}

fn row(score: &Score, machines: &str) -> Row {
    let checks = score.checks().into_iter().map(|(check, times)| format!("{check} ({times})"));
    let slug = score.flaw.slug();
    Row {
        name: slug.to_owned(),
        is_found: score.verdict() == Verdict::Found,
        verdict: score.verdict().words().to_owned(),
        runs: score.seeds(),
        reached: score.reached_per_thousand(),
        checks: checks.collect::<Vec<_>>().join(", "),
        smaller: score.smaller.as_ref().map(|smaller| {
            let seconds = tenths(smaller.milliseconds / 100);
            format!("{}× in {seconds} s, to {} events", tenths(smaller.ratio_tenths()), smaller.events)
        }),
        again: score
            .first_find()
            .map(|find| format!("klamm sim run --seed {} --flaw {slug}{machines}", find.seed)),
    }
}

/// Over all finds that were made smaller: how many times fewer events, in tenths, and how long it took in milliseconds.
fn median_smaller(scores: &[Score]) -> Option<(u64, u64)> {
    let smaller = || scores.iter().filter_map(|score| score.smaller.as_ref());
    let median = |mut values: Vec<u64>| {
        values.sort_unstable();
        values.get(values.len().saturating_sub(1) / 2).copied()
    };
    let ratio = median(smaller().map(Smaller::ratio_tenths).collect())?;
    Some((ratio, median(smaller().map(|smaller| smaller.milliseconds).collect())?))
}

fn tenths(tenths: u64) -> String {
    format!("{}.{}", tenths / 10, tenths % 10)
}
