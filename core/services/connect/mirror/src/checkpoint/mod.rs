//! The checkpoint connector, which finds consumer groups, and its tasks, which translate their offsets.

mod connector;
mod group_sync;
mod store;
mod task;

pub(crate) use connector::connector;
pub(crate) use task::task;

/// In the configuration of a task: groups, separated by commas.
const GROUPS: &str = "task.assigned.groups";
