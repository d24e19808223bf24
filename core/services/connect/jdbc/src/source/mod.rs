//! The source, which polls tables or a query.
//!
//! The connector lists the tables and divides them between the tasks. A task reads one table at a time, in chunks of a bounded size.

mod config;
mod cursor;
mod query;
mod tables;
mod task;
mod values;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Position,
    Task, TaskContext,
};
use klamm_connect_builtin::Fixed;

use crate::connection::{Connection, Vendor};
use crate::probe::{Check, Privileges};
use config::{Mode, Options};
use cursor::Mark;

#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) vendor: Vendor,
}

impl ConnectorClass for Class {
    fn name(&self) -> &str {
        match self.vendor {
            Vendor::Aiven => "io.aiven.connect.jdbc.JdbcSourceConnector",
            _ => "io.confluent.connect.jdbc.JdbcSourceConnector",
        }
    }

    fn task_class(&self) -> &str {
        match self.vendor {
            Vendor::Aiven => "io.aiven.connect.jdbc.source.JdbcSourceTask",
            _ => "io.confluent.connect.jdbc.source.JdbcSourceTask",
        }
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        config::definition(self.vendor)
    }

    fn accepts(&self, key: &str) -> bool {
        Connection::accepts(key) || config::accepts(key)
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        let is_valid = self.definition().check(config).is_empty();
        Options::read(self.vendor, config, access).err().filter(|_| is_valid).into_iter().collect()
    }

    fn warnings(&self, config: &Config) -> Vec<ConfigError> {
        Options::read(self.vendor, config, &Access::default())
            .map(|it| it.connection.warnings())
            .unwrap_or_default()
    }

    fn probe(&self, config: &Config, access: &Access) -> Option<Box<dyn Probe>> {
        let options = Options::read(self.vendor, config, access).ok()?;
        let dialect = options.connection.dialect();
        let checks = options.tables.named().map(|table| Check::table(dialect, &table, "SELECT")).collect();
        Some(Privileges::probe(options.connection.target, self.vendor.user_key(), checks))
    }

    /// Only an incrementing column gives each row an offset of its own.
    fn supports_exactly_once(&self, config: &Config) -> bool {
        config.get("mode").is_some_and(|mode| Mode::parse(mode).has_incrementing)
    }

    fn check_offset(&self, _: &Position, offset: Option<&Position>) -> Result<(), Error> {
        offset.map_or(Ok(()), |offset| Mark::read(offset).map(drop))
    }

    fn connector(
        &self,
        cx: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        self.connector_with_access(cx, config, tasks_max, &Access::default())
    }

    fn connector_with_access(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        tasks_max: u32,
        access: &Access,
    ) -> Result<Box<dyn Connector>, Error> {
        let options = Options::read(self.vendor, config, access)?;
        if options.query.is_some() {
            return Ok(Fixed::tasks(vec![tables::task_config(config, options.connection.dialect(), &[])]));
        }
        Ok(Box::new(tables::Monitor::new(config.clone(), options, tasks_max)))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let options = Options::read(self.vendor, &context.config, &context.access)?;
        Ok(Task::Source(Box::new(task::Poller::new(options, &context)?)))
    }
}
