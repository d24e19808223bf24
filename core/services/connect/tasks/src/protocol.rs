//! The messages between a worker's coordinator and the runner on each of its threads.

use klamm_connect_api::{Config, Position, TaskId};
use klamm_wire::Str;
use serde::{Deserialize, Serialize};

/// What a group assigns to a worker.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Unit {
    /// A connector, by name.
    Connector(Str),
    /// A task.
    Task(TaskId),
}

/// One start of a unit, or one operation on offsets. It is unique within a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Run(pub u64);

/// The state of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum State {
    /// It is working.
    Running,
    /// It is paused.
    Paused,
    /// It has ended with this error. No report follows.
    Failed(String),
    /// It has ended after [`Order::Stop`], or was abandoned at the timeout. No report follows.
    Stopped,
    /// It has ended with a panic, which has this trace. No report follows.
    Panicked(String),
}

/// From the coordinator to a runner. Configurations have their config providers resolved. An order for a run that has ended is
/// ignored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Order {
    /// Starts a connector. A paused or stopped connector is not run.
    StartConnector {
        /// The run.
        run: Run,
        /// The connector.
        name: Str,
        /// Its configuration.
        config: Config,
    },
    /// Starts a task. Under exactly-once, the coordinator has had the previous generation of tasks fenced.
    StartTask {
        /// The run.
        run: Run,
        /// The task.
        id: TaskId,
        /// The connector's configuration, for converters, transforms, error handling and clients.
        connector: Config,
        /// The task's configuration.
        config: Config,
        /// Whether it starts paused.
        is_paused: bool,
    },
    /// Pauses or resumes a task.
    Pause(Run, bool),
    /// Flushes, commits and ends a run.
    Stop(Run),
    /// Answers [`Report::Initialized`]: the task's configuration is still the latest. Otherwise the coordinator stops the run.
    Proceed(Run),
    /// Fences the transactional producers of the first `tasks` tasks of a source connector. [`Report::Done`] answers.
    Fence {
        /// The operation.
        run: Run,
        /// The connector.
        name: Str,
        /// Its configuration.
        config: Config,
        /// The number of tasks of the previous generation.
        tasks: u32,
    },
    /// Reads the offsets of a source or sink connector. [`Report::Done`] answers.
    ReadOffsets {
        /// The operation.
        run: Run,
        /// The connector.
        name: Str,
        /// Its configuration.
        config: Config,
    },
    /// Changes the offsets of a stopped connector. [`Report::Done`] answers.
    AlterOffsets {
        /// The operation.
        run: Run,
        /// The connector.
        name: Str,
        /// Its configuration.
        config: Config,
        /// Partitions with their new offsets, in the form of the REST API. `None` resets all offsets.
        offsets: Option<Vec<(Position, Option<Position>)>>,
    },
}

/// From a runner to the coordinator.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Report {
    /// A run has a new state.
    State(Run, State),
    /// A connector has new task configurations, with `task.class`, and for a sink its topics.
    TaskConfigs(Run, Vec<Config>),
    /// An exactly-once task has initialized its producer, and waits for [`Order::Proceed`].
    Initialized(Run),
    /// A task uses this topic. The report is repeated at most every 10 seconds while it does.
    Topic(Run, Str),
    /// An operation has ended: with the offsets that were read, or with an HTTP status and a message.
    Done(Run, Result<Vec<(Position, Position)>, (u16, String)>),
}
