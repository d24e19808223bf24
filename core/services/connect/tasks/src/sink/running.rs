//! A sink task that has started: its consumer, its commits, and revocations.

use std::collections::BTreeMap;

use klamm_client::consumer::{
    CommittedOffset, ConsumerAction, ConsumerCommand, ConsumerError, ConsumerEvent, ConsumerOutcome,
    ExtendedConsumer, RequestId,
};
use klamm_client::group::RevocationId;
use klamm_common::types::TopicPartition;
use klamm_connect_api::{Cx, Error, Input, TaskId, client};
use klamm_service::{Client, Event, Metrics, Timestamp, earliest};
use klamm_wire::{ErrorCode, Str};

use super::delivery::Delivery;
use crate::clients::{Endpoints, Role, check_authentication};
use crate::definition::topic_pattern;
use crate::job::{Launch, Outbox, Stop};

/// After this time without room for records, the partitions are paused, so that the consumer can poll and stays in its group.
const BLOCKED_MS_MAX: i64 = 1_000;
/// What the consumer allows for a revocation, on top of the flush.
const REVOCATION_MARGIN_MS: i64 = 30_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Working,
    /// A flush that may last until this time has to begin.
    Stopping(Timestamp),
    Flushing,
    Closing,
}

#[derive(Clone, Debug)]
pub(super) struct Running {
    id: TaskId,
    consumer: Client<ExtendedConsumer>,
    delivery: Delivery,
    phase: Phase,
    pub(super) is_paused: bool,
    poll_records: usize,
    flush_interval_ms: i64,
    flush_timeout_ms: i64,
    is_polling: bool,
    /// Whether all partitions are paused in the consumer.
    is_holding: bool,
    /// When they are paused, unless the task takes the consumed records before.
    hold_at: Option<Timestamp>,
    flush_at: Option<Timestamp>,
    /// During a flush: when what is durable is committed at the latest.
    commit_by: Option<Timestamp>,
    /// It is confirmed when the flush ends.
    revocation: Option<RevocationId>,
    commits: BTreeMap<RequestId, Vec<TopicPartition>>,
    last_commit: RequestId,
    is_consumer_closed: bool,
}

impl Running {
    pub(super) fn new(cx: &mut Cx<'_>, launch: &Launch, endpoints: &Endpoints) -> Result<Self, Error> {
        let (Launch { id, settings, values, .. }, endpoint) = (launch, endpoints.of(Role::Consumer));
        let revocation_ms =
            u32::try_from(settings.flush_timeout_ms.saturating_add(REVOCATION_MARGIN_MS)).unwrap_or(u32::MAX);
        let mut consumer =
            endpoint.consumer(cx, &format!("connector-consumer-{id}"), &id.connector, revocation_ms)?;
        let subscription = match values.text("topics.regex").filter(|pattern| !pattern.is_empty()) {
            Some(pattern) => ConsumerAction::SubscribePattern(topic_pattern(pattern).map_err(Error::config)?),
            None => {
                let topics = values.list("topics").into_iter().filter(|topic| !topic.is_empty());
                ConsumerCommand::Subscribe(topics.map(Str::from).collect()).into()
            }
        };
        consumer.command(cx, subscription);
        Ok(Self {
            id: id.clone(),
            consumer,
            poll_records: client::positive(endpoint.properties(), "max.poll.records", 500)? as usize,
            delivery: Delivery::new(cx, launch, endpoints)?,
            phase: Phase::Working,
            is_paused: false,
            flush_interval_ms: settings.flush_interval_ms.max(1),
            flush_timeout_ms: settings.flush_timeout_ms,
            is_polling: false,
            is_holding: false,
            hold_at: None,
            flush_at: None,
            commit_by: None,
            revocation: None,
            commits: BTreeMap::new(),
            last_commit: RequestId::default(),
            is_consumer_closed: false,
        })
    }

    pub(super) fn handle(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        mut input: Input,
    ) -> Result<(), Error> {
        self.consumer.drive(cx, &mut input);
        self.delivery.handle(cx, input)?;
        while let Some(event) = self.consumer.outcome() {
            self.on_event(cx, outbox, event)?;
        }
        if self.phase == Phase::Working {
            check_authentication(&mut self.consumer)?;
            if let Some(error) = self.consumer.machine().pattern_error() {
                return Err(Error::config(error));
            }
            if !self.is_paused {
                self.delivery.put(cx)?;
            }
            self.maybe_flush(cx)?;
        } else if let Phase::Stopping(until) = self.phase {
            (self.phase, self.commit_by, self.flush_at, self.hold_at) =
                (Phase::Flushing, Some(until), None, None);
            self.delivery.flush(cx)?;
        }
        self.maybe_commit(cx);
        if self.phase == Phase::Working {
            self.maybe_poll(cx);
        }
        Ok(())
    }

    pub(super) fn stop(&mut self, stop: Stop) {
        if self.phase == Phase::Working {
            self.phase = Phase::Stopping(stop.flush_until);
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.is_consumer_closed
            && self.delivery.task.has_stopped()
            && !self.delivery.has_dead_letters_in_flight()
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let turn = self.delivery.next_turn().filter(|_| self.phase == Phase::Working && !self.is_paused);
        let timers = [self.hold_at, self.flush_at, self.commit_by];
        earliest(
            [self.consumer.next_deadline(), self.delivery.next_deadline(), turn].into_iter().chain(timers),
        )
    }

    pub(super) fn metrics(&self, into: &mut Metrics) {
        let (task, consumer) = (self.id.task.to_string(), self.consumer.machine().metrics());
        let labels = &[("connector", &*self.id.connector), ("task", &task)];
        into.gauge(
            "kafka_consumer_connection_count",
            "Connections of a consumer",
            labels,
            consumer.network.connections as f64,
        );
        into.counter(
            "kafka_consumer_incoming_byte_total",
            "Bytes of the batches fetched",
            labels,
            consumer.bytes_fetched,
        );
        into.gauge(
            "kafka_connect_sink_task_records_lag",
            "Consumer lag of the task's partitions",
            labels,
            consumer.total_lag() as f64,
        );
        into.counter(
            "kafka_connect_sink_task_offset_commit_completion_total",
            "Offset commits that succeeded",
            labels,
            consumer.commits,
        );
        self.delivery.metrics(labels, into);
    }

    fn on_event(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        event: ConsumerEvent,
    ) -> Result<(), Error> {
        match event {
            ConsumerEvent::Outcome(outcome) => return self.on_outcome(cx, outbox, outcome),
            ConsumerEvent::Revoking(id, partitions) => {
                self.delivery.discard(&partitions);
                self.revocation = Some(id);
                if self.phase == Phase::Working {
                    return self.flush(cx);
                }
            }
            ConsumerEvent::Committed(id, code) => {
                let partitions = self.commits.remove(&id).unwrap_or_default();
                if code != ErrorCode::NONE {
                    self.delivery.positions.on_commit_failed(partitions);
                    self.warn(cx, "cannot commit offsets", &code);
                }
            }
            ConsumerEvent::Rejected(reason) => return Err(Error::config(reason)),
            _ => {}
        }
        Ok(())
    }

    fn on_outcome(
        &mut self,
        cx: &mut Cx<'_>,
        outbox: &mut Outbox<'_>,
        outcome: ConsumerOutcome,
    ) -> Result<(), Error> {
        match outcome {
            ConsumerOutcome::Polled(records) => {
                self.is_polling = false;
                self.delivery.note_topic_ids(self.consumer.machine(), &records);
                self.delivery.receive(cx.now.monotonic, outbox, records);
            }
            ConsumerOutcome::Assigned(partitions) => {
                self.delivery.positions.assign(&partitions);
                if self.is_holding {
                    self.consumer.command(cx, ConsumerCommand::Pause(partitions).into());
                }
            }
            ConsumerOutcome::Revoked(partitions) | ConsumerOutcome::Lost(partitions) => {
                self.delivery.release(cx, &partitions)?;
            }
            ConsumerOutcome::Error(error @ ConsumerError::PollTooLate) => {
                self.warn(cx, "a sink task left its group", &error)
            }
            ConsumerOutcome::Error(error) if self.phase == Phase::Working => {
                return Err(Error::new(format!("Cannot consume: {error}")));
            }
            ConsumerOutcome::Closed => self.is_consumer_closed = true,
            _ => {}
        }
        Ok(())
    }

    fn maybe_flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        if self.commit_by.is_some() || !self.delivery.positions.has_changed() {
            self.flush_at = None;
            return Ok(());
        }
        if self.delivery.needs_flush() {
            return self.flush(cx);
        }
        let at = *self.flush_at.get_or_insert(cx.now.monotonic.after_ms(self.flush_interval_ms));
        if at <= cx.now.monotonic {
            if self.delivery.task.machine().flushes_at_interval() {
                return self.flush(cx);
            }
            (self.flush_at, self.commit_by) = (None, Some(at));
        }
        Ok(())
    }

    /// Flushes and commits now, without waiting for the interval.
    pub(super) fn flush_soon(&mut self) {
        self.flush_at = (self.phase == Phase::Working).then(Timestamp::default);
    }

    fn flush(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        (self.flush_at, self.commit_by) = (None, Some(cx.now.monotonic.after_ms(self.flush_timeout_ms)));
        self.delivery.flush(cx)
    }

    fn maybe_commit(&mut self, cx: &mut Cx<'_>) {
        let is_over = self.delivery.positions.is_flushed() || !self.delivery.task.is_running();
        if self.commit_by.take_if(|at| is_over || *at <= cx.now.monotonic).is_none() {
            return;
        }
        let offsets = self.delivery.positions.take_commit();
        if !offsets.is_empty() {
            self.last_commit.0 += 1;
            self.commits.insert(self.last_commit, offsets.keys().cloned().collect());
            let committed = |(name, offset)| {
                (name, CommittedOffset { offset, leader_epoch: -1, metadata: Str::default() })
            };
            let offsets = offsets.into_iter().map(committed).collect();
            self.consumer.command(cx, ConsumerAction::Commit(self.last_commit, Some(offsets)));
        }
        if let Some(id) = self.revocation.take() {
            self.consumer.command(cx, ConsumerAction::ConfirmRevocation(id));
        }
        if self.phase == Phase::Flushing {
            self.phase = Phase::Closing;
            self.consumer.command(cx, ConsumerCommand::Close.into());
            self.delivery.task.stop(cx);
        } else if self.delivery.positions.has_changed() {
            self.flush_at = Some(cx.now.monotonic.after_ms(self.flush_interval_ms));
        }
    }

    fn maybe_poll(&mut self, cx: &mut Cx<'_>) {
        let (now, is_blocked) = (cx.now.monotonic, !self.delivery.is_drained());
        let is_overdue = is_blocked && (self.is_holding || self.hold_at.is_some_and(|at| at <= now));
        let holds = self.is_paused || is_overdue;
        self.hold_at = (is_blocked && !holds).then(|| self.hold_at.unwrap_or(now.after_ms(BLOCKED_MS_MAX)));
        if std::mem::replace(&mut self.is_holding, holds) != holds {
            let command = if holds { ConsumerCommand::Pause } else { ConsumerCommand::Resume };
            self.consumer.command(cx, command(self.delivery.positions.assigned().cloned().collect()).into());
        }
        if !self.is_polling && (holds || !is_blocked) {
            self.is_polling = true;
            self.consumer.command(
                cx,
                ConsumerCommand::Poll { max_records: self.poll_records, timeout_ms: u32::MAX }.into(),
            );
        }
    }

    fn warn(&self, cx: &mut Cx<'_>, name: &'static str, reason: &dyn std::fmt::Display) {
        let event = Event::warn(name).with("connector", self.id.connector.clone()).with("task", self.id.task);
        cx.observe(event.with("reason", reason.to_string()));
    }
}
