//! Statements.

use super::expr::{Expr, Literal, Name};
use super::query::{Duration, Query};
use crate::error::Span;
use crate::types::SqlType;

/// A statement.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant's comment shows its fields as SQL")]
pub enum Statement {
    /// A push or pull query.
    Query(Box<Query>),
    /// `CREATE STREAM` or `CREATE TABLE` over a topic.
    CreateSource(CreateSource),
    /// `CREATE STREAM ... AS SELECT` or `CREATE TABLE ... AS SELECT`.
    CreateAs(CreateAs),
    /// `INSERT INTO ... SELECT`.
    InsertInto(InsertInto),
    /// `INSERT INTO ... VALUES`.
    InsertValues(InsertValues),
    /// `DROP STREAM` or `DROP TABLE`.
    DropSource(DropSource),
    /// `ALTER STREAM` or `ALTER TABLE`.
    AlterSource(AlterSource),
    /// `CREATE TYPE [IF NOT EXISTS] name AS ty`.
    CreateType { name: Name, ty: SqlType, if_not_exists: bool },
    /// `DROP TYPE [IF EXISTS] name`.
    DropType { name: Name, if_exists: bool },
    /// `CREATE SOURCE CONNECTOR` or `CREATE SINK CONNECTOR`.
    CreateConnector(CreateConnector),
    /// `DROP CONNECTOR [IF EXISTS] name`.
    DropConnector { name: Name, if_exists: bool },
    /// `SHOW ...` or `LIST ...`.
    Show(Show),
    /// `DESCRIBE name [EXTENDED]`.
    Describe { name: Name, extended: bool },
    /// `DESCRIBE STREAMS [EXTENDED]` or `DESCRIBE TABLES [EXTENDED]`.
    DescribeAll { kind: SourceKind, extended: bool },
    /// `DESCRIBE FUNCTION name`.
    DescribeFunction(Name),
    /// `DESCRIBE CONNECTOR name`.
    DescribeConnector(Name),
    /// `EXPLAIN statement`, where the statement is not itself an EXPLAIN.
    Explain(Box<Self>),
    /// `EXPLAIN query_id`.
    ExplainQuery(Name),
    /// `PRINT topic ...`.
    Print(Print),
    /// `TERMINATE target`.
    Terminate(QueryTarget),
    /// `PAUSE target`.
    Pause(QueryTarget),
    /// `RESUME target`.
    Resume(QueryTarget),
    /// `SET 'name' = 'value'`.
    Set { name: String, value: String },
    /// `UNSET 'name'`.
    Unset { name: String },
    /// `ALTER SYSTEM 'name' = 'value'`.
    AlterSystem { name: String, value: String },
    /// `DEFINE name = 'value'`. The name keeps its case; variables are looked up ignoring it.
    Define { name: String, value: String },
    /// `UNDEFINE name`.
    Undefine { name: String },
    /// `ASSERT [NOT EXISTS] TOPIC ...`.
    AssertTopic(AssertTopic),
    /// `ASSERT [NOT EXISTS] SCHEMA ...`.
    AssertSchema(AssertSchema),
    /// `RUN SCRIPT 'path'`, which only the shell runs.
    RunScript(String),
}

/// Stream or table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub enum SourceKind {
    /// `STREAM`.
    Stream,
    /// `TABLE`.
    Table,
}

/// `CREATE [OR REPLACE] [SOURCE] STREAM|TABLE [IF NOT EXISTS] name [(columns)] [WITH (properties)]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateSource {
    /// Stream or table.
    pub kind: SourceKind,
    /// The name.
    pub name: Name,
    /// `OR REPLACE`.
    pub or_replace: bool,
    /// `SOURCE`: read-only.
    pub is_source: bool,
    /// `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// The columns as written, duplicates included; empty if there is no list.
    pub columns: Vec<ColumnDef>,
    /// `WITH`.
    pub properties: Properties,
}

/// `name type [role]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnDef {
    /// The name.
    pub name: Name,
    /// The type, with custom types resolved.
    pub ty: SqlType,
    /// The part of the record that holds it.
    pub role: ColumnRole,
}

/// The part of a record that holds a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnRole {
    /// No constraint: the value.
    Value,
    /// `KEY`.
    Key,
    /// `PRIMARY KEY`.
    PrimaryKey,
    /// `HEADERS`.
    Headers,
    /// `HEADER('key')`.
    Header(String),
}

/// `CREATE [OR REPLACE] STREAM|TABLE [IF NOT EXISTS] name [WITH (properties)] AS query`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateAs {
    /// Stream or table.
    pub kind: SourceKind,
    /// The name.
    pub name: Name,
    /// `OR REPLACE`.
    pub or_replace: bool,
    /// `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// `WITH`.
    pub properties: Properties,
    /// The query.
    pub query: Box<Query>,
}

/// `INSERT INTO target [WITH (properties)] query`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InsertInto {
    /// The sink.
    pub target: Name,
    /// `WITH`, for `QUERY_ID`.
    pub properties: Properties,
    /// The query.
    pub query: Box<Query>,
}

/// `INSERT INTO target [(columns)] VALUES (values)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InsertValues {
    /// The stream or table.
    pub target: Name,
    /// Empty if there is no list; otherwise as many as there are values.
    pub columns: Vec<Name>,
    /// The values, not empty.
    pub values: Vec<Expr>,
}

/// `DROP STREAM|TABLE [IF EXISTS] name [DELETE TOPIC]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DropSource {
    /// Stream or table.
    pub kind: SourceKind,
    /// The name.
    pub name: Name,
    /// `IF EXISTS`.
    pub if_exists: bool,
    /// `DELETE TOPIC`.
    pub delete_topic: bool,
}

/// `ALTER STREAM|TABLE name ADD [COLUMN] column type, ...`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterSource {
    /// Stream or table.
    pub kind: SourceKind,
    /// The name.
    pub name: Name,
    /// The new value columns.
    pub columns: Vec<(Name, SqlType)>,
}

/// Source or sink connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectorKind {
    /// `SOURCE`.
    Source,
    /// `SINK`.
    Sink,
}

/// `CREATE SOURCE|SINK CONNECTOR [IF NOT EXISTS] name WITH (properties)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateConnector {
    /// Source or sink.
    pub kind: ConnectorKind,
    /// The name.
    pub name: Name,
    /// `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// The connector's configuration.
    pub properties: Properties,
}

/// The subject of `SHOW` or `LIST`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant's comment shows its fields as SQL")]
pub enum Show {
    /// `STREAMS [EXTENDED]` or `TABLES [EXTENDED]`.
    Sources { kind: SourceKind, extended: bool },
    /// `[ALL] TOPICS [EXTENDED]`.
    Topics { all: bool, extended: bool },
    /// `QUERIES [EXTENDED]`.
    Queries { extended: bool },
    /// `FUNCTIONS`.
    Functions,
    /// `TYPES`.
    Types,
    /// `PROPERTIES`.
    Properties,
    /// `VARIABLES`.
    Variables,
    /// `[SOURCE | SINK] CONNECTORS`.
    Connectors(Option<ConnectorKind>),
    /// `CONNECTOR PLUGINS`.
    ConnectorPlugins,
}

/// `PRINT topic [FROM BEGINNING] [INTERVAL n] [LIMIT n]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Print {
    /// The topic. It keeps its case, also without quotes.
    pub topic: String,
    /// `FROM BEGINNING`.
    pub from_beginning: bool,
    /// `INTERVAL` or `SAMPLE`: print every n-th record. At least 1.
    pub interval: Option<u32>,
    /// `LIMIT`.
    pub limit: Option<u32>,
}

/// The queries that TERMINATE, PAUSE or RESUME applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueryTarget {
    /// `ALL`.
    All,
    /// A query id. Unless it was quoted, it is in upper case.
    Id(Name),
}

/// `ASSERT [NOT EXISTS] TOPIC topic [WITH (properties)] [TIMEOUT d]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssertTopic {
    /// False with `NOT EXISTS`.
    pub exists: bool,
    /// The topic. It keeps its case, also without quotes.
    pub topic: String,
    /// `WITH`, for `PARTITIONS` and `REPLICAS`.
    pub properties: Properties,
    /// `TIMEOUT`.
    pub timeout: Option<Duration>,
}

/// `ASSERT [NOT EXISTS] SCHEMA [SUBJECT subject] [ID id] [TIMEOUT d]`, with a subject, an id or both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssertSchema {
    /// False with `NOT EXISTS`.
    pub exists: bool,
    /// `SUBJECT`.
    pub subject: Option<String>,
    /// `ID`.
    pub id: Option<u32>,
    /// `TIMEOUT`.
    pub timeout: Option<Duration>,
}

/// The properties of a WITH clause, in the order written, with distinct names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties(pub Vec<Property>);

/// `name = value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// In upper case, unless it was written as a quoted name or a string.
    pub name: Name,
    /// The value.
    pub value: Literal,
    /// The position of the value.
    pub span: Span,
}

impl Properties {
    /// The property with this name, ignoring case.
    pub fn get(&self, name: &str) -> Option<&Property> {
        self.0.iter().find(|property| property.name.text.eq_ignore_ascii_case(name))
    }
}
