//! The ON clauses of a query, and the key that its joins give.

use std::collections::BTreeSet;

use klamm_sql_syntax::{CompareOp, Expr, ExprKind, Join, JoinKind, SqlError};

use super::names::Names;

/// A join whose condition is resolved.
pub(super) struct Condition<'a> {
    pub(super) join: &'a Join,
    /// The expression of the sources that are already joined.
    pub(super) left: Expr,
    pub(super) right: Expr,
    /// Whether the records of the left side have `left` as their key.
    pub(super) is_left_key: bool,
    pub(super) is_foreign_key: bool,
}

/// The joins of a query, from left to right.
pub(super) struct Conditions<'a> {
    pub(super) all: Vec<Condition<'a>>,
    /// The expressions that equal the key after the last join. A foreign-key join has those of its left table.
    equivalent: Vec<Expr>,
}

impl<'a> Conditions<'a> {
    pub(super) fn new(joins: &'a [Join], names: &Names) -> Result<Self, SqlError> {
        let first = &names.relations[0];
        let mut equivalent = Some(first.keys()).filter(|keys| keys.len() == 1).unwrap_or_default();
        let mut all = Vec::new();
        for (index, join) in joins.iter().enumerate() {
            let (left, right) = sides(join, index + 1, names)?;
            let is_left_key = equivalent.contains(&left);
            let is_foreign_key = first.source.is_table() && !is_left_key && index == 0;
            if join.kind == JoinKind::Full {
                equivalent.clear();
            } else if is_left_key {
                equivalent.push(right.clone());
            } else if !is_foreign_key {
                equivalent = vec![left.clone(), right.clone()];
            }
            all.push(Condition { join, left, right, is_left_key, is_foreign_key });
        }
        Ok(Self { all, equivalent })
    }

    /// The name of the key, if the last join has no column for it.
    pub(super) fn generated_key(&self, names: &Names) -> Option<String> {
        if self.all.last()?.is_foreign_key || self.key_columns().next().is_some() {
            return None;
        }
        let numbered = (1..).map(|number| format!("ROWKEY_{number}"));
        std::iter::once("ROWKEY".to_owned()).chain(numbered).find(|name| names.count(name) == 0)
    }

    /// The key after all joins. Among equal columns, it is the first that is selected.
    pub(super) fn key(&self, names: &Names, is_selected: impl Fn(&Expr) -> bool) -> Vec<Expr> {
        if self.all.last().is_none_or(|last| last.is_foreign_key) {
            return names.relations[0].keys();
        }
        let column = self.key_columns().find(|column| is_selected(column)).or(self.key_columns().next());
        column.cloned().or(names.generated_key.as_ref().map(Expr::column)).into_iter().collect()
    }

    fn key_columns(&self) -> impl Iterator<Item = &Expr> {
        self.equivalent.iter().filter(|expr| expr.as_column().is_some())
    }
}

/// The expression of the earlier sources, and that of the source with this index.
fn sides(join: &Join, index: usize, names: &Names) -> Result<(Expr, Expr), SqlError> {
    let ExprKind::Compare { op: CompareOp::Equal, left, right } = &join.on.kind else {
        let error = SqlError::at(join.on.span, "Invalid join condition: it must be a single equality");
        return Err(error.with_hint("Move other conditions to WHERE."));
    };
    let (left, right) = (names.resolve(left, "JOIN ON")?, names.resolve(right, "JOIN ON")?);
    match (source_of(&left, names)?, source_of(&right, names)?) {
        (earlier, joined) if earlier < index && joined == index => Ok((left, right)),
        (joined, earlier) if earlier < index && joined == index => Ok((right, left)),
        _ => {
            let alias = &names.relations[index].alias;
            let message =
                format!("Invalid join condition: it must compare {alias} with a source to its left");
            Err(SqlError::at(join.on.span, message))
        }
    }
}

fn source_of(expr: &Expr, names: &Names) -> Result<usize, SqlError> {
    let aliases: BTreeSet<_> = expr.descendants().filter_map(|part| part.as_column()?.0).collect();
    let only = aliases.first().filter(|_| aliases.len() == 1);
    only.and_then(|alias| names.relations.iter().position(|relation| relation.alias == *alias)).ok_or_else(
        || {
            SqlError::at(
                expr.span,
                "Invalid join condition: each side must use columns of exactly one source",
            )
        },
    )
}
