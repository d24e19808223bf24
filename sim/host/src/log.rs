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

/// The committed records of a topic, by partition and offset, without those of aborted and open transactions.
///
/// `None` while the topic, or a complete copy of one of its partitions, does not exist. For a topic that the workload has not
/// declared, the partitions end at the first one without such a copy.
///
/// # Panics
/// If there is no such cluster, or a batch cannot be decoded.
pub fn committed_records(stage: &Stage, cluster: &str, topic: &str) -> Option<Vec<LoggedRecord>> {
    let number = stage.clusters().iter().position(|it| *it.name == *cluster);
    let number = number.unwrap_or_else(|| panic!("the run has no cluster named {cluster}"));
    let declared = stage.clusters()[number].topics.iter().find(|it| *it.name == *topic);
    let logs = (0..).map_while(|partition| {
        stage.committed_batches(number, &TopicPartition { topic: topic.into(), partition })
    });
    let logs: Vec<Vec<BatchView>> = logs.collect();
    let is_complete = logs.len() >= declared.map_or(1, |topic| topic.partitions as usize);
    is_complete
        .then(|| (0..).zip(logs).flat_map(|(partition, batches)| decided(partition, &batches)).collect())
}

fn decided(partition: i32, batches: &[BatchView]) -> Vec<LoggedRecord> {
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
            key: record.key,
            value: record.value,
            headers: record.headers,
        }));
    }
    visible.sort_by_key(|record| record.offset);
    visible
}
