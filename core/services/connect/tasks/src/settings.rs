//! The keys of a worker that concern its tasks.

use std::fmt;

use klamm_client::admin::NewTopic;
use klamm_connect_api::client::with_prefix;
use klamm_connect_api::{Access, Config, ConfigDef, ConfigError, ConfigKey, ConfigType, Settings, Validator};
use klamm_connect_transforms::{DEFAULT_REGISTRY, with_default_registry};
use klamm_service::DEFAULT_CLUSTER;
use klamm_service::config::Typed as _;
use klamm_service::config::keys::POSITIVE_OR_DEFAULT;
use klamm_wire::Str;

use crate::budget::Budget;
use crate::clients::{self, Role};
use crate::flaw::Flaw;

pub(crate) const CONVERTERS: [&str; 3] = ["key.converter", "value.converter", "header.converter"];
const POLICY: &str = "connector.client.config.override.policy";
const ALLOWLIST: &str = "connector.client.config.override.allowlist";
const OFFSETS_FILE: &str = "offset.storage.file.filename";
const OFFSETS_TOPIC: &str = "offset.storage.topic";
const EXACTLY_ONCE: &str = "exactly.once.source.support";

/// How a worker keeps its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mode {
    /// Alone, with source offsets in a file.
    Standalone,
    /// In a group, with source offsets in a topic.
    Distributed,
}

/// `exactly.once.source.support`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExactlyOnce {
    /// No transactions.
    Disabled,
    /// The leader writes in transactions and can fence tasks, but tasks use no transactions yet.
    Preparing,
    /// Source tasks write records and offsets in transactions.
    Enabled,
}

/// What all runners of a worker share.
#[derive(Clone)]
#[non_exhaustive]
pub struct RunnerSettings {
    /// The cluster of the host that tasks use unless their properties name another. The default cluster by default.
    pub cluster: Str,
    /// Whether source tasks use transactions.
    pub exactly_once: ExactlyOnce,
    /// What connectors may use. Nothing by default.
    pub access: Access,
    /// An injected bug.
    pub flaw: Option<Flaw>,
    #[doc(hidden)]
    pub budget: Budget,
    /// Whether connectors are kept from the worker's own topics and group, as they are if its API has authentication.
    #[doc(hidden)]
    pub reserves_state: bool,
    pub(crate) properties: Config,
    pub(crate) group_id: Str,
    pub(crate) offsets: WorkerOffsets,
    pub(crate) flush_interval_ms: i64,
    pub(crate) flush_timeout_ms: i64,
    pub(crate) stop_timeout_ms: i64,
    pub(crate) creates_topics: bool,
    /// The client properties that connectors may override; `None` for all.
    pub(crate) overridable: Option<Vec<String>>,
}

/// Where the worker keeps source offsets.
#[derive(Clone, Debug)]
pub(crate) enum WorkerOffsets {
    File(Str),
    Topic(NewTopic),
}

impl RunnerSettings {
    /// The keys that [`RunnerSettings::from_properties`] reads, without those of [`RunnerSettings::accepts`].
    pub fn definition(mode: Mode) -> ConfigDef {
        use ConfigType::{Boolean, Class, Int, List, Long, Short, String};
        let key = ConfigKey::new;
        let name =
            |name, documentation| key(name, String, documentation).required().validator(Validator::NonEmpty);
        let time = |name, default, documentation| {
            key(name, Long, documentation).default(default).validator(Validator::Range(0, i64::MAX))
        };
        let common = ConfigDef::default()
            .key(key(CONVERTERS[0], Class, "The converter of keys.").required())
            .key(key(CONVERTERS[1], Class, "The converter of values.").required())
            .key(key(CONVERTERS[2], Class, "The converter of header values."))
            .key(time(
                "offset.flush.interval.ms",
                "60000",
                "The interval between commits of a task's offsets.",
            ))
            .key(time("offset.flush.timeout.ms", "5000", "How long a commit waits for a sink to flush."))
            .key(ConfigKey::new(DEFAULT_REGISTRY, String, "The registry of converters that name none."))
            .key(time("task.shutdown.graceful.timeout.ms", "5000", "How long a task may take to stop."))
            .key(
                key("topic.creation.enable", Boolean, "Whether source tasks may create topics.")
                    .default("true"),
            )
            .key(key(POLICY, String, "Which client properties connectors may override.").default("All"))
            .key(key(ALLOWLIST, List, "The properties that the policy Allowlist allows."));
        let common = Budget::definition().keys().iter().cloned().fold(common, ConfigDef::key);
        if mode == Mode::Standalone {
            return common.key(name(OFFSETS_FILE, "The file for source offsets."));
        }
        let partitions = key("offset.storage.partitions", Int, "The partitions of a new offsets topic.");
        let replicas =
            key("offset.storage.replication.factor", Short, "The replicas of a new offsets topic.");
        let exactly_once = key(EXACTLY_ONCE, String, "Whether source tasks write in transactions.");
        common
            .key(name("group.id", "The name of the Connect cluster."))
            .key(name(OFFSETS_TOPIC, "The topic for source offsets."))
            .key(partitions.default("25").validator(POSITIVE_OR_DEFAULT))
            .key(replicas.default("3").validator(POSITIVE_OR_DEFAULT))
            .key(exactly_once.default("disabled").validator(Validator::OneOf(&[
                "disabled",
                "preparing",
                "enabled",
            ])))
    }

    /// Whether a key is passed on to a client, a converter or the offsets topic.
    pub fn accepts(key: &str) -> bool {
        let sections = ["producer", "consumer", "admin", "offset.storage"].into_iter().chain(CONVERTERS);
        sections.filter_map(|section| key.strip_prefix(section)).any(|rest| rest.starts_with('.'))
    }

    /// Reads the properties of a worker. Keys that do not concern tasks are ignored.
    ///
    /// # Errors
    /// The first problem of the other keys.
    pub fn from_properties(properties: &Config, mode: Mode) -> Result<Self, ConfigError> {
        let values = Self::definition(mode).parse(properties)?;
        let is_converter = |key: &str| CONVERTERS.iter().any(|converter| key.starts_with(converter));
        let mut converters = properties.clone();
        converters.retain(|key, _| is_converter(key));
        let integer = |key| values.integer(key).unwrap_or_default();
        let is_distributed = mode == Mode::Distributed;
        let settings = Self {
            exactly_once: exactly_once(properties, mode)?,
            cluster: DEFAULT_CLUSTER.into(),
            access: Access::default(),
            flaw: None,
            reserves_state: false,
            budget: Budget::from_config(properties)?,
            properties: properties.clone(),
            group_id: is_distributed.then(|| values.text("group.id")).flatten().unwrap_or_default().into(),
            offsets: worker_offsets(properties, &values, mode),
            flush_interval_ms: integer("offset.flush.interval.ms"),
            flush_timeout_ms: integer("offset.flush.timeout.ms"),
            stop_timeout_ms: integer("task.shutdown.graceful.timeout.ms"),
            creates_topics: values.boolean("topic.creation.enable"),
            overridable: overridable(&values)?,
        };
        let clients = Role::ALL.into_iter().filter_map(|role| {
            let is_transactional = settings.is_exactly_once();
            let checked = clients::check(role, &role.of_worker(properties), is_transactional);
            checked.err().map(|error| clients::under(&format!("{}.", role.name()), error))
        });
        let converters = with_default_registry(properties, &converters);
        let first = klamm_connect_transforms::check(&converters).into_iter().chain(clients).next();
        first.map_or(Ok(settings), Err)
    }

    /// The offsets topic of a distributed worker, as it has to be created.
    pub fn offsets_topic(&self) -> Option<NewTopic> {
        if let WorkerOffsets::Topic(topic) = &self.offsets { Some(topic.clone()) } else { None }
    }

    pub(crate) fn is_exactly_once(&self) -> bool {
        self.exactly_once == ExactlyOnce::Enabled
    }

    /// Kafka: `Worker.taskTransactionalId`.
    pub(crate) fn transactional_id(&self, connector: &str, task: u32) -> Str {
        format!("{}-{connector}-{task}", self.group_id).into()
    }
}

/// Leaves out the properties, which contain secrets.
impl fmt::Debug for RunnerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("RunnerSettings");
        fields
            .field("exactly_once", &self.exactly_once)
            .field("offsets", &self.offsets)
            .finish_non_exhaustive()
    }
}

fn exactly_once(properties: &Config, mode: Mode) -> Result<ExactlyOnce, ConfigError> {
    match properties.get(EXACTLY_ONCE).map(|value| value.trim().to_lowercase()).as_deref() {
        None | Some("disabled") => Ok(ExactlyOnce::Disabled),
        Some(_) if mode == Mode::Standalone => {
            Err(ConfigError::new(EXACTLY_ONCE, format!("{EXACTLY_ONCE} requires a distributed worker")))
        }
        Some("preparing") => Ok(ExactlyOnce::Preparing),
        Some(_) => Ok(ExactlyOnce::Enabled),
    }
}

fn worker_offsets(properties: &Config, values: &Settings, mode: Mode) -> WorkerOffsets {
    if mode == Mode::Standalone {
        return WorkerOffsets::File(values.text(OFFSETS_FILE).unwrap_or_default().into());
    }
    let mut configs = with_prefix(properties, "offset.storage.");
    configs
        .retain(|key, _| !["topic", "partitions", "replication.factor", "file.filename"].contains(&&**key));
    configs.insert("cleanup.policy".into(), "compact".into());
    WorkerOffsets::Topic(NewTopic {
        name: values.text(OFFSETS_TOPIC).unwrap_or_default().into(),
        partitions: values.integer("offset.storage.partitions").unwrap_or(-1) as i32,
        replication_factor: values.integer("offset.storage.replication.factor").unwrap_or(-1) as i16,
        assignments: [].into(),
        configs: configs.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
    })
}

fn overridable(values: &Settings) -> Result<Option<Vec<String>>, ConfigError> {
    let policy = values.text(POLICY).unwrap_or_default();
    let short = policy.trim_start_matches("org.apache.kafka.connect.connector.policy.");
    let keys = match short.trim_end_matches("ConnectorClientConfigOverridePolicy") {
        "All" => return Ok(None),
        "None" => Vec::new(),
        "Principal" => vec!["security.protocol", "sasl.mechanism", "sasl.jaas.config"],
        "Allowlist" => values.list(ALLOWLIST),
        _ => {
            let reason = "Value must be one of: All, Allowlist, Principal, None";
            return Err(ConfigError::new(
                POLICY,
                format!("Invalid value {policy} for configuration {POLICY}: {reason}"),
            ));
        }
    };
    Ok(Some(keys.into_iter().map(str::to_owned).collect()))
}
