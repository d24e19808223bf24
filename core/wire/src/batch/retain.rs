//! Taking records out of a batch that stands in a log: what compaction leaves of it.

use alloc::vec::Vec;

use bytes::Bytes;

use super::record::{RecordRef, visit};
use super::{BatchBuilder, BatchError, BatchHeader, BatchView, HEADER_SIZE, NONE};
use crate::compression::Codec;

/// What is left of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Retained {
    /// All of it, as it is.
    Unchanged,
    /// Some records, or all of them with a delete horizon.
    Rewritten(Bytes),
    /// No record.
    Nothing,
}

/// The batch with the records that `keeps` wants, told the offset, the key and whether there is a value.
///
/// Offsets, sequences, producer, leader epoch and codec stay. If a tombstone is left, or `sets_horizon`, and the batch has
/// no delete horizon yet, it gets `horizon`: the time in ms from which on its tombstones, or its marker, may go.
///
/// # Errors
/// The batch is damaged, or a codec is not built in.
///
/// Source: KIP-534. Kafka: `MemoryRecords.filterTo`.
pub fn retain(
    batch: &BatchView,
    horizon: i64,
    sets_horizon: bool,
    mut keeps: impl FnMut(i64, Option<&[u8]>, bool) -> bool,
) -> Result<Retained, BatchError> {
    let base_offset = batch.header().base_offset;
    retain_records(batch, horizon, sets_horizon, |records| {
        records.retain(|it| keeps(base_offset + i64::from(it.offset_delta), it.key, it.value.is_some()));
    })
}

/// The same as [`retain`], for whoever wants to see all records at once: `choose` removes those that go, and keeps the order.
///
/// # Errors
/// The batch is damaged, or a codec is not built in.
pub fn retain_records(
    batch: &BatchView,
    horizon: i64,
    sets_horizon: bool,
    choose: impl FnOnce(&mut Vec<RecordRef<'_>>),
) -> Result<Retained, BatchError> {
    let header = batch.header();
    let content = batch.decompressed_content(usize::MAX)?;
    let mut kept = Vec::new();
    visit(&content, header.records_count, |record| kept.push(record))?;
    choose(&mut kept);
    if kept.is_empty() {
        return Ok(Retained::Nothing);
    }
    let has_tombstone = kept.iter().any(|record| record.value.is_none());
    let has_horizon = header.attributes.has_delete_horizon();
    let gets_horizon = (has_tombstone || sets_horizon) && !has_horizon;
    if i32::try_from(kept.len()) == Ok(header.records_count) && !gets_horizon {
        return Ok(Retained::Unchanged);
    }
    let mut builder = BatchBuilder::new(batch.codec()?)
        .base_offset(header.base_offset)
        .leader_epoch(header.partition_leader_epoch)
        .producer(header.producer_id, header.producer_epoch, header.base_sequence)
        .last_offset_delta(header.last_offset_delta);
    if header.attributes.is_transactional() {
        builder = builder.transactional();
    }
    if header.attributes.is_control() {
        builder = builder.control();
    }
    if header.attributes.is_log_append_time() {
        builder = builder.log_append_time(header.max_timestamp);
    }
    if gets_horizon || has_horizon {
        builder = builder.delete_horizon(if gets_horizon { horizon } else { header.base_timestamp });
    }
    for record in kept {
        builder.append_ref(record.offset_delta, batch.timestamp(record.timestamp_delta), &record);
    }
    Ok(Retained::Rewritten(builder.build()?))
}

/// The batch without any record: what is left where its offsets, its producer's sequence or its epoch still say something.
///
/// Kafka: `DefaultRecordBatch.writeEmptyHeader`.
#[must_use]
pub fn emptied(batch: &BatchView) -> Bytes {
    let header = batch.header();
    let attributes = header.attributes.with_codec(Codec::None).with_delete_horizon(false);
    let mut empty = BatchHeader { attributes, base_timestamp: NONE, records_count: 0, ..header };
    let bytes: [u8; HEADER_SIZE] = empty.seal(&[]).expect("a header is small");
    Bytes::copy_from_slice(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(codec: Codec) -> BatchView {
        let mut builder = BatchBuilder::new(codec).base_offset(10).leader_epoch(3).producer(7, 2, 40);
        for (at, value) in [Some("a"), None, Some("c"), Some("d")].into_iter().enumerate() {
            let key = [b'k', b'0' + at as u8];
            builder.append(1000 + at as i64, Some(&key), value.map(str::as_bytes), &[]);
        }
        BatchView::parse_first(&builder.build().expect("small")).expect("just built")
    }

    /// Goal: offsets, sequences and timestamps stay what they were, whatever is taken out, with and without a codec.
    #[test]
    fn what_is_left_keeps_its_place() {
        for codec in [Codec::None, Codec::Lz4] {
            let batch = batch(codec);
            let Ok(Retained::Rewritten(bytes)) = retain(&batch, 5000, false, |offset, _, _| offset < 12)
            else {
                panic!("two of four")
            };
            let left = BatchView::parse_first(&bytes).expect("well formed");
            left.verify_crc().expect("sealed");
            let (before, after) = (batch.header(), left.header());
            assert_eq!((after.base_offset, after.last_offset()), (10, 13));
            assert_eq!((after.producer_id, after.producer_epoch, after.base_sequence), (7, 2, 40));
            assert_eq!(after.partition_leader_epoch, before.partition_leader_epoch);
            assert!(after.attributes.has_delete_horizon(), "a tombstone is left");
            assert_eq!((after.base_timestamp, after.max_timestamp), (5000, 1001));
            let records: Vec<_> =
                left.records_decompressed(1000).expect("good").map(Result::unwrap).collect();
            let told = records.iter().map(|it| (it.offset_delta, left.timestamp(it.timestamp_delta)));
            assert_eq!(told.collect::<Vec<_>>(), [(0, 1000), (1, 1001)]);
            let again = retain(&left, 9000, false, |_, _, _| true).expect("good");
            assert_eq!(again, Retained::Unchanged, "the horizon is set once");
        }
    }

    #[test]
    fn a_batch_without_tombstones_stays_as_it_is() {
        let batch = batch(Codec::None);
        assert_eq!(retain(&batch, 5000, false, |_, _, _| false), Ok(Retained::Nothing));
        let Ok(Retained::Rewritten(bytes)) = retain(&batch, 5000, false, |_, _, has_value| has_value) else {
            panic!("three of four")
        };
        let left = BatchView::parse_first(&bytes).expect("well formed");
        assert!(!left.has_delete_horizon());
        assert_eq!(retain(&left, 5000, false, |_, _, _| true), Ok(Retained::Unchanged));
        let empty = BatchView::parse_first(&emptied(&batch)).expect("well formed");
        empty.verify_crc().expect("sealed");
        assert_eq!((empty.len(), empty.records_count(), empty.last_offset()), (HEADER_SIZE, 0, 13));
        assert_eq!((empty.base_sequence(), empty.max_timestamp()), (40, 1003));
        assert_eq!(empty.records().count(), 0);
    }
}
