//! The explanation of a run: a headline that states what happened, and the few events that led to it.
//!
//! Everything here is derived from what the run recorded. The name of an injected bug is never used.

mod copies;
mod events;
mod record;

use klamm_core::config::FlushPolicy;
use klamm_core::types::{Offset, TopicPartition};
use klamm_reports::Nanos;
use klamm_sim::checkers::{Check, Violation};
use klamm_sim::film::Film;
use klamm_sim::ledger::{Excuse, LostRecords};
use klamm_sim::run::Outcome;
use klamm_sim::trace::Trace;

use self::record::Record;
use crate::render::counted;

/// A headline is cut at the end of a word before this many characters.
const HEADLINE_MAX: usize = 170;

/// A time, and a sentence about what happened then.
type Step = (Nanos, String);

/// What happened in a run, and why.
#[derive(Debug)]
pub(crate) struct Explained {
    /// One sentence, without a full stop.
    pub(crate) headline: String,
    /// Says whether `steps` are a causal chain, or only the latest related events.
    pub(crate) title: &'static str,
    /// In order; the last one is the result. Empty if there is nothing to explain.
    pub(crate) steps: Vec<Step>,
}

/// A filmed run.
#[derive(Clone, Copy)]
struct Filmed<'a> {
    outcome: &'a Outcome,
    trace: &'a Trace,
    film: &'a Film,
}

/// Explains the violation of a filmed run or, if it has none, its first loss.
pub(crate) fn explain(outcome: &Outcome, trace: &Trace, film: &Film) -> Explained {
    let run = Filmed { outcome, trace, film };
    match (&outcome.failure, film.losses.first()) {
        (Some(violation), _) => of_violation(run, violation),
        (None, Some(lost)) => of_allowed_loss(run, lost),
        (None, None) => {
            let acknowledged = counted(outcome.counts.acknowledged, "record");
            let headline = match outcome.counts.uncounted_runs {
                0 if outcome.is_empty() => "Nothing was committed, read or compared".to_owned(),
                0 => format!("{acknowledged} acknowledged, none lost"),
                _ => "A fault damaged every copy of some data; no wrong data was served".to_owned(),
            };
            Explained { headline, title: "", steps: Vec::new() }
        }
    }
}

const CAUSAL_CHAIN: &str = "Causal chain";

fn of_allowed_loss(run: Filmed<'_>, lost: &LostRecords) -> Explained {
    let counts = &run.outcome.counts;
    let record = Record::follow(run, &lost.partition, lost.offset, lost.time.0);
    let cause =
        record.as_ref().and_then(Record::cause_of_loss).map_or(String::new(), |cause| format!(": {cause}"));
    let headline = match lost.is_in_audit {
        true => {
            format!("{} lost, but only in the power loss of the final audit", records(counts.lost_in_audit))
        }
        false => format!("{} lost{cause}", records(counts.lost)),
    };
    let mut steps = record.map_or(Vec::new(), |record| record.steps());
    let time = steps.last().map_or(0, |(time, _)| *time).max(lost.time.0);
    let why = lost.excuse.map_or("", allowed_because);
    steps.push((time, format!("Offset {} of {} is lost. {why}", lost.offset, lost.partition)));
    Explained { headline, title: CAUSAL_CHAIN, steps }
}

fn records(count: u64) -> String {
    counted(count, "acknowledged record")
}

fn allowed_because(excuse: Excuse) -> &'static str {
    match excuse {
        Excuse::Failover => "acks=1 allows this when another replica becomes leader.",
        Excuse::Power => {
            "klamm.flush.policy=written allows this when the replicas that hold a record lose power."
        }
        Excuse::Disk => "acks=1 allows this when the leader loses its disk.",
        Excuse::Unclean => "An unclean leader election allows this.",
        Excuse::Damage => "The contract allows this after such disk damage.",
    }
}

fn of_violation(run: Filmed<'_>, violation: &Violation) -> Explained {
    let time = violation.time.0;
    let stated = format!("{}: {}", violation.object, violation.sentence);
    let mut explained = Explained { headline: statement(violation), title: CAUSAL_CHAIN, steps: Vec::new() };
    let batch = || stated.split_once("batch [")?.1.split(',').next()?.parse().ok();
    if let Some((partition, offset)) = &run.film.focus
        && let Some(offset) = offset.or_else(batch)
    {
        let follow = |offset: Offset| Record::follow(run, partition, offset, time);
        match violation.check {
            Check::Dup | Check::Ord => {
                let records: Vec<Record<'_>> = offsets_in(&stated).into_iter().filter_map(follow).collect();
                explained.steps = record::writes(&records);
            }
            Check::Ack | Check::Off | Check::Vis | Check::Div | Check::Ret | Check::Meta => {
                if let Some(record) = follow(offset) {
                    explained.steps = record.steps();
                    explained.steps.retain(|(at, _)| *at <= time);
                    if let Some(headline) = headline_of(run, &record, violation) {
                        explained.headline = headline;
                    }
                }
            }
            _ => {}
        }
    }
    if explained.steps.is_empty() {
        explained.title = "Events before the violation";
        explained.steps = events::before(run, violation);
    }
    // The last step adds what the headline does not say.
    let result = match explained.headline == statement(violation) {
        true => klamm_sim::workload::meaning(violation),
        false => violation.sentence.split("; ").next().unwrap_or_default(),
    };
    explained.steps.push((time, format!("Check {} failed: {result}.", violation.code())));
    explained
}

/// A violation as a headline. Its sentence either continues its object, or is about it.
fn statement(violation: &Violation) -> String {
    let (Violation { check, sentence, .. }, object) = (violation, violation.subject());
    let continues =
        ["was ", "is ", "has ", "authenticated ", "refuses "].iter().any(|verb| sentence.starts_with(verb));
    let is_record =
        object.starts_with('p') && object[1..].split('-').all(|number| number.parse::<u32>().is_ok());
    if object == "world" {
        return shortened(&format!("No progress: {sentence}"));
    }
    let kind = match check {
        Check::Script => "The scenario failed in ",
        _ if is_record => "Record ",
        _ => "",
    };
    shortened(&format!("{kind}{object}{} {sentence}", if continues { "" } else { ":" }))
}

/// A headline that names the cause, where the history of the record shows it.
fn headline_of(run: Filmed<'_>, record: &Record<'_>, violation: &Violation) -> Option<String> {
    let lost = run.outcome.counts.lost_in_violation();
    let cause = record.cause_of_loss();
    if violation.check == Check::Ack && lost > 0 {
        let cause = cause.unwrap_or_else(|| format!("{} is missing", record.name()));
        return Some(format!("{} lost: {cause}", records(lost)));
    }
    if !matches!(violation.check, Check::Ack | Check::Meta) {
        return None;
    }
    if let Some(cause) = cause {
        return Some(format!("A committed record is lost: {cause}"));
    }
    let (holders, synced) = record.copies_when_committed_at(violation.time.0)?;
    let (policy, required) = record.settings()?;
    let name = record.name().replacen('o', "O", 1);
    match violation.check {
        Check::Ack if holders >= required && synced < holders && policy == FlushPolicy::Synced => {
            Some(format!("{name} was committed before it was synced to disk"))
        }
        Check::Ack => Some(format!("{name} was committed before enough replicas had it")),
        _ => None,
    }
}

/// The first two offsets that a sentence names, in order.
fn offsets_in(text: &str) -> Vec<Offset> {
    let number = |rest: &str| rest.split(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok();
    let mut offsets: Vec<Offset> = text.split("offset ").skip(1).filter_map(number).take(2).collect();
    offsets.sort_unstable();
    offsets.dedup();
    offsets
}

fn shortened(text: &str) -> String {
    let line = text.lines().next().unwrap_or_default();
    match line.char_indices().nth(HEADLINE_MAX) {
        None => line.to_owned(),
        Some((end, _)) => {
            format!("{} …", line[..end].rsplit_once(' ').map_or(&line[..end], |(start, _)| start))
        }
    }
}

/// Nodes as in `n0, n1 and n2`.
pub(super) fn names(nodes: &[usize]) -> String {
    let mut names: Vec<String> = nodes.iter().map(|node| format!("n{node}")).collect();
    match names.pop() {
        None => "no replica".to_owned(),
        Some(last) if names.is_empty() => last,
        Some(last) => format!("{} and {last}", names.join(", ")),
    }
}

/// Whether a step of a scenario is a network fault.
pub(super) fn is_network_step(step: &str) -> bool {
    matches!(
        step.split(' ').next(),
        Some("partition" | "cut" | "stall" | "refuse" | "delay" | "hold" | "drop" | "lose")
    )
}

/// The ISR of a partition whenever it changed, starting with the first one.
pub(super) fn isr_changes(film: &Film, partition: &TopicPartition) -> Vec<(Nanos, Vec<usize>)> {
    let Some(place) = film.partitions.iter().position(|name| name == partition) else { return Vec::new() };
    let mut changes: Vec<(Nanos, Vec<usize>)> = Vec::new();
    for sample in &film.samples {
        let mut isr = sample.partitions.get(place).map_or(Vec::new(), |sample| sample.isr.clone());
        isr.sort_unstable();
        // It is also empty while no node that knows it is running.
        if !isr.is_empty() && changes.last().is_none_or(|(_, last)| *last != isr) {
            changes.push((sample.time.0, isr));
        }
    }
    changes
}
