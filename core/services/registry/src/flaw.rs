//! Injected bugs, with which the simulator shows that its checks detect them.
//!
//! They have an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of the registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RegistryFlaw {
    /// The leader decides without having read the topic to its end.
    IdFromStaleRead,
    /// A deposed leader keeps writing, and its successor does not fence it.
    DeposedLeaderWrites,
    /// A write is acknowledged before its transaction is committed.
    AcknowledgedBeforeCommit,
    /// The next id follows the highest one that still exists.
    DeletedIdReused,
    /// A registration that had to wait is not compared with the versions written in the meantime.
    CompatibilityCheckedOnce,
    /// A read is answered without reading the topic to its end.
    ReadWithoutCatchUp,
    /// The leader does not replace a producer that has failed.
    ProducerNotReplaced,
    /// The leader waits for its barrier record, also if compaction has removed it.
    CompactedBarrierAwaited,
}

impl RegistryFlaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
