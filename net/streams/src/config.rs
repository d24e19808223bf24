//! The configuration of an application, as its author writes it.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use klamm_net_client::config::properties::Properties;
use klamm_net_client::config::secrets::check_swallowed;
use klamm_streams_core::{ErrorHandler, TaskConfig};

use crate::error::StreamsError;

/// Settings under Kafka Streams' property names, with methods for the common ones. The last value of a key applies, and all
/// are checked by [`crate::KafkaStreams::start`]. `docs/use/streams/README.md` lists them.
#[derive(Clone, Default)]
pub struct StreamsConfig {
    pub(crate) pairs: Vec<(String, String)>,
    pub(crate) task: TaskConfig,
}

impl StreamsConfig {
    /// `application.id` and `bootstrap.servers`.
    pub fn new(application_id: impl fmt::Display, bootstrap_servers: impl fmt::Display) -> Self {
        Self::default().set("application.id", application_id).set("bootstrap.servers", bootstrap_servers)
    }

    /// Sets any property.
    #[must_use]
    pub fn set(mut self, key: impl Into<String>, value: impl fmt::Display) -> Self {
        self.pairs.push((key.into().trim().to_owned(), value.to_string().trim().to_owned()));
        self
    }

    /// Sets the properties in a file.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn with_file(self, file: impl AsRef<Path>) -> Result<Self, StreamsError> {
        let properties = Properties::read(file.as_ref())?;
        check_swallowed(&properties)?;
        Ok(properties.pairs().fold(self, |config, (key, value)| config.set(key, value)))
    }

    /// Sets the properties on the program's command line. Each argument is `KEY=VALUE`, or the name of a properties file.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn with_arguments(self) -> Result<Self, StreamsError> {
        std::env::args_os().skip(1).try_fold(self, |config, argument| {
            match argument.to_str().and_then(|text| text.split_once('=')) {
                Some((key, value)) => Ok(config.set(key, value)),
                None => config.with_file(argument),
            }
        })
    }

    /// `processing.guarantee=exactly_once_v2`.
    #[must_use]
    pub fn exactly_once(self) -> Self {
        self.set("processing.guarantee", "exactly_once_v2")
    }

    /// `num.stream.threads`.
    #[must_use]
    pub fn threads(self, count: usize) -> Self {
        self.set("num.stream.threads", count)
    }

    /// `state.dir`. Each running instance of an application needs its own.
    #[must_use]
    pub fn state_dir(self, directory: impl Into<PathBuf>) -> Self {
        self.set("state.dir", directory.into().display())
    }

    /// `commit.interval.ms`.
    #[must_use]
    pub fn commit_interval(self, interval: Duration) -> Self {
        self.set("commit.interval.ms", interval.as_millis())
    }

    /// `errors.dead.letter.queue.topic.name`: receives the records that a handler skips.
    #[must_use]
    pub fn dead_letter_topic(self, topic: &str) -> Self {
        self.set("errors.dead.letter.queue.topic.name", topic)
    }

    /// Decides about an input record that cannot be decoded.
    #[must_use]
    pub fn deserialization_handler(mut self, handler: ErrorHandler) -> Self {
        self.task.deserialization_handler = handler;
        self
    }

    /// Decides about an error or a panic in a processor.
    #[must_use]
    pub fn processing_handler(mut self, handler: ErrorHandler) -> Self {
        self.task.processing_handler = handler;
        self
    }

    /// Decides about an output record that cannot be encoded.
    #[must_use]
    pub fn serialization_handler(mut self, handler: ErrorHandler) -> Self {
        self.task.serialization_handler = handler;
        self
    }

    /// The value of a property.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.pairs.iter().rev().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }
}

/// Without the values, because any of them may be a password.
impl fmt::Debug for StreamsConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.pairs.iter().map(|(key, _)| key)).finish()
    }
}
