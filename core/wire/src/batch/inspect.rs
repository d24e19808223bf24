//! Looking into a produced batch before it may be appended.

use super::record::visit;
#[cfg(feature = "compress")]
use super::scan::{Seen, scan};
use super::{BatchError, BatchView};
use crate::compression::Codec;

/// What a broker needs to know of a batch and only its records say.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Inspected {
    /// How the records are compressed.
    pub codec: Codec,
    /// Number of records; equals that of the header.
    pub record_count: i32,
    /// Lowest timestamp in ms, without the -1 of records that have none; -1 if no record has one.
    pub min_timestamp: i64,
    /// Highest timestamp in ms; -1 if there is no record.
    pub max_timestamp: i64,
    /// Offset of the first record with the highest timestamp, relative to the base offset.
    pub offset_of_max_timestamp: i32,
    /// Whether a record has no key.
    pub has_null_key: bool,
    /// Whether the offset deltas are 0, 1, 2, ...
    pub consecutive_offset_deltas: bool,
    /// Size of all records in bytes, without compression and without the batch header.
    pub decompressed_size: usize,
}

impl Inspected {
    /// Of no records.
    pub(super) fn new(codec: Codec, decompressed_size: usize) -> Self {
        Self {
            codec,
            record_count: 0,
            min_timestamp: -1,
            max_timestamp: -1,
            offset_of_max_timestamp: 0,
            has_null_key: false,
            consecutive_offset_deltas: true,
            decompressed_size,
        }
    }

    /// Takes the next record into account.
    #[inline]
    pub(super) fn add(&mut self, timestamp: i64, offset_delta: i32, has_key: bool) {
        if self.record_count == 0 {
            self.min_timestamp = timestamp;
            self.max_timestamp = timestamp;
            self.offset_of_max_timestamp = offset_delta;
        } else {
            if timestamp != -1 && (self.min_timestamp == -1 || timestamp < self.min_timestamp) {
                self.min_timestamp = timestamp;
            }
            if timestamp > self.max_timestamp {
                self.max_timestamp = timestamp;
                self.offset_of_max_timestamp = offset_delta;
            }
        }
        self.has_null_key |= !has_key;
        self.consecutive_offset_deltas &= offset_delta == self.record_count;
        self.record_count += 1;
    }
}

/// Checks everything about a batch that does not depend on the topic: checksum, codec, every record's
/// lengths, the number of records, and that nothing is left over.
///
/// At most `max_decompressed` bytes of records are unpacked. Without a codec nothing is allocated, and with one no more than
/// 16 MiB and what the codec needs: larger content is looked at as it is unpacked.
///
/// # Errors
/// The first thing that is wrong; the batch must not be appended.
pub fn inspect(batch: &BatchView, max_decompressed: usize) -> Result<Inspected, BatchError> {
    inspect_in(batch, max_decompressed, AT_ONCE)
}

/// The most that is unpacked before it is looked at.
const AT_ONCE: usize = 16 << 20;

fn inspect_in(batch: &BatchView, limit: usize, at_once: usize) -> Result<Inspected, BatchError> {
    batch.verify_crc()?;
    let (header, codec) = (batch.header(), batch.codec()?);
    let mut found = Inspected::new(codec, 0);
    let append_time = batch.is_log_append_time().then_some(header.max_timestamp);
    let timestamp = |delta| append_time.unwrap_or_else(|| header.base_timestamp.wrapping_add(delta));
    let is_large = codec != Codec::None && limit > at_once;
    match batch.decompressed_content(if is_large { at_once } else { limit }) {
        #[cfg(feature = "compress")]
        Err(BatchError::TooLarge { .. }) if is_large => {
            let add = |seen: Seen| {
                found.add(timestamp(seen.timestamp_delta), seen.offset_delta, seen.has_key);
            };
            let size = scan(codec, &batch.content(), limit, header.records_count, add)?;
            found.decompressed_size = size;
        }
        content => {
            let content = content?;
            found.decompressed_size = content.len();
            visit(&content, header.records_count, |record| {
                found.add(timestamp(record.timestamp_delta), record.offset_delta, record.key.is_some());
            })?;
        }
    }
    Ok(found)
}

#[cfg(all(test, feature = "compress"))]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use bytes::Bytes;

    use super::*;
    use crate::batch::{BatchBuilder, HEADER_SIZE};

    /// Records of many sizes, with null keys, empty values and headers.
    fn batch(codec: Codec) -> Bytes {
        let mut builder = BatchBuilder::new(codec);
        for n in 0..200_usize {
            let text = vec![n as u8; n * n * 7 % 1500];
            let key = (n % 3 > 0).then_some(&text[..text.len() / 2]);
            let value = (n % 5 > 0).then_some(&text[..]);
            let headers: Vec<_> = (0..n % 4).map(|n| ("name".into(), (n > 1).then(Bytes::new))).collect();
            builder.append(1_700_000_000_000 + (n as i64 * 7919) % 1000, key, value, &headers);
        }
        builder.build().expect("small")
    }

    fn resealed(content: &[u8], like: &BatchView, count: i32) -> BatchView {
        let packed = crate::compression::compress(like.codec().expect("known"), content).expect("built in");
        let mut header = like.header();
        header.records_count = count;
        let sealed = header.seal(&packed).expect("small");
        BatchView::parse_first(&[&sealed[..], &packed].concat().into()).expect("whole")
    }

    /// Goal: a batch is judged alike whether its records are looked at in one piece or as they are unpacked, whole, damaged, cut
    /// off, or with something behind them. Method: content that is changed at one place, and packed again.
    #[test]
    fn large_batches_are_judged_like_small_ones() {
        for codec in Codec::ALL.into_iter().filter(|codec| *codec != Codec::None) {
            let view = BatchView::parse_first(&batch(codec)).expect("whole");
            let (content, count) = (view.decompressed_content(1 << 30).expect("good"), view.records_count());
            let judge = |view: &BatchView, limit| {
                let in_pieces = inspect_in(view, limit, 0);
                assert_eq!(in_pieces, inspect_in(view, limit, usize::MAX), "{codec:?} {limit}");
                in_pieces
            };
            let found = judge(&view, 1 << 30).expect("good");
            assert_eq!((found.record_count, found.decompressed_size), (count, content.len()));
            assert!(judge(&view, content.len()).is_ok());
            let limit = content.len() - 1;
            assert_eq!(judge(&view, limit), Err(BatchError::TooLarge { limit }));
            for other in [count - 1, count + 1, 0, -1] {
                assert!(judge(&resealed(&content, &view, other), 1 << 30).is_err());
            }
            let mut wrong = 0;
            for place in (0..content.len()).step_by(content.len() / 60) {
                let mut changed = content.to_vec();
                changed[place] ^= 0x81;
                wrong += usize::from(judge(&resealed(&changed, &view, count), 1 << 30).is_err());
                wrong += usize::from(judge(&resealed(&content[..place], &view, count), 1 << 30).is_err());
            }
            assert!(wrong > 60, "{wrong}");
            // A stream that is cut off, or ends in something else.
            let packed = &view.bytes()[HEADER_SIZE..];
            for damaged in [&packed[..packed.len() / 2], &[packed, b"x"].concat()] {
                let sealed = view.header().seal(damaged).expect("small");
                let whole = BatchView::parse_first(&[&sealed[..], damaged].concat().into()).expect("whole");
                let _same = judge(&whole, 1 << 30);
            }
        }
    }
}
