//! What nodes do again and again, or in small pieces, and how to make them do it less: a run that is made smaller is not
//! filled with what has nothing to do with its failure.

use klamm_core::config::Config;

/// Makes a node do something less often.
type Calm = fn(&mut Config);

/// What can be calmed, by name. None of it is a bound that a healthy cluster would miss.
pub const CALM: &[(&str, Calm)] = &[
    // Whoever looks for a leader looks again so soon.
    ("retries", |config| config.quorum_retry_backoff_ms = 500),
    ("heartbeats", |config| config.broker_heartbeat_interval_ms = config.broker_session_timeout_ms / 3),
    // An idle leader of the quorum writes nothing.
    ("idle-records", |config| config.metadata_idle_interval_ms = 0),
    ("snapshots", |config| {
        config.metadata_snapshot_bytes = 20 << 20;
        config.metadata_snapshot_interval_ms = HOUR_MS;
    }),
    ("checkpoints", |config| {
        config.checkpoint_interval_ms = HOUR_MS;
        config.synced_checkpoint_interval_ms = 0;
        config.retention_check_interval_ms = HOUR_MS;
    }),
    ("cleaners", |config| {
        config.cleaner_backoff_ms = HOUR_MS;
        config.scrub_interval_ms = 0;
    }),
    ("looks", |config| {
        config.leader_imbalance_check_interval_ms = HOUR_MS;
        config.unclean_election_interval_ms = HOUR_MS;
        config.transactional_id_check_interval_ms = HOUR_MS;
        config.offsets_retention_check_interval_ms = HOUR_MS;
    }),
    ("segments", |config| {
        config.topic.segment_bytes = LARGE;
        config.topic.segment_ms = 24 * HOUR_MS;
        config.offsets_topic_segment_bytes = LARGE;
        config.transaction_topic_segment_bytes = LARGE;
        config.share_topic_segment_bytes = LARGE;
    }),
    // Followers wait as long as they may, and take what there is.
    ("fetches", |config| {
        config.replica_fetch_wait_max_ms = config.replica_fetch_wait_max_ms.max(500);
        config.request_timeout_ms = config.request_timeout_ms.max(1_500);
        config.replica_lag_time_max_ms = config.replica_lag_time_max_ms.max(1_500);
        config.replica_fetch_min_bytes = 1;
    }),
    ("pieces", |config| {
        config.replica_fetch_max_bytes = 1 << 20;
        config.replica_fetch_response_max_bytes = 1 << 20;
        config.quorum_fetch_max_bytes = 1 << 20;
        config.read_chunk_bytes = 1 << 16;
        config.tail_memory_bytes = 1 << 20;
    }),
];

const HOUR_MS: i64 = 3_600_000;
const LARGE: i32 = 1 << 20;

/// The place of what has this name.
pub(crate) fn find(name: &str) -> Option<usize> {
    CALM.iter().position(|(known, _)| *known == name)
}
