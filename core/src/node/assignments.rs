//! Which log directory each replica of this broker lies in, as the controller is told: one request at a time.
//!
//! A new replica is not used before the controller knows its directory. So a directory that fails never holds
//! records that count without the controller knowing that they are gone with it.
//!
//! A replica that has lost what its disk had synced is reported in the same words, as one whose directory is lost: then it is not in
//! sync any more. That it lies in its directory is said next, and means that it begins anew there: it is not eligible either. Until
//! both are in the metadata it is not used, and this broker not let in. The last eligible replica waits between the two reports
//! while it [restores its log](super::repair). If it succeeds, it reports the unassigned directory first, and stays eligible.
//!
//! Source: KIP-858. Kafka: `AssignmentsManager`, which lets replicas be used meanwhile.

use alloc::vec::Vec;

use klamm_wire::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use klamm_wire::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, Response};
use klamm_wire::{ErrorCode, Uuid};

use crate::disk::DirIndex;
use crate::edge::{Effects, Purpose};
use crate::image::{LOST_DIRECTORY, UNASSIGNED_DIRECTORY};
use crate::node::peers::{Lost, PeerCall};
use crate::node::repair::LastEligible;
use crate::node::{Node, Phase};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{Offset, TopicIdPartition};

const VERSION: i16 = 0;

/// What the controller is told of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Place {
    /// It lies in this directory.
    In(DirIndex),
    /// What it held is not whole any more.
    Lost,
    /// It was lost, and holds everything again.
    Restored,
}

/// Replicas in one request. Source: Kafka's `AssignReplicasToDirsRequest.MAX_ASSIGNMENTS_PER_REQUEST`.
const REPLICAS_MAX: usize = 2250;

/// What the controller has yet to hear.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Assignments {
    /// Replicas that lie elsewhere than the controller believes.
    untold: SortedSet<TopicIdPartition>,
    /// Replicas that have lost synced records, while the metadata does not say so.
    lost: SortedSet<TopicIdPartition>,
    /// Of replicas in use, where the log is cut once the metadata says so.
    damaged: SortedMap<TopicIdPartition, Offset>,
    /// Replicas that were cut, and whose leaders have not heard where they go on. They would count them for what they held before.
    restarted: SortedSet<TopicIdPartition>,
    /// Lost replicas that may be back in their directory at the controller. The metadata still shows the earlier loss, so it
    /// cannot confirm a new one: that is reported after the return has become visible.
    returning: SortedSet<TopicIdPartition>,
    /// Damaged replicas that had reported their return from any earlier loss when the damage was found.
    damaged_after_return: SortedSet<TopicIdPartition>,
    is_asking: bool,
    /// Nothing is sent before.
    retry_at: Option<Timestamp>,
}

impl Assignments {
    /// Whether something waits for its time to be said again.
    pub(crate) fn wake(&mut self) {
        self.retry_at = None;
    }

    /// A replica has lost synced records.
    pub(crate) fn lose(&mut self, id: TopicIdPartition) {
        self.lost.insert(id);
    }

    /// A replica in use has lost synced records, at `offset` or before it.
    pub(crate) fn lose_in_use(&mut self, id: TopicIdPartition, offset: Offset, has_returned: bool) {
        self.lost.insert(id);
        self.untold.insert(id);
        self.damaged.insert(id, offset);
        if has_returned {
            self.damaged_after_return.insert(id);
        }
    }

    /// Whether a replica is damaged, but has lost nothing since its return that the metadata shows. A return removes it from the
    /// ISR and the ELR, so if it is in either, it has caught up since.
    pub(crate) fn is_damaged_after_return(&self, id: TopicIdPartition) -> bool {
        self.damaged_after_return.contains(&id) && !self.returning.contains(&id)
    }

    /// Whether a replica in use is to be cut.
    pub(crate) fn is_damaged(&self, id: TopicIdPartition) -> bool {
        self.damaged.contains_key(&id)
    }

    /// Where a replica in use is to be cut now: the metadata says that it does not count.
    pub(crate) fn damaged_at(&self, id: TopicIdPartition) -> Option<Offset> {
        self.damaged.get(&id).copied().filter(|_| !self.lost.contains(&id))
    }

    /// A truncation has removed committed records of a replica whose loss the controller already knows.
    pub(crate) fn lose_more(&mut self, id: TopicIdPartition) {
        self.damaged_after_return.remove(&id);
    }

    /// It is being cut.
    pub(crate) fn restart(&mut self, id: TopicIdPartition) {
        self.damaged.remove(&id);
        self.damaged_after_return.remove(&id);
        self.restarted.insert(id);
    }

    /// Replicas whose leaders have yet to hear where they go on.
    pub(crate) fn restarted(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.restarted.iter().copied()
    }

    /// The leader knows where a replica goes on, or has never heard of it.
    pub(crate) fn go_on(&mut self, id: TopicIdPartition) {
        self.restarted.remove(&id);
    }

    /// The replica is gone, or nobody else could take its place.
    pub(crate) fn forget_loss(&mut self, id: TopicIdPartition) {
        self.lost.remove(&id);
        self.damaged.remove(&id);
        self.damaged_after_return.remove(&id);
        self.restarted.remove(&id);
    }

    /// The replica has left this broker.
    pub(crate) fn forget(&mut self, id: TopicIdPartition) {
        self.forget_loss(id);
        self.returning.remove(&id);
    }

    /// Whether something is being done about records that a replica has lost.
    pub(crate) fn is_troubled(&self, id: TopicIdPartition) -> bool {
        self.lost.contains(&id) || self.damaged.contains_key(&id) || self.restarted.contains(&id)
    }

    /// Whether a replica has lost synced records and the metadata does not say so yet.
    pub(crate) fn is_loss_unknown(&self, id: TopicIdPartition) -> bool {
        self.lost.contains(&id)
    }
}

impl Node {
    /// Where a replica of this broker lies, in a directory that has failed, too.
    fn directory_here(&self, id: TopicIdPartition) -> Option<DirIndex> {
        let open = self.partitions.get(&id).map(|partition| partition.dir);
        open.or_else(|| self.offline.replicas.get(&id).copied().flatten())
    }

    /// Whether the controller believes a replica in a directory that it has left, whole. It hears of that first, and then that the
    /// directory has failed: else it would take the replica for a new one.
    pub(crate) fn has_left_untold(&self, dir: DirIndex) -> bool {
        let Some(directory) = self.directories[usize::from(dir)].id() else { return false };
        self.assignments.untold.iter().any(|id| {
            let has_left = self.directory_here(*id).is_some_and(|here| here != dir);
            has_left && self.known_directory(*id) == directory && !self.assignments.is_troubled(*id)
        })
    }

    /// Whether the metadata shows a replica as lost, and this broker has sent nothing that could have changed that.
    pub(crate) fn is_lost_at_controller(&self, id: TopicIdPartition) -> bool {
        self.known_directory(id) == LOST_DIRECTORY && !self.assignments.returning.contains(&id)
    }

    /// Looks whether the controller knows where a replica lies, and what it has lost; if not, it is told with the next request.
    pub(crate) fn compare_directory(&mut self, id: TopicIdPartition) -> bool {
        let here = self.directory_here(id).and_then(|dir| self.directories[usize::from(dir)].id());
        let known = self.known_directory(id);
        if known != LOST_DIRECTORY || here.is_none() {
            self.assignments.returning.remove(&id);
        }
        if self.is_lost_at_controller(id) || here.is_none() {
            self.assignments.lost.remove(&id);
        }
        let is_known =
            here.is_none_or(|directory| directory == known) && !self.assignments.lost.contains(&id);
        if is_known {
            self.assignments.untold.remove(&id);
        } else {
            self.assignments.untold.insert(id);
        }
        is_known
    }

    /// Tells the controller what it does not know yet, if nothing is under way.
    pub(crate) fn maybe_assign_directories(&mut self, now: Now, fx: &mut Effects) {
        let Assignments { untold, is_asking, retry_at, .. } = &self.assignments;
        let waits = *is_asking || retry_at.is_some_and(|at| at > now.monotonic);
        let is_registered = self.lifecycle.broker_epoch() >= 0;
        if untold.is_empty() || waits || !is_registered || self.phase >= Phase::Stopping {
            return;
        }
        let place = |id| {
            let here = self.directory_here(id).map(Place::In)?;
            match (self.assignments.lost.contains(&id), self.assignments.damaged.contains_key(&id)) {
                (true, _) if self.assignments.returning.contains(&id) => Some(here),
                (true, _) => Some(Place::Lost),
                // It does not lie there as long as what is damaged does.
                (false, true) => None,
                (false, false) => match self.last_eligible(id) {
                    Some(LastEligible::Restoring) => None,
                    Some(LastEligible::Restored) => Some(Place::Restored),
                    None => Some(here).filter(|_| !self.assignments.restarted.contains(&id)),
                },
            }
        };
        let told = untold.iter().filter_map(|id| Some((*id, place(*id)?)));
        let told: Vec<(TopicIdPartition, Place)> = told.take(REPLICAS_MAX).collect();
        if told.is_empty() {
            let gone: Vec<_> =
                untold.iter().filter(|id| self.directory_here(**id).is_none()).copied().collect();
            for id in gone {
                self.assignments.untold.remove(&id);
                self.assignments.restarted.remove(&id);
            }
            return;
        }
        for (id, place) in &told {
            if *place != Place::Lost && self.known_directory(*id) == LOST_DIRECTORY {
                self.assignments.returning.insert(*id);
            }
        }
        let request = self.assignment_request(&told);
        let asked = PeerCall::Directories(told);
        // Not behind what clients want: whoever creates topics is answered when their partitions are in use.
        if self.ask_controller(now, fx, Purpose::Isr, VERSION, request.into(), asked) {
            self.assignments.is_asking = true;
        } else {
            self.assign_again(now);
        }
    }

    fn assignment_request(&self, told: &[(TopicIdPartition, Place)]) -> AssignReplicasToDirsRequest {
        let mut directories: SortedMap<Uuid, SortedMap<Uuid, Vec<PartitionData>>> = SortedMap::new();
        for (id, place) in told {
            let directory = match place {
                Place::In(dir) => {
                    self.directories[usize::from(*dir)].id().expect("a directory with replicas has an id")
                }
                Place::Lost => LOST_DIRECTORY,
                Place::Restored => UNASSIGNED_DIRECTORY,
            };
            let partition = PartitionData { partition_index: id.partition };
            let topics = directories.entry(directory).or_default();
            topics.entry(id.topic_id).or_default().push(partition);
        }
        let topic = |(topic_id, partitions)| TopicData { topic_id, partitions };
        let directory = |(id, topics): (Uuid, SortedMap<Uuid, Vec<PartitionData>>)| DirectoryData {
            id,
            topics: topics.into_iter().map(topic).collect(),
        };
        AssignReplicasToDirsRequest {
            broker_id: self.env.config.node_id,
            broker_epoch: self.lifecycle.broker_epoch(),
            directories: directories.into_iter().map(directory).collect(),
        }
    }

    /// The controller has taken it down, or its answer is lost. What it says takes effect with the metadata.
    pub(crate) fn on_directories_assigned(
        &mut self,
        now: Now,
        told: Vec<(TopicIdPartition, Place)>,
        answer: Result<Response, Lost>,
    ) {
        self.assignments.is_asking = false;
        match answer {
            Ok(Response::AssignReplicasToDirs(answer)) if answer.error_code == ErrorCode::NONE => {
                let refused = refused(&answer);
                // Refused is what is no replica of this broker any more: the metadata will say so. And who was found damaged while it
                // is in use may be the last one in sync by now.
                for (id, place) in told {
                    if place == Place::Lost && refused.contains(&id) {
                        // A log that is already truncated must not lead as it is, or its followers would delete their copies.
                        let has_others =
                            self.env.image.partition(id).is_some_and(|state| state.replicas.len() > 1);
                        if has_others && self.opening.contains(&id) && self.assignments.lost.contains(&id) {
                            self.assign_again(now);
                            continue;
                        }
                        self.assignments.forget_loss(id);
                    }
                    // The metadata may have said it before, and then something else is to be told. And it may have been found out
                    // meanwhile that the replica has lost something.
                    let is_lost = self.assignments.lost.contains(&id);
                    let is_so = match place {
                        Place::In(_) if is_lost && self.assignments.returning.contains(&id) => true,
                        Place::In(dir) => !is_lost && self.directory_here(id).is_none_or(|here| here == dir),
                        Place::Lost => is_lost,
                        Place::Restored => self.last_eligible(id) == Some(LastEligible::Restored),
                    };
                    if is_so {
                        self.assignments.untold.remove(&id);
                    }
                    // A repair has met further damage before its second report, so the metadata will not change.
                    if is_so && place == Place::Lost && self.is_lost_at_controller(id) {
                        self.compare_directory(id);
                        self.arm_repair(now, id, 0);
                    }
                }
            }
            Ok(Response::AssignReplicasToDirs(_)) | Err(Lost) => self.assign_again(now),
            Ok(other) => unreachable!("AssignReplicasToDirs is answered by {:?}", other.api_key()),
        }
    }

    fn assign_again(&mut self, now: Now) {
        let at = now.monotonic.after_ms(self.env.config.quorum_retry_backoff_ms.max(1));
        self.assignments.retry_at = Some(at);
        self.env.timers.arm(Timer::Directories, at);
    }
}

/// The replicas of which the controller has not taken down what it was told.
fn refused(answer: &AssignReplicasToDirsResponse) -> SortedSet<TopicIdPartition> {
    let topics = answer.directories.iter().flat_map(|directory| &directory.topics);
    let partitions =
        topics.flat_map(|topic| topic.partitions.iter().map(|partition| (topic.topic_id, partition)));
    let refused = partitions.filter(|(_, partition)| partition.error_code != ErrorCode::NONE);
    refused.map(|(topic_id, it)| TopicIdPartition { topic_id, partition: it.partition_index }).collect()
}
