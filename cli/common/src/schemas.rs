//! Keys and values that have a schema in a registry, as JSON.
//!
//! The formats and the registry client are in `klamm-cli-services`, which declares them with [`register`]. So the lean binary does
//! not contain them, and a change to them does not rebuild this crate.

use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use clap::Args;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::producer::ProducerRecord;
use klamm_common::schema_validation::Validate;
use serde_json::json;

use crate::exit::{Exit, Failure};
use crate::properties::Properties;
use crate::service_profile;

const HEADING: &str = "Schemas";
const URL_VARIABLE: &str = "KLAMM_SCHEMA_REGISTRY";
/// The key of the registry's URL in a properties file.
pub const URL_KEY: &str = "schema.registry.url";

/// Creates a client from Confluent's client properties.
pub type Connect = fn(Vec<(String, String)>) -> Result<Arc<dyn Registry>, Failure>;
/// Converts JSON to a key or value with its frame.
pub type Encoder = Box<dyn Fn(&[u8]) -> Result<Bytes, String> + Send>;
/// Converts a record for printing. An error ends the command.
pub type Decoder = Box<dyn Fn(&ConsumerRecord) -> Result<ConsumerRecord, String>>;

/// Starts a broker's schema validator with Confluent's client properties.
#[doc(hidden)]
pub type StartValidator = fn(Vec<(String, String)>) -> Result<Validate, Failure>;

/// Set if this binary has support for schemas.
#[doc(hidden)]
pub static START_VALIDATOR: OnceLock<StartValidator> = OnceLock::new();
static CONNECT: OnceLock<Connect> = OnceLock::new();
static OF_CONSOLE: OnceLock<Arc<dyn Registry>> = OnceLock::new();

/// Declares the registry client of this binary, before any command runs.
pub fn register(connect: Connect) {
    CONNECT.get_or_init(|| connect);
}

/// A blocking client of a schema registry.
pub trait Registry: Debug + Send + Sync {
    /// Converts the key or the value of a record. `None` if it is null, or names no schema.
    fn decode(&self, record: &ConsumerRecord, part: Part) -> Option<Decoded>;

    /// The same without the names of Avro's union branches.
    #[doc(hidden)]
    fn decode_plain(&self, record: &ConsumerRecord, part: Part) -> Option<Decoded> {
        self.decode(record, part)
    }

    /// The encoder for a subject. `None` if the choice is the latest version, and the subject does not exist.
    ///
    /// # Errors
    /// The registry is unavailable, or the schema is unknown, invalid or incompatible.
    fn encoder(&self, subject: &str, schema: &SchemaChoice) -> Result<Option<Encoder>, Failure>;
}

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Part {
    /// `key` or `value`.
    pub fn name(self) -> &'static str {
        if self == Self::Key { "key" } else { "value" }
    }

    /// The default subject of this part in a topic.
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{}", self.name())
    }

    /// This part of a consumed record.
    pub fn of(self, record: &ConsumerRecord) -> Option<&Bytes> {
        if self == Self::Key { record.key.as_ref() } else { record.value.as_ref() }
    }

    /// Replaces this part of a consumed record.
    pub fn set(self, record: &mut ConsumerRecord, bytes: Bytes) {
        *(if self == Self::Key { &mut record.key } else { &mut record.value }) = Some(bytes);
    }

    /// Converts this part of a record from JSON. Null stays null.
    ///
    /// # Errors
    /// The JSON does not match the schema.
    pub fn encode(self, record: &mut ProducerRecord, encoder: &Encoder) -> Result<(), String> {
        if let Some(bytes) = if self == Self::Key { &mut record.key } else { &mut record.value } {
            *bytes = encoder(bytes)
                .map_err(|why| format!("the {} does not match its schema: {why}", self.name()))?;
        }
        Ok(())
    }
}

/// A key or value that names a schema.
#[derive(Clone, Debug)]
pub struct Decoded {
    /// The schema's id, or its guid.
    pub id: serde_json::Value,
    /// The JSON, or why there is none.
    pub json: Result<Bytes, String>,
    /// Whether the error is the registry's, so that a later attempt can succeed.
    pub is_retriable: bool,
}

impl Decoded {
    /// The id or guid as text.
    pub fn id_text(&self) -> String {
        self.id.as_str().map_or_else(|| self.id.to_string(), str::to_owned)
    }

    /// The JSON, or else an object with the id, the error and the `original` bytes.
    pub fn shown(&self, original: Option<&Bytes>) -> Bytes {
        self.json.clone().unwrap_or_else(|error| {
            let base64 = original.map(|bytes| STANDARD.encode(bytes));
            json!({"schema_id": self.id, "error": error, "base64": base64}).to_string().into()
        })
    }
}

/// The schema with which records are written. By default the latest version of the subject.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SchemaChoice {
    /// A file with a schema, which is registered.
    pub file: Option<PathBuf>,
    /// The id of a schema.
    pub id: Option<i32>,
    /// The name of a Protobuf message.
    pub message: Option<String>,
}

/// Where the schema registry is.
#[derive(Clone, Debug, Default, Args)]
#[group(id = "registry_options")]
pub struct RegistryOptions {
    /// Convert records with this registry [default: $KLAMM_SCHEMA_REGISTRY]
    #[arg(long, value_name = "URL", help_heading = HEADING)]
    pub schema_registry: Option<String>,
    /// A properties file with its URL, credentials and TLS settings
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub schema_registry_config: Option<PathBuf>,
}

impl RegistryOptions {
    /// The properties for a command that cannot work without a registry.
    #[doc(hidden)]
    pub fn required_properties(&self) -> Result<Vec<(String, String)>, Failure> {
        let mut properties = self.properties_or_profile()?;
        if properties.iter().all(|(key, _)| key != URL_KEY) {
            let found = service_profile::require("registry", self.schema_registry_config.as_deref(), None)?;
            properties.extend(found.get("url").map(|url| (URL_KEY.to_owned(), url.to_owned())));
        }
        Ok(properties)
    }

    /// The client properties. The URL is that of the option, else of the file, else of the environment.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn properties(&self) -> Result<Vec<(String, String)>, Failure> {
        let file =
            self.schema_registry_config.as_deref().map(Properties::read).transpose()?.unwrap_or_default();
        let default = std::env::var(URL_VARIABLE).ok().filter(|url| !url.is_empty());
        let url = self.schema_registry.clone().or(default.filter(|_| file.get(URL_KEY).is_none()));
        let url = url.as_deref().map(service_profile::with_scheme);
        let pairs = file.pairs().map(|(key, value)| (key.to_owned(), value.to_owned()));
        Ok(pairs.chain(url.map(|url| (URL_KEY.to_owned(), url))).collect())
    }

    /// The same, or those of the command's profile if it has this registry.
    #[doc(hidden)]
    pub fn properties_or_profile(&self) -> Result<Vec<(String, String)>, Failure> {
        let given = self.properties()?;
        if self.schema_registry_config.is_some() {
            return Ok(given);
        }
        let profile = service_profile::find("registry", None, given.first().map(|(_, url)| &**url))?;
        Ok(given
            .into_iter()
            .chain(profile.pairs().map(|(key, value)| (format!("schema.registry.{key}"), value.to_owned())))
            .collect())
    }

    /// The client, if a registry is configured. `--schema-registry ''` turns off the one of the environment.
    ///
    /// # Errors
    /// A setting is invalid, or the binary has no registry client.
    pub fn connect(&self) -> Result<Option<Arc<dyn Registry>>, Failure> {
        // A binary without the registry client can still use a profile that has a registry.
        self.connect_with(if CONNECT.get().is_some() {
            self.properties_or_profile()?
        } else {
            self.properties()?
        })
    }

    #[doc(hidden)]
    pub fn connect_with(
        &self,
        properties: Vec<(String, String)>,
    ) -> Result<Option<Arc<dyn Registry>>, Failure> {
        if properties.is_empty() || self.schema_registry.as_deref() == Some("") {
            return Ok(None);
        }
        let missing = || {
            Failure::new(
                Exit::Usage,
                "cannot use a schema registry",
                "this binary has no support for schemas",
            )
            .next("build it with the Cargo feature `schema`")
        };
        CONNECT.get().ok_or_else(missing)?(properties).map(Some)
    }

    /// Makes the configured registry that of this process's console, unless it has one.
    #[doc(hidden)]
    pub fn give_to_console(&self) -> Result<(), Failure> {
        if let Some(registry) = self.connect_with(self.properties()?)? {
            OF_CONSOLE.get_or_init(|| registry);
        }
        Ok(())
    }
}

/// The registry of this process's console.
pub fn of_console() -> Option<&'static dyn Registry> {
    OF_CONSOLE.get().map(|registry| &**registry)
}

#[doc(hidden)]
pub fn shared_of_console() -> Option<Arc<dyn Registry>> {
    OF_CONSOLE.get().cloned()
}

/// The schemas of produced records.
#[derive(Clone, Debug, Args)]
#[doc(hidden)]
pub struct ProduceSchemas {
    #[command(flatten)]
    #[doc(hidden)]
    pub registry: RegistryOptions,
    /// Register and use this schema (.avsc, .proto or .json) [default: the latest version of the subject]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    schema: Option<PathBuf>,
    /// Use the schema with this id
    #[arg(long, value_name = "ID", conflicts_with = "schema", help_heading = HEADING)]
    schema_id: Option<i32>,
    /// Subject of the values [default: TOPIC-value]
    #[arg(long, help_heading = HEADING)]
    subject: Option<String>,
    /// Protobuf message of the values [default: the first]
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    message: Option<String>,
    /// Register and use this schema for keys [default: the latest version of TOPIC-key, if it exists]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    key_schema: Option<PathBuf>,
}

impl ProduceSchemas {
    /// Most topics have no schema, so a registry that the user has not named must not stop the command.
    fn encoders_of_cluster(&self, topic: &str, has_keys: bool) -> Result<Vec<(Part, Encoder)>, Failure> {
        let Some(registry) = self.registry.connect()? else { return Ok(Vec::new()) };
        let mut encoders = Vec::new();
        for part in [Part::Value].into_iter().chain(has_keys.then_some(Part::Key)) {
            match registry.encoder(&part.subject(topic), &SchemaChoice::default()) {
                Ok(encoder) => encoders.extend(encoder.map(|encoder| (part, encoder))),
                Err(failure) if !encoders.is_empty() => return Err(failure),
                Err(failure) => {
                    crate::logging::say(&format!(
                        "warning: the records are written without a schema: {}: {}",
                        failure.what, failure.why
                    ));
                    break;
                }
            }
        }
        Ok(encoders)
    }

    /// The encoders for the records of a topic; none without a registry.
    #[doc(hidden)]
    pub fn encoders(&self, topic: &str, has_keys: bool) -> Result<Vec<(Part, Encoder)>, Failure> {
        let value =
            SchemaChoice { file: self.schema.clone(), id: self.schema_id, message: self.message.clone() };
        let files = [&self.schema, &self.key_schema].iter().any(|file| file.is_some());
        let names_schema = files || value.id.is_some() || value.message.is_some() || self.subject.is_some();
        // The registry of a profile does not make a schema mandatory.
        if !names_schema && self.registry.properties()?.is_empty() {
            return self.encoders_of_cluster(topic, has_keys);
        }
        let Some(registry) = self.registry.connect()? else {
            if names_schema {
                return Err(Failure::new(
                    Exit::Usage,
                    "cannot use a schema",
                    "no schema registry is configured",
                )
                .next("add --schema-registry URL"));
            }
            return Ok(Vec::new());
        };
        let subject = self.subject.clone().unwrap_or_else(|| Part::Value.subject(topic));
        let unknown = || {
            Failure::new(
                Exit::Failure,
                "cannot convert the values",
                format!("the subject {subject} has no schema"),
            )
            .next("register one with --schema FILE, or produce plain bytes with --schema-registry ''")
        };
        let mut encoders = vec![(Part::Value, registry.encoder(&subject, &value)?.ok_or_else(unknown)?)];
        if has_keys {
            let key = SchemaChoice { file: self.key_schema.clone(), ..SchemaChoice::default() };
            encoders.extend(
                registry.encoder(&Part::Key.subject(topic), &key)?.map(|encoder| (Part::Key, encoder)),
            );
        } else if self.key_schema.is_some() {
            return Err(Failure::new(Exit::Usage, "cannot use --key-schema", "the records have no keys")
                .next("add --key or --key-separator"));
        }
        Ok(encoders)
    }
}

/// The record with JSON in place of each part that names a schema, and what was found for those parts.
#[doc(hidden)]
pub fn decoded(registry: &dyn Registry, record: &ConsumerRecord) -> (ConsumerRecord, Vec<(Part, Decoded)>) {
    decoded_by(record, |part| registry.decode(record, part))
}

/// The same with the given decoder.
#[doc(hidden)]
pub fn decoded_by(
    record: &ConsumerRecord,
    decode: impl Fn(Part) -> Option<Decoded>,
) -> (ConsumerRecord, Vec<(Part, Decoded)>) {
    let parts = [Part::Key, Part::Value].into_iter();
    let found: Vec<_> = parts.filter_map(|part| Some((part, decode(part)?))).collect();
    let mut converted = record.clone();
    for (part, decoded) in &found {
        part.set(&mut converted, decoded.shown(part.of(record)));
    }
    (converted, found)
}
