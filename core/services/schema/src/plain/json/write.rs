//! From the data model to JSON.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::read::DECIMAL_DIGITS;
use super::{is_member_name, is_one_of, kind_name};
use crate::error::DataError;
use crate::json::{Escapes, write_string};
use crate::json_text::{append, append_float};
use crate::model::{Field, Kind, Schema, Value};

/// What happens to a field that cannot be null, and has neither a value nor a default.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    Fail,
    Omit,
}

pub(crate) struct Writer<'a> {
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) missing: Missing,
}

impl Writer<'_> {
    /// Writes a value of `source` as `target`. Only a struct needs its `source`.
    pub(crate) fn write(
        &mut self,
        target: &Schema,
        source: Option<&Schema>,
        value: &Value,
    ) -> Result<(), DataError> {
        if let (Some(source), Value::Struct(values)) = (source.filter(|it| is_one_of(it)), value) {
            let Some((field, value)) = source.fields().iter().zip(values).find(|(_, it)| !it.is_null())
            else {
                return self.write(target, None, &Value::Null);
            };
            let branch = target.position(&field.name).filter(|_| is_one_of(target));
            return self.write(
                branch.map_or(target, |at| &target.fields()[at].schema),
                Some(&field.schema),
                value,
            );
        }
        let (key_source, element_source) = match source.map(Schema::kind) {
            Some(Kind::Array(element)) => (None, Some(element)),
            Some(Kind::Map(key, value)) => (Some(key), Some(value)),
            _ => (None, None),
        };
        match (target.kind(), value) {
            (_, Value::Null) => self.null(target),
            (Kind::Struct(branches), _) if is_one_of(target) => self.one_of(branches, source, value),
            (Kind::Struct(fields), Value::Struct(values)) => {
                let source = source.filter(|it| it.fields().len() == values.len());
                let source = source.ok_or_else(|| DataError::new("the struct does not match its schema"))?;
                self.structure(fields, |index, name| {
                    let same_place = source.fields().get(index).filter(|it| *it.name == *name).map(|_| index);
                    let at = same_place.or_else(|| source.position(name))?;
                    Some((Some(&source.fields()[at].schema), &values[at]))
                })
            }
            (Kind::Struct(fields), Value::Map(entries)) => {
                let members: BTreeMap<&str, &Value> =
                    entries.iter().filter_map(|(key, value)| Some((key.as_str()?, value))).collect();
                self.structure(fields, |_, name| members.get(name).map(|value| (element_source, *value)))
            }
            (Kind::Array(element), Value::Array(list)) => self.list(*b"[]", list, |this, index, value| {
                this.write(element, element_source, value).map_err(|error| error.within(index))
            }),
            (Kind::Map(keys, values), Value::Map(entries)) if is_member_name(keys) => {
                self.list(*b"{}", entries, |this, _, (key, value)| {
                    this.member(
                        key.as_str().ok_or_else(|| mismatch(keys, key))?,
                        values,
                        element_source,
                        value,
                    )
                })
            }
            (Kind::Map(keys, values), Value::Map(entries)) => {
                self.list(*b"[]", entries, |this, index, (key, value)| {
                    let parts = [("key", keys, key_source, key), ("value", values, element_source, value)];
                    this.list(*b"{}", &parts, |this, _, it| this.member(it.0, it.1, it.2, it.3))
                        .map_err(|it| it.within(index))
                })
            }
            (kind, _) => scalar(self.out, kind, value).ok_or_else(|| mismatch(target, value)),
        }
    }

    fn null(&mut self, target: &Schema) -> Result<(), DataError> {
        if target.is_optional() {
            self.out.extend_from_slice(b"null");
            return Ok(());
        }
        self.write(
            target,
            Some(target),
            target.default_value().ok_or_else(|| mismatch(target, &Value::Null))?,
        )
    }

    fn one_of(
        &mut self,
        branches: &[Field],
        source: Option<&Schema>,
        value: &Value,
    ) -> Result<(), DataError> {
        let start = self.out.len();
        let is_named = |branch: &&Field| {
            branch.schema.name().is_some() && branch.schema.name() == source.and_then(Schema::name)
        };
        for branch in branches.iter().filter(is_named).chain(branches.iter().filter(|it| !is_named(it))) {
            if self.write(&branch.schema, source, value).is_ok() {
                return Ok(());
            }
            self.out.truncate(start);
        }
        Err(DataError::new(format!("the oneOf has no branch for this {}", value.type_name())))
    }

    /// `find` has the schema and the value for the position and the name of a field.
    fn structure<'v>(
        &mut self,
        fields: &[Field],
        find: impl Fn(usize, &str) -> Option<(Option<&'v Schema>, &'v Value)>,
    ) -> Result<(), DataError> {
        self.out.push(b'{');
        let start = self.out.len();
        for (index, Field { name, schema }) in fields.iter().enumerate() {
            let default = schema.default_value().map(|value| (Some(schema), value));
            let (source, value) = find(index, name).or(default).unwrap_or((None, &Value::Null));
            if self.missing == Missing::Omit && value.is_null() && !schema.is_optional() && default.is_none()
            {
                continue;
            }
            if self.out.len() > start {
                self.out.push(b',');
            }
            self.member(name, schema, source, value)?;
        }
        self.out.push(b'}');
        Ok(())
    }

    fn member(
        &mut self,
        name: &str,
        target: &Schema,
        source: Option<&Schema>,
        value: &Value,
    ) -> Result<(), DataError> {
        write_string(self.out, name, Escapes::Plain);
        self.out.push(b':');
        self.write(target, source, value).map_err(|error| error.within(name))
    }

    fn list<T>(
        &mut self,
        [open, close]: [u8; 2],
        items: &[T],
        write: impl Fn(&mut Self, usize, &T) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        self.out.push(open);
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                self.out.push(b',');
            }
            write(self, index, item)?;
        }
        self.out.push(close);
        Ok(())
    }
}

fn scalar(out: &mut Vec<u8>, kind: &Kind, value: &Value) -> Option<()> {
    match (kind, value) {
        (Kind::Boolean, Value::Boolean(it)) => append(out, it),
        (Kind::String, Value::String(text)) => write_string(out, text, Escapes::Plain),
        (Kind::Bytes | Kind::String, Value::Bytes(bytes)) => {
            write_string(out, &STANDARD.encode(bytes), Escapes::Plain)
        }
        (Kind::Int8, _) => append(out, &i8::try_from(value.as_i64()?).ok()?),
        (Kind::Int16, _) => append(out, &i16::try_from(value.as_i64()?).ok()?),
        (Kind::Date | Kind::Int32 | Kind::Int64, Value::Date(it))
        | (Kind::Time | Kind::Int32 | Kind::Int64, Value::Time(it)) => append(out, it),
        (Kind::Timestamp | Kind::Int64, Value::Timestamp(it)) => append(out, it),
        (Kind::Int32 | Kind::Date | Kind::Time, _) => append(out, &i32::try_from(value.as_i64()?).ok()?),
        (Kind::Int64 | Kind::Timestamp, _) => append(out, &value.as_i64()?),
        (Kind::Float32 | Kind::Float64 | Kind::Decimal { .. }, _) => match value {
            Value::Float32(it) => append_float(out, *it),
            Value::Float64(it) => append_float(out, *it),
            Value::Decimal(it) if it.fractional_digit_count().unsigned_abs() <= DECIMAL_DIGITS => {
                out.extend_from_slice(it.to_plain_string().as_bytes());
            }
            Value::Decimal(it) => out.extend_from_slice(it.to_scientific_notation().as_bytes()),
            _ => append(out, &value.as_i64()?),
        },
        _ => return None,
    }
    Some(())
}

fn mismatch(target: &Schema, value: &Value) -> DataError {
    let found = value.as_i64().map_or_else(|| value.type_name().into(), |number| number.to_string());
    DataError::new(format!("expected {}, found {found}", kind_name(target.kind())))
}
