//! The content of `records` fields, and the one float of the protocol.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use bytes::Bytes;

use crate::Str;

/// A part of a file, named as its owner does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extent {
    /// Which of the owner's directories.
    pub directory: u16,
    /// Relative to it.
    pub file: Str,
    /// Where the first byte stands.
    pub position: u64,
}

/// The value of a `records` field: record batches back to back, possibly in several chunks.
///
/// A fetch response carries the batches as they lie in memory or in the log, without joining them.
/// Two values are equal if their bytes are, however they are cut, and wherever else they stand.
#[derive(Clone, Default)]
pub struct Records {
    chunks: Vec<Bytes>,
    /// Bytes in all chunks.
    length: usize,
    extent: Option<Box<Extent>>,
}

impl Records {
    /// No records.
    #[must_use]
    pub const fn new() -> Self {
        Self { chunks: Vec::new(), length: 0, extent: None }
    }

    /// No records.
    #[must_use]
    pub const fn empty() -> Self {
        Self::new()
    }

    /// Appends a chunk; an empty one is dropped.
    #[inline]
    pub fn push(&mut self, chunk: Bytes) {
        if !chunk.is_empty() {
            self.length += chunk.len();
            self.chunks.push(chunk);
            if self.extent.is_some() {
                self.forget_extent();
            }
        }
    }

    /// Apart, so that what is done for every batch of a fetch is small enough to be inlined.
    #[cold]
    fn forget_extent(&mut self) {
        self.extent = None;
    }

    /// The same records, of which is known that they also stand in a file, in one piece. A server can have the system send them
    /// from there, and copies nothing.
    #[must_use]
    pub fn in_file(mut self, extent: Extent) -> Self {
        self.extent = Some(Box::new(extent));
        self
    }

    /// The same records, to be sent as they are here.
    #[must_use]
    pub fn in_memory(mut self) -> Self {
        self.extent = None;
        self
    }

    /// Where they also stand.
    #[must_use]
    pub fn extent(&self) -> Option<&Extent> {
        self.extent.as_deref()
    }

    /// Bytes in all chunks.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        self.length
    }

    /// Whether there is no byte.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// The chunks in order; none is empty.
    #[must_use]
    pub fn chunks(&self) -> &[Bytes] {
        &self.chunks
    }

    /// All bytes in one piece; copies only if there are several chunks.
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        crate::encoder::concat(&self.chunks)
    }
}

impl From<Bytes> for Records {
    fn from(bytes: Bytes) -> Self {
        let mut records = Self::new();
        records.push(bytes);
        records
    }
}

impl FromIterator<Bytes> for Records {
    fn from_iter<I: IntoIterator<Item = Bytes>>(chunks: I) -> Self {
        let mut records = Self::new();
        chunks.into_iter().for_each(|chunk| records.push(chunk));
        records
    }
}

impl PartialEq for Records {
    fn eq(&self, other: &Self) -> bool {
        if let ([a], [b]) = (self.chunks(), other.chunks()) {
            return a == b;
        }
        self.len() == other.len() && self.chunks.iter().flatten().eq(other.chunks.iter().flatten())
    }
}

impl Eq for Records {}

/// Bytes of records that are hashed at once.
const BLOCK: usize = 64;

impl Hash for Records {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // Not the chunks' own hash, which would depend on the cuts, but blocks that begin at multiples of their size.
        state.write_usize(self.len());
        let (mut block, mut filled) = ([0; BLOCK], 0);
        for chunk in &self.chunks {
            let mut rest = &chunk[..];
            if filled > 0 {
                let head;
                (head, rest) = rest.split_at(rest.len().min(BLOCK - filled));
                block[filled..filled + head.len()].copy_from_slice(head);
                filled += head.len();
                if filled < BLOCK {
                    continue;
                }
                state.write(&block);
            }
            let blocks = rest.chunks_exact(BLOCK);
            let tail = blocks.remainder();
            blocks.for_each(|block| state.write(block));
            block[..tail.len()].copy_from_slice(tail);
            filled = tail.len();
        }
        state.write(&block[..filled]);
    }
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Records({} bytes in {} chunks)", self.len(), self.chunks.len())
    }
}

/// A 64-bit float, held as its bits so that messages stay comparable and hashable. Only quotas use it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct F64(u64);

impl F64 {
    /// Zero.
    pub const ZERO: Self = Self(0);

    /// From the bits of IEEE 754.
    #[must_use]
    pub const fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    /// The bits of IEEE 754.
    #[must_use]
    pub const fn to_bits(self) -> u64 {
        self.0
    }

    /// The number.
    #[must_use]
    pub const fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

impl From<f64> for F64 {
    fn from(value: f64) -> Self {
        Self(value.to_bits())
    }
}

impl fmt::Debug for F64 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    /// Goal: how a fetch response is cut into chunks cannot change what two replicas agree on.
    #[test]
    fn records_are_equal_by_content_not_by_cuts() {
        let whole = Records::from(Bytes::from_static(b"abcdef"));
        let cut: Records =
            vec![Bytes::from_static(b"ab"), Bytes::new(), Bytes::from_static(b"cdef")].into_iter().collect();
        assert_eq!(whole, cut);
        assert_eq!(cut.chunks().len(), 2);
        assert_eq!(cut.to_bytes(), whole.to_bytes());
        assert_ne!(whole, Records::from(Bytes::from_static(b"abcdeg")));
        assert_ne!(whole, Records::empty());
    }

    /// Notes every call, since a hasher may tell two short writes from a long one.
    #[derive(Default)]
    struct Calls(Vec<Vec<u8>>);

    impl Hasher for Calls {
        fn finish(&self) -> u64 {
            0
        }

        fn write(&mut self, bytes: &[u8]) {
            self.0.push(bytes.to_vec());
        }
    }

    #[test]
    fn records_are_hashed_alike_however_they_are_cut() {
        let bytes = Bytes::from_iter(0..=199);
        let calls = |cuts: &[usize]| {
            let ends = cuts.iter().skip(1).copied().chain([bytes.len()]);
            let chunks = cuts.iter().zip(ends).map(|(from, to)| bytes.slice(*from..to));
            let mut calls = Calls::default();
            chunks.collect::<Records>().hash(&mut calls);
            calls.0
        };
        let whole = calls(&[0]);
        assert_eq!(whole[1..].concat(), bytes, "behind the length, every byte");
        for first in 0..bytes.len() {
            for second in first..bytes.len() {
                assert_eq!(calls(&[0, first, second]), whole, "cut at {first} and {second}");
            }
        }
    }
}
