//! Records that were synced and are not whole any more: what stands where they were is kept for whoever wants to look at it.
//!
//! A segment that is cut off whole gets another name. Of the one that is shortened, what stands behind the cut is copied first, so
//! that a crash in between leaves the segment as it was found. No file is ever replaced. Those of damage that a start has found first
//! have no tag, and stay until the partition is deleted; see [`salvage`](crate::log::salvage) for the others.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;

use super::{Expected, Stop};
use crate::cx::Cx;
use crate::disk::{DiskStep, Path};
use crate::log::salvage::{Former, KeptName, Tag};
use crate::log::segment::Suffix;
use crate::log::{Log, LogEvent, Lost, Opening, Phase};
use crate::types::{METADATA_PARTITION, Offset};

/// How much of the shortened segment is copied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Progress {
    #[default]
    Untouched,
    /// Up to this position of the segment.
    Copied(u64),
    /// Whether there was anything to copy.
    Done(bool),
}

/// How the files are named that one load keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Keeping {
    tag: Option<Tag>,
    /// The tag is used only where the name without it is taken.
    prefers_untagged: bool,
}

impl Log {
    /// Whether the log has lost records, or is truncated for a repair. Notes the loss, and plans the repair.
    pub(super) fn keeps_what_is_removed(&mut self, cx: &mut Cx<'_>) -> bool {
        if self.loader().keeping.is_some() {
            return true;
        }
        let (end, compacted_end) = (self.log_end_offset, self.compacted_end());
        let epochs = self.loader().former_epochs.clone();
        let epochs_end = end.max(epochs.entries().last().map_or(0, |newest| newest.start_offset) + 1);
        // The part that this load removes can show that the log has taken another history since the plan.
        let has_diverged = self.plan.as_ref().is_some_and(|plan| !plan.agrees_with(&epochs, epochs_end));
        let owed_end = if has_diverged { 0 } else { self.owed_end() };
        let (opening, stop) = (self.loader().opening, self.loader().stop);

        let synced_end = match (opening.truncate_to, stop) {
            (None, _) => opening.synced_end.max(owed_end),
            (Some(_), Some(Stop::Truncation)) => 0,
            (Some(_), None) if end < compacted_end => 0,
            (Some(wanted), _) => wanted,
        };
        if end < synced_end {
            self.lost = Some(Lost { log_end_offset: end, synced_end });
            self.has_unreported_loss = opening.truncate_to.is_some();
        }

        let lost_from = self.lost_beginning(&opening).or((end < synced_end).then_some(end));
        if lost_from.is_none() && !self.is_keeping {
            return false;
        }
        let prefers_untagged = opening.truncate_to.is_none() && !self.is_in_repair();
        if let Some(lost_from) = lost_from {
            let former = Former {
                epochs,
                epochs_end,
                end: end.max(synced_end),
                compacted_end,
                untagged_from: if prefers_untagged { lost_from } else { Offset::MAX },
            };
            self.plan_repair(cx, former);
        }

        let tag = self.draw_tag(cx);
        // The quorum repairs the metadata log.
        self.plan.take_if(|_| self.name.id == METADATA_PARTITION);
        self.loader().keeping = Some(Keeping { tag, prefers_untagged });
        true
    }

    /// The name under which the bytes from `base` on are kept.
    fn kept_path(&mut self, base: Offset) -> Path {
        let loader = self.loader();
        let Keeping { tag, prefers_untagged } = loader.keeping.expect("this load keeps what it removes");
        let is_untagged = prefers_untagged && !loader.untagged.contains(&base);
        self.files.file(&KeptName { base, tag: tag.filter(|_| !is_untagged) }.text())
    }

    /// The step that keeps a whole segment.
    pub(super) fn keep_segment(&mut self, base: Offset) -> DiskStep {
        DiskStep::Rename { from: self.files.segment(base, Suffix::Log), to: self.kept_path(base) }
    }

    /// The step that gives the copy of the shortened segment's end its name: the first offset that is lost.
    pub(super) fn name_aside(&mut self) -> Option<DiskStep> {
        let is_copied = self.loader().aside == Progress::Done(true);
        // The next segment begins at the same offset if nothing but garbage lay before it.
        let end = self.log_end_offset;
        let is_taken = self.loader().cut.as_ref().is_some_and(|cut| cut.removed.contains(&end));
        (is_copied && !is_taken).then(|| DiskStep::Rename { from: self.aside(), to: self.kept_path(end) })
    }

    /// Copies what is about to be cut off the last segment, if it is lost; whether the disk has to answer first.
    pub(super) fn sets_aside(&mut self, cx: &mut Cx<'_>) -> bool {
        let cut = self.loader().cut.as_ref().and_then(|cut| cut.shortened);
        if cut.is_none() || matches!(self.loader().aside, Progress::Done(_)) {
            return false;
        }
        let position = self.active_segment().size;
        self.loader().aside = Progress::Copied(position);
        let steps = vec![DiskStep::Remove { path: self.aside() }, self.read_aside(cx, position)];
        self.ask(cx, Expected::Aside, steps);
        true
    }

    /// A part has been read: it is written, and the next one read.
    pub(super) fn on_aside(&mut self, cx: &mut Cx<'_>, bytes: Bytes) -> Vec<LogEvent> {
        let Progress::Copied(position) = self.loader().aside else {
            panic!("the disk copied damaged records that nobody asked it to copy")
        };
        let begins = self.active_segment().size;
        if bytes.is_empty() {
            self.loader().aside = Progress::Done(position > begins);
            return self.repair(cx);
        }
        let next = position + bytes.len() as u64;
        self.loader().aside = Progress::Copied(next);
        let path = self.aside();
        let steps = vec![
            DiskStep::Write { path: path.clone(), position: position - begins, data: vec![bytes] },
            DiskStep::Sync { path },
            self.read_aside(cx, next),
        ];
        self.ask(cx, Expected::Aside, steps);
        Vec::new()
    }

    fn read_aside(&self, cx: &Cx<'_>, position: u64) -> DiskStep {
        let path = self.files.segment(self.active_segment().base, Suffix::Log);
        DiskStep::Read { path, position, length: u64::from(cx.config.read_chunk_bytes).max(1) }
    }

    /// Where the end of the shortened segment is copied to. The next load removes a copy that a crash has interrupted.
    fn aside(&self) -> Path {
        self.files.file("damaged.tmp")
    }

    /// The segment in front of one whose `.log` file is gone or emptied while others of its files are there.
    pub(super) fn before_lost_segment(&mut self) -> Option<usize> {
        let (first, last) = (self.segments.front()?.base, self.active_segment().base);
        let lost = self.lost_segment(first..last)?;
        self.segment_of(lost)
    }

    /// The first segment that begins in this range and whose `.log` file is gone while others of its files are there.
    ///
    /// Cuts leave such files, too, when they are interrupted: above what is synced. Kafka's compaction may, below what it has
    /// compacted; ours has them out of the way before the new segment gets its name.
    pub(super) fn lost_segment(&mut self, range: Range<Offset>) -> Option<Offset> {
        let begin = if self.is_from_kafka { range.start.max(self.compacted_end()) } else { range.start };
        let loader = self.loader();
        let end = range.end.min(loader.opening.synced_end);
        loader.orphans.range(begin.min(end)..end).next().copied()
    }

    /// Where the log began, if its oldest segments are gone although nobody has deleted them. What is left of it is no log then: it
    /// would begin later than others' do.
    ///
    /// Whoever deletes has raised the start of the first epoch before, on the disk, too, and who empties a log has removed the epochs. A
    /// disk without room for the epochs still shows the segments that were deleted, under their new names. Those that compaction has
    /// merged into an older one show, too, and say nothing of that one. Nor do they say anything of later segments whose indexes are left.
    pub(super) fn lost_beginning(&self, opening: &Opening) -> Option<Offset> {
        let first = self.epochs.entries().first()?.start_offset;
        let start = first.max(opening.log_start_offset.unwrap_or(0));
        let Phase::Loading(loader) = &self.phase else { return None };
        let oldest = self.segments.front()?.base;
        let mut orphans = loader.orphans.range(..oldest);
        let is_deleted = loader.deleted.first().is_some_and(|base| *base <= start)
            && orphans.all(|orphan| loader.deleted.range(*orphan..oldest).next().is_some());
        let is_gone = start < oldest && !is_deleted;
        (is_gone && opening.truncate_to.is_none()).then_some(start)
    }

    /// Whether [`Self::lost_beginning`] needs this file of a deleted segment until the leader epochs are written again.
    pub(super) fn marks_deletion(&self, path: &Path) -> bool {
        let starts = self.epochs.entries().first().zip(self.segments.front());
        path.name.ends_with(".log.deleted")
            && starts.is_some_and(|(epoch, oldest)| epoch.start_offset < oldest.base)
    }

    /// Below it a gap between batches may be the work of compaction. Anywhere else the offset of a batch is not what was written.
    pub(super) fn compacted_end(&mut self) -> Offset {
        let gaps_end = self.gaps_end();
        gaps_end.max(self.loader().opening.first_dirty_offset.unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::compaction::MISSING_FILE;
    use crate::log::testing::{Disk, Harness};
    use crate::log::tests::{fill, read_all};
    use crate::log::{Lost, Opening};

    /// A log of several segments after a crash, and what is in it.
    fn crashed() -> (Harness, Vec<Offset>, Vec<(Offset, Bytes)>) {
        let mut h = Harness::new();
        let mut log = h.create();
        let expected = fill(&mut h, &mut log, 60);
        h.settle(&mut log);
        let bases = log.segments.iter().map(|segment| segment.base).collect();
        h.crash();
        (h, bases, expected)
    }

    fn on(disk: &Disk) -> Harness {
        let mut h = Harness::new();
        h.disk = disk.clone();
        h
    }

    /// Checks that the log has announced exactly the `*.damaged` files that exist.
    fn check_announced(h: &Harness) {
        let announced = h.events.iter().map(|event| match event {
            crate::event::Event::DamagedFilesKept { files, .. } => *files,
            _ => 0,
        });
        let existing = h.disk.list().iter().filter(|name| name.ends_with(".damaged")).count();
        assert_eq!(announced.sum::<usize>(), existing);
    }

    fn synced_to(end: Offset) -> Opening {
        Opening { recovery_point: Some(end), synced_end: end, ..Opening::default() }
    }

    /// Goal: a log that lacks what was synced says so, and destroys nothing. Method: a bit rots in the middle of each segment but the
    /// last; what is left and what is set aside are together what was there.
    #[test]
    fn synced_records_that_rot_are_missed_and_set_aside() {
        let (image, bases, expected) = crashed();
        for base in &bases[..bases.len() - 1] {
            let mut h = on(&image.disk);
            let name = alloc::format!("{base:020}.log");
            let middle = h.disk.content(&name).len() / 2;
            h.disk.content_mut(&name)[middle] ^= 1;
            let damaged = h.disk.content(&name).to_vec();
            // Nothing above the last segment was looked at, if the disk had not lost it.
            let mut log = h.open(Opening { recovery_point: Some(*base), ..synced_to(120) });
            let end = log.log_end_offset();
            assert!(end > *base && end < 120, "{end}");
            check_announced(&h);
            assert_eq!(log.lost(), Some(Lost { log_end_offset: end, synced_end: 120 }));
            assert_eq!(read_all(&mut h, &mut log, 0), expected[..usize::try_from(end).expect("small")]);
            let aside = h.disk.content(&alloc::format!("{end:020}.damaged"));
            assert_eq!([h.disk.content(&name), aside].concat(), damaged);
            for later in bases.iter().filter(|later| *later > base) {
                let aside = h.disk.content(&alloc::format!("{later:020}.damaged"));
                assert_eq!(aside, image.disk.content(&alloc::format!("{later:020}.log")));
            }
        }
    }

    /// Goal: a torn end that was never synced is cut off as before, and nobody is told of a loss.
    #[test]
    fn what_was_never_synced_is_not_missed() {
        let (mut h, bases, _) = crashed();
        let last = *bases.last().expect("several");
        h.disk.content_mut(&alloc::format!("{last:020}.log")).pop();
        let log = h.open(synced_to(118));
        assert_eq!((log.log_end_offset(), log.lost()), (118, None));
        assert!(!h.disk.list().iter().any(|name| name.ends_with(".damaged")));
    }

    /// Goal: a segment whose file is gone is missed, although the ones behind it are whole and not looked at otherwise, and compaction
    /// may have left gaps.
    #[test]
    fn a_segment_without_its_file_is_missed() {
        let (image, bases, expected) = crashed();
        let pairs = bases[..bases.len() - 1].windows(2);
        for (pair, is_compacted) in pairs.flat_map(|pair| [(pair, false), (pair, true)]) {
            let mut h = on(&image.disk);
            let path = |name| Path::new(0, alloc::format!("{}/{name}", Harness::name().partition));
            h.disk.run_steps(&[DiskStep::Remove { path: path(alloc::format!("{:020}.log", pair[1])) }]);
            if is_compacted {
                let all =
                    DiskStep::replace(&path(MISSING_FILE.into()), vec![Bytes::from_static(b"120\n120\n")]);
                h.disk.run_steps(&all);
            }
            let mut log = h.open(synced_to(120));
            assert_eq!(log.lost(), Some(Lost { log_end_offset: pair[1], synced_end: 120 }));
            check_announced(&h);
            assert_eq!(read_all(&mut h, &mut log, 0), expected[..usize::try_from(pair[1]).expect("small")]);
        }
    }

    /// Goal: the same of a segment whose file is there and empty.
    #[test]
    fn a_segment_with_an_emptied_file_is_missed() {
        let (image, bases, expected) = crashed();
        for base in &bases[1..bases.len() - 1] {
            let mut h = on(&image.disk);
            h.disk.content_mut(&alloc::format!("{base:020}.log")).clear();
            let missing = Path::new(0, alloc::format!("{}/{MISSING_FILE}", Harness::name().partition));
            h.disk.run_steps(&DiskStep::replace(&missing, vec![Bytes::from_static(b"120\n120\n")]));
            let mut log = h.open(synced_to(120));
            assert_eq!(log.lost(), Some(Lost { log_end_offset: *base, synced_end: 120 }));
            assert_eq!(read_all(&mut h, &mut log, 0), expected[..usize::try_from(*base).expect("small")]);
        }
    }

    /// Goal: a log whose oldest segments are gone is missed whole, and what is left of it is kept: nobody else may be told to begin where
    /// it does. Who has deleted them is believed.
    #[test]
    fn a_log_that_has_lost_its_beginning_begins_anew() {
        let (image, bases, _) = crashed();
        for (gone, is_clean) in [(1, false), (2, false), (1, true)] {
            let mut h = on(&image.disk);
            for base in &bases[..gone] {
                for suffix in [".log", ".index", ".timeindex"] {
                    let path = alloc::format!("{}/{base:020}{suffix}", Harness::name().partition);
                    h.disk.run_steps(&[DiskStep::Remove { path: Path::new(0, path) }]);
                }
            }
            let opening = Opening { clean: is_clean, ..synced_to(120) };
            let unknown = Opening { recovery_point: None, synced_end: 0, ..opening };
            assert_eq!(on(&h.disk).open(unknown).lost(), Some(Lost { log_end_offset: 0, synced_end: 0 }));
            let deleted = Opening { log_start_offset: Some(bases[gone]), ..opening };
            let log = on(&h.disk).open(deleted);
            assert_eq!((log.log_start_offset(), log.log_end_offset(), log.lost()), (bases[gone], 120, None));
            for _ in 0..2 {
                let log = h.open(opening);
                assert_eq!((log.log_start_offset(), log.log_end_offset()), (0, 0));
                assert_eq!(log.lost(), Some(Lost { log_end_offset: 0, synced_end: 120 }));
                for base in &bases[gone..] {
                    let aside = h.disk.content(&alloc::format!("{base:020}.damaged"));
                    assert_eq!(aside, image.disk.content(&alloc::format!("{base:020}.log")));
                }
                h.crash();
                h.disk.lose_power(|_| 0);
            }
        }
    }

    /// Goal: what was deleted is not missed, though the disk had no room for the epochs of what is left.
    #[test]
    fn a_log_whose_deletion_was_cut_off_is_whole() {
        let (image, bases, _) = crashed();
        let mut h = on(&image.disk);
        let path =
            |name: &str| Path::new(0, alloc::format!("{}/{:020}{name}", Harness::name().partition, bases[0]));
        h.disk.run_steps(&[DiskStep::Rename { from: path(".log"), to: path(".log.deleted") }]);
        let log = h.open(synced_to(120));
        assert_eq!((log.log_start_offset(), log.log_end_offset(), log.lost()), (bases[1], 120, None));

        // Compaction has merged the second segment into the first, and that one is lost.
        let mut h = on(&image.disk);
        let merged =
            |name: &str| Path::new(0, alloc::format!("{}/{:020}{name}", Harness::name().partition, bases[1]));
        h.disk.run_steps(&[
            DiskStep::Rename { from: merged(".log"), to: merged(".log.deleted") },
            DiskStep::Remove { path: path(".log") },
        ]);
        let log = h.open(synced_to(120));
        assert_eq!(
            (log.log_end_offset(), log.lost()),
            (0, Some(Lost { log_end_offset: 0, synced_end: 120 }))
        );
    }

    /// Goal: the same if the next start is interrupted too. Method: the process dies after each step of its recovery.
    #[test]
    fn an_interrupted_recovery_does_not_forget_a_deletion() {
        let (mut h, bases, _) = crashed();
        let path =
            |name: &str| Path::new(0, alloc::format!("{}/{:020}{name}", Harness::name().partition, bases[0]));
        h.disk.run_steps(&[DiskStep::Rename { from: path(".log"), to: path(".log.deleted") }]);
        let topic = h.topic.clone();
        let mut log = h.with_cx(|cx| Log::open(cx, Harness::name(), topic, synced_to(120)));
        while let Some(op) = h.pending.front() {
            for done in 0..=op.steps.len() {
                let mut next = on(&h.disk);
                next.disk.run_steps(&op.steps[..done]);
                let log = next.open(synced_to(120));
                assert_eq!((log.log_start_offset(), log.lost()), (bases[1], None), "{:?}", &op.steps[..done]);
            }
            h.step(&mut log);
        }
        assert!(!h.disk.list().iter().any(|name| name.ends_with(".deleted")));
    }

    /// Goal: files of deleted segments, which stay for a minute, do not explain that the segment behind them is gone.
    #[test]
    fn a_beginning_that_is_lost_after_a_deletion_is_missed() {
        let (mut h, bases, _) = crashed();
        let path = |base: Offset, end: &str| {
            Path::new(0, alloc::format!("{}/{base:020}{end}", Harness::name().partition))
        };
        h.disk.run_steps(&[
            DiskStep::Rename { from: path(bases[0], ".log"), to: path(bases[0], ".log.deleted") },
            DiskStep::Remove { path: path(bases[1], ".log") },
        ]);
        let log = h.open(Opening { log_start_offset: Some(bases[1]), ..synced_to(120) });
        assert_eq!(log.lost(), Some(Lost { log_end_offset: bases[1], synced_end: 120 }));
    }

    /// Goal: a power loss while something is set aside loses nothing of it, and the next start misses the same. Method: the power
    /// goes before each of the disk's operations.
    #[test]
    fn a_loss_is_found_again_until_it_is_known() {
        let (mut image, bases, _) = crashed();
        let name = alloc::format!("{:020}.log", bases[1]);
        let middle = image.disk.content(&name).len() / 2;
        image.disk.content_mut(&name)[middle] ^= 1;
        let path = Path::new(0, alloc::format!("{}/{name}", Harness::name().partition));
        image.disk.run_steps(&[DiskStep::Sync { path }]);
        // Nothing below is looked at.
        let opening = Opening { recovery_point: Some(bases[1]), ..synced_to(120) };
        let whole = on(&image.disk).open(opening);
        for operations in 0.. {
            let mut h = on(&image.disk);
            let topic = h.topic.clone();
            let mut log = h.with_cx(|cx| Log::open(cx, Harness::name(), topic, opening));
            for _ in 0..operations {
                if !h.pending.is_empty() {
                    h.step(&mut log);
                }
            }
            let has_ended = h.pending.is_empty();
            h.crash();
            h.disk.lose_power(|_| 0);
            let lost = h.open(opening).lost();
            assert!(lost.is_some() && lost == whole.lost(), "after {operations} operations: {lost:?}");
            assert!(h.disk.list().iter().any(|name| name.ends_with(".damaged")));
            if has_ended {
                break;
            }
        }
    }
}
