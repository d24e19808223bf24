//! The share consumer: a member of a share group gets records that nobody else has meanwhile, and says what became of each.
//!
//! The owner asks for records with [`ShareCommand::Poll`] and gets each poll answered once. Records are fetched only while a poll
//! waits, since they are locked for this member from then on. What nobody has decided about by the next poll is accepted.
//!
//! Source: KIP-932.

mod locked;
mod member;
mod session;

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use klamm_wire::batch::BatchError;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::cluster::{Cluster, Note};
use super::consumer::ConsumerRecord;
use super::{ClientEffect, ClientInput, ClientMachine, ClusterConfig, NodeRef};
use klamm_common::rng::Rng;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

use locked::Locked;
use member::Member;
use session::{Session, ShareRequest};

/// How a share consumer works. Names and defaults are Kafka's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareConfig {
    /// How the cluster is reached.
    pub cluster: ClusterConfig,
    /// `group.id`.
    pub group_id: Str,
    /// `client.rack`; empty for none.
    pub client_rack: Str,
    /// `fetch.min.bytes`.
    pub fetch_min_bytes: i32,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait_ms: i32,
    /// Bytes one compressed batch may grow to; a larger one is an error rather than the end of the process. It also limits the memory
    /// of decoded records that wait for a poll, apart from one batch.
    pub max_decompressed_bytes: usize,
}

impl ShareConfig {
    /// A member of `group_id`.
    pub fn new(cluster: ClusterConfig, group_id: Str) -> Self {
        Self {
            cluster,
            group_id,
            client_rack: Str::default(),
            fetch_min_bytes: 1,
            fetch_max_bytes: 52_428_800,
            fetch_max_wait_ms: 500,
            max_decompressed_bytes: 128 << 20,
        }
    }
}

/// What becomes of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Decision {
    /// It is done.
    Accept,
    /// Somebody may try it again.
    Release,
    /// Nobody shall try it again.
    Reject,
}

/// A record as a share group hands it out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedRecord {
    /// The record.
    pub record: ConsumerRecord,
    /// How often somebody was given it, this time included.
    pub delivery_count: i16,
}

/// What the owner can ask for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareCommand {
    /// Consume these topics.
    Subscribe(BTreeSet<Str>),
    /// Hand out up to `max_records`; answered by [`ShareOutcome::Polled`] as soon as there is one, or empty after `timeout_ms`.
    /// Accepts what was handed out before and not decided about.
    Poll {
        /// At least 1.
        max_records: usize,
        /// How long to wait for the first record.
        timeout_ms: u32,
    },
    /// Say what becomes of a record that was handed out. Nothing happens for any other.
    Decide(TopicPartition, Offset, Decision),
    /// Accept what is not decided about, leave the group, close; ends with [`ShareOutcome::Closed`].
    Close,
}

/// What the owner is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareOutcome {
    /// The answer to a poll.
    Polled(Vec<SharedRecord>),
    /// The group has heard what becomes of these records.
    Decided {
        /// Whose records.
        partition: TopicPartition,
        /// Which: first and last offsets, in order.
        offsets: Vec<(Offset, Offset)>,
        /// `NONE` if it counts; else somebody may be given them again.
        error: ErrorCode,
    },
    /// Something the owner should know; the consumer goes on as far as it can.
    Error(ShareError),
    /// The consumer has ended.
    Closed,
}

/// What can be wrong with sharing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareError {
    /// The coordinator refuses this member for good.
    Group(ErrorCode),
    /// A broker refuses this partition.
    Partition(TopicPartition, ErrorCode),
    /// A batch of this partition cannot be read. Its records are rejected.
    Damaged(TopicPartition, BatchError),
    /// The brokers do not offer what is needed.
    Unsupported(ApiKey),
}

impl core::fmt::Display for ShareError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Group(code) => write!(f, "the group coordinator returned an error: {code}"),
            Self::Partition(name, code) => write!(f, "{name}: {code}"),
            Self::Damaged(name, error) => write!(f, "{name}: {error}"),
            Self::Unsupported(key) => write!(f, "the broker does not support {}", key.name()),
        }
    }
}

type Effects = Vec<ClientEffect<ShareOutcome>>;

/// What a request was for.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Tag {
    Heartbeat,
    Leave,
    /// To the leader, with what was decided.
    Share(NodeRef, ShareRequest),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingPoll {
    max_records: usize,
    deadline: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Closing {
    No,
    /// Last decisions and the farewell are on their way; given up at the deadline.
    Until(Timestamp),
    Closed,
}

/// A share consumer. Deterministic: the same inputs and the same seed give the same effects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareConsumer {
    config: ShareConfig,
    cluster: Cluster<Tag>,
    topics: SortedSet<Str>,
    member: Member,
    sessions: SortedMap<NodeRef, Session>,
    /// Locked for this member, and not handed out yet.
    buffered: VecDeque<(NodeRef, SharedRecord)>,
    /// The memory of the records that were decoded since `buffered` was last empty.
    decoded_bytes: usize,
    /// Locked for this member, and not decoded yet.
    deferred: VecDeque<Locked>,
    /// Handed out, and not decided about; by whom they were given.
    undecided: SortedMap<(TopicPartition, Offset), NodeRef>,
    poll: Option<PendingPoll>,
    closing: Closing,
}

impl ShareConsumer {
    /// A consumer of nothing yet. `rng` decides about its name in the group, and about jitter.
    pub fn new(config: ShareConfig, mut rng: Rng) -> Self {
        let member = Member::new(rng.uuid().to_base64().into());
        let cluster = Cluster::new(config.cluster.clone(), rng);
        Self {
            config,
            cluster,
            topics: SortedSet::new(),
            member,
            sessions: SortedMap::new(),
            buffered: VecDeque::new(),
            decoded_bytes: 0,
            deferred: VecDeque::new(),
            undecided: SortedMap::new(),
            poll: None,
            closing: Closing::No,
        }
    }

    /// A snapshot of the metrics.
    pub fn metrics(&self) -> crate::metrics::ShareMetrics {
        crate::metrics::ShareMetrics {
            network: self.cluster.metrics(),
            records_buffered: self.buffered.len(),
            records_undecided: self.undecided.len(),
        }
    }

    fn on_command(&mut self, now: Now, command: ShareCommand, fx: &mut Effects) {
        match command {
            ShareCommand::Subscribe(topics) => {
                self.cluster.set_topics(topics.iter().cloned().collect());
                self.topics = topics.into_iter().collect();
                self.member.speak_up(now);
            }
            ShareCommand::Poll { max_records, timeout_ms } => {
                self.decide_remaining(Decision::Accept);
                let deadline = now.monotonic.after_ms(i64::from(timeout_ms));
                let overtaken = self.poll.replace(PendingPoll { max_records: max_records.max(1), deadline });
                if overtaken.is_some() {
                    fx.push(ClientEffect::Outcome(ShareOutcome::Polled(Vec::new())));
                }
            }
            ShareCommand::Decide(partition, offset, decision) => {
                if let Some(node) = self.undecided.remove(&(partition.clone(), offset)) {
                    self.decide(&node, partition, offset, decision);
                }
            }
            ShareCommand::Close => self.begin_close(now, fx),
        }
    }

    /// Decides about all records that were handed out and are not decided about. [`ClientMachine::next_deadline`] changes.
    pub fn decide_remaining(&mut self, decision: Decision) {
        for ((partition, offset), node) in core::mem::take(&mut self.undecided) {
            self.decide(&node, partition, offset, decision);
        }
    }

    /// Whether every decision has had its [`ShareOutcome::Decided`].
    pub fn is_acknowledged(&self) -> bool {
        self.sessions.values().all(Session::is_acknowledged)
    }

    fn begin_close(&mut self, now: Now, fx: &mut Effects) {
        self.decide_remaining(Decision::Accept);
        for (node, held) in core::mem::take(&mut self.buffered) {
            let ConsumerRecord { partition, offset, .. } = held.record;
            self.decide(&node, partition, offset, Decision::Release);
        }
        self.release_deferred();
        if self.poll.take().is_some() {
            fx.push(ClientEffect::Outcome(ShareOutcome::Polled(Vec::new())));
        }
        let timeout_ms = i64::from(self.config.cluster.request_timeout_ms);
        self.closing = Closing::Until(now.monotonic.after_ms(timeout_ms));
    }

    fn on_note(&mut self, now: Now, note: Note<Tag>, fx: &mut Effects) {
        match note {
            Note::MetadataUpdated => {}
            Note::Lost { tag: Tag::Heartbeat } => self.on_heartbeat_lost(now),
            Note::Lost { tag: Tag::Leave } => self.member.has_left(),
            Note::Lost { tag: Tag::Share(node, asked) } => self.on_session_lost(now, &node, asked, fx),
            Note::Answered { tag, body, .. } => match (tag, body) {
                (Tag::Heartbeat, Response::ShareGroupHeartbeat(response)) => {
                    self.on_heartbeat(now, &response, fx);
                }
                (Tag::Leave, Response::ShareGroupHeartbeat(_)) => self.member.has_left(),
                (Tag::Share(node, asked), Response::ShareFetch(response)) => {
                    self.on_fetched(now, &node, asked, &response, fx);
                }
                (Tag::Share(node, asked), Response::ShareAcknowledge(response)) => {
                    self.on_acknowledged(now, &node, asked, &response, fx);
                }
                (tag, body) => unreachable!("{tag:?} was answered with {:?}", body.api_key()),
            },
        }
    }

    fn maybe_answer_poll(&mut self, now: Now, fx: &mut Effects) {
        let Some(poll) = self.poll else { return };
        self.decode_deferred(fx);
        if self.buffered.is_empty() && poll.deadline > now.monotonic {
            return;
        }
        self.poll = None;
        let count = self.buffered.len().min(poll.max_records);
        let mut records = Vec::with_capacity(count);
        for (node, shared) in self.buffered.drain(..count) {
            let ConsumerRecord { partition, offset, .. } = &shared.record;
            self.undecided.insert((partition.clone(), *offset), node);
            records.push(shared);
        }
        fx.push(ClientEffect::Outcome(ShareOutcome::Polled(records)));
    }

    fn maybe_finish_close(&mut self, now: Now, fx: &mut Effects) {
        let Closing::Until(deadline) = self.closing else { return };
        let is_done = self.sessions.is_empty() && self.member.is_outside();
        if is_done || deadline <= now.monotonic {
            self.closing = Closing::Closed;
            self.cluster.close(fx);
            fx.push(ClientEffect::Outcome(ShareOutcome::Closed));
        }
    }

    fn report(&self, error: ShareError, fx: &mut Effects) {
        fx.push(ClientEffect::Outcome(ShareOutcome::Error(error)));
    }
}

impl ClientMachine for ShareConsumer {
    type Command = ShareCommand;
    type Outcome = ShareOutcome;

    fn handle(&mut self, now: Now, input: ClientInput<ShareCommand>, fx: &mut Effects) {
        if self.closing == Closing::Closed {
            return;
        }
        let (mut notes, command) = self.cluster.on_input(now, input, fx);
        if let Some(command) = command {
            self.on_command(now, command, fx);
        }
        notes.append(&mut self.cluster.settle(now, fx));
        for note in notes {
            self.on_note(now, note, fx);
        }
        self.maybe_answer_poll(now, fx);
        self.maybe_share(now, fx);
        self.maybe_heartbeat(now, fx);
        self.maybe_finish_close(now, fx);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let closing = match self.closing {
            Closing::Closed => return None,
            Closing::Until(deadline) => Some(deadline),
            Closing::No => None,
        };
        let poll = self.poll.map(|poll| poll.deadline);
        [self.cluster.next_deadline(), closing, poll, self.next_heartbeat(), self.next_share()]
            .into_iter()
            .flatten()
            .min()
    }
}
