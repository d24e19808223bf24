//! Producer snapshots and the index of aborted transactions, beside a replay of the log.
//!
//! Retention and compaction remove batches that these files still describe, so the files may know more than the log, but never less.

use bytes::Buf;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;
use klamm_wire::batch::{BatchView, ControlRecordType};

use super::{Files, Segment};

const SNAPSHOT_HEADER_BYTES: usize = 10;
const SNAPSHOT_ENTRY_BYTES: usize = 46;
const ABORTED_ENTRY_BYTES: usize = 34;

/// What the batches so far show of a producer.
#[derive(Default)]
struct Producer<'a> {
    last_batch: Option<&'a BatchView>,
    last_marker: Option<Offset>,
    /// The first offset of its open transaction.
    open_from: Option<Offset>,
}

pub(super) fn compare(files: &Files) -> Result<(), String> {
    let mut producers: SortedMap<i64, Producer<'_>> = SortedMap::new();
    for (segment, next) in files.closed().iter().zip(files.segments.iter().skip(1)) {
        let batches = segment.batches.iter().filter(|batch| batch.base_offset() >= files.start);
        for batch in batches.filter(|batch| batch.producer_id() >= 0) {
            let producer = producers.entry(batch.producer_id()).or_default();
            if batch.is_control() {
                compare_marker(segment, batch, producer)?;
                (producer.open_from, producer.last_marker) = (None, Some(batch.base_offset()));
            } else {
                producer.last_batch = Some(batch);
                if batch.is_transactional() && batch.records_count() > 0 {
                    producer.open_from.get_or_insert(batch.base_offset());
                }
            }
        }

        compare_snapshot(&next.snapshot, &producers)
            .map_err(|sentence| format!("the producer snapshot at offset {} {sentence}", next.base))?;
    }
    Ok(())
}

fn compare_marker(segment: &Segment, marker: &BatchView, producer: &Producer<'_>) -> Result<(), String> {
    let (id, offset) = (marker.producer_id(), marker.base_offset());
    // Compaction can leave a marker's batch without its record.
    let Some(key) = marker.records().next().and_then(|record| record.ok()?.key) else { return Ok(()) };
    let commits = matches!(ControlRecordType::of_key(&key), Ok(Some(ControlRecordType::Commit)));

    let listed_from = segment.aborted_index.chunks_exact(ABORTED_ENTRY_BYTES).find_map(|mut entry| {
        let (_version, listed_id, first, last) =
            (entry.get_i16(), entry.get_i64(), entry.get_i64(), entry.get_i64());
        ((listed_id, last) == (id, offset)).then_some(first)
    });
    let is_right = if commits { listed_from.is_none() } else { producer.may_have_begun_at(listed_from) };
    if is_right {
        return Ok(());
    }
    Err(format!(
        "the transaction index differs from the log in the transaction of producer {id} that ends at offset {offset}"
    ))
}

fn compare_snapshot(snapshot: &[u8], producers: &SortedMap<i64, Producer<'_>>) -> Result<(), String> {
    let Some(entries) = snapshot.get(SNAPSHOT_HEADER_BYTES..) else { return Ok(()) };
    for (id, producer) in producers.iter() {
        // The last entry of a producer has its latest batch.
        let Some(entry) =
            entries.chunks_exact(SNAPSHOT_ENTRY_BYTES).rfind(|entry| entry.starts_with(&id.to_be_bytes()))
        else {
            // A producer expires only between transactions.
            if producer.open_from.is_some() {
                return Err(format!("lacks producer {id}, which has an open transaction"));
            }
            continue;
        };

        let mut fields = &entry[8..];
        let (epoch, sequence, last_offset) = (fields.get_i16(), fields.get_i32(), fields.get_i64());
        let open_from = Some((&entry[SNAPSHOT_ENTRY_BYTES - 8..]).get_i64()).filter(|offset| *offset >= 0);
        if !producer.may_have_begun_at(open_from) {
            return Err(format!("differs from the log in the open transaction of producer {id}"));
        }

        let Some(batch) = producer.last_batch.filter(|batch| batch.base_sequence() >= 0) else { continue };
        let last_sequence = batch.base_sequence().wrapping_add(batch.last_offset_delta()) & i32::MAX;
        let logged = (batch.producer_epoch(), last_sequence, batch.last_offset());
        if (0..=batch.last_offset()).contains(&last_offset) && (epoch, sequence, last_offset) != logged {
            return Err(format!(
                "differs from the latest batch of producer {id}, which ends at offset {}",
                batch.last_offset()
            ));
        }
    }
    Ok(())
}

impl Producer<'_> {
    /// Whether the log agrees with this first offset of the producer's current transaction, or with its having none.
    fn may_have_begun_at(&self, first: Option<Offset>) -> bool {
        match first {
            Some(first) => {
                self.last_marker < Some(first) && self.open_from.is_none_or(|logged| first <= logged)
            }
            None => self.open_from.is_none(),
        }
    }
}
