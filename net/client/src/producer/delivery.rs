//! The results of records, in blocks: one allocation serves [`BLOCK`] records, and only a task that waits is woken.

use std::collections::VecDeque;
use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use klamm_client::producer::RecordId;
use klamm_common::types::Offset;

use crate::error::{Error, Result};

const BLOCK: usize = 64;

/// Where a record was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordMetadata {
    /// The partition of the record's topic.
    pub partition: i32,
    /// `None` with `acks=0`, and if the broker only recognised a duplicate of a retried batch.
    pub offset: Option<Offset>,
    /// The broker's timestamp with `LogAppendTime`, otherwise the record's.
    pub timestamp_ms: i64,
}

/// The future result of a record that the producer has accepted.
///
/// The record is sent whether or not this is awaited. If it is dropped and the record fails, the next
/// [`flush`](super::Producer::flush) or [`close`](super::Producer::close) returns the error.
pub struct Delivery {
    /// `None` once the result was returned.
    block: Option<Arc<Block>>,
    index: usize,
}

struct Block {
    slots: Mutex<[Slot; BLOCK]>,
    unobserved: Unobserved,
}

/// The first failure that no [`Delivery`] has returned.
type Unobserved = Arc<Mutex<Option<Error>>>;

enum Slot {
    Pending(Option<Waker>),
    Done(Result<RecordMetadata>),
    /// Its [`Delivery`] has returned the result, or was dropped.
    Released,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Delivery {
    /// The result, if it is there. After that the future must not be polled.
    pub fn try_result(&mut self) -> Option<Result<RecordMetadata>> {
        self.take(None)
    }

    fn take(&mut self, waker: Option<&Waker>) -> Option<Result<RecordMetadata>> {
        let mut slots = lock(&self.block.as_ref().expect("the result was returned already").slots);
        if let Slot::Pending(waiting) = &mut slots[self.index] {
            if let Some(waker) =
                waker.filter(|waker| !waiting.as_ref().is_some_and(|old| old.will_wake(waker)))
            {
                *waiting = Some(waker.clone());
            }
            return None;
        }
        let Slot::Done(result) = std::mem::replace(&mut slots[self.index], Slot::Released) else {
            unreachable!("only this delivery releases its slot")
        };
        drop(slots);
        self.block = None;
        Some(result)
    }
}

impl Future for Delivery {
    type Output = Result<RecordMetadata>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.take(Some(cx.waker())).map_or(Poll::Pending, Poll::Ready)
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        let Some(block) = &self.block else { return };
        if let Slot::Done(Err(error)) = std::mem::replace(&mut lock(&block.slots)[self.index], Slot::Released)
        {
            lock(&block.unobserved).get_or_insert(error);
        }
    }
}

impl fmt::Debug for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Delivery").finish_non_exhaustive()
    }
}

/// The records without a result. Record ids count up, so an id names a block and a slot.
#[derive(Default)]
pub(super) struct Deliveries {
    /// From block number `first` on: the block until all its records have a result, and a bit for each record that has none.
    blocks: VecDeque<(Option<Arc<Block>>, u64)>,
    first: u64,
    next_id: u64,
    unobserved: Unobserved,
}

impl Deliveries {
    pub(super) fn add(&mut self) -> (RecordId, Delivery) {
        let id = self.next_id;
        let index = (id % BLOCK as u64) as usize;
        if index == 0 {
            let slots = Mutex::new([const { Slot::Pending(None) }; BLOCK]);
            self.blocks
                .push_back((Some(Arc::new(Block { slots, unobserved: Arc::clone(&self.unobserved) })), 0));
        }
        self.next_id += 1;
        let (block, open) = self.blocks.back_mut().expect("a block with free slots is kept");
        *open |= 1 << index;
        (RecordId(id), Delivery { block: block.clone(), index })
    }

    pub(super) fn complete(&mut self, id: RecordId, result: Result<RecordMetadata>) {
        let (number, index) = (id.0 / BLOCK as u64, (id.0 % BLOCK as u64) as usize);
        let (block, open) = &mut self.blocks[(number - self.first) as usize];
        assert!(*open & (1 << index) != 0, "a record has one result");
        *open &= !(1 << index);
        let mut slots = lock(&block.as_ref().expect("it had an open record").slots);
        match (&mut slots[index], result) {
            (Slot::Released, Ok(_)) => {}
            (Slot::Released, Err(error)) => drop(lock(&self.unobserved).get_or_insert(error)),
            (slot, result) => {
                if let Slot::Pending(Some(waker)) = std::mem::replace(slot, Slot::Done(result)) {
                    // The task may run at once, on another thread.
                    drop(slots);
                    waker.wake();
                    return self.release(number);
                }
            }
        }
        drop(slots);
        self.release(number);
    }

    /// Frees a block that is full and complete.
    fn release(&mut self, number: u64) {
        let (block, open) = &mut self.blocks[(number - self.first) as usize];
        if *open == 0 && number < self.next_id / BLOCK as u64 {
            *block = None;
            while self.blocks.pop_front_if(|(block, _)| block.is_none()).is_some() {
                self.first += 1;
            }
        }
    }

    /// The id of the next record.
    pub(super) fn end(&self) -> u64 {
        self.next_id
    }

    /// The lowest id without a result.
    pub(super) fn start(&self) -> u64 {
        match self.blocks.front() {
            Some((_, open @ 1..)) => self.first * BLOCK as u64 + u64::from(open.trailing_zeros()),
            _ => self.next_id,
        }
    }

    pub(super) fn fail_all(&mut self, error: &Error) {
        while self.start() < self.next_id {
            self.complete(RecordId(self.start()), Err(error.clone()));
        }
    }

    pub(super) fn take_unobserved(&self) -> Result<()> {
        lock(&self.unobserved).take().map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use klamm_common::rng::Rng;

    use super::*;

    #[test]
    fn each_record_gets_its_own_result_in_any_order() {
        for seed in 0..20 {
            let mut rng = Rng::new(seed);
            let (mut deliveries, mut open) = (Deliveries::default(), BTreeMap::new());
            for _ in 0..2_000 {
                if open.is_empty() || rng.below(100) < 45 + seed {
                    let (id, delivery) = deliveries.add();
                    open.insert(id.0, delivery);
                } else {
                    let id = *open.keys().nth(rng.below(open.len().min(80) as u64) as usize).expect("an id");
                    let mut delivery = open.remove(&id).expect("it is open");
                    assert!(delivery.try_result().is_none());
                    let written = RecordMetadata { partition: 0, offset: Some(id as i64), timestamp_ms: 0 };
                    deliveries.complete(RecordId(id), Ok(written));
                    assert_eq!(delivery.try_result().expect("a result").expect("written"), written);
                }
                assert_eq!(
                    deliveries.start(),
                    open.keys().next().copied().unwrap_or(deliveries.end()),
                    "seed {seed}"
                );
            }
            deliveries.fail_all(&Error::closed());
            assert!(deliveries.blocks.len() <= 1, "complete blocks are freed");
            assert!(
                open.values_mut().all(|delivery| delivery.try_result().is_some_and(|result| result.is_err()))
            );
            assert!(deliveries.take_unobserved().is_ok(), "every failure was returned");
        }
    }

    #[test]
    fn the_failure_of_a_dropped_delivery_is_kept() {
        for is_dropped_first in [false, true] {
            let mut deliveries = Deliveries::default();
            let (id, delivery) = deliveries.add();
            let kept = (!is_dropped_first).then_some(delivery);
            deliveries.complete(id, Err(Error::closed()));
            drop(kept);
            assert!(deliveries.take_unobserved().is_err());
            assert!(deliveries.take_unobserved().is_ok());
        }
    }
}
