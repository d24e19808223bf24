//! From JSON to values of SQL types.

use std::cell::Cell;
use std::collections::BTreeMap;

use klamm_java::number;
use klamm_schema::json::{Number, Scanner, deeper};
use klamm_schema::{DataError, Value};
use klamm_sql_syntax::{SqlType, StructField};

use super::Result;
use super::write::write_string;
use crate::{count_fields, scalar};

/// Reads a time type from a string.
pub(crate) type ParseTime = fn(&SqlType, &str) -> Result<Value>;

/// Reads the values of one type.
#[derive(Clone, Debug)]
pub(crate) struct Reader {
    root: Node,
    parse_time: ParseTime,
}

#[derive(Clone, Debug)]
enum Node {
    Scalar(SqlType),
    Array(Box<Self>),
    Map(Box<Self>),
    Struct(Fields),
}

#[derive(Clone, Debug)]
struct Fields {
    fields: Vec<Field>,
    /// Whether the names are ASCII and differ in more than their case, and a `u128` has a bit for each.
    are_simple: bool,
}

#[derive(Clone, Debug)]
struct Field {
    name: String,
    is_upper: bool,
    /// If not, the value is checked but not built.
    is_used: bool,
    node: Node,
}

#[derive(Clone, Copy)]
struct Mode<'a> {
    /// Whether members are matched with fields before any value is read. That takes a second pass, so it is only done for a
    /// record that has failed without it, for example because it has two members for one field.
    is_careful: bool,
    is_used: bool,
    parse_time: ParseTime,
    /// The fields of the structs so far.
    fields: &'a Cell<usize>,
}

impl Reader {
    pub(crate) fn new(ty: &SqlType) -> Self {
        Self { root: Node::new(ty), parse_time: scalar::parse }
    }

    /// Reads times in strings with this function, and not as numbers.
    pub(crate) fn parse_times_with(&mut self, parse_time: ParseTime) {
        self.parse_time = parse_time;
    }

    /// Leaves the fields of the outermost struct null for which `used` is false.
    pub(crate) fn only(&mut self, used: &[bool]) {
        if let Node::Struct(Fields { fields, .. }) = &mut self.root {
            fields.iter_mut().zip(used).for_each(|(field, is_used)| field.is_used = *is_used);
        }
    }

    /// Reads one value. As in Jackson, what follows it is ignored.
    pub(crate) fn value(&self, bytes: &[u8]) -> Result<Value> {
        self.attempts(bytes, |scanner, mode| self.root.read(scanner, mode))
    }

    /// Appends the fields of a struct.
    pub(crate) fn fields(&self, bytes: &[u8], row: &mut Vec<Value>) -> Result<()> {
        let Node::Struct(fields) = &self.root else { unreachable!("wrapped columns form a struct") };
        let start = row.len();
        self.attempts(bytes, |scanner, mode| {
            row.truncate(start);
            row.resize_with(start + fields.fields.len(), Value::default);
            match scanner.peek()? {
                b'{' => fields.read(scanner, mode, &mut row[start..]),
                _ => Err(mismatch(scanner, "a row")),
            }
        })
    }

    fn attempts<T>(
        &self,
        bytes: &[u8],
        mut read: impl FnMut(&mut Scanner<'_>, Mode<'_>) -> Result<T>,
    ) -> Result<T> {
        let text = str::from_utf8(bytes).map_err(|_| DataError::new("the JSON is not valid UTF-8"))?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let mut attempt = |is_careful| {
            let mode = Mode { is_careful, is_used: true, parse_time: self.parse_time, fields: &Cell::new(0) };
            read(&mut Scanner::new(text), mode)
        };
        attempt(false).or_else(|_| attempt(true))
    }
}

impl Node {
    fn new(ty: &SqlType) -> Self {
        match ty {
            SqlType::Array(element) => Self::Array(Box::new(Self::new(element))),
            SqlType::Map(_, value) => Self::Map(Box::new(Self::new(value))),
            SqlType::Struct(fields) => Self::Struct(Fields::new(fields)),
            scalar => Self::Scalar(scalar.clone()),
        }
    }

    fn read(&self, scanner: &mut Scanner<'_>, mode: Mode<'_>) -> Result<Value> {
        match (self, scanner.peek()?) {
            (_, b'n') => scanner.word("null").map(|_| Value::Null),
            (Self::Scalar(ty), first) => read_scalar(ty, first, scanner, mode),
            (Self::Array(element), b'[') => {
                let mut values = Vec::new();
                scanner.elements(|scanner| {
                    values.push(element.read(scanner, mode).map_err(|error| error.within(values.len()))?);
                    Ok(())
                })?;
                Ok(Value::Array(values))
            }
            (Self::Map(element), b'{') => {
                let mut entries = Vec::new();
                scanner.members(|scanner, key| {
                    let value = element.read(scanner, mode)?;
                    entries.extend(mode.is_used.then(|| (key.into(), value)));
                    Ok(())
                })?;
                Ok(Value::Map(distinct(entries)))
            }
            (Self::Map(element), b'[') => read_entries(element, scanner, mode),
            (Self::Struct(fields), b'{') => {
                count_fields(mode.fields, fields.fields.len())?;
                let mut values = vec![Value::Null; fields.fields.len()];
                fields.read(scanner, mode, &mut values)?;
                Ok(Value::Struct(values))
            }
            (Self::Array(_), _) => Err(mismatch(scanner, "ARRAY")),
            (Self::Map(_), _) => Err(mismatch(scanner, "MAP")),
            (Self::Struct(_), _) => Err(mismatch(scanner, "STRUCT")),
        }
    }
}

impl Fields {
    fn new(fields: &[StructField]) -> Self {
        let is_simple = |(index, field): (usize, &StructField)| {
            field.name.is_ascii()
                && !fields[..index].iter().any(|it| it.name.eq_ignore_ascii_case(&field.name))
        };
        let field = |StructField { name, ty }: &StructField| Field {
            name: name.clone(),
            is_upper: *name == name.to_uppercase(),
            is_used: true,
            node: Node::new(ty),
        };
        let are_simple = fields.len() <= u128::BITS as usize && fields.iter().enumerate().all(is_simple);
        Self { fields: fields.iter().map(field).collect(), are_simple }
    }

    fn read(&self, scanner: &mut Scanner<'_>, mode: Mode<'_>, values: &mut [Value]) -> Result<()> {
        if mode.is_careful || !self.are_simple {
            return self.read_carefully(scanner, mode, values);
        }
        let (mut next, mut seen) = (0, 0u128);
        scanner.members(|scanner, name| {
            let Some(index) = self.position(name, next) else { return scanner.skip(0) };
            if seen & (1 << index) != 0 {
                return Err(DataError::new("two members match one field"));
            }
            (next, seen) = (index + 1, seen | (1 << index));
            values[index] = self.fields[index].read(scanner, mode)?;
            Ok(())
        })
    }

    /// The search starts at `next`, because members are usually in the order of the fields.
    #[inline]
    fn position(&self, name: &str, next: usize) -> Option<usize> {
        let matches = |field: &Field| {
            field.name.len() == name.len()
                && if field.is_upper { field.name.eq_ignore_ascii_case(name) } else { field.name == name }
        };
        let (before, after) = self.fields.split_at(next);
        after.iter().position(matches).map(|index| next + index).or_else(|| before.iter().position(matches))
    }

    fn read_carefully(&self, scanner: &mut Scanner<'_>, mode: Mode<'_>, values: &mut [Value]) -> Result<()> {
        let (mut exact, mut upper) = (BTreeMap::new(), BTreeMap::new());
        scanner.members(|scanner, name| {
            exact.insert(name.to_owned(), *scanner);
            upper.insert(name.to_uppercase(), *scanner);
            scanner.skip(0)
        })?;
        for (field, value) in self.fields.iter().zip(values) {
            if let Some(mut scanner) = exact.get(&field.name).or_else(|| upper.get(&field.name)).copied() {
                *value = field.read(&mut scanner, mode).map_err(|error| error.within(&field.name))?;
            }
        }
        Ok(())
    }
}

impl Field {
    #[inline]
    fn read(&self, scanner: &mut Scanner<'_>, mode: Mode<'_>) -> Result<Value> {
        if self.is_used {
            return self.node.read(scanner, mode);
        }
        self.node.read(scanner, Mode { is_used: false, ..mode }).map(|_| Value::Null)
    }
}

#[inline]
fn read_scalar(ty: &SqlType, first: u8, scanner: &mut Scanner<'_>, mode: Mode<'_>) -> Result<Value> {
    match (ty, first) {
        (SqlType::String, _) if !mode.is_used => scanner.skip(0).map(|()| Value::Null),
        (SqlType::String, b'"') => Ok(Value::from(&*scanner.string()?)),
        (SqlType::String, _) => {
            let mut text = Vec::new();
            write_as_text(scanner, &mut text, 0)?;
            Ok(Value::from(&*String::from_utf8_lossy(&text)))
        }
        (SqlType::Boolean, b't') => scanner.word("true").map(|_| Value::Boolean(true)),
        (SqlType::Boolean, b'f') => scanner.word("false").map(|_| Value::Boolean(false)),
        (SqlType::Boolean, _) => Err(mismatch(scanner, "BOOLEAN")),
        (_, b'-' | b'0'..=b'9') => read_number(ty, &scanner.number()?),
        (_, b'"') if ty.is_temporal() => (mode.parse_time)(ty, &scanner.string()?),
        (_, b'"') => scalar::parse(ty, &scanner.string()?),
        _ => Err(mismatch(scanner, ty.base_name())),
    }
}

#[inline]
fn read_number(ty: &SqlType, &Number { text, small }: &Number<'_>) -> Result<Value> {
    match (ty, small) {
        (SqlType::Double, Some(small)) => Ok(Value::Float64(small as f64)),
        (SqlType::Double, None) => text.parse().map(Value::Float64).map_err(|_| too_long()),
        (SqlType::Decimal { .. }, _) => scalar::parse(ty, text),
        (_, Some(small)) => scalar::integer(ty, small),
        (_, None) => {
            scalar::integer(ty, number::decimal_to_long(&scalar::decimal(text).ok_or_else(too_long)?))
        }
    }
}

/// Reads a map from an array of objects with `key` and `value`, as Connect's converters write one whose keys are optional.
fn read_entries(element: &Node, scanner: &mut Scanner<'_>, mode: Mode<'_>) -> Result<Value> {
    let mut entries = Vec::new();
    let not_a_map = || DataError::new("cannot read an array as MAP");
    scanner.elements(|scanner| {
        let (mut key, mut value) = (None, Value::Null);
        if scanner.peek()? != b'{' {
            return Err(not_a_map());
        }
        scanner.members(|scanner, name| {
            match name {
                "key" => key = Some(Node::Scalar(SqlType::String).read(scanner, mode)?),
                "value" => value = element.read(scanner, mode)?,
                _ => return Err(not_a_map()),
            }
            Ok(())
        })?;
        entries.push((key.ok_or_else(not_a_map)?, value));
        Ok(())
    })?;
    Ok(Value::Map(distinct(entries)))
}

/// Keeps the last value of each key.
pub(crate) fn distinct(entries: Vec<(Value, Value)>) -> Vec<(Value, Value)> {
    let is_new = |(index, (key, _)): (usize, &(Value, Value))| entries[..index].iter().all(|it| it.0 != *key);
    if entries.len() <= 16 && entries.iter().enumerate().all(is_new) {
        return entries;
    }
    let (mut positions, mut kept) = (BTreeMap::new(), Vec::<(Value, Value)>::new());
    for (key, value) in entries {
        let name = if let Value::String(name) = &key { Some(name.clone()) } else { None };
        match *positions.entry(name).or_insert(kept.len()) {
            position if position == kept.len() => kept.push((key, value)),
            position => kept[position].1 = value,
        }
    }
    kept
}

/// Appends any value as a STRING column gets it: an object as compact JSON, and an array as `[a, b]`.
fn write_as_text(scanner: &mut Scanner<'_>, out: &mut Vec<u8>, depth: usize) -> Result<()> {
    match scanner.peek()? {
        b'"' => out.extend_from_slice(scanner.string()?.as_bytes()),
        b'[' => {
            let mut separator = "";
            out.push(b'[');
            scanner.elements(|scanner| {
                out.extend_from_slice(std::mem::replace(&mut separator, ", ").as_bytes());
                write_as_text(scanner, out, deeper(depth)?)
            })?;
            out.push(b']');
        }
        _ => write_compact(scanner, out, depth)?,
    }
    Ok(())
}

fn write_compact(scanner: &mut Scanner<'_>, out: &mut Vec<u8>, depth: usize) -> Result<()> {
    let mut separator = "";
    match scanner.peek()? {
        b'"' => write_string(&scanner.string()?, out),
        b'{' => {
            out.push(b'{');
            scanner.members(|scanner, name| {
                out.extend_from_slice(std::mem::replace(&mut separator, ",").as_bytes());
                write_string(name, out);
                out.push(b':');
                write_compact(scanner, out, deeper(depth)?)
            })?;
            out.push(b'}');
        }
        b'[' => {
            out.push(b'[');
            scanner.elements(|scanner| {
                out.extend_from_slice(std::mem::replace(&mut separator, ",").as_bytes());
                write_compact(scanner, out, deeper(depth)?)
            })?;
            out.push(b']');
        }
        b't' => out.extend_from_slice(scanner.word("true")?.as_bytes()),
        b'f' => out.extend_from_slice(scanner.word("false")?.as_bytes()),
        b'n' => out.extend_from_slice(scanner.word("null")?.as_bytes()),
        _ => {
            let decimal = scalar::decimal(scanner.number()?.text).ok_or_else(too_long)?;
            out.extend_from_slice(number::decimal_text(&decimal).as_bytes());
        }
    }
    Ok(())
}

fn too_long() -> DataError {
    DataError::new("the number has too many digits")
}

/// The message names no value, because a record may be confidential.
#[cold]
fn mismatch(scanner: &mut Scanner<'_>, expected: &str) -> DataError {
    let found = match scanner.peek() {
        Ok(b'{') => "an object",
        Ok(b'[') => "an array",
        Ok(b'"') => "a string",
        Ok(b't' | b'f') => "a boolean",
        Ok(b'n') => "null",
        _ => "a number",
    };
    scanner.skip(0).err().unwrap_or_else(|| DataError::new(format!("cannot read {found} as {expected}")))
}
