//! The shared journal: one sync of one file makes the appends of many partitions durable.
//!
//! A [`Journal`] stands between a node and its disk. It takes the node's operations and keeps every guarantee of
//! [`crate::disk`], so the node does not know that it exists. Appends go to their segments as before. When a log asks for a sync
//! of its active segment, the journal writes a copy of the appended bytes to a file of its own, together with those of other
//! logs, and syncs that file instead. After a crash it writes the copies back before the node reads anything.
//!
//! # Invariants
//! - The bytes of a segment that were reported as synced are synced in the segment, or are in a synced group of the journal.
//! - A journal file is reused only after all segments that it has entries for were synced (a *checkpoint*).
//! - A segment with entries is only appended to. An operation that would truncate, overwrite, rename or remove it waits for a
//!   checkpoint, so a replay never restores bytes that were replaced.
//! - A segment has one sync at a time, because the kernel reports a failed write to only one of two concurrent syncs.
//! - Entries are valid only in the broker epoch in which they were written. A broker of any version records a new epoch
//!   before it touches a partition, so a journal that another version has ignored is never replayed.
//!
//! Reasons and measurements: `docs/decisions/0022-a-shared-journal.md`.

mod config;
mod directory;
mod format;
mod lane;
mod replay;
mod syncs;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

pub use config::{JournalBug, JournalConfig};
pub use format::FILES;
pub use replay::Replayed;

use crate::disk::{
    BootOp, Checkpoint, DirIndex, DiskDone, DiskError, DiskErrorKind, DiskOp, DiskStep, JournalOp, Lane,
    LogOp, Owner,
};
use crate::node::directory::{BROKER_EPOCH, parse_epoch};
use crate::rng::Rng;
use crate::sorted::SortedMap;
use crate::types::{METADATA_PARTITION, TopicIdPartition};
use directory::Directory;
use lane::LogLane;
use replay::{Progress, Replay};

/// What a [`Journal`] asks its driver to do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Give the operation to the disk, and its completion to [`Journal::complete`].
    Submit(DiskOp),
    /// Give the completion to the node.
    Complete(DiskOp, Result<DiskDone, DiskError>),
    /// A log directory had a journal from before a crash. For the server log.
    Replayed(Replayed),
}

/// The journals of all log directories of one process.
#[derive(Clone, Debug)]
pub struct Journal {
    config: JournalConfig,
    rng: Rng,
    directories: Vec<Directory>,
    /// No operation of the node starts until this is empty.
    replays: SortedMap<DirIndex, Replay>,
    logs: SortedMap<TopicIdPartition, LogLane>,
    /// Operations that may not start yet, each followed by the later ones of its lane.
    held: SortedMap<Lane, VecDeque<DiskOp>>,
    /// Logs whose sync can be served at the next [`Journal::flush`].
    ready: Vec<TopicIdPartition>,
}

impl Journal {
    /// Starts to replay what the last process has left. `seed` must be unpredictable for clients, and differ between starts.
    pub fn open(config: JournalConfig, directories: DirIndex, seed: u64, out: &mut Vec<Action>) -> Self {
        let replays = (0..directories).map(|dir| (dir, Replay::start(dir, config.bug, out))).collect();
        Self {
            rng: Rng::new(seed),
            directories: (0..directories).map(Directory::new).collect(),
            config,
            replays,
            logs: SortedMap::new(),
            held: SortedMap::new(),
            ready: Vec::new(),
        }
    }

    /// Takes an operation of the node.
    pub fn submit(&mut self, op: DiskOp, out: &mut Vec<Action>) {
        let lane = op.owner.lane();
        if let Some(held) = self.held.get_mut(&lane) {
            held.push_back(op);
        } else if self.may_start(&op) {
            self.start(op, out);
        } else {
            self.held.insert(lane, VecDeque::from([op]));
        }
    }

    /// Takes the completion of an operation that [`Action::Submit`] has asked for.
    pub fn complete(&mut self, op: DiskOp, result: Result<DiskDone, DiskError>, out: &mut Vec<Action>) {
        match op.owner {
            Owner::Journal(dir, purpose) => self.on_own(dir, purpose, result, out),
            Owner::Log(id, _) if journaled_log(&op).is_some() => self.on_log(id, op, result, out),
            Owner::Boot(BootOp::WriteEpoch(dir)) => {
                let epoch = result.is_ok().then(|| written_epoch(&op)).flatten();
                self.directory(dir).on_epoch_written(epoch);
                out.push(Action::Complete(op, result));
            }
            _ => out.push(Action::Complete(op, result)),
        }
    }

    /// Serves the syncs that wait. The driver calls it whenever it has nothing more to submit or complete for the moment: all
    /// syncs since the last call share one commit.
    pub fn flush(&mut self, out: &mut Vec<Action>) {
        loop {
            self.sort_syncs(out);
            for dir in 0..self.directories.len() {
                self.advance(self.directories[dir].index, out);
            }
            if self.ready.is_empty() {
                return;
            }
        }
    }

    /// The number of the node's operations that the journal has neither submitted nor completed.
    pub fn backlog(&self) -> usize {
        let syncs = self.logs.values().filter(|log| log.waiting.is_some()).count();
        syncs + self.held.values().map(VecDeque::len).sum::<usize>()
    }

    fn directory(&mut self, dir: DirIndex) -> &mut Directory {
        &mut self.directories[usize::from(dir)]
    }

    /// Whether the operation at the head of its lane may start. If not, asks for what it waits for.
    fn may_start(&mut self, op: &DiskOp) -> bool {
        if !self.replays.is_empty() {
            return false;
        }
        let directory = &mut self.directories[usize::from(op.dir())];
        match op.owner {
            _ if directory.failed.is_some() => true,
            Owner::Log(_, LogOp::Append { .. }) | Owner::Scrub(_) => true,
            Owner::Boot(BootOp::WriteEpoch(_)) => directory.drain(),
            Owner::Boot(BootOp::WriteMarker(_)) => directory.drain() && directory.remove_files(),
            _ => {
                let log = journaled_log(op).and_then(|id| self.logs.get(&id));
                let ignores_entries = self.config.has(JournalBug::ChangesBeforeCheckpoint);
                log.is_none_or(|log| log.admits(op)) && (ignores_entries || directory.may_change(op))
            }
        }
    }

    fn start(&mut self, op: DiskOp, out: &mut Vec<Action>) {
        let directory = &mut self.directories[usize::from(op.dir())];
        if let Some(kind) = directory.failed.filter(|_| !matches!(op.owner, Owner::Scrub(_))) {
            return out.push(Action::Complete(op, Err(DiskError { step: 0, kind })));
        }
        match op.owner {
            Owner::Boot(BootOp::WriteEpoch(_)) => directory.on_epoch_writing(),
            // The node writes it at a fixed interval, which therefore bounds the age of entries.
            Owner::Checkpoint(Checkpoint::HighWatermark, _) => {
                directory.request_checkpoint();
                self.logs.values_mut().for_each(LogLane::release_idle_copy);
            }
            _ => {}
        }
        match journaled_log(&op).filter(|_| self.config.is_enabled()) {
            Some(id) => self.start_in_log(id, op, out),
            None => out.push(Action::Submit(op)),
        }
    }

    /// Starts the held operations of a lane, up to the first that must still wait.
    fn release(&mut self, lane: Lane, out: &mut Vec<Action>) {
        let Some(mut held) = self.held.remove(&lane) else { return };
        while let Some(op) = held.pop_front_if(|op| self.may_start(op)) {
            self.start(op, out);
        }
        if !held.is_empty() {
            self.held.insert(lane, held);
        }
    }

    fn release_all(&mut self, out: &mut Vec<Action>) {
        for lane in self.held.keys().copied().collect::<Vec<_>>() {
            self.release(lane, out);
        }
    }

    /// One of the journal's own operations has completed.
    fn on_own(
        &mut self,
        dir: DirIndex,
        purpose: JournalOp,
        result: Result<DiskDone, DiskError>,
        out: &mut Vec<Action>,
    ) {
        if self.directory(dir).failed.is_some() {
            return;
        }
        let done = match result {
            Ok(done) => done,
            Err(error) => return self.fail(dir, error.kind, out),
        };
        match purpose {
            JournalOp::Replay => {
                let replay = self.replays.get_mut(&dir).expect("a replay is in progress");
                if replay.advance(done, out) == Progress::Finished {
                    self.replays.remove(&dir);
                    self.release_all(out);
                }
            }
            JournalOp::Commit => self.on_committed(dir, out),
            JournalOp::Checkpoint(id) => self.on_checkpointed(dir, id, out),
            JournalOp::Retire | JournalOp::Remove => {
                self.directory(dir).on_cleared(purpose);
                self.release_all(out);
            }
        }
    }

    /// Nothing in the directory can be made durable any more. Its journal is kept for the next start, and the node's operations
    /// fail, so that the node takes the directory offline.
    fn fail(&mut self, dir: DirIndex, kind: DiskErrorKind, out: &mut Vec<Action>) {
        self.directory(dir).failed = Some(kind);
        self.replays.remove(&dir);
        for log in self.logs.values_mut() {
            if let Some(waiting) = log.abandon(dir) {
                out.push(Action::Complete(waiting, Err(DiskError { step: 0, kind })));
            }
        }
        self.release_all(out);
    }
}

/// The log in whose lane an operation runs, unless that is the metadata log. It is read before a broker epoch is recorded, and
/// by offline tools, so it syncs its own segments.
fn journaled_log(op: &DiskOp) -> Option<TopicIdPartition> {
    match op.owner.lane() {
        Lane::Log(id) if id != METADATA_PARTITION => Some(id),
        _ => None,
    }
}

/// The broker epoch that an operation records.
fn written_epoch(op: &DiskOp) -> Option<i64> {
    let epoch = op.steps.iter().find_map(|step| match step {
        DiskStep::Write { path, data, .. } if path.name.starts_with(BROKER_EPOCH) => {
            Some(parse_epoch(&data.concat()))
        }
        _ => None,
    });
    epoch.filter(|epoch| *epoch >= 0)
}
