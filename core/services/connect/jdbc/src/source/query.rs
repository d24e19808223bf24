//! The query of one poll, and the marks of its rows.

use klamm_connect_database::{Column, Dialect, Param, Row, Statement};

use super::config::Options;
use super::cursor::{Cursor, Mark};
use super::values::{instant, is_instant};
use crate::catalog::Table;
use crate::time::{self, MILLI_NANOS, SECOND_NANOS, Zone};

/// The server's time in UTC.
pub(super) fn now(dialect: Dialect) -> Statement {
    Statement::new(if dialect == Dialect::Postgres {
        "SELECT CURRENT_TIMESTAMP"
    } else {
        "SELECT UTC_TIMESTAMP(6)"
    })
}

/// Returns the columns and no rows.
pub(super) fn columns(options: &Options, cursor: &Cursor) -> Statement {
    Statement::new(format!("{} LIMIT 0", select(options, cursor)))
}

/// All rows, in any order.
pub(super) fn bulk(options: &Options, cursor: &Cursor) -> Statement {
    let query = options.query.clone().unwrap_or_else(|| select(options, cursor));
    Statement::new(format!("{query}\n{}", options.query_suffix))
}

/// The positions of the columns by which new rows are found.
#[derive(Clone, Debug, Default)]
pub(super) struct Criteria {
    timestamps: Vec<usize>,
    incrementing: Option<usize>,
}

impl Criteria {
    /// `table` is empty for a query.
    pub(super) fn new(options: &Options, table: &Table, columns: &[Column]) -> Result<Self, String> {
        let find = |name: &str, key: &str| {
            let exact = columns.iter().position(|column| *column.name == *name);
            let similar = || columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
            exact.or_else(similar).ok_or_else(|| format!("it has no column {name}, which {key} names"))
        };
        let mut criteria = Self::default();
        if options.mode.has_timestamp {
            let positions = options.timestamp_columns.iter().map(|name| find(name, "timestamp.column.name"));
            criteria.timestamps = positions.collect::<Result<_, _>>()?;
        }
        if options.mode.has_incrementing {
            let automatic =
                table.columns.iter().find(|column| column.is_incrementing).map(|column| &*column.name);
            let name =
                Some(options.incrementing_column.as_str()).filter(|name| !name.is_empty()).or(automatic);
            let name = name.ok_or("it has no auto-increment column. Set incrementing.column.name")?;
            criteria.incrementing = Some(find(name, "incrementing.column.name")?);
        }
        criteria.check(options, table, columns).map(|()| criteria)
    }

    fn check(&self, options: &Options, table: &Table, columns: &[Column]) -> Result<(), String> {
        let timestamps: Vec<_> = self.timestamps.iter().map(|index| &columns[*index]).collect();
        if let Some(column) =
            timestamps.iter().find(|it| !matches!(&*it.type_name, "timestamp" | "timestamptz" | "datetime"))
        {
            return Err(format!(
                "the column {} of timestamp.column.name has the type {}",
                column.name, column.type_name
            ));
        }
        if !options.connection.zone.is_utc()
            && timestamps.iter().any(|it| it.type_name != timestamps[0].type_name)
        {
            return Err(
                "the columns of timestamp.column.name must have the same type, unless db.timezone is UTC"
                    .into(),
            );
        }
        let is_nullable =
            |column: &&Column| table.columns.iter().any(|it| it.name == column.name && it.is_nullable);
        let nullable = self.incrementing.map(|index| &columns[index]).filter(is_nullable);
        match nullable.or(timestamps.first().copied().filter(|_| timestamps.iter().all(is_nullable))) {
            Some(column) if options.validates_non_null => Err(format!(
                "the column {} may be null, and such rows would never be read. Make it NOT NULL, or set validate.non.null=false",
                column.name
            )),
            _ => Ok(()),
        }
    }

    /// The rows after the cursor's mark, in the order of their marks.
    ///
    /// The current second is left out, because a column without fractions can get more rows with that timestamp.
    pub(super) fn statement(
        &self,
        options: &Options,
        cursor: &Cursor,
        columns: &[Column],
        now: i128,
    ) -> Result<Statement, String> {
        let dialect = options.connection.dialect();
        let name = |index: &usize| dialect.quote(&columns[*index].name);
        let mut params = Vec::new();
        let mut bind = |param: &Param| {
            params.push(param.clone());
            dialect.placeholder(params.len() - 1)
        };
        let id = Param::Integer(cursor.mark.id.unwrap_or(options.initial_id));
        let (mut conditions, mut order) = (Vec::new(), Vec::new());
        if let Some(first) = self.timestamps.first() {
            let zone =
                if is_instant(dialect, &columns[*first]) { &Zone::UTC } else { &options.connection.zone };
            let text = |instant| zone.local(instant).and_then(|local| time::format_timestamp(local, ""));
            let param = |instant| {
                text(instant).map(|text| Param::Text(text.into())).ok_or("its offset is out of range")
            };
            let end = now - i128::from(options.delay_ms) * MILLI_NANOS;
            let (start, end) =
                (param(cursor.mark.timestamp.unwrap_or(0))?, param(end - end.rem_euclid(SECOND_NANOS))?);
            let names = self.timestamps.iter().map(name).collect::<Vec<_>>().join(", ");
            let time = if self.timestamps.len() > 1 { format!("COALESCE({names})") } else { names };
            conditions.push(format!("{time} < {}", bind(&end)));
            conditions.push(match self.incrementing.as_ref().map(name) {
                Some(column) => format!(
                    "{time} >= {} AND ({time} > {} OR {column} > {})",
                    bind(&start),
                    bind(&start),
                    bind(&id)
                ),
                None => format!("{time} > {}", bind(&start)),
            });
            order.push(time);
        } else if let Some(column) = self.incrementing.as_ref().map(name) {
            conditions.push(format!("{column} > {}", bind(&id)));
        }
        order.extend(self.incrementing.as_ref().map(name));
        let (select, suffix) = (select(options, cursor), &options.query_suffix);
        Ok(Statement::with(
            format!("{select} WHERE {} ORDER BY {} {suffix}", conditions.join(" AND "), order.join(", ")),
            params,
        ))
    }

    pub(super) fn mark(&self, options: &Options, columns: &[Column], row: Row<'_>) -> Result<Mark, String> {
        let mut mark = Mark::default();
        if let Some((index, text)) =
            self.timestamps.iter().find_map(|index| Some((*index, row.text(*index)?)))
        {
            mark.timestamp = instant(&options.connection, &columns[index], text);
        }
        if let Some(index) = self.incrementing {
            let invalid = || {
                format!(
                    "the incrementing column {} has a value that is no 64-bit integer",
                    columns[index].name
                )
            };
            mark.id = Some(row.integer(index).ok_or_else(invalid)?);
        }
        Ok(mark)
    }
}

/// A query may have clauses of its own, or end in a comment.
fn select(options: &Options, cursor: &Cursor) -> String {
    match &cursor.table {
        Some(table) => format!("SELECT * FROM {}", table.quoted(options.connection.dialect())),
        None => format!("SELECT * FROM ({}\n) AS klamm_query", options.query.as_deref().unwrap_or_default()),
    }
}
