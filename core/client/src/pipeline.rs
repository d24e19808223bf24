//! Consume, transform, produce: every record of the input is processed exactly once, as far as committed output shows.
//!
//! A pipeline is a member of a group that reads committed records, and a producer whose transactions hold both what is
//! written for them and how far the group is. The owner gets some records, writes what follows from them, and commits; if
//! that fails, the transaction is aborted and the records are handed out again, by this pipeline or by whoever owns their
//! partitions by then. Its offsets name the member and generation that were handed the records: a commit in an older one
//! is refused (KIP-447).

mod extended;

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str};

use super::consumer::{
    Consumer, ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerError, ConsumerEvent, ConsumerOutcome,
    ConsumerRecord, Isolation,
};
use super::group::RevocationId;
use super::producer::{
    GroupOffsets, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use super::{ClientEffect, ClientInput, ClientMachine, Lane, NodeRef, emit};
use klamm_common::flaw::Flaw;
use klamm_common::rng::Rng;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

pub use extended::{ExtendedPipeline, PipelineAction, PipelineEvent};

/// How long one poll waits; then the next one begins.
const POLL_MS: u32 = 500;

/// How a pipeline works.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PipelineConfig {
    /// Reads committed records as a member of a group, and does not commit by itself.
    pub consumer: ConsumerConfig,
    /// Has a `transactional.id` that no other pipeline uses at the same time.
    pub producer: ProducerConfig,
    /// What is read.
    pub topics: BTreeSet<Str>,
    /// `max.poll.records`: how many records are processed in one transaction at most.
    pub records_max: usize,
}

impl PipelineConfig {
    /// Whether the settings fit together.
    ///
    /// # Errors
    /// A sentence that names the setting that is wrong.
    pub fn check(&self) -> Result<(), &'static str> {
        let promises = [
            (self.consumer.group.is_some(), "a pipeline requires group.id"),
            (
                self.consumer.isolation == Isolation::ReadCommitted,
                "a pipeline requires isolation.level=read_committed",
            ),
            (
                !self.consumer.enable_auto_commit,
                "a pipeline commits offsets in its transactions, and requires \
                 enable.auto.commit=false",
            ),
            (self.producer.transactional_id.is_some(), "a pipeline requires transactional.id"),
            (!self.topics.is_empty(), "a pipeline requires at least one input topic"),
            (self.records_max > 0, "max.poll.records must be greater than 0"),
        ];
        match promises.iter().find(|(kept, _)| !kept) {
            Some((_, sentence)) => Err(sentence),
            None => self.producer.check(),
        }
    }
}

/// Names the records that were handed out together; commands about earlier ones are ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InputId(pub u64);

/// What the owner can ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PipelineCommand {
    /// Write a record that follows from this input.
    Send(InputId, ProducerRecord),
    /// Everything that follows from this input is sent: commit it, and that the input is processed.
    Commit(InputId),
    /// The input cannot be processed now: abort what was sent, and hand it out again.
    GiveBack(InputId),
    /// Abort what is open, leave the group, close all connections; ends with [`PipelineOutcome::Closed`].
    Close,
}

/// What the owner is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PipelineOutcome {
    /// Records to be processed, at least one.
    Input(InputId, Vec<ConsumerRecord>),
    /// An input is processed, and what was written for it shows.
    Committed {
        /// Which one.
        input: InputId,
        /// Where its records stand, in the order they were sent; without offset if the broker has not told it.
        written: Vec<(TopicPartition, Option<Offset>)>,
    },
    /// Nothing that was sent for this input shows. It will be handed out again.
    Aborted {
        /// Which one.
        input: InputId,
        /// Why; `NONE` if the owner has given it back.
        error: ErrorCode,
    },
    /// Something the owner should know about reading; the pipeline goes on as far as it can.
    Error(ConsumerError),
    /// This pipeline has ended: another one has its transactional id, or nobody can say what has become of the last
    /// transaction. Close it. A new one with the same id finds everything decided, and goes on where that says.
    Failed {
        /// Why.
        error: ErrorCode,
        /// The input whose processing may have been committed all the same.
        in_doubt: Option<InputId>,
    },
    /// The pipeline has ended.
    Closed,
}

/// | from | to | when |
/// |---|---|---|
/// | new | starting | the driver looks at it for the first time |
/// | starting | polling | the transactional id is ours, and what was open is decided |
/// | polling | processing | there are records |
/// | processing | committing, aborting | the owner says so; or something could not be written |
/// | processing | collecting | the owner leaves the transaction open |
/// | collecting | processing, committing, aborting | there are records; the commit is due; something failed |
/// | committing | polling | committed |
/// | committing | aborting | something could not be written, or the group has others by now |
/// | aborting | polling | aborted; positions are where they were before |
/// | any | over | the producer has ended, or the owner closes |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    New,
    Starting,
    Polling,
    Processing,
    Collecting,
    Committing,
    Aborting(ErrorCode),
    Over,
}

type Effects = Vec<ClientEffect<PipelineEvent>>;

/// What one of the two machines has told.
#[derive(Clone, Debug, PartialEq, Eq)]
enum News {
    Consumer(ConsumerEvent),
    Producer(ProducerOutcome),
}

/// A pipeline. Deterministic: the same inputs and the same seed give the same effects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pipeline {
    topics: BTreeSet<Str>,
    records_max: usize,
    forgets_to_rewind: bool,
    consumer: Consumer,
    producer: Producer,
    state: State,
    input: InputId,
    /// How far the group is when the input is processed, and who says so. `None` if nobody here may say it.
    offsets: Option<GroupOffsets>,
    /// Where the records of this input stand, by their number.
    written: Vec<Option<(TopicPartition, Option<Offset>)>>,
    /// The name of the first of them.
    first_record: u64,
    closing: bool,
    /// Consumer and producer have ended.
    closed: (bool, bool),
    news: VecDeque<News>,
    is_extended: bool,
    /// When the open transaction must be committed, if the owner has postponed that.
    commit_at: Option<Timestamp>,
    /// A revocation that waits for the end of the transaction.
    revocation: Option<RevocationId>,
}

impl Pipeline {
    /// A pipeline that takes its transactional id and joins its group as soon as it is driven.
    ///
    /// # Panics
    /// If the configuration contradicts itself, see [`PipelineConfig::check`].
    pub fn new(config: PipelineConfig, rng: Rng) -> Self {
        Self::with_consumer(config, rng, Consumer::new)
    }

    fn with_consumer(
        config: PipelineConfig,
        mut rng: Rng,
        consumer: impl FnOnce(ConsumerConfig, Rng) -> Consumer,
    ) -> Self {
        if let Err(reason) = config.check() {
            panic!("{reason}");
        }
        let of_producer = Rng::new(rng.bits());
        Self {
            topics: config.topics,
            records_max: config.records_max,
            forgets_to_rewind: config.producer.cluster.has_flaw(Flaw::PositionAfterAbort),
            consumer: consumer(config.consumer, rng),
            producer: Producer::new(config.producer, of_producer),
            state: State::New,
            input: InputId::default(),
            offsets: None,
            written: Vec::new(),
            first_record: 0,
            closing: false,
            closed: (false, false),
            news: VecDeque::new(),
            is_extended: false,
            commit_at: None,
            revocation: None,
        }
    }

    /// The partitions being consumed.
    pub fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.consumer.assignment()
    }

    fn tell_consumer(&mut self, now: Now, input: ClientInput<ConsumerAction>, fx: &mut Effects) {
        let mut inner = Vec::new();
        self.consumer.run(now, input, &mut inner);
        for effect in inner {
            match relay(effect, |node| node) {
                Ok(effect) => fx.push(effect),
                Err(outcome) => self.news.push_back(News::Consumer(outcome)),
            }
        }
    }

    fn tell_producer(&mut self, now: Now, input: ClientInput<ProducerCommand>, fx: &mut Effects) {
        let mut inner = Vec::new();
        self.producer.handle(now, input, &mut inner);
        for effect in inner {
            match relay(effect, |node| node.on(Lane::Output)) {
                Ok(effect) => fx.push(effect),
                Err(outcome) => self.news.push_back(News::Producer(outcome)),
            }
        }
    }

    fn consumer_command(&mut self, now: Now, command: ConsumerCommand, fx: &mut Effects) {
        self.tell_consumer(now, ClientInput::Command(command.into()), fx);
    }

    fn producer_command(&mut self, now: Now, command: ProducerCommand, fx: &mut Effects) {
        self.tell_producer(now, ClientInput::Command(command), fx);
    }

    fn on_command(&mut self, now: Now, command: PipelineCommand, fx: &mut Effects) {
        let is_current = |input| self.state == State::Processing && input == self.input;
        match command {
            PipelineCommand::Send(input, record) if is_current(input) => {
                let id = RecordId(self.first_record + self.written.len() as u64);
                self.written.push(None);
                self.producer_command(now, ProducerCommand::Send(id, record), fx);
            }
            PipelineCommand::Commit(input) if is_current(input) => self.commit(now, fx),
            PipelineCommand::GiveBack(input) if is_current(input) => self.abort(now, ErrorCode::NONE, fx),
            // The input was aborted, which the owner has not heard yet.
            PipelineCommand::Send(..) | PipelineCommand::Commit(_) | PipelineCommand::GiveBack(_) => {}
            PipelineCommand::Close => {
                self.closing = true;
                if self.state == State::Collecting {
                    self.commit(now, fx);
                }
                if self.state != State::Committing {
                    self.state = State::Over;
                }
                self.producer_command(now, ProducerCommand::Close, fx);
                if !self.is_extended {
                    self.consumer_command(now, ConsumerCommand::Close, fx);
                }
            }
        }
    }

    fn commit(&mut self, now: Now, fx: &mut Effects) {
        let Some(mut offsets) = self.offsets.clone() else {
            return self.abort(now, ErrorCode::UNKNOWN_MEMBER_ID, fx);
        };
        self.consumer.cancel_poll(now);
        // An extended pipeline still owns all partitions of the transaction, also if the generation has changed.
        if let Some(member) = self.consumer.group_metadata().filter(|_| self.is_extended) {
            offsets = member.with_offsets(offsets.offsets);
        }
        self.state = State::Committing;
        self.producer_command(now, ProducerCommand::SendOffsets(offsets), fx);
        self.producer_command(now, ProducerCommand::EndTransaction { commits: true }, fx);
    }

    fn abort(&mut self, now: Now, error: ErrorCode, fx: &mut Effects) {
        self.consumer.cancel_poll(now);
        self.state = State::Aborting(error);
        self.producer_command(now, ProducerCommand::EndTransaction { commits: false }, fx);
    }

    fn poll(&mut self, now: Now, fx: &mut Effects) {
        if self.closing {
            self.state = State::Over;
            return;
        }
        (self.state, self.commit_at) = (State::Polling, None);
        self.confirm_revocation(now, fx);
        self.send_poll(now, fx);
    }

    fn send_poll(&mut self, now: Now, fx: &mut Effects) {
        let poll = ConsumerCommand::Poll { max_records: self.records_max, timeout_ms: POLL_MS };
        self.consumer_command(now, poll, fx);
    }

    fn on_consumer(&mut self, now: Now, outcome: ConsumerOutcome, fx: &mut Effects) {
        match outcome {
            ConsumerOutcome::Polled(records) if matches!(self.state, State::Polling | State::Collecting) => {
                if records.is_empty() {
                    return self.send_poll(now, fx);
                }
                // Whose they are is told by the generation they were handed out in, not by that of the commit.
                self.offsets = self.consumer.group_offsets();
                self.input.0 += 1;
                if core::mem::replace(&mut self.state, State::Processing) == State::Polling {
                    self.first_record += self.written.len() as u64;
                    self.written.clear();
                    self.producer_command(now, ProducerCommand::BeginTransaction, fx);
                }
                fx.push(emit(PipelineOutcome::Input(self.input, records)));
            }
            ConsumerOutcome::Error(error) => {
                fx.push(emit(PipelineOutcome::Error(error)));
            }
            ConsumerOutcome::Closed => {
                self.closed.0 = true;
                self.maybe_close(fx);
            }
            ConsumerOutcome::Assigned(partitions) => fx.push(emit(PipelineEvent::Assigned(partitions))),
            ConsumerOutcome::Revoked(partitions) => fx.push(emit(PipelineEvent::Revoked(partitions))),
            ConsumerOutcome::Lost(partitions) => self.on_lost(now, partitions, fx),
            ConsumerOutcome::Polled(_) | ConsumerOutcome::Committed { .. } => {}
        }
    }

    fn on_producer(&mut self, now: Now, outcome: ProducerOutcome, fx: &mut Effects) {
        match outcome {
            ProducerOutcome::Initialized => {
                let topics = self.topics.clone();
                self.consumer_command(now, ConsumerCommand::Subscribe(topics), fx);
                self.poll(now, fx);
            }
            ProducerOutcome::Delivered { record, partition, offset, .. } => {
                let place = record.0.checked_sub(self.first_record).and_then(|it| usize::try_from(it).ok());
                if let Some(written) = place.and_then(|place| self.written.get_mut(place)) {
                    *written = Some((partition, offset));
                }
            }
            ProducerOutcome::TransactionEnded { committed: true } => {
                let offsets = self.offsets.take().expect("they were committed");
                self.consumer.settle(&offsets.offsets);
                let written = self.written.iter().cloned().map(|it| it.expect("all are delivered")).collect();
                fx.push(emit(PipelineOutcome::Committed { input: self.input, written }));
                self.poll(now, fx);
            }
            ProducerOutcome::TransactionEnded { committed: false } => {
                // It is also aborted when the pipeline is closed.
                let State::Aborting(error) = self.state else { return };
                if !self.forgets_to_rewind {
                    self.consumer.rewind();
                }
                fx.push(emit(PipelineOutcome::Aborted { input: self.input, error }));
                self.poll(now, fx);
            }
            ProducerOutcome::TransactionFailed { error, is_fatal: false, .. } => {
                if matches!(self.state, State::Processing | State::Collecting | State::Committing) {
                    self.abort(now, error, fx);
                }
            }
            ProducerOutcome::TransactionFailed { error, is_fatal: true, maybe_committed } => {
                self.state = State::Over;
                let in_doubt = maybe_committed.then_some(self.input);
                fx.push(emit(PipelineOutcome::Failed { error, in_doubt }));
            }
            ProducerOutcome::Closed => {
                self.closed.1 = true;
                if self.is_extended {
                    // Only now, because the last transaction needed the membership.
                    self.consumer_command(now, ConsumerCommand::Close, fx);
                }
                self.maybe_close(fx);
            }
            // The transaction fails with the record.
            ProducerOutcome::Failed { .. } | ProducerOutcome::Flushed => {}
        }
    }

    fn maybe_close(&self, fx: &mut Effects) {
        if self.closed == (true, true) {
            fx.push(emit(PipelineOutcome::Closed));
        }
    }
}

/// An effect of an inner machine as one of the pipeline, or its outcome.
fn relay<O>(
    effect: ClientEffect<O>,
    name: impl Fn(NodeRef) -> NodeRef,
) -> Result<ClientEffect<PipelineEvent>, O> {
    match effect {
        ClientEffect::Connect(node) => Ok(ClientEffect::Connect(name(node))),
        ClientEffect::Send(node, request) => Ok(ClientEffect::Send(name(node), request)),
        ClientEffect::Disconnect(node) => Ok(ClientEffect::Disconnect(name(node))),
        ClientEffect::Refused(node, why) => Ok(ClientEffect::Refused(name(node), why)),
        ClientEffect::Outcome(outcome) => Err(outcome),
    }
}

impl Pipeline {
    fn run(&mut self, now: Now, input: ClientInput<PipelineAction>, fx: &mut Effects) {
        if self.state == State::New {
            self.state = State::Starting;
            self.producer_command(now, ProducerCommand::InitTransactions, fx);
        }
        let is_output = |node: &NodeRef| node.lane == Lane::Output;
        match input {
            ClientInput::Connected(node) if is_output(&node) => {
                self.tell_producer(now, ClientInput::Connected(node.on(Lane::Data)), fx);
            }
            ClientInput::Disconnected(node) if is_output(&node) => {
                self.tell_producer(now, ClientInput::Disconnected(node.on(Lane::Data)), fx);
            }
            ClientInput::Response(node, id, body) if is_output(&node) => {
                self.tell_producer(now, ClientInput::Response(node.on(Lane::Data), id, body), fx);
            }
            ClientInput::Connected(node) => self.tell_consumer(now, ClientInput::Connected(node), fx),
            ClientInput::Disconnected(node) => self.tell_consumer(now, ClientInput::Disconnected(node), fx),
            ClientInput::Response(node, id, body) => {
                self.tell_consumer(now, ClientInput::Response(node, id, body), fx);
            }
            ClientInput::Token(token) => {
                self.tell_producer(now, ClientInput::Token(token.clone()), fx);
                self.tell_consumer(now, ClientInput::Token(token), fx);
            }
            ClientInput::Command(action) => self.on_action(now, action, fx),
            ClientInput::Wake => {
                self.tell_producer(now, ClientInput::Wake, fx);
                self.tell_consumer(now, ClientInput::Wake, fx);
            }
        }
        loop {
            if self.news.is_empty() {
                self.advance(now, fx);
            }
            match self.news.pop_front() {
                None => return,
                Some(News::Consumer(ConsumerEvent::Outcome(outcome))) => self.on_consumer(now, outcome, fx),
                Some(News::Consumer(ConsumerEvent::Revoking(id, _))) => self.revocation = Some(id),
                Some(News::Consumer(_)) => {}
                Some(News::Producer(outcome)) => self.on_producer(now, outcome, fx),
            }
        }
    }
}

impl ClientMachine for Pipeline {
    type Command = PipelineCommand;
    type Outcome = PipelineOutcome;

    fn handle(
        &mut self,
        now: Now,
        input: ClientInput<PipelineCommand>,
        fx: &mut Vec<ClientEffect<PipelineOutcome>>,
    ) {
        let mut events = Vec::new();
        self.run(now, input.map(PipelineAction::Command), &mut events);
        fx.extend(events.into_iter().filter_map(|effect| effect.filter_map(PipelineEvent::into_outcome)));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        if self.state == State::New {
            return Some(Timestamp::default());
        }
        let commit = self.commit_at.filter(|_| self.state == State::Collecting);
        [self.producer.next_deadline(), self.consumer.next_deadline(), commit].into_iter().flatten().min()
    }
}
