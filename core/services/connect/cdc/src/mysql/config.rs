//! The keys of the MySQL connector.

use klamm_connect_api::client::{is_connection_key, with_prefix};
use klamm_connect_api::remote::TlsMode;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Error, Settings, Validator,
};
use klamm_connect_database::{Dialect, Target};
use klamm_service::ClusterProperties;
use klamm_service::config::keys::{choice, flag, number, text};
use klamm_wire::Str;

use super::values::Modes;
use crate::debezium::keys::{self, group};
use crate::debezium::{Flavor, Options, TableId};

const FLAVOR: Flavor = Flavor { name: "mysql", namespace: "database", port: "3306" };
pub(super) const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];
pub(super) const SERVER_ID: &str = "database.server.id";

const HISTORY: &str = "schema.history.internal";
const HISTORY_TOPIC: &str = "schema.history.internal.kafka.topic";
const HISTORY_SERVERS: &str = "schema.history.internal.kafka.bootstrap.servers";
const SSL_MODE: &str = "database.ssl.mode";
const LOCKING: &str = "snapshot.locking.mode";

const UNSUPPORTED: &[(&str, &[&str])] = &[
    (
        HISTORY,
        &[
            "io.debezium.storage.kafka.history.KafkaSchemaHistory",
            "io.debezium.relational.history.KafkaDatabaseHistory",
        ],
    ),
    ("gtid.source.includes", &[]),
    ("gtid.source.excludes", &[]),
    ("gtid.ignore.on.recovery", &["false"]),
    ("binlog.buffer.size", &["0"]),
    ("connector.adapter", &["mysql", "mariadb"]),
];

const SNAPSHOT_MODES: &[&str] = &[
    "initial",
    "initial_only",
    "no_data",
    "always",
    "when_needed",
    "recovery",
    "schema_only",
    "schema_only_recovery",
];
const TIME_MODES: &[&str] =
    &["adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"];
const LOCKING_MODES: &[&str] = &["minimal", "extended", "none", "minimal_percona"];
const SSL_MODES: &[&str] = &[
    "preferred",
    "disabled",
    "required",
    "verify_ca",
    "verify_identity",
    "disable",
    "trust",
    "verify-ca",
    "verify-full",
];

/// How long a snapshot blocks writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Locking {
    None,
    /// Until it has its position and the definitions.
    Minimal,
    /// Until its end.
    Extended,
}

/// A valid configuration.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) name: Str,
    pub(super) options: Options,
    pub(super) modes: Modes,
    pub(super) target: Target,
    pub(super) server_id: u32,
    pub(super) locking: Locking,
    pub(super) history: HistorySetup,
}

#[derive(Clone, Debug)]
pub(super) struct HistorySetup {
    pub(super) topic: Str,
    pub(super) cluster: ClusterProperties,
}

impl Setup {
    pub(super) fn parse(config: &Config, access: &Access) -> Result<Self, ConfigError> {
        let is_mariadb = config.get("connector.class").is_some_and(|class| class.contains("MariaDb"));
        let flavor = if is_mariadb { Flavor { name: "mariadb", ..FLAVOR } } else { FLAVOR };
        let options = Options::parse(flavor, &definition(), config)?;
        let (config, settings) = (keys::modernize(config), &options.settings);
        keys::refuse(&config, UNSUPPORTED)?;
        let locking = match () {
            () if settings.is(LOCKING, "none") => Locking::None,
            () if settings.is(LOCKING, "extended") => Locking::Extended,
            () => Locking::Minimal,
        };
        let mut target = target(settings, &config, access)?;
        target.initial_statements = options.initial_statements();
        Ok(Self {
            name: config.get("name").map_or("", String::as_str).into(),
            modes: Modes::of(&options),
            target,
            server_id: settings.integer(SERVER_ID).unwrap_or_default() as u32,
            locking,
            history: history(settings, &config)?,
            options,
        })
    }

    pub(super) fn captures(&self, table: &TableId) -> Result<bool, Error> {
        Ok(!SYSTEM_DATABASES.contains(&&*table.namespace) && self.options.captures(table)?)
    }

    pub(super) fn heartbeat_action(&self) -> Option<&str> {
        self.options.settings.text("heartbeat.action.query").filter(|sql| !sql.is_empty())
    }

    /// Whether a lost schema history is replaced by the present definitions.
    pub(super) fn recovers(&self) -> bool {
        ["recovery", "schema_only_recovery"]
            .iter()
            .any(|mode| self.options.settings.is("snapshot.mode", mode))
    }
}

/// The keys of the history are not marked as required, because they may have their old names.
pub(super) fn definition() -> ConfigDef {
    let server_id = ConfigKey::new(SERVER_ID, ConfigType::Long, "An id that no other server or replica has.");
    let password = |name, documentation| ConfigKey::new(name, ConfigType::Password, documentation);
    let connection = [
        server_id.required().validator(Validator::Range(1, u32::MAX.into())),
        choice(SSL_MODE, SSL_MODES, "Whether TLS is used, and how the server is verified."),
        text("database.ssl.truststore", "A JKS, PKCS12 or PEM file with the trusted CAs."),
        password("database.ssl.truststore.password", "The password of the truststore."),
        text("database.ssl.keystore", "A JKS or PKCS12 file with the client's certificate and key."),
        password("database.ssl.keystore.password", "The password of the keystore."),
    ];
    let snapshot = [
        choice("snapshot.mode", SNAPSHOT_MODES, "When existing rows are read."),
        choice(LOCKING, LOCKING_MODES, "How long a snapshot blocks writers."),
        number("snapshot.lock.timeout.ms", "10000", 0, "The longest wait for the lock of a snapshot."),
    ];
    let types = [
        choice("time.precision.mode", TIME_MODES, "The types of dates and times."),
        choice("bigint.unsigned.handling.mode", &["long", "precise"], "The type of BIGINT UNSIGNED."),
        flag("enable.time.adjuster", "true", "Whether the years 0 to 99 mean 1970 to 2069."),
    ];
    let events = [
        flag(
            "include.schema.changes",
            "true",
            "Whether DDL statements go to the topic that topic.prefix names.",
        ),
        flag("include.query", "false", "Whether events have their statement, if the binlog has it."),
    ];
    let history = [
        text(HISTORY_TOPIC, "Required. The topic with the definitions of the tables."),
        text(HISTORY_SERVERS, "Required. The brokers of that topic."),
        flag(
            "schema.history.internal.store.only.captured.tables.ddl",
            "false",
            "Whether schema change events are limited to captured tables. The history always has all tables.",
        ),
        choice(
            "inconsistent.schema.handling.mode",
            &["fail", "warn", "skip"],
            "What happens to a change that lacks its table's definition, or is logged as a statement.",
        ),
    ];
    let definition = group(group(keys::definition(FLAVOR), "Connection", connection), "Snapshot", snapshot);
    group(group(group(definition, "Types", types), "Events", events), "Schema history", history)
}

pub(super) fn accepts(key: &str) -> bool {
    let is_of_client = |role| key.starts_with(&format!("{HISTORY}.{role}."));
    keys::accepts(key)
        || UNSUPPORTED.iter().any(|(name, _)| *name == key)
        || ["producer", "consumer"].into_iter().any(is_of_client)
        || tls_property(key).is_some()
}

/// Debezium gives its driver all keys under `database.` and `driver.`. Only those for encryption have an effect on the events or on security.
fn tls_property(key: &str) -> Option<&str> {
    let name = key.strip_prefix("database.").or_else(|| key.strip_prefix("driver."))?;
    let is_for_tls = ["ssl", "tls", "certificate", "publickey"]
        .iter()
        .any(|word| name.to_ascii_lowercase().contains(word));
    (is_for_tls && !name.contains('.')).then_some(name)
}

fn target(settings: &Settings, config: &Config, access: &Access) -> Result<Target, ConfigError> {
    let mut target =
        Target::new(Dialect::MySql, settings.text("database.hostname").unwrap_or_default(), access);
    target.port = settings.integer("database.port").unwrap_or_default() as u16;
    target
        .follow_primary(settings.text("database.hostname").unwrap_or_default())
        .map_err(|reason| ConfigError::new("database.hostname", reason))?;
    let is_pem = settings
        .text("database.ssl.truststore")
        .is_some_and(|it| it.ends_with(".pem") || it.ends_with(".crt"));
    let own = [
        ("database.user", "user"),
        ("database.password", "password"),
        (SSL_MODE, "sslMode"),
        ("database.ssl.truststore", if is_pem { "sslrootcert" } else { "trustStore" }),
        ("database.ssl.truststore.password", "trustStorePassword"),
        ("database.ssl.keystore", "keyStore"),
        ("database.ssl.keystore.password", "keyStorePassword"),
    ];
    let own = own.into_iter().filter(|(key, _)| config.contains_key(*key));
    let own =
        own.filter_map(|(key, name)| Some((name, settings.text(key).filter(|value| !value.is_empty())?)));
    let passed = config.iter().filter_map(|(key, value)| Some((tls_property(key)?, value.trim())));
    target.set_properties(passed.chain(own)).map_err(|reason| ConfigError::new(SSL_MODE, reason))?;
    // As in Debezium, a truststore makes every TLS connection verify the server.
    let has_trust =
        target.tls.ca_file.is_some() || target.tls.properties.contains_key("ssl.truststore.location");
    if has_trust && matches!(target.tls.mode, TlsMode::Preferred | TlsMode::Required) {
        target.tls.mode = TlsMode::VerifyCa;
    }
    Ok(target)
}

/// The producer and the consumer share their connection properties.
fn history(settings: &Settings, config: &Config) -> Result<HistorySetup, ConfigError> {
    let required = |key: &str| {
        let message = format!("Missing required configuration \"{key}\" which has no default value.");
        settings.text(key).filter(|value| !value.is_empty()).ok_or_else(|| ConfigError::new(key, message))
    };
    let topic = required(HISTORY_TOPIC)?;
    if settings.boolean("include.schema.changes") && settings.text("topic.prefix") == Some(topic) {
        let message =
            format!("{HISTORY_TOPIC} must differ from topic.prefix, the topic of schema change events");
        return Err(ConfigError::new(HISTORY_TOPIC, message));
    }
    let mut properties = with_prefix(config, &format!("{HISTORY}.producer."));
    for (name, value) in with_prefix(config, &format!("{HISTORY}.consumer.")) {
        let key = format!("{HISTORY}.consumer.{name}");
        if is_connection_key(&name)
            && properties.insert(name, value.clone()).is_some_and(|other| other != value)
        {
            return Err(ConfigError::new(
                &key,
                format!("{key} must have the same value as the key of the producer"),
            ));
        }
    }
    properties.retain(|name, _| is_connection_key(name));
    let cluster = ClusterProperties::default().untrusted([("bootstrap.servers", required(HISTORY_SERVERS)?)]);
    Ok(HistorySetup { topic: topic.into(), cluster: cluster.untrusted(properties) })
}
