//! One shard of the group coordinator: the groups whose ids hash to one partition of `__consumer_offsets`.

use alloc::borrow::Cow;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::delete_groups_response::DeletableGroupResult;
use klamm_wire::messages::leave_group_request::MemberIdentity;
use klamm_wire::messages::{
    DeleteShareGroupOffsetsRequest, HeartbeatRequest, HeartbeatResponse, LeaveGroupRequest,
    LeaveGroupResponse, OffsetDeleteRequest, SyncGroupRequest,
};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::connection::Ticket;
use crate::coordinator::{Decision, Envelope, ReplicatedState};
use crate::cx::Cx;
use crate::group::GroupAnswer;
use crate::group::admin::{Describe, List};
use crate::group::classic::{Group, Parked, Phase};
use crate::group::consumer::{Change, ConsumerGroup, DescribeConsumers, Heartbeat as ConsumerHeartbeat};
use crate::group::expiry::DeletedTopic;
use crate::group::join::Join;
use crate::group::offsets::{Commit, GroupOffsets};
use crate::group::rebalance::{ClassicTurn, join_refusal, sync_refusal};
use crate::group::records::{ClassicGroup, Record};
use crate::group::share::{self, DescribeShares, ShareGroup, ShareHeartbeat, StateChange};
use crate::group::streams::{
    self, DescribeStreams, Heartbeat as StreamsHeartbeat, SoftStreams, StreamsGroup,
};
use crate::group::transactions::{PendingOffsets, TransactionalCommit};
use crate::replica::EndOfTransaction;
use crate::sorted::SortedMap;
use crate::timer::Timer;
use crate::types::{Offset, TopicIdPartition};

/// What is asked of a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Join(Join),
    Sync(i16, SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    /// A member of the consumer protocol joins, goes on, or leaves.
    ConsumerHeartbeat(ConsumerHeartbeat),
    /// A member of a share group joins, goes on, or leaves.
    ShareHeartbeat(ShareHeartbeat),
    /// The share coordinator has done what this group wants of it.
    ShareStates(Str, StateChange),
    /// An administrator sets where a share group goes on in these partitions, each with its topic's name.
    AlterShareOffsets(Str, Vec<(TopicIdPartition, Str)>),
    DeleteShareOffsets(DeleteShareGroupOffsetsRequest),
    /// A member of a streams group joins, goes on, or leaves.
    StreamsHeartbeat(StreamsHeartbeat),
    /// With the version, which says how the answer is given.
    Leave(i16, LeaveGroupRequest),
    CommitOffsets(Commit),
    CommitInTransaction(TransactionalCommit),
    /// A marker that the partition may take.
    EndTransaction(EndOfTransaction),
    DeleteOffsets(OffsetDeleteRequest),
    DeleteGroup(Str),
    Describe(Describe),
    DescribeConsumers(DescribeConsumers),
    DescribeShares(DescribeShares),
    DescribeStreams(DescribeStreams),
    List(List),
    /// A member, or an id that was to become one, was silent: `(group, member)`.
    MemberExpired(Str, Str),
    /// A member of the consumer protocol has not given up in time what it was to: `(group, member)`.
    RevocationTimeout(Str, Str),
    /// The waiting of a rebalance is over.
    RebalanceTimeout(Str),
    /// Time to look for offsets that have outlived their retention.
    ExpireOffsets,
    /// Topics are gone, and with them what was committed in them.
    TopicsDeleted(Vec<DeletedTopic>),
}

/// The replicated state: what the records of the partition add up to.
///
/// Invariants, asserted by [`GroupShard::check`]: offsets belong to a known group, and a group is of one protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct GroupShard {
    /// Index of the partition.
    pub(crate) shard: i32,
    pub(crate) groups: SortedMap<Str, ClassicGroup>,
    /// Groups of the consumer protocol (KIP-848).
    pub(crate) consumers: SortedMap<Str, ConsumerGroup>,
    /// Share groups (KIP-932).
    pub(crate) shares: SortedMap<Str, ShareGroup>,
    /// Groups of Kafka Streams (KIP-1071).
    pub(crate) streams: SortedMap<Str, StreamsGroup>,
    /// By group.
    pub(crate) offsets: SortedMap<Str, GroupOffsets>,
    /// Offsets that are committed if the transaction of a producer is: by producer and group.
    pub(crate) pending: SortedMap<i64, PendingOffsets>,
}

/// What the leader of a shard knows besides the records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Soft {
    /// Groups with members or with ids handed out. A group that is not here is as its record says.
    pub(crate) groups: SortedMap<Str, Group>,
    /// Deleted topics whose offsets are not all forgotten yet, with their names where known.
    pub(crate) deleted_topics: SortedMap<Uuid, Option<Str>>,
    /// Grows when topics come or go.
    pub(crate) topics_version: u64,
    /// The version at which each group of the consumer protocol has looked at its topics.
    pub(crate) topics_seen: SortedMap<Str, u64>,
    /// Who waits for a share group to be deleted.
    pub(crate) deleting_shares: SortedMap<Str, Vec<Ticket>>,
    /// Streams groups with members.
    pub(crate) streams: SortedMap<Str, SoftStreams>,
}

impl Soft {
    /// Whether topics have come or gone since the group has looked at them.
    pub(crate) fn have_topics_changed(&self, group: &str) -> bool {
        self.topics_seen.get(group) != Some(&self.topics_version)
    }
}

impl GroupShard {
    pub(crate) fn new(shard: i32) -> Self {
        Self {
            shard,
            groups: SortedMap::new(),
            consumers: SortedMap::new(),
            shares: SortedMap::new(),
            streams: SortedMap::new(),
            offsets: SortedMap::new(),
            pending: SortedMap::new(),
        }
    }

    /// The group as it is now, if there is one.
    pub(crate) fn view<'a>(&self, live: &'a SortedMap<Str, Group>, id: &str) -> Option<Cow<'a, Group>> {
        match live.get(id) {
            Some(group) => Some(Cow::Borrowed(group)),
            None => self.groups.get(id).map(|record| Cow::Owned(Group::load(Some(record)))),
        }
    }

    /// Lets a command work on a group, if there is one.
    pub(crate) fn with_group<R>(
        &self,
        live: &mut SortedMap<Str, Group>,
        cx: &mut Cx<'_>,
        id: &Str,
        out: &mut Decision<Record, GroupAnswer>,
        work: impl FnOnce(&mut ClassicTurn<'_, '_>) -> R,
    ) -> Option<R> {
        let known = live.contains_key(id) || self.groups.contains_key(id);
        known.then(|| self.with_group_or_new(live, cx, id, out, work))
    }

    /// Lets a command work on a group that comes into being if there is none.
    fn with_group_or_new<R>(
        &self,
        live: &mut SortedMap<Str, Group>,
        cx: &mut Cx<'_>,
        id: &Str,
        out: &mut Decision<Record, GroupAnswer>,
        work: impl FnOnce(&mut ClassicTurn<'_, '_>) -> R,
    ) -> R {
        let record = self.groups.get(id);
        let mut group = live.remove(id).unwrap_or_else(|| Group::load(record));
        let before = group.phase.clone();
        if group.is_to_be_checked(&before) {
            group.check_against(record);
        }
        let result = work(&mut ClassicTurn { shard: self.shard, id, group: &mut group, cx, out });
        if group.is_to_be_checked(&before) {
            group.check();
        }
        if group.phase == Phase::Empty && group.pending.is_empty() {
            cx.timers.cancel(&Timer::GroupRebalance(self.shard, id.clone()));
        } else {
            live.insert(id.clone(), group);
        }
        result
    }

    /// An empty classic group is deleted.
    pub(crate) fn forget_classic(&self, live: &mut SortedMap<Str, Group>, cx: &mut Cx<'_>, id: &Str) {
        for member in live.remove(id).into_iter().flat_map(|gone| gone.pending) {
            cx.timers.cancel(&Timer::GroupMember(self.shard, id.clone(), member));
        }
    }

    fn join(&self, soft: &mut Soft, cx: &mut Cx<'_>, join: &Join) -> Decision<Record, GroupAnswer> {
        let request = &join.request;
        let mut out = nothing();
        let (min, max) = (cx.config.group_min_session_timeout_ms, cx.config.group_max_session_timeout_ms);
        let refused = if request.group_id.is_empty() {
            Some(ErrorCode::INVALID_GROUP_ID)
        } else if !(min..=max).contains(&request.session_timeout_ms) {
            Some(ErrorCode::INVALID_SESSION_TIMEOUT)
        } else if self.shares.contains_key(&request.group_id)
            || self.streams.get(&request.group_id).is_some_and(|group| !group.members.is_empty())
        {
            // Members of one group speak one protocol.
            Some(ErrorCode::INCONSISTENT_GROUP_PROTOCOL)
        } else if self.consumers.get(&request.group_id).is_some_and(|group| !group.members.is_empty()) {
            return self.join_consumer_group(soft, cx, join);
        } else if request.member_id.is_empty() {
            // A group of the other protocol that nobody is in makes room; its offsets stay.
            self.end_consumer_group(soft, cx, &request.group_id, &mut out);
            let streams = self.streams.get(&request.group_id);
            out.records.extend(streams.into_iter().flat_map(|group| group.tombstones(&request.group_id)));
            self.with_group_or_new(&mut soft.groups, cx, &request.group_id, &mut out, |turn| turn.join(join));
            None
        } else {
            // Only a group that is known can know a member.
            let live = &mut soft.groups;
            let known = self.with_group(live, cx, &request.group_id, &mut out, |turn| turn.join(join));
            known.is_none().then_some(ErrorCode::UNKNOWN_MEMBER_ID)
        };
        if let Some(error) = refused {
            out.answers.push((join.parked.ticket, join.refusal(error).into()));
        }
        out
    }

    fn sync(
        &self,
        live: &mut SortedMap<Str, Group>,
        cx: &mut Cx<'_>,
        parked: Parked,
        request: &SyncGroupRequest,
    ) -> Decision<Record, GroupAnswer> {
        if self.consumers.contains_key(&request.group_id) {
            return self.sync_consumer_group(cx, parked, request);
        }
        let mut out = nothing();
        let known = self.with_group(live, cx, &request.group_id, &mut out, |turn| turn.sync(parked, request));
        if known.is_none() {
            let error = unknown_group(&request.group_id);
            out.answers.push((parked.ticket, sync_refusal(error).into()));
        }
        out
    }

    fn heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        request: &HeartbeatRequest,
    ) -> Decision<Record, GroupAnswer> {
        if self.consumers.contains_key(&request.group_id) {
            return self.heartbeat_consumer_group(soft, cx, ticket, request);
        }
        let mut out = nothing();
        let live = &mut soft.groups;
        let beat = self.with_group(live, cx, &request.group_id, &mut out, |turn| turn.heartbeat(request));
        let beat = beat.unwrap_or_else(|| Err(unknown_group(&request.group_id)));
        let error_code = beat.err().unwrap_or(ErrorCode::NONE);
        let response = HeartbeatResponse { error_code, ..HeartbeatResponse::default() };
        out.answers.push((ticket, response.into()));
        out
    }

    fn leave(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        api_version: i16,
        request: &LeaveGroupRequest,
    ) -> Decision<Record, GroupAnswer> {
        let mut out = nothing();
        let mut response = LeaveGroupResponse::default();
        let alone =
            [MemberIdentity { member_id: request.member_id.clone(), group_instance_id: None, reason: None }];
        let identities = if api_version >= LEAVES_BY_LIST { &request.members[..] } else { &alone[..] };
        if request.group_id.is_empty() {
            response.error_code = ErrorCode::INVALID_GROUP_ID;
        } else if self.consumers.contains_key(&request.group_id) {
            let id = &request.group_id;
            response.members = self.leave_consumer_group(soft, cx, id, identities, &mut out);
        } else {
            let live = &mut soft.groups;
            let left = self.with_group(live, cx, &request.group_id, &mut out, |turn| turn.leave(identities));
            response.members = left.unwrap_or_else(|| crate::group::member::nobody(identities));
        }
        if api_version < LEAVES_BY_LIST
            && let Some(member) = response.members.pop()
        {
            response.error_code = member.error_code;
        }
        out.answers.push((ticket, response.into()));
        out
    }

    /// Begins to lead: members that the log knows have a session's time to be heard.
    ///
    /// Kafka: `GroupMetadataManager.onLoaded`.
    pub(crate) fn on_loaded(&self, soft: &mut Soft, cx: &mut Cx<'_>) {
        let mut out = nothing();
        let max = usize::try_from(cx.config.group_max_size).unwrap_or(usize::MAX);
        for (id, record) in self.groups.iter().filter(|(_, record)| !record.members.is_empty()) {
            self.with_group(&mut soft.groups, cx, id, &mut out, |turn| {
                for member in &record.members {
                    turn.arm_session(&member.id);
                }
                if record.has_to_rejoin {
                    turn.rebalance("the last member that used the consumer protocol left".into());
                } else if record.members.len() > max {
                    turn.rebalance("the group exceeds group.max.size".into());
                }
            });
        }
        assert!(out.records.is_empty(), "reloading a group with members must not write records");
        self.arm_consumers(cx);
        self.arm_sharers(cx);
        self.arm_streams(cx);
        self.arm_expiry(cx);
        self.check();
    }

    /// Stops leading: no timer of this shard stays, and whoever waits is to be told to look elsewhere.
    pub(crate) fn on_unloaded(&self, soft: &mut Soft, cx: &mut Cx<'_>) -> Vec<(Ticket, GroupAnswer)> {
        let soft = core::mem::take(soft);
        cx.timers.cancel(&Timer::OffsetExpiry(self.shard));
        self.cancel_consumers(cx);
        self.cancel_sharers(cx);
        self.cancel_streams(cx);
        for (id, group) in &soft.groups {
            cx.timers.cancel(&Timer::GroupRebalance(self.shard, id.clone()));
            for member in group.members.keys().chain(&group.pending) {
                cx.timers.cancel(&Timer::GroupMember(self.shard, id.clone(), member.clone()));
            }
        }
        let members = soft.groups.values().flat_map(|group| &group.members);
        let waiting = members.flat_map(|(id, member)| {
            let error = ErrorCode::NOT_COORDINATOR;
            let joining = member
                .joining
                .map(|parked| (parked.ticket, join_refusal(parked.api_version, id, error).into()));
            let syncing = member.syncing.map(|parked| (parked.ticket, sync_refusal(error).into()));
            joining.into_iter().chain(syncing)
        });
        let deleting = soft.deleting_shares.iter().flat_map(|(id, tickets)| {
            let result =
                DeletableGroupResult { group_id: id.clone(), error_code: ErrorCode::NOT_COORDINATOR };
            tickets.iter().map(move |ticket| (*ticket, GroupAnswer::Deleted(result.clone())))
        });
        waiting.chain(deleting).collect()
    }

    /// Checks what must hold after every record; costs as much as there are groups.
    pub(crate) fn check(&self) {
        for group in self.offsets.keys() {
            assert!(self.is_known(group), "group {group} has offsets, but is missing among the known groups");
        }
        for (id, group) in &self.consumers {
            assert!(!self.groups.contains_key(id), "group {id} exists in two protocols");
            group.check();
        }
        for (id, group) in &self.shares {
            let is_other = self.groups.contains_key(id) || self.consumers.contains_key(id);
            assert!(!is_other && !self.streams.contains_key(id), "group {id} exists in two protocols");
            group.check();
        }
        for (id, group) in &self.streams {
            let is_other = self.groups.contains_key(id) || self.consumers.contains_key(id);
            assert!(!is_other, "group {id} exists in two protocols");
            group.check();
        }
    }
}

/// First version of LeaveGroup that names several members.
const LEAVES_BY_LIST: i16 = 3;

fn unknown_group(id: &str) -> ErrorCode {
    if id.is_empty() { ErrorCode::INVALID_GROUP_ID } else { ErrorCode::UNKNOWN_MEMBER_ID }
}

impl ReplicatedState for GroupShard {
    type Soft = Soft;
    type Command = Command;
    type Record = Record;
    type Answer = GroupAnswer;

    fn decide(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Option<Ticket>,
        command: Command,
    ) -> Result<Decision<Record, GroupAnswer>, ErrorCode> {
        let asked = || ticket.expect("a command that is answered comes with a ticket");
        let live = &mut soft.groups;
        Ok(match command {
            Command::Join(join) => self.join(soft, cx, &join),
            Command::Sync(api_version, request) => {
                self.sync(live, cx, Parked { ticket: asked(), api_version }, &request)
            }
            Command::Heartbeat(request) => self.heartbeat(soft, cx, asked(), &request),
            Command::ConsumerHeartbeat(heartbeat) => self.consumer_heartbeat(soft, cx, asked(), &heartbeat),
            Command::ShareHeartbeat(heartbeat) => self.share_heartbeat(soft, cx, asked(), &heartbeat),
            Command::ShareStates(group, change) => self.change_states(soft, cx, &group, change),
            Command::AlterShareOffsets(group, partitions) => {
                self.alter_share_offsets(soft, cx, asked(), &group, partitions)
            }
            Command::DeleteShareOffsets(request) => self.delete_share_offsets(cx, asked(), &request),
            Command::StreamsHeartbeat(heartbeat) => self.streams_heartbeat(soft, cx, asked(), &heartbeat),
            Command::Leave(version, request) => self.leave(soft, cx, asked(), version, &request),
            Command::CommitOffsets(request) => self.commit_offsets(live, cx, asked(), &request),
            Command::CommitInTransaction(request) => self.commit_in_transaction(live, cx, asked(), &request),
            Command::EndTransaction(end) => {
                Decision { records: vec![Record::EndTransaction(end)], answers: Vec::new() }
            }
            Command::DeleteOffsets(request) => self.delete_offsets(live, cx, asked(), &request),
            Command::DeleteGroup(group) => self.delete_group(soft, cx, asked(), group),
            Command::Describe(describe) => {
                let described = self.describe(live, &describe);
                answer_only(asked(), GroupAnswer::Described(described))
            }
            Command::DescribeConsumers(describe) => {
                let described = self.describe_consumers(cx, &describe);
                answer_only(asked(), GroupAnswer::DescribedConsumers(described))
            }
            Command::DescribeShares(describe) => {
                let described = self.describe_shares(cx.image, &describe);
                answer_only(asked(), GroupAnswer::DescribedShares(described))
            }
            Command::DescribeStreams(describe) => {
                answer_only(asked(), GroupAnswer::DescribedStreams(self.describe_streams(&describe)))
            }
            Command::List(list) => answer_only(asked(), GroupAnswer::Listed(self.list(live, &list))),
            Command::MemberExpired(group, member) if self.consumers.contains_key(&group) => {
                self.expire_consumer(soft, cx, &group, &member)
            }
            Command::MemberExpired(group, member) if self.shares.contains_key(&group) => {
                self.expire_sharer(cx, &group, &member)
            }
            Command::MemberExpired(group, member) if self.streams.contains_key(&group) => {
                self.expire_streams_member(soft, cx, &group, &member)
            }
            Command::RevocationTimeout(group, member) if self.streams.contains_key(&group) => {
                self.streams_revocation_timed_out(soft, cx, &group, &member)
            }
            Command::RebalanceTimeout(group) if self.streams.contains_key(&group) => {
                self.begin_streams(cx, &group)
            }
            Command::RevocationTimeout(group, member) => self.revocation_timed_out(soft, cx, &group, &member),
            Command::MemberExpired(group, member) => {
                let mut out = nothing();
                self.with_group(live, cx, &group, &mut out, |turn| turn.expire(&member));
                out
            }
            Command::RebalanceTimeout(group) => {
                let mut out = nothing();
                self.with_group(live, cx, &group, &mut out, |turn| turn.on_rebalance_timeout());
                out
            }
            Command::ExpireOffsets => self.expire_offsets(soft, cx),
            Command::TopicsDeleted(topics) => self.forget_topics(soft, cx, topics),
        })
    }

    fn apply(&mut self, offset: Offset, record: &Record) {
        match record {
            Record::Offset { group, topic, partition, value } => {
                self.apply_offset(group, topic, *partition, value.as_ref(), offset);
            }
            Record::Pending { producer_id, group, topic, partition, value, .. } => {
                let offsets = self.pending.entry(*producer_id).or_default();
                let topics = offsets.entry(group.clone()).or_default();
                topics.entry(topic.clone()).or_default().insert(*partition, (offset, value.clone()));
            }
            Record::EndTransaction(end) => self.end_transaction(end),
            Record::Group { group, value: Some(value) } => {
                self.become_of(Protocol::Classic, group);
                self.groups.insert(group.clone(), value.clone());
            }
            Record::Group { group, value: None } => {
                self.groups.remove(group);
                self.keep_offsets(group);
            }
            Record::Consumers { group, change: Change::Epoch(None) } => {
                self.consumers.remove(group);
                self.keep_offsets(group);
            }
            Record::Shares { group, change: share::Change::Epoch(None) } => {
                self.shares.remove(group);
                self.keep_offsets(group);
            }
            Record::Shares { group, change } => {
                if !change.is_tombstone() {
                    self.become_of(Protocol::Share, group);
                    self.shares.entry(group.clone()).or_default();
                }
                if let Some(shares) = self.shares.get_mut(group) {
                    shares.apply(change);
                }
            }
            Record::Streams { group, change: streams::Change::Epoch(None) } => {
                self.streams.remove(group);
                self.keep_offsets(group);
            }
            Record::Streams { group, change } => {
                if !change.is_tombstone() {
                    self.become_of(Protocol::Streams, group);
                    self.streams.entry(group.clone()).or_default();
                }
                if let Some(group) = self.streams.get_mut(group) {
                    group.apply(change);
                }
            }
            Record::Consumers { group, change } => {
                if !change.is_tombstone() {
                    self.become_of(Protocol::Consumer, group);
                    self.consumers.entry(group.clone()).or_default();
                }
                if let Some(consumers) = self.consumers.get_mut(group) {
                    consumers.apply(change);
                }
            }
        }
    }

    fn encode(record: &Record) -> (Option<Bytes>, Option<Bytes>) {
        let (key, value) = record.encode();
        (Some(key), value)
    }

    fn decode(key: Option<&Bytes>, value: Option<&Bytes>) -> Option<Record> {
        Record::decode(key, value)
    }

    fn envelope(record: &Record) -> Envelope {
        match record {
            Record::Offset { .. }
            | Record::Group { .. }
            | Record::Consumers { .. }
            | Record::Shares { .. }
            | Record::Streams { .. } => Envelope::Plain,
            Record::Pending { producer_id, producer_epoch, .. } => {
                Envelope::Transaction { producer_id: *producer_id, producer_epoch: *producer_epoch }
            }
            Record::EndTransaction(end) => Envelope::Marker(*end),
        }
    }

    fn in_transaction(producer_id: i64, producer_epoch: i16, record: Record) -> Option<Record> {
        match record {
            Record::Offset { group, topic, partition, value } => {
                Some(Record::Pending { producer_id, producer_epoch, group, topic, partition, value })
            }
            // Nobody writes anything else in a transaction.
            _ => None,
        }
    }

    fn end_of_transaction(end: EndOfTransaction) -> Option<Record> {
        Some(Record::EndTransaction(end))
    }
}

/// What the members of a group speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupShard {
    /// A group is of one protocol: what it was in another one is over. Its offsets stay.
    fn become_of(&mut self, protocol: Protocol, group: &Str) {
        if protocol != Protocol::Classic {
            self.groups.remove(group);
        }
        if protocol != Protocol::Consumer {
            self.consumers.remove(group);
        }
        if protocol != Protocol::Share {
            self.shares.remove(group);
        }
        if protocol != Protocol::Streams {
            self.streams.remove(group);
        }
    }

    /// Whether the group is not a classic one.
    pub(crate) fn is_of_other_protocol(&self, group: &str) -> bool {
        self.consumers.contains_key(group)
            || self.shares.contains_key(group)
            || self.streams.contains_key(group)
    }

    /// Whether there is a group of that id, of whatever protocol.
    pub(crate) fn is_known(&self, group: &str) -> bool {
        self.groups.contains_key(group) || self.is_of_other_protocol(group)
    }

    /// A group is gone. Offsets that it has left behind keep it alive, as one that nobody has joined.
    fn keep_offsets(&mut self, group: &Str) {
        if self.offsets.contains_key(group) && !self.is_of_other_protocol(group) {
            self.groups.entry(group.clone()).or_default();
        }
    }

    pub(super) fn forget(&mut self, group: &Str, topic: &Str, partition: i32) {
        let Some(topics) = self.offsets.get_mut(group) else { return };
        if let Some(partitions) = topics.get_mut(topic) {
            partitions.remove(&partition);
            if partitions.is_empty() {
                topics.remove(topic);
            }
        }
        if topics.is_empty() {
            self.offsets.remove(group);
        }
    }
}

/// What is decided is still to come.
pub(crate) fn nothing() -> Decision<Record, GroupAnswer> {
    Decision { records: Vec::new(), answers: Vec::new() }
}

/// A command that only looks.
fn answer_only(ticket: Ticket, answer: GroupAnswer) -> Decision<Record, GroupAnswer> {
    Decision { records: Vec::new(), answers: vec![(ticket, answer)] }
}
