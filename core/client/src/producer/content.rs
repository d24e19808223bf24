//! The bytes of a batch. A record is encoded once, when it is appended, and the batch is compressed once.

use bytes::{Bytes, BytesMut};
use klamm_wire::batch::{BatchBuilder, BatchView, Codec, HEADER_SIZE};

use super::BorrowedRecord;
use super::identity::ProducerIdAndEpoch;

const VALID: &str = "the codec is built in, and the producer has encoded the batch itself";

#[derive(Clone, Debug)]
pub(super) enum Content {
    Open(BatchBuilder),
    /// As it was sent last.
    Sealed(Bytes),
}

impl Content {
    pub(super) fn new(codec: Codec) -> Self {
        Self::Open(BatchBuilder::new(codec))
    }

    pub(super) fn append(&mut self, timestamp_ms: i64, record: &BorrowedRecord<'_>) {
        let Self::Open(builder) = self else { unreachable!("a batch that was sent takes no more records") };
        builder.append(timestamp_ms, record.key, record.value, record.headers);
    }

    /// The batch as it goes over the wire, with this producer and base sequence.
    pub(super) fn seal(&mut self, owner: Option<(ProducerIdAndEpoch, i32)>, is_transactional: bool) -> Bytes {
        let stamp =
            owner.map_or((-1, -1, -1), |(id, sequence)| (id.producer_id, id.producer_epoch, sequence));
        let bytes = match core::mem::replace(self, Self::Sealed(Bytes::new())) {
            Self::Open(builder) => {
                let builder = builder.producer(stamp.0, stamp.1, stamp.2);
                if is_transactional { builder.transactional() } else { builder }.build().expect(VALID)
            }
            Self::Sealed(bytes) => restamp(bytes, stamp),
        };
        *self = Self::Sealed(bytes.clone());
        bytes
    }

    /// The first `count` records, and the others.
    pub(super) fn split(&self, count: usize) -> (Self, Self) {
        let batch = BatchView::parse_first(&self.to_bytes()).expect(VALID);
        let mut halves = [(); 2].map(|()| BatchBuilder::new(batch.codec().expect(VALID)));
        for (index, record) in batch.records_decompressed(i32::MAX as usize).expect(VALID).enumerate() {
            let record = record.expect(VALID);
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            let timestamp_ms = batch.timestamp(record.timestamp_delta);
            halves[usize::from(index >= count)].append(timestamp_ms, key, value, &record.headers);
        }
        halves.map(Self::Open).into()
    }

    fn to_bytes(&self) -> Bytes {
        match self {
            Self::Open(builder) => builder.clone().build().expect(VALID),
            Self::Sealed(bytes) => bytes.clone(),
        }
    }
}

/// A retry has another epoch or sequence if an earlier batch has failed.
fn restamp(bytes: Bytes, stamp: (i64, i16, i32)) -> Bytes {
    let mut header = BatchView::parse_first(&bytes).expect(VALID).header();
    if (header.producer_id, header.producer_epoch, header.base_sequence) == stamp {
        return bytes;
    }
    (header.producer_id, header.producer_epoch, header.base_sequence) = stamp;
    let mut copy = BytesMut::from(&bytes[..]);
    copy[..HEADER_SIZE].copy_from_slice(&header.seal(&bytes[HEADER_SIZE..]).expect(VALID));
    copy.freeze()
}

impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.to_bytes() == other.to_bytes()
    }
}

impl Eq for Content {}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;
    use crate::for_all::for_all;

    /// Goal: a batch that is sent again with another sequence, or in halves, equals one that was built that way.
    #[test]
    fn restamping_and_splitting_equal_building() {
        let record = (0..1_000_000i64, prop::option::of(prop::collection::vec(any::<u8>(), 0..9)));
        for_all((prop::collection::vec(record, 2..6), 0..100i32), |(records, sequence)| {
            let headers = [("h".into(), None)];
            let build = |records: &[(i64, Option<Vec<u8>>)]| {
                let mut content = Content::new(Codec::None);
                for (timestamp_ms, value) in records {
                    let record =
                        BorrowedRecord { value: value.as_deref(), headers: &headers, ..Default::default() };
                    content.append(*timestamp_ms, &record);
                }
                content
            };
            let owner = |producer_epoch, sequence| {
                Some((ProducerIdAndEpoch { producer_id: 7, producer_epoch }, sequence))
            };
            let mut sent = build(&records);
            sent.seal(owner(0, 50), true);
            assert_eq!(sent.seal(owner(1, sequence), true), build(&records).seal(owner(1, sequence), true));
            assert_eq!(sent.split(1), (build(&records[..1]), build(&records[1..])));
        });
    }
}
