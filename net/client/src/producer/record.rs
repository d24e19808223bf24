//! A record to send.

use std::borrow::Cow;

use bytes::Bytes;
use klamm_client::producer::{BorrowedRecord, Header, ProducerRecord};
use klamm_wire::Str;

/// A record to send: `Record::to("orders").key("17").value(&json)`.
///
/// It borrows its topic, key and value. The producer copies them once, into the batch.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Record<'a> {
    pub(super) topic: &'a str,
    /// Without headers.
    fields: BorrowedRecord<'a>,
    headers: Cow<'a, [Header]>,
}

impl<'a> Record<'a> {
    /// A record for this topic, with a null key and a null value.
    #[inline]
    pub fn to(topic: &'a str) -> Self {
        Self { topic, fields: BorrowedRecord::default(), headers: Cow::Borrowed(&[]) }
    }

    /// Sets the key. It selects the partition as in Kafka's Java client (murmur2).
    pub fn key(mut self, key: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        self.fields.key = Some(key.as_ref());
        self
    }

    /// Sets the value. A record without one is a tombstone.
    pub fn value(mut self, value: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        self.fields.value = Some(value.as_ref());
        self
    }

    /// Appends a header.
    pub fn header(mut self, name: impl Into<Str>, value: impl Into<Bytes>) -> Self {
        self.headers.to_mut().push((name.into(), Some(value.into())));
        self
    }

    /// Replaces all headers, for example with those of a consumed record.
    pub fn headers(mut self, headers: &'a [Header]) -> Self {
        self.headers = Cow::Borrowed(headers);
        self
    }

    /// Selects the partition, whatever the key is.
    pub fn partition(mut self, partition: i32) -> Self {
        self.fields.partition = Some(partition);
        self
    }

    /// Sets the timestamp, in milliseconds since the epoch. The default is the time of sending.
    pub fn timestamp_ms(mut self, timestamp_ms: i64) -> Self {
        self.fields.timestamp_ms = Some(timestamp_ms);
        self
    }

    pub(super) fn borrowed(&self) -> BorrowedRecord<'_> {
        let mut record = self.fields;
        record.headers = &self.headers;
        record
    }
}

impl<'a> From<&'a ProducerRecord> for Record<'a> {
    fn from(record: &'a ProducerRecord) -> Self {
        let mut fields = BorrowedRecord::from(record);
        let headers = Cow::Borrowed(std::mem::take(&mut fields.headers));
        Self { topic: &record.topic, fields, headers }
    }
}
