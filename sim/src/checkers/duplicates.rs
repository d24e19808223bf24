//! DUP: no record of an idempotent producer is in the log twice, or was there before at another place.

use klamm_core::sorted::SortedMap;
use klamm_core::types::{LeaderEpoch, Offset};

use super::{Check, Violation};
use crate::clients::auditor::Audit;
use crate::clients::record::RecordId;
use crate::clock::Time;
use crate::ledger::{Ledger, PartitionId};
use crate::network::Stamp;
use crate::waivers::{DEPOSED_LEADER, FORGOTTEN_PRODUCER, LOST_PRODUCER_STATE};

/// Looks for repetitions in every partition.
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for (partition, log) in &audit.logs {
        let mut first = SortedMap::new();
        for (offset, id) in &log.records {
            if !ledger.producers[id.producer as usize].idempotent {
                continue;
            }
            let facts = &ledger.partitions[*partition];
            let (earlier, subject) = match (first.insert(*id, *offset), ledger.repeats(*id, *offset)) {
                (Some(earlier), _) => (earlier, ledger.subject(*partition)),
                (None, Some(earlier)) => (earlier, facts.repetition(earlier, *offset)),
                (None, None) => continue,
            };
            let sentence =
                format!("was written twice to {}, at offset {offset} and at offset {earlier}", facts.name);
            let violation = Violation::new(Check::Dup, audit.time, id.to_string(), sentence);
            if let Some(violation) = ledger.unless_waived(violation, &subject) {
                return found.push(violation);
            }
        }
    }
}

/// A batch with the next sequence number that a leader has rejected as out of order.
pub(crate) struct Rejected<'a> {
    /// Its first record.
    pub(crate) id: RecordId,
    pub(crate) partition: PartitionId,
    /// The response, and the leader epoch in it; -1 if that is not known.
    pub(crate) response: (&'a Stamp, LeaderEpoch),
    /// The same of the responses on which its sequence number relies.
    pub(crate) earlier: Vec<(&'a Stamp, LeaderEpoch)>,
    /// The offset of the producer's previous batch; 0 if there is none.
    pub(crate) previous: Offset,
}

/// The earlier batches were acknowledged, so the leader has to know their sequence numbers.
pub(crate) fn rejected(ledger: &mut Ledger, now: Time, batch: &Rejected<'_>) {
    let Rejected { id, partition, response: (stamp, epoch), .. } = *batch;
    let is_lost = batch.earlier.iter().any(|(stamp, epoch)| !ledger.still_stands(partition, stamp, *epoch));
    let subject = ledger
        .subject(partition)
        .granted_if(is_lost, &LOST_PRODUCER_STATE)
        .granted_if(!ledger.is_newest_leader(partition, stamp.node, epoch), &DEPOSED_LEADER)
        .granted_if(ledger.knows_from(partition) > batch.previous, &FORGOTTEN_PRODUCER);
    let object = format!("{id} in {}", ledger.partitions[partition].name);
    let sentence = "has the next sequence number, but was rejected as out of order";
    ledger.raise(Violation::new(Check::Dup, now, object, sentence), &subject);
}
