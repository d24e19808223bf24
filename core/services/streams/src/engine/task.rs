//! A task: the operators and stores of one partition of a subtopology.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use klamm_service::{Store, StoreError};
use klamm_wire::Str;

use super::context::Shared;
use super::failure::{self, RecordCopy};
use super::source::{Decoding, Undecoded};
use super::{AnyOperator, AnySource, Context, PunctuationType, RawRecord, TaskConfig, metadata};
use crate::error::{Error, Result};
use crate::output::{Output, OutputRecord, Partitioning};
use crate::processor::{Group, Stores};
use crate::serdes::{Requirement, SerdeContext};
use crate::state::{State, StoreId};
use crate::topology::Subtopology;

/// What a task uses during one call.
#[non_exhaustive]
pub struct Io<'a> {
    /// The local store. Only [`State::persist`] writes to it.
    pub disk: &'a dyn Store,
    /// Receives output, repartition, changelog and dead-letter records.
    pub output: &'a mut Output,
    /// The system time, in milliseconds since the epoch.
    pub now_ms: i64,
    /// The task of [`crate::Plan::global`], which must use the same `disk`. `None` in calls of that task itself.
    pub global: Option<&'a mut Task>,
    /// The numbers of partitions of the sink topics, for custom partitioners.
    pub partition_counts: &'a BTreeMap<Str, i32>,
    /// Passed to serdes as [`SerdeContext::resources`].
    pub resources: &'a dyn Any,
}

impl<'a> Io<'a> {
    /// Without global stores, partition counts and resources.
    pub fn new(disk: &'a dyn Store, output: &'a mut Output, now_ms: i64) -> Self {
        static NO_COUNTS: BTreeMap<Str, i32> = BTreeMap::new();
        Self { disk, output, now_ms, global: None, partition_counts: &NO_COUNTS, resources: &() }
    }
}

/// The result of [`Task::offer`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Offer {
    /// The record has this timestamp, and waits for [`Task::process`].
    Ready(i64),
    /// The record is consumed: a handler has skipped it, or its timestamp is negative.
    Skipped,
    /// Offer the record again when a deserializer's requirement is among the resources.
    Pending(Requirement),
}

/// Counters of a task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TaskStats {
    /// Input records that were processed.
    pub processed: u64,
    /// Records that an operator has dropped, for example because they were late or had no key.
    pub dropped: u64,
    /// Errors after which a handler has continued.
    pub skipped: u64,
}

#[derive(Clone)]
struct Input {
    sources: Vec<(usize, Box<dyn AnySource>)>,
    /// The offset and the timestamp of the record that the sources keep.
    head: Option<(i64, i64)>,
    copy: RecordCopy,
    partition_time: i64,
}

/// The operators and stores of one partition of a subtopology. A clone shares no mutable state with its original.
///
/// 1. [`Task::open`], then restore the changelogs through [`Task::state_mut`]. A standby task stays at this step.
/// 2. [`Task::start`].
/// 3. [`Task::offer`] the next record of each input, and [`Task::process`] the one with the lowest timestamp.
/// 4. To commit: [`Task::flush`], send the output, and commit the offsets with [`Task::commit_metadata`].
///
/// After an error, discard the task with its uncommitted output and state.
#[derive(Clone)]
pub struct Task {
    plan: Arc<Subtopology>,
    operators: Vec<Box<dyn AnyOperator>>,
    inputs: Vec<Input>,
    shared: Shared,
}

impl Task {
    /// A task whose stores are the keys of `disk` that begin with `prefix`.
    pub fn open(
        subtopology: &Arc<Subtopology>,
        partition: i32,
        config: TaskConfig,
        disk: &dyn Store,
        prefix: &[u8],
    ) -> Result<Self, StoreError> {
        let specs: Vec<_> = subtopology.stores.iter().map(|store| store.spec.clone()).collect();
        let inputs = subtopology.inputs.iter().map(|input| Input {
            sources: input.sources.clone(),
            head: None,
            copy: RecordCopy::default(),
            partition_time: -1,
        });
        let shared = Shared {
            state: State::open(disk, prefix, &specs, config.budget)?,
            config,
            partition,
            stream_time: -1,
            marks: BTreeMap::new(),
            punctuations: Default::default(),
            watchers: Vec::new(),
            wants_flush: false,
            current: None,
            copy: RecordCopy::default(),
            last_record_ms: 0,
            is_caught_up: false,
            stats: TaskStats::default(),
            meter: Default::default(),
            skipped: Vec::new(),
            failure: None,
        };
        Ok(Self { plan: subtopology.clone(), operators: Vec::new(), inputs: inputs.collect(), shared })
    }

    /// Its subtopology.
    pub fn subtopology(&self) -> &Arc<Subtopology> {
        &self.plan
    }

    /// Its stores, in the order of [`Subtopology::stores`].
    pub fn state(&self) -> &State {
        &self.shared.state
    }

    /// Its stores, for restoring, persisting and querying them.
    pub fn state_mut(&mut self) -> &mut State {
        &mut self.shared.state
    }

    /// Its stores with their types, for reading.
    pub fn stores<'a>(&'a mut self, disk: &'a dyn Store, resources: &'a dyn Any) -> Stores<'a> {
        Stores::new(self.store_group(), None, disk, resources)
    }

    pub(crate) fn store_group(&mut self) -> Group<'_> {
        (&mut self.shared.state, &self.plan.stores)
    }

    /// Takes the times from the metadata of an input's committed offset. Call it before [`Task::start`].
    pub fn restore_metadata(&mut self, input: usize, metadata: &str) {
        let Some((partition_time, marks)) = metadata::decode(metadata) else { return };
        self.inputs[input].partition_time = partition_time;
        self.shared.stream_time = self.shared.stream_time.max(partition_time);
        for (name, mark) in marks {
            let known = self.shared.marks.entry(name).or_insert(mark);
            *known = mark.max(*known);
        }
    }

    /// The metadata to commit with the offset of an input.
    pub fn commit_metadata(&self, input: usize) -> String {
        metadata::encode(self.inputs[input].partition_time, &self.shared.marks)
    }

    /// Creates and initializes the operators, once the stores are restored.
    pub fn start(&mut self, io: &mut Io<'_>) -> Result<()> {
        self.shared.last_record_ms = io.now_ms;
        self.operators = self.plan.nodes.iter().map(|node| (node.factory)()).collect();
        for node in 0..self.operators.len() {
            let (operator, _, mut cx) = self.enter(io, node);
            cx.catch(|cx| operator.init(cx)).map_err(|error| cx.fail(error))?;
        }
        // These punctuations ran before the offsets were committed.
        while self
            .shared
            .punctuations
            .take_due(PunctuationType::StreamTime, self.shared.stream_time)
            .is_some()
        {}
        self.finish(io)
    }

    /// Decodes the next record of an input, which is an index of [`Subtopology::inputs`].
    ///
    /// # Panics
    /// If the task has not started, or the input's previous record still waits.
    pub fn offer(&mut self, io: &mut Io<'_>, input: usize, record: RawRecord<'_>) -> Result<Offer> {
        let Input { sources, head, copy, partition_time } = &mut self.inputs[input];
        assert!(head.is_none(), "an input has at most one waiting record");
        let key = SerdeContext::key(&self.plan.inputs[input].topic, io.resources);
        let key = SerdeContext { headers: record.headers, ..key };
        let decoding = Decoding { record: &record, key, partition_time: *partition_time, now_ms: io.now_ms };
        let mut timestamp = -1;
        for (node, source) in sources {
            let decoded = catch_unwind(AssertUnwindSafe(|| source.decode(&decoding)));
            match decoded.unwrap_or_else(|panic| Err(Undecoded::Failed(failure::of_panic(&*panic)))) {
                Ok(extracted) => timestamp = timestamp.max(extracted),
                Err(Undecoded::Pending(requirement)) => return Ok(Offer::Pending(requirement)),
                Err(Undecoded::Failed(kind)) => {
                    let node = *node;
                    return self.reject(io, (input, node), &record, kind.into());
                }
            }
        }
        if timestamp < 0 {
            self.shared.stats.dropped += 1;
            return Ok(Offer::Skipped);
        }
        let config = &self.shared.config;
        if config.processing_handler.0.is_some() || config.serialization_handler.0.is_some() {
            copy.set(&record);
        }
        *head = Some((record.offset, timestamp));
        Ok(Offer::Ready(timestamp))
    }

    /// The input whose waiting record has the lowest timestamp; the first one among equals.
    pub fn next_input(&self) -> Option<usize> {
        let heads = self.inputs.iter().enumerate().filter_map(|(index, input)| Some((input.head?.1, index)));
        heads.min().map(|(_, index)| index)
    }

    /// Passes the waiting record of an input through all operators, then runs the stream-time punctuations that are due.
    ///
    /// # Panics
    /// If no record waits.
    pub fn process(&mut self, io: &mut Io<'_>, input: usize) -> Result<()> {
        let Input { head, copy, partition_time, .. } = &mut self.inputs[input];
        let (offset, timestamp) = head.take().expect("a record waits");
        *partition_time = timestamp.max(*partition_time);
        let shared = &mut self.shared;
        shared.last_record_ms = io.now_ms;
        shared.stats.processed += 1;
        shared.meter.begin_call();
        std::mem::swap(copy, &mut shared.copy);
        if timestamp > shared.stream_time {
            self.advance(io, timestamp)?;
        }
        self.shared.current = Some((input, offset));
        for index in 0..self.inputs[input].sources.len() {
            let node = self.inputs[input].sources[index].0;
            let (_, inputs, mut cx) = self.enter(io, node);
            cx.catch(|cx| inputs[input].sources[index].1.forward(cx)).or_else(|error| cx.handle(error))?;
        }
        self.shared.current = None;
        self.run_punctuations(io, PunctuationType::StreamTime, self.shared.stream_time)
    }

    /// Runs the wall-clock punctuations that are due.
    pub fn punctuate(&mut self, io: &mut Io<'_>) -> Result<()> {
        self.shared.meter.begin_call();
        self.run_punctuations(io, PunctuationType::WallClockTime, io.now_ms)
    }

    /// The system time at which [`Task::punctuate`] has work.
    pub fn next_punctuation_ms(&self) -> Option<i64> {
        self.shared.punctuations.next_ms(PunctuationType::WallClockTime)
    }

    /// Sets whether every input has been processed to its end. Only then may windows close by the clock.
    pub fn set_caught_up(&mut self, is_caught_up: bool) {
        self.shared.is_caught_up = is_caught_up;
    }

    /// Flushes the caches into the downstream operators and the changelogs.
    pub fn flush(&mut self, io: &mut Io<'_>) -> Result<()> {
        self.shared.meter.begin_call();
        for node in 0..self.operators.len() {
            if !self.plan.nodes[node].stores.is_empty() {
                let (operator, _, mut cx) = self.enter(io, node);
                cx.catch(|cx| operator.flush(cx)).map_err(|error| cx.fail(error))?;
            }
        }
        self.shared.wants_flush = false;
        // The stores of the processor API have no operator that forwards their updates.
        for store in 0..self.plan.stores.len() {
            self.shared.state.flush(StoreId(store));
        }
        self.finish(io)
    }

    /// The highest timestamp so far; -1 at first.
    pub fn stream_time(&self) -> i64 {
        self.shared.stream_time
    }

    /// Its counters.
    pub fn stats(&self) -> TaskStats {
        self.shared.stats
    }

    /// All work that its processors have reported.
    #[doc(hidden)]
    pub fn steps(&self) -> u64 {
        self.shared.meter.steps
    }

    /// The first few errors since the last call after which a handler has continued, for the log.
    pub fn take_skipped(&mut self) -> Vec<Error> {
        std::mem::take(&mut self.shared.skipped)
    }

    #[cold]
    fn reject(
        &mut self,
        io: &mut Io<'_>,
        at: (usize, usize),
        record: &RawRecord<'_>,
        error: Error,
    ) -> Result<Offer> {
        let (input, node) = at;
        self.shared.current = Some((input, record.offset));
        self.shared.copy.set(record);
        self.enter(io, node).2.handle(error)?;
        self.shared.current = None;
        Ok(Offer::Skipped)
    }

    fn advance(&mut self, io: &mut Io<'_>, stream_time: i64) -> Result<()> {
        self.shared.stream_time = stream_time;
        for index in 0..self.shared.watchers.len() {
            let (operator, _, mut cx) = self.enter(io, self.shared.watchers[index]);
            cx.catch(|cx| operator.advance(cx)).map_err(|error| cx.fail(error))?;
        }
        Ok(())
    }

    fn run_punctuations(&mut self, io: &mut Io<'_>, clock: PunctuationType, time_ms: i64) -> Result<()> {
        while let Some((node, schedule)) = self.shared.punctuations.take_due(clock, time_ms) {
            let (operator, _, mut cx) = self.enter(io, node);
            cx.catch(|cx| operator.punctuate(cx, schedule, time_ms)).or_else(|error| cx.handle(error))?;
        }
        if self.shared.wants_flush || self.shared.state.cache_is_full() {
            self.flush(io)
        } else {
            self.finish(io)
        }
    }

    /// Moves the new changelog records to the output.
    fn finish(&mut self, io: &mut Io<'_>) -> Result<()> {
        if let Some(failure) = &self.shared.failure {
            return Err(failure.clone());
        }
        for record in self.shared.state.drain_changelog() {
            io.output.push(OutputRecord {
                topic: &self.plan.stores[record.store.0].topic,
                partitioning: Partitioning::Fixed(self.shared.partition),
                timestamp: record.timestamp,
                key: Some(&record.key),
                value: record.value.as_deref(),
                headers: &record.headers,
            });
        }
        Ok(())
    }

    fn enter<'a>(
        &'a mut self,
        io: &'a mut Io<'_>,
        node: usize,
    ) -> (&'a mut Box<dyn AnyOperator>, &'a mut [Input], Context<'a>) {
        let (operator, downstream) = self.operators[node..].split_first_mut().expect("the task has started");
        let cx = Context {
            plan: &self.plan,
            node,
            downstream,
            shared: &mut self.shared,
            disk: io.disk,
            output: io.output,
            global: io.global.as_deref_mut().map(Self::state_mut),
            resources: io.resources,
            partition_counts: io.partition_counts,
            now_ms: io.now_ms,
        };
        (operator, &mut self.inputs, cx)
    }
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Task")
            .field("subtopology", &self.plan.id)
            .field("shared", &self.shared)
            .finish_non_exhaustive()
    }
}
