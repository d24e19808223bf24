//! The true content of a topic, for checkers. It comes from the brokers' disks, so it does not depend on any client.

use std::collections::BTreeMap;

use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Bytes, Str};
use klamm_sim::workload::Stage;
use klamm_wire::batch::{BatchView, ControlRecordType};

/// The most bytes that one batch may have after decompression.
const BATCH_BYTES_MAX: usize = 64 << 20;

/// A record in a log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoggedRecord {
    /// Its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: Offset,
    /// Its timestamp, in milliseconds since the epoch.
    pub timestamp: i64,
    /// Its key.
    pub key: Option<Bytes>,
    /// Its value.
    pub value: Option<Bytes>,
    /// Its headers.
    pub headers: Vec<(Str, Option<Bytes>)>,
}

impl LoggedRecord {
    /// The value as a decimal number, as a [`Source`](crate::Source) writes it.
    pub fn number(&self) -> Option<u64> {
        str::from_utf8(self.value.as_ref()?).ok()?.parse().ok()
    }
}

/// The content of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionLog {
    /// Its records by offset, without those of aborted and open transactions.
    pub records: Vec<LoggedRecord>,
    /// Whether a transaction has records in it, and no marker yet.
    pub has_open_transaction: bool,
}

/// The content of a partition. `None` while the partition, or a complete copy of it, does not exist.
///
/// # Panics
/// If there is no such cluster, or a batch cannot be decoded.
pub fn partition_log(stage: &Stage, cluster: &str, topic: &str, partition: i32) -> Option<PartitionLog> {
    let name = TopicPartition { topic: topic.into(), partition };
    Some(decided(partition, &stage.committed_batches(cluster_number(stage, cluster), &name)?))
}

/// The committed records of a topic, by partition and offset, without those of aborted and open transactions.
///
/// `None` while the topic, or a complete copy of one of its partitions, does not exist. For a topic that the workload has not
/// declared, the partitions end at the first one without such a copy.
///
/// # Panics
/// If there is no such cluster, or a batch cannot be decoded.
pub fn committed_records(stage: &Stage, cluster: &str, topic: &str) -> Option<Vec<LoggedRecord>> {
    let number = cluster_number(stage, cluster);
    let declared = stage.clusters()[number].topics.iter().find(|it| *it.name == *topic);
    // A topic has fewer partitions than declared if a client has created it first.
    let actual = stage
        .newest_image(number)
        .and_then(|image| image.topic(topic))
        .map_or(usize::MAX, |it| it.partitions.len());
    let logs: Vec<_> = (0..).map_while(|partition| partition_log(stage, cluster, topic, partition)).collect();
    let is_complete = logs.len() >= declared.map_or(1, |topic| actual.clamp(1, topic.partitions as usize));
    is_complete.then(|| logs.into_iter().flat_map(|log| log.records).collect())
}

fn cluster_number(stage: &Stage, cluster: &str) -> usize {
    let number = stage.clusters().iter().position(|it| *it.name == *cluster);
    number.unwrap_or_else(|| panic!("the run has no cluster named {cluster}"))
}

fn decided(partition: i32, batches: &[BatchView]) -> PartitionLog {
    let (mut visible, mut open) = (Vec::new(), BTreeMap::<i64, Vec<LoggedRecord>>::new());
    for batch in batches {
        let records =
            batch.records_decompressed(BATCH_BYTES_MAX).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let records =
            records.unwrap_or_else(|error| panic!("a batch of partition {partition} is damaged: {error}"));
        if batch.is_control() {
            let key = records.first().and_then(|marker| marker.key.as_ref());
            let commits = key.is_some_and(|key| {
                matches!(ControlRecordType::of_key(key), Ok(Some(ControlRecordType::Commit)))
            });
            visible.extend(open.remove(&batch.producer_id()).filter(|_| commits).into_iter().flatten());
            continue;
        }
        let into = if batch.is_transactional() {
            open.entry(batch.producer_id()).or_default()
        } else {
            &mut visible
        };
        into.extend(records.into_iter().map(|record| LoggedRecord {
            partition,
            offset: batch.base_offset() + i64::from(record.offset_delta),
            timestamp: batch.timestamp(record.timestamp_delta),
            key: record.key,
            value: record.value,
            headers: record.headers,
        }));
    }
    visible.sort_by_key(|record| record.offset);
    PartitionLog { records: visible, has_open_transaction: !open.is_empty() }
}
