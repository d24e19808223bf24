//! All is known: what has to change on the disk is written, what was recovered is synced, and the log opens.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use super::{Cut, EPOCHS_FILE, Expected, Loader};
use crate::cx::Cx;
use crate::disk::DiskStep;
use crate::event::Event;
use crate::log::append::write_file;
use crate::log::producers::ProducerStates;
use crate::log::segment::{Segment, Suffix};
use crate::log::{Log, LogEvent, Lost, Opening, Phase, checkpoint};
use crate::types::Offset;
use klamm_common::epochs::LeaderEpochs;

impl Log {
    /// Ends the log at `position` of the segment in this place, or in front of it.
    pub(super) fn cut(&mut self, place: usize, position: Option<u64>) {
        let mut removed: Vec<Segment> = self.segments.drain(place..).collect();
        let mut cut = Cut { segment: removed[0].base, bytes: 0, removed: Vec::new(), shortened: None };
        if let Some(position) = position {
            let mut shortened = removed.remove(0);
            cut.bytes = shortened.size - position;
            cut.shortened = Some(cut.bytes);
            shortened.size = position;
            self.segments.push_back(shortened);
        }
        cut.bytes += removed.iter().map(|segment| segment.size).sum::<u64>();
        cut.removed = removed.iter().map(|segment| segment.base).collect();
        self.loader().cut = Some(cut);
        assert!(!self.segments.is_empty(), "truncation must not remove the first segment");
    }

    /// All is known: writes what has to change on the disk, syncs what was recovered, and opens.
    pub(super) fn repair(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let mut steps = Vec::new();
        let mut loaded_epochs = self.epochs.clone();
        let Phase::Loading(loader) = &self.phase else { unreachable!("the log must be loading") };
        let mut loader = (**loader).clone();
        let recovered = loader.recover_from < self.segments.len() || loader.cut.is_some();
        self.log_end_offset = match self.segments.back() {
            Some(active) => active.base.max(loader.next_offset),
            None => loader.opening.log_start_offset.unwrap_or(0),
        };
        let end = self.log_end_offset;
        let Opening { must_reach, synced_end, is_copy, .. } = loader.opening;
        let expected = if is_copy { synced_end } else { must_reach };
        if end < expected || is_copy && self.lost_beginning(&loader.opening).is_some() {
            return self.leave_short(cx, end, expected);
        }
        if !recovered && loader.replay_from > self.log_end_offset && !self.segments.is_empty() {
            return self.distrust(cx); // The snapshot knows more than the log holds.
        }
        let Opening { clean, recovery_point, .. } = loader.opening;
        if !clean
            && recovery_point.is_some_and(|point| point > self.log_end_offset)
            && loader.recover_from > 0
        {
            // It speaks of data that is not here: rot, or a log that had the name before. All is looked at.
            self.load(cx, Opening { recovery_point: None, ..loader.opening });
            return Vec::new();
        }
        if self.keeps_what_is_removed(cx) {
            if self.sets_aside(cx) {
                return Vec::new();
            }
            steps.extend(self.write_plan());
        }
        if let Some(cut) = &loader.cut {
            self.apply_cut(cx, cut, &mut steps);
        }
        let (markers, rubbish): (Vec<_>, Vec<_>) =
            core::mem::take(&mut loader.rubbish).into_iter().partition(|path| self.marks_deletion(path));
        steps.extend(rubbish.into_iter().map(|path| DiskStep::Remove { path }));
        // Only their names are needed, and a full disk needs their space for the leader epochs.
        steps.extend(markers.iter().map(|path| DiskStep::Truncate { path: path.clone(), length: 0 }));
        self.place_log_start(cx, &mut loader, &mut steps);
        let is_kept =
            |step: &&DiskStep| matches!(step, DiskStep::Rename { to, .. } if to.name.ends_with(".damaged"));
        self.loader().damaged_files += steps.iter().filter(is_kept).count();
        self.repair_snapshots(&loader, recovered, &mut steps);
        if recovered {
            steps.push(DiskStep::Sync { path: self.files.segment(self.active_segment().base, Suffix::Log) });
        }
        // Epochs that begin where the log ends have written nothing. Every idle log has one, and a broker does not write
        // and sync thousands of files for that before it serves: it is done when something is appended.
        self.has_idle_epochs = loaded_epochs.truncate_from_end(self.log_end_offset);
        self.epochs.truncate_from_end(self.log_end_offset);
        self.epochs.truncate_from_start(self.log_start_offset);
        if recovered || self.epochs != loaded_epochs {
            self.has_idle_epochs = false;
            let text = checkpoint::encode_epochs(self.epochs.entries());
            steps.extend(DiskStep::replace(&self.files.file(EPOCHS_FILE), vec![text]));
        }
        steps.extend(markers.into_iter().map(|path| DiskStep::Remove { path }));
        let active = self.active_segment().base;
        self.active.path = self.files.segment(active, Suffix::Log);
        self.active.roll_jitter_ms = self.draw_jitter(cx);
        self.size_bytes = self.segments.iter().map(|segment| segment.size).sum();
        // Indexes that were made anew may still be on their way to the disk: the log opens behind them.
        if steps.is_empty() && loader.expected.is_empty() {
            self.is_at_rest = clean && loader.opening.truncate_to.is_none();
            return self.open_loaded(cx);
        }
        steps.push(DiskStep::SyncDir { path: self.files.directory() });
        self.ask(cx, Expected::Repair, steps);
        Vec::new()
    }

    /// Leaves a log as it is. Its disk may still be busy with indexes: nobody hears of it before that is over.
    fn leave_short(&mut self, cx: &mut Cx<'_>, end: Offset, expected: Offset) -> Vec<LogEvent> {
        if self.loader().expected.is_empty() {
            return self.close_short(end, expected);
        }
        let steps = vec![DiskStep::SyncDir { path: self.files.directory() }];
        self.ask(cx, Expected::Short { end, expected }, steps);
        Vec::new()
    }

    pub(super) fn close_short(&mut self, end: Offset, expected: Offset) -> Vec<LogEvent> {
        self.phase = Phase::Closed;
        vec![LogEvent::Short { end, expected }]
    }

    pub(super) fn open_loaded(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let was_truncated = self.loader().opening.truncate_to.is_some();
        if let files @ 1.. = self.loader().damaged_files {
            cx.observe(Event::DamagedFilesKept { partition: self.name.partition.clone(), files });
        }
        self.open_now(cx, if was_truncated { LogEvent::Truncated } else { LogEvent::Opened })
    }

    /// Takes the torn end off the disk: later segments first, so that a crash in between leaves the tear.
    fn apply_cut(&mut self, cx: &mut Cx<'_>, cut: &Cut, steps: &mut Vec<DiskStep>) {
        let keeps = self.loader().keeping.is_some();
        steps.extend(self.name_aside());
        for base in cut.removed.iter().rev() {
            if keeps {
                steps.push(self.keep_segment(*base));
            }
            let suffixes = [Suffix::Log, Suffix::Index, Suffix::TimeIndex, Suffix::TxnIndex];
            let remove = |suffix| DiskStep::Remove { path: self.files.segment(*base, suffix) };
            steps.extend(suffixes.map(remove));
        }
        if !cut.removed.is_empty() || keeps {
            steps.push(DiskStep::SyncDir { path: self.files.directory() });
        }
        let active = self.active_segment();
        if cut.shortened.is_some() {
            let path = self.files.segment(active.base, Suffix::Log);
            steps.push(DiskStep::Truncate { path, length: active.size });
        }
        if self.is_being_cut() || keeps {
            return; // On purpose, and told when it began; or told as what it is.
        }
        cx.observe(Event::TornTail {
            partition: self.name.partition.clone(),
            segment: cut.segment,
            bytes: cut.bytes,
            log_end_offset: self.log_end_offset,
        });
    }

    /// Applies the log start that was kept apart, and makes sure that there is a segment.
    fn place_log_start(&mut self, cx: &mut Cx<'_>, loader: &mut Loader, steps: &mut Vec<DiskStep>) {
        let wanted = loader.opening.log_start_offset.unwrap_or(0);
        let lost_beginning = self.lost_beginning(&loader.opening);
        // What is left may also end below what clients may read: nothing of it counts.
        let begins_anew = lost_beginning.or((wanted > self.log_end_offset).then_some(wanted));
        if let Some(wanted) = begins_anew {
            for segment in core::mem::take(&mut self.segments) {
                if lost_beginning.is_some() && segment.size > 0 {
                    steps.push(self.keep_segment(segment.base));
                }
                let suffixes = [Suffix::Log, Suffix::Index, Suffix::TimeIndex, Suffix::TxnIndex];
                let remove = |suffix| DiskStep::Remove { path: self.files.segment(segment.base, suffix) };
                steps.extend(suffixes.map(remove));
            }
            if lost_beginning.is_some() {
                self.lost = Some(Lost { log_end_offset: wanted, synced_end: loader.opening.synced_end });
                // No gap may be taken for compaction's work.
                steps.push(DiskStep::SyncDir { path: self.files.directory() });
            }
            for offset in core::mem::take(&mut loader.snapshots) {
                steps.push(DiskStep::Remove { path: self.files.segment(offset, Suffix::Snapshot) });
            }
            loader.entered = None;
            self.log_end_offset = wanted;
            self.producers = ProducerStates::default();
            self.epochs = LeaderEpochs::default();
        }
        if self.segments.is_empty() {
            self.begin_segment(cx, self.log_end_offset);
            steps.extend(write_file(&self.active.path, Bytes::new()));
            steps.push(DiskStep::Sync { path: self.active.path.clone() });
        }
        // Epochs are forgotten below a new start, which may have become durable before the start itself. Without them,
        // nobody could be told there that his history is another one. Where no batch lies below the first epoch, nothing was
        // deleted: a copy of a compacted log begins with what its leader had left.
        let known = self.epochs.entries().first().map_or(0, |first| first.start_offset);
        let is_deleted = loader.oldest_batch.is_none_or(|oldest| oldest < known);
        let known = if is_deleted { known.min(self.log_end_offset) } else { 0 };
        self.log_start_offset = wanted.max(self.segments[0].base).max(known);
        if self.missing.superseded_end == Offset::MAX {
            // Not known. What comes next is whole.
            self.missing.superseded_end = self.log_end_offset;
        }
        let first_dirty_offset = loader.opening.first_dirty_offset.unwrap_or(0);
        // It speaks of another log if this one ends below.
        let is_known = first_dirty_offset <= self.log_end_offset;
        self.first_dirty_offset = if is_known { first_dirty_offset } else { 0 };
    }

    /// Removes snapshots nothing stands for any more, and writes one where recovery would need it.
    fn repair_snapshots(&mut self, loader: &Loader, recovered: bool, steps: &mut Vec<DiskStep>) {
        let active = self.active_segment().base;
        let newest_kept = if recovered { loader.replay_from } else { self.log_end_offset };
        let entered = loader.entered.as_ref().filter(|(base, _)| *base == active);
        for offset in &loader.snapshots {
            let of_segment = self.segments.binary_search_by_key(offset, |segment| segment.base);
            let stray = of_segment.is_err() && *offset != loader.replay_from;
            let replaced = entered.is_some_and(|(base, _)| base == offset);
            if (*offset > newest_kept || stray) && !replaced {
                steps.push(DiskStep::Remove { path: self.files.segment(*offset, Suffix::Snapshot) });
            } else if let Ok(place) = of_segment {
                self.segments[place].has_snapshot = true;
            } else {
                self.stop_snapshot = Some(*offset);
            }
        }
        // Older snapshots go with their segments; the active one's must be there by then.
        if recovered && let Some((base, content)) = entered {
            let path = self.files.segment(*base, Suffix::Snapshot);
            steps.extend(write_file(&path, content.clone()));
            steps.push(DiskStep::Sync { path });
            self.active_segment_mut().has_snapshot = true;
        }
    }
}
