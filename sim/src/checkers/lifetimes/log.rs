//! The model of one replica's log: the segments and batches that the node has written or loaded.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use klamm_core::sorted::SortedMap;
use klamm_core::types::{Offset, TopicIdPartition, TopicPartition};

use super::compaction::Pass;
use super::groups::Groups;
use super::producers::Producer;
use super::transactions::Transactions;
use crate::clients::record::{self, ReadRecord};

/// Bytes of a batch before its records, and before the part that its CRC covers.
const HEADER: usize = 61;
const CRC_END: usize = 21;

/// One batch.
#[derive(Clone, Debug, Default)]
pub(super) struct Batch {
    pub(super) base: Offset,
    /// Exclusive.
    pub(super) end: Offset,
    pub(super) size: u64,
    pub(super) attributes: i16,
    pub(super) base_timestamp: i64,
    pub(super) max_timestamp: i64,
    pub(super) producer_id: i64,
    pub(super) is_empty: bool,
    /// Only in compacted topics.
    pub(super) records: Vec<ReadRecord>,
}

impl Batch {
    /// Reads the header of a batch that lies in several parts.
    pub(super) fn header(parts: &[impl AsRef<[u8]>]) -> Option<Self> {
        let (mut bytes, mut filled) = ([0; HEADER], 0);
        for part in parts.iter().map(AsRef::as_ref) {
            let count = part.len().min(HEADER - filled);
            bytes[filled..filled + count].copy_from_slice(&part[..count]);
            filled += count;
        }
        let mut header = &bytes[..];
        let (base, size) = (header.get_i64(), u64::from(header.get_u32()) + 12);
        header.advance(9);
        let (attributes, count) = (header.get_i16(), i64::from(header.get_i32()) + 1);
        let (base_timestamp, max_timestamp, producer_id) =
            (header.get_i64(), header.get_i64(), header.get_i64());
        header.advance(6);
        let (end, is_empty, records) = (base.checked_add(count)?, header.get_u32() == 0, Vec::new());
        let batch = Self {
            base,
            end,
            size,
            attributes,
            base_timestamp,
            max_timestamp,
            producer_id,
            is_empty,
            records,
        };
        (filled == HEADER && size >= HEADER as u64).then_some(batch)
    }

    /// Reads one whole batch that the node writes.
    pub(super) fn written(parts: &[Bytes], with_records: bool) -> Option<Self> {
        let mut batch = Self::header(parts)?;
        if with_records {
            batch.records = record::decode(parts.concat().into()).ok()?.pop()?.records;
        }
        Some(batch)
    }

    /// Reads whole batches from a file, up to an offset; `None` if one is corrupt.
    pub(super) fn all(mut bytes: &[u8], end: Offset, with_records: bool) -> Option<Vec<Self>> {
        let mut batches: Vec<Self> = Vec::new();
        while !bytes.is_empty() && batches.last().is_none_or(|last| last.end < end) {
            let mut batch = Self::header(&[bytes])?;
            let (whole, rest) = bytes.split_at_checked(usize::try_from(batch.size).ok()?)?;
            if with_records {
                batch.records = record::decode(Bytes::copy_from_slice(whole)).ok()?.pop()?.records;
            } else if crc32c::crc32c(&whole[CRC_END..]) != (&whole[CRC_END - 4..]).get_u32() {
                return None;
            }
            batches.push(batch);
            bytes = rest;
        }
        Some(batches)
    }

    pub(super) fn has_log_append_time(&self) -> bool {
        self.attributes & 0x08 != 0
    }

    pub(super) fn is_transactional(&self) -> bool {
        self.attributes & 0x10 != 0
    }

    pub(super) fn is_marker(&self) -> bool {
        self.attributes & 0x20 != 0
    }

    /// Whether it is an abort marker. The key of a control record is its version and its type.
    pub(super) fn aborts(&self) -> bool {
        let key = self.records.first().and_then(|record| record.key.as_deref());
        self.is_marker() && key.is_some_and(|key| key.ends_with(&[0, 0]))
    }

    /// From when on its tombstones or its marker may be removed (KIP-534).
    pub(super) fn delete_horizon(&self) -> Option<i64> {
        (self.attributes & 0x40 != 0).then_some(self.base_timestamp)
    }

    /// The timestamp that counts for retention; `None` without records or without timestamps.
    pub(super) fn timestamp(&self) -> Option<i64> {
        (!self.is_empty && self.max_timestamp >= 0).then_some(self.max_timestamp)
    }
}

/// One segment file.
#[derive(Clone, Debug, Default)]
pub(super) struct Segment {
    pub(super) base: Offset,
    pub(super) batches: Vec<Batch>,
}

impl Segment {
    pub(super) fn size(&self) -> u64 {
        self.batches.iter().map(|batch| batch.size).sum()
    }
}

/// One open replica.
#[derive(Clone, Debug)]
pub(super) struct Log {
    pub(super) id: TopicIdPartition,
    pub(super) name: TopicPartition,
    pub(super) has_records: bool,
    pub(super) start: Offset,
    /// Never empty. The last one is active.
    pub(super) segments: VecDeque<Segment>,
    pub(super) pass: Option<Pass>,
    pub(super) producers: SortedMap<i64, Producer>,
    /// Only on the leader of a coordinator's partition.
    pub(super) groups: Option<Groups>,
    pub(super) transactions: Option<Transactions>,
}

impl Log {
    pub(super) fn batches(&self) -> impl DoubleEndedIterator<Item = &Batch> {
        self.segments.iter().flat_map(|segment| &segment.batches)
    }

    /// Raises the log start offset, and drops the segments that lie below it.
    pub(super) fn raise_start(&mut self, start: Offset) {
        self.start = start;
        while self.segments.get(1).is_some_and(|next| next.base <= start) {
            self.segments.pop_front();
        }
    }

    /// Replaces the segments from `base` to `end` with one that has these batches.
    pub(super) fn replace(&mut self, (base, end): (Offset, Offset), batches: Vec<Batch>) {
        self.segments.retain(|segment| !(base..end).contains(&segment.base));
        let index = self.segments.partition_point(|segment| segment.base < base);
        self.segments.insert(index, Segment { base, batches });
        self.raise_start(self.start);
    }

    /// Whether the next marker of a batch's producer aborts it.
    pub(super) fn is_aborted(&self, batch: &Batch) -> bool {
        let is_its_marker = |other: &&Batch| {
            other.base > batch.base && other.is_marker() && other.producer_id == batch.producer_id
        };
        batch.is_transactional() && self.batches().find(is_its_marker).is_some_and(Batch::aborts)
    }
}
