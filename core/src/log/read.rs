//! Reading: from memory when the tail has it, else from the disk through a small cache.
//!
//! A read that needs the disk answers [`Read::Pending`] and is asked again after [`LogEvent::Readable`]; what
//! the disk gave meanwhile is kept as a *chunk* of whole, verified batches. Whoever takes a whole chunk comes back for the next
//! one, so that is read while the first is on its way. Where in a file an offset lies is
//! known from the segment's beginning, from a *cursor* left by an earlier read, or from the segment's index,
//! which is read for the purpose and not kept.

#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;
use klamm_wire::batch::BatchHeader;
use klamm_wire::{Extent, Records};

use crate::cx::Cx;
use crate::disk::{DiskDone, DiskError, DiskErrorKind, DiskStep, LogOp, StepDone};
use crate::log::batch::{Bad, next_offset, parse, parse_whole, verify};
use crate::log::index::{find_offset, offset_entries, relative};
use crate::log::segment::Suffix;
use crate::log::tail::Kept;
use crate::log::{Log, LogEvent};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::Offset;

/// Chunks kept per log: what some readers have just got, and what comes next.
const CHUNKS: usize = 8;
/// Whole chunks for which nothing is read ahead, after what was read ahead had to go before anybody asked for it.
const RESTS: u8 = 16;
/// Positions kept per log.
const CURSORS: usize = 16;
/// From so many bytes on it is worth saying that records also stand in a file.
const EXTENT_MIN: usize = 32 << 10;
/// Refused reads remembered until they are asked again.
const UNREADABLE: usize = 64;

/// The answer to a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Read {
    /// Whole batches; the first may begin before the offset asked for. Empty if there is none below the
    /// upper bound, or none that fits. May be less than asked for: the rest is asked for again.
    Records {
        records: Records,
        /// Where to go on.
        next_offset: Offset,
        bytes: usize,
    },
    /// The disk was asked; try again after [`LogEvent::Readable`].
    Pending,
    /// Below the log's start or above its end.
    OutOfRange,
    /// The disk gives other bytes than were written.
    Corrupt,
    /// The disk gives an error; a later try may succeed.
    Failed(DiskErrorKind),
}

/// Whole batches read back from the disk, their CRC verified.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Chunk {
    /// The offset it was read for; no batch between it and the first one here.
    from: Offset,
    /// The first offset behind it. Greater than `from`.
    next: Offset,
    bytes: Bytes,
    /// Where they stand in which segment.
    place: Place,
    /// Nobody had a chance to look at it.
    fresh: bool,
}

/// A segment's base offset, and a position in its `.log` file.
type Place = (Offset, u32);

/// A place in a file that is known without the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Cursor {
    offset: Offset,
    /// Base offset of the segment.
    segment: Offset,
    position: u32,
    /// See [`Wanted::Batches`].
    from_index: bool,
}

/// A read that waits for the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Wanted {
    /// The index of this segment.
    Index { segment: Offset },
    /// Batches from this place on.
    Batches {
        segment: Offset,
        position: u32,
        length: u32,
        /// The place came from an index, which may be rotten: on error the segment is read from its start.
        from_index: bool,
    },
    /// The disk said no, or gave other bytes than were written; told once.
    Unreadable(Option<DiskErrorKind>),
}

/// The cache and the reads under way of one log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Reader {
    /// Newest last.
    chunks: VecDeque<Chunk>,
    /// Newest last.
    cursors: VecDeque<Cursor>,
    /// Read, or being read, for this offset before anybody has asked for it.
    ahead: Option<Offset>,
    /// How often nothing is to be read ahead: there are more readers than room.
    rests: u8,
    wanted: SortedMap<Offset, Wanted>,
    /// Segments whose index is being read.
    indexes: SortedSet<Offset>,
    /// Lookups by timestamp: how far each has come.
    pub(super) lookups: SortedMap<i64, super::lookup::Progress>,
}

impl Reader {
    /// Drops a chunk; one that nobody could look at yet stays once.
    pub(super) fn evict(&mut self, from: Offset) -> bool {
        let Some(index) = self.chunks.iter().position(|chunk| chunk.from == from) else { return true };
        if core::mem::take(&mut self.chunks[index].fresh) {
            return false;
        }
        self.chunks.remove(index);
        self.has_gone(from);
        true
    }

    /// What was read for this offset is not there any more.
    fn has_gone(&mut self, from: Offset) {
        if self.ahead == Some(from) {
            (self.ahead, self.rests) = (None, RESTS);
        }
    }

    /// Whether what follows a chunk is to be read now.
    fn reads_ahead(&mut self, offset: Offset) -> bool {
        let is_known = |offset: Offset| {
            let holds = |chunk: &Chunk| (chunk.from..chunk.next).contains(&offset);
            self.wanted.contains_key(&offset) || self.chunks.iter().any(holds)
        };
        if is_known(offset) || self.ahead.is_some_and(is_known) {
            return false;
        }
        let rested = self.rests == 0;
        self.rests = self.rests.saturating_sub(1);
        rested
    }

    /// Forgets everything that lies below `start`, or at or above `end`.
    pub(super) fn retain(&mut self, start: Offset, end: Offset) {
        self.chunks.retain(|chunk| chunk.next > start && chunk.next <= end);
        self.cursors.retain(|cursor| cursor.offset >= start && cursor.offset < end);
        self.ahead = self.ahead.filter(|ahead| (start..end).contains(ahead));
    }

    fn chunk(&mut self, offset: Offset) -> Option<Source> {
        let chunk = self.chunks.iter_mut().rev().find(|chunk| (chunk.from..chunk.next).contains(&offset))?;
        chunk.fresh = false;
        self.ahead = self.ahead.filter(|ahead| *ahead != chunk.from);
        Some(Source::Chunk { next: chunk.next, bytes: chunk.bytes.clone(), place: chunk.place })
    }

    fn add_chunk(&mut self, chunk: Chunk) {
        assert!(chunk.from < chunk.next, "a chunk that was read must contain at least one offset");
        if self.chunks.len() == CHUNKS
            && let Some(oldest) = self.chunks.pop_front()
        {
            self.has_gone(oldest.from);
        }
        self.chunks.push_back(chunk);
    }

    pub(super) fn add_cursor(&mut self, offset: Offset, segment: Offset, position: u32, from_index: bool) {
        if self.cursors.len() == CURSORS {
            self.cursors.pop_front();
        }
        self.cursors.retain(|cursor| cursor.offset != offset);
        self.cursors.push_back(Cursor { offset, segment, position, from_index });
    }

    /// Whether segments with these base offsets are being read.
    pub(super) fn is_reading(&self, segments: &[Offset]) -> bool {
        let wanted = self.wanted.values().any(|wanted| match wanted {
            Wanted::Index { segment } | Wanted::Batches { segment, .. } => segments.contains(segment),
            Wanted::Unreadable(_) => false,
        });
        wanted || self.indexes.iter().any(|segment| segments.contains(segment))
    }

    /// Forgets what was read of segments that hold `start..end`, and where in them it was.
    pub(super) fn forget(&mut self, start: Offset, end: Offset) {
        self.chunks.retain(|chunk| chunk.next <= start || chunk.from >= end);
        self.cursors.retain(|cursor| !(start..end).contains(&cursor.segment));
        self.ahead = self.ahead.filter(|ahead| !(start..end).contains(ahead));
    }

    /// Marks the index of a segment as wanted; whether it has to be asked for.
    pub(super) fn want_index(&mut self, segment: Offset) -> bool {
        self.indexes.insert(segment)
    }

    fn refuse(&mut self, offset: Offset, error: Option<DiskErrorKind>) {
        self.wanted.insert(offset, Wanted::Unreadable(error));
        let refused = |wanted: &Wanted| matches!(wanted, Wanted::Unreadable(_));
        if self.wanted.values().filter(|wanted| refused(wanted)).count() > UNREADABLE {
            self.wanted.retain(|_, wanted| !refused(wanted));
        }
    }
}

/// Where the batches from some offset on are.
pub(super) enum Source {
    /// In the tail.
    Tail,
    /// In these bytes, which end before the offset given. The first batches may lie before the one asked for.
    Chunk { next: Offset, bytes: Bytes, place: Place },
    /// The disk was asked.
    Pending,
    /// The disk was asked in vain: it gives other bytes than were written, or an error.
    Unreadable(Option<DiskErrorKind>),
}

impl Log {
    /// Reads whole batches from the one that holds `offset`, all of them below `upper`.
    ///
    /// At most `max_bytes`, except that with `at_least_one_batch` the first is returned whatever its size.
    pub(crate) fn read(
        &mut self,
        cx: &mut Cx<'_>,
        offset: Offset,
        upper: Offset,
        max_bytes: u32,
        at_least_one_batch: bool,
    ) -> Read {
        if !self.is_open() {
            return Read::Corrupt;
        }
        if offset < self.log_start_offset || offset > self.log_end_offset {
            return Read::OutOfRange;
        }
        assert!(upper <= self.log_end_offset, "a read must not go beyond the log end offset");
        let mut selection = Selection {
            records: Records::new(),
            place: None,
            next_offset: offset,
            bytes: 0,
            upper,
            max_bytes: max_bytes as usize,
            at_least_one_batch,
        };
        while selection.next_offset < upper {
            match self.source(cx, selection.next_offset) {
                Source::Pending => return Read::Pending,
                Source::Unreadable(None) => return Read::Corrupt,
                Source::Unreadable(Some(error)) => return Read::Failed(error),
                Source::Tail => {
                    self.select_from_tail(&mut selection);
                    break;
                }
                Source::Chunk { next, bytes, place } => {
                    if !bytes.is_empty() {
                        selection.take_chunk(&bytes, place);
                        if selection.next_offset == next {
                            self.read_ahead(cx, next);
                        }
                        break;
                    }
                    selection.next_offset = next;
                }
            }
        }
        let Selection { mut records, place, next_offset, bytes, .. } = selection;
        assert!(next_offset <= upper || bytes == 0, "a read returned records at or above its upper bound");
        if bytes >= EXTENT_MIN
            && let Some(extent) = place.and_then(|place| self.extent(place, offset, next_offset))
        {
            records = records.in_file(extent);
        }
        Read::Records { records, next_offset, bytes }
    }

    /// Where batches stand that are in memory, if the file holds them as they are there.
    fn extent(&self, (segment, position): Place, offset: Offset, end: Offset) -> Option<Extent> {
        if end > self.durability.written_end() || self.is_withheld(offset) {
            return None;
        }
        let path = self.files.segment(segment, Suffix::Log);
        Some(Extent { directory: path.dir, file: path.name, position: position.into() })
    }

    fn select_from_tail(&self, selection: &mut Selection) {
        let active = self.active_segment().base;
        for batch in self.tail.from(selection.next_offset) {
            if !selection.fits(batch.last_offset, batch.size()) {
                break;
            }
            if selection.bytes == 0 && batch.segment == active {
                // Segments before may have been compacted since.
                selection.place = Some((active, batch.position));
            }
            selection.records.push(batch.prefix.clone());
            selection.records.push(batch.rest.clone());
            selection.advance(batch.last_offset, batch.size());
        }
    }

    /// Finds the batches from `offset` on, and asks the disk for them if need be.
    pub(super) fn source(&mut self, cx: &mut Cx<'_>, offset: Offset) -> Source {
        assert!(offset < self.log_end_offset, "a read must begin below the log end offset");
        if self.tail.covers(offset) {
            return Source::Tail;
        }
        if let Some(chunk) = self.reader.chunk(offset) {
            return chunk;
        }
        // Somebody asks for it now.
        self.reader.ahead = self.reader.ahead.filter(|ahead| *ahead != offset);
        match self.reader.wanted.get(&offset) {
            Some(Wanted::Unreadable(error)) => {
                let error = *error;
                self.reader.wanted.remove(&offset);
                Source::Unreadable(error)
            }
            Some(_) => Source::Pending,
            None if self.is_withheld(offset) => Source::Pending,
            None => self.begin_read(cx, offset),
        }
    }

    /// Asks the disk for what follows a chunk that somebody has taken whole.
    fn read_ahead(&mut self, cx: &mut Cx<'_>, offset: Offset) {
        let is_cold = offset < self.log_end_offset && !self.tail.covers(offset) && !self.is_withheld(offset);
        if is_cold
            && self.reader.reads_ahead(offset)
            && matches!(self.begin_read(cx, offset), Source::Pending)
        {
            self.reader.ahead = Some(offset);
        }
    }

    /// Asks the disk, unless what is known of the segment says already that there is nothing to ask for.
    fn begin_read(&mut self, cx: &mut Cx<'_>, offset: Offset) -> Source {
        let index = self.segment_of(offset).expect("an offset in the log lies in a segment");
        let segment = self.segments[index].base;
        let cursor = self.reader.cursors.iter().find(|cursor| cursor.offset == offset);
        if offset == segment {
            self.read_batches(cx, offset, segment, 0, 0, false);
        } else if let Some(Cursor { segment, position, from_index, .. }) = cursor.copied() {
            self.read_batches(cx, offset, segment, position, 0, from_index);
        } else if index + 1 == self.segments.len() {
            let entry = find_offset(self.active.index.offsets(), relative(offset, segment));
            let position = entry.map_or(0, |entry| entry.position);
            self.read_batches(cx, offset, segment, position, 0, false);
        } else {
            self.reader.wanted.insert(offset, Wanted::Index { segment });
            self.request_index(cx, segment);
        }
        match (self.reader.wanted.get(&offset).copied(), self.reader.chunk(offset)) {
            (_, Some(chunk)) => chunk,
            (Some(Wanted::Unreadable(error)), None) => {
                self.reader.wanted.remove(&offset);
                Source::Unreadable(error)
            }
            (None, None) => Source::Unreadable(None),
            (Some(Wanted::Index { .. } | Wanted::Batches { .. }), None) => Source::Pending,
        }
    }

    /// Reads the index files of a closed segment, unless that is under way.
    pub(super) fn request_index(&mut self, cx: &mut Cx<'_>, segment: Offset) {
        if self.is_withheld(segment) || !self.reader.want_index(segment) {
            return;
        }
        let whole = |suffix| DiskStep::Read {
            path: self.files.segment(segment, suffix),
            position: 0,
            length: u64::MAX,
        };
        let steps = vec![whole(Suffix::Index), whole(Suffix::TimeIndex)];
        self.emit(cx, LogOp::ReadIndex { base: segment }, steps);
    }

    /// Bytes of a segment's file that are on the disk and not in memory.
    fn cold_size(&self, index: usize) -> u64 {
        let segment = &self.segments[index];
        match self.tail.front() {
            Some(front) if front.segment == segment.base => front.position.into(),
            Some(front) if front.segment < segment.base => 0,
            _ => segment.size,
        }
    }

    /// Asks for batches from `position` on, at least `needed` bytes; steps over to the next segment at the end.
    fn read_batches(
        &mut self,
        cx: &mut Cx<'_>,
        offset: Offset,
        segment: Offset,
        position: u32,
        needed: u32,
        from_index: bool,
    ) {
        let found = self.segments.binary_search_by_key(&segment, |segment| segment.base);
        let Ok(index) = found else {
            // The segment was deleted meanwhile; the next try sees what is left.
            self.reader.wanted.remove(&offset);
            return;
        };
        let available = self.cold_size(index).saturating_sub(position.into());
        if u64::from(needed) > available {
            return self.reader.refuse(offset, None);
        }
        if available == 0 {
            return self.skip_to_next_segment(cx, offset, index);
        }
        let wish = cx.config.read_chunk_bytes.max(needed).max(1);
        let length = u32::try_from(available).unwrap_or(u32::MAX).min(wish);
        self.reader.wanted.insert(offset, Wanted::Batches { segment, position, length, from_index });
        let path = self.files.segment(segment, Suffix::Log);
        let step = DiskStep::Read { path, position: position.into(), length: length.into() };
        self.emit(cx, LogOp::Read { offset, max_bytes: length }, vec![step]);
    }

    /// No batch of the segment reaches `offset`: compaction has left a gap in front of the next one, or a segment is gone.
    fn skip_to_next_segment(&mut self, cx: &mut Cx<'_>, offset: Offset, index: usize) {
        // What follows in this segment may be in memory only, as far as reads are concerned.
        let next = self.segments.get(index + 1).map(|segment| segment.base);
        let in_memory = self.tail.front().map(|front| front.base_offset);
        let Some(next) = next.into_iter().chain(in_memory).filter(|next| *next > offset).min() else {
            return self.reader.refuse(offset, None);
        };
        if next > self.gaps_end() {
            return self.reader.refuse(offset, None); // A segment between the two is gone.
        }
        self.reader.wanted.remove(&offset);
        let place = (self.segments[index].base, 0);
        self.keep_chunk(cx, Chunk { from: offset, next, bytes: Bytes::new(), place, fresh: true });
    }

    fn keep_chunk(&mut self, cx: &mut Cx<'_>, chunk: Chunk) {
        cx.tail.add(self.name.id, Kept::Chunk(chunk.from), chunk.bytes.len());
        self.reader.add_chunk(chunk);
    }

    /// An index has been read: reads and lookups that waited for it know their place now.
    pub(super) fn on_read_index(
        &mut self,
        cx: &mut Cx<'_>,
        segment: Offset,
        result: Result<DiskDone, DiskError>,
    ) -> Vec<LogEvent> {
        self.reader.indexes.remove(&segment);
        let files = result.ok().map(|done| match <[StepDone; 2]>::try_from(done) {
            Ok([StepDone::Read(offsets), StepDone::Read(times)]) => (offsets, times),
            other => panic!("the disk must answer the read of an index with two contents: {other:?}"),
        });
        // An index that cannot be trusted costs time, not correctness: the segment is read from its start.
        let (offsets, times) = files.unwrap_or_default();
        let offsets = offset_entries(&offsets).unwrap_or(&[]);
        let waiting = self.reader.wanted.iter().filter(|(_, wanted)| **wanted == Wanted::Index { segment });
        for offset in waiting.map(|(offset, _)| *offset).collect::<Vec<_>>() {
            let position = find_offset(offsets, relative(offset, segment)).map_or(0, |entry| entry.position);
            self.read_batches(cx, offset, segment, position, 0, true);
        }
        self.on_time_index(segment, offsets, &times);
        let mut events = self.maybe_replace(cx);
        events.push(LogEvent::Readable);
        events
    }

    /// Bytes have been read for `offset`: what is good of them is kept for those who ask again.
    pub(super) fn on_read(
        &mut self,
        cx: &mut Cx<'_>,
        offset: Offset,
        result: Result<DiskDone, DiskError>,
    ) -> Vec<LogEvent> {
        let mut events = self.take_read(cx, offset, result);
        events.extend(self.maybe_replace(cx));
        events
    }

    fn take_read(
        &mut self,
        cx: &mut Cx<'_>,
        offset: Offset,
        result: Result<DiskDone, DiskError>,
    ) -> Vec<LogEvent> {
        let Some(Wanted::Batches { segment, position, length, from_index }) =
            self.reader.wanted.get(&offset).copied()
        else {
            return Vec::new(); // Forgotten meanwhile: the log was truncated.
        };
        let bytes = match result.as_deref() {
            Ok([StepDone::Read(bytes)]) => bytes.clone(),
            Ok(other) => panic!("the disk must answer the read of batches with one content: {other:?}"),
            Err(error) => {
                self.reader.refuse(offset, Some(error.kind));
                return vec![LogEvent::Readable];
            }
        };
        let whole = bytes.len() == length as usize;
        let bounds = Bounds {
            // What lies in front of another position was not read.
            least: if position == 0 { Some(segment) } else { None },
            segment: segment..self.end_of_segment(segment),
            gaps_end: self.gaps_end(),
        };
        match verified(&bytes, &bounds, offset) {
            Verified::Batches { start, end, next } => {
                self.reader.wanted.remove(&offset);
                let behind = position + u32::try_from(end).expect("within a segment");
                self.reader.add_cursor(next, segment, behind, false);
                let place = (segment, position + u32::try_from(start).expect("within a segment"));
                let bytes = bytes.slice(start..end);
                self.keep_chunk(cx, Chunk { from: offset, next, bytes, place, fresh: true });
            }
            Verified::More { start, needed } if whole => {
                let at = position + u32::try_from(start).expect("within a segment");
                self.read_batches(
                    cx,
                    offset,
                    segment,
                    at,
                    u32::try_from(needed).unwrap_or(u32::MAX),
                    from_index,
                );
            }
            // The way there leads over something that is no batch: perhaps the index was wrong.
            _ if from_index && position > 0 => self.read_batches(cx, offset, segment, 0, 0, false),
            _ => {
                self.reader.refuse(offset, None);
            }
        }
        match self.reader.wanted.get(&offset) {
            Some(Wanted::Unreadable(None)) => self.readable_but_for(offset),
            _ => vec![LogEvent::Readable],
        }
    }

    /// Whoever waits for these records is told that they are not what was written.
    fn readable_but_for(&self, offset: Offset) -> Vec<LogEvent> {
        let is_synced = offset < self.durability.synced_end();
        let damaged = is_synced.then_some(LogEvent::Damaged(offset));
        damaged.into_iter().chain([LogEvent::Readable]).collect()
    }

    /// No batch of the segment that begins at `base` reaches this offset.
    pub(super) fn end_of_segment(&self, base: Offset) -> Offset {
        let behind = self.segments.partition_point(|segment| segment.base <= base);
        self.segments.get(behind).map_or(self.log_end_offset, |next| next.base)
    }
}

/// What bytes read from a segment hold.
enum Verified {
    /// Good batches from the one that holds the offset wanted.
    Batches { start: usize, end: usize, next: Offset },
    /// The batch wanted begins at `start` or behind it, and `needed` bytes from there were not read.
    More { start: usize, needed: usize },
    /// The batch wanted, or one before it, is not what was written.
    Bad,
}

/// What the offsets of batches in a segment can be. They lie outside the CRC.
pub(super) struct Bounds {
    /// The segment, from its first offset to the first one of the next.
    pub(super) segment: Range<Offset>,
    /// Where the first batch begins; `None` if that is not known.
    pub(super) least: Option<Offset>,
    /// Batches that begin behind it follow each other without a gap.
    pub(super) gaps_end: Offset,
}

impl Bounds {
    /// Whether a batch can come next, behind one that ended at `next`.
    pub(super) fn hold(&self, header: &BatchHeader, next: Option<Offset>) -> bool {
        let follows = |next: Offset| {
            header.base_offset == next || (header.base_offset > next && header.base_offset <= self.gaps_end)
        };
        header.base_offset >= self.segment.start
            && header.last_offset() < self.segment.end
            && next.is_none_or(follows)
    }
}

/// Finds the batch that holds `offset`, or the next one, and verifies as many batches from there as are whole.
fn verified(bytes: &Bytes, bounds: &Bounds, offset: Offset) -> Verified {
    let mut at = 0;
    let mut expected = bounds.least;
    loop {
        match parse(&bytes[at..]) {
            Ok(header) if !bounds.hold(&header, expected) => return Verified::Bad,
            Ok(header) if header.base_offset > offset.max(bounds.gaps_end) => return Verified::Bad,
            Ok(header) if header.last_offset() >= offset => break,
            Ok(header) => {
                expected = Some(next_offset(&header));
                at += header.size();
            }
            Err(Bad::Short { needed }) => return Verified::More { start: at, needed },
            Err(_) => return Verified::Bad,
        }
        if at >= bytes.len() {
            // May lie behind what was read: a batch was stepped over by its length.
            return Verified::More { start: at, needed: 0 };
        }
    }
    let (start, mut next) = (at, offset);
    loop {
        match verify(&bytes.slice(at..)) {
            Ok(header) if bounds.hold(&header, expected) => {
                next = next_offset(&header);
                expected = Some(next);
                at += header.size();
            }
            Err(Bad::Short { needed }) if at == start => return Verified::More { start, needed },
            _ if at == start => return Verified::Bad,
            _ => return Verified::Batches { start, end: at, next },
        }
    }
}

/// Batches being picked for one read.
struct Selection {
    records: Records,
    /// Where they stand in one piece, if they do.
    place: Option<Place>,
    next_offset: Offset,
    bytes: usize,
    upper: Offset,
    max_bytes: usize,
    at_least_one_batch: bool,
}

impl Selection {
    fn fits(&self, last_offset: Offset, size: usize) -> bool {
        let first = self.bytes == 0 && self.at_least_one_batch;
        last_offset < self.upper && (first || self.bytes + size <= self.max_bytes)
    }

    fn advance(&mut self, last_offset: Offset, size: usize) {
        self.next_offset = last_offset + 1;
        self.bytes += size;
    }

    /// Takes what fits of a chunk in one piece.
    fn take_chunk(&mut self, bytes: &Bytes, (segment, position): Place) {
        let (mut at, mut start) = (0, None);
        while at < bytes.len() {
            let header = parse_whole(&bytes[at..]).expect("a chunk that was read consists of valid batches");
            if header.last_offset() >= self.next_offset {
                if !self.fits(header.last_offset(), header.size()) {
                    break;
                }
                start.get_or_insert(at);
                self.advance(header.last_offset(), header.size());
            }
            at += header.size();
        }
        if let Some(start) = start {
            self.records.push(bytes.slice(start..at));
            self.place = Some((segment, position + u32::try_from(start).expect("within a segment")));
        }
    }
}
