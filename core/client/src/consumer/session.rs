//! The client's side of a fetch session (KIP-227): a request names only the partitions that have changed.
//!
//! The entries are what the broker is asked for, also if it grants no session: every request is a full one then.
//!
//! Kafka: `FetchSessionHandler`.

use alloc::vec::Vec;

use klamm_wire::messages::FetchRequest;
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use klamm_wire::{Str, Uuid};

use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Timestamp;
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

/// The last version that names topics; later ones carry their ids.
const LAST_VERSION_WITH_NAMES: i16 = 12;
/// The epoch of a full fetch that asks for a session, and of one that does not.
const INITIAL_EPOCH: i32 = 0;
const FINAL_EPOCH: i32 = -1;

/// What is asked for one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Wanted {
    pub(super) topic_id: Uuid,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) offset: Offset,
    pub(super) last_fetched_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) wanted: Wanted,
    /// Of the position that `wanted` belongs to.
    pub(super) serial: u64,
    /// The high watermark and the last stable offset that the broker has sent last, and does not repeat.
    pub(super) marks: Option<(Offset, Offset)>,
}

/// How a request is written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Format {
    pub(super) version: i16,
    pub(super) uses_session: bool,
    pub(super) names_epochs: bool,
    pub(super) partition_max_bytes: i32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FetchSession {
    id: i32,
    /// Of the next request, or of the one in flight.
    epoch: i32,
    /// Unchanged while a request is in flight.
    pub(super) entries: SortedMap<TopicPartition, Entry>,
    names: SortedMap<Uuid, Str>,
    altered: SortedSet<TopicPartition>,
    forgotten: Vec<(TopicPartition, Uuid)>,
    /// Partitions that only the leader may answer for, so that requests name no rack.
    pub(super) leader_only: SortedSet<TopicPartition>,
    pub(super) in_flight: bool,
    /// No fetch that does not wait at the broker is sent before.
    pub(super) brief_at: Timestamp,
}

impl FetchSession {
    pub(super) fn is_incremental(&self) -> bool {
        self.epoch > INITIAL_EPOCH
    }

    /// Sets what the next request asks for. At most once for each partition and request, as is [`FetchSession::remove`].
    pub(super) fn set(&mut self, name: &TopicPartition, serial: u64, wanted: Wanted) -> &Entry {
        let old = self.entries.get(name).copied();
        let same_topic = old.filter(|old| old.wanted.topic_id == wanted.topic_id);
        if same_topic.is_none() {
            self.names.insert(wanted.topic_id, name.topic.clone());
            if old.is_some() {
                self.restart();
            }
        }
        if old.is_none_or(|old| old.wanted != wanted) {
            self.altered.insert(name.clone());
        }
        let entry = self.entries.entry(name.clone()).or_default();
        *entry = Entry { wanted, serial, marks: same_topic.and_then(|old| old.marks) };
        entry
    }

    /// Keeps a change from the broker. Only an injected bug does.
    pub(super) fn omit(&mut self, name: &TopicPartition) {
        self.altered.remove(name);
    }

    pub(super) fn remove(&mut self, name: &TopicPartition) {
        if let Some(entry) = self.entries.remove(name) {
            self.leader_only.remove(name);
            self.forgotten.push((name.clone(), entry.wanted.topic_id));
        }
    }

    /// The topic that a response means.
    pub(super) fn topic_name(&self, name: &Str, topic_id: Uuid) -> Option<Str> {
        if name.is_empty() { self.names.get(&topic_id).cloned() } else { Some(name.clone()) }
    }

    /// The next request, as far as the session decides it.
    pub(super) fn request(&mut self, format: Format) -> FetchRequest {
        assert!(!self.in_flight, "one fetch at a time");
        self.in_flight = true;
        let (altered, mut forgotten) =
            (core::mem::take(&mut self.altered), core::mem::take(&mut self.forgotten));
        let listed: Vec<(&TopicPartition, &Entry)> = if self.is_incremental() {
            altered.iter().map(|name| (name, &self.entries[name])).collect()
        } else {
            forgotten.clear();
            self.entries.iter().collect()
        };
        let key = |name: &TopicPartition, id| match format.version <= LAST_VERSION_WITH_NAMES {
            true => (name.topic.clone(), Uuid::ZERO),
            false => (Str::default(), id),
        };
        let topics = listed.chunk_by(|a, b| a.0.topic == b.0.topic).map(|group| {
            let (topic, topic_id) = key(group[0].0, group[0].1.wanted.topic_id);
            let partitions = group.iter().map(|(name, Entry { wanted, .. })| FetchPartition {
                partition: name.partition,
                current_leader_epoch: wanted.leader_epoch,
                fetch_offset: wanted.offset,
                last_fetched_epoch: if format.names_epochs { wanted.last_fetched_epoch } else { -1 },
                partition_max_bytes: format.partition_max_bytes,
                ..Default::default()
            });
            FetchTopic { topic, topic_id, partitions: partitions.collect() }
        });
        let forgotten = forgotten.chunk_by(|a, b| a.0.topic == b.0.topic && a.1 == b.1).map(|group| {
            let (topic, topic_id) = key(&group[0].0, group[0].1);
            ForgottenTopic {
                topic,
                topic_id,
                partitions: group.iter().map(|(name, _)| name.partition).collect(),
            }
        });
        FetchRequest {
            session_id: if format.uses_session { self.id } else { 0 },
            session_epoch: if format.uses_session { self.epoch } else { FINAL_EPOCH },
            topics: topics.collect(),
            forgotten_topics_data: forgotten.collect(),
            ..Default::default()
        }
    }

    /// The request that frees the session's slot at the broker, if there is a session.
    pub(super) fn closing_request(&self) -> Option<FetchRequest> {
        (self.id != 0).then(|| FetchRequest {
            session_id: self.id,
            session_epoch: FINAL_EPOCH,
            ..Default::default()
        })
    }

    /// The broker has served the request, within this session; 0 for none.
    pub(super) fn on_served(&mut self, session_id: i32) {
        self.id = session_id;
        self.epoch = if session_id == 0 { INITIAL_EPOCH } else { self.epoch.checked_add(1).unwrap_or(1) };
    }

    /// Makes the next request a full one, which replaces the broker's session.
    pub(super) fn restart(&mut self) {
        self.epoch = INITIAL_EPOCH;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::for_all::for_all;

    /// Goal: after every request that arrives, the broker's session holds exactly what the consumer wants, and an incremental
    /// request repeats nothing. Method: a model broker; partitions change, topics are recreated, requests are lost.
    #[test]
    fn the_brokers_session_follows_the_consumer() {
        let changes = prop::collection::btree_map((0..2u8, 0..3i32), prop::option::of(0..3i64), 0..5);
        for_all(prop::collection::vec((changes, 0..10u8), 1..20), |rounds| {
            let format =
                Format { version: 17, uses_session: true, names_epochs: true, partition_max_bytes: 1 };
            let (mut session, mut incarnation) = (FetchSession::default(), 0);
            let (mut wanted, mut broker) = (SortedMap::new(), SortedMap::new());
            for (mut changes, luck) in rounds {
                if luck == 0 {
                    // New metadata makes the consumer plan all partitions again.
                    incarnation += 2;
                    for (key, offset) in &wanted {
                        changes.entry(*key).or_insert(Some(*offset));
                    }
                }
                let id = |topic: u8| Uuid([1 + topic + incarnation; 16]);
                for ((topic, partition), offset) in changes {
                    let name = TopicPartition { topic: ["a", "b"][usize::from(topic)].into(), partition };
                    if let Some(offset) = offset {
                        session.set(&name, 0, Wanted { topic_id: id(topic), offset, ..Wanted::default() });
                        wanted.insert((topic, partition), offset);
                    } else {
                        session.remove(&name);
                        wanted.remove(&(topic, partition));
                    }
                }
                let request = session.request(format);
                session.in_flight = false;
                if luck == 1 {
                    session.restart();
                    continue;
                }
                if request.session_epoch == INITIAL_EPOCH {
                    broker.clear();
                }
                for topic in &request.topics {
                    for it in &topic.partitions {
                        let old = broker.insert((topic.topic_id, it.partition), it.fetch_offset);
                        assert_ne!(old, Some(it.fetch_offset));
                    }
                }
                for topic in &request.forgotten_topics_data {
                    assert!(
                        topic.partitions.iter().all(|it| broker.remove(&(topic.topic_id, *it)).is_some())
                    );
                }
                session.on_served(if luck == 2 { 0 } else { 7 });
                let expected =
                    wanted.iter().map(|((topic, partition), offset)| ((id(*topic), *partition), *offset));
                assert_eq!(broker, expected.collect());
            }
        });
    }
}
