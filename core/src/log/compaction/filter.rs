//! What compaction does to batches: pure, chunk by chunk, in the order of the log.
//!
//! | of | goes |
//! |---|---|
//! | a record with a later one of its key | at once |
//! | a record without a key | at once |
//! | a record of an aborted transaction | at once |
//! | a tombstone that is the newest of its key | when its delete horizon is over |
//! | a marker whose transaction has no batch left | when its delete horizon is over |
//! | a batch without records | unless it is needed, see [`Rules::is_needed`] |
//!
//! A delete horizon is `delete.retention.ms` after the pass that could have dropped the record first. It stands in the
//! batch (KIP-534): whoever reads from an older place has so long to meet the tombstone or marker.
//!
//! Source: Kafka's `Cleaner`, `CleanedTransactionMetadata`.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{
    BatchError, BatchHeader, BatchView, Batches, Retained, emptied, retain, retain_records,
};

use super::keys::Keys;
use crate::log::batch::next_offset;
use crate::log::transactions::{AbortedTransaction, Marker};
use crate::sorted::{SortedMap, SortedSet};
use crate::types::{LeaderEpoch, Offset};

/// Aborted transactions by producer and marker, each with its first offset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Aborted(SortedMap<(i64, Offset), Offset>);

impl Aborted {
    pub(super) fn new<'a>(entries: impl Iterator<Item = &'a AbortedTransaction>) -> Self {
        Self(entries.map(|entry| ((entry.producer_id, entry.last_offset), entry.first_offset)).collect())
    }

    /// Whether a batch of records belongs to a transaction that was aborted.
    fn covers(&self, batch: &BatchHeader) -> bool {
        let (id, offset) = (batch.producer_id, batch.base_offset);
        let ending = self.0.range((id, offset)..=(id, Offset::MAX)).next();
        batch.attributes.is_transactional() && ending.is_some_and(|(_, first)| *first <= offset)
    }
}

/// What a producer must still be known by after the pass: recovery may have to read it from what is left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct KnownProducer {
    pub(super) epoch: i16,
    /// Last offsets of its newest batches; empty if it is known by a marker alone.
    pub(super) last_offsets: Vec<Offset>,
}

/// Looks for the newest offset of each key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Search {
    pub(super) keys: Keys,
    /// Bytes the keys may take; one batch is always looked into.
    pub(super) limit: u64,
    pub(super) aborted: Arc<Aborted>,
    /// Everything below was looked into.
    pub(super) upto: Offset,
}

impl Search {
    /// Looks into whole batches; whether there is room for more.
    ///
    /// # Errors
    /// A batch is damaged.
    pub(super) fn read(&mut self, batches: &Bytes) -> Result<bool, BatchError> {
        let mut has_room = true;
        for batch in Batches::new(batches.clone()) {
            let batch = batch?;
            let header = batch.header();
            if header.last_offset() < self.upto {
                continue;
            }
            if !self.keys.has_room(header.last_offset(), self.limit) {
                has_room = false;
                break;
            }
            self.upto = next_offset(&header);
            if header.attributes.is_control() || self.aborted.covers(&header) {
                continue;
            }
            batch.verify_crc()?;
            for (index, record) in (0..).zip(batch.records_decompressed(usize::MAX)?.without_headers()) {
                let record = record?;
                let offset = header.base_offset + Offset::from(record.offset_delta);
                if let Some(key) = record.key {
                    self.keys.note(&key, offset).ok_or(BatchError::Record { index })?;
                }
            }
        }
        self.keys.sort_in(self.limit);
        Ok(has_room)
    }
}

/// What goes and what stays, the same for a whole pass.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Rules {
    pub(super) keys: Keys,
    /// Below it, the newest offset of each key is known. What lies behind stays as it is.
    pub(super) upto: Offset,
    pub(super) now_ms: i64,
    pub(super) delete_retention_ms: i64,
    /// Tombstones and markers from here on stay, however old: a replica has not got them yet.
    pub(super) droppable_end: Offset,
    pub(super) aborted: Arc<Aborted>,
    pub(super) producers: SortedMap<i64, KnownProducer>,
}

/// What has to be remembered from batch to batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Memory {
    /// Producers with a batch that is left of a transaction whose marker has not come yet.
    pub(super) open: SortedSet<i64>,
    /// Of the last batch.
    pub(super) epoch: LeaderEpoch,
    /// Behind the last tombstone or marker that was dropped; 0 for none.
    pub(super) dropped_end: Offset,
    /// The next delete horizon among what is left.
    pub(super) next_horizon_ms: Option<i64>,
    /// Whether anything is not what it was.
    pub(super) changed: bool,
}

impl Default for Memory {
    fn default() -> Self {
        let (open, epoch) = (SortedSet::new(), -1);
        Self { open, epoch, dropped_end: 0, next_horizon_ms: None, changed: false }
    }
}

impl Rules {
    /// What is left of whole batches. `end` is where the segment ends that they are written into.
    ///
    /// # Errors
    /// A batch is damaged.
    pub(super) fn apply(
        &self,
        memory: &mut Memory,
        batches: &Bytes,
        end: Offset,
    ) -> Result<Vec<Bytes>, BatchError> {
        let mut kept: Vec<Bytes> = Vec::new();
        // What stays as it is, and adjoins, is written in one piece.
        let (mut from, mut at) = (0, 0);
        for batch in Batches::new(batches.clone()) {
            let batch = batch?;
            let size = batch.len();
            match self.judge(memory, &batch, end)? {
                Retained::Unchanged => {}
                changed => {
                    kept.extend((from < at).then(|| batches.slice(from..at)));
                    if let Retained::Rewritten(bytes) = changed {
                        kept.push(bytes);
                    }
                    from = at + size;
                    memory.changed = true;
                }
            }
            at += size;
        }
        kept.extend((from < at).then(|| batches.slice(from..at)));
        Ok(kept)
    }

    fn judge(&self, memory: &mut Memory, batch: &BatchView, end: Offset) -> Result<Retained, BatchError> {
        batch.verify_crc()?;
        let header = batch.header();
        let begins_epoch = header.partition_leader_epoch > memory.epoch;
        memory.epoch = memory.epoch.max(header.partition_leader_epoch);
        let is_needed = begins_epoch || self.is_needed(&header, end);
        let left = if header.attributes.is_control() {
            self.judge_marker(memory, batch, &header, is_needed)?
        } else if header.base_offset >= self.upto {
            Retained::Unchanged
        } else {
            match self.judge_records(memory, batch, &header)? {
                Retained::Nothing if !is_needed => Retained::Nothing,
                Retained::Nothing if header.records_count == 0 => Retained::Unchanged,
                Retained::Nothing => Retained::Rewritten(emptied(batch)),
                left => left,
            }
        };
        if header.attributes.is_transactional()
            && !header.attributes.is_control()
            && left != Retained::Nothing
        {
            memory.open.insert(header.producer_id);
        }
        let horizon = match &left {
            Retained::Nothing => None,
            Retained::Unchanged => horizon_of(&header),
            Retained::Rewritten(bytes) => horizon_of(&BatchHeader::read(bytes)?),
        };
        if let Some(horizon) = horizon.filter(|horizon| *horizon > self.now_ms) {
            let next = memory.next_horizon_ms.unwrap_or(horizon);
            memory.next_horizon_ms = Some(next.min(horizon));
        }
        Ok(left)
    }

    /// Whether a batch is needed though all its records may go: the last of a segment, which says where the next one
    /// begins; and by which a producer is known. (So is the first of a leader epoch, which says where that began.)
    fn is_needed(&self, header: &BatchHeader, end: Offset) -> bool {
        let known = self.producers.get(&header.producer_id);
        let names_producer = known.is_some_and(|known| match known.last_offsets.is_empty() {
            true => header.attributes.is_control() && header.producer_epoch == known.epoch,
            false => known.last_offsets.contains(&header.last_offset()),
        });
        next_offset(header) >= end || names_producer
    }

    /// A marker stays until nothing is left of its transaction, and its time is over.
    fn judge_marker(
        &self,
        memory: &mut Memory,
        batch: &BatchView,
        header: &BatchHeader,
        is_needed: bool,
    ) -> Result<Retained, BatchError> {
        if Marker::in_batch(batch).is_none() {
            // Kafka leaves markers without their record; other control records have no place here, and no harm in them.
            let goes = header.records_count == 0 && !is_needed;
            return Ok(if goes { Retained::Nothing } else { Retained::Unchanged });
        }
        if memory.open.remove(&header.producer_id) || header.base_offset >= self.upto {
            return Ok(Retained::Unchanged);
        }
        if self.may_drop(header) && !is_needed {
            memory.dropped_end = memory.dropped_end.max(next_offset(header));
            return Ok(Retained::Nothing);
        }
        retain(batch, self.new_horizon(), true, |_, _, _| true)
    }

    fn judge_records(
        &self,
        memory: &mut Memory,
        batch: &BatchView,
        header: &BatchHeader,
    ) -> Result<Retained, BatchError> {
        if header.records_count == 0 || self.aborted.covers(header) {
            return Ok(Retained::Nothing);
        }
        let may_drop = self.may_drop(header);
        retain_records(batch, self.new_horizon(), false, |records| {
            records.retain(|record| record.key.is_some());
            let mut newest = self.keys.newest(records.iter().filter_map(|record| record.key)).into_iter();
            records.retain(|record| {
                let offset = header.base_offset + Offset::from(record.offset_delta);
                let is_newest =
                    newest.next().expect("one for each key").is_none_or(|newest| newest <= offset);
                let has_value = record.value.is_some();
                if is_newest && !has_value && may_drop {
                    memory.dropped_end = memory.dropped_end.max(offset + 1);
                }
                is_newest && (has_value || !may_drop)
            });
        })
    }

    /// Whether tombstones of a batch, or the marker in it, have been there long enough, for readers and for replicas.
    fn may_drop(&self, header: &BatchHeader) -> bool {
        horizon_of(header).is_some_and(|horizon| horizon <= self.now_ms)
            && header.last_offset() < self.droppable_end
    }

    fn new_horizon(&self) -> i64 {
        self.now_ms.saturating_add(self.delete_retention_ms)
    }
}

/// From when on tombstones of a batch, or the marker in it, may go.
fn horizon_of(header: &BatchHeader) -> Option<i64> {
    header.attributes.has_delete_horizon().then_some(header.base_timestamp)
}

#[cfg(test)]
pub(super) mod tests {
    use alloc::format;
    use alloc::string::String;

    use klamm_wire::batch::{BatchBuilder, ControlRecord};

    use super::super::run::ENTRY_BYTES;
    use super::*;

    /// A record for each letter, which is its key: a capital deletes it, and a dot has none.
    pub(in super::super) fn filled(mut builder: BatchBuilder, letters: &str) -> Bytes {
        for letter in letters.bytes() {
            let key = [letter.to_ascii_lowercase()];
            let value = letter.is_ascii_lowercase().then_some(&b"value"[..]);
            builder.append(1000, (letter != b'.').then_some(&key[..]), value, &[]);
        }
        builder.build().expect("small")
    }

    /// The offsets of each batch, its records as in [`filled`], `!` for one of a control batch, and its delete horizon.
    pub(in super::super) fn told(batches: Bytes) -> String {
        let told = Batches::new(batches).map(|batch| {
            let batch = batch.expect("well formed");
            batch.verify_crc().expect("sealed");
            let (header, mut text) = (batch.header(), String::new());
            for record in batch.records_decompressed(1 << 20).expect("good").map(Result::unwrap) {
                let key = char::from(record.key.expect("nothing without a key is left")[0]);
                text.push(match record.value {
                    _ if batch.is_control() => '!',
                    Some(_) => key,
                    None => key.to_ascii_uppercase(),
                });
            }
            let horizon = horizon_of(&header).map_or(String::new(), |horizon| format!("@{horizon}"));
            format!("{}-{}:{text}{horizon}", header.base_offset, header.last_offset())
        });
        told.collect::<Vec<_>>().join(" ")
    }

    /// The batch as it stands in a log, written in leader epoch 0.
    fn at(offset: Offset, batch: &Bytes) -> Bytes {
        let mut bytes = batch.to_vec();
        bytes[..8].copy_from_slice(&offset.to_be_bytes());
        bytes[12..16].copy_from_slice(&0_i32.to_be_bytes());
        bytes.into()
    }

    fn plain(offset: Offset, letters: &str) -> Bytes {
        at(offset, &filled(BatchBuilder::default(), letters))
    }

    fn of_producer(offset: Offset, id: i64, letters: &str) -> Bytes {
        at(offset, &filled(BatchBuilder::default().producer(id, 3, 0), letters))
    }

    fn in_transaction(offset: Offset, id: i64, letters: &str) -> Bytes {
        at(offset, &filled(BatchBuilder::default().producer(id, 3, 0).transactional(), letters))
    }

    fn marker(offset: Offset, id: i64, epoch: i16) -> Bytes {
        at(offset, &ControlRecord::transaction_marker(id, epoch, true, 0, 1000))
    }

    fn view(batch: &Bytes) -> BatchView {
        BatchView::parse_first(batch).expect("well formed")
    }

    /// The batch after an earlier pass that has found something in it to be dropped later.
    fn until(horizon: i64, batch: &Bytes) -> Bytes {
        match retain(&view(batch), horizon, true, |_, _, _| true) {
            Ok(Retained::Rewritten(bytes)) => bytes,
            other => panic!("{other:?}"),
        }
    }

    fn aborted(producer_id: i64, first_offset: Offset, last_offset: Offset) -> Arc<Aborted> {
        let entry = AbortedTransaction {
            producer_id,
            first_offset,
            last_offset,
            last_stable_offset: last_offset + 1,
        };
        Arc::new(Aborted::new([entry].iter()))
    }

    /// Goal: what was looked into before, control records and aborted transactions say nothing of keys; and there is room for one
    /// batch more than the limit allows, not for two.
    #[test]
    fn keys_are_looked_for_as_far_as_there_is_room() {
        let keys = Keys::default();
        let room = 4 * ENTRY_BYTES - 1;
        let mut search = Search { keys, limit: room, aborted: aborted(7, 6, 7), upto: 2 };
        let batches = [
            plain(0, "xy"),
            in_transaction(2, 7, "e"),
            plain(3, ".ab"),
            in_transaction(6, 7, "c"),
            marker(7, 7, 3),
            plain(8, "d"),
            plain(9, "f"),
        ];
        let batches = Bytes::from(batches.concat());
        assert_eq!(search.read(&batches), Ok(false));
        let known = |search: &Search| {
            let newest = |key: u8| Some((char::from(key), search.keys.newest([&[key][..]].into_iter())[0]?));
            (b'a'..=b'z').filter_map(newest).collect::<Vec<_>>()
        };
        let expected = [('a', 4), ('b', 5), ('d', 8), ('e', 2)];
        assert_eq!((known(&search), search.upto), (expected.to_vec(), 9));
        assert_eq!(search.keys.size_bytes(), 4 * ENTRY_BYTES);
        assert_eq!((search.read(&batches), search.upto), (Ok(false), 9), "it is as full as before");
    }

    /// At 5000 ms, `a` has a newer record behind all that is looked at.
    fn rules() -> Rules {
        let mut keys = Keys::default();
        keys.note(b"a", 90).expect("it is the first");
        keys.sort_in(0);
        let by_batch = KnownProducer { epoch: 3, last_offsets: [13].into() };
        let by_marker = KnownProducer { epoch: 3, last_offsets: Vec::new() };
        Rules {
            keys,
            upto: 100,
            now_ms: 5000,
            delete_retention_ms: 100,
            droppable_end: 50,
            aborted: aborted(7, 20, 22),
            producers: [(1, by_batch), (2, by_marker)].into(),
        }
    }

    /// What is left of batches behind others of the same leader epoch, in how many pieces, and what is remembered.
    fn apply(batches: &[Bytes], end: Offset) -> (String, usize, Memory) {
        let mut memory = Memory { epoch: 0, ..Memory::default() };
        let kept = rules().apply(&mut memory, &batches.concat().into(), end).expect("good batches");
        assert!(kept.iter().all(|piece| !piece.is_empty()), "nothing is written for nothing");
        (told(kept.concat().into()), kept.len(), memory)
    }

    /// Goal: a batch goes with its last record, unless it ends the segment, or a producer is known by it, or a leader epoch
    /// begins with it; and what stays as it is stays in one piece.
    #[test]
    fn a_batch_that_is_needed_stays_without_its_records() {
        let mut begins_epoch = plain(0, "a").to_vec();
        begins_epoch[15] = 1;
        let batches = [
            begins_epoch.into(),
            plain(1, "a"),
            plain(2, "ka."),
            plain(5, "k"),
            plain(6, "k"),
            of_producer(13, 1, "a"),
            of_producer(14, 1, "a"),
            of_producer(15, 2, "a"),
            in_transaction(20, 7, "k"),
            plain(39, "a"),
        ];
        let memory = Memory { epoch: 1, changed: true, ..Memory::default() };
        assert_eq!(apply(&batches, 40), ("0-0: 2-4:k 5-5:k 6-6:k 13-13: 39-39:".into(), 5, memory));

        let empty = emptied(&view(&plain(39, "a")));
        let unchanged = Memory { epoch: 0, ..Memory::default() };
        assert_eq!(apply(core::slice::from_ref(&empty), 40), ("39-39:".into(), 1, unchanged.clone()));
        assert_eq!(apply(&[empty], 41), (String::new(), 0, Memory { changed: true, ..unchanged }));
    }

    /// Goal: a tombstone gets a time when it is met first, and goes when that is over and all replicas have it.
    #[test]
    fn a_tombstone_goes_in_its_time() {
        let batches = [
            plain(1, "K"),
            until(5000, &plain(2, "K")),
            until(5001, &plain(3, "K")),
            until(5000, &plain(48, "A")),
            until(5000, &plain(49, "k")),
            until(4000, &plain(50, "K")),
            until(5000, &plain(51, "K")),
        ];
        let left = "1-1:K@5100 3-3:K@5001 49-49:k@5000 50-50:K@4000 51-51:K@5000";
        let memory = Memory {
            epoch: 0,
            dropped_end: 3,
            next_horizon_ms: Some(5001),
            changed: true,
            ..Memory::default()
        };
        assert_eq!(apply(&batches, 1000), (left.into(), 3, memory));
    }

    /// Goal: a marker stays as it is while there is something of its transaction, then for its time, and for as long as its
    /// producer is known by nothing else. Other control records stay.
    #[test]
    fn a_marker_goes_in_its_time_behind_its_transaction() {
        let control = BatchBuilder::default().control().transactional();
        let batches = [
            in_transaction(1, 3, "k"),
            marker(2, 3, 3),
            marker(3, 3, 3),
            until(5000, &marker(4, 4, 3)),
            until(5001, &marker(5, 4, 3)),
            until(5000, &marker(6, 2, 3)),
            until(5000, &marker(7, 2, 2)),
            emptied(&view(&marker(8, 4, 3))),
            at(9, &filled(control, "k")),
            in_transaction(10, 5, "a"),
            in_transaction(11, 6, "k"),
            plain(12, "k"),
            marker(100, 8, 3),
            plain(101, "a"),
            emptied(&view(&marker(102, 4, 3))),
        ];
        let left =
            "1-1:k 2-2:! 3-3:!@5100 5-5:!@5001 6-6:!@5000 9-9:! 11-11:k 12-12:k 100-100:! 101-101:a 102-102:";
        let memory =
            Memory { open: [6].into(), epoch: 0, dropped_end: 8, next_horizon_ms: Some(5001), changed: true };
        assert_eq!(apply(&batches, 103), (left.into(), 5, memory));
    }
}
