//! Decides the next step for the changes at the head of the queue.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use klamm_connect_api::Value;
use klamm_connect_database::{Dialect, Param, Rows, Session, SqlError, SqlErrorKind, Statement, TableName};
use klamm_wire::Str;

use super::binding::Binding;
use super::change::{Action, Change, INCOMPLETE_ROW, Verb};
use super::config::Options;
use super::ddl::{Ddl, NewColumn, infer};
use super::encode::Encoder;
use super::groups::{Groups, Item};
use super::shape::Shape;
use super::statements::{Operation, Template, truncate};
use crate::catalog::Table;
use crate::flaw::Flaw;

/// A transaction ends before it needs more templates than this.
const BINDINGS_MAX: usize = 256;

/// What the catalog has said about a table.
#[derive(Clone, Debug)]
pub(super) struct Description {
    pub(super) table: Table,
    /// The changes with a lower number had arrived when it was requested.
    pub(super) number: u64,
}

#[derive(Debug)]
pub(super) enum Plan {
    /// The columns of this table are not known.
    Describe(TableName),
    /// Creates or changes a table.
    Define(TableName, Statement),
    Write(Batch),
    /// The first change cannot be written.
    Reject(String),
    /// The task cannot continue.
    Fail(String),
}

/// The statements for some changes at the head of the queue.
#[derive(Clone, Debug, Default)]
pub(super) struct Batch {
    pub(super) count: usize,
    pub(super) statements: Vec<Statement>,
    /// The position of the first of them in the transaction.
    pub(super) first_statement: usize,
    /// The table and the template of each statement.
    pub(super) templates: Vec<(TableName, Option<Arc<Template>>)>,
    /// The tables and columns whose values are rounded.
    pub(super) rounded: BTreeSet<(TableName, Str)>,
}

impl Batch {
    /// Whether the error is of one of these statements, or of the commit.
    pub(super) fn is_own(&self, error: &SqlError) -> bool {
        error.statement.is_none_or(|index| index >= self.first_statement)
    }

    pub(super) fn table(&self, error: &SqlError) -> Option<&TableName> {
        self.failed(error).map(|(table, _)| table)
    }

    /// The message, with the table and the column as far as they are known.
    pub(super) fn explain(&self, error: &SqlError) -> String {
        let Some((table, template)) = self.failed(error) else { return format!("Cannot write: {error}") };
        match template.as_ref().zip(error.param).and_then(|(template, param)| template.column_of(param)) {
            Some(column) => format!(
                "Cannot write to column {} ({}) of table {table}: {error}",
                column.name, column.type_text
            ),
            None if error.kind == SqlErrorKind::RowCount => {
                format!("Cannot write to table {table}: {INCOMPLETE_ROW}, and copy this row by hand")
            }
            None => format!("Cannot write to table {table}: {error}"),
        }
    }

    /// The table of each update that has found no row.
    pub(super) fn missed(&self, results: &[Rows]) -> impl Iterator<Item = &TableName> {
        let own = self.templates.iter().zip(results.iter().skip(self.first_statement));
        own.filter_map(|((table, template), rows)| {
            (template.as_ref()?.operation == Operation::Update && rows.affected == 0).then_some(table)
        })
    }

    fn failed(&self, error: &SqlError) -> Option<&(TableName, Option<Arc<Template>>)> {
        self.templates.get(error.statement.unwrap_or(0).saturating_sub(self.first_statement))
    }
}

pub(super) struct Planner<'a> {
    options: &'a Options,
    session: &'a Session,
    tables: &'a BTreeMap<TableName, Description>,
    changes: &'a [Change],
    /// The number of the change that is being added.
    number: u64,
    bindings: Vec<Binding>,
    params: Vec<Param>,
    /// The binding and the parameters of each change that writes.
    rows: Vec<(usize, Range<usize>)>,
    /// Bindings and the positions of their columns.
    rounded: BTreeSet<(usize, usize)>,
}

impl<'a> Planner<'a> {
    /// The plan covers the changes before the first that needs a step of its own.
    pub(super) fn plan(
        options: &'a Options,
        session: &'a Session,
        tables: &'a BTreeMap<TableName, Description>,
        changes: &'a [Change],
    ) -> Plan {
        let (bindings, params, rows, rounded) = Default::default();
        let mut planner =
            Self { options, session, tables, changes, number: 0, bindings, params, rows, rounded };
        let mut count = 0;
        for change in changes {
            planner.number = change.number;
            match planner.add(&change.action) {
                Ok(()) => count += 1,
                Err(step) if count == 0 => return *step,
                Err(_) => break,
            }
            if planner.bindings.len() >= BINDINGS_MAX {
                break;
            }
        }
        Plan::Write(planner.batch(count))
    }

    fn add(&mut self, action: &Action) -> Result<(), Box<Plan>> {
        let step = match action {
            Action::Row(verb, shape, values) => return self.add_row(*verb, shape, values),
            Action::Skip => return Ok(()),
            Action::Reject(reason) => Plan::Reject(reason.clone()),
            Action::Truncate(name) => {
                let mut batch = Batch { count: 1, ..Batch::default() };
                if self.table(name)?.exists() {
                    batch.statements.push(truncate(self.options.connection.dialect(), name));
                    batch.templates.push((name.clone(), None));
                }
                Plan::Write(batch)
            }
        };
        Err(step.into())
    }

    fn add_row(&mut self, verb: Verb, shape: &Arc<Shape>, values: &[Value]) -> Result<(), Box<Plan>> {
        let is_same = |binding: &Binding| binding.verb == verb && Arc::ptr_eq(&binding.shape, shape);
        let is_equal = |binding: &Binding| binding.verb == verb && binding.shape == *shape;
        let index = match self
            .bindings
            .iter()
            .rposition(is_same)
            .or_else(|| self.bindings.iter().rposition(is_equal))
        {
            Some(index) => index,
            None => {
                let table = self.table(&shape.table)?;
                if !table.exists() && verb == Verb::Delete && self.options.creates {
                    return Ok(());
                }
                self.bindings.push(self.bind(table, verb, shape)?);
                self.bindings.len() - 1
            }
        };
        let binding = &self.bindings[index];
        if let Some(field) = binding.first_missing(values) {
            return Err(self.add_columns(binding, field).into());
        }
        if binding.is_empty() {
            return Ok(());
        }
        let (dialect, zone) = (self.options.connection.dialect(), &self.options.connection.zone);
        let (start, mut encoder) = (
            self.params.len(),
            Encoder { dialect, zone, is_exact: self.options.is_exact, has_rounded: false },
        );
        let on_rounded = |column| _ = self.rounded.insert((index, column));
        let encoded = binding.encode(&mut encoder, values, &mut self.params, on_rounded);
        encoded.map_err(|reason| self.reject(&shape.table, reason))?;
        self.rows.push((index, start..self.params.len()));
        Ok(())
    }

    /// A table that was missing before the change arrived may have been created by another task.
    fn table(&self, name: &TableName) -> Result<&'a Table, Box<Plan>> {
        let known = self.tables.get(name).filter(|known| known.table.exists() || self.number < known.number);
        known.map(|known| &known.table).ok_or_else(|| Plan::Describe(name.clone()).into())
    }

    /// The table may have been changed for this record, so an older description does not count.
    fn reject(&self, name: &TableName, reason: String) -> Plan {
        if self.number < self.tables[name].number {
            Plan::Reject(reason)
        } else {
            Plan::Describe(name.clone())
        }
    }

    fn bind(&self, table: &Table, verb: Verb, shape: &Arc<Shape>) -> Result<Binding, Box<Plan>> {
        let (binding, name) = (Binding::new(self.options, table, verb, shape), &shape.table);
        let Template { dialect, operation, .. } = binding.template;
        let step = if !table.exists() && self.options.creates {
            match &self.new_columns(&binding)[..] {
                [] => {
                    Plan::Reject(format!("Cannot create table {name} for a record whose fields are all null"))
                }
                columns => Plan::Define(name.clone(), self.ddl().create(name, columns)),
            }
        } else if !table.exists() {
            let setting = self.options.evolution_setting("auto.create");
            Plan::Fail(format!(
                "The table {name} does not exist, or the user cannot see it. Create it, or set {setting}"
            ))
        } else if dialect == Dialect::MySql && operation == Operation::Upsert && table.unique_indexes == 0 {
            Plan::Fail(format!(
                "The table {name} has no primary key, so an upsert would insert duplicates. Add one"
            ))
        } else {
            return Ok(binding);
        };
        Err(step.into())
    }

    fn add_columns(&self, binding: &Binding, field: usize) -> Plan {
        let (name, column) = (&binding.shape.table, &binding.shape.fields[field].column);
        let advice = if field < binding.shape.key_count {
            "which the primary key needs".to_owned()
        } else if self.options.evolves {
            return Plan::Define(name.clone(), self.ddl().alter(name, &self.new_columns(binding)));
        } else {
            format!(
                "which the record needs. Add it, or set {}",
                self.options.evolution_setting("auto.evolve")
            )
        };
        self.reject(name, format!("The table {name} has no column {column}, {advice}"))
    }

    /// The type of a field without a schema follows from its values in the batch.
    fn new_columns(&self, binding: &Binding) -> Vec<NewColumn> {
        let shape = &binding.shape;
        let column = |index: &usize| {
            let field = &shape.fields[*index];
            let values = self.changes.iter().filter_map(|change| match &change.action {
                Action::Row(_, other, values) if Arc::ptr_eq(other, shape) => values.get(*index),
                Action::Row(_, other, values) if other.table == shape.table => {
                    values.get(other.fields.iter().position(|other| other.column == field.column)?)
                }
                _ => None,
            });
            let schema = field.schema.clone().or_else(|| infer(values))?;
            Some(NewColumn { name: field.column.clone(), schema, is_key: *index < shape.key_count })
        };
        binding.missing.iter().filter_map(column).collect()
    }

    fn ddl(&self) -> Ddl<'a> {
        Ddl { options: self.options, session: self.session }
    }

    fn batch(&self, count: usize) -> Batch {
        let mut batch = Batch { count, ..Batch::default() };
        let templates: Vec<_> =
            self.bindings.iter().map(|binding| Arc::new(binding.template.clone())).collect();
        for group in self.groups().iter().flat_map(|table| &table.groups) {
            let template = &templates[group.template];
            template.write(&group.rows(), &mut batch.statements);
            batch.templates.resize(batch.statements.len(), (template.table.clone(), Some(template.clone())));
        }
        for (binding, column) in &self.rounded {
            batch.rounded.insert((
                templates[*binding].table.clone(),
                templates[*binding].columns[*column].name.clone(),
            ));
        }
        batch
    }

    /// By table, in the order of their first changes.
    fn groups(&self) -> Vec<Groups<'_>> {
        let first_with = |is_alike: &dyn Fn(&Binding, &Binding) -> bool| -> Vec<usize> {
            let first = |binding| self.bindings.iter().take_while(|other| !is_alike(other, binding)).count();
            self.bindings.iter().map(first).collect()
        };
        let tables = first_with(&|a, b| a.shape.table == b.shape.table);
        let keys = first_with(&|a, b| {
            a.shape.table == b.shape.table && a.shape.key_columns().eq(b.shape.key_columns())
        });
        let mut groups: Vec<Groups<'_>> = self.bindings.iter().map(|_| Groups::default()).collect();
        let mut last_keys = keys.clone();
        for (template, range) in self.rows.iter().cloned() {
            let (binding, params, table) = (&self.bindings[template], &self.params[range], tables[template]);
            if std::mem::replace(&mut last_keys[table], keys[template]) != keys[template] {
                groups[table].separate();
            }
            groups[table].keeps_first = Flaw::ReducesToFirst.is_on(self.options.flaw);
            groups[table].push(Item {
                template,
                params,
                key: &params[..if binding.is_keyed { binding.shape.key_count } else { 0 }],
                is_delete: binding.verb == Verb::Delete,
                supersedes: binding.supersedes,
                may_overtake: binding.may_overtake,
            });
        }
        groups
    }
}
