//! Appending: offsets are assigned, the batch gets its place, the segment rolls when it is full.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{BatchHeader, BatchView, Batches, Inspected, PREFIX_SIZE};

use crate::cx::Cx;
use crate::disk::{DiskStep, LogOp};
use crate::event::Event;
use crate::log::batch::{newest_timestamp, next_offset, parse_whole};
use crate::log::index::{ActiveIndex, relative};
use crate::log::segment::{Segment, Suffix};
use crate::log::tail::{Kept, TailBatch};
use crate::log::transactions::Marker;
use crate::log::{Log, snapshot};
use crate::types::{LeaderEpoch, Offset};

/// Where a batch was put.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Appended {
    pub(crate) base_offset: Offset,
    pub(crate) last_offset: Offset,
}

/// Records from a leader that do not continue the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OutOfPlace;

impl Log {
    /// Begins an epoch of this node's leadership at the end of the log.
    ///
    /// It is written with its first record, because one without any is forgotten by whoever loads the log: else a broker that
    /// becomes the leader of thousands of partitions would write and sync as many files before anything else.
    pub(crate) fn begin_epoch(&mut self, cx: &mut Cx<'_>, epoch: LeaderEpoch) {
        assert!(self.is_open(), "{}: the log must be open to begin an epoch", self.name.partition);
        self.has_idle_epochs |= self.epochs.assign(epoch, self.log_end_offset);
        // What follows is written here, and nothing of it is missing.
        self.lacks_nothing_from(cx, self.log_end_offset);
        self.check();
    }

    /// Appends one batch as leader and emits its write.
    ///
    /// The batch is well-formed and alone in its bytes; its records get the next offsets. The payload is
    /// neither copied nor changed: base offset and leader epoch lie in front of what the CRC covers.
    pub(crate) fn append(
        &mut self,
        cx: &mut Cx<'_>,
        batch: Bytes,
        facts: &Inspected,
        leader_epoch: LeaderEpoch,
    ) -> Appended {
        assert!(self.is_open(), "{}: the log is not open for appends", self.name.partition);
        let mut header = parse_whole(&batch).expect("an inspected batch is whole");
        assert!(header.size() == batch.len(), "exactly one batch is appended at a time");
        assert!(
            header.max_timestamp == facts.max_timestamp,
            "the largest timestamp in the batch header is wrong"
        );
        let base_offset = self.log_end_offset;
        header.base_offset = base_offset;
        header.partition_leader_epoch = leader_epoch;
        let view = BatchView::parse_first(&batch).expect("the batch was parsed above");
        let prefix = Bytes::copy_from_slice(&view.prefix(base_offset, leader_epoch));
        self.place(cx, &header, prefix, view.after_prefix());
        self.maybe_sync(cx);
        self.check();
        Appended { base_offset, last_offset: header.last_offset() }
    }

    /// Appends batches as the leader has placed them, whole and with valid CRCs.
    ///
    /// Batches of a leader epoch above the one they were fetched in are left out with all behind them: they come
    /// from a leader this node has not heard of, and are fetched again from it (KAFKA-18723).
    ///
    /// # Errors
    /// The first batch begins below the end of the log, or bytes are no batches: the leader is at fault, and
    /// nothing of what follows was appended.
    pub(crate) fn append_as_follower(
        &mut self,
        cx: &mut Cx<'_>,
        records: Bytes,
        fetch_epoch: LeaderEpoch,
    ) -> Result<(), OutOfPlace> {
        assert!(self.is_open(), "{}: the log is not open for appends", self.name.partition);
        for batch in Batches::new(records) {
            let batch = batch.map_err(|_| OutOfPlace)?;
            let header = batch.header();
            // A batch that ends before it begins would take the log's end back.
            if header.base_offset < self.log_end_offset || next_offset(&header) <= header.base_offset {
                return Err(OutOfPlace);
            }
            if header.partition_leader_epoch > fetch_epoch {
                break;
            }
            let prefix = batch.bytes().slice(..PREFIX_SIZE);
            self.place(cx, &header, prefix, batch.after_prefix());
        }
        self.maybe_sync(cx);
        self.check();
        Ok(())
    }

    /// Forgets epochs that begin at or behind `end`, where nothing was written in them.
    pub(crate) fn forget_epochs_from(&mut self, cx: &mut Cx<'_>, end: Offset) {
        assert!(
            end >= self.log_end_offset,
            "{}: epochs can only be dropped behind the log end",
            self.name.partition
        );
        if self.epochs.truncate_from_end(end) {
            self.emit_epochs(cx);
        }
    }

    /// Puts a batch at the end of the log, wherever its offsets come from.
    fn place(&mut self, cx: &mut Cx<'_>, header: &BatchHeader, prefix: Bytes, rest: Bytes) {
        assert!(
            header.base_offset >= self.log_end_offset,
            "a batch must begin at the log end offset or above"
        );
        assert_eq!(prefix.len() + rest.len(), header.size(), "a batch must be as large as its header says");
        if self.must_roll(cx, header) {
            // Segments adjoin, though what is in them may not: recovery knows by that that none is missing between two.
            let end = self.log_end_offset;
            let fits = header.last_offset() - end <= Offset::from(i32::MAX);
            self.roll(cx, if fits { end } else { header.base_offset });
        }
        if self.epochs.assign(header.partition_leader_epoch, header.base_offset) || self.has_idle_epochs {
            self.emit_epochs(cx);
        }
        let interval = u64::try_from(self.config.index_interval_bytes).unwrap_or(0);
        let segment = self.active_segment_mut();
        let (base, position) = (segment.base, segment.position());
        segment.on_timestamp(newest_timestamp(header), header.last_offset());
        segment.size += header.size() as u64;
        let newest = segment.newest();
        let last = relative(header.last_offset(), base);
        self.active.index.on_batch(interval, position, header.size(), last, newest);
        self.active.first_timestamp.get_or_insert(header.max_timestamp);
        self.active_segment_mut().first_timestamp.get_or_insert(header.max_timestamp);
        self.size_bytes += header.size() as u64;
        let marker = header.attributes.is_control().then(|| marker_of(&prefix, &rest)).flatten();
        let aborted = self.producers.on_batch(header, marker, cx.now.wall_ms);
        self.active_segment_mut().aborted.extend(aborted);
        self.log_end_offset = next_offset(header);
        self.durability.on_append(self.log_end_offset);
        let write = DiskStep::Write {
            path: self.active.path.clone(),
            position: position.into(),
            data: vec![prefix.clone(), rest.clone()],
        };
        self.emit(cx, LogOp::Append { end: self.log_end_offset }, vec![write]);
        cx.tail.add(self.name.id, Kept::Batch(header.base_offset), header.size());
        self.tail.push(TailBatch {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            max_timestamp: newest_timestamp(header),
            segment: base,
            position,
            prefix,
            rest,
        });
    }

    /// Whether the batch belongs into a new segment.
    ///
    /// Source: Kafka's `LogSegment.shouldRoll`.
    fn must_roll(&self, cx: &Cx<'_>, header: &BatchHeader) -> bool {
        let segment = self.active_segment();
        if segment.size == 0 {
            return false;
        }
        let limit = u64::try_from(self.config.segment_bytes).unwrap_or(0);
        let offset_fits = i32::try_from(header.last_offset() - segment.base).is_ok();
        crate::probe::reached("segment.bytes", segment.size + header.size() as u64 > limit)
            || !offset_fits
            || crate::probe::reached(
                "segment.index.bytes",
                self.active.index.is_full(usize::try_from(self.config.segment_index_bytes).unwrap_or(0)),
            )
            || self.is_due(segment, cx.now.wall_ms, Some(header.max_timestamp))
    }

    /// Whether the time of the active segment is over when a batch of this timestamp (or none) comes.
    pub(super) fn is_due(&self, segment: &Segment, now_ms: i64, timestamp: Option<i64>) -> bool {
        // What is written to is not compacted. Kafka: `LogConfig.maxSegmentMs`.
        let policy = self.config.cleanup_policy;
        let longest = if policy.compact { self.config.max_compaction_lag_ms } else { i64::MAX };
        let limit = self.config.segment_ms.min(longest).saturating_sub(self.active.roll_jitter_ms);
        let age = match (self.active.first_timestamp, timestamp) {
            (Some(first), Some(timestamp)) if first >= 0 => timestamp.saturating_sub(first),
            _ => now_ms.saturating_sub(segment.created_ms),
        };
        crate::probe::reached("segment.jitter.ms", age > limit && age <= self.config.segment_ms.min(longest));
        let key = if longest < self.config.segment_ms { "max.compaction.lag.ms" } else { "segment.ms" };
        crate::probe::reached(key, age > limit)
    }

    /// Closes the active segment and begins one at `base`, the offset of the next batch.
    ///
    /// The closed segment's indexes and the producers' snapshot are written now and synced with the
    /// segment; the new file exists from now on, so that an empty log keeps its place.
    pub(super) fn roll(&mut self, cx: &mut Cx<'_>, base: Offset) {
        let newest = self.active_segment().newest();
        let closed = self.active_segment().base;
        assert!(base > closed, "an empty segment must not be rolled");
        assert!(base >= self.log_end_offset, "a new segment must not overlap the records before it");
        let mut index = core::mem::take(&mut self.active.index);
        index.cover_time(newest);
        let (offsets, times) = index.into_files();
        let mut steps = write_file(&self.files.segment(closed, Suffix::Index), offsets);
        steps.extend(write_file(&self.files.segment(closed, Suffix::TimeIndex), times));
        steps.extend(self.write_aborted(self.segments.len() - 1));
        let snapshot = snapshot::encode(&self.producers);
        steps.extend(write_file(&self.files.segment(base, Suffix::Snapshot), snapshot));
        let path = self.files.segment(base, Suffix::Log);
        steps.extend(write_file(&path, Bytes::new()));
        self.emit(cx, LogOp::Roll { end: base }, steps);
        self.begin_segment(cx, base);
        self.active_segment_mut().has_snapshot = true;
        self.durability.on_roll(closed);
        self.active.path = path;
        cx.observe(Event::SegmentRolled { partition: self.name.partition.clone(), base });
    }

    /// Makes a new, empty segment the active one; its file is the caller's business.
    pub(super) fn begin_segment(&mut self, cx: &mut Cx<'_>, base: Offset) {
        assert!(
            self.segments.back().is_none_or(|last| last.base < base),
            "{}: a segment must begin above the one before it",
            self.name.partition
        );
        self.segments.push_back(Segment::new(base, cx.now.wall_ms));
        self.active.path = self.files.segment(base, Suffix::Log);
        self.active.index = ActiveIndex::default();
        self.active.first_timestamp = None;
        self.active.roll_jitter_ms = self.draw_jitter(cx);
    }

    pub(super) fn draw_jitter(&self, cx: &mut Cx<'_>) -> i64 {
        let range = self.config.segment_jitter_ms.min(self.config.segment_ms);
        match u64::try_from(range) {
            Ok(range @ 1..) => cx.rng.below(range).cast_signed(),
            _ => 0,
        }
    }
}

/// The marker in a batch that is in two pieces.
fn marker_of(prefix: &Bytes, rest: &Bytes) -> Option<Marker> {
    let whole: Bytes = [&prefix[..], &rest[..]].concat().into();
    Marker::in_batch(&BatchView::parse_first(&whole).ok()?)
}

/// The steps that give `path` exactly this content. Not atomic: what reads it must notice a torn file.
pub(super) fn write_file(path: &crate::disk::Path, content: Bytes) -> Vec<DiskStep> {
    let length = content.len() as u64;
    let data = if content.is_empty() { Vec::new() } else { vec![content] };
    vec![
        DiskStep::Write { path: path.clone(), position: 0, data },
        DiskStep::Truncate { path: path.clone(), length },
    ]
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::log::testing::{Harness, Spec};
    use crate::sorted::SortedSet;

    fn bases(log: &Log) -> Vec<Offset> {
        log.segments.iter().map(|segment| segment.base).collect()
    }

    /// Goal: a segment is full when nothing more fits, and not before.
    #[test]
    fn a_segment_is_filled_to_the_last_byte() {
        let mut h = Harness::new();
        h.topic.segment_bytes = 3 * i32::try_from(Spec::new(1).build().len()).expect("small");
        let mut log = h.create();
        for _ in 0..4 {
            h.append(&mut log, Spec::new(1));
        }
        assert_eq!(bases(&log), [0, 3]);
    }

    /// Goal: segments adjoin, unless compaction has left a gap before them that no index could tell.
    #[test]
    fn offsets_may_be_far_from_each_other() {
        let far = 3 << 30;
        let mut h = Harness::new();
        let mut log = h.create();
        for (base, size) in [(0, 0), (far, 0), (far + 10, 0), (far + 20, 900)] {
            let batch = Spec::new(2).base_offset(base).leader_epoch(1).value(vec![0; size]).build();
            assert_eq!(h.with_cx(|cx| log.append_as_follower(cx, batch, 1)), Ok(()));
        }
        assert_eq!(bases(&log), [0, far, far + 12]);
    }

    /// Goal: segments whose records have no timestamps are closed by the clock.
    #[test]
    fn a_segment_without_timestamps_is_closed_in_time() {
        let mut h = Harness::new();
        h.topic.segment_ms = 500;
        let mut log = h.create();
        h.append(&mut log, Spec::new(1).timestamps(&[-1]));
        h.append(&mut log, Spec::new(1).timestamps(&[1000]));
        assert_eq!(bases(&log), [0], "no time has gone by");
        h.now.wall_ms += 501;
        h.append(&mut log, Spec::new(1).timestamps(&[1000]));
        assert_eq!(bases(&log), [0, 2]);
    }

    /// Goal: segments of many partitions that began together do not end together, and none lasts too long. Source:
    /// `segment.jitter.ms`.
    #[test]
    fn segments_end_at_times_of_their_own() {
        for (segment_jitter_ms, longest) in [(400, 400), (9000, 500), (0, 1)] {
            let mut h = Harness::new();
            (h.topic.segment_ms, h.topic.segment_jitter_ms) = (500, segment_jitter_ms);
            let log = h.create();
            let drawn: SortedSet<i64> = (0..50).map(|_| h.with_cx(|cx| log.draw_jitter(cx))).collect();
            assert!(drawn.iter().all(|ms| (0..longest).contains(ms)), "{drawn:?}");
            assert_eq!(drawn.len() > 20, segment_jitter_ms > 0, "{drawn:?}");
        }
    }

    /// Goal: an epoch in which nothing was written may be one that only this node has heard of.
    #[test]
    fn an_epoch_without_records_can_be_forgotten() {
        let mut h = Harness::new();
        let mut log = h.create();
        h.with_cx(|cx| log.begin_epoch(cx, 3));
        h.append(&mut log, Spec::new(2));
        h.with_cx(|cx| log.begin_epoch(cx, 5));
        h.with_cx(|cx| log.forget_epochs_from(cx, 2));
        h.settle(&mut log);
        assert_eq!(log.latest_epoch(), Some(3));
        assert_eq!(h.disk.content("leader-epoch-checkpoint"), b"0\n1\n3 0\n");
    }
}
