//! Records out of fetched batches.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{BatchError, BatchView, Batches, ControlRecordType};
use klamm_wire::messages::fetch_response::AbortedTransaction;

use super::ConsumerRecord;
use super::subscription::held_bytes;
use klamm_common::sorted::SortedSet;
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

pub(super) const TRANSACTIONAL_HEADER: &str = "__klamm_transactional";

/// How much is decoded, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    /// A batch that is larger after decompression is an error.
    pub(crate) batch: usize,
    /// No further batch is read once [`Read::held_bytes`] exceeds this.
    pub(crate) held: usize,
    /// The same for [`Read::memory_bytes`].
    pub(crate) memory: usize,
    /// Whether the records of transactions also get [`TRANSACTIONAL_HEADER`].
    pub(crate) marks_transactions: bool,
}

/// What the batches of one partition hold from an offset on.
pub(crate) struct Read {
    pub(crate) records: VecDeque<ConsumerRecord>,
    /// Epoch and base offset of each.
    pub(super) batches: Vec<(LeaderEpoch, Offset)>,
    pub(crate) next_offset: Offset,
    /// The sum of [`held_bytes`] of the records.
    pub(super) held_bytes: usize,
    /// At least `held_bytes`. It includes skipped records, which share their buffer with the others.
    pub(crate) memory_bytes: usize,
    /// The budget has ended it, so batches may be left.
    pub(crate) is_partial: bool,
}

/// Reads whole batches: drops what lies below `from`, control records and aborted transactions.
///
/// The next offset follows the last *batch*, not the last record: compaction and markers leave gaps. A batch that
/// cannot be read ends it, with what came before intact. So does the first batch that exceeds `budget`.
pub(crate) fn read_records(
    name: &TopicPartition,
    from: Offset,
    bytes: Bytes,
    aborted: &[AbortedTransaction],
    budget: Budget,
) -> (Read, Option<BatchError>) {
    let mut read = Read {
        records: VecDeque::new(),
        batches: Vec::new(),
        next_offset: from,
        held_bytes: 0,
        memory_bytes: 0,
        is_partial: false,
    };
    let mut filter = AbortFilter::new(aborted);
    for batch in Batches::new(bytes) {
        let outcome = batch.and_then(|batch| {
            batch.verify_crc()?;
            if batch.last_offset() < from {
                return Ok(());
            }
            if filter.lets_through(&batch, budget.batch)? {
                let before = read.records.len();
                let content_bytes = read_batch(name, from, &batch, budget.batch, &mut read.records)?;
                if budget.marks_transactions && batch.is_transactional() {
                    read.records
                        .range_mut(before..)
                        .for_each(|it| it.headers.push((TRANSACTIONAL_HEADER.into(), None)));
                }
                let held = read.records.range(before..).map(held_bytes).sum::<usize>();
                read.held_bytes += held;
                read.memory_bytes += held.max(content_bytes);
            }
            read.batches.push((batch.partition_leader_epoch(), batch.base_offset()));
            read.next_offset = batch.last_offset() + 1;
            Ok(())
        });
        if let Err(error) = outcome {
            return (read, Some(error));
        }
        if read.held_bytes > budget.held || read.memory_bytes > budget.memory {
            read.is_partial = true;
            break;
        }
    }
    (read, None)
}

/// Returns the size of the batch's records after decompression.
fn read_batch(
    name: &TopicPartition,
    from: Offset,
    batch: &BatchView,
    limit: usize,
    records: &mut VecDeque<ConsumerRecord>,
) -> Result<usize, BatchError> {
    let header = batch.header();
    let is_log_append_time = batch.is_log_append_time();
    // The limit is on growth. The batch itself is in memory already.
    let decoded = batch.records_bounded(limit.max(batch.len()))?;
    let content_bytes = decoded.content_len();
    // The count is not trusted beyond the size of the batch.
    records.reserve(usize::try_from(header.records_count).unwrap_or(0).min(batch.len()));
    let before = records.len();
    for record in decoded {
        let record = match record {
            Ok(record) => record,
            Err(error) => {
                records.truncate(before); // a batch is handed out whole or not at all
                return Err(error);
            }
        };
        let offset = header.base_offset + i64::from(record.offset_delta);
        if offset < from {
            continue;
        }
        records.push_back(ConsumerRecord {
            partition: name.clone(),
            offset,
            leader_epoch: header.partition_leader_epoch,
            timestamp_ms: match is_log_append_time {
                true => header.max_timestamp,
                false => header.base_timestamp.wrapping_add(record.timestamp_delta),
            },
            is_log_append_time,
            key: record.key,
            value: record.value,
            headers: record.headers,
        });
    }
    Ok(content_bytes)
}

/// Hides aborted transactions: a producer's batches from the first offset of the transaction to its abort marker.
struct AbortFilter<'a> {
    /// Not reached yet, by first offset.
    ahead: Vec<&'a AbortedTransaction>,
    /// Producers whose transaction is being hidden.
    hidden: SortedSet<i64>,
}

impl<'a> AbortFilter<'a> {
    fn new(aborted: &'a [AbortedTransaction]) -> Self {
        let mut ahead: Vec<&AbortedTransaction> = aborted.iter().collect();
        ahead.sort_by_key(|aborted| core::cmp::Reverse(aborted.first_offset));
        Self { ahead, hidden: SortedSet::new() }
    }

    fn lets_through(&mut self, batch: &BatchView, limit: usize) -> Result<bool, BatchError> {
        while self.ahead.last().is_some_and(|aborted| aborted.first_offset <= batch.last_offset()) {
            let reached = self.ahead.pop().expect("there is a last one");
            self.hidden.insert(reached.producer_id);
        }
        if batch.is_control() {
            if is_abort_marker(batch, limit)? {
                self.hidden.remove(&batch.producer_id());
            }
            return Ok(false);
        }
        Ok(!(batch.is_transactional() && self.hidden.contains(&batch.producer_id())))
    }
}

fn is_abort_marker(batch: &BatchView, limit: usize) -> Result<bool, BatchError> {
    let Some(marker) = batch.records_decompressed(limit)?.without_headers().next().transpose()? else {
        return Ok(false);
    };
    let kind = marker.key.as_ref().and_then(|key| ControlRecordType::of_key(key).ok()).flatten();
    Ok(kind == Some(ControlRecordType::Abort))
}
