//! The page of a simulated run, random or scripted.

use klamm_reports::run::{Explanation, Loss, Run};
use klamm_reports::{Again, Answer, Nanos, Strike};
use klamm_sim::ledger::RecordCounts;
use klamm_sim::run::{AUDIT_LINE, Outcome};
use klamm_sim::trace::Trace;
use klamm_sim::workload::EXAMPLE_PREFIX;

use super::explain::{explain, is_network_step};
use super::{finding, replicas, scene, strike};

/// What a film does not know about its run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subject {
    /// What was run, as in "seed 7".
    pub(crate) name: String,
    /// What it is about, if somebody has written that down.
    pub(crate) lead: Option<String>,
    /// Lines that run it again.
    pub(crate) again: Vec<Again>,
    /// Long texts, with their titles.
    pub(crate) notes: Vec<(String, String)>,
}

/// The page of a run that was filmed.
///
/// # Panics
/// If it was not.
pub(crate) fn page(subject: Subject, outcome: &Outcome) -> String {
    let trace = outcome.trace.as_ref().expect("the run was traced");
    let film = trace.film.as_deref().expect("the run was filmed");
    let explained = explain(outcome, trace, film);
    // A part may be healed first; from then on nothing lasts that a fault has done.
    let healed = trace.lines().find(|line| line.text.starts_with("** ") && line.text.contains("healed"));
    let healed = healed.map_or(Nanos::MAX, |line| line.time.0);
    let mut strikes: Vec<Strike> =
        outcome.decisions.iter().map(|decision| strike(decision, healed)).collect();
    strikes.extend(scripted_faults(trace, outcome.simulated.0));
    strikes.sort_by_key(|strike| strike.time);
    let mut notes: Vec<_> = subject.lead.map(|lead| ("Description".to_owned(), lead)).into_iter().collect();
    notes.extend(subject.notes);
    notes.push(("Trace of state changes".to_owned(), trace.heading() + &tail(&trace.render())));
    let mut explanation = Explanation::default();
    explanation.warning = match outcome.counts.has_loss() {
        true => Some("No violation, but data was lost".to_owned()),
        false => outcome.is_empty().then(|| "Nothing was checked".to_owned()),
    };
    explanation.results = match outcome.work() {
        work if work.is_empty() => results(&outcome.counts),
        work => vec![("Workload".to_owned(), work.to_string())],
    };
    let examples = trace.lines().filter_map(|line| line.text.strip_prefix(EXAMPLE_PREFIX));
    explanation.results.extend(examples.map(|text| ("Example".to_owned(), text.to_owned())));
    explanation.title = explained.title.to_owned();
    explanation.chain = explained.steps;
    let losses =
        film.losses.iter().map(|lost| Loss::new(lost.partition.to_string(), lost.time.0, lost.count));
    explanation.losses = losses.collect();
    explanation.synced = replicas::synced(film);
    explanation.start_up = strikes.first().map_or(Nanos::MAX, |first| first.time).min(outcome.start_up.0.0);
    let check = outcome.failure.as_ref().map(|failure| format!(" Failed check: {}.", failure.code()));
    let run = Run {
        title: explained.headline,
        holds: outcome.failure.is_none(),
        lead: format!("{}.{}", subject.name, check.unwrap_or_default()),
        facts: facts(outcome, film.machines.len(), film.clients.len()),
        again: subject.again,
        findings: film.violations.iter().take(FINDINGS_MAX).map(finding).collect(),
        scene: scene::of(trace, film),
        partitions: replicas::of(film),
        answers: film.answers.iter().map(answer).collect(),
        strikes,
        end: outcome.simulated.0,
        notes,
    };
    run.explained(&explanation)
}

/// One election can violate a guarantee for each of thousands of records.
const FINDINGS_MAX: usize = 5;

fn answer(answer: &klamm_sim::film::Answer) -> Answer {
    Answer { time: answer.time.0, waited: answer.waited, records: answer.records }
}

/// The faults among the steps of a scenario, and the power loss of the final audit.
fn scripted_faults(trace: &Trace, end: Nanos) -> Vec<Strike> {
    let mut strikes: Vec<Strike> = Vec::new();
    // Network faults that are not healed yet.
    let mut open: Vec<usize> = Vec::new();
    for line in trace.lines().filter(|line| line.node.is_none()) {
        let (time, step) = (line.time.0, line.text.strip_prefix("-- ").unwrap_or_default());
        let (letter, name) = match step.split(' ').next().unwrap_or_default() {
            _ if line.text == AUDIT_LINE => ('F', "power loss of the final audit"),
            _ if is_network_step(step) => ('N', "network fault"),
            "power" => ('P', "power loss"),
            "kill" => ('C', "crash"),
            "stop" => ('A', "shutdown"),
            "pause" => ('Z', "pause"),
            "corrupt" | "rot" | "slow" | "fail" => ('D', "disk fault"),
            "heal" | "end" => {
                open.drain(..).for_each(|place| strikes[place].lasts = time - strikes[place].time);
                continue;
            }
            _ => continue,
        };
        let lasts = letter == 'N' && !["hold", "drop", "lose"].iter().any(|word| step.starts_with(word));
        open.extend(lasts.then_some(strikes.len()));
        let (name, text) = (name.to_owned(), line.text[3..].to_owned());
        strikes.push(Strike { time, lasts: if lasts { end - time } else { 0 }, letter, name, text });
    }
    strikes
}

fn results(counts: &RecordCounts) -> Vec<(String, String)> {
    let lost = |lost: u64, allowed: u64| match (lost, allowed) {
        (0, _) => "0".to_owned(),
        (_, 0) => format!("{lost} (not allowed)"),
        _ if lost == allowed => format!("{lost} (allowed by the settings)"),
        _ => format!("{lost} ({allowed} allowed by the settings)"),
    };
    let mut results = vec![
        ("Records sent", counts.sent.to_string()),
        ("Acknowledged", counts.acknowledged.to_string()),
        ("Acknowledged and lost", lost(counts.lost, counts.lost_allowed)),
        ("Lost in the final audit", lost(counts.lost_in_audit, counts.lost_in_audit_allowed)),
    ];
    if counts.uncounted_runs > 0 {
        results.push(("Not counted", "losses after damage to every copy".to_owned()));
    }
    results.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn facts(outcome: &Outcome, nodes: usize, clients: usize) -> Vec<(String, String)> {
    let fact = |name: &str, value: String| (name.to_owned(), value);
    vec![
        fact("Nodes", nodes.to_string()),
        fact("Clients", clients.to_string()),
        fact("Simulated time", outcome.simulated.to_string()),
        fact("Events after start-up", outcome.events_after_start_up().to_string()),
        fact("Start-up events", outcome.start_up.1.to_string()),
        fact("Commit", crate::COMMIT.to_owned()),
        fact("Digest", outcome.digest.to_string()),
    ]
}

/// The last lines of a text; a page with all of them would be slow.
fn tail(text: &str) -> String {
    const LINES_MAX: usize = 1_500;
    let lines = text.lines().count();
    let skipped = lines.saturating_sub(LINES_MAX);
    let mut tail =
        if skipped > 0 { format!("({skipped} earlier lines are omitted)\n") } else { String::new() };
    for line in text.lines().skip(skipped) {
        tail.push_str(line);
        tail.push('\n');
    }
    tail
}
