//! Deliberate mistakes, switched by name, that prove the checkers bite.
//!
//! Each is one guarded line at the decision it changes, compiled only with the feature `flaws`. None is ever
//! on by default, and never two at once.
//!
//! **Whether a mistake matters is the last thing that is asked.** Where a decision would be the same with it, nobody asks. So a
//! run without mistakes knows which of them would have changed it, and the others need not be tried.

#[cfg(feature = "flaws")]
use core::cell::Cell;
#[cfg(feature = "flaws")]
use core::sync::atomic::{AtomicBool, Ordering};

macro_rules! flaws {
    ($($(#[doc = $doc:literal])+ $name:ident = $slug:literal,)+) => {
        /// A historic bug that can be put back.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Flaw {
            $($(#[doc = $doc])+ $name,)+
        }

        impl Flaw {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The name people use.
            pub fn slug(self) -> &'static str {
                match self { $(Self::$name => $slug,)+ }
            }

            /// What goes wrong, in a sentence or two.
            pub fn mechanism(self) -> &'static str {
                match self { $(Self::$name => concat!($($doc),+).trim_ascii_start(),)+ }
            }
        }
    };
}

flaws! {
    // The log and its disk.
    /// A produce is completed when its write is issued, not when the promised sync has returned.
    AckBeforeFsync = "ack-before-fsync",
    /// Recovery takes a batch because its length fits, without looking at the CRC.
    RecoverySkipsCrc = "recovery-skips-crc",
    /// The parent directory is not synced after a file was created or renamed.
    DirEntryNotSynced = "dir-entry-not-synced",
    /// A replica that has lost what its disk had synced does not say so.
    DamagedReplicaStaysEligible = "damaged-replica-stays-eligible",
    /// What recovery has read back counts as synced, though nobody has synced it.
    RecoveryPointRunsAhead = "recovery-point-runs-ahead",
    /// A write that has failed counts, and the log goes on behind it.
    AppendAfterIoError = "append-after-io-error",
    /// The marker of an orderly stop stays when the next life begins.
    CleanMarkerSurvivesLoad = "clean-marker-survives-load",
    /// Retention takes what is old or too much, committed or not.
    RetentionPastHw = "retention-past-hw",
    /// A replica that moves to another log directory is taken for whole before its last records are copied.
    MovedReplicaLacksEnd = "moved-replica-lacks-end",

    // Idempotent producers.
    /// No cache of recent batches per producer: a repeated sequence is appended again.
    NoDedupeOnRetry = "no-dedupe-on-retry",
    /// A log that is cut remembers the batches of producers that went.
    ProducerStateBeforeAppend = "producer-state-before-append",
    /// Snapshots of producers are not synced, and taken for whole.
    ProducerSnapshotUnsynced = "producer-snapshot-unsynced",
    /// A producer is forgotten with its last record.
    ProducerStateDiesWithLog = "producer-state-dies-with-log",
    /// A block of producer ids overlaps the one before: two producers are taken for one.
    ProducerIdsOverlap = "producer-ids-overlap",
    /// A repeated batch is acknowledged at once, although the first copy is not committed.
    DuplicateAckedEarly = "duplicate-acked-early",

    // Transactions.
    /// A leader takes a transactional batch without asking the coordinator whether a transaction is open.
    LateProduceAfterAbort = "late-produce-after-abort",
    /// An answer of the coordinator counts although the transaction has ended since it was asked.
    VerifyThenAppendRace = "verify-then-append-race",
    /// The end of a transaction is decided by transactional id and epoch alone, and the epoch stays.
    DelayedEndTxn = "delayed-endtxn",
    /// A transaction that has timed out is aborted in the producer's epoch, which stays.
    TimeoutAbortNoBump = "timeout-abort-no-bump",
    /// What is part of a transaction is kept in the coordinator's memory until it ends.
    TxnBeginVolatile = "txn-begin-volatile",
    /// A coordinator takes an answer from before it lost its shard and got it back.
    LeadershipAba = "leadership-aba",
    /// A marker that comes again is refused, and its coordinator gives the transaction up.
    RepeatedMarkerRefused = "repeated-marker-refused",
    /// `read_committed` is given the record at the last stable offset, too.
    LsoOffByOne = "lso-off-by-one",
    /// OffsetFetch answers with the stable offset although a transactional commit is pending.
    PendingTxnOffsetVisible = "pending-txn-offset-visible",

    // Groups.
    /// A commit is taken whoever it is from, whatever generation or member epoch it names.
    CommitUnfencedGeneration = "commit-unfenced-generation",
    /// A member is given its partitions before those who hold them have given them up.
    AssignedBeforeRevoked = "assigned-before-revoked",
    /// A task of Kafka Streams is given to a member before another one has given it up.
    TaskBeforeRevoked = "task-before-revoked",
    /// A classic group that becomes one of the consumer protocol does not remember who holds what.
    UpgradeForgetsOwners = "upgrade-forgets-owners",
    /// A coordinator serves its groups from what it has read of its log so far.
    OffsetReadWhileLoading = "offset-read-while-loading",
    /// Offsets expire while a group rebalances, when nobody knows what it will subscribe to.
    OffsetsExpireDuringRebalance = "offsets-expire-during-rebalance",
    /// A coordinator that has lost its partition says yes to what was not committed yet.
    AnswersOutliveLeadership = "answers-outlive-leadership",
    /// A member that was fenced, and comes back as it is told to, is fenced again.
    FencedMemberStaysOut = "fenced-member-stays-out",

    // Share groups.
    /// A record is kept for the member it was given to until that decides or is gone.
    ShareLockWithoutEnd = "share-lock-without-end",
    /// A member is told that its decision counts before the share coordinator has written it.
    ShareAckBeforeWritten = "share-ack-before-written",
    /// The share coordinator takes what a leader writes that is not one any more.
    ShareLeaderUnfenced = "share-leader-unfenced",

    // Replication.
    /// A follower cuts its log at its own high watermark instead of comparing epochs with the leader.
    TruncOwnHw = "trunc-own-hw",
    /// A leader serves a follower by offset alone, whatever epoch it believes in and has fetched last.
    ZombieFetchUnfenced = "zombie-fetch-unfenced",
    /// A follower joins the ISR at the leader's high watermark, without having reached the start of its epoch.
    IsrJoinBelowEpochStart = "isr-join-below-epoch-start",
    /// A fetch that is answered with a diverging epoch still counts as what the follower holds.
    DivergingFetchCounts = "diverging-fetch-counts",
    /// A smaller ISR counts as soon as it is proposed.
    ShrinkAppliedBeforeAck = "shrink-applied-before-ack",
    /// A follower takes an answer to a fetch that is not open any more.
    StaleFetchResponseApplied = "stale-fetch-response-applied",
    /// Consumers are given everything up to the log's end.
    VisibleBeyondCommitted = "visible-beyond-committed",
    /// A leader names no epoch when histories differ, only the end of the follower's.
    TruncSingleRound = "trunc-single-round",

    // Stale epochs and offsets.
    /// The controller accepts an ISR change from a leader that does not know the current partition epoch.
    StalePartitionEpochAccepted = "stale-partition-epoch-accepted",
    /// A leader appends the transaction marker of a coordinator that has a successor.
    StaleCoordinatorWritesMarker = "stale-coordinator-writes-marker",
    /// A heartbeat of an old generation is rejected, but renews the member's session.
    StaleHeartbeatRenewsSession = "stale-heartbeat-renews-session",
    /// A new leader returns its high watermark as the latest offset before it has reached the start of its epoch (KIP-207).
    LatestOffsetGoesBack = "latest-offset-goes-back",
    /// A running broker that loads a metadata snapshot skips partitions that have the same leader as before.
    SnapshotSkipsSameLeader = "snapshot-skips-same-leader",

    // Compaction.
    /// Only the active segment bounds compaction, not the high watermark and the last stable offset.
    CompactPastHw = "compact-past-hw",
    /// The index of aborted transactions is made from what was looked at, not from the rest of the segment.
    MarkerLostPartialClean = "marker-lost-partial-clean",
    /// Each segment is compacted without knowing which transactions have records in the ones before.
    TxnStateLostBetweenSegments = "txn-state-lost-between-segments",
    /// A coordinator that is being loaded moves on by the records it reads, not by the offsets that were read.
    LoaderSpinsOnGap = "loader-spins-on-gap",
    /// A replica goes on where it ends, although tombstones or markers it has not got are gone from its leader.
    LaggingReplicaMissesMarker = "lagging-replica-misses-marker",
    /// A replica that has nothing, and knows no epoch to compare, goes on where its log would begin, although its leader
    /// has older records.
    EmptyReplicaGoesOn = "empty-replica-goes-on",
    /// A log is cut where histories part, although compaction has taken what lies below because of what lies above.
    CutBelowCompaction = "cut-below-compaction",

    // Retention and expiry.
    /// Retention compares the timestamp of a segment's first batch with `retention.ms`, not its largest timestamp.
    RetentionByFirstTimestamp = "retention-by-first-timestamp",
    /// Compaction gives tombstones and transaction markers a delete horizon without `delete.retention.ms`.
    TombstoneRemovedEarly = "tombstone-removed-early",
    /// The state of a producer expires although its transaction is open.
    ProducerExpiresInTransaction = "producer-expires-in-transaction",
    /// The offsets of an empty group expire by the time of their commit, not by the time at which the group became empty.
    OffsetsExpireFromCommit = "offsets-expire-from-commit",
    /// A transactional id whose last transaction was aborted never expires.
    AbortedIdNeverExpires = "aborted-id-never-expires",
    /// Only the largest timestamp of a batch is compared with the topic's limits.
    OldTimestampAccepted = "old-timestamp-accepted",

    // Clients.
    /// A producer that is not idempotent puts a batch that has to be repeated behind the others.
    RetryReorders = "retry-reorders",
    /// An idempotent producer that begins a new epoch numbers its batches in the wrong order.
    ResequenceOrder = "resequence-order",
    /// Who processes records in transactions goes on behind those whose transaction was aborted.
    PositionAfterAbort = "position-after-abort",
    /// A consumer does not say which epoch it has read last, and goes on in what has become another history.
    ConsumerReadsOn = "consumer-reads-on",
    /// A consumer that has gone to another position takes the answer to a fetch from the one before.
    LeftPositionFetched = "left-position-fetched",

    // The metadata quorum.
    /// A voter that has lost synced records, or its vote, votes with what it has left.
    DamagedVoterVotes = "damaged-voter-votes",
    /// Epoch and vote count when they are written under their name, not when that name is synced.
    VoteNotDurable = "vote-not-durable",
    /// A controller that led the quorum when it stopped leads on in the same epoch after its restart.
    LeaderResumesSameEpoch = "leader-resumes-same-epoch",
    /// The quorum's leader commits whatever a majority holds, also before a record of its own epoch is among it.
    CommitPriorEpoch = "commit-prior-epoch",
    /// A voter fetches on before what it has appended is synced: the fetch says that it is.
    VoterFetchBeforeFlush = "voter-fetch-before-flush",
    /// A metadata snapshot is named by the last offset in it, not by the first one behind it.
    SnapshotIdOffByOne = "snapshot-id-off-by-one",
    /// The voters are changed again while a change of them is not committed.
    TwoVoterChangesInFlight = "two-voter-changes-in-flight",
    /// kraft.version 1 begins with the voters that the leader has heard of, not with all that are configured.
    SilentVoterLeftOut = "silent-voter-left-out",

    // The controller.
    /// A replica that has restarted since its leader saw what it has is put into the ISR.
    StaleBrokerEpochJoinsIsr = "stale-broker-epoch-joins-isr",
    /// The controller answers when it has decided, not when the quorum has taken it.
    DeposedControllerWrites = "deposed-controller-writes",
    /// Where nobody in sync or eligible is there, anybody is elected, although the topic would rather wait.
    UncleanWhenDisabled = "unclean-when-disabled",
    /// A broker that is fenced or shutting down is put into the ISR.
    FencedReplicaJoinsIsr = "fenced-replica-joins-isr",
    /// No eligible replicas: the last member of an ISR stays in it, whatever it has lost.
    LastReplicaStanding = "last-replica-standing",
    /// A broker that is back before its session has ended keeps its place in every ISR.
    FastRebootKeepsIsr = "fast-reboot-keeps-isr",
    /// A broker whose session has ended is fenced, and goes on leading what it led.
    FencedLeaderStays = "fenced-leader-stays",
    /// A partition that moves waits for every replica, also for one that it had before and that is down.
    MoveWaitsForAll = "move-waits-for-all",
    /// A controller whose registration got no answer does not register again.
    RegistrationNotRepeated = "registration-not-repeated",

    // Who may do what.
    /// What was decided about access counts on when the rules have changed.
    AnswerOfOldRules = "answer-of-old-rules",
    /// A request that a broker has passed on may do what the broker may.
    ForwardedAsBroker = "forwarded-as-broker",
    /// A rule that denies counts only if no rule with a longer name allows.
    DenyLosesToLongerPrefix = "deny-loses-to-longer-prefix",
    /// Who has taken more than its quota is told to wait, and served if it does not.
    QuotaIsAdvice = "quota-is-advice",

    // Mixed requests, and the ACLs, quotas and users in the metadata.
    /// A denied batch is appended all the same if it is not the first of its request.
    DeniedBatchAppended = "denied-batch-appended",
    /// ListOffsets reports a forbidden topic that does not exist as unknown, so a denial reveals that a topic exists.
    DenialRevealsTopic = "denial-reveals-topic",
    /// A waiting fetch returns records although its permission was revoked in the meantime.
    WaitingFetchKeepsAccess = "waiting-fetch-keeps-access",
    /// A deletion of ACLs with a MATCH filter is acknowledged, but leaves prefixed and wildcard ACLs in place.
    AclDeletionLost = "acl-deletion-lost",
    /// A metadata snapshot omits client quotas.
    SnapshotOmitsQuotas = "snapshot-omits-quotas",
    /// A metadata snapshot omits SCRAM credentials.
    SnapshotOmitsCredentials = "snapshot-omits-credentials",

    // Who may come in.
    /// A login counts for as long as its connection lasts, also when its user is gone.
    LoginOutlivesUser = "login-outlives-user",
    /// A delegation token lets in until it is removed, also when it has ended.
    EndedTokenLetsIn = "ended-token-lets-in",

    // Figures.
    /// Who has led a partition goes on telling its leader's figures.
    GaugeOutlivesLeadership = "gauge-outlives-leadership",
    /// The time line goes on telling that nobody leads a partition, when somebody has been elected.
    OutageOutlivesElection = "outage-outlives-election",

    // The scrubber.
    /// The scrubber accepts a batch because its length and offsets fit, without comparing the CRC.
    ScrubSkipsCrc = "scrub-skips-crc",

    // The blind test: authorization, fencing and expiry, written without knowledge of the checks.
    /// DeleteTopics by topic id needs only the permission to describe the topic.
    DeleteByIdNeedsDescribe = "delete-by-id-needs-describe",
    /// AddOffsetsToTxn does not check the permission to read the group.
    AddOffsetsSkipsGroup = "add-offsets-skips-group",
    /// ListTransactions includes transactional ids that the user may not describe.
    ListTransactionsUnfiltered = "list-transactions-unfiltered",
    /// Of the topics in a subscription, only the last one decides the authorization.
    SubscriptionChecksLastTopic = "subscription-checks-last-topic",
    /// Cached authorization decisions survive the installation of a metadata snapshot.
    SnapshotKeepsDecisions = "snapshot-keeps-decisions",
    /// A classic group accepts a heartbeat with an old generation.
    HeartbeatOldGeneration = "heartbeat-old-generation",
    /// AddPartitionsToTxn and AddOffsetsToTxn accept an old producer epoch.
    AddToTxnOldEpoch = "add-to-txn-old-epoch",
    /// An incremental fetch is served with an old session epoch.
    FetchSessionOldEpoch = "fetch-session-old-epoch",
    /// The offsets of a KIP-848 group expire although its members subscribe to the topic.
    SubscribedOffsetsExpire = "subscribed-offsets-expire",
    /// Retention by size deletes a segment although that leaves less than `retention.bytes`.
    RetentionBytesOvershoots = "retention-bytes-overshoots",
    /// A transactional id expires while its transaction is in progress.
    ActiveTxnIdExpires = "active-txn-id-expires",
}

impl Flaw {
    /// The flaw of that name.
    pub fn from_slug(slug: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|flaw| flaw.slug() == slug)
    }
}

/// Mistakes that were asked about. Those that were not would have changed nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FlawSet(u128);

/// The name that [`FlawSet`] had first.
pub type Asked = FlawSet;

impl FlawSet {
    /// Whether somebody has asked about this one.
    pub fn contains(self, flaw: Flaw) -> bool {
        self.0 & Self::bit(flaw) != 0
    }

    const fn bit(flaw: Flaw) -> u128 {
        1 << flaw as u32
    }
}

#[cfg(feature = "flaws")]
std::thread_local! {
    /// A simulated run has one thread, and a thread one run at a time.
    static ASKED: Cell<FlawSet> = const { Cell::new(FlawSet(0)) };
}

/// Whether anybody in this process wants to know what was asked. A broker that serves has one branch more for each question.
#[cfg(feature = "flaws")]
static IS_NOTED: AtomicBool = AtomicBool::new(false);

/// What this thread was asked about since the last call. The first call in a process begins the notes.
#[cfg(feature = "flaws")]
pub fn take_asked() -> FlawSet {
    IS_NOTED.store(true, Ordering::Relaxed);
    ASKED.take()
}

/// Whether this mistake is the one that is switched on.
#[inline]
pub fn is_on(switched_on: Option<Flaw>, flaw: Flaw) -> bool {
    #[cfg(feature = "flaws")]
    if IS_NOTED.load(Ordering::Relaxed) {
        ASKED.set(FlawSet(ASKED.get().0 | FlawSet::bit(flaw)));
    }
    cfg!(feature = "flaws") && switched_on == Some(flaw)
}
