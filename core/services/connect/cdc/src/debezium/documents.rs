//! Debezium's change events for MongoDB, whose documents are JSON texts.

use std::collections::BTreeMap;

use klamm_connect_api::{
    Config, ConfigDef, ConfigError, ConfigKey, Cx, Data, Error, Field, Kind, Record, Schema, Value,
};
use klamm_wire::Str;

use super::types::named;
use super::{Emitter, Flavor, Options, TableId, keys, optional, required, source_schema, transaction_field};

const FLAVOR: Flavor = Flavor { name: "mongodb", namespace: "database", port: "27017" };
/// The beginnings of the keys that MongoDB's connector shares with those for tables.
const SHARED: &[&str] = &[
    "topic.",
    "database.include",
    "database.exclude",
    "table.",
    "snapshot.mode",
    "snapshot.include",
    "tombstones.",
    "skipped.",
    "schema.name.",
    "heartbeat.interval",
    "extended.",
];

pub fn definition() -> ConfigDef {
    let all = keys::definition(FLAVOR);
    let shared = all.keys().iter().filter(|key| SHARED.iter().any(|prefix| key.name.starts_with(prefix)));
    let renamed = |mut key: ConfigKey| {
        key.name = key.name.replace("table.", "collection.");
        key
    };
    shared.cloned().map(renamed).fold(ConfigDef::default(), ConfigDef::key)
}

#[derive(Debug, Default)]
pub struct Change {
    pub operation: &'static str,
    pub id: Value,
    pub before: Value,
    pub after: Value,
    /// The removed fields, the updated ones, and the truncated arrays.
    pub update: Value,
    pub seconds: u32,
    /// `ord`, `lsid`, `txnNumber` and `wallTime`.
    pub source: [Value; 4],
}

#[derive(Clone, Debug)]
pub struct Events {
    options: Options,
    emitter: Option<Emitter>,
    /// The topic, and the schemas of key and value. `None` if the collection is not captured.
    collections: BTreeMap<TableId, Option<(Str, Schema, Schema)>>,
}

impl Events {
    pub fn parse(config: &Config) -> Result<Self, ConfigError> {
        let renamed = |key: &String| {
            key.strip_prefix("collection.").map_or_else(
                || key.replace("mongodb.name", "database.server.name"),
                |rest| format!("table.{rest}"),
            )
        };
        let mut config: Config = config.iter().map(|(key, value)| (renamed(key), value.clone())).collect();
        config.extend(["database.hostname", "database.user"].map(|key| (key.into(), "unused".into())));

        let restored = |error: ConfigError| {
            ConfigError::new(
                error.key.replace("table.", "collection."),
                error.message.replace("table.", "collection."),
            )
        };
        Ok(Self {
            options: Options::parse(FLAVOR, &keys::definition(FLAVOR), &config).map_err(restored)?,
            emitter: None,
            collections: BTreeMap::new(),
        })
    }

    pub fn prefix(&self) -> &str {
        &self.options.prefix
    }

    pub fn has_snapshot_mode(&self, mode: &str) -> bool {
        self.options.settings.is("snapshot.mode", mode)
    }

    pub fn snapshots(&self, database: &str, collection: &str) -> Result<bool, Error> {
        let id = TableId { namespace: database.into(), name: collection.into() };
        Ok(self.options.captures(&id)? && self.options.snapshots(&id)?)
    }

    pub fn heartbeat(&mut self, cx: &mut Cx<'_>) -> Option<Record> {
        let mut records = Vec::new();
        self.emitter.get_or_insert_with(|| Emitter::new(cx, &self.options)).maybe_heartbeat(cx, &mut records);
        records.pop().map(|heartbeat| heartbeat.record)
    }

    /// `change` is called only for a captured collection.
    pub fn emit(
        &mut self,
        cx: &mut Cx<'_>,
        [database, collection]: [&str; 2],
        change: impl FnOnce() -> Result<Change, Error>,
        into: &mut Vec<Record>,
    ) -> Result<(), Error> {
        let id = TableId { namespace: database.into(), name: collection.into() };
        if !self.collections.contains_key(&id) {
            self.collections.insert(id.clone(), self.options.captures(&id)?.then(|| self.describe(&id)));
        }
        let Some((topic, key, envelope)) = &self.collections[&id] else { return Ok(()) };
        let change = change()?;
        if change.operation != "r"
            && self.options.settings.list("skipped.operations").contains(&change.operation)
        {
            return Ok(());
        }

        let emitter = self.emitter.get_or_insert_with(|| Emitter::new(cx, &self.options));
        let mut source = emitter.source(
            i64::from(change.seconds) * 1_000_000,
            &id.namespace,
            Value::Null,
            [Value::String(id.name)],
        );
        source.extend(change.source);
        source[super::emitter::SNAPSHOT_FIELD[1]] =
            if change.operation == "r" { "true".into() } else { Value::Null };

        let value = vec![
            change.before,
            change.after,
            change.update,
            Value::Struct(source),
            change.operation.into(),
            Value::Int64(cx.now.wall_ms),
            Value::Null,
        ];
        let mut record = Record::new(
            topic.clone(),
            Data::new(key.clone(), Value::Struct(vec![change.id])),
            Data::default(),
        );
        record.headers.clone_from(&emitter.context);
        let tombstone = (change.operation == "d" && self.options.settings.boolean("tombstones.on.delete"))
            .then(|| record.clone());
        record.value = Data::new(envelope.clone(), Value::Struct(value));
        into.extend([record].into_iter().chain(tombstone));
        Ok(())
    }

    fn describe(&self, id: &TableId) -> (Str, Schema, Schema) {
        let json = |name| Field::new(name, named(Kind::String, "io.debezium.data.Json").with_optional(true));
        let part = |name: &str, fields| {
            named(Kind::Struct(fields), &format!("io.debezium.connector.mongodb.changestream.{name}"))
        };
        let truncated =
            part("truncatedarray", vec![required("field", Kind::String), required("size", Kind::Int32)]);
        let update = vec![
            optional("removedFields", Kind::Array(Schema::new(Kind::String))),
            json("updatedFields"),
            optional("truncatedArrays", Kind::Array(truncated)),
        ];
        let own = [
            required("collection", Kind::String),
            required("ord", Kind::Int32),
            optional("lsid", Kind::String),
            optional("txnNumber", Kind::Int64),
            optional("wallTime", Kind::Int64),
        ];
        let envelope = vec![
            json("before"),
            json("after"),
            Field::new("updateDescription", part("updatedescription", update).with_optional(true)),
            Field::new("source", source_schema(Flavor { name: "mongo", ..FLAVOR }, own)),
            optional("op", Kind::String),
            optional("ts_ms", Kind::Int64),
            transaction_field(),
        ];

        let topic = self.options.topic(id);
        let structure = |suffix: &str, fields| {
            Schema::new(Kind::Struct(fields))
                .with_name(Some(self.options.schema_names.schema_name(&format!("{topic}.{suffix}")).into()))
        };
        (topic.clone(), structure("Key", vec![required("id", Kind::String)]), structure("Envelope", envelope))
    }
}
