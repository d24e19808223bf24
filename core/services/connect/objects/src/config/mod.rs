//! The configuration of a task, and the keys that Klamm adds to both classes.

mod aiven;
mod confluent;
mod store;
#[cfg(test)]
mod tests;

use std::fmt::Display;

use jiff::tz::TimeZone;
use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, ConfigKey, Importance, Settings};
use klamm_schema::ModelOptions;
use klamm_service::Backoff;
use klamm_service::config::keys::{bounded, choice, flag, text};
use klamm_wire::compression::Codec;

use crate::format::{Output, avro};
use crate::naming::{self, Template};
use crate::store::StoreConfig;
use crate::time::{self, Clock, Schedule};

/// The prefix of Kafka's `ssl.*` keys.
pub(crate) const TLS_PREFIX: &str = "klamm.";
const BUFFER_BYTES: &str = "klamm.buffer.bytes";
const IDLE: &str = "klamm.rotate.idle.ms";
const JOURNAL_DIR: &str = "klamm.journal.dir";
const OVERWRITE: &str = "klamm.overwrite";
const MULTIPART_BYTES: &str = "klamm.multipart.bytes";
const AVRO_CODEC: &str = "avro.codec";
const CONNECT_METADATA: &str = "connect.meta.data";
const SCRUB_NAMES: &str = "scrub.invalid.names";
const UNUSED: &str = "Accepted for compatibility. It has no effect.";
/// The longest interval, which is a year.
const INTERVAL_MS_MAX: i64 = 366 * 86_400_000;

/// The connector whose keys a configuration has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    Confluent,
    Aiven,
}

impl Dialect {
    pub(crate) fn definition(self) -> ConfigDef {
        let own = match self {
            Self::Confluent => confluent::keys(),
            Self::Aiven => aiven::keys(),
        };
        own.into_iter().chain(store::keys()).chain(common_keys()).fold(ConfigDef::default(), ConfigDef::key)
    }

    pub(crate) fn bucket_key(self) -> &'static str {
        match self {
            Self::Confluent => confluent::STORE_KEYS.bucket,
            Self::Aiven => aiven::STORE_KEYS.bucket,
        }
    }

    pub(crate) fn parse(self, config: &Config, access: &Access) -> Result<SinkConfig, ConfigError> {
        match self {
            Self::Confluent => confluent::parse(config, &self.definition().parse(config)?, access),
            Self::Aiven => {
                let config = aiven::with_current_keys(config);
                aiven::parse(&config, &self.definition().parse(&config)?, access)
            }
        }
    }

    pub(crate) fn warnings(self, config: &Config) -> Vec<ConfigError> {
        if self == Self::Aiven { aiven::warnings(config) } else { Vec::new() }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct SinkConfig {
    pub(crate) store: StoreConfig,
    pub(crate) template: Template,
    pub(crate) clock: Clock,
    pub(crate) output: Output,
    pub(crate) rotation: Rotation,
    pub(crate) null_values: NullValues,
    pub(crate) common: Common,
}

impl SinkConfig {
    /// The directory of a connector's journals, with a final slash.
    pub(crate) fn journal_directory(&self, connector: &str) -> Result<String, ConfigError> {
        let mut directory = match &self.common.journal_directory {
            Some(directory) => format!("{}/", directory.trim_matches('/')),
            None => format!("{}{}/", self.template.directory(), crate::journal::DIRECTORY),
        };
        naming::escape(connector, &mut directory);
        match naming::check_key(&directory) {
            Ok(()) => Ok(directory + "/"),
            Err(reason) => {
                Err(invalid(JOURNAL_DIR, format!("The directory of the journals, {directory:?}, {reason}")))
            }
        }
    }
}

/// When the open files of a partition are closed, besides memory pressure and a new schema.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rotation {
    /// When they have this many records together.
    pub(crate) records: Option<u64>,
    /// Before a record whose time is this much later than that of their first.
    pub(crate) span_ms: Option<i64>,
    /// Before a record that needs another file.
    pub(crate) has_one_file: bool,
    pub(crate) schedule: Option<Schedule>,
    /// After this time without a record.
    pub(crate) idle_ms: Option<i64>,
    /// Before each commit of offsets.
    pub(crate) at_commits: bool,
}

/// What becomes of a record without a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NullValues {
    Write,
    Ignore,
    Fail,
}

#[derive(Clone, Debug)]
pub(crate) struct Common {
    pub(crate) buffer_bytes: usize,
    pub(crate) overwrites: bool,
    pub(crate) multipart_bytes: usize,
    pub(crate) backoff: Backoff,
    journal_directory: Option<String>,
}

impl Common {
    fn new(settings: &Settings, backoff: Backoff) -> Self {
        Self {
            buffer_bytes: settings.integer(BUFFER_BYTES).unwrap_or_default() as usize,
            overwrites: settings.boolean(OVERWRITE),
            multipart_bytes: settings.count(MULTIPART_BYTES) as usize,
            backoff,
            journal_directory: settings.given(JOURNAL_DIR).map(str::to_owned),
        }
    }
}

fn common_keys() -> [ConfigKey; 8] {
    [
        choice(AVRO_CODEC, avro::CODECS, "The compression of the blocks of Avro files."),
        flag(CONNECT_METADATA, "true", "Whether Avro schemas keep Connect's types in connect.* properties."),
        flag(SCRUB_NAMES, "false", "Whether characters that Avro forbids in names are replaced."),
        bounded(BUFFER_BYTES, "134217728", 1_024, 1 << 30, "The memory for the files of a task."),
        bounded(
            IDLE,
            "60000",
            -1,
            INTERVAL_MS_MAX,
            "The files of a partition are written after this time without a record. -1 is never.",
        ),
        text(
            JOURNAL_DIR,
            "The directory of the journals. The default is _klamm in the directory of the objects.",
        ),
        klamm_service::config::keys::number(
            MULTIPART_BYTES,
            "1048576",
            1,
            "The size from which an object is sent once, as a multipart upload.",
        ),
        flag(
            OVERWRITE,
            "false",
            "Whether an existing object with other content is replaced, instead of failing the task.",
        ),
    ]
}

fn unused(name: &str) -> ConfigKey {
    text(name, UNUSED).importance(Importance::Low)
}

fn positive(settings: &Settings, key: &str) -> Option<i64> {
    settings.integer(key).filter(|number| *number > 0)
}

/// The default is UTC.
fn zone(settings: &Settings, key: &str) -> Result<TimeZone, ConfigError> {
    settings
        .given(key)
        .map_or(Ok(TimeZone::UTC), |name| time::zone(name).map_err(|reason| invalid(key, reason)))
}

/// The codec of a key with Kafka's names for them, and its file extension.
fn codec(settings: &Settings, key: &str) -> (Codec, &'static str) {
    let codecs = [(Codec::Gzip, ".gz"), (Codec::Snappy, ".snappy"), (Codec::Zstd, ".zst")];
    codecs.into_iter().find(|(codec, _)| settings.is(key, codec.name())).unwrap_or((Codec::None, ""))
}

fn avro_options(settings: &Settings) -> avro::Options {
    let mut model = ModelOptions::default();
    (model.connect_metadata, model.scrub_names) =
        (settings.boolean(CONNECT_METADATA), settings.boolean(SCRUB_NAMES));
    let codec = avro::CODECS.iter().find(|codec| settings.is(AVRO_CODEC, codec));
    avro::Options { codec: codec.unwrap_or(&avro::CODECS[0]), model }
}

/// Refuses the keys of the original that Klamm does not implement, unless they are empty or have the given value.
fn refuse_unsupported(config: &Config, keys: &[(&str, &str)]) -> Result<(), ConfigError> {
    let is_set = |(key, allowed): &&(&str, &str)| {
        config
            .get(*key)
            .map(|value| value.trim())
            .is_some_and(|it| !it.is_empty() && !it.eq_ignore_ascii_case(allowed))
    };
    keys.iter().find(is_set).map_or(Ok(()), |(key, _)| {
        Err(ConfigError::new(*key, format!("Klamm does not support the configuration {key}. Remove it")))
    })
}

fn invalid(key: &str, reason: impl Display) -> ConfigError {
    ConfigError::new(key, format!("Invalid configuration {key}: {reason}"))
}
