//! Injected bugs of the operators, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum OperatorFlaw {
    /// A source table does not forward an update that its store already has. Under at-least-once, an update is then lost if
    /// its changelog record was written before a crash and its output was not (KAFKA-12508).
    UnchangedUpdateDropped,
    /// A foreign-key join accepts the response to a subscription that a newer one has replaced.
    StaleResponseAccepted,
    /// A join store numbers its records from 1 again after a restart.
    DuplicateSequenceReset,
    /// A windowed operator forgets its stream time in a restart (KAFKA-7994, KAFKA-9368).
    StreamTimeForgotten,
    /// Without a cache, the first update of an aggregate has the initial value as its old value, which a later regrouping
    /// subtracts although it was never added; and the update of a session of one instant has no old value.
    /// The comparison with Kafka Streams 4.3 injects this bug.
    InitialValueSentAsOld,
}

impl OperatorFlaw {
    /// Those that campaigns must find.
    pub const ALL: &[Self] = &[
        Self::UnchangedUpdateDropped,
        Self::StaleResponseAccepted,
        Self::DuplicateSequenceReset,
        Self::StreamTimeForgotten,
    ];

    /// Whether injected bugs have an effect in this build.
    pub const ARE_BUILT: bool = cfg!(feature = "flaws");

    /// The name on the command line.
    pub fn slug(self) -> &'static str {
        match self {
            Self::UnchangedUpdateDropped => "unchanged-update-dropped",
            Self::StaleResponseAccepted => "stale-response-accepted",
            Self::DuplicateSequenceReset => "join-sequence-reset",
            Self::StreamTimeForgotten => "stream-time-forgotten",
            Self::InitialValueSentAsOld => "initial-value-sent-as-old",
        }
    }

    /// What goes wrong, in one line.
    pub fn description(self) -> &'static str {
        match self {
            Self::UnchangedUpdateDropped => {
                "A source table drops an update that equals the stored value (KAFKA-12508)."
            }
            Self::StaleResponseAccepted => {
                "A foreign-key join accepts the response to an outdated subscription."
            }
            Self::DuplicateSequenceReset => {
                "After a restart, a join store overwrites a record with the same key and timestamp."
            }
            Self::InitialValueSentAsOld => "A new aggregate reports its initial value as its old value.",
            Self::StreamTimeForgotten => {
                "After a restart, a windowed operator reopens closed windows (KAFKA-7994, KAFKA-9368)."
            }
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
