//! Finds intact batches in the files of a partition, including those behind damaged bytes.
//!
//! A search lists the directory and reads its files beside the log's own operations. It trusts nothing but what it reads: a batch
//! counts if its CRC matches and it has the wanted offset and leader epoch. A file that changes meanwhile can only cause a miss.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;
use klamm_common::epochs::LeaderEpochs;
use klamm_wire::Str;
use klamm_wire::batch::{BatchHeader, HEADER_SIZE};

use super::plan::{KeptName, Tag};
use crate::disk::{DirEntry, DiskDone, DiskError, DiskStep, StepDone};
use crate::log::batch::{i32_at, i64_at, next_offset, parse, verify};
use crate::log::scrub::CRC_START;
use crate::log::segment::{Files, Suffix, parse_name};
use crate::sorted::SortedMap;
use crate::types::{LeaderEpoch, Offset};

/// A batch that a log lacks, described so that every replica can tell whether it has a copy.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Wanted {
    pub(crate) offset: Offset,
    pub(crate) epoch: LeaderEpoch,
    /// Where the epoch ends. Later batches below this offset are welcome too.
    pub(crate) end: Offset,
    /// The CRC in the damaged batch, and that of its content. A copy with either is identical to the original.
    pub(crate) checksums: Vec<u32>,
    /// Whether any copy with all its records will do. Below `dropped_end` it will not: the copy could have a record whose tombstone
    /// or abort marker is gone from the log.
    pub(crate) takes_complete: bool,
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// Consecutive intact batches, from the one that was wanted on.
    Batches(Bytes),
    /// The log that decides about the history has no intact copy, and needs this one.
    Damaged(Wanted),
    /// There is no such batch.
    Nothing,
    /// There is no such batch, because the log has deleted its records below this offset.
    Deleted(Offset),
    /// Not every file could be read.
    Unknown,
}

/// Which files are searched, and which of their batches count.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Scope {
    /// The segments of a leader.
    Segments { dropped_end: Offset },
    /// The files that a repair has kept of this log.
    Former { dropped_end: Offset, repair: u32, untagged_from: Offset },
    /// All files, for a batch of another log.
    Copies { checksums: Vec<u32>, takes_complete: bool, log_start_offset: Offset },
}

/// What is searched for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Query {
    pub(super) offset: Offset,
    /// No batch that reaches this offset counts.
    pub(super) end: Offset,
    pub(super) epochs: LeaderEpochs,
    /// Below it, a gap between two adjacent batches is the result of compaction.
    pub(super) gaps_end: Offset,
    pub(super) scope: Scope,
}

/// For each file, the position and base offset of an intact batch. The next search for a later offset starts there.
pub(in crate::log) type Bookmarks = SortedMap<Str, (u64, Offset)>;

/// Files of one series adjoin each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Series {
    Untagged,
    Tagged(Tag),
    Segments,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct File {
    series: Series,
    base: Offset,
    name: Str,
    length: u64,
}

/// A position in one of the files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Cursor {
    file: usize,
    position: u64,
    /// The length of the read in flight.
    length: u64,
    /// Where the batch before this position ends; `None` behind damage.
    expected: Option<Offset>,
    /// The position comes from a bookmark, which is stale unless the expected batch is there.
    is_bookmarked: bool,
}

/// What lies at a position.
enum Item {
    /// With the base offset of the next batch, if that has a header.
    Intact(BatchHeader, Option<Offset>),
    /// A batch with a wrong CRC, whose length leads to the end of the file or to a batch with this base offset.
    Damaged(BatchHeader, Option<Offset>),
    /// Not the beginning of a batch.
    Garbage,
    /// This many bytes are needed to tell.
    Short(usize),
}

/// What a search does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SearchStep {
    /// Perform this, and pass the result to [`Search::advance`].
    Disk(DiskStep),
    Done(Found),
}

/// A search in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Search {
    query: Query,
    directory: Files,
    chunk_bytes: u64,
    pub(super) bookmarks: Bookmarks,
    /// Sorted.
    files: Vec<File>,
    /// The files that may hold the offset and have not been tried. The last one is next.
    candidates: Vec<usize>,
    /// `None` until the directory is listed.
    cursor: Option<Cursor>,
    /// The base offset and the checksums of the damaged batch in the place of the wanted one.
    suspect: Option<(Offset, Vec<u32>)>,
    has_failed_reads: bool,
}

impl Search {
    pub(super) fn new(query: Query, directory: Files, chunk_bytes: u32, bookmarks: Bookmarks) -> Self {
        Self {
            query,
            directory,
            chunk_bytes: u64::from(chunk_bytes).max(HEADER_SIZE as u64),
            bookmarks,
            files: Vec::new(),
            candidates: Vec::new(),
            cursor: None,
            suspect: None,
            has_failed_reads: false,
        }
    }

    /// The step with which every search begins.
    pub(crate) fn first_step(&self) -> DiskStep {
        DiskStep::List { path: self.directory.directory() }
    }

    /// Takes the result of the last step.
    pub(crate) fn advance(&mut self, result: Result<DiskDone, DiskError>) -> SearchStep {
        match (self.cursor, result.as_deref()) {
            (None, Ok([StepDone::Listed(entries)])) => self.on_listing(entries),
            (None, Err(_)) => SearchStep::Done(Found::Unknown),
            (Some(cursor), Ok([StepDone::Read(bytes)])) => self.scan(cursor, bytes),
            (Some(cursor), Err(_)) => {
                // An unreadable sector hides only the batches in this chunk.
                self.has_failed_reads = true;
                let position = cursor.position + cursor.length;
                self.read(Cursor { position, expected: None, is_bookmarked: false, ..cursor }, 0)
            }
            (_, Ok(other)) => panic!("the disk has answered another step than the search's: {other:?}"),
        }
    }

    fn on_listing(&mut self, entries: &[DirEntry]) -> SearchStep {
        self.files = entries.iter().filter_map(|entry| self.file_of(entry)).collect();
        self.files.sort();

        // Untagged files can come from several repairs, and overlap.
        let offset = self.query.offset;
        let may_hold = |index: &usize| {
            let file = &self.files[*index];
            let is_superseded = self.successor(*index).is_some_and(|next| next.base <= offset);
            file.base <= offset && (!is_superseded || file.series == Series::Untagged)
        };
        self.candidates = (0..self.files.len()).filter(may_hold).collect();
        self.next_file()
    }

    fn file_of(&self, entry: &DirEntry) -> Option<File> {
        let (base, series) = match (parse_name(&entry.name), KeptName::parse(&entry.name)) {
            (Some((base, Suffix::Log)), _) => (base, Series::Segments),
            (_, Some(KeptName { base, tag })) => (base, tag.map_or(Series::Untagged, Series::Tagged)),
            _ => return None,
        };

        let is_in_scope = match (&self.query.scope, series) {
            (Scope::Copies { .. }, _) | (Scope::Segments { .. }, Series::Segments) => true,
            (Scope::Former { repair, .. }, Series::Tagged(tag)) => tag.repair == *repair,
            (Scope::Former { untagged_from, .. }, Series::Untagged) => base >= *untagged_from,
            _ => false,
        };
        is_in_scope.then(|| File { series, base, name: entry.name.clone(), length: entry.length })
    }

    fn successor(&self, index: usize) -> Option<&File> {
        self.files.get(index + 1).filter(|next| next.series == self.files[index].series)
    }

    fn next_file(&mut self) -> SearchStep {
        let Some(index) = self.candidates.pop() else { return SearchStep::Done(self.miss()) };
        let file = &self.files[index];

        let is_usable = |(position, base): &(u64, Offset)| {
            position + HEADER_SIZE as u64 <= file.length && *base <= self.query.offset
        };
        let bookmark = self.bookmarks.get(&file.name).copied().filter(is_usable);
        let (position, base) = bookmark.unwrap_or((0, file.base));
        let is_bookmarked = bookmark.is_some();
        self.read(Cursor { file: index, position, length: 0, expected: Some(base), is_bookmarked }, 0)
    }

    /// Reads at least `needed` bytes at the cursor, unless the file ends there.
    fn read(&mut self, cursor: Cursor, needed: usize) -> SearchStep {
        let file = &self.files[cursor.file];
        let left = file.length.saturating_sub(cursor.position);
        if left < HEADER_SIZE as u64 {
            return self.end_file(Cursor { expected: cursor.expected.filter(|_| left == 0), ..cursor });
        }

        let length = self.chunk_bytes.max(needed as u64).min(left);
        self.cursor = Some(Cursor { length, ..cursor });
        let path = self.directory.file(&file.name);
        SearchStep::Disk(DiskStep::Read { path, position: cursor.position, length })
    }

    /// Continues in the next file of the series if the offset lies in a gap that compaction has left before it.
    fn end_file(&mut self, cursor: Cursor) -> SearchStep {
        let file = &self.files[cursor.file];
        // An empty kept file stands for a segment that was lost.
        let is_intact = (file.length > 0 || file.series == Series::Segments)
            && cursor.expected.is_some_and(|expected| expected <= self.query.offset);
        let gap = self.query.offset + 1..=self.query.gaps_end;
        if is_intact && self.successor(cursor.file).is_some_and(|next| gap.contains(&next.base)) {
            return self
                .read(Cursor { file: cursor.file + 1, expected: cursor.expected, ..Cursor::default() }, 0);
        }
        self.next_file()
    }

    /// Examines the bytes at the cursor.
    fn scan(&mut self, mut cursor: Cursor, bytes: &Bytes) -> SearchStep {
        if (bytes.len() as u64) < cursor.length {
            self.has_failed_reads = true;
            return self.next_file();
        }

        let start = cursor.position;
        let mut run: Option<Range<usize>> = None;
        let needed = loop {
            let at = usize::try_from(cursor.position - start).expect("within the chunk");
            let item = self.examine(&cursor, bytes, at);
            let is_expected =
                matches!(&item, Item::Intact(header, _) if Some(header.base_offset) == cursor.expected);
            if cursor.is_bookmarked && !is_expected && !matches!(item, Item::Short(_)) {
                let expected = Some(self.files[cursor.file].base);
                return self.read(Cursor { file: cursor.file, expected, ..Cursor::default() }, 0);
            }

            match item {
                // A read can be longer than a chunk, and a response must not be.
                Item::Intact(header, _)
                    if run
                        .as_ref()
                        .is_some_and(|run| (run.len() + header.size()) as u64 > self.chunk_bytes) =>
                {
                    break 0;
                }
                Item::Intact(header, next) if self.accepts(&header, cursor.expected, next) => {
                    run = Some(run.map_or(at, |run| run.start)..at + header.size());
                    self.pass_intact(&mut cursor, &header);
                    self.query.offset = next_offset(&header);
                }
                _ if run.is_some() => break 0,
                Item::Short(needed) => break needed,
                Item::Intact(header, _) if is_expected && header.base_offset > self.query.offset => {
                    return self.next_file();
                }
                Item::Intact(header, _) => self.pass_intact(&mut cursor, &header),
                Item::Damaged(header, next) => {
                    let computed = crc32c::crc32c(&bytes[at + CRC_START..at + header.size()]);
                    self.suspect(
                        &cursor,
                        header.base_offset..next_offset(&header),
                        vec![header.crc, computed],
                    );
                    let end = next_offset(&header);
                    cursor.expected = Some(end).filter(|_| next.is_none_or(|base| self.follows(end, base)));
                    cursor.position += header.size() as u64;
                }
                Item::Garbage => {
                    if cursor.expected.is_some() {
                        let (base, stored) = (i64_at(bytes, at), i32_at(bytes, at + CRC_START - 4));
                        self.suspect(&cursor, base..base.saturating_add(1), vec![stored.cast_unsigned()]);
                    }
                    (cursor.position, cursor.expected) = (cursor.position + 1, None);
                }
            }
        };

        match run {
            Some(run) => SearchStep::Done(Found::Batches(bytes.slice(run))),
            None => self.read(cursor, needed),
        }
    }

    fn examine(&self, cursor: &Cursor, bytes: &Bytes, at: usize) -> Item {
        let file = &self.files[cursor.file];
        let header_at = |at: usize| {
            let offsets = file.base..=file.base.saturating_add(i32::MAX.into());
            parse(&bytes[at..]).ok().filter(|header| offsets.contains(&header.base_offset))
        };
        let left = usize::try_from(file.length - cursor.position).unwrap_or(usize::MAX);
        if bytes.len() - at < HEADER_SIZE {
            return Item::Short(HEADER_SIZE);
        }

        let Some(header) = header_at(at).filter(|header| header.size() <= left) else { return Item::Garbage };
        let with_next_header = left.min(header.size() + HEADER_SIZE);
        if bytes.len() - at < with_next_header {
            return Item::Short(with_next_header);
        }

        let next = header_at(at + header.size());
        if verify(&bytes.slice(at..)).is_ok() {
            return Item::Intact(header, next.map(|next| next.base_offset));
        }
        // Stepping over it by its length keeps the search out of record values, which may look like batches.
        match next {
            Some(next) => Item::Damaged(header, Some(next.base_offset)),
            None if header.size() == left => Item::Damaged(header, None),
            None => Item::Garbage,
        }
    }

    /// Whether a batch may begin at `base` behind one that ends at `end`. Offsets lie outside the CRC.
    fn follows(&self, end: Offset, base: Offset) -> bool {
        base == end || (end < base && base <= self.query.gaps_end)
    }

    /// Whether a batch with these offsets, behind one that ends at `expected`, is the first one that reaches the wanted offset.
    fn is_in_place(&self, offsets: &Range<Offset>, expected: Option<Offset>) -> bool {
        let offset = self.query.offset;
        let is_behind_gap = expected.is_some_and(|end| end <= offset && self.follows(offset, offsets.start));
        offsets.contains(&offset) || is_behind_gap
    }

    fn accepts(&self, header: &BatchHeader, expected: Option<Offset>, next: Option<Offset>) -> bool {
        let Query { end, epochs, scope, .. } = &self.query;
        let fits = self.is_in_place(&(header.base_offset..next_offset(header)), expected)
            && header.last_offset() < *end
            && epochs.epoch_of(header.last_offset()) == Some(header.partition_leader_epoch);

        // Behind damage, only the next batch can show that this one's offset is wrong.
        let is_confirmed = match expected {
            Some(end) => self.follows(end, header.base_offset),
            None => next.is_none_or(|base| self.follows(next_offset(header), base)),
        };
        fits && match scope {
            Scope::Segments { .. } | Scope::Former { .. } => is_confirmed,
            Scope::Copies { checksums, takes_complete, .. } => {
                let is_complete = header.records_count > header.last_offset_delta;
                checksums.contains(&header.crc) || (*takes_complete && is_complete && is_confirmed)
            }
        }
    }

    fn pass_intact(&mut self, cursor: &mut Cursor, header: &BatchHeader) {
        let is_confirmed = cursor.expected.is_none_or(|end| self.follows(end, header.base_offset));
        if cursor.expected.is_some() && is_confirmed && header.base_offset <= self.query.offset {
            let name = self.files[cursor.file].name.clone();
            self.bookmarks.insert(name, (cursor.position, header.base_offset));
        }

        cursor.position += header.size() as u64;
        cursor.expected = is_confirmed.then(|| next_offset(header));
        cursor.is_bookmarked = false;
    }

    fn suspect(&mut self, cursor: &Cursor, offsets: Range<Offset>, checksums: Vec<u32>) {
        // A damaged batch before the wanted one can claim too many offsets, so the later suspect counts.
        if self.is_in_place(&offsets, cursor.expected) {
            self.suspect = Some((offsets.start.max(self.query.offset), checksums));
        }
    }

    fn miss(&mut self) -> Found {
        let Query { offset, end, epochs, scope, .. } = &self.query;
        let dropped_end = match *scope {
            Scope::Segments { dropped_end } | Scope::Former { dropped_end, .. } => dropped_end,
            Scope::Copies { .. } if self.has_failed_reads => return Found::Unknown,
            Scope::Copies { log_start_offset, .. } if log_start_offset > *offset => {
                return Found::Deleted(log_start_offset);
            }
            Scope::Copies { .. } => return Found::Nothing,
        };

        let (offset, checksums) = self.suspect.take().unwrap_or((*offset, Vec::new()));
        let Some(epoch) = epochs.epoch_of(offset).filter(|_| offset < *end) else { return Found::Nothing };
        let (_, epoch_end) = epochs.end_offset_for(epoch, *end);
        let takes_complete = offset >= dropped_end;
        Found::Damaged(Wanted { offset, epoch, end: epoch_end.min(*end), checksums, takes_complete })
    }
}
