//! Checks a SELECT and compiles it into a [`QueryPlan`].
//!
//! The steps run in the order: sources and joins, WHERE, PARTITION BY, table functions or GROUP BY, HAVING, SELECT.

mod aggregate;
mod clauses;
mod condition;
mod join;
mod names;
mod plan;
mod result;
mod rows;
mod select;
mod shape;

use std::sync::Arc;

use klamm_sql_expr::{Compiler, FunctionKind};
use klamm_sql_functions::registry;
use klamm_sql_syntax::{Emit, Expr, ExprKind, Literal, OrderItem, Query, SqlError, SqlType};

use self::aggregate::Grouping;
use self::condition::Conditions;
use self::names::Names;
pub(crate) use self::plan::{
    Aggregate, Extra, Input, Join, JoinMethod, JoinSide, KeyEncoding, Node, Order, Output, Projection,
    QueryPlan, Step, Windows,
};
use self::result::Selection;
use self::rows::Rows;
use self::select::{Expansion, Item};
use self::shape::{Shape, Used};
use crate::catalog::Source;
use crate::settings::Settings;

/// Default grace periods extend a window to this length.
pub(crate) const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// The most distinct calls of aggregate functions, and of table functions, in one query.
const CALLS_MAX: usize = 500;

/// What the result of a query is used for.
#[derive(Clone, Copy)]
pub(crate) enum Purpose<'a> {
    /// It is written to a topic: that of a new stream or table, or that of the target of INSERT INTO.
    Persistent {
        target: Option<&'a Source>,
    },
    /// It is only kept for pull queries.
    SourceTable,
    Push,
    Pull,
}

/// `sources` are those of FROM and of each JOIN.
pub(crate) fn plan(
    query: &Query,
    sources: &[Arc<Source>],
    purpose: Purpose<'_>,
    settings: &Settings,
) -> Result<QueryPlan, SqlError> {
    let is_one_group = matches!(purpose, Purpose::Push)
        && query.group_by.is_empty()
        && !calls(query.expressions(), FunctionKind::Aggregate)?.is_empty();
    if is_one_group {
        let mut grouped = query.clone();
        grouped.group_by.push(Expr::literal(Literal::Integer(1)));
        return plan(&grouped, sources, purpose, settings);
    }

    clauses::check(query, sources, purpose, settings)?;
    let mut names = Names::new(query, sources)?;
    let conditions = Conditions::new(&query.joins, &names)?;
    names.generated_key = conditions.generated_key(&names);
    let analysis = Analysis {
        filter: query.filter.as_ref().map(|filter| names.resolve(filter, "WHERE")).transpose()?,
        having: query.having.as_ref().map(|having| names.resolve(having, "HAVING")).transpose()?,
        group_by: names.resolve_all(&query.group_by, "GROUP BY")?,
        partition_by: names.resolve_all(&query.partition_by, "PARTITION BY")?,
        query,
        purpose,
        names,
        conditions,
    };
    clauses::check_key(&analysis.group_by, "GROUP BY")?;
    clauses::check_key(&analysis.partition_by, "PARTITION BY")?;
    with_compiler(settings, |compiler| analysis.plan(compiler))
}

/// Calls a function with a compiler for these settings.
pub(crate) fn with_compiler<T>(settings: &Settings, call: impl FnOnce(&Compiler<'_>) -> T) -> T {
    call(&Compiler::new(&registry(), settings.for_expressions()))
}

/// A query whose names are resolved.
struct Analysis<'a> {
    query: &'a Query,
    purpose: Purpose<'a>,
    names: Names,
    conditions: Conditions<'a>,
    filter: Option<Expr>,
    having: Option<Expr>,
    group_by: Vec<Expr>,
    partition_by: Vec<Expr>,
}

impl Analysis<'_> {
    fn plan(&self, compiler: &Compiler<'_>) -> Result<QueryPlan, SqlError> {
        let is_stored = matches!(self.purpose, Purpose::Persistent { .. } | Purpose::SourceTable);
        let items = Expansion::new(&self.names, compiler, &self.partition_by, is_stored)
            .expand(&self.query.select)?;
        let input_key =
            self.conditions.key(&self.names, |column| items.iter().any(|item| item.expr == *column));
        let is_aggregated = !calls(self.query.expressions(), FunctionKind::Aggregate)?.is_empty();
        let selection = self.select(items, &input_key, is_stored, is_aggregated)?;

        let outputs: Vec<_> = selection.exprs().chain(&self.having).collect();
        let keeps_key = self.keeps_key(&input_key, is_aggregated);
        let new_key = self.group_by.iter().chain(&self.partition_by).filter(|_| !keeps_key);
        let used = Used::of(outputs.iter().copied().chain(&self.filter).chain(new_key));
        let mut rows = self.read(compiler, &used, input_key)?;
        self.filter.iter().try_for_each(|filter| rows.filter(compiler, filter))?;
        if !self.partition_by.is_empty() && !keeps_key {
            if rows.node.is_table {
                return Err(SqlError::at(
                    self.partition_by[0].span,
                    "A table cannot be repartitioned with PARTITION BY",
                ));
            }
            rows.rekey(compiler, self.partition_key())?;
        }
        if is_aggregated {
            let is_final = self.query.emit == Some(Emit::Final);
            let windows =
                self.query.window.map(|window| aggregate::windows(&window, is_final)).transpose()?;
            let is_pull = matches!(self.purpose, Purpose::Pull);
            rows = Grouping { by: &self.group_by, keeps_key, is_pull, outputs: &outputs, windows }
                .plan(compiler, rows)?;
            self.having.iter().try_for_each(|having| rows.filter(compiler, having))?;
        } else {
            rows.explode(compiler, &outputs)?;
        }
        selection.plan(compiler, rows)
    }

    /// The expressions of PARTITION BY, without a NULL.
    fn partition_key(&self) -> &[Expr] {
        if self.partition_by.iter().any(is_null) { &[] } else { &self.partition_by }
    }

    /// Whether GROUP BY or PARTITION BY names the single key column, so that the records can stay as they are.
    fn keeps_key(&self, key: &[Expr], is_aggregated: bool) -> bool {
        let source = &self.names.relations[0].source;
        let can_stay =
            !source.is_table() && source.window.is_none() && !matches!(self.purpose, Purpose::Pull);
        key.len() == 1
            && if is_aggregated { can_stay && self.group_by == key } else { self.partition_by == key }
    }

    fn select(
        &self,
        mut items: Vec<Item>,
        input_key: &[Expr],
        is_stored: bool,
        is_aggregated: bool,
    ) -> Result<Selection<'_>, SqlError> {
        let has_new_key = is_aggregated || !self.partition_by.is_empty();
        let (key, origin) = match (is_aggregated, has_new_key, self.names.is_join()) {
            (true, ..) => (&self.group_by[..], "which comes from GROUP BY"),
            (_, true, _) => (self.partition_key(), "which comes from PARTITION BY"),
            (.., true) => (input_key, "which comes from the join"),
            _ => (input_key, "which comes from the source"),
        };
        for item in &mut items {
            item.key = key.iter().position(|part| *part == item.expr);
        }
        select::check_distinct_names(&items)?;
        let mut target = None;
        if let Purpose::Persistent { target: existing } = self.purpose {
            select::check_stored(&items, key, origin, self.query.span)?;
            target = existing;
        }
        let order = self.query.order_by.iter().map(|by| self.order(by, &items)).collect::<Result<_, _>>()?;
        let reads_key = is_stored || has_new_key || !self.names.is_join();
        Ok(Selection { items, is_stored, reads_key, order, target })
    }

    /// ORDER BY names a column of the result or its position, or else has an expression.
    fn order(&self, by: &OrderItem, items: &[Item]) -> Result<(Expr, Order), SqlError> {
        let selected = match &by.expr.kind {
            ExprKind::Column { source: None, name } => items.iter().find(|item| item.name == name.text),
            ExprKind::Literal(Literal::Integer(position)) => {
                let item =
                    usize::try_from(*position).ok().and_then(|position| items.get(position.checked_sub(1)?));
                let missing =
                    || SqlError::at(by.expr.span, format!("The SELECT list has no column {position}"));
                Some(item.ok_or_else(missing)?)
            }
            _ => None,
        };
        let expr = selected
            .map_or_else(|| self.names.resolve(&by.expr, "ORDER BY"), |item| Ok(item.expr.clone()))?;
        Ok((expr, Order { descending: by.descending, nulls_first: by.nulls_first }))
    }

    fn read(&self, compiler: &Compiler<'_>, used: &Used, key: Vec<Expr>) -> Result<Rows, SqlError> {
        let mut rows = join::read(compiler, &self.names, &self.conditions.all, self.filter.as_ref(), used)?;
        let types = rows.key.fields().iter().map(|(_, ty)| ty.clone());
        rows.key = key.into_iter().zip(types).collect::<Shape>();
        if let (Some(_), [(column, ty)]) = (&self.names.generated_key, rows.key.fields())
            && used.contains(column)
        {
            rows.append(Extra::Key(0), column.clone(), ty.clone());
        }
        // A pull query sees each row of a table once.
        rows.node.is_table &= !matches!(self.purpose, Purpose::Pull);
        Ok(rows)
    }
}

fn is_null(expr: &Expr) -> bool {
    expr.as_literal() == Some(&Literal::Null)
}

fn list<'a>(exprs: impl IntoIterator<Item = &'a Expr>) -> String {
    exprs.into_iter().map(Expr::to_string).collect::<Vec<_>>().join(", ")
}

fn is_call(expr: &Expr, kind: FunctionKind) -> bool {
    matches!(&expr.kind, ExprKind::Call { name, .. } if registry().kind(&name.text) == Some(kind))
}

/// The distinct calls of aggregate functions or of table functions, which cannot be nested.
fn calls<'a>(
    exprs: impl IntoIterator<Item = &'a Expr>,
    kind: FunctionKind,
) -> Result<Vec<&'a Expr>, SqlError> {
    let mut calls = Vec::new();
    for call in exprs.into_iter().flat_map(Expr::descendants).filter(|part| is_call(part, kind)) {
        forbid(call.children(), kind, "another one: they cannot be nested")?;
        if !calls.contains(&call) {
            calls.push(call);
        }
        if calls.len() > CALLS_MAX {
            let kind = kind.name().to_ascii_lowercase();
            return Err(SqlError::at(
                call.span,
                format!("A query can have at most {CALLS_MAX} calls of {kind} functions"),
            ));
        }
    }
    Ok(calls)
}

/// Rejects calls of aggregate functions or of table functions.
fn forbid<'a>(
    exprs: impl IntoIterator<Item = &'a Expr>,
    kind: FunctionKind,
    place: &str,
) -> Result<(), SqlError> {
    let Some(call) = exprs.into_iter().flat_map(Expr::descendants).find(|part| is_call(part, kind)) else {
        return Ok(());
    };
    let kind = kind.name().to_ascii_lowercase();
    Err(SqlError::at(call.span, format!("The {kind} function {call} cannot be used in {place}")))
}

/// Rejects a key that contains a map, whose entries have no defined order.
pub(crate) fn check_key_type(name: &str, ty: &SqlType) -> Result<(), SqlError> {
    if ty.contains(&|part| matches!(part, SqlType::Map(..))) {
        return Err(SqlError::new(format!(
            "Keys that contain a map are not supported: {name} has the type {ty}"
        )));
    }
    Ok(())
}
