//! Offsets that the owner asks for: committed ones from the coordinator, and ends or timestamps from the leaders.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::positions::{LAST_OFFSET_FETCH_WITH_NAMES, list_offsets_request, offset_fetch_response};
use super::{Consumer, ConsumerEvent, Effects, Isolation, RequestId, Tag};
use crate::{ErrorClass, Lane, NodeRef, emit};
use klamm_common::sorted::SortedMap;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

/// Which offset of a partition to look up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum OffsetSpec {
    /// The log start offset.
    Earliest,
    /// The high watermark; the last stable offset with `read_committed`.
    Latest,
    /// The high watermark, at any isolation level.
    HighWatermark,
    /// The first record with this timestamp or a later one, in milliseconds since the epoch.
    Timestamp(i64),
}

/// The result of a lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundOffset {
    /// The offset.
    pub offset: Offset,
    /// The record's timestamp for [`OffsetSpec::Timestamp`], else -1.
    pub timestamp_ms: i64,
    /// The leader epoch at that offset, or -1.
    pub leader_epoch: LeaderEpoch,
}

/// Results by partition. `Ok(None)` if no record is as new as the timestamp.
pub type FoundOffsets = BTreeMap<TopicPartition, Result<Option<FoundOffset>, ErrorCode>>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Question {
    Committed(Vec<TopicPartition>),
    /// What is still open, and what is found.
    Offsets(BTreeMap<TopicPartition, OffsetSpec>, FoundOffsets),
}

/// It is sent in rounds: the next one starts when all requests of the last one have ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Query {
    id: RequestId,
    question: Question,
    in_flight: usize,
    failures: u32,
    retry_at: Timestamp,
    deadline: Timestamp,
}

impl Consumer {
    pub(super) fn begin_query(&mut self, now: Now, id: RequestId, question: Question) {
        if let Question::Offsets(open, _) = &question {
            open.keys().for_each(|name| self.cluster.add_topic(&name.topic));
        }
        let deadline = now.monotonic.after_ms(self.config.cluster.request_timeout_ms.into());
        self.queries_begun += 1;
        let query =
            Query { id, question, in_flight: 0, failures: 0, retry_at: Timestamp::default(), deadline };
        self.queries.insert(self.queries_begun, query);
    }

    /// A lookup should wait behind neither a parked fetch nor a parked join. The fetch is the shorter one.
    fn query_leader(&self, name: &TopicPartition) -> Option<NodeRef> {
        let lane = if self.is_subscribed() { Lane::Data } else { Lane::Coordinator };
        Some(self.cluster.leader(&name.topic, name.partition)?.on(lane))
    }

    pub(super) fn advance_queries(&mut self, now: Now, fx: &mut Effects) {
        for (number, mut query) in core::mem::take(&mut self.queries) {
            let is_due = query.in_flight == 0 && query.retry_at <= now.monotonic;
            let is_complete = matches!(&query.question, Question::Offsets(open, _) if open.is_empty());
            let sent = match &query.question {
                _ if is_complete || query.deadline <= now.monotonic => Err(ErrorCode::REQUEST_TIMED_OUT),
                _ if !is_due => Ok(0),
                Question::Committed(partitions) => self.ask_committed(now, number, partitions, fx),
                Question::Offsets(open, _) => self.ask_leaders(now, number, open, fx),
            };
            match sent {
                Ok(sent) => {
                    query.in_flight += sent;
                    self.queries.insert(number, query);
                }
                Err(code) => self.finish_query(query, code, fx),
            }
        }
    }

    /// Reports a query; what is still open fails with `code`, or with the reason why it has no leader.
    fn finish_query(&self, query: Query, code: ErrorCode, fx: &mut Effects) {
        fx.push(emit(match query.question {
            Question::Committed(_) => ConsumerEvent::CommittedOffsets(query.id, Err(code)),
            Question::Offsets(open, mut found) => {
                for name in open.into_keys() {
                    let topic = self.cluster.metadata.topics.get(&name.topic);
                    let leaderless = topic.filter(|_| self.query_leader(&name).is_none());
                    let code = leaderless.map_or(code, |topic| topic.missing_leader(name.partition));
                    found.insert(name, Err(code));
                }
                ConsumerEvent::Offsets(query.id, found)
            }
        }));
    }

    fn ask_committed(
        &mut self,
        now: Now,
        number: u64,
        partitions: &[TopicPartition],
        fx: &mut Effects,
    ) -> Result<usize, ErrorCode> {
        let key = self.group_key().ok_or(ErrorCode::INVALID_GROUP_ID)?;
        let node = self.cluster.coordinator(&key, Lane::Coordinator)?;
        let Some(node) = node.filter(|node| self.cluster.is_ready(now, node, fx)) else { return Ok(0) };
        let version = self.cluster.version(&node, ApiKey::OffsetFetch, LAST_OFFSET_FETCH_WITH_NAMES);
        let version = version.ok_or(ErrorCode::UNSUPPORTED_VERSION)?;
        let request = self.committed_request(partitions, version);
        self.cluster.send(now, &node, Tag::Query(number), version, request.into(), fx);
        Ok(1)
    }

    fn ask_leaders(
        &mut self,
        now: Now,
        number: u64,
        open: &BTreeMap<TopicPartition, OffsetSpec>,
        fx: &mut Effects,
    ) -> Result<usize, ErrorCode> {
        let mut requests: SortedMap<(NodeRef, i8), Vec<_>> = SortedMap::new();
        for (name, spec) in open {
            let Some(leader) = self.query_leader(name) else {
                self.cluster.add_topic(&name.topic);
                self.cluster.refresh_metadata();
                continue;
            };
            let (timestamp, isolation) = match *spec {
                OffsetSpec::Earliest => (-2, self.config.isolation),
                OffsetSpec::Latest => (-1, self.config.isolation),
                OffsetSpec::HighWatermark => (-1, Isolation::ReadUncommitted),
                OffsetSpec::Timestamp(ms) => (ms.max(0), self.config.isolation),
            };
            let epoch = self.cluster.metadata.topics[&name.topic].partitions[&name.partition].leader_epoch;
            requests.entry((leader, isolation.to_wire())).or_default().push((name.clone(), timestamp, epoch));
        }
        let mut sent = 0;
        for ((leader, isolation), wanted) in requests {
            if self.cluster.is_ready(now, &leader, fx) {
                let version = self.cluster.version(&leader, ApiKey::ListOffsets, i16::MAX);
                let version = version.ok_or(ErrorCode::UNSUPPORTED_VERSION)?;
                let request = list_offsets_request(wanted, isolation, version);
                self.cluster.send(now, &leader, Tag::Query(number), version, request.into(), fx);
                sent += 1;
            }
        }
        Ok(sent)
    }

    /// Takes the response to a query, or `None` if there will be none.
    pub(super) fn on_query_response(
        &mut self,
        now: Now,
        number: u64,
        body: Option<Response>,
        fx: &mut Effects,
    ) {
        let Some(mut query) = self.queries.remove(&number) else { return };
        query.in_flight -= 1;
        let mut has_failed = true;
        match (&mut query.question, body) {
            (Question::Committed(_), Some(Response::OffsetFetch(response))) => {
                let (code, offsets) = offset_fetch_response(&response);
                let mut codes = [code].into_iter().chain(offsets.values().map(|(code, _)| *code));
                match codes.find(|code| *code != ErrorCode::NONE).map(|code| (code, ErrorClass::of(code))) {
                    None => {
                        let offsets = offsets.into_iter().map(|(name, (_, offset))| (name, offset)).collect();
                        return fx.push(emit(ConsumerEvent::CommittedOffsets(query.id, Ok(offsets))));
                    }
                    Some((_, ErrorClass::FindCoordinator)) => self.forget_coordinator(now),
                    Some((code, ErrorClass::Fatal)) if code != ErrorCode::STALE_MEMBER_EPOCH => {
                        return self.finish_query(query, code, fx);
                    }
                    Some(_) => {}
                }
            }
            (Question::Offsets(open, found), Some(Response::ListOffsets(response))) => {
                let before = open.len();
                let mut is_retried = false;
                for topic in &response.topics {
                    for it in &topic.partitions {
                        let name =
                            TopicPartition { topic: Str::clone(&topic.name), partition: it.partition_index };
                        let offset = FoundOffset {
                            offset: it.offset,
                            timestamp_ms: it.timestamp,
                            leader_epoch: it.leader_epoch,
                        };
                        if ErrorClass::of(it.error_code).is_retriable() {
                            is_retried = true;
                            self.cluster.refresh_metadata();
                        } else if open.remove(&name).is_some() {
                            let result = match it.error_code {
                                ErrorCode::NONE => Ok((it.offset >= 0).then_some(offset)),
                                code => Err(code),
                            };
                            found.insert(name, result);
                        }
                    }
                }
                has_failed = is_retried || open.len() == before;
            }
            _ => {}
        }
        if has_failed {
            query.failures += 1;
            query.retry_at = self.cluster.retry_at(now, query.failures);
        }
        self.queries.insert(number, query);
    }

    pub(super) fn next_query_deadline(&self) -> Option<Timestamp> {
        let next = |query: &Query| {
            let send = match &query.question {
                _ if query.in_flight > 0 => None,
                Question::Committed(_) => self.coordinator_free_at(query.retry_at),
                Question::Offsets(open, _) => {
                    let leaders = open.keys().filter_map(|name| self.query_leader(name));
                    leaders
                        .filter_map(|leader| self.cluster.can_send_at(&leader, query.retry_at, usize::MAX))
                        .min()
                }
            };
            send.map_or(query.deadline, |at| at.min(query.deadline))
        };
        self.queries.values().map(next).min()
    }
}
