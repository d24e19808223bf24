//! What the transforms of structs and maps have in common.

use std::collections::BTreeSet;

use klamm_connect_api::{ConfigKey, ConfigType, Error, Field, Kind, Schema, Settings, Validator, Value};
use klamm_wire::Str;

use crate::entries::Entries;

const REPLACE_NULL: &str = "replace.null.with.default";

/// Whether the null in a field is read as the field's default value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Defaults(pub(super) bool);

impl Defaults {
    pub(super) fn key() -> ConfigKey {
        ConfigKey::new(REPLACE_NULL, ConfigType::Boolean, "Whether a null field becomes its default value.")
            .default("true")
    }

    pub(super) fn new(settings: &Settings) -> Self {
        Self(settings.boolean(REPLACE_NULL))
    }

    pub(super) fn or_default(self, field: &Field, value: Value) -> Value {
        field.schema.default_value().filter(|_| self.0 && value.is_null()).cloned().unwrap_or(value)
    }

    /// The values of a struct, after replacing their nulls.
    pub(super) fn fill<'a>(self, schema: &Schema, value: &'a mut Value) -> Result<&'a mut Vec<Value>, Error> {
        let values = require_struct(schema, value)?;
        for (field, value) in
            schema.fields().iter().zip(values.iter_mut()).filter(|(_, value)| value.is_null())
        {
            *value = self.or_default(field, Value::Null);
        }
        Ok(values)
    }
}

/// One value for each field of the schema.
pub(super) fn require_struct<'a>(schema: &Schema, value: &'a mut Value) -> Result<&'a mut Vec<Value>, Error> {
    let found = value.type_name();
    match value {
        Value::Struct(values) if values.len() == schema.fields().len() => Ok(values),
        Value::Struct(_) => Err(Error::data("a struct does not match its schema")),
        _ => Err(Error::data(format!("data with a schema must be a struct, but is {found}"))),
    }
}

pub(super) fn require_struct_schema(schema: &Schema) -> Result<&[Field], Error> {
    match schema.kind() {
        Kind::Struct(fields) => Ok(fields),
        _ => Err(Error::data("the schema must be that of a struct")),
    }
}

pub(super) fn require_map(value: &mut Value) -> Result<&mut Entries, Error> {
    match value {
        Value::Map(entries) => Ok(entries),
        other => {
            Err(Error::data(format!("data without a schema must be a map, but is {}", other.type_name())))
        }
    }
}

pub(super) fn require_field(schema: &Schema, name: &str) -> Result<usize, Error> {
    schema.position(name).ok_or_else(|| Error::data(format!("the field {name} does not exist")))
}

/// The same error, in a field.
pub(super) fn within(name: &str, mut error: Error) -> Error {
    error.message = format!("field {name}: {}", error.message);
    error
}

pub(crate) fn struct_kind(fields: Vec<Field>) -> Result<Kind, Error> {
    let mut names = BTreeSet::new();
    match fields.iter().find(|field| field.name.is_empty() || !names.insert(field.name.clone())) {
        Some(field) if field.name.is_empty() => Err(Error::data("the name of a field is empty")),
        Some(field) => Err(Error::data(format!("the struct would have two fields {}", field.name))),
        None => Ok(Kind::Struct(fields)),
    }
}

/// A struct with the name, version, documentation and parameters of `schema`. As in Java, it is required and has no default.
pub(super) fn with_fields(schema: &Schema, fields: Vec<Field>) -> Result<Schema, Error> {
    Ok(schema.with_kind(struct_kind(fields)?).with_optional(false))
}

/// A required list without empty items.
pub(super) fn list_key(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::List, documentation).required().validator(Validator::Custom(|list| {
        let has_empty_item = list.split(',').any(|item| item.trim().is_empty());
        if has_empty_item { Err("Neither the list nor an item may be empty".into()) } else { Ok(()) }
    }))
}

pub(super) fn text_key(name: &str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
}

/// The value of a required key.
pub(super) fn text(settings: &Settings, key: &str) -> Str {
    settings.text(key).unwrap_or_default().into()
}

/// The items of a list, each once.
pub(super) fn distinct(settings: &Settings, key: &str) -> Vec<Str> {
    let mut seen = BTreeSet::new();
    settings.list(key).into_iter().filter(|item| seen.insert(*item)).map(Str::from).collect()
}
