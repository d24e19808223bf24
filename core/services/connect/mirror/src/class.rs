//! The three connector classes, and the validation of their configurations and offsets.

use std::sync::LazyLock;

use klamm_client::consumer::{ConsumerConfig, Isolation};
use klamm_client::producer::ProducerConfig;
use klamm_connect_api::client::{consumer_config, producer_config};
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Machine,
    Position, Task, TaskContext,
};
use serde_json::Value;

use crate::flaw::Flaw;
use crate::flow::{ADMIN, CLIENTS, CONSUMER, Flow, PRODUCER, Side, client_properties, is_cluster_key};
use crate::{checkpoint, definitions, heartbeat, source};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Source,
    Checkpoint,
    Heartbeat,
}

impl Role {
    pub(crate) const ALL: [Self; 3] = [Self::Source, Self::Checkpoint, Self::Heartbeat];

    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Source => "org.apache.kafka.connect.mirror.MirrorSourceConnector",
            Self::Checkpoint => "org.apache.kafka.connect.mirror.MirrorCheckpointConnector",
            Self::Heartbeat => "org.apache.kafka.connect.mirror.MirrorHeartbeatConnector",
        }
    }

    pub(crate) fn definition(self) -> ConfigDef {
        match self {
            Self::Source => definitions::source(),
            Self::Checkpoint => definitions::checkpoint(),
            Self::Heartbeat => definitions::heartbeat(),
        }
    }

    /// Whether one of the three connectors defines a key. They usually share one configuration.
    pub(crate) fn any_defines(key: &str) -> bool {
        static ALL: LazyLock<[ConfigDef; 3]> = LazyLock::new(|| Role::ALL.map(Role::definition));
        ALL.iter().flat_map(ConfigDef::keys).any(|known| known.name == key)
    }

    /// Whether a connector with this configuration has anything to do.
    fn is_active(self, flow: &Flow) -> bool {
        let is_enabled = flow.settings.boolean("enabled");
        match self {
            Self::Source => is_enabled,
            Self::Checkpoint => {
                is_enabled && flow.interval_ms("emit.checkpoints").is_some() && !lacks_runs(&flow.config)
            }
            Self::Heartbeat => flow.interval_ms("emit.heartbeats").is_some(),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) role: Role,
    pub(crate) flaw: Option<Flaw>,
}

impl Class {
    fn flow(&self, config: &Config) -> Result<Flow, ConfigError> {
        Flow::new(&self.role.definition(), config, self.flaw)
    }
}

impl ConnectorClass for Class {
    fn name(&self) -> &str {
        self.role.class()
    }

    fn task_class(&self) -> &str {
        match self.role {
            Role::Source => "org.apache.kafka.connect.mirror.MirrorSourceTask",
            Role::Checkpoint => "org.apache.kafka.connect.mirror.MirrorCheckpointTask",
            Role::Heartbeat => "org.apache.kafka.connect.mirror.MirrorHeartbeatTask",
        }
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        self.role.definition()
    }

    fn accepts(&self, key: &str) -> bool {
        let of_side = key.strip_prefix("source.").or_else(|| key.strip_prefix("target."));
        match of_side.unwrap_or(key).split_once('.') {
            Some(("cluster", key)) if of_side.is_some() => is_cluster_key(key),
            Some((kind, _)) if CLIENTS.contains(&kind) => true,
            _ => Role::any_defines(key),
        }
    }

    fn check(&self, config: &Config, _access: &Access) -> Vec<ConfigError> {
        // The worker reports the problems of the definition.
        let Ok(flow) = self.flow(config) else { return Vec::new() };
        let mut errors = Vec::new();
        if self.role == Role::Checkpoint && flow.settings.boolean("enabled") && lacks_runs(config) {
            let message = "Offsets cannot be translated if emit.offset-syncs.enabled is false.";
            errors
                .extend(flow.interval_ms("emit.checkpoints").map(|_| ConfigError::new(EMIT_SYNCS, message)));
        }
        if self.role.is_active(&flow) {
            let sides =
                [Side::Target].into_iter().chain((self.role != Role::Heartbeat).then_some(Side::Source));
            errors.extend(sides.filter_map(|side| check_clients(&flow, side).err()));
        }
        errors
    }

    fn supports_exactly_once(&self, config: &Config) -> bool {
        let mut consumer = ConsumerConfig::default();
        let parsed = consumer_config(&client_properties(config, Side::Source, CONSUMER), &mut consumer);
        self.role == Role::Source && parsed.is_ok() && consumer.isolation == Isolation::ReadCommitted
    }

    fn check_offset(&self, partition: &Position, offset: Option<&Position>) -> Result<(), Error> {
        let Some(offset) = offset else { return Ok(()) };
        let (texts, offset_max) = match self.role {
            Role::Source => (["cluster", "topic"], i64::MAX - 1),
            Role::Checkpoint => (["group", "topic"], 0),
            Role::Heartbeat => (["sourceClusterAlias", "targetClusterAlias"], 0),
        };
        if let Some(key) = texts.into_iter().find(|key| !field(partition, key).is_some_and(Value::is_string))
        {
            return Err(Error::new(format!("The source partition needs the key '{key}' with a string")));
        }
        if self.role != Role::Heartbeat {
            check_integer(partition, "partition", i32::MAX.into())?;
        }
        check_integer(offset, "offset", offset_max)
    }

    fn connector(
        &self,
        cx: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        let flow = self.flow(config)?;
        Ok(match self.role {
            role if !role.is_active(&flow) => Box::new(Inactive { has_published: false }),
            Role::Source => source::connector(cx, flow, tasks_max),
            Role::Checkpoint => checkpoint::connector(cx, flow, tasks_max),
            Role::Heartbeat => heartbeat::connector(cx, flow),
        })
    }

    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let flow = self.flow(&context.config)?;
        Ok(Task::Source(match self.role {
            Role::Source => source::task(cx, flow, context),
            Role::Checkpoint => checkpoint::task(cx, flow),
            Role::Heartbeat => heartbeat::task(cx, flow),
        }))
    }
}

const EMIT_SYNCS: &str = "emit.offset-syncs.enabled";

fn lacks_runs(config: &Config) -> bool {
    config.get(EMIT_SYNCS).is_some_and(|value| value.trim().eq_ignore_ascii_case("false"))
}

fn check_clients(flow: &Flow, side: Side) -> Result<(), ConfigError> {
    if flow.client(side, ADMIN).get("bootstrap.servers").is_none_or(|servers| servers.trim().is_empty()) {
        let key = format!("{}.cluster.bootstrap.servers", side.name());
        return Err(ConfigError::new(&key, format!("Missing required configuration \"{key}\".")));
    }
    let prefixed = |kind: &str, error: ConfigError| {
        let (general, specific) =
            (format!("{kind}.{}", error.key), format!("{}.{kind}.{}", side.name(), error.key));
        ConfigError::new(if flow.config.contains_key(&specific) { specific } else { general }, error.message)
    };
    let consumer = consumer_config(&flow.client(side, CONSUMER), &mut ConsumerConfig::default());
    consumer.map_err(|error| prefixed(CONSUMER, error))?;
    let producer = producer_config(&flow.client(side, PRODUCER), &mut ProducerConfig::default());
    producer.map_err(|error| prefixed(PRODUCER, error))
}

pub(crate) fn field<'a>(position: &'a Position, key: &str) -> Option<&'a Value> {
    position.iter().find(|(name, _)| **name == *key).map(|(_, value)| value)
}

fn check_integer(position: &Position, key: &str, most: i64) -> Result<(), Error> {
    match field(position, key).and_then(Value::as_i64) {
        Some(number) if (0..=most).contains(&number) => Ok(()),
        _ => Err(Error::new(format!("The key '{key}' needs an integer from 0 to {most}"))),
    }
}

/// A connector without tasks.
#[derive(Clone, Debug)]
struct Inactive {
    has_published: bool,
}

impl Machine for Inactive {}

impl Connector for Inactive {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        (!std::mem::replace(&mut self.has_published, true)).then(Vec::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flow::tests::config;

    const SOURCE: Class = Class { role: Role::Source, flaw: None };

    fn problems(pairs: &[(&str, &str)]) -> Vec<String> {
        let base = [("source.cluster.alias", "A"), ("target.cluster.bootstrap.servers", "b:1")];
        let config = config(&[&base, pairs].concat());
        let errors = [SOURCE.definition().check(&config), SOURCE.check(&config, &Access::default())];
        errors.into_iter().flatten().map(|error| error.key).collect()
    }

    #[test]
    fn a_problem_names_its_key() {
        let servers = ("source.cluster.bootstrap.servers", "a:1");
        assert!(problems(&[servers]).is_empty() && problems(&[("enabled", "false")]).is_empty());
        assert_eq!(problems(&[]), [servers.0]);
        let invalid = [
            ("topics", "orders("),
            ("replication.factor", "0"),
            ("replication.policy.class", "com.example.Policy"),
            ("replication.policy.separator", ""),
            ("source.consumer.isolation.level", "committed"),
        ];
        for (key, value) in invalid {
            assert_eq!(problems(&[servers, (key, value)]), [key]);
        }
    }

    #[test]
    fn exactly_once_needs_read_committed() {
        assert!(!SOURCE.supports_exactly_once(&Config::new()));
        assert!(SOURCE.supports_exactly_once(&config(&[("consumer.isolation.level", "read_committed")])));
    }

    #[test]
    fn an_altered_offset_is_validated() {
        let partition = vec![
            ("cluster".into(), "A".into()),
            ("partition".into(), 0.into()),
            ("topic".into(), "t".into()),
        ];
        let offset = |value: Value| vec![("offset".into(), value)];
        assert!(SOURCE.check_offset(&partition, Some(&offset(5.into()))).is_ok());
        assert!(SOURCE.check_offset(&partition, Some(&offset("5".into()))).is_err());
        assert!(SOURCE.check_offset(&partition[1..].to_vec(), Some(&offset(5.into()))).is_err());
        assert!(SOURCE.check_offset(&Vec::new(), None).is_ok());
    }
}
