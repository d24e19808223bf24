//! The configuration of a worker, under the keys of Kafka's `WorkerConfig` and `DistributedConfig`.

use std::fmt;

use bytes::Bytes;
use klamm_client::admin::NewTopic;
use klamm_connect_api::{Config, ConfigDef, ConfigError, ConfigType};
use klamm_connect_tasks::{Mode, RunnerSettings};
use klamm_service::DEFAULT_CLUSTER;
use klamm_service::config::keys::POSITIVE_OR_DEFAULT;
use klamm_service::config::{Format, Typed};
use klamm_wire::{Secret, Str};

use crate::flaw::WorkerFlaw;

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
    pub(crate) common: Common,
}

klamm_service::settings! {
    /// The coordinator's keys in both modes.
    #[derive(Clone, Debug)]
    pub(crate) struct Common {
        /// The names of the config providers.
        "config.providers" => pub(crate) providers: Vec<String>, Format::list();
        /// Whether the topics of each connector are recorded.
        "topic.tracking.enable" => pub(crate) tracks_topics: bool = true, Format::boolean();
        /// Whether the recorded topics can be reset.
        "topic.tracking.allow.reset" => pub(crate) allows_topic_reset: bool = true, Format::boolean();
        /// How long a task may take to stop.
        "task.shutdown.graceful.timeout.ms" => pub(crate) stop_timeout_ms: i64 = 5_000, number(0);
        /// Whether responses hide the secrets in configurations.
        "klamm.mask.enable" => pub(crate) masks_secrets: bool = true, Format::boolean();
        /// Whether failed connectors and tasks restart.
        "klamm.auto.restart.enable" => pub(crate) restarts: bool = false, Format::boolean();
        /// The wait before the first restart.
        "klamm.auto.restart.backoff.ms" => pub(crate) restart_backoff_ms: u32 = 1_000, number(1);
        /// The longest wait before a restart.
        "klamm.auto.restart.backoff.max.ms" => pub(crate) restart_backoff_max_ms: u32 = 300_000, number(1);
        /// A connector or task is quarantined after this many starts in a row that end in a panic or with the worker. 0 is never.
        "klamm.quarantine.starts" => pub(crate) quarantine_starts: u32 = 5, number(0);
        /// A run that lasts this long resets that count.
        "klamm.quarantine.probation.ms" => pub(crate) probation_ms: i64 = 10_000, number(1);
    }
}

klamm_service::settings! {
    /// The coordinator's keys in distributed mode.
    #[derive(Clone, Debug)]
    pub(crate) struct Distributed {
        /// The group of the workers.
        "group.id" => pub(crate) group_id: Str, Format::name().required();
        /// When a silent worker leaves the group.
        "session.timeout.ms" => pub(crate) session_timeout_ms: u32 = 10_000, number(1);
        /// The time between heartbeats.
        "heartbeat.interval.ms" => pub(crate) heartbeat_interval_ms: u32 = 3_000, number(1);
        /// How long a rebalance waits for a worker.
        "rebalance.timeout.ms" => pub(crate) rebalance_timeout_ms: u32 = 60_000, number(1);
        /// How long tasks wait for their worker.
        "scheduled.rebalance.max.delay.ms" => pub(crate) rebalance_delay_ms: i32 = 300_000, number(0);
        /// Eager works like compatible.
        "connect.protocol" => pub(crate) is_sessioned: bool = "sessioned",
            Format::choice(&["sessioned", "compatible", "eager"]).map(|protocol| protocol == "sessioned");
        /// For source tasks.
        "exactly.once.source.support" => pub(crate) has_transactional_leader: bool = "disabled",
            Format::choice(&["disabled", "preparing", "enabled"]).map(|support| support != "disabled");
        /// When the session key is replaced. 0 is never.
        "inter.worker.key.ttl.ms" => pub(crate) key_ttl_ms: i64 = 3_600_000, number(0);
        /// Accepted for compatibility: session keys are random bytes.
        "inter.worker.key.generation.algorithm" => _key_algorithm: &'static str = "HmacSHA256", Format::choice(ALGORITHMS);
        /// For signatures.
        "inter.worker.signature.algorithm" => pub(crate) signature_algorithm: String = "HmacSHA256",
            Format::choice(ALGORITHMS).map(String::from);
        /// For signatures.
        "inter.worker.verification.algorithms" => pub(crate) verification_algorithms: Vec<String> = "HmacSHA256", Format::list();
        /// Accepted for compatibility: session keys have 512 bits.
        "inter.worker.key.size" => _key_bits: u32, Format::range(1..=512).kind(ConfigType::Int);
    }
    other {
        pub(crate) config_topic: NewTopic = NewTopic { partitions: 1, replication_factor: 3, ..NewTopic::default() };
        pub(crate) status_topic: NewTopic = NewTopic { partitions: 5, replication_factor: 3, ..NewTopic::default() };
        pub(crate) key_seed: Secret = Secret(Bytes::new());
    }
    nested {
        /// The topic for configurations.
        "config.storage.topic" => config_topic.name, Format::name().required();
        /// Applies when the topic is created.
        "config.storage.replication.factor" => config_topic.replication_factor, replicas();
        /// The topic for statuses.
        "status.storage.topic" => status_topic.name, Format::name().required();
        /// Applies when the topic is created.
        "status.storage.replication.factor" => status_topic.replication_factor, replicas();
        /// Applies when the topic is created.
        "status.storage.partitions" => status_topic.partitions,
            Format::parsed().kind(ConfigType::Int).validator(POSITIVE_OR_DEFAULT);
    }
}

impl WorkerConfig {
    /// A worker of a distributed cluster. Session keys are derived from `key_seed`, which must come from the operating system's
    /// random number generator in production.
    ///
    /// # Errors
    /// A property is missing or invalid.
    pub fn distributed(properties: &Config, key_seed: [u8; 32]) -> Result<Self, ConfigError> {
        let distributed = Distributed::new(properties, key_seed)?;
        Ok(Self { distributed: Some(distributed), ..Self::common(properties, Mode::Distributed)? })
    }

    /// A worker without a group, which keeps configurations and statuses in memory.
    ///
    /// # Errors
    /// A property is missing or invalid.
    pub fn standalone(properties: &Config) -> Result<Self, ConfigError> {
        Self::common(properties, Mode::Standalone)
    }

    /// The keys of both modes.
    #[doc(hidden)]
    pub fn definition() -> ConfigDef {
        let runner = [Mode::Standalone, Mode::Distributed].map(RunnerSettings::definition);
        let definitions = [Common::definition(), Distributed::definition()].into_iter().chain(runner);
        definitions
            .flat_map(|definition| definition.keys().to_vec())
            .fold(ConfigDef::default(), ConfigDef::key)
    }

    /// Selects the keys that a worker reads in either mode, without those of the host and of the connection to Kafka.
    pub fn known_keys() -> impl Fn(&str) -> bool {
        let keys: Vec<String> = Self::definition().keys().iter().map(|key| key.name.clone()).collect();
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
        self.common.stop_timeout_ms
    }

    fn common(properties: &Config, mode: Mode) -> Result<Self, ConfigError> {
        let common = Common::from_config(properties)?;
        Ok(Self {
            cluster: DEFAULT_CLUSTER.into(),
            runner: RunnerSettings::from_properties(properties, mode)?,
            connectors: Vec::new(),
            is_authenticated: false,
            log_level: "INFO".into(),
            flaw: None,
            properties: properties.clone(),
            distributed: None,
            common,
        })
    }
}

impl Distributed {
    fn new(properties: &Config, key_seed: [u8; 32]) -> Result<Self, ConfigError> {
        let mut distributed = Self::from_config(properties)?;
        distributed.key_seed = Secret(Bytes::copy_from_slice(&key_seed));
        add_topic_configs(&mut distributed.config_topic, properties, "config.storage.");
        add_topic_configs(&mut distributed.status_topic, properties, "status.storage.");

        let offset = properties.get("offset.storage.topic").map_or("", |name| name.trim());
        let (config, status) = (&*distributed.config_topic.name, &*distributed.status_topic.name);
        if config == status || config == offset || status == offset {
            let message = "config.storage.topic, status.storage.topic and offset.storage.topic must differ";
            return Err(ConfigError::new("config.storage.topic", message));
        }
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

fn add_topic_configs(topic: &mut NewTopic, properties: &Config, prefix: &str) {
    let own = ["topic", "partitions", "replication.factor", "cleanup.policy"];
    let configs = properties.iter().filter_map(|(key, value)| {
        let name = key.strip_prefix(prefix).filter(|name| !own.contains(name))?;
        Some((name.into(), value.trim().into()))
    });
    topic.configs = configs.chain([("cleanup.policy".into(), "compact".into())]).collect();
}

/// Up to the largest of Java's `int`.
fn number<T: TryFrom<i64> + 'static>(least: i64) -> Format<T> {
    Format::range(least..=i32::MAX.into())
}

fn replicas() -> Format<i16> {
    Format::parsed().kind(ConfigType::Short).validator(POSITIVE_OR_DEFAULT)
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
