//! Runs all tasks of a topology in memory, without brokers, restarts or faults.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use klamm_service::{Bytes, MemoryStore, Str};
use klamm_sim::clock::WALL_START_MS;
use klamm_streams_core::{Error, Io, Offer, Output, Plan, RawRecord, Subtopology, Task, TaskConfig};
use klamm_streams_runtime::TaskId;

use super::logs::{Entry, Logs};

/// The tasks of a subtopology, if its topics have these numbers of partitions.
pub(crate) fn tasks_of(subtopology: &Subtopology, counts: &BTreeMap<Str, i32>) -> Vec<TaskId> {
    let count = subtopology.inputs.iter().filter_map(|input| counts.get(&input.topic)).max();
    (0..count.copied().unwrap_or(0)).map(|partition| task_id(subtopology, partition)).collect()
}

fn task_id(subtopology: &Subtopology, partition: i32) -> TaskId {
    TaskId { subtopology: subtopology.id as u32, partition }
}

/// A record that a task has written.
#[derive(Clone, Debug)]
pub(crate) struct Written {
    pub(crate) task: TaskId,
    pub(crate) topic: Str,
    /// `None` if any will do.
    pub(crate) partition: Option<i32>,
    pub(crate) entry: Entry,
}

/// The errors of all methods are sentences about a failed task.
pub(crate) struct Executor {
    tasks: BTreeMap<TaskId, Task>,
    global: Option<Task>,
    disk: MemoryStore,
    counts: BTreeMap<Str, i32>,
    written: Vec<Written>,
}

impl Executor {
    /// Starts all tasks, with the global stores filled from `logs`.
    pub(crate) fn new(plan: &Plan, config: &TaskConfig, logs: &Logs) -> Result<Self, String> {
        let (tasks, disk, written) = Default::default();
        let mut executor = Self { tasks, global: None, disk, counts: logs.partition_counts(), written };
        if let Some(global) = &plan.global {
            let id = task_id(global, 0);
            executor.start(id, global, config)?;
            for input in &global.inputs {
                for (offset, entry) in logs.topic(&input.topic).flat_map(|(_, log)| log) {
                    executor.process(id, &input.topic, *offset, entry)?;
                }
            }
            executor.flush(id)?;
            executor.global = executor.tasks.remove(&id);
        }
        for subtopology in &plan.subtopologies {
            for id in tasks_of(subtopology, &executor.counts) {
                executor.start(id, subtopology, config)?;
            }
        }
        Ok(executor)
    }

    pub(crate) fn process(
        &mut self,
        id: TaskId,
        topic: &str,
        offset: i64,
        entry: &Entry,
    ) -> Result<(), String> {
        let (key, value) = (entry.key.as_deref(), entry.value.as_deref());
        let record = RawRecord { offset, timestamp: entry.timestamp, key, value, headers: &entry.headers };
        self.call(id, |task, io| {
            let input = input_index(task, topic).expect("a task processes only its own inputs");
            match task.offer(io, input, record)? {
                Offer::Ready(_) => task.process(io, input),
                _ => Ok(()),
            }
        })
    }

    pub(crate) fn flush(&mut self, id: TaskId) -> Result<(), String> {
        self.call(id, Task::flush)
    }

    pub(crate) fn into_written(self) -> Vec<Written> {
        self.written
    }

    /// Processes these records, each with everything that follows from it before the next. Caches are flushed only at the end.
    pub(crate) fn run(mut self, inputs: Vec<(Str, i32, Entry)>) -> Result<Vec<Written>, String> {
        let (mut inputs, mut offsets, mut routed) = (VecDeque::from(inputs), BTreeMap::new(), 0);
        loop {
            let internal = self
                .written
                .get(routed)
                .map(|it| (it.topic.clone(), it.partition.unwrap_or(0), it.entry.clone()));
            routed += usize::from(internal.is_some());
            let Some((topic, partition, entry)) = internal.or_else(|| inputs.pop_front()) else {
                self.tasks
                    .keys()
                    .copied()
                    .collect::<Vec<_>>()
                    .into_iter()
                    .try_for_each(|id| self.flush(id))?;
                if routed == self.written.len() {
                    return Ok(self.written);
                }
                continue;
            };
            let reads = |(id, task): &(&TaskId, &Task)| {
                id.partition == partition && input_index(task, &topic).is_some()
            };
            if let Some((&id, _)) = self.tasks.iter().find(reads) {
                let offset =
                    *offsets.entry((topic.clone(), partition)).and_modify(|it| *it += 1).or_insert(0);
                self.process(id, &topic, offset, &entry)?;
            }
        }
    }

    fn start(
        &mut self,
        id: TaskId,
        subtopology: &Arc<Subtopology>,
        config: &TaskConfig,
    ) -> Result<(), String> {
        let task =
            Task::open(subtopology, id.partition, config.clone(), &self.disk, format!("{id}/").as_bytes());
        self.tasks.insert(id, task.expect("a store in memory does not fail"));
        self.call(id, Task::start)
    }

    fn call(
        &mut self,
        id: TaskId,
        work: impl FnOnce(&mut Task, &mut Io<'_>) -> Result<(), Error>,
    ) -> Result<(), String> {
        let task = self.tasks.get_mut(&id).ok_or_else(|| format!("the topology has no task {id}"))?;
        let mut output = Output::default();
        let mut io = Io::new(&self.disk, &mut output, WALL_START_MS);
        (io.global, io.partition_counts) = (self.global.as_mut(), &self.counts);
        work(task, &mut io).map_err(|error| format!("task {id} fails without faults: {error}"))?;
        self.written.extend(output.iter().map(|record| Written {
            task: id,
            topic: record.topic.clone(),
            partition: record.partition(self.counts.get(record.topic).copied().unwrap_or(1)),
            entry: Entry {
                key: record.key.map(Bytes::copy_from_slice),
                value: record.value.map(Bytes::copy_from_slice),
                timestamp: record.timestamp,
                headers: record.headers.to_vec(),
            },
        }));
        Ok(())
    }
}

fn input_index(task: &Task, topic: &str) -> Option<usize> {
    task.subtopology().inputs.iter().position(|input| *input.topic == *topic)
}
