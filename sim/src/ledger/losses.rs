//! Legal losses: who leads without records that were committed, which, why, and who still had them.
//!
//! Whatever a check lets go, it lets go for one of these: what is lost in one partition excuses nothing in another. A group's
//! offsets, a transaction and a share group each have a partition of an internal topic, where their coordinator keeps them.

use klamm_core::types::{LeaderEpoch, OFFSETS_TOPIC, Offset, TRANSACTION_TOPIC, TopicPartition};

use super::excuse::Excuse;
use super::{Ledger, PartitionId};
use crate::checkers::Check;
use crate::clock::Time;
use crate::network::NodeId;
use crate::waivers::{LOST_TRANSACTION_STATE, Scope, Subject};

/// A leader was elected that lacks something committed, and the contract lets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Whose log.
    pub log: TopicPartition,
    /// First offset that is not there any more, or is another record.
    pub from: Offset,
    /// Who leads without it, and since when.
    pub leader: (NodeId, LeaderEpoch),
    /// Why it may.
    pub excuse: Excuse,
    /// Who had it and has lost it.
    pub lost_by: Vec<NodeId>,
    /// Who still had it, and may not lead.
    pub kept_by: Vec<NodeId>,
}

/// All of a run, each with its moment, and where coordinators keep what is theirs.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    all: Vec<(u32, Loss)>,
    /// How many partitions there are of the offsets of groups, and of transactions; 0 if that is not known.
    pub(crate) shards: (i32, i32),
}

impl Losses {
    /// All of them, in the order they came.
    pub fn iter(&self) -> impl Iterator<Item = &Loss> {
        self.all.iter().map(|(_, loss)| loss)
    }

    /// Whether a log stores the offsets and members of a group.
    pub(crate) fn stores_group(&self, log: &TopicPartition, group: &str) -> bool {
        &*log.topic == OFFSETS_TOPIC
            && shard_of(group, self.shards.0).is_none_or(|shard| shard == log.partition)
    }

    /// Whether a log stores the state of a transactional id.
    pub(crate) fn stores_transactions(&self, log: &TopicPartition, id: &str) -> bool {
        &*log.topic == TRANSACTION_TOPIC
            && shard_of(id, self.shards.1).is_none_or(|shard| shard == log.partition)
    }

    /// The last moment at which something was lost in a partition of a topic, or in any if it is not known which; 0 if nothing was.
    fn last(&self, topic: &str, partition: Option<i32>) -> u32 {
        let is_meant = |log: &TopicPartition| {
            &*log.topic == topic && partition.is_none_or(|partition| partition == log.partition)
        };
        self.all.iter().rev().find(|(_, loss)| is_meant(&loss.log)).map_or(0, |(moment, _)| *moment)
    }
}

/// The partition of an internal topic with so many of them in which the coordinator of a group or transactional id keeps it.
///
/// Source: Kafka's `Utils.abs(id.hashCode()) % partitions`.
fn shard_of(id: &str, partitions: i32) -> Option<i32> {
    let hash = id.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    (partitions > 0).then(|| hash.checked_abs().unwrap_or(0) % partitions)
}

impl Ledger {
    /// Something is legally lost.
    pub(crate) fn lose(&mut self, loss: Loss) {
        if &*loss.log.topic == OFFSETS_TOPIC {
            self.moment += 1;
            self.lose_offsets(loss.log.partition);
        }
        self.grant_lost_state(&loss.log, loss.from);
        self.losses.all.push((self.moment, loss));
    }

    /// Committed offsets of the groups in a partition are not there any more, nor what was known of their members.
    fn lose_offsets(&mut self, partition: i32) {
        let shards = self.losses.shards.0;
        let is_there = |group: &str| shard_of(group, shards).is_none_or(|shard| shard == partition);
        for ((group, _), commit) in &mut self.commits {
            if is_there(group) {
                commit.confirmed = -1;
            }
        }
        self.groups.retain(|group, _| !is_there(group));
        self.consumers.retain(|group, _| !is_there(group));
    }

    /// The last moment at which committed offsets of a group were legally lost; 0 if they never were.
    pub(crate) fn offsets_lost(&self, group: &str) -> u32 {
        self.losses.last(OFFSETS_TOPIC, shard_of(group, self.losses.shards.0))
    }

    /// The subject of a violation by the transactions of an id, or of any id, in these partitions.
    pub(crate) fn transaction_subject(&self, id: Option<&str>, partitions: &[PartitionId]) -> Subject {
        self.transaction_subject_since(id, partitions, Time::default())
    }

    /// The same, if only a loss at or after `since` can explain it.
    pub(crate) fn transaction_subject_since(
        &self,
        id: Option<&str>,
        partitions: &[PartitionId],
        since: Time,
    ) -> Subject {
        let state = Subject::of(id.map_or_else(|| Scope::topic(TRANSACTION_TOPIC), Scope::transactional_id));
        let scopes = partitions.iter().map(|partition| Scope::partition(&self.partitions[*partition].name));
        scopes
            .fold(state.during(since..), |subject, scope| subject.and(scope).during(since..))
            .waivable_by(&LOST_TRANSACTION_STATE)
    }

    /// Whether a waiver covers the transactions of an id, or of any id, in these partitions.
    pub(crate) fn has_lost_transactions(&self, id: Option<&str>, partitions: &[PartitionId]) -> bool {
        self.waiver_for(Check::Ato, self.expiry.now, &self.transaction_subject(id, partitions)).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loss(topic: &str, partition: i32) -> Loss {
        Loss {
            log: TopicPartition { topic: topic.into(), partition },
            from: 5,
            leader: (0, 3),
            excuse: Excuse::Power,
            lost_by: vec![0],
            kept_by: vec![1],
        }
    }

    /// Goal: what is lost with one partition of the offsets is lost of its groups, and of no others.
    #[test]
    fn a_group_loses_what_its_own_partition_does() {
        let mut ledger = Ledger::default();
        ledger.losses.shards = (4, 4);
        let shard = shard_of("a", 4).expect("there are partitions");
        assert_eq!(shard, 97 % 4);
        ledger.lose(loss(OFFSETS_TOPIC, shard));
        assert!(ledger.offsets_lost("a") > 0);
        assert_eq!(ledger.offsets_lost("b"), 0);
        assert!(!ledger.has_lost_transactions(Some("a"), &[]));
        ledger.lose(loss(TRANSACTION_TOPIC, shard));
        assert!(ledger.has_lost_transactions(Some("a"), &[]) && ledger.has_lost_transactions(None, &[]));
        assert!(!ledger.has_lost_transactions(Some("b"), &[]));
    }
}
