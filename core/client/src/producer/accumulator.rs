//! The batches of one partition, in the order in which they must be written.

use alloc::collections::VecDeque;

use super::ProducerConfig;
use super::batch::{Batch, BatchId, State};
use super::identity::{Identity, ProducerIdAndEpoch, sequence_after, sequence_before};
use klamm_common::time::Timestamp;

/// A broker recognises a retry among this many of a producer's last batches in a partition.
const DUPLICATE_WINDOW: u64 = 5;

/// Batches without an outcome: those in flight or to be repeated first, then those never sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PartitionQueue {
    pub(super) batches: VecDeque<Batch>,
    /// What the sequences below belong to; `None` before the first batch and after a reset.
    pub(super) identity: Option<ProducerIdAndEpoch>,
    /// Of the next batch sent for the first time.
    next_sequence: i32,
    /// The [`Batch::ordinal`] of the next batch.
    next_ordinal: u64,
    /// The producer id that the broker has acknowledged a batch of.
    acknowledged: Option<i64>,
    /// The broker's idea of our sequence is unknown or wrong: nothing is sent until the batches in flight are
    /// answered, then a new epoch begins at zero.
    pub(super) resetting: bool,
}

impl PartitionQueue {
    pub(super) fn records(&self) -> usize {
        self.batches.iter().map(|batch| batch.records.len()).sum()
    }

    /// Whether the last batch can take `size` more bytes, and reports its outcome in the same way.
    pub(super) fn has_room(&self, size: usize, reports_batch: bool, config: &ProducerConfig) -> bool {
        let fits = |batch: &Batch| batch.records.is_empty() || batch.size + size <= config.batch_size;
        self.batches
            .back()
            .is_some_and(|batch| batch.is_open() && batch.report_as.is_some() == reports_batch && fits(batch))
    }

    pub(super) fn position(&self, id: BatchId) -> Option<usize> {
        self.batches.iter().position(|batch| batch.id == id)
    }

    pub(super) fn in_flight(&self) -> usize {
        self.batches.iter().filter(|batch| batch.is_in_flight()).count()
    }

    /// The batch that may be sent next, disregarding linger and backoff.
    ///
    /// A batch that is repeated goes alone, as the oldest one, so that order is kept. A new one follows directly
    /// behind those in flight; if the identity has changed, not before the old identity's batches are done.
    ///
    /// Nothing follows the first batch of a producer before that is acknowledged: a broker that knows nothing of a producer
    /// takes whatever comes first for its beginning, also what stands behind a batch that it has just refused for a passing
    /// reason. That one would have to begin anew, behind it.
    fn sendable(&self, identity: &Identity) -> Option<&Batch> {
        if self.resetting {
            return None;
        }
        let index = self.batches.iter().position(|batch| !batch.is_in_flight())?;
        let batch = &self.batches[index];
        if index > 0 && (batch.attempts > 0 || identity.is_patient()) {
            return None;
        }
        let is_known = self.identity.is_some_and(|own| self.acknowledged == Some(own.producer_id));
        if identity.is_enabled() && index > 0 && !is_known {
            return None;
        }
        if identity.is_enabled() && batch.sequence.is_none() {
            let current = identity.current()?;
            if self.identity != Some(current) && self.batches.iter().any(|batch| batch.sequence.is_some()) {
                return None;
            }
            // After a leader change, `max.in.flight.requests.per.connection` alone would let the oldest batch leave the window.
            if index > 0 && self.next_ordinal - self.batches[0].ordinal >= DUPLICATE_WINDOW {
                return None;
            }
        }
        Some(batch)
    }

    /// Whether a batch could be sent now, if only to fill up a request that leaves anyway.
    pub(super) fn can_send(&self, now: Timestamp, identity: &Identity) -> bool {
        let due = |batch: &Batch| matches!(batch.state, State::Queued(at) if at <= now);
        self.sendable(identity).is_some_and(due)
    }

    /// When the next batch should be sent: its backoff is over, and it is full or has lingered.
    pub(super) fn ready_at(
        &self,
        identity: &Identity,
        config: &ProducerConfig,
        hurry: bool,
    ) -> Option<Timestamp> {
        let batch = self.sendable(identity)?;
        let State::Queued(not_before) = batch.state else { return None };
        let followed = self.batches.back().is_some_and(|last| last.id != batch.id);
        let full = followed || batch.size >= config.batch_size;
        let lingers = !(full || hurry || batch.attempts > 0);
        Some(if lingers { not_before.max(batch.lingers_until) } else { not_before })
    }

    /// Size of the batch that [`PartitionQueue::take_next`] would take.
    pub(super) fn next_size(&self, identity: &Identity) -> usize {
        self.sendable(identity).map_or(0, |batch| batch.size)
    }

    /// The batch to be sent now. Gives it its sequence if it is sent for the first time.
    ///
    /// # Panics
    /// If [`PartitionQueue::can_send`] is false.
    pub(super) fn take_next(&mut self, identity: &Identity) -> BatchId {
        let id = self.sendable(identity).expect("the caller has asked").id;
        let index = self.position(id).expect("it was just found");
        let needs_sequence = identity.is_enabled() && self.batches[index].sequence.is_none();
        if needs_sequence {
            let current = identity.current();
            assert!(current.is_some(), "without an identity there is no sequence");
            if self.identity != current {
                self.identity = current;
                self.next_sequence = 0;
            }
            self.batches[index].sequence = Some(self.next_sequence);
            self.batches[index].ordinal = self.next_ordinal;
            self.next_ordinal += 1;
            self.next_sequence = sequence_after(self.next_sequence, self.batches[index].count());
        }
        self.batches[index].on_sent();
        id
    }

    /// The broker has a batch of ours.
    pub(super) fn on_acknowledged(&mut self) {
        self.acknowledged = self.identity.map(|identity| identity.producer_id);
    }

    /// Nothing is gained any more by waiting with a batch that is to be repeated.
    pub(super) fn hurry(&mut self, id: BatchId, now: Timestamp) {
        if let Some(index) = self.position(id)
            && let State::Queued(not_before) = &mut self.batches[index].state
        {
            *not_before = (*not_before).min(now);
        }
    }

    /// Removes a batch that is certainly not in the log and will never be: those behind it move up, so that the
    /// broker sees no gap.
    pub(super) fn remove_unwritten(&mut self, index: usize) -> Batch {
        let removed = self.batches.remove(index).expect("the caller knows the index");
        if removed.sequence.is_some() {
            let count = removed.count();
            for later in self.batches.iter_mut().skip(index) {
                later.sequence = later.sequence.map(|sequence| sequence_before(sequence, count));
            }
            self.next_sequence = sequence_before(self.next_sequence, count);
        }
        removed
    }

    /// Replaces a batch that is too large by two halves.
    pub(super) fn split(&mut self, index: usize, second: BatchId) {
        let batch = self.batches.remove(index).expect("the caller knows the index");
        for half in batch.split(second).into_iter().rev() {
            self.batches.insert(index, half);
        }
    }

    /// Ends a reset once nothing is in flight: what may have been written is returned to be failed, the rest starts
    /// again under the next epoch.
    pub(super) fn finish_reset(&mut self, identity: &mut Identity) -> VecDeque<Batch> {
        assert!(self.resetting && self.in_flight() == 0, "a reset waits for what is in flight");
        if let Some(lost) = self.identity.take() {
            identity.bump(lost);
        }
        self.resetting = false;
        self.next_sequence = 0;
        let (uncertain, mut rest): (VecDeque<_>, VecDeque<_>) =
            core::mem::take(&mut self.batches).into_iter().partition(Batch::is_uncertain);
        for batch in &mut rest {
            batch.sequence = None;
        }
        self.batches = rest;
        uncertain
    }

    /// The next batch is the first one of an epoch that a coordinator has given.
    pub(super) fn begin_epoch(&mut self) {
        // Records that arrive before the first epoch wait in batches.
        assert!(self.batches.iter().all(Batch::is_open), "an epoch ends with everything that was sent in it");
        self.resetting = false;
    }

    /// Takes out what is not on its way.
    pub(super) fn take_unsent(&mut self) -> VecDeque<Batch> {
        let (kept, unsent): (VecDeque<_>, VecDeque<_>) =
            core::mem::take(&mut self.batches).into_iter().partition(Batch::is_in_flight);
        self.batches = kept;
        self.resetting |= unsent.iter().any(|batch| batch.sequence.is_some());
        unsent
    }

    /// What must hold between two inputs.
    pub(super) fn check(&self) {
        if self.resetting {
            return; // sequences begin anew
        }
        let mut expected = None;
        for batch in &self.batches {
            assert!(!batch.records.is_empty(), "a batch holds records");
            if let (Some(expected), Some(sequence)) = (expected, batch.sequence) {
                // One in between may be delivered before one in front of it that was written and not replicated in time, and is
                // repeated.
                let ahead = sequence_before(sequence, expected);
                assert!(ahead < i32::MAX / 2, "sequences ascend: {sequence} stands behind {expected}");
            }
            expected = batch.sequence.map(|sequence| sequence_after(sequence, batch.count()));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;
    use crate::producer::{BorrowedRecord, RecordId};

    /// Goal: batches are acknowledged in any order. A broker that answers `NOT_ENOUGH_REPLICAS_AFTER_APPEND` has the batch, and
    /// acknowledges the next one when its replicas are back.
    #[test]
    fn a_batch_may_be_delivered_before_the_one_in_front_of_it() {
        let config = ProducerConfig::default();
        let batch = |number: u64| {
            let mut batch = Batch::new(BatchId(number), Timestamp(0), &config);
            batch.push(RecordId(number), &BorrowedRecord::default(), 0);
            batch.sequence = i32::try_from(number).ok();
            batch
        };
        let batches: Vec<Batch> = (0..3).map(batch).collect();
        let mut queue = PartitionQueue { batches: batches.into(), ..PartitionQueue::default() };
        queue.check();
        queue.batches.remove(1);
        queue.check();
    }

    /// Goal: a broker that has refused the first batch of a producer is not offered the second one, which it would take for the
    /// first. Source: Kafka's `ProducerAppendInfo.checkSequence`, which lets any sequence begin.
    #[test]
    fn nothing_follows_the_first_batch_before_it_is_acknowledged() {
        let mut identity = Identity::new(&ProducerConfig::default());
        identity.on_asked();
        identity.on_assigned(9, 0);
        let config = ProducerConfig::default();
        let batches = (0..3).map(|number| Batch::new(BatchId(number), Timestamp(0), &config));
        let mut queue = PartitionQueue { batches: batches.collect(), ..PartitionQueue::default() };
        assert_eq!(queue.take_next(&identity), BatchId(0));
        assert!(!queue.can_send(Timestamp(0), &identity));
        queue.on_acknowledged();
        queue.batches.pop_front();
        assert_eq!(queue.take_next(&identity), BatchId(1));
        assert!(queue.can_send(Timestamp(0), &identity), "now they go side by side");
    }

    /// Goal: a producer without an id that has one request in flight keeps the order also when a partition gets another leader, whom
    /// it could ask at once. Source: seed 20043 of clusters; Kafka's `guaranteeMessageOrder`.
    #[test]
    fn without_an_id_nothing_overtakes_a_batch() {
        for (max_in_flight, follows) in [(1, false), (2, true)] {
            let config =
                ProducerConfig { enable_idempotence: false, max_in_flight, ..ProducerConfig::default() };
            let identity = Identity::new(&config);
            let batches = (0..2).map(|number| Batch::new(BatchId(number), Timestamp(0), &config));
            let mut queue = PartitionQueue { batches: batches.collect(), ..PartitionQueue::default() };
            assert_eq!(queue.take_next(&identity), BatchId(0));
            assert_eq!(queue.can_send(Timestamp(0), &identity), follows);
        }
    }

    /// Source: seed 100891 of the workload `groups`.
    #[test]
    fn the_oldest_batch_stays_among_those_that_a_broker_remembers() {
        let config = ProducerConfig::default();
        let mut identity = Identity::new(&config);
        identity.on_asked();
        identity.on_assigned(9, 0);
        let batches = (0..7).map(|number| Batch::new(BatchId(number), Timestamp(0), &config));
        let mut queue = PartitionQueue { batches: batches.collect(), ..PartitionQueue::default() };
        queue.take_next(&identity);
        queue.on_acknowledged();
        for _ in 1..DUPLICATE_WINDOW {
            queue.take_next(&identity);
            queue.batches.remove(1);
        }
        assert!(!queue.can_send(Timestamp(0), &identity));
        queue.batches.pop_front();
        assert!(queue.can_send(Timestamp(0), &identity));
    }
}
