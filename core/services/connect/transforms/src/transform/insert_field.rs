//! `InsertField`.

use klamm_connect_api::{ConfigDef, Error, Field, Kind, Record, Schema, Settings, Value};
use klamm_wire::Str;

use crate::cache::SchemaCache;
use crate::entries;
use crate::plugin::{Invalid, Part};
use crate::transform::fields::{self, Defaults};
use crate::transform::{Outcome, Transform};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Static,
}

const SOURCES: [(Source, &str, Kind, &str); 5] = [
    (
        Source::Topic,
        "topic.field",
        Kind::String,
        "The field for the topic. The suffix ! makes a field required.",
    ),
    (Source::Partition, "partition.field", Kind::Int32, "The field for the partition."),
    (Source::Offset, "offset.field", Kind::Int64, "The field for the offset, in a sink connector."),
    (Source::Timestamp, "timestamp.field", Kind::Timestamp, "The field for the timestamp of the record."),
    (Source::Static, "static.field", Kind::String, "The field for static.value."),
];

#[derive(Clone, Debug)]
pub(super) struct InsertField {
    part: Part,
    insertions: Vec<(Source, Field)>,
    static_value: Str,
    defaults: Defaults,
    schemas: SchemaCache<Schema>,
}

impl Transform for InsertField {
    fn definition() -> ConfigDef {
        let keys = SOURCES.map(|(_, key, _, documentation)| fields::text_key(key, documentation));
        let definition = keys.into_iter().fold(ConfigDef::default(), ConfigDef::key);
        definition.key(fields::text_key("static.value", "The text in static.field.")).key(Defaults::key())
    }

    fn new(settings: &Settings, part: Part) -> Result<Self, Invalid> {
        let insertion = |(source, key, kind, _)| {
            let spec = settings.text(key)?;
            let schema = Schema::new(kind).with_optional(!spec.ends_with('!'));
            Some((source, Field::new(spec.strip_suffix(['!', '?']).unwrap_or(spec), schema)))
        };
        let insertions: Vec<_> = SOURCES.into_iter().filter_map(insertion).collect();
        if insertions.is_empty() {
            return Err(Invalid::new(
                "type",
                format!("set at least one of {}", SOURCES.map(|it| it.1).join(", ")),
            ));
        }
        if settings.text("static.field").is_some() && settings.text("static.value").is_none() {
            return Err(Invalid::new("static.value", "it is required with static.field"));
        }
        let (static_value, defaults) = (fields::text(settings, "static.value"), Defaults::new(settings));
        Ok(Self { part, insertions, static_value, defaults, schemas: SchemaCache::default() })
    }

    fn apply(&mut self, record: &mut Record, offset: Option<i64>) -> Result<Outcome, Error> {
        let data = if self.part == Part::Key { &mut record.key } else { &mut record.value };
        let timestamp = if data.schema.is_some() { Value::Timestamp } else { Value::Int64 };
        let value_of = |source: Source| match source {
            Source::Topic => Ok(Some(Value::String(record.topic.clone()))),
            Source::Partition => Ok(record.partition.map(Value::Int32)),
            Source::Offset if offset.is_none() => {
                Err(Error::data("offset.field works only in a sink connector"))
            }
            Source::Offset => Ok(offset.map(Value::Int64)),
            Source::Timestamp => Ok(record.timestamp.map(timestamp)),
            Source::Static => Ok(Some(Value::String(self.static_value.clone()))),
        };
        match &data.schema {
            _ if data.value.is_null() => {}
            None => {
                let entries = fields::require_map(&mut data.value)?;
                for (source, field) in &self.insertions {
                    if let Some(value) = value_of(*source)? {
                        *entries::slot(entries, &field.name) = value;
                    }
                }
            }
            Some(schema) => {
                let values = self.defaults.fill(schema, &mut data.value)?;
                let inserted = self.insertions.iter().map(|(_, field)| field);
                let all = schema.fields().iter().chain(inserted).cloned();
                let updated = self.schemas.get(schema, || fields::with_fields(schema, all.collect()))?;
                for (source, _) in &self.insertions {
                    values.push(value_of(*source)?.unwrap_or_default());
                }
                data.schema = Some(updated.clone());
            }
        }
        Ok(Outcome::Keep)
    }
}
