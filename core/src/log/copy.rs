//! A copy of a log's files, made while the log is written to.
//!
//! What belongs to a closed segment does not change any more, and the file that is written to only grows. Everything else (indexes of
//! the last segment, leader epochs, ...) is copied when the log is closed. A log that is cut or compacted meanwhile says so
//! ([`Log::is_copied`]), and is copied anew.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::Str;

use crate::cx::Cx;
use crate::disk::{DirEntry, DiskStep, Path};
use crate::log::segment::{Suffix, parse_name};
use crate::log::{Log, Phase};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::Offset;

/// Files read by one operation, however small they are.
const FILES_MAX: usize = 64;

/// A part of a file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Part {
    file: Str,
    position: u64,
    /// Exclusive.
    end: u64,
    /// The file ends here, and for good.
    is_last: bool,
}

/// What a copy has, and what it lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LogCopy {
    /// Bytes of each file that is there.
    files: SortedMap<Str, u64>,
    /// Files of which something may not be durable.
    unsynced: SortedSet<Str>,
    /// Files that the log has no more.
    surplus: Vec<Str>,
    todo: VecDeque<Part>,
    /// What is being read or written.
    under_way: Vec<Part>,
    /// Base offset of the segment that was written to when the log was looked at last.
    active: Offset,
}

impl LogCopy {
    /// Looks at what the log has now; returns how many bytes are missing. Of a log that is closed, all counts.
    pub(crate) fn compare(&mut self, entries: &[DirEntry], is_closed: bool) -> u64 {
        let bases = entries.iter().filter_map(|entry| match parse_name(&entry.name) {
            Some((base, Suffix::Log)) => Some(base),
            _ => None,
        });
        self.active = bases.max().unwrap_or(0);
        self.todo.clear();
        self.surplus.clear();
        for DirEntry { name, length, .. } in entries.iter().filter(|entry| !is_passing(entry)) {
            let copied = self.files.get(name).copied().filter(|copied| copied <= length);
            let segment = parse_name(name);
            let is_over = segment.is_some_and(|(base, _)| base < self.active);
            let position = match segment {
                Some((_, Suffix::Log)) if copied == Some(*length) => continue,
                Some((_, Suffix::Log)) => copied.unwrap_or(0),
                Some(_) if is_over && copied == Some(*length) => continue,
                _ if is_over || is_closed => 0,
                _ => continue,
            };
            let (file, end) = (name.clone(), *length);
            self.todo.push_back(Part { file, position, end, is_last: is_over || is_closed });
        }
        if is_closed {
            let is_here = |file: &Str| entries.iter().any(|entry| entry.name == *file);
            self.surplus = self.files.keys().filter(|file| !is_here(file)).cloned().collect();
        }
        self.todo.iter().map(|part| part.end - part.position).sum()
    }

    /// The steps that read what comes next from the log in `directory`, so many bytes at most; none if nothing is missing of what
    /// the log had when it was looked at last.
    pub(crate) fn read(&mut self, directory: &Path, mut bytes: u64) -> Vec<DiskStep> {
        assert!(self.under_way.is_empty(), "one part of a log is copied after the other");
        while let Some(part) = self.todo.front_mut().filter(|_| self.under_way.len() < FILES_MAX) {
            let length = (part.end - part.position).min(bytes);
            if length == 0 && part.position < part.end {
                break;
            }
            let end = part.position + length;
            let (file, position) = (part.file.clone(), part.position);
            self.under_way.push(Part { file, position, end, is_last: part.is_last && end == part.end });
            (part.position, bytes) = (end, bytes - length);
            if end == part.end {
                self.todo.pop_front();
            }
        }
        let read = |part: &Part| DiskStep::Read {
            path: below(directory, &part.file),
            position: part.position,
            length: part.end - part.position,
        };
        self.under_way.iter().map(read).collect()
    }

    /// The steps that write what was read into the copy in `directory`.
    pub(crate) fn write(&mut self, directory: &Path, contents: Vec<Bytes>) -> Vec<DiskStep> {
        assert_eq!(self.under_way.len(), contents.len(), "every part was read");
        let mut steps = Vec::new();
        for (part, content) in core::mem::take(&mut self.under_way).into_iter().zip(contents) {
            let path = below(directory, &part.file);
            if part.position == 0 && self.files.contains_key(&part.file) {
                steps.push(DiskStep::Remove { path: path.clone() });
            }
            self.files.insert(part.file.clone(), part.position + content.len() as u64);
            let data = if content.is_empty() { Vec::new() } else { alloc::vec![content] };
            steps.push(DiskStep::Write { path: path.clone(), position: part.position, data });
            if part.is_last {
                self.unsynced.remove(&part.file);
                steps.push(DiskStep::Sync { path });
            } else {
                self.unsynced.insert(part.file);
            }
        }
        steps
    }

    /// A file was gone before it was read: the log is looked at again.
    pub(crate) fn skip(&mut self) {
        self.todo.clear();
        self.under_way.clear();
    }

    /// The steps that make the copy in `directory` what the log is, and durable.
    pub(crate) fn finish(&mut self, directory: &Path) -> Vec<DiskStep> {
        let surplus = core::mem::take(&mut self.surplus);
        for file in &surplus {
            self.files.remove(file);
        }
        self.unsynced.retain(|file| self.files.contains_key(file));
        let removed = surplus.iter().map(|file| DiskStep::Remove { path: below(directory, file) });
        let synced = core::mem::take(&mut self.unsynced);
        let synced = synced.iter().map(|file| DiskStep::Sync { path: below(directory, file) });
        removed.chain(synced).chain([DiskStep::SyncDir { path: directory.clone() }]).collect()
    }

    /// Bytes of records that the copy has.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.files.iter().filter(|(file, _)| file.ends_with(".log")).map(|(_, length)| length).sum()
    }

    /// Every segment below this offset is copied whole. Exclusive.
    pub(crate) fn end(&self) -> Offset {
        let missing = self.under_way.iter().chain(&self.todo).filter_map(|part| parse_name(&part.file));
        missing.map(|(base, _)| base).min().unwrap_or(self.active)
    }
}

/// Whether a file is on its way off the disk, or not yet what it will be.
fn is_passing(entry: &DirEntry) -> bool {
    let ends = [".deleted", ".cleaned", ".swap", ".tmp"];
    entry.is_dir || ends.iter().any(|end| entry.name.ends_with(end))
}

fn below(directory: &Path, file: &str) -> Path {
    Path::new(directory.dir, format!("{}/{file}", directory.name))
}

impl Log {
    /// From now on the log tells whether its files only grow.
    pub(crate) fn begin_copy_of_files(&mut self) {
        self.is_copied = true;
    }

    /// Whether the files have only grown since [`Log::begin_copy_of_files`]: nothing was cut, and nothing compacted.
    pub(crate) fn is_copied(&self) -> bool {
        self.is_copied
    }

    /// Closes the log as an orderly stop does. [`Log::is_settled`] says when nothing is left to be heard of it.
    pub(crate) fn close_to_move(&mut self, cx: &mut Cx<'_>) {
        // Answers come in order: with that of a write, the reads before it are over.
        self.is_at_rest = false;
        self.close(cx);
    }

    /// Whether the log is closed, or comes back from that.
    pub(crate) fn is_away(&self) -> bool {
        matches!(self.phase, Phase::Closing | Phase::Closed | Phase::Loading(_))
    }

    /// Whether the log is closed, and every operation of it answered.
    pub(crate) fn is_settled(&self) -> bool {
        self.phase == Phase::Closed && !self.durability.is_syncing() && self.compaction.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &str, length: u64) -> DirEntry {
        DirEntry { name: name.into(), is_dir: false, length, modified_ms: None }
    }

    fn segment(base: Offset, suffix: &str, length: u64) -> DirEntry {
        entry(&format!("{base:020}{suffix}"), length)
    }

    /// Reads and writes all that is missing, so many bytes at a time; returns what was written.
    fn run(copy: &mut LogCopy, bytes: u64) -> Vec<(Str, u64, u64, bool)> {
        let (from, to) = (Path::new(0, "t-0"), Path::new(1, "copy"));
        let mut written = Vec::new();
        loop {
            let reads = copy.read(&from, bytes);
            if reads.is_empty() {
                return written;
            }
            let contents = reads.iter().map(|step| match step {
                DiskStep::Read { length, .. } => {
                    Bytes::from(alloc::vec![7; usize::try_from(*length).expect("small")])
                }
                other => panic!("{other:?} reads nothing"),
            });
            let contents = contents.collect();
            for step in copy.write(&to, contents) {
                match step {
                    DiskStep::Write { path, position, data } => {
                        let length = data.iter().map(|data| data.len() as u64).sum();
                        written.push((path.name["copy/".len()..].into(), position, length, false));
                    }
                    DiskStep::Sync { .. } => written.last_mut().expect("it was written").3 = true,
                    DiskStep::Remove { .. } => {}
                    other => panic!("{other:?} copies nothing"),
                }
            }
        }
    }

    /// Goal: what is closed is copied once, what grows as far as it has grown, and the rest at the end.
    #[test]
    fn a_log_that_grows_is_copied() {
        let mut copy = LogCopy::default();
        let before = [
            segment(0, ".log", 90),
            segment(0, ".index", 8),
            segment(5, ".log", 40),
            segment(5, ".index", 0),
            segment(5, ".snapshot", 10),
            entry("leader-epoch-checkpoint", 8),
            segment(0, ".log.deleted", 9),
        ];
        assert_eq!((copy.compare(&before, false), copy.end()), (138, 0));
        let written = run(&mut copy, 50);
        assert_eq!(written.iter().map(|(.., length, _)| length).sum::<u64>(), 138);
        assert_eq!(written.iter().filter(|(.., is_synced)| *is_synced).count(), 2, "{written:?}");
        assert_eq!((copy.size_bytes(), copy.end()), (130, 5));

        let after = [
            segment(5, ".log", 70),
            segment(5, ".index", 16),
            segment(5, ".snapshot", 10),
            segment(9, ".log", 0),
            entry("leader-epoch-checkpoint", 8),
        ];
        assert_eq!(copy.compare(&after, true), 30 + 16 + 10 + 8);
        let written = run(&mut copy, 1 << 20);
        assert!(written.iter().all(|(.., is_synced)| *is_synced), "{written:?}");
        assert_eq!((written[0].1, written[0].2), (40, 30));
        let last = copy.finish(&Path::new(1, "copy"));
        let removed = last.iter().filter(|step| matches!(step, DiskStep::Remove { .. })).count();
        assert_eq!((removed, last.len()), (2, 3), "{last:?}");
        assert_eq!(copy.compare(&after[..1], false), 0);
    }
}
