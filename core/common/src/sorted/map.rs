//! The map.

use alloc::boxed::Box;
use alloc::vec::{self, Vec};
use core::borrow::Borrow;
use core::cmp::Ordering;
use core::ops::{Bound, RangeBounds};
use core::{mem, slice};

use super::entry::{Entry, OccupiedEntry, VacantEntry};
use super::iter::{Chunks, IntoKeys, IntoValues, Iter, IterMut, Keys, Values, ValuesMut};

/// A chunk with so many entries is split before it takes another one. It bounds what an insertion or a removal moves.
pub(super) const CHUNK_MAX: usize = 64;

/// A map in the order of its keys.
///
/// The entries lie in sorted chunks, none of which is empty unless the map is. Most maps have one chunk, which is one allocation.
/// Finding a key takes two binary searches. A change moves the entries behind it in its chunk, and the list of chunks when one
/// comes or goes.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// The chunks before the last one.
    #[expect(clippy::box_collection, reason = "a node has many maps, and few of them have any")]
    earlier: Option<Box<Vec<Chunk<K, V>>>>,
    last: Chunk<K, V>,
    len: u32,
    /// The [number](Place::number) of the entry that was changed last, in a map of several chunks. It is looked at before any
    /// search, since one request comes back to its partition many times. Whatever is there by now, no answer depends on it.
    recent: u32,
}

type Chunk<K, V> = Vec<(K, V)>;

/// Where an entry is, or would be. The last chunk has the number behind those of the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    chunk: usize,
    index: usize,
}

impl Place {
    /// Of an entry that is there, in one word.
    fn number(self) -> u32 {
        (self.chunk * CHUNK_MAX + self.index) as u32
    }

    #[inline]
    fn within(chunk: usize, found: Result<usize, usize>) -> Result<Self, Self> {
        match found {
            Ok(index) => Ok(Self { chunk, index }),
            Err(index) => Err(Self { chunk, index }),
        }
    }
}

const FIRST: Place = Place { chunk: 0, index: 0 };

impl<K, V> SortedMap<K, V> {
    /// An empty map, which has allocated nothing.
    #[must_use]
    pub const fn new() -> Self {
        Self { earlier: None, last: Vec::new(), len: 0, recent: 0 }
    }

    /// How many entries there are.
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// The entry with the least key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.chunk(0).first().map(|(key, value)| (key, value))
    }

    /// The entry with the greatest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.last.last().map(|(key, value)| (key, value))
    }

    /// The entry with the least key, to be changed or removed.
    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        (self.len > 0).then_some(OccupiedEntry { map: self, place: FIRST })
    }

    /// The entry with the greatest key, to be changed or removed.
    pub fn last_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        let place = Place { chunk: self.earlier().len(), index: self.last.len().checked_sub(1)? };
        Some(OccupiedEntry { map: self, place })
    }

    /// Takes out the entry with the least key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        self.first_entry().map(OccupiedEntry::remove_entry)
    }

    /// Takes out the entry with the greatest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.last_entry().map(OccupiedEntry::remove_entry)
    }

    /// Keeps the entries that `keep` wants. It sees them in their order.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.retain_by(&mut keep);
    }

    /// One copy for each pair of types, and not for each caller.
    fn retain_by(&mut self, keep: &mut dyn FnMut(&K, &mut V) -> bool) {
        for number in 0..=self.earlier().len() {
            self.chunk_mut(number).retain_mut(|(key, value)| keep(key, value));
        }
        self.tidy();
    }

    /// Takes out the entries that `take` wants, in their order.
    pub fn take_if(&mut self, mut take: impl FnMut(&K, &mut V) -> bool) -> Vec<(K, V)> {
        let mut taken = Vec::new();
        for number in 0..=self.earlier().len() {
            taken.extend(self.chunk_mut(number).extract_if(.., |(key, value)| take(key, value)));
        }
        self.tidy();
        taken
    }

    /// The entries in their order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter(Chunks { front: [].iter(), middle: self.earlier().iter(), back: self.last.iter() })
    }

    /// The entries in their order, with values that may be changed.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        let middle = self.earlier.as_mut().map_or_else(slice::IterMut::default, |earlier| earlier.iter_mut());
        IterMut(Chunks { front: slice::IterMut::default(), middle, back: self.last.iter_mut() })
    }

    /// The keys in their order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter().0)
    }

    /// The values in the order of their keys.
    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter().0)
    }

    /// The values in the order of their keys, to be changed.
    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut(self.iter_mut().0)
    }

    /// Takes out the keys in their order.
    pub fn into_keys(self) -> IntoKeys<K, V> {
        IntoKeys(self.into_iter())
    }

    /// Takes out the values in the order of their keys.
    pub fn into_values(self) -> IntoValues<K, V> {
        IntoValues(self.into_iter())
    }

    fn earlier(&self) -> &[Chunk<K, V>] {
        self.earlier.as_ref().map_or(&[], |earlier| earlier)
    }

    fn chunk(&self, number: usize) -> &Chunk<K, V> {
        self.earlier().get(number).unwrap_or(&self.last)
    }

    fn chunk_mut(&mut self, number: usize) -> &mut Chunk<K, V> {
        self.earlier.as_mut().and_then(|earlier| earlier.get_mut(number)).unwrap_or(&mut self.last)
    }

    pub(super) fn at(&self, place: Place) -> &(K, V) {
        &self.chunk(place.chunk)[place.index]
    }

    pub(super) fn at_mut(&mut self, place: Place) -> &mut (K, V) {
        &mut self.chunk_mut(place.chunk)[place.index]
    }

    /// Puts an entry where its key belongs.
    #[inline(never)]
    pub(super) fn insert_at(&mut self, mut place: Place, entry: (K, V)) -> &mut V {
        if self.chunk(place.chunk).len() >= CHUNK_MAX {
            place = self.split(place);
        }
        self.len += 1;
        let chunk = self.chunk_mut(place.chunk);
        chunk.insert(place.index, entry);
        &mut chunk[place.index].1
    }

    /// Makes two chunks of the one that `place` is in, and says where that is then.
    #[cold]
    fn split(&mut self, Place { chunk, index }: Place) -> Place {
        // Keys that come in their order leave full chunks behind.
        let half = if index == CHUNK_MAX { index } else { CHUNK_MAX / 2 };
        let whole = self.chunk_mut(chunk);
        let upper = whole.split_off(half);
        let lower = mem::replace(whole, upper);
        self.earlier.get_or_insert_default().insert(chunk, lower);
        if index < half { Place { chunk, index } } else { Place { chunk: chunk + 1, index: index - half } }
    }

    #[inline(never)]
    pub(super) fn remove_at(&mut self, place: Place) -> (K, V) {
        self.len -= 1;
        let entry = self.chunk_mut(place.chunk).remove(place.index);
        if self.earlier.is_some() {
            self.tidy_chunk(place.chunk);
        }
        entry
    }

    /// Drops a chunk of a map with several if it is empty, and gives memory back if it is nearly so.
    #[cold]
    fn tidy_chunk(&mut self, number: usize) {
        let chunk = self.chunk_mut(number);
        if !chunk.is_empty() {
            if chunk.len() * 8 <= chunk.capacity() {
                chunk.shrink_to_fit();
            }
            return;
        }
        let Some(earlier) = &mut self.earlier else { return };
        if number < earlier.len() {
            earlier.remove(number);
        } else {
            self.last = earlier.pop().unwrap_or_default();
        }
        if earlier.is_empty() {
            self.earlier = None;
        }
    }

    /// Makes the map right again after entries have gone from any of its chunks.
    fn tidy(&mut self) {
        self.len = self.last.len() as u32;
        let Some(earlier) = &mut self.earlier else { return };
        let mut kept = 0;
        for number in 0..earlier.len() {
            self.len += earlier[number].len() as u32;
            if !earlier[number].is_empty() {
                earlier.swap(kept, number);
                kept += 1;
            }
        }
        earlier.truncate(kept);
        if kept == 0 {
            self.earlier = None;
        }
        for number in (0..=kept).rev() {
            self.tidy_chunk(number);
        }
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// The value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    /// A key as the map has it, and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (key, value) = match self.earlier {
            None => &self.last[search(&self.last, key).ok()?],
            Some(_) => self.at(self.find_among_chunks(key).ok()?),
        };
        Some((key, value))
    }

    /// The value of a key, to be changed.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        if self.earlier.is_none() {
            let index = search(&self.last, key).ok()?;
            return Some(&mut self.last[index].1);
        }
        let place = self.find_among_chunks(key).ok()?;
        self.recent = place.number();
        Some(&mut self.at_mut(place).1)
    }

    /// Whether a key is there.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).is_some()
    }

    /// Gives a key a value, and returns the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(place) => Some(mem::replace(&mut self.at_mut(place).1, value)),
            Err(place) => {
                self.insert_at(place, (key, value));
                None
            }
        }
    }

    /// Takes out a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.remove_entry(key).map(|(_, value)| value)
    }

    /// Takes out a key, and returns it with its value.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let place = self.find(key).ok()?;
        Some(self.remove_at(place))
    }

    /// The place of a key, whether it is there or not.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.find(&key) {
            Ok(place) => Entry::Occupied(OccupiedEntry { map: self, place }),
            Err(place) => Entry::Vacant(VacantEntry { map: self, place, key }),
        }
    }

    /// The entries with keys in a range. One that ends before it begins has none.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let (start, end) = self.places(range.start_bound(), range.end_bound());
        if start.chunk == end.chunk {
            let front = self.chunk(end.chunk)[start.index..end.index].iter();
            return Iter(Chunks { front, ..Chunks::default() });
        }
        Iter(Chunks {
            front: self.chunk(start.chunk)[start.index..].iter(),
            middle: self.earlier()[start.chunk + 1..end.chunk].iter(),
            back: self.chunk(end.chunk)[..end.index].iter(),
        })
    }

    /// As [`range`](Self::range), with values that may be changed.
    pub fn range_mut<Q: Ord + ?Sized, R: RangeBounds<Q>>(&mut self, range: R) -> IterMut<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let (start, end) = self.places(range.start_bound(), range.end_bound());
        if start.chunk == end.chunk {
            let front = self.chunk_mut(end.chunk)[start.index..end.index].iter_mut();
            return IterMut(Chunks { front, ..Chunks::default() });
        }
        let earlier = self.earlier.as_mut().expect("the range has two chunks");
        let (before, rest) = earlier.split_at_mut(end.chunk);
        let mut middle = before[start.chunk..].iter_mut();
        let front = middle.next().expect("the range has two chunks")[start.index..].iter_mut();
        let back = rest.first_mut().unwrap_or(&mut self.last)[..end.index].iter_mut();
        IterMut(Chunks { front, middle, back })
    }

    /// Takes out the entries from a key on.
    #[must_use]
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let (Ok(place) | Err(place)) = self.find(key);
        let mut upper = Self { last: self.chunk_mut(place.chunk).split_off(place.index), ..Self::new() };
        if let Some(earlier) = self.earlier.as_mut().filter(|earlier| place.chunk < earlier.len()) {
            let mut chunks = earlier.split_off(place.chunk);
            let lower = mem::replace(&mut chunks[0], mem::take(&mut upper.last));
            upper.last = mem::replace(&mut self.last, lower);
            upper.earlier = Some(Box::new(chunks));
        }
        self.tidy();
        upper.tidy();
        upper
    }

    /// Where a key is, or else where it belongs.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        if self.earlier.is_some() {
            self.find_among_chunks(key)
        } else {
            Place::within(0, search(&self.last, key))
        }
    }

    #[inline(never)]
    fn find_among_chunks<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        let earlier = self.earlier();
        let number = self.recent as usize;
        let recent = Place { chunk: earlier.len().min(number / CHUNK_MAX), index: number % CHUNK_MAX };
        if self.chunk(recent.chunk).get(recent.index).is_some_and(|(it, _)| it.borrow() == key) {
            return Ok(recent);
        }
        // The first chunk that does not end below the key, or else the last one.
        let (mut low, mut high) = (0, earlier.len());
        while low < high {
            let middle = low.wrapping_add(high) / 2;
            match earlier[middle].last() {
                Some((last, _)) if last.borrow().cmp(key).is_lt() => low = middle + 1,
                _ => high = middle,
            }
        }
        Place::within(low, search(self.chunk(low), key))
    }

    /// The place of the first entry of a range, and the one behind its last.
    fn places<Q: Ord + ?Sized>(&self, start: Bound<&Q>, end: Bound<&Q>) -> (Place, Place)
    where
        K: Borrow<Q>,
    {
        let beside = |key, behind: usize| match self.find(key) {
            Ok(Place { chunk, index }) => Place { chunk, index: index + behind },
            Err(place) => place,
        };
        let start = match start {
            Bound::Included(key) => beside(key, 0),
            Bound::Excluded(key) => beside(key, 1),
            Bound::Unbounded => FIRST,
        };
        let end = match end {
            Bound::Included(key) => beside(key, 1),
            Bound::Excluded(key) => beside(key, 0),
            Bound::Unbounded => Place { chunk: self.earlier().len(), index: self.last.len() },
        };
        (start, end.max(start))
    }
}

/// A binary search that ends when it meets the key, which the one of slices does not: most chunks have one entry or two.
fn search<K: Borrow<Q>, V, Q: Ord + ?Sized>(chunk: &[(K, V)], key: &Q) -> Result<usize, usize> {
    let (mut low, mut high) = (0, chunk.len());
    while low < high {
        let middle = low.wrapping_add(high) / 2;
        match chunk[middle].0.borrow().cmp(key) {
            Ordering::Less => low = middle + 1,
            Ordering::Equal => return Ok(middle),
            Ordering::Greater => high = middle,
        }
    }
    Err(low)
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = vec::IntoIter<(K, V)>;

    #[inline(never)]
    fn into_iter(mut self) -> Self::IntoIter {
        let Some(mut earlier) = self.earlier else { return self.last.into_iter() };
        let mut all = Vec::with_capacity(self.len as usize);
        for chunk in earlier.iter_mut() {
            all.append(chunk);
        }
        all.append(&mut self.last);
        all.into_iter()
    }
}
