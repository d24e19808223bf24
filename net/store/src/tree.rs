//! The tree on disk.
//!
//! The engine limits the length of keys. All longer keys with the same start are therefore one entry, a *bucket*, whose value
//! has the rest of each key with its value.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use bytes::{Buf, BufMut};
use fjall::compaction::Leveled;
use fjall::config::{PartitioningPolicy, PinningPolicy};
use fjall::{Keyspace, KeyspaceCreateOptions, LsmError, PersistMode, Slice};
use klamm_service::{KeyRange, StoreError};

/// A key of this length in the tree is that of a bucket.
pub(super) const KEY_BYTES: usize = 16 << 10;
const TABLE_BYTES: u64 = 16 << 20;
const OPEN_FILES_MAX: usize = 256;
/// A commit waits for a running compaction while this many new tables slow down every read.
const NEW_TABLES_MAX: usize = 12;

type Result<T> = std::result::Result<T, StoreError>;
type Bucket = BTreeMap<Slice, Slice>;

pub(super) struct Tree {
    entries: Keyspace,
    database: fjall::Database,
}

impl Tree {
    pub(super) fn open(directory: &Path, cache_bytes: u64) -> Result<Self> {
        // Indexes and filters are read in parts and never pinned, so that the cache bounds their memory.
        let options = || {
            KeyspaceCreateOptions::default()
                .index_block_partitioning_policy(PartitioningPolicy::all(true))
                .filter_block_partitioning_policy(PartitioningPolicy::all(true))
                .index_block_pinning_policy(PinningPolicy::all(false))
                .filter_block_pinning_policy(PinningPolicy::all(false))
                .compaction_strategy(Arc::new(Leveled::default().with_table_target_size(TABLE_BYTES)))
        };
        guarded(|| {
            let builder = fjall::Database::builder(directory).cache_size(cache_bytes).worker_threads(1);
            let database = builder.max_cached_files(Some(OPEN_FILES_MAX)).open()?;
            Ok(Self { entries: database.keyspace("entries", options)?, database })
        })
    }

    /// The old files are moved away first, so that a crash does not leave a part of them to be opened.
    pub(super) fn replace(directory: &Path, cache_bytes: u64) -> Result<Self> {
        let discarded = directory.with_extension("corrupt");
        let unless_missing = |result: io::Result<()>| match result {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(StoreError::Io(error.to_string().into()))
            }
            _ => Ok(()),
        };
        unless_missing(fs::remove_dir_all(&discarded))?;
        unless_missing(fs::rename(directory, &discarded))?;
        unless_missing(fs::remove_dir_all(&discarded))?;
        Self::open(directory, cache_bytes)
    }

    pub(super) fn get(&self, key: &[u8]) -> fjall::Result<Option<Slice>> {
        match key.get(..KEY_BYTES) {
            Some(start) => Ok(self.bucket(start)?.remove(key)),
            None => self.entries.get(key),
        }
    }

    pub(super) fn range(
        &self,
        keys: &KeyRange,
    ) -> impl DoubleEndedIterator<Item = fjall::Result<(Slice, Slice)>> {
        fn shorten(bound: Bound<&[u8]>) -> Bound<&[u8]> {
            match bound {
                Bound::Included(key) | Bound::Excluded(key) if key.len() >= KEY_BYTES => {
                    Bound::Included(&key[..KEY_BYTES])
                }
                bound => bound,
            }
        }
        let stored = self.entries.range::<&[u8], _>((shorten(keys.bounds().0), shorten(keys.bounds().1)));
        stored.flat_map(move |entry| {
            let (single, mut bucket) = match entry.into_inner() {
                Ok((key, value)) if key.len() == KEY_BYTES => match decode(&key, &value) {
                    Ok(bucket) => (None, bucket),
                    Err(error) => (Some(Err(error)), Bucket::new()),
                },
                entry => (Some(entry), Bucket::new()),
            };
            bucket.retain(|key, _| RangeBounds::<[u8]>::contains(&keys.bounds(), &key[..]));
            single.into_iter().chain(bucket.into_iter().map(Ok))
        })
    }

    /// Applies writes, atomically and durably. `None` is a deletion.
    pub(super) fn add(&self, writes: BTreeMap<Slice, Option<Slice>>) -> fjall::Result<()> {
        while self.entries.l0_table_count() >= NEW_TABLES_MAX && self.database.active_compactions() > 0 {
            std::thread::sleep(Duration::from_millis(5));
        }
        // Fails if a compaction has failed.
        self.database.persist(PersistMode::Buffer)?;
        let mut tables = self.entries.start_ingestion()?;
        let mut writes = writes.into_iter().peekable();
        while let Some((mut key, mut value)) = writes.next() {
            if let Some(start) = key.get(..KEY_BYTES).map(Slice::from) {
                let mut bucket = self.bucket(&start)?;
                let others = std::iter::from_fn(|| writes.next_if(|(key, _)| key.starts_with(&start)));
                for (key, value) in [(key, value)].into_iter().chain(others) {
                    match value {
                        Some(value) => bucket.insert(key, value),
                        None => bucket.remove(&key),
                    };
                }
                (key, value) = (start, encode(&bucket));
            }
            match value {
                Some(value) => tables.write(key, value)?,
                None => tables.write_tombstone(key)?,
            }
        }
        tables.finish()
    }

    fn bucket(&self, start: &[u8]) -> fjall::Result<Bucket> {
        self.entries.get(start)?.map_or_else(|| Ok(Bucket::new()), |value| decode(start, &value))
    }
}

/// `None` for an empty bucket.
fn encode(bucket: &Bucket) -> Option<Slice> {
    let mut bytes = Vec::new();
    for part in bucket.iter().flat_map(|(key, value)| [&key[KEY_BYTES..], &value[..]]) {
        bytes.put_u32(part.len() as u32);
        bytes.put_slice(part);
    }
    (!bytes.is_empty()).then(|| bytes.into())
}

fn decode(start: &[u8], mut bytes: &[u8]) -> fjall::Result<Bucket> {
    fn part<'a>(bytes: &mut &'a [u8]) -> fjall::Result<&'a [u8]> {
        let part = bytes.try_get_u32().ok().and_then(|len| bytes.split_off(..len as usize));
        part.ok_or(fjall::Error::Unrecoverable)
    }
    let mut bucket = Bucket::new();
    while !bytes.is_empty() {
        bucket.insert([start, part(&mut bytes)?].concat().into(), part(&mut bytes)?.into());
    }
    Ok(bucket)
}

/// The engine panics at some kinds of damage.
pub(super) fn guarded<T>(access: impl FnOnce() -> fjall::Result<T>) -> Result<T> {
    use io::ErrorKind::{InvalidData, InvalidInput, NotFound, UnexpectedEof};
    let corrupt = |reason: &str| StoreError::Corrupt(reason.into());
    let result =
        catch_unwind(AssertUnwindSafe(access)).map_err(|_| corrupt("the storage engine has failed"))?;
    result.map_err(|error| match error {
        fjall::Error::Io(error) | fjall::Error::Storage(LsmError::Io(error)) => match error.kind() {
            InvalidData | InvalidInput | NotFound | UnexpectedEof => corrupt(&error.to_string()),
            _ => StoreError::Io(error.to_string().into()),
        },
        fjall::Error::Locked => StoreError::Io("another process is using it".into()),
        fjall::Error::Poisoned => corrupt("a compaction has failed"),
        fjall::Error::Storage(LsmError::ChecksumMismatch { .. }) => corrupt("a checksum does not match"),
        _ => corrupt("a file cannot be decoded"),
    })
}
