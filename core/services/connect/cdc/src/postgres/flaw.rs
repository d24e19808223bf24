//! Injected bugs of the connector, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of the connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// The slot is confirmed up to records whose offsets are not committed.
    ConfirmsUncommitted,
    /// The offsets of a running snapshot say that it is complete.
    SnapshotCompletesEarly,
    /// After a snapshot with an existing slot, streaming starts at the end of the log instead of at the slot.
    StreamsFromLogEnd,
    /// A task that resumes inside a transaction skips the rest of it.
    SkipsRestOfTransaction,
    /// A slot that no longer exists is created again, without a snapshot.
    RecreatesLostSlot,
    /// A table's new description is ignored if it has as many columns as the old one.
    #[doc(hidden)]
    RenameIgnored,
    /// An incremental snapshot delivers rows that have changed since it read them.
    #[doc(hidden)]
    ChunkKeepsChangedRows,
    /// An incremental snapshot delivers rows before the stream has reached their state.
    #[doc(hidden)]
    ChunkAheadOfStream,
    /// The offsets lack a running incremental snapshot.
    #[doc(hidden)]
    SnapshotNotResumed,
}

impl Flaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
