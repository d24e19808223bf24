//! The queues of all partitions, indexed by when each needs attention.
//!
//! The producer asks after every input which batches are due. The index answers without visiting idle partitions, so the
//! cost of a record does not depend on their number.

use alloc::vec::Vec;

use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Timestamp;
use klamm_common::types::TopicPartition;

use super::ProducerConfig;
use super::accumulator::PartitionQueue;
use super::identity::ProducerIdAndEpoch;
use crate::NodeRef;

/// When and why the queue of one partition needs attention.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// When the next batch is due, and the leader to send it to, if one is known.
    pub(super) send: Option<(Timestamp, Option<NodeRef>)>,
    /// When the oldest batch reaches `delivery.timeout.ms`. `None` if the queue is empty.
    pub(super) expiry: Option<Timestamp>,
    /// The sequence can be reset now.
    pub(super) can_reset: bool,
    /// The queue has batches that the transaction does not allow yet.
    pub(super) is_held: bool,
}

/// The state outside a queue on which its [`Plan`] depends, apart from metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Conditions {
    pub(super) identity: Option<ProducerIdAndEpoch>,
    pub(super) hurry: bool,
    /// Whether the transaction allows no partition (`None`), all of them, or those that it has added: see `Transaction::gate`.
    pub(super) gate: Option<usize>,
}

/// Partitions in the order of a time.
type Agenda = SortedSet<(Timestamp, TopicPartition)>;

/// Where the queue of a partition is kept, so that a record needs no lookup by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SlotId(usize);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Slot {
    partition: TopicPartition,
    queue: PartitionQueue,
    /// What the index holds for this queue.
    plan: Plan,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Index {
    /// By leader; `None` holds the partitions without one. No agenda is empty.
    send: SortedMap<Option<NodeRef>, Agenda>,
    expiry: Agenda,
    can_reset: SortedSet<TopicPartition>,
    held: SortedSet<TopicPartition>,
}

/// Every mutable access is recorded, and [`Queues::reindex`] brings the index up to date before it is read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Queues {
    slots: Vec<Slot>,
    ids: SortedMap<TopicPartition, SlotId>,
    index: Index,
    /// Queues whose plan may be outdated.
    changed: Vec<SlotId>,
    /// The conditions under which the plans were made; `None` if all of them may be outdated.
    planned_under: Option<Conditions>,
}

impl Queues {
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<&PartitionQueue> {
        self.ids.get(partition).map(|id| &self.slots[id.0].queue)
    }

    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut PartitionQueue> {
        let id = *self.ids.get(partition)?;
        if self.changed.last() != Some(&id) {
            self.changed.push(id);
        }
        Some(&mut self.slots[id.0].queue)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &PartitionQueue> {
        self.slots.iter().map(|slot| &slot.queue)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut PartitionQueue> {
        self.changed.extend((0..self.slots.len()).map(SlotId));
        self.slots.iter_mut().map(|slot| &mut slot.queue)
    }

    /// The slot of a partition, which stays valid for the life of the producer.
    pub(super) fn slot(&mut self, partition: TopicPartition) -> SlotId {
        *self.ids.entry(partition.clone()).or_insert_with(|| {
            self.slots.push(Slot { partition, queue: PartitionQueue::default(), plan: Plan::default() });
            SlotId(self.slots.len() - 1)
        })
    }

    /// Whether no queue has changed since the index was updated.
    pub(super) fn is_indexed(&self) -> bool {
        self.changed.is_empty()
    }

    /// Lets `append` add a record. Most records only grow a batch that stays open, which changes no plan.
    pub(super) fn append(
        &mut self,
        id: SlotId,
        config: &ProducerConfig,
        append: impl FnOnce(&TopicPartition, &mut PartitionQueue),
    ) {
        let Slot { partition, queue, .. } = &mut self.slots[id.0];
        let batches = queue.batches.len();
        append(partition, queue);
        let is_full = queue.batches.back().is_some_and(|batch| batch.size >= config.batch_size);
        if is_full || queue.batches.len() != batches {
            self.changed.push(id);
        }
    }

    /// Marks all plans as outdated, for example because leaders have changed.
    pub(super) fn invalidate(&mut self) {
        self.planned_under = None;
    }

    /// Replaces the plans that may be outdated.
    pub(super) fn reindex(
        &mut self,
        conditions: Conditions,
        plan: impl Fn(&TopicPartition, &PartitionQueue) -> Plan,
    ) {
        if self.planned_under.replace(conditions) != Some(conditions) {
            // The plan of an empty queue depends on no condition.
            self.changed.extend(self.index.expiry.iter().map(|(_, partition)| self.ids[partition]));
        }
        while let Some(id) = self.changed.pop() {
            let slot = &mut self.slots[id.0];
            let new = plan(&slot.partition, &slot.queue);
            self.index.replace(&slot.partition, &mut slot.plan, new);
        }
    }

    /// Each leader that has batches to receive, with the time at which the first one is due.
    pub(super) fn leaders(&self) -> impl Iterator<Item = (Option<&NodeRef>, Timestamp)> {
        let first = |agenda: &Agenda| agenda.first().expect("no agenda is empty").0;
        self.index().send.iter().map(move |(leader, agenda)| (leader.as_ref(), first(agenda)))
    }

    /// The partitions of a leader that have a batch due, in their own order.
    pub(super) fn due_for(&self, leader: &NodeRef, now: Timestamp) -> SortedSet<TopicPartition> {
        let agenda = self.index().send.get(&Some(leader.clone()));
        agenda.into_iter().flat_map(|agenda| until(agenda, now)).cloned().collect()
    }

    /// The partitions that have an expired batch or a sequence to reset, in their own order.
    pub(super) fn expired_or_resetting(&self, now: Timestamp) -> SortedSet<TopicPartition> {
        let index = self.index();
        until(&index.expiry, now).chain(&index.can_reset).cloned().collect()
    }

    /// When the first batch expires. `None` if there is no batch at all.
    pub(super) fn next_expiry(&self) -> Option<Timestamp> {
        self.index().expiry.first().map(|(at, _)| *at)
    }

    /// The partitions with batches that the transaction does not allow yet.
    pub(super) fn held(&self) -> &SortedSet<TopicPartition> {
        &self.index().held
    }

    /// Asserts that the index equals one that is built from nothing.
    pub(super) fn check(&self, plan: impl Fn(&TopicPartition, &PartitionQueue) -> Plan) {
        let mut expected = Index::default();
        for Slot { partition, queue, .. } in &self.slots {
            queue.check();
            expected.replace(partition, &mut Plan::default(), plan(partition, queue));
        }
        assert!(*self.index() == expected, "the index follows the queues");
    }

    fn index(&self) -> &Index {
        let is_current = self.changed.is_empty() && self.planned_under.is_some();
        assert!(is_current || self.slots.is_empty(), "the index is updated before it is read");
        &self.index
    }
}

impl Index {
    fn replace(&mut self, partition: &TopicPartition, old: &mut Plan, new: Plan) {
        if old.send != new.send {
            if let Some((at, leader)) = &old.send {
                let agenda = self.send.get_mut(leader).expect("the old plan is indexed");
                agenda.remove(&(*at, partition.clone()));
                if agenda.is_empty() {
                    self.send.remove(leader);
                }
            }
            if let Some((at, leader)) = &new.send {
                self.send.entry(leader.clone()).or_default().insert((*at, partition.clone()));
            }
        }
        if old.expiry != new.expiry {
            if let Some(at) = old.expiry {
                self.expiry.remove(&(at, partition.clone()));
            }
            if let Some(at) = new.expiry {
                self.expiry.insert((at, partition.clone()));
            }
        }
        let flags =
            [(&mut self.can_reset, old.can_reset, new.can_reset), (&mut self.held, old.is_held, new.is_held)];
        for (set, was, is) in flags {
            if is && !was {
                set.insert(partition.clone());
            } else if was && !is {
                set.remove(partition);
            }
        }
        *old = new;
    }
}

fn until(agenda: &Agenda, now: Timestamp) -> impl Iterator<Item = &TopicPartition> {
    agenda.iter().take_while(move |(at, _)| *at <= now).map(|(_, partition)| partition)
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use super::*;
    use crate::producer::batch::{Batch, BatchId};
    use crate::producer::{BorrowedRecord, RecordId};

    /// Goal: a record makes the producer look at its own partition at most, however many others have batches.
    #[test]
    fn a_record_replans_only_its_own_partition() {
        let config = ProducerConfig::default();
        let planned = Cell::new(0);
        let plan = |_: &TopicPartition, queue: &PartitionQueue| {
            planned.set(planned.get() + 1);
            Plan { expiry: queue.batches.front().map(|batch| batch.deadline), ..Plan::default() }
        };
        let mut queues = Queues::default();
        for number in 0..5_000_u16 {
            let partition = TopicPartition { topic: "t".into(), partition: i32::from(number % 1_000) };
            let slot = queues.slot(partition);
            queues.append(slot, &config, |_, queue| {
                if queue.batches.is_empty() {
                    queue.batches.push_back(Batch::new(BatchId(number.into()), Timestamp(0), &config));
                }
                queue.batches[0].push(RecordId(number.into()), &BorrowedRecord::default(), 0);
            });
            queues.reindex(Conditions::default(), plan);
        }
        assert_eq!(planned.get(), 1_000, "once for each new batch");
        queues.check(plan);
        let expiry = queues.next_expiry().expect("there are batches");
        assert!(queues.expired_or_resetting(Timestamp(0)).is_empty());
        assert_eq!(queues.expired_or_resetting(expiry).len(), 1_000);
    }
}
