//! What an operator can do.

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use klamm_service::Store;
use klamm_wire::Str;

use super::failure::{self, RecordCopy};
use super::metadata::Marks;
use super::meter::Meter;
use super::punctuation::Punctuations;
use super::{AnyOperator, PunctuationType, Schedule, TaskConfig, TaskStats};
use crate::error::{Error, Position, Result};
use crate::flaw::OperatorFlaw;
use crate::output::{Output, OutputRecord, Partitioning};
use crate::processor::Stores;
use crate::record::{Data, Record};
use crate::serdes::SerdeContext;
use crate::state::{State, StoreId};
use crate::topology::{PlannedNode, StoreRef, Subtopology, TopicRef};

/// The part of a task that its operators share.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub(super) config: TaskConfig,
    pub(super) partition: i32,
    pub(super) state: State,
    pub(super) stream_time: i64,
    pub(super) marks: Marks,
    pub(super) punctuations: Punctuations,
    /// The nodes that watch the stream time, ascending.
    pub(super) watchers: Vec<usize>,
    pub(super) wants_flush: bool,
    /// The input and the offset of the record that is being processed.
    pub(super) current: Option<(usize, i64)>,
    /// That record, if a handler may need it.
    pub(super) copy: RecordCopy,
    pub(super) last_record_ms: i64,
    pub(super) is_caught_up: bool,
    pub(super) stats: TaskStats,
    pub(super) meter: Meter,
    pub(super) skipped: Vec<Error>,
    /// The error that has stopped the task, kept here because a processor could ignore it.
    pub(super) failure: Option<Error>,
}

/// The task, as one node sees it.
pub(crate) struct Context<'a> {
    pub(super) plan: &'a Subtopology,
    pub(super) node: usize,
    /// The operators after this one. A child always comes after its parents, so no operator is borrowed twice.
    pub(super) downstream: &'a mut [Box<dyn AnyOperator>],
    pub(super) shared: &'a mut Shared,
    pub(super) disk: &'a dyn Store,
    pub(super) output: &'a mut Output,
    pub(super) global: Option<&'a mut State>,
    pub(super) resources: &'a dyn Any,
    pub(super) partition_counts: &'a BTreeMap<Str, i32>,
    pub(super) now_ms: i64,
}

impl<'a> Context<'a> {
    /// Passes a record to each child in turn. Only a node with several children clones it.
    pub(crate) fn forward<K: Data, V: Data>(&mut self, record: Record<K, V>) -> Result<()> {
        let Some((last, others)) = self.planned().children.split_last() else { return Ok(()) };
        for child in others {
            self.deliver(*child, &mut Some(record.clone()))?;
        }
        self.deliver(*last, &mut Some(record))
    }

    /// Passes a record to one child. They are numbered in the order in which they were added.
    pub(crate) fn forward_to<K: Data, V: Data>(&mut self, child: usize, record: Record<K, V>) -> Result<()> {
        self.deliver(self.planned().children[child], &mut Some(record))
    }

    /// Writes a record to a topic.
    pub(crate) fn send(&mut self, record: OutputRecord<'_>) {
        self.shared.meter.on_written(record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len));
        self.output.push(record);
    }

    /// Writes a value without a key, and with the system time, to any topic.
    pub(crate) fn report(&mut self, topic: &Str, value: &[u8]) {
        let (partitioning, timestamp) = (Partitioning::Default, self.now_ms);
        self.send(OutputRecord {
            topic,
            partitioning,
            timestamp,
            key: None,
            value: Some(value),
            headers: &[],
        });
    }

    /// Counts a record that is dropped, for example because it is late or has no key.
    pub(crate) fn drop_record(&mut self) {
        self.shared.stats.dropped += 1;
    }

    /// A store of this task or a global one, for `state.key_value(id, disk)` and the like.
    ///
    /// # Panics
    /// If the store is not connected to a node of this subtopology.
    pub(crate) fn state(&mut self, store: StoreRef) -> (&mut State, StoreId, &'a dyn Store) {
        let names = &self.plan.names;
        match (self.plan.store_id(store), names.global_id(store), &mut self.global) {
            (Some(id), ..) => (&mut self.shared.state, id, self.disk),
            (None, Some(id), Some(global)) => (global, id, self.disk),
            _ => panic!("the store of {} is not available in this task", names.changelog(store)),
        }
    }

    /// Whether this task has the store. A table's store may exist only because another operator needs it.
    pub(crate) fn has_store(&self, store: StoreRef) -> bool {
        self.plan.store_id(store).is_some()
    }

    /// The full name of a topic.
    pub(crate) fn topic(&self, topic: TopicRef) -> &'a Str {
        self.plan.names.topic(topic)
    }

    /// The number of partitions of a topic that the topology writes, if it is known.
    pub(crate) fn partition_count(&self, topic: &str) -> Option<i32> {
        self.partition_counts.get(topic).copied()
    }

    /// The context for the serde of a topic's keys or values.
    pub(crate) fn serde_context<'b>(&self, topic: &'b str, is_key: bool) -> SerdeContext<'b>
    where
        'a: 'b,
    {
        SerdeContext { topic, is_key, headers: &[], resources: self.resources }
    }

    /// The context for the serde of a store's keys or values.
    pub(crate) fn store_context(&self, store: StoreRef, is_key: bool) -> SerdeContext<'a> {
        self.serde_context(self.plan.names.changelog(store), is_key)
    }

    /// Whether this node must set `Change::old`.
    pub(crate) fn sends_old_values(&self) -> bool {
        self.planned().sends_old_values
    }

    /// The description of this node.
    pub(crate) fn planned(&self) -> &'a PlannedNode {
        &self.plan.nodes[self.node]
    }

    /// The subtopology of this task.
    pub(crate) fn subtopology(&self) -> &'a Subtopology {
        self.plan
    }

    /// Whether a bug is injected.
    pub(crate) fn has_flaw(&self, flaw: OperatorFlaw) -> bool {
        flaw.is_on(self.shared.config.flaw)
    }

    /// The partition of this task.
    pub(crate) fn partition(&self) -> i32 {
        self.shared.partition
    }

    /// The input record that is being processed.
    pub(crate) fn position(&self) -> Option<Position> {
        let (input, offset) = self.shared.current?;
        Some(Position { topic: self.plan.inputs[input].topic.clone(), partition: self.partition(), offset })
    }

    /// The highest timestamp that the task has seen, also before a restart; -1 at first.
    pub(crate) fn stream_time(&self) -> i64 {
        self.shared.stream_time
    }

    /// The system time.
    pub(crate) fn now_ms(&self) -> i64 {
        self.now_ms
    }

    /// The system time of the task's last record or of its start, if no input has a record that waits.
    pub(crate) fn idle_since_ms(&self) -> Option<i64> {
        self.shared.is_caught_up.then_some(self.shared.last_record_ms)
    }

    /// A value from [`Context::set_mark`], possibly from before a restart.
    pub(crate) fn mark(&self, name: &str) -> Option<i64> {
        self.shared.marks.get(name).copied()
    }

    /// Sets a value that is committed with the offsets. If those of the inputs differ, the highest is restored.
    /// Kafka uses the name of the operator's store.
    pub(crate) fn set_mark(&mut self, name: &str, mark: i64) {
        match self.shared.marks.get_mut(name) {
            Some(known) => *known = mark,
            None => drop(self.shared.marks.insert(name.to_owned(), mark)),
        }
    }

    /// Has this node's `punctuate` called at a positive interval.
    pub(crate) fn schedule(&mut self, interval_ms: i64, clock: PunctuationType) -> Schedule {
        let due_ms = match clock {
            PunctuationType::StreamTime => 0,
            PunctuationType::WallClockTime => self.now_ms.saturating_add(interval_ms),
        };
        self.shared.punctuations.add(self.node, clock, interval_ms, due_ms)
    }

    /// Ends a punctuation.
    pub(crate) fn cancel(&mut self, schedule: Schedule) {
        self.shared.punctuations.cancel(schedule);
    }

    /// Starts the calls of this node's `advance`. Call it in `init`.
    pub(crate) fn watch_stream_time(&mut self) {
        self.shared.watchers.push(self.node);
    }

    /// Has all caches flushed after the current record or punctuation.
    pub(crate) fn request_flush(&mut self) {
        self.shared.wants_flush = true;
    }

    /// These stores of the task, and the global ones. Writes get this timestamp.
    pub(crate) fn stores<'b>(&'b mut self, connected: &'b [StoreRef], timestamp: i64) -> Stores<'b> {
        let local = (&mut self.shared.state, &self.plan.stores[..]);
        let global = self.global.as_deref_mut().map(|state| (state, &self.plan.names.global_stores[..]));
        Stores::new(local, global, self.disk, self.resources).among(connected).writable(timestamp)
    }

    /// The same context with a shorter lifetime.
    pub(crate) fn reborrow(&mut self) -> Context<'_> {
        Context {
            downstream: self.downstream,
            shared: self.shared,
            output: self.output,
            global: self.global.as_deref_mut(),
            ..*self
        }
    }

    fn deliver(&mut self, child: usize, record: &mut dyn Any) -> Result<()> {
        self.check_meter()?;
        let mut cx = self.reborrow();
        let from_child = &mut std::mem::take(&mut cx.downstream)[child - cx.node - 1..];
        let (operator, downstream) = from_child.split_first_mut().expect("a child follows its parent");
        (cx.node, cx.downstream) = (child, downstream);
        cx.catch(|cx| operator.process(cx, record)).or_else(|error| cx.handle(error))
    }

    /// Turns a panic into an error.
    pub(super) fn catch(&mut self, call: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        catch_unwind(AssertUnwindSafe(|| call(self)))
            .unwrap_or_else(|panic| Err(failure::of_panic(&*panic).into()))
    }
}
