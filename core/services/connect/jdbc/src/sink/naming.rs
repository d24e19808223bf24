//! The names of tables and columns.

use std::collections::BTreeMap;

use klamm_connect_api::{Config, ConfigError, Settings};
use klamm_connect_database::{Dialect, TableName, Target};
use klamm_wire::Str;

use crate::connection::{Vendor, invalid};

/// More than any server takes for a database, a schema and a table together.
const EXPANDED_BYTES_MAX: usize = 1_024;
const TOPIC: &str = "${topic}";
const SOURCE: &str = "${source.";
const MAPPING: &str = "topics.to.tables.mapping";

#[derive(Clone, Debug)]
pub(super) struct Naming {
    vendor: Vendor,
    dialect: Dialect,
    database: String,
    format: String,
    mapping: BTreeMap<String, String>,
    normalizes: bool,
    keeps_case: bool,
}

impl Naming {
    pub(super) fn read(
        vendor: Vendor,
        config: &Config,
        settings: &Settings,
        target: &Target,
    ) -> Result<Self, ConfigError> {
        let key = if vendor == Vendor::Debezium { "collection.name.format" } else { "table.name.format" };
        let format =
            config.get(key).or(config.get("table.name.format")).map_or(TOPIC, |format| format.trim());
        let pairs = if vendor == Vendor::Aiven { settings.list(MAPPING) } else { Vec::new() };
        let pair = |pair: &str| {
            pair.split_once(':').map(|(topic, table)| (topic.trim().into(), table.trim().into()))
        };
        let naming = Self {
            vendor,
            dialect: target.dialect,
            database: target.database.clone(),
            format: format.to_owned(),
            mapping: (pairs.into_iter().map(pair).collect::<Option<_>>())
                .ok_or_else(|| invalid(MAPPING, "each entry must have the form TOPIC:TABLE"))?,
            normalizes: vendor == Vendor::Aiven && settings.boolean("table.name.normalize"),
            keeps_case: match vendor {
                Vendor::Confluent => settings.is("quote.sql.identifiers", "always"),
                Vendor::Aiven => settings.boolean("sql.quote.identifiers"),
                Vendor::Debezium => settings.boolean("quote.identifiers"),
            },
        };
        let example = naming.expand("t", |_| Some("s".into())).and_then(|name| naming.parse(&name));
        example.map(|_| naming).map_err(|reason| invalid(key, &reason))
    }

    /// Whether all topics go to one table.
    pub(super) fn is_constant(&self) -> bool {
        !self.format.contains("${") && self.mapping.is_empty()
    }

    /// Whether the table depends on the `source` of an envelope.
    pub(super) fn uses_source(&self) -> bool {
        self.vendor == Vendor::Debezium && self.format.contains(SOURCE)
    }

    /// `source` gives a field of an envelope's `source`.
    pub(super) fn table(
        &self,
        topic: &str,
        source: impl Fn(&str) -> Option<Str>,
    ) -> Result<TableName, String> {
        match self.mapping.get(topic) {
            Some(table) => self.parse(table),
            None => self.parse(&self.expand(topic, source)?),
        }
    }

    /// Reads `TABLE`, `SCHEMA.TABLE`, or `DATABASE.SCHEMA.TABLE` with the database of the connection.
    pub(super) fn parse(&self, name: &str) -> Result<TableName, String> {
        let folds = !self.keeps_case && self.dialect == Dialect::Postgres;
        let fold = |part: &str| Str::from(if folds { part.to_ascii_lowercase() } else { part.to_owned() });
        let table = match name.splitn(4, '.').collect::<Vec<_>>()[..] {
            [table] => TableName { schema: None, table: fold(table) },
            [schema, table] => TableName { schema: Some(fold(schema)), table: fold(table) },
            [database, schema, table] if self.dialect == Dialect::Postgres && database == self.database => {
                TableName { schema: Some(fold(schema)), table: fold(table) }
            }
            _ => {
                return Err(format!(
                    "The table name \"{}\" has too many dots: name the table in the configuration, or rename the topic \
                     with RegexRouter",
                    name.escape_debug()
                ));
            }
        };
        table.check(self.dialect).map(|()| table)
    }

    pub(super) fn column(&self, field: &Str) -> Str {
        let folds = self.dialect == Dialect::Postgres || self.vendor == Vendor::Debezium;
        if folds && !self.keeps_case { field.to_ascii_lowercase().into() } else { field.clone() }
    }

    fn expand(&self, topic: &str, source: impl Fn(&str) -> Option<Str>) -> Result<String, String> {
        let is_debezium = self.vendor == Vendor::Debezium;
        let (mut name, mut rest) = (String::new(), self.format.as_str());
        while let Some(start) = rest.find("${") {
            let end = rest[start..].find('}').map_or(rest.len(), |end| start + end + 1);
            let placeholder = &rest[start..end];
            let value = match placeholder.strip_prefix(SOURCE).filter(|_| is_debezium) {
                Some(field) => source(field.trim_end_matches('}')),
                None => (placeholder == TOPIC).then(|| topic.into()),
            };
            let value = value
                .ok_or_else(|| format!("The placeholder {placeholder} in the table name has no value"))?;
            name += &rest[..start];
            name += &if is_debezium { value.replace('.', "_") } else { value.to_string() };
            rest = &rest[end..];
            if name.len() > EXPANDED_BYTES_MAX {
                return Err(format!("The table name has more than {EXPANDED_BYTES_MAX} bytes"));
            }
        }
        name += rest;
        Ok(if self.normalizes { name.replace(|it: char| !it.is_ascii_alphanumeric(), "_") } else { name })
    }
}
