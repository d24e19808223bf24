//! The async consumer: subscriptions and polling. Offsets are in [`offsets`].

mod inbox;
mod offsets;

use std::collections::BTreeSet;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::MutexGuard;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use klamm_client::consumer::{
    ConsumerAction, ConsumerCommand, ConsumerConfig, ConsumerOptions, ConsumerRecord, ExtendedConsumer,
    StartAt, TopicPattern,
};
use klamm_client::group::RevocationId;
use klamm_client::metrics::ConsumerMetrics;
use klamm_client::producer::GroupOffsets;
use klamm_common::types::TopicPartition;
use klamm_wire::Str;

use crate::builder::NAME_BYTES_MAX;
use crate::client::Peers;
use crate::connector::{Connector, entropy};
use crate::error::{Error, Result};
use crate::shared::{Core, Shared};
pub(crate) use inbox::ERRORS_WAITING_MAX;
use inbox::{Inbox, Item};

/// How long one poll of the machine waits. The poll of a dropped future counts as polling for no longer than this.
pub(crate) const MACHINE_POLL_MS: u32 = 500;

/// How consumers and share consumers poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PollOptions {
    /// `max.poll.records`.
    pub max_records: usize,
    /// `default.api.timeout.ms`: a poll fails after no broker has been reachable for this long.
    pub api_timeout_ms: u32,
}

impl Default for PollOptions {
    fn default() -> Self {
        Self { max_records: 500, api_timeout_ms: 60_000 }
    }
}

/// What [`Consumer::next_event`] returns.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// At least one record, and at most `max.poll.records`.
    Records(Vec<ConsumerRecord>),
    /// The group has added these partitions to the assignment.
    Assigned(Vec<TopicPartition>),
    /// The group is about to move these partitions. The consumer still owns them until the next poll: finish their records, and
    /// commit.
    Revoking(Vec<TopicPartition>),
    /// The consumer has released these partitions.
    Revoked(Vec<TopicPartition>),
    /// Another member may own these partitions already; commits for them fail.
    Lost(Vec<TopicPartition>),
}

/// Reads records, as a member of a group or from assigned partitions. It is also a [`Stream`](futures_core::Stream) of records.
///
/// ```no_run
/// # use klamm_net_client::{ClientConfig, Event, Result};
/// # async fn example() -> Result<()> {
/// let config = ClientConfig::new("127.0.0.1:9092").group_id("billing").set("group.protocol", "consumer");
/// let mut consumer = config.set("enable.auto.commit", false).consumer().await?;
/// consumer.subscribe(["orders"])?;
/// loop {
///     match consumer.next_event().await? {
///         Event::Records(records) => println!("{} records", records.len()),
///         Event::Revoking(_) => consumer.commit().await?,
///         _ => {}
///     }
/// }
/// # }
/// ```
///
/// Heartbeats and fetches run in the background. Polling again declares the earlier records processed: only then, and in
/// [`close`](Self::close), are offsets committed automatically. A consumer that is dropped leaves its group without a commit.
///
/// **Cancellation:** no record or event is lost if a future is dropped. Positions and commits cover only the records that a call has
/// returned. After an error the consumer can be polled again.
pub struct Consumer {
    shared: Shared<Inbox>,
    options: PollOptions,
    /// Taken from the machine, and not returned yet.
    unread: std::vec::IntoIter<ConsumerRecord>,
    /// Returned to the application; the next poll confirms it.
    revoking: Option<RevocationId>,
    has_group: bool,
    has_source: bool,
    /// [`Inbox::releases`] when the first records of the current transaction were returned.
    transaction_start: Option<u64>,
    /// The last result of [`Consumer::group_offsets`].
    transaction_offsets: Option<GroupOffsets>,
}

impl Consumer {
    /// Starts a consumer.
    pub fn new(
        connector: &Connector,
        config: ConsumerConfig,
        options: ConsumerOptions,
        poll: PollOptions,
    ) -> Self {
        let has_group = config.group.is_some();
        let revocation_ms = config.group.as_ref().map_or(0, |group| group.max_poll_interval_ms);
        let machine =
            ExtendedConsumer::new(config, options, entropy()).with_two_step_revocation(revocation_ms);
        Self {
            shared: Shared::spawn(connector, machine, Inbox::default()),
            options: poll,
            unread: Vec::new().into_iter(),
            revoking: None,
            has_group,
            has_source: false,
            transaction_start: None,
            transaction_offsets: None,
        }
    }

    /// Consumes these topics as a member of `group.id`, instead of the previous subscription or assignment.
    ///
    /// # Errors
    /// There is no `group.id`, or no topic.
    pub fn subscribe(&mut self, topics: impl IntoIterator<Item = impl Into<Str>>) -> Result<()> {
        self.check_group()?;
        self.select(ConsumerCommand::Subscribe(topic_names(topics)?).into())
    }

    /// As [`subscribe`](Self::subscribe), for all topics whose whole name matches a regular expression (RE2 syntax).
    ///
    /// # Errors
    /// There is no `group.id`, or the pattern is invalid.
    pub fn subscribe_pattern(&mut self, pattern: &str) -> Result<()> {
        self.check_group()?;
        let pattern = TopicPattern::new(pattern).map_err(|error| Error::invalid_use(&error.to_string()))?;
        self.select(ConsumerAction::SubscribePattern(pattern))
    }

    /// Consumes exactly these partitions, without group membership.
    ///
    /// # Errors
    /// The consumer is closed, or a topic name is too long.
    pub fn assign(&mut self, partitions: impl IntoIterator<Item = (TopicPartition, StartAt)>) -> Result<()> {
        let partitions: Vec<_> = partitions.into_iter().collect();
        partitions.iter().try_for_each(|(name, _)| check_topic(&name.topic))?;
        self.select(ConsumerCommand::Assign(partitions).into())
    }

    /// Commits if that is automatic, leaves the group, and drops all partitions.
    pub fn unsubscribe(&mut self) {
        self.act(ConsumerAction::Unsubscribe);
        self.has_source = false;
    }

    /// Returns no records of these partitions until they are resumed or reassigned. Keep polling to stay in the group.
    pub fn pause(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) {
        self.act(ConsumerCommand::Pause(partitions.into_iter().collect()).into());
    }

    /// Ends a [`pause`](Self::pause).
    pub fn resume(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) {
        self.act(ConsumerCommand::Resume(partitions.into_iter().collect()).into());
    }

    /// Waits for the next record.
    ///
    /// # Errors
    /// As for [`next_event`](Self::next_event).
    pub async fn recv(&mut self) -> Result<ConsumerRecord> {
        poll_fn(|cx| self.poll_record(cx)).await
    }

    /// Waits for at least one record, and returns up to `max.poll.records`.
    ///
    /// # Errors
    /// As for [`next_event`](Self::next_event).
    pub async fn poll(&mut self) -> Result<Vec<ConsumerRecord>> {
        poll_fn(|cx| self.poll_records(cx)).await
    }

    /// As [`poll`](Self::poll), with an empty result after the timeout.
    ///
    /// # Errors
    /// As for [`next_event`](Self::next_event).
    pub async fn poll_timeout(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>> {
        tokio::time::timeout(timeout, self.poll()).await.unwrap_or_else(|_| Ok(Vec::new()))
    }

    /// Waits for records or for a change of the assignment. The other ways to poll skip the changes.
    ///
    /// # Errors
    /// Nothing is subscribed or assigned; no broker was reachable for `default.api.timeout.ms`; authentication has failed; or the
    /// group or a partition has an error, which [`Error::cause`] describes.
    pub async fn next_event(&mut self) -> Result<Event> {
        poll_fn(|cx| self.poll_event(cx)).await
    }

    /// Takes back the last records of the last poll, unprocessed: they are not committed, and the next poll returns them again.
    pub fn put_back(&mut self, mut records: Vec<ConsumerRecord>) {
        records.extend(&mut self.unread);
        self.unread = records.into_iter();
    }

    /// The partitions that the consumer reads.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.shared.lock().machine.assignment().cloned().collect()
    }

    /// Whether the consumer has its assignment from the group, and no rebalance is in progress.
    pub fn is_stable(&self) -> bool {
        self.shared.lock().machine.is_stable()
    }

    /// Counters, and the consumer lag of each partition.
    pub fn metrics(&mut self) -> ConsumerMetrics {
        self.settled().machine.metrics()
    }

    /// The state of the connections, for diagnostics.
    pub fn peers(&self) -> Peers {
        self.shared.peers()
    }

    fn check_group(&self) -> Result<()> {
        if self.has_group { Ok(()) } else { Err(Error::invalid_use("this call needs a group.id")) }
    }

    fn select(&mut self, action: ConsumerAction) -> Result<()> {
        self.shared.lock().check_open()?;
        self.act(action);
        self.has_source = true;
        Ok(())
    }

    fn act(&mut self, action: ConsumerAction) {
        let mut core = self.settled();
        if core.check_open().is_ok() {
            core.command(action);
        }
    }

    /// The machine, with positions that cover exactly the records that the application has received.
    fn settled(&mut self) -> MutexGuard<'_, Core<Inbox>> {
        let mut records: Vec<_> = std::mem::take(&mut self.unread).collect();
        let mut core = self.shared.lock();
        if core.session.is_polling && core.check_open().is_ok() {
            core.command(ConsumerAction::CancelPoll);
        }
        core.session.take_records(&mut records);
        if !records.is_empty() {
            core.call(|machine, now, _| machine.put_back(now, records));
        }
        core
    }

    #[inline]
    fn poll_record(&mut self, cx: &mut Context<'_>) -> Poll<Result<ConsumerRecord>> {
        loop {
            if let Some(record) = self.unread.next() {
                return Poll::Ready(Ok(record));
            }
            self.unread = ready!(self.poll_records(cx))?.into_iter();
        }
    }

    fn poll_records(&mut self, cx: &mut Context<'_>) -> Poll<Result<Vec<ConsumerRecord>>> {
        loop {
            if let Event::Records(records) = ready!(self.poll_event(cx))? {
                return Poll::Ready(Ok(records));
            }
        }
    }

    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Result<Event>> {
        // Polls that never wait would keep the driver task from running.
        let budget = ready!(tokio::task::coop::poll_proceed(cx));
        let event = ready!(self.poll_inbox(cx));
        budget.made_progress();
        Poll::Ready(event)
    }

    fn poll_inbox(&mut self, cx: &mut Context<'_>) -> Poll<Result<Event>> {
        let mut core = self.shared.lock();
        core.check_open()?;
        if self.unread.len() > 0 {
            self.transaction_start.get_or_insert(core.session.releases);
            return Poll::Ready(Ok(Event::Records(std::mem::take(&mut self.unread).collect())));
        }
        if let Some(id) = self.revoking.take() {
            core.command(ConsumerAction::ConfirmRevocation(id));
        }
        if core.session.items.is_empty() {
            if !self.has_source {
                return Poll::Ready(Err(Error::invalid_use(
                    "the consumer has no subscription and no assignment",
                )));
            }
            if !core.session.is_polling {
                let now = core.now().monotonic;
                core.health.check(now, self.options.api_timeout_ms)?;
                core.session.is_polling = true;
                let max_records = self.options.max_records;
                core.command(ConsumerCommand::Poll { max_records, timeout_ms: MACHINE_POLL_MS }.into());
            }
        }
        Poll::Ready(match core.session.items.pop_front() {
            None => return core.wait(cx),
            Some(Item::Error(error)) => Err(error),
            Some(Item::Revoking(id, partitions)) => {
                self.revoking = Some(id);
                Ok(Event::Revoking(partitions))
            }
            Some(Item::Event(event)) => {
                if let Event::Records(_) = event {
                    self.transaction_start.get_or_insert(core.session.releases);
                }
                Ok(event)
            }
        })
    }
}

/// A non-empty set of names that fit into a request.
pub(crate) fn topic_names(topics: impl IntoIterator<Item = impl Into<Str>>) -> Result<BTreeSet<Str>> {
    let topics: BTreeSet<Str> = topics.into_iter().map(Into::into).collect();
    if topics.is_empty() {
        return Err(Error::invalid_use("a subscription needs at least one topic"));
    }
    topics.iter().try_for_each(|topic| check_topic(topic)).map(|()| topics)
}

fn check_topic(name: &str) -> Result<()> {
    if name.len() <= NAME_BYTES_MAX { Ok(()) } else { Err(Error::invalid_use("the topic name is too long")) }
}

/// The stream ends when the consumer is closed.
impl futures_core::Stream for Consumer {
    type Item = Result<ConsumerRecord>;

    #[inline]
    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_record(cx).map(|record| match record {
            Err(error) if error.kind() == crate::ErrorKind::Closed => None,
            record => Some(record),
        })
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer").finish_non_exhaustive()
    }
}
