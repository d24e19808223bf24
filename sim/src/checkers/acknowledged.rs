//! ACK and OFF: every acknowledged record is in the log, at its offset, unchanged.

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::ledger::{Fate, Ledger};

/// Compares every promise that still stands with what the last reader found.
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for (partition, facts) in ledger.partitions.iter().enumerate() {
        let Some(log) = audit.logs.get(&partition) else {
            if !facts.acknowledged.is_empty() {
                let sentence = format!(
                    "the partition is missing, with {} acknowledged records",
                    facts.acknowledged.len()
                );
                found.extend(ledger.unless_waived(
                    Violation::new(Check::Ack, audit.time, facts.name.to_string(), sentence),
                    &ledger.subject(partition),
                ));
            }
            continue;
        };
        let mut missing = None;
        let mut lost = 0_u64;
        for (offset, promise) in facts.acknowledged.range(log.start..) {
            match log.at(*offset) {
                Some(there) if there == promise.id => {}
                Some(there) => {
                    let object = format!("{} offset {offset}", facts.name);
                    let sentence = format!(
                        "record {} was acknowledged at this offset, but the log holds record {there}",
                        promise.id
                    );
                    found.extend(ledger.unless_waived(
                        Violation::new(Check::Off, audit.time, object, sentence),
                        &ledger.subject(partition),
                    ));
                }
                // What may be gone there is looked at with everything else that has its key.
                None if facts.is_compacted => {}
                None => {
                    missing.get_or_insert((*offset, promise.id));
                    lost += 1;
                }
            }
        }
        if let Some((offset, id)) = missing {
            let object = format!("{} offset {offset}", facts.name);
            let sentence = format!(
                "record {id} was acknowledged and is lost; the partition lost {lost} in total, and its log holds offsets [{}, {})",
                log.start, log.end
            );
            found.extend(ledger.unless_waived(
                Violation::new(Check::Ack, audit.time, object, sentence),
                &ledger.subject(partition),
            ));
        }
    }
    check_without_offset(ledger, audit, found);
}

/// Records that were acknowledged as duplicates without being told where the first one lies.
fn check_without_offset(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for (producer, facts) in ledger.producers.iter().enumerate() {
        for (number, sent) in facts.sent.iter().enumerate() {
            if sent.fate != Fate::AcknowledgedSomewhere {
                continue;
            }
            let id = super::record_id(producer, number);
            let log = audit.logs.get(&sent.partition);
            let start = log.map_or(0, |log| log.start);
            if start == 0
                && !ledger.partitions[sent.partition].is_compacted
                && !log.is_some_and(|log| log.holds(id))
            {
                let object = format!("{id} in {}", ledger.partitions[sent.partition].name);
                let sentence = "was acknowledged as a duplicate, but is not in the log";
                let violation = Violation::new(Check::Ack, audit.time, object, sentence);
                if let Some(violation) = ledger.unless_waived(violation, &ledger.subject(sent.partition)) {
                    return found.push(violation);
                }
            }
        }
    }
}
