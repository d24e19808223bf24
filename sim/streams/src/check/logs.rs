//! The committed records of an application's topics, from the brokers' disks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use klamm_client::producer::Header;
use klamm_common::types::TopicPartition;
use klamm_service::{Bytes, DEFAULT_CLUSTER, Str};
use klamm_sim_host::{LoggedRecord, Stage, committed_records, partition_log};
use klamm_wire::group_records::GroupRecord;

/// A record without its position.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) timestamp: i64,
    pub(crate) headers: Vec<Header>,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} = {} at {}",
            Quoted(self.key.as_deref()),
            Quoted(self.value.as_deref()),
            self.timestamp
        )?;
        self.headers
            .iter()
            .try_for_each(|(name, value)| write!(f, " with {name:?}: {}", Quoted(value.as_deref())))
    }
}

/// A key or a value in a message.
pub(crate) struct Quoted<'a>(pub(crate) Option<&'a [u8]>);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN_MAX: usize = 120;
        match self.0 {
            Some(bytes) if bytes.len() > SHOWN_MAX => {
                write!(f, "\"{}\"...", bytes[..SHOWN_MAX].escape_ascii())
            }
            Some(bytes) => write!(f, "\"{}\"", bytes.escape_ascii()),
            None => f.write_str("null"),
        }
    }
}

/// The records of a partition, by offset.
pub(crate) type Log = BTreeMap<i64, Entry>;

/// What has been read so far. It keeps the records that the application has purged since.
#[derive(Debug, Default)]
pub(crate) struct Logs {
    topics: BTreeMap<Str, BTreeMap<i32, Log>>,
    /// Partitions that must be read before a broker executes a request to purge them.
    purging: BTreeSet<TopicPartition>,
}

impl Logs {
    /// Reads the current content of a topic.
    ///
    /// # Errors
    /// Why the content is not final yet.
    pub(crate) fn read_topic(&mut self, stage: &Stage, topic: &Str) -> Result<(), String> {
        for partition in 0..partition_count(stage, topic).max(1) {
            match self.read(stage, &TopicPartition { topic: topic.clone(), partition }) {
                None => return Err(format!("{topic}-{partition} is not available")),
                Some(true) => return Err(format!("{topic}-{partition} has an open transaction")),
                Some(false) => {}
            }
        }
        Ok(())
    }

    pub(crate) fn expect_purge(&mut self, partition: TopicPartition) {
        self.purging.insert(partition);
    }

    /// Saves the records that are about to be purged. A partition that cannot be read cannot be purged either.
    pub(crate) fn save_purged(&mut self, stage: &Stage) {
        let mut purging = std::mem::take(&mut self.purging);
        purging.retain(|partition| self.read(stage, partition).is_none());
        self.purging = purging;
    }

    /// The partitions of a topic, in order.
    pub(crate) fn topic(&self, topic: &str) -> impl Iterator<Item = (i32, &Log)> {
        self.topics.get(topic).into_iter().flatten().map(|(partition, log)| (*partition, log))
    }

    /// The records of all partitions of a topic.
    pub(crate) fn entries(&self, topic: &str) -> impl Iterator<Item = &Entry> {
        self.topic(topic).flat_map(|(_, log)| log.values())
    }

    pub(crate) fn partition(&self, topic: &str, partition: i32) -> &Log {
        static EMPTY: Log = Log::new();
        self.topics.get(topic).and_then(|partitions| partitions.get(&partition)).unwrap_or(&EMPTY)
    }

    pub(crate) fn partition_counts(&self) -> BTreeMap<Str, i32> {
        let count =
            |partitions: &BTreeMap<i32, Log>| partitions.keys().next_back().map_or(1, |last| last + 1);
        self.topics.iter().map(|(topic, partitions)| (topic.clone(), count(partitions))).collect()
    }

    /// Returns whether the partition has an open transaction.
    fn read(&mut self, stage: &Stage, name: &TopicPartition) -> Option<bool> {
        let found = partition_log(stage, DEFAULT_CLUSTER, &name.topic, name.partition)?;
        let log = self.topics.entry(name.topic.clone()).or_default().entry(name.partition).or_default();
        for LoggedRecord { offset, key, value, timestamp, headers, .. } in found.records {
            log.insert(offset, Entry { key, value, timestamp, headers });
        }
        Some(found.has_open_transaction)
    }
}

/// How many partitions of a topic have had a leader.
pub(crate) fn partition_count(stage: &Stage, topic: &Str) -> i32 {
    let exists = |partition: &i32| {
        stage.leader_epoch(0, &TopicPartition { topic: topic.clone(), partition: *partition }).is_some()
    };
    (0..).take_while(exists).last().map_or(0, |last| last + 1)
}

/// The offsets of a group, as the coordinator's log has them.
pub fn committed_offsets(stage: &Stage, group: &str) -> BTreeMap<TopicPartition, i64> {
    let records = committed_records(stage, DEFAULT_CLUSTER, "__consumer_offsets").unwrap_or_default();
    let offset =
        |record: &LoggedRecord| match GroupRecord::decode(record.key.as_ref()?, record.value.as_ref()) {
            Ok(Some(GroupRecord::OffsetCommit(key, Some(value)))) if *key.group == *group => {
                Some((TopicPartition { topic: key.topic, partition: key.partition }, value.offset))
            }
            _ => None,
        };
    records.iter().filter_map(offset).collect()
}
