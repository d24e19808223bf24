//! The configuration of a worker, under the keys of Kafka's `WorkerConfig` and `DistributedConfig`.

use std::fmt;

use bytes::Bytes;
use klamm_client::admin::NewTopic;
use klamm_connect_api::{Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Settings, Validator};
use klamm_connect_tasks::{Mode, RunnerSettings};
use klamm_service::DEFAULT_CLUSTER;
use klamm_wire::{Secret, Str};

use crate::flaw::WorkerFlaw;

const STORES: [&str; 2] = ["config", "status"];
/// The algorithms for session keys and signatures.
pub(crate) const ALGORITHMS: &[&str] = &["HmacSHA256", "HmacSHA384", "HmacSHA512"];

/// The state that an operator has requested for a connector.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum TargetState {
    /// The connector and its tasks run.
    #[default]
    Started,
    /// The tasks exist, and process no records.
    Paused,
    /// The connector has no tasks, and its offsets can be changed.
    Stopped,
}

impl TargetState {
    /// Parses a value of `initial_state`: `RUNNING`, `PAUSED` or `STOPPED`, in any case.
    pub fn from_initial_state(text: &str) -> Option<Self> {
        let states = [("RUNNING", Self::Started), ("PAUSED", Self::Paused), ("STOPPED", Self::Stopped)];
        states.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).map(|(_, state)| state)
    }
}

/// A connector that a worker creates or updates when it becomes the leader. An invalid one stops the worker.
#[derive(Clone)]
#[non_exhaustive]
pub struct DeclaredConnector {
    /// The configuration, with `name`.
    pub config: Config,
    /// The state with which it is created.
    pub initial_state: Option<TargetState>,
}

impl DeclaredConnector {
    /// A connector that runs.
    pub fn new(config: Config) -> Self {
        Self { config, initial_state: None }
    }
}

/// The configuration of a [`Worker`](crate::Worker).
#[derive(Clone)]
#[non_exhaustive]
pub struct WorkerConfig {
    /// The cluster of the worker's group, its internal topics and its tasks.
    pub cluster: Str,
    /// The settings of the tasks. Its cluster is replaced by the worker's.
    pub runner: RunnerSettings,
    /// The connectors of standalone mode, or of a dedicated cluster.
    pub connectors: Vec<DeclaredConnector>,
    /// Whether the host authenticates requests. Workers then send their signed requests to paths below `/internal`, which the
    /// host must leave open.
    pub is_authenticated: bool,
    /// The level of the root logger at the start, such as `INFO`.
    pub log_level: Str,
    /// An injected bug.
    pub flaw: Option<WorkerFlaw>,
    properties: Config,
    pub(crate) distributed: Option<Distributed>,
    pub(crate) providers: Vec<String>,
    pub(crate) masks_secrets: bool,
    pub(crate) tracks_topics: bool,
    pub(crate) allows_topic_reset: bool,
    pub(crate) stop_timeout_ms: i64,
    /// The first and the longest wait before an automatic restart.
    pub(crate) restart_backoff_ms: Option<(i64, i64)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Distributed {
    pub(crate) group_id: Str,
    pub(crate) config_topic: NewTopic,
    pub(crate) status_topic: NewTopic,
    pub(crate) session_timeout_ms: u32,
    pub(crate) heartbeat_interval_ms: u32,
    pub(crate) rebalance_timeout_ms: u32,
    pub(crate) rebalance_delay_ms: i32,
    pub(crate) is_sessioned: bool,
    pub(crate) has_transactional_leader: bool,
    pub(crate) key_seed: Secret,
    /// 0 means that a session key never expires.
    pub(crate) key_ttl_ms: i64,
    pub(crate) signature_algorithm: String,
    pub(crate) verification_algorithms: Vec<String>,
}

impl WorkerConfig {
    /// A worker of a distributed cluster. Session keys are derived from `key_seed`, which must come from the operating system's
    /// random number generator in production.
    ///
    /// # Errors
    /// A property is missing or invalid.
    pub fn distributed(properties: &Config, key_seed: [u8; 32]) -> Result<Self, ConfigError> {
        let settings = distributed_definition().parse(properties)?;
        let distributed = Distributed::new(properties, &settings, key_seed)?;
        Ok(Self { distributed: Some(distributed), ..Self::common(properties, Mode::Distributed)? })
    }

    /// A worker without a group, which keeps configurations and statuses in memory.
    ///
    /// # Errors
    /// A property is missing or invalid.
    pub fn standalone(properties: &Config) -> Result<Self, ConfigError> {
        Self::common(properties, Mode::Standalone)
    }

    /// Selects the keys that a worker reads in either mode, without those of the host and of the connection to Kafka.
    pub fn known_keys() -> impl Fn(&str) -> bool {
        let runner = [Mode::Standalone, Mode::Distributed].map(RunnerSettings::definition);
        let definitions = [common_definition(), distributed_definition()].into_iter().chain(runner);
        let keys: Vec<String> = definitions.flat_map(|it| it.keys().to_vec()).map(|key| key.name).collect();
        let prefixes = ["config.storage.", "status.storage.", "config.providers."];
        move |key| {
            keys.iter().any(|known| known == key)
                || prefixes.iter().any(|prefix| key.starts_with(prefix))
                || RunnerSettings::accepts(key)
        }
    }

    /// The properties from which it was read. They may contain secrets.
    pub fn properties(&self) -> &Config {
        &self.properties
    }

    /// `task.shutdown.graceful.timeout.ms`. A worker needs a few seconds more to stop.
    pub fn stop_timeout_ms(&self) -> i64 {
        self.stop_timeout_ms
    }

    fn common(properties: &Config, mode: Mode) -> Result<Self, ConfigError> {
        let settings = common_definition().parse(properties)?;
        let backoff_ms = (
            number(&settings, "klamm.auto.restart.backoff.ms"),
            number(&settings, "klamm.auto.restart.backoff.max.ms"),
        );
        Ok(Self {
            cluster: DEFAULT_CLUSTER.into(),
            runner: RunnerSettings::from_properties(properties, mode)?,
            connectors: Vec::new(),
            is_authenticated: false,
            log_level: "INFO".into(),
            flaw: None,
            properties: properties.clone(),
            distributed: None,
            providers: settings.list("config.providers").into_iter().map(str::to_owned).collect(),
            masks_secrets: settings.boolean("klamm.mask.enable"),
            tracks_topics: settings.boolean("topic.tracking.enable"),
            allows_topic_reset: settings.boolean("topic.tracking.allow.reset"),
            stop_timeout_ms: number(&settings, "task.shutdown.graceful.timeout.ms"),
            restart_backoff_ms: settings.boolean("klamm.auto.restart.enable").then_some(backoff_ms),
        })
    }
}

impl Distributed {
    fn new(properties: &Config, settings: &Settings, key_seed: [u8; 32]) -> Result<Self, ConfigError> {
        let text = |key| settings.text(key).unwrap_or_default();
        let [config_topic, status_topic] = STORES.map(|store| topic(properties, settings, store));
        let offset = properties.get("offset.storage.topic").map_or("", |name| name.trim());
        let (config, status) = (&*config_topic.name, &*status_topic.name);
        if config == status || config == offset || status == offset {
            let message = "config.storage.topic, status.storage.topic and offset.storage.topic must differ";
            return Err(ConfigError::new("config.storage.topic", message));
        }
        let distributed = Self {
            group_id: text("group.id").into(),
            config_topic,
            status_topic,
            session_timeout_ms: number(settings, "session.timeout.ms"),
            heartbeat_interval_ms: number(settings, "heartbeat.interval.ms"),
            rebalance_timeout_ms: number(settings, "rebalance.timeout.ms"),
            rebalance_delay_ms: number(settings, "scheduled.rebalance.max.delay.ms"),
            is_sessioned: settings.is("connect.protocol", "sessioned"),
            has_transactional_leader: !settings.is("exactly.once.source.support", "disabled"),
            key_seed: Secret(Bytes::copy_from_slice(&key_seed)),
            key_ttl_ms: number(settings, "inter.worker.key.ttl.ms"),
            signature_algorithm: text("inter.worker.signature.algorithm").to_owned(),
            verification_algorithms: (settings.list("inter.worker.verification.algorithms").into_iter())
                .map(str::to_owned)
                .collect(),
        };
        distributed.check().map(|()| distributed)
    }

    fn check(&self) -> Result<(), ConfigError> {
        let refuse = |key: &str, reason: &str| Err(ConfigError::new(key, format!("{key} {reason}")));
        if self.heartbeat_interval_ms >= self.session_timeout_ms {
            return refuse("heartbeat.interval.ms", "must be less than session.timeout.ms");
        }
        if !self.verification_algorithms.iter().any(|it| it.eq_ignore_ascii_case(&self.signature_algorithm)) {
            return refuse(
                "inter.worker.verification.algorithms",
                "must list inter.worker.signature.algorithm",
            );
        }
        Ok(())
    }
}

fn topic(properties: &Config, settings: &Settings, store: &str) -> NewTopic {
    let prefix = format!("{store}.storage.");
    let own = ["topic", "partitions", "replication.factor", "cleanup.policy"];
    let configs = properties.iter().filter_map(|(key, value)| {
        let name = key.strip_prefix(&prefix).filter(|name| !own.contains(name))?;
        Some((name.into(), value.trim().into()))
    });
    NewTopic {
        name: settings.text(&format!("{prefix}topic")).unwrap_or_default().into(),
        partitions: if store == "config" { 1 } else { number(settings, &format!("{prefix}partitions")) },
        replication_factor: number(settings, &format!("{prefix}replication.factor")),
        configs: configs.chain([("cleanup.policy".into(), "compact".into())]).collect(),
        ..NewTopic::default()
    }
}

fn number<T: TryFrom<i64>>(settings: &Settings, key: &str) -> T {
    let value = settings.integer(key).and_then(|value| value.try_into().ok());
    value.expect("the definition gives the key a default and a range")
}

fn flag(name: &str, default: &'static str, documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::Boolean, documentation).default(default)
}

fn duration(name: &str, least: i64, default: &'static str, documentation: &'static str) -> ConfigKey {
    let range = Validator::Range(least, i32::MAX.into());
    ConfigKey::new(name, ConfigType::Long, documentation).default(default).validator(range)
}

/// The first choice is the default.
fn choice(name: &str, choices: &'static [&'static str], documentation: &'static str) -> ConfigKey {
    ConfigKey::new(name, ConfigType::String, documentation)
        .default(choices[0])
        .validator(Validator::OneOf(choices))
}

fn common_definition() -> ConfigDef {
    let keys = [
        ConfigKey::new("config.providers", ConfigType::List, "The names of the config providers."),
        flag("topic.tracking.enable", "true", "Whether the topics of each connector are recorded."),
        flag("topic.tracking.allow.reset", "true", "Whether the recorded topics can be reset."),
        duration("task.shutdown.graceful.timeout.ms", 0, "5000", "How long a task may take to stop."),
        flag("klamm.mask.enable", "true", "Whether responses hide the secrets in configurations."),
        flag("klamm.auto.restart.enable", "false", "Whether failed connectors and tasks restart."),
        duration("klamm.auto.restart.backoff.ms", 1, "1000", "The wait before the first restart."),
        duration("klamm.auto.restart.backoff.max.ms", 1, "300000", "The longest wait before a restart."),
    ];
    keys.into_iter().fold(ConfigDef::default(), ConfigDef::key)
}

fn distributed_definition() -> ConfigDef {
    let name = |key: &str, documentation| {
        ConfigKey::new(key, ConfigType::String, documentation).required().validator(Validator::NonEmpty)
    };
    let count = |key: &str, kind, default| {
        let check = |text: &str| match text.parse::<i32>() {
            Ok(-1 | 1..) => Ok(()),
            _ => Err("Value must be positive, or -1 for the broker's default".into()),
        };
        ConfigKey::new(key, kind, "Applies when the topic is created.")
            .default(default)
            .validator(Validator::Custom(check))
    };
    let algorithms =
        ConfigKey::new("inter.worker.verification.algorithms", ConfigType::List, "For signatures.");
    let key_size = ConfigKey::new("inter.worker.key.size", ConfigType::Int, "Session keys have 512 bits.");
    let keys = [
        name("group.id", "The group of the workers."),
        count("status.storage.partitions", ConfigType::Int, "5"),
        duration("session.timeout.ms", 1, "10000", "When a silent worker leaves the group."),
        duration("heartbeat.interval.ms", 1, "3000", "The time between heartbeats."),
        duration("rebalance.timeout.ms", 1, "60000", "How long a rebalance waits for a worker."),
        duration("scheduled.rebalance.max.delay.ms", 0, "300000", "How long tasks wait for their worker."),
        choice("connect.protocol", &["sessioned", "compatible", "eager"], "Eager works like compatible."),
        choice("exactly.once.source.support", &["disabled", "preparing", "enabled"], "For source tasks."),
        duration("inter.worker.key.ttl.ms", 0, "3600000", "When the session key is replaced."),
        choice("inter.worker.key.generation.algorithm", ALGORITHMS, "For session keys."),
        choice("inter.worker.signature.algorithm", ALGORITHMS, "For signatures."),
        algorithms.default(ALGORITHMS[0]),
        key_size.validator(Validator::Range(1, 512)),
    ];
    let topics = STORES.into_iter().flat_map(|store| {
        let factor = count(&format!("{store}.storage.replication.factor"), ConfigType::Short, "3");
        [name(&format!("{store}.storage.topic"), "An internal topic."), factor]
    });
    keys.into_iter().chain(topics).fold(ConfigDef::default(), ConfigDef::key)
}

/// Shows no values, because they may be secrets.
impl fmt::Debug for DeclaredConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DeclaredConnector").field("name", &self.config.get("name")).finish_non_exhaustive()
    }
}

/// Shows no properties, because they may be secrets.
impl fmt::Debug for WorkerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("WorkerConfig");
        fields.field("cluster", &self.cluster).field("distributed", &self.distributed).finish_non_exhaustive()
    }
}
