//! Checks which clauses of a query fit together.

use std::sync::Arc;

use klamm_sql_expr::FunctionKind;
use klamm_sql_formats::FormatKind;
use klamm_sql_syntax::{Emit, Expr, Query, SqlError};

use super::{Purpose, calls, forbid, is_null};
use crate::catalog::Source;
use crate::settings::{FINAL_ENABLED, Settings};

/// The most sources of one query.
const SOURCES_MAX: usize = 32;
/// The most expressions in GROUP BY or PARTITION BY.
const KEY_PARTS_MAX: usize = 100;

pub(super) fn check(
    query: &Query,
    sources: &[Arc<Source>],
    purpose: Purpose<'_>,
    settings: &Settings,
) -> Result<(), SqlError> {
    if sources.len() > SOURCES_MAX {
        return Err(SqlError::at(query.span, format!("A query can join at most {SOURCES_MAX} sources")));
    }
    match purpose {
        Purpose::Pull => check_pull(query)?,
        _ => check_continuous(query, sources, purpose)?,
    }
    if query.emit == Some(Emit::Final) {
        settings.require(FINAL_ENABLED, "EMIT FINAL")?;
        if query.window.is_none() {
            return Err(SqlError::at(query.span, "EMIT FINAL is only supported for windowed aggregations"));
        }
    }
    if let Some(having) = &query.having
        && query.group_by.is_empty()
        && (!matches!(purpose, Purpose::Pull)
            || calls(query.expressions(), FunctionKind::Aggregate)?.is_empty())
    {
        return Err(
            SqlError::at(having.span, "HAVING needs a GROUP BY clause").with_hint("Use WHERE instead.")
        );
    }
    check_functions(query)
}

fn check_pull(query: &Query) -> Result<(), SqlError> {
    let unsupported = [
        query.joins.first().map(|join| (join.span, "JOIN")),
        query.window.map(|window| (window.span, "WINDOW")),
        query.partition_by.first().map(|expr| (expr.span, "PARTITION BY")),
    ];
    if let Some((span, clause)) = unsupported.into_iter().flatten().next() {
        let error = SqlError::at(span, format!("Pull queries do not support {clause}"));
        return Err(error.with_hint("Add EMIT CHANGES to make it a push query."));
    }
    forbid(query.expressions(), FunctionKind::Table, "a pull query")
}

fn check_continuous(query: &Query, sources: &[Arc<Source>], purpose: Purpose<'_>) -> Result<(), SqlError> {
    let reject = |span, message: &str| Err(SqlError::at(span, message));
    let (is_table, is_grouped) = (sources[0].is_table(), !query.group_by.is_empty());
    if let Some(item) = query.order_by.first() {
        return reject(item.expr.span, "ORDER BY is only supported in pull queries");
    }
    if let Purpose::Persistent { .. } = purpose {
        if query.limit.is_some() {
            return reject(query.span, "Persistent queries do not support LIMIT");
        }
        if sources.iter().any(|source| source.is_table() && source.window.is_some()) {
            let error = SqlError::at(query.span, "Persistent queries on windowed tables are not supported");
            return Err(error.with_hint("Declare a windowed stream on the topic of the table."));
        }
    }
    match (query.window, query.partition_by.first()) {
        (Some(window), _) if !is_grouped => return reject(window.span, "WINDOW needs a GROUP BY clause"),
        (Some(window), _) if is_table => {
            return reject(window.span, "WINDOW needs a stream, but the source is a table");
        }
        (_, Some(expr)) if is_grouped => {
            return reject(expr.span, "A query cannot have both GROUP BY and PARTITION BY");
        }

        _ => {}
    }
    if let Some(null) = query.partition_by.iter().find(|expr| is_null(expr) && query.partition_by.len() > 1) {
        return reject(null.span, "PARTITION BY NULL cannot have other expressions");
    }
    if let Some(source) = sources.iter().find(|source| source.value.format.kind == FormatKind::Kafka)
        && (is_grouped || sources.len() > 1)
    {
        let message =
            format!("{} has the KAFKA value format, which supports neither JOIN nor GROUP BY", source.name);
        return reject(query.span, &message);
    }
    match calls(query.expressions(), FunctionKind::Aggregate)?.first() {
        Some(call) if !is_grouped => {
            reject(call.span, &format!("The aggregate function {call} needs a GROUP BY clause"))
        }
        _ => Ok(()),
    }
}

fn check_functions(query: &Query) -> Result<(), SqlError> {
    for kind in [FunctionKind::Aggregate, FunctionKind::Table] {
        forbid(query.joins.iter().map(|join| &join.on), kind, "JOIN ON")?;
        forbid(&query.filter, kind, "WHERE")?;
        forbid(&query.group_by, kind, "GROUP BY")?;
        forbid(&query.partition_by, kind, "PARTITION BY")?;
    }
    let Some(first) = query.group_by.first() else { return Ok(()) };
    if calls(query.expressions(), FunctionKind::Aggregate)?.is_empty() {
        return Err(SqlError::at(first.span, "GROUP BY needs an aggregate function in SELECT or HAVING"));
    }
    forbid(query.expressions(), FunctionKind::Table, "an aggregation")
}

/// Checks the expressions of GROUP BY or PARTITION BY.
pub(super) fn check_key(exprs: &[Expr], clause: &str) -> Result<(), SqlError> {
    if let Some(excess) = exprs.get(KEY_PARTS_MAX) {
        return Err(SqlError::at(
            excess.span,
            format!("{clause} can have at most {KEY_PARTS_MAX} expressions"),
        ));
    }
    match exprs.iter().enumerate().find(|(index, expr)| exprs[..*index].contains(expr)) {
        Some((_, expr)) => Err(SqlError::at(expr.span, format!("Duplicate {clause} expression: {expr}"))),
        None => Ok(()),
    }
}
