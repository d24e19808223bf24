//! The collections of the standard library are the model.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::Bound;

use super::map::CHUNK_MAX;
use super::{SortedMap, SortedSet};
use crate::rng::Rng;

/// Everything that a hasher is given.
#[derive(Default)]
struct Tape(Vec<u8>);

impl Hasher for Tape {
    fn finish(&self) -> u64 {
        0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0.extend(bytes);
    }
}

fn hashed(value: &impl Hash) -> Vec<u8> {
    let mut tape = Tape::default();
    value.hash(&mut tape);
    tape.0
}

/// Takes from both ends in a drawn order.
fn assert_same<T: PartialEq + core::fmt::Debug>(
    rng: &mut Rng,
    mut ours: impl DoubleEndedIterator<Item = T> + ExactSizeIterator,
    model: impl Iterator<Item = T>,
) {
    let mut model = model.collect::<Vec<T>>().into_iter();
    loop {
        assert_eq!(ours.len(), model.len());
        let (found, expected) = if rng.below(2) == 0 {
            (ours.next(), model.next())
        } else {
            (ours.next_back(), model.next_back())
        };
        assert_eq!(found, expected);
        if expected.is_none() {
            return;
        }
    }
}

fn range(rng: &mut Rng, keys: u64) -> (Bound<u64>, Bound<u64>) {
    let start = rng.below(keys);
    let end = start + 1 + rng.below(keys - start);
    let mut bound =
        |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][rng.below(3) as usize];
    (bound(start), bound(end))
}

fn change(
    rng: &mut Rng,
    keys: u64,
    grows: bool,
    ours: &mut SortedMap<u64, u64>,
    model: &mut BTreeMap<u64, u64>,
) {
    let (key, value) = (rng.below(keys), rng.bits());
    match (grows, rng.below(200)) {
        (true, ..100) | (false, ..10) => assert_eq!(ours.insert(key, value), model.insert(key, value)),
        (true, ..140) => assert_eq!(
            ours.entry(key).and_modify(|old| *old ^= 1).or_insert(value),
            model.entry(key).and_modify(|old| *old ^= 1).or_insert(value)
        ),
        (_, ..150) => assert_eq!(ours.remove_entry(&key), model.remove_entry(&key)),
        (_, ..170) => assert_eq!(ours.pop_first(), model.pop_first()),
        (_, ..190) => assert_eq!(ours.pop_last(), model.pop_last()),
        (true, _) | (_, ..194) => {
            let range = range(rng, keys);
            assert_same(rng, ours.range_mut(range), model.range_mut(range));
        }
        (_, ..196) => {
            let keep = |it: &u64, value: &mut u64| it.abs_diff(key) > keys / 8 && !value.is_multiple_of(8);
            ours.retain(keep);
            model.retain(keep);
        }
        (_, ..198) => {
            let take = |it: &u64, _: &mut u64| it.abs_diff(key) < keys / 8;
            assert_eq!(ours.take_if(take), model.extract_if(.., take).collect::<Vec<_>>());
        }
        _ => {
            let (mut upper, mut expected) = (ours.split_off(&key), model.split_off(&key));
            if value % 2 == 0 {
                core::mem::swap(ours, &mut upper);
                core::mem::swap(model, &mut expected);
            }
            assert_eq!(upper.len(), expected.len());
            assert_same(rng, upper.into_iter(), expected.into_iter());
        }
    }
}

#[test]
fn a_map_does_what_a_b_tree_does_while_it_grows_and_shrinks() {
    for (seed, keys) in (0..).zip([2, 10, CHUNK_MAX as u64 + 2, 200, 200, 1_000, 1_000]) {
        let rng = &mut Rng::new(seed);
        let (mut ours, mut model) = (SortedMap::new(), BTreeMap::new());
        for step in 0..6_000 {
            change(rng, keys, step % 1_500 < 1_200, &mut ours, &mut model);
            let key = rng.below(keys);
            assert_eq!((ours.len(), ours.is_empty()), (model.len(), model.is_empty()));
            assert_eq!(ours.get_key_value(&key), model.get_key_value(&key));
            assert_eq!(ours.get_mut(&key), model.get_mut(&key));
            assert_eq!(ours.first_key_value(), model.first_key_value());
            assert_eq!(ours.last_key_value(), model.last_key_value());
            if step % 20 == 0 {
                let range = range(rng, keys);
                assert_same(rng, ours.range(range), model.range(range));
                assert_same(rng, ours.iter(), model.iter());
                assert_same(rng, ours.values_mut(), model.values_mut());
                assert_same(rng, ours.clone().into_keys(), model.keys().copied());
            }
        }
    }
}

/// The hashes of runs and the states that are shown to people are made of these.
#[test]
fn how_entries_came_shows_neither_in_comparisons_nor_in_hashes_nor_in_texts() {
    let entries = || (0..5 * CHUNK_MAX).map(|key| (key, format!("{key}")));
    let upwards: SortedMap<_, _> = entries().collect();
    let mut downwards: SortedMap<_, _> = entries().rev().collect();
    let model: BTreeMap<_, _> = entries().collect();
    for map in [&upwards, &downwards] {
        assert_eq!(hashed(map), hashed(&model));
        assert_eq!(format!("{map:?} {map:#?}"), format!("{model:?} {model:#?}"));
    }
    assert_eq!(upwards, downwards);
    downwards.insert(100, "other".into());
    assert_ne!(upwards, downwards);
    assert!(upwards < downwards);
}

#[test]
fn a_range_that_ends_before_it_begins_is_empty() {
    let map: SortedMap<usize, ()> = (0..3 * CHUNK_MAX).map(|key| (key, ())).collect();
    for (start, end) in [(5, 3), (2 * CHUNK_MAX, 3)] {
        assert_eq!(map.range(start..end).next(), None);
    }
}

#[test]
fn sets_relate_to_each_other_as_those_of_the_library() {
    let rng = &mut Rng::new(1);
    for round in 0..2_000 {
        let bound = if round % 10 == 0 { 300 } else { 5 };
        let mut draw = || (0..rng.below(bound)).map(|_| rng.below(bound)).collect::<BTreeSet<u64>>();
        let (mut a, mut b) = (draw(), draw());
        let (mut ours, mut other): (SortedSet<u64>, SortedSet<u64>) =
            (a.iter().copied().collect(), b.iter().copied().collect());
        assert!(ours.difference(&other).eq(a.difference(&b)));
        assert!(ours.intersection(&other).eq(a.intersection(&b)));
        assert_eq!((ours.is_subset(&other), ours.is_disjoint(&other)), (a.is_subset(&b), a.is_disjoint(&b)));
        assert_eq!((ours.cmp(&other), ours == other), (a.cmp(&b), a == b));
        ours.append(&mut other);
        a.append(&mut b);
        assert!(other.is_empty());
        assert_eq!((hashed(&ours), format!("{ours:?}")), (hashed(&a), format!("{a:?}")));
    }
}
