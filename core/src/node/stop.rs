//! Checkpoints now and then, and the orderly stop: logs, checkpoints, marker, in this order.

use alloc::vec::Vec;

use klamm_wire::messages::Response;

use crate::connection::Ticket;
use crate::disk::{BootOp, Checkpoint, DirIndex, DiskDone, DiskError, DiskStep, Owner};
use crate::edge::{CloseReason, Effects};
use crate::event::Reason;
use crate::log::checkpoint;
use crate::node::directory::{self, CLEAN_SHUTDOWN, Directory};
use crate::node::{Node, Phase};
use crate::replica::Partition;
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::types::{Offset, TopicIdPartition, TopicPartition};

const ALL: [Checkpoint; 3] =
    [Checkpoint::RecoveryPoint, Checkpoint::LogStartOffset, Checkpoint::HighWatermark];

/// How far an orderly stop has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Leaving {
    /// Logs are being closed.
    #[default]
    Logs,
    /// Checkpoints are being written.
    Checkpoints,
    /// Markers are being written.
    Markers,
}

impl Node {
    /// Writes the checkpoints of a directory.
    pub(crate) fn write_checkpoints(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        if self.directories[usize::from(dir)].deleted_names.is_empty() {
            for checkpoint in ALL {
                self.write_checkpoint(now, fx, dir, checkpoint);
            }
        } else {
            self.forget_names(now, fx, dir);
        }
        self.arm_checkpoint(now, dir);
    }

    pub(crate) fn write_checkpoint(
        &mut self,
        now: Now,
        fx: &mut Effects,
        dir: DirIndex,
        checkpoint: Checkpoint,
    ) {
        let directory = &mut self.directories[usize::from(dir)];
        if !directory.is_online() {
            return;
        }
        if !directory.writing.insert(checkpoint) {
            directory.stale.insert(checkpoint);
            return;
        }
        match checkpoint {
            Checkpoint::LogStartOffset => {
                directory.after_log_starts.append(&mut directory.after_next_log_starts);
                directory.begin_lower.append(&mut directory.begin_lower_next);
            }
            Checkpoint::RecoveryPoint => {
                directory.after_recovery_points.append(&mut directory.after_next_recovery_points);
            }
            Checkpoint::HighWatermark => {}
        }
        let mut steps = Vec::new();
        if checkpoint == Checkpoint::RecoveryPoint {
            // First, and durable with them: when a log is cut, neither may say that what comes next is compacted.
            steps = self.write_first_dirty_offsets(dir);
        }
        let entries = self.offsets(dir, checkpoint);
        let entries = entries.iter().map(|(name, offset)| (name, *offset));
        let path = self.directories[usize::from(dir)].path(directory::checkpoint_name(checkpoint));
        steps.extend(DiskStep::replace(&path, alloc::vec![checkpoint::encode_offsets(entries)]));
        if checkpoint == Checkpoint::RecoveryPoint {
            steps.extend(self.remove_synced_offsets(dir));
        }
        self.env.cx(now, fx).disk(Owner::Checkpoint(checkpoint, dir), steps);
    }

    /// Makes the checkpoints forget logs that are gone, before another log gets the name of one.
    pub(crate) fn forget_names(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        self.directories[usize::from(dir)].deleted_names.clear();
        for checkpoint in ALL {
            self.directories[usize::from(dir)].forgetting.insert(checkpoint);
            self.write_checkpoint(now, fx, dir, checkpoint);
        }
    }

    /// The steps that write where the part of each log begins that was never compacted.
    fn write_first_dirty_offsets(&mut self, dir: DirIndex) -> Vec<DiskStep> {
        let directory = &self.directories[usize::from(dir)];
        let here = self.partitions.values().filter(|partition| partition.dir == dir);
        let here = here.filter(|partition| partition.config().cleanup_policy.compact);
        let entries = here.filter_map(|partition| {
            let known = partition.log.is_loaded() || partition.log.is_being_cut();
            let as_read = directory.first_dirty_offsets.get(&partition.name).copied();
            let offset = if known { Some(partition.log.first_dirty_offset()) } else { as_read };
            Some((partition.name.clone(), offset?))
        });
        let unopened = directory.logs.keys();
        let unopened =
            unopened.filter_map(|name| Some((name.clone(), *directory.first_dirty_offsets.get(name)?)));
        let entries: SortedMap<_, _> = entries.chain(unopened).collect();
        if entries == directory.first_dirty_written {
            return Vec::new();
        }
        let text = checkpoint::encode_offsets(entries.iter().map(|(name, offset)| (name, *offset)));
        let steps = DiskStep::replace(&directory.path(directory::CLEANER_OFFSETS), alloc::vec![text]);
        self.directories[usize::from(dir)].first_dirty_written = entries;
        steps
    }

    /// What a checkpoint says of each log. Logs that are not open yet keep what was read at start.
    fn offsets(&self, dir: DirIndex, checkpoint: Checkpoint) -> Vec<(TopicPartition, Offset)> {
        let directory = &self.directories[usize::from(dir)];
        let of = |partition: &Partition| match checkpoint {
            Checkpoint::RecoveryPoint => partition.log.vouched_end(),
            Checkpoint::LogStartOffset => partition.log.log_start_offset(),
            Checkpoint::HighWatermark => partition.high_watermark(),
        };
        let as_read = |name: &TopicPartition| match checkpoint {
            Checkpoint::RecoveryPoint => directory.recovery_points.get(name).copied(),
            Checkpoint::LogStartOffset => directory.log_start_offsets.get(name).copied(),
            Checkpoint::HighWatermark => directory.high_watermarks.get(name).copied(),
        };
        let here = self.partitions.values().filter(|partition| partition.dir == dir);
        let entries = here.filter_map(|partition| {
            // What a log has lost is found again by the next life, until the controller knows of it.
            // One that is damaged in use is unchanged, and has synced more than was read at the start.
            let is_secret = checkpoint == Checkpoint::RecoveryPoint
                && self.hides_loss(partition.id)
                && !self.assignments.is_damaged(partition.id);
            let known = (partition.log.is_loaded() || partition.log.is_being_cut()) && !is_secret;
            let offset = if known { Some(of(partition)) } else { as_read(&partition.name) };
            Some((partition.name.clone(), offset?))
        });
        let mut entries: Vec<_> = entries.collect();
        entries.extend(directory.logs.keys().filter_map(|name| Some((name.clone(), as_read(name)?))));
        entries.sort();
        entries
    }

    /// A checkpoint is durable.
    pub(crate) fn on_checkpoint(
        &mut self,
        now: Now,
        fx: &mut Effects,
        checkpoint: Checkpoint,
        dir: DirIndex,
        result: Result<DiskDone, DiskError>,
    ) {
        if let Err(error) = result {
            return self.fail_directory(fx, dir, error);
        }
        let directory = &mut self.directories[usize::from(dir)];
        let was_writing = directory.writing.remove(&checkpoint);
        assert!(was_writing, "the disk reported a checkpoint that was not under way");
        if checkpoint == Checkpoint::LogStartOffset {
            let begin_lower = core::mem::take(&mut directory.begin_lower);
            let answers = core::mem::take(&mut directory.after_log_starts);
            for (ticket, response) in answers {
                self.answer_after_log_starts(now, fx, ticket, response, dir + 1);
            }
            if !begin_lower.is_empty() {
                self.cut_after_recovery_points(now, fx, dir, begin_lower);
            }
        }
        let mut cut = Vec::new();
        if checkpoint == Checkpoint::RecoveryPoint {
            cut = core::mem::take(&mut self.directories[usize::from(dir)].after_recovery_points);
        }
        for id in cut {
            if let Some(partition) = self.partitions.get_mut(&id) {
                partition.log.on_recovery_point_lowered(&mut self.env.cx(now, fx));
            }
        }
        let directory = &mut self.directories[usize::from(dir)];
        if directory.stale.remove(&checkpoint) {
            self.write_checkpoint(now, fx, dir, checkpoint);
        } else if directory.forgetting.remove(&checkpoint) && directory.forgetting.is_empty() {
            self.open_unnamed(now, fx);
            self.on_written_down(now, fx, dir);
        }
        self.go_on_stopping(now, fx);
    }

    /// Makes sure that no recovery point on the disk lies above where a log is about to be cut, and no log start above where it is
    /// about to begin.
    pub(crate) fn lower_recovery_point(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let partition = &self.partitions[&id];
        let dir = partition.dir;
        if partition.log.lowers_start() {
            self.directories[usize::from(dir)].begin_lower_next.push(id);
            return self.write_checkpoint(now, fx, dir, Checkpoint::LogStartOffset);
        }
        self.cut_after_recovery_points(now, fx, dir, alloc::vec![id]);
    }

    fn cut_after_recovery_points(
        &mut self,
        now: Now,
        fx: &mut Effects,
        dir: DirIndex,
        mut cut: Vec<TopicIdPartition>,
    ) {
        self.directories[usize::from(dir)].after_next_recovery_points.append(&mut cut);
        self.write_checkpoint(now, fx, dir, Checkpoint::RecoveryPoint);
    }

    /// Answers once the log starts as they are now are durable, in one directory after the other from `first` on.
    /// Requests that come meanwhile share the next write.
    pub(crate) fn answer_after_log_starts(
        &mut self,
        now: Now,
        fx: &mut Effects,
        ticket: Ticket,
        mut response: Response,
        first: DirIndex,
    ) {
        let next = self.online_for_partitions().find(|directory| directory.index >= first);
        let Some(dir) = next.map(|directory| directory.index) else {
            self.mark_offline(&mut response);
            return self.answer(fx, ticket, response);
        };
        self.directories[usize::from(dir)].after_next_log_starts.push((ticket, response));
        self.write_checkpoint(now, fx, dir, Checkpoint::LogStartOffset);
    }

    /// Stops accepting, closes every log; continues in `go_on_stopping`.
    pub(crate) fn stop_now(&mut self, now: Now, fx: &mut Effects) {
        if self.phase == Phase::Stopping {
            return;
        }
        // Before the directories are known to be ours there is nothing to leave behind.
        if self.phase < Phase::Metadata {
            return self.halt(fx, Reason::Shutdown);
        }
        let clean = self.can_vouch_for_logs();
        // From now on it says whose marker stands.
        self.directories.iter_mut().for_each(|directory| directory.clean = false);
        // Handing over the quorum may move what a wait for the controller waits for: that must not stop twice.
        self.lifecycle.leave();
        self.stop_quorum(now, fx);
        self.phase = Phase::Stopping;
        self.connections.close_all(fx, CloseReason::Shutdown);
        self.delayed = crate::node::DelayedTable::default();
        self.held.clear();
        self.env.timers = crate::timer::Timers::default();
        if !clean {
            return self.halt(fx, Reason::Shutdown);
        }
        self.unnamed.clear();
        self.opening_queue = super::opening_queue::OpeningQueue::default();
        self.opening.retain(|id| self.partitions.contains_key(id));
        // Those that are being opened, or whose end is being cut, are closed when that is done.
        for partition in self.partitions.values_mut().filter(|partition| partition.log.is_open()) {
            partition.log.close(&mut self.env.cx(now, fx));
        }
        self.go_on_stopping(now, fx);
    }

    /// Whether this stop can be an orderly one: every log is open, or is being made or fetched back, or lies as an orderly
    /// stop has left it.
    ///
    /// A broker may be stopped again while it still waits to be registered, for as long as the session of its last
    /// life. It has touched nothing but the metadata log, and must not be taken for one that has lost records.
    fn can_vouch_for_logs(&self) -> bool {
        let is_sound = |directory: &Directory| directory.clean || directory.logs.is_empty();
        let are_sound = self.opening.is_empty() && self.online().all(is_sound);
        self.phase == Phase::Serving || self.phase >= Phase::Registering && are_sound
    }

    /// A log was cut or opened while the node stops: it is closed now.
    pub(crate) fn close_log(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let partition = self.partitions.get_mut(&id).expect("the partition is on this broker");
        partition.log.close(&mut self.env.cx(now, fx));
        self.go_on_stopping(now, fx);
    }

    /// A log has written what an orderly stop leaves.
    pub(crate) fn on_closed_log(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        assert!(self.partitions.contains_key(&id), "{id:?} was closed, but is not on this broker");
        self.go_on_stopping(now, fx);
    }

    /// Writes the checkpoints when all logs are closed, the markers when the checkpoints are written, and ends when the
    /// markers are: the last act says that everything before it was done.
    pub(crate) fn go_on_stopping(&mut self, now: Now, fx: &mut Effects) {
        if self.phase != Phase::Stopping || self.partitions.values().any(|it| !it.log.is_closed()) {
            return;
        }
        if self.leaving == Leaving::Logs {
            self.leaving = Leaving::Checkpoints;
            for dir in self.online_indexes() {
                for checkpoint in ALL {
                    self.write_checkpoint(now, fx, dir, checkpoint);
                }
            }
        }
        if self.leaving == Leaving::Checkpoints && self.online().all(|directory| directory.writing.is_empty())
        {
            self.leaving = Leaving::Markers;
            self.write_markers(now, fx);
        }
        if self.leaving == Leaving::Markers && self.online().all(|directory| directory.clean) {
            self.halt(fx, Reason::Shutdown);
        }
    }

    fn write_markers(&mut self, now: Now, fx: &mut Effects) {
        for directory in self.directories.iter().filter(|directory| directory.is_online()) {
            // Who was not registered leaves what the last life has left.
            let epoch = match self.lifecycle.broker_epoch() {
                -1 => directory.previous_broker_epoch,
                epoch => epoch,
            };
            let marker = directory::encode_marker(epoch);
            let steps = DiskStep::replace(&directory.path(CLEAN_SHUTDOWN), alloc::vec![marker]);
            self.env.cx(now, fx).disk(Owner::Boot(BootOp::WriteMarker(directory.index)), steps);
        }
    }

    /// A marker is durable.
    pub(crate) fn on_marker_written(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        self.directories[usize::from(dir)].clean = true;
        self.go_on_stopping(now, fx);
    }
}
