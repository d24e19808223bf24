//! Connectors and tasks as keys of maps.

use std::ops::RangeInclusive;

use klamm_connect_api::TaskId;
use klamm_connect_tasks::Unit;
use klamm_wire::Str;

pub(crate) fn connector_of(unit: &Unit) -> &Str {
    match unit {
        Unit::Connector(name) => name,
        Unit::Task(id) => &id.connector,
    }
}

/// All possible tasks of a connector.
pub(crate) fn tasks_of(name: &Str) -> RangeInclusive<Unit> {
    let task = |task| Unit::Task(TaskId { connector: name.clone(), task });
    task(0)..=task(u32::MAX)
}
