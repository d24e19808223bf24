//! Stores whose keys have no window.

use std::ops::Bound;

use klamm_service::{Direction, KeyRange, Store};

use super::cache::Write;
use super::keys::{encode_time, split_time};
use super::space::Scan;
use super::storage::Part;
use super::{Blob, Header, Result, Stamped, State, StoreId, StoreKind, corrupt};

/// The effect of a write. Only a versioned store has other results than `Latest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Put {
    /// It is the current value of its key.
    Latest,
    /// It was stored as an older version.
    Superseded {
        /// The timestamp of the next version.
        valid_to: i64,
    },
    /// It is older than the history, and was dropped.
    Rejected,
}

/// Access to a key-value store, a buffer or a versioned store.
pub struct KeyValueBytes<'a> {
    pub(super) state: &'a mut State,
    pub(super) disk: &'a dyn Store,
    pub(super) id: StoreId,
    pub(super) headers: &'a [Header],
}

impl<'a> KeyValueBytes<'a> {
    /// Sets the headers that the record cache keeps with the following writes.
    #[must_use]
    pub fn with_headers(self, headers: &'a [Header]) -> Self {
        Self { headers, ..self }
    }

    /// The latest value of a key.
    pub fn get(&mut self, key: &[u8]) -> Result<Option<Stamped>> {
        self.state.storage.get(self.disk, Part::Entries.of(self.id), &key.into())
    }

    /// Sets the value of a key, or deletes it.
    pub fn put(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result<Put> {
        let (key, new) = (Blob::from(key), value.map(Blob::from));
        let (put, old) = self.apply(&key, new.clone(), timestamp)?;
        self.state.record(self.id, Write { key, new, old, timestamp, headers: self.headers });
        Ok(put)
    }

    /// The first `limit` keys of a range with their latest values, from the end that `direction` names.
    pub fn range(&self, keys: &KeyRange, direction: Direction, limit: usize) -> Result<Vec<(Blob, Stamped)>> {
        let mut entries = Vec::new();
        if limit > 0 {
            let scan = Scan::of_range(keys, direction, |key| key.into());
            self.state.storage.scan(self.disk, Part::Entries.of(self.id), &scan, &mut |key, entry| {
                entries.push((key.clone(), entry.clone()));
                Ok(entries.len() < limit)
            })?;
        }
        Ok(entries)
    }

    /// The first `limit` keys of the time index whose time is at most `until`, by time and then by key.
    pub fn oldest(&mut self, until: i64, limit: usize) -> Result<Vec<(i64, Blob)>> {
        let mut found = Vec::new();
        let from = self.state.stores[self.id.0].earliest_indexed;
        if from > until || limit == 0 {
            return Ok(found);
        }
        let mut earliest = i64::MAX;
        let scan = Scan { start: encode_time(from)[..].into(), end: None, direction: Direction::Forward };
        self.state.storage.scan(self.disk, Part::TimeIndex.of(self.id), &scan, &mut |indexed, _| {
            let (time, key) = split_time(indexed)?;
            earliest = earliest.min(time);
            found.extend((time <= until).then(|| (time, key.into())));
            Ok(time <= until && found.len() < limit)
        })?;
        self.state.stores[self.id.0].earliest_indexed = earliest;
        Ok(found)
    }

    /// Changes the entries only. Returns the old value if the record cache needs it.
    pub(super) fn apply(
        &mut self,
        key: &Blob,
        value: Option<Blob>,
        timestamp: i64,
    ) -> Result<(Put, Option<Blob>)> {
        let spec = self.state.spec(self.id);
        if let StoreKind::Versioned { history } = spec.kind {
            return Ok((self.put_version(key, value, timestamp, history)?, None));
        }
        let indexed = spec.time_index;
        let entry = value.map(|value| Stamped { value, timestamp });
        let new_time = if indexed { self.indexed_time(entry.as_ref())? } else { None };
        let wants_old = indexed || self.state.is_cached(self.id);
        let old = self.state.storage.replace(
            self.disk,
            Part::Entries.of(self.id),
            key.clone(),
            entry,
            wants_old,
        )?;
        let old_time = if indexed { self.indexed_time(old.as_ref())? } else { None };
        if old_time != new_time {
            old_time.map_or(Ok(()), |time| self.index(time, key, false))?;
            new_time.map_or(Ok(()), |time| self.index(time, key, true))?;
        }
        Ok((Put::Latest, old.map(|old| old.value)))
    }

    pub(super) fn index(&mut self, time: i64, key: &[u8], present: bool) -> Result<()> {
        let earliest = &mut self.state.stores[self.id.0].earliest_indexed;
        *earliest = time.min(*earliest);
        let indexed = Blob::concat(&[&encode_time(time), key]);
        self.state.storage.index(self.disk, Part::TimeIndex.of(self.id), indexed, present)
    }

    fn indexed_time(&self, entry: Option<&Stamped>) -> Result<Option<i64>> {
        let spec = self.state.spec(self.id);
        match entry {
            Some(entry) if spec.kind == StoreKind::Buffer => match entry.value.last_chunk() {
                Some(time) => Ok(Some(i64::from_be_bytes(*time))),
                None => Err(corrupt(format!("a value of the buffer {} lacks its time", spec.name))),
            },
            _ => Ok(entry.map(|entry| entry.timestamp)),
        }
    }
}

impl Scan {
    /// The scan of `keys`, whose local form is given by an `encode` that preserves their order.
    pub(super) fn of_range(keys: &KeyRange, direction: Direction, encode: impl Fn(&[u8]) -> Blob) -> Self {
        let bound = |bound| match bound {
            Bound::Included(key) | Bound::Excluded(key) => Some(encode(key)),
            Bound::Unbounded => None,
        };
        let (start, end) = keys.bounds();
        Self { start: bound(start).unwrap_or_default(), end: bound(end), direction }
    }
}
