//! What nodes are configured with: every bound small enough to be met.

use klamm_core::config::{Config, FlushPolicy, MigrationPolicy, TopicConfig};

use crate::clients::carrier::directory;
use crate::disk::Latency;
use crate::random::Stream;

/// What all nodes of a run have in common, alone or not.
pub(super) fn draw(random: &mut Stream) -> Config {
    let int = |value: u64| i32::try_from(value).expect("small");
    let long = |value: u64| i64::try_from(value).expect("small");
    let flush_policy = if random.chance(800_000) { FlushPolicy::Synced } else { FlushPolicy::Written };
    let topic = TopicConfig {
        flush_policy,
        segment_bytes: int(random.scaled(1 << 10, 1 << 16)),
        index_interval_bytes: int(random.scaled(64, 4_096)),
        segment_index_bytes: int(random.scaled(64, 4_096)),
        file_delete_delay_ms: long(random.scaled(10, 5_000)),
        segment_ms: if random.chance(300_000) { long(random.scaled(200, 10_000)) } else { 604_800_000 },
        ..TopicConfig::default()
    };
    Config {
        flush_policy,
        topic,
        tail_memory_bytes: random.mostly_large(1 << 10, 1 << 20),
        read_chunk_bytes: u32::try_from(random.mostly_large(512, 1 << 16)).expect("small"),
        fetch_session_slots: u32::try_from(random.between(1, 6)).expect("small"),
        retention_check_interval_ms: long(random.mostly_large(100, 5_000)),
        checkpoint_interval_ms: long(random.mostly_large(50, 3_000)),
        offsets_topic_partitions: int(random.between(1, 4)),
        offsets_topic_replication_factor: 1,
        offsets_topic_segment_bytes: int(random.scaled(1 << 10, 1 << 16)),
        transaction_topic_partitions: int(random.between(1, 4)),
        transaction_topic_replication_factor: 1,
        transaction_topic_segment_bytes: int(random.scaled(1 << 10, 1 << 16)),
        transaction_topic_min_isr: int(random.between(1, 2)),
        transaction_timeout_check_interval_ms: long(random.mostly_large(50, 3_000)),
        transactional_id_check_interval_ms: long(random.scaled(500, 60_000)),
        verification_retry_max_ms: long(random.below(200)),
        offsets_retention_check_interval_ms: long(random.scaled(500, 10_000)),
        group_initial_rebalance_delay_ms: long(random.below(500)),
        group_min_session_timeout_ms: 100,
        metadata_snapshot_bytes: random.mostly_large(1 << 9, 1 << 14),
        metadata_snapshot_interval_ms: long(random.scaled(500, 60_000)),
        connections_max_idle_ms: long(random.scaled(2_000, 600_000)),
        logs_opened_at_once: u32::try_from(random.scaled(1, 64)).expect("small"),
        ..Config::default()
    }
}

/// Coordinators have no more partitions than this.
pub(super) fn limit_partitions(config: &mut Config, most: u32) {
    let most = i32::try_from(most).unwrap_or(i32::MAX);
    let of_coordinators = [
        &mut config.offsets_topic_partitions,
        &mut config.transaction_topic_partitions,
        &mut config.share_topic_partitions,
    ];
    of_coordinators.into_iter().for_each(|partitions| *partitions = most.min(*partitions));
}

/// How logs are compacted: often, and with memory for few keys, so that a pass ends within a segment.
pub(super) fn draw_compaction(random: &mut Stream, config: Config) -> Config {
    let long = |value: u64| i64::try_from(value).expect("small");
    let topic = TopicConfig {
        delete_retention_ms: long(random.scaled(1, 20_000)),
        min_cleanable_dirty_ppm: u32::try_from(random.below(800_000)).expect("small"),
        ..config.topic
    };
    Config {
        topic,
        cleaner_backoff_ms: long(random.mostly_large(20, 3_000)),
        cleaner_dedupe_buffer_bytes: random.mostly_large(40, 40_000),
        cleaner_io_buffer_bytes: u32::try_from(random.mostly_large(100, 1 << 16)).expect("small"),
        ..config
    }
}

/// By `chance`, nodes scrub their logs every few seconds; else they never do.
pub(super) fn draw_scrub(random: &mut Stream, config: &mut Config, chance: u32) {
    let interval_ms = if random.chance(chance) { random.scaled(500, 10_000) } else { 0 };
    config.scrub_interval_ms = i64::try_from(interval_ms).expect("small");
    config.scrub_bytes_per_second = random.scaled(1 << 20, 1 << 25);
}

/// How groups of the consumer protocol are led.
pub(super) fn draw_consumers(random: &mut Stream, config: Config) -> Config {
    let session_ms = random.scaled(200, 6_000);
    let int = |value: u64| i32::try_from(value).expect("small");
    Config {
        group_consumer_session_timeout_ms: int(session_ms),
        group_consumer_heartbeat_interval_ms: int((session_ms / random.between(2, 6)).max(20)),
        group_consumer_assignment_interval_ms: i64::from(int(random.below(1_500))),
        // Either way members of both protocols find their place in the end.
        group_consumer_migration_policy: if random.chance(300_000) {
            MigrationPolicy::Upgrade
        } else {
            MigrationPolicy::Bidirectional
        },
        ..config
    }
}

/// How groups of Kafka Streams are led.
pub(super) fn draw_streams(random: &mut Stream, config: Config) -> Config {
    let int = |value: u64| i32::try_from(value).expect("small");
    let session_ms = random.scaled(200, 6_000);
    Config {
        group_streams_session_timeout_ms: int(session_ms),
        group_streams_heartbeat_interval_ms: int((session_ms / random.between(2, 6)).max(20)),
        group_streams_initial_rebalance_delay_ms: i64::from(int(random.below(1_000))),
        group_streams_assignment_interval_ms: i64::from(int(random.below(1_500))),
        ..config
    }
}

/// How share groups are led, and what their coordinators keep.
pub(super) fn draw_shares(random: &mut Stream, config: Config) -> Config {
    let int = |value: u64| i32::try_from(value).expect("small");
    let small = |value: u64| u32::try_from(value).expect("small");
    let session_ms = random.scaled(300, 6_000);
    Config {
        group_share_session_timeout_ms: int(session_ms),
        group_share_heartbeat_interval_ms: int((session_ms / random.between(2, 6)).max(20)),
        group_share_assignment_interval_ms: i64::from(int(random.below(1_000))),
        share_record_lock_ms: i64::from(int(random.scaled(300, 4_000))),
        share_delivery_count_limit: i16::try_from(random.between(2, 6)).expect("small"),
        // Each decision waits for the share coordinator: with a few records at a time, thousands take longer than a run.
        share_record_locks_max: small(random.scaled(30, 500)),
        share_topic_partitions: int(random.between(1, 4)),
        share_topic_replication_factor: 1,
        share_topic_segment_bytes: int(random.scaled(1 << 10, 1 << 16)),
        share_topic_min_isr: int(random.between(1, 2)),
        share_updates_per_snapshot: small(random.below(20)),
        ..config
    }
}

/// In a share of the runs, brokers have several log directories, each as if on a disk of its own.
pub(super) fn draw_directories(random: &mut Stream, configs: &mut [Config], chance: u32) {
    if !random.chance(chance) {
        return;
    }
    for config in configs.iter_mut().filter(|config| config.roles.broker) {
        config.log_dirs = u16::try_from(random.between(1, 3)).expect("small");
        config.log_dir_names = (0..config.log_dirs.into()).map(directory).collect();
    }
}

/// How long a disk takes.
pub(super) fn draw_latency(random: &mut Stream) -> Latency {
    let sync = random.scaled(20_000, 5_000_000);
    Latency {
        read: (2_000, random.scaled(10_000, 500_000)),
        write: (1_000, random.scaled(5_000, 200_000)),
        sync: (sync / 10, sync),
        name: (1_000, random.scaled(5_000, 200_000)),
        per_kib: random.scaled(50, 5_000),
    }
}
