//! The metrics of the worker and of the units that it owns, under the names that Strimzi gives Kafka's.

use std::collections::BTreeMap;

use klamm_connect_api::ConnectorType;
use klamm_connect_tasks::Unit;
use klamm_service::Metrics;
use klamm_wire::Str;

use super::Coordinator;
use crate::storage::{UnitState, VERSION};
use crate::validation::class_of;

/// Each counts the tasks of a connector on this worker that are in one of these states.
const TASK_COUNTS: [(&str, &[UnitState]); 7] = {
    use UnitState::{Failed, Paused, Restarting, Running, Unassigned};
    [
        (
            "kafka_connect_worker_connector_total_task_count",
            &[Running, Paused, Failed, Restarting, Unassigned],
        ),
        ("kafka_connect_worker_connector_running_task_count", &[Running]),
        ("kafka_connect_worker_connector_paused_task_count", &[Paused]),
        ("kafka_connect_worker_connector_failed_task_count", &[Failed]),
        ("kafka_connect_worker_connector_restarting_task_count", &[Restarting]),
        ("kafka_connect_worker_connector_unassigned_task_count", &[Unassigned]),
        // A deleted task is no longer counted at all.
        ("kafka_connect_worker_connector_destroyed_task_count", &[]),
    ]
};

impl Coordinator {
    pub(crate) fn metrics(&self, into: &mut Metrics) {
        let mut tasks: BTreeMap<&Str, Vec<UnitState>> = BTreeMap::new();
        let mut connectors = 0;
        for (unit, state) in
            self.slots.iter().filter_map(|(unit, slot)| Some((unit, slot.status.as_ref()?.state)))
        {
            match unit {
                Unit::Connector(name) => {
                    connectors += 1;
                    tasks.entry(name).or_default();
                    self.connector_metrics(into, name, state);
                }
                Unit::Task(id) => {
                    tasks.entry(&id.connector).or_default().push(state);
                    let labels = [
                        ("connector", &*id.connector),
                        ("task", &id.task.to_string()),
                        ("status", state.label()),
                    ];
                    into.gauge(
                        "kafka_connect_connector_task_status",
                        "1, with the task's status as a label.",
                        &labels,
                        1.0,
                    );
                }
            }
        }
        for (connector, states) in &tasks {
            for (name, counted) in TASK_COUNTS {
                let count = states.iter().filter(|state| counted.contains(state)).count();
                into.gauge(
                    name,
                    "The connector's tasks on this worker.",
                    &[("connector", connector)],
                    count as f64,
                );
            }
        }
        let tasks = tasks.values().map(Vec::len).sum();
        for (name, help, value) in [
            ("kafka_connect_worker_connector_count", "The connectors on this worker.", connectors),
            ("kafka_connect_worker_task_count", "The tasks on this worker.", tasks),
            (
                "kafka_connect_coordinator_assigned_connectors",
                "The connectors assigned to this worker.",
                connectors,
            ),
            ("kafka_connect_coordinator_assigned_tasks", "The tasks assigned to this worker.", tasks),
            (
                "kafka_connect_worker_rebalance_rebalancing",
                "1 during a rebalance.",
                usize::from(!self.group.is_stable()),
            ),
            ("klamm_connect_leader", "1 on the leader.", usize::from(self.group.is_leader())),
        ] {
            into.gauge(name, help, &[], value as f64);
        }
        into.gauge(
            "kafka_connect_worker_rebalance_epoch",
            "The group's generation.",
            &[],
            self.group.generation.into(),
        );
        let name = "kafka_connect_worker_rebalance_completed_rebalances_total";
        into.counter(name, "The rebalances that this worker has completed.", &[], self.group.rebalances);
    }

    fn connector_metrics(&self, into: &mut Metrics, name: &str, state: UnitState) {
        let Some(config) = self.configs.connectors.get(name).map(|connector| &connector.config) else {
            return;
        };
        let class = class_of(&self.catalog, config);
        let kind = match class.map(|class| class.connector_type()) {
            Some(ConnectorType::Source) => "source",
            Some(ConnectorType::Sink) => "sink",
            None => "unknown",
        };
        let configured = config.get("connector.class").map_or("", String::as_str);
        for (metric, label) in [
            ("kafka_connect_connector_status", ("status", state.label())),
            (
                "kafka_connect_connector_connector_class",
                ("connector_class", class.map_or(configured, |class| class.name())),
            ),
            ("kafka_connect_connector_connector_type", ("connector_type", kind)),
            ("kafka_connect_connector_connector_version", ("connector_version", VERSION)),
        ] {
            into.gauge(
                metric,
                "1, with a property of the connector as a label.",
                &[("connector", name), label],
                1.0,
            );
        }
    }
}
