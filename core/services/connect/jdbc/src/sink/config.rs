//! The keys of the three sink classes.

use std::collections::BTreeSet;

use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, Settings};
use klamm_connect_database::{Dialect, Placeholder, Role, TableName};
use klamm_connect_transforms::PlainJson;
use klamm_service::config::keys::{choice, flag};

use super::naming::Naming;
use crate::connection::{
    Connection, Vendor, invalid, list, number, refuse_others, retries, retry_keys, text,
};
use crate::flaw::Flaw;
use crate::link::Retries;

pub(super) const OFFSETS_TABLE: &str = "klamm.offsets.table";
const EXACT: &str = "klamm.exact.values";

/// Keys that are accepted only with the value that describes what Klamm does.
const FIXED: [(&str, &str); 7] = [
    ("table.naming.strategy", "io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy"),
    ("collection.naming.strategy", "io.debezium.sink.naming.DefaultCollectionNamingStrategy"),
    ("column.naming.strategy", "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy"),
    ("cloud.events.schema.name.pattern", ""),
    ("timestamp.fields.list", ""),
    ("date.timezone", "UTC"),
    ("date.calendar.system", "PROLEPTIC_GREGORIAN"),
];

/// Debezium's earlier names, with the current ones.
const RENAMED: [(&str, &str); 3] = [
    ("table.name.format", "collection.name.format"),
    ("database.time_zone", "use.time.zone"),
    ("connection.user", "connection.username"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InsertMode {
    Insert,
    Upsert,
    Update,
}

/// Where the primary key comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyMode {
    None,
    Kafka,
    RecordKey,
    RecordValue,
    RecordHeader,
}

#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) vendor: Vendor,
    pub(super) connection: Connection,
    pub(super) naming: Naming,
    pub(super) insert_mode: InsertMode,
    pub(super) key_mode: KeyMode,
    pub(super) key_fields: Vec<String>,
    pub(super) filter: FieldFilter,
    pub(super) creates: bool,
    pub(super) evolves: bool,
    pub(super) deletes: bool,
    pub(super) truncates: bool,
    pub(super) skips_tombstones: bool,
    pub(super) replaces_null: bool,
    pub(super) reduces: bool,
    pub(super) is_exact: bool,
    pub(super) placeholder: Placeholder,
    pub(super) batch_size: usize,
    pub(super) retries: Retries,
    pub(super) offsets_table: Option<TableName>,
    pub(super) flaw: Option<Flaw>,
}

/// Entries are `FIELD` or, for Debezium, `TOPIC:FIELD`.
#[derive(Clone, Debug, Default)]
pub(super) struct FieldFilter {
    included: BTreeSet<String>,
    excluded: BTreeSet<String>,
}

impl FieldFilter {
    pub(super) fn keeps(&self, topic: &str, field: &str) -> bool {
        let has =
            |names: &BTreeSet<String>| names.contains(field) || names.contains(&format!("{topic}:{field}"));
        (self.included.is_empty() || has(&self.included))
            && (self.excluded.is_empty() || !has(&self.excluded))
    }
}

/// The keys that have the same meaning under different names.
struct Names {
    key_mode: &'static str,
    key_fields: &'static str,
    included: &'static str,
    retries: &'static str,
    delay: &'static str,
}

fn names(vendor: Vendor) -> Names {
    match vendor {
        Vendor::Debezium => Names {
            key_mode: "primary.key.mode",
            key_fields: "primary.key.fields",
            included: "field.include.list",
            retries: "flush.max.retries",
            delay: "flush.retry.delay.ms",
        },
        Vendor::Confluent | Vendor::Aiven => Names {
            key_mode: "pk.mode",
            key_fields: "pk.fields",
            included: "fields.whitelist",
            retries: "max.retries",
            delay: "retry.backoff.ms",
        },
    }
}

pub(super) fn definition(vendor: Vendor) -> ConfigDef {
    let names = names(vendor);
    let key_modes = &["none", "kafka", "record_key", "record_value", "record_header"];
    let (batch_size, delay_ms) = if vendor == Vendor::Debezium { ("500", "1000") } else { ("3000", "3000") };
    let common = Connection::definition(vendor)
        .key(choice(
            "insert.mode",
            &["insert", "upsert", "update", "multi"],
            "The statement that writes a record.",
        ))
        .key(choice(names.key_mode, key_modes, "Where the primary key of a row comes from."))
        .key(list(
            names.key_fields,
            "The fields of the primary key. Without a value, all fields of its source.",
        ))
        .key(list(names.included, "The fields that are written besides the key. Without a value, all."))
        .key(flag("delete.enabled", "false", "Whether a tombstone or a delete event deletes its row."))
        .key(number("batch.size", batch_size, 0, "The most records in one transaction."))
        .key(flag(
            "use.reduction.buffer",
            "true",
            "Whether only the last change of a key in a batch is written.",
        ))
        .key(flag(EXACT, "false", "Whether a value is refused if its column would round or shorten it."))
        .key(text(
            Placeholder::KEY,
            Placeholder::DEFAULT,
            "The source's value for an unchanged column. If empty, all values are written.",
        ))
        .key(text(
            OFFSETS_TABLE,
            "",
            "A table that stores the offsets with the rows, for exactly-once delivery.",
        ));
    let common = retry_keys(common, names.retries, names.delay, delay_ms);
    let format = "The table, in which ${topic} stands for the topic. A dot separates the schema.";
    let quotes = "Whether names keep their case. Otherwise they are converted to lower case on PostgreSQL.";
    if vendor == Vendor::Debezium {
        return common
            .key(text("collection.name.format", "${topic}", format))
            .key(choice("schema.evolution", &["none", "basic"], "basic creates tables and adds columns."))
            .key(flag("truncate.enabled", "false", "Whether a truncate event deletes all rows."))
            .key(flag("quote.identifiers", "false", quotes))
            .key(list("field.exclude.list", "The fields that are not written."));
    }
    let common = common
        .key(text("table.name.format", "${topic}", format))
        .key(flag("auto.create", "false", "Whether a missing table is created."))
        .key(flag("auto.evolve", "false", "Whether missing columns are added."))
        .key(flag(
            "replace.null.with.default",
            "true",
            "Whether a null field is written as its default value.",
        ));
    if vendor == Vendor::Confluent {
        return common.key(choice("quote.sql.identifiers", &["always", "never"], quotes));
    }
    common
        .key(flag("sql.quote.identifiers", "true", quotes))
        .key(flag(
            "table.name.normalize",
            "false",
            "Whether _ replaces all but letters and digits in a table name.",
        ))
        .key(list("topics.to.tables.mapping", "Pairs TOPIC:TABLE, which override table.name.format."))
        .key(flag("handle.tombstone", "false", "Whether tombstones are skipped."))
}

pub(super) fn accepts(vendor: Vendor, key: &str) -> bool {
    let is_renamed = vendor == Vendor::Debezium && RENAMED.iter().any(|(old, _)| *old == key);
    is_renamed || key == "table.types" || FIXED.iter().any(|(known, _)| *known == key)
}

pub(super) fn warnings(vendor: Vendor, config: &Config) -> Vec<ConfigError> {
    let used = RENAMED.iter().filter(|(old, _)| vendor == Vendor::Debezium && config.contains_key(*old));
    used.map(|(old, new)| ConfigError::new(*old, format!("The key {old} has been renamed: use {new}")))
        .collect()
}

impl Options {
    pub(super) fn read(vendor: Vendor, config: &Config, access: &Access) -> Result<Self, ConfigError> {
        refuse_others(config, &FIXED)?;
        let (settings, names) = (definition(vendor).parse(config)?, names(vendor));
        let mut connection = Connection::read(vendor, config, &settings, access)?;
        if connection.target.role == Role::Any && !connection.target.other_hosts.is_empty() {
            connection.target.role = Role::Preferred(true);
        }
        let naming = Naming::read(vendor, config, &settings, &connection.target)?;
        let is_debezium = vendor == Vendor::Debezium;
        let allows =
            |key| if is_debezium { settings.is("schema.evolution", "basic") } else { settings.boolean(key) };
        let set = |key| settings.list(key).into_iter().map(str::to_owned).collect();
        let offsets_table = settings.text(OFFSETS_TABLE).filter(|name| !name.is_empty());
        let offsets_table = offsets_table.map(|name| naming.parse(name)).transpose();
        let options = Self {
            vendor,
            insert_mode: insert_mode(&settings),
            key_mode: key_mode(&settings, names.key_mode),
            key_fields: settings.list(names.key_fields).into_iter().map(str::to_owned).collect(),
            filter: FieldFilter {
                included: set(names.included),
                excluded: if is_debezium { set("field.exclude.list") } else { BTreeSet::new() },
            },
            creates: allows("auto.create"),
            evolves: allows("auto.evolve"),
            deletes: settings.boolean("delete.enabled"),
            truncates: is_debezium && settings.boolean("truncate.enabled"),
            skips_tombstones: is_debezium
                || (vendor == Vendor::Aiven && settings.boolean("handle.tombstone")),
            replaces_null: !is_debezium && PlainJson::is_null_replaced(config),
            is_exact: settings.boolean(EXACT),
            placeholder: Placeholder::of(config)?,
            reduces: settings.boolean("use.reduction.buffer"),
            batch_size: settings.integer("batch.size").unwrap_or_default().max(1) as usize,
            retries: retries(&settings, names.retries, names.delay),
            offsets_table: offsets_table.map_err(|reason| invalid(OFFSETS_TABLE, &reason))?,
            flaw: None,
            connection,
            naming,
        };
        options.check_keys(&names).map(|()| options)
    }

    /// The key that lets the sink create tables, or add columns.
    pub(super) fn evolution_setting(&self, key: &str) -> String {
        if self.vendor == Vendor::Debezium { "schema.evolution=basic".into() } else { format!("{key}=true") }
    }

    pub(super) fn key_fields_key(&self) -> &'static str {
        names(self.vendor).key_fields
    }

    /// The privileges that writing to a table needs.
    pub(super) fn privileges(&self) -> Vec<&'static str> {
        let is_postgres = self.connection.dialect() == Dialect::Postgres;
        let needs = [
            ("SELECT", self.insert_mode != InsertMode::Insert || self.deletes),
            ("INSERT", self.insert_mode != InsertMode::Update),
            ("UPDATE", self.insert_mode != InsertMode::Insert),
            ("DELETE", self.deletes || (self.truncates && !is_postgres)),
            ("TRUNCATE", self.truncates && is_postgres),
        ];
        needs.into_iter().filter(|(_, is_needed)| *is_needed).map(|(privilege, _)| privilege).collect()
    }

    fn check_keys(&self, names: &Names) -> Result<(), ConfigError> {
        let mode = names.key_mode;
        if self.key_mode == KeyMode::None && self.insert_mode != InsertMode::Insert {
            return Err(invalid(
                mode,
                "upsert and update need a primary key. Use record_key or record_value",
            ));
        }
        let has_envelopes = self.vendor == Vendor::Debezium && self.key_mode == KeyMode::RecordValue;
        if self.deletes
            && !has_envelopes
            && !matches!(self.key_mode, KeyMode::RecordKey | KeyMode::RecordHeader)
        {
            return Err(invalid("delete.enabled", &format!("deletes need {mode}=record_key")));
        }
        if self.key_mode == KeyMode::Kafka && !matches!(self.key_fields.len(), 0 | 3) {
            return Err(invalid(
                names.key_fields,
                "name three columns, for the topic, the partition and the offset",
            ));
        }
        if !self.filter.included.is_empty() && !self.filter.excluded.is_empty() {
            return Err(invalid("field.exclude.list", "it cannot be combined with field.include.list"));
        }
        Ok(())
    }
}

fn insert_mode(settings: &Settings) -> InsertMode {
    let modes = [("upsert", InsertMode::Upsert), ("update", InsertMode::Update)];
    modes
        .into_iter()
        .find(|(name, _)| settings.is("insert.mode", name))
        .map_or(InsertMode::Insert, |(_, mode)| mode)
}

fn key_mode(settings: &Settings, key: &str) -> KeyMode {
    let modes = [
        ("kafka", KeyMode::Kafka),
        ("record_key", KeyMode::RecordKey),
        ("record_value", KeyMode::RecordValue),
        ("record_header", KeyMode::RecordHeader),
    ];
    modes.into_iter().find(|(name, _)| settings.is(key, name)).map_or(KeyMode::None, |(_, mode)| mode)
}
