//! `INSERT INTO ... VALUES`, and rows that arrive as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_expr::{Budget, FixedContext};
use klamm_sql_formats::{Format, FormatKind, Layout, RowCodec};
use klamm_sql_syntax::{Expr, ExprKind, InsertValues, Name, SqlError, SqlType, StructField};
use klamm_streams_core::{Codec, SerdeContext};

use crate::catalog::{Column, ROWOFFSET, ROWPARTITION, ROWTIME, Role, Source, noun};
use crate::query::with_compiler;
use crate::settings::{INSERT_VALUES_ENABLED, Settings};
use crate::statement::{Facts, check_writable_topic};

/// A record to produce. The caller serializes it with the codecs of [`Inserter`], because that may need the registry.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct InsertRow {
    /// The stream or table, with its topic.
    pub target: Arc<Source>,
    /// `ROWTIME`. Without it, the record has the current time.
    pub timestamp: Option<i64>,
    /// One value for each key column.
    pub key: Vec<Value>,
    /// One value for each value column.
    pub value: Vec<Value>,
    /// Names the fields of structs that the columns do not have, and that were dropped.
    pub warning: Option<String>,
}

/// Makes rows for a stream or table that accepts them.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Inserter {
    /// The stream or table.
    pub target: Arc<Source>,
    /// The codec of its keys.
    pub key: RowCodec,
    /// The codec of its values.
    pub value: RowCodec,
    /// Reads all columns and ROWTIME from one object.
    json: RowCodec,
}

impl Inserter {
    /// # Errors
    /// If the stream or table is read-only or windowed.
    pub fn new(target: &Arc<Source>, settings: &Settings) -> Result<Self, SqlError> {
        check_target(target, settings)?;
        let fields = target.columns.iter().map(|column| StructField::new(&column.name, column.ty.clone()));
        let fields = fields.chain([StructField::new(ROWTIME, SqlType::BigInt)]).collect();
        let json =
            Layout::value(Format::new(FormatKind::Json), fields, None, None)?.codec()?.with_text_times();
        Ok(Self { target: target.clone(), key: target.key.codec()?, value: target.value.codec()?, json })
    }

    /// The row in the text of a JSON object, whose fields match the columns as in the JSON format.
    ///
    /// # Errors
    /// If a field has the wrong type or is a header column, or the key of a table is missing.
    pub fn row_from_json(&self, object: &[u8]) -> Result<InsertRow, SqlError> {
        let row = self.json.deserialize(&SerdeContext::value(&self.target.topic, &()), object);
        let mut row = row.map_err(|error| SqlError::new(format!("Invalid row: {error}")))?;
        let timestamp = row.pop().unwrap_or_default();
        let mut given = self.target.columns.iter().zip(&row).filter(|(_, value)| !value.is_null());
        given.try_for_each(|(column, _)| check_column(column))?;
        assemble(&self.target, row, &timestamp)
    }
}

pub(crate) fn values(
    insert: &InsertValues,
    target: &Arc<Source>,
    settings: &Settings,
    facts: &Facts,
) -> Result<InsertRow, SqlError> {
    check_target(target, settings).map_err(|error| error.or_at(insert.target.span))?;
    let all: Vec<_> = target.columns.iter().map(|column| Name::new(&column.name)).collect();
    let names = if insert.columns.is_empty() { &all } else { &insert.columns };
    if names.len() != insert.values.len() {
        let (columns, values) = (Column::list(&target.columns), insert.values.len());
        let message = format!("Expected a value for each column, but got {values} for {columns}");
        return Err(SqlError::at(insert.target.span, message));
    }
    // ROWTIME follows the columns.
    let (mut row, mut seen) = (vec![Value::Null; all.len() + 1], BTreeSet::new());
    let (cx, budget) = (&mut FixedContext::new(facts.now_ms, facts.seed), Budget::default());
    let mut dropped = BTreeSet::new();
    for (name, expr) in names.iter().zip(&insert.values) {
        let (index, ty) = find(target, name).map_err(|error| error.or_at(name.span).or_at(expr.span))?;
        if !seen.insert(index) {
            return Err(SqlError::at(name.span, format!("The column {} is listed twice", name.text)));
        }
        row[index] = with_compiler(settings, |compiler| compiler.constant_within(expr, ty, &budget, cx))?;
        find_dropped(expr, ty, name.as_str(), &mut dropped);
    }
    let timestamp = row.pop().unwrap_or_default();
    let row = assemble(target, row, &timestamp).map_err(|error| error.or_at(insert.target.span))?;
    let warning = (!dropped.is_empty()).then(|| {
        format!("The row was inserted without the unknown fields {}", Vec::from_iter(dropped).join(", "))
    });
    Ok(InsertRow { warning, ..row })
}

/// Collects the fields in the `STRUCT` constructors of a value that its type does not have.
fn find_dropped(expr: &Expr, ty: &SqlType, path: &str, dropped: &mut BTreeSet<String>) {
    match (&expr.kind, ty) {
        (ExprKind::Struct(given), SqlType::Struct(fields)) => {
            let types: BTreeMap<_, _> = fields.iter().map(|field| (&field.name, &field.ty)).collect();
            for (name, value) in given {
                let path = format!("{path}->{}", name.text);
                match types.get(&name.text) {
                    Some(ty) => find_dropped(value, ty, &path, dropped),
                    None => _ = dropped.insert(path),
                }
            }
        }
        (ExprKind::Array(_), SqlType::Array(inner)) | (ExprKind::Map(_), SqlType::Map(_, inner)) => {
            expr.children().into_iter().for_each(|child| find_dropped(child, inner, path, dropped));
        }
        _ => expr.children().into_iter().for_each(|child| find_dropped(child, ty, path, dropped)),
    }
}

fn check_target(target: &Source, settings: &Settings) -> Result<(), SqlError> {
    settings.require(INSERT_VALUES_ENABLED, "INSERT VALUES")?;
    let (kind, name) = (noun(target.kind), &target.name);
    if target.is_read_only {
        return Err(SqlError::new(format!("Cannot insert values into the read-only {kind} {name}")));
    }
    if target.window.is_some() {
        return Err(SqlError::new(format!("Cannot insert values into the windowed {kind} {name}")));
    }
    check_writable_topic(&target.topic)
}

fn check_column(column: &Column) -> Result<(), SqlError> {
    match column.role {
        Role::Key | Role::Value => Ok(()),
        _ => Err(SqlError::new(format!("Cannot insert into the header column {}", column.name))),
    }
}

fn find<'a>(target: &'a Source, name: &Name) -> Result<(usize, &'a SqlType), SqlError> {
    match (name.as_str(), target.columns.iter().enumerate().find(|(_, column)| column.name == name.text)) {
        (_, Some((index, column))) => check_column(column).map(|()| (index, &column.ty)),
        (ROWTIME, _) => Ok((target.columns.len(), &SqlType::BigInt)),
        (name @ (ROWPARTITION | ROWOFFSET), _) => Err(SqlError::new(format!("Cannot insert into {name}"))),
        (name, _) => Err(SqlError::new(format!("The column {name} does not exist in {}", target.name))
            .suggest(name, target.columns.iter().map(|column| &column.name))),
    }
}

/// `row` has one value for each column.
fn assemble(target: &Arc<Source>, row: Vec<Value>, timestamp: &Value) -> Result<InsertRow, SqlError> {
    let timestamp = match *timestamp {
        Value::Int64(..0) => return Err(SqlError::new("ROWTIME cannot be negative")),
        Value::Int64(millis) => Some(millis),
        _ => None,
    };
    let mut insert =
        InsertRow { target: target.clone(), timestamp, key: Vec::new(), value: Vec::new(), warning: None };
    for (column, value) in target.columns.iter().zip(row) {
        match column.role {
            Role::Key if value.is_null() && target.is_table() => {
                return Err(SqlError::new(format!(
                    "A value for the primary key column {} is required",
                    column.name
                )));
            }
            Role::Key => insert.key.push(value),
            Role::Value => insert.value.push(value),
            _ => {}
        }
    }
    Ok(insert)
}
