//! Change data capture from MySQL's binlog, as Debezium's `MySqlConnector`.
//!
//! A row event has values without names, so the task must know each table as it was at that position. It reads the definitions
//! with its snapshot, applies each later statement to that catalog, and writes all of them to a schema history. An offset names the
//! last entry of the history that applies to it, and the task releases no offset before Kafka has stored that entry.

pub mod calls;
mod captured;
mod catalog;
mod cells;
mod charset;
mod config;
mod ddl;
mod decoder;
mod definition;
mod events;
mod gtid;
mod history;
mod history_topic;
mod indexes;
mod json;
mod mariadb;
mod offset;
mod output;
mod schema_changes;
mod server;
mod snapshot;
mod task;
#[cfg(test)]
mod tests;
mod values;

use std::sync::Arc;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Position,
    Task, TaskContext,
};
use klamm_connect_builtin::Fixed;

use crate::debezium::keys;
use config::Setup;
pub use gtid::GtidSet;

/// Debezium's `MySqlConnector`.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct MySqlConnector;

/// The same connector under the name of Debezium's for MariaDB.
#[derive(Debug)]
pub(crate) struct MariaDbConnector;

/// Implements the class for a type with a name.
macro_rules! binlog_class {
    ($type:ty, $name:literal) => {
        impl ConnectorClass for $type {
            fn name(&self) -> &str {
                $name
            }

            fn task_class(&self) -> &str {
                concat!($name, "Task")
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
                Setup::parse(config, access)
                    .err()
                    .into_iter()
                    .filter(|problem| !known.contains(problem))
                    .collect()
            }

            fn probe(&self, config: &Config, access: &Access) -> Option<Box<dyn Probe>> {
                Some(Box::new(server::Inspection::new(Arc::new(Setup::parse(config, access).ok()?))))
            }

            fn warnings(&self, config: &Config) -> Vec<ConfigError> {
                keys::warnings(config)
            }

            fn supports_exactly_once(&self, _: &Config) -> bool {
                true
            }

            fn check_offset(&self, _: &Position, offset: Option<&Position>) -> Result<(), Error> {
                offset.map_or(Ok(()), |offset| offset::Offset::parse(offset).map(drop).map_err(Error::new))
            }

            fn connector(
                &self,
                _: &mut Cx<'_>,
                config: &Config,
                _: u32,
            ) -> Result<Box<dyn Connector>, Error> {
                Ok(Fixed::copies(config, 1))
            }

            fn task(&self, cx: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
                let setup = Arc::new(Setup::parse(&context.config, &context.access)?);
                let topic = history_topic::KafkaTopic::new(cx, &setup.history, &context.id);
                Ok(Task::Source(Box::new(task::BinlogTask::new(cx, setup, &context.offsets, topic)?)))
            }
        }
    };
}

binlog_class!(MySqlConnector, "io.debezium.connector.mysql.MySqlConnector");
binlog_class!(MariaDbConnector, "io.debezium.connector.mariadb.MariaDbConnector");
