//! The async share consumer (KIP-932).

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use klamm_client::metrics::ShareMetrics;
use klamm_client::share::{self as machine, Decision, ShareCommand, ShareConfig, ShareOutcome, SharedRecord};
use klamm_wire::{ErrorCode, Str};

use crate::connector::{Connector, entropy};
use crate::consumer::{ERRORS_WAITING_MAX, MACHINE_POLL_MS, PollOptions, topic_names};
use crate::error::{Cause, Error, ErrorKind, Result};
use crate::health::Health;
use crate::shared::{Core, Session, Shared};

/// A member of a share group: a queue in which each record is locked for one member, and acknowledged on its own.
///
/// Records that are not acknowledged explicitly are accepted by the next [`poll`](Self::poll), [`commit`](Self::commit) or
/// [`close`](Self::close). If the consumer is dropped, they are released for redelivery.
///
/// **Cancellation:** the records of a dropped poll are returned by the next one, or released; they are never accepted unseen.
pub struct ShareConsumer {
    shared: Shared<Sharing>,
    options: PollOptions,
    is_subscribed: bool,
}

#[derive(Default)]
struct Sharing {
    /// From the machine, and not returned yet.
    unread: Vec<SharedRecord>,
    errors: VecDeque<Error>,
    is_polling: bool,
    /// The first acknowledgement that has failed since the last commit.
    failure: Option<Error>,
    is_closed: bool,
}

impl ShareConsumer {
    /// Starts a share consumer.
    pub fn new(connector: &Connector, config: ShareConfig, options: PollOptions) -> Self {
        let machine = machine::ShareConsumer::new(config, entropy());
        Self { shared: Shared::spawn(connector, machine, Sharing::default()), options, is_subscribed: false }
    }

    /// Consumes these topics.
    ///
    /// # Errors
    /// There is no topic, or the consumer is closed.
    pub fn subscribe(&mut self, topics: impl IntoIterator<Item = impl Into<Str>>) -> Result<()> {
        let topics = topic_names(topics)?;
        let mut core = self.shared.lock();
        core.check_open()?;
        core.command(ShareCommand::Subscribe(topics));
        self.is_subscribed = true;
        Ok(())
    }

    /// Waits for at least one record, and returns up to `max.poll.records`.
    ///
    /// # Errors
    /// Nothing is subscribed; no broker was reachable for `default.api.timeout.ms`; authentication has failed; or the group or a
    /// partition has an error. The consumer can be polled again.
    pub async fn poll(&mut self) -> Result<Vec<SharedRecord>> {
        if !self.is_subscribed {
            return Err(Error::invalid_use("the share consumer has no subscription"));
        }
        let options = self.options;
        self.shared.until(|core| poll(core, options).transpose()).await
    }

    /// Accepts, releases or rejects a record of the last poll. The acknowledgement is sent in the background.
    pub fn acknowledge(&mut self, record: &SharedRecord, decision: Decision) {
        let mut core = self.shared.lock();
        if core.check_open().is_ok() {
            decide(&mut core, record, decision);
        }
    }

    /// Accepts the remaining records of the last poll, and waits until the brokers have confirmed all acknowledgements.
    ///
    /// # Errors
    /// The first acknowledgement that has failed since the last commit; its records may be delivered again.
    pub async fn commit(&mut self) -> Result<()> {
        {
            let mut core = self.shared.lock();
            core.check_open()?;
            release_unread(&mut core);
            core.call(|machine, _, _| machine.decide_remaining(Decision::Accept));
        }
        let confirmed = self.shared.until(|core| {
            core.machine.is_acknowledged().then(|| core.session.failure.take().map_or(Ok(()), Err))
        });
        let timeout = Duration::from_millis(self.options.api_timeout_ms.into());
        tokio::time::timeout(timeout, confirmed).await.unwrap_or_else(|_| {
            let timed_out = || Error::new(ErrorKind::TimedOut, "timed out waiting for the acknowledgements");
            Err(self.shared.lock().health.outage().unwrap_or_else(timed_out).unknown_if(true))
        })
    }

    /// Commits, leaves the group, and closes the connections. If the future is dropped, closing continues.
    ///
    /// # Errors
    /// As for [`commit`](Self::commit).
    pub async fn close(&mut self) -> Result<()> {
        self.shared
            .close(|core| {
                release_unread(core);
                core.command(ShareCommand::Close);
            })
            .await;
        self.shared.lock().session.failure.take().map_or(Ok(()), Err)
    }

    /// Counters of requests and connections.
    pub fn metrics(&self) -> ShareMetrics {
        self.shared.lock().machine.metrics()
    }
}

fn poll(core: &mut Core<Sharing>, options: PollOptions) -> Result<Option<Vec<SharedRecord>>> {
    core.check_open()?;
    if let Some(error) = core.session.errors.pop_front() {
        return Err(error);
    }
    if core.session.unread.is_empty() && !core.session.is_polling {
        let now = core.now().monotonic;
        core.health.check(now, options.api_timeout_ms)?;
        core.session.is_polling = true;
        core.command(ShareCommand::Poll { max_records: options.max_records, timeout_ms: MACHINE_POLL_MS });
    }
    Ok(Some(std::mem::take(&mut core.session.unread)).filter(|records| !records.is_empty()))
}

fn decide(core: &mut Core<Sharing>, record: &SharedRecord, decision: Decision) {
    core.command(ShareCommand::Decide(record.record.partition.clone(), record.record.offset, decision));
}

fn release_unread(core: &mut Core<Sharing>) {
    for record in std::mem::take(&mut core.session.unread) {
        decide(core, &record, Decision::Release);
    }
}

impl Sharing {
    fn report(&mut self, error: Error) {
        let is_same = |other: &Error| other.kind() == error.kind() && other.cause() == error.cause();
        if self.errors.len() < ERRORS_WAITING_MAX && !self.errors.iter().any(is_same) {
            self.errors.push_back(error);
        }
    }
}

impl Session for Sharing {
    type Machine = machine::ShareConsumer;

    fn on_outcome(&mut self, outcome: ShareOutcome, _: &Health) {
        match outcome {
            ShareOutcome::Polled(mut records) => {
                self.is_polling = false;
                self.unread.append(&mut records);
            }
            ShareOutcome::Decided { error: ErrorCode::NONE, .. } => {}
            ShareOutcome::Decided { partition, error, .. } => {
                let message = format!("an acknowledgement for {partition} has failed: {error}");
                tracing::warn!("{message}");
                let is_unknown = matches!(error, ErrorCode::NETWORK_EXCEPTION | ErrorCode::REQUEST_TIMED_OUT);
                self.failure.get_or_insert(Error::rejected(error, message).unknown_if(is_unknown));
            }
            ShareOutcome::Error(error) => self.report(Error::of(Cause::Share(error), || None)),
            ShareOutcome::Closed => self.is_closed = true,
        }
    }

    fn on_refused(core: &mut Core<Self>, error: Error) {
        core.session.report(error);
    }

    fn on_abandoned(core: &mut Core<Self>) {
        core.machine.decide_remaining(Decision::Release);
        core.command(ShareCommand::Close);
    }

    fn is_closed(&self) -> bool {
        self.is_closed
    }
}

impl fmt::Debug for ShareConsumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShareConsumer").finish_non_exhaustive()
    }
}
