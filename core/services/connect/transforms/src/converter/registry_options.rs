//! The keys of the converters that use a schema registry.

use klamm_connect_api::{ConfigDef, ConfigKey, ConfigType, Settings};
use klamm_schema::{Format, ModelOptions};
use klamm_schema_client::{Choice, SubjectNameStrategy};
use klamm_service::config::keys::flag;

use crate::converter::{Converter, Registered};
use crate::plugin::{Invalid, Origin, Part};

pub(super) const ENHANCED_AVRO: &str = "enhanced.avro.schema.support";
const URL: &str = "schema.registry.url";
const TOPIC_STRATEGY: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";

/// Keys that would change the data or its checks, each with the only supported value. An empty one means none.
const FIXED: &[(Option<Format>, &str, &str)] = &[
    (None, "generalized.sum.type.support", "false"),
    (None, "use.latest.with.metadata", ""),
    (None, "use.schema.guid", ""),
    (None, "context.name.strategy", "io.confluent.kafka.serializers.context.NullContextNameStrategy"),
    (None, "key.schema.id.serializer", "io.confluent.kafka.serializers.schema.id.PrefixSchemaIdSerializer"),
    (None, "value.schema.id.serializer", "io.confluent.kafka.serializers.schema.id.PrefixSchemaIdSerializer"),
    (None, "rule.executors", ""),
    (None, "proxy.host", ""),
    (Some(Format::Avro), "allow.optional.map.keys", "false"),
    (Some(Format::Avro), "discard.type.doc.default", "false"),
    (Some(Format::Avro), "flatten.singleton.unions", "true"),
    (Some(Format::Protobuf), "enhanced.protobuf.schema.support", "false"),
    (Some(Format::Protobuf), "int.for.enums", "false"),
    (Some(Format::Protobuf), "flatten.unions", "false"),
    (Some(Format::Protobuf), "wrapper.for.raw.primitives", "true"),
    (Some(Format::Protobuf), "generate.struct.for.nulls", "false"),
    (Some(Format::Protobuf), "generate.index.for.unions", "true"),
    (Some(Format::Json), "decimal.format", "BASE64"),
    (Some(Format::Json), "object.additional.properties", "true"),
    (Some(Format::Json), "use.optional.for.nonrequired", "false"),
    (Some(Format::Json), "flatten.singleton.unions", "false"),
];

#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) format: Format,
    pub(super) part: Part,
    pub(super) strategy: SubjectNameStrategy,
    pub(super) registers: bool,
    /// The registered schema to write with, in place of the one that follows from the data.
    pub(super) existing: Option<Choice>,
    pub(super) normalizes: bool,
    pub(super) replaces_null: bool,
    pub(super) is_enhanced: bool,
    pub(super) model: ModelOptions,
}

pub(super) fn definition(format: Format) -> ConfigDef {
    use ConfigType::{Class, Int, List, Password, String};
    let strategy = "TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy.";
    let common = [
        ConfigKey::new(URL, List, "The instances of the schema registry.").required(),
        ConfigKey::new("basic.auth.credentials.source", String, "URL or USER_INFO."),
        ConfigKey::new("basic.auth.user.info", Password, "USER:PASSWORD for the registry."),
        ConfigKey::new("schema.registry.basic.auth.user.info", Password, "The same as basic.auth.user.info."),
        ConfigKey::new("bearer.auth.credentials.source", String, "STATIC_TOKEN."),
        ConfigKey::new("bearer.auth.token", Password, "A bearer token for the registry."),
        flag("auto.register.schemas", "true", "Whether a new schema is registered."),
        flag("normalize.schemas", "false", "Whether the registry normalizes schemas."),
        flag("use.latest.version", "false", "Without auto.register.schemas: write with the latest version."),
        ConfigKey::new("use.schema.id", Int, "Without auto.register.schemas: write with this schema.")
            .default("-1"),
        ConfigKey::new("latest.cache.ttl.sec", Int, "How long the latest version is used.").default("60"),
        ConfigKey::new("key.subject.name.strategy", Class, strategy).default(TOPIC_STRATEGY),
        ConfigKey::new("value.subject.name.strategy", Class, strategy).default(TOPIC_STRATEGY),
        flag("connect.meta.data", "true", "Whether schemas keep Connect's types in connect.* properties."),
        flag(
            "scrub.invalid.names",
            "false",
            "Whether characters that the format forbids in names are replaced.",
        ),
        flag(
            "ignore.default.for.nullables",
            "false",
            "Whether a null is written although it has a default value.",
        ),
    ];
    let own = match format {
        Format::Avro => {
            vec![flag(ENHANCED_AVRO, "false", "Supported for schemas without unions of several types.")]
        }
        Format::Protobuf => vec![
            flag("optional.for.nullables", "false", "Whether an optional field is marked optional."),
            flag("wrapper.for.nullables", "false", "Whether an optional primitive has a wrapper type."),
        ],
        _ => {
            vec![flag("replace.null.with.default", "true", "Whether a null is written as its default value.")]
        }
    };
    let fixed = fixed(format)
        .map(|(key, value)| ConfigKey::new(key, String, "Only the default is supported.").default(value));
    common.into_iter().chain(own).chain(fixed).fold(ConfigDef::default(), ConfigDef::key)
}

pub(super) fn create(format: Format, settings: &Settings, origin: Origin<'_>) -> Result<Converter, Invalid> {
    if let Some((key, _)) = fixed(format).find(|(key, value)| !settings.is(key, value)) {
        return Err(Invalid::new(key, "only its default value is supported"));
    }
    let pairs = origin.config.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    let client =
        klamm_schema_client::Settings::from_properties(pairs).map_err(|reason| Invalid::new(URL, reason))?;
    let client = client.ok_or_else(|| Invalid::new(URL, "it is empty"))?;
    let key =
        if origin.part == Part::Key { "key.subject.name.strategy" } else { "value.subject.name.strategy" };
    let strategy = settings.text(key).and_then(SubjectNameStrategy::from_name);
    let unknown =
        || Invalid::new(key, "use TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy");
    let registers = settings.boolean("auto.register.schemas");
    let id = settings.integer("use.schema.id").filter(|id| *id >= 0).map(|id| Choice::Id(id as i32));
    let options = Options {
        format,
        part: origin.part,
        strategy: strategy.ok_or_else(unknown)?,
        registers,
        existing: id
            .or(settings.boolean("use.latest.version").then_some(Choice::Latest))
            .filter(|_| !registers),
        normalizes: settings.boolean("normalize.schemas"),
        replaces_null: !settings.boolean("ignore.default.for.nullables")
            && (format != Format::Json || settings.boolean("replace.null.with.default")),
        is_enhanced: format == Format::Avro && settings.boolean(ENHANCED_AVRO),
        model: model_options(format, settings),
    };
    Ok(Converter::Registry(Box::new(Registered::new(options, client))))
}

fn model_options(format: Format, settings: &Settings) -> ModelOptions {
    let mut model = ModelOptions::default();
    model.connect_metadata = settings.boolean("connect.meta.data");
    model.scrub_names = settings.boolean("scrub.invalid.names");
    if format == Format::Protobuf {
        model.optional_for_nullables = settings.boolean("optional.for.nullables");
        model.wrapper_for_nullables = settings.boolean("wrapper.for.nullables");
    }
    model
}

fn fixed(format: Format) -> impl Iterator<Item = (&'static str, &'static str)> {
    FIXED
        .iter()
        .filter(move |(only, ..)| only.is_none_or(|only| only == format))
        .map(|(_, key, value)| (*key, *value))
}
