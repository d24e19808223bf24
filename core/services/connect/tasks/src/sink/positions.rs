//! How far a sink task is in each of its partitions, and which offsets it may commit.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_client::consumer::ConsumerRecord;
use klamm_common::types::TopicPartition;
use klamm_service::Bytes;

use crate::flaw::Flaw;

/// All offsets are those of a next record.
#[derive(Clone, Debug, Default)]
struct Position {
    /// Behind the last record that was delivered, filtered out or skipped.
    processed: i64,
    /// Behind the last record that was delivered.
    delivered: i64,
    /// The delivered records below it are durable. At most `delivered`.
    durable: i64,
    /// The offset of the last commit that has not failed; zero for none.
    committed: i64,
    /// The delivered records that are not durable, if the task's rejections become dead letters.
    originals: VecDeque<ConsumerRecord>,
    /// The offsets of dead letters that are not acknowledged.
    dead_letters: BTreeSet<i64>,
    is_changed: bool,
}

impl Position {
    fn committable(&self) -> i64 {
        let done = if self.durable < self.delivered { self.durable } else { self.processed };
        self.dead_letters.first().map_or(done, |first| done.min(*first))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Positions {
    assigned: BTreeMap<TopicPartition, Position>,
    /// The partitions whose processed records are not all committed.
    changed: BTreeSet<TopicPartition>,
    /// The offsets that the current flush waits for.
    awaited: BTreeMap<TopicPartition, i64>,
    keeps_originals: bool,
    /// The size of all originals.
    original_bytes: usize,
    flaw: Option<Flaw>,
}

impl Positions {
    pub(super) fn new(keeps_originals: bool, flaw: Option<Flaw>) -> Self {
        Self { keeps_originals, flaw, ..Self::default() }
    }

    pub(super) fn assigned(&self) -> impl ExactSizeIterator<Item = &TopicPartition> {
        self.assigned.keys()
    }

    pub(super) fn assign(&mut self, partitions: &[TopicPartition]) {
        for name in partitions {
            let replaced = self.assigned.insert(name.clone(), Position::default()).unwrap_or_default();
            self.original_bytes -= replaced.originals.iter().map(consumed_bytes).sum::<usize>();
        }
    }

    pub(super) fn release(&mut self, partitions: &[TopicPartition]) {
        for name in partitions {
            let originals = self.assigned.remove(name).map(|position| position.originals).unwrap_or_default();
            self.original_bytes -= originals.iter().map(consumed_bytes).sum::<usize>();
            self.changed.remove(name);
            self.awaited.remove(name);
        }
    }

    pub(super) fn original_bytes(&self) -> usize {
        self.original_bytes
    }

    pub(super) fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(super) fn on_processed(&mut self, record: ConsumerRecord, is_delivered: bool) {
        let Some(position) = self.assigned.get_mut(&record.partition) else { return };
        if record.offset < position.processed {
            // The consumer's position was out of range, and has been reset.
            self.original_bytes -=
                std::mem::take(position).originals.iter().map(consumed_bytes).sum::<usize>();
            self.awaited.remove(&record.partition);
        }
        if !std::mem::replace(&mut position.is_changed, true) {
            self.changed.insert(record.partition.clone());
        }
        position.processed = record.offset + 1;
        if is_delivered {
            if position.durable == position.delivered {
                position.durable = record.offset;
            }
            position.delivered = record.offset + 1;
            if self.keeps_originals {
                self.original_bytes += consumed_bytes(&record);
                position.originals.push_back(record);
            }
        }
    }

    pub(super) fn on_durable(&mut self, name: &TopicPartition, offset: i64) {
        let Some(position) = self.assigned.get_mut(name) else { return };
        position.durable = offset.min(position.delivered).max(position.durable);
        let obsolete = position.originals.partition_point(|record| record.offset < position.durable);
        self.original_bytes -=
            position.originals.drain(..obsolete).map(|record| consumed_bytes(&record)).sum::<usize>();
        self.check_awaited(name);
    }

    pub(super) fn is_assigned(&self, name: &TopicPartition) -> bool {
        self.assigned.contains_key(name)
    }

    /// A delivered record that is not durable.
    pub(super) fn original(&self, name: &TopicPartition, offset: i64) -> Option<&ConsumerRecord> {
        let originals = &self.assigned.get(name)?.originals;
        originals.get(originals.binary_search_by_key(&offset, |record| record.offset).ok()?)
    }

    /// Keeps commits below a record until [`Positions::on_dead_letter_stored`].
    pub(super) fn hold(&mut self, name: &TopicPartition, offset: i64) {
        self.assigned.get_mut(name).into_iter().for_each(|position| _ = position.dead_letters.insert(offset));
    }

    pub(super) fn on_dead_letter_stored(&mut self, name: &TopicPartition, offset: i64) {
        self.assigned
            .get_mut(name)
            .into_iter()
            .for_each(|position| _ = position.dead_letters.remove(&offset));
        self.check_awaited(name);
    }

    /// Begins to wait until everything that is processed by now can be committed.
    pub(super) fn begin_flush(&mut self) {
        let positions = self.changed.iter().map(|name| (name, &self.assigned[name]));
        let behind = positions.filter(|(_, position)| position.committable() < position.processed);
        self.awaited = behind.map(|(name, position)| (name.clone(), position.processed)).collect();
    }

    pub(super) fn is_flushed(&self) -> bool {
        self.awaited.is_empty() || Flaw::CommitsConsumed.is_on(self.flaw)
    }

    /// The offsets that have advanced since the last commit.
    pub(super) fn take_commit(&mut self) -> BTreeMap<TopicPartition, i64> {
        let mut offsets = BTreeMap::new();
        self.changed.retain(|name| {
            let position = self.assigned.get_mut(name).expect("a changed partition is assigned");
            let offset = if Flaw::CommitsConsumed.is_on(self.flaw) {
                position.processed
            } else {
                position.committable()
            };
            if offset > position.committed {
                position.committed = offset;
                offsets.insert(name.clone(), position.committed);
            }
            position.is_changed = position.committed < position.processed;
            position.is_changed
        });
        offsets
    }

    pub(super) fn on_commit_failed(&mut self, partitions: Vec<TopicPartition>) {
        for name in partitions {
            if let Some(position) = self.assigned.get_mut(&name).filter(|position| position.committed > 0) {
                (position.committed, position.is_changed) = (0, true);
                self.changed.insert(name);
            }
        }
    }

    fn check_awaited(&mut self, name: &TopicPartition) {
        if self.awaited.get(name).is_some_and(|offset| self.assigned[name].committable() >= *offset) {
            self.awaited.remove(name);
        }
    }
}

fn consumed_bytes(record: &ConsumerRecord) -> usize {
    let bytes = |part: &Option<Bytes>| part.as_ref().map_or(0, Bytes::len);
    let headers: usize =
        record.headers.iter().map(|header| size_of_val(header) + header.0.len() + bytes(&header.1)).sum();
    size_of_val(record) + bytes(&record.key) + bytes(&record.value) + headers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name() -> TopicPartition {
        TopicPartition { topic: "t".into(), partition: 0 }
    }

    fn process(positions: &mut Positions, offset: i64, is_delivered: bool) {
        let (key, value, headers) = Default::default();
        let record = ConsumerRecord {
            partition: name(),
            offset,
            leader_epoch: 0,
            timestamp_ms: 0,
            is_log_append_time: false,
            key,
            value,
            headers,
        };
        positions.on_processed(record, is_delivered);
    }

    fn commit(positions: &mut Positions) -> Option<i64> {
        positions.take_commit().remove(&name())
    }

    #[test]
    fn commits_stop_at_the_first_record_that_is_not_durable_or_not_dead_lettered() {
        let mut positions = Positions::new(true, None);
        positions.assign(&[name()]);
        process(&mut positions, 10, false);
        process(&mut positions, 11, true);
        positions.hold(&name(), 12);
        process(&mut positions, 12, false);
        process(&mut positions, 14, true);
        process(&mut positions, 15, false);
        positions.begin_flush();
        assert_eq!(commit(&mut positions), Some(11));
        assert!(positions.original(&name(), 14).is_some());

        positions.on_durable(&name(), 1_000);
        assert_eq!((commit(&mut positions), positions.is_flushed()), (Some(12), false));
        assert!(positions.original(&name(), 14).is_none());

        positions.on_dead_letter_stored(&name(), 12);
        assert_eq!((commit(&mut positions), positions.is_flushed()), (Some(16), true));
        assert_eq!((commit(&mut positions), positions.has_changed()), (None, false));

        positions.on_commit_failed(vec![name()]);
        process(&mut positions, 16, true);
        assert_eq!(commit(&mut positions), Some(16));
    }
}
