//! The durable store of services and stream applications, on the LSM tree of `fjall`. It is internal: use it through `klamm-host`
//! or `klamm-streams`.
//!
//! The threads of an instance have one database, so a task that moves between them keeps its state. Each thread collects its
//! writes, sorted, and a commit adds them to the tree as new tables in one atomic step. There is no write-ahead log and no
//! memtable: the changelog is the log, and the tasks keep recent entries in memory themselves.

#![forbid(unsafe_code)]

mod tree;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use fjall::Slice;
use klamm_service::{Direction, KeyRange, Store, StoreError};

use tree::{Tree, guarded};

type Result<T = ()> = std::result::Result<T, StoreError>;

struct Shared {
    directory: PathBuf,
    cache_bytes: u64,
    /// The number of resets, and the tree unless the last one has failed.
    current: RwLock<(u64, Option<Tree>)>,
}

/// The durable store of one thread. Others see its writes when it commits. A key must not be empty.
pub struct DiskStore {
    shared: Arc<Shared>,
    /// The resets that this thread knows of. After another, its state is gone, which it sees as corruption.
    resets: u64,
    /// `None` is a deletion.
    writes: BTreeMap<Slice, Option<Slice>>,
}

impl DiskStore {
    /// Opens or creates a database. One that is corrupt is deleted.
    ///
    /// # Errors
    /// The directory cannot be used, or another process has it open.
    pub fn open(directory: &Path, cache_bytes: u64) -> Result<Self> {
        let tree = match Tree::open(directory, cache_bytes) {
            Err(StoreError::Corrupt(reason)) => {
                tracing::warn!(directory = %directory.display(), %reason, "rebuilding the local store");
                Tree::replace(directory, cache_bytes)
            }
            opened => opened,
        };
        Ok(Self::new(directory, cache_bytes, tree?))
    }

    /// As [`DiskStore::open`], but a corrupt database is an error, and stays as it is.
    #[doc(hidden)]
    pub fn open_intact(directory: &Path, cache_bytes: u64) -> Result<Self> {
        Ok(Self::new(directory, cache_bytes, Tree::open(directory, cache_bytes)?))
    }

    fn new(directory: &Path, cache_bytes: u64, tree: Tree) -> Self {
        let shared =
            Shared { directory: directory.into(), cache_bytes, current: RwLock::new((0, Some(tree))) };
        Self { shared: Arc::new(shared), resets: 0, writes: BTreeMap::new() }
    }

    /// The store for another thread.
    #[must_use]
    pub fn share(&self) -> Self {
        Self { shared: self.shared.clone(), resets: self.resets, writes: BTreeMap::new() }
    }

    fn with_tree<T>(&self, access: impl FnOnce(&Tree) -> fjall::Result<T>) -> Result<T> {
        match &*self.shared.current.read().unwrap_or_else(PoisonError::into_inner) {
            (resets, Some(tree)) if *resets == self.resets => guarded(|| access(tree)),
            _ => Err(StoreError::Corrupt("another thread has found damaged data".into())),
        }
    }
}

impl fmt::Debug for DiskStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("DiskStore").field(&self.shared.directory).finish()
    }
}

impl Store for DiskStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        let value = match self.writes.get(key) {
            Some(written) => written.clone(),
            None => self.with_tree(|tree| tree.get(key))?,
        };
        Ok(value.as_deref().map(Bytes::copy_from_slice))
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result {
        self.writes.insert(key.into(), Some(value.into()));
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Result {
        self.writes.insert(key.into(), None);
        Ok(())
    }

    fn range(&self, keys: &KeyRange, direction: Direction, limit: usize) -> Result<Vec<(Bytes, Bytes)>> {
        let is_backward = direction == Direction::Backward;
        self.with_tree(|tree| {
            let mut stored = tree.range(keys);
            let mut written = self.writes.range::<[u8], _>(keys.bounds());
            let mut entries = Vec::new();
            let mut head = None;
            while entries.len() < limit {
                if head.is_none() {
                    head = next(&mut stored, is_backward).transpose()?;
                }
                let write = next(&mut written.clone(), is_backward).filter(|(key, _)| {
                    head.as_ref().is_none_or(|(old, _)| if is_backward { *key >= old } else { *key <= old })
                });
                let (key, value) = match write {
                    Some((key, value)) => {
                        next(&mut written, is_backward);
                        head.take_if(|(old, _)| old == key);
                        (key.clone(), value.clone())
                    }
                    None => match head.take() {
                        Some((key, value)) => (key, Some(value)),
                        None => break,
                    },
                };
                entries.extend(
                    value.map(|value| (Bytes::copy_from_slice(&key), Bytes::copy_from_slice(&value))),
                );
            }
            Ok(entries)
        })
    }

    fn commit(&mut self) -> Result {
        let writes = std::mem::take(&mut self.writes);
        if writes.is_empty() { Ok(()) } else { self.with_tree(|tree| tree.add(writes)) }
    }

    fn rollback(&mut self) -> Result {
        self.writes.clear();
        Ok(())
    }

    fn reset(&mut self) -> Result {
        self.writes.clear();
        let (resets, tree) = &mut *self.shared.current.write().unwrap_or_else(PoisonError::into_inner);
        if *resets == self.resets || tree.is_none() {
            (*resets, *tree) = (*resets + 1, None);
            *tree = Some(Tree::replace(&self.shared.directory, self.shared.cache_bytes)?);
        }
        self.resets = *resets;
        Ok(())
    }
}

fn next<I: DoubleEndedIterator>(items: &mut I, is_backward: bool) -> Option<I::Item> {
    if is_backward { items.next_back() } else { items.next() }
}

#[cfg(test)]
mod tests {
    use klamm_service::{MemoryStore, Rng};

    use super::*;

    fn open(directory: &tempfile::TempDir) -> DiskStore {
        DiskStore::open(&directory.path().join("store"), 1 << 20).unwrap()
    }

    #[test]
    fn random_operations_and_restarts_give_the_results_of_the_store_in_memory() {
        let directory = tempfile::tempdir().unwrap();
        let (mut disk, mut model, mut rng) = (open(&directory), MemoryStore::new(), Rng::new(1));
        let key = |rng: &mut Rng| {
            let padding = if rng.below(8) == 0 { tree::KEY_BYTES - 2 } else { 0 };
            let end: Vec<u8> = (0..=rng.below(3)).map(|_| [0, 1, 255][rng.below(3) as usize]).collect();
            [vec![1; padding], end].concat()
        };
        for step in 0..1_000_u32 {
            let (first, second, choice, size) =
                (key(&mut rng), key(&mut rng), rng.below(300), rng.below(30) as usize);
            let direction = [Direction::Forward, Direction::Backward][step as usize % 2];
            let run = |store: &mut dyn Store| match choice {
                0..100 => store.put(&first, &step.to_le_bytes()[..size % 5]).map(|()| Vec::new()),
                100..150 => store.delete(&first).map(|()| Vec::new()),
                150..156 => store.commit().map(|()| Vec::new()),
                156 => store.rollback().map(|()| Vec::new()),
                157..200 => Ok(store.get(&first)?.map(|value| (Bytes::new(), value)).into_iter().collect()),
                200..250 => store.range(&KeyRange::prefix(&first), direction, size),
                _ => store.range(&KeyRange::all().after(&first).before(&second), direction, size),
            };
            assert!(run(&mut disk) == run(&mut model), "step {step}");
            if step % 400 == 399 {
                drop(disk);
                (disk, _) = (open(&directory), model.crash());
            }
        }
    }

    #[test]
    fn threads_see_commits_and_resets_of_each_other() {
        let directory = tempfile::tempdir().unwrap();
        let mut first = open(&directory);
        let mut second = first.share();
        first.put(b"a", b"1").unwrap();
        assert_eq!(second.get(b"a"), Ok(None));
        first.commit().unwrap();
        assert_eq!(second.get(b"a"), Ok(Some("1".into())));

        first.reset().unwrap();
        first.put(b"b", b"2").and_then(|()| first.commit()).unwrap();
        assert!(matches!(second.get(b"b"), Err(StoreError::Corrupt(_))));
        second.reset().unwrap();
        assert_eq!((second.get(b"a"), second.get(b"b")), (Ok(None), Ok(Some("2".into()))));
    }
}
