//! Functions that keep the kind of a number.

use bigdecimal::{BigDecimal, RoundingMode, Signed};
use klamm_java::number;
use klamm_schema::Value;
use klamm_sql_expr::{Args, Call, Function, double_text};
use klamm_sql_syntax::SqlType;

use super::math::CATEGORY;
use crate::define::{Bound, Define, Outcome, implementation};
use crate::values::{Typed, decimal};

const SAME_TYPE: &[&str] =
    &["(x INT) -> INT", "(x BIGINT) -> BIGINT", "(x DECIMAL) -> DECIMAL", "(x DOUBLE) -> DOUBLE"];
const TO_WHOLE: &[&str] =
    &["(x INT) -> BIGINT", "(x BIGINT) -> BIGINT", "(x DECIMAL) -> DECIMAL", "(x DOUBLE) -> BIGINT"];
const TO_PLACES: &[&str] = &[
    "(x INT, places INT) -> INT",
    "(x BIGINT, places INT) -> BIGINT",
    "(x DECIMAL, places INT) -> DECIMAL",
    "(x DOUBLE, places INT) -> DOUBLE",
];

#[derive(Clone, Copy)]
enum Rule {
    HalfCeiling,
    TowardsZero,
}

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "ABS",
            CATEGORY,
            "The absolute value. The smallest INT and the smallest BIGINT stay negative.",
        )
        .bound(SAME_TYPE, |call| same_type(call, absolute)),
        Function::new(
            "CEIL",
            CATEGORY,
            "The smallest whole number that is not less than x, in the type of x.",
        )
        .bound(SAME_TYPE, |call| {
            same_type(call, |args| Ok(directed(&args[0], RoundingMode::Ceiling, f64::ceil)))
        })
        .example("CEIL(1.25)", "2.00"),
        Function::new(
            "FLOOR",
            CATEGORY,
            "The largest whole number that is not greater than x, in the type of x.",
        )
        .bound(SAME_TYPE, |call| {
            same_type(call, |args| Ok(directed(&args[0], RoundingMode::Floor, f64::floor)))
        })
        .example("FLOOR(-1.5)", "-2.0"),
        Function::new(
            "ROUND",
            CATEGORY,
            "Rounds to a whole number, or to a number of decimal places, which may be negative. \
             Halves are rounded towards positive infinity. With places, a decimal keeps its scale.",
        )
        .bound(TO_WHOLE, |call| to_whole(call, Rule::HalfCeiling))
        .bound(TO_PLACES, |call| same_type(call, |args| to_places(args, Rule::HalfCeiling)))
        .example("ROUND(-2.5)", "-2")
        .example("ROUND(12.345, 1)", "12.300"),
        Function::new("TRUNC", CATEGORY, "Like ROUND, but rounds towards zero.")
            .bound(TO_WHOLE, |call| to_whole(call, Rule::TowardsZero))
            .bound(TO_PLACES, |call| same_type(call, |args| to_places(args, Rule::TowardsZero)))
            .example("TRUNC(1299, -2)", "1200"),
    ]
}

fn same_type(call: &mut Call<'_>, apply: fn(Args<'_>) -> Outcome) -> Bound {
    call.returns = call.ty(0).cloned();
    implementation(apply)
}

fn absolute(args: Args<'_>) -> Outcome {
    Ok(match &args[0] {
        Value::Int32(number) => Value::Int32(number.wrapping_abs()),
        Value::Int64(number) => Value::Int64(number.wrapping_abs()),
        Value::Decimal(number) => decimal(number.abs()),
        other => Value::Float64(other.double().abs()),
    })
}

fn directed(value: &Value, mode: RoundingMode, of_double: fn(f64) -> f64) -> Value {
    match value {
        Value::Decimal(number) => {
            decimal(number.with_scale_round(0, mode).with_scale(number.fractional_digit_count()))
        }
        Value::Float64(number) => Value::Float64(of_double(*number)),
        integer => integer.clone(),
    }
}

fn to_whole(call: &mut Call<'_>, rule: Rule) -> Bound {
    if let Some(&SqlType::Decimal { precision, scale }) = call.ty(0) {
        call.returns = Some(SqlType::decimal((precision - scale).max(1), 0)?);
    }
    implementation(move |args| {
        Ok(match (&args[0], rule) {
            (Value::Decimal(number), _) => decimal(round(number, 0, rule).with_scale(0)),
            (Value::Float64(x), Rule::HalfCeiling) => {
                Value::Int64(if x - x.floor() >= 0.5 { x.ceil() } else { x.floor() } as i64)
            }
            (Value::Float64(x), Rule::TowardsZero) => Value::Int64(*x as i64),
            (integer, _) => Value::Int64(integer.integer()),
        })
    })
}

fn to_places(args: Args<'_>, rule: Rule) -> Outcome {
    let places = args[1].integer();
    let whole = || number::decimal_to_long(&round(&args[0].integer().into(), places, rule));
    Ok(match &args[0] {
        Value::Decimal(number) => {
            decimal(round(number, places, rule).with_scale(number.fractional_digit_count()))
        }
        Value::Float64(x) => {
            let digits = number::parse_decimal(&double_text(*x)).ok_or("the number is not finite")?;
            Value::Float64(number::decimal_to_float(&round(&digits, places, rule)))
        }
        Value::Int32(_) => Value::Int32(whole() as i32),
        _ => Value::Int64(whole()),
    })
}

/// Takes time in proportion to the digits of the number, whatever `places` is.
fn round(number: &BigDecimal, places: i64, rule: Rule) -> BigDecimal {
    let scale = number.fractional_digit_count();
    let mode = match rule {
        Rule::HalfCeiling if number.is_positive() => RoundingMode::HalfUp,
        Rule::HalfCeiling => RoundingMode::HalfDown,
        Rule::TowardsZero => RoundingMode::Down,
    };
    number.with_scale_round(places.clamp(scale - number.digits() as i64 - 1, scale), mode)
}
