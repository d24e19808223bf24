//! Settings of single groups, over those of their coordinator.
//!
//! Source: KIP-848, KIP-1263. Kafka: `GroupConfig`.

use alloc::format;
use alloc::vec::Vec;

use super::Config;
use super::describe::{Entry, Source, Synonym};
use super::duration::parse_duration_ms;
use super::key::{Access, ConfigError, Key, boolean, number};
use super::resolve::Overrides;
use super::value::{Check, Kind, Value};

/// What holds for one group of the consumer protocol, one share group, or one streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupConfig {
    /// `consumer.session.timeout.ms`.
    pub(crate) session_timeout_ms: i32,
    /// `consumer.heartbeat.interval.ms`.
    pub(crate) heartbeat_interval_ms: i32,
    /// `consumer.assignment.interval.ms`.
    pub(crate) assignment_interval_ms: i64,
    /// `share.session.timeout.ms`.
    pub(crate) share_session_timeout_ms: i32,
    /// `share.heartbeat.interval.ms`.
    pub(crate) share_heartbeat_interval_ms: i32,
    /// `share.assignment.interval.ms`.
    pub(crate) share_assignment_interval_ms: i64,
    /// `share.record.lock.duration.ms`.
    pub(crate) share_record_lock_ms: i64,
    /// `share.delivery.count.limit`.
    pub(crate) share_delivery_count_limit: i16,
    /// `share.partition.max.record.locks`.
    pub(crate) share_record_locks_max: u32,
    /// `share.auto.offset.reset`.
    pub(crate) share_offset_reset: OffsetReset,
    /// `share.isolation.level`: whether only records of committed transactions are given.
    pub(crate) share_read_committed: bool,
    /// `share.renew.acknowledge.enable`.
    pub(crate) share_renew: bool,
    /// `streams.assignment.interval.ms`.
    pub(crate) streams_assignment_interval_ms: i64,
    /// `streams.heartbeat.interval.ms`.
    pub(crate) streams_heartbeat_interval_ms: i32,
    /// `streams.initial.rebalance.delay.ms`.
    pub(crate) streams_initial_rebalance_delay_ms: i64,
    /// `streams.num.standby.replicas`.
    pub(crate) streams_num_standby_replicas: i32,
    /// `streams.session.timeout.ms`.
    pub(crate) streams_session_timeout_ms: i32,
}

/// Where a share group begins in a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum OffsetReset {
    /// At the first record there is.
    Earliest,
    /// Behind the last record there is.
    #[default]
    Latest,
    /// At the first record that is no older than so many milliseconds.
    Since(i64),
}

impl OffsetReset {
    /// What the setting says: `earliest`, `latest`, or `by_duration:` and a duration in Java's text.
    ///
    /// Kafka: `ShareGroupAutoOffsetResetStrategy`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            _ => text.strip_prefix("by_duration:").and_then(parse_duration_ms).map(Self::Since),
        }
    }
}

/// Every key of a group, ordered by name. [`bounds`] says between which values they may lie.
static GROUP_KEYS: [Key<GroupConfig>; 17] = [
    Key {
        name: "consumer.assignment.interval.ms",
        kind: Kind::Int,
        check: Check::at_least(0),
        access: number!(assignment_interval_ms: i64),
        doc: "The minimum interval between two target assignments, in milliseconds.",
    },
    Key {
        name: "consumer.heartbeat.interval.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(heartbeat_interval_ms: i32),
        doc: "The heartbeat interval of members, in milliseconds.",
    },
    Key {
        name: "consumer.session.timeout.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(session_timeout_ms: i32),
        doc: "The session timeout of members, in milliseconds.",
    },
    Key {
        name: "share.assignment.interval.ms",
        kind: Kind::Int,
        check: Check::at_least(0),
        access: number!(share_assignment_interval_ms: i64),
        doc: "The minimum interval between two target assignments of a share group, in \
             milliseconds.",
    },
    Key {
        name: "share.auto.offset.reset",
        kind: Kind::String,
        check: Check::OffsetReset,
        access: Access {
            get: |config| match config.share_offset_reset {
                OffsetReset::Earliest => "earliest".into(),
                OffsetReset::Latest => "latest".into(),
                OffsetReset::Since(ms) => format!("by_duration:PT{}.{:03}S", ms / 1000, ms % 1000),
            },
            set: |config, value| {
                config.share_offset_reset = OffsetReset::parse(value.text()).unwrap_or_default();
            },
        },
        doc: "The start offset of a share group in a partition that it has not read yet: earliest, \
             latest, or by_duration: with a duration, such as by_duration:PT1H.",
    },
    Key {
        name: "share.delivery.count.limit",
        kind: Kind::Int,
        check: Check::at_least(2),
        access: number!(share_delivery_count_limit: i16),
        doc: "The maximum number of delivery attempts before a share group archives a record.",
    },
    Key {
        name: "share.heartbeat.interval.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(share_heartbeat_interval_ms: i32),
        doc: "The heartbeat interval of share group members, in milliseconds.",
    },
    Key {
        name: "share.isolation.level",
        kind: Kind::String,
        check: Check::OneOf(&["read_uncommitted", "read_committed"]),
        access: Access {
            get: |config| {
                let level = if config.share_read_committed { "read_committed" } else { "read_uncommitted" };
                level.into()
            },
            set: |config, value| config.share_read_committed = value.text() == "read_committed",
        },
        doc: "Whether a share group receives records of uncommitted transactions.",
    },
    Key {
        name: "share.partition.max.record.locks",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(share_record_locks_max: u32),
        doc: "The maximum number of in-flight records of a share group per partition.",
    },
    Key {
        name: "share.record.lock.duration.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(share_record_lock_ms: i64),
        doc: "The duration of a member's acquisition lock on a record, in milliseconds.",
    },
    Key {
        name: "share.renew.acknowledge.enable",
        kind: Kind::Boolean,
        check: Check::Any,
        access: boolean!(share_renew),
        doc: "Whether members may renew their acquisition locks.",
    },
    Key {
        name: "share.session.timeout.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(share_session_timeout_ms: i32),
        doc: "The session timeout of share group members, in milliseconds.",
    },
    Key {
        name: "streams.assignment.interval.ms",
        kind: Kind::Int,
        check: Check::at_least(0),
        access: number!(streams_assignment_interval_ms: i64),
        doc: "The minimum interval between two target assignments of a streams group, in \
             milliseconds.",
    },
    Key {
        name: "streams.heartbeat.interval.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(streams_heartbeat_interval_ms: i32),
        doc: "The heartbeat interval of streams group members, in milliseconds.",
    },
    Key {
        name: "streams.initial.rebalance.delay.ms",
        kind: Kind::Int,
        check: Check::at_least(0),
        access: number!(streams_initial_rebalance_delay_ms: i64),
        doc: "The time that a previously empty streams group waits for more members before its \
             first assignment, in milliseconds.",
    },
    Key {
        name: "streams.num.standby.replicas",
        kind: Kind::Int,
        check: Check::at_least(0),
        access: number!(streams_num_standby_replicas: i32),
        doc: "The number of standby replicas of each task.",
    },
    Key {
        name: "streams.session.timeout.ms",
        kind: Kind::Int,
        check: Check::at_least(1),
        access: number!(streams_session_timeout_ms: i32),
        doc: "The session timeout of streams group members, in milliseconds.",
    },
];

/// The bounds that brokers set for a key of their groups, as keys of theirs with their values: nobody sets a group's session
/// so short that its members are lost between two heartbeats.
fn bounds(config: &Config, name: &str) -> Option<[(&'static str, i64); 2]> {
    Some(match name {
        "consumer.assignment.interval.ms" => [
            ("group.consumer.min.assignment.interval.ms", config.group_consumer_min_assignment_interval_ms),
            ("group.consumer.max.assignment.interval.ms", config.group_consumer_max_assignment_interval_ms),
        ],
        "consumer.heartbeat.interval.ms" => [
            ("group.consumer.min.heartbeat.interval.ms", config.group_consumer_min_heartbeat_interval_ms),
            ("group.consumer.max.heartbeat.interval.ms", config.group_consumer_max_heartbeat_interval_ms),
        ],
        "consumer.session.timeout.ms" => [
            ("group.consumer.min.session.timeout.ms", config.group_consumer_min_session_timeout_ms),
            ("group.consumer.max.session.timeout.ms", config.group_consumer_max_session_timeout_ms),
        ],
        "share.assignment.interval.ms" => [
            ("group.share.min.assignment.interval.ms", config.group_share_min_assignment_interval_ms),
            ("group.share.max.assignment.interval.ms", config.group_share_max_assignment_interval_ms),
        ],
        "share.delivery.count.limit" => [
            ("group.share.min.delivery.count.limit", config.group_share_min_delivery_count_limit),
            ("group.share.max.delivery.count.limit", config.group_share_max_delivery_count_limit),
        ],
        "share.heartbeat.interval.ms" => [
            ("group.share.min.heartbeat.interval.ms", config.group_share_min_heartbeat_interval_ms),
            ("group.share.max.heartbeat.interval.ms", config.group_share_max_heartbeat_interval_ms),
        ],
        "share.partition.max.record.locks" => [
            ("group.share.min.partition.max.record.locks", config.group_share_min_partition_max_record_locks),
            ("group.share.max.partition.max.record.locks", config.group_share_max_partition_max_record_locks),
        ],
        "share.record.lock.duration.ms" => [
            ("group.share.min.record.lock.duration.ms", config.group_share_min_record_lock_duration_ms),
            ("group.share.max.record.lock.duration.ms", config.group_share_max_record_lock_duration_ms),
        ],
        "share.session.timeout.ms" => [
            ("group.share.min.session.timeout.ms", config.group_share_min_session_timeout_ms),
            ("group.share.max.session.timeout.ms", config.group_share_max_session_timeout_ms),
        ],
        "streams.assignment.interval.ms" => [
            ("group.streams.min.assignment.interval.ms", config.group_streams_min_assignment_interval_ms),
            ("group.streams.max.assignment.interval.ms", config.group_streams_max_assignment_interval_ms),
        ],
        "streams.heartbeat.interval.ms" => [
            ("group.streams.min.heartbeat.interval.ms", config.group_streams_min_heartbeat_interval_ms),
            ("group.streams.max.heartbeat.interval.ms", config.group_streams_max_heartbeat_interval_ms),
        ],
        "streams.session.timeout.ms" => [
            ("group.streams.min.session.timeout.ms", config.group_streams_min_session_timeout_ms),
            ("group.streams.max.session.timeout.ms", config.group_streams_max_session_timeout_ms),
        ],
        "streams.num.standby.replicas" => [
            ("zero", 0),
            ("group.streams.max.standby.replicas", config.group_streams_max_standby_replicas.into()),
        ],
        _ => return None,
    })
}

/// Whether a value lies between the bounds of its key.
fn check_bounds(config: &Config, name: &str, value: &Value) -> Result<(), ConfigError> {
    let Some([(min_key, min), (max_key, max)]) = bounds(config, name) else { return Ok(()) };
    let reason = match value.number() {
        value if crate::probe::reached(min_key, value < min) => {
            format!("{value} is below {min_key}, which is {min}")
        }
        value if crate::probe::reached(max_key, value > max) => {
            format!("{value} is above {max_key}, which is {max}")
        }
        _ => return Ok(()),
    };
    Err(ConfigError::value(name, reason))
}

/// The broker's own values must lie between its bounds as well; those for share and streams groups only where a bound is given.
pub(super) fn contradictions(config: &Config, given: &Overrides) -> Vec<ConfigError> {
    let own = GroupConfig::resolve(config, &Overrides::new());
    let mut errors = Vec::new();
    for key in &GROUP_KEYS {
        let Some([(min_key, min), (max_key, max)]) = bounds(config, key.name) else { continue };
        let is_bound = key.name.starts_with("consumer.")
            || [min_key, max_key].iter().any(|key| given.contains_key(*key));
        if !is_bound {
            continue;
        }
        if min > max {
            errors.push(ConfigError::value(max_key, format!("{max} is below {min_key}, which is {min}")));
        } else if let Ok(value) = key.parse(&(key.access.get)(&own))
            && let Err(error) = check_bounds(config, key.name, &value)
        {
            errors.push(ConfigError { key: format!("group.{}", key.name).into(), ..error });
        }
    }
    let GroupConfig { session_timeout_ms: session, heartbeat_interval_ms: heartbeat, .. } = own;
    if heartbeat >= session {
        let reason = format!(
            "{heartbeat} must be less than group.consumer.session.timeout.ms, which is \
                 {session}"
        );
        errors.push(ConfigError::value("group.consumer.heartbeat.interval.ms", reason));
    }
    errors
}

fn group_key(name: &str) -> Result<&'static Key<GroupConfig>, ConfigError> {
    let key = GROUP_KEYS.iter().find(|key| key.name == name);
    key.ok_or_else(|| ConfigError::unknown(name, "group"))
}

/// Whether a group may have this setting.
///
/// # Errors
/// The key is unknown, or the value is none of it or beyond what brokers with this configuration allow.
pub(crate) fn check_group(config: &Config, name: &str, text: &str) -> Result<(), ConfigError> {
    let value = group_key(name)?.parse(text)?;
    check_bounds(config, name, &value)
}

impl GroupConfig {
    /// What holds for a group with these settings of its own. They were checked when they were made; where a broker's bounds
    /// have changed since, the nearest value that they allow counts.
    ///
    /// Kafka: `GroupConfig.evaluate`.
    pub(crate) fn resolve(config: &Config, group: &Overrides) -> Self {
        let mut resolved = Self {
            session_timeout_ms: config.group_consumer_session_timeout_ms,
            heartbeat_interval_ms: config.group_consumer_heartbeat_interval_ms,
            assignment_interval_ms: config.group_consumer_assignment_interval_ms,
            share_session_timeout_ms: config.group_share_session_timeout_ms,
            share_heartbeat_interval_ms: config.group_share_heartbeat_interval_ms,
            share_assignment_interval_ms: config.group_share_assignment_interval_ms,
            share_record_lock_ms: config.share_record_lock_ms,
            share_delivery_count_limit: config.share_delivery_count_limit,
            share_record_locks_max: config.share_record_locks_max,
            share_offset_reset: OffsetReset::default(),
            share_read_committed: false,
            share_renew: true,
            streams_assignment_interval_ms: config.group_streams_assignment_interval_ms,
            streams_heartbeat_interval_ms: config.group_streams_heartbeat_interval_ms,
            streams_initial_rebalance_delay_ms: config.group_streams_initial_rebalance_delay_ms,
            streams_num_standby_replicas: config.group_streams_num_standby_replicas,
            streams_session_timeout_ms: config.group_streams_session_timeout_ms,
        };
        for key in &GROUP_KEYS {
            if let Some(text) = group.get(key.name) {
                key.set_lenient(&mut resolved, text);
                let Some([(_, min), (_, max)]) = bounds(config, key.name) else { continue };
                let value: i64 = (key.access.get)(&resolved).parse().expect("keys with bounds are numbers");
                (key.access.set)(&mut resolved, &Value::Number(value.min(max).max(min)));
            }
        }
        resolved
    }
}

/// Every key of a group, ordered by name.
pub(crate) fn describe_group(config: &Config, group: &Overrides) -> Vec<Entry> {
    let inherited = GroupConfig::resolve(config, &Overrides::new());
    let describe = |key: &'static Key<GroupConfig>| {
        let name = key.name;
        let own = group.get(name);
        let own = own.map(|value| Synonym { name, value: value.clone(), source: Source::Group });
        let value = (key.access.get)(&inherited).into();
        let default = Synonym { name, value, source: Source::Default };
        Entry::new(key, name, false, own.into_iter().chain([default]).collect())
    };
    GROUP_KEYS.iter().map(describe).collect()
}
