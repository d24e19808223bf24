//! What a consumer consumes: its partitions and how far it is in each.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Bound;

use klamm_wire::Uuid;

use super::index::{Index, Plan};
use super::{ConsumerRecord, OffsetReset, StartAt};
use crate::NodeRef;
use klamm_common::epochs::LeaderEpochs;
use klamm_common::epochs::truncation_offset;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Timestamp;
use klamm_common::types::{BrokerId, LeaderEpoch, Offset, TopicPartition};

/// | from | to | when |
/// |---|---|---|
/// | committed | at | the group has an offset for the partition |
/// | committed | lookup | it has none, and `auto.offset.reset` says where to begin |
/// | committed, at | stuck | there is no valid position and no rule |
/// | lookup | at | the leader has named the offset |
/// | at | lookup | the offset is out of range |
/// | any | committed, lookup, at | the owner seeks |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Position {
    /// To be asked of the group.
    Committed,
    /// To be asked of the leader: -1 is the end, -2 the log start, else a time in milliseconds.
    Lookup(i64),
    /// Known.
    At,
    /// Waits for the owner.
    Stuck,
}

/// One partition that is being consumed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PartitionState {
    /// Changes with every assignment and seek: an answer that belongs to an earlier one is ignored.
    pub(super) serial: u64,
    pub(super) position: Position,
    /// The next record to be handed out.
    pub(super) next: Offset,
    /// The next record to be fetched; at or above `next`.
    pub(super) fetch_offset: Offset,
    /// Everything before it was processed for good, or is none of this consumer's business; at or below `next`.
    pub(super) settled: Offset,
    /// Of the last batch that was handed out; -1 if unknown.
    pub(super) leader_epoch: LeaderEpoch,
    /// Of what was read up to `fetch_offset`. With its newest epoch a leader finds out whether that is its own history, too.
    epochs: LeaderEpochs,
    /// Of the topic that was read; another one of that name has epochs of its own.
    topic_id: Uuid,
    /// Fetched, not handed out.
    pub(super) buffered: VecDeque<ConsumerRecord>,
    /// Bytes of keys and values in `buffered`.
    pub(super) buffered_bytes: usize,
    /// A lookup or an offset fetch is on its way.
    pub(super) in_flight: bool,
    pub(super) paused: bool,
    /// The group takes the partition away: it is treated as paused, whatever the owner says.
    pub(super) is_revoking: bool,
    /// The high watermark and the last stable offset of the last fetch.
    pub(super) marks: Option<(Offset, Offset)>,
    /// Not to be asked for before.
    pub(super) retry_at: Timestamp,
    pub(super) failures: u32,
    /// The replica that the leader has sent this consumer to, and until when: then the leader is asked again.
    pub(super) preferred: Option<(BrokerId, Timestamp)>,
    /// A replica has another history than what was read. Only the leader knows whether it lags; it must not send this consumer on.
    pub(super) asks_leader: bool,
    /// What the index holds for this partition.
    pub(super) plan: Plan,
    /// The plan may be outdated.
    is_changed: bool,
}

impl PartitionState {
    fn new(serial: u64, start: StartAt) -> Self {
        let mut state = Self {
            serial,
            position: Position::Stuck,
            next: 0,
            fetch_offset: 0,
            settled: 0,
            leader_epoch: -1,
            epochs: LeaderEpochs::default(),
            topic_id: Uuid::ZERO,
            buffered: VecDeque::new(),
            buffered_bytes: 0,
            in_flight: false,
            paused: false,
            is_revoking: false,
            marks: None,
            retry_at: Timestamp::default(),
            failures: 0,
            preferred: None,
            asks_leader: false,
            plan: Plan::default(),
            is_changed: true,
        };
        state.seek(serial, start);
        state
    }

    pub(super) fn seek(&mut self, serial: u64, start: StartAt) {
        self.serial = serial;
        self.buffered = VecDeque::new();
        self.buffered_bytes = 0;
        self.in_flight = false;
        self.leader_epoch = -1;
        self.retry_at = Timestamp::default();
        match start {
            StartAt::Committed => self.position = Position::Committed,
            StartAt::Latest => self.position = Position::Lookup(-1),
            StartAt::Earliest => self.position = Position::Lookup(-2),
            StartAt::Timestamp(ms) => self.position = Position::Lookup(ms.max(0)),
            StartAt::Offset(offset) => self.go_on_at(offset, -1),
        }
    }

    /// Without a valid position, the rule decides.
    pub(super) fn reset(&mut self, rule: OffsetReset) {
        self.position = match rule {
            OffsetReset::Earliest => Position::Lookup(-2),
            OffsetReset::Latest => Position::Lookup(-1),
            OffsetReset::None => Position::Stuck,
        };
    }

    /// `epoch` is that of what lies before, as far as it is known; else -1.
    pub(super) fn go_on_at(&mut self, offset: Offset, epoch: LeaderEpoch) {
        assert!(self.buffered.is_empty(), "what is buffered belongs to another position");
        self.epochs = LeaderEpochs::default();
        self.epochs.assign(epoch, offset);
        self.position = Position::At;
        self.next = offset;
        self.fetch_offset = offset;
        self.settled = offset;
        self.failures = 0;
    }

    /// A batch of this epoch was read.
    pub(super) fn has_read(&mut self, epoch: LeaderEpoch, base_offset: Offset) {
        self.epochs.assign(epoch, base_offset);
    }

    /// Of the newest batch that was read of this topic; -1 if unknown.
    pub(super) fn last_fetched_epoch(&mut self, topic_id: Uuid) -> LeaderEpoch {
        if self.topic_id != topic_id && self.topic_id != Uuid::ZERO {
            self.forget_epochs();
        }
        self.topic_id = topic_id;
        self.latest_epoch()
    }

    pub(super) fn latest_epoch(&self) -> LeaderEpoch {
        self.epochs.latest().unwrap_or(-1)
    }

    pub(super) fn known_position(&self) -> Option<Offset> {
        (self.position == Position::At).then_some(self.next)
    }

    /// The leader cannot compare: from now on the offset alone says where this consumer is. Whether it said more before.
    pub(super) fn forget_epochs(&mut self) -> bool {
        core::mem::take(&mut self.epochs).latest().is_some()
    }

    /// The leader's history ends at `(epoch, end offset)` for what both may share: goes back to where that is true of what was read,
    /// too, and drops what was fetched behind it. Whether some of that was handed out. Source: KIP-320.
    pub(super) fn go_back(&mut self, leader: (LeaderEpoch, Offset)) -> bool {
        let own = self.epochs.end_offset_for(leader.0, self.fetch_offset);
        let offset = truncation_offset(leader, own, self.fetch_offset);
        // What it has said of its past was wrong, even where that moves it nowhere: it must not say the same again.
        self.epochs.truncate_from_end(offset);
        if offset == leader.1 {
            self.epochs.assign(leader.0, offset);
        }
        self.fetch_offset = offset;
        while let Some(record) = self.buffered.pop_back_if(|record| record.offset >= offset) {
            self.buffered_bytes -= held_bytes(&record);
        }
        let was_handed_out = self.next > offset;
        if self.buffered.is_empty() {
            self.next = offset;
            self.leader_epoch = self.epochs.latest().unwrap_or(-1);
        }
        self.settled = self.settled.min(offset);
        was_handed_out
    }

    pub(super) fn prefer(&mut self, replica: BrokerId, until: Timestamp) {
        self.preferred = Some((replica, until));
    }

    /// Reads from the leader again. Whether it was another one before.
    pub(super) fn prefer_leader(&mut self) -> bool {
        self.preferred.take().is_some()
    }

    /// Moves the oldest buffered records to `records`, until that has `count`.
    fn hand_out(&mut self, count: usize, records: &mut Vec<ConsumerRecord>) {
        let first = records.len();
        if first == 0 && self.buffered.len() <= count {
            *records = core::mem::take(&mut self.buffered).into();
        } else {
            records.extend(self.buffered.drain(..self.buffered.len().min(count - first)));
        }
        let taken = &records[first..];
        let Some(last) = taken.last() else { return };
        assert!(taken[0].offset >= self.next, "records are handed out in order, once");
        self.leader_epoch = last.leader_epoch;
        if self.buffered.is_empty() {
            // Behind the last record the next one may be further away: a gap left by compaction or a marker.
            (self.next, self.buffered, self.buffered_bytes) = (self.fetch_offset, VecDeque::new(), 0);
        } else {
            self.next = last.offset + 1;
            self.buffered_bytes -= taken.iter().map(held_bytes).sum::<usize>();
        }
    }

    /// Undoes the handing out of the last record.
    pub(super) fn put_back(&mut self, record: ConsumerRecord) {
        if self.position == Position::At && record.offset < self.next {
            // The epoch of the record before is not kept.
            (self.next, self.leader_epoch) = (record.offset, -1);
            self.settled = self.settled.min(self.next);
            self.buffered_bytes += held_bytes(&record);
            self.buffered.push_front(record);
        }
    }

    fn mark_changed(&mut self, name: &TopicPartition, changed: &mut Vec<TopicPartition>) {
        if !core::mem::replace(&mut self.is_changed, true) {
            changed.push(name.clone());
        }
    }
}

/// All partitions of a consumer. Every mutable access is recorded, and [`Partitions::reindex`] brings the index up to date.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Partitions {
    states: SortedMap<TopicPartition, PartitionState>,
    index: Index,
    changed: Vec<TopicPartition>,
    next_serial: u64,
    /// Where the last poll stopped, so that no partition is preferred.
    turn: Option<TopicPartition>,
}

impl Partitions {
    fn serial(&mut self) -> u64 {
        self.next_serial += 1;
        self.next_serial
    }

    pub(super) fn add(&mut self, partition: TopicPartition, start: StartAt) {
        let serial = self.serial();
        self.remove(&partition);
        self.changed.push(partition.clone());
        self.states.insert(partition, PartitionState::new(serial, start));
    }

    pub(super) fn remove(&mut self, partition: &TopicPartition) {
        if let Some(mut state) = self.states.remove(partition) {
            self.index.replace(partition, &mut state.plan, Plan::default());
        }
    }

    pub(super) fn clear(&mut self) {
        for (partition, mut state) in core::mem::take(&mut self.states) {
            self.index.replace(&partition, &mut state.plan, Plan::default());
        }
    }

    /// Marks all plans as outdated, because leaders may have changed.
    pub(super) fn invalidate(&mut self) {
        self.states.iter_mut().for_each(|(name, state)| state.mark_changed(name, &mut self.changed));
    }

    /// Replaces the plans that may be outdated.
    pub(super) fn reindex(&mut self, plan: impl Fn(&TopicPartition, &PartitionState) -> Plan) {
        for name in self.changed.drain(..) {
            let Some(state) = self.states.get_mut(&name) else { continue };
            state.is_changed = false;
            let new = plan(&name, state);
            self.index.replace(&name, &mut state.plan, new);
        }
    }

    pub(super) fn is_indexed(&self) -> bool {
        self.changed.is_empty()
    }

    pub(super) fn index(&self) -> &Index {
        assert!(self.is_indexed(), "the index is updated before it is read");
        &self.index
    }

    /// The partitions whose entry in this broker's fetch session may be outdated since the last call.
    pub(super) fn take_changed(&mut self, source: &NodeRef) -> SortedSet<TopicPartition> {
        self.index
            .sources
            .get_mut(source)
            .map(|source| core::mem::take(&mut source.changed))
            .unwrap_or_default()
    }

    /// For changes on which no plan depends.
    pub(super) fn get_unplanned(&mut self, partition: &TopicPartition) -> Option<&mut PartitionState> {
        self.states.get_mut(partition)
    }

    pub(super) fn seek(&mut self, partition: &TopicPartition, start: StartAt) {
        let serial = self.serial();
        if let Some(state) = self.get_mut(partition) {
            state.seek(serial, start);
        }
    }

    /// Goes on at an offset that was handed out before.
    pub(super) fn rewind(&mut self, partition: &TopicPartition, offset: Offset) {
        let serial = self.serial();
        let Some(state) = self.get_mut(partition) else { return };
        let mut epochs = core::mem::take(&mut state.epochs);
        state.seek(serial, StartAt::Offset(offset));
        // What was read before is known still; the epoch that begins there may be all that is.
        epochs.truncate_from_end(offset + 1);
        state.epochs = epochs;
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<&PartitionState> {
        self.states.get(partition)
    }

    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut PartitionState> {
        let state = self.states.get_mut(partition)?;
        state.mark_changed(partition, &mut self.changed);
        Some(state)
    }

    /// The state that an answer is about, unless the partition was given up or moved meanwhile.
    pub(super) fn current(&mut self, partition: &TopicPartition, serial: u64) -> Option<&mut PartitionState> {
        self.get_mut(partition).filter(|state| state.serial == serial)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.states.is_empty()
    }

    pub(super) fn contains(&self, partition: &TopicPartition) -> bool {
        self.states.contains_key(partition)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &TopicPartition> {
        self.states.keys()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &PartitionState)> {
        self.states.iter()
    }

    /// Up to `count` records, each partition's in order; begins behind the partition where the last call ended.
    pub(super) fn hand_out(&mut self, count: usize) -> Vec<ConsumerRecord> {
        assert!(self.is_indexed(), "the index is updated before it is read");
        let mut records = Vec::new();
        let (ready, turn) = (&self.index.ready, self.turn.clone());
        let after = turn.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let wrapped = turn.iter().flat_map(|last| ready.range::<TopicPartition, _>(..=last));
        for name in ready.range::<TopicPartition, _>((after, Bound::Unbounded)).chain(wrapped) {
            let state = self.states.get_mut(name).expect("it is indexed");
            state.mark_changed(name, &mut self.changed);
            state.hand_out(count, &mut records);
            if records.len() == count {
                self.turn = Some(name.clone());
                break;
            }
        }
        records
    }
}

/// What a buffered record takes, also if there is little in it.
pub(super) fn held_bytes(record: &ConsumerRecord) -> usize {
    let headers = record.headers.iter().map(|header| {
        size_of_val(header) + header.0.len() + header.1.as_ref().map_or(0, |value| value.len())
    });
    record.payload_bytes() + size_of::<ConsumerRecord>() + headers.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use super::*;

    /// Goal: a poll looks only at the partitions that it returns records of, and takes them in turn.
    #[test]
    fn a_poll_replans_only_the_partitions_that_it_reads() {
        let at = |partition| TopicPartition { topic: "t".into(), partition };
        let planned = Cell::new(0);
        let plan = |_: &TopicPartition, state: &PartitionState| {
            planned.set(planned.get() + 1);
            Plan { ready_bytes: state.buffered_bytes, ..Plan::default() }
        };
        let mut partitions = Partitions::default();
        (0..1_000).for_each(|partition| partitions.add(at(partition), StartAt::Offset(0)));
        for (partition, offset) in [(3, 0), (3, 1), (900, 0), (900, 1)] {
            let record = ConsumerRecord {
                partition: at(partition),
                offset,
                leader_epoch: 0,
                timestamp_ms: 0,
                is_log_append_time: false,
                key: None,
                value: None,
                headers: Vec::new(),
            };
            let state = partitions.get_mut(&at(partition)).expect("it is assigned");
            (state.buffered_bytes, state.fetch_offset) =
                (state.buffered_bytes + held_bytes(&record), offset + 1);
            state.buffered.push_back(record);
        }
        partitions.reindex(plan);
        assert_eq!(planned.replace(0), 1_000);
        let mut polled = Vec::new();
        for _ in 0..10 {
            polled.extend(
                partitions.hand_out(1).iter().map(|record| (record.partition.partition, record.offset)),
            );
            partitions.reindex(plan);
        }
        assert_eq!(polled, [(3, 0), (900, 0), (3, 1), (900, 1)]);
        assert_eq!((planned.get(), partitions.index().ready_bytes), (4, 0));
    }
}
