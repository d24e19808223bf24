//! Output records that cannot be written: too large, or refused by their topic (decision 0046).

use std::collections::BTreeMap;

use klamm_client::producer::{BorrowedRecord, Header, RecordId, Rejections, SendError};
use klamm_service::Str;

/// The size of [`Rejected::known`]. When it is full, it is emptied.
const KNOWN_MAX: usize = 100_000;

/// What a thread does with them. It outlives the thread's sessions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rejected {
    /// `FailBatch` stops the thread, `FailRecord` skips the record, and `HoldRecord` waits.
    pub(crate) policy: Rejections,
    /// The topic and the reason of each skipped record, until the owner takes them.
    pub(crate) skipped: Vec<(Str, String)>,
    /// The records that have aborted a transaction, by timestamp, [`sizes`] and topic. The next attempt leaves them out. Their
    /// bytes would not identify them, because a function such as UUID gives another result each time.
    known: BTreeMap<(i64, u64, Str), SendError>,
}

impl Rejected {
    pub(crate) fn skip(&mut self, topic: &Str, timestamp_ms: i64, error: SendError) {
        let reason = format!(
            "a record with the timestamp {timestamp_ms} was not written to the topic {topic}: {error}"
        );
        self.skipped.push((topic.clone(), reason));
    }

    pub(crate) fn remember(&mut self, topic: &Str, timestamp_ms: i64, id: RecordId, error: SendError) {
        if self.known.len() >= KNOWN_MAX {
            self.known.clear();
        }
        self.known.insert((timestamp_ms, id.0, topic.clone()), error);
    }

    pub(crate) fn known_error(&self, topic: &Str, record: &BorrowedRecord<'_>) -> Option<SendError> {
        if self.known.is_empty() || self.policy != Rejections::FailRecord {
            return None;
        }
        self.known.get(&(record.timestamp_ms?, sizes(record).0, topic.clone())).copied()
    }
}

/// The id under which a record is sent.
pub(crate) fn sizes(record: &BorrowedRecord<'_>) -> RecordId {
    let size = |part: Option<&[u8]>| part.map_or(0, |bytes| bytes.len() as u64 + 1);
    RecordId(size(record.key) << 32 | size(record.value))
}

/// A record that exceeds `max.request.size`, or that waits behind one.
#[derive(Clone, Debug)]
pub(crate) struct Waiting {
    pub(crate) topic: Str,
    partition: Option<i32>,
    timestamp_ms: Option<i64>,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<Header>,
}

impl Waiting {
    pub(crate) fn new(topic: &Str, record: &BorrowedRecord<'_>) -> Self {
        Self {
            topic: topic.clone(),
            partition: record.partition,
            timestamp_ms: record.timestamp_ms,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: record.headers.to_vec(),
        }
    }

    pub(crate) fn borrowed(&self) -> BorrowedRecord<'_> {
        let mut record = BorrowedRecord::new(self.key.as_deref(), self.value.as_deref());
        (record.partition, record.timestamp_ms, record.headers) =
            (self.partition, self.timestamp_ms, &self.headers);
        record
    }
}
