//! What a thread and its tasks are doing.

/// The state of a thread. The order is that of progress, so the state of several threads is the least of theirs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum State {
    /// It has stopped with an error.
    Failed,
    /// It commits and leaves the group.
    Stopping,
    /// It has stopped.
    Stopped,
    /// It checks the topics.
    Starting,
    /// It joins the group, waits for an assignment, or releases tasks.
    Rebalancing,
    /// Some of its active tasks, or the global stores, are being restored.
    Restoring,
    /// All its active tasks process their input.
    Running,
}

/// What a thread does with a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Role {
    /// It processes the input.
    Active,
    /// It restores the state, and will then process the input.
    Restoring,
    /// It keeps a copy of the state.
    Standby,
    /// It keeps the global stores up to date.
    Global,
}

impl Role {
    /// The name in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Restoring => "restoring",
            Self::Standby => "standby",
            Self::Global => "global",
        }
    }
}
