//! Injected bugs of the runtime, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of a stream thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Flaw {
    /// At-least-once commits offsets before the output is acknowledged.
    OffsetsBeforeAcks,
    /// Restoration reads aborted transactions.
    RestoreReadsAborted,
    /// Restoration ends at the last stable offset, before an open transaction (KAFKA-10167).
    RestoreEndsEarly,
    /// The state of an aborted transaction is written to the local store.
    DirtyStateKept,
    /// Committed offsets are read while a transaction is about to change them (KIP-447).
    UnstableOffsets,
    /// The metadata of committed offsets is ignored, and with it the stream time (KAFKA-7994).
    StreamTimeForgotten,
    /// Restoration waits for a record at the offset of a transaction marker (KAFKA-6190).
    RestoreStallsAtMarker,
    /// A fenced member keeps its tasks.
    LossIgnored,
    /// The local checkpoint names a changelog offset beyond the state that it belongs to.
    CheckpointAhead,
    /// A query under exactly-once does not wait for the commit. It is not in [`Flaw::ALL`]: the SQL server injects it.
    QueryReadsUncommitted,
    /// A standby advances its offset without applying the last record of a fetch.
    #[doc(hidden)]
    StandbySkipsRecord,
    /// An interactive query ignores the last key of its range.
    #[doc(hidden)]
    RangeUnbounded,
}

impl Flaw {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::OffsetsBeforeAcks,
        Self::RestoreReadsAborted,
        Self::RestoreEndsEarly,
        Self::DirtyStateKept,
        Self::UnstableOffsets,
        Self::StreamTimeForgotten,
        Self::RestoreStallsAtMarker,
        Self::LossIgnored,
        Self::CheckpointAhead,
        Self::StandbySkipsRecord,
        Self::RangeUnbounded,
    ];

    /// Whether injected bugs have an effect in this build.
    pub const ARE_BUILT: bool = cfg!(feature = "flaws");

    /// The name on the command line.
    pub const fn slug(self) -> &'static str {
        match self {
            Self::OffsetsBeforeAcks => "offsets-before-acks",
            Self::RestoreReadsAborted => "restore-reads-aborted",
            Self::RestoreEndsEarly => "restore-ends-early",
            Self::DirtyStateKept => "dirty-state-kept",
            Self::UnstableOffsets => "unstable-offsets",
            Self::StreamTimeForgotten => "stream-time-forgotten",
            Self::RestoreStallsAtMarker => "restore-stalls-at-marker",
            Self::LossIgnored => "loss-ignored",
            Self::CheckpointAhead => "checkpoint-ahead",
            Self::QueryReadsUncommitted => "query-reads-uncommitted",
            Self::StandbySkipsRecord => "standby-skips-record",
            Self::RangeUnbounded => "range-unbounded",
        }
    }

    /// One line for a list of injected bugs.
    pub const fn description(self) -> &'static str {
        match self {
            Self::OffsetsBeforeAcks => "at-least-once commits offsets before the output is acknowledged",
            Self::RestoreReadsAborted => "restoration reads aborted transactions",
            Self::RestoreEndsEarly => "restoration ends at the last stable offset (KAFKA-10167)",
            Self::DirtyStateKept => "the state of an aborted transaction is written to the local store",
            Self::UnstableOffsets => "a task starts from offsets that a transaction is changing (KIP-447)",
            Self::StreamTimeForgotten => {
                "stream time is not restored from the committed offsets (KAFKA-7994)"
            }
            Self::RestoreStallsAtMarker => "restoration never passes a final transaction marker (KAFKA-6190)",
            Self::LossIgnored => "a fenced member keeps its tasks",
            Self::CheckpointAhead => "the local checkpoint is ahead of the local state",
            Self::QueryReadsUncommitted => "a query reads the state of an open transaction",
            Self::StandbySkipsRecord => "a standby does not apply the last record of a fetch",
            Self::RangeUnbounded => "an interactive query ignores the last key of its range",
        }
    }

    /// The bug with this name.
    pub fn from_slug(slug: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|flaw| flaw.slug() == slug)
    }

    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        Self::ARE_BUILT && injected == Some(self)
    }
}
