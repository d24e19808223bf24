//! `HoistField`, `SetSchemaMetadata` and `ValueToKey`.

use std::mem;

use klamm_connect_api::{
    ConfigDef, ConfigKey, ConfigType, Data, Error, Field, Record, Schema, Settings, Value,
};
use klamm_wire::Str;

use crate::cache::SchemaCache;
use crate::entries;
use crate::plugin::{Invalid, Part};
use crate::transform::fields::{self, Defaults};
use crate::transform::{DataTransform, Outcome, Transform};

#[derive(Clone, Debug)]
pub(super) struct HoistField {
    field: Str,
    schemas: SchemaCache<Schema>,
}

impl DataTransform for HoistField {
    fn definition() -> ConfigDef {
        ConfigDef::default()
            .key(fields::text_key("field", "The only field of the new struct or map.").required())
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        Ok(Self { field: fields::text(settings, "field"), schemas: SchemaCache::default() })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        let value = mem::take(&mut data.value);
        *data = match &data.schema {
            None => Data::schemaless(Value::Map(vec![(Value::String(self.field.clone()), value)])),
            Some(schema) if value.is_null() && !schema.is_optional() => {
                return Err(Error::data("a required value is null"));
            }
            Some(schema) => {
                let wrap = || {
                    fields::struct_kind(vec![Field::new(self.field.clone(), schema.clone())]).map(Schema::new)
                };
                Data::new(self.schemas.get(schema, wrap)?.clone(), Value::Struct(vec![value]))
            }
        };
        Ok(())
    }
}

#[derive(Clone, Debug)]
pub(super) struct SetSchemaMetadata {
    name: Option<Str>,
    version: Option<i32>,
    defaults: Defaults,
    schemas: SchemaCache<Schema>,
}

impl DataTransform for SetSchemaMetadata {
    fn definition() -> ConfigDef {
        ConfigDef::default()
            .key(fields::text_key("schema.name", "The new name of the schema."))
            .key(ConfigKey::new("schema.version", ConfigType::Int, "The new version of the schema."))
            .key(Defaults::key())
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        let name = settings.text("schema.name").map(Str::from);
        let version = settings.integer("schema.version").map(|version| version as i32);
        if name.is_none() && version.is_none() {
            return Err(Invalid::new("schema.name", "it is required without schema.version"));
        }
        Ok(Self { name, version, defaults: Defaults::new(settings), schemas: SchemaCache::default() })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        let Some(schema) = &data.schema else {
            return if data.value.is_null() { Ok(()) } else { Err(Error::data("the data has no schema")) };
        };
        fields::require_struct_schema(schema)?;
        if !data.value.is_null() {
            self.defaults.fill(schema, &mut data.value)?;
        }
        let updated = self.schemas.get(schema, || {
            let name = self.name.as_ref().or(schema.name()).cloned();
            Ok(schema.clone().with_name(name).with_version(self.version.or(schema.version())))
        })?;
        data.schema = Some(updated.clone());
        Ok(())
    }
}

#[derive(Clone, Debug)]
pub(super) struct ValueToKey {
    fields: Vec<Str>,
    /// The fields of a key without a schema.
    map_order: Vec<Str>,
    defaults: Defaults,
    /// The schema of the key, and the positions of its fields in the value.
    plans: SchemaCache<(Schema, Vec<usize>)>,
}

impl Transform for ValueToKey {
    fn definition() -> ConfigDef {
        ConfigDef::default()
            .key(fields::list_key("fields", "The fields of the value that form the key."))
            .key(Defaults::key())
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        let fields = fields::distinct(settings, "fields");
        let map_order = in_hash_map_order(fields.clone());
        Ok(Self { fields, map_order, defaults: Defaults::new(settings), plans: SchemaCache::default() })
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        let Some(schema) = &record.value.schema else {
            let entries = fields::require_map(&mut record.value.value)?;
            let entry = |name: &Str| (Value::String(name.clone()), entries::get(entries, name));
            record.key = Data::schemaless(Value::Map(self.map_order.iter().map(entry).collect()));
            return Ok(Outcome::Keep);
        };
        let values = fields::require_struct(schema, &mut record.value.value)?;
        let (key_schema, positions) = self.plans.get(schema, || {
            let positions = self.fields.iter().map(|name| fields::require_field(schema, name));
            let positions: Vec<usize> = positions.collect::<Result<_, _>>()?;
            let kind =
                fields::struct_kind(positions.iter().map(|&at| schema.fields()[at].clone()).collect())?;
            Ok((Schema::new(kind), positions))
        })?;
        let key =
            positions.iter().map(|&at| self.defaults.or_default(&schema.fields()[at], values[at].clone()));
        record.key = Data::new(key_schema.clone(), Value::Struct(key.collect()));
        Ok(Outcome::Keep)
    }
}

/// The order of Java's `new HashMap<>(names.size())`. The bytes of a key, and so its partition, depend on it.
fn in_hash_map_order(mut names: Vec<Str>) -> Vec<Str> {
    let initial = names.len().next_power_of_two();
    let buckets = if names.len() > initial * 3 / 4 { initial * 2 } else { initial };
    names.sort_by_key(|name| {
        let hash =
            name.encode_utf16().fold(0_u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
        (hash ^ (hash >> 16)) as usize % buckets
    });
    names
}
