//! A source task that has started: polling, pausing and stopping.

use klamm_client::producer::{ProducerCommand, ProducerEvent, ProducerOutcome, SendError};
use klamm_connect_api::{Cx, Error, Input, TaskId};
use klamm_service::{Event, Metrics, Timestamp, earliest};
use klamm_wire::ErrorCode;

use super::commit::{Committer, Task};
use super::output::Output;
use crate::job::{AT_ONCE, Outbox, Stop};

/// The task is not polled while this many of its records are not stored.
const UNSTORED_MAX: usize = 20_000;
const POLL_RETRY_MS: i64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Working,
    /// Polled records are sent and awaited, until this time at the latest.
    Flushing(Timestamp),
    /// The last commit.
    Committing,
    /// No more is committed: the producer has to close, which aborts its transaction.
    Abandoning,
    /// The producer and the task are closing.
    Closing,
}

#[derive(Clone, Debug)]
pub(super) struct Running {
    id: TaskId,
    task: Task,
    output: Output,
    committer: Committer,
    phase: Phase,
    pub(super) is_paused: bool,
    /// When the task may have records.
    poll_at: Option<Timestamp>,
    has_failed: bool,
    is_producer_closed: bool,
}

impl Running {
    pub(super) fn new(id: TaskId, task: Task, output: Output, committer: Committer) -> Self {
        let (phase, poll_at) = (Phase::Working, None);
        Self {
            id,
            task,
            output,
            committer,
            phase,
            is_paused: false,
            poll_at,
            has_failed: false,
            is_producer_closed: false,
        }
    }

    pub(super) fn handle(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        mut input: Input,
    ) -> Result<(), Error> {
        self.committer.drive(cx, &mut input);
        self.output.drive(cx, &mut input)?;
        self.task.deliver(cx, input)?;
        while let Some(event) = self.output.producer.outcome() {
            self.on_event(cx, event)?;
        }
        if !self.has_given_up() {
            self.committer.advance(cx, &mut self.output, &mut self.task)?;
            self.maybe_poll(cx)?;
            self.output.send(cx, outbox)?;
        }
        self.advance_stop(cx);
        Ok(())
    }

    pub(super) fn stop(&mut self, stop: Stop) {
        self.has_failed |= stop.has_failed;
        if stop.has_failed {
            self.output.discard();
        }
        self.phase = match self.phase {
            Phase::Closing => Phase::Closing,
            _ if stop.has_failed && self.committer.is_transactional() => Phase::Abandoning,
            Phase::Working => Phase::Flushing(stop.flush_until),
            phase => phase,
        };
    }

    pub(super) fn has_ended(&self) -> bool {
        let is_closed = self.is_producer_closed || !self.committer.is_transactional();
        self.phase == Phase::Closing && is_closed && self.task.has_stopped() && !self.committer.is_copying()
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let work = earliest([self.output.next_turn(), self.committer.next_turn(&self.output)]);
        earliest([
            self.task.next_deadline(),
            self.output.next_deadline(),
            self.committer.next_deadline(),
            work.filter(|_| !self.has_given_up()),
            self.poll_at.filter(|_| self.may_poll()),
            if let Phase::Flushing(until) = self.phase { Some(until) } else { None },
        ])
    }

    pub(super) fn metrics(&self, into: &mut Metrics) {
        self.output.metrics(&[("connector", &self.id.connector), ("task", &self.id.task.to_string())], into);
        self.task.machine().metrics(into);
    }

    fn has_given_up(&self) -> bool {
        matches!(self.phase, Phase::Abandoning | Phase::Closing)
    }

    fn on_event(&mut self, cx: &mut Cx<'_>, event: ProducerEvent) -> Result<(), Error> {
        match event {
            ProducerEvent::Outcome(ProducerOutcome::Closed) => self.is_producer_closed = true,
            _ if self.has_given_up() => {}
            ProducerEvent::Batch(batch) if self.has_failed && batch.result.is_err() => {}
            // The failure of the transaction follows, with the cause.
            ProducerEvent::Batch(batch)
                if self.committer.is_transactional()
                    && batch.result.is_err_and(|it| is_consequence(it.reason)) => {}
            ProducerEvent::Batch(batch) => self.output.on_batch(cx, &batch)?,
            ProducerEvent::Outcome(ProducerOutcome::TransactionEnded { committed: true }) => {
                self.committer.on_transaction_committed();
            }
            ProducerEvent::Outcome(ProducerOutcome::TransactionFailed { error, .. }) => {
                return Err(transaction_failure(error));
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether only the connector can end the open transaction.
    pub(super) fn awaits_connector(&self) -> bool {
        self.committer.awaits_connector()
    }

    fn may_poll(&self) -> bool {
        self.phase == Phase::Working
            && (!self.is_paused || self.committer.awaits_connector())
            && self.output.is_drained()
            && self.output.ledger.unstored() < UNSTORED_MAX
            && self.committer.admits(&self.output)
    }

    fn maybe_poll(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        if *self.poll_at.get_or_insert(AT_ONCE) > cx.now.monotonic || !self.may_poll() {
            return Ok(());
        }
        let mut retry = None;
        let has_records = self.output.refill(|records| {
            self.task.call(cx, |task, cx| match task.poll(cx, records) {
                Err(error) if error.is_retriable => {
                    retry = Some(error);
                    Ok(())
                }
                result => result,
            })
        })?;
        self.poll_at = has_records.then_some(AT_ONCE);
        if let Some(error) = retry {
            let event = Event::warn("cannot poll a source task").with("connector", self.id.connector.clone());
            cx.observe(event.with("task", self.id.task).with("reason", error.message));
            self.poll_at = Some(cx.now.monotonic.after_ms(POLL_RETRY_MS));
        }
        self.committer.on_polled(cx, &mut self.output, &mut self.task)
    }

    fn advance_stop(&mut self, cx: &mut Cx<'_>) {
        let Self { output, committer, .. } = self;
        if let Phase::Flushing(until) = self.phase {
            let is_flushed = output.is_drained() && output.ledger.unstored() == 0;
            if committer.awaits_connector() {
                self.phase = Phase::Abandoning;
            } else if is_flushed && !committer.is_committing() {
                self.phase = Phase::Committing;
            } else if until <= cx.now.monotonic {
                // A part of a poll is not committed in a transaction.
                let is_partial = committer.is_transactional() && !output.is_drained();
                self.phase = if is_partial { Phase::Abandoning } else { Phase::Committing };
            }
            if !matches!(self.phase, Phase::Flushing(_)) {
                output.discard();
                committer.request();
            }
        }
        let is_committed = self.phase == Phase::Committing && committer.is_settled();
        if is_committed || self.phase == Phase::Abandoning {
            self.phase = Phase::Closing;
            output.command(cx, ProducerCommand::Close);
            self.task.stop(cx);
        }
    }
}

fn is_consequence(reason: SendError) -> bool {
    matches!(
        reason,
        SendError::TransactionFailed
            | SendError::Refused(ErrorCode::PRODUCER_FENCED | ErrorCode::INVALID_PRODUCER_EPOCH)
    )
}

pub(super) fn transaction_failure(code: ErrorCode) -> Error {
    Error::new(match code {
        ErrorCode::PRODUCER_FENCED | ErrorCode::INVALID_PRODUCER_EPOCH => format!(
            "The task's producer was fenced ({code}): another instance of the task has started, or the transaction has \
             exceeded transaction.timeout.ms"
        ),
        _ => format!("The task's transaction has failed: {code}"),
    })
}
