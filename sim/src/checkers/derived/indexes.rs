//! The offset index and the time index of a segment. Both are sparse, so each entry must be right, but none is required.

use bytes::Buf;

use super::Segment;

const OFFSET_ENTRY_BYTES: usize = 8;
const TIME_ENTRY_BYTES: usize = 12;

/// An index can end in zeros.
fn entries(file: &[u8], size: usize) -> impl Iterator<Item = &[u8]> {
    file.chunks_exact(size).take_while(|entry| entry.iter().any(|byte| *byte != 0))
}

pub(super) fn compare(segment: &Segment) -> Result<(), String> {
    // For each batch: its last offset, its position, and the highest timestamp up to it.
    let (mut batches, mut end, mut highest) = (Vec::new(), 0, i64::MIN);
    for batch in &segment.batches {
        // A batch that compaction has emptied keeps the timestamp of its former records.
        if batch.records_count() > 0 {
            highest = highest.max(batch.max_timestamp());
        }
        batches.push((batch.last_offset(), end, highest));
        end += batch.len();
    }
    let ending_at =
        |offset| batches.binary_search_by_key(&offset, |batch| batch.0).ok().map(|index| batches[index]);

    for mut entry in entries(&segment.offset_index, OFFSET_ENTRY_BYTES) {
        let (offset, position) = (segment.base + i64::from(entry.get_u32()), entry.get_u32() as usize);
        if ending_at(offset).is_none_or(|(_, actual, _)| actual != position) {
            return Err(format!(
                "the offset index has offset {offset} at position {position}, where the log does not"
            ));
        }
    }

    for mut entry in entries(&segment.time_index, TIME_ENTRY_BYTES) {
        let (timestamp, offset) = (entry.get_i64(), segment.base + i64::from(entry.get_u32()));
        if ending_at(offset).is_none_or(|(.., actual)| actual != timestamp) {
            return Err(format!(
                "the time index has {timestamp} as the highest timestamp up to offset {offset}, and the log does not"
            ));
        }
    }
    Ok(())
}
