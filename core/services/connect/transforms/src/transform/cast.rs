//! `Cast`.

use std::collections::BTreeMap;

use klamm_connect_api::{ConfigDef, Data, Error, Field, Kind, Schema, Settings, Value};
use klamm_wire::Str;

use crate::cache::SchemaCache;
use crate::entries;
use crate::java::number;
use crate::java::text::{self, Style};
use crate::plugin::Invalid;
use crate::transform::DataTransform;
use crate::transform::fields::{self, Defaults};

const TYPES: [(&str, Kind); 8] = [
    ("int8", Kind::Int8),
    ("int16", Kind::Int16),
    ("int32", Kind::Int32),
    ("int64", Kind::Int64),
    ("float32", Kind::Float32),
    ("float64", Kind::Float64),
    ("boolean", Kind::Boolean),
    ("string", Kind::String),
];

#[derive(Clone, Debug)]
pub(super) struct Cast {
    whole: Option<Kind>,
    fields: BTreeMap<Str, Kind>,
    defaults: Defaults,
    /// The new schema, and the positions of the fields to cast.
    plans: SchemaCache<(Schema, Vec<usize>)>,
}

impl DataTransform for Cast {
    fn definition() -> ConfigDef {
        let documentation = "FIELD:TYPE pairs, or one TYPE for the whole key or value. \
                             The types are int8, int16, int32, int64, float32, float64, boolean and string.";
        ConfigDef::default().key(fields::list_key("spec", documentation)).key(Defaults::key())
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        let (spec, mut whole, mut fields) = (settings.list("spec"), None, BTreeMap::new());
        for item in &spec {
            match item.split_once(':') {
                Some((field, name)) => drop(fields.insert(field.trim().into(), target(name.trim())?)),
                None if spec.len() == 1 => whole = Some(target(item)?),
                None => return Err(Invalid::new("spec", "a type without a field must be the only item")),
            }
        }
        Ok(Self { whole, fields, defaults: Defaults::new(settings), plans: SchemaCache::default() })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        if data.value.is_null() {
            return Ok(());
        }
        let Some(schema) = &data.schema else { return self.apply_schemaless(&mut data.value) };
        let (updated, positions) = self.plans.get(schema, || match &self.whole {
            Some(kind) => Ok((with_cast_default(schema.with_kind(kind.clone()), schema)?, Vec::new())),
            None => plan(&self.fields, schema),
        })?;
        if let Some(kind) = &self.whole {
            data.value = cast(&data.value, kind)?;
        } else {
            let values = self.defaults.fill(schema, &mut data.value)?;
            for &at in positions {
                let Field { name, schema } = &updated.fields()[at];
                values[at] = cast(&values[at], schema.kind()).map_err(|error| fields::within(name, error))?;
            }
        }
        data.schema = Some(updated.clone());
        Ok(())
    }
}

impl Cast {
    fn apply_schemaless(&self, value: &mut Value) -> Result<(), Error> {
        let cast = |value: &mut Value, kind| {
            if text::millis(value).is_some() || matches!(value, Value::Decimal(_)) {
                return Err(Error::data(format!("a value of type {} needs a schema", value.type_name())));
            }
            cast(value, kind).map(|result| *value = result)
        };
        if let Some(kind) = &self.whole {
            return cast(value, kind);
        }
        let entries = fields::require_map(value)?;
        self.fields.iter().try_for_each(|(name, kind)| {
            cast(entries::slot(entries, name), kind).map_err(|error| fields::within(name, error))
        })
    }
}

fn target(name: &str) -> Result<Kind, Invalid> {
    let found = TYPES.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
    found.map(|(_, kind)| kind).ok_or_else(|| {
        Invalid::new("spec", format!("{name} is not one of {}", TYPES.map(|(name, _)| name).join(", ")))
    })
}

fn plan(casts: &BTreeMap<Str, Kind>, schema: &Schema) -> Result<(Schema, Vec<usize>), Error> {
    let (mut updated, mut positions) = (fields::require_struct_schema(schema)?.to_vec(), Vec::new());
    for (at, field) in updated.iter_mut().enumerate() {
        if let Some(kind) = casts.get(&field.name) {
            let plain = Schema::new(kind.clone()).with_optional(field.schema.is_optional());
            field.schema = with_cast_default(plain, &field.schema)
                .map_err(|error| fields::within(&field.name, error))?;
            positions.push(at);
        }
    }
    Ok((with_cast_default(schema.with_kind(Kind::Struct(updated)), schema)?, positions))
}

fn with_cast_default(schema: Schema, original: &Schema) -> Result<Schema, Error> {
    let default = cast(original.default_value().unwrap_or(&Value::Null), schema.kind())?;
    Ok(schema.with_default(default))
}

fn cast(value: &Value, kind: &Kind) -> Result<Value, Error> {
    let result = match (value, kind) {
        (Value::Null, _) | (Value::String(_), Kind::String) => Some(value.clone()),
        (Value::Array(_) | Value::Map(_) | Value::Struct(_), _) => None,
        (_, Kind::String) => {
            let mut out = Vec::new();
            text::write(&mut out, Style::Connect, None, value)?;
            Some(Value::String(String::from_utf8_lossy(&out).into()))
        }
        (Value::String(text), _) => parse(text, kind),
        (Value::Decimal(decimal), Kind::Float32) => Some(Value::Float32(number::decimal_to_float(decimal))),
        (Value::Decimal(decimal), Kind::Float64) => Some(Value::Float64(number::decimal_to_float(decimal))),
        (Value::Decimal(decimal), _) => from_integer(number::decimal_to_long(decimal), kind),
        (Value::Float32(float), _) => from_float((*float).into(), kind),
        (Value::Float64(float), _) => from_float(*float, kind),
        (Value::Boolean(flag), _) => from_integer((*flag).into(), kind),
        (Value::Date(integer) | Value::Time(integer), _) => from_integer((*integer).into(), kind),
        (Value::Timestamp(integer), _) => from_integer(*integer, kind),
        _ => value.as_i64().and_then(|integer| from_integer(integer, kind)),
    };
    result.ok_or_else(|| {
        let target = TYPES.into_iter().find(|(_, known)| known == kind).map_or("a struct", |(name, _)| name);
        Error::data(format!("cannot cast this {} to {target}", value.type_name()))
    })
}

fn parse(text: &str, kind: &Kind) -> Option<Value> {
    match kind {
        Kind::Int8 => text.parse().ok().map(Value::Int8),
        Kind::Int16 => text.parse().ok().map(Value::Int16),
        Kind::Int32 => text.parse().ok().map(Value::Int32),
        Kind::Int64 => text.parse().ok().map(Value::Int64),
        Kind::Float32 => number::parse_float(text).map(Value::Float32),
        Kind::Float64 => number::parse_float(text).map(Value::Float64),
        Kind::Boolean => Some(Value::Boolean(text.eq_ignore_ascii_case("true"))),
        _ => None,
    }
}

/// As in Java, a narrower integer keeps the lowest bits.
fn from_integer(integer: i64, kind: &Kind) -> Option<Value> {
    Some(match kind {
        Kind::Int8 => Value::Int8(integer as i8),
        Kind::Int16 => Value::Int16(integer as i16),
        Kind::Int32 => Value::Int32(integer as i32),
        Kind::Int64 => Value::Int64(integer),
        Kind::Float32 => Value::Float32(integer as f32),
        Kind::Float64 => Value::Float64(integer as f64),
        Kind::Boolean => Value::Boolean(integer != 0),
        _ => return None,
    })
}

/// As in Java, a float saturates at 32 bits before it is narrowed further.
fn from_float(float: f64, kind: &Kind) -> Option<Value> {
    match kind {
        Kind::Float32 => Some(Value::Float32(float as f32)),
        Kind::Float64 => Some(Value::Float64(float)),
        Kind::Int8 | Kind::Int16 | Kind::Int32 => from_integer((float as i32).into(), kind),
        _ => from_integer(float as i64, kind),
    }
}
