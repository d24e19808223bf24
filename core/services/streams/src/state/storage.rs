//! The layout of a task's stores on disk, and the memory limit that they share.
//!
//! A key on disk is the task's prefix, a hash of the store's name, a [`Part`], a segment, and the entry's key. Windowed stores
//! divide time into segments, and expire by dropping whole segments; other stores have only segment 0.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use klamm_service::{Direction, KeyRange, Store};

use super::keys::{encode_time, split_time};
use super::space::{Scan, Space, Usage, Visitor};
use super::{Blob, Result, Stamped, StoreId, StoreSpec, corrupt};

/// An epoch ends when this fraction of the limit has been allocated. Eviction takes the entries of the oldest epochs.
const EPOCHS_PER_LIMIT: usize = 16;
const EVICTION_AGES: [u32; 5] = [10, 6, 3, 1, 0];
/// More segments free memory sooner, and cost a range query one lookup each.
const SEGMENTS_PER_RETENTION: i64 = 4;
const SHORTEST_SEGMENT_MS: i64 = 100;
/// Persisting deletes this many keys of expired segments, and two more for each entry that it writes.
const DELETED_PER_PERSIST: usize = 16 << 10;
const DELETED_PER_PAGE: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Entries = 1,
    /// Keys that begin with a time, without values.
    TimeIndex = 2,
    /// The versions of a versioned store that are not the latest value.
    History = 3,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SpaceId {
    pub(super) store: StoreId,
    pub(super) part: Part,
    pub(super) segment: i64,
}

impl Part {
    pub(super) fn of(self, store: StoreId) -> SpaceId {
        self.segment_of(store, 0)
    }

    pub(super) fn segment_of(self, store: StoreId, segment: i64) -> SpaceId {
        SpaceId { store, part: self, segment }
    }
}

/// The facts about a store that are persisted with its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Metadata {
    layout: i64,
    /// Fixed when the store is created, so that its retention can change later.
    pub(super) segment_ms: i64,
    /// The latest window start, session end or version that was written.
    pub(super) observed_time: i64,
    /// The number of the last duplicate.
    pub(super) sequence: i64,
}

impl Metadata {
    fn new(spec: &StoreSpec) -> Self {
        let segment_ms = (spec.kind.retention() / SEGMENTS_PER_RETENTION).max(SHORTEST_SEGMENT_MS);
        Self { layout: spec.layout(), segment_ms, observed_time: -1, sequence: 0 }
    }

    fn encode(&self) -> Vec<u8> {
        [self.layout, self.segment_ms, self.observed_time, self.sequence].map(encode_time).concat()
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        let (layout, rest) = split_time(bytes)?;
        let (segment_ms, rest) = split_time(rest)?;
        let (observed_time, rest) = split_time(rest)?;
        Ok(Self { layout, segment_ms, observed_time, sequence: split_time(rest)?.0 })
    }
}

#[derive(Clone, Debug)]
pub(super) struct Storage {
    /// For each store: the prefix of its keys, which is also the key of its metadata, and the metadata on disk.
    stores: Vec<(Blob, Option<Metadata>)>,
    spaces: BTreeMap<SpaceId, Space>,
    /// Keys of expired segments that are still on disk.
    expired: Vec<KeyRange>,
    usage: Usage,
    limit: usize,
    epoch: u32,
    allocated_in_epoch: usize,
}

impl Storage {
    pub(super) fn new(limit: usize) -> Self {
        let (stores, spaces, expired) = Default::default();
        Self { stores, spaces, expired, usage: Usage::default(), limit, epoch: 0, allocated_in_epoch: 0 }
    }

    /// Opens the store with the next id.
    pub(super) fn open_store(&mut self, disk: &dyn Store, task: &[u8], spec: &StoreSpec) -> Result<Metadata> {
        let hash = murmur3::murmur3_x64_128(&mut spec.name.as_bytes(), 0).expect("a slice can be read");
        let prefix = Blob::concat(&[task, &hash.to_be_bytes()[..8]]);
        let stored = disk.get(&prefix)?.as_deref().map(Metadata::decode).transpose()?;
        if stored.is_some_and(|stored| stored.layout != spec.layout() || stored.segment_ms <= 0) {
            return Err(corrupt(format!("the store {} was written as another kind of store", spec.name)));
        }
        let store = StoreId(self.stores.len());
        self.stores.push((prefix, stored));
        for part in [Part::Entries, Part::TimeIndex, Part::History] {
            self.open_segments(disk, store, part)?;
        }
        Ok(stored.unwrap_or_else(|| Metadata::new(spec)))
    }

    pub(super) fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    pub(super) fn used(&self) -> usize {
        self.usage.all
    }

    pub(super) fn is_mostly_dirty(&self) -> bool {
        self.usage.dirty > self.limit / 8 * 7
    }

    pub(super) fn get(&mut self, disk: &dyn Store, id: SpaceId, key: &Blob) -> Result<Option<Stamped>> {
        let Some(space) = self.spaces.get_mut(&id) else { return Ok(None) };
        let before = space.usage();
        let entry = space.get(disk, key, self.epoch)?;
        let after = space.usage();
        self.account(before, after);
        Ok(entry)
    }

    /// Sets or removes an entry without reading the disk.
    pub(super) fn put(
        &mut self,
        disk: &dyn Store,
        id: SpaceId,
        key: Blob,
        entry: Option<Stamped>,
    ) -> Result<()> {
        self.replace(disk, id, key, entry, false).map(drop)
    }

    /// Adds a key to a time index, or removes it.
    pub(super) fn index(&mut self, disk: &dyn Store, id: SpaceId, key: Blob, present: bool) -> Result<()> {
        self.put(disk, id, key, present.then(|| Stamped { value: Blob::default(), timestamp: 0 }))
    }

    /// Sets or removes an entry. With `wants_old`, returns the one that it replaces.
    pub(super) fn replace(
        &mut self,
        disk: &dyn Store,
        id: SpaceId,
        key: Blob,
        entry: Option<Stamped>,
        wants_old: bool,
    ) -> Result<Option<Stamped>> {
        let prefix = &self.stores[id.store.0].0;
        let space = self.spaces.entry(id).or_insert_with(|| Space::empty(space_prefix(prefix, id)));
        let before = space.usage();
        let old = space.put(disk, key, entry, wants_old, self.epoch)?;
        let after = space.usage();
        self.account(before, after);
        Ok(old)
    }

    /// Returns whether the visitor wants more.
    pub(super) fn scan(
        &self,
        disk: &dyn Store,
        id: SpaceId,
        scan: &Scan,
        visit: &mut Visitor<'_>,
    ) -> Result<bool> {
        self.spaces.get(&id).map_or(Ok(true), |space| space.scan(disk, scan, visit))
    }

    /// The segments of a range that exist.
    pub(super) fn segments(
        &self,
        store: StoreId,
        part: Part,
        segments: RangeInclusive<i64>,
    ) -> impl DoubleEndedIterator<Item = (i64, &Space)> {
        let ids = part.segment_of(store, *segments.start())..=part.segment_of(store, *segments.end());
        let spaces = (!segments.is_empty()).then(|| self.spaces.range(ids));
        spaces.into_iter().flatten().map(|(id, space)| (id.segment, space))
    }

    /// Removes a store's segments below `first_kept`.
    pub(super) fn expire(&mut self, store: StoreId, first_kept: i64) {
        for part in [Part::Entries, Part::TimeIndex] {
            let ids = part.segment_of(store, i64::MIN)..part.segment_of(store, first_kept);
            let ids: Vec<_> = self.spaces.range(ids).map(|(id, _)| *id).collect();
            self.expired.extend(ids.iter().filter_map(|id| self.spaces.remove(id)?.into_disk_range()));
        }
        self.recount();
    }

    pub(super) fn write_metadata(
        &mut self,
        disk: &mut dyn Store,
        id: StoreId,
        metadata: &Metadata,
    ) -> Result<()> {
        let (key, stored) = &mut self.stores[id.0];
        if stored.replace(*metadata) == Some(*metadata) { Ok(()) } else { disk.put(key, &metadata.encode()) }
    }

    pub(super) fn persist(&mut self, disk: &mut dyn Store) -> Result<()> {
        let written = self.spaces.values_mut().map(|space| space.persist(disk)).sum::<Result<usize>>()?;
        self.recount();
        self.maybe_evict();
        for _ in 0..(DELETED_PER_PERSIST + 2 * written) / DELETED_PER_PAGE {
            let Some(range) = self.expired.pop() else { break };
            let page = disk.range(&range, Direction::Forward, DELETED_PER_PAGE)?;
            page.iter().try_for_each(|(key, _)| disk.delete(key))?;
            self.expired.extend(page.get(DELETED_PER_PAGE - 1).map(|(last, _)| range.after(last)));
        }
        Ok(())
    }

    /// Finds the segments on disk, with one read for each.
    fn open_segments(&mut self, disk: &dyn Store, store: StoreId, part: Part) -> Result<()> {
        let prefix = self.stores[store.0].0.clone();
        let mut range = KeyRange::prefix(&[&prefix[..], &[part as u8]].concat());
        while let Some((key, _)) = disk.range(&range, Direction::Forward, 1)?.pop() {
            let id = part.segment_of(store, split_time(&key[prefix.len() + 1..])?.0);
            let space = Space::open(disk, space_prefix(&prefix, id))?;
            self.usage.all += space.usage().all;
            self.spaces.insert(id, space);
            let Some(next) = id.segment.checked_add(1) else { break };
            range = range.starting_at(&space_prefix(&prefix, part.segment_of(store, next)));
        }
        Ok(())
    }

    #[inline]
    fn account(&mut self, before: Usage, after: Usage) {
        self.usage.all = self.usage.all + after.all - before.all;
        self.usage.dirty = self.usage.dirty + after.dirty - before.dirty;
        self.allocated_in_epoch += after.all.saturating_sub(before.all);
        if self.allocated_in_epoch > self.limit / EPOCHS_PER_LIMIT {
            (self.epoch, self.allocated_in_epoch) = (self.epoch.wrapping_add(1), 0);
        }
        self.maybe_evict();
    }

    /// Frees a fixed share of the memory or nothing, so that its cost is constant per entry.
    fn maybe_evict(&mut self) {
        if self.usage.all <= self.limit || self.usage.all - self.usage.dirty <= self.usage.all / 8 {
            return;
        }
        for age in EVICTION_AGES {
            self.spaces.values_mut().for_each(|space| space.evict(self.epoch, age));
            self.recount();
            if self.usage.all <= self.limit / 4 * 3 {
                break;
            }
        }
    }

    fn recount(&mut self) {
        let usages = || self.spaces.values().map(Space::usage);
        self.usage = Usage {
            all: usages().map(|usage| usage.all).sum(),
            dirty: usages().map(|usage| usage.dirty).sum(),
        };
    }
}

fn space_prefix(store: &[u8], id: SpaceId) -> Blob {
    Blob::concat(&[store, &[id.part as u8], &encode_time(id.segment)])
}
