//! Random values.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use klamm_connect_api::{Error, Kind, Value};
use klamm_schema::BigDecimal;
use klamm_service::Rng;

use super::pattern::Pattern;

/// The values of one type.
#[derive(Debug)]
pub(super) enum Generator {
    /// One of these, of which there is at least one.
    Options(Vec<Value>),
    /// True with this probability.
    Odds(f64),
    /// This value in the first record, and then the opposite in turn.
    Alternating(bool),
    /// A value of this kind, which is an integer, a logical type or a string.
    Integer(Kind, Numbers<i128>),
    /// A value of this kind, which is a float or a decimal.
    Float(Kind, Numbers<f64>),
    Text(Pattern),
    /// A prefix, a string and a suffix.
    Affixed(String, Arc<Self>, String),
    Bytes(Range<u64>),
    Array(Range<u64>, Arc<Self>),
    Map(Range<u64>, Arc<Self>, Arc<Self>),
    Struct(Vec<Arc<Self>>),
    /// One of these.
    Union(Vec<Arc<Self>>),
    /// A struct of `width` fields, of which only the one at `position` is not null.
    Branch {
        position: usize,
        width: usize,
        value: Arc<Self>,
    },
}

#[derive(Clone, Debug)]
pub(super) enum Numbers<T> {
    /// Uniformly distributed. The range is not empty.
    Random(Range<T>),
    /// `start + (first + step * iteration) mod span`, where `span` has the sign of `step`.
    Sequence { start: T, first: T, step: T, span: T },
}

impl Generator {
    /// The value in the record with the number `iteration`.
    pub(super) fn generate(&self, rng: &mut Rng, iteration: i64) -> Result<Value, Error> {
        Ok(match self {
            Self::Options(values) => choose(rng, values).clone(),
            Self::Odds(odds) => Value::Boolean(fraction(rng) < *odds),
            Self::Alternating(first) => Value::Boolean(*first == (iteration % 2 == 0)),
            Self::Integer(kind, numbers) => integer_value(kind, numbers.integer(rng, iteration)),
            Self::Float(kind, numbers) => float_value(kind, numbers.float(rng, iteration)),
            Self::Text(pattern) => Value::String(pattern.generate(rng)?.into()),
            Self::Affixed(prefix, text, suffix) => {
                let text = text.generate(rng, iteration)?;
                Value::String([prefix, text.as_str().unwrap_or_default(), suffix].concat().into())
            }
            Self::Bytes(length) => Value::Bytes((0..within(rng, length)).map(|_| rng.bits() as u8).collect()),
            Self::Array(length, element) => {
                let elements = (0..within(rng, length)).map(|_| element.generate(rng, iteration));
                Value::Array(elements.collect::<Result<_, _>>()?)
            }
            Self::Map(length, keys, values) => {
                let mut entries = BTreeMap::new();
                for _ in 0..within(rng, length) {
                    let key = keys.generate(rng, iteration)?;
                    entries.insert(
                        key.as_str().unwrap_or_default().to_owned(),
                        (key, values.generate(rng, iteration)?),
                    );
                }
                Value::Map(entries.into_values().collect())
            }
            Self::Struct(fields) => Value::Struct(
                fields.iter().map(|field| field.generate(rng, iteration)).collect::<Result<_, _>>()?,
            ),
            Self::Union(branches) => choose(rng, branches).generate(rng, iteration)?,
            Self::Branch { position, width, value } => {
                let mut values = vec![Value::Null; *width];
                values[*position] = value.generate(rng, iteration)?;
                Value::Struct(values)
            }
        })
    }

    /// An upper bound of the values, characters and bytes in one result.
    pub(super) fn size_max(&self) -> u64 {
        let content = match self {
            Self::Options(values) => {
                values.iter().map(|value| format!("{value:?}").len() as u64).max().unwrap_or(0)
            }
            Self::Text(pattern) => pattern.size_max(),
            Self::Affixed(prefix, text, suffix) => {
                text.size_max().saturating_add((prefix.len() + suffix.len()) as u64)
            }
            Self::Bytes(length) => length.end - 1,
            Self::Array(length, element) => (length.end - 1).saturating_mul(element.size_max()),
            Self::Map(length, keys, values) => {
                (length.end - 1).saturating_mul(keys.size_max().saturating_add(values.size_max()))
            }
            Self::Struct(fields) => fields.iter().map(|field| field.size_max()).fold(0, u64::saturating_add),
            Self::Union(branches) => branches.iter().map(|branch| branch.size_max()).max().unwrap_or(0),
            Self::Branch { width, value, .. } => value.size_max().saturating_add(*width as u64),
            Self::Odds(_) | Self::Alternating(_) | Self::Integer(..) | Self::Float(..) => 0,
        };
        content.saturating_add(1)
    }
}

impl Numbers<i128> {
    fn integer(&self, rng: &mut Rng, iteration: i64) -> i128 {
        match *self {
            Self::Random(Range { start, end }) => start + i128::from(rng.below((end - start) as u64)),
            Self::Sequence { start, first, step, span } => {
                start
                    + ((first + step * i128::from(iteration)) * span.signum()).rem_euclid(span)
                        * span.signum()
            }
        }
    }
}

impl Numbers<f64> {
    fn float(&self, rng: &mut Rng, iteration: i64) -> f64 {
        match *self {
            Self::Random(Range { start, end }) => {
                let fraction = fraction(rng);
                start * (1.0 - fraction) + end * fraction
            }
            Self::Sequence { start, first, step, span } => {
                start + ((first + step * iteration as f64) * span.signum()).rem_euclid(span) * span.signum()
            }
        }
    }
}

/// The number is within the range of the kind.
pub(super) fn integer_value(kind: &Kind, number: i128) -> Value {
    match kind {
        Kind::Int8 => Value::Int8(number as i8),
        Kind::Int16 => Value::Int16(number as i16),
        Kind::Int32 => Value::Int32(number as i32),
        Kind::Date => Value::Date(number as i32),
        Kind::Time => Value::Time(number as i32),
        Kind::Timestamp => Value::Timestamp(number as i64),
        Kind::String => Value::String(number.to_string().into()),
        _ => Value::Int64(number as i64),
    }
}

/// A decimal is truncated, so that it stays within its precision.
pub(super) fn float_value(kind: &Kind, number: f64) -> Value {
    match kind {
        Kind::Float32 => Value::Float32(number as f32),
        Kind::Decimal { scale, .. } => {
            let decimal: BigDecimal = number.to_string().parse().unwrap_or_default();
            Value::Decimal(Box::new(decimal.with_scale((*scale).into())))
        }
        _ => Value::Float64(number),
    }
}

pub(super) fn choose<'a, T>(rng: &mut Rng, items: &'a [T]) -> &'a T {
    &items[rng.below(items.len() as u64) as usize]
}

pub(super) fn within(rng: &mut Rng, range: &Range<u64>) -> u64 {
    range.start + rng.below(range.end - range.start)
}

/// At least 0, and below 1.
fn fraction(rng: &mut Rng) -> f64 {
    (rng.bits() >> 11) as f64 / (1_u64 << 53) as f64
}
