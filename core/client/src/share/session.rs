//! Share sessions: what a member has with each leader. A request brings records, and takes decisions about those before.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::share_acknowledge_request::{
    self as acknowledge, AcknowledgePartition, AcknowledgeTopic,
};
use klamm_wire::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ForgottenTopic,
};
use klamm_wire::messages::share_fetch_response::PartitionData;
use klamm_wire::messages::{
    Request, ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse,
};
use klamm_wire::{ApiKey, ErrorCode, Str, Uuid};

use super::locked::Locked;
use super::{Closing, Decision, Effects, PendingPoll, ShareConsumer, ShareError, ShareOutcome, Tag};
use crate::cluster::CurrentLeader;
use crate::{ClientEffect, ErrorClass, NodeRef};
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

/// Begins a session, and ends one.
const OPENS: i32 = 0;
const CLOSES: i32 = -1;
/// `ShareAcquireMode.RECORD_LIMIT`.
const RECORD_LIMIT: i8 = 1;
/// Of an offset that was locked and has no record, since compaction or a transaction has left a gap.
pub(super) const GAP: i8 = 0;

impl Decision {
    /// Kafka: `AcknowledgeType`.
    pub(super) const fn to_wire(self) -> i8 {
        match self {
            Self::Accept => 1,
            Self::Release => 2,
            Self::Reject => 3,
        }
    }
}

/// First and last offset, and what becomes of them.
pub(super) type Range = (Offset, Offset, i8);
/// What was decided, by partition.
type Decided = SortedMap<TopicPartition, Vec<Range>>;

/// What a request to a leader was for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ShareRequest {
    decided: Decided,
    closes: bool,
}

/// What a member has with one leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Session {
    /// Of the next request.
    epoch: i32,
    /// What it brings records of.
    partitions: SortedSet<TopicPartition>,
    /// Not told yet.
    decided: Decided,
    in_flight: bool,
    /// The last request carried decisions.
    has_told: bool,
    failures: u32,
    retry_at: Timestamp,
}

impl Session {
    pub(super) fn is_acknowledged(&self) -> bool {
        self.decided.is_empty() && !(self.in_flight && self.has_told)
    }
}

type ByLeader = SortedMap<NodeRef, SortedSet<TopicPartition>>;

impl ShareConsumer {
    pub(super) fn decide(
        &mut self,
        node: &NodeRef,
        name: TopicPartition,
        offset: Offset,
        decision: Decision,
    ) {
        let session = self.sessions.entry(node.clone()).or_default();
        session.decided.entry(name).or_default().push((offset, offset, decision.to_wire()));
    }

    /// Whom records are to be fetched from now, and whether a partition has no leader.
    fn wanted(&self) -> (ByLeader, bool) {
        let (mut wanted, mut is_leaderless) = (ByLeader::new(), false);
        if self.poll.is_none() || self.closing != Closing::No {
            return (wanted, is_leaderless);
        }
        for (topic_id, partition) in &self.member.assigned {
            let leader = self.topic_name(*topic_id).and_then(|topic| {
                let node = self.cluster.leader(&topic, *partition)?;
                Some((node, TopicPartition { topic, partition: *partition }))
            });
            match leader {
                Some((node, name)) => drop(wanted.entry(node).or_default().insert(name)),
                None => is_leaderless = true,
            }
        }
        (wanted, is_leaderless)
    }

    fn topic_name(&self, topic_id: Uuid) -> Option<Str> {
        let topics = &self.cluster.metadata.topics;
        topics.iter().find(|(_, topic)| topic.topic_id == topic_id).map(|(name, _)| name.clone())
    }

    /// Asks leaders for records while a poll waits, and tells them what was decided.
    pub(super) fn maybe_share(&mut self, now: Now, fx: &mut Effects) {
        let (mut wanted, is_leaderless) = self.wanted();
        if is_leaderless {
            self.cluster.refresh_metadata();
        }
        for node in wanted.keys() {
            self.sessions.entry(node.clone()).or_default();
        }
        let closes = self.closing != Closing::No;
        for node in self.sessions.keys().cloned().collect::<Vec<_>>() {
            let session = &self.sessions[&node];
            if session.in_flight {
                continue;
            }
            if closes && (session.epoch == OPENS || self.cluster.is_out_of_reach(now, &node)) {
                // Its leader gives the records to others by itself.
                let session = self.sessions.remove(&node).expect("just found");
                tell(session.decided, |_| ErrorCode::SHARE_SESSION_NOT_FOUND, fx);
                continue;
            }
            let wanted = wanted.remove(&node);
            let has_reason = wanted.is_some() || closes || !session.decided.is_empty();
            if has_reason && session.retry_at <= now.monotonic && self.cluster.is_ready(now, &node, fx) {
                self.ask(now, &node, wanted, fx);
            }
        }
    }

    /// When a leader can be asked, as far as time decides.
    pub(super) fn next_share(&self) -> Option<Timestamp> {
        let (wanted, _) = self.wanted();
        let has_reason = |node: &NodeRef, session: &Session| {
            wanted.contains_key(node) || self.closing != Closing::No || !session.decided.is_empty()
        };
        let idle = self.sessions.iter().filter(|(node, it)| !it.in_flight && has_reason(node, it));
        idle.filter_map(|(node, it)| self.cluster.can_send_at(node, it.retry_at, usize::MAX)).min()
    }

    fn ask(&mut self, now: Now, node: &NodeRef, wanted: Option<SortedSet<TopicPartition>>, fx: &mut Effects) {
        let closes = self.closing != Closing::No;
        let key = if wanted.is_some() { ApiKey::ShareFetch } else { ApiKey::ShareAcknowledge };
        let Some(version) = self.cluster.version(node, key, i16::MAX) else {
            self.ask_later(now, node);
            return self.report(ShareError::Unsupported(key), fx);
        };
        let session = self.sessions.get_mut(node).expect("it is there");
        let mut decided = core::mem::take(&mut session.decided);
        if session.epoch == OPENS {
            // What was held is lost with the session before.
            tell(core::mem::take(&mut decided), |_| ErrorCode::SHARE_SESSION_NOT_FOUND, fx);
            if wanted.is_none() {
                return;
            }
        }
        decided.values_mut().for_each(merge);
        (session.in_flight, session.has_told) = (true, !decided.is_empty());
        let epoch = session.epoch;
        session.epoch = if epoch == i32::MAX { 1 } else { epoch + 1 };
        let request = match wanted {
            Some(wanted) => self.fetch_request(node, epoch, &decided, wanted),
            None => self.acknowledge_request(if closes { CLOSES } else { epoch }, &decided),
        };
        let tag = Tag::Share(node.clone(), ShareRequest { decided, closes });
        self.cluster.send(now, node, tag, version, request, fx);
    }

    fn topic_id(&self, topic: &Str) -> Uuid {
        self.cluster.metadata.topics.get(topic).map_or(Uuid::ZERO, |topic| topic.topic_id)
    }

    fn fetch_request(
        &mut self,
        node: &NodeRef,
        epoch: i32,
        decided: &Decided,
        wanted: SortedSet<TopicPartition>,
    ) -> Request {
        let session = self.sessions.get_mut(node).expect("it is there");
        let before = core::mem::replace(&mut session.partitions, wanted.clone());
        let named: SortedSet<&TopicPartition> = wanted.difference(&before).chain(decided.keys()).collect();
        // Whatever a request names belongs to the session from then on.
        let gone = before.iter().chain(decided.keys()).filter(|name| !wanted.contains(name));
        let gone: SortedSet<&TopicPartition> = gone.collect();
        let batch = |(first_offset, last_offset, kind): &Range| AcknowledgementBatch {
            first_offset: *first_offset,
            last_offset: *last_offset,
            acknowledge_types: vec![*kind],
        };
        let topic = |name: &&TopicPartition| FetchTopic {
            topic_id: self.topic_id(&name.topic),
            partitions: vec![FetchPartition {
                partition_index: name.partition,
                acknowledgement_batches: decided.get(*name).into_iter().flatten().map(batch).collect(),
            }],
        };
        let forgotten = |name: &&TopicPartition| ForgottenTopic {
            topic_id: self.topic_id(&name.topic),
            partitions: vec![name.partition],
        };
        let max_records = self.poll.map_or(1, |PendingPoll { max_records, .. }| max_records);
        let max_records = i32::try_from(max_records).unwrap_or(i32::MAX);
        ShareFetchRequest {
            group_id: Some(self.config.group_id.clone()),
            member_id: Some(self.member.id()),
            share_session_epoch: epoch,
            max_wait_ms: self.config.fetch_max_wait_ms,
            min_bytes: self.config.fetch_min_bytes,
            max_bytes: self.config.fetch_max_bytes,
            max_records,
            batch_size: max_records,
            // No more records than asked for: whatever is locked and not handed out waits for nothing (KIP-1206).
            share_acquire_mode: RECORD_LIMIT,
            topics: named.iter().map(topic).collect(),
            forgotten_topics_data: gone.iter().map(forgotten).collect(),
            ..ShareFetchRequest::default()
        }
        .into()
    }

    fn acknowledge_request(&self, epoch: i32, decided: &Decided) -> Request {
        let batch = |(first_offset, last_offset, kind): &Range| acknowledge::AcknowledgementBatch {
            first_offset: *first_offset,
            last_offset: *last_offset,
            acknowledge_types: vec![*kind],
        };
        let topic = |(name, ranges): (&TopicPartition, &Vec<Range>)| AcknowledgeTopic {
            topic_id: self.topic_id(&name.topic),
            partitions: vec![AcknowledgePartition {
                partition_index: name.partition,
                acknowledgement_batches: ranges.iter().map(batch).collect(),
            }],
        };
        ShareAcknowledgeRequest {
            group_id: Some(self.config.group_id.clone()),
            member_id: Some(self.member.id()),
            share_session_epoch: epoch,
            topics: decided.iter().map(topic).collect(),
            ..ShareAcknowledgeRequest::default()
        }
        .into()
    }

    fn ask_later(&mut self, now: Now, node: &NodeRef) {
        let Some(session) = self.sessions.get_mut(node) else { return };
        session.failures += 1;
        let failures = session.failures;
        let retry_at = self.cluster.retry_at(now, failures);
        self.sessions.get_mut(node).expect("just found").retry_at = retry_at;
    }

    /// The next request to this leader begins a session. What it had locked for this member is given to others.
    fn begin_anew(&mut self, now: Now, node: &NodeRef) {
        if let Some(session) = self.sessions.get_mut(node) {
            session.in_flight = false;
            session.epoch = OPENS;
            session.partitions.clear();
        }
        self.buffered.retain(|(from, _)| from != node);
        self.deferred.retain(|locked| locked.node != *node);
        self.ask_later(now, node);
    }

    pub(super) fn on_session_lost(
        &mut self,
        now: Now,
        node: &NodeRef,
        asked: ShareRequest,
        fx: &mut Effects,
    ) {
        self.begin_anew(now, node);
        self.cluster.refresh_metadata();
        tell(asked.decided, |_| ErrorCode::NETWORK_EXCEPTION, fx);
    }

    /// Whether the session goes on.
    fn on_answered(
        &mut self,
        now: Now,
        node: &NodeRef,
        asked: &mut ShareRequest,
        code: ErrorCode,
        fx: &mut Effects,
    ) -> bool {
        if asked.closes {
            self.sessions.remove(node);
        } else if code != ErrorCode::NONE {
            self.begin_anew(now, node);
        } else if let Some(session) = self.sessions.get_mut(node) {
            session.in_flight = false;
        }
        if code != ErrorCode::NONE {
            tell(core::mem::take(&mut asked.decided), |_| code, fx);
        }
        code == ErrorCode::NONE
    }

    pub(super) fn on_acknowledged(
        &mut self,
        now: Now,
        node: &NodeRef,
        mut asked: ShareRequest,
        response: &ShareAcknowledgeResponse,
        fx: &mut Effects,
    ) {
        if !self.on_answered(now, node, &mut asked, response.error_code, fx) {
            return;
        }
        let mut codes = SortedMap::new();
        for topic in &response.responses {
            let Some(name) = self.topic_name(topic.topic_id) else { continue };
            codes.extend(
                topic.partitions.iter().map(|it| ((name.clone(), it.partition_index), it.error_code)),
            );
        }
        let code = |name: &TopicPartition| codes.get(&(name.topic.clone(), name.partition)).copied();
        tell(asked.decided, |name| code(name).unwrap_or(ErrorCode::NONE), fx);
    }

    pub(super) fn on_fetched(
        &mut self,
        now: Now,
        node: &NodeRef,
        mut asked: ShareRequest,
        response: &ShareFetchResponse,
        fx: &mut Effects,
    ) {
        if !self.on_answered(now, node, &mut asked, response.error_code, fx) {
            return;
        }
        for at in &response.node_endpoints {
            self.cluster.learn_broker(at.node_id, &at.host, at.port, at.rack.as_ref());
        }
        let mut codes = SortedMap::new();
        let mut has_failed = false;
        for topic in &response.responses {
            let Some(topic_name) = self.topic_name(topic.topic_id) else { continue };
            for data in &topic.partitions {
                let name = TopicPartition { topic: topic_name.clone(), partition: data.partition_index };
                codes.insert(name.clone(), data.acknowledge_error_code);
                if data.error_code == ErrorCode::NONE {
                    self.on_records(node, &name, data, fx);
                } else {
                    has_failed = true;
                    self.on_partition_refused(&name, data, fx);
                }
            }
        }
        tell(asked.decided, |name| codes.get(name).copied().unwrap_or(ErrorCode::NONE), fx);
        match self.sessions.get_mut(node) {
            Some(_) if has_failed => self.ask_later(now, node),
            Some(session) => session.failures = 0,
            None => {}
        }
    }

    fn on_partition_refused(&mut self, name: &TopicPartition, data: &PartitionData, fx: &mut Effects) {
        match ErrorClass::of(data.error_code) {
            ErrorClass::RefreshMetadata => {
                self.cluster.refresh_metadata();
                let leader = CurrentLeader {
                    id: data.current_leader.leader_id,
                    epoch: data.current_leader.leader_epoch,
                };
                self.cluster.learn_leader(&name.topic, name.partition, leader);
            }
            class if class.is_retriable() => {}
            _ => self.report(ShareError::Partition(name.clone(), data.error_code), fx),
        }
    }

    fn on_records(&mut self, node: &NodeRef, name: &TopicPartition, data: &PartitionData, fx: &mut Effects) {
        let (node, name) = (node.clone(), name.clone());
        let (batches, acquired) = (data.records.to_bytes(), data.acquired_records.clone());
        self.decode(Locked { node, name, batches, acquired }, fx);
    }

    /// Adds acknowledgements for offsets that the owner never sees.
    pub(super) fn settle_ranges(&mut self, node: &NodeRef, name: &TopicPartition, ranges: Vec<Range>) {
        if let (false, Some(session)) = (ranges.is_empty(), self.sessions.get_mut(node)) {
            session.decided.entry(name.clone()).or_default().extend(ranges);
        }
    }
}

/// Joins neighbours of the same fate.
fn merge(ranges: &mut Vec<Range>) {
    ranges.sort_unstable();
    ranges.dedup_by(|next, before| {
        let joins = next.0 == before.1 + 1 && next.2 == before.2;
        if joins {
            before.1 = next.1;
        }
        joins
    });
}

/// Says what the group has heard. Gaps are nobody's business.
fn tell(decided: Decided, code: impl Fn(&TopicPartition) -> ErrorCode, fx: &mut Effects) {
    for (partition, mut ranges) in decided {
        merge(&mut ranges);
        let records = ranges.into_iter().filter(|(.., kind)| *kind != GAP);
        let offsets: Vec<(Offset, Offset)> = records.map(|(first, last, _)| (first, last)).collect();
        if !offsets.is_empty() {
            let error = code(&partition);
            fx.push(ClientEffect::Outcome(ShareOutcome::Decided { partition, offsets, error }));
        }
    }
}
