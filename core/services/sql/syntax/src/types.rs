//! The types of columns and expressions.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::error::SqlError;
use crate::limits::DECIMAL_DIGITS_MAX;

/// A SQL type. Cloning is cheap. Every type includes NULL.
///
/// `Display` prints it as ksqlDB does in schemas: ``STRUCT<`A` INTEGER, `B` DECIMAL(4, 2)>``.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SqlType {
    /// `BOOLEAN`.
    Boolean,
    /// `INT` or `INTEGER`: 32 bits.
    Integer,
    /// `BIGINT`: 64 bits.
    BigInt,
    /// `DOUBLE`.
    Double,
    /// `DECIMAL(precision, scale)`.
    Decimal {
        /// The number of digits, at least 1.
        precision: u32,
        /// The number of digits after the point, at most the precision.
        scale: u32,
    },
    /// `STRING` or `VARCHAR`.
    String,
    /// `BYTES`.
    Bytes,
    /// `DATE`.
    Date,
    /// `TIME`, in milliseconds.
    Time,
    /// `TIMESTAMP`, in milliseconds.
    Timestamp,
    /// `ARRAY<element>`.
    Array(Arc<Self>),
    /// `MAP<key, value>`.
    Map(Arc<Self>, Arc<Self>),
    /// `STRUCT<name type, ...>`, with distinct names.
    Struct(Arc<[StructField]>),
}

/// A field of a struct type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StructField {
    /// The name, case-sensitive.
    pub name: String,
    /// The type.
    pub ty: SqlType,
}

impl StructField {
    /// A field.
    pub fn new(name: impl Into<String>, ty: SqlType) -> Self {
        Self { name: name.into(), ty }
    }
}

impl SqlType {
    /// The type without parameters that has this name, which must be in upper case.
    pub fn primitive(name: &str) -> Option<Self> {
        Some(match name {
            "BOOLEAN" => Self::Boolean,
            "INT" | "INTEGER" => Self::Integer,
            "BIGINT" => Self::BigInt,
            "DOUBLE" => Self::Double,
            "STRING" | "VARCHAR" => Self::String,
            "BYTES" => Self::Bytes,
            "DATE" => Self::Date,
            "TIME" => Self::Time,
            "TIMESTAMP" => Self::Timestamp,
            _ => return None,
        })
    }

    /// `ARRAY<element>`.
    pub fn array(element: Self) -> Self {
        Self::Array(Arc::new(element))
    }

    /// `MAP<key, value>`.
    pub fn map(key: Self, value: Self) -> Self {
        Self::Map(Arc::new(key), Arc::new(value))
    }

    /// A struct of fields with distinct names.
    pub fn structure<N: Into<String>>(fields: impl IntoIterator<Item = (N, Self)>) -> Self {
        Self::Struct(fields.into_iter().map(|(name, ty)| StructField::new(name, ty)).collect())
    }

    /// `DECIMAL(precision, scale)`, if that is a valid type.
    pub fn decimal(precision: u32, scale: u32) -> Result<Self, SqlError> {
        if precision < 1 {
            return Err(SqlError::new("DECIMAL precision must be >= 1"));
        }
        if precision < scale {
            return Err(SqlError::new(format!(
                "DECIMAL precision must be >= scale: DECIMAL({precision}, {scale})"
            )));
        }
        if precision > DECIMAL_DIGITS_MAX {
            return Err(SqlError::new(format!(
                "DECIMAL precision {precision} is above the limit of {DECIMAL_DIGITS_MAX}"
            )));
        }
        Ok(Self::Decimal { precision, scale })
    }

    /// The name without parameters, such as `INTEGER`, `DECIMAL` or `ARRAY`.
    pub fn base_name(&self) -> &'static str {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::Integer => "INTEGER",
            Self::BigInt => "BIGINT",
            Self::Double => "DOUBLE",
            Self::Decimal { .. } => "DECIMAL",
            Self::String => "STRING",
            Self::Bytes => "BYTES",
            Self::Date => "DATE",
            Self::Time => "TIME",
            Self::Timestamp => "TIMESTAMP",
            Self::Array(_) => "ARRAY",
            Self::Map(..) => "MAP",
            Self::Struct(_) => "STRUCT",
        }
    }

    /// Whether this is INTEGER, BIGINT, DECIMAL or DOUBLE.
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Integer | Self::BigInt | Self::Decimal { .. } | Self::Double)
    }

    /// Whether this is DATE, TIME or TIMESTAMP.
    pub fn is_temporal(&self) -> bool {
        matches!(self, Self::Date | Self::Time | Self::Timestamp)
    }

    /// Whether this is an ARRAY, MAP or STRUCT.
    pub fn is_container(&self) -> bool {
        matches!(self, Self::Array(_) | Self::Map(..) | Self::Struct(_))
    }

    /// Whether this type, or one nested in it, passes the test.
    pub fn contains(&self, test: &impl Fn(&Self) -> bool) -> bool {
        test(self) || self.children().any(|child| child.contains(test))
    }

    /// The types of the elements, of the keys and values, or of the fields.
    pub fn children(&self) -> impl Iterator<Item = &Self> {
        let (pair, fields): ([Option<&Self>; 2], &[StructField]) = match self {
            Self::Array(element) => ([Some(element), None], &[]),
            Self::Map(key, value) => ([Some(key), Some(value)], &[]),
            Self::Struct(fields) => ([None, None], fields),
            _ => ([None, None], &[]),
        };
        pair.into_iter().flatten().chain(fields.iter().map(|field| &field.ty))
    }

    /// The position and type of a struct's field.
    pub fn field(&self, name: &str) -> Option<(usize, &Self)> {
        let Self::Struct(fields) = self else { return None };
        fields
            .iter()
            .enumerate()
            .find(|(_, field)| field.name == name)
            .map(|(index, field)| (index, &field.ty))
    }
}

impl fmt::Display for SqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal { precision, scale } => write!(f, "DECIMAL({precision}, {scale})"),
            Self::Array(element) => write!(f, "ARRAY<{element}>"),
            Self::Map(key, value) => write!(f, "MAP<{key}, {value}>"),
            Self::Struct(fields) if fields.is_empty() => f.write_str("STRUCT< >"),
            Self::Struct(fields) => {
                for (index, StructField { name, ty }) in fields.iter().enumerate() {
                    let separator = if index == 0 { "STRUCT<" } else { ", " };
                    write!(f, "{separator}`{}` {ty}", name.replace('`', "``"))?;
                }
                f.write_str(">")
            }
            _ => f.write_str(self.base_name()),
        }
    }
}

/// The types that `CREATE TYPE` has defined. The parser replaces their names by their definitions.
pub trait TypeLookup {
    /// The type with this name.
    fn custom_type(&self, name: &str) -> Option<SqlType>;
}

/// No custom types.
impl TypeLookup for () {
    fn custom_type(&self, _: &str) -> Option<SqlType> {
        None
    }
}

impl TypeLookup for BTreeMap<String, SqlType> {
    fn custom_type(&self, name: &str) -> Option<SqlType> {
        self.get(name).cloned()
    }
}
