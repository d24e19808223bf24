//! The config topic and the status topic, in Kafka's formats.

mod config_record;
mod configs;
mod setup;
mod statuses;
mod topic;

use klamm_connect_api::TaskId;
use klamm_wire::Str;

pub(crate) use config_record::{ConfigRecord, Restart, SessionKey, properties};
pub(crate) use configs::{Configs, Fencing};
pub(crate) use setup::Setup;
pub(crate) use statuses::{Starts, Status, StatusRecord, Statuses, UnitState, VERSION};
pub(crate) use topic::{Entry, Topic, TopicEvent};

/// A connector's name in a key. The group protocol cannot carry a longer one.
fn name(text: &str) -> Option<Str> {
    i16::try_from(text.len()).is_ok().then(|| text.into())
}

/// Parses `CONNECTOR-NUMBER`.
fn task_id(text: &str) -> Option<TaskId> {
    let (connector, number) = text.rsplit_once('-')?;
    Some(TaskId { connector: name(connector)?, task: number.parse::<i32>().ok()?.try_into().ok()? })
}
