//! The outcome of a run for the page: no loss, a loss that the settings allow, or a violation.

use serde_json::{Value, json};

use super::story::{Kind, Step, listed, unacknowledged_missing};
use super::tape::Tape;
use crate::checkers::{Check, Violation};
use crate::clients::record::RecordId;
use crate::world::World;

/// The verdict as JSON. `kind` is `safe`, `allowed`, `violation`, or `stopped` if the script could not continue. `world` is the final state.
pub(super) fn verdict(world: &World, tape: &Tape, failure: Option<&Violation>) -> Value {
    let lost = tape.story().lost();
    let names = |is_allowed: bool| -> Vec<String> {
        let meant = lost.iter().filter(|lost| lost.allowed_by.is_some() == is_allowed);
        meant.map(|lost| lost.name.clone()).collect()
    };
    let counted = |names: &[String]| {
        let noun = if names.len() == 1 { "record" } else { "records" };
        format!("{} acknowledged {noun} lost: {}.", names.len(), listed(names))
    };
    let (allowed, forbidden) = (names(true), names(false));
    let in_audit = world.ledger.tally_before.map_or(0, |before| world.ledger.tally.total() - before.total());
    // After a failure or a loss in the audit, the final logs do not show what the script has left.
    let is_intact = failure.is_none() && in_audit == 0;
    let mut missing = if is_intact { unacknowledged_missing(world, tape) } else { Vec::new() };
    let labels = |ids: &[RecordId]| listed(&ids.iter().map(|id| tape.label(*id)).collect::<Vec<_>>());
    let is_without_acks = |id: &RecordId| {
        let mut senders =
            (0..world.client_count()).filter(|client| tape.story().sent_by(*client).contains(id));
        senders.any(|client| world.card(client).kind.contains("acks=0"))
    };
    let mut details = Vec::new();
    let (kind, headline) = match failure {
        Some(violation) => {
            details.push(tape.with_names(&super::json::failure_sentence(violation)));
            if !forbidden.is_empty() {
                details.push(counted(&forbidden));
            }
            match violation.check {
                Check::Script => ("stopped", "The script could not continue.".to_owned()),
                _ => ("violation", "Guarantee violated.".to_owned()),
            }
        }
        None if !allowed.is_empty() => ("allowed", counted(&allowed)),
        None if world.ledger.damaged => {
            details.push("No setting protects against this. Later losses are not counted.".to_owned());
            ("allowed", "Every copy of some data was damaged.".to_owned())
        }
        None if missing.iter().any(is_without_acks) => {
            let unconfirmed: Vec<RecordId> = missing.extract_if(.., |id| is_without_acks(id)).collect();
            details.push("acks=0 allows this: the producer requested no acknowledgement.".to_owned());
            ("allowed", format!("Sent, but not in the log: {}.", labels(&unconfirmed)))
        }
        None => ("safe", "No acknowledged record was lost.".to_owned()),
    };
    if failure.is_some() && !allowed.is_empty() {
        details.push(counted(&allowed));
    }
    for reason in lost.iter().filter_map(|lost| lost.allowed_by.as_ref()) {
        if !details.contains(reason) {
            details.push(reason.clone());
        }
    }
    if failure.is_none() && in_audit > 0 {
        details
            .push(format!("Unsynced records lost later, in the power loss of the final audit: {in_audit}."));
    }
    if !missing.is_empty() {
        details.push(format!("Never acknowledged, and not in the log: {}.", labels(&missing)));
    }
    let records: Vec<&String> = lost.iter().map(|lost| &lost.name).collect();
    json!({ "kind": kind, "headline": headline, "detail": details.join(" "), "lost": records })
}

/// The first step in which two runs differ, in each of them. Faults are skipped: the user knows which one was injected.
pub(super) fn first_difference<'a>(one: &'a [Step], other: &'a [Step]) -> Option<[Option<&'a Step>; 2]> {
    let effects = |steps: &'a [Step]| {
        steps.iter().filter(|step| !matches!(step.kind, Kind::Fault | Kind::Repair | Kind::End))
    };
    let (mut one, mut other) = (effects(one), effects(other));
    loop {
        match (one.next(), other.next()) {
            (None, None) => return None,
            (Some(here), Some(there)) if (here.time, &here.caption) == (there.time, &there.caption) => {}
            (here, there) => return Some([here, there]),
        }
    }
}
