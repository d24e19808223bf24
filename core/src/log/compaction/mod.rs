//! Compaction: of each key the newest record stays.
//!
//! A *pass* goes over closed segments, from the log's start up to a bound. It first looks for the newest offset of each key in
//! what was not compacted before, as far as there is memory for keys, then writes all segments anew without what is superseded,
//! several small ones in one, and exchanges the files group by group, oldest first.
//!
//! ```text
//! Searching -> Producers -> Filtering <-> Writing -> Sealing -> Waiting -> Replacing -> the next group, or done
//!  read, job    snapshot     read, job               indexes     readers    names
//! ```
//!
//! Everything but the exchange happens beside the log, in a lane of its own; one operation or job is under way at a time. Batches
//! are looked into by jobs. A pass that is overtaken (the log is cut, closed, deleted, its oldest segments expire) ends without a
//! trace: what it has exchanged is complete, what it has not is removed.
//!
//! **Bound.** Never the active segment, never beyond the last stable offset, which is below the high watermark, and only what
//! is synced. So nothing that is compacted is ever cut off, short of an unclean election; then the log begins anew.
//!
//! **Offsets.** Batches keep their first and last offsets, and the last batch of each segment stays, empty if need be: segments
//! adjoin as before, and recovery knows by that that none is missing. The first batch of each leader epoch stays, too, and the
//! batches by which producers are known.
//!
//! **What is missing.** [`Log::dropped_end`] says behind which offset all tombstones and markers are there that ever were. A
//! replica that ends below must not go on from here, and a log is not cut below its [`Log::superseded_end`]:
//! `docs/decisions/0005-a-replica-that-missed-tombstones-begins-anew.md`.
//!
//! Source: KIP-280, KIP-534. Kafka: `LogCleaner`, `Cleaner`.

mod filter;
mod keys;
mod missing;
#[cfg(test)]
mod pass_tests;
mod reading;
mod replace;
mod run;
#[cfg(test)]
mod tests;
mod writing;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::BatchError;

use crate::cx::Cx;
use crate::disk::{DiskStep, LogOp};
use crate::flaw::Flaw;
use crate::log::index::ActiveIndex;
use crate::log::segment::{Segment, cleaned};
use crate::log::transactions::AbortedTransaction;
use crate::log::{Log, LogEvent};
use crate::time::Timestamp;
use crate::types::Offset;

pub(super) use missing::{MISSING_FILE, Missing};
pub(super) use replace::FILES as REPLACED_FILES;

use filter::{Aborted, Memory, Rules, Search};
use keys::Keys;

/// The part of a compaction that looks into batches.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Task(Box<Work>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Work {
    Search { batches: Bytes, search: Search },
    Filter { batches: Bytes, rules: Arc<Rules>, memory: Memory, end: Offset },
}

/// What came of a [`Task`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Outcome(Result<Found, BatchError>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Found {
    Keys { search: Search, has_room: bool },
    Kept { batches: Vec<Bytes>, memory: Memory },
}

impl Task {
    /// Does the work.
    pub(crate) fn run(&self) -> Outcome {
        Outcome(match &*self.0 {
            Work::Search { batches, search } => {
                let mut search = search.clone();
                search.read(batches).map(|has_room| Found::Keys { search, has_room })
            }
            Work::Filter { batches, rules, memory, end } => {
                let mut memory = memory.clone();
                rules.apply(&mut memory, batches, *end).map(|batches| Found::Kept { batches, memory })
            }
        })
    }
}

/// How much of a log a pass would have to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Dirt {
    /// Share of what a pass would read that was never compacted, in millionths.
    pub(crate) ratio_ppm: i64,
    /// A record has waited for as long as it may, or a tombstone can go.
    pub(crate) is_due: bool,
}

/// What a pass waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// Keys are looked for.
    Searching,
    /// The producers as of the end of the pass are read.
    Producers,
    /// Batches are read, and looked at.
    Filtering,
    /// What is left of them is written.
    Writing,
    /// The new segment gets its indexes, and is synced.
    Sealing,
    /// The new segment is the old one, and is removed.
    Skipping,
    /// Reads of the old segments end. No new ones begin.
    Waiting,
    /// The files get their names.
    Replacing,
}

/// One pass over a log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pass {
    /// When it began: its operations and jobs are known by that.
    began: Timestamp,
    /// What it was about is not there any more: the answer that is under way ends it.
    is_cancelled: bool,
    stage: Stage,
    /// Behind the last segment it is about.
    end: Offset,
    /// The segment that is read, and how far.
    segment: Offset,
    position: u64,
    /// How many bytes of it were asked for last.
    asked: u64,
    search: Search,
    droppable_end: Offset,
    rules: Arc<Rules>,
    memory: Memory,
    group: Group,
    /// Bytes of the groups exchanged so far, before and after.
    bytes: (u64, u64),
}

/// Segments that become one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Group {
    /// Their base offsets, and the segment behind them.
    bases: Vec<Offset>,
    end: Offset,
    output: Segment,
    index: ActiveIndex,
    aborted: Vec<AbortedTransaction>,
}

impl Log {
    /// Whether a pass is under way, or its last answer.
    pub(crate) fn is_compacting(&self) -> bool {
        self.compaction.is_some()
    }

    /// Below it, all was compacted together.
    pub(crate) fn first_dirty_offset(&self) -> Offset {
        self.first_dirty_offset.max(self.log_start_offset)
    }

    /// Where a pass would have to end: behind closed, synced segments below the last stable offset that are old enough.
    fn compactable_end(&self, cx: &Cx<'_>, last_stable_offset: Offset) -> Offset {
        let synced_end = self.recovery_point();
        let takes_all = last_stable_offset < synced_end && cx.config.has_flaw(Flaw::CompactPastHw);
        let bound = if takes_all { synced_end } else { last_stable_offset.min(synced_end) };
        let youngest = cx.now.wall_ms.saturating_sub(self.config.min_compaction_lag_ms);
        let ends = self.segments.iter().skip(1).map(|next| next.base);
        let takes = |(segment, end): &(&Segment, Offset)| {
            let is_old = self.config.min_compaction_lag_ms == 0 || segment.largest_timestamp <= youngest;
            crate::probe::reached("min.compaction.lag.ms", !is_old && *end <= bound);
            *end <= bound
                && !self.durability.is_unsynced(segment.base)
                && (is_old || *end <= self.first_dirty_offset)
        };
        let last = self.segments.iter().zip(ends).take_while(takes).last();
        last.map_or(self.segments[0].base, |(_, end)| end)
    }

    /// What there is to do; `None` if nothing can be done.
    ///
    /// Kafka: `LogCleanerManager.grabFilthiestCompactedLog`, `LogToClean`.
    pub(crate) fn dirt(&self, cx: &Cx<'_>, last_stable_offset: Offset) -> Option<Dirt> {
        if !self.is_open() || !self.config.cleanup_policy.compact || self.is_uncompactable {
            return None;
        }
        let end = self.compactable_end(cx, last_stable_offset);
        let (first_dirty, now_ms) = (self.first_dirty_offset(), cx.now.wall_ms);
        let (mut all, mut dirty, mut is_late) = (0_u64, 0_u64, false);
        for (place, segment) in self.segments.iter().enumerate().take_while(|(_, segment)| segment.base < end)
        {
            all += segment.size;
            let next = self.segments.get(place + 1).map_or(end, |next| next.base);
            if next > first_dirty {
                dirty += segment.size;
                is_late |=
                    now_ms.saturating_sub(segment.oldest_timestamp()) > self.config.max_compaction_lag_ms;
            }
        }
        let has_outdated = all > 0 && self.next_horizon_ms.is_some_and(|horizon| horizon <= now_ms);
        let ratio = u128::from(dirty) * 1_000_000 / u128::from(all.max(1));
        let ratio_ppm =
            i64::try_from(ratio).expect("the share of uncompacted bytes is at most one million ppm");
        (dirty > 0 || has_outdated).then_some(Dirt { ratio_ppm, is_due: is_late || has_outdated })
    }

    /// Begins a pass. Ends with [`LogEvent::Compacted`], or without a word if it was overtaken.
    ///
    /// Tombstones and markers from `droppable_end` on stay.
    pub(crate) fn compact(&mut self, cx: &mut Cx<'_>, last_stable_offset: Offset, droppable_end: Offset) {
        assert!(
            self.is_open() && self.compaction.is_none(),
            "{}: the log must be open and not being compacted",
            self.name.partition
        );
        let (from, end) = (self.first_dirty_offset(), self.compactable_end(cx, last_stable_offset));
        let aborted = Aborted::new(self.segments.iter().flat_map(|segment| &segment.aborted));
        let search = Search {
            keys: Keys::default(),
            limit: cx.config.cleaner_dedupe_buffer_bytes,
            aborted: Arc::new(aborted),
            upto: from.min(end),
        };
        let first = self.segment_of(from).expect("an offset in the log lies in a segment");
        self.compaction = Some(
            Pass {
                began: cx.now.monotonic,
                is_cancelled: false,
                stage: Stage::Searching,
                end,
                segment: self.segments[first].base,
                position: 0,
                asked: 0,
                search,
                droppable_end,
                rules: Arc::default(),
                memory: Memory::default(),
                group: Group::new(&self.segments[0], Vec::new(), end),
                bytes: (0, 0),
            }
            .into(),
        );
        self.read_on(cx, 0);
    }

    /// What a pass is about changes: it ends with the answer it waits for, or now if it waits for readers.
    pub(super) fn cancel_compaction(&mut self) {
        match &mut self.compaction {
            Some(pass) if pass.stage == Stage::Waiting => self.compaction = None,
            Some(pass) => pass.is_cancelled = true,
            None => {}
        }
    }

    fn pass(&mut self) -> &mut Pass {
        self.compaction.as_mut().expect("the log is being compacted")
    }

    /// The pass that an answer belongs to; whether it goes on.
    fn resumes_compaction(&mut self, began: Timestamp) -> Option<bool> {
        let pass = self.compaction.as_ref().filter(|pass| pass.began == began)?;
        Some(!pass.is_cancelled && self.is_open())
    }

    /// Ends a pass that did not come to its end, and removes the segment it was writing. Reads that waited for it go on.
    fn give_up_compaction(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let pass = self.pass();
        let (began, base) = (pass.began, pass.group.output.base);
        let steps = self.remove_cleaned(base);
        // Nobody waits for the answer.
        self.emit(cx, LogOp::Compact { began }, steps);
        self.compaction = None;
        vec![LogEvent::Readable]
    }

    fn remove_cleaned(&self, base: Offset) -> Vec<DiskStep> {
        let path = |suffix| cleaned(&self.files.segment(base, suffix));
        replace::FILES.map(|suffix| DiskStep::Remove { path: path(suffix) }).to_vec()
    }

    fn ask_beside(&mut self, cx: &mut Cx<'_>, stage: Stage, steps: Vec<DiskStep>) {
        let pass = self.pass();
        pass.stage = stage;
        let began = pass.began;
        self.emit(cx, LogOp::Compact { began }, steps);
    }
}
