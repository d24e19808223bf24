//! Statements.

use std::fmt::{self, Display, Formatter};

use super::text::{commas, joined, optional, quote_name, quote_string, when};
use crate::ast::{
    AlterSource, AssertSchema, AssertTopic, ColumnDef, ColumnRole, ConnectorKind, CreateAs, CreateConnector,
    CreateSource, DropSource, InsertInto, InsertValues, Print, Properties, Property, QueryTarget, Show,
    SourceKind, Statement,
};

/// The statement with its semicolon.
impl Display for Statement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let setting = |name, value| format!("{}={}", quote_string(name), quote_string(value));
        match self {
            Self::Explain(statement) => return write!(f, "EXPLAIN {statement}"),
            Self::Query(query) => query.fmt(f),
            Self::CreateSource(create) => create.fmt(f),
            Self::CreateAs(create) => create.fmt(f),
            Self::InsertInto(InsertInto { target, properties, query }) => {
                write!(f, "INSERT INTO {target}{properties} {query}")
            }
            Self::InsertValues(insert) => insert.fmt(f),
            Self::DropSource(DropSource { kind, name, if_exists, delete_topic }) => {
                write!(
                    f,
                    "DROP {kind} {}{name}{}",
                    when(*if_exists, "IF EXISTS "),
                    when(*delete_topic, " DELETE TOPIC")
                )
            }
            Self::AlterSource(AlterSource { kind, name, columns }) => {
                let columns = joined(columns, ", ", |(name, ty), f| write!(f, "ADD COLUMN {name} {ty}"));
                write!(f, "ALTER {kind} {name} {columns}")
            }
            Self::CreateType { name, ty, if_not_exists } => {
                write!(f, "CREATE TYPE {}{name} AS {ty}", when(*if_not_exists, "IF NOT EXISTS "))
            }
            Self::DropType { name, if_exists } => {
                write!(f, "DROP TYPE {}{name}", when(*if_exists, "IF EXISTS "))
            }
            Self::CreateConnector(CreateConnector { kind, name, if_not_exists, properties }) => {
                write!(
                    f,
                    "CREATE {kind} CONNECTOR {}{name}{properties}",
                    when(*if_not_exists, "IF NOT EXISTS ")
                )
            }
            Self::DropConnector { name, if_exists } => {
                write!(f, "DROP CONNECTOR {}{name}", when(*if_exists, "IF EXISTS "))
            }
            Self::Show(show) => write!(f, "SHOW {show}"),
            Self::Describe { name, extended } => write!(f, "DESCRIBE {name}{}", when(*extended, " EXTENDED")),
            Self::DescribeAll { kind, extended } => {
                write!(f, "DESCRIBE {kind}S{}", when(*extended, " EXTENDED"))
            }
            Self::DescribeFunction(name) => write!(f, "DESCRIBE FUNCTION {name}"),
            Self::DescribeConnector(name) => write!(f, "DESCRIBE CONNECTOR {name}"),
            Self::ExplainQuery(id) => write!(f, "EXPLAIN {id}"),
            Self::Print(print) => print.fmt(f),
            Self::Terminate(target) => write!(f, "TERMINATE {target}"),
            Self::Pause(target) => write!(f, "PAUSE {target}"),
            Self::Resume(target) => write!(f, "RESUME {target}"),
            Self::Set { name, value } => write!(f, "SET {}", setting(name, value)),
            Self::Unset { name } => write!(f, "UNSET {}", quote_string(name)),
            Self::AlterSystem { name, value } => write!(f, "ALTER SYSTEM {}", setting(name, value)),
            Self::Define { name, value } => write!(f, "DEFINE {name}={}", quote_string(value)),
            Self::Undefine { name } => write!(f, "UNDEFINE {name}"),
            Self::AssertTopic(assert) => assert.fmt(f),
            Self::AssertSchema(assert) => assert.fmt(f),
            Self::RunScript(path) => write!(f, "RUN SCRIPT {}", quote_string(path)),
        }?;
        f.write_str(";")
    }
}

impl Display for CreateSource {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "CREATE {}{}", when(self.or_replace, "OR REPLACE "), when(self.is_source, "SOURCE "))?;
        write!(f, "{} {}{}", self.kind, when(self.if_not_exists, "IF NOT EXISTS "), self.name)?;
        if !self.columns.is_empty() {
            write!(f, " ({})", commas(&self.columns))?;
        }
        self.properties.fmt(f)
    }
}

impl Display for CreateAs {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "CREATE {}{} ", when(self.or_replace, "OR REPLACE "), self.kind)?;
        write!(
            f,
            "{}{}{} AS {}",
            when(self.if_not_exists, "IF NOT EXISTS "),
            self.name,
            self.properties,
            self.query
        )
    }
}

impl Display for InsertValues {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "INSERT INTO {}", self.target)?;
        if !self.columns.is_empty() {
            write!(f, " ({})", commas(&self.columns))?;
        }
        write!(f, " VALUES ({})", commas(&self.values))
    }
}

impl Display for ColumnDef {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.name, self.ty)?;
        match &self.role {
            ColumnRole::Value => Ok(()),
            ColumnRole::Key => f.write_str(" KEY"),
            ColumnRole::PrimaryKey => f.write_str(" PRIMARY KEY"),
            ColumnRole::Headers => f.write_str(" HEADERS"),
            ColumnRole::Header(key) => write!(f, " HEADER({})", quote_string(key)),
        }
    }
}

/// ` WITH (...)` with a leading space, or nothing.
impl Display for Properties {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { Ok(()) } else { write!(f, " WITH ({})", commas(&self.0)) }
    }
}

impl Display for Property {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let name = self.name.as_str();
        if quote_name(name) == name {
            write!(f, "{name}={}", self.value)
        } else {
            write!(f, "{}={}", quote_string(name), self.value)
        }
    }
}

impl Display for SourceKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Stream { "STREAM" } else { "TABLE" })
    }
}

impl Display for ConnectorKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Source { "SOURCE" } else { "SINK" })
    }
}

impl Display for Show {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Sources { kind, extended } => write!(f, "{kind}S{}", when(extended, " EXTENDED")),
            Self::Topics { all, extended } => {
                write!(f, "{}TOPICS{}", when(all, "ALL "), when(extended, " EXTENDED"))
            }
            Self::Queries { extended } => write!(f, "QUERIES{}", when(extended, " EXTENDED")),
            Self::Functions => f.write_str("FUNCTIONS"),
            Self::Types => f.write_str("TYPES"),
            Self::Properties => f.write_str("PROPERTIES"),
            Self::Variables => f.write_str("VARIABLES"),
            Self::Connectors(Some(kind)) => write!(f, "{kind} CONNECTORS"),
            Self::Connectors(None) => f.write_str("CONNECTORS"),
            Self::ConnectorPlugins => f.write_str("CONNECTOR PLUGINS"),
        }
    }
}

impl Display for Print {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "PRINT {}{}", quote_string(&self.topic), when(self.from_beginning, " FROM BEGINNING"))?;
        write!(f, "{}{}", optional(" INTERVAL ", self.interval), optional(" LIMIT ", self.limit))
    }
}

impl Display for QueryTarget {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("ALL"),
            Self::Id(id) => id.fmt(f),
        }
    }
}

impl Display for AssertTopic {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "ASSERT {}TOPIC {}", when(!self.exists, "NOT EXISTS "), quote_string(&self.topic))?;
        write!(f, "{}{}", self.properties, optional(" TIMEOUT ", self.timeout))
    }
}

impl Display for AssertSchema {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let subject = optional(" SUBJECT ", self.subject.as_deref().map(quote_string));
        write!(f, "ASSERT {}SCHEMA{subject}", when(!self.exists, "NOT EXISTS "))?;
        write!(f, "{}{}", optional(" ID ", self.id), optional(" TIMEOUT ", self.timeout))
    }
}
