//! Several log directories: which of them can be used, where new logs go, and what is left when one fails.
//!
//! The first directory holds the metadata log. Without it a node cannot go on; any other takes only its own partitions
//! with it, until the node starts again.
//!
//! Source: KIP-112, KIP-858. Kafka: `LogManager`, `ReplicaManager.handleLogDirFailure`.

use alloc::vec::Vec;

use klamm_wire::messages::Response;
use klamm_wire::{ErrorCode, Uuid};

use crate::disk::{DirIndex, DiskError};
use crate::edge::{Effect, Effects};
use crate::event::{Event, Reason};
use crate::node::directory::Directory;
use crate::node::{Node, Phase, Task};
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{METADATA_PARTITION, TopicIdPartition, TopicPartition};

/// Replicas of this broker that lie in a log directory that has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Offline {
    /// With the directory, if it has failed since the start: before, nobody has seen where they lie.
    pub(crate) replicas: SortedMap<TopicIdPartition, Option<DirIndex>>,
}

impl Offline {
    /// What a client is told of a partition that is not here.
    pub(crate) fn error_of(&self, id: TopicIdPartition) -> ErrorCode {
        match self.replicas.contains_key(&id) {
            true => ErrorCode::KAFKA_STORAGE_ERROR,
            false => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        }
    }
}

impl Node {
    /// The directories that can be used.
    pub(crate) fn online(&self) -> impl Iterator<Item = &Directory> + Clone {
        self.directories.iter().filter(|directory| directory.is_online())
    }

    /// Their places among `log.dirs`.
    pub(crate) fn online_indexes(&self) -> Vec<DirIndex> {
        self.online().map(|directory| directory.index).collect()
    }

    /// Whether partitions lie in a directory. The one of the metadata log may be apart.
    pub(crate) fn takes_partitions(&self, dir: DirIndex) -> bool {
        dir > 0 || !self.env.config.metadata_dir_apart
    }

    /// The directories that can be used for partitions.
    pub(crate) fn online_for_partitions(&self) -> impl Iterator<Item = &Directory> + Clone {
        self.online().filter(|directory| self.takes_partitions(directory.index))
    }

    /// Where the log of a partition lies, or will; `None` if it may be in a directory that has failed.
    ///
    /// A log is nobody's copy before the controller knows its directory, see [`Node::on_opened`]. So where the controller
    /// knows of none, there is nothing to lose. Where it knows one that has failed, the replica is there and nowhere else.
    pub(crate) fn home_of(&self, name: &TopicPartition, id: TopicIdPartition) -> Option<DirIndex> {
        if id == METADATA_PARTITION {
            return Some(0);
        }
        let known = self.known_directory(id);
        let holds = |directory: &&Directory| directory.logs.contains_key(name);
        let is_known = |directory: &&Directory| directory.id() == Some(known);
        let mut online = self.online_for_partitions();
        let named = online.clone().find(is_known);
        if let Some(directory) = named.filter(holds).or_else(|| online.find(holds)) {
            // A copy that the controller does not mean is not taken for the one that it does.
            let may_be_another = named.is_none() && self.may_have_failed(known);
            return (!may_be_another).then_some(directory.index);
        }
        if let Some(directory) = named {
            return Some(directory.index);
        }
        let is_lost = self.directories.iter().any(|directory| !directory.is_online() && holds(&directory));
        (!is_lost && !self.may_have_failed(known))
            .then(|| self.wanted_directory(id).unwrap_or_else(|| self.next_directory()))
    }

    /// The directory of this broker's replica, as the controller knows it.
    pub(crate) fn known_directory(&self, id: TopicIdPartition) -> Uuid {
        let state = self.env.image.partition(id);
        state.map_or(Uuid::ZERO, |state| state.directory(self.env.config.node_id))
    }

    /// Whether a directory that is not online here may be one that has failed, rather than one that was taken away.
    fn may_have_failed(&self, directory: Uuid) -> bool {
        !crate::image::is_reserved_directory(directory) && self.directories.iter().any(|it| !it.is_online())
    }

    /// Where somebody wants a replica that is to be made.
    fn wanted_directory(&self, id: TopicIdPartition) -> Option<DirIndex> {
        let wanted = self.moves.wanted(id)?;
        self.online_for_partitions().map(|directory| directory.index).find(|dir| *dir == wanted)
    }

    /// The directory with the fewest partitions. A cordoned one is the last resort, for a replica that was assigned by hand.
    ///
    /// Kafka: `LogManager.nextLogDirs`.
    fn next_directory(&self) -> DirIndex {
        let count = |directory: &&Directory| {
            (self.is_cordoned(directory.index), directory.held + directory.logs.len(), directory.index)
        };
        let emptiest = self.online_for_partitions().min_by_key(count);
        emptiest.expect("a running broker has a log directory").index
    }

    /// A directory said no: it is not touched any more. The node ends if it cannot do without; what was not answered
    /// stays unanswered then.
    pub(crate) fn fail_directory(&mut self, fx: &mut Effects, dir: DirIndex, error: DiskError) {
        let directory = &mut self.directories[usize::from(dir)];
        if directory.failed.replace(error.kind).is_some() {
            return;
        }
        fx.push(Effect::Observe(Event::LogDirFailed { dir, kind: error.kind }));
        let is_last = self.env.config.roles.broker && self.online_for_partitions().next().is_none();
        if dir == 0 || is_last {
            return self.halt(fx, Reason::LogDirFailed { dir, kind: error.kind });
        }
        self.agenda.add(Task::LoseDirectory(dir));
    }

    /// Parts with everything that lies in a directory that has failed, and goes on with the others.
    pub(crate) fn lose_directory(&mut self, now: Now, fx: &mut Effects, dir: DirIndex) {
        self.env.timers.cancel(&Timer::Checkpoint(dir));
        self.env.timers.cancel(&Timer::SyncedOffsets(dir));
        let directory = &mut self.directories[usize::from(dir)];
        directory.writing.clear();
        directory.stale.clear();
        directory.synced.clear();
        directory.synced_before.clear();
        directory.forgetting.clear();
        directory.deleted_names.clear();
        directory.begin_lower.clear();
        directory.begin_lower_next.clear();
        directory.after_recovery_points.clear();
        directory.after_next_recovery_points.clear();
        directory.signing = 0;
        let was_clearing = core::mem::take(&mut directory.clearing);
        let mut answers = core::mem::take(&mut directory.after_log_starts);
        answers.append(&mut directory.after_next_log_starts);
        self.deleting.retain(|_, partition| partition.dir != dir);
        self.forget_asked(dir);
        let lost = self.partitions.iter().filter(|(_, partition)| partition.dir == dir);
        let lost: Vec<TopicIdPartition> = lost.map(|(id, _)| *id).collect();
        if self.phase == Phase::Stopping {
            lost.iter().for_each(|id| drop(self.partitions.remove(id)));
            return self.go_on_stopping(now, fx);
        }
        self.offline.replicas.extend(lost.iter().map(|id| (*id, Some(dir))));
        for id in lost {
            drop(self.part_with(now, fx, id));
            self.compare_directory(id);
        }
        self.lose_moves(now, fx, dir);
        for (ticket, response) in answers {
            self.answer_after_log_starts(now, fx, ticket, response, dir + 1);
        }
        match self.phase {
            Phase::Directories => self.maybe_open_metadata(now, fx),
            Phase::Registering => self.on_image_of_lifecycle(now, fx),
            Phase::Logs if was_clearing => self.on_cleared(now, fx, dir),
            Phase::Logs | Phase::Serving => self.open_unnamed(now, fx),
            _ => {}
        }
        self.hurry_lifecycle(now, fx);
    }

    /// Says in an answer about deleted records which of them lie in a directory that has failed meanwhile.
    pub(crate) fn mark_offline(&self, response: &mut Response) {
        let Response::DeleteRecords(response) = response else { return };
        for topic in response.topics.iter_mut().filter(|_| !self.offline.replicas.is_empty()) {
            for partition in &mut topic.partitions {
                let found = self.resolve(&topic.name, Uuid::ZERO, partition.partition_index);
                if found.is_ok_and(|(_, id)| self.offline.replicas.contains_key(&id)) {
                    partition.error_code = ErrorCode::KAFKA_STORAGE_ERROR;
                    partition.low_watermark = -1;
                }
            }
        }
    }
}
