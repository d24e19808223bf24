//! The consumer: topics or partitions in, records out, positions committed.
//!
//! The owner asks for records with [`ConsumerCommand::Poll`] and gets each poll answered once. A poll also says that
//! everything handed out before is processed, so automatic commits never run ahead, and partitions are given up
//! only while a poll waits. Between polls the machine fetches ahead and sends heartbeats.

mod assignor;
#[cfg(test)]
mod assignor_tests;
mod classic;
mod commit;
mod config;
mod extended;
mod fetcher;
mod group;
mod index;
mod options;
mod planner;
mod positions;
pub(crate) mod protocol;
mod queries;
mod reconciler;
mod records;
mod revocation;
mod session;
mod subscription;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::BatchError;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::cluster::{Cluster, Note};
use super::group::{GroupMetadata, GroupRequest, RevocationId};
use super::metrics::ConsumerMetrics;
use super::producer::Header;
use super::{ClientEffect, ClientInput, ClientMachine, Metadata, NodeRef, emit};
use klamm_common::rng::Rng;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

pub use assignor::Assignor;
use commit::PendingCommit;
pub use config::{ConsumerConfig, GroupConfig, Isolation, OffsetReset};
pub use extended::{ConsumerAction, ConsumerEvent, ExtendedConsumer, RequestId};
use fetcher::Fetched;
use group::Group;
pub use options::{
    ConsumerOptions, GroupProtocol, PartitionAssignor, PatternError, Subscriber, TopicPattern,
};
pub use positions::CommittedOffset;
pub(crate) use positions::{offset_fetch_request, offset_fetch_response};
pub use queries::{FoundOffset, FoundOffsets, OffsetSpec};
pub(crate) use records::{Budget, read_records};
use subscription::{PartitionState, Partitions};

/// A record as it was consumed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerRecord {
    /// Where it comes from.
    pub partition: TopicPartition,
    /// Its place there.
    pub offset: Offset,
    /// Of the leader that appended it; -1 if unknown.
    pub leader_epoch: LeaderEpoch,
    /// Milliseconds since the epoch, -1 if there is none.
    pub timestamp_ms: i64,
    /// Whether the broker set the timestamp, rather than the producer.
    pub is_log_append_time: bool,
    /// As produced.
    pub key: Option<Bytes>,
    /// As produced.
    pub value: Option<Bytes>,
    /// As produced.
    pub headers: Vec<Header>,
}

impl ConsumerRecord {
    /// Whether it was written in a transaction. Only a reader with `marks_transactions` reports that, in an additional header.
    #[doc(hidden)]
    pub fn is_marked_transactional(&self) -> bool {
        self.headers.last().is_some_and(|(name, _)| &**name == records::TRANSACTIONAL_HEADER)
    }

    /// Bytes of key and value.
    pub fn payload_bytes(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        length(&self.key) + length(&self.value)
    }
}

/// Where to begin, or to go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StartAt {
    /// Where the group stopped; without an offset, as `auto.offset.reset` says.
    Committed,
    /// The log start.
    Earliest,
    /// The end.
    Latest,
    /// The first record at least as young as this, in milliseconds since the epoch.
    Timestamp(i64),
    /// This offset.
    Offset(Offset),
}

/// What the owner can ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerCommand {
    /// Consume these topics as a member of the group, instead of what was consumed before.
    Subscribe(BTreeSet<Str>),
    /// Consume exactly these partitions, without membership.
    Assign(Vec<(TopicPartition, StartAt)>),
    /// Hand out up to `max_records`; answered by [`ConsumerOutcome::Polled`] as soon as there is one, or
    /// empty after `timeout_ms`.
    Poll {
        /// At least 1.
        max_records: usize,
        /// How long to wait for the first record.
        timeout_ms: u32,
    },
    /// Hand out nothing of these partitions.
    Pause(Vec<TopicPartition>),
    /// Hand out again.
    Resume(Vec<TopicPartition>),
    /// Go on elsewhere.
    Seek(TopicPartition, StartAt),
    /// Commit these next offsets, or the positions behind everything handed out; ends with
    /// [`ConsumerOutcome::Committed`].
    Commit(Option<BTreeMap<TopicPartition, Offset>>),
    /// Commit (if automatic), leave the group, close; ends with [`ConsumerOutcome::Closed`].
    Close,
}

/// What the owner is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerOutcome {
    /// The answer to a poll.
    Polled(Vec<ConsumerRecord>),
    /// The group gave these partitions to this member, in addition to what it has.
    Assigned(Vec<TopicPartition>),
    /// These partitions were given up in order.
    Revoked(Vec<TopicPartition>),
    /// These partitions are gone: somebody else may have them already.
    Lost(Vec<TopicPartition>),
    /// A commit has ended.
    Committed {
        /// Next offsets.
        offsets: BTreeMap<TopicPartition, Offset>,
        /// `NONE` if they are committed.
        error: ErrorCode,
        /// Whether the machine began it on its own.
        automatic: bool,
    },
    /// Something the owner should know; the consumer goes on as far as it can.
    Error(ConsumerError),
    /// The consumer has ended.
    Closed,
}

/// What can be wrong with consuming.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerError {
    /// The coordinator refuses this member for good.
    Group(ErrorCode),
    /// A broker refuses this partition.
    Partition(TopicPartition, ErrorCode),
    /// The position is outside the log and `auto.offset.reset` is none: seek.
    OffsetOutOfRange(TopicPartition, Offset),
    /// There is no committed offset and `auto.offset.reset` is none: seek.
    NoOffset(TopicPartition),
    /// The batch at this offset cannot be read.
    Damaged(TopicPartition, Offset, BatchError),
    /// The brokers do not offer what is needed.
    Unsupported(ApiKey),
    /// The owner did not poll for `max.poll.interval.ms`; the member has left its group.
    PollTooLate,
}

impl core::fmt::Display for ConsumerError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Group(code) => write!(f, "the group coordinator returned an error: {code}"),
            Self::Partition(name, code) => write!(f, "{name}: {code}"),
            Self::OffsetOutOfRange(name, offset) => write!(f, "{name}: offset {offset} is out of range"),
            Self::NoOffset(name) => write!(f, "{name}: the group has no committed offset"),
            Self::Damaged(name, offset, error) => write!(f, "{name} at offset {offset}: {error}"),
            Self::Unsupported(key) => write!(f, "the broker does not support {}", key.name()),
            Self::PollTooLate => {
                write!(f, "the consumer left the group because it did not poll within max.poll.interval.ms")
            }
        }
    }
}

type Effects = Vec<ClientEffect<ConsumerEvent>>;

/// What a request of the consumer was for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Tag {
    Fetch(NodeRef),
    ListOffsets(Fetched),
    OffsetFetch(Fetched),
    Commit(PendingCommit),
    Query(u64),
    Group(GroupRequest),
}

impl From<GroupRequest> for Tag {
    fn from(request: GroupRequest) -> Self {
        Self::Group(request)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingPoll {
    max_records: usize,
    deadline: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Closing {
    No,
    /// Last commits and the farewell are on their way; given up at the deadline.
    Until(Timestamp),
    Closed,
}

/// A consumer. Deterministic: the same inputs and the same seed give the same effects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consumer {
    config: ConsumerConfig,
    options: ConsumerOptions,
    cluster: Cluster<Tag>,
    /// Subscribed topics; empty when partitions are assigned by hand.
    topics: SortedSet<Str>,
    pattern: Option<TopicPattern>,
    pattern_error: Option<PatternError>,
    partitions: Partitions,
    sessions: SortedMap<NodeRef, session::FetchSession>,
    /// The memory of the records that were decoded from the latest fetch response.
    decoded_bytes: usize,
    group: Group,
    /// The member in whose name partitions that are assigned by hand are committed.
    external_member: Option<GroupMetadata>,
    /// With two-step revocation: how long the owner has to confirm.
    revocation_timeout_ms: Option<u32>,
    revocation: Option<revocation::Revocation>,
    last_revocation: RevocationId,
    poll: Option<PendingPoll>,
    /// When the last poll was answered, while none waits.
    polled_at: Option<Timestamp>,
    commits: VecDeque<PendingCommit>,
    commits_in_flight: SortedSet<u64>,
    commits_begun: u64,
    queries: SortedMap<u64, queries::Query>,
    queries_begun: u64,
    /// Next offsets known to be committed.
    committed: SortedMap<TopicPartition, Offset>,
    auto_commit_at: Timestamp,
    metrics: ConsumerMetrics,
    closing: Closing,
}

impl Consumer {
    /// A consumer of nothing yet. `rng` decides about jitter.
    pub fn new(config: ConsumerConfig, rng: Rng) -> Self {
        Self::with_options(config, ConsumerOptions::default(), rng)
    }

    /// The same with further settings, such as the group protocol. With [`GroupProtocol::Consumer`], `rng` also decides
    /// about the member id, so members need different seeds.
    pub fn with_options(config: ConsumerConfig, options: ConsumerOptions, mut rng: Rng) -> Self {
        let group = Group::new(&config, &options, &mut rng);
        let cluster = Cluster::new(config.cluster.clone(), rng);
        Self {
            config,
            options,
            cluster,
            topics: SortedSet::new(),
            partitions: Partitions::default(),
            pattern: None,
            pattern_error: None,
            sessions: SortedMap::new(),
            decoded_bytes: 0,
            group,
            external_member: None,
            revocation_timeout_ms: None,
            revocation: None,
            last_revocation: RevocationId::default(),
            poll: None,
            polled_at: None,
            commits: VecDeque::new(),
            commits_in_flight: SortedSet::new(),
            commits_begun: 0,
            queries: SortedMap::new(),
            queries_begun: 0,
            committed: SortedMap::new(),
            auto_commit_at: Timestamp::default(),
            metrics: ConsumerMetrics::default(),
            closing: Closing::No,
        }
    }

    /// What is known of the cluster.
    pub fn metadata(&self) -> &Metadata {
        &self.cluster.metadata
    }

    /// The partitions being consumed.
    pub fn assignment(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions.names()
    }

    /// The next record to be handed out of a partition; `None` until that is known.
    pub fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        self.partitions.get(partition)?.known_position()
    }

    /// The high watermark of a partition as of the last fetch.
    pub fn high_watermark(&self, partition: &TopicPartition) -> Option<Offset> {
        self.partitions.get(partition)?.marks.map(|(high_watermark, _)| high_watermark)
    }

    fn is_polling(&self) -> bool {
        self.poll.is_some()
    }

    fn on_command(&mut self, now: Now, command: ConsumerCommand, fx: &mut Effects) {
        match command {
            ConsumerCommand::Subscribe(topics) => self.subscribe(topics.into_iter().collect(), None),
            ConsumerCommand::Assign(partitions) => self.assign(now, partitions, fx),
            ConsumerCommand::Poll { max_records, timeout_ms } => {
                let deadline = now.monotonic.after_ms(i64::from(timeout_ms));
                let overtaken = self.poll.replace(PendingPoll { max_records: max_records.max(1), deadline });
                if overtaken.is_some() {
                    fx.push(emit(ConsumerOutcome::Polled(Vec::new())));
                }
                self.polled_at = None;
            }
            ConsumerCommand::Pause(partitions) => self.set_paused(&partitions, true),
            ConsumerCommand::Resume(partitions) => self.set_paused(&partitions, false),
            ConsumerCommand::Seek(partition, start) => self.partitions.seek(&partition, start),
            ConsumerCommand::Commit(offsets) => {
                let offsets = match offsets {
                    Some(offsets) => offsets.into_iter().map(|(name, offset)| (name, (offset, -1))).collect(),
                    None => self.uncommitted(),
                };
                self.begin_commit(now, offsets, false, fx);
            }
            ConsumerCommand::Close => self.begin_close(now, fx),
        }
    }

    fn assign(&mut self, now: Now, partitions: Vec<(TopicPartition, StartAt)>, fx: &mut Effects) {
        self.unsubscribe(now, fx);
        self.partitions.clear();
        self.committed.clear();
        for (partition, start) in partitions {
            self.cluster.add_topic(&partition.topic);
            self.partitions.add(partition, start);
        }
    }

    fn set_paused(&mut self, partitions: &[TopicPartition], paused: bool) {
        for partition in partitions {
            if let Some(state) = self.partitions.get_mut(partition) {
                state.paused = paused;
            }
        }
    }

    fn begin_close(&mut self, now: Now, fx: &mut Effects) {
        self.commit_last(now, fx);
        if matches!(self.group, Group::Classic(_)) {
            self.leave(now, fx);
        }
        if self.poll.take().is_some() {
            fx.push(emit(ConsumerOutcome::Polled(Vec::new())));
        }
        let timeout_ms = i64::from(self.config.cluster.request_timeout_ms);
        self.closing = Closing::Until(now.monotonic.after_ms(timeout_ms));
    }

    fn on_note(&mut self, now: Now, note: Note<Tag>, fx: &mut Effects) {
        match note {
            Note::MetadataUpdated => {
                self.partitions.invalidate();
                self.on_group_metadata_updated();
            }
            Note::Lost { tag } => self.on_lost(now, tag, fx),
            Note::Answered { tag, body, .. } => self.on_answered(now, tag, body, fx),
        }
    }

    fn on_lost(&mut self, now: Now, tag: Tag, fx: &mut Effects) {
        match tag {
            Tag::Fetch(node) => self.back_off_session(now, &node, true),
            Tag::ListOffsets(asked) => {
                asked.iter().for_each(|(name, serial)| self.retry_later(now, name, *serial))
            }
            Tag::OffsetFetch(asked) => {
                self.forget_coordinator(now);
                asked.iter().for_each(|(name, serial)| self.retry_later(now, name, *serial));
            }
            Tag::Commit(commit) => {
                self.forget_coordinator(now);
                self.commits_in_flight.remove(&commit.number);
                self.retry_commit(now, commit);
            }
            Tag::Query(number) => self.on_query_response(now, number, None, fx),
            Tag::Group(request) => self.on_group_response(now, request, None, fx),
        }
    }

    fn on_answered(&mut self, now: Now, tag: Tag, body: Response, fx: &mut Effects) {
        match (tag, body) {
            (Tag::Fetch(node), Response::Fetch(response)) => {
                self.on_fetched(now, &node, &response, fx);
            }
            (Tag::ListOffsets(asked), Response::ListOffsets(response)) => {
                self.on_offsets_listed(now, &asked, &response, fx);
            }
            (Tag::OffsetFetch(asked), Response::OffsetFetch(response)) => {
                self.on_committed_fetched(now, &asked, &response, fx);
            }
            (Tag::Commit(commit), Response::OffsetCommit(response)) => {
                self.commits_in_flight.remove(&commit.number);
                self.on_commit_answered(now, commit, &response, fx);
            }
            (Tag::Query(number), body) => self.on_query_response(now, number, Some(body), fx),
            (Tag::Group(request), body) => self.on_group_response(now, request, Some(body), fx),
            (tag, body) => unreachable!("{tag:?} was answered with {:?}", body.api_key()),
        }
    }

    fn maybe_answer_poll(&mut self, now: Now, fx: &mut Effects) {
        let Some(poll) = self.poll else { return };
        self.reindex(now);
        let records = self.partitions.hand_out(poll.max_records);
        if records.is_empty() && poll.deadline > now.monotonic {
            return;
        }
        self.poll = None;
        self.polled_at = Some(now.monotonic);
        fx.push(emit(ConsumerOutcome::Polled(records)));
    }

    fn maybe_finish_close(&mut self, now: Now, fx: &mut Effects) {
        let Closing::Until(deadline) = self.closing else { return };
        let is_late = deadline <= now.monotonic;
        let is_committed = !self.has_commits_up_to(u64::MAX);
        if (is_committed || is_late) && matches!(self.group, Group::Consumer(_)) {
            // Only now, because a commit with a stale member epoch is repeated.
            self.leave(now, fx);
        }
        if (is_committed && !self.group.is_leaving()) || is_late {
            for commit in core::mem::take(&mut self.commits) {
                self.finish_commit(commit, ErrorCode::REQUEST_TIMED_OUT, fx);
            }
            self.closing = Closing::Closed;
            self.close_sessions(now, fx);
            self.cluster.close(fx);
            fx.push(emit(ConsumerOutcome::Closed));
        }
    }

    fn step(&mut self, now: Now, input: ClientInput<ConsumerAction>, fx: &mut Effects) {
        if self.closing == Closing::Closed {
            return;
        }
        let (mut notes, command) = self.cluster.on_input(now, input, fx);
        if let Some(command) = command {
            self.on_action(now, command, fx);
        }
        notes.append(&mut self.cluster.settle(now, fx));
        for note in notes {
            self.on_note(now, note, fx);
        }
        if self.closing == Closing::No {
            self.maybe_advance_membership(now, fx);
            self.end_waits(now);
            self.advance_queries(now, fx);
            self.maybe_fetch_committed(now, fx);
            self.maybe_look_up_offsets(now, fx);
            self.maybe_fetch(now, fx);
            if self.is_polling() {
                self.maybe_auto_commit(now, fx);
            }
        }
        self.maybe_send_commits(now, fx);
        self.maybe_answer_poll(now, fx);
        if self.closing == Closing::No {
            self.maybe_fetch(now, fx); // what was handed out has made room
        }
        self.maybe_finish_close(now, fx);
    }
}

impl ClientMachine for Consumer {
    type Command = ConsumerCommand;
    type Outcome = ConsumerOutcome;

    fn handle(
        &mut self,
        now: Now,
        input: ClientInput<ConsumerCommand>,
        fx: &mut Vec<ClientEffect<ConsumerOutcome>>,
    ) {
        let mut events = Vec::new();
        self.run(now, input.map(ConsumerAction::Command), &mut events);
        fx.extend(events.into_iter().filter_map(|effect| effect.filter_map(ConsumerEvent::into_outcome)));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let closing = match self.closing {
            Closing::Closed => return None,
            Closing::Until(deadline) => Some(deadline),
            Closing::No => None,
        };
        let poll = self.poll.map(|poll| poll.deadline);
        let open = || {
            [self.next_partition_deadline(), self.next_membership_deadline(), self.next_query_deadline()]
                .into_iter()
                .flatten()
        };
        let open = if closing.is_none() { open().min() } else { None };
        [self.cluster.next_deadline(), self.next_commit_deadline(), closing, poll, open]
            .into_iter()
            .flatten()
            .min()
    }
}
