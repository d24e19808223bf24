//! Scalars as text, as JSON and DELIMITED share them.

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bigdecimal::{BigDecimal, ToPrimitive as _, Zero as _};
use klamm_java::number;
use klamm_schema::{DataError, Value};
use klamm_sql_syntax::SqlType;

const MILLIS_PER_DAY: i64 = 86_400_000;
/// Reads with or without padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// The value of a scalar type that a text stands for. Times are numbers.
pub(crate) fn parse(ty: &SqlType, text: &str) -> Result<Value, DataError> {
    let value = match ty {
        SqlType::Boolean => Some(Value::Boolean(text.eq_ignore_ascii_case("true"))),
        SqlType::Integer => text.parse().ok().map(Value::Int32),
        SqlType::Double => number::parse_float(text).map(Value::Float64),
        SqlType::String => Some(text.into()),
        SqlType::Bytes => bytes(text).map(|bytes| Value::Bytes(bytes.into())),
        SqlType::Decimal { precision, scale } => {
            decimal(text).map(|it| fit(it, *precision, *scale)).transpose()?
        }
        _ => text.parse().ok().map(|number| integer(ty, number)).transpose()?,
    };
    value.ok_or_else(|| DataError::new(format!("the text is not a valid {}", ty.base_name())))
}

/// An integer as a value of an integer or time type. As in Java, an INT takes the lowest 32 bits.
#[inline]
pub(crate) fn integer(ty: &SqlType, number: i64) -> Result<Value, DataError> {
    match ty {
        SqlType::BigInt => Ok(Value::Int64(number)),
        SqlType::Integer => Ok(Value::Int32(number as i32)),
        SqlType::Timestamp => Ok(Value::Timestamp(number)),
        SqlType::Time if (0..MILLIS_PER_DAY).contains(&number) => Ok(Value::Time(number as i32)),
        SqlType::Time => Err(DataError::new("a TIME is a number of milliseconds from 0 to 86399999")),
        SqlType::Date => {
            i32::try_from(number).map(Value::Date).map_err(|_| DataError::new("the DATE is out of range"))
        }
        _ => Err(DataError::new(format!("cannot read a number as {}", ty.base_name()))),
    }
}

/// `new BigDecimal(text)`, with a shortcut for up to 18 digits.
pub(crate) fn decimal(text: &str) -> Option<BigDecimal> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let mut all = whole.bytes().chain(fraction.bytes());
    if whole.is_empty() || digits.len() > 18 || !all.clone().all(|byte| byte.is_ascii_digit()) {
        return number::parse_decimal(text);
    }
    let unscaled = all.by_ref().fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'));
    let unscaled = if digits.len() < text.len() { -unscaled } else { unscaled };
    Some(BigDecimal::new(unscaled.into(), fraction.len() as i64))
}

/// A decimal with the scale of its column, if that needs no rounding and the precision suffices.
pub(crate) fn fit(number: BigDecimal, precision: u32, scale: u32) -> Result<Value, DataError> {
    let (has, wanted) = (number.fractional_digit_count(), i64::from(scale));
    let digits = number.digits().cast_signed();
    let fitted = if number.is_zero() {
        Some(BigDecimal::new(0.into(), wanted))
    } else if digits - has > i64::from(precision) - wanted {
        return Err(DataError::new(format!("the number is too large for DECIMAL({precision}, {scale})")));
    } else if has == wanted {
        Some(number)
    } else {
        // The first test keeps the power of ten as short as the number.
        (has - wanted < digits).then(|| number.with_scale(wanted)).filter(|scaled| *scaled == number)
    };
    fitted.map(|it| Value::Decimal(Box::new(it))).ok_or_else(|| {
        DataError::new(format!("the number does not fit DECIMAL({precision}, {scale}) without rounding"))
    })
}

/// Base64, which may be broken into lines.
fn bytes(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text).or_else(|_| BASE64.decode(text.replace(['\r', '\n'], ""))).ok()
}

/// Appends the text of a scalar, without quotation marks. Times are numbers.
#[inline]
pub(crate) fn write(value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
    match value {
        Value::Int64(it) | Value::Timestamp(it) => number::write_integer(out, *it),
        Value::Int32(it) | Value::Date(it) | Value::Time(it) => number::write_integer(out, (*it).into()),
        Value::Int16(it) => number::write_integer(out, (*it).into()),
        Value::Int8(it) => number::write_integer(out, (*it).into()),
        Value::Float64(it) => number::write_float(out, *it),
        Value::Float32(it) => number::write_float(out, *it),
        Value::Boolean(it) => out.extend_from_slice(if *it { b"true" } else { b"false" }),
        Value::String(text) => out.extend_from_slice(text.as_bytes()),
        Value::Bytes(bytes) => out.extend_from_slice(BASE64.encode(bytes).as_bytes()),
        Value::Decimal(it) => write_decimal(it, out),
        other => return Err(DataError::new(format!("expected a scalar, found {}", other.type_name()))),
    }
    Ok(())
}

/// `BigDecimal.toPlainString`.
fn write_decimal(decimal: &BigDecimal, out: &mut Vec<u8>) {
    let (unscaled, scale) = decimal.as_bigint_and_scale();
    let (Some(unscaled), Ok(scale)) = (unscaled.to_i64(), usize::try_from(scale)) else {
        return out.extend_from_slice(decimal.to_plain_string().as_bytes());
    };
    let start = out.len() + usize::from(unscaled < 0);
    number::write_integer(out, unscaled);
    if scale > 0 {
        let zeros = (scale + 1).saturating_sub(out.len() - start);
        out.splice(start..start, std::iter::repeat_n(b'0', zeros));
        out.insert(out.len() - scale, b'.');
    }
}

/// The text that [`write`] appends.
pub(crate) fn text(value: &Value) -> Result<Value, DataError> {
    let mut out = Vec::new();
    write(value, &mut out)?;
    Ok(Value::from(&*String::from_utf8_lossy(&out)))
}
