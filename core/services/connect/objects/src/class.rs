//! The two connector classes.

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Task,
    TaskContext,
};
use klamm_connect_builtin::Fixed;

use crate::config::{Dialect, TLS_PREFIX};
use crate::flaw::Flaw;
use crate::probe::BucketProbe;
use crate::store::StoreConfig;
use crate::task::ObjectSink;

/// The store that a configuration of Confluent's class names.
///
/// # Errors
/// The first problem of the configuration.
pub fn store_config(config: &Config, access: &Access) -> Result<StoreConfig, ConfigError> {
    Dialect::Confluent.parse(config, access).map(|sink| sink.store)
}

#[derive(Debug)]
pub(crate) struct Sink {
    pub(crate) dialect: Dialect,
    pub(crate) flaw: Option<Flaw>,
}

impl ConnectorClass for Sink {
    fn name(&self) -> &str {
        match self.dialect {
            Dialect::Confluent => "io.confluent.connect.s3.S3SinkConnector",
            Dialect::Aiven => "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",
        }
    }

    fn task_class(&self) -> &str {
        match self.dialect {
            Dialect::Confluent => "io.confluent.connect.s3.S3SinkTask",
            Dialect::Aiven => "io.aiven.kafka.connect.s3.S3SinkTask",
        }
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Sink
    }

    fn definition(&self) -> ConfigDef {
        self.dialect.definition()
    }

    fn accepts(&self, key: &str) -> bool {
        key.strip_prefix(TLS_PREFIX).is_some_and(|key| key.starts_with("ssl."))
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        // The worker reports the problems that the definition finds.
        if !self.definition().check(config).is_empty() {
            return Vec::new();
        }
        let parsed = self.dialect.parse(config, access);
        parsed.and_then(|sink| sink.journal_directory(name(config))).err().into_iter().collect()
    }

    fn probe(&self, config: &Config, access: &Access) -> Option<Box<dyn Probe>> {
        let sink = self.dialect.parse(config, access).ok()?;
        let directory = sink.journal_directory(name(config)).ok()?;
        Some(Box::new(BucketProbe::new(sink.store, self.dialect.bucket_key(), &directory)))
    }

    fn warnings(&self, config: &Config) -> Vec<ConfigError> {
        self.dialect.warnings(config)
    }

    fn connector(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        Ok(Fixed::copies(config, tasks_max))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let config = self.dialect.parse(&context.config, &context.access)?;
        Ok(Task::Sink(Box::new(ObjectSink::new(context.id, config, self.flaw)?)))
    }
}

/// A configuration that is only validated may have no name.
fn name(config: &Config) -> &str {
    config.get("name").filter(|name| !name.is_empty()).map_or("connector", String::as_str)
}
