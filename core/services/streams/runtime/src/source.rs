//! The consumer of the active tasks.

use std::collections::{BTreeMap, VecDeque};

use klamm_client::consumer::{
    CommittedOffset, ConsumerAction, ConsumerCommand, ConsumerError, ConsumerEvent, ConsumerOutcome,
    ConsumerRecord, ExtendedConsumer, FoundOffsets, Isolation, OffsetReset, OffsetSpec, RequestId, StartAt,
};
use klamm_client::group::GroupMetadata;
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Event};
use klamm_streams_core::AutoOffsetReset;
use klamm_wire::ErrorCode;

use crate::active::{Active, Queue};
use crate::interrupt::{Interrupt, Result};
use crate::local::TaskId;
use crate::shared::{Shared, cannot_read};

const POLL: ConsumerCommand = ConsumerCommand::Poll { max_records: 2048, timeout_ms: 600_000 };
/// A partition is paused while its task, which waits for another input, has queued this much of it.
const QUEUE_BYTES: usize = 1 << 20;
const REQUEST: RequestId = RequestId(0);

type Tasks = BTreeMap<TaskId, Active>;

#[derive(Clone, Debug)]
struct Owner {
    task: TaskId,
    queue: usize,
    reset: OffsetReset,
    is_external: bool,
    /// The position that a broker has rejected, until the start of the log is known.
    out_of_range: Option<Offset>,
}

#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) consumer: Client<ExtendedConsumer>,
    owners: BTreeMap<TopicPartition, Owner>,
    is_polling: bool,
}

impl Source {
    pub(crate) fn open<C>(cx: &mut Cx<'_, C>, shared: &Shared) -> Result<Self> {
        let config = &shared.config;
        let isolation =
            if config.is_transactional() { Isolation::ReadCommitted } else { config.consumer.isolation };
        let consumer = shared.open_consumer(cx, "consumer", isolation)?;
        Ok(Self { consumer, owners: BTreeMap::new(), is_polling: false })
    }

    pub(crate) fn add<C>(&mut self, cx: &mut Cx<'_, C>, shared: &Shared, active: &Active) -> Result {
        let mut partitions = Vec::new();
        for (index, queue) in active.queues.iter().enumerate() {
            let input = &active.replica.task.subtopology().inputs[queue.input];
            let is_external = input.repartition.is_none();
            let reset = match input.offset_reset {
                Some(AutoOffsetReset::Latest) => OffsetReset::Latest,
                Some(_) => OffsetReset::Earliest,
                None => shared.config.consumer.auto_offset_reset,
            };
            let start = match queue.committed.or(shared.config.start_offsets.get(&queue.partition).copied()) {
                Some(offset) => StartAt::Offset(offset),
                None => start_at(reset, &queue.partition)?,
            };
            let owner =
                Owner { task: active.replica.id, queue: index, reset, is_external, out_of_range: None };
            self.owners.insert(queue.partition.clone(), owner);
            partitions.push((queue.partition.clone(), start));
        }
        self.consumer.command(cx, ConsumerAction::AddPartitions(partitions));
        Ok(())
    }

    pub(crate) fn remove<C>(&mut self, cx: &mut Cx<'_, C>, active: &Active) {
        self.owners.retain(|_, owner| owner.task != active.replica.id);
        let partitions = active.queues.iter().map(|queue| queue.partition.clone()).collect();
        self.consumer.command(cx, ConsumerAction::RemovePartitions(partitions));
    }

    /// Commits without a transaction. [`Source::advance`] returns the result.
    pub(crate) fn commit<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        member: GroupMetadata,
        offsets: BTreeMap<TopicPartition, CommittedOffset>,
    ) {
        self.consumer.command(cx, ConsumerAction::SetGroupMetadata(Some(member)));
        self.consumer.command(cx, ConsumerAction::Commit(REQUEST, Some(offsets)));
    }

    /// Queues what the consumer has delivered. Returns the result of a commit that has ended.
    pub(crate) fn advance<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        tasks: &mut Tasks,
    ) -> Result<Option<ErrorCode>> {
        let mut committed = None;
        while let Some(event) = self.consumer.outcome() {
            match event {
                ConsumerEvent::Outcome(ConsumerOutcome::Polled(records)) => {
                    shared.counters.totals.consumed += self.on_records(tasks, records.into());
                }
                ConsumerEvent::Outcome(ConsumerOutcome::Error(ConsumerError::OffsetOutOfRange(
                    name,
                    offset,
                ))) => {
                    self.on_out_of_range(cx, name, offset);
                }
                ConsumerEvent::Outcome(ConsumerOutcome::Error(error)) => return Err(cannot_read(&error)),
                ConsumerEvent::Offsets(_, found) => self.on_log_starts(cx, shared, found)?,
                ConsumerEvent::Committed(_, code) => committed = Some(code),
                _ => {}
            }
        }
        // Every record that the consumer has handed out is queued now, so its positions are those after the queues.
        for (name, metrics) in self.consumer.machine().metrics().partitions {
            if let Some(queue) = self.queue(tasks, &name) {
                (queue.next, queue.lag) = (metrics.position.or(queue.next), metrics.lag);
            }
        }
        Ok(committed)
    }

    /// Asks for more records. Call it when no task can process those that it has.
    pub(crate) fn poll<C>(&mut self, cx: &mut Cx<'_, C>, tasks: &mut Tasks) {
        for queue in tasks.values_mut().flat_map(|active| &mut active.queues) {
            let is_full = queue.bytes() >= QUEUE_BYTES;
            if std::mem::replace(&mut queue.is_paused, is_full) != is_full {
                let command = if is_full { ConsumerCommand::Pause } else { ConsumerCommand::Resume };
                self.consumer.command(cx, command(vec![queue.partition.clone()]).into());
            }
        }
        if !self.is_polling && !self.owners.is_empty() {
            self.is_polling = true;
            self.consumer.command(cx, POLL.into());
        }
    }

    fn queue<'a>(&self, tasks: &'a mut Tasks, partition: &TopicPartition) -> Option<&'a mut Queue> {
        let owner = self.owners.get(partition)?;
        tasks.get_mut(&owner.task)?.queues.get_mut(owner.queue)
    }

    /// A poll has the records of each partition in one run. Returns the number of those from the user's topics.
    fn on_records(&mut self, tasks: &mut Tasks, mut records: VecDeque<ConsumerRecord>) -> u64 {
        self.is_polling = false;
        let mut external = 0;
        while let Some(partition) = records.back().map(|last| last.partition.clone()) {
            let run = match records.partition_point(|record| record.partition != partition) {
                0 => std::mem::take(&mut records),
                start => records.split_off(start),
            };
            if self.owners.get(&partition).is_some_and(|owner| owner.is_external) {
                external += run.len() as u64;
            }
            if let Some(queue) = self.queue(tasks, &partition) {
                queue.extend(run);
            }
        }
        external
    }

    fn on_out_of_range<C>(&mut self, cx: &mut Cx<'_, C>, name: TopicPartition, offset: Offset) {
        if let Some(owner) = self.owners.get_mut(&name) {
            owner.out_of_range = Some(offset);
            self.consumer
                .command(cx, ConsumerAction::ListOffsets(REQUEST, [(name, OffsetSpec::Earliest)].into()));
        }
    }

    /// An offset below the log is reset. One above it may only have met a deposed leader, and a reset would repeat records.
    fn on_log_starts<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared, found: FoundOffsets) -> Result {
        for (name, start) in found {
            let Some(owner) = self.owners.get_mut(&name) else { continue };
            let Some(offset) = owner.out_of_range.take() else { continue };
            if !matches!(start, Ok(Some(start)) if start.offset > offset) {
                let now = cx.now.monotonic;
                let known = shared.beyond_end.get(&name).filter(|(known, _)| *known == offset);
                let since = known.map_or(now, |(_, since)| *since);
                if now < since.after_ms(shared.config.task_timeout_ms.into()) {
                    shared.beyond_end.insert(name.clone(), (offset, since));
                    return Err(Interrupt::Rejoin(format!("offset {offset} is beyond the end of {name}")));
                }
            }
            let start = start_at(owner.reset, &name)?;
            cx.observe(
                Event::warn("offset reset").with("partition", name.to_string()).with("offset", offset),
            );
            self.consumer.command(cx, ConsumerCommand::Seek(name, start).into());
        }
        Ok(())
    }
}

fn start_at(reset: OffsetReset, partition: &TopicPartition) -> Result<StartAt> {
    match reset {
        OffsetReset::Earliest => Ok(StartAt::Earliest),
        OffsetReset::Latest => Ok(StartAt::Latest),
        OffsetReset::None => Err(Interrupt::Fatal(format!(
            "{partition} has no valid committed offset, and auto.offset.reset is none; set the group's offsets"
        ))),
    }
}
