//! Injected bugs of the clients, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of a client machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ClientFlaw {
    /// A revocation is acknowledged before the owner has confirmed it.
    RevocationNotAwaited,
    /// A KIP-848 member acknowledges an assignment while it still fetches the revoked partitions.
    AcknowledgedWhileFetching,
    /// A fenced KIP-848 member keeps its partitions.
    FencedMemberKeepsPartitions,
    /// An incremental fetch omits a partition whose position was moved.
    SessionOmitsMovedPartition,
}

impl ClientFlaw {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::RevocationNotAwaited,
        Self::AcknowledgedWhileFetching,
        Self::FencedMemberKeepsPartitions,
        Self::SessionOmitsMovedPartition,
    ];

    /// Whether injected bugs have an effect in this build.
    pub const ARE_BUILT: bool = cfg!(feature = "flaws");

    /// The name on the command line.
    pub fn slug(self) -> &'static str {
        match self {
            Self::RevocationNotAwaited => "revocation-not-awaited",
            Self::AcknowledgedWhileFetching => "acknowledged-while-fetching",
            Self::FencedMemberKeepsPartitions => "fenced-member-keeps-partitions",
            Self::SessionOmitsMovedPartition => "session-omits-moved-partition",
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
