//! The state directory. Its store is opened when it is first needed, so a server without state has no database.

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use klamm_service::{Direction, KeyRange, Store, StoreError};
use klamm_sql_server::Config;
use klamm_streams::embedding::{DiskStore, Identity};

/// The servers of one user that can have a default directory at the same time.
const DEFAULT_DIRECTORIES: usize = 64;

type Result<T = ()> = std::result::Result<T, StoreError>;

struct Shared {
    identity: Identity,
    path: PathBuf,
    cache_bytes: u64,
    /// Whether the database has been created, now or by an earlier process.
    exists: AtomicBool,
    /// The store from which each task gets its own.
    opened: Mutex<Option<DiskStore>>,
}

/// A directory that no other process uses.
#[derive(Clone)]
pub(super) struct StateDirectory(Arc<Shared>);

impl StateDirectory {
    /// Without `base`, it is the first free one among the temporary files, so that a restarted server finds its state again.
    pub(super) fn claim(base: Option<&Path>, config: &Config) -> std::result::Result<Self, String> {
        let user = std::env::var("USER").unwrap_or_default().replace(|it: char| !it.is_alphanumeric(), "");
        let default = |number| std::env::temp_dir().join(format!("klamm-sql-{user}-{number}"));
        let bases: Vec<_> =
            base.map_or_else(|| (0..DEFAULT_DIRECTORIES).map(default).collect(), |it| vec![it.into()]);
        let mut reason = String::new();
        for directory in bases.iter().map(|base| base.join(format!("sql-{}", config.service_id))) {
            match Identity::claim(&directory, true) {
                Ok(identity) => {
                    let cache_bytes = config.thread.task.budget.memory_bytes as u64 / 2;
                    let (path, opened) = (directory.join("store"), Mutex::default());
                    let exists = path.exists().into();
                    return Ok(Self(Arc::new(Shared { identity, path, cache_bytes, exists, opened })));
                }
                Err(error) => reason = error.to_string(),
            }
        }
        Err(reason)
    }

    pub(super) fn process_id(&self) -> &str {
        &self.0.identity.process_id
    }

    /// The store of one task.
    pub(super) fn store(&self) -> Box<dyn Store> {
        Box::new(LazyStore { shared: self.0.clone(), store: OnceCell::new() })
    }
}

struct LazyStore {
    shared: Arc<Shared>,
    store: OnceCell<DiskStore>,
}

impl LazyStore {
    fn open(&self) -> Result<&DiskStore> {
        if let Some(store) = self.store.get() {
            return Ok(store);
        }
        let Shared { path, cache_bytes, exists, opened, .. } = &*self.shared;
        let mut opened = opened.lock().unwrap_or_else(PoisonError::into_inner);
        let first = match &mut *opened {
            Some(first) => first,
            None => opened.insert(DiskStore::open(path, *cache_bytes)?),
        };
        exists.store(true, Ordering::Release);
        Ok(self.store.get_or_init(|| first.share()))
    }

    fn for_reading(&self) -> Result<Option<&DiskStore>> {
        let exists = self.store.get().is_some() || self.shared.exists.load(Ordering::Acquire);
        exists.then(|| self.open()).transpose()
    }

    fn for_writing(&mut self) -> Result<&mut DiskStore> {
        self.open()?;
        Ok(self.store.get_mut().expect("it was opened"))
    }
}

impl Store for LazyStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.for_reading()?.map_or(Ok(None), |store| store.get(key))
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result {
        self.for_writing()?.put(key, value)
    }

    fn delete(&mut self, key: &[u8]) -> Result {
        self.for_writing()?.delete(key)
    }

    fn range(&self, keys: &KeyRange, direction: Direction, limit: usize) -> Result<Vec<(Bytes, Bytes)>> {
        self.for_reading()?.map_or(Ok(Vec::new()), |store| store.range(keys, direction, limit))
    }

    fn commit(&mut self) -> Result {
        self.store.get_mut().map_or(Ok(()), Store::commit)
    }

    fn rollback(&mut self) -> Result {
        self.store.get_mut().map_or(Ok(()), Store::rollback)
    }

    fn reset(&mut self) -> Result {
        self.for_writing()?.reset()
    }
}
