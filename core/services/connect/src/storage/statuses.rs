//! The records of the status topic, and the state that they describe. Kafka: `KafkaStatusBackingStore`.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::TaskId;
use klamm_connect_tasks::Unit;
use klamm_wire::Str;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::topic::Entry;
use super::{name, task_id};

/// The version of the worker and of all its classes.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum UnitState {
    Unassigned,
    Running,
    Paused,
    Stopped,
    Failed,
    Restarting,
}

impl UnitState {
    /// The value of the label `status` in metrics.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Unassigned => "unassigned",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Stopped => "stopped",
            Self::Failed => "failed",
            Self::Restarting => "restarting",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Status {
    pub(crate) state: UnitState,
    pub(crate) trace: Option<String>,
    pub(crate) worker_id: Str,
    pub(crate) generation: i32,
    pub(crate) version: Option<Str>,
    /// Kafka's workers ignore it.
    #[serde(rename = "klamm_starts", default, skip_serializing_if = "Starts::is_zero")]
    pub(crate) starts: Starts,
}

/// The starts of a unit in a row that have neither lasted for the probation nor ended in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Starts {
    pub(crate) count: u32,
    /// The version of the connector's configuration that they had; 0 without any.
    pub(crate) config_version: i64,
}

impl Starts {
    pub(crate) fn is_zero(&self) -> bool {
        self.count == 0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StatusRecord {
    Unit(Unit, Option<Status>),
    /// A connector, a topic, and which task has found it when. `None` forgets the topic.
    Topic(Str, Str, Option<(u32, i64)>),
}

impl StatusRecord {
    pub(crate) fn encode(&self) -> Entry {
        match self {
            Self::Unit(unit, status) => {
                let key = match unit {
                    Unit::Connector(name) => format!("status-connector-{name}"),
                    Unit::Task(id) => format!("status-task-{id}"),
                };
                Entry::new(key, status.as_ref().map(|status| json!(status)))
            }
            Self::Topic(connector, topic, found) => {
                let value = found.map(|(task, at_ms)| {
                    json!({"topic": {"name": topic, "connector": connector, "task": task, "discoverTimestamp": at_ms}})
                });
                Entry::new(format!("status-topic-{topic}:connector-{connector}"), value)
            }
        }
    }

    /// `None` for a record that is malformed or of an unknown kind.
    pub(crate) fn decode(entry: &Entry) -> Option<Self> {
        let value = entry.json()?;
        if let Some(rest) = entry.key.strip_prefix("status-topic-") {
            let (topic, connector) = rest.split_once(":connector-")?;
            let number = |field| value["topic"][field].as_i64();
            let found = match value.is_null() {
                true => None,
                false => Some((number("task")?.try_into().ok()?, number("discoverTimestamp")?)),
            };
            return Some(Self::Topic(name(connector)?, topic.into(), found));
        }
        let unit = match entry.key.strip_prefix("status-connector-") {
            Some(connector) => Unit::Connector(name(connector)?),
            None => Unit::Task(task_id(entry.key.strip_prefix("status-task-")?)?),
        };
        Some(Self::Unit(unit, serde_json::from_value(value).ok()?))
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Statuses {
    pub(crate) units: BTreeMap<Unit, Status>,
    /// By connector.
    pub(crate) topics: BTreeMap<Str, BTreeSet<Str>>,
}

impl Statuses {
    pub(crate) fn apply(&mut self, record: StatusRecord) {
        match record {
            StatusRecord::Unit(unit, Some(status)) => _ = self.units.insert(unit, status),
            StatusRecord::Unit(unit, None) => _ = self.units.remove(&unit),
            StatusRecord::Topic(connector, topic, Some(_)) => {
                self.topics.entry(connector).or_default().insert(topic);
            }
            StatusRecord::Topic(connector, topic, None) => {
                if self.topics.get_mut(&connector).is_some_and(|it| it.remove(&topic) && it.is_empty()) {
                    self.topics.remove(&connector);
                }
            }
        }
    }

    pub(crate) fn of_task(&self, id: &TaskId) -> Option<&Status> {
        self.units.get(&Unit::Task(id.clone()))
    }

    /// The records that forget the topics of a connector.
    pub(crate) fn topic_tombstones(&self, connector: &Str) -> Vec<StatusRecord> {
        let topics = self.topics.get(connector).into_iter().flatten();
        topics.map(|topic| StatusRecord::Topic(connector.clone(), topic.clone(), None)).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{cases, task};

    #[test]
    fn a_status_of_an_older_kafka_has_no_version() {
        let value = r#"{"state":"RUNNING","trace":null,"worker_id":"w:1","generation":3}"#;
        let entry = Entry { key: "status-task-a-b-1".into(), value: Some(value.into()) };
        let status = Status {
            state: UnitState::Running,
            trace: None,
            worker_id: "w:1".into(),
            generation: 3,
            version: None,
            starts: Starts::default(),
        };
        assert_eq!(StatusRecord::decode(&entry), Some(StatusRecord::Unit(task("a-b", 1), Some(status))));
    }

    proptest! {
        #![proptest_config(cases(48))]

        #[test]
        fn any_name_and_trace_survive(name in "(a|-|1|:connector-){0,4}", trace: Option<String>, number in 0..9_u32) {
            let starts = Starts { count: number, config_version: number.into() };
            let status = Status { state: UnitState::Failed, trace, worker_id: "w".into(), generation: 1, version: None, starts };
            for record in [
                StatusRecord::Unit(Unit::Connector(name.as_str().into()), Some(status)),
                StatusRecord::Unit(task(&name, number), None),
                StatusRecord::Topic(name.as_str().into(), "t-1".into(), Some((number, 7))),
                StatusRecord::Topic(name.as_str().into(), "t".into(), None),
            ] {
                prop_assert_eq!(StatusRecord::decode(&record.encode()), Some(record));
            }
        }
    }
}
