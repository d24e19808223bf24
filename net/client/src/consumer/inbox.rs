//! What the consumer's machine has reported, and the application has not collected yet.

use std::collections::{BTreeMap, VecDeque};

use klamm_client::consumer::{
    ConsumerCommand, ConsumerEvent, ConsumerOutcome, ConsumerRecord, ExtendedConsumer, RequestId,
};
use klamm_client::group::RevocationId;
use klamm_common::types::TopicPartition;
use klamm_wire::ErrorCode;
use tokio::sync::oneshot;

use super::Event;
use crate::error::{Cause, Error};
use crate::health::Health;
use crate::shared::{Core, Session};

/// Errors are dropped while so many items wait: the machine reports a lasting error again.
pub(crate) const ERRORS_WAITING_MAX: usize = 64;

pub(super) enum Item {
    Event(Event),
    Revoking(RevocationId, Vec<TopicPartition>),
    Error(Error),
}

#[derive(Default)]
pub(super) struct Inbox {
    pub(super) items: VecDeque<Item>,
    /// The machine has a poll that it has not answered.
    pub(super) is_polling: bool,
    pub(super) requests: BTreeMap<RequestId, oneshot::Sender<ConsumerEvent>>,
    pub(super) next_request: u64,
    /// Counts the times that partitions were revoked or lost.
    pub(super) releases: u64,
    /// Of the last automatic commit.
    pub(super) commit_error: Option<ErrorCode>,
    is_closed: bool,
}

impl Inbox {
    fn report(&mut self, error: Error) {
        let is_same = |other: &Error| other.kind() == error.kind() && other.cause() == error.cause();
        let is_waiting = |item: &Item| matches!(item, Item::Error(other) if is_same(other));
        if self.items.len() < ERRORS_WAITING_MAX && !self.items.iter().any(is_waiting) {
            self.items.push_back(Item::Error(error));
        }
    }

    /// Removes the records that wait, and appends them to `records`. Those of lost partitions are removed from both.
    pub(super) fn take_records(&mut self, records: &mut Vec<ConsumerRecord>) {
        self.items.retain_mut(|item| match item {
            Item::Event(Event::Records(more)) => {
                records.append(more);
                false
            }
            Item::Event(Event::Lost(lost)) => {
                records.retain(|record| !lost.contains(&record.partition));
                true
            }
            _ => true,
        });
    }

    fn on_lost(&mut self, lost: Vec<TopicPartition>) {
        self.releases += 1;
        self.items.retain_mut(|item| match item {
            Item::Event(Event::Records(records)) => {
                records.retain(|record| !lost.contains(&record.partition));
                !records.is_empty()
            }
            _ => true,
        });
        self.items.push_back(Item::Event(Event::Lost(lost)));
    }
}

impl Session for Inbox {
    type Machine = ExtendedConsumer;

    fn on_outcome(&mut self, event: ConsumerEvent, _: &Health) {
        let outcome = match event {
            ConsumerEvent::Outcome(outcome) => outcome,
            ConsumerEvent::Revoking(id, partitions) => {
                return self.items.push_back(Item::Revoking(id, partitions));
            }
            ConsumerEvent::Committed(id, _)
            | ConsumerEvent::CommittedOffsets(id, _)
            | ConsumerEvent::Offsets(id, _) => {
                if let Some(reply) = self.requests.remove(&id) {
                    let _ = reply.send(event);
                }
                return;
            }
            ConsumerEvent::Rejected(why) => return self.report(Error::invalid_use(why)),
            _ => return,
        };
        match outcome {
            ConsumerOutcome::Polled(records) => {
                self.is_polling = false;
                if !records.is_empty() {
                    self.items.push_back(Item::Event(Event::Records(records)));
                }
            }
            ConsumerOutcome::Assigned(partitions) => {
                self.items.push_back(Item::Event(Event::Assigned(partitions)))
            }
            ConsumerOutcome::Revoked(partitions) => {
                self.releases += 1;
                self.items.push_back(Item::Event(Event::Revoked(partitions)));
            }
            ConsumerOutcome::Lost(partitions) => self.on_lost(partitions),
            ConsumerOutcome::Committed { error, automatic: true, .. } => {
                self.commit_error = Some(error).filter(|error| *error != ErrorCode::NONE);
                if self.commit_error.is_some() {
                    tracing::warn!(%error, "offsets were not committed");
                }
            }
            ConsumerOutcome::Committed { .. } => {}
            ConsumerOutcome::Error(error) => self.report(Error::of(Cause::Consumer(error), || None)),
            ConsumerOutcome::Closed => self.is_closed = true,
        }
    }

    fn on_refused(core: &mut Core<Self>, error: Error) {
        core.session.report(error);
    }

    /// The application may have stopped in the middle of its records, so their offsets are not committed.
    fn on_abandoned(core: &mut Core<Self>) {
        core.machine.disable_auto_commit();
        core.command(ConsumerCommand::Close.into());
    }

    fn on_stopped(&mut self) {
        self.requests.clear();
    }

    fn is_closed(&self) -> bool {
        self.is_closed
    }
}
