//! Injected bugs of the connectors, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of MirrorMaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// A group at offset 0 gets no checkpoint. Source: KAFKA-10048.
    NoCheckpointAtZero,
    /// An offset beyond the last mirrored record is translated as if the records up to it were mirrored. Source: KAFKA-12468.
    TranslatesBeyondMirrored,
    /// A run continues across a gap in the source's offsets.
    RunSpansGap,
    /// A topic that came from the target cluster is mirrored back.
    MirrorsCycle,
}

impl Flaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
