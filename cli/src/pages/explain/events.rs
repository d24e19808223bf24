//! The faults and state changes that belong in an explanation.

use klamm_core::event::Event;
use klamm_reports::Nanos;
use klamm_sim::checkers::{Check, Violation};
use klamm_sim::faults::{Decision, TABLE};
use klamm_sim::run::AUDIT_LINE;
use klamm_sim::trace::{Line, ReplicaState};

use super::{Filmed, Step, is_network_step};
use crate::pages::scene::is_about_a_connection;

/// The chain of a record names at most this many faults besides crashes and power losses.
const FAULTS_MAX: usize = 3;
/// Without a record to follow, this many actions and this many state changes are shown.
const ACTIONS_MAX: usize = 6;
const CHANGES_MAX: usize = 4;

/// The faults in effect between two times. Crashes and power losses are left to the caller, which knows what they hit.
pub(super) fn faults(run: Filmed<'_>, from: Nanos, to: Nanos) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for line in run.trace.lines().filter(|line| line.node.is_none() && line.time.0 <= to) {
        let step = line.text.strip_prefix("-- ").unwrap_or_default();
        let time = line.time.0;
        match step.split(' ').next().unwrap_or_default() {
            _ if line.text == AUDIT_LINE => {
                steps.push((time, "The final audit cut the power of all nodes.".to_owned()))
            }
            _ if is_network_step(step) => steps.push((time, format!("Network fault: {step}."))),
            "pause" | "corrupt" | "rot" | "slow" | "fail" => steps.push((time, format!("Fault: {step}."))),
            "heal" | "end" if time <= from => steps.clear(),
            _ => {}
        }
    }
    let is_relevant = |fault: &&Decision| {
        let kind = &TABLE[fault.fault];
        let ends = fault.time.0 + fault.lasts_ms.unwrap_or(0) * 1_000_000;
        let is_told_otherwise =
            matches!(kind.letter, 'P' | 'C' | 'K') || is_about_a_connection(&format!("{}:", kind.name));
        fault.time.0 <= to && ends >= from && !is_told_otherwise
    };
    let injected = run.outcome.decisions.iter().filter(is_relevant);
    steps.extend(
        injected.map(|fault| (fault.time.0, format!("Fault {}: {}.", TABLE[fault.fault].name, fault.text))),
    );
    steps.sort_by_key(|(time, _)| *time);
    last(steps, FAULTS_MAX)
}

/// The last faults and scenario steps before a violation, and the last state changes of the kind that its check is about.
pub(super) fn before(run: Filmed<'_>, violation: &Violation) -> Vec<Step> {
    let (mut actions, mut changes): (Vec<Step>, Vec<Step>) = Default::default();
    let focus = run.film.focus.as_ref().map(|(partition, _)| partition.to_string());
    let is_about_workload = violation.is_of_workload() || violation.object.starts_with("process ");
    for line in run.trace.lines().filter(|line| line.time <= violation.time) {
        let time = line.time.0;
        let Some(node) = line.node else {
            changes.extend(
                line.text
                    .strip_prefix(">> ")
                    .filter(|_| is_about_workload)
                    .map(|text| (time, format!("{text}."))),
            );
            actions.extend(action(line).map(|text| (time, text)));
            continue;
        };
        let partition = line.state.as_ref().map(|state| &state.partition);
        let is_related = match (partition, line.event.as_deref()) {
            (Some(partition), _) => Some(partition) == focus.as_ref(),
            (None, Some(event)) => is_related(violation.check, event),
            (None, None) => line.text.starts_with("halts"),
        };
        if is_related && line.time >= run.outcome.start_up.0 {
            let replica = |state: &ReplicaState| format!("({}, epoch {}) ", state.partition, state.epoch);
            let partition = line.state.as_ref().map_or(String::new(), replica);
            changes.push((time, format!("n{node} {partition}{}.", line.text)));
        }
    }
    let mut steps = last(actions, ACTIONS_MAX);
    steps.extend(last(changes, if is_about_workload { 2 * CHANGES_MAX } else { CHANGES_MAX }));
    steps.sort_by_key(|(time, _)| *time);
    steps
}

/// A line about the whole run as a sentence, if it is a fault, a change of phase, or a step that does something.
fn action(line: &Line) -> Option<String> {
    match line.text.split_once(' ')? {
        ("--", step) if matches!(step.split(' ').next()?, "let" | "wait" | "expect" | "when" | "end") => None,
        ("--", step) => Some(format!("Step: {step}.")),
        ("**", fault) if is_about_a_connection(fault) => None,
        ("**", fault) => match fault.split_once(':').and_then(|(name, _)| klamm_sim::faults::find(name)) {
            Some(_) => Some(format!("Fault {fault}.")),
            None => Some(format!("Simulator: {fault}.")),
        },
        _ => None,
    }
}

fn is_related(check: Check, event: &Event) -> bool {
    match event {
        Event::GroupRebalanced { .. } | Event::MemberExpired { .. } => {
            matches!(check, Check::Grp | Check::Shr | Check::Exo)
        }
        Event::TransactionTimedOut { .. } => matches!(check, Check::Ato | Check::Abr | Check::Exo),
        Event::AccessChange { .. } | Event::LoggedIn { .. } | Event::LoginRefused { .. } => {
            check == Check::Auth
        }
        Event::BrokerRegistered { .. }
        | Event::BrokerFenced { .. }
        | Event::JoinedIsr { .. }
        | Event::UncleanElection { .. }
        | Event::QuorumResigned { .. }
        | Event::QuorumVoters { .. } => {
            matches!(check, Check::Meta | Check::Ldr | Check::Div | Check::Live | Check::Fig)
        }
        Event::LogDirFailed { .. } => matches!(check, Check::Crash | Check::Live),
        _ => false,
    }
}

fn last(mut steps: Vec<Step>, count: usize) -> Vec<Step> {
    steps.split_off(steps.len().saturating_sub(count))
}
