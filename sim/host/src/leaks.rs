//! In built-in workloads, a service drives each of its Kafka clients until it closes it.

use std::collections::BTreeSet;

use klamm_sim::network::Link;
use klamm_sim::workload::{CheckCode, Stage};

use crate::state::{Slot, TaskState};

pub const LEAK: CheckCode =
    CheckCode::new("LEAK", "a service has not closed a Kafka client that it no longer uses");

/// A client that is driven sends ApiVersions as soon as it is connected.
pub(crate) fn check_connection(stage: &mut Stage, slot: &Slot, link: Link) {
    let running = slot.running.as_ref().filter(|running| running.shutdown.is_none());
    if let Some(connection) = running.and_then(|running| running.connections.get(&link))
        && connection.pending.is_empty()
    {
        let sentence =
            format!("its client {} ignores a new connection to {}", connection.client.0, connection.node);
        stage.violate(LEAK, &slot.origin, sentence);
    }
}

/// Each open client must be reachable from the service. `Debug` is the one traversal that all services implement.
pub(crate) fn check_clients(stage: &mut Stage, slot: &Slot, state: &TaskState) {
    if state.clients.is_empty() {
        return;
    }

    let text = format!("{:?}", state.task.state());
    let held: BTreeSet<u64> = text
        .split("Client { id: ClientId(")
        .filter_map(|rest| rest.split_once(')')?.0.parse().ok())
        .collect();
    if let Some(client) = state.clients.keys().find(|client| !held.contains(&client.0)) {
        stage.violate(
            LEAK,
            &slot.origin,
            format!("it has dropped its client {} without closing it", client.0),
        );
    }
}
