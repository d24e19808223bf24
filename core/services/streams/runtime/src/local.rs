//! The thread's part of the local store.
//!
//! | key, after the prefix | value |
//! |---|---|
//! | `p` | the process id |
//! | `c`, task | its [`Checkpoint`] |
//! | `s`, task, ... | its state |
//!
//! State and checkpoint are written within one input, and only when Kafka has committed that state. So the store may be
//! committed between any two inputs, also by another user of it.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::{Buf, Bytes};
use klamm_common::types::Offset;
use klamm_service::{Direction, KeyRange, Now, Rng, Store, StoreError, Str, Timestamp};
use serde::{Deserialize, Serialize};

use crate::config::ThreadConfig;

const PROCESS: &[u8] = b"p";
const CHECKPOINTS: &[u8] = b"c";
const STATE: &[u8] = b"s";
/// The keys that one step of a wipe deletes, and how many of them it reads at once.
const WIPED_KEYS: usize = 32 << 10;
const WIPE_PAGE: usize = 64;

type Result<T = ()> = std::result::Result<T, StoreError>;

/// One partition of a subtopology. It is written as `0_1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId {
    /// The id of the subtopology.
    pub subtopology: u32,
    /// The partition of its inputs.
    pub partition: i32,
}

impl TaskId {
    /// Each thread has its own copy of the global stores.
    pub(crate) fn global(thread: usize) -> Self {
        Self { subtopology: u32::MAX, partition: thread as i32 }
    }

    pub(crate) fn is_global(self) -> bool {
        self.subtopology == u32::MAX
    }

    fn key(self, prefix: &[u8], kind: &[u8]) -> Vec<u8> {
        [prefix, kind, &self.subtopology.to_be_bytes(), &self.partition.to_be_bytes()].concat()
    }
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_global() {
            f.write_str("global")
        } else {
            write!(f, "{}_{}", self.subtopology, self.partition)
        }
    }
}

pub(crate) fn state_prefix(prefix: &[u8], task: TaskId) -> Vec<u8> {
    task.key(prefix, STATE)
}

/// What the local state of a task is equal to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    /// The stores and the ids of their topics. The state is of no use with another layout, or an empty one.
    pub(crate) layout: String,
    /// The next offset of each changelog partition.
    pub(crate) offsets: Vec<(Str, i32, Offset)>,
    pub(crate) saved_ms: i64,
}

/// The tasks whose state a thread of this process is using, each with its key prefix.
#[derive(Clone, Debug, Default)]
pub(crate) struct TaskLocks(Arc<Mutex<BTreeSet<(Bytes, TaskId)>>>);

impl TaskLocks {
    fn with(&self, change: impl FnOnce(&mut BTreeSet<(Bytes, TaskId)>) -> bool) -> bool {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// The deletion of a task's state, in steps.
#[derive(Clone, Debug)]
pub(crate) struct Wipe {
    task: TaskId,
    rest: KeyRange,
}

#[derive(Clone, Debug)]
pub(crate) struct LocalState {
    prefix: Bytes,
    locks: Option<TaskLocks>,
    held: BTreeSet<TaskId>,
    cleanup_delay_ms: i64,
    cleanup_at: Timestamp,
    cleanup: Option<Wipe>,
}

impl LocalState {
    pub(crate) fn new(config: &ThreadConfig, now: Now) -> Self {
        let cleanup_delay_ms = i64::from(config.cleanup_delay_ms).max(1);
        Self {
            prefix: config.key_prefix.clone(),
            locks: config.shared_store.as_ref().map(|shared| shared.locks.clone()),
            held: BTreeSet::new(),
            cleanup_delay_ms,
            cleanup_at: now.monotonic.after_ms(cleanup_delay_ms),
            cleanup: None,
        }
    }

    /// The id that the store has, after giving it `preferred` or a random one if it has none.
    pub(crate) fn process_id(
        &self,
        store: &mut dyn Store,
        preferred: Option<Str>,
        rng: &mut Rng,
    ) -> Result<Str> {
        let key = [&self.prefix, PROCESS].concat();
        if let Some(stored) = store.get(&key)? {
            return Ok(String::from_utf8_lossy(&stored).into());
        }
        let id = preferred.unwrap_or_else(|| rng.uuid().to_base64().into());
        store.put(&key, id.as_bytes())?;
        store.commit()?;
        Ok(id)
    }

    /// Fails while another thread, or the cleanup, uses the task's state.
    pub(crate) fn try_lock(&mut self, task: TaskId) -> bool {
        !self.held.contains(&task)
            && self
                .locks
                .as_ref()
                .is_none_or(|locks| locks.with(|all| all.insert((self.prefix.clone(), task))))
            && self.held.insert(task)
    }

    /// The task's writes must be committed.
    pub(crate) fn unlock(&mut self, task: TaskId) {
        if self.held.remove(&task)
            && let Some(locks) = &self.locks
        {
            locks.with(|all| all.remove(&(self.prefix.clone(), task)));
        }
    }

    pub(crate) fn unlock_all(&mut self, now: Now) {
        self.held.clone().into_iter().for_each(|task| self.unlock(task));
        (self.cleanup, self.cleanup_at) = (None, now.monotonic.after_ms(self.cleanup_delay_ms));
    }

    /// The default if there is none that can be read.
    pub(crate) fn checkpoint(&self, store: &dyn Store, task: TaskId) -> Result<Checkpoint> {
        let stored = store.get(&task.key(&self.prefix, CHECKPOINTS))?;
        Ok(stored.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default())
    }

    pub(crate) fn set_checkpoint(
        &self,
        store: &mut dyn Store,
        task: TaskId,
        checkpoint: &Checkpoint,
    ) -> Result {
        let value = serde_json::to_vec(checkpoint).expect("a checkpoint has a JSON form");
        store.put(&task.key(&self.prefix, CHECKPOINTS), &value)
    }

    /// Has the task's state wiped before it is used again.
    pub(crate) fn invalidate(&self, store: &mut dyn Store, task: TaskId) -> Result {
        self.set_checkpoint(store, task, &Checkpoint::default())?;
        store.commit()
    }

    pub(crate) fn start_wipe(&self, task: TaskId) -> Wipe {
        Wipe { task, rest: KeyRange::prefix(&state_prefix(&self.prefix, task)) }
    }

    /// Deletes some keys. Returns whether none is left.
    pub(crate) fn wipe_some(&self, store: &mut dyn Store, wipe: &mut Wipe) -> Result<bool> {
        let mut deleted = 0;
        while deleted < WIPED_KEYS {
            let page = store.range(&wipe.rest, Direction::Forward, WIPE_PAGE)?;
            let Some((last, _)) = page.last() else { break };
            wipe.rest = wipe.rest.clone().after(last);
            page.iter().try_for_each(|(key, _)| store.delete(key))?;
            deleted += page.len();
        }
        if deleted > 0 {
            self.invalidate(store, wipe.task)?;
        }
        Ok(deleted < WIPED_KEYS)
    }

    /// Continues to delete the state of tasks that have moved. Returns a task whose state is gone now.
    pub(crate) fn clean_up(&mut self, store: &mut dyn Store, now: Now) -> Result<Option<TaskId>> {
        if now.monotonic < self.cleanup_at {
            return Ok(None);
        }
        let mut wipe = match self.cleanup.take() {
            Some(wipe) => wipe,
            None => {
                let Some(task) = self.lock_unused(store, now)? else {
                    self.cleanup_at = now.monotonic.after_ms(self.cleanup_delay_ms);
                    return Ok(None);
                };
                self.start_wipe(task)
            }
        };
        if !self.wipe_some(store, &mut wipe)? {
            self.cleanup = Some(wipe);
            return Ok(None);
        }
        store.delete(&wipe.task.key(&self.prefix, CHECKPOINTS))?;
        store.commit()?;
        self.unlock(wipe.task);
        Ok(Some(wipe.task))
    }

    pub(crate) fn cleanup_at(&self) -> Timestamp {
        self.cleanup_at
    }

    fn lock_unused(&mut self, store: &dyn Store, now: Now) -> Result<Option<TaskId>> {
        let prefix = [&self.prefix, CHECKPOINTS].concat();
        for (key, _) in store.range(&KeyRange::prefix(&prefix), Direction::Forward, usize::MAX)? {
            let mut id = &key[prefix.len()..];
            let (Ok(subtopology), Ok(partition)) = (id.try_get_u32(), id.try_get_i32()) else { continue };
            let task = TaskId { subtopology, partition };
            let age_ms = now.wall_ms.saturating_sub(self.checkpoint(store, task)?.saved_ms);
            if age_ms >= self.cleanup_delay_ms && self.try_lock(task) {
                return Ok(Some(task));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use klamm_service::MemoryStore;

    use super::*;
    use crate::config::SharedStore;

    const TASKS: [TaskId; 2] =
        [TaskId { subtopology: 0, partition: 1 }, TaskId { subtopology: 1, partition: 0 }];

    fn at(ms: i64) -> Now {
        Now { monotonic: Timestamp::default().after_ms(ms), wall_ms: ms }
    }

    #[test]
    fn cleanup_deletes_only_old_state_that_no_thread_uses() {
        let mut config = ThreadConfig::new("app");
        (config.cleanup_delay_ms, config.shared_store) = (100, Some(SharedStore::new("process")));
        config.key_prefix = "a/".into();
        let (mut first, mut second) = (LocalState::new(&config, at(0)), LocalState::new(&config, at(0)));
        let mut store = MemoryStore::new();
        store.put(b"b/another application", b"").unwrap();
        for (task, saved_ms) in TASKS.into_iter().zip([0, 150]) {
            first
                .set_checkpoint(&mut store, task, &Checkpoint { saved_ms, ..Checkpoint::default() })
                .unwrap();
            for key in 0..100_u8 {
                store.put(&[config.state_prefix(task), vec![key]].concat(), b"").unwrap();
            }
        }
        assert!(second.try_lock(TASKS[0]) && !first.try_lock(TASKS[0]));
        assert_eq!(first.clean_up(&mut store, at(100)), Ok(None));

        second.unlock(TASKS[0]);
        assert_eq!([200, 200].map(|ms| first.clean_up(&mut store, at(ms))), [Ok(Some(TASKS[0])), Ok(None)]);
        assert_eq!(store.range(&KeyRange::all(), Direction::Forward, 999).unwrap().len(), 102);
        assert_eq!(first.clean_up(&mut store, at(300)), Ok(Some(TASKS[1])));
        assert_eq!(store.range(&KeyRange::all(), Direction::Forward, 999).unwrap().len(), 1);
        assert!(second.try_lock(TASKS[1]));
    }
}
