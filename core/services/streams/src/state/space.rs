//! The keys of the disk that share a prefix, with a write-back cache in front of them.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;

use klamm_service::{Direction, KeyRange, Store};

use super::{Blob, Result, Stamped, corrupt};

/// An entry of the map, with the unused part of its node.
const SLOT_BYTES: usize = 136;
const FIRST_PAGE: usize = 4;
const LARGEST_PAGE: usize = 1024;
/// A space with fewer entries is read completely when it is opened.
const PRELOADED_ENTRIES: usize = 16;

/// Takes the entries of a scan, and returns whether it wants more.
pub(super) type Visitor<'a> = dyn FnMut(&Blob, &Stamped) -> Result<bool> + 'a;

/// A half-open range of keys, and the order in which it is read.
#[derive(Clone, Debug)]
pub(super) struct Scan {
    pub(super) start: Blob,
    pub(super) end: Option<Blob>,
    pub(super) direction: Direction,
}

#[derive(Clone, Debug)]
pub(super) struct Space {
    prefix: Blob,
    slots: BTreeMap<Blob, Slot>,
    /// Whether every entry is in memory, so that no read needs the disk.
    complete: bool,
    /// Whether the disk may have entries.
    on_disk: bool,
    /// Includes the keys of all dirty slots. `None` once they are so many that visiting all slots is as fast.
    dirty_keys: Option<Vec<Blob>>,
    usage: Usage,
}

/// Bytes in memory.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    pub(super) all: usize,
    /// The part that has to be written.
    pub(super) dirty: usize,
}

impl Usage {
    fn add(&mut self, key: &Blob, slot: &Slot) {
        let size = slot.size(key);
        self.all += size;
        self.dirty += if slot.dirty { size } else { 0 };
    }

    fn remove(&mut self, key: &Blob, slot: &Slot) {
        let size = slot.size(key);
        self.all -= size;
        self.dirty -= if slot.dirty { size } else { 0 };
    }
}

#[derive(Clone, Debug)]
struct Slot {
    /// `None` if the key is known to be absent.
    entry: Option<Stamped>,
    dirty: bool,
    /// Whether the disk may have this key.
    on_disk: bool,
    /// The epoch of its last use.
    used: u32,
}

impl Space {
    /// A space of which the disk has nothing.
    pub(super) fn empty(prefix: Blob) -> Self {
        let (slots, dirty_keys) = (BTreeMap::new(), Some(Vec::new()));
        Self { prefix, slots, complete: true, on_disk: false, dirty_keys, usage: Usage::default() }
    }

    pub(super) fn open(disk: &dyn Store, prefix: Blob) -> Result<Self> {
        let page = disk.range(&KeyRange::prefix(&prefix), Direction::Forward, PRELOADED_ENTRIES)?;
        let mut space =
            Self { complete: page.len() < PRELOADED_ENTRIES, on_disk: true, ..Self::empty(prefix) };
        for (key, value) in page {
            space.remember(key[space.prefix.len()..].into(), Some(decode(&value)?), 0);
        }
        Ok(space)
    }

    pub(super) fn usage(&self) -> Usage {
        self.usage
    }

    pub(super) fn get(&mut self, disk: &dyn Store, key: &Blob, epoch: u32) -> Result<Option<Stamped>> {
        if let Some(slot) = self.slots.get_mut(key) {
            slot.used = epoch;
            return Ok(slot.entry.clone());
        }
        if self.complete {
            return Ok(None);
        }
        let entry = disk.get(&[&self.prefix[..], key].concat())?.as_deref().map(decode).transpose()?;
        self.remember(key.clone(), entry.clone(), epoch);
        Ok(entry)
    }

    /// Sets or removes an entry. With `wants_old`, returns the one that it replaces.
    pub(super) fn put(
        &mut self,
        disk: &dyn Store,
        key: Blob,
        entry: Option<Stamped>,
        wants_old: bool,
        epoch: u32,
    ) -> Result<Option<Stamped>> {
        if wants_old && !self.complete {
            self.get(disk, &key, epoch)?;
        }
        let listed_max = self.slots.len() / 8;
        let mut slot = Slot { entry, dirty: true, on_disk: !self.complete, used: epoch };
        let mut list = |key: &Blob| match &mut self.dirty_keys {
            Some(keys) if keys.len() <= listed_max => keys.push(key.clone()),
            _ => self.dirty_keys = None,
        };
        match self.slots.entry(key) {
            Entry::Vacant(_) if slot.entry.is_none() && self.complete => Ok(None),
            Entry::Vacant(vacant) => {
                list(vacant.key());
                self.usage.add(vacant.key(), &slot);
                vacant.insert(slot);
                Ok(None)
            }
            Entry::Occupied(mut occupied) => {
                self.usage.remove(occupied.key(), occupied.get());
                slot.on_disk = occupied.get().on_disk;
                if slot.entry.is_none() && !slot.on_disk {
                    return Ok(occupied.remove().entry);
                }
                if !occupied.get().dirty {
                    list(occupied.key());
                }
                self.usage.add(occupied.key(), &slot);
                Ok(occupied.insert(slot).entry)
            }
        }
    }

    /// Returns whether the visitor wants more.
    pub(super) fn scan(&self, disk: &dyn Store, scan: &Scan, visit: &mut Visitor<'_>) -> Result<bool> {
        if scan.end.as_ref().is_some_and(|end| *end <= scan.start) {
            return Ok(true);
        }
        let end = scan.end.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let slots = self.slots.range::<Blob, _>((Bound::Included(&scan.start), end));
        match scan.direction {
            Direction::Forward => self.merge(disk, scan, slots, visit),
            _ => self.merge(disk, scan, slots.rev(), visit),
        }
    }

    /// Writes the changed entries, and returns their number.
    pub(super) fn persist(&mut self, disk: &mut dyn Store) -> Result<usize> {
        let (mut full_key, mut value) = (self.prefix.to_vec(), Vec::new());
        let (mut written, mut deleted) = (0, Vec::new());
        let mut write = |key: &Blob, slot: &mut Slot| {
            if !std::mem::take(&mut slot.dirty) {
                return Ok(());
            }
            written += 1;
            slot.on_disk = true;
            full_key.truncate(self.prefix.len());
            full_key.extend_from_slice(key);
            let Some(entry) = &slot.entry else {
                deleted.push(key.clone());
                return disk.delete(&full_key);
            };
            value.clear();
            value.extend_from_slice(&entry.timestamp.to_be_bytes());
            value.extend_from_slice(&entry.value);
            disk.put(&full_key, &value)
        };
        match self.dirty_keys.replace(Vec::new()) {
            Some(keys) => {
                keys.iter()
                    .try_for_each(|key| self.slots.get_mut(key).map_or(Ok(()), |slot| write(key, slot)))?;
            }
            None => self.slots.iter_mut().try_for_each(|(key, slot)| write(key, slot))?,
        }
        self.on_disk |= written > 0;
        self.usage.dirty = 0;
        for (key, slot) in deleted.iter().filter_map(|key| self.slots.remove_entry(key)) {
            self.usage.remove(&key, &slot);
        }
        Ok(written)
    }

    /// Forgets the unchanged entries that were last used at least `age` epochs ago.
    pub(super) fn evict(&mut self, epoch: u32, age: u32) {
        if self.usage.all == self.usage.dirty {
            return;
        }
        self.slots.retain(|key, slot| {
            let forget = !slot.dirty && epoch.wrapping_sub(slot.used) >= age;
            if forget {
                self.usage.remove(key, slot);
                self.complete &= slot.entry.is_none();
            }
            !forget
        });
    }

    /// The keys that it may have on disk.
    pub(super) fn into_disk_range(self) -> Option<KeyRange> {
        self.on_disk.then(|| KeyRange::prefix(&self.prefix))
    }

    fn remember(&mut self, key: Blob, entry: Option<Stamped>, epoch: u32) {
        let slot = Slot { on_disk: entry.is_some(), entry, dirty: false, used: epoch };
        self.usage.add(&key, &slot);
        self.slots.insert(key, slot);
    }

    /// Visits the slots and the disk's entries in order. A slot hides the disk's entry with the same key.
    fn merge<'a>(
        &self,
        disk: &dyn Store,
        scan: &Scan,
        slots: impl Iterator<Item = (&'a Blob, &'a Slot)>,
        visit: &mut Visitor<'_>,
    ) -> Result<bool> {
        let forward = scan.direction == Direction::Forward;
        let mut slots = slots.peekable();
        let mut remaining = (!self.complete).then(|| self.disk_range(scan));
        let mut limit = FIRST_PAGE;
        while let Some(range) = remaining.take() {
            let page = disk.range(&range, scan.direction, limit)?;
            for (full_key, value) in &page {
                let key = Blob::from(&full_key[self.prefix.len()..]);
                let later = if forward { Ordering::Greater } else { Ordering::Less };
                let mut hidden = false;
                while let Some((cached, slot)) = slots.next_if(|(cached, _)| (*cached).cmp(&key) != later) {
                    hidden = *cached == key;
                    if !slot.offer(cached, visit)? {
                        return Ok(false);
                    }
                }
                if !hidden && !visit(&key, &decode(value)?)? {
                    return Ok(false);
                }
            }
            if let Some((last, _)) = page.get(limit - 1) {
                remaining = Some(if forward { range.after(last) } else { range.before(last) });
                limit = (limit * 4).min(LARGEST_PAGE);
            }
        }
        for (key, slot) in slots {
            if !slot.offer(key, visit)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn disk_range(&self, scan: &Scan) -> KeyRange {
        let range = KeyRange::prefix(&self.prefix).starting_at(&[&self.prefix[..], &scan.start].concat());
        match &scan.end {
            Some(end) => range.before(&[&self.prefix[..], end].concat()),
            None => range,
        }
    }
}

impl Slot {
    fn offer(&self, key: &Blob, visit: &mut Visitor<'_>) -> Result<bool> {
        self.entry.as_ref().map_or(Ok(true), |entry| visit(key, entry))
    }

    fn size(&self, key: &Blob) -> usize {
        SLOT_BYTES + key.heap_bytes() + self.entry.as_ref().map_or(0, |entry| entry.value.heap_bytes())
    }
}

fn decode(bytes: &[u8]) -> Result<Stamped> {
    let (timestamp, value) =
        bytes.split_first_chunk().ok_or_else(|| corrupt("a value lacks its timestamp"))?;
    Ok(Stamped { value: value.into(), timestamp: i64::from_be_bytes(*timestamp) })
}
