//! Typed access to arguments, and constructors of results.

use bigdecimal::BigDecimal;
use klamm_schema::Value;
use klamm_sql_expr::distinct_keys;

/// The types that have an order, as they are written in signatures.
pub(crate) const ORDERED_TYPES: [&str; 9] =
    ["INT", "BIGINT", "DECIMAL", "DOUBLE", "STRING", "BYTES", "DATE", "TIME", "TIMESTAMP"];

/// The content of a value whose type the signature guarantees. NULL reads as zero or as empty.
pub(crate) trait Typed {
    fn text(&self) -> &str;
    /// Bytes, or the UTF-8 of a string.
    fn bytes(&self) -> &[u8];
    /// An integer, or the number that represents a date or time.
    fn integer(&self) -> i64;
    /// A double, or an integer as a double.
    fn double(&self) -> f64;
    /// The elements of an array, or the fields of a struct.
    fn items(&self) -> &[Value];
    fn entries(&self) -> &[(Value, Value)];
}

impl Typed for Value {
    fn text(&self) -> &str {
        self.as_str().unwrap_or("")
    }

    fn bytes(&self) -> &[u8] {
        if let Self::Bytes(bytes) = self { bytes } else { self.text().as_bytes() }
    }

    fn integer(&self) -> i64 {
        match *self {
            Self::Date(number) | Self::Time(number) => number.into(),
            Self::Timestamp(millis) => millis,
            _ => self.as_i64().unwrap_or(0),
        }
    }

    fn double(&self) -> f64 {
        if let Self::Float64(number) = self { *number } else { self.integer() as f64 }
    }

    fn items(&self) -> &[Value] {
        if let Self::Array(items) | Self::Struct(items) = self { items } else { &[] }
    }

    fn entries(&self) -> &[(Value, Value)] {
        if let Self::Map(entries) = self { entries } else { &[] }
    }
}

pub(crate) fn string(text: impl AsRef<str>) -> Value {
    text.as_ref().into()
}

pub(crate) fn optional_string(text: Option<impl AsRef<str>>) -> Value {
    text.map_or(Value::Null, string)
}

pub(crate) fn decimal(number: BigDecimal) -> Value {
    Value::Decimal(Box::new(number))
}

/// A length or a position as an INT.
pub(crate) fn size(count: usize) -> Value {
    count.try_into().map_or(Value::Null, Value::Int32)
}

/// A map in which a repeated key keeps its first position and its last value.
pub(crate) fn map(entries: impl IntoIterator<Item = (Value, Value)>) -> Value {
    Value::Map(distinct_keys(entries.into_iter().collect()))
}
