//! Finds the keys and windows that the WHERE clause of a pull query can match.
//!
//! The clause is still evaluated on every row, so bounds may be too wide, but never too narrow.

use std::collections::BTreeMap;

use klamm_schema::Value;
use klamm_sql_expr::{Budget, Compiler, FixedContext, parse_timestamp};
use klamm_sql_syntax::{CompareOp, Expr, ExprKind, Literal, LogicalOp, SqlType};
use klamm_streams_core::SerdeContext;

use super::{PullQuery, StoreRead, TableRead};
use crate::catalog::{Column, KeyWindow, Source, WINDOWEND, WINDOWSTART};
use crate::query::{KeyEncoding, with_compiler};
use crate::run::Key;
use crate::statement::Facts;

/// With more keys than this, the table is scanned.
const LOOKUPS_MAX: usize = 10_000;

/// For each key column, its value if that is known.
type Pattern = Vec<Option<Value>>;

pub(super) fn narrow(
    read: &mut TableRead,
    filter: &Expr,
    query: &PullQuery,
    partitioning: Option<&KeyEncoding>,
    facts: &Facts,
) {
    let columns: Vec<_> = query.source.key_columns().collect();
    let patterns = with_compiler(&query.settings, |compiler| {
        Lookups { columns: &columns, compiler, facts, budget: Budget::default() }.patterns(filter)
    });
    let keys: Option<Vec<Vec<_>>> =
        patterns.into_iter().map(|pattern| pattern.into_iter().collect()).collect();
    let comparisons = comparisons(filter);
    read.reads = match (keys, &columns[..]) {
        (Some(keys), _) => lookups(&keys, partitioning),
        (None, [column]) => vec![key_range(column, &comparisons)],
        (None, _) => vec![StoreRead::default()],
    };
    if let Some(window) = query.source.window {
        (read.from_ms, read.to_ms) = window_range(window, &comparisons);
    }
}

/// Whether the table has one key column, and each alternative of the condition compares it with a constant.
pub(super) fn compares_only_key(condition: &Expr, table: &Source) -> bool {
    let is_key = |expr: &Expr| {
        table.key_columns().map(|key| Some(&*key.name)).eq([expr.as_column().map(|(_, name)| name)])
    };
    let is_constant = |expr: &Expr| expr.descendants().all(|part| part.as_column().is_none());
    match &condition.kind {
        ExprKind::Logical { op: LogicalOp::And, operands } => {
            operands.iter().any(|it| compares_only_key(it, table))
        }
        ExprKind::Logical { op: LogicalOp::Or, operands } => {
            operands.iter().all(|it| compares_only_key(it, table))
        }
        ExprKind::Compare {
            op:
                CompareOp::Equal
                | CompareOp::Less
                | CompareOp::LessOrEqual
                | CompareOp::Greater
                | CompareOp::GreaterOrEqual,
            left,
            right,
        } => (is_key(left) && is_constant(right)) || (is_key(right) && is_constant(left)),
        _ => false,
    }
}

struct Lookups<'a> {
    columns: &'a [&'a Column],
    compiler: &'a Compiler<'a>,
    facts: &'a Facts,
    /// For all constants together. One that fails leaves the key open.
    budget: Budget,
}

impl Lookups<'_> {
    /// Every row that satisfies the condition matches one of the patterns.
    fn patterns(&self, condition: &Expr) -> Vec<Pattern> {
        let any = vec![None; self.columns.len()];
        let patterns = match &condition.kind {
            ExprKind::Compare { op: CompareOp::Equal, left, right } => {
                self.equal(left, right).or_else(|| self.equal(right, left)).map(|pattern| vec![pattern])
            }
            ExprKind::In { operand, list, negated: false } => {
                list.iter().map(|item| self.equal(operand, item)).collect()
            }
            ExprKind::Logical { op: LogicalOp::Or, operands } => {
                Some(operands.iter().flat_map(|operand| self.patterns(operand)).collect())
            }
            ExprKind::Logical { op: LogicalOp::And, operands } => Some(
                operands
                    .iter()
                    .fold(vec![any.clone()], |known, operand| intersect(known, &self.patterns(operand))),
            ),
            _ => None,
        };
        patterns.filter(|patterns| patterns.len() <= LOOKUPS_MAX).unwrap_or_else(|| vec![any])
    }

    fn equal(&self, column: &Expr, constant: &Expr) -> Option<Pattern> {
        let (_, name) = column.as_column()?;
        let index = self.columns.iter().position(|column| column.name == name)?;
        let cx = &mut FixedContext::new(self.facts.now_ms, self.facts.seed);
        let value =
            self.compiler.constant_within(constant, &self.columns[index].ty, &self.budget, cx).ok()?;
        let mut pattern = vec![None; self.columns.len()];
        // Zero equals a key with either sign.
        pattern[index] = Some(value).filter(|value| *value != Value::Float64(0.0));
        Some(pattern)
    }
}

/// Where two patterns disagree, either value will do, because no row matches both.
fn intersect(known: Vec<Pattern>, more: &[Pattern]) -> Vec<Pattern> {
    if known.len() * more.len() > LOOKUPS_MAX {
        return known;
    }
    let merge =
        |a: &Pattern, b: &Pattern| a.iter().zip(b).map(|(a, b)| a.clone().or_else(|| b.clone())).collect();
    known.iter().flat_map(|a| more.iter().map(move |b| merge(a, b))).collect()
}

fn lookups(keys: &[Vec<Value>], partitioning: Option<&KeyEncoding>) -> Vec<StoreRead> {
    // A producer may write other text for the same double, decimal or container, and so choose another partition.
    let has_one_form = |ty: &SqlType| matches!(ty, SqlType::Integer | SqlType::BigInt | SqlType::String);
    let codec = match partitioning.filter(|encoding| encoding.is_reproducible()) {
        Some(KeyEncoding::External(layout)) if has_one_form(&layout.ty()) => layout.codec().ok(),
        _ => None,
    };
    let keys = keys.iter().filter(|key| !matches!(key[..], [Value::Null]));
    let distinct: BTreeMap<_, _> = keys.map(|key| (Key::bytes(key), key)).collect();
    let reads = distinct.into_iter().map(|(bytes, key)| {
        let mut external = Vec::new();
        let partition_key = match (&codec, partitioning) {
            (Some(codec), _) => {
                codec.write(&SerdeContext::key("", &()), key, &mut external).ok().map(|()| external)
            }
            (_, Some(KeyEncoding::Internal)) => Some(bytes.clone()),
            _ => None,
        };
        StoreRead { key: Some(bytes), partition_key, ..StoreRead::default() }
    });
    reads.collect()
}

/// A bound on a column that every matching row satisfies.
struct Comparison<'a> {
    column: &'a str,
    is_lower: bool,
    literal: &'a Literal,
}

fn comparisons(condition: &Expr) -> Vec<Comparison<'_>> {
    fn compare<'a>(column: &'a Expr, op: CompareOp, literal: &'a Expr) -> Vec<Comparison<'a>> {
        let (Some((_, column)), Some(literal)) = (column.as_column(), literal.as_literal()) else {
            return Vec::new();
        };
        let sides: &[bool] = match op {
            CompareOp::Equal => &[true, false],
            CompareOp::Greater | CompareOp::GreaterOrEqual => &[true],
            CompareOp::Less | CompareOp::LessOrEqual => &[false],
            _ => &[],
        };
        sides.iter().map(|is_lower| Comparison { column, is_lower: *is_lower, literal }).collect()
    }
    let pair = match &condition.kind {
        ExprKind::Logical { op: LogicalOp::And, operands } => {
            return operands.iter().flat_map(comparisons).collect();
        }
        ExprKind::Compare { op, left, right } => {
            [compare(left, *op, right), compare(right, op.swapped(), left)]
        }
        ExprKind::Between { operand, low, high, negated: false } => {
            [compare(operand, CompareOp::GreaterOrEqual, low), compare(operand, CompareOp::LessOrEqual, high)]
        }
        _ => return Vec::new(),
    };
    pair.into_iter().flatten().collect()
}

/// The highest lower bound and the lowest upper bound.
fn tightest<T: Ord>(bounds: impl Iterator<Item = (bool, T)>) -> (Option<T>, Option<T>) {
    let (lower, upper): (Vec<_>, Vec<_>) = bounds.partition(|(is_lower, _)| *is_lower);
    (lower.into_iter().map(|(_, bound)| bound).max(), upper.into_iter().map(|(_, bound)| bound).min())
}

fn key_range(column: &Column, comparisons: &[Comparison<'_>]) -> StoreRead {
    let bounds =
        comparisons.iter().filter(|comparison| comparison.column == column.name).filter_map(|comparison| {
            let value = match (&column.ty, comparison.literal) {
                (SqlType::Integer, Literal::Integer(number)) => Value::Int32(*number),
                (SqlType::BigInt, Literal::Integer(number)) => Value::Int64((*number).into()),
                (SqlType::BigInt, Literal::BigInt(number)) => Value::Int64(*number),
                // Beyond ASCII, SQL orders strings differently from their bytes.
                (SqlType::String, Literal::String(text)) if text.is_ascii() => {
                    Value::String(text.as_str().into())
                }
                _ => return None,
            };
            Some((comparison.is_lower, Key::bytes(&[value])))
        });
    let (from, to) = tightest(bounds);
    StoreRead { from, to, ..StoreRead::default() }
}

/// The range of window starts, or of session ends.
fn window_range(window: KeyWindow, comparisons: &[Comparison<'_>]) -> (Option<i64>, Option<i64>) {
    tightest(comparisons.iter().filter_map(|comparison| {
        let time = match comparison.literal {
            Literal::Integer(number) => (*number).into(),
            Literal::BigInt(number) => *number,
            Literal::String(text) => parse_timestamp(text)?,
            _ => return None,
        };
        let time = match (comparison.column, window.size_ms()) {
            (WINDOWSTART, Some(_)) | (WINDOWEND, None) => time,
            (WINDOWEND, Some(size)) => time.saturating_sub(size),
            (WINDOWSTART, None) if comparison.is_lower => time,
            _ => return None,
        };
        Some((comparison.is_lower, time.max(0)))
    }))
}
