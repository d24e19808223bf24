//! The keys of the three connectors. Kafka: `MirrorSourceConfig`, `MirrorCheckpointConfig`, `MirrorHeartbeatConfig`.

use klamm_connect_api::ConfigType::{Boolean, Class, Int, List, Long, Short, String as Text};
use klamm_connect_api::{ConfigDef, ConfigKey, Importance, Validator};
use klamm_service::config::keys::{POSITIVE_OR_DEFAULT, choice};

use crate::patterns::Patterns;

pub(crate) const DEFAULT_POLICY: &str = "org.apache.kafka.connect.mirror.DefaultReplicationPolicy";
pub(crate) const IDENTITY_POLICY: &str = "org.apache.kafka.connect.mirror.IdentityReplicationPolicy";

const EXCLUDED_CONFIGS: &str = "follower.replication.throttled.replicas, leader.replication.throttled.replicas, \
    message.timestamp.difference.max.ms, log.message.timestamp.before.max.ms, log.message.timestamp.after.max.ms, \
    message.timestamp.type, unclean.leader.election.enable, min.insync.replicas";

pub(crate) fn source() -> ConfigDef {
    let definition = topics(common())
        .key(replicas("replication.factor", "2", "The replication factor of mirrored topics."))
        .key(replicas(
            "offset-syncs.topic.replication.factor",
            "3",
            "The replication factor of the topics of offset syncs and runs.",
        ))
        .key(patterns(
            "config.properties.exclude",
            EXCLUDED_CONFIGS,
            "Topic configurations that are not copied.",
        ))
        .key(class(
            "config.property.filter.class",
            &["org.apache.kafka.connect.mirror.DefaultConfigPropertyFilter"],
        ))
        .key(choice(
            "use.defaults.from",
            &["target", "source"],
            "The cluster whose defaults mirrored topics have.",
        ))
        .key(flag("emit.offset-syncs.enabled", "true", "Whether offsets are recorded for translation."))
        .key(
            ConfigKey::new("offset.lag.max", Long, "Has no effect: translation is exact.")
                .default("100")
                .importance(Importance::Low),
        )
        .key(
            ConfigKey::new(
                "offset-runs.cleanup.interval.seconds",
                Long,
                "The time between removals of runs whose records the source has deleted. Negative for never.",
            )
            .default("1800")
            .importance(Importance::Low),
        );
    let definition =
        periodic(definition, "refresh.topics", ("true", "600"), "Search for new topics and partitions.");
    let definition =
        periodic(definition, "sync.topic.configs", ("true", "600"), "Copy topic configurations.");
    periodic(definition, "sync.topic.acls", ("true", "600"), "Copy the ACLs of topics.")
}

pub(crate) fn checkpoint() -> ConfigDef {
    let definition = topics(common())
        .key(patterns("groups", ".*", "The consumer groups whose offsets are translated."))
        .key(patterns("groups.exclude", "console-consumer-.*, connect-.*, __.*", "Exceptions from groups."))
        .key(class("group.filter.class", &["org.apache.kafka.connect.mirror.DefaultGroupFilter"]))
        .key(replicas("checkpoints.topic.replication.factor", "3", "The replication factor of checkpoints."));
    let definition =
        periodic(definition, "refresh.groups", ("true", "600"), "Search for new consumer groups.");
    let definition = periodic(definition, "emit.checkpoints", ("true", "60"), "Translate offsets.");
    let sync = "Commit translated offsets in the target cluster, for groups that have no members there.";
    periodic(definition, "sync.group.offsets", ("false", "60"), sync)
}

pub(crate) fn heartbeat() -> ConfigDef {
    let definition = common().key(replicas(
        "heartbeats.topic.replication.factor",
        "3",
        "The replication factor of heartbeats.",
    ));
    periodic(definition, "emit.heartbeats", ("true", "1"), "Write a heartbeat to the target cluster.")
}

fn common() -> ConfigDef {
    let name = |key, documentation| ConfigKey::new(key, Text, documentation).validator(Validator::NonEmpty);
    ConfigDef::default()
        .key(flag("enabled", "true", "Whether the source cluster is mirrored."))
        .key(
            name("source.cluster.alias", "The name of the source cluster in the names of topics.").required(),
        )
        .key(name("target.cluster.alias", "The name of the target cluster.").default("target"))
        .key(
            ConfigKey::new("admin.timeout.ms", Int, "The time limit of an administrative request.")
                .default("60000")
                .validator(Validator::Range(1, i32::MAX as i64)),
        )
        .key(class("replication.policy.class", &[DEFAULT_POLICY, IDENTITY_POLICY]))
        .key(name("replication.policy.separator", "The text between an alias and a topic.").default("."))
        .key(flag(
            "replication.policy.internal.topic.separator.enabled",
            "true",
            "Whether internal topics use the separator too.",
        ))
        .key(class("forwarding.admin.class", &["org.apache.kafka.clients.admin.ForwardingAdmin"]))
}

/// The keys that the source and checkpoint connectors share.
fn topics(definition: ConfigDef) -> ConfigDef {
    definition
        .key(patterns("topics", ".*", "The topics that are mirrored."))
        .key(patterns("topics.exclude", r"mm2.*\.internal, .*\.replica, __.*", "Exceptions from topics."))
        .key(class("topic.filter.class", &["org.apache.kafka.connect.mirror.DefaultTopicFilter"]))
        .key(flag("heartbeats.replication.enabled", "true", "Whether heartbeats are mirrored in any case."))
        .key(choice(
            "offset-syncs.topic.location",
            &["source", "target"],
            "The cluster that has the offset syncs.",
        ))
}

/// `NAME.enabled` and `NAME.interval.seconds`, with their defaults.
fn periodic(
    definition: ConfigDef,
    name: &str,
    (is_enabled, seconds): (&'static str, &'static str),
    documentation: &'static str,
) -> ConfigDef {
    let interval =
        ConfigKey::new(format!("{name}.interval.seconds"), Long, "The interval. Negative for never.");
    definition
        .key(flag(&format!("{name}.enabled"), is_enabled, documentation))
        .key(interval.default(seconds).importance(Importance::Low))
}

fn flag(name: &str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, Boolean, documentation).default(default).importance(Importance::Low)
}

fn class(name: &str, choices: &'static [&'static str]) -> ConfigKey {
    let key = ConfigKey::new(name, Class, "Only Kafka's own classes are available.");
    key.default(choices[0]).validator(Validator::OneOf(choices)).importance(Importance::Low)
}

fn patterns(name: &str, default: &'static str, documentation: &'static str) -> ConfigKey {
    let validator = Validator::Custom(|list| Patterns::parse(list).map(drop));
    ConfigKey::new(name, List, documentation)
        .default(default)
        .validator(validator)
        .importance(Importance::High)
}

fn replicas(name: &str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, Short, documentation).default(default).validator(POSITIVE_OR_DEFAULT)
}
