//! The keys of MongoDB's sink. Each can be set for one topic, as `topic.override.TOPIC.KEY`.

use klamm_common::config::SecretText;
use klamm_connect_api::{Config, ConfigError};
use klamm_connect_sinks::formats::at_least;
use klamm_service::config::{Format, Typed as _};
use klamm_service::{Str, settings};
use serde::Deserialize;

use crate::projection::Projection;

const PROJECTIONS: &[&str] = &["", "none", "allowlist", "blocklist", "whitelist", "blacklist"];
const IDS: &[&str] = &[
    "BsonOidStrategy",
    "FullKeyStrategy",
    "KafkaMetaDataStrategy",
    "PartialKeyStrategy",
    "PartialValueStrategy",
    "ProvidedInKeyStrategy",
    "ProvidedInValueStrategy",
    "UuidProvidedInKeyStrategy",
    "UuidProvidedInValueStrategy",
    "UuidStrategy",
];
const MODELS: &[&str] = &[
    "DefaultWriteModelStrategy",
    "DeleteOneBusinessKeyStrategy",
    "DeleteOneDefaultStrategy",
    "DeleteOneTombstoneBusinessKeyStrategy",
    "InsertOneDefaultStrategy",
    "ReplaceOneBusinessKeyStrategy",
    "ReplaceOneDefaultStrategy",
    "UpdateOneBusinessKeyTimestampStrategy",
    "UpdateOneDefaultStrategy",
    "UpdateOneTimestampsStrategy",
];
const PROCESSORS: &[&str] = &[
    "DocumentIdAdder",
    "AllowListKeyProjector",
    "AllowListValueProjector",
    "BlockListKeyProjector",
    "BlockListValueProjector",
    "WhitelistKeyProjector",
    "WhitelistValueProjector",
    "BlacklistKeyProjector",
    "BlacklistValueProjector",
    "KafkaMetaAdder",
    "NullFieldValueRemover",
    "RenameByMapping",
];
const HANDLERS: &[&str] = &[
    "debezium.mongodb.ChangeStreamHandler",
    "mongodb.ChangeStreamHandler",
    "MongoDbHandler",
    "RdbmsHandler",
    "MysqlHandler",
    "PostgresHandler",
    "",
];

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Renaming {
    pub(super) old_name: String,
    pub(super) new_name: String,
}

settings! {
    #[derive(Clone, Debug)]
    pub(super) struct Settings {
        /// The connection string.
        "connection.uri" => pub(super) uri: Option<SecretText>, crate::connection::uri();
        /// The database.
        "database" => pub(super) database: Str, Format::name().required();
        /// The collection. The default is the topic's name.
        "collection" => pub(super) collection: String, Format::parsed();
        /// Where _id comes from.
        "document.id.strategy" => pub(super) id: &'static str = "BsonOidStrategy", class(IDS);
        /// Whether that replaces an _id which the value has.
        "document.id.strategy.overwrite.existing" => pub(super) replaces_id: bool = false, Format::boolean();
        /// The type of the ids of UuidStrategy.
        "document.id.strategy.uuid.format" => pub(super) uuid_format: &'static str = "string", Format::choice(&["string", "binary"]);
        /// Whether PartialKeyStrategy keeps or removes the listed fields.
        "document.id.strategy.partial.key.projection.type" => id_key_type: &'static str, Format::choice(PROJECTIONS);
        /// Those fields.
        "document.id.strategy.partial.key.projection.list" => id_key_list: Vec<String>, Format::list();
        /// Whether PartialValueStrategy keeps or removes the listed fields.
        "document.id.strategy.partial.value.projection.type" => id_value_type: &'static str, Format::choice(PROJECTIONS);
        /// Those fields.
        "document.id.strategy.partial.value.projection.list" => id_value_list: Vec<String>, Format::list();
        /// How a document is written. The default replaces or inserts it.
        "writemodel.strategy" => pub(super) model: &'static str = "DefaultWriteModelStrategy", class(MODELS);
        /// Whether a tombstone deletes its document.
        "delete.on.null.values" => pub(super) deletes: bool = false, Format::boolean();
        /// How that document is found.
        "delete.writemodel.strategy" => pub(super) delete_model: &'static str = "DeleteOneDefaultStrategy", class(&MODELS[1..4]);
        /// The steps that change a document before it is written.
        "post.processor.chain" => pub(super) processors: Vec<&'static str>, Format::with(|text| Format::list().parse(text)?.iter().map(|name| class(PROCESSORS).parse(name)).collect());
        /// Whether the key's projector keeps or removes the listed fields.
        "key.projection.type" => key_type: &'static str = "none", Format::choice(PROJECTIONS);
        /// Those fields.
        "key.projection.list" => key_list: Vec<String>, Format::list();
        /// Whether the value's projector keeps or removes the listed fields.
        "value.projection.type" => value_type: &'static str = "none", Format::choice(PROJECTIONS);
        /// Those fields.
        "value.projection.list" => value_list: Vec<String>, Format::list();
        /// For RenameByMapping: a JSON array of objects with oldName, such as value.a.b, and newName.
        "field.renamer.mapping" => pub(super) renamings: Vec<Renaming>, Format::with(|text| serde_json::from_str(if text.is_empty() { "[]" } else { text }).map_err(|error| error.to_string()));
        /// Applies the change events of Debezium or of MongoDB's source, instead of storing them.
        "change.data.capture.handler" => pub(super) handler: &'static str, class(HANDLERS);
        /// The records of one write. 0 is no limit.
        "max.batch.size" => pub(super) batch_records: usize = 0, at_least(0);
        /// Whether records that cannot be written are skipped, whatever errors.tolerance is.
        "mongo.errors.tolerance" => pub(super) tolerance: &'static str = "none", Format::choice(&["none", "all", "data"]);
    }
    other {
        /// Of key and value.
        pub(super) projections: [Option<Projection>; 2] = [None, None];
        pub(super) id_projection: Option<Projection> = None;
        pub(super) replaces_null: bool = true;
    }
}

/// One of the connector's own classes, with or without its package.
pub(crate) fn class(names: &'static [&'static str]) -> Format<&'static str> {
    Format::with(move |text| {
        let found = names.iter().find(|name| {
            text == **name || (text.starts_with("com.mongodb.kafka.") && text.ends_with(&format!(".{name}")))
        });
        found.copied().ok_or_else(|| format!("expected one of the classes {}", names.join(" ").trim()))
    })
}

fn projection<'a>(kind: &str, list: &'a [String], kept: Option<&'a str>) -> Option<Projection> {
    let (keeps, list) = (matches!(kind, "allowlist" | "whitelist"), list.iter().map(String::as_str));
    kind.ends_with("list").then(|| {
        Projection::new(list.filter(|path| Some(*path) != kept).chain(kept.filter(|_| keeps)), keeps)
    })
}

impl Settings {
    pub(super) fn parse(config: &Config) -> Result<Self, ConfigError> {
        let mut settings = Self::from_config(config)?;
        let Self { key_type, ref key_list, value_type, ref value_list, id, .. } = settings;
        settings.id_projection = match id {
            "PartialKeyStrategy" => projection(settings.id_key_type, &settings.id_key_list, None)
                .or(projection(key_type, key_list, None)),
            "PartialValueStrategy" => projection(settings.id_value_type, &settings.id_value_list, None)
                .or(projection(value_type, value_list, None)),
            _ => None,
        };
        settings.projections =
            [projection(key_type, key_list, Some("_id")), projection(value_type, value_list, Some("_id"))];

        if id.starts_with("Partial") && settings.id_projection.is_none() {
            return Err(ConfigError::new(
                "document.id.strategy",
                format!("{id} needs a projection.type and a projection.list"),
            ));
        }
        if settings.deletes
            && !id.contains("Key")
            && settings.handler.is_empty()
            && settings.delete_model == "DeleteOneDefaultStrategy"
        {
            return Err(ConfigError::new(
                "delete.on.null.values",
                "delete.on.null.values needs a document.id.strategy that uses the key",
            ));
        }
        if !settings.processors.contains(&"DocumentIdAdder") {
            settings.processors.insert(0, "DocumentIdAdder");
        }
        settings.replaces_null = klamm_connect_transforms::PlainJson::is_null_replaced(config);
        Ok(settings)
    }
}
