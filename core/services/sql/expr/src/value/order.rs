//! The total order of values, and the comparison operators.

use std::cmp::Ordering;

use klamm_schema::Value;
use klamm_sql_syntax::CompareOp;

use super::convert::Conversion;
use super::decimal::as_decimal;
use super::time::DAY_MS;
use crate::context::EvalError;

/// Orders two values of one type as Java's `compareTo` does, with NULL last.
///
/// Strings are ordered by UTF-16 units and bytes as signed numbers. NaN is the largest double, and -0.0 is below 0.0. Arrays
/// and structs are ordered by their elements, and maps by their sorted entries.
pub fn compare(left: &Value, right: &Value) -> Ordering {
    match (left, right) {
        (Value::Int32(a), Value::Int32(b))
        | (Value::Date(a), Value::Date(b))
        | (Value::Time(a), Value::Time(b)) => a.cmp(b),
        (Value::Int64(a), Value::Int64(b)) | (Value::Timestamp(a), Value::Timestamp(b)) => a.cmp(b),
        (Value::String(a), Value::String(b)) => compare_strings(a, b),
        (Value::Float64(a), Value::Float64(b)) if a.is_nan() || b.is_nan() => a.is_nan().cmp(&b.is_nan()),
        (Value::Float64(a), Value::Float64(b)) => a.total_cmp(b),
        (Value::Boolean(a), Value::Boolean(b)) => a.cmp(b),
        (Value::Bytes(a), Value::Bytes(b)) => a.iter().map(|it| *it as i8).cmp(b.iter().map(|it| *it as i8)),
        (Value::Array(a), Value::Array(b)) | (Value::Struct(a), Value::Struct(b)) => {
            compare_lists(a, b, compare)
        }
        (Value::Map(a), Value::Map(b)) => compare_lists(&sorted(a), &sorted(b), |a, b| {
            compare(&a.0, &b.0).then_with(|| compare(&a.1, &b.1))
        }),
        (Value::Null, _) | (_, Value::Null) => left.is_null().cmp(&right.is_null()),
        _ => match (as_decimal(left), as_decimal(right)) {
            (Some(a), Some(b)) => a.cmp(&b),
            _ => left.type_name().cmp(right.type_name()),
        },
    }
}

/// Whether two values of one type are equal as in Java: NULL equals NULL, NaN equals NaN, and maps have no order.
pub fn equals(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::String(a), Value::String(b)) => a == b,
        _ => compare(left, right).is_eq(),
    }
}

/// The entries of a map: each key keeps its first position and its last value.
pub fn distinct_keys(mut entries: Vec<(Value, Value)>) -> Vec<(Value, Value)> {
    let mut positions: Vec<_> = (0..entries.len()).collect();
    positions.sort_by(|a, b| compare(&entries[*a].0, &entries[*b].0));
    let mut is_kept = vec![true; entries.len()];
    for pair in positions.windows(2).rev() {
        if equals(&entries[pair[0]].0, &entries[pair[1]].0) {
            entries.swap(pair[0], pair[1]);
            is_kept[pair[1]] = false;
        }
    }
    entries.into_iter().zip(is_kept).filter_map(|(entry, is_kept)| is_kept.then_some(entry)).collect()
}

/// Applies a comparison operator to values of comparable types. With NULL, only IS [NOT] DISTINCT FROM can be true.
pub(crate) fn test(op: CompareOp, left: &Value, right: &Value) -> Result<bool, EvalError> {
    if left.is_null() || right.is_null() {
        let are_both_null = left.is_null() && right.is_null();
        return Ok(op == if are_both_null { CompareOp::NotDistinct } else { CompareOp::Distinct });
    }
    let order = partial_order(left, right)?;
    Ok(match op {
        CompareOp::Equal | CompareOp::NotDistinct => order.is_some_and(Ordering::is_eq),
        CompareOp::NotEqual | CompareOp::Distinct => !order.is_some_and(Ordering::is_eq),
        CompareOp::Less => order.is_some_and(Ordering::is_lt),
        CompareOp::LessOrEqual => order.is_some_and(Ordering::is_le),
        CompareOp::Greater => order.is_some_and(Ordering::is_gt),
        CompareOp::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
    })
}

/// The order for operators: across types, and without an order for NaN.
fn partial_order(left: &Value, right: &Value) -> Result<Option<Ordering>, EvalError> {
    let parsed = |conversion: Conversion| partial_order(left, &conversion.apply(right)?);
    Ok(match (left, right) {
        (Value::Int64(a), Value::Int32(b)) => Some(a.cmp(&i64::from(*b))),
        (Value::Float64(a), Value::Float64(b)) => a.partial_cmp(b),
        (Value::Float64(a), Value::Int32(b)) => a.partial_cmp(&f64::from(*b)),
        (Value::Float64(a), Value::Int64(b)) => a.partial_cmp(&(*b as f64)),
        (Value::Float64(a), Value::Decimal(_)) if !a.is_finite() => a.partial_cmp(&0.0),
        (Value::Timestamp(a), Value::Date(b)) => Some(a.cmp(&(i64::from(*b) * DAY_MS))),
        (Value::Timestamp(_), Value::String(_)) => parsed(Conversion::ToTimestamp)?,
        (Value::Date(_), Value::String(_)) => parsed(Conversion::ToDate)?,
        (Value::Time(_), Value::String(_)) => parsed(Conversion::ToTime)?,
        (Value::Int32(_), Value::Int64(_))
        | (Value::Int32(_) | Value::Int64(_) | Value::Decimal(_), Value::Float64(_))
        | (Value::Date(_), Value::Timestamp(_))
        | (Value::String(_), Value::Timestamp(_) | Value::Date(_) | Value::Time(_)) => {
            partial_order(right, left)?.map(Ordering::reverse)
        }
        _ => Some(compare(left, right)),
    })
}

fn compare_strings(left: &str, right: &str) -> Ordering {
    // UTF-8 and UTF-16 disagree only about characters from U+E000, whose first byte is at least 0xEE.
    match left.bytes().zip(right.bytes()).find(|(a, b)| a != b) {
        Some((a, b)) if a.min(b) >= 0xEE => left.encode_utf16().cmp(right.encode_utf16()),
        Some((a, b)) => a.cmp(&b),
        None => left.len().cmp(&right.len()),
    }
}

fn compare_lists<T>(left: &[T], right: &[T], compare: impl Fn(&T, &T) -> Ordering) -> Ordering {
    let difference = left.iter().zip(right).map(|(a, b)| compare(a, b)).find(|order| order.is_ne());
    difference.unwrap_or(left.len().cmp(&right.len()))
}

fn sorted(entries: &[(Value, Value)]) -> Vec<&(Value, Value)> {
    let mut sorted: Vec<_> = entries.iter().collect();
    sorted.sort_by(|a, b| compare(&a.0, &b.0));
    sorted
}
