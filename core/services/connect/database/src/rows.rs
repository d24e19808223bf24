//! Results in the server's text format.

use std::sync::Arc;

use bytes::Bytes;
use klamm_wire::Str;

/// A column of a result. On PostgreSQL, only `SqlCall::Query` gives more than the name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Column {
    /// The name.
    pub name: Str,
    /// PostgreSQL's name in `pg_type`, such as `int4` or `_text`, with domains resolved. For MySQL, one of `tinyint`, `smallint`,
    /// `mediumint`, `int`, `bigint`, `float`, `double`, `decimal`, `bit`, `year`, `date`, `time`, `datetime`, `timestamp`, `json`,
    /// `geometry`, `null`, `text` for any character string, and `blob` for any binary string.
    pub type_name: Str,
    /// The number of digits of a decimal number if it is limited, or the width of MySQL's `bit` and `tinyint`.
    pub precision: Option<u32>,
    /// The number of digits after the point.
    pub scale: i32,
    /// Whether an integer type is unsigned.
    pub is_unsigned: bool,
}

impl Column {
    /// A column without precision and scale.
    pub fn new(name: impl Into<Str>, type_name: impl Into<Str>) -> Self {
        Self { name: name.into(), type_name: type_name.into(), ..Self::default() }
    }
}

/// The result of a statement, or a chunk of it. Cloning is cheap.
///
/// PostgreSQL's booleans are `t` and `f`, and its `bytea` is `\x` with hexadecimal digits. MySQL's binary strings and `bit` are bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rows {
    /// The columns.
    pub columns: Arc<[Column]>,
    /// The number of rows that a statement without a result has matched.
    pub affected: u64,
    /// Whether `SqlCall::Fetch` continues the result.
    pub has_more: bool,
    data: Bytes,
    cells: Arc<Vec<Cell>>,
}

/// A range of the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    start: usize,
    end: usize,
}

const NULL: Cell = Cell { start: 1, end: 0 };

impl Rows {
    /// The result of a statement that returns no rows.
    pub fn affected(affected: u64) -> Self {
        Self { affected, ..Self::default() }
    }

    /// A result of text columns, for models and tests.
    ///
    /// # Panics
    /// A row has another length than `names`.
    pub fn of<T: AsRef<str>>(names: &[&str], rows: impl IntoIterator<Item = Vec<Option<T>>>) -> Self {
        let mut builder = RowsBuilder::new(names.iter().map(|name| Column::new(*name, "text")).collect());
        for row in rows {
            assert_eq!(row.len(), names.len(), "a row has one value for each column");
            row.iter().for_each(|value| builder.push(value.as_ref().map(|value| value.as_ref().as_bytes())));
        }
        builder.finish(false)
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.cells.len().checked_div(self.columns.len()).unwrap_or(0)
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The memory that the rows take.
    pub fn size_bytes(&self) -> usize {
        self.data.len() + self.cells.len() * size_of::<Cell>()
    }

    /// A row, if there are that many.
    pub fn row(&self, index: usize) -> Option<Row<'_>> {
        let width = self.columns.len();
        (index < self.len()).then(|| Row { data: &self.data, cells: &self.cells[index * width..][..width] })
    }

    /// The rows in order.
    pub fn iter(&self) -> impl Iterator<Item = Row<'_>> {
        self.cells.chunks_exact(self.columns.len().max(1)).map(|cells| Row { data: &self.data, cells })
    }
}

/// One row. Its accessors return `None` for `NULL`, and for a column that does not exist.
#[derive(Clone, Copy, Debug)]
pub struct Row<'a> {
    data: &'a Bytes,
    cells: &'a [Cell],
}

impl<'a> Row<'a> {
    /// The bytes of a value.
    pub fn get(&self, column: usize) -> Option<&'a [u8]> {
        self.cells.get(column).and_then(|cell| self.data.get(cell.start..cell.end))
    }

    /// The bytes of a value, sharing the memory of the whole chunk.
    pub fn shared(&self, column: usize) -> Option<Bytes> {
        self.get(column).map(|bytes| self.data.slice_ref(bytes))
    }

    /// A value as text. Also `None` if it is not UTF-8.
    pub fn text(&self, column: usize) -> Option<&'a str> {
        std::str::from_utf8(self.get(column)?).ok()
    }

    /// A value as an integer. Also `None` if it is none.
    pub fn integer(&self, column: usize) -> Option<i64> {
        self.text(column)?.parse().ok()
    }

    /// Whether a value is `t` or `1`.
    pub fn is_true(&self, column: usize) -> bool {
        matches!(self.get(column), Some(b"t" | b"1"))
    }
}

/// Collects values, row by row.
#[derive(Clone, Debug)]
pub struct RowsBuilder {
    columns: Arc<[Column]>,
    data: Vec<u8>,
    cells: Vec<Cell>,
}

impl RowsBuilder {
    /// No rows yet.
    pub fn new(columns: Arc<[Column]>) -> Self {
        Self { columns, data: Vec::new(), cells: Vec::new() }
    }

    /// Appends the next value. `None` is `NULL`.
    pub fn push(&mut self, value: Option<&[u8]>) {
        let start = self.data.len();
        self.data.extend_from_slice(value.unwrap_or_default());
        self.cells.push(value.map_or(NULL, |_| Cell { start, end: self.data.len() }));
    }

    /// The memory that the rows take.
    pub fn size_bytes(&self) -> usize {
        self.data.len() + self.cells.len() * size_of::<Cell>()
    }

    /// The rows.
    pub fn finish(self, has_more: bool) -> Rows {
        let Self { columns, data, cells } = self;
        Rows { columns, affected: 0, has_more, data: data.into(), cells: Arc::new(cells) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_differs_from_empty_text() {
        let rows = Rows::of(&["a", "b"], [vec![None, Some("")], vec![Some("7"), None]]);
        let values: Vec<_> = rows.iter().map(|row| [row.text(0), row.text(1), row.text(2)]).collect();
        assert_eq!(values, [[None, Some(""), None], [Some("7"), None, None]]);
        assert_eq!(rows.row(1).unwrap().integer(0), Some(7));
        assert!(rows.row(2).is_none() && Rows::affected(3).is_empty());
    }
}
