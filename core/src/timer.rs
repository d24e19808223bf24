//! Deadlines of the node, one ordered set.

use crate::disk::DirIndex;
use crate::edge::{Channel, ConnId};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Timestamp;
use crate::types::{BrokerId, SharePartitionKey, Ticket, TopicIdPartition};
use klamm_wire::Str;

/// Everything that can fall due. Armed at most once each: arming again moves it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Timer {
    /// When to answer a parked produce or fetch with what there is.
    Request(Ticket),
    /// When a client that has taken too much is served again.
    Muted(ConnId),
    /// When to close the connection of an address from which too many came.
    Unwelcome(ConnId),
    /// When to give up waiting for another node.
    Channel(Channel),
    /// When to ask the leader on this broker for records again.
    Fetcher(BrokerId),
    /// When to look for members of ISRs that lag.
    IsrShrink,
    /// When to pass on again what clients want of the controller.
    Forward,
    /// When to ask the controller again to record ISRs.
    AlterPartition,
    /// When to tell the controller again in which directories replicas lie.
    Directories,
    /// When to look for idle connections.
    IdleConnections,
    /// When to write the checkpoints of a log directory.
    Checkpoint(DirIndex),
    /// When to write down how far the logs of a directory are synced.
    SyncedOffsets(DirIndex),
    /// When to look for segments that retention removes, and for segments to roll by age.
    Retention,
    /// When to look for a log to compact.
    Compaction,
    /// When to start a scrub, or to read its next chunk.
    Scrub,
    /// When to take the next step in the repair of a replica.
    Repair(TopicIdPartition),
    /// When to remove files that were renamed away.
    DeleteFiles(TopicIdPartition),
    /// When to go on with a replica that moves to another log directory.
    Move(TopicIdPartition),
    /// When to forget producers that have been silent.
    ProducerExpiry,
    /// When a member of a group is late: `(shard, group, member)`.
    GroupMember(i32, Str, Str),
    /// When to end the waiting of a group's rebalance: `(shard, group)`.
    GroupRebalance(i32, Str),
    /// When a member is late to give partitions up or, if it speaks the classic protocol, to join or sync:
    /// `(shard, group, member)`.
    GroupRevocation(i32, Str, Str),
    /// When to look for offsets that have outlived their retention: the shard.
    OffsetExpiry(i32),
    /// When to look for transactions that take longer than their producers allow: the shard.
    TransactionTimeouts(i32),
    /// When to look for transactional ids that nobody has used for long: the shard.
    TransactionalIds(i32),
    /// When to try again to have markers written.
    Markers,
    /// When to ask a coordinator again whether a transaction has begun.
    Verification,
    /// When locks on records of a share group end.
    ShareLocks(SharePartitionKey),
    /// When to ask a share coordinator again.
    Persister,
    /// When to tell those who wait for the offsets topic that it is not there.
    OffsetsTopic,
    /// When to write a metadata snapshot at the latest.
    MetadataSnapshot,
    /// When the broker says again that it lives, or tries again to register.
    Lifecycle,
    /// When the metadata quorum has to look: for an election, a leader or a majority that does not come, a request to
    /// repeat, a fetch to answer with nothing.
    Quorum,
    /// When the active controller has something to do that nobody asks for.
    Controller(ControllerTimer),
}

impl Timer {
    /// The configuration key that takes effect when this timer fires, if there is exactly one.
    pub(crate) fn key(&self) -> Option<&'static str> {
        Some(match self {
            Self::Checkpoint(_) => "log.flush.offset.checkpoint.interval.ms",
            Self::SyncedOffsets(_) => "klamm.synced.offset.checkpoint.interval.ms",
            Self::Retention => "log.retention.check.interval.ms",
            Self::Compaction => "log.cleaner.backoff.ms",
            Self::DeleteFiles(_) => "file.delete.delay.ms",
            Self::OffsetExpiry(_) => "offsets.retention.check.interval.ms",
            Self::TransactionTimeouts(_) => "transaction.abort.timed.out.transaction.cleanup.interval.ms",
            Self::TransactionalIds(_) => "transaction.remove.expired.transaction.cleanup.interval.ms",
            Self::Verification => "add.partitions.to.txn.retry.backoff.ms",
            Self::ShareLocks(_) => "group.share.record.lock.duration.ms",
            Self::Forward | Self::AlterPartition | Self::Directories => "controller.quorum.retry.backoff.ms",
            Self::MetadataSnapshot => "metadata.log.max.snapshot.interval.ms",
            Self::Controller(ControllerTimer::PreferredLeaders) => "leader.imbalance.check.interval.seconds",
            Self::Controller(ControllerTimer::UncleanElections) => "unclean.leader.election.interval.ms",
            Self::Controller(ControllerTimer::Tokens) => "delegation.token.expiry.check.interval.ms",
            Self::Controller(ControllerTimer::Idle) => "metadata.max.idle.interval.ms",
            _ => return None,
        })
    }
}

/// What the active controller does by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ControllerTimer {
    /// When to fence a broker that has been silent for its session.
    Sessions,
    /// When to give leaderships back to the preferred replicas.
    PreferredLeaders,
    /// When to look for partitions without a leader that may have one at the price of lost records.
    UncleanElections,
    /// When to remove delegation tokens that have ended.
    Tokens,
    /// When to write a record although nothing happens.
    Idle,
}

impl ControllerTimer {
    /// All of them.
    pub(crate) const ALL: [Self; 5] =
        [Self::Sessions, Self::PreferredLeaders, Self::UncleanElections, Self::Tokens, Self::Idle];
}

/// Armed timers, ordered by deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Timers {
    by_deadline: SortedSet<(Timestamp, Timer)>,
    deadline_of: SortedMap<Timer, Timestamp>,
}

impl Timers {
    /// Lets `timer` fall due at `at`, replacing an earlier deadline of the same timer.
    pub(crate) fn arm(&mut self, timer: Timer, at: Timestamp) {
        let before = self.deadline_of.insert(timer.clone(), at);
        let mut entry = (at, timer);
        if let Some(before) = before.filter(|before| *before != at) {
            entry.0 = before;
            let removed = self.by_deadline.remove(&entry);
            assert!(removed, "the tables of timers by deadline and by name differ");
            entry.0 = at;
        }
        self.by_deadline.insert(entry);
    }

    /// Forgets `timer`; fine if it is not armed.
    pub(crate) fn cancel(&mut self, timer: &Timer) {
        if let Some(at) = self.deadline_of.remove(timer) {
            let removed = self.by_deadline.remove(&(at, timer.clone()));
            assert!(removed, "the tables of timers by deadline and by name differ");
        }
    }

    /// Whether `timer` will fall due.
    pub(crate) fn is_armed(&self, timer: &Timer) -> bool {
        self.deadline_of.contains_key(timer)
    }

    /// The earliest deadline.
    pub(crate) fn next(&self) -> Option<Timestamp> {
        self.by_deadline.first().map(|(at, _)| *at)
    }

    /// Takes one timer that is due, earliest first.
    pub(crate) fn pop_due(&mut self, now: Timestamp) -> Option<Timer> {
        if self.next()? > now {
            return None;
        }
        let (_, timer) = self.by_deadline.pop_first().expect("there is a next one");
        self.deadline_of.remove(&timer);
        Some(timer)
    }
}
