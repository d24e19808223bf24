//! From the binary encoding to the data model.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;
use bytes::Bytes;

use super::binary::Input;
use super::graph::{Graph, Id, Shape, Union};
use crate::error::DataError;
use crate::model::{Kind, Schema, Value};

/// `schema` is the model of the type `id`. It is not recursive, which bounds the depth.
pub(super) fn decode(
    graph: &Graph,
    id: Id,
    schema: &Schema,
    input: &mut Input<'_>,
) -> Result<Value, DataError> {
    input.budget.spend(1)?;
    Ok(match (&graph[id].shape, schema.kind()) {
        (Shape::Union(union), _) => branch(graph, union, schema, input)?,
        (Shape::Null, _) => Value::Null,
        (Shape::Boolean, _) => Value::Boolean(input.boolean()?),
        (Shape::Int, Kind::Int8) => Value::Int8(input.int()?),
        (Shape::Int, Kind::Int16) => Value::Int16(input.int()?),
        (Shape::Int, Kind::Date) => Value::Date(input.int()?),
        (Shape::Int, Kind::Time) => Value::Time(input.int()?),
        (Shape::Int, _) => Value::Int32(input.int()?),
        (Shape::Long, Kind::Timestamp) => Value::Timestamp(input.long()?),
        (Shape::Long, _) => Value::Int64(input.long()?),
        (Shape::Float, _) => Value::Float32(input.float()?),
        (Shape::Double, _) => Value::Float64(input.double()?),
        (Shape::String, _) => Value::String(input.string()?.into()),
        (Shape::Enum(it), _) => Value::String(input.symbol(it)?.clone()),
        (Shape::Bytes, kind) => bytes(input.bytes()?, kind),
        (Shape::Fixed(size), kind) => bytes(input.take(*size)?, kind),
        (Shape::Array(items), Kind::Array(element)) => {
            let mut list = Vec::new();
            input.items(|input, index| {
                list.push(decode(graph, *items, element, input).map_err(|error| error.within(index))?);
                Ok(())
            })?;
            Value::Array(list)
        }
        (Shape::Array(items), Kind::Map(key, value)) => {
            let Shape::Record(entry) = &graph[*items].shape else {
                unreachable!("only records are map entries")
            };
            let mut entries = Vec::new();
            input.items(|input, index| {
                let mut part = |at: usize, schema| {
                    decode(graph, entry.fields[at].node, schema, input).map_err(|error| error.within(index))
                };
                entries.push((part(0, key)?, part(1, value)?));
                Ok(())
            })?;
            Value::Map(entries)
        }
        (Shape::Map(values), Kind::Map(_, element)) => {
            let mut entries = Vec::new();
            input.items(|input, _| {
                let key = input.string()?;
                let value = decode(graph, *values, element, input).map_err(|error| error.within(key))?;
                entries.push((key.into(), value));
                Ok(())
            })?;
            Value::Map(entries)
        }
        (Shape::Record(record), Kind::Struct(fields)) => {
            let mut values = Vec::with_capacity(fields.len());
            for (field, model) in record.fields.iter().zip(fields) {
                let value = decode(graph, field.node, &model.schema, input);
                values.push(value.map_err(|error| error.within(&field.name))?);
            }
            Value::Struct(values)
        }
        _ => unreachable!("the model was derived from the graph"),
    })
}

fn branch(graph: &Graph, union: &Union, schema: &Schema, input: &mut Input<'_>) -> Result<Value, DataError> {
    let (at, id) = input.branch(union)?;
    if union.null == Some(at) {
        return Ok(Value::Null);
    }
    if union.value_count() == 1 {
        return decode(graph, id, schema, input);
    }
    let position = at - usize::from(union.null.is_some_and(|null| null < at));
    input.budget.spend(union.value_count() / 8)?;
    let mut values = vec![Value::Null; union.value_count()];
    values[position] = decode(graph, id, &schema.fields()[position].schema, input)?;
    Ok(Value::Struct(values))
}

fn bytes(bytes: &[u8], kind: &Kind) -> Value {
    match *kind {
        Kind::Decimal { scale, .. } => {
            Value::Decimal(Box::new(BigDecimal::new(BigInt::from_signed_bytes_be(bytes), scale.into())))
        }
        _ => Value::Bytes(Bytes::copy_from_slice(bytes)),
    }
}
