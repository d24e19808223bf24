//! The records of a source task between their poll and their acknowledgement, and the offsets that may be committed.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use klamm_client::producer::RecordId;
use klamm_connect_api::offset_file::Changes;
use klamm_connect_api::{Position, SourceOffsets, SourceTask, Written};

use crate::offsets::{encode_key, encode_position};

/// What has become of a record.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Fate {
    InFlight,
    Skipped,
    Written(Written),
}

#[derive(Clone, Debug)]
struct Entry {
    partition: Arc<Position>,
    offset: Position,
    fate: Fate,
}

/// Records in the order of polling. An offset counts only when its record and all earlier ones are stored.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    entries: VecDeque<Entry>,
    /// The id of the first entry.
    first: u64,
    /// The number of entries at the front that are stored.
    stored: usize,
    /// The last stored offsets that are not committed, by serialized partition.
    offsets: BTreeMap<Vec<u8>, (Arc<Position>, Position)>,
}

impl Ledger {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The number of records from the first one that is not stored.
    pub(super) fn unstored(&self) -> usize {
        self.entries.len() - self.stored
    }

    /// Whether [`Ledger::store`] has something to do.
    pub(super) fn can_store(&self) -> bool {
        self.entries.get(self.stored).is_some_and(|entry| entry.fate != Fate::InFlight)
    }

    /// The id that the next record gets.
    pub(super) fn next_id(&self) -> RecordId {
        RecordId(self.first + self.entries.len() as u64)
    }

    pub(super) fn push(&mut self, partition: Arc<Position>, offset: Position, fate: Fate) {
        self.entries.push_back(Entry { partition, offset, fate });
    }

    pub(super) fn settle(&mut self, id: RecordId, fate: Fate) {
        if let Some(entry) = self.index(id).and_then(|index| self.entries.get_mut(index)) {
            entry.fate = fate;
        }
    }

    /// The source partition and offset of a record.
    pub(super) fn position(&self, id: RecordId) -> Option<(&Position, &Position)> {
        self.entries.get(self.index(id)?).map(|entry| (&*entry.partition, &entry.offset))
    }

    /// Advances over at most `limit` records that have their fate. Returns how many.
    pub(super) fn store(&mut self, limit: usize, task: &mut dyn SourceTask) -> usize {
        let settled =
            self.entries.range(self.stored..).take(limit).take_while(|entry| entry.fate != Fate::InFlight);
        let (mut last, mut count) = (None::<&Entry>, 0);
        let mut note = |entry: &Entry| {
            self.offsets
                .insert(encode_position(&entry.partition), (entry.partition.clone(), entry.offset.clone()));
        };
        for entry in settled {
            count += 1;
            task.stored(if let Fate::Written(written) = &entry.fate { Some(written) } else { None });
            if !entry.offset.is_empty() {
                let previous = last.replace(entry).filter(|it| !Arc::ptr_eq(&it.partition, &entry.partition));
                previous.filter(|it| it.partition != entry.partition).into_iter().for_each(&mut note);
            }
        }
        last.into_iter().for_each(note);
        self.stored += count;
        count
    }

    /// Acknowledges and forgets at most `limit` stored records.
    pub(super) fn release(&mut self, limit: usize, task: &mut dyn SourceTask) {
        let count = self.stored.min(limit);
        for Entry { partition, offset, fate } in self.entries.drain(..count) {
            task.acknowledged(
                &partition,
                &offset,
                if let Fate::Written(it) = fate { Some(it) } else { None },
            );
        }
        self.first += count as u64;
        self.stored -= count;
    }

    /// The offsets to commit. A partition that is in `known` keeps its key.
    pub(super) fn take_offsets(&mut self, connector: &str, known: &SourceOffsets) -> Changes {
        let change = |(partition, offset): (Arc<Position>, Position)| {
            let key = encode_key(connector, known.stored_partition(&partition).unwrap_or(&partition));
            (key, Some(encode_position(&offset).into()))
        };
        std::mem::take(&mut self.offsets).into_values().map(change).collect()
    }

    fn index(&self, id: RecordId) -> Option<usize> {
        usize::try_from(id.0.checked_sub(self.first)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::{Cx, Error, Machine, SourceRecord};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[derive(Clone, Debug)]
    struct Idle;

    impl Machine for Idle {}

    impl SourceTask for Idle {
        fn poll(&mut self, _: &mut Cx<'_>, _: &mut Vec<SourceRecord>) -> Result<(), Error> {
            Ok(())
        }
    }

    fn position(name: &str, number: usize) -> Position {
        vec![(name.into(), number.into())]
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
        })]

        #[test]
        fn commits_exactly_the_settled_prefix(
            partitions in prop::collection::vec(0..3usize, 30),
            order in Just((0..30u64).collect::<Vec<_>>()).prop_shuffle(),
        ) {
            let (mut ledger, mut committed) = (Ledger::default(), Changes::new());
            for (number, partition) in partitions.iter().enumerate() {
                ledger.push(Arc::new(position("p", *partition)), position("at", number), Fate::InFlight);
            }
            for (step, id) in order.iter().enumerate() {
                ledger.settle(RecordId(*id), Fate::Skipped);
                while ledger.store(4, &mut Idle) > 0 {
                    ledger.release(3, &mut Idle);
                }
                committed.extend(ledger.take_offsets("c", &SourceOffsets::default()));
                let prefix = (0..30).take_while(|id| order[..=step].contains(&(*id as u64)));
                let expected: Changes = prefix
                    .map(|it| (encode_key("c", &position("p", partitions[it])), position("at", it)))
                    .map(|(key, offset)| (key, Some(encode_position(&offset).into())))
                    .collect();
                prop_assert_eq!(&committed, &expected);
            }
        }
    }
}
