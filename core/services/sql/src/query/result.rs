//! The final projection of a query.

use klamm_sql_expr::Compiler;
use klamm_sql_syntax::{Expr, ExprKind, Literal, SqlError, SqlType};

use super::plan::{Extra, Order, Output, QueryPlan, Step};
use super::rows::Rows;
use super::select::Item;
use crate::catalog::{Column, Role, Source, WINDOWEND, WINDOWSTART};

/// The columns of a query's result.
pub(super) struct Selection<'a> {
    pub(super) items: Vec<Item>,
    /// Whether the key columns go only into the key.
    pub(super) is_stored: bool,
    /// Whether the key columns are read from the key. Otherwise they are columns of a joined row.
    pub(super) reads_key: bool,
    pub(super) order: Vec<(Expr, Order)>,
    /// The stream of INSERT INTO.
    pub(super) target: Option<&'a Source>,
}

impl Selection<'_> {
    /// The expressions that are evaluated on each row.
    pub(super) fn exprs(&self) -> impl Iterator<Item = &Expr> {
        let items = self.items.iter().filter(|item| self.key_of(item).is_none());
        items.map(|item| &item.expr).chain(self.order.iter().map(|(expr, _)| expr))
    }

    pub(super) fn plan(&self, compiler: &Compiler<'_>, mut rows: Rows) -> Result<QueryPlan, SqlError> {
        let mut items: Vec<_> = self.items.iter().collect();
        if self.is_stored {
            items.sort_by_key(|item| item.key.unwrap_or(usize::MAX));
        }
        let (mut columns, mut outputs) = (Vec::new(), Vec::new());
        for item in &items {
            let (output, ty) = match self.key_of(item) {
                Some(index) => (Output::Key(index), rows.key.fields()[index].1.clone()),
                None => self.compile(compiler, &rows, item)?,
            };
            let role = if item.key.is_some() { Role::Key } else { Role::Value };
            if !self.is_stored || role == Role::Value {
                outputs.push((&item.expr, output));
            }
            columns.push(Column::new(&item.name, ty, role));
        }
        for (expr, _) in &self.order {
            let (compiled, ty) = rows.shape.compile(compiler, expr)?;
            if ty.is_container() {
                return Err(SqlError::at(expr.span, format!("ORDER BY cannot compare values of type {ty}")));
            }
            outputs.push((expr, Output::Compute(compiled)));
        }
        let described: Vec<_> = items.iter().map(|item| format!("{} AS {}", item.expr, item.name)).collect();
        rows.node
            .push(Step::Project(rows.shape.projection(outputs)), format!("PROJECT {}", described.join(", ")));
        Ok(QueryPlan {
            root: rows.node,
            columns,
            key_parts: items.iter().map(|item| key_part(item)).collect(),
            order: self.order.iter().map(|(_, order)| *order).collect(),
        })
    }

    fn key_of(&self, item: &Item) -> Option<usize> {
        item.key.filter(|_| self.reads_key)
    }

    fn compile(
        &self,
        compiler: &Compiler<'_>,
        rows: &Rows,
        item: &Item,
    ) -> Result<(Output, SqlType), SqlError> {
        let (mut compiled, mut ty) = rows.shape.compile(compiler, &item.expr)?;
        if let Some(column) = self.target.and_then(|target| target.column(&item.name))
            && ty != column.ty
            && widens(&item.expr, &ty, &column.ty)
        {
            let kind = ExprKind::Cast { operand: Box::new(item.expr.clone()), ty: column.ty.clone() };
            (compiled, ty) = rows.shape.compile(compiler, &Expr { kind, span: item.expr.span })?;
        }
        Ok((Output::Compute(compiled), ty))
    }
}

fn key_part(item: &Item) -> Option<Extra> {
    match item.expr.as_column() {
        Some((_, WINDOWSTART)) => Some(Extra::WindowStart),
        Some((_, WINDOWEND)) => Some(Extra::WindowEnd),
        _ => item.key.map(Extra::Key),
    }
}

/// Whether INSERT INTO converts an expression to the type of its column: a number literal or a decimal that fits a DECIMAL.
fn widens(expr: &Expr, ty: &SqlType, target: &SqlType) -> bool {
    let whole = |number: i64| Some((number.unsigned_abs().checked_ilog10().map_or(0, |log| log + 1), 0));
    let digits = match (expr.as_literal(), ty) {
        (Some(Literal::Integer(number)), _) => whole(i64::from(*number)),
        (Some(Literal::BigInt(number)), _) => whole(*number),
        (Some(Literal::Decimal(number)), _) => {
            let scale = number.fractional_digit_count().max(0) as u32;
            Some(((number.digits() as u32).saturating_sub(scale), scale))
        }
        (_, SqlType::Decimal { precision, scale }) => Some((precision - scale, *scale)),
        _ => None,
    };
    match (digits, target) {
        (Some((before, after)), SqlType::Decimal { precision, scale }) => {
            before <= precision - scale && after <= *scale
        }
        _ => false,
    }
}
