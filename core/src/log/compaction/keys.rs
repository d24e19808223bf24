//! The newest offset of each key in the part of a log that was not compacted before.
//!
//! Keys are kept whole: two that share a hash would cost a record. What was found is kept in sorted runs, each at least
//! twice as long as the one behind it, so that a chunk of the log adds to them without the others being copied, and a key
//! is looked up in a few of them.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::sorted::SortedMap;
use crate::types::Offset;

/// What a key costs besides its bytes.
const KEY_OVERHEAD: u64 = 64;

type Run = Arc<[(Bytes, Offset)]>;

/// The keys, found in the order of their offsets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Keys {
    /// Newest last.
    runs: Vec<Run>,
}

impl Keys {
    /// The newest offset of a key; `None` if it was not met.
    pub(super) fn newest(&self, key: &[u8]) -> Option<Offset> {
        self.runs.iter().rev().find_map(|run| {
            let place = run.binary_search_by(|(other, _)| (**other).cmp(key)).ok()?;
            Some(run[place].1)
        })
    }

    /// What the keys take of memory, in bytes.
    pub(super) fn size_bytes(&self) -> u64 {
        self.runs.iter().flat_map(|run| run.iter()).map(|(key, _)| cost(key)).sum()
    }

    /// Adds what was found behind everything known so far.
    pub(super) fn add(&mut self, found: SortedMap<Bytes, Offset>) {
        let mut run: Vec<(Bytes, Offset)> = found.into_iter().collect();
        while self.runs.last().is_some_and(|last| last.len() < run.len() * 2) {
            run = merge(&self.runs.pop().expect("just looked at"), run);
        }
        if !run.is_empty() {
            self.runs.push(run.into());
        }
    }
}

/// What a key takes of memory, in bytes.
pub(super) fn cost(key: &[u8]) -> u64 {
    key.len() as u64 + KEY_OVERHEAD
}

/// Both runs in one; where they share a key, the newer one knows better.
fn merge(older: &[(Bytes, Offset)], newer: Vec<(Bytes, Offset)>) -> Vec<(Bytes, Offset)> {
    let mut merged = Vec::with_capacity(older.len() + newer.len());
    let mut older = older.iter().peekable();
    for entry in newer {
        while let Some(before) = older.next_if(|before| before.0 < entry.0) {
            merged.push(before.clone());
        }
        older.next_if(|same| same.0 == entry.0);
        merged.push(entry);
    }
    merged.extend(older.cloned());
    merged
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;

    /// Goal: however the log is cut into chunks, each key has its newest offset. Method: a plain map beside it.
    #[test]
    fn each_key_has_its_newest_offset() {
        for seed in 0..50 {
            let mut rng = Rng::new(seed);
            let (mut keys, mut model, mut offset) = (Keys::default(), SortedMap::new(), 0);
            for _ in 0..rng.below(30) {
                let mut found = SortedMap::new();
                for _ in 0..rng.below(20) {
                    let key = Bytes::copy_from_slice(&rng.below(60).to_be_bytes());
                    found.insert(key.clone(), offset);
                    model.insert(key, offset);
                    offset += 1;
                }
                keys.add(found);
                assert!(keys.runs.windows(2).all(|pair| pair[0].len() >= pair[1].len()));
            }
            for key in 0..70_u64 {
                let key = key.to_be_bytes();
                assert_eq!(keys.newest(&key), model.get(&key[..]).copied(), "seed {seed}");
            }
        }
    }

    /// Goal: what is found is joined with runs that are not twice as long, each key once, and its memory is counted.
    #[test]
    fn runs_are_joined_unless_they_are_twice_as_long() {
        let mut keys = Keys::default();
        for (found, lengths) in [("abcd", &[4][..]), ("ef", &[4, 2]), ("g", &[4, 2, 1]), ("ab", &[7])] {
            keys.add(found.bytes().map(|key| (Bytes::copy_from_slice(&[key]), 0)).collect());
            assert_eq!(keys.runs.iter().map(|run| run.len()).collect::<Vec<_>>(), lengths, "{found}");
        }
        assert_eq!(keys.size_bytes(), 7 * 65);
    }
}
