//! The number of distinct values: exact while it is small, then estimated with HyperLogLog.
//!
//! Source: Flajolet, Fusy, Gandouet and Meunier, "HyperLogLog: the analysis of a near-optimal cardinality estimation algorithm".

use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use klamm_schema::Value;
use klamm_sql_expr::{Aggregate, Args, Function};

use super::state::{CATEGORY, Done, damaged};
use crate::define::Define;
use crate::values::Typed;

const INDEX_BITS: u32 = 12;
const REGISTERS: usize = 1 << INDEX_BITS;
/// The largest exact count. Its hashes take less space than the registers, which tells the two forms apart.
const EXACT_MAX: usize = 500;

pub(super) fn functions() -> Vec<Function> {
    let description = "The number of distinct values that are not NULL: exact up to 500, then an estimate with a standard error of about 2 %.";
    vec![
        Function::new("COUNT_DISTINCT", CATEGORY, description)
            .aggregate(&["(value ANY) -> BIGINT"], |_| Ok(Arc::new(CountDistinct))),
    ]
}

/// The state is bytes: either the sorted big-endian hashes of the values, or one byte for each register.
struct CountDistinct;

impl Aggregate for CountDistinct {
    fn initial(&self) -> Value {
        Value::Bytes(Bytes::new())
    }

    fn add(&self, state: &mut Value, args: Args<'_>) -> Done {
        if args[0].is_null() { Ok(()) } else { update(state, |sketch| insert(sketch, hash(&args[0]))) }
    }

    fn merge(&self, state: &mut Value, other: Value) -> Done {
        update(state, |sketch| {
            if other.bytes().len() != REGISTERS {
                return hashes(other.bytes()).for_each(|hash| insert(sketch, hash));
            }
            convert_to_registers(sketch);
            sketch.iter_mut().zip(other.bytes()).for_each(|(own, other)| *own = *other.max(own));
        })
    }

    fn result(&self, state: &Value) -> Value {
        let sketch = state.bytes();
        Value::Int64(if sketch.len() == REGISTERS { estimate(sketch) } else { sketch.len() as i64 / 8 })
    }
}

/// Does not copy bytes that are not shared.
fn update(state: &mut Value, change: impl FnOnce(&mut Vec<u8>)) -> Done {
    let Value::Bytes(bytes) = state else { return Err(damaged()) };
    let mut sketch = Vec::from(mem::take(bytes));
    change(&mut sketch);
    *bytes = sketch.into();
    Ok(())
}

fn hashes(sketch: &[u8]) -> impl Iterator<Item = u64> {
    sketch.as_chunks().0.iter().copied().map(u64::from_be_bytes)
}

fn insert(sketch: &mut Vec<u8>, hash: u64) {
    if sketch.len() == REGISTERS {
        let register = &mut sketch[(hash >> (64 - INDEX_BITS)) as usize];
        *register = (*register).max((hash << INDEX_BITS).leading_zeros() as u8 + 1);
    } else if let Err(index) = sketch.as_chunks().0.binary_search(&hash.to_be_bytes()) {
        sketch.splice(index * 8..index * 8, hash.to_be_bytes());
        if sketch.len() > EXACT_MAX * 8 {
            convert_to_registers(sketch);
        }
    }
}

fn convert_to_registers(sketch: &mut Vec<u8>) {
    if sketch.len() != REGISTERS {
        let exact = mem::replace(sketch, vec![0; REGISTERS]);
        hashes(&exact).for_each(|hash| insert(sketch, hash));
    }
}

fn estimate(registers: &[u8]) -> i64 {
    let size = REGISTERS as f64;
    // The sum of 2^-rank, as a fixed-point number.
    let sum = registers.iter().map(|rank| (1_u64 << 50) >> rank.min(&50)).sum::<u64>() as f64
        / (1_u64 << 50) as f64;
    let raw = 0.7213 / (1.0 + 1.079 / size) * size * size / sum;
    let empty = if raw <= 2.5 * size { registers.iter().filter(|rank| **rank == 0).count() } else { 0 };
    let count = if empty > 0 { size * (size / empty as f64).ln() } else { raw };
    (count.round() as i64).max(EXACT_MAX as i64 + 1)
}

/// Part of the stored state, so it must never change.
fn hash(value: &Value) -> u64 {
    match value {
        Value::Null => mix(0, u64::MAX / 3),
        Value::Boolean(truth) => mix(1, (*truth).into()),
        Value::Float64(number) => mix(1, if number.is_nan() { u64::MAX } else { number.to_bits() }),
        Value::String(_) | Value::Bytes(_) => hash_bytes(value.bytes()),
        Value::Decimal(number) => {
            let (digits, scale) = number.normalized().into_bigint_and_scale();
            mix(hash_bytes(&digits.to_signed_bytes_le()), scale as u64)
        }
        Value::Array(items) | Value::Struct(items) => items.iter().map(hash).fold(2, mix),
        Value::Map(entries) => {
            entries.iter().map(|(key, value)| mix(mix(3, hash(key)), hash(value))).fold(3, u64::wrapping_add)
        }
        _ => mix(1, value.integer() as u64),
    }
}

fn hash_bytes(bytes: &[u8]) -> u64 {
    let words = bytes.chunks(8).map(|chunk| chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
    words.fold(mix(4, bytes.len() as u64), mix)
}

/// The finalizer of SplitMix64, applied to a running hash and the next word.
fn mix(hash: u64, word: u64) -> u64 {
    let mut bits = hash.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(word);
    bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ bits >> 31
}
