//! Versioned stores.
//!
//! The latest value of a key is an ordinary entry. Older versions and tombstones are in the history, by key and timestamp.
//! Each write is also noted in the time index: once it falls out of the history, the versions before it are removed.

use klamm_service::Direction;

use super::keys::{compose, decompose, split_time, successor};
use super::space::Scan;
use super::storage::Part;
use super::{Blob, KeyValueBytes, Put, Result, Stamped, StoreKind};

/// In the history the timestamp is part of the key, and its usual place tells values from tombstones.
const TOMBSTONE: i64 = 0;
const VALUE: i64 = 1;
const PRUNED_PER_PAGE: usize = 256;

impl KeyValueBytes<'_> {
    /// The value that a key had at a time. Before the history, only the latest value can be found.
    /// A store without versions returns its latest value for every time.
    pub fn get_as_of(&mut self, key: &[u8], time: i64) -> Result<Option<Stamped>> {
        let latest = self.get(key)?;
        let StoreKind::Versioned { history } = self.state.spec(self.id).kind else { return Ok(latest) };
        if latest.as_ref().is_some_and(|latest| latest.timestamp <= time) {
            return Ok(latest);
        }
        if time < self.horizon(history) {
            return Ok(None);
        }
        let version = self.history(key, (i64::MIN, time), Direction::Backward, 1)?.pop();
        Ok(version.and_then(|(timestamp, value)| Some(Stamped { value: value?, timestamp })))
    }

    pub(super) fn put_version(
        &mut self,
        key: &[u8],
        value: Option<Blob>,
        timestamp: i64,
        history: i64,
    ) -> Result<Put> {
        if timestamp < self.horizon(history) {
            return Ok(Put::Rejected);
        }
        let observed = &mut self.state.stores[self.id.0].metadata.observed_time;
        *observed = timestamp.max(*observed);
        self.index(timestamp, key, true)?;
        let latest = self.get(key)?;
        let put = match self.next_version(key, timestamp, latest.as_ref())? {
            Some(valid_to) => {
                self.put_history(key, timestamp, value)?;
                Put::Superseded { valid_to }
            }
            None => {
                self.put_latest(key, value, timestamp, latest)?;
                Put::Latest
            }
        };
        self.prune(self.horizon(history))?;
        Ok(put)
    }

    /// The earliest time that can be read and written.
    fn horizon(&self, history: i64) -> i64 {
        self.state.stores[self.id.0].metadata.observed_time.saturating_sub(history)
    }

    fn next_version(&self, key: &[u8], timestamp: i64, latest: Option<&Stamped>) -> Result<Option<i64>> {
        let latest = latest.map(|latest| latest.timestamp);
        if timestamp == i64::MAX || latest.is_some_and(|latest| latest <= timestamp) {
            return Ok(None);
        }
        let next = self.history(key, (timestamp + 1, i64::MAX), Direction::Forward, 1)?.pop();
        Ok(next.map(|(timestamp, _)| timestamp).or(latest))
    }

    fn put_latest(
        &mut self,
        key: &[u8],
        value: Option<Blob>,
        timestamp: i64,
        old: Option<Stamped>,
    ) -> Result<()> {
        match old {
            Some(old) if old.timestamp < timestamp => {
                self.put_history(key, old.timestamp, Some(old.value))?
            }
            Some(_) => {}
            // There may be a tombstone with the same timestamp.
            None => self.remove_history(key, timestamp)?,
        }
        if value.is_none() {
            self.put_history(key, timestamp, None)?;
        }
        let entry = value.map(|value| Stamped { value, timestamp });
        self.state.storage.put(self.disk, Part::Entries.of(self.id), key.into(), entry)
    }

    fn prune(&mut self, horizon: i64) -> Result<()> {
        loop {
            let writes = self.oldest(horizon.saturating_sub(1), PRUNED_PER_PAGE)?;
            for (time, key) in &writes {
                for (version, value) in
                    self.history(key, (i64::MIN, *time), Direction::Forward, usize::MAX)?
                {
                    if version < *time || value.is_none() {
                        self.remove_history(key, version)?;
                    }
                }
                self.index(*time, key, false)?;
            }
            if writes.len() < PRUNED_PER_PAGE {
                return Ok(());
            }
        }
    }

    fn put_history(&mut self, key: &[u8], timestamp: i64, value: Option<Blob>) -> Result<()> {
        let marker = if value.is_some() { VALUE } else { TOMBSTONE };
        let entry = Stamped { value: value.unwrap_or_default(), timestamp: marker };
        self.state.storage.put(self.disk, Part::History.of(self.id), compose(key, &[timestamp]), Some(entry))
    }

    fn remove_history(&mut self, key: &[u8], timestamp: i64) -> Result<()> {
        self.state.storage.put(self.disk, Part::History.of(self.id), compose(key, &[timestamp]), None)
    }

    /// Versions and tombstones between two inclusive times.
    fn history(
        &self,
        key: &[u8],
        (from, to): (i64, i64),
        direction: Direction,
        limit: usize,
    ) -> Result<Vec<(i64, Option<Blob>)>> {
        let scan =
            Scan { start: compose(key, &[from]), end: Some(successor(&compose(key, &[to]))), direction };
        let mut found = Vec::new();
        self.state.storage.scan(self.disk, Part::History.of(self.id), &scan, &mut |key, entry| {
            let timestamp = split_time(decompose(key)?.1)?.0;
            found.push((timestamp, (entry.timestamp == VALUE).then(|| entry.value.clone())));
            Ok(found.len() < limit)
        })?;
        Ok(found)
    }
}
