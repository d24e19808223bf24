//! Whether a node can be stopped without making a partition or the controller quorum unavailable.
//!
//! The answer is yes only on evidence. Missing or stale information is a reason to say no.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;

use crate::types::{BrokerId, Offset, TopicPartition};
use klamm_wire::Str;

use super::quorum::{Liveness, majority, voter};

/// The replication state of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionView<'a> {
    /// The topic's name.
    pub topic: &'a Str,
    /// The partition's index.
    pub partition: i32,
    /// All replicas, including those that a reassignment adds.
    pub replicas: &'a [BrokerId],
    /// The in-sync replicas.
    pub isr: &'a [BrokerId],
    /// The eligible leader replicas (KIP-966).
    pub elr: &'a [BrokerId],
    /// The topic's `min.insync.replicas`; `None` if it could not be read.
    pub min_insync_replicas: Option<usize>,
}

/// The node in question, and what is known about its cluster apart from the partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StopCheck<'a> {
    /// The node to stop.
    pub node: BrokerId,
    /// `None` if no active controller responded.
    pub liveness: Option<&'a Liveness>,
    /// The brokers that are neither fenced nor shutting down.
    pub active_brokers: BTreeSet<BrokerId>,
    /// The brokers that did not respond to a request sent before `liveness` was collected. A broker that was killed and
    /// restarted fetches metadata at once, but serves nothing and stays in its ISRs until its old session expires.
    pub silent_brokers: BTreeSet<BrokerId>,
    /// The end offset of the metadata from which the partitions were read, where that is known.
    pub metadata_end: Option<Offset>,
    /// The number of topics that exist but could not be described.
    pub hidden_topics: usize,
    /// Ignore partitions and quorums that are too small to survive any stop, as long as they are fully in sync.
    pub accept_downtime: bool,
}

/// Why a node should not be stopped now. The text contains counts and node ids, but no topic names.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// No active controller responded, so nothing is known to be current.
    NoActiveController,
    /// The metadata that was read is older than what the quorum has committed.
    StaleMetadata,
    /// These brokers are not fenced, but do not respond or do not fetch metadata. The ISRs may still list them.
    UnresponsiveBrokers(Vec<BrokerId>),
    /// This many topics could not be described.
    HiddenTopics(usize),
    /// Too few up-to-date voters would remain.
    QuorumAtRisk {
        /// Up-to-date voters without the node.
        remaining: usize,
        /// All voters.
        voters: usize,
    },
    /// A quorum of this many voters does not survive any stop.
    QuorumTooSmall(usize),
    /// The node has the only replica that may lead these partitions.
    Offline(Vec<TopicPartition>),
    /// These partitions would have fewer in-sync replicas than `min.insync.replicas`.
    UnderMinIsr(Vec<TopicPartition>),
    /// These partitions are fully in sync, but have no more replicas than `min.insync.replicas`.
    TooFewReplicas(Vec<TopicPartition>),
    /// `min.insync.replicas` of these partitions could not be read.
    UnknownMinIsr(Vec<TopicPartition>),
}

impl<'a> StopCheck<'a> {
    /// A check of `node` that accepts no downtime.
    pub fn new(node: BrokerId, liveness: Option<&'a Liveness>, active_brokers: BTreeSet<BrokerId>) -> Self {
        Self {
            node,
            liveness,
            active_brokers,
            silent_brokers: BTreeSet::new(),
            metadata_end: None,
            hidden_topics: 0,
            accept_downtime: false,
        }
    }

    /// All reasons not to stop the node; none if it is safe.
    pub fn reasons<'p>(&self, partitions: impl IntoIterator<Item = PartitionView<'p>>) -> Vec<Reason> {
        let mut reasons = Vec::new();
        match self.liveness {
            Some(liveness) if liveness.committed().is_some() => self.check_quorum(liveness, &mut reasons),
            _ => reasons.push(Reason::NoActiveController),
        }
        if self.hidden_topics > 0 {
            reasons.push(Reason::HiddenTopics(self.hidden_topics));
        }
        self.check_partitions(partitions, &mut reasons);
        reasons
    }

    fn check_quorum(&self, liveness: &Liveness, reasons: &mut Vec<Reason>) {
        if self.metadata_end.is_some_and(|end| Some(end) < liveness.committed()) {
            reasons.push(Reason::StaleMetadata);
        }
        let silent: Vec<_> = self
            .active_brokers
            .iter()
            .copied()
            .filter(|id| !liveness.is_current(*id) || self.silent_brokers.contains(id))
            .collect();
        if !silent.is_empty() {
            reasons.push(Reason::UnresponsiveBrokers(silent));
        }
        let voters = liveness.quorum().voters.len();
        let remaining = liveness.up_to_date_voters_without(self.node);
        if remaining >= majority(voters) {
            return;
        }
        // This also covers a node that does not vote: a leader without a majority cannot move its leaderships.
        let is_voter = voter(liveness.quorum(), self.node).is_some();
        if !is_voter || remaining + 1 < voters {
            reasons.push(Reason::QuorumAtRisk { remaining, voters });
        } else if !self.accept_downtime {
            reasons.push(Reason::QuorumTooSmall(voters));
        }
    }

    fn check_partitions<'p>(
        &self,
        partitions: impl IntoIterator<Item = PartitionView<'p>>,
        reasons: &mut Vec<Reason>,
    ) {
        let (mut offline, mut under, mut small, mut unknown) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for partition in partitions {
            let is_awaited = partition.isr.is_empty() && partition.elr.contains(&self.node);
            if !partition.isr.contains(&self.node) && !is_awaited {
                continue;
            }
            let name = || TopicPartition { topic: partition.topic.clone(), partition: partition.partition };
            let Some(configured) = partition.min_insync_replicas else {
                unknown.push(name());
                continue;
            };
            // Brokers cap the setting at the replication factor, too.
            let required = configured.min(partition.replicas.len()).max(1);
            let stays = |id: &&BrokerId| **id != self.node && self.active_brokers.contains(id);
            let remaining = partition.isr.iter().filter(stays).count();
            if remaining >= required {
                continue;
            }
            if !is_awaited && remaining + 1 == partition.replicas.len() {
                small.extend((!self.accept_downtime).then(name));
            } else if remaining == 0 {
                offline.push(name());
            } else {
                under.push(name());
            }
        }
        let found = [
            Reason::Offline(offline),
            Reason::UnderMinIsr(under),
            Reason::TooFewReplicas(small),
            Reason::UnknownMinIsr(unknown),
        ];
        reasons.extend(found.into_iter().filter(|reason| !reason.partitions().is_empty()));
    }
}

impl Reason {
    /// A stable name for scripts.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NoActiveController => "no_active_controller",
            Self::StaleMetadata => "stale_metadata",
            Self::UnresponsiveBrokers(_) => "unresponsive_brokers",
            Self::HiddenTopics(_) => "hidden_topics",
            Self::QuorumAtRisk { .. } => "quorum_at_risk",
            Self::QuorumTooSmall(_) => "quorum_too_small",
            Self::Offline(_) => "offline",
            Self::UnderMinIsr(_) => "under_min_isr",
            Self::TooFewReplicas(_) => "too_few_replicas",
            Self::UnknownMinIsr(_) => "unknown_min_isr",
        }
    }

    /// The affected partitions, if the reason is about partitions.
    pub fn partitions(&self) -> &[TopicPartition] {
        match self {
            Self::Offline(names)
            | Self::UnderMinIsr(names)
            | Self::TooFewReplicas(names)
            | Self::UnknownMinIsr(names) => names,
            _ => &[],
        }
    }

    /// Whether the reason follows from the configuration, so that [`StopCheck::accept_downtime`] waives it.
    pub const fn is_unavoidable(&self) -> bool {
        matches!(self, Self::QuorumTooSmall(_) | Self::TooFewReplicas(_))
    }
}

fn counted(count: usize, noun: &str) -> String {
    alloc::format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let partitions = counted(self.partitions().len(), "partition");
        match self {
            Self::NoActiveController => write!(f, "no active controller responded"),
            Self::StaleMetadata => write!(f, "this node's metadata is behind the controller's"),
            Self::UnresponsiveBrokers(ids) => {
                let list = ids.iter().map(|id| id.to_string()).collect::<Vec<_>>().join(",");
                let (subject, verb) = if ids.len() == 1 { ("broker", "is") } else { ("brokers", "are") };
                write!(
                    f,
                    "{subject} {list} {verb} unresponsive but not fenced yet, so the ISRs may be out of date"
                )
            }
            Self::HiddenTopics(count) => {
                write!(f, "{} cannot be checked without the Describe permission", counted(*count, "topic"))
            }
            Self::QuorumAtRisk { remaining, voters } => write!(
                f,
                "the controller quorum would have {remaining} of {voters} voters up to date ({} required)",
                majority(*voters)
            ),
            Self::QuorumTooSmall(voters) => {
                write!(f, "a controller quorum of {} cannot tolerate any stop", counted(*voters, "voter"))
            }
            Self::Offline(_) => write!(f, "{partitions} would be offline"),
            Self::UnderMinIsr(_) => write!(f, "{partitions} would be below min.insync.replicas"),
            Self::TooFewReplicas(_) => write!(
                f,
                "{partitions} cannot tolerate any stop (the replication factor is not above min.insync.replicas)"
            ),
            Self::UnknownMinIsr(_) => {
                write!(f, "{partitions} cannot be checked because min.insync.replicas could not be read")
            }
        }
    }
}
