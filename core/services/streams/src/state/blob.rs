//! Immutable bytes that need no allocation when they are short.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

const INLINE_BYTES: usize = 30;

/// A serialized key or value. Cloning never allocates.
#[derive(Clone)]
pub struct Blob(Repr);

#[derive(Clone)]
enum Repr {
    Inline(u8, [u8; INLINE_BYTES]),
    Shared(Arc<[u8]>),
}

impl Blob {
    /// The concatenation of `parts`.
    #[inline]
    pub(crate) fn concat(parts: &[&[u8]]) -> Self {
        Self::filled(parts.iter().map(|part| part.len()).sum(), |bytes| {
            let mut at = 0;
            for part in parts {
                bytes[at..at + part.len()].copy_from_slice(part);
                at += part.len();
            }
        })
    }

    /// `len` zeros, as changed by `fill`.
    #[inline]
    pub(super) fn filled(len: usize, fill: impl FnOnce(&mut [u8])) -> Self {
        if len <= INLINE_BYTES {
            let mut bytes = [0; INLINE_BYTES];
            fill(&mut bytes[..len]);
            return Self(Repr::Inline(len as u8, bytes));
        }
        let mut bytes: Arc<[u8]> = std::iter::repeat_n(0, len).collect();
        fill(Arc::get_mut(&mut bytes).expect("a new allocation is not shared"));
        Self(Repr::Shared(bytes))
    }

    /// The size of its allocation, with the overhead of the allocator.
    pub(super) fn heap_bytes(&self) -> usize {
        match &self.0 {
            Repr::Inline(..) => 0,
            Repr::Shared(bytes) => bytes.len() + 32,
        }
    }
}

impl Default for Blob {
    fn default() -> Self {
        Self(Repr::Inline(0, [0; INLINE_BYTES]))
    }
}

impl From<&[u8]> for Blob {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        if bytes.len() > INLINE_BYTES { Self(Repr::Shared(bytes.into())) } else { Self::concat(&[bytes]) }
    }
}

impl Deref for Blob {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Repr::Inline(len, bytes) => &bytes[..usize::from(*len)],
            Repr::Shared(bytes) => bytes,
        }
    }
}

impl AsRef<[u8]> for Blob {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl Borrow<[u8]> for Blob {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl Ord for Blob {
    /// Bytewise. Inline bytes are padded with zeros, so they compare as two integers and a length.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (Repr::Inline(our_len, ours), Repr::Inline(their_len, theirs)) = (&self.0, &other.0) else {
            return (**self).cmp(other);
        };
        let head = |bytes: &[u8; INLINE_BYTES]| bytes.first_chunk().map(|head| u128::from_be_bytes(*head));
        let tail = |bytes: &[u8; INLINE_BYTES]| bytes.last_chunk().map(|tail| u128::from_be_bytes(*tail));
        head(ours).cmp(&head(theirs)).then_with(|| (tail(ours), our_len).cmp(&(tail(theirs), their_len)))
    }
}

impl PartialOrd for Blob {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Blob {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Blob {}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b\"{}\"", self.escape_ascii())
    }
}
