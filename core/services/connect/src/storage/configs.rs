//! The state that the config topic describes.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::{Config, TaskId};
use klamm_connect_tasks::Unit;
use klamm_wire::Str;

use super::config_record::{ConfigRecord, SessionKey};
use crate::config::TargetState;

/// A *version* is the offset after a record.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredConnector {
    pub(crate) config: Config,
    pub(crate) version: i64,
    pub(crate) tasks: Vec<Config>,
    /// The connector's configuration when the tasks were committed.
    pub(crate) applied: Config,
    pub(crate) tasks_version: i64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Configs {
    /// The offset after the last record.
    pub(crate) offset: i64,
    /// The version of the last record that requires a rebalance.
    pub(crate) structure_version: i64,
    pub(crate) connectors: BTreeMap<Str, StoredConnector>,
    pub(crate) session_key: Option<SessionKey>,
    // Compaction can move the following records before that of their connector, and fencing outlives a deletion.
    targets: BTreeMap<Str, TargetState>,
    uncommitted: BTreeMap<Str, BTreeMap<u32, Config>>,
    fenced_counts: BTreeMap<Str, u32>,
    unfenced: BTreeMap<Str, Fencing>,
}

/// A generation of tasks that must not start before the previous one is fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fencing {
    pub(crate) version: i64,
    pub(crate) tasks: u32,
    /// The number of tasks of the last generation that was allowed to start.
    pub(crate) previous_tasks: u32,
}

impl Configs {
    pub(crate) fn apply(&mut self, version: i64, record: ConfigRecord) {
        match record {
            ConfigRecord::Connector(name, Some(config)) => {
                if !self.connectors.contains_key(&name) {
                    self.structure_version = version;
                }
                let connector = self.connectors.entry(name).or_default();
                (connector.config, connector.version) = (config, version);
            }
            ConfigRecord::Connector(name, None) => {
                self.connectors.remove(&name);
                self.uncommitted.remove(&name);
                self.structure_version = version;
            }
            ConfigRecord::Task(id, config) => {
                self.uncommitted.entry(id.connector).or_default().insert(id.task, config);
            }
            ConfigRecord::Commit(name, count) => self.commit(version, name, count),
            ConfigRecord::Target(name, Some(state)) => _ = self.targets.insert(name, state),
            ConfigRecord::Target(name, None) => _ = self.targets.remove(&name),
            ConfigRecord::Fenced(name, count) => {
                self.unfenced.remove(&name);
                self.fenced_counts.insert(name, count);
            }
            ConfigRecord::SessionKey(key) => self.session_key = Some(key),
            ConfigRecord::Restart(..) | ConfigRecord::Logger(..) => {}
        }
    }

    /// A commit whose task records were compacted away gives no tasks, until the connector publishes them again.
    fn commit(&mut self, version: i64, name: Str, count: u32) {
        let mut uncommitted = self.uncommitted.remove(&name).unwrap_or_default();
        if let Some(connector) = self.connectors.get_mut(&name) {
            let tasks: Option<Vec<Config>> = (0..count).map(|task| uncommitted.remove(&task)).collect();
            connector.tasks = tasks.unwrap_or_default();
            (connector.applied, connector.tasks_version) = (connector.config.clone(), version);
            self.structure_version = version;
        }
        let previous_tasks = self.fenced_counts.get(&name).copied().unwrap_or(0);
        self.unfenced.insert(name, Fencing { version, tasks: count, previous_tasks });
    }

    pub(crate) fn target(&self, name: &str) -> TargetState {
        self.targets.get(name).copied().unwrap_or_default()
    }

    /// Whether these task configurations must be written. A commit always follows a connector's record, because a reader of the
    /// compacted topic ignores a commit that comes before it.
    pub(crate) fn needs_tasks(&self, name: &str, tasks: &[Config]) -> bool {
        let is_outdated = |it: &StoredConnector| it.tasks_version < it.version || it.tasks != tasks;
        self.connectors.get(name).is_some_and(|it| is_outdated(it) || self.uncommitted.contains_key(name))
    }

    pub(crate) fn pending_fencing(&self, name: &str) -> Option<Fencing> {
        self.unfenced.get(name).copied()
    }

    pub(crate) fn contains(&self, unit: &Unit) -> bool {
        match unit {
            Unit::Connector(name) => self.connectors.contains_key(name),
            Unit::Task(id) => {
                self.connectors.get(&id.connector).is_some_and(|it| (id.task as usize) < it.tasks.len())
            }
        }
    }

    pub(crate) fn task_ids(&self, name: &Str) -> impl Iterator<Item = TaskId> + use<> {
        let (name, count) = (name.clone(), self.connectors.get(name).map_or(0, |it| it.tasks.len()));
        (0..).take(count).map(move |task| TaskId { connector: name.clone(), task })
    }

    /// The connector and its tasks, if it exists.
    pub(crate) fn units_of(&self, name: &Str) -> impl Iterator<Item = Unit> + use<> {
        let connector = self.connectors.contains_key(name).then(|| Unit::Connector(name.clone()));
        connector.into_iter().chain(self.task_ids(name).map(Unit::Task))
    }

    pub(crate) fn units(&self) -> BTreeSet<Unit> {
        self.connectors.keys().flat_map(|name| self.units_of(name)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::config;

    fn connector() -> ConfigRecord {
        ConfigRecord::Connector("c".into(), Some(Config::new()))
    }

    fn task(task: u32) -> ConfigRecord {
        ConfigRecord::Task(TaskId { connector: "c".into(), task }, config(&[("k", "v")]))
    }

    fn commit(count: u32) -> ConfigRecord {
        ConfigRecord::Commit("c".into(), count)
    }

    fn read(records: impl IntoIterator<Item = ConfigRecord>) -> Configs {
        let mut configs = Configs::default();
        (1..).zip(records).for_each(|(version, record)| configs.apply(version, record));
        configs
    }

    #[test]
    fn tasks_count_only_after_a_complete_commit() {
        let tasks = |configs: Configs| configs.connectors["c"].tasks.len();
        assert_eq!(tasks(read([connector(), task(0), task(1)])), 0);
        assert_eq!(tasks(read([connector(), task(0), task(1), commit(2)])), 2);
        assert_eq!(tasks(read([connector(), task(1), task(0), commit(1)])), 1);
        assert_eq!(tasks(read([connector(), task(1), commit(2)])), 0);
        assert_eq!(tasks(read([connector(), commit(u32::MAX)])), 0);
    }

    #[test]
    fn tasks_are_written_again_if_compaction_could_lose_them() {
        let needs = |configs: Configs| configs.needs_tasks("c", &[config(&[("k", "v")])]);
        assert!(!needs(read([connector(), task(0), commit(1)])));
        assert!(needs(read([connector(), task(0), commit(1), connector()])));
        assert!(needs(read([connector(), task(0), commit(1), task(0)])));
        assert!(needs(read([task(0), commit(1), connector()])));
    }

    #[test]
    fn the_tasks_of_a_deleted_connector_are_fenced_when_it_is_created_again() {
        let first = [connector(), task(0), task(1), commit(2), ConfigRecord::Fenced("c".into(), 2)];
        assert_eq!(read(first.clone()).pending_fencing("c"), None);
        let second = [ConfigRecord::Connector("c".into(), None), connector(), task(0), commit(1)];
        assert_eq!(
            read(first.into_iter().chain(second)).pending_fencing("c").map(|it| it.previous_tasks),
            Some(2)
        );
    }
}
