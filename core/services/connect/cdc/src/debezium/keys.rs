//! The keys of both connectors, those that Debezium has renamed, and those that Klamm refuses.

use klamm_connect_api::{Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Importance, Validator};
use klamm_connect_transforms::NameAdjustment;
use klamm_service::config::Typed as _;
use klamm_service::config::keys::{choice, flag, number, text};

use super::failures::{CONVERTING, PROCESSING};
use super::incremental::SignalSettings;
use super::{Flavor, names};

/// The old name of a key, and its present one.
const RENAMED: &[(&str, &str)] = &[
    ("database.server.name", "topic.prefix"),
    ("database.whitelist", "database.include.list"),
    ("database.blacklist", "database.exclude.list"),
    ("schema.whitelist", "schema.include.list"),
    ("schema.blacklist", "schema.exclude.list"),
    ("table.whitelist", "table.include.list"),
    ("table.blacklist", "table.exclude.list"),
    ("column.whitelist", "column.include.list"),
    ("column.blacklist", "column.exclude.list"),
    ("heartbeat.topics.prefix", "topic.heartbeat.prefix"),
    ("toasted.value.placeholder", "unavailable.value.placeholder"),
];

/// The same for the beginnings of keys.
const RENAMED_PREFIXES: &[(&str, &str)] = &[("database.history", "schema.history.internal")];

/// An old key and value, and the present key and value.
const REPLACED: &[([&str; 2], [&str; 2])] = &[
    (["snapshot.mode", "schema_only"], ["snapshot.mode", "no_data"]),
    (["snapshot.mode", "exported"], ["snapshot.mode", "initial"]),
    (["sanitize.field.names", "true"], ["field.name.adjustment.mode", "avro"]),
];

/// Keys that are accepted only without a value, or with one of these.
const UNSUPPORTED: &[(&str, &[&str])] = &[
    ("converters", &[]),
    ("post.processors", &[]),
    ("signal.enabled.channels", &["source", "kafka", "jmx"]),
    ("notification.enabled.channels", &["log", "jmx"]),
    ("sourceinfo.struct.maker", &[]),
    ("source.struct.version", &["v2"]),
    ("transaction.metadata.factory", &["io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory"]),
    (
        "topic.naming.strategy",
        &["io.debezium.schema.SchemaTopicNamingStrategy", "io.debezium.schema.DefaultTopicNamingStrategy"],
    ),
    ("snapshot.query.mode", &["select_all"]),
    ("include.schema.comments", &["false"]),
    ("table.ignore.builtin", &["true"]),
];

/// Keys that tune Debezium's queue, threads and queries.
const WITHOUT_EFFECT: &[&str] = &[
    "connect.keep.alive",
    "connect.keep.alive.interval.ms",
    "connect.timeout.ms",
    "custom.metric.tags",
    "executor.shutdown.timeout.ms",
    "incremental.snapshot.allow.schema.changes",
    "incremental.snapshot.watermarking.strategy",
    "max.batch.size",
    "max.queue.size",
    "max.queue.size.in.bytes",
    "min.row.count.to.stream.results",
    "poll.interval.ms",
    "query.fetch.size",
    "schema.history.internal.kafka.recovery.attempts",
    "schema.history.internal.kafka.recovery.poll.interval.ms",
    "schema.history.internal.skip.unparseable.ddl",
    "schema.refresh.mode",
    "signal.kafka.groupId",
    "signal.kafka.poll.timeout.ms",
    "signal.poll.interval.ms",
    "slot.max.retries",
    "slot.retry.delay.ms",
    "snapshot.delay.ms",
    "snapshot.fetch.size",
    "snapshot.isolation.mode",
    "snapshot.max.threads",
    "snapshot.tables.order.by.row.count",
    "streaming.delay.ms",
    "topic.cache.size",
];

const ADJUSTMENTS: Validator = Validator::OneOf(NameAdjustment::MODES);
const SNAPSHOT_MODES: Validator = Validator::OneOf(&[
    "initial",
    "initial_only",
    "no_data",
    "always",
    "when_needed",
    "never",
    "schema_only",
    "exported",
]);
const TIME_MODES: Validator = Validator::OneOf(&[
    "adaptive",
    "adaptive_time_microseconds",
    "connect",
    "isostring",
    "microseconds",
    "nanoseconds",
]);

/// Adds keys in a section.
pub(crate) fn group(
    definition: ConfigDef,
    name: &str,
    keys: impl IntoIterator<Item = ConfigKey>,
) -> ConfigDef {
    keys.into_iter().fold(definition, |definition, key| definition.key(key.group(name)))
}

/// The common keys. `topic.prefix` is not marked as required, because it may have its old name.
pub(crate) fn definition(flavor: Flavor) -> ConfigDef {
    let definition = group(ConfigDef::default(), "Connection", connection(flavor));
    let definition = group(definition, "Filters", filters(flavor));
    let definition = group(definition, "Snapshot", snapshot());
    let definition = group(definition, "Signals", SignalSettings::definition().keys().to_vec());
    group(group(definition, "Events", events()), "Types", types())
}

fn connection(flavor: Flavor) -> [ConfigKey; 7] {
    [
        text("database.hostname", "The host of the database server.")
            .required()
            .validator(Validator::NonEmpty),
        ConfigKey::new("database.port", ConfigType::Int, "The port of the database server.")
            .default(flavor.port)
            .validator(Validator::Range(1, 65_535)),
        text("database.user", "The user.").required().validator(Validator::NonEmpty),
        ConfigKey::new("database.password", ConfigType::Password, "The password.")
            .importance(Importance::High),
        text("database.initial.statements", "Statements for each new session, separated by semicolons."),
        number("errors.max.retries", "-1", -1, "Reconnects in a row before the task fails. -1 is no limit."),
        number("retriable.restart.connector.wait.ms", "10000", 0, "The longest wait before a reconnect."),
    ]
}

fn filters(flavor: Flavor) -> [ConfigKey; 6] {
    let namespace = flavor.namespace;
    [
        text(format!("{namespace}.include.list"), "Regular expressions for the only names to capture."),
        text(format!("{namespace}.exclude.list"), "Regular expressions for names not to capture."),
        text(
            "table.include.list",
            "Regular expressions for the qualified names of the only tables to capture.",
        )
        .importance(Importance::High),
        text("table.exclude.list", "Regular expressions for the qualified names of tables not to capture."),
        text(
            "column.include.list",
            "Regular expressions for the qualified names of the only columns in values.",
        ),
        text(
            "column.exclude.list",
            "Regular expressions for the qualified names of columns to omit in values.",
        ),
    ]
}

fn snapshot() -> [ConfigKey; 3] {
    [
        text("snapshot.mode", "When existing rows are read.").default("initial").validator(SNAPSHOT_MODES),
        text(
            "snapshot.include.collection.list",
            "Regular expressions for the only tables that a snapshot reads.",
        ),
        text(
            "snapshot.select.statement.overrides",
            "Tables that a snapshot reads with the query in snapshot.select.statement.overrides.TABLE.",
        ),
    ]
}

fn events() -> [ConfigKey; 15] {
    let name = Validator::Custom(check_topic_part);
    [
        text(
            "topic.prefix",
            "Required. The beginning of all topic names, and the name of the stored offset.",
        )
        .importance(Importance::High)
        .validator(name),
        text("topic.delimiter", "The separator in topic names.").default(".").validator(name),
        text("topic.heartbeat.prefix", "The beginning of the name of the heartbeat topic.")
            .default("__debezium-heartbeat")
            .validator(name),
        text("topic.heartbeat.name", "The whole name of the heartbeat topic.").validator(name),
        text("topic.transaction", "The end of the name of the transaction topic.")
            .default("transaction")
            .validator(name),
        number("heartbeat.interval.ms", "0", 0, "The time between heartbeat records. 0 writes none."),
        text("heartbeat.action.query", "A statement that runs with each heartbeat."),
        flag("tombstones.on.delete", "true", "Whether a tombstone follows a delete event."),
        flag("provide.transaction.metadata", "false", "Whether events mark the boundaries of transactions."),
        flag("skip.messages.without.change", "false", "Whether to omit updates of no captured column."),
        flag("extended.headers.enabled", "true", "Whether change events have __debezium.context headers."),
        ConfigKey::new("skipped.operations", ConfigType::List, "Operations to omit: c, u, d and t, or none.")
            .default("t")
            .validator(Validator::Custom(check_operations)),
        text("message.key.columns", "Keys other than the primary keys, as TABLE:COLUMN,COLUMN;TABLE:COLUMN."),
        text("schema.name.adjustment.mode", "How schema names are made valid for Avro.")
            .default("none")
            .validator(ADJUSTMENTS),
        text("field.name.adjustment.mode", "How field names are made valid for Avro.")
            .default("none")
            .validator(ADJUSTMENTS),
    ]
}

fn types() -> [ConfigKey; 7] {
    [
        choice(
            CONVERTING,
            &["warn", "fail", "skip"],
            "Whether a value that cannot be converted is replaced, or fails its change.",
        ),
        choice(
            PROCESSING,
            &["fail", "warn", "skip", "ignore"],
            "Whether a change that fails is skipped, or fails the task.",
        ),
        choice("decimal.handling.mode", &["precise", "double", "string"], "The type of decimal numbers."),
        text("time.precision.mode", "The types of dates and times.")
            .default("adaptive")
            .validator(TIME_MODES),
        choice(
            "binary.handling.mode",
            &["bytes", "base64", "base64-url-safe", "hex"],
            "The type of binary data.",
        ),
        text(
            "column.propagate.source.type",
            "Regular expressions for columns whose schemas name their SQL type.",
        ),
        text(
            "datatype.propagate.source.type",
            "The same, matched against TABLE.TYPE with its qualified table.",
        ),
    ]
}

fn check_topic_part(text: &str) -> Result<(), String> {
    if text.chars().all(names::is_topic_character) {
        Ok(())
    } else {
        Err("A topic name may contain only ASCII letters, digits, '.', '_' and '-'".into())
    }
}

fn check_operations(list: &str) -> Result<(), String> {
    if list.split(',').all(|item| matches!(item.trim(), "" | "c" | "u" | "d" | "t" | "r" | "none")) {
        Ok(())
    } else {
        Err("Value must be none, or a list of c, u, d and t".into())
    }
}

/// For `ConnectorClass::accepts`.
pub(crate) fn accepts(key: &str) -> bool {
    let prefixes =
        ["signal.consumer.", "column.mask.", "column.truncate.to.", "snapshot.select.statement.overrides."];
    present_name(key).is_some()
        || prefixes.iter().any(|prefix| key.starts_with(prefix))
        || REPLACED.iter().any(|([old, _], _)| *old == key)
        || UNSUPPORTED.iter().any(|(name, _)| *name == key)
        || WITHOUT_EFFECT.contains(&key)
}

fn present_name(key: &str) -> Option<String> {
    let whole = RENAMED.iter().find(|(old, _)| *old == key).map(|(_, new)| (*new).to_owned());
    whole.or_else(|| {
        RENAMED_PREFIXES
            .iter()
            .find_map(|(old, new)| key.strip_prefix(old).map(|rest| format!("{new}{rest}")))
    })
}

fn replacements(config: &Config) -> impl Iterator<Item = &'static ([&'static str; 2], [&'static str; 2])> {
    let is_set =
        |[key, value]: &[&str; 2]| config.get(*key).is_some_and(|it| it.trim().eq_ignore_ascii_case(value));
    REPLACED.iter().filter(move |(old, _)| is_set(old))
}

/// The configuration with the present names and values. A key with its present name wins over one with its old name.
pub(crate) fn modernize(config: &Config) -> Config {
    let mut modern = config.clone();
    for (key, value) in config {
        if let Some(name) = present_name(key) {
            modern.remove(key);
            modern.entry(name).or_insert_with(|| value.clone());
        }
    }
    for ([old, _], [key, value]) in replacements(config) {
        modern.remove(*old);
        modern.entry((*key).into()).or_insert_with(|| (*value).into());
    }
    modern
}

/// For `ConnectorClass::warnings`.
pub(crate) fn warnings(config: &Config) -> Vec<ConfigError> {
    let renamed = config.keys().filter_map(|key| {
        let name = present_name(key)?;
        let effect =
            if config.contains_key(&name) { "is ignored in favor of" } else { "has been renamed to" };
        Some(ConfigError::new(key, format!("The key {key} {effect} {name}")))
    });
    let replaced = replacements(config).map(|([old, was], [key, value])| {
        ConfigError::new(*old, format!("{old}={was} has been replaced by {key}={value}"))
    });
    let ignored = WITHOUT_EFFECT.iter().filter(|key| config.contains_key(**key));
    let ignored = ignored
        .map(|key| ConfigError::new(*key, format!("The key {key} tunes Debezium, and has no effect here")));
    renamed.chain(replaced).chain(ignored).collect()
}

/// Refuses the first of `keys` that has a value other than those beside it.
pub(crate) fn refuse(config: &Config, keys: &[(&str, &[&str])]) -> Result<(), ConfigError> {
    for (key, allowed) in keys {
        let is_allowed =
            |item: &str| item.is_empty() || allowed.iter().any(|it| it.eq_ignore_ascii_case(item));
        if config.get(*key).is_some_and(|value| !value.split(',').map(str::trim).all(is_allowed)) {
            let message = match allowed.first() {
                Some(value) => format!("The key {key} is supported only with the value {value}"),
                None => format!("The key {key} is not supported: remove it"),
            };
            return Err(ConfigError::new(*key, message));
        }
    }
    Ok(())
}

pub(super) fn refuse_unsupported(config: &Config) -> Result<(), ConfigError> {
    refuse(config, UNSUPPORTED)
}
