//! Java's hash codes, which determine the order in which ksqlDB lists the entries of a map.

use klamm_schema::Value;

use super::time::DAY_MS;

/// The entries in the iteration order of a `java.util.HashMap` into which they were inserted one by one.
pub fn hash_map_order(entries: &[(Value, Value)]) -> Vec<&(Value, Value)> {
    let buckets = (entries.len() * 4).div_ceil(3).next_power_of_two().max(16);
    let mut ordered: Vec<_> = entries.iter().collect();
    ordered.sort_by_cached_key(|(key, _)| {
        let hash = java_hash(key) as u32;
        (hash ^ (hash >> 16)) as usize % buckets
    });
    ordered
}

/// `hashCode` of the Java object for a value. For a struct it is only consistent with equality.
fn java_hash(value: &Value) -> i32 {
    match value {
        Value::Boolean(true) => 1231,
        Value::Boolean(false) => 1237,
        Value::Int32(number) => *number,
        Value::Int64(number) | Value::Timestamp(number) => long_hash(*number),
        Value::Float64(number) => {
            long_hash(if number.is_nan() { f64::NAN } else { *number }.to_bits() as i64)
        }
        Value::Date(days) => long_hash(i64::from(*days) * DAY_MS),
        Value::Time(millis) => long_hash((*millis).into()),
        Value::String(text) => polynomial(0, text.encode_utf16().map(i32::from)),
        Value::Bytes(bytes) => polynomial(1, bytes.iter().rev().map(|byte| i32::from(*byte as i8))),
        Value::Decimal(number) => {
            let (unscaled, scale) = number.as_bigint_and_scale();
            let (sign, words) = unscaled.to_u32_digits();
            let magnitude = polynomial(0, words.iter().rev().map(|word| *word as i32));
            let is_negative = sign == bigdecimal::num_bigint::Sign::Minus;
            polynomial(if is_negative { magnitude.wrapping_neg() } else { magnitude }, [scale as i32])
        }
        Value::Array(elements) | Value::Struct(elements) => polynomial(1, elements.iter().map(java_hash)),
        Value::Map(entries) => {
            entries.iter().fold(0, |sum, (key, value)| sum.wrapping_add(java_hash(key) ^ java_hash(value)))
        }
        _ => 0,
    }
}

fn long_hash(number: i64) -> i32 {
    (number ^ (number >> 32)) as i32
}

fn polynomial(start: i32, terms: impl IntoIterator<Item = i32>) -> i32 {
    terms.into_iter().fold(start, |hash, term| hash.wrapping_mul(31).wrapping_add(term))
}
