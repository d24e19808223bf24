//! A store equals its changelog.

use std::fmt;
use std::sync::Arc;

use klamm_service::{Direction, KeyRange, MemoryStore, Store, StoreError, Str};
use klamm_streams_core::state::{Blob, Keys, State, StoreId, WindowQuery};
use klamm_streams_core::{Subtopology, Task, TaskConfig};
use klamm_streams_runtime::TaskId;

use super::Problem;
use super::expect::{first_difference, times};
use super::logs::{Logs, Quoted};

/// The stores of an active or a standby task on one instance.
#[derive(Clone, Debug)]
pub(crate) struct StateCopy {
    pub(super) task: TaskId,
    pub(super) is_active: bool,
    process: Str,
    pub(super) rows: Vec<Row>,
}

impl StateCopy {
    pub(crate) fn new(process: &Str, id: TaskId, is_active: bool, task: &Task, disk: &dyn Store) -> Self {
        Self { task: id, is_active, process: process.clone(), rows: rows(task, disk) }
    }

    pub(super) fn row_count(&self) -> usize {
        self.rows.len()
    }
}

/// An entry of a store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Row {
    pub(super) store: Str,
    pub(super) key: Blob,
    pub(super) window: Option<(i64, i64)>,
    pub(super) value: Blob,
    pub(super) timestamp: i64,
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Quoted(Some(&self.key)))?;
        self.window.iter().try_for_each(|(start, end)| write!(f, " from {start} to {end}"))?;
        write!(f, " = {} at {}", Quoted(Some(&self.value)), self.timestamp)
    }
}

/// The content of those stores of a task that have a changelog.
fn rows(task: &Task, disk: &dyn Store) -> Vec<Row> {
    let mut state = task.state().clone();
    let logged = task.subtopology().stores.iter().enumerate().filter(|(_, store)| store.changelog.is_some());
    let read =
        logged.map(|(id, _)| read(&mut state, StoreId(id), disk).expect("a store in memory does not fail"));
    read.flatten().collect()
}

fn read(state: &mut State, id: StoreId, disk: &dyn Store) -> Result<Vec<Row>, StoreError> {
    let (name, keys) = (state.spec(id).name.clone(), KeyRange::all());
    let row = |key, window, value, timestamp| Row { store: name.clone(), key, window, value, timestamp };
    if state.spec(id).kind.is_windowed() {
        let entries = state.window(id, disk).fetch(&WindowQuery::new(Keys::Range(&keys), 0, i64::MAX))?;
        let entries = entries.into_iter();
        return Ok(entries
            .map(|it| row(it.key, Some((it.window.start, it.window.end)), it.value, it.timestamp))
            .collect());
    }
    let entries = state.key_value(id, disk).range(&keys, Direction::Forward, usize::MAX)?;
    Ok(entries.into_iter().map(|(key, it)| row(key, None, it.value, it.timestamp)).collect())
}

/// Compares a copy with what a restoration from scratch gives.
pub(super) fn check(subtopology: &Arc<Subtopology>, copy: &StateCopy, logs: &Logs) -> Result<(), Problem> {
    let (task, local) = (copy.task, &copy.rows);
    let owner = format!("the {} task on {}", if copy.is_active { "active" } else { "standby" }, copy.process);
    let restored = restore(subtopology, task, logs)
        .map_err(|error| Problem::new(format!("task {task}"), error.to_string()))?;
    let Some((row, logged, stored)) = first_difference(restored.iter(), local.iter(), usize::eq) else {
        return Ok(());
    };
    let sentence = format!("{owner} has {row} {}; the changelog has it {}", times(stored), times(logged));
    Err(Problem::new(format!("store {} of task {task}", row.store), sentence))
}

fn restore(subtopology: &Arc<Subtopology>, id: TaskId, logs: &Logs) -> Result<Vec<Row>, StoreError> {
    let disk = MemoryStore::new();
    let mut task = Task::open(subtopology, id.partition, TaskConfig::default(), &disk, &[])?;
    for (store, info) in subtopology.stores.iter().enumerate() {
        let changelog =
            info.changelog.iter().flat_map(|topic| logs.partition(&topic.name, id.partition).values());
        for entry in changelog {
            let (key, value) = (entry.key.as_deref().unwrap_or_default(), entry.value.as_deref());
            task.state_mut().restore(StoreId(store), &disk, key, value, entry.timestamp)?;
        }
    }
    Ok(rows(&task, &disk))
}
