//! The broker keys about groups that are not the default of a topic key.

use klamm_wire::Str;

use super::broker_keys::COUNT;
use super::key::{Access, Key, number, row};
use super::value::{Check, Kind, join};
use super::{Config, MigrationPolicy};

/// The assignors of the server that there are, under their names and those of Kafka's classes.
const ASSIGNORS: [&str; 4] = [
    "uniform",
    "range",
    "org.apache.kafka.coordinator.group.assignor.UniformAssignor",
    "org.apache.kafka.coordinator.group.assignor.RangeAssignor",
];

/// Ordered by name. Source: Kafka's `GroupCoordinatorConfig` and `ShareGroupConfig`.
pub(super) static GROUP_BROKER_KEYS: &[Key<Config>] = &[
    row!(
        "group.consumer.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_consumer_assignment_interval_ms: i64),
        "The minimum interval between two target assignments of a consumer group, in milliseconds."
    ),
    row!(
        "group.consumer.assignors",
        List,
        Check::EachOf(&ASSIGNORS),
        Access {
            get: |c| join(&c.group_consumer_assignors),
            set: |c, v| c.group_consumer_assignors = v.list().iter().map(assignor).collect(),
        },
        "The server-side assignors of the consumer protocol; the first is the default."
    ),
    row!(
        "group.consumer.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_consumer_heartbeat_interval_ms: i32),
        "The heartbeat interval of members that use the consumer protocol, in milliseconds."
    ),
    row!(
        "group.consumer.max.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_consumer_max_assignment_interval_ms: i64),
        "The maximum assignment interval that can be configured for a group, in milliseconds."
    ),
    row!(
        "group.consumer.max.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_consumer_max_heartbeat_interval_ms: i64),
        "The maximum heartbeat interval that can be configured for a group, in milliseconds."
    ),
    row!(
        "group.consumer.max.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_consumer_max_session_timeout_ms: i64),
        "The maximum session timeout that can be configured for a group, in milliseconds."
    ),
    row!(
        "group.consumer.max.size",
        Int,
        COUNT,
        number!(group_consumer_max_size: u32),
        "The maximum number of members of a group that uses the consumer protocol."
    ),
    row!(
        "group.consumer.migration.policy",
        String,
        Check::OneOf(&["bidirectional", "upgrade", "downgrade", "disabled"]),
        Access {
            get: |c| {
                let policy = c.group_consumer_migration_policy;
                let found = MigrationPolicy::NAMES.into_iter().find(|(_, named)| *named == policy);
                found.expect("every policy has a name").0.into()
            },
            set: |c, v| {
                let found = MigrationPolicy::NAMES.into_iter().find(|(name, _)| *name == v.text());
                c.group_consumer_migration_policy = found.expect("the name was checked").1;
            },
        },
        "The directions in which a non-empty group may migrate between the classic and the \
         consumer protocol."
    ),
    row!(
        "group.consumer.min.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_consumer_min_assignment_interval_ms: i64),
        "The minimum assignment interval that can be configured for a group, in milliseconds."
    ),
    row!(
        "group.consumer.min.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_consumer_min_heartbeat_interval_ms: i64),
        "The minimum heartbeat interval that can be configured for a group, in milliseconds."
    ),
    row!(
        "group.consumer.min.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_consumer_min_session_timeout_ms: i64),
        "The minimum session timeout that can be configured for a group, in milliseconds."
    ),
    row!(
        "group.consumer.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_consumer_session_timeout_ms: i32),
        "The session timeout of members that use the consumer protocol, in milliseconds."
    ),
    row!(
        "group.initial.rebalance.delay.ms",
        Int,
        Check::at_least(0),
        number!(group_initial_rebalance_delay_ms: i64),
        "The time that a previously empty group waits for more members before its first \
         rebalance, in milliseconds."
    ),
    row!(
        "group.max.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_max_session_timeout_ms: i32),
        "The maximum session timeout that a member may request, in milliseconds."
    ),
    row!(
        "group.max.size",
        Int,
        COUNT,
        number!(group_max_size: u32),
        "The maximum number of members of a group."
    ),
    row!(
        "group.min.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_min_session_timeout_ms: i32),
        "The minimum session timeout that a member may request, in milliseconds."
    ),
    row!(
        "group.share.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_share_assignment_interval_ms: i64),
        "The minimum interval between two target assignments of a share group, in milliseconds."
    ),
    row!(
        "group.share.delivery.count.limit",
        Int,
        Check::Range { min: 1, max: i16::MAX as i64 },
        number!(share_delivery_count_limit: i16),
        "The maximum number of delivery attempts before a share group archives a record."
    ),
    row!(
        "group.share.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_share_heartbeat_interval_ms: i32),
        "The heartbeat interval of share group members, in milliseconds."
    ),
    row!(
        "group.share.max.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_share_max_assignment_interval_ms: i64),
        "The maximum assignment interval that can be configured for a share group, in \
         milliseconds."
    ),
    row!(
        "group.share.max.delivery.count.limit",
        Int,
        Check::at_least(1),
        number!(group_share_max_delivery_count_limit: i64),
        "The maximum delivery count limit that can be configured for a share group."
    ),
    row!(
        "group.share.max.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_share_max_heartbeat_interval_ms: i64),
        "The maximum heartbeat interval that can be configured for a share group, in milliseconds."
    ),
    row!(
        "group.share.max.partition.max.record.locks",
        Int,
        Check::at_least(1),
        number!(group_share_max_partition_max_record_locks: i64),
        "The maximum limit of record locks per partition that can be configured for a share group."
    ),
    row!(
        "group.share.max.record.lock.duration.ms",
        Int,
        Check::at_least(1),
        number!(group_share_max_record_lock_duration_ms: i64),
        "The maximum record lock duration that can be configured for a share group, in \
         milliseconds."
    ),
    row!(
        "group.share.max.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_share_max_session_timeout_ms: i64),
        "The maximum session timeout that can be configured for a share group, in milliseconds."
    ),
    row!(
        "group.share.max.share.sessions",
        Int,
        COUNT,
        number!(share_sessions_max: u32),
        "The maximum number of share sessions per broker."
    ),
    row!(
        "group.share.max.size",
        Int,
        COUNT,
        number!(group_share_max_size: u32),
        "The maximum number of members of a share group."
    ),
    row!(
        "group.share.min.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_share_min_assignment_interval_ms: i64),
        "The minimum assignment interval that can be configured for a share group, in \
         milliseconds."
    ),
    row!(
        "group.share.min.delivery.count.limit",
        Int,
        Check::at_least(1),
        number!(group_share_min_delivery_count_limit: i64),
        "The minimum delivery count limit that can be configured for a share group."
    ),
    row!(
        "group.share.min.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_share_min_heartbeat_interval_ms: i64),
        "The minimum heartbeat interval that can be configured for a share group, in milliseconds."
    ),
    row!(
        "group.share.min.partition.max.record.locks",
        Int,
        Check::at_least(1),
        number!(group_share_min_partition_max_record_locks: i64),
        "The minimum limit of record locks per partition that can be configured for a share group."
    ),
    row!(
        "group.share.min.record.lock.duration.ms",
        Int,
        Check::at_least(1),
        number!(group_share_min_record_lock_duration_ms: i64),
        "The minimum record lock duration that can be configured for a share group, in \
         milliseconds."
    ),
    row!(
        "group.share.min.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_share_min_session_timeout_ms: i64),
        "The minimum session timeout that can be configured for a share group, in milliseconds."
    ),
    row!(
        "group.share.partition.max.record.locks",
        Int,
        COUNT,
        number!(share_record_locks_max: u32),
        "The maximum number of in-flight records of a share group per partition."
    ),
    row!(
        "group.share.record.lock.duration.ms",
        Int,
        Check::at_least(1),
        number!(share_record_lock_ms: i64),
        "The duration of a share group member's acquisition lock on a record, in milliseconds."
    ),
    row!(
        "group.share.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_share_session_timeout_ms: i32),
        "The session timeout of share group members, in milliseconds."
    ),
    row!(
        "group.streams.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_streams_assignment_interval_ms: i64),
        "The minimum interval between two assignments of a streams group, in milliseconds."
    ),
    row!(
        "group.streams.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_streams_heartbeat_interval_ms: i32),
        "The heartbeat interval of streams group members, in milliseconds."
    ),
    row!(
        "group.streams.initial.rebalance.delay.ms",
        Int,
        Check::at_least(0),
        number!(group_streams_initial_rebalance_delay_ms: i64),
        "The time that a previously empty streams group waits for more members before its first \
         assignment, in milliseconds."
    ),
    row!(
        "group.streams.max.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_streams_max_assignment_interval_ms: i64),
        "The maximum assignment interval that can be configured for a streams group, in \
         milliseconds."
    ),
    row!(
        "group.streams.max.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_streams_max_heartbeat_interval_ms: i64),
        "The maximum heartbeat interval that can be configured for a streams group, in \
         milliseconds."
    ),
    row!(
        "group.streams.max.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_streams_max_session_timeout_ms: i64),
        "The maximum session timeout that can be configured for a streams group, in milliseconds."
    ),
    row!(
        "group.streams.max.size",
        Int,
        COUNT,
        number!(group_streams_max_size: u32),
        "The maximum number of members of a streams group."
    ),
    row!(
        "group.streams.max.standby.replicas",
        Int,
        Check::at_least(0),
        number!(group_streams_max_standby_replicas: i32),
        "The maximum number of standby replicas that can be configured for a streams group."
    ),
    row!(
        "group.streams.min.assignment.interval.ms",
        Int,
        Check::at_least(0),
        number!(group_streams_min_assignment_interval_ms: i64),
        "The minimum assignment interval that can be configured for a streams group, in \
         milliseconds."
    ),
    row!(
        "group.streams.min.heartbeat.interval.ms",
        Int,
        Check::at_least(1),
        number!(group_streams_min_heartbeat_interval_ms: i64),
        "The minimum heartbeat interval that can be configured for a streams group, in \
         milliseconds."
    ),
    row!(
        "group.streams.min.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_streams_min_session_timeout_ms: i64),
        "The minimum session timeout that can be configured for a streams group, in milliseconds."
    ),
    row!(
        "group.streams.num.standby.replicas",
        Int,
        Check::at_least(0),
        number!(group_streams_num_standby_replicas: i32),
        "The number of standby replicas of each task of a streams group."
    ),
    row!(
        "group.streams.session.timeout.ms",
        Int,
        Check::at_least(1),
        number!(group_streams_session_timeout_ms: i32),
        "The session timeout of streams group members, in milliseconds."
    ),
];

/// An assignor by the short one of its names.
fn assignor(name: &Str) -> Str {
    match &**name {
        name if name.ends_with(".UniformAssignor") => "uniform".into(),
        name if name.ends_with(".RangeAssignor") => "range".into(),
        _ => name.clone(),
    }
}
