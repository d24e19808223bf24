//! The statements that write rows.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use klamm_connect_database::{Dialect, Param, Statement, TableName};
use klamm_wire::Str;

use crate::catalog::{Class, TableColumn};

/// A power of two. Statements have 1, 2, 4... rows, so that a session prepares only a few for each table.
const ROWS_MAX: usize = 512;
/// The servers plan a long list of alternatives slowly.
const COMPOSITE_KEYS_MAX: usize = 32;
const PARAMS_MAX: usize = 32_767;
/// Stays below MySQL's `max_allowed_packet`, unless one row is larger.
const STATEMENT_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Insert,
    Upsert,
    Update,
    Delete,
}

/// A statement for any number of rows. A row has one parameter for each column.
#[derive(Clone, Debug)]
pub(super) struct Template {
    pub(super) dialect: Dialect,
    pub(super) operation: Operation,
    pub(super) table: TableName,
    /// The key comes first.
    pub(super) columns: Vec<TableColumn>,
    pub(super) key_count: usize,
    /// Whether an update fails if its row does not exist.
    pub(super) needs_row: bool,
}

impl Template {
    /// Appends the statements for these rows, in their order.
    pub(super) fn write(&self, mut rows: &[&[Param]], into: &mut Vec<Statement>) {
        let mut texts: BTreeMap<usize, Str> = BTreeMap::new();
        while !rows.is_empty() {
            let (now, later) = rows.split_at(self.row_count(rows));
            let sql = texts.entry(now.len()).or_insert_with(|| self.sql(now.len()).into()).clone();
            let mut params = now.concat();
            if self.operation == Operation::Update {
                params.rotate_left(self.key_count);
            }
            let mut statement = Statement::with(sql, params);
            statement.expected_rows = self.needs_row.then_some(1);
            into.push(statement);
            rows = later;
        }
    }

    /// The column of a parameter in a statement for one row.
    pub(super) fn column_of(&self, param: usize) -> Option<&TableColumn> {
        let shift = if self.operation == Operation::Update { self.key_count } else { 0 };
        self.columns.get((param + shift).checked_rem(self.columns.len())?)
    }

    fn row_count(&self, rows: &[&[Param]]) -> usize {
        let limit = match self.operation {
            Operation::Update => 1,
            Operation::Delete if self.key_count > 1 => COMPOSITE_KEYS_MAX,
            _ => ROWS_MAX.min(PARAMS_MAX / self.columns.len().max(1)),
        };
        let mut bytes = 0;
        let fitting = rows.iter().take(limit).take_while(|row| {
            bytes += row.iter().map(Param::size_bytes).sum::<usize>();
            bytes <= STATEMENT_BYTES_MAX
        });
        1 << fitting.count().max(1).ilog2()
    }

    fn sql(&self, rows: usize) -> String {
        let table = self.table.quoted(self.dialect);
        let (key, others) = self.columns.split_at(self.key_count);
        let mut next = Placeholders { dialect: self.dialect, count: 0 };
        match self.operation {
            Operation::Insert | Operation::Upsert => {
                let mut sql =
                    format!("INSERT INTO {table} ({}) VALUES ", self.names(&self.columns).join(", "));
                for row in 0..rows {
                    for (index, column) in self.columns.iter().enumerate() {
                        sql += if index > 0 {
                            ","
                        } else if row > 0 {
                            "),("
                        } else {
                            "("
                        };
                        next.push(&mut sql, column);
                    }
                }
                sql + ")"
                    + &if self.operation == Operation::Upsert { self.on_conflict() } else { String::new() }
            }
            Operation::Update => {
                let assignments =
                    others.iter().map(|it| format!("{} = {}", self.dialect.quote(&it.name), next.plain(it)));
                let unchanged =
                    others.is_empty().then(|| format!("{0} = {0}", self.dialect.quote(&key[0].name)));
                let assignments = assignments.chain(unchanged).collect::<Vec<_>>().join(", ");
                format!("UPDATE {table} SET {assignments} WHERE {}", next.condition(key))
            }
            Operation::Delete if key.len() == 1 => {
                let list: Vec<_> = (0..rows).map(|_| next.compared(&key[0])).collect();
                format!(
                    "DELETE FROM {table} WHERE {} IN ({})",
                    self.dialect.quote(&key[0].name),
                    list.join(",")
                )
            }
            Operation::Delete => {
                let conditions: Vec<_> = (0..rows).map(|_| format!("({})", next.condition(key))).collect();
                format!("DELETE FROM {table} WHERE {}", conditions.join(" OR "))
            }
        }
    }

    fn on_conflict(&self) -> String {
        let names = self.names(&self.columns);
        let key = &names[..self.key_count];
        let others = names[self.key_count..].iter();
        let assignments: Vec<_> = match self.dialect {
            Dialect::Postgres => others.map(|name| format!("{name} = EXCLUDED.{name}")).collect(),
            Dialect::MySql => others.map(|name| format!("{name} = VALUES({name})")).collect(),
        };
        match (self.dialect, assignments.join(", ")) {
            (Dialect::Postgres, set) if set.is_empty() => {
                format!(" ON CONFLICT ({}) DO NOTHING", key.join(", "))
            }
            (Dialect::Postgres, set) => format!(" ON CONFLICT ({}) DO UPDATE SET {set}", key.join(", ")),
            (Dialect::MySql, set) if set.is_empty() => format!(" ON DUPLICATE KEY UPDATE {0} = {0}", key[0]),
            (Dialect::MySql, set) => format!(" ON DUPLICATE KEY UPDATE {set}"),
        }
    }

    fn names(&self, columns: &[TableColumn]) -> Vec<String> {
        columns.iter().map(|column| self.dialect.quote(&column.name)).collect()
    }
}

/// MySQL's `TRUNCATE` would commit the transaction.
pub(super) fn truncate(dialect: Dialect, table: &TableName) -> Statement {
    let verb = if dialect == Dialect::Postgres { "TRUNCATE" } else { "DELETE FROM" };
    Statement::new(format!("{verb} {}", table.quoted(dialect)))
}

struct Placeholders {
    dialect: Dialect,
    count: usize,
}

impl Placeholders {
    fn push(&mut self, sql: &mut String, column: &TableColumn) {
        self.count += 1;
        match self.dialect {
            Dialect::Postgres => write!(sql, "${}", self.count).expect("a string takes any text"),
            // Whether a string for this type is bytes or digits would depend on the earlier executions of the statement.
            Dialect::MySql if column.class == Class::Bits => *sql += "CAST(? AS UNSIGNED)",
            Dialect::MySql => sql.push('?'),
        }
    }

    fn plain(&mut self, column: &TableColumn) -> String {
        let mut text = String::new();
        self.push(&mut text, column);
        text
    }

    /// MySQL would compare a number with a string as floating-point numbers.
    fn compared(&mut self, column: &TableColumn) -> String {
        match (self.dialect, &column.class, self.plain(column)) {
            (Dialect::MySql, Class::Decimal(size), it) => {
                format!("CAST({it} AS DECIMAL(65,{}))", size.map_or(0, |(_, scale)| scale))
            }
            (Dialect::MySql, Class::Integer, it) if column.is_unsigned_bigint() => {
                format!("CAST({it} AS DECIMAL(65,0))")
            }
            (.., placeholder) => placeholder,
        }
    }

    fn condition(&mut self, key: &[TableColumn]) -> String {
        let dialect = self.dialect;
        let parts =
            key.iter().map(|column| format!("{} = {}", dialect.quote(&column.name), self.compared(column)));
        parts.collect::<Vec<_>>().join(" AND ")
    }
}
