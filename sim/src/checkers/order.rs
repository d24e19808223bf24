//! ORD: records of one producer in one partition stand in the order they were sent.

use klamm_core::sorted::SortedMap;

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::ledger::{Ledger, Level};

/// Looks for a record behind a later one. Of producers without idempotence only what they were told counts, because a request
/// that was given up may be executed after its repetition: see [`check_promises`]. Left out are records that a producer has given
/// up when it began anew under another id: nothing orders those of two ids. And so are records behind a legal loss: a leader that
/// knows nothing of a producer takes any of its batches for the next one, also if the one before it was refused, and is sent again.
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    check_promises(ledger, audit, found);
    for (partition, log) in &audit.logs {
        let mut last: SortedMap<u32, (u32, i64)> = SortedMap::new();
        let lost_from = ledger.partitions[*partition].lost_from().unwrap_or(i64::MAX);
        let mut offset_before = log.start - 1;
        for (offset, id) in &log.records {
            let name = &ledger.partitions[*partition].name;
            if *offset <= offset_before {
                let sentence = format!("offset {offset} was read after offset {offset_before}");
                found.push(Violation::new(Check::Ord, audit.time, name.to_string(), sentence));
                return;
            }
            offset_before = *offset;
            let is_given_up = ledger.find(*id).is_some_and(|sent| sent.is_given_up);
            if is_given_up || !ledger.producers[id.producer as usize].idempotent {
                continue;
            }
            if let Some((number, earlier)) = last.insert(id.producer, (id.number, *offset))
                && number > id.number
                && earlier < lost_from
            {
                let sentence = format!(
                    "is in {name} at offset {offset}, after the producer's later record number {number} at offset {earlier}"
                );
                found.push(Violation::new(Check::Ord, audit.time, id.to_string(), sentence));
                return;
            }
        }
    }
}

/// A producer without idempotence has one request in flight, and waits for its end before it sends what comes next. So the offsets
/// that all in sync have promised it ascend, up to the first legal loss, however often it had to ask.
fn check_promises(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for facts in &ledger.partitions {
        let mut last: SortedMap<u32, (u32, i64)> = SortedMap::new();
        let lost_from = facts.lost_from().unwrap_or(i64::MAX);
        for (offset, promise) in facts.acknowledged.range(..lost_from) {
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
                found.push(Violation::new(Check::Ord, audit.time, id.to_string(), sentence));
                return;
            }
        }
    }
}
