//! A map and a set in the order of their keys, as sorted vectors.
//!
//! They answer, compare, hash and print as `BTreeMap` and `BTreeSet` do. They are here because the compiler makes a copy of a
//! collection for each pair of types, and a copy of these is a fraction of a B-tree's: see
//! `docs/decisions/0009-maps-are-sorted-vectors.md`. Public signatures keep the collections of the standard library.

mod entry;
mod iter;
mod map;
mod set;
#[cfg(test)]
mod tests;
mod traits;

use alloc::collections::{BTreeMap, BTreeSet};

pub use entry::{Entry, OccupiedEntry, VacantEntry};
pub use iter::{IntoKeys, IntoValues, Iter, IterMut, Keys, Values, ValuesMut};
pub use map::SortedMap;
pub use set::SortedSet;

/// A `BTreeMap` for a public signature. `collect` makes the same, and a copy of the library's sort for each pair of types.
pub fn btree_map<K: Ord, V>(entries: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut map = BTreeMap::new();
    for (key, value) in entries {
        map.insert(key, value);
    }
    map
}

/// A `BTreeSet` for a public signature, made as [`btree_map`] makes a map.
pub fn btree_set<T: Ord>(elements: impl IntoIterator<Item = T>) -> BTreeSet<T> {
    let mut set = BTreeSet::new();
    for element in elements {
        set.insert(element);
    }
    set
}
