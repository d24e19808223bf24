//! `Flatten`.

use std::mem;

use klamm_connect_api::{ConfigDef, Data, Error, Field, Kind, Schema, Settings, Value};
use klamm_wire::Str;

use crate::budget::Growth;
use crate::cache::SchemaCache;
use crate::entries::{self, Entries};
use crate::java::text;
use crate::plugin::Invalid;
use crate::transform::DataTransform;
use crate::transform::fields::{self, Defaults};

#[derive(Clone, Debug)]
pub(super) struct Flatten {
    delimiter: Str,
    schemas: SchemaCache<Schema>,
}

impl DataTransform for Flatten {
    fn definition() -> ConfigDef {
        ConfigDef::default()
            .key(fields::text_key("delimiter", "The text between the names of nested fields.").default("."))
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        Ok(Self { delimiter: fields::text(settings, "delimiter"), schemas: SchemaCache::default() })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        let mut names = Names { delimiter: &self.delimiter, growth: Growth::default() };
        match &data.schema {
            _ if data.value.is_null() => {}
            None => {
                let nested = mem::take(fields::require_map(&mut data.value)?);
                let mut flat = Vec::with_capacity(nested.len());
                names.add_entries(&mut flat, "", nested)?;
                entries::deduplicate(&mut flat);
                data.value = Value::Map(flat);
            }
            Some(schema) => {
                let updated = self.schemas.get(schema, || {
                    let mut flat = Vec::new();
                    names.add_fields(&mut flat, "", schema)?;
                    fields::with_fields(schema, flat)
                })?;
                let mut flat = Vec::with_capacity(updated.fields().len());
                add_values(&mut flat, schema, &mut data.value)?;
                *data = Data::new(updated.clone(), Value::Struct(flat));
            }
        }
        Ok(())
    }
}

/// Joins names with a delimiter.
struct Names<'a> {
    delimiter: &'a str,
    /// Each field repeats the names of its parents.
    growth: Growth,
}

impl Names<'_> {
    fn join(&mut self, prefix: &str, name: &Str) -> Result<Str, Error> {
        if prefix.is_empty() {
            return Ok(name.clone());
        }
        self.growth.add(prefix.len() + self.delimiter.len())?;
        Ok([prefix, self.delimiter, name].concat().into())
    }

    fn add_entries(&mut self, flat: &mut Entries, prefix: &str, nested: Entries) -> Result<(), Error> {
        for (key, value) in nested {
            let Value::String(name) = key else {
                return Err(Error::data("the keys of a map must be strings"));
            };
            let name = self.join(prefix, &name)?;
            if text::millis(&value).is_some() || matches!(value, Value::Decimal(_) | Value::Struct(_)) {
                return Err(Error::data(format!(
                    "field {name}: a value of type {} needs a schema",
                    value.type_name()
                )));
            }
            match value {
                Value::Map(inner) => self.add_entries(flat, &name, inner)?,
                other => flat.push((Value::String(name), other)),
            }
        }
        Ok(())
    }

    /// A field is optional if one of its parents is, and inherits its default value from them.
    fn add_fields(&mut self, flat: &mut Vec<Field>, prefix: &str, parent: &Schema) -> Result<(), Error> {
        for (at, field) in fields::require_struct_schema(parent)?.iter().enumerate() {
            let name = self.join(prefix, &field.name)?;
            let inherited = match parent.default_value() {
                Some(Value::Struct(values)) => values.get(at),
                _ => None,
            };
            let default = field.schema.default_value().or(inherited).cloned().unwrap_or_default();
            let is_optional = parent.is_optional() || field.schema.is_optional();
            let schema = field.schema.clone().with_optional(is_optional).with_default(default);
            match schema.kind() {
                Kind::Struct(_) => self.add_fields(flat, &name, &schema)?,
                Kind::Map(..) => {
                    return Err(Error::data(format!(
                        "field {name}: a map with a schema cannot be flattened"
                    )));
                }
                _ => flat.push(Field { name, schema }),
            }
        }
        Ok(())
    }
}

fn add_values(flat: &mut Vec<Value>, schema: &Schema, value: &mut Value) -> Result<(), Error> {
    let mut values =
        if value.is_null() { Vec::new() } else { mem::take(fields::require_struct(schema, value)?) }
            .into_iter();
    for field in schema.fields() {
        match (field.schema.kind(), values.next()) {
            (Kind::Struct(_), value) => add_values(flat, &field.schema, &mut value.unwrap_or_default())?,
            (_, Some(value)) => flat.push(Defaults(true).or_default(field, value)),
            (_, None) => flat.push(Value::Null),
        }
    }
    Ok(())
}
