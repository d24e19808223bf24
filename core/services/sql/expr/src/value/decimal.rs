//! Decimals of a given precision and scale.

use std::borrow::Cow;

use bigdecimal::{BigDecimal, RoundingMode, Zero as _};
use klamm_java::number::parse_decimal;
use klamm_schema::Value;

use crate::context::EvalError;

/// The number with the given scale. It is an error if that needs rounding, or more digits than the precision.
pub fn fit_decimal(number: &BigDecimal, precision: u32, scale: u32) -> Result<BigDecimal, EvalError> {
    let rounded = round_decimal(number, precision, scale)?;
    if rounded.is_zero() != number.is_zero() || (!number.is_zero() && rounded != *number) {
        return Err(EvalError::new(format!(
            "The number does not fit DECIMAL({precision}, {scale}) without rounding"
        )));
    }
    Ok(rounded)
}

/// The number rounded half up to the given scale. It is an error if it has more digits than the precision.
pub(crate) fn round_decimal(
    number: &BigDecimal,
    precision: u32,
    scale: u32,
) -> Result<BigDecimal, EvalError> {
    let whole_digits_max = i64::from(precision) - i64::from(scale);
    // The exponent may be huge, so that rescaling has to wait until the magnitude is known.
    if number.is_zero() || whole_digits(number) < -i64::from(scale) {
        return Ok(BigDecimal::new(0.into(), scale.into()));
    }
    if whole_digits(number) <= whole_digits_max {
        let rounded = number.with_scale_round(scale.into(), RoundingMode::HalfUp);
        if rounded.is_zero() || whole_digits(&rounded) <= whole_digits_max {
            return Ok(rounded);
        }
    }
    Err(EvalError::new(format!(
        "Numeric field overflow: DECIMAL({precision}, {scale}) holds absolute values below 10^{whole_digits_max}"
    )))
}

/// The digits before the point; negative for zeros after it.
fn whole_digits(number: &BigDecimal) -> i64 {
    (number.digits() as i64).saturating_sub(number.fractional_digit_count())
}

/// Any finite number as a decimal. A double has the digits with which it is printed.
pub(crate) fn as_decimal(value: &Value) -> Option<Cow<'_, BigDecimal>> {
    match value {
        Value::Decimal(number) => Some(Cow::Borrowed(number)),
        Value::Float64(number) => parse_decimal(&format!("{number:e}")).map(Cow::Owned),
        _ => value.as_i64().map(|number| Cow::Owned(number.into())),
    }
}
