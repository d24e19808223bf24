//! `ReplaceField`.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::{ConfigDef, ConfigKey, ConfigType, Data, Error, Field, Schema, Settings, Value};
use klamm_wire::Str;

use crate::cache::SchemaCache;
use crate::entries;
use crate::plugin::Invalid;
use crate::transform::DataTransform;
use crate::transform::fields::{self, Defaults};

#[derive(Clone, Debug)]
pub(super) struct ReplaceField {
    rules: Rules,
    defaults: Defaults,
    /// The new schema, and whether each old field stays.
    plans: SchemaCache<(Schema, Vec<bool>)>,
}

#[derive(Clone, Debug)]
struct Rules {
    exclude: BTreeSet<Str>,
    include: BTreeSet<Str>,
    renames: BTreeMap<Str, Str>,
}

impl DataTransform for ReplaceField {
    fn definition() -> ConfigDef {
        let list = |name, documentation| ConfigKey::new(name, ConfigType::List, documentation);
        ConfigDef::default()
            .key(list("exclude", "The fields to remove. It takes precedence over include.").default(""))
            .key(list("include", "If not empty, the only fields to keep.").default(""))
            .key(list("renames", "OLD:NEW pairs.").default(""))
            .key(Defaults::key())
            .key(list("blacklist", "The name of exclude before Kafka 4.0."))
            .key(list("whitelist", "The name of include before Kafka 4.0."))
    }

    fn new(settings: &Settings) -> Result<Self, Invalid> {
        let names = |key, old_key| {
            let key = if settings.list(key).is_empty() { old_key } else { key };
            fields::distinct(settings, key).into_iter().collect()
        };
        let rename = |item: &str| match item.split_once(':') {
            Some((old, new)) if !new.is_empty() && !new.contains(':') => Ok((old.into(), new.into())),
            _ => Err(Invalid::new("renames", format!("{item} does not have the form OLD:NEW"))),
        };
        let renames = settings.list("renames").into_iter().map(rename).collect::<Result<_, _>>()?;
        let rules =
            Rules { exclude: names("exclude", "blacklist"), include: names("include", "whitelist"), renames };
        Ok(Self { rules, defaults: Defaults::new(settings), plans: SchemaCache::default() })
    }

    fn apply(&mut self, data: &mut Data) -> Result<(), Error> {
        match &data.schema {
            _ if data.value.is_null() => {}
            None => self.rules.apply_schemaless(&mut data.value)?,
            Some(schema) => {
                let values = self.defaults.fill(schema, &mut data.value)?;
                let (updated, stays) = self.plans.get(schema, || self.rules.plan(schema))?;
                let mut stays = stays.iter();
                values.retain(|_| stays.next() == Some(&true));
                data.schema = Some(updated.clone());
            }
        }
        Ok(())
    }
}

impl Rules {
    fn keeps(&self, name: &str) -> bool {
        !self.exclude.contains(name) && (self.include.is_empty() || self.include.contains(name))
    }

    fn apply_schemaless(&self, value: &mut Value) -> Result<(), Error> {
        let (entries, mut has_renamed) = (fields::require_map(value)?, false);
        entries.retain(|(key, _)| key.as_str().is_none_or(|name| self.keeps(name)));
        for (key, _) in entries.iter_mut() {
            let name = key.as_str().ok_or_else(|| Error::data("the keys of a map must be strings"))?;
            if let Some(new) = self.renames.get(name) {
                (*key, has_renamed) = (Value::String(new.clone()), true);
            }
        }
        if has_renamed {
            entries::deduplicate(entries);
        }
        Ok(())
    }

    fn plan(&self, schema: &Schema) -> Result<(Schema, Vec<bool>), Error> {
        let stays: Vec<bool> = schema.fields().iter().map(|field| self.keeps(&field.name)).collect();
        let mut updated = Vec::new();
        for field in schema.fields().iter().filter(|field| self.keeps(&field.name)) {
            let new = self.renames.get(&field.name);
            // Java looks for the value of each new name under its old name, even if no field was renamed.
            if let Some((old, _)) =
                self.renames.iter().find(|(_, target)| new.is_none() && **target == field.name)
            {
                return Err(Error::data(format!(
                    "cannot rename {old}: the field {} exists already",
                    field.name
                )));
            }
            updated.push(Field::new(new.unwrap_or(&field.name).clone(), field.schema.clone()));
        }
        Ok((fields::with_fields(schema, updated)?, stays))
    }
}
