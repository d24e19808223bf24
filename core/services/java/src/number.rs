//! How Java prints, parses and narrows numbers.

use std::fmt::UpperExp;
use std::str::FromStr;

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::{BigInt, Sign};
use serde::Serialize;

/// The longest text of a decimal number, as in Jackson. Parsing takes quadratic time.
const DECIMAL_CHARS: usize = 1_000;

/// Appends an integer.
pub fn write_integer(out: &mut Vec<u8>, number: i64) {
    serde_json::to_writer(out, &number).expect("a vector takes any bytes");
}

/// Appends `Float.toString` or `Double.toString`, with the shortest digits that identify the number.
pub fn write_float<T: Copy + Into<f64> + Serialize + UpperExp>(out: &mut Vec<u8>, number: T) {
    let wide: f64 = number.into();
    if wide == 0.0 || (1e-3..1e7).contains(&wide.abs()) {
        serde_json::to_writer(out, &number).expect("a vector takes any bytes");
    } else if wide.is_nan() {
        out.extend_from_slice(b"NaN");
    } else if wide.is_infinite() {
        out.extend_from_slice(if wide > 0.0 { b"Infinity" } else { b"-Infinity" });
    } else {
        let text = format!("{number:E}");
        out.extend_from_slice(if text.contains('.') { text } else { text.replace('E', ".0E") }.as_bytes());
    }
}

/// `BigDecimal.toString`.
pub fn decimal_text(decimal: &BigDecimal) -> String {
    let (unscaled, scale) = decimal.as_bigint_and_scale();
    let sign = if unscaled.sign() == Sign::Minus { "-" } else { "" };
    let digits = unscaled.magnitude().to_string();
    let exponent = (digits.len() as i64 - 1).saturating_sub(scale);
    if scale == 0 {
        format!("{sign}{digits}")
    } else if scale > 0 && exponent >= -6 {
        let padded = "0".repeat((scale as usize + 1).saturating_sub(digits.len())) + &digits;
        let (whole, fraction) = padded.split_at(padded.len() - scale as usize);
        format!("{sign}{whole}.{fraction}")
    } else {
        let (first, rest) = digits.split_at(1);
        format!("{sign}{first}{}{rest}E{exponent:+}", if rest.is_empty() { "" } else { "." })
    }
}

/// `new BigDecimal(text)`.
pub fn parse_decimal(text: &str) -> Option<BigDecimal> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let is_valid = is_digits(whole.strip_prefix(['+', '-']).unwrap_or(whole)) && is_digits(fraction);
    if !is_valid || text.len() > DECIMAL_CHARS {
        return None;
    }
    let scale = (fraction.len() as i32).checked_sub(exponent.parse().ok()?)?;
    Some(BigDecimal::new(format!("{whole}{fraction}").parse().ok()?, scale.into()))
}

/// `BigDecimal.longValue`: the lowest 64 bits of the integer part.
pub fn decimal_to_long(decimal: &BigDecimal) -> i64 {
    let (unscaled, scale) = decimal.as_bigint_and_scale();
    // Neither case needs the power of ten, which may be huge.
    if scale <= -64 || scale > unscaled.bits() as i64 {
        return 0;
    }
    let power = BigInt::from(10).pow(scale.unsigned_abs() as u32);
    let whole = if scale > 0 { &*unscaled / power } else { &*unscaled * power };
    let low = whole.iter_u64_digits().next().unwrap_or(0) as i64;
    if whole.sign() == Sign::Minus { low.wrapping_neg() } else { low }
}

/// `BigDecimal.floatValue` or `BigDecimal.doubleValue`.
pub fn decimal_to_float<T: FromStr + Default>(decimal: &BigDecimal) -> T {
    decimal_text(decimal).parse().unwrap_or_default()
}

/// `Float.parseFloat` or `Double.parseDouble`, without hexadecimal numbers.
pub fn parse_float<T: FromStr>(text: &str) -> Option<T> {
    let text = trim(text);
    if ["NaN", "Infinity"].contains(&text.strip_prefix(['+', '-']).unwrap_or(text)) {
        return text.parse().ok();
    }
    let text = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text);
    text.ends_with(|last: char| last.is_ascii_digit() || last == '.').then(|| text.parse().ok())?
}

/// `String.trim`.
pub fn trim(text: &str) -> &str {
    text.trim_matches(|it| it <= ' ')
}

/// The first half of [`trim`].
pub fn trim_start(text: &str) -> &str {
    text.trim_start_matches(|it| it <= ' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_printed_as_in_java() {
        let cases = [(1.0, "1.0"), (-0.0, "-0.0"), (0.001, "0.001"), (1e7, "1.0E7"), (-1.25e-4, "-1.25E-4")];
        for (number, expected) in cases {
            let mut out = Vec::new();
            write_float(&mut out, number);
            assert_eq!(out, expected.as_bytes());
        }
    }

    #[test]
    fn decimals_keep_their_scale() {
        for text in ["0", "-12.50", "0.000001", "1E-7", "0E-8", "1.20E+5", "1E+999999999"] {
            assert_eq!(decimal_text(&parse_decimal(text).unwrap()), text);
        }
        for invalid in ["", "-", ".", "1_0", "1e", "1.2.3", "1.-2", "1e99999999999"] {
            assert_eq!(parse_decimal(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn narrowing_wraps_around_and_ignores_huge_exponents() {
        for (text, expected) in
            [("-7.9", -7), ("18446744073709551617", 1), ("1e999999999", 0), ("1e-999999999", 0)]
        {
            assert_eq!(decimal_to_long(&parse_decimal(text).unwrap()), expected, "{text}");
        }
    }
}
