//! Injected bugs, with which the simulator shows that its checks detect them.

/// An injected bug. It has an effect only in a build with the Cargo feature `flaws`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// The planner ignores racks.
    RacksIgnored,
    /// An executor that takes over a plan does not resume the moves that were started.
    StartedMovesForgotten,
    /// A throttle is set without being recorded in the topic.
    ThrottleNotRecorded,
    /// A throttle rate that another client has set is replaced, and later removed.
    ForeignThrottleReplaced,
    /// An executor continues after another one has claimed the plan.
    FencingIgnored,
    /// Brokers are drained without being cordoned.
    CordonSkipped,
    /// The executor truncates the moved topic, and not the topic of the plans.
    WrongTopicTruncated,
    /// A plan runs with the default limits instead of those of its request.
    #[doc(hidden)]
    LimitsIgnored,
    /// A plan copies replicas to other brokers than its request allows.
    #[doc(hidden)]
    DestinationsIgnored,
}

impl Flaw {
    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
