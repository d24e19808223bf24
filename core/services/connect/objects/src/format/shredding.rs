//! From a schema to Parquet's types, and from a value to the entries of its columns.
//!
//! An *entry* is the number of a column (2 bytes), a repetition level and a definition level (1 byte each). A value follows if
//! the definition level is the column's maximum: a number, or a length (4 bytes) and that many bytes. All are little-endian.

use std::ops::Range;
use std::sync::Arc;

use klamm_connect_api::{Kind, Schema, Value};
use klamm_schema::{BigDecimal, DataError};
use klamm_service::Str;
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::ParquetError;
use parquet::schema::types::{Type, TypePtr};

/// The precision of a decimal that has none. It is the most that Spark, Trino and DuckDB read exactly.
const DEFAULT_PRECISION: u32 = 38;
/// The most that pyarrow reads.
const PRECISION_MAX: u32 = 76;
/// A list adds two definition levels, which must fit in a byte.
const DEPTH_MAX: usize = 100;
const DAY_MS: i32 = 86_400_000;

/// A field, with the columns below it.
#[derive(Debug)]
pub(super) struct Node {
    name: Str,
    is_optional: bool,
    default: Option<Value>,
    columns: Range<u16>,
    shape: Shape,
}

#[derive(Debug)]
enum Shape {
    Decimal { precision: u32, scale: u32 },
    Primitive(Kind),
    Struct(Vec<Node>),
    List(Box<Node>),
    Map(Box<[Node; 2]>),
}

#[derive(Clone, Copy, Default)]
pub(super) struct Levels {
    repetition: u8,
    definition: u8,
    /// The number of lists and maps around the value.
    depth: u8,
}

/// Numbers the columns of a schema.
#[derive(Default)]
pub(super) struct Builder {
    columns: u16,
    depth: usize,
}

impl Builder {
    pub(super) fn field(&mut self, name: &str, schema: &Schema) -> Result<(Node, TypePtr), DataError> {
        let first = self.columns;
        let repetition = if schema.is_optional() { Repetition::OPTIONAL } else { Repetition::REQUIRED };
        self.depth += 1;
        let (shape, kind) =
            self.shape(name, schema.kind(), repetition).map_err(|error| error.within(name))?;
        self.depth -= 1;
        let (is_optional, default) = (schema.is_optional(), schema.default_value().cloned());
        Ok((Node { name: name.into(), is_optional, default, columns: first..self.columns, shape }, kind))
    }

    fn shape(
        &mut self,
        name: &str,
        kind: &Kind,
        repetition: Repetition,
    ) -> Result<(Shape, TypePtr), DataError> {
        if self.depth > DEPTH_MAX {
            return Err(DataError::new("it is nested too deeply"));
        }
        let (shape, logical, children) = match kind {
            Kind::Struct(fields) if fields.is_empty() => {
                return Err(DataError::new("a struct has no fields"));
            }
            Kind::Struct(fields) => {
                let fields = fields.iter().map(|field| self.field(&field.name, &field.schema));
                let (nodes, types) = fields.collect::<Result<_, _>>()?;
                (Shape::Struct(nodes), None, types)
            }
            Kind::Array(element) => {
                let (node, element) = self.field("element", element)?;
                let list = group("list", Repetition::REPEATED, None, vec![element])?;
                (Shape::List(Box::new(node)), Some(LogicalType::List), vec![list])
            }
            Kind::Map(keys, values) => {
                let (key_node, key) = self.field("key", &keys.clone().with_optional(false))?;
                let (value_node, value) = self.field("value", values)?;
                let entries = group("key_value", Repetition::REPEATED, None, vec![key, value])?;
                (Shape::Map(Box::new([key_node, value_node])), Some(LogicalType::Map), vec![entries])
            }
            _ => return self.leaf(name, kind, repetition),
        };
        Ok((shape, group(name, repetition, logical, children)?))
    }

    fn leaf(
        &mut self,
        name: &str,
        kind: &Kind,
        repetition: Repetition,
    ) -> Result<(Shape, TypePtr), DataError> {
        self.columns =
            self.columns.checked_add(1).ok_or_else(|| DataError::new("there are too many columns"))?;
        let column = |physical, logical| {
            Type::primitive_type_builder(name, physical)
                .with_repetition(repetition)
                .with_logical_type(logical)
        };
        let builder = match *kind {
            Kind::Boolean => column(Physical::BOOLEAN, None),
            Kind::Int8 => column(Physical::INT32, Some(LogicalType::integer(8, true))),
            Kind::Int16 => column(Physical::INT32, Some(LogicalType::integer(16, true))),
            Kind::Int32 => column(Physical::INT32, None),
            Kind::Int64 => column(Physical::INT64, None),
            Kind::Float32 => column(Physical::FLOAT, None),
            Kind::Float64 => column(Physical::DOUBLE, None),
            Kind::String => column(Physical::BYTE_ARRAY, Some(LogicalType::String)),
            Kind::Bytes => column(Physical::BYTE_ARRAY, None),
            Kind::Date => column(Physical::INT32, Some(LogicalType::Date)),
            Kind::Time => column(Physical::INT32, Some(LogicalType::time(false, TimeUnit::MILLIS))),
            Kind::Timestamp => column(Physical::INT64, Some(LogicalType::timestamp(true, TimeUnit::MILLIS))),
            Kind::Decimal { precision, scale } => {
                let (precision, scale) = decimal_type(precision, scale)?;
                let logical = LogicalType::decimal(scale.cast_signed(), precision.cast_signed());
                let builder = column(Physical::BYTE_ARRAY, Some(logical));
                let built =
                    builder.with_precision(precision.cast_signed()).with_scale(scale.cast_signed()).build();
                return Ok((Shape::Decimal { precision, scale }, shared(built)?));
            }
            _ => return Err(DataError::new("the type is not supported")),
        };
        Ok((Shape::Primitive(kind.clone()), shared(builder.build())?))
    }
}

/// Parquet has no negative scale, and none above the precision. A declared precision above the maximum limits the values instead.
fn decimal_type(precision: Option<u32>, scale: i32) -> Result<(u32, u32), DataError> {
    let (zeros, scale) = (scale.min(0).unsigned_abs(), scale.max(0).unsigned_abs());
    if scale > PRECISION_MAX {
        return Err(DataError::new(format!("the scale of a decimal is above {PRECISION_MAX}")));
    }
    let precision = precision.map_or(DEFAULT_PRECISION, |digits| digits.saturating_add(zeros));
    Ok((precision.clamp(scale.max(1), PRECISION_MAX), scale))
}

fn group(
    name: &str,
    repetition: Repetition,
    logical: Option<LogicalType>,
    fields: Vec<TypePtr>,
) -> Result<TypePtr, DataError> {
    let builder = Type::group_type_builder(name).with_repetition(repetition);
    shared(builder.with_logical_type(logical).with_fields(fields).build())
}

pub(super) fn shared(built: Result<Type, ParquetError>) -> Result<TypePtr, DataError> {
    built.map(Arc::new).map_err(|error| DataError::new(error.to_string()))
}

impl Node {
    /// Appends at least one entry for each of the node's columns.
    pub(super) fn shred(&self, value: &Value, levels: Levels, out: &mut Vec<u8>) -> Result<(), DataError> {
        let result = match (value, &self.default) {
            (Value::Null, _) if self.is_optional => {
                self.entries(levels, out);
                Ok(())
            }
            (Value::Null, None) => Err(DataError::new("a required value is null")),
            (Value::Null, Some(value)) | (value, _) => {
                let definition = levels.definition + u8::from(self.is_optional);
                self.present(value, Levels { definition, ..levels }, out)
            }
        };
        result.map_err(|error| error.within(&self.name))
    }

    fn present(&self, value: &Value, levels: Levels, out: &mut Vec<u8>) -> Result<(), DataError> {
        let item = |at: usize| {
            let depth = levels.depth + 1;
            Levels {
                repetition: if at == 0 { levels.repetition } else { depth },
                definition: levels.definition + 1,
                depth,
            }
        };
        match (&self.shape, value) {
            (Shape::Struct(nodes), Value::Struct(values)) if nodes.len() == values.len() => {
                nodes.iter().zip(values).try_for_each(|(node, value)| node.shred(value, levels, out))?;
            }
            (Shape::List(_), Value::Array(elements)) if elements.is_empty() => self.entries(levels, out),
            (Shape::Map(_), Value::Map(entries)) if entries.is_empty() => self.entries(levels, out),
            (Shape::List(node), Value::Array(elements)) => {
                elements.iter().enumerate().try_for_each(|(at, value)| node.shred(value, item(at), out))?;
            }
            (Shape::Map(nodes), Value::Map(entries)) => {
                for (at, (key, value)) in entries.iter().enumerate() {
                    nodes[0].shred(key, item(at), out)?;
                    nodes[1].shred(value, item(at), out)?;
                }
            }
            (Shape::Decimal { precision, scale }, Value::Decimal(decimal)) => {
                self.entries(levels, out);
                write_bytes(&unscaled(decimal, *precision, *scale)?, out)?;
            }
            (Shape::Primitive(kind), _) => {
                self.entries(levels, out);
                write_primitive(kind, value, out)?;
            }
            _ => return Err(mismatch(value)),
        }
        Ok(())
    }

    fn entries(&self, levels: Levels, out: &mut Vec<u8>) {
        for [low, high] in self.columns.clone().map(u16::to_le_bytes) {
            out.extend_from_slice(&[low, high, levels.repetition, levels.definition]);
        }
    }
}

fn write_primitive(kind: &Kind, value: &Value, out: &mut Vec<u8>) -> Result<(), DataError> {
    match (kind, value) {
        (Kind::Boolean, Value::Boolean(flag)) => out.push((*flag).into()),
        (Kind::Int8, Value::Int8(number)) => out.extend(i32::from(*number).to_le_bytes()),
        (Kind::Int16, Value::Int16(number)) => out.extend(i32::from(*number).to_le_bytes()),
        (Kind::Time, Value::Time(millis)) if !(0..=DAY_MS).contains(millis) => {
            return Err(DataError::new("a time must be within one day"));
        }
        (Kind::Int32, Value::Int32(number))
        | (Kind::Date, Value::Date(number))
        | (Kind::Time, Value::Time(number)) => {
            out.extend(number.to_le_bytes());
        }
        (Kind::Int64, Value::Int64(number)) | (Kind::Timestamp, Value::Timestamp(number)) => {
            out.extend(number.to_le_bytes());
        }
        (Kind::Float32, Value::Float32(number)) => out.extend(number.to_le_bytes()),
        (Kind::Float64, Value::Float64(number)) => out.extend(number.to_le_bytes()),
        (Kind::String, Value::String(text)) => write_bytes(text.as_bytes(), out)?,
        (Kind::Bytes, Value::Bytes(bytes)) => write_bytes(bytes, out)?,
        _ => return Err(mismatch(value)),
    }
    Ok(())
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) -> Result<(), DataError> {
    let length = i32::try_from(bytes.len()).map_err(|_| DataError::new("a value is larger than 2 GiB"))?;
    out.extend(length.to_le_bytes());
    out.extend_from_slice(bytes);
    Ok(())
}

/// The unscaled value in two's complement. It is never rounded.
fn unscaled(decimal: &BigDecimal, precision: u32, scale: u32) -> Result<Vec<u8>, DataError> {
    // Rescaling multiplies by a power of ten, whose size must be bounded.
    let is_near = decimal.fractional_digit_count().abs_diff(scale.into()) <= 1_000;
    let scaled = is_near.then(|| decimal.with_scale(scale.into()));
    match scaled.filter(|scaled| scaled == decimal && scaled.digits() <= precision.into()) {
        Some(scaled) => Ok(scaled.as_bigint_and_scale().0.to_signed_bytes_be()),
        None => Err(DataError::new(format!("the value does not fit in DECIMAL({precision}, {scale})"))),
    }
}

pub(super) fn mismatch(value: &Value) -> DataError {
    DataError::new(format!("a value of type {} does not match its schema", value.type_name()))
}
