//! Exchanging segments for the one that compaction has made of them, so that a crash leaves the old ones or the new one.
//!
//! ```text
//! 1  the new segment lies there as .cleaned, synced with its name     a crash: it is removed
//! 2  its indexes are called .swap, then its log; names synced each    from the .log.swap on: the rest is done at the next load
//! 3  the old segments behind the first are called .deleted, the indexes get their names; names synced
//! 4  the log gets its name; names synced
//! ```
//!
//! Kafka has the same names and the same order for a load, so each understands what the other has left.
//!
//! Source: Kafka's `UnifiedLog.replaceSegments`, `LogLoader`.

use alloc::vec;
use alloc::vec::Vec;

use super::{Missing, Stage};
use crate::cx::Cx;
use crate::disk::{DiskStep, LogOp};
use crate::log::segment::{Suffix, cleaned, deleted, swapped};
use crate::log::{Log, LogEvent};
use crate::timer::Timer;
use crate::types::Offset;

/// The files of a new segment. The log comes last: with its name all is decided.
pub(in crate::log) const FILES: [Suffix; 4] =
    [Suffix::TxnIndex, Suffix::TimeIndex, Suffix::Index, Suffix::Log];

impl Log {
    /// Whether reads of an offset have to wait: the files are being exchanged.
    pub(in crate::log) fn is_withheld(&self, offset: Offset) -> bool {
        let Some(pass) = &self.compaction else { return false };
        let exchanges = matches!(pass.stage, Stage::Waiting | Stage::Replacing) && !pass.is_cancelled;
        exchanges && (pass.group.output.base..pass.group.end).contains(&offset)
    }

    /// Whether the disk is exchanging segments.
    pub(in crate::log) fn is_replacing(&self) -> bool {
        self.compaction.as_ref().is_some_and(|pass| pass.stage == Stage::Replacing)
    }

    /// Exchanges the files once nobody reads the old ones any more: a place in those is none in the new one.
    pub(in crate::log) fn maybe_replace(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let Some(pass) = self.compaction.as_ref().filter(|pass| pass.stage == Stage::Waiting) else {
            return Vec::new();
        };
        let bases = pass.group.bases.clone();
        if pass.is_cancelled || self.reader.is_reading(&bases) {
            return Vec::new();
        }
        let first = self.segments.partition_point(|segment| segment.base < bases[0]);
        let there = self.segments.range(first..).map(|segment| segment.base);
        if !there.take(bases.len()).eq(bases.iter().copied()) {
            // The oldest have expired meanwhile.
            return self.give_up_compaction(cx);
        }
        let missing = Missing {
            dropped_end: self.missing.dropped_end.max(pass.memory.dropped_end),
            superseded_end: self.missing.superseded_end.max(pass.end),
        };
        self.set_missing(cx, missing);
        let base = bases[0];
        let directory = DiskStep::SyncDir { path: self.files.directory() };
        let file = |suffix| self.files.segment(base, suffix);
        let [indexes @ .., log] = FILES;
        let rename = |from, to| DiskStep::Rename { from, to };
        let mut steps = indexes.map(|it| rename(cleaned(&file(it)), swapped(&file(it)))).to_vec();
        steps.push(directory.clone());
        steps.extend([rename(cleaned(&file(log)), swapped(&file(log))), directory.clone()]);
        let mut paths = Vec::new();
        for segment in self.segments.range(first + 1..first + bases.len()) {
            for from in segment.suffixes().map(|suffix| self.files.segment(segment.base, suffix)) {
                let to = deleted(&from);
                paths.push(to.clone());
                steps.push(rename(from, to));
            }
        }
        steps.extend(indexes.map(|it| rename(swapped(&file(it)), file(it))));
        steps.push(directory.clone());
        steps.extend([rename(swapped(&file(log)), file(log)), directory]);
        self.remove_later(cx, paths);
        let end = self.pass().group.end;
        self.pass().stage = Stage::Replacing;
        self.is_copied = false;
        for cursor in [&mut self.scrub, &mut self.read_back] {
            cursor.take_if(|cursor| (base..end).contains(&cursor.segment()));
        }
        self.emit(cx, LogOp::Replace { base, end }, steps);
        Vec::new()
    }

    /// The files are exchanged: from here on the new segment is what there is.
    pub(in crate::log) fn on_replaced(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let pass =
            self.compaction.as_ref().expect("segments are replaced only while the log is being compacted");
        if pass.is_cancelled || !self.is_open() {
            self.compaction = None;
            return vec![LogEvent::Readable];
        }
        let group = pass.group.clone();
        let (base, count) = (group.output.base, group.bases.len());
        let place = self.segments.partition_point(|segment| segment.base < base);
        let replaced = self.segments.range(place..).take(count).map(|segment| segment.base);
        assert!(
            replaced.eq(group.bases.iter().copied()),
            "compaction must replace the segments that it read"
        );
        assert!(place + count < self.segments.len(), "compaction must not replace the active segment");
        let before: u64 = self.segments.drain(place..place + count).map(|segment| segment.size).sum();
        let after = group.output.size;
        self.segments.insert(place, group.output);
        self.size_bytes = self.size_bytes - before + after;
        // What is in memory of them is as old as they were.
        self.tail.evict(group.end - 1);
        self.reader.forget(base, group.end);
        let bytes = &mut self.pass().bytes;
        *bytes = (bytes.0 + before, bytes.1 + after);
        let mut events = self.begin_group(cx, place + 1);
        events.push(LogEvent::Readable);
        self.remove_old_segments(cx);
        events
    }

    /// Removes files that were renamed away after `file.delete.delay.ms`.
    pub(in crate::log) fn remove_later(&mut self, cx: &mut Cx<'_>, paths: Vec<crate::disk::Path>) {
        let due = cx.now.monotonic.after_ms(self.config.file_delete_delay_ms);
        if self.renamed.is_empty() {
            cx.timers.arm(Timer::DeleteFiles(self.name.id), due);
        }
        self.renamed.push_back((due, paths));
    }
}
