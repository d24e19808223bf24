//! Conversions between types: CAST, and the implicit ones.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use klamm_java::number::{decimal_to_float, decimal_to_long, parse_decimal, parse_float, trim};
use klamm_schema::Value;
use klamm_sql_syntax::{Literal, SqlType, StructField};

use super::arithmetic::width;
use super::decimal::{as_decimal, fit_decimal, round_decimal};
use super::order::distinct_keys;
use super::text::{name_bytes, to_text};
use super::time::{DAY_MS, parse_date, parse_time, parse_timestamp};
use crate::budget::Budget;
use crate::context::EvalError;

/// `CAST(value AS to)` for a value of type `from`.
pub fn cast(value: &Value, from: &SqlType, to: &SqlType) -> Result<Value, EvalError> {
    let conversion = Conversion::new(from, to, Rules::Cast);
    conversion.ok_or_else(|| EvalError::new(format!("Cast of {from} to {to} is not supported")))?.apply(value)
}

/// The value of a literal.
pub fn literal_value(literal: &Literal) -> Value {
    match literal {
        Literal::Null => Value::Null,
        Literal::Boolean(value) => Value::Boolean(*value),
        Literal::Integer(number) => Value::Int32(*number),
        Literal::BigInt(number) => Value::Int64(*number),
        Literal::Double(number) => Value::Float64(*number),
        Literal::Decimal(number) => Value::Decimal(number.clone()),
        Literal::String(text) => text.as_str().into(),
    }
}

/// Which conversions are allowed. Each includes the ones before it, except where it says otherwise.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rules {
    /// Numbers widen without rounding, and structs gain fields.
    Widen,
    /// For INSERT VALUES: also strings to times and, as Base64, to bytes. Only here and in CAST do structs lose fields.
    Assign,
    /// For literals in a list: also strings to numbers and booleans, and the reverse.
    Literal,
    /// For CAST, which also narrows and rounds, and never converts bytes.
    Cast,
}

/// The plan for converting values of one type to another.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Conversion {
    Same,
    ToInteger,
    ToBigInt,
    ToDouble,
    ToDecimal {
        precision: u32,
        scale: u32,
        rounds: bool,
    },
    /// With `is_strict`, a string that is neither true nor false is an error instead of false.
    ToBoolean {
        is_strict: bool,
    },
    /// From the given type.
    ToString(SqlType),
    ToBytes,
    ToDate,
    ToTime,
    ToTimestamp,
    Array(Box<Self>),
    Map(Box<(Self, Self)>),
    /// For each field of the result, the position of its source.
    Struct(Vec<Option<(usize, Self)>>),
}

impl Conversion {
    /// The plan, if the rules allow the conversion.
    pub(crate) fn new(from: &SqlType, to: &SqlType, rules: Rules) -> Option<Self> {
        let (conversion, needs) = match (from, to) {
            _ if from == to => return Some(Self::Same),
            (SqlType::Array(from), SqlType::Array(to)) => {
                return Some(Self::Array(Box::new(Self::new(from, to, rules)?)));
            }
            (SqlType::Map(from_key, from_value), SqlType::Map(key, value)) => {
                let parts = (Self::new(from_key, key, rules)?, Self::new(from_value, value, rules)?);
                return Some(Self::Map(Box::new(parts)));
            }
            (SqlType::Struct(from), SqlType::Struct(to)) => return Self::structure(from, to, rules),
            (SqlType::String, _) if to.is_number() => (Self::to_number(to, rules), Rules::Literal),
            _ if from.is_number() && to.is_number() => (
                Self::to_number(to, rules),
                if width(from) <= width(to) { Rules::Widen } else { Rules::Cast },
            ),
            (SqlType::String, SqlType::Boolean) => {
                (Self::ToBoolean { is_strict: rules != Rules::Cast }, Rules::Literal)
            }
            (SqlType::String, SqlType::Bytes) if rules != Rules::Cast => (Self::ToBytes, Rules::Assign),
            (SqlType::String, SqlType::Date) => (Self::ToDate, Rules::Assign),
            (SqlType::String, SqlType::Time) => (Self::ToTime, Rules::Assign),
            (SqlType::String, SqlType::Timestamp) => (Self::ToTimestamp, Rules::Assign),
            (SqlType::Timestamp, SqlType::Date) => (Self::ToDate, Rules::Cast),
            (SqlType::Timestamp, SqlType::Time) => (Self::ToTime, Rules::Cast),
            (SqlType::Date, SqlType::Timestamp) => (Self::ToTimestamp, Rules::Cast),
            (SqlType::Bytes, _) => return None,
            (_, SqlType::String) if from.is_container() => (Self::ToString(from.clone()), Rules::Cast),
            (_, SqlType::String) => (Self::ToString(from.clone()), Rules::Literal),
            _ => return None,
        };
        (rules >= needs).then_some(conversion)
    }

    fn to_number(to: &SqlType, rules: Rules) -> Self {
        match *to {
            SqlType::Integer => Self::ToInteger,
            SqlType::BigInt => Self::ToBigInt,
            SqlType::Decimal { precision, scale } => {
                Self::ToDecimal { precision, scale, rounds: rules == Rules::Cast }
            }
            _ => Self::ToDouble,
        }
    }

    fn structure(from: &[StructField], to: &[StructField], rules: Rules) -> Option<Self> {
        let mut sources: BTreeMap<_, _> =
            from.iter().enumerate().map(|(index, it)| (&it.name, (index, &it.ty))).collect();
        let plan = to.iter().map(|field| match sources.remove(&field.name) {
            Some((index, ty)) => Self::new(ty, &field.ty, rules).map(|conversion| Some((index, conversion))),
            None => Some(None),
        });
        let plan = plan.collect::<Option<_>>()?;
        (sources.is_empty() || matches!(rules, Rules::Assign | Rules::Cast)).then_some(Self::Struct(plan))
    }

    pub(crate) fn apply(&self, value: &Value) -> Result<Value, EvalError> {
        self.apply_within(value, &Budget::default())
    }

    /// It counts what the types add to each element: fields, their names, and digits.
    pub(crate) fn apply_within(&self, value: &Value, budget: &Budget) -> Result<Value, EvalError> {
        let added_bytes = match self {
            _ if value.is_null() => 0,
            Self::Struct(plan) => plan.len() * size_of::<Value>(),
            Self::ToString(ty) => name_bytes(value, ty),
            Self::ToDecimal { scale, .. } => *scale as usize,
            _ => 0,
        };
        budget.charge(added_bytes / Budget::STEP_BYTES)?;
        budget.hold(added_bytes)?;

        Ok(match (self, value) {
            (Self::Same, _) | (_, Value::Null) => value.clone(),
            (Self::Array(conversion), Value::Array(elements)) => Value::Array(
                elements
                    .iter()
                    .map(|element| conversion.apply_within(element, budget))
                    .collect::<Result<_, _>>()?,
            ),
            (Self::Map(parts), Value::Map(entries)) => {
                let entries = entries.iter().map(|(key, value)| {
                    Ok((parts.0.apply_within(key, budget)?, parts.1.apply_within(value, budget)?))
                });
                let entries = entries.collect::<Result<_, _>>()?;
                Value::Map(if parts.0 == Self::Same { entries } else { distinct_keys(entries) })
            }
            (Self::Struct(plan), Value::Struct(values)) => {
                let fields = plan.iter().map(|source| match source {
                    Some((index, conversion)) => {
                        conversion.apply_within(values.get(*index).unwrap_or(&Value::Null), budget)
                    }
                    None => Ok(Value::Null),
                });
                Value::Struct(fields.collect::<Result<_, _>>()?)
            }
            (Self::ToString(ty), _) => Value::String(to_text(value, ty).into()),
            (Self::ToDecimal { precision, scale, rounds }, _) => {
                let parsed = || parse_decimal(trim(value.as_str()?)).map(Cow::Owned);
                let number = as_decimal(value).or_else(parsed).ok_or_else(|| self.invalid(value))?;
                let fit = if *rounds { round_decimal } else { fit_decimal };
                Value::Decimal(Box::new(fit(&number, *precision, *scale)?))
            }
            (_, Value::String(text)) => self.parse(trim(text)).ok_or_else(|| self.invalid(value))?,
            _ => self.scalar(value).ok_or_else(|| self.invalid(value))?,
        })
    }

    fn parse(&self, text: &str) -> Option<Value> {
        match self {
            Self::ToInteger => text.parse().ok().map(Value::Int32),
            Self::ToBigInt => text.parse().ok().map(Value::Int64),
            Self::ToDouble => parse_float(text).filter(|it: &f64| it.is_finite()).map(Value::Float64),
            Self::ToBoolean { is_strict } => {
                let starts = |word: &str| {
                    !text.is_empty() && word.get(..text.len()).is_some_and(|it| it.eq_ignore_ascii_case(text))
                };
                let is_true = starts("true") || starts("yes");
                (is_true || !is_strict || starts("false") || starts("no")).then_some(Value::Boolean(is_true))
            }
            Self::ToBytes => STANDARD.decode(text).ok().map(|bytes| Value::Bytes(bytes.into())),
            Self::ToDate => parse_date(text).map(Value::Date),
            Self::ToTime => parse_time(text).map(Value::Time),
            Self::ToTimestamp => parse_timestamp(text).map(Value::Timestamp),
            _ => None,
        }
    }

    /// Narrowing is Java's: integers and decimals wrap around, and doubles saturate.
    fn scalar(&self, value: &Value) -> Option<Value> {
        Some(match (self, value) {
            (Self::ToInteger, Value::Float64(number)) => Value::Int32(*number as i32),
            (Self::ToInteger, Value::Decimal(number)) => Value::Int32(decimal_to_long(number) as i32),
            (Self::ToInteger, _) => Value::Int32(value.as_i64()? as i32),
            (Self::ToBigInt, Value::Float64(number)) => Value::Int64(*number as i64),
            (Self::ToBigInt, Value::Decimal(number)) => Value::Int64(decimal_to_long(number)),
            (Self::ToBigInt, _) => Value::Int64(value.as_i64()?),
            (Self::ToDouble, Value::Decimal(number)) => Value::Float64(decimal_to_float(number)),
            (Self::ToDouble, _) => Value::Float64(value.as_i64()? as f64),
            (Self::ToDate, Value::Timestamp(millis)) => {
                Value::Date(millis.div_euclid(DAY_MS).try_into().ok()?)
            }
            (Self::ToTime, Value::Timestamp(millis)) => Value::Time(millis.rem_euclid(DAY_MS) as i32),
            (Self::ToTimestamp, Value::Date(days)) => Value::Timestamp(i64::from(*days) * DAY_MS),
            _ => return None,
        })
    }

    /// The message leaves out the value: the processing log must not disclose the content of records.
    fn invalid(&self, value: &Value) -> EvalError {
        let target = match self {
            Self::ToInteger => "INTEGER",
            Self::ToBigInt => "BIGINT",
            Self::ToDouble => "DOUBLE",
            Self::ToDecimal { .. } => "DECIMAL",
            Self::ToBoolean { .. } => "BOOLEAN",
            Self::ToBytes => "BYTES in Base64",
            Self::ToDate => "DATE (yyyy-MM-dd)",
            Self::ToTime => "TIME (HH:mm:ss.SSS)",
            Self::ToTimestamp => "TIMESTAMP (yyyy-MM-dd'T'HH:mm:ss.SSS)",
            _ => "value of the target type",
        };
        EvalError::new(format!("The {} is not a valid {target}", value.type_name()))
    }
}
