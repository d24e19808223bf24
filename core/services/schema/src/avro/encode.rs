//! From the data model to the binary encoding.

use std::collections::BTreeMap;

use bigdecimal::BigDecimal;

use super::binary::{start_items, write_bytes, write_fixed, write_long, write_size};
use super::from_json::{Dialect, JsonWriter, mismatch, write_text};
use super::graph::{Field, Graph, Id, Node, Record, Shape, Union};
use super::logical::{self, Logical};
use super::name::scrubbed;
use crate::error::DataError;
use crate::json_text::too_deep;
use crate::limits;
use crate::model::{Kind, Schema, Value};

/// A value with its schema. Only a struct needs one.
#[derive(Clone, Copy)]
pub(super) struct Typed<'a> {
    pub(super) schema: Option<&'a Schema>,
    pub(super) value: &'a Value,
}

pub(super) struct Encoder<'a> {
    pub(super) graph: &'a Graph,
    pub(super) out: &'a mut Vec<u8>,
}

impl Encoder<'_> {
    pub(super) fn write(&mut self, id: Id, typed: Typed<'_>, depth: usize) -> Result<(), DataError> {
        if depth > limits::RECORD_DEPTH {
            return Err(too_deep());
        }
        let node = &self.graph.nodes[id];
        let Typed { schema, value } = typed;
        if value.is_null()
            && !accepts_null(node)
            && let Some(value) = schema.and_then(Schema::default_value)
        {
            return self.write(id, Typed { schema, value }, depth);
        }
        if let Shape::Union(union) = &node.shape {
            return self.union(union, typed, depth);
        }
        if let Some((_, member)) = union_member(typed) {
            return self.write(id, member, depth + 1);
        }
        match (&node.shape, value) {
            (Shape::Record(record), Value::Struct(values)) => self.structure(record, schema, values, depth),
            (Shape::Record(record), Value::Map(entries)) => {
                let schema = entry_schemas(schema).1;
                let members: BTreeMap<&str, &Value> =
                    entries.iter().filter_map(|(key, value)| Some((key.as_str()?, value))).collect();
                record.fields.iter().try_for_each(|field| {
                    self.field(field, members.get(&*field.name).map(|value| Typed { schema, value }), depth)
                })
            }
            (Shape::Array(items), Value::Array(list)) => self.array(*items, schema, list, depth),
            (Shape::Array(_) | Shape::Map(_), Value::Map(entries)) => self.map(node, schema, entries, depth),
            _ => write_scalar(self.out, node, value),
        }
    }

    fn array(
        &mut self,
        items: Id,
        schema: Option<&Schema>,
        list: &[Value],
        depth: usize,
    ) -> Result<(), DataError> {
        let schema = match schema.map(Schema::kind) {
            Some(Kind::Array(element)) => Some(element),
            _ => None,
        };
        start_items(self.out, list.len());
        for (index, value) in list.iter().enumerate() {
            self.write(items, Typed { schema, value }, depth + 1).map_err(|error| error.within(index))?;
        }
        self.out.push(0);
        Ok(())
    }

    /// Writes a map, or an array of records with a key and a value.
    fn map(
        &mut self,
        node: &Node,
        schema: Option<&Schema>,
        entries: &[(Value, Value)],
        depth: usize,
    ) -> Result<(), DataError> {
        let (keys, values) = match node.shape {
            Shape::Map(values) => (None, values),
            _ => entry_types(self.graph, node)
                .map(|(key, value)| (Some(key), value))
                .ok_or_else(|| mismatch(node, "map"))?,
        };
        let (key_schema, schema) = entry_schemas(schema);
        start_items(self.out, entries.len());
        for (index, (key, value)) in entries.iter().enumerate() {
            match (keys, key) {
                (Some(keys), _) => self.write(keys, Typed { schema: key_schema, value: key }, depth + 1)?,
                (None, Value::String(key)) => write_bytes(self.out, key.as_bytes()),
                (None, _) => {
                    return Err(DataError::new(format!("expected string keys, found {}", key.type_name())));
                }
            }
            self.write(values, Typed { schema, value }, depth + 1).map_err(|error| match key.as_str() {
                Some(key) => error.within(key),
                None => error.within(index),
            })?;
        }
        self.out.push(0);
        Ok(())
    }

    fn structure(
        &mut self,
        record: &Record,
        schema: Option<&Schema>,
        values: &[Value],
        depth: usize,
    ) -> Result<(), DataError> {
        let schema = schema.filter(|schema| schema.fields().len() == values.len());
        let schema = schema.ok_or_else(|| DataError::new("the struct does not match its schema"))?;
        let fields = schema.fields();
        let mut by_scrubbed_name: Option<BTreeMap<String, usize>> = None;
        for (index, field) in record.fields.iter().enumerate() {
            let same_place = fields.get(index).filter(|it| it.name == field.name).map(|_| index);
            let position = same_place.or_else(|| schema.position(&field.name)).or_else(|| {
                let all = || fields.iter().enumerate().map(|(at, it)| (scrubbed(&it.name), at)).collect();
                by_scrubbed_name.get_or_insert_with(all).get(&*field.name).copied()
            });
            let typed = position.map(|at| Typed { schema: Some(&fields[at].schema), value: &values[at] });
            self.field(field, typed, depth)?;
        }
        Ok(())
    }

    fn field(&mut self, field: &Field, typed: Option<Typed<'_>>, depth: usize) -> Result<(), DataError> {
        let is_nullable = accepts_null(&self.graph[field.node]);
        let result = match typed {
            Some(typed) if !typed.value.is_null() || is_nullable || field.default.is_none() => {
                self.write(field.node, typed, depth + 1)
            }
            None if is_nullable && field.default.is_none() => {
                self.write(field.node, Typed { schema: None, value: &Value::Null }, depth + 1)
            }
            _ => JsonWriter::new(self.graph, 0, self.out).default(field, Dialect::Default, depth + 1),
        };
        result.map_err(|error| error.within(&field.name))
    }

    fn union(&mut self, union: &Union, typed: Typed<'_>, depth: usize) -> Result<(), DataError> {
        let (label, typed) = match union_member(typed) {
            Some((label, member)) => (Some(label), member),
            None => (typed.schema.and_then(Schema::name).map(|name| &**name), typed),
        };
        let nodes = union.branches.iter().map(|&id| &self.graph[id]);
        let ranked = nodes.enumerate().filter_map(|(at, node)| {
            let distance = distance(self.graph, node, typed.value)?;
            // A name without a namespace may also be the short name of another branch.
            let names = [Some(node.label()), node.text_property("connect.name"), Some(node.short_label())];
            let match_rank = label.and_then(|_| names.iter().position(|name| *name == label));
            Some((match_rank.unwrap_or(names.len()), distance, at))
        });
        let position = match (typed.value, union.null) {
            (Value::Null, null) => null,
            (_, null) if union.value_count() == 1 => Some(usize::from(null == Some(0))),
            _ => ranked.min().map(|(_, _, at)| at),
        };
        let at = position.ok_or_else(|| {
            DataError::new(format!("the union has no branch for {}", typed.value.type_name()))
        })?;
        write_size(self.out, at);
        self.write(union.branches[at], typed, depth)
    }
}

/// The types of the key and the value, if `node` is an array that stands for a map.
pub(super) fn entry_types(graph: &Graph, node: &Node) -> Option<(Id, Id)> {
    let Shape::Array(items) = node.shape else { return None };
    let entry = &graph[items];
    let is_entry = entry.label() == logical::MAP_ENTRY
        || entry.text_property("connect.internal.type") == Some("MapEntry");
    match &entry.shape {
        Shape::Record(record) if is_entry && record.fields.len() == 2 => {
            Some((record.fields[0].node, record.fields[1].node))
        }
        _ => None,
    }
}

/// The unscaled value in two's complement.
pub(super) fn decimal_bytes(decimal: &BigDecimal, scale: i32) -> Result<Vec<u8>, DataError> {
    // Rescaling multiplies by a power of ten, whose size must be bounded.
    let is_near = decimal.fractional_digit_count().abs_diff(scale.into()) <= 10_000;
    let scaled = is_near.then(|| decimal.with_scale(scale.into())).filter(|scaled| scaled == decimal);
    let scaled = scaled
        .ok_or_else(|| DataError::new(format!("the decimal cannot be written with the scale {scale}")))?;
    Ok(scaled.as_bigint_and_scale().0.to_signed_bytes_be())
}

/// The name and the value of the field that is set, if `typed` is a struct that stands for a union.
fn union_member(typed: Typed<'_>) -> Option<(&str, Typed<'_>)> {
    let Value::Struct(values) = typed.value else { return None };
    let schema = typed.schema.filter(|schema| schema.name().is_some_and(|name| **name == *logical::UNION))?;
    Some(match schema.fields().iter().zip(values).find(|(_, value)| !value.is_null()) {
        Some((field, value)) => (&field.name, Typed { schema: Some(&field.schema), value }),
        None => ("null", Typed { schema: None, value: &Value::Null }),
    })
}

fn entry_schemas(schema: Option<&Schema>) -> (Option<&Schema>, Option<&Schema>) {
    match schema.map(Schema::kind) {
        Some(Kind::Map(key, value)) => (Some(key), Some(value)),
        _ => (None, None),
    }
}

fn accepts_null(node: &Node) -> bool {
    matches!(node.shape, Shape::Null | Shape::Union(Union { null: Some(_), .. }))
}

/// How far a branch is from the type of a value. `None` if it cannot hold the value.
fn distance(graph: &Graph, node: &Node, value: &Value) -> Option<u8> {
    let is_decimal = matches!(node.logical, Some(Logical::Decimal { .. }));
    match (&node.shape, value) {
        (Shape::Boolean, Value::Boolean(_))
        | (
            Shape::Int,
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Date(_) | Value::Time(_),
        )
        | (Shape::Long, Value::Int64(_) | Value::Timestamp(_))
        | (Shape::Float, Value::Float32(_))
        | (Shape::Double, Value::Float64(_))
        | (Shape::String, Value::String(_))
        | (Shape::Bytes, Value::Bytes(_))
        | (Shape::Array(_), Value::Array(_))
        | (Shape::Map(_), Value::Map(_))
        | (Shape::Record(_), Value::Struct(_)) => Some(0),
        (Shape::Bytes | Shape::Fixed(_), Value::Decimal(_)) => is_decimal.then_some(0),
        (Shape::Enum(it), Value::String(text)) => it.positions.contains_key(text).then_some(1),
        (Shape::Fixed(size), Value::Bytes(bytes)) => (*size == bytes.len()).then_some(1),
        (Shape::Array(_), Value::Map(_)) => entry_types(graph, node).map(|_| 1),
        (Shape::Record(_), Value::Map(_)) | (Shape::Double, Value::Float32(_)) => Some(2),
        (Shape::Int, Value::Int64(number)) => i32::try_from(*number).ok().map(|_| 1),
        (Shape::Long, _) => value.as_i64().map(|_| 1),
        (Shape::Double, _) => value.as_i64().map(|_| 2),
        (Shape::Float, _) => value.as_i64().map(|_| 3),
        _ => None,
    }
}

fn write_scalar(out: &mut Vec<u8>, node: &Node, value: &Value) -> Result<(), DataError> {
    let wrong = || mismatch(node, value.type_name());
    match (&node.shape, value) {
        (Shape::Null, Value::Null) => {}
        (Shape::Boolean, Value::Boolean(it)) => out.push((*it).into()),
        (Shape::Int | Shape::Long, _) => {
            let number = integer(node, value).ok_or_else(wrong)?;
            if matches!(node.shape, Shape::Int) && i32::try_from(number).is_err() {
                return Err(DataError::new(format!("{number} is out of range")));
            }
            write_long(out, number);
        }
        (Shape::Float, Value::Float32(it)) => out.extend(it.to_le_bytes()),
        (Shape::Float, _) => out.extend((float(value).ok_or_else(wrong)? as f32).to_le_bytes()),
        (Shape::Double, _) => out.extend(float(value).ok_or_else(wrong)?.to_le_bytes()),
        (Shape::String | Shape::Enum(_), Value::String(text)) => write_text(out, node, text)?,
        (Shape::Bytes, Value::Bytes(bytes)) => write_bytes(out, bytes),
        (Shape::Fixed(size), Value::Bytes(bytes)) => write_fixed(out, bytes, *size)?,
        (shape, Value::Decimal(decimal)) => {
            let Some(Logical::Decimal { scale, .. }) = node.logical else { return Err(wrong()) };
            let bytes = decimal_bytes(decimal, scale)?;
            let Shape::Fixed(size) = *shape else {
                write_bytes(out, &bytes);
                return Ok(());
            };
            let padding = size.checked_sub(bytes.len()).filter(|&padding| padding <= limits::SCHEMA_BYTES);
            let padding = padding
                .ok_or_else(|| DataError::new(format!("the decimal cannot be written in {size} bytes")))?;
            out.resize(out.len() + padding, if bytes[0] < 0x80 { 0 } else { 0xff });
            out.extend(bytes);
        }
        _ => return Err(wrong()),
    }
    Ok(())
}

/// A date, time or timestamp is written only to a type with the same meaning, or to a plain integer.
fn integer(node: &Node, value: &Value) -> Option<i64> {
    let logical_type = || node.text_property("logicalType");
    match (value, node.logical) {
        (Value::Date(days), Some(Logical::Date)) => Some((*days).into()),
        (Value::Time(millis), Some(Logical::Time)) => Some((*millis).into()),
        (Value::Timestamp(millis), Some(Logical::Timestamp)) => Some(*millis),
        (Value::Time(millis), _) if logical_type() == Some("time-micros") => Some(i64::from(*millis) * 1000),
        (Value::Timestamp(millis), _) if logical_type() == Some("timestamp-micros") => {
            millis.checked_mul(1000)
        }
        (Value::Date(number) | Value::Time(number), None) if logical_type().is_none() => {
            Some((*number).into())
        }
        (Value::Timestamp(millis), None) if logical_type().is_none() => Some(*millis),
        _ => value.as_i64(),
    }
}

fn float(value: &Value) -> Option<f64> {
    match *value {
        Value::Float32(number) => Some(number.into()),
        Value::Float64(number) => Some(number),
        _ => value.as_i64().map(|number| number as f64),
    }
}
