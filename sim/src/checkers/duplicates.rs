//! DUP: no record of an idempotent producer is in the log twice, or was there before at another place.

use klamm_core::sorted::SortedMap;

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::ledger::Ledger;

/// Looks for repetitions in every partition.
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for (partition, log) in &audit.logs {
        let mut first = SortedMap::new();
        for (offset, id) in &log.records {
            if !ledger.producers[id.producer as usize].idempotent {
                continue;
            }
            let earlier = first.insert(*id, *offset).or_else(|| ledger.repeats(*id, *offset));
            if let Some(earlier) = earlier {
                let name = &ledger.partitions[*partition].name;
                let sentence =
                    format!("was written twice to {name}, at offset {offset} and at offset {earlier}");
                found.push(Violation::new(Check::Dup, audit.time, id.to_string(), sentence));
                return;
            }
        }
    }
}
