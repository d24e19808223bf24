//! Serving the syncs of logs, by a commit or by their segments, and the syncs of checkpoints.

use alloc::vec;
use alloc::vec::Vec;
use core::mem::take;

use super::format::GroupWriter;
use super::lane::{CheckpointSync, LogLane, Route};
use super::{Action, Journal};
use crate::disk::{DirIndex, DiskDone, DiskError, DiskOp, DiskStep, JournalOp, Lane, Owner, StepDone};
use crate::types::TopicIdPartition;

impl Journal {
    fn log(&mut self, id: TopicIdPartition) -> &mut LogLane {
        self.logs.get_mut(&id).expect("a log with an operation in flight is known")
    }

    pub(super) fn start_in_log(&mut self, id: TopicIdPartition, op: DiskOp, out: &mut Vec<Action>) {
        let log = self.logs.entry(id).or_default();
        match log.start(op, self.config.copy_bytes_max()) {
            Some(op) => out.push(Action::Submit(op)),
            None if log.route().is_some() => self.ready.push(id),
            None => {}
        }
    }

    /// An operation of a log has completed at the disk.
    pub(super) fn on_log(
        &mut self,
        id: TopicIdPartition,
        op: DiskOp,
        result: Result<DiskDone, DiskError>,
        out: &mut Vec<Action>,
    ) {
        if !self.config.is_enabled() {
            return out.push(Action::Complete(op, result));
        }
        let log = self.log(id);
        let is_ready = log.complete(&op, result.is_ok());
        let (is_unused, has_checkpoint) = (log.is_unused(), log.checkpoint.is_some());
        let failed_sync =
            result.as_ref().err().filter(|error| matches!(op.steps[error.step], DiskStep::Sync { .. }));
        let failure = failed_sync.map(|error| (op.dir(), error.kind));
        out.push(Action::Complete(op, result));
        if is_ready {
            self.ready.push(id);
        }
        if is_unused {
            self.logs.remove(&id);
        }
        // The kernel may have dropped pages that only the journal still has, and a later sync would succeed.
        if let Some((dir, kind)) = failure {
            self.fail(dir, kind, out);
        }
        if has_checkpoint {
            self.start_checkpoint_sync(id, out);
        }
        self.release(Lane::Log(id), out);
    }

    /// Serves the ready syncs that need no commit, and queues the others for one.
    pub(super) fn sort_syncs(&mut self, out: &mut Vec<Action>) {
        while let Some(id) = self.ready.pop() {
            match self.logs.get(&id).and_then(LogLane::route) {
                Some(Route::Journal(path, _)) if self.directories[usize::from(path.dir)].takes_commits() => {
                    self.directories[usize::from(path.dir)].queued.push(id);
                }
                Some(Route::Durable) => self.complete_sync(id, out),
                Some(Route::Journal(..) | Route::Direct) => self.sync_directly(id, out),
                // Its directory has failed meanwhile.
                None => {}
            }
        }
    }

    fn complete_sync(&mut self, id: TopicIdPartition, out: &mut Vec<Action>) {
        out.push(Action::Complete(self.log(id).take_waiting(), Ok(vec![StepDone::Done])));
        self.release(Lane::Log(id), out);
    }

    fn sync_directly(&mut self, id: TopicIdPartition, out: &mut Vec<Action>) {
        let log = self.log(id);
        if log.checkpoint.is_some() {
            log.waiting.as_mut().expect("a sync is waiting").is_behind_checkpoint = true;
        } else {
            out.push(Action::Submit(log.take_direct()));
            self.release(Lane::Log(id), out);
        }
    }

    /// Starts what can start in a directory: a commit first, because clients wait for it.
    pub(super) fn advance(&mut self, dir: DirIndex, out: &mut Vec<Action>) {
        let (config, index) = (self.config, usize::from(dir));
        if self.directories[index].failed.is_some() || !config.is_enabled() {
            return;
        }
        self.directories[index].maybe_rotate(&config);
        if self.directories[index].committing.is_empty() && !self.commit(dir, out) {
            // The file is full.
            self.directories[index].request_checkpoint();
            self.directories[index].maybe_rotate(&config);
            self.commit(dir, out);
        }
        loop {
            let is_busy = |id| self.logs.get(&id).is_some_and(|log| log.checkpoint.is_some());
            let Some((path, id)) = self.directories[index].next_checkpoint_sync(is_busy) else { break };
            self.logs.entry(id).or_default().checkpoint = Some(CheckpointSync::Wanted(path));
            self.start_checkpoint_sync(id, out);
        }
        self.directories[index].maybe_clear(&config, out);
    }

    /// Commits as many queued syncs as fit. Returns `false` if the first one does not.
    fn commit(&mut self, dir: DirIndex, out: &mut Vec<Action>) -> bool {
        let directory = &mut self.directories[usize::from(dir)];
        if directory.queued.is_empty() {
            return true;
        }
        let (mut queued, mut group, mut served) = (take(&mut directory.queued), GroupWriter::new(), 0);
        for &id in &queued {
            let log = self.logs.get_mut(&id).expect("a log with a waiting sync is known");
            match log.route().filter(|_| directory.takes_commits()) {
                Some(Route::Journal(path, length)) => {
                    if group.size_with(&path.name, length) > directory.room(&self.config) {
                        break;
                    }
                    let name = path.name.clone();
                    let (position, data) = log.take_copy(length);
                    group.add(&name, position, data);
                    directory.add_to_commit(&name, id);
                }
                // The log has appended too much meanwhile, or the journal is being drained.
                _ => self.ready.push(id),
            }
            served += 1;
        }
        queued.drain(..served);
        directory.queued = queued;
        if directory.committing.is_empty() {
            return directory.queued.is_empty();
        }
        directory.commit(&self.config, group, self.rng.bits(), out);
        true
    }

    pub(super) fn on_committed(&mut self, dir: DirIndex, out: &mut Vec<Action>) {
        for id in take(&mut self.directory(dir).committing) {
            self.log(id).on_durable();
            self.complete_sync(id, out);
        }
    }

    fn start_checkpoint_sync(&mut self, id: TopicIdPartition, out: &mut Vec<Action>) {
        if let Some(path) = self.logs.get_mut(&id).and_then(LogLane::start_checkpoint) {
            let owner = Owner::Journal(path.dir, JournalOp::Checkpoint(id));
            out.push(Action::Submit(DiskOp { owner, steps: vec![DiskStep::Sync { path }] }));
        }
    }

    pub(super) fn on_checkpointed(&mut self, dir: DirIndex, id: TopicIdPartition, out: &mut Vec<Action>) {
        self.directory(dir).on_checkpoint_sync();
        let log = self.log(id);
        log.checkpoint = None;
        if log.waiting.as_mut().is_some_and(|waiting| take(&mut waiting.is_behind_checkpoint)) {
            self.ready.push(id);
        } else if log.is_unused() {
            self.logs.remove(&id);
        }
        self.release(Lane::Log(id), out);
    }
}
