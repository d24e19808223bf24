//! Loading a log: what is on the disk becomes state, and what a crash has left is put right.
//!
//! ```text
//! list -> small files -> newest good producer snapshot -> scan segments -> repair -> open
//! ```
//!
//! After an orderly stop the indexes are trusted and only the last few batches are looked at. After any other
//! stop every segment that reaches above the recovery point is read through: length, format, CRC and order
//! of offsets of each batch are checked, its indexes, the leader epochs and the producers are worked out
//! anew, and the log ends in front of the first batch that is not good. Whatever was read this way above the
//! recovery point is written again, as it is, and synced before the log opens. It may have come from a page cache
//! that the next power loss takes away, and a sync alone need not put it on the disk: where a sync has failed
//! before, the kernel has dropped the pages it could not write and calls what it still shows of them clean.
//!
//! A log that ends below what the last life is known to have synced has lost records (`Opening::synced_end`). It says so, and what
//! stands behind the end is set aside before it is cut off: see [`quarantine`].
//!
//! Every step is an operation of the disk, so a crash may come between any two of them; each leaves something
//! that the next load understands.
//!
//! Source: Kafka's `LogLoader`, `LogSegment.recover`; KIP-101, KAFKA-10101.

mod quarantine;
mod repair;
mod replaced;
mod scan;

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::HEADER_SIZE;

use crate::config::TopicConfig;
use crate::cx::Cx;
use crate::disk::{DirEntry, DiskDone, DiskStep, LogOp, Path, StepDone};
use crate::flaw::Flaw;
use crate::log::batch::parse;
use crate::log::compaction::{MISSING_FILE, Missing};
use crate::log::index::{ActiveIndex, OFFSET_ENTRY, TIME_ENTRY, iter_times};
use crate::log::producers::ProducerStates;
use crate::log::salvage::{KeptName, PLAN_FILE, RepairPlan};
use crate::log::segment::{Segment, Suffix, parse_name};
use crate::log::transactions;
use crate::log::{Log, LogEvent, LogName, Opening, Phase, checkpoint, snapshot};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::{LeaderEpoch, Offset};
use klamm_common::epochs::LeaderEpochs;

/// The file that holds the leader epochs.
pub(super) const EPOCHS_FILE: &str = "leader-epoch-checkpoint";

/// What the answer to a step of loading is about. Answers come in the order of the operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Expected {
    Listing,
    /// A part of a segment that was to replace others.
    Exchanged,
    SmallFiles(Vec<SmallFile>),
    Snapshot(Offset),
    Chunk,
    /// Indexes of a closed segment, written anew.
    Indexes,
    /// Batches that may not be on the disk, written again.
    Rewrite,
    /// A part of what is set aside.
    Aside,
    Repair,
    /// All that was asked before, of a log that is left as it is.
    Short {
        end: Offset,
        expected: Offset,
    },
}

/// One of the small files, or the interesting end of a large one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum SmallFile {
    Epochs,
    /// Up to where tombstones, markers and superseded records may be missing.
    Missing,
    /// The plan of a repair.
    Plan,
    /// Last entry of the time index of the segment in this place.
    NewestTime(usize),
    /// What was aborted in the segment in this place.
    Aborted(usize),
    ActiveOffsets,
    ActiveTimes,
    /// Header of the active segment's first batch.
    FirstHeader,
    /// Header of the oldest segment's first batch, where that is another one.
    OldestHeader,
}

/// How a segment is read through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Mode {
    /// Only its indexes are made anew.
    Reindex,
    /// The log is worked out anew from its batches.
    Recover,
    /// The end of the active segment, behind the last index entry, after an orderly stop.
    Tail,
}

/// A segment being read through.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Scan {
    mode: Mode,
    /// Its place among the segments.
    segment: usize,
    position: u64,
    index: ActiveIndex,
}

/// The state of loading.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Loader {
    opening: Opening,
    expected: VecDeque<Expected>,
    /// Lengths of index files.
    indexes: SortedMap<(Offset, Suffix), u64>,
    /// Producer snapshots that were not looked at and found wrong.
    snapshots: SortedSet<Offset>,
    /// Files that nothing refers to.
    rubbish: Vec<Path>,
    /// `None` if the file is missing or damaged.
    epochs: Option<LeaderEpochs>,
    active_files: (Option<Bytes>, Option<Bytes>),
    /// First segment whose index of aborted transactions cannot be read.
    damaged: Option<usize>,
    /// First segment to be recovered; the number of segments if none is.
    recover_from: usize,
    /// Batches from here on change the producers.
    replay_from: Offset,
    /// Closed segments whose indexes are missing.
    reindex: VecDeque<usize>,
    scan: Option<Scan>,
    unfinished: Option<replaced::Unfinished>,
    /// Where the first batch begins that is there.
    oldest_batch: Option<Offset>,
    /// No batch may begin below.
    next_offset: Offset,
    /// What lies right in front of that was read, too.
    is_joined: bool,
    /// The newest one that the file of the leader epochs knows; -1 without any.
    newest_epoch: LeaderEpoch,
    /// Producers at the start of the last segment that recovery has entered.
    entered: Option<(Offset, Bytes)>,
    cut: Option<Cut>,
    /// The segments that are there under the names of deleted ones.
    deleted: SortedSet<Offset>,
    /// Segments that have lost their `.log`, or all that was in it, while other files of theirs are there.
    orphans: SortedSet<Offset>,
    aside: quarantine::Progress,
    /// The leader epochs as the file has them, before the scan truncates them.
    former_epochs: LeaderEpochs,
    /// The base offsets of the `*.damaged` files without a tag.
    untagged: SortedSet<Offset>,
    /// Set once it is known that what this load removes is kept.
    keeping: Option<quarantine::Keeping>,
    /// Why the scan has ended before the end of the last segment.
    stop: Option<Stop>,
    /// How many `*.damaged` files this load creates.
    damaged_files: usize,
}

/// The batch at which a scan has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stop {
    /// It is intact, and reaches the offset at which the log is truncated.
    Truncation,
    Damage,
}

/// What recovery took off the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Cut {
    /// Segment whose file is shortened, or the first one removed.
    segment: Offset,
    bytes: u64,
    /// Base offsets of removed segments.
    removed: Vec<Offset>,
    /// Whether the last segment left is shorter now, and by how many bytes.
    shortened: Option<u64>,
}

impl Loader {
    fn new(opening: Opening) -> Self {
        Self {
            opening,
            expected: VecDeque::new(),
            indexes: SortedMap::new(),
            snapshots: SortedSet::new(),
            rubbish: Vec::new(),
            epochs: None,
            active_files: (None, None),
            damaged: None,
            recover_from: 0,
            replay_from: 0,
            reindex: VecDeque::new(),
            scan: None,
            unfinished: None,
            oldest_batch: None,
            next_offset: 0,
            is_joined: false,
            newest_epoch: -1,
            entered: None,
            cut: None,
            deleted: SortedSet::new(),
            orphans: SortedSet::new(),
            aside: quarantine::Progress::default(),
            former_epochs: LeaderEpochs::default(),
            untagged: SortedSet::new(),
            keeping: None,
            stop: None,
            damaged_files: 0,
        }
    }

    /// Whether the log is loaded again because its end is cut.
    pub(super) fn is_truncating(&self) -> bool {
        self.opening.truncate_to.is_some()
    }
}

impl Log {
    /// Loads a log from its directory, recovering it if the last stop was not orderly.
    pub(crate) fn open(cx: &mut Cx<'_>, name: LogName, config: TopicConfig, opening: Opening) -> Self {
        let mut log = Self::new(name, config, Phase::Creating);
        log.load(cx, opening);
        log
    }

    pub(super) fn load(&mut self, cx: &mut Cx<'_>, opening: Opening) {
        // Where it was being loaded already, indexes may be on their way to the disk. The answers come first, and say nothing.
        let under_way = match &mut self.phase {
            Phase::Loading(loader) => core::mem::take(&mut loader.expected),
            _ => VecDeque::new(),
        };
        assert!(
            under_way.iter().all(|expected| matches!(expected, Expected::Indexes | Expected::Rewrite)),
            "a log was loaded again while its disk was still busy: {under_way:?}"
        );
        self.segments.clear();
        if opening.truncate_to.is_none() || !cx.config.has_flaw(Flaw::ProducerStateBeforeAppend) {
            self.producers = ProducerStates::default();
        }
        self.epochs = LeaderEpochs::default();
        self.is_from_kafka = opening.is_from_kafka;
        self.phase = Phase::Loading(Loader { expected: under_way, ..Loader::new(opening) }.into());
        let steps = vec![DiskStep::List { path: self.files.directory() }];
        self.ask(cx, Expected::Listing, steps);
    }

    fn loader(&mut self) -> &mut Loader {
        match &mut self.phase {
            Phase::Loading(loader) => loader,
            other => panic!("the log must be loading, but is {other:?}"),
        }
    }

    fn ask(&mut self, cx: &mut Cx<'_>, expected: Expected, steps: Vec<DiskStep>) {
        self.loader().expected.push_back(expected);
        self.emit(cx, LogOp::Load, steps);
    }

    /// The next step of loading has ended.
    pub(super) fn on_loaded(&mut self, cx: &mut Cx<'_>, done: DiskDone) -> Vec<LogEvent> {
        let expected =
            self.loader().expected.pop_front().expect("the disk answered a read that nobody asked for");
        match expected {
            Expected::Listing => match done.into_iter().next_back() {
                Some(StepDone::Listed(entries)) => self.on_listing(cx, entries),
                other => panic!("a listing answers with entries, not {other:?}"),
            },
            Expected::Exchanged => {
                let bytes =
                    contents(done).next().expect("the disk answers the read of a chunk with its content");
                self.on_exchanged(cx, &bytes)
            }
            Expected::SmallFiles(files) => {
                for (file, done) in files.into_iter().zip(contents(done)) {
                    self.on_small_file(file, done);
                }
                self.plan(cx)
            }
            Expected::Snapshot(offset) => {
                let content =
                    contents(done).next().expect("the disk answers the read of a file with its content");
                self.on_snapshot(cx, offset, &content)
            }
            Expected::Chunk => {
                let bytes =
                    contents(done).next().expect("the disk answers the read of a chunk with its content");
                self.on_chunk(cx, bytes)
            }
            Expected::Indexes | Expected::Rewrite => Vec::new(),
            Expected::Aside => {
                let bytes = contents(done.into_iter().rev().take(1).collect())
                    .next()
                    .expect("the last step of the operation was a read");
                self.on_aside(cx, bytes)
            }
            Expected::Repair => self.open_loaded(cx),
            Expected::Short { end, expected } => self.close_short(end, expected),
        }
    }

    fn on_listing(&mut self, cx: &mut Cx<'_>, entries: Vec<DirEntry>) -> Vec<LogEvent> {
        if self.settles_exchange(cx, &entries) {
            return Vec::new();
        }
        let now_ms = cx.now.wall_ms;
        let mut segments = SortedMap::new();
        let mut small = Vec::new();
        let files = self.files.clone();
        let loader = self.loader();
        for DirEntry { name, is_dir, length, modified_ms } in
            entries.into_iter().filter(|entry| !entry.is_dir)
        {
            assert!(!is_dir, "directories were left out of the listing");
            match parse_name(&name) {
                Some((base, Suffix::Log)) => {
                    segments.insert(
                        base,
                        Segment { size: length, ..Segment::new(base, modified_ms.unwrap_or(now_ms)) },
                    );
                }
                Some((base, Suffix::Snapshot)) => {
                    loader.snapshots.insert(base);
                }
                Some((base, suffix)) => {
                    loader.indexes.insert((base, suffix), length);
                }
                None if &*name == EPOCHS_FILE => small.push((SmallFile::Epochs, files.file(&name))),
                None if &*name == MISSING_FILE => small.push((SmallFile::Missing, files.file(&name))),
                None if &*name == PLAN_FILE => small.push((SmallFile::Plan, files.file(&name))),
                None if [".deleted", ".cleaned", ".tmp"].iter().any(|end| name.ends_with(end)) => {
                    let deleted = name.strip_suffix(".deleted").and_then(parse_name);
                    if let Some((base, Suffix::Log)) = deleted {
                        loader.deleted.insert(base);
                    }
                    loader.rubbish.push(files.file(&name));
                }
                None => {
                    let untagged = KeptName::parse(&name).filter(|name| name.tag.is_none());
                    loader.untagged.extend(untagged.map(|name| name.base));
                }
            }
        }
        for (base, suffix) in loader.indexes.keys().filter(|(base, _)| !segments.contains_key(base)) {
            loader.rubbish.push(files.segment(*base, *suffix));
            loader.orphans.insert(*base);
        }
        for segment in segments.values_mut() {
            segment.has_txn_index = loader.indexes.contains_key(&(segment.base, Suffix::TxnIndex));
            // Compaction may empty a segment, and empties its indexes with it.
            let times = loader.indexes.get(&(segment.base, Suffix::TimeIndex));
            if segment.size == 0 && times.is_some_and(|length| *length > 0) {
                loader.orphans.insert(segment.base);
            }
        }
        self.segments = segments.into_values().collect();
        self.read_small_files(cx, small)
    }

    fn read_small_files(&mut self, cx: &mut Cx<'_>, small: Vec<(SmallFile, Path)>) -> Vec<LogEvent> {
        let (mut wanted, mut steps) = (Vec::new(), Vec::new());
        let mut read = |file, path, position, length| {
            wanted.push(file);
            steps.push(DiskStep::Read { path, position, length });
        };
        let files = self.files.clone();
        for (file, path) in small {
            read(file, path, 0, u64::MAX);
        }
        let Phase::Loading(loader) = &self.phase else { unreachable!("the log must be loading") };
        let length = |base, suffix| loader.indexes.get(&(base, suffix)).copied();
        let last = self.segments.len().saturating_sub(1);
        for (place, Segment { base, size, .. }) in self.segments.iter().enumerate() {
            let times = length(*base, Suffix::TimeIndex).filter(|length| *length >= TIME_ENTRY as u64);
            if place < last
                && let Some(times) = times
            {
                let entry = TIME_ENTRY as u64;
                let path = files.segment(*base, Suffix::TimeIndex);
                read(SmallFile::NewestTime(place), path, times - entry, entry);
            }
            if length(*base, Suffix::TxnIndex).is_some() {
                read(SmallFile::Aborted(place), files.segment(*base, Suffix::TxnIndex), 0, u64::MAX);
            }
            if (place == 0 || place == last) && *size > 0 {
                let file = if place == last { SmallFile::FirstHeader } else { SmallFile::OldestHeader };
                read(file, files.segment(*base, Suffix::Log), 0, HEADER_SIZE as u64);
            }
            if place == last && loader.opening.clean {
                for (suffix, file) in
                    [(Suffix::Index, SmallFile::ActiveOffsets), (Suffix::TimeIndex, SmallFile::ActiveTimes)]
                {
                    if length(*base, suffix).is_some() {
                        read(file, files.segment(*base, suffix), 0, u64::MAX);
                    }
                }
            }
        }
        if steps.is_empty() {
            return self.plan(cx);
        }
        self.ask(cx, Expected::SmallFiles(wanted), steps);
        Vec::new()
    }

    fn on_small_file(&mut self, file: SmallFile, content: Bytes) {
        match file {
            SmallFile::Epochs => {
                let entries = checkpoint::parse_epochs(&content).ok();
                let loader = self.loader();
                loader.epochs = entries.and_then(LeaderEpochs::from_entries);
                loader.former_epochs = loader.epochs.clone().unwrap_or_default();
            }
            SmallFile::Missing => self.missing = Missing::parse(&content),
            SmallFile::Plan => self.plan = RepairPlan::parse(&content).map(Into::into),
            SmallFile::NewestTime(place) => {
                let segment = &mut self.segments[place];
                if let Some(entry) = iter_times(&content).next_back() {
                    segment.on_timestamp(entry.timestamp, segment.base + Offset::from(entry.offset));
                }
            }
            SmallFile::Aborted(place) => match transactions::decode(&content) {
                Some(aborted) => self.segments[place].aborted = aborted,
                None => {
                    let loader = self.loader();
                    loader.damaged = Some(loader.damaged.map_or(place, |first| first.min(place)));
                }
            },
            SmallFile::ActiveOffsets => self.loader().active_files.0 = Some(content),
            SmallFile::ActiveTimes => self.loader().active_files.1 = Some(content),
            SmallFile::FirstHeader => {
                let header = parse(&content).ok();
                self.active.first_timestamp = header.as_ref().map(|header| header.max_timestamp);
                if self.segments.len() == 1 {
                    self.loader().oldest_batch = header.map(|header| header.base_offset);
                }
            }
            SmallFile::OldestHeader => {
                self.loader().oldest_batch = parse(&content).ok().map(|header| header.base_offset);
            }
        }
    }

    /// Decides which segments are read through.
    fn plan(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let count = self.segments.len();
        let Some(active) = self.segments.back().cloned() else { return self.repair(cx) };
        let first = self.segments[0].base;
        let loader = self.loader();
        let Opening { clean, recovery_point, .. } = loader.opening;
        let (offsets, times) = core::mem::take(&mut loader.active_files);
        let index =
            offsets.zip(times).and_then(|(offsets, times)| ActiveIndex::load(&offsets, &times, active.size));
        let mut recover_from = match (clean, index) {
            (true, Some(index)) => {
                let newest = index.last_time();
                self.active.index = index;
                if let Some(newest) = newest {
                    let offset = active.base + Offset::from(newest.offset);
                    self.active_segment_mut().on_timestamp(newest.timestamp, offset);
                }
                count
            }
            (true, None) if self.was_never_written() => count,
            (true, None) => count - 1,
            (false, _) => {
                // The segment that the last synced record is in: where a new one begins behind it, the indexes of the old
                // one need not be synced.
                let last = recovery_point.unwrap_or(first) - 1;
                self.segment_of(last.max(first)).expect("the offset is not below the first segment")
            }
        };
        match self.loader().epochs.take() {
            Some(epochs) => {
                self.loader().newest_epoch = epochs.latest().unwrap_or(-1);
                self.epochs = epochs;
            }
            None if clean && self.was_never_written() => {}
            None => recover_from = 0,
        }
        if let Some(damaged) = self.loader().damaged {
            recover_from = recover_from.min(damaged);
        }
        if let Some(before) = self.before_lost_segment() {
            recover_from = recover_from.min(before);
        }
        let Phase::Loading(loader) = &mut self.phase else { unreachable!("the log must be loading") };
        for (place, segment) in self.segments.iter().enumerate().take(recover_from.min(count - 1)) {
            let whole = |suffix, entry: usize| {
                let length = loader.indexes.get(&(segment.base, suffix));
                length.is_some_and(|length| length % entry as u64 == 0)
            };
            let timed = segment.size == 0 || segment.largest_timestamp >= 0;
            if !whole(Suffix::Index, OFFSET_ENTRY) || !whole(Suffix::TimeIndex, TIME_ENTRY) || !timed {
                loader.reindex.push_back(place);
            }
        }
        loader.recover_from = recover_from;
        self.read_snapshot(cx)
    }

    /// A log without a record has no indexes and no epochs: an orderly stop leaves it as it was made.
    fn was_never_written(&self) -> bool {
        self.segments.len() == 1 && self.active_segment().base == 0 && self.active_segment().size == 0
    }

    /// Reads the newest snapshot that is not newer than what will be read through.
    fn read_snapshot(&mut self, cx: &mut Cx<'_>) -> Vec<LogEvent> {
        let recover_from = self.loader().recover_from;
        let limit = self.segments.get(recover_from).map_or(Offset::MAX, |segment| segment.base);
        let first = self.segments[0].base;
        match self.loader().snapshots.range(first..=limit).next_back().copied() {
            Some(offset) => {
                let path = self.files.segment(offset, Suffix::Snapshot);
                let step = DiskStep::Read { path, position: 0, length: u64::MAX };
                self.ask(cx, Expected::Snapshot(offset), vec![step]);
                Vec::new()
            }
            None => self.start_scanning(cx, first),
        }
    }

    fn on_snapshot(&mut self, cx: &mut Cx<'_>, offset: Offset, content: &[u8]) -> Vec<LogEvent> {
        match snapshot::decode(content, cx.now.wall_ms) {
            Some(producers) => {
                if !self.is_being_cut() || !cx.config.has_flaw(Flaw::ProducerStateBeforeAppend) {
                    self.producers = producers;
                }
                self.start_scanning(cx, offset)
            }
            None if cx.config.has_flaw(Flaw::ProducerSnapshotUnsynced) => self.start_scanning(cx, offset),
            None => {
                // Torn or rotten: an older one and more of the log say the same.
                let path = self.files.segment(offset, Suffix::Snapshot);
                let loader = self.loader();
                loader.snapshots.remove(&offset);
                loader.rubbish.push(path);
                self.read_snapshot(cx)
            }
        }
    }
}

/// The bytes of each step of an operation that only reads.
fn contents(done: DiskDone) -> impl Iterator<Item = Bytes> {
    done.into_iter().map(|done| match done {
        StepDone::Read(bytes) => bytes,
        other => panic!("a read answers with bytes, not {other:?}"),
    })
}

#[cfg(test)]
mod tests;
