//! Comparisons and the other predicates.

use klamm_schema::Value;
use klamm_sql_syntax::{CompareOp, Expr, Literal, LogicalOp, SqlError, SqlType};

use super::checker::{Checked, Checker, Typed};
use crate::eval::{Condition, Node};
use crate::value::{Conversion, Pattern, Rules, compare, parse_timestamp};

/// The BIGINT columns that can be compared with a date in a string literal.
const TIME_COLUMNS: &[&str] = &["ROWTIME", "WINDOWSTART", "WINDOWEND"];

/// A decimal with up to this many digits and its nearest double compare alike with every double.
const DOUBLE_DIGITS: u32 = 15;

impl Checker<'_> {
    pub(super) fn compare(&mut self, op: CompareOp, left: &Expr, right: &Expr) -> Checked {
        let first = self.compared(left, right)?;
        let second = self.compared(right, left)?;
        check_comparable(op, &first, &second)?;
        let second = prepared(second, &first);
        Ok(condition(Condition::Compare(op, prepared(first, &second).node, second.node), false))
    }

    pub(super) fn between(&mut self, operand: &Expr, low: &Expr, high: &Expr, negated: bool) -> Checked {
        let value = self.check(operand)?;
        let mut bound = |bound: &Expr| {
            let typed = self.compared(bound, operand)?;
            check_comparable(CompareOp::LessOrEqual, &value, &typed).map(|()| prepared(typed, &value).node)
        };
        let (low, high) = (bound(low)?, bound(high)?);
        Ok(condition(Condition::Between { operand: value.node, low, high }, negated))
    }

    pub(super) fn logical(&mut self, op: LogicalOp, operands: &[Expr]) -> Checked {
        let what = format!("An operand of {op}");
        let mut nodes = Vec::new();
        for operand in operands {
            nodes.push(self.boolean(operand, &what)?);
        }
        Ok(condition(Condition::Logical(op, nodes), false))
    }

    pub(super) fn not(&mut self, operand: &Expr) -> Checked {
        self.boolean(operand, "The operand of NOT").map(|node| condition(Condition::Not(node), false))
    }

    pub(super) fn is_null(&mut self, operand: &Expr, negated: bool) -> Checked {
        self.check(operand).map(|operand| condition(Condition::IsNull(operand.node), negated))
    }

    pub(super) fn is_in(&mut self, operand: &Expr, list: &[Expr], negated: bool) -> Checked {
        let mut items = self.unified(&mut std::iter::once(operand).chain(list))?;
        let operand = items.remove(0).node;
        let (mut constants, mut others) = (Vec::new(), Vec::new());
        for item in items {
            match item.node {
                Node::Constant(value) => constants.push(value),
                other => others.push(other),
            }
        }
        constants.sort_by(compare);
        Ok(condition(Condition::In { operand, constants, others }, negated))
    }

    pub(super) fn like(
        &mut self,
        operand: &Expr,
        pattern: &Expr,
        escape: Option<char>,
        negated: bool,
    ) -> Checked {
        let operand = self.of_type(operand, &SqlType::String, "The operand of LIKE")?;
        let like = match self.of_type(pattern, &SqlType::String, "The pattern of LIKE")? {
            Node::Constant(Value::String(pattern)) => {
                Condition::Like(operand, Pattern::new(&pattern, escape))
            }
            pattern => Condition::LikeComputed { operand, pattern, escape },
        };
        Ok(condition(like, negated))
    }

    /// One side of a comparison.
    fn compared(&mut self, expr: &Expr, other: &Expr) -> Checked {
        let is_time = other.as_column().is_some_and(|(_, name)| TIME_COLUMNS.contains(&name));
        let Some(Literal::String(text)) = expr.as_literal().filter(|_| is_time) else {
            return self.check(expr);
        };
        match parse_timestamp(text) {
            Some(millis) => Ok(Typed::literal(&Literal::BigInt(millis))),
            None => Err(SqlError::at(expr.span, "Failed to parse the timestamp")
                .with_hint("Write it as yyyy-MM-dd'T'HH:mm:ss.SSS, or a prefix of that, with an optional offset such as +02:00.")),
        }
    }
}

fn condition(condition: Condition, negated: bool) -> Typed {
    let node = Node::Condition(Box::new(condition));
    Typed::new(if negated { Node::Condition(Box::new(Condition::Not(node))) } else { node }, SqlType::Boolean)
}

fn check_comparable(op: CompareOp, left: &Typed, right: &Typed) -> Checked<()> {
    let (Some(left), Some(right)) = (&left.ty, &right.ty) else {
        return Err(
            SqlError::new("Comparison with NULL is not supported").with_hint("Use IS NULL or IS NOT NULL.")
        );
    };
    let is_equality = op.swapped() == op;
    let is_comparable = match (left, right) {
        _ if left.is_container() || *left == SqlType::Boolean => is_equality && is_same_shape(left, right),
        (SqlType::String, other) | (other, SqlType::String) if other.is_temporal() => true,
        (SqlType::Date, SqlType::Timestamp) | (SqlType::Timestamp, SqlType::Date) => true,
        _ => left == right || (left.is_number() && right.is_number()),
    };
    if is_comparable {
        Ok(())
    } else {
        Err(SqlError::new(format!("Cannot compare {left} to {right} with {op}")))
    }
}

/// Whether the types are equal except for the precision and scale of decimals.
fn is_same_shape(left: &SqlType, right: &SqlType) -> bool {
    let have_same_fields = match (left, right) {
        (SqlType::Struct(a), SqlType::Struct(b)) => {
            a.iter().map(|it| &it.name).eq(b.iter().map(|it| &it.name))
        }
        _ => left.base_name() == right.base_name(),
    };
    have_same_fields && left.children().zip(right.children()).all(|(left, right)| is_same_shape(left, right))
}

/// Converts a constant to the type of the other side now, where each row would otherwise need that.
fn prepared(typed: Typed, other: &Typed) -> Typed {
    let (Some(value), Some(from), Some(to)) = (typed.constant(), &typed.ty, &other.ty) else { return typed };
    let is_worthwhile = match (from, to) {
        (SqlType::Decimal { precision, .. }, SqlType::Double) => *precision <= DOUBLE_DIGITS,
        (SqlType::Integer | SqlType::BigInt, _) => true,
        _ => to.is_temporal(),
    };
    let conversion = Conversion::new(from, to, Rules::Assign).filter(|_| is_worthwhile);
    match conversion.and_then(|conversion| conversion.apply(value).ok()) {
        Some(value) => Typed::new(Node::Constant(value), to.clone()),
        None => typed,
    }
}
