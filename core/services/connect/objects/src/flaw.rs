//! Injected bugs of the sink, with which the simulator shows that its checks detect them.
//!
//! Each has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of the sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// The journal is written without a condition.
    UnconditionalJournal,
    /// After a conflict, a task writes the buffered records that another task has committed.
    ConflictKeepsRecords,
    /// A task that finds objects in a journal does not write them.
    RecoverySkipsObjects,
    /// An upload with an unknown outcome counts as written.
    UnknownAsWritten,
    /// A task starts at the committed offset of its group, whatever the journal says.
    JournalOffsetIgnored,
}

impl Flaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
