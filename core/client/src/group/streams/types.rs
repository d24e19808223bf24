//! Configuration, commands and outcomes of a member of a streams group.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::messages::streams_group_heartbeat_request::{Endpoint, Topology};

use crate::ClusterConfig;
use crate::flaw::ClientFlaw;
use crate::group::{GroupError, GroupMetadata, RevocationId};
use klamm_common::types::{Offset, TopicPartition};

/// The configuration of a member of a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamsConfig {
    /// How the cluster is reached.
    pub cluster: ClusterConfig,
    /// The group id, which is the `application.id`.
    pub group_id: Str,
    /// The same for all members that share a state directory.
    pub process_id: Str,
    /// The topics of the application. The coordinator creates the internal ones.
    pub topology: Topology,
    /// `group.instance.id`. Kafka 4.3 and Klamm reject static members of streams groups.
    pub instance_id: Option<Str>,
    /// `client.rack`.
    pub rack: Option<Str>,
    /// `application.server`: where this member serves interactive queries.
    pub endpoint: Option<Endpoint>,
    /// `client.tag.*`.
    pub client_tags: BTreeMap<Str, Str>,
    /// How long the coordinator waits for this member to release tasks.
    pub rebalance_timeout_ms: u32,
    /// How long the owner has to confirm a revocation; keep it below the rebalance timeout. With `None`, tasks are
    /// released without a confirmation.
    pub revocation_timeout_ms: Option<u32>,
    /// An injected bug.
    pub flaw: Option<ClientFlaw>,
}

impl StreamsConfig {
    /// A member with a rebalance timeout of five minutes, whose owner has four minutes to confirm a revocation.
    pub fn new(cluster: ClusterConfig, group_id: Str, process_id: Str, topology: Topology) -> Self {
        Self {
            cluster,
            group_id,
            process_id,
            topology,
            instance_id: None,
            rack: None,
            endpoint: None,
            client_tags: BTreeMap::new(),
            rebalance_timeout_ms: 300_000,
            revocation_timeout_ms: Some(240_000),
            flaw: None,
        }
    }
}

/// One partition of a subtopology.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId {
    /// The id of the subtopology.
    pub subtopology: Str,
    /// The partition of its source topics.
    pub partition: i32,
}

/// Tasks by role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tasks {
    /// Tasks that process input.
    pub active: BTreeSet<TaskId>,
    /// Tasks that keep a replica of the state.
    pub standby: BTreeSet<TaskId>,
    /// Tasks that restore state in order to become active.
    pub warmup: BTreeSet<TaskId>,
}

impl Tasks {
    /// Whether there is no task in any role.
    pub fn is_empty(&self) -> bool {
        self.active.is_empty() && self.standby.is_empty() && self.warmup.is_empty()
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        Self {
            active: &self.active - &other.active,
            standby: &self.standby - &other.standby,
            warmup: &self.warmup - &other.warmup,
        }
    }
}

/// A condition of the group that the coordinator reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum StatusCode {
    /// This member's topology epoch is behind the group's.
    StaleTopology,
    /// Source topics do not exist.
    MissingSourceTopics,
    /// Topics that must be copartitioned are not.
    IncorrectlyPartitionedTopics,
    /// Internal topics do not exist yet.
    MissingInternalTopics,
    /// A member has requested the shutdown of the application.
    ShutdownApplication,
    /// The coordinator delays the assignment.
    AssignmentDelayed,
    /// A code that this client does not know.
    Other(i8),
}

impl StatusCode {
    pub(super) fn from_wire(code: i8) -> Self {
        match code {
            0 => Self::StaleTopology,
            1 => Self::MissingSourceTopics,
            2 => Self::IncorrectlyPartitionedTopics,
            3 => Self::MissingInternalTopics,
            4 => Self::ShutdownApplication,
            5 => Self::AssignmentDelayed,
            code => Self::Other(code),
        }
    }
}

/// The partitions for which one endpoint serves interactive queries.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct EndpointPartitions {
    /// The `application.server` of one or more members.
    pub endpoint: Endpoint,
    /// Input partitions of its active tasks.
    pub active: Vec<TopicPartition>,
    /// Input partitions of its standby tasks.
    pub standby: Vec<TopicPartition>,
}

/// A command for a member of a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StreamsCommand {
    /// Answers [`StreamsOutcome::Revoking`].
    ConfirmRevocation(RevocationId),
    /// For each task, the sums of its changelog positions and of its changelog end offsets. They are sent at the interval
    /// that the coordinator announces. Kafka 4.3 and Klamm announce none, and never receive them.
    TaskOffsets(BTreeMap<TaskId, (Offset, Offset)>),
    /// Asks all members to stop: they receive [`StatusCode::ShutdownApplication`].
    ShutdownApplication,
    /// Leaves the group and closes all connections; ends with [`StreamsOutcome::Closed`].
    Close,
}

/// An outcome of a member of a streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StreamsOutcome {
    /// The member has a new epoch. Commit offsets with this metadata from now on.
    Epoch(GroupMetadata),
    /// The member owns these tasks, in addition to those that it has.
    Assigned(Tasks),
    /// These tasks must be released: flush and commit, then send [`StreamsCommand::ConfirmRevocation`].
    Revoking(RevocationId, Tasks),
    /// These tasks were released in order.
    Revoked(Tasks),
    /// These tasks are gone, and another member may have them already.
    Lost(Tasks),
    /// The statuses of the group have changed, each with the coordinator's explanation. Empty if all is well.
    Statuses(Vec<(StatusCode, Str)>),
    /// The endpoints of the group have changed.
    Endpoints(Vec<EndpointPartitions>),
    /// The member cannot take part in the group.
    Error(GroupError),
    /// The member is closed.
    Closed,
}
