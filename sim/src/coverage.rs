//! What must sometimes happen: points that a campaign of some hundred seeds ought to reach.
//!
//! A green run that explored nothing proves nothing. Each point is hit from what really happened (an
//! observation of a node, a counter of a disk, an answer to a client), never from what was planned.

use core::fmt;

macro_rules! points {
    ($($(#[doc = $doc:literal])+ $name:ident = $slug:literal,)+) => {
        /// Something that must sometimes happen.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Point {
            $($(#[doc = $doc])+ $name,)+
        }

        impl Point {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The name in reports.
            pub fn slug(self) -> &'static str {
                match self { $(Self::$name => $slug,)+ }
            }

            /// What has happened when it is hit, in a sentence.
            pub fn meaning(self) -> &'static str {
                match self { $(Self::$name => concat!($($doc),+).trim_ascii(),)+ }
            }

            /// The point of that name.
            pub fn from_slug(slug: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|point| point.slug() == slug)
            }
        }
    };
}

points! {
    /// Records were committed in a partition.
    RecordsCommitted = "records-committed",
    /// A consumer was given a record that somebody has sent.
    RecordRead = "record-read",
    /// A record that was found in the end was held against what was promised.
    RecordCompared = "record-compared",
    /// A process was killed.
    Crash = "crash",
    /// The power went.
    PowerLoss = "power-loss",
    /// The power went on all machines of a cluster at once.
    PowerLossOfAll = "power-loss-of-all",
    /// The power went while something was not synced.
    UnsyncedLoss = "power-loss-with-unsynced-data",
    /// A file showed a state after a power loss that it never had before.
    TornFile = "torn-file",
    /// A creation, rename or removal was undone by a power loss.
    NameUndone = "name-undone",
    /// Voters that were configured stand in the metadata log from now on: kraft.version is 1.
    VotersRecorded = "voters-recorded",
    /// A controller was made a voter of the metadata quorum.
    VoterAdded = "voter-added",
    /// A voter of the metadata quorum was removed.
    VoterRemoved = "voter-removed",
    /// A change of the voters was put off: another one was under way, or the new voter was not there yet.
    VoterChangePutOff = "voter-change-put-off",
    /// A voter has told that it is found elsewhere, and that was committed.
    VoterMoved = "voter-moved",
    /// The disk of a controller was replaced by an empty one.
    DiskReplaced = "disk-replaced",
    /// A change of the voters that was asked for before was executed while only a core was healed, which has no majority
    /// of the new ones.
    CoreOvertaken = "core-overtaken",
    /// So many voters were replaced that those who are left are no majority. Nobody may demand anything any more.
    QuorumLost = "quorum-lost",
    /// Only a core of the cluster was healed.
    CoreHealed = "core-healed",
    /// The core had partitions to serve, and served them.
    CoreServes = "core-serves",
    /// An operator has decided who leads where nobody might.
    DecidedByOperator = "decided-by-operator",
    /// An operator has moved the leader of a coordinator's partition.
    CoordinatorMoved = "coordinator-moved",
    /// A log was compacted to some end.
    Compacted = "log-compacted",
    /// A follower had missed tombstones or markers that are gone, and copied the log anew.
    BegunAnew = "replica-begun-anew",
    /// Somebody else than before leads a partition.
    Failover = "failover",
    /// A transaction was looked at before it was decided.
    OpenTransactionLookedAt = "open-transaction-looked-at",
    /// A follower was taken into an ISR.
    JoinedIsr = "joined-isr",
    /// The controller has called an election unclean.
    UncleanElection = "unclean-election",
    /// The last known leader was elected, because nobody was in sync or eligible.
    LastKnownElected = "last-known-leader-elected",
    /// A follower has cut its log because its leader has another history.
    LogTruncated = "log-truncated",
    /// A record acknowledged with acks=1 was not on the replica that was elected.
    LostByFailover = "lost-by-failover",
    /// A record acknowledged under `written` was lost with the power of too many replicas.
    LostByPower = "lost-by-power",
    /// A record acknowledged with acks=1 was lost with its leader's disk.
    LostWithDisk = "lost-with-disk",
    /// An acknowledged record was lost by an unclean election.
    LostByUncleanElection = "lost-by-unclean-election",
    /// A replica was found to lack what its disk had synced.
    SyncedRecordsLost = "synced-records-lost",
    /// The scrubber verified a log.
    LogScrubbed = "log-scrubbed",
    /// The scrubber found a corrupt segment.
    CorruptionScrubbed = "corruption-found-by-scrub",
    /// Recovery found bytes at the end of a log that were no whole batches.
    TornTail = "torn-tail-cut",
    /// A node was killed before it was ready.
    CrashInRecovery = "crash-in-recovery",
    /// A node lost power before it was ready.
    PowerLossInRecovery = "power-loss-in-recovery",
    /// A node started after an orderly stop.
    CleanStart = "clean-start",
    /// A node started after anything else.
    UncleanStart = "unclean-start",
    /// A node was stopped in good order.
    OrderlyStop = "orderly-stop",
    /// A node stood still for a while.
    Pause = "pause",
    /// A node was slow for a while.
    SlowNode = "slow-node",
    /// A wall clock jumped forward.
    ClockForward = "clock-jump-forward",
    /// A wall clock jumped back.
    ClockBack = "clock-jump-back",
    /// A connection was reset.
    Reset = "connection-reset",
    /// A frame was lost with its connection.
    LostFrame = "frame-lost-in-flight",
    /// A reply was lost with its connection.
    LostReply = "reply-lost-in-flight",
    /// One end of a connection did not notice that the other was gone.
    HalfOpen = "half-open-connection",
    /// A node was answered by another one.
    PeerAnswered = "node-answered-by-node",
    /// A client learned that somebody else leads a partition.
    LeaderMoved = "leader-moved",
    /// A client was told who leads by a node that does not.
    LeaderTold = "leader-told-by-another",
    /// A consumer was sent to a replica in its rack.
    SentToFollower = "consumer-sent-to-follower",
    /// A consumer was given records by a follower.
    FollowerRead = "follower-read",
    /// A node has logged in at another one.
    PeerLoggedIn = "node-logged-in-at-node",
    /// Somebody who may has logged in.
    GuestLoggedIn = "guest-logged-in",
    /// Somebody has logged in with a delegation token.
    TokenShown = "token-shown",
    /// Somebody was not let in.
    GuestRefused = "guest-refused",
    /// A user was added, changed or removed.
    UserChanged = "user-changed",
    /// A connection was closed because its login had ended.
    LoginEnded = "login-ended",
    /// A node lost its connection to another one.
    PeerLost = "connection-between-nodes-lost",
    /// A connection stalled.
    Stall = "connection-stall",
    /// A request was executed after its client had given it up.
    GhostRequest = "ghost-request",
    /// A request between nodes arrived three or more elections, ISR expansions or broker changes after it was sent.
    LateRequest = "request-several-changes-late",
    /// A node rejected a request of the run whose epoch it had to know to be stale.
    StaleRequestRejected = "stale-request-rejected",
    /// A copy of a node rejected a probe with a wrong epoch.
    ProbeRejected = "fencing-probe-rejected",
    /// A consumer was fenced because another one has its instance id.
    InstanceFenced = "instance-fenced",
    /// A listed offset was compared with one from an earlier leader epoch.
    OffsetListedAfterElection = "offset-listed-after-election",
    /// A running broker caught up from a metadata snapshot.
    SnapshotWhileServing = "snapshot-fetched-while-serving",
    /// A commit that its client had given up was executed behind newer ones.
    GhostCommit = "ghost-commit",
    /// A coordinator that had not heard of its successor has told an offset from before.
    StaleOffset = "stale-offset-read",
    /// A stable offset was asked for while a transaction was about to replace it.
    OffsetUnstable = "offset-unstable",
    /// A transaction of the old protocol was ended by a marker of the one before, which its coordinator had given up.
    GhostMarker = "ghost-marker",
    /// A read failed.
    ReadError = "disk-read-error",
    /// A write failed.
    WriteError = "disk-write-error",
    /// A sync failed.
    SyncError = "disk-sync-error",
    /// A disk was full.
    NoSpace = "disk-full",
    /// A disk was slow for a while.
    SlowDisk = "slow-disk",
    /// A log directory was given up by its node.
    LogDirFailed = "log-dir-failed",
    /// A node has gone on without one of its log directories.
    DirectoryLost = "log-dir-lost",
    /// A node with several log directories has started.
    SeveralDirectories = "several-log-dirs",
    /// A start has copied records from the journal into their segments.
    JournalReplayed = "journal-replayed",
    /// A segment was closed and a new one begun.
    SegmentRolled = "segment-rolled",
    /// An operator has asked for preferred leaders and got some.
    PreferredElected = "preferred-leader-elected",
    /// An operator has changed a setting of a topic.
    SettingAltered = "setting-altered",
    /// Retention by time removed records.
    RetentionTime = "retention-by-time",
    /// Retention by size removed records.
    RetentionSize = "retention-by-size",
    /// A partition was told to move to other brokers.
    Reassigned = "reassigned",
    /// A replica was moved to another log directory of its broker, and used there.
    DirectoryChanged = "directory-changed",
    /// A move was taken back.
    ReassignmentCancelled = "reassignment-cancelled",
    /// Moves were slowed down.
    ReplicationThrottled = "replication-throttled",
    /// `DeleteRecords` removed records.
    RecordsDeleted = "records-deleted",
    /// `DeleteRecords` was given up, because a replica had not heard of it in time.
    DeletionTimedOut = "deletion-timed-out",
    /// A batch that had been appended was sent again.
    Retried = "batch-sent-again",
    /// A repeated batch was answered with its first offset.
    DuplicateAnswered = "duplicate-answered",
    /// A producer lost its place and began anew.
    ProducerReset = "producer-began-anew",
    /// A fetch read from the disk what was not in memory any more.
    ColdRead = "cold-read",
    /// A fetch session was evicted or forgotten.
    SessionLost = "fetch-session-lost",
    /// A metadata snapshot was written.
    MetadataSnapshot = "metadata-snapshot",
    /// An access rule was made or taken back.
    AccessChanged = "access-changed",
    /// A tenant got what the rules allow.
    AccessAllowed = "access-allowed",
    /// A tenant was refused what the rules forbid.
    AccessDenied = "access-denied",
    /// A client was told to wait because of its quota.
    ClientThrottled = "client-throttled",
    /// A topic was deleted.
    TopicDeleted = "topic-deleted",
    /// A consumer had to begin again at another offset.
    OffsetOutOfRange = "offset-out-of-range",
    /// A committed offset has outlived its retention, with nobody in its group, and is gone.
    OffsetExpired = "offset-expired",
    /// A committed offset was read back after a restart.
    CommitSurvived = "commit-read-back-after-restart",
    /// A producer was told that its transaction is committed.
    TransactionCommitted = "transaction-committed",
    /// A producer was told that its transaction is aborted.
    TransactionAborted = "transaction-aborted",
    /// A transaction was open for too long, and was aborted.
    TransactionTimedOut = "transaction-timed-out",
    /// The end of a transaction was asked for again, because the answer was lost.
    EndOfTransactionRepeated = "end-of-transaction-repeated",
    /// A member of a group was given its partitions.
    PartitionsAssigned = "partitions-assigned",
    /// A member of a streams group was given tasks.
    TasksAssigned = "tasks-assigned",
    /// A member of the classic protocol was let into a group of the consumer protocol.
    MixedGroup = "mixed-group",
    /// A group whose members are changed from one protocol to the other was a classic one, and one of its members assigned.
    ClassicAgain = "classic-again",
    /// A member of the consumer protocol was asked to give up partitions.
    PartitionsRevoked = "partitions-revoked",
    /// A member of the consumer protocol was told that its epoch is not the one it is in.
    MemberFenced = "member-fenced",
    /// A commit was refused because its member epoch is too old.
    StaleMemberEpoch = "stale-member-epoch",
    /// An instance id was still somebody else's.
    InstanceUnreleased = "instance-unreleased",
    /// A member of a share group was given records.
    ShareGiven = "share-record-given",
    /// A member of a share group was given records that somebody had before.
    ShareGivenAgain = "share-record-given-again",
    /// A member of a share group was told that a record is done.
    ShareAccepted = "share-record-done",
    /// A member of a share group was late with its decision.
    ShareLockLost = "share-lock-lost",
    /// A share group has nothing left to do.
    ShareFinished = "share-group-finished",
    /// A producer as programs use it has given up a record.
    SenderGaveUp = "sender-gave-up",
    /// A pipeline was told that its input is processed.
    PipelineCommitted = "pipeline-committed",
    /// A pipeline had to process something again.
    PipelineAborted = "pipeline-aborted",
    /// A pipeline ended because another one has its transactional id.
    PipelineFenced = "pipeline-fenced",
    /// A pipeline ended without knowing whether its last input is processed.
    PipelineInDoubt = "pipeline-in-doubt",
    /// What a pipeline has committed was read.
    PipelineOutputRead = "pipeline-output-read",
    /// A group was rebalanced.
    GroupRebalanced = "group-rebalanced",
    /// A member of a group was removed because it was silent.
    MemberExpired = "member-expired",
    /// An idle connection was closed by its node.
    IdleClosed = "idle-connection-closed",
    /// A node refused to start on a damaged directory.
    Refused = "start-refused",
    /// Damage at rest was done to a disk.
    Damage = "damage-at-rest",
    /// One of several copies was damaged.
    CopyDamaged = "copy-damaged",
    /// An acknowledged record was lost by damage that nobody can make good.
    LostByDamage = "lost-by-damage",
    /// Damaged records were noticed by whoever read them.
    DamageNoticed = "damage-noticed",
    /// A consumer was given a whole batch of another partition, which the disk had written to a wrong place.
    AstrayRead = "astray-read",
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.slug())
    }
}

/// How often each point was hit. Merging is addition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage(Vec<u64>);

impl Default for Coverage {
    fn default() -> Self {
        Self(vec![0; Point::ALL.len()])
    }
}

impl Coverage {
    /// It has happened.
    pub fn hit(&mut self, point: Point) {
        self.add(point, 1);
    }

    /// It has happened so many times.
    pub fn add(&mut self, point: Point, times: u64) {
        self.0[point as usize] += times;
    }

    /// How often it has happened.
    pub fn count(&self, point: Point) -> u64 {
        self.0[point as usize]
    }

    /// Adds what another run has reached.
    pub fn merge(&mut self, other: &Self) {
        for (count, more) in self.0.iter_mut().zip(&other.0) {
            *count += more;
        }
    }

    /// Whether something was committed, read, compared or judged at all: a run without is no proof of anything.
    pub fn is_proof(&self) -> bool {
        let proofs = [
            Point::RecordsCommitted,
            Point::RecordRead,
            Point::RecordCompared,
            Point::AccessAllowed,
            Point::AccessDenied,
            Point::GuestRefused,
            Point::TokenShown,
            Point::ClientThrottled,
        ];
        proofs.into_iter().any(|point| self.count(point) > 0)
    }

    /// Points that were never hit.
    pub fn never(&self) -> impl Iterator<Item = Point> + '_ {
        Point::ALL.iter().copied().filter(|point| self.count(*point) == 0)
    }
}

#[cfg(test)]
mod tests {

    use klamm_core::sorted::SortedSet;

    use super::*;

    #[test]
    fn points_are_counted_apart_and_merged_by_addition() {
        let mut coverage = Coverage::default();
        coverage.hit(Point::Crash);
        let mut other = Coverage::default();
        other.add(Point::Crash, 2);
        other.hit(Point::DamageNoticed);
        coverage.merge(&other);
        assert_eq!(coverage.count(Point::Crash), 3);
        assert_eq!(coverage.count(Point::DamageNoticed), 1);
        assert_eq!(coverage.never().count(), Point::ALL.len() - 2);
    }

    #[test]
    fn no_two_points_have_one_name() {
        let slugs: SortedSet<&str> = Point::ALL.iter().map(|point| point.slug()).collect();
        assert_eq!(slugs.len(), Point::ALL.len());
    }
}
