//! The values of the common keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_connect_api::{Config, ConfigDef, ConfigError, Error, Position, Settings};
use klamm_connect_database::Placeholder;
use klamm_connect_transforms::NameAdjustment;
use klamm_service::Backoff;
use klamm_wire::Str;

use super::filter::{Filter, Patterns};
use super::incremental::SignalSettings;
use super::mapper::Mappers;
use super::table::TableId;
use super::types::{BinaryMode, DecimalMode, TimeMode};
use super::{Flavor, keys, names};

const FIRST_RECONNECT_MS: u32 = 100;

/// When existing rows are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SnapshotMode {
    /// If no snapshot has been completed.
    Initial,
    /// As `Initial`, and no changes follow.
    InitialOnly,
    /// Never. Changes begin with the first start.
    NoData,
    /// Never. Debezium's older mode, whose meaning depends on the connector.
    Never,
    /// At every start of the task.
    Always,
    /// As `Initial`, and when the stored position is no longer available.
    WhenNeeded,
}

/// A valid configuration.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    pub(crate) flavor: Flavor,
    /// The values of all keys of the connector's definition, under their present names.
    pub(crate) settings: Settings,
    pub(crate) prefix: Str,
    pub(crate) snapshot_mode: SnapshotMode,
    pub(crate) decimal: DecimalMode,
    pub(crate) time: TimeMode,
    pub(crate) binary: BinaryMode,
    pub(crate) placeholder: Placeholder,
    pub(crate) signals: SignalSettings,
    pub(super) namespaces: Filter,
    pub(super) tables: Filter,
    pub(super) columns: Filter,
    pub(super) mappers: Mappers,
    pub(super) typed_columns: Patterns,
    pub(super) typed_types: Patterns,
    /// Qualified columns, in the order in which they form keys.
    pub(super) key_columns: Patterns,
    pub(super) schema_names: NameAdjustment,
    pub(super) field_names: NameAdjustment,
    snapshot_tables: Patterns,
    snapshot_queries: BTreeMap<String, Str>,
}

impl Options {
    /// Reads a configuration, which may have old names. `definition` extends [`keys::definition`].
    pub(crate) fn parse(
        flavor: Flavor,
        definition: &ConfigDef,
        config: &Config,
    ) -> Result<Self, ConfigError> {
        let config = keys::modernize(config);
        keys::refuse_unsupported(&config)?;
        let settings = definition.parse(&config)?;
        let prefix = settings.text("topic.prefix").filter(|prefix| !prefix.is_empty()).ok_or_else(|| {
            let message = "Missing required configuration \"topic.prefix\" which has no default value.";
            ConfigError::new("topic.prefix", message)
        })?;
        Ok(Self {
            flavor,
            prefix: prefix.into(),
            snapshot_mode: snapshot_mode(&settings),
            decimal: DecimalMode::of(&settings),
            time: TimeMode::of(&settings),
            binary: BinaryMode::of(&settings),
            placeholder: Placeholder::of(&config)?,
            signals: SignalSettings::parse(&config)?,
            namespaces: Filter::of(&settings, flavor.namespace)?,
            tables: Filter::of(&settings, "table")?,
            columns: Filter::of(&settings, "column")?,
            mappers: Mappers::of(&config)?,
            typed_columns: Patterns::of(&settings, "column.propagate.source.type")?,
            typed_types: Patterns::of(&settings, "datatype.propagate.source.type")?,
            key_columns: key_columns(&settings)?,
            schema_names: NameAdjustment::of_mode(
                settings.text("schema.name.adjustment.mode").unwrap_or_default(),
            ),
            field_names: NameAdjustment::of_mode(
                settings.text("field.name.adjustment.mode").unwrap_or_default(),
            ),
            snapshot_tables: Patterns::of(&settings, "snapshot.include.collection.list")?,
            snapshot_queries: snapshot_queries(&settings, &config)?,
            settings,
        })
    }

    /// The source partition.
    pub(crate) fn partition(&self) -> Arc<Position> {
        Arc::new(vec![("server".into(), (*self.prefix).into())])
    }

    /// Whether the filters admit a table. The connector leaves out the server's own tables.
    pub(crate) fn captures(&self, table: &TableId) -> Result<bool, Error> {
        Ok(self.signals.is_table(table)
            || self.namespaces.admits(&table.namespace)? && self.tables.admits(&table.to_string())?)
    }

    /// The topic of a table's change events.
    pub(crate) fn topic(&self, table: &TableId) -> Str {
        let delimiter = self.settings.text("topic.delimiter").unwrap_or_default();
        names::topic(&[&*self.prefix, &table.namespace, &table.name].join(delimiter))
    }

    /// Whether a snapshot reads a captured table.
    pub(crate) fn snapshots(&self, table: &TableId) -> Result<bool, Error> {
        Ok(self.snapshot_tables.is_empty() || self.snapshot_tables.matches(&table.to_string())?)
    }

    /// The user's query for the snapshot of a table.
    pub(crate) fn snapshot_query(&self, table: &TableId) -> Option<&Str> {
        self.snapshot_queries.get(&table.to_string())
    }

    /// Those of `database.initial.statements`. Semicolons separate them, and a doubled one is a character.
    pub(crate) fn initial_statements(&self) -> Vec<String> {
        let text = self.settings.text("database.initial.statements").unwrap_or_default().replace(";;", "\0");
        text.split(';').map(|sql| sql.trim().replace('\0', ";")).filter(|sql| !sql.is_empty()).collect()
    }

    /// The waits between reconnects.
    pub(crate) fn backoff(&self) -> Backoff {
        let most = self.settings.integer("retriable.restart.connector.wait.ms").unwrap_or_default();
        Backoff::new(FIRST_RECONNECT_MS, most as u32)
    }

    /// Whether `errors.max.retries` allows another attempt after the failures that `backoff` has counted.
    pub(crate) fn may_retry(&self, backoff: &Backoff) -> bool {
        self.settings
            .integer("errors.max.retries")
            .is_none_or(|most| most < 0 || most > backoff.failures().into())
    }
}

fn snapshot_mode(settings: &Settings) -> SnapshotMode {
    let modes = [
        ("initial_only", SnapshotMode::InitialOnly),
        ("no_data", SnapshotMode::NoData),
        ("never", SnapshotMode::Never),
        ("always", SnapshotMode::Always),
        ("when_needed", SnapshotMode::WhenNeeded),
    ];
    let found = modes.into_iter().find(|(name, _)| settings.is("snapshot.mode", name));
    found.map_or(SnapshotMode::Initial, |(_, mode)| mode)
}

fn key_columns(settings: &Settings) -> Result<Patterns, ConfigError> {
    const KEY: &str = "message.key.columns";
    let mut patterns = Vec::new();
    for entry in settings.text(KEY).unwrap_or_default().split(';').filter(|entry| !entry.trim().is_empty()) {
        let (table, columns) = entry.split_once(':').ok_or_else(|| {
            ConfigError::new(KEY, format!("Invalid entry {entry} in {KEY}: expected TABLE:COLUMN,COLUMN"))
        })?;
        patterns
            .extend(columns.split(',').map(|column| format!(r"(?:{})\.(?:{})", table.trim(), column.trim())));
    }
    Patterns::parse(KEY, &patterns.join(","))
}

fn snapshot_queries(settings: &Settings, config: &Config) -> Result<BTreeMap<String, Str>, ConfigError> {
    const KEY: &str = "snapshot.select.statement.overrides";
    let query = |table: &str| match config.get(&format!("{KEY}.{table}")) {
        Some(query) => Ok((table.replace(['"', '`'], ""), query.trim().trim_end_matches(';').into())),
        None => Err(ConfigError::new(KEY, format!("{KEY} names {table}, but {KEY}.{table} is not set"))),
    };
    settings.list(KEY).into_iter().filter(|table| !table.is_empty()).map(query).collect()
}
