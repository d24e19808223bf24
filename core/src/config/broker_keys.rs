//! The table of broker keys that are not the default of a topic key. Most are read at start only.

use alloc::string::{String, ToString};

use super::group_broker_keys::GROUP_BROKER_KEYS;
use super::http::HTTP_KEYS;
use super::key::{Access, Key, boolean, number, row};
use super::value::{Check, Kind, join};
use super::{Config, ReplicaSelector};
use crate::edge::Address;

const MINUTE_MS: i64 = 60_000;
/// The only selector there is besides the leader, under the name of Kafka's class.
const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// A 32-bit count that Kafka keeps signed: `1..=i32::MAX` fits the field.
pub(super) const COUNT: Check = Check::Range { min: 1, max: i32::MAX as i64 };

/// The broker keys with a field in [`Config`] that are not about groups, ordered by name. Source: Kafka's `AbstractKafkaConfig`
/// and the classes it merges; names that begin with `klamm.` are our own.
static BROKER_KEYS: &[Key<Config>] = &[
    row!(
        "add.partitions.to.txn.retry.backoff.max.ms",
        Int,
        Check::at_least(0),
        number!(verification_retry_max_ms: i64),
        "How long a leader retries while a producer's previous transaction is still completing, \
         in milliseconds."
    ),
    row!(
        "add.partitions.to.txn.retry.backoff.ms",
        Int,
        Check::at_least(1),
        number!(verification_retry_backoff_ms: i64),
        "The backoff before a leader retries adding a partition to a transaction, in milliseconds."
    ),
    row!(
        "auto.create.topics.enable",
        Boolean,
        Check::Any,
        boolean!(auto_create_topics),
        "Whether a metadata request for an unknown topic creates it."
    ),
    row!(
        "auto.leader.rebalance.enable",
        Boolean,
        Check::Any,
        boolean!(auto_leader_rebalance),
        "Whether leadership moves back to the preferred replicas automatically."
    ),
    row!(
        "broker.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(broker_heartbeat_interval_ms: i64),
        "The interval between a broker's heartbeats to the controller, in milliseconds."
    ),
    row!(
        "broker.rack",
        String,
        Check::Any,
        Access {
            get: |c| c.rack.as_ref().map_or_else(String::new, ToString::to_string),
            set: |c, v| c.rack = Some(v.text()).filter(|rack| !rack.is_empty()).map(Into::into),
        },
        "The rack (failure domain) of this node; replicas are spread across racks."
    ),
    row!(
        "broker.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(broker_session_timeout_ms: i64),
        "The time without a heartbeat after which a broker is fenced, in milliseconds."
    ),
    row!(
        "cluster.id",
        String,
        Check::Any,
        Access {
            get: |c| c.cluster_id.as_ref().map_or_else(String::new, ToString::to_string),
            set: |c, v| c.cluster_id = Some(v.text()).filter(|id| !id.is_empty()).map(Into::into),
        },
        "The id of the cluster that the data directory must belong to; if unset, the stored id is \
         used or a new one is generated."
    ),
    row!(
        "connections.max.idle.ms",
        Long,
        Check::Any,
        number!(connections_max_idle_ms: i64),
        "The idle time after which a connection is closed, in milliseconds."
    ),
    row!(
        "controlled.shutdown.enable",
        Boolean,
        Check::Any,
        boolean!(controlled_shutdown),
        "Whether a broker transfers its partition leadership before it stops."
    ),
    row!(
        "controller.quorum.election.backoff.max.ms",
        Int,
        Check::at_least(0),
        number!(quorum_election_backoff_max_ms: i64),
        "The maximum backoff after a lost election, in milliseconds."
    ),
    row!(
        "controller.quorum.election.timeout.ms",
        Int,
        Check::at_least(1),
        number!(quorum_election_timeout_ms: i64),
        "The time that a voter without a leader waits before it starts an election, in \
         milliseconds; randomized up to twice this value."
    ),
    row!(
        "controller.quorum.fetch.max.bytes",
        Int,
        Check::at_least(1),
        number!(quorum_fetch_max_bytes: u32),
        "The maximum bytes of the metadata log in one fetch response; one whole batch is always \
         allowed."
    ),
    row!(
        "controller.quorum.fetch.snapshot.max.bytes",
        Int,
        Check::at_least(1),
        number!(quorum_fetch_snapshot_max_bytes: u32),
        "The maximum bytes of a metadata snapshot in one fetch response."
    ),
    row!(
        "controller.quorum.fetch.timeout.ms",
        Int,
        Check::at_least(1),
        number!(quorum_fetch_timeout_ms: i64),
        "The time that a quorum follower waits for a response from its leader, in milliseconds."
    ),
    row!(
        "controller.quorum.request.timeout.ms",
        Int,
        Check::at_least(1),
        number!(quorum_request_timeout_ms: i64),
        "The timeout of requests to the controller quorum, in milliseconds."
    ),
    row!(
        "controller.quorum.retry.backoff.ms",
        Int,
        Check::at_least(0),
        number!(quorum_retry_backoff_ms: i64),
        "The backoff before a request to the controller quorum is retried, in milliseconds."
    ),
    row!(
        "default.replication.factor",
        Short,
        Check::at_least(1),
        number!(default_replication_factor: i16),
        "The replication factor of topics that are created without one."
    ),
    row!(
        "delete.topic.enable",
        Boolean,
        Check::Any,
        boolean!(delete_topics),
        "Whether topics may be deleted."
    ),
    row!(
        "fetch.max.bytes",
        Int,
        Check::at_least(1024),
        number!(fetch_max_bytes: i32),
        "The maximum bytes in one fetch response; one whole batch is always allowed."
    ),
    row!(
        "klamm.connection.requests.max",
        Int,
        COUNT,
        number!(connection_requests_max: u32),
        "The maximum number of in-flight requests per connection."
    ),
    row!(
        "klamm.console.enable",
        Boolean,
        Check::Any,
        boolean!(console),
        "Whether the web console is enabled."
    ),
    row!(
        "klamm.console.read.only",
        Boolean,
        Check::Any,
        boolean!(console_read_only),
        "Whether the web console is read-only."
    ),
    row!(
        "klamm.http.listener",
        String,
        Check::Address,
        Access {
            get: |c| c.http_listener.as_ref().map_or_else(String::new, ToString::to_string),
            set: |c, v| c.http_listener = Address::parse(v.text()),
        },
        "The HOST:PORT at which health checks, metrics and the console are served over HTTP; \
         empty disables them."
    ),
    row!(
        "klamm.logs.opened.at.once",
        Int,
        Check::Range { min: 1, max: i32::MAX as i64 },
        number!(logs_opened_at_once: u32),
        "The number of logs of new partitions that a running broker opens concurrently."
    ),
    row!(
        "klamm.read.chunk.bytes",
        Int,
        Check::Range { min: 4096, max: i32::MAX as i64 },
        number!(read_chunk_bytes: u32),
        "The size of one file read during log recovery and fetches of old records, in bytes."
    ),
    row!(
        "klamm.scrub.bytes.per.second",
        Long,
        Check::at_least(1024),
        number!(scrub_bytes_per_second: u64),
        "The maximum read rate of the background scan for corrupt segments, for all log directories together."
    ),
    row!(
        "klamm.scrub.interval.ms",
        Long,
        Check::at_least(0),
        number!(scrub_interval_ms: i64),
        "The pause between two background scans for corrupt segments, in milliseconds; 0 disables the scan."
    ),
    row!(
        "klamm.synced.offset.checkpoint.interval.ms",
        Int,
        Check::at_least(0),
        number!(synced_checkpoint_interval_ms: i64),
        "The delay between a sync and the checkpoint of the synced offset, in milliseconds; 0 \
         writes it only with the other checkpoints."
    ),
    row!(
        "klamm.tail.memory.bytes",
        Long,
        Check::at_least(0),
        number!(tail_memory_bytes: u64),
        "The memory used to cache the most recent records of all partitions, in bytes."
    ),
    row!(
        "leader.imbalance.check.interval.seconds",
        Long,
        Check::at_least(1),
        Access {
            get: |c| (c.leader_imbalance_check_interval_ms / 1000).to_string(),
            set: |c, v| c.leader_imbalance_check_interval_ms = v.number().saturating_mul(1000)
        },
        "The interval between checks for leaders that are not the preferred replica, in seconds."
    ),
    row!(
        "log.cleaner.backoff.ms",
        Long,
        Check::at_least(0),
        number!(cleaner_backoff_ms: i64),
        "The interval between checks for logs to compact, in milliseconds."
    ),
    row!(
        "log.cleaner.dedupe.buffer.size",
        Long,
        Check::at_least(1),
        number!(cleaner_dedupe_buffer_bytes: u64),
        "The memory for the keys of one compaction, in bytes; a log with more keys is compacted \
         in several passes."
    ),
    row!(
        "log.cleaner.enable",
        Boolean,
        Check::Any,
        boolean!(cleaner_enable),
        "Whether this broker compacts logs; without compaction, internal topics grow without \
         limit."
    ),
    row!(
        "log.cleaner.io.buffer.size",
        Int,
        Check::at_least(1),
        number!(cleaner_io_buffer_bytes: u32),
        "The size of one segment read during compaction, in bytes."
    ),
    row!(
        "log.dirs",
        List,
        Check::Any,
        Access {
            get: |c| join(&c.log_dir_names),
            set: |c, v| {
                c.log_dir_names = v.list().to_vec();
                c.log_dirs = u16::try_from(c.log_dir_names.len()).unwrap_or(u16::MAX).max(1);
            },
        },
        "The log directories, one per disk."
    ),
    row!(
        "log.flush.offset.checkpoint.interval.ms",
        Int,
        Check::at_least(1),
        number!(checkpoint_interval_ms: i64),
        "The interval between checkpoints of recovery points and log start offsets, in \
         milliseconds."
    ),
    row!(
        "log.retention.check.interval.ms",
        Long,
        Check::at_least(1),
        number!(retention_check_interval_ms: i64),
        "The interval between checks for segments that retention deletes, in milliseconds."
    ),
    row!(
        "max.incremental.fetch.session.cache.slots",
        Int,
        Check::Range { min: 0, max: i32::MAX as i64 },
        number!(fetch_session_slots: u32),
        "The maximum number of cached fetch sessions."
    ),
    row!(
        "max.request.partition.size.limit",
        Int,
        COUNT,
        number!(request_partition_limit: u32),
        "The maximum number of partitions in one DescribeTopicPartitions response."
    ),
    row!(
        "metadata.log.max.record.bytes.between.snapshots",
        Long,
        Check::at_least(1),
        number!(metadata_snapshot_bytes: u64),
        "The maximum bytes of metadata records between two snapshots."
    ),
    row!(
        "metadata.log.max.snapshot.interval.ms",
        Long,
        Check::at_least(0),
        number!(metadata_snapshot_interval_ms: i64),
        "The maximum time between two metadata snapshots, in milliseconds; 0 for no limit."
    ),
    row!(
        "metadata.max.idle.interval.ms",
        Int,
        Check::at_least(0),
        number!(metadata_idle_interval_ms: i64),
        "The interval at which an idle active controller writes a no-op record, in milliseconds; \
         0 disables it."
    ),
    row!("node.id", Int, Check::at_least(0), number!(node_id: i32), "The id of this node in its cluster."),
    row!(
        "num.partitions",
        Int,
        Check::at_least(1),
        number!(num_partitions: i32),
        "The partition count of topics that are created without one."
    ),
    row!(
        "offset.metadata.max.bytes",
        Int,
        Check::Range { min: 0, max: i32::MAX as i64 },
        number!(offset_metadata_max_bytes: u32),
        "The maximum size of the metadata of an offset commit."
    ),
    row!(
        "offsets.retention.check.interval.ms",
        Long,
        Check::at_least(1),
        number!(offsets_retention_check_interval_ms: i64),
        "The interval between checks for expired committed offsets, in milliseconds."
    ),
    row!(
        "offsets.retention.minutes",
        Int,
        Check::at_least(1),
        Access {
            get: |c| (c.offsets_retention_ms / MINUTE_MS).to_string(),
            set: |c, v| c.offsets_retention_ms = v.number().saturating_mul(MINUTE_MS),
        },
        "How long a group's offsets are kept after its last member left, in minutes."
    ),
    row!(
        "offsets.topic.num.partitions",
        Int,
        Check::at_least(1),
        number!(offsets_topic_partitions: i32),
        "The partition count of __consumer_offsets; used only when the topic is created."
    ),
    row!(
        "offsets.topic.replication.factor",
        Short,
        Check::at_least(1),
        number!(offsets_topic_replication_factor: i16),
        "The replication factor of __consumer_offsets; a single-node cluster uses 1."
    ),
    row!(
        "offsets.topic.segment.bytes",
        Int,
        Check::at_least(1),
        number!(offsets_topic_segment_bytes: i32),
        "The segment size of __consumer_offsets."
    ),
    row!(
        "producer.id.expiration.ms",
        Int,
        Check::at_least(1),
        number!(producer_id_expiration_ms: i64),
        "The time after which a partition expires the id of an inactive producer, in milliseconds."
    ),
    row!(
        "replica.fetch.backoff.ms",
        Int,
        Check::at_least(0),
        number!(replica_fetch_backoff_ms: i64),
        "The backoff before a follower retries a failed fetch, in milliseconds."
    ),
    row!(
        "replica.fetch.max.bytes",
        Int,
        Check::at_least(1),
        number!(replica_fetch_max_bytes: u32),
        "The maximum bytes per partition in a follower's fetch; one whole batch is always allowed."
    ),
    row!(
        "replica.fetch.min.bytes",
        Int,
        Check::at_least(0),
        number!(replica_fetch_min_bytes: i32),
        "The minimum bytes that a follower's fetch waits for."
    ),
    row!(
        "replica.fetch.response.max.bytes",
        Int,
        Check::at_least(1),
        number!(replica_fetch_response_max_bytes: u32),
        "The maximum bytes in a follower's fetch."
    ),
    row!(
        "replica.fetch.wait.max.ms",
        Int,
        Check::at_least(0),
        number!(replica_fetch_wait_max_ms: i32),
        "The maximum time that a follower's fetch waits for data, in milliseconds."
    ),
    row!(
        "replica.lag.time.max.ms",
        Long,
        Check::at_least(1),
        number!(replica_lag_time_max_ms: i64),
        "How long a follower may lag before it leaves the ISR, in milliseconds."
    ),
    row!(
        "replica.selector.class",
        String,
        Check::OneOf(&["", RACK_AWARE]),
        Access {
            get: |c| match c.replica_selector {
                ReplicaSelector::Leader => String::new(),
                ReplicaSelector::RackAware => RACK_AWARE.into(),
            },
            set: |c, v| {
                let is_rack_aware = v.text() == RACK_AWARE;
                c.replica_selector =
                    if is_rack_aware { ReplicaSelector::RackAware } else { ReplicaSelector::Leader };
            },
        },
        "Selects the replica that consumers fetch from: the leader, or with \
         RackAwareReplicaSelector a replica in their rack."
    ),
    row!(
        "request.timeout.ms",
        Int,
        Check::at_least(1),
        number!(request_timeout_ms: i64),
        "The timeout of requests to other nodes, in milliseconds."
    ),
    row!(
        "share.coordinator.snapshot.update.records.per.snapshot",
        Int,
        Check::at_least(0),
        number!(share_updates_per_snapshot: u32),
        "The number of share group state updates between two snapshots."
    ),
    row!(
        "share.coordinator.state.topic.min.isr",
        Short,
        Check::at_least(1),
        number!(share_topic_min_isr: i32),
        "The min.insync.replicas of __share_group_state; used only when the topic is created."
    ),
    row!(
        "share.coordinator.state.topic.num.partitions",
        Int,
        Check::at_least(1),
        number!(share_topic_partitions: i32),
        "The partition count of __share_group_state; used only when the topic is created."
    ),
    row!(
        "share.coordinator.state.topic.replication.factor",
        Short,
        Check::at_least(1),
        number!(share_topic_replication_factor: i16),
        "The replication factor of __share_group_state; a single-node cluster uses 1."
    ),
    row!(
        "share.coordinator.state.topic.segment.bytes",
        Int,
        Check::at_least(1),
        number!(share_topic_segment_bytes: i32),
        "The segment size of __share_group_state; used only when the topic is created."
    ),
    row!(
        "socket.request.max.bytes",
        Int,
        COUNT,
        number!(request_max_bytes: u32),
        "The maximum size of a request; a larger one closes the connection."
    ),
    row!(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        Int,
        Check::at_least(1),
        number!(transaction_timeout_check_interval_ms: i64),
        "The interval between checks for transactions that have timed out, in milliseconds."
    ),
    row!(
        "transaction.max.timeout.ms",
        Int,
        Check::at_least(1),
        number!(transaction_max_timeout_ms: i32),
        "The maximum transaction timeout that a producer may request, in milliseconds."
    ),
    row!(
        "transaction.partition.verification.enable",
        Boolean,
        Check::Any,
        boolean!(transaction_verification),
        "Whether a partition is verified to be part of a transaction before the transaction \
         writes to it."
    ),
    row!(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        Int,
        Check::at_least(1),
        number!(transactional_id_check_interval_ms: i64),
        "The interval between checks for expired transactional ids, in milliseconds."
    ),
    row!(
        "transaction.state.log.min.isr",
        Int,
        Check::at_least(1),
        number!(transaction_topic_min_isr: i32),
        "The min.insync.replicas of __transaction_state; used only when the topic is created."
    ),
    row!(
        "transaction.state.log.num.partitions",
        Int,
        Check::at_least(1),
        number!(transaction_topic_partitions: i32),
        "The partition count of __transaction_state; used only when the topic is created."
    ),
    row!(
        "transaction.state.log.replication.factor",
        Short,
        Check::at_least(1),
        number!(transaction_topic_replication_factor: i16),
        "The replication factor of __transaction_state; a single-node cluster uses 1."
    ),
    row!(
        "transaction.state.log.segment.bytes",
        Int,
        Check::at_least(1),
        number!(transaction_topic_segment_bytes: i32),
        "The segment size of __transaction_state."
    ),
    row!(
        "transactional.id.expiration.ms",
        Int,
        Check::at_least(1),
        number!(transactional_id_expiration_ms: i64),
        "The time after which an unused transactional id expires, in milliseconds."
    ),
    row!(
        "unclean.leader.election.interval.ms",
        Long,
        Check::at_least(1),
        number!(unclean_election_interval_ms: i64),
        "The interval between checks for offline partitions that need an unclean leader election, \
         in milliseconds."
    ),
];

/// Every broker key with a field in [`Config`].
pub(crate) fn broker_keys() -> impl Iterator<Item = &'static Key<Config>> {
    BROKER_KEYS.iter().chain(GROUP_BROKER_KEYS).chain(HTTP_KEYS)
}

/// The row of a broker key.
pub(crate) fn broker_key(name: &str) -> Option<&'static Key<Config>> {
    let find = |keys: &'static [Key<Config>]| {
        keys.binary_search_by(|key| key.name.cmp(name)).ok().map(|index| &keys[index])
    };
    find(BROKER_KEYS).or_else(|| find(GROUP_BROKER_KEYS)).or_else(|| find(HTTP_KEYS))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::topic_keys::topic_key_of_broker;

    /// Goal: lookup finds every row, and no key stands in both tables.
    #[test]
    fn the_table_is_ordered_and_disjoint_from_the_topic_defaults() {
        for keys in [BROKER_KEYS, GROUP_BROKER_KEYS, HTTP_KEYS] {
            assert!(keys.windows(2).all(|pair| pair[0].name < pair[1].name));
        }
        for key in broker_keys() {
            assert_eq!(broker_key(key.name).expect("every row is found").name, key.name);
            assert!(topic_key_of_broker(key.name).is_none(), "{}", key.name);
            assert!(key.doc.ends_with('.'), "{}: one sentence", key.name);
        }
    }

    /// Goal: what DescribeConfigs shows can be given back.
    #[test]
    fn every_default_parses_back_to_itself() {
        for key in broker_keys() {
            let mut config = Config::default();
            let text = (key.access.get)(&config);
            let value = key.parse(&text).unwrap_or_else(|error| panic!("{error}"));
            (key.access.set)(&mut config, &value);
            assert_eq!(config, Config::default(), "{}", key.name);
        }
    }

    /// Goal: no row writes into the field of another. Method: change each numeric key alone and look at all.
    #[test]
    fn every_key_has_a_field_of_its_own() {
        for key in broker_keys().filter(|key| matches!(key.kind, Kind::Int | Kind::Long | Kind::Short)) {
            let mut config = Config::default();
            (key.access.set)(&mut config, &key.parse("7777").expect("within every range"));
            for other in broker_keys() {
                let changed = (other.access.get)(&config) != (other.access.get)(&Config::default());
                assert_eq!(changed, other.name == key.name, "{} changed {}", key.name, other.name);
            }
        }
    }
}
