//! A member that processes records slowly, and finishes and commits its work before it confirms a revocation.

use std::collections::BTreeMap;

use klamm_client::consumer::{
    Assignor, CommittedOffset, ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerError, ConsumerEvent,
    ConsumerOptions, ConsumerOutcome, ConsumerRecord, ExtendedConsumer, GroupConfig, GroupProtocol,
    OffsetReset, RequestId, StartAt,
};
use klamm_client::flaw::ClientFlaw;
use klamm_client::group::RevocationId;
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Event, Halt, Input, Service, Timestamp, earliest};

use super::TOPIC;
use crate::ownership::{REBALANCE_TIMEOUT_MS, REVOCATION_TIMEOUT_MS, Step};
use crate::support::{number, unexpected, within};

#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    pub(super) protocol: GroupProtocol,
    pub(super) assignor: Assignor,
    pub(super) session_ms: u32,
    pub(super) is_two_step: bool,
    pub(super) auto_commits: bool,
    /// The longest time for the records of one poll.
    pub(super) work_ms: u32,
    /// The longest time from the request to release partitions to their last commit.
    pub(super) flush_ms: u32,
    pub(super) flaw: Option<ClientFlaw>,
    pub(super) commits_ahead: bool,
}

#[derive(Clone, Debug)]
struct Revocation {
    id: RevocationId,
    partitions: Vec<i32>,
    flushed_at: Timestamp,
    /// The last commit, once it is issued.
    commit: Option<RequestId>,
    is_confirmed: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Worker {
    settings: Settings,
    consumer: Client<ExtendedConsumer>,
    /// The next offset to process in each owned partition, once a record of it was processed.
    next: BTreeMap<i32, Option<Offset>>,
    /// The records of the last poll, and when they are processed.
    work: Option<(Vec<ConsumerRecord>, Timestamp)>,
    is_polling: bool,
    revocation: Option<Revocation>,
    /// A commit has failed since the last revocation began.
    has_failed_commit: bool,
    last_commit: u64,
    is_stopping: bool,
    is_closing: bool,
}

fn name(partition: i32) -> TopicPartition {
    TopicPartition { topic: TOPIC.into(), partition }
}

fn indexes(partitions: &[TopicPartition]) -> Vec<i32> {
    partitions.iter().map(|name| name.partition).collect()
}

impl Worker {
    pub(super) fn new(cx: &mut Cx<'_, ()>, settings: Settings) -> Self {
        let mut consumer = Client::new(cx, |cluster, rng| {
            let group = GroupConfig {
                session_timeout_ms: settings.session_ms,
                heartbeat_interval_ms: settings.session_ms / 4,
                max_poll_interval_ms: REBALANCE_TIMEOUT_MS,
                assignors: vec![settings.assignor],
                ..GroupConfig::new("workers".into())
            };
            let config = ConsumerConfig {
                cluster,
                group: Some(group),
                auto_offset_reset: OffsetReset::Earliest,
                enable_auto_commit: settings.auto_commits,
                auto_commit_interval_ms: 1_000,
                ..ConsumerConfig::default()
            };
            let mut options = ConsumerOptions::default();
            (options.group_protocol, options.flaw) = (settings.protocol, settings.flaw);
            let consumer = ExtendedConsumer::new(config, options, rng);
            if settings.is_two_step {
                consumer.with_two_step_revocation(REVOCATION_TIMEOUT_MS)
            } else {
                consumer
            }
        });
        consumer.command(cx, ConsumerCommand::Subscribe([TOPIC.into()].into()).into());
        Self {
            settings,
            consumer,
            next: BTreeMap::new(),
            work: None,
            is_polling: false,
            revocation: None,
            has_failed_commit: false,
            last_commit: 0,
            is_stopping: false,
            is_closing: false,
        }
    }

    fn on_event(&mut self, cx: &mut Cx<'_, ()>, event: ConsumerEvent) {
        match event {
            ConsumerEvent::Outcome(ConsumerOutcome::Closed) => cx.halt(Halt::Done),
            _ if self.is_closing => {}
            ConsumerEvent::Outcome(outcome) => self.on_outcome(cx, outcome),
            ConsumerEvent::Revoking(id, partitions) => {
                let (partitions, flushed_at) = (indexes(&partitions), within(cx, self.settings.flush_ms));
                Step::Revoking.report(cx, partitions.iter().copied());
                self.revocation =
                    Some(Revocation { id, partitions, flushed_at, commit: None, is_confirmed: false });
                self.has_failed_commit = false;
            }
            ConsumerEvent::Committed(id, error) => {
                self.has_failed_commit |= error.is_error();
                if self.revocation.as_ref().is_some_and(|it| it.commit == Some(id)) {
                    self.confirm(cx);
                }
            }
            ConsumerEvent::Rejected(reason) => unexpected(cx, reason),
            _ => {}
        }
    }

    fn on_outcome(&mut self, cx: &mut Cx<'_, ()>, outcome: ConsumerOutcome) {
        match outcome {
            ConsumerOutcome::Polled(records) => {
                self.is_polling = false;
                if !records.is_empty() {
                    self.work = Some((records, within(cx, self.settings.work_ms)));
                    if self.settings.commits_ahead {
                        self.consumer.command(cx, ConsumerCommand::Commit(None).into());
                    }
                }
            }
            ConsumerOutcome::Assigned(partitions) => {
                self.next.extend(partitions.iter().map(|name| (name.partition, None)));
                Step::Assigned.report(cx, indexes(&partitions));
            }
            ConsumerOutcome::Revoked(partitions) => self.release(cx, Step::Revoked, &partitions),
            ConsumerOutcome::Lost(partitions) => self.release(cx, Step::Lost, &partitions),
            ConsumerOutcome::Committed { error, .. } => self.has_failed_commit |= error.is_error(),
            // A long pause has this effect.
            ConsumerOutcome::Error(ConsumerError::PollTooLate) | ConsumerOutcome::Closed => {}
            ConsumerOutcome::Error(error) => unexpected(cx, error),
        }
    }

    fn release(&mut self, cx: &mut Cx<'_, ()>, step: Step, partitions: &[TopicPartition]) {
        let is_confirmed = self.revocation.take().is_some_and(|it| it.is_confirmed);
        for partition in indexes(partitions) {
            let next = self.next.remove(&partition).flatten();
            cx.observe(
                match next.filter(|_| step == Step::Revoked && is_confirmed && !self.has_failed_commit) {
                    Some(next) => step.event(partition).with("committed", next),
                    None => step.event(partition),
                },
            );
        }
        self.work
            .iter_mut()
            .for_each(|(records, _)| records.retain(|it| !partitions.contains(&it.partition)));
    }

    fn confirm(&mut self, cx: &mut Cx<'_, ()>) {
        let Some(revocation) = &mut self.revocation else { return };
        revocation.is_confirmed = true;
        Step::Confirmed.report(cx, revocation.partitions.iter().copied());
        self.consumer.command(cx, ConsumerAction::ConfirmRevocation(revocation.id));
    }

    fn commit(&mut self, cx: &mut Cx<'_, ()>) -> RequestId {
        let offsets = self.next.iter().filter_map(|(partition, next)| {
            Some((
                name(*partition),
                CommittedOffset { offset: (*next)?, leader_epoch: -1, metadata: "".into() },
            ))
        });
        self.last_commit += 1;
        self.consumer
            .command(cx, ConsumerAction::Commit(RequestId(self.last_commit), Some(offsets.collect())));
        RequestId(self.last_commit)
    }

    fn process(&mut self, cx: &mut Cx<'_, ()>, records: &[ConsumerRecord]) {
        for ConsumerRecord { partition, offset, value, .. } in records {
            self.next.insert(partition.partition, Some(offset + 1));
            let event =
                Event::debug("processed").with("partition", partition.partition).with("offset", *offset);
            cx.observe(event.with("number", number(value.as_ref()).unwrap_or(-1)));
        }
        let Some(last) = records.last().filter(|_| self.revocation.is_none()) else { return };
        match cx.rng.below(16) {
            0 => {
                let offset = (last.offset - cx.rng.below(3).cast_signed()).max(0);
                self.next.insert(last.partition.partition, Some(offset));
                cx.observe(
                    Event::info("seeks").with("partition", last.partition.partition).with("offset", offset),
                );
                self.consumer.command(
                    cx,
                    ConsumerCommand::Seek(last.partition.clone(), StartAt::Offset(offset)).into(),
                );
            }
            1..5 if !self.settings.auto_commits => _ = self.commit(cx),
            _ => {}
        }
    }

    /// When the revocation's last commit is due.
    fn flush_at(&self) -> Option<Timestamp> {
        let waiting = self.revocation.as_ref().filter(|it| it.commit.is_none() && !it.is_confirmed);
        waiting.filter(|_| self.work.is_none()).map(|revocation| revocation.flushed_at)
    }

    /// Does one thing that is due; whether there was one.
    fn advance(&mut self, cx: &mut Cx<'_, ()>) -> bool {
        if let Some((records, _)) = self.work.take_if(|(_, at)| *at <= cx.now.monotonic) {
            self.process(cx, &records);
        } else if self.is_closing || self.work.is_some() {
            return false;
        } else if self.is_stopping {
            if !self.settings.auto_commits {
                self.commit(cx);
            }
            (self.is_closing, self.revocation) = (true, None);
            Step::Left.report(cx, std::mem::take(&mut self.next).into_keys());
            self.consumer.command(cx, ConsumerCommand::Close.into());
        } else if self.flush_at().is_some_and(|at| at <= cx.now.monotonic) {
            if self.settings.auto_commits {
                self.confirm(cx);
            } else {
                let id = self.commit(cx);
                self.revocation.iter_mut().for_each(|revocation| revocation.commit = Some(id));
            }
        } else if !self.is_polling {
            self.is_polling = true;
            self.consumer.command(cx, ConsumerCommand::Poll { max_records: 5, timeout_ms: 1_000 }.into());
        } else {
            return false;
        }
        true
    }
}

impl Service for Worker {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.consumer.drive(cx, &mut input);
        self.is_stopping |= input == Input::Stop;
        loop {
            while let Some(event) = self.consumer.outcome() {
                self.on_event(cx, event);
            }
            if !self.advance(cx) {
                break;
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.consumer.next_deadline(), self.work.as_ref().map(|(_, at)| *at), self.flush_at()])
    }
}
