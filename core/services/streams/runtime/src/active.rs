//! A task that processes input: its queues, and the choice of the next record.
//!
//! Source: KIP-695. Kafka: `PartitionGroup`.

use std::collections::VecDeque;

use klamm_client::consumer::ConsumerRecord;
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Cx, Event, Timestamp};
use klamm_streams_core::{Io, Offer, RawRecord, Task};

use crate::interrupt::Result;
use crate::local::TaskId;
use crate::pace::ROUND_STEPS;
use crate::replica::Replica;

/// A task yields when its output has this size, while that is still in the CPU's cache.
const OUTPUT_BYTES: usize = 128 << 10;

/// One input partition of a task.
#[derive(Clone, Debug)]
pub(crate) struct Queue {
    pub(crate) partition: TopicPartition,
    /// The index among the subtopology's inputs.
    pub(crate) input: usize,
    records: VecDeque<ConsumerRecord>,
    bytes: usize,
    /// The offset of the record that the task has decoded and not yet processed.
    head: Option<Offset>,
    /// The consumer's position, after the queued records.
    pub(crate) next: Option<Offset>,
    /// The offsets between that position and the end of the partition.
    pub(crate) lag: Option<i64>,
    pub(crate) committed: Option<Offset>,
    pub(crate) is_paused: bool,
    /// Since when it has had neither records nor lag while another input had records.
    idle_since: Option<Timestamp>,
}

impl Queue {
    pub(crate) fn new(partition: TopicPartition, input: usize, committed: Option<Offset>) -> Self {
        Self {
            partition,
            input,
            records: VecDeque::new(),
            bytes: 0,
            head: None,
            next: committed,
            lag: None,
            committed,
            is_paused: false,
            idle_since: None,
        }
    }

    /// The offset to commit.
    pub(crate) fn position(&self) -> Option<Offset> {
        self.head.or(self.records.front().map(|record| record.offset)).or(self.next)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn extend(&mut self, mut records: VecDeque<ConsumerRecord>) {
        self.bytes += records.iter().map(held_bytes).sum::<usize>();
        self.next = records.back().map(|last| last.offset + 1).or(self.next);
        self.idle_since = None;
        if self.records.is_empty() {
            self.records = records;
        } else {
            self.records.append(&mut records);
        }
    }

    fn is_empty(&self) -> bool {
        self.head.is_none() && self.records.is_empty()
    }

    fn pop(&mut self) {
        self.bytes -= self.records.pop_front().as_ref().map_or(0, held_bytes);
    }
}

/// When a task can process its next record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    Now,
    /// Then, unless an input that is empty gets records first.
    At(Timestamp),
    /// When the consumer has delivered more.
    Starved,
}

#[derive(Clone, Debug)]
pub(crate) struct Active {
    pub(crate) replica: Replica,
    pub(crate) queues: Vec<Queue>,
    pub(crate) is_started: bool,
    /// Whether its operators have run since the last commit.
    pub(crate) is_dirty: bool,
    max_idle_ms: i64,
    /// The consumed records that have not been reported, if they are traced.
    trace: Option<Vec<(TopicPartition, Offset)>>,
}

impl Active {
    pub(crate) fn new(replica: Replica, queues: Vec<Queue>, max_idle_ms: i64, is_traced: bool) -> Self {
        Self {
            replica,
            queues,
            is_started: false,
            is_dirty: false,
            max_idle_ms,
            trace: is_traced.then(Vec::new),
        }
    }

    /// A task starts when it has offsets to commit, because those fence its transactions (KIP-447).
    pub(crate) fn can_start(&self) -> bool {
        !self.is_started && self.queues.iter().all(|queue| queue.next.is_some())
    }

    pub(crate) fn needs_commit(&self) -> bool {
        self.is_dirty
            || self.is_started && self.queues.iter().any(|queue| queue.position() != queue.committed)
    }

    pub(crate) fn readiness(&mut self, now: Timestamp) -> Readiness {
        if !self.is_started || self.queues.iter().all(Queue::is_empty) {
            return Readiness::Starved;
        }
        let mut at = now;
        for queue in self.queues.iter_mut().filter(|queue| self.max_idle_ms >= 0 && queue.is_empty()) {
            if queue.lag != Some(0) {
                queue.idle_since = None;
                return Readiness::Starved;
            }
            at = at.max(queue.idle_since.get_or_insert(now).after_ms(self.max_idle_ms));
        }
        if at > now { Readiness::At(at) } else { Readiness::Now }
    }

    /// Starts the task if it can, processes up to `quota` records, and punctuates. Returns the number of records.
    pub(crate) fn run(&mut self, io: &mut Io<'_>, now: Timestamp, quota: usize) -> Result<usize> {
        if self.can_start() {
            (self.is_started, self.is_dirty) = (true, true);
            self.replica.task.start(io)?;
        }
        let (mut done, steps_max) = (0, self.replica.task.steps() + ROUND_STEPS);
        while done < quota
            && self.replica.task.steps() < steps_max
            && io.output.size_bytes() < OUTPUT_BYTES
            && self.step(io, now)?
        {
            done += 1;
        }
        let task = &mut self.replica.task;
        task.set_caught_up(self.queues.iter().all(|queue| queue.is_empty() && queue.lag == Some(0)));
        if task.next_punctuation_ms().is_some_and(|due_ms| due_ms <= io.now_ms) {
            self.is_dirty = true;
            task.punctuate(io)?;
        }
        Ok(done)
    }

    pub(crate) fn report<C>(&mut self, cx: &mut Cx<'_, C>) {
        for (name, offset) in self.trace.iter_mut().flat_map(std::mem::take) {
            let event = Event::debug("record processed").with("task", self.replica.id.to_string());
            cx.observe(
                event.with("topic", name.topic).with("partition", name.partition).with("offset", offset),
            );
        }
        report_skipped(cx, self.replica.id, &mut self.replica.task);
    }

    /// Processes or skips one record. Returns `false` if the task must wait.
    fn step(&mut self, io: &mut Io<'_>, now: Timestamp) -> Result<bool> {
        if self.readiness(now) != Readiness::Now || self.is_dirty && self.replica.is_full() {
            return Ok(false);
        }
        let task = &mut self.replica.task;
        for queue in self.queues.iter_mut().filter(|queue| queue.head.is_none()) {
            let Some(record) = queue.records.front() else { continue };
            let (offset, offer) = (record.offset, task.offer(io, queue.input, raw(record))?);
            if matches!(offer, Offer::Pending(_)) {
                return Ok(false);
            }
            queue.pop();
            if !matches!(offer, Offer::Ready(_)) {
                self.trace.iter_mut().for_each(|trace| trace.push((queue.partition.clone(), offset)));
                self.is_dirty = true;
                return Ok(true);
            }
            queue.head = Some(offset);
        }
        let input = task.next_input().expect("a queue has a record");
        let queue = self.queues.iter_mut().find(|queue| queue.input == input).expect("it came from a queue");
        let offset = queue.head.take().expect("the record was offered");
        self.trace.iter_mut().for_each(|trace| trace.push((queue.partition.clone(), offset)));
        self.is_dirty = true;
        task.process(io, input)?;
        Ok(true)
    }
}

pub(crate) fn raw(record: &ConsumerRecord) -> RawRecord<'_> {
    RawRecord {
        offset: record.offset,
        timestamp: record.timestamp_ms,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers: &record.headers,
    }
}

pub(crate) fn report_skipped<C>(cx: &mut Cx<'_, C>, id: TaskId, task: &mut Task) {
    for error in task.take_skipped() {
        cx.observe(
            Event::warn("record skipped").with("task", id.to_string()).with("reason", error.to_string()),
        );
    }
}

fn held_bytes(record: &ConsumerRecord) -> usize {
    record.payload_bytes() + size_of::<ConsumerRecord>()
}

#[cfg(test)]
mod tests {
    use klamm_service::MemoryStore;
    use klamm_streams_core::{Output, StreamsBuilder, TaskConfig};

    use super::*;

    /// A task that merges two inputs.
    fn merging(max_idle_ms: i64) -> Active {
        let builder = StreamsBuilder::new();
        builder.stream::<String, String>("a").merge(&builder.stream("b")).to("out");
        let plan = &builder.build().unwrap().plan("app").subtopologies[0];
        let task = Task::open(plan, 0, TaskConfig::default(), &MemoryStore::new(), b"").unwrap();
        let id = TaskId { subtopology: 0, partition: 0 };
        let replica = Replica { id, task, logs: Vec::new(), is_unsaved: false, layout: String::new() };
        let partition =
            |input: usize| TopicPartition { topic: plan.inputs[input].topic.clone(), partition: 0 };
        Active::new(
            replica,
            (0..2).map(|it| Queue::new(partition(it), it, Some(0))).collect(),
            max_idle_ms,
            false,
        )
    }

    fn deliver(queue: &mut Queue, timestamps: &[i64], lag: i64) {
        let records =
            timestamps.iter().zip(queue.next.unwrap()..).map(|(timestamp_ms, offset)| ConsumerRecord {
                partition: queue.partition.clone(),
                offset,
                leader_epoch: 0,
                timestamp_ms: *timestamp_ms,
                is_log_append_time: false,
                key: None,
                value: None,
                headers: Vec::new(),
            });
        queue.extend(records.collect());
        queue.lag = Some(lag);
    }

    /// The timestamps of the records that are processed at this time.
    fn run(active: &mut Active, now_ms: i64) -> Vec<i64> {
        let (disk, mut output) = (MemoryStore::new(), Output::default());
        active
            .run(&mut Io::new(&disk, &mut output, now_ms), Timestamp::default().after_ms(now_ms), 99)
            .unwrap();
        output.iter().map(|record| record.timestamp).collect()
    }

    #[test]
    fn a_task_waits_for_an_input_with_lag_and_then_for_its_idle_time() {
        let mut active = merging(100);
        deliver(&mut active.queues[0], &[1, 4, 9], 0);
        assert_eq!(run(&mut active, 0), [0; 0], "the lag of the other input is unknown");
        deliver(&mut active.queues[1], &[2, 3], 1);
        assert_eq!(run(&mut active, 1_000), [1, 2, 3]);
        assert_eq!(active.queues[0].position(), Some(1), "a decoded record is not committed");
        assert_eq!(run(&mut active, 2_000), [0; 0]);
        deliver(&mut active.queues[1], &[5], 0);
        assert_eq!(run(&mut active, 3_000), [4, 5]);
        assert_eq!([run(&mut active, 3_099), run(&mut active, 3_100)], [vec![], vec![9]]);
    }

    #[test]
    fn without_idling_a_task_processes_what_it_has() {
        let mut active = merging(-1);
        deliver(&mut active.queues[1], &[7, 6], 5);
        assert_eq!(run(&mut active, 0), [7, 6]);
    }
}
