//! Hashes of keys with their offsets, sorted, and made to be found with few looks into memory: those are most of a compaction's time.

use alloc::vec;
use alloc::vec::Vec;
use core::hint::black_box;
use core::ops::Range;

/// What an entry takes of memory, with its share of a bucket.
pub(super) const ENTRY_BYTES: u64 = (size_of::<Entry>() + size_of::<Bucket>() / BUCKET_ENTRIES) as u64;
/// How many entries a bucket has on average.
const BUCKET_ENTRIES: usize = 8;

/// A key, and where it was last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(C, packed(4))]
pub(super) struct Entry {
    pub(super) hash: u128,
    /// Behind the first offset of the pass.
    pub(super) offset: u32,
}

/// The entries whose hashes lie in one of many equal ranges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Bucket {
    /// Behind its last entry.
    end: u32,
    /// The [`bit_of`] each hash: most hashes that are not there need no look at the entries.
    bits: u32,
}

/// Entries in the order of their hashes, each hash once. There is at least one.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Run {
    entries: Vec<Entry>,
    buckets: Vec<Bucket>,
}

impl Run {
    /// Of entries that are in order.
    pub(super) fn new(mut entries: Vec<Entry>) -> Self {
        entries.shrink_to_fit();
        let count = entries.len().div_ceil(BUCKET_ENTRIES);
        let mut buckets = vec![Bucket::default(); count];
        for entry in &entries {
            let bucket = &mut buckets[bucket_of(entry.hash, count)];
            bucket.end += 1;
            bucket.bits |= bit_of(entry.hash);
        }
        let mut end = 0;
        for bucket in &mut buckets {
            end += bucket.end;
            bucket.end = end;
        }
        Self { entries, buckets }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The entry of a hash.
    pub(super) fn find(&self, hash: u128) -> Option<Entry> {
        let place = bucket_of(hash, self.buckets.len());
        if self.buckets[place].bits & bit_of(hash) == 0 {
            return None;
        }
        let near = &self.entries[self.range_of(place)];
        // Loads that do not wait for each other are faster than halving, unless somebody has chosen keys that share a bucket.
        match near.len() <= 4 * BUCKET_ENTRIES {
            true => near.iter().find(|entry| { entry.hash } == hash).copied(),
            false => near.binary_search_by_key(&hash, |entry| entry.hash).ok().map(|found| near[found]),
        }
    }

    /// Brings the bucket of a hash into the processor's cache.
    pub(super) fn prefetch_bucket(&self, hash: u128) {
        black_box(self.range_of(bucket_of(hash, self.buckets.len())));
    }

    /// Brings the entries of that bucket there: its first, its last and one between. No branch depends on what is read.
    pub(super) fn prefetch_entries(&self, hash: u128) {
        let Range { start, end } = self.range_of(bucket_of(hash, self.buckets.len()));
        for place in [start, start.midpoint(end), end] {
            black_box(self.entries[place.min(self.len() - 1)].offset);
        }
    }

    /// Where the entries of a bucket are.
    fn range_of(&self, bucket: usize) -> Range<usize> {
        let begin = bucket.checked_sub(1).map_or(0, |before| self.buckets[before].end);
        begin as usize..self.buckets[bucket].end as usize
    }

    /// Both runs in one; where they share a key, the newer one knows better.
    pub(super) fn merged(&self, newer: &Self) -> Self {
        let mut merged = Vec::with_capacity(self.len() + newer.len());
        let mut rest = &self.entries[..];
        for entry in &newer.entries {
            let hash = entry.hash;
            let (before, behind) = rest.split_at(rest.iter().take_while(|it| { it.hash } < hash).count());
            merged.extend_from_slice(before);
            merged.push(*entry);
            rest = &behind[usize::from(behind.first().is_some_and(|same| { same.hash } == hash))..];
        }
        merged.extend_from_slice(rest);
        Self::new(merged)
    }
}

/// By the highest bits, so that buckets are in the order of their entries.
fn bucket_of(hash: u128, count: usize) -> usize {
    (((hash >> 64) * count as u128) >> 64) as usize
}

/// By bits that choose neither the bucket nor the shard.
fn bit_of(hash: u128) -> u32 {
    1 << ((hash >> 32) as u32 % u32::BITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a search does not rely on hashes being spread evenly, since producers choose the keys.
    #[test]
    fn hashes_are_found_however_close_together_they_lie() {
        for (first, step) in [(0, 2), (1 << 127, 1 << 32), (u128::MAX - 2_000, 2), (0, u128::MAX / 1_000)] {
            let entry = |offset| Entry { hash: first + step * u128::from(offset), offset };
            let run = Run::new((0..1_000).map(entry).collect());
            for entry in (0..1_000).map(entry) {
                assert_eq!((run.find(entry.hash), run.find(entry.hash + 1)), (Some(entry), None));
            }
        }
    }
}
