//! All tasks of a transient run, connected in memory.

use std::collections::{BTreeMap, VecDeque};

use klamm_common::types::TopicPartition;
use klamm_service::{Cx, Store, Str};
use klamm_streams_core::state::Budget;
use klamm_streams_core::{
    AutoOffsetReset, Io, Offer, Output, OutputRecord, Plan, RawRecord, Subtopology, Task,
};

use crate::config::ThreadConfig;
use crate::interrupt::{Interrupt, Result};
use crate::local::TaskId;
use crate::pace::ROUND_STEPS;
use crate::schemas::Schemas;

/// A round ends when it has emitted this much.
const ROUND_BYTES: usize = 128 << 10;

/// One input of one task.
#[derive(Clone, Copy, Debug)]
pub(super) struct Port {
    task: usize,
    input: usize,
}

/// A partition of one of the user's topics.
pub(super) struct Source {
    pub(super) partition: TopicPartition,
    pub(super) port: Port,
    pub(super) reset: Option<AutoOffsetReset>,
}

#[derive(Clone, Debug)]
enum Destination {
    /// The port of partition 0. The tasks of the other partitions follow it.
    Repartition(Port),
    Changelog,
}

#[derive(Clone, Debug)]
pub(super) struct Tasks {
    /// Each with its partition.
    tasks: Vec<(i32, Task)>,
    counts: BTreeMap<Str, i32>,
    internal: BTreeMap<Str, Destination>,
    /// Empty between records; kept for its capacity.
    output: Output,
    step_limit: Option<usize>,
    pub(super) has_spilled: bool,
}

impl Tasks {
    pub(super) fn open<C>(
        cx: &mut Cx<'_, C>,
        config: &ThreadConfig,
        plan: &Plan,
        mut counts: BTreeMap<Str, i32>,
        schemas: &Schemas,
    ) -> Result<Self> {
        let (mut tasks, mut internal) = (Vec::new(), BTreeMap::new());
        for subtopology in &plan.subtopologies {
            let task_count = count_partitions(subtopology, &mut counts);
            for (input, topic) in
                subtopology.inputs.iter().enumerate().filter(|it| it.1.repartition.is_some())
            {
                internal
                    .insert(topic.topic.clone(), Destination::Repartition(Port { task: tasks.len(), input }));
            }
            let changelogs = subtopology.stores.iter().map(|store| store.topic.clone());
            internal.extend(changelogs.map(|topic| (topic, Destination::Changelog)));
            for partition in 0..task_count {
                let prefix = config.state_prefix(TaskId { subtopology: subtopology.id as u32, partition });
                tasks.push((
                    partition,
                    Task::open(subtopology, partition, config.task.clone(), cx.store, &prefix)?,
                ));
            }
        }
        let stateful = tasks.iter().filter(|(_, task)| !task.subtopology().stores.is_empty()).count().max(1);
        let Budget { cache_bytes, memory_bytes } = config.task.budget;
        let budget = Budget {
            cache_bytes: cache_bytes.div_ceil(stateful),
            memory_bytes: memory_bytes.div_ceil(stateful),
        };
        let mut output = Output::default();
        for (_, task) in &mut tasks {
            task.state_mut().set_budget(budget);
            let mut io = Io::new(cx.store, &mut output, cx.now.wall_ms);
            (io.partition_counts, io.resources) = (&counts, schemas);
            task.start(&mut io)?;
        }
        Ok(Self { tasks, counts, internal, output, step_limit: config.task.step_limit, has_spilled: false })
    }

    pub(super) fn sources(&self) -> Vec<Source> {
        let mut sources = Vec::new();
        for (index, (partition, task)) in self.tasks.iter().enumerate() {
            for (input, topic) in task.subtopology().inputs.iter().enumerate() {
                if topic.repartition.is_none() && self.counts.get(&topic.topic) > Some(partition) {
                    sources.push(Source {
                        partition: TopicPartition { topic: topic.topic.clone(), partition: *partition },
                        port: Port { task: index, input },
                        reset: topic.offset_reset,
                    });
                }
            }
        }
        sources
    }

    pub(super) fn round<'a, C>(
        &'a mut self,
        cx: &'a Cx<'_, C>,
        schemas: &'a Schemas,
        emit: &'a mut dyn FnMut(i32, OutputRecord<'_>),
    ) -> Round<'a> {
        Round { all: self, disk: cx.store, now_ms: cx.now.wall_ms, schemas, emit, emitted_bytes: 0, steps: 0 }
    }

    /// The record caches must be flushed.
    pub(super) fn spill<C>(&mut self, cx: &mut Cx<'_, C>) -> Result {
        self.has_spilled = true;
        for (_, task) in self.tasks.iter_mut().filter(|(_, task)| task.state().needs_persist()) {
            task.state_mut().persist(cx.store)?;
        }
        Ok(cx.store.commit()?)
    }

    pub(super) fn next_punctuation_ms(&self) -> Option<i64> {
        self.tasks.iter().filter_map(|(_, task)| task.next_punctuation_ms()).min()
    }
}

/// Gives each repartition topic the number of partitions of a topic that it is joined with, or else one. Returns the number of
/// tasks.
fn count_partitions(subtopology: &Subtopology, counts: &mut BTreeMap<Str, i32>) -> i32 {
    let inputs = &subtopology.inputs;
    for (index, input) in inputs.iter().enumerate().filter(|(_, input)| input.repartition.is_some()) {
        let joined = subtopology.copartition_groups.iter().filter(|group| group.contains(&index)).flatten();
        let count = joined.filter_map(|other| counts.get(&inputs[*other].topic)).max().copied();
        counts.insert(input.topic.clone(), count.unwrap_or(1));
    }
    inputs.iter().filter_map(|input| counts.get(&input.topic)).max().copied().unwrap_or(0)
}

/// The tasks, with all that they need to process records.
pub(super) struct Round<'a> {
    all: &'a mut Tasks,
    disk: &'a dyn Store,
    now_ms: i64,
    schemas: &'a Schemas,
    emit: &'a mut dyn FnMut(i32, OutputRecord<'_>),
    emitted_bytes: usize,
    pub(super) steps: u64,
}

impl Round<'_> {
    pub(super) fn is_full(&self) -> bool {
        self.emitted_bytes >= ROUND_BYTES || self.steps >= ROUND_STEPS
    }

    pub(super) fn must_spill(&self) -> bool {
        self.all.tasks.iter().any(|(_, task)| task.state().needs_persist())
    }

    pub(super) fn offer(&mut self, port: Port, record: RawRecord<'_>) -> Result<Offer> {
        let offer = self.call(port.task, |task, io| task.offer(io, port.input, record))?;
        self.deliver(port.task)?;
        Ok(offer)
    }

    pub(super) fn process(&mut self, port: Port) -> Result {
        self.call(port.task, |task, io| task.process(io, port.input))?;
        self.deliver(port.task)
    }

    /// Returns whether a punctuation was due.
    pub(super) fn punctuate(&mut self, is_caught_up: bool) -> Result<bool> {
        let mut was_due = false;
        for index in 0..self.all.tasks.len() {
            let task = &mut self.all.tasks[index].1;
            task.set_caught_up(is_caught_up);
            if task.next_punctuation_ms().is_some_and(|due_ms| due_ms <= self.now_ms) {
                was_due = true;
                self.call(index, Task::punctuate)?;
                self.deliver(index)?;
            }
        }
        Ok(was_due)
    }

    /// Flushes the record caches until none causes further updates.
    pub(super) fn flush(&mut self) -> Result {
        let mut is_settled = false;
        while !std::mem::replace(&mut is_settled, true) {
            for index in 0..self.all.tasks.len() {
                self.call(index, Task::flush)?;
                is_settled &= self.all.output.is_empty();
                self.deliver(index)?;
            }
        }
        Ok(())
    }

    fn call<T>(
        &mut self,
        index: usize,
        call: impl FnOnce(&mut Task, &mut Io<'_>) -> klamm_streams_core::Result<T>,
    ) -> Result<T> {
        let Tasks { tasks, counts, output, .. } = &mut *self.all;
        let mut io = Io::new(self.disk, output, self.now_ms);
        (io.partition_counts, io.resources) = (counts, self.schemas);
        let task = &mut tasks[index].1;
        let before = task.steps();
        let result = call(task, &mut io);
        self.steps += task.steps() - before;
        Ok(result?)
    }

    /// Takes the output of a task to the owner and to other tasks, and then theirs.
    fn deliver(&mut self, task: usize) -> Result {
        if self.all.output.is_empty() {
            return Ok(());
        }
        let (steps_before, mut routed_bytes) = (self.steps, 0);
        let (mut next, mut later) = (Some((task, std::mem::take(&mut self.all.output))), VecDeque::new());
        while let Some((task, mut output)) = next {
            for record in output.iter() {
                if let Some(port) = self.route(task, record) {
                    self.repartition(port, &record)?;
                    routed_bytes += self.all.output.size_bytes();
                    self.check_limit(routed_bytes.max((self.steps - steps_before) as usize))?;
                    if !self.all.output.is_empty() {
                        later.push_back((port.task, std::mem::take(&mut self.all.output)));
                    }
                }
            }
            output.clear();
            (self.all.output, next) = (output, later.pop_front());
        }
        Ok(())
    }

    /// The limit of a task also holds for all tasks together that one record passes through.
    fn check_limit(&self, used: usize) -> Result {
        match self.all.step_limit.filter(|limit| used > *limit) {
            Some(limit) => Err(Interrupt::Fatal(format!(
                "the results of one record need more than the limit of {limit} bytes or steps"
            ))),
            None => Ok(()),
        }
    }

    /// The input that a record is for. Any other record is emitted or dropped.
    fn route(&mut self, task: usize, record: OutputRecord<'_>) -> Option<Port> {
        match self.all.internal.get(record.topic) {
            Some(Destination::Repartition(first)) => {
                let partition = record.partition(self.all.counts[record.topic]).unwrap_or(0);
                return Some(Port { task: first.task + partition as usize, ..*first });
            }
            Some(Destination::Changelog) => {}
            None => {
                self.emitted_bytes += record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
                (self.emit)(self.all.tasks[task].0, record);
            }
        }
        None
    }

    fn repartition(&mut self, port: Port, record: &OutputRecord<'_>) -> Result {
        let OutputRecord { timestamp, key, value, headers, .. } = *record;
        let record = RawRecord { offset: 0, timestamp, key, value, headers };
        match self.call(port.task, |task, io| task.offer(io, port.input, record))? {
            Offer::Ready(_) => self.call(port.task, |task, io| task.process(io, port.input)),
            Offer::Pending(_) => Err(Interrupt::Fatal("a repartitioned record has an unknown schema".into())),
            _ => Ok(()),
        }
    }
}
