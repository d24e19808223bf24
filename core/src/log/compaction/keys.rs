//! The newest offset of each key in the part of a log that was not compacted before.
//!
//! A key is known by 128 bits of its SHA-256, and takes [`ENTRY_BYTES`] however long it is. Kafka does the same with MD5, for which people
//! can make two keys with one hash.
//!
//! A job must not change what the node has given it, so nothing here is changed in place. The entries lie in sorted [`Run`]s that the node and
//! its job share. What a chunk of the log adds is a new run, which is merged with those that are not much longer. The runs are divided into
//! shards by hash, and a job merges only so many shards: both the old and the merged runs are in memory until it ends.

use alloc::sync::Arc;
use alloc::vec::Vec;

use sha2::{Digest as _, Sha256};

use super::run::{ENTRY_BYTES, Entry, Run};
use crate::types::Offset;

const SHARDS: usize = 64;
/// A run is at least so many times as long as the next one. At most a fifteenth more entries than keys follow from it.
const RUN_RATIO: usize = 16;
/// One part in so many of the memory is kept for merging.
const MERGING_SHARE: u64 = 16;
/// So many entries may be merged by a job, however little memory there is.
const MERGED_MIN: u64 = 4096;
/// So many keys are looked up together: what is read ahead for them fits into the nearest cache.
const SOUGHT_TOGETHER: usize = 64;

/// The keys, found in the order of their offsets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Keys {
    /// The offset of the first key.
    base: Option<Offset>,
    /// What is not in a run yet.
    noted: Vec<Entry>,
    /// The runs of each shard, newest last. Empty until there is a key.
    shards: Vec<Vec<Arc<Run>>>,
    /// How many entries all runs have.
    len: usize,
    /// The shard that the next job merges first.
    next_shard: usize,
}

impl Keys {
    /// The newest offset of each of these keys, of those that are [sorted in](Self::sort_in); `None` for one that was not met.
    ///
    /// Most of a search is waiting for memory. So the longest runs are read ahead for many keys, and the processor waits for all at once.
    pub(super) fn newest<'a>(&self, keys: impl Iterator<Item = &'a [u8]>) -> Vec<Option<Offset>> {
        let hashes: Vec<u128> = keys.map(hash_of).collect();
        let mut newest = Vec::with_capacity(hashes.len());
        for hashes in hashes.chunks(SOUGHT_TOGETHER) {
            let longest = || hashes.iter().filter_map(|hash| Some((self.runs_of(*hash).first()?, *hash)));
            longest().for_each(|(run, hash)| run.prefetch_bucket(hash));
            longest().for_each(|(run, hash)| run.prefetch_entries(hash));
            newest.extend(hashes.iter().map(|hash| {
                let entry = self.runs_of(*hash).iter().rev().find_map(|run| run.find(*hash))?;
                Some(self.base? + Offset::from(entry.offset))
            }));
        }
        newest
    }

    /// The runs that may have a hash, newest last.
    fn runs_of(&self, hash: u128) -> &[Arc<Run>] {
        self.shards.get(shard_of(hash)).map_or(&[], Vec::as_slice)
    }

    /// What the keys take of memory, in bytes.
    pub(super) fn size_bytes(&self) -> u64 {
        (self.len + self.noted.len()) as u64 * ENTRY_BYTES
    }

    /// Whether the keys of a batch that ends at `last_offset` may be added, with `limit` bytes for all. Those of the first batch always may.
    pub(super) fn has_room(&self, last_offset: Offset, limit: u64) -> bool {
        let is_near = self.base.is_none_or(|base| last_offset - base <= Offset::from(u32::MAX));
        is_near && self.size_bytes() <= limit - limit / MERGING_SHARE
    }

    /// Notes a key behind all that were noted so far. `None` if its offset is none of a batch that [has room](Self::has_room).
    pub(super) fn note(&mut self, key: &[u8], offset: Offset) -> Option<()> {
        let offset = u32::try_from(offset - *self.base.get_or_insert(offset)).ok()?;
        self.noted.push(Entry { hash: hash_of(key), offset });
        Some(())
    }

    /// Makes runs of what was noted, with `limit` bytes for all.
    pub(super) fn sort_in(&mut self, limit: u64) {
        let mut noted = core::mem::take(&mut self.noted);
        if noted.is_empty() {
            return;
        }
        self.shards.resize(SHARDS, Vec::new());
        // The newest of each key first, which is the one that stays.
        noted.sort_unstable_by_key(|entry| (shard_of(entry.hash), entry.hash, !entry.offset));
        noted.dedup_by_key(|entry| entry.hash);
        self.len += noted.len();
        for run in noted.chunk_by(|one, other| shard_of(one.hash) == shard_of(other.hash)) {
            self.shards[shard_of(run[0].hash)].push(Arc::new(Run::new(run.to_vec())));
        }
        let mut allowed = (limit / MERGING_SHARE / ENTRY_BYTES).max(MERGED_MIN);
        for _ in 0..SHARDS {
            allowed = allowed.saturating_sub(self.merge_shard(self.next_shard) as u64);
            self.next_shard = (self.next_shard + 1) % SHARDS;
            if allowed == 0 {
                break;
            }
        }
    }

    /// Merges the newest runs of a shard until each is much shorter than the one before. Returns how many entries are in new memory.
    fn merge_shard(&mut self, shard: usize) -> usize {
        let runs = &mut self.shards[shard];
        let mut made = 0;
        // Not only the last two: a shard that had to wait has got several.
        while let Some(place) = runs.windows(2).rposition(|pair| pair[0].len() < pair[1].len() * RUN_RATIO) {
            let newer = runs.remove(place + 1);
            let merged = runs[place].merged(&newer);
            self.len -= runs[place].len() + newer.len() - merged.len();
            made = made.max(merged.len());
            runs[place] = Arc::new(merged);
        }
        made
    }
}

fn hash_of(key: &[u8]) -> u128 {
    u128::from_le_bytes(*Sha256::digest(key).first_chunk().expect("SHA-256 has 32 bytes"))
}

/// By the lowest bits, so that the highest are spread evenly within each shard.
fn shard_of(hash: u128) -> usize {
    hash as usize % SHARDS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use crate::sorted::{SortedMap, SortedSet};

    /// Goal: however the log is cut into chunks, and whether shards are merged at once or later, each key has its newest offset.
    /// Method: a plain map beside it.
    #[test]
    fn each_key_has_its_newest_offset() {
        for seed in 0..24 {
            let mut rng = Rng::new(seed);
            let (kinds, chunk) = if seed % 4 == 0 { (20_000, 3_000) } else { (300, 60) };
            let (mut keys, mut model, mut offset) = (Keys::default(), SortedMap::new(), 1 << 40);
            for _ in 0..rng.below(30) {
                for _ in 0..rng.below(chunk) {
                    let key = rng.below(kinds).to_be_bytes();
                    keys.note(&key, offset).expect("it is near");
                    model.insert(key, offset);
                    offset += 1;
                }
                keys.sort_in(0);
            }
            let all: Vec<_> = (0..kinds + 10).map(u64::to_be_bytes).collect();
            let expected: Vec<_> = all.iter().map(|key| model.get(key).copied()).collect();
            assert_eq!(keys.newest(all.iter().map(|key| &key[..])), expected, "seed {seed}");
            assert_eq!(
                keys.len,
                keys.shards.iter().flatten().map(|run| run.len()).sum::<usize>(),
                "seed {seed}"
            );
        }
    }

    /// Goal: what holds five million keys in 128 MiB holds a hundredth of them in a hundredth of that, though each comes twice; and the
    /// runs of a node and of its job together stay within the limit.
    #[test]
    fn keys_that_come_twice_fit_and_merging_stays_within_the_limit() {
        let (count, limit) = (50_000, (128 << 20) / 100);
        let mut keys = Keys::default();
        for first in (0..2 * count).step_by(50) {
            let of_node = keys.clone();
            assert!(keys.has_room(first + 49, limit), "at {first}");
            (first..first + 50)
                .for_each(|at: Offset| keys.note(&(at % count).to_be_bytes(), at).expect("near"));
            keys.sort_in(limit);
            let runs = [&of_node, &keys].into_iter().flat_map(|keys| keys.shards.iter().flatten());
            let runs: SortedSet<_> = runs.map(|run| (Arc::as_ptr(run), run.len() as u64)).collect();
            assert!(
                runs.iter().map(|(_, entries)| entries * ENTRY_BYTES).sum::<u64>() <= limit,
                "at {first}"
            );
        }
        assert_eq!(keys.newest([&7_i64.to_be_bytes()[..]].into_iter()), [Some(count + 7)]);
    }

    /// Goal: offsets that an entry cannot hold are left to the next pass.
    #[test]
    fn there_is_no_room_far_behind_the_first_key() {
        let (mut keys, last) = (Keys::default(), 5 + Offset::from(u32::MAX));
        assert!(keys.has_room(Offset::MAX, 0));
        keys.note(b"a", 5).expect("it is the first");
        assert!(keys.has_room(last, 100) && !keys.has_room(last + 1, 100));
        assert_eq!([4, last + 1, last].map(|offset| keys.note(b"a", offset)), [None, None, Some(())]);
        keys.sort_in(100);
        assert_eq!(keys.newest([&b"a"[..]].into_iter()), [Some(last)]);
    }
}
