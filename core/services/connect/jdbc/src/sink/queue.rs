//! The changes that are not durable yet, and the size of the next batch.
//!
//! When the server refuses a batch, the next is half as long, and after a success it is twice as long. So a refused record is found
//! in a logarithmic number of transactions, and the records around it are written in order.

use std::collections::VecDeque;
use std::mem::take;

use klamm_connect_api::{Error, SinkProgress};

use super::change::{Action, Change, Partition};
use super::fence::Offsets;

/// Limits a batch. The queue takes records while it has less than two batches.
const BATCH_BYTES_MAX: usize = 8 << 20;

#[derive(Clone, Debug)]
pub(super) struct Queue {
    changes: VecDeque<Change>,
    size_bytes: usize,
    batch_size: usize,
    /// The length of the next batch.
    limit: usize,
    /// Whether the server has refused the first change alone.
    is_first_suspect: bool,
    is_skipping: bool,
    /// The changes that were below the stored offsets.
    pub(super) skipped_count: u64,
    progress: SinkProgress,
}

impl Queue {
    pub(super) fn new(batch_size: usize) -> Self {
        let (changes, progress) = Default::default();
        Self {
            changes,
            size_bytes: 0,
            batch_size,
            limit: batch_size,
            is_first_suspect: false,
            is_skipping: false,
            skipped_count: 0,
            progress,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(super) fn has_room(&self) -> bool {
        self.changes.len() < 2 * self.batch_size && self.size_bytes < 2 * BATCH_BYTES_MAX
    }

    pub(super) fn push(&mut self, change: Change) {
        self.size_bytes += change.size_bytes;
        self.changes.push_back(change);
    }

    /// The changes that the next transaction may cover.
    pub(super) fn batch(&mut self) -> &mut [Change] {
        let mut bytes = 0;
        let fitting = self.changes.iter().take(self.limit).take_while(|change| {
            bytes += change.size_bytes;
            bytes - change.size_bytes < BATCH_BYTES_MAX
        });
        let count = fitting.count();
        &mut self.changes.make_contiguous()[..count]
    }

    /// The offsets after the first `count` changes.
    pub(super) fn next_offsets(&self, count: usize) -> Offsets {
        let (mut offsets, mut changes) = (Offsets::new(), self.changes.iter().take(count).peekable());
        while let Some(change) = changes.next() {
            if changes.peek().is_none_or(|next| next.partition != change.partition) {
                offsets.insert(change.partition.clone(), change.offset + 1);
            }
        }
        offsets
    }

    /// Skips the changes of the batch that have been written before. Returns whether that starts with this batch.
    pub(super) fn skip_below(&mut self, stored: &Offsets) -> bool {
        let written = self.batch().iter_mut().filter(|change| change.offset < stored[&change.partition]);
        let actions =
            Vec::from_iter(written.map(|change| std::mem::replace(&mut change.action, Action::Skip)));
        self.skipped_count += actions.iter().filter(|action| !matches!(action, Action::Skip)).count() as u64;
        let is_skipping = !actions.is_empty();
        !std::mem::replace(&mut self.is_skipping, is_skipping) && is_skipping
    }

    pub(super) fn complete(&mut self, count: usize) {
        self.progress.durable.extend(self.next_offsets(count));
        self.size_bytes -= self.changes.drain(..count).map(|change| change.size_bytes).sum::<usize>();
        self.limit = if count == self.limit { self.batch_size.min(2 * count) } else { self.limit };
        self.is_first_suspect = false;
    }

    /// The server has refused the first `count` changes. Returns whether that is final: one change is tried twice.
    pub(super) fn on_refused(&mut self, count: usize) -> bool {
        self.limit = (count / 2).max(1);
        count == 1 && std::mem::replace(&mut self.is_first_suspect, true)
    }

    pub(super) fn reject(&mut self, error: Error) {
        let Change { partition: (topic, partition), offset, .. } = &self.changes[0];
        self.progress.rejected.push((topic.clone(), *partition, *offset, error));
        self.complete(1);
    }

    pub(super) fn has_rejections(&self) -> bool {
        !self.progress.rejected.is_empty()
    }

    pub(super) fn take_progress(&mut self) -> SinkProgress {
        take(&mut self.progress)
    }

    pub(super) fn retain(&mut self, keeps: impl Fn(&Partition) -> bool) {
        self.changes.retain(|change| keeps(&change.partition));
        self.size_bytes = self.changes.iter().map(|change| change.size_bytes).sum();
        self.is_first_suspect = false;
    }
}
