//! RET: what compaction leaves of a partition is right on every replica, not only on the one that leads when all is over.
//!
//! A log that lacks a tombstone, or the end of a transaction, does no harm for as long as nobody reads it: the replica has to
//! lead first, or another one has to copy it. So at the end every copy is read from its disk, and held against the same
//! promises as the leader's.

use bytes::Bytes;
use klamm_core::sorted::SortedMap;

use super::{Check, Violation, retention};
use crate::clients::auditor::AuditedLog;
use crate::clients::record::{self, ReadBatch};
use crate::clock::Time;
use crate::ledger::{Ledger, PartitionId};
use crate::network::NodeId;

/// One replica of a partition of the workload, as it lies on its disk.
pub(crate) struct Copy<'a> {
    pub(crate) node: NodeId,
    pub(crate) partition: PartitionId,
    /// First offset that may be read, and the first one behind its last batch: at rest, all of it is committed.
    pub(crate) bounds: (i64, i64),
    /// The content of its segments, oldest first.
    pub(crate) segments: Vec<&'a [u8]>,
}

/// What is wrong with a copy of a partition that is compacted.
pub(crate) fn check(ledger: &Ledger, now: Time, copy: &Copy<'_>) -> Option<Violation> {
    let facts = &ledger.partitions[copy.partition];
    let batches = copy.segments.iter().flat_map(|bytes| {
        let batches = record::decode(Bytes::copy_from_slice(bytes));
        // What cannot be read is found by whoever reads it.
        batches.unwrap_or_default()
    });
    let batches: Vec<ReadBatch> = batches.filter(|batch| batch.end > copy.bounds.0).collect();
    let (offset, sentence) = if facts.is_transactional {
        let subject = ledger.transaction_subject(None, &[copy.partition]);
        unended(&batches).filter(|_| ledger.waive(Check::Ret, now, &subject).is_none())?
    } else {
        retention::check_log(ledger, copy.partition, facts, &read(ledger, copy, &batches))?
    };
    let object = format!("{} offset {offset}", facts.name);
    Some(Violation::new(Check::Ret, now, object, format!("on n{}: {sentence}", copy.node)))
}

fn read(ledger: &Ledger, copy: &Copy<'_>, batches: &[ReadBatch]) -> AuditedLog {
    let (start, end) = copy.bounds;
    let batches = batches.iter().filter(|batch| !batch.is_control());
    let records = batches.flat_map(|batch| batch.records.iter().map(move |record| (batch, record)));
    let records = records.filter(|(_, record)| (start..end).contains(&record.offset));
    // A record that nobody has sent is found by readers.
    let records = records.filter_map(|(batch, record)| {
        Some((record.offset, ledger.identify(copy.partition, batch, record).ok()?))
    });
    AuditedLog { start, end, records: records.collect() }
}

/// The first record of a transaction whose end is gone: whoever goes through this log takes the transaction for open, or for a
/// part of the next one of its producer.
fn unended(batches: &[ReadBatch]) -> Option<(i64, String)> {
    let mut open: SortedMap<i64, (i16, i64)> = SortedMap::new();
    for batch in batches.iter().filter(|batch| !batch.records.is_empty()) {
        let producer = batch.producer;
        if batch.is_control() {
            open.remove(&producer.id);
        } else if batch.is_transactional() {
            let (epoch, first) = *open.entry(producer.id).or_insert((producer.epoch, batch.base_offset));
            if epoch != producer.epoch {
                return Some((first, told(producer.id, epoch)));
            }
        }
    }
    open.into_iter().map(|(id, (epoch, first))| (first, told(id, epoch))).min()
}

fn told(producer: i64, epoch: i16) -> String {
    format!(
        "a record of producer {producer} in epoch {epoch} is in the log, but its transaction marker is missing"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::record::{BatchProducer, ReadRecord};

    const TRANSACTIONAL: i16 = 0x10;
    const MARKER: i16 = 0x30;

    fn batch(base_offset: i64, attributes: i16, epoch: i16) -> ReadBatch {
        let record = ReadRecord { offset: base_offset, timestamp: 0, key: None, value: None, name: None };
        let producer = BatchProducer { id: 7, epoch, base_sequence: 0 };
        let (end, leader_epoch) = (base_offset + 1, 0);
        ReadBatch { base_offset, end, leader_epoch, attributes, producer, records: vec![record] }
    }

    /// Goal: a marker that is gone is missed where its records are there, and only there.
    #[test]
    fn records_need_the_end_of_their_transaction() {
        let whole = [
            batch(0, TRANSACTIONAL, 1),
            batch(1, MARKER, 2),
            batch(2, TRANSACTIONAL, 2),
            batch(3, MARKER, 3),
        ];
        assert_eq!(unended(&whole), None);
        assert_eq!(unended(&whole[1..]), None, "the records are gone, the marker is not");
        let without = |place: usize| {
            let mut batches = whole.to_vec();
            batches.remove(place);
            unended(&batches).map(|(offset, _)| offset)
        };
        assert_eq!((without(1), without(3)), (Some(0), Some(2)));
        let empty = ReadBatch { records: Vec::new(), ..batch(0, TRANSACTIONAL, 1) };
        assert_eq!(unended(&[empty, batch(2, TRANSACTIONAL, 2), batch(3, MARKER, 3)]), None, "compacted");
    }
}
