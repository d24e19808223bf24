//! The columns of a table that the fields of a shape are written to.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_connect_api::Value;
use klamm_connect_database::{Dialect, Param};

use super::change::Verb;
use super::config::{InsertMode, Options};
use super::encode::{Datum, Encoder};
use super::semantic::Semantic;
use super::shape::{Shape, column_identity};
use super::statements::{Operation, Template};
use crate::catalog::Table;

#[derive(Clone, Debug)]
pub(super) struct Binding {
    pub(super) shape: Arc<Shape>,
    pub(super) verb: Verb,
    pub(super) template: Template,
    /// For each column of the template, the position and the semantic type of its field.
    sources: Vec<(usize, Semantic)>,
    /// The positions of the fields that have no column.
    pub(super) missing: Vec<usize>,
    /// See `groups::Item`.
    pub(super) is_keyed: bool,
    pub(super) supersedes: bool,
    pub(super) may_overtake: bool,
}

impl Binding {
    pub(super) fn new(options: &Options, table: &Table, verb: Verb, shape: &Arc<Shape>) -> Self {
        let dialect = options.connection.dialect();
        let operation = match (verb, options.insert_mode) {
            (Verb::Delete, _) => Operation::Delete,
            // An upsert would need a value for each column.
            _ if shape.fields.iter().any(|field| field.is_unavailable) => Operation::Update,
            (Verb::Write, InsertMode::Insert) => Operation::Insert,
            (Verb::Write, InsertMode::Upsert) => Operation::Upsert,
            (Verb::Write, InsertMode::Update) => Operation::Update,
        };
        let by_name: BTreeMap<_, _> =
            table.columns.iter().map(|it| (column_identity(dialect, &it.name), it)).collect();
        let (mut columns, mut sources, mut missing) = (Vec::new(), Vec::new(), Vec::new());
        for (index, field) in shape.fields.iter().enumerate() {
            match by_name.get(&column_identity(dialect, &field.column)) {
                None => missing.push(index),
                Some(_) if field.is_unavailable => {}
                Some(column) => {
                    columns.push((*column).clone());
                    sources.push((index, Semantic::of(field.schema.as_ref())));
                }
            }
        }
        // PostgreSQL reports a conflict on another unique index, and the batch is then split. MySQL's upsert would change that row.
        let is_order_free = dialect == Dialect::Postgres || table.unique_indexes <= 1;
        let is_exact = columns.iter().take(shape.key_count).all(|column| column.compares_exactly);
        let is_keyed = shape.key_count > 0 && (operation != Operation::Insert || options.deletes);
        Self {
            shape: shape.clone(),
            verb,
            template: Template {
                dialect,
                operation,
                table: shape.table.clone(),
                columns,
                key_count: shape.key_count,
                needs_row: shape.is_incomplete_creation,
            },
            sources,
            missing,
            is_keyed,
            supersedes: options.reduces && options.insert_mode != InsertMode::Insert && is_order_free,
            may_overtake: is_keyed && is_exact && is_order_free,
        }
    }

    /// The first field that needs a column that does not exist. A null without a schema needs none.
    pub(super) fn first_missing(&self, values: &[Value]) -> Option<usize> {
        let needs_column =
            |index: &usize| self.shape.fields[*index].schema.is_some() || !values[*index].is_null();
        self.missing.iter().copied().find(needs_column)
    }

    /// Whether the statement would have nothing to write.
    pub(super) fn is_empty(&self) -> bool {
        let Template { operation, columns, key_count, needs_row, .. } = &self.template;
        !needs_row && columns.len() == if *operation == Operation::Update { *key_count } else { 0 }
    }

    /// Appends the parameters of a row. `on_rounded` gets the position of each column whose value is rounded.
    pub(super) fn encode(
        &self,
        encoder: &mut Encoder<'_>,
        values: &[Value],
        into: &mut Vec<Param>,
        mut on_rounded: impl FnMut(usize),
    ) -> Result<(), String> {
        for (position, (column, &(index, semantic))) in
            self.template.columns.iter().zip(&self.sources).enumerate()
        {
            let datum =
                Datum { value: &values[index], schema: self.shape.fields[index].schema.as_ref(), semantic };
            into.push(encoder.encode(&column.class, datum).map_err(|reason| {
                let (name, kind, table) = (&column.name, &column.type_text, &self.shape.table);
                format!("Cannot write to column {name} ({kind}) of table {table}: {reason}")
            })?);
            if std::mem::take(&mut encoder.has_rounded) {
                on_rounded(position);
            }
        }
        Ok(())
    }
}
