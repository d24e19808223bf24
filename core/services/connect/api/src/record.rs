//! Records between a connector and the converters.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_schema::{Schema, Value};
use klamm_wire::Str;

/// A key, a value or the value of a header.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Data {
    /// `None` for data without a schema.
    pub schema: Option<Schema>,
    /// The value.
    pub value: Value,
}

impl Data {
    /// A value with its schema.
    pub fn new(schema: Schema, value: Value) -> Self {
        Self { schema: Some(schema), value }
    }

    /// A value without a schema.
    pub fn schemaless(value: Value) -> Self {
        Self { schema: None, value }
    }
}

/// A header of a record.
#[derive(Clone, Debug, PartialEq)]
pub struct Header {
    /// The name, which need not be unique.
    pub name: Str,
    /// The value.
    pub data: Data,
}

/// The part of a record that transforms may change.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Record {
    /// The topic.
    pub topic: Str,
    /// The partition. `None` in a source record leaves the choice to the producer.
    pub partition: Option<i32>,
    /// Milliseconds since the epoch.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Data,
    /// The value.
    pub value: Data,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

impl Record {
    /// A record without partition, timestamp and headers.
    pub fn new(topic: Str, key: Data, value: Data) -> Self {
        Self { topic, partition: None, timestamp: None, key, value, headers: Vec::new() }
    }
}

/// A source partition or a source offset: a flat JSON object. Java compares stored partitions as bytes, so order matters.
pub type Position = Vec<(Str, serde_json::Value)>;

/// A record of a source task.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SourceRecord {
    /// The record.
    pub record: Record,
    /// The source partition. Sharing one `Arc` between its records makes comparisons cheap.
    pub partition: Arc<Position>,
    /// The source offset from which the task continues after this record. An empty one is not stored.
    pub offset: Position,
    /// Whether only the offset is committed, and no record is written.
    pub is_offset_only: bool,
}

impl SourceRecord {
    /// A record with its position in the source.
    pub fn new(record: Record, partition: Arc<Position>, offset: Position) -> Self {
        Self { record, partition, offset, is_offset_only: false }
    }

    /// Progress in the source that has produced no record. The task is told of it as of a record that was filtered.
    pub fn offset_only(partition: Arc<Position>, offset: Position) -> Self {
        let record = Record::new(Str::default(), Data::default(), Data::default());
        Self { record, partition, offset, is_offset_only: true }
    }
}

/// A record for a sink task.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SinkRecord {
    /// The record after the transforms.
    pub record: Record,
    /// The topic from which it was consumed.
    pub topic: Str,
    /// The partition from which it was consumed.
    pub partition: i32,
    /// Its offset there.
    pub offset: i64,
    /// The id of that topic, if the cluster has ids. A topic that is created again has another.
    #[doc(hidden)]
    pub topic_id: Option<klamm_wire::Uuid>,
}

impl SinkRecord {
    /// A record with its position in Kafka.
    pub fn new(record: Record, topic: Str, partition: i32, offset: i64) -> Self {
        Self { record, topic, partition, offset, topic_id: None }
    }
}

/// The stored offsets of a source connector. Lookups ignore the order of a partition's fields.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SourceOffsets(BTreeMap<String, (Position, Position)>);

impl SourceOffsets {
    /// The offset of a partition.
    pub fn get(&self, partition: &Position) -> Option<&Position> {
        self.0.get(&sorted(partition)).map(|(_, offset)| offset)
    }

    /// The partition with its fields in the order in which it is stored.
    pub fn stored_partition(&self, partition: &Position) -> Option<&Position> {
        self.0.get(&sorted(partition)).map(|(stored, _)| stored)
    }

    /// Sets or removes the offset of a partition.
    pub fn set(&mut self, partition: Position, offset: Option<Position>) {
        match offset {
            Some(offset) => self.0.insert(sorted(&partition), (partition, offset)),
            None => self.0.remove(&sorted(&partition)),
        };
    }

    /// All partitions with their offsets.
    pub fn iter(&self) -> impl Iterator<Item = &(Position, Position)> {
        self.0.values()
    }
}

fn sorted(partition: &Position) -> String {
    let fields: BTreeMap<&Str, &serde_json::Value> =
        partition.iter().map(|(name, value)| (name, value)).collect();
    serde_json::to_string(&fields).expect("a map with string keys is valid JSON")
}
