//! The consumer with non-exhaustive commands and outcomes.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Deref;

use klamm_wire::ErrorCode;

use super::group::Group;
use super::queries::Question;
use super::{
    Closing, CommittedOffset, Consumer, ConsumerCommand, ConsumerConfig, ConsumerOptions, ConsumerOutcome,
    ConsumerRecord, Effects, FoundOffsets, Isolation, OffsetSpec, StartAt, TopicPattern,
};
use crate::group::{GroupMetadata, RevocationId};
use crate::metrics::{ConsumerMetrics, PartitionMetrics};
use crate::producer::GroupOffsets;
use crate::{ClientEffect, ClientInput, ClientMachine, emit};
use klamm_common::rng::Rng;
use klamm_common::sorted::SortedSet;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::TopicPartition;

/// The owner's name for an action, repeated by its result. After [`ConsumerOutcome::Closed`] no result follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// A command for an [`ExtendedConsumer`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConsumerAction {
    /// A command of [`Consumer`].
    Command(ConsumerCommand),
    /// Subscribes to all topics that match, instead of what was consumed before. In the classic protocol the client finds
    /// new topics within `metadata.max.age.ms`, and excludes internal ones. In the consumer protocol the coordinator matches.
    SubscribePattern(TopicPattern),
    /// Commits if that is automatic, leaves the group, and reports all partitions as revoked.
    Unsubscribe,
    /// Assigns these partitions by hand, in addition. Partitions that are assigned already keep their positions.
    AddPartitions(Vec<(TopicPartition, StartAt)>),
    /// Removes partitions that were assigned by hand, without a commit.
    RemovePartitions(Vec<TopicPartition>),
    /// Answers the pending poll now, without records.
    CancelPoll,
    /// Commits these offsets with their metadata, or with `None` the positions; ends with [`ConsumerEvent::Committed`].
    Commit(RequestId, Option<BTreeMap<TopicPartition, CommittedOffset>>),
    /// Reads committed offsets; ends with [`ConsumerEvent::CommittedOffsets`] within `request.timeout.ms`.
    FetchCommitted(RequestId, Vec<TopicPartition>),
    /// Looks up offsets, of any partitions; ends with [`ConsumerEvent::Offsets`] within `request.timeout.ms`.
    ListOffsets(RequestId, BTreeMap<TopicPartition, OffsetSpec>),
    /// Answers [`ConsumerEvent::Revoking`]: all records of those partitions are processed. The partitions are released when
    /// the commits issued before, and the automatic one, have ended.
    ConfirmRevocation(RevocationId),
    /// Joins a classic group again, at the next poll.
    Rejoin,
    /// Commits partitions that are assigned by hand in the name of this member of the configured group, such as a
    /// [`crate::group::streams::StreamsMember`]. A commit that is not sent yet fails if the member or its epoch changes.
    SetGroupMetadata(Option<GroupMetadata>),
    /// Calls [`Consumer::settle`].
    Settle(GroupOffsets),
    /// Calls [`Consumer::rewind`].
    Rewind,
    /// Requests [`ConsumerEvent::GroupOffsets`], for an owner that cannot call [`Consumer::group_offsets`].
    GroupOffsets,
    /// Requests [`ConsumerEvent::Metrics`], for an owner that cannot call [`Consumer::metrics`].
    Metrics,
}

impl From<ConsumerCommand> for ConsumerAction {
    fn from(command: ConsumerCommand) -> Self {
        Self::Command(command)
    }
}

/// An outcome of an [`ExtendedConsumer`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConsumerEvent {
    /// An outcome of [`Consumer`].
    Outcome(ConsumerOutcome),
    /// The group takes these partitions away. Polls return no more of their records, and commits still succeed. Send
    /// [`ConsumerAction::ConfirmRevocation`]; [`ConsumerOutcome::Revoked`] follows, or [`ConsumerOutcome::Lost`] if that takes
    /// too long.
    Revoking(RevocationId, Vec<TopicPartition>),
    /// The result of [`ConsumerAction::Commit`]: `NONE` if it succeeded. After `REQUEST_TIMED_OUT` the outcome is unknown.
    Committed(RequestId, ErrorCode),
    /// The result of [`ConsumerAction::FetchCommitted`]; `None` for a partition without a committed offset.
    CommittedOffsets(RequestId, Result<BTreeMap<TopicPartition, Option<CommittedOffset>>, ErrorCode>),
    /// The result of [`ConsumerAction::ListOffsets`].
    Offsets(RequestId, FoundOffsets),
    /// The result of [`ConsumerAction::GroupOffsets`].
    GroupOffsets(Option<GroupOffsets>),
    /// The result of [`ConsumerAction::Metrics`].
    Metrics(Box<ConsumerMetrics>),
    /// An action was ignored, for the reason in this sentence.
    Rejected(&'static str),
}

impl ConsumerEvent {
    pub(super) fn into_outcome(self) -> Option<ConsumerOutcome> {
        if let Self::Outcome(outcome) = self { Some(outcome) } else { None }
    }
}

impl From<ConsumerOutcome> for ConsumerEvent {
    fn from(outcome: ConsumerOutcome) -> Self {
        Self::Outcome(outcome)
    }
}

/// A [`Consumer`] with all features. It dereferences to the consumer for its getters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtendedConsumer(pub(crate) Consumer);

impl ExtendedConsumer {
    /// As [`Consumer::with_options`].
    pub fn new(config: ConsumerConfig, options: ConsumerOptions, rng: Rng) -> Self {
        Self(Consumer::with_options(config, options, rng))
    }

    /// Enables two-step revocation: see [`ConsumerEvent::Revoking`]. The owner has `timeout_ms` to confirm, which should be
    /// less than `max.poll.interval.ms`. Closing and unsubscribing need no confirmation.
    #[must_use]
    pub fn with_two_step_revocation(mut self, timeout_ms: u32) -> Self {
        self.0.revocation_timeout_ms = Some(timeout_ms);
        self
    }

    /// Takes back the last records of the last poll, as if it had not returned them. Records of partitions that have lost their
    /// position since are dropped. [`ClientMachine::next_deadline`] changes.
    pub fn put_back(&mut self, now: Now, records: Vec<ConsumerRecord>) {
        let consumer = &mut self.0;
        consumer.metrics.records_consumed =
            consumer.metrics.records_consumed.saturating_sub(records.len() as u64);
        for record in records.into_iter().rev() {
            if let Some(state) = consumer.partitions.get_mut(&record.partition) {
                state.put_back(record);
            }
        }
        consumer.reindex(now);
    }

    /// Commits nothing automatically from now on, not even when it closes.
    pub fn disable_auto_commit(&mut self) {
        self.0.config.enable_auto_commit = false;
    }
}

impl Deref for ExtendedConsumer {
    type Target = Consumer;

    fn deref(&self) -> &Consumer {
        &self.0
    }
}

impl ClientMachine for ExtendedConsumer {
    type Command = ConsumerAction;
    type Outcome = ConsumerEvent;

    fn handle(&mut self, now: Now, input: ClientInput<ConsumerAction>, fx: &mut Effects) {
        match input {
            ClientInput::Command(ConsumerAction::Command(ConsumerCommand::Subscribe(topics)))
                if topics.is_empty() || self.0.config.group.is_none() =>
            {
                fx.push(emit(ConsumerEvent::Rejected(
                    "a subscription requires group.id and at least one topic",
                )));
            }
            input => self.0.run(now, input, fx),
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.0.next_deadline()
    }
}

impl Consumer {
    /// A snapshot of the metrics, with the consumer lag of every assigned partition.
    pub fn metrics(&self) -> ConsumerMetrics {
        let partitions = self.partitions.iter().map(|(name, state)| {
            let position = state.known_position();
            let end = state.marks.map(|(high_watermark, last_stable_offset)| match self.config.isolation {
                Isolation::ReadCommitted if last_stable_offset >= 0 => last_stable_offset,
                _ => high_watermark,
            });
            let metrics = PartitionMetrics {
                position,
                high_watermark: state.marks.map(|(high_watermark, _)| high_watermark),
                lag: end.zip(position).map(|(end, position)| end.saturating_sub(position).max(0)),
                buffered_bytes: state.buffered_bytes,
                is_paused: state.paused,
            };
            (name.clone(), metrics)
        });
        ConsumerMetrics {
            network: self.cluster.metrics(),
            partitions: partitions.collect(),
            ..self.metrics.clone()
        }
    }

    pub(super) fn on_action(&mut self, now: Now, action: ConsumerAction, fx: &mut Effects) {
        let has_group = self.config.group.is_some();
        match action {
            ConsumerAction::Command(command) => self.on_command(now, command, fx),
            ConsumerAction::SubscribePattern(_) if !has_group => {
                fx.push(emit(ConsumerEvent::Rejected("a subscription requires group.id")));
            }
            ConsumerAction::SubscribePattern(pattern) => self.subscribe(SortedSet::new(), Some(pattern)),
            ConsumerAction::Unsubscribe => {
                self.commit_last(now, fx);
                self.unsubscribe(now, fx);
                self.release(self.partitions.names().cloned().collect(), true, fx);
            }
            ConsumerAction::AddPartitions(_) | ConsumerAction::RemovePartitions(_)
                if self.is_subscribed() =>
            {
                fx.push(emit(ConsumerEvent::Rejected(
                    "partitions cannot be assigned by hand during a subscription",
                )));
            }
            ConsumerAction::AddPartitions(partitions) => {
                for (partition, start) in partitions {
                    if !self.partitions.contains(&partition) {
                        self.cluster.add_topic(&partition.topic);
                        self.partitions.add(partition, start);
                    }
                }
            }
            ConsumerAction::RemovePartitions(partitions) => {
                for partition in &partitions {
                    self.partitions.remove(partition);
                    self.committed.remove(partition);
                }
            }
            ConsumerAction::CancelPoll => {
                if self.cancel_poll(now) {
                    fx.push(emit(ConsumerOutcome::Polled(Vec::new())));
                }
            }
            ConsumerAction::Commit(id, _) if !has_group => {
                fx.push(emit(ConsumerEvent::Committed(id, ErrorCode::INVALID_GROUP_ID)));
            }
            ConsumerAction::Commit(id, offsets) => self.begin_named_commit(now, id, offsets, fx),
            ConsumerAction::FetchCommitted(id, partitions) => {
                self.begin_query(now, id, Question::Committed(partitions))
            }
            ConsumerAction::ListOffsets(id, wanted) => {
                self.begin_query(now, id, Question::Offsets(wanted, FoundOffsets::new()));
            }
            ConsumerAction::ConfirmRevocation(id) if self.closing == Closing::No => {
                self.confirm_revocation(now, id, fx)
            }
            ConsumerAction::ConfirmRevocation(_) => {}
            ConsumerAction::Rejoin => {
                if let Group::Classic(membership) = &mut self.group {
                    membership.want_rejoin();
                }
            }
            ConsumerAction::SetGroupMetadata(member) => self.external_member = member,
            ConsumerAction::Settle(offsets) => self.settle(&offsets.offsets),
            ConsumerAction::Rewind => self.rewind(),
            ConsumerAction::GroupOffsets => fx.push(emit(ConsumerEvent::GroupOffsets(self.group_offsets()))),
            ConsumerAction::Metrics => fx.push(emit(ConsumerEvent::Metrics(Box::new(self.metrics())))),
        }
    }

    /// Ends the pending poll without an outcome. Whether there was one.
    pub(crate) fn cancel_poll(&mut self, now: Now) -> bool {
        let was_polling = self.poll.take().is_some();
        if was_polling {
            self.polled_at = Some(now.monotonic);
        }
        was_polling
    }

    /// Keeps a topic in the metadata although no partition of it is assigned.
    pub(crate) fn watch_topic(&mut self, topic: &klamm_wire::Str) {
        self.cluster.add_topic(topic);
    }

    /// Handles an input, and counts its outcomes.
    pub(crate) fn run(&mut self, now: Now, input: ClientInput<ConsumerAction>, fx: &mut Effects) {
        let first = fx.len();
        self.step(now, input, fx);
        for effect in &fx[first..] {
            let ClientEffect::Outcome(ConsumerEvent::Outcome(outcome)) = effect else { continue };
            match outcome {
                ConsumerOutcome::Polled(records) => self.metrics.records_consumed += records.len() as u64,
                ConsumerOutcome::Assigned(_) => self.metrics.rebalances += 1,
                ConsumerOutcome::Lost(partitions) => self.metrics.partitions_lost += partitions.len() as u64,
                _ => {}
            }
        }
    }
}
