//! From JSON to the binary encoding.

use serde_json::{Map, Value as Json};

use super::binary::{Budget, start_items, write_bytes, write_fixed, write_long, write_size};
use super::graph::{Field, Graph, Id, Node, Record, Shape, Union};
use crate::error::DataError;
use crate::json_text::{brief, non_finite, quoted, too_deep};
use crate::limits;

/// Where a JSON value comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// A record. A value of a union names its branch, or fits exactly one.
    Record,
    /// A default value. A union takes the first branch that fits, and unknown fields are ignored.
    Default,
    /// A default value that is only validated. As in Java, every string is a valid enum, `bytes` or `fixed`.
    Declaration,
}

pub(super) struct JsonWriter<'a> {
    graph: &'a Graph,
    pub(super) out: &'a mut Vec<u8>,
    pub(super) budget: Budget,
    coerces: bool,
}

impl<'a> JsonWriter<'a> {
    /// `input_bytes` is the size of the JSON text.
    pub(super) fn new(graph: &'a Graph, input_bytes: usize, out: &'a mut Vec<u8>) -> Self {
        Self { graph, out, budget: Budget::for_input(input_bytes), coerces: false }
    }

    /// Also accepts what Java's `JsonDecoder` does: `1.0` as an integer, and additional fields in a complete record.
    pub(super) fn coercing(self) -> Self {
        Self { coerces: true, ..self }
    }

    /// `depth` is the number of brackets around the value in the JSON encoding.
    pub(super) fn write(
        &mut self,
        id: Id,
        json: &Json,
        dialect: Dialect,
        depth: usize,
    ) -> Result<(), DataError> {
        let node = &self.graph.nodes[id];
        self.budget.spend(1)?;
        match (&node.shape, json) {
            (Shape::Union(union), _) => self.union(union, json, dialect, depth)?,
            (_, Json::Array(_) | Json::Object(_)) if depth >= limits::RECORD_DEPTH => return Err(too_deep()),
            (Shape::Array(items), Json::Array(list)) => {
                start_items(self.out, list.len());
                for (index, item) in list.iter().enumerate() {
                    self.write(*items, item, dialect, depth + 1).map_err(|error| error.within(index))?;
                }
                self.out.push(0);
            }
            (Shape::Map(values), Json::Object(members)) => {
                start_items(self.out, members.len());
                for (key, value) in members {
                    self.budget.spend_on_text(key)?;
                    write_bytes(self.out, key.as_bytes());
                    self.write(*values, value, dialect, depth + 1).map_err(|error| error.within(key))?;
                }
                self.out.push(0);
            }
            (Shape::Record(record), Json::Object(members)) => {
                self.record(record, members, dialect, depth + 1)?
            }
            (Shape::Enum(_) | Shape::Bytes | Shape::Fixed(_), Json::String(_))
                if dialect == Dialect::Declaration => {}
            (_, Json::String(text)) => {
                self.budget.spend_on_text(text)?;
                write_text(self.out, node, text)?;
            }
            (Shape::Int | Shape::Long, Json::Number(number)) if self.coerces && number.is_f64() => {
                // Above 2^53, the digits that were sent are already lost.
                let whole = number.as_f64().filter(|it| it.fract() == 0.0 && it.abs() < 2_f64.powi(53));
                let written = whole.and_then(|it| write_scalar(self.out, &node.shape, &(it as i64).into()));
                written.ok_or_else(|| mismatch(node, &brief(json)))?;
            }
            _ => write_scalar(self.out, &node.shape, json).ok_or_else(|| mismatch(node, &brief(json)))?,
        }
        Ok(())
    }

    /// Writes the default value of a field that has no value.
    pub(super) fn default(&mut self, field: &Field, dialect: Dialect, depth: usize) -> Result<(), DataError> {
        let default = field
            .default
            .as_ref()
            .ok_or_else(|| DataError::new("the field is missing and has no default"))?;
        let dialect = if dialect == Dialect::Record { Dialect::Default } else { dialect };
        self.write(field.node, default, dialect, depth)
    }

    fn record(
        &mut self,
        record: &Record,
        members: &Map<String, Json>,
        dialect: Dialect,
        depth: usize,
    ) -> Result<(), DataError> {
        // Members are usually in the order of the fields, which saves the lookups.
        let is_in_order = members.len() == record.fields.len()
            && members.keys().zip(&record.fields).all(|(key, field)| **key == *field.name);
        if dialect == Dialect::Record && !is_in_order {
            self.budget.spend(members.len().min(record.fields.len()))?;
            // Beside a missing field, an unknown one is probably its misspelt name.
            let is_complete = || record.fields.iter().all(|field| members.contains_key(&*field.name));
            if let Some(unknown) = members.keys().find(|key| !record.positions.contains_key(key.as_str()))
                && !(self.coerces && is_complete())
            {
                return Err(DataError::new(format!("the schema has no field {}", quoted(unknown))));
            }
        }
        let mut in_order = members.values();
        for field in &record.fields {
            let result = match if is_in_order { in_order.next() } else { members.get(&*field.name) } {
                Some(value) => self.write(field.node, value, dialect, depth),
                None => self.default(field, dialect, depth),
            };
            result.map_err(|error| error.within(&field.name))?;
        }
        Ok(())
    }

    fn union(&mut self, union: &Union, json: &Json, dialect: Dialect, depth: usize) -> Result<(), DataError> {
        if let (Json::Null, Some(at)) = (json, union.null) {
            write_size(self.out, at);
            return Ok(());
        }
        let start = self.out.len();
        let named = if dialect == Dialect::Record { self.named_branch(union, json)? } else { None };
        let Some((at, value)) = named else { return self.plain(union, json, dialect, depth) };
        self.branch(union, at, value, dialect, depth).or_else(|error| {
            // A map or a record may have one key that is also the name of a branch.
            self.out.truncate(start);
            self.plain(union, json, dialect, depth).map_err(|_| error)
        })
    }

    /// The position and the value in `{"type": value}`. The namespace may be omitted if that is unambiguous.
    fn named_branch<'j>(
        &mut self,
        union: &Union,
        json: &'j Json,
    ) -> Result<Option<(usize, &'j Json)>, DataError> {
        let Some((label, value)) =
            json.as_object().filter(|it| it.len() == 1).and_then(|it| it.iter().next())
        else {
            return Ok(None);
        };
        if let Some(&at) = union.positions.get(label.as_str()) {
            return Ok(Some((at, value)));
        }
        self.budget.spend(union.branches.len() / 8)?;
        let mut found =
            (0..union.branches.len()).filter(|&at| self.graph[union.branches[at]].short_label() == label);
        Ok(found.next().filter(|_| found.next().is_none()).map(|at| (at, value)))
    }

    /// Writes a value that does not name its branch.
    fn plain(&mut self, union: &Union, json: &Json, dialect: Dialect, depth: usize) -> Result<(), DataError> {
        let graph = self.graph;
        let label = |at: usize| graph[union.branches[at]].label();
        let start = self.out.len();
        let (mut chosen, mut errors) = (None, Vec::new());
        self.budget.spend(union.branches.len() / 8)?;
        for at in (0..union.branches.len()).filter(|&at| may_fit(&graph[union.branches[at]].shape, json)) {
            let end = self.out.len();
            match (self.branch(union, at, json, dialect, depth), chosen) {
                (Ok(()), _) if dialect != Dialect::Record => return Ok(()),
                (Ok(()), None) => chosen = Some(at),
                (Ok(()), Some(first)) => {
                    let (first, second) = (label(first), label(at));
                    let advice = format!("name the branch, as in {{\"{first}\": ...}}");
                    return Err(DataError::new(format!(
                        "{} fits both {first} and {second}; {advice}",
                        brief(json)
                    )));
                }
                (Err(error), _) if self.budget.is_spent() => return Err(error),
                (Err(error), _) => {
                    self.out.truncate(end);
                    errors.push(error);
                }
            }
        }
        if chosen.is_some() {
            return Ok(());
        }
        self.out.truncate(start);
        Err(errors.pop().filter(|_| errors.is_empty()).unwrap_or_else(|| {
            let labels: Vec<&str> = (0..union.branches.len().min(10)).map(label).collect();
            let more = if union.branches.len() > labels.len() { ", ..." } else { "" };
            DataError::new(format!("expected one of [{}{more}], found {}", labels.join(", "), brief(json)))
        }))
    }

    fn branch(
        &mut self,
        union: &Union,
        at: usize,
        json: &Json,
        dialect: Dialect,
        depth: usize,
    ) -> Result<(), DataError> {
        if depth >= limits::RECORD_DEPTH {
            return Err(too_deep());
        }
        write_size(self.out, at);
        self.write(union.branches[at], json, dialect, depth + 1)
    }
}

fn may_fit(shape: &Shape, json: &Json) -> bool {
    match json {
        Json::Null => false,
        Json::Bool(_) => matches!(shape, Shape::Boolean),
        Json::Number(_) => matches!(shape, Shape::Int | Shape::Long | Shape::Float | Shape::Double),
        Json::String(text) if matches!(shape, Shape::Float | Shape::Double) => non_finite(text).is_some(),
        Json::String(_) => matches!(shape, Shape::String | Shape::Bytes | Shape::Fixed(_) | Shape::Enum(_)),
        Json::Array(_) => matches!(shape, Shape::Array(_)),
        Json::Object(_) => matches!(shape, Shape::Map(_) | Shape::Record(_)),
    }
}

fn write_scalar(out: &mut Vec<u8>, shape: &Shape, json: &Json) -> Option<()> {
    match shape {
        Shape::Null => json.as_null()?,
        Shape::Boolean => out.push(json.as_bool()?.into()),
        Shape::Int => write_long(out, i32::try_from(json.as_i64()?).ok()?.into()),
        Shape::Long => write_long(out, json.as_i64()?),
        Shape::Float => out.extend((json.as_f64()? as f32).to_le_bytes()),
        Shape::Double => out.extend(json.as_f64()?.to_le_bytes()),
        _ => return None,
    }
    Some(())
}

/// Writes a JSON string as a value of `node`.
pub(super) fn write_text(out: &mut Vec<u8>, node: &Node, text: &str) -> Result<(), DataError> {
    let wrong = || mismatch(node, &quoted(text));
    match &node.shape {
        Shape::String => write_bytes(out, text.as_bytes()),
        Shape::Bytes => write_bytes(out, &latin1(text)?),
        Shape::Fixed(size) => write_fixed(out, &latin1(text)?, *size)?,
        Shape::Enum(it) => {
            let unknown =
                || DataError::new(format!("{} is not a symbol of the {}", quoted(text), node.described()));
            write_size(out, *it.positions.get(text).ok_or_else(unknown)?);
        }
        Shape::Float => out.extend((non_finite(text).ok_or_else(wrong)? as f32).to_le_bytes()),
        Shape::Double => out.extend(non_finite(text).ok_or_else(wrong)?.to_le_bytes()),
        _ => return Err(wrong()),
    }
    Ok(())
}

pub(super) fn mismatch(node: &Node, found: &str) -> DataError {
    DataError::new(format!("expected {}, found {found}", node.described()))
}

fn latin1(text: &str) -> Result<Vec<u8>, DataError> {
    let bytes = text.chars().map(u8::try_from).collect::<Result<_, _>>();
    bytes.map_err(|_| DataError::new("bytes are written as the characters U+0000 to U+00FF"))
}
