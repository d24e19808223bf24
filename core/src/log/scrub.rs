//! Scrubbing one log: its synced batches are read back from the disk and verified.
//!
//! The checks are those of a fetch: format, CRC and offsets. CRCs are computed incrementally, so a read is never larger than the
//! chunk size, whatever size a batch has or claims to have. Nothing is cached, and nothing is changed.
//!
//! The reads run beside the log's own operations. Truncation and compaction drop the cursor when they change the file it points
//! into, so a read that raced with them is never taken for corruption.

use klamm_wire::batch::HEADER_SIZE;

use crate::config::Config;
use crate::disk::{DiskErrorKind, DiskStep};
use crate::flaw::Flaw;
use crate::log::Log;
use crate::log::batch::{Bad, next_offset, parse};
use crate::log::read::Bounds;
use crate::log::segment::Suffix;
use crate::types::Offset;

/// The CRC of a batch covers everything from this position on.
pub(super) const CRC_START: usize = 21;

/// How far the scrub of a log has come.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Cursor {
    /// The recovery point when the scrub began. Later records are left to the next one.
    end: Offset,
    /// Base offset of the current segment.
    segment: Offset,
    /// The next byte to read in it.
    position: u64,
    /// Length of the latest read.
    length: u64,
    /// Everything below is verified.
    verified_end: Offset,
    batch: Option<PartialBatch>,
}

/// A batch whose header has been read, and possibly not all of its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct PartialBatch {
    bytes_left: usize,
    crc: u32,
    expected_crc: u32,
    next_offset: Offset,
}

impl Cursor {
    fn new(segment: Offset, end: Offset) -> Self {
        Self { end, segment, position: 0, length: 0, verified_end: segment, batch: None }
    }

    pub(super) fn segment(&self) -> Offset {
        self.segment
    }

    /// Verifies the bytes at the cursor, in a segment of `size` bytes, and advances. Returns whether they are valid.
    fn advance(
        &mut self,
        config: &Config,
        mut bytes: &[u8],
        bounds: &Bounds,
        size: u64,
        log_start: Offset,
    ) -> bool {
        // All bytes below `end` were synced, so a read may be short only beyond them.
        let is_short = (bytes.len() as u64) < self.length;
        while self.verified_end < self.end && self.position < size {
            let mut batch = match self.batch.take() {
                Some(batch) => batch,
                None => match parse(bytes) {
                    Ok(header) => {
                        let fits = self.position + header.size() as u64 <= size;
                        if !fits || !bounds.hold(&header, Some(self.verified_end)) {
                            return false;
                        }
                        bytes = &bytes[CRC_START..];
                        self.position += CRC_START as u64;
                        let (bytes_left, next_offset) = (header.size() - CRC_START, next_offset(&header));
                        PartialBatch { bytes_left, crc: 0, expected_crc: header.crc, next_offset }
                    }
                    Err(Bad::Short { .. }) => return !is_short && self.position + HEADER_SIZE as u64 <= size,
                    Err(Bad::Malformed | Bad::Crc) => return false,
                },
            };
            let (part, rest) = bytes.split_at(batch.bytes_left.min(bytes.len()));
            batch.crc = crc32c::crc32c_append(batch.crc, part);
            batch.bytes_left -= part.len();
            self.position += part.len() as u64;
            bytes = rest;
            if batch.bytes_left > 0 {
                self.batch = Some(batch);
                return !is_short;
            }
            let is_deleted = batch.next_offset <= log_start;
            if batch.crc != batch.expected_crc && !is_deleted && !config.has_flaw(Flaw::ScrubSkipsCrc) {
                return false;
            }
            self.verified_end = batch.next_offset;
        }
        true
    }
}

/// What the scrub of a log does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ScrubStep {
    /// Read this, and pass the result to [`Log::on_scrub_read`].
    Read(DiskStep),
    /// Compaction is replacing files: ask again later.
    Wait,
    /// Every batch from the log start offset up to this offset is valid.
    Verified(Offset),
    /// The scrub of this log has ended early.
    Failed(ScrubFault),
}

/// Why the scrub of a log has ended early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScrubFault {
    /// The log is not open, or was truncated, compacted or moved meanwhile.
    Interrupted,
    /// The disk returned an error. It may be transient, so it is not treated as corruption.
    Unreadable,
    /// The records from `offset` on are not what was written.
    Corrupt {
        /// Base offset of the segment.
        segment: Offset,
        offset: Offset,
    },
}

impl Log {
    /// Starts a scrub at the first segment. No read of an earlier one may be in flight.
    pub(crate) fn begin_scrub(&mut self) {
        self.begin_scrub_of(0..self.recovery_point());
    }

    /// Starts a scrub of synced offsets, at the segment that holds the first one.
    pub(super) fn begin_scrub_of(&mut self, offsets: core::ops::Range<Offset>) {
        let first = self.segments.get(self.segment_of(offsets.start).unwrap_or(0));
        let first = first.filter(|_| self.is_open() && !self.is_replacing());
        self.scrub = first.map(|first| Cursor::new(first.base, offsets.end).into());
    }

    /// The next step of the scrub, reading at most `max_bytes` but at least a batch header.
    pub(crate) fn next_scrub_step(&mut self, max_bytes: u64) -> ScrubStep {
        if self.scrub.is_some() && self.is_open() && self.is_replacing() {
            return ScrubStep::Wait;
        }
        let Some(mut cursor) = self.scrub.take().filter(|_| self.is_open()) else {
            return ScrubStep::Failed(ScrubFault::Interrupted);
        };
        while cursor.verified_end < cursor.end {
            let index = self.segments.partition_point(|segment| segment.base < cursor.segment);
            let segment = &self.segments[index];
            if segment.base != cursor.segment {
                // Retention has deleted the segment.
                *cursor = Cursor::new(segment.base, cursor.end);
            } else if cursor.position < segment.size {
                cursor.length = max_bytes.max(HEADER_SIZE as u64).min(segment.size - cursor.position);
                let path = self.files.segment(segment.base, Suffix::Log);
                let read = DiskStep::Read { path, position: cursor.position, length: cursor.length };
                self.scrub = Some(cursor);
                return ScrubStep::Read(read);
            } else {
                // Only compaction leaves a gap before the next segment.
                let allowed_gap_end = cursor.verified_end.max(self.gaps_end()).max(self.log_start_offset);
                let Some(next) = self.segments.get(index + 1).filter(|next| next.base <= allowed_gap_end)
                else {
                    return ScrubStep::Failed(self.corrupt_at(&cursor));
                };
                *cursor = Cursor::new(next.base, cursor.end);
            }
        }
        ScrubStep::Verified(cursor.end)
    }

    /// Verifies the result of a [`ScrubStep::Read`].
    ///
    /// # Errors
    /// The scrub of this log has ended.
    pub(crate) fn on_scrub_read(
        &mut self,
        config: &Config,
        read: Result<&[u8], DiskErrorKind>,
    ) -> Result<(), ScrubFault> {
        let mut cursor = self.scrub.take().filter(|_| self.is_open()).ok_or(ScrubFault::Interrupted)?;
        let base = cursor.segment;
        // The segment may have been deleted during the read. The next step skips it then.
        if let Ok(index) = self.segments.binary_search_by_key(&base, |segment| segment.base) {
            let bounds =
                Bounds { segment: base..self.end_of_segment(base), least: None, gaps_end: self.gaps_end() };
            let is_valid = match read {
                Ok(bytes) => {
                    cursor.advance(config, bytes, &bounds, self.segments[index].size, self.log_start_offset)
                }
                Err(DiskErrorKind::NotFound) => false,
                Err(_) => return Err(ScrubFault::Unreadable),
            };
            if !is_valid {
                return Err(self.corrupt_at(&cursor));
            }
        }
        self.scrub = Some(cursor);
        Ok(())
    }

    fn corrupt_at(&self, cursor: &Cursor) -> ScrubFault {
        ScrubFault::Corrupt {
            segment: cursor.segment,
            offset: cursor.verified_end.max(self.log_start_offset),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::FlushPolicy;
    use crate::event::LogStartCause;
    use crate::log::testing::{Harness, Spec};
    use crate::log::tests::fill;

    /// Performs a read on the harness's disk and verifies it.
    fn answer(h: &Harness, log: &mut Log, step: &DiskStep) -> Result<(), ScrubFault> {
        let DiskStep::Read { path, position, length } = step else { panic!("a scrub only reads: {step:?}") };
        if !h.disk.list().iter().any(|name| path.name.ends_with(name)) {
            return log.on_scrub_read(&h.config, Err(DiskErrorKind::NotFound));
        }
        let content = h.disk.content(&path.name);
        let bound = |at: u64| usize::try_from(at).expect("small").min(content.len());
        log.on_scrub_read(&h.config, Ok(&content[bound(*position)..bound(position + length)]))
    }

    fn finish(h: &Harness, log: &mut Log, chunk: u64) -> Result<Offset, ScrubFault> {
        loop {
            match log.next_scrub_step(chunk) {
                ScrubStep::Read(step) => {
                    assert!(matches!(step, DiskStep::Read { length, .. } if length <= chunk.max(61)));
                    answer(h, log, &step)?;
                }
                ScrubStep::Wait => panic!("the log is not compacted"),
                ScrubStep::Verified(end) => return Ok(end),
                ScrubStep::Failed(fault) => return Err(fault),
            }
        }
    }

    fn scrub(h: &Harness, log: &mut Log, chunk: u64) -> Result<Offset, ScrubFault> {
        log.begin_scrub();
        finish(h, log, chunk)
    }

    /// A synced log of 50 records in three segments.
    fn filled() -> (Harness, Log) {
        let mut h = Harness::new();
        let mut log = h.create();
        fill(&mut h, &mut log, 25);
        h.settle(&mut log);
        assert_eq!(log.segments.len(), 3);
        (h, log)
    }

    /// Goal: any flipped bit is found at the offset of its batch, in closed and active segments, at any chunk size. The exception is
    /// the leader epoch, which the CRC does not cover.
    #[test]
    fn every_corrupt_byte_is_found() {
        let (mut h, mut log) = filled();
        for segment in log.segments.iter().map(|segment| segment.base).collect::<alloc::vec::Vec<_>>() {
            let name = alloc::format!("{segment:020}.log");
            let mut start = 0;
            while start < h.disk.content(&name).len() {
                let header = parse(&h.disk.content(&name)[start..]).expect("a batch");
                for at in (start..start + header.size()).filter(|at| !(12..16).contains(&(at - start))) {
                    let (bit, chunk) = (1 << (at % 8), [1, 62, 100, 333, 4096][at % 5]);
                    assert_eq!(scrub(&h, &mut log, chunk), Ok(50));
                    h.disk.content_mut(&name)[at] ^= bit;
                    let corrupt = ScrubFault::Corrupt { segment, offset: header.base_offset };
                    assert_eq!(scrub(&h, &mut log, chunk), Err(corrupt), "byte {at} of {name}");
                    h.disk.content_mut(&name)[at] ^= bit;
                }
                start += header.size();
            }
        }
    }

    /// Goal: a file that was shortened or removed is corrupt, whether the log was loaded before or after that.
    #[test]
    fn missing_bytes_are_found() {
        let (mut h, mut log) = filled();
        let (segment, size) = (log.segments[1].base, log.segments[1].position());
        for length in (0..usize::try_from(size).expect("small")).rev() {
            h.disk.content_mut(&alloc::format!("{segment:020}.log")).truncate(length);
            for known_size in [size.into(), length as u64] {
                log.segments[1].size = known_size;
                let found = scrub(&h, &mut log, 100);
                assert!(
                    matches!(found, Err(ScrubFault::Corrupt { segment: at, .. }) if at == segment),
                    "{length}"
                );
            }
        }
        h.disk.run_steps(&[DiskStep::Remove { path: log.files.segment(0, Suffix::Log) }]);
        assert_eq!(scrub(&h, &mut log, 100), Err(ScrubFault::Corrupt { segment: 0, offset: 0 }));
    }

    /// Goal: writes in flight, retention, truncation and read errors are not taken for corruption.
    #[test]
    fn concurrent_changes_are_not_corruption() {
        let (mut h, mut log) = filled();
        log.config.flush_policy = FlushPolicy::Written;
        h.append(&mut log, Spec::new(1));
        assert_eq!(scrub(&h, &mut log, 4096), Ok(50), "the last batch is not written yet");
        h.settle(&mut log);

        log.begin_scrub();
        let ScrubStep::Read(step) = log.next_scrub_step(100) else { panic!("there is something to read") };
        let start = log.segments[1].base;
        h.with_cx(|cx| log.raise_log_start(cx, start, LogStartCause::Request));
        h.settle(&mut log);
        assert_eq!((answer(&h, &mut log, &step), finish(&h, &mut log, 100)), (Ok(()), Ok(50)));

        log.begin_scrub();
        assert_eq!(log.on_scrub_read(&h.config, Err(DiskErrorKind::Io)), Err(ScrubFault::Unreadable));

        log.begin_scrub();
        let ScrubStep::Read(step) = log.next_scrub_step(4096) else { panic!("there is something to read") };
        h.with_cx(|cx| log.truncate_to(cx, start + 2));
        h.with_cx(|cx| log.on_recovery_point_lowered(cx));
        h.settle(&mut log);
        assert_eq!(answer(&h, &mut log, &step), Err(ScrubFault::Interrupted));
        assert_eq!(scrub(&h, &mut log, 100), Ok(start + 2));
    }
}
