//! The pipeline with non-exhaustive commands and outcomes: it reports rebalances, and a transaction can span many inputs.

use alloc::vec::Vec;
use core::ops::Deref;

use klamm_wire::ErrorCode;

use super::{Effects, InputId, Pipeline, PipelineCommand, PipelineConfig, PipelineOutcome, State};
use crate::consumer::{ConsumerAction, ConsumerOptions, ExtendedConsumer};
use crate::metrics::PipelineMetrics;
use crate::{ClientInput, ClientMachine, emit};
use klamm_common::rng::Rng;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::TopicPartition;

/// A command for an [`ExtendedPipeline`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PipelineAction {
    /// A command of [`Pipeline`].
    Command(PipelineCommand),
    /// All output of this input is sent, and the transaction may stay open for further inputs.
    ///
    /// The pipeline commits after this many milliseconds (or when an earlier input's time is over), before it releases
    /// partitions, and when it closes. [`PipelineOutcome::Committed`] and [`PipelineOutcome::Aborted`] name the last input, and
    /// cover all inputs of the transaction. Keep the time well below `transaction.timeout.ms`.
    CommitWithin(InputId, u32),
}

impl From<PipelineCommand> for PipelineAction {
    fn from(command: PipelineCommand) -> Self {
        Self::Command(command)
    }
}

/// An outcome of an [`ExtendedPipeline`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PipelineEvent {
    /// An outcome of [`Pipeline`].
    Outcome(PipelineOutcome),
    /// The group has assigned these partitions, in addition. It comes before their first input.
    Assigned(Vec<TopicPartition>),
    /// These partitions were released, after the last transaction with their records had ended.
    Revoked(Vec<TopicPartition>),
    /// These partitions are gone. An open transaction is aborted.
    Lost(Vec<TopicPartition>),
}

impl PipelineEvent {
    pub(super) fn into_outcome(self) -> Option<PipelineOutcome> {
        if let Self::Outcome(outcome) = self { Some(outcome) } else { None }
    }
}

impl From<PipelineOutcome> for PipelineEvent {
    fn from(outcome: PipelineOutcome) -> Self {
        Self::Outcome(outcome)
    }
}

/// A [`Pipeline`] with all features. It dereferences to the pipeline for its getters.
///
/// It releases partitions only between transactions, so a rebalance aborts nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtendedPipeline(Pipeline);

impl ExtendedPipeline {
    /// As [`Pipeline::new`], with options for the consumer, such as the group protocol.
    ///
    /// # Panics
    /// If the configuration contradicts itself, see [`PipelineConfig::check`].
    pub fn new(config: PipelineConfig, options: ConsumerOptions, rng: Rng) -> Self {
        let timeout_ms = config.consumer.group.as_ref().map_or(0, |group| group.max_poll_interval_ms);
        let mut pipeline = Pipeline::with_consumer(config, rng, |config, rng| {
            ExtendedConsumer::new(config, options, rng).with_two_step_revocation(timeout_ms).0
        });
        pipeline.is_extended = true;
        Self(pipeline)
    }
}

impl Deref for ExtendedPipeline {
    type Target = Pipeline;

    fn deref(&self) -> &Pipeline {
        &self.0
    }
}

impl ClientMachine for ExtendedPipeline {
    type Command = PipelineAction;
    type Outcome = PipelineEvent;

    fn handle(&mut self, now: Now, input: ClientInput<PipelineAction>, fx: &mut Effects) {
        self.0.run(now, input, fx);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.0.next_deadline()
    }
}

impl Pipeline {
    /// A snapshot of the metrics.
    pub fn metrics(&self) -> PipelineMetrics {
        PipelineMetrics { consumer: self.consumer.metrics(), producer: self.producer.metrics() }
    }

    pub(super) fn on_action(&mut self, now: Now, action: PipelineAction, fx: &mut Effects) {
        match action {
            PipelineAction::Command(command) => self.on_command(now, command, fx),
            PipelineAction::CommitWithin(input, wait_ms)
                if self.state == State::Processing && input == self.input =>
            {
                let at = now.monotonic.after_ms(wait_ms.into());
                self.commit_at = Some(self.commit_at.map_or(at, |earlier| earlier.min(at)));
                self.state = State::Collecting;
                if !self.is_commit_due(now) {
                    self.send_poll(now, fx);
                }
            }
            PipelineAction::CommitWithin(..) => {}
        }
    }

    fn is_commit_due(&self, now: Now) -> bool {
        self.revocation.is_some() || self.commit_at.is_some_and(|at| at <= now.monotonic)
    }

    /// Commits or confirms a revocation, if it is time. Called when no news is left, because that may hold records.
    pub(super) fn advance(&mut self, now: Now, fx: &mut Effects) {
        match self.state {
            State::Collecting if self.is_commit_due(now) => self.commit(now, fx),
            State::Polling => self.confirm_revocation(now, fx),
            _ => {}
        }
    }

    pub(super) fn confirm_revocation(&mut self, now: Now, fx: &mut Effects) {
        if let Some(id) = self.revocation.take() {
            self.tell_consumer(now, ClientInput::Command(ConsumerAction::ConfirmRevocation(id)), fx);
        }
    }

    pub(super) fn on_lost(&mut self, now: Now, partitions: Vec<TopicPartition>, fx: &mut Effects) {
        self.revocation = None;
        fx.push(emit(PipelineEvent::Lost(partitions)));
        // The coordinator would not fence a commit with the member's next generation.
        if self.is_extended && matches!(self.state, State::Processing | State::Collecting) {
            self.abort(now, ErrorCode::UNKNOWN_MEMBER_ID, fx);
        }
    }
}
