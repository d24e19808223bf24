//! The files of the metadata log, read and written while no node runs.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{BatchHeader, BatchView, ControlRecord};
use klamm_wire::metadata_records::MetadataRecord;
use klamm_wire::{ClusterId, Str, Uuid};

use super::snapshot::{self, SnapshotId};
use super::store::{EPOCH_MAX, ElectionState, QUORUM_STATE, StateVersion, StoredState};
use super::voters::{Endpoint, Membership, VoterNode, VoterSet};
use crate::edge::Address;
use crate::image::MetadataImage;
use crate::log::checkpoint;
use crate::types::{BrokerId, LeaderEpoch, METADATA_TOPIC_ID, Offset};

/// A voter of a dynamic quorum (`kraft.version=1`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedVoter {
    /// `node.id`.
    pub id: BrokerId,
    /// The id of its metadata directory.
    pub directory_id: Uuid,
    /// Its controller listeners, by name.
    pub listeners: Vec<(Str, Address)>,
}

/// One node's copy of the metadata log, replayed to its end: the snapshot first, then the batches in order.
///
/// The end may be uncommitted. A newly elected leader would commit it, too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataCopy {
    image: MetadataImage,
    membership: Membership,
    end: Offset,
    epoch: LeaderEpoch,
    timestamp_ms: Option<i64>,
    stored: Option<StoredState>,
    /// Why the copy holds less than it once did.
    pub damage: Option<String>,
}

impl MetadataCopy {
    /// The file that holds the node's epoch and vote.
    pub const QUORUM_STATE: &str = QUORUM_STATE;

    /// An empty log.
    pub fn new(cluster_id: ClusterId) -> Self {
        let membership = Membership { version: StateVersion::Static, voters: VoterSet::default() };
        Self {
            image: MetadataImage::new(cluster_id),
            membership,
            end: 0,
            epoch: 0,
            timestamp_ms: None,
            stored: None,
            damage: None,
        }
    }

    /// Whether this is the file name of a snapshot. Such names sort from oldest to newest.
    pub fn is_snapshot(name: &str) -> bool {
        SnapshotId::of_file_name(name).is_some()
    }

    /// Starts from a snapshot.
    ///
    /// # Errors
    /// Why the file cannot be used. Nothing has changed, and an older snapshot may work.
    pub fn load_snapshot(&mut self, name: &str, content: Bytes) -> Result<(), String> {
        let id = SnapshotId::of_file_name(name).filter(|id| id.epoch <= EPOCH_MAX);
        let id = id.ok_or("its name is not valid")?;
        let content = snapshot::decode(content)?;
        self.image = MetadataImage::from_snapshot(self.image.cluster_id.clone(), id.end, &content.records);
        content.control.iter().for_each(|record| self.apply_control(record));
        (self.end, self.epoch) = (id.end, id.epoch);
        Ok(())
    }

    /// Reads `quorum-state`. A damaged file is ignored: recovery replaces it.
    pub fn load_quorum_state(&mut self, content: &[u8]) {
        self.stored = StoredState::parse(content).ok().filter(|stored| stored.election.epoch <= EPOCH_MAX);
    }

    /// Whether the next batch of the log has to be appended, or is covered by the snapshot.
    ///
    /// # Errors
    /// The batch does not continue this history. The copy ends here.
    pub fn needs(&self, header: &BatchHeader) -> Result<bool, String> {
        let (base, epoch) = (header.base_offset, header.partition_leader_epoch);
        let last = base
            .checked_add(header.last_offset_delta.into())
            .filter(|last| (base..Offset::MAX).contains(last));
        match last {
            Some(last) if last < self.end.saturating_sub(1) => Ok(false),
            Some(last) if last < self.end && epoch == self.epoch => Ok(false),
            Some(last)
                if last >= self.end && base <= self.end && (self.epoch..=EPOCH_MAX).contains(&epoch) =>
            {
                Ok(true)
            }
            _ => Err(format!("the batch at offset {base} does not follow offset {}", self.end - 1)),
        }
    }

    /// Applies a batch that [`needs`](Self::needs) has asked for.
    ///
    /// # Errors
    /// The batch is damaged. Nothing has changed, and the copy ends here.
    pub fn append(&mut self, bytes: &Bytes) -> Result<(), String> {
        let end = self.end;
        let damaged =
            |error: &dyn core::fmt::Display| format!("the batch at offset {end} is damaged: {error}");
        let batch = BatchView::parse_first(bytes).map_err(|error| damaged(&error))?;
        batch.verify_crc().map_err(|error| damaged(&error))?;
        if !self.needs(&batch.header())? {
            return Ok(());
        }
        let records = batch.records_decompressed(usize::MAX).map_err(|error| damaged(&error))?;
        let records: Vec<_> = records.collect::<Result<_, _>>().map_err(|error| damaged(&error))?;
        for record in records {
            let offset = batch.base_offset().saturating_add(record.offset_delta.into());
            let is_new = offset >= end && offset > self.image.offset && offset <= batch.last_offset();
            let Some(value) = record.value.filter(|_| is_new) else { continue };
            // As in a running node, record types that this version does not know are skipped.
            if !batch.is_control() {
                MetadataRecord::decode_framed(&value)
                    .iter()
                    .for_each(|record| self.image.apply(offset, record));
            } else if let Some(Ok(Some(control))) = record.key.map(|key| ControlRecord::decode(&key, &value))
            {
                self.apply_control(&control);
            }
        }
        (self.end, self.epoch) = (batch.last_offset() + 1, batch.partition_leader_epoch());
        self.timestamp_ms = Some(batch.max_timestamp());
        Ok(())
    }

    fn apply_control(&mut self, record: &ControlRecord) {
        if let Some(membership) = self.membership.after(record) {
            self.membership = membership;
        }
    }

    /// The metadata at the end of the copy.
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The log end offset.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// The epoch of the last record.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// When the last batch was written, in milliseconds since 1970; `None` if the copy ends with its snapshot.
    pub fn timestamp_ms(&self) -> Option<i64> {
        self.timestamp_ms
    }

    /// The highest epoch that the node has seen, in the log or in an election.
    pub fn highest_epoch(&self) -> LeaderEpoch {
        self.stored.as_ref().map_or(0, |stored| stored.election.epoch).max(self.epoch)
    }

    /// The static voters that the node last ran with; empty for a dynamic quorum.
    pub fn static_voters(&self) -> &[BrokerId] {
        self.stored.as_ref().map_or(&[], |stored| &stored.voters)
    }

    /// The voters of a dynamic quorum; `None` for a static one.
    pub fn recorded_voters(&self) -> Option<Vec<RecordedVoter>> {
        let voter = |(id, node): (&BrokerId, &VoterNode)| RecordedVoter {
            id: *id,
            directory_id: node.directory,
            listeners: node.endpoints.iter().map(|it| (it.name.clone(), it.address.clone())).collect(),
        };
        (self.membership.version == StateVersion::Dynamic)
            .then(|| self.membership.voters.0.iter().map(voter).collect())
    }
}

/// The files of a metadata log that consists of one snapshot, as after a follower has installed it.
///
/// `recorded` are the voters of a dynamic quorum. Without them, `static_voters` are those in the node's configuration.
pub(crate) fn log_files(
    id: SnapshotId,
    records: &[MetadataRecord],
    recorded: Option<&[RecordedVoter]>,
    static_voters: &[BrokerId],
) -> Vec<(String, Vec<Bytes>)> {
    let node = |voter: &RecordedVoter| {
        let endpoints = voter.listeners.iter().cloned().map(|(name, address)| Endpoint { name, address });
        let (directory, endpoints) = (voter.directory_id, endpoints.collect());
        (voter.id, VoterNode { directory, endpoints, kraft_versions: (0, 1) })
    };
    let version = if recorded.is_some() { StateVersion::Dynamic } else { StateVersion::Static };
    let membership =
        Membership { version, voters: VoterSet(recorded.into_iter().flatten().map(node).collect()) };
    let mut voters = static_voters.to_vec();
    voters.sort_unstable();
    let election = ElectionState { epoch: id.epoch, leader: None, voted: None };
    vec![
        (id.file_name(), snapshot::encode(id, 0, &membership.to_records(), records)),
        (format!("{:020}.log", id.end), Vec::new()),
        ("leader-epoch-checkpoint".into(), vec![checkpoint::encode_epochs(&[])]),
        ("partition.metadata".into(), vec![checkpoint::encode_partition_metadata(METADATA_TOPIC_ID)]),
        (QUORUM_STATE.into(), vec![StoredState { version, election, voters }.encode()]),
    ]
}

/// Whether the quorum accepts this epoch and can still count up from it.
pub(crate) fn is_usable_epoch(epoch: LeaderEpoch) -> bool {
    epoch < EPOCH_MAX / 2
}
