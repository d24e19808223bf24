//! Injected bugs of the sink, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of the JDBC sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// A transaction whose connection was lost counts as committed.
    UnknownIsCommitted,
    /// Of several changes of one key in a batch, the first is written instead of the last.
    ReducesToFirst,
    /// A transaction neither locks its partitions nor checks their stored offsets, so a late one can undo newer changes.
    UnfencedWrite,
}

impl Flaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
