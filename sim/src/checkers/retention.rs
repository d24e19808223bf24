//! RET: compaction keeps the newest record of each key, and a key that is deleted does not come back.
//!
//! Of everything that was promised to be in a compacted partition, a record may be missing for two reasons only: there is a
//! later one of its key, or there was a tombstone, and that is gone with all that came before it. So where a promised record is
//! missing and has no successor, it was a tombstone, or was deleted by one, and nothing older of its key may be left.

use klamm_core::sorted::SortedMap;

use super::{Check, Violation, record_id};
use crate::clients::auditor::{Audit, AuditedLog};
use crate::clients::record::RecordId;
use crate::ledger::{Fate, Ledger, PartitionFacts, PartitionId};
use crate::waivers::LOST_SUCCESSOR;

/// Looks at every promise that a compacted log does not hold.
pub fn check(ledger: &Ledger, audit: &Audit, found: &mut Vec<Violation>) {
    for (partition, facts) in ledger.partitions.iter().enumerate().filter(|(_, facts)| facts.is_compacted) {
        let Some(log) = audit.logs.get(&partition) else { continue };
        if let Some((offset, sentence)) = check_log(ledger, partition, facts, log) {
            let object = format!("{} offset {offset}", facts.name);
            found.push(Violation::new(Check::Ret, audit.time, object, sentence));
        }
    }
}

/// The first record that may not be missing, with the reason.
pub(super) fn check_log(
    ledger: &Ledger,
    partition: PartitionId,
    facts: &PartitionFacts,
    log: &AuditedLog,
) -> Option<(i64, String)> {
    let mut offsets: SortedMap<u32, Vec<i64>> = SortedMap::new();
    for (offset, id) in &log.records {
        offsets.entry(id.kept_key()).or_default().push(*offset);
    }
    let successors = Successors::in_partition(ledger, partition);
    // What somebody has deleted may be back in part after a loss of power: followers hear of it, and remember it later.
    let start = log.start.max(facts.delete_asked);
    let promised = facts.acknowledged.range(start..).chain(facts.seen.range(start..));
    for (offset, promise) in promised.filter(|(offset, _)| log.at(**offset).is_none()) {
        let (id, key) = (promise.id, promise.id.kept_key());
        let there = offsets.get(&key).map_or(&[][..], Vec::as_slice);
        if there.last().is_some_and(|other| other > offset) {
            // What is older than that may still be there: a follower that copies a compacted log has its own older part.
            continue;
        }
        let finding = if let Some(older) = there.first().filter(|other| *other < offset) {
            let what = if id.is_tombstone() { "deleted the key" } else { "has replaced it" };
            (
                *older,
                format!("is still in the log, but record {id}, which {what} at offset {offset}, was removed"),
            )
        } else if !id.is_tombstone() && !successors.may_have_deleted(key, *offset) {
            (*offset, format!("record {id} was the latest record of its key, but compaction removed it"))
        } else {
            continue;
        };
        let subject = ledger.subject(partition).granted_if(successors.was_lost(key, log), &LOST_SUCCESSOR);
        if ledger.waive(Check::Ret, ledger.expiry.now, &subject).is_none() {
            return Some(finding);
        }
    }
    None
}

/// What may have come behind the records of a partition that is compacted, by key: everything that was sent there is looked
/// at once, however many promises are asked about.
pub(super) struct Successors(SortedMap<u32, Successor>);

struct Successor {
    /// A record of the key was committed, and lost legally afterwards: compaction had taken those before it.
    is_lost: bool,
    /// Records of which nobody was told whether they were committed, in a partition that has legally lost some.
    doubtful: Vec<RecordId>,
    /// The last offset at which a record of the key may have come.
    last: i64,
    /// The last offset at which a tombstone of the key may have come.
    last_tombstone: i64,
}

impl Successors {
    /// Those of one partition.
    pub(super) fn in_partition(ledger: &Ledger, partition: PartitionId) -> Self {
        let has_lost = ledger.has_lost(partition);
        let mut keys = SortedMap::new();
        for (producer, facts) in ledger.producers.iter().enumerate() {
            let sent = facts.sent.iter().enumerate().filter(|(_, sent)| sent.partition == partition);
            for (number, sent) in sent {
                let last = match sent.fate {
                    // One that is sent again without a sequence may be there once more, behind everything.
                    Fate::Acknowledged(offset) if facts.idempotent => offset,
                    Fate::Refused => continue,
                    _ => i64::MAX,
                };
                let id = record_id(producer, number);
                let doubtful = Vec::new();
                let none = Successor { is_lost: false, doubtful, last: i64::MIN, last_tombstone: i64::MIN };
                let successor = keys.entry(id.kept_key()).or_insert(none);
                successor.is_lost |= sent.fate == Fate::Excused;
                if sent.fate == Fate::Unknown && has_lost {
                    successor.doubtful.push(id);
                }
                successor.last = successor.last.max(last);
                if id.is_tombstone() {
                    successor.last_tombstone = successor.last_tombstone.max(last);
                }
            }
        }
        Self(keys)
    }

    /// Whether compaction may have taken a promised record.
    pub(super) fn may_have_replaced(&self, id: RecordId, offset: i64) -> bool {
        id.is_tombstone() || self.0.get(&id.kept_key()).is_some_and(|successor| successor.last > offset)
    }

    /// Whether a tombstone of the key may have come behind an offset.
    fn may_have_deleted(&self, key: u32, offset: i64) -> bool {
        self.0.get(&key).is_some_and(|successor| successor.last_tombstone > offset)
    }

    /// Whether one of the key was committed and lost, or may have been.
    fn was_lost(&self, key: u32, log: &AuditedLog) -> bool {
        let is_lost = |it: &Successor| it.is_lost || it.doubtful.iter().any(|id| !log.holds(*id));
        self.0.get(&key).is_some_and(is_lost)
    }
}
