//! Records of coordinators as JSON, as the formatters of Kafka's console consumer write them.

use bytes::Bytes;
use klamm_wire::Uuid;
use klamm_wire::group_records::{GroupMetadataValue, GroupRecord, OffsetCommitValue};
use klamm_wire::share_records::ShareRecord;
use klamm_wire::transaction_records::{TransactionLogValue, TransactionRecord};
use serde_json::{Map, Value, json};

/// Which records are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `OffsetsMessageFormatter`: what groups have committed.
    Offsets,
    /// `GroupMetadataMessageFormatter`: groups of the classic protocol.
    Groups,
    /// `TransactionLogMessageFormatter`.
    Transactions,
    /// `ShareGroupMessageFormatter`.
    Shares,
}

impl Kind {
    /// By the name of Kafka's class, without its package.
    pub(super) fn of_class(name: &str) -> Option<Self> {
        Some(match name {
            "OffsetsMessageFormatter" => Self::Offsets,
            "GroupMetadataMessageFormatter" => Self::Groups,
            "TransactionLogMessageFormatter" => Self::Transactions,
            "ShareGroupMessageFormatter" => Self::Shares,
            _ => return None,
        })
    }

    /// The record, or `None` if it is of another kind.
    ///
    /// # Errors
    /// It is no record of this coordinator.
    pub(super) fn json(self, key: &Bytes, value: Option<&Bytes>) -> Result<Option<Value>, String> {
        let found = match self {
            Self::Offsets | Self::Groups => {
                let record = GroupRecord::decode(key, value).map_err(|error| error.to_string())?;
                record.and_then(|record| group(self, &record, version(value)))
            }
            Self::Transactions => {
                let record = TransactionRecord::decode(key, value).map_err(|error| error.to_string())?;
                record.map(|TransactionRecord::TransactionLog(key, value)| {
                    let data = value.map(|value| transaction(&value));
                    (json!({"transactionalId": &*key.transactional_id}), data)
                })
            }
            Self::Shares => {
                let record = ShareRecord::decode(key, value).map_err(|error| error.to_string())?;
                record.map(|record| share(&record))
            }
        };
        Ok(found.map(|(key_data, data)| {
            let value = data.map(|data| json!({"version": version(value), "data": data}));
            json!({"key": {"type": version(Some(key)), "data": key_data}, "value": value})
        }))
    }
}

/// The number in front of a key or a value: the record's type, or the value's version.
fn version(bytes: Option<&Bytes>) -> i16 {
    bytes.and_then(|bytes| bytes.first_chunk()).map_or(0, |first| i16::from_be_bytes(*first))
}

fn group(kind: Kind, record: &GroupRecord, version: i16) -> Option<(Value, Option<Value>)> {
    let offset_key =
        |group: &str, topic: &str, partition| json!({"group": group, "topic": topic, "partition": partition});
    Some(match (kind, record) {
        (Kind::Offsets, GroupRecord::OffsetCommit(key, value)) => (
            offset_key(&key.group, &key.topic, key.partition),
            value.as_ref().map(|value| offset(value, version)),
        ),
        (Kind::Offsets, GroupRecord::LegacyOffsetCommit(key, value)) => (
            offset_key(&key.group, &key.topic, key.partition),
            value.as_ref().map(|value| {
                let (metadata, time) = (&*value.metadata, value.commit_timestamp);
                json!({"offset": value.offset, "metadata": metadata, "commitTimestamp": time})
            }),
        ),
        (Kind::Groups, GroupRecord::GroupMetadata(key, value)) => {
            (json!({"group": &*key.group}), value.as_ref().map(|value| members(value, version)))
        }
        _ => return None,
    })
}

/// An object of the fields that there are in a version, in the order of Kafka's schema.
fn object<const N: usize>(fields: [(&str, bool, Value); N]) -> Value {
    let there = fields.into_iter().filter(|(_, is_there, _)| *is_there);
    there.map(|(name, _, value)| (name.to_owned(), value)).collect::<Map<_, _>>().into()
}

fn offset(value: &OffsetCommitValue, version: i16) -> Value {
    object([
        ("offset", true, value.offset.into()),
        ("leaderEpoch", version >= 3, value.leader_epoch.into()),
        ("metadata", true, (*value.metadata).into()),
        ("commitTimestamp", true, value.commit_timestamp.into()),
        ("expireTimestamp", version == 1, value.expire_timestamp.into()),
        ("topicId", value.topic_id != Uuid::ZERO, value.topic_id.to_base64().into()),
    ])
}

fn members(value: &GroupMetadataValue, version: i16) -> Value {
    let members = value.members.iter().map(|member| {
        object([
            ("memberId", true, (*member.member_id).into()),
            ("groupInstanceId", version >= 3, member.group_instance_id.as_deref().into()),
            ("clientId", true, (*member.client_id).into()),
            ("clientHost", true, (*member.client_host).into()),
            ("rebalanceTimeout", version >= 1, member.rebalance_timeout.into()),
            ("sessionTimeout", true, member.session_timeout.into()),
            ("subscription", true, base64(&member.subscription).into()),
            ("assignment", true, base64(&member.assignment).into()),
        ])
    });
    object([
        ("protocolType", true, (*value.protocol_type).into()),
        ("generation", true, value.generation.into()),
        ("protocol", true, value.protocol.as_deref().into()),
        ("leader", true, value.leader.as_deref().into()),
        ("currentStateTimestamp", version >= 2, value.current_state_timestamp.into()),
        ("members", true, members.collect()),
    ])
}

fn transaction(value: &TransactionLogValue) -> Value {
    let partitions = value.transaction_partitions.as_ref().map(|topics| {
        let topics = topics.iter();
        topics.map(|one| json!({"topic": &*one.topic, "partitionIds": one.partition_ids})).collect::<Value>()
    });
    object([
        ("producerId", true, value.producer_id.into()),
        ("previousProducerId", value.previous_producer_id != -1, value.previous_producer_id.into()),
        ("nextProducerId", value.next_producer_id != -1, value.next_producer_id.into()),
        ("producerEpoch", true, value.producer_epoch.into()),
        ("nextProducerEpoch", value.next_producer_epoch != -1, value.next_producer_epoch.into()),
        ("transactionTimeoutMs", true, value.transaction_timeout_ms.into()),
        ("transactionStatus", true, value.transaction_status.into()),
        ("transactionPartitions", true, partitions.into()),
        ("transactionLastUpdateTimestampMs", true, value.transaction_last_update_timestamp_ms.into()),
        ("transactionStartTimestampMs", true, value.transaction_start_timestamp_ms.into()),
        (
            "clientTransactionVersion",
            value.client_transaction_version != 0,
            value.client_transaction_version.into(),
        ),
    ])
}

fn share(record: &ShareRecord) -> (Value, Option<Value>) {
    let key = |group: &str, topic: Uuid, partition: i32| json!({"groupId": group, "topicId": topic.to_base64(), "partition": partition});
    macro_rules! batches {
        ($value:expr) => {
            $value
                .state_batches
                .iter()
                .map(|batch| {
                    json!({"firstOffset": batch.first_offset, "lastOffset": batch.last_offset,
                           "deliveryState": batch.delivery_state, "deliveryCount": batch.delivery_count})
                })
                .collect::<Value>()
        };
    }
    match record {
        ShareRecord::ShareSnapshot(it, value) => {
            let data = value.as_ref().map(|value| {
                object([
                    ("snapshotEpoch", true, value.snapshot_epoch.into()),
                    ("stateEpoch", true, value.state_epoch.into()),
                    ("leaderEpoch", true, value.leader_epoch.into()),
                    ("startOffset", true, value.start_offset.into()),
                    (
                        "deliveryCompleteCount",
                        value.delivery_complete_count != -1,
                        value.delivery_complete_count.into(),
                    ),
                    ("createTimestamp", true, value.create_timestamp.into()),
                    ("writeTimestamp", true, value.write_timestamp.into()),
                    ("stateBatches", true, batches!(value)),
                ])
            });
            (key(&it.group_id, it.topic_id, it.partition), data)
        }
        ShareRecord::ShareUpdate(it, value) => {
            let data = value.as_ref().map(|value| {
                object([
                    ("snapshotEpoch", true, value.snapshot_epoch.into()),
                    ("leaderEpoch", true, value.leader_epoch.into()),
                    ("startOffset", true, value.start_offset.into()),
                    (
                        "deliveryCompleteCount",
                        value.delivery_complete_count != -1,
                        value.delivery_complete_count.into(),
                    ),
                    ("stateBatches", true, batches!(value)),
                ])
            });
            (key(&it.group_id, it.topic_id, it.partition), data)
        }
    }
}

/// As Java's JSON library writes bytes: the standard alphabet, with padding.
fn base64(bytes: &[u8]) -> String {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for chunk in bytes.chunks(3) {
        let bits =
            chunk.iter().fold(0_u32, |bits, byte| bits << 8 | u32::from(*byte)) << (8 * (3 - chunk.len()));
        for place in 0..4 {
            let sign = ALPHABET[(bits >> (18 - 6 * place)) as usize & 63];
            text.push(if place <= chunk.len() { char::from(sign) } else { '=' });
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use klamm_wire::group_records::{GroupMetadataKey, OffsetCommitKey};

    use super::*;

    /// Goal: a commit reads as Kafka's formatter writes it. Source: `OffsetsMessageFormatterTest`.
    #[test]
    fn a_commit_is_told_as_kafka_does() {
        let key = OffsetCommitKey { group: "group-id".into(), topic: "foo".into(), partition: 1 };
        let value = OffsetCommitValue {
            offset: 100,
            leader_epoch: 10,
            metadata: "metadata".into(),
            commit_timestamp: 1234,
            expire_timestamp: -1,
            ..OffsetCommitValue::default()
        };
        let record = GroupRecord::OffsetCommit(key, Some(value));
        let told = |kind: Kind, version| {
            let (key, value) = record.encode(version).expect("a record");
            kind.json(&key, value.as_ref()).expect("it is one").map(|json| json.to_string())
        };
        assert_eq!(
            told(Kind::Offsets, 4).as_deref(),
            Some(concat!(
                r#"{"key":{"type":1,"data":{"group":"group-id","topic":"foo","partition":1}},"#,
                r#""value":{"version":4,"data":{"offset":100,"leaderEpoch":10,"metadata":"metadata","commitTimestamp":1234}}}"#
            ))
        );
        assert!(told(Kind::Offsets, 1).expect("a commit").contains(r#""expireTimestamp":-1"#));
        assert_eq!(told(Kind::Groups, 4), None, "it is no group");
    }

    /// Goal: a group that is gone has no value. Source: as above.
    #[test]
    fn a_tombstone_has_no_value() {
        let record = GroupRecord::GroupMetadata(GroupMetadataKey { group: "g".into() }, None);
        let (key, value) = record.encode(4).expect("a record");
        let json = Kind::Groups.json(&key, value.as_ref()).expect("it is one").expect("a group");
        assert_eq!(json.to_string(), r#"{"key":{"type":2,"data":{"group":"g"}},"value":null}"#);
    }

    /// Goal: bytes are written as every library reads them. Source: RFC 4648, section 10.
    #[test]
    fn bytes_become_text() {
        for (bytes, text) in
            [("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foobar", "Zm9vYmFy")]
        {
            assert_eq!(base64(bytes.as_bytes()), text);
        }
    }
}
