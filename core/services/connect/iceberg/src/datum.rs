//! Values in the types of a table, and their conversion from Connect's data. A value that does not fit is an error.

use base64::Engine as _;
use bytes::Bytes;
use klamm_connect_api::{Data, Error, Kind, Schema, Value};
use klamm_connect_transforms::PlainJson;
use klamm_schema::BigDecimal;
use klamm_service::Str;

use crate::metadata::{Column, Primitive, Type};

pub(crate) const DAY_MICROS: i64 = 86_400_000_000;
pub(crate) const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

/// It does not change when its column is widened.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Datum {
    #[default]
    Null,
    /// Also a boolean, days, or microseconds.
    Integer(i64),
    /// The bits of a double.
    Float(u64),
    Decimal(Box<i128>),
    Text(Str),
    Bytes(Bytes),
    /// The fields of a struct, the elements of a list, or the keys and values of a map in turn.
    Items(Vec<Self>),
}

impl Datum {
    pub(crate) fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Bytes(bytes) => bytes,
            _ => &[],
        }
    }

    pub(crate) fn at(&self, path: &[usize]) -> &Self {
        path.iter().fold(self, |outer, index| {
            if let Self::Items(items) = outer {
                items.get(*index).unwrap_or(&Self::Null)
            } else {
                &Self::Null
            }
        })
    }

    /// From a big-endian two's complement.
    pub(crate) fn decimal(bytes: &[u8]) -> Self {
        let sign = if bytes.first() >= Some(&0x80) { -1 } else { 0 };
        Self::Decimal(Box::new(bytes.iter().fold(sign, |number, byte| number << 8 | i128::from(*byte))))
    }
}

/// A part of a record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct View<'a> {
    pub(crate) schema: Option<&'a Schema>,
    pub(crate) value: &'a Value,
}

impl<'a> From<&'a Data> for View<'a> {
    fn from(data: &'a Data) -> Self {
        Self { schema: data.schema.as_ref(), value: &data.value }
    }
}

impl<'a> View<'a> {
    const NULL: Self = Self { schema: None, value: &Value::Null };

    pub(crate) fn name(self) -> &'a str {
        self.schema.and_then(Schema::name).map_or("", |name| name)
    }

    pub(crate) fn is_object(self) -> bool {
        matches!(self.value, Value::Struct(_) | Value::Map(_))
    }

    /// An element of an array, or a value of a map.
    pub(crate) fn inner(self, value: &'a Value) -> Self {
        let schema = if let Some(Kind::Array(inner) | Kind::Map(_, inner)) = self.schema.map(Schema::kind) {
            Some(inner)
        } else {
            None
        };
        Self { schema, value }
    }

    fn member(self, index: usize) -> Option<(&'a str, Self)> {
        if let Value::Map(entries) = self.value {
            return entries
                .get(index)
                .map(|(key, value)| (key.as_str().unwrap_or_default(), self.inner(value)));
        }
        let value = if let Value::Struct(values) = self.value { values.get(index)? } else { &Value::Null };
        self.schema?
            .fields()
            .get(index)
            .map(|field| (&*field.name, Self { schema: Some(&field.schema), value }))
    }

    pub(crate) fn members(self) -> impl Iterator<Item = (&'a str, Self)> {
        (0..).map_while(move |index| self.member(index))
    }

    /// The field with a dotted path, or null.
    pub(crate) fn get(self, path: &str) -> Self {
        path.split('.').fold(self, |outer, part| {
            outer.members().find(|(name, _)| *name == part).map_or(Self::NULL, |(_, inner)| inner)
        })
    }

    /// The field of a column, which is usually at the column's index.
    pub(crate) fn field(self, index: usize, column: &str, ignores_case: bool) -> Self {
        self.member(index)
            .into_iter()
            .chain(self.members())
            .find(|(name, _)| is_same(name, column, ignores_case))
            .map_or(Self::NULL, |(_, field)| field)
    }

    pub(crate) fn row(self, columns: &[Column], ignores_case: bool) -> Result<Datum, Error> {
        let mut row = Vec::with_capacity(columns.len());
        for (index, Column { name, kind, required, .. }) in columns.iter().enumerate() {
            row.push(
                self.field(index, name, ignores_case)
                    .datum(kind, *required, ignores_case)
                    .map_err(|error| Error::data(format!("{name}: {error}")))?,
            );
        }
        Ok(Datum::Items(row))
    }

    pub(crate) fn datum(self, kind: &Type, is_required: bool, ignores_case: bool) -> Result<Datum, Error> {
        let mismatch = |expected: &str| {
            Error::data(format!(
                "a value of type {} does not fit in a column of type {expected}",
                self.value.type_name()
            ))
        };
        match (kind, self.value) {
            (_, Value::Null) if is_required => Err(Error::data("a required value is null")),
            (_, Value::Null) => Ok(Datum::Null),
            (Type::Primitive(kind), _) => self.primitive(*kind).ok_or_else(|| mismatch(&String::from(*kind))),
            (Type::Struct { fields }, _) if self.is_object() => self.row(fields, ignores_case),
            (Type::List { element, element_required, .. }, Value::Array(values)) => values
                .iter()
                .map(|value| self.inner(value).datum(element, *element_required, ignores_case))
                .collect::<Result<_, _>>()
                .map(Datum::Items),
            (Type::Map { key, value, value_required, .. }, Value::Map(entries)) => {
                let schema = if let Some(Kind::Map(keys, _)) = self.schema.map(Schema::kind) {
                    Some(keys)
                } else {
                    None
                };
                let entry = |entry: &'a (Value, Value)| {
                    [
                        Self { schema, value: &entry.0 }.datum(key, true, ignores_case),
                        self.inner(&entry.1).datum(value, *value_required, ignores_case),
                    ]
                };
                entries.iter().flat_map(entry).collect::<Result<_, _>>().map(Datum::Items)
            }
            _ => Err(mismatch("struct, list or map")),
        }
    }

    fn primitive(self, kind: Primitive) -> Option<Datum> {
        let is_int = |number: &i64| i32::try_from(*number).is_ok();
        Some(match (kind, self.value) {
            (Primitive::Boolean, Value::Boolean(flag)) => Datum::Integer((*flag).into()),
            (Primitive::Boolean, text) => {
                Datum::Integer(klamm_common::config::parse_boolean(text.as_str()?)?.into())
            }
            (Primitive::Int, _) => Datum::Integer(self.integer().filter(is_int)?),
            (Primitive::Long, _) => Datum::Integer(self.integer()?),
            (Primitive::Float, _) => Datum::Float(f64::from(self.float()? as f32).to_bits()),
            (Primitive::Double, _) => Datum::Float(self.float()?.to_bits()),
            (Primitive::Decimal(precision, scale), _) => {
                Datum::Decimal(self.unscaled(precision, scale)?.into())
            }
            (Primitive::Date, Value::Date(days)) => Datum::Integer((*days).into()),
            (Primitive::Date, value) => Datum::Integer(
                value.as_i64().or_else(|| Some(self.micros(kind)?.div_euclid(DAY_MICROS))).filter(is_int)?,
            ),
            (Primitive::Time, _) => {
                Datum::Integer(self.micros(kind).filter(|micros| (0..=DAY_MICROS).contains(micros))?)
            }
            (Primitive::Timestamp | Primitive::Timestamptz, _) => Datum::Integer(self.micros(kind)?),
            (Primitive::String, _) => Datum::Text(self.text()?),
            (Primitive::Uuid, Value::String(text)) if text.len() == 36 => Datum::Bytes(
                u128::from_str_radix(&text.replace('-', ""), 16).ok()?.to_be_bytes().to_vec().into(),
            ),
            (_, value) => {
                let bytes = if let Value::Bytes(bytes) = value {
                    bytes.clone()
                } else {
                    base64::engine::general_purpose::STANDARD.decode(value.as_str()?).ok()?.into()
                };
                Datum::Bytes(
                    Some(bytes).filter(|bytes| kind == Primitive::Binary || bytes.len() == kind.size())?,
                )
            }
        })
    }

    pub(crate) fn text(self) -> Option<Str> {
        if let Value::String(text) = self.value {
            return Some(text.clone());
        }
        if let (VARIABLE_DECIMAL, Value::Bytes(digits), Some(scale)) =
            (self.name(), self.get("value").value, self.get("scale").value.as_i64())
        {
            return Some(
                BigDecimal::new(bigdecimal::num_bigint::BigInt::from_signed_bytes_be(digits), scale)
                    .to_string()
                    .into(),
            );
        }
        let mut json = Vec::new();
        PlainJson::new(true)
            .replaces_null(false)
            .write(&mut json, &Data { schema: self.schema.cloned(), value: self.value.clone() })
            .ok()?;
        Some(str::from_utf8(&json).ok()?.trim_matches('"').into())
    }

    fn integer(self) -> Option<i64> {
        self.value.as_i64().or_else(|| self.unscaled(19, 0)?.try_into().ok())
    }

    fn float(self) -> Option<f64> {
        match self.value {
            Value::Float32(number) => Some((*number).into()),
            Value::Float64(number) => Some(*number),
            _ => self.text()?.parse().ok(),
        }
    }

    fn unscaled(self, precision: u8, scale: u8) -> Option<i128> {
        let number: BigDecimal = if let Value::Decimal(number) = self.value {
            (**number).clone()
        } else {
            self.text().filter(|text| text.len() < 1_000)?.parse().ok()?
        };
        let scaled = (number.fractional_digit_count().unsigned_abs() < 1_000)
            .then(|| number.with_scale(scale.into()))?;
        i128::try_from(&*scaled.as_bigint_and_scale().0)
            .ok()
            .filter(|_| scaled == number && scaled.digits() <= precision.into())
    }

    /// A number is in milliseconds, unless Debezium's name of its schema says otherwise.
    fn micros(self, kind: Primitive) -> Option<i64> {
        let of_civil = |time: jiff::civil::DateTime| {
            time.duration_since(jiff::civil::date(1970, 1, 1).into()).as_nanos().div_euclid(1000) as i64
        };
        match self.value {
            Value::Timestamp(ms) => ms.checked_mul(1000),
            Value::Time(ms) => Some(i64::from(*ms) * 1000),
            Value::Date(days) => i64::from(*days).checked_mul(DAY_MICROS),
            Value::String(text) if kind == Primitive::Time => {
                Some(of_civil(text.trim_end_matches('Z').parse::<jiff::civil::Time>().ok()?.on(1970, 1, 1)))
            }
            Value::String(text) => {
                let instant = text.parse::<jiff::Timestamp>().ok().filter(|_| kind == Primitive::Timestamptz);
                instant
                    .map(|instant| instant.as_nanosecond().div_euclid(1000) as i64)
                    .or_else(|| text.trim_end_matches('Z').parse().ok().map(of_civil))
            }
            number if self.name().starts_with("io.debezium.time.Micro") => number.as_i64(),
            number if self.name().starts_with("io.debezium.time.Nano") => {
                Some(number.as_i64()?.div_euclid(1000))
            }
            number => number.as_i64()?.checked_mul(1000),
        }
    }
}

pub(crate) fn is_same(field: &str, column: &str, ignores_case: bool) -> bool {
    field == column || (ignores_case && field.eq_ignore_ascii_case(column))
}
