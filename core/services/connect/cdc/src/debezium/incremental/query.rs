//! The queries that page through a table by its key.

use std::fmt::Write as _;

use klamm_connect_api::Error;
use klamm_connect_database::{Dialect, Rows};
use klamm_wire::Str;
use serde::{Deserialize, Serialize};

/// How the value of a key column is written in a query.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Literal {
    /// A string of PostgreSQL, which takes the type of its column.
    Untyped,
    /// The column plus this zero. That gives the number by which MySQL sorts it, without rounding.
    Number(&'static str),
    Text,
    Bytes,
}

#[derive(Clone, Debug)]
pub(crate) struct KeyColumn {
    pub(crate) name: Str,
    pub(crate) literal: Literal,
    pub(crate) is_optional: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Selection {
    pub(crate) dialect: Dialect,
    pub(crate) topic: Str,
    /// `SELECT ... FROM ...` for all rows.
    pub(crate) select: String,
    pub(crate) key: Vec<KeyColumn>,
}

/// A value for each key column: its text, or its hexadecimal digits.
type Key = Vec<String>;

/// The rows of a table that are not read yet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Cursor {
    columns: Vec<String>,
    pub(super) after: Option<Key>,
    /// The greatest key at the start. Rows above it have change events.
    pub(super) end: Option<Key>,
}

impl Selection {
    /// The query for the end of the cursor, or else for its next rows. A cursor for another key starts again.
    pub(super) fn query(
        &self,
        cursor: &mut Cursor,
        filter: Option<&str>,
        rows: usize,
    ) -> Result<String, Error> {
        if self.key.is_empty() || self.key.iter().any(|column| column.is_optional) {
            return Err(Error::new("It needs a primary key, or a surrogate-key that is unique and NOT NULL"));
        }
        let names: Vec<String> = self.key.iter().map(|column| self.dialect.quote(&column.name)).collect();
        if cursor.columns != names
            || cursor.after.iter().chain(&cursor.end).any(|key| key.len() != names.len())
        {
            *cursor = Cursor { columns: names.clone(), after: None, end: None };
        }

        let mut sql = String::from("SELECT");
        for (index, (column, name)) in self.key.iter().zip(&names).enumerate() {
            _ = match column.literal {
                Literal::Number(zero) => write!(sql, " {name} + {zero} AS klamm_key_{index},"),
                Literal::Bytes => write!(sql, " HEX({name}) AS klamm_key_{index},"),
                Literal::Untyped | Literal::Text => write!(sql, " {name} AS klamm_key_{index},"),
            };
        }
        sql += self.select.trim_start_matches("SELECT");
        let Some(end) = &cursor.end else {
            return Ok(format!("{sql} ORDER BY {} DESC LIMIT 1", names.join(" DESC, ")));
        };

        let mut conditions = vec![self.compare(&names, "<=", end)?];
        conditions.extend(cursor.after.as_ref().map(|after| self.compare(&names, ">", after)).transpose()?);
        conditions.extend(filter.map(|filter| format!("({filter}\n)")));
        Ok(format!("{sql} WHERE {} ORDER BY {} LIMIT {rows}", conditions.join(" AND "), names.join(", ")))
    }

    pub(super) fn last_key(&self, rows: &Rows) -> Result<Option<Key>, Error> {
        let Some(row) = rows.row(rows.len().saturating_sub(1)) else { return Ok(None) };
        let key: Option<Key> = (0..self.key.len()).map(|index| row.text(index).map(str::to_owned)).collect();
        key.map(Some).ok_or_else(|| Error::new("A value of its key is NULL or not UTF-8"))
    }

    fn compare(&self, names: &[String], operator: &str, key: &Key) -> Result<String, Error> {
        let literals: Option<Vec<String>> =
            self.key.iter().zip(key).map(|(column, value)| column.literal.write(value)).collect();
        let literals = literals
            .ok_or_else(|| Error::new("The key in the offset does not have the type of the table's key"))?;
        if self.dialect == Dialect::Postgres {
            return Ok(format!("({}) {operator} ({})", names.join(", "), literals.join(", ")));
        }

        // MySQL does not use an index for a comparison of rows.
        let mut pairs = names.iter().zip(&literals).rev();
        let last = pairs.next().map(|(name, value)| format!("{name} {operator} {value}")).unwrap_or_default();
        Ok(pairs.fold(last, |rest, (name, value)| {
            format!("({name} {} {value} OR {name} = {value} AND {rest})", &operator[..1])
        }))
    }
}

impl Literal {
    /// Operators can edit offsets, so no value is trusted.
    fn write(self, value: &str) -> Option<String> {
        match self {
            Self::Untyped => Some(format!("E'{}'", value.replace('\\', "\\\\").replace('\'', "''"))),
            Self::Number(_) => value.parse::<f64>().is_ok_and(f64::is_finite).then(|| value.to_owned()),
            Self::Text => Some(format!(
                "_utf8mb4 x'{}'",
                value.bytes().map(|byte| format!("{byte:02x}")).collect::<String>()
            )),
            Self::Bytes => value.bytes().all(|byte| byte.is_ascii_hexdigit()).then(|| format!("x'{value}'")),
        }
    }
}
