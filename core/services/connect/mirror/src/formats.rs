//! The records of Kafka's MirrorMaker: checkpoints, heartbeats and offset syncs.

use std::sync::Arc;

use bytes::{BufMut as _, Bytes, BytesMut};
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::{Data, Kind, Position, Record, Schema, SourceRecord, Value};
use klamm_wire::{Decoder, Str};

const VERSION: i16 = 0;

/// The position of a consumer group in both clusters: a record of the topic `SOURCE.checkpoints.internal`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Checkpoint {
    /// The group.
    pub group: Str,
    /// The partition, by its name in the target cluster.
    pub partition: TopicPartition,
    /// The committed offset in the source cluster.
    pub upstream: Offset,
    /// The offset from which the group continues in the target cluster.
    pub downstream: Offset,
    /// The metadata of the committed offset.
    pub metadata: Str,
}

impl Checkpoint {
    /// Reads a record. `None` if it is not a checkpoint.
    pub fn decode(key: Bytes, value: Bytes) -> Option<Self> {
        let (mut key, mut value) = (Decoder::new(key), Decoder::new(value));
        value.i16().ok().filter(|version| *version == VERSION)?;
        Some(Self {
            group: read_text(&mut key)?,
            partition: read_partition(&mut key)?,
            upstream: value.i64().ok()?,
            downstream: value.i64().ok()?,
            metadata: read_text(&mut value)?,
        })
    }

    pub(crate) fn record(&self, topic: Str, timestamp_ms: i64) -> SourceRecord {
        let (key, value) = self.encode();
        // The order in which Java's hash map has these keys.
        let partition = vec![
            ("partition".into(), self.partition.partition.into()),
            ("topic".into(), (*self.partition.topic).into()),
            ("group".into(), (*self.group).into()),
        ];
        internal_record(topic, (key, value), timestamp_ms, partition)
    }

    fn encode(&self) -> (Bytes, Bytes) {
        let (mut key, mut value) = (BytesMut::new(), BytesMut::new());
        write_text(&mut key, &self.group);
        write_partition(&mut key, &self.partition);
        value.put_i16(VERSION);
        value.put_i64(self.upstream);
        value.put_i64(self.downstream);
        write_text(&mut value, &self.metadata);
        (key.freeze(), value.freeze())
    }
}

/// The key and the value of a heartbeat.
pub(crate) fn heartbeat(source: &str, target: &str, timestamp_ms: i64) -> (Bytes, Bytes) {
    let (mut key, mut value) = (BytesMut::new(), BytesMut::new());
    write_text(&mut key, source);
    write_text(&mut key, target);
    value.put_i16(VERSION);
    value.put_i64(timestamp_ms);
    (key.freeze(), value.freeze())
}

/// The key and the value of an offset sync: the record at `upstream` is at `downstream` in the target cluster.
pub(crate) fn offset_sync(
    partition: &TopicPartition,
    upstream: Offset,
    downstream: Offset,
) -> (Bytes, Bytes) {
    let (mut key, mut value) = (BytesMut::new(), BytesMut::new());
    write_partition(&mut key, partition);
    value.put_i64(upstream);
    value.put_i64(downstream);
    (key.freeze(), value.freeze())
}

/// A record for partition 0 of an internal topic. Its source offset is always 0.
pub(crate) fn internal_record(
    topic: Str,
    (key, value): (Bytes, Bytes),
    timestamp_ms: i64,
    partition: Position,
) -> SourceRecord {
    let data = |bytes| Data::new(Schema::new(Kind::Bytes), Value::Bytes(bytes));
    let mut record = Record::new(topic, data(key), data(value));
    (record.partition, record.timestamp) = (Some(0), Some(timestamp_ms));
    SourceRecord::new(record, Arc::new(partition), vec![("offset".into(), 0.into())])
}

pub(crate) fn write_partition(to: &mut BytesMut, partition: &TopicPartition) {
    write_text(to, &partition.topic);
    to.put_i32(partition.partition);
}

pub(crate) fn read_partition(from: &mut Decoder) -> Option<TopicPartition> {
    Some(TopicPartition { topic: read_text(from)?, partition: from.i32().ok()? })
}

/// Cuts the text to the 32,767 bytes that the format can hold.
fn write_text(to: &mut BytesMut, text: &str) {
    let text = &text[..text.floor_char_boundary(i16::MAX as usize)];
    to.put_i16(text.len() as i16);
    to.put_slice(text.as_bytes());
}

fn read_text(from: &mut Decoder) -> Option<Str> {
    let length = from.i16().ok()?.try_into().ok()?;
    from.text(length).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source: the schemas of Kafka's `Checkpoint`, `Heartbeat` and `OffsetSync`.
    #[test]
    fn records_have_kafkas_layout() {
        let bytes = |key: &'static [u8], value: &'static [u8]| (Bytes::from(key), Bytes::from(value));
        let partition = TopicPartition { topic: "t".into(), partition: 3 };
        let sync = bytes(b"\0\x01t\0\0\0\x03", b"\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x04");
        assert_eq!(offset_sync(&partition, 5, 4), sync);
        assert_eq!(heartbeat("A", "B", 9), bytes(b"\0\x01A\0\x01B", b"\0\0\0\0\0\0\0\0\0\x09"));

        let checkpoint =
            Checkpoint { group: "g".into(), partition, upstream: 5, downstream: 4, metadata: "m".into() };
        let (key, value) =
            bytes(b"\0\x01g\0\x01t\0\0\0\x03", b"\0\0\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x04\0\x01m");
        assert_eq!(checkpoint.encode(), (key.clone(), value.clone()));
        assert_eq!(Checkpoint::decode(key.clone(), value.clone()), Some(checkpoint));
        assert!(
            (0..value.len()).all(|length| Checkpoint::decode(key.clone(), value.slice(..length)).is_none())
        );
    }
}
