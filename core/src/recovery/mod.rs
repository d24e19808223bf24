//! The decisions of offline recovery: `klamm backup` and `klamm storage recover-quorum`.
//!
//! The caller reads the directories of stopped nodes into [`NodeState`]s. [`assess()`] says what they hold of the cluster, and
//! [`Plan`] turns that into a new metadata log. Both depend on their arguments only, so every machine that has the same node states
//! writes the same log. The reasons are in `docs/decisions/0015-recovery-writes-a-new-snapshot.md`.

mod assess;
pub mod files;
mod plan;
mod replica;

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use klamm_wire::{ClusterId, Str, Uuid};

pub use assess::{Assessment, Coverage, PartitionReport, Sources, assess};
pub use plan::Plan;
pub use replica::{Replica, SegmentScan, SegmentScanner};

use crate::edge::Address;
pub use crate::quorum::offline::{MetadataCopy, RecordedVoter};
use crate::types::{BrokerId, Offset};

/// What a stopped node is configured as, and what its directories hold.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeState {
    /// `node.id`.
    pub id: BrokerId,
    /// From its directories or its configuration; `None` for a new node that names no cluster.
    pub cluster_id: Option<ClusterId>,
    /// Whether it has the controller role.
    pub is_controller: bool,
    /// Its advertised controller listeners; empty if its configuration is not known.
    pub controller_listeners: Vec<(Str, Address)>,
    /// The ids in `controller.quorum.voters`, ascending; empty with `controller.quorum.bootstrap.servers`.
    pub static_voters: Vec<BrokerId>,
    /// The ids of its directories, the metadata directory first. A new directory has the id that it will get.
    pub directory_ids: Vec<Uuid>,
    /// The epoch of the broker's last registration, as its directories record it; -1 for none.
    pub broker_epoch: Offset,
    /// Its partition replicas.
    pub replicas: Vec<Replica>,
    /// Its copy of the metadata log.
    pub metadata: Option<MetadataCopy>,
}

/// Why the given nodes cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecoveryError {
    /// A node id occurs twice.
    DuplicateNode(BrokerId),
    /// Two nodes belong to different clusters.
    DifferentClusters((BrokerId, ClusterId), (BrokerId, ClusterId)),
    /// No node, or not the chosen one, has a copy of the metadata.
    NoMetadata(Option<BrokerId>),
    /// The newest copy of the metadata may be that of a new cluster, which empty controllers have started.
    UnrelatedMetadata {
        /// The node with the newest copy.
        newest: BrokerId,
        /// A node whose copy knows more of the surviving data.
        other: BrokerId,
        /// A topic that the newest copy lacks.
        topic: Str,
    },
    /// None of the nodes is a controller.
    NoController,
    /// Two nodes are configured with different static voters.
    DifferentVoters(BrokerId, BrokerId),
    /// Fewer than a majority of the static voters are given. These are the missing ones.
    NoMajority(Vec<BrokerId>),
    /// The address of a voter of a dynamic quorum is not known.
    NoListener(BrokerId),
    /// An epoch or offset is too close to its limit.
    OutOfRange,
}

impl fmt::Display for RecoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DuplicateNode(id) => write!(f, "node {id} is given twice"),
            Self::DifferentClusters((one, its), (other, theirs)) => {
                write!(f, "node {one} belongs to cluster {its}, but node {other} belongs to cluster {theirs}")
            }
            Self::NoMetadata(None) => f.write_str("no node has a copy of the metadata log"),
            Self::NoMetadata(Some(id)) => write!(f, "node {id} has no copy of the metadata log"),
            Self::UnrelatedMetadata { newest, other, topic } => write!(
                f,
                "node {newest} has the newest metadata, but lacks the topic {topic}, which node {other} knows and which has \
                 data on disk: either the topic was deleted, or empty controllers have started a new cluster"
            ),
            Self::NoController => f.write_str("none of the nodes is a controller"),
            Self::DifferentVoters(one, other) => {
                write!(f, "nodes {one} and {other} have different ids in controller.quorum.voters")
            }
            Self::NoMajority(missing) => {
                let ids: Vec<String> = missing.iter().map(|id| alloc::format!("{id}")).collect();
                write!(f, "a majority of controller.quorum.voters is required (missing: {})", ids.join(", "))
            }
            Self::NoListener(id) => write!(f, "the controller listener of node {id} is not known"),
            Self::OutOfRange => {
                f.write_str("an epoch or offset in the metadata log is too large, so the log is damaged")
            }
        }
    }
}

impl core::error::Error for RecoveryError {}
