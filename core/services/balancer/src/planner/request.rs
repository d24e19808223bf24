//! The planner's input and its results.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use klamm_common::types::{BrokerId, TopicPartition};
use klamm_wire::Str;

use super::goal::{Goal, Thresholds};
use crate::model::{Broker, Disk, Move};

/// The most partitions that an error names in its text.
const LISTED_MAX: usize = 10;

/// What a plan has to achieve.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Request {
    /// Hard goals come before soft goals. Within each kind, the order is the priority.
    pub goals: Vec<Goal>,
    /// Their limits and tolerances.
    pub thresholds: Thresholds,
    /// What may change.
    pub scope: Scope,
    /// New brokers. If there are any, soft goals copy replicas only to them. Their cordons do not count.
    pub fill: BTreeSet<BrokerId>,
    /// If there are any, no goal copies a replica to another broker.
    pub(crate) destinations: BTreeSet<BrokerId>,
    /// Brokers that lose all replicas.
    pub drain: BTreeSet<BrokerId>,
    /// Log directories whose replicas move to other directories of the same broker.
    pub drain_disks: BTreeSet<(BrokerId, Str)>,
    /// Brokers that hand over all leaderships.
    pub demote: BTreeSet<BrokerId>,
    /// Brokers that receive nothing, and that soft goals leave alone.
    pub excluded_brokers: BTreeSet<BrokerId>,
    /// Topics that move only off drained brokers and failed disks.
    pub excluded_topics: BTreeSet<Str>,
    /// New replication factors, by topic.
    pub replication_factors: BTreeMap<Str, usize>,
    /// Whether replicas on brokers that are down are replaced.
    pub replaces_dead_brokers: bool,
    /// Whether replicas on failed disks are replaced.
    pub replaces_failed_disks: bool,
    /// Whether a partition without a leader is skipped with a warning. Otherwise, it makes a plan that must move it impossible.
    pub skips_leaderless: bool,
}

/// What a plan may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scope {
    /// Any replica and any leader. All hard goals hold afterwards.
    Cluster,
    /// Leaders, and only those replicas that must move. An existing violation of a hard goal may remain, but does not grow.
    Required,
    /// Only leaders.
    Leaders,
    /// Only the disks within each broker.
    Disks,
}

impl Default for Request {
    /// Balances the whole cluster with the default goals between brokers.
    fn default() -> Self {
        Self {
            goals: Goal::BETWEEN_BROKERS.to_vec(),
            thresholds: Thresholds::default(),
            scope: Scope::Cluster,
            fill: BTreeSet::new(),
            destinations: BTreeSet::new(),
            drain: BTreeSet::new(),
            drain_disks: BTreeSet::new(),
            demote: BTreeSet::new(),
            excluded_brokers: BTreeSet::new(),
            excluded_topics: BTreeSet::new(),
            replication_factors: BTreeMap::new(),
            replaces_dead_brokers: false,
            replaces_failed_disks: false,
            skips_leaderless: false,
        }
    }
}

impl Request {
    /// Whether a broker may receive replicas.
    pub(crate) fn accepts(&self, broker: &Broker) -> bool {
        broker.is_online
            && !self.drain.contains(&broker.id)
            && !self.excluded_brokers.contains(&broker.id)
            && broker.disks.iter().any(|disk| self.accepts_on(broker, disk))
    }

    pub(crate) fn is_destination(&self, broker: BrokerId) -> bool {
        self.destinations.is_empty() || self.destinations.contains(&broker)
    }

    /// Whether a disk may receive replicas.
    pub(super) fn accepts_on(&self, broker: &Broker, disk: &Disk) -> bool {
        let is_cordoned = disk.is_cordoned && !(self.fill.contains(&broker.id) && broker.is_cordoned());
        !disk.is_offline && !is_cordoned && !self.drains(broker, disk)
    }

    pub(super) fn drains(&self, broker: &Broker, disk: &Disk) -> bool {
        self.drain_disks.iter().any(|(id, path)| *id == broker.id && *path == disk.path)
    }
}

/// The planner's result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Plan {
    /// They can run in any order, and at the same time.
    pub moves: Vec<Move>,
    /// The result for each goal of the request.
    pub goals: Vec<GoalResult>,
    /// What the plan leaves undone, and why.
    pub warnings: Vec<String>,
}

/// Whether a goal holds before and after a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GoalResult {
    /// The goal.
    pub goal: Goal,
    /// Whether it holds now.
    pub holds_before: bool,
    /// Whether it holds after the moves.
    pub holds_after: bool,
}

impl GoalResult {
    /// Cruise Control's word for it.
    pub fn status(&self) -> &'static str {
        match (self.holds_before, self.holds_after) {
            (_, false) => "VIOLATED",
            (false, true) => "FIXED",
            (true, true) => "NO-ACTION",
        }
    }
}

/// Why there is no plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlanError {
    /// The request names a broker that is neither registered nor has a replica.
    UnknownBroker(BrokerId),
    /// The request names a log directory that the broker does not have.
    UnknownDisk(BrokerId, Str),
    /// The request names a topic that does not exist.
    UnknownTopic(Str),
    /// A broker that has replicas is down, and the request needs all of them.
    BrokerDown(BrokerId),
    /// The request contradicts itself or the state of a broker.
    Invalid(String),
    /// A constraint cannot be met.
    Impossible {
        /// The hard goal, unless the constraint is one of replication itself.
        goal: Option<Goal>,
        /// The constraint, in words.
        constraint: String,
        /// The partitions that it concerns.
        partitions: Vec<TopicPartition>,
    },
}

impl fmt::Display for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownBroker(id) => write!(f, "broker {id} does not exist"),
            Self::UnknownDisk(id, path) => {
                write!(f, "the log directory {path:?} of broker {id} does not exist")
            }
            Self::UnknownTopic(name) => write!(f, "the topic {name:?} does not exist"),
            Self::BrokerDown(id) => write!(f, "broker {id} has replicas and is not running"),
            Self::Invalid(why) => f.write_str(why),
            Self::Impossible { goal, constraint, partitions } => {
                if let Some(goal) = goal {
                    write!(f, "{goal} cannot be met: ")?;
                }
                write!(f, "{constraint} ({})", listed(partitions))
            }
        }
    }
}

impl std::error::Error for PlanError {}

/// The first partitions, and the number of the others.
pub(super) fn listed(partitions: &[TopicPartition]) -> String {
    let names: Vec<_> = partitions.iter().take(LISTED_MAX).map(ToString::to_string).collect();
    match partitions.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

/// Why a replica or a leadership moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    Drained(BrokerId),
    Offline(BrokerId),
    Demoted(BrokerId),
    Factor(usize),
    Rack(BrokerId),
    Above(Goal, BrokerId),
    Below(Goal, BrokerId),
    Exchange(BrokerId),
    Preferred,
}

impl Reason {
    /// Whether the move is not a matter of balance.
    pub(super) fn is_required(self) -> bool {
        match self {
            Self::Above(goal, _) | Self::Below(goal, _) => goal.is_hard(),
            Self::Exchange(_) => false,
            _ => true,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Drained(id) => write!(f, "broker {id} is drained"),
            Self::Offline(id) => write!(f, "the replica on broker {id} is offline"),
            Self::Demoted(id) => write!(f, "broker {id} is demoted"),
            Self::Factor(factor) => write!(f, "the replication factor becomes {factor}"),
            Self::Rack(id) => write!(f, "the rack of broker {id} has too many of its replicas"),
            Self::Above(goal, id) if goal.is_hard() => {
                write!(f, "broker {id} exceeds its limit for {}", subject(goal))
            }
            Self::Above(goal, id) => write!(f, "broker {id} is above the range for {}", subject(goal)),
            Self::Below(goal, id) => write!(f, "broker {id} is below the range for {}", subject(goal)),
            Self::Exchange(id) => {
                write!(f, "it is exchanged for a replica that evens out a topic on broker {id}")
            }
            Self::Preferred => f.write_str("the preferred replica is not the leader"),
        }
    }
}

/// What a goal measures.
pub(super) fn subject(goal: Goal) -> &'static str {
    match goal {
        Goal::LeaderReplicaDistribution => "leaders",
        Goal::DiskCapacity | Goal::DiskUsageDistribution => "disk usage",
        Goal::NetworkInboundCapacity | Goal::NetworkInboundUsageDistribution => "inbound traffic",
        Goal::NetworkOutboundCapacity | Goal::NetworkOutboundUsageDistribution => "outbound traffic",
        Goal::PotentialNwOut => "potential outbound traffic",
        Goal::LeaderBytesInDistribution => "traffic from producers",
        Goal::TopicReplicaDistribution => "replicas of this topic",
        _ => "replicas",
    }
}
