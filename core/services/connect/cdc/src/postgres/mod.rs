//! Change data capture from PostgreSQL, under the name of Debezium's connector.
//!
//! A task inspects the server on a SQL session, sets up its publication and slot, reads a snapshot, and then streams `pgoutput`
//! through the calls of [`replication`]. It confirms to the slot only what Kafka has committed as its offset. So a slot that is
//! missing or ahead of the offset means that changes are lost, and stops the task.

pub mod catalog;
mod changes;
mod chunks;
mod config;
mod context;
mod coverage;
mod flaw;
mod lsn;
mod offset;
mod pgoutput;
mod plan;
mod probe;
mod relation;
pub mod replication;
mod requirements;
mod setup;
mod snapshot;
mod source;
mod stream;
mod task;
#[cfg(test)]
mod tests;
mod types;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Position,
    Task, TaskContext,
};
use klamm_connect_builtin::Fixed;

use config::Settings;
pub use flaw::Flaw;
pub use lsn::Lsn;

/// The class `io.debezium.connector.postgresql.PostgresConnector`.
#[derive(Clone, Copy, Debug, Default)]
pub struct PostgresConnector {
    flaw: Option<Flaw>,
}

impl PostgresConnector {
    /// The class with an injected bug.
    pub fn with_flaw(flaw: Option<Flaw>) -> Self {
        Self { flaw }
    }
}

impl ConnectorClass for PostgresConnector {
    fn name(&self) -> &str {
        "io.debezium.connector.postgresql.PostgresConnector"
    }

    fn task_class(&self) -> &str {
        "io.debezium.connector.postgresql.PostgresConnectorTask"
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        config::definition()
    }

    fn accepts(&self, key: &str) -> bool {
        config::accepts(key)
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        let known = self.definition().check(config);
        Settings::parse(config, access).err().into_iter().filter(|problem| !known.contains(problem)).collect()
    }

    fn probe(&self, config: &Config, access: &Access) -> Option<Box<dyn Probe>> {
        Some(Box::new(probe::ServerProbe::new(Settings::parse(config, access).ok()?)))
    }

    fn warnings(&self, config: &Config) -> Vec<ConfigError> {
        config::warnings(config)
    }

    fn supports_exactly_once(&self, _: &Config) -> bool {
        true
    }

    fn check_offset(&self, partition: &Position, offset: Option<&Position>) -> Result<(), Error> {
        let Some(offset) = offset else { return Ok(()) };
        if !matches!(&partition[..], [(name, value)] if &**name == "server" && value.is_string()) {
            return Err(Error::new(
                "The partition must have only the field server, with the value of topic.prefix",
            ));
        }
        offset::Offset::parse(offset).map(drop)
    }

    fn connector(&self, _: &mut Cx<'_>, config: &Config, _: u32) -> Result<Box<dyn Connector>, Error> {
        Ok(Fixed::copies(config, 1))
    }

    fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        Ok(Task::Source(Box::new(task::CaptureTask::new(cx, &context, self.flaw)?)))
    }
}
