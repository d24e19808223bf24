//! Waivers for requests that a node executes after their sender has abandoned them. Kafka's protocol does not fence these.

use klamm_core::types::TopicPartition;
use klamm_wire::messages::{OffsetCommitRequest, WriteTxnMarkersRequest};

use super::{Scope, Waiver};
use crate::checkers::Check;
use crate::clock::Time;
use crate::ledger::Ledger;

pub(super) const ALL: &[&Waiver] = &[&LATE_COMMIT, &LATE_MARKER, &LATE_TOPIC_CREATION];

/// Granted for the moment at which a commit reaches a node after a later one was sent, and for its offset.
pub const LATE_COMMIT: Waiver = Waiver {
    name: "late-commit",
    checks: &[Check::Grp],
    contract: "An offset commit whose connection was lost can arrive after a later commit, and replace it.",
};

/// Granted for the moment at which an abandoned marker reaches a node, and for its partitions, producer epoch and result.
pub const LATE_MARKER: Waiver = Waiver {
    name: "late-marker",
    checks: &[Check::Ato, Check::Abr],
    contract: "Before transaction version 2 (KIP-890), a delayed marker can commit or abort a later transaction of the same \
               producer epoch in its partition.",
};

/// Granted for a deleted topic that exists with another id.
pub const LATE_TOPIC_CREATION: Waiver = Waiver {
    name: "late-topic-creation",
    checks: &[Check::Meta],
    contract: "A request to create a topic that was retried can be executed after the topic's deletion, and create it with a new id.",
};

impl Scope {
    /// The committed offsets of a group in a partition.
    pub(crate) fn commits(group: &str, name: &TopicPartition) -> Self {
        Self::named(format!("commits of {group} in {name}"))
    }

    /// The commit or abort markers of a producer epoch in a partition.
    pub(crate) fn markers(name: &TopicPartition, (id, epoch): (i64, i16), is_commit: bool) -> Self {
        let result = if is_commit { "commit" } else { "abort" };
        Self::named(format!("{result} markers of producer {id}, epoch {epoch} in {name}"))
    }
}

impl Ledger {
    /// A node receives an offset commit. It is late if a client has already sent a higher offset.
    pub(crate) fn commit_arrived(&mut self, now: Time, request: &OffsetCommitRequest) {
        for topic in &request.topics {
            for data in &topic.partitions {
                let name = TopicPartition { topic: topic.name.clone(), partition: data.partition_index };
                let key = self.find_partition(&name).map(|partition| (request.group_id.clone(), partition));
                let facts = key.and_then(|key| self.commits.get(&key));
                if facts.is_some_and(|facts| data.committed_offset < facts.asked) {
                    let scope = Scope::commits(&request.group_id, &name).offset(data.committed_offset);
                    self.grant(&LATE_COMMIT, scope, now..=now);
                }
            }
        }
    }

    /// A node receives markers that their coordinator has abandoned.
    pub(crate) fn late_markers_arrived(&mut self, now: Time, request: &WriteTxnMarkersRequest) {
        for marker in &request.markers {
            let producer = (marker.producer_id, marker.producer_epoch);
            self.ghost_markers.push((now, producer));
            for topic in &marker.topics {
                for partition in &topic.partition_indexes {
                    let name = TopicPartition { topic: topic.name.clone(), partition: *partition };
                    self.grant(
                        &LATE_MARKER,
                        Scope::markers(&name, producer, marker.transaction_result),
                        now..=now,
                    );
                }
            }
        }
    }
}
