//! Injected bugs, with which the simulator shows that its checks detect them.

/// An injected bug. It has an effect only in a build with the Cargo feature `flaws`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Flaw {
    /// A statement is acknowledged before its command is read back from the command topic.
    AckBeforeDurable,
    /// A statement that has lost a race with another server's is acknowledged.
    LostRaceAcknowledged,
    /// A server applies its own command when it sends it, and not in the order of the command topic.
    OwnCommandFirst,
    /// `CREATE OR REPLACE` starts the query with a new group, and so without its offsets and state.
    ReplaceStartsOver,
    /// A query starts at the ends that its topics have when a task first runs, and not when the statement ran.
    StartOffsetsForgotten,
    /// A restarted server runs the existing queries with at-least-once.
    GuaranteeForgotten,
    /// A pull query under exactly-once reads the state of an open transaction.
    PullReadsUncommitted,
    /// A query that fails for the same record again and again is restarted without an end.
    QuarantineOmitted,
    /// A panic in a persistent query ends the server.
    QueryPanicEndsServer,
}

impl Flaw {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::AckBeforeDurable,
        Self::LostRaceAcknowledged,
        Self::OwnCommandFirst,
        Self::ReplaceStartsOver,
        Self::StartOffsetsForgotten,
        Self::GuaranteeForgotten,
        Self::PullReadsUncommitted,
        Self::QuarantineOmitted,
        Self::QueryPanicEndsServer,
    ];

    /// The name on the command line.
    pub const fn slug(self) -> &'static str {
        match self {
            Self::AckBeforeDurable => "ack-before-durable",
            Self::LostRaceAcknowledged => "lost-race-acknowledged",
            Self::OwnCommandFirst => "own-command-first",
            Self::ReplaceStartsOver => "replace-starts-over",
            Self::StartOffsetsForgotten => "start-offsets-forgotten",
            Self::GuaranteeForgotten => "guarantee-forgotten",
            Self::PullReadsUncommitted => "pull-reads-uncommitted",
            Self::QuarantineOmitted => "quarantine-omitted",
            Self::QueryPanicEndsServer => "query-panic-ends-server",
        }
    }

    /// One line for a list of injected bugs.
    pub const fn description(self) -> &'static str {
        match self {
            Self::AckBeforeDurable => "a statement is acknowledged before it is in the command topic",
            Self::LostRaceAcknowledged => "a statement that has lost a race is acknowledged",
            Self::OwnCommandFirst => "a server applies its own command out of order",
            Self::ReplaceStartsOver => "CREATE OR REPLACE loses offsets and state",
            Self::StartOffsetsForgotten => "a query misses records that follow its statement",
            Self::GuaranteeForgotten => "a restarted server forgets exactly-once",
            Self::PullReadsUncommitted => "a pull query reads the state of an open transaction",
            Self::QuarantineOmitted => "a query that keeps failing is restarted without an end",
            Self::QueryPanicEndsServer => "a panic in a query ends the server",
        }
    }
}
