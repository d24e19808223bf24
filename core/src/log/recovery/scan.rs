//! Segments are read through, batch by batch: what is good becomes state, and the log ends in front of what is not.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{BatchHeader, BatchView};

use super::{Expected, Mode, Scan, Stop};
use crate::cx::Cx;
use crate::disk::DiskStep;
use crate::flaw::Flaw;
use crate::log::append::write_file;
use crate::log::batch::{Bad, newest_timestamp, next_offset, parse_whole, verify};
use crate::log::index::{ActiveIndex, find_offset, relative};
use crate::log::segment::{Segment, Suffix};
use crate::log::transactions::Marker;
use crate::log::{Log, LogEvent, Opening, Phase, snapshot};
use crate::types::Offset;

impl Log {
    /// The producers are known as of `replay_from`: everything behind it has to be read.
    pub(super) fn start_scanning(&mut self, cx: &mut Cx<'_>, replay_from: Offset) -> Vec<LogEvent> {
        let active = self.active_segment().base;
        let of_snapshot = self.segment_of(replay_from).expect("the offset is not below the first segment");
        let count = self.segments.len();
        let loader = self.loader();
        loader.replay_from = replay_from;
        if loader.recover_from < count || replay_from < active {
            loader.recover_from = loader.recover_from.min(of_snapshot);
            let first = loader.recover_from;
            self.epochs.truncate_from_end(self.segments[first].base);
        }
        // What is read through says again what was aborted there.
        let first = self.loader().recover_from.min(count - 1);
        for segment in self.segments.range_mut(first..) {
            segment.aborted.retain(|aborted| aborted.last_offset < replay_from);
        }
        self.scan_next(cx)
    }

    /// Begins with the next segment that has to be read through; repairs when there is none.
    fn scan_next(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let count = self.segments.len();
        let loader = self.loader();
        let (recover_from, replay_from) = (loader.recover_from, loader.replay_from);
        let before = loader.scan.take().map(|scan| (scan.mode, scan.segment));
        let (mode, segment) = match (before, loader.reindex.pop_front()) {
            (None | Some((Mode::Reindex, _)), Some(place)) => (Mode::Reindex, place),
            (None | Some((Mode::Reindex, _)), None) if recover_from < count => (Mode::Recover, recover_from),
            (None | Some((Mode::Reindex, _)), None) => (Mode::Tail, count - 1),
            (Some((Mode::Recover, place)), _) if place + 1 < count => (Mode::Recover, place + 1),
            (Some(_), _) => return self.repair(cx),
        };
        let base = self.segments[segment].base;
        if mode == Mode::Recover && segment > recover_from {
            if self.must_cut_before(base) {
                self.cut(segment, None);
                return self.repair(cx);
            }
            let snapshot = snapshot::encode(&self.producers);
            self.loader().entered = Some((base, snapshot));
        }
        if mode == Mode::Recover {
            self.active.first_timestamp = None;
        }
        let mut position = 0;
        if mode == Mode::Tail && replay_from > base {
            // Behind the last batch that is known to end in front of the snapshot.
            let known = relative(replay_from.min(base + Offset::from(u32::MAX)) - 1, base);
            position =
                find_offset(self.active.index.offsets(), known).map_or(0, |entry| entry.position.into());
        } else if mode != Mode::Tail {
            self.segments[segment] =
                Segment { largest_timestamp: -1, offset_of_largest: base, ..self.segments[segment].clone() };
        }
        let loader = self.loader();
        loader.next_offset = base;
        loader.is_joined = position == 0;
        loader.scan = Some(Scan { mode, segment, position, index: ActiveIndex::default() });
        self.scan_on(cx, 0)
    }

    /// Whether the segment at `base` cannot belong to what was read before it.
    ///
    /// A gap in front of it may be compaction's work, or a lost file between the two. Above the recovery
    /// point, and where nothing was compacted, nothing but the second explains it: only what is synced is compacted.
    fn must_cut_before(&mut self, base: Offset) -> bool {
        let compacted_end = self.compacted_end();
        let loader = self.loader();
        if loader.opening.truncate_to.is_some_and(|end| base >= end) {
            return true;
        }
        let (end, Opening { clean, recovery_point, synced_end, .. }) = (loader.next_offset, loader.opening);
        let is_synced = clean || base <= recovery_point.unwrap_or(0).max(synced_end);
        if base <= end || !is_synced {
            return base != end;
        }
        // After an orderly stop what was passed over may be rot in an old segment, and takes nothing behind it.
        self.lost_segment(end..base).is_some() || !clean && base > compacted_end
    }

    /// Reads on, at least `needed` bytes.
    fn scan_on(&mut self, cx: &mut Cx<'_>, needed: usize) -> Vec<LogEvent> {
        let Phase::Loading(loader) = &self.phase else { unreachable!("the log must be loading") };
        let scan = loader.scan.as_ref().expect("the log must be reading a segment");
        let segment = &self.segments[scan.segment];
        let left = segment.size - scan.position;
        if left == 0 {
            return self.end_scan(cx);
        }
        let length = u64::from(cx.config.read_chunk_bytes).max(needed as u64).max(1).min(left);
        let path = self.files.segment(segment.base, Suffix::Log);
        let step = DiskStep::Read { path, position: scan.position, length };
        self.ask(cx, Expected::Chunk, vec![step]);
        Vec::new()
    }

    pub(super) fn on_chunk(&mut self, cx: &mut Cx<'_>, bytes: Bytes) -> Vec<LogEvent> {
        let Phase::Loading(loader) = &self.phase else { unreachable!("the log must be loading") };
        let mut scan = loader.scan.clone().expect("the log must be reading a segment");
        let (mut next, replay_from) = (loader.next_offset, loader.replay_from);
        let base = self.segments[scan.segment].base;
        let recovery_point = loader.opening.recovery_point.unwrap_or(0);
        let end = loader.opening.truncate_to.unwrap_or(Offset::MAX);
        let (mut at, mut synced) = (0, 0);
        let ended = loop {
            if at == bytes.len() {
                break None;
            }
            let rest = bytes.slice(at..);
            let batch = match verify(&rest) {
                Err(Bad::Malformed | Bad::Crc) if cx.config.has_flaw(Flaw::RecoverySkipsCrc) => {
                    parse_whole(&rest)
                }
                verified => verified,
            };
            match batch {
                Ok(header) if header.last_offset() >= end => {
                    if self.follows(scan.mode, &header, next) {
                        self.loader().stop = Some(Stop::Truncation);
                    }
                    break Some(None);
                }
                Ok(header)
                    if self.follows(scan.mode, &header, next)
                        && i32::try_from(header.last_offset() - base).is_ok() =>
                {
                    let position = u32::try_from(scan.position + at as u64).unwrap_or(u32::MAX);
                    self.on_scanned(cx, &mut scan, replay_from, position, &header, &rest);
                    next = next_offset(&header);
                    self.loader().is_joined = true;
                    at += header.size();
                    if next <= recovery_point {
                        synced = at;
                    }
                }
                Err(Bad::Short { needed }) => break Some(Some(needed)),
                _ => break Some(None),
            }
        };
        if scan.mode == Mode::Recover && at > synced {
            let path = self.files.segment(base, Suffix::Log);
            let position = scan.position + synced as u64;
            let write = DiskStep::Write { path, position, data: vec![bytes.slice(synced..at)] };
            self.ask(cx, Expected::Rewrite, vec![write]);
        }
        scan.position += at as u64;
        let left = self.segments[scan.segment].size - scan.position;
        let loader = self.loader();
        loader.next_offset = next;
        loader.scan = Some(scan);
        match ended {
            None if bytes.is_empty() => self.on_bad_batch(cx), // Shorter than the listing said.
            None => self.scan_on(cx, 0),
            Some(Some(needed)) if needed as u64 <= left => self.scan_on(cx, needed),
            Some(_) => self.on_bad_batch(cx),
        }
    }

    /// Whether a batch can come next, as far as that can be told: its offset and its epoch lie outside its CRC.
    fn follows(&mut self, mode: Mode, header: &BatchHeader, next: Offset) -> bool {
        let (compacted_end, latest) = (self.compacted_end(), self.epochs.latest());
        let is_from_kafka = self.is_from_kafka;
        let loader = self.loader();
        let is_explained = !loader.is_joined || header.base_offset <= next.max(compacted_end);
        let epoch = header.partition_leader_epoch;
        // What is not read from the start of the log has all epochs before it, and those behind it.
        let has_begun = mode != Mode::Recover || latest.is_none_or(|latest| epoch >= latest);
        let may_be =
            loader.opening.leader_epoch.is_none_or(|newest| epoch <= newest.max(loader.newest_epoch));
        header.base_offset >= next && is_explained && (is_from_kafka || has_begun && may_be)
    }

    /// A good batch of the segment being read through.
    fn on_scanned(
        &mut self,
        cx: &Cx<'_>,
        scan: &mut Scan,
        replay_from: Offset,
        position: u32,
        header: &BatchHeader,
        batch: &Bytes,
    ) {
        let interval = u64::try_from(self.config.index_interval_bytes).unwrap_or(0);
        let segment = &mut self.segments[scan.segment];
        segment.on_timestamp(newest_timestamp(header), header.last_offset());
        segment.first_timestamp.get_or_insert(header.max_timestamp);
        if scan.mode != Mode::Tail {
            let last = relative(header.last_offset(), segment.base);
            scan.index.on_batch(interval, position, header.size(), last, segment.newest());
        }
        if scan.mode == Mode::Recover {
            if position == 0 {
                self.active.first_timestamp = Some(header.max_timestamp);
            }
            self.epochs.assign(header.partition_leader_epoch, header.base_offset);
        }
        if scan.mode != Mode::Reindex && header.base_offset >= replay_from {
            let control = header.attributes.is_control();
            let view = control.then(|| BatchView::parse_first(batch).ok()).flatten();
            let marker = view.as_ref().and_then(Marker::in_batch);
            let aborted = self.producers.on_batch(header, marker, cx.now.wall_ms);
            self.segments[scan.segment].aborted.extend(aborted);
        }
    }

    /// The batch that should begin at the scan's position is not good.
    fn on_bad_batch(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let last = self.segments.len() - 1;
        let loader = self.loader();
        let scan = loader.scan.as_ref().expect("the log must be reading a segment");
        let (mode, segment, position) = (scan.mode, scan.segment, scan.position);
        match mode {
            // Rot, far below what a crash can have touched: reads of it will say so.
            Mode::Reindex => self.end_scan(cx),
            Mode::Recover if loader.opening.clean && segment < last => self.end_scan(cx),
            Mode::Recover => {
                loader.stop.get_or_insert(Stop::Damage);
                self.cut(segment, Some(position));
                self.end_scan(cx)
            }
            Mode::Tail => self.distrust(cx),
        }
    }

    /// The marker of an orderly stop lied, or the disk has lost something since: loads again without trust.
    pub(super) fn distrust(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let base = self.active_segment().base;
        let opening = self.loader().opening;
        assert!(opening.clean, "a log can only turn out to be damaged here after an orderly stop");
        let recovery_point = opening.recovery_point.unwrap_or(base).min(base);
        self.load(cx, Opening { clean: false, recovery_point: Some(recovery_point), ..opening });
        Vec::new()
    }

    /// The segment was read to its end, or to where it is cut.
    fn end_scan(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let scan = self.loader().scan.as_mut().expect("the log must be reading a segment");
        let (mode, place) = (scan.mode, scan.segment);
        let mut index = core::mem::take(&mut scan.index);
        // Only the indexes of an emptied segment show that it had records: the next load has to find them, too.
        let base = self.segments[place].base;
        let is_emptied = self.loader().orphans.contains(&base);
        if mode != Mode::Tail && place + 1 < self.segments.len() && !is_emptied {
            let segment = &self.segments[place];
            index.cover_time(segment.newest());
            let (offsets, times) = index.files();
            let file = |suffix| self.files.segment(segment.base, suffix);
            let mut steps = write_file(&file(Suffix::Index), offsets);
            steps.extend(write_file(&file(Suffix::TimeIndex), times));
            for suffix in [Suffix::Log, Suffix::Index, Suffix::TimeIndex] {
                steps.push(DiskStep::Sync { path: file(suffix) });
            }
            let aborted = file(Suffix::TxnIndex);
            if mode == Mode::Recover {
                steps.extend(self.write_aborted(place));
            }
            if self.segments[place].has_txn_index {
                steps.push(DiskStep::Sync { path: aborted });
            }
            self.ask(cx, Expected::Indexes, steps);
        }
        if mode == Mode::Recover {
            // The last one to be recovered is the one that goes on being written.
            self.active.index = index;
        }
        self.scan_next(cx)
    }
}
