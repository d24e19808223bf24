//! What is written and what is synced; one sync in flight per log.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use crate::config::FlushPolicy;
use crate::cx::Cx;
use crate::disk::{DiskDone, DiskError, DiskOp, DiskStep, LogOp, Owner};
use crate::flaw::Flaw;
use crate::log::salvage::PLANNED;
use crate::log::segment::Suffix;
use crate::log::{Log, LogEvent, Phase};
use crate::types::Offset;

/// The most closed segments in one sync. It occupies a disk thread, and a file descriptor for each of their files.
const SEGMENTS_PER_SYNC: usize = 8;
/// With more closed segments than this waiting for a sync, later records are not acknowledged until the syncs catch up.
const UNSYNCED_SEGMENTS_MAX: usize = 16;

/// How far the disk has come.
///
/// Writes are answered in the order they were emitted, so each answer belongs to the oldest that is open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Durability {
    written_end: Offset,
    synced_end: Offset,
    /// Log end offsets after each write that is under way, oldest first.
    writing: VecDeque<Offset>,
    /// What the sync under way will have made durable.
    syncing: Option<Offset>,
    /// Closed segments no sync has been emitted for since they were closed.
    closed: Vec<Offset>,
    /// Closed segments in the sync under way.
    syncing_closed: Vec<Offset>,
    /// Whether files got names that no sync of the directory has been emitted for.
    names: bool,
}

impl Durability {
    /// Everything up to `end` is durable, names included.
    pub(super) fn at_rest(end: Offset) -> Self {
        Self { written_end: end, synced_end: end, ..Self::default() }
    }

    pub(super) fn written_end(&self) -> Offset {
        self.written_end
    }

    pub(super) fn synced_end(&self) -> Offset {
        self.synced_end
    }

    pub(super) fn on_append(&mut self, end: Offset) {
        let before = self.writing.back().copied().unwrap_or(self.written_end);
        assert!(end > before, "a write must end above the one before it");
        self.writing.push_back(end);
    }

    pub(super) fn on_roll(&mut self, closed: Offset) {
        assert!(
            self.closed.last().is_none_or(|last| *last < closed),
            "segments must be closed in their order"
        );
        self.closed.push(closed);
        self.names = true;
    }

    fn on_written(&mut self) {
        let end = self.writing.pop_front().expect("the disk reported a write that was not under way");
        assert!(end >= self.written_end, "the disk reported writes out of order");
        self.written_end = end;
    }

    fn on_synced(&mut self) {
        let end = self.syncing.take().expect("the disk reported a sync that was not under way");
        assert!(end <= self.written_end, "a sync finished before the writes that it covers");
        self.synced_end = self.synced_end.max(end);
        self.syncing_closed = Vec::new();
    }

    /// The log is about to be cut at `end`: nothing above it counts as written or synced any more.
    pub(super) fn lower(&mut self, end: Offset) {
        self.written_end = self.written_end.min(end);
        self.synced_end = self.synced_end.min(end);
        self.writing.iter_mut().for_each(|written| *written = end.min(*written));
        self.syncing = self.syncing.map(|syncing| syncing.min(end));
    }

    /// Whether a sync is under way.
    pub(super) fn is_syncing(&self) -> bool {
        self.syncing.is_some()
    }

    /// Whether no write and no sync is under way.
    pub(super) fn is_quiet(&self) -> bool {
        self.writing.is_empty() && self.syncing.is_none()
    }

    /// An orderly stop has written and synced everything. A sync may still be under way.
    pub(super) fn on_closed(&mut self, end: Offset) {
        assert!(self.writing.is_empty(), "the log was closed while writes were under way");
        assert!(end >= self.written_end, "a closed log must not end below what was written");
        (self.written_end, self.synced_end) = (end, end);
    }

    /// Whether files of a closed segment are not known to be synced.
    pub(super) fn is_unsynced(&self, base: Offset) -> bool {
        self.closed.contains(&base) || self.syncing_closed.contains(&base)
    }

    /// Base offset of the first closed segment beyond [`UNSYNCED_SEGMENTS_MAX`] that waits for a sync.
    fn first_excess_segment(&self) -> Option<Offset> {
        self.closed.get(UNSYNCED_SEGMENTS_MAX - self.syncing_closed.len()).copied()
    }

    /// Takes the names whose durability the caller now sees to.
    pub(super) fn take_names(&mut self) -> bool {
        core::mem::take(&mut self.names)
    }

    pub(super) fn check(&self, log_end_offset: Offset) {
        assert!(self.synced_end <= self.written_end, "the synced offset is above the written offset");
        assert!(self.written_end <= log_end_offset, "the written offset is above the log end offset");
        assert!(
            self.writing.is_empty() == (self.written_end == log_end_offset),
            "writes are under way exactly while the written offset is below the log end offset"
        );
    }
}

impl Log {
    /// An operation of this log has finished.
    ///
    /// Answers that arrive after the log has failed or was deleted mean nothing any more.
    pub(crate) fn on_disk(
        &mut self,
        cx: &mut Cx<'_>,
        op: DiskOp,
        result: Result<DiskDone, DiskError>,
    ) -> Vec<LogEvent> {
        let Owner::Log(id, purpose) = op.owner else {
            panic!("this disk operation does not belong to a log: {:?}", op.owner)
        };
        assert!(id == self.name.id, "this disk operation belongs to another log");
        if matches!(purpose, LogOp::Sync { .. }) && (self.phase == Phase::Failed || self.is_going()) {
            return self.on_last_sync();
        }
        match (&self.phase, &purpose) {
            (Phase::Failed, _) => return Vec::new(),
            (_, LogOp::Delete) => {}
            _ if self.is_going() => return Vec::new(),
            _ => {}
        }
        let is_ignored =
            matches!(purpose, LogOp::Append { .. }) && cx.config.has_flaw(Flaw::AppendAfterIoError);
        let result = if is_ignored { result.or(Ok(DiskDone::default())) } else { result };
        let events = match (purpose, result) {
            (LogOp::Read { offset, .. }, result) => self.on_read(cx, offset, result),
            (LogOp::ReadIndex { base }, result) => self.on_read_index(cx, base, result),
            (LogOp::Compact { began }, result) => self.on_compaction_disk(cx, began, result),
            (purpose, Err(error)) => {
                if matches!(purpose, LogOp::Sync { .. }) {
                    self.durability.syncing = None;
                }
                self.fail(error)
            }
            (LogOp::Create, Ok(_)) => self.on_created(cx),
            (LogOp::Load, Ok(done)) => self.on_loaded(cx, done),
            (LogOp::Append { .. }, Ok(_)) => {
                self.durability.on_written();
                self.maybe_truncate(cx);
                self.stable_if(self.config.flush_policy == FlushPolicy::Written)
            }
            (LogOp::Sync { .. }, Ok(_)) => self.on_synced(cx),
            (LogOp::Close, Ok(_)) => self.on_closed(),
            (LogOp::Delete, Ok(_)) => self.on_deleted(cx),
            (LogOp::Truncate { .. }, Ok(_)) => self.on_emptied(cx),
            (LogOp::DeleteBefore { .. }, Ok(_)) => {
                self.on_removed(cx);
                Vec::new()
            }
            (LogOp::Replace { .. }, Ok(_)) => self.on_replaced(cx),
            (LogOp::LeaderEpochs { epoch: PLANNED }, Ok(_)) => self.on_planned(),
            (LogOp::Roll { .. } | LogOp::LeaderEpochs { .. } | LogOp::Missing { .. }, Ok(_)) => Vec::new(),
        };
        self.check();
        events
    }

    /// The sync that was under way when the log failed or was deleted. Answers of syncs are not in order: the log's id
    /// is free when there is none to come any more, or the answer would be taken for one about the next log.
    fn on_last_sync(&mut self) -> Vec<LogEvent> {
        self.durability.syncing = None;
        if self.phase != Phase::Removed {
            return Vec::new();
        }
        self.phase = Phase::Deleted;
        vec![LogEvent::Deleted]
    }

    fn stable_if(&self, moved: bool) -> Vec<LogEvent> {
        if moved { vec![LogEvent::StableEnd] } else { Vec::new() }
    }

    /// The end of what is acknowledged without a sync: what is written, unless segments are closed faster than they are synced. That
    /// slows the producer down and bounds the work of a shutdown. Exclusive; never decreases while the log is open.
    pub(crate) fn paced_written_end(&self) -> Offset {
        let written_end = self.durability.written_end();
        match self.durability.first_excess_segment().filter(|_| self.is_open()) {
            // Its records may have been acknowledged while it was the active segment.
            Some(base) => written_end.min(self.end_of_segment(base)),
            None => written_end,
        }
    }

    fn on_synced(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let was_paced = self.durability.first_excess_segment().is_some();
        self.durability.on_synced();
        self.maybe_truncate(cx);
        if self.is_open() {
            // Writes made meanwhile share the next sync; segments that waited to be synced may go now.
            self.maybe_sync(cx);
            self.remove_old_segments(cx);
        }
        self.stable_if(was_paced || self.config.flush_policy == FlushPolicy::Synced)
    }

    /// Emits a sync if something waits for one and none is under way.
    ///
    /// `synced` topics sync everything there is. The others sync segments once they are closed, so that the
    /// recovery point moves.
    pub(crate) fn maybe_sync(&mut self, cx: &mut Cx<'_>) {
        if self.durability.syncing.is_some() {
            return;
        }
        let active = self.active_segment().base;
        let first_left = self.durability.closed.get(SEGMENTS_PER_SYNC).copied();
        let end = first_left.unwrap_or(match self.config.flush_policy {
            FlushPolicy::Synced => self.log_end_offset,
            FlushPolicy::Written if self.durability.closed.is_empty() => return,
            FlushPolicy::Written => active,
        });
        assert!(
            end <= self.log_end_offset,
            "{}: a sync must not promise what is not there",
            self.name.partition
        );
        if end <= self.durability.synced_end && self.durability.closed.is_empty() {
            return;
        }
        let mut steps = Vec::new();
        let count = self.durability.closed.len().min(SEGMENTS_PER_SYNC);
        let closed: Vec<Offset> = self.durability.closed.drain(..count).collect();
        for &base in &closed {
            let next = self.segments.partition_point(|segment| segment.base <= base);
            let next_base =
                self.segments.get(next).expect("a closed segment is followed by another one").base;
            for suffix in [Suffix::Log, Suffix::Index, Suffix::TimeIndex] {
                steps.push(DiskStep::Sync { path: self.files.segment(base, suffix) });
            }
            if self.segments[next - 1].has_txn_index {
                steps.push(DiskStep::Sync { path: self.files.segment(base, Suffix::TxnIndex) });
            }
            steps.push(DiskStep::Sync { path: self.files.segment(next_base, Suffix::Snapshot) });
        }
        if end > active {
            steps.push(DiskStep::Sync { path: self.active.path.clone() });
        }
        if self.durability.take_names() {
            steps.push(DiskStep::SyncDir { path: self.files.directory() });
        }
        self.durability.syncing = Some(end);
        self.durability.syncing_closed = closed;
        self.emit(cx, LogOp::Sync { end }, steps);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::testing::{Harness, Spec};

    /// Goal: a producer that starts a segment with every batch gets only a bounded distance ahead of the syncs, and no sync covers
    /// more than a few segments. Method: the disk completes all writes, and then one sync at a time.
    #[test]
    fn segments_that_wait_for_a_sync_slow_the_producer_down() {
        for flush_policy in [FlushPolicy::Written, FlushPolicy::Synced] {
            let mut h = Harness::new();
            (h.topic.flush_policy, h.topic.segment_ms) = (flush_policy, 1_000);
            let mut log = h.create();
            let mut acknowledged = 0;
            for batch in 0..100 {
                h.append(&mut log, Spec::new(1).timestamps(&[batch * 2_000]));
                while let Some(write) = h.pending.iter().position(|op| !op.is_sync()) {
                    let write = h.pending.remove(write).expect("it was just found");
                    h.pending.push_front(write);
                    h.step(&mut log);
                }
                assert!(log.paced_written_end() >= acknowledged, "an acknowledgement is never taken back");
                acknowledged = log.paced_written_end();
            }
            assert_eq!((log.segments.len(), acknowledged), (100, 17));
            while let Some(sync) = h.pending.front() {
                assert!(sync.steps.len() <= 4 * SEGMENTS_PER_SYNC + 2, "{} files", sync.steps.len());
                let events = h.step(&mut log);
                assert!(log.paced_written_end() == acknowledged || events.contains(&LogEvent::StableEnd));
                acknowledged = log.paced_written_end();
                assert!(acknowledged - log.recovery_point() <= 17);
            }
            assert_eq!(log.stable_end(&h.config), 100);
            let synced_end = log.recovery_point();
            h.crash();
            h.disk.lose_power(|_| 0);
            assert!(h.open(crate::log::Opening::default()).log_end_offset() >= synced_end.max(99));
        }
    }
}
