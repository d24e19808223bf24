//! A captured table, and its rows in the binlog and in a snapshot.

use std::sync::Arc;

use klamm_connect_api::{Error, Value};
use klamm_connect_database::{Column, Dialect, Row, TableName};
use mysql_common::binlog::events::{OptionalMetadataField, TableMapEvent};

use super::cells::{Cell, Layout};
use super::definition::{ColumnDefinition, DataType, TableDefinition, is_same_name};
use super::events::{RowsEvent, bit, malformed};
use super::output::Output;
use super::values::Codec;
use crate::debezium::{Failures, Table, TableId};

#[derive(Clone, Debug)]
pub(super) struct Captured {
    pub(super) table: Table,
    /// For each column, its codec and whether events need it.
    columns: Vec<(Codec, bool)>,
}

impl Captured {
    pub(super) fn new(out: &Output, id: &TableId, definition: &TableDefinition) -> Result<Self, Error> {
        let codec = |column: &ColumnDefinition| match column.kind {
            // In MariaDB, JSON is another name for LONGTEXT.
            DataType::Json if out.is_mariadb => Codec::new(
                &ColumnDefinition {
                    kind: DataType::Text,
                    spelling: "LONGTEXT",
                    charset: Some("utf8mb4".into()),
                    ..column.clone()
                },
                out.setup.modes,
            ),
            _ => Codec::new(column, out.setup.modes),
        };
        let codecs: Vec<_> = definition.columns.iter().map(codec).collect();
        let columns: Vec<_> = codecs.iter().map(Codec::describe).collect();
        let table = Table::new(&out.setup.options, id.clone(), &columns, &definition.key, &out.source)?;
        let columns =
            codecs.into_iter().enumerate().map(|(index, codec)| (codec, table.needs(index))).collect();
        Ok(Self { table, columns })
    }

    /// The query of a snapshot. The server prints only six digits of a `FLOAT`, so it is read as a `DOUBLE`.
    pub(super) fn query(&self) -> String {
        let selected = self.columns.iter().filter(|(_, is_needed)| *is_needed).map(|(codec, _)| {
            let name = Dialect::MySql.quote(&codec.column.name);
            if codec.column.kind == DataType::Float { format!("{name} + 0e0 AS {name}") } else { name }
        });
        let list = selected.collect::<Vec<_>>().join(", ");
        format!("SELECT {} FROM {}", if list.is_empty() { "1" } else { &list }, quoted(&self.table.id))
    }

    /// For each column that events need, its position in the result of a query.
    pub(super) fn positions(&self, result: &[Column]) -> Result<Vec<Option<usize>>, Error> {
        let position = |(codec, is_needed): &(Codec, bool)| {
            let name = &codec.column.name;
            // The server removes leading spaces from an alias.
            let found = (result.iter().position(|it| is_same_name(&it.name, name)))
                .or_else(|| result.iter().position(|it| *it.name == *name.trim_start()));
            match found {
                None if *is_needed && !codec.column.is_optional => Err(Error::config(format!(
                    "The snapshot query of table {} lacks the column {name}",
                    self.table.id
                ))),
                found => Ok(found.filter(|_| *is_needed)),
            }
        };
        self.columns.iter().map(position).collect()
    }

    pub(super) fn snapshot_row(
        &self,
        row: Row<'_>,
        positions: &[Option<usize>],
        failures: &mut Failures,
    ) -> Result<Vec<Value>, Error> {
        let mut values = Vec::with_capacity(self.columns.len());
        for (index, ((codec, _), position)) in self.columns.iter().zip(positions).enumerate() {
            let convert = |text| self.value(index, || Cell::of_text(&codec.column, text), failures);
            values.push(position.and_then(|at| row.get(at)).map_or(Ok(Value::Null), convert)?);
        }
        Ok(values)
    }

    fn value<'a>(
        &self,
        index: usize,
        cell: impl Fn() -> Option<Cell<'a>>,
        failures: &mut Failures,
    ) -> Result<Value, Error> {
        let codec = &self.columns[index].0;
        codec.convert(cell()).or_else(|reason| {
            let error = self.table.invalid_value(index, reason);
            match codec.replacement(cell(), self.table.is_key(index)) {
                Some(value) => failures.replace_value(error).map(|()| value),
                None => Err(error),
            }
        })
    }

    /// Compares everything that a table map event says with the definition. The error is the first difference.
    pub(super) fn map(self: &Arc<Self>, event: &TableMapEvent<'_>) -> Result<Mapped, String> {
        if event.columns_count() != self.columns.len() as u64 {
            return Err(format!(
                "the binlog has {} columns, and the schema history {}",
                event.columns_count(),
                self.columns.len()
            ));
        }
        let names = column_names(event);
        let layout = |(index, (codec, _)): (usize, &(Codec, bool))| {
            let column = &codec.column;
            let code = event.get_raw_column_type(index).ok().flatten();
            let layout = code.and_then(|code| Layout::of(column, code, event.get_column_metadata(index)?));
            let is_optional = event.null_bitmask().get(index).is_some_and(|flag| *flag);
            let has_name = names.get(index).is_none_or(|name| is_same_name(name, &column.name));
            (layout.filter(|_| has_name && (column.is_optional || !is_optional))).ok_or_else(|| {
                format!("the column {} differs between the binlog and the schema history", column.name)
            })
        };
        let layouts = self.columns.iter().enumerate().map(layout).collect::<Result<_, _>>()?;
        Ok(Mapped { captured: self.clone(), layouts })
    }
}

/// A table whose row events can be read.
#[derive(Clone, Debug)]
pub(super) struct Mapped {
    captured: Arc<Captured>,
    layouts: Vec<Layout>,
}

impl Mapped {
    pub(super) fn table(&self) -> &Table {
        &self.captured.table
    }

    pub(super) fn check(&self, event: &RowsEvent<'_>) -> Result<(), Error> {
        if event.width != self.layouts.len() {
            Err(malformed("row"))
        } else if event.is_complete {
            Ok(())
        } else {
            Err(Error::new(format!(
                "The binlog has an incomplete row of table {}. Every session needs binlog_row_image=FULL and an empty \
                 binlog_row_value_options",
                self.table().id
            )))
        }
    }

    /// Removes one image of a row from the front of `rest`. After the inner error, the next image can still be read.
    pub(super) fn row(
        &self,
        rest: &mut &[u8],
        failures: &mut Failures,
    ) -> Result<Result<Vec<Value>, Error>, Error> {
        let nulls = rest.split_off(..self.layouts.len().div_ceil(8)).ok_or_else(|| malformed("row"))?;
        let (mut values, mut failure) = (Vec::with_capacity(self.layouts.len()), None);
        for (index, ((codec, is_needed), layout)) in
            self.captured.columns.iter().zip(&self.layouts).enumerate()
        {
            let bytes = (!bit(nulls, index))
                .then(|| layout.take(rest).ok_or_else(|| malformed("row")))
                .transpose()?;
            let convert = |bytes| self.captured.value(index, || codec.cell_of_binlog(bytes), failures);
            match bytes.filter(|_| *is_needed && failure.is_none()).map_or(Ok(Value::Null), convert) {
                Ok(value) => values.push(value),
                Err(error) => failure = Some(error),
            }
        }
        Ok(failure.map_or(Ok(values), Err))
    }
}

/// The name of a table for a statement.
pub(super) fn quoted(id: &TableId) -> String {
    TableName { schema: Some(id.namespace.clone()), table: id.name.clone() }.quoted(Dialect::MySql)
}

/// Empty without `binlog_row_metadata=FULL`.
fn column_names(event: &TableMapEvent<'_>) -> Vec<String> {
    let names = event.iter_optional_meta().map_while(Result::ok).find_map(|field| match field {
        OptionalMetadataField::ColumnName(names) => {
            Some(names.iter_names().map_while(Result::ok).map(|name| name.name().into_owned()).collect())
        }
        _ => None,
    });
    names.unwrap_or_default()
}
