//! Snapshots of the client machines' metrics. Counters start at zero when a machine is created, and never decrease.

use alloc::collections::BTreeMap;

use klamm_common::types::{Offset, TopicPartition};

/// Connections and requests of one machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConnectionMetrics {
    /// Connections that are established now.
    pub connections: usize,
    /// Requests that wait for a response now.
    pub requests_in_flight: usize,
    /// Counter of connection attempts.
    pub connection_attempts: u64,
    /// Counter of failed attempts and lost connections.
    pub connection_failures: u64,
    /// Counter of requests sent.
    pub requests: u64,
    /// Counter of responses received.
    pub responses: u64,
    /// Sum of the `throttle_time_ms` that brokers have imposed (KIP-219).
    pub throttle_time_ms: u64,
}

/// Metrics of a producer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProducerMetrics {
    /// Connections and requests.
    pub network: ConnectionMetrics,
    /// Bytes of `buffer.memory` in use now.
    pub buffered_bytes: usize,
    /// Counter of records that were written.
    pub records_delivered: u64,
    /// Counter of records that failed.
    pub records_failed: u64,
    /// Counter of batches sent, including retries.
    pub batches_sent: u64,
    /// Counter of batches sent again.
    pub batches_retried: u64,
    /// Counter of batch bytes sent, after compression.
    pub bytes_sent: u64,
    /// Counter of committed transactions.
    pub transactions_committed: u64,
    /// Counter of aborted transactions.
    pub transactions_aborted: u64,
}

/// Metrics of a consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsumerMetrics {
    /// Connections and requests.
    pub network: ConnectionMetrics,
    /// Counter of records that polls have returned.
    pub records_consumed: u64,
    /// Counter of batch bytes fetched, before decompression.
    pub bytes_fetched: u64,
    /// Counter of fetch requests.
    pub fetches: u64,
    /// Counter of fetch requests that continued a session (KIP-227).
    pub incremental_fetches: u64,
    /// Counter of successful commits.
    pub commits: u64,
    /// Counter of failed commits.
    pub failed_commits: u64,
    /// Counter of assignments received from the group.
    pub rebalances: u64,
    /// Counter of partitions that were lost without an orderly revocation.
    pub partitions_lost: u64,
    /// The assigned partitions.
    pub partitions: BTreeMap<TopicPartition, PartitionMetrics>,
}

impl ConsumerMetrics {
    /// The consumer lag, summed over the partitions for which it is known.
    pub fn total_lag(&self) -> i64 {
        self.partitions.values().filter_map(|partition| partition.lag).fold(0, i64::saturating_add)
    }
}

/// Metrics of one assigned partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionMetrics {
    /// The offset of the next record that a poll returns; `None` until it is known.
    pub position: Option<Offset>,
    /// The high watermark in the last fetch response.
    pub high_watermark: Option<Offset>,
    /// Offsets from the position to the high watermark; to the last stable offset with `read_committed`.
    pub lag: Option<i64>,
    /// Memory taken by records that were fetched and not polled yet.
    pub buffered_bytes: usize,
    /// Whether the owner has paused the partition.
    pub is_paused: bool,
}

/// Metrics of a member of a classic or a streams group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberMetrics {
    /// Connections and requests.
    pub network: ConnectionMetrics,
    /// Counter of assignments received.
    pub rebalances: u64,
    /// Counter of assignments that were lost without an orderly revocation.
    pub assignments_lost: u64,
}

/// Metrics of a pipeline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PipelineMetrics {
    /// The input side.
    pub consumer: ConsumerMetrics,
    /// The output side.
    pub producer: ProducerMetrics,
}

/// Metrics of a share consumer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShareMetrics {
    /// Connections and requests.
    pub network: ConnectionMetrics,
    /// Records that are acquired and not polled yet.
    pub records_buffered: usize,
    /// Records that are polled and not acknowledged by the owner yet.
    pub records_undecided: usize,
}

/// Metrics of an admin client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct AdminMetrics {
    /// Connections and requests.
    pub network: ConnectionMetrics,
    /// Calls that have no result yet.
    pub calls_running: usize,
}
