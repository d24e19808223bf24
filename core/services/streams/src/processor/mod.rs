//! The processor API: user-defined operators with stores and punctuation.

mod attach;
mod builder;
mod key_value;
mod stores;
#[cfg(test)]
mod tests;
mod windowed;

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use klamm_wire::Str;

pub use attach::processor_fn;
pub use builder::StoreBuilder;
pub use key_value::KeyValueStore;
pub(crate) use stores::Group;
pub use stores::Stores;
pub use windowed::{SessionStore, WindowStore, WindowedEntry};

use crate::dsl::millis;
use crate::engine::{Context, PunctuationType, Schedule};
use crate::error::{Error, Position, Result};
use crate::record::{Data, Record};

/// A user-defined operator for records of `K` and `V`.
///
/// Each task gets its own clone. Its fields are lost when the task moves or restarts; state that must survive belongs in a store.
/// An error or a panic goes to the processing error handler.
pub trait Processor<K, V>: Clone + Send + Sync + 'static {
    /// The key of the records that it forwards.
    type Key: Data;
    /// The value of the records that it forwards.
    type Value: Data;

    /// Called before the first record, when the stores have been restored. It cannot forward records.
    fn init(&mut self, _cx: &mut ProcessorContext<'_, Self::Key, Self::Value>) -> Result<()> {
        Ok(())
    }

    /// Processes one record.
    fn process(
        &mut self,
        cx: &mut ProcessorContext<'_, Self::Key, Self::Value>,
        record: Record<K, V>,
    ) -> Result<()>;

    /// Called when a punctuation from [`ProcessorContext::schedule`] is due, with the time of its clock.
    fn punctuate(
        &mut self,
        _cx: &mut ProcessorContext<'_, Self::Key, Self::Value>,
        _schedule: Schedule,
        _timestamp: i64,
    ) -> Result<()> {
        Ok(())
    }
}

/// What a [`Processor`] that forwards records of `K` and `V` can do.
pub struct ProcessorContext<'a, K, V> {
    cx: Context<'a>,
    /// That of the current record or punctuation; `None` in `init`.
    timestamp: Option<i64>,
    output: PhantomData<fn(K, V)>,
}

impl<'a, K: Data, V: Data> ProcessorContext<'a, K, V> {
    fn new(cx: &'a mut Context<'_>, timestamp: Option<i64>) -> Self {
        Self { cx: cx.reborrow(), timestamp, output: PhantomData }
    }

    /// Passes a record to all downstream operators, which process it before this returns.
    ///
    /// # Errors
    /// If one of them has failed. Return the error: the task stops in any case.
    pub fn forward(&mut self, record: Record<K, V>) -> Result<()> {
        self.check(&record)?;
        self.cx.forward(record)
    }

    /// Like [`Self::forward`], only to the next operator that has this name.
    pub fn forward_to(&mut self, child: &str, record: Record<K, V>) -> Result<()> {
        self.check(&record)?;
        let nodes = &self.cx.subtopology().nodes;
        let index = self.cx.planned().children.iter().position(|index| &*nodes[*index].name == child);
        self.cx.forward_to(
            index.ok_or_else(|| Error::new(format_args!("it has no child named {child}")))?,
            record,
        )
    }

    /// Writes a value without a key to a topic that is not part of the topology, such as a log. The record has the system
    /// time, and is in the same transaction as the other output.
    pub fn report(&mut self, topic: &Str, value: &[u8]) {
        self.cx.report(topic, value);
    }

    /// Counts work, so that the runtime ends its round in time. A step takes some nanoseconds.
    #[doc(hidden)]
    pub fn charge(&mut self, steps: usize) {
        self.cx.charge(steps);
    }

    /// The stores that the processor was added with, and the global stores.
    pub fn stores(&mut self) -> Stores<'_> {
        self.cx.stores(&self.cx.planned().stores, self.timestamp.unwrap_or(0))
    }

    /// Has [`Processor::punctuate`] called at an interval. Intervals that have passed unnoticed are skipped.
    ///
    /// # Panics
    /// If the interval is less than 1 ms.
    pub fn schedule(&mut self, interval: Duration, clock: PunctuationType) -> Schedule {
        self.cx.schedule(millis(interval), clock)
    }

    /// Ends a punctuation.
    pub fn cancel(&mut self, schedule: Schedule) {
        self.cx.cancel(schedule);
    }

    /// The input record that has caused this call. There is none in a punctuation, or when a cache is flushed.
    pub fn position(&self) -> Option<Position> {
        self.cx.position()
    }

    /// The partition of the task.
    pub fn partition(&self) -> i32 {
        self.cx.partition()
    }

    /// The highest timestamp that the task has seen; -1 at first.
    pub fn stream_time_ms(&self) -> i64 {
        self.cx.stream_time()
    }

    /// The system time, which tests and the simulator control.
    pub fn system_time_ms(&self) -> i64 {
        self.cx.now_ms()
    }

    fn check(&self, record: &Record<K, V>) -> Result<()> {
        match (self.timestamp, record.timestamp) {
            (None, _) => Err(Error::new("a processor cannot forward records in init")),
            (_, timestamp @ ..0) => {
                Err(Error::new(format_args!("it has forwarded the negative timestamp {timestamp}")))
            }
            _ => Ok(()),
        }
    }
}

impl<K, V> fmt::Debug for ProcessorContext<'_, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProcessorContext").field("processor", &self.cx.planned().name).finish_non_exhaustive()
    }
}
