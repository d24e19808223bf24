//! The columns of a table, from the server's catalog.

use klamm_connect_database::{Dialect, Param, Row, Rows, Statement, TableName};
use klamm_wire::Str;

const POSTGRES: &str = "SELECT a.attname, \
     CASE WHEN t.typtype = 'd' THEN pg_catalog.format_type(t.typbasetype, t.typtypmod) \
     ELSE pg_catalog.format_type(a.atttypid, a.atttypmod) END, \
     NOT a.attnotnull, \
     a.attidentity <> '' OR COALESCE(pg_catalog.pg_get_expr(d.adbin, d.adrelid) LIKE 'nextval(%', false), \
     COALESCE(c.collisdeterministic, true), \
     (SELECT count(*) FROM pg_catalog.pg_index i WHERE i.indrelid = a.attrelid AND i.indisunique) \
     FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid \
     LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
     LEFT JOIN pg_catalog.pg_collation c ON c.oid = a.attcollation \
     WHERE a.attrelid = pg_catalog.to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";

const MYSQL: &str = "SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE = 'YES', EXTRA LIKE '%auto_increment%', \
     COALESCE(COLLATION_NAME IN ('utf8mb4_nopad_bin', 'utf8mb4_0900_bin'), 1), \
     (SELECT COUNT(DISTINCT INDEX_NAME) FROM information_schema.STATISTICS \
     WHERE TABLE_SCHEMA = COALESCE(?, DATABASE()) AND TABLE_NAME = ? AND NON_UNIQUE = 0) \
     FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = COALESCE(?, DATABASE()) AND TABLE_NAME = ? \
     ORDER BY ORDINAL_POSITION";

/// The statement with which the connectors read the columns of a table. It is public for models of a database.
///
/// Each row has the name, the type, whether the column is nullable, whether it increments by itself, whether its collation compares
/// bytes, and the number of unique indexes of the table. A missing table has no rows.
pub fn describe_table(dialect: Dialect, name: &TableName) -> Statement {
    match dialect {
        Dialect::Postgres => Statement::with(POSTGRES, vec![name.quoted(dialect).as_str().into()]),
        Dialect::MySql => {
            let (schema, table) =
                (name.schema.clone().map_or(Param::Null, Param::Text), Param::Text(name.table.clone()));
            Statement::with(MYSQL, vec![schema.clone(), table.clone(), schema, table])
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Table {
    /// Empty if the table does not exist.
    pub(crate) columns: Vec<TableColumn>,
    pub(crate) unique_indexes: i64,
}

#[derive(Clone, Debug)]
pub(crate) struct TableColumn {
    pub(crate) name: Str,
    /// The type as the server names it.
    pub(crate) type_text: String,
    pub(crate) class: Class,
    pub(crate) is_nullable: bool,
    pub(crate) is_incrementing: bool,
    /// Whether values that the server takes for equal are bound as equal parameters.
    pub(crate) compares_exactly: bool,
}

/// What decides the text format of a column's values, and the limits that the server would not report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    Boolean,
    Integer,
    /// With the precision and the scale, if they are limited.
    Decimal(Option<(i64, i64)>),
    Float,
    /// With the number of characters, if it is limited.
    Text(Option<usize>),
    Bytes,
    Json,
    Date,
    /// With the number of fractional digits, as the next two.
    Time(u32),
    LocalTimestamp(u32),
    Instant(u32),
    Interval,
    Bits,
    Point,
    Geometry,
    Hstore,
    Array(Box<Self>),
    Other,
}

impl Table {
    pub(crate) fn read(dialect: Dialect, rows: &Rows) -> Self {
        Self {
            columns: rows.iter().map(|row| TableColumn::read(dialect, row)).collect(),
            unique_indexes: rows.row(0).and_then(|row| row.integer(5)).unwrap_or(0),
        }
    }

    pub(crate) fn exists(&self) -> bool {
        !self.columns.is_empty()
    }
}

impl TableColumn {
    /// Such a column has values that are bound as text.
    pub(crate) fn is_unsigned_bigint(&self) -> bool {
        self.type_text.starts_with("bigint") && self.type_text.contains("unsigned")
    }

    fn read(dialect: Dialect, row: Row<'_>) -> Self {
        let type_text = row.text(1).unwrap_or_default().to_owned();
        let class = Class::parse(dialect, &type_text);
        let is_padded = type_text.starts_with("char(") || type_text.starts_with("character(");
        let is_exact = matches!(class, Class::Integer | Class::Text(_)) && !is_padded;
        Self {
            name: row.text(0).unwrap_or_default().into(),
            is_nullable: row.is_true(2),
            is_incrementing: row.is_true(3),
            compares_exactly: row.is_true(4) && (is_exact || type_text == "uuid"),
            type_text,
            class,
        }
    }
}

impl Class {
    /// Reads PostgreSQL's `format_type` or MySQL's `COLUMN_TYPE`.
    pub(crate) fn parse(dialect: Dialect, text: &str) -> Self {
        if let Some(element) = text.strip_suffix("[]") {
            return Self::Array(Box::new(Self::parse(dialect, element)));
        }
        let inside =
            text.split_once('(').and_then(|(_, rest)| rest.split_once(')')).map_or("", |(inside, _)| inside);
        let sizes: Vec<i64> = inside.split(',').map_while(|size| size.trim().parse().ok()).collect();
        let is_postgres = dialect == Dialect::Postgres;
        let digits =
            sizes.first().map_or(if is_postgres { 6 } else { 0 }, |digits| (*digits).clamp(0, 9) as u32);
        let word = text.split(['(', ' ']).next().unwrap_or_default();
        match word.rsplit('.').next().unwrap_or_default() {
            "boolean" => Self::Boolean,
            "tinyint" | "smallint" | "mediumint" | "int" | "integer" | "bigint" | "year" | "oid" => {
                Self::Integer
            }
            "numeric" | "decimal" => {
                Self::Decimal(sizes.first().map(|precision| (*precision, sizes.get(1).copied().unwrap_or(0))))
            }
            "real" | "float" | "double" => Self::Float,
            "character" | "char" | "varchar" => {
                Self::Text(sizes.first().and_then(|size| (*size).try_into().ok()))
            }
            "text" | "tinytext" | "mediumtext" | "longtext" | "enum" | "set" => Self::Text(None),
            "bytea" | "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => Self::Bytes,
            "json" | "jsonb" => Self::Json,
            "date" => Self::Date,
            "time" => Self::Time(digits),
            "timestamp" if !is_postgres || text.ends_with(" with time zone") => Self::Instant(digits),
            "timestamp" | "datetime" => Self::LocalTimestamp(digits),
            "interval" => Self::Interval,
            "bit" => Self::Bits,
            "point" if is_postgres => Self::Point,
            "geometry" | "geography" => Self::Geometry,
            "point" | "linestring" | "polygon" | "multipoint" | "multilinestring" | "multipolygon"
                if !is_postgres =>
            {
                Self::Geometry
            }
            "hstore" => Self::Hstore,
            _ => Self::Other,
        }
    }
}
