//! The record cache, which merges the updates of a key until it is flushed.

use std::hash::BuildHasher;

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use super::{Blob, Header, Window};

/// The merged updates of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Flushed {
    /// The key, without its window.
    pub key: Blob,
    /// Its window, in a windowed store.
    pub window: Window,
    /// The value after the last update.
    pub new: Option<Blob>,
    /// The value before the first update.
    pub old: Option<Blob>,
    /// The timestamp of the last update.
    pub timestamp: i64,
    /// The headers of the last update.
    pub headers: Vec<Header>,
    last_write: u64,
}

/// One update, with its key as in the changelog.
pub(super) struct Write<'a> {
    pub(super) key: Blob,
    pub(super) new: Option<Blob>,
    pub(super) old: Option<Blob>,
    pub(super) timestamp: i64,
    pub(super) headers: &'a [Header],
}

#[derive(Clone, Debug, Default)]
pub(super) struct RecordCache {
    /// Keys are still as in the changelog.
    updates: Vec<Flushed>,
    /// Positions in `updates`. It is never iterated.
    positions: HashTable<usize>,
    writes: u64,
    bytes: usize,
}

impl RecordCache {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn put(&mut self, write: Write<'_>) {
        let Write { key, new, old, timestamp, headers } = write;
        let updates = &mut self.updates;
        let last_write = self.writes;
        self.writes += 1;
        match self.positions.entry(hash(&key), |at| updates[*at].key == key, |at| hash(&updates[*at].key)) {
            Entry::Occupied(position) => {
                let update = &mut updates[*position.get()];
                self.bytes -= update.size();
                (update.new, update.timestamp, update.last_write) = (new, timestamp, last_write);
                headers.clone_into(&mut update.headers);
                self.bytes += update.size();
            }
            Entry::Vacant(position) => {
                position.insert(updates.len());
                let (window, headers) = (Window::default(), headers.to_vec());
                let update = Flushed { key, window, new, old, timestamp, headers, last_write };
                self.bytes += update.size();
                updates.push(update);
            }
        }
    }

    /// The updates, in the order of their last write.
    pub(super) fn take(&mut self) -> Vec<Flushed> {
        let mut updates = std::mem::take(&mut self.updates);
        self.positions.clear();
        self.bytes = 0;
        updates.sort_by_cached_key(|update| update.last_write);
        updates
    }
}

impl Flushed {
    /// Whether the key was absent before, and is absent now.
    pub(super) fn is_void(&self) -> bool {
        self.new.is_none() && self.old.is_none()
    }

    fn size(&self) -> usize {
        let values = self.new.iter().chain(&self.old).map(Blob::heap_bytes).sum::<usize>();
        let header = |(name, value): &Header| {
            size_of::<Header>() + name.len() + value.as_ref().map_or(0, |value| value.len())
        };
        size_of::<Self>() + self.key.heap_bytes() + values + self.headers.iter().map(header).sum::<usize>()
    }
}

fn hash(key: &[u8]) -> u64 {
    FixedState::default().hash_one(key)
}
