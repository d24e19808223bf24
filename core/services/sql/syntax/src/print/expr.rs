//! Expressions. Every operator gets parentheses, as in ksqlDB.

use std::fmt::{self, Display, Formatter};

use super::text::{commas, joined, optional, quote_string, when};
use crate::ast::{ArithmeticOp, CompareOp, Expr, ExprKind, Literal, LogicalOp, Sign, TimeUnit};

impl Display for Expr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let not = |negated: &bool| when(*negated, "NOT ");
        match &self.kind {
            ExprKind::Literal(literal) => literal.fmt(f),
            ExprKind::Column { source: Some(source), name } => write!(f, "{source}.{name}"),
            ExprKind::Column { source: None, name } | ExprKind::LambdaVariable(name) => name.fmt(f),
            ExprKind::Field { base, name } => write!(f, "{}->{name}", Base(base)),
            ExprKind::Subscript { base, index } => write!(f, "{}[{index}]", Base(base)),
            ExprKind::Signed { sign, operand } if starts_like_a_number(operand) => {
                write!(f, "{sign}({operand})")
            }
            ExprKind::Signed { sign, operand } => write!(f, "{sign}{operand}"),
            ExprKind::Arithmetic { op, left, right } => write!(f, "({left} {op} {right})"),
            ExprKind::Compare { op, left, right } => write!(f, "({left} {op} {right})"),
            ExprKind::Logical { op, operands } => {
                write!(f, "({})", joined(operands, &format!(" {op} "), Self::fmt))
            }
            ExprKind::Not(operand) => write!(f, "(NOT {operand})"),
            ExprKind::IsNull { operand, negated } => write!(f, "({operand} IS {}NULL)", not(negated)),
            ExprKind::Between { operand, low, high, negated } => {
                write!(f, "({operand} {}BETWEEN {low} AND {high})", not(negated))
            }
            ExprKind::In { operand, list, negated } => {
                write!(f, "({operand} {}IN ({}))", not(negated), commas(list))
            }
            ExprKind::Like { operand, pattern, escape, negated } => {
                let escape = optional(" ESCAPE ", escape.map(|it| quote_string(&it.to_string())));
                write!(f, "({operand} {}LIKE {pattern}{escape})", not(negated))
            }
            ExprKind::Case { branches, default } => {
                let branches = joined(branches, " ", |(when, then), f| write!(f, "WHEN {when} THEN {then}"));
                write!(f, "(CASE {branches}{} END)", optional(" ELSE ", default.as_ref()))
            }
            ExprKind::Cast { operand, ty } => write!(f, "CAST({operand} AS {ty})"),
            ExprKind::Array(elements) => write!(f, "ARRAY[{}]", commas(elements)),
            ExprKind::Map(entries) => {
                write!(f, "MAP({})", joined(entries, ", ", |(key, value), f| write!(f, "{key}:={value}")))
            }
            ExprKind::Struct(fields) => {
                write!(f, "STRUCT({})", joined(fields, ", ", |(name, value), f| write!(f, "{name}:={value}")))
            }
            ExprKind::Call { name, args } if args.is_empty() && name.text == "COUNT" => {
                f.write_str("COUNT(*)")
            }
            ExprKind::Call { name, args } => write!(f, "{name}({})", commas(args)),
            ExprKind::Lambda { params, body } => write!(f, "({}) => {body}", commas(params)),
            ExprKind::IntervalUnit(unit) => unit.fmt(f),
        }
    }
}

/// The operand of `->` or `[]`, which bind more tightly than a sign.
pub(super) struct Base<'a>(pub(super) &'a Expr);

impl Display for Base<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if matches!(self.0.kind, ExprKind::Signed { .. }) { write!(f, "({})", self.0) } else { self.0.fmt(f) }
    }
}

/// Whether a minus sign directly in front would become part of a literal, or start a comment.
fn starts_like_a_number(mut expr: &Expr) -> bool {
    while let ExprKind::Field { base, .. } | ExprKind::Subscript { base, .. } = &expr.kind {
        expr = base;
    }
    matches!(expr.kind, ExprKind::Literal(_) | ExprKind::Signed { .. })
}

impl Display for Literal {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::String(text) => f.write_str(&quote_string(text)),
            Self::Decimal(number) if number.fractional_digit_count() <= 0 => write!(f, "{}.", self.to_text()),
            _ => f.write_str(&self.to_text()),
        }
    }
}

impl Display for Sign {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Plus { "+" } else { "-" })
    }
}

impl Display for ArithmeticOp {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Modulo => "%",
        })
    }
}

impl Display for CompareOp {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Equal => "=",
            Self::NotEqual => "<>",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
            Self::Distinct => "IS DISTINCT FROM",
            Self::NotDistinct => "IS NOT DISTINCT FROM",
        })
    }
}

impl Display for LogicalOp {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::And { "AND" } else { "OR" })
    }
}

impl Display for TimeUnit {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
