//! Encodings of local keys, whose bytewise order is the order of their parts.

use super::{Blob, Result, corrupt};

/// A key is written in groups of eight bytes, each followed by the number of bytes used, or by `MORE`.
const GROUP: usize = 8;
const MORE: u8 = 9;

pub(super) fn encode_time(time: i64) -> [u8; 8] {
    (time ^ i64::MIN).to_be_bytes()
}

/// The time at the start of `bytes`, and the rest.
pub(super) fn split_time(bytes: &[u8]) -> Result<(i64, &[u8])> {
    let (time, rest) = bytes.split_first_chunk().ok_or_else(|| corrupt("a key lacks its timestamp"))?;
    Ok((i64::from_be_bytes(*time) ^ i64::MIN, rest))
}

fn encoded_len(key: &[u8]) -> usize {
    key.len().div_ceil(GROUP).max(1) * (GROUP + 1)
}

/// `key` and then `times`. All results for one key are adjacent, also if it is a prefix of another key.
#[inline]
pub(super) fn compose(key: &[u8], times: &[i64]) -> Blob {
    let len = encoded_len(key);
    Blob::filled(len + 8 * times.len(), |bytes| {
        for (group, chunk) in bytes.chunks_mut(GROUP + 1).zip(key.chunks(GROUP)) {
            group[..chunk.len()].copy_from_slice(chunk);
            group[GROUP] = MORE;
        }
        bytes[len - 1] = (key.len() - (len / (GROUP + 1) - 1) * GROUP) as u8;
        for (to, time) in bytes[len..].chunks_exact_mut(8).zip(times) {
            to.copy_from_slice(&encode_time(*time));
        }
    })
}

/// The key of a result of [`compose`], and its encoded times.
pub(super) fn decompose(bytes: &[u8]) -> Result<(Blob, &[u8])> {
    let mut groups = bytes.chunks_exact(GROUP + 1).map(|group| group[GROUP]).enumerate();
    let Some((full, used @ 0..MORE)) = groups.find(|(_, marker)| *marker != MORE) else {
        return Err(corrupt("a key is malformed"));
    };
    let key = Blob::filled(full * GROUP + usize::from(used), |key| {
        for (chunk, group) in key.chunks_mut(GROUP).zip(bytes.chunks(GROUP + 1)) {
            chunk.copy_from_slice(&group[..chunk.len()]);
        }
    });
    Ok((key, &bytes[(full + 1) * (GROUP + 1)..]))
}

/// The smallest key above `key`.
pub(super) fn successor(key: &[u8]) -> Blob {
    Blob::concat(&[key, &[0]])
}
