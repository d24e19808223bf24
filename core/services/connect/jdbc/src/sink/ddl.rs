//! `CREATE TABLE` and `ALTER TABLE`.
//!
//! These statements cannot have parameters, so default values and the members of an enum are quoted literals.

use klamm_connect_api::{Kind, Schema, Value};
use klamm_connect_database::{Dialect, Param, Session, Statement, TableName};
use klamm_wire::Str;

use super::config::Options;
use super::encode::{Datum, Encoder};
use super::semantic::debezium_name;
use super::shape::parameter;
use crate::catalog::Class;
use crate::connection::Vendor;

/// PostgreSQL's types that are taken from `column.propagate.source.type`.
const PROPAGATED: [&str; 14] = [
    "cidr",
    "citext",
    "daterange",
    "inet",
    "int4range",
    "int8range",
    "jsonb",
    "macaddr",
    "macaddr8",
    "money",
    "numrange",
    "oid",
    "tsrange",
    "tstzrange",
];
/// The longest string of a key on MySQL. Three of them fit into an index.
const KEY_LENGTH: u32 = 255;

/// A column to create.
#[derive(Clone, Debug)]
pub(super) struct NewColumn {
    pub(super) name: Str,
    pub(super) schema: Schema,
    pub(super) is_key: bool,
}

pub(super) struct Ddl<'a> {
    pub(super) options: &'a Options,
    pub(super) session: &'a Session,
}

/// The schema of a column for values that have none, or `None` if all are null.
pub(super) fn infer<'a>(values: impl Iterator<Item = &'a Value>) -> Option<Schema> {
    let nested = || Kind::Struct(Vec::new());
    let kind = |value: &Value| match value {
        Value::Boolean(_) => Kind::Boolean,
        Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => Kind::Int64,
        Value::Float32(_) | Value::Float64(_) => Kind::Float64,
        Value::Bytes(_) => Kind::Bytes,
        Value::Decimal(_) => Kind::Decimal { precision: None, scale: 30 },
        Value::Date(_) => Kind::Date,
        Value::Time(_) => Kind::Time,
        Value::Timestamp(_) => Kind::Timestamp,
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => nested(),
        _ => Kind::String,
    };
    let widen = |known: Kind, next: Kind| match (&known, &next) {
        _ if known == next => known,
        (Kind::Int64 | Kind::Float64, Kind::Int64 | Kind::Float64) => Kind::Float64,
        _ => Kind::String,
    };
    values.filter(|value| !value.is_null()).map(kind).reduce(widen).map(Schema::optional)
}

impl Ddl<'_> {
    pub(super) fn create(&self, table: &TableName, columns: &[NewColumn]) -> Statement {
        let dialect = self.dialect();
        let mut parts: Vec<_> = columns.iter().map(|column| self.definition(column, true)).collect();
        let key: Vec<_> = columns.iter().filter(|it| it.is_key).map(|it| dialect.quote(&it.name)).collect();
        if !key.is_empty() {
            parts.push(format!("PRIMARY KEY ({})", key.join(", ")));
        }
        let suffix = if dialect == Dialect::MySql { " DEFAULT CHARSET = utf8mb4" } else { "" };
        Statement::new(format!(
            "CREATE TABLE IF NOT EXISTS {} ({}){suffix}",
            table.quoted(dialect),
            parts.join(", ")
        ))
    }

    pub(super) fn alter(&self, table: &TableName, columns: &[NewColumn]) -> Statement {
        let parts: Vec<_> =
            columns.iter().map(|it| format!("ADD COLUMN {}", self.definition(it, false))).collect();
        Statement::new(format!("ALTER TABLE {} {}", table.quoted(self.dialect()), parts.join(", ")))
    }

    fn dialect(&self) -> Dialect {
        self.options.connection.dialect()
    }

    /// The existing rows have no value for a new column, so it is required only if it has a default.
    fn definition(&self, column: &NewColumn, is_table_new: bool) -> String {
        let kind = self.column_type(&column.schema, column.is_key);
        let default = self.default(&column.schema, &kind);
        let is_required =
            (column.is_key || !column.schema.is_optional()) && (is_table_new || default.is_some());
        let default = default.map(|literal| format!(" DEFAULT {literal}")).unwrap_or_default();
        format!(
            "{} {kind}{default}{}",
            self.dialect().quote(&column.name),
            if is_required { " NOT NULL" } else { "" }
        )
    }

    fn default(&self, schema: &Schema, kind: &str) -> Option<String> {
        let (dialect, zone) = (self.dialect(), &self.options.connection.zone);
        let class = Class::parse(dialect, kind);
        // Unlike MariaDB, MySQL has no literal defaults for long text.
        let lacks_default = kind == "longtext" && !self.session.is_mariadb();
        if dialect == Dialect::MySql && (lacks_default || matches!(class, Class::Json | Class::Bits)) {
            return None;
        }
        let mut encoder = Encoder { dialect, zone, is_exact: true, has_rounded: false };
        match encoder.encode(&class, Datum::new(Some(schema), schema.default_value()?)).ok()? {
            Param::Integer(number) => self.literal(&number.to_string()),
            Param::Text(text) => self.literal(&text),
            _ => None,
        }
    }

    /// The session has `standard_conforming_strings`, or an `sql_mode` with backslash escapes.
    fn literal(&self, text: &str) -> Option<String> {
        let text =
            if self.dialect() == Dialect::MySql { text.replace('\\', "\\\\") } else { text.to_owned() };
        (!text.contains('\0')).then(|| format!("'{}'", text.replace('\'', "''")))
    }

    fn column_type(&self, schema: &Schema, is_key: bool) -> String {
        let is_debezium = self.options.vendor == Vendor::Debezium;
        let name = debezium_name(schema).filter(|name| is_debezium || *name == "data.VariableScaleDecimal");
        let special = name.and_then(|name| self.semantic_type(name, schema));
        let special = special.or_else(|| is_debezium.then(|| self.propagated_type(schema, is_key)).flatten());
        special.unwrap_or_else(|| self.plain_type(schema, is_key))
    }

    fn plain_type(&self, schema: &Schema, is_key: bool) -> String {
        let is_postgres = self.dialect() == Dialect::Postgres;
        let either = |postgres: &str, mysql: &str| if is_postgres { postgres } else { mysql }.to_owned();
        match schema.kind() {
            Kind::Boolean => "boolean".into(),
            Kind::Int8 => either("smallint", "tinyint"),
            Kind::Int16 => "smallint".into(),
            Kind::Int32 => "integer".into(),
            Kind::Int64 => "bigint".into(),
            Kind::Float32 => either("real", "float"),
            Kind::Float64 => "double precision".into(),
            Kind::String if is_key && !is_postgres => self.key_string(KEY_LENGTH),
            Kind::String => either("text", "longtext"),
            Kind::Bytes if is_key && !is_postgres => format!("varbinary({KEY_LENGTH})"),
            Kind::Bytes => either("bytea", "longblob"),
            Kind::Decimal { precision: Some(precision @ 1..=65), scale: scale @ 0..=30 }
                if precision.cast_signed() >= *scale =>
            {
                format!("numeric({precision},{scale})")
            }
            Kind::Decimal { scale, .. } => {
                either("numeric", &format!("numeric(65,{})", (*scale).clamp(0, 30)))
            }
            Kind::Date => "date".into(),
            Kind::Time => "time(6)".into(),
            Kind::Timestamp => either("timestamp(6)", "datetime(6)"),
            Kind::Array(element) if is_postgres => match self.column_type(element, false) {
                kind if kind == "jsonb" || kind.ends_with("[]") => "jsonb".into(),
                kind => kind + "[]",
            },
            _ => either("jsonb", "json"),
        }
    }

    fn semantic_type(&self, name: &str, schema: &Schema) -> Option<String> {
        let length = parameter(schema, "length").and_then(|length| length.parse::<i32>().ok());
        let members = || {
            parameter(schema, "allowed")?.split(',').map(|it| self.literal(it)).collect::<Option<Vec<_>>>()
        };
        let is_jsonb = source_type(schema).is_some_and(|name| name == "jsonb");
        let kind = match (name, self.dialect()) {
            ("time.Date" | "time.IsoDate", _) => "date",
            ("time.Time" | "time.MicroTime" | "time.NanoTime", _) | ("time.ZonedTime", Dialect::MySql) => {
                "time(6)"
            }
            ("time.ZonedTime", _) => "time(6) with time zone",
            ("time.ZonedTimestamp", Dialect::Postgres) => "timestamp(6) with time zone",
            ("time.Timestamp" | "time.MicroTimestamp" | "time.NanoTimestamp" | "time.ZonedTimestamp", _) => {
                return Some(self.plain_type(&Schema::new(Kind::Timestamp), false));
            }
            ("time.MicroDuration" | "time.Interval", Dialect::Postgres) => "interval",
            ("time.Year", Dialect::MySql) => "year",
            ("data.VariableScaleDecimal", Dialect::Postgres) => "numeric",
            ("data.VariableScaleDecimal", _) => "numeric(65,30)",
            ("data.Json", Dialect::Postgres) if is_jsonb => "jsonb",
            ("data.Json", _) => "json",
            ("data.Uuid", Dialect::Postgres) => "uuid",
            ("data.Xml", Dialect::Postgres) => "xml",
            ("data.Ltree", Dialect::Postgres) => "ltree",
            ("data.Tsvector", Dialect::Postgres) => "tsvector",
            ("data.Bits", _) if matches!(length, Some(1..=64)) => return Some(format!("bit({})", length?)),
            ("data.Bits", Dialect::Postgres) => "bit varying",
            ("data.Enum", Dialect::MySql) => return Some(format!("enum({})", members()?.join(","))),
            ("data.EnumSet", Dialect::MySql) => return Some(format!("set({})", members()?.join(","))),
            ("data.geometry.Point", _) => "point",
            ("data.geometry.Geography", Dialect::Postgres) => "geography",
            ("data.geometry.Geometry" | "data.geometry.Geography", _) => "geometry",
            _ => return None,
        };
        Some(kind.into())
    }

    fn propagated_type(&self, schema: &Schema, is_key: bool) -> Option<String> {
        let name = source_type(schema)?;
        let length =
            parameter(schema, "__debezium.source.column.length").and_then(|it| it.parse::<u32>().ok());
        match (self.dialect(), name.as_str(), length) {
            (Dialect::Postgres, name, _) if PROPAGATED.contains(&name) => Some(name.into()),
            (Dialect::MySql, "varchar", Some(length @ 1..=KEY_LENGTH)) if is_key => {
                Some(self.key_string(length))
            }
            (Dialect::MySql, "varchar", Some(length @ 1..=KEY_LENGTH))
            | (Dialect::Postgres, "varchar", Some(length @ 1..=10_485_760)) => {
                Some(format!("varchar({length})"))
            }
            _ => None,
        }
    }

    /// MySQL's default collations would take keys that differ in case or in trailing spaces for one.
    fn key_string(&self, length: u32) -> String {
        let collation = match (self.session.is_mariadb(), self.session.version.starts_with("5.")) {
            (true, _) => "utf8mb4_nopad_bin",
            (false, true) => "utf8mb4_bin",
            (false, false) => "utf8mb4_0900_bin",
        };
        format!("varchar({length}) COLLATE {collation}")
    }
}

fn source_type(schema: &Schema) -> Option<String> {
    parameter(schema, "__debezium.source.column.type").map(|name| name.to_ascii_lowercase())
}
