//! Arithmetic: the type of the result, and its value.

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, Zero as _};
use klamm_schema::Value;
use klamm_sql_syntax::{ArithmeticOp, SqlError, SqlType};

use super::decimal::as_decimal;
use crate::context::EvalError;

/// The position of a number type in the order of widening.
pub(crate) fn width(ty: &SqlType) -> Option<u8> {
    match ty {
        SqlType::Integer => Some(0),
        SqlType::BigInt => Some(1),
        SqlType::Decimal { .. } => Some(2),
        SqlType::Double => Some(3),
        _ => None,
    }
}

/// The precision and scale that hold every value of an exact number type.
pub(crate) fn digits(ty: &SqlType) -> Option<(u32, u32)> {
    match *ty {
        SqlType::Integer => Some((10, 0)),
        SqlType::BigInt => Some((19, 0)),
        SqlType::Decimal { precision, scale } => Some((precision, scale)),
        _ => None,
    }
}

/// The narrowest type to which two number types widen.
pub(crate) fn common_type(left: &SqlType, right: &SqlType) -> Result<SqlType, SqlError> {
    decimal_or_wider(left, right, |(p1, s1), (p2, s2)| (s1.max(s2) + (p1 - s1).max(p2 - s2), s1.max(s2)))
}

/// The type of an operation on two number types.
pub(crate) fn result_type(op: ArithmeticOp, left: &SqlType, right: &SqlType) -> Result<SqlType, SqlError> {
    decimal_or_wider(left, right, |(p1, s1), (p2, s2)| match op {
        ArithmeticOp::Add | ArithmeticOp::Subtract => (s1.max(s2) + (p1 - s1).max(p2 - s2) + 1, s1.max(s2)),
        ArithmeticOp::Multiply => (p1 + p2 + 1, s1 + s2),
        ArithmeticOp::Divide => {
            let scale = (s1 + p2 + 1).max(6);
            (p1 - s1 + s2 + scale, scale)
        }
        ArithmeticOp::Modulo => (s1.max(s2) + (p1 - s1).min(p2 - s2), s1.max(s2)),
    })
}

fn decimal_or_wider(
    left: &SqlType,
    right: &SqlType,
    decimal: impl Fn((u32, u32), (u32, u32)) -> (u32, u32),
) -> Result<SqlType, SqlError> {
    let wider = if width(left) >= width(right) { left } else { right };
    match (wider, digits(left), digits(right)) {
        (SqlType::Decimal { .. }, Some(left), Some(right)) => {
            let (precision, scale) = decimal(left, right);
            SqlType::decimal(precision, scale)
        }
        _ => Ok(wider.clone()),
    }
}

macro_rules! integer {
    ($op:expr, $a:expr, $b:expr) => {
        match $op {
            ArithmeticOp::Add => $a.wrapping_add($b),
            ArithmeticOp::Subtract => $a.wrapping_sub($b),
            ArithmeticOp::Multiply => $a.wrapping_mul($b),
            _ if $b == 0 => return Err(division_by_zero()),
            ArithmeticOp::Divide => $a.wrapping_div($b),
            ArithmeticOp::Modulo => $a.wrapping_rem($b),
        }
    };
}

/// Applies an operator to two values of one type, or to exact numbers for a decimal result of the given scale.
pub(crate) fn apply(op: ArithmeticOp, left: &Value, right: &Value, scale: u32) -> Result<Value, EvalError> {
    Ok(match (left, right) {
        (Value::Int32(a), Value::Int32(b)) => Value::Int32(integer!(op, *a, *b)),
        (Value::Int64(a), Value::Int64(b)) => Value::Int64(integer!(op, *a, *b)),
        (Value::Float64(a), Value::Float64(b)) => Value::Float64(match op {
            ArithmeticOp::Add => a + b,
            ArithmeticOp::Subtract => a - b,
            ArithmeticOp::Multiply => a * b,
            ArithmeticOp::Divide => a / b,
            ArithmeticOp::Modulo => a % b,
        }),
        (Value::String(a), Value::String(b)) => Value::String([&**a, &**b].concat().into()),
        _ => match (as_decimal(left), as_decimal(right)) {
            (Some(a), Some(b)) => Value::Decimal(Box::new(decimal(op, &a, &b, scale.into())?)),
            _ => return Err(null_operand(op)),
        },
    })
}

pub(crate) fn negate(value: &Value) -> Result<Value, EvalError> {
    Ok(match value {
        Value::Int32(number) => Value::Int32(number.wrapping_neg()),
        Value::Int64(number) => Value::Int64(number.wrapping_neg()),
        Value::Float64(number) => Value::Float64(-number),
        Value::Decimal(number) => Value::Decimal(Box::new(-&**number)),
        _ => return Err(null_operand("-")),
    })
}

#[cold]
pub(crate) fn null_operand(operator: impl std::fmt::Display) -> EvalError {
    EvalError::new(format!("An operand of {operator} is NULL"))
}

fn decimal(
    op: ArithmeticOp,
    left: &BigDecimal,
    right: &BigDecimal,
    scale: i64,
) -> Result<BigDecimal, EvalError> {
    let ((a, a_scale), (b, b_scale)) = (left.as_bigint_and_scale(), right.as_bigint_and_scale());
    let aligned = |unscaled: &BigInt, from: i64| shifted(unscaled.clone(), scale - from);
    let unscaled = match op {
        ArithmeticOp::Add => aligned(&a, a_scale) + aligned(&b, b_scale),
        ArithmeticOp::Subtract => aligned(&a, a_scale) - aligned(&b, b_scale),
        ArithmeticOp::Multiply => shifted(&*a * &*b, scale - a_scale - b_scale),
        _ if b.is_zero() => return Err(division_by_zero()),
        ArithmeticOp::Modulo => {
            let common = a_scale.max(b_scale);
            let remainder =
                shifted(a.into_owned(), common - a_scale) % shifted(b.into_owned(), common - b_scale);
            shifted(remainder, scale - common)
        }
        ArithmeticOp::Divide => {
            let dividend = aligned(&a, a_scale - b_scale);
            if !(&dividend % &*b).is_zero() {
                return Err(EvalError::new(format!("The quotient is not exact with {scale} decimal places")));
            }
            dividend / &*b
        }
    };
    Ok(BigDecimal::new(unscaled, scale))
}

/// The number times 10 to the power of `places`.
fn shifted(number: BigInt, places: i64) -> BigInt {
    if places == 0 { number } else { BigDecimal::new(number, 0).with_scale(places).into_bigint_and_scale().0 }
}

#[cold]
fn division_by_zero() -> EvalError {
    EvalError::new("Division by zero")
}
