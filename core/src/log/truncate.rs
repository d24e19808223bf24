//! Cutting a log's end back, and beginning it anew: what a follower does whose leader has another history.
//!
//! ```text
//! Open -> Truncating -> Loading -> Open     truncate_to: the log is loaded again, up to where it is cut
//!                   `-> Emptying -> Open    reset_to: everything goes, the log begins at an offset
//!                                           begin_with: ... with these records
//! ```
//!
//! **The recovery point goes first.** A checkpoint on the disk may say that the log is synced up to an offset above
//! the cut. What is appended there later is not, so the checkpoint must be lowered before the log is touched, or a
//! recovery after the next power loss would trust it. Whoever truncates writes the checkpoint and says so with
//! [`Log::on_recovery_point_lowered`]. Where the log is to begin lower than it did, the checkpoint of log starts goes before that
//! one: the next start would take the old start for true, and what lies below for deleted.
//!
//! **Writes under way end first.** They were emitted before; nothing is appended any more until the log is open again.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::Batches;

use crate::cx::Cx;
use crate::disk::{DiskStep, LogOp};
use crate::event::Event;
use crate::log::append::write_file;
use crate::log::batch::next_offset;
use crate::log::producers::ProducerStates;
use crate::log::salvage::KeptName;
use crate::log::segment::Suffix;
use crate::log::sync::Durability;
use crate::log::{Log, LogEvent, Opening, Phase, checkpoint, recovery};
use crate::types::{LeaderEpoch, Offset};
use klamm_common::epochs::LeaderEpochs;

/// What a leader of an epoch has sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Fetched {
    records: Bytes,
    epoch: LeaderEpoch,
}

/// A cut that waits for its turn.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Truncation {
    /// New end of the log, or its only offset.
    end: Offset,
    /// Nothing stays.
    resets: bool,
    /// What the log begins with.
    first: Option<Fetched>,
    /// The log will begin lower than it did.
    lowers_start: bool,
    /// No checkpoint on the disk lies above `end` any more.
    is_recovery_point_lowered: bool,
}

impl Log {
    /// Cuts the end back to the start of the batch that holds `end`, or to `end`. Ends with
    /// [`LogEvent::Truncated`]; until then the log is not open.
    ///
    /// Exclusive, not below the log's start. The caller lowers the checkpoint of recovery points next.
    pub(crate) fn truncate_to(&mut self, cx: &mut Cx<'_>, end: Offset) {
        assert!(
            end >= self.log_start_offset,
            "{}: the log must not be truncated below its start offset",
            self.name.partition
        );
        assert!(
            end < self.log_end_offset,
            "{}: the log must be truncated to below its end offset",
            self.name.partition
        );
        self.begin_truncation(cx, end, false, None);
    }

    /// Forgets everything and begins at `start`. Ends with [`LogEvent::Truncated`]; until then the log is not open.
    ///
    /// The caller lowers the checkpoint of recovery points next.
    pub(crate) fn reset_to(&mut self, cx: &mut Cx<'_>, start: Offset) {
        self.begin_truncation(cx, start, true, None);
    }

    /// Where these records begin, if that is below the offset at which this log ends without holding anything.
    ///
    /// The start of the leader's log may lie inside a batch, and what is fetched from there begins with the whole of it.
    pub(crate) fn begins_below(&self, records: &Bytes) -> Option<Offset> {
        if self.log_start_offset != self.log_end_offset {
            return None;
        }
        let first = Batches::new(records.clone()).next()?.ok()?;
        let (base, end) = (first.header().base_offset, next_offset(&first.header()));
        (base < self.log_end_offset && end > self.log_end_offset).then_some(base)
    }

    /// Begins anew with these records, which begin at `start`. Ends with [`LogEvent::Truncated`]; until then the log
    /// is not open.
    ///
    /// The caller lowers the checkpoint of recovery points next. Source: KAFKA-6361.
    pub(crate) fn begin_with(&mut self, cx: &mut Cx<'_>, start: Offset, records: Bytes, epoch: LeaderEpoch) {
        self.begin_truncation(cx, start, true, Some(Fetched { records, epoch }));
    }

    fn begin_truncation(&mut self, cx: &mut Cx<'_>, end: Offset, resets: bool, first: Option<Fetched>) {
        assert!(self.is_open(), "{}: the log must be open to be truncated", self.name.partition);
        let partition = self.name.partition.clone();
        cx.observe(Event::LogTruncated { partition, from: self.log_end_offset, to: end });
        // Replicas diverge between two batches. If the checkpoint fell further, a crash would make damage below `end` look like a
        // partial write. A compacted log may end before `end` afterwards.
        let is_exact = !resets && end > self.gaps_end();
        self.vouched_end = is_exact.then(|| self.durability.synced_end().min(end));
        // While everything goes, a crash may leave less than was synced; and the batch that holds `end` goes whole, back
        // to the start of its segment at most.
        self.durability.lower(if resets { 0 } else { self.segment_start(end) });
        assert!(
            self.durability.synced_end() <= end.max(0),
            "records that are truncated must not count as synced"
        );
        self.tail = Default::default();
        self.reader = Default::default();
        self.cancel_compaction();
        self.is_copied = false;
        (self.scrub, self.read_back) = (None, None);
        self.first_dirty_offset = self.first_dirty_offset.min(self.durability.synced_end());
        if !resets {
            // From there on all is fetched from one who has it.
            self.lacks_nothing_from(cx, end);
        }
        let lowers_start = resets && end < self.log_start_offset;
        if lowers_start {
            // Checkpoints speak of the log as it will be.
            self.log_start_offset = end;
        }
        let truncation = Truncation { end, resets, first, lowers_start, is_recovery_point_lowered: false };
        self.phase = Phase::Truncating(truncation);
    }

    /// Whether the log is about to begin lower than it did: the checkpoint of log starts has to say so first.
    pub(crate) fn lowers_start(&self) -> bool {
        matches!(&self.phase, Phase::Truncating(truncation) if truncation.lowers_start)
    }

    /// Where the segment of an offset begins: no batch there reaches below.
    pub(crate) fn segment_start(&self, offset: Offset) -> Offset {
        let segment = self.segments.iter().rev().find(|segment| segment.base <= offset);
        segment.map_or(0, |segment| segment.base)
    }

    /// No checkpoint on the disk says any more that the log is synced above where it is cut.
    pub(crate) fn on_recovery_point_lowered(&mut self, cx: &mut Cx<'_>) {
        if let Phase::Truncating(truncation) = &mut self.phase {
            truncation.is_recovery_point_lowered = true;
            self.maybe_truncate(cx);
        }
    }

    /// Goes on with a truncation once nothing is under way.
    pub(super) fn maybe_truncate(&mut self, cx: &mut Cx<'_>) {
        let Phase::Truncating(truncation) = &mut self.phase else { return };
        if !truncation.is_recovery_point_lowered || !self.durability.is_quiet() {
            return;
        }
        if truncation.resets {
            let (start, first) = (truncation.end, truncation.first.take());
            return self.empty(cx, start, first);
        }
        let end = truncation.end;
        let opening = Opening {
            clean: false,
            recovery_point: Some(self.durability.synced_end()),
            log_start_offset: Some(self.log_start_offset),
            first_dirty_offset: Some(self.first_dirty_offset),
            truncate_to: Some(end),
            is_from_kafka: self.is_from_kafka,
            ..Opening::default()
        };
        self.load(cx, opening);
    }

    /// Takes every segment off the disk, newest first: a crash in between leaves an older log, not one with a gap.
    fn empty(&mut self, cx: &mut Cx<'_>, start: Offset, first: Option<Fetched>) {
        assert!(self.durability.is_quiet(), "a log must not be emptied while writes are in progress");
        let mut steps = Vec::new();
        // During a repair, a segment may hold the last intact copy of a batch.
        let tag = self.draw_tag(cx);
        let files = self.segments.iter().filter(|segment| tag.is_some() && segment.size > 0).count();
        if files > 0 {
            cx.observe(Event::DamagedFilesKept { partition: self.name.partition.clone(), files });
        }
        for segment in core::mem::take(&mut self.segments).iter().rev() {
            if tag.is_some() && segment.size > 0 {
                let from = self.files.segment(segment.base, Suffix::Log);
                let to = self.files.file(&KeptName { base: segment.base, tag }.text());
                // Creates the file if the damage is that it is missing.
                steps.push(DiskStep::Write { path: from.clone(), position: 0, data: Vec::new() });
                steps.push(DiskStep::Rename { from, to });
            }
            for suffix in Suffix::ALL {
                steps.push(DiskStep::Remove { path: self.files.segment(segment.base, suffix) });
            }
            steps.push(DiskStep::SyncDir { path: self.files.directory() });
        }
        // It would be taken for one of the new log, once that reaches so far.
        let stale = self.stop_snapshot.take();
        steps.extend(
            stale.map(|offset| DiskStep::Remove { path: self.files.segment(offset, Suffix::Snapshot) }),
        );
        self.producers = ProducerStates::default();
        self.epochs = LeaderEpochs::default();
        // Before there is a segment again: epochs that begin below it would say that the ones in front of it are lost.
        let epochs = checkpoint::encode_epochs(self.epochs.entries());
        steps.extend(DiskStep::replace(&self.files.file(recovery::EPOCHS_FILE), alloc::vec![epochs]));
        self.begin_segment(cx, start);
        (self.log_start_offset, self.log_end_offset, self.size_bytes) = (start, start, 0);
        steps.extend(write_file(&self.active.path, Bytes::new()));
        steps.push(DiskStep::Sync { path: self.active.path.clone() });
        steps.push(DiskStep::SyncDir { path: self.files.directory() });
        // Nothing of the new log is on the disk yet: a checkpoint that is written meanwhile does not say so.
        self.phase = Phase::Emptying(first);
        self.emit(cx, LogOp::Truncate { end: start }, steps);
    }

    pub(super) fn on_emptied(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let Phase::Emptying(first) = &mut self.phase else {
            panic!("the disk reported an emptied log that was not being emptied")
        };
        let first = first.take();
        assert_eq!((self.segments.len(), self.size_bytes), (1, 0), "an emptied log has one empty segment");
        self.durability = Durability::at_rest(self.log_end_offset);
        let events = self.open_now(cx, LogEvent::Truncated);
        if first.is_none() {
            // What it was told of the leader before speaks of records that are gone.
            self.lacks_nothing_from(cx, self.log_end_offset);
        }
        if let Some(Fetched { records, epoch }) = first {
            let appended = self.append_as_follower(cx, records, epoch);
            assert_eq!(appended, Ok(()), "the first batch of an emptied log must be appended at its start");
        }
        events
    }
}
