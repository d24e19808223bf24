//! The state stores of a task, as bytes.
//!
//! A write passes through up to three stages:
//!
//! | stage | holds | until |
//! |---|---|---|
//! | memory | recently used entries; every read sees every earlier write | [`State::persist`] has written them, and memory runs out |
//! | record cache | the old and the new value of each updated key of a cached store | [`State::flush`] |
//! | changelog queue | records in the formats of Kafka Streams | [`State::drain_changelog`] |
//!
//! Only [`State::persist`] writes to the disk. Call it when the record cache is empty and the changelog is committed. That can
//! be much rarer than commits to Kafka: entries that expire in between never reach the disk. After an abort or an error, open
//! the state again.

mod blob;
mod cache;
mod changelog;
mod key_value;
mod keys;
mod space;
mod spec;
mod storage;
#[cfg(test)]
mod tests;
mod versioned;
mod window;

use klamm_client::producer::Header;
use klamm_service::{Store, StoreError};

pub use blob::Blob;
pub use cache::Flushed;
pub use changelog::ChangelogRecord;
pub use key_value::{KeyValueBytes, Put};
pub use spec::{Budget, StoreId, StoreKind, StoreSpec};
pub use window::{Keys, Window, WindowBytes, WindowEntry, WindowQuery};

use cache::RecordCache;
use storage::{Metadata, Storage};

type Result<T> = std::result::Result<T, StoreError>;

/// A stored value with the timestamp of its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamped {
    /// The serialized value.
    pub value: Blob,
    /// Milliseconds since the epoch.
    pub timestamp: i64,
}

/// All stores of one task. Every call must be given the same disk.
#[derive(Clone, Debug)]
pub struct State {
    stores: Vec<OpenStore>,
    storage: Storage,
    changelog: Vec<ChangelogRecord>,
    cache_bytes: usize,
    cache_bytes_max: usize,
}

#[derive(Clone, Debug)]
struct OpenStore {
    spec: StoreSpec,
    metadata: Metadata,
    cache: RecordCache,
    /// No entry of the time index is earlier.
    earliest_indexed: i64,
}

impl State {
    /// Opens the stores whose keys begin with `prefix`, which must not be a prefix of another task's.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] also if a store was written as another kind: delete the keys and restore the task.
    pub fn open(disk: &dyn Store, prefix: &[u8], specs: &[StoreSpec], budget: Budget) -> Result<Self> {
        let mut storage = Storage::new(budget.memory_bytes);
        let mut stores = Vec::with_capacity(specs.len());
        for spec in specs {
            let metadata = storage.open_store(disk, prefix, spec)?;
            let cache = RecordCache::default();
            stores.push(OpenStore { spec: spec.clone(), metadata, cache, earliest_indexed: i64::MIN });
        }
        let changelog = Vec::new();
        Ok(Self { stores, storage, changelog, cache_bytes: 0, cache_bytes_max: budget.cache_bytes })
    }

    /// Changes the limits, for example when a thread gains tasks. Switch the record cache off only while it is empty.
    pub fn set_budget(&mut self, budget: Budget) {
        self.cache_bytes_max = budget.cache_bytes;
        self.storage.set_limit(budget.memory_bytes);
    }

    /// The definition of a store.
    pub fn spec(&self, id: StoreId) -> &StoreSpec {
        &self.stores[id.0].spec
    }

    /// The store with this name.
    pub fn find(&self, name: &str) -> Option<StoreId> {
        self.stores.iter().position(|store| &*store.spec.name == name).map(StoreId)
    }

    /// A key-value store, a buffer or a versioned store.
    pub fn key_value<'a>(&'a mut self, id: StoreId, disk: &'a dyn Store) -> KeyValueBytes<'a> {
        assert!(!self.spec(id).kind.is_windowed(), "{} is a windowed store", self.spec(id).name);
        KeyValueBytes { state: self, disk, id, headers: &[] }
    }

    /// A window store or a session store.
    pub fn window<'a>(&'a mut self, id: StoreId, disk: &'a dyn Store) -> WindowBytes<'a> {
        assert!(self.spec(id).kind.is_windowed(), "{} is not a windowed store", self.spec(id).name);
        WindowBytes { state: self, disk, id, headers: &[] }
    }

    /// Whether updates of the store wait in the record cache. If not, the operator forwards each update itself.
    pub fn is_cached(&self, id: StoreId) -> bool {
        self.cache_bytes_max > 0 && self.spec(id).is_cacheable()
    }

    /// Whether the record cache is above its limit, and must be flushed before the next record.
    pub fn cache_is_full(&self) -> bool {
        self.cache_bytes > self.cache_bytes_max
    }

    /// The size of the entries in memory.
    pub fn memory_bytes(&self) -> usize {
        self.storage.used()
    }

    /// Whether changed entries fill most of the memory limit, so that the task should commit and persist now.
    pub fn needs_persist(&self) -> bool {
        self.storage.is_mostly_dirty()
    }

    /// Empties a store's record cache into the changelog, and returns the updates in the order of their last write.
    /// A key that was absent before and is absent now is omitted.
    pub fn flush(&mut self, id: StoreId) -> Vec<Flushed> {
        let store = &mut self.stores[id.0];
        self.cache_bytes -= store.cache.bytes();
        let mut updates = store.cache.take();
        for update in &mut updates {
            // Any write to a windowed store advances its time, which a restore must repeat.
            if store.spec.logged && (store.spec.kind.is_windowed() || !update.is_void()) {
                let (key, value) = (update.key.clone(), update.new.clone());
                self.changelog.push(ChangelogRecord::new(id, store.spec.kind, key, value, update.timestamp));
            }
            if let Some((key, window, _)) = changelog::split_key(store.spec.kind, &update.key) {
                (update.key, update.window) = (key.into(), window);
            }
        }
        updates.retain(|update| !update.is_void());
        updates
    }

    /// Takes the records that wait for the changelog topics.
    pub fn drain_changelog(&mut self) -> impl ExactSizeIterator<Item = ChangelogRecord> + '_ {
        self.changelog.drain(..)
    }

    /// Applies a record of a store's changelog topic.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] also if the record does not have the format of this kind of store.
    pub fn restore(
        &mut self,
        id: StoreId,
        disk: &dyn Store,
        key: &[u8],
        value: Option<&[u8]>,
        timestamp: i64,
    ) -> Result<()> {
        if self.spec(id).kind.is_windowed() {
            self.window(id, disk).restore(key, value, timestamp)
        } else {
            self.key_value(id, disk).apply(&key.into(), value.map(Blob::from), timestamp).map(drop)
        }
    }

    /// Writes all changes to the disk, without committing it. The entries stay in memory.
    pub fn persist(&mut self, disk: &mut dyn Store) -> Result<()> {
        for (id, store) in self.stores.iter().enumerate() {
            self.storage.write_metadata(disk, StoreId(id), &store.metadata)?;
        }
        self.storage.persist(disk)
    }

    /// Passes a write on to the record cache or the changelog. `old` matters only for a key that is not cached yet.
    fn record(&mut self, id: StoreId, write: cache::Write<'_>) {
        let cached = self.is_cached(id);
        let store = &mut self.stores[id.0];
        if cached {
            self.cache_bytes -= store.cache.bytes();
            store.cache.put(write);
            self.cache_bytes += store.cache.bytes();
        } else if store.spec.logged {
            self.changelog.push(ChangelogRecord::new(
                id,
                store.spec.kind,
                write.key,
                write.new,
                write.timestamp,
            ));
        }
    }
}

fn corrupt(reason: impl Into<String>) -> StoreError {
    StoreError::Corrupt(reason.into().into())
}
