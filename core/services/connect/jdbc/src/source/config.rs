//! The keys of the two source classes.

use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Settings, Validator};
use klamm_connect_database::{Dialect, TableName};
use klamm_connect_transforms::java::Regex;
use klamm_service::config::keys::{choice, flag};

use crate::connection::{
    Connection, Vendor, invalid, list, number, refuse_others, retries, retry_keys, text,
};
use crate::link::Retries;

/// Keys that are accepted only with the value that describes what Klamm does.
const FIXED: [(&str, &str); 6] = [
    ("timestamp.granularity", "connect_logical"),
    ("timestamp.columns.mapping", ""),
    ("incrementing.column.mapping", ""),
    ("date.calendar.system", "PROLEPTIC_GREGORIAN"),
    ("query.masked", ""),
    ("transaction.isolation.mode", "DEFAULT"),
];
const WITHOUT_EFFECT: [&str; 4] =
    ["quote.sql.identifiers", "sql.quote.identifiers", "query.retry.attempts", "tables"];

/// The columns by which new rows are found. With neither, each poll reads all rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Mode {
    pub(super) has_timestamp: bool,
    pub(super) has_incrementing: bool,
}

impl Mode {
    pub(super) fn parse(name: &str) -> Self {
        let name = name.to_ascii_lowercase();
        Self { has_timestamp: name.contains("timestamp"), has_incrementing: name.contains("incrementing") }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NumericMapping {
    None,
    PrecisionOnly,
    BestFit,
    BestFitEagerDouble,
}

#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) connection: Connection,
    pub(super) mode: Mode,
    /// Empty for the table's auto-increment column.
    pub(super) incrementing_column: String,
    pub(super) timestamp_columns: Vec<String>,
    pub(super) validates_non_null: bool,
    pub(super) query: Option<String>,
    pub(super) query_suffix: String,
    pub(super) tables: TableFilter,
    pub(super) topic_prefix: String,
    pub(super) numeric_mapping: NumericMapping,
    pub(super) poll_interval_ms: i64,
    pub(super) table_poll_interval_ms: i64,
    pub(super) batch_rows: usize,
    pub(super) delay_ms: i64,
    /// `None` is the time of the first poll.
    pub(super) initial_ms: Option<i64>,
    pub(super) initial_id: i64,
    pub(super) retries: Retries,
}

#[derive(Clone, Debug)]
pub(super) struct TableFilter {
    whitelist: Vec<String>,
    blacklist: Vec<String>,
    included: Vec<Regex>,
    excluded: Vec<Regex>,
    /// In upper case.
    pub(super) types: Vec<String>,
    /// For `LIKE`.
    pub(super) schema_pattern: Option<String>,
}

pub(super) fn definition(vendor: Vendor) -> ConfigDef {
    let modes = &["bulk", "incrementing", "timestamp", "timestamp+incrementing"];
    let mappings = &["none", "precision_only", "best_fit", "best_fit_eager_double"];
    let long = |name, default, about| ConfigKey::new(name, ConfigType::Long, about).default(default);
    let definition = Connection::definition(vendor)
        .key(
            ConfigKey::new("mode", ConfigType::String, "How new rows are found.")
                .required()
                .validator(Validator::OneOf(modes)),
        )
        .key(text(
            "topic.prefix",
            "",
            "The text before a table's name in its topic, or the topic of the query.",
        ))
        .key(text(
            "incrementing.column.name",
            "",
            "A column with increasing integers. Without a value, the auto-increment column.",
        ))
        .key(list(
            "timestamp.column.name",
            "Columns with the time of the last change. The first that is not null counts.",
        ))
        .key(flag("validate.non.null", "true", "Whether these columns must be NOT NULL."))
        .key(text("query", "", "A query to poll instead of tables."))
        .key(text("query.suffix", "", "Text after each generated query."))
        .key(list("table.whitelist", "The tables to read, with or without their schema."))
        .key(list("table.blacklist", "The tables to leave out."))
        .key(list("table.include.list", "Regular expressions for SCHEMA.TABLE of the tables to read."))
        .key(list("table.exclude.list", "Regular expressions for SCHEMA.TABLE of the tables to leave out."))
        .key(
            list("table.types", "TABLE, PARTITIONED TABLE, VIEW, MATERIALIZED VIEW or FOREIGN TABLE.")
                .default("TABLE"),
        )
        .key(text("schema.pattern", "", "A LIKE pattern for the schemas of PostgreSQL."))
        .key(text(
            "catalog.pattern",
            "",
            "A LIKE pattern for the databases of MySQL. Without a value, the URL's database.",
        ))
        .key(choice(
            "numeric.mapping",
            mappings,
            "Whether PostgreSQL's numeric becomes an integer or a double if it fits.",
        ))
        .key(flag(
            "numeric.precision.mapping",
            "false",
            "The earlier form of numeric.mapping=precision_only.",
        ))
        .key(number("poll.interval.ms", "5000", 0, "The time between two polls of a table."))
        .key(number("table.poll.interval.ms", "60000", 1, "The time between two searches for tables."))
        .key(number("batch.max.rows", "100", 1, "The most records that the worker takes at once."))
        .key(number(
            "timestamp.delay.interval.ms",
            "0",
            0,
            "How old a timestamp must be before its row is read.",
        ))
        .key(long(
            initial_key(vendor),
            "0",
            "The first poll reads rows after this time in milliseconds. -1 is now.",
        ))
        .key(long("incrementing.initial", "-1", "The first poll reads rows with a greater value."));
    retry_keys(definition, "connection.attempts", "connection.backoff.ms", "10000")
}

pub(super) fn accepts(key: &str) -> bool {
    WITHOUT_EFFECT.contains(&key) || FIXED.iter().any(|(known, _)| *known == key)
}

fn initial_key(vendor: Vendor) -> &'static str {
    if vendor == Vendor::Aiven { "timestamp.initial.ms" } else { "timestamp.initial" }
}

impl Options {
    pub(super) fn read(vendor: Vendor, config: &Config, access: &Access) -> Result<Self, ConfigError> {
        refuse_others(config, &FIXED)?;
        let settings = definition(vendor).parse(config)?;
        let text = |key| settings.text(key).unwrap_or_default().to_owned();
        let integer = |key| settings.integer(key).unwrap_or_default();
        let connection = Connection::read(vendor, config, &settings, access)?;
        let mut retries = retries(&settings, "connection.attempts", "connection.backoff.ms");
        retries.count_max = retries.count_max.map(|attempts| attempts.saturating_sub(1));
        let options = Self {
            mode: Mode::parse(&text("mode")),
            incrementing_column: text("incrementing.column.name"),
            timestamp_columns: strings(&settings, "timestamp.column.name"),
            validates_non_null: settings.boolean("validate.non.null"),
            query: Some(text("query").trim_end_matches(';').to_owned()).filter(|query| !query.is_empty()),
            query_suffix: text("query.suffix"),
            tables: TableFilter::read(&settings, connection.dialect())?,
            topic_prefix: text("topic.prefix"),
            numeric_mapping: numeric_mapping(&settings),
            poll_interval_ms: integer("poll.interval.ms"),
            table_poll_interval_ms: integer("table.poll.interval.ms"),
            batch_rows: integer("batch.max.rows") as usize,
            delay_ms: integer("timestamp.delay.interval.ms"),
            initial_ms: Some(integer(initial_key(vendor))).filter(|initial| *initial != -1),
            initial_id: integer("incrementing.initial"),
            retries,
            connection,
        };
        options.check().map(|()| options)
    }

    fn check(&self) -> Result<(), ConfigError> {
        let TableFilter { whitelist, blacklist, included, excluded, .. } = &self.tables;
        let has_lists = whitelist.len() + blacklist.len() + included.len() + excluded.len() > 0;
        let problems = [
            (
                self.mode.has_timestamp && self.timestamp_columns.is_empty(),
                "timestamp.column.name",
                "this mode needs it",
            ),
            (self.query.is_some() && has_lists, "query", "it cannot be combined with a list of tables"),
            (
                self.query.is_some() && self.topic_prefix.is_empty(),
                "topic.prefix",
                "a query needs it as its topic",
            ),
            (
                self.query.is_some() && self.mode.has_incrementing && self.incrementing_column.is_empty(),
                "incrementing.column.name",
                "a query in this mode needs it",
            ),
            (
                !whitelist.is_empty() && !blacklist.is_empty(),
                "table.blacklist",
                "it cannot be combined with table.whitelist",
            ),
        ];
        problems
            .into_iter()
            .find(|(is_present, ..)| *is_present)
            .map_or(Ok(()), |(_, key, reason)| Err(invalid(key, reason)))
    }
}

impl TableFilter {
    fn read(settings: &Settings, dialect: Dialect) -> Result<Self, ConfigError> {
        let expressions = |key| -> Result<Vec<_>, _> {
            let compile = |pattern| Regex::new(pattern).map_err(|error| invalid(key, &error.to_string()));
            settings.list(key).into_iter().map(compile).collect()
        };
        let unquoted = |key| {
            strings(settings, key)
                .iter()
                .map(|name| name.replace(dialect.quote("").split_at(1).0, ""))
                .collect()
        };
        let pattern =
            settings.text(if dialect == Dialect::Postgres { "schema.pattern" } else { "catalog.pattern" });
        Ok(Self {
            whitelist: unquoted("table.whitelist"),
            blacklist: unquoted("table.blacklist"),
            included: expressions("table.include.list")?,
            excluded: expressions("table.exclude.list")?,
            types: settings.list("table.types").into_iter().map(str::to_ascii_uppercase).collect(),
            schema_pattern: pattern.filter(|pattern| !pattern.is_empty()).map(str::to_owned),
        })
    }

    /// `names` are the forms of one table's name, from `TABLE` to `DATABASE.SCHEMA.TABLE`.
    pub(super) fn keeps(&self, names: &[String]) -> Result<bool, String> {
        let lists = |list: &[String]| list.iter().any(|name| names.contains(name));
        let matches = |expressions: &[Regex]| {
            let results = expressions.iter().flat_map(|it| names[1..].iter().map(|name| it.matches(name)));
            results
                .collect::<Result<Vec<_>, _>>()
                .map(|all| all.contains(&true))
                .map_err(|error| error.to_string())
        };
        let is_wanted = (self.whitelist.is_empty() && self.included.is_empty()) || lists(&self.whitelist);
        Ok((is_wanted || matches(&self.included)?) && !lists(&self.blacklist) && !matches(&self.excluded)?)
    }

    /// The tables of the whitelist.
    pub(super) fn named(&self) -> impl Iterator<Item = TableName> {
        self.whitelist.iter().filter_map(|name| {
            let mut parts = name.rsplit('.');
            let table = TableName { table: parts.next()?.into(), schema: parts.next().map(Into::into) };
            (table.schema.is_some() || self.schema_pattern.is_none()).then_some(table)
        })
    }
}

fn strings(settings: &Settings, key: &str) -> Vec<String> {
    settings.list(key).into_iter().map(str::to_owned).collect()
}

fn numeric_mapping(settings: &Settings) -> NumericMapping {
    match settings.text("numeric.mapping").unwrap_or_default().to_ascii_lowercase().as_str() {
        "best_fit" => NumericMapping::BestFit,
        "best_fit_eager_double" => NumericMapping::BestFitEagerDouble,
        "precision_only" => NumericMapping::PrecisionOnly,
        _ if settings.boolean("numeric.precision.mapping") => NumericMapping::PrecisionOnly,
        _ => NumericMapping::None,
    }
}
