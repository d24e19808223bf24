//! The log's part of a repair: nothing that it removes is deleted before its replacement is verified.
//!
//! ```text
//! write the plan -> lower the checkpoint -> rename segments to *.damaged -> append intact copies -> read them back -> delete
//! ```
//!
//! A crash may come between any two steps. A log that is loaded with a plan keeps whatever recovery removes, and reports that it
//! lacks records until it has reached the plan's end. Design: `docs/decisions/0036-a-repair-keeps-what-it-replaces.md`.

mod plan;
mod review;
mod search;
#[cfg(test)]
mod tests;

use alloc::vec;
use alloc::vec::Vec;

use klamm_common::epochs::LeaderEpochs;

pub(super) use plan::{KeptName, PLAN_FILE, RepairPlan, Tag};
pub(crate) use review::Replaced;
pub(super) use search::Bookmarks;
pub(crate) use search::{Found, Search, SearchStep, Wanted};

use crate::config::Config;
use crate::cx::Cx;
use crate::disk::{DiskStep, LogOp};
use crate::log::compaction::Missing;
use crate::log::{Log, LogEvent, Lost};
use crate::types::{LeaderEpoch, Offset};
use search::{Query, Scope};

/// Marks the operation that writes the plan before a truncation. The plan is a copy of the leader epochs, and no epoch has this number.
pub(super) const PLANNED: LeaderEpoch = LeaderEpoch::MIN;

/// The log that a repair is about to shorten.
pub(super) struct Former {
    pub(super) epochs: LeaderEpochs,
    /// Up to here the epochs are certain. Those on the disk may have been truncated by an earlier attempt.
    pub(super) epochs_end: Offset,
    /// See [`RepairPlan::end`].
    pub(super) end: Offset,
    /// Below it, batches may be missing because of compaction.
    pub(super) compacted_end: Offset,
    /// See [`RepairPlan::untagged_from`].
    pub(super) untagged_from: Offset,
}

impl Log {
    /// Begins to move the segment that holds `offset` and all later ones out of the log, into `*.damaged` files.
    ///
    /// [`LogEvent::RepairPlanned`] follows; the caller then lowers the checkpoint of recovery points, as for any truncation.
    pub(crate) fn begin_repair(&mut self, cx: &mut Cx<'_>, offset: Offset) {
        let former = Former {
            epochs: self.epochs.clone(),
            epochs_end: self.log_end_offset,
            end: self.stable_end(cx.config),
            compacted_end: self.missing.superseded_end.max(self.first_dirty_offset),
            untagged_from: Offset::MAX,
        };
        self.plan_repair(cx, former);
        let steps = self.write_plan();
        self.emit(cx, LogOp::LeaderEpochs { epoch: PLANNED }, steps);

        // Whole segments are renamed, so nothing is copied or read from the damaged one.
        let (synced_end, start) = (self.recovery_point(), self.log_start_offset);
        let base = self.segment_of(offset).map_or(start, |index| self.segments[index].base);
        if base > start && base < self.log_end_offset && base >= self.superseded_end() {
            self.truncate_to(cx, base);
        } else {
            self.reset_to(cx, start);
        }
        self.is_keeping = true;
        // Without the plan, recovery would take damage above a lowered checkpoint for a partial write, and delete all behind it.
        self.vouched_end = Some(synced_end);
    }

    /// The plan is durable.
    pub(super) fn on_planned(&mut self) -> Vec<LogEvent> {
        self.vouched_end = None;
        vec![LogEvent::RepairPlanned]
    }

    /// Starts a repair, or extends the one in progress if it is about the same history.
    pub(super) fn plan_repair(&mut self, cx: &mut Cx<'_>, former: Former) {
        let Former { epochs, epochs_end, end, compacted_end, untagged_from } = former;
        let missing = Missing {
            dropped_end: self.missing.dropped_end.min(end),
            superseded_end: compacted_end.min(end),
        };
        let id = draw(cx);
        let mut plan = RepairPlan { id, end, epochs, missing, untagged_from, is_settled: false };

        if let Some(earlier) = self.plan.take() {
            plan.extend(*earlier, epochs_end);
        }
        self.plan = Some(plan.into());
    }

    /// The steps that make the plan durable.
    pub(super) fn write_plan(&self) -> Vec<DiskStep> {
        let plan = self.plan.as_ref();
        plan.map_or_else(Vec::new, |plan| DiskStep::replace(&self.files.file(PLAN_FILE), vec![plan.encode()]))
    }

    /// A tag for the files that the next truncation keeps; `None` outside a repair.
    pub(super) fn draw_tag(&self, cx: &mut Cx<'_>) -> Option<Tag> {
        self.plan.as_ref().map(|plan| Tag { repair: plan.id, truncation: draw(cx) })
    }

    fn emit_for_repair(&mut self, cx: &mut Cx<'_>, steps: Vec<DiskStep>) {
        self.emit(cx, LogOp::LeaderEpochs { epoch: self.epochs.latest().unwrap_or(-1) }, steps);
    }

    /// Whether a repair has begun and not ended.
    pub(crate) fn is_in_repair(&self) -> bool {
        self.plan.is_some()
    }

    /// Whether a repair has begun, and the replica has not been in sync since.
    pub(crate) fn is_unsettled(&self) -> bool {
        self.plan.as_ref().is_some_and(|plan| !plan.is_settled)
    }

    /// The replica is in sync again: it no longer owes the records of its former log.
    pub(crate) fn settle_repair(&mut self, cx: &mut Cx<'_>) {
        assert!(self.is_open(), "{}: the log must be open to be in sync", self.name.partition);
        self.plan.as_mut().expect("a repair is in progress").is_settled = true;
        let steps = self.write_plan();
        self.emit_for_repair(cx, steps);
    }

    /// The plan of a log that is a prefix of its former self.
    fn plan_to_restore(&self) -> Option<&RepairPlan> {
        self.plan
            .as_deref()
            .filter(|plan| !plan.is_settled && plan.agrees_with(&self.epochs, self.log_end_offset))
    }

    /// The offset that the log still has to reach to be what it was; 0 if there is none.
    pub(super) fn owed_end(&self) -> Offset {
        self.plan_to_restore().map_or(0, |plan| plan.end)
    }

    /// Whether the log holds everything again that the replica had promised to hold.
    pub(crate) fn is_restored(&self, config: &Config) -> bool {
        let stable_end = self.stable_end(config);
        self.plan.as_ref().is_some_and(|plan| stable_end >= plan.end && stable_end >= self.superseded_end())
    }

    /// The loss, once, if a truncation has met damage and ended below the offset that was asked for.
    pub(crate) fn take_truncation_loss(&mut self) -> Option<Lost> {
        self.lost.filter(|_| core::mem::take(&mut self.has_unreported_loss))
    }

    /// A leader's search of its own segments, for a follower whose fetch at `offset` has failed.
    pub(crate) fn search_segments(&self, config: &Config, offset: Offset) -> Search {
        let scope = Scope::Segments { dropped_end: self.dropped_end() };
        let (end, epochs, gaps_end) = (self.log_end_offset, self.epochs.clone(), self.gaps_end());
        self.search(config, Query { offset, end, epochs, gaps_end, scope })
    }

    /// The former log start offset, if the log begins below it: the records in between were deleted on purpose.
    pub(crate) fn former_start(&self) -> Option<Offset> {
        let start = self.plan_to_restore()?.epochs.entries().first()?.start_offset;
        (start > self.log_start_offset).then_some(start)
    }

    /// A search of the kept files for the next batch of the former log; `None` if the log has taken another history since.
    pub(crate) fn search_former(&self, config: &Config) -> Option<Search> {
        // Beyond the plan's end, its epochs say whether the log is still a prefix of the former one.
        let last = self.log_end_offset - 1;
        let continues = |plan: &&RepairPlan| {
            // Below the former log start offset, the plan has no epochs.
            let epochs = self.epochs.epoch_of(last).zip(plan.epochs.epoch_of(last));
            epochs.is_none_or(|(now, former)| now == former)
        };
        let plan = self.plan_to_restore().filter(continues)?;

        let (dropped_end, untagged_from) = (plan.missing.dropped_end, plan.untagged_from);
        let query = Query {
            offset: self.log_end_offset,
            // Records that were synced just before a crash lie beyond the plan's end.
            end: Offset::MAX,
            epochs: plan.epochs.clone(),
            gaps_end: plan.missing.superseded_end,
            scope: Scope::Former { dropped_end, repair: plan.id, untagged_from },
        };
        Some(self.search(config, query))
    }

    /// A search of all files for a batch that a replica lacks.
    pub(crate) fn search_copies(&self, config: &Config, wanted: Wanted) -> Search {
        let Wanted { offset, epoch, end, checksums, takes_complete } = wanted;
        let mut epochs = LeaderEpochs::default();
        epochs.assign(epoch, 0);
        let scope = Scope::Copies { checksums, takes_complete, log_start_offset: self.log_start_offset };
        self.search(config, Query { offset, end, epochs, gaps_end: 0, scope })
    }

    fn search(&self, config: &Config, query: Query) -> Search {
        // The batches of one chunk make a response.
        let limits = [config.replica_fetch_max_bytes, config.replica_fetch_response_max_bytes];
        let chunk_bytes = limits.into_iter().fold(config.read_chunk_bytes, u32::min);
        let chunk_bytes = chunk_bytes.min(config.fetch_max_bytes.unsigned_abs());
        Search::new(query, self.files.clone(), chunk_bytes, self.bookmarks.clone())
    }

    /// A search has ended. The next one continues where it was.
    pub(crate) fn end_salvage_search(&mut self, search: Search) {
        // A stuck repair returns to the same few files. More bookmarks than this belong to files that are done.
        const BOOKMARKS_MAX: usize = 64;
        self.bookmarks = Some(search.bookmarks).filter(|all| all.len() <= BOOKMARKS_MAX).unwrap_or_default();
    }

    /// Batches of the former log are about to be appended: this log may then lack what that one lacked.
    pub(crate) fn begin_restoring(&mut self, cx: &mut Cx<'_>) {
        let former = self.plan.as_ref().expect("a repair is in progress").missing;
        self.set_missing(cx, union(self.missing, former));
    }
}

fn union(one: Missing, other: Missing) -> Missing {
    Missing {
        dropped_end: one.dropped_end.max(other.dropped_end),
        superseded_end: one.superseded_end.max(other.superseded_end),
    }
}

fn draw(cx: &mut Cx<'_>) -> u32 {
    u32::try_from(cx.rng.below(1 << 32)).expect("it has 32 bits")
}
