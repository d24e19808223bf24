//! What a set of stopped nodes holds of a cluster: the newest metadata, and the best replicas of each partition.

use alloc::vec::Vec;

use klamm_wire::{ClusterId, Uuid};

use super::{MetadataCopy, NodeState, RecoveryError, Replica};
use crate::image::{PartitionState, is_reserved_directory};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition, TopicPartition};

/// What recovery may use.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Sources<'a> {
    /// The nodes as they are now. A node whose disks are lost has no replicas and no metadata.
    pub nodes: &'a [NodeState],
    /// Nodes as they were at a backup. Only their metadata is used.
    pub backups: &'a [NodeState],
    /// Use this node's metadata, even if another copy is newer.
    pub metadata_of: Option<BrokerId>,
}

impl<'a> Sources<'a> {
    /// Only these nodes.
    pub fn new(nodes: &'a [NodeState]) -> Self {
        Self { nodes, ..Self::default() }
    }

    pub(super) fn copies(self) -> impl Iterator<Item = (BrokerId, &'a MetadataCopy)> + Clone {
        let all = self.nodes.iter().chain(self.backups);
        all.filter_map(|node| {
            Some((node.id, node.metadata.as_ref().filter(|copy| !copy.image().is_empty())?))
        })
    }
}

/// How much of a partition the nodes hold, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Coverage {
    /// An undamaged replica from the ISR or ELR: it has every committed record.
    Intact,
    /// Every replica of the ISR and ELR that may be intact is on a node that was not given.
    NotExamined,
    /// A replica from the ISR or ELR, but as it was at an earlier time.
    OlderCopy,
    /// Only replicas that were out of sync or are damaged.
    Incomplete,
    /// No replica.
    Lost,
}

impl Coverage {
    /// Its name in tables and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Intact => "intact",
            Self::NotExamined => "not-examined",
            Self::OlderCopy => "older-copy",
            Self::Incomplete => "incomplete",
            Self::Lost => "lost",
        }
    }
}

/// What the nodes hold of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionReport {
    /// Its name.
    pub name: TopicPartition,
    /// How much of it there is.
    pub coverage: Coverage,
    /// The given nodes that have its newest log.
    pub best: Vec<BrokerId>,
    /// The log end offset on those nodes.
    pub end: Option<Offset>,
    /// The members of its ISR and ELR that were not given.
    pub not_examined: Vec<BrokerId>,
    /// The directory of each replica that was found.
    pub(super) directories: Vec<(BrokerId, Uuid)>,
    /// The highest leader epoch in those replicas.
    pub(super) highest_epoch: LeaderEpoch,
}

/// What the nodes hold of their cluster.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Assessment<'a> {
    /// The cluster.
    pub cluster_id: ClusterId,
    /// The node whose metadata is used.
    pub source: BrokerId,
    /// That metadata.
    pub metadata: &'a MetadataCopy,
    /// The voters before recovery.
    pub voters: Vec<BrokerId>,
    /// Those of them whose metadata log is among the nodes, undamaged and on the disk that voted.
    pub surviving_voters: Vec<BrokerId>,
    /// Registered brokers and voters that were not given.
    pub missing_nodes: Vec<BrokerId>,
    /// Brokers that have registered again since their directories were copied.
    pub outdated_nodes: Vec<BrokerId>,
    /// Every partition in the metadata, ordered by name.
    pub partitions: Vec<PartitionReport>,
    /// Replicas with records whose partitions are not in the metadata: deleted, or created after it was written.
    pub unknown_replicas: Vec<(BrokerId, TopicPartition)>,
}

type Found<'a> = (&'a NodeState, &'a Replica);

/// Finds the newest metadata and the best replicas. The order of the nodes does not matter.
///
/// # Errors
/// The nodes do not belong together, or have no usable metadata.
pub fn assess(sources: Sources<'_>) -> Result<Assessment<'_>, RecoveryError> {
    let nodes = by_id(sources.nodes)?;
    check_cluster(sources)?;
    let (source, metadata) = newest_metadata(sources)?;
    let image = metadata.image();
    let mut found: SortedMap<TopicIdPartition, Vec<Found<'_>>> = SortedMap::new();
    let mut unknown_replicas = Vec::new();
    for node in nodes.values() {
        for replica in &node.replicas {
            let id = TopicIdPartition { topic_id: replica.topic_id, partition: replica.name.partition };
            let has_name =
                image.topic_by_id(id.topic_id).is_some_and(|topic| topic.name == replica.name.topic);
            if has_name && image.partition(id).is_some() {
                found.entry(id).or_default().push((*node, replica));
            } else if replica.last_epoch.is_some() {
                unknown_replicas.push((node.id, replica.name.clone()));
            }
        }
    }
    let is_outdated = |node: &&&NodeState| {
        let known = image.brokers.get(&node.id).filter(|_| !node.replicas.is_empty());
        known.is_some_and(|known| node.broker_epoch < known.epoch && node.broker_epoch != known.claimed_epoch)
    };
    let outdated_nodes: Vec<BrokerId> = nodes.values().filter(is_outdated).map(|node| node.id).collect();
    let mut partitions = Vec::new();
    for topic in image.topics() {
        for (index, state) in &topic.partitions {
            let name = TopicPartition { topic: topic.name.clone(), partition: *index };
            let replicas = found.get(&topic.partition(*index)).map_or(&[][..], Vec::as_slice);
            partitions.push(report(name, state, replicas, &nodes, &outdated_nodes));
        }
    }
    let recorded = metadata.recorded_voters();
    let configured = nodes.values().map(|node| &node.static_voters[..]);
    let voters: Vec<BrokerId> = match &recorded {
        Some(recorded) => recorded.iter().map(|voter| voter.id).collect(),
        None => [metadata.static_voters()]
            .into_iter()
            .chain(configured)
            .find(|ids| !ids.is_empty())
            .unwrap_or_default()
            .to_vec(),
    };
    let survives = |id: &BrokerId| {
        let Some(node) = nodes.get(id) else { return false };
        let voter = recorded.iter().flatten().find(|voter| voter.id == *id);
        node.metadata.as_ref().is_some_and(|copy| copy.damage.is_none() && !copy.image().is_empty())
            && voter.is_none_or(|voter| node.directory_ids.first() == Some(&voter.directory_id))
    };
    let known: SortedSet<BrokerId> = image.brokers.keys().chain(&voters).copied().collect();
    Ok(Assessment {
        cluster_id: image.cluster_id.clone(),
        source,
        metadata,
        surviving_voters: voters.iter().copied().filter(survives).collect(),
        missing_nodes: known.into_iter().filter(|id| !nodes.contains_key(id)).collect(),
        voters,
        outdated_nodes,
        partitions,
        unknown_replicas,
    })
}

pub(super) fn by_id(nodes: &[NodeState]) -> Result<SortedMap<BrokerId, &NodeState>, RecoveryError> {
    let mut by_id = SortedMap::new();
    for node in nodes {
        if by_id.insert(node.id, node).is_some() {
            return Err(RecoveryError::DuplicateNode(node.id));
        }
    }
    Ok(by_id)
}

fn check_cluster(sources: Sources<'_>) -> Result<(), RecoveryError> {
    let all = sources.nodes.iter().chain(sources.backups);
    let mut named = all.filter_map(|node| Some((node.id, node.cluster_id.clone()?)));
    let Some(first) = named.next() else { return Ok(()) };
    named
        .find(|(_, id)| *id != first.1)
        .map_or(Ok(()), |other| Err(RecoveryError::DifferentClusters(first, other)))
}

/// Copies are compared as in an election: by the epoch of the last record, then by length. A broker's copy counts like a voter's.
fn newest_metadata(sources: Sources<'_>) -> Result<(BrokerId, &MetadataCopy), RecoveryError> {
    let allowed = sources.copies().filter(|(id, _)| sources.metadata_of.is_none_or(|chosen| chosen == *id));
    let newest = allowed.max_by_key(|(id, copy)| (copy.epoch(), copy.end(), core::cmp::Reverse(*id)));
    let (source, newest) = newest.ok_or(RecoveryError::NoMetadata(sources.metadata_of))?;
    if sources.metadata_of.is_some() {
        return Ok((source, newest));
    }
    let replicas = sources.nodes.iter().flat_map(|node| &node.replicas);
    let on_disk: SortedSet<Uuid> = replicas.filter(|it| it.end > 0).map(|it| it.topic_id).collect();
    for (other, copy) in sources.copies() {
        let known: Vec<_> = copy.image().topics().filter(|topic| on_disk.contains(&topic.id)).collect();
        let lacking: Vec<_> =
            known.iter().filter(|topic| newest.image().topic_by_id(topic.id).is_none()).collect();
        // A deletion makes a log longer, and rarely concerns every topic.
        if let Some(topic) =
            lacking.first().filter(|_| newest.end() < copy.end() || lacking.len() == known.len())
        {
            return Err(RecoveryError::UnrelatedMetadata {
                newest: source,
                other,
                topic: topic.name.clone(),
            });
        }
    }
    Ok((source, newest))
}

fn report(
    name: TopicPartition,
    state: &PartitionState,
    found: &[Found<'_>],
    nodes: &SortedMap<BrokerId, &NodeState>,
    outdated: &[BrokerId],
) -> PartitionReport {
    let directory = |(node, replica): &Found<'_>| {
        node.directory_ids.get(replica.directory).copied().unwrap_or(Uuid::ZERO)
    };
    let is_in_place = |it: &Found<'_>| state.directory(it.0.id) == directory(it);
    // Of two copies on one node, the one in the directory that the controller knows is the replica.
    let is_leftover = |it: &Found<'_>| {
        !is_in_place(it) && found.iter().any(|other| other.0.id == it.0.id && is_in_place(other))
    };
    let found: Vec<Found<'_>> = found.iter().copied().filter(|it| !is_leftover(it)).collect();
    let was_in_sync =
        |(node, replica): &Found<'_>| state.is_in_sync_or_eligible(node.id) && replica.damage.is_none();
    let is_current = |it: &Found<'_>| {
        !outdated.contains(&it.0.id) && (is_in_place(it) || is_reserved_directory(state.directory(it.0.id)))
    };
    let not_examined: Vec<BrokerId> =
        state.isr.iter().chain(&state.elr).copied().filter(|id| !nodes.contains_key(id)).collect();
    let coverage = if found.iter().any(|it| was_in_sync(it) && is_current(it)) {
        Coverage::Intact
    } else if !not_examined.is_empty() {
        Coverage::NotExamined
    } else if found.iter().any(was_in_sync) {
        Coverage::OlderCopy
    } else if found.is_empty() {
        Coverage::Lost
    } else {
        Coverage::Incomplete
    };
    let usable =
        found.iter().copied().filter(|(_, replica)| coverage != Coverage::Intact || replica.damage.is_none());
    let best = newest_logs(&usable.collect::<Vec<_>>());
    let mut ids: Vec<BrokerId> = best.iter().map(|(node, _)| node.id).collect();
    ids.dedup();
    PartitionReport {
        name,
        coverage,
        best: ids,
        end: best.first().map(|(_, replica)| replica.end),
        not_examined,
        directories: best.iter().chain(&found).map(|it| (it.0.id, directory(it))).collect(),
        highest_epoch: found.iter().filter_map(|(_, replica)| replica.last_epoch).max().unwrap_or(0),
    }
}

/// The log whose last batch has the highest leader epoch, and of those the longest, holds every committed record that any of the others
/// holds. Damaged replicas lose a tie.
///
/// Source: KIP-966, unclean recovery.
fn newest_logs<'a>(found: &[Found<'a>]) -> Vec<Found<'a>> {
    let position = |(_, replica): &Found<'_>| (replica.last_epoch, replica.end);
    let written = found.iter().map(position).max();
    // A log without batches has no epoch. If it starts after the others end, all their records were deleted.
    let emptied = found.iter().map(position).filter(|(epoch, _)| epoch.is_none()).max();
    let newest = emptied.filter(|(_, start)| written.is_some_and(|(_, end)| *start > end)).or(written);
    let mut best: Vec<Found<'a>> = found.iter().copied().filter(|it| Some(position(it)) == newest).collect();
    if best.iter().any(|(_, replica)| replica.damage.is_none()) {
        best.retain(|(_, replica)| replica.damage.is_none());
    }
    best
}
