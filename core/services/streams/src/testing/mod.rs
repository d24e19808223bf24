//! Runs a topology without a broker.

mod queue;
mod topic;

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use klamm_service::MemoryStore;
use klamm_wire::Str;

use self::queue::ByTime;
pub use self::topic::TestTopic;
use crate::dsl::millis;
use crate::engine::{Io, Offer, RawRecord, Task, TaskConfig, TaskStats};
use crate::error::{Error, ErrorKind, Result};
use crate::output::Output;
use crate::processor::Stores;
use crate::record::Record;
use crate::topology::{Plan, Topology};

/// A record as it is in a topic.
pub type BytesRecord = Record<Bytes, Bytes>;

/// The settings of a [`TopologyTestDriver`].
#[non_exhaustive]
pub struct TestConfig {
    /// The prefix of the internal topics; `test` by default.
    pub application_id: String,
    /// The error handlers and the size of the cache.
    pub task: TaskConfig,
    /// The system time at the start; 0 by default.
    pub start_ms: i64,
    /// Whether caches are flushed after every record, as in Java; true by default. If not, call [`TopologyTestDriver::commit`].
    pub commits_every_record: bool,
    /// What serdes get as [`crate::SerdeContext::resources`].
    pub resources: Box<dyn Any + Send>,
}

impl Default for TestConfig {
    fn default() -> Self {
        let task = TaskConfig::default();
        Self {
            application_id: "test".to_owned(),
            task,
            start_ms: 0,
            commits_every_record: true,
            resources: Box::new(()),
        }
    }
}

impl fmt::Debug for TestConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestConfig").field("application_id", &self.application_id).finish_non_exhaustive()
    }
}

/// Runs a topology in memory, one record at a time, like Java's class of this name.
///
/// Every topic has one partition, and all subtopologies share one task and its stream time. Each call returns when its record has
/// passed through the whole topology, including repartition topics. The system time moves only on request. After an error,
/// create a new driver.
#[derive(Debug)]
pub struct TopologyTestDriver {
    task: Option<Task>,
    global: Option<Task>,
    host: Host,
    /// The records of each input that the task has not been offered.
    waiting: Vec<Backlog>,
    /// The inputs that have a record in the task.
    ready: ByTime,
    next_offsets: BTreeMap<Str, i64>,
    produced: BTreeMap<Str, VecDeque<BytesRecord>>,
}

#[derive(Clone, Debug, Default)]
struct Backlog {
    records: VecDeque<(i64, BytesRecord)>,
    is_ready: bool,
}

/// What a runtime would provide.
#[derive(Debug)]
struct Host {
    config: TestConfig,
    disk: MemoryStore,
    output: Output,
    partition_counts: BTreeMap<Str, i32>,
    now_ms: i64,
}

impl Host {
    fn io<'a>(&'a mut self, global: Option<&'a mut Task>) -> Io<'a> {
        let (partition_counts, resources) = (&self.partition_counts, &*self.config.resources);
        Io { global, partition_counts, resources, ..Io::new(&self.disk, &mut self.output, self.now_ms) }
    }

    /// Offers a record, and returns its timestamp unless it is skipped.
    fn offer(
        &mut self,
        task: &mut Task,
        input: usize,
        offset: i64,
        record: &BytesRecord,
    ) -> Result<Option<i64>> {
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        let raw = RawRecord { offset, timestamp: record.timestamp, key, value, headers: &record.headers };
        match task.offer(&mut self.io(None), input, raw)? {
            Offer::Ready(timestamp) => Ok(Some(timestamp)),
            Offer::Skipped => Ok(None),
            Offer::Pending(requirement) => Err(ErrorKind::Pending(requirement).into()),
        }
    }
}

impl TopologyTestDriver {
    /// A driver with the default settings.
    ///
    /// # Errors
    /// If the `init` of a processor fails.
    pub fn new(topology: &Topology) -> Result<Self> {
        Self::with_config(topology, TestConfig::default())
    }

    /// A driver with these settings.
    pub fn with_config(topology: &Topology, config: TestConfig) -> Result<Self> {
        let Plan { mut subtopologies, global, .. } = topology.undivided_plan(&config.application_id);
        let (local, disk) = (subtopologies.pop(), MemoryStore::new());
        let sinks = local.iter().flat_map(|plan| plan.sinks.iter().chain(&plan.repartition_sinks));
        let partition_counts = sinks.map(|topic| (topic.clone(), 1)).collect();
        let open = |plan, prefix: &[u8]| Task::open(&plan, 0, config.task.clone(), &disk, prefix);
        let mut driver = Self {
            waiting: vec![Backlog::default(); local.as_ref().map_or(0, |plan| plan.inputs.len())],
            task: local.map(|plan| open(plan, b"l")).transpose()?,
            global: global.map(|plan| open(plan, b"g")).transpose()?,
            host: Host { now_ms: config.start_ms, config, disk, output: Output::default(), partition_counts },
            ready: ByTime::default(),
            next_offsets: BTreeMap::new(),
            produced: BTreeMap::new(),
        };
        if let Some(global) = &mut driver.global {
            global.start(&mut driver.host.io(None))?;
        }
        driver.with_task(|task, io| {
            task.set_caught_up(true);
            task.start(io)
        })?;
        Ok(driver)
    }

    /// Processes a record of an input topic. [`TestTopic::pipe`] does so with serdes.
    ///
    /// # Errors
    /// If the topology does not read the topic, or processing fails.
    pub fn pipe_bytes(&mut self, topic: &str, record: BytesRecord) -> Result<()> {
        if !self.enqueue(topic, &record)? {
            return Err(Error::new(format_args!("the topology does not read the topic {topic}")));
        }
        self.drain()
    }

    /// Removes and returns the records that the topology has written to a topic. [`TestTopic::read`] does so with serdes.
    pub fn read_bytes(&mut self, topic: &str) -> Vec<BytesRecord> {
        self.produced.get_mut(topic).map(std::mem::take).unwrap_or_default().into()
    }

    /// The topics that have been written, including the internal ones.
    pub fn produced_topic_names(&self) -> Vec<Str> {
        self.produced.keys().cloned().collect()
    }

    /// Moves the system time, and runs the wall-clock punctuations that are due.
    pub fn advance_wall_clock_time(&mut self, duration: Duration) -> Result<()> {
        self.host.now_ms = self.host.now_ms.saturating_add(millis(duration));
        if let Some(global) = &mut self.global {
            global.punctuate(&mut self.host.io(None))?;
        }
        self.step(|task, io| task.punctuate(io))?;
        self.drain()
    }

    /// Flushes the caches and processes the results, until nothing is left in a cache.
    pub fn commit(&mut self) -> Result<()> {
        loop {
            self.with_task(|task, io| task.flush(io))?;
            self.collect_output()?;
            if self.ready.is_empty() {
                return Ok(());
            }
            self.drain()?;
        }
    }

    /// The stores. A test can also write to those that are not global.
    ///
    /// # Errors
    /// If the topology is empty.
    pub fn stores(&mut self) -> Result<Stores<'_>> {
        let mut groups = self.task.iter_mut().chain(&mut self.global).map(Task::store_group);
        let first = groups.next().ok_or_else(|| Error::new("the topology is empty"))?;
        Ok(Stores::new(first, groups.next(), &self.host.disk, &*self.host.config.resources)
            .writable(self.host.now_ms))
    }

    /// The numbers of processed, dropped and skipped records, without those of global stores.
    pub fn stats(&self) -> TaskStats {
        self.task.as_ref().map(Task::stats).unwrap_or_default()
    }

    fn with_task(&mut self, call: impl FnOnce(&mut Task, &mut Io<'_>) -> Result<()>) -> Result<()> {
        self.task.as_mut().map_or(Ok(()), |task| call(task, &mut self.host.io(self.global.as_mut())))
    }

    /// Calls the task, and commits if that is configured.
    fn step(&mut self, call: impl FnOnce(&mut Task, &mut Io<'_>) -> Result<()>) -> Result<()> {
        self.with_task(call)?;
        if self.host.config.commits_every_record { self.with_task(|task, io| task.flush(io)) } else { Ok(()) }
    }

    /// Processes records until none waits.
    fn drain(&mut self) -> Result<()> {
        self.collect_output()?;
        while let Some(input) = self.ready.pop() {
            self.step(|task, io| task.process(io, input))?;
            self.waiting[input].is_ready = false;
            self.refill(input)?;
            self.collect_output()?;
        }
        Ok(())
    }

    /// Gives a record to the tasks that read its topic, and returns whether there is one.
    fn enqueue(&mut self, topic: &str, record: &BytesRecord) -> Result<bool> {
        let input = |task: &Option<Task>| {
            task.as_ref()?.subtopology().inputs.iter().position(|input| &*input.topic == topic)
        };
        let (local, global) = (input(&self.task), input(&self.global));
        let next_offset = self.next_offsets.entry(topic.into()).or_default();
        let offset = std::mem::replace(next_offset, *next_offset + 1);
        if let Some(input) = local {
            self.waiting[input].records.push_back((offset, record.clone()));
            self.refill(input)?;
        }
        if let (Some(task), Some(input)) = (&mut self.global, global)
            && self.host.offer(task, input, offset, record)?.is_some()
        {
            task.process(&mut self.host.io(None), input)?;
        }
        Ok(local.is_some() || global.is_some())
    }

    /// Offers the records of an input until one is ready.
    fn refill(&mut self, input: usize) -> Result<()> {
        let (Some(task), backlog) = (&mut self.task, &mut self.waiting[input]) else { return Ok(()) };
        while !backlog.is_ready
            && let Some((offset, record)) = backlog.records.pop_front()
        {
            if let Some(timestamp) = self.host.offer(task, input, offset, &record)? {
                backlog.is_ready = true;
                self.ready.push(timestamp, input);
            }
        }
        Ok(())
    }

    /// Keeps the output for reading, and passes it to the sources of its topics.
    fn collect_output(&mut self) -> Result<()> {
        while !self.host.output.is_empty() {
            for output in std::mem::take(&mut self.host.output).iter() {
                let (key, value) =
                    (output.key.map(Bytes::copy_from_slice), output.value.map(Bytes::copy_from_slice));
                let record =
                    Record { key, value, timestamp: output.timestamp, headers: output.headers.to_vec() };
                self.enqueue(output.topic, &record)?;
                self.produced.entry(output.topic.clone()).or_default().push_back(record);
            }
        }
        Ok(())
    }
}
