//! The model of a group coordinator: what the records in its partition of `__consumer_offsets` add up to.

use bytes::Bytes;
use klamm_core::sorted::SortedMap;
use klamm_core::time::Timestamp;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::group_records::{GroupMetadataValue, GroupRecord};
use klamm_wire::messages::ConsumerProtocolSubscription;
use klamm_wire::{Decoder, Message, Str};

use super::context::Context;
use super::log::Batch;
use super::members::Sessions;
use super::{limits, offsets};

/// `MemberState.UNREVOKED_PARTITIONS` and `UNREVOKED_TASKS`.
const UNREVOKED: i8 = 1;

/// A committed offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    /// Of its record.
    pub(super) offset: Offset,
    pub(super) written_ms: i64,
    /// Set if the commit had a retention time of its own.
    pub(super) expires_ms: Option<i64>,
}

/// The protocol of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Protocol {
    /// With its session timeout.
    Classic(i32),
    #[default]
    Consumer,
    Share,
    Streams,
}

/// A member of a consumer, share or streams group.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    /// Of its latest metadata record; `None` until there is one.
    pub(super) record: Option<Offset>,
    pub(super) protocol: Protocol,
    pub(super) rebalance_timeout_ms: i64,
    /// Since when its rebalance timeout may be running.
    pub(super) awaited_since: Option<Timestamp>,
    topics: Vec<Str>,
    regex: Option<Str>,
}

/// One group.
#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    /// The record of a classic group, and when it was written.
    pub(super) classic: Option<(GroupMetadataValue, i64)>,
    pub(super) members: SortedMap<Str, Member>,
    /// The most members that it has had.
    pub(super) peak: usize,
    /// The offset of the latest record about it.
    pub(super) changed: Offset,
    regexes: SortedMap<Str, Vec<Str>>,
    source_topics: Vec<Str>,
    pub(super) offsets: SortedMap<TopicPartition, Commit>,
}

impl Group {
    /// A member that subscribes to the topic.
    pub(super) fn subscriber(&self, topic: &Str) -> Option<&Str> {
        let mut classic = self.classic.iter().flat_map(|(group, _)| &group.members);
        let classic =
            classic.find(|it| topics_of(&it.subscription).is_none_or(|topics| topics.contains(topic)));
        let other = self.members.iter().find(|(_, member)| {
            let matched = member.regex.as_ref().and_then(|regex| self.regexes.get(regex));
            member.topics.contains(topic)
                || matched.is_some_and(|topics| topics.contains(topic))
                || member.protocol == Protocol::Streams && self.source_topics.contains(topic)
        });
        classic.map(|member| &member.member_id).or(other.map(|(id, _)| id))
    }

    /// When a classic group became empty, if it is empty.
    pub(super) fn emptied_ms(&self) -> Option<i64> {
        let (group, written_ms) = self.classic.as_ref()?;
        (group.members.is_empty() && !group.protocol_type.is_empty()).then_some(*written_ms)
    }

    fn set_member(&mut self, id: Str, member: Option<Member>, now: Timestamp) {
        let Some(mut member) = member else { return drop(self.members.remove(&id)) };
        self.classic = None;
        let before = self.members.remove(&id).unwrap_or_default();
        // The coordinator waits for a classic member at each step of a rebalance.
        let is_classic = matches!(member.protocol, Protocol::Classic(_));
        member.awaited_since = before.awaited_since.or(is_classic.then_some(now));
        self.members.insert(id, member);
        self.peak = self.peak.max(self.members.len());
    }

    fn set_state(&mut self, id: Str, state: Option<i8>, now: Timestamp) {
        let Some(state) = state else { return };
        let member = self.members.entry(id).or_default();
        if state == UNREVOKED {
            member.awaited_since.get_or_insert(now);
        } else if !matches!(member.protocol, Protocol::Classic(_)) {
            member.awaited_since = None;
        }
    }
}

/// The topics of a classic member; `None` if its metadata is not a subscription, so that it may read any topic.
fn topics_of(metadata: &Bytes) -> Option<Vec<Str>> {
    let version = i16::from_be_bytes(*metadata.first_chunk()?);
    let version = version.min(*ConsumerProtocolSubscription::VERSIONS.end());
    let subscription = ConsumerProtocolSubscription::decode(&mut Decoder::new(metadata.slice(2..)), version);
    subscription.ok().map(|subscription| subscription.topics)
}

/// The groups of one partition.
#[derive(Clone, Debug, Default)]
pub(super) struct Groups {
    pub(super) by_id: SortedMap<Str, Group>,
    /// Commits of open transactions, with their producer ids.
    pending: Vec<(i64, Str, TopicPartition, Commit)>,
    /// The offset of the latest record.
    offset: Offset,
}

fn records(batch: &Batch) -> impl Iterator<Item = (Offset, GroupRecord)> {
    batch.records.iter().filter(|_| !batch.is_marker()).filter_map(|record| {
        Some((record.offset, GroupRecord::decode(record.key.as_ref()?, record.value.as_ref()).ok()??))
    })
}

impl Groups {
    pub(super) fn replay<'a>(now: Timestamp, batches: impl Iterator<Item = &'a Batch>) -> Self {
        let mut groups = Self::default();
        for batch in batches {
            groups.end_transaction(batch);
            records(batch).for_each(|(offset, record)| groups.apply(now, batch, offset, record));
        }
        groups
    }

    /// The coordinator appends a batch.
    pub(super) fn append(&mut self, cx: &mut Context<'_>, sessions: &mut Sessions, batch: &Batch) {
        self.end_transaction(batch);
        for (offset, record) in records(batch) {
            match &record {
                GroupRecord::OffsetCommit(key, None) => offsets::removed(cx, self, key),
                GroupRecord::OffsetCommit(key, Some(value)) => offsets::committed(cx, key, value),
                GroupRecord::GroupMetadata(key, _) => sessions.recorded(&key.group),
                _ => {}
            }
            self.apply(cx.now.monotonic, batch, offset, record);
        }
        self.by_id.iter().for_each(|(id, group)| limits::group_size(cx, id, group));
    }

    /// Whether an open transaction has committed an offset for the partition.
    pub(super) fn is_pending(&self, group: &Str, partition: &TopicPartition) -> bool {
        self.pending.iter().any(|(_, id, name, _)| id == group && name == partition)
    }

    fn group(&mut self, id: Str) -> &mut Group {
        let group = self.by_id.entry(id).or_default();
        group.changed = self.offset;
        group
    }

    fn end_transaction(&mut self, batch: &Batch) {
        if !batch.is_marker() {
            return;
        }
        let ended: Vec<_> = self.pending.extract_if(.., |it| it.0 == batch.producer_id).collect();
        for (_, group, partition, commit) in ended.into_iter().filter(|_| !batch.aborts()) {
            let current = self.group(group).offsets.entry(partition).or_insert(commit);
            if current.offset < commit.offset {
                *current = commit;
            }
        }
    }

    fn apply(&mut self, now: Timestamp, batch: &Batch, offset: Offset, record: GroupRecord) {
        self.offset = offset;
        let base = Member { record: Some(offset), ..Member::default() };
        match record {
            GroupRecord::OffsetCommit(key, value) => {
                let name = TopicPartition { topic: key.topic, partition: key.partition };
                let Some(value) = value else {
                    self.pending.retain(|(_, group, other, _)| *group != key.group || *other != name);
                    self.group(key.group).offsets.remove(&name);
                    return;
                };
                let expires_ms = Some(value.expire_timestamp).filter(|ms| *ms >= 0);
                let commit = Commit { offset, written_ms: batch.max_timestamp, expires_ms };
                let group = self.group(key.group.clone());
                match batch.is_transactional() {
                    true => self.pending.push((batch.producer_id, key.group, name, commit)),
                    false => drop(group.offsets.insert(name, commit)),
                }
            }
            GroupRecord::GroupMetadata(key, value) => {
                let group = self.group(key.group);
                if value.is_some() {
                    group.members.clear();
                }
                group.classic = value.map(|value| (value, batch.max_timestamp));
            }
            GroupRecord::ConsumerGroupMetadata(key, Some(_)) => self.group(key.group_id).classic = None,
            GroupRecord::ConsumerGroupMemberMetadata(key, value) => {
                let member = value.map(|value| Member {
                    protocol: value
                        .classic_member_metadata
                        .map_or(Protocol::Consumer, |classic| Protocol::Classic(classic.session_timeout_ms)),
                    rebalance_timeout_ms: value.rebalance_timeout_ms.into(),
                    topics: value.subscribed_topic_names,
                    regex: value.subscribed_topic_regex,
                    ..base
                });
                self.group(key.group_id).set_member(key.member_id, member, now);
            }
            GroupRecord::ShareGroupMemberMetadata(key, value) => {
                let member = value.map(|_| Member { protocol: Protocol::Share, ..base });
                self.group(key.group_id).set_member(key.member_id, member, now);
            }
            GroupRecord::StreamsGroupMemberMetadata(key, value) => {
                let timeout_ms = value.map(|value| i64::from(value.rebalance_timeout_ms));
                let protocol = Protocol::Streams;
                let member = timeout_ms.map(|ms| Member { protocol, rebalance_timeout_ms: ms, ..base });
                self.group(key.group_id).set_member(key.member_id, member, now);
            }
            GroupRecord::ConsumerGroupCurrentMemberAssignment(key, value) => {
                self.group(key.group_id).set_state(key.member_id, value.map(|value| value.state), now);
            }
            GroupRecord::StreamsGroupCurrentMemberAssignment(key, value) => {
                self.group(key.group_id).set_state(key.member_id, value.map(|value| value.state), now);
            }
            GroupRecord::ConsumerGroupRegularExpression(key, value) => {
                let topics = value.map(|value| value.topics).unwrap_or_default();
                self.group(key.group_id).regexes.insert(key.regular_expression, topics);
            }
            GroupRecord::StreamsGroupTopology(key, value) => {
                let subtopologies = value.into_iter().flat_map(|topology| topology.subtopologies);
                self.group(key.group_id).source_topics =
                    subtopologies.flat_map(|it| it.source_topics).collect();
            }
            _ => {}
        }
    }
}
