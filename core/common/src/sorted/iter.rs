//! Iterators over the chunks of a [`SortedMap`](super::SortedMap).

use alloc::vec::{self, Vec};
use core::{mem, slice};

/// What is left of the first chunk, whole chunks, and what is left of the last one.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunks<Whole, Part> {
    pub(super) front: Part,
    pub(super) middle: Whole,
    pub(super) back: Part,
}

/// Iterators that borrow the chunks.
macro_rules! borrowing {
    ($($(#[$doc:meta])* $name:ident by $iter:ident: |$entry:pat_param| -> $item:ty { $make:expr })*) => {$(
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<'a, K, V>(pub(super) Chunks<slice::$iter<'a, Vec<(K, V)>>, slice::$iter<'a, (K, V)>>);

        impl<'a, K, V> Iterator for $name<'a, K, V> {
            type Item = $item;

            #[inline]
            fn next(&mut self) -> Option<$item> {
                let Chunks { front, middle, back } = &mut self.0;
                if front.len() == 0 {
                    *front = match middle.next() {
                        Some(chunk) => IntoIterator::into_iter(chunk),
                        None => mem::take(back),
                    };
                }
                let $entry = front.next()?;
                Some($make)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                let left = self.0.front.len() + entries_in(self.0.middle.as_slice()) + self.0.back.len();
                (left, Some(left))
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }
        }

        impl<'a, K, V> DoubleEndedIterator for $name<'a, K, V> {
            #[inline]
            fn next_back(&mut self) -> Option<$item> {
                let Chunks { front, middle, back } = &mut self.0;
                if back.len() == 0 {
                    *back = match middle.next_back() {
                        Some(chunk) => IntoIterator::into_iter(chunk),
                        None => mem::take(front),
                    };
                }
                let $entry = back.next_back()?;
                Some($make)
            }
        }

        impl<K, V> ExactSizeIterator for $name<'_, K, V> {}
    )*};
}

borrowing! {
    /// Keys with their values.
    Iter by Iter: |(key, value)| -> (&'a K, &'a V) { (key, value) }
    /// Keys.
    Keys by Iter: |(key, _)| -> &'a K { key }
    /// Values, in the order of their keys.
    Values by Iter: |(_, value)| -> &'a V { value }
    /// Keys with their values, which may be changed.
    IterMut by IterMut: |(key, value)| -> (&'a K, &'a mut V) { (&*key, value) }
    /// Values that may be changed, in the order of their keys.
    ValuesMut by IterMut: |(_, value)| -> &'a mut V { value }
}

/// Not inlined: whoever collects asks for it, and the compiler would unroll the loop in each such place.
#[inline(never)]
fn entries_in<T>(chunks: &[Vec<T>]) -> usize {
    let mut entries = 0;
    for chunk in chunks {
        entries += chunk.len();
    }
    entries
}

// Derived, these would ask that keys and values can be cloned.
macro_rules! clones {
    ($($name:ident)*) => {$(
        impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                Self(self.0.clone())
            }
        }
    )*};
}

clones!(Iter Keys Values);

/// Iterators that own the entries, and give one half of each.
macro_rules! owning {
    ($($(#[$doc:meta])* $name:ident: $half:tt -> $item:ident)*) => {$(
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<K, V>(pub(super) vec::IntoIter<(K, V)>);

        impl<K, V> Iterator for $name<K, V> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                Some(self.0.next()?.$half)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                self.0.size_hint()
            }
        }

        impl<K, V> DoubleEndedIterator for $name<K, V> {
            fn next_back(&mut self) -> Option<$item> {
                Some(self.0.next_back()?.$half)
            }
        }

        impl<K, V> ExactSizeIterator for $name<K, V> {}
    )*};
}

owning! {
    /// Keys, taken out.
    IntoKeys: 0 -> K
    /// Values, taken out in the order of their keys.
    IntoValues: 1 -> V
}
