//! What the replicas of all partitions hold, as seen from outside: from the writes nodes emit, the syncs their disks
//! answer, what they observe, and, when a log was loaded, from the files themselves.
//!
//! Nothing here believes what a node says about its records; what it says about marks and leadership is what is
//! checked.

mod log;
mod timeline;
mod truth;
mod voters;

use std::collections::VecDeque;

use klamm_core::config::FlushPolicy;
use klamm_core::disk::{DirIndex, DiskOp, DiskStep, LogOp, Owner, Path};
use klamm_core::sorted::SortedMap;
use klamm_core::types::{
    BrokerId, LeaderEpoch, METADATA_PARTITION, METADATA_TOPIC, Offset, TopicIdPartition, TopicPartition,
};
use klamm_wire::Uuid;

pub(crate) use log::{Cause, Entry, ReplicaLog};
pub(crate) use timeline::Timeline;
pub(crate) use truth::{Difference, Terms, Truth};
pub(crate) use voters::{VoterKey, VoterKeys, majority};

use voters::{Electorate, Note};

use crate::ledger::Ledger;
use crate::network::{NodeId, Standing};

/// Index of a partition that some node has a log of.
pub(crate) type LogId = usize;

/// Everything that is replicated.
#[derive(Clone, Debug, Default)]
pub(crate) struct Replicas {
    partitions: Vec<Truth>,
    ids: SortedMap<TopicIdPartition, LogId>,
    /// What each node means by a name now.
    names: Vec<SortedMap<TopicPartition, LogId>>,
    /// The voters of the metadata quorum, until its log is there.
    electorate: Electorate,
}

impl Replicas {
    /// The replica of the metadata log on each node, and who votes at first.
    pub(crate) fn set_voters(&mut self, replicas: Vec<(BrokerId, Uuid)>, initial: VoterKeys) {
        self.electorate = Electorate::new(replicas, initial);
    }

    /// A node has another disk: its replica is another one.
    pub(crate) fn replace(&mut self, node: NodeId, directory: Uuid) {
        self.electorate.replace(node, directory);
        if let Some(electorate) = self.metadata_mut().and_then(|truth| truth.electorate.as_mut()) {
            electorate.replace(node, directory);
        }
    }

    fn metadata(&self) -> Option<&Truth> {
        self.identified(METADATA_PARTITION).map(|index| &self.partitions[index])
    }

    fn metadata_mut(&mut self) -> Option<&mut Truth> {
        self.identified(METADATA_PARTITION).map(|index| &mut self.partitions[index])
    }

    /// Who votes in the metadata quorum, as far as is committed.
    pub(crate) fn committed_voters(&self) -> &VoterKeys {
        let electorate = self.metadata().and_then(|truth| truth.electorate.as_ref());
        electorate.unwrap_or(&self.electorate).committed()
    }

    /// Whether a record that says who votes is committed.
    pub(crate) fn are_voters_recorded(&self) -> bool {
        let electorate = self.metadata().and_then(|truth| truth.electorate.as_ref());
        electorate.is_some_and(|electorate| electorate.changes() > 0)
    }

    /// Every set of voters that may count: the committed one, and those that stand in a log and are not committed.
    pub(crate) fn voters_at_stake(&self) -> Vec<VoterKeys> {
        let mut sets = vec![self.committed_voters().clone()];
        if let Some(truth) = self.metadata() {
            let open = truth.logs().flat_map(|(_, log)| log.voters.iter());
            let open = open.filter(|(offset, _)| *offset >= truth.committed_end);
            sets.extend(open.map(|(_, voters)| voters.clone()));
        }
        sets.sort();
        sets.dedup();
        sets
    }

    /// A set of voters of which these nodes hold no majority, if there is one that may count.
    pub(crate) fn voters_without(&self, mut is_there: impl FnMut(NodeId) -> bool) -> Option<VoterKeys> {
        let electorate =
            self.metadata().and_then(|truth| truth.electorate.as_ref()).unwrap_or(&self.electorate);
        let mut sets = self.voters_at_stake().into_iter();
        sets.find(|voters| electorate.count(voters, &mut is_there) < majority(voters))
    }

    /// All partitions.
    pub(crate) fn partitions(&self) -> &[Truth] {
        &self.partitions
    }

    pub(crate) fn partition(&mut self, index: LogId) -> &mut Truth {
        &mut self.partitions[index]
    }

    /// The partition that a node calls so.
    pub(crate) fn named(&self, node: NodeId, name: &TopicPartition) -> Option<LogId> {
        self.names.get(node)?.get(name).copied()
    }

    /// The id of a partition, by its place.
    pub(crate) fn id_of(&self, index: LogId) -> Option<TopicIdPartition> {
        self.ids.iter().find(|(_, known)| **known == index).map(|(id, _)| *id)
    }

    /// The first offset behind the batch that begins at `base`, on any replica.
    pub(crate) fn end_of_batch(&self, name: &TopicPartition, base: Offset) -> Option<Offset> {
        let named = self.partitions.iter().filter(|truth| truth.name == *name);
        let mut logs = named.flat_map(Truth::logs);
        logs.find_map(|(_, log)| log.entries_from(base).next().filter(|entry| entry.base == base))
            .map(|entry| entry.end)
    }

    /// A node's replica of the partition that it calls so.
    pub(crate) fn log_named(&self, node: NodeId, name: &TopicPartition) -> Option<&ReplicaLog> {
        self.partitions[self.named(node, name)?].log(node)
    }

    /// How a node stands that may lead partitions of a topic: the worst of what it takes itself to lead.
    pub(crate) fn standing(&self, node: NodeId, topic: &str) -> Standing {
        let of_topic = self.partitions.iter().filter(|truth| &*truth.name.topic == topic);
        of_topic
            .filter_map(|truth| Some((truth, truth.log(node)?.leads?)))
            .map(|(truth, epoch)| truth.standing(epoch))
            .max()
            .unwrap_or_default()
    }

    /// The same for the partitions of the workload.
    pub(crate) fn standing_of_workload(&self, node: NodeId) -> Standing {
        let of_workload = self.partitions.iter().filter(|truth| truth.workload.is_some());
        of_workload
            .filter_map(|truth| Some((truth, truth.log(node)?.leads?)))
            .map(|(truth, epoch)| truth.standing(epoch))
            .max()
            .unwrap_or_default()
    }

    /// The partition of that id.
    pub(crate) fn identified(&self, id: TopicIdPartition) -> Option<LogId> {
        self.ids.get(&id).copied()
    }

    /// The partition of an operation; noted when it is seen first.
    fn find(&mut self, node: NodeId, id: TopicIdPartition, op: &DiskOp, ledger: &Ledger) -> Option<LogId> {
        let known = self.ids.get(&id).copied();
        if known.is_some_and(|index| self.partitions[index].log(node).is_some()) {
            return known;
        }
        let name = op.steps.iter().find_map(|step| name_in(path_of(step)?))?;
        let index = known.unwrap_or_else(|| {
            let workload = ledger.find_partition(&name);
            let truth = if id == METADATA_PARTITION {
                // Always synced, and held by a majority of the voters.
                let terms = Terms { policy: FlushPolicy::Synced, min_isr: 1, replicas: 1 };
                Truth::new(name.clone(), None, terms).decided_by(self.electorate.clone())
            } else {
                Truth::new(name.clone(), workload, ledger.terms(workload))
            };
            self.partitions.push(truth);
            self.ids.insert(id, self.partitions.len() - 1);
            self.partitions.len() - 1
        });
        self.partitions[index].log_mut(node);
        if self.names.len() <= node {
            self.names.resize(node + 1, SortedMap::new());
        }
        self.names[node].insert(name, index);
        Some(index)
    }

    /// A node wants something done on its disk. Returns what is wrong with it.
    pub(crate) fn on_submitted(&mut self, node: NodeId, op: &DiskOp, ledger: &Ledger) -> Option<String> {
        let Owner::Log(id, purpose) = &op.owner else { return None };
        let index = self.find(node, *id, op, ledger)?;
        let log = self.partitions[index].log_mut(node);
        (log.opened, log.dir) = (true, op.dir());
        match purpose {
            LogOp::Append { .. } => {
                let written = op.steps.iter().filter_map(|step| match step {
                    DiskStep::Write { data, .. } => Entry::parse_parts(data),
                    _ => None,
                });
                let log = self.partitions[index].log_mut(node);
                written.for_each(|entry| log.push(entry));
                if *id == METADATA_PARTITION {
                    let written = op.steps.iter().filter_map(|step| match step {
                        DiskStep::Write { data, .. } => Some(data.concat()),
                        _ => None,
                    });
                    let mut notes = written.flat_map(|batch| voters::notes(&batch));
                    return notes.find_map(|note| self.partitions[index].note(node, note));
                }
            }
            LogOp::Truncate { end } => self.partitions[index].log_mut(node).begin_anew(*end),
            LogOp::Replace { end, .. } => {
                self.partitions[index].log_mut(node).compact(*end);
                self.partitions[index].on_compacted(*end);
            }
            LogOp::Delete => {
                self.partitions[index].forget(node);
                self.names[node].retain(|_, named| *named != index);
            }
            _ => {}
        }
        None
    }

    /// A node's disk has done something.
    pub(crate) fn on_done(&mut self, node: NodeId, op: &DiskOp) {
        let Owner::Log(id, purpose) = &op.owner else { return };
        let Some(truth) = self.ids.get(id).map(|index| &mut self.partitions[*index]) else { return };
        if truth.log(node).is_none() {
            return;
        }
        let log = truth.log_mut(node);
        match purpose {
            LogOp::Append { end } => log.written_end = log.written_end.max((*end).min(log.end)),
            LogOp::Sync { end } => {
                log.synced_end = log.synced_end.max((*end).min(log.end));
                log.synced_despite_corruption =
                    log.synced_despite_corruption.map(|it| it.max(log.synced_end));
            }
            LogOp::Close => log.synced_end = log.end,
            LogOp::Replace { .. } => log.is_replaced = false,
            _ => {}
        }
    }

    /// A log was loaded; `segments` is what is on the disk.
    pub(crate) fn on_loaded<'a>(
        &mut self,
        node: NodeId,
        name: &TopicPartition,
        (start, end): (Offset, Offset),
        segments: impl Iterator<Item = &'a [u8]>,
    ) {
        let Some(index) = self.named(node, name) else { return };
        let is_metadata = &*name.topic == METADATA_TOPIC;
        let (mut entries, mut changes) = (VecDeque::new(), Vec::new());
        for mut bytes in segments {
            while let Some((entry, length)) = Entry::parse(bytes) {
                if length > bytes.len() || entry.base >= end {
                    break;
                }
                if entry.end > start {
                    entries.push_back(entry);
                    let notes = if is_metadata { voters::notes(&bytes[..length]) } else { Vec::new() };
                    changes.extend(notes.into_iter().filter_map(|note| match note {
                        Note::Voters(offset, voters) => Some((offset, voters)),
                        Note::Led { .. } => None,
                    }));
                }
                bytes = &bytes[length..];
            }
        }
        let log = self.partitions[index].log_mut(node);
        log.load(start, end, entries);
        log.voters = changes;
    }

    /// A log's end was cut.
    pub(crate) fn on_truncated(&mut self, node: NodeId, name: &TopicPartition, end: Offset) {
        if let Some(index) = self.named(node, name) {
            self.partitions[index].log_mut(node).truncate(end);
        }
    }

    /// A pass of compaction is over that has taken records out.
    pub(crate) fn on_compaction_ended(&mut self, node: NodeId, name: &TopicPartition, end: Offset) {
        if let Some(index) = self.named(node, name) {
            self.partitions[index].log_mut(node).superseded_end = end;
        }
    }

    /// The first readable offset of a log has moved.
    pub(crate) fn on_start_moved(&mut self, node: NodeId, name: &TopicPartition, start: Offset) {
        if let Some(index) = self.named(node, name) {
            self.partitions[index].log_mut(node).forget_before(start);
        }
    }

    /// The controller has called an election unclean.
    pub(crate) fn on_unclean(&mut self, name: &TopicPartition, epoch: LeaderEpoch, node: NodeId) {
        for truth in self.partitions.iter_mut().filter(|truth| truth.name == *name) {
            truth.call_unclean(epoch, node);
        }
    }

    /// What a replica lacks of what the leader of an epoch has committed, unless that one has successors.
    pub(crate) fn lacks(
        &mut self,
        name: &TopicPartition,
        epoch: LeaderEpoch,
        node: NodeId,
    ) -> Option<Difference> {
        let mut truths = self.partitions.iter_mut().filter(|truth| truth.name == *name);
        truths.find_map(|truth| {
            let leads = truth.leader().is_some_and(|(newest, ..)| newest == epoch);
            let is_known = truth.log(node).is_some_and(|log| log.opened && !log.in_doubt);
            (leads && is_known && !truth.was_given_up(epoch)).then(|| truth.missing(node)).flatten()
        })
    }

    /// A replica that does not hold what was committed, or a leader that has not committed what it holds, if there is
    /// one among the partitions that are `awaited`. The metadata log is written to all the time.
    pub(crate) fn lagging(&mut self, awaited: impl Fn(&TopicPartition) -> bool) -> Option<String> {
        self.partitions.iter_mut().filter(|truth| awaited(&truth.name)).find_map(|truth| {
            let leader = truth.leader().and_then(|(_, node, _)| truth.log(node));
            let waits = leader.filter(|log| log.leads.is_some() && log.end > truth.committed_end);
            if let (Some(log), false) = (waits, &*truth.name.topic == METADATA_TOPIC) {
                let (end, committed_end) = (log.end, truth.committed_end);
                return Some(format!(
                    "{}: the log ends at {end}, but only offsets below {committed_end} are committed",
                    truth.name
                ));
            }
            let nodes: Vec<NodeId> =
                truth.logs().filter(|(_, log)| log.opened).map(|(node, _)| node).collect();
            let missing = nodes.into_iter().find_map(|node| truth.missing(node));
            missing.map(|missing| format!("{}: {}", truth.name, missing.sentence))
        })
    }

    /// A node has set a log aside that belongs to no partition any more.
    pub(crate) fn on_stray(&mut self, node: NodeId, name: &TopicPartition) {
        if let Some(index) = self.named(node, name) {
            self.partitions[index].forget(node);
            self.names[node].remove(name);
        }
    }

    /// A node takes somebody for the leader of the metadata quorum.
    pub(crate) fn on_quorum_leader(&mut self, node: NodeId, epoch: LeaderEpoch, is_led_here: bool) {
        let has_log = self.metadata().is_some_and(|truth| truth.log(node).is_some());
        if let Some(truth) = self.metadata_mut().filter(|_| has_log && !is_led_here) {
            let log = truth.log_mut(node);
            (log.leads, log.epoch) = (None, epoch);
        }
    }

    /// A process ends in no good order: what counted as held there is not known to be, for those who hear of it.
    pub(crate) fn on_fallen(&mut self, node: NodeId) {
        self.partitions.iter_mut().for_each(|truth| truth.fall(node));
    }

    /// A node goes on without one of its log directories: it leads nothing that lies there, and holds it still, as a
    /// process that has ended does.
    pub(crate) fn on_directory_failed(&mut self, node: NodeId, dir: DirIndex) {
        for truth in &mut self.partitions {
            if truth.log(node).is_some_and(|log| log.dir == dir) {
                truth.fall(node);
                let log = truth.log_mut(node);
                (log.leads, log.opened) = (None, false);
            }
        }
    }

    /// The controller has elected the last known leader.
    pub(crate) fn on_last_known(&mut self, name: &TopicPartition, epoch: LeaderEpoch, node: NodeId) {
        for truth in self.partitions.iter_mut().filter(|truth| truth.name == *name) {
            truth.call_last_known(epoch, node);
        }
    }

    /// A process is gone: it leads nothing, and the next one has yet to hear what is committed.
    pub(crate) fn on_process_gone(&mut self, node: NodeId) {
        self.logs_of(node)
            .for_each(|log| (log.leads, log.opened, log.high_watermark) = (None, false, log.start));
    }

    /// The power went.
    pub(crate) fn on_power_lost(&mut self, node: NodeId) {
        self.logs_of(node).for_each(ReplicaLog::lose_power);
    }

    /// A node has another disk, or an older one.
    pub(crate) fn on_disk_lost(&mut self, node: NodeId) {
        self.logs_of(node).for_each(ReplicaLog::lose_disk);
    }

    /// Something in the files of a node's log is damaged. The disk says of what lies below `vouched` that it was synced.
    pub(crate) fn on_damaged(&mut self, node: NodeId, name: &TopicPartition, vouched: Offset) {
        if let Some(index) = self.named(node, name) {
            let truth = &mut self.partitions[index];
            let committed_end = truth.committed_end;
            // What was lost before may be replicated back since it was looked at last.
            let _difference = truth.compare(node, committed_end);
            truth.log_mut(node).damage(vouched, committed_end);
        }
    }

    /// A batch of a node's log is corrupt, and intact elsewhere. That excuses no loss.
    pub(crate) fn on_corrupted(&mut self, node: NodeId, name: &TopicPartition) {
        if let Some(index) = self.named(node, name) {
            let log = self.partitions[index].log_mut(node);
            log.synced_despite_corruption = log.synced_despite_corruption.max(Some(log.end));
        }
    }

    fn logs_of(&mut self, node: NodeId) -> impl Iterator<Item = &mut ReplicaLog> {
        let logs = self.partitions.iter_mut().flat_map(Truth::logs_mut);
        logs.filter(move |(other, _)| *other == node).map(|(_, log)| log)
    }
}

fn path_of(step: &DiskStep) -> Option<&Path> {
    match step {
        DiskStep::Write { path, .. } | DiskStep::CreateDir { path } | DiskStep::List { path } => Some(path),
        _ => None,
    }
}

/// The partition whose directory a path lies in, or is.
fn name_in(path: &Path) -> Option<TopicPartition> {
    let directory = path.name.split('/').next()?;
    let (topic, partition) = directory.rsplit_once('-')?;
    Some(TopicPartition { topic: topic.into(), partition: partition.parse().ok()? })
}
