//! Several tables with changing columns, as a view of the rows of a [`Log`](crate::Log).
//!
//! A row's id selects its table. Each table begins with the columns `id` and `value`, and the value selects a sample for each
//! further column. So the log stays a map of numbers, and a checker can derive every cell of every version of a row.

use klamm_connect_cdc::postgres::Lsn;

use crate::log::Row;

/// The rows of table `n` have the ids from `n` times this.
pub const IDS_PER_TABLE: i32 = 1_000;

/// A column type of PostgreSQL or of MySQL.
#[derive(Debug, PartialEq, Eq)]
pub struct Type {
    pub name: &'static str,
    /// The OID, or the code in a table map event.
    pub code: u32,
    /// The type modifier and the last four columns of the connector's query for types, or the event's metadata in hexadecimal.
    pub details: &'static str,
    pub samples: &'static [Sample],
}

#[derive(Debug, PartialEq, Eq)]
pub struct Sample {
    /// In the result of a query.
    pub text: &'static str,
    /// In a change event.
    pub json: &'static str,
    /// In a binlog, in hexadecimal.
    pub binary: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    pub kind: &'static Type,
    /// Rows with a lower value were written before the column was added.
    pub since: i32,
}

impl Column {
    /// `None` is `NULL`.
    pub fn cell(&self, value: i32) -> Option<&'static Sample> {
        let choice = (value.abs_diff(self.since).wrapping_mul(0x9e37_79b9) >> 16) as usize;
        self.kind.samples.get(choice % (self.kind.samples.len() + 1)).filter(|_| value >= self.since)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    pub name: &'static str,
    /// Those after `id` and `value`.
    pub columns: Vec<Column>,
}

impl Table {
    pub fn column_names(&self) -> Vec<&str> {
        ["id", "value"].into_iter().chain(self.columns.iter().map(|column| &*column.name)).collect()
    }

    pub fn texts(&self, (id, value): Row) -> Vec<Option<String>> {
        let cells = self.columns.iter().map(|column| column.cell(value).map(|sample| sample.text.to_owned()));
        [id, value].map(|number| Some(number.to_string())).into_iter().chain(cells).collect()
    }
}

/// Each version of the tables, with the position from which it applies.
#[derive(Clone, Debug)]
pub struct Schema(pub(crate) Vec<(Lsn, Vec<Table>)>);

impl Default for Schema {
    fn default() -> Self {
        Self(vec![(Lsn(0), vec![Table { name: "items", columns: Vec::new() }])])
    }
}

impl Schema {
    pub fn current(&self) -> &[Table] {
        &self.0[self.0.len() - 1].1
    }

    /// The table of a row: as it was at a position, and then each later version.
    pub fn versions(&self, id: i32, from: Lsn) -> impl Iterator<Item = &Table> {
        let (first, table) = (self.0.partition_point(|(since, _)| *since <= from) - 1, self.index(id));
        self.0[first..].iter().map(move |(_, tables)| &tables[table])
    }

    /// The table of a row. The last one also has all higher ids.
    pub fn index(&self, id: i32) -> usize {
        ((id.max(0) / IDS_PER_TABLE) as usize).min(self.current().len() - 1)
    }
}
