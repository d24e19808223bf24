//! The catalogue and the planner of SQL: from statements to stream topologies, without I/O.
//!
//! 1. [`Planner::needs`] names the topics and schemas that a statement depends on. The caller looks them up, as [`Facts`].
//! 2. [`Planner::plan`] checks the statement, and gives a [`Plan`].
//! 3. For a [`Plan::Command`], the caller creates the topic, registers the schemas, stores the [`Command`] and passes it to
//!    [`Catalog::apply`]. It then runs the topology of each [`PersistentQuery`] that has started.
//!
//! Decision 0032 explains the design.

#![forbid(unsafe_code)]

mod catalog;
mod explain;
mod insert;
mod log;
mod pull;
mod push;
mod query;
mod run;
mod settings;
mod statement;
#[cfg(test)]
mod tests;

pub use catalog::{
    Applied, ApplyError, COMMAND_VERSION, Catalog, Column, Command, KeyWindow, PersistentQuery, QueryKind,
    Role, Source, TimestampColumn,
};
pub use explain::Explanation;
pub use insert::{InsertRow, Inserter};
pub use log::ProcessingLog;
pub use pull::{Gatherer, PullInput, PullQuery, StoreRead, TableRead};
pub use push::{OutputRow, PushQuery};
pub use settings::Settings;
pub use statement::{Access, Facts, Needs, NewSchema, NewTopic, Plan, Planner, Prepared, TopicFacts};
