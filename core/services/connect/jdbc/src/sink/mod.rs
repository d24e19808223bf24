//! The sink.
//!
//! ```text
//! record ─▶ change (table, shape, values) ─▶ queue ─▶ plan (DDL, or one transaction) ─▶ server
//! ```
//!
//! **Invariant:** one transaction is in flight, and it covers a prefix of the queue. Offsets advance only when it has committed.
//!
//! **Invariant:** names reach SQL only quoted, and the values of records only as parameters.

mod binding;
mod change;
mod config;
mod ddl;
mod encode;
mod fence;
mod groups;
mod naming;
mod plan;
mod queue;
mod semantic;
mod shape;
mod statements;
mod task;

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_connect_api::remote::Probe;
use klamm_connect_api::{
    Access, Config, ConfigDef, ConfigError, Connector, ConnectorClass, ConnectorType, Cx, Error, Task,
    TaskContext,
};
use klamm_connect_builtin::Fixed;

use crate::connection::{Connection, Vendor};
use crate::flaw::Flaw;
use crate::probe::{Check, Privileges};
use config::Options;

/// The probe checks the tables of this many topics.
const PROBED_TABLES_MAX: usize = 50;

#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) vendor: Vendor,
    pub(crate) flaw: Option<Flaw>,
}

impl ConnectorClass for Class {
    fn name(&self) -> &str {
        match self.vendor {
            Vendor::Confluent => "io.confluent.connect.jdbc.JdbcSinkConnector",
            Vendor::Aiven => "io.aiven.connect.jdbc.JdbcSinkConnector",
            Vendor::Debezium => "io.debezium.connector.jdbc.JdbcSinkConnector",
        }
    }

    fn task_class(&self) -> &str {
        match self.vendor {
            Vendor::Confluent => "io.confluent.connect.jdbc.sink.JdbcSinkTask",
            Vendor::Aiven => "io.aiven.connect.jdbc.sink.JdbcSinkTask",
            Vendor::Debezium => "io.debezium.connector.jdbc.JdbcSinkConnectorTask",
        }
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Sink
    }

    fn definition(&self) -> ConfigDef {
        config::definition(self.vendor)
    }

    fn accepts(&self, key: &str) -> bool {
        Connection::accepts(key) || config::accepts(self.vendor, key)
    }

    fn check(&self, config: &Config, access: &Access) -> Vec<ConfigError> {
        let is_valid = self.definition().check(config).is_empty();
        Options::read(self.vendor, config, access).err().filter(|_| is_valid).into_iter().collect()
    }

    fn warnings(&self, config: &Config) -> Vec<ConfigError> {
        let of_driver =
            Options::read(self.vendor, config, &Access::default()).map(|it| it.connection.warnings());
        [config::warnings(self.vendor, config), of_driver.unwrap_or_default()].concat()
    }

    fn probe(&self, config: &Config, access: &Access) -> Option<Box<dyn Probe>> {
        let options = Options::read(self.vendor, config, access).ok()?;
        let checks = checks(&options, config);
        Some(Privileges::probe(options.connection.target, self.vendor.user_key(), checks))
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
        let mut options = Options::read(self.vendor, &context.config, &context.access)?;
        options.flaw = self.flaw;
        Ok(Task::Sink(Box::new(task::Writer::new(context.id, Arc::new(options)))))
    }
}

/// The privileges on the tables that are known before the first record.
fn checks(options: &Options, config: &Config) -> Vec<Check> {
    let dialect = options.connection.dialect();
    let may_route = config.get("transforms").is_some_and(|names| !names.trim().is_empty());
    let topics = config.get("topics").filter(|_| !may_route).into_iter().flat_map(|topics| topics.split(','));
    let topics = topics.map(str::trim).chain(options.naming.is_constant().then_some(""));
    let tables =
        topics.take(PROBED_TABLES_MAX).filter_map(|topic| options.naming.table(topic, |_| None).ok());
    let mut checks = Vec::new();
    for table in tables.collect::<BTreeSet<_>>() {
        checks.extend(options.creates.then(|| Check::creation(dialect, &table)));
        checks.extend(
            options.privileges().into_iter().map(|privilege| Check::table(dialect, &table, privilege)),
        );
    }
    if let Some(table) = &options.offsets_table {
        checks.push(Check::creation(dialect, table));
        checks.extend(fence::PRIVILEGES.map(|privilege| Check::table(dialect, table, privilege)));
    }
    checks
}
