//! A pass writes new segments, several old ones in one, as far as the keys are known.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use super::filter::{KnownProducer, Rules};
use super::{Group, Stage, replace};
use crate::cx::Cx;
use crate::disk::DiskStep;
use crate::event::Event;
use crate::flaw::Flaw;
use crate::log::append::write_file;
use crate::log::batch::{newest_timestamp, parse_whole};
use crate::log::index::{ActiveIndex, relative};
use crate::log::segment::{Segment, Suffix, cleaned};
use crate::log::{Log, LogEvent, snapshot, transactions};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::Offset;

impl Log {
    /// The newest offsets of all keys are known, or of as many as there is room for: only segments with such keys, and those
    /// before them, are written anew.
    pub(super) fn end_search(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let pass = self.pass();
        crate::probe::reached("log.cleaner.dedupe.buffer.size", pass.segment < pass.end);
        let upto = if pass.segment >= pass.end { pass.end } else { pass.search.upto };
        pass.search.upto = upto;
        let place = self.segments.partition_point(|segment| segment.base < upto);
        let last = &self.segments[place];
        let (end, has_snapshot) = (last.base, last.has_snapshot);
        let pass = self.pass();
        pass.end = end.min(pass.end);
        if !has_snapshot {
            return self.begin_filtering(cx, None);
        }
        let path = self.files.segment(end, Suffix::Snapshot);
        self.ask_beside(cx, Stage::Producers, vec![DiskStep::Read { path, position: 0, length: u64::MAX }]);
        Vec::new()
    }

    /// All is known that decides what goes.
    pub(super) fn begin_filtering(
        &mut self,
        cx: &mut Cx<'_>,
        known: Option<Vec<snapshot::SnapshotEntry>>,
    ) -> Vec<LogEvent> {
        let mut producers: SortedMap<i64, KnownProducer> = SortedMap::new();
        // Without a snapshot the producers as they are now have to do.
        let known = known.or_else(|| snapshot::entries(&snapshot::encode(&self.producers)));
        // Those that were forgotten since are not needed.
        let known = known.into_iter().flatten().filter(|it| self.producers.of(it.producer_id).is_some());
        for entry in known {
            let producer = producers.entry(entry.producer_id).or_default();
            producer.epoch = entry.producer_epoch;
            producer.last_offsets.extend((entry.last_sequence >= 0).then_some(entry.last_offset));
        }
        let (now_ms, delete_retention_ms) = (cx.now.wall_ms, self.config.delete_retention_ms);
        let is_early = delete_retention_ms > 0 && cx.config.has_flaw(Flaw::TombstoneRemovedEarly);
        let delete_retention_ms = if is_early { 0 } else { delete_retention_ms };
        let pass = self.pass();
        pass.rules = Arc::new(Rules {
            keys: core::mem::take(&mut pass.search.keys),
            upto: pass.search.upto,
            now_ms,
            delete_retention_ms,
            droppable_end: pass.droppable_end,
            aborted: Arc::clone(&pass.search.aborted),
            producers,
        });
        self.begin_group(cx, 0)
    }

    /// Takes as many segments as fit into one, and begins to write it; ends the pass if there are none.
    pub(super) fn begin_group(&mut self, cx: &mut Cx<'_>, first: usize) -> Vec<LogEvent> {
        let end = self.pass().end;
        if self.segments[first].base >= end {
            return self.finish_compaction(cx);
        }
        let limit = u64::try_from(self.config.segment_bytes).unwrap_or(0);
        let (mut size, mut behind, base) = (0, first, self.segments[first].base);
        while let Some(segment) = self.segments.get(behind).filter(|segment| segment.base < end) {
            let next = self.segments[behind + 1].base;
            size += segment.size;
            if behind > first && (size > limit || i32::try_from(next - base).is_err()) {
                break;
            }
            behind += 1;
        }
        let bases = self.segments.range(first..behind).map(|segment| segment.base).collect();
        let mut group = Group::new(&self.segments[first], bases, self.segments[behind].base);
        group.output.created_ms = self.segments[behind - 1].created_ms;
        group.aborted = self.segments.range(first..behind).flat_map(|it| it.aborted.clone()).collect();
        let forgets = cx.config.has_flaw(Flaw::TxnStateLostBetweenSegments);
        let steps = self.remove_cleaned(base);
        let pass = self.pass();
        pass.group = group;
        pass.memory.changed = false;
        if forgets {
            pass.memory.open = SortedSet::new();
        }
        (pass.segment, pass.position) = (base, 0);
        // What an earlier pass has left of it is in the way.
        self.ask_beside(cx, Stage::Writing, steps);
        Vec::new()
    }

    /// Puts what is left of some batches behind what is left of those before them.
    pub(super) fn write_kept(&mut self, cx: &mut Cx<'_>, kept: Vec<Bytes>) -> Vec<LogEvent> {
        let interval = u64::try_from(self.config.index_interval_bytes).unwrap_or(0);
        let limit = usize::try_from(self.config.segment_index_bytes).unwrap_or(0);
        let pass = self.pass();
        let Group { output, index, aborted, .. } = &mut pass.group;
        let start = output.size;
        for batches in &kept {
            let mut at = 0;
            while at < batches.len() {
                let header = parse_whole(&batches[at..]).expect("compaction keeps whole batches only");
                let (position, last) = (output.position(), header.last_offset());
                output.on_timestamp(newest_timestamp(&header), last);
                output.size += header.size() as u64;
                if !index.is_full(limit) {
                    let newest = output.newest();
                    index.on_batch(interval, position, header.size(), relative(last, output.base), newest);
                }
                let is_lost = || last >= pass.rules.upto && cx.config.has_flaw(Flaw::MarkerLostPartialClean);
                if header.attributes.is_control() && !is_lost() {
                    output.aborted.extend(aborted.iter().find(|entry| entry.last_offset == last));
                }
                at += header.size();
            }
        }
        if kept.is_empty() {
            return self.read_on(cx, 0);
        }
        let base = self.pass().group.output.base;
        let path = cleaned(&self.files.segment(base, Suffix::Log));
        self.ask_beside(cx, Stage::Writing, vec![DiskStep::Write { path, position: start, data: kept }]);
        Vec::new()
    }

    /// The new segment is whole: writes its indexes and syncs it all. One that is the old one is not needed.
    pub(super) fn seal(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let pass = self.pass();
        let base = pass.group.output.base;
        if !pass.memory.changed && pass.group.bases.len() == 1 {
            let steps = self.remove_cleaned(base);
            self.ask_beside(cx, Stage::Skipping, steps);
            return Vec::new();
        }
        let newest = pass.group.output.newest();
        let mut index = core::mem::take(&mut pass.group.index);
        index.cover_time(newest);
        let (offsets, times) = index.into_files();
        let aborted = transactions::encode(&pass.group.output.aborted);
        let file = |suffix| cleaned(&self.files.segment(base, suffix));
        let mut steps = write_file(&file(Suffix::Index), offsets);
        steps.extend(write_file(&file(Suffix::TimeIndex), times));
        steps.extend(write_file(&file(Suffix::TxnIndex), aborted));
        steps.extend(replace::FILES.map(|suffix| DiskStep::Sync { path: file(suffix) }));
        steps.push(DiskStep::SyncDir { path: self.files.directory() });
        self.ask_beside(cx, Stage::Sealing, steps);
        Vec::new()
    }

    /// All groups are exchanged.
    pub(super) fn finish_compaction(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let pass = self.pass();
        let (upto, (before, after)) = (pass.rules.upto, pass.bytes);
        let next_horizon_ms = pass.memory.next_horizon_ms;
        self.first_dirty_offset = self.first_dirty_offset.max(upto);
        self.next_horizon_ms = next_horizon_ms;
        self.compaction = None;
        cx.observe(Event::LogCompacted {
            partition: self.name.partition.clone(),
            end: upto,
            bytes_before: before,
            bytes_after: after,
        });
        vec![LogEvent::Compacted]
    }
}

impl Group {
    pub(super) fn new(first: &Segment, bases: Vec<Offset>, end: Offset) -> Self {
        let output = Segment {
            has_snapshot: first.has_snapshot,
            has_txn_index: true,
            ..Segment::new(first.base, first.created_ms)
        };
        Self { bases, end, output, index: ActiveIndex::default(), aborted: Vec::new() }
    }
}
