//! The buffer for the records that a task writes.

use std::ops::Range;

use klamm_client::partitioner::partition_for_key;
use klamm_client::producer::Header;
use klamm_wire::Str;

/// How the partition of an output record is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Partitioning {
    /// As the producer does: by the key, or any partition without one.
    Default,
    /// By this many bytes at the start of the key.
    KeyPrefix(usize),
    /// This partition. Changelog records always have one.
    Fixed(i32),
}

/// A record in an [`Output`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputRecord<'a> {
    /// The full name of the topic.
    pub topic: &'a Str,
    /// How to choose the partition.
    pub partitioning: Partitioning,
    /// Milliseconds since the epoch.
    pub timestamp: i64,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// The headers.
    pub headers: &'a [Header],
}

impl OutputRecord<'_> {
    /// The partition among `count`, or `None` if any will do.
    pub fn partition(&self, count: i32) -> Option<i32> {
        match self.partitioning {
            Partitioning::Default => Some(partition_for_key(self.key?, count)),
            Partitioning::KeyPrefix(len) => Some(partition_for_key(&self.key?[..len], count)),
            Partitioning::Fixed(partition) => Some(partition),
        }
    }
}

/// Output, repartition, changelog and dead-letter records, in the order in which they must be sent. Once it has grown, it
/// allocates nothing per record.
#[derive(Clone, Debug, Default)]
pub struct Output {
    topics: Vec<Str>,
    entries: Vec<Entry>,
    bytes: Vec<u8>,
    headers: Vec<Header>,
}

#[derive(Clone, Debug)]
struct Entry {
    topic: usize,
    partitioning: Partitioning,
    timestamp: i64,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    headers: Range<usize>,
}

/// How many of the last topics are searched before a topic is stored again.
const RECENT_TOPICS: usize = 8;

impl Output {
    /// Appends a copy of a record.
    pub fn push(&mut self, record: OutputRecord<'_>) {
        let topic = self.topic_index(record.topic);
        let key = record.key.map(|key| self.append(key));
        let value = record.value.map(|value| self.append(value));
        let headers = self.headers.len()..self.headers.len() + record.headers.len();
        self.headers.extend_from_slice(record.headers);
        let OutputRecord { partitioning, timestamp, .. } = record;
        self.entries.push(Entry { topic, partitioning, timestamp, key, value, headers });
    }

    /// The record at an index below [`Output::len`].
    pub fn get(&self, index: usize) -> OutputRecord<'_> {
        let entry = &self.entries[index];
        OutputRecord {
            topic: &self.topics[entry.topic],
            partitioning: entry.partitioning,
            timestamp: entry.timestamp,
            key: entry.key.clone().map(|range| &self.bytes[range]),
            value: entry.value.clone().map(|range| &self.bytes[range]),
            headers: &self.headers[entry.headers.clone()],
        }
    }

    /// The records, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = OutputRecord<'_>> {
        (0..self.len()).map(|index| self.get(index))
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether there is no record.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The size of all keys and values.
    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Removes all records, and keeps the memory.
    pub fn clear(&mut self) {
        self.topics.clear();
        self.entries.clear();
        self.bytes.clear();
        self.headers.clear();
    }

    fn append(&mut self, bytes: &[u8]) -> Range<usize> {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        start..self.bytes.len()
    }

    /// Avoids an atomic update per record of a reference count that all threads share.
    fn topic_index(&mut self, topic: &Str) -> usize {
        let mut recent = self.topics.iter().enumerate().rev().take(RECENT_TOPICS);
        if let Some((index, _)) = recent.find(|(_, known)| Str::ptr_eq(known, topic)) {
            return index;
        }
        self.topics.push(topic.clone());
        self.topics.len() - 1
    }
}
