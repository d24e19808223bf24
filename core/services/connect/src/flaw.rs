//! Injected bugs of the worker, with which the simulator shows that its checks detect them.
//!
//! Each is one guarded line, and has an effect only in a build with the Cargo feature `flaws`.

/// An injected bug of the worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WorkerFlaw {
    /// Exactly-once tasks start although the previous generation of tasks is not fenced.
    TasksStartUnfenced,
    /// A worker that has lost its membership keeps running its connectors and tasks.
    LostWorkerKeepsTasks,
    /// A worker handles no request while one of its connectors has not finished starting (KAFKA-9374).
    HungConnectorBlocksWorker,
    /// A worker does not read how often a unit has been started without success.
    StartsForgotten,
    /// The connectors that ran when a worker ended start together again.
    SuspectsStartTogether,
    /// A PATCH does not remove the keys that it sets to null.
    #[doc(hidden)]
    PatchKeepsKeys,
}

impl WorkerFlaw {
    /// The name on the command line.
    pub const fn slug(self) -> &'static str {
        match self {
            Self::TasksStartUnfenced => "tasks-start-unfenced",
            Self::LostWorkerKeepsTasks => "lost-worker-keeps-tasks",
            Self::HungConnectorBlocksWorker => "hung-connector-blocks-worker",
            Self::StartsForgotten => "starts-forgotten",
            Self::SuspectsStartTogether => "suspects-start-together",
            Self::PatchKeepsKeys => "patch-keeps-keys",
        }
    }

    pub(crate) fn is_on(self, injected: Option<Self>) -> bool {
        cfg!(feature = "flaws") && injected == Some(self)
    }
}
