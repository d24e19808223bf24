//! ORD: records of one producer in one partition stand in the order they were sent.

use klamm_core::sorted::SortedMap;

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::ledger::{Ledger, Level};
use crate::waivers::{LOST_PRODUCER_STATE, Scope, Subject};

/// Looks for a record behind a later one. Of producers without idempotence only what they were told counts, because a request
/// that was given up may be executed after its repetition: see [`check_promises`].
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    check_promises(ledger, audit, found);
    for (partition, log) in &audit.logs {
        let mut last: SortedMap<u32, (u32, i64)> = SortedMap::new();
        let mut offset_before = log.start - 1;
        for (offset, id) in &log.records {
            let name = &ledger.partitions[*partition].name;
            if *offset <= offset_before {
                let sentence = format!("offset {offset} was read after offset {offset_before}");
                let violation = Violation::new(Check::Ord, audit.time, name.to_string(), sentence);
                if let Some(violation) = ledger.unless_waived(violation, &ledger.subject(*partition)) {
                    return found.push(violation);
                }
            }
            offset_before = *offset;
            let is_given_up = ledger.find(*id).is_some_and(|sent| sent.is_given_up);
            if !ledger.producers[id.producer as usize].idempotent {
                continue;
            }
            // Nothing orders an abandoned record, so later records are not compared with it.
            let before = if is_given_up {
                last.get(&id.producer).copied()
            } else {
                last.insert(id.producer, (id.number, *offset))
            };
            if let Some((number, earlier)) = before.filter(|(number, _)| *number > id.number) {
                let sentence = format!(
                    "is in {name} at offset {offset}, after the producer's later record number {number} at offset {earlier}"
                );
                let violation = Violation::new(Check::Ord, audit.time, id.to_string(), sentence);
                let subject =
                    Subject::of(Scope::partition(name).offset(earlier)).waivable_by(&LOST_PRODUCER_STATE);
                if let Some(violation) = ledger.unless_waived(violation, &subject) {
                    return found.push(violation);
                }
            }
        }
    }
}

/// A producer without idempotence has one request in flight, and waits for its end before it sends what comes next. So the offsets
/// that all in sync have promised it ascend, however often it had to ask.
fn check_promises(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for facts in &ledger.partitions {
        let mut last: SortedMap<u32, (u32, i64)> = SortedMap::new();
        for (offset, promise) in &facts.acknowledged {
            let id = promise.id;
            if promise.level != Level::Committed || ledger.producers[id.producer as usize].idempotent {
                continue;
            }
            if let Some((number, earlier)) = last.insert(id.producer, (id.number, *offset))
                && number > id.number
            {
                let name = &facts.name;
                let sentence = format!(
                    "was acknowledged in {name} at offset {offset}, after the producer's later record number {number} at offset {earlier}"
                );
                let violation = Violation::new(Check::Ord, audit.time, id.to_string(), sentence);
                let subject =
                    Subject::of(Scope::partition(name).offset(*offset)).waivable_by(&LOST_PRODUCER_STATE);
                if let Some(violation) = ledger.unless_waived(violation, &subject) {
                    return found.push(violation);
                }
            }
        }
    }
}
