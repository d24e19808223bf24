//! The offsets file of a standalone worker: its calls, and its format.
//!
//! The file is Java's serialization of one `HashMap<byte[], byte[]>`. Nothing else of that protocol is read.

use std::collections::BTreeMap;

use bytes::{Buf as _, BufMut as _, Bytes};
use klamm_wire::Str;

use crate::error::Error;

/// Serialized source partitions with their offsets.
pub type Entries = BTreeMap<Bytes, Bytes>;

/// Serialized source partitions with their new offsets. `None` removes one.
pub type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// A call on the file at a path. Calls on one file do not overlap.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OffsetFileCall {
    /// Replies with the [`Entries`], of which a missing file has none.
    Read(Str),
    /// Applies changes atomically and durably, and replies with `()`.
    Write(Str, Changes),
}

/// The stream header, and the description of `HashMap` with its fields `loadFactor` and `threshold`.
const MAP: &[u8] = b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16\x60\xd1\x03\x00\x02\
    F\x00\x0aloadFactorI\x00\x09thresholdxp";
/// A block of 8 bytes: the number of buckets and of entries.
const COUNTS: &[u8] = b"w\x08";
/// An array with the description of `byte[]`.
const FIRST_ARRAY: &[u8] = b"ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp";
/// An array with a reference to that description.
const LATER_ARRAY: &[u8] = b"uq\x00\x7e\x00\x02";
const NULL: &[u8] = b"p";
const REFERENCE: &[u8] = b"q";
const END: &[u8] = b"x";
const FIRST_ARRAY_HANDLE: u32 = 0x7e_0003;

/// The contents of a file with these entries.
pub fn encode(entries: &Entries) -> Vec<u8> {
    let buckets = (entries.len() * 2).next_power_of_two().max(16) as u32;
    let mut file = MAP.to_vec();
    file.put_f32(0.75);
    file.put_u32(buckets / 4 * 3);
    file.put_slice(COUNTS);
    file.put_u32(buckets);
    file.put_u32(entries.len() as u32);
    for (index, array) in entries.iter().flat_map(|(key, value)| [key, value]).enumerate() {
        file.put_slice(if index == 0 { FIRST_ARRAY } else { LATER_ARRAY });
        file.put_u32(array.len() as u32);
        file.put_slice(array);
    }
    file.put_slice(END);
    file
}

/// The entries of a file. An empty file has none.
///
/// # Errors
/// The file is truncated, or has another format.
pub fn decode(file: Bytes) -> Result<Entries, Error> {
    if file.is_empty() {
        return Ok(Entries::new());
    }
    let entries = Reader { rest: file, arrays: Vec::new() }.map();
    entries.ok_or_else(|| Error::new("it is truncated, or is not an offsets file of Kafka Connect"))
}

struct Reader {
    rest: Bytes,
    /// For references.
    arrays: Vec<Bytes>,
}

impl Reader {
    fn map(mut self) -> Option<Entries> {
        self.expect(MAP)?;
        self.rest.try_get_u64().ok()?;
        self.expect(COUNTS)?;
        let (_buckets, count) = (self.number()?, self.number()?);
        let mut entries = Entries::new();
        for _ in 0..count {
            entries.extend(self.array()?.zip(self.array()?));
        }
        self.expect(END).map(|()| entries)
    }

    /// An array, or null.
    fn array(&mut self) -> Option<Option<Bytes>> {
        if self.expect(NULL).is_some() {
            return Some(None);
        }
        if self.expect(REFERENCE).is_some() {
            let index = self.number()?.checked_sub(FIRST_ARRAY_HANDLE)?;
            return self.arrays.get(index as usize).cloned().map(Some);
        }
        self.expect(if self.arrays.is_empty() { FIRST_ARRAY } else { LATER_ARRAY })?;
        let length = self.number()? as usize;
        let array = (length <= self.rest.len()).then(|| self.rest.split_to(length))?;
        self.arrays.push(array.clone());
        Some(Some(array))
    }

    fn number(&mut self) -> Option<u32> {
        self.rest.try_get_u32().ok()
    }

    fn expect(&mut self, bytes: &[u8]) -> Option<()> {
        self.rest.starts_with(bytes).then(|| self.rest.advance(bytes.len()))
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// Written by `ObjectOutputStream`: `a` and `b` share the array `1`, and `c` is null.
    const FROM_JAVA: &str = "\
        rO0ABXNyABFqYXZhLnV0aWwuSGFzaE1hcAUH2sHDFmDRAwACRgAKbG9hZEZhY3RvckkACXRocmVzaG9sZHhwP0AAAAAAAAx3CAAA\
        ABAAAAADdXIAAltCrPMX+AYIVOACAAB4cAAAAAFhdXEAfgACAAAAATF1cQB+AAIAAAABY3B1cQB+AAIAAAABYnEAfgAEeA==";

    #[test]
    fn reads_a_file_of_java() {
        let file = base64::engine::general_purpose::STANDARD.decode(FROM_JAVA).unwrap();
        let expected = Entries::from([("a".into(), "1".into()), ("b".into(), "1".into())]);
        assert_eq!(decode(file.into()), Ok(expected));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 32, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
        })]

        #[test]
        fn reads_what_it_wrote_and_refuses_every_truncation(
            pairs in btree_map(vec(any::<u8>(), 0..9), vec(any::<u8>(), 0..9), 0..20)
        ) {
            let entries: Entries = pairs.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
            let file = Bytes::from(encode(&entries));
            prop_assert_eq!(decode(file.clone()), Ok(entries));
            prop_assert!((1..file.len()).all(|length| decode(file.slice(..length)).is_err()));
        }
    }
}
