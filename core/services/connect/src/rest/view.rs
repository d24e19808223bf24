//! The responses to queries.

use klamm_connect_api::{Catalog, Config, ConnectorClass, Position, TaskId};
use klamm_connect_tasks::Unit;
use klamm_connect_tasks::ownership;
use klamm_wire::Str;
use serde_json::{Map, Value, json};

use super::command::Query;
use super::plugins;
use super::response::Response;
use crate::config::WorkerConfig;
use crate::secrets::Mask;
use crate::storage::{Configs, Restart, Status, Statuses, UnitState, VERSION};
use crate::validation::{class_of, definition};

/// What a worker knows of its cluster.
pub(crate) struct View<'a> {
    pub(crate) worker: &'a WorkerConfig,
    pub(crate) catalog: &'a Catalog,
    pub(crate) cluster_id: &'a str,
    pub(crate) configs: &'a Configs,
    pub(crate) statuses: &'a Statuses,
}

impl View<'_> {
    pub(crate) fn answer(&self, query: &Query) -> Result<Value, Response> {
        Ok(match query {
            Query::Root => {
                let commit = option_env!("KLAMM_COMMIT").unwrap_or("unknown");
                json!({"version": VERSION, "commit": commit, "kafka_cluster_id": self.cluster_id})
            }
            Query::Connectors(expansions) if expansions.is_empty() => {
                json!(Vec::from_iter(self.configs.connectors.keys()))
            }
            Query::Connectors(expansions) => {
                let names = self.configs.connectors.keys();
                names.filter_map(|name| Some((name.to_string(), self.expand(name, expansions)?))).collect()
            }
            Query::Connector(name) => self.info(name, self.config(name)?),
            Query::Config(name) => json!(self.masking(self.config(name)?)(self.config(name)?)),
            Query::Status(name) => self.status(name, None)?,
            Query::Tasks(name) => {
                let shown = self.masking(self.config(name)?);
                let tasks = self.configs.task_ids(name).zip(&self.configs.connectors[name].tasks);
                tasks.map(|(id, config)| json!({"id": id, "config": shown(config)})).collect()
            }
            Query::TaskStatus(id) => {
                let status =
                    self.statuses.of_task(id).filter(|_| self.configs.contains(&Unit::Task(id.clone())));
                let status =
                    status.ok_or_else(|| Response::error(404, format!("No status found for task {id}")))?;
                state_json(Some(id), status, None)
            }
            Query::Topics(_) if !self.worker.common.tracks_topics => {
                return Err(Response::error(403, "Topic tracking is disabled."));
            }
            Query::Topics(name) => {
                json!({&**name: {"topics": self.statuses.topics.get(name).cloned().unwrap_or_default()}})
            }
            Query::Plugins { connectors_only } => plugins::list(self.catalog, *connectors_only),
            Query::PluginConfig(name) => plugins::keys(self.catalog, name)?,
        })
    }

    pub(crate) fn config(&self, name: &str) -> Result<&Config, Response> {
        self.configs
            .connectors
            .get(name)
            .map(|it| &it.config)
            .ok_or_else(|| Response::unknown_connector(name))
    }

    pub(crate) fn info(&self, name: &Str, config: &Config) -> Value {
        let tasks: Vec<TaskId> = self.configs.task_ids(name).collect();
        let mut info = json!({"name": name, "config": self.masking(config)(config), "tasks": tasks, "type": self.kind(config)});
        if let Ok(Some(owner)) = ownership::owner(config) {
            info["owner"] = owner.principal().to_string().into();
        }
        info
    }

    /// With `restart`, the states are those that the restart will cause.
    pub(crate) fn status(&self, name: &Str, restart: Option<Restart>) -> Result<Value, Response> {
        let missing = || Response::error(404, format!("No status found for connector {name}"));
        let config = self.config(name).map_err(|_| missing())?;
        let connector = self.statuses.units.get(&Unit::Connector(name.clone())).ok_or_else(missing)?;
        let of_tasks = restart.filter(|restart| restart.includes_tasks);
        let task = |id: TaskId| Some(state_json(Some(&id), self.statuses.of_task(&id)?, of_tasks));
        let tasks: Vec<Value> = self.configs.task_ids(name).filter_map(task).collect();
        Ok(
            json!({"name": name, "connector": state_json(None, connector, restart), "tasks": tasks, "type": self.kind(config)}),
        )
    }

    /// As in Kafka, a connector that has no status yet is left out.
    fn expand(&self, name: &Str, expansions: &[String]) -> Option<Value> {
        let mut expanded = Map::new();
        if expansions.iter().any(|it| it == "status") {
            expanded.insert("status".into(), self.status(name, None).ok()?);
        }
        if expansions.iter().any(|it| it == "info") {
            expanded.insert("info".into(), self.info(name, self.config(name).ok()?));
        }
        Some(expanded.into())
    }

    fn kind(&self, config: &Config) -> Value {
        class_of(self.catalog, config)
            .map(ConnectorClass::connector_type)
            .map_or(json!("unknown"), |kind| json!(kind))
    }

    /// Hides the secrets in the configurations of this connector and its tasks.
    fn masking(&self, connector: &Config) -> impl Fn(&Config) -> Config {
        let definition = self
            .worker
            .common
            .masks_secrets
            .then(|| definition(class_of(self.catalog, connector), connector));
        let mask = definition.map(|definition| Mask::new(&definition, &self.worker.common.providers));
        move |config| {
            let mut shown = mask.as_ref().map_or_else(|| config.clone(), |mask| mask.apply(config));
            shown.remove(ownership::OWNER_KEY);
            shown
        }
    }
}

fn state_json(task: Option<&TaskId>, status: &Status, restart: Option<Restart>) -> Value {
    let restarts = restart.is_some_and(|restart| !restart.only_failed || status.state == UnitState::Failed);
    let mut fields = Map::new();
    fields.extend(task.map(|id| ("id".into(), json!(id.task))));
    fields.insert("state".into(), json!(if restarts { UnitState::Restarting } else { status.state }));
    fields.insert("worker_id".into(), json!(status.worker_id));
    fields.insert("version".into(), json!(status.version));
    fields.extend(status.trace.as_ref().map(|trace| ("trace".into(), json!(trace))));
    fields.into()
}

pub(crate) fn offsets_json(offsets: Vec<(Position, Position)>) -> Value {
    let object = |position: Position| {
        Value::from_iter(position.into_iter().map(|(name, value)| (name.to_string(), value)))
    };
    let entry = |(partition, offset)| json!({"partition": object(partition), "offset": object(offset)});
    json!({"offsets": Value::from_iter(offsets.into_iter().map(entry))})
}
