//! The metadata log from which a recovered cluster starts: one snapshot, far ahead of everything that the old quorum wrote.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::Uuid;
use klamm_wire::metadata_records::{
    AbortTransactionRecord, MetadataRecord, PartitionRecord, UserScramCredentialRecord,
};
use sha2::{Digest as _, Sha256};

use super::assess::by_id;
use super::{
    Assessment, Coverage, NodeState, PartitionReport, RecordedVoter, RecoveryError, Sources, assess,
};
use crate::image::{ELIGIBLE_LEADER_REPLICAS, LeaderRecovery, NO_LEADER, UNASSIGNED_DIRECTORY};
use crate::quorum::SnapshotId;
use crate::quorum::offline::{is_usable_epoch, log_files};
use crate::sorted::SortedMap;
use crate::types::{BrokerId, LeaderEpoch, Offset};

/// The lost nodes may have used epochs that no survivor has seen, and clients may remember them. Recovery skips this many.
const EPOCH_GAP: LeaderEpoch = 10_000;
/// The same for offsets of the metadata log, which are also the broker epochs, and for producer ids.
const ID_GAP: i64 = 1_000_000_000;

/// A recovery, decided but not yet written.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Plan<'a> {
    /// What the nodes hold.
    pub assessment: Assessment<'a>,
    /// The voters after recovery.
    pub voters: Vec<BrokerId>,
    /// The same with their directories and listeners, if the quorum is dynamic.
    pub recorded_voters: Option<Vec<RecordedVoter>>,
    /// The offset at which the new metadata log starts.
    pub offset: Offset,
    /// The epoch of its snapshot.
    pub epoch: LeaderEpoch,
    records: Vec<MetadataRecord>,
}

impl<'a> Plan<'a> {
    /// Decides the recovery of these nodes. Their order does not matter.
    ///
    /// # Errors
    /// As [`assess()`], or the nodes cannot form a quorum.
    pub fn new(sources: Sources<'a>) -> Result<Self, RecoveryError> {
        let assessment = assess(sources)?;
        let nodes = by_id(sources.nodes)?;
        let (voters, recorded_voters) = new_voters(&assessment, &nodes)?;
        let records = new_records(&assessment, &nodes);
        // Two different plans must not give their snapshots the same id: the quorum would take them for the same history.
        let fingerprint = fingerprint(&records, recorded_voters.as_deref());
        let epoch = sources.copies().map(|(_, copy)| copy.highest_epoch()).max().unwrap_or(0)
            + EPOCH_GAP
            + fingerprint;
        let ends = sources.copies().map(|(_, copy)| copy.end());
        let end = ends.chain(nodes.values().map(|node| node.broker_epoch)).max().unwrap_or(0);
        if !is_usable_epoch(epoch) || end > Offset::MAX / 2 {
            return Err(RecoveryError::OutOfRange);
        }
        let offset = end + ID_GAP + Offset::from(fingerprint);
        Ok(Self { assessment, voters, recorded_voters, offset, epoch, records })
    }

    /// Adds a SCRAM user, or replaces its password. The id of the snapshot stays, because the salt differs on every machine.
    pub fn set_user(&mut self, user: UserScramCredentialRecord) {
        self.records.retain(|record| {
            !matches!(record, MetadataRecord::UserScramCredential(old) if old.name == user.name && old.mechanism == user.mechanism)
        });
        self.records.push(user.into());
    }

    /// The names and contents of the files in the new metadata log directory of a node.
    pub fn files(&self, node: &NodeState) -> Vec<(String, Vec<Bytes>)> {
        let id = SnapshotId { end: self.offset, epoch: self.epoch };
        log_files(id, &self.records, self.recorded_voters.as_deref(), &node.static_voters)
    }
}

/// Static voters stay as configured. In a dynamic quorum, the given controllers become the voters.
fn new_voters(
    assessment: &Assessment<'_>,
    nodes: &SortedMap<BrokerId, &NodeState>,
) -> Result<(Vec<BrokerId>, Option<Vec<RecordedVoter>>), RecoveryError> {
    let controllers: Vec<&NodeState> = nodes.values().copied().filter(|node| node.is_controller).collect();
    if controllers.is_empty() {
        return Err(RecoveryError::NoController);
    }
    let recorded = assessment.metadata.recorded_voters();
    let configured = controllers.iter().find(|node| !node.static_voters.is_empty());
    if let Some(first) = configured.filter(|_| recorded.is_none()) {
        // A broker may find a static quorum through bootstrap servers.
        let differs = |node: &&&NodeState| {
            node.static_voters != first.static_voters
                && (node.is_controller || !node.static_voters.is_empty())
        };
        if let Some(other) = nodes.values().find(differs) {
            return Err(RecoveryError::DifferentVoters(first.id, other.id));
        }
        let voters = first.static_voters.clone();
        let missing: Vec<BrokerId> = voters.iter().copied().filter(|id| !nodes.contains_key(id)).collect();
        return if missing.len() * 2 < voters.len() {
            Ok((voters, None))
        } else {
            Err(RecoveryError::NoMajority(missing))
        };
    }
    let voter = |node: &&NodeState| {
        let before =
            recorded.iter().flatten().find(|voter| voter.id == node.id).map(|voter| &voter.listeners);
        let listeners = [&node.controller_listeners].into_iter().chain(before).find(|it| !it.is_empty());
        Ok(RecordedVoter {
            id: node.id,
            directory_id: node.directory_ids.first().copied().unwrap_or(Uuid::ZERO),
            listeners: listeners.ok_or(RecoveryError::NoListener(node.id))?.clone(),
        })
    };
    let voters = controllers.iter().map(voter).collect::<Result<Vec<_>, _>>()?;
    Ok((voters.iter().map(|voter| voter.id).collect(), Some(voters)))
}

/// The newest metadata as after a shutdown of every broker, with the best replicas eligible to lead.
fn new_records(assessment: &Assessment<'_>, nodes: &SortedMap<BrokerId, &NodeState>) -> Vec<MetadataRecord> {
    let mut image = assessment.metadata.image().clone();
    if image.has_open_transaction() {
        image.apply(image.offset, &AbortTransactionRecord::default().into());
    }
    image.next_producer_id = image.next_producer_id.saturating_add(ID_GAP);
    for broker in image.brokers.values_mut() {
        (broker.fenced, broker.in_controlled_shutdown) = (true, false);
        // Its replicas were measured, so the controller can trust the directories as they are.
        if let Some(node) = nodes.get(&broker.id).filter(|node| node.broker_epoch >= 0) {
            (broker.epoch, broker.claimed_epoch) = (node.broker_epoch, -1);
        }
    }
    let has_elr = image.feature(ELIGIBLE_LEADER_REPLICAS) > 0;
    let mut records = image.to_records();
    // Both are ordered by topic name and partition.
    let mut reports = assessment.partitions.iter();
    for record in &mut records {
        if let MetadataRecord::Partition(partition) = record {
            let report = reports.next().expect("every partition was assessed");
            assert_eq!(report.name.partition, partition.partition_id, "partitions are assessed in order");
            recover_partition(partition, report, has_elr);
        }
    }
    records
}

fn recover_partition(partition: &mut PartitionRecord, report: &PartitionReport, has_elr: bool) {
    let mut best: Vec<BrokerId> =
        partition.replicas.iter().copied().filter(|id| report.best.contains(id)).collect();
    // A reassignment that the metadata lacks has moved the newest log. The broker would delete it if it were not a replica.
    if let Some(id) = report.best.first().filter(|_| best.is_empty()) {
        partition.replicas.push(*id);
        best.push(*id);
    }
    partition.directories.resize(partition.replicas.len(), UNASSIGNED_DIRECTORY);
    for (id, directory) in partition.replicas.iter().zip(&mut partition.directories) {
        if let Some((_, found)) = report.directories.iter().find(|(node, _)| node == id) {
            *directory = *found;
        }
    }
    let eligible =
        if report.coverage == Coverage::NotExamined { report.not_examined.clone() } else { best.clone() };
    if has_elr {
        partition.isr.clear();
        partition.eligible_leader_replicas = Some(eligible).filter(|ids| !ids.is_empty());
        // It is elected if every eligible replica turns out to have lost records.
        partition.last_known_elr = best.first().map(|id| [*id].into());
    } else if !eligible.is_empty() {
        partition.isr = eligible;
    }
    partition.leader = NO_LEADER;
    partition.leader_recovery_state = LeaderRecovery::Recovered as i8;
    partition.leader_epoch = partition.leader_epoch.max(report.highest_epoch).saturating_add(EPOCH_GAP);
    partition.partition_epoch = partition.partition_epoch.saturating_add(EPOCH_GAP);
}

/// A number below [`EPOCH_GAP`] that depends on the whole content of the snapshot.
fn fingerprint(records: &[MetadataRecord], voters: Option<&[RecordedVoter]>) -> LeaderEpoch {
    let mut hash = Sha256::new();
    let (_, snapshot) = log_files(SnapshotId { end: 0, epoch: 0 }, records, voters, &[]).swap_remove(0);
    snapshot.iter().for_each(|batch| hash.update(batch));
    let digest = hash.finalize();
    LeaderEpoch::from_be_bytes([0, digest[0], digest[1], digest[2]]) % EPOCH_GAP
}
