//! `ByLogicalTableRouter`, which sends the events of several tables to one topic.

use klamm_connect_api::{ConfigDef, Data, Error, Field, Kind, Record, Schema, Settings, Value};
use klamm_wire::Str;

use crate::cache::SchemaCache;
use crate::plugin::{Invalid, Part};
use crate::transform::debezium::{NameAdjustment, boolean_key, choice_key, envelope_schema};
use crate::transform::router::RegexRouter;
use crate::transform::{Outcome, Transform, fields};

const NAMES: &str = "schema.name.adjustment.mode";

#[derive(Clone, Debug)]
pub(in crate::transform) struct TableRouter {
    topics: RegexRouter,
    /// The field of the key that identifies the table.
    key_field: Option<Str>,
    identifiers: Option<RegexRouter>,
    names: NameAdjustment,
    keys: SchemaCache<Schema>,
    envelopes: SchemaCache<Schema>,
}

impl Transform for TableRouter {
    fn definition() -> ConfigDef {
        let text = fields::text_key;
        let unique = "Whether the key gets a field that identifies the table.";
        ConfigDef::default()
            .key(
                text("topic.regex", "A Java regular expression that must match the whole topic name.")
                    .required(),
            )
            .key(text("topic.replacement", "The new name, which may refer to groups.").required())
            .key(boolean_key("key.enforce.uniqueness", unique).default("true"))
            .key(text("key.field.name", "The name of that field."))
            .key(text("key.field.regex", "A Java regular expression for the old topic name."))
            .key(text("key.field.replacement", "The value of the field, instead of the old topic name."))
            .key(choice_key(NAMES, NameAdjustment::MODES, "How names are adjusted for Avro.").default("none"))
    }

    fn new(settings: &Settings, _: Part) -> Result<Self, Invalid> {
        Self::with_key_field(settings, "__dbz__physicalTableIdentifier")
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        let Some(topic) = self.topics.route(&record.topic)?.filter(|topic| !topic.is_empty()) else {
            return Ok(Outcome::Keep);
        };
        self.rename_key(&mut record.key, &record.topic, &topic)?;
        if let Some(schema) =
            envelope_schema(&record.value).filter(|_| !record.value.value.is_null()).cloned()
        {
            fields::Defaults(true).fill(&schema, &mut record.value.value)?;
            let renamed = self.envelopes.get(&schema, || rename_envelope(&schema, self.names, &topic))?;
            record.value.schema = Some(renamed.clone());
        }
        record.topic = topic;
        Ok(Outcome::Keep)
    }
}

impl TableRouter {
    /// `default` is that of `key.field.name`.
    pub(in crate::transform) fn with_key_field(settings: &Settings, default: &str) -> Result<Self, Invalid> {
        let is_set = |key| settings.text(key).is_some_and(|text| !text.is_empty());
        if is_set("key.field.regex") && !is_set("key.field.replacement") {
            return Err(Invalid::new("key.field.replacement", "it is required with key.field.regex"));
        }
        let identifiers = is_set("key.field.regex")
            .then(|| RegexRouter::with_keys(settings, "key.field.regex", "key.field.replacement"));
        let key_field = settings.text("key.field.name").unwrap_or(default);
        Ok(Self {
            topics: RegexRouter::with_keys(settings, "topic.regex", "topic.replacement")?,
            key_field: settings.boolean("key.enforce.uniqueness").then(|| key_field.into()),
            identifiers: identifiers.transpose()?,
            names: NameAdjustment::of_mode(settings.text(NAMES).unwrap_or_default()),
            keys: SchemaCache::default(),
            envelopes: SchemaCache::default(),
        })
    }

    fn rename_key(&mut self, key: &mut Data, old_topic: &Str, topic: &str) -> Result<(), Error> {
        if key.value.is_null() {
            key.schema = None;
            return Ok(());
        }
        let schema = key.schema.take().ok_or_else(|| Error::data("the key must have a schema"))?;
        let values = fields::require_struct(&schema, &mut key.value)?;
        if self.key_field.is_some() {
            let identifier = self.identifiers.as_mut().map_or(Ok(None), |router| router.route(old_topic))?;
            values.push(Value::String(identifier.unwrap_or_else(|| old_topic.clone())));
        }
        let renamed = self.keys.get(&schema, || {
            let added = self.key_field.clone().map(|name| Field::new(name, Schema::new(Kind::String)));
            let kind = fields::struct_kind(schema.fields().iter().cloned().chain(added).collect())?;
            Ok(schema.with_kind(kind).with_name(name(self.names, topic, "Key")))
        })?;
        key.schema = Some(renamed.clone());
        Ok(())
    }
}

fn rename_envelope(schema: &Schema, names: NameAdjustment, topic: &str) -> Result<Schema, Error> {
    let mut all = schema.fields().to_vec();
    for row in all.iter_mut().filter(|field| matches!(&*field.name, "before" | "after")) {
        row.schema = row.schema.clone().with_name(name(names, topic, "Value"));
    }
    Ok(schema.with_kind(fields::struct_kind(all)?).with_name(name(names, topic, "Envelope")))
}

fn name(names: NameAdjustment, topic: &str, suffix: &str) -> Option<Str> {
    Some(names.schema_name(&format!("{topic}.{suffix}")).into())
}
