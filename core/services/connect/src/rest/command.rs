//! What a request asks for.

use std::collections::BTreeMap;

use klamm_connect_api::{Config, Position, TaskId};
use klamm_connect_tasks::Unit;
use klamm_wire::Str;

use crate::config::TargetState;
use crate::storage::Restart;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Command {
    Health,
    Query(Query),
    /// All loggers, or one.
    Loggers(Option<Str>),
    /// A logger and its level, for this worker only.
    SetLevel(Str, Str),
    Validate(Config),
    ResetTopics(Str),
    RestartUnit(Unit),
    ReadOffsets(Str),
    /// `None` resets all offsets.
    AlterOffsets(Str, Option<Vec<(Position, Option<Position>)>>),
    Fence(Str),
    /// A write to the config topic, for a connector or a logger of this name.
    Change(Str, Change),
}

/// A request that any worker answers from its own state.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Query {
    Root,
    /// With the values of `expand`.
    Connectors(Vec<String>),
    Connector(Str),
    Config(Str),
    Status(Str),
    Tasks(Str),
    TaskStatus(TaskId),
    Topics(Str),
    Plugins {
        connectors_only: bool,
    },
    PluginConfig(Str),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Change {
    Put(Config, PutMode, Option<TargetState>),
    /// `None` removes a key.
    Patch(BTreeMap<String, Option<String>>),
    Delete,
    Target(TargetState),
    Restart(Restart),
    Tasks(Vec<Config>),
    Level(Str),
    RotateKey,
}

/// What happens if the connector exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PutMode {
    /// The request fails.
    Create,
    /// Its configuration is replaced. If that is unchanged, the connector restarts.
    Replace,
    /// Its configuration is replaced if it differs.
    Declare,
}
