//! Writing the entries of a journal back into their segments, at the start of a process.
//!
//! ```text
//! list the log directory -> for each file: read it, list its partitions, write and sync their segments -> remove the files
//! ```
//!
//! Entries are copies of appended bytes, so a replay can be interrupted and repeated, and the order of the files does not matter.
//! A segment that does not exist is not created: recovery reports it as lost.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::format::{self, Entry, FILES};
use super::{Action, JournalBug};
use crate::disk::{DirEntry, DirIndex, DiskDone, DiskOp, DiskStep, JournalOp, Owner, Path, StepDone};
use crate::node::directory::{BROKER_EPOCH, CLEAN_SHUTDOWN, parse_epoch};
use crate::sorted::{SortedMap, SortedSet};

/// The result of a replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replayed {
    /// The log directory.
    pub dir: DirIndex,
    /// Bytes that were written to segments.
    pub bytes: u64,
    /// Bytes that were skipped, because their segment is missing or another program has used the directory since.
    pub skipped_bytes: u64,
}

/// Whether a replay has submitted another operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Waiting,
    Finished,
}

/// The operation in flight.
#[derive(Clone, Debug)]
enum Stage {
    Listing,
    Reading,
    /// The entries by partition directory, in the order of the listings.
    Locating(SortedMap<Str, Vec<Entry>>),
    Writing,
    Removing,
}

#[derive(Clone, Debug)]
pub(super) struct Replay {
    stage: Stage,
    /// The entries of the log directory, sorted by name.
    root: Vec<DirEntry>,
    /// Journal files that are not read yet.
    unread: Vec<&'static str>,
    result: Replayed,
    bug: Option<JournalBug>,
}

impl Replay {
    pub(super) fn start(dir: DirIndex, bug: Option<JournalBug>, out: &mut Vec<Action>) -> Self {
        let result = Replayed { dir, ..Replayed::default() };
        let mut replay = Self { stage: Stage::Listing, root: Vec::new(), unread: Vec::new(), result, bug };
        // A process may have been killed between removing the journal and syncing the directory.
        let steps =
            vec![DiskStep::SyncDir { path: replay.path("") }, DiskStep::List { path: replay.path("") }];
        replay.submit(Stage::Listing, steps, out);
        replay
    }

    /// Continues after the operation in flight has succeeded.
    pub(super) fn advance(&mut self, mut done: DiskDone, out: &mut Vec<Action>) -> Progress {
        match core::mem::replace(&mut self.stage, Stage::Writing) {
            Stage::Listing => {
                self.root = listed(done.pop());
                self.unread = FILES.into_iter().filter(|name| has_file(&self.root, name)).collect();
                if self.unread.is_empty() {
                    return Progress::Finished;
                }
                self.read_next(out);
            }
            Stage::Reading => self.locate(done, out),
            Stage::Locating(entries) => self.write(entries, done, out),
            Stage::Writing => self.read_next(out),
            Stage::Removing => {
                out.push(Action::Replayed(self.result));
                return Progress::Finished;
            }
        }
        Progress::Waiting
    }

    fn read_next(&mut self, out: &mut Vec<Action>) {
        let Some(file) = self.unread.pop() else {
            return self.submit(Stage::Removing, remove_files(self.result.dir), out);
        };
        let names = [file, BROKER_EPOCH].into_iter().filter(|name| has_file(&self.root, name));
        let steps = names
            .map(|name| DiskStep::Read { path: self.path(name), position: 0, length: u64::MAX })
            .collect();
        self.submit(Stage::Reading, steps, out);
    }

    fn locate(&mut self, done: DiskDone, out: &mut Vec<Action>) {
        let mut contents = done.into_iter().map(|done| match done {
            StepDone::Read(content) => content,
            other => panic!("a read completed with {other:?}"),
        });
        let entries = format::parse(contents.next().expect("the journal file was read"));
        // Klamm removes its journal before it writes the marker, so this one is Kafka's.
        let is_foreign = has_file(&self.root, CLEAN_SHUTDOWN);
        let broker_epoch = contents.next().filter(|_| !is_foreign).map(|content| parse_epoch(&content));
        let mut by_partition: SortedMap<Str, Vec<Entry>> = SortedMap::new();
        for entry in entries {
            let is_current =
                Some(entry.broker_epoch) == broker_epoch || self.bug == Some(JournalBug::ReplayIgnoresEpoch);
            // Only names that a listing has returned are used, so no content of the file leads out of the log directory.
            let partition = entry.name.split_once('/').and_then(|(name, _)| find(&self.root, name));
            match partition.filter(|partition| partition.is_dir && is_current) {
                Some(partition) => by_partition.entry(partition.name.clone()).or_default().push(entry),
                None => self.result.skipped_bytes += entry.data.len() as u64,
            }
        }
        if by_partition.is_empty() {
            return self.read_next(out);
        }
        let steps = by_partition.keys().map(|name| DiskStep::List { path: self.path(name) }).collect();
        self.submit(Stage::Locating(by_partition), steps, out);
    }

    fn write(&mut self, by_partition: SortedMap<Str, Vec<Entry>>, listings: DiskDone, out: &mut Vec<Action>) {
        let (mut steps, mut segments, mut end) = (Vec::new(), SortedSet::new(), 0);
        for (entries, listing) in by_partition.into_values().zip(listings) {
            let files = listed(Some(listing));
            for Entry { name, position, data, .. } in entries {
                let length = data.len() as u64;
                let file = name.split_once('/').map_or("", |(_, file)| file);
                if !file.ends_with(".log") || !has_file(&files, file) {
                    self.result.skipped_bytes += length;
                    continue;
                }
                match steps.last_mut() {
                    Some(DiskStep::Write { path, data: last, .. })
                        if path.name == name && end == position =>
                    {
                        last.push(data)
                    }
                    _ => steps.push(DiskStep::Write { path: self.path(&name), position, data: vec![data] }),
                }
                end = position + length;
                self.result.bytes += length;
                segments.insert(name);
            }
        }
        if self.bug != Some(JournalBug::ReplayWithoutSync) {
            steps.extend(segments.iter().map(|name| DiskStep::Sync { path: self.path(name) }));
        }
        if steps.is_empty() { self.read_next(out) } else { self.submit(Stage::Writing, steps, out) }
    }

    fn path(&self, name: &str) -> Path {
        Path::new(self.result.dir, name)
    }

    fn submit(&mut self, stage: Stage, steps: Vec<DiskStep>, out: &mut Vec<Action>) {
        self.stage = stage;
        out.push(Action::Submit(DiskOp { owner: Owner::Journal(self.result.dir, JournalOp::Replay), steps }));
    }
}

/// The steps that remove the journal of a log directory durably.
pub(super) fn remove_files(dir: DirIndex) -> Vec<DiskStep> {
    let removals = FILES.map(|name| DiskStep::Remove { path: Path::new(dir, name) });
    removals.into_iter().chain([DiskStep::SyncDir { path: Path::new(dir, "") }]).collect()
}

fn listed(done: Option<StepDone>) -> Vec<DirEntry> {
    match done {
        Some(StepDone::Listed(entries)) => entries,
        other => panic!("a listing completed with {other:?}"),
    }
}

fn find<'a>(entries: &'a [DirEntry], name: &str) -> Option<&'a DirEntry> {
    entries.binary_search_by(|entry| (*entry.name).cmp(name)).ok().map(|index| &entries[index])
}

fn has_file(entries: &[DirEntry], name: &str) -> bool {
    find(entries, name).is_some_and(|entry| !entry.is_dir)
}
