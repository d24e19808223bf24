//! Converts values between the schema of the columns and a registered one.

use std::cell::Cell;
use std::collections::BTreeMap;

use klamm_schema::{DataError, Kind, Schema, Value};

use crate::json::distinct;
use crate::model::avro_field_name;
use crate::{count_fields, scalar};

/// Which of the two schemas is that of the columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    /// The target.
    Read,
    /// The source.
    Write,
}

/// How the values of one schema become those of another. A mismatch is an error only for a value that is not null.
#[derive(Debug)]
pub(crate) enum Conversion {
    Keep,
    Scalar(Kind),
    Array(Box<Self>),
    Map(Box<(Self, Self)>),
    /// From an array of structs with the fields `key` and `value`.
    Entries(Box<(Self, Self)>),
    Struct(Vec<Member>),
    Mismatch(Kind),
}

/// A field of the target.
#[derive(Debug)]
pub(crate) struct Member {
    name: String,
    /// The position in the source.
    source: Option<usize>,
    /// Whether no later field reads that position.
    is_last_use: bool,
    conversion: Conversion,
    /// The value if there is no source.
    default: Value,
}

impl Conversion {
    pub(crate) fn new(from: &Schema, to: &Schema, direction: Direction) -> Self {
        let pair = |key, value, to_key, to_value| {
            Box::new((Self::new(key, to_key, direction), Self::new(value, to_value, direction)))
        };
        match (from.kind(), to.kind()) {
            (Kind::Array(from), Kind::Array(to)) => Self::Array(Box::new(Self::new(from, to, direction))),
            (Kind::Map(key, value), Kind::Map(to_key, to_value)) => {
                Self::Map(pair(key, value, to_key, to_value))
            }
            (Kind::Array(entry), Kind::Map(to_key, to_value)) => match entry.fields() {
                [key, value] if (&*key.name, &*value.name) == ("key", "value") => {
                    Self::Entries(pair(&key.schema, &value.schema, to_key, to_value))
                }
                _ => Self::Mismatch(to.kind().clone()),
            },
            (Kind::Struct(_), Kind::Struct(_)) => Self::Struct(members(from, to, direction)),
            (_, kind @ (Kind::Array(_) | Kind::Map(..) | Kind::Struct(_))) => Self::Mismatch(kind.clone()),
            (from, to) if from == to && !matches!(to, Kind::Decimal { .. }) => Self::Keep,
            (_, kind) => Self::Scalar(kind.clone()),
        }
    }

    pub(crate) fn apply(&self, value: Value) -> Result<Value, DataError> {
        self.counted(value, &Cell::new(0))
    }

    /// `count` has the fields of the structs so far.
    fn counted(&self, value: Value, count: &Cell<usize>) -> Result<Value, DataError> {
        match (self, value) {
            (Self::Keep, value) | (_, value @ Value::Null) => Ok(value),
            (Self::Scalar(kind), value) => convert(kind, value),
            (Self::Array(element), Value::Array(values)) => values
                .into_iter()
                .map(|value| element.counted(value, count))
                .collect::<Result<_, _>>()
                .map(Value::Array),
            (Self::Map(pair), Value::Map(entries)) => map(pair, entries.into_iter(), count),
            (Self::Entries(pair), Value::Array(entries)) => {
                let entries = entries.into_iter().filter_map(|entry| match entry {
                    Value::Struct(parts) => <[Value; 2]>::try_from(parts).ok().map(Into::into),
                    _ => None,
                });
                map(pair, entries, count)
            }
            (Self::Struct(members), Value::Struct(mut values)) => {
                count_fields(count, members.len())?;
                let fields = members
                    .iter()
                    .map(|it| it.apply(&mut values, count).map_err(|error| error.within(&it.name)));
                fields.collect::<Result<_, _>>().map(Value::Struct)
            }
            (Self::Mismatch(kind), value) => Err(mismatch(kind, &value)),
            (_, value) => Err(DataError::new(format!("a {} does not match its schema", value.type_name()))),
        }
    }
}

impl Member {
    fn apply(&self, values: &mut [Value], count: &Cell<usize>) -> Result<Value, DataError> {
        match self.source.and_then(|position| values.get_mut(position)) {
            Some(value) if self.is_last_use => self.conversion.counted(std::mem::take(value), count),
            Some(value) => self.conversion.counted(value.clone(), count),
            None => Ok(self.default.clone()),
        }
    }
}

fn members(from: &Schema, to: &Schema, direction: Direction) -> Vec<Member> {
    let sources = match direction {
        Direction::Read => matches(to, from),
        Direction::Write => {
            let mut sources = vec![None; to.fields().len()];
            for (column, field) in matches(from, to).into_iter().enumerate() {
                field.into_iter().for_each(|field| sources[field] = Some(column));
            }
            sources
        }
    };
    let last_uses: BTreeMap<_, _> =
        sources.iter().enumerate().map(|(index, source)| (*source, index)).collect();
    let members = to.fields().iter().zip(sources).enumerate().map(|(index, (field, source))| Member {
        name: field.name.to_string(),
        source,
        is_last_use: last_uses[&source] == index,
        conversion: source.map_or(Conversion::Keep, |it| {
            Conversion::new(&from.fields()[it].schema, &field.schema, direction)
        }),
        default: field.schema.default_value().cloned().unwrap_or_default(),
    });
    members.collect()
}

/// For each column, the position of the field that has its name: exactly, in upper case, or as Avro allows it.
fn matches(columns: &Schema, registered: &Schema) -> Vec<Option<usize>> {
    let upper: BTreeMap<String, usize> = registered
        .fields()
        .iter()
        .enumerate()
        .map(|(index, field)| (field.name.to_uppercase(), index))
        .collect();
    let find = |name: &str| registered.position(name).or_else(|| upper.get(name).copied());
    columns.fields().iter().map(|it| find(&it.name).or_else(|| find(&avro_field_name(&it.name)))).collect()
}

fn map(
    (keys, values): &(Conversion, Conversion),
    entries: impl Iterator<Item = (Value, Value)>,
    count: &Cell<usize>,
) -> Result<Value, DataError> {
    let entries = entries.map(|(key, value)| Ok((keys.counted(key, count)?, values.counted(value, count)?)));
    let entries: Vec<_> = entries.collect::<Result<_, DataError>>()?;
    let has_text_keys = entries.iter().all(|(key, _)| matches!(key, Value::String(_)));
    Ok(Value::Map(if has_text_keys { distinct(entries) } else { entries }))
}

/// Integers widen, a time type counts as its integer, and every number and boolean can be read as a string.
fn convert(kind: &Kind, value: Value) -> Result<Value, DataError> {
    let narrow = match value {
        Value::Int32(number) | Value::Date(number) | Value::Time(number) => Some(number),
        Value::Int16(number) => Some(number.into()),
        Value::Int8(number) => Some(number.into()),
        _ => None,
    };
    let wide = match value {
        Value::Int64(number) | Value::Timestamp(number) => Some(number),
        _ => narrow.map(i64::from),
    };
    let converted = match (kind, &value) {
        (Kind::Int8, _) => narrow.and_then(|it| it.try_into().ok()).map(Value::Int8),
        (Kind::Int16, _) => narrow.and_then(|it| it.try_into().ok()).map(Value::Int16),
        (Kind::Int32, _) => narrow.map(Value::Int32),
        (Kind::Date, _) => narrow.map(Value::Date),
        (Kind::Time, _) => narrow.map(Value::Time),
        (Kind::Int64, _) => wide.map(Value::Int64),
        (Kind::Timestamp, _) => wide.map(Value::Timestamp),
        (Kind::Float64, Value::Float32(number)) => Some(Value::Float64((*number).into())),
        (Kind::Float32, Value::Float64(number)) => Some(Value::Float32(*number as f32)),
        (Kind::Decimal { precision, scale }, Value::Decimal(number)) => match u32::try_from(*scale) {
            Ok(scale) => Some(scalar::fit((**number).clone(), precision.unwrap_or(u32::MAX), scale)?),
            Err(_) => Some(value.clone()),
        },
        (Kind::String, Value::Bytes(_) | Value::Decimal(_)) => None,
        (Kind::String, _) => scalar::text(&value).ok(),
        _ => None,
    };
    converted.ok_or_else(|| mismatch(kind, &value))
}

fn mismatch(kind: &Kind, value: &Value) -> DataError {
    let expected = match kind {
        Kind::Boolean => "BOOLEAN",
        Kind::Int8 => "an 8-bit integer",
        Kind::Int16 => "a 16-bit integer",
        Kind::Int32 => "INTEGER",
        Kind::Int64 => "BIGINT",
        Kind::Float32 | Kind::Float64 => "DOUBLE",
        Kind::Decimal { .. } => "DECIMAL",
        Kind::String => "STRING",
        Kind::Bytes => "BYTES",
        Kind::Date => "DATE",
        Kind::Time => "TIME",
        Kind::Timestamp => "TIMESTAMP",
        Kind::Array(_) => "ARRAY",
        Kind::Map(..) => "MAP",
        _ => "STRUCT",
    };
    DataError::new(format!("cannot convert {} to {expected}", value.type_name()))
}
