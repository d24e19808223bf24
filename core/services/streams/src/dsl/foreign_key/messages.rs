//! The records of a foreign-key join, in Java's formats.

use bytes::Buf;

use crate::record::Data;
use crate::serdes::{Codec, Serde, SerdeContext, SerdeError};
use crate::state::Blob;

/// The 128-bit Murmur3 of a serialized left row.
pub(super) type Hash = [u8; 16];

const HASH_SEED: u32 = 104_729;
/// Set in the version byte if no hash follows.
const NO_HASH: u8 = 0x80;
const SUBSCRIPTION_VERSION: u8 = 1;
const RESPONSE_VERSION: u8 = 0;

pub(super) fn hash(mut bytes: &[u8]) -> Hash {
    let hash = murmur3::murmur3_x64_128(&mut bytes, HASH_SEED).expect("reading a slice does not fail");
    // Java writes the low half first.
    hash.rotate_left(64).to_be_bytes()
}

/// What the right side does with a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Instruction {
    Delete = 0,
    DeleteAndRespond = 1,
    AlwaysRespond = 2,
    RespondIfFound = 3,
}

/// A left row's interest in the right row with the record's key. Kafka: `SubscriptionWrapper`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Subscription {
    /// `None` if the left row is deleted.
    pub(super) hash: Option<Hash>,
    pub(super) instruction: Instruction,
    pub(super) primary_key: Blob,
    /// The partition of the left row. Version 0 does not have it.
    pub(super) partition: Option<i32>,
}

impl Subscription {
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        let version = if self.partition.is_some() { SUBSCRIPTION_VERSION } else { 0 };
        out.extend([flagged(version, self.hash), self.instruction as u8]);
        out.extend(self.hash.iter().flatten());
        out.extend_from_slice(&self.primary_key);
        out.extend(self.partition.into_iter().flat_map(i32::to_be_bytes));
    }

    pub(super) fn read(bytes: &[u8]) -> Result<Self, SerdeError> {
        Self::parse(bytes)
            .ok_or_else(|| SerdeError::invalid("it is not a subscription of a foreign-key join"))
    }

    fn parse(mut bytes: &[u8]) -> Option<Self> {
        use Instruction::{AlwaysRespond, Delete, DeleteAndRespond, RespondIfFound};
        let (first, instruction) = (bytes.try_get_u8().ok()?, bytes.try_get_u8().ok()?);
        let instruction =
            *[Delete, DeleteAndRespond, AlwaysRespond, RespondIfFound].get(usize::from(instruction))?;
        let (hash, rest) = split_hash(first, bytes)?;
        let (key, partition) = match first & !NO_HASH {
            0 => (rest, None),
            SUBSCRIPTION_VERSION => {
                rest.split_last_chunk().map(|(key, last)| (key, Some(i32::from_be_bytes(*last))))?
            }
            _ => return None,
        };
        Some(Self { hash, instruction, primary_key: key.into(), partition })
    }
}

pub(super) struct SubscriptionCodec;

impl Codec<Subscription> for SubscriptionCodec {
    fn serialize(
        &self,
        _: &SerdeContext<'_>,
        value: &Subscription,
        out: &mut Vec<u8>,
    ) -> Result<(), SerdeError> {
        value.write(out);
        Ok(())
    }

    fn deserialize(&self, _: &SerdeContext<'_>, bytes: &[u8]) -> Result<Subscription, SerdeError> {
        Subscription::read(bytes)
    }
}

/// The right row for the left row with the record's key. Kafka: `SubscriptionResponseWrapper`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Response<V> {
    pub(super) hash: Option<Hash>,
    pub(super) row: Option<V>,
    /// Where to send it. It is not serialized.
    pub(super) partition: Option<i32>,
}

/// As in Java, a row whose serialized form is empty is read as no row.
pub(super) struct ResponseCodec<V>(pub(super) Serde<V>);

impl<V: Data> Codec<Response<V>> for ResponseCodec<V> {
    fn serialize(
        &self,
        cx: &SerdeContext<'_>,
        value: &Response<V>,
        out: &mut Vec<u8>,
    ) -> Result<(), SerdeError> {
        out.push(flagged(RESPONSE_VERSION, value.hash));
        out.extend(value.hash.iter().flatten());
        value.row.as_ref().map_or(Ok(()), |row| self.0.serialize(cx, row, out))
    }

    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<Response<V>, SerdeError> {
        let parts = bytes.split_first().filter(|(first, _)| *first & !NO_HASH == RESPONSE_VERSION);
        let parts = parts.and_then(|(first, rest)| split_hash(*first, rest));
        let (hash, row) =
            parts.ok_or_else(|| SerdeError::invalid("it is not a response of a foreign-key join"))?;
        let row = (!row.is_empty()).then(|| self.0.deserialize(cx, row)).transpose()?;
        Ok(Response { hash, row, partition: None })
    }
}

fn flagged(version: u8, hash: Option<Hash>) -> u8 {
    if hash.is_some() { version } else { version | NO_HASH }
}

fn split_hash(first: u8, bytes: &[u8]) -> Option<(Option<Hash>, &[u8])> {
    if first & NO_HASH != 0 {
        return Some((None, bytes));
    }
    bytes.split_first_chunk().map(|(hash, rest)| (Some(*hash), rest))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bytes_are_rejected_or_written_back_unchanged(
            first in prop::sample::select(vec![0, 1, 2, 0x80, 0x81]),
            instruction in 0..5u8,
            rest in prop::collection::vec(any::<u8>(), 0..30),
        ) {
            let (bytes, mut written) = ([&[first, instruction], &rest[..]].concat(), Vec::new());
            if let Ok(subscription) = Subscription::read(&bytes) {
                subscription.write(&mut written);
                prop_assert_eq!(&written, &bytes);
            }
            let (serde, cx) = (Serde::new(ResponseCodec(Serde::byte_vec())), SerdeContext::value("t", &()));
            if let Ok(response) = serde.deserialize(&cx, &bytes) {
                prop_assert_eq!(serde.to_bytes(&cx, &response).unwrap(), bytes);
            }
        }
    }
}
