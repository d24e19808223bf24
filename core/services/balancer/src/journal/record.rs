//! The format of the topic: one JSON object for each record, without a key.

use std::collections::BTreeSet;

use klamm_common::types::{BrokerId, Offset};
use klamm_wire::Str;
use serde::{Deserialize, Serialize};

use crate::model::Move;

/// A reader ignores fields that it does not know. Any other change of the format raises this number.
pub(super) const VERSION: u32 = 1;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Envelope {
    pub(super) version: u32,
    /// A random name of the process.
    pub(super) writer: Str,
    /// Tells a writer which of its records it has read back.
    pub(super) sequence: u64,
    /// The id of the plan.
    pub(super) plan: Str,
    pub(super) record: Record,
}

/// A proposed change. All readers decide alike whether it is accepted.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Record {
    /// The next moves of a plan that is about to be submitted.
    Moves { first: usize, moves: Vec<Move> },
    /// Starts a plan, unless one has run since the offset `seen`.
    Submit { seen: Offset, moves: usize, header: Header },
    /// Makes the writer the executor, unless there is a record of an executor after the offset `last_sign`.
    Claim { last_sign: Offset, lease_ms: u32 },
    /// From the executor whose claim has the offset `epoch`. It also renews the lease.
    Update { epoch: Offset, update: Update },
    /// The executor shuts down, and another may claim the plan at once.
    Release { epoch: Offset },
    /// Ends the plan.
    Finish { epoch: Offset, time_ms: i64 },
    /// Tells the executor to cancel what is running, and to start nothing more.
    Stop,
    /// Changes the limits on concurrency.
    Limit { limits: Limits },
}

/// A plan without its moves.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Header {
    pub(crate) description: Str,
    pub(crate) request: Str,
    pub(crate) client: Str,
    pub(crate) time_ms: i64,
    pub(crate) limits: Limits,
    pub(crate) cordons: Vec<Cordon>,
    /// What the previous plan could not remove.
    pub(crate) throttles: BTreeSet<Throttle>,
}

/// The limits on concurrency and bandwidth of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Limits {
    /// `num.concurrent.partition.movements.per.broker`, for sources and destinations.
    pub replica_moves_per_broker: u32,
    /// `num.concurrent.intra.broker.partition.movements`.
    pub disk_moves_per_broker: u32,
    /// `num.concurrent.leader.movements`.
    pub leader_moves: u32,
    /// `max.num.cluster.movements`.
    pub moves: u32,
    /// `default.replication.throttle`, in bytes per second for each broker.
    pub throttle: Option<u64>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            replica_moves_per_broker: 5,
            disk_moves_per_broker: 2,
            leader_moves: 1_000,
            moves: 1_250,
            throttle: None,
        }
    }
}

/// A change of a broker's `cordoned.log.dirs`. A stopped plan restores the previous value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cordon {
    pub(crate) broker: BrokerId,
    pub(crate) value: Option<Str>,
    pub(crate) previous: Option<Str>,
}

/// A broker's rate, or one entry in a topic's list of throttled replicas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Throttle {
    pub(crate) target: Target,
    pub(crate) key: Str,
    pub(crate) value: Str,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Target {
    Broker(BrokerId),
    Topic(Str),
}

/// The executor records what it will do before it does it, and what it has undone afterwards.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Update {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) states: Vec<(usize, MoveState)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) acquired: Vec<Throttle>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) released: Vec<Throttle>,
    /// Of the moves that are running.
    pub(crate) copied_bytes: u64,
    /// What the plan is waiting for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) obstacle: Option<Str>,
}

impl Update {
    pub(crate) fn has_changes(&self) -> bool {
        !(self.states.is_empty() && self.acquired.is_empty() && self.released.is_empty())
    }
}

/// The state of one move of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MoveState {
    /// It waits for its turn.
    Pending,
    /// It may have been started.
    Running,
    /// It is complete.
    Done,
    /// The plan was stopped, or the topic was deleted.
    Cancelled,
    /// It could not finish for this reason.
    Failed(Str),
}

impl MoveState {
    /// Whether it can no longer change.
    pub fn has_ended(&self) -> bool {
        !matches!(self, Self::Pending | Self::Running)
    }
}
