//! Searching and rewriting expressions.

use std::convert::Infallible;

use super::expr::{Expr, ExprKind};
use super::query::{Query, SelectItem};

/// The operands of a node, from left to right. It serves shared and mutable references alike.
macro_rules! operands {
    ($kind:expr, $($borrow:tt)+) => {
        match $kind {
            ExprKind::Literal(_)
            | ExprKind::Column { .. }
            | ExprKind::LambdaVariable(_)
            | ExprKind::IntervalUnit(_) => Vec::new(),
            ExprKind::Field { base: only, .. }
            | ExprKind::Signed { operand: only, .. }
            | ExprKind::Not(only)
            | ExprKind::IsNull { operand: only, .. }
            | ExprKind::Cast { operand: only, .. }
            | ExprKind::Lambda { body: only, .. } => vec![$($borrow)+ **only],
            ExprKind::Subscript { base: left, index: right }
            | ExprKind::Arithmetic { left, right, .. }
            | ExprKind::Compare { left, right, .. }
            | ExprKind::Like { operand: left, pattern: right, .. } => vec![$($borrow)+ **left, $($borrow)+ **right],
            ExprKind::Between { operand, low, high, .. } => {
                vec![$($borrow)+ **operand, $($borrow)+ **low, $($borrow)+ **high]
            }
            ExprKind::Logical { operands: list, .. } | ExprKind::Array(list) | ExprKind::Call { args: list, .. } => {
                list.into_iter().collect()
            }
            ExprKind::In { operand, list, .. } => std::iter::once($($borrow)+ **operand).chain(list).collect(),
            ExprKind::Case { branches, default } => {
                let default = default.into_iter().map(|default| $($borrow)+ **default);
                branches.into_iter().flat_map(|(when, then)| [when, then]).chain(default).collect()
            }
            ExprKind::Map(entries) => entries.into_iter().flat_map(|(key, value)| [key, value]).collect(),
            ExprKind::Struct(fields) => fields.into_iter().map(|(_, value)| value).collect(),
        }
    };
}

impl Expr {
    /// The direct operands, from left to right.
    pub fn children(&self) -> Vec<&Self> {
        operands!(&self.kind, &)
    }

    /// The direct operands, from left to right.
    pub fn children_mut(&mut self) -> Vec<&mut Self> {
        operands!(&mut self.kind, &mut)
    }

    /// This expression and all that it contains: parents first, from left to right.
    pub fn descendants(&self) -> impl Iterator<Item = &Self> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let next = pending.pop()?;
            pending.extend(next.children().into_iter().rev());
            Some(next)
        })
    }

    /// A copy in which `replace` has replaced subexpressions.
    ///
    /// It is called for parents first, from left to right, and not for the operands of a node that it has replaced. A
    /// replacement without a position gets that of the original.
    pub fn rewrite(&self, mut replace: impl FnMut(&Self) -> Option<Self>) -> Self {
        let Ok(rewritten) = self.try_rewrite(|expr| Ok::<_, Infallible>(replace(expr)));
        rewritten
    }

    /// Like [`Expr::rewrite`], and stops at the first error.
    pub fn try_rewrite<E>(
        &self,
        mut replace: impl FnMut(&Self) -> Result<Option<Self>, E>,
    ) -> Result<Self, E> {
        let mut copy = self.clone();
        let mut pending = vec![&mut copy];
        while let Some(next) = pending.pop() {
            match replace(next)? {
                Some(Self { kind, span }) => {
                    *next = Self { kind, span: if span.is_none() { next.span } else { span } }
                }
                None => pending.extend(next.children_mut().into_iter().rev()),
            }
        }
        Ok(copy)
    }
}

impl Query {
    /// The top-level expressions of all clauses, in the order of the text.
    pub fn expressions(&self) -> impl Iterator<Item = &Expr> {
        let selected = self.select.iter().filter_map(|item| match item {
            SelectItem::All { .. } => None,
            SelectItem::StructAll { base: expr } | SelectItem::Expr { expr, .. } => Some(expr),
        });
        selected
            .chain(self.joins.iter().map(|join| &join.on))
            .chain(&self.filter)
            .chain(&self.group_by)
            .chain(&self.partition_by)
            .chain(&self.having)
            .chain(self.order_by.iter().map(|item| &item.expr))
    }
}
