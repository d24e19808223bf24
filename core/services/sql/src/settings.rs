//! The settings of a session or a server.

use std::collections::BTreeMap;

use klamm_sql_formats::FormatKind;
use klamm_sql_syntax::SqlError;
use serde::{Deserialize, Serialize};

pub(crate) const KEY_FORMAT: &str = "ksql.persistence.default.format.key";
pub(crate) const VALUE_FORMAT: &str = "ksql.persistence.default.format.value";
pub(crate) const WRAP_SINGLE_VALUES: &str = "ksql.persistence.wrap.single.values";
pub(crate) const TOPIC_PREFIX: &str = "ksql.output.topic.name.prefix";
pub(crate) const THROW_ON_INVALID_TIMESTAMP: &str = "ksql.timestamp.throw.on.invalid";
pub(crate) const FAIL_ON_DESERIALIZATION: &str = "ksql.fail.on.deserialization.error";
pub(crate) const REPLACE_ENABLED: &str = "ksql.create.or.replace.enabled";
pub(crate) const INSERT_VALUES_ENABLED: &str = "ksql.insert.into.values.enabled";
pub(crate) const FINAL_ENABLED: &str = "ksql.suppress.enabled";
pub(crate) const SOURCE_TABLES_ENABLED: &str = "ksql.source.table.materialization.enabled";
pub(crate) const PULL_ENABLED: &str = "ksql.pull.queries.enable";
pub(crate) const STREAM_PULL_ENABLED: &str = "ksql.query.pull.stream.enabled";
pub(crate) const SCAN_ENABLED: &str = "ksql.query.pull.table.scan.enabled";
pub(crate) const PULL_ROWS_MAX: &str = "ksql.query.pull.max.buffered.rows";
pub(crate) const QUERIES_MAX: &str = "ksql.query.persistent.active.limit";
pub(crate) const IDLE_TIMEOUT: &str = "ksql.windows.idle.timeout.ms";

/// Settings of Kafka Streams and of its clients have this prefix, which SET does not demand.
const STREAMS_PREFIX: &str = "ksql.streams.";

/// The values that a setting accepts.
#[derive(Clone, Copy)]
enum Kind {
    Flag,
    Number { min: i64 },
    Choice(&'static [&'static str]),
    Format,
    Text,
}

use Kind::{Choice, Flag, Format, Number, Text};

/// Names, defaults and kinds. An empty default means that there is none.
const DEFINITIONS: &[(&str, &str, Kind)] = &[
    (KEY_FORMAT, "KAFKA", Format),
    (VALUE_FORMAT, "", Format),
    (WRAP_SINGLE_VALUES, "", Flag),
    (TOPIC_PREFIX, "", Text),
    (THROW_ON_INVALID_TIMESTAMP, "false", Flag),
    (FAIL_ON_DESERIALIZATION, "false", Flag),
    // It has no default of its own, so that `ALTER SYSTEM` reaches the queries that have not set it.
    ("ksql.fail.on.production.error", "", Flag),
    (REPLACE_ENABLED, "true", Flag),
    (INSERT_VALUES_ENABLED, "true", Flag),
    (FINAL_ENABLED, "true", Flag),
    (SOURCE_TABLES_ENABLED, "true", Flag),
    (PULL_ENABLED, "true", Flag),
    (STREAM_PULL_ENABLED, "true", Flag),
    (SCAN_ENABLED, "true", Flag),
    (PULL_ROWS_MAX, "100000", Number { min: 1 }),
    (QUERIES_MAX, "2147483647", Number { min: 0 }),
    (IDLE_TIMEOUT, "", Number { min: 1 }),
    ("ksql.functions.collect_list.limit", "", Number { min: i64::MIN }),
    ("ksql.functions.collect_set.limit", "", Number { min: i64::MIN }),
    ("ksql.query.pull.enable.standby.reads", "false", Flag),
    ("ksql.query.pull.max.allowed.offset.lag", "", Number { min: 0 }),
    ("ksql.variable.substitution.enable", "true", Flag),
    ("ksql.streams.auto.offset.reset", "", Choice(&["earliest", "latest"])),
    (
        "ksql.streams.processing.guarantee",
        "at_least_once",
        Choice(&["at_least_once", "exactly_once", "exactly_once_v2"]),
    ),
    ("ksql.streams.commit.interval.ms", "2000", Number { min: 0 }),
    ("ksql.streams.cache.max.bytes.buffering", "10000000", Number { min: 0 }),
    ("ksql.streams.statestore.cache.max.bytes", "", Number { min: 0 }),
    ("ksql.streams.max.task.idle.ms", "0", Number { min: -1 }),
];

/// Settings of a query's Kafka clients. Their defaults are the server's client properties.
const OF_CLIENTS: &[(&str, &str, Kind)] = &[
    ("ksql.streams.batch.size", "", Number { min: 0 }),
    ("ksql.streams.compression.type", "", Choice(&["none", "gzip", "snappy", "lz4", "zstd"])),
    ("ksql.streams.delivery.timeout.ms", "", Number { min: 0 }),
    ("ksql.streams.fetch.max.wait.ms", "", Number { min: 0 }),
    ("ksql.streams.fetch.min.bytes", "", Number { min: 0 }),
    ("ksql.streams.isolation.level", "", Choice(&["read_committed", "read_uncommitted"])),
    ("ksql.streams.linger.ms", "", Number { min: 0 }),
    ("ksql.streams.max.partition.fetch.bytes", "", Number { min: 0 }),
    ("ksql.streams.max.request.size", "", Number { min: 0 }),
    ("ksql.streams.task.timeout.ms", "", Number { min: 0 }),
    ("ksql.streams.transaction.timeout.ms", "", Number { min: 1 }),
];

/// The keys of `StreamsConfig`, `ProducerConfig` and `ConsumerConfig` in Kafka 4.4, without those of [`CONNECTION_PREFIXES`].
const KAFKA_SETTINGS: &str = include_str!("kafka_settings.txt");
/// Stands for all settings of internal topics.
const TOPIC_SETTINGS: &str = "ksql.streams.topic.*";
const CLIENT_PREFIXES: &[&str] =
    &["consumer.", "producer.", "admin.", "main.consumer.", "restore.consumer.", "global.consumer."];
/// Ignoring one of these would leave a query less protected than its author expects.
const CONNECTION_PREFIXES: &[&str] =
    &["bootstrap.servers", "config.providers", "interceptor.", "sasl.", "security.", "ssl."];

/// A request cannot loosen these if the server has set them. As in ksqlDB, it can enable table scans for itself.
const LIMITS: &[&str] = &[
    INSERT_VALUES_ENABLED,
    SOURCE_TABLES_ENABLED,
    PULL_ENABLED,
    PULL_ROWS_MAX,
    QUERIES_MAX,
    "ksql.functions.collect_list.limit",
    "ksql.functions.collect_set.limit",
];

const ALWAYS_ON: Kind = Choice(&["true"]);

/// Settings of ksqlDB that scripts often have, and that change nothing here.
const WITHOUT_EFFECT: &[(&str, Kind)] = &[
    ("ksql.cast.strings.preserve.nulls", ALWAYS_ON),
    ("ksql.nested.error.set.null", ALWAYS_ON),
    ("ksql.headers.columns.enabled", ALWAYS_ON),
    ("ksql.lambdas.enabled", ALWAYS_ON),
    ("ksql.rowpartition.rowoffset.enabled", ALWAYS_ON),
    ("ksql.runtime.feature.shared.enabled", Flag),
    ("ksql.query.pull.interpreter.enabled", Flag),
    ("ksql.query.pull.limit.clause.enabled", ALWAYS_ON),
    ("ksql.query.pull.range.scan.enabled", Flag),
    ("ksql.query.push.v2.enabled", Flag),
    ("ksql.suppress.buffer.size.bytes", Number { min: -1 }),
    ("ksql.streams.num.stream.threads", Number { min: 1 }),
    ("ksql.streams.max.poll.records", Number { min: 1 }),
    ("ksql.streams.topology.optimization", Text),
];

/// The values that differ from the defaults. Names are those of ksqlDB.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Settings(BTreeMap<String, String>);

impl Settings {
    /// Sets a value. A setting of Kafka Streams may be named with or without `ksql.streams.`.
    ///
    /// # Errors
    /// If the name is unknown or the value is invalid.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), SqlError> {
        let (name, _, kind) = find(name).ok_or_else(|| unknown(name))?;
        let value = kind.normalize(value).map_err(|expected| {
            SqlError::new(format!("Invalid value '{value}' for {name}: expected {expected}"))
        })?;
        self.0.insert(name.to_owned(), value);
        Ok(())
    }

    /// Restores the default, and returns the previous value.
    ///
    /// # Errors
    /// If the name is unknown.
    pub fn unset(&mut self, name: &str) -> Result<Option<String>, SqlError> {
        let (name, ..) = find(name).ok_or_else(|| unknown(name))?;
        Ok(self.0.remove(name))
    }

    /// Checks the settings of a request against these, which are the server's.
    ///
    /// # Errors
    /// If the request enables what the server has disabled, or raises one of its limits.
    #[doc(hidden)]
    pub fn check_overrides(&self, overrides: &Self) -> Result<(), SqlError> {
        // `true` and negative numbers limit nothing.
        let allowance = |value: &str| if value == "false" { 0 } else { value.parse().unwrap_or(u64::MAX) };
        for (name, wanted) in overrides.overrides().filter(|(name, _)| LIMITS.contains(name)) {
            if let Some(limit) = self.0.get(name).filter(|limit| allowance(wanted) > allowance(limit)) {
                return Err(SqlError::new(format!("A request cannot override the server's {name}={limit}")));
            }
        }
        Ok(())
    }

    /// Whether a setting has this name.
    pub fn is_known(name: &str) -> bool {
        find(name).is_some()
    }

    /// Whether a server's configuration gives the default of this setting for `SET`, instead of a property of its Kafka clients.
    #[doc(hidden)]
    pub fn is_session_default(name: &str) -> bool {
        find(name).is_some_and(|(name, ..)| own().any(|(known, ..)| known == name))
    }

    /// A warning for each setting of Kafka that is set, and that no query applies.
    #[doc(hidden)]
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let ignored = self
            .0
            .keys()
            .filter(|name| own().chain(OF_CLIENTS.iter().copied()).all(|(known, ..)| known != *name));
        ignored.map(|name| format!("The setting {name} has no effect on a single query"))
    }

    /// The value or the default, if there is one. Flags and choices are in lower case.
    pub fn get(&self, name: &str) -> Option<&str> {
        let (name, default, _) = find(name)?;
        Some(self.0.get(name).map_or(default, String::as_str)).filter(|value| !value.is_empty())
    }

    /// Whether a flag is true.
    pub fn flag(&self, name: &str) -> bool {
        self.get(name) == Some("true")
    }

    /// The value of a numeric setting.
    pub fn number(&self, name: &str) -> Option<i64> {
        self.get(name)?.parse().ok()
    }

    /// All settings that have an effect, with their values.
    pub fn list(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        DEFINITIONS.iter().chain(OF_CLIENTS).map(|(name, ..)| (*name, self.get(name)))
    }

    /// The values that have been set.
    pub fn overrides(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// These settings with the defaults written out, so that other defaults of a later release do not change a stored query.
    pub(crate) fn fixed(&self) -> Self {
        Self(self.list().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))).collect())
    }

    pub(crate) fn for_expressions(&self) -> &klamm_sql_expr::Settings {
        &self.0
    }

    /// Rejects a feature whose flag is false.
    pub(crate) fn require(&self, flag: &str, feature: &str) -> Result<(), SqlError> {
        if self.flag(flag) {
            return Ok(());
        }
        Err(SqlError::new(format!("{feature} is disabled")).with_hint(format!("Set {flag} to true.")))
    }
}

impl Kind {
    /// The canonical form of a value, or a description of the valid ones.
    fn normalize(self, value: &str) -> Result<String, String> {
        let word = value.trim().to_ascii_lowercase();
        match self {
            Flag => Choice(&["true", "false"]).normalize(value),
            Choice(choices) if choices.contains(&word.as_str()) => Ok(word),
            Choice(choices) => Err(choices.join(" or ")),
            Number { min } if word.parse().is_ok_and(|number: i64| number >= min) => Ok(word),
            Number { min: i64::MIN } => Err("a whole number".to_owned()),
            Number { min } => Err(format!("a whole number of at least {min}")),
            Format => match word.to_ascii_uppercase().parse::<FormatKind>() {
                Ok(kind) => Ok(kind.name().to_owned()),
                Err(_) => Err("the name of a format, such as JSON".to_owned()),
            },
            Text => Ok(value.to_owned()),
        }
    }
}

fn all() -> impl Iterator<Item = (&'static str, &'static str, Kind)> {
    own().chain(OF_CLIENTS.iter().copied()).chain(KAFKA_SETTINGS.lines().map(|name| (name, "", Text)))
}

/// A name without the prefixes of Kafka Streams and of a client.
fn short_name(name: &str) -> &str {
    let name = name.strip_prefix(STREAMS_PREFIX).unwrap_or(name);
    CLIENT_PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name)
}

fn own() -> impl Iterator<Item = (&'static str, &'static str, Kind)> {
    DEFINITIONS.iter().copied().chain(WITHOUT_EFFECT.iter().map(|(name, kind)| (*name, "", *kind)))
}

fn find(name: &str) -> Option<(&'static str, &'static str, Kind)> {
    let short = short_name(name);
    if short.starts_with("topic.") {
        return Some((TOPIC_SETTINGS, "", Text));
    }
    all().find(|(known, ..)| *known == name || known.strip_prefix(STREAMS_PREFIX) == Some(short))
}

fn unknown(name: &str) -> SqlError {
    if CONNECTION_PREFIXES.iter().any(|prefix| short_name(name).starts_with(prefix)) {
        return SqlError::new(format!("The setting '{name}' cannot be changed by a request"))
            .with_hint("All queries use the server's connection to Kafka.");
    }

    let names = all().flat_map(|(known, ..)| [known, known.trim_start_matches(STREAMS_PREFIX)]);
    SqlError::new(format!("Unknown setting '{name}'")).suggest(name, names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_can_only_tighten_a_limit_of_the_server() {
        for (name, server, request, is_allowed) in [
            (PULL_ENABLED, "false", " TRUE", false),
            (INSERT_VALUES_ENABLED, "true", "false", true),
            (QUERIES_MAX, "20", "20", true),
            (PULL_ROWS_MAX, "20", "100", false),
            ("ksql.functions.collect_set.limit", "20", "-1", false),
            (SCAN_ENABLED, "false", "true", true),
        ] {
            let [server, request] = [server, request].map(|value| {
                let mut settings = Settings::default();
                settings.set(name, value).unwrap();
                settings
            });
            assert_eq!(server.check_overrides(&request).is_ok(), is_allowed, "{name}");
            assert!(Settings::default().check_overrides(&request).is_ok(), "{name}");
        }
    }
}
