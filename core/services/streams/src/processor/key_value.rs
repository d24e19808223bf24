//! Key-value stores and versioned stores with their types.

use std::ops::RangeBounds;

use klamm_service::{Direction, KeyRange};

use super::stores::Handle;
use crate::error::{Error, Result};
use crate::record::{Data, ValueAndTimestamp};
use crate::state::{KeyValueBytes, Put};

/// How many entries an iterator reads at once.
const PAGE: usize = 256;

/// A key-value store or a versioned store. Its keys are ordered by their serialized bytes.
#[derive(Debug)]
pub struct KeyValueStore<'a, K, V>(pub(super) Handle<'a, K, V>);

impl<K: Data, V: Data> KeyValueStore<'_, K, V> {
    /// The latest value of a key.
    pub fn get(&mut self, key: &K) -> Result<Option<V>> {
        Ok(self.get_timestamped(key)?.map(|entry| entry.value))
    }

    /// The latest value of a key, with its timestamp.
    pub fn get_timestamped(&mut self, key: &K) -> Result<Option<ValueAndTimestamp<V>>> {
        self.get_as_of(key, i64::MAX)
    }

    /// The value that a key had at a time, if that is within the history. A store without versions gives the latest value.
    pub fn get_as_of(&mut self, key: &K, timestamp: i64) -> Result<Option<ValueAndTimestamp<V>>> {
        let key = self.0.codec.write_key(key)?;
        let entry = self.bytes().get_as_of(&key, timestamp)?;
        self.0.codec.read_stamped(entry)
    }

    /// Sets the value of a key, with the timestamp of the current record or punctuation.
    pub fn put(&mut self, key: &K, value: &V) -> Result<()> {
        self.put_at(key, Some(value), self.0.write_timestamp()?).map(drop)
    }

    /// Deletes a key, with the timestamp of the current record or punctuation.
    pub fn delete(&mut self, key: &K) -> Result<()> {
        self.put_at(key, None, self.0.write_timestamp()?).map(drop)
    }

    /// Sets or deletes the value of a key from a time on.
    pub fn put_at(&mut self, key: &K, value: Option<&V>, timestamp: i64) -> Result<Put> {
        self.0.write_timestamp()?;
        if timestamp < 0 {
            return Err(Error::new(format_args!("a store cannot have the negative timestamp {timestamp}")));
        }
        let key = self.0.codec.write_key(key)?;
        let value = value.map(|value| self.0.codec.write_value(value)).transpose()?;
        Ok(self.bytes().put(&key, value.as_ref().map(|value| &value[..]), timestamp)?)
    }

    /// All entries, in ascending order.
    pub fn all(&mut self) -> impl Iterator<Item = Result<(K, V)>> {
        self.scan(Ok(KeyRange::all()), Direction::Forward)
    }

    /// The entries between two keys, in ascending order.
    pub fn range(&mut self, keys: impl RangeBounds<K>) -> impl Iterator<Item = Result<(K, V)>> {
        self.scan(self.0.codec.key_range(&keys), Direction::Forward)
    }

    /// The entries between two keys, in descending order.
    pub fn reverse_range(&mut self, keys: impl RangeBounds<K>) -> impl Iterator<Item = Result<(K, V)>> {
        self.scan(self.0.codec.key_range(&keys), Direction::Backward)
    }

    /// The entries whose serialized keys begin with these bytes, in ascending order.
    pub fn prefix_scan(&mut self, prefix: &[u8]) -> impl Iterator<Item = Result<(K, V)>> {
        self.scan(Ok(KeyRange::prefix(prefix)), Direction::Forward)
    }

    fn bytes(&mut self) -> KeyValueBytes<'_> {
        self.0.state.key_value(self.0.id, self.0.disk)
    }

    fn scan(&mut self, keys: Result<KeyRange>, direction: Direction) -> impl Iterator<Item = Result<(K, V)>> {
        let mut rest = Some(keys);
        let pages = std::iter::from_fn(move || {
            let page = rest.take()?.and_then(|keys| self.page(keys, direction, &mut rest));
            Some(page.unwrap_or_else(|error| vec![Err(error)]))
        });
        pages.flatten()
    }

    /// The first entries of a range. Sets `rest` if there may be more.
    fn page(
        &mut self,
        keys: KeyRange,
        direction: Direction,
        rest: &mut Option<Result<KeyRange>>,
    ) -> Result<Vec<Result<(K, V)>>> {
        let page = self.bytes().range(&keys, direction, PAGE)?;
        let is_forward = direction == Direction::Forward;
        *rest = page
            .get(PAGE - 1)
            .map(|(last, _)| Ok(if is_forward { keys.after(last) } else { keys.before(last) }));
        let codec = &self.0.codec;
        Ok(page
            .iter()
            .map(|(key, entry)| Ok((codec.read_key(key)?, codec.read_value(&entry.value)?)))
            .collect())
    }
}
