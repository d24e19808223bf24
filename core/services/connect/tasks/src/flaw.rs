//! Injected bugs of the runner, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of the runner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// A source commits the offset of a record that Kafka has not acknowledged.
    CommitsUnacknowledged,
    /// A task reads offsets of transactions that were aborted.
    ReadsAbortedOffsets,
    /// An exactly-once task writes its offsets in the transaction after that of their records.
    OffsetsInNextTransaction,

    /// A sink commits the offsets that it has consumed, instead of those that are durable.
    CommitsConsumed,
    /// A sink commits the offset of a dead letter that Kafka has not acknowledged.
    DeadLetterNotAwaited,

    /// The panic of a connector or task ends its worker.
    PanicEscapes,
    /// A task reports that it is paused, and continues.
    #[doc(hidden)]
    PauseOnlyReported,
}

impl Flaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
