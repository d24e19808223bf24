//! The page of a campaign.

use std::collections::BTreeMap;

use klamm_reports::Again;
use klamm_reports::campaign::{Campaign, Failure, Fault, Point, Shrunk as Smaller};
use klamm_sim::coverage;
use klamm_sim::report::Report;
use klamm_sim::shrink::{Shrunk, token};

use super::finding;

/// What was made of the failures of a campaign, by seed.
#[derive(Debug, Default)]
pub(crate) struct Extras {
    /// Names of files beside the page, with the page of the run.
    pub(crate) pages: BTreeMap<u64, String>,
    /// The smallest run that fails in the same way, the milliseconds it took to find it, and its page.
    pub(crate) shrunk: BTreeMap<u64, (Shrunk, u64, String)>,
}

/// The page of a campaign.
pub(crate) fn page(report: &Report<'_>, extras: &Extras) -> String {
    let summary = report.summary;
    let strikes = |place: usize| summary.strikes.get(place).copied().unwrap_or(0);
    let met = |place: usize| {
        let earlier = report.options.run.fault_kinds().take_while(|(before, _)| *before < place);
        earlier.map(|(before, _)| summary.pairs.get(&(before, place)).copied().unwrap_or(0)).collect()
    };
    let fault = |(place, kind): (usize, &klamm_sim::faults::FaultKind)| Fault {
        name: kind.name.to_owned(),
        letter: kind.letter,
        strikes: strikes(place),
        met: met(place),
    };
    let point = |point: &coverage::Point| Point {
        name: point.slug().to_owned(),
        meaning: point.meaning().replace('`', ""),
        count: summary.coverage.count(*point),
    };
    let failures = summary.failures.values().map(|failure| Failure {
        name: format!("Seed {}", failure.seed),
        finding: finding(&failure.violation),
        again: Again { purpose: "Repeat the run".to_owned(), line: report.replay_line(failure) },
        page: extras.pages.get(&failure.seed).cloned(),
        shrunk: extras.shrunk.get(&failure.seed).map(smaller),
    });
    let subject = report.options.run.workload.as_ref().map_or(
        "Simulated brokers under faults".to_owned(),
        |selection| {
            format!("The workload {} under faults: {}", selection.name(), selection.workload().description())
        },
    );
    let lead = match report.holds() {
        true => format!("{subject}. Each run is reproducible from its seed."),
        false => "The command below each failure reproduces it.".to_owned(),
    };
    let operations = summary.work().operations.iter().map(|(name, count)| Point {
        name: name.clone(),
        meaning: "An operation of the workload.".to_owned(),
        count: *count,
    });
    // A workload uses only a part of the broker.
    let is_shown = |point: &Point| point.count > 0 || summary.work().is_empty();
    let page = Campaign {
        title: capitalised(&report.verdict()),
        holds: report.holds(),
        lead,
        facts: report.figures().into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        again: vec![Again { purpose: "Repeat the campaign".to_owned(), line: report.campaign_line() }],
        failures: failures.collect(),
        failovers: report.failover_table(),
        faults: report.options.run.fault_kinds().map(fault).collect(),
        points: operations.chain(coverage::Point::ALL.iter().map(point).filter(is_shown)).collect(),
        events: summary.rows.values().map(|row| row.events).collect(),
    };
    page.page_with_warning(summary.counts.has_loss().then_some("No violation, but data was lost"))
}

fn smaller((shrunk, milliseconds, page): &(Shrunk, u64, String)) -> Smaller {
    Smaller {
        events: (shrunk.before.0 - shrunk.start_up_before, shrunk.outcome.events_after_start_up()),
        runs: shrunk.runs,
        milliseconds: *milliseconds,
        again: Again {
            purpose: "Repeat the shrunk run".to_owned(),
            line: format!("klamm sim replay {}", token(shrunk)),
        },
        page: Some(page.clone()),
    }
}

fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .map(|first| first.to_uppercase().collect::<String>() + letters.as_str())
        .unwrap_or_default()
}
