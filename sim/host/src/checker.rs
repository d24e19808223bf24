//! What judges a run, and what it sees of the processes.

use std::fmt;

use klamm_service::{CallError, Event, ExchangeId, Halt, HttpEffect, HttpInput, MemoryStore, Metrics, Str};
use klamm_sim::clock::Time;
use klamm_sim::workload::{CheckCode, Stage};
use klamm_wire::messages::{Request, Response};

/// The check that fails when a [`Checker`] or a [`Model`](crate::Model) panics, as `assert!` does.
pub const ASSERTION: CheckCode = CheckCode::new("ASSERT", "an assertion of a checker or a model failed");

/// Judges one run. It reports a violation with [`Stage::violate`], or by panicking.
pub trait Checker: 'static {
    /// Called for everything that a process does, when it does it.
    fn observe(&mut self, _stage: &mut Stage, _origin: &Origin, _observation: Observation<'_>) {}

    /// Called instead of [`Checker::observe`] for the events, requests and responses of a process, with the index of their task.
    fn observe_task(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        _task: usize,
        observation: Observation<'_>,
    ) {
        self.observe(stage, origin, observation);
    }

    /// What the processes still have to do, in words. Called repeatedly after all faults are healed and all awaited processes
    /// have finished. The run fails if it does not return `None` within a minute of simulated time.
    fn unfinished(&mut self, stage: &mut Stage) -> Option<String>;

    /// The final checks, after [`Checker::unfinished`] has returned `None`.
    fn check(&mut self, _stage: &mut Stage) {}

    /// Called when the faults end, which starts all nodes.
    #[doc(hidden)]
    fn on_healed(&mut self, _stage: &mut Stage) {}

    /// In built-in workloads, called for each running task just before [`Checker::check`].
    #[doc(hidden)]
    fn inspect(&mut self, _stage: &mut Stage, _origin: &Origin, _metrics: &Metrics, _store: &MemoryStore) {}

    /// In built-in workloads, called instead of [`Checker::observe`] during the final shutdown.
    #[doc(hidden)]
    fn observe_shutdown(&mut self, _stage: &mut Stage, _origin: &Origin, _observation: Observation<'_>) {}
}

/// One incarnation of a process. Origins are ordered by process, then by incarnation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Origin {
    /// The name of the process.
    pub process: Str,
    /// How often it has started, including this time.
    pub incarnation: u32,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.process)
    }
}

/// Something that a process has done.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Observation<'a> {
    /// It has started.
    Started,
    /// It has ended.
    Ended(&'a Ending),
    /// A task has reported an event. Events are never lost, not even in a crash.
    Event(&'a Event),
    /// It has sent a Kafka request.
    Request(&'a Request),
    /// It is about to handle a Kafka response.
    #[non_exhaustive]
    Response {
        /// The request.
        request: &'a Request,
        /// When that was sent.
        sent: Time,
        /// The response.
        response: &'a Response,
        /// The response is about a group, and its sender was still loading, or had been replaced without knowing it.
        is_stale: bool,
    },
    /// A connection has ended without a response to this request. The broker may still execute it, at any later time.
    Abandoned(&'a Request),
    /// It has sent a part of an HTTP exchange. Each task numbers its own exchanges.
    HttpSent(ExchangeId, &'a HttpEffect),
    /// It is about to handle a part of an HTTP exchange.
    HttpReceived(ExchangeId, &'a HttpInput),
    /// It is about to learn that a call to an external system has failed.
    CallFailed(&'a CallError),
}

/// Why a process has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ending {
    /// A fault has killed it.
    Killed,
    /// All its tasks have halted; the first failure, if there is one.
    Halted(Halt),
    /// Its graceful shutdown has not finished in time.
    ShutdownTimedOut,
}
