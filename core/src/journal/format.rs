//! The bytes of a journal file: groups, each written by one commit. Numbers are big-endian.
//!
//! ```text
//! group: magic "KLJ1" | CRC32C u32 | salt u64 | broker epoch i64 | entry bytes u32 | group bytes u32 | entries | zeros
//! entry: name length u16 | name, as "orders-0/00000000000000000000.log" | position u64 | data length u32 | data
//! ```
//!
//! The CRC covers everything from the salt to the end of the entries. Files are overwritten, so the groups that count are those
//! from the start of the file that have the salt of the first one. The salt is random, which keeps a client from forging a group
//! inside a record that an earlier pass has left there.

use alloc::vec;
use alloc::vec::Vec;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use klamm_wire::Str;

/// The names of the two files in a log directory. They are written in turn, and removed by a clean shutdown.
pub const FILES: [&str; 2] = ["klamm.journal.0", "klamm.journal.1"];

const MAGIC: &[u8; 4] = b"KLJ1";
const HEADER_BYTES: usize = 32;
/// Where the part that the CRC covers begins.
const CHECKED_FROM: usize = 8;

static ZEROS: [u8; 32 << 10] = [0; 32 << 10];

/// So many zeros, without allocating them.
pub(super) fn zeros(count: u64) -> impl Iterator<Item = Bytes> {
    let count = usize::try_from(count).expect("at most one growth step");
    (0..count)
        .step_by(ZEROS.len())
        .map(move |done| Bytes::from_static(&ZEROS[..ZEROS.len().min(count - done)]))
}

/// A group that is being built. Data is referenced, not copied.
#[derive(Debug)]
pub(super) struct GroupWriter {
    /// The first one is a placeholder for the header.
    chunks: Vec<Bytes>,
    entry_bytes: u64,
}

impl GroupWriter {
    pub(super) fn new() -> Self {
        Self { chunks: vec![Bytes::new()], entry_bytes: 0 }
    }

    /// The size of the group, before padding, if it had one more entry.
    pub(super) fn size_with(&self, name: &str, data_bytes: u64) -> u64 {
        self.entry_bytes + (HEADER_BYTES + 2 + name.len() + 8 + 4) as u64 + data_bytes
    }

    pub(super) fn add(&mut self, name: &str, position: u64, data: impl Iterator<Item = Bytes>) {
        let at = self.chunks.len();
        self.chunks.push(Bytes::new());
        self.chunks.extend(data);
        let length: usize = self.chunks[at..].iter().map(Bytes::len).sum();
        let mut head = BytesMut::with_capacity(2 + name.len() + 8 + 4);
        head.put_u16(u16::try_from(name.len()).expect("a segment's path has two components"));
        head.put_slice(name.as_bytes());
        head.put_u64(position);
        head.put_u32(u32::try_from(length).expect("a copy is bounded"));
        self.entry_bytes += (head.len() + length) as u64;
        self.chunks[at] = head.freeze();
    }

    /// The group's bytes, padded to whole blocks, and their number.
    pub(super) fn finish(mut self, salt: u64, broker_epoch: i64, block_bytes: u64) -> (Vec<Bytes>, u64) {
        let unpadded = HEADER_BYTES as u64 + self.entry_bytes;
        let size = unpadded.next_multiple_of(block_bytes);
        let mut header = BytesMut::with_capacity(HEADER_BYTES);
        header.put_slice(MAGIC);
        header.put_u32(0);
        header.put_u64(salt);
        header.put_i64(broker_epoch);
        header.put_u32(u32::try_from(self.entry_bytes).expect("a group fits into a file"));
        header.put_u32(u32::try_from(size).expect("a group fits into a file"));
        let crc = crc32c::crc32c(&header[CHECKED_FROM..]);
        let crc = self.chunks.iter().fold(crc, |crc, chunk| crc32c::crc32c_append(crc, chunk));
        header[MAGIC.len()..CHECKED_FROM].copy_from_slice(&crc.to_be_bytes());
        self.chunks[0] = header.freeze();
        self.chunks.extend(zeros(size - unpadded));
        (self.chunks, size)
    }
}

/// Bytes of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) broker_epoch: i64,
    /// Relative to the log directory.
    pub(super) name: Str,
    pub(super) position: u64,
    pub(super) data: Bytes,
}

/// The entries of a file, up to the first group that is incomplete, corrupt or from an earlier pass.
pub(super) fn parse(mut file: Bytes) -> Vec<Entry> {
    let (mut entries, mut first_salt) = (Vec::new(), None);
    while let Some((salt, group)) = take_group(&mut file) {
        if *first_salt.get_or_insert(salt) != salt {
            break;
        }
        entries.extend(group);
    }
    entries
}

fn take_group(file: &mut Bytes) -> Option<(u64, Vec<Entry>)> {
    let mut header = file.get(..HEADER_BYTES)?.strip_prefix(MAGIC)?;
    let (crc, salt, broker_epoch) = (header.get_u32(), header.get_u64(), header.get_i64());
    let end = HEADER_BYTES.checked_add(header.get_u32() as usize)?;
    let size = header.get_u32() as usize;
    if size < end || crc32c::crc32c(file.get(CHECKED_FROM..end)?) != crc {
        return None;
    }
    let (mut body, mut entries) = (file.slice(HEADER_BYTES..end), Vec::new());
    while !body.is_empty() {
        entries.push(take_entry(&mut body, broker_epoch)?);
    }
    file.advance(size.min(file.len()));
    Some((salt, entries))
}

fn take_entry(body: &mut Bytes, broker_epoch: i64) -> Option<Entry> {
    let take = |body: &mut Bytes, count: usize| (count <= body.len()).then(|| body.split_to(count));
    let name_bytes = body.try_get_u16().ok()?;
    let name = take(body, name_bytes.into())?;
    let (position, length) = (body.try_get_u64().ok()?, body.try_get_u32().ok()?);
    let data = take(body, length as usize)?;
    // Segments are smaller than 4 GiB.
    u32::try_from(position).ok()?;
    Some(Entry { broker_epoch, name: core::str::from_utf8(&name).ok()?.into(), position, data })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::testing::for_all;

    fn groups() -> impl Strategy<Value = Vec<Vec<Entry>>> {
        let entry = ("[a-z]{1,9}-[0-9]/0.log", any::<u32>(), vec(any::<u8>(), 1..700)).prop_map(
            |(name, position, data)| Entry {
                broker_epoch: 7,
                name: name.as_str().into(),
                position: position.into(),
                data: data.into(),
            },
        );
        vec(vec(entry, 1..4), 1..5)
    }

    fn encode(groups: &[Vec<Entry>], salt: u64) -> Vec<u8> {
        let encode = |group: &Vec<Entry>| {
            let mut writer = GroupWriter::new();
            let mut predicted = 0;
            for Entry { name, position, data, .. } in group {
                predicted = writer.size_with(name, data.len() as u64);
                writer.add(name, *position, [data.slice(..1), data.slice(1..)].into_iter());
            }
            let (chunks, size) = writer.finish(salt, 7, 512);
            assert_eq!((size, size), (chunks.concat().len() as u64, predicted.next_multiple_of(512)));
            chunks.concat()
        };
        groups.iter().flat_map(encode).collect()
    }

    #[test]
    fn groups_of_an_earlier_pass_are_ignored() {
        for_all((groups(), groups()), |(new, old)| {
            let file = [encode(&new, 2), encode(&old, 1)].concat();
            assert_eq!(parse(file.into()), new.concat());
        });
    }

    #[test]
    fn damage_leaves_whole_groups_from_the_start() {
        for_all((groups(), any::<prop::sample::Index>(), any::<bool>()), |(groups, at, cuts)| {
            let mut file = encode(&groups, 1);
            let at = at.index(file.len());
            if cuts {
                file.truncate(at)
            } else {
                file[at] ^= 0x10
            }
            let intact =
                (0..=groups.len()).filter(|count| encode(&groups[..*count], 1).len() <= at).count() - 1;
            let parsed = parse(file.into());
            assert!((intact..=groups.len()).any(|count| parsed == groups[..count].concat()));
        });
    }

    #[test]
    fn the_format_is_stable() {
        let entry =
            Entry { broker_epoch: 7, name: "t-0/0.log".into(), position: 5, data: Bytes::from_static(b"ab") };
        let file = encode(&[alloc::vec![entry]], 9);
        let expected = b"\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x07\0\0\0\x19\0\0\x02\0\0\x09t-0/0.log\0\0\0\0\0\0\0\x05\0\0\0\x02ab";
        assert_eq!((&file[..4], &file[8..57]), (&b"KLJ1"[..], &expected[..]));
        assert_eq!(file[4..8], crc32c::crc32c(expected).to_be_bytes());
    }
}
