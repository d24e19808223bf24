//! The settings of a server. Each field names its property.

use std::collections::BTreeMap;

use klamm_common::security::sasl::Mechanism;
use klamm_service::Str;
use klamm_service::http::HeaderValue;
use klamm_sql::{PersistentQuery, ProcessingLog, Settings};
use klamm_streams_runtime::{Guarantee, RegistrySettings, ThreadConfig};

use crate::error::{Code, Error};
use crate::flaw::Flaw;

/// The letters of a query's id that become a part of its group's id.
const ID_LETTERS_MAX: usize = 80;

/// The settings of a [`Server`](crate::Server). Durations are in milliseconds.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    /// `ksql.service.id`. Servers with the same id share their statements and their work.
    pub service_id: Str,
    /// The defaults of the settings that `SET` can change.
    pub settings: Settings,
    /// The template for the stream thread of each query, with the schema registry. The server sets the application id, the key
    /// prefix, and what `settings` has.
    pub thread: ThreadConfig,
    /// The settings of each query's group on the broker, such as `streams.num.standby.replicas`.
    pub group_configs: BTreeMap<Str, Str>,
    /// `ksql.connect.url`.
    pub connect: Option<Connect>,
    /// Set if requests act with the Kafka credentials of their callers. A password is presented with this mechanism.
    pub caller_mechanism: Option<Mechanism>,
    /// `ksql.internal.topic.replicas`; by default 3, or the number of brokers if that is less.
    pub command_replicas: Option<i16>,
    /// `ksql.internal.topic.min.insync.replicas`; by default a majority of three or more replicas, and otherwise 1.
    pub command_min_isr: Option<i16>,
    /// `ksql.logging.processing.*`.
    pub processing_log: ProcessingLogConfig,
    /// `ksql.max.push.queries`. `PRINT` and pull queries on streams count too.
    pub push_queries_max: usize,
    /// `ksql.query.pull.max.concurrent.requests`.
    pub pull_queries_max: usize,
    /// `klamm.sql.max.clients`: the number of different credentials with open Kafka clients.
    pub callers_max: usize,
    /// `klamm.sql.client.max.age.ms`: after this time, new requests get new clients, so that their credentials are verified again.
    #[doc(hidden)]
    pub client_age_ms: u32,
    /// `klamm.max.request.body.size`.
    pub body_bytes_max: usize,
    /// `klamm.sql.statement.timeout.ms`.
    pub statement_timeout_ms: u32,
    /// `klamm.sql.pull.timeout.ms`: how long a pull query waits for a partition of its table.
    pub pull_timeout_ms: u32,
    /// `ksql.query.retry.backoff.initial.ms`: the wait before a failed query starts again. It doubles with each failure.
    pub retry_initial_ms: u32,
    /// `ksql.query.retry.backoff.max.ms`.
    pub retry_max_ms: u32,
    /// `klamm.sql.queries.run`. Without it, this server quarantines every persistent query, and still takes statements.
    pub runs_queries: bool,
    /// `ksql.authorization.cache.expiry.time.secs`: how long a permission counts after a broker has confirmed it.
    pub authorization_cache_ms: u32,
    /// `access.control.allow.origin`: the web pages that may send requests. `*` is any.
    pub allowed_origins: Vec<String>,
    /// A fault for the simulator: the query that writes to this topic panics. It needs the Cargo feature `flaws`.
    #[doc(hidden)]
    pub panicking_sink: Option<String>,
    /// An injected bug.
    pub flaw: Option<Flaw>,
}

/// Where Kafka Connect is.
#[derive(Clone, Debug)]
pub struct Connect {
    /// Its URL, without a final slash.
    pub url: String,
    /// The `Authorization` header.
    pub authorization: Option<HeaderValue>,
}

/// The topic and the stream with the errors of queries.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ProcessingLogConfig {
    /// `topic.auto.create`. Without it and without `topic`, there is no processing log.
    pub creates_topic: bool,
    /// `topic.name`; by default the service id and `ksql_processing_log`.
    pub topic: Option<Str>,
    /// `topic.partitions`.
    pub partitions: i32,
    /// `topic.replication.factor`; by default that of the command topic.
    pub replicas: Option<i16>,
    /// `stream.auto.create`.
    pub creates_stream: bool,
    /// `stream.name`.
    pub stream: String,
    /// `rows.include`: whether an entry has the record that has caused it.
    pub includes_rows: bool,
}

impl Default for Config {
    fn default() -> Self {
        let mut thread = ThreadConfig::new("query");
        // Half of the host's time for a shutdown is left for this.
        thread.close_timeout_ms = 4_000;
        thread.first_heartbeat_ms = Some(50);
        thread.allow_orphaned_state = true;
        Self {
            service_id: "default_".into(),
            settings: Settings::default(),
            thread,
            group_configs: [("streams.initial.rebalance.delay.ms".into(), "0".into())].into(),
            connect: None,
            caller_mechanism: None,
            command_replicas: None,
            command_min_isr: None,
            processing_log: ProcessingLogConfig {
                creates_topic: true,
                topic: None,
                partitions: 1,
                replicas: None,
                creates_stream: true,
                stream: "KSQL_PROCESSING_LOG".into(),
                includes_rows: false,
            },
            push_queries_max: 100,
            pull_queries_max: 512,
            callers_max: 256,
            client_age_ms: 300_000,
            body_bytes_max: 16 << 20,
            statement_timeout_ms: 30_000,
            pull_timeout_ms: 20_000,
            retry_initial_ms: 1_000,
            retry_max_ms: 60_000,
            authorization_cache_ms: 30_000,
            allowed_origins: Vec::new(),
            runs_queries: true,
            panicking_sink: None,
            flaw: None,
        }
    }
}

impl Config {
    /// Whether the settings fit together.
    ///
    /// # Errors
    /// A sentence that names the setting.
    pub fn check(&self) -> Result<(), String> {
        let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if !(1..=64).contains(&self.service_id.len()) || !self.service_id.chars().all(is_legal) {
            return Err(
                "ksql.service.id is a part of topic names, so use 1 to 64 letters, digits, '.', '_' and '-'"
                    .into(),
            );
        }
        self.check_settings(&self.settings).map_err(|error| error.message)
    }

    /// The topic with the statements.
    pub fn command_topic(&self) -> Str {
        format!("{}_command_topic", self.prefix()).into()
    }

    /// The id of a query's streams group, which is also the prefix of its internal topics. No two queries have the same.
    pub fn group_id(&self, query: &PersistentQuery) -> Str {
        let number = format!("_{}", query.number);
        let name = query.id.strip_suffix(&number).unwrap_or(&query.id);
        let legal = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '_' };
        let mut name: String = name.chars().take(ID_LETTERS_MAX).map(legal).collect();
        if self.has_flaw(Flaw::ReplaceStartsOver) {
            name.push_str(&"_".repeat(query.revision as usize));
        }
        format!("{}query_{name}{number}", self.prefix()).into()
    }

    /// Rejects settings with which a stream thread would not start.
    pub(crate) fn check_settings(&self, settings: &Settings) -> Result<(), Error> {
        self.thread_config("query".into(), settings).check().map_err(|reason| Code::STATEMENT.because(reason))
    }

    /// For `SHOW PROPERTIES`. It has no credentials.
    pub(crate) fn list(&self) -> Vec<(&'static str, Option<String>)> {
        let standbys = self.group_configs.get("streams.num.standby.replicas");
        vec![
            ("ksql.connect.url", self.connect.as_ref().map(|connect| connect.url.clone())),
            ("ksql.logging.processing.topic.name", self.processing_topic().map(|topic| topic.to_string())),
            ("ksql.max.push.queries", Some(self.push_queries_max.to_string())),
            ("ksql.query.pull.max.concurrent.requests", Some(self.pull_queries_max.to_string())),
            ("ksql.query.retry.backoff.initial.ms", Some(self.retry_initial_ms.to_string())),
            ("ksql.query.retry.backoff.max.ms", Some(self.retry_max_ms.to_string())),
            (
                "ksql.schema.registry.url",
                self.thread.registry.as_ref().map(|registry| registry.urls.join(",")),
            ),
            ("ksql.service.id", Some(self.service_id.to_string())),
            ("ksql.streams.num.standby.replicas", standbys.map(ToString::to_string)),
        ]
    }

    /// The start of the names of all its internal topics and groups.
    pub(crate) fn prefix(&self) -> String {
        format!("_confluent-ksql-{}", self.service_id)
    }

    pub(crate) fn processing_topic(&self) -> Option<Str> {
        let default = || format!("{}ksql_processing_log", self.service_id).into();
        self.processing_log.topic.clone().or_else(|| self.processing_log.creates_topic.then(default))
    }

    pub(crate) fn processing_log(&self) -> ProcessingLog {
        let to_topic = |topic: Str| ProcessingLog::to_topic(&topic, self.processing_log.includes_rows);
        self.processing_topic().map_or_else(ProcessingLog::off, to_topic)
    }

    pub(crate) fn registry(&self) -> Result<&RegistrySettings, Error> {
        let why = "the statement needs a schema registry: set ksql.schema.registry.url on the server";
        self.thread.registry.as_ref().ok_or_else(|| Code::STATEMENT.because(why))
    }

    /// The settings of a registry client that has a user's permissions.
    pub(crate) fn registry_for(
        &self,
        actor: Option<&klamm_service::access::Actor>,
    ) -> Option<klamm_schema_client::Settings> {
        let mut settings = self.thread.registry.clone()?;
        settings.on_behalf_of = actor.cloned();
        settings.is_signed = true;
        Some(settings)
    }

    pub(crate) fn thread_config(&self, application_id: Str, settings: &Settings) -> ThreadConfig {
        let number = |name: &str| settings.number(name).map(|value| value.clamp(-1, i32::MAX.into()));
        let mut thread = self.thread.clone();
        thread.application_id = application_id;
        crate::client_settings::apply(settings, &mut thread);
        thread.commit_interval_ms = number("commit.interval.ms").map(|value| value as u32);
        thread.max_task_idle_ms = number("max.task.idle.ms").unwrap_or(0);
        if let Some(bytes) = number("statestore.cache.max.bytes").or(number("cache.max.bytes.buffering")) {
            thread.task.budget.cache_bytes = (bytes as usize).min(self.thread.task.budget.memory_bytes);
        }
        if settings.get("processing.guarantee").is_some_and(|name| name.starts_with("exactly_once")) {
            thread.guarantee = Guarantee::ExactlyOnce;
        }
        thread
    }

    pub(crate) fn has_flaw(&self, flaw: Flaw) -> bool {
        cfg!(feature = "flaws") && self.flaw == Some(flaw)
    }
}
