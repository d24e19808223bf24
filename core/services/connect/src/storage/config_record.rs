//! The records of the config topic. Kafka: `KafkaConfigBackingStore`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_connect_api::{Config, TaskId};
use klamm_wire::{Secret, Str};
use serde_json::{Value, json};

use super::topic::Entry;
use super::{name, task_id};
use crate::config::TargetState;

const STATES: [(&str, TargetState); 3] =
    [("STARTED", TargetState::Started), ("PAUSED", TargetState::Paused), ("STOPPED", TargetState::Stopped)];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConfigRecord {
    /// `None` deletes the connector.
    Connector(Str, Option<Config>),
    /// It counts only after the next commit.
    Task(TaskId, Config),
    /// A new generation with this many tasks.
    Commit(Str, u32),
    Target(Str, Option<TargetState>),
    /// The previous generation is fenced, and the current one has this many tasks.
    Fenced(Str, u32),
    Restart(Str, Restart),
    SessionKey(SessionKey),
    /// A logger and its level.
    Logger(Str, Str),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Restart {
    pub(crate) includes_tasks: bool,
    pub(crate) only_failed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SessionKey {
    pub(crate) key: Secret,
    pub(crate) algorithm: Str,
    pub(crate) created_ms: i64,
}

impl ConfigRecord {
    pub(crate) fn encode(&self) -> Entry {
        let (key, value) = match self {
            Self::Connector(name, config) => {
                (format!("connector-{name}"), config.as_ref().map(|config| json!({"properties": config})))
            }
            Self::Task(id, config) => (format!("task-{id}"), Some(json!({"properties": config}))),
            Self::Commit(name, tasks) => (format!("commit-{name}"), Some(json!({"tasks": tasks}))),
            Self::Target(name, state) => (format!("target-state-{name}"), state.map(target_value)),
            Self::Fenced(name, tasks) => {
                (format!("tasks-fencing-{name}"), Some(json!({"task-count": tasks})))
            }
            Self::Restart(name, Restart { includes_tasks, only_failed }) => {
                let value = json!({"include-tasks": includes_tasks, "only-failed": only_failed});
                (format!("restart-connector-{name}"), Some(value))
            }
            Self::SessionKey(SessionKey { key, algorithm, created_ms }) => {
                let key = STANDARD.encode(&key.0);
                let value = json!({"key": key, "algorithm": algorithm, "creation-timestamp": created_ms});
                ("session-key".into(), Some(value))
            }
            Self::Logger(name, level) => (format!("logger-cluster-{name}"), Some(json!({"level": level}))),
        };
        Entry::new(key, value)
    }

    /// `None` for a record that is malformed or of an unknown kind.
    pub(crate) fn decode(entry: &Entry) -> Option<Self> {
        let value = entry.json()?;
        let named = |prefix| entry.key.strip_prefix(prefix).and_then(name);
        let count = |field| u32::try_from(i32::try_from(value[field].as_i64()?).ok()?).ok();
        let flag = |field| value[field].as_bool().unwrap_or(false);
        Some(if let Some(name) = named("connector-") {
            Self::Connector(
                name,
                if value.is_null() { None } else { Some(properties(&value["properties"])?) },
            )
        } else if let Some(id) = entry.key.strip_prefix("task-") {
            Self::Task(task_id(id)?, properties(&value["properties"])?)
        } else if let Some(name) = named("commit-") {
            Self::Commit(name, count("tasks")?)
        } else if let Some(name) = named("target-state-") {
            Self::Target(name, if value.is_null() { None } else { Some(target_state(&value)?) })
        } else if let Some(name) = named("tasks-fencing-") {
            Self::Fenced(name, count("task-count")?)
        } else if let Some(name) = named("restart-connector-").filter(|_| value.is_object()) {
            Self::Restart(
                name,
                Restart { includes_tasks: flag("include-tasks"), only_failed: flag("only-failed") },
            )
        } else if let Some(name) = named("logger-cluster-") {
            Self::Logger(name, value["level"].as_str()?.into())
        } else if entry.key == "session-key" {
            Self::SessionKey(SessionKey {
                key: Secret(STANDARD.decode(value["key"].as_str()?).ok()?.into()),
                algorithm: value["algorithm"].as_str()?.into(),
                created_ms: value["creation-timestamp"].as_i64()?,
            })
        } else {
            return None;
        })
    }
}

/// A flat object as a configuration. Numbers and booleans become text, and nulls are left out.
pub(crate) fn properties(value: &Value) -> Option<Config> {
    let property = |(key, value): (&String, &Value)| match value {
        Value::String(text) => Some((key.clone(), text.clone())),
        Value::Number(_) | Value::Bool(_) => Some((key.clone(), value.to_string())),
        _ => None,
    };
    value.as_object()?.iter().filter(|(_, value)| !value.is_null()).map(property).collect()
}

/// Workers before Kafka 3.5 read only `state`, and do not know `STOPPED`.
fn target_value(state: TargetState) -> Value {
    let old = if state == TargetState::Started { "STARTED" } else { "PAUSED" };
    let new = STATES.into_iter().find(|(_, known)| *known == state).map(|(name, _)| name);
    json!({"state": old, "state.v2": new})
}

fn target_state(value: &Value) -> Option<TargetState> {
    let text = value["state.v2"].as_str().or(value["state"].as_str())?;
    STATES.into_iter().find(|(name, _)| *name == text).map(|(_, state)| state)
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_map;
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{cases, config};

    fn entry(key: &str, value: &str) -> Entry {
        Entry { key: key.into(), value: Some(value.to_owned().into()) }
    }

    #[test]
    fn records_have_the_formats_of_kafka() {
        let id = TaskId { connector: "a-1".into(), task: 2 };
        let restart = Restart { includes_tasks: true, only_failed: false };
        let key = SessionKey { key: "k".into(), algorithm: "HmacSHA256".into(), created_ms: 5 };
        for (record, key, value) in [
            (ConfigRecord::Task(id, config(&[("k", "v")])), "task-a-1-2", r#"{"properties":{"k":"v"}}"#),
            (ConfigRecord::Commit("a".into(), 3), "commit-a", r#"{"tasks":3}"#),
            (ConfigRecord::Fenced("a".into(), 3), "tasks-fencing-a", r#"{"task-count":3}"#),
            (
                ConfigRecord::Target("a".into(), Some(TargetState::Stopped)),
                "target-state-a",
                r#"{"state":"PAUSED","state.v2":"STOPPED"}"#,
            ),
            (
                ConfigRecord::Restart("a".into(), restart),
                "restart-connector-a",
                r#"{"include-tasks":true,"only-failed":false}"#,
            ),
            (
                ConfigRecord::SessionKey(key),
                "session-key",
                r#"{"key":"aw==","algorithm":"HmacSHA256","creation-timestamp":5}"#,
            ),
        ] {
            assert_eq!(record.encode(), entry(key, value));
            assert_eq!(ConfigRecord::decode(&entry(key, value)), Some(record));
        }
    }

    #[test]
    fn malformed_records_are_rejected() {
        for (key, value) in [
            ("commit-a", r#"{"tasks":-1}"#),
            ("commit-a", "[]"),
            ("connector-a", "{"),
            ("connector-a", r#"{"properties":{"k":[]}}"#),
            ("task-a", r#"{"properties":{}}"#),
            ("target-state-a", r#"{"state":"GONE"}"#),
            ("other", "{}"),
        ] {
            assert_eq!(ConfigRecord::decode(&entry(key, value)), None, "{key} {value}");
        }
    }

    proptest! {
        #![proptest_config(cases(48))]

        #[test]
        fn any_name_and_configuration_survive(name in "[a1é\" -]{0,6}", config in btree_map(".{0,4}", ".{0,4}", 0..3), task in 0..9_u32) {
            let name = Str::from(name);
            for record in [
                ConfigRecord::Connector(name.clone(), Some(config.clone())),
                ConfigRecord::Connector(name.clone(), None),
                ConfigRecord::Task(TaskId { connector: name.clone(), task }, config),
                ConfigRecord::Target(name.clone(), None),
                ConfigRecord::Logger(name, "INFO".into()),
            ] {
                prop_assert_eq!(ConfigRecord::decode(&record.encode()), Some(record));
            }
        }
    }
}
