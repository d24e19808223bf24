//! Window stores and session stores.
//!
//! Both order the entries of a key by a *time*, which decides their expiry, and then by a *tie*:
//!
//! | store | time | tie |
//! |---|---|---|
//! | window | start | none, or the sequence number of a duplicate |
//! | session | end | start |

use klamm_service::{Direction, KeyRange, Store};

use super::cache::Write;
use super::changelog::{join_key, split_key};
use super::keys::{compose, decompose, encode_time, split_time, successor};
use super::space::Scan;
use super::storage::Part;
use super::{Blob, Header, Result, Stamped, State, StoreId, StoreKind, corrupt};

/// An interval in milliseconds since the epoch. Tumbling and hopping windows exclude their end; other windows include it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Window {
    /// Its first millisecond.
    pub start: i64,
    /// Its end.
    pub end: i64,
}

impl Window {
    /// The window of `size` milliseconds from `start`.
    pub fn of_size(start: i64, size: i64) -> Self {
        Self { start, end: start.saturating_add(size) }
    }
}

/// An entry of a window store or a session store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WindowEntry {
    /// The key, without its window.
    pub key: Blob,
    /// The window or session.
    pub window: Window,
    /// The serialized value.
    pub value: Blob,
    /// The timestamp of the value.
    pub timestamp: i64,
    position: Position,
}

/// The keys of a query.
#[derive(Clone, Copy, Debug)]
pub enum Keys<'a> {
    /// One key. Its entries are ordered by time.
    One(&'a [u8]),
    /// A range. As in Kafka Streams, only the entries of each key are ordered by time.
    Range(&'a KeyRange),
}

/// One page of a query. Its times are window starts in a window store, and session ends in a session store.
#[derive(Clone, Copy, Debug)]
pub struct WindowQuery<'a> {
    /// The keys.
    pub keys: Keys<'a>,
    /// The earliest time.
    pub from: i64,
    /// The latest time, inclusive.
    pub to: i64,
    /// The order.
    pub direction: Direction,
    /// The last entry of the previous page.
    pub after: Option<&'a WindowEntry>,
    /// The size of the page.
    pub limit: usize,
}

impl<'a> WindowQuery<'a> {
    /// All entries of `keys` between two times, oldest first.
    pub fn new(keys: Keys<'a>, from: i64, to: i64) -> Self {
        Self { keys, from, to, direction: Direction::Forward, after: None, limit: usize::MAX }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Position {
    time: i64,
    tie: i64,
}

/// Access to a window store or a session store. A window store reads only the start of the windows that it is given.
pub struct WindowBytes<'a> {
    pub(super) state: &'a mut State,
    pub(super) disk: &'a dyn Store,
    pub(super) id: StoreId,
    pub(super) headers: &'a [Header],
}

impl<'a> WindowBytes<'a> {
    /// Sets the headers that the record cache keeps with the following writes.
    #[must_use]
    pub fn with_headers(self, headers: &'a [Header]) -> Self {
        Self { headers, ..self }
    }

    /// The value of a key in a window, unless that has expired. Use [`Self::fetch`] for duplicates.
    pub fn get(&mut self, key: &[u8], window: Window) -> Result<Option<Stamped>> {
        let position = self.position(window, self.state.stores[self.id.0].metadata.sequence);
        if position.time < self.earliest_retained() {
            return Ok(None);
        }
        self.read(key, position)
    }

    /// Sets the value of a key in a window, or deletes it. A store with duplicates adds a value, and ignores deletions.
    pub fn put(&mut self, key: &[u8], window: Window, value: Option<&[u8]>, timestamp: i64) -> Result<()> {
        let kind = self.kind();
        let metadata = &mut self.state.stores[self.id.0].metadata;
        if kind.has_duplicates() {
            metadata.sequence = (metadata.sequence + 1) & i64::from(i32::MAX);
        }
        let sequence = metadata.sequence;
        let new = value.map(Blob::from);
        let old = self.apply(key, self.position(window, sequence), new.clone(), timestamp)?;
        let key = join_key(kind, key, window, sequence);
        self.state.record(self.id, Write { key, new, old, timestamp, headers: self.headers });
        Ok(())
    }

    /// The entries that match a query and have not expired.
    pub fn fetch(&self, query: &WindowQuery<'_>) -> Result<Vec<WindowEntry>> {
        let (from, to, direction) = (query.from.max(self.earliest_retained()), query.to, query.direction);
        let forward = direction == Direction::Forward;
        let scan = match query.keys {
            Keys::One(key) => {
                let end = match to.checked_add(1) {
                    Some(next) => compose(key, &[next]),
                    None => compose(&successor(key), &[]),
                };
                Scan { start: compose(key, &[from]), end: Some(end), direction }
            }
            Keys::Range(keys) => Scan::of_range(keys, direction, |key| compose(key, &[])),
        };
        let resumed = query.after.map(|last| {
            (self.segment(last.position.time), scan.after(self.local_key(&last.key, last.position)))
        });
        let (first, last) = match &resumed {
            Some((segment, _)) if forward => (*segment, self.segment(to)),
            Some((segment, _)) => (self.segment(from), *segment),
            None => (self.segment(from), self.segment(to)),
        };
        let mut segments = self.state.storage.segments(self.id, Part::Entries, first..=last);
        let mut found = Vec::new();
        while found.len() < query.limit {
            let Some((segment, space)) = (if forward { segments.next() } else { segments.next_back() })
            else {
                break;
            };
            let scan = resumed.as_ref().filter(|(at, _)| *at == segment).map_or(&scan, |(_, rest)| rest);
            space.scan(self.disk, scan, &mut |local_key, entry| {
                let (key, position) = self.parse(local_key)?;
                if (from..=to).contains(&position.time) {
                    found.push(self.entry(key, position, entry.clone()));
                }
                Ok(found.len() < query.limit)
            })?;
        }
        Ok(found)
    }

    /// An entry without a value for [`WindowQuery::after`], in a store without duplicates.
    pub fn bookmark(&self, key: &[u8], window: Window) -> WindowEntry {
        self.entry(key.into(), self.position(window, 0), Stamped { value: [][..].into(), timestamp: 0 })
    }

    /// One page of the entries of all keys between two inclusive times, by time, tie and key. It needs the time index.
    /// Entries that have expired may still be among them.
    pub fn by_time(
        &mut self,
        from: i64,
        to: i64,
        after: Option<&WindowEntry>,
        limit: usize,
    ) -> Result<Vec<WindowEntry>> {
        let end = to.checked_add(1).map(|next| encode_time(next)[..].into());
        let mut scan = Scan { start: encode_time(from)[..].into(), end, direction: Direction::Forward };
        if let Some(last) = after {
            scan = scan.after(index_key(&last.key, last.position));
        }
        let mut keys = Vec::new();
        for (_, space) in
            self.state.storage.segments(self.id, Part::TimeIndex, self.segment(from)..=self.segment(to))
        {
            if keys.len() < limit {
                space.scan(self.disk, &scan, &mut |indexed, _| {
                    let (time, rest) = split_time(indexed)?;
                    let (tie, key) = split_time(rest)?;
                    keys.push((Blob::from(key), Position { time, tie }));
                    Ok(keys.len() < limit)
                })?;
            }
        }
        let entries = keys.into_iter().map(|(key, position)| {
            let entry =
                self.read(&key, position)?.ok_or_else(|| corrupt("the time index has a stale key"))?;
            Ok(self.entry(key, position, entry))
        });
        entries.collect()
    }

    /// For an injected bug: numbers duplicates from 1 again.
    pub(crate) fn reset_sequence(&mut self) {
        self.state.stores[self.id.0].metadata.sequence = 0;
    }

    pub(super) fn restore(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result<()> {
        let Some((key, window, sequence)) = split_key(self.kind(), key) else {
            let name = &self.state.spec(self.id).name;
            return Err(corrupt(format!("the changelog of the store {name} has a key without a window")));
        };
        if self.kind().has_duplicates() {
            self.state.stores[self.id.0].metadata.sequence = sequence;
        }
        self.apply(key, self.position(window, sequence), value.map(Blob::from), timestamp).map(drop)
    }

    /// Changes the entries only. Returns the old value if the record cache needs it.
    fn apply(
        &mut self,
        key: &[u8],
        position: Position,
        value: Option<Blob>,
        timestamp: i64,
    ) -> Result<Option<Blob>> {
        if value.is_none() && self.kind().has_duplicates() {
            return Ok(None);
        }
        self.observe(position.time);
        if position.time < self.earliest_kept() {
            return Ok(None);
        }
        let (segment, local_key) = (self.segment(position.time), self.local_key(key, position));
        let (indexed, present) = (self.state.spec(self.id).time_index, value.is_some());
        let wants_old = indexed || self.state.is_cached(self.id);
        let entry = value.map(|value| Stamped { value, timestamp });
        let storage = &mut self.state.storage;
        let old = storage.replace(
            self.disk,
            Part::Entries.segment_of(self.id, segment),
            local_key,
            entry,
            wants_old,
        )?;
        if indexed && old.is_some() != present {
            storage.index(
                self.disk,
                Part::TimeIndex.segment_of(self.id, segment),
                index_key(key, position),
                present,
            )?;
        }
        Ok(old.map(|old| old.value))
    }

    /// Advances the store's time, and drops the segments that have expired by it.
    fn observe(&mut self, time: i64) {
        if time <= self.state.stores[self.id.0].metadata.observed_time {
            return;
        }
        let before = self.segment(self.earliest_kept());
        self.state.stores[self.id.0].metadata.observed_time = time;
        let first_kept = self.segment(self.earliest_kept());
        if first_kept > before {
            self.state.storage.expire(self.id, first_kept);
        }
    }

    fn read(&mut self, key: &[u8], position: Position) -> Result<Option<Stamped>> {
        let space = Part::Entries.segment_of(self.id, self.segment(position.time));
        let local_key = self.local_key(key, position);
        self.state.storage.get(self.disk, space, &local_key)
    }

    fn kind(&self) -> StoreKind {
        self.state.spec(self.id).kind
    }

    fn earliest_retained(&self) -> i64 {
        let observed = self.state.stores[self.id.0].metadata.observed_time;
        observed.saturating_sub(self.kind().retention()).saturating_add(1)
    }

    /// A session closes one millisecond after it has expired, and its final result is read then.
    fn earliest_kept(&self) -> i64 {
        self.earliest_retained().saturating_sub(1)
    }

    fn segment(&self, time: i64) -> i64 {
        time.div_euclid(self.state.stores[self.id.0].metadata.segment_ms)
    }

    fn position(&self, window: Window, sequence: i64) -> Position {
        match self.kind() {
            StoreKind::Session { .. } => Position { time: window.end, tie: window.start },
            kind => Position { time: window.start, tie: if kind.has_duplicates() { sequence } else { 0 } },
        }
    }

    fn local_key(&self, key: &[u8], position: Position) -> Blob {
        match self.kind() {
            StoreKind::Window { duplicates: false, .. } => compose(key, &[position.time]),
            _ => compose(key, &[position.time, position.tie]),
        }
    }

    fn parse(&self, local_key: &[u8]) -> Result<(Blob, Position)> {
        let (key, times) = decompose(local_key)?;
        let (time, rest) = split_time(times)?;
        let tie = if rest.is_empty() { 0 } else { split_time(rest)?.0 };
        Ok((key, Position { time, tie }))
    }

    fn entry(&self, key: Blob, position: Position, entry: Stamped) -> WindowEntry {
        let window = match self.kind() {
            StoreKind::Window { size, .. } => Window::of_size(position.time, size),
            _ => Window { start: position.tie, end: position.time },
        };
        WindowEntry { key, window, value: entry.value, timestamp: entry.timestamp, position }
    }
}

impl Scan {
    /// The part of this scan that follows `key`.
    fn after(&self, key: Blob) -> Self {
        let mut rest = self.clone();
        if self.direction == Direction::Forward {
            rest.start = rest.start.max(successor(&key));
        } else {
            rest.end = Some(rest.end.map_or(key.clone(), |end| end.min(key)));
        }
        rest
    }
}

fn index_key(key: &[u8], position: Position) -> Blob {
    Blob::concat(&[&encode_time(position.time), &encode_time(position.tie), key])
}
