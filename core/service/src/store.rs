//! Local state: an ordered map with atomic commits.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;

use bytes::Bytes;
use klamm_wire::Str;

/// An ordered map from bytes to bytes that belongs to one task.
///
/// Reads see all earlier writes, committed or not. A crash loses exactly the writes since the last commit.
///
/// # Errors
/// Each method fails if the disk does, or if the data is corrupt. The uncommitted writes are then undefined: halt, or call
/// [`Store::reset`] and rebuild the state from Kafka.
pub trait Store: Send {
    /// The value of a key.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError>;

    /// Sets the value of a key.
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError>;

    /// Removes a key, if it exists.
    fn delete(&mut self, key: &[u8]) -> Result<(), StoreError>;

    /// The first `limit` entries of a range, from the end that `direction` names. Keys are ordered bytewise.
    fn range(
        &self,
        keys: &KeyRange,
        direction: Direction,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError>;

    /// Makes all writes since the last commit durable, atomically. It waits for the disk, so commit batches, not single records.
    fn commit(&mut self) -> Result<(), StoreError>;

    /// Discards all writes since the last commit, as a crash does.
    fn rollback(&mut self) -> Result<(), StoreError>;

    /// Durably discards everything, committed or not.
    fn reset(&mut self) -> Result<(), StoreError>;
}

/// The order in which a range is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Direction {
    /// From the smallest key.
    Forward,
    /// From the largest key.
    Backward,
}

/// A half-open range of keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct KeyRange {
    start: Vec<u8>,
    /// Never below `start`.
    end: Option<Vec<u8>>,
}

impl KeyRange {
    /// All keys.
    pub fn all() -> Self {
        Self::default()
    }

    /// The keys that begin with `prefix`.
    pub fn prefix(prefix: &[u8]) -> Self {
        let end = prefix.iter().rposition(|byte| *byte < u8::MAX).map(|last| {
            let mut end = prefix[..=last].to_vec();
            end[last] += 1;
            end
        });
        Self { start: prefix.to_vec(), end }
    }

    /// The keys of this range that are at least `key`.
    #[must_use]
    pub fn starting_at(self, key: &[u8]) -> Self {
        let start = self.start.max(key.to_vec());
        Self { end: self.end.map(|end| end.max(start.clone())), start }
    }

    /// The keys of this range that are above `key`: the next page of a forward scan.
    #[must_use]
    pub fn after(self, key: &[u8]) -> Self {
        self.starting_at(&[key, &[0]].concat())
    }

    /// The keys of this range that are below `key`: the next page of a backward scan.
    #[must_use]
    pub fn before(self, key: &[u8]) -> Self {
        let end = self.end.as_deref().map_or(key, |end| end.min(key)).max(&self.start).to_vec();
        Self { end: Some(end), ..self }
    }

    /// The bounds, for implementations of [`Store`]. The start is never above the end.
    pub fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (Bound::Included(&self.start), self.end.as_deref().map_or(Bound::Unbounded, Bound::Excluded))
    }
}

/// A failure of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StoreError {
    /// The data is damaged.
    Corrupt(Str),
    /// The disk has failed, or is full.
    Io(Str),
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Corrupt(reason) => write!(f, "the local store is corrupt: {reason}"),
            Self::Io(reason) => write!(f, "the local store has failed: {reason}"),
        }
    }
}

impl std::error::Error for StoreError {}

/// A store in memory, which never fails. A simulated crash is [`MemoryStore::crash`], and a lost disk is a new store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MemoryStore {
    entries: BTreeMap<Bytes, Bytes>,
    /// The committed values of the keys that were written since the last commit.
    undo: BTreeMap<Bytes, Option<Bytes>>,
}

impl MemoryStore {
    /// An empty store.
    pub fn new() -> Self {
        Self::default()
    }

    /// Loses the uncommitted writes, and returns the number of keys that they had touched.
    pub fn crash(&mut self) -> usize {
        let lost = self.undo.len();
        for (key, committed) in std::mem::take(&mut self.undo) {
            match committed {
                Some(value) => self.entries.insert(key, value),
                None => self.entries.remove(&key),
            };
        }
        lost
    }
}

impl Store for MemoryStore {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        Ok(self.entries.get(key).cloned())
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        let key = Bytes::copy_from_slice(key);
        let old = self.entries.insert(key.clone(), Bytes::copy_from_slice(value));
        self.undo.entry(key).or_insert(old);
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StoreError> {
        if let Some((key, old)) = self.entries.remove_entry(key) {
            self.undo.entry(key).or_insert(Some(old));
        }
        Ok(())
    }

    fn range(
        &self,
        keys: &KeyRange,
        direction: Direction,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let entries = self.entries.range::<[u8], _>(keys.bounds());
        let entries = entries.map(|(key, value)| (key.clone(), value.clone()));
        Ok(match direction {
            Direction::Forward => entries.take(limit).collect(),
            Direction::Backward => entries.rev().take(limit).collect(),
        })
    }

    fn commit(&mut self) -> Result<(), StoreError> {
        self.undo.clear();
        Ok(())
    }

    fn rollback(&mut self) -> Result<(), StoreError> {
        self.crash();
        Ok(())
    }

    fn reset(&mut self) -> Result<(), StoreError> {
        *self = Self::new();
        Ok(())
    }
}
