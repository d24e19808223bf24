//! What a log forgets: by time, by size, and because clients ask for it.

use alloc::vec::Vec;

use crate::cx::Cx;
use crate::disk::{DiskStep, LogOp, Path};
use crate::event::{Event, LogStartCause};
use crate::flaw::Flaw;
use crate::log::Log;
use crate::log::segment::{Suffix, deleted};
use crate::timer::Timer;
use crate::types::Offset;

/// Segments taken away by one disk operation, so that appends behind it do not wait for many.
const SEGMENTS_PER_OPERATION: usize = 8;

impl Log {
    /// Raises the first readable offset; segments that lie below it entirely are removed.
    pub(crate) fn raise_log_start(&mut self, cx: &mut Cx<'_>, offset: Offset, cause: LogStartCause) {
        if !self.is_open() || offset <= self.log_start_offset {
            return;
        }
        assert!(
            offset <= self.log_end_offset,
            "{}: the log start offset must not go beyond the log end offset",
            self.name.partition
        );
        self.log_start_offset = offset;
        if self.epochs.truncate_from_start(offset) {
            self.emit_epochs(cx);
        }
        self.reader.retain(offset, self.log_end_offset);
        if cx.config.has_flaw(Flaw::ProducerStateDiesWithLog) {
            self.producers.forget_below(offset);
        }
        let partition = self.name.partition.clone();
        cx.observe(Event::LogStartMoved { partition, log_start_offset: offset, cause });
        self.remove_old_segments(cx);
        self.check();
    }

    /// Applies `retention.ms` and `retention.bytes`, and rolls the active segment when its time is over.
    ///
    /// Nothing at or above the high watermark goes, and nothing that is not synced.
    pub(crate) fn apply_retention(&mut self, cx: &mut Cx<'_>, high_watermark: Offset) {
        if !self.is_open() {
            return;
        }
        let takes_all = high_watermark < self.log_end_offset && cx.config.has_flaw(Flaw::RetentionPastHw);
        let high_watermark = if takes_all { self.log_end_offset } else { high_watermark };
        let now_ms = cx.now.wall_ms;
        let active = self.active_segment();
        let is_outdated = self.config.retention_ms >= 0
            && now_ms.saturating_sub(active.age_timestamp()) > self.config.retention_ms;
        // What is written to goes, too, when its time is over, or when the topic keeps no byte.
        let outdated = self.config.cleanup_policy.delete
            && (is_outdated || self.config.retention_bytes == 0)
            && high_watermark == self.log_end_offset;
        if active.size > 0 && (outdated || self.is_due(active, now_ms, None)) {
            self.roll(cx, self.log_end_offset);
            self.maybe_sync(cx);
        }
        if self.config.cleanup_policy.delete {
            let by_time = self.end_of_outdated(cx, high_watermark);
            let limit = self.recovery_point().max(self.log_start_offset);
            assert!(by_time <= limit, "retention must not delete records that are not synced");
            self.raise_log_start(cx, by_time, LogStartCause::RetentionTime);
            let by_size = self.end_of_surplus(cx, high_watermark);
            let limit = high_watermark.max(self.log_start_offset);
            assert!(by_size <= limit, "retention must not pass the high watermark");
            self.raise_log_start(cx, by_size, LogStartCause::RetentionSize);
        }
        self.remove_old_segments(cx);
        self.check();
    }

    /// Closed segments below the high watermark that are synced, oldest first, each with its end.
    fn removable(&self, high_watermark: Offset) -> impl Iterator<Item = (&super::Segment, Offset)> {
        let ends = self.segments.iter().skip(1).map(|next| next.base);
        self.segments
            .iter()
            .zip(ends)
            .take_while(move |(_, end)| *end <= high_watermark && *end <= self.recovery_point())
    }

    fn end_of_outdated(&self, cx: &Cx<'_>, high_watermark: Offset) -> Offset {
        if self.config.retention_ms < 0 {
            return self.log_start_offset;
        }
        let outdated = self.removable(high_watermark).take_while(|(segment, _)| {
            let is_old = |timestamp| cx.now.wall_ms.saturating_sub(timestamp) > self.config.retention_ms;
            is_old(segment.age_timestamp())
                || is_old(segment.oldest_timestamp()) && cx.config.has_flaw(Flaw::RetentionByFirstTimestamp)
        });
        outdated.last().map_or(self.log_start_offset, |(_, end)| end)
    }

    fn end_of_surplus(&self, cx: &Cx<'_>, high_watermark: Offset) -> Offset {
        let Ok(limit) = u64::try_from(self.config.retention_bytes) else { return self.log_start_offset };
        let mut surplus = self.size_bytes.saturating_sub(limit);
        let goes = self.removable(high_watermark).take_while(|(segment, _)| {
            let fits = segment.size <= surplus
                || (surplus > 0 && cx.config.has_flaw(Flaw::RetentionBytesOvershoots));
            surplus = surplus.saturating_sub(segment.size);
            fits
        });
        goes.last().map_or(self.log_start_offset, |(_, end)| end)
    }

    /// Renames the files of segments that lie below the log's start entirely.
    ///
    /// A segment some of whose files are not synced stays until they are: its sync needs their names. The
    /// oldest goes first, its new name durable before the next follows, so that a crash leaves no gap; and nothing
    /// follows an operation that has not been answered, so that one that fails half-way leaves none.
    pub(super) fn remove_old_segments(&mut self, cx: &mut Cx<'_>) {
        if self.removing > 0 || self.is_replacing() || !self.has_removable() {
            return;
        }
        let (mut steps, mut paths) = (Vec::new(), Vec::new());
        if self.durability.take_names() {
            steps.push(DiskStep::SyncDir { path: self.files.directory() });
        }
        while paths.len() < SEGMENTS_PER_OPERATION * 5 && self.has_removable() {
            self.remove_first_segment(&mut steps, &mut paths);
        }
        let start = self.segments[0].base;
        self.emit(cx, LogOp::DeleteBefore { start }, steps);
        self.removing += 1;
        self.remove_later(cx, paths);
    }

    /// Old segments have other names, or are gone: the next ones may follow.
    pub(super) fn on_removed(&mut self, cx: &mut Cx<'_>) {
        self.removing = self
            .removing
            .checked_sub(1)
            .expect("the disk reported the removal of a segment that was not under way");
        if self.is_open() {
            self.remove_old_segments(cx);
            if let Some((due, _)) = self.renamed.front().filter(|(due, _)| *due <= cx.now.monotonic) {
                cx.timers.arm(Timer::DeleteFiles(self.name.id), *due);
            }
        }
    }

    fn has_removable(&self) -> bool {
        let (Some(first), Some(next)) = (self.segments.front(), self.segments.get(1)) else { return false };
        next.base <= self.log_start_offset && !self.durability.is_unsynced(first.base)
    }

    fn remove_first_segment(&mut self, steps: &mut Vec<DiskStep>, paths: &mut Vec<Path>) {
        let segment = self.segments.pop_front().expect("checked");
        let next = self.segments.front().expect("the active segment must not be deleted");
        assert!(next.base <= self.log_start_offset, "a deleted segment must lie below the log start offset");
        self.size_bytes -= segment.size;
        let directory = self.files.directory();
        for suffix in segment.suffixes() {
            let from = self.files.segment(segment.base, suffix);
            let to = deleted(&from);
            paths.push(to.clone());
            steps.push(DiskStep::Rename { from, to });
            if suffix == Suffix::Log {
                steps.push(DiskStep::SyncDir { path: directory.clone() });
            }
        }
    }

    /// Removes files whose `file.delete.delay.ms` is over.
    ///
    /// They stay until the disk has answered their renaming, and with it the earlier write of the leader epochs. If that write fails,
    /// only these files tell the next start that the segments were deleted, and not lost.
    pub(super) fn remove_renamed_segments(&mut self, cx: &mut Cx<'_>) {
        if self.removing > 0 {
            return;
        }
        let mut steps = Vec::new();
        while self.renamed.front().is_some_and(|(due, _)| *due <= cx.now.monotonic) {
            let (_, paths) = self.renamed.pop_front().expect("checked");
            steps.extend(paths.into_iter().map(|path| DiskStep::Remove { path }));
        }
        if !steps.is_empty() {
            self.emit(cx, LogOp::DeleteBefore { start: self.segments[0].base }, steps);
            self.removing += 1;
        }
        if let Some((due, _)) = self.renamed.front() {
            cx.timers.arm(Timer::DeleteFiles(self.name.id), *due);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{CleanupPolicy, TopicConfig};
    use crate::disk::Owner;
    use crate::log::testing::{Harness, Spec};
    use crate::log::tests::fill;

    /// Goal: what is written to goes when its time is over, if all of it is committed and the topic forgets by time; and not a
    /// moment before.
    #[test]
    fn the_last_segment_goes_in_its_time() {
        let (delete, compact) =
            (CleanupPolicy { delete: true, compact: false }, CleanupPolicy { delete: false, compact: true });
        for (cleanup_policy, retention_ms, age, high_watermark, start) in [
            (delete, 700, 701, 2, 2),
            (delete, 700, 700, 2, 0),
            (delete, 700, 701, 1, 0),
            (delete, 0, 1, 2, 2),
            (delete, -1, 1 << 40, 2, 0),
            (compact, 700, 701, 2, 0),
        ] {
            let mut h = Harness::new();
            (h.topic.cleanup_policy, h.topic.retention_ms, h.topic.segment_ms) =
                (cleanup_policy, retention_ms, 1 << 50);
            let mut log = h.create();
            h.append(&mut log, Spec::new(2));
            h.settle(&mut log);
            h.now.wall_ms = 1000 + age;
            for _ in 0..2 {
                h.with_cx(|cx| log.apply_retention(cx, high_watermark));
                h.settle(&mut log);
            }
            let expected = (start, if start > 0 { 2 } else { 0 });
            assert_eq!((log.log_start_offset(), log.active_segment().base), expected, "{retention_ms} {age}");
        }
    }

    /// Goal: a topic that keeps no byte is emptied, as people do who want to, but of nothing that is not committed.
    #[test]
    fn a_topic_that_keeps_no_byte_is_emptied() {
        for (retention_bytes, high_watermark, start) in [(0, 2, 2), (0, 1, 0), (1, 2, 0), (-1, 2, 0)] {
            let mut h = Harness::new();
            h.topic.retention_bytes = retention_bytes;
            let mut log = h.create();
            h.append(&mut log, Spec::new(2));
            h.settle(&mut log);
            for _ in 0..2 {
                h.with_cx(|cx| log.apply_retention(cx, high_watermark));
                h.settle(&mut log);
            }
            assert_eq!(log.log_start_offset(), start, "{retention_bytes} {high_watermark}");
        }
    }

    /// Goal: segments whose records have no time do not grow young again with each start of the broker.
    #[test]
    fn a_file_is_as_old_as_it_was_before_a_restart() {
        let mut h = Harness::new();
        let mut log = h.create();
        fill(&mut h, &mut log, 30);
        h.settle(&mut log);
        h.close(log);
        for (modified_ms, begun) in [(Some(700), 700), (None, h.now.wall_ms)] {
            h.disk.modified_ms = modified_ms;
            let log = h.open_clean();
            assert!(log.segments.len() > 1 && log.segments.iter().all(|segment| segment.created_ms == begun));
            h.close(log);
        }
    }

    /// Goal: an old segment stays as long as the topic says, and for good if it says nothing.
    #[test]
    fn a_closed_segment_goes_in_its_time() {
        for (retention_ms, age, goes) in [(700, 700, false), (700, 701, true), (-1, 1 << 40, false)] {
            let mut h = Harness::new();
            let mut log = h.create();
            log.set_config(TopicConfig { retention_ms, segment_ms: 1 << 50, ..h.topic.clone() });
            fill(&mut h, &mut log, 30);
            h.settle(&mut log);
            h.now.wall_ms = 1000 + age;
            h.with_cx(|cx| log.apply_retention(cx, log.active_segment().base));
            assert_eq!(log.log_start_offset() > 0, goes, "{retention_ms} {age}");
        }
    }

    /// Goal: a removal that fails half-way leaves no gap behind it, so the next one waits, whoever asks for it.
    #[test]
    fn a_removal_waits_for_the_one_before() {
        let mut h = Harness::new();
        let mut log = h.create();
        fill(&mut h, &mut log, 60);
        h.settle(&mut log);
        for place in [1, 2] {
            let start = log.segments[place].base;
            h.with_cx(|cx| log.raise_log_start(cx, start, LogStartCause::Request));
        }
        let is_removal =
            |op: &&crate::disk::DiskOp| matches!(op.owner, Owner::Log(_, LogOp::DeleteBefore { .. }));
        assert_eq!(h.pending.iter().filter(is_removal).count(), 1);
        h.settle(&mut log);
        assert_eq!(log.segments[0].base, log.log_start_offset());
    }

    /// Goal: the files of a deleted segment outlast the write of the leader epochs, which may fail, however short their delay is.
    #[test]
    fn deleted_files_stay_until_the_leader_epochs_are_written() {
        let mut h = Harness::new();
        let mut log = h.create();
        fill(&mut h, &mut log, 60);
        h.settle(&mut log);
        log.config.file_delete_delay_ms = 0;
        let start = log.segments[1].base;
        h.with_cx(|cx| log.raise_log_start(cx, start, LogStartCause::Request));
        for stays in [true, false] {
            h.with_cx(|cx| log.remove_renamed_segments(cx));
            h.settle(&mut log);
            assert_eq!(h.disk.list().iter().any(|name| name.ends_with(".log.deleted")), stays);
        }
    }

    /// Goal: the start of a log never goes back, and an empty segment is not closed, however old it is.
    #[test]
    fn nothing_happens_without_a_reason() {
        let mut h = Harness::new();
        let mut log = h.create();
        h.now.wall_ms = i64::MAX;
        h.with_cx(|cx| log.apply_retention(cx, 0));
        assert_eq!((log.segments.len(), h.pending.len()), (1, 0));
        h.append(&mut log, Spec::new(9));
        for (offset, start) in [(5, 5), (3, 5), (6, 6)] {
            h.with_cx(|cx| log.raise_log_start(cx, offset, LogStartCause::Request));
            assert_eq!(log.log_start_offset(), start);
        }
    }

    /// Goal: a segment goes once all its files are synced, and its new name is durable before the next one goes.
    #[test]
    fn a_segment_goes_after_its_last_sync() {
        let mut h = Harness::new();
        let mut log = h.create();
        let is_removal =
            |op: &crate::disk::DiskOp| matches!(op.owner, Owner::Log(_, LogOp::DeleteBefore { .. }));
        for end in 1..3 {
            h.append(&mut log, Spec::new(1));
            h.with_cx(|cx| log.roll(cx, end));
        }
        h.with_cx(|cx| log.maybe_sync(cx));
        h.with_cx(|cx| log.raise_log_start(cx, 2, LogStartCause::Request));
        let mut was_sync = false;
        let removal = loop {
            if let Some(removal) = h.pending.iter().find(|op| is_removal(op)) {
                break removal;
            }
            was_sync = h.pending.front().expect("it is synced first").is_sync();
            h.step(&mut log);
        };
        assert!(was_sync, "a sync needs the names");
        let steps = removal.steps.iter().map(|step| match step {
            DiskStep::Rename { from, .. } => from.name.rsplit('.').next().expect("an ending"),
            _ => "sync",
        });
        let steps: Vec<_> = steps.skip_while(|step| *step == "sync").collect();
        let first = ["log", "sync", "index", "timeindex"];
        assert_eq!(steps, [&first[..], &first, &["snapshot"]].concat());
    }
}
