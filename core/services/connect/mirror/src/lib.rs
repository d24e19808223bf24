//! The connectors of MirrorMaker 2, under the class names, keys and record formats of Apache Kafka's.
//!
//! - `MirrorSourceConnector` copies topics, their configurations and their ACLs.
//! - `MirrorCheckpointConnector` translates the offsets of consumer groups.
//! - `MirrorHeartbeatConnector` writes heartbeats.
//!
//! Offsets are translated with *runs*: ranges of records that are consecutive in both clusters. A source task commits its runs
//! together with its offsets. `docs/decisions/0028-mirrored-offsets-are-translated-by-runs.md` gives the reasons.

#![forbid(unsafe_code)]

mod admin;
mod checkpoint;
mod class;
mod connecting;
pub mod dedicated;
mod definitions;
mod flaw;
mod flow;
mod formats;
mod heartbeat;
mod patterns;
mod policy;
mod runs;
mod schedule;
mod source;
mod translation;

use std::sync::Arc;

use klamm_connect_api::ConnectorClass;

use class::{Class, Role};
pub use flaw::Flaw;
pub use formats::Checkpoint;

/// The three connector classes, for the catalog of a worker.
pub fn classes() -> Vec<Arc<dyn ConnectorClass>> {
    classes_with(None)
}

/// The same with an injected bug, for the simulator.
pub fn classes_with(flaw: Option<Flaw>) -> Vec<Arc<dyn ConnectorClass>> {
    Role::ALL.into_iter().map(|role| Arc::new(Class { role, flaw }) as Arc<dyn ConnectorClass>).collect()
}
