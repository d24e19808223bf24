//! Confluent's `DatagenConnector`: random records of an Avro schema.

mod annotations;
mod compiler;
mod generator;
mod pattern;
mod task;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Connector, ConnectorClass, ConnectorType,
    Cx, Error, Position, Settings, Task, TaskContext, Validator,
};
use serde_json::{Map, Value as Json};

use crate::Fixed;
use compiler::Template;

const TOPIC: &str = "kafka.topic";
const MAX_INTERVAL: &str = "max.interval";
const ITERATIONS: &str = "iterations";
const QUICKSTART: &str = "quickstart";
const SCHEMA_STRING: &str = "schema.string";
const SCHEMA_FILENAME: &str = "schema.filename";
const KEY_FIELD: &str = "schema.keyfield";
/// A key of the configuration, and a field of an offset.
const RANDOM_SEED: &str = "random.seed";
/// A key of a task's configuration, and the field of its source partition.
const TASK_ID: &str = "task.id";

/// By name: the `key` field and the `schema`.
static QUICKSTARTS: LazyLock<Map<String, Json>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("quickstarts.json")).expect("the file is a JSON object")
});
static QUICKSTART_NAMES: LazyLock<Vec<&str>> =
    LazyLock::new(|| [""].into_iter().chain(QUICKSTARTS.keys().map(String::as_str)).collect());

#[derive(Debug)]
pub(crate) struct Datagen;

impl ConnectorClass for Datagen {
    fn name(&self) -> &str {
        "io.confluent.kafka.connect.datagen.DatagenConnector"
    }

    fn task_class(&self) -> &str {
        "io.confluent.kafka.connect.datagen.DatagenTask"
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        let text = |name, documentation| ConfigKey::new(name, ConfigType::String, documentation);
        let long = |name, documentation| ConfigKey::new(name, ConfigType::Long, documentation);
        let interval =
            long(MAX_INTERVAL, "The longest pause between two records, in milliseconds.").default("500");
        ConfigDef::default()
            .key(text(TOPIC, "The topic for the records.").required().validator(Validator::NonEmpty))
            .key(interval.validator(Validator::Range(i64::MIN, i32::MAX.into())))
            .key(
                long(ITERATIONS, "The number of records of each task. Below 1 there is no limit.")
                    .default("-1"),
            )
            .key(
                text(QUICKSTART, "The name of a built-in schema, such as users, pageviews or orders.")
                    .default("")
                    .validator(Validator::OneOf(&QUICKSTART_NAMES)),
            )
            .key(
                text(SCHEMA_STRING, "An Avro schema with arg.properties, in place of a quickstart.")
                    .default(""),
            )
            .key(
                text(SCHEMA_FILENAME, "A file with such a schema, in a directory that the worker allows.")
                    .default(""),
            )
            .key(text(KEY_FIELD, "The field that becomes the key. A quickstart has a default.").default(""))
            .key(long(RANDOM_SEED, "With a seed, the connector always generates the same records."))
    }

    fn accepts(&self, key: &str) -> bool {
        key == TASK_ID
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        let Ok(settings) = self.definition().parse(config) else { return Vec::new() };
        match source(&settings) {
            Ok(Source::File(_)) if access.directories.is_empty() => {
                vec![invalid(
                    SCHEMA_FILENAME,
                    format!("the worker allows no directory for files; use {SCHEMA_STRING}"),
                )]
            }
            Ok(_) => Vec::new(),
            Err(error) => vec![error],
        }
    }

    fn supports_exactly_once(&self, _: &Config) -> bool {
        true
    }

    fn check_offset(&self, partition: &Position, offset: Option<&Position>) -> Result<(), Error> {
        let Some(offset) = offset else { return Ok(()) };
        task::integer(partition, TASK_ID)?;
        task::Progress::from_offset(offset).map(drop)
    }

    fn connector(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        source(&self.definition().parse(config)?)?;
        let task = |id: u32| config.clone().into_iter().chain([(TASK_ID.into(), id.to_string())]).collect();
        Ok(Fixed::tasks((0..tasks_max).map(task).collect()))
    }

    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let settings = self.definition().parse(&context.config)?;
        Ok(Task::Source(Box::new(task::DatagenTask::new(cx, &settings, source(&settings)?, &context)?)))
    }
}

/// Where the schema comes from.
enum Source {
    Known(Template),
    File(String),
}

fn source(settings: &Settings) -> Result<Source, ConfigError> {
    let given = |key| settings.text(key).filter(|text| !text.is_empty());
    let key_field = given(KEY_FIELD);
    match [QUICKSTART, SCHEMA_STRING, SCHEMA_FILENAME].map(given) {
        [Some(name), None, None] => {
            let Some(quickstart) = QUICKSTARTS.get(&name.to_ascii_lowercase()) else {
                let names: Vec<&str> = QUICKSTARTS.keys().map(String::as_str).collect();
                return Err(invalid(QUICKSTART, format!("{name} is not one of {}", names.join(", "))));
            };
            let key_field = key_field.or(quickstart["key"].as_str());
            Template::new(QUICKSTART, &quickstart["schema"].to_string(), key_field).map(Source::Known)
        }
        [None, Some(text), None] => Template::new(SCHEMA_STRING, text, key_field).map(Source::Known),
        [None, None, Some(path)] => Ok(Source::File(path.into())),
        _ => Err(invalid(
            QUICKSTART,
            format!("set exactly one of {QUICKSTART}, {SCHEMA_STRING} and {SCHEMA_FILENAME}"),
        )),
    }
}

fn invalid(key: &str, reason: impl std::fmt::Display) -> ConfigError {
    ConfigError::new(key, format!("Invalid configuration {key}: {reason}"))
}
