//! The consumer of a transient run, which merges all partitions by timestamp.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};

use klamm_client::ClusterConfig;
use klamm_client::consumer::{
    ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerEvent, ConsumerOptions, ConsumerOutcome,
    ConsumerRecord, ExtendedConsumer, FoundOffsets, Isolation, OffsetReset, OffsetSpec, RequestId, StartAt,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Input, Timestamp};
use klamm_streams_core::{AutoOffsetReset, Offer};

use super::Extent;
use super::tasks::{Port, Round, Source};
use crate::active::raw;
use crate::config::ThreadConfig;
use crate::interrupt::Result;

const POLL: ConsumerCommand = ConsumerCommand::Poll { max_records: 1024, timeout_ms: 600_000 };

#[derive(Clone, Debug)]
struct Queue {
    partition: TopicPartition,
    port: Port,
    start: Option<Offset>,
    /// Without `start`: whether the existing records are skipped.
    starts_at_end: bool,
    records: VecDeque<ConsumerRecord>,
    /// The end of the partition when the run began.
    end: Offset,
    /// Whether the partition has records for the run that are not queued yet.
    has_lag: bool,
    /// Whether its task has a decoded record that waits.
    has_head: bool,
    is_paused: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Feed {
    consumer: Client<ExtendedConsumer>,
    extent: Extent,
    queues: Vec<Queue>,
    indexes: BTreeMap<TopicPartition, usize>,
    /// The timestamps of the waiting records, each with its queue.
    heads: BinaryHeap<Reverse<(i64, usize)>>,
    /// The queues without a waiting record that have records or lag. No record is processed while there is one.
    headless: Vec<usize>,
    is_positioned: bool,
    is_polling: bool,
}

impl Feed {
    pub(super) fn open<C>(
        cx: &mut Cx<'_, C>,
        config: &ThreadConfig,
        sources: Vec<Source>,
        extent: Extent,
    ) -> Result<Self> {
        let mut consumer = Client::open(cx, config.client.clone(), |cluster, rng| {
            let template = &config.consumer;
            let settings = ConsumerConfig {
                cluster: ClusterConfig { allow_auto_create_topics: false, ..cluster },
                group: None,
                auto_offset_reset: OffsetReset::Earliest,
                isolation: if config.is_transactional() {
                    Isolation::ReadCommitted
                } else {
                    template.isolation
                },
                // A response needs several copies of a record, and many clients can query at once.
                max_decompressed_bytes: template.max_decompressed_bytes.min(32 << 20),
                ..template.clone()
            };
            let mut options = ConsumerOptions::default();
            options.max_buffered_bytes = usize::try_from(settings.fetch_max_bytes).unwrap_or(0);
            ExtendedConsumer::new(settings, options, rng)
        })?;
        let ends = sources.iter().map(|source| (source.partition.clone(), OffsetSpec::Latest)).collect();
        consumer.command(cx, ConsumerAction::ListOffsets(RequestId(0), ends));
        let is_latest = config.consumer.auto_offset_reset == OffsetReset::Latest;
        let queue = |Source { partition, port, reset }| Queue {
            start: config.start_offsets.get(&partition).copied(),
            partition,
            port,
            starts_at_end: extent == Extent::Endless
                && reset.map_or(is_latest, |it| it == AutoOffsetReset::Latest),
            records: VecDeque::new(),
            end: 0,
            has_lag: true,
            has_head: false,
            is_paused: false,
        };
        let queues: Vec<Queue> = sources.into_iter().map(queue).collect();
        Ok(Self {
            consumer,
            extent,
            indexes: queues.iter().enumerate().map(|(index, it)| (it.partition.clone(), index)).collect(),
            heads: BinaryHeap::new(),
            headless: (0..queues.len()).collect(),
            queues,
            is_positioned: false,
            is_polling: false,
        })
    }

    pub(super) fn is_positioned(&self) -> bool {
        self.is_positioned
    }

    pub(super) fn is_caught_up(&self) -> bool {
        self.heads.is_empty() && self.headless.is_empty()
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.extent == Extent::Snapshot && self.is_caught_up()
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.consumer.next_deadline()
    }

    pub(super) fn close<C>(self, cx: &mut Cx<'_, C>) {
        self.consumer.close(cx);
    }

    /// Returns whether the consumer has had an input.
    pub(super) fn drive<C, R>(
        &mut self,
        cx: &mut Cx<'_, C>,
        input: &mut Input<R>,
    ) -> std::result::Result<bool, String> {
        let is_own = matches!(input, Input::Kafka(id, _) if *id == self.consumer.id());
        if !is_own && self.next_deadline().is_none_or(|at| at > cx.now.monotonic) {
            return Ok(false);
        }
        self.consumer.drive(cx, input);
        if let Some(refusal) = self.consumer.take_refusal() {
            return Err(format!("authentication failed: {refusal}"));
        }
        while let Some(event) = self.consumer.outcome() {
            match event {
                ConsumerEvent::Outcome(ConsumerOutcome::Polled(records)) => self.on_records(records),
                ConsumerEvent::Outcome(ConsumerOutcome::Error(error)) => {
                    return Err(format!("cannot read a topic: {error}"));
                }
                ConsumerEvent::Offsets(_, found) => self.on_ends(cx, &found)?,
                _ => {}
            }
        }
        if self.is_positioned {
            self.update_lag();
        }
        Ok(true)
    }

    /// Processes or skips one record. Returns `false` if the run must wait.
    pub(super) fn process_next(&mut self, round: &mut Round<'_>) -> Result<bool> {
        while let Some(&index) = self.headless.last() {
            let queue = &mut self.queues[index];
            let Some(record) = queue.records.front() else {
                if queue.has_lag {
                    return Ok(false);
                }
                self.headless.pop();
                continue;
            };
            let offer = round.offer(queue.port, raw(record))?;
            if matches!(offer, Offer::Pending(_)) {
                return Ok(false);
            }
            queue.records.pop_front();
            let Offer::Ready(timestamp) = offer else { return Ok(true) };
            queue.has_head = true;
            self.heads.push(Reverse((timestamp, index)));
            self.headless.pop();
        }
        let Some(Reverse((_, index))) = self.heads.pop() else { return Ok(false) };
        self.queues[index].has_head = false;
        self.headless.push(index);
        round.process(self.queues[index].port)?;
        Ok(true)
    }

    /// Asks for the records of the partitions whose queues are empty.
    pub(super) fn poll<C>(&mut self, cx: &mut Cx<'_, C>) {
        let is_starved = match self.headless.last() {
            Some(index) => self.queues[*index].records.is_empty(),
            None => self.heads.is_empty(),
        };
        if !self.is_positioned || !is_starved {
            return;
        }
        for queue in &mut self.queues {
            let is_full = !queue.records.is_empty() || self.extent == Extent::Snapshot && !queue.has_lag;
            if std::mem::replace(&mut queue.is_paused, is_full) != is_full {
                let command = if is_full { ConsumerCommand::Pause } else { ConsumerCommand::Resume };
                self.consumer.command(cx, command(vec![queue.partition.clone()]).into());
            }
        }
        if !std::mem::replace(&mut self.is_polling, true) {
            self.consumer.command(cx, POLL.into());
        }
    }

    fn on_ends<C>(&mut self, cx: &mut Cx<'_, C>, found: &FoundOffsets) -> std::result::Result<(), String> {
        let mut starts = Vec::new();
        for queue in &mut self.queues {
            let name = &queue.partition;
            queue.end = match found.get(name) {
                Some(Ok(Some(end))) => end.offset,
                Some(Err(code)) => return Err(format!("cannot find the end of {name}: {code}")),
                _ => return Err(format!("cannot find the end of {name}")),
            };
            let start = queue.start.or((queue.starts_at_end || queue.end == 0).then_some(queue.end));
            starts.push((name.clone(), start.map_or(StartAt::Earliest, StartAt::Offset)));
        }
        self.consumer.command(cx, ConsumerCommand::Assign(starts).into());
        self.is_positioned = true;
        Ok(())
    }

    fn on_records(&mut self, records: Vec<ConsumerRecord>) {
        self.is_polling = false;
        for record in records {
            let queue = &mut self.queues[self.indexes[&record.partition]];
            if self.extent == Extent::Endless || record.offset < queue.end {
                queue.records.push_back(record);
            }
        }
    }

    fn update_lag(&mut self) {
        let partitions = self.consumer.machine().metrics().partitions;
        self.headless.clear();
        for (index, queue) in self.queues.iter_mut().enumerate() {
            let (position, lag) =
                partitions.get(&queue.partition).map_or((None, None), |it| (it.position, it.lag));
            queue.has_lag = position < Some(queue.end) || self.extent == Extent::Endless && lag > Some(0);
            if !queue.has_head && (queue.has_lag || !queue.records.is_empty()) {
                self.headless.push(index);
            }
        }
    }
}
