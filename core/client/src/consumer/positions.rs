//! Where to begin: committed offsets from the group, looked-up offsets from the leaders.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use klamm_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use klamm_wire::messages::{
    ListOffsetsRequest, ListOffsetsResponse, OffsetFetchRequest, OffsetFetchResponse,
};
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::fetcher::Fetched;
use super::group::Group;
use super::index::Wait;
use super::subscription::Position;
use super::{Consumer, ConsumerError, Effects, Isolation, OffsetReset, Tag};
use crate::{ErrorClass, NodeRef};
use klamm_common::sorted::SortedMap;
use klamm_common::time::Now;
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

/// The last version that names topics; later ones carry their ids.
pub(super) const LAST_OFFSET_FETCH_WITH_NAMES: i16 = 9;
/// The first version that can ask for stable offsets only.
const STABLE_SINCE: i16 = 7;
/// The first version that names a member of the consumer protocol.
const MEMBER_SINCE: i16 = 9;
/// The replica id of those that are none.
const CONSUMER: i32 = -1;

impl Consumer {
    /// Asks the leaders for the offsets of all partitions that wait for one.
    pub(super) fn maybe_look_up_offsets(&mut self, now: Now, fx: &mut Effects) {
        self.reindex(now);
        let waits = self.partitions.index().waits.keys();
        let leaders = waits
            .filter_map(|wait| if let Wait::Lookup(leader) = wait { Some(leader.clone()) } else { None });
        for leader in leaders.collect::<Vec<_>>() {
            if self.cluster.is_ready(now, &leader, fx) {
                self.send_list_offsets(now, &leader, fx);
            }
        }
    }

    /// The partitions that wait for this, which are in flight from now on.
    fn take_waiting(&mut self, now: Now, wait: &Wait) -> Fetched {
        self.reindex(now);
        let mut names: Vec<_> = self.partitions.index().due(wait, now.monotonic).cloned().collect();
        names.sort();
        let take = |name| {
            let state = self.partitions.get_mut(&name).expect("it is indexed");
            state.in_flight = true;
            (name, state.serial)
        };
        names.into_iter().map(take).collect()
    }

    fn on_unsupported(&mut self, now: Now, api: ApiKey, asked: &Fetched, fx: &mut Effects) {
        asked.iter().for_each(|(name, serial)| self.retry_later(now, name, *serial));
        self.report(ConsumerError::Unsupported(api), fx);
    }

    fn send_list_offsets(&mut self, now: Now, leader: &NodeRef, fx: &mut Effects) {
        let asked = self.take_waiting(now, &Wait::Lookup(leader.clone()));
        let Some(version) = self.cluster.version(leader, ApiKey::ListOffsets, i16::MAX) else {
            return self.on_unsupported(now, ApiKey::ListOffsets, &asked, fx);
        };
        let wanted = asked.iter().filter_map(|(name, _)| match self.partitions.get(name)?.position {
            Position::Lookup(timestamp) => Some((name.clone(), timestamp, -1)),
            _ => None,
        });
        let request = list_offsets_request(wanted.collect(), self.config.isolation.to_wire(), version);
        self.cluster.send(now, leader, Tag::ListOffsets(asked), version, request.into(), fx);
    }

    pub(super) fn on_offsets_listed(
        &mut self,
        now: Now,
        asked: &Fetched,
        response: &ListOffsetsResponse,
        fx: &mut Effects,
    ) {
        let topics = response.topics.iter();
        let answers = topics
            .flat_map(|topic| topic.partitions.iter().map(|it| ((&topic.name, it.partition_index), it)));
        let answers: SortedMap<_, _> = answers.collect();
        for (name, serial) in asked {
            let answer = answers.get(&(&name.topic, name.partition));
            let Some(state) = self.partitions.current(name, *serial) else { continue };
            let Some(answer) = answer else {
                self.retry_later(now, name, *serial);
                continue;
            };
            match ErrorClass::of(answer.error_code) {
                ErrorClass::None => {
                    state.in_flight = false;
                    if answer.offset >= 0 {
                        state.go_on_at(answer.offset, answer.leader_epoch);
                    } else {
                        // No record is as young as that: begin at the end.
                        state.reset(OffsetReset::Latest);
                    }
                }
                class => {
                    if class == ErrorClass::RefreshMetadata {
                        self.cluster.refresh_metadata();
                    }
                    self.retry_later(now, name, *serial);
                    if !class.is_retriable() {
                        self.report(ConsumerError::Partition(name.clone(), answer.error_code), fx);
                    }
                }
            }
        }
    }

    /// Asks the group's coordinator for the offsets of all partitions that begin where the group stopped.
    pub(super) fn maybe_fetch_committed(&mut self, now: Now, fx: &mut Effects) {
        self.reindex(now);
        if !self.partitions.index().waits.contains_key(&Wait::Committed) {
            return;
        }
        let Some(node) = self.coordinator(now, false, fx) else { return };
        let asked = self.take_waiting(now, &Wait::Committed);
        let Some(version) = self.cluster.version(&node, ApiKey::OffsetFetch, LAST_OFFSET_FETCH_WITH_NAMES)
        else {
            return self.on_unsupported(now, ApiKey::OffsetFetch, &asked, fx);
        };
        let names: Vec<_> = asked.iter().map(|(name, _)| name.clone()).collect();
        let request = self.committed_request(&names, version);
        self.cluster.send(now, &node, Tag::OffsetFetch(asked), version, request.into(), fx);
    }

    pub(super) fn committed_request(
        &self,
        partitions: &[TopicPartition],
        version: i16,
    ) -> OffsetFetchRequest {
        let group = self.config.group.as_ref().expect("only groups have committed offsets");
        let mut request =
            offset_fetch_request(&group.group_id, Some(super::protocol::by_topic(partitions)), version);
        // An offset that is part of an open transaction may be the newer one: then the answer is to ask again (KIP-447).
        request.require_stable = version >= STABLE_SINCE && self.config.isolation == Isolation::ReadCommitted;
        if let Group::Consumer(reconciler) = &self.group
            && let Some(member) = reconciler.heartbeats.group_metadata().filter(|_| version >= MEMBER_SINCE)
        {
            (request.groups[0].member_id, request.groups[0].member_epoch) =
                (Some(member.member_id), member.generation);
        }
        request
    }

    pub(super) fn on_committed_fetched(
        &mut self,
        now: Now,
        asked: &Fetched,
        response: &OffsetFetchResponse,
        fx: &mut Effects,
    ) {
        let (code, offsets) = offset_fetch_response(response);
        if code != ErrorCode::NONE {
            for (name, serial) in asked {
                self.retry_later(now, name, *serial);
            }
            return self.on_coordinator_error(now, code, fx);
        }
        let rule = self.config.auto_offset_reset;
        for (name, serial) in asked {
            let Some(state) = self.partitions.current(name, *serial) else { continue };
            match offsets.get(name) {
                Some((ErrorCode::NONE, committed)) => {
                    state.in_flight = false;
                    if let Some(committed) = committed {
                        state.go_on_at(committed.offset, committed.leader_epoch);
                        state.leader_epoch = committed.leader_epoch;
                        continue;
                    }
                    state.reset(rule);
                    if state.position == Position::Stuck {
                        self.report(ConsumerError::NoOffset(name.clone()), fx);
                    }
                }
                Some((code, _)) => {
                    self.retry_later(now, name, *serial);
                    if !ErrorClass::of(*code).is_retriable() {
                        self.report(ConsumerError::Partition(name.clone(), *code), fx);
                    }
                }
                None => self.retry_later(now, name, *serial),
            }
        }
    }
}

/// A request for these partitions, each with its timestamp and its current leader epoch or -1.
pub(super) fn list_offsets_request(
    wanted: Vec<(TopicPartition, i64, LeaderEpoch)>,
    isolation: i8,
    version: i16,
) -> ListOffsetsRequest {
    let mut topics: SortedMap<Str, Vec<ListOffsetsPartition>> = SortedMap::new();
    for (name, timestamp, epoch) in wanted {
        topics.entry(name.topic).or_default().push(ListOffsetsPartition {
            partition_index: name.partition,
            current_leader_epoch: if version >= 4 { epoch } else { -1 },
            timestamp,
        });
    }
    ListOffsetsRequest {
        replica_id: CONSUMER,
        isolation_level: if version >= 2 { isolation } else { 0 },
        topics: topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions }).collect(),
        ..Default::default()
    }
}

/// An offset as the group remembers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The next record to be consumed.
    pub offset: Offset,
    /// Of the last consumed record; -1 if unknown.
    pub leader_epoch: i32,
    /// Whatever the committer added.
    pub metadata: Str,
}

/// Committed offsets by partition, or why there is none; `Ok(None)` if nothing was committed.
pub(crate) type CommittedOffsets = SortedMap<TopicPartition, (ErrorCode, Option<CommittedOffset>)>;

/// A request for committed offsets; for all of them without `topics`, which version 1 cannot say.
pub(crate) fn offset_fetch_request(
    group_id: &Str,
    topics: Option<SortedMap<Str, Vec<i32>>>,
    version: i16,
) -> OffsetFetchRequest {
    if version <= 7 {
        let by_name = |(name, partition_indexes)| OffsetFetchRequestTopic { name, partition_indexes };
        let topics = topics.map(|topics| topics.into_iter().map(by_name).collect());
        return OffsetFetchRequest { group_id: group_id.clone(), topics, ..Default::default() };
    }
    let by_name = |(name, partition_indexes)| OffsetFetchRequestTopics {
        name,
        partition_indexes,
        ..Default::default()
    };
    let topics = topics.map(|topics| topics.into_iter().map(by_name).collect());
    let group = OffsetFetchRequestGroup { group_id: group_id.clone(), topics, ..Default::default() };
    OffsetFetchRequest { groups: vec![group], ..Default::default() }
}

/// The group's error, and what is known of each partition.
pub(crate) fn offset_fetch_response(response: &OffsetFetchResponse) -> (ErrorCode, CommittedOffsets) {
    let one = |offset: i64, leader_epoch: i32, metadata: &Option<Str>| {
        let metadata = metadata.clone().unwrap_or_default();
        (offset >= 0).then_some(CommittedOffset { offset, leader_epoch, metadata })
    };
    let mut offsets = CommittedOffsets::new();
    for topic in &response.topics {
        for p in &topic.partitions {
            let name = TopicPartition { topic: topic.name.clone(), partition: p.partition_index };
            let committed = one(p.committed_offset, p.committed_leader_epoch, &p.metadata);
            offsets.insert(name, (p.error_code, committed));
        }
    }
    let group = response.groups.first();
    for topic in group.iter().flat_map(|group| &group.topics) {
        for p in &topic.partitions {
            let name = TopicPartition { topic: topic.name.clone(), partition: p.partition_index };
            let committed = one(p.committed_offset, p.committed_leader_epoch, &p.metadata);
            offsets.insert(name, (p.error_code, committed));
        }
    }
    (group.map_or(response.error_code, |group| group.error_code), offsets)
}
