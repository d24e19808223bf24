//! Streams and tables.

use std::collections::BTreeSet;
use std::fmt;

use klamm_sql_formats::Layout;
use klamm_sql_syntax::{SourceKind, SqlError, SqlType, StructField};
use serde::{Deserialize, Serialize};

pub(crate) const ROWTIME: &str = "ROWTIME";
pub(crate) const ROWPARTITION: &str = "ROWPARTITION";
pub(crate) const ROWOFFSET: &str = "ROWOFFSET";
pub(crate) const WINDOWSTART: &str = "WINDOWSTART";
pub(crate) const WINDOWEND: &str = "WINDOWEND";

/// The names that no stored column can have.
pub(crate) const RESERVED_NAMES: [&str; 5] = [ROWTIME, ROWPARTITION, ROWOFFSET, WINDOWSTART, WINDOWEND];

/// The most columns of a stream, a table or a result.
const COLUMNS_MAX: usize = 5000;

/// A stream or a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Source {
    /// Its name.
    pub name: String,
    /// Stream or table.
    pub kind: SourceKind,
    /// Its columns, in the order of their declaration.
    pub columns: Vec<Column>,
    /// Its topic.
    pub topic: String,
    /// The format of its keys, without the window.
    pub key: Layout,
    /// The format of its values.
    pub value: Layout,
    /// The windows in its keys.
    pub window: Option<KeyWindow>,
    /// The column that replaces the timestamp of the record.
    pub timestamp: Option<TimestampColumn>,
    /// How long a row of a table lasts after its last update.
    pub row_ttl_ms: Option<i64>,
    /// Whether it was created as a `SOURCE`.
    pub is_read_only: bool,
    /// The sources of the query that has created it; empty if it was not created with `AS SELECT`.
    pub derived_from: BTreeSet<String>,
    /// The statement that has created it.
    pub statement: String,
}

/// A column of a [`Source`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type.
    pub ty: SqlType,
    /// The part of the record that holds it.
    pub role: Role,
}

/// The part of a record that holds a column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Role {
    /// The key.
    Key,
    /// The value.
    Value,
    /// All headers.
    Headers,
    /// The last header with this key.
    Header(String),
}

/// The kind of window in the keys of a [`Source`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum KeyWindow {
    /// Tumbling windows of this many milliseconds.
    Tumbling(i64),
    /// Hopping windows of this many milliseconds.
    Hopping(i64),
    /// Sliding windows of this many milliseconds.
    Sliding(i64),
    /// Sessions.
    Session,
}

/// The properties `TIMESTAMP` and `TIMESTAMP_FORMAT`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TimestampColumn {
    /// The name of the column.
    pub column: String,
    /// The pattern of a STRING column.
    pub format: Option<String>,
}

impl Source {
    /// The column with this name.
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The key columns.
    pub fn key_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.role == Role::Key)
    }

    /// The value columns.
    pub fn value_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.role == Role::Value)
    }

    /// The columns that are read from the headers.
    pub fn header_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| matches!(column.role, Role::Headers | Role::Header(_)))
    }

    pub(crate) fn is_table(&self) -> bool {
        self.kind == SourceKind::Table
    }
}

impl Column {
    pub(crate) fn new(name: impl Into<String>, ty: SqlType, role: Role) -> Self {
        Self { name: name.into(), ty, role }
    }

    /// The columns that have a role, as fields.
    pub(crate) fn fields(columns: &[Self], role: &Role) -> Vec<StructField> {
        let chosen = columns.iter().filter(|column| column.role == *role);
        chosen.map(|column| StructField::new(&column.name, column.ty.clone())).collect()
    }

    /// The columns as in a schema, separated by commas.
    pub fn list<'a>(columns: impl IntoIterator<Item = &'a Self>) -> String {
        columns.into_iter().map(Self::to_string).collect::<Vec<_>>().join(", ")
    }
}

/// As in a schema: `` `ID` STRING KEY``.
impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` {}", self.name.replace('`', "``"), self.ty)?;
        match &self.role {
            Role::Key => f.write_str(" KEY"),
            Role::Value => Ok(()),
            Role::Headers => f.write_str(" HEADERS"),
            Role::Header(key) => write!(f, " HEADER('{}')", key.replace('\'', "''")),
        }
    }
}

impl KeyWindow {
    /// The value of `WINDOW_TYPE`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Tumbling(_) => "TUMBLING",
            Self::Hopping(_) => "HOPPING",
            Self::Sliding(_) => "SLIDING",
            Self::Session => "SESSION",
        }
    }

    /// The size in milliseconds, which sessions do not have.
    pub fn size_ms(self) -> Option<i64> {
        match self {
            Self::Tumbling(size) | Self::Hopping(size) | Self::Sliding(size) => Some(size),
            Self::Session => None,
        }
    }
}

/// Rejects one more column if there are already as many as the limit allows.
pub(crate) fn check_room(columns: usize) -> Result<(), SqlError> {
    if columns >= COLUMNS_MAX {
        return Err(SqlError::new(format!("There can be at most {COLUMNS_MAX} columns")));
    }
    Ok(())
}

/// `stream` or `table`.
pub(crate) fn noun(kind: SourceKind) -> &'static str {
    match kind {
        SourceKind::Stream => "stream",
        SourceKind::Table => "table",
    }
}

/// `STREAM` or `TABLE`.
pub(crate) fn keyword(kind: SourceKind) -> String {
    noun(kind).to_ascii_uppercase()
}

/// The type of a `HEADERS` column.
pub(crate) fn headers_type() -> SqlType {
    SqlType::array(SqlType::structure([("KEY", SqlType::String), ("VALUE", SqlType::Bytes)]))
}
