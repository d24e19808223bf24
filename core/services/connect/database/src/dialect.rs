//! Identifiers and placeholders.

use std::fmt;

use klamm_wire::Str;

/// The protocol and the SQL of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dialect {
    /// PostgreSQL.
    Postgres,
    /// MySQL and MariaDB.
    MySql,
}

impl Dialect {
    /// The name as a quoted identifier. A name from outside the database must pass [`Dialect::check_name`] first.
    pub fn quote(self, name: &str) -> String {
        match self {
            Self::Postgres => format!("\"{}\"", name.replace('"', "\"\"")),
            Self::MySql => format!("`{}`", name.replace('`', "``")),
        }
    }

    /// Checks that the server stores the name of a table or column unchanged.
    ///
    /// # Errors
    /// The reason, as a sentence that contains the name.
    pub fn check_name(self, name: &str) -> Result<(), String> {
        let reason = match self {
            _ if name.is_empty() => "is empty",
            _ if name.contains('\0') => "contains a NUL character",
            Self::Postgres if name.len() > 63 => "is longer than 63 bytes, the limit of PostgreSQL",
            Self::MySql if name.chars().count() > 64 => "is longer than 64 characters, the limit of MySQL",
            Self::MySql if name.ends_with(|last: char| last.is_ascii() && last.is_whitespace()) => {
                "ends with white space, which MySQL does not allow"
            }
            Self::MySql if name.chars().any(|character| character > '\u{ffff}') => {
                "contains a character above U+FFFF, which MySQL does not allow"
            }
            _ => return Ok(()),
        };
        let shown: String = name.chars().take(100).collect();
        Err(format!("The name \"{}\" {reason}", shown.escape_debug()))
    }

    /// The placeholder of the parameter at `index`, from 0.
    pub fn placeholder(self, index: usize) -> String {
        match self {
            Self::Postgres => format!("${}", index + 1),
            Self::MySql => "?".into(),
        }
    }
}

/// The name of a table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName {
    /// PostgreSQL's schema or MySQL's database. `None` is the session's default.
    pub schema: Option<Str>,
    /// The table.
    pub table: Str,
}

impl TableName {
    /// The name for a statement.
    pub fn quoted(&self, dialect: Dialect) -> String {
        match &self.schema {
            Some(schema) => format!("{}.{}", dialect.quote(schema), dialect.quote(&self.table)),
            None => dialect.quote(&self.table),
        }
    }

    /// Applies [`Dialect::check_name`] to both parts.
    ///
    /// # Errors
    /// The reason.
    pub fn check(&self, dialect: Dialect) -> Result<(), String> {
        self.schema.iter().chain([&self.table]).try_for_each(|name| dialect.check_name(name))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.schema {
            Some(schema) => write!(f, "{schema}.{}", self.table),
            None => f.write_str(&self.table),
        }
    }
}
