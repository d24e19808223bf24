//! The durable [`Store`] of a task, on the engine of `klamm-store`.

use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::{fs, io};

use bytes::Bytes;
use klamm_service::{Direction, KeyRange, Store, StoreError};

const CACHE_BYTES: u64 = 32 << 20;
/// Precedes every key, because the engine has no empty key.
const PREFIX: &[u8] = &[0];

/// A store in one directory, which is locked while it is open.
///
/// Uncommitted writes wait in memory, and a commit writes them in one atomic step. Committed data can exceed memory: at most
/// 32 MiB of it are cached.
pub struct DiskStore(klamm_store::DiskStore);

impl DiskStore {
    /// Opens or creates the store in the directory `FILE.store`, where `FILE` is `file` without an extension `.redb`.
    /// Data that is found to be corrupt is renamed, and the store starts
    /// empty, as after the loss of a disk.
    ///
    /// If `file` itself exists, it is the store of an earlier version. Its entries are copied, and it is renamed to `*.imported`.
    ///
    /// # Errors
    /// The files cannot be read or created, or another process has them open. Or `file` exists, and the feature `import-redb` is off.
    pub fn open(file: &Path) -> Result<Self, StoreError> {
        let file = std::path::absolute(file).map_err(io_error)?;
        let name = if file.extension().is_some_and(|extension| extension == "redb") {
            file.with_extension("")
        } else {
            file.clone()
        };
        let tree = name.with_added_extension("store").join("tree");
        let mut store = Self(match klamm_store::DiskStore::open_intact(&tree, CACHE_BYTES) {
            Err(StoreError::Corrupt(reason)) => {
                set_aside(&tree, &unused_name(&tree), &reason)?;
                klamm_store::DiskStore::open_intact(&tree, CACHE_BYTES)?
            }
            opened => opened?,
        });

        if file.try_exists().map_err(io_error)? {
            crate::compat::import(&file, &mut store)?;
        }
        Ok(store)
    }
}

impl Store for DiskStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.get(&prefixed(key))
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.0.put(&prefixed(key), value)
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.0.delete(&prefixed(key))
    }

    fn range(
        &self,
        keys: &KeyRange,
        direction: Direction,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let mut stored = KeyRange::prefix(PREFIX);
        if let Bound::Included(start) = keys.bounds().0 {
            stored = stored.starting_at(&prefixed(start));
        }
        if let Bound::Excluded(end) = keys.bounds().1 {
            stored = stored.before(&prefixed(end));
        }

        let entries = self.0.range(&stored, direction, limit)?;
        Ok(entries.into_iter().map(|(key, value)| (key.slice(PREFIX.len()..), value)).collect())
    }

    fn commit(&mut self) -> Result<(), StoreError> {
        self.0.commit()
    }

    fn rollback(&mut self) -> Result<(), StoreError> {
        self.0.rollback()
    }

    fn reset(&mut self) -> Result<(), StoreError> {
        self.0.reset()
    }
}

fn prefixed(key: &[u8]) -> Vec<u8> {
    [PREFIX, key].concat()
}

/// Corrupt data may be the only copy, so none replaces another.
fn unused_name(tree: &Path) -> PathBuf {
    let mut names = (1..u32::MAX).map(|number| tree.with_added_extension(format!("corrupt-{number}")));
    names.find(|name| !name.exists()).expect("a directory has fewer entries")
}

pub(crate) fn set_aside(corrupt: &Path, kept: &Path, reason: &str) -> Result<(), StoreError> {
    tracing::warn!(kept = %kept.display(), reason, "the local store is corrupt, and starts empty");
    rename(corrupt, kept)
}

/// Renames durably, within one directory.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), StoreError> {
    fs::rename(from, to)
        .and_then(|()| fs::File::open(to.parent().unwrap_or(to))?.sync_all())
        .map_err(io_error)
}

fn io_error(error: io::Error) -> StoreError {
    StoreError::Io(error.to_string().into())
}
