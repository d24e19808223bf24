//! Window stores and session stores with their types.

use std::ops::{RangeBounds, RangeInclusive};

use super::stores::Handle;
use crate::error::Result;
use crate::record::Data;
use crate::state::{Keys, StoreKind, Window, WindowQuery};

/// An entry of a [`WindowStore`] or a [`SessionStore`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WindowedEntry<K, V> {
    /// The key.
    pub key: K,
    /// Its window or session.
    pub window: Window,
    /// The value.
    pub value: V,
}

/// A store with one value for each key and window. Windows are identified by their start, and expire after the retention.
#[derive(Debug)]
pub struct WindowStore<'a, K, V>(pub(super) Handle<'a, K, V>);

impl<K: Data, V: Data> WindowStore<'_, K, V> {
    /// The value of a key in a window; the first one, if the store retains duplicates.
    pub fn get(&mut self, key: &K, start: i64) -> Result<Option<V>> {
        let key = self.0.codec.write_key(key)?;
        let query = WindowQuery { limit: 1, ..WindowQuery::new(Keys::One(&key), start, start) };
        Ok(self.0.fetch(&query)?.pop().map(|entry| entry.value))
    }

    /// Sets the value of a key in a window; a store that retains duplicates adds it.
    pub fn put(&mut self, key: &K, start: i64, value: &V) -> Result<()> {
        self.0.put(key, self.window(start), Some(value))
    }

    /// Deletes the value of a key in a window. It has no effect on a store that retains duplicates.
    pub fn delete(&mut self, key: &K, start: i64) -> Result<()> {
        self.0.put(key, self.window(start), None)
    }

    /// The windows of a key that start in a range, oldest first.
    pub fn fetch(&mut self, key: &K, starts: RangeInclusive<i64>) -> Result<Vec<WindowedEntry<K, V>>> {
        let key = self.0.codec.write_key(key)?;
        self.0.fetch(&WindowQuery::new(Keys::One(&key), *starts.start(), *starts.end()))
    }

    /// The windows of a range of keys that start in a range. Those of each key come oldest first.
    pub fn fetch_range(
        &mut self,
        keys: impl RangeBounds<K>,
        starts: RangeInclusive<i64>,
    ) -> Result<Vec<WindowedEntry<K, V>>> {
        let keys = self.0.codec.key_range(&keys)?;
        self.0.fetch(&WindowQuery::new(Keys::Range(&keys), *starts.start(), *starts.end()))
    }

    fn window(&self, start: i64) -> Window {
        let size = if let StoreKind::Window { size, .. } = self.0.codec.info.spec.kind { size } else { 0 };
        Window::of_size(start, size)
    }
}

/// A store with one value for each key and session. Sessions expire after the retention.
#[derive(Debug)]
pub struct SessionStore<'a, K, V>(pub(super) Handle<'a, K, V>);

impl<K: Data, V: Data> SessionStore<'_, K, V> {
    /// The value of a key in a session.
    pub fn get(&mut self, key: &K, session: Window) -> Result<Option<V>> {
        let key = self.0.codec.write_key(key)?;
        let entry = self.0.state.window(self.0.id, self.0.disk).get(&key, session)?;
        Ok(self.0.codec.read_stamped(entry)?.map(|entry| entry.value))
    }

    /// Sets the value of a key in a session.
    pub fn put(&mut self, key: &K, session: Window, value: &V) -> Result<()> {
        self.0.put(key, session, Some(value))
    }

    /// Deletes a session of a key.
    pub fn remove(&mut self, key: &K, session: Window) -> Result<()> {
        self.0.put(key, session, None)
    }

    /// The sessions of a key that overlap a range of time, by their end.
    pub fn find_sessions(&mut self, key: &K, times: RangeInclusive<i64>) -> Result<Vec<WindowedEntry<K, V>>> {
        let key = self.0.codec.write_key(key)?;
        self.overlapping(Keys::One(&key), times)
    }

    /// The sessions of a range of keys that overlap a range of time. Those of each key are ordered by their end.
    pub fn find_sessions_in_range(
        &mut self,
        keys: impl RangeBounds<K>,
        times: RangeInclusive<i64>,
    ) -> Result<Vec<WindowedEntry<K, V>>> {
        let keys = self.0.codec.key_range(&keys)?;
        self.overlapping(Keys::Range(&keys), times)
    }

    fn overlapping(
        &mut self,
        keys: Keys<'_>,
        times: RangeInclusive<i64>,
    ) -> Result<Vec<WindowedEntry<K, V>>> {
        let mut sessions = self.0.fetch(&WindowQuery::new(keys, *times.start(), i64::MAX))?;
        sessions.retain(|session| session.window.start <= *times.end());
        Ok(sessions)
    }
}

impl<K: Data, V: Data> Handle<'_, K, V> {
    fn put(&mut self, key: &K, window: Window, value: Option<&V>) -> Result<()> {
        let (timestamp, key) = (self.write_timestamp()?, self.codec.write_key(key)?);
        let value = value.map(|value| self.codec.write_value(value)).transpose()?;
        Ok(self.state.window(self.id, self.disk).put(
            &key,
            window,
            value.as_ref().map(|value| &value[..]),
            timestamp,
        )?)
    }

    fn fetch(&mut self, query: &WindowQuery<'_>) -> Result<Vec<WindowedEntry<K, V>>> {
        let entries = self.state.window(self.id, self.disk).fetch(query)?.into_iter();
        let entries = entries.map(|entry| {
            let (key, value) = (self.codec.read_key(&entry.key)?, self.codec.read_value(&entry.value)?);
            Ok(WindowedEntry { key, window: entry.window, value })
        });
        entries.collect()
    }
}
