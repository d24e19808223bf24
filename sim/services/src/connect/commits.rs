//! The highest offset of each partition that a consumer has tried to commit.

use std::collections::BTreeMap;

use klamm_sim_host::LoggedRecord;
use klamm_wire::messages::OffsetCommitRequest;

/// For one group and one topic.
#[derive(Debug, Default)]
pub(crate) struct Commits(BTreeMap<i32, i64>);

impl Commits {
    pub(crate) fn on_request(&mut self, request: &OffsetCommitRequest) {
        for partition in request.topics.iter().flat_map(|topic| &topic.partitions) {
            let highest = self.0.entry(partition.partition_index).or_default();
            *highest = partition.committed_offset.max(*highest);
        }
    }

    pub(crate) fn covers(&self, partition: i32, offset: i64) -> bool {
        self.0.get(&partition) > Some(&offset)
    }

    /// The first of these records that a sink has not committed, in words.
    pub(crate) fn missing(&self, records: &[LoggedRecord]) -> Option<String> {
        let record = records.iter().find(|record| !self.covers(record.partition, record.offset))?;
        Some(format!("the sink has not committed offset {} of partition {}", record.offset, record.partition))
    }
}
