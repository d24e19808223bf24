//! Reads a compacted topic from its start to its end, says so, and follows it.
//!
//! A service that keeps its state in a topic applies [`ReaderOutcome::Records`] in order, and starts to serve at
//! [`ReaderOutcome::Loaded`]. To see all writes that are acknowledged by now, it sends [`ReaderCommand::CatchUp`].
//!
//! The end is the high watermark. With `read_committed` the reader therefore waits until open transactions are decided.
//!
//! A deposed broker can still report an old high watermark, so catching up is not a barrier. A service that decides on its state
//! first writes a record, and waits until it has read that offset.
//! Kafka: `KafkaBasedLog`.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str, Uuid};

use crate::consumer::{
    Consumer, ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerError, ConsumerEvent, ConsumerOptions,
    ConsumerOutcome, ConsumerRecord, FoundOffsets, Isolation, OffsetReset, OffsetSpec, RequestId, StartAt,
};
use crate::metrics::ConsumerMetrics;
use crate::{ClientEffect, ClientInput, ClientMachine, ClusterConfig};
use klamm_common::rng::Rng;
use klamm_common::sorted::SortedMap;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

/// The configuration of a [`TopicReader`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReaderConfig {
    /// How the cluster is reached. The reader never creates its topic.
    pub cluster: ClusterConfig,
    /// The topic. All partitions are read; new ones are found within `metadata.max.age.ms`.
    pub topic: Str,
    /// `isolation.level`; `read_committed` by default.
    pub isolation: Isolation,
    /// The most records in one outcome.
    pub max_records: usize,
    /// Where to start, by partition, for an owner that has a checkpoint. Other partitions start at the log start offset.
    pub start_offsets: BTreeMap<i32, Offset>,
    /// See [`ConsumerRecord::is_marked_transactional`].
    #[doc(hidden)]
    pub marks_transactions: bool,
}

impl ReaderConfig {
    /// Reads all committed records of `topic`.
    pub fn new(cluster: ClusterConfig, topic: Str) -> Self {
        Self {
            cluster,
            topic,
            isolation: Isolation::ReadCommitted,
            max_records: 500,
            start_offsets: BTreeMap::new(),
            marks_transactions: false,
        }
    }
}

/// A command for a [`TopicReader`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReaderCommand {
    /// Reads to the current end; ends with [`ReaderOutcome::CaughtUp`], however long that takes. Concurrent commands share
    /// their requests.
    CatchUp(RequestId),
    /// Delivers no more records, for an owner that cannot keep up.
    Pause,
    /// Delivers records again.
    Resume,
    /// Closes all connections; ends with [`ReaderOutcome::Closed`].
    Close,
}

/// An outcome of a [`TopicReader`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReaderOutcome {
    /// The next records, at least one.
    Records(Vec<ConsumerRecord>),
    /// All records that the topic had when reading started have been delivered.
    Loaded,
    /// All records that the topic had when the command was given have been delivered.
    CaughtUp(RequestId),
    /// The topic was deleted and created again: discard the state. Records and [`ReaderOutcome::Loaded`] follow.
    Reset,
    /// The topic cannot be described, usually because it does not exist. The reader keeps trying.
    Unavailable(ErrorCode),
    /// A partition cannot be read. The reader keeps trying.
    Error(ConsumerError),
    /// The reader is closed.
    Closed,
}

type Effects = Vec<ClientEffect<ReaderOutcome>>;

/// Outcomes that are due when the reader has reached these offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Goal {
    outcomes: Vec<ReaderOutcome>,
    ends: SortedMap<TopicPartition, Offset>,
}

/// Reads one topic. It starts as soon as it is driven.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicReader {
    config: ReaderConfig,
    consumer: Consumer,
    topic_id: Option<Uuid>,
    partitions: i32,
    topic_error: ErrorCode,
    /// Outcomes for which the end offsets must still be requested.
    unasked: Vec<ReaderOutcome>,
    /// Those for which the request `last_request` is running.
    asked: Option<Vec<ReaderOutcome>>,
    last_request: RequestId,
    /// No request starts before.
    retry_at: Timestamp,
    goals: VecDeque<Goal>,
    /// When the end offsets are requested again for the goals, because a truncation may have lowered them.
    recheck_at: Timestamp,
    is_started: bool,
    is_loaded: bool,
    is_polling: bool,
    is_paused: bool,
    is_closed: bool,
}

impl TopicReader {
    /// A reader that has read nothing yet. `rng` decides about jitter.
    pub fn new(config: ReaderConfig, rng: Rng) -> Self {
        let settings = ConsumerConfig {
            cluster: ClusterConfig { allow_auto_create_topics: false, ..config.cluster.clone() },
            auto_offset_reset: OffsetReset::Earliest,
            isolation: config.isolation,
            ..ConsumerConfig::default()
        };
        let options =
            ConsumerOptions { marks_transactions: config.marks_transactions, ..ConsumerOptions::default() };
        let mut consumer = Consumer::with_options(settings, options, rng);
        consumer.watch_topic(&config.topic);
        Self {
            config,
            consumer,
            topic_id: None,
            partitions: 0,
            topic_error: ErrorCode::NONE,
            unasked: [ReaderOutcome::Loaded].into(),
            asked: None,
            last_request: RequestId::default(),
            retry_at: Timestamp::default(),
            goals: VecDeque::new(),
            recheck_at: Timestamp::default(),
            is_started: false,
            is_loaded: false,
            is_polling: false,
            is_paused: false,
            is_closed: false,
        }
    }

    /// Whether [`ReaderOutcome::Loaded`] has been reported.
    pub fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// The offset of the next record of a partition; `None` until it is known.
    pub fn position(&self, partition: i32) -> Option<Offset> {
        self.consumer.position(&self.name(partition))
    }

    /// A snapshot of the metrics.
    pub fn metrics(&self) -> ConsumerMetrics {
        self.consumer.metrics()
    }

    fn name(&self, partition: i32) -> TopicPartition {
        TopicPartition { topic: self.config.topic.clone(), partition }
    }

    fn act(&mut self, now: Now, action: impl Into<ConsumerAction>, fx: &mut Effects) {
        self.forward(now, ClientInput::Command(action.into()), fx);
    }

    fn forward(&mut self, now: Now, input: ClientInput<ConsumerAction>, fx: &mut Effects) {
        let mut events = Vec::new();
        self.consumer.run(now, input, &mut events);
        for effect in events {
            fx.extend(effect.filter_map(|event| self.on_event(now, event)));
        }
    }

    fn on_event(&mut self, now: Now, event: ConsumerEvent) -> Option<ReaderOutcome> {
        match event {
            ConsumerEvent::Outcome(ConsumerOutcome::Polled(records)) => {
                self.is_polling = false;
                (!records.is_empty()).then_some(ReaderOutcome::Records(records))
            }
            ConsumerEvent::Outcome(ConsumerOutcome::Error(error)) => Some(ReaderOutcome::Error(error)),
            ConsumerEvent::Outcome(ConsumerOutcome::Closed) => Some(ReaderOutcome::Closed),
            ConsumerEvent::Offsets(id, found) if id == self.last_request => self.on_ends(now, found),
            _ => None,
        }
    }

    fn on_ends(&mut self, now: Now, found: FoundOffsets) -> Option<ReaderOutcome> {
        let mut outcomes = self.asked.take()?;
        let mut ends = SortedMap::new();
        for (name, result) in found {
            match result.and_then(|end| end.ok_or(ErrorCode::OFFSET_NOT_AVAILABLE)) {
                Ok(end) => ends.insert(name, end.offset),
                Err(code) => {
                    outcomes.append(&mut self.unasked);
                    self.unasked = outcomes;
                    self.retry_at =
                        now.monotonic.after_ms(self.config.cluster.retry_backoff_max_ms.max(1).into());
                    return Some(ReaderOutcome::Error(ConsumerError::Partition(name, code)));
                }
            };
        }
        for (name, end) in self.goals.iter_mut().flat_map(|goal| &mut goal.ends) {
            *end = ends.get(name).map_or(*end, |newer| *newer.min(end));
        }
        self.recheck_at = now.monotonic.after_ms(self.config.cluster.request_timeout_ms.into());
        if !outcomes.is_empty() {
            self.goals.push_back(Goal { outcomes, ends });
        }
        None
    }

    /// Follows the metadata: the topic appears, grows, or is replaced.
    fn follow_topic(&mut self, now: Now, fx: &mut Effects) {
        let Some(topic) = self.consumer.metadata().topics.get(&self.config.topic) else { return };
        let (error, topic_id, count) = (topic.error, topic.topic_id, topic.partition_count());
        if core::mem::replace(&mut self.topic_error, error) != error && error != ErrorCode::NONE {
            fx.push(ClientEffect::Outcome(ReaderOutcome::Unavailable(error)));
        }
        if error != ErrorCode::NONE {
            return;
        }
        if self.topic_id.replace(topic_id).is_some_and(|old| old != topic_id) {
            let reloaded = core::mem::take(&mut self.is_loaded).then_some(ReaderOutcome::Loaded);
            let waiting = self.goals.drain(..).flat_map(|goal| goal.outcomes);
            let waiting = waiting.chain(self.asked.take().unwrap_or_default()).chain(self.unasked.drain(..));
            self.unasked = reloaded.into_iter().chain(waiting).collect();
            self.partitions = 0;
            self.config.start_offsets.clear();
            self.act(now, ConsumerCommand::Assign(Vec::new()), fx);
            fx.push(ClientEffect::Outcome(ReaderOutcome::Reset));
        }
        if count > self.partitions {
            let start = |index| {
                self.config.start_offsets.get(&index).map_or(StartAt::Earliest, |at| StartAt::Offset(*at))
            };
            let added = (self.partitions..count).map(|index| (self.name(index), start(index))).collect();
            self.partitions = count;
            self.act(now, ConsumerAction::AddPartitions(added), fx);
        }
    }

    /// When the end offsets are requested next.
    fn next_request(&self) -> Option<Timestamp> {
        match self.partitions == 0 || self.asked.is_some() || self.is_closed {
            true => None,
            false if !self.unasked.is_empty() => Some(self.retry_at),
            false => self.goals.front().map(|_| self.recheck_at.max(self.retry_at)),
        }
    }

    fn advance(&mut self, now: Now, fx: &mut Effects) {
        self.follow_topic(now, fx);
        if self.next_request().is_some_and(|at| at <= now.monotonic) {
            self.asked = Some(core::mem::take(&mut self.unasked));
            self.last_request.0 += 1;
            let wanted =
                (0..self.partitions).map(|index| (self.name(index), OffsetSpec::HighWatermark)).collect();
            self.act(now, ConsumerAction::ListOffsets(self.last_request, wanted), fx);
        }
        while !self.is_polling && !self.is_paused {
            self.is_polling = true;
            self.act(
                now,
                ConsumerCommand::Poll { max_records: self.config.max_records, timeout_ms: u32::MAX },
                fx,
            );
        }
        while let Some(goal) = self.goals.front_mut() {
            while let Some((name, end)) = goal.ends.last_key_value() {
                if self.consumer.position(name).is_none_or(|position| position < *end) {
                    return;
                }
                goal.ends.pop_last();
            }
            self.is_loaded |= goal.outcomes.contains(&ReaderOutcome::Loaded);
            fx.extend(goal.outcomes.drain(..).map(ClientEffect::Outcome));
            self.goals.pop_front();
        }
    }
}

impl ClientMachine for TopicReader {
    type Command = ReaderCommand;
    type Outcome = ReaderOutcome;

    fn handle(&mut self, now: Now, input: ClientInput<ReaderCommand>, fx: &mut Effects) {
        self.is_started = true;
        match input {
            ClientInput::Command(ReaderCommand::CatchUp(id)) => {
                self.unasked.push(ReaderOutcome::CaughtUp(id))
            }
            ClientInput::Command(ReaderCommand::Pause) => {
                self.is_paused = true;
                self.act(now, ConsumerAction::CancelPoll, fx);
            }
            ClientInput::Command(ReaderCommand::Resume) => self.is_paused = false,
            ClientInput::Command(ReaderCommand::Close) => {
                self.is_closed = true;
                self.act(now, ConsumerCommand::Close, fx);
            }
            input => self.forward(now, input.map(|_| unreachable!("commands are handled above")), fx),
        }
        if !self.is_closed {
            self.advance(now, fx);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let start = (!self.is_started).then(Timestamp::default);
        [start, self.consumer.next_deadline(), self.next_request()].into_iter().flatten().min()
    }
}
