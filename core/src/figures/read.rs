//! Copies of what a node knows, for those who tell people: plain values that can leave the logic thread.

use alloc::string::String;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::{Histogram, RequestKind, RequestTimes, Traffic};
use crate::edge::Address;
use crate::types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};

/// A partition that this node has a replica of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionFigures {
    /// Which.
    pub id: TopicIdPartition,
    /// The name of its topic.
    pub topic: Str,
    /// First offset that may be read.
    pub log_start_offset: Offset,
    /// Next offset to be assigned.
    pub log_end_offset: Offset,
    /// Everything below is committed.
    pub high_watermark: Offset,
    /// Below it every transaction has ended.
    pub last_stable_offset: Offset,
    /// Everything below is synced to the disk of this node.
    pub synced_end: Offset,
    /// Bytes of all batches.
    pub size_bytes: u64,
    /// What was done to it here.
    pub traffic: Traffic,
    /// What only its leader tells.
    pub led: Option<LeaderFigures>,
}

/// What the leader of a partition knows besides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderFigures {
    /// In which epoch it leads.
    pub leader_epoch: LeaderEpoch,
    /// Number of replicas.
    pub replicas: usize,
    /// How many of them are in sync.
    pub in_sync: usize,
    /// How many have to be for a produce with acks=all.
    pub min_in_sync: usize,
    /// Whether it is the first of the replicas.
    pub is_preferred: bool,
    /// How many partitions the topic has; only with the first partition that has a leader, so that one node tells it.
    pub topic_partitions: Option<usize>,
}

impl PartitionFigures {
    /// What of the log can be read.
    pub fn ends(&self) -> EndOffsets {
        EndOffsets { start: self.log_start_offset, end: self.high_watermark }
    }
}

impl LeaderFigures {
    /// Whether a replica is not in sync.
    pub fn is_under_replicated(&self) -> bool {
        self.in_sync < self.replicas
    }

    /// Whether too few replicas are in sync for a produce with acks=all.
    pub fn is_under_min_isr(&self) -> bool {
        self.in_sync < self.min_in_sync
    }

    /// Whether no more replicas are in sync than that needs.
    pub fn is_at_min_isr(&self) -> bool {
        self.in_sync == self.min_in_sync
    }
}

/// What kind of group it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GroupKind {
    /// Its members assign partitions themselves.
    Classic,
    /// KIP-848.
    Consumer,
    /// KIP-932.
    Share,
    /// KIP-1071.
    Streams,
}

impl GroupKind {
    /// The word in Kafka's tools, in small letters.
    pub fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

/// Where a group stands among those that a node coordinates.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupPlace {
    /// The partition of `__consumer_offsets`.
    pub shard: i32,
    /// The group's id.
    pub group: Str,
}

/// A group that is coordinated here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupFigures {
    /// Which, and where to go on.
    pub place: GroupPlace,
    /// Of which kind.
    pub kind: GroupKind,
    /// Number of members.
    pub members: usize,
    /// What it has committed, and `None` for the other partitions of the topics that it subscribes to or has offsets of. Empty for a
    /// share group: see [`ShareFigures`].
    pub offsets: Vec<(TopicIdPartition, Str, Option<Offset>)>,
    /// When each of them was committed, in milliseconds of the wall clock; -1 for those that were not.
    pub committed_ms: Vec<i64>,
}

/// Where a share group's state of a partition stands among those that a node keeps.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SharePlace {
    /// The partition of `__share_group_state`.
    pub shard: i32,
    /// The group's id.
    pub group: Str,
    /// Which partition the group reads.
    pub partition: TopicIdPartition,
}

/// How far a share group is in a partition, as the share coordinator of this node keeps it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareFigures {
    /// Which, and where to go on.
    pub place: SharePlace,
    /// The name of the partition's topic; `None` if it is gone.
    pub topic: Option<Str>,
    /// Everything below is done; `None` if the group has not begun.
    pub start: Option<Offset>,
    /// How many records above are done, too.
    pub done: i64,
    /// Whether the group begins with what is there already (`share.auto.offset.reset`).
    pub reads_all: bool,
}

impl ShareFigures {
    /// How many records the group has still to be given, or to decide on. Never negative. Source: KIP-1226.
    pub fn lag(&self, ends: EndOffsets) -> i64 {
        match self.start {
            None if !self.reads_all => 0,
            start => (lag(start, ends) - self.done).max(0),
        }
    }
}

/// Where the readable part of a log begins and ends, as its leader says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EndOffsets {
    /// First offset that may be read.
    pub start: Offset,
    /// The high watermark.
    pub end: Offset,
}

/// How many records a group has still to read in a partition, of which it has committed `committed`. Never negative: what it has
/// committed may have been read before the end was.
///
/// Before its first commit that is all there is: with `auto.offset.reset=earliest` it is going to read it.
pub fn lag(committed: Option<Offset>, ends: EndOffsets) -> i64 {
    ends.end.saturating_sub(committed.unwrap_or(ends.start)).max(0)
}

/// This node's part in the metadata quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumFigures {
    /// The word that Kafka has for it: `leader`, `follower`, `observer`, `candidate`, ...
    pub state: &'static str,
    /// Who leads, if known.
    pub leader: Option<BrokerId>,
    /// Whom this node has elected in the epoch.
    pub voted: Option<BrokerId>,
    /// The epoch.
    pub epoch: LeaderEpoch,
    /// What is known to be committed of the metadata log. Exclusive.
    pub high_watermark: Offset,
    /// Where the metadata log ends here.
    pub log_end_offset: Offset,
    /// The first record that this node's metadata lack.
    pub applied_end: Offset,
}

/// What the active controller tells of the cluster's brokers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterFigures {
    /// Brokers that serve.
    pub active_brokers: usize,
    /// Brokers that are registered and left out.
    pub fenced_brokers: usize,
    /// Number of topics.
    pub topics: usize,
}

/// How many requests wait for something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DelayedCounts {
    /// Produces, for replicas or the disk.
    pub produces: usize,
    /// Fetches, for records.
    pub fetches: usize,
    /// All others.
    pub others: usize,
}

/// The node as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFigures {
    /// Its `node.id`.
    pub node_id: BrokerId,
    /// Whether it serves clients by its role.
    pub is_broker: bool,
    /// Whether it takes part in the quorum by its role.
    pub is_controller: bool,
    /// Where clients find it.
    pub address: Option<Address>,
    /// Why it is not ready; `None` if it is.
    pub unready: Option<String>,
    /// Its part in the quorum.
    pub quorum: QuorumFigures,
    /// Only at the active controller.
    pub cluster: Option<ClusterFigures>,
    /// Log directories that have failed.
    pub offline_directories: usize,
    /// Replicas that lie in them, or in none that is known.
    pub offline_replicas: usize,
    /// Requests that wait for something.
    pub delayed: DelayedCounts,
    /// How long records of the metadata log took to be committed, at the active controller.
    pub commits: Histogram,
    /// How long requests took, by kind.
    pub requests: Vec<(RequestKind, RequestTimes)>,
}
