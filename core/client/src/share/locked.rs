//! Decodes the records that a leader has locked for this member, within a memory limit.
//!
//! Batches beyond the limit stay compressed until the records before them are handed out. To release them instead would count as a
//! delivery, and the leader archives a record after a few.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_common::types::{Offset, TopicPartition};
use klamm_wire::batch::{BatchError, Batches};
use klamm_wire::messages::share_fetch_response::AcquiredRecords;

use super::session::GAP;
use super::{Decision, Effects, ShareConsumer, ShareError, SharedRecord};
use crate::NodeRef;
use crate::consumer::{Budget, read_records};

/// Locked records of one partition that are not decoded yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Locked {
    pub(super) node: NodeRef,
    pub(super) name: TopicPartition,
    /// Whole batches. Other members may have some of their records.
    pub(super) batches: Bytes,
    pub(super) acquired: Vec<AcquiredRecords>,
}

impl Locked {
    /// Splits off the offsets from `end` on, if there are any.
    fn split_off(&mut self, end: Offset) -> Option<Self> {
        let later = self.acquired.iter().filter(|range| range.last_offset >= end);
        let acquired: Vec<_> = later
            .map(|range| AcquiredRecords { first_offset: range.first_offset.max(end), ..range.clone() })
            .collect();

        self.acquired.retain(|range| range.first_offset < end);
        self.acquired.iter_mut().for_each(|range| range.last_offset = range.last_offset.min(end - 1));
        (!acquired.is_empty()).then(|| Self { acquired, ..self.clone() })
    }

    /// The offset after the first batch that reaches `offset`.
    fn end_of_batch(&self, offset: Offset) -> Option<Offset> {
        let lasts = Batches::new(self.batches.clone()).map_while(Result::ok).map(|batch| batch.last_offset());
        lasts.filter(|last| *last >= offset).map(|last| last.saturating_add(1)).next()
    }
}

impl ShareConsumer {
    /// Buffers as many of the records as the limit allows, and defers the others.
    pub(super) fn decode(&mut self, mut locked: Locked, fx: &mut Effects) {
        let Some(first) = locked.acquired.iter().map(|range| range.first_offset).min() else { return };
        if self.buffered.is_empty() {
            self.decoded_bytes = 0;
        }
        let limit = self.config.max_decompressed_bytes;
        let Some(memory) = limit.checked_sub(self.decoded_bytes) else {
            return self.deferred.push_back(locked);
        };

        let budget = Budget { batch: limit, held: usize::MAX, memory, marks_transactions: false };
        let (read, error) = read_records(&locked.name, first, locked.batches.clone(), &[], budget);
        self.decoded_bytes += read.memory_bytes;
        let end = match error {
            None => read.is_partial.then_some(read.next_offset),
            // Its checksum is valid, so the batches after it can be read.
            Some(BatchError::TooLarge { .. } | BatchError::TooManyRecords { .. }) => {
                locked.end_of_batch(read.next_offset)
            }
            Some(_) => None,
        };
        if let Some(rest) = end.filter(|end| *end > first).and_then(|end| locked.split_off(end)) {
            self.deferred.push_front(rest);
        }

        let without_record = if error.is_some() { Decision::Reject.to_wire() } else { GAP };
        let mut records = read.records.into_iter().peekable();
        let mut rest = Vec::new();
        for AcquiredRecords { first_offset, last_offset, delivery_count, .. } in &locked.acquired {
            let mut next = *first_offset;
            while records.next_if(|record| record.offset < next).is_some() {}
            while let Some(record) = records.next_if(|record| record.offset <= *last_offset) {
                if next < record.offset {
                    rest.push((next, record.offset - 1, without_record));
                }
                next = record.offset + 1;
                let shared = SharedRecord { record, delivery_count: *delivery_count };
                self.buffered.push_back((locked.node.clone(), shared));
            }
            if next <= *last_offset {
                rest.push((next, *last_offset, without_record));
            }
        }
        self.settle_ranges(&locked.node, &locked.name, rest);

        if let Some(error) = error {
            self.report(ShareError::Damaged(locked.name, error), fx);
        }
    }

    /// Decodes deferred records once the buffer is empty.
    pub(super) fn decode_deferred(&mut self, fx: &mut Effects) {
        while self.buffered.is_empty()
            && let Some(locked) = self.deferred.pop_front()
        {
            self.decode(locked, fx);
        }
    }

    /// Lets other members have the deferred records.
    pub(super) fn release_deferred(&mut self) {
        for locked in core::mem::take(&mut self.deferred) {
            let release = |range: &AcquiredRecords| {
                (range.first_offset, range.last_offset, Decision::Release.to_wire())
            };
            self.settle_ranges(&locked.node, &locked.name, locked.acquired.iter().map(release).collect());
        }
    }
}
