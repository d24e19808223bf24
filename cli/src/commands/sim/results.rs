//! The result of one run in the terminal: its verdict, its record counts, its explanation and its trace.

use klamm_sim::campaign::Summary;
use klamm_sim::checkers::Check;
use klamm_sim::run::Outcome;

use crate::context::Context;
use crate::pages::explain::explain;
use crate::render::{print_line, print_text};

/// More names than this do not fit on a line or two.
const NAMES_MAX: usize = 6;

/// The verdict in a few words. Allowed data loss is never a plain success.
pub(in crate::commands) fn verdict(outcome: &Outcome) -> &'static str {
    match &outcome.failure {
        Some(violation) if violation.check == Check::Script => "the script did not run as written",
        Some(_) => "violation found",
        None if outcome.counts.lost > 0 => "no violation, but acknowledged records were lost",
        None if outcome.counts.uncounted_runs > 0 => {
            "no violation, but a fault damaged every copy of some data"
        }
        None if outcome.counts.has_loss() => "no violation, but the final audit lost acknowledged records",
        None if outcome.is_empty() => "nothing was committed, read or compared",
        None => "no violation",
    }
}

/// The numbers that follow every verdict.
pub(in crate::commands) fn figures(outcome: &Outcome) -> String {
    let Outcome { events, simulated, digest, .. } = outcome;
    let counts = counts(outcome);
    let start_up = outcome.start_up.1;
    format!("{counts}; {events} events ({start_up} in start-up), {simulated} simulated, digest {digest}")
}

/// The operations and comparisons of a workload, or else the records of the simulator's own clients.
pub(super) fn counts(outcome: &Outcome) -> String {
    if outcome.work().is_empty() { outcome.counts.to_string() } else { outcome.work().to_string() }
}

/// Prints what a campaign has done and checked. The report has the details.
pub(super) fn print_totals(summary: &Summary) {
    let (work, records) = (summary.work(), summary.counts);
    if work.is_empty() {
        let (sent, acknowledged, lost) = (records.sent, records.acknowledged, records.lost_in_violation());
        print_line(&format!(
            "{sent} records sent, {acknowledged} acknowledged, {lost} lost in violation of a guarantee"
        ));
    } else {
        print_line(&work.to_string());
    }

    let never: Vec<&str> = work.never_performed().collect();
    if !never.is_empty() {
        let shown = if never.len() <= NAMES_MAX { never.join(", ") } else { "see the report".to_owned() };
        print_line(&format!("kinds of operations that were never performed: {} ({shown})", never.len()));
    }

    let allowed = records.lost_allowed + records.lost_in_audit_allowed;
    if allowed + records.uncounted_runs > 0 {
        print_line(&format!(
            "allowed data loss: {allowed} records, with weaker settings or damaged disks; runs with damage to every copy: {}",
            records.uncounted_runs
        ));
    }
}

/// Whether the run is worth repeating to explain it.
pub(in crate::commands) fn needs_explanation(outcome: &Outcome) -> bool {
    outcome.failure.as_ref().map_or(outcome.counts.lost > 0, |violation| violation.check != Check::Script)
}

/// Prints the headline of a filmed run, and the events that explain it.
pub(in crate::commands) fn print_explanation(filmed: &Outcome) {
    let Some(trace) = &filmed.trace else { return };
    let Some(film) = &trace.film else { return };
    let explained = explain(filmed, trace, film);
    print_line(&explained.headline);
    for (time, text) in &explained.steps {
        print_line(&format!("{:>9.3} s  {text}", *time as f64 / 1e9));
    }
    print_line("");
}

/// The trace of a run as text, below a header with the commit and a legend. Empty if the run has none.
pub(in crate::commands) fn trace_text(outcome: &Outcome) -> String {
    let Some(trace) = &outcome.trace else { return String::new() };
    let (version, commit, seed) = (env!("CARGO_PKG_VERSION"), crate::COMMIT, outcome.seed);
    format!("# klamm {version}, commit {commit}, seed {seed}\n{}{}", trace.heading(), trace.render())
}

pub(in crate::commands) fn print_trace(outcome: &Outcome, context: &Context) {
    if let Some(trace) = &outcome.trace {
        print_text(&if context.is_json() { trace.json() } else { trace_text(outcome) });
    }
}
