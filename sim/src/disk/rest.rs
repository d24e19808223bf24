//! Damage that no process does: rot, unreadable sectors, writes gone astray, disks wiped or put back.
//!
//! One node alone promises nothing for its only copy here; the checks ask that no wrong data is served, that
//! nothing panics and that what is lost is reported.

use bytes::Bytes;
use klamm_core::disk::{DirIndex, Path};
use klamm_core::log::checkpoint::parse_offsets;
use klamm_core::types::{METADATA_TOPIC, Offset, TopicPartition};

use super::file::File;
use super::tree::{InodeId, Tree};
use super::{Disk, pick_file};
use crate::random::Stream;

/// Says that the last stop was an orderly one: what lies in the directory is not read through.
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
/// Up to where each log was synced: all of them, and those that were synced since.
/// It lies beside the segments of a log that was compacted, here or where it was copied from.
const COMPACTED: &str = "klamm.dropped.offset";
const SYNCED: [&str; 2] = ["recovery-point-offset-checkpoint", "klamm.synced-offset-checkpoint"];

/// What becomes of a file at rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    /// One bit is another.
    Rot,
    /// A sector cannot be read, until somebody gives it up and has zeros instead.
    Unreadable,
    /// The end is missing.
    Shorter,
    /// All of it is.
    Gone,
}

/// A log at rest, as whoever starts next finds it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LogAtRest {
    pub(crate) name: TopicPartition,
    /// Below it, the disk itself says that everything was synced.
    pub(crate) vouched: Offset,
    /// The segments that are read through when the log is loaded, oldest first: those that reach above that.
    pub(crate) read_through: Vec<Path>,
}

/// What a disk held at some moment, were the power to go then and nothing unsynced to survive.
#[derive(Clone, Debug)]
pub struct DiskImage(Tree);

impl Disk {
    /// Turns over one bit of one file at rest. Returns whether there was one.
    pub fn rot(&mut self) -> bool {
        self.damage_any(File::rot)
    }

    /// Turns over one bit in the middle of the first segment of a partition. Returns whether there was one.
    pub fn rot_in(&mut self, partition: &TopicPartition) -> bool {
        let directory = Path::new(0, format!("{partition}"));
        let entries = self.tree.list(&directory).unwrap_or_default();
        let segment = entries.iter().find(|entry| entry.name.ends_with(".log"));
        let path = segment.map(|segment| Path::new(0, format!("{partition}/{}", segment.name)));
        let file = path.and_then(|path| self.tree.find(&path)).and_then(|id| self.tree.file(id));
        let hit = file.is_some_and(File::rot_in_the_middle);
        self.counters.damaged_at_rest += u64::from(hit);
        hit
    }

    /// Flips bits in a byte of the batch at a position of a segment, if the batch is durable there. Returns whether it is.
    pub(crate) fn flip(&mut self, path: &Path, batch: (usize, &[u8]), byte: usize, mask: u8) -> bool {
        let file = self.tree.find(path).and_then(|id| self.tree.file(id));
        let hit = file.is_some_and(|file| file.flip(batch, byte, mask));
        self.counters.damaged_at_rest += u64::from(hit);
        hit
    }

    /// The offset up to which the checkpoints say that a log is synced, also after a power loss.
    pub(crate) fn vouched_end(&self, dir: DirIndex, partition: &TopicPartition) -> Offset {
        let [cached, durable] = [&self.tree, &self.tree.durable_copy()].map(|tree| {
            let texts = SYNCED.iter().filter_map(|name| tree.content(&Path::new(dir, *name)));
            let entries = texts.filter_map(|text| parse_offsets(text).ok()).flatten();
            entries.filter(|(name, _)| name == partition).map(|(_, offset)| offset).max().unwrap_or(0)
        });
        cached.min(durable)
    }

    /// The contents of a log's files whose names end so.
    pub(crate) fn files(&self, dir: DirIndex, log: &str, suffix: &str) -> std::vec::IntoIter<&[u8]> {
        self.tree.files_in(dir, log, suffix).map(File::bytes).collect::<Vec<_>>().into_iter()
    }

    /// Like [`Self::files`], but below the cache.
    pub(crate) fn durable_files(&self, dir: DirIndex, log: &str, suffix: &str) -> Vec<&[u8]> {
        self.tree.files_in(dir, log, suffix).map(File::durable_bytes).collect()
    }

    /// The content of one file of a log.
    pub(crate) fn content(&self, dir: DirIndex, log: &str, file: &str) -> Option<&[u8]> {
        self.tree.content(&Path::new(dir, format!("{log}/{file}")))
    }

    /// The content of a file at the top of a log directory.
    pub(crate) fn root_content(&self, dir: DirIndex, file: &str) -> Option<&[u8]> {
        self.tree.content(&Path::new(dir, file))
    }

    /// The contents of a log directory's journal.
    pub(crate) fn journal_files(&self, dir: DirIndex) -> impl Iterator<Item = &[u8]> {
        klamm_core::journal::FILES.iter().filter_map(move |name| self.tree.content(&Path::new(dir, *name)))
    }

    /// Makes one sector unreadable until it is written again. Returns whether there was one.
    pub fn lose_sector(&mut self) -> bool {
        self.damage_any(File::lose_sector)
    }

    fn damage_any(&mut self, damage: fn(&mut File, &mut Stream) -> bool) -> bool {
        let Some(id) = pick_target(&mut self.tree, self.spares_metadata, &mut self.draws.rest) else {
            return false;
        };
        let hit = self.tree.file(id).is_some_and(|file| damage(file, &mut self.draws.rest));
        if hit {
            self.counters.damaged_at_rest += 1;
            self.damaged.push(self.tree.directory_of(id));
        }
        hit
    }

    /// The directories of the files that random damage has hit since the last call; `None` for a file outside them.
    pub(crate) fn take_damaged(&mut self) -> Vec<Option<klamm_wire::Str>> {
        core::mem::take(&mut self.damaged)
    }

    /// The logs of partitions that the next start reads through, in part or whole, because the last stop was no orderly one.
    pub(crate) fn logs_at_rest(&self) -> Vec<LogAtRest> {
        let dirs = 0..self.tree.dir_count();
        dirs.flat_map(|dir| self.logs_in(dir)).collect()
    }

    fn logs_in(&self, dir: DirIndex) -> Vec<LogAtRest> {
        let list = |name: &str| self.tree.list(&Path::new(dir, name)).unwrap_or_default();
        let entries = list("");
        if entries.iter().any(|entry| &*entry.name == CLEAN_SHUTDOWN) {
            return Vec::new();
        }
        let synced = SYNCED.iter().filter_map(|name| self.tree.content(&Path::new(dir, *name)));
        let synced: Vec<_> = synced.filter_map(|text| parse_offsets(text).ok()).flatten().collect();
        let log = |name: &str| {
            let (topic, partition) = name.rsplit_once('-')?;
            let known = TopicPartition { topic: topic.into(), partition: partition.parse().ok()? };
            let vouched = synced.iter().filter(|(name, _)| *name == known).map(|(_, offset)| *offset);
            let vouched = vouched.max().unwrap_or(0);
            let segments = list(name).into_iter().filter_map(|entry| {
                let base: Offset = entry.name.strip_suffix(".log")?.parse().ok()?;
                Some((base, entry.length, Path::new(dir, format!("{name}/{}", entry.name))))
            });
            let segments: Vec<_> = segments.collect();
            let first = segments.partition_point(|(base, ..)| *base < vouched).saturating_sub(1);
            let read_through = segments.into_iter().skip(first).filter(|(_, length, _)| *length > 0);
            let read_through = read_through.map(|(.., path)| path).collect();
            Some(LogAtRest { name: known, vouched, read_through })
        };
        let logs = entries.iter().filter(|entry| entry.is_dir).filter_map(|entry| log(&entry.name));
        logs.filter(|log| !log.read_through.is_empty()).collect()
    }

    /// Does harm to a file. The process that used it is dead; whatever it had written has reached the disk. Returns whether there
    /// was anything to be harmed.
    pub(crate) fn harm(&mut self, path: &Path, harm: Harm) -> bool {
        assert_eq!(self.backlog(), 0, "files are at rest while nothing runs");
        let random = &mut self.draws.rest;
        let (directory, _) = path.name.rsplit_once('/').unwrap_or_default();
        let is_compacted =
            self.tree.content(&Path::new(path.dir, format!("{directory}/{COMPACTED}"))).is_some();
        let Some(file) = self.tree.find_file(path).ok().and_then(|id| self.tree.file(id)) else {
            return false;
        };
        file.sync(file.mark());
        let hit = match harm {
            Harm::Rot => file.rot_in_batches(random, is_compacted),
            Harm::Unreadable => file.lose_sector(random),
            Harm::Shorter => file.shorten(random, is_compacted),
            Harm::Gone => self.tree.lose(path).is_ok(),
        };
        self.counters.damaged_at_rest += u64::from(hit);
        hit
    }

    /// Whoever looks after the disk gives up what cannot be read: from now on there are zeros.
    pub(crate) fn remap(&mut self) {
        for id in self.tree.file_ids() {
            self.tree.file(id).expect("just listed").remap();
        }
    }

    /// Sends a write meant for `intended` somewhere else. Returns whether there was another place.
    pub(super) fn misdirect(&mut self, intended: InodeId, data: &[Bytes]) -> bool {
        if self.spares_metadata && is_metadata(&self.tree, intended) {
            return false;
        }
        let random = &mut self.draws.misdirect;
        let Some(victim) = pick_target(&mut self.tree, self.spares_metadata, random) else { return false };
        let Some(file) = self.tree.file(victim) else { return false };
        if victim == intended || file.len() == 0 {
            return false;
        }
        let position = random.index(file.len()) / super::SECTOR * super::SECTOR;
        let data = Bytes::from(data.concat());
        file.overwrite(position, &data);
        self.astray.push(data);
        self.damaged.extend([intended, victim].map(|id| self.tree.directory_of(id)));
        self.counters.misdirected += 1;
        true
    }

    /// What was written to a wrong place since this was asked last.
    pub fn take_astray(&mut self) -> Vec<Bytes> {
        core::mem::take(&mut self.astray)
    }

    /// Replaces the disk by an empty one. The process that used it is dead.
    pub fn wipe(&mut self) {
        assert_eq!(self.backlog(), 0, "a disk is wiped while nothing runs");
        let dirs = self.tree.dir_count();
        self.tree = Tree::new(dirs);
        self.counters.damaged_at_rest += 1;
    }

    /// Keeps the present state, to be put back later.
    pub fn image(&self) -> DiskImage {
        DiskImage(self.tree.durable_copy())
    }

    /// Puts an older state back. The process that used the disk is dead.
    pub fn roll_back(&mut self, image: &DiskImage) {
        assert_eq!(self.backlog(), 0, "a disk is rolled back while nothing runs");
        self.tree = image.0.clone();
        self.counters.damaged_at_rest += 1;
    }
}

/// Whether a file belongs to the metadata log, or describes all logs of its directory.
fn is_metadata(tree: &Tree, file: InodeId) -> bool {
    tree.directory_of(file).is_none_or(|name| name.starts_with(METADATA_TOPIC))
}

/// The file that random damage hits. Where the metadata is spared, it is often a large one: most bytes of a disk are in segments.
fn pick_target(tree: &mut Tree, spares_metadata: bool, random: &mut Stream) -> Option<InodeId> {
    if !spares_metadata {
        return pick_file(tree, random);
    }
    let count = if random.chance(500_000) { 1 } else { 8 };
    let drawn = (0..32).filter_map(|_| pick_file(tree, random));
    let drawn: Vec<InodeId> = drawn.filter(|id| !is_metadata(tree, *id)).take(count).collect();
    drawn.into_iter().max_by_key(|id| tree.file(*id).map_or(0, |file| file.len()))
}
