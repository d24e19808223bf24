//! The meaning of each value of a row.

use std::collections::{BTreeMap, BTreeSet};

use klamm_sql_expr::{Compiled, Compiler, Scope, Slot};
use klamm_sql_syntax::{Expr, ExprKind, Name, SqlError, SqlType};

use super::plan::{Output, Projection};

/// A resolved column: the alias of its source, and its name. Columns that the query generates have no source.
pub(super) type ColumnId = (Option<String>, String);

/// A set of resolved columns.
#[derive(Clone, Debug, Default)]
pub(super) struct Used(BTreeSet<ColumnId>);

impl Used {
    pub(super) fn of<'a>(exprs: impl IntoIterator<Item = &'a Expr>) -> Self {
        Self::default().and(exprs)
    }

    /// These, and the columns of more expressions.
    pub(super) fn and<'a>(mut self, exprs: impl IntoIterator<Item = &'a Expr>) -> Self {
        self.0.extend(exprs.into_iter().flat_map(Expr::descendants).filter_map(column_id));
        self
    }

    pub(super) fn contains(&self, column: &Expr) -> bool {
        column_id(column).is_some_and(|id| self.0.contains(&id))
    }
}

pub(super) fn column_id(expr: &Expr) -> Option<ColumnId> {
    expr.as_column().map(|(source, name)| (source.map(str::to_owned), name.to_owned()))
}

/// A reference to a column of the source with this alias.
pub(super) fn qualified(alias: &str, name: &str) -> Expr {
    Expr::new(ExprKind::Column { source: Some(Name::new(alias)), name: Name::new(name) })
}

/// The resolved expression and the type of each value of a row.
#[derive(Clone, Debug, Default)]
pub(super) struct Shape {
    fields: Vec<(Expr, SqlType)>,
    columns: BTreeMap<ColumnId, usize>,
    /// The positions of the expressions that are neither columns nor literals.
    computed: Vec<usize>,
}

impl Shape {
    pub(super) fn push(&mut self, expr: Expr, ty: SqlType) {
        match column_id(&expr) {
            Some(id) => drop(self.columns.insert(id, self.fields.len())),
            None if expr.as_literal().is_none() => self.computed.push(self.fields.len()),
            None => {}
        }
        self.fields.push((expr, ty));
    }

    pub(super) fn len(&self) -> usize {
        self.fields.len()
    }

    pub(super) fn fields(&self) -> &[(Expr, SqlType)] {
        &self.fields
    }

    pub(super) fn position(&self, expr: &Expr) -> Option<usize> {
        match column_id(expr) {
            Some(id) => self.columns.get(&id).copied(),
            None => self.computed.iter().copied().find(|index| self.fields[*index].0 == *expr),
        }
    }

    /// The expressions with their types, for descriptions.
    pub(super) fn describe(&self) -> String {
        self.fields.iter().map(|(expr, ty)| format!("{expr} {ty}")).collect::<Vec<_>>().join(", ")
    }

    /// Compiles an expression that must have a type.
    pub(super) fn compile(
        &self,
        compiler: &Compiler<'_>,
        expr: &Expr,
    ) -> Result<(Compiled, SqlType), SqlError> {
        let compiled = compiler.compile(expr, self)?;
        let Some(ty) = compiled.ty().cloned() else {
            let error = SqlError::at(expr.span, "Cannot infer the type of NULL");
            return Err(error.with_hint("Give it a type, as in CAST(NULL AS INT)."));
        };
        Ok((compiled, ty))
    }

    /// Turns outputs that only copy a value into moves, where no later output reads that value.
    pub(super) fn projection(&self, outputs: Vec<(&Expr, Output)>) -> Projection {
        let mut is_read_later = vec![false; self.len()];
        let (mut reversed, mut is_in_place) =
            (Vec::with_capacity(outputs.len()), outputs.len() <= self.len());
        for (position, (expr, output)) in outputs.into_iter().enumerate().rev() {
            is_in_place = is_in_place && !is_read_later[position];
            let Output::Compute(compiled) = output else {
                reversed.push(output);
                continue;
            };
            reversed.push(match compiled.as_slot().filter(|index| !is_read_later[*index]) {
                Some(index) => Output::Move(index),
                None => Output::Compute(compiled),
            });
            for index in expr.descendants().filter_map(|part| self.position(part)) {
                is_read_later[index] = true;
            }
        }
        reversed.reverse();
        Projection { outputs: reversed, is_in_place }
    }

    fn slot(&self, index: usize) -> Slot {
        Slot { index, ty: self.fields[index].1.clone() }
    }
}

impl FromIterator<(Expr, SqlType)> for Shape {
    fn from_iter<I: IntoIterator<Item = (Expr, SqlType)>>(fields: I) -> Self {
        let mut shape = Self::default();
        fields.into_iter().for_each(|(expr, ty)| shape.push(expr, ty));
        shape
    }
}

impl Scope for Shape {
    /// Names are resolved before, so only a grouping can have removed a column.
    fn column(&self, source: Option<&Name>, name: &Name) -> Result<Slot, SqlError> {
        let id = (source.map(|source| source.text.clone()), name.text.clone());
        self.columns.get(&id).map(|index| self.slot(*index)).ok_or_else(|| {
            SqlError::at(name.span, format!("The column {} is not part of GROUP BY", name.text)).with_hint(
                "Add it to GROUP BY, or pass it to an aggregate function such as LATEST_BY_OFFSET.",
            )
        })
    }

    fn computed(&self, expr: &Expr) -> Option<Slot> {
        self.computed.iter().find(|index| self.fields[**index].0 == *expr).map(|index| self.slot(*index))
    }
}
