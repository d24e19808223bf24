//! Deleting kept files: each one only after the log has its records again, and they were read back from the disk.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use super::plan::{KeptName, PLAN_FILE};
use crate::config::Config;
use crate::cx::Cx;
use crate::disk::{DirEntry, DiskErrorKind, DiskStep};
use crate::event::Event;
use crate::log::{Log, ScrubFault, ScrubStep};
use crate::types::Offset;

/// A kept file whose records the log has again.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Replaced {
    name: KeptName,
    /// The offsets that are read back.
    offsets: Range<Offset>,
}

/// What becomes of a kept file.
enum Fate {
    Replaced(Range<Offset>),
    /// The log may still get its records.
    Pending,
    /// The log has other records at its offsets, so it is the last copy of its own.
    Stays,
}

impl Log {
    /// The step whose result [`Log::review`] needs.
    pub(crate) fn listing(&self) -> DiskStep {
        DiskStep::List { path: self.files.directory() }
    }

    /// Begins to read back the replacement of the next kept file, if there is one. Ends the repair if nothing is left to wait for.
    pub(crate) fn review(&mut self, cx: &mut Cx<'_>, entries: &[DirEntry]) -> Option<Replaced> {
        let plan = self.plan.as_ref().filter(|_| self.is_open())?;
        let names = entries.iter().filter_map(|entry| KeptName::parse(&entry.name));
        let mut names: Vec<KeptName> =
            names.filter(|name| name.tag.is_some_and(|tag| tag.repair == plan.id)).collect();
        names.sort();

        let mut is_pending = !plan.is_settled;
        for (index, name) in names.iter().enumerate() {
            let next = names[index + 1..].iter().find(|next| next.tag == name.tag);
            match self.fate(name.base, next.map(|next| next.base)) {
                Fate::Replaced(offsets) => {
                    self.reading_back(|log| log.begin_scrub_of(offsets.clone()));
                    return Some(Replaced { name: *name, offsets });
                }
                Fate::Pending => is_pending = true,
                Fate::Stays => {}
            }
        }

        if !is_pending {
            self.end_repair(cx, names.len());
        }
        None
    }

    /// Judges the kept file at `base`, whose successor begins at `next`.
    fn fate(&self, base: Offset, next: Option<Offset>) -> Fate {
        let plan = self.plan.as_ref().expect("a repair is in progress");
        // The last file can reach beyond the plan. An in-sync replica has all that was committed of that.
        let end = match next {
            Some(next) => next,
            None if plan.is_settled => plan.end,
            None => return Fate::Pending,
        };

        let is_deleted = end <= self.log_start_offset;
        let is_replicated = end <= self.log_end_offset && plan.agrees_with(&self.epochs, end);
        if !is_deleted && !is_replicated {
            return if plan.is_settled { Fate::Stays } else { Fate::Pending };
        }
        if !is_deleted && end > self.recovery_point() {
            return Fate::Pending;
        }
        Fate::Replaced(base..next.unwrap_or(Offset::MAX).min(self.recovery_point()))
    }

    /// The next step of reading back; [`ScrubStep::Verified`] after the kept file has been deleted.
    pub(crate) fn next_read_back(&mut self, cx: &mut Cx<'_>, replaced: &Replaced) -> ScrubStep {
        let chunk_bytes = cx.config.read_chunk_bytes.into();
        let step = self.reading_back(|log| log.next_scrub_step(chunk_bytes));
        if let ScrubStep::Verified(end) = step {
            assert_eq!(end, replaced.offsets.end, "another range was read back than that of the kept file");
            let path = self.files.file(&replaced.name.text());
            self.emit_for_repair(cx, vec![DiskStep::Remove { path }]);
        }
        step
    }

    /// As [`Log::on_scrub_read`], for a step of [`Log::next_read_back`].
    ///
    /// # Errors
    /// Reading back has ended, and the kept file stays.
    pub(crate) fn on_read_back(
        &mut self,
        config: &Config,
        read: Result<&[u8], DiskErrorKind>,
    ) -> Result<(), ScrubFault> {
        self.reading_back(|log| log.on_scrub_read(config, read))
    }

    /// Runs a step of the scrubber on a second cursor, so that a pass over this log is not disturbed.
    fn reading_back<T>(&mut self, step: impl FnOnce(&mut Self) -> T) -> T {
        core::mem::swap(&mut self.scrub, &mut self.read_back);
        let result = step(self);
        core::mem::swap(&mut self.scrub, &mut self.read_back);
        result
    }

    fn end_repair(&mut self, cx: &mut Cx<'_>, files_left: usize) {
        (self.plan, self.bookmarks) = Default::default();
        // Without the plan, a file whose deletion a power loss undoes would stay for ever.
        let sync = || DiskStep::SyncDir { path: self.files.directory() };
        let steps = vec![sync(), DiskStep::Remove { path: self.files.file(PLAN_FILE) }, sync()];
        self.emit_for_repair(cx, steps);

        if files_left > 0 {
            cx.observe(Event::DamagedFilesKept { partition: self.name.partition.clone(), files: files_left });
        }
    }
}
