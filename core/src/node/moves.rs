//! Replicas that move to another log directory of this broker, while it runs.
//!
//! ```text
//! Copying     files are copied, and the replica serves                      a crash: the copy is removed, and begun again
//! Closing     hardly anything is missing: the log is closed, as by a stop
//! Finishing   the rest is copied and synced                                 a crash: the same
//! Naming      the copy has the log's name, and its directory's checkpoints come to speak of it
//! Placed      the copy is the log: used when it is loaded and whole, and the metadata names its directory
//! Leaving     the copy that does not count is removed
//! ```
//!
//! From Naming to the end there are two logs of one name. Both are whole and nothing is written, until the metadata has decided which
//! of them counts: see [`Node::home_of`]. So a crash, or the loss of either disk, leaves one that has everything. A copy that its disk
//! has damaged is given up, and the log where it was goes on.
//!
//! Source: KIP-113, KIP-858. Kafka: `ReplicaAlterLogDirsThread`, which appends to a second log what it reads from the first, and
//! tells the controller before the exchange.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Write as _;

use klamm_wire::{ErrorCode, Uuid};

use crate::config::DIRECTORY_RATE;
use crate::disk::{
    DirIndex, DiskDone, DiskError, DiskErrorKind, DiskOp, DiskStep, MoveOp, Owner, Path, StepDone,
};
use crate::edge::{Effect, Effects};
use crate::event::Event;
use crate::flaw::Flaw;
use crate::log::{LogCopy, Opening};
use crate::node::directory::{KAFKAS_LOGS, encode_names};
use crate::node::{Node, Phase};
use crate::replica::throttle_bound;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{Offset, TopicIdPartition, TopicPartition};

/// The end of a copy's name, as Kafka has it.
const FUTURE: &str = "-future";
/// The end of the name of what is removed.
const DELETED: &str = "-delete";
/// Longest name of a directory.
const NAME_MAX: usize = 255;
/// How long a move waits that cannot go on now.
const PAUSE_MS: i64 = 100;

/// How far a replica has come. See the module's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Stage {
    Copying,
    Closing,
    Finishing,
    Naming,
    Placed,
    Leaving,
}

/// A replica on its way.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Move {
    name: TopicPartition,
    from: DirIndex,
    to: DirIndex,
    stage: Stage,
    copy: LogCopy,
    /// Whether there is a copy that can be gone on with.
    is_begun: bool,
    /// Whether the copy has the log's name.
    is_named: bool,
    /// The directory that has yet to answer.
    asked: Option<DirIndex>,
    /// It stays where it is, or is gone.
    is_given_up: bool,
}

/// Replicas that are wanted elsewhere.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Moves {
    /// Where replicas are to lie that have not set out yet, or are not here yet.
    wanted: SortedMap<TopicIdPartition, DirIndex>,
    under_way: SortedMap<TopicIdPartition, Move>,
    /// Replicas that were closed to move, and are not used again yet.
    away: SortedSet<TopicIdPartition>,
}

/// A copy that does not count yet.
pub(crate) struct Future {
    pub(crate) name: TopicPartition,
    pub(crate) id: TopicIdPartition,
    pub(crate) size_bytes: u64,
    /// Every segment below is copied. Exclusive.
    pub(crate) end: Offset,
}

impl Moves {
    /// A replica that is not here yet, or has not set out, is to lie there.
    pub(crate) fn want(&mut self, id: TopicIdPartition, dir: DirIndex) {
        self.wanted.insert(id, dir);
    }

    /// Where a replica is wanted that is to be made.
    pub(crate) fn wanted(&self, id: TopicIdPartition) -> Option<DirIndex> {
        self.wanted.get(&id).copied()
    }

    /// Whether files of a log of this name are still on their way.
    pub(crate) fn holds_name(&self, name: &TopicPartition) -> bool {
        self.under_way.values().any(|it| it.name == *name)
    }

    /// Whether a replica that is whole elsewhere has yet to be taken down there. The controller hears of that first, and then that the
    /// directory has failed: else it would believe that the replica is gone with it.
    pub(crate) fn leaves(&self, dir: DirIndex) -> bool {
        self.under_way
            .iter()
            .any(|(id, it)| it.from == dir && it.stage == Stage::Placed && self.away.contains(id))
    }

    /// Whether the log of a partition is being copied: it is not compacted meanwhile.
    pub(crate) fn is_moving(&self, id: TopicIdPartition) -> bool {
        self.under_way.contains_key(&id)
    }

    /// The copies that are being made in a directory.
    pub(crate) fn futures(&self, dir: DirIndex) -> impl Iterator<Item = Future> {
        let futures = self.under_way.iter().filter(move |(_, it)| it.to == dir && it.stage < Stage::Placed);
        futures.map(|(id, it)| Future {
            name: it.name.clone(),
            id: *id,
            size_bytes: it.copy.size_bytes(),
            end: it.copy.end(),
        })
    }

    /// Partitions of a topic with something to be cleared away.
    fn of_topic(&self, topic_id: Uuid) -> Vec<TopicIdPartition> {
        self.under_way.keys().filter(|id| id.topic_id == topic_id).copied().collect()
    }
}

impl Node {
    /// Somebody wants the replica of a partition to lie in this directory, which is online.
    ///
    /// # Errors
    /// `REPLICA_NOT_AVAILABLE`: it is not here. When it comes, it will lie there. `KAFKA_STORAGE_ERROR`: it lies in a directory that has
    /// failed.
    pub(crate) fn want_replica_in(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        dir: DirIndex,
    ) -> Result<(), ErrorCode> {
        if self.offline.replicas.contains_key(&id) {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        self.moves.want(id, dir);
        if !self.partitions.contains_key(&id) {
            return Err(ErrorCode::REPLICA_NOT_AVAILABLE);
        }
        self.maybe_move(now, fx, id);
        Ok(())
    }

    /// Sets out with a replica that is wanted elsewhere, or takes back what is not wanted any more.
    fn maybe_move(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(to) = self.moves.wanted(id) else { return };
        if let Some(it) = self.moves.under_way.get_mut(&id) {
            if it.to == to && !it.is_given_up {
                self.moves.wanted.remove(&id);
            } else if it.stage == Stage::Copying {
                it.is_given_up = true;
                self.go_on_moving(now, fx, id);
            }
            return; // Else it goes on from where it will have arrived.
        }
        let is_used = !self.opening.contains(&id);
        let Some(partition) = self.partitions.get(&id).filter(|_| is_used) else { return };
        self.moves.wanted.remove(&id);
        if partition.dir == to || !self.directories[usize::from(to)].is_online() {
            return;
        }
        let it = Move {
            name: partition.name.clone(),
            from: partition.dir,
            to,
            stage: Stage::Copying,
            copy: LogCopy::default(),
            is_begun: false,
            is_named: false,
            asked: None,
            is_given_up: false,
        };
        self.moves.under_way.insert(id, it);
        self.go_on_moving(now, fx, id);
    }

    /// Does what comes next, if nothing is waited for.
    pub(crate) fn go_on_moving(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(it) = self.moves.under_way.get(&id) else { return };
        if it.asked.is_some() || self.phase >= Phase::Stopping {
            return;
        }
        let (to, stage, is_given_up) = (it.to, it.stage, it.is_given_up);
        let is_settled = self.partitions.get(&id).is_none_or(|partition| partition.log.is_settled());
        match stage {
            Stage::Copying if is_given_up => self.leave_copy(now, fx, id),
            Stage::Copying => self.copy_on(now, fx, id),
            Stage::Closing if !is_settled => {}
            Stage::Closing | Stage::Finishing | Stage::Naming if is_given_up => {
                if let Some(from) = self.partitions.get(&id).map(|partition| partition.dir) {
                    self.write_down(id, from);
                    self.reopen(now, fx, id, from, false);
                }
                self.leave_copy(now, fx, id);
            }
            Stage::Closing => {
                self.moving(id).stage = Stage::Finishing;
                self.list_log(now, fx, id);
            }
            Stage::Finishing => self.finish_copy(now, fx, id),
            Stage::Naming if self.is_written_down(to) => {
                self.place(now, fx, id);
            }
            Stage::Naming | Stage::Placed => {}
            Stage::Leaving => self.end_move(now, fx, id),
        }
    }

    /// The log of a partition may be closed by now.
    pub(crate) fn go_on_closed(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if self.moves.under_way.get(&id).is_some_and(|it| it.stage == Stage::Closing) {
            self.go_on_moving(now, fx, id);
        }
    }

    /// Whether the checkpoints of a directory speak of all that lies there.
    fn is_written_down(&self, dir: DirIndex) -> bool {
        let directory = &self.directories[usize::from(dir)];
        directory.is_online() && directory.forgetting.is_empty()
    }

    fn moving(&mut self, id: TopicIdPartition) -> &mut Move {
        self.moves.under_way.get_mut(&id).expect("the replica is on its way")
    }

    fn ask_of_move(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, steps: Vec<DiskStep>) {
        let dir = steps[0].path().dir;
        let it = self.moving(id);
        assert!(it.asked.is_none(), "a move asks one thing after the other");
        it.asked = Some(dir);
        let op = match it.stage {
            Stage::Copying => MoveOp::Copy,
            Stage::Leaving => MoveOp::Remove,
            _ => MoveOp::Finish,
        };
        self.env.cx(now, fx).disk(Owner::Move(id, op), steps);
    }

    /// Copies what is there while the log is used.
    fn copy_on(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let partition = self.partitions.get_mut(&id).expect("a replica that is gone is given up");
        let is_open = partition.log.is_open() && !self.opening.contains(&id);
        if !is_open || self.phase != Phase::Serving || self.moves_too_fast(now) {
            return self.pause_move(now, id);
        }
        let partition = self.partitions.get_mut(&id).expect("it was just looked at");
        let is_valid = partition.log.is_copied();
        let it = self.moves.under_way.get_mut(&id).expect("the replica is on its way");
        if !it.is_begun || !is_valid {
            if partition.log.is_compacting() {
                // It exchanges files for others of the same names. No other compaction begins while the log moves.
                return self.pause_move(now, id);
            }
            (it.is_begun, it.copy) = (true, LogCopy::default());
            partition.log.begin_copy_of_files();
            let path = beside(it.to, &it.name, id, FUTURE);
            let root = path.parent();
            let steps = vec![
                DiskStep::RemoveDir { path: path.clone() },
                DiskStep::CreateDir { path },
                DiskStep::SyncDir { path: root },
            ];
            return self.ask_of_move(now, fx, id, steps);
        }
        let steps = self.read_next(id);
        if steps.is_empty() { self.list_log(now, fx, id) } else { self.ask_of_move(now, fx, id, steps) }
    }

    /// Whether replicas here are copied between directories faster than they may be.
    fn moves_too_fast(&mut self, now: Now) -> bool {
        if self.throttles.directories.has_passed(now.monotonic) {
            return false;
        }
        let bound = throttle_bound(&self.env.image, self.env.config.node_id, DIRECTORY_RATE);
        crate::probe::reached(DIRECTORY_RATE, self.throttles.directories.exceeds(now.monotonic, bound))
    }

    fn pause_move(&mut self, now: Now, id: TopicIdPartition) {
        self.env.timers.arm(Timer::Move(id), now.monotonic.after_ms(PAUSE_MS));
    }

    fn read_next(&mut self, id: TopicIdPartition) -> Vec<DiskStep> {
        let bytes = u64::from(self.env.config.read_chunk_bytes).max(1);
        let it = self.moving(id);
        it.copy.read(&log_path(it.from, &it.name), bytes)
    }

    fn list_log(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let it = self.moving(id);
        let path = log_path(it.from, &it.name);
        self.ask_of_move(now, fx, id, vec![DiskStep::List { path }]);
    }

    /// Copies the rest of a log that is closed; then the copy gets its name, durable with all it holds.
    fn finish_copy(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let steps = self.read_next(id);
        if !steps.is_empty() {
            return self.ask_of_move(now, fx, id, steps);
        }
        let it = self.moving(id);
        let (name, from, to) = (it.name.clone(), it.from, it.to);
        let (copy, path) = (beside(to, &name, id, FUTURE), log_path(to, &name));
        let mut steps = it.copy.finish(&copy);
        if self.directories[usize::from(from)].from_kafka.contains(&name) {
            let directory = &mut self.directories[usize::from(to)];
            directory.from_kafka.insert(name);
            let names = encode_names(directory.from_kafka.iter());
            steps.extend(DiskStep::replace(&directory.path(KAFKAS_LOGS), vec![names]));
        }
        let root = path.parent();
        steps.extend([DiskStep::Rename { from: copy, to: path }, DiskStep::SyncDir { path: root }]);
        self.moving(id).stage = Stage::Naming;
        self.ask_of_move(now, fx, id, steps);
    }

    /// The disk has answered a move.
    pub(crate) fn on_move_disk(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        op: DiskOp,
        result: Result<DiskDone, DiskError>,
    ) {
        if self.phase >= Phase::Stopping {
            return;
        }
        let dir = op.dir();
        let it = self.moving(id);
        assert_eq!(it.asked.take(), Some(dir), "a move had an answer that it did not wait for");
        let done = match result {
            Ok(done) => done,
            Err(error) => return self.on_move_refused(now, fx, id, dir, error),
        };
        match op.steps[0] {
            DiskStep::List { .. } => return self.on_log_listed(now, fx, id, done),
            DiskStep::Read { .. } if !it.is_given_up => {
                let contents: Vec<_> = done
                    .into_iter()
                    .map(|done| match done {
                        StepDone::Read(bytes) => bytes,
                        other => panic!("a read answers with bytes, not {other:?}"),
                    })
                    .collect();
                let bytes = contents.iter().map(|bytes| bytes.len() as u64).sum();
                let steps = it.copy.write(&beside(it.to, &it.name, id, FUTURE), contents);
                self.throttles.directories.record(now.monotonic, bytes);
                return self.ask_of_move(now, fx, id, steps);
            }
            _ => {}
        }
        if it.stage == Stage::Naming {
            it.is_named = true;
            self.announce_copy(now, fx, id);
        }
        self.go_on_moving(now, fx, id);
    }

    /// What the log consists of now: the replica is closed for the rest, if that is little.
    fn on_log_listed(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, done: DiskDone) {
        let Some(StepDone::Listed(entries)) = done.into_iter().next() else {
            panic!("a listing answers with entries")
        };
        let chunk = u64::from(self.env.config.read_chunk_bytes);
        let it = self.moving(id);
        let (is_closed, is_given_up) = (it.stage == Stage::Finishing, it.is_given_up);
        let missing = it.copy.compare(&entries, is_closed);
        if is_closed && missing > 0 && self.env.config.has_flaw(Flaw::MovedReplicaLacksEnd) {
            self.moving(id).copy.skip();
        }
        if is_closed || missing > chunk || is_given_up {
            return self.go_on_moving(now, fx, id);
        }
        if !self.may_close_to_move(id) {
            return self.pause_move(now, id);
        }
        let partition = self.partitions.get_mut(&id).expect("it may be closed");
        partition.log.close_to_move(&mut self.env.cx(now, fx));
        self.moving(id).stage = Stage::Closing;
        self.moves.away.insert(id);
        // Who waits for records to be committed goes on waiting. What is hosted is loaded again.
        self.unload_shares(now, fx, id);
        self.unload_shard(now, fx, id);
        self.go_on_moving(now, fx, id);
    }

    /// Whether a replica can be closed for a moment: nothing else is being done to its log, and there is a controller that can be told.
    fn may_close_to_move(&self, id: TopicIdPartition) -> bool {
        let Some(partition) = self.partitions.get(&id) else { return false };
        let log = &partition.log;
        log.is_open()
            && log.is_copied()
            && !log.is_compacting()
            && !self.opening.contains(&id)
            && !self.assignments.is_troubled(id)
            && self.phase == Phase::Serving
            && self.controller_address().is_some()
    }

    /// The copy has its name. Before it is used, the checkpoints beside it say what those of the other directory say.
    fn announce_copy(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let it = self.moving(id);
        let (to, is_given_up) = (it.to, it.is_given_up);
        if !is_given_up {
            self.write_down(id, to);
            self.forget_names(now, fx, to);
        }
    }

    /// Has the checkpoints of a directory speak of the log that is closed.
    fn write_down(&mut self, id: TopicIdPartition, dir: DirIndex) {
        let partition = &self.partitions[&id];
        let (name, log) = (partition.name.clone(), &partition.log);
        let directory = &mut self.directories[usize::from(dir)];
        directory.logs.insert(name.clone(), Some(id.topic_id));
        directory.recovery_points.insert(name.clone(), log.recovery_point());
        directory.log_start_offsets.insert(name.clone(), log.log_start_offset());
        directory.high_watermarks.insert(name.clone(), partition.high_watermark());
        directory.first_dirty_offsets.insert(name, log.first_dirty_offset());
    }

    /// The copy takes the place of the log.
    fn place(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let it = self.moving(id);
        it.stage = Stage::Placed;
        let (from, to) = (it.from, it.to);
        self.write_down(id, from);
        self.directories[usize::from(from)].held -= 1;
        self.directories[usize::from(to)].held += 1;
        let is_copy = self.directories[usize::from(from)].is_online();
        let is_taken_for_whole = is_copy && self.env.config.has_flaw(Flaw::MovedReplicaLacksEnd);
        self.reopen(now, fx, id, to, is_copy && !is_taken_for_whole);
    }

    /// A copy lacks what its disk had synced, and nobody has relied on it yet: the replica moves back to where its log still is. If that
    /// disk has failed meanwhile, what the copy has is all there is.
    pub(crate) fn on_copy_short(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let it = self.moving(id);
        assert_eq!(it.stage, Stage::Placed, "only a copy that takes the place of its log has to be whole");
        let (name, from, to) = (it.name.clone(), it.from, it.to);
        if !self.directories[usize::from(from)].is_online() {
            return self.reopen(now, fx, id, to, false);
        }
        let it = self.moving(id);
        (it.from, it.to, it.is_given_up) = (to, from, true);
        self.directories[usize::from(from)].held += 1;
        let directory = &mut self.directories[usize::from(to)];
        directory.held -= 1;
        directory.logs.insert(name.clone(), Some(id.topic_id));
        let kind = DiskErrorKind::Io;
        fx.push(Effect::Observe(Event::ReplicaStays { partition: name, to, kind }));
        self.reopen(now, fx, id, from, false);
    }

    /// Loads a log that is closed from what lies in a directory, whose checkpoints speak of it. It is used when the controller knows that
    /// it lies there.
    fn reopen(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, dir: DirIndex, is_copy: bool) {
        let leader_epoch = self.env.image.partition(id).map(|state| state.leader_epoch);
        let partition = self.partitions.get_mut(&id).expect("a replica that is gone is not opened");
        let directory = &mut self.directories[usize::from(dir)];
        directory.logs.remove(&partition.name);
        let recovery_point = directory.recovery_points.get(&partition.name).copied();
        let opening = Opening {
            clean: true,
            recovery_point,
            synced_end: recovery_point.unwrap_or(0),
            log_start_offset: directory.log_start_offsets.get(&partition.name).copied(),
            first_dirty_offset: directory.first_dirty_offsets.get(&partition.name).copied(),
            truncate_to: None,
            must_reach: 0,
            is_copy,
            leader_epoch: leader_epoch.max(Some(partition.known_epoch())),
            is_from_kafka: directory.from_kafka.contains(&partition.name),
        };
        partition.reopen(&mut self.env.cx(now, fx), dir, opening);
        self.opening.insert(id);
    }

    /// A replica is used, for the first time or again: goes on with what was interrupted.
    pub(crate) fn on_used(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if self.moves.away.remove(&id) {
            let partition = self.partitions.get_mut(&id).expect("a replica that is used is here");
            if let Some(epoch) = partition.leadership() {
                // Whoever loads a log forgets an epoch without records.
                partition.log.begin_epoch(&mut self.env.cx(now, fx), epoch);
            }
            self.agenda.look_at(id);
            self.begin_shard_again(now, fx, id);
            self.resume_readers(now, fx, id);
            self.fetch_on(now, fx, id);
        }
        if let Some(it) = self.moves.under_way.get(&id).filter(|it| it.stage == Stage::Placed) {
            let (partition, from, to) = (it.name.clone(), it.from, it.to);
            if !it.is_given_up {
                fx.push(Effect::Observe(Event::ReplicaMoved { partition, from, to }));
            }
            self.leave_copy(now, fx, id);
        }
        self.maybe_move(now, fx, id);
    }

    /// A replica is not here any more, or lies in a directory that has failed.
    pub(crate) fn forsake_move(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let me = self.env.config.node_id;
        self.moves.away.remove(&id);
        let Some(it) = self.moves.under_way.get_mut(&id) else { return };
        if it.stage < Stage::Placed {
            it.is_given_up = true;
            return self.go_on_moving(now, fx, id);
        }
        // Its new disk has died before anybody has relied on it: the log where it was may be all there is.
        let is_lost = !self.directories[usize::from(it.to)].is_online();
        let is_replica = self.env.image.partition(id).is_some_and(|state| state.replicas.contains(&me));
        if it.stage == Stage::Placed && !(is_lost && is_replica) {
            self.leave_copy(now, fx, id);
        }
    }

    /// A topic is gone, or a snapshot says so.
    pub(crate) fn forsake_moves(&mut self, now: Now, fx: &mut Effects, topic_id: Uuid) {
        self.moves.wanted.retain(|id, _| id.topic_id != topic_id);
        for id in self.moves.of_topic(topic_id) {
            if !self.partitions.contains_key(&id) {
                self.forsake_move(now, fx, id);
            }
        }
    }

    /// A directory has failed, and what lay there is parted with.
    pub(crate) fn lose_moves(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        let touched = self.moves.under_way.iter_mut().filter(|(_, it)| it.from == dir || it.to == dir);
        let touched: Vec<_> = touched
            .map(|(id, it)| {
                it.is_given_up |= it.to == dir && it.stage < Stage::Placed;
                *id
            })
            .collect();
        for id in touched {
            self.go_on_moving(now, fx, id);
        }
    }

    /// Nobody waits any more for a directory that has failed.
    pub(crate) fn forget_asked(&mut self, dir: DirIndex) {
        let all = self.moves.under_way.values_mut();
        all.filter(|it| it.asked == Some(dir)).for_each(|it| it.asked = None);
    }

    /// The checkpoints of a directory speak of what lies there.
    pub(crate) fn on_written_down(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        let waiting = self.moves.under_way.iter().filter(|(_, it)| it.to == dir && it.stage == Stage::Naming);
        let waiting: Vec<_> = waiting.map(|(id, _)| *id).collect();
        for id in waiting {
            self.go_on_moving(now, fx, id);
        }
    }

    fn on_move_refused(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        dir: DirIndex,
        error: DiskError,
    ) {
        let it = self.moving(id);
        let reads = dir == it.from && it.stage != Stage::Leaving;
        if reads && it.stage == Stage::Copying && error.kind == DiskErrorKind::NotFound {
            // Retention was quicker.
            it.copy.skip();
            return self.go_on_moving(now, fx, id);
        }
        let is_full = error.kind == DiskErrorKind::NoSpace && it.stage != Stage::Leaving;
        if !reads && !is_full {
            return self.fail_directory(fx, dir, error);
        }
        // What cannot be read, or has no room there, stays where it is.
        if !core::mem::replace(&mut it.is_given_up, true) {
            let (partition, to, kind) = (it.name.clone(), it.to, error.kind);
            fx.push(Effect::Observe(Event::ReplicaStays { partition, to, kind }));
        }
        self.go_on_moving(now, fx, id);
    }

    /// Removes the copy that does not count.
    fn leave_copy(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let it = self.moving(id);
        let is_placed = it.stage == Stage::Placed;
        let dir = if is_placed { it.from } else { it.to };
        it.stage = Stage::Leaving;
        let log = log_path(dir, &it.name);
        let root = DiskStep::SyncDir { path: log.parent() };
        let steps = if is_placed || it.is_named {
            // A crash leaves nothing of it that looks like a log.
            let to = beside(dir, &it.name, id, DELETED);
            let removed = DiskStep::RemoveDir { path: to.clone() };
            vec![DiskStep::Rename { from: log, to }, root.clone(), removed, root]
        } else {
            let copy = beside(dir, &it.name, id, FUTURE);
            vec![DiskStep::RemoveDir { path: copy }, DiskStep::RemoveDir { path: log }, root]
        };
        if self.directories[usize::from(dir)].is_online() {
            self.ask_of_move(now, fx, id, steps);
        } else {
            self.end_move(now, fx, id);
        }
    }

    /// Nothing is left to be done, unless it is wanted elsewhere by now.
    fn end_move(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let it = self.moves.under_way.remove(&id).expect("it has just come to its end");
        self.env.timers.cancel(&Timer::Move(id));
        let here = self.partitions.get(&id).map(|partition| partition.dir);
        for dir in [it.from, it.to] {
            let directory = &mut self.directories[usize::from(dir)];
            if here != Some(dir) && directory.is_online() && directory.logs.remove(&it.name).is_some() {
                directory.forget(&it.name);
                self.forget_names(now, fx, dir);
            }
        }
        self.open_unnamed(now, fx);
        self.maybe_move(now, fx, id);
    }
}

fn log_path(dir: DirIndex, name: &TopicPartition) -> Path {
    Path::new(dir, format!("{name}"))
}

/// Where a copy lies that does not count. Its name says of which topic it is: whoever finds one that was to be, begins again.
fn beside(dir: DirIndex, name: &TopicPartition, id: TopicIdPartition, end: &str) -> Path {
    let mut suffix = format!("-{}.", name.partition);
    for byte in id.topic_id.0 {
        write!(suffix, "{byte:02x}").expect("strings grow");
    }
    suffix.push_str(end);
    let topic: String = name.topic.chars().take(NAME_MAX - suffix.len()).collect();
    Path::new(dir, topic + &suffix)
}

/// The partition of which a directory holds a copy that was to be.
pub(crate) fn parse_future(name: &str) -> Option<TopicIdPartition> {
    let (log, digits) = name.strip_suffix(FUTURE)?.rsplit_once('.')?;
    let (_, partition) = log.rsplit_once('-')?;
    let topic_id = u128::from_str_radix(digits, 16).ok().filter(|_| digits.len() == 32)?;
    Some(TopicIdPartition { topic_id: Uuid(topic_id.to_be_bytes()), partition: partition.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a copy that a crash has left is recognised, Kafka's, too, and nothing else is taken for one.
    #[test]
    fn the_name_of_a_copy_says_whose_it_is() {
        let id = TopicIdPartition { topic_id: Uuid([0xa7; 16]), partition: 12 };
        for topic in ["a-b.c", &"t".repeat(249)] {
            let path = beside(1, &TopicPartition { topic: topic.into(), partition: 12 }, id, FUTURE);
            assert!(path.name.len() <= NAME_MAX, "{}", path.name);
            assert_eq!(parse_future(&path.name), Some(id));
        }
        for other in
            ["t-0", "t-future", "t-0.future", "t-0.a7-future", "t-0.a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7zz-future"]
        {
            assert_eq!(parse_future(other), None, "{other}");
        }
    }
}
