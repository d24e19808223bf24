//! A durable [`Store`] on redb.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use klamm_service::{Direction, KeyRange, Store, StoreError};
use redb::{Database, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, TableDefinition};

const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("entries");
const CACHE_BYTES: usize = 32 << 20;

type Table = ReadOnlyTable<&'static [u8], &'static [u8]>;
/// Keys with their new values, or `None` for a deletion.
type Writes = BTreeMap<Bytes, Option<Bytes>>;

/// A store in one file, which is locked while it is open.
///
/// Uncommitted writes wait in memory, and a commit writes them in one transaction. Committed data can exceed memory: at most
/// 32 MiB of it are cached.
pub struct DiskStore {
    file: PathBuf,
    /// The last commit, and its database. `None` after a failure.
    open: Option<(Table, Database)>,
    uncommitted: Writes,
}

impl DiskStore {
    /// Opens a file, or creates it and its directory. A file that is found to be corrupt is renamed to `*.corrupt`, and the store
    /// starts empty, as after the loss of a disk.
    ///
    /// # Errors
    /// The file cannot be read or created, or another process has it open.
    pub fn open(file: &Path) -> Result<Self, StoreError> {
        let file = std::path::absolute(file).map_err(convert)?;
        let open = match create(&file).map_err(convert) {
            Err(StoreError::Corrupt(reason)) => {
                tracing::warn!(file = %file.display(), %reason, "the local store is corrupt, and starts empty");
                fs::rename(&file, file.with_extension("corrupt")).map_err(convert)?;
                create(&file).map_err(convert)
            }
            open => open,
        };
        Ok(Self { file, open: Some(open?), uncommitted: Writes::new() })
    }

    fn committed(&self) -> Result<&Table, StoreError> {
        self.open.as_ref().map(|(table, _)| table).ok_or_else(closed)
    }
}

impl Store for DiskStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        if let Some(written) = self.uncommitted.get(key) {
            return Ok(written.clone());
        }
        Ok(self.committed()?.get(key).map_err(convert)?.map(|value| Bytes::copy_from_slice(value.value())))
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.uncommitted.insert(Bytes::copy_from_slice(key), Some(Bytes::copy_from_slice(value)));
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StoreError> {
        self.uncommitted.insert(Bytes::copy_from_slice(key), None);
        Ok(())
    }

    fn range(
        &self,
        keys: &KeyRange,
        direction: Direction,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let committed = self.committed()?.range(keys.bounds()).map_err(convert)?.map(|entry| {
            let (key, value) = entry.map_err(convert)?;
            Ok((Bytes::copy_from_slice(key.value()), Bytes::copy_from_slice(value.value())))
        });
        let written = self.uncommitted.range::<[u8], _>(keys.bounds());
        if direction == Direction::Backward {
            merge(committed.rev(), written.rev(), Ordering::Greater, limit)
        } else {
            merge(committed, written, Ordering::Less, limit)
        }
    }

    fn commit(&mut self) -> Result<(), StoreError> {
        if !self.uncommitted.is_empty() {
            // The old snapshot would keep its pages from being reused.
            let (table, database) = self.open.take().ok_or_else(closed)?;
            drop(table);
            self.open = Some(write(database, std::mem::take(&mut self.uncommitted)).map_err(convert)?);
        }
        self.committed().map(drop)
    }

    fn rollback(&mut self) -> Result<(), StoreError> {
        self.uncommitted.clear();
        Ok(())
    }

    fn reset(&mut self) -> Result<(), StoreError> {
        self.uncommitted.clear();
        self.open = None;
        match fs::remove_file(&self.file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(convert(error)),
            _ => self.open = Some(create(&self.file).map_err(convert)?),
        }
        Ok(())
    }
}

fn create(file: &Path) -> Result<(Table, Database), redb::Error> {
    let directory = file.parent().unwrap_or(file);
    fs::create_dir_all(directory)?;
    let database = Database::builder().set_cache_size(CACHE_BYTES).create(file)?;
    File::open(directory)?.sync_all()?;
    // The first transaction creates the table.
    write(database, Writes::new())
}

fn write(database: Database, writes: Writes) -> Result<(Table, Database), redb::Error> {
    let transaction = database.begin_write()?;
    let mut table = transaction.open_table(TABLE)?;
    for (key, value) in &writes {
        match value {
            Some(value) => table.insert(&**key, &**value)?,
            None => table.remove(&**key)?,
        };
    }
    drop(table);
    transaction.commit()?;
    Ok((database.begin_read()?.open_table(TABLE)?, database))
}

/// Lays uncommitted writes over committed entries. In both, a key compares as `earlier` with the next one.
fn merge<'a>(
    mut committed: impl Iterator<Item = Result<(Bytes, Bytes), StoreError>>,
    written: impl Iterator<Item = (&'a Bytes, &'a Option<Bytes>)>,
    earlier: Ordering,
    limit: usize,
) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
    let (mut entries, mut written) = (Vec::new(), written.peekable());
    let mut next = committed.next().transpose()?;
    while entries.len() < limit {
        let write = written.next_if(|(key, _)| next.as_ref().is_none_or(|(old, _)| old.cmp(key) != earlier));
        let is_consumed = match (write, &next) {
            (Some((key, value)), next) => {
                entries.extend(value.clone().map(|value| (key.clone(), value)));
                next.as_ref().is_some_and(|(old, _)| old == key)
            }
            (None, Some(entry)) => {
                entries.push(entry.clone());
                true
            }
            (None, None) => break,
        };
        if is_consumed {
            next = committed.next().transpose()?;
        }
    }
    Ok(entries)
}

fn closed() -> StoreError {
    StoreError::Io("it was closed by an earlier failure".into())
}

fn convert(error: impl Into<redb::Error>) -> StoreError {
    let error = error.into();
    let is_corrupt = match &error {
        redb::Error::Corrupted(_) => true,
        redb::Error::Io(error) => {
            matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
        }
        _ => false,
    };
    let reason = error.to_string().into();
    if is_corrupt { StoreError::Corrupt(reason) } else { StoreError::Io(reason) }
}
