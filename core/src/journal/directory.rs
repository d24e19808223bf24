//! The two journal files of one log directory. Commits go to the current one; the other is free, or is being checkpointed.
//!
//! | the other file | next | when |
//! |---|---|---|
//! | Free | Checkpointing | the current file is full enough, or an operation waits for its entries; the files change roles |
//! | Checkpointing | Retiring | all segments that it has entries for are synced |
//! | Retiring | Free | its first block is zeroed and synced, so that no replay reads it |

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Bound;

use klamm_wire::Str;

use super::format::{FILES, GroupWriter, zeros};
use super::lane::changed_paths;
use super::replay::remove_files;
use super::{Action, JournalBug, JournalConfig};
use crate::disk::{DirIndex, DiskErrorKind, DiskOp, DiskStep, JournalOp, Owner, Path};
use crate::sorted::SortedMap;
use crate::types::TopicIdPartition;

/// Segments that a checkpoint syncs at a time. More would delay commits on the same device.
const CHECKPOINT_SYNCS: usize = 2;

#[derive(Clone, Debug, Default)]
struct File {
    /// 0 if it does not exist.
    length: u64,
    /// Where the next group goes.
    used: u64,
    salt: u64,
    /// The segments that it has entries for, including those of the commit in flight.
    segments: SortedMap<Str, TopicIdPartition>,
}

impl File {
    /// Whether it has entries for the segment `name`, or for one in the directory `name`.
    fn has_entries_in(&self, name: &str) -> bool {
        if self.segments.is_empty() || name.contains('/') {
            return self.segments.contains_key(name);
        }
        let prefix = format!("{name}/");
        let mut from = self.segments.range::<str, _>((Bound::Included(&*prefix), Bound::Unbounded));
        from.next().is_some_and(|(segment, _)| segment.starts_with(&prefix))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Other {
    Free,
    Checkpointing { unsynced: Vec<(Str, TopicIdPartition)>, in_flight: usize },
    Retiring,
}

/// Whether the files are to be removed for a clean shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Removal {
    No,
    Wanted,
    Running,
}

/// The journal of one log directory.
#[derive(Clone, Debug)]
pub(super) struct Directory {
    pub(super) index: DirIndex,
    pub(super) failed: Option<DiskErrorKind>,
    /// Logs whose syncs wait for the next commit.
    pub(super) queued: Vec<TopicIdPartition>,
    /// Logs whose syncs wait for the commit in flight; empty if there is none.
    pub(super) committing: Vec<TopicIdPartition>,
    /// The broker epoch that is durable in the directory. Without one, nothing is committed.
    broker_epoch: Option<i64>,
    epoch_writes: usize,
    files: [File; 2],
    current: usize,
    other: Other,
    is_checkpoint_wanted: bool,
    removal: Removal,
}

impl Directory {
    pub(super) fn new(index: DirIndex) -> Self {
        Self {
            index,
            failed: None,
            queued: Vec::new(),
            committing: Vec::new(),
            broker_epoch: None,
            epoch_writes: 0,
            files: Default::default(),
            current: 0,
            other: Other::Free,
            is_checkpoint_wanted: false,
            removal: Removal::No,
        }
    }

    pub(super) fn takes_commits(&self) -> bool {
        self.broker_epoch.is_some()
    }

    pub(super) fn on_epoch_writing(&mut self) {
        assert!(self.files.iter().all(|file| file.used == 0), "entries would outlive their broker epoch");
        self.broker_epoch = None;
        self.epoch_writes += 1;
    }

    pub(super) fn on_epoch_written(&mut self, broker_epoch: Option<i64>) {
        self.epoch_writes -= 1;
        self.broker_epoch = broker_epoch.filter(|_| self.epoch_writes == 0);
    }

    /// Asks for a checkpoint of all entries so far.
    pub(super) fn request_checkpoint(&mut self) {
        self.is_checkpoint_wanted = self.files[self.current].used > 0;
    }

    /// Stops commits until the next broker epoch is recorded. Returns whether no entries are left.
    pub(super) fn drain(&mut self) -> bool {
        self.broker_epoch = None;
        self.request_checkpoint();
        self.files.iter().all(|file| file.used == 0)
    }

    /// Asks to remove the files of a drained journal. Returns whether they are gone.
    pub(super) fn remove_files(&mut self) -> bool {
        let exist = self.files.iter().any(|file| file.length > 0);
        if exist && self.removal == Removal::No {
            self.removal = Removal::Wanted;
        }
        !exist
    }

    /// Whether an operation changes no segment that has entries. Otherwise asks for the checkpoint that it needs.
    pub(super) fn may_change(&mut self, op: &DiskOp) -> bool {
        let is_in =
            |file: &File| op.steps.iter().flat_map(changed_paths).any(|path| file.has_entries_in(&path.name));
        let is_in_current = is_in(&self.files[self.current]);
        self.is_checkpoint_wanted |= is_in_current;
        !is_in_current && !is_in(&self.files[1 - self.current])
    }

    /// Bytes that the next group may have.
    pub(super) fn room(&self, config: &JournalConfig) -> u64 {
        config.file_bytes - self.files[self.current].used
    }

    /// Notes that the group which is being built has an entry of this log.
    pub(super) fn add_to_commit(&mut self, segment: &Str, id: TopicIdPartition) {
        self.files[self.current].segments.insert(segment.clone(), id);
        self.committing.push(id);
    }

    /// Writes and syncs a group. `salt` is used if it is the first one of its file.
    pub(super) fn commit(
        &mut self,
        config: &JournalConfig,
        group: GroupWriter,
        salt: u64,
        out: &mut Vec<Action>,
    ) {
        let path = Path::new(self.index, FILES[self.current]);
        let file = &mut self.files[self.current];
        let (position, is_new) = (file.used, file.length == 0);
        if position == 0 {
            file.salt = salt;
        }
        let broker_epoch = self.broker_epoch.expect("commits need a broker epoch");
        let (mut data, size) = group.finish(file.salt, broker_epoch, config.block_bytes);
        file.used += size;
        assert!(file.used <= config.file_bytes, "a group must fit into its file");
        if file.used > file.length {
            // The cost of growing is shared well enough by the bytes of a large group.
            let ahead = if size < config.growth_bytes() / 4 { config.growth_bytes() } else { 0 };
            file.length = (file.used + ahead).min(config.file_bytes);
            data.extend(zeros(file.length - file.used));
        }
        let mut steps = vec![DiskStep::Write { path: path.clone(), position, data }];
        if !config.has(JournalBug::CommitWithoutSync) {
            steps.push(DiskStep::Sync { path: path.clone() });
        }
        if is_new && !config.has(JournalBug::NameNotSynced) {
            steps.push(DiskStep::SyncDir { path: path.parent() });
        }
        self.submit(JournalOp::Commit, steps, out);
    }

    /// Starts a checkpoint of the current file if one is due and possible. Commits continue in the other file.
    pub(super) fn maybe_rotate(&mut self, config: &JournalConfig) {
        let file = &self.files[self.current];
        let is_due = self.is_checkpoint_wanted || file.used >= config.checkpoint_bytes(file.segments.len());
        if !is_due || file.used == 0 || self.other != Other::Free || !self.committing.is_empty() {
            return;
        }
        let segments = file.segments.iter().filter(|_| !config.has(JournalBug::ReuseWithoutCheckpoint));
        let unsynced = segments.map(|(name, id)| (name.clone(), *id)).collect();
        self.other = Other::Checkpointing { unsynced, in_flight: 0 };
        self.current = 1 - self.current;
        self.is_checkpoint_wanted = false;
    }

    /// The next segment that the checkpoint should sync now. A log for which `is_busy` holds is syncing another one.
    pub(super) fn next_checkpoint_sync(
        &mut self,
        is_busy: impl Fn(TopicIdPartition) -> bool,
    ) -> Option<(Path, TopicIdPartition)> {
        let Other::Checkpointing { unsynced, in_flight } = &mut self.other else { return None };
        let (name, id) = unsynced.pop_if(|(_, id)| *in_flight < CHECKPOINT_SYNCS && !is_busy(*id))?;
        *in_flight += 1;
        Some((Path::new(self.index, name), id))
    }

    pub(super) fn on_checkpoint_sync(&mut self) {
        let Other::Checkpointing { in_flight, .. } = &mut self.other else {
            panic!("no checkpoint is in progress")
        };
        *in_flight -= 1;
    }

    /// Retires the other file after its checkpoint, and removes the files for a clean shutdown.
    pub(super) fn maybe_clear(&mut self, config: &JournalConfig, out: &mut Vec<Action>) {
        if matches!(&self.other, Other::Checkpointing { unsynced, in_flight: 0 } if unsynced.is_empty()) {
            self.other = Other::Retiring;
            let path = Path::new(self.index, FILES[1 - self.current]);
            let write = DiskStep::Write {
                path: path.clone(),
                position: 0,
                data: zeros(config.block_bytes).collect(),
            };
            self.submit(JournalOp::Retire, vec![write, DiskStep::Sync { path }], out);
        }
        if self.removal == Removal::Wanted {
            self.removal = Removal::Running;
            self.submit(JournalOp::Remove, remove_files(self.index), out);
        }
    }

    /// An operation of [`Directory::maybe_clear`] has completed.
    pub(super) fn on_cleared(&mut self, purpose: JournalOp) {
        if purpose == JournalOp::Remove {
            (self.files, self.removal) = (Default::default(), Removal::No);
        } else {
            let file = &mut self.files[1 - self.current];
            (*file, self.other) = (File { length: file.length, ..File::default() }, Other::Free);
        }
    }

    fn submit(&self, purpose: JournalOp, steps: Vec<DiskStep>, out: &mut Vec<Action>) {
        out.push(Action::Submit(DiskOp { owner: Owner::Journal(self.index, purpose), steps }));
    }
}
