//! The keys of the connector.

use std::time::Duration;

use klamm_common::config::SecretText;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Kind, Schema, Validator,
};
use klamm_connect_database::{Dialect, Placeholder, Target};
use klamm_service::config::keys::{choice, flag, number, text};
use klamm_wire::Str;

use crate::debezium::keys::{self, group};
use crate::debezium::{Filter, Flavor, Options, SnapshotMode, optional, required, source_schema};

const FLAVOR: Flavor = Flavor { name: "postgresql", namespace: "schema", port: "5432" };

pub(super) const DROPS_SLOT: &str = "slot.drop.on.stop";
const AUTOCREATE: &str = "publication.autocreate.mode";

/// Keys that are accepted only without a value, or with one of these.
const UNSUPPORTED: &[(&str, &[&str])] = &[
    ("database.connection.factory.class", &[]),
    ("replica.identity.autoset.values", &[]),
    ("slot.stream.params", &[]),
    ("xmin.fetch.interval.ms", &["0"]),
];

/// Keys that begin with `database.`, and are not properties of the JDBC driver.
const NOT_OF_DRIVER: &[&str] =
    &["hostname", "port", "user", "password", "dbname", "query.timeout.ms", "server.id"];

/// `publication.autocreate.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Autocreate {
    AllTables,
    Filtered,
    NoTables,
    Disabled,
}

/// A valid configuration.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) options: Options,
    pub(super) target: Target,
    pub(super) database: Str,
    pub(super) slot: Str,
    pub(super) publication: Str,
    pub(super) autocreate: Autocreate,
    pub(super) status_interval_ms: i64,
    pub(super) confirms: bool,
    pub(super) message_prefixes: Filter,
    /// The schema of `source`.
    pub(super) source: Schema,
}

impl Settings {
    pub(super) fn parse(config: &Config, access: &Access) -> Result<Self, ConfigError> {
        keys::refuse(config, UNSUPPORTED)?;
        let options = Options::parse(FLAVOR, &definition(), config)?;
        let values = &options.settings;
        let text = |key| values.text(key).unwrap_or_default();
        let modes = [
            ("filtered", Autocreate::Filtered),
            ("no_tables", Autocreate::NoTables),
            ("disabled", Autocreate::Disabled),
        ];
        let autocreate = modes.into_iter().find(|(name, _)| values.is(AUTOCREATE, name));
        // A publication of all tables makes the server refuse updates of those without a key. With decoderbufs, nobody expects one.
        let is_expected = values.is("plugin.name", "pgoutput") || config.contains_key(AUTOCREATE);
        let otherwise = if is_expected { Autocreate::AllTables } else { Autocreate::Disabled };
        let own = [
            required("schema", Kind::String),
            required("table", Kind::String),
            optional("txId", Kind::Int64),
            optional("lsn", Kind::Int64),
            optional("xmin", Kind::Int64),
            optional("origin", Kind::String),
            optional("origin_lsn", Kind::Int64),
        ];
        Ok(Self {
            target: target(&options, config, access)?,
            database: text("database.dbname").into(),
            slot: text("slot.name").into(),
            publication: text("publication.name").into(),
            autocreate: autocreate.map_or(otherwise, |(_, mode)| mode),
            status_interval_ms: values.integer("status.update.interval.ms").unwrap_or_default(),
            confirms: values.boolean("flush.lsn.source") && !values.is("lsn.flush.mode", "manual"),
            message_prefixes: Filter::of(values, "message.prefix")?,
            source: source_schema(FLAVOR, own),
            options,
        })
    }

    pub(super) fn is_on(&self, key: &str) -> bool {
        self.options.settings.boolean(key)
    }

    pub(super) fn is(&self, key: &str, choice: &str) -> bool {
        self.options.settings.is(key, choice)
    }

    pub(super) fn takes_snapshots(&self) -> bool {
        !matches!(self.options.snapshot_mode, SnapshotMode::NoData | SnapshotMode::Never)
    }

    pub(super) fn streams(&self) -> bool {
        self.options.snapshot_mode != SnapshotMode::InitialOnly
    }
}

pub(super) fn definition() -> ConfigDef {
    let definition = group(keys::definition(FLAVOR), "Connection", connection());
    let definition = group(definition, "Replication", replication());
    let locking = choice(
        "snapshot.locking.mode",
        &["shared", "none"],
        "Whether a snapshot first locks out ALTER TABLE.",
    );
    let prefixes = [
        text(
            "message.prefix.include.list",
            "Regular expressions for the only logical decoding messages to capture.",
        ),
        text(
            "message.prefix.exclude.list",
            "Regular expressions for logical decoding messages not to capture.",
        ),
    ];
    group(group(group(definition, "Snapshot", [locking]), "Filters", prefixes), "Types", types())
}

fn connection() -> [ConfigKey; 7] {
    let modes = &["prefer", "disable", "allow", "require", "verify-ca", "verify-full"];
    [
        text("database.dbname", "The database.").required().validator(Validator::NonEmpty),
        choice("database.sslmode", modes, "Whether the connection uses TLS, and how the server is verified."),
        text("database.sslrootcert", "A PEM file of trusted CAs."),
        text("database.sslcert", "The file of the client's certificate."),
        text("database.sslkey", "The file of the client's private key."),
        ConfigKey::new("database.sslpassword", ConfigType::Password, "The password of the private key."),
        number(
            "database.query.timeout.ms",
            "600000",
            0,
            "The longest wait for the result of a query. 0 is no limit.",
        ),
    ]
}

fn replication() -> [ConfigKey; 11] {
    let strategies = &["trust_offset", "trust_slot", "trust_greater_lsn", "no_validation"];
    [
        choice(
            "plugin.name",
            &["pgoutput", "decoderbufs"],
            "The output plugin. pgoutput is used in both cases.",
        ),
        flag(
            DROPS_SLOT,
            "false",
            "Whether the slot is dropped when the task stops. Changes until its next start are lost.",
        ),
        text("slot.name", "The replication slot. Each connector needs its own.")
            .default("debezium")
            .validator(Validator::Custom(check_slot_name)),
        flag("slot.failover", "false", "Whether a new slot is synchronized to standbys, from PostgreSQL 17."),
        text("publication.name", "The publication.")
            .default("dbz_publication")
            .validator(Validator::Custom(|name| Dialect::Postgres.check_name(name))),
        choice(
            AUTOCREATE,
            &["all_tables", "filtered", "no_tables", "disabled"],
            "How a missing publication is created. With filtered, its tables also follow the filters.",
        ),
        flag(
            "publish.via.partition.root",
            "false",
            "Whether a new publication reports partitions as their table.",
        ),
        choice(
            "offset.mismatch.strategy",
            strategies,
            "Where to continue if the slot and the stored offset differ.",
        ),
        number("status.update.interval.ms", "10000", 1, "The time between status updates to the server."),
        flag("flush.lsn.source", "true", "Whether the connector confirms committed offsets to the slot."),
        choice(
            "lsn.flush.mode",
            &["connector", "connector_and_driver", "manual"],
            "With manual, it confirms none.",
        ),
    ]
}

fn types() -> [ConfigKey; 5] {
    [
        choice("interval.handling.mode", &["numeric", "string"], "The type of intervals."),
        choice("hstore.handling.mode", &["json", "map"], "The type of hstore values."),
        number("money.fraction.digits", "2", 0, "The scale of money.").validator(Validator::Range(0, 18)),
        flag(
            "include.unknown.datatypes",
            "false",
            "Whether the text of unsupported types is delivered as bytes.",
        ),
        text(Placeholder::KEY, "The value of a TOAST column that an update has not changed.")
            .default(Placeholder::DEFAULT),
    ]
}

pub(super) fn accepts(key: &str) -> bool {
    keys::accepts(key) || driver_property(key).is_some() || UNSUPPORTED.iter().any(|(name, _)| *name == key)
}

fn check_slot_name(name: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    if (1..=63).contains(&name.len()) && name.bytes().all(is_allowed) {
        Ok(())
    } else {
        Err("The name of a slot has 1 to 63 lower-case letters, digits and underscores".into())
    }
}

pub(super) fn warnings(config: &Config) -> Vec<ConfigError> {
    let mut warnings = keys::warnings(config);
    let Ok(settings) = Settings::parse(config, &Access::default()) else { return warnings };

    if settings.is("plugin.name", "decoderbufs") {
        warnings.push(ConfigError::new(
            "plugin.name",
            "pgoutput replaces decoderbufs, and needs a publication and a slot of its own",
        ));
    }
    if settings.is_on(DROPS_SLOT) {
        warnings.push(ConfigError::new(
            DROPS_SLOT,
            format!("With {DROPS_SLOT}, changes are lost whenever the task restarts"),
        ));
    }
    warnings.extend(
        settings.target.warnings.into_iter().map(|message| ConfigError::new("database.hostname", message)),
    );
    warnings
}

/// Debezium passes these keys to the JDBC driver.
fn driver_property(key: &str) -> Option<&str> {
    let name =
        key.strip_prefix("database.").filter(|name| !NOT_OF_DRIVER.contains(name) && !name.contains('.'));
    name.or_else(|| key.strip_prefix("driver."))
}

fn target(options: &Options, config: &Config, access: &Access) -> Result<Target, ConfigError> {
    let values = &options.settings;
    let text = |key| values.text(key).unwrap_or_default();
    let mut target =
        Target::new(Dialect::Postgres, text("database.hostname").trim_matches(['[', ']']), access);
    target.port = values.integer("database.port").unwrap_or_default() as u16;
    target
        .follow_primary(text("database.hostname"))
        .map_err(|reason| ConfigError::new("database.hostname", reason))?;
    (target.database, target.user) = (text("database.dbname").into(), text("database.user").into());
    target.password = config.get("database.password").map(|password| SecretText::new(password.as_str()));
    let timeout_ms = values.integer("database.query.timeout.ms").filter(|ms| *ms > 0);
    target.timeout = timeout_ms.map(|ms| Duration::from_millis(ms.cast_unsigned()));
    target.initial_statements = options.initial_statements();
    let config = keys::modernize(config);
    let properties = || {
        let set = config.iter().filter(|(_, value)| !value.trim().is_empty());
        set.filter_map(|(key, value)| Some((key, (driver_property(key)?, value.trim()))))
    };
    // Each is tried alone first, so that an error names its key.
    for (key, property) in properties() {
        target.clone().set_properties([property]).map_err(|reason| ConfigError::new(key, reason))?;
    }
    let all = properties().map(|(_, property)| property);
    target.set_properties(all).map_err(|reason| ConfigError::new("database.sslmode", reason))?;
    Ok(target)
}
